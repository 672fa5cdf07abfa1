//! The log of changes to the values that a node holds for other peers, since the last snapshot of them began.
//!
//! A change is written before the peer gets its confirmation, so it survives the end of the process. For `PUT_VALUE`,
//! that rests on the order of events. kad queues its response at once, but the swarm first returns the report of the
//! request, and only its next poll passes the response on. Whatever polls the swarm must therefore let upkeep store the
//! received values after each event.
//!
//! Another thread syncs the log soon afterwards. A complete snapshot retires every line that was written before it
//! began. Those lines are normally set aside as a whole file when it begins.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    mem,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::mpsc::{self, error::TrySendError},
    task::{JoinHandle, spawn_blocking},
    time::sleep,
};

use super::{
    cache::{CacheFile, HeldContents, HeldRecord, SavedTombstone, header_line, not_written},
    disk::{self, AppendFile, Durability, remove_if_present},
    layout::Prefix,
};
use crate::{
    dht::{Digest, Stamp, field},
    encoding::MAX_LINE_BYTES,
    event::DataWarning,
    files::{self, sync_parent},
    time_of_day,
};

/// Changes within this time share one sync.
const SYNC_DELAY: Duration = Duration::from_millis(500);
/// By how much the log may exceed the snapshot before a new one is due.
const SLACK_BYTES: u64 = 4 * 1024 * 1024;
/// The log takes no value while the disk has less room than this, which is left to the node's own records.
const RESERVED_BYTES: u64 = 256 * 1024;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Change {
    Stored(HeldRecord),
    Dropped(SavedTombstone),
}

#[derive(Serialize, Deserialize)]
struct Entry {
    #[serde(with = "field")]
    at: SystemTime,
    #[serde(flatten)]
    change: Change,
}

/// The latest change of each key, and how long ago it was saved.
#[derive(Default)]
pub(crate) struct LatestChanges {
    by_key: BTreeMap<Digest, (Change, Duration)>,
    /// The latest time in the log.
    pub(crate) logged_at: Option<SystemTime>,
}

impl LatestChanges {
    /// Applies a change, unless the key has a newer value. That can happen, because a snapshot overlaps with the log.
    pub(crate) fn apply(&mut self, change: Change, age: Duration) {
        let key = match &change {
            Change::Stored(record) => Digest::new(&record.key),
            Change::Dropped(tombstone) => tombstone.key_digest,
        };
        if let Some((current @ Change::Stored(record), current_age)) = self.by_key.get(&key)
            && record.expires_in > *current_age
            && current.stamp().is_some_and(|stamp| stamp.version.is_known() && Some(stamp) > change.stamp())
        {
            return;
        }
        self.by_key.insert(key, (change, age));
    }

    fn apply_entry(&mut self, Entry { at, change }: Entry) {
        self.logged_at = self.logged_at.max(Some(at));
        self.apply(change, time_of_day::now().duration_since(at).unwrap_or_default());
    }

    pub(crate) fn into_values(self) -> impl Iterator<Item = (Change, Duration)> {
        self.by_key.into_values()
    }
}

impl Change {
    fn stamp(&self) -> Option<Stamp> {
        match self {
            Self::Stored(HeldRecord { contents: HeldContents::Value { value, version, .. }, .. }) => {
                version.map(|version| Stamp::new(version, value))
            }
            Self::Stored(_) => None,
            Self::Dropped(tombstone) => Some(tombstone.stamp),
        }
    }
}

pub(crate) struct Log {
    path: PathBuf,
    /// Where the log is kept while a snapshot is written.
    old_path: PathBuf,
    snapshot_path: PathBuf,
    /// The file is created by the first change.
    writer: Option<Writer>,
    /// The length above which a snapshot is due.
    limit: u64,
    /// Whether the last snapshot failed. The log then stops at its limit, so that it cannot fill the disk.
    is_capped: bool,
    /// The length of the lines that precede the running snapshot, and could not be set aside.
    covered_length: u64,
    failure: Option<DataWarning>,
}

impl Log {
    pub(super) fn new(dir: &Path, hash: &str) -> Self {
        let [snapshot_path, path, old_path] = Prefix::WITH_VALUES.map(|prefix| prefix.path(dir, hash));
        let limit = file_length(&snapshot_path) + SLACK_BYTES;
        Self { path, old_path, snapshot_path, writer: None, limit, is_capped: false, covered_length: 0, failure: None }
    }

    pub(crate) fn exists(&self) -> bool {
        self.path.exists() || self.old_path.exists()
    }

    /// Applies the changes of earlier runs, and returns the problems with their files.
    pub(crate) fn replay(&self, changes: &mut LatestChanges) -> Vec<DataWarning> {
        let results = [&self.old_path, &self.path].map(|path| {
            // If this fails, reading reports the reason or the line.
            let _ = drop_torn_line(path);
            CacheFile::new(path.clone()).read(|entry, _| changes.apply_entry(entry))
        });
        results.into_iter().filter_map(Result::err).collect()
    }

    /// Returns the digests of the keys whose values a start would restore, without changing any file.
    pub(super) fn read_value_keys(&self) -> BTreeSet<Digest> {
        let mut changes = LatestChanges::default();
        CacheFile::new(self.snapshot_path.clone()).peek(|record: HeldRecord, age| {
            if matches!(record.contents, HeldContents::Value { .. }) {
                changes.apply(Change::Stored(record), age);
            }
        });
        for path in [&self.old_path, &self.path] {
            CacheFile::new(path.clone()).peek(|entry, _| changes.apply_entry(entry));
        }
        changes.by_key.retain(|_, (change, age)| matches!(change, Change::Stored(record) if record.expires_in > *age));
        changes.by_key.into_keys().collect()
    }

    /// Returns whether a change can be expected to fit. If not, the reason is left for [`Self::take_failure`].
    pub(crate) fn has_room(&mut self) -> bool {
        let is_at_limit = self.is_capped && file_length(&self.path) > self.limit;
        let is_disk_full = free_bytes(&self.path).is_some_and(|free| free < RESERVED_BYTES);
        if is_disk_full {
            self.failure = Some(not_written(&self.path, &io::ErrorKind::StorageFull.into()));
        }
        !is_at_limit && !is_disk_full
    }

    /// Writes a change, and returns whether that has worked. A failure is left for [`Self::take_failure`].
    pub(crate) fn append(&mut self, change: Change, at: SystemTime) -> bool {
        // A removal is short, and without its line, the value would return after a crash.
        let is_removal = matches!(&change, Change::Dropped(tombstone) if tombstone.was_removed);
        if !is_removal && !self.has_room() {
            return false;
        }
        let Err(error) = self.try_append(change, at) else { return true };
        self.writer = None;
        self.failure = Some(not_written(&self.path, &error));
        false
    }

    fn try_append(&mut self, change: Change, at: SystemTime) -> io::Result<()> {
        let at = at.max(SystemTime::UNIX_EPOCH);
        let mut text = serde_json::to_string(&Entry { at, change })? + "\n";
        // Only an abusive peer sends a key that is too long to be read back.
        if text.len() > MAX_LINE_BYTES {
            return Ok(());
        }

        let writer = self.writer.take().map_or_else(|| Writer::open(&self.path), Ok)?;
        let writer = self.writer.insert(writer);
        if writer.file.length() == 0 {
            text.insert_str(0, &header_line(at)?);
        }
        writer.file.append(text.as_bytes(), Durability::Buffered)?;
        writer.request_sync()
    }

    fn length(&self) -> u64 {
        self.writer.as_ref().map_or(0, |writer| writer.file.length())
    }

    pub(crate) fn take_failure(&mut self) -> Option<DataWarning> {
        self.failure.take()
    }

    pub(crate) fn needs_snapshot(&self) -> bool {
        self.length() > self.limit && !self.is_capped
    }

    /// Sets the log aside because a snapshot begins, and returns the path to [`retire`] once that is complete.
    ///
    /// If an earlier snapshot has failed, its log is still there. The lines then stay for [`Self::drop_covered_lines`].
    pub(crate) fn rotate(&mut self) -> PathBuf {
        if !self.old_path.exists() && fs::rename(&self.path, &self.old_path).is_ok() {
            self.writer = None;
        }
        self.covered_length = file_length(&self.path);
        self.old_path.clone()
    }

    /// Handles the end of a snapshot. Returns an error unless the snapshot is complete, and has retired its lines.
    pub(crate) fn on_snapshot_finished(&mut self, result: Result<(), DataWarning>) -> Result<(), DataWarning> {
        let result = result.and_then(|()| self.drop_covered_lines().map_err(|error| not_written(&self.path, &error)));
        self.is_capped = result.is_err();
        self.limit = file_length(&self.snapshot_path) + SLACK_BYTES;
        result
    }

    fn drop_covered_lines(&mut self) -> io::Result<()> {
        let start = mem::take(&mut self.covered_length);
        if start == 0 {
            return Ok(());
        }
        self.writer = None;
        if start >= file_length(&self.path) {
            return remove_if_present(&self.path);
        }
        let mut later_lines = File::open(&self.path)?;
        later_lines.seek(SeekFrom::Start(start))?;
        disk::replace(&self.path, move |file| {
            file.write_all(header_line(time_of_day::now())?.as_bytes())?;
            io::copy(&mut later_lines, file).map(drop)
        })
    }
}

/// Deletes a log that a complete snapshot contains. This blocks the thread.
pub(crate) fn retire(path: &Path) -> Result<(), DataWarning> {
    // An empty snapshot is a deleted file, and that deletion must reach the disk first.
    let result = sync_parent(path).and_then(|()| remove_if_present(path));
    result.map_err(|error| not_written(path, &error))
}

/// An open log, and the task that syncs it. The task finishes its work when the writer is dropped.
struct Writer {
    file: AppendFile,
    sync_requests: mpsc::Sender<()>,
    sync_task: JoinHandle<io::Result<()>>,
}

impl Writer {
    fn open(path: &Path) -> io::Result<Self> {
        let mut file = AppendFile::open(path)?;
        if file.length() > 0 && !ends_in_newline(path)? {
            file.append(b"\n", Durability::Buffered)?;
        }
        let (sync_requests, receiver) = mpsc::channel(1);
        let sync_task = tokio::spawn(keep_synced(file.handle()?, path.to_owned(), receiver));
        Ok(Self { file, sync_requests, sync_task })
    }

    /// Returns the error of an earlier sync, if there was one.
    fn request_sync(&mut self) -> io::Result<()> {
        match self.sync_requests.try_send(()) {
            Ok(()) | Err(TrySendError::Full(())) => Ok(()),
            Err(TrySendError::Closed(())) => (&mut self.sync_task).now_or_never().unwrap_or(Ok(Ok(())))?,
        }
    }
}

async fn keep_synced(file: Arc<File>, path: PathBuf, mut requests: mpsc::Receiver<()>) -> io::Result<()> {
    spawn_blocking(move || sync_parent(&path)).await??;
    while requests.recv().await.is_some() {
        sleep(SYNC_DELAY).await;
        let file = file.clone();
        spawn_blocking(move || files::sync(&file, File::sync_data)).await??;
    }
    Ok(())
}

#[cfg(unix)]
fn free_bytes(path: &Path) -> Option<u64> {
    // Some file systems report no size at all.
    let stats = rustix::fs::statvfs(path.with_file_name(".")).ok().filter(|stats| stats.f_blocks > 0)?;
    let blocks = if rustix::process::geteuid().is_root() { stats.f_bfree } else { stats.f_bavail };
    Some(blocks.saturating_mul(stats.f_frsize))
}

#[cfg(not(unix))]
fn free_bytes(_: &Path) -> Option<u64> {
    None
}

fn file_length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}

/// Removes the line that a process was killed in. No peer has had a confirmation of it.
///
/// An end with a NUL byte stays, to be reported as damage. It stands for lines that the disk has lost.
fn drop_torn_line(path: &Path) -> io::Result<()> {
    if !path.is_file() {
        return Ok(());
    }
    let text = fs::read(path)?;
    match text.iter().rposition(|byte| matches!(byte, b'\n' | 0)) {
        Some(end) if text[end] == 0 => Ok(()),
        Some(end) => disk::truncate(path, end as u64 + 1),
        None => fs::remove_file(path),
    }
}

fn ends_in_newline(path: &Path) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let mut last = [0];
    file.seek(SeekFrom::End(-1))?;
    file.read_exact(&mut last)?;
    Ok(last == *b"\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::Version;

    fn log_in(dir: &Path) -> Log {
        Log::new(dir, "hash")
    }

    fn stored(key: &str, version: u64, value: &[u8]) -> Change {
        let version = Some(Version(version));
        let contents = HeldContents::Value { value: value.to_vec(), publisher: None, sender: None, version };
        Change::Stored(HeldRecord { key: key.into(), expires_in: Duration::from_secs(60), contents })
    }

    fn failure() -> DataWarning {
        not_written(Path::new("snapshot.jsonl"), &io::ErrorKind::StorageFull.into())
    }

    /// Returns the versions of the values that a restart would find.
    fn replay(log: &Log) -> Vec<u64> {
        let mut changes = LatestChanges::default();
        assert_eq!(log.replay(&mut changes), []);
        let values = changes.into_values().filter(|(change, _)| matches!(change, Change::Stored(_)));
        let mut versions: Vec<u64> = values.filter_map(|(change, _)| Some(change.stamp()?.version.0)).collect();
        versions.sort_unstable();
        versions
    }

    #[tokio::test]
    async fn torn_line_costs_only_itself() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut log = log_in(dir.path());
        log.append(stored("a", 1, b"x"), SystemTime::now());
        let first_length = log.length();
        log.append(stored("b", 2, b"x"), SystemTime::now());
        let text = fs::read(&log.path).expect("the file exists");

        for end in 0..text.len() {
            fs::write(&log.path, &text[..end]).expect("the file is writable");
            let mut log = log_in(dir.path());
            let kept = replay(&log);
            assert_eq!(kept.is_empty(), (end as u64) < first_length);
            log.append(stored("c", 3, b"x"), SystemTime::now());
            assert_eq!(replay(&log), [kept, vec![3]].concat());
            // The task keeps the file open until it has had a turn.
            if let Some(Writer { sync_task, .. }) = log.writer {
                sync_task.abort();
                let _ = sync_task.await;
            }
        }
    }

    #[tokio::test]
    async fn older_change_never_replaces_a_newer_value() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut log = log_in(dir.path());
        let dropped = |version| {
            let stamp = Stamp::new(Version(version), b"x");
            Change::Dropped(SavedTombstone {
                key_digest: Digest::new(b"a"),
                stamp,
                was_removed: true,
                expires_in: Duration::ZERO,
            })
        };
        log.append(stored("a", 2, b"x"), SystemTime::now());
        log.rotate();
        log.append(stored("a", 1, b"x"), SystemTime::now());
        log.append(dropped(1), SystemTime::now());
        assert_eq!(replay(&log), [2]);

        log.append(dropped(2), SystemTime::now());
        assert_eq!(replay(&log), [0; 0]);
    }

    #[tokio::test]
    async fn snapshot_after_a_failed_one_retires_only_the_lines_before_it() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut log = log_in(dir.path());
        log.append(stored("a", 1, b"x"), SystemTime::now());
        log.rotate();
        assert_eq!(log.on_snapshot_finished(Err(failure())), Err(failure()));

        log.append(stored("b", 2, b"x"), SystemTime::now());
        let old_log = log.rotate();
        log.append(stored("c", 3, b"x"), SystemTime::now());
        assert_eq!(replay(&log), [1, 2, 3]);
        assert_eq!(log.on_snapshot_finished(retire(&old_log)), Ok(()));
        log.append(stored("d", 4, b"x"), SystemTime::now());
        assert_eq!(replay(&log), [3, 4]);
    }

    #[tokio::test]
    async fn log_is_bounded_even_if_snapshots_fail() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut log = log_in(dir.path());
        let value = vec![b'x'; 60_000];
        for version in 1..300 {
            log.append(stored("a", version, &value), SystemTime::now());
            if log.needs_snapshot() {
                log.rotate();
                let _ = log.on_snapshot_finished(Err(failure()));
            }
        }
        assert!(file_length(&log.path) + file_length(&log.old_path) < 3 * SLACK_BYTES);
    }
}
