//! Sorts the addresses of a peer into those to dial directly, those to dial through a relay, and those to skip.

use std::collections::BTreeSet;

use crate::{
    dht::{Circuit, Failure, Multiaddr, PeerId, Way, strip_peer_id},
    event::{AddressReport, DialStatus, MAX_PEER_ADDRESSES},
    node::{
        message_size::MAX_REPORTED_ADDRESSES,
        peers::SourcedAddress,
        transport::{QuicSupport, is_dns_name},
    },
};

/// The limit on relays per peer. Kubo uses two.
const MAX_RELAYS: usize = 4;
/// The limit on addresses per relay, which matches the number that libp2p dials concurrently.
const MAX_RELAY_ADDRESSES: usize = 8;

/// The peer to query, and the ways to reach it. No address ends with the peer's ID.
#[derive(Clone, Debug, Default)]
pub(in crate::node) struct DialRoutes {
    /// If this is `None`, any peer at the address is accepted.
    pub(super) peer: Option<PeerId>,
    /// The addresses to dial directly.
    pub(super) addresses: Vec<Multiaddr>,
    pub(super) relays: Vec<RelayRoute>,
    /// The addresses that must not or cannot be dialed.
    pub(super) skipped: Vec<AddressReport>,
}

/// A relay, and the addresses at which it may be dialed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct RelayRoute {
    pub(super) relay: PeerId,
    pub(super) addresses: BTreeSet<Multiaddr>,
}

impl RelayRoute {
    /// Returns the address that leads through the relay at `relay_address`.
    pub(super) fn circuit_address(&self, relay_address: &Multiaddr) -> Multiaddr {
        Circuit { relay: self.relay, relay_address: relay_address.clone() }.to_address()
    }

    pub(super) fn circuit_addresses(&self) -> impl Iterator<Item = Multiaddr> {
        self.addresses.iter().map(|address| self.circuit_address(address))
    }
}

impl DialRoutes {
    /// Creates a target that is dialed at exactly these addresses, without relays.
    pub(super) fn direct(peer: Option<PeerId>, addresses: Vec<Multiaddr>) -> Self {
        Self { peer, addresses: addresses.into_iter().map(strip_peer_id).collect(), ..Self::default() }
    }

    /// Creates a target from the addresses that are supported and safe to dial. One safe source per address is enough.
    pub(super) fn new(peer: PeerId, known: &[SourcedAddress], quic: QuicSupport) -> Self {
        let mut target = Self { peer: Some(peer), ..Self::default() };
        let mut skipped = Vec::new();
        for sourced in known {
            if let Err(failure) = target.add(sourced, quic) {
                skipped.push(AddressReport::from_failure(sourced.address.clone(), failure));
            }
        }

        let mut seen: BTreeSet<Multiaddr> = target.dialed_addresses().collect();
        skipped.retain(|report| seen.insert(report.address.clone()));
        skipped.truncate(MAX_PEER_ADDRESSES);
        Self { skipped, ..target }
    }

    /// Returns whether an address could be dialed, but has a name that must be resolved to check its scope.
    pub(super) fn needs_resolving(sourced: &SourcedAddress, quic: QuicSupport) -> bool {
        is_dns_name(&sourced.address) && Self::default().add(sourced, quic) == Err(Failure::NotFollowed)
    }

    fn add(&mut self, sourced: &SourcedAddress, quic: QuicSupport) -> Result<(), Failure> {
        let address = strip_peer_id(sourced.address.clone());
        let circuit = Circuit::from_address(&address);
        let first_hop = circuit.as_ref().map_or(&address, |circuit| &circuit.relay_address);
        if Way::from_address(first_hop) == Way::Relay {
            // The address has several relays, no relay ID, or a protocol on top of the circuit.
            return Err(Failure::NoTransport(vec![Way::Other]));
        }
        check_dialable(first_hop, sourced.is_safe(), quic)?;

        match circuit {
            Some(circuit) => self.add_circuit(circuit),
            None if self.addresses.len() < MAX_REPORTED_ADDRESSES && !self.addresses.contains(&address) => {
                self.addresses.push(address);
            }
            None => {}
        }
        Ok(())
    }

    fn add_circuit(&mut self, Circuit { relay, relay_address }: Circuit) {
        if let Some(route) = self.relays.iter_mut().find(|route| route.relay == relay) {
            if route.addresses.len() < MAX_RELAY_ADDRESSES {
                route.addresses.insert(relay_address);
            }
        } else if self.relays.len() < MAX_RELAYS {
            self.relays.push(RelayRoute { relay, addresses: BTreeSet::from([relay_address]) });
        }
    }

    /// Returns the direct and relay addresses that may be dialed.
    pub(super) fn dialed_addresses(&self) -> impl Iterator<Item = Multiaddr> {
        self.addresses.iter().cloned().chain(self.relays.iter().flat_map(RelayRoute::circuit_addresses))
    }

    pub(super) fn is_dialable(&self) -> bool {
        !self.addresses.is_empty() || !self.relays.is_empty()
    }

    /// Returns the state of all addresses before the dial.
    pub(super) fn initial_reports(&self) -> Vec<AddressReport> {
        let untried = self.dialed_addresses().map(|address| AddressReport::new(address, DialStatus::NotTried));
        untried.chain(self.skipped.iter().cloned()).collect()
    }
}

/// Returns why an address cannot or must not be dialed directly.
pub(super) fn check_dialable(address: &Multiaddr, is_safe: bool, quic: QuicSupport) -> Result<(), Failure> {
    match Way::from_address(address) {
        Way::Spoken if quic.rules_out(address) => Err(Failure::NoTransport(vec![Way::Spoken])),
        Way::Spoken if !is_safe => Err(Failure::NotFollowed),
        Way::Spoken => Ok(()),
        Way::NoPlace => Err(Failure::NoAddress),
        unsupported => Err(Failure::NoTransport(vec![unsupported])),
    }
}

/// Explains why none of these skipped addresses can be dialed.
pub(super) fn skip_reason(skipped: &[AddressReport]) -> Failure {
    main_reason(skipped.iter().filter_map(|report| report.failure.as_ref()))
}

/// Sums up the errors of [`check_dialable`] for the addresses of one peer.
pub(super) fn main_reason<'a>(reasons: impl IntoIterator<Item = &'a Failure>) -> Failure {
    let mut ways = BTreeSet::new();
    for reason in reasons {
        match reason {
            Failure::NotFollowed => return Failure::NotFollowed,
            Failure::NoTransport(unsupported) => ways.extend(unsupported.iter().copied()),
            _ => {}
        }
    }
    if ways.is_empty() { Failure::NoAddress } else { Failure::NoTransport(ways.into_iter().collect()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::AddressScope::{self, Private, Process, Public};

    const RELAY: &str = "12D3KooWKSjQwXJfnhxsjEbKLmbnxnL6qPZzNezfncM9nMstmPS7";

    fn target(addresses: &[(&str, Option<AddressScope>)]) -> DialRoutes {
        let to_sourced = |&(text, source_scope): &(&str, Option<AddressScope>)| SourcedAddress {
            address: text.replace("RELAY", RELAY).parse().expect(text),
            source_scope,
        };
        DialRoutes::new(PeerId::random(), &addresses.iter().map(to_sourced).collect::<Vec<_>>(), QuicSupport::Enabled)
    }

    #[test]
    fn relay_is_dialed_only_if_its_address_is_safe() {
        for (address, source, is_dialed) in [
            ("/ip4/8.8.8.8/tcp/1/p2p/RELAY/p2p-circuit", Some(Public), true),
            ("/ip4/192.168.1.1/tcp/1/p2p/RELAY/p2p-circuit", Some(Public), false),
            ("/ip4/127.0.0.1/tcp/1/p2p/RELAY/p2p-circuit", Some(Public), false),
            ("/ip4/192.168.1.1/tcp/1/p2p/RELAY/p2p-circuit", Some(Private), true),
            ("/ip4/8.8.8.8/tcp/1/ip4/10.0.0.1/tcp/1/p2p/RELAY/p2p-circuit", Some(Public), false),
            ("/ip4/8.8.8.8/tcp/1/p2p/RELAY/ip4/10.0.0.1/tcp/1/p2p-circuit", Some(Public), false),
            ("/ip4/8.8.8.8/tcp/1/p2p/RELAY/p2p-circuit/ip4/10.0.0.1/tcp/1", Some(Public), false),
            ("/ip4/8.8.8.8/tcp/1/p2p/RELAY/p2p-circuit/p2p/RELAY/p2p-circuit", Some(Public), false),
            ("/dns4/example.com/tcp/1/p2p/RELAY/p2p-circuit", Some(Process), false),
            ("/dnsaddr/example.com/p2p/RELAY/p2p-circuit", Some(Process), false),
            ("/dns4/example.com/tcp/1/p2p/RELAY/p2p-circuit", None, true),
        ] {
            assert_eq!(target(&[(address, source)]).is_dialable(), is_dialed, "{address} from {source:?}");
        }
    }

    #[test]
    fn one_safe_source_is_enough() {
        let address = "/ip4/10.0.0.1/tcp/1";
        assert_eq!(skip_reason(&target(&[(address, Some(Public))]).skipped), Failure::NotFollowed);

        let reports = target(&[(address, Some(Public)), (address, Some(Private))]).initial_reports();
        assert_eq!(reports, [AddressReport::new(address.parse().expect(address), DialStatus::NotTried)]);
    }

    #[test]
    fn unsupported_address_of_relay_is_skipped() {
        let target = target(&[
            ("/ip4/8.8.8.8/udp/1/quic-v1/webtransport/p2p/RELAY/p2p-circuit", Some(Public)),
            ("/ip4/8.8.8.8/tcp/1/p2p/RELAY/p2p-circuit", Some(Public)),
        ]);
        let dialed: Vec<String> = target.relays[0].addresses.iter().map(ToString::to_string).collect();
        assert_eq!(dialed, ["/ip4/8.8.8.8/tcp/1"]);
    }
}
