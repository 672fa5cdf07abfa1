//! Plays a recording in place of a network.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{
    runtime::Handle,
    select,
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{
    AttachTarget, CommandSender, CommandTarget, Hub, PLAYER_QUEUE_CAPACITY, Session,
    playback::{LinkState, PlaybackState, PlayerCommand},
    remote::{RemoteNode, other_recordings},
    replay_model::ReplayModel,
};
use crate::{
    command::{NameMatch, SPEED_EXPONENTS, parse},
    dht::Timestamp,
    recording::{Milestone, OpenError, Player},
    state::{DemoNetwork, State},
    text::Lines,
};

/// The time between frames while playing.
const FRAME_INTERVAL: Duration = Duration::from_millis(33);
/// The time between frames while paused. These frames show how much of the recording has been read.
const PAUSED_FRAME_INTERVAL: Duration = Duration::from_millis(100);
/// How long the player may apply events before it checks for commands again.
const FRAME_BUDGET: Duration = Duration::from_millis(20);
/// The number of events that are applied between two checks of [`FRAME_BUDGET`].
const EVENTS_PER_BATCH: usize = 64;
/// How often to check whether a followed file was replaced.
const REPLACEMENT_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The time by which a node has reported its initial state, even if it first starts thousands of demo nodes.
const INITIAL_STATE_DEADLINE: Timestamp = Timestamp(30_000_000);
/// How many lines to search for a command when checking whether a file is a script. A script may begin with comments.
const MAX_SCRIPT_PROBE_LINES: usize = 100;

/// The source of new events for a recording that is still growing.
enum LiveSource {
    /// A file that another process is writing.
    File(PathBuf),
    Remote(RemoteNode),
}

/// A recording that is being played.
pub struct ReplaySession {
    /// Stands in for the session of a live network.
    pub session: Session,
    /// The state of the player.
    pub playback: watch::Receiver<PlaybackState>,
}

/// Opens a recording and starts to play it.
///
/// If `present_lecture` is set and the recording is a lecture, playback waits for a key press. While a compressed file
/// is being unpacked, `on_progress` receives the number of bytes unpacked so far.
///
/// # Errors
/// Returns an error if the file cannot be read or is not a recording.
pub fn replay(path: &Path, present_lecture: bool, on_progress: &dyn Fn(u64)) -> Result<ReplaySession, OpenError> {
    let mut player = open_recording(path, on_progress)?;
    seek_to_initial_state(&mut player)?;
    let is_lecture = present_lecture && seek_to_lecture_start(&mut player);
    spawn_player(player, None, is_lecture)
}

/// A point in a recording where a presenter would stop.
#[derive(Clone, Copy)]
pub struct LectureStop<'a> {
    pub state: &'a State,
    pub demo: &'a DemoNetwork,
    pub now: Timestamp,
    /// Whether a command other than `pause`, `step` or `resume` was entered since the previous stop.
    pub follows_command: bool,
}

/// Calls `visit` at each point where a presenter would stop in a recording, until it returns `false`.
///
/// # Errors
/// Returns an error if the file cannot be read or is not a recording.
pub fn for_each_stop(path: &Path, mut visit: impl FnMut(LectureStop) -> bool) -> Result<(), OpenError> {
    let mut player = open_recording(path, &|_| ())?;
    seek_to_initial_state(&mut player)?;
    let is_lecture = seek_to_lecture_start(&mut player);

    let mut command_count = player.state().command_count();
    while let Some(state) = player.state().state() {
        let past = player.state();
        let follows_command = past.command_count() > command_count;
        command_count = past.command_count();

        let should_continue =
            visit(LectureStop { state, demo: past.demo(), now: event_time(&player), follows_command });
        if !should_continue || player.next_event_time().is_none() {
            break;
        }
        player.seek_next(|milestone| if is_lecture { milestone.key_press_ended } else { milestone.round_ended });
    }
    Ok(())
}

/// Follows a recording that another process is writing. Its earlier events can be played too.
///
/// # Errors
/// Returns an error if the file cannot be read or is not a recording.
pub fn attach_to_file(path: &Path) -> Result<ReplaySession, OpenError> {
    let player = Player::follow(path, ReplayModel::default())?;
    follow(player, LiveSource::File(path.to_owned()))
}

/// Attaches to a node that runs in another process and accepts commands.
///
/// # Errors
/// Returns an error if the connection cannot be established.
pub fn attach_to_node(place: AttachTarget) -> Result<ReplaySession, OpenError> {
    let remote = RemoteNode::connect(place)?;
    let player = open_remote(&remote)?;
    follow(player, LiveSource::Remote(remote))
}

fn follow(mut player: Player<ReplayModel>, source: LiveSource) -> Result<ReplaySession, OpenError> {
    seek_to_first_event(&mut player)?;
    spawn_player(player, Some(source), false)
}

fn open_recording(path: &Path, on_progress: &dyn Fn(u64)) -> Result<Player<ReplayModel>, OpenError> {
    match Player::open_with_progress(path, ReplayModel::default(), on_progress) {
        Err(OpenError::InvalidFirstLine(_)) if is_script(path) => Err(OpenError::IsScript),
        result => result,
    }
}

fn open_remote(remote: &RemoteNode) -> Result<Player<ReplayModel>, OpenError> {
    Player::follow_file(remote.spool_file(), Duration::ZERO, ReplayModel::default())
}

/// Returns whether one of the first lines of a file is a command.
fn is_script(path: &Path) -> bool {
    // Reading from a pipe could block.
    if !path.is_file() {
        return false;
    }
    let Ok(lines) = Lines::open(path) else { return false };
    lines.map_while(Result::ok).take(MAX_SCRIPT_PROBE_LINES).any(|(_, line)| parse(&line, &|_| NameMatch::None).is_ok())
}

/// Returns the number of events that the player has applied.
fn events_applied(player: &Player<ReplayModel>) -> u64 {
    let (count, _) = player.position();
    count
}

/// Returns the time of the last event that the player has applied.
fn event_time(player: &Player<ReplayModel>) -> Timestamp {
    let (_, time) = player.position();
    time
}

/// Applies the first event, which must identify the node.
fn seek_to_first_event(player: &mut Player<ReplayModel>) -> Result<(), OpenError> {
    player.seek_to_event(1);
    if player.state().state().is_none() {
        return Err(OpenError::MissingNode);
    }
    Ok(())
}

/// Seeks to where the node has reported its initial state, because the screen is empty until then.
///
/// Stays at the first event if that does not happen near the start of the recording.
fn seek_to_initial_state(player: &mut Player<ReplayModel>) -> Result<(), OpenError> {
    seek_to_first_event(player)?;

    let has_content = |state: &State| (state.has_snapshot && state.program.has_table) || !state.queries.is_empty();
    while player.next_event_time().is_some_and(|time| time < INITIAL_STATE_DEADLINE) {
        player.step();
        if player.state().state().is_some_and(has_content) {
            return Ok(());
        }
    }
    player.seek_to_event(1);
    Ok(())
}

/// Seeks to just before the presenter's first key press, so that the next press repeats it.
///
/// Returns `false` and restores the position if the recording is not a lecture.
fn seek_to_lecture_start(player: &mut Player<ReplayModel>) -> bool {
    let start = events_applied(player);
    player.seek_next(|milestone| milestone.key_press_ended);

    let is_lecture = !player.state().demo().caption.is_empty();
    if !is_lecture {
        player.seek_to_event(start);
    }
    is_lecture
}

/// Spawns the task that plays the recording from the player's current position.
fn spawn_player(
    player: Player<ReplayModel>,
    source: Option<LiveSource>,
    is_lecture: bool,
) -> Result<ReplaySession, OpenError> {
    let state = player.state().shared_state().ok_or(OpenError::MissingNode)?;
    let (state_tx, state_rx) = watch::channel(state);
    let (selected_tx, observed) = watch::channel(state_rx);
    let (demo_tx, demo) = watch::channel(player.state().demo().clone());
    let (playback_tx, playback_rx) = watch::channel(PlaybackState::default());
    let (commands_tx, commands_rx) = mpsc::channel(PLAYER_QUEUE_CAPACITY);

    let clock = DisplayClock::new(event_time(&player));
    let hub_clock = clock.clone();
    let hub = Hub::new(Arc::new(move || hub_clock.get()), demo.clone());

    let (place, remote) = match &source {
        Some(LiveSource::File(path)) => (Some(describe_followed_file(path).into()), None),
        Some(LiveSource::Remote(remote)) => (Some(remote.name().into()), Some(remote.clone())),
        None => (None, None),
    };
    let playback = PlaybackState {
        is_playing: !is_lecture,
        is_live: source.is_some(),
        is_lecture,
        source_name: place,
        ..PlaybackState::default()
    };

    let mut replay_task = ReplayTask {
        published_event: Some(events_applied(&player)),
        published_demo: Arc::clone(player.state().shared_demo()),
        player,
        state_tx,
        demo_tx,
        playback,
        playback_tx,
        clock,
        source,
        last_advance: Instant::now(),
        last_replacement_check: Instant::now(),
    };
    replay_task.publish();

    // The player blocks on file reads, so it needs its own thread.
    let task = spawn_blocking(move || {
        Handle::current().block_on(replay_task.run(commands_rx));
        drop(selected_tx);
        Ok(())
    });

    let commands = CommandSender::new(CommandTarget::Replay(commands_tx, remote), hub);
    Ok(ReplaySession { session: Session { task, observed, demo, commands }, playback: playback_rx })
}

/// Returns the name of a followed file, along with the files that other instances of the program record to.
fn describe_followed_file(path: &Path) -> String {
    let others = other_recordings(path);
    let other_names: Vec<_> = others.iter().filter_map(|other| other.file_name()?.to_str()).collect();
    let name = path.display();
    if other_names.is_empty() { name.to_string() } else { format!("{name} (other copies: {})", other_names.join(", ")) }
}

/// Opens the file that has replaced the one that `current` follows.
///
/// If the new file continues the same session, the state carries over.
fn follow_replacement(current: &mut Player<ReplayModel>, path: &Path) -> Result<Player<ReplayModel>, OpenError> {
    let mut replacement = Player::follow(path, ReplayModel::default())?;
    replacement.seek_to_event(1);

    // Apply what is left of the old file.
    current.poll_new_events();
    while current.step() {}

    let session_id =
        |player: &Player<ReplayModel>| player.state().state().map(|state| (state.session.peer, state.session.started));
    let is_continuation =
        session_id(&replacement) == session_id(current) && event_time(&replacement) >= event_time(current);
    if is_continuation { Player::follow(path, current.state().clone()) } else { Ok(replacement) }
}

/// The displayed time, which the replay task sets and the hub reads.
#[derive(Clone)]
struct DisplayClock {
    micros: Arc<AtomicU64>,
}

impl DisplayClock {
    fn new(time: Timestamp) -> Self {
        Self { micros: Arc::new(AtomicU64::new(time.0)) }
    }

    fn get(&self) -> Timestamp {
        Timestamp(self.micros.load(Relaxed))
    }

    fn set(&self, time: Timestamp) {
        self.micros.store(time.0, Relaxed);
    }
}

/// Plays a recording, and publishes the states and the position.
struct ReplayTask {
    player: Player<ReplayModel>,
    state_tx: watch::Sender<Arc<State>>,
    demo_tx: watch::Sender<DemoNetwork>,
    /// The playback state to publish next.
    playback: PlaybackState,
    playback_tx: watch::Sender<PlaybackState>,
    clock: DisplayClock,
    source: Option<LiveSource>,
    last_advance: Instant,
    last_replacement_check: Instant,
    /// The number of events in the published state, or `None` if that state is outdated.
    published_event: Option<u64>,
    /// The published demo network. It has thousands of nodes and rarely changes, so it is only copied when it does.
    published_demo: Arc<DemoNetwork>,
}

impl ReplayTask {
    async fn run(mut self, mut commands: mpsc::Receiver<PlayerCommand>) {
        loop {
            self.publish();

            let interval = if self.playback.is_playing { FRAME_INTERVAL } else { PAUSED_FRAME_INTERVAL };
            let is_reading = self.source.is_some() || !self.playback.is_fully_read;
            select! {
                command = commands.recv() => match command {
                    Some(command) => self.on_command(command),
                    None => return,
                },
                () = sleep(interval), if self.playback.is_playing || is_reading => self.advance(),
            }
        }
    }

    fn on_command(&mut self, command: PlayerCommand) {
        // While a live view is disconnected, the play key restarts the command that provided the connection.
        if command == PlayerCommand::TogglePlay
            && self.playback.is_live
            && let Some(LiveSource::Remote(remote)) = &self.source
            && !remote.is_connected()
        {
            remote.request_restart();
            return;
        }

        let previous_position = events_applied(&self.player);
        match command {
            // Changing the speed affects neither the position nor the live view.
            PlayerCommand::Speed(faster) => {
                self.set_speed(self.playback.speed_exponent + if faster { 1 } else { -1 });
                return;
            }
            PlayerCommand::SetSpeed(exponent) => {
                self.set_speed(exponent);
                return;
            }
            PlayerCommand::TogglePlay => self.toggle_playing(),
            PlayerCommand::Events(offset) => {
                self.playback.is_playing = false;
                self.player.seek_to_event(previous_position.saturating_add_signed(offset).max(1));
            }
            PlayerCommand::Round(forward) => self.seek_to_milestone(forward, |milestone| milestone.round_ended),
            PlayerCommand::Press(forward) => self.seek_to_milestone(forward, |milestone| milestone.key_press_ended),
            PlayerCommand::Query(forward) => self.seek_to_milestone(forward, |milestone| milestone.query_started),
            PlayerCommand::SeekTime(time) => self.seek_to_time(Timestamp::from(time)),
            PlayerCommand::SeekPercent(percent) => {
                let end = self.player.wait_for_end_time();
                let begin = self.player.overview().start;
                self.seek_to_time(begin.after(end.since(begin) * u32::from(percent) / 100));
            }
            PlayerCommand::Start => self.player.seek_to_event(1),
            PlayerCommand::End => self.player.seek_to_end(),
        }
        self.playback.is_live = self.source.is_some() && command == PlayerCommand::End;
        self.last_advance = Instant::now();

        // The displayed time may lie between two events after a pause or a seek by time.
        let snaps_to_event = match command {
            PlayerCommand::TogglePlay => events_applied(&self.player) != previous_position,
            PlayerCommand::SeekTime(_) | PlayerCommand::SeekPercent(_) => false,
            _ => true,
        };
        if snaps_to_event {
            self.clock.set(event_time(&self.player));
        }
    }

    fn set_speed(&mut self, exponent: i32) {
        self.playback.speed_exponent = exponent.clamp(*SPEED_EXPONENTS.start(), *SPEED_EXPONENTS.end());
    }

    /// Plays or pauses. At the end of a finished recording, playback restarts from the beginning.
    fn toggle_playing(&mut self) {
        if !self.playback.is_playing && self.player.next_event_time().is_none() && self.source.is_none() {
            self.player.seek_to_event(1);
        }
        self.playback.is_playing = !self.playback.is_playing;
    }

    fn seek_to_milestone(&mut self, forward: bool, predicate: impl Fn(Milestone) -> bool) {
        self.playback.is_playing = false;
        if forward {
            self.player.seek_next(predicate);
        } else {
            self.player.seek_previous(predicate);
        }
    }

    fn seek_to_time(&mut self, time: Timestamp) {
        self.player.seek_to_time(time);
        if events_applied(&self.player) == 0 {
            self.player.seek_to_event(1);
        }
        self.clock.set(time.max(event_time(&self.player)).min(self.player.overview().end));
    }

    /// Advances the displayed time, and applies the events up to it.
    fn advance(&mut self) {
        let elapsed = self.last_advance.elapsed();
        self.last_advance = Instant::now();

        if let Some(present) = self.player.now() {
            self.player.poll_new_events();
            self.reopen_if_replaced();
            if self.playback.is_live {
                self.catch_up(present);
                return;
            }
        }
        if self.playback.is_playing {
            self.play_for(elapsed);
        }
    }

    /// Applies as many of the available events as fit into this frame, and displays the present.
    fn catch_up(&mut self, present: Timestamp) {
        while self.player.next_event_time().is_some() && self.has_time_left() {
            self.player.step();
        }
        self.playback.is_playing = true;
        self.clock.set(present);
    }

    /// Plays the part of the recording that takes `elapsed` at the current speed.
    fn play_for(&mut self, elapsed: Duration) {
        let micros = elapsed.as_secs_f64() * 1e6 * 2_f64.powi(self.playback.speed_exponent);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a frame covers hours at most")]
        let target = Timestamp(self.clock.get().0.saturating_add(micros as u64));

        while self.has_event_until(target) && self.has_time_left() {
            for _ in 0..EVENTS_PER_BATCH {
                if !self.has_event_until(target) {
                    break;
                }
                self.player.step();
            }
        }

        let next_event_time = self.player.next_event_time();
        self.playback.is_live = next_event_time.is_none() && self.source.is_some();
        self.playback.is_playing = next_event_time.is_some() || self.playback.is_live;

        // The clock stops at the last applied event if the recording has ended, or if not all events fit into the
        // frame.
        let reached_target = next_event_time.is_some_and(|time| time > target);
        self.clock.set(if reached_target { target } else { event_time(&self.player) });
    }

    fn has_event_until(&mut self, time: Timestamp) -> bool {
        self.player.next_event_time().is_some_and(|next| next <= time)
    }

    fn has_time_left(&self) -> bool {
        self.last_advance.elapsed() < FRAME_BUDGET
    }

    /// Reopens the followed file if it was replaced or truncated.
    fn reopen_if_replaced(&mut self) {
        if self.last_replacement_check.elapsed() < REPLACEMENT_CHECK_INTERVAL {
            return;
        }
        self.last_replacement_check = Instant::now();

        let reopened = match &self.source {
            Some(LiveSource::File(path)) if self.player.is_replaced_by(path) => {
                follow_replacement(&mut self.player, path)
            }
            Some(LiveSource::Remote(remote)) if !self.player.follows(&remote.spool_file()) => open_remote(remote),
            _ => return,
        };
        if let Ok(player) = reopened {
            self.player = player;
            self.playback.is_live = true;
            self.published_event = None;
        }
    }

    /// Publishes whatever has changed since the last call.
    fn publish(&mut self) {
        let position = events_applied(&self.player);
        if self.published_event != Some(position) {
            self.published_event = Some(position);
            self.publish_states();
        }

        self.update_playback(position);
        if *self.playback_tx.borrow() != self.playback {
            self.playback_tx.send_replace(self.playback.clone());
        }
    }

    fn publish_states(&mut self) {
        let past = self.player.state();
        if let Some(state) = past.shared_state() {
            self.state_tx.send_replace(state);
        }
        if !Arc::ptr_eq(&self.published_demo, past.shared_demo()) {
            self.published_demo = Arc::clone(past.shared_demo());
            self.demo_tx.send_replace(past.demo().clone());
        }
    }

    fn update_playback(&mut self, position: u64) {
        let overview = self.player.overview();
        let mut now = self.clock.get();
        let mut end = self.player.now().unwrap_or(overview.end);

        // The present advances even while nothing happens. Rounding it down to seconds avoids needless redraws.
        if self.source.is_some() {
            end = end.before(end.subsecond());
            if self.playback.is_live {
                now = now.before(now.subsecond());
            }
        }

        let link = match &self.source {
            Some(LiveSource::Remote(remote)) if remote.is_connected() => Some(LinkState::Connected),
            Some(LiveSource::Remote(_)) => Some(LinkState::Lost),
            Some(LiveSource::File(_)) | None => None,
        };
        self.playback = PlaybackState {
            now,
            begin: overview.start,
            end,
            link,
            event_index: position,
            event_count: overview.event_count,
            is_fully_read: overview.is_complete,
            marks: Arc::new(overview.marks),
            micros_per_mark: overview.micros_per_mark,
            wall_clock_anchors: overview.clocks,
            ..std::mem::take(&mut self.playback)
        };
    }
}
