//! The results of network crawls. They are stored in a bounded table, separately from the peers that the node knows.

pub mod census;
mod health;
mod interner;
mod search;

use std::{
    collections::BinaryHeap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use super::{Buckets, HashMap, name_index::NameIndex};
use crate::{
    dht::{Distance, Failure, Multiaddr, PeerId, Position, Timestamp, agent::Agent},
    event::{CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Event, VisitedPeer},
    format::format_peer_count,
};

pub use interner::Interner;

/// The two latest crawls.
#[derive(Clone, Debug, Default)]
pub struct CrawlHistory {
    /// The running or most recent crawl. It is shared with rendered frames and cloned on write.
    pub latest: Option<Arc<Crawl>>,
    /// The finished crawl that preceded the latest one.
    pub previous: Option<Arc<Crawl>>,
    /// The start of a crawl that is older than the events that this history was built from.
    pub omitted_at: Option<Timestamp>,
}

/// The progress and results of one crawl.
#[derive(Clone, Debug)]
pub struct Crawl {
    /// The crawling node. Other peers return it in their responses, but it is never queried.
    pub local_peer: PeerId,
    pub plan: CrawlPlan,
    pub started_at: Timestamp,
    /// The end time and the result, or `None` while the crawl is running.
    pub finished: Option<(Timestamp, CrawlSummary)>,
    /// The progress as last reported.
    pub counts: CrawlCounts,
    /// The peers, in the order in which they were first queried or returned by another peer.
    pub peers: Vec<CrawledPeer>,
    /// A compact copy of the two fields of [`Self::peers`] that every frame scans. It fits into the CPU cache.
    pub places: Vec<(Position, Reachability)>,
    /// The distinct agent names.
    pub agents: Interner,
    /// The distinct sets of protocols, each joined with newlines.
    pub protocols: Interner,
    /// The peers that only this crawl reached, and those that only the previous crawl reached. This is `None` until
    /// both crawls have finished.
    pub changes: Option<CrawlChanges>,
    /// The index of each peer in `peers`.
    indices: HashMap<PeerId, u32>,
    pub(super) by_name: NameIndex,
}

/// What a crawl has learned about one peer.
#[derive(Clone, Debug)]
pub struct CrawledPeer {
    pub peer: PeerId,
    pub position: Position,
    pub reachability: Reachability,
    /// The address at which the peer was reached, or else the one that other peers reported.
    pub address: Option<Multiaddr>,
    /// The index of the agent name in [`Crawl::agents`].
    pub agent: Option<u32>,
    /// The name that the peer claims to have.
    pub name: Option<Box<str>>,
    /// The index of the protocol set in [`Crawl::protocols`].
    pub protocols: Option<u32>,
    /// The routing table as indices into [`Crawl::peers`], or `None` if it was not read.
    pub table: Option<Box<[u32]>>,
    /// How many of the routing tables that were read contain this peer.
    pub in_degree: u32,
    /// Why the peer was unreachable or did not respond.
    pub failure: Option<Box<Failure>>,
    /// The ID is encoded on first use and then cached, because encoding 100,000 IDs takes longer than a frame.
    cached_id: OnceLock<Box<str>>,
}

impl CrawledPeer {
    /// Creates a peer that has not been queried yet.
    fn new(peer: PeerId) -> Self {
        Self {
            peer,
            position: Position::from_peer(&peer),
            reachability: Reachability::Pending,
            address: None,
            agent: None,
            name: None,
            protocols: None,
            table: None,
            in_degree: 0,
            failure: None,
            cached_id: OnceLock::new(),
        }
    }

    /// Returns the peer ID in base58.
    pub fn base58_id(&self) -> &str {
        self.cached_id.get_or_init(|| self.peer.to_base58().into())
    }
}

kadscope_tap::enum_with_words! {
    /// The outcome of a crawl's attempt to query a peer.
    pub enum Reachability(word, said) {
        Responded = "answered" => "answered",
        /// The peer accepted a connection but did not respond to every request.
        Unresponsive = "reached" => "no answer",
        Unreachable = "unreachable" => "not reached",
        /// The peer has not been queried yet.
        Pending = "waiting" => "not asked",
    }
}

impl Reachability {
    /// Returns the word on the screen.
    pub fn label(self) -> &'static str {
        match self {
            Self::Responded => "responded",
            Self::Unresponsive => "silent",
            Self::Unreachable => "unreachable",
            Self::Pending => "not queried",
        }
    }

    /// Returns whether the peer accepted a connection.
    pub fn is_reached(self) -> bool {
        matches!(self, Self::Responded | Self::Unresponsive)
    }
}

/// The peers closest to a key, according to a crawl.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownClosest {
    /// When the crawl finished.
    pub crawled_at: Timestamp,
    /// The total number of peers that responded to the crawl.
    pub responder_count: usize,
    /// The closest of the peers that responded, closest first.
    pub closest: Vec<PeerId>,
}

impl CrawlHistory {
    /// Applies a crawl event. Other events are ignored.
    pub(super) fn apply(&mut self, event: &Event, local_peer: PeerId, buckets: &Buckets, now: Timestamp) {
        match (event, self.running_mut()) {
            (Event::CrawlStarted(plan), _) => self.on_started(local_peer, *plan, now),
            (Event::Crawling(counts), Some(crawl)) => crawl.counts = *counts,
            (Event::Crawled(report), Some(crawl)) => crawl.on_peer_crawled(report),
            (Event::CrawlFinished(summary), Some(crawl)) => {
                crawl.add_local_table(buckets);
                self.on_finished(summary, now);
            }
            _ => {}
        }
    }

    /// Returns the running crawl. Reports that arrive after a crawl has finished are ignored.
    fn running_mut(&mut self) -> Option<&mut Crawl> {
        self.latest.as_mut().filter(|crawl| crawl.finished.is_none()).map(Arc::make_mut)
    }

    fn on_started(&mut self, local_peer: PeerId, plan: CrawlPlan, now: Timestamp) {
        let replaced = self.latest.replace(Arc::new(Crawl::new(local_peer, plan, now)));
        if let Some(crawl) = replaced
            && crawl.finished.is_some()
        {
            self.previous = Some(crawl);
        }
    }

    pub(super) fn on_finished(&mut self, summary: &CrawlSummary, now: Timestamp) {
        let previous = self.previous.clone();
        let Some(crawl) = self.running_mut() else { return };
        crawl.finished = Some((now, *summary));
        crawl.counts = summary.counts;
        crawl.changes = previous.map(|previous| CrawlChanges {
            new_peers: crawl.peers_missed_by(&previous),
            lost_peers: previous.peers_missed_by(crawl),
        });
    }

    /// Adopts another node's crawls if its latest crawl has finished and is more recent.
    ///
    /// A crawl describes the whole network, so it stays valid when the user switches nodes.
    pub fn adopt_if_newer(&mut self, other: &Self) {
        if !other.is_running() && other.latest_start() > self.latest_start() {
            self.clone_from(other);
        }
    }

    pub(crate) fn latest_start(&self) -> Option<Timestamp> {
        self.latest.as_ref().map(|crawl| crawl.started_at)
    }

    /// Returns when the previous crawl finished.
    pub fn previous_finished_at(&self) -> Option<Timestamp> {
        let (finished_at, _) = self.previous.as_ref()?.finished?;
        Some(finished_at)
    }

    /// Returns the latest finished crawl.
    pub fn latest_finished(&self) -> Option<&Crawl> {
        self.newest_first().find(|crawl| crawl.finished.is_some())
    }

    fn newest_first(&self) -> impl Iterator<Item = &Crawl> {
        [self.latest.as_deref(), self.previous.as_deref()].into_iter().flatten()
    }

    pub fn running(&self) -> Option<&Crawl> {
        self.latest.as_deref().filter(|crawl| crawl.finished.is_none())
    }

    pub fn is_running(&self) -> bool {
        self.running().is_some()
    }

    /// Returns up to `k` peers closest to `target` among those that responded to the latest complete crawl.
    pub fn closest(&self, target: &Position, k: usize) -> Option<KnownClosest> {
        let crawl = self.newest_first().find(|crawl| crawl.is_complete())?;
        let (finished_at, summary) = crawl.finished.as_ref()?;
        let closest = crawl.closest(target, k);
        if closest.is_empty() {
            return None;
        }
        Some(KnownClosest { crawled_at: *finished_at, responder_count: summary.answered, closest })
    }
}

/// How a crawl differs from the previous one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CrawlChanges {
    pub new_peers: Vec<PeerId>,
    pub lost_peers: Vec<PeerId>,
}

impl Crawl {
    fn new(local_peer: PeerId, plan: CrawlPlan, started: Timestamp) -> Self {
        Self {
            local_peer,
            plan,
            started_at: started,
            finished: None,
            counts: CrawlCounts::default(),
            peers: Vec::new(),
            places: Vec::new(),
            agents: Interner::default(),
            protocols: Interner::default(),
            changes: None,
            indices: HashMap::default(),
            by_name: NameIndex::default(),
        }
    }

    /// Returns whether the crawl ran to completion.
    pub fn is_complete(&self) -> bool {
        self.finished.as_ref().is_some_and(|(_, summary)| summary.end == CrawlEnd::Done)
    }

    pub fn get(&self, peer: &PeerId) -> Option<&CrawledPeer> {
        self.index_of(peer).and_then(|index| self.peers.get(index))
    }

    /// Returns a peer's index in [`Crawl::peers`].
    pub fn index_of(&self, peer: &PeerId) -> Option<usize> {
        self.indices.get(peer).map(|&index| index as usize)
    }

    /// Returns the peers that responded to every request.
    pub fn responders(&self) -> impl Iterator<Item = &CrawledPeer> {
        self.peers.iter().filter(|entry| entry.reachability == Reachability::Responded)
    }

    /// Returns up to `k` peers that responded, closest to `target` first. The crawling node is not among them.
    pub fn closest(&self, target: &Position, k: usize) -> Vec<PeerId> {
        // The farthest of the current candidates is at the top of the heap.
        let mut candidates: BinaryHeap<(Distance, PeerId)> = BinaryHeap::new();
        let entries = self.peers.iter().zip(&self.places);
        for (entry, (position, _)) in entries.filter(|(_, (_, reachability))| *reachability == Reachability::Responded)
        {
            let distance = position.distance(target);
            if candidates.len() < k {
                candidates.push((distance, entry.peer));
            } else if let Some(mut farthest) = candidates.peek_mut()
                && distance < farthest.0
            {
                *farthest = (distance, entry.peer);
            }
        }
        candidates.into_sorted_vec().into_iter().map(|(_, peer)| peer).collect()
    }

    /// Returns the number of discovered peers, including those that were only counted but excluding the crawling node.
    pub fn discovered_count(&self) -> usize {
        let lists_local_peer = self.indices.contains_key(&self.local_peer);
        let listed = self.peers.len() - usize::from(lists_local_peer);
        listed.max(self.counts.discovered)
    }

    /// Returns the number of discovered peers that have not been queried or have not responded yet.
    pub fn pending_count(&self) -> usize {
        self.discovered_count().saturating_sub(self.counts.completed())
    }

    /// Returns the peers whose routing tables were read and contain the peer at `index`.
    pub fn referrers(&self, index: usize) -> impl Iterator<Item = &CrawledPeer> {
        let index = u32::try_from(index).unwrap_or(u32::MAX);
        let others = self.peers.iter().filter(|entry| entry.peer != self.local_peer);
        others.filter(move |entry| entry.table.as_ref().is_some_and(|table| table.contains(&index)))
    }

    /// Estimates the remaining time from the rate so far.
    ///
    /// Returns `None` before the first peer is done, while only the last responses are pending, and after the end.
    pub fn time_left(&self, now: Timestamp) -> Option<Duration> {
        let done = self.counts.completed();
        if self.finished.is_some() || done == 0 || self.counts.waiting() == 0 {
            return None;
        }
        let remaining = self.counts.discovered.saturating_sub(done);
        let micros = now.since(self.started_at).as_micros() * remaining as u128 / done as u128;
        Some(Duration::from_micros(u64::try_from(micros).unwrap_or(u64::MAX)))
    }

    /// Returns the summary that the crawl would have if it were stopped now.
    pub fn summary_if_stopped(&self, now: Timestamp) -> CrawlSummary {
        CrawlSummary::stopped(self.counts, self.responders().count(), now.since(self.started_at))
    }

    /// Returns the peers that this crawl reached and `other` did not.
    ///
    /// A peer that `other` never tried counts only if `other` ran to completion.
    fn peers_missed_by(&self, other: &Self) -> Vec<PeerId> {
        let is_missed = |peer: &PeerId| match other.get(peer).map(|entry| entry.reachability) {
            Some(Reachability::Responded | Reachability::Unresponsive) => false,
            Some(Reachability::Unreachable) => true,
            Some(Reachability::Pending) | None => other.is_complete(),
        };
        self.peers
            .iter()
            .filter(|entry| entry.reachability.is_reached())
            .map(|entry| entry.peer)
            .filter(is_missed)
            .collect()
    }

    fn on_peer_crawled(&mut self, report: &VisitedPeer) {
        // The peer is inserted before the entries of its table, because they may exhaust the limit.
        let index = self.get_or_insert(report.peer) as usize;
        if self.peers[index].reachability == Reachability::Unreachable {
            // The peer was retried at another address, so its earlier failure no longer counts.
            self.counts.unreachable = self.counts.unreachable.saturating_sub(1);
        }
        self.counts.record(report);

        let table = report.table.as_ref().map(|table| self.insert_table(table));
        let reported = report.agent.clone().map(Agent::from);
        let agent = reported.as_ref().and_then(|agent| self.agents.intern(&agent.program));
        let protocols = self.intern_protocols(&report.protocols);

        let entry = &mut self.peers[index];
        entry.reachability = match (report.is_reachable, &report.failure) {
            (true, None) => Reachability::Responded,
            (true, Some(_)) => Reachability::Unresponsive,
            (false, _) => Reachability::Unreachable,
        };
        self.places[index] = (entry.position, entry.reachability);
        entry.address.clone_from(&report.address);
        entry.agent = agent;
        let name = reported.and_then(|agent| agent.name);
        self.by_name.rename(entry.peer, entry.name.as_deref(), name.as_deref());
        entry.name = name.map(Into::into);
        entry.protocols = protocols;
        entry.table = table;
        entry.failure = report.failure.clone().map(Box::new);
    }

    /// The crawling node is never queried. If other tables list it, it would seem to have none of its own.
    ///
    /// This table does not count among those that were read.
    fn add_local_table(&mut self, buckets: &Buckets) {
        if let Some(index) = self.index_of(&self.local_peer) {
            let entries = buckets.iter().flat_map(|bucket| &bucket.entries);
            self.peers[index].table =
                Some(entries.filter_map(|entry| self.indices.get(&entry.peer).copied()).collect());
        }
    }

    /// Inserts the entries of a routing table and returns their indices. New peers beyond the limit are skipped.
    fn insert_table(&mut self, table: &[PeerId]) -> Box<[u32]> {
        let mut indices = Vec::with_capacity(table.len());
        for &peer in table {
            // The list may hold one extra entry, because the crawling node does not count toward the limit.
            let has_room = self.peers.len() <= self.plan.limit;
            if has_room || self.indices.contains_key(&peer) {
                let index = self.get_or_insert(peer);
                self.peers[index as usize].in_degree += 1;
                indices.push(index);
            }
        }
        indices.into_boxed_slice()
    }

    fn intern_protocols(&mut self, protocols: &[String]) -> Option<u32> {
        if protocols.is_empty() {
            return None;
        }
        // Peers report their protocols in arbitrary order.
        let mut sorted = protocols.to_vec();
        sorted.sort_unstable();
        self.protocols.intern(&sorted.join("\n"))
    }

    /// Returns a peer's index, inserting the peer if it is new.
    fn get_or_insert(&mut self, peer: PeerId) -> u32 {
        if let Some(&index) = self.indices.get(&peer) {
            return index;
        }
        let index = u32::try_from(self.peers.len()).unwrap_or(u32::MAX);
        self.indices.insert(peer, index);
        let entry = CrawledPeer::new(peer);
        self.places.push((entry.position, entry.reachability));
        self.peers.push(entry);
        index
    }
}

/// Formats the heading of a crawl. `shown` is the number of peers that match a filter, if one is active.
pub fn format_crawl_title(start_time: &str, end_time: Option<&str>, shown: Option<usize>, total: usize) -> String {
    let heading = match end_time {
        Some(end_time) => format!("Crawl of {end_time}"),
        None => format!("Crawl since {start_time}"),
    };
    match shown {
        Some(shown) => format!("{heading} · {shown} of {}", format_peer_count(total)),
        None => format!("{heading} · {}", format_peer_count(total)),
    }
}
