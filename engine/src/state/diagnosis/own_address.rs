//! Decides whether other peers can be expected to reach this node.

use libp2p::multiaddr::Protocol;

use crate::{
    dht::{Multiaddr, is_reachable_from_outside},
    event::Reachability,
    state::State,
};

impl State {
    /// Returns an address at which this node has been dialed back.
    pub fn reachable_address(&self) -> Option<&Multiaddr> {
        self.reachability.iter().find(|check| check.result == Reachability::Reachable).map(|check| &check.address)
    }

    /// Returns the listen address that another machine is most likely to reach. TCP comes before QUIC.
    pub fn outward_listen_address(&self) -> Option<&Multiaddr> {
        let outward = self.listen_addresses.iter().filter(|address| is_reachable_from_outside(address));
        outward.min_by_key(|address| {
            let Some(Protocol::Ip4(ip)) = address.iter().next() else { return Neighbors::OnlyIpv6 };
            if self.mdns.interfaces.iter().any(|interface| interface.address == ip && interface.remote_queries > 0) {
                Neighbors::Heard
            } else if matches!(ip.octets(), [172, 17..=31, 0, 1]) {
                Neighbors::ProbablyContainers
            } else {
                Neighbors::Unknown
            }
        })
    }

    /// Returns the address to give to someone who wants to connect.
    pub fn address_to_share(&self) -> Option<&Multiaddr> {
        let external =
            self.program.external_addresses.iter().flatten().find(|address| is_reachable_from_outside(address));
        self.reachable_address().or(external).or(self.outward_listen_address()).or(self.listen_addresses.first())
    }
}

/// Who else is on the network of an address, most promising first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Neighbors {
    Heard,
    Unknown,
    OnlyIpv6,
    /// Docker gives its bridges such addresses.
    ProbablyContainers,
}
