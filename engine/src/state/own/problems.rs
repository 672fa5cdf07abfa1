//! Finds the faults that show only when several nodes are compared. Dead peers, and tables that differ, are none.

use std::{fmt, time::Duration};

use super::{OwnNode, OwnNodes};
use crate::{
    dht::{Direction, Mode, PeerId},
    format::{format_long_duration, format_peer_count},
    state::{Peer, State},
};

/// A node is cut off if it has missed this many peers that another reaches.
const MIN_MISSED: usize = 3;
const MIN_MISSED_IN_SMALL_NETWORK: usize = 2;
const MAX_SMALL_NETWORK: usize = 5;
const MIN_SILENCE: Duration = Duration::from_secs(30);
/// Restarts count for this long.
const RESTART_MEMORY: Duration = Duration::from_mins(10);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// The name of the node.
    pub name: String,
    pub kind: ProblemKind,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProblemKind {
    Unreadable(String),
    CutOff {
        missed: usize,
        duration: Duration,
    },
    Silent {
        asker: String,
        duration: Duration,
    },
    /// The ages of the recent restarts that no orderly end came before, oldest first.
    Restarts(Vec<Duration>),
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let name = &self.name;
        let format = |duration: Duration| match duration.as_secs() {
            seconds @ ..120 => format!("{seconds} s"),
            seconds => format_long_duration(seconds),
        };
        match &self.kind {
            ProblemKind::Unreadable(cause) => write!(f, "{name} is not shown: {cause}."),
            ProblemKind::CutOff { missed, duration } => {
                let peers = format_peer_count(*missed);
                write!(
                    f,
                    "{name} is cut off: for {}, it has missed {peers} that your other nodes reach.",
                    format(*duration)
                )
            }
            ProblemKind::Silent { asker, duration } => {
                write!(f, "{name} is silent: it has not responded to {asker} for {}.", format(*duration))
            }
            ProblemKind::Restarts(ages) => match ages[..] {
                [first, .., last] => {
                    let period = first.saturating_sub(last) / u32::try_from(ages.len() - 1).unwrap_or(1);
                    write!(f, "{name} has restarted {} times, about every {}.", ages.len(), format(period))
                }
                _ => write!(f, "{name} has restarted once, {} ago.", format(ages.first().copied().unwrap_or_default())),
            },
        }
    }
}

/// How a node gets on with the servers that it has tried.
#[derive(Clone, Copy, Default, Debug)]
pub struct Reach {
    pub reached: usize,
    pub tried: usize,
    /// The failures that another of the nodes contradicts, and the age of the first.
    missed: usize,
    missed_for: Duration,
}

impl Reach {
    pub(super) fn new(own: &OwnNodes, node: &OwnNode) -> Self {
        let mut reach = Self::default();
        let Some(state) = node.live_state() else { return reach };
        let servers =
            || state.peers.filter_candidates().filter(|peer| peer.is_server != Some(false) && !peer.has_left());
        // A node does not try every lost peer again. Once one is back, the earlier failures say nothing.
        let regained = servers().filter(|peer| is_reached(peer) && peer.gone_at.is_some());
        let regained_at = regained.filter_map(|peer| peer.connected_at).max();
        for peer in servers() {
            reach.reached += usize::from(is_reached(peer));
            reach.tried += usize::from(is_reached(peer) || peer.is_gone());
            let Some(since) = peer.failing_since.filter(|_| peer.is_gone() && peer.failed_at > regained_at) else {
                continue;
            };
            let age = node.now.since(since);
            if has_responded_within(own, &peer.id, age) {
                reach.missed += 1;
                reach.missed_for = reach.missed_for.max(age);
            }
        }
        reach
    }

    pub fn is_cut_off(self) -> bool {
        self.missed >= if self.tried < MAX_SMALL_NETWORK { MIN_MISSED_IN_SMALL_NETWORK } else { MIN_MISSED }
    }
}

fn is_reached(peer: &Peer) -> bool {
    peer.last_seen.is_some() && !peer.is_gone()
}

/// Returns whether a peer has responded to one of the nodes lately. Only a connection which that node has dialed proves
/// that the peer can be reached.
fn has_responded_within(own: &OwnNodes, peer: &PeerId, age: Duration) -> bool {
    if own.get(peer).is_some_and(|node| !has_been_up_for(own, node, age)) {
        return false;
    }
    own.nodes.iter().any(|node| {
        let known = node.live_state().and_then(|state| state.peers.get(peer));
        let dialed = known.filter(|known| is_reached(known) && known.direction == Some(Direction::Out));
        dialed.and_then(|known| known.last_seen).is_some_and(|seen| node.now.since(seen) < age)
    })
}

fn has_been_up_for(own: &OwnNodes, node: &OwnNode, duration: Duration) -> bool {
    node.is_up && node.history.runs.last().is_some_and(|run| own.age_of(run.started) >= duration)
}

pub(super) fn find_problems(own: &OwnNodes) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (node, reach) in own.nodes.iter().zip(&own.reaches) {
        let cut_off = ProblemKind::CutOff { missed: reach.missed, duration: reach.missed_for };
        let isolation = if reach.is_cut_off() { Some(cut_off) } else { find_silence(own, node) };
        let kinds = [node.fault.clone().map(ProblemKind::Unreadable), isolation, find_restarts(own, node)];
        problems.extend(kinds.into_iter().flatten().map(|kind| Problem { name: node.name.clone(), kind }));
    }
    problems
}

/// A node that is itself cut off is no witness, and nobody dials a client.
fn find_silence(own: &OwnNodes, node: &OwnNode) -> Option<ProblemKind> {
    node.live_state().filter(|state| state.session.mode == Mode::Server)?;
    let failing_since = |state: &State| state.peers.get(&node.peer).filter(|peer| !peer.has_left())?.failing_since;
    let mut witnesses = own.nodes.iter().zip(&own.reaches).filter(|(_, reach)| !reach.is_cut_off());
    witnesses.find_map(|(witness, _)| {
        let duration = witness.now.since(failing_since(witness.live_state()?)?);
        let is_silent = duration >= MIN_SILENCE && has_been_up_for(own, node, duration);
        is_silent.then(|| ProblemKind::Silent { asker: witness.name.clone(), duration })
    })
}

/// A run has quit in order if its own events show that, or if another of the nodes has heard its goodbye.
fn find_restarts(own: &OwnNodes, node: &OwnNode) -> Option<ProblemKind> {
    let mut ages = Vec::new();
    for [run, next] in node.history.runs.array_windows() {
        // A goodbye at the very start of a run is that of the run before it.
        let span = own.age_of(next.started)..=own.age_of(run.started).saturating_sub(Duration::from_secs(1));
        let has_said_goodbye =
            own.nodes.iter().any(|other| other.goodbye_ages(run.peer).any(|age| span.contains(&age)));
        if !run.has_quit && !has_said_goodbye && *span.start() <= RESTART_MEMORY {
            ages.push(*span.start());
        }
    }
    (!ages.is_empty()).then_some(ProblemKind::Restarts(ages))
}
