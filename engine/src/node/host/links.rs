//! Reads this machine's links: the network interfaces that are connected and can broadcast. A tunnel is none.

use std::{
    net::{IpAddr, UdpSocket},
    thread,
    time::Duration,
};

use if_addrs::IfAddr;
use netdev::{Interface, MacAddr, ipnet::IpNet};
use sha2::{Digest as _, Sha256};

use super::interfaces::DISCARD_PORT;

/// How long a router takes to tell its MAC address, even over Wi-Fi.
const GATEWAY_RESPONSE_TIME: Duration = Duration::from_millis(50);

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

/// Reads the links, unless the system fails to list them. This blocks, and on Windows it waits for gateways to respond.
pub(in crate::node) fn read(previous: &[Link]) -> Option<Vec<Link>> {
    let addresses = if_addrs::get_if_addrs().ok()?;
    let mut interfaces: Vec<Interface> = netdev::interfaces().collect();

    // netdev has the MAC address of the IPv6 gateway, which may be another device, until the IPv4 one has responded.
    let is_doubtful = |interface: &&Interface| {
        interface.gateway.as_ref().is_some_and(|gateway| !gateway.ipv4.is_empty() && !gateway.ipv6.is_empty())
            && to_link(interface)
                .is_some_and(|link| link.gateway.is_some() && !previous.iter().any(|old| old.gateway == link.gateway))
    };
    let doubtful: Vec<&Interface> = interfaces.iter().filter(is_doubtful).collect();
    if !doubtful.is_empty() {
        doubtful.into_iter().for_each(prompt_gateway);
        thread::sleep(GATEWAY_RESPONSE_TIME);
        interfaces = netdev::interfaces().collect();
    }

    let mut links = Vec::new();
    for interface in &interfaces {
        let Some(link) = to_link(interface) else { continue };
        if link.gateway.is_none() {
            prompt_gateway(interface);
        }
        links.push(link);
    }

    // netdev reports no errors, and leaves out what it cannot read. That must not lock out the nodes of a link.
    let is_listed = |ip: IpAddr| interfaces.iter().any(|interface| interface.ip_addrs().contains(&ip));
    links.extend(addresses.iter().filter(|address| !is_listed(address.ip())).filter_map(to_plain_link));
    // netdev's order is random.
    links.sort_by_key(|link| link.addresses[0]);
    Some(links)
}

fn can_broadcast(interface: &Interface) -> bool {
    interface.is_up() && interface.is_running() && interface.is_broadcast() && !interface.is_point_to_point()
}

fn to_link(interface: &Interface) -> Option<Link> {
    if !can_broadcast(interface) {
        return None;
    }
    let route = match &interface.gateway {
        None => Route::None,
        Some(_) if interface.default => Route::Default,
        Some(_) => Route::Gateway,
    };
    let mac = interface.gateway.as_ref().map(|gateway| gateway.mac_addr).filter(|mac| *mac != MacAddr::zero());
    Link::new(interface.ip_addrs_with_prefix(), mac.map(digest_mac), route)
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
fn prompt_gateway(interface: &Interface) {
    if let Some(gateway) = interface.gateway.as_ref().and_then(|gateway| gateway.ipv4.first())
        && let Some(own) = interface.ipv4.first()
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
