//! Parses the arguments of `copies`, `crawl` and `sybils`, and node selectors with a percentage.

use std::time::Duration;

use super::ArgumentReader;
use crate::{
    command::{
        DemoCommand, KeySelector, NodeCommand, NodeSelector, ParseError, PlainKey,
        words::{Word, WordForm, option_name},
    },
    event::{CrawlPlan, RecordKind},
    format::sanitize_input,
};

/// Upper bound for `crawl --parallel`. Few machines allow more open connections.
const MAX_CRAWL_PARALLELISM: usize = 1_000;
/// Upper bound for `crawl --limit`. Each known peer takes a few hundred bytes.
const MAX_CRAWL_PEERS: usize = 500_000;
/// Lower bound for `copies --every`.
const MIN_COPIES_INTERVAL: Duration = Duration::from_secs(1);

const INVALID_SYBIL_KEY: &str = "is not plain text. Sybils can only target plain keys such as `greeting`, because \
                                 other keys (CIDs, peer IDs, 0x…, hash:…, /ipns/…, /pk/…) may be in use on a \
                                 real network";

impl ArgumentReader<'_> {
    /// Parses the arguments of `copies`: an unquoted `off`, or a key with options before or after it.
    pub(in crate::command) fn copies(&mut self) -> Result<NodeCommand, ParseError> {
        if self.eat_flag("off") {
            return Ok(NodeCommand::StopCopies);
        }

        // These options change how the key is parsed, so they have to be found first.
        let has_flag = |flag| self.words.clone().any(|word| self.is_flag(&word, flag));
        let needs_reachable = has_flag("--reachable");
        let checks_providers = needs_reachable || has_flag("--providers");
        let kind = if checks_providers { RecordKind::Provider } else { RecordKind::Value };

        let interval_before_key = self.copies_options()?;
        let key = if checks_providers { self.content_key()? } else { self.record_key()? };
        let interval = self.copies_options()?.or(interval_before_key);
        Ok(NodeCommand::Copies { key, kind, interval, needs_reachable })
    }

    /// Consumes consecutive options of `copies`, and returns the interval of the last `--every` among them.
    fn copies_options(&mut self) -> Result<Option<Duration>, ParseError> {
        let mut interval = None;
        loop {
            if self.eat_flag("--every") {
                interval = Some(self.copies_interval()?);
            } else if !self.eat_flag("--providers") && !self.eat_flag("--reachable") {
                self.reject_unknown_option()?;
                return Ok(interval);
            }
        }
    }

    fn copies_interval(&mut self) -> Result<Duration, ParseError> {
        let word = self.words.peek();
        let interval = self.duration()?;
        if interval < MIN_COPIES_INTERVAL
            && let Some(word) = word
        {
            return Err(self.invalid(&word, "is too short; the minimum is 1s"));
        }
        Ok(interval)
    }

    /// Returns an error if the next word is an option. A key that looks like an option must be quoted.
    fn reject_unknown_option(&self) -> Result<(), ParseError> {
        match self.words.peek() {
            Some(word) if option_name(word.raw).is_some() => Err(self.unexpected(&word)),
            _ => Ok(()),
        }
    }

    /// Parses the arguments of `crawl`: `off`, or options in any order.
    pub(in crate::command) fn crawl(&mut self) -> Result<NodeCommand, ParseError> {
        if self.eat_flag("off") {
            return Ok(NodeCommand::StopCrawl);
        }

        let mut plan = CrawlPlan::default();
        loop {
            if self.eat_flag("--tables") {
                plan.read_tables = true;
            } else if self.eat_flag("--parallel") {
                plan.parallel = self.number_up_to(MAX_CRAWL_PARALLELISM)?;
            } else if self.eat_flag("--limit") {
                plan.limit = self.number_up_to(MAX_CRAWL_PEERS)?;
            } else {
                return Ok(NodeCommand::Crawl(plan));
            }
        }
    }

    /// Parses the arguments of `sybils`: `off`, or a plain-text key and an optional number of sybils.
    pub(in crate::command) fn sybils(&mut self) -> Result<DemoCommand, ParseError> {
        if self.eat_flag("off") {
            return Ok(DemoCommand::StopSybils);
        }

        let word = self.next_word("key")?;
        match PlainKey::new(&word.text) {
            Some(key) if word.form != WordForm::Hashed => {
                Ok(DemoCommand::Sybils { key, count: self.optional_count("nodes")? })
            }
            _ => Err(self.error(&word, format!("{} {INVALID_SYBIL_KEY}", sanitize_input(word.raw)))),
        }
    }

    /// Parses a selector of the form `KIND:NUMBER%` or `KIND:NUMBER%:KEY` from its parts.
    ///
    /// Unlike a count, a percentage may be zero, because that is the baseline of an experiment.
    pub(super) fn percent_selector(
        &mut self,
        word: &Word<'_>,
        kind: &str,
        number: &str,
        key: Option<&str>,
    ) -> Result<NodeSelector, ParseError> {
        let Ok(percent @ 0..=100) = number.parse::<u8>() else {
            return Err(self.invalid(word, "has an invalid percentage; use a whole number from 0% to 100%"));
        };

        let selector = match kind {
            "holders" => KeySelector::HoldersPercent(percent),
            "closest" => KeySelector::ClosestPercent(percent),
            "far" => KeySelector::FarPercent(percent),
            _ if key.is_some() => return Err(self.invalid(word, format!("does not take a key; use random:{percent}%"))),
            _ => return Ok(NodeSelector::RandomPercent(percent)),
        };
        let key = key.map(|key| self.parse_embedded_key(key)).transpose()?;
        Ok(NodeSelector::ByKey { selector, key })
    }

    /// Parses a number in `1..=max`.
    fn number_up_to(&mut self, max: usize) -> Result<usize, ParseError> {
        let word = self.next_word("number")?;
        match word.unquoted().parse() {
            Ok(number) if (1..=max).contains(&number) => Ok(number),
            _ => Err(self.invalid(&word, format!("is not a number from 1 to {max}"))),
        }
    }
}
