//! Tracks the peers that a crawl has discovered, and decides which one to visit next. This module does no I/O.

use std::collections::{BTreeSet, HashMap, VecDeque};

use crate::{
    dht::{AddressScope, Failure, Multiaddr, PeerId, Position},
    event::CrawlCounts,
    node::{probes::dial_candidates::DialCandidates, transport::QuicSupport},
};

/// The number of leading bits by which the frontier tells regions of the keyspace apart.
const PREFIX_BITS: u16 = 16;

/// The peers discovered so far, and the queue of those that are still to be visited.
#[derive(Debug)]
pub(super) struct Frontier {
    local_peer_id: PeerId,
    max_peers: usize,
    quic: QuicSupport,
    /// All discovered peers. The value becomes `None` once the peer has been reached.
    peers: HashMap<PeerId, Option<Box<UnreachedPeer>>>,
    /// The first [`PREFIX_BITS`] bits of the positions of all discovered peers.
    prefixes: BTreeSet<u16>,
    /// The peers to visit, in order of discovery.
    queue: VecDeque<PeerId>,
    is_truncated: bool,
    pub(super) counts: CrawlCounts,
}

#[derive(Debug)]
struct UnreachedPeer {
    candidates: DialCandidates,
    state: VisitState,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum VisitState {
    Queued,
    Dialing,
    /// The dial failed. The peer may have moved, so it is queued again if another peer returns a new address for it.
    Failed,
}

/// A peer that is due to be visited.
pub(super) struct PendingVisit {
    pub(super) peer: PeerId,
    /// The addresses to dial, or the reason why there are none.
    pub(super) addresses: Result<Vec<Multiaddr>, Failure>,
}

impl Frontier {
    /// Creates an empty frontier that accepts up to `max_peers` peers. The local peer is never added.
    pub(super) fn new(local_peer_id: PeerId, max_peers: usize) -> Self {
        Self {
            local_peer_id,
            max_peers,
            quic: QuicSupport::default(),
            peers: HashMap::new(),
            prefixes: BTreeSet::new(),
            queue: VecDeque::new(),
            is_truncated: false,
            counts: CrawlCounts::default(),
        }
    }

    /// Sets whether the QUIC addresses of peers that are added from now on are dialed.
    pub(super) fn with_quic(self, quic: QuicSupport) -> Self {
        Self { quic, ..self }
    }

    /// Adds a peer with addresses that the user supplied, which are dialed regardless of their scope.
    pub(super) fn add_trusted(&mut self, peer: PeerId, addresses: &[Multiaddr]) {
        self.add_peers(AddressScope::Process, &[(peer, Vec::new())]);
        if let Some(unreached) = self.unreached_mut(&peer) {
            for address in addresses {
                unreached.candidates.add_trusted(address);
            }
        }
    }

    /// Adds the peers returned by a peer in `source_scope`, and returns how many of them are new.
    pub(super) fn add_peers(&mut self, source_scope: AddressScope, peers: &[(PeerId, Vec<Multiaddr>)]) -> usize {
        let previous_len = self.peers.len();

        for (peer, addresses) in peers {
            if *peer == self.local_peer_id {
                continue;
            }
            if !self.peers.contains_key(peer) {
                if self.peers.len() >= self.max_peers {
                    self.is_truncated = true;
                    continue;
                }
                let unreached = UnreachedPeer { candidates: DialCandidates::new(self.quic), state: VisitState::Queued };
                self.peers.insert(*peer, Some(Box::new(unreached)));
                self.prefixes.insert(Position::from_peer(peer).leading_bits(PREFIX_BITS));
                self.queue.push_back(*peer);
            }

            if let Some(unreached) = self.unreached_mut(peer) {
                for address in addresses {
                    unreached.candidates.add_reported(address, source_scope);
                }
            }
            self.requeue_if_moved(*peer);
        }

        self.counts.discovered = self.peers.len();
        self.peers.len() - previous_len
    }

    /// Returns `true` if the frontier has room for more peers, and no discovered peer shares `prefix_len` leading bits
    /// with `position`. `prefix_len` must not exceed [`PREFIX_BITS`].
    pub(super) fn wants_peers_near(&self, position: &Position, prefix_len: u16) -> bool {
        if self.is_truncated {
            return false;
        }

        let free_bits = u16::MAX.checked_shr(u32::from(prefix_len)).unwrap_or(0);
        let prefix = position.leading_bits(PREFIX_BITS);
        self.prefixes.range(prefix & !free_bits..=prefix | free_bits).next().is_none()
    }

    /// Takes the next peer from the queue, skipping those that have been reached since they were queued.
    pub(super) fn next_visit(&mut self) -> Option<PendingVisit> {
        while let Some(peer) = self.queue.pop_front() {
            if let Some(unreached) = self.unreached_mut(&peer) {
                unreached.state = VisitState::Dialing;
                return Some(PendingVisit { peer, addresses: unreached.candidates.next_attempt() });
            }
        }
        None
    }

    pub(super) fn mark_reached(&mut self, peer: PeerId) {
        self.peers.insert(peer, None);
    }

    /// Records that dialing `peer` failed. The caller must already have counted the peer as unreachable.
    pub(super) fn mark_failed(&mut self, peer: PeerId) {
        if let Some(unreached) = self.unreached_mut(&peer) {
            unreached.state = VisitState::Failed;
        }
        self.requeue_if_moved(peer);
    }

    /// Returns whether any peers were dropped because the frontier was full.
    pub(super) fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// Queues a failed peer again if it has an address that has not been tried.
    fn requeue_if_moved(&mut self, peer: PeerId) {
        if let Some(unreached) = self.unreached_mut(&peer)
            && unreached.state == VisitState::Failed
            && unreached.candidates.has_untried()
        {
            unreached.state = VisitState::Queued;
            self.queue.push_back(peer);
            self.counts.unreachable = self.counts.unreachable.saturating_sub(1);
        }
    }

    fn unreached_mut(&mut self, peer: &PeerId) -> Option<&mut UnreachedPeer> {
        self.peers.get_mut(peer)?.as_deref_mut()
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::dht::Way;

    fn parse_addresses(addresses: &[&str]) -> Vec<Multiaddr> {
        addresses.iter().map(|text| text.parse().expect("valid multiaddr")).collect()
    }

    #[test]
    fn peers_are_visited_once_in_order_found() {
        let [me, a, b, c] = [(); 4].map(|()| PeerId::random());
        let mut frontier = Frontier::new(me, 9);
        let addresses = parse_addresses(&["/ip4/127.0.0.1/tcp/1"]);
        let with_addresses = |peers: &[PeerId]| peers.iter().map(|peer| (*peer, addresses.clone())).collect::<Vec<_>>();
        assert_eq!(frontier.add_peers(AddressScope::Machine, &with_addresses(&[a, me, b, a])), 2);
        assert_eq!(frontier.next_visit().map(|visit| visit.peer), Some(a));
        assert_eq!(frontier.add_peers(AddressScope::Machine, &with_addresses(&[a, b, c])), 1);
        let remaining: Vec<_> =
            std::iter::from_fn(|| frontier.next_visit()).map(|visit| (visit.peer, visit.addresses)).collect();
        assert_eq!(remaining, [(b, Ok(addresses.clone())), (c, Ok(addresses))]);
        assert_eq!(frontier.counts.discovered, 3);
        assert!(!frontier.is_truncated());
    }

    #[test]
    fn peer_with_new_address_is_visited_again() {
        let mut frontier = Frontier::new(PeerId::random(), 9);
        let peer = PeerId::random();
        let old = parse_addresses(&["/ip4/127.0.0.1/tcp/1"]);
        let new = parse_addresses(&["/ip4/127.0.0.1/tcp/2"]);
        let add_peer = |frontier: &mut Frontier, addresses: &[Multiaddr]| {
            frontier.add_peers(AddressScope::Machine, &[(peer, addresses.to_vec())]);
        };

        add_peer(&mut frontier, &old);
        assert_eq!(frontier.next_visit().map(|visit| visit.addresses), Some(Ok(old.clone())));
        add_peer(&mut frontier, &new);
        assert!(frontier.next_visit().is_none(), "the peer is still being dialed");

        frontier.mark_failed(peer);
        add_peer(&mut frontier, &old);
        assert_eq!(frontier.next_visit().map(|visit| visit.addresses), Some(Ok(new.clone())));

        frontier.mark_failed(peer);
        add_peer(&mut frontier, &new);
        assert!(frontier.next_visit().is_none(), "both addresses were tried");
        add_peer(&mut frontier, &parse_addresses(&["/ip4/127.0.0.1/tcp/3"]));
        frontier.mark_reached(peer);
        assert!(frontier.next_visit().is_none(), "the peer was reached");
        assert_eq!(frontier.counts.discovered, 1);
    }

    #[test]
    fn limit_bounds_known_peers() {
        let mut frontier = Frontier::new(PeerId::random(), 10);
        for _ in 0..100 {
            let returned: Vec<_> = (0..20).map(|_| (PeerId::random(), Vec::new())).collect();
            frontier.add_peers(AddressScope::Public, &returned);
        }

        assert_eq!(frontier.counts.discovered, 10);
        assert_eq!(frontier.peers.len(), 10);
        assert_eq!(frontier.queue.len(), 10);
        assert!(frontier.is_truncated());
    }

    #[test]
    fn undialable_peer_has_a_reason() {
        for (addresses, expected) in [
            (&[][..], Err(Failure::NoAddress)),
            (&["/ip4/10.0.0.1/tcp/1", "/dns4/example.com/tcp/1"], Err(Failure::NotFollowed)),
            (&["/ip4/8.8.8.8/udp/1/webrtc-direct"], Err(Failure::NoTransport(vec![Way::WebRtc]))),
            (&["/ip4/8.8.8.8/udp/1/quic", "/ip4/8.8.8.8/tcp/2/ws"], Ok(parse_addresses(&["/ip4/8.8.8.8/tcp/2/ws"]))),
        ] {
            let mut frontier = Frontier::new(PeerId::random(), 10);
            frontier.add_peers(AddressScope::Public, &[(PeerId::random(), parse_addresses(addresses))]);
            assert_eq!(frontier.next_visit().map(|visit| visit.addresses), Some(expected), "{addresses:?}");
        }
    }

    #[test]
    fn private_address_from_public_peer_is_not_dialed() {
        let public = "/ip4/8.8.8.8/tcp/1";
        for host in ["ip4/10.0.0.1", "ip4/192.168.1.1", "ip4/100.64.0.1", "ip6/fd00::1", "ip6/::ffff:172.16.0.1"] {
            let private = format!("/{host}/tcp/1");
            let peer = PeerId::random();
            let returned = [(peer, parse_addresses(&[&private, public]))];
            let mut frontier = Frontier::new(PeerId::random(), 10);
            let mut dial_after = |source_scope| {
                frontier.add_peers(source_scope, &returned);
                let visit = frontier.next_visit();
                frontier.mark_failed(peer);
                visit.map(|visit| visit.addresses)
            };

            assert_eq!(dial_after(AddressScope::Public), Some(Ok(parse_addresses(&[public]))), "{private}");
            assert_eq!(dial_after(AddressScope::Public), None, "{private}");
            assert_eq!(dial_after(AddressScope::Private), Some(Ok(parse_addresses(&[&private]))));
        }
    }
}
