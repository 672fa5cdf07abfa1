//! Sends the requests of a join one at a time, so that no two peers race for the last slot of a bucket. An exercise then
//! always gives the same routing table.

use std::{collections::VecDeque, future::Future as _, pin::Pin, task::Context, time::Duration};

use kadscope_tap::ToHandler;
use libp2p::{PeerId, swarm::ToSwarm};
use tokio::time::{Instant, Sleep, sleep};

use crate::{
    dht::Phase,
    node::kademlia::{Event, Kademlia, in_flight::RequestId},
};

/// kad's timeout of ten seconds runs while a request waits for its turn. At the highest safe latency, a request takes
/// eight, so all are sent once the current one has taken this long.
const MAX_TURN: Duration = Duration::from_millis(1_500);
/// The limit on the wait for several quick turns.
const MAX_WAIT: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(super) struct Turns {
    /// The request whose turn it is, and the end of that turn.
    current: Option<(RequestId, Pin<Box<Sleep>>)>,
    /// The dial or the message of each request, and since when it has waited.
    waiting: VecDeque<(RequestId, ToSwarm<Event, ToHandler>, Instant)>,
}

impl Turns {
    pub(super) fn waiting_peers(&self) -> Vec<PeerId> {
        self.waiting.iter().map(|(id, ..)| id.peer).collect()
    }
}

impl Kademlia {
    /// Sends a dial or a request to `peer`, unless it has to wait for its turn.
    pub(in crate::node::kademlia) fn send_in_turn(&mut self, peer: Option<PeerId>, event: ToSwarm<Event, ToHandler>) {
        let Some(turns) = &mut self.joins.turns else { return self.pending_events.push_back(event) };
        let lookup = self.joins.running.as_ref().and_then(|join| join.lookup());
        match self.requests.keys().find(|id| Some(id.query) == lookup && Some(id.peer) == peer) {
            Some(id) => turns.waiting.push_back((*id, event, Instant::now())),
            None => self.pending_events.push_back(event),
        }
    }

    /// Sends the next request once the previous one has ended. Those of finished lookups are dropped.
    pub(in crate::node::kademlia) fn take_turns(&mut self, cx: &mut Context<'_>) {
        while let Some(turns) = &mut self.joins.turns {
            turns.current.take_if(|(current, _)| !self.requests.contains_key(current));
            let is_free = turns.current.as_mut().is_none_or(|(_, end)| end.as_mut().poll(cx).is_ready());
            let next = turns.waiting.pop_front_if(|(_, _, since)| is_free || since.elapsed() >= MAX_WAIT);
            let Some((id, event, _)) = next else { return };
            if self.queries.contains_key(&id.query) {
                turns.current.get_or_insert_with(|| (id, Box::pin(sleep(MAX_TURN))));
                self.pending_events.push_back(event);
            } else if let Some(request) = self.requests.remove(&id) {
                self.emit_correction(id, request.key, Phase::NotSent);
            }
        }
    }
}
