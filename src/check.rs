//! Tells whether the lookups in recordings follow the rules: for courses, whose students write a node, and for the
//! authors of other programs.
//!
//! The rules are in `engine/src/state/lookup/broken.rs`. Here each file is played once, and each lookup is printed when
//! it ends.

mod lines;
mod print;

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use serde::Serialize;

use crate::stderr;
use kadscope_engine::{
    dht::{Cause, Direction, Event, NodeEvent, QueryId, Rpc, Timestamp, verdict::Code, visible},
    recording::{Entry, Replayable as _, Unreadable, stream},
    session::Past,
    state::{DemoNetwork, Query, lookup::RuleSet},
};
use lines::Lines;
use print::Printer;

/// Lines that cannot be read are reported, at most this many per file.
const MAX_REPORTED: usize = 5;
/// Commands that run at the same time. More are only in a damaged recording.
const MAX_COMMANDS: usize = 1_000;

#[derive(Clone, Debug)]
pub struct Config {
    /// `-` is standard input.
    pub files: Vec<PathBuf>,
    /// `None` derives them from each session.
    pub rules: Option<RuleSet>,
    /// Replaces that of the session.
    pub k: Option<usize>,
    /// Replaces that of the session.
    pub alpha: Option<usize>,
    pub is_json: bool,
    /// Print only sums.
    pub is_quiet: bool,
}

/// What the exit status tells.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Outcome {
    /// Every lookup follows the rules.
    Kept,
    /// At least one lookup breaks a rule.
    Broken,
    /// A file cannot be read, or contains no lookup.
    NotChecked,
}

/// The lookups of a file, by result.
#[derive(Clone, Copy, Default, Debug, Serialize)]
struct Sum {
    /// Those that were judged.
    lookups: usize,
    /// Those of them that break a rule.
    broken: usize,
    /// Those with other rules, or of which only a part was recorded.
    not_judged: usize,
}

/// Checks all files, and prints the result. If the reader of the output wants no more, the rest is only checked.
///
/// # Errors
/// Returns why it cannot be printed.
pub fn run(config: &Config, out: impl Write) -> io::Result<Outcome> {
    let mut printer = Printer::new(config.clone(), out);
    let mut outcome = Outcome::Kept;
    for path in &config.files {
        let is_input = path.as_os_str() == "-";
        let name = if is_input { "standard input".to_owned() } else { path.display().to_string() };
        outcome = outcome.max(match open(path) {
            Ok(entries) => Check::new(config, &mut printer, &name, is_input).run(entries)?,
            Err(why) => {
                stderr::say(&format!("{}: {why}", visible(&name)));
                Outcome::NotChecked
            }
        });
    }
    Ok(outcome)
}

fn open(path: &Path) -> Result<impl Iterator<Item = Entry>, Unreadable> {
    if path.is_dir() {
        return Err(Unreadable::Folder);
    }
    let from: Box<dyn Read + Send> =
        if path.as_os_str() == "-" { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    stream(from)
}

/// A file that is being checked.
struct Check<'a, W> {
    config: &'a Config,
    printer: &'a mut Printer<W>,
    name: &'a str,
    /// Whether it is standard input.
    is_input: bool,
    past: Past,
    /// The latest line that describes the node.
    session: Option<Event>,
    /// The lines of the lookups that have not been printed.
    open: HashMap<QueryId, Lines>,
    /// The typed commands by their numbers, until they end.
    commands: BTreeMap<u64, String>,
    sum: Sum,
    /// Whether a lookup did not end.
    has_unended: bool,
}

impl<'a, W: Write> Check<'a, W> {
    fn new(config: &'a Config, printer: &'a mut Printer<W>, name: &'a str, is_input: bool) -> Self {
        Self {
            config,
            printer,
            name,
            is_input,
            past: Past::judged_by(config.rules),
            session: None,
            open: HashMap::new(),
            commands: BTreeMap::new(),
            sum: Sum::default(),
            has_unended: false,
        }
    }

    fn run(mut self, entries: impl Iterator<Item = Entry>) -> io::Result<Outcome> {
        let (mut has_events, mut unread, mut last) = (false, 0, Timestamp::default());
        for Entry { line, event } in entries {
            match event {
                // a live node would never end
                Ok(_) if self.is_input && self.printer.is_closed() => break,
                Ok((event, at)) => {
                    has_events = true;
                    last = last.max(at);
                    self.apply(event, at, line)?;
                }
                Err(why) => {
                    unread += 1;
                    if unread <= MAX_REPORTED {
                        self.say(&why);
                    }
                }
            }
        }
        if unread > MAX_REPORTED {
            self.say(&format!("{} more lines cannot be read", unread - MAX_REPORTED));
        }
        self.end_all(last)?;
        self.printer.sum(self.name, &self.sum, last)?;
        if self.sum.lookups + self.sum.not_judged == 0 {
            let why = if has_events { "there is no lookup in it" } else { "there is no event in it" };
            self.say(why);
            return Ok(Outcome::NotChecked);
        }
        if self.sum.lookups == 0 && self.has_unended {
            self.say("no lookup in it has ended");
            return Ok(Outcome::NotChecked);
        }
        Ok(if self.sum.broken > 0 { Outcome::Broken } else { Outcome::Kept })
    }

    fn say(&self, text: &str) {
        stderr::say(&format!("{}: {}", visible(self.name), visible(text)));
    }

    fn apply(&mut self, mut event: Event, at: Timestamp, line: u64) -> io::Result<()> {
        match &mut event {
            Event::Node(NodeEvent::Session(session)) => {
                session.k = self.config.k.unwrap_or(session.k);
                session.alpha = self.config.alpha.unwrap_or(session.alpha);
                self.printer.begin(self.name, session)?;
                if session.up.is_none() {
                    self.begin_again(at)?; // the program was started again, and counts its queries from 1
                }
                self.session = Some(Event::Node(NodeEvent::Session(session.clone())));
            }
            Event::Node(NodeEvent::QueryStarted { query, .. }) if self.has_ended(*query) => {
                self.begin_again(at)?; // some programs give all queries the same number
                if let Some(session) = self.session.clone() {
                    self.past.apply(session, at);
                }
            }
            Event::Command { n, line: typed } => {
                self.commands.insert(*n, typed.clone());
                if self.commands.len() > MAX_COMMANDS {
                    self.commands.pop_first();
                }
            }
            Event::CommandFinished { n, answer } => {
                if let Some(typed) = self.commands.remove(n) {
                    self.printer.command(self.name, &typed, answer.code, at)?;
                }
            }
            Event::Stepped { .. } => {
                if let Some(typed) = self.commands.pop_last().map(|(_, line)| line) {
                    self.printer.command(self.name, &typed, Code::Ok, at)?;
                }
            }
            _ => {}
        }
        let query = query_of(&event);
        if matches!(event, Event::Node(NodeEvent::QueryStarted { .. })) {
            self.open.extend(query.map(|id| (id, Lines::from(line))));
        }
        if let Some(lines) = query.and_then(|id| self.open.get_mut(&id)) {
            lines.note(&event, line);
        }
        self.past.apply(event, at);
        let Some(id) = query else { return Ok(()) };
        let Some(query) = self.past.state().and_then(|state| state.queries.get(id)) else {
            self.open.remove(&id);
            return Ok(());
        };
        if let Some(lines) = self.open.get_mut(&id) {
            lines.note_broken(&query.broken, line);
        }
        if query.finished.is_some() && !query.is_being_checked() { self.end(id, at) } else { Ok(()) }
    }

    /// Returns whether a query with this number has ended.
    fn has_ended(&self, id: QueryId) -> bool {
        let query = self.past.state().and_then(|state| state.queries.get(id));
        query.is_some_and(|query| query.finished.is_some() && !query.outcome.unseen)
    }

    /// Prints the lookups that have not ended, and forgets everything.
    fn begin_again(&mut self, at: Timestamp) -> io::Result<()> {
        self.end_all(at)?;
        self.past = Past::judged_by(self.config.rules);
        Ok(())
    }

    fn end_all(&mut self, at: Timestamp) -> io::Result<()> {
        let mut open: Vec<QueryId> = self.open.keys().copied().collect();
        open.sort_unstable();
        open.into_iter().try_for_each(|query| self.end(query, at))
    }

    /// Prints a lookup.
    fn end(&mut self, id: QueryId, at: Timestamp) -> io::Result<()> {
        let Some(lines) = self.open.remove(&id) else { return Ok(()) };
        let Some(state) = self.past.state() else { return Ok(()) };
        let Some(query) = state.queries.get(id).filter(|query| !query.outcome.unseen) else { return Ok(()) };
        let typed = match query.cause {
            Cause::Command(n) => self.commands.remove(&n),
            Cause::Automatic => None,
        };
        let judged = Judgment::of(query, state.rules());
        match judged {
            Judgment::Kept => self.sum.lookups += 1,
            Judgment::Broken => (self.sum.lookups, self.sum.broken) = (self.sum.lookups + 1, self.sum.broken + 1),
            Judgment::OtherRules | Judgment::HasGaps | Judgment::Unended => self.sum.not_judged += 1,
        }
        self.has_unended |= judged == Judgment::Unended;
        let lookup = CheckedLookup { query, lines: &lines, judged, typed, demo: self.past.demo() };
        self.printer.lookup(self.name, &lookup, at)
    }
}

/// A lookup that is printed.
struct CheckedLookup<'a> {
    query: &'a Query,
    lines: &'a Lines,
    judged: Judgment,
    /// The command that started it, if it was typed in kadscope.
    typed: Option<String>,
    demo: &'a DemoNetwork,
}

/// Whether a lookup follows the rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Judgment {
    Kept,
    Broken,
    /// Its program has rules that are not known here.
    OtherRules,
    /// Some of its messages were not recorded.
    HasGaps,
    /// It has broken no rule, but neither ended nor found a value.
    Unended,
}

impl Judgment {
    fn of(query: &Query, rules: RuleSet) -> Self {
        match () {
            () if query.has_gaps => Self::HasGaps,
            () if rules == RuleSet::Unknown => Self::OtherRules,
            () if !query.broken.is_empty() => Self::Broken,
            () if query.finished.is_none() && query.values.is_empty() => Self::Unended,
            () => Self::Kept,
        }
    }
}

/// Returns the query that an event belongs to.
fn query_of(event: &Event) -> Option<QueryId> {
    match event {
        Event::Node(
            NodeEvent::QueryStarted { query, .. }
            | NodeEvent::Rpc(Rpc { direction: Direction::Out, query: Some(query), late: false, .. })
            | NodeEvent::QueryFinished { query, .. },
        )
        | Event::StoreChecked { query, .. }
        | Event::Copies { query, .. } => Some(*query),
        _ => None,
    }
}
