//! Dials the providers that a round of `copies --providers` has found.

use std::{collections::HashSet, time::Duration};

use futures::future::join_all;

use crate::{
    dht::{AddressScope, Direction, PeerId},
    event::{DialStatus, PROVIDER_BATCH_SIZE, ProviderCheck, ProviderStatus, provider_dial_limit, was_dialed},
    node::{
        context::Context,
        message_size::MAX_ADDRESS_SIZE,
        peers::{Peers, SourcedAddress},
        probes::{DialOutcome, Dialer, LookupEnd, NodeLink, PeerSearch, Probes},
        transport::QuicSupport,
        wire::ReturnedPeer,
    },
};

/// The timeout for testing whether a provider is reachable.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The first few providers in the responses, with all addresses that were reported for them.
pub(super) struct FoundProviders {
    providers: Vec<(PeerId, Vec<SourcedAddress>)>,
    limit: usize,
}

impl FoundProviders {
    pub(super) fn new(needs_reachable: bool) -> Self {
        Self { providers: Vec::new(), limit: provider_dial_limit(needs_reachable) }
    }

    /// Adds the providers of a response from a peer in `source_scope`.
    pub(super) fn add(&mut self, providers: &[ReturnedPeer], source_scope: AddressScope) {
        // Only the first entry of each provider counts, so that one response cannot supply unlimited addresses.
        let mut seen = Vec::new();
        for (peer, addresses) in providers {
            if self.providers.len() < self.limit && !self.providers.iter().any(|(found, _)| found == peer) {
                self.providers.push((*peer, Vec::new()));
            }
            if let Some((_, known)) = self.providers.iter_mut().find(|(found, _)| found == peer)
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
    node: NodeLink,
    quic: QuicSupport,
    /// The peers that have dialed this node. Their connections do not show that they are reachable.
    inbound_peers: HashSet<PeerId>,
}

impl ProviderChecker {
    pub(super) fn new(ctx: &Context, peers: &Peers, probes: &Probes) -> Self {
        let inbound = peers.connected().iter().filter(|(_, connected)| connected.direction == Direction::In);
        Self {
            inbound_peers: inbound.map(|(peer, _)| *peer).collect(),
            local_peer_id: ctx.local_peer_id,
            dialer: Dialer::new(probes.new_client_config(ctx), DIAL_TIMEOUT),
            node: probes.node_link(),
            quic: ctx.config.security.quic_support(),
        }
    }

    /// Checks the providers in batches, until one has been reached.
    pub(super) async fn check_all(&self, found: FoundProviders) -> Vec<ProviderCheck> {
        let is_reached = |check: &ProviderCheck| check.status == ProviderStatus::Reached;
        let mut checks: Vec<ProviderCheck> = Vec::new();
        for batch in found.providers.chunks(PROVIDER_BATCH_SIZE) {
            checks.extend(join_all(batch.iter().map(|(peer, addresses)| self.check(*peer, addresses))).await);
            if checks.iter().any(is_reached) {
                break;
            }
        }

        // The addresses of a hundred providers would not fit into one line of a recording. Keep only those of the first
        // batch, and of the first provider that was reached.
        let first_reached = checks.iter().position(is_reached);
        for (index, check) in checks.iter_mut().enumerate().skip(PROVIDER_BATCH_SIZE) {
            if Some(index) != first_reached {
                check.addresses.clear();
            }
        }
        checks
    }

    async fn check(&self, peer: PeerId, record_addresses: &[SourcedAddress]) -> ProviderCheck {
        if peer == self.local_peer_id {
            return ProviderCheck::new(peer, ProviderStatus::ThisNode);
        }

        let mut known = record_addresses.to_vec();
        known.extend(self.node.addresses(peer).await);
        let search = PeerSearch { peer, known, quic: self.quic, uses_relays: true, node: self.node.clone() };
        let DialOutcome { client, relay_failure, addresses, search_report } = self.dialer.search(&search).await;
        match client {
            Ok(client) if client.connect_time.is_none() && self.inbound_peers.contains(&peer) => {
                ProviderCheck { addresses, ..ProviderCheck::new(peer, ProviderStatus::Connected) }
            }
            Ok(client) => ProviderCheck {
                // The address of a borrowed connection may be a source port, so report only one that was dialed.
                address: client.connect_time.map(|_| client.address.clone()),
                connect_time: client.connect_time,
                addresses,
                ..ProviderCheck::new(peer, ProviderStatus::Reached)
            },
            Err(failure) if !was_dialed(&failure) && search_report.lookup_end == Some(LookupEnd::Connected) => {
                ProviderCheck { addresses, ..ProviderCheck::new(peer, ProviderStatus::Connected) }
            }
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
