//! Pauses queries and advances them step by step.
//!
//! While the node is paused, kad is only polled to respond to other peers, to report a value or providers that have
//! arrived, or to take a step. The first two cannot release any of this node's own requests: their events are already
//! in kad's queue, and kad only advances its queries when that queue is empty.
//!
//! A step polls kad without yielding until it has nothing left to do. Otherwise, a response could arrive in between
//! and free a slot for an additional request.

use std::{
    future::Future as _,
    pin::Pin,
    task::{Context, Poll},
};

use kadscope_tap::{FromHandler, ToHandler};
use libp2p::kad::{QueryId, QueryInfo};
use tokio::time::{Instant, Sleep, sleep};

use super::{Event, Kademlia, Step};
use crate::dht::STEP_TIMEOUT;

#[derive(Default)]
pub(super) struct PauseState {
    /// When the pause began, or `None` if the node is not paused.
    paused_at: Option<Instant>,
    /// The number of inbound requests that kad has not responded to yet.
    pending_responses: usize,
    /// One entry for each value or provider list that has arrived for a query, but that kad has not reported yet.
    unreported_results: Vec<QueryId>,
    steps_remaining: u64,
    /// The number of steps taken during this pause.
    steps_taken: u64,
    /// Limits how long the first step of a `step` command waits for responses, measured from the previous step or the
    /// start of the pause. This is `None` for the following steps, which wait for all responses.
    first_step_timeout: Option<Pin<Box<Sleep>>>,
}

impl PauseState {
    /// Counts an inbound request that kad will respond to. `ADD_PROVIDER` has no response.
    pub(super) fn on_inbound_message(&mut self, event: &FromHandler) {
        if matches!(
            event,
            FromHandler::FindNodeReq { .. }
                | FromHandler::GetProvidersReq { .. }
                | FromHandler::GetRecord { .. }
                | FromHandler::PutRecord { .. }
        ) {
            self.pending_responses += 1;
        }
    }

    /// Counts a response as sent. `Reset` is kad's response when the store refuses a value.
    pub(super) fn on_outbound_message(&mut self, event: &ToHandler) {
        if matches!(
            event,
            ToHandler::FindNodeRes { .. }
                | ToHandler::GetProvidersRes { .. }
                | ToHandler::GetRecordRes { .. }
                | ToHandler::PutRecordRes { .. }
                | ToHandler::Reset(_)
        ) {
            self.pending_responses = self.pending_responses.saturating_sub(1);
        }
    }

    pub(super) fn on_result_reported(&mut self, id: QueryId) {
        if let Some(index) = self.unreported_results.iter().position(|query| *query == id) {
            self.unreported_results.swap_remove(index);
        }
    }

    /// Resets the counts of urgent events, because kad's queue is empty.
    pub(super) fn on_kad_idle(&mut self) {
        self.pending_responses = 0;
        self.unreported_results.clear();
    }

    /// Returns whether kad's queue contains events that must not wait for the next step.
    fn has_urgent_events(&self) -> bool {
        self.pending_responses > 0 || !self.unreported_results.is_empty()
    }

    /// Resolves when the next step should stop waiting for responses.
    fn poll_step_timeout(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.first_step_timeout {
            Some(timeout) => timeout.as_mut().poll(cx),
            None => Poll::Pending,
        }
    }
}

impl Kademlia {
    pub(in crate::node) fn is_paused(&self) -> bool {
        self.pause.paused_at.is_some()
    }

    /// Pauses all queries. Requests that kad has already issued are still sent.
    pub(in crate::node) fn pause(&mut self) {
        if self.is_paused() {
            return;
        }
        self.pause = PauseState {
            paused_at: Some(Instant::now()),
            pending_responses: self.pause.pending_responses,
            first_step_timeout: Some(Box::pin(sleep(STEP_TIMEOUT))),
            ..PauseState::default()
        };
    }

    /// Schedules `count` steps.
    ///
    /// Each step is taken once all peers contacted by the previous one have responded or failed. The first step waits
    /// for at most [`STEP_TIMEOUT`].
    pub(in crate::node) fn schedule_steps(&mut self, count: u64) {
        self.pause.steps_remaining = self.pause.steps_remaining.saturating_add(count);
    }

    /// Resumes all queries. The pause does not count toward their timeouts, and they will wait for their slow peers.
    pub(in crate::node) fn resume(&mut self) {
        if let Some(paused_at) = self.pause.paused_at.take() {
            let now = Instant::now();
            self.skip_refill();
            self.pacer.forbid_early_ends();
            for query in self.queries.values_mut() {
                for start in [&mut query.phase_started_at, &mut query.started_at] {
                    let time_paused = now.duration_since(paused_at.max(*start));
                    *start += time_paused;
                }
            }
        }
        self.pause.steps_remaining = 0;
    }

    /// Records a value or providers that arrived during a pause, if kad is going to report them. It only does so while
    /// the query is still running.
    pub(super) fn track_unreported_result(&mut self, event: &FromHandler) {
        let (FromHandler::GetRecordRes { query_id, record: Some(_), .. }
        | FromHandler::GetProvidersRes { query_id, .. }) = event
        else {
            return;
        };

        let will_be_reported = self.tap.query(query_id).is_some_and(|query| match event {
            FromHandler::GetRecordRes { .. } => matches!(query.info(), QueryInfo::GetRecord { .. }),
            _ => matches!(query.info(), QueryInfo::GetProviders { .. }),
        });
        if will_be_reported && self.is_paused() {
            self.pause.unreported_results.push(*query_id);
        }
    }

    /// Returns whether kad may be polled. During a pause, it may only be polled for urgent events and unsent requests.
    pub(super) fn can_poll_kad(&self) -> bool {
        !self.is_paused() || self.pause.has_urgent_events() || self.tap.has_unsent()
    }

    /// Takes a step if one is scheduled and the previous one is complete. Returns whether a step was taken.
    pub(super) fn try_step(&mut self, cx: &mut Context<'_>) -> bool {
        if self.pause.steps_remaining == 0 {
            return false;
        }
        if self.has_outstanding_requests() && self.pause.poll_step_timeout(cx).is_pending() {
            return false;
        }

        self.poll_join(cx);
        if self.joins.is_finding_keys() {
            return false;
        }

        self.skip_refill();
        // kad gives up on unresponsive peers in one pass, and only replaces them in the next.
        let mut contacted = self.drain_kad(cx);
        if contacted.is_empty() {
            contacted = self.drain_kad(cx);
        }

        // This one lasts until the next step, so that polling for an urgent event starts no bootstrap either.
        self.skip_refill();

        // The step goes on with the first refresh, once that has its key.
        if contacted.is_empty() && self.joins.is_finding_keys() {
            return true;
        }

        let has_finished_all_queries = self.queries.is_empty() && !self.joins.is_finding_keys();
        if has_finished_all_queries {
            self.pause.steps_remaining = 0;
        } else {
            self.pause.steps_remaining -= 1;
        }
        self.pause.first_step_timeout = (self.pause.steps_remaining == 0).then(|| Box::pin(sleep(STEP_TIMEOUT)));
        self.pause.steps_taken += 1;
        self.emit(Event::Stepped(Step { number: self.pause.steps_taken, contacted, has_finished_all_queries }));
        true
    }
}
