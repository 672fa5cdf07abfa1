//! Notices about recent events: the latest is on the screen, the others can be read back.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use super::push_latest;
use crate::{
    command::{Command, NameMatch, NodeCommand, SessionCommand, parse},
    dht::{Answer, Detail, Failure, Kind, Multiaddr, PeerId, QueryId, Timestamp, Verdict, Warning, cut, tail, times},
};

/// Peers listed in a notice; others are only counted.
const LISTED: usize = 5;

/// Notices kept: enough for a lecture, in a few kilobytes.
const MAX_NOTICES: usize = 500;
/// Characters of a typed line that a notice shows: a key alone may have 64 KiB.
const MAX_LINE: usize = 200;
/// Commands that run at the same time, of those whose results are no news: each ends at once, except in a damaged
/// recording.
const MAX_ASIDES: usize = 20;
/// The last notices, among which one is renewed.
const MAX_RENEWED: usize = 20;
/// Characters of a sentence: more than kadscope's own have, since they may quote other programs.
const MAX_SENTENCE: usize = 1_000;
/// Peers that are lost within this time of each other share one notice.
const TOGETHER: Duration = Duration::from_secs(10);
/// Peers in such a notice.
const MAX_TOGETHER: usize = 1_000;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notice {
    /// Sequence number, starting at 0.
    pub number: u64,
    pub what: What,
    pub at: Timestamp,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum What {
    /// A typed line.
    Typed(String),
    /// The result of a command.
    Answered(Answer),
    /// The result of a query.
    Ended {
        query: QueryId,
        kind: Kind,
        /// What sentences call its target.
        called: String,
        verdict: Arc<Verdict>,
    },
    /// Paused queries advanced by one step.
    Stepped {
        step: u64,
        /// Number of peers queried.
        asked: usize,
    },
    /// This node was selected.
    Be(String),
    /// Peers became unreachable, all for the same reason.
    Lost { peers: Vec<(PeerId, Option<Multiaddr>)>, failure: Failure },
    /// Peers that were lost are connected again.
    Back { peers: Vec<(PeerId, Option<Multiaddr>)> },
    /// This node listens on a new address.
    Listening(Multiaddr),
    /// Good news that is only a sentence.
    Good(String),
    /// Bad news that is only a sentence.
    Bad(String),
    /// Another program did not poll its swarm for this time.
    NotPolled(Duration),
    /// Something went wrong.
    Warned(Warning),
}

/// Whether a notice is good or bad news.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tone {
    Typed,
    Good,
    Bad,
}

impl Tone {
    /// Returns the mark before such a notice.
    pub fn mark(self) -> &'static str {
        match self {
            Self::Typed => ">",
            Self::Good => "✓",
            Self::Bad => "✗",
        }
    }
}

impl What {
    /// Returns the notice as a sentence, or the typed line.
    pub fn said(&self) -> String {
        let said = match self {
            Self::Typed(line) => return line.clone(),
            Self::Answered(answer) => return answer.text.clone(), // already cut by `shortened`
            Self::Ended { kind, called, verdict, .. } => return verdict.sentence(*kind, called),
            Self::Stepped { step, asked } => stepped(*step, *asked),
            Self::Be(name) => format!("switched to {name}"),
            Self::Lost { peers, failure } => peers_lost(peers, failure),
            Self::Back { peers } => peers_back(peers),
            Self::Listening(address) => format!("listening on {address}"),
            Self::Good(text) | Self::Bad(text) => text.clone(),
            Self::NotPolled(silence) => format!("the program did not poll its swarm for {} s", silence.as_secs()),
            Self::Warned(warning) => warning.to_string(),
        };
        cut(&said, MAX_SENTENCE)
    }

    /// Cuts keys and other programs' texts to the length that sentences show.
    fn shortened(self) -> Self {
        match self {
            Self::Answered(answer) => Self::Answered(Answer { text: cut(&answer.text, MAX_SENTENCE), ..answer }),
            Self::Warned(Warning::Recorded(text)) => Self::Warned(Warning::Recorded(cut(&text, MAX_SENTENCE))),
            short => short,
        }
    }

    /// Returns whether it is a result for an audience: of a query, or of a command that is about the network.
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

    /// Merges peers that were lost, or came back, into a notice of the same kind. Returns whether it did.
    fn merge(&mut self, other: &Self) -> bool {
        let (peers, more) = match (self, other) {
            (Self::Lost { peers, failure }, Self::Lost { peers: more, failure: same }) if failure == same => {
                (peers, more)
            }
            (Self::Back { peers }, Self::Back { peers: more }) => (peers, more),
            _ => return false,
        };
        let has_room = peers.len() + more.len() <= MAX_TOGETHER;
        if has_room {
            let is_new = |(peer, _): &&(PeerId, _)| !peers.iter().any(|(known, _)| known == peer);
            let new: Vec<_> = more.iter().filter(is_new).cloned().collect();
            peers.extend(new);
        }
        has_room
    }
}

/// The last notices, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Notices {
    all: VecDeque<Notice>,
    /// The last commands whose results are no news for an audience, by number.
    asides: VecDeque<u64>,
}

impl Notices {
    /// Adds the line of a command.
    pub(super) fn begin(&mut self, n: u64, line: &str, at: Timestamp) -> bool {
        if is_aside(line) {
            push_latest(&mut self.asides, n, MAX_ASIDES);
        }
        self.add(What::Typed(cut(line, MAX_LINE)), at)
    }

    /// Adds the result of a command. Failures are always news.
    pub(super) fn end(&mut self, n: u64, mut answer: Answer, at: Timestamp) -> bool {
        if let Some(place) = self.asides.iter().position(|aside| *aside == n) {
            self.asides.remove(place);
            if answer.is_ok() {
                answer.detail = Some(Detail::Aside);
            }
        }
        self.add(What::Answered(answer), at)
    }

    /// Adds a notice. A repeated notice only updates the time, and peers that are lost together share one.
    pub fn add(&mut self, what: What, at: Timestamp) -> bool {
        let what = what.shortened();
        if let Some(last) = self.all.back_mut()
            && (last.what == what || at.since(last.at) < TOGETHER && last.what.merge(&what))
        {
            last.at = at;
            return true;
        }
        let number = self.all.back().map_or(0, |last| last.number + 1);
        push_latest(&mut self.all, Notice { number, what, at }, MAX_NOTICES);
        true
    }

    /// Replaces the verdict in the latest notice about a query, if it is among the last ones.
    pub(super) fn renew(&mut self, query: QueryId, verdict: &Arc<Verdict>) {
        let is_it = |notice: &&mut Notice| matches!(notice.what, What::Ended { query: of, .. } if of == query);
        if let Some(Notice { what: What::Ended { verdict: old, .. }, .. }) =
            self.all.iter_mut().rev().take(MAX_RENEWED).find(is_it)
        {
            *old = Arc::clone(verdict);
        }
    }

    /// Replaces the early verdict on a query in the last notice. Returns whether the last notice was about it.
    pub(super) fn conclude(&mut self, query: QueryId, verdict: &Arc<Verdict>, at: Timestamp) -> bool {
        let last = self.all.back_mut().filter(|last| matches!(last.what, What::Ended { query: of, .. } if of == query));
        let Some(Notice { what: What::Ended { verdict: early, .. }, at: then, .. }) = last else { return false };
        (*early, *then) = (Arc::clone(verdict), at);
        true
    }

    pub fn last(&self) -> Option<&Notice> {
        self.all.back()
    }

    /// Returns the notice with this number, if it is kept.
    pub fn get(&self, number: u64) -> Option<&Notice> {
        let first = self.all.front()?.number;
        self.all.get(usize::try_from(number.checked_sub(first)?).ok()?)
    }

    pub fn newest_first(&self) -> impl Iterator<Item = &Notice> {
        self.all.iter().rev()
    }
}

/// Returns whether a command only serves whoever gives a lecture, such as `pause` and `screen`.
fn is_aside(line: &str) -> bool {
    use SessionCommand::{Export, Record, Screen};
    matches!(
        parse(line, &|_| NameMatch::None),
        Ok(Command::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume)
            | Command::Session(Record { .. } | Export { .. } | Screen { .. }))
    )
}

fn stepped(step: u64, asked: usize) -> String {
    match asked {
        0 => format!("step {step}: no request sent"),
        n => format!("step {step}: {} sent", times(n, "request")),
    }
}

fn peers_lost(peers: &[(PeerId, Option<Multiaddr>)], why: &Failure) -> String {
    match peers {
        [one] => format!("lost {}: {why}", located(one)),
        many => format!("lost {} peers: {}: {why}", many.len(), first_of(many)),
    }
}

fn peers_back(peers: &[(PeerId, Option<Multiaddr>)]) -> String {
    match peers {
        [one] => format!("{} is back", located(one)),
        many => format!("{} peers are back: {}", many.len(), first_of(many)),
    }
}

fn first_of(peers: &[(PeerId, Option<Multiaddr>)]) -> String {
    let first: Vec<String> = peers.iter().take(LISTED).map(located).collect();
    let more = match peers.len().saturating_sub(LISTED) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    first.join(", ") + &more
}

fn located((peer, address): &(PeerId, Option<Multiaddr>)) -> String {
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
        for (n, (line, ..)) in (1..).zip(commands) {
            notices.begin(n, line, Timestamp(0));
        }
        for (n, (line, is_ok, is_shown)) in (1..).zip(commands) {
            notices.end(n, if is_ok { Answer::ok(line) } else { Answer::failed(line) }, Timestamp(0));
            assert_eq!(notices.last().map(|last| last.what.is_result()), Some(is_shown), "{line}");
        }
    }
}
