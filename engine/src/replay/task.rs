//! The task that plays a recording, and publishes the resulting states and its position.

use std::{sync::Arc, time::Duration};

use tokio::{
    runtime::Handle,
    select,
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{
    PlaybackState, PlayerCommand, ReplayControls, ReplaySession, SeekDirection, controls::DisplayClock,
    sources::Sources,
};
use crate::{
    command::SPEED_EXPONENTS,
    dht::Timestamp,
    recording::{Milestone, OpenError},
    session::ObservedState,
    state::{DemoNetwork, State},
};

/// Limit on queued player commands. Further ones are dropped.
const PLAYER_QUEUE_CAPACITY: usize = 16;
/// The time between frames while playing.
const FRAME_INTERVAL: Duration = Duration::from_millis(33);
/// The time between frames while paused. These frames show how much of the recording has been read. Several sources
/// have it while they play too.
const PAUSED_FRAME_INTERVAL: Duration = Duration::from_millis(100);
/// How long the player may apply events before it checks for commands again.
const FRAME_BUDGET: Duration = Duration::from_millis(20);
/// The number of events that are applied between two checks of [`FRAME_BUDGET`].
const EVENTS_PER_BATCH: usize = 64;
/// How often to check whether a followed file was replaced.
const REPLACEMENT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// While nothing happens, the ages and the problems of several nodes are brought up to date this often.
const OWN_NODES_INTERVAL: Duration = Duration::from_secs(1);

/// Spawns the task that plays the sources from their current position.
pub(super) fn spawn_player(sources: Sources, is_lecture: bool) -> Result<ReplaySession, OpenError> {
    let model = sources.current().player.state();
    let (state_tx, state_rx) = watch::channel(model.shared_state().ok_or(OpenError::MissingNode)?);
    let (selected_tx, observed) = watch::channel(state_rx);
    let (demo_tx, demo) = watch::channel(model.demo().clone());
    let (playback_tx, playback_rx) = watch::channel(PlaybackState::default());
    let (commands_tx, commands_rx) = mpsc::channel(PLAYER_QUEUE_CAPACITY);

    let clock = DisplayClock::new(sources.time());
    let selection = Arc::clone(&sources.selection);
    let mut replay_task = ReplayTask {
        time: sources.time(),
        published: None,
        published_demo: Arc::clone(model.shared_demo()),
        state_tx,
        demo_tx,
        playback: PlaybackState {
            is_playing: !is_lecture,
            is_live: sources.are_live(),
            is_lecture,
            source_name: sources.current().name().map(Arc::from),
            ..PlaybackState::default()
        },
        playback_tx,
        clock: clock.clone(),
        sources,
        last_advance: Instant::now(),
        last_replacement_check: Instant::now(),
    };
    replay_task.publish();

    // The player blocks on file reads, so it needs its own thread.
    let task = spawn_blocking(move || {
        Handle::current().block_on(replay_task.run(commands_rx));
        drop(selected_tx);
    });

    let controls = ReplayControls { player: commands_tx, selection, clock };
    Ok(ReplaySession { task, observed: ObservedState::new(observed), demo, controls, playback: playback_rx })
}

/// What the published states depend on.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Publication {
    event_count: u64,
    selected: usize,
    /// The displayed time of several sources, in steps of [`OWN_NODES_INTERVAL`].
    period: u128,
}

/// Plays the sources, and publishes the states and the position.
struct ReplayTask {
    sources: Sources,
    /// The displayed time, on the shared timeline.
    time: Timestamp,
    state_tx: watch::Sender<Arc<State>>,
    demo_tx: watch::Sender<DemoNetwork>,
    /// The playback state to publish next.
    playback: PlaybackState,
    playback_tx: watch::Sender<PlaybackState>,
    clock: DisplayClock,
    last_advance: Instant,
    last_replacement_check: Instant,
    /// This is `None` if the published states are outdated.
    published: Option<Publication>,
    /// The published demo network. It has thousands of nodes and rarely changes, so it is only copied when it does.
    published_demo: Arc<DemoNetwork>,
}

impl ReplayTask {
    async fn run(mut self, mut commands: mpsc::Receiver<PlayerCommand>) {
        loop {
            self.publish();

            let is_smooth = self.playback.is_playing && !self.sources.are_several();
            let interval = if is_smooth { FRAME_INTERVAL } else { PAUSED_FRAME_INTERVAL };
            let is_reading = self.sources.are_live() || !self.playback.is_fully_read;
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
            && !self.sources.are_several()
            && let Some(remote) = self.sources.current().remote()
            && !remote.is_connected()
        {
            remote.request_restart();
            return;
        }

        let previous_position = self.sources.event_count();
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
            PlayerCommand::Select(_) => {
                self.playback.source_name = self.sources.current().name().map(Arc::from);
                return;
            }
            PlayerCommand::TogglePlay => self.toggle_playing(),
            PlayerCommand::Events(offset) => {
                self.playback.is_playing = false;
                self.sources.move_by_events(offset);
            }
            PlayerCommand::Round(direction) => self.seek_to_milestone(direction, |milestone| milestone.round_ended),
            PlayerCommand::Press(direction) => self.seek_to_milestone(direction, |milestone| milestone.key_press_ended),
            PlayerCommand::Query(direction) => self.seek_to_milestone(direction, |milestone| milestone.query_started),
            PlayerCommand::SeekTime(time) => self.seek_to_time(Timestamp::from(time)),
            PlayerCommand::SeekPercent(percent) => {
                let end = self.sources.wait_for_end_time();
                let begin = self.sources.overview().start;
                self.seek_to_time(begin.after(end.since(begin) * u32::from(percent) / 100));
            }
            PlayerCommand::Start => self.sources.seek_to_start(),
            PlayerCommand::End => self.sources.seek_to_end(),
        }
        self.playback.is_live = self.sources.are_live() && command == PlayerCommand::End;
        self.last_advance = Instant::now();

        // The displayed time may lie between two events after a pause or a seek by time.
        let snaps_to_event = match command {
            PlayerCommand::TogglePlay => self.sources.event_count() != previous_position,
            PlayerCommand::SeekTime(_) | PlayerCommand::SeekPercent(_) => false,
            _ => true,
        };
        if snaps_to_event {
            self.time = self.sources.time();
        }
    }

    fn set_speed(&mut self, exponent: i32) {
        self.playback.speed_exponent = exponent.clamp(*SPEED_EXPONENTS.start(), *SPEED_EXPONENTS.end());
    }

    /// Plays or pauses. At the end of a finished recording, playback restarts from the beginning.
    fn toggle_playing(&mut self) {
        if !self.playback.is_playing && self.sources.next_event_time().is_none() && !self.sources.are_live() {
            self.sources.seek_to_start();
        }
        self.playback.is_playing = !self.playback.is_playing;
    }

    fn seek_to_milestone(&mut self, direction: SeekDirection, predicate: impl Fn(Milestone) -> bool + Copy) {
        self.playback.is_playing = false;
        self.sources.seek_to_milestone(direction, predicate);
    }

    fn seek_to_time(&mut self, time: Timestamp) {
        self.sources.seek_to_time(time);
        self.time = time.max(self.sources.time()).min(self.sources.overview().end);
    }

    /// Advances the displayed time, and applies the events up to it.
    fn advance(&mut self) {
        let elapsed = self.last_advance.elapsed();
        self.last_advance = Instant::now();

        if let Some(present) = self.sources.present() {
            self.sources.poll_new_events();
            self.refresh_sources();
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
        while self.sources.next_event_time().is_some() && self.has_time_left() {
            self.sources.step();
        }
        self.playback.is_playing = true;
        self.time = present;
    }

    /// Plays the part of the recording that takes `elapsed` at the current speed.
    fn play_for(&mut self, elapsed: Duration) {
        let micros = elapsed.as_secs_f64() * 1e6 * 2_f64.powi(self.playback.speed_exponent);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a frame covers hours at most")]
        let target = Timestamp(self.time.0.saturating_add(micros as u64));

        while self.has_event_until(target) && self.has_time_left() {
            for _ in 0..EVENTS_PER_BATCH {
                if !self.has_event_until(target) {
                    break;
                }
                self.sources.step();
            }
        }

        let next_event_time = self.sources.next_event_time();
        self.playback.is_live = next_event_time.is_none() && self.sources.are_live();
        self.playback.is_playing = next_event_time.is_some() || self.playback.is_live;

        // The clock stops at the last applied event if the recording has ended, or if not all events fit into the
        // frame.
        let reached_target = next_event_time.is_some_and(|time| time > target);
        self.time = if reached_target { target } else { self.sources.time() };
    }

    fn has_event_until(&self, time: Timestamp) -> bool {
        self.sources.next_event_time().is_some_and(|next| next <= time)
    }

    fn has_time_left(&self) -> bool {
        self.last_advance.elapsed() < if self.sources.are_several() { PAUSED_FRAME_INTERVAL } else { FRAME_BUDGET }
    }

    /// Takes the sources that have come up, and reopens those that were replaced or truncated.
    fn refresh_sources(&mut self) {
        if self.last_replacement_check.elapsed() < REPLACEMENT_CHECK_INTERVAL {
            return;
        }
        self.last_replacement_check = Instant::now();
        if self.sources.refresh() {
            self.playback.is_live = true;
            self.published = None;
        }
    }

    /// Publishes whatever has changed since the last call.
    fn publish(&mut self) {
        let elapsed = if self.sources.are_several() { self.time.since(Timestamp::default()) } else { Duration::ZERO };
        let publication = Publication {
            event_count: self.sources.event_count(),
            selected: self.sources.selection.current(),
            period: elapsed.as_millis() / OWN_NODES_INTERVAL.as_millis(),
        };
        self.update_playback(publication.event_count);
        self.clock.set(self.sources.own_time(self.sources.current(), self.time, self.playback.is_live));
        if self.published.replace(publication) != Some(publication) {
            self.publish_states();
        }
        if *self.playback_tx.borrow() != self.playback {
            self.playback_tx.send_replace(self.playback.clone());
        }
    }

    fn publish_states(&mut self) {
        let past = self.sources.current().player.state();
        if let Some(state) = past.shared_state() {
            self.state_tx.send_replace(state);
        }
        if let Some(own) = self.sources.describe(self.time, self.playback.is_live) {
            self.demo_tx.send_modify(|demo| demo.own = Arc::new(own));
        } else if !Arc::ptr_eq(&self.published_demo, past.shared_demo()) {
            self.published_demo = Arc::clone(past.shared_demo());
            self.demo_tx.send_replace(past.demo().clone());
        }
    }

    fn update_playback(&mut self, position: u64) {
        let overview = self.sources.overview();
        let mut now = self.time;
        let mut end = self.sources.present().unwrap_or(overview.end);

        // The present advances even while nothing happens. Rounding it down to seconds avoids needless redraws.
        if self.sources.are_live() {
            end = end.before(end.subsecond());
            if self.playback.is_live {
                now = now.before(now.subsecond());
            }
        }

        self.playback = PlaybackState {
            now,
            begin: overview.start,
            end,
            link: self.sources.current().link(),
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
