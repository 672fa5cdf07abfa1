//! The `dial` command and the handling of failed dials, including dials that lead back to this node.

use kadscope_tap::reason;
use libp2p::{
    multiaddr::Protocol,
    swarm::{ConnectionId, DialError, dial_opts::DialOpts},
};

use super::{Node, pending_dials::AwaitedDial, statistics::Statistic, transport};
use crate::{
    command::DialTarget,
    dht::{
        CommandReply, Failure, Multiaddr, NodeEvent, PeerId, Via, Way, describe_dial_failure, peer_id_from_address,
        short_id, strip_peer_id,
    },
};

impl Node {
    /// Dials an address, or a peer at all its known addresses.
    pub(super) fn dial(&mut self, command_id: u64, target: DialTarget) {
        let refusal = match &target {
            DialTarget::Address(address) => self.self_dial_failure(address),
            DialTarget::Peer(peer) => (*peer == self.local_peer_id).then_some(Failure::Ourselves),
        };
        if let Some(failure) = refusal {
            self.finish_command(command_id, dial_failure_answer(&failure));
            return;
        }

        if let Some(peer) = target.peer()
            && self.swarm.is_connected(&peer)
        {
            self.keep_dialed_peer(peer);
            self.finish_command(command_id, CommandReply::ok(format!("already connected to {}", short_id(&peer))));
            return;
        }

        let opts = match target {
            DialTarget::Address(address) => {
                if let Some(peer) = peer_id_from_address(&address) {
                    self.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
                }
                dial_options(address)
            }
            DialTarget::Peer(peer) => DialOpts::peer_id(peer).addresses(self.peer_addresses(peer)).build(),
        };
        let id = opts.connection_id();
        let peer = opts.get_peer_id();
        match (self.swarm.dial(opts), peer) {
            (Ok(()), _) => self.dials.insert(command_id, AwaitedDial::Own(id)),
            (Err(DialError::DialPeerConditionFalse(_)), Some(peer)) => {
                self.dials.insert(command_id, AwaitedDial::InProgress(peer));
            }
            (Err(error), _) => self.finish_command(command_id, dial_failure_answer(&self.classify_dial_error(&error))),
        }
    }

    pub(super) fn on_dial_failed(&mut self, id: ConnectionId, peer: Option<PeerId>, error: &DialError) {
        let failure = self.classify_dial_error(error);
        if matches!(failure, Failure::Ourselves | Failure::Twin) {
            // An apparent twin may be this node at an address that it does not know.
            self.warnings.has_dialed_itself = true;
        }

        for command_id in self.dials.resolve(id, peer) {
            let mut answer = dial_failure_answer(&failure);
            if let DialError::Transport(attempts) = error
                && let [(address, _)] = &**attempts
            {
                answer.text = format!("could not connect: {}", describe_dial_failure(address, &failure));
            }
            self.finish_command(command_id, answer);
        }

        self.schedule_redial_after_failure(id, peer, &failure);

        if let Some(peer) = peer
            && !matches!(error, DialError::DialPeerConditionFalse(_))
            && !self.swarm.is_connected(&peer)
        {
            if failure.was_tried() {
                self.report_statistic(|| Statistic::DialFailed { peer, failure: failure.clone() });
            }
            self.emit(NodeEvent::DialFailed { peer, failure: failure.clone() });
            self.evict_if_dead(peer, error, &failure);
        }
    }

    /// Converts a dial error to a [`Failure`].
    ///
    /// If the remote side has this node's identity at an address that is not known to be this node's, it is reported
    /// as a twin. It could also be this node itself, reached through an address that it does not know.
    pub(super) fn classify_dial_error(&self, error: &DialError) -> Failure {
        match error {
            DialError::LocalPeerId { address } if !self.is_own_address(address) => Failure::Twin,
            error => reason::from_dial_error(error),
        }
    }

    /// Returns the failure that a dial would end in if `address` is this node's own or contains its peer ID.
    pub(super) fn self_dial_failure(&self, address: &Multiaddr) -> Option<Failure> {
        if self.is_own_address(address) {
            return Some(Failure::Ourselves);
        }
        (peer_id_from_address(address) == Some(self.local_peer_id)).then_some(Failure::Twin)
    }

    /// Returns whether `address` is known to lead to one of this node's listeners.
    pub(super) fn is_own_address(&self, address: &Multiaddr) -> bool {
        let address = strip_peer_id(address.clone());
        if Way::from_address(&address) != Way::Spoken {
            return false;
        }

        self.swarm
            .listeners()
            .chain(self.swarm.external_addresses())
            .chain(&self.config.listen)
            .any(|own| reaches_listener(&address, &strip_peer_id(own.clone())))
    }
}

fn dial_failure_answer(failure: &Failure) -> CommandReply {
    CommandReply { failure: Some(failure.clone()), ..CommandReply::failed(format!("could not connect: {failure}")) }
}

/// Returns whether `address` equals `listener`, or is a loopback address with the port of a wildcard listener.
fn reaches_listener(address: &Multiaddr, listener: &Multiaddr) -> bool {
    let is_wildcard = transport::ip_address(listener).is_some_and(|ip| ip.is_unspecified());
    let has_same_port = address.iter().skip(1).eq(listener.iter().skip(1));
    address == listener || (is_wildcard && transport::is_loopback(address) && has_same_port)
}

/// Builds the options for dialing an address.
///
/// A DNS name without a peer ID is dialed from a new port. The name might resolve to this node, and a TCP connection
/// from the listening port to itself would only receive its own bytes.
pub(super) fn dial_options(address: Multiaddr) -> DialOpts {
    let is_dns_name = matches!(
        address.iter().next(),
        Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_))
    );
    match peer_id_from_address(&address) {
        None if is_dns_name => DialOpts::unknown_peer_id().address(address).allocate_new_port().build(),
        _ => DialOpts::from(address),
    }
}

/// Returns whether retrying the same address is pointless after this failure.
pub(super) fn is_permanent_failure(failure: &Failure) -> bool {
    matches!(failure, Failure::Ourselves | Failure::Twin | Failure::NoTransport(_) | Failure::LinkLocal)
}
