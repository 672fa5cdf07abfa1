//! Monitors the IP addresses of this machine.
//!
//! The interfaces are polled every second. if-watch is not sufficient, because it only reports address changes, and on
//! Linux an interface keeps its IPv4 addresses when it goes down.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use tokio::time::{Instant, Interval};

use crate::{dht::leads_to_other_machines, node::timing::delaying_interval};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a removed address is remembered. litep2p keeps reporting the first address that it observed, even after
/// that address has changed.
const FORMER_ADDRESS_TTL: Duration = Duration::from_mins(10);

/// The addresses of all interfaces that are up, as far as they lead to other machines.
pub(super) struct InterfaceMonitor {
    /// Maps each usable address to the name of its interface.
    up: BTreeMap<IpAddr, String>,
    /// Former addresses, and when they were last usable.
    former: BTreeMap<IpAddr, Instant>,
    timer: Interval,
}

/// An address that became usable or unusable.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::node) struct InterfaceChange {
    pub(in crate::node) address: IpAddr,
    pub(in crate::node) interface: String,
    pub(in crate::node) is_up: bool,
}

impl InterfaceMonitor {
    /// Returns `None` if the operating system does not list its interfaces. That does not imply that they are down.
    pub(super) fn new() -> Option<Self> {
        Some(Self { up: read_usable_addresses()?, former: BTreeMap::new(), timer: delaying_interval(CHECK_INTERVAL) })
    }

    /// Waits until at least one address has been added or removed.
    pub(super) async fn next_changes(&mut self) -> Vec<InterfaceChange> {
        loop {
            self.timer.tick().await;
            let Some(current) = read_usable_addresses() else { continue };
            let changes = self.update(current);
            if !changes.is_empty() {
                return changes;
            }
        }
    }

    /// Returns whether no interface is up.
    pub(super) fn is_offline(&self) -> bool {
        self.up.is_empty()
    }

    pub(super) fn has_ipv4(&self) -> bool {
        self.up.keys().any(IpAddr::is_ipv4)
    }

    /// Returns whether this machine has an address, or had it a few minutes ago.
    pub(super) fn has_or_had(&self, address: IpAddr) -> bool {
        self.up.contains_key(&address) || self.former.get(&address).is_some_and(|at| at.elapsed() < FORMER_ADDRESS_TTL)
    }

    /// Replaces the set of usable addresses. Returns the removals, followed by the additions.
    fn update(&mut self, current: BTreeMap<IpAddr, String>) -> Vec<InterfaceChange> {
        let previous = std::mem::replace(&mut self.up, current);
        self.former.retain(|_, removed_at| removed_at.elapsed() < FORMER_ADDRESS_TTL);

        let mut changes = Vec::new();
        for (&address, interface) in &previous {
            if !self.up.contains_key(&address) {
                self.former.insert(address, Instant::now());
                changes.push(InterfaceChange { address, interface: interface.clone(), is_up: false });
            }
        }
        for (&address, interface) in &self.up {
            if !previous.contains_key(&address) {
                changes.push(InterfaceChange { address, interface: interface.clone(), is_up: true });
            }
        }
        changes
    }
}

/// Returns the usable addresses with their interface names, or `None` if the interfaces cannot be listed.
fn read_usable_addresses() -> Option<BTreeMap<IpAddr, String>> {
    let interfaces = if_addrs::get_if_addrs().ok()?;
    Some(interfaces.into_iter().filter(is_usable).map(|interface| (interface.ip(), interface.name)).collect())
}

fn is_usable(interface: &if_addrs::Interface) -> bool {
    interface.is_oper_up() && leads_to_other_machines(interface.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn changed_addresses_are_reported_once() {
        let lan = |ips: &[[u8; 4]]| -> BTreeMap<_, _> {
            ips.iter().map(|ip| (IpAddr::from(*ip), "lan".to_owned())).collect()
        };
        let change = |ip: [u8; 4], is_up| InterfaceChange { address: ip.into(), interface: "lan".to_owned(), is_up };
        let mut interfaces = InterfaceMonitor {
            up: lan(&[[10, 0, 0, 1], [10, 0, 0, 2]]),
            former: BTreeMap::new(),
            timer: delaying_interval(CHECK_INTERVAL),
        };

        let moved = lan(&[[10, 0, 0, 2], [10, 0, 0, 3]]);
        assert_eq!(interfaces.update(moved.clone()), [change([10, 0, 0, 1], false), change([10, 0, 0, 3], true)]);
        assert_eq!(interfaces.update(moved), []);

        interfaces.update(lan(&[]));
        assert!(interfaces.is_offline());
        assert!(interfaces.has_or_had([10, 0, 0, 1].into()));
        assert!(!interfaces.has_or_had([10, 0, 0, 4].into()));
    }
}
