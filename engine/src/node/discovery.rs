//! What identify reports about a peer, and which of this node's own addresses are declared to others.

use libp2p::{identify, kad::RoutingUpdate, swarm::StreamUpgradeError};

use super::{Node, direct::client::Identified, lies::Lies, statistics::Statistic, transport};
use crate::{
    command::ModeChoice,
    dht::{Change, ChangeCause, Direction, Multiaddr, NodeEvent, PeerId, ProgramTraits},
};

/// The most addresses of a peer that are accepted from others: an honest node has fewer that are worth dialing.
pub(super) const MAX_ADDRESSES: usize = 16;

impl Node {
    /// Handles an event of identify. Servers with this node's protocol enter the routing table, other peers leave it.
    pub(super) fn identified(&mut self, event: identify::Event) {
        let (peer, info) = match event {
            identify::Event::Received { peer_id, info, .. } => (peer_id, info),
            identify::Event::Error { peer_id, error: StreamUpgradeError::NegotiationFailed, .. } => {
                return self.lacks_identify(peer_id);
            }
            _ => return,
        };
        if let Some(reached) = self.reached.get_mut(&peer) {
            reached.program = ProgramTraits::of(&info.agent_version);
        }
        self.warn_of_check();
        self.note_seen(peer, &info.observed_addr);
        let protocols: Vec<String> = info.protocols.iter().map(ToString::to_string).collect();
        let addresses = self.filter_addresses(&peer, info.listen_addrs);
        self.remember(peer, &addresses);
        if protocols.contains(&self.config.protocol) {
            let came = self.reached.get(&peer).is_some_and(|reached| reached.direction == Direction::In);
            let why = match came {
                _ if !self.announced_at(&peer).is_empty() => ChangeCause::Announced,
                true => ChangeCause::ItConnected,
                false => ChangeCause::WasDialed,
            };
            if let Some(reached) = self.reached.get_mut(&peer).filter(|_| self.config.policy.recovers) {
                reached.identified =
                    Some(Identified { agent: info.agent_version.clone(), protocols: protocols.clone() });
                reached.serves_at = addresses.iter().take(MAX_ADDRESSES).cloned().collect();
            }
            self.route(&peer, &addresses, why);
        } else if self.kad().remove_peer(&peer).is_some() {
            self.clear_pending(peer);
            self.redials.forget(peer);
            self.routing(peer, Change::Removed, Some(ChangeCause::NoServer));
            self.fill_place(self.cpl(&peer));
        }
        if self.reached.get(&peer).is_some_and(|reached| !transport::is_memory(&reached.address)) {
            let (agent, address) = (info.agent_version.clone(), addresses.first().cloned());
            let is_server = protocols.contains(&self.config.protocol);
            self.statistic(|| Statistic::Identified { peer, agent, address, is_server });
        }
        self.say(NodeEvent::Identified { peer, agent: info.agent_version, protocols, addresses });
    }

    /// Adds a peer to the routing table with only a few addresses. kad keeps all that it is given, and returns them to
    /// other peers in responses that would grow too large.
    pub(super) fn route(&mut self, peer: &PeerId, addresses: &[Multiaddr], why: ChangeCause) {
        let k = self.config.k;
        let (known, is_full) = self.kad().kbucket(*peer).map_or((0, false), |bucket| {
            let entry = bucket.iter().find(|entry| entry.node.key.preimage() == peer);
            (entry.map_or(0, |entry| entry.node.value.len()), bucket.num_entries() >= k)
        });
        if is_full && known == 0 && !self.config.policy.offers_to_full_buckets {
            return;
        }
        if self.swarm.behaviour().kad.lies.as_ref().is_some_and(Lies::is_lying) {
            return; // it names only liars; and a sybil that knew a few peers would bootstrap at each new one
        }
        for address in addresses.iter().take(MAX_ADDRESSES.saturating_sub(known)) {
            if matches!(self.add_address(peer, address.clone(), why), RoutingUpdate::Failed) {
                break; // the bucket has no place, whatever the address
            }
        }
        self.table_changed();
    }

    /// Keeps a peer's listening addresses, for dials by peer id alone.
    fn remember(&mut self, peer: PeerId, addresses: &[Multiaddr]) {
        if self.listening_at.len() >= self.config.policy.remembered && !self.listening_at.contains_key(&peer) {
            self.listening_at.clear();
        }
        if self.config.policy.remembered > 0 {
            self.listening_at.insert(peer, addresses.iter().take(MAX_ADDRESSES).cloned().collect());
        }
    }

    /// Filters the addresses that a peer reports. An unspecified address is replaced by the peer's IP address. Loopback
    /// addresses of a peer on another machine are left out, because here they lead to this machine. So are link-local
    /// ones if there are others: they cannot be dialed, and would be passed on.
    fn filter_addresses(&self, peer: &PeerId, mut addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
        if let Some(at) = self.reached.get(peer).and_then(|reached| transport::ip_of(&reached.address)) {
            addresses = transport::placed(&addresses, at);
        }
        let is_far = self.swarm.behaviour().kad.is_elsewhere(peer);
        addresses.retain(|address| !is_far || !transport::is_loopback(address));
        if !addresses.iter().all(transport::is_link_local) {
            addresses.retain(|address| !transport::is_link_local(address));
        }
        addresses
    }

    /// Handles a new listening address.
    pub(super) fn listening(&mut self, address: Multiaddr) {
        if !transport::is_link_local(&address) {
            self.say(NodeEvent::Listening { address });
        }
        self.declare();
    }

    /// Handles the loss of these listening addresses.
    pub(super) fn not_listening(&mut self, addresses: Vec<Multiaddr>) {
        for address in addresses.into_iter().filter(|address| !transport::is_link_local(address)) {
            self.say(NodeEvent::NotListening { address });
        }
        self.declare();
    }

    /// Declares the addresses at which others can reach this node, because `ADD_PROVIDER` carries only declared ones.
    /// These are all but link-local and loopback addresses; if none of them could be dialed by a stranger, loopback
    /// too. In auto mode only addresses that the user gave are declared: the node becomes a server when others confirm
    /// an address.
    pub(super) fn declare(&mut self) {
        let mut all: Vec<Multiaddr> = self.swarm.listeners().cloned().collect();
        if let Some(mdns) = &mut self.mdns {
            mdns.listens(all.clone());
        }
        all.retain(|address| !transport::is_link_local(address));
        let is_far = |address| !transport::is_loopback(address) && !transport::is_memory(address);
        let far = all.iter().any(is_far);
        let mut wanted: Vec<Multiaddr> =
            all.into_iter().filter(|address| !far || !transport::is_loopback(address)).collect();
        if !self.config.is_reachable || self.config.mode == ModeChoice::Auto {
            wanted.clear();
        }
        wanted.extend(self.config.external.iter().cloned());
        let declared: Vec<Multiaddr> = self.swarm.external_addresses().cloned().collect();
        for address in declared.iter().filter(|address| !wanted.contains(address)) {
            self.swarm.remove_external_address(address);
        }
        for address in wanted.into_iter().filter(|address| !declared.contains(address)) {
            self.swarm.add_external_address(address);
        }
    }
}
