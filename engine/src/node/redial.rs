//! Dials peers again: bootstrap peers and peers that announce themselves by mDNS until they are reached, and peers of
//! the routing table whose connection broke.
//!
//! ```text
//!   the dial fails ─► again after a quarter of the time since the peer was lost
//!   the connection breaks ─► after a second, to see whether the peer still runs
//!   it runs, but soon closes again ─► after four times as long: it only closes idle connections
//!   a peer that is kept connected closes an idle connection ─► at once
//! ```

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use libp2p::swarm::{ConnectionId, DialError, dial_opts::DialOpts};
use tokio::time::Instant;

use super::{
    Node, Reached,
    dial::{dial_options, is_final},
    interfaces::Interfaces,
    timing::until,
    transport,
};
use crate::dht::{ChangeCause, Direction, Failure, Multiaddr, NodeEvent, PeerId, Via, Warning, peer_of};

/// The shortest and the longest pause before a peer is dialed again.
const SHORTEST: Duration = Duration::from_secs(1);
const LONGEST: Duration = Duration::from_secs(5 * 60);
/// A connection that lasted this long was not closed for being idle.
const LASTING: Duration = Duration::from_secs(5 * 60);
/// A peer that closes a connection sooner than this is rejecting it. rust-libp2p closes idle ones after 10 seconds.
const MIN_IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most simultaneous dials; further ones wait.
const AT_ONCE: usize = 64;
/// The most peers of the routing table that are dialed again. The others are dialed when a query needs them.
const MAX_PEERS: usize = 64;
/// How long a peer of the routing table is dialed without success. Bootstrap peers are dialed as long as this node
/// runs.
const GIVEN_UP: Duration = Duration::from_secs(60 * 60);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Target {
    Bootstrap(Multiaddr),
    /// A peer that announced itself by mDNS, and was not reached since.
    Announced(PeerId),
    /// A peer of the routing table.
    Peer(PeerId),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Due(Instant),
    Dialing,
    /// It was connected when last heard of.
    Met,
}

struct Redial {
    stage: Stage,
    /// When it was lost, or first dialed.
    since: Instant,
    /// The peer that last responded there.
    met: Option<PeerId>,
    /// How often in a row its connection soon broke, though it was still running.
    breaks: u32,
    /// The last reported reason why it was not reached.
    reported: Option<Failure>,
    /// Its addresses when its connection broke: kad forgets most addresses that fail.
    addresses: Vec<Multiaddr>,
}

/// Peers that are dialed again, and when.
#[derive(Default)]
pub(super) struct Redials {
    all: BTreeMap<Target, Redial>,
    dialing: HashMap<ConnectionId, Target>,
}

impl Redials {
    /// Returns the peers that wait for a dial, and when they are due.
    fn waiting(&self) -> impl Iterator<Item = (Instant, &Target)> {
        self.all.iter().filter_map(|(target, redial)| match redial.stage {
            Stage::Due(at) => Some((at, target)),
            Stage::Dialing | Stage::Met => None,
        })
    }

    /// Waits until a peer is due.
    pub(super) async fn is_due(&self) {
        until(self.waiting().map(|(at, _)| at).min().filter(|_| self.dialing.len() < AT_ONCE)).await;
    }

    /// Makes all lost peers due, because this machine has a new address.
    pub(super) fn hurry(&mut self) {
        let now = Instant::now();
        for redial in self.all.values_mut() {
            if let Stage::Due(at) = &mut redial.stage {
                *at = now.min(*at);
            }
        }
    }

    fn take_due(&mut self) -> Vec<Target> {
        let (now, room) = (Instant::now(), AT_ONCE.saturating_sub(self.dialing.len()));
        let mut due: Vec<_> = self.waiting().filter(|(at, _)| *at <= now).collect();
        due.sort(); // peers that were never dialed come before those that did not respond
        let due: Vec<Target> = due.into_iter().take(room).map(|(_, target)| target.clone()).collect();
        for target in &due {
            if let Some(redial) = self.all.get_mut(target) {
                redial.stage = Stage::Dialing;
            }
        }
        due
    }

    /// Schedules dials to a peer, starting after a pause.
    fn begin(&mut self, target: Target, pause: Duration, addresses: Vec<Multiaddr>) {
        let since = Instant::now();
        let met = if let Target::Peer(peer) = &target { Some(*peer) } else { None };
        let new = Redial { stage: Stage::Met, since, met, breaks: 0, reported: None, addresses: Vec::new() };
        let redial = self.all.entry(target).or_insert(new);
        (redial.stage, redial.since, redial.addresses) = (Stage::Due(since + pause), since, addresses);
    }

    /// Schedules dials to a peer that announced these addresses.
    pub(super) fn announced(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        if !addresses.is_empty() {
            self.begin(Target::Announced(peer), Duration::ZERO, addresses);
        }
    }

    /// Gives up a peer whose announcement has expired.
    pub(super) fn lapsed(&mut self, peer: PeerId) {
        self.all.remove(&Target::Announced(peer));
    }

    /// Schedules a dial after a broken connection. `is_lasting` tells whether it had lasted long.
    fn broke(&mut self, target: &Target, is_lasting: bool, addresses: Vec<Multiaddr>) {
        let breaks = self.all.get(target).map_or(0, |redial| redial.breaks);
        let breaks = if is_lasting { 0 } else { breaks };
        let pause = SHORTEST.saturating_mul(4_u32.saturating_pow(breaks)).min(LONGEST);
        self.begin(target.clone(), pause, addresses);
        if let Some(redial) = self.all.get_mut(target) {
            redial.breaks = breaks + 1;
        }
    }

    /// Schedules the next dial after a failed one.
    fn failed(&mut self, target: &Target) {
        let Some(redial) = self.all.get_mut(target).filter(|redial| redial.stage == Stage::Dialing) else { return };
        let away = redial.since.elapsed();
        redial.stage = Stage::Due(Instant::now() + (away / 4).clamp(SHORTEST, LONGEST));
        redial.breaks = 0; // the peer was not running
        if matches!(target, Target::Peer(_)) && away > GIVEN_UP {
            self.all.remove(target);
        }
    }

    /// Notes a new connection.
    pub(super) fn connected(&mut self, id: ConnectionId, peer: PeerId) {
        let dialed = self.dialing.remove(&id);
        self.all.remove(&Target::Announced(peer));
        for (target, redial) in &mut self.all {
            let is_it = match target {
                Target::Bootstrap(address) => peer_of(address) == Some(peer) || redial.met == Some(peer),
                Target::Peer(other) | Target::Announced(other) => *other == peer,
            };
            if is_it || dialed.as_ref() == Some(target) {
                (redial.stage, redial.met, redial.reported) = (Stage::Met, Some(peer), None);
            }
        }
    }

    /// Returns the targets that led to a peer, if it was connected when last heard of.
    fn known_as(&self, peer: PeerId) -> Vec<Target> {
        let is_it = |redial: &Redial| redial.stage == Stage::Met && redial.met == Some(peer);
        self.all.iter().filter(|(_, redial)| is_it(redial)).map(|(target, _)| target.clone()).collect()
    }

    /// Returns whether a peer responded at the address of a bootstrap peer.
    pub(super) fn is_bootstrap(&self, peer: PeerId) -> bool {
        self.all.iter().any(|(target, redial)| matches!(target, Target::Bootstrap(_)) && redial.met == Some(peer))
    }

    /// Returns whether this peer last responded at the given address of a bootstrap peer.
    pub(super) fn was_met_at(&self, peer: PeerId, address: &Multiaddr) -> bool {
        self.all.get(&Target::Bootstrap(address.clone())).is_some_and(|redial| redial.met == Some(peer))
    }

    /// Makes room for one more peer of the routing table. If necessary, a connected one gives up its place, or else the
    /// one that was lost first: it will hardly come back.
    fn make_room(&mut self) {
        let peers = || self.all.iter().filter(|(target, _)| matches!(target, Target::Peer(_)));
        if peers().count() >= MAX_PEERS
            && let Some((target, _)) = peers().min_by_key(|(_, redial)| (redial.stage != Stage::Met, redial.since))
        {
            let target = target.clone();
            self.all.remove(&target);
        }
    }

    /// Gives up a peer that must not come back to the routing table.
    pub(super) fn forget(&mut self, peer: PeerId) {
        self.all.remove(&Target::Peer(peer));
    }
}

impl Node {
    /// Dials the bootstrap peers, and continues until they are reached.
    pub(super) fn call_all(&mut self) {
        for address in self.config.peers.clone() {
            if let Some(peer) = peer_of(&address).filter(|peer| *peer != self.me) {
                self.say(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
                self.add_address(&peer, address.clone(), ChangeCause::Added);
                self.table_changed();
            }
            self.redials.begin(Target::Bootstrap(address), Duration::ZERO, Vec::new());
        }
        self.dial_again();
    }

    /// Dials the peers that are due.
    pub(super) fn dial_again(&mut self) {
        for target in self.redials.take_due() {
            match &target {
                Target::Bootstrap(address) => self.dial_bootstrap_peer(&target, address),
                Target::Peer(peer) | Target::Announced(peer) => self.dial_lost_peer(&target, *peer),
            }
        }
    }

    fn dial_bootstrap_peer(&mut self, target: &Target, address: &Multiaddr) {
        if let Some(failure) = self.leads_to_ourselves(address) {
            return self.on_bootstrap_failed(target, address, &failure);
        }
        let is_first = self.redials.all.get(target).is_some_and(|redial| redial.reported.is_none());
        if !is_first && self.is_cut_off(address) {
            return self.redials.failed(target);
        }
        let opts = dial_options(address.clone());
        let id = opts.connection_id();
        match self.swarm.dial(opts) {
            Ok(()) => _ = self.redials.dialing.insert(id, target.clone()),
            Err(DialError::DialPeerConditionFalse(_)) => {
                if let Some(redial) = self.redials.all.get_mut(target) {
                    (redial.stage, redial.met) = (Stage::Met, peer_of(address)); // or about to be
                }
            }
            Err(error) => self.on_bootstrap_failed(target, address, &self.dial_failure(&error)),
        }
    }

    /// Reports that a bootstrap peer was not reached, unless the last dial failed for the same reason.
    fn on_bootstrap_failed(&mut self, target: &Target, address: &Multiaddr, failure: &Failure) {
        let redial = self.redials.all.get_mut(target);
        let met = redial.as_ref().and_then(|redial| redial.met);
        let reported = redial.and_then(|redial| redial.reported.replace(failure.clone()));
        self.redials.failed(target);
        if is_final(failure) {
            self.redials.all.remove(target);
        }
        match met {
            Some(peer) if peer_of(address).is_none() && !self.swarm.is_connected(&peer) => {
                self.say(NodeEvent::DialFailed { peer, failure: failure.clone() });
            }
            None if reported.as_ref() != Some(failure) => {
                let (address, failure) = (address.clone(), failure.clone());
                self.warn(Warning::PeerNotReached { address, failure });
            }
            _ => {} // a peer that was reached before is reported by its id
        }
    }

    /// Dials a peer of the routing table whose connection broke, or one that announced itself. It uses a new port: two
    /// nodes that dial each other at once from their listening ports would end up with a single TCP connection that
    /// both have opened.
    fn dial_lost_peer(&mut self, target: &Target, peer: PeerId) {
        let addresses = self.redials.all.get(target).map(|redial| redial.addresses.clone()).unwrap_or_default();
        if addresses.iter().all(|address| self.is_cut_off(address)) {
            self.redials.failed(target);
        } else {
            let opts = DialOpts::peer_id(peer).addresses(addresses).extend_addresses_through_behaviour();
            let opts = opts.allocate_new_port().build();
            let id = opts.connection_id();
            match self.swarm.dial(opts) {
                Ok(()) => _ = self.redials.dialing.insert(id, target.clone()),
                Err(_) => self.redials.failed(target), // it is being dialed already
            }
        }
    }

    /// Returns whether an address is on another machine while no interface of this one is up. Dials would fail, and kad
    /// would forget the peers' addresses.
    fn is_cut_off(&self, address: &Multiaddr) -> bool {
        let is_offline = self.interfaces.as_ref().is_some_and(Interfaces::is_offline);
        is_offline && !transport::is_loopback(address) && !transport::is_memory(address)
    }

    /// Handles a failed dial, including those by queries and commands.
    pub(super) fn redial_failed(&mut self, id: ConnectionId, peer: Option<PeerId>, failure: &Failure) {
        if let Some(target) = self.redials.dialing.remove(&id) {
            return match &target {
                Target::Bootstrap(address) => self.on_bootstrap_failed(&target, address, failure),
                Target::Peer(_) | Target::Announced(_) => self.redials.failed(&target),
            };
        }
        let Some(peer) = peer.filter(|peer| !self.swarm.is_connected(peer)) else { return };
        for target in self.redials.known_as(peer) {
            let addresses = self.addresses_of(peer);
            self.redials.begin(target, SHORTEST, addresses);
        }
    }

    /// Handles the close of the last connection to a peer that is kept connected. If the peer closed it as idle, it is
    /// dialed again at once, because it may be unable to dial this node.
    pub(super) fn redial_kept_peer(&mut self, peer: PeerId, reached: &Reached, failure: &Failure) {
        if *failure != Failure::ClosedThere || reached.since.elapsed() < MIN_IDLE_TIMEOUT {
            self.on_broken(peer, reached, failure);
            return;
        }
        let mut addresses = self.addresses_of(peer);
        if reached.direction == Direction::Out {
            addresses.insert(0, reached.address.clone());
        }
        let mut targets = self.redials.known_as(peer);
        if targets.is_empty() {
            self.redials.make_room();
            targets.push(Target::Peer(peer));
        }
        for target in targets {
            self.redials.begin(target, Duration::ZERO, addresses.clone());
        }
    }

    /// Handles the close of the last connection to a peer. Unless it was closed for being idle, the peer is dialed to
    /// see whether it still runs.
    pub(super) fn on_broken(&mut self, peer: PeerId, reached: &Reached, failure: &Failure) {
        if !matches!(failure, Failure::ClosedThere | Failure::TimedOut | Failure::Unreachable) {
            return;
        }
        let mut known = self.redials.known_as(peer);
        if known.is_empty() && self.config.policy.recovers && self.is_in_table(&peer) {
            self.redials.make_room();
            known.push(Target::Peer(peer));
        }
        for target in known {
            let addresses = self.addresses_of(peer);
            self.redials.broke(&target, reached.since.elapsed() >= LASTING, addresses);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begun(target: &Target) -> Redials {
        let mut redials = Redials::default();
        redials.begin(target.clone(), Duration::ZERO, Vec::new());
        redials
    }

    fn pause(redials: &Redials, target: &Target) -> Duration {
        match redials.all[target].stage {
            Stage::Due(at) => at.saturating_duration_since(Instant::now()),
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_grow_with_the_time_away() {
        let target = Target::Bootstrap(Multiaddr::empty());
        let mut redials = begun(&target);
        let mut dials = 0;
        while redials.all[&target].since.elapsed() < Duration::from_secs(60) {
            redials.is_due().await;
            assert_eq!(redials.take_due(), std::slice::from_ref(&target));
            redials.failed(&target);
            dials += 1;
            let away = redials.all[&target].since.elapsed();
            assert!(pause(&redials, &target) <= (away / 4).max(SHORTEST), "a long pause would find the peer too late");
        }
        assert!((10..30).contains(&dials), "{dials} dials in a minute");
    }

    #[tokio::test(start_paused = true)]
    async fn lost_peer_is_given_up_after_an_hour() {
        let target = Target::Peer(PeerId::random());
        let mut redials = begun(&target);
        while let Some(since) = redials.all.get(&target).map(|redial| redial.since) {
            assert!(since.elapsed() <= GIVEN_UP + LONGEST);
            redials.is_due().await;
            redials.take_due();
            redials.failed(&target);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn announced_peer_is_dialed_until_reached_or_lapsed() {
        let [reached, lapsed] = [(); 2].map(|()| PeerId::random());
        let mut redials = Redials::default();
        for peer in [reached, lapsed] {
            redials.announced(peer, vec![Multiaddr::empty()]);
        }
        for _ in 0..3 {
            redials.is_due().await;
            let due = redials.take_due();
            assert_eq!(due.len(), 2);
            for target in &due {
                redials.failed(target);
            }
        }
        redials.connected(ConnectionId::new_unchecked(1), reached);
        assert_eq!(redials.all.keys().collect::<Vec<_>>(), [&Target::Announced(lapsed)]);
        redials.lapsed(lapsed);
        assert!(redials.all.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn peer_that_closes_idle_connections_is_left_alone() {
        let peer = PeerId::random();
        let target = Target::Peer(peer);
        let mut redials = Redials::default();
        let mut pauses = Vec::new();
        for _ in 0..6 {
            redials.broke(&target, false, Vec::new());
            pauses.push(pause(&redials, &target).as_secs());
            redials.is_due().await;
            redials.take_due();
            redials.connected(ConnectionId::new_unchecked(1), peer);
        }
        assert_eq!(pauses, [1, 4, 16, 64, 256, 300]);
        redials.broke(&target, true, Vec::new());
        assert_eq!(pause(&redials, &target), SHORTEST, "a lasting connection resets the pause");
    }

    #[tokio::test(start_paused = true)]
    async fn new_address_makes_all_due() {
        let target = Target::Peer(PeerId::random());
        let mut redials = Redials::default();
        redials.begin(target.clone(), LONGEST, Vec::new());
        assert!(redials.take_due().is_empty());
        redials.hurry();
        assert_eq!(redials.take_due(), [target]);
    }
}
