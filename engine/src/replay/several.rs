//! Opens several sources, and refuses those that do not belong together.

use std::{
    cmp::Reverse,
    collections::HashSet,
    path::{Path, PathBuf},
    sync::mpsc::{self, Sender},
    thread,
    time::{Duration, Instant, SystemTime},
};

use super::{
    ReplayModel, ReplaySession, open_recording, seek_to_first_event,
    slot::{Opened, Slot, find_mismatch, identify_run, state_of},
    source::{LiveSource, Source, open_remote},
    sources::{SNAPSHOT_TIME, Sources},
    task::spawn_player,
};
use crate::{
    recording::{OpenError, Player},
    remote::{AttachTarget, RemoteNode},
};

const MAX_SOURCES: usize = 64;
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long the viewer waits for further live sources once one has answered, and for the settings of a live node.
const OPENING_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A path, and why the sources cannot be shown because of it.
type Refusal = (PathBuf, OpenError);

/// Plays several recordings by their times of day, or with `is_live`, follows sockets and growing files. One that cannot
/// be opened is only named, and a live one may come up later.
///
/// # Errors
/// Returns an error if no source can be opened, or if the sources do not belong together.
pub fn open_several(mut paths: Vec<PathBuf>, is_live: bool) -> Result<ReplaySession, Refusal> {
    let mut seen = HashSet::new();
    paths.retain(|path| seen.insert(path.canonicalize().unwrap_or_else(|_| path.clone())));
    if let Some(path) = paths.get(MAX_SOURCES) {
        return Err((path.clone(), OpenError::Unrelated(format!("a viewer takes at most {MAX_SOURCES} sources"))));
    }

    let (opened_tx, arrivals) = mpsc::channel();
    for (index, path) in paths.iter().cloned().enumerate() {
        let opened_tx = opened_tx.clone();
        let count = paths.len();
        thread::spawn(move || keep_opening(index, &path, is_live, count, &opened_tx));
    }
    drop(opened_tx);

    let mut results: Vec<Option<Result<Source, OpenError>>> = paths.iter().map(|_| None).collect();
    let mut deadline: Option<Instant> = None;
    while results.iter().any(Option::is_none) {
        let timeout = deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(Instant::now()));
        let Ok((index, result)) = arrivals.recv_timeout(timeout) else { break };
        deadline = deadline.or_else(|| (is_live && result.is_ok()).then(|| Instant::now() + OPENING_TIMEOUT));
        results[index] = Some(result);
    }
    if !results.iter().flatten().any(Result::is_ok) {
        let errors = paths.into_iter().zip(results).filter_map(|(path, result)| Some((path, result?.err()?)));
        return Err(errors
            .min_by_key(|(_, error)| !error.is_not_running())
            .unwrap_or((PathBuf::new(), OpenError::NotFound)));
    }

    let mut slots: Vec<Slot> = (0..).zip(paths).map(|(number, path)| Slot::new(number, path)).collect();
    for (index, result) in results.into_iter().enumerate().filter_map(|(index, result)| Some((index, result?))) {
        if let Some(cause) = result.as_ref().ok().and_then(|source| find_mismatch(&slots, source)) {
            return Err((slots.swap_remove(index).path, OpenError::Unrelated(cause)));
        }
        let fault = result.as_ref().err().filter(|error| !(is_live && error.is_not_running())).map(ToString::to_string);
        slots[index].fill(result.ok(), fault);
    }
    if !is_live {
        check_overlap(&slots)?;
    }
    drop_twins(&mut slots);

    let origin = slots.iter().filter_map(|slot| span_of(slot.source.as_ref()?)).map(|(start, _)| start).min();
    let path = slots[0].path.clone();
    let mut sources = Sources::new(slots, origin.or_else(|| Some(SystemTime::now())), Some(arrivals));
    if !is_live {
        sources.seek_to_start();
    }
    spawn_player(sources, false).map_err(|error| (path, error))
}

/// Keeps one source of each run: its socket, which takes commands, or else its longest recording.
fn drop_twins(slots: &mut Vec<Slot>) {
    let length = |source: &Source| span_of(source).and_then(|(start, end)| end.duration_since(start).ok());
    let merit = |source: &Source| (source.remote().is_some(), length(source));
    slots.sort_by_cached_key(|slot| Reverse(slot.source.as_ref().map(merit)));

    let mut runs = HashSet::new();
    slots.retain(|slot| slot.source.as_ref().and_then(state_of).is_none_or(|state| runs.insert(identify_run(state))));
    slots.sort_by_key(|slot| slot.number);
}

/// Reports each attempt to open a source, until one succeeds or the viewer has closed.
fn keep_opening(index: usize, path: &Path, is_live: bool, count: usize, opened_tx: &Sender<Opened>) {
    loop {
        let result = if is_live { open_live(path, count) } else { open_whole(path, count) };
        let is_final = result.is_ok() || !is_live;
        if opened_tx.send((index, result)).is_err() || is_final {
            return;
        }
        thread::sleep(RETRY_INTERVAL);
    }
}

/// Opens a recording at its node's initial state, once its end is known.
fn open_whole(path: &Path, count: usize) -> Result<Source, OpenError> {
    let mut player = open_recording(path, &|_| ())?;
    player.seek_to_time(player.position().time.after(SNAPSHOT_TIME));
    player.share_budget(count);
    player.wait_for_end_time();
    Ok(Source::new(player, None))
}

/// Opens a socket or a growing file, and waits for the node's settings.
fn open_live(path: &Path, count: usize) -> Result<Source, OpenError> {
    let (mut player, live) = if !path.exists() {
        return Err(OpenError::NotFound);
    } else if path.is_file() || path.is_dir() {
        (Player::follow(path, ReplayModel::default())?, LiveSource::File(path.to_owned()))
    } else {
        let remote = RemoteNode::connect(AttachTarget::Socket(path.to_owned()), count)?;
        (open_remote(&remote)?, LiveSource::Remote(remote))
    };
    player.share_budget(count);
    seek_to_first_event(&mut player)?;

    let deadline = Instant::now() + OPENING_TIMEOUT / 2;
    while player.state().state().is_some_and(|state| !state.has_snapshot) && Instant::now() < deadline {
        player.poll_new_events();
        if !player.step() {
            thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(Source::new(player, Some(live)))
}

/// Returns the times of day of the first and the last event that have been indexed.
fn span_of(source: &Source) -> Option<(SystemTime, SystemTime)> {
    let overview = source.player.overview();
    let ((first_at, first), (last_at, last)) = (*overview.clocks.first()?, *overview.clocks.last()?);
    Some((first.checked_sub(first_at.since(overview.start))?, last.checked_add(overview.end.since(last_at))?))
}

/// Refuses the first recording that begins after all earlier ones have ended.
fn check_overlap(slots: &[Slot]) -> Result<(), Refusal> {
    let mut spans: Vec<_> =
        slots.iter().filter_map(|slot| Some((span_of(slot.source.as_ref()?)?, &slot.path))).collect();
    spans.sort();
    let Some(&((_, mut end), mut latest)) = spans.first() else { return Ok(()) };
    for ((start, own_end), path) in spans {
        if start > end {
            let cause =
                format!("this recording begins after {} has ended; replay them one at a time", latest.display());
            return Err((path.clone(), OpenError::Unrelated(cause)));
        }
        if own_end > end {
            end = own_end;
            latest = path;
        }
    }
    Ok(())
}
