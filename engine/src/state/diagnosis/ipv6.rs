//! Recognizes a machine that has only IPv6 addresses, on which mDNS and IPv4 peers do not work.

use libp2p::multiaddr::Protocol;

use crate::{
    dht::{Failure, Multiaddr, leads_to_other_machines},
    event::Warning,
    state::{State, notices::NoticeKind},
};

const NO_MDNS_HINT: &str =
    "This machine has only IPv6 addresses, but mDNS needs IPv4. Use `dial` or --peer with an /ip6/ address";
const NO_ROUTE_HINT: &str = "This machine has only IPv6 addresses, so it cannot reach IPv4 peers. Use an /ip6/ address";

impl State {
    /// Explains why mDNS or IPv4 peers have failed, if the node has no IPv4 address other than loopback.
    ///
    /// The listen addresses alone prove nothing, because `--listen` may have left IPv4 out.
    pub fn explain_ipv6_only(&self) -> Option<&'static str> {
        let first_protocols = || self.listen_addresses.iter().filter_map(|address| address.iter().next());
        let has_ipv4 =
            first_protocols().any(|first| matches!(first, Protocol::Ip4(ip) if leads_to_other_machines(ip.into())));
        let has_ipv6 =
            first_protocols().any(|first| matches!(first, Protocol::Ip6(ip) if leads_to_other_machines(ip.into())));
        if has_ipv4 || !has_ipv6 {
            return None;
        }

        if self.has_unroutable_ipv4_peer() {
            Some(NO_ROUTE_HINT)
        } else {
            (self.session.mdns && self.mdns.interfaces.is_empty()).then_some(NO_MDNS_HINT)
        }
    }

    fn has_unroutable_ipv4_peer(&self) -> bool {
        let is_ipv4 = |address: &Multiaddr| matches!(address.iter().next(), Some(Protocol::Ip4(_) | Protocol::Dns4(_)));
        let is_bootstrap_failure = |notice: &NoticeKind| matches!(notice, NoticeKind::Warning(Warning::PeerNotReached { address, failure: Failure::Unreachable }) if is_ipv4(address));
        self.notices.newest_first().any(|notice| is_bootstrap_failure(&notice.kind))
            || self
                .peers
                .filter_candidates()
                .any(|peer| peer.last_failure == Some(Failure::Unreachable) && peer.addresses.iter().all(is_ipv4))
    }
}
