//! Facts about this machine's network interfaces, which all nodes of the process share.

use std::{
    collections::HashSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket},
    time::Duration,
};

use if_addrs::IfAddr;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::dht::leads_to_other_machines;

/// How long the list of addresses is reused. Reading it takes several system calls, and every dial needs it.
const CACHE_TTL: Duration = Duration::from_secs(1);
/// The port for datagrams that no program is meant to read.
pub(super) const DISCARD_PORT: u16 = 9;

struct AddressCache {
    read_at: Instant,
    addresses: HashSet<IpAddr>,
}

/// Returns whether `address` belongs to this machine. This includes interfaces that are down or idle, such as Docker's
/// bridge while no container is running.
pub(in crate::node) fn has_address(address: IpAddr) -> bool {
    static CACHE: Mutex<Option<AddressCache>> = Mutex::new(None);

    if address.is_loopback() {
        return true;
    }

    let mut cache = CACHE.lock();
    if cache.as_ref().is_none_or(|cache| cache.read_at.elapsed() >= CACHE_TTL) {
        let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
        let addresses = interfaces.iter().map(if_addrs::Interface::ip).collect();
        *cache = Some(AddressCache { read_at: Instant::now(), addresses });
    }
    cache.as_ref().is_some_and(|cache| cache.addresses.contains(&address))
}

/// Returns whether `address` is in the subnet of one of this machine's interfaces.
pub(in crate::node) fn is_in_own_subnet(address: IpAddr) -> bool {
    if_addrs::get_if_addrs().unwrap_or_default().iter().any(|interface| match (&interface.addr, address) {
        // The netmask is unknown.
        (IfAddr::V4(own), _) if own.netmask.is_unspecified() => false,
        (IfAddr::V6(own), _) if own.netmask.is_unspecified() => false,
        (IfAddr::V4(own), IpAddr::V4(address)) => own.ip & own.netmask == address & own.netmask,
        (IfAddr::V6(own), IpAddr::V6(address)) => own.ip & own.netmask == address & own.netmask,
        _ => false,
    })
}

/// Asks the operating system which local address it would use to reach `remote`. No packet is sent.
pub(in crate::node) fn source_address_for(remote: IpAddr) -> Option<IpAddr> {
    let unspecified = if remote.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { IpAddr::from(Ipv6Addr::UNSPECIFIED) };
    let socket = UdpSocket::bind((unspecified, 0)).ok()?;
    socket.connect((remote, DISCARD_PORT)).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

pub(in crate::node) fn has_route_to(remote: IpAddr) -> bool {
    source_address_for(remote).is_some()
}

/// Returns whether this machine can reach other machines over IPv6, but not over IPv4.
pub(in crate::node) fn has_only_ipv6() -> bool {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let is_routable = |found: &&if_addrs::Interface| leads_to_other_machines(found.ip()) && !found.is_link_local();
    let mut routable = interfaces.iter().filter(is_routable).peekable();
    routable.peek().is_some() && routable.all(|interface| interface.ip().is_ipv6())
}

/// Returns whether the process runs in the WSL 2 virtual machine, which is behind its own router. The kernel release
/// is the only way to tell.
pub(in crate::node) fn is_wsl() -> bool {
    std::fs::read_to_string("/proc/sys/kernel/osrelease").is_ok_and(|release| release.contains("microsoft-standard"))
}
