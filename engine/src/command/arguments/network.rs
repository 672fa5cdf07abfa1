//! Parses the arguments of `copies`, `crawl` and `sybils`.

use std::time::Duration;

use super::{ArgumentReader, is_flag};
use crate::{
    command::{
        DemoCommand, NodeCommand, ParseError, PlainKey,
        words::{Form, option_name},
    },
    dht::{CopyKind, CrawlPlan, printable},
};

/// Most peers to query in parallel. Few machines allow more connections.
const MOST_PARALLEL: usize = 1_000;
/// Most peers that a crawl may know, at a few hundred bytes each.
const MOST_LIMIT: usize = 500_000;
/// The shortest time between two rounds.
const MIN_EVERY: Duration = Duration::from_secs(1);
/// Follows a key that sybils do not hide.
const NOT_PLAIN: &str = "is not plain text. Only a word like greeting can be hidden, since other keys may be in use \
                         in a real network: no CID, peer ID, 0x…, hash:…, /ipns/… or /pk/…";

impl ArgumentReader<'_> {
    /// Parses a key and the options of `copies`, or `off` without quotes. Options may come before or after the key.
    pub(in crate::command) fn copies(&mut self) -> Result<NodeCommand, ParseError> {
        if self.flag("off") {
            return Ok(NodeCommand::EndCopies);
        }
        let of_providers = self.words.clone().any(|word| is_flag(&word, "--providers"));
        let mut every = None;
        self.copies_options(&mut every)?;
        let key = if of_providers { self.content_key() } else { self.record_key() }?;
        self.copies_options(&mut every)?;
        let what = if of_providers { CopyKind::Provider } else { CopyKind::Value };
        Ok(NodeCommand::Copies { key, what, every })
    }

    fn copies_options(&mut self, every: &mut Option<Duration>) -> Result<(), ParseError> {
        loop {
            if self.flag("--every") {
                let word = self.words.clone().next();
                let duration = self.duration()?;
                if let Some(word) = word.filter(|_| duration < MIN_EVERY) {
                    return self.refuse(&word, "is too short: use a second at least");
                }
                *every = Some(duration);
            } else if !self.flag("--providers") {
                return self.no_option();
            }
        }
    }

    /// Fails if an unknown option comes next. A key that looks like an option must be quoted.
    fn no_option(&mut self) -> Result<(), ParseError> {
        match self.words.clone().next().filter(|word| option_name(word.raw).is_some()) {
            Some(word) => self.unexpected(&word),
            None => Ok(()),
        }
    }

    /// Parses the options of `crawl`, or `off`.
    pub(in crate::command) fn crawl(&mut self) -> Result<NodeCommand, ParseError> {
        if self.flag("off") {
            return Ok(NodeCommand::EndCrawl);
        }
        let mut plan = CrawlPlan::default();
        loop {
            if self.flag("--tables") {
                plan.has_tables = true;
            } else if self.flag("--parallel") {
                plan.parallel = self.number(MOST_PARALLEL)?;
            } else if self.flag("--limit") {
                plan.limit = self.number(MOST_LIMIT)?;
            } else {
                return Ok(NodeCommand::Crawl(plan));
            }
        }
    }

    /// Parses a key that is plain text, and the number of sybils; or `off`.
    pub(in crate::command) fn sybils(&mut self) -> Result<DemoCommand, ParseError> {
        if self.flag("off") {
            return Ok(DemoCommand::EndSybils);
        }
        let word = self.word("key")?;
        match PlainKey::of(&word.text).filter(|_| word.form != Form::Hashed) {
            Some(key) => Ok(DemoCommand::Sybils { key, count: self.maybe_count("nodes")? }),
            None => self.wrong(&word, format!("{} {NOT_PLAIN}", printable(word.raw))),
        }
    }

    /// Parses a number from 1 to `most`.
    fn number(&mut self, most: usize) -> Result<usize, ParseError> {
        let word = self.word("number")?;
        match word.plain().parse() {
            Ok(number) if (1..=most).contains(&number) => Ok(number),
            _ => self.refuse(&word, &format!("is not a number from 1 to {most}")),
        }
    }
}
