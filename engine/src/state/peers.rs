//! All known peers, in the order of the list.

mod peer;

pub use peer::{Peer, Status, via_word};

use std::{
    cmp::Reverse,
    collections::{BTreeSet, hash_map::Entry},
    ops::Bound,
    time::Duration,
};

use super::HashMap;
use crate::{
    command::MIN_TAIL,
    dht::{Direction, Failure, Multiaddr, PeerId, Position, ProgramTraits, Timestamp, Via},
};
use peer::{Role, is_kademlia, unmet};

/// Peers kept: more than the public network has, about 60 MB. Beyond that, the last in the list is dropped.
pub const MAX_PEERS: usize = 120_000;
/// Peers that a filter checks on each side of the selection, so that a frame stays within a millisecond.
pub const MAX_SEARCHED: usize = 4_000;
/// Protocols kept per peer. An identify message can carry more, but the list would be too long to read.
const MAX_PROTOCOLS: usize = 64;
/// Characters kept of a text that a peer sent.
const MAX_WORDS: usize = 120;

/// The last characters of an ID: the fewest that are accepted as a peer's name.
type Tail = [u8; MIN_TAIL];

fn last_of(text: &str) -> Option<Tail> {
    text.as_bytes().last_chunk().copied()
}

/// The order of the list: connected first, then announced by mDNS, then closest.
type Rank = (Status, bool, Reverse<u16>, PeerId);

#[derive(Clone, Debug)]
pub struct Peers {
    me: PeerId,
    position: Position,
    by_id: HashMap<PeerId, Peer>,
    order: BTreeSet<Rank>,
    by_tail: HashMap<Tail, Vec<PeerId>>,
    connected: usize,
    announced: usize,
    /// The number of peers in each role.
    roles: [usize; 4],
}

impl Peers {
    /// Returns an empty list for this node.
    pub fn new(me: PeerId) -> Self {
        Self {
            me,
            position: Position::of_peer(&me),
            by_id: HashMap::default(),
            order: BTreeSet::new(),
            by_tail: HashMap::default(),
            connected: 0,
            announced: 0,
            roles: [0; 4],
        }
    }

    /// Returns this node's ID, which is never in the list.
    pub fn me(&self) -> PeerId {
        self.me
    }

    /// Returns a peer's position; the peer need not be known.
    pub fn position(&self, peer: &PeerId) -> Position {
        self.get(peer).map_or_else(|| Position::of_peer(peer), |known| known.position)
    }

    pub fn get(&self, peer: &PeerId) -> Option<&Peer> {
        self.by_id.get(peer)
    }

    /// Returns how a peer's program behaves; the default if it is not identified.
    pub fn program_traits(&self, peer: &PeerId) -> ProgramTraits {
        self.get(peer).and_then(|peer| peer.agent.as_deref()).map(ProgramTraits::of).unwrap_or_default()
    }

    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns the number of connected peers.
    pub fn connected_count(&self) -> usize {
        self.connected
    }

    /// Returns the number of peers currently announced by mDNS.
    pub fn announced_count(&self) -> usize {
        self.announced
    }

    /// Returns the number of peers that serve this DHT.
    pub fn servers(&self) -> usize {
        self.roles[Role::Server as usize]
    }

    /// Returns the number of peers that serve no DHT: clients, and programs without Kademlia.
    pub fn clients(&self) -> usize {
        self.roles[Role::Client as usize]
    }

    /// Returns the number of peers that serve only another DHT.
    pub fn strangers(&self) -> usize {
        self.roles[Role::Stranger as usize]
    }

    /// Returns the peers whose IDs end with `tail`; none if `tail` is too short to tell peers apart.
    pub fn ending(&self, tail: &str) -> impl Iterator<Item = PeerId> {
        let near = last_of(tail).and_then(|last| self.by_tail.get(&last)).into_iter().flatten();
        near.filter_map(|id| self.by_id.get(id)).filter(move |peer| peer.text.ends_with(tail)).map(|peer| peer.id)
    }

    /// Returns the peers at the top of the list, as many as a filter checks.
    pub fn top(&self) -> impl Iterator<Item = &Peer> {
        self.iter().take(MAX_SEARCHED)
    }

    /// Returns the peers in the order of the list.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Peer> {
        self.order.iter().filter_map(|(.., id)| self.by_id.get(id))
    }

    /// Returns the peers after one in the list; all if it is not known. The cost of a step does not depend on the
    /// list's length.
    pub fn after(&self, peer: &PeerId) -> impl Iterator<Item = &Peer> {
        self.range(peer, |rank| (Bound::Excluded(rank), Bound::Unbounded))
    }

    /// Returns the peers before one in the list, in reverse order; all if it is not known.
    pub fn before(&self, peer: &PeerId) -> impl Iterator<Item = &Peer> {
        self.range(peer, |rank| (Bound::Unbounded, Bound::Excluded(rank))).rev()
    }

    fn range(
        &self,
        peer: &PeerId,
        bounds: impl FnOnce(Rank) -> (Bound<Rank>, Bound<Rank>),
    ) -> impl DoubleEndedIterator<Item = &Peer> {
        let bounds = self.get(peer).map_or((Bound::Unbounded, Bound::Unbounded), |peer| bounds(peer.rank()));
        self.order.range(bounds).filter_map(|(.., id)| self.by_id.get(id))
    }

    pub(super) fn discovered(&mut self, peer: PeerId, via: Via, addresses: Vec<Multiaddr>, now: Timestamp) -> bool {
        self.change(peer, now, |known| {
            known.via.insert(via);
            known.add(addresses);
            if via == Via::Mdns {
                known.lapsed = false;
                known.seen = Some(now);
            }
            if known.status == Status::Gone && via != Via::Kad {
                known.status = Status::Known;
            }
        })
    }

    /// Marks a peer's mDNS announcement as expired.
    pub(super) fn lapsed(&mut self, peer: PeerId) -> bool {
        self.change_known(peer, |known| known.lapsed = true)
    }

    /// Records when a peer announced itself by mDNS.
    pub(super) fn announced(&mut self, peer: PeerId, at: Timestamp) {
        if let Some(known) = self.by_id.get_mut(&peer) {
            known.seen = known.seen.max(Some(at));
        }
    }

    /// Drops a peer's mDNS announcement, and the peer itself if it is not known in any other way.
    pub(super) fn forgotten(&mut self, peer: PeerId, is_in_table: bool) -> bool {
        let is_known = self.change_known(peer, |known| {
            known.via.remove(&Via::Mdns);
            known.lapsed = false;
            if is_in_table {
                known.found_by(Via::Kad);
            }
        });
        if self.get(&peer).is_some_and(|known| known.via.is_empty() && known.status != Status::Connected) {
            self.remove(peer);
        }
        is_known
    }

    pub(super) fn connected(&mut self, peer: PeerId, direction: Direction, at: Multiaddr, now: Timestamp) -> bool {
        self.change(peer, now, |known| {
            known.connected = known.connected.filter(|_| known.status == Status::Connected).or(Some(now));
            known.status = Status::Connected;
            known.direction = Some(direction);
            known.came_from = (direction == Direction::In).then(|| at.clone());
            known.seen = Some(now);
            (known.failure, known.lost) = (None, None);
            if direction == Direction::Out {
                known.move_to(at);
            }
        })
    }

    pub(super) fn disconnected(&mut self, peer: PeerId, failure: Failure, now: Timestamp) -> bool {
        self.change(peer, now, |known| {
            known.status = Status::Known;
            known.failure = Some(failure);
            known.seen = Some(now);
        })
    }

    /// Marks all peers as not connected, because their connections have not been followed for a while.
    pub(super) fn all_away(&mut self) {
        let connected: Vec<PeerId> =
            self.iter().filter(|peer| peer.status == Status::Connected).map(|peer| peer.id).collect();
        for peer in connected {
            self.change_known(peer, |known| known.status = Status::Known);
        }
    }

    /// Records a failed dial; `lost` is set if the peer is lost with it.
    pub(super) fn dial_failed(&mut self, peer: PeerId, failure: Failure, lost: Option<Timestamp>) -> bool {
        self.change_known(peer, |known| {
            if known.status != Status::Connected {
                known.status = Status::Gone;
            }
            known.lost = lost.or(known.lost);
            known.failure = Some(failure);
        })
    }

    pub(super) fn identified(
        &mut self,
        peer: PeerId,
        agent: String,
        protocols: Vec<String>,
        addresses: Vec<Multiaddr>,
        kademlia: &str,
        now: Timestamp,
    ) -> bool {
        self.change(peer, now, |known| {
            known.via.insert(Via::Identify);
            known.agent = Some(cut(agent));
            known.server = Some(protocols.iter().any(|protocol| protocol == kademlia));
            known.stranger = known.server == Some(false) && protocols.iter().any(|protocol| is_kademlia(protocol));
            known.protocols = protocols.into_iter().take(MAX_PROTOCOLS).map(cut).collect();
            let is_incoming = known.direction == Some(Direction::In); // then it may have moved
            let earlier = if is_incoming { std::mem::take(&mut known.addresses) } else { Vec::new() };
            known.add(addresses);
            known.add(earlier);
            known.identified = Some(now);
            known.seen = Some(now);
        })
    }

    /// Records that a peer serves this DHT, as its connection shows.
    pub(super) fn serves(&mut self, peer: PeerId, now: Timestamp) -> bool {
        self.change(peer, now, |known| {
            known.server = Some(true);
            known.found_by(Via::Kad);
        })
    }

    pub(super) fn pinged(&mut self, peer: PeerId, rtt: Option<Duration>, now: Timestamp) -> bool {
        self.change_known(peer, |known| match rtt {
            None => known.unanswered = Some(now),
            Some(rtt) => {
                known.rtt = Some(rtt);
                let longest = known.times.now(now);
                *longest = (*longest).max(rtt);
                known.seen = Some(now);
            }
        })
    }

    /// Adds a peer that kad knows from the routing table or from a response.
    pub(super) fn named(&mut self, peer: PeerId, now: Timestamp) -> bool {
        !self.by_id.contains_key(&peer) && self.discovered(peer, Via::Kad, Vec::new(), now)
    }

    /// Records that a peer has sent something.
    pub(super) fn heard_from(&mut self, peer: PeerId, now: Timestamp) -> bool {
        let Some(known) = self.by_id.get_mut(&peer) else { return self.met(peer, Via::Kad, now) };
        known.seen = Some(now); // neither field affects the order of the list
        known.found_by(Via::Kad);
        true
    }

    /// Records that a peer was reached, and how it was found if that is not known.
    pub(super) fn met(&mut self, peer: PeerId, via: Via, now: Timestamp) -> bool {
        self.change(peer, now, |known| {
            known.seen = Some(now);
            known.found_by(via);
        })
    }

    /// Changes a peer if it is known. Returns whether it is.
    fn change_known(&mut self, peer: PeerId, change: impl FnOnce(&mut Peer)) -> bool {
        self.by_id.contains_key(&peer) && self.change(peer, Timestamp::default(), change)
    }

    /// Changes a peer, adding it if it is new, and moves it to its new place in the list.
    fn change(&mut self, peer: PeerId, now: Timestamp, change: impl FnOnce(&mut Peer)) -> bool {
        if peer == self.me {
            return false;
        }
        let (before, after) = match self.by_id.entry(peer) {
            Entry::Occupied(mut known) => {
                let known = known.get_mut();
                let before = (known.rank(), known.role());
                change(known);
                (Some(before), (known.rank(), known.role()))
            }
            Entry::Vacant(place) => {
                let new = place.insert(unmet(peer, &self.position, now));
                if let Some(last) = last_of(&new.text) {
                    self.by_tail.entry(last).or_default().push(peer);
                }
                change(new);
                (None, (new.rank(), new.role()))
            }
        };
        if before != Some(after) {
            self.place(before, after);
        }
        true
    }

    /// Moves a peer in the list, or adds it, and updates the counts.
    fn place(&mut self, before: Option<(Rank, Role)>, after: (Rank, Role)) {
        if let Some((rank, role)) = before {
            self.count(&rank, role, usize::wrapping_sub);
            self.order.remove(&rank);
        }
        let (rank, role) = after;
        self.count(&rank, role, usize::wrapping_add);
        self.order.insert(rank);
        if self.by_id.len() > MAX_PEERS
            && let Some((.., last)) = self.order.last()
        {
            self.remove(*last);
        }
    }

    fn remove(&mut self, peer: PeerId) {
        let Some(known) = self.by_id.remove(&peer) else { return };
        self.order.remove(&known.rank());
        self.count(&known.rank(), known.role(), usize::wrapping_sub);
        if let Some(Entry::Occupied(mut near)) = last_of(&known.text).map(|last| self.by_tail.entry(last)) {
            near.get_mut().retain(|other| *other != peer);
            if near.get().is_empty() {
                near.remove();
            }
        }
    }

    fn count(&mut self, (status, not_announced, ..): &Rank, role: Role, step: fn(usize, usize) -> usize) {
        self.connected = step(self.connected, usize::from(*status == Status::Connected));
        self.announced = step(self.announced, usize::from(!*not_announced));
        self.roles[role as usize] = step(self.roles[role as usize], 1);
    }
}

fn cut(words: String) -> String {
    match words.char_indices().nth(MAX_WORDS) {
        Some((end, _)) => words[..end].to_owned(),
        None => words,
    }
}
