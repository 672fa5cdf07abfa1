//! Crawls the whole network, using the same clients as direct queries. Results are emitted as events of the node.
//!
//! `frontier` tracks the discovered peers and decides which one to visit next. `crawler` performs the I/O.

mod crawler;
mod frontier;

use std::collections::HashMap;

use tokio::{sync::oneshot, time::Instant};

use super::{Node, open_files};
use crate::dht::{
    AddressScope, CommandReply, CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Event, Failure, Multiaddr, PeerId,
    ReplyDetail, peer_id_from_address, verdict::OutcomeCode,
};
use crawler::Crawler;
use frontier::Frontier;

/// The running crawl, if any, and the peer addresses from the most recent one.
#[derive(Default)]
pub(super) struct Crawls {
    running: Option<RunningCrawl>,
    /// The address at which each peer was reached, or else one that another peer returned for it.
    addresses: HashMap<PeerId, Multiaddr>,
}

struct RunningCrawl {
    command_id: u64,
    started_at: Instant,
    counts: CrawlCounts,
    /// The number of peers that have responded.
    answered: usize,
    /// Stops the crawl task. This is `None` once a stop has been requested.
    stop_tx: Option<oneshot::Sender<()>>,
}

impl Node {
    /// Starts a crawl from the peers in the routing table.
    pub(super) fn start_crawl(&mut self, command_id: u64, plan: CrawlPlan) {
        if self.crawls.running.is_some() {
            self.finish_command(command_id, CommandReply::failed("a crawl is already running: `crawl off` stops it"));
            return;
        }

        let frontier = self.initial_frontier(plan.limit);
        if frontier.counts.discovered == 0 {
            self.finish_command(command_id, CommandReply::no_peers("crawl", None));
            return;
        }

        let crawler = Crawler::new(self.new_client_config(), plan, frontier);
        let (stop_tx, stop_rx) = oneshot::channel();
        let event_tx = self.direct_queries.event_tx.clone();
        let emit = move |event| {
            // Sending fails only if the node has shut down.
            let _ = event_tx.send(event);
        };

        self.crawls.addresses.clear();
        self.crawls.running = Some(RunningCrawl {
            command_id,
            started_at: Instant::now(),
            counts: CrawlCounts::default(),
            answered: 0,
            stop_tx: Some(stop_tx),
        });
        self.direct_queries.tasks.spawn(crawler.run(stop_rx, emit));
        self.emit(Event::CrawlStarted(plan));
    }

    /// Stops the running crawl, which then finishes immediately with the results that it has so far.
    pub(super) fn stop_crawl(&mut self, command_id: u64) {
        let stop_tx = self.crawls.running.as_mut().and_then(|crawl| crawl.stop_tx.take());
        let Some(stop_tx) = stop_tx else {
            self.finish_command(command_id, CommandReply::failed("no crawl is running: `crawl` starts one"));
            return;
        };

        // The crawl may have finished in the meantime.
        let _ = stop_tx.send(());
        self.finish_command(command_id, CommandReply::ok("stopping the crawl"));
    }

    /// Aborts the running crawl after the last observer has left, and returns the ID of its command.
    pub(super) fn abort_crawl(&mut self) -> Option<u64> {
        let crawl = self.crawls.running.take()?;
        let summary = CrawlSummary::stopped(crawl.counts, crawl.answered, crawl.started_at.elapsed());
        self.emit(Event::CrawlFinished(summary));
        Some(crawl.command_id)
    }

    /// Builds a frontier from the peers in the routing table.
    fn initial_frontier(&mut self, max_peers: usize) -> Frontier {
        let mut frontier = Frontier::new(self.local_peer_id, max_peers);
        let entries = kadscope_tap::table::entries(self.kad());
        let fallback_scope = self.fallback_scope(&entries);

        for (peer, addresses) in entries {
            let configured: Vec<_> = self
                .config
                .peers
                .iter()
                .filter(|address| peer_id_from_address(address) == Some(peer))
                .cloned()
                .collect();
            let scope = self.source_scope(&peer).unwrap_or(fallback_scope);
            frontier.add_trusted(peer, &configured);
            frontier.add_peers(scope, &[(peer, addresses)]);
        }
        frontier
    }

    /// Returns the scope to assume for a peer whose own scope is unknown.
    ///
    /// This is the widest scope of any known peer or, in a demo network, the narrowest one that this node listens in.
    fn fallback_scope(&self, entries: &[(PeerId, Vec<Multiaddr>)]) -> AddressScope {
        let scope = if self.config.is_demo() {
            self.swarm.listeners().filter_map(AddressScope::from_address).min()
        } else {
            let in_table = entries.iter().flat_map(|(_, addresses)| addresses);
            let connected = self.connected_peers.values().map(|reached| &reached.address);
            in_table.chain(connected).filter_map(AddressScope::from_address).max()
        };
        scope.unwrap_or(AddressScope::Public)
    }

    /// Returns the scope from which the addresses of a routing table entry were learned.
    ///
    /// This is the local network for a peer that was announced by mDNS, and otherwise the peer's own scope, if known.
    fn source_scope(&self, peer: &PeerId) -> Option<AddressScope> {
        if !self.announced_addresses(peer).is_empty() {
            return Some(AddressScope::Link);
        }
        self.connected_peers.get(peer).and_then(|reached| AddressScope::from_address(&reached.address))
    }

    /// Returns the address that the most recent crawl found for `peer`.
    pub(super) fn crawled_address(&self, peer: &PeerId) -> Option<Multiaddr> {
        self.crawls.addresses.get(peer).cloned()
    }

    /// Updates the running crawl. If `event` finishes it, returns the ID and the result of its command.
    pub(super) fn on_crawl_event(&mut self, event: &Event) -> Option<(u64, CommandReply)> {
        let crawl = self.crawls.running.as_mut()?;
        match event {
            Event::Crawling(counts) => crawl.counts = *counts,
            Event::Crawled(crawled) => {
                if let Some(address) = &crawled.address {
                    self.crawls.addresses.insert(crawled.peer, address.clone());
                }
                if crawled.has_responded() {
                    crawl.answered += 1;
                }
                crawl.counts.record(crawled);
            }
            Event::CrawlFinished(summary) => {
                let command_id = crawl.command_id;
                self.crawls.running = None;
                return Some((command_id, crawl_answer(summary)));
            }
            _ => {}
        }
        None
    }
}

/// Converts the summary of a crawl into the result of the `crawl` command.
fn crawl_answer(summary: &CrawlSummary) -> CommandReply {
    let code = match summary {
        CrawlSummary { end: CrawlEnd::OpenFiles, .. } => OutcomeCode::OpenFiles,
        CrawlSummary { answered: 0, .. } => OutcomeCode::NoResponse,
        summary if summary.is_ok() => OutcomeCode::Ok,
        _ => OutcomeCode::Failed,
    };

    let mut answer =
        CommandReply { detail: Some(ReplyDetail::CrawlFinished), ..CommandReply::new(code, summary.to_string()) };
    if code == OutcomeCode::OpenFiles {
        let failure = Failure::OpenFiles(open_files::limit());
        answer.text = format!("{}: {failure}", answer.text);
        answer.failure = Some(failure);
    }
    answer
}
