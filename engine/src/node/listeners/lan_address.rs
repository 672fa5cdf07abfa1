//! Chooses the address at which other machines on the local network can reach this one.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};

use if_addrs::IfAddr;

use crate::{dht::leads_to_other_machines, node::host::links::leads_inward};

/// Name prefixes of interfaces that can broadcast, but lead only to containers or virtual machines on this host.
const VIRTUAL_INTERFACE_PREFIXES: [&str; 12] =
    ["docker", "br-", "veth", "virbr", "lxcbr", "lxdbr", "podman", "cni", "vmnet", "vboxnet", "bridge1", "vEthernet"];

/// An IPv4 address of an interface that is up.
struct Candidate {
    interface: String,
    address: Ipv4Addr,
    can_broadcast: bool,
}

/// Returns the address to offer to other machines, or `None` if this one has none.
///
/// The source address of the default route is usually the right one. With a full-tunnel VPN it belongs to a point-to-point interface, which
/// machines in the same room cannot reach, so an interface that can broadcast is preferred.
pub fn lan_address() -> Option<IpAddr> {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let candidates: Vec<Candidate> = interfaces.into_iter().filter_map(to_candidate).collect();
    choose_address(default_route_ip(), &candidates)
}

/// Returns this machine's address on the local network of a peer on another machine.
pub(super) fn address_beside(peer: Ipv4Addr) -> Option<IpAddr> {
    let is_beside = |interface: &if_addrs::Interface| matches!(&interface.addr, IfAddr::V4(own) if own.ip != peer && own.ip & own.netmask == peer & own.netmask);
    let interfaces = if_addrs::get_if_addrs().ok()?;
    let mut candidates = interfaces.into_iter().filter(is_beside).filter_map(to_candidate);
    let physical = candidates.find(|candidate| candidate.can_broadcast && !is_virtual(&candidate.interface));
    physical.filter(|candidate| !leads_inward(&candidate.interface)).map(|candidate| candidate.address.into())
}

/// Returns the source address that this machine uses for packets to other networks, or `None` if it has no route.
///
/// Connecting a UDP socket selects that address without sending anything.
fn default_route_ip() -> Option<IpAddr> {
    // RFC 5737 reserves this address for documentation.
    let remote = (Ipv4Addr::new(192, 0, 2, 1), 9);

    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect(remote).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|ip| leads_to_other_machines(*ip))
}

fn to_candidate(interface: if_addrs::Interface) -> Option<Candidate> {
    let IfAddr::V4(network) = &interface.addr else { return None };
    if !interface.is_oper_up() || !leads_to_other_machines(interface.ip()) || interface.is_link_local() {
        return None;
    }
    // Some VPN drivers do not set the point-to-point flag, but assign a network with a single address.
    let can_broadcast = !interface.is_p2p() && u32::from(network.prefixlen) < Ipv4Addr::BITS;
    Some(Candidate { address: network.ip, can_broadcast, interface: interface.name })
}

fn choose_address(default_route: Option<IpAddr>, candidates: &[Candidate]) -> Option<IpAddr> {
    let mut broadcasting =
        candidates.iter().filter(|candidate| candidate.can_broadcast && !is_same_everywhere(candidate.address));
    if broadcasting.clone().any(|candidate| default_route == Some(candidate.address.into())) {
        return default_route;
    }
    let physical = broadcasting.find(|candidate| !is_virtual(&candidate.interface));
    physical.map(|candidate| candidate.address.into()).or(default_route)
}

/// Proxies such as Clash give their adapter an address in 198.18.0.0/15, which is reserved for benchmarks. Virtual machines
/// behind the usual NAT all have 10.0.2.15.
fn is_same_everywhere(address: Ipv4Addr) -> bool {
    matches!(address.octets(), [198, 18 | 19, ..] | [10, 0, 2, 15])
}

fn is_virtual(interface: &str) -> bool {
    VIRTUAL_INTERFACE_PREFIXES.iter().any(|prefix| interface.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TUNNEL: Ipv4Addr = Ipv4Addr::new(10, 8, 0, 2);
    const DOCKER: Ipv4Addr = Ipv4Addr::new(172, 17, 0, 1);
    const ETHERNET: Ipv4Addr = Ipv4Addr::new(192, 168, 0, 7);
    const WIFI: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 7);

    fn candidates() -> [Candidate; 4] {
        [("tun0", TUNNEL), ("docker0", DOCKER), ("eth0", ETHERNET), ("wlan0", WIFI)].map(|(name, address)| Candidate {
            interface: name.to_owned(),
            address,
            can_broadcast: address != TUNNEL,
        })
    }

    #[test]
    fn default_route_wins_if_it_can_broadcast() {
        assert_eq!(choose_address(Some(WIFI.into()), &candidates()), Some(WIFI.into()));
    }

    #[test]
    fn physical_interface_wins_over_tunnel_and_docker() {
        assert_eq!(choose_address(Some(TUNNEL.into()), &candidates()), Some(ETHERNET.into()));
        assert_eq!(choose_address(None, &candidates()), Some(ETHERNET.into()));
    }

    #[test]
    fn local_network_wins_over_the_adapter_of_a_proxy_or_a_nat() {
        for address in [Ipv4Addr::new(198, 18, 0, 1), Ipv4Addr::new(10, 0, 2, 15)] {
            let mut all = vec![Candidate { interface: "enp0s3".to_owned(), address, can_broadcast: true }];
            assert_eq!(choose_address(Some(address.into()), &all), Some(address.into()));
            all.extend(candidates());
            assert_eq!(choose_address(Some(address.into()), &all), Some(ETHERNET.into()));
        }
    }

    #[test]
    fn tunnel_is_used_if_there_is_no_local_network() {
        assert_eq!(choose_address(Some(TUNNEL.into()), &candidates()[..2]), Some(TUNNEL.into()));
        assert_eq!(choose_address(None, &candidates()[..2]), None);
    }
}
