//! The peers that a node has met: which of them have versions, which are new, which are gone, and which refuse values.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    time::{Duration, Instant},
};

use crate::{
    dht::{GREETING_DELAY, PeerId, Position},
    event::RecordName,
};

/// Peers can connect as often as they like, and a greeting looks at every record. The burst suffices for a classroom.
const GREETINGS: Rate = Rate { interval: Duration::from_secs(1), burst: 32 };
/// The items that one peer may send. The burst suffices for the exit of a node with 100,000 values.
const ITEMS: Rate = Rate { interval: Duration::from_micros(20), burst: 200_000 };
/// The number of values in a row that a server must refuse before it is left alone. Kubo refuses nearly all.
const MAX_REFUSALS: u32 = 5;
/// The longest time for which a refusing server is left alone, in replication intervals.
const MAX_BACKOFF_INTERVALS: u32 = 16;
/// Beyond this number, the peers that are not connected are forgotten.
const MAX_PEERS: usize = 4_096;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::node) enum PeerKind {
    /// The peer's identify message is late.
    #[default]
    Unknown,
    Versioned,
    OtherProgram,
}

struct Rate {
    interval: Duration,
    burst: u32,
}

/// When everything so far would have been allowed without the burst.
#[derive(Default)]
struct Budget(Option<Instant>);

impl Budget {
    fn available_at(&self, rate: &Rate) -> Option<Instant> {
        self.0?.checked_sub(rate.interval * rate.burst)
    }

    fn spend(&mut self, rate: &Rate, count: u32, now: Instant) {
        self.0 = Some(self.0.map_or(now, |time| time.max(now)) + rate.interval * count);
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Status {
    /// The peer is not connected, or has not shown itself to be a server on its latest connection.
    #[default]
    Idle,
    Serving,
    /// The peer has timed out, cannot be dialed, or is no server.
    Lost,
}

#[derive(Default)]
struct Peer {
    kind: PeerKind,
    status: Status,
    connected_at: Option<Instant>,
    /// Whether it is a server on any open connection. `status` starts over with each new one.
    is_connected_server: bool,
    /// The number that it has chosen at its start.
    run: Option<u32>,
    /// Whether it has been greeted, and has neither been lost nor restarted since.
    is_greeted: bool,
    items: Budget,
    /// The number of values in a row that it has refused.
    refusals: u32,
    /// How long it was last left alone, and until when.
    backoff: Option<(Duration, Instant)>,
    /// The records of commands that went ahead without it.
    missed: BTreeSet<RecordName>,
}

#[derive(Default)]
pub(super) struct Peers {
    by_peer: BTreeMap<PeerId, Peer>,
    /// The servers that have yet to be greeted, and since when.
    newcomers: VecDeque<(PeerId, Instant)>,
    greetings: Budget,
}

impl Peers {
    pub(super) fn kind(&self, peer: &PeerId) -> PeerKind {
        self.by_peer.get(peer).map_or_default(|peer| peer.kind)
    }

    pub(super) fn set_kind(&mut self, peer: PeerId, kind: PeerKind) {
        self.get_or_insert(peer).kind = kind;
    }

    pub(super) fn set_run(&mut self, id: PeerId, run: Option<u32>) {
        let peer = self.get_or_insert(id);
        if mem::replace(&mut peer.run, run) != run {
            peer.is_greeted = false;
        }
    }

    pub(super) fn connected_at(&self, peer: &PeerId) -> Option<Instant> {
        self.by_peer.get(peer)?.connected_at
    }

    pub(super) fn is_serving(&self, peer: &PeerId) -> bool {
        self.by_peer.get(peer).is_some_and(|peer| peer.status == Status::Serving)
    }

    pub(super) fn is_lost(&self, peer: &PeerId) -> bool {
        self.by_peer.get(peer).is_some_and(|peer| peer.status == Status::Lost)
    }

    pub(super) fn not_lost(&self) -> impl Iterator<Item = &PeerId> {
        self.by_peer.keys().filter(|peer| !self.is_lost(peer))
    }

    pub(super) fn serving(&self) -> impl Iterator<Item = &PeerId> {
        self.by_peer.iter().filter(|(_, peer)| peer.status == Status::Serving).map(|(id, _)| id)
    }

    pub(super) fn connected_servers(&self) -> impl Iterator<Item = &PeerId> {
        self.by_peer.iter().filter(|(_, peer)| peer.is_connected_server).map(|(id, _)| id)
    }

    pub(super) fn on_connected(&mut self, id: PeerId, now: Instant) {
        let peer = self.get_or_insert(id);
        // It may have been restarted with another release.
        if peer.connected_at.replace(now).is_none() {
            peer.kind = PeerKind::Unknown;
        }
        peer.status = Status::Idle;
    }

    pub(super) fn on_server(&mut self, peer: PeerId, now: Instant) {
        let server = self.get_or_insert(peer);
        server.status = Status::Serving;
        server.is_connected_server = true;
        if self.newcomers.iter().all(|(newcomer, _)| *newcomer != peer) {
            self.newcomers.push_back((peer, now));
        }
    }

    pub(super) fn on_disconnected(&mut self, id: &PeerId) {
        let Some(peer) = self.by_peer.get_mut(id) else { return };
        peer.connected_at = None;
        peer.is_connected_server = false;
        if peer.status == Status::Serving {
            peer.status = Status::Idle;
        }
        self.newcomers.retain(|(newcomer, _)| newcomer != id);
    }

    pub(super) fn on_lost(&mut self, id: &PeerId) {
        let peer = self.get_or_insert(*id);
        peer.status = Status::Lost;
        peer.is_connected_server = false;
        peer.is_greeted = false;
        peer.refusals = 0;
        peer.backoff = None;
        self.newcomers.retain(|(newcomer, _)| newcomer != id);
    }

    /// Treats all servers as newcomers.
    pub(super) fn greet_all(&mut self, now: Instant) {
        for peer in self.by_peer.values_mut() {
            peer.is_greeted = false;
            peer.connected_at = peer.connected_at.and(Some(now));
        }
        self.newcomers = self.serving().map(|peer| (*peer, now)).collect();
    }

    pub(super) fn next_greeting(&self) -> Option<Instant> {
        let (_, joined_at) = self.newcomers.front()?;
        Some(*joined_at + GREETING_DELAY).max(self.greetings.available_at(&GREETINGS))
    }

    /// Returns the next newcomer, and whether it is really new, as opposed to back after an idle connection closed.
    pub(super) fn start_greeting(&mut self, now: Instant) -> Option<(PeerId, bool)> {
        let (peer, _) = self.newcomers.pop_front()?;
        self.greetings.spend(&GREETINGS, 1, now);
        Some((peer, !mem::replace(&mut self.get_or_insert(peer).is_greeted, true)))
    }

    /// Counts the items of a request, and returns whether the peer is within its rate.
    pub(super) fn admit_items(&mut self, peer: PeerId, count: u32, now: Instant) -> bool {
        let budget = &mut self.get_or_insert(peer).items;
        let is_admitted = budget.available_at(&ITEMS).is_none_or(|time| time <= now);
        if is_admitted {
            budget.spend(&ITEMS, count, now);
        }
        is_admitted
    }

    /// Returns the connected servers, and the entries of the routing table that are not known to be gone.
    pub(super) fn neighborhood(&self, mut routing_table: Vec<PeerId>, k: usize) -> Neighborhood {
        routing_table.retain(|peer| self.by_peer.get(peer).is_none_or(|peer| peer.status == Status::Idle));
        let peers = self.serving().chain(&routing_table).map(|peer| (*peer, Position::from_peer(peer))).collect();
        Neighborhood { peers, k }
    }

    pub(super) fn on_accepted(&mut self, peer: &PeerId) {
        if let Some(server) = self.by_peer.get_mut(peer) {
            server.refusals = 0;
            server.backoff = None;
        }
    }

    /// Counts a refused value. A server that keeps refusing is left alone for twice as many `interval`s each time.
    pub(super) fn on_refused(&mut self, peer: &PeerId, interval: Duration, now: Instant) {
        let is_refusing = self.is_refusing(peer, now);
        let Some(server) = self.by_peer.get_mut(peer) else { return };
        server.refusals = server.refusals.saturating_add(1);
        if server.refusals >= MAX_REFUSALS && !is_refusing {
            let previous = server.backoff.map_or(interval, |(length, _)| length);
            let length = (previous * 2).min(interval * MAX_BACKOFF_INTERVALS);
            server.backoff = Some((length, now + length));
        }
    }

    pub(super) fn is_refusing(&self, peer: &PeerId, now: Instant) -> bool {
        self.by_peer.get(peer).and_then(|server| server.backoff).is_some_and(|(_, until)| now < until)
    }

    /// Remembers that a peer should have received a record, but did not respond.
    pub(super) fn on_missed(&mut self, peer: PeerId, record: RecordName) {
        self.get_or_insert(peer).missed.insert(record);
    }

    pub(super) fn take_missed(&mut self, peer: &PeerId) -> BTreeSet<RecordName> {
        self.by_peer.get_mut(peer).map_or_default(|server| mem::take(&mut server.missed))
    }

    fn get_or_insert(&mut self, peer: PeerId) -> &mut Peer {
        if self.by_peer.len() >= MAX_PEERS {
            self.by_peer.retain(|_, peer| peer.connected_at.is_some());
        }
        self.by_peer.entry(peer).or_default()
    }
}

/// The peers that may be responsible for keys.
pub(super) struct Neighborhood {
    peers: Vec<(PeerId, Position)>,
    k: usize,
}

impl Neighborhood {
    /// Returns the k peers that are closest to a key, closest first.
    pub(super) fn closest(&self, key: &Position) -> Vec<PeerId> {
        let mut peers: Vec<_> = self.peers.iter().collect();
        peers.sort_by_cached_key(|(_, position)| position.distance(key));
        peers.into_iter().take(self.k).map(|(peer, _)| *peer).collect()
    }

    /// Returns the peers among the k nodes closest to a key, if the node at `own` competes for those places too.
    pub(super) fn fellow_holders(&self, own: &Position, key: &Position) -> Vec<PeerId> {
        let mut peers = self.closest(key);
        if self.closer_than(own, key).nth(self.k - 1).is_none() {
            peers.truncate(self.k - 1);
        }
        peers
    }

    pub(super) fn without(mut self, peer: &PeerId) -> Self {
        self.peers.retain(|(other, _)| other != peer);
        self
    }

    /// Returns a test of whether `peer` is among the k closest to a key.
    pub(super) fn responsibility_of(&self, peer: &PeerId) -> impl Fn(&Position) -> bool + use<'_> {
        let own = Position::from_peer(peer);
        move |key| self.closer_than(&own, key).nth(self.k - 1).is_none()
    }

    /// Returns the peers that are closer to a key than `position`, in no particular order.
    pub(super) fn closer_than<'a>(
        &'a self,
        position: &Position,
        key: &Position,
    ) -> impl Iterator<Item = &'a PeerId> + use<'a> {
        let key = *key;
        let limit = position.distance(&key);
        self.peers.iter().filter(move |(_, other)| other.distance(&key) < limit).map(|(peer, _)| peer)
    }

    pub(super) fn peers(&self) -> impl Iterator<Item = &PeerId> {
        self.peers.iter().map(|(peer, _)| peer)
    }

    pub(super) fn contains(&self, peer: &PeerId) -> bool {
        self.peers.iter().any(|(neighbor, _)| neighbor == peer)
    }

    pub(super) fn remove(&mut self, peer: &PeerId) {
        self.peers.retain(|(neighbor, _)| neighbor != peer);
    }
}
