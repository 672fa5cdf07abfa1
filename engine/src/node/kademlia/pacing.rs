//! Gives the pacer the time, the round trips and the contents of responses, and takes the actions that it returns.

use std::{future::Future as _, task::Context, time::Duration};

use kadscope_tap::FromHandler;
use libp2p::{PeerId, kad::QueryId, swarm::ConnectionId};
use tokio::time::{Instant, sleep_until};

use super::{
    EarlyEnd, Event, Kademlia, RequestId,
    pacer::{Action, Decisions},
};
use crate::time_of_day;

impl Kademlia {
    pub(in crate::node) fn on_pong(&mut self, peer: PeerId, connection: ConnectionId, round_trip: Duration) {
        if self.connections.newest(&peer) == Some(connection) || self.round_trip(&peer).is_none() {
            self.round_trips.add_sample(peer, connection, round_trip);
        }
    }

    pub(in crate::node) fn round_trip(&self, peer: &PeerId) -> Option<Duration> {
        self.round_trips.get(peer)
    }

    /// Allows a query that has just started to end without its slow peers.
    pub(in crate::node) fn allow_early_end(&mut self, id: QueryId, early_end: EarlyEnd) {
        self.pacer.allow_early_end(id, early_end);
    }

    /// Answers [`Event::CouldStoreEarly`]: the query need not wait for its slow peers.
    pub(in crate::node) fn store_early(&mut self, id: QueryId) {
        self.pacer.on_stored(id);
    }

    pub(super) fn pass_records_to_pacer(&mut self, peer: PeerId, event: &FromHandler) {
        match event {
            FromHandler::GetRecordRes { query_id, record: Some(record), .. } => {
                self.pacer.on_value(*query_id, peer, &record.value, time_of_day::now());
            }
            FromHandler::GetProvidersRes { query_id, provider_peers, .. } => {
                self.pacer.on_providers(*query_id, peer, provider_peers.iter().map(|provider| provider.node_id));
            }
            _ => {}
        }
    }

    /// kad must be idle, so that it has reported everything that the lookups have received.
    pub(super) fn poll_pacer(&mut self, cx: &mut Context<'_>) {
        if self.is_paused() {
            return;
        }
        let Decisions { mut actions, next_poll } = self.pacer.poll(&self.round_trips, Instant::now());
        match next_poll {
            Some(deadline) => self.wake_at(deadline, cx),
            None => self.pacer_timer = None,
        }

        // Ending a lookup polls kad, which may also advance the others.
        actions.sort_by_key(|(_, action)| matches!(action, Action::End { .. }));
        for (id, action) in actions {
            match action {
                Action::ReportSlow(peer) => self.emit(Event::RequestSlow { id, peer }),
                Action::DialEarly(peer) => self.dial_early(id, peer),
                Action::SendAhead { peer, kind } => self.send_ahead(RequestId { query: id, peer, kind }),
                Action::TryStoring { key, responders } => self.emit(Event::CouldStoreEarly { id, key, responders }),
                Action::End { left_behind } => {
                    if !left_behind.is_empty() {
                        self.emit(Event::PeersLeftBehind { id, peers: left_behind });
                    }
                    self.catch_up_and_finish(id, cx);
                }
            }
        }
    }

    fn wake_at(&mut self, deadline: Instant, cx: &mut Context<'_>) {
        let timer = self.pacer_timer.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
        if timer.deadline() != deadline {
            timer.as_mut().reset(deadline);
        }
        if timer.as_mut().poll(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}
