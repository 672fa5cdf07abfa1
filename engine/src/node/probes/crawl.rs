//! Crawls the whole network, using the same clients as direct queries. Results are emitted as events of the node.
//!
//! `frontier` tracks the discovered peers and decides which one to visit next. `crawler` performs the I/O.

mod crawler;
mod frontier;

use tokio::{sync::oneshot, time::Instant};

use super::Probes;
use crate::{
    dht::{AddressScope, Failure, Multiaddr, PeerId, peer_id_from_address},
    event::{
        CommandId, CommandReply, CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Event, ReplyDetail,
        verdict::OutcomeCode,
    },
    node::{
        context::{Context, Handled},
        host::open_files,
        peers::Peers,
    },
};
use crawler::Crawler;
use frontier::Frontier;

/// The progress of the crawl that is running.
pub(super) struct RunningCrawl {
    command_id: CommandId,
    started_at: Instant,
    counts: CrawlCounts,
    /// The number of peers that have responded.
    answered: usize,
    /// Stops the crawl task. This is `None` once a stop has been requested.
    stop_tx: Option<oneshot::Sender<()>>,
}

impl Probes {
    /// Starts a crawl from the peers in the routing table.
    pub(in crate::node) fn start_crawl(
        &mut self,
        ctx: &mut Context,
        peers: &mut Peers,
        command_id: CommandId,
        plan: CrawlPlan,
    ) -> Handled {
        if self.crawl.is_some() {
            return CommandReply::failed("a crawl is already running; stop it with `crawl off`").into();
        }

        let frontier = initial_frontier(ctx, peers, plan.limit);
        if frontier.counts.discovered == 0 {
            return CommandReply::no_peers("crawl", None).into();
        }

        let crawler = Crawler::new(self.new_client_config(ctx), plan, frontier);
        let (stop_tx, stop_rx) = oneshot::channel();
        let event_tx = self.tasks.event_tx.clone();
        let emit = move |event| {
            // Sending fails only if the node has shut down.
            let _ = event_tx.send(event);
        };

        peers.clear_crawled_addresses();
        self.crawl = Some(RunningCrawl {
            command_id,
            started_at: Instant::now(),
            counts: CrawlCounts::default(),
            answered: 0,
            stop_tx: Some(stop_tx),
        });
        self.tasks.running.spawn(crawler.run(stop_rx, emit));
        ctx.emit(Event::CrawlStarted(plan));
        Handled::Running
    }

    /// Stops the running crawl, which then finishes immediately with the results that it has so far.
    pub(in crate::node) fn stop_crawl(&mut self) -> CommandReply {
        let stop_tx = self.crawl.as_mut().and_then(|crawl| crawl.stop_tx.take());
        let Some(stop_tx) = stop_tx else {
            return CommandReply::failed("no crawl is running; start one with `crawl`");
        };

        // The crawl may have finished in the meantime.
        let _ = stop_tx.send(());
        CommandReply::ok("stopping the crawl")
    }

    /// Aborts the running crawl after the last observer has left, and returns the ID of its command.
    pub(super) fn abort_crawl(&mut self, ctx: &mut Context) -> Option<CommandId> {
        let crawl = self.crawl.take()?;
        let summary = CrawlSummary::stopped(crawl.counts, crawl.answered, crawl.started_at.elapsed());
        ctx.emit(Event::CrawlFinished(summary));
        Some(crawl.command_id)
    }

    /// Updates the running crawl with an event from its task, and emits the event.
    pub(super) fn on_crawl_event(&mut self, ctx: &mut Context, peers: &mut Peers, event: Event) {
        let Some(crawl) = &mut self.crawl else { return };
        match &event {
            Event::Crawling(counts) => crawl.counts = *counts,
            Event::Crawled(visited) => {
                if let Some(address) = &visited.address {
                    peers.cache_crawled_address(visited.peer, address.clone());
                }
                if visited.has_responded() {
                    crawl.answered += 1;
                }
                crawl.counts.record(visited);
            }
            Event::CrawlFinished(summary) => {
                let command_id = crawl.command_id;
                let answer = crawl_reply(summary);
                self.crawl = None;
                ctx.emit(event);
                ctx.finish_command(command_id, answer);
                return;
            }
            _ => {}
        }
        ctx.emit(event);
    }
}

/// Builds a frontier from the peers in the routing table.
fn initial_frontier(ctx: &mut Context, peers: &Peers, max_peers: usize) -> Frontier {
    let mut frontier = Frontier::new(ctx.local_peer_id, max_peers).with_quic(ctx.config.security.quic_support());
    let entries = kadscope_tap::table::entries(ctx.kad());
    let fallback_scope = fallback_scope(ctx, peers, &entries);

    for (peer, addresses) in entries {
        let configured = ctx.config.peers.iter().filter(|address| peer_id_from_address(address) == Some(peer));
        let trusted: Vec<Multiaddr> = match peers.resolved_named_address(ctx, peer) {
            Some(address) => vec![address],
            None => configured.cloned().collect(),
        };
        let scope = source_scope(peers, &peer).unwrap_or(fallback_scope);
        frontier.add_trusted(peer, &trusted);
        frontier.add_peers(scope, &[(peer, addresses)]);
    }
    frontier
}

/// Returns the scope to assume for a peer whose own scope is unknown.
///
/// This is the widest scope of any known peer or, in a demo network, the narrowest one that this node listens in.
fn fallback_scope(ctx: &Context, peers: &Peers, entries: &[(PeerId, Vec<Multiaddr>)]) -> AddressScope {
    let scope = if ctx.config.policy.is_simulated {
        ctx.swarm.listeners().filter_map(AddressScope::from_address).min()
    } else {
        let in_table = entries.iter().flat_map(|(_, addresses)| addresses);
        let connected = peers.connected().values().map(|connected| &connected.address);
        in_table.chain(connected).filter_map(AddressScope::from_address).max()
    };
    scope.unwrap_or(AddressScope::Public)
}

/// Returns the scope from which the addresses of a routing table entry were learned.
///
/// For a peer that was announced by mDNS, this is the local network or this machine. Otherwise, it is the peer's own
/// scope, if known.
fn source_scope(peers: &Peers, peer: &PeerId) -> Option<AddressScope> {
    // mDNS accepts a loopback address only from a sender on this machine.
    if let Some(narrowest) = peers.announced_addresses(peer).iter().map(AddressScope::from_peer_address).min() {
        return Some(narrowest.min(AddressScope::Link));
    }
    peers.connected().get(peer).and_then(|connected| AddressScope::from_address(&connected.address))
}

/// Converts the summary of a crawl into the result of the `crawl` command.
fn crawl_reply(summary: &CrawlSummary) -> CommandReply {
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
        answer.text += format!(": {failure}");
        answer.failure = Some(failure);
    }
    answer
}
