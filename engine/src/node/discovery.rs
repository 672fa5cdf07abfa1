//! Handles what peers report through identify, and decides which of this node's addresses are announced to them.

use libp2p::{identify, kad::RoutingUpdate, swarm::StreamUpgradeError};

use super::{Node, direct::client::IdentifyInfo, lies::ResponseForger, statistics::Statistic, transport};
use crate::{
    command::ModeChoice,
    dht::{AgentQuirks, Change, ChangeCause, Direction, Multiaddr, NodeEvent, PeerId},
};

/// The limit on addresses accepted for a single peer. An honest node has fewer addresses that are worth dialing.
pub(super) const MAX_REPORTED_ADDRESSES: usize = 16;

impl Node {
    /// Handles an identify event. A peer is added to the routing table if it serves this node's protocol, and removed
    /// otherwise.
    pub(super) fn on_identify_event(&mut self, event: identify::Event) {
        let (peer, info) = match event {
            identify::Event::Received { peer_id, info, .. } => (peer_id, info),
            identify::Event::Error { peer_id, error: StreamUpgradeError::NegotiationFailed, .. } => {
                self.on_identify_unsupported(peer_id);
                return;
            }
            _ => return,
        };

        if let Some(connection) = self.connected_peers.get_mut(&peer) {
            connection.program = AgentQuirks::from_agent(&info.agent_version);
        }
        self.warn_if_rejected();
        self.on_observed_address(peer, &info.observed_addr);

        let protocols: Vec<String> = info.protocols.iter().map(ToString::to_string).collect();
        let is_server = protocols.contains(&self.config.protocol);
        let addresses = self.filter_addresses(&peer, info.listen_addrs);
        self.cache_listen_addresses(peer, &addresses);

        if is_server {
            let is_inbound =
                self.connected_peers.get(&peer).is_some_and(|connection| connection.direction == Direction::In);
            let cause = if !self.announced_addresses(&peer).is_empty() {
                ChangeCause::Announced
            } else if is_inbound {
                ChangeCause::ItConnected
            } else {
                ChangeCause::WasDialed
            };
            if self.config.policy.recovers_connections
                && let Some(connection) = self.connected_peers.get_mut(&peer)
            {
                connection.identified =
                    Some(IdentifyInfo { agent: info.agent_version.clone(), protocols: protocols.clone() });
                connection.server_addresses = addresses.iter().take(MAX_REPORTED_ADDRESSES).cloned().collect();
            }
            self.add_to_routing_table(&peer, &addresses, cause);
        } else if self.kad().remove_peer(&peer).is_some() {
            self.clear_pending(peer);
            self.redials.forget(peer);
            self.emit_routing_change(peer, Change::Removed, Some(ChangeCause::NoServer));
            self.fill_free_slot(self.cpl(&peer));
        }

        if self.connected_peers.get(&peer).is_some_and(|connection| !transport::is_memory(&connection.address)) {
            let agent = info.agent_version.clone();
            let address = addresses.first().cloned();
            self.report_statistic(|| Statistic::Identified { peer, agent, address, is_server });
        }
        self.emit(NodeEvent::Identified { peer, agent: info.agent_version, protocols, addresses });
    }

    /// Adds a peer to the routing table with at most [`MAX_REPORTED_ADDRESSES`] addresses.
    ///
    /// kad stores every address that it is given and includes them all in responses, which could become too large.
    pub(super) fn add_to_routing_table(&mut self, peer: &PeerId, addresses: &[Multiaddr], cause: ChangeCause) {
        let known_count = self.table_addresses(peer).map_or(0, |known| known.len());
        if self.is_bucket_full(*peer) && known_count == 0 && !self.config.policy.offers_to_full_buckets {
            return;
        }
        // A liar only returns other liars, so it needs no routing table. Also, a sybil that knew only a few peers would
        // bootstrap whenever it learned of a new one.
        if self.swarm.behaviour().kad.lies.as_ref().is_some_and(ResponseForger::is_lying) {
            return;
        }

        for address in addresses.iter().take(MAX_REPORTED_ADDRESSES.saturating_sub(known_count)) {
            let update = self.add_address(peer, address.clone(), cause);
            if matches!(update, RoutingUpdate::Failed) {
                // The bucket is full, so the remaining addresses would fail too.
                break;
            }
        }
        self.schedule_table_report();
    }

    /// Caches a peer's listen addresses, so that it can later be dialed by its peer ID alone.
    fn cache_listen_addresses(&mut self, peer: PeerId, addresses: &[Multiaddr]) {
        if self.address_cache.len() >= self.config.policy.address_cache_size && !self.address_cache.contains_key(&peer)
        {
            self.address_cache.clear();
        }
        if self.config.policy.address_cache_size > 0 {
            self.address_cache.insert(peer, addresses.iter().take(MAX_REPORTED_ADDRESSES).cloned().collect());
        }
    }

    /// Cleans up the listen addresses that a peer reports:
    ///
    /// - An unspecified IP address is replaced with the IP address of the connection.
    /// - Loopback addresses of a remote peer are dropped, because they would lead to this machine.
    /// - Link-local addresses are dropped if there are others. They cannot be dialed, and kad would pass them on.
    fn filter_addresses(&self, peer: &PeerId, mut addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
        if let Some(connection) = self.connected_peers.get(peer)
            && let Some(ip) = transport::ip_address(&connection.address)
        {
            addresses = transport::resolve_unspecified(&addresses, ip);
        }
        if self.swarm.behaviour().kad.is_remote_peer(peer) {
            addresses.retain(|address| !transport::is_loopback(address));
        }
        if !addresses.iter().all(transport::is_link_local) {
            addresses.retain(|address| !transport::is_link_local(address));
        }
        addresses
    }

    pub(super) fn on_new_listen_address(&mut self, address: Multiaddr) {
        if !transport::is_link_local(&address) {
            self.emit(NodeEvent::Listening { address });
        }
        self.update_external_addresses();
    }

    pub(super) fn on_listen_addresses_expired(&mut self, addresses: Vec<Multiaddr>) {
        for address in addresses.into_iter().filter(|address| !transport::is_link_local(address)) {
            self.emit(NodeEvent::NotListening { address });
        }
        self.update_external_addresses();
    }

    /// Updates the swarm's external addresses, which are the only ones that `ADD_PROVIDER` requests carry.
    ///
    /// Link-local listen addresses are never included, and loopback addresses only if no other address can be dialed
    /// from another machine. In auto mode, only the addresses specified by the user are included, because the node
    /// becomes a server as soon as an external address is confirmed.
    pub(super) fn update_external_addresses(&mut self) {
        let mut wanted: Vec<Multiaddr> = self.swarm.listeners().cloned().collect();
        if let Some(mdns) = &mut self.mdns {
            mdns.set_listen_addresses(wanted.clone());
        }

        wanted.retain(|address| !transport::is_link_local(address));
        let has_routable_address =
            wanted.iter().any(|address| !transport::is_loopback(address) && !transport::is_memory(address));
        if has_routable_address {
            wanted.retain(|address| !transport::is_loopback(address));
        }
        if !self.config.is_reachable || self.config.mode == ModeChoice::Auto {
            wanted.clear();
        }
        wanted.extend(self.config.external.iter().cloned());

        let current: Vec<Multiaddr> = self.swarm.external_addresses().cloned().collect();
        for address in current.iter().filter(|address| !wanted.contains(address)) {
            self.swarm.remove_external_address(address);
        }
        for address in wanted.into_iter().filter(|address| !current.contains(address)) {
            self.swarm.add_external_address(address);
        }
    }
}
