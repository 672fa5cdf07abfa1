//! The servers that a node has met: which of them are new, which are gone, and which refuse values.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    time::{Duration, Instant},
};

use crate::{
    dht::{Direction, Failure, PeerId, Position},
    event::RecordName,
};

/// How long a server must stay connected before it gets values. A script that runs one command is gone by then.
const HANDOVER_DELAY: Duration = Duration::from_secs(3);
/// Peers can join as often as they like, so handovers are limited to one per this interval in the long run.
const HANDOVER_INTERVAL: Duration = Duration::from_secs(10);
/// The number of handovers that need not wait for [`HANDOVER_INTERVAL`], which is enough for a classroom.
const HANDOVER_BURST: u32 = 32;
/// A peer that closes its connection and dials this node again within this time has restarted.
const RESTART_WINDOW: Duration = Duration::from_secs(5);
/// The number of values in a row that a server must refuse before it is left alone. Kubo refuses nearly all.
const MAX_REFUSALS: u32 = 5;
/// The longest time for which a refusing server is left alone, in replication intervals.
const MAX_BACKOFF_INTERVALS: u32 = 16;
/// Beyond this number, the servers that are not connected are forgotten.
const MAX_SERVERS: usize = 4_096;

/// Identifies a server for as long as it can be assumed to keep what it was sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ServerId(u32);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Status {
    Connected,
    /// This node has closed the connection.
    Idle,
    /// The server has closed the connection, usually because it was idle.
    ClosedAt(Instant),
    /// The server has timed out, or could not be dialed. If it returns, it may have missed updates or lost its store.
    Lost,
}

struct Server {
    id: ServerId,
    position: Position,
    status: Status,
    is_kadscope: bool,
    /// When its handover ended. Until then, it is a newcomer.
    settled_at: Option<Instant>,
    /// The number of values in a row that it has refused.
    refusals: u32,
    /// How long it was last left alone, and until when.
    backoff: Option<(Duration, Instant)>,
    /// The records of commands that went ahead without it.
    missed: BTreeSet<RecordName>,
}

/// A server that is waiting for its handover.
#[derive(Clone, Copy)]
pub(super) struct Newcomer {
    pub(super) peer: PeerId,
    pub(super) joined_at: Instant,
}

/// A peer that may be responsible for keys.
pub(super) struct Neighbor {
    pub(super) peer: PeerId,
    pub(super) position: Position,
    /// This is `None` for an entry of the routing table that has not been connected.
    pub(super) id: Option<ServerId>,
    /// When its handover ended, provided that it is connected.
    pub(super) settled_at: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Servers {
    by_peer: BTreeMap<PeerId, Server>,
    newcomers: VecDeque<Newcomer>,
    last_id: u32,
    /// When all handovers so far would have been allowed without the burst.
    budget_spent_until: Option<Instant>,
}

impl Servers {
    pub(super) fn is_connected(&self, peer: &PeerId) -> bool {
        self.by_peer.get(peer).is_some_and(|server| server.status == Status::Connected)
    }

    pub(super) fn connected(&self) -> impl Iterator<Item = &PeerId> {
        self.by_peer.iter().filter(|(_, server)| server.status == Status::Connected).map(|(peer, _)| peer)
    }

    pub(super) fn on_identified(&mut self, peer: PeerId, is_kadscope: bool) {
        self.get_or_insert(peer).is_kadscope = is_kadscope;
    }

    pub(super) fn is_kadscope(&self, peer: &PeerId) -> bool {
        self.by_peer.get(peer).is_some_and(|server| server.is_kadscope)
    }

    pub(super) fn id(&self, peer: &PeerId) -> Option<ServerId> {
        self.by_peer.get(peer).map(|server| server.id)
    }

    /// Handles a server that was not connected until now.
    pub(super) fn on_connected(&mut self, peer: PeerId, direction: Direction, now: Instant) {
        let new_id = self.allocate_id();
        let server = self.get_or_insert(peer);
        let is_new = match server.status {
            Status::Connected | Status::Idle => false,
            Status::ClosedAt(time) => direction == Direction::In && now < time + RESTART_WINDOW,
            Status::Lost => true,
        };
        server.status = Status::Connected;
        if is_new {
            server.id = new_id;
            server.settled_at = None;
            server.refusals = 0;
            server.backoff = None;
        }
        if server.settled_at.is_none() {
            self.newcomers.push_back(Newcomer { peer, joined_at: now });
        }
    }

    pub(super) fn on_disconnected(&mut self, peer: &PeerId, failure: &Failure, now: Instant) {
        let Some(server) = self.by_peer.get_mut(peer).filter(|server| server.status != Status::Lost) else { return };
        server.status = match failure {
            Failure::Idle(_) | Failure::ClosedHere => Status::Idle,
            Failure::ClosedThere => Status::ClosedAt(now),
            _ => Status::Lost,
        };
        self.newcomers.retain(|newcomer| newcomer.peer != *peer);
    }

    pub(super) fn on_unreachable(&mut self, peer: &PeerId) {
        if let Some(server) = self.by_peer.get_mut(peer) {
            server.status = Status::Lost;
            self.newcomers.retain(|newcomer| newcomer.peer != *peer);
        }
    }

    /// Returns when the next handover may start.
    pub(super) fn next_handover(&self) -> Option<Instant> {
        let ready_at = self.newcomers.front()?.joined_at + HANDOVER_DELAY;
        let burst = HANDOVER_INTERVAL * HANDOVER_BURST;
        let allowed_at = self.budget_spent_until.and_then(|time| time.checked_sub(burst));
        Some(allowed_at.map_or(ready_at, |allowed_at| allowed_at.max(ready_at)))
    }

    /// Returns the newcomer whose handover starts now, if any.
    pub(super) fn start_handover(&mut self, now: Instant) -> Option<Newcomer> {
        self.next_handover().filter(|time| *time <= now)?;
        self.budget_spent_until = Some(self.budget_spent_until.map_or(now, |time| time.max(now)) + HANDOVER_INTERVAL);
        self.newcomers.pop_front()
    }

    pub(super) fn finish_handover(&mut self, peer: &PeerId, now: Instant) {
        if let Some(server) = self.by_peer.get_mut(peer) {
            server.settled_at = Some(now);
        }
    }

    /// Returns the connected servers, and the entries of the routing table that are not known to be gone.
    pub(super) fn neighbors(&self, routing_table: Vec<PeerId>) -> Vec<Neighbor> {
        let peers: BTreeSet<PeerId> = self.connected().copied().chain(routing_table).collect();
        let to_neighbor = |peer: PeerId| match self.by_peer.get(&peer) {
            None => Some(Neighbor { peer, position: Position::from_peer(&peer), id: None, settled_at: None }),
            Some(Server { status: Status::Lost, .. }) => None,
            Some(server) => {
                let settled_at = server.settled_at.filter(|_| server.status == Status::Connected);
                Some(Neighbor { peer, position: server.position, id: Some(server.id), settled_at })
            }
        };
        peers.into_iter().filter_map(to_neighbor).collect()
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
        self.by_peer.get_mut(peer).map(|server| mem::take(&mut server.missed)).unwrap_or_default()
    }

    fn allocate_id(&mut self) -> ServerId {
        self.last_id = self.last_id.wrapping_add(1);
        ServerId(self.last_id)
    }

    fn get_or_insert(&mut self, peer: PeerId) -> &mut Server {
        if self.by_peer.len() >= MAX_SERVERS {
            self.by_peer.retain(|_, server| server.status == Status::Connected);
        }
        let id = self.allocate_id();
        self.by_peer.entry(peer).or_insert_with(|| Server {
            id,
            position: Position::from_peer(&peer),
            status: Status::Lost,
            is_kadscope: false,
            settled_at: None,
            refusals: 0,
            backoff: None,
            missed: BTreeSet::new(),
        })
    }
}
