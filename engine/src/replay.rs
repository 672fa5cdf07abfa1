//! Plays a recording in place of a network, or follows the events of a node in another process.
//!
//! This file opens a recording and finds the place to start, and `several` opens more than one. `task` plays the
//! `sources`, `model` applies their events, and `controls` takes the user's commands.

mod controls;
mod excerpt;
mod model;
mod playback;
mod several;
mod slot;
mod source;
mod sources;
mod task;

pub use controls::{ReplayControls, UNAVAILABLE_IN_REPLAY_MESSAGE};
pub use model::ReplayModel;
pub use playback::{LinkState, PlaybackState, PlayerCommand, SeekDirection};
pub use several::open_several;

use std::{path::Path, time::Duration};

use tokio::{sync::watch, task::JoinHandle};

use crate::{
    command::{Context, parse},
    dht::Timestamp,
    encoding::Lines,
    recording::{OpenError, Player},
    remote::{AttachTarget, RemoteNode},
    session::ObservedState,
    state::{DemoNetwork, State},
};
use source::{LiveSource, Source, open_remote};
use sources::Sources;
use task::spawn_player;

/// How long a node may take to report its initial state, even if it first starts thousands of demo nodes.
const INITIAL_STATE_TIMEOUT: Duration = Duration::from_secs(30);
/// How many lines to search for a command when checking whether a file is a script. A script may begin with comments.
const MAX_SCRIPT_PROBE_LINES: usize = 100;

/// A recording that is being played.
pub struct ReplaySession {
    /// The task of the player.
    pub task: JoinHandle<()>,
    pub observed: ObservedState,
    pub demo: watch::Receiver<DemoNetwork>,
    pub controls: ReplayControls,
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
pub fn open(path: &Path, present_lecture: bool, on_progress: &dyn Fn(u64)) -> Result<ReplaySession, OpenError> {
    let mut player = open_recording(path, on_progress)?;
    let is_lecture = present_lecture && seek_to_lecture_start(&mut player);
    spawn_player(Sources::one(Source::new(player, None)), is_lecture)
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
    let is_lecture = seek_to_lecture_start(&mut player);

    let mut command_count = player.state().command_count();
    while let Some(state) = player.state().state() {
        let past = player.state();
        let follows_command = past.command_count() > command_count;
        command_count = past.command_count();

        let should_continue =
            visit(LectureStop { state, demo: past.demo(), now: player.position().time, follows_command });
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
    let remote = RemoteNode::connect(place, 1)?;
    let player = open_remote(&remote)?;
    follow(player, LiveSource::Remote(remote))
}

fn follow(mut player: Player<ReplayModel>, source: LiveSource) -> Result<ReplaySession, OpenError> {
    seek_to_first_event(&mut player)?;
    spawn_player(Sources::one(Source::new(player, Some(source))), false)
}

/// Opens a recording at the node's initial state.
fn open_recording(path: &Path, on_progress: &dyn Fn(u64)) -> Result<Player<ReplayModel>, OpenError> {
    let mut player = match Player::open_with_progress(path, ReplayModel::default(), on_progress) {
        Err(OpenError::InvalidFirstLine(_)) if is_script(path) => return Err(OpenError::IsScript),
        result => result?,
    };
    seek_to_first_event(&mut player)?;
    seek_to_initial_state(&mut player);
    Ok(player)
}

/// Returns whether one of the first lines of a file is a command.
fn is_script(path: &Path) -> bool {
    // Reading from a pipe could block.
    if !path.is_file() {
        return false;
    }
    let Ok(lines) = Lines::open(path) else { return false };
    lines
        .map_while(Result::ok)
        .take(MAX_SCRIPT_PROBE_LINES)
        .any(|(_, line)| parse(&line, Context::syntax_only()).is_ok())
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
fn seek_to_initial_state(player: &mut Player<ReplayModel>) {
    player.seek_to_event(1);

    let deadline = player.position().time.after(INITIAL_STATE_TIMEOUT);
    let has_content = |state: &State| (state.has_snapshot && state.program.has_table) || !state.queries.is_empty();
    while player.next_event_time().is_some_and(|time| time < deadline) {
        player.step();
        if player.state().state().is_some_and(has_content) {
            return;
        }
    }
    player.seek_to_event(1);
}

/// Seeks to just before the presenter's first key press, so that the next press repeats it.
///
/// Returns `false` and restores the position if the recording is not a lecture.
fn seek_to_lecture_start(player: &mut Player<ReplayModel>) -> bool {
    let start = player.position().events;
    player.seek_next(|milestone| milestone.key_press_ended);

    let is_lecture = !player.state().demo().caption.is_empty();
    if !is_lecture {
        player.seek_to_event(start);
    }
    is_lecture
}
