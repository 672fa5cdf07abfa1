//! Reports the progress and the results of commands. The node decides when a command ends.

use std::{collections::HashMap, mem};

use tokio::sync::mpsc;

use super::{
    key_queue::{KeyQueue, busy_message},
    writes::WriteCounts,
};
use crate::{
    dht::{Cause, Kind, Multiaddr, NodeEvent, PeerId, Phase, QueryId, Rpc},
    event::{CommandId, CommandReply, Event, ReplyDetail, Warning, verdict::OutcomeCode},
    format::Message,
    node::CommandSignal,
    recording::line::{CommandResult, Derived, FinishedQuery},
    state::{Lookup, PeerStatus, Query, State, notices::NoticeKind},
    time_of_day,
};

const DROPPED_RESULT: &str = "finished, but its result was dropped because hundreds of other queries ran meanwhile";

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandOutcome {
    pub command_id: CommandId,
    pub code: OutcomeCode,
    /// The first line of the result. For a node in another process, this is the text that the node has written.
    pub headline: Message,
    pub notice: NoticeKind,
    pub values: Vec<Vec<u8>>,
    /// The peers that `closest`, `providers` or `table` returned, with their addresses.
    pub peers: Vec<(PeerId, Vec<Multiaddr>)>,
}

impl CommandOutcome {
    /// Returns the outcome of a recent command of the node, or `None` if it has not ended.
    pub fn find(state: &State, command_id: CommandId) -> Option<Self> {
        if let Some(answer) = state.notices.answer_to(command_id) {
            return Some(Self::from_reply(command_id, answer));
        }
        let query = state.queries.for_command(command_id).filter(|query| query.finished.is_some())?;
        Self::from_query(command_id, query, state)
    }

    fn from_reply(command_id: CommandId, answer: &CommandReply) -> Self {
        let notice = NoticeKind::CommandResult(answer.clone());
        Self::new(command_id, answer.code, notice)
    }

    fn new(command_id: CommandId, code: OutcomeCode, notice: NoticeKind) -> Self {
        Self { command_id, code, headline: notice.message(), notice, values: Vec::new(), peers: Vec::new() }
    }

    /// Returns `None` if the query has no result yet.
    fn from_query(command_id: CommandId, query: &Query, state: &State) -> Option<Self> {
        let notice = query.result_notice()?;
        Some(Self {
            headline: with_time_of_day(notice.message(), state),
            values: query.values.iter().map(|found| found.value.clone()).collect(),
            peers: found_peers(query, state),
            ..Self::new(command_id, query.verdict.as_ref()?.code, notice)
        })
    }

    fn from_step(command_id: CommandId, step: u64, queried_peers: &[PeerId]) -> Self {
        let notice = NoticeKind::Stepped { step, request_count: queried_peers.len(), lookup_step: None };
        let peers = queried_peers.iter().map(|peer| (*peer, Vec::new())).collect();
        Self { peers, ..Self::new(command_id, OutcomeCode::Ok, notice) }
    }

    fn to_line(&self) -> CommandResult {
        let (query, step) = match self.notice {
            NoticeKind::QueryFinished { query, .. } => (Some(query), None),
            NoticeKind::Stepped { step, .. } => (None, Some(step)),
            _ => (None, None),
        };
        let answer = CommandReply::new(self.code, self.headline.as_str());
        CommandResult { command_id: self.command_id, answer, query, step }
    }
}

/// Gives the moment that a message names as the time of day, if that is known.
pub fn with_time_of_day(message: Message, state: &State) -> Message {
    message.with_time(|at| match state.wall_clock_at(at) {
        Some(clock) => format!("at {}", time_of_day::format_time(clock)),
        None => Message::at_time(at).into(),
    })
}

/// An update on a running command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Progress {
    /// The command with this ID has started its query.
    Started(CommandId),
    Ended(Box<CommandOutcome>),
}

/// Turns events and signals into the progress of commands, and notifies the subscribers to progress and warnings.
#[derive(Default)]
pub(super) struct CommandTracker {
    progress_tx: Option<mpsc::UnboundedSender<Progress>>,
    warnings_tx: Option<mpsc::UnboundedSender<Warning>>,
    /// The commands that end with the next result of their query. A demo network may hold that result back for a while.
    ending_with_result: HashMap<QueryId, CommandId>,
    /// The `step` commands that end with the next step, oldest first.
    ending_with_step: Vec<CommandId>,
    /// The results that the event stream has yet to receive.
    unwritten: Vec<CommandResult>,
    pub(super) queue: KeyQueue,
    pub(super) writes: WriteCounts,
}

impl CommandTracker {
    pub(super) fn subscribe_progress(&mut self) -> mpsc::UnboundedReceiver<Progress> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.progress_tx = Some(sender);
        receiver
    }

    pub(super) fn subscribe_warnings(&mut self) -> mpsc::UnboundedReceiver<Warning> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.warnings_tx = Some(sender);
        receiver
    }

    /// Handles what the node says about the progress of a command.
    pub(super) fn on_signal(&mut self, signal: CommandSignal) {
        match signal {
            CommandSignal::Started { command_id } => self.emit(Progress::Started(command_id)),
            CommandSignal::EndsWithResult { command_id, query } => {
                self.ending_with_result.insert(query, command_id);
            }
            CommandSignal::EndsWithStep { command_id } => self.ending_with_step.push(command_id),
        }
    }

    /// Reports the progress that an event implies, and returns the data that recordings add to the event.
    ///
    /// The event must already have been applied to `state`.
    pub(super) fn on_event(&mut self, state: &State, event: &Event) -> Derived {
        match event {
            Event::Node(NodeEvent::RoutingChanged(change)) => {
                let peer = state.peers.get(&change.peer);
                return Derived::Connected(peer.is_some_and(|peer| peer.status == PeerStatus::Connected));
            }
            Event::Notice { warning } => {
                if let Some(sender) = &self.warnings_tx {
                    // The subscriber may be gone.
                    let _ = sender.send(warning.clone());
                }
            }
            Event::CommandFinished { command_id, answer } => self.on_command_finished(*command_id, answer, state),
            Event::Node(NodeEvent::QueryStarted { cause: Cause::Command(command_id), .. }) => {
                self.emit(Progress::Started(CommandId(*command_id)));
            }
            Event::Node(NodeEvent::QueryFinished { query, .. })
            | Event::ReadBack { query, .. }
            | Event::RegionStored { query, .. }
            | Event::StoreChecked { query, .. }
            | Event::Copies { query, .. } => return self.on_query_result(*query, state),
            Event::Stepped { step, queried_peers } => {
                let recipients = state.user_query_recipients(*step, queried_peers);
                for command_id in mem::take(&mut self.ending_with_step) {
                    self.end_command(CommandOutcome::from_step(command_id, *step, &recipients));
                }
            }
            Event::Node(NodeEvent::Rpc(Rpc { phase: Phase::Answered { .. }, query: Some(query), .. })) => {
                self.writes.responses += usize::from(state.queries.get(*query).is_some_and(can_advance_write));
            }
            Event::Paused => self.queue.set_paused(true),
            Event::Resumed => self.queue.set_paused(false),
            Event::NodeStopped { peer, .. } if *peer == state.session.peer => self.queue.on_node_stopped(),
            _ => {}
        }
        Derived::Nothing
    }

    /// Returns the results that must follow the latest event in the event stream.
    pub(super) fn take_results(&mut self) -> Vec<CommandResult> {
        while let Some((command_id, line)) = self.queue.take_refused() {
            let answer = CommandReply::busy(busy_message(&line));
            self.end_command(CommandOutcome::from_reply(command_id, &answer));
        }
        mem::take(&mut self.unwritten)
    }

    fn on_command_finished(&mut self, command_id: CommandId, answer: &CommandReply, state: &State) {
        let mut outcome = CommandOutcome::from_reply(command_id, answer);
        match &answer.detail {
            Some(ReplyDetail::TableRead(peer)) => outcome.peers = remote_table_entries(peer, state),
            // A pause applied only to the previous node. If the next node is paused too, its snapshot says so.
            Some(ReplyDetail::NodeSelected(_)) => self.queue.set_paused(false),
            _ => {}
        }
        self.emit_outcome(outcome);
    }

    /// Handles the end of a query, or of one of its follow-ups.
    fn on_query_result(&mut self, id: QueryId, state: &State) -> Derived {
        let query = state.queries.get(id);
        // A demo network delays the end of a `provide`, so the result of `--region` can come first. The command must
        // then wait for the end of its query.
        let is_running = query.is_some_and(|query| query.finished.is_none());
        if !is_running && let Some(command_id) = self.ending_with_result.remove(&id) {
            let outcome = query.and_then(|query| CommandOutcome::from_query(command_id, query, state));
            self.end_command(outcome.unwrap_or_else(|| {
                CommandOutcome::from_reply(command_id, &CommandReply::new(OutcomeCode::Unseen, DROPPED_RESULT))
            }));
        }
        query.map_or(Derived::Nothing, |query| Derived::Query(Box::new(summarize(query))))
    }

    /// Reports a result that a node in another process has derived from its last query or step.
    pub(super) fn on_remote_result(&mut self, result: &CommandResult, step_recipients: &[PeerId], state: &State) {
        let CommandResult { command_id, answer, query, step } = result;
        let query = query.and_then(|query| state.queries.get(query));
        let outcome = query
            .and_then(|query| CommandOutcome::from_query(*command_id, query, state))
            .or_else(|| step.map(|step| CommandOutcome::from_step(*command_id, step, step_recipients)))
            .unwrap_or_else(|| CommandOutcome::from_reply(*command_id, answer));
        self.emit_outcome(CommandOutcome { code: answer.code, headline: answer.text.clone(), ..outcome });
    }

    /// Ends a command whose result is not an event of its own, for local scripts and for the event stream alike.
    fn end_command(&mut self, outcome: CommandOutcome) {
        self.unwritten.push(outcome.to_line());
        self.emit_outcome(outcome);
    }

    /// Releases the next command on the same key, then reports the outcome.
    fn emit_outcome(&mut self, outcome: CommandOutcome) {
        if outcome.code != OutcomeCode::Ok && self.queue.is_write(outcome.command_id) {
            match outcome.notice {
                NoticeKind::CommandResult(CommandReply { detail: Some(ReplyDetail::Busy), .. }) => {
                    self.writes.refused += 1;
                }
                _ => self.writes.failed += 1,
            }
        }
        self.queue.on_finished(outcome.command_id);
        self.emit(Progress::Ended(Box::new(outcome)));
    }

    fn emit(&self, progress: Progress) {
        if let Some(sender) = &self.progress_tx {
            // The subscriber may be gone.
            let _ = sender.send(progress);
        }
    }
}

fn summarize(query: &Query) -> FinishedQuery {
    FinishedQuery {
        kind: query.kind,
        key: query.key.clone(),
        outcome: query.verdict.as_ref().map_or(OutcomeCode::Failed, |verdict| verdict.code),
        verdict: query.result_notice().map_or_default(|notice| notice.text()),
        rounds: query.lookups.iter().map(Lookup::hop_count).max().unwrap_or(0),
        duration: query.finished.unwrap_or(query.started).since(query.started),
        stored: query.acknowledgers().collect(),
        values: query.values.iter().map(|found| found.value.clone()).collect(),
        providers: query.providers.iter().copied().collect(),
        more_providers: query.dropped_providers,
        without_address: query.providers_without_address,
    }
}

/// Returns the peers that a `closest` or `providers` query found, with their addresses.
fn found_peers(query: &Query, state: &State) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let with_addresses = |peer: &PeerId| {
        let addresses =
            if *peer == state.session.peer { state.listen_addresses.clone() } else { state.all_addresses(peer) };
        (*peer, addresses)
    };

    match query.kind {
        Kind::Closest => query.outcome.closest.iter().map(with_addresses).collect(),
        Kind::Providers => query.ranked_providers(state).iter().map(|(_, peer)| with_addresses(peer)).collect(),
        _ => Vec::new(),
    }
}

/// Returns the entries of a peer's routing table, as last read.
fn remote_table_entries(peer: &PeerId, state: &State) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let entries = state.remote_tables.get(peer).into_iter().flat_map(|read| read.table.entries());
    entries.map(|entry| (entry.peer, entry.addresses.clone())).collect()
}

/// Returns whether a query is a write, or one that a write may wait for: an earlier command on its key, the search for a
/// newer IPNS record, or a lookup of `--region`. Periodic queries are not, because they would keep an exit waiting.
fn can_advance_write(query: &Query) -> bool {
    let is_periodic = query.is_upkeep || query.kind.is_automatic() || query.kind.asks_each();
    query.is_from_command() || !is_periodic
}
