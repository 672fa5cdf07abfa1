//! Tab completion for the command line.

use std::ops::Range;

use super::{
    CommandSpec, OptionSpec,
    format::format_lookup_target,
    format_key, parse_node_index,
    pasted::{command_span, command_words},
    table::{self, COMMANDS},
    words::{QuoteError, Word, Words},
};
use crate::dht::{IdSpace, Key, PeerId, short_id};

/// Limit on the number of candidates. It is more than fit on a line, so the user sees that more must be typed.
const MAX_CANDIDATES: usize = 100;

/// The selectors offered for an argument that takes exactly one demo node.
const SINGLE_NODE_SELECTORS: &[&str] = &["random:1", "holders:1", "closest:1", "far:1"];
/// The selectors offered for an argument that takes any number of demo nodes.
const MULTI_NODE_SELECTORS: &[&str] =
    &["random:10", "random:25%", "random:half", "holders:10", "holders:half", "holders:all", "closest:10", "far:10"];

/// The keys and peers from which candidates are drawn.
pub struct CompletionSources<'a> {
    /// The known keys, with the most likely ones first.
    pub keys: &'a mut dyn Iterator<Item = &'a Key>,
    /// The known peers, each as a node name or as a suffix of its ID.
    pub peers: &'a mut dyn Iterator<Item = String>,
    /// The names that peers claim. A name completes to its peer's ID.
    pub names: &'a [(PeerId, &'a str)],
    pub ids: Option<IdSpace>,
}

/// A word that can be inserted at the cursor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Candidate {
    /// The text to insert, quoted if necessary.
    pub word: String,
    pub kind: CandidateKind,
}

/// What a candidate refers to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CandidateKind {
    Command(&'static CommandSpec),
    /// A key that was typed, stored or looked up before.
    Key,
    /// A peer, identified by a suffix of its ID.
    Peer,
    /// A peer whose name matches.
    NamedPeer(PeerId),
    /// A demo node.
    Node,
    Option(&'static OptionSpec),
    /// A keyword of the command language.
    Keyword(&'static str),
}

/// The result of completing the word at the cursor.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Completion {
    /// The byte range of the line that a candidate replaces.
    pub span: Range<usize>,
    /// The candidates, with the best match first.
    pub candidates: Vec<Candidate>,
}

/// Completes the word at `cursor`, which is a byte index into `line`.
pub fn complete(line: &str, cursor: usize, mut sources: CompletionSources<'_>) -> Completion {
    let cursor = line.floor_char_boundary(cursor);
    if is_in_decoration(line, cursor) {
        return Completion { span: cursor..cursor, candidates: Vec::new() };
    }

    let word = WordAtCursor::find(line, cursor);
    let mut collector = CandidateCollector::new(&word.fragment);
    if word.index == 0 {
        collector.add_commands();
    } else if word.fragment.starts_with('-') {
        // After the key, an option would become part of the value.
        let spec = table::command_for_line(line).filter(|spec| {
            let mut earlier_words = line[..word.span.start].split_whitespace().rev().take(word.index - 1);
            !spec.arguments.ends_with("VALUE") || earlier_words.all(|word| word.starts_with('-'))
        });
        for option in spec.into_iter().flat_map(|spec| spec.options) {
            collector.add_if_prefix(option.name, CandidateKind::Option(option));
        }
    } else if let Some(syntax) = word.expected_argument(line) {
        collector.add_for_argument(syntax, &mut sources);
    }
    Completion { span: word.span, candidates: collector.finish() }
}

/// Returns `true` if the cursor is outside the command, next to a bullet, a prompt or a backtick.
fn is_in_decoration(line: &str, cursor: usize) -> bool {
    let command = command_span(line);
    let has_prefix = !line[..command.start].trim().is_empty();
    let has_suffix = !line[command.end..].trim().is_empty();
    (has_prefix && cursor < command.start) || (has_suffix && cursor > command.end)
}

/// The options that are followed by a path.
const PATH_OPTIONS: [&str; 2] = ["file", "output"];

/// The word that is being completed.
struct WordAtCursor {
    /// The position among the words of the line, where 0 is the command name.
    index: usize,
    /// The byte range that a candidate replaces.
    span: Range<usize>,
    /// The part of the word before the cursor.
    fragment: String,
}

impl WordAtCursor {
    fn find(line: &str, cursor: usize) -> Self {
        let mut index = 0;
        for word in command_words(line) {
            if cursor < word.span.start {
                break;
            }
            if cursor <= word.span.end {
                return Self::from_word(line, cursor, index, &word);
            }
            index += 1;
        }

        // The cursor is in whitespace, so a new word starts here.
        Self { index, span: cursor..cursor, fragment: String::new() }
    }

    fn from_word(line: &str, cursor: usize, index: usize, word: &Word<'_>) -> Self {
        let before_cursor = &line[word.span.start..cursor];
        let fragment = match Words::new(before_cursor).next() {
            Some(argument) if index > 0 => argument.unquoted().to_owned(),
            _ => before_cursor.to_owned(),
        };

        let end = match word.quote_error {
            // An unclosed quote extends to the end of the line, but the words after the cursor must be kept.
            Some(QuoteError::Unclosed(_)) => {
                line[cursor..].find(char::is_whitespace).map_or(line.len(), |offset| cursor + offset)
            }
            Some(QuoteError::MissingSpace) | None => word.span.end,
        };
        Self { index, span: word.span.start..end, fragment }
    }

    /// Returns the syntax of the positional argument that is valid here, as written in the command table.
    fn expected_argument(&self, line: &str) -> Option<&'static str> {
        let mut words = command_words(line);
        let syntax = table::find(words.next()?.raw)?.arguments.split_whitespace();
        let mut position = 0;
        let mut earlier = words.take(self.index - 1);
        while let Some(word) = earlier.next() {
            match super::words::option_name(word.raw) {
                // If the path is still missing, it is the word at the cursor.
                Some(name) if PATH_OPTIONS.iter().any(|option| option.eq_ignore_ascii_case(name)) => {
                    earlier.next()?;
                }
                Some(_) => {}
                None => position += 1,
            }
        }
        let variadic = syntax.clone().next_back().filter(|last| last.ends_with('…'));
        syntax.filter(|argument| !argument.starts_with("[--")).nth(position).or(variadic)
    }
}

/// Collects the candidates that match a fragment, and ranks prefix matches above substring matches.
struct CandidateCollector<'a> {
    fragment: &'a str,
    prefix_matches: Vec<Candidate>,
    substring_matches: Vec<Candidate>,
}

impl<'a> CandidateCollector<'a> {
    fn new(fragment: &'a str) -> Self {
        Self { fragment, prefix_matches: Vec::new(), substring_matches: Vec::new() }
    }

    /// Adds the candidates for an argument, given its syntax, such as `KEY|PEER` or `one|majority|all|N`.
    fn add_for_argument(&mut self, syntax: &'static str, sources: &mut CompletionSources<'_>) {
        for choice in syntax.trim_matches(['[', ']', '…']).split('|') {
            match choice {
                "KEY" if syntax.contains("PEER") => self.add_keys(sources, |key, _| format_lookup_target(key)),
                "KEY" => self.add_keys(sources, format_key),
                "PEER" => {
                    self.add_named_peers(sources.names);
                    self.add_peers(sources.peers);
                }
                "NODE" => {
                    let is_variadic = syntax.ends_with('…');
                    self.add_keywords(if is_variadic { MULTI_NODE_SELECTORS } else { SINGLE_NODE_SELECTORS });
                    self.add_peers(sources.peers);
                }
                "COMMAND" => self.add_commands(),
                keyword if keyword.chars().all(|c| c.is_ascii_lowercase() || c == '-') => self.add_keywords(&[keyword]),
                // Numbers, values and addresses cannot be completed.
                _ => {}
            }
        }
    }

    fn add_keys(&mut self, sources: &mut CompletionSources<'_>, format: fn(&Key, Option<IdSpace>) -> String) {
        let ids = sources.ids;
        for key in &mut *sources.keys {
            match ids.and_then(|ids| ids.bits_of(key)) {
                Some(bits) => self.add_if_contains(bits, CandidateKind::Key, || bits.to_owned()),
                None => self.add_if_contains(&key.to_string(), CandidateKind::Key, || format(key, ids)),
            }
        }
    }

    fn add_named_peers(&mut self, names: &[(PeerId, &str)]) {
        let fragment = self.fragment.to_lowercase();
        for (peer, _) in
            names.iter().filter(|(_, name)| name.to_lowercase().starts_with(&fragment)).take(MAX_CANDIDATES)
        {
            self.prefix_matches.push(Candidate { word: short_id(peer), kind: CandidateKind::NamedPeer(*peer) });
        }
    }

    /// Adds peers, including demo nodes.
    fn add_peers(&mut self, peers: &mut dyn Iterator<Item = String>) {
        let named =
            self.prefix_matches.iter().filter(|candidate| matches!(candidate.kind, CandidateKind::NamedPeer(_)));
        let listed: Vec<String> = named.map(|candidate| candidate.word.clone()).collect();
        for peer in peers {
            if listed.contains(&peer) {
                continue;
            }
            let kind = if parse_node_index(&peer).is_some() || peer.bytes().all(|byte| b"01".contains(&byte)) {
                CandidateKind::Node
            } else {
                CandidateKind::Peer
            };
            self.add_if_contains(&peer, kind, || peer.clone());
        }
    }

    fn add_keywords(&mut self, keywords: &[&'static str]) {
        for keyword in keywords {
            self.add_if_prefix(keyword, CandidateKind::Keyword(keyword));
        }
    }

    fn add_commands(&mut self) {
        for spec in COMMANDS {
            self.add_if_prefix(spec.name, CandidateKind::Command(spec));
        }
        // Aliases would make `pu` ambiguous, so they are offered only if no name matches.
        if self.prefix_matches.is_empty() {
            for spec in COMMANDS {
                for alias in spec.aliases {
                    self.add_if_prefix(alias, CandidateKind::Command(spec));
                }
            }
        }
    }

    /// Adds a candidate if `text` contains the fragment. `replacement` returns the text to insert.
    fn add_if_contains(&mut self, text: &str, kind: CandidateKind, replacement: impl FnOnce() -> String) {
        let matches = match text.find(self.fragment) {
            Some(0) => &mut self.prefix_matches,
            Some(_) => &mut self.substring_matches,
            None => return,
        };
        if matches.len() < MAX_CANDIDATES {
            matches.push(Candidate { word: replacement(), kind });
        }
    }

    /// Adds a lower-case word of the language if it starts with the fragment, ignoring the case of the fragment.
    fn add_if_prefix(&mut self, word: &str, kind: CandidateKind) {
        if word.starts_with(&self.fragment.to_ascii_lowercase()) {
            self.prefix_matches.push(Candidate { word: word.to_owned(), kind });
        }
    }

    /// Returns the best candidates in order.
    fn finish(self) -> Vec<Candidate> {
        self.prefix_matches.into_iter().chain(self.substring_matches).take(MAX_CANDIDATES).collect()
    }
}

impl CandidateKind {
    /// Returns the description that is shown next to the candidate.
    pub fn description(self) -> &'static str {
        match self {
            Self::Command(spec) => spec.about,
            Self::Option(option) => option.about,
            Self::Key => "a key from this session",
            Self::Peer | Self::NamedPeer(_) => "a peer",
            Self::Node => "a demo node",
            Self::Keyword(word) => match word {
                "server" => "respond to other peers",
                "client" => "only send requests",
                "auto" => "be a client until other peers can reach this node",
                "one" => "a single peer",
                "majority" => "more than half of k",
                "all" => "all k",
                "terminal" => "your terminal's colors",
                "dark" => "light text on a dark background",
                "high-contrast" => "strong contrast, on black",
                "high-contrast-light" => "strong contrast, on white",
                "color-blind" => "blue, orange and yellow",
                "nodes" => "running demo nodes",
                "k" => "bucket size and replication factor",
                "holders" => "running nodes that hold the key of the script's last query",
                "peers" => "peers in the selected node's routing table",
                "far" => "running nodes whose first bit differs from the selected node's",
                "far-peers" => "peers in the farthest bucket (CPL 0)",
                "asked" => "peers the last query contacted",
                "hops" => "hops that the next query will take",
                "on" => "turn it on",
                "off" => "turn it off",
                "light" => "dark text on a light background, as in light themes",
                "random:10" => "ten random nodes",
                "random:1" => "a random node",
                "random:25%" => "25% of the nodes, at random",
                "random:half" => "half of the nodes, at random",
                "holders:10" => "ten nodes that hold the key of the last query",
                "holders:half" => "half of the nodes that hold the key of the last query",
                "holders:all" => "all nodes that hold the key of the last query",
                "holders:1" => "a node that holds the key of the last query",
                "closest:10" => "the ten nodes closest to the key of the last query",
                "closest:1" => "the node closest to the key of the last query",
                "far:10" => "the ten farthest nodes that do not hold the key of the last query",
                "far:1" => "the farthest node that does not hold the key of the last query",
                "now" => "the latest point in the recording",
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

    /// Completes a line in which `▏` marks the cursor.
    fn complete_at_marker(line: &str) -> Completion {
        let cursor = line.find('▏').expect("a cursor");
        let keys = ["greeting", "great day", "meeting", "0x", "hash:a"].map(Key::new);
        let mut peers = ["n0", "n1", "n10", "kQ7vab"].into_iter().map(str::to_owned);
        let sources = CompletionSources { keys: &mut keys.iter(), peers: &mut peers, names: &[], ids: None };
        complete(&line.replace('▏', ""), cursor, sources)
    }

    #[test]
    fn keys_are_offered_after_a_path_but_not_for_it() {
        for command in ["put --file", "get --output"] {
            assert_eq!(complete_at_marker(&format!("{command} ▏")).candidates, []);
            assert_eq!(complete_at_marker(&format!("{command} mee▏")).candidates, []);
            assert_eq!(complete_at_marker(&format!("{command} \"a b\" mee▏")).candidates[0].word, "meeting");
        }
    }

    #[test]
    fn word_at_cursor_is_completed() {
        let cases: [(&str, &[&str], Range<usize>); 29] = [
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
            ("get --o▏", &["--output"], 4..7),
            ("put --r▏", &["--region"], 4..7),
            ("put k --r▏", &[], 6..9),
            ("kill --silent n0 n1▏", &["n1", "n10"], 17..19),
            ("churn o▏", &["off"], 6..7),
        ];
        for (line, expected_words, expected_span) in cases {
            let completion = complete_at_marker(line);
            let words: Vec<_> = completion.candidates.iter().map(|candidate| candidate.word.as_str()).collect();
            assert_eq!(words, expected_words, "{line}");
            assert_eq!(completion.span, expected_span, "{line}");
        }
    }

    #[test]
    fn empty_line_offers_every_command() {
        assert_eq!(complete_at_marker("▏").candidates.len(), COMMANDS.len());
    }

    #[test]
    fn number_of_candidates_is_limited() {
        let keys: Vec<_> = (0..200).map(|index| Key::new(format!("x{index}"))).collect();
        let sources =
            CompletionSources { keys: &mut keys.iter(), peers: &mut std::iter::empty(), names: &[], ids: None };
        assert_eq!(complete("get ", 4, sources).candidates.len(), MAX_CANDIDATES);
    }
}
