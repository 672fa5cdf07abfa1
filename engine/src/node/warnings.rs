//! Warnings, and those of them that are given only once, or only now and then.

use std::{io, time::Duration};

use kadscope_tap::reason;
use tokio::time::Instant;

use super::{Node, interfaces, transport};
use crate::dht::{Direction, Event, Failure, Mode, Multiaddr, PeerId, Rpc, Warning, in_words};

/// Time until another shortage of files is reported.
const SHORTAGE_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Which warnings were given, and what decides on them.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they belong to different warnings")]
pub(super) struct Warned {
    /// Others see this node at an address where it does not listen.
    is_seen_elsewhere: bool,
    /// The last peer that queried for this node's own ID while the routing table contained no other peer.
    checked_by: Option<PeerId>,
    /// That peer ignores this node.
    is_rejected: bool,
    /// Another program has this node's identity.
    has_twin: bool,
    /// Whether this node may have dialed itself, which looks like a twin.
    pub(super) has_dialed_itself: bool,
    /// When the last warning was given that no file is left for a connection.
    short_of_files: Option<Instant>,
}

impl Node {
    pub(super) fn warn(&mut self, warning: Warning) {
        self.say(Event::Notice { warning });
    }

    /// Handles the address at which a peer sees this node. It counts only if this node opened the connection: a peer
    /// that dialed this node can reach it.
    ///
    /// Behind a router, that is an address where it does not listen. Peers add a server to their routing tables anyway,
    /// and lose time on it once its connections have closed.
    pub(super) fn note_seen(&mut self, by: PeerId, at: &Multiaddr) {
        let is_dialed = self.reached.get(&by).is_some_and(|reached| reached.direction == Direction::Out);
        let Some(ip) = transport::ip_of(at).filter(|ip| is_dialed && !ip.is_loopback()) else { return };
        // A demo network listens on a single address, so a peer that sees another one probably cannot reach it.
        let is_other_interface = self.config.is_demo() && interfaces::has_address(ip);
        // connections need not leave from the address of a listener
        let is_ours = self.swarm.listeners().any(|ours| transport::ip_of(ours) == Some(ip))
            || !is_other_interface && self.interfaces.as_ref().is_some_and(|interfaces| interfaces.has_or_had(ip));
        if is_ours || self.mode == Mode::Client || !self.config.external.is_empty() {
            return;
        }
        if !std::mem::replace(&mut self.warned.is_seen_elsewhere, true) {
            let at = ip.to_string();
            if is_other_interface {
                self.warn(Warning::SeenAtOtherInterface { by, at });
            } else {
                self.warn(Warning::SeenElsewhere { by, at });
            }
        }
    }

    /// Handles a request for the peers closest to this node's own id. Some programs send it before they add a newcomer
    /// to their routing table, and ignore the newcomer if it returns no peers. (rust-libp2p leaves the requester out of
    /// its response, so this node must know a third peer.)
    pub(super) fn note_check(&mut self, rpc: &Rpc) {
        if !rpc.is_about(&self.me) {
            return;
        }
        let contains_only =
            self.kad().kbuckets().all(|bucket| bucket.iter().all(|entry| *entry.node.key.preimage() == rpc.peer));
        self.warned.checked_by = contains_only.then_some(rpc.peer);
        if !contains_only {
            self.warned.is_rejected = false;
        }
        self.warn_of_check();
    }

    /// Warns once if the peer that sent such a request is known to ignore newcomers that return no peers.
    pub(super) fn warn_of_check(&mut self) {
        let Some(by) = self.warned.checked_by else { return };
        if !self.warned.is_rejected && self.reached.get(&by).is_some_and(|reached| reached.program.checks_newcomers) {
            self.warned.is_rejected = true;
            self.warn(Warning::ReturnsNoPeers(by));
        }
    }

    /// Handles a refused connection from a peer with this node's identity, unless this node may have dialed itself.
    pub(super) fn on_incoming_refused(&mut self, from: &Multiaddr) {
        let Some(at) = transport::ip_of(from) else { return };
        let is_here = self.swarm.listeners().any(|ours| transport::ip_of(ours) == Some(at));
        let dials = self.swarm.network_info().connection_counters().num_pending_outgoing();
        if self.is_ours(from) || is_here && (dials > 0 || self.warned.has_dialed_itself) {
            return; // may be this node itself
        }
        if !std::mem::replace(&mut self.warned.has_twin, true) {
            self.warn(Warning::Twin { at: at.to_string() });
        }
    }

    /// Reports an error of a listener. While no file is left, each attempt to accept a connection fails: that is reported
    /// once per hour.
    pub(super) fn on_listener_error(&mut self, error: &io::Error) {
        let reason = match reason::of_chain(error) {
            failure @ Failure::OpenFiles(_) => {
                if self.warned.short_of_files.is_some_and(|last| last.elapsed() < SHORTAGE_INTERVAL) {
                    return;
                }
                self.warned.short_of_files = Some(Instant::now());
                failure.to_string()
            }
            _ => in_words(error),
        };
        self.warn(Warning::ListenerFailed(reason));
    }
}
