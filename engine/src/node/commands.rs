//! Dispatches user commands to the parts of a node, and runs those that finish at once.

use std::ops::ControlFlow;

use libp2p::kad::{RoutingUpdate, store::RecordStore as _};

use super::{
    Node, SubmittedCommand, behaviour,
    context::Handled,
    dial_guard::CheckedCommand,
    message_size::{self, MAX_MESSAGE_SIZE},
    queries::{self, CopyTarget, RecordScope, key_too_long_reply, write_error_reply},
    reachability::not_checked_reply,
    store::record_key,
};
use crate::{
    command::{DialTarget, ModeChoice, NodeCommand},
    dht::{Change, ChangeCause, Circuit, Key, Mode, Multiaddr, NodeEvent, PeerId, Via, name::display_key},
    event::{CommandId, CommandReply, Event, Quorum},
    format::Message,
};

impl Node {
    /// Executes a command. Commands that start a query, probe, dial or step finish asynchronously.
    pub(super) fn run_command(&mut self, submitted: SubmittedCommand) {
        let SubmittedCommand { command_id, line, command } = submitted;
        let refusal = if command.is_query() { self.queries.refuse_if_busy(&self.ctx, &line) } else { None };
        self.ctx.emit(Event::Command { command_id, line });
        if let Some(refusal) = refusal {
            return self.ctx.finish_command(command_id, refusal);
        }

        let Some(guard) = &mut self.dial_guard else { return self.dispatch_command(command_id, command) };
        let known = match command {
            NodeCommand::Dial(DialTarget::Peer(peer)) | NodeCommand::Add { peer, address: None }
                if !self.ctx.swarm.is_connected(&peer) =>
            {
                self.peers.addresses(&mut self.ctx, peer)
            }
            _ => Vec::new(),
        };
        if let Some(checked) = guard.check(command_id, command, known) {
            self.on_command_checked(checked);
        }
    }

    pub(super) fn on_command_checked(&mut self, (command_id, result): CheckedCommand) {
        match result {
            Ok(command) => self.dispatch_command(command_id, command),
            Err(error) => {
                self.ctx.finish_command(command_id, CommandReply::failed(format!("could not connect: {error}")));
            }
        }
    }

    fn dispatch_command(&mut self, command_id: CommandId, command: NodeCommand) {
        let handled = self.handle_command(command_id, command);
        self.ctx.on_command_handled(command_id, handled);
    }

    fn handle_command(&mut self, command_id: CommandId, command: NodeCommand) -> Handled {
        let ctx = &mut self.ctx;
        match command {
            NodeCommand::Get { key }
            | NodeCommand::Provide { key, .. }
            | NodeCommand::Providers { key }
            | NodeCommand::Closest { key }
            | NodeCommand::Copies { key, .. }
                if message_size::max_request_size(&key) > MAX_MESSAGE_SIZE =>
            {
                key_too_long_reply(&key, "").into()
            }
            NodeCommand::Get { key } => self.queries.get(ctx, command_id, &key),
            NodeCommand::Put { key, value, in_region } => {
                let scope = if in_region { RecordScope::Region } else { RecordScope::Closest };
                self.queries.put(ctx, command_id, &key, value, scope)
            }
            NodeCommand::Provide { key, in_region } => {
                let scope = if in_region { RecordScope::Region } else { RecordScope::Closest };
                self.queries.provide(ctx, command_id, &key, scope)
            }
            NodeCommand::Providers { key } => {
                self.peers.keep_provider_addresses(ctx, &key);
                self.queries.find_providers(ctx, command_id, &key)
            }
            NodeCommand::Closest { key } => self.queries.find_closest(ctx, command_id, &key),
            NodeCommand::Bootstrap => self.queries.bootstrap(ctx, command_id),
            NodeCommand::Copies { key, kind, interval, needs_reachable } => {
                self.queries.start_copy_check(ctx, command_id, CopyTarget { key, kind, needs_reachable }, interval)
            }
            NodeCommand::StopCopies => self.queries.stop_copy_checks().into(),
            NodeCommand::Reachable => match &mut self.reachability {
                Some(reachability) => reachability.run_command(ctx, command_id),
                None => not_checked_reply("demo nodes do not use AutoNAT").into(),
            },
            NodeCommand::Pause => queries::pause(ctx).into(),
            NodeCommand::Step { steps } => self.queries.step(ctx, command_id, steps),
            NodeCommand::Resume => self.queries.resume(ctx).into(),
            NodeCommand::Ask { target, query } => {
                self.probes.start_direct_query(ctx, &self.peers, command_id, query, target)
            }
            NodeCommand::Crawl(plan) => self.probes.start_crawl(ctx, &mut self.peers, command_id, plan),
            NodeCommand::StopCrawl => self.probes.stop_crawl().into(),
            NodeCommand::Dial(target) => {
                if let Some(peer) = target.peer() {
                    ctx.kademlia().refusals.forget(&peer);
                    if let Some(gate) = &ctx.gate {
                        gate.lock().invite(peer);
                    }
                }
                let handled = match self.peers.dial(ctx, &mut self.routing, command_id, target) {
                    ControlFlow::Break(handled) => handled,
                    ControlFlow::Continue(peer) => self.probes.start_dial(ctx, &self.peers, command_id, peer),
                };
                self.readmit_ipfs_nodes();
                handled
            }
            NodeCommand::Add { peer, address } => self.add_peer(peer, address).into(),
            NodeCommand::Forget { peer } => self.forget(peer).into(),
            NodeCommand::Remove { key } => self.remove(&key).into(),
            NodeCommand::Unprovide { key } => self.unprovide(&key).into(),
            NodeCommand::Mode(choice) => self.set_mode(choice).into(),
            NodeCommand::Quorum(quorum) => self.set_quorum(quorum).into(),
        }
    }

    fn add_peer(&mut self, peer: PeerId, address: Option<Multiaddr>) -> CommandReply {
        if peer == self.ctx.local_peer_id {
            return CommandReply::failed("a node is never added to its own routing table");
        }

        let Some(address) = address else {
            let message = Message::from(peer) + " is not a demo node; use `add PEER MULTIADDR`";
            return CommandReply::failed(message);
        };
        self.peers.on_added_by_user(peer);
        self.readmit_ipfs_nodes();
        if Circuit::from_address(&address).is_some() {
            self.peers.trust_address(peer, &address);
        }
        self.ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
        let update = self.routing.add_address(&mut self.ctx, &peer, address, ChangeCause::Added);
        // kad schedules a bootstrap when a small table gains a peer. Cancel it on demo nodes, which have no bootstrap
        // interval, so that a table built by hand with `add` and `forget` is not filled again.
        if self.ctx.config.policy.bootstrap_interval.is_none() {
            self.ctx.kademlia_mut().suppress_bootstrap();
        }
        self.routing.report(&mut self.ctx);

        let peer = Message::from(peer);
        match update {
            RoutingUpdate::Success => CommandReply::ok(peer + " is in the routing table"),
            RoutingUpdate::Pending => CommandReply::ok(
                peer + " is pending: its bucket is full, so the bucket's least recently connected peer is being dialed",
            ),
            RoutingUpdate::Failed => CommandReply::failed(
                peer + " was not added: its bucket is full, and only a connected peer can wait for a slot; make room with `forget PEER`",
            ),
        }
    }

    fn forget(&mut self, peer: PeerId) -> CommandReply {
        let Some(entry) = self.ctx.kad().remove_peer(&peer) else {
            return CommandReply::failed(Message::from(peer) + " is not in the routing table");
        };

        self.routing.clear_pending(&self.ctx, peer);
        self.peers.forget(&mut self.ctx, peer, entry.node.value.into_vec());
        self.routing.emit_change(&mut self.ctx, peer, Change::Removed, Some(ChangeCause::Forgotten));
        self.routing.flush(&mut self.ctx);
        CommandReply::ok(Message::from("removed ") + peer + " from the routing table")
    }

    fn remove(&mut self, key: &Key) -> CommandReply {
        let store = self.ctx.kad().store_mut();
        let kad_key = record_key(key);
        if store.value_bytes(key).is_none() {
            return CommandReply::unknown_key(key, format!("remove {}: not in this node's store", display_key(key)));
        }

        let republishing = if store.is_published(&kad_key) { "republishing has stopped, but " } else { "" };
        store.remove(&kad_key);
        let write_error = write_error_reply(self.ctx.kad(), "remove");
        let text = format!(
            "remove {}: removed from this node's store; {republishing}copies on other peers remain until they expire",
            display_key(key)
        );
        write_error.unwrap_or_else(|| CommandReply::ok(text))
    }

    fn unprovide(&mut self, key: &Key) -> CommandReply {
        let kad_key = record_key(key);
        if !self.ctx.kad().store_mut().is_provided(&kad_key) {
            let text = format!("unprovide {}: this node does not provide it", display_key(key));
            return CommandReply::unknown_key(key, text);
        }

        self.ctx.kad().stop_providing(&kad_key);
        self.announced_keys.remove(key);
        let write_error = write_error_reply(self.ctx.kad(), "unprovide");
        let text = format!(
            "unprovide {}: no longer announced; provider records on other peers remain until they expire",
            display_key(key)
        );
        write_error.unwrap_or_else(|| CommandReply::ok(text))
    }

    fn set_quorum(&mut self, quorum: Quorum) -> CommandReply {
        let k = self.ctx.config.k;
        if let Quorum::N(required) = quorum
            && required.get() > k
        {
            let text = format!("quorum {quorum} cannot be reached: a value is stored on at most k = {k} peers");
            return CommandReply::failed(text);
        }
        self.queries.quorum = quorum;
        self.ctx.emit(Event::QuorumChanged { quorum });
        CommandReply::ok(format!("quorum is now {quorum}"))
    }

    /// Switches to the chosen mode. Returns the effective mode, which for `Auto` depends on the external addresses.
    pub(super) fn apply_mode(&mut self, choice: ModeChoice) -> Mode {
        self.ctx.config.mode = choice;
        self.update_announced_addresses();
        self.ctx.kad().set_mode(behaviour::to_kad_mode(choice));
        let mode = kadscope_tap::convert_mode(self.ctx.kad().mode());
        self.ctx.update_mode(mode);
        mode
    }

    fn set_mode(&mut self, choice: ModeChoice) -> CommandReply {
        let mode = self.apply_mode(choice);
        let text = match choice {
            ModeChoice::Auto => format!(
                "mode auto: currently {mode}; the node acts as a server only if it has an external address \
                 (--external ADDR)"
            ),
            _ => format!("mode is {mode}"),
        };
        CommandReply::ok(text)
    }
}
