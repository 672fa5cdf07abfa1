//! Runs the commands of a script one after another, and prints their results.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _},
    ops::ControlFlow,
    path::Path,
    sync::Arc,
    time::Duration,
};

use humantime::format_duration;
use tokio::{
    select,
    sync::{mpsc, watch},
    time::{Instant, sleep, sleep_until, timeout_at},
};

use super::{
    expect,
    ready::{Expects, has_found_peer},
    script::{Checked, Input},
    strangers, summary,
};
use crate::{
    stderr::{self, SILENCE, Waiting, say},
    ui::{
        figures::{self, Held, held_by},
        guess::{Guess, NoGuess},
        status_message::ONLY_IN_RECORDINGS,
    },
};
use kadscope_engine::{
    command::{COMMANDS, Command, Drawing, NameMatch, NodeCommand, Offer, SessionCommand, doubt, explaining, parse},
    dht::{
        Answer, Detail, IDENTIFY_TIMEOUT, LISTEN_TIMEOUT, Multiaddr, PeerId, STEP_TIMEOUT, Timestamp, tail,
        verdict::Code, visible,
    },
    glossary,
    recording::{Tape, TapeEntry},
    session::{self, CommandOutcome, Commands, Observed, Progress, perform},
    state::{DemoNetwork, Peer, State, Status, find, notices::What},
};

/// How long a crawl may take to stop after its time is up.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How often to check whether the state of a newly selected node has arrived.
const STATE_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// Runs a script in a session.
pub(super) struct Runner {
    pub(super) observed: Observed,
    pub(super) demo: watch::Receiver<DemoNetwork>,
    pub(super) commands: Commands,
    pub(super) progress: mpsc::UnboundedReceiver<Progress>,
    /// Prints on a separate thread, so that a stalled reader blocks nothing else.
    pub(super) print: Option<Tape>,
    /// The numbers that the viewer of a lecture types.
    pub(super) answers: Option<Input>,
    /// Time limit for each command.
    pub(super) time_limit: Duration,
    pub(super) picture: fn(&State, &DemoNetwork, Timestamp, Drawing) -> String,
    pub(super) results: Results,
}

/// The results of the commands so far.
#[derive(Default)]
pub(super) struct Results {
    /// Unfinished commands by number: the line as typed, and whether `expect` can refer to its result.
    open: BTreeMap<u64, (String, bool)>,
    /// The last result, with the values it found.
    last: String,
    outcome: Option<Code>,
    /// Whether any command failed.
    failed: bool,
    /// Whether it was told that a peer found by mDNS takes part.
    has_warned: bool,
    /// What the last query stored or looked for.
    held: Option<Held>,
    /// The number of the demo node that `be` switched to, until its state has arrived.
    became: Option<usize>,
}

/// Waits until `is_so` holds, and shows what it is waiting for. Returns whether it held before the deadline.
async fn wait_for<T>(
    receiver: &mut watch::Receiver<T>,
    is_so: impl Fn(&T) -> bool,
    deadline: Option<Instant>,
    what: impl Fn(&T) -> String,
) -> bool {
    let mut waiting = Waiting::new();
    loop {
        let next = Instant::now() + SILENCE;
        let until = deadline.map_or(next, |deadline| deadline.min(next));
        let came = timeout_at(until, receiver.wait_for(&is_so)).await.map(|came| came.is_ok());
        match came {
            Ok(is_so) => return is_so,
            Err(_) if deadline.is_some_and(|deadline| Instant::now() >= deadline) => return false,
            Err(_) => {
                let what = what(&receiver.borrow());
                waiting.show(&what);
            }
        }
    }
}

impl Runner {
    /// Runs a script to its end, or to `quit`.
    pub(super) async fn run(&mut self, mut script: Checked, ready: Duration, expects: Expects) {
        if script.is_input() || self.answers.is_some() {
            stderr::keep_lines();
        }
        self.get_ready(ready, expects).await;
        if script.is_input() {
            self.print(&self.state(node_addresses));
            if io::stdin().is_terminal() {
                say("type a command, e.g. put greeting hello. `help` lists all commands, Ctrl-D ends the session");
            }
        }
        let mut has_line = false;
        loop {
            let line = select! {
                biased;
                progress = self.progress.recv() => {
                    self.note(progress);
                    continue;
                }
                line = script.next() => line,
            };
            if line.is_none() && script.is_input() && !has_line {
                say("standard input had no command. The node runs as long as its input is open; to keep it running: \
                    tail -f /dev/null | kadscope run -");
            }
            has_line = true;
            match line {
                Some(Ok(line)) => {
                    if self.line(line).await.is_break() {
                        break;
                    }
                }
                Some(Err(why)) => self.say(false, &why.to_string()),
                None => break,
            }
        }
        if !self.is_paused() {
            self.settle().await;
        }
        for (line, _) in std::mem::take(&mut self.results.open).into_values() {
            self.say(false, &format!("{line}: not finished: queries are paused"));
        }
    }

    /// Ends the session. Returns whether all commands succeeded, and the printer, which may still be busy.
    pub(super) fn end(mut self) -> (bool, Option<Tape>) {
        let now = self.commands.hub.now();
        let crawl = self.state(|state| state.crawls.running().map(|crawl| crawl.stopped(now)));
        for (line, _) in std::mem::take(&mut self.results.open).into_values() {
            let text = match crawl.filter(|_| self.is_crawl(&line)) {
                Some(summary) => summary.to_string(),
                None => format!("{line}: not finished"),
            };
            self.say(false, &text);
        }
        (!self.results.failed, self.print)
    }

    /// Waits until the demo network is built and listens, or until the node listens and has found a peer.
    async fn get_ready(&mut self, ready: Duration, expects: Expects) {
        let is_demo = self.demo.borrow().exists();
        if is_demo {
            let building = |demo: &DemoNetwork| format!("starting demo nodes, {} running", demo.started);
            wait_for(&mut self.demo, |demo| !demo.is_building(), None, building).await;
        }
        let (begun, mut state) = (Instant::now(), self.observed.borrow().clone());
        let alone = |_: &Arc<State>| "waiting for a peer".to_owned();
        wait_for(&mut state, |state| !state.listening.is_empty(), Some(begun + LISTEN_TIMEOUT), alone).await;
        if is_demo {
            let has_others = self.demo.borrow().wanted > 1;
            let table = |_: &Arc<State>| "waiting for the routing table".to_owned();
            let is_known = |state: &Arc<State>| !has_others || state.buckets.entries() > 0;
            wait_for(&mut state, is_known, Some(Instant::now() + LISTEN_TIMEOUT), table).await;
            return;
        }
        let is_over = |state: &Arc<State>| has_found_peer(state) || expects.is_exhausted(state);
        let in_time = wait_for(&mut state, is_over, Some(begun + ready), alone).await;
        if ready.is_zero() || has_found_peer(&state.borrow()) {
            return;
        }
        let waited = if in_time { String::new() } else { format!("no peer found within {ready:?}; ") };
        let why = state.borrow().no_peers().map(|why| format!(". {why}")).unwrap_or_default(); // releases the guard
        say(&format!("{waited}continuing without peers{why}"));
    }

    /// Runs one line. Breaks if the script ends here.
    async fn line(&mut self, line: String) -> ControlFlow<()> {
        if let Some(caption) = line.strip_prefix('#') {
            let held = self.results.held.as_ref();
            let caption = self.known(|state, demo, _| figures::filled(caption.trim(), state, demo, held));
            self.print(&format!("\n{caption}"));
            return ControlFlow::Continue(());
        }
        if let Some(doubt) = doubt(&line) {
            say(&doubt);
        }
        let given_at = self.commands.hub.now();
        let command = self.state(|state| parse(&line, &|word| find(state, &self.demo.borrow(), word)));
        self.results.held = command.as_ref().ok().and_then(held_by).or(self.results.held.take());
        let is_guess = matches!(command, Ok(Command::Session(SessionCommand::Guess { .. })));
        let counts = is_guess || !matches!(command, Ok(Command::Session(_)));
        let is_dial = matches!(command, Ok(Command::Node(NodeCommand::Dial(_))));
        let given = match command {
            Ok(Command::Session(SessionCommand::Quit)) => return ControlFlow::Break(()),
            Ok(Command::Session(command)) => Ok(self.own(command, line.clone()).await),
            Ok(command) => self.commands.give(line.clone(), command),
            Err(error) => Err(error.to_string()),
        };
        let n = given.unwrap_or_else(|why| self.commands.answer(line.clone(), || Answer::failed(why)).n);
        if counts {
            self.results.outcome = None; // the result before this one is no longer the last
        }
        self.results.open.insert(n, (line, counts));
        self.finish(n).await;
        self.arrive(given_at).await;
        if is_dial {
            self.identify(given_at).await;
        }
        if !self.is_paused() {
            self.settle().await;
        }
        ControlFlow::Continue(())
    }

    /// Runs a command that the program handles itself. Returns its number.
    async fn own(&mut self, command: SessionCommand, line: String) -> u64 {
        let done = match command {
            SessionCommand::Wait { duration } => {
                let mut waiting = Waiting::new();
                let end = Instant::now() + duration;
                while Instant::now() < end {
                    waiting.show(&line);
                    sleep_until(end.min(Instant::now() + SILENCE)).await;
                }
                Ok(format!("waited {}", format_duration(duration)))
            }
            SessionCommand::Expect(expected) => expect::check(&expected, self.results.outcome, &self.results.last),
            SessionCommand::Jump { .. } | SessionCommand::Speed { .. } => Err(ONLY_IN_RECORDINGS.to_owned()),
            SessionCommand::Guess { peers } => self.guess(&peers).await,
            SessionCommand::Quiz { figure, text } => {
                let held = self.results.held.clone();
                let text = self.known(|state, demo, _| figures::filled(&text, state, demo, held.as_ref()));
                let given = self.ask(&text).await;
                Ok(self.known(|state, demo, _| match given {
                    Some(given) => figures::answer(given, figure, state, demo, held.as_ref()),
                    None => format!("{text} {}", figures::value(figure, state, demo, held.as_ref())),
                }))
            }
            SessionCommand::Script(_) => {
                Err("this command works only on the screen; to run a script here: kadscope run FILE".to_owned())
            }
            SessionCommand::Mdns => Ok(self.known(summary::mdns)),
            SessionCommand::Records { node } => self.known(|state, demo, now| summary::records(state, demo, now, node)),
            SessionCommand::Peers => Ok(self.known(summary::peers)),
            SessionCommand::Buckets => Ok(self.known(summary::buckets)),
            SessionCommand::Queries => Ok(self.known(summary::queries)),
            SessionCommand::Log => Ok(self.known(summary::log)),
            SessionCommand::Network => Ok(self.known(summary::network)),
            SessionCommand::Requests => Ok(self.known(summary::requests)),
            SessionCommand::Changes { last } => {
                Ok(self.known(|state, demo, now| summary::changes(state, demo, now, last)))
            }
            SessionCommand::Census { key: Some(key) } => {
                self.state(|state| state.census_of(&key)).map(|lines| lines.join("\n"))
            }
            SessionCommand::Census { key: None } => Ok(self.known(summary::census)),
            SessionCommand::Help { topic } => Ok(help(topic.as_deref())),
            other => {
                let Self { observed, demo, commands, picture, .. } = self;
                let hub = commands.hub.clone();
                let state = observed.borrow().clone();
                let document = |file: &Path, lines: Option<&str>| {
                    session::document(file, (&state.borrow(), &demo.borrow(), hub.now()), lines)
                };
                let screen = |drawing| picture(&state.borrow(), &demo.borrow(), hub.now(), drawing);
                return perform(commands, line, other, &document, &screen).n;
            }
        };
        self.commands.answer(line, || done.into()).n
    }

    /// Asks the viewer of a lecture for a number. Returns `None` if this is no lecture, and no number if none was typed.
    async fn ask(&mut self, question: &str) -> Option<Option<usize>> {
        self.answers.as_ref()?;
        self.print(&format!("\n{question}\nType a number and press Enter; Enter alone shows it."));
        loop {
            match self.answers.as_mut()?.recv().await {
                Some(Ok(line)) if !line.trim().is_empty() => match line.trim().parse() {
                    Ok(number) => return Some(Some(number)),
                    Err(_) => self.print("Type a number, such as 12. Enter alone shows the answer."),
                },
                _ => return Some(None),
            }
        }
    }

    /// Compares a guess with the next step of the newest query, once all responses are in, and makes the step.
    async fn guess(&mut self, peers: &[PeerId]) -> Result<String, String> {
        let begun = Instant::now();
        let guess = loop {
            let guess = self.known(|state, _, now| {
                let newest = state.queries.running().max_by_key(|query| query.id);
                Guess::new(state, newest, now)
            });
            match guess {
                Err(NoGuess::Waits(_)) if begun.elapsed() < STEP_TIMEOUT => sleep(STATE_CHECK_INTERVAL).await,
                guess => break guess,
            }
        };
        let guess = match guess {
            Err(why @ NoGuess::Ends) if peers.is_empty() => return Ok(why.to_string()),
            guess => guess.map_err(|why| why.to_string())?.with(peers),
        };
        let step = Command::Node(NodeCommand::Step { steps: 1 });
        let line = step.to_string();
        let n = self.commands.give(line.clone(), step)?;
        self.results.open.insert(n, (line, true));
        self.finish(n).await;
        let said = guess.said(&self.demo.borrow());
        if peers.is_empty() {
            return Ok(said);
        }
        if guess.is_all_right() { Ok(said) } else { Err(said) }
    }

    /// Returns the name of a demo node, or the end of a peer's ID.
    fn name(&self, peer: &PeerId) -> String {
        self.demo.borrow().name(peer).unwrap_or_else(|| tail(peer))
    }

    /// Passes the current state to `say`.
    fn known<T>(&self, say: impl FnOnce(&State, &DemoNetwork, Timestamp) -> T) -> T {
        self.state(|state| say(state, &self.demo.borrow(), self.commands.hub.now()))
    }

    /// After `be`, waits until the state of the new node has arrived.
    async fn arrive(&mut self, since: Timestamp) {
        let Some(number) = self.results.became.take() else { return };
        let peer = self.demo.borrow().nodes.get(number).map(|node| node.peer);
        let deadline = Instant::now() + self.time_limit;
        let has_arrived =
            |state: &State| Some(state.session.peer) == peer && state.looked_at >= since && state.has_arrived;
        while !self.state(has_arrived) && Instant::now() < deadline {
            sleep(STATE_CHECK_INTERVAL).await;
        }
    }

    /// After `dial`, waits until the peer has said what it serves: until then, no query would ask it.
    async fn identify(&mut self, since: Timestamp) {
        let is_new = |peer: &Peer| peer.status == Status::Connected && peer.connected >= Some(since);
        let is_known = |state: &Arc<State>| !state.peers.iter().any(|peer| is_new(peer) && peer.identified.is_none());
        let (mut state, deadline) = (self.observed.borrow().clone(), Instant::now() + IDENTIFY_TIMEOUT);
        wait_for(&mut state, is_known, Some(deadline), |_| "waiting for the peer to identify itself".to_owned()).await;
    }

    /// Waits for all unfinished commands.
    async fn settle(&mut self) {
        while let Some(n) = self.results.open.keys().next().copied() {
            self.finish(n).await;
        }
    }

    /// Waits until a command is done, paused or timed out.
    async fn finish(&mut self, n: u64) {
        let (mut deadline, mut is_late) = (Instant::now() + self.time_limit, false);
        let mut waiting = Waiting::new();
        while let Some((line, _)) = self.results.open.get(&n) {
            select! {
                biased;
                progress = self.progress.recv() => {
                    let is_begun = progress == Some(Progress::Started(n));
                    if is_begun && self.is_paused() {
                        let text = format!("{line}: started, and paused until `step` or `resume`");
                        return self.say(true, &text);
                    }
                    self.note(progress);
                }
                () = sleep_until(deadline) => {
                    if !is_late && self.is_crawl(line) {
                        (deadline, is_late) = (Instant::now() + STOP_TIMEOUT, true);
                        let stop = Command::Node(NodeCommand::EndCrawl);
                        let _ = self.commands.give(stop.to_string(), stop); // it then reports a partial result
                        continue;
                    }
                    let text = format!("{line}: not finished within {}", format_duration(self.time_limit));
                    if self.results.open.remove(&n).is_some_and(|(_, counts)| counts) {
                        self.results.outcome = Some(Code::TimedOut);
                        self.results.last.clone_from(&text);
                    }
                    self.say(false, &text);
                }
                () = sleep(SILENCE) => waiting.show(line),
            }
        }
    }

    /// Returns whether an unfinished line started the running crawl.
    fn is_crawl(&self, line: &str) -> bool {
        let command = parse(line, &|_| NameMatch::None);
        matches!(command, Ok(Command::Node(NodeCommand::Crawl(_)))) && self.state(|state| state.crawls.is_running())
    }

    /// Prints and keeps the result of a finished command.
    fn note(&mut self, progress: Option<Progress>) {
        let Some(Progress::Ended(ended)) = progress else { return };
        let CommandOutcome { n, code, what, values, peers } = *ended;
        let Some((_, counts)) = self.results.open.remove(&n) else { return }; // it timed out before
        self.say(code == Code::Ok, &what.said());
        if let What::Answered(Answer { detail: Some(Detail::Be(number)), .. }) = what {
            self.results.became = Some(number);
        }
        let mut peers: Vec<String> = match &what {
            What::Stepped { .. } => peers.iter().map(|(peer, _)| format!("  to {}", self.name(peer))).collect(),
            _ => peers.iter().map(|(peer, addresses)| listed(peer, addresses)).collect(),
        };
        if let What::Ended { query, .. } = &what
            && !self.results.has_warned
            && let Some(warning) = self.state(|state| strangers::warning(state, *query))
        {
            self.results.has_warned = true;
            say(&warning);
        }
        if let What::Ended { query, kind, .. } = &what
            && kind.asks_each()
        {
            let demo = self.demo.borrow().clone();
            peers = self.state(|state| summary::copies(state, &demo, *query));
        }
        self.print(&peers.join("\n"));
        if counts {
            self.results.outcome = Some(code);
            self.results.last = [what.said()].into_iter().chain(peers).collect::<Vec<_>>().join("\n");
            for value in values {
                self.results.last.push('\n');
                self.results.last.push_str(&String::from_utf8_lossy(&value));
            }
        }
    }

    fn say(&mut self, ok: bool, verdict: &str) {
        self.results.failed |= !ok;
        self.print(&format!("{}: {verdict}", if ok { "ok" } else { "not ok" }));
    }

    /// Prints lines, with characters that would disturb a terminal made visible.
    fn print(&self, lines: &str) {
        if let Some(tape) = &self.print {
            for line in lines.lines() {
                tape.write(TapeEntry::Text(visible(line)));
            }
        }
    }

    fn is_paused(&self) -> bool {
        self.state(|state| state.paused.is_some())
    }

    fn state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        session::read_state(&self.observed, read)
    }
}

/// Returns help on a command or a term, or the names of all commands.
fn help(topic: Option<&str>) -> String {
    let Some(topic) = topic else { return COMMANDS.iter().map(|spec| spec.name).collect::<Vec<_>>().join(", ") };
    if let Some(spec) = COMMANDS.iter().find(|spec| spec.name == topic) {
        let options = spec.options().map(|word| format!("\n  {word}: {}", Offer::Word(word).about()));
        let meanings = glossary::exact(spec.name).map(|(term, meaning)| format!("\n  {term}: {meaning}"));
        let more: String = meanings.chain(options).collect();
        return format!("{}: {}, e.g. {}{more}", spec.usage(), spec.about, spec.example);
    }
    let entries = glossary::entries(topic).into_iter();
    let entries = entries.map(|(section, (term, meaning))| format!("{}, {term}: {meaning}", section.title));
    let commands = explaining(topic).map(|spec| format!("{}: {}", spec.usage(), spec.about));
    entries.chain(commands).collect::<Vec<_>>().join("\n")
}

/// Formats a peer and all its addresses as one line.
fn listed(peer: &PeerId, addresses: &[Multiaddr]) -> String {
    let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    format!("  {peer} {}", addresses.join(" ")).trim_end().to_owned()
}

/// Returns the ID of the node, and where it listens.
fn node_addresses(State { session, listening, .. }: &State) -> String {
    let listening = listening.iter().map(|address| format!("\nlistening {address}/p2p/{}", session.peer));
    format!("peer {}{}", session.peer, listening.collect::<String>())
}
