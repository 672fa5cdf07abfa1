//! Notices about recent events. The Command pane shows the latest ones, and the log has them all.

use std::{collections::VecDeque, sync::Arc, time::Duration};

pub use crate::event::Tone;

use super::push_bounded;
use crate::{
    command::{Effect, command_for_line, effect_of},
    dht::{Failure, Key, Kind, Multiaddr, PeerId, QueryId, RejectedCall, Timestamp, name::display_key, truncate_chars},
    event::{CommandId, CommandReply, ReplyDetail, Verdict, Warning},
    format::{Message, pluralize},
    state::peers::is_goodbye,
};

/// The number of notices to retain. This is enough for a lecture and takes only a few kilobytes.
const MAX_NOTICES: usize = 500;
/// The number of peers that a notice lists by name. Further peers are only counted.
const MAX_NAMED_PEERS: usize = 5;
/// Command lines are truncated to this length, because a key alone can be 64 KiB long.
const MAX_COMMAND_CHARS: usize = 200;
/// Messages are truncated to this length. kadscope's own messages are shorter, but they may quote other programs.
pub(super) const MAX_MESSAGE_CHARS: usize = 1_000;
/// The limit on presenter commands that await a result. They finish immediately, except in a damaged recording.
const MAX_PRESENTER_COMMANDS: usize = 20;
const MAX_NETWORK_CHANGES: usize = 32;
/// How many of the latest notices are searched when a verdict is updated.
const VERDICT_SEARCH_DEPTH: usize = 20;
/// Peers that are lost or regained within this time of each other share a notice.
const MERGE_WINDOW: Duration = Duration::from_secs(10);
/// The limit on peers in a merged notice.
const MAX_MERGED_PEERS: usize = 1_000;

/// At most this many replaced values get a notice within [`REPLACEMENT_WINDOW`], since any peer can cause one.
const MAX_REPLACEMENT_NOTICES: usize = 5;
const REPLACEMENT_WINDOW: Duration = Duration::from_secs(60);

/// A peer and its address, if one is known.
type PeerWithAddress = (PeerId, Option<Multiaddr>);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notice {
    /// The sequence number, starting at 0. A notice that is withdrawn leaves a gap.
    pub number: u64,
    pub kind: NoticeKind,
    pub at: Timestamp,
}

/// The content of a [`Notice`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NoticeKind {
    /// The user entered a command line.
    CommandEntered(String),
    /// A command returned a result.
    CommandResult(CommandReply),
    /// A query finished.
    QueryFinished {
        query: QueryId,
        kind: Kind,
        /// The name of the query's target, as it appears in messages.
        target_name: Message,
        verdict: Arc<Verdict>,
        /// Whether the lookup breaks a rule, in which case even a good result is not shown as a success.
        breaks_rule: bool,
        /// Whether the verdict shows only the beginning of the value that was found.
        has_shortened_value: bool,
    },
    /// The paused queries advanced by one step.
    Stepped {
        step: u64,
        /// The number of requests that the step sent.
        request_count: usize,
        /// The lookup's own number for this step. It counts from the start of the lookup, whereas
        /// `step` counts from the pause.
        lookup_step: Option<u16>,
    },
    /// The user switched to this node. The text is from [`format_switch`].
    NodeSelected(String),
    /// Peers became unreachable, all for the same reason.
    PeersLost {
        peers: Vec<PeerWithAddress>,
        failure: Failure,
    },
    /// Peers that were unreachable have reconnected.
    PeersReconnected {
        peers: Vec<PeerWithAddress>,
    },
    /// A peer replaced a value that this node published with a different one.
    ValueReplaced {
        /// The key, as it appears in messages.
        key_name: String,
        publisher: PeerId,
        /// Whether this notice reaches the rate limit.
        is_last: bool,
    },
    /// mDNS discovered a peer for the first time. Only the log shows this, since the peer gets a row anyway.
    PeerDiscovered(PeerWithAddress),
    /// A node of another process joined the demo network.
    GuestJoined(PeerId),
    /// A free-form message about a peer that has come or gone.
    Turnover {
        tone: Tone,
        text: String,
    },
    /// The local node is listening on a new address.
    Listening(Multiaddr),
    /// A free-form message about a success.
    Success(String),
    /// A free-form message about a problem.
    Problem(String),
    /// The observed program did not poll its swarm for this long.
    NotPolled(Duration),
    /// The observed program's store rejected one of its own calls.
    CallRejected {
        call: Box<RejectedCall>,
        description: String,
    },
    Warning(Warning),
}

impl NoticeKind {
    /// Returns the text of this notice, in which every peer is called by its ID.
    pub fn text(&self) -> String {
        self.message().into()
    }

    pub fn message(&self) -> Message {
        let message: Message = match self {
            Self::CommandEntered(line) => return line.as_str().into(),
            // The text was truncated when the notice was added.
            Self::CommandResult(answer) => return answer.text.clone(),
            Self::QueryFinished { kind, target_name, verdict, breaks_rule, .. } => {
                let result = verdict.full_message(*kind, target_name.clone());
                return if *breaks_rule {
                    result + ". " + Message::from("The lookup breaks a rule").into_warning()
                } else {
                    result
                };
            }
            Self::Stepped { step, request_count, lookup_step } => {
                format_step(*step, *request_count, *lookup_step).into()
            }
            Self::PeersLost { peers, failure } => format_lost_peers(peers, failure),
            Self::PeersReconnected { peers } => format_reconnected_peers(peers),
            Self::ValueReplaced { key_name, publisher, is_last } => {
                let limit = if *is_last { ". More replacements within a minute are not reported" } else { "" };
                let replaced = format!(" replaced the value that this node published under {key_name}");
                Message::from(*publisher) + replaced + ", so this node no longer republishes its own" + limit
            }
            Self::PeerDiscovered(peer) => Message::from("mDNS discovered ") + format_peer(peer),
            Self::GuestJoined(peer) => Message::from("a guest joined: ") + *peer,
            Self::Listening(address) => format!("listening on {address}").into(),
            Self::NodeSelected(text) | Self::Turnover { text, .. } | Self::Success(text) | Self::Problem(text) => {
                text.as_str().into()
            }
            Self::NotPolled(duration) => {
                format!("the program did not poll its swarm for {} s", duration.as_secs()).into()
            }
            Self::CallRejected { call, description } => {
                let when = if call.is_old() { "earlier, " } else { "" };
                let total = if call.count > 1 {
                    format!(". {} calls have been rejected so far", call.count)
                } else {
                    String::new()
                };
                format!("{when}{description}{total}").into()
            }
            Self::Warning(warning) => warning.to_string().into(),
        };
        message.truncated(MAX_MESSAGE_CHARS)
    }

    /// Truncates texts of unbounded length, such as keys and messages from other programs.
    fn truncated(self) -> Self {
        match self {
            Self::CommandResult(answer) => {
                Self::CommandResult(CommandReply { text: answer.text.truncated(MAX_MESSAGE_CHARS), ..answer })
            }
            Self::Warning(Warning::Recorded(text)) => {
                Self::Warning(Warning::Recorded(truncate_chars(&text, MAX_MESSAGE_CHARS)))
            }
            other => other,
        }
    }

    /// Returns whether a lecture audience should see this notice as a result. Successful presenter commands and
    /// background events are not results.
    pub fn is_result(&self) -> bool {
        match self {
            Self::CommandResult(answer) => answer.detail != Some(ReplyDetail::Incidental),
            Self::QueryFinished { .. } | Self::NodeSelected(_) | Self::Warning(_) => true,
            _ => false,
        }
    }

    /// Returns whether this notice is about a peer that has come or gone.
    pub fn is_turnover(&self) -> bool {
        matches!(
            self,
            Self::PeersLost { .. }
                | Self::PeersReconnected { .. }
                | Self::PeerDiscovered(_)
                | Self::GuestJoined(_)
                | Self::Turnover { .. }
        )
    }

    pub fn tone(&self) -> Tone {
        let is_good = match self {
            Self::Turnover { tone, .. } => return *tone,
            Self::CommandEntered(_) => return Tone::Input,
            Self::CommandResult(answer) => answer.is_ok(),
            Self::QueryFinished { verdict, breaks_rule, .. } => verdict.is_ok() && !breaks_rule,
            Self::Stepped { .. }
            | Self::NodeSelected(_)
            | Self::GuestJoined(_)
            | Self::PeerDiscovered(_)
            | Self::PeersReconnected { .. }
            | Self::ValueReplaced { .. }
            | Self::Listening(_)
            | Self::Success(_) => true,
            Self::PeersLost { failure, .. } => is_goodbye(failure),
            Self::NotPolled(_) | Self::CallRejected { .. } | Self::Warning(_) | Self::Problem(_) => false,
        };
        if is_good { Tone::Success } else { Tone::Problem }
    }

    /// Merges the peers of `other` into this notice if both report the same loss or reconnection.
    ///
    /// Returns whether the notices were merged.
    fn try_merge(&mut self, other: &Self) -> bool {
        let (peers, other_peers) = match (self, other) {
            (Self::PeersLost { peers, failure }, Self::PeersLost { peers: other_peers, failure: other_failure })
                if failure == other_failure =>
            {
                (peers, other_peers)
            }
            (Self::PeersReconnected { peers }, Self::PeersReconnected { peers: other_peers }) => (peers, other_peers),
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
            Self::QueryFinished { query, verdict, .. } if *query == query_id => Some(verdict),
            _ => None,
        }
    }
}

/// A bounded log of the latest notices.
#[derive(Clone, Debug, Default)]
pub struct Notices {
    /// The notices, oldest first.
    entries: VecDeque<Notice>,
    /// The discoveries of visitors, oldest first. The screen omits them, but a log may not have read them yet.
    withdrawn: VecDeque<Notice>,
    next_number: u64,
    /// The IDs of presenter commands that have not returned a result yet.
    presenter_commands: VecDeque<CommandId>,
    /// The `dial` commands that have not returned a result yet, with the numbers of their echoes.
    running_dials: VecDeque<(CommandId, u64)>,
    /// The latest command that changes the demo network if it succeeds.
    network_command: Option<CommandId>,
    /// The latest results of such commands, oldest first. They concern every node.
    network_changes: VecDeque<(Timestamp, CommandReply)>,
    /// The latest commands that have ended without a query.
    answered_commands: VecDeque<(CommandId, CommandReply)>,
    /// When the latest notices about replaced values were added, oldest first.
    replacement_times: VecDeque<Timestamp>,
}

impl Notices {
    /// Adds a notice that echoes a command line.
    pub(super) fn on_command_started(&mut self, command_id: CommandId, line: &str, at: Timestamp) -> bool {
        if matches!(effect_of(line), Some(Effect::ControlsStepping | Effect::Captures)) {
            push_bounded(&mut self.presenter_commands, command_id, MAX_PRESENTER_COMMANDS);
        }
        if effect_of(line) == Some(Effect::ChangesNetwork) {
            self.network_command = Some(command_id);
        }
        if command_for_line(line).is_some_and(|command| command.name == "dial") {
            push_bounded(&mut self.running_dials, (command_id, self.next_number), MAX_NOTICES);
        }
        self.add(NoticeKind::CommandEntered(truncate_chars(line, MAX_COMMAND_CHARS)), at)
    }

    /// Adds the result of a command. The result of a presenter command is hidden from the audience unless it failed.
    pub(super) fn on_command_finished(
        &mut self,
        command_id: CommandId,
        mut answer: CommandReply,
        at: Timestamp,
    ) -> bool {
        answer.text = answer.text.truncated(MAX_MESSAGE_CHARS);
        self.running_dials.retain(|(id, _)| *id != command_id);
        push_bounded(&mut self.answered_commands, (command_id, answer.clone()), MAX_NOTICES);
        if let Some(index) = self.presenter_commands.iter().position(|id| *id == command_id) {
            self.presenter_commands.remove(index);
            if answer.is_ok() {
                answer.detail = Some(ReplyDetail::Incidental);
            }
        }
        if self.network_command == Some(command_id) && answer.is_ok() {
            push_bounded(&mut self.network_changes, (at, answer.clone()), MAX_NETWORK_CHANGES);
        }
        self.add(NoticeKind::CommandResult(answer), at)
    }

    /// Adds the changes to the demo network that were made from other nodes since this one was last selected.
    pub(super) fn catch_up(&mut self, previous: &Self) {
        if let Some(left_at) = self.entries.back().map(|notice| notice.at) {
            for (at, answer) in previous.network_changes.iter().filter(|(at, _)| *at > left_at) {
                // An audience has seen the result already.
                self.add(
                    NoticeKind::CommandResult(CommandReply { detail: Some(ReplyDetail::Incidental), ..answer.clone() }),
                    *at,
                );
            }
        }
        self.network_changes.clone_from(&previous.network_changes);
    }

    pub fn has_warning(&self, warning: &Warning) -> bool {
        self.entries.iter().any(|notice| matches!(&notice.kind, NoticeKind::Warning(other) if other == warning))
    }

    /// Returns the target of the `dial` command that `notice` echoes, unless that command has ended.
    pub fn running_dial<'a>(&self, notice: &'a Notice) -> Option<&'a str> {
        let NoticeKind::CommandEntered(line) = &notice.kind else { return None };
        let is_running = self.running_dials.iter().any(|(_, number)| *number == notice.number);
        if is_running { line.split_whitespace().nth(1) } else { None }
    }

    pub(super) fn is_dialing(&self) -> bool {
        !self.running_dials.is_empty()
    }

    /// Forgets the IDs of commands, which a restarted node uses again.
    pub(super) fn forget_commands(&mut self) {
        self.answered_commands.clear();
        self.running_dials.clear();
    }

    /// Returns the result of a recent command that has ended without a query.
    pub fn answer_to(&self, command_id: CommandId) -> Option<&CommandReply> {
        self.answered_commands.iter().find(|(id, _)| *id == command_id).map(|(_, answer)| answer)
    }

    /// Reports that a peer has replaced one of this node's values, unless that has happened too often lately.
    pub(super) fn on_value_replaced(&mut self, key: &Key, publisher: PeerId, at: Timestamp) {
        self.replacement_times.retain(|time| at.since(*time) < REPLACEMENT_WINDOW);
        if self.replacement_times.len() == MAX_REPLACEMENT_NOTICES {
            return;
        }
        self.replacement_times.push_back(at);

        let key_name = truncate_chars(&display_key(key), MAX_COMMAND_CHARS);
        let is_last = self.replacement_times.len() == MAX_REPLACEMENT_NOTICES;
        self.add(NoticeKind::ValueReplaced { key_name, publisher, is_last }, at);
    }

    /// Reports a rejected call in place of the last one with the same source and error, so that a flood is only counted.
    pub(super) fn on_call_rejected(&mut self, call: RejectedCall, description: String, at: Timestamp) {
        let alike = self.entries.iter().enumerate().find_map(|(index, notice)| match &notice.kind {
            NoticeKind::CallRejected { call: old, .. } if old.source == call.source && old.error == call.error => {
                Some((index, old.count))
            }
            _ => None,
        });
        if let Some((index, count)) = alike {
            // Every snapshot repeats the latest calls.
            if call.is_old() && call.count <= count {
                return;
            }
            self.entries.remove(index);
        }
        self.add(NoticeKind::CallRejected { call: Box::new(call), description }, at);
    }

    /// Adds a notice. Always returns `true`, because the screen needs to be redrawn.
    ///
    /// A repeat of the latest notice only updates its time, and peers that are lost or regained together share a
    /// notice.
    pub fn add(&mut self, kind: NoticeKind, at: Timestamp) -> bool {
        let kind = kind.truncated();
        // The discovery of each visitor stands between its departure and that of the one before.
        let is_passed = |notice: &Notice| {
            matches!((&kind, &notice.kind), (NoticeKind::PeersLost { .. }, NoticeKind::PeerDiscovered(_)))
                && at.since(notice.at) < MERGE_WINDOW
        };
        if let Some(latest) = self.entries.iter_mut().rfind(|notice| !is_passed(notice)) {
            let is_repeat = latest.kind == kind;
            let is_recent = at.since(latest.at) < MERGE_WINDOW;
            if is_repeat || (is_recent && latest.kind.try_merge(&kind)) {
                latest.at = at;
                return true;
            }
        }

        push_bounded(&mut self.entries, Notice { number: self.next_number, kind, at }, MAX_NOTICES);
        self.next_number += 1;
        true
    }

    /// Withdraws the discovery of a peer that was only a visitor.
    pub fn forget_visit(&mut self, peer: PeerId) {
        let is_discovery = |notice: &Notice| matches!(notice.kind, NoticeKind::PeerDiscovered((id, _)) if id == peer);
        while let Some(notice) = self.entries.iter().position(is_discovery).and_then(|at| self.entries.remove(at)) {
            push_bounded(&mut self.withdrawn, notice, MAX_NOTICES);
        }
    }

    pub fn withdrawn(&self) -> impl DoubleEndedIterator<Item = &Notice> {
        self.withdrawn.iter()
    }

    /// Replaces the verdict in the latest notice about a query, provided that the notice is recent.
    pub(super) fn update_verdict(&mut self, query: QueryId, verdict: &Arc<Verdict>) {
        let mut recent = self.entries.iter_mut().rev().take(VERDICT_SEARCH_DEPTH);
        if let Some(old_verdict) = recent.find_map(|notice| notice.kind.verdict_mut(query)) {
            *old_verdict = Arc::clone(verdict);
        }
    }

    /// Marks the recent notices about a query whose lookup breaks a rule.
    pub(super) fn flag_broken_rule(&mut self, query_id: QueryId) {
        for notice in self.entries.iter_mut().rev().take(VERDICT_SEARCH_DEPTH) {
            if let NoticeKind::QueryFinished { query, breaks_rule, .. } = &mut notice.kind
                && *query == query_id
            {
                *breaks_rule = true;
            }
        }
    }

    /// Replaces a query's preliminary verdict with the final one, if the latest notice is about that query.
    ///
    /// Returns whether the verdict was replaced.
    pub(super) fn finalize_verdict(&mut self, query: QueryId, verdict: &Arc<Verdict>, at: Timestamp) -> bool {
        let Some(latest) = self.entries.back_mut() else { return false };
        let Some(preliminary) = latest.kind.verdict_mut(query) else { return false };
        *preliminary = Arc::clone(verdict);
        latest.at = at;
        true
    }

    /// Removes the notices from `time` on, and returns them, oldest first.
    pub(super) fn split_off(&mut self, time: Timestamp) -> Vec<NoticeKind> {
        let kept = self.entries.iter().rposition(|notice| notice.at < time).map_or(0, |index| index + 1);
        self.next_number = self.entries.get(kept).map_or(self.next_number, |notice| notice.number);
        self.entries.drain(kept..).map(|notice| notice.kind).collect()
    }

    /// Returns whether a notice echoes `pause`, `step` or `resume`, or reports the result of such a command.
    pub fn is_about_stepping(&self, notice: &Notice) -> bool {
        let echo = match &notice.kind {
            NoticeKind::Stepped { .. } => return true,
            NoticeKind::CommandResult(_) => notice.number.checked_sub(1).and_then(|number| self.get(number)),
            _ => Some(notice),
        };
        let Some(Notice { kind: NoticeKind::CommandEntered(line), .. }) = echo else { return false };
        effect_of(line) == Some(Effect::ControlsStepping)
    }

    pub fn last(&self) -> Option<&Notice> {
        self.entries.back()
    }

    /// Returns the notice with this sequence number, unless it has been evicted.
    pub fn get(&self, number: u64) -> Option<&Notice> {
        self.entries.get(self.entries.binary_search_by_key(&number, |notice| notice.number).ok()?)
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &Notice> {
        self.entries.iter().rev()
    }
}

/// Formats the result of `be`.
pub fn format_switch(name: &str, reason: Option<&str>) -> String {
    match reason {
        Some(reason) => format!("switched to {name}, {reason}"),
        None => format!("switched to {name}"),
    }
}

fn format_step(step: u64, request_count: usize, lookup_step: Option<u16>) -> String {
    let requests = if request_count == 0 { "no request".to_owned() } else { pluralize(request_count, "request") };
    match lookup_step.filter(|lookup_step| u64::from(*lookup_step) != step) {
        Some(lookup_step) => format!("step {step}: {requests} sent (step {lookup_step} of this lookup)"),
        None => format!("step {step}: {requests} sent"),
    }
}

fn format_lost_peers(peers: &[PeerWithAddress], failure: &Failure) -> Message {
    if is_goodbye(failure) {
        return Message::join(peers.iter().map(|(peer, _)| Message::from(*peer)), MAX_NAMED_PEERS, 0) + " left";
    }
    let count = if peers.len() == 1 { String::new() } else { format!("{} peers: ", peers.len()) };
    Message::from("lost ") + count + format_peer_list(peers) + format!(": {failure}")
}

fn format_reconnected_peers(peers: &[PeerWithAddress]) -> Message {
    match peers {
        [peer] => format_peer(peer) + " is back",
        _ => Message::from(format!("{} peers are back: ", peers.len())) + format_peer_list(peers),
    }
}

/// Lists the first few peers by name and counts the rest.
fn format_peer_list(peers: &[PeerWithAddress]) -> Message {
    Message::join(peers.iter().map(format_peer), MAX_NAMED_PEERS, 0)
}

fn format_peer((peer, address): &PeerWithAddress) -> Message {
    match address {
        Some(address) => Message::from(*peer) + format!(" at {address}"),
        None => Message::from(*peer),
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
        for (command_id, (line, ..)) in (1..).map(CommandId).zip(commands) {
            notices.on_command_started(command_id, line, Timestamp(0));
        }

        for (command_id, (line, is_ok, is_shown)) in (1..).map(CommandId).zip(commands) {
            let answer = if is_ok { CommandReply::ok(line) } else { CommandReply::failed(line) };
            notices.on_command_finished(command_id, answer, Timestamp(0));
            assert_eq!(notices.last().map(|notice| notice.kind.is_result()), Some(is_shown), "{line}");
        }
    }
}
