//! Schedules the queries that libp2p-mdns leaves out.
//!
//! It restarts its timer at any response, even one from another interface or another DHT. So a first query that is lost
//! is repeated late, and the nodes on an idle bridge can keep each other from ever querying the LAN.

use std::{collections::BTreeMap, net::Ipv4Addr, time::Duration};

use if_watch::Ipv4Net;
use tokio::time::Instant;

const FIRST_DELAY: Duration = Duration::from_secs(1);
/// A subnet is queried after this long without a query. It is half of the shortest TTL in use, that of js-libp2p, so
/// announcements are renewed before they expire.
const MAX_SILENCE: Duration = Duration::from_secs(60);
/// All nodes count the silence from the same query. A random delay lets one of them query first, so that the others
/// hear it and need not send their own, even if an access point holds multicast back.
const MAX_JITTER: Duration = Duration::from_secs(10);

/// The interfaces on which the group was joined, other than loopback, each with its next query.
#[derive(Default)]
pub(super) struct ExtraQueries(BTreeMap<Ipv4Addr, Interface>);

struct Interface {
    network: Ipv4Net,
    due: Instant,
    has_queried: bool,
}

impl Interface {
    fn postpone(&mut self, now: Instant) {
        self.due = now + MAX_SILENCE + MAX_JITTER.mul_f64(fastrand::f64());
    }
}

impl ExtraQueries {
    pub(super) fn add_interface(&mut self, network: Ipv4Net, now: Instant) {
        self.0.insert(network.addr(), Interface { network, due: now + FIRST_DELAY, has_queried: false });
    }

    pub(super) fn remove_interface(&mut self, address: Ipv4Addr) {
        self.0.remove(&address);
    }

    pub(super) fn interfaces(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.0.keys().copied()
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.0.values().map(|interface| interface.due).min()
    }

    /// Postpones the next query on the sender's subnet, unless it is the first. A machine hears its own queries even if
    /// the network has lost them, so the first is always sent.
    pub(super) fn on_query_heard(&mut self, sender: Ipv4Addr, now: Instant) {
        for interface in self.0.values_mut() {
            if interface.has_queried && interface.network.contains(&sender) {
                interface.postpone(now);
            }
        }
    }

    /// Returns the interfaces to query on now.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Ipv4Addr> {
        let mut addresses = Vec::new();
        for interface in self.0.values_mut().filter(|interface| interface.due <= now) {
            interface.has_queried = true;
            interface.postpone(now);
            addresses.push(interface.network.addr());
        }
        addresses
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::MDNS_QUERY_INTERVALS;

    #[test]
    fn after_the_first_query_only_a_silent_subnet_is_queried() {
        let lan = Ipv4Addr::new(10, 0, 0, 1);
        let bridge = Ipv4Addr::new(172, 17, 0, 1);
        let mut now = Instant::now();
        let mut queries = ExtraQueries::default();
        for address in [lan, bridge] {
            queries.add_interface(Ipv4Net::new_assert(address, 24), now);
            queries.on_query_heard(address, now);
        }
        now += FIRST_DELAY;
        assert_eq!(queries.take_due(now), [lan, bridge]);

        let mut due = Vec::new();
        for _ in 0..10 {
            now += MDNS_QUERY_INTERVALS.start;
            due.extend(queries.take_due(now));
            queries.on_query_heard(Ipv4Addr::new(172, 17, 0, 2), now);
        }
        assert_eq!(due, [lan, lan]);
    }
}
