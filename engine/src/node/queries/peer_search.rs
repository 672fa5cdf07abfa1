//! Looks up a peer whose address is unknown, for a command that needs to connect to it.

use std::time::Duration;

use libp2p::kad;

use super::Queries;
use crate::{
    command::{DialTarget, NodeCommand},
    dht::{Failure, PeerId, Phase, Rpc},
    event::{CommandId, CommandReply},
    format::Message,
    node::{
        context::Context,
        peers::{Peers, SourcedAddress},
        probes::failure_report,
    },
};

/// A command that waits for a lookup of its target.
pub(in crate::node) struct PeerSearch {
    pub(in crate::node) command_id: CommandId,
    pub(in crate::node) command: NodeCommand,
    peer: PeerId,
}

impl PeerSearch {
    /// Returns `None` unless the command connects to a peer that is given without an address.
    pub(in crate::node) fn for_command(command_id: CommandId, command: &NodeCommand) -> Option<Self> {
        match command {
            NodeCommand::Dial(DialTarget::Peer(peer)) | NodeCommand::Ask { target: DialTarget::Peer(peer), .. } => {
                Some(Self { command_id, command: command.clone(), peer: *peer })
            }
            _ => None,
        }
    }

    pub(in crate::node) fn peer(&self) -> PeerId {
        self.peer
    }

    /// Returns whether the command may dial one of these addresses.
    pub(in crate::node) fn can_use_any(&self, addresses: &[SourcedAddress]) -> bool {
        addresses.iter().any(|known| known.is_safe() && (self.uses_relays() || !known.is_relayed()))
    }

    fn uses_relays(&self) -> bool {
        matches!(self.command, NodeCommand::Ask { .. })
    }

    /// Ends the command because no address was found.
    fn fail_without_address(&self, ctx: &mut Context, explanation: &str) {
        let opening = match self.command {
            NodeCommand::Dial(_) => format!("could not connect: {}", Failure::NoAddress).into(),
            _ => Message::from(self.peer) + " has no known address",
        };
        self.fail(ctx, Failure::NoAddress, opening + "; " + explanation);
    }

    fn fail(&self, ctx: &mut Context, failure: Failure, message: impl Into<Message>) {
        if let NodeCommand::Ask { query, .. } = &self.command
            && let Some(report) = failure_report(query, Some(self.peer), Duration::ZERO, failure.clone())
        {
            ctx.emit(report);
        }
        ctx.finish_command(self.command_id, CommandReply { failure: Some(failure), ..CommandReply::failed(message) });
    }
}

impl Queries {
    pub(in crate::node) fn start_peer_search(&mut self, ctx: &mut Context, search: PeerSearch) {
        if ctx.kademlia().is_paused() {
            let advice = "queries are paused, so it was not looked up. Step through `closest PEER` first, or `resume`";
            search.fail_without_address(ctx, advice);
            return;
        }
        if let Some(id) = ctx.try_start_query(|kad| Some(kad.get_closest_peers(search.peer))) {
            self.peer_searches.insert(id, search);
        }
    }

    /// Ends a search once its lookup has connected to the peer, has failed to, or has found a relay that the command can
    /// use. Returns the search if its command can run now.
    pub(in crate::node) fn on_peer_search_rpc(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        id: kad::QueryId,
        rpc: &Rpc,
    ) -> Option<PeerSearch> {
        let search = self.peer_searches.get(&id).filter(|search| search.peer == rpc.peer)?;
        let returned = if search.uses_relays() { peers.returned().get_fresh(&rpc.peer) } else { &[] };
        let has_safe_relay = returned.iter().any(|known| known.is_relayed() && known.is_safe());
        let is_connected = ctx.swarm.is_connected(&rpc.peer);
        let failure = match &rpc.phase {
            _ if is_connected || has_safe_relay => None,
            // The command explains why it does not use the relay.
            Phase::Failed { .. } if returned.iter().any(SourcedAddress::is_relayed) => None,
            Phase::Failed { failure } => Some(failure),
            _ => return None,
        };

        let search = self.peer_searches.remove(&id)?;
        ctx.kademlia_mut().finish_lookup(id);
        ctx.mark_looked_up(search.command_id);
        let Some(failure) = failure else { return Some(search) };
        search.fail(ctx, failure.clone(), format!("could not connect: {failure}"));
        None
    }

    /// Ends the search of a lookup that has not reached its peer. Returns the search if its command can still try the
    /// addresses from earlier responses, and fails the command otherwise.
    pub(in crate::node) fn finish_peer_search(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        id: kad::QueryId,
    ) -> Option<PeerSearch> {
        let search = self.peer_searches.remove(&id)?;
        let returned = peers.returned().get(&search.peer);
        if search.can_use_any(returned) || returned.iter().any(SourcedAddress::is_relayed) {
            return Some(search);
        }

        let advice = "Specify an address, e.g. /ip4/10.0.0.1/tcp/4001/p2p/ID";
        if returned.is_empty() {
            search.fail_without_address(ctx, &format!("a lookup did not reach it either. {advice}"));
        } else {
            search.fail(ctx, Failure::NotFollowed, format!("could not connect: {}. {advice}", Failure::NotFollowed));
        }
        None
    }
}
