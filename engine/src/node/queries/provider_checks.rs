//! Dials the providers that a round of `copies --providers` has found.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use libp2p::kad;

use crate::{
    dht::{AddressScope, Direction, PeerId},
    event::{DialStatus, MAX_DIALED_PROVIDERS, ProviderCheck, ProviderStatus},
    node::{
        context::Context,
        message_size::MAX_ADDRESS_SIZE,
        peers::{Peers, SourcedAddress},
        probes::{DialOutcome, Dialer, PingSupport, Probes, QueryTarget},
        routing::table,
        transport::QuicSupport,
        wire::ReturnedPeer,
    },
};

/// The timeout for testing whether a provider is reachable.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The first few providers in the responses, with all addresses that were reported for them.
#[derive(Default)]
pub(super) struct FoundProviders(Vec<(PeerId, Vec<SourcedAddress>)>);

impl FoundProviders {
    /// Adds the providers of a response from a peer in `source_scope`.
    pub(super) fn add(&mut self, providers: &[ReturnedPeer], source_scope: AddressScope) {
        // Only the first entry of each provider counts, so that one response cannot supply unlimited addresses.
        let mut seen = Vec::new();
        for (peer, addresses) in providers {
            if self.0.len() < MAX_DIALED_PROVIDERS && !self.0.iter().any(|(found, _)| found == peer) {
                self.0.push((*peer, Vec::new()));
            }
            if let Some((_, known)) = self.0.iter_mut().find(|(found, _)| found == peer)
                && !seen.contains(peer)
            {
                seen.push(*peer);
                let addresses = addresses.iter().filter(|address| address.len() <= MAX_ADDRESS_SIZE);
                known.extend(addresses.map(|address| SourcedAddress::returned(address.clone(), source_scope)));
            }
        }
    }
}

/// What a task needs from the node to check providers.
pub(super) struct ProviderChecker {
    local_peer_id: PeerId,
    dialer: Dialer,
    quic: QuicSupport,
    /// The addresses of all peers that are among the closest, in the routing table, or connected. They are used for
    /// provider records without a usable address. The list is empty for a connected peer that cannot be dialed.
    fallback_addresses: HashMap<PeerId, Vec<SourcedAddress>>,
    /// The peers that have dialed this node. Their connections do not show that they are reachable.
    inbound_peers: HashSet<PeerId>,
}

impl ProviderChecker {
    pub(super) fn new(ctx: &mut Context, peers: &Peers, probes: &Probes, closest: &[kad::PeerInfo]) -> Self {
        // Only a demo node needs the addresses from its lookup. Other nodes have stored them with their true source.
        let source_scope = if ctx.config.policy.is_simulated { AddressScope::Process } else { AddressScope::Public };
        let mut fallback_addresses: HashMap<PeerId, Vec<SourcedAddress>> = HashMap::new();
        for info in closest.iter().filter(|info| !info.addrs.is_empty()) {
            let addresses = info.addrs.iter().map(|address| SourcedAddress::returned(address.clone(), source_scope));
            fallback_addresses.insert(info.peer_id, addresses.collect());
        }

        let mut known_peers = table::peers(ctx);
        known_peers.extend(fallback_addresses.keys());
        known_peers.extend(peers.connected().keys());
        for peer in known_peers {
            fallback_addresses.entry(peer).or_default().extend(peers.sourced_addresses(ctx, peer));
        }

        let inbound = peers.connected().iter().filter(|(_, connected)| connected.direction == Direction::In);
        Self {
            inbound_peers: inbound.map(|(peer, _)| *peer).collect(),
            local_peer_id: ctx.local_peer_id,
            dialer: Dialer::new(probes.new_client_config(ctx), PingSupport::Disabled, DIAL_TIMEOUT),
            quic: ctx.config.security.quic_support(),
            fallback_addresses,
        }
    }

    pub(super) async fn check_all(&self, providers: FoundProviders) -> Vec<ProviderCheck> {
        let checks = providers.0.into_iter().map(|(peer, addresses)| self.check(peer, addresses));
        futures::future::join_all(checks).await
    }

    async fn check(&self, peer: PeerId, mut known: Vec<SourcedAddress>) -> ProviderCheck {
        if peer == self.local_peer_id {
            return ProviderCheck::new(peer, ProviderStatus::ThisNode);
        }

        let mut target = QueryTarget::new(peer, &known, self.quic);
        if !target.is_dialable()
            && let Some(fallback) = self.fallback_addresses.get(&peer)
        {
            if fallback.is_empty() {
                return ProviderCheck::new(peer, ProviderStatus::Connected);
            }
            known.extend_from_slice(fallback);
            target = QueryTarget::new(peer, &known, self.quic);
        }

        let DialOutcome { client, relay_failure, addresses } = self.dialer.connect(&target).await;
        match client {
            Ok(client) if client.connect_time.is_none() && self.inbound_peers.contains(&peer) => {
                ProviderCheck { addresses, ..ProviderCheck::new(peer, ProviderStatus::Connected) }
            }
            Ok(client) => ProviderCheck {
                // The address of a borrowed connection may be a source port.
                address: client.connect_time.map(|_| client.address.clone()),
                connect_time: client.connect_time,
                addresses,
                ..ProviderCheck::new(peer, ProviderStatus::Reached)
            },
            Err(failure) => {
                let mut check = ProviderCheck::from_failure(peer, relay_failure.unwrap_or(failure));
                if addresses.iter().any(|report| report.status == DialStatus::RelayBusy) {
                    check.status = ProviderStatus::NotDialed;
                }
                ProviderCheck { addresses, ..check }
            }
        }
    }
}
