//! Schedules repeated dials.
//!
//! Bootstrap peers and peers announced by mDNS are dialed until they are reached. Peers in the routing table are
//! redialed when their connection breaks. A crash looks like the close of an idle connection, which is routine in a
//! large network, so a table of over 64 peers leaves it to its checks and queries. The delay depends on what happened:
//!
//! | Event                                            | Next dial                                           |
//! |--------------------------------------------------|-----------------------------------------------------|
//! | A dial fails                                     | After a quarter of the time since the peer was lost |
//! | A connection breaks                              | After one second, to see if the peer is still up    |
//! | This machine loses the address of a connection   | Immediately                                         |
//! | The peer is up, but soon closes again (as idle)  | After four times the previous delay                 |
//! | A kept peer closes an idle connection            | Immediately                                         |
//! | A kept peer closes it because it has too many    | As for a peer that soon closes again                |
//! | Either side keeps the other out of its LAN       | After 15 seconds, or when the links or homes change |
//! | A peer says goodbye                              | None, unless it is named or a bootstrap peer        |
//! | A peer is evicted from a small table             | After one second, because the outage may be local   |
//! | A named peer nearby is down, and no other is up  | At most nine seconds after the last dial began      |

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

use libp2p::swarm::{ConnectionId, DialError, dial_opts::PeerCondition};
use tokio::time::Instant;
use tracing::info;

use super::{
    ConnectedPeer, Peers,
    dial::{classify_dial_error, dial_options, is_permanent_failure, redial_options, self_dial_failure},
};
use crate::{
    dht::{AddressScope, ChangeCause, Direction, Failure, Multiaddr, NodeEvent, PeerId, Via, peer_id_from_address},
    event::Warning,
    node::{
        Contact,
        context::Context,
        listeners::Listeners,
        log_target,
        routing::{Routing, table},
        timing::sleep_until_some,
        transport,
    },
};

const MIN_REDIAL_DELAY: Duration = Duration::from_secs(1);
const MAX_REDIAL_DELAY: Duration = Duration::from_mins(5);
const REFUSED_REDIAL_DELAY: Duration = Duration::from_secs(15);
/// The longest time from the start of one dial to the next, for a node that waits for its only peer.
const MAX_LONE_INTERVAL: Duration = Duration::from_secs(9);
/// A connection that lasted this long was not closed for being idle.
const STABLE_CONNECTION_AGE: Duration = Duration::from_mins(5);
/// A peer that closes a connection sooner than this is rejecting it. rust-libp2p closes idle ones after 10 seconds.
const MIN_IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_DIALS: usize = 64;
/// The largest routing table whose peers are all redialed. This is enough for a classroom.
const MAX_SMALL_TABLE: usize = 64;
/// The limit on routing table peers that are redialed although they are down.
const MAX_LOST_PEERS: usize = MAX_SMALL_TABLE;
/// How long a routing table peer is redialed without success. Bootstrap peers are never given up.
const GIVE_UP_AFTER: Duration = Duration::from_hours(1);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Target {
    Bootstrap(Multiaddr),
    /// A peer that was announced by mDNS and has not been reached since.
    Announced(PeerId),
    /// A peer in the routing table.
    Peer(PeerId),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Due(Instant),
    Dialing,
    /// The last known state is that the peer was connected, so no dial is scheduled.
    Connected,
}

/// The redial state of a single target.
struct Redial {
    stage: Stage,
    /// When the target was lost or first dialed.
    since: Instant,
    /// When the last dial began.
    dialed_at: Instant,
    /// The peer that was last reached through this target.
    last_peer: Option<PeerId>,
    /// The number of consecutive connections that broke early although the peer was still up.
    quick_disconnects: u32,
    /// The most recently reported failure, used to avoid repeating a warning.
    reported_failure: Option<Failure>,
    /// The peer's addresses at the time its connection broke. They are saved here because kad drops most addresses
    /// that fail.
    addresses: Vec<Multiaddr>,
}

impl Redial {
    /// Returns whether a dial is scheduled or running, and the peer has no back-off for closing connections.
    fn is_lost(&self) -> bool {
        self.stage != Stage::Connected && self.quick_disconnects == 0
    }

    fn on_refused(&mut self, failure: &Failure) {
        self.stage = Stage::Due(Instant::now() + REFUSED_REDIAL_DELAY);
        // The peer is up, so it does not count as lost.
        self.quick_disconnects = self.quick_disconnects.max(1);
        self.reported_failure = Some(failure.clone());
    }

    fn on_connected(&mut self, peer: PeerId) {
        self.stage = Stage::Connected;
        self.last_peer = Some(peer);
        self.reported_failure = None;
    }
}

/// The schedule of all redials.
#[derive(Default)]
pub(super) struct Redials {
    entries: BTreeMap<Target, Redial>,
    dialing: HashMap<ConnectionId, Target>,
    /// The bootstrap addresses that lead to this node, as in a cluster whose nodes share one list.
    own_addresses: HashSet<Multiaddr>,
}

impl Redials {
    /// Returns the targets that have a dial scheduled, with their due times.
    fn waiting(&self) -> impl Iterator<Item = (Instant, &Target)> {
        self.entries.iter().filter_map(|(target, redial)| match redial.stage {
            Stage::Due(due) => Some((due, target)),
            Stage::Dialing | Stage::Connected => None,
        })
    }

    /// Waits until the next dial is due. Never completes while the limit on concurrent dials is reached.
    pub(super) async fn wait_until_due(&self) {
        let next_due =
            if self.dialing.len() < MAX_CONCURRENT_DIALS { self.waiting().map(|(due, _)| due).min() } else { None };
        sleep_until_some(next_due).await;
    }

    /// Makes all scheduled dials due immediately. Called when this machine gains an address.
    pub(super) fn make_all_due(&mut self) {
        let now = Instant::now();
        for redial in self.entries.values_mut() {
            if let Stage::Due(due) = &mut redial.stage {
                *due = now.min(*due);
            }
        }
    }

    /// Returns the targets to dial now, and marks them as being dialed.
    fn take_due(&mut self) -> Vec<Target> {
        let now = Instant::now();
        let capacity = MAX_CONCURRENT_DIALS.saturating_sub(self.dialing.len());

        let mut due: Vec<_> = self.waiting().filter(|(due, _)| *due <= now).collect();
        // Sorting by due time puts peers that were never dialed before those that have already failed.
        due.sort();
        let due: Vec<Target> = due.into_iter().take(capacity).map(|(_, target)| target.clone()).collect();

        for target in &due {
            if let Some(redial) = self.entries.get_mut(target) {
                redial.stage = Stage::Dialing;
                redial.dialed_at = now;
            }
        }
        due
    }

    /// Schedules the first of a series of dials to `target`.
    fn schedule(&mut self, target: Target, delay: Duration, addresses: Vec<Multiaddr>) {
        let now = Instant::now();
        let last_peer = match target {
            Target::Peer(peer) => Some(peer),
            Target::Bootstrap(_) | Target::Announced(_) => None,
        };
        let redial = self.entries.entry(target).or_insert(Redial {
            stage: Stage::Connected,
            since: now,
            dialed_at: now,
            last_peer,
            quick_disconnects: 0,
            reported_failure: None,
            addresses: Vec::new(),
        });

        redial.stage = Stage::Due(now + delay);
        redial.since = now;
        redial.addresses = addresses;
    }

    /// Schedules dials to a peer that announced these addresses.
    pub(super) fn on_announced(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        if !addresses.is_empty() {
            self.schedule(Target::Announced(peer), Duration::ZERO, addresses);
        }
    }

    /// Stops dialing a peer whose announcement has expired.
    pub(super) fn on_announcement_expired(&mut self, peer: PeerId) {
        self.entries.remove(&Target::Announced(peer));
    }

    /// Schedules a dial after a connection has broken. The delay grows with each short-lived connection in a row.
    fn on_disconnected(&mut self, target: &Target, connection_age: Duration, addresses: Vec<Multiaddr>) {
        let quick_disconnects = match self.entries.get(target) {
            Some(redial) if connection_age < STABLE_CONNECTION_AGE => redial.quick_disconnects,
            _ => 0,
        };
        let delay = MIN_REDIAL_DELAY.saturating_mul(4_u32.saturating_pow(quick_disconnects)).min(MAX_REDIAL_DELAY);
        self.schedule(target.clone(), delay, addresses);
        if let Some(redial) = self.entries.get_mut(target) {
            redial.quick_disconnects = quick_disconnects + 1;
        }
    }

    /// Schedules a dial after a kept peer has closed a working connection.
    ///
    /// A peer that has too many connections would only close the next one too, so it is given increasingly long pauses.
    fn on_closed_by_kept_peer(&mut self, target: Target, connected: &ConnectedPeer, addresses: Vec<Multiaddr>) {
        if connected.quirks.trims_connections {
            self.on_disconnected(&target, connected.connected_at.elapsed(), addresses);
        } else {
            self.schedule(target, Duration::ZERO, addresses);
        }
    }

    /// Schedules the next dial after a failed one.
    fn on_dial_failed(&mut self, target: &Target) {
        let Some(redial) = self.entries.get_mut(target) else { return };
        if redial.stage != Stage::Dialing {
            return;
        }

        let downtime = redial.since.elapsed();
        redial.stage = Stage::Due(Instant::now() + (downtime / 4).clamp(MIN_REDIAL_DELAY, MAX_REDIAL_DELAY));
        // The peer is down, so the last disconnect was not an idle timeout.
        redial.quick_disconnects = 0;
        if matches!(target, Target::Peer(_)) && downtime > GIVE_UP_AFTER {
            self.entries.remove(target);
        }
        self.make_room();
    }

    /// Schedules the next dial after a connection on which one side has refused the other.
    /// A peer that comes to admit this node may be unable to call it. `announced` has its addresses from mDNS.
    pub(super) fn on_refused(&mut self, peer: PeerId, failure: &Failure, announced: Vec<Multiaddr>) {
        self.forget(peer);
        if !announced.is_empty() {
            self.schedule(Target::Announced(peer), REFUSED_REDIAL_DELAY, announced);
        }
        for redial in self.entries.values_mut().filter(|redial| redial.last_peer == Some(peer)) {
            redial.on_refused(failure);
        }
    }

    /// Marks all targets that lead to `peer` as connected.
    pub(super) fn on_connected(&mut self, id: ConnectionId, peer: PeerId) {
        let dialed = self.dialing.remove(&id);
        self.entries.remove(&Target::Announced(peer));
        for (target, redial) in &mut self.entries {
            let leads_to_peer = match target {
                Target::Bootstrap(address) => {
                    peer_id_from_address(address) == Some(peer) || redial.last_peer == Some(peer)
                }
                Target::Peer(other) | Target::Announced(other) => *other == peer,
            };
            if leads_to_peer || dialed.as_ref() == Some(target) {
                redial.on_connected(peer);
            }
        }
    }

    /// Returns the targets that are marked as connected to `peer`.
    fn connected_targets(&self, peer: PeerId) -> Vec<Target> {
        self.entries
            .iter()
            .filter(|(_, redial)| redial.stage == Stage::Connected && redial.last_peer == Some(peer))
            .map(|(target, _)| target.clone())
            .collect()
    }

    /// Returns whether `peer` was last reached through any bootstrap address.
    pub(super) fn is_bootstrap(&self, peer: PeerId) -> bool {
        self.entries
            .iter()
            .any(|(target, redial)| matches!(target, Target::Bootstrap(_)) && redial.last_peer == Some(peer))
    }

    /// Returns whether `peer` was last reached through the given bootstrap address.
    pub(super) fn was_met_at(&self, peer: PeerId, address: &Multiaddr) -> bool {
        self.entries.get(&Target::Bootstrap(address.clone())).is_some_and(|redial| redial.last_peer == Some(peer))
    }

    /// Returns whether the peer that was last reached through a bootstrap address is still connected.
    pub(super) fn is_connected_through(&self, address: &Multiaddr) -> bool {
        self.entries.get(&Target::Bootstrap(address.clone())).is_some_and(|redial| redial.stage == Stage::Connected)
    }

    /// Returns the prospects of a bootstrap address whose peer is not connected.
    pub(super) fn contact(&self, address: &Multiaddr) -> Contact {
        if self.own_addresses.contains(address) {
            return Contact::ThisNode;
        }
        let Some(redial) = self.entries.get(&Target::Bootstrap(address.clone())) else { return Contact::Unusable };
        match &redial.reported_failure {
            Some(failure) if is_permanent_failure(failure) => Contact::Unusable,
            Some(_) => Contact::Failed,
            None => Contact::Pending,
        }
    }

    /// Returns the bootstrap address of a running dial, if it is to one.
    pub(super) fn bootstrap_address_of(&self, id: ConnectionId) -> Option<&Multiaddr> {
        match self.dialing.get(&id)? {
            Target::Bootstrap(address) => Some(address),
            Target::Peer(_) | Target::Announced(_) => None,
        }
    }

    /// Stops dialing a bootstrap name, because `peer` was reached at one of its addresses.
    pub(super) fn on_reached_through(&mut self, address: &Multiaddr, peer: PeerId) {
        if let Some(redial) = self.entries.get_mut(&Target::Bootstrap(address.clone()))
            && redial.stage != Stage::Connected
        {
            redial.on_connected(peer);
        }
    }

    /// Gives up the peer that has been lost the longest, if too many are lost. It is the least likely to return.
    ///
    /// Peers that are up are never dropped, because that would reset their back-off. The routing table limits them.
    fn make_room(&mut self) {
        let lost = self.entries.iter().filter(|(target, redial)| matches!(target, Target::Peer(_)) && redial.is_lost());
        if lost.clone().count() > MAX_LOST_PEERS
            && let Some((target, _)) = lost.min_by_key(|(_, redial)| redial.since)
        {
            let target = target.clone();
            self.entries.remove(&target);
        }
    }

    /// Starts redialing an evicted peer, unless it is being redialed already.
    fn on_evicted(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        let target = Target::Peer(peer);
        if self.entries.get(&target).is_none_or(|redial| redial.stage == Stage::Connected) {
            self.schedule(target, MIN_REDIAL_DELAY, addresses);
        }
    }

    /// Notes that a bootstrap address leads to this node, which is no failure.
    pub(super) fn on_own_address(&mut self, address: &Multiaddr) {
        self.own_addresses.insert(address.clone());
    }

    /// Stops dialing a peer, except at a bootstrap address.
    pub(super) fn forget(&mut self, peer: PeerId) {
        self.entries.remove(&Target::Peer(peer));
    }
}

impl Peers {
    /// Starts dialing the bootstrap peers. Each of them is retried until it is reached.
    pub(in crate::node) fn dial_bootstrap_peers(
        &mut self,
        ctx: &mut Context,
        listeners: &Listeners,
        routing: &mut Routing,
    ) {
        for address in ctx.config.peers.clone() {
            if let Some(peer) = peer_id_from_address(&address)
                && peer != ctx.local_peer_id
            {
                ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
                routing.add_address(ctx, &peer, address.clone(), ChangeCause::Added);
                routing.schedule_report();
            }
            self.names.add(&address);
            self.redials.schedule(Target::Bootstrap(address), Duration::ZERO, Vec::new());
        }
        self.dial_due_peers(ctx, listeners);
    }

    pub(super) fn dial_due_peers(&mut self, ctx: &mut Context, listeners: &Listeners) {
        for target in self.redials.take_due() {
            match &target {
                Target::Bootstrap(address) => self.dial_bootstrap_peer(ctx, listeners, &target, address),
                Target::Peer(peer) | Target::Announced(peer) => self.dial_lost_peer(ctx, listeners, &target, *peer),
            }
        }
    }

    fn dial_bootstrap_peer(&mut self, ctx: &mut Context, listeners: &Listeners, target: &Target, address: &Multiaddr) {
        if let Some(failure) = self_dial_failure(ctx, address) {
            self.on_bootstrap_failed(ctx, target, address, &failure);
            return;
        }
        let is_first_attempt = self.redials.entries.get(target).is_some_and(|redial| redial.reported_failure.is_none());
        if !is_first_attempt && listeners.is_unreachable_offline(std::slice::from_ref(address)) {
            self.redials.on_dial_failed(target);
            return;
        }

        info!(
            target: log_target::DIAL,
            node = %ctx.local_peer_id,
            address = address.to_string(),
            is_first_attempt,
            "dialing a bootstrap peer"
        );
        let opts = dial_options(address.clone());
        let id = opts.connection_id();
        match ctx.swarm.dial(opts) {
            Ok(()) => {
                self.redials.dialing.insert(id, target.clone());
            }
            // The peer is already connected, or another dial to it is in progress.
            Err(DialError::DialPeerConditionFalse(_)) => {
                if let Some(redial) = self.redials.entries.get_mut(target) {
                    redial.stage = Stage::Connected;
                    redial.last_peer = peer_id_from_address(address);
                }
            }
            Err(error) => self.on_bootstrap_failed(ctx, target, address, &classify_dial_error(ctx, &error)),
        }
    }

    /// Reports that a bootstrap peer was not reached, unless the last dial failed for the same reason.
    fn on_bootstrap_failed(&mut self, ctx: &mut Context, target: &Target, address: &Multiaddr, failure: &Failure) {
        // The `names` module reports the outcome if it is trying other addresses of a name.
        let has_reached_self = matches!(failure, Failure::Ourselves | Failure::Twin);
        if (has_reached_self && self.names.on_reached_self(address)) || self.is_dialing_members(address) {
            self.redials.on_dial_failed(target);
            return;
        }

        let mut last_peer = None;
        let mut reported_failure = None;
        if let Some(redial) = self.redials.entries.get_mut(target) {
            last_peer = redial.last_peer;
            reported_failure = redial.reported_failure.replace(failure.clone());
        }

        self.redials.on_dial_failed(target);
        if is_permanent_failure(failure) {
            info!(
                target: log_target::DIAL,
                node = %ctx.local_peer_id,
                address = address.to_string(),
                reason = failure.to_string(),
                "giving up on a bootstrap peer"
            );
            self.redials.entries.remove(target);
        }

        let is_new_failure = reported_failure.as_ref() != Some(failure);
        match (last_peer, failure) {
            (_, Failure::Ourselves) => self.redials.on_own_address(address),
            (Some(old), &Failure::WrongIdentity(new)) if peer_id_from_address(address).is_some() && is_new_failure => {
                ctx.warn(Warning::PeerIdChanged { address: address.clone(), old, new });
            }
            (Some(peer), _) if peer_id_from_address(address).is_none() && !ctx.swarm.is_connected(&peer) => {
                ctx.emit(NodeEvent::DialFailed { peer, failure: failure.clone() });
            }
            (None, _) if is_new_failure => {
                ctx.warn(Warning::PeerNotReached { address: address.clone(), failure: failure.clone() });
            }
            // The failure is a repeat, or it is already reported under the ID of the peer that was reached before.
            _ => {}
        }
    }

    /// Reports that none of the addresses of a bootstrap name was reached, unless the name has led to a peer before or
    /// the failure is a repeat.
    pub(super) fn report_unreached_name(&mut self, ctx: &mut Context, address: &Multiaddr, failure: &Failure) {
        if let Some(redial) = self.redials.entries.get_mut(&Target::Bootstrap(address.clone()))
            && redial.last_peer.is_none()
            && redial.reported_failure.replace(failure.clone()).as_ref() != Some(failure)
        {
            ctx.warn(Warning::PeerNotReached { address: address.clone(), failure: failure.clone() });
        }
    }

    /// Warns if a dial to a bootstrap address without a peer ID has reached `new`, and the earlier peer there is gone.
    pub(super) fn warn_if_bootstrap_peer_replaced(&self, ctx: &mut Context, id: ConnectionId, new: PeerId) {
        if let Some(target @ Target::Bootstrap(address)) = self.redials.dialing.get(&id)
            && let Some(old) = self.redials.entries.get(target).and_then(|redial| redial.last_peer)
            && !self.names.is_shared(address)
            && !ctx.swarm.is_connected(&old)
        {
            ctx.warn(Warning::PeerIdChanged { address: address.clone(), old, new });
        }
    }

    /// Returns whether one of `targets` leads to the same peer as before. A shared name may lead to any other.
    fn has_fixed_target(&self, targets: &[Target]) -> bool {
        targets.iter().any(|target| !matches!(target, Target::Bootstrap(address) if self.names.is_shared(address)))
    }

    /// Dials a routing table peer whose connection broke, or a peer announced by mDNS.
    fn dial_lost_peer(&mut self, ctx: &mut Context, listeners: &Listeners, target: &Target, peer: PeerId) {
        let addresses = self.redials.entries.get(target).map_or_default(|redial| redial.addresses.clone());
        // A test network on 127.0.0.1 must not join the nodes that it hears on an idle bridge.
        let stays_apart = matches!(target, Target::Announced(_))
            && listeners.lacks_ipv4_network()
            && ctx.config.listen.iter().all(transport::is_loopback)
            && !addresses.iter().any(transport::is_loopback);
        if addresses.is_empty() || stays_apart || listeners.is_unreachable_offline(&addresses) {
            self.redials.on_dial_failed(target);
            return;
        }

        if matches!(target, Target::Announced(_)) {
            info!(target: log_target::DIAL, node = %ctx.local_peer_id, %peer, "dialing a peer announced by mDNS");
        } else {
            info!(target: log_target::DIAL, node = %ctx.local_peer_id, %peer, "redialing a lost peer");
        }

        let opts = redial_options(peer, addresses, PeerCondition::DisconnectedAndNotDialing);
        let id = opts.connection_id();
        match ctx.swarm.dial(opts) {
            Ok(()) => {
                self.redials.dialing.insert(id, target.clone());
            }
            // The peer is already being dialed.
            Err(_) => self.redials.on_dial_failed(target),
        }
    }

    /// Updates the schedule after any failed dial, including dials started by queries and commands.
    pub(super) fn schedule_redial_after_failure(
        &mut self,
        ctx: &mut Context,
        id: ConnectionId,
        peer: Option<PeerId>,
        failure: &Failure,
    ) {
        if let Some(target) = self.redials.dialing.remove(&id) {
            match &target {
                Target::Bootstrap(address) => self.on_bootstrap_failed(ctx, &target, address, failure),
                Target::Peer(_) | Target::Announced(_) => self.redials.on_dial_failed(&target),
            }
            if failure.is_confinement()
                && let Some(redial) = self.redials.entries.get_mut(&target)
            {
                redial.on_refused(failure);
            }
            return;
        }

        let Some(peer) = peer else { return };
        if ctx.swarm.is_connected(&peer) {
            return;
        }
        for target in self.redials.connected_targets(peer) {
            let addresses = self.addresses(ctx, peer);
            self.redials.schedule(target, MIN_REDIAL_DELAY, addresses);
        }
    }

    /// Shortens the wait for the named peers with a private address, if this node has no other peer. They may start
    /// long after it, and dialing them costs nobody else anything.
    pub(super) fn hasten_redials_if_alone(&mut self, ctx: &Context) {
        if ctx.config.policy.is_simulated || self.connected.values().any(|peer| peer.is_server != Some(false)) {
            return;
        }
        let is_private = |address: &Multiaddr| AddressScope::from_peer_address(address) != AddressScope::Public;
        let is_named_neighbor = |(target, redial): &(&Target, &Redial)| match target {
            Target::Bootstrap(address) => is_private(address),
            Target::Peer(peer) => self.is_named(ctx, *peer) && redial.addresses.iter().all(is_private),
            Target::Announced(_) => false,
        };
        let neighbors: Vec<Target> =
            self.redials.entries.iter().filter(is_named_neighbor).map(|(target, _)| target.clone()).collect();

        let earliest = Instant::now() + MIN_REDIAL_DELAY;
        for (_, redial) in self.redials.entries.iter_mut().filter(|(target, _)| neighbors.contains(target)) {
            if let Stage::Due(due) = redial.stage
                && redial.is_lost()
            {
                let latest = earliest.max(redial.dialed_at + MAX_LONE_INTERVAL);
                redial.stage = Stage::Due(due.min(latest));
            }
        }
    }

    /// Redials a peer that was evicted from a small table. If all peers were cut off for a while, and the bootstrap
    /// peers have not returned, these are the only way back into the network.
    pub(super) fn redial_evicted_peer(&mut self, ctx: &mut Context, peer: PeerId, addresses: Vec<Multiaddr>) {
        if table::len(ctx) <= MAX_SMALL_TABLE {
            self.redials.on_evicted(peer, addresses);
        }
    }

    /// Schedules a redial after the last connection to a kept peer has closed. If the peer closed it as idle, the
    /// dial is due immediately, because the peer may be unable to dial this node.
    pub(super) fn redial_kept_peer(
        &mut self,
        ctx: &mut Context,
        peer: PeerId,
        connected: &ConnectedPeer,
        failure: &Failure,
    ) {
        if *failure != Failure::ClosedThere || connected.connected_at.elapsed() < MIN_IDLE_TIMEOUT {
            self.schedule_redial_after_disconnect(ctx, peer, connected, failure, false);
            return;
        }

        let mut addresses = self.addresses(ctx, peer);
        if connected.direction == Direction::Out {
            addresses.insert(0, connected.address.clone());
        }

        let mut targets = self.redials.connected_targets(peer);
        if !self.has_fixed_target(&targets) {
            targets.push(Target::Peer(peer));
        }
        for target in targets {
            self.redials.on_closed_by_kept_peer(target, connected, addresses.clone());
        }
    }

    /// Schedules a dial to see whether a peer is still up after its last connection has closed. Nothing is scheduled
    /// if this node closed the connection as idle. A peer that `is_watched` is treated like one in the routing table.
    pub(super) fn schedule_redial_after_disconnect(
        &mut self,
        ctx: &mut Context,
        peer: PeerId,
        connected: &ConnectedPeer,
        failure: &Failure,
        is_watched: bool,
    ) {
        let is_in_table = ctx.config.policy.recovers_connections && (is_watched || table::contains(ctx, &peer));
        let is_routine = *failure == Failure::ClosedThere && table::len(ctx) > MAX_SMALL_TABLE;
        let should_redial = self.is_wanted(ctx, peer) || (is_in_table && !is_routine);
        if !should_redial {
            self.redials.forget(peer);
        }
        if !matches!(failure, Failure::ClosedThere | Failure::TimedOut | Failure::Unreachable) {
            return;
        }

        let mut targets = self.redials.connected_targets(peer);
        if should_redial && is_in_table && !self.has_fixed_target(&targets) {
            targets.push(Target::Peer(peer));
        }
        for target in targets {
            let addresses = self.addresses(ctx, peer);
            if *failure == Failure::Unreachable {
                // The peer has not closed the connection, so there is no reason to leave it alone.
                self.redials.schedule(target, Duration::ZERO, addresses);
            } else {
                self.redials.on_disconnected(&target, connected.connected_at.elapsed(), addresses);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::AgentQuirks;

    fn redials_with(target: &Target) -> Redials {
        let mut redials = Redials::default();
        redials.schedule(target.clone(), Duration::ZERO, Vec::new());
        redials
    }

    fn current_delay(redials: &Redials, target: &Target) -> Duration {
        match redials.entries[target].stage {
            Stage::Due(due) => due.saturating_duration_since(Instant::now()),
            other => panic!("expected a scheduled dial, found {other:?}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn delay_grows_with_downtime() {
        let target = Target::Bootstrap(Multiaddr::empty());
        let mut redials = redials_with(&target);
        let mut dials = 0;
        while redials.entries[&target].since.elapsed() < Duration::from_secs(60) {
            redials.wait_until_due().await;
            assert_eq!(redials.take_due(), std::slice::from_ref(&target));
            redials.on_dial_failed(&target);
            dials += 1;
            let downtime = redials.entries[&target].since.elapsed();
            assert!(
                current_delay(&redials, &target) <= (downtime / 4).max(MIN_REDIAL_DELAY),
                "a long pause would find the peer too late"
            );
        }
        assert!((10..30).contains(&dials), "{dials} dials in a minute");
    }

    #[tokio::test(start_paused = true)]
    async fn lost_peer_is_given_up_after_an_hour() {
        let target = Target::Peer(PeerId::random());
        let mut redials = redials_with(&target);
        while let Some(since) = redials.entries.get(&target).map(|redial| redial.since) {
            assert!(since.elapsed() <= GIVE_UP_AFTER + MAX_REDIAL_DELAY);
            redials.wait_until_due().await;
            redials.take_due();
            redials.on_dial_failed(&target);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn announced_peer_is_dialed_until_connected_or_expired() {
        let reached = PeerId::random();
        let expired = PeerId::random();
        let mut redials = Redials::default();
        for peer in [reached, expired] {
            redials.on_announced(peer, vec![Multiaddr::empty()]);
        }
        for _ in 0..3 {
            redials.wait_until_due().await;
            let due = redials.take_due();
            assert_eq!(due.len(), 2);
            for target in &due {
                redials.on_dial_failed(target);
            }
        }
        redials.on_connected(ConnectionId::new_unchecked(1), reached);
        assert_eq!(redials.entries.keys().collect::<Vec<_>>(), [&Target::Announced(expired)]);
        redials.on_announcement_expired(expired);
        assert!(redials.entries.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn delay_grows_while_peer_keeps_closing_connections() {
        let peer = PeerId::random();
        let target = Target::Peer(peer);
        let mut redials = Redials::default();
        let mut delays = Vec::new();
        for _ in 0..6 {
            redials.on_disconnected(&target, Duration::ZERO, Vec::new());
            delays.push(current_delay(&redials, &target).as_secs());
            redials.wait_until_due().await;
            redials.take_due();
            redials.on_connected(ConnectionId::new_unchecked(1), peer);
        }
        assert_eq!(delays, [1, 4, 16, 64, 256, 300]);
        redials.on_disconnected(&target, STABLE_CONNECTION_AGE, Vec::new());
        assert_eq!(current_delay(&redials, &target), MIN_REDIAL_DELAY, "a lasting connection resets the pause");
    }

    /// Makes all scheduled dials fail.
    async fn fail_all_dials(redials: &mut Redials) {
        tokio::time::advance(MAX_REDIAL_DELAY).await;
        loop {
            let due = redials.take_due();
            if due.is_empty() {
                return;
            }
            for target in &due {
                redials.on_dial_failed(target);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn making_room_for_lost_peers_resets_no_back_off() {
        let closing: Vec<PeerId> = (0..80).map(|_| PeerId::random()).collect();
        let mut redials = Redials::default();
        for expected_delay in [1, 4, 16] {
            for &peer in &closing {
                redials.on_disconnected(&Target::Peer(peer), Duration::ZERO, Vec::new());
                assert_eq!(current_delay(&redials, &Target::Peer(peer)).as_secs(), expected_delay);
                redials.on_connected(ConnectionId::new_unchecked(1), peer);
            }

            for _ in 0..80 {
                redials.on_disconnected(&Target::Peer(PeerId::random()), Duration::ZERO, Vec::new());
            }
            fail_all_dials(&mut redials).await;
            assert_eq!(redials.entries.len(), closing.len() + MAX_LOST_PEERS);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn kept_peer_gets_longer_pauses_only_if_it_trims_connections() {
        for (agent, expected) in [("kubo/0.40.0", [1, 4, 16, 64, 256, 300]), ("rust-libp2p/0.57.1", [0; 6])] {
            let target = Target::Peer(PeerId::random());
            let mut redials = Redials::default();
            let mut delays = Vec::new();
            for _ in expected {
                let mut connected = ConnectedPeer::new(Direction::Out, Multiaddr::empty());
                connected.quirks = AgentQuirks::from_agent(agent);
                tokio::time::advance(Duration::from_secs(30)).await;

                redials.on_closed_by_kept_peer(target.clone(), &connected, Vec::new());
                delays.push(current_delay(&redials, &target).as_secs());
            }
            assert_eq!(delays, expected, "{agent}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn new_address_makes_all_due() {
        let target = Target::Peer(PeerId::random());
        let mut redials = Redials::default();
        redials.schedule(target.clone(), MAX_REDIAL_DELAY, Vec::new());
        assert!(redials.take_due().is_empty());
        redials.make_all_due();
        assert_eq!(redials.take_due(), [target]);
    }
}
