//! Parses the arguments of a command, with a method for each kind of argument.

mod names;
mod network;

use std::{
    fmt::Display,
    num::NonZeroUsize,
    ops::{Range, RangeInclusive},
    path::PathBuf,
    time::Duration,
};

use data_encoding::HEXLOWER_PERMISSIVE;

use super::{
    ByKey, Expected, Figure, Meaning, ModeChoice, Moment, NameMatch, Nodes, ParseError, ScriptCommand, Spec, parse,
    spec,
    words::{Form, Quoting, Word, Words, option_name},
};
use crate::{
    dht::{Key, Multiaddr, PeerId, Quorum, name, peer_of, printable, verdict::Code},
    files, glossary,
};
use names::several;

/// Characters of the shortest ending of a peer ID that finds the peer. Shorter endings are too common.
pub const MIN_TAIL: usize = 4;
/// The highest churn per minute: a hundred nodes per second.
pub const MAX_RATE: u32 = 6_000;
/// The longest duration that a command accepts. Anything longer is a typo.
const MAX_DURATION: Duration = Duration::from_secs(60 * 60);
/// What stands between the first and the last node of a range: a hyphen, or what slides and editors turn it into.
const DASHES: [char; 6] = ['-', '–', '—', '−', '‐', '\u{2011}'];
/// The speeds of a replay, as powers of two.
pub const SPEEDS: RangeInclusive<i32> = -3..=6;

const NO_DURATION: &str = "is not a duration (examples: 150ms, 2s, 1m)";
const NO_NODE: &str = "is not a node: use n7, n3-n9, random:10, holders:10, far:1, or the end of a peer ID";

/// The arguments that have not been parsed.
pub(super) struct ArgumentReader<'a> {
    line: &'a str,
    words: Words<'a>,
    spec: &'static Spec,
    find: &'a dyn Fn(&str) -> NameMatch,
    /// How the key or peer among them was interpreted.
    pub(super) meaning: Option<Meaning>,
}

impl<'a> ArgumentReader<'a> {
    /// Returns the arguments of a command; `words` starts after its name.
    pub(super) fn of(
        line: &'a str,
        words: Words<'a>,
        spec: &'static Spec,
        find: &'a dyn Fn(&str) -> NameMatch,
    ) -> Self {
        Self { line, words, spec, find, meaning: None }
    }

    pub(super) fn value(&mut self) -> Result<Vec<u8>, ParseError> {
        let word = self.words.rest();
        let word = self.checked(word, "value")?;
        match word.text.strip_prefix("0x") {
            Some(digits) if word.form == Form::Bare => self.bytes(&word, digits),
            _ => Ok(word.text.into_bytes()),
        }
    }

    /// Parses the rest of the line as text.
    pub(super) fn text(&mut self) -> Result<String, ParseError> {
        let word = self.words.rest();
        let word = self.checked(word, "text")?;
        if word.plain().is_empty() {
            self.wrong(&word, "the text is empty, so every result would match")
        } else {
            Ok(word.text)
        }
    }

    /// Parses what is expected: an unquoted outcome, with or without `not` before it. Anything else is text.
    pub(super) fn expected(&mut self) -> Result<Expected, ParseError> {
        let mut bare = self.words.clone().map(|word| (word.form == Form::Bare).then_some(word.raw));
        let words = (bare.next().flatten(), bare.next().map(Option::unwrap_or_default), bare.next());
        let expected = match words {
            (Some(word), None, _) => Code::of_word(word).map(Expected::Outcome),
            (Some("not"), Some(word), None) => Code::of_word(word).map(Expected::NotOutcome),
            _ => None,
        };
        let text = self.text()?; // consumes the rest of the line in any case
        Ok(expected.unwrap_or(Expected::Text(text)))
    }

    pub(super) fn file(&mut self) -> Result<PathBuf, ParseError> {
        let word = self.word("file")?;
        if word.plain().is_empty() {
            self.wrong(&word, "the file name is empty")
        } else {
            Ok(files::typed_path(word.plain()))
        }
    }

    /// Parses a file name; returns `None` for `off` without quotes.
    pub(super) fn file_or_off(&mut self) -> Result<Option<PathBuf>, ParseError> {
        if self.flag("off") { Ok(None) } else { self.file().map(Some) }
    }

    /// Parses the file of a script, or `again` or `off` without quotes.
    pub(super) fn script(&mut self) -> Result<ScriptCommand, ParseError> {
        if self.flag("again") {
            return Ok(ScriptCommand::Again);
        }
        Ok(self.file_or_off()?.map_or(ScriptCommand::Off, ScriptCommand::Play))
    }

    pub(super) fn maybe_name(&mut self) -> Option<String> {
        self.words.next().map(|word| word.plain().to_owned())
    }

    /// Returns whether no argument is left.
    pub(super) fn is_at_end(&self) -> bool {
        self.words.clone().next().is_none()
    }

    pub(super) fn maybe_duration(&mut self) -> Result<Option<Duration>, ParseError> {
        if self.is_at_end() { Ok(None) } else { self.duration().map(Some) }
    }

    pub(super) fn figure(&mut self) -> Result<Figure, ParseError> {
        let word = self.word("name of a number")?;
        let known = Figure::ALL.map(Figure::word);
        match Figure::of_word(word.plain()) {
            Some(figure) => Ok(figure),
            None => self.refuse(&word, &format!("is not a number that can be asked for: use {}", known.join(", "))),
        }
    }

    /// Parses any number of peers, up to the end of the line.
    pub(super) fn peers(&mut self) -> Result<Vec<PeerId>, ParseError> {
        let mut peers = Vec::new();
        while !self.is_at_end() {
            peers.push(self.peer()?);
        }
        Ok(peers)
    }

    pub(super) fn maybe_peer(&mut self) -> Result<Option<PeerId>, ParseError> {
        if self.is_at_end() { Ok(None) } else { self.peer().map(Some) }
    }

    /// Parses `--last` and its duration, if present.
    pub(super) fn last(&mut self) -> Result<Option<Duration>, ParseError> {
        if self.flag("--last") { self.duration().map(Some) } else { Ok(None) }
    }

    /// Parses an address, which must not contain another peer's ID.
    pub(super) fn address_of(&mut self, peer: &PeerId) -> Result<Multiaddr, ParseError> {
        let word = self.word("multiaddr")?;
        let Some(address) = name::address(word.plain()) else {
            return self.wrong(&word, no_address(word.plain(), "is not"));
        };
        match peer_of(&address) {
            Some(other) if other != *peer => {
                self.wrong(&word, format!("this address belongs to another peer: {other}, not {peer}"))
            }
            _ => Ok(address),
        }
    }

    pub(super) fn mode(&mut self) -> Result<ModeChoice, ParseError> {
        let word = self.word("mode")?;
        word.plain().parse().or_else(|_| self.refuse(&word, "is not a mode: use server, client or auto"))
    }

    /// Parses `on` or `off`.
    pub(super) fn switch(&mut self) -> Result<bool, ParseError> {
        let word = self.word("on or off")?;
        match word.plain().to_ascii_lowercase().as_str() {
            "on" => Ok(true),
            "off" => Ok(false),
            _ => self.refuse(&word, "is not valid: use on or off"),
        }
    }

    pub(super) fn quorum(&mut self) -> Result<Quorum, ParseError> {
        let word = self.word("quorum")?;
        match word.plain().to_ascii_lowercase().as_str() {
            "one" => Ok(Quorum::One),
            "majority" => Ok(Quorum::Majority),
            "all" => Ok(Quorum::All),
            "0" => self.refuse(&word, "is too small for a quorum: use one, majority, all or a number from 1"),
            other => match other.parse::<NonZeroUsize>() {
                Ok(n) => Ok(Quorum::N(n)),
                Err(_) => self.refuse(&word, "is not a quorum: use one, majority, all or a number from 1"),
            },
        }
    }

    /// Parses a number of nodes or of steps, if there is one.
    pub(super) fn maybe_count(&mut self, of: &str) -> Result<Option<usize>, ParseError> {
        let Some(word) = self.words.next() else { return Ok(None) };
        match word.plain().parse() {
            Ok(count @ 1..) => Ok(Some(count)),
            _ => self.refuse(&word, &format!("is not a number of {of}: use a number from 1")),
        }
    }

    /// Skips the next word if it is this flag, in either case.
    pub(super) fn flag(&mut self, flag: &str) -> bool {
        let before = self.words.clone();
        let is_there = self.words.next().is_some_and(|word| is_flag(&word, flag));
        if !is_there {
            self.words = before;
        }
        is_there
    }

    /// Does the same only for this very spelling: others are keys.
    pub(super) fn exact_flag(&mut self, flag: &str) -> bool {
        self.words.clone().next().is_some_and(|word| word.raw == flag) && self.flag(flag)
    }

    /// Parses a key, unless the line ends or a comment begins.
    pub(super) fn maybe_key(&mut self) -> Result<Option<Key>, ParseError> {
        if self.words.clone().next().is_none_or(|word| word.raw == "#") {
            Ok(None)
        } else {
            self.key_or_peer().map(Some)
        }
    }

    /// Parses a single demo node.
    pub(super) fn node(&mut self) -> Result<Nodes, ParseError> {
        let word = self.word("node")?;
        let node = self.nodes_of(&word)?;
        if node.is_one() { Ok(node) } else { self.refuse(&word, "selects more than one node") }
    }

    /// Parses one or more demo nodes, up to the end of the line.
    pub(super) fn nodes(&mut self) -> Result<Vec<Nodes>, ParseError> {
        let first = self.word("node")?;
        let mut nodes = vec![self.nodes_of(&first)?];
        while let Some(word) = self.words.next() {
            nodes.push(self.nodes_of(&self.checked(Some(word), "node")?)?);
        }
        Ok(nodes)
    }

    fn nodes_of(&mut self, word: &Word<'_>) -> Result<Nodes, ParseError> {
        let name = word.plain();
        if let Some((of @ ("random" | "holders" | "closest" | "far"), rest)) = name.split_once(':') {
            let (count, key) = rest.split_once(':').map_or((rest, None), |(count, key)| (count, Some(key)));
            let or = match of {
                "holders" => ", half or all",
                "random" => ", or half",
                _ => "",
            };
            let which = match (of, count.parse()) {
                ("random", Ok(count @ 1..)) if key.is_none() => return Ok(Nodes::Random(count)),
                ("random", _) if rest.eq_ignore_ascii_case("half") => return Ok(Nodes::RandomHalf),
                ("holders", Ok(count @ 1..)) => ByKey::Holders(count),
                ("holders", _) if count.eq_ignore_ascii_case("half") => ByKey::HalfOfHolders,
                ("holders", _) if count.eq_ignore_ascii_case("all") => ByKey::AllHolders,
                ("closest", Ok(count @ 1..)) => ByKey::Closest(count),
                ("far", Ok(count @ 1..)) => ByKey::Far(count),
                _ => {
                    let why = format!("{} must be a number from 1{or} (in {})", printable(rest), printable(name));
                    return self.wrong(word, why);
                }
            };
            let key = key.map(|key| self.key_within(key)).transpose()?;
            return Ok(Nodes::ByKey { which, key });
        }
        let (first, last) = name.split_once(DASHES).unwrap_or((name, name));
        match (node_number(first), node_number(last)) {
            (Some(first), Some(last)) if first <= last => Ok(Nodes::Range { first, last }),
            (Some(_), Some(_)) => self.refuse(word, "is in reverse order: put the smaller number first"),
            _ => match self.look_up(name) {
                NameMatch::One(peer) => Ok(Nodes::Peer(peer)),
                NameMatch::Many(peers) => self.wrong(word, several(name, peers)),
                NameMatch::None => self.refuse(word, NO_NODE),
            },
        }
    }

    /// Parses a number of nodes per minute, or `off`.
    pub(super) fn rate(&mut self) -> Result<Option<u32>, ParseError> {
        let word = self.word("rate")?;
        match (word.plain(), word.plain().parse()) {
            ("0", _) => Ok(None),
            (off, _) if off.eq_ignore_ascii_case("off") => Ok(None),
            (_, Ok(rate @ 1..=MAX_RATE)) => Ok(Some(rate)),
            _ => self.refuse(&word, &format!("is not a rate: use 1 to {MAX_RATE} nodes per minute, or off")),
        }
    }

    /// Parses a duration; `0` needs no unit.
    pub(super) fn duration(&mut self) -> Result<Duration, ParseError> {
        let word = self.word("duration")?;
        match humantime::parse_duration(word.plain()) {
            Ok(duration) if duration <= MAX_DURATION => Ok(duration),
            Ok(_) => self.refuse(&word, "is too long: use an hour at most"),
            Err(_) => self.refuse(&word, NO_DURATION),
        }
    }

    /// Parses a moment of a recording: a time as the screen shows it, a percentage with its sign, a duration back from
    /// here (`-5s`), a time of day (`at 14:05`), or `now`.
    pub(super) fn moment(&mut self) -> Result<Moment, ParseError> {
        let next = self.words.clone().next().map(|word| word.plain().to_owned()).unwrap_or_default();
        if next.ends_with('%') {
            return self.percent().map(Moment::Part);
        }
        let word = self.word("duration")?;
        if next.eq_ignore_ascii_case("now") {
            return Ok(Moment::Now);
        }
        if next.eq_ignore_ascii_case("at") {
            let word = self.word("time of day")?;
            let time = time_of_day(word.plain()).map(Moment::TimeOfDay);
            return time.map_or_else(|| self.refuse(&word, "is not a time of day (example: 14:05)"), Ok);
        }
        let moment = match next.strip_prefix(['-', '−', '–']) {
            Some(back) => length(back).map(Moment::Back),
            None => length(&next).map(Moment::At),
        };
        moment.map_or_else(|| self.refuse(&word, NO_DURATION), Ok)
    }

    /// Parses the speed of a replay, as the screen shows it (`2×`, `1/2×`) or as a decimal. Returns its power of two.
    pub(super) fn speed(&mut self) -> Result<i32, ParseError> {
        let word = self.word("speed")?;
        let factor = word.plain().trim_end_matches(['x', 'X', '×']);
        let factor = match factor.split_once('/') {
            Some(("1", part)) => part.parse().ok().map(|part: f64| 1.0 / part),
            Some(_) => None,
            None => factor.parse().ok(),
        };
        let found = factor.and_then(|factor| {
            SPEEDS.into_iter().find(|power| (f64::from(*power).exp2() - factor).abs() < f64::EPSILON)
        });
        found.map_or_else(|| self.refuse(&word, "is not a speed: use 1/8, 1/4, 1/2, 1, 2, 4, 8, 16, 32 or 64"), Ok)
    }

    /// Parses a percentage, with or without its sign.
    pub(super) fn percent(&mut self) -> Result<u8, ParseError> {
        let word = self.word("percentage")?;
        match word.plain().trim_end_matches('%').parse() {
            Ok(percent @ 0..=100) => Ok(percent),
            _ => self.refuse(&word, "is not a percentage: use 0 to 100"),
        }
    }

    /// Parses a percentage; `off` is 0.
    pub(super) fn percent_or_off(&mut self) -> Result<u8, ParseError> {
        if self.flag("off") { Ok(0) } else { self.percent() }
    }

    /// Parses what help is wanted on, if anything: a command, or a term of the glossary, which may be several words.
    pub(super) fn help_topic(&mut self) -> Result<Option<String>, ParseError> {
        let Some(word) = self.words.next() else { return Ok(None) };
        if let Some(spec) = spec::named(word.plain()) {
            return Ok(Some(spec.name.to_owned()));
        }
        let more = self.words.by_ref().map(|word| word.plain().to_owned());
        let term = std::iter::once(word.plain().to_owned()).chain(more).collect::<Vec<_>>().join(" ");
        let is_explained = !glossary::entries(&term).is_empty() || spec::explaining(&term).next().is_some();
        if glossary::has_term(&term) || is_explained && spec::nearest(&term).is_none() {
            Ok(Some(term))
        } else {
            Err(parse::unknown(word.plain(), word.at.clone()))
        }
    }

    /// Fails if there is another argument.
    pub(super) fn end(&mut self) -> Result<(), ParseError> {
        match self.words.next() {
            None => Ok(()),
            Some(word) => self.unexpected(&word),
        }
    }

    fn word(&mut self, what: &str) -> Result<Word<'a>, ParseError> {
        let word = self.words.next();
        self.checked(word, what)
    }

    fn checked(&self, word: Option<Word<'a>>, what: &str) -> Result<Word<'a>, ParseError> {
        let Some(word) = word else {
            return self
                .wrong_at(self.line.len()..self.line.len(), format!("the {what} is missing ({})", self.spec.usage()));
        };
        match word.fault {
            None => Ok(word),
            Some(Quoting::Open(quote)) => self.wrong(&word, format!("the closing {quote} is missing")),
            Some(Quoting::Glued) => {
                self.wrong(&word, format!("a space must follow the closing quote in {}", printable(word.raw)))
            }
        }
    }

    fn bytes(&self, word: &Word<'_>, digits: &str) -> Result<Vec<u8>, ParseError> {
        if let Some(other) = digits.chars().find(|c| !c.is_ascii_hexdigit()) {
            let (other, typed) = (printable(&other.to_string()), printable(word.raw));
            return self
                .wrong(word, format!("{other} is not a hex digit (in {typed}); quote the argument to use it as text"));
        }
        let odd = |_| self.refuse(word, "has an odd number of hex digits: each byte needs two");
        HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).or_else(odd)
    }

    /// Fails with a sentence that begins with the word.
    fn refuse<T>(&self, word: &Word<'_>, rest: &str) -> Result<T, ParseError> {
        self.wrong(word, format!("{} {rest}", printable(word.plain())))
    }

    fn unexpected<T>(&self, word: &Word<'_>) -> Result<T, ParseError> {
        let what = if option_name(word.raw).is_some() { "unknown option" } else { "unexpected argument" };
        self.wrong(word, format!("{what} {} ({})", printable(word.raw), self.spec.usage()))
    }

    fn wrong<T>(&self, word: &Word<'_>, why: impl Display) -> Result<T, ParseError> {
        self.wrong_at(word.at.clone(), why)
    }

    fn wrong_at<T>(&self, at: Range<usize>, why: impl Display) -> Result<T, ParseError> {
        Err(ParseError { at, text: format!("{}: {why}", self.spec.name) })
    }
}

/// Returns whether a word is this flag: an option, or a keyword such as `off`.
fn is_flag(word: &Word<'_>, flag: &str) -> bool {
    match (option_name(word.raw), option_name(flag)) {
        (Some(name), Some(option)) => name.eq_ignore_ascii_case(option),
        _ => word.raw.eq_ignore_ascii_case(flag),
    }
}

/// Says why a word is not an address. `is_not` stands between it and "a valid multiaddr".
fn no_address(word: &str, is_not: &str) -> String {
    match name::with_dns(word) {
        Some(right) => format!("/ip4/ and /ip6/ take an IP address, not a name: use {right}"),
        None => format!("{} {is_not} a valid multiaddr (example: /ip4/127.0.0.1/tcp/4001)", printable(word)),
    }
}

/// Parses a length of any size, in units (`90s`) or as the screen shows it (`1:30`).
fn length(text: &str) -> Option<Duration> {
    clock_time(text).or_else(|| humantime::parse_duration(text).ok())
}

/// Parses a time of day, with or without seconds.
fn time_of_day(text: &str) -> Option<Duration> {
    let parts: Option<Vec<u64>> = text.split(':').map(|part| part.parse().ok()).collect();
    match parts?[..] {
        [hour @ ..24, minute @ ..60] => Some(Duration::from_secs(hour * 3_600 + minute * 60)),
        [hour @ ..24, minute @ ..60, second @ ..60] => Some(Duration::from_secs(hour * 3_600 + minute * 60 + second)),
        _ => None,
    }
}

/// Parses minutes and seconds such as 1:30.5, or hours, minutes and seconds.
fn clock_time(text: &str) -> Option<Duration> {
    let (first, rest) = text.split_once(':')?;
    let parts = [first].into_iter().chain(rest.split(':')).map(|part| part.parse::<f64>().ok());
    let seconds = parts.reduce(|before, part| Some(before? * 60.0 + part?))??;
    Duration::try_from_secs_f64(seconds).ok()
}

/// Returns the number in a demo node's name. Leading zeros are accepted (`n007`).
pub fn node_number(word: &str) -> Option<usize> {
    let digits = word.strip_prefix('n')?;
    digits.bytes().all(|c| c.is_ascii_digit()).then(|| digits.parse().ok())?
}
