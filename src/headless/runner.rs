//! Runs the commands of a script one after another, on a node in this process or in another one.

mod copies;
mod lecture;
mod results;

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
    task::{AbortHandle, spawn_blocking},
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{
    RenderScreen,
    help::format_help,
    printer::{Printer, ResultFormat, Stream},
    script::ScriptLines,
    stdin::StdinLines,
};
use crate::{
    lessons,
    ready::wait_for,
    report::REPLAY_ONLY_MESSAGE,
    report::{self, SessionView},
    safeguard,
    script::expect::LastResult,
    script::{
        ScriptLine,
        variables::{self, RecordTarget, record_target},
    },
    stderr::{PROGRESS_DELAY, ProgressLine, print_message},
};
use kadscope_engine::{
    command::{
        Command, Context, Destination, DirectQuery, NodeCommand, ScriptCommand, SessionCommand, free_text_warning,
        parse,
    },
    dht::{Key, Kind, STEP_TIMEOUT, Timestamp},
    encoding::{LineError, MAX_LINE_BYTES},
    event::{CommandId, CommandReply, IDENTIFY_TIMEOUT, NodeIndex},
    export::{self, Renderers},
    format::format_exact_duration,
    remote::NO_ACKS_MESSAGE,
    session::{
        CommandSender, ObservedState, Progress, run_file_command,
        value_files::{self, ResolvedCommand},
    },
    state::{DemoNetwork, Peer, PeerStatus, Query, State, parse_command},
};

/// How long a crawl may take to stop after it has timed out.
const CRAWL_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// How often the state is polled while waiting for a node switch or for outstanding responses.
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Runs a script in a session.
pub(super) struct Runner {
    pub(super) observed: ObservedState,
    pub(super) demo: watch::Receiver<DemoNetwork>,
    pub(super) commands: CommandSender,
    pub(super) progress: mpsc::UnboundedReceiver<Progress>,
    /// This is set if the node runs in another process.
    pub(super) attachment: Option<Attachment>,
    pub(super) printer: Printer,
    /// The user's answers to quiz questions. It is `None` unless the script is a lecture.
    pub(super) quiz_answers: Option<StdinLines>,
    pub(super) command_timeout: Option<Duration>,
    pub(super) render_screen: RenderScreen,
    pub(super) run_state: RunState,
}

/// What is different about a node in another process.
pub(super) struct Attachment {
    pub(super) history_start: Timestamp,
    /// The program that embeds the node, if it is not kadscope.
    pub(super) host_program: Option<String>,
    pub(super) has_acks: bool,
    /// Whether the script pauses, steps or resumes queries. If not, it waits for whoever has paused them.
    pub(super) controls_pause: bool,
}

impl Attachment {
    /// Returns the reason why a line cannot be sent to the node.
    fn refusal(&self, line: &str) -> Option<String> {
        if let Some(program) = &self.host_program {
            return Some(format!("{program} takes no commands from attached sessions; use the program directly"));
        }
        if !self.has_acks {
            return Some(NO_ACKS_MESSAGE.to_owned());
        }
        let is_one_line = !line.trim().contains(['\n', '\r']) && line.len() < MAX_LINE_BYTES;
        (!is_one_line).then(|| NOT_ONE_LINE_MESSAGE.to_owned())
    }
}

const NOT_ONE_LINE_MESSAGE: &str = "a command must be a single, non-empty line";

/// What the runner remembers from one command to the next.
#[derive(Default)]
pub(super) struct RunState {
    /// The unfinished commands by their IDs.
    pending: BTreeMap<CommandId, PendingCommand>,
    last_result: LastResult,
    has_warned_about_mdns: bool,
    has_warned_about_refusal: bool,
    /// The tasks that print the later rounds of `copies --every`.
    copy_followers: BTreeMap<Key, AbortHandle>,
    /// The record that the last query stored or looked for.
    last_record: Option<RecordTarget>,
    /// The index of the demo node that `be` has switched to, until its state has arrived.
    pending_node_index: Option<NodeIndex>,
    /// The number of requests that the last step of the current command has sent, if it took one.
    step_request_count: Option<usize>,
    /// The quiz that the next query answers.
    prediction: Option<lecture::Prediction>,
}

struct PendingCommand {
    line: String,
    /// Where `get --output` writes its value.
    destination: Option<Destination>,
    /// The key of an `ask`.
    asked_key: Option<Key>,
    /// The quiz that the command's query answers.
    prediction: Option<lecture::Prediction>,
}

impl PendingCommand {
    fn new(line: String) -> Self {
        Self { line, destination: None, asked_key: None, prediction: None }
    }

    /// Returns the stream for the result, which must not mix with a value.
    fn stream(&self) -> Stream {
        if self.destination == Some(Destination::Stdout) { Stream::Stderr } else { Stream::Stdout }
    }
}

impl Runner {
    /// Runs a script until it ends or reaches `quit`.
    pub(super) async fn run(&mut self, mut script: ScriptLines) {
        self.printer.reserves_stdout = script.writes_value_to_stdout();
        // Whoever pipes commands into the explorer wants to meet the peers on the local network.
        self.run_state.has_warned_about_mdns = script.is_piped();
        if script.is_stdin() {
            self.printer.print(Stream::Stdout, &self.with_state(report::format_id));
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
                Ok(ScriptLine::Command(line)) => {
                    if self.run_line(line).await.is_break() {
                        break;
                    }
                }
                Ok(ScriptLine::Caption(text)) => {
                    self.printer.print(Stream::Stdout, &format!("\n{}", self.fill_placeholders(&text)));
                }
                Err(error) => self.printer.failure(Stream::Stdout, &error.to_string()),
            }
            self.printer.output.wait_for_room().await;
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
        for command in mem::take(&mut self.run_state.pending).into_values() {
            self.printer.failure(command.stream(), &format!("{}: not finished: queries are paused", command.line));
        }
    }

    /// Reports all unfinished commands as failed, and releases the session. Returns whether all commands succeeded.
    pub(super) fn finish(mut self) -> bool {
        let now = self.commands.hub.now();
        let partial_crawl = match self.attachment {
            // The crawl of a node in another process continues.
            Some(_) => None,
            None => self.with_state(|state| state.crawls.running().map(|crawl| crawl.summary_if_stopped(now))),
        };

        for command in mem::take(&mut self.run_state.pending).into_values() {
            let message = match &partial_crawl {
                Some(summary) if self.is_running_crawl(&command.line) => summary.to_string(),
                _ => format!("{}: not finished", command.line),
            };
            self.printer.failure(command.stream(), &message);
        }
        !self.printer.has_failed
    }

    /// Runs one command. Returns `Break` if the script should end.
    async fn run_line(&mut self, line: String) -> ControlFlow<()> {
        let parsed = self.parse(&line);
        let command = parsed.as_ref().ok();
        if command == Some(&Command::Session(SessionCommand::Quit)) {
            return ControlFlow::Break(());
        }
        if let Some(warning) = command.and_then(value_files::file_hint).or_else(|| free_text_warning(&line)) {
            print_message(&warning);
        }
        if let Some(record) = command.and_then(record_target) {
            self.run_state.last_record = Some(record);
        }

        let submitted_at = self.commands.hub.now();
        let mut pending = PendingCommand::new(line.clone());
        let submitted = match parsed.clone() {
            Ok(command) => self.start(command, &mut pending).await,
            Err(reason) => Err(reason),
        };
        let command_id = submitted
            .unwrap_or_else(|reason| self.commands.run_local(line, || CommandReply::failed(reason)).command_id);

        if command.is_none_or(is_seen_by_expect) {
            self.run_state.last_result = LastResult::new(command_id, command);
        }
        if command.is_some_and(Command::starts_query) {
            pending.prediction = self.run_state.prediction.take();
        }
        self.run_state.pending.insert(command_id, pending);

        self.wait_for_command(command_id).await;
        self.wait_for_node_switch(submitted_at).await;
        if matches!(command, Some(Command::Node(NodeCommand::Dial(_)))) {
            self.wait_for_identify(submitted_at).await;
        }
        if !self.is_paused() {
            self.wait_for_all_commands().await;
        }
        self.wait_for_stepped_queries().await;
        ControlFlow::Continue(())
    }

    fn parse(&self, line: &str) -> Result<Command, String> {
        let parsed = self.with_state(|state| parse_command(line, state, &self.demo.borrow()));
        match parsed {
            Ok(command) => Ok(command),
            Err(_) if line.trim().is_empty() => Err(NOT_ONE_LINE_MESSAGE.to_owned()),
            // A node in another process may know peers that this one does not, and parses the line itself.
            Err(error) => match parse(line, Context::syntax_only()) {
                Ok(command @ (Command::Node(_) | Command::Demo(_))) if self.attachment.is_some() => Ok(command),
                _ => Err(error.to_string()),
            },
        }
    }

    /// Submits or runs a command, and returns its ID. The error is the reason why it was refused.
    async fn start(&mut self, command: Command, pending: &mut PendingCommand) -> Result<CommandId, String> {
        if let Command::Session(command) = &command {
            safeguard::check(command)?;
        }
        let mut line = pending.line.clone();
        let command = match command {
            command @ Command::Session(_) if command.starts_query() => {
                // The file may be a pipe, and waiting for it must not keep a signal from being handled.
                let resolved =
                    spawn_blocking(|| value_files::resolve(command)).await.map_err(|error| error.to_string())?;
                let ResolvedCommand { command, destination } = resolved?;
                if destination == Some(Destination::Stdout) && self.printer.format == ResultFormat::Json {
                    return Err("get: `--output -` cannot be used with --json; name a file instead".to_owned());
                }
                pending.destination = destination;
                if self.attachment.is_some() {
                    line = command.to_string();
                }
                command
            }
            Command::Session(command) => return Ok(self.run_session_command(command, line).await),
            command => command,
        };

        if let Some(reason) = self.attachment.as_ref().and_then(|attachment| attachment.refusal(&line)) {
            return Err(reason);
        }
        if let Command::Node(NodeCommand::Ask { query: DirectQuery::Key(key), .. }) = &command {
            pending.asked_key = Some(key.clone());
        }
        if let Command::Node(NodeCommand::Copies { key, interval: Some(_), .. }) = &command {
            self.follow_copies(key);
        }
        self.commands.submit(line, command)
    }

    /// Runs a command that does not involve the node, and returns its command ID.
    async fn run_session_command(&mut self, command: SessionCommand, line: String) -> CommandId {
        let result = match command {
            SessionCommand::Wait { duration } => {
                sleep_with_progress(duration, &line).await;
                Ok(format!("waited {}", format_exact_duration(duration)))
            }
            SessionCommand::Expect(expected) => self.run_state.last_result.check(&expected),
            SessionCommand::Jump { .. } | SessionCommand::Speed { .. } => Err(REPLAY_ONLY_MESSAGE.to_owned()),
            SessionCommand::Guess { peers } => self.run_guess(&peers).await,
            SessionCommand::Quiz { variable, text } => Ok(self.run_quiz(variable, &text).await),
            SessionCommand::Script(ScriptCommand::Lesson(name)) => {
                lessons::resolve_name(&name).and_then(|name| Err(lessons::format_shell_hint(name)))
            }
            SessionCommand::Script(_) => {
                Err("this command works only in the explorer; use `kadscope run FILE` instead".to_owned())
            }
            SessionCommand::Help { topic } => Ok(format_help(topic.as_deref())),
            SessionCommand::Show(listing) => self.with_view(|view| report::list(&listing, view)),
            other => return self.delegate_to_session(other, line),
        };
        self.commands.run_local(line, || result.into()).command_id
    }

    /// Waits for the next line of the script. Results that arrive in the meantime are printed.
    async fn next_line(&mut self, script: &mut ScriptLines) -> Option<Result<ScriptLine, LineError>> {
        loop {
            select! {
                biased;
                progress = self.progress.recv() => self.on_progress(progress),
                line = script.next() => return line,
            }
        }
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

    /// After a step that has ended all queries, waits for their results, which can arrive a little later.
    async fn wait_for_stepped_queries(&mut self) {
        let Some(request_count) = self.run_state.step_request_count.take() else { return };
        // A `provide` ends when its requests are sent. A `put` needs another step, which sends nothing.
        let has_ended =
            |query: &Query| query.is_store_phase_done() && (query.kind == Kind::Provide || request_count == 0);
        if self.with_state(|state| state.queries.running().all(has_ended)) {
            // A query whose result takes longer stays pending.
            let _ = timeout(STEP_TIMEOUT, self.wait_for_all_commands()).await;
        }
    }

    /// After `be`, waits until the state of the newly selected node has arrived.
    async fn wait_for_node_switch(&mut self, since: Timestamp) {
        let Some(node_index) = self.run_state.pending_node_index.take() else { return };
        let peer = self.demo.borrow().nodes.get(node_index).map(|node| node.peer);
        let deadline = self.deadline();

        let has_switched =
            |state: &State| Some(state.session.peer) == peer && state.selected_at >= since && state.has_snapshot;
        while !self.with_state(has_switched) && deadline.is_none_or(|deadline| Instant::now() < deadline) {
            sleep(STATE_POLL_INTERVAL).await;
        }
    }

    /// After `dial`, waits until the new peer has reported its protocols. No query would contact it before that.
    async fn wait_for_identify(&mut self, since: Timestamp) {
        let is_new = |peer: &Peer| peer.status == PeerStatus::Connected && peer.connected_at >= Some(since);
        // A peer without identify enters the routing table instead.
        let is_settled = |peer: &Peer| peer.identified_at.is_some() || peer.is_in_table;
        let all_identified = |state: &Arc<State>| state.peers.iter().all(|peer| !is_new(peer) || is_settled(peer));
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
        let mut deadline = self.deadline();
        let mut is_stopping_crawl = false;
        let mut progress_line = ProgressLine::new();

        while let Some(command) = self.run_state.pending.get(&command_id) {
            let line = &command.line;
            select! {
                biased;
                progress = self.progress.recv() => {
                    if progress == Some(Progress::Started(command_id)) && self.is_paused() {
                        self.printer.success(command.stream(), &format!("{line}: started, and paused until `step` or `resume`"));
                        return;
                    }
                    self.on_progress(progress);
                }
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                    if !is_stopping_crawl && self.is_running_crawl(line) {
                        // A crawl that is stopped still reports a partial result, so it gets some more time.
                        is_stopping_crawl = true;
                        deadline = Some(Instant::now() + CRAWL_STOP_TIMEOUT);
                        let limit = format_exact_duration(self.command_timeout.unwrap_or_default());
                        print_message(&format!("stopping the crawl after {limit}; raise --timeout to let it finish"));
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
        let is_crawl = matches!(parse(line, Context::syntax_only()), Ok(Command::Node(NodeCommand::Crawl(_))));
        is_crawl && self.with_state(|state| state.crawls.is_running())
    }

    /// Replaces the placeholders in a caption or a question with their current values.
    fn fill_placeholders(&self, text: &str) -> String {
        let record = self.run_state.last_record.as_ref();
        self.with_view(|SessionView { state, demo, .. }| variables::expand_variables(text, state, demo, record))
    }

    /// Returns when a command that starts now has to finish.
    fn deadline(&self) -> Option<Instant> {
        Instant::now().checked_add(self.command_timeout?)
    }

    /// Returns whether queries are paused, and this script is the one to advance them.
    fn is_paused(&self) -> bool {
        self.attachment.as_ref().is_none_or(|attachment| attachment.controls_pause)
            && self.with_state(|state| state.paused.is_some())
    }

    fn with_view<T>(&self, read: impl FnOnce(SessionView<'_>) -> T) -> T {
        let history_start = self.attachment.as_ref().map(|attachment| attachment.history_start);
        let now = self.commands.hub.now();
        self.with_state(|state| read(SessionView { state, demo: &self.demo.borrow(), now, history_start }))
    }

    fn with_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        self.observed.read(read)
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

/// Returns whether `expect` refers to the result of a command. Most session commands are transparent to it.
fn is_seen_by_expect(command: &Command) -> bool {
    command.starts_query()
        || matches!(command, Command::Node(_) | Command::Demo(_) | Command::Session(SessionCommand::Guess { .. }))
}
