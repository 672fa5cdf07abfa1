//! Sends the requests of a join one at a time, so that no two peers race for the last slot of a bucket. An exercise then
//! always gives the same routing table.

use std::{collections::VecDeque, time::Duration};

use kadscope_tap::ToHandler;
use libp2p::{PeerId, swarm::ToSwarm};
use tokio::time::Instant;

use crate::{
    dht::Phase,
    node::kademlia::{Event, Kademlia, in_flight::RequestId},
};

/// kad's timeout runs while a request waits for its turn, so a silent peer must not hold up the others.
const MAX_WAIT: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(super) struct Turns {
    current: Option<RequestId>,
    /// The dial or the message of each request, and since when it has waited.
    waiting: VecDeque<(RequestId, ToSwarm<Event, ToHandler>, Instant)>,
}

impl Kademlia {
    /// Sends a dial or a request to `peer`, unless it has to wait for its turn.
    pub(in crate::node::kademlia) fn send_in_turn(&mut self, peer: Option<PeerId>, event: ToSwarm<Event, ToHandler>) {
        let Some(turns) = &mut self.joins.turns else { return self.pending_events.push_back(event) };
        let is_of_join = |id: &&RequestId| self.joins.running.iter().any(|join| join.lookup() == Some(id.query));
        match self.requests.keys().filter(is_of_join).find(|id| Some(id.peer) == peer) {
            Some(id) => turns.waiting.push_back((*id, event, Instant::now())),
            None => self.pending_events.push_back(event),
        }
    }

    /// Sends the next request once the previous one has ended. Those of finished lookups are dropped.
    pub(in crate::node::kademlia) fn take_turns(&mut self) {
        while let Some(turns) = &mut self.joins.turns {
            let is_free = turns.current.is_none_or(|current| !self.requests.contains_key(&current));
            let next = turns.waiting.pop_front_if(|(_, _, since)| is_free || since.elapsed() >= MAX_WAIT);
            let Some((id, event, _)) = next else { return };
            if self.queries.contains_key(&id.query) {
                turns.current = Some(id);
                self.pending_events.push_back(event);
            } else if let Some(request) = self.requests.remove(&id) {
                self.emit_correction(id, request.key, Phase::NotSent);
            }
        }
    }
}
