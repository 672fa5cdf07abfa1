//! The peers that the node knows, indexed by ID and sorted for display.

pub mod addresses;
pub mod buckets;
pub mod changes;
pub mod mdns;
mod peer;
pub mod reports;
pub mod tables;

pub use peer::{Peer, PeerCondition, PeerStatus, source_label};

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashSet, VecDeque, hash_map::Entry},
    mem,
    ops::Bound,
    time::Duration,
};

use super::{HashMap, name_index::NameIndex};
use crate::{
    command::MIN_PEER_SUFFIX_LEN,
    dht::{
        AgentQuirks, Bucket, Direction, Failure, GREETING_DELAY, Multiaddr, PeerId, Position, Timestamp, Via,
        agent::Agent, has_said_goodbye, serves_other_dht,
    },
    format::confusable::appearance,
};
pub(super) use peer::{LEFT, is_goodbye};
use peer::{Role, Standing};

/// The limit on stored peers, which exceeds the size of the public network and takes about 60 MB. Beyond it, a hidden
/// peer is evicted, or else the last one in display order.
pub const MAX_PEERS: usize = 120_000;
/// The limit on [hidden](Peer::is_hidden) peers, of which a busy server meets one with every script that connects.
const MAX_HIDDEN_PEERS: usize = 4_000;
/// The number of peers that a filter checks on each side of the selection. Every frame checks them again.
pub const MAX_FILTERED_PEERS: usize = 4_000;
/// The limit on protocols per peer. An identify message can carry more, but the list would be too long to read.
const MAX_PROTOCOLS: usize = 64;
/// Agent and protocol names from other peers are truncated to this length.
const MAX_NAME_CHARS: usize = 120;
const MAX_GOODBYES: usize = 64;

/// The end of the [`appearance`] of a peer ID. It is as long as the shortest suffix that a command accepts.
type IdSuffix = [u8; MIN_PEER_SUFFIX_LEN];

fn id_suffix(id: &str) -> Option<IdSuffix> {
    appearance(id).as_bytes().last_chunk().copied()
}

/// Defines the display order: connected peers first, then those announced by mDNS, then the closest. Peers that were
/// only mentioned come last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct SortKey {
    is_only_mentioned: bool,
    status: PeerStatus,
    is_announced: Reverse<bool>,
    cpl: Reverse<u16>,
    id: PeerId,
}

/// The properties of a peer on which the display order and the counts depend.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Classification {
    sort_key: SortKey,
    role: Role,
    is_hidden: bool,
    is_silent: bool,
}

/// Running totals, so that drawing a frame does not have to visit every peer.
#[derive(Clone, Debug, Default)]
struct PeerCounts {
    connected: usize,
    responsive: usize,
    silent: usize,
    announced: usize,
    only_mentioned: usize,
    /// The number of peers in each [`Role`].
    by_role: [usize; 4],
}

impl PeerCounts {
    fn add(&mut self, Classification { sort_key, role, is_silent, .. }: Classification) {
        let is_connected = sort_key.status == PeerStatus::Connected;
        self.connected += usize::from(is_connected);
        self.responsive += usize::from(is_connected && !is_silent);
        self.silent += usize::from(is_silent);
        self.announced += usize::from(sort_key.is_announced.0);
        self.only_mentioned += usize::from(sort_key.is_only_mentioned);
        self.by_role[role as usize] += 1;
    }

    fn subtract(&mut self, Classification { sort_key, role, is_silent, .. }: Classification) {
        let is_connected = sort_key.status == PeerStatus::Connected;
        self.connected = self.connected.wrapping_sub(usize::from(is_connected));
        self.responsive = self.responsive.wrapping_sub(usize::from(is_connected && !is_silent));
        self.silent = self.silent.wrapping_sub(usize::from(is_silent));
        self.announced = self.announced.wrapping_sub(usize::from(sort_key.is_announced.0));
        self.only_mentioned = self.only_mentioned.wrapping_sub(usize::from(sort_key.is_only_mentioned));
        self.by_role[role as usize] = self.by_role[role as usize].wrapping_sub(1);
    }
}

/// All known peers. Lists and counts leave out the [hidden](Peer::is_hidden) ones.
///
/// The event handlers that return a `bool` report whether they updated a peer.
#[derive(Clone, Debug)]
pub struct Peers {
    local_peer: PeerId,
    local_position: Position,
    by_id: HashMap<PeerId, Peer>,
    by_suffix: HashMap<IdSuffix, Vec<PeerId>>,
    pub(super) by_name: NameIndex,
    order: BTreeSet<SortKey>,
    /// The hidden peers, starting with the one that has been hidden the longest.
    hidden: VecDeque<PeerId>,
    counts: PeerCounts,
    /// The entries of the routing table. A table can be reported before its peers are.
    in_table: HashSet<PeerId>,
    /// The latest goodbyes, oldest first. They outlast a return of the peer.
    goodbyes: VecDeque<(PeerId, Timestamp)>,
}

impl Peers {
    pub fn new(local_peer: PeerId) -> Self {
        Self {
            local_peer,
            local_position: Position::from_peer(&local_peer),
            by_id: HashMap::default(),
            by_suffix: HashMap::default(),
            by_name: NameIndex::default(),
            order: BTreeSet::new(),
            hidden: VecDeque::new(),
            counts: PeerCounts::default(),
            in_table: HashSet::new(),
            goodbyes: VecDeque::new(),
        }
    }

    /// Returns the ID of the local node, which is never in the list.
    pub fn local_peer(&self) -> PeerId {
        self.local_peer
    }

    /// Returns a peer's position, computing it if the peer is unknown.
    pub fn position(&self, id: &PeerId) -> Position {
        self.get(id).map_or_else(|| Position::from_peer(id), |peer| peer.position)
    }

    pub fn get(&self, id: &PeerId) -> Option<&Peer> {
        self.by_id.get(id)
    }

    /// Returns the known behavior of a peer's implementation, or the default if the peer has not been identified.
    pub fn quirks(&self, id: &PeerId) -> AgentQuirks {
        self.get(id).and_then(|peer| peer.agent.as_deref()).map_or_default(AgentQuirks::from_agent)
    }

    pub fn len(&self) -> usize {
        self.order.len()
    }

    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    pub fn connected_count(&self) -> usize {
        self.counts.connected
    }

    /// Returns the number of peers that are connected and not silent.
    pub fn responsive_count(&self) -> usize {
        self.counts.responsive
    }

    /// Returns the number of [silent](Peer::is_silent) peers, including those whose connection has timed out.
    pub fn silent_count(&self) -> usize {
        self.counts.silent
    }

    /// Returns the number of peers with a valid mDNS announcement.
    pub fn announced_count(&self) -> usize {
        self.counts.announced
    }

    /// Returns the number of peers that were [only mentioned](Peer::is_only_mentioned).
    pub fn only_mentioned_count(&self) -> usize {
        self.counts.only_mentioned
    }

    /// Returns the number of peers that serve this DHT.
    pub fn server_count(&self) -> usize {
        self.counts.by_role[Role::Server as usize]
    }

    /// Returns the number of peers that serve no DHT, which includes programs without Kademlia.
    pub fn client_count(&self) -> usize {
        self.counts.by_role[Role::Client as usize]
    }

    /// Returns the number of peers that serve only another DHT.
    pub fn foreign_server_count(&self) -> usize {
        self.counts.by_role[Role::ForeignServer as usize]
    }

    /// Returns the peer IDs that end with `suffix`. A suffix shorter than [`MIN_PEER_SUFFIX_LEN`] matches nothing.
    pub fn ids_with_suffix(&self, suffix: &str) -> impl Iterator<Item = PeerId> {
        let is_match = move |peer: &&Peer| suffix.len() >= MIN_PEER_SUFFIX_LEN && peer.base58_id.ends_with(suffix);
        self.with_similar_suffix(suffix).filter(is_match).map(|peer| peer.id)
    }

    /// Returns whether a name looks like the end of the ID of this node or a peer.
    pub(super) fn has_id_like(&self, name: &str) -> bool {
        let suffix = appearance(name);
        let is_alike = |id: &str| suffix.len() >= MIN_PEER_SUFFIX_LEN && appearance(id).ends_with(&suffix);
        is_alike(&self.local_peer.to_base58()) || self.with_similar_suffix(name).any(|peer| is_alike(&peer.base58_id))
    }

    fn with_similar_suffix(&self, text: &str) -> impl Iterator<Item = &Peer> {
        let candidates = id_suffix(text).and_then(|key| self.by_suffix.get(&key));
        candidates.into_iter().flatten().filter_map(|id| self.by_id.get(id))
    }

    /// Returns the first [`MAX_FILTERED_PEERS`] peers in display order.
    pub fn filter_candidates(&self) -> impl Iterator<Item = &Peer> {
        self.iter().take(MAX_FILTERED_PEERS)
    }

    /// Returns the names that peers claim, starting with the connected ones. A peer that has left claims none.
    pub fn names(&self) -> impl Iterator<Item = (PeerId, &str)> {
        let present = self.filter_candidates().filter(|peer| !peer.has_left());
        present.filter_map(|peer| Some((peer.id, peer.name.as_deref()?)))
    }

    /// Returns all peers in display order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Peer> {
        self.order.iter().filter_map(|key| self.by_id.get(&key.id))
    }

    pub fn including_hidden(&self) -> impl Iterator<Item = &Peer> {
        self.iter().chain(self.hidden.iter().filter_map(|id| self.by_id.get(id)))
    }

    /// Returns the number of peers, including the hidden ones.
    pub(crate) fn stored_count(&self) -> usize {
        self.by_id.len()
    }

    /// Returns the peers that follow `id` in display order, or all peers if `id` is unknown.
    ///
    /// The cost per item does not depend on the number of peers.
    pub fn after(&self, id: &PeerId) -> impl Iterator<Item = &Peer> {
        self.range(self.bound_excluding(id), Bound::Unbounded)
    }

    /// Returns the peers that precede `id`, or all peers if `id` is unknown, in reverse display order.
    pub fn before(&self, id: &PeerId) -> impl Iterator<Item = &Peer> {
        self.range(Bound::Unbounded, self.bound_excluding(id)).rev()
    }

    fn bound_excluding(&self, id: &PeerId) -> Bound<SortKey> {
        self.get(id).map_or(Bound::Unbounded, |peer| Bound::Excluded(peer.sort_key()))
    }

    fn range(&self, start: Bound<SortKey>, end: Bound<SortKey>) -> impl DoubleEndedIterator<Item = &Peer> {
        self.order.range((start, end)).filter_map(|key| self.by_id.get(&key.id))
    }

    pub(super) fn on_discovered(&mut self, id: PeerId, via: Via, addresses: Vec<Multiaddr>, now: Timestamp) -> bool {
        self.upsert(id, now, |peer| {
            peer.sources.insert(via);
            peer.add_addresses(addresses);
            if via == Via::Mdns {
                peer.is_mdns_expired = false;
                peer.new_address_at = Some(now);
                peer.last_seen = Some(now);
            }
            if peer.status == PeerStatus::Unreachable && via != Via::Kad {
                peer.status = PeerStatus::Known;
                peer.failed_at = None;
            }
        })
    }

    pub(super) fn goodbyes_of(&self, id: PeerId) -> impl Iterator<Item = Timestamp> {
        self.goodbyes.iter().filter(move |(peer, _)| *peer == id).map(|(_, at)| *at)
    }

    /// Replaces what is known of a peer with what a viewer knows from another source.
    pub(super) fn adopt(&mut self, id: PeerId, name: Option<String>, is_server: bool, is_up: bool, now: Timestamp) {
        if id == self.local_peer {
            return;
        }
        self.by_name.rename(id, self.by_id.get(&id).and_then(|peer| peer.name.as_deref()), name.as_deref());
        let status = if is_up { PeerStatus::Connected } else { PeerStatus::Unreachable };
        let blank = Peer::new(id, &self.local_position, now);
        self.upsert(id, now, |peer| {
            let agent = Some(peer.agent.take().unwrap_or_default());
            let known = Peer { is_in_table: peer.is_in_table, gone_at: peer.gone_at, last_seen: Some(now), ..blank };
            *peer = Peer { name, agent, is_server: Some(is_server), status, ..known };
        });
    }

    /// Marks a peer's mDNS announcement as expired.
    pub(super) fn on_mdns_expired(&mut self, id: PeerId) -> bool {
        self.update(id, |peer| peer.is_mdns_expired = true)
    }

    /// Records when a peer announced itself by mDNS.
    pub(super) fn on_mdns_announced(&mut self, id: PeerId, at: Timestamp) {
        self.update(id, |peer| {
            // A peer that only refuses this node is still there.
            if peer.standing == Standing::Past && Some(at) > peer.last_seen.map(|seen| seen.after(GREETING_DELAY)) {
                peer.standing = Standing::Resident;
            }
            if peer.standing != Standing::Past {
                peer.last_seen = peer.last_seen.max(Some(at));
            }
        });
    }

    /// Records which peers are in the routing table.
    pub(super) fn on_routing_table(&mut self, buckets: &[Bucket]) {
        let in_table: HashSet<PeerId> =
            buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect();
        let previous = mem::take(&mut self.in_table);
        for id in previous.symmetric_difference(&in_table) {
            self.update(*id, |peer| peer.set_in_table(in_table.contains(id)));
        }
        self.in_table = in_table;
    }

    pub(super) fn set_in_table(&mut self, id: PeerId, is_in_table: bool) {
        if is_in_table {
            self.in_table.insert(id);
        } else {
            self.in_table.remove(&id);
        }
        self.update(id, |peer| peer.set_in_table(is_in_table));
    }

    /// Forgets a peer's mDNS announcement, and removes the peer if it is not known in any other way.
    pub(super) fn on_mdns_forgotten(&mut self, id: PeerId, is_in_routing_table: bool) -> bool {
        let was_known = self.update(id, |peer| {
            peer.sources.remove(&Via::Mdns);
            peer.is_mdns_expired = false;
            if is_in_routing_table {
                peer.set_source_if_unknown(Via::Kad);
            }
        });
        if self.get(&id).is_some_and(|peer| peer.sources.is_empty() && peer.status != PeerStatus::Connected) {
            self.remove(id);
        }
        self.hide(id);
        was_known
    }

    /// Restores a hidden peer from a snapshot. If the peer never sent anything, no other event there mentions it.
    pub(super) fn on_hidden(&mut self, id: PeerId, now: Timestamp) -> bool {
        self.upsert(id, now, |_| {});
        self.hide(id)
    }

    /// Hides a peer that is not connected, for as long as it is outside the routing table.
    pub(super) fn hide(&mut self, id: PeerId) -> bool {
        self.get(&id).is_some_and(|peer| peer.status != PeerStatus::Connected)
            && self.update(id, |peer| peer.standing = Standing::Past)
    }

    /// Hides a peer that has just disconnected if it was only a visitor, and returns whether it was.
    pub(super) fn hide_if_visitor(&mut self, id: PeerId, now: Timestamp) -> bool {
        let Some(peer) = self.get(&id).filter(|peer| peer.standing == Standing::New) else { return false };
        if peer.connected_at.is_none_or(|at| now.since(at) > GREETING_DELAY) {
            self.update(id, |peer| peer.standing = Standing::Resident);
            return false;
        }
        let has_no_goodbye = peer.agent.is_none() || matches!(peer.classify().role, Role::Client);
        // If a peer that the user has dialed hangs up, its row says why.
        let is_stranger = has_no_goodbye && !peer.sources.contains(&Via::Dial);
        !peer.is_in_table && (peer.has_left() || is_stranger) && self.hide(id)
    }

    pub(super) fn on_connected(
        &mut self,
        id: PeerId,
        direction: Direction,
        address: Multiaddr,
        now: Timestamp,
    ) -> bool {
        self.upsert(id, now, |peer| {
            // An additional connection does not reset the time.
            if peer.status != PeerStatus::Connected || peer.connected_at.is_none() {
                peer.connected_at = Some(now);
            }
            if peer.standing == Standing::Past {
                peer.standing = Standing::New;
            }
            // Dialing an entry of the routing table, as a check does, finds a peer that was there all along.
            peer.has_joined |= peer.is_in_table && direction == Direction::Out;
            peer.status = PeerStatus::Connected;
            peer.direction = Some(direction);
            peer.last_seen = Some(now);
            peer.last_failure = None;
            peer.lost_at = None;

            match direction {
                Direction::In => peer.inbound_address = Some(address),
                Direction::Out => {
                    peer.inbound_address = None;
                    peer.prefer_address(address);
                }
            }
        })
    }

    pub(super) fn on_disconnected(&mut self, id: PeerId, failure: Failure, now: Timestamp) -> bool {
        if peer::is_goodbye(&failure) {
            super::push_bounded(&mut self.goodbyes, (id, now), MAX_GOODBYES);
        }
        self.upsert(id, now, |peer| {
            peer.status = PeerStatus::Known;
            peer.failed_at = match failure {
                // Nobody redials such a peer, so nothing would ever end its silence.
                _ if !peer.is_in_table => None,
                Failure::TimedOut => Some(now),
                // A silent peer stays silent. Old recordings report a QUIC timeout as a close by the peer, and on a
                // LAN, the kernel may report a dead host as unreachable instead.
                Failure::ClosedThere | Failure::Unreachable => peer.failed_at,
                _ => None,
            };
            peer.last_failure = Some(failure);
        })
    }

    /// Removes a peer that has just disconnected, if it will never be back.
    pub(super) fn remove_if_temporary(&mut self, id: PeerId) {
        if self.get(&id).is_some_and(|peer| peer.is_temporary() && !peer.is_in_table) {
            self.remove(id);
        }
    }

    /// Returns whether a peer that has just disconnected has said goodbye, and if so, remembers it as a server.
    pub(super) fn take_goodbye(&mut self, id: PeerId, failure: &Failure, dht_protocol: &str, now: Timestamp) -> bool {
        let stopped_at = self.get(&id).and_then(|peer| peer.stopped_serving_at);
        stopped_at.is_some_and(|time| has_said_goodbye(now.since(time), failure))
            && self.update(id, |peer| {
                peer.stopped_serving_at = None;
                peer.is_server = Some(true);
                peer.is_foreign_server = false;
                peer.protocols.push(dht_protocol.to_owned());
            })
    }

    /// Marks all peers as disconnected. Their status is stale after a period in which the node was not observed.
    pub(super) fn mark_all_disconnected(&mut self) {
        let connected: Vec<PeerId> =
            self.iter().filter(|peer| peer.status == PeerStatus::Connected).map(|peer| peer.id).collect();
        for id in connected {
            self.update(id, |peer| {
                peer.status = PeerStatus::Known;
                peer.failed_at = None;
            });
            self.remove_if_temporary(id);
        }
    }

    /// Records that this node has given up waiting for a response, which makes a connected peer silent.
    pub(super) fn on_no_response(&mut self, id: PeerId, now: Timestamp) {
        self.update(id, |peer| {
            if peer.status == PeerStatus::Connected {
                peer.failed_at = Some(now);
            }
        });
    }

    /// Records that a lookup has gone on without a peer, which makes it silent even if it is still being dialed.
    pub(super) fn on_left_behind(&mut self, id: PeerId, now: Timestamp) {
        self.update(id, |peer| peer.failed_at = Some(now));
    }

    /// Records that a peer has joined. Returns `false` if that was known.
    pub(super) fn mark_as_joined(&mut self, id: PeerId) -> bool {
        self.get(&id).is_some_and(|peer| !peer.has_joined) && self.update(id, |peer| peer.has_joined = true)
    }

    /// Records a failed dial. `is_lost` says whether this failure makes the peer count as lost.
    pub(super) fn on_dial_failed(&mut self, id: PeerId, failure: Failure, is_lost: bool, at: Timestamp) -> bool {
        self.update(id, |peer| {
            if peer.status != PeerStatus::Connected {
                peer.status = PeerStatus::Unreachable;
                peer.failed_at = Some(at);
            }
            if is_lost {
                peer.lost_at = Some(at);
                peer.has_joined = false;
            }
            if !peer.has_left() {
                peer.last_failure = Some(failure);
            }
        })
    }

    pub(super) fn set_excluded(&mut self, id: PeerId, is_excluded: bool, now: Timestamp) -> bool {
        self.upsert(id, now, |peer| peer.is_excluded = is_excluded)
    }

    /// Applies an identify message. `dht_protocol` is the Kademlia protocol of the local node.
    pub(super) fn on_identified(
        &mut self,
        id: PeerId,
        agent: String,
        protocols: Vec<String>,
        addresses: Vec<Multiaddr>,
        dht_protocol: &str,
        now: Timestamp,
    ) -> bool {
        let quirks = AgentQuirks::from_agent(&agent);
        let Agent { program, name } = agent.into();
        let old_name = self.by_id.get(&id).and_then(|peer| peer.name.as_deref());
        self.by_name.rename(id, old_name, name.as_deref());

        self.upsert(id, now, |peer| {
            peer.sources.insert(Via::Identify);
            peer.agent = Some(truncate_name(program));
            peer.name = name;
            peer.identified_at = Some(now);
            peer.last_seen = Some(now);

            let is_server = !peer.is_excluded && protocols.iter().any(|protocol| protocol == dht_protocol);
            // A peer repeats its goodbye on each of its connections.
            if is_server {
                peer.stopped_serving_at = None;
            } else if peer.is_server == Some(true) {
                peer.stopped_serving_at = Some(now);
            }
            peer.was_foreign_server = !is_server && peer.is_in_other_dht();
            peer.is_server = Some(is_server);
            peer.is_foreign_server =
                peer.is_excluded || (!is_server && serves_other_dht(&protocols, quirks, dht_protocol));
            peer.protocols = protocols.into_iter().take(MAX_PROTOCOLS).map(truncate_name).collect();

            // A peer that reports other ports at a host has been restarted. A dialed port may be a forwarded one.
            let dialed = if peer.direction == Some(Direction::Out) { peer.addresses.first().cloned() } else { None };
            let has_host = |old: &Multiaddr| addresses.iter().any(|new| new.iter().next() == old.iter().next());
            peer.addresses.retain(|old| addresses.contains(old) || !has_host(old) || dialed.as_ref() == Some(old));

            if peer.direction == Some(Direction::In) {
                // A peer that dialed this node may have moved, so the addresses that it reports take precedence.
                let previous = mem::take(&mut peer.addresses);
                // Its other hosts may be out of reach, such as that of a VPN.
                let host = peer.inbound_address.as_ref().and_then(|address| address.iter().next());
                let (at_host, others): (Vec<_>, Vec<_>) =
                    addresses.into_iter().partition(|address| address.iter().next() == host);
                peer.add_addresses(at_host);
                peer.add_addresses(others);
                peer.add_addresses(previous);
            } else {
                peer.add_addresses(addresses);
            }
        })
    }

    /// Records that a connection has shown the peer to be a server of this DHT.
    pub(super) fn mark_as_server(&mut self, id: PeerId, now: Timestamp) -> bool {
        self.upsert(id, now, |peer| {
            peer.is_server = Some(true);
            peer.set_source_if_unknown(Via::Kad);
        })
    }

    /// Records the result of a ping. `rtt` is `None` if the peer did not respond.
    pub(super) fn on_ping(&mut self, id: PeerId, rtt: Option<Duration>, now: Timestamp) -> bool {
        self.update(id, |peer| match rtt {
            None => {
                peer.ping_failed_at = Some(now);
                peer.failed_at = Some(now);
            }
            Some(rtt) => {
                peer.rtt = Some(rtt);
                peer.last_seen = Some(now);
                let max_rtt = peer.rtt_history.current_mut(now);
                *max_rtt = rtt.max(*max_rtt);
            }
        })
    }

    /// Adds a peer from the routing table or from a response, unless it is already known.
    pub(super) fn insert_if_unknown(&mut self, id: PeerId, now: Timestamp) -> bool {
        if self.by_id.contains_key(&id) {
            return false;
        }
        self.on_discovered(id, Via::Kad, Vec::new(), now)
    }

    /// Records that a peer has sent a Kademlia message.
    pub(super) fn on_message(&mut self, id: PeerId, now: Timestamp) -> bool {
        let Some(peer) = self.by_id.get_mut(&id).filter(|peer| !peer.is_only_mentioned() && !peer.is_silent()) else {
            return self.on_contact(id, Via::Kad, now);
        };
        // Neither change affects the display order or the counts, so the peer need not be reindexed.
        peer.last_seen = Some(now);
        peer.failing_since = None;
        peer.set_source_if_unknown(Via::Kad);
        true
    }

    /// Records contact with a peer. `via` is used only if it is not yet known how the peer was discovered.
    pub(super) fn on_contact(&mut self, id: PeerId, via: Via, now: Timestamp) -> bool {
        self.upsert(id, now, |peer| {
            peer.last_seen = Some(now);
            peer.set_source_if_unknown(via);
        })
    }

    pub(super) fn on_gone(&mut self, id: PeerId, now: Timestamp) -> bool {
        self.update(id, |peer| peer.gone_at = Some(now))
    }

    /// Modifies a peer if it is known. Returns whether it is.
    fn update(&mut self, id: PeerId, modify: impl FnOnce(&mut Peer)) -> bool {
        if !self.by_id.contains_key(&id) {
            return false;
        }
        self.upsert(id, Timestamp::default(), modify)
    }

    /// Modifies a peer, inserting it first if it is new. Returns `false` for the local node, which is never inserted.
    fn upsert(&mut self, id: PeerId, now: Timestamp, modify: impl FnOnce(&mut Peer)) -> bool {
        if id == self.local_peer {
            return false;
        }

        let mut old_class = None;
        let peer = match self.by_id.entry(id) {
            Entry::Occupied(entry) => {
                old_class = Some(entry.get().classify());
                entry.into_mut()
            }
            Entry::Vacant(entry) => {
                let peer = entry.insert(Peer::new(id, &self.local_position, now));
                peer.is_in_table = self.in_table.contains(&id);
                if let Some(suffix) = id_suffix(&peer.base58_id) {
                    self.by_suffix.entry(suffix).or_default().push(id);
                }
                peer
            }
        };
        modify(peer);
        let failures = [peer.failing_since, peer.failed_at].into_iter().filter(|at| *at > peer.last_seen);
        peer.failing_since = failures.flatten().min();

        let new_class = peer.classify();
        if old_class != Some(new_class) {
            self.reindex(old_class, new_class);
        }
        true
    }

    /// Updates the display order and the counts for one peer, and evicts the last peer if there are too many.
    fn reindex(&mut self, old: Option<Classification>, new: Classification) {
        if let Some(old) = old {
            self.unindex(old);
        }
        if new.is_hidden {
            self.hidden.push_back(new.sort_key.id);
        } else {
            self.counts.add(new);
            self.order.insert(new.sort_key);
        }

        if (self.by_id.len() > MAX_PEERS || self.hidden.len() > MAX_HIDDEN_PEERS)
            && let Some(last) = self.hidden.front().or(self.order.last().map(|key| &key.id))
        {
            self.remove(*last);
        }
    }

    fn unindex(&mut self, class: Classification) {
        if class.is_hidden {
            if let Some(index) = self.hidden.iter().position(|id| *id == class.sort_key.id) {
                self.hidden.remove(index);
            }
        } else {
            self.counts.subtract(class);
            self.order.remove(&class.sort_key);
        }
    }

    fn remove(&mut self, id: PeerId) {
        let Some(peer) = self.by_id.remove(&id) else { return };
        self.unindex(peer.classify());
        self.by_name.rename(id, peer.name.as_deref(), None);

        if let Some(suffix) = id_suffix(&peer.base58_id)
            && let Some(ids) = self.by_suffix.get_mut(&suffix)
        {
            ids.retain(|other| *other != id);
            if ids.is_empty() {
                self.by_suffix.remove(&suffix);
            }
        }
    }
}

fn truncate_name(name: String) -> String {
    match name.char_indices().nth(MAX_NAME_CHARS) {
        Some((end, _)) => name[..end].to_owned(),
        None => name,
    }
}
