//! Runs the commands of a script one after another, and prints their results.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _},
    mem,
    ops::ControlFlow,
    path::Path,
    sync::Arc,
    time::Duration,
};

use tokio::{
    select,
    sync::{mpsc, watch},
    time::{Instant, sleep, sleep_until, timeout_at},
};

use super::{
    RenderScreen, expect, mdns_warning,
    ready::{PeerSources, has_found_peer},
    script::{ScriptLines, StdinLines},
    summary::{self, SessionView},
};
use crate::{
    stderr::{self, PROGRESS_DELAY, ProgressLine, print_message},
    ui::{
        player::guess::{Guess, GuessError},
        prompt::key_names::{command_for_key, describe_command, expand_page_references},
        status_message::REPLAY_ONLY_MESSAGE,
        variables::{self, RecordTarget, record_target},
    },
};
use kadscope_engine::{
    command::{
        COMMANDS, CandidateKind, Command, NameMatch, NodeCommand, ScriptVariable, SessionCommand, commands_mentioning,
        free_text_warning, parse,
    },
    dht::{LISTEN_TIMEOUT, Multiaddr, PeerId, QueryId, STEP_TIMEOUT, Timestamp, short_id},
    encoding::LineError,
    event::{CommandId, CommandReply, IDENTIFY_TIMEOUT, NodeIndex, ReplyDetail, verdict::OutcomeCode},
    export::{self, Renderers},
    format::{escape_unsafe_chars, format_exact_duration},
    glossary,
    recording::{RecordingEntry, RecordingWriter},
    session::{CommandOutcome, CommandSender, ObservedState, Progress, run_file_command},
    state::{DemoNetwork, Peer, PeerStatus, State, notices::NoticeKind, resolve_peer_name},
};

/// How long a crawl may take to stop after it has timed out.
const CRAWL_STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for the selected demo node to report its address, and then its routing table.
const DEMO_LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the state is polled while waiting for a node switch or for outstanding responses.
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Runs a script in a session.
pub(super) struct Runner {
    pub(super) observed: ObservedState,
    pub(super) demo: watch::Receiver<DemoNetwork>,
    pub(super) commands: CommandSender,
    pub(super) progress: mpsc::UnboundedReceiver<Progress>,
    /// Writes results on a separate thread, so that a stalled reader blocks nothing else. It is `None` with `--json`.
    pub(super) output: Option<RecordingWriter>,
    /// The user's answers to quiz questions. It is `None` unless the script is a lecture.
    pub(super) quiz_answers: Option<StdinLines>,
    pub(super) command_timeout: Duration,
    pub(super) render_screen: RenderScreen,
    pub(super) run_state: RunState,
}

/// What the runner remembers from one command to the next.
#[derive(Default)]
pub(super) struct RunState {
    /// The unfinished commands by their IDs.
    pending: BTreeMap<CommandId, PendingCommand>,
    /// The text of the last result, followed by the values that it found. `expect` searches this text.
    last_output: String,
    last_outcome: Option<OutcomeCode>,
    has_failed: bool,
    has_warned_about_mdns: bool,
    /// The record that the last query stored or looked for.
    last_record: Option<RecordTarget>,
    /// The index of the demo node that `be` has switched to, until its state has arrived.
    pending_node_index: Option<NodeIndex>,
}

struct PendingCommand {
    line: String,
    /// Whether `expect` refers to the result of this command. Most session commands are transparent to it.
    sets_last_result: bool,
}

/// What is left of a runner at the end of the session.
pub(super) struct RunSummary {
    pub(super) all_succeeded: bool,
    /// The writer for standard output, which may still be busy.
    pub(super) output: Option<RecordingWriter>,
}

/// How the user responded to a quiz question.
enum QuizAnswer {
    /// The script is not a lecture, so the question was not asked.
    NotAsked,
    Skipped,
    Number(usize),
}

impl Runner {
    /// Runs a script until it ends or reaches `quit`.
    pub(super) async fn run(&mut self, mut script: ScriptLines, ready_timeout: Duration, peer_sources: PeerSources) {
        if script.is_stdin() || self.quiz_answers.is_some() {
            stderr::disable_redraw();
        }
        self.wait_until_ready(ready_timeout, peer_sources).await;

        if script.is_stdin() {
            self.print(&self.with_state(format_node_addresses));
            if io::stdin().is_terminal() {
                print_message(
                    "type a command, e.g. `put greeting hello`. Type `help` to list all commands, or press Ctrl-D to \
                     quit",
                );
            }
        }

        let mut has_read_line = false;
        while let Some(line) = self.next_line(&mut script).await {
            has_read_line = true;
            match line {
                Ok(line) => {
                    if self.run_line(line).await.is_break() {
                        break;
                    }
                }
                Err(error) => self.report_failure(&error.to_string()),
            }
        }
        if script.is_stdin() && !has_read_line {
            print_message(
                "no commands on standard input. The node exits when its input closes; to keep it running, use \
                 `tail -f /dev/null | kadscope run -`",
            );
        }

        if !self.is_paused() {
            self.wait_for_all_commands().await;
        }
        for PendingCommand { line, .. } in mem::take(&mut self.run_state.pending).into_values() {
            self.report_failure(&format!("{line}: not finished: queries are paused"));
        }
    }

    /// Reports all unfinished commands as failed, and releases the session.
    pub(super) fn finish(mut self) -> RunSummary {
        let now = self.commands.hub.now();
        let partial_crawl = self.with_state(|state| state.crawls.running().map(|crawl| crawl.summary_if_stopped(now)));

        for PendingCommand { line, .. } in mem::take(&mut self.run_state.pending).into_values() {
            let message = match &partial_crawl {
                Some(summary) if self.is_running_crawl(&line) => summary.to_string(),
                _ => format!("{line}: not finished"),
            };
            self.report_failure(&message);
        }
        RunSummary { all_succeeded: !self.run_state.has_failed, output: self.output }
    }

    /// Waits until the node is listening and has a peer to query.
    async fn wait_until_ready(&mut self, ready_timeout: Duration, peer_sources: PeerSources) {
        let is_demo = self.demo.borrow().exists();
        if is_demo {
            let status = |demo: &DemoNetwork| format!("starting demo nodes, {} running", demo.started_count);
            wait_for(&mut self.demo, |demo| !demo.is_starting(), None, status).await;
        }

        // A real node may have no address to listen on. A demo node always has one, but may be slow to report it.
        let listen_timeout = if is_demo { DEMO_LISTEN_TIMEOUT } else { LISTEN_TIMEOUT };
        let started_at = Instant::now();
        let mut state = self.observed.current();
        let peer_status = |_: &Arc<State>| "waiting for a peer".to_owned();
        wait_for(
            &mut state,
            |state| !state.listen_addresses.is_empty(),
            Some(started_at + listen_timeout),
            peer_status,
        )
        .await;

        if is_demo {
            let is_only_node = self.demo.borrow().initial_size <= 1;
            let has_table = |state: &Arc<State>| is_only_node || state.buckets.entry_count() > 0;
            let status = |_: &Arc<State>| "waiting for the routing table".to_owned();
            wait_for(&mut state, has_table, Some(Instant::now() + listen_timeout), status).await;
            return;
        }

        let is_decided = |state: &Arc<State>| has_found_peer(state) || peer_sources.is_exhausted(state);
        let timed_out = !wait_for(&mut state, is_decided, Some(started_at + ready_timeout), peer_status).await;
        if ready_timeout.is_zero() || has_found_peer(&state.borrow()) {
            return;
        }

        let prefix = if timed_out {
            format!("no peer found within {}; ", format_exact_duration(ready_timeout))
        } else {
            String::new()
        };
        // This is a separate statement, so that the state is unlocked before printing, which may block.
        let reason = state.borrow().explain_no_peers().map(|reason| format!(". {reason}")).unwrap_or_default();
        print_message(&format!("{prefix}continuing without peers{reason}"));
    }

    /// Waits for the next line of the script. Results that arrive in the meantime are printed.
    async fn next_line(&mut self, script: &mut ScriptLines) -> Option<Result<String, LineError>> {
        loop {
            select! {
                biased;
                progress = self.progress.recv() => self.on_progress(progress),
                line = script.next() => return line,
            }
        }
    }

    /// Runs one command or prints one caption. Returns `Break` if the script should end.
    async fn run_line(&mut self, line: String) -> ControlFlow<()> {
        if let Some(caption) = line.strip_prefix('#') {
            self.print(&format!("\n{}", self.fill_placeholders(caption.trim())));
            return ControlFlow::Continue(());
        }
        if let Some(warning) = free_text_warning(&line) {
            print_message(&warning);
        }

        let submitted_at = self.commands.hub.now();
        let command =
            self.with_state(|state| parse(&line, &|word| resolve_peer_name(state, &self.demo.borrow(), word)));
        if let Some(record) = command.as_ref().ok().and_then(record_target) {
            self.run_state.last_record = Some(record);
        }
        let is_dial = matches!(command, Ok(Command::Node(NodeCommand::Dial(_))));
        let sets_last_result = match &command {
            Ok(Command::Session(command)) => matches!(command, SessionCommand::Guess { .. }),
            _ => true,
        };

        let submitted = match command {
            Ok(Command::Session(SessionCommand::Quit)) => return ControlFlow::Break(()),
            Ok(Command::Session(command)) => Ok(self.run_session_command(command, line.clone()).await),
            Ok(command) => self.commands.submit(line.clone(), command),
            Err(error) => Err(error.to_string()),
        };
        let command_id = match submitted {
            Ok(command_id) => command_id,
            Err(reason) => self.commands.run_local(line.clone(), || CommandReply::failed(reason)).command_id,
        };

        if sets_last_result {
            // `expect` must not see the previous outcome while this command is unfinished.
            self.run_state.last_outcome = None;
        }
        self.run_state.pending.insert(command_id, PendingCommand { line, sets_last_result });

        self.wait_for_command(command_id).await;
        self.wait_for_node_switch(submitted_at).await;
        if is_dial {
            self.wait_for_identify(submitted_at).await;
        }
        if !self.is_paused() {
            self.wait_for_all_commands().await;
        }
        ControlFlow::Continue(())
    }

    /// Runs a command that does not involve the node, and returns its command ID.
    async fn run_session_command(&mut self, command: SessionCommand, line: String) -> CommandId {
        let result = match command {
            SessionCommand::Wait { duration } => {
                sleep_with_progress(duration, &line).await;
                Ok(format!("waited {}", format_exact_duration(duration)))
            }
            SessionCommand::Expect(expected) => {
                expect::check(&expected, self.run_state.last_outcome, &self.run_state.last_output)
            }
            SessionCommand::Jump { .. } | SessionCommand::Speed { .. } => Err(REPLAY_ONLY_MESSAGE.to_owned()),
            SessionCommand::Guess { peers } => self.run_guess(&peers).await,
            SessionCommand::Quiz { variable, text } => Ok(self.run_quiz(variable, &text).await),
            SessionCommand::Script(_) => {
                Err("this command works only in the explorer; use `kadscope run FILE` instead".to_owned())
            }
            SessionCommand::Mdns => Ok(self.with_view(summary::format_mdns)),
            SessionCommand::Records { node } => self.with_view(|view| summary::format_records(view, node)),
            SessionCommand::Peers => Ok(self.with_view(summary::format_peers)),
            SessionCommand::Buckets => Ok(self.with_view(summary::format_buckets)),
            SessionCommand::Queries => Ok(self.with_view(summary::format_queries)),
            SessionCommand::Log => Ok(self.with_view(summary::format_log)),
            SessionCommand::Network => Ok(self.with_view(summary::format_network)),
            SessionCommand::Requests => Ok(self.with_view(summary::format_requests)),
            SessionCommand::Changes { last } => Ok(self.with_view(|view| summary::format_changes(view, last))),
            SessionCommand::Census { key: Some(key) } => {
                self.with_state(|state| state.format_key_census(&key)).map(|lines| lines.join("\n"))
            }
            SessionCommand::Census { key: None } => Ok(self.with_view(summary::format_census)),
            SessionCommand::Help { topic } => Ok(format_help(topic.as_deref())),
            other => return self.delegate_to_session(other, line),
        };
        self.commands.run_local(line, || result.into()).command_id
    }

    /// Runs a session command that works the same way as in the explorer, and returns its command ID.
    fn delegate_to_session(&mut self, command: SessionCommand, line: String) -> CommandId {
        let Self { observed, demo, commands, render_screen, .. } = self;
        let hub = commands.hub.clone();
        let state = observed.current();

        let document = |path: &Path, lines: Option<&str>| {
            export::render_document(path, &state.borrow(), &demo.borrow(), hub.now(), lines)
        };
        let screen = |drawing| render_screen(&state.borrow(), &demo.borrow(), hub.now(), drawing);
        run_file_command(commands, line, command, Renderers { document: &document, screen: &screen }).command_id
    }

    /// Asks a quiz question if the script is a lecture. Returns the text that reveals the correct answer.
    async fn run_quiz(&mut self, figure: ScriptVariable, question: &str) -> String {
        let question = self.fill_placeholders(question);
        let answer = self.read_quiz_answer(&question).await;

        let record = self.run_state.last_record.as_ref();
        self.with_view(|SessionView { state, demo, .. }| match answer {
            QuizAnswer::Number(number) => variables::quiz_feedback(Some(number), figure, state, demo, record),
            QuizAnswer::Skipped => variables::quiz_feedback(None, figure, state, demo, record),
            QuizAnswer::NotAsked => format!("{question} {}", variables::evaluate(figure, state, demo, record)),
        })
    }

    async fn read_quiz_answer(&mut self, question: &str) -> QuizAnswer {
        if self.quiz_answers.is_some() {
            self.print(&format!("\n{question}\nType a number, or just press Enter to see the answer."));
        }

        while let Some(answers) = &mut self.quiz_answers {
            let line = match answers.recv().await {
                Some(Ok(line)) if !line.trim().is_empty() => line,
                _ => return QuizAnswer::Skipped,
            };
            match line.trim().parse() {
                Ok(number) => return QuizAnswer::Number(number),
                Err(_) => self.print("Expected a number, such as 12. To see the answer, just press Enter."),
            }
        }
        QuizAnswer::NotAsked
    }

    /// Compares `peers` with the peers that the newest query contacts next, and advances the query by one step.
    async fn run_guess(&mut self, peers: &[PeerId]) -> Result<String, String> {
        let guess = match self.wait_for_next_step().await {
            Ok(guess) => guess.with_peers(peers),
            Err(reason @ GuessError::NoNextRequest) if peers.is_empty() => return Ok(reason.to_string()),
            Err(reason) => return Err(reason.to_string()),
        };

        let step = Command::Node(NodeCommand::Step { steps: 1 });
        let line = step.to_string();
        let command_id = self.commands.submit(line.clone(), step)?;
        self.run_state.pending.insert(command_id, PendingCommand { line, sets_last_result: true });
        self.wait_for_command(command_id).await;

        let message = guess.status_text(&self.demo.borrow());
        if peers.is_empty() || guess.is_all_correct() { Ok(message) } else { Err(message) }
    }

    /// Waits until the newest query has received all outstanding responses, which determines its next step.
    async fn wait_for_next_step(&mut self) -> Result<Guess, GuessError> {
        let started_at = Instant::now();
        loop {
            let guess = self.with_view(|SessionView { state, now, .. }| {
                let newest_query = state.queries.running().max_by_key(|query| query.id);
                Guess::new(state, newest_query, now)
            });
            match guess {
                Err(GuessError::ResponsesPending(_)) if started_at.elapsed() < STEP_TIMEOUT => {
                    sleep(STATE_POLL_INTERVAL).await;
                }
                guess => return guess,
            }
        }
    }

    /// After `be`, waits until the state of the newly selected node has arrived.
    async fn wait_for_node_switch(&mut self, since: Timestamp) {
        let Some(node_index) = self.run_state.pending_node_index.take() else { return };
        let peer = self.demo.borrow().nodes.get(node_index).map(|node| node.peer);
        let deadline = Instant::now() + self.command_timeout;

        let has_switched =
            |state: &State| Some(state.session.peer) == peer && state.selected_at >= since && state.has_snapshot;
        while !self.with_state(has_switched) && Instant::now() < deadline {
            sleep(STATE_POLL_INTERVAL).await;
        }
    }

    /// After `dial`, waits until the new peer has reported its protocols. No query would contact it before that.
    async fn wait_for_identify(&mut self, since: Timestamp) {
        let is_new = |peer: &Peer| peer.status == PeerStatus::Connected && peer.connected_at >= Some(since);
        let all_identified =
            |state: &Arc<State>| state.peers.iter().all(|peer| !is_new(peer) || peer.identified_at.is_some());
        let status = |_: &Arc<State>| "waiting for the peer to identify itself".to_owned();

        let mut state = self.observed.current();
        wait_for(&mut state, all_identified, Some(Instant::now() + IDENTIFY_TIMEOUT), status).await;
    }

    async fn wait_for_all_commands(&mut self) {
        while let Some(&command_id) = self.run_state.pending.keys().next() {
            self.wait_for_command(command_id).await;
        }
    }

    /// Waits until a command finishes, times out, or starts while queries are paused.
    async fn wait_for_command(&mut self, command_id: CommandId) {
        let mut deadline = Instant::now() + self.command_timeout;
        let mut is_stopping_crawl = false;
        let mut progress_line = ProgressLine::new();

        while let Some(PendingCommand { line, .. }) = self.run_state.pending.get(&command_id) {
            select! {
                biased;
                progress = self.progress.recv() => {
                    if progress == Some(Progress::Started(command_id)) && self.is_paused() {
                        self.report_success(&format!("{line}: started, and paused until `step` or `resume`"));
                        return;
                    }
                    self.on_progress(progress);
                }
                () = sleep_until(deadline) => {
                    if !is_stopping_crawl && self.is_running_crawl(line) {
                        // A crawl that is stopped still reports a partial result, so it gets some more time.
                        is_stopping_crawl = true;
                        deadline = Instant::now() + CRAWL_STOP_TIMEOUT;
                        let stop = Command::Node(NodeCommand::StopCrawl);
                        let _ = self.commands.submit(stop.to_string(), stop);
                    } else {
                        self.on_timeout(command_id);
                    }
                }
                () = sleep(PROGRESS_DELAY) => progress_line.show(line),
            }
        }
    }

    /// Returns whether `line` is a `crawl` command and a crawl is running.
    fn is_running_crawl(&self, line: &str) -> bool {
        let is_crawl = matches!(parse(line, &|_| NameMatch::None), Ok(Command::Node(NodeCommand::Crawl(_))));
        is_crawl && self.with_state(|state| state.crawls.is_running())
    }

    fn on_timeout(&mut self, command_id: CommandId) {
        let Some(command) = self.run_state.pending.remove(&command_id) else { return };

        let message = format!("{}: not finished within {}", command.line, format_exact_duration(self.command_timeout));
        if command.sets_last_result {
            self.run_state.last_outcome = Some(OutcomeCode::TimedOut);
            self.run_state.last_output.clone_from(&message);
        }
        self.report_failure(&message);
    }

    /// Prints the result of a command that has finished, and keeps it for `expect`.
    fn on_progress(&mut self, progress: Option<Progress>) {
        let Some(Progress::Ended(outcome)) = progress else { return };
        let CommandOutcome { command_id, code, notice, values, peers } = *outcome;
        // A command that has timed out is no longer pending, and has already been reported.
        let Some(command) = self.run_state.pending.remove(&command_id) else { return };

        let headline = notice.text();
        if code == OutcomeCode::Ok {
            self.report_success(&headline);
        } else {
            self.report_failure(&headline);
        }

        match &notice {
            NoticeKind::CommandResult(CommandReply { detail: Some(ReplyDetail::NodeSelected(node_index)), .. }) => {
                self.run_state.pending_node_index = Some(*node_index);
            }
            NoticeKind::QueryFinished { query, .. } => self.warn_once_about_mdns(*query),
            _ => {}
        }

        let details = self.format_details(&notice, &peers);
        self.print(&details.join("\n"));

        if command.sets_last_result {
            let mut lines = vec![headline];
            lines.extend(details);
            lines.extend(values.iter().map(|value| String::from_utf8_lossy(value).into_owned()));
            self.run_state.last_outcome = Some(code);
            self.run_state.last_output = lines.join("\n");
        }
    }

    /// Formats the lines below the headline of a result, one for each peer.
    fn format_details(&self, result: &NoticeKind, peers: &[(PeerId, Vec<Multiaddr>)]) -> Vec<String> {
        match result {
            NoticeKind::QueryFinished { query, kind, .. } if kind.asks_each() => {
                let demo = self.demo.borrow().clone();
                self.with_state(|state| summary::format_copies(state, &demo, *query))
            }
            NoticeKind::Stepped { .. } => {
                peers.iter().map(|(peer, _)| format!("  to {}", self.short_name(peer))).collect()
            }
            _ => peers.iter().map(|(peer, addresses)| format_peer(peer, addresses)).collect(),
        }
    }

    fn warn_once_about_mdns(&mut self, query: QueryId) {
        if !self.run_state.has_warned_about_mdns
            && let Some(warning) = self.with_state(|state| mdns_warning::warning_for_query(state, query))
        {
            self.run_state.has_warned_about_mdns = true;
            print_message(&warning);
        }
    }

    fn report_success(&self, message: &str) {
        self.print(&format!("ok: {message}"));
    }

    fn report_failure(&mut self, message: &str) {
        self.run_state.has_failed = true;
        self.print(&format!("not ok: {message}"));
    }

    /// Prints `text` line by line, and escapes characters that could control the terminal.
    fn print(&self, text: &str) {
        if let Some(output) = &self.output {
            for line in text.lines() {
                output.write(RecordingEntry::Text(escape_unsafe_chars(line)));
            }
        }
    }

    /// Replaces the placeholders in a caption or a question with their current values.
    fn fill_placeholders(&self, text: &str) -> String {
        let record = self.run_state.last_record.as_ref();
        self.with_view(|SessionView { state, demo, .. }| variables::expand_variables(text, state, demo, record))
    }

    /// Returns the name of a demo node, or else the end of the peer ID.
    fn short_name(&self, peer: &PeerId) -> String {
        self.demo.borrow().name(peer).unwrap_or_else(|| short_id(peer))
    }

    fn is_paused(&self) -> bool {
        self.with_state(|state| state.paused.is_some())
    }

    fn with_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        self.observed.read(read)
    }

    fn with_view<T>(&self, read: impl FnOnce(SessionView<'_>) -> T) -> T {
        self.with_state(|state| read(SessionView { state, demo: &self.demo.borrow(), now: self.commands.hub.now() }))
    }
}

/// Waits until `condition` holds, and shows `status` as a progress line in the meantime.
///
/// Returns `false` if the deadline passes or the sender is dropped first.
async fn wait_for<T>(
    receiver: &mut watch::Receiver<T>,
    condition: impl Fn(&T) -> bool,
    deadline: Option<Instant>,
    status: impl Fn(&T) -> String,
) -> bool {
    let mut progress_line = ProgressLine::new();
    loop {
        let next_update = Instant::now() + PROGRESS_DELAY;
        let wake_at = deadline.map_or(next_update, |deadline| deadline.min(next_update));
        if let Ok(result) = timeout_at(wake_at, receiver.wait_for(&condition)).await {
            return result.is_ok();
        }
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return false;
        }

        // This is a separate statement, so that the value is unlocked before printing, which may block.
        let text = status(&receiver.borrow());
        progress_line.show(&text);
    }
}

/// Sleeps for `duration`, and shows `status` as a progress line in the meantime.
async fn sleep_with_progress(duration: Duration, status: &str) {
    let mut progress_line = ProgressLine::new();
    let end = Instant::now() + duration;
    while Instant::now() < end {
        progress_line.show(status);
        sleep_until(end.min(Instant::now() + PROGRESS_DELAY)).await;
    }
}

/// Formats the help for a command or a glossary term. Without a topic, this lists all commands.
fn format_help(topic: Option<&str>) -> String {
    let Some(topic) = topic else {
        return COMMANDS.iter().map(|spec| spec.name).collect::<Vec<_>>().join(", ");
    };

    let topic = command_for_key(topic).unwrap_or(topic);

    let mut lines = Vec::new();
    if let Some(spec) = COMMANDS.iter().find(|spec| spec.name == topic) {
        lines.push(format!("{}: {}, e.g. {}", spec.usage(), describe_command(spec), spec.example));
        lines.extend(glossary::exact_matches(spec.name).map(|entry| format!("  {}", format_entry(entry))));
        lines.extend(
            spec.options().map(|option| format!("  {option}: {}", CandidateKind::Keyword(option).description())),
        );
    } else {
        for (section, entry) in glossary::search(topic) {
            lines.push(format!("{}, {}", section.title, format_entry(entry)));
        }
        lines.extend(commands_mentioning(topic).map(|spec| format!("{}: {}", spec.usage(), describe_command(spec))));
    }
    lines.join("\n")
}

fn format_entry(entry: &glossary::GlossaryEntry) -> String {
    format!("{}: {}", entry.term, expand_page_references(entry.definition))
}

/// Formats a peer and all of its addresses as one indented line.
fn format_peer(peer: &PeerId, addresses: &[Multiaddr]) -> String {
    let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    format!("  {peer} {}", addresses.join(" ")).trim_end().to_owned()
}

/// Formats the node's peer ID, followed by a line for each listen address.
fn format_node_addresses(state: &State) -> String {
    let peer = state.session.peer;
    let mut lines = vec![format!("peer {peer}")];
    lines.extend(state.listen_addresses.iter().map(|address| format!("listening {address}/p2p/{peer}")));
    lines.join("\n")
}
