//! Tracks commands, and reports how far each got and its result.

use std::collections::{HashMap, HashSet, VecDeque};

use tokio::sync::mpsc;

use super::turns::Turns;
use crate::{
    command::NodeCommand,
    dht::{Answer, Cause, Detail, Event, Key, Kind, Multiaddr, NodeEvent, PeerId, QueryId, Warning, verdict::Code},
    node::LARGE,
    recording::line::{Derived, FinishedQuery},
    state::{Query, State, Status, notices::What},
};

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandOutcome {
    pub n: u64,
    pub code: Code,
    pub what: What,
    pub values: Vec<Vec<u8>>,
    /// The peers that `closest`, `providers` or `table` returned, with their addresses.
    pub peers: Vec<(PeerId, Vec<Multiaddr>)>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Progress {
    /// Its query has started.
    Started(u64),
    Ended(Box<CommandOutcome>),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Awaited {
    /// Peers are asked what they hold.
    Peers,
    ReadBack,
    Region,
}

/// The subscribers to commands and warnings, and what is needed to tell when a command is done.
#[derive(Default)]
pub(super) struct Listeners {
    progress: Option<mpsc::UnboundedSender<Progress>>,
    warnings: Option<mpsc::UnboundedSender<Warning>>,
    /// The command of each running query.
    running: HashMap<QueryId, u64>,
    /// What commands wait for after the end of their query.
    awaited: HashSet<(u64, Awaited)>,
    /// `step` commands in order, each with the number of steps still to come.
    pub(super) steps: VecDeque<(u64, u64)>,
    pub(super) turns: Turns,
    /// The last `put`, until its query starts. It may look for a newer record first.
    unstarted_put: Option<(u64, Key)>,
}

impl Listeners {
    pub(super) fn progress(&mut self) -> mpsc::UnboundedReceiver<Progress> {
        let (progress, receiver) = mpsc::unbounded_channel();
        self.progress = Some(progress);
        receiver
    }

    pub(super) fn warnings(&mut self) -> mpsc::UnboundedReceiver<Warning> {
        let (warnings, receiver) = mpsc::unbounded_channel();
        self.warnings = Some(warnings);
        receiver
    }

    pub(super) fn expect_completion(&mut self, n: u64, command: &NodeCommand) {
        match command {
            NodeCommand::Put { key, value, in_region } => {
                self.unstarted_put = Some((n, key.clone()));
                self.awaited.extend((value.len() > LARGE).then_some((n, Awaited::ReadBack)));
                self.awaited.extend(in_region.then_some((n, Awaited::Region)));
            }
            NodeCommand::Step { steps } => self.steps.push_back((n, *steps)),
            _ => {}
        }
    }

    /// Returns what the state derives from an event, and reports the progress of its command.
    pub(super) fn derive(&mut self, state: &State, event: &Event) -> Derived {
        match event {
            Event::Node(NodeEvent::RoutingChanged(change)) => {
                let peer = state.peers.get(&change.peer);
                return Derived::Connected(peer.is_some_and(|peer| peer.status == Status::Connected));
            }
            Event::Notice { warning } => {
                let _ = self.warnings.as_ref().map(|to| to.send(warning.clone())); // the receiver may be gone
            }
            Event::CommandFinished { n, answer } => {
                self.steps.retain(|(waiting, _)| waiting != n); // it made no steps
                self.awaited.retain(|(of, _)| of != n); // it stored nothing
                self.unstarted_put.take_if(|(of, _)| of == n);
                let peers = match &answer.detail {
                    Some(Detail::TableRead(peer)) => entries_of(peer, state),
                    _ => Vec::new(),
                };
                self.tell(Progress::Ended(Box::new(CommandOutcome { peers, ..*of_command(*n, answer) })));
            }
            Event::Node(NodeEvent::QueryStarted { query, cause: Cause::Command(n), .. }) => {
                self.running.insert(*query, *n);
                self.unstarted_put.take_if(|(of, _)| of == n);
                self.tell(Progress::Started(*n));
            }
            Event::Node(NodeEvent::QueryStarted { key, kind: Kind::Get, .. }) => {
                if let Some((n, _)) = self.unstarted_put.take_if(|(_, of)| of == key) {
                    self.tell(Progress::Started(n));
                }
            }
            Event::Node(NodeEvent::QueryFinished { query, .. })
            | Event::ReadBack { query, .. }
            | Event::RegionStored { query, .. }
            | Event::StoreChecked { query, .. }
            | Event::Copies { query, .. } => {
                return state.queries.get(*query).map_or(Derived::Nothing, |query| self.ended(query, event, state));
            }
            Event::Stepped { step, asks } => {
                return self.stepped(*step, &state.asked_in(*step, asks), state.queries.in_flight() == 0);
            }
            Event::Paused => self.turns.on_paused(),
            Event::Looking { .. } => self.turns.forget(),
            Event::NodeStopped { peer, .. } if *peer == state.session.peer => self.turns.forget(),
            Event::Resumed => {
                self.turns.on_resumed();
                for (n, _) in std::mem::take(&mut self.steps) {
                    self.tell(Progress::Ended(of_command(n, &Answer::ok("resumed before all steps were made"))));
                }
            }
            _ => {}
        }
        Derived::Nothing
    }

    /// Ends the command that requested the steps after the last of them, or when all queries have ended.
    fn stepped(&mut self, step: u64, asks: &[PeerId], is_over: bool) -> Derived {
        let Some((n, left)) = self.steps.front_mut() else { return Derived::Nothing };
        *left = if is_over { 0 } else { left.saturating_sub(1) };
        if *left > 0 {
            return Derived::Nothing;
        }
        let (command, what) = (*n, What::Stepped { step, asked: asks.len() });
        let verdict = what.said();
        self.steps.pop_front();
        let (values, peers) = (Vec::new(), asks.iter().map(|peer| (*peer, Vec::new())).collect());
        self.tell(Progress::Ended(Box::new(CommandOutcome { n: command, code: Code::Ok, what, values, peers })));
        Derived::Step { command, verdict }
    }

    fn ended(&mut self, query: &Query, event: &Event, state: &State) -> Derived {
        let command = self.running.get(&query.id).copied().filter(|n| self.is_done(*n, event));
        if command.is_some() {
            self.running.remove(&query.id);
        }
        let outcome = query.verdict.as_ref().map_or(Code::Failed, |verdict| verdict.code);
        let what = query.ended();
        let verdict = what.as_ref().map(What::said).unwrap_or_default();
        let values: Vec<_> = query.values.iter().map(|(value, _)| value.clone()).collect();
        if let (Some(n), Some(what)) = (command, what) {
            let peers = peers_of(query, state);
            let ended = CommandOutcome { n, code: outcome, what, values: values.clone(), peers };
            self.tell(Progress::Ended(Box::new(ended)));
        }
        Derived::Query(Box::new(FinishedQuery {
            kind: query.kind,
            key: query.key.clone(),
            command,
            outcome,
            verdict,
            rounds: query.lookups.iter().map(crate::state::Lookup::rounds).max().unwrap_or(0),
            lasted: query.finished.unwrap_or(query.started).since(query.started),
            stored: query.stored.iter().copied().collect(),
            values,
            providers: query.providers.iter().copied().collect(),
            more_providers: query.more_providers,
            without_address: query.without_address,
        }))
    }

    /// Returns whether a command is done with this event.
    fn is_done(&mut self, n: u64, event: &Event) -> bool {
        match event {
            Event::Node(NodeEvent::QueryFinished { outcome, .. }) if !outcome.unseen => {
                self.awaited.extend((!outcome.unconfirmed.is_empty()).then_some((n, Awaited::Peers)));
            }
            Event::StoreChecked { .. } | Event::Copies { .. } => _ = self.awaited.remove(&(n, Awaited::Peers)),
            Event::ReadBack { .. } => _ = self.awaited.remove(&(n, Awaited::ReadBack)),
            Event::RegionStored { .. } => _ = self.awaited.remove(&(n, Awaited::Region)),
            _ => self.awaited.retain(|(of, _)| *of != n), // it ended while no observer was set
        }
        self.awaited.iter().all(|(of, _)| *of != n)
    }

    fn tell(&mut self, progress: Progress) {
        if let Progress::Ended(outcome) = &progress {
            self.turns.end(outcome.n);
        }
        if let Some(to) = &self.progress {
            let _ = to.send(progress); // the receiver may be gone
        }
    }
}

/// Returns the peers that a query found, with their addresses, if it looks for peers.
fn peers_of(query: &Query, state: &State) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let peers: Vec<PeerId> = match query.kind {
        Kind::Closest => query.outcome.closest.clone(),
        Kind::Providers => query.providers.iter().copied().collect(),
        _ => Vec::new(),
    };
    let at = |peer: &PeerId| match state.peers.get(peer) {
        Some(known) => known.addresses.clone(),
        None if *peer == state.session.peer => state.listening.clone(),
        None => Vec::new(),
    };
    peers.into_iter().map(|peer| (peer, at(&peer))).collect()
}

/// Returns the entries of a peer's routing table, as last read.
fn entries_of(peer: &PeerId, state: &State) -> Vec<(PeerId, Vec<Multiaddr>)> {
    let entries = state.tables.of(peer).into_iter().flat_map(|read| read.table.entries());
    entries.map(|entry| (entry.peer, entry.addresses.clone())).collect()
}

fn of_command(n: u64, answer: &Answer) -> Box<CommandOutcome> {
    let (values, peers) = Default::default();
    Box::new(CommandOutcome { n, code: answer.code, what: What::Answered(answer.clone()), values, peers })
}
