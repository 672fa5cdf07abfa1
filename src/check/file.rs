//! Replays one recording, and judges each of its lookups when it ends.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io::{self, Write},
    path::Path,
};

use super::{
    Config, display_name, format_warning, is_stdin,
    judgment::{AppliedRules, CheckedLookup, FileOutcome, Judgment, Totals},
    lines::LookupLines,
    print::Printer,
};
use kadscope_engine::{
    command::command_for_line,
    dht::{Cause, Direction, NodeEvent, QueryId, Rpc, SessionInfo, Timestamp, truncate_chars},
    event::{CommandId, Event, verdict::OutcomeCode},
    format::pluralize,
    recording::{Problem, ProblemKind, ReadItem, RecordedEvent, Replayable as _, StreamEntry},
    replay::ReplayModel,
};

/// How many unreadable lines, and how many unknown events, are reported for each file. More would hide the results.
const MAX_WARNINGS: usize = 5;
/// The name of an unknown event is truncated to this many characters.
const MAX_EVENT_NAME_CHARS: usize = 40;
/// How many unfinished commands are remembered. Only a damaged recording has more.
const MAX_PENDING_COMMANDS: usize = 1_000;

pub(super) struct FileChecker<'a, W> {
    config: &'a Config,
    printer: &'a mut Printer<W>,
    warn: fn(&str),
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
    /// The number of unreadable lines whose query is unknown.
    stray_lines: usize,
    has_unfinished_lookup: bool,
    /// Whether the positions of the current session are unreliable.
    has_unclear_positions: bool,
    /// The names of the unknown events that have been reported.
    unknown_events: BTreeSet<String>,
}

impl<'a, W: Write> FileChecker<'a, W> {
    pub(super) fn new(config: &'a Config, printer: &'a mut Printer<W>, path: &Path, warn: fn(&str)) -> Self {
        Self {
            config,
            printer,
            warn,
            file_name: display_name(path),
            is_stdin: is_stdin(path),
            replay: ReplayModel::with_rule_set(config.rules),
            session_event: None,
            pending_lookups: HashMap::new(),
            pending_commands: BTreeMap::new(),
            totals: Totals::default(),
            stray_lines: 0,
            has_unfinished_lookup: false,
            has_unclear_positions: false,
            unknown_events: BTreeSet::new(),
        }
    }

    pub(super) fn run(mut self, entries: impl Iterator<Item = StreamEntry>) -> io::Result<FileOutcome> {
        let mut has_events = false;
        let mut end_time = Timestamp::default();

        for StreamEntry { line_number, item } in entries {
            match item {
                // Standard input may come from a live node and never end, so stop once nobody reads the results.
                ReadItem::Event(_) if self.is_stdin && self.printer.is_closed() => break,
                ReadItem::Event(recorded) => {
                    has_events = true;
                    end_time = end_time.max(recorded.at);
                    self.on_recorded_event(recorded, line_number)?;
                }
                ReadItem::Problem(problem) => self.on_problem(&problem),
                ReadItem::UnknownEvent { line_number, name } => self.on_unknown_event(&name, line_number),
            }
        }
        if self.totals.unreadable_lines > MAX_WARNINGS {
            self.warn(&pluralize(self.totals.unreadable_lines - MAX_WARNINGS, "more unreadable line"));
        }

        self.finish_all_lookups(end_time)?;
        self.printer.print_totals(&self.file_name, &self.totals, end_time)?;

        if let Some(reason) = self.explain_lack_of_lookups(has_events) {
            self.warn(reason);
            return Ok(FileOutcome::NotChecked);
        }
        Ok(self.totals.outcome())
    }

    /// Returns why the file has nothing to check, if that is the case.
    fn explain_lack_of_lookups(&self, has_events: bool) -> Option<&'static str> {
        if !has_events {
            Some("no events found")
        } else if self.replay.state().is_none() {
            Some("no `session` event found; it must be the first line")
        } else if self.totals.is_empty() {
            Some("no lookups found")
        } else if self.totals.judged == 0 && self.totals.without_requests > 0 {
            Some("no lookup sent a request; log each request as an `rpc` event, and the initial peers as `known`")
        } else if self.totals.judged == 0 && self.has_unfinished_lookup {
            Some("no finished lookups found; each needs a `query_finished` event")
        } else {
            None
        }
    }

    fn warn(&self, message: &str) {
        (self.warn)(&format_warning(&self.file_name, message));
    }

    fn on_problem(&mut self, problem: &Problem) {
        match problem.kind {
            ProblemKind::Unreadable { query } => {
                self.mark_unreadable(query);
                self.count_unreadable_line(problem);
            }
            // The lookup was marked before the event was applied.
            ProblemKind::InvalidField => self.count_unreadable_line(problem),
            ProblemKind::UnclearPosition => {
                self.has_unclear_positions = true;
                self.totals.has_unclear_positions = true;
                self.warn(&problem.message);
            }
            ProblemKind::NewerVersion => self.warn(&problem.message),
        }
    }

    fn count_unreadable_line(&mut self, problem: &Problem) {
        self.totals.unreadable_lines += 1;
        if self.totals.unreadable_lines <= MAX_WARNINGS {
            self.warn(&problem.message);
        }
    }

    /// Records that a line of `query` cannot be read. A line of an unknown query may belong to any running lookup.
    fn mark_unreadable(&mut self, query: Option<QueryId>) {
        let Some(id) = query else {
            self.stray_lines += 1;
            return;
        };
        if let Some(lines) = self.pending_lookups.get_mut(&id) {
            lines.has_unreadable = true;
        }
    }

    /// Reports the first occurrence of an unknown event, whose name may be a typo.
    fn on_unknown_event(&mut self, name: &str, line_number: u64) {
        let name = truncate_chars(name, MAX_EVENT_NAME_CHARS);
        if self.unknown_events.len() < MAX_WARNINGS && !self.unknown_events.contains(&name) {
            self.warn(&format!("line {line_number}: ignoring unknown event {name:?}"));
            self.unknown_events.insert(name);
        }
    }

    fn on_recorded_event(&mut self, recorded: RecordedEvent, line_number: u64) -> io::Result<()> {
        let RecordedEvent { event, at, is_partial } = recorded;
        if let Event::Node(NodeEvent::QueryStarted { query, .. }) = &event {
            self.on_query_started(*query, at, line_number)?;
        }
        if is_partial {
            self.mark_unreadable(query_id(&event));
        }

        self.on_event(event, at, line_number)
    }

    fn on_event(&mut self, mut event: Event, at: Timestamp, line_number: u64) -> io::Result<()> {
        match &mut event {
            Event::Node(NodeEvent::Session(session)) => self.on_session(session, at)?,
            // The line that starts this lookup may be one of the unreadable ones.
            Event::Node(NodeEvent::QueryFinished { query, .. })
                if self.totals.unreadable_lines > 0 && !self.pending_lookups.contains_key(query) =>
            {
                self.totals.not_judged += 1;
            }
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
                let is_step = |line: &str| command_for_line(line).is_some_and(|spec| spec.name == "step");
                let step = self.pending_commands.iter().find(|(_, line)| is_step(line)).map(|(id, _)| *id);
                if let Some(id) = step
                    && let Some(command) = self.pending_commands.remove(&id)
                {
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

    /// Applies the options to `session`, and remembers it.
    fn on_session(&mut self, session: &mut SessionInfo, at: Timestamp) -> io::Result<()> {
        session.k = self.config.k.unwrap_or(session.k);
        session.alpha = self.config.alpha.unwrap_or(session.alpha);
        session.disjoint_paths |= self.config.disjoint_paths;
        self.printer.print_header(&self.file_name, session)?;

        if session.up.is_none() {
            // The recorded program has just started, so its query IDs begin at 1 again.
            self.reset(at)?;
            self.has_unclear_positions = false;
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
        self.pending_lookups.insert(id, LookupLines::new(line_number, self.stray_lines));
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
        let rules = AppliedRules::from_state(state);
        let judgment = if lines.has_unreadable || self.stray_lines > lines.earlier_stray_lines {
            Judgment::HasUnreadableLines
        } else if self.has_unclear_positions {
            Judgment::UnclearPositions
        } else {
            Judgment::new(query, state)
        };
        self.totals.add(judgment, rules);
        self.has_unfinished_lookup |= judgment == Judgment::Unfinished;

        let start_line = lines.start;
        let violations = if judgment == Judgment::Failed { lines.into_violations() } else { Vec::new() };
        let lookup =
            CheckedLookup { query, start_line, judgment, rules, violations, command, demo: self.replay.demo() };
        self.printer.print_lookup(&self.file_name, &lookup, at)
    }
}

/// Returns the ID of the query that an event belongs to.
fn query_id(event: &Event) -> Option<QueryId> {
    match event {
        Event::Node(
            NodeEvent::QueryStarted { query, .. }
            | NodeEvent::Rpc(Rpc { direction: Direction::Out, query: Some(query), late: false, .. })
            | NodeEvent::RecordFound { query, .. }
            | NodeEvent::QueryFinished { query, .. },
        )
        | Event::StoreChecked { query, .. }
        | Event::Copies { query, .. } => Some(*query),
        _ => None,
    }
}
