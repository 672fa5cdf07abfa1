//! Completes the word at the cursor.

use std::ops::Range;

use super::{
    Spec,
    copied::{range_of, words_of},
    node_number, spec,
    table::COMMANDS,
    typed,
    words::{Quoting, Words},
    write::typed_target,
};
use crate::dht::Key;

/// Most candidates to offer: more than fit on a line, to show that more must be typed.
const MAX_CANDIDATES: usize = 100;

/// The names that a line can be completed with.
pub struct Known<'a> {
    /// Keys, the most likely ones first.
    pub keys: &'a mut dyn Iterator<Item = &'a Key>,
    /// Peers, by node name or by the end of their ID.
    pub peers: &'a mut dyn Iterator<Item = String>,
}

/// A word that may be typed at the cursor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Candidate {
    /// As it would be typed.
    pub word: String,
    pub what: Offer,
}

/// The kind of a candidate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Offer {
    Command(&'static Spec),
    /// A key that was typed, stored or looked up.
    Key,
    /// A peer, by the end of its ID.
    Peer,
    /// A demo node.
    Node,
    /// A word of the language, for an argument.
    Word(&'static str),
}

/// The candidates for the word at the cursor, and its position.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Completion {
    /// The bytes of the line that a candidate replaces.
    pub at: Range<usize>,
    /// Best first.
    pub candidates: Vec<Candidate>,
}

/// Returns the candidates at the cursor, a byte index into the line.
pub fn complete(line: &str, cursor: usize, mut known: Known<'_>) -> Completion {
    let cursor = (0..=cursor.min(line.len())).rev().find(|at| line.is_char_boundary(*at)).unwrap_or(0);
    let command = range_of(line);
    let is_mark = |part: &str| !part.trim().is_empty();
    if cursor < command.start && is_mark(&line[..command.start])
        || cursor > command.end && is_mark(&line[command.end..])
    {
        return Completion { at: cursor..cursor, candidates: Vec::new() }; // next to a bullet, prompt or backtick
    }
    let word = TypedWord::of(line, cursor);
    let mut candidates = Candidates::like(&word.fragment);
    if word.index == 0 && word.arguments(line).is_empty() {
        candidates.commands();
    }
    for argument in word.arguments(line) {
        offer(&mut candidates, argument, &mut known);
    }
    Completion { at: word.at, candidates: candidates.best() }
}

/// Offers the values of an argument as the table writes it: `KEY|PEER`, `one|majority|all|N`.
fn offer(candidates: &mut Candidates, argument: &'static str, Known { keys, peers }: &mut Known<'_>) {
    let or_peer = argument.contains("PEER");
    for choice in argument.trim_matches(['[', ']', '…']).split('|') {
        match choice {
            "KEY" if or_peer => {
                keys.for_each(|key| candidates.offer(&key.to_string(), Offer::Key, || typed_target(key)));
            }
            "KEY" => keys.for_each(|key| candidates.offer(&key.to_string(), Offer::Key, || typed(key))),
            "PEER" => candidates.peers(peers),
            "NODE" => {
                let many = argument.ends_with('…');
                candidates.words(if many {
                    &["random:10", "random:half", "holders:10", "holders:half", "holders:all", "closest:10", "far:10"]
                } else {
                    &["random:1", "holders:1", "closest:1", "far:1"]
                });
                candidates.peers(peers);
            }
            "COMMAND" => candidates.commands(),
            word if word.chars().all(|c| c.is_ascii_lowercase() || c == '-') => candidates.words(&[word]),
            _ => {} // numbers, values and addresses cannot be guessed
        }
    }
}

/// The word at the cursor: its index, its position, and the part before the cursor.
struct TypedWord {
    index: usize,
    at: Range<usize>,
    fragment: String,
}

impl TypedWord {
    fn of(line: &str, cursor: usize) -> Self {
        let mut count = 0;
        for (index, word) in words_of(line).enumerate() {
            if cursor < word.at.start {
                return Self { index, at: cursor..cursor, fragment: String::new() };
            }
            if cursor <= word.at.end {
                let typed = &line[word.at.start..cursor];
                let fragment = match Words::of(typed).next() {
                    Some(typed) if index > 0 => typed.plain().to_owned(),
                    _ => typed.to_owned(),
                };
                let end = match word.fault {
                    Some(Quoting::Open(_)) => {
                        cursor + line[cursor..].find(char::is_whitespace).unwrap_or(line.len() - cursor)
                    }
                    Some(Quoting::Glued) | None => word.at.end,
                };
                return Self { index, at: word.at.start..end, fragment };
            }
            count = index + 1;
        }
        Self { index: count, at: cursor..cursor, fragment: String::new() }
    }

    /// Returns the arguments that may come here, as the table writes them: one by its position, or any option.
    fn arguments(&self, line: &str) -> Vec<&'static str> {
        let mut words = words_of(line);
        let spec = words.next().and_then(|word| spec::named(word.raw));
        let (Some(spec), Some(before)) = (spec, self.index.checked_sub(1)) else { return Vec::new() };
        let wants_option = self.fragment.starts_with('-');
        let mut wanted = spec.arguments.split_whitespace().filter(|word| word.starts_with("[--") == wants_option);
        if wants_option {
            return wanted.collect();
        }
        let options = words.take(before).filter(|word| word.raw.starts_with("--")).count();
        let last = || spec.arguments.split_whitespace().last().filter(|last| last.ends_with('…'));
        wanted.nth(before - options).or_else(last).into_iter().collect()
    }
}

/// The candidates that match a fragment: first those that begin with it, then those that contain it.
struct Candidates {
    fragment: String,
    begin: Vec<Candidate>,
    contain: Vec<Candidate>,
}

impl Candidates {
    fn like(fragment: &str) -> Self {
        Self { fragment: fragment.to_owned(), begin: Vec::new(), contain: Vec::new() }
    }

    /// Adds a candidate if `text` matches. `typed` returns it as it is typed.
    fn offer(&mut self, text: &str, what: Offer, typed: impl FnOnce() -> String) {
        let list = match text.find(&self.fragment) {
            Some(0) => &mut self.begin,
            Some(_) => &mut self.contain,
            None => return,
        };
        if list.len() < MAX_CANDIDATES {
            list.push(Candidate { word: typed(), what });
        }
    }

    /// Adds words of the language that begin with the fragment, in either case.
    fn words(&mut self, words: &[&'static str]) {
        self.begin_with(words.iter().map(|word| (*word, Offer::Word(word))));
    }

    fn commands(&mut self) {
        self.begin_with(COMMANDS.iter().map(|spec| (spec.name, Offer::Command(spec))));
    }

    fn begin_with(&mut self, words: impl Iterator<Item = (&'static str, Offer)>) {
        let fragment = self.fragment.to_ascii_lowercase();
        let like = words.filter(|(word, _)| word.starts_with(&fragment));
        self.begin.extend(like.map(|(word, what)| Candidate { word: word.to_owned(), what }));
    }

    /// Adds peers, including demo nodes.
    fn peers(&mut self, peers: &mut dyn Iterator<Item = String>) {
        for peer in peers {
            let what = if node_number(&peer).is_some() { Offer::Node } else { Offer::Peer };
            self.offer(&peer, what, || peer.clone());
        }
    }

    fn best(mut self) -> Vec<Candidate> {
        self.begin.append(&mut self.contain);
        self.begin.truncate(MAX_CANDIDATES);
        self.begin
    }
}

impl Offer {
    /// Describes the candidate.
    pub fn about(self) -> &'static str {
        match self {
            Self::Command(spec) => spec.about,
            Self::Key => "a key from this session",
            Self::Peer => "a peer",
            Self::Node => "a demo node",
            Self::Word(word) => match word {
                "server" => "respond to other peers",
                "client" => "only send requests",
                "auto" => "client until other peers can reach this node, then server",
                "one" => "one is enough",
                "majority" => "more than half of k",
                "all" => "all k",
                "terminal" => "the colors of your terminal",
                "dark" => "light text on a dark background",
                "high-contrast" => "strong contrast, on black",
                "high-contrast-light" => "strong contrast, on white",
                "color-blind" => "blue, orange and yellow",
                "nodes" => "running demo nodes",
                "k" => "places in a bucket, and copies of a record",
                "holders" => "running nodes that hold the key of the script's last query",
                "peers" => "peers in the routing table of the selected node",
                "far" => "running nodes that do not share the first bit with the selected node",
                "far-peers" => "peers in its bucket for those, cpl 0",
                "asked" => "peers that the last query asked",
                "on" => "turn it on",
                "off" => "turn it off",
                "--silent" => "keep their connections open, but stop responding",
                "light" | "--light" => "dark text on a light background, as in light themes",
                "--picture" => "only the picture of the lookup",
                "--providers" => "check which of them know a provider",
                "--every" => "repeat the check at this interval, until `copies off`",
                "--region" => "before the key: also store at all other peers near it, against sybils",
                "--disjoint-paths" => "start it anew, to look up on paths that share no peer",
                "--tables" => "also read the routing table of each peer",
                "--parallel" => "peers to query at a time [default: 128]",
                "--limit" => "most peers to visit [default: 50,000]",
                "--last" => "also include earlier events, from the last DUR",
                "random:10" => "ten random nodes",
                "random:1" => "a random node",
                "random:half" => "half of the nodes, at random",
                "holders:10" => "ten nodes that hold the key of the last query",
                "holders:half" => "half of the nodes that hold the key of the last query",
                "holders:all" => "all nodes that hold the key of the last query",
                "holders:1" => "a node that holds the key of the last query",
                "closest:10" => "the ten nodes closest to the key of the last query",
                "closest:1" => "the node closest to the key of the last query",
                "far:10" => "the ten nodes farthest from the key of the last query that do not hold it",
                "far:1" => "the node farthest from the key of the last query that does not hold it",
                "now" => "the end, or the present of a node that runs",
                "at" => "a time of day, e.g. at 14:05",
                "not" => "any outcome except this one",
                _ => "",
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completed(line: &str) -> (Vec<String>, Range<usize>) {
        let cursor = line.find('▏').expect("a cursor");
        let keys = ["greeting", "great day", "meeting", "0x", "hash:a"].map(Key::new);
        let mut peers = ["n0", "n1", "n10", "kQ7vab"].into_iter().map(str::to_owned);
        let known = Known { keys: &mut keys.iter(), peers: &mut peers };
        let done = complete(&line.replace('▏', ""), cursor, known);
        (done.candidates.into_iter().map(|candidate| candidate.word).collect(), done.at)
    }

    #[test]
    fn word_at_cursor_is_completed() {
        let cases: [(&str, &[&str], Range<usize>); 26] = [
            ("p▏", &["put", "provide", "providers", "pause", "ping", "partition", "peers"], 0..1),
            (" PU▏", &["put"], 1..3),
            ("p▏xx a", &["put", "provide", "providers", "pause", "ping", "partition", "peers"], 0..3),
            ("get gre▏", &["greeting", "\"great day\""], 4..7),
            ("get eet▏", &["greeting", "meeting"], 4..7),
            ("get \"great d▏", &["\"great day\""], 4..12),
            ("get \"gre▏x", &["greeting", "\"great day\""], 4..9),
            ("GET_PROVIDERS me▏", &["meeting"], 14..16),
            ("put meet▏ value", &["meeting"], 4..8),
            ("put meeting me▏", &[], 12..14),
            ("closest gree▏", &["\"greeting\""], 8..12),
            ("closest n1▏", &["n1", "n10"], 8..10),
            ("forget Q7▏", &["kQ7vab"], 7..9),
            ("mode ▏", &["server", "client", "auto"], 5..5),
            ("quorum m▏", &["majority"], 7..8),
            ("help b▏", &["bootstrap", "be", "buckets"], 5..6),
            ("get greeting ▏", &[], 13..13),
            ("frob gre▏", &[], 5..8),
            ("dial /ip▏", &[], 5..8),
            ("be n1▏", &["n1", "n10"], 3..5),
            ("kill n1▏", &["n1", "n10"], 5..7),
            ("be r▏", &["random:1"], 3..4),
            ("kill ho▏", &["holders:10", "holders:half", "holders:all"], 5..7),
            ("kill --▏", &["--silent"], 5..7),
            ("kill --silent n0 n1▏", &["n1", "n10"], 17..19),
            ("churn o▏", &["off"], 6..7),
        ];
        for (line, expected, at) in cases {
            let (candidates, found) = completed(line);
            assert_eq!(candidates, expected, "{line}");
            assert_eq!(found, at, "{line}");
        }
    }

    #[test]
    fn empty_line_offers_every_command() {
        assert_eq!(completed("▏").0.len(), COMMANDS.len());
    }

    #[test]
    fn number_of_candidates_is_limited() {
        let keys: Vec<_> = (0..200).map(|n| Key::new(format!("x{n}"))).collect();
        let known = Known { keys: &mut keys.iter(), peers: &mut std::iter::empty() };
        assert_eq!(complete("get ", 4, known).candidates.len(), MAX_CANDIDATES);
    }
}
