//! Notices about recent events. The status line shows the latest one, and the user can scroll back through the rest.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use super::push_latest;
use crate::{
    command::{Command, NameMatch, NodeCommand, SessionCommand, parse},
    dht::{Answer, Detail, Failure, Kind, Multiaddr, PeerId, QueryId, Timestamp, Verdict, Warning, cut, tail, times},
};

/// The number of notices to retain. This is enough for a lecture and takes only a few kilobytes.
const MAX_NOTICES: usize = 500;
/// The number of peers that a notice lists by name. Further peers are only counted.
const MAX_NAMED_PEERS: usize = 5;
/// Command lines are truncated to this length, because a key alone can be 64 KiB long.
const MAX_COMMAND_CHARS: usize = 200;
/// Messages are truncated to this length. kadscope's own messages are shorter, but they may quote other programs.
const MAX_MESSAGE_CHARS: usize = 1_000;
/// The limit on presenter commands that await a result. They finish immediately, except in a damaged recording.
const MAX_PRESENTER_COMMANDS: usize = 20;
/// How many of the latest notices are searched when a verdict is updated.
const VERDICT_SEARCH_DEPTH: usize = 20;
/// Peers that are lost or regained within this time of each other share a notice.
const MERGE_WINDOW: Duration = Duration::from_secs(10);
/// The limit on peers in a merged notice.
const MAX_MERGED_PEERS: usize = 1_000;

/// A peer and its address, if one is known.
type PeerWithAddress = (PeerId, Option<Multiaddr>);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notice {
    /// The sequence number, starting at 0.
    pub number: u64,
    pub what: What,
    pub at: Timestamp,
}

/// The content of a [`Notice`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum What {
    /// The user entered a command line.
    Typed(String),
    /// A command returned a result.
    Answered(Answer),
    /// A query finished.
    Ended {
        query: QueryId,
        kind: Kind,
        /// The name of the query's target, as it appears in messages.
        called: String,
        verdict: Arc<Verdict>,
    },
    /// The paused queries advanced by one step.
    Stepped {
        step: u64,
        /// The number of requests that the step sent.
        asked: usize,
    },
    /// The user switched to the node with this name.
    Be(String),
    /// Peers became unreachable, all for the same reason.
    Lost {
        peers: Vec<PeerWithAddress>,
        failure: Failure,
    },
    /// Peers that were unreachable have reconnected.
    Back {
        peers: Vec<PeerWithAddress>,
    },
    /// The local node is listening on a new address.
    Listening(Multiaddr),
    /// A free-form message about a success.
    Good(String),
    /// A free-form message about a problem.
    Bad(String),
    /// The observed program did not poll its swarm for this long.
    NotPolled(Duration),
    Warned(Warning),
}

/// Whether a notice echoes user input, reports a success, or reports a problem.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tone {
    Typed,
    Good,
    Bad,
}

impl Tone {
    /// Returns the symbol that precedes a notice of this tone.
    pub fn mark(self) -> &'static str {
        match self {
            Self::Typed => ">",
            Self::Good => "✓",
            Self::Bad => "✗",
        }
    }
}

impl What {
    /// Returns the text to display for this notice.
    pub fn said(&self) -> String {
        let message = match self {
            Self::Typed(line) => return line.clone(),
            // The text was truncated when the notice was added.
            Self::Answered(answer) => return answer.text.clone(),
            Self::Ended { kind, called, verdict, .. } => return verdict.sentence(*kind, called),
            Self::Stepped { step, asked } => format_step(*step, *asked),
            Self::Be(name) => format!("switched to {name}"),
            Self::Lost { peers, failure } => format_lost_peers(peers, failure),
            Self::Back { peers } => format_reconnected_peers(peers),
            Self::Listening(address) => format!("listening on {address}"),
            Self::Good(text) | Self::Bad(text) => text.clone(),
            Self::NotPolled(duration) => format!("the program did not poll its swarm for {} s", duration.as_secs()),
            Self::Warned(warning) => warning.to_string(),
        };
        cut(&message, MAX_MESSAGE_CHARS)
    }

    /// Truncates texts of unbounded length, such as keys and messages from other programs.
    fn truncated(self) -> Self {
        match self {
            Self::Answered(answer) => Self::Answered(Answer { text: cut(&answer.text, MAX_MESSAGE_CHARS), ..answer }),
            Self::Warned(Warning::Recorded(text)) => Self::Warned(Warning::Recorded(cut(&text, MAX_MESSAGE_CHARS))),
            other => other,
        }
    }

    /// Returns whether a lecture audience should see this notice as a result. Successful presenter commands and
    /// background events are not results.
    pub fn is_result(&self) -> bool {
        match self {
            Self::Answered(answer) => answer.detail != Some(Detail::Aside),
            Self::Ended { .. } | Self::Be(_) | Self::Warned(_) => true,
            _ => false,
        }
    }

    pub fn tells(&self) -> Tone {
        let is_good = match self {
            Self::Typed(_) => return Tone::Typed,
            Self::Answered(answer) => answer.is_ok(),
            Self::Ended { verdict, .. } => verdict.is_ok(),
            Self::Stepped { .. } | Self::Be(_) | Self::Back { .. } | Self::Listening(_) | Self::Good(_) => true,
            Self::Lost { .. } | Self::NotPolled(_) | Self::Warned(_) | Self::Bad(_) => false,
        };
        if is_good { Tone::Good } else { Tone::Bad }
    }

    /// Merges the peers of `other` into this notice if both report the same loss or reconnection.
    ///
    /// Returns whether the notices were merged.
    fn try_merge(&mut self, other: &Self) -> bool {
        let (peers, other_peers) = match (self, other) {
            (Self::Lost { peers, failure }, Self::Lost { peers: other_peers, failure: other_failure })
                if failure == other_failure =>
            {
                (peers, other_peers)
            }
            (Self::Back { peers }, Self::Back { peers: other_peers }) => (peers, other_peers),
            _ => return false,
        };
        if peers.len() + other_peers.len() > MAX_MERGED_PEERS {
            return false;
        }

        let is_listed = |peer: &PeerId| peers.iter().any(|(listed, _)| listed == peer);
        let new_peers: Vec<_> = other_peers.iter().filter(|(peer, _)| !is_listed(peer)).cloned().collect();
        peers.extend(new_peers);
        true
    }

    /// Returns the verdict if this notice reports the end of the given query.
    fn verdict_mut(&mut self, query_id: QueryId) -> Option<&mut Arc<Verdict>> {
        match self {
            Self::Ended { query, verdict, .. } if *query == query_id => Some(verdict),
            _ => None,
        }
    }
}

/// A bounded log of the latest notices.
#[derive(Clone, Debug, Default)]
pub struct Notices {
    /// The notices, oldest first.
    entries: VecDeque<Notice>,
    /// The IDs of presenter commands that have not returned a result yet.
    presenter_commands: VecDeque<u64>,
}

impl Notices {
    /// Adds a notice that echoes a command line.
    pub(super) fn begin(&mut self, command_id: u64, line: &str, at: Timestamp) -> bool {
        if is_presenter_command(line) {
            push_latest(&mut self.presenter_commands, command_id, MAX_PRESENTER_COMMANDS);
        }
        self.add(What::Typed(cut(line, MAX_COMMAND_CHARS)), at)
    }

    /// Adds the result of a command. The result of a presenter command is hidden from the audience unless it failed.
    pub(super) fn end(&mut self, command_id: u64, mut answer: Answer, at: Timestamp) -> bool {
        if let Some(index) = self.presenter_commands.iter().position(|id| *id == command_id) {
            self.presenter_commands.remove(index);
            if answer.is_ok() {
                answer.detail = Some(Detail::Aside);
            }
        }
        self.add(What::Answered(answer), at)
    }

    /// Adds a notice. Always returns `true`, because the screen needs to be redrawn.
    ///
    /// A repeat of the latest notice only updates its time, and peers that are lost or regained together share a
    /// notice.
    pub fn add(&mut self, kind: What, at: Timestamp) -> bool {
        let kind = kind.truncated();
        if let Some(latest) = self.entries.back_mut() {
            let is_repeat = latest.what == kind;
            let is_recent = at.since(latest.at) < MERGE_WINDOW;
            if is_repeat || (is_recent && latest.what.try_merge(&kind)) {
                latest.at = at;
                return true;
            }
        }

        let number = self.entries.back().map_or(0, |latest| latest.number + 1);
        push_latest(&mut self.entries, Notice { number, what: kind, at }, MAX_NOTICES);
        true
    }

    /// Replaces the verdict in the latest notice about a query, provided that the notice is recent.
    pub(super) fn renew(&mut self, query: QueryId, verdict: &Arc<Verdict>) {
        let mut recent = self.entries.iter_mut().rev().take(VERDICT_SEARCH_DEPTH);
        if let Some(old_verdict) = recent.find_map(|notice| notice.what.verdict_mut(query)) {
            *old_verdict = Arc::clone(verdict);
        }
    }

    /// Replaces a query's preliminary verdict with the final one, if the latest notice is about that query.
    ///
    /// Returns whether the verdict was replaced.
    pub(super) fn conclude(&mut self, query: QueryId, verdict: &Arc<Verdict>, at: Timestamp) -> bool {
        let Some(latest) = self.entries.back_mut() else { return false };
        let Some(preliminary) = latest.what.verdict_mut(query) else { return false };
        *preliminary = Arc::clone(verdict);
        latest.at = at;
        true
    }

    pub fn last(&self) -> Option<&Notice> {
        self.entries.back()
    }

    /// Returns the notice with this sequence number, unless it has been evicted.
    pub fn get(&self, number: u64) -> Option<&Notice> {
        let oldest_number = self.entries.front()?.number;
        let index = number.checked_sub(oldest_number)?;
        self.entries.get(usize::try_from(index).ok()?)
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &Notice> {
        self.entries.iter().rev()
    }
}

/// Returns whether a command only controls the presentation, as `pause` and `screen` do.
fn is_presenter_command(line: &str) -> bool {
    use SessionCommand::{Export, Record, Screen};
    matches!(
        parse(line, &|_| NameMatch::None),
        Ok(Command::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume)
            | Command::Session(Record { .. } | Export { .. } | Screen { .. }))
    )
}

fn format_step(step: u64, request_count: usize) -> String {
    match request_count {
        0 => format!("step {step}: no request sent"),
        _ => format!("step {step}: {} sent", times(request_count, "request")),
    }
}

fn format_lost_peers(peers: &[PeerWithAddress], failure: &Failure) -> String {
    match peers {
        [peer] => format!("lost {}: {failure}", format_peer(peer)),
        _ => format!("lost {} peers: {}: {failure}", peers.len(), format_peer_list(peers)),
    }
}

fn format_reconnected_peers(peers: &[PeerWithAddress]) -> String {
    match peers {
        [peer] => format!("{} is back", format_peer(peer)),
        _ => format!("{} peers are back: {}", peers.len(), format_peer_list(peers)),
    }
}

/// Lists the first few peers by name and counts the rest.
fn format_peer_list(peers: &[PeerWithAddress]) -> String {
    let names: Vec<String> = peers.iter().take(MAX_NAMED_PEERS).map(format_peer).collect();
    let list = names.join(", ");
    match peers.len().saturating_sub(MAX_NAMED_PEERS) {
        0 => list,
        omitted => format!("{list} and {omitted} more"),
    }
}

fn format_peer((peer, address): &PeerWithAddress) -> String {
    match address {
        Some(address) => format!("{} at {address}", tail(peer)),
        None => tail(peer),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn audience_sees_results_about_network_and_all_failures() {
        // Each case is a command line, whether it succeeds, and whether the audience sees its result.
        let commands = [
            ("pause", true, false),
            ("step 2", true, false),
            ("screen slide.svg", true, false),
            ("screen slide.svg", false, true),
            ("record a.jsonl", true, false),
            ("kill holders:half:coffee", true, true),
            ("ping n5", true, true),
        ];
        let mut notices = Notices::default();
        for (command_id, (line, ..)) in (1..).zip(commands) {
            notices.begin(command_id, line, Timestamp(0));
        }

        for (command_id, (line, is_ok, is_shown)) in (1..).zip(commands) {
            let answer = if is_ok { Answer::ok(line) } else { Answer::failed(line) };
            notices.end(command_id, answer, Timestamp(0));
            assert_eq!(notices.last().map(|notice| notice.what.is_result()), Some(is_shown), "{line}");
        }
    }
}
