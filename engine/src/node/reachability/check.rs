//! Decides which server to ask about which address, and turns the responses into verdicts.

use libp2p::swarm::ConnectionId;

use super::protocol::Response;
use crate::{
    dht::{AddressScope, Multiaddr, PeerId},
    event::{AddressCheck, Reachability, UncheckedReason},
    node::transport,
};

/// The limit on servers that are asked about one address.
const MAX_SERVERS_PER_ADDRESS: usize = 4;
/// The number of failed dials that ends the check of an address. A single one could be the server's fault.
const CONCLUSIVE_FAILURES: usize = 2;

/// A connection on which a peer offers AutoNAT.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) peer: PeerId,
    pub(super) connection: ConnectionId,
    pub(super) address: Multiaddr,
}

/// A request that is waiting for its response.
#[derive(Clone)]
pub(super) struct DialBackRequest {
    pub(super) server: Server,
    pub(super) address: Multiaddr,
    pub(super) nonce: u64,
    /// The connection on which the nonce has arrived.
    pub(super) dial_back: Option<ConnectionId>,
}

/// One check of all addresses.
pub(super) struct Check {
    addresses: Vec<AddressProgress>,
    requests: Vec<DialBackRequest>,
}

struct AddressProgress {
    check: AddressCheck,
    asked: Vec<PeerId>,
    failures: usize,
}

impl AddressProgress {
    fn needs_request(&self) -> bool {
        self.check.result != Reachability::Reachable
            && self.failures < CONCLUSIVE_FAILURES
            && self.asked.len() < MAX_SERVERS_PER_ADDRESS
    }

    /// Returns whether a server can judge the address. One on the local network cannot tell whether a public address is
    /// reachable from outside, and a public one cannot dial a private address.
    fn can_ask(&self, server: &Server) -> bool {
        let scope = AddressScope::from_peer_address(&self.check.address);
        AddressScope::from_peer_address(&server.address) == scope && !self.asked.contains(&server.peer)
    }
}

impl Check {
    pub(super) fn new(addresses: &[Multiaddr]) -> Self {
        let new_progress = |address: &Multiaddr| AddressProgress {
            check: AddressCheck {
                address: address.clone(),
                result: Reachability::NotChecked,
                why: Some(UncheckedReason::NoServer),
            },
            asked: Vec::new(),
            failures: 0,
        };
        Self { addresses: addresses.iter().map(new_progress).collect(), requests: Vec::new() }
    }

    /// Returns the requests to send now.
    ///
    /// Each server gets one request at a time, because go-libp2p would use one dial-back connection for all of them.
    pub(super) fn next_requests(&mut self, servers: &[Server]) -> Vec<DialBackRequest> {
        let first_new = self.requests.len();
        for progress in self.addresses.iter_mut().filter(|progress| progress.needs_request()) {
            let address = progress.check.address.clone();
            if self.requests.iter().any(|request| request.address == address) {
                continue;
            }

            let is_idle = |server: &&Server| !self.requests.iter().any(|request| request.server.peer == server.peer);
            let candidates = servers.iter().filter(|server| progress.can_ask(server)).filter(is_idle);
            // A server that is connected over IPv6 can certainly dial an IPv6 address.
            if let Some(server) = candidates.min_by_key(|server| is_ipv6(&server.address) != is_ipv6(&address)) {
                progress.asked.push(server.peer);
                self.requests.push(DialBackRequest {
                    server: server.clone(),
                    address,
                    nonce: fastrand::u64(1..),
                    dial_back: None,
                });
            }
        }
        self.requests[first_new..].to_vec()
    }

    /// Records the arrival of a nonce. Returns whether it belongs to a request.
    pub(super) fn on_dial_back(&mut self, nonce: u64, connection: ConnectionId) -> bool {
        let is_match =
            |request: &&mut DialBackRequest| request.nonce == nonce && request.server.connection != connection;
        let Some(request) = self.requests.iter_mut().find(is_match) else { return false };
        request.dial_back = Some(connection);
        true
    }

    /// Ends a request, and returns it.
    pub(super) fn on_response(&mut self, nonce: u64, response: Response) -> Option<DialBackRequest> {
        let index = self.requests.iter().position(|request| request.nonce == nonce)?;
        let request = self.requests.remove(index);
        let progress = self.addresses.iter_mut().find(|progress| progress.check.address == request.address)?;

        let (result, why) = match response {
            _ if request.dial_back.is_some() => (Reachability::Reachable, None),
            Response::DialFailed => (Reachability::NotReachable, None),
            Response::Refused => (Reachability::NotChecked, Some(UncheckedReason::Refused)),
            Response::Rejected => (Reachability::NotChecked, Some(UncheckedReason::Busy)),
            Response::Inconclusive => (Reachability::NotChecked, Some(UncheckedReason::NoResponse)),
        };
        progress.failures += usize::from(result == Reachability::NotReachable);
        if result <= progress.check.result {
            progress.check.result = result;
            progress.check.why = why;
        }
        Some(request)
    }

    pub(super) fn is_finished(&self) -> bool {
        self.requests.is_empty()
    }

    pub(super) fn into_results(self) -> Vec<AddressCheck> {
        self.addresses.into_iter().map(|progress| progress.check).collect()
    }
}

fn is_ipv6(address: &Multiaddr) -> bool {
    transport::ip_address(address).is_some_and(|ip| ip.is_ipv6())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn servers(ip: &str, count: usize) -> Vec<Server> {
        let address: Multiaddr = format!("/ip4/{ip}/tcp/1").parse().expect("valid multiaddr");
        let server = |id| Server {
            peer: PeerId::random(),
            connection: ConnectionId::new_unchecked(id),
            address: address.clone(),
        };
        (0..count).map(server).collect()
    }

    /// Checks a public address. `None` stands for a dial-back.
    fn check(servers: &[Server], responses: &[Option<Response>]) -> (Reachability, Option<UncheckedReason>) {
        let mut check = Check::new(&["/ip4/8.8.8.8/tcp/1".parse().expect("valid multiaddr")]);
        for response in responses {
            let nonce = check.next_requests(servers)[0].nonce;
            if response.is_none() {
                assert!(check.on_dial_back(nonce, ConnectionId::new_unchecked(99)));
            }
            check.on_response(nonce, response.unwrap_or(Response::Inconclusive));
        }
        assert!(check.next_requests(servers).is_empty(), "no further server should be asked");
        let result = check.into_results().remove(0);
        (result.result, result.why)
    }

    #[test]
    fn only_a_dial_back_proves_reachability() {
        let servers = servers("9.9.9.9", 9);
        let failed = Some(Response::DialFailed);
        let refused = Some(Response::Refused);
        assert_eq!(check(&servers, &[failed, None]), (Reachability::Reachable, None));
        assert_eq!(check(&servers, &[failed, refused, failed]), (Reachability::NotReachable, None));
        assert_eq!(check(&servers, &[refused; 4]), (Reachability::NotChecked, Some(UncheckedReason::Refused)));
        assert_eq!(
            check(&servers[..1], &[Some(Response::Inconclusive)]),
            (Reachability::NotChecked, Some(UncheckedReason::NoResponse))
        );
    }

    #[test]
    fn local_server_is_not_asked_about_public_address() {
        assert_eq!(check(&servers("192.168.1.5", 1), &[]), (Reachability::NotChecked, Some(UncheckedReason::NoServer)));
    }
}
