//! Results of crawls through the network: a bounded table, separate from the peers that the node knows.

pub mod census;
mod health;
mod names;

use std::{
    collections::BinaryHeap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use super::HashMap;
use crate::dht::{
    CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Crawled, Distance, Event, Failure, Multiaddr, PeerId, Position,
    Timestamp, peers,
};

pub use names::Names;

#[derive(Clone, Debug, Default)]
pub struct Crawls {
    /// The running crawl, or the latest. Shared with the frames until it changes.
    pub last: Option<Arc<Crawl>>,
    /// The finished crawl before that.
    pub before: Option<Arc<Crawl>>,
}

#[derive(Clone, Debug)]
pub struct Crawl {
    /// The crawling node: others return it, but it is not queried.
    pub me: PeerId,
    pub plan: CrawlPlan,
    pub started: Timestamp,
    /// When it ended, and its result; `None` while it runs.
    pub finished: Option<(Timestamp, CrawlSummary)>,
    /// Progress as last reported.
    pub counts: CrawlCounts,
    /// The peers in the order in which they were queried, or returned by another peer.
    pub peers: Vec<CrawledPeer>,
    /// Agent names of the peers.
    pub agents: Names,
    /// Sets of protocols, each joined by line breaks.
    pub protocols: Names,
    /// Peers reached now but not by the previous crawl, and the other way round; `None` until both have ended.
    pub changes: Option<[Vec<PeerId>; 2]>,
    numbers: HashMap<PeerId, u32>,
}

#[derive(Clone, Debug)]
pub struct CrawledPeer {
    pub peer: PeerId,
    pub position: Position,
    pub reach: PeerReach,
    /// Where it was reached, or else the address that others reported.
    pub address: Option<Multiaddr>,
    /// Index of its agent name in [`Crawl::agents`].
    pub agent: Option<u32>,
    /// Index of its protocols in [`Crawl::protocols`].
    pub protocols: Option<u32>,
    /// Indexes in [`Crawl::peers`] of its routing table's entries; `None` if the table was not read.
    pub table: Option<Box<[u32]>>,
    /// Number of routing tables read that contain it.
    pub named_by: u32,
    /// Why it was not reached, or did not respond.
    pub failure: Option<Box<Failure>>,
    /// Its ID as text, once a filter has looked for it: to write 100,000 of them takes longer than a frame may.
    id: OnceLock<Box<str>>,
}

impl CrawledPeer {
    /// Returns the peer ID as text.
    pub fn id(&self) -> &str {
        self.id.get_or_init(|| self.peer.to_base58().into())
    }
}

kadscope_tap::enum_with_words! {
    /// How far the crawl got with a peer.
    pub enum PeerReach(word, said) {
        Answered = "answered" => "answered",
        /// It was reached, but did not answer every request.
        Reached = "reached" => "no answer",
        Unreached = "unreachable" => "not reached",
        /// It was not queried yet.
        Waiting = "waiting" => "not asked",
    }
}

impl PeerReach {
    pub fn is_reached(self) -> bool {
        matches!(self, Self::Answered | Self::Reached)
    }
}

/// The peers closest to a key according to a crawl.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownClosest {
    /// When the crawl ended.
    pub at: Timestamp,
    /// Number of peers that responded to the crawl.
    pub peers: usize,
    /// Peers that responded, closest first.
    pub closest: Vec<PeerId>,
}

impl Crawls {
    /// Applies an event about a crawl of the node `me`.
    pub(super) fn apply(&mut self, event: &Event, me: PeerId, now: Timestamp) {
        match (event, self.running_mut()) {
            (Event::CrawlStarted(plan), _) => {
                if let Some(last) = self.last.take().filter(|last| last.finished.is_some()) {
                    self.before = Some(last);
                }
                self.last = Some(Arc::new(Crawl::of(me, *plan, now)));
            }
            (Event::Crawling(counts), Some(running)) => running.counts = *counts,
            (Event::Crawled(found), Some(running)) => running.found(found),
            (Event::CrawlFinished(summary), _) => self.finished(summary, now),
            _ => {}
        }
    }

    /// Returns the running crawl; a finished one receives no more reports.
    fn running_mut(&mut self) -> Option<&mut Crawl> {
        self.last.as_mut().filter(|last| last.finished.is_none()).map(Arc::make_mut)
    }

    pub(super) fn finished(&mut self, summary: &CrawlSummary, now: Timestamp) {
        let before = self.before.clone();
        let Some(last) = self.running_mut() else { return };
        (last.finished, last.counts) = (Some((now, *summary)), summary.counts);
        last.changes = before.map(|before| [last.reached_but_not_by(&before), before.reached_but_not_by(last)]);
    }

    /// Takes over another node's crawls if the latest of them started later: a crawl describes the network, not a node.
    pub fn take_over(&mut self, others: &Self) {
        let began = |crawls: &Self| crawls.last.as_ref().map(|last| last.started);
        if !others.is_running() && began(others) > began(self) {
            self.clone_from(others);
        }
    }

    /// Returns when the finished crawl before the latest one ended.
    pub fn ended_before(&self) -> Option<Timestamp> {
        self.before.as_ref().and_then(|before| before.finished.as_ref()).map(|(at, _)| *at)
    }

    /// Returns the latest finished crawl.
    pub fn ended(&self) -> Option<&Crawl> {
        self.newest(|crawl| crawl.finished.is_some())
    }

    /// Returns the latest crawl that matches.
    fn newest(&self, is_wanted: impl Fn(&Crawl) -> bool) -> Option<&Crawl> {
        let all = [&self.last, &self.before].into_iter().flatten();
        all.map(|crawl| &**crawl).find(|crawl| is_wanted(crawl))
    }

    pub fn running(&self) -> Option<&Crawl> {
        self.last.as_deref().filter(|last| last.finished.is_none())
    }

    pub fn is_running(&self) -> bool {
        self.running().is_some()
    }

    /// Returns the peers closest to a position that responded to the latest complete crawl: at most `k`, without the
    /// crawling node.
    pub fn closest(&self, to: &Position, k: usize) -> Option<KnownClosest> {
        let crawl = self.newest(Crawl::is_whole)?;
        let (at, summary) = crawl.finished.as_ref()?;
        let closest = crawl.closest(to, k);
        (!closest.is_empty()).then_some(KnownClosest { at: *at, peers: summary.answered, closest })
    }
}

impl Crawl {
    fn of(me: PeerId, plan: CrawlPlan, started: Timestamp) -> Self {
        let (peers, agents, protocols, numbers) = Default::default();
        let counts = CrawlCounts::default();
        Self { me, plan, started, finished: None, counts, peers, agents, protocols, changes: None, numbers }
    }

    /// Returns whether it ran to completion.
    pub fn is_whole(&self) -> bool {
        self.finished.as_ref().is_some_and(|(_, summary)| summary.end == CrawlEnd::Done)
    }

    pub fn get(&self, peer: &PeerId) -> Option<&CrawledPeer> {
        self.number(peer).and_then(|number| self.peers.get(number))
    }

    /// Returns a peer's index in [`Crawl::peers`].
    pub fn number(&self, peer: &PeerId) -> Option<usize> {
        self.numbers.get(peer).map(|number| *number as usize)
    }

    pub fn answered(&self) -> impl Iterator<Item = &CrawledPeer> {
        self.peers.iter().filter(|found| found.reach == PeerReach::Answered)
    }

    /// Returns the peers closest to a position that responded, closest first: at most `k`, without the crawling node.
    pub fn closest(&self, to: &Position, k: usize) -> Vec<PeerId> {
        let mut near: BinaryHeap<(Distance, PeerId)> = BinaryHeap::new(); // the farthest first
        for found in self.answered() {
            let distance = found.position.distance(to);
            if near.len() < k {
                near.push((distance, found.peer));
            } else if let Some(mut farthest) = near.peek_mut().filter(|farthest| distance < farthest.0) {
                *farthest = (distance, found.peer);
            }
        }
        near.into_sorted_vec().into_iter().map(|(_, peer)| peer).collect()
    }

    /// Returns the number of known peers, including those that were only counted, without the crawling node.
    pub fn known(&self) -> usize {
        let listed = self.peers.len() - usize::from(self.number(&self.me).is_some());
        listed.max(self.counts.known)
    }

    /// Returns how many of those were not queried, or have not responded yet.
    pub fn waiting(&self) -> usize {
        self.known().saturating_sub(self.counts.done())
    }

    /// Returns the peers whose routing tables contain the peer with this index, as far as tables were read.
    pub fn known_by(&self, number: usize) -> impl Iterator<Item = &CrawledPeer> {
        let wanted = u32::try_from(number).unwrap_or(u32::MAX);
        self.peers.iter().filter(move |found| found.table.as_ref().is_some_and(|table| table.contains(&wanted)))
    }

    /// Estimates the remaining time from the pace so far. Returns `None` if there is no pace yet, if only the last
    /// responses are pending, or after the end.
    pub fn time_left(&self, now: Timestamp) -> Option<Duration> {
        let (done, left) = (self.counts.done(), self.counts.known.saturating_sub(self.counts.done()));
        if self.finished.is_some() || done == 0 || self.counts.waiting() == 0 {
            return None;
        }
        let micros = now.since(self.started).as_micros() * left as u128 / done as u128;
        Some(Duration::from_micros(u64::try_from(micros).unwrap_or(u64::MAX)))
    }

    /// Returns its summary if it were stopped now.
    pub fn stopped(&self, now: Timestamp) -> CrawlSummary {
        CrawlSummary::stopped(self.counts, self.answered().count(), now.since(self.started))
    }

    /// Returns the peers that were reached here but not by `other`. If `other` ran to completion, that includes peers
    /// it did not find.
    fn reached_but_not_by(&self, other: &Self) -> Vec<PeerId> {
        let is_missed = |found: &&CrawledPeer| match other.get(&found.peer).map(|there| there.reach) {
            Some(reach) if reach.is_reached() => false,
            Some(PeerReach::Unreached) => true,
            _ => other.is_whole(),
        };
        let reached = self.peers.iter().filter(|found| found.reach.is_reached());
        reached.filter(is_missed).map(|found| found.peer).collect()
    }

    fn found(&mut self, found: &Crawled) {
        let number = self.number_of(found.peer) as usize; // first, because the entries of its table may reach the limit
        let Crawled { address, is_reachable, agent, protocols, table, failure, .. } = found;
        let reach = match (is_reachable, failure) {
            (true, None) => PeerReach::Answered,
            (true, Some(_)) => PeerReach::Reached,
            (false, _) => PeerReach::Unreached,
        };
        if self.peers[number].reach == PeerReach::Unreached {
            self.counts.unreachable = self.counts.unreachable.saturating_sub(1); // it was found at another address
        }
        self.counts.note(found);
        let table: Option<Box<[u32]>> =
            table.as_ref().map(|table| table.iter().filter_map(|peer| self.number_of_named(*peer)).collect());
        for number in table.iter().flatten() {
            self.peers[*number as usize].named_by += 1;
        }
        let agent = agent.as_ref().and_then(|agent| self.agents.number(agent));
        let mut protocols = protocols.clone();
        protocols.sort_unstable(); // peers report them in any order
        let protocols = if protocols.is_empty() { None } else { self.protocols.number(&protocols.join("\n")) };
        let known = &mut self.peers[number];
        (known.reach, known.address, known.agent, known.protocols) = (reach, address.clone(), agent, protocols);
        (known.table, known.failure) = (table, failure.clone().map(Box::new));
    }

    /// Returns the index of a peer in another's table, or `None` if it is new and the limit is reached.
    fn number_of_named(&mut self, peer: PeerId) -> Option<u32> {
        let has_room = self.peers.len() <= self.plan.limit; // the crawling node does not count
        (has_room || self.numbers.contains_key(&peer)).then(|| self.number_of(peer))
    }

    /// Returns a peer's index, adding the peer if it is new.
    fn number_of(&mut self, peer: PeerId) -> u32 {
        if let Some(number) = self.numbers.get(&peer) {
            return *number;
        }
        let number = u32::try_from(self.peers.len()).unwrap_or(u32::MAX);
        self.numbers.insert(peer, number);
        self.peers.push(CrawledPeer {
            peer,
            position: Position::of_peer(&peer),
            reach: PeerReach::Waiting,
            address: None,
            agent: None,
            protocols: None,
            table: None,
            named_by: 0,
            failure: None,
            id: OnceLock::new(),
        });
        number
    }
}

pub fn crawl_title(began: &str, ended: Option<&str>, listed: Option<usize>, all: usize) -> String {
    let what = match ended {
        Some(ended) => format!("Crawl of {ended}"),
        None => format!("Crawl since {began}"),
    };
    match listed {
        Some(listed) => format!("{what} · {listed} of {}", peers(all)),
        None => format!("{what} · {}", peers(all)),
    }
}
