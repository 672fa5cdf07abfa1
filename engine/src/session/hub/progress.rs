//! Tracks running commands, and reports their progress and results.

use std::collections::{HashMap, HashSet, VecDeque};

use tokio::sync::mpsc;

use super::key_queue::KeyQueue;
use crate::{
    command::NodeCommand,
    dht::{
        Cause, CommandReply, Event, Key, Kind, Multiaddr, NodeEvent, PeerId, QueryId, ReplyDetail, Warning,
        verdict::OutcomeCode,
    },
    node::LARGE_VALUE_THRESHOLD,
    recording::line::{Derived, FinishedQuery},
    state::{Lookup, PeerStatus, Query, State, notices::NoticeKind},
};

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandOutcome {
    pub command_id: u64,
    pub code: OutcomeCode,
    pub notice: NoticeKind,
    pub values: Vec<Vec<u8>>,
    /// The peers that `closest`, `providers` or `table` returned, with their addresses.
    pub peers: Vec<(PeerId, Vec<Multiaddr>)>,
}

impl CommandOutcome {
    fn from_answer(command_id: u64, answer: &CommandReply) -> Self {
        let what = NoticeKind::CommandResult(answer.clone());
        Self { command_id, code: answer.code, notice: what, values: Vec::new(), peers: Vec::new() }
    }
}

/// An update on a running command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Progress {
    /// The command with this ID has started its query.
    Started(u64),
    Ended(Box<CommandOutcome>),
}

/// Work that a command still waits for after its query has finished.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum PendingWork {
    /// Peers that did not confirm the query are asked what they hold.
    StoreCheck,
    /// A large value is fetched again.
    ReadBack,
    /// The value is stored on the peers in the region around its key.
    RegionStore,
}

/// A `step` command that has not finished.
pub(super) struct PendingSteps {
    pub(super) command_id: u64,
    remaining: u64,
}

/// A `put` command whose query has not started. The node may first look for a newer record.
struct PendingPut {
    command_id: u64,
    key: Key,
}

/// Determines from events when commands finish, and notifies the subscribers to progress and warnings.
#[derive(Default)]
pub(super) struct CommandTracker {
    progress_tx: Option<mpsc::UnboundedSender<Progress>>,
    warnings_tx: Option<mpsc::UnboundedSender<Warning>>,
    /// The ID of the command that started each running query.
    command_ids: HashMap<QueryId, u64>,
    /// Outstanding work, along with the ID of the command that waits for it.
    pending_work: HashSet<(u64, PendingWork)>,
    /// The unfinished `step` commands, oldest first.
    pub(super) pending_steps: VecDeque<PendingSteps>,
    /// The latest `put`, until its query starts.
    pending_put: Option<PendingPut>,
    pub(super) queue: KeyQueue,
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

    /// Registers what a command has to wait for, apart from its query.
    pub(super) fn track(&mut self, command_id: u64, command: &NodeCommand) {
        match command {
            NodeCommand::Put { key, value, in_region } => {
                self.pending_put = Some(PendingPut { command_id, key: key.clone() });
                if value.len() > LARGE_VALUE_THRESHOLD {
                    self.pending_work.insert((command_id, PendingWork::ReadBack));
                }
                if *in_region {
                    self.pending_work.insert((command_id, PendingWork::RegionStore));
                }
            }
            NodeCommand::Step { steps } => self.pending_steps.push_back(PendingSteps { command_id, remaining: *steps }),
            _ => {}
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
            Event::Node(NodeEvent::QueryStarted { query, cause: Cause::Command(command_id), .. }) => {
                self.command_ids.insert(*query, *command_id);
                self.pending_put.take_if(|put| put.command_id == *command_id);
                self.emit(Progress::Started(*command_id));
            }
            Event::Node(NodeEvent::QueryStarted { key, kind: Kind::Get, .. }) => {
                if let Some(put) = self.pending_put.take_if(|put| put.key == *key) {
                    self.emit(Progress::Started(put.command_id));
                }
            }
            Event::Node(NodeEvent::QueryFinished { query, .. })
            | Event::ReadBack { query, .. }
            | Event::RegionStored { query, .. }
            | Event::StoreChecked { query, .. }
            | Event::Copies { query, .. } => {
                if let Some(query) = state.queries.get(*query) {
                    return self.on_query_result(query, event, state);
                }
            }
            Event::Stepped { step, queried_peers: asks } => {
                return self.on_step(*step, &state.user_query_recipients(*step, asks), state);
            }
            Event::Paused => self.queue.on_paused(),
            Event::Resumed => self.on_resumed(),
            Event::Looking { .. } => self.queue.flush(),
            Event::NodeStopped { peer, .. } if *peer == state.session.peer => self.queue.flush(),
            _ => {}
        }
        Derived::Nothing
    }

    fn on_command_finished(&mut self, command_id: u64, answer: &CommandReply, state: &State) {
        // A command that ends this way has made no steps and stored nothing.
        self.pending_steps.retain(|steps| steps.command_id != command_id);
        self.cancel_pending_work(command_id);
        self.pending_put.take_if(|put| put.command_id == command_id);

        let mut outcome = CommandOutcome::from_answer(command_id, answer);
        if let Some(ReplyDetail::TableRead(peer)) = &answer.detail {
            outcome.peers = remote_table_entries(peer, state);
        }
        self.emit_outcome(outcome);
    }

    fn on_resumed(&mut self) {
        self.queue.on_resumed();
        for steps in std::mem::take(&mut self.pending_steps) {
            let answer = CommandReply::ok("resumed before all steps were made");
            self.emit_outcome(CommandOutcome::from_answer(steps.command_id, &answer));
        }
    }

    /// Finishes the oldest `step` command after its last step, or as soon as no query is left.
    fn on_step(&mut self, step: u64, asked: &[PeerId], state: &State) -> Derived {
        let Some(steps) = self.pending_steps.front_mut() else { return Derived::Nothing };
        steps.remaining = steps.remaining.saturating_sub(1);
        if steps.remaining > 0 && state.queries.running_count() > 0 {
            return Derived::Nothing;
        }
        let command_id = steps.command_id;
        self.pending_steps.pop_front();

        let what = NoticeKind::Stepped { step, request_count: asked.len() };
        let verdict = what.text();
        let peers = asked.iter().map(|peer| (*peer, Vec::new())).collect();
        self.emit_outcome(CommandOutcome {
            command_id,
            code: OutcomeCode::Ok,
            notice: what,
            values: Vec::new(),
            peers,
        });
        Derived::Step { command_id, verdict }
    }

    /// Handles the end of a query, or of work that follows it.
    fn on_query_result(&mut self, query: &Query, event: &Event, state: &State) -> Derived {
        let mut finished_command = None;
        if let Some(&command_id) = self.command_ids.get(&query.id) {
            self.update_pending_work(command_id, event);
            if !self.has_pending_work(command_id) {
                self.command_ids.remove(&query.id);
                finished_command = Some(command_id);
            }
        }

        let code = query.verdict.as_ref().map_or(OutcomeCode::Failed, |verdict| verdict.code);
        let what = query.result_notice();
        let verdict = what.as_ref().map(NoticeKind::text).unwrap_or_default();
        let values: Vec<_> = query.values.iter().map(|(value, _)| value.clone()).collect();
        if let Some(command_id) = finished_command
            && let Some(what) = what
        {
            let peers = found_peers(query, state);
            self.emit_outcome(CommandOutcome { command_id, code, notice: what, values: values.clone(), peers });
        }

        Derived::Query(Box::new(FinishedQuery {
            kind: query.kind,
            key: query.key.clone(),
            command_id: finished_command,
            outcome: code,
            verdict,
            rounds: query.lookups.iter().map(Lookup::rounds).max().unwrap_or(0),
            duration: query.finished.unwrap_or(query.started).since(query.started),
            stored: query.stored_at.iter().copied().collect(),
            values,
            providers: query.providers.iter().copied().collect(),
            more_providers: query.dropped_providers,
            without_address: query.providers_without_address,
        }))
    }

    fn update_pending_work(&mut self, command_id: u64, event: &Event) {
        match event {
            Event::Node(NodeEvent::QueryFinished { outcome, .. }) if !outcome.unseen => {
                if !outcome.unconfirmed.is_empty() {
                    self.pending_work.insert((command_id, PendingWork::StoreCheck));
                }
            }
            Event::StoreChecked { .. } | Event::Copies { .. } => {
                self.pending_work.remove(&(command_id, PendingWork::StoreCheck));
            }
            Event::ReadBack { .. } => {
                self.pending_work.remove(&(command_id, PendingWork::ReadBack));
            }
            Event::RegionStored { .. } => {
                self.pending_work.remove(&(command_id, PendingWork::RegionStore));
            }
            // The query finished while its node was not observed, so no further events will arrive.
            _ => self.cancel_pending_work(command_id),
        }
    }

    fn has_pending_work(&self, command_id: u64) -> bool {
        self.pending_work.iter().any(|(id, _)| *id == command_id)
    }

    fn cancel_pending_work(&mut self, command_id: u64) {
        self.pending_work.retain(|(id, _)| *id != command_id);
    }

    /// Releases the next command on the same key, then reports the outcome.
    fn emit_outcome(&mut self, outcome: CommandOutcome) {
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

/// Returns the peers that a `closest` or `providers` query found, with their addresses.
fn found_peers(query: &Query, state: &State) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let with_addresses = |peer: &PeerId| {
        let addresses = match state.peers.get(peer) {
            Some(known) => known.addresses.clone(),
            None if *peer == state.session.peer => state.listen_addresses.clone(),
            None => Vec::new(),
        };
        (*peer, addresses)
    };

    match query.kind {
        Kind::Closest => query.outcome.closest.iter().map(with_addresses).collect(),
        Kind::Providers => query.providers.iter().map(with_addresses).collect(),
        _ => Vec::new(),
    }
}

/// Returns the entries of a peer's routing table, as last read.
fn remote_table_entries(peer: &PeerId, state: &State) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let entries = state.remote_tables.get(peer).into_iter().flat_map(|read| read.table.entries());
    entries.map(|entry| (entry.peer, entry.addresses.clone())).collect()
}
