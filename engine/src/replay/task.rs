//! The task that plays a recording, and publishes the resulting states and its position.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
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
    LinkState, PlaybackState, PlayerCommand, ReplayControls, ReplayModel, ReplaySession, SeekDirection,
    controls::DisplayClock, seek_to_initial_state,
};
use crate::{
    command::SPEED_EXPONENTS,
    dht::Timestamp,
    recording::{Milestone, OpenError, Player},
    remote::{RemoteNode, other_recordings},
    session::ObservedState,
    state::{DemoNetwork, State},
};

/// Limit on queued player commands. Further ones are dropped.
const PLAYER_QUEUE_CAPACITY: usize = 16;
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

/// The source of new events for a recording that is still growing.
pub(super) enum LiveSource {
    /// A file that another process is writing.
    File(PathBuf),
    Remote(RemoteNode),
}

pub(super) fn open_remote(remote: &RemoteNode) -> Result<Player<ReplayModel>, OpenError> {
    Player::follow_file(remote.spool_file(), Duration::ZERO, ReplayModel::default())
}

/// Spawns the task that plays the recording from the player's current position.
pub(super) fn spawn_player(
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

    let clock = DisplayClock::new(player.position().time);

    let (source_name, remote) = match &source {
        Some(LiveSource::File(path)) => (Some(describe_followed_file(path).into()), None),
        Some(LiveSource::Remote(remote)) => (Some(remote.name().into()), Some(remote.clone())),
        None => (None, None),
    };
    let playback = PlaybackState {
        is_playing: !is_lecture,
        is_live: source.is_some(),
        is_lecture,
        source_name,
        ..PlaybackState::default()
    };

    let mut replay_task = ReplayTask {
        published_event: Some(player.position().events),
        published_demo: Arc::clone(player.state().shared_demo()),
        player,
        state_tx,
        demo_tx,
        playback,
        playback_tx,
        clock: clock.clone(),
        source,
        last_advance: Instant::now(),
        last_replacement_check: Instant::now(),
    };
    replay_task.publish();

    // The player blocks on file reads, so it needs its own thread.
    let task = spawn_blocking(move || {
        Handle::current().block_on(replay_task.run(commands_rx));
        drop(selected_tx);
    });

    let controls = ReplayControls { player: commands_tx, remote, clock };
    Ok(ReplaySession { task, observed: ObservedState::new(observed), demo, controls, playback: playback_rx })
}

/// Returns the name of a followed file, along with the files that other instances of the program record to.
fn describe_followed_file(path: &Path) -> String {
    let others = other_recordings(path);
    let other_names: Vec<_> = others.iter().filter_map(|other| other.file_name()?.to_str()).collect();
    let name = path.display();
    if other_names.is_empty() { name.to_string() } else { format!("{name} (also: {})", other_names.join(", ")) }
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
        session_id(&replacement) == session_id(current) && replacement.position().time >= current.position().time;
    if is_continuation { Player::follow(path, current.state().clone()) } else { Ok(replacement) }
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

        let previous_position = self.player.position().events;
        match command {
            // Changing the speed affects neither the position nor the live view.
            PlayerCommand::Faster => {
                self.set_speed(self.playback.speed_exponent + 1);
                return;
            }
            PlayerCommand::Slower => {
                self.set_speed(self.playback.speed_exponent - 1);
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
            PlayerCommand::Round(direction) => self.seek_to_milestone(direction, |milestone| milestone.round_ended),
            PlayerCommand::Press(direction) => self.seek_to_milestone(direction, |milestone| milestone.key_press_ended),
            PlayerCommand::Query(direction) => self.seek_to_milestone(direction, |milestone| milestone.query_started),
            PlayerCommand::SeekTime(time) => self.seek_to_time(Timestamp::from(time)),
            PlayerCommand::SeekPercent(percent) => {
                let end = self.player.wait_for_end_time();
                let begin = self.player.overview().start;
                self.seek_to_time(begin.after(end.since(begin) * u32::from(percent) / 100));
            }
            PlayerCommand::Start => seek_to_initial_state(&mut self.player),
            PlayerCommand::End => self.player.seek_to_end(),
        }
        self.playback.is_live = self.source.is_some() && command == PlayerCommand::End;
        self.last_advance = Instant::now();

        // The displayed time may lie between two events after a pause or a seek by time.
        let snaps_to_event = match command {
            PlayerCommand::TogglePlay => self.player.position().events != previous_position,
            PlayerCommand::SeekTime(_) | PlayerCommand::SeekPercent(_) => false,
            _ => true,
        };
        if snaps_to_event {
            self.clock.set(self.player.position().time);
        }
    }

    fn set_speed(&mut self, exponent: i32) {
        self.playback.speed_exponent = exponent.clamp(*SPEED_EXPONENTS.start(), *SPEED_EXPONENTS.end());
    }

    /// Plays or pauses. At the end of a finished recording, playback restarts from the beginning.
    fn toggle_playing(&mut self) {
        if !self.playback.is_playing && self.player.next_event_time().is_none() && self.source.is_none() {
            seek_to_initial_state(&mut self.player);
        }
        self.playback.is_playing = !self.playback.is_playing;
    }

    fn seek_to_milestone(&mut self, direction: SeekDirection, predicate: impl Fn(Milestone) -> bool) {
        self.playback.is_playing = false;
        match direction {
            SeekDirection::Forward => self.player.seek_next(predicate),
            SeekDirection::Backward => self.player.seek_previous(predicate),
        };
    }

    fn seek_to_time(&mut self, time: Timestamp) {
        self.player.seek_to_time(time);
        if self.player.position().events == 0 {
            self.player.seek_to_event(1);
        }
        self.clock.set(time.max(self.player.position().time).min(self.player.overview().end));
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
        self.clock.set(if reached_target { target } else { self.player.position().time });
    }

    fn has_event_until(&self, time: Timestamp) -> bool {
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
        let position = self.player.position().events;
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
            // A live viewer can be ahead of the index.
            event_count: overview.event_count.max(position),
            is_fully_read: overview.is_complete,
            marks: Arc::new(overview.marks),
            micros_per_mark: overview.micros_per_mark,
            wall_clock_anchors: overview.clocks,
            ..std::mem::take(&mut self.playback)
        };
    }
}
