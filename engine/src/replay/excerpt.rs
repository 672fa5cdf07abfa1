//! Lets a viewer's recording begin at a later time than its spool file.

use std::{fs::File, sync::Arc, time::Duration};

use super::ReplayModel;
use crate::{
    dht::Timestamp,
    recording::{
        Player,
        line::{Derived, Encoder},
    },
    remote::Opening,
    session::snapshot,
};

/// Returns a snapshot in place of the events up to `time`. A demo network has no snapshot, and is recorded whole.
pub(super) fn opening_at(spool: Arc<File>, time: Timestamp) -> Opening {
    let Ok(mut player) = Player::follow_file(spool, Duration::ZERO, ReplayModel::default()) else {
        return Opening::default();
    };
    if player.next_event_time().is_some_and(|first| first >= time) {
        return Opening::default();
    }
    player.seek_to_time(time);
    let Some(state) = player.state().state().filter(|state| !state.session.is_demo()) else {
        return Opening::default();
    };

    let now = player.position().time;
    // The times in the spool file are those of the node's run.
    let uptime = Timestamp::from(now.since(state.records.schedule.started_at));
    let mut encoder = Encoder::default();
    let mut lines = Vec::new();
    for event in snapshot::to_events(state, now) {
        lines.extend_from_slice(encoder.encode(uptime, &event, &Derived::Nothing));
    }
    Opening { lines, replaced_bytes: player.applied_bytes() }
}
