//! One source of a replay: its player, where its new events come from, and its place on the shared timeline.

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use super::{LinkState, ReplayModel};
use crate::{
    dht::Timestamp,
    recording::{OpenError, Overview, Player},
    remote::{RemoteNode, other_recordings},
};

/// The source of new events for a recording that is still growing.
pub(super) enum LiveSource {
    /// A file that another process is writing.
    File(PathBuf),
    Remote(RemoteNode),
}

pub(super) struct Source {
    pub(super) player: Player<ReplayModel>,
    pub(super) live: Option<LiveSource>,
    /// The start of each run, and the microseconds from its timestamps to those of the shared timeline. This is empty
    /// for an only source, whose timeline is the shared one.
    offsets: Vec<(Timestamp, i64)>,
}

pub(super) fn open_remote(remote: &RemoteNode) -> Result<Player<ReplayModel>, OpenError> {
    Player::follow_file(remote.spool_file(), Duration::ZERO, ReplayModel::default())
}

impl Source {
    pub(super) fn new(player: Player<ReplayModel>, live: Option<LiveSource>) -> Self {
        Self { player, live, offsets: Vec::new() }
    }

    pub(super) fn remote(&self) -> Option<&RemoteNode> {
        if let Some(LiveSource::Remote(remote)) = &self.live { Some(remote) } else { None }
    }

    pub(super) fn link(&self) -> Option<LinkState> {
        Some(if self.remote()?.is_connected() { LinkState::Connected } else { LinkState::Lost })
    }

    /// Returns what the header calls a live source. A file comes with those that other instances record to.
    pub(super) fn name(&self) -> Option<String> {
        let path = match self.live.as_ref()? {
            LiveSource::Remote(remote) => return Some(remote.name()),
            LiveSource::File(path) => path,
        };
        let others = other_recordings(path);
        let other_names: Vec<_> = others.iter().filter_map(|other| other.file_name()?.to_str()).collect();
        let name = path.display();
        Some(if other_names.is_empty() {
            name.to_string()
        } else {
            format!("{name} (also: {})", other_names.join(", "))
        })
    }

    /// Places the runs of `overview` on a timeline that begins at `origin`.
    pub(super) fn align(&mut self, overview: &Overview, origin: SystemTime) {
        let offset =
            |at: Timestamp, time: SystemTime| micros_since_1970(time) - micros_since_1970(origin) - at.0.cast_signed();
        self.offsets = overview.clocks.iter().map(|(at, time)| (*at, offset(*at, *time))).collect();
    }

    pub(super) fn to_shared(&self, at: Timestamp) -> Timestamp {
        let run = self.offsets.iter().rfind(|(start, _)| *start <= at).or(self.offsets.first());
        Timestamp(at.0.saturating_add_signed(run.map_or(0, |(_, offset)| *offset)))
    }

    /// Returns the source's timestamp of a shared time as if its run had gone on, and the start of the next run.
    pub(super) fn to_own(&self, time: Timestamp) -> (Timestamp, Option<Timestamp>) {
        let has_begun = |(start, offset): &(Timestamp, i64)| start.0.saturating_add_signed(*offset) <= time.0;
        let index = self.offsets.iter().rposition(has_begun).unwrap_or(0);
        let offset = self.offsets.get(index).map_or(0, |(_, offset)| *offset);
        (Timestamp(time.0.saturating_add_signed(-offset)), self.offsets.get(index + 1).map(|(start, _)| *start))
    }

    /// Returns the shared time of the last event that has been applied.
    pub(super) fn time(&self) -> Timestamp {
        self.to_shared(self.player.position().time)
    }

    pub(super) fn next_event_time(&self) -> Option<Timestamp> {
        Some(self.to_shared(self.player.next_event_time()?))
    }

    /// Seeks to a shared time, but not before the first event, which identifies the node.
    pub(super) fn seek_to_time(&mut self, time: Timestamp) {
        let (at, next_run) = self.to_own(time);
        self.player.seek_to_time(next_run.map_or(at, |next| at.min(Timestamp(next.0.saturating_sub(1)))));
        if self.player.position().events == 0 {
            self.player.seek_to_event(1);
        }
    }

    /// Reopens the followed file if it was replaced or truncated, and returns whether it was.
    pub(super) fn reopen_if_replaced(&mut self) -> bool {
        let reopened = match &self.live {
            Some(LiveSource::File(path)) if self.player.is_replaced_by(path) => {
                follow_replacement(&mut self.player, path)
            }
            Some(LiveSource::Remote(remote)) if !self.player.follows(&remote.spool_file()) => open_remote(remote),
            _ => return false,
        };
        reopened.map(|player| self.player = player).is_ok()
    }
}

fn micros_since_1970(time: SystemTime) -> i64 {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(0)
}

/// Opens the file that has replaced the one that `current` follows.
///
/// If the new file continues the same session, the state carries over.
fn follow_replacement(current: &mut Player<ReplayModel>, path: &Path) -> Result<Player<ReplayModel>, OpenError> {
    // Apply what is left of the old file.
    current.poll_new_events();
    while current.step() {}

    let mut replacement = Player::follow(path, current.state().successor())?;
    replacement.seek_to_event(1);
    let session_id =
        |player: &Player<ReplayModel>| player.state().state().map(|state| (state.session.peer, state.session.started));
    let is_continuation =
        session_id(&replacement) == session_id(current) && replacement.position().time >= current.position().time;
    if is_continuation { Player::follow(path, current.state().clone()) } else { Ok(replacement) }
}
