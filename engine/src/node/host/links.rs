//! Reads this machine's links: the network interfaces that are connected and can broadcast. A tunnel is none.

use std::net::{IpAddr, UdpSocket};

use if_addrs::IfAddr;
use netdev::{Interface, MacAddr, NetworkDevice, ipnet::IpNet};
use sha2::{Digest as _, Sha256};

use super::interfaces::DISCARD_PORT;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::node) struct Link {
    /// This machine's addresses with the lengths of their subnets. There is at least one, and IPv4 comes first.
    pub(in crate::node) addresses: Vec<IpNet>,
    /// A digest of the gateway's MAC address, if the link has a gateway that has responded.
    pub(in crate::node) gateway: Option<u32>,
    pub(in crate::node) route: Route,
    /// Whether the link has been without `gateway` so briefly that one may yet respond.
    pub(in crate::node) is_settling: bool,
}

/// Whether a link leads to other networks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum Route {
    None,
    /// It has a gateway, but another link or a tunnel has the default route.
    Gateway,
    Default,
}

impl Link {
    /// Returns `None` if no address has a subnet that can be dialed.
    fn new(mut addresses: Vec<IpNet>, gateway: Option<u32>, route: Route) -> Option<Self> {
        // A length of zero means that the netmask is unknown.
        addresses.retain(|address| address.prefix_len() > 0 && !is_ipv6_link_local(address.addr()));
        (!addresses.is_empty()).then_some(Self { addresses, gateway, route, is_settling: false })
    }

    pub(in crate::node) fn contains(&self, ip: IpAddr) -> bool {
        self.addresses.iter().any(|address| address.contains(&ip))
    }

    /// Returns the subnet by which the link is known.
    pub(in crate::node) fn subnet(&self) -> IpNet {
        self.addresses[0].trunc()
    }
}

/// Reads the links. This blocks, and on Windows it waits for gateways to respond.
pub(in crate::node) fn read() -> Vec<Link> {
    let addresses = if_addrs::get_if_addrs().unwrap_or_default();
    let interfaces: Vec<Interface> = netdev::interfaces().collect();
    let mut links: Vec<Link> =
        interfaces.iter().filter(|interface| can_broadcast(interface)).filter_map(to_link).collect();

    // netdev reports no errors, and leaves out what it cannot read. That must not lock out the nodes of a link.
    let is_listed = |ip: IpAddr| interfaces.iter().any(|interface| interface.ip_addrs().contains(&ip));
    links.extend(addresses.iter().filter(|address| !is_listed(address.ip())).filter_map(to_plain_link));
    links
}

fn can_broadcast(interface: &Interface) -> bool {
    interface.is_up() && interface.is_running() && interface.is_broadcast() && !interface.is_point_to_point()
}

fn to_link(interface: &Interface) -> Option<Link> {
    let route = match &interface.gateway {
        None => Route::None,
        Some(_) if interface.default => Route::Default,
        Some(_) => Route::Gateway,
    };
    let mut digest = None;
    match &interface.gateway {
        Some(gateway) if gateway.mac_addr == MacAddr::zero() => prompt_gateway(interface, gateway),
        Some(gateway) => digest = Some(digest_mac(gateway.mac_addr)),
        None => {}
    }
    Link::new(interface.ip_addrs_with_prefix(), digest, route)
}

fn to_plain_link(interface: &if_addrs::Interface) -> Option<Link> {
    if !interface.is_oper_up() || interface.is_loopback() || interface.is_p2p {
        return None;
    }
    let prefix_len = match &interface.addr {
        IfAddr::V4(address) => address.prefixlen,
        IfAddr::V6(address) => address.prefixlen,
    };
    Link::new(vec![IpNet::new(interface.ip(), prefix_len).ok()?], None, Route::None)
}

/// Sends an empty datagram to a gateway, because the system asks for its MAC address only if it has something to send.
fn prompt_gateway(interface: &Interface, gateway: &NetworkDevice) {
    if let Some((own, gateway)) = interface.ipv4.first().zip(gateway.ipv4.first())
        && let Ok(socket) = UdpSocket::bind((own.addr(), 0))
    {
        // If this fails, the gateway counts as silent.
        let _ = socket.send_to(&[], (*gateway, DISCARD_PORT));
    }
}

/// A router's MAC address can be looked up on a map, so only a digest is kept. It is shorter than the address.
fn digest_mac(mac: MacAddr) -> u32 {
    let hash = Sha256::digest(mac.octets());
    u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]])
}

fn is_ipv6_link_local(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
}
