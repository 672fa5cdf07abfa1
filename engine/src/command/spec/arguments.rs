//! Parses the arguments of a command, with one method for each kind of argument.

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

use crate::{
    command::{
        ChangeFilter, CommandSpec, Context, DemoCommand, Destination, Expectation, Interpretation, JumpTarget,
        KeySelector, ModeChoice, NameMatch, Newcomers, NodeSelector, ParseError, ScriptCommand, ScriptVariable,
        words::{QuoteError, Word, Words, option_name},
    },
    dht::{IdSpace, Key, Multiaddr, PeerId, id_space::is_number, name, peer_id_from_address},
    event::{NodeIndex, Quorum, verdict::OutcomeCode},
    files,
    format::{escape_unsafe_chars, sanitize_input},
};
use names::ambiguous_suffix_message;

/// Minimum length, in characters, of a suffix that identifies a peer ID. Shorter suffixes match too many peers.
pub const MIN_PEER_SUFFIX_LEN: usize = 4;
/// The playback speeds of a replay, as exponents of two.
pub const SPEED_EXPONENTS: RangeInclusive<i32> = -3..=6;

/// Maximum churn rate in nodes per minute, which is a hundred nodes per second.
pub const MAX_CHURN_RATE: u32 = 6_000;
/// The longest duration that a command accepts. Anything longer is assumed to be a typo.
const MAX_DURATION: Duration = Duration::from_hours(1);
/// The separators accepted in a node range: a hyphen, and the dashes that slides and editors replace it with.
const RANGE_SEPARATORS: [char; 6] = ['-', '–', '—', '−', '‐', '\u{2011}'];

const INVALID_DURATION: &str = "is not a valid duration (examples: 150ms, 2s, 1m)";
const INVALID_NODE: &str =
    "is not a valid node selector; use n7, n3-n9, random:10, holders:10, far:1, or the end of a peer ID";

/// Consumes the arguments of a command from left to right.
pub(in crate::command) struct ArgumentReader<'a> {
    line: &'a str,
    /// The words that have not been consumed yet.
    pub(in crate::command) words: Words<'a>,
    spec: &'static CommandSpec,
    context: Context<'a>,
    /// The syntax that errors show, if an option has changed it.
    pub(in crate::command) syntax: Option<&'static str>,
    /// Whether a path was given without quotes, so that a surplus word may be due to a space in it.
    has_bare_path: bool,
    /// How the key or peer argument was interpreted, if it is more than plain text.
    pub(in crate::command) interpretation: Option<Interpretation>,
}

impl<'a> ArgumentReader<'a> {
    /// Creates a reader for `words`, which must start after the name of the command.
    pub(in crate::command) fn new(
        line: &'a str,
        words: Words<'a>,
        spec: &'static CommandSpec,
        context: Context<'a>,
    ) -> Self {
        Self { line, words, spec, context, syntax: None, has_bare_path: false, interpretation: None }
    }

    /// Parses the rest of the line as the value of a record: text, or hex digits after an unquoted `0x`.
    pub(in crate::command) fn value(&mut self) -> Result<Vec<u8>, ParseError> {
        let word = self.rest_of_line("value")?;
        match word.text.strip_prefix("0x") {
            Some(digits) if word.is_bare() => self.decode_hex(&word, digits),
            _ => Ok(word.text.into_bytes()),
        }
    }

    /// Parses the rest of the line as non-empty text.
    pub(in crate::command) fn text(&mut self) -> Result<String, ParseError> {
        let word = self.rest_of_line("text")?;
        if word.unquoted().is_empty() {
            return Err(self.error(&word, "the text cannot be empty, because it would match every result"));
        }
        Ok(word.text)
    }

    /// Parses the argument of `expect`: an unquoted outcome, optionally preceded by `not`. Anything else is text.
    pub(in crate::command) fn expectation(&mut self) -> Result<Expectation, ParseError> {
        // A third word is enough to rule out both forms of an outcome.
        let words: Vec<_> = self.words.clone().take(3).collect();
        let all_bare = words.iter().all(Word::is_bare);
        let outcome = match words.as_slice() {
            [code] if all_bare => OutcomeCode::from_word(code.raw).map(Expectation::Outcome),
            [first, code] if all_bare && first.raw == "not" => {
                OutcomeCode::from_word(code.raw).map(Expectation::NotOutcome)
            }
            _ => None,
        };

        // The rest of the line must be consumed even if it is an outcome.
        let text = self.text()?;
        Ok(outcome.unwrap_or(Expectation::Text(text)))
    }

    pub(in crate::command) fn file(&mut self) -> Result<PathBuf, ParseError> {
        let word = self.next_word("file")?;
        if word.unquoted().is_empty() {
            return Err(self.error(&word, "the file name is empty"));
        }
        self.has_bare_path = word.unquoted() == word.raw;
        Ok(files::expand_tilde(word.unquoted()))
    }

    /// Parses a file name, or returns `None` for an unquoted `off`.
    pub(in crate::command) fn file_or_off(&mut self) -> Result<Option<PathBuf>, ParseError> {
        if self.eat_flag("off") { Ok(None) } else { self.file().map(Some) }
    }

    /// Parses the argument of `script`: a file name, or an unquoted `again` or `off`.
    pub(in crate::command) fn script(&mut self) -> Result<ScriptCommand, ParseError> {
        if self.eat_flag("again") {
            return Ok(ScriptCommand::Restart);
        }
        Ok(self.file_or_off()?.map_or(ScriptCommand::Stop, ScriptCommand::Play))
    }

    pub(in crate::command) fn optional_name(&mut self) -> Option<String> {
        self.words.next().map(|word| word.unquoted().to_owned())
    }

    /// Returns `true` if all arguments have been consumed.
    pub(in crate::command) fn is_at_end(&self) -> bool {
        self.words.peek().is_none()
    }

    /// Parses `[DUR] [PEER]`. A word that is a valid duration is never taken for the end of a peer ID.
    pub(in crate::command) fn change_filter(&mut self) -> Result<ChangeFilter, ParseError> {
        let is_period = self.words.peek().is_some_and(|word| {
            let text = word.unquoted();
            let is_unknown_peer = self.resolve_node(text) == NameMatch::None;
            humantime::parse_duration(text).is_ok()
                || (is_unknown_peer && text.starts_with(|c: char| c.is_ascii_digit()))
        });
        let period = if is_period { Some(self.duration()?) } else { None };
        Ok(ChangeFilter { period, peer: self.optional_peer()? })
    }

    /// Parses `--output PATH`, if it is present.
    pub(in crate::command) fn output_option(&mut self) -> Result<Option<Destination>, ParseError> {
        if self.words.peek().is_some_and(|word| option_name(word.raw).is_some_and(|name| name.starts_with("output"))) {
            self.syntax = Some("get --output PATH KEY");
        }
        if !self.eat_flag("--output") {
            return Ok(None);
        }
        if self.eat_flag("-") {
            return Ok(Some(Destination::Stdout));
        }
        Ok(Some(Destination::File(self.file()?)))
    }

    /// Parses the name of a number that a quiz can ask for.
    pub(in crate::command) fn variable(&mut self) -> Result<ScriptVariable, ParseError> {
        let word = self.next_word("variable name")?;
        ScriptVariable::from_name(word.unquoted()).ok_or_else(|| {
            let names = ScriptVariable::ALL.map(ScriptVariable::word).join(", ");
            self.invalid(&word, format!("is not a quiz variable; expected one of {names}"))
        })
    }

    /// Parses zero or more peers, up to the end of the line.
    pub(in crate::command) fn peers(&mut self) -> Result<Vec<PeerId>, ParseError> {
        let mut peers = Vec::new();
        while !self.is_at_end() {
            peers.push(self.peer()?);
        }
        Ok(peers)
    }

    pub(in crate::command) fn optional_peer(&mut self) -> Result<Option<PeerId>, ParseError> {
        if self.is_at_end() { Ok(None) } else { self.peer().map(Some) }
    }

    /// Parses `--last DUR`, if it is present.
    pub(in crate::command) fn last_option(&mut self) -> Result<Option<Duration>, ParseError> {
        if self.eat_flag("--last") { self.duration().map(Some) } else { Ok(None) }
    }

    /// Parses an address of `peer`, and rejects one that contains the ID of a different peer. A demo knows its nodes'
    /// addresses, so it needs none.
    pub(in crate::command) fn address_for(&mut self, peer: &PeerId) -> Result<Option<Multiaddr>, ParseError> {
        if self.is_at_end() && self.context.is_demo {
            return Ok(None);
        }
        let word = self.next_word("multiaddr")?;
        let Some(address) = name::parse_typed_address(word.unquoted()) else {
            return Err(self.error(&word, invalid_address_message(word.unquoted(), "is not")));
        };

        if let Some(other) = peer_id_from_address(&address)
            && other != *peer
        {
            return Err(self.error(&word, format!("this address belongs to another peer: {other}, not {peer}")));
        }
        Ok(Some(address))
    }

    pub(in crate::command) fn mode(&mut self) -> Result<ModeChoice, ParseError> {
        let word = self.next_word("mode")?;
        word.unquoted().parse().map_err(|_| self.invalid(&word, "is not a valid mode; use server, client or auto"))
    }

    pub(in crate::command) fn on_or_off(&mut self) -> Result<bool, ParseError> {
        let word = self.next_word("`on` or `off`")?;
        match word.unquoted().to_ascii_lowercase().as_str() {
            "on" => Ok(true),
            "off" => Ok(false),
            _ => Err(self.invalid(&word, "is not a valid setting; use on or off")),
        }
    }

    pub(in crate::command) fn quorum(&mut self) -> Result<Quorum, ParseError> {
        let word = self.next_word("quorum")?;
        match word.unquoted().to_ascii_lowercase().as_str() {
            "one" => Ok(Quorum::One),
            "majority" => Ok(Quorum::Majority),
            "all" => Ok(Quorum::All),
            "0" => Err(self.invalid(&word, "is too small for a quorum; use one, majority, all or a positive number")),
            other => match other.parse::<NonZeroUsize>() {
                Ok(count) => Ok(Quorum::N(count)),
                Err(_) => {
                    Err(self.invalid(&word, "is not a valid quorum; use one, majority, all or a positive number"))
                }
            },
        }
    }

    /// Parses a positive count, if an argument is left. `unit` names what is counted in the error message.
    pub(in crate::command) fn optional_count(&mut self, unit: &str) -> Result<Option<usize>, ParseError> {
        let Some(word) = self.words.next() else { return Ok(None) };
        match word.unquoted().parse() {
            Ok(count @ 1..) => Ok(Some(count)),
            _ => Err(self.invalid(&word, format!("is not a valid number of {unit}; it must be at least 1"))),
        }
    }

    /// Parses the arguments of `spawn`, in any order.
    pub(in crate::command) fn spawn(&mut self) -> Result<DemoCommand, ParseError> {
        let mut nodes = None;
        let mut paused = false;
        let mut contact = None;
        loop {
            if !paused && self.eat_flag("--paused") {
                paused = true;
            } else if contact.is_none() && self.eat_flag("--peer") {
                contact = Some(Box::new(self.node()?));
            } else if let Some(nodes) = nodes {
                return Ok(DemoCommand::Spawn { nodes, paused, contact });
            } else {
                nodes = Some(self.newcomers()?);
            }
        }
    }

    /// A decimal number is a count, even where it could be an ID.
    fn newcomers(&mut self) -> Result<Newcomers, ParseError> {
        if let (Some(ids), Some(word)) = (self.context.ids, self.words.peek()) {
            let id = if is_number(word.raw) { ids.parse_bits(word.raw) } else { self.node_number(word.raw) };
            if let Some(id) = id.filter(|id| *id < ids.size()) {
                self.words.next();
                return Ok(Newcomers::Id(id));
            }
            let has_leading_zero = word.raw.len() > 1 && word.raw.starts_with('0');
            if id.is_some() || has_leading_zero {
                return Err(self.invalid(&word, names::id_advice(ids)));
            }
            self.interpretation = ids.parse(word.raw).map(Interpretation::NodeCount);
        }
        Ok(Newcomers::Count(self.optional_count("nodes")?.unwrap_or(1)))
    }

    /// Consumes the next word and returns `true` if it is `flag`.
    pub(in crate::command) fn eat_flag(&mut self, flag: &str) -> bool {
        let is_match = self.words.peek().is_some_and(|word| self.is_flag(&word, flag));
        if is_match {
            self.words.next();
        }
        is_match
    }

    /// Parses an argument, and returns whether `flag` stands before or after it.
    pub(in crate::command) fn with_flag<T>(
        &mut self,
        flag: &str,
        parse: fn(&mut Self) -> Result<T, ParseError>,
    ) -> Result<(T, bool), ParseError> {
        let is_leading = self.eat_flag(flag);
        let argument = parse(self)?;
        Ok((argument, is_leading || self.eat_flag(flag)))
    }

    /// Returns `true` if `word` is `flag`, which is an option or a keyword such as `off`.
    fn is_flag(&self, word: &Word<'_>, flag: &str) -> bool {
        if flag.starts_with("--") {
            self.spec.find_option(word.raw) == Some(flag)
        } else {
            word.raw.eq_ignore_ascii_case(flag)
        }
    }

    /// Parses a key, unless the line ends or a comment starts here.
    pub(in crate::command) fn optional_key(&mut self) -> Result<Option<Key>, ParseError> {
        match self.words.peek() {
            Some(word) if word.raw != "#" => self.key_or_peer().map(Some),
            _ => Ok(None),
        }
    }

    /// Parses a selector that matches exactly one demo node.
    pub(in crate::command) fn node(&mut self) -> Result<NodeSelector, ParseError> {
        let word = self.next_word("node")?;
        let selector = self.parse_selector(&word)?;
        if selector.is_percentage() {
            return Err(self.invalid(&word, "is a percentage, but this command takes one node; use a count of 1"));
        }
        if !selector.is_single() {
            return Err(self.invalid(&word, "selects more than one node"));
        }
        Ok(selector)
    }

    /// Parses one or more demo node selectors, up to an option or the end of the line.
    pub(in crate::command) fn nodes(&mut self) -> Result<Vec<NodeSelector>, ParseError> {
        let mut selectors = Vec::new();
        loop {
            let word = self.next_word("node")?;
            selectors.push(self.parse_selector(&word)?);
            if self.words.peek().is_none_or(|word| option_name(word.raw).is_some()) {
                return Ok(selectors);
            }
        }
    }

    fn parse_selector(&mut self, word: &Word<'_>) -> Result<NodeSelector, ParseError> {
        let text = word.unquoted();
        if let Some((kind @ ("random" | "holders" | "closest" | "far"), parameters)) = text.split_once(':') {
            return self.parse_counted_selector(word, kind, parameters);
        }

        let (first, last) = text.split_once(RANGE_SEPARATORS).unwrap_or((text, text));
        if let (Some(first), Some(last)) = (self.node_number(first), self.node_number(last)) {
            if first > last {
                return Err(self.invalid(word, "is a reversed range; put the smaller number first"));
            }
            return Ok(NodeSelector::Range { first, last });
        }

        match self.resolve_peer(text) {
            NameMatch::One(peer) => Ok(NodeSelector::Peer(peer)),
            NameMatch::Many(count) => Err(self.error(word, ambiguous_suffix_message(text, count))),
            NameMatch::None | NameMatch::Claimed(_) => {
                Err(self.malformed_id(word).unwrap_or_else(|| self.invalid(word, INVALID_NODE)))
            }
        }
    }

    /// Parses a selector of the form `KIND:COUNT` or `KIND:COUNT:KEY`. `parameters` is the text after the first colon.
    fn parse_counted_selector(
        &mut self,
        word: &Word<'_>,
        kind: &str,
        parameters: &str,
    ) -> Result<NodeSelector, ParseError> {
        let (count, key) = match parameters.split_once(':') {
            Some((count, key)) => (count, Some(key)),
            None => (parameters, None),
        };

        if let Some(number) = count.strip_suffix('%') {
            return self.percent_selector(word, kind, number, key);
        }

        let selector = match (kind, count.parse()) {
            ("random", Ok(count @ 1..)) if key.is_none() => return Ok(NodeSelector::Random(count)),
            ("random", _) if parameters.eq_ignore_ascii_case("half") => return Ok(NodeSelector::RandomHalf),
            ("holders", Ok(count @ 1..)) => KeySelector::Holders(count),
            ("holders", _) if count.eq_ignore_ascii_case("half") => KeySelector::HalfOfHolders,
            ("holders", _) if count.eq_ignore_ascii_case("all") => KeySelector::AllHolders,
            ("closest", Ok(count @ 1..)) => KeySelector::Closest(count),
            ("far", Ok(count @ 1..)) => KeySelector::Far(count),
            _ => {
                let alternatives = match kind {
                    "holders" => ", a percentage, half or all",
                    "random" => ", a percentage or half",
                    _ => " or a percentage",
                };
                let selector = sanitize_input(word.unquoted());
                let message = format!("invalid selector {selector}; `{kind}:` takes a positive number{alternatives}");
                return Err(self.error(word, message));
            }
        };

        let key = key.map(|key| self.parse_embedded_key(key)).transpose()?;
        Ok(NodeSelector::ByKey { selector, key })
    }

    /// Parses a churn rate in nodes per minute, or returns `None` for `off` and `0`.
    pub(in crate::command) fn churn_rate(&mut self) -> Result<Option<u32>, ParseError> {
        let word = self.next_word("rate")?;
        let text = word.unquoted();
        if text == "0" || text.eq_ignore_ascii_case("off") {
            return Ok(None);
        }

        match text.parse() {
            Ok(rate @ 1..=MAX_CHURN_RATE) => Ok(Some(rate)),
            _ => {
                Err(self
                    .invalid(&word, format!("is not a valid rate; use 1 to {MAX_CHURN_RATE} nodes per minute, or off")))
            }
        }
    }

    /// Parses a duration of at most [`MAX_DURATION`]. Only `0` may be written without a unit.
    pub(in crate::command) fn duration(&mut self) -> Result<Duration, ParseError> {
        let word = self.next_word("duration")?;
        match humantime::parse_duration(word.unquoted()) {
            Ok(duration) if duration <= MAX_DURATION => Ok(duration),
            Ok(_) => Err(self.invalid(&word, "is too long; the maximum is 1h")),
            Err(_) => Err(self.invalid(&word, INVALID_DURATION)),
        }
    }

    /// Parses a position in a recording: an absolute time (`1:30`), a percentage (`50%`), a step back (`-5s`), a time
    /// of day (`at 14:05`), or `now`.
    pub(in crate::command) fn jump_target(&mut self) -> Result<JumpTarget, ParseError> {
        if self.words.peek().is_some_and(|word| word.unquoted().ends_with('%')) {
            return self.percent().map(JumpTarget::Percent);
        }

        let word = self.next_word("duration")?;
        let text = word.unquoted();
        if text.eq_ignore_ascii_case("now") {
            return Ok(JumpTarget::Now);
        }
        if text.eq_ignore_ascii_case("at") {
            return self.time_of_day().map(JumpTarget::TimeOfDay);
        }

        let target = match text.strip_prefix(['-', '−', '–']) {
            Some(offset) => parse_offset(offset).map(JumpTarget::Back),
            None => parse_offset(text).map(JumpTarget::At),
        };
        target.ok_or_else(|| self.invalid(&word, INVALID_DURATION))
    }

    fn time_of_day(&mut self) -> Result<Duration, ParseError> {
        let word = self.next_word("time of day")?;
        parse_time_of_day(word.unquoted())
            .ok_or_else(|| self.invalid(&word, "is not a valid time of day (example: 14:05)"))
    }

    /// Parses a playback speed, and returns it as an exponent of two.
    pub(in crate::command) fn speed(&mut self) -> Result<i32, ParseError> {
        let word = self.next_word("speed")?;
        parse_speed(word.unquoted())
            .ok_or_else(|| self.invalid(&word, "is not a valid speed; use 1/8, 1/4, 1/2, 1, 2, 4, 8, 16, 32 or 64"))
    }

    /// Parses a percentage. The percent sign is optional.
    pub(in crate::command) fn percent(&mut self) -> Result<u8, ParseError> {
        let word = self.next_word("percentage")?;
        match word.unquoted().trim_end_matches('%').parse() {
            Ok(percent @ 0..=100) => Ok(percent),
            _ => Err(self.invalid(&word, "is not a valid percentage; use 0 to 100")),
        }
    }

    /// Parses a percentage, treating `off` as 0.
    pub(in crate::command) fn percent_or_off(&mut self) -> Result<u8, ParseError> {
        if self.eat_flag("off") { Ok(0) } else { self.percent() }
    }

    /// Returns an error if any argument is left.
    pub(in crate::command) fn expect_end(&mut self) -> Result<(), ParseError> {
        match self.words.next() {
            Some(word) => Err(self.unexpected(&word)),
            None => Ok(()),
        }
    }

    /// Consumes the next word. `description` names the argument in the error message if it is missing.
    fn next_word(&mut self, description: &str) -> Result<Word<'a>, ParseError> {
        let word = self.words.next();
        self.require_word(word, description)
    }

    /// Consumes the rest of the line as a single word.
    fn rest_of_line(&mut self, description: &str) -> Result<Word<'a>, ParseError> {
        let word = self.words.take_rest();
        self.require_word(word, description)
    }

    /// Returns `word` if it is present and correctly quoted.
    fn require_word(&self, word: Option<Word<'a>>, description: &str) -> Result<Word<'a>, ParseError> {
        let Some(word) = word else {
            let end = self.line.len();
            return Err(self.error_at(end..end, format!("missing {description} (usage: {})", self.usage())));
        };

        match word.quote_error {
            None => Ok(word),
            Some(QuoteError::Unclosed(quote)) => Err(self.error(&word, format!("missing closing quote ({quote})"))),
            Some(QuoteError::MissingSpace) => {
                Err(self
                    .error(&word, format!("expected a space after the closing quote in {}", sanitize_input(word.raw))))
            }
        }
    }

    /// Decodes `digits`, the part of `word` after `0x`.
    fn decode_hex(&self, word: &Word<'_>, digits: &str) -> Result<Vec<u8>, ParseError> {
        if let Some(invalid) = digits.chars().find(|c| !c.is_ascii_hexdigit()) {
            let invalid = if invalid == ' ' { "a space".to_owned() } else { sanitize_input(&invalid.to_string()) };
            let argument = sanitize_input(word.raw);
            let message = format!("{invalid} is not a hex digit (in {argument}); quote the argument to use it as text");
            return Err(self.error(word, message));
        }

        HEXLOWER_PERMISSIVE
            .decode(digits.as_bytes())
            .map_err(|_| self.invalid(word, "has an odd number of hex digits; each byte needs two"))
    }

    /// Builds an error whose message starts with the word, followed by `predicate`, such as "is not a mode".
    fn invalid(&self, word: &Word<'_>, predicate: impl Display) -> ParseError {
        self.error(word, format!("{} {predicate}", sanitize_input(word.unquoted())))
    }

    fn usage(&self) -> String {
        self.syntax.map_or_else(|| self.spec.usage(), str::to_owned)
    }

    fn unexpected(&self, word: &Word<'_>) -> ParseError {
        let is_option = option_name(word.raw).is_some();
        let problem = if is_option { "unknown option" } else { "unexpected argument" };
        let hint = if self.has_bare_path && !is_option { "; quote a path with spaces" } else { "" };
        self.error(word, format!("{problem} {} (usage: {}){hint}", sanitize_input(word.raw), self.usage()))
    }

    fn error(&self, word: &Word<'_>, message: impl Display) -> ParseError {
        self.error_at(word.span.clone(), message)
    }

    fn error_at(&self, span: Range<usize>, message: impl Display) -> ParseError {
        ParseError::new(span, format!("{}: {message}", self.spec.name))
    }
}

/// Explains why `text` is not an address. `negation` is inserted between the text and "a valid multiaddr".
fn invalid_address_message(text: &str, negation: &str) -> String {
    if let Some(address) = name::parse_host_and_port(text) {
        return format!("{} {negation} a valid multiaddr; use {address}", sanitize_input(text));
    }
    if let Some(explanation) = name::explain_invalid_peer_id(text).or_else(|| name::explain_missing_port(text)) {
        return escape_unsafe_chars(&explanation);
    }
    match name::suggest_dns_address(text) {
        Some(corrected) => format!("/ip4/ and /ip6/ take an IP address, not a hostname; use {corrected}"),
        None => format!(
            "{} {negation} a valid multiaddr (example: /ip4/127.0.0.1/tcp/4001) or HOST:PORT",
            sanitize_input(text)
        ),
    }
}

/// Parses a speed as it is displayed (`2×`, `1/2×`) or as a decimal, and returns its exponent of two.
fn parse_speed(text: &str) -> Option<i32> {
    let text = text.trim_end_matches(['x', 'X', '×']);
    let factor: f64 = match text.split_once('/') {
        Some(("1", denominator)) => 1.0 / denominator.parse::<f64>().ok()?,
        Some(_) => return None,
        None => text.parse().ok()?,
    };
    SPEED_EXPONENTS.into_iter().find(|&exponent| (f64::from(exponent).exp2() - factor).abs() < f64::EPSILON)
}

/// Parses an offset into a recording, either with units (`90s`) or as it is displayed (`1:30`), with no upper limit.
fn parse_offset(text: &str) -> Option<Duration> {
    parse_clock_duration(text).or_else(|| humantime::parse_duration(text).ok())
}

/// Parses `HH:MM` or `HH:MM:SS` into the time since midnight.
fn parse_time_of_day(text: &str) -> Option<Duration> {
    let parts: Vec<u64> = text.split(':').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    let seconds = match parts[..] {
        [hour @ ..24, minute @ ..60] => hour * 3_600 + minute * 60,
        [hour @ ..24, minute @ ..60, second @ ..60] => hour * 3_600 + minute * 60 + second,
        _ => return None,
    };
    Some(Duration::from_secs(seconds))
}

/// Parses minutes and seconds (`1:30.5`), or hours, minutes and seconds (`2:00:00`).
fn parse_clock_duration(text: &str) -> Option<Duration> {
    let (first, rest) = text.split_once(':')?;
    let mut total: f64 = first.parse().ok()?;
    for part in rest.split(':') {
        total = total * 60.0 + part.parse::<f64>().ok()?;
    }
    Duration::try_from_secs_f64(total).ok()
}

/// Parses the index in the name of a demo node, such as `n7`. Leading zeros are accepted (`n007`).
pub fn parse_node_index(name: &str) -> Option<NodeIndex> {
    let digits = name.strip_prefix('n')?;
    // `str::parse` alone would also accept a leading `+`.
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok().map(NodeIndex)
}

/// Parses the [number](crate::state::DemoNetwork::node_number) in the name of a demo node. If the network has chosen
/// `ids`, the name may also be an ID.
pub fn parse_node_number(name: &str, ids: Option<IdSpace>) -> Option<usize> {
    parse_node_index(name).map(|index| index.0).or_else(|| ids?.parse(name))
}
