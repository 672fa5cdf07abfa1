//! Reads this machine's links: the network interfaces that are connected and can broadcast. A tunnel is none, and
//! neither is a bridge that has no gateway and no network card.

use std::{
    fs,
    net::{IpAddr, UdpSocket},
    path::Path,
    thread,
    time::Duration,
};

use if_addrs::IfAddr;
use netdev::{Interface, MacAddr, ipnet::IpNet};
use sha2::{Digest as _, Sha256};

use super::interfaces::DISCARD_PORT;
use crate::dht::leads_to_other_machines;

/// How long a router takes to tell its MAC address, even over Wi-Fi.
const GATEWAY_RESPONSE_TIME: Duration = Duration::from_millis(50);

/// What this machine is connected to.
#[derive(Default, PartialEq, Eq, Debug)]
pub(in crate::node) struct Reading {
    pub(in crate::node) links: Vec<Link>,
    /// The subnets of the interfaces that would be links if they had a carrier.
    pub(in crate::node) down: Vec<IpNet>,
    /// The subnets of the bridges that lead only to this machine's containers and virtual machines.
    pub(in crate::node) bridges: Vec<IpNet>,
    /// The addresses of all interfaces.
    pub(in crate::node) own: Vec<IpAddr>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::node) struct Link {
    /// This machine's addresses with the lengths of their subnets. There is at least one. That beside the IPv4
    /// gateway comes first, and IPv6 last.
    pub(in crate::node) addresses: Vec<IpNet>,
    pub(in crate::node) router: Router,
    pub(in crate::node) route: Route,
}

/// The gateway of a link, ordered by how much is known about it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum Router {
    Absent,
    /// It has not responded, or the system hides its MAC address.
    Unreadable,
    /// A digest of its MAC address. The address itself could be looked up on a map.
    Known(u32),
}

impl Router {
    /// The digest of 02:00:00:00:00:00, which macOS 27 reports for every neighbor.
    pub(in crate::node) const HIDDEN_DIGEST: u32 = 0xc05d_231d;

    fn from_mac(mac: MacAddr) -> Self {
        if mac == MacAddr::zero() {
            return Self::Unreadable;
        }
        let hash = Sha256::digest(mac.octets());
        Self::from_digest(u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
    }

    pub(in crate::node) fn from_digest(digest: u32) -> Self {
        if digest == Self::HIDDEN_DIGEST { Self::Unreadable } else { Self::Known(digest) }
    }

    pub(in crate::node) fn digest(self) -> Option<u32> {
        match self {
            Self::Known(digest) => Some(digest),
            Self::Absent | Self::Unreadable => None,
        }
    }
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
    fn new(mut addresses: Vec<IpNet>, router: Router, route: Route) -> Option<Self> {
        // A length of zero means that the netmask is unknown.
        addresses.retain(|address| address.prefix_len() > 0 && leads_to_other_machines(address.addr()));
        (!addresses.is_empty()).then_some(Self { addresses, router, route })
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
pub(in crate::node) fn read(previous: &[Link]) -> Option<Reading> {
    let addresses = if_addrs::get_if_addrs().ok()?;
    let mut interfaces: Vec<Interface> = netdev::interfaces().collect();
    let doubtful: Vec<&Interface> = interfaces.iter().filter(|found| has_doubtful_router(found, previous)).collect();
    if !doubtful.is_empty() {
        doubtful.into_iter().for_each(prompt_gateway);
        thread::sleep(GATEWAY_RESPONSE_TIME);
        interfaces = netdev::interfaces().collect();
    }

    let mut reading = Reading { own: addresses.iter().map(if_addrs::Interface::ip).collect(), ..Reading::default() };
    for interface in &interfaces {
        let Some(link) = to_link(interface) else { continue };
        if link.router == Router::Absent && leads_inward(&interface.name) {
            reading.bridges.extend(link.addresses);
        } else if interface.is_running() {
            if link.router == Router::Unreadable {
                prompt_gateway(interface);
            }
            reading.links.push(link);
        } else {
            reading.down.extend(link.addresses);
        }
    }

    // netdev reports no errors, and leaves out what it cannot read. That must not lock out the nodes of a link.
    let is_listed = |ip: IpAddr| interfaces.iter().any(|interface| interface.ip_addrs().contains(&ip));
    reading.links.extend(addresses.iter().filter(|address| !is_listed(address.ip())).filter_map(to_plain_link));
    // netdev's order is random.
    reading.links.sort_by_key(|link| link.addresses[0]);
    reading.down.sort();
    reading.bridges.sort();
    Some(reading)
}

/// Returns whether a link has a router that is new, and may be read correctly in a moment.
fn has_doubtful_router(interface: &Interface, previous: &[Link]) -> bool {
    let Some(link) = to_link(interface).filter(|_| interface.is_running()) else { return false };
    // netdev has the MAC address of the IPv6 gateway, which may be another device, until the IPv4 one has responded.
    let has_two =
        interface.gateway.as_ref().is_some_and(|gateway| !gateway.ipv4.is_empty() && !gateway.ipv6.is_empty());
    match link.router {
        Router::Absent => false,
        Router::Unreadable => !previous.iter().any(|old| old.addresses[0] == link.addresses[0]),
        Router::Known(_) => has_two && !previous.iter().any(|old| old.router == link.router),
    }
}

/// Returns whether an interface is a bridge whose ports all lead to containers and virtual machines. Only Linux tells.
pub(in crate::node) fn leads_inward(interface: &str) -> bool {
    is_inward_bridge(&Path::new("/sys/class/net").join(interface))
}

fn is_inward_bridge(interface_dir: &Path) -> bool {
    // A network card has a `device`. A VLAN, bond or overlay has a type, which the port of a container lacks.
    let is_inward = |port: &Path| {
        !port.join("device").exists()
            && fs::read_to_string(port.join("uevent")).is_ok_and(|facts| !facts.contains("DEVTYPE="))
    };
    let Ok(mut ports) = fs::read_dir(interface_dir.join("brif")) else { return false };
    ports.all(|port| port.is_ok_and(|port| is_inward(&interface_dir.with_file_name(port.file_name()))))
}

fn to_link(interface: &Interface) -> Option<Link> {
    if !interface.is_up() || !interface.is_broadcast() || interface.is_point_to_point() {
        return None;
    }
    let (router, route) = match &interface.gateway {
        None => (Router::Absent, Route::None),
        Some(gateway) if interface.default => (Router::from_mac(gateway.mac_addr), Route::Default),
        Some(gateway) => (Router::from_mac(gateway.mac_addr), Route::Gateway),
    };
    let mut addresses = interface.ip_addrs_with_prefix();
    let gateway = interface.gateway.as_ref().and_then(|gateway| gateway.ipv4.first().copied());
    addresses.sort_by_key(|address| !gateway.is_some_and(|gateway| address.contains(&IpAddr::V4(gateway))));
    Link::new(addresses, router, route)
}

fn to_plain_link(interface: &if_addrs::Interface) -> Option<Link> {
    if !interface.is_oper_up() || interface.is_p2p {
        return None;
    }
    let prefix_len = match &interface.addr {
        IfAddr::V4(address) => address.prefixlen,
        IfAddr::V6(address) => address.prefixlen,
    };
    Link::new(vec![IpNet::new(interface.ip(), prefix_len).ok()?], Router::Absent, Route::None)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_that_macos_reports_for_every_neighbor_is_unreadable() {
        assert_eq!(Router::from_mac(MacAddr::new(2, 0, 0, 0, 0, 0)), Router::Unreadable);
        assert!(Router::from_mac(MacAddr::new(2, 0, 0, 0, 0, 1)).digest().is_some());
    }

    #[test]
    fn bridge_is_part_of_this_machine_only_if_all_its_ports_are() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let write = |path: &str, text: &str| {
            let path = dir.path().join(path);
            fs::create_dir_all(path.parent().expect("the path has a parent")).expect("the directory is writable");
            fs::write(path, text).expect("the directory is writable");
        };
        write("veth0/uevent", "INTERFACE=veth0\n");
        write("eth0/uevent", "INTERFACE=eth0\n");
        write("eth0/device", "");
        write("eth0.7/uevent", "DEVTYPE=vlan\n");
        for (bridge, ports, expected) in [
            ("docker0", &["veth0"][..], true),
            ("br0", &["veth0", "eth0"], false),
            ("br7", &["veth0", "eth0.7"], false),
            ("unlisted", &[], false),
        ] {
            for port in ports {
                write(&format!("{bridge}/brif/{port}"), "");
            }
            assert_eq!(is_inward_bridge(&dir.path().join(bridge)), expected, "{bridge}");
        }
    }
}
