//! Multiaddr helpers: classifying addresses by scope, and deciding which are safe to dial.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};

use super::Way;

/// The scope in which an address is reachable, ordered from the most local to the public Internet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum AddressScope {
    Process,
    Machine,
    /// A link-local address.
    Link,
    /// A private network, or carrier-grade NAT.
    Private,
    Public,
}

impl AddressScope {
    /// Returns the scope of the IP address or memory port at the start of `address`. Returns `None` for DNS names,
    /// which may resolve to anything, and for multicast and unspecified addresses.
    pub fn from_address(address: &Multiaddr) -> Option<Self> {
        match address.iter().next()? {
            Protocol::Memory(_) => Some(Self::Process),
            Protocol::Ip4(ip) => Self::from_ip(ip.into()),
            Protocol::Ip6(ip) => Self::from_ip(ip.into()),
            Protocol::Ip6zone(_) => Some(Self::Link),
            _ => None,
        }
    }

    /// Returns the scope of a peer that is connected at `address`. It is public if its location is unknown, as with a
    /// DNS name or a relay.
    pub fn from_peer_address(address: &Multiaddr) -> Self {
        if Way::from_address(address) == Way::Relay {
            return Self::Public;
        }
        Self::from_address(address).unwrap_or(Self::Public)
    }

    /// Returns the scope of an IP address. An IPv6 address that embeds an IPv4 address (mapped, NAT64, 6to4) has the
    /// scope of the embedded address.
    pub fn from_ip(ip: IpAddr) -> Option<Self> {
        match ip.to_canonical() {
            IpAddr::V4(ip) => Self::from_ipv4(ip),
            IpAddr::V6(ip) => match ip.segments() {
                [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => {
                    Self::from_ipv4(ipv4_from_segments(high, low))
                }
                // RFC 8215 reserves this prefix for local NAT64.
                [0x64, 0xff9b, 1, ..] => Some(Self::Private),
                // This is the deprecated IPv4-compatible form.
                [0, 0, 0, 0, 0, 0, high, low] if high != 0 => Self::from_ipv4(ipv4_from_segments(high, low)),
                _ => Self::from_ipv6(ip),
            },
        }
    }

    fn from_ipv4(ip: Ipv4Addr) -> Option<Self> {
        let [first, second, third, _] = ip.octets();
        match first {
            // These are the "this network", multicast, reserved and broadcast ranges.
            0 | 224.. => None,
            127 => Some(Self::Machine),
            169 if second == 254 => Some(Self::Link),
            _ if ip.is_private() => Some(Self::Private),
            // RFC 6598 reserves 100.64.0.0/10 for carrier-grade NAT.
            100 if second & 0xc0 == 64 => Some(Self::Private),
            // RFC 6890 reserves 192.0.0.0/24 for protocol assignments.
            192 if second == 0 && third == 0 => Some(Self::Private),
            // RFC 2544 reserves 198.18.0.0/15 for benchmarks.
            198 if second & 0xfe == 18 => Some(Self::Private),
            _ => Some(Self::Public),
        }
    }

    fn from_ipv6(ip: Ipv6Addr) -> Option<Self> {
        let first_segment = ip.segments()[0];
        let is_reserved = first_segment == 0;
        let is_site_local = first_segment & 0xffc0 == 0xfec0;

        if ip.is_loopback() {
            Some(Self::Machine)
        } else if ip.is_unspecified() || ip.is_multicast() || is_reserved {
            None
        } else if ip.is_unicast_link_local() {
            Some(Self::Link)
        } else if ip.is_unique_local() || is_site_local {
            Some(Self::Private)
        } else {
            Some(Self::Public)
        }
    }
}

/// The way to a peer through a relay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Circuit {
    pub relay: PeerId,
    /// The relay's address, without its peer ID.
    pub relay_address: Multiaddr,
}

impl Circuit {
    /// Parses an address of the form `ADDRESS/p2p/RELAY/p2p-circuit`, which may end with the ID of the target.
    pub fn from_address(address: &Multiaddr) -> Option<Self> {
        let mut relay_address = strip_peer_id(address.clone());
        let Protocol::P2pCircuit = relay_address.pop()? else { return None };
        let Protocol::P2p(relay) = relay_address.pop()? else { return None };
        let has_other_peer = relay_address.iter().any(|part| matches!(part, Protocol::P2p(_) | Protocol::P2pCircuit));
        (!has_other_peer).then_some(Self { relay, relay_address })
    }

    pub fn to_address(&self) -> Multiaddr {
        self.relay_address.clone().with(Protocol::P2p(self.relay)).with(Protocol::P2pCircuit)
    }
}

fn ipv4_from_segments(high: u16, low: u16) -> Ipv4Addr {
    Ipv4Addr::from_bits(u32::from(high) << 16 | u32::from(low))
}

/// Returns whether it is safe to dial an address that was learned from a peer in `source_scope`.
///
/// This check prevents a remote peer from making this node probe private networks. DNS names are rejected because the
/// remote peer may control what they resolve to. Addresses with a second host or port are rejected because transports
/// dial the last one.
pub fn is_safe_to_dial(address: &Multiaddr, source_scope: AddressScope) -> bool {
    is_single_destination(address) && AddressScope::from_address(address).is_some_and(|scope| scope >= source_scope)
}

/// Returns whether an address is a plain TCP, QUIC, WebSocket or memory address, with or without a peer ID.
fn is_single_destination(address: &Multiaddr) -> bool {
    let address = strip_peer_id(address.clone());
    let protocols: Vec<_> = address.iter().filter(|protocol| !is_websocket_layer(protocol)).collect();
    matches!(
        protocols.as_slice(),
        [Protocol::Ip4(_) | Protocol::Ip6(_), Protocol::Tcp(_)]
            | [Protocol::Ip4(_) | Protocol::Ip6(_), Protocol::Udp(_), Protocol::QuicV1]
            | [Protocol::Memory(_)]
    )
}

fn is_websocket_layer(protocol: &Protocol<'_>) -> bool {
    match protocol {
        Protocol::Tls | Protocol::Sni(_) => true,
        Protocol::Ws(path) | Protocol::Wss(path) => path == "/",
        _ => false,
    }
}

/// Returns the peer ID at the end of an address.
pub fn peer_id_from_address(address: &Multiaddr) -> Option<PeerId> {
    match address.iter().last() {
        Some(Protocol::P2p(peer)) => Some(peer),
        _ => None,
    }
}

/// Returns whether another machine might be able to dial an address.
pub fn is_reachable_from_outside(address: &Multiaddr) -> bool {
    match address.iter().next() {
        Some(Protocol::Memory(_)) | None => false,
        Some(Protocol::Ip4(ip)) => leads_to_other_machines(ip.into()),
        Some(Protocol::Ip6(ip)) => !ip.is_loopback(),
        Some(_) => true,
    }
}

/// Returns whether an address of this machine is one at which libp2p can talk to others.
pub fn leads_to_other_machines(ip: IpAddr) -> bool {
    match ip {
        // On a network that has only IPv6, the system's translator takes an address in 192.0.0.0/29 (RFC 7335).
        IpAddr::V4(ip) => !ip.is_loopback() && !matches!(ip.octets(), [192, 0, 0, 0..8]),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    }
}

/// Removes the peer ID from the end of an address, if there is one.
pub fn strip_peer_id(mut address: Multiaddr) -> Multiaddr {
    if peer_id_from_address(&address).is_some() {
        address.pop();
    }
    address
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn tcp_address(ip: IpAddr) -> Multiaddr {
        Multiaddr::from(ip).with(Protocol::Tcp(4001))
    }

    #[test]
    fn address_has_expected_scope() {
        for (address, scope) in [
            ("/memory/7", Some(AddressScope::Process)),
            ("/ip4/127.0.0.1/tcp/1", Some(AddressScope::Machine)),
            ("/ip4/127.9.9.9/udp/1/quic-v1", Some(AddressScope::Machine)),
            ("/ip6/::1/tcp/1", Some(AddressScope::Machine)),
            ("/ip6/::ffff:127.0.0.1/tcp/1", Some(AddressScope::Machine)),
            ("/ip6/::7f00:1/tcp/1", Some(AddressScope::Machine)),
            ("/ip4/169.254.1.1/tcp/1", Some(AddressScope::Link)),
            ("/ip6/fe80::1/tcp/1", Some(AddressScope::Link)),
            ("/ip6zone/eth0/ip6/fe80::1/tcp/1", Some(AddressScope::Link)),
            ("/ip4/10.1.2.3/tcp/1", Some(AddressScope::Private)),
            ("/ip4/172.31.0.1/tcp/1", Some(AddressScope::Private)),
            ("/ip4/192.168.0.1/tcp/1", Some(AddressScope::Private)),
            ("/ip4/100.64.0.1/tcp/1", Some(AddressScope::Private)),
            ("/ip6/fd00::1/tcp/1", Some(AddressScope::Private)),
            ("/ip6/64:ff9b::a00:1/tcp/1", Some(AddressScope::Private)),
            ("/ip6/2002:c0a8:1::1/tcp/1", Some(AddressScope::Private)),
            ("/ip6/64:ff9b:1::808:808/tcp/1", Some(AddressScope::Private)),
            ("/ip4/192.0.0.8/tcp/1", Some(AddressScope::Private)),
            ("/ip4/172.32.0.1/tcp/1", Some(AddressScope::Public)),
            ("/ip4/8.8.8.8/tcp/1", Some(AddressScope::Public)),
            ("/ip4/100.128.0.1/tcp/1", Some(AddressScope::Public)),
            ("/ip6/2a00::1/tcp/1", Some(AddressScope::Public)),
            ("/ip6/64:ff9b::808:808/tcp/1", Some(AddressScope::Public)),
            ("/ip4/0.0.0.0/tcp/1", None),
            ("/ip4/255.255.255.255/tcp/1", None),
            ("/ip4/224.0.0.251/udp/5353", None),
            ("/ip6/::/tcp/1", None),
            ("/ip6/ff02::fb/udp/1", None),
            ("/dns4/example.com/tcp/1", None),
            ("/dnsaddr/example.com", None),
        ] {
            assert_eq!(AddressScope::from_address(&address.parse().expect(address)), scope, "{address}");
        }
    }

    #[test]
    fn address_with_second_destination_is_not_dialed() {
        for (address, is_dialed) in [
            ("/ip4/8.8.8.8/tcp/1", true),
            ("/ip6/2a00::1/udp/1/quic-v1", true),
            ("/ip4/8.8.8.8/tcp/1/tls/sni/example.com/ws", true),
            ("/ip4/8.8.8.8/tcp/1/tls/ws/ip4/127.0.0.1/tcp/22/ws", false),
            ("/ip4/8.8.8.8/tcp/1/p2p/12D3KooWKSjQwXJfnhxsjEbKLmbnxnL6qPZzNezfncM9nMstmPS7", true),
            ("/ip4/8.8.8.8/tcp/1/ip4/127.0.0.1/tcp/22", false),
            ("/ip4/8.8.8.8/dns4/example.com/tcp/1", false),
            ("/ip4/8.8.8.8/tcp/1/dns4/example.com/tcp/2", false),
            ("/memory/1/ip4/8.8.8.8/tcp/1", false),
            ("/ip4/8.8.8.8", false),
        ] {
            assert_eq!(
                is_safe_to_dial(&address.parse().expect(address), AddressScope::Process),
                is_dialed,
                "{address}"
            );
        }
    }

    proptest! {
        #[test]
        fn only_public_addresses_from_public_peers_are_dialed(ip: IpAddr, bits: u32) {
            let is_local = match ip.to_canonical() {
                IpAddr::V4(ip) => ip.is_private() || ip.is_loopback() || ip.is_link_local() || ip.is_unspecified(),
                IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
            };
            prop_assert!(!(is_local && is_safe_to_dial(&tcp_address(ip), AddressScope::Public)));

            let [a, b, c, d] = bits.to_be_bytes();
            for octets in [[10, b, c, d], [127, b, c, d], [192, 168, c, d], [172, 16 | a & 15, c, d], [169, 254, c, d]] {
                let ipv4 = Ipv4Addr::from(octets);
                for form in [IpAddr::from(ipv4), ipv4.to_ipv6_mapped().into(), ipv4.to_ipv6_compatible().into()] {
                    prop_assert!(!is_safe_to_dial(&tcp_address(form), AddressScope::Public), "{form}");
                }
            }
            prop_assert!(!is_safe_to_dial(&Multiaddr::empty().with(Protocol::Memory(bits.into())), AddressScope::Machine));
        }
    }
}
