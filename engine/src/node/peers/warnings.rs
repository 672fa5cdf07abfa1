//! Warns once about each problem with this node's setup that the behavior of peers reveals.

use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

use libp2p::swarm::{DialError, ListenError};

use super::Peers;
use crate::{
    dht::{Direction, Failure, Mode, Multiaddr, PeerId, Rpc},
    event::Warning,
    node::{
        context::Context,
        host::interfaces,
        listeners::{Listeners, is_own_address, listens_on_ip},
        transport,
    },
};

/// The listening side of a handshake may end this long after the dialing side.
const MAX_HANDSHAKE_LAG: Duration = Duration::from_secs(3);

/// Tracks which warnings have been emitted, and the observations that they depend on.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags belong to different warnings")]
pub(super) struct WarningState {
    has_warned_of_observed_address: bool,
    /// That warning, if it arose without an observer. A demo node dials `--peer` before the user can observe it.
    deferred: Option<Box<Warning>>,
    /// The last peer that looked up this node's own ID while the routing table contained no other peer.
    probed_by: Option<PeerId>,
    /// Whether the user has been told that `probed_by` ignores this node.
    has_warned_of_rejection: bool,
    /// Whether the user has been told that another process uses this node's identity.
    has_warned_of_twin: bool,
    /// When a dial last completed a handshake. One of its addresses may have led to this node itself, which looks like
    /// a connection from a twin.
    last_outbound_handshake: Option<Instant>,
    /// Whether the user has been told that the network may isolate its clients, or a neighbor has disproved it.
    is_isolation_settled: bool,
}

impl WarningState {
    pub(super) fn on_outbound_handshake(&mut self) {
        self.last_outbound_handshake = Some(Instant::now());
    }
}

impl Peers {
    /// Warns once if nothing on the local network seems to get through to this node.
    pub(super) fn check_isolation(&mut self, ctx: &mut Context, error: &DialError, failure: &Failure) {
        let DialError::Transport(attempts) = error else { return };
        let is_suspicious = matches!(failure, Failure::TimedOut | Failure::Unreachable)
            && attempts.iter().any(|(address, _)| self.is_unheard_neighbor(address));
        if is_suspicious && !std::mem::replace(&mut self.warnings.is_isolation_settled, true) {
            ctx.warn(Warning::MaybeIsolated);
        }
    }

    /// Rules out isolation if a peer on the local network has connected.
    pub(super) fn disprove_isolation(&mut self, address: &Multiaddr) {
        self.warnings.is_isolation_settled |= self.is_unheard_neighbor(address);
    }

    /// Returns whether `address` is in a local subnet in which mDNS has heard no other machine.
    fn is_unheard_neighbor(&self, address: &Multiaddr) -> bool {
        match (&self.mdns, transport::ip_address(address)) {
            (Some(mdns), Some(IpAddr::V4(ip))) => mdns.hears_nobody_near(ip),
            _ => false,
        }
    }

    /// Warns once if a peer observes this server at an address on which it does not listen, as happens behind NAT.
    /// Peers still add such a server to their routing tables, and waste time dialing it once it has disconnected.
    pub(super) fn on_observed_address(
        &mut self,
        ctx: &mut Context,
        listeners: &Listeners,
        peer: PeerId,
        observed: &Multiaddr,
    ) {
        // A peer that has dialed this node can evidently reach it.
        let is_outbound = self.connected.get(&peer).is_some_and(|connected| connected.direction == Direction::Out);
        let Some(ip) = transport::ip_address(observed) else { return };
        if !is_outbound || ip.is_loopback() {
            return;
        }

        // A demo network listens on a single address, so a peer that sees another one probably cannot reach it.
        let is_other_interface = ctx.config.policy.is_simulated && interfaces::has_address(ip);
        // Outbound connections may use any local address, not just that of a listener.
        let is_local = listeners.is_local_ip(ip);
        let is_expected = listens_on_ip(ctx, ip) || (is_local && !is_other_interface);
        if is_expected || ctx.mode() == Mode::Client || !ctx.config.external.is_empty() {
            return;
        }

        if !self.warnings.has_warned_of_observed_address {
            self.warnings.has_warned_of_observed_address = true;
            let warning = if is_other_interface {
                Warning::SeenAtOtherInterface { by: peer, at: ip.to_string() }
            } else {
                Warning::SeenElsewhere { by: peer, at: ip.to_string() }
            };
            if ctx.is_observed() {
                ctx.warn(warning);
            } else {
                self.warnings.deferred = Some(Box::new(warning));
            }
        }
    }

    /// Emits the warning that arose while no observer was attached, if there is one.
    pub(in crate::node) fn emit_deferred_warning(&mut self, ctx: &mut Context) {
        if let Some(warning) = self.warnings.deferred.take() {
            ctx.warn(*warning);
        }
    }

    /// Watches for requests for the peers closest to this node's own ID.
    ///
    /// Some implementations send such a request before they add a new peer to their routing table, and ignore the peer
    /// if its response is empty. rust-libp2p omits the requester from its response, so this node must know a third peer
    /// to pass the test.
    pub(in crate::node) fn on_inbound_request(&mut self, ctx: &mut Context, rpc: &Rpc) {
        if !rpc.is_about(&ctx.local_peer_id) {
            return;
        }

        let knows_no_other_peer =
            ctx.kad().kbuckets().all(|bucket| bucket.iter().all(|entry| *entry.node.key.preimage() == rpc.peer));
        self.warnings.probed_by = knows_no_other_peer.then_some(rpc.peer);
        if !knows_no_other_peer {
            self.warnings.has_warned_of_rejection = false;
        }
        self.warn_if_rejected(ctx);
    }

    /// Warns once if the peer that has probed this node is known to ignore peers that return an empty response.
    pub(super) fn warn_if_rejected(&mut self, ctx: &mut Context) {
        let Some(peer) = self.warnings.probed_by else { return };
        let checks_newcomers = self.connected.get(&peer).is_some_and(|connected| connected.quirks.checks_new_peers);
        if checks_newcomers && !self.warnings.has_warned_of_rejection {
            self.warnings.has_warned_of_rejection = true;
            ctx.warn(Warning::ReturnsNoPeers(peer));
        }
    }

    /// Warns about a failed incoming handshake, unless its cause was reported recently.
    pub(in crate::node) fn on_incoming_failed(&mut self, ctx: &mut Context, remote: &Multiaddr, error: &ListenError) {
        if let Some(warning) = self.diagnostics.on_incoming_error(remote, error) {
            ctx.warn(warning);
        }
    }

    /// Warns once about an inbound connection with this node's own identity, unless the node may have dialed itself.
    pub(in crate::node) fn on_incoming_refused(&mut self, ctx: &mut Context, remote: &Multiaddr) {
        let Some(ip) = transport::ip_address(remote) else { return };
        let is_dialing = ctx.swarm.network_info().connection_counters().num_pending_outgoing() > 0;
        let has_just_dialed =
            self.warnings.last_outbound_handshake.is_some_and(|end| end.elapsed() < MAX_HANDSHAKE_LAG);
        let may_be_own_dial = listens_on_ip(ctx, ip) && (is_dialing || has_just_dialed);
        if is_own_address(ctx, remote) || may_be_own_dial {
            return;
        }

        if !self.warnings.has_warned_of_twin {
            self.warnings.has_warned_of_twin = true;
            ctx.warn(ctx.config.twin_warning(ip));
        }
    }
}
