//! `kadscope check`: verifies that the lookups in recordings follow the rules of Kademlia.
//!
//! The command is meant for courses in which students write their own node, and for authors of other implementations.
//! The rules themselves are in `engine/src/state/lookup/violations.rs`. This module replays each file once, and prints each
//! lookup when it ends.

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
    dht::{
        Cause, CommandId, Direction, Event, NodeEvent, QueryId, Rpc, SessionInfo, Timestamp, escape_unsafe_chars,
        verdict::OutcomeCode,
    },
    recording::{OpenError, Replayable as _, StreamEntry, stream},
    replay::ReplayModel,
    state::{DemoNetwork, Query, lookup::RuleSet},
};
use lines::LookupLines;
use print::Printer;

/// How many unreadable lines are reported individually for each file.
const MAX_REPORTED_ERRORS: usize = 5;

/// How many unfinished commands are remembered. Only a damaged recording has more.
const MAX_PENDING_COMMANDS: usize = 1_000;

#[derive(Clone, Debug)]
pub struct Config {
    /// The recordings to check. `-` stands for standard input.
    pub files: Vec<PathBuf>,
    /// The rules to apply. By default, they are derived from each recorded session.
    pub rules: Option<RuleSet>,
    /// Overrides the recorded value of k.
    pub k: Option<usize>,
    /// Overrides the recorded value of alpha.
    pub alpha: Option<usize>,
    /// Whether to print JSON Lines instead of text.
    pub json: bool,
    /// Whether to print only the totals of each file.
    pub quiet: bool,
}

/// The overall result, ordered from best to worst. The discriminant is the exit code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Outcome {
    /// Every lookup follows the rules.
    Passed = 0,
    /// At least one lookup breaks a rule.
    Failed = 1,
    /// A file cannot be read, or contains no lookup.
    NotChecked = 2,
}

/// The number of lookups in a file, by result.
#[derive(Clone, Copy, Default, Debug, Serialize)]
struct Totals {
    /// The lookups that were checked against the rules.
    #[serde(rename = "lookups")]
    judged: usize,
    /// The judged lookups that break a rule.
    broken: usize,
    /// The lookups that follow unknown rules or were only partly recorded.
    not_judged: usize,
}

impl Totals {
    fn add(&mut self, judgment: Judgment) {
        match judgment {
            Judgment::Passed => self.judged += 1,
            Judgment::Failed => {
                self.judged += 1;
                self.broken += 1;
            }
            Judgment::UnknownRules | Judgment::HasGaps | Judgment::Unfinished => self.not_judged += 1,
        }
    }

    fn is_empty(&self) -> bool {
        self.judged == 0 && self.not_judged == 0
    }
}

/// Checks all files and prints the results to `out`.
///
/// If the reader closes `out` early, the remaining files are still checked, so that the outcome is correct.
///
/// # Errors
/// Returns an error if writing to `out` fails for any other reason.
pub fn run(config: &Config, out: impl Write) -> io::Result<Outcome> {
    let mut printer = Printer::new(config.clone(), out);
    let mut worst = Outcome::Passed;

    for path in &config.files {
        let checker = FileChecker::new(config, &mut printer, path);
        let outcome = match open_recording(path) {
            Ok(entries) => checker.run(entries)?,
            Err(error) => {
                stderr::print_message(&format!("{}: {error}", escape_unsafe_chars(&checker.file_name)));
                Outcome::NotChecked
            }
        };
        worst = worst.max(outcome);
    }
    Ok(worst)
}

fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

fn open_recording(path: &Path) -> Result<impl Iterator<Item = StreamEntry>, OpenError> {
    if path.is_dir() {
        return Err(OpenError::IsDirectory);
    }
    let reader: Box<dyn Read + Send> = if is_stdin(path) { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    stream(reader)
}

/// Replays one recording and judges its lookups.
struct FileChecker<'a, W> {
    config: &'a Config,
    printer: &'a mut Printer<W>,
    file_name: String,
    is_stdin: bool,
    replay: ReplayModel,
    /// The most recent session event, which describes the node.
    session_event: Option<Event>,
    /// The lookups that have not been printed yet.
    pending_lookups: HashMap<QueryId, LookupLines>,
    /// The text of each unfinished command, by command ID.
    pending_commands: BTreeMap<CommandId, String>,
    totals: Totals,
    has_unfinished_lookup: bool,
}

impl<'a, W: Write> FileChecker<'a, W> {
    fn new(config: &'a Config, printer: &'a mut Printer<W>, path: &Path) -> Self {
        let is_stdin = is_stdin(path);
        Self {
            config,
            printer,
            file_name: if is_stdin { "standard input".to_owned() } else { path.display().to_string() },
            is_stdin,
            replay: ReplayModel::with_rule_set(config.rules),
            session_event: None,
            pending_lookups: HashMap::new(),
            pending_commands: BTreeMap::new(),
            totals: Totals::default(),
            has_unfinished_lookup: false,
        }
    }

    fn run(mut self, entries: impl Iterator<Item = StreamEntry>) -> io::Result<Outcome> {
        let mut has_events = false;
        let mut error_count = 0;
        let mut end_time = Timestamp::default();

        for StreamEntry { line_number: line, event } in entries {
            match event {
                // Standard input may come from a live node and never end, so stop once nobody reads the results.
                Ok(_) if self.is_stdin && self.printer.is_closed() => break,
                Ok((event, at)) => {
                    has_events = true;
                    end_time = end_time.max(at);
                    self.on_event(event, at, line)?;
                }
                Err(error) => {
                    error_count += 1;
                    if error_count <= MAX_REPORTED_ERRORS {
                        self.warn(&error);
                    }
                }
            }
        }
        if error_count > MAX_REPORTED_ERRORS {
            self.warn(&format!("{} more lines cannot be read", error_count - MAX_REPORTED_ERRORS));
        }

        self.finish_all_lookups(end_time)?;
        self.printer.print_totals(&self.file_name, &self.totals, end_time)?;

        if self.totals.is_empty() {
            self.warn(if has_events { "there is no lookup in it" } else { "there is no event in it" });
            return Ok(Outcome::NotChecked);
        }
        if self.totals.judged == 0 && self.has_unfinished_lookup {
            self.warn("no lookup in it has ended");
            return Ok(Outcome::NotChecked);
        }
        Ok(if self.totals.broken > 0 { Outcome::Failed } else { Outcome::Passed })
    }

    fn warn(&self, message: &str) {
        stderr::print_message(&format!("{}: {}", escape_unsafe_chars(&self.file_name), escape_unsafe_chars(message)));
    }

    fn on_event(&mut self, mut event: Event, at: Timestamp, line_number: u64) -> io::Result<()> {
        match &mut event {
            Event::Node(NodeEvent::Session(session)) => self.on_session(session, at)?,
            Event::Node(NodeEvent::QueryStarted { query, .. }) => self.on_query_started(*query, at, line_number)?,
            Event::Command { command_id, line } => {
                self.pending_commands.insert(*command_id, line.clone());
                if self.pending_commands.len() > MAX_PENDING_COMMANDS {
                    self.pending_commands.pop_first();
                }
            }
            Event::CommandFinished { command_id, answer } => {
                if let Some(command) = self.pending_commands.remove(command_id) {
                    self.printer.print_command(&self.file_name, &command, answer.code, at)?;
                }
            }
            Event::Stepped { .. } => {
                if let Some((_, command)) = self.pending_commands.pop_last() {
                    self.printer.print_command(&self.file_name, &command, OutcomeCode::Ok, at)?;
                }
            }
            _ => {}
        }

        if let Some(id) = query_id(&event) {
            return self.on_query_event(id, event, at, line_number);
        }
        self.replay.apply(event, at);
        Ok(())
    }

    /// Applies the overrides for k and alpha to `session`, and remembers it.
    fn on_session(&mut self, session: &mut SessionInfo, at: Timestamp) -> io::Result<()> {
        session.k = self.config.k.unwrap_or(session.k);
        session.alpha = self.config.alpha.unwrap_or(session.alpha);
        self.printer.print_header(&self.file_name, session)?;

        if session.up.is_none() {
            // The recorded program has just started, so its query IDs begin at 1 again.
            self.reset(at)?;
        }
        self.session_event = Some(Event::Node(NodeEvent::Session(session.clone())));
        Ok(())
    }

    fn on_query_started(&mut self, id: QueryId, at: Timestamp, line_number: u64) -> io::Result<()> {
        // Some implementations use the same ID for all of their queries.
        if self.is_finished(id) {
            self.reset(at)?;
            if let Some(session_event) = self.session_event.clone() {
                self.replay.apply(session_event, at);
            }
        }
        self.pending_lookups.insert(id, LookupLines::new(line_number));
        Ok(())
    }

    /// Replays an event of the query `id`, and prints the lookup if the event completes it.
    fn on_query_event(&mut self, id: QueryId, event: Event, at: Timestamp, line_number: u64) -> io::Result<()> {
        if let Some(lines) = self.pending_lookups.get_mut(&id) {
            lines.record_request(&event, line_number);
        }
        self.replay.apply(event, at);

        let Some(query) = self.replay.state().and_then(|state| state.queries.get(id)) else {
            self.pending_lookups.remove(&id);
            return Ok(());
        };
        if let Some(lines) = self.pending_lookups.get_mut(&id) {
            lines.record_violations(&query.violations, line_number);
        }
        if query.finished.is_some() && !query.has_pending_checks() {
            self.finish_lookup(id, at)?;
        }
        Ok(())
    }

    fn is_finished(&self, id: QueryId) -> bool {
        let query = self.replay.state().and_then(|state| state.queries.get(id));
        query.is_some_and(|query| query.finished.is_some() && !query.outcome.unseen)
    }

    /// Prints all pending lookups, and discards the replayed state.
    fn reset(&mut self, at: Timestamp) -> io::Result<()> {
        self.finish_all_lookups(at)?;
        self.replay = ReplayModel::with_rule_set(self.config.rules);
        Ok(())
    }

    fn finish_all_lookups(&mut self, at: Timestamp) -> io::Result<()> {
        let mut ids: Vec<QueryId> = self.pending_lookups.keys().copied().collect();
        ids.sort_unstable();
        for id in ids {
            self.finish_lookup(id, at)?;
        }
        Ok(())
    }

    /// Judges a pending lookup, counts it and prints it.
    fn finish_lookup(&mut self, id: QueryId, at: Timestamp) -> io::Result<()> {
        let Some(lines) = self.pending_lookups.remove(&id) else { return Ok(()) };
        let Some(state) = self.replay.state() else { return Ok(()) };
        let Some(query) = state.queries.get(id).filter(|query| !query.outcome.unseen) else { return Ok(()) };

        let command = match query.cause {
            Cause::Command(command_id) => self.pending_commands.remove(&CommandId(command_id)),
            Cause::Automatic => None,
        };
        let judgment = Judgment::new(query, state.effective_rules());
        self.totals.add(judgment);
        self.has_unfinished_lookup |= judgment == Judgment::Unfinished;

        let lookup = CheckedLookup { query, lines: &lines, judgment, command, demo: self.replay.demo() };
        self.printer.print_lookup(&self.file_name, &lookup, at)
    }
}

/// A lookup that is ready to be printed.
struct CheckedLookup<'a> {
    query: &'a Query,
    lines: &'a LookupLines,
    judgment: Judgment,
    /// The kadscope command that started the lookup, if there was one.
    command: Option<String>,
    demo: &'a DemoNetwork,
}

/// The result of checking one lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Judgment {
    Passed,
    Failed,
    /// The recorded implementation follows rules that kadscope does not know.
    UnknownRules,
    /// Some messages of the lookup were not recorded.
    HasGaps,
    /// The lookup has broken no rule so far, but it has neither finished nor found a value.
    Unfinished,
}

impl Judgment {
    fn new(query: &Query, rules: RuleSet) -> Self {
        if query.has_gaps {
            Self::HasGaps
        } else if rules == RuleSet::Unknown {
            Self::UnknownRules
        } else if !query.violations.is_empty() {
            Self::Failed
        } else if query.finished.is_none() && query.values.is_empty() {
            Self::Unfinished
        } else {
            Self::Passed
        }
    }
}

/// Returns the ID of the query that an event belongs to.
fn query_id(event: &Event) -> Option<QueryId> {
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
