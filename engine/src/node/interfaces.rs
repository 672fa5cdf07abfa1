//! The addresses of this machine, and which are usable. On Linux an interface that goes down keeps its IPv4 addresses,
//! and if-watch reports only addresses, so the interfaces are read every second.

use std::{
    collections::{BTreeMap, HashSet},
    net::IpAddr,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::{Instant, Interval};

use super::timing::every;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a former address is remembered: litep2p reports the one that it saw first, also after a change.
const REMEMBERED: Duration = Duration::from_secs(10 * 60);

/// The addresses of interfaces that are up, without loopback and link-local IPv6, which libp2p cannot dial.
pub(super) struct Interfaces {
    /// Each address with the name of its interface.
    up: BTreeMap<IpAddr, String>,
    /// Former addresses, and when they were last usable.
    former: BTreeMap<IpAddr, Instant>,
    look: Interval,
}

/// An address that became usable or unusable.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct InterfaceChange {
    pub(super) address: IpAddr,
    pub(super) interface: String,
    pub(super) is_up: bool,
}

impl Interfaces {
    /// Reads the interfaces; none if the system does not report them, which does not mean that all are down.
    pub(super) fn new() -> Option<Self> {
        Some(Self { up: read()?, former: BTreeMap::new(), look: every(CHECK_INTERVAL) })
    }

    /// Waits for a change.
    pub(super) async fn next(&mut self) -> Vec<InterfaceChange> {
        loop {
            self.look.tick().await;
            let changes = read().map(|now| self.replace(now)).unwrap_or_default();
            if !changes.is_empty() {
                return changes;
            }
        }
    }

    /// Returns whether no interface is up.
    pub(super) fn is_offline(&self) -> bool {
        self.up.is_empty()
    }

    /// Returns whether this machine has an address, or had it a few minutes ago.
    pub(super) fn has_or_had(&self, address: IpAddr) -> bool {
        self.up.contains_key(&address) || self.former.get(&address).is_some_and(|at| at.elapsed() < REMEMBERED)
    }

    fn replace(&mut self, now: BTreeMap<IpAddr, String>) -> Vec<InterfaceChange> {
        let before = std::mem::replace(&mut self.up, now);
        self.former.retain(|_, at| at.elapsed() < REMEMBERED);
        self.former
            .extend(before.keys().filter(|address| !self.up.contains_key(*address)).map(|ip| (*ip, Instant::now())));
        let change = |(address, interface): (&IpAddr, &String), is_up| InterfaceChange {
            address: *address,
            interface: interface.clone(),
            is_up,
        };
        let gone = before.iter().filter(|(address, _)| !self.up.contains_key(*address)).map(|one| change(one, false));
        let new = self.up.iter().filter(|(address, _)| !before.contains_key(*address)).map(|one| change(one, true));
        gone.chain(new).collect()
    }
}

/// Returns whether this machine has an address, even on an interface that is down or idle, such as Docker's without a
/// container.
pub(super) fn has_address(address: IpAddr) -> bool {
    static ALL: Mutex<Option<(Instant, HashSet<IpAddr>)>> = Mutex::new(None);
    if address.is_loopback() {
        return true;
    }
    let mut all = ALL.lock();
    if all.as_ref().is_none_or(|(read, _)| read.elapsed() >= CHECK_INTERVAL) {
        let addresses = if_addrs::get_if_addrs().unwrap_or_default();
        *all = Some((Instant::now(), addresses.iter().map(if_addrs::Interface::ip).collect()));
    }
    all.as_ref().is_some_and(|(_, all)| all.contains(&address))
}

/// Returns whether this is the virtual machine of WSL 2, which is behind a router of its own. Only its kernel says so.
pub(super) fn is_in_wsl() -> bool {
    std::fs::read_to_string("/proc/sys/kernel/osrelease").is_ok_and(|release| release.contains("microsoft-standard"))
}

/// Reads the interfaces; none if the system does not report them.
fn read() -> Option<BTreeMap<IpAddr, String>> {
    let all = if_addrs::get_if_addrs().ok()?.into_iter();
    let usable =
        all.filter(|one| one.is_oper_up() && !one.is_loopback() && !(one.ip().is_ipv6() && one.is_link_local()));
    Some(usable.map(|one| (one.ip(), one.name)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn changed_addresses_are_reported_once() {
        let at = |all: &[[u8; 4]]| -> BTreeMap<_, _> {
            all.iter().map(|ip| (IpAddr::from(*ip), "lan".to_owned())).collect()
        };
        let (up, former) = (at(&[[10, 0, 0, 1], [10, 0, 0, 2]]), BTreeMap::new());
        let mut interfaces = Interfaces { up, former, look: every(CHECK_INTERVAL) };
        let change = |ip: [u8; 4], is_up| InterfaceChange { address: ip.into(), interface: "lan".to_owned(), is_up };
        let moved = at(&[[10, 0, 0, 2], [10, 0, 0, 3]]);
        assert_eq!(interfaces.replace(moved), [change([10, 0, 0, 1], false), change([10, 0, 0, 3], true)]);
        assert!(interfaces.replace(at(&[[10, 0, 0, 2], [10, 0, 0, 3]])).is_empty());
        interfaces.replace(at(&[]));
        assert!(interfaces.is_offline());
        assert!(interfaces.has_or_had([10, 0, 0, 1].into()) && !interfaces.has_or_had([10, 0, 0, 4].into()));
    }
}
