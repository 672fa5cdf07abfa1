//! The `dial` command and the handling of failed dials, including dials that lead back to this node.

use std::ops::ControlFlow;

use kadscope_tap::reason;
use libp2p::swarm::{
    ConnectionId, DialError,
    dial_opts::{DialOpts, PeerCondition},
};
use tokio::sync::oneshot;
use tracing::{debug, field, info};

use super::{
    Peers,
    homes::explain_homes,
    pending_dials::{AwaitedDial, DialWaiter},
};
use crate::{
    command::DialTarget,
    dht::{ChangeCause, Failure, Multiaddr, NodeEvent, PeerId, Via, peer_id_from_address, strip_peer_id},
    event::{CommandId, CommandReply, describe_dial_failure},
    format::Message,
    node::{
        context::{Context, Handled},
        listeners::{Listeners, has_reached_itself, is_own_address},
        log_target,
        routing::Routing,
        statistics::Statistic,
        transport,
    },
};

impl Peers {
    /// Runs the `dial` command. Continues with the peer if it is given by its ID alone, and has yet to be searched for.
    pub(in crate::node) fn dial(
        &mut self,
        ctx: &mut Context,
        routing: &mut Routing,
        command_id: CommandId,
        target: DialTarget,
    ) -> ControlFlow<Handled, PeerId> {
        let refusal = match &target {
            DialTarget::Address(address) => self_dial_failure(ctx, address),
            DialTarget::Peer(peer) => (*peer == ctx.local_peer_id).then_some(Failure::Ourselves),
        };
        if let Some(failure) = refusal {
            return ControlFlow::Break(dial_failure_reply(&failure).into());
        }

        if let Some(peer) = target.peer()
            && let Some(connected) = self.connected.get_mut(&peer)
        {
            if let Some(addresses) = connected.forgotten_addresses.take() {
                routing.add_peer(ctx, &peer, &addresses, ChangeCause::Added);
                routing.flush(ctx);
            }
            self.keep_dialed_peer(ctx, peer);
            let answer = CommandReply::ok(Message::from("already connected to ") + peer);
            return ControlFlow::Break(explain_homes(ctx, peer, answer).into());
        }

        let address = match target {
            DialTarget::Address(address) => address,
            DialTarget::Peer(peer) => return ControlFlow::Continue(peer),
        };
        info!(target: log_target::DIAL, node = %ctx.local_peer_id, address = address.to_string(), "dialing for a command");
        if let Some(peer) = peer_id_from_address(&address) {
            ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
        }
        self.start_dial(ctx, DialWaiter::Command(command_id), dial_options(address));
        ControlFlow::Break(Handled::Running)
    }

    /// Dials some addresses of a peer that a `dial` command is searching for.
    pub(in crate::node) fn dial_for_search(
        &mut self,
        ctx: &mut Context,
        peer: PeerId,
        addresses: Vec<Multiaddr>,
        reply_tx: oneshot::Sender<CommandReply>,
    ) {
        let waiter = DialWaiter::Search(peer, reply_tx);
        if ctx.swarm.is_connected(&peer) {
            self.keep_dialed_peer(ctx, peer);
            let answer = explain_homes(ctx, peer, CommandReply::ok(Message::from("connected to ") + peer));
            waiter.finish(ctx, answer);
            return;
        }

        info!(target: log_target::DIAL, node = %ctx.local_peer_id, %peer, "dialing for a command");
        // A dial that is already running may lack these addresses.
        let opts = DialOpts::peer_id(peer).condition(PeerCondition::Disconnected).addresses(addresses).build();
        self.start_dial(ctx, waiter, opts);
    }

    fn start_dial(&mut self, ctx: &mut Context, waiter: DialWaiter, opts: DialOpts) {
        let id = opts.connection_id();
        let peer = opts.get_peer_id();
        match (ctx.swarm.dial(opts), peer) {
            (Ok(()), _) => self.pending_dials.insert(waiter, AwaitedDial::Own(id)),
            (Err(DialError::DialPeerConditionFalse(_)), Some(peer)) => {
                self.pending_dials.insert(waiter, AwaitedDial::InProgress(peer));
            }
            (Err(error), _) => {
                let failure = classify_dial_error(ctx, &error);
                waiter.finish(ctx, dial_failure_reply(&failure));
            }
        }
    }

    pub(in crate::node) fn on_dial_failed(
        &mut self,
        ctx: &mut Context,
        listeners: &Listeners,
        id: ConnectionId,
        peer: Option<PeerId>,
        error: &DialError,
    ) {
        let failure = classify_dial_error(ctx, error);
        debug!(
            target: log_target::DIAL,
            node = %ctx.local_peer_id,
            peer = peer.map(field::display),
            reason = failure.to_string(),
            "dial failed"
        );
        if let Some(warning) = self.diagnostics.on_dial_failure(&failure) {
            ctx.warn(warning);
        }
        self.check_isolation(ctx, error, &failure);
        if matches!(failure, Failure::Ourselves | Failure::Twin | Failure::WrongIdentity(_)) {
            self.warnings.on_outbound_handshake();
        }

        for waiter in self.pending_dials.resolve(id, peer) {
            let mut answer = dial_failure_reply(&failure);
            if failure == Failure::NotLibp2p
                && let Some(reason) = transport::describe_refused_upgrade(error)
            {
                answer.text = format!("could not connect: {reason}").into();
            } else if let DialError::Transport(attempts) = error
                && let Some((address, _)) = attempts.first()
                && (attempts.len() == 1 || failure == Failure::Unreachable)
            {
                answer.text = format!("could not connect: {}", describe_dial_failure(address, &failure)).into();
            }
            // These failures come late, when other commands may have run.
            if let (DialWaiter::Command(_), DialError::Transport(attempts)) = (&waiter, error)
                && let [(address, _)] = &attempts[..]
                && matches!(failure, Failure::TimedOut | Failure::Unreachable | Failure::NameServers)
            {
                answer.text += format!(" (dialed {})", strip_peer_id(address.clone()));
            }
            waiter.finish(ctx, answer);
        }

        // A node that finds itself behind a shared name must not be listed as an unreachable peer.
        let peer = peer.filter(|peer| *peer != ctx.local_peer_id || !self.is_dial_to_name(id));
        self.schedule_redial_after_failure(ctx, id, peer, &failure);
        self.hasten_redials_if_alone(ctx);
        self.on_member_dial_failed(ctx, id, &failure);
        self.remembered.on_dial_failed(ctx, id);

        if let Some(peer) = peer
            && !matches!(error, DialError::DialPeerConditionFalse(_))
            && !ctx.swarm.is_connected(&peer)
        {
            if failure.was_tried() {
                ctx.kad().store_mut().on_peer_gone(peer);
                ctx.report_statistic(|| Statistic::DialFailed { peer, failure: failure.clone() });
            }
            ctx.emit(NodeEvent::DialFailed { peer, failure: failure.clone() });
        }
        if let Some(peer) = peer {
            self.suspect_entry(ctx, listeners, id, peer, error, &failure);
        }
    }

    /// Stops waiting for the dials of all `dial` commands, and returns the IDs of those commands.
    pub(in crate::node) fn abandon_dial_commands(&mut self) -> Vec<CommandId> {
        self.pending_dials.drain().collect()
    }
}

/// Converts a dial error to a [`Failure`].
///
/// If the remote side has this node's identity at an address that is not known to be this node's, it is reported
/// as a twin. It could also be this node itself, reached through an address that it does not know.
pub(super) fn classify_dial_error(ctx: &Context, error: &DialError) -> Failure {
    match error {
        DialError::LocalPeerId { address } if !has_reached_itself(ctx, address) => Failure::Twin,
        error => reason::from_dial_error(error),
    }
}

/// Returns the failure that a dial would end in if `address` is this node's own or contains its peer ID.
pub(super) fn self_dial_failure(ctx: &Context, address: &Multiaddr) -> Option<Failure> {
    if is_own_address(ctx, address) {
        return Some(Failure::Ourselves);
    }
    (peer_id_from_address(address) == Some(ctx.local_peer_id)).then_some(Failure::Twin)
}

pub(in crate::node) fn dial_failure_reply(failure: &Failure) -> CommandReply {
    CommandReply { failure: Some(failure.clone()), ..CommandReply::failed(format!("could not connect: {failure}")) }
}

/// Builds the options for dialing an address.
///
/// A DNS name without a peer ID is dialed from a new port. The name might resolve to this node, and a TCP connection
/// from the listening port to itself would only receive its own bytes.
pub(super) fn dial_options(address: Multiaddr) -> DialOpts {
    match peer_id_from_address(&address) {
        None if transport::is_dns_name(&address) => {
            DialOpts::unknown_peer_id().address(address).allocate_new_port().build()
        }
        _ => DialOpts::from(address),
    }
}

/// Builds the options for dialing a known peer at `addresses` and wherever else the behaviours know it.
///
/// The dial uses a new port. If two nodes dialed each other from their listening ports at the same time, they would end
/// up with a single TCP connection that both consider outbound.
pub(super) fn redial_options(peer: PeerId, addresses: Vec<Multiaddr>, condition: PeerCondition) -> DialOpts {
    // The swarm drops only exact duplicates, and the behaviours supply their addresses with the peer ID.
    let addresses = addresses.into_iter().filter_map(|address| address.with_p2p(peer).ok()).collect();
    let builder = DialOpts::peer_id(peer).condition(condition).addresses(addresses);
    builder.extend_addresses_through_behaviour().allocate_new_port().build()
}

/// Returns whether retrying the same address is pointless after this failure.
pub(super) fn is_permanent_failure(failure: &Failure) -> bool {
    matches!(failure, Failure::Ourselves | Failure::Twin | Failure::NoTransport(_) | Failure::LinkLocal)
}
