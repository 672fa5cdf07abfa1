//! Crawls the whole network with the clients of direct queries. Its results are reported as the node's events are.
//!
//! ```text
//!   walk     which peers are known, and which is visited next: pure
//!   visits   a visit to one peer, and many of them at a time
//! ```

mod visits;
mod walk;

use std::collections::HashMap;

use tokio::{sync::oneshot, time::Instant};

use super::{Node, open_files};
use crate::dht::{
    AddressScope, Answer, CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Detail, Event, Failure, Multiaddr, PeerId,
    peer_of, verdict::Code,
};
use visits::Visits;
use walk::Walk;

/// The running crawl, and where the last one found peers.
#[derive(Default)]
pub(super) struct Crawls {
    running: Option<Running>,
    /// The address at which each peer was reached, or was said to be.
    found: HashMap<PeerId, Multiaddr>,
}

/// A running crawl.
struct Running {
    /// Its command.
    n: u64,
    begun: Instant,
    counts: CrawlCounts,
    answered: usize,
    /// Stops the crawl; none once that was done.
    stop: Option<oneshot::Sender<()>>,
}

impl Node {
    /// Starts a crawl from the peers in the routing table.
    pub(super) fn crawl(&mut self, n: u64, plan: CrawlPlan) {
        if self.crawls.running.is_some() {
            return self.done(n, Answer::failed("a crawl is already running: `crawl off` stops it"));
        }
        let mut walk = Walk::of(self.me, plan.limit);
        let entries = kadscope_tap::table::entries(self.kad());
        let assumed_scope = self.assumed_scope(&entries);
        for (peer, addresses) in entries {
            let given = self.config.peers.iter().filter(|given| peer_of(given) == Some(peer));
            let from = self.source_scope(&peer).unwrap_or(assumed_scope);
            walk.given(peer, &given.cloned().collect::<Vec<_>>());
            walk.named(from, &[(peer, addresses)]);
        }
        if walk.counts.known == 0 {
            return self.done(n, Answer::no_peers("crawl", None));
        }
        let visits = Visits::new(self.setup(), plan, walk);
        let (stop, is_stopped) = oneshot::channel();
        let reports = self.direct_queries.reports.clone();
        let report = move |event| _ = reports.send(event); // the node may have ended

        self.crawls.found.clear();
        self.crawls.running =
            Some(Running { n, begun: Instant::now(), counts: CrawlCounts::default(), answered: 0, stop: Some(stop) });
        self.direct_queries.tasks.spawn(visits.run(is_stopped, report));
        self.say(Event::CrawlStarted(plan));
    }

    /// Stops the running crawl. It ends at once, with its results so far.
    pub(super) fn end_crawl(&mut self, n: u64) {
        let stop = self.crawls.running.as_mut().and_then(|running| running.stop.take());
        let Some(stop) = stop else {
            return self.done(n, Answer::failed("no crawl is running: `crawl` starts one"));
        };
        let _ = stop.send(()); // the crawl may have ended already
        self.done(n, Answer::ok("stopping the crawl"));
    }

    /// Ends the running crawl, because no observer is left. Returns its command.
    pub(super) fn leave_crawl(&mut self) -> Option<u64> {
        let Running { n, begun, counts, answered, .. } = self.crawls.running.take()?;
        self.say(Event::CrawlFinished(CrawlSummary::stopped(counts, answered, begun.elapsed())));
        Some(n)
    }

    /// Returns the scope assumed for a peer whose own is unknown: the widest of any known peer; in a demo network the
    /// narrowest in which this node listens.
    fn assumed_scope(&self, entries: &[(PeerId, Vec<Multiaddr>)]) -> AddressScope {
        let reached = self.reached.values().map(|reached| &reached.address);
        let others = entries.iter().flat_map(|(_, addresses)| addresses).chain(reached);
        let ours = self.swarm.listeners();
        let is_demo = self.config.is_demo();
        let reach =
            if is_demo { ours.filter_map(AddressScope::of).min() } else { others.filter_map(AddressScope::of).max() };
        reach.unwrap_or(AddressScope::Public)
    }

    /// Returns the scope that the addresses of a peer in the routing table came from: the peer's own, if it is known.
    /// mDNS announcements come from the local network.
    fn source_scope(&self, peer: &PeerId) -> Option<AddressScope> {
        if !self.announced_at(peer).is_empty() {
            return Some(AddressScope::Link);
        }
        self.reached.get(peer).and_then(|reached| AddressScope::of(&reached.address))
    }

    pub(super) fn crawled_at(&self, peer: &PeerId) -> Option<Multiaddr> {
        self.crawls.found.get(peer).cloned()
    }

    /// Handles an event of the crawl. If it is the last one, returns the command that is done, with its answer.
    pub(super) fn note_crawl(&mut self, event: &Event) -> Option<(u64, Answer)> {
        let running = self.crawls.running.as_mut()?;
        match event {
            Event::Crawling(counts) => running.counts = *counts,
            Event::Crawled(found) => {
                if let Some(address) = &found.address {
                    self.crawls.found.insert(found.peer, address.clone());
                }
                running.answered += usize::from(found.has_answered());
                running.counts.note(found);
            }
            Event::CrawlFinished(summary) => {
                let code = match summary {
                    CrawlSummary { end: CrawlEnd::OpenFiles, .. } => Code::OpenFiles,
                    CrawlSummary { answered: 0, .. } => Code::NoAnswer,
                    summary if summary.is_ok() => Code::Ok,
                    _ => Code::Failed,
                };
                let mut answer = Answer { detail: Some(Detail::Crawled), ..Answer::new(code, summary.to_string()) };
                if code == Code::OpenFiles {
                    let failure = Failure::OpenFiles(open_files::limit());
                    answer.text = format!("{}: {failure}", answer.text);
                    answer.failure = Some(failure);
                }
                return self.crawls.running.take().map(|running| (running.n, answer));
            }
            _ => {} // no other event belongs to a crawl
        }
        None
    }
}
