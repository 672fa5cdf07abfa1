//! Selects the usable addresses of an announcement.

use std::net::Ipv4Addr;

use libp2p::multiaddr::Protocol;

use crate::{
    dht::{Multiaddr, Way},
    event::UnusableReason,
    node::transport,
};

/// Returns the addresses that this node can dial, with those on the sender's own IP address first.
///
/// Loopback addresses are only usable if the sender is on this machine.
pub(super) fn usable_addresses(
    announced: &[Multiaddr],
    sender: Ipv4Addr,
    is_sender_local: bool,
) -> Result<Vec<Multiaddr>, UnusableReason> {
    let mut addresses = transport::resolve_unspecified(announced, sender.into());
    if !is_sender_local {
        addresses.retain(|address| !transport::is_loopback(address));
    }
    if addresses.is_empty() {
        return Err(UnusableReason::Loopback);
    }

    addresses.retain(|address| Way::from_address(address) == Way::Spoken);
    if addresses.is_empty() {
        return Err(UnusableReason::UnsupportedTransport);
    }

    addresses.sort_by_key(|address| address.iter().next() != Some(Protocol::Ip4(sender)));
    Ok(addresses)
}

pub(super) fn differs_only_in_port(left: &Multiaddr, right: &Multiaddr) -> bool {
    left != right && with_zero_port(left) == with_zero_port(right)
}

fn with_zero_port(address: &Multiaddr) -> Multiaddr {
    address
        .iter()
        .map(|protocol| match protocol {
            Protocol::Tcp(_) => Protocol::Tcp(0),
            Protocol::Udp(_) => Protocol::Udp(0),
            other => other,
        })
        .collect()
}
