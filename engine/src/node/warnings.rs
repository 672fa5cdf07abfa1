//! Detects problems with the node's setup and warns about them, without repeating the same warning too often.

use std::{io, net::IpAddr, time::Duration};

use kadscope_tap::reason;
use tokio::time::Instant;

use super::{Node, interfaces, transport};
use crate::dht::{Direction, Event, Failure, Mode, Multiaddr, PeerId, Rpc, Warning, plain_error_message};

/// The minimum time between two warnings that the open file limit has been reached.
const FILE_SHORTAGE_WARNING_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Tracks which warnings have been emitted, and the observations that they depend on.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags belong to different warnings")]
pub(super) struct WarningState {
    has_warned_of_observed_address: bool,
    /// The last peer that looked up this node's own ID while the routing table contained no other peer.
    probed_by: Option<PeerId>,
    /// Whether the user has been told that `probed_by` ignores this node.
    has_warned_of_rejection: bool,
    /// Whether the user has been told that another process uses this node's identity.
    has_warned_of_twin: bool,
    /// Whether this node may have dialed itself, which is indistinguishable from a connection from a twin.
    pub(super) has_dialed_itself: bool,
    last_file_shortage_warning: Option<Instant>,
}

impl Node {
    pub(super) fn warn(&mut self, warning: Warning) {
        self.emit(Event::Notice { warning });
    }

    /// Warns once if a peer observes this server at an address on which it does not listen, as happens behind NAT.
    /// Peers still add such a server to their routing tables, and waste time dialing it once it has disconnected.
    pub(super) fn on_observed_address(&mut self, peer: PeerId, observed: &Multiaddr) {
        // A peer that has dialed this node can evidently reach it.
        let is_outbound = self.connected_peers.get(&peer).is_some_and(|reached| reached.direction == Direction::Out);
        let Some(ip) = transport::ip_address(observed) else { return };
        if !is_outbound || ip.is_loopback() {
            return;
        }

        // A demo network listens on a single address, so a peer that sees another one probably cannot reach it.
        let is_other_interface = self.config.is_demo() && interfaces::has_address(ip);
        // Outbound connections may use any local address, not just that of a listener.
        let is_local = self.interfaces.as_ref().is_some_and(|interfaces| interfaces.has_or_had(ip));
        let is_expected = self.listens_on_ip(ip) || (is_local && !is_other_interface);
        if is_expected || self.mode == Mode::Client || !self.config.external.is_empty() {
            return;
        }

        if !self.warnings.has_warned_of_observed_address {
            self.warnings.has_warned_of_observed_address = true;
            if is_other_interface {
                self.warn(Warning::SeenAtOtherInterface { by: peer, at: ip.to_string() });
            } else {
                self.warn(Warning::SeenElsewhere { by: peer, at: ip.to_string() });
            }
        }
    }

    fn listens_on_ip(&self, ip: IpAddr) -> bool {
        self.swarm.listeners().any(|listener| transport::ip_address(listener) == Some(ip))
    }

    /// Watches for requests for the peers closest to this node's own ID.
    ///
    /// Some implementations send such a request before they add a new peer to their routing table, and ignore the peer
    /// if its response is empty. rust-libp2p omits the requester from its response, so this node must know a third peer
    /// to pass the test.
    pub(super) fn on_inbound_request(&mut self, rpc: &Rpc) {
        if !rpc.is_about(&self.local_peer_id) {
            return;
        }

        let knows_no_other_peer =
            self.kad().kbuckets().all(|bucket| bucket.iter().all(|entry| *entry.node.key.preimage() == rpc.peer));
        self.warnings.probed_by = knows_no_other_peer.then_some(rpc.peer);
        if !knows_no_other_peer {
            self.warnings.has_warned_of_rejection = false;
        }
        self.warn_if_rejected();
    }

    /// Warns once if the peer that has probed this node is known to ignore peers that return an empty response.
    pub(super) fn warn_if_rejected(&mut self) {
        let Some(peer) = self.warnings.probed_by else { return };
        let checks_newcomers = self.connected_peers.get(&peer).is_some_and(|reached| reached.program.checks_new_peers);
        if checks_newcomers && !self.warnings.has_warned_of_rejection {
            self.warnings.has_warned_of_rejection = true;
            self.warn(Warning::ReturnsNoPeers(peer));
        }
    }

    /// Warns once about an inbound connection with this node's own identity, unless the node may have dialed itself.
    pub(super) fn on_incoming_refused(&mut self, remote: &Multiaddr) {
        let Some(ip) = transport::ip_address(remote) else { return };
        let is_dialing = self.swarm.network_info().connection_counters().num_pending_outgoing() > 0;
        let may_be_own_dial = self.listens_on_ip(ip) && (is_dialing || self.warnings.has_dialed_itself);
        if self.is_own_address(remote) || may_be_own_dial {
            return;
        }

        if !self.warnings.has_warned_of_twin {
            self.warnings.has_warned_of_twin = true;
            self.warn(Warning::Twin { at: ip.to_string() });
        }
    }

    /// Reports a listener error. At the open file limit, every attempt to accept a connection fails, so that error is
    /// reported at most once per hour.
    pub(super) fn on_listener_error(&mut self, error: &io::Error) {
        let reason = match reason::from_error_chain(error) {
            failure @ Failure::OpenFiles(_) => {
                if self
                    .warnings
                    .last_file_shortage_warning
                    .is_some_and(|last| last.elapsed() < FILE_SHORTAGE_WARNING_INTERVAL)
                {
                    return;
                }
                self.warnings.last_file_shortage_warning = Some(Instant::now());
                failure.to_string()
            }
            _ => plain_error_message(error),
        };
        self.warn(Warning::ListenerFailed(reason));
    }
}
