//! The directory given by `--data`, which keeps this node's own records and their publication times across restarts.
//!
//! The directory contains these files:
//!
//! - `records.jsonl` is the journal of those records. Each further network has a `records-HASH.jsonl`.
//! - `lock` keeps other processes out.
//! - `identity` holds the private key of the node, and is read by a different module.
//! - `held-*.jsonl`, `dropped-*.jsonl` and `peers-*.jsonl` are described in [`cache`].
//! - `received-*.jsonl` has the changes that `held-*.jsonl` still lacks.
//! - `used-*.jsonl` shows how the directory has joined its network, and has each `--peer` that has responded.
//! - `home-*.jsonl` has the local network that it belongs to, and `named-*.jsonl` the peers that a start last named.

pub mod cache;
mod disk;
mod journal;
mod layout;
mod lock;
pub(crate) mod log;
mod membership;
mod records;
mod replaced;

use std::{
    io, mem,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;

use crate::{
    dht::{Key, Multiaddr, PeerId, Version},
    event::{DataWarning, RecordKind, Warning},
    files,
    format::describe_io_error,
    time_of_day,
};
use cache::{CacheFile, HeldRecord, SavedPeer, SavedTombstone};
use disk::{Durability, display_path};
use journal::Journal;
pub use layout::{Discovery, Network};
use layout::{IDENTITY_FILE, JOURNAL_FILE, LOCK_FILE, Prefix};
use lock::DirLock;
pub use lock::LockOwner;
use log::Log;
pub use membership::{LockedDir, Refusal, Start};
use records::{JournalEntry, Publication};
pub use replaced::ReplacedValues;

/// An error that prevents a data directory from being used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use the data directory {}: {}", path.display(), describe_io_error(source))]
    Io { path: PathBuf, source: io::Error },
    #[error(
        "cannot use the data directory {}: {}: {}",
        path.parent().unwrap_or(path).display(),
        path.file_name().unwrap_or_default().display(),
        files::describe_access_error(path, source, "take over the data directory with `chown -R`")
    )]
    File { path: PathBuf, source: io::Error },
    #[error("{} is UTF-16 without a byte order mark; save the file as UTF-8", .0.display())]
    NotUtf8(PathBuf),
    #[error("{}", lock::in_use_message(dir, owner.as_ref()))]
    InUse { dir: PathBuf, owner: Option<LockOwner> },
    #[error("{} was written by a newer version of kadscope; use that version or another data directory", .0.display())]
    NewerVersion(PathBuf),
    #[error("{} was not written by kadscope, and would be overwritten; choose another data directory", .0.display())]
    ForeignLock(PathBuf),
    #[error(transparent)]
    OtherNetwork(#[from] Refusal),
}

/// A data directory that is shared between the parts of a node.
pub type SharedDataDir = Arc<Mutex<DataDir>>;

/// An open data directory. No other process can open it at the same time, provided that its file system has locks.
///
/// If a method that changes a record fails, the directory is left as it was.
#[derive(Debug)]
pub struct DataDir {
    dir: PathBuf,
    /// The hash in the names of the files with peers and their records.
    cache_hash: String,
    journal: Journal,
    warnings: Vec<Warning>,
    /// Whether the last check failed to rewrite the journal. Consecutive failures are only reported once.
    is_failing: bool,
    /// Whether this run has written its `used-*` file.
    is_marked_as_used: bool,
    /// Each `--peer` that has responded, with the address from that option first.
    named_peers: Vec<SavedPeer>,
    _lock: DirLock,
}

impl DataDir {
    /// Opens a locked directory. If the journal is damaged, its readable lines are used and the original is kept.
    ///
    /// # Errors
    /// Returns an error if the directory is inaccessible, or was written by a newer version.
    pub fn open(locked: LockedDir, discovery: Discovery) -> Result<Self, Error> {
        let LockedDir { dir, network, lock } = locked;
        let mut warnings = Vec::new();
        if !lock.is_exclusive {
            warnings.push(Warning::NoLocks { file: display_path(&dir) });
        }

        let journal = Journal::open(&dir, &network, !lock.is_exclusive, &mut warnings)?;
        let cache_hash = network.cache_hash(discovery);
        membership::keep_discoveries(&dir, &network);
        network.adopt_caches(&dir, &cache_hash).map_err(|source| Error::Io { path: dir.clone(), source })?;

        warnings.extend(membership::find_unused_values(&dir, &network, discovery).map(Warning::Data));
        let has_held_records = Prefix::WITH_VALUES.iter().any(|prefix| prefix.path(&dir, &cache_hash).exists());
        if !has_held_records && journal.records().by_key.is_empty() {
            warnings.extend(membership::find_other_network(&dir, &network, &cache_hash).map(Warning::Data));
        }
        Ok(Self {
            named_peers: membership::read_named_peers(&dir, &cache_hash),
            dir,
            cache_hash,
            journal,
            warnings,
            is_failing: false,
            is_marked_as_used: false,
            _lock: lock,
        })
    }

    /// Returns whether `path` leads to one of the files that a node keeps in the data directory `dir`.
    pub fn uses_file(dir: &Path, path: &Path) -> bool {
        let is_backup = |name: &str| name.contains(".damaged-") || name.contains(".replaced-");
        let target = files::canonical_path(path);
        let name = target.as_deref().and_then(Path::file_name).map(|name| name.display().to_string());
        let hashed = name
            .into_iter()
            .chain(layout::file_names(dir))
            .filter(|name| Prefix::parse(name).is_some() || is_backup(name));
        let mut names =
            [IDENTITY_FILE, LOCK_FILE, JOURNAL_FILE, "records.next"].map(str::to_owned).into_iter().chain(hashed);
        names.any(|name| files::is_same_regular_file(path, &dir.join(name)))
    }

    /// Returns whether `path` is one of the files of any data directory that has been used.
    pub fn is_data_file(path: &Path) -> bool {
        let target = files::canonical_path(path);
        let dir = target.as_deref().and_then(Path::parent);
        dir.is_some_and(|dir| {
            dir.join(LOCK_FILE).is_file() && layout::journals(dir).next().is_some() && Self::uses_file(dir, path)
        })
    }

    /// Returns the path of the node's private key.
    pub fn identity_path(&self) -> PathBuf {
        self.dir.join(IDENTITY_FILE)
    }

    /// Returns the path of the journal.
    pub fn journal_path(&self) -> PathBuf {
        self.journal.path().to_owned()
    }

    /// Returns the file with the records that the node holds for other peers.
    pub fn held_records_file(&self) -> CacheFile<HeldRecord> {
        CacheFile::new(self.cache_path(Prefix::Held))
    }

    pub fn tombstones_file(&self) -> CacheFile<SavedTombstone> {
        CacheFile::new(self.cache_path(Prefix::Dropped))
    }

    pub fn peers_file(&self) -> CacheFile<SavedPeer> {
        CacheFile::new(self.cache_path(Prefix::Peers))
    }

    pub(crate) fn received_log(&self) -> Log {
        Log::new(&self.dir, &self.cache_hash)
    }

    fn cache_path(&self, prefix: Prefix) -> PathBuf {
        prefix.path(&self.dir, &self.cache_hash)
    }

    /// Remembers that a `--peer` has responded. `resolved` is where its DNS name has led, if it has one.
    pub(crate) fn remember_peer(&mut self, peer: PeerId, address: &Multiaddr, resolved: Option<&Multiaddr>) {
        if self.named_peers.iter().any(|named| named.addresses.first() == Some(address)) {
            return;
        }
        self.named_peers.push(SavedPeer { peer, addresses: [address].into_iter().chain(resolved).cloned().collect() });
        self.is_marked_as_used = false;
        if let Err(error) = self.mark_as_used() {
            self.warnings.push(Warning::Data(cache::not_written(&self.cache_path(Prefix::Used), &error)));
        }
    }

    /// Returns the entries of [`Self::save_homes`].
    pub(crate) fn read_homes(&mut self) -> Vec<String> {
        let mut entries = Vec::new();
        let result = CacheFile::new(self.cache_path(Prefix::Home)).read(|entry, _| entries.push(entry));
        self.warnings.extend(result.err().map(Warning::Data));
        entries
    }

    /// Remembers the local networks that the directory belongs to.
    pub(crate) fn save_homes(&mut self, entries: &[String]) {
        let path = self.cache_path(Prefix::Home);
        if let Err(error) = self.mark_as_used().and_then(|()| membership::write_list(&path, entries)) {
            self.warnings.push(Warning::Data(cache::not_written(&path, &error)));
        }
    }

    /// Runs with and without mDNS share the journal, so another file must show which of them it belongs to.
    fn mark_as_used(&mut self) -> io::Result<()> {
        if !self.is_marked_as_used {
            membership::write_list(&self.cache_path(Prefix::Used), &self.named_peers)?;
            self.is_marked_as_used = true;
        }
        Ok(())
    }

    /// Returns the warnings that have accumulated since the last call.
    pub fn take_warnings(&mut self) -> Vec<Warning> {
        mem::take(&mut self.warnings)
    }

    /// Rewrites the journal if another program has moved or modified it, so that it is there for the next start.
    ///
    /// This should be called periodically.
    pub fn check_journal(&mut self) {
        let result = self.restore_journal();
        if let Err(error) = &result
            && !self.is_failing
        {
            let warning =
                DataWarning::NotWritten { file: display_path(&self.journal_path()), reason: describe_io_error(error) };
            self.warnings.push(Warning::Data(warning));
        }
        self.is_failing = result.is_err();
    }

    /// Returns the kind, key and value of every record. The value of a provider record is empty.
    pub fn records(&self) -> impl Iterator<Item = (RecordKind, &Key, &[u8])> {
        self.journal.records().by_key.iter().map(|((kind, key), record)| (*kind, key, record.value.as_slice()))
    }

    /// Returns when `publisher` last sent a record to other peers. A time in the future must be wrong, and is ignored.
    pub fn last_sent(&self, kind: RecordKind, key: &Key, publisher: &PeerId) -> Option<SystemTime> {
        let publication = self.publication_by(kind, key, publisher)?;
        let time = UNIX_EPOCH.checked_add(Duration::from_secs(publication.unix_seconds))?;
        (time <= time_of_day::now()).then_some(time)
    }

    /// Returns when the copies that `publisher` last sent expire. If that was not saved, they are assumed to have `ttl`.
    pub fn published_expiry(&self, key: &Key, publisher: &PeerId, ttl: Duration) -> Option<SystemTime> {
        let sent_at = self.last_sent(RecordKind::Value, key, publisher)?;
        self.publication_by(RecordKind::Value, key, publisher)?.expires.or_else(|| sent_at.checked_add(ttl))
    }

    /// Returns the earlier values of a key that could be mistaken for newer ones.
    pub fn replaced_values(&self, key: &Key) -> ReplacedValues {
        self.journal.records().get(RecordKind::Value, key).map_or_default(|record| record.replaced.clone())
    }

    /// Returns `true` if `publisher` has sent a record to other peers, even if its clock was wrong at the time.
    pub fn was_sent(&self, kind: RecordKind, key: &Key, publisher: &PeerId) -> bool {
        self.publication_by(kind, key, publisher).is_some()
    }

    fn publication_by(&self, kind: RecordKind, key: &Key, publisher: &PeerId) -> Option<Publication> {
        self.journal.records().get(kind, key)?.publication.filter(|publication| publication.publisher == *publisher)
    }

    /// Returns the value that this node has put under `key`.
    pub fn value(&self, key: &Key) -> Option<&[u8]> {
        self.journal.records().get(RecordKind::Value, key).map(|record| record.value.as_slice())
    }

    pub fn version(&self, key: &Key) -> Version {
        self.journal.records().get(RecordKind::Value, key).map_or(Version::UNKNOWN, |record| record.version)
    }

    /// Persists a value that this node has put.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn put(&mut self, key: &Key, value: &[u8], version: Version) -> io::Result<()> {
        let is_same_value = self.value(key) == Some(value) && !self.is_outdated(key);
        if is_same_value && self.version(key) == version {
            return Ok(());
        }
        // Peers can raise a version, and must not be able to make this node wait for the disk.
        let durability = if is_same_value { Durability::Buffered } else { Durability::Synced };
        let replaces = ReplacedValues::default();
        let entry = JournalEntry::Put { key: key.clone(), value: value.to_owned(), version, replaces, outdated: false };
        self.append(entry, durability)
    }

    pub fn is_outdated(&self, key: &Key) -> bool {
        self.journal.records().get(RecordKind::Value, key).is_some_and(|record| record.is_outdated)
    }

    /// Records that this node's value must not be published until it is put again.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn mark_outdated(&mut self, key: &Key) -> io::Result<()> {
        let Some(record) = self.journal.records().get(RecordKind::Value, key).filter(|record| !record.is_outdated)
        else {
            return Ok(());
        };
        // An older release would take a new kind of entry for damage, but it skips a new field.
        let entry = JournalEntry::Put {
            key: key.clone(),
            value: record.value.clone(),
            version: record.version,
            replaces: ReplacedValues::default(),
            outdated: true,
        };
        self.append(entry, Durability::Buffered)
    }

    /// Persists that this node provides `key`.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn provide(&mut self, key: &Key) -> io::Result<()> {
        if self.journal.records().get(RecordKind::Provider, key).is_some() {
            return Ok(());
        }
        self.append(JournalEntry::Provide { key: key.clone() }, Durability::Synced)
    }

    /// Removes a record, if it exists.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn remove(&mut self, kind: RecordKind, key: &Key) -> io::Result<()> {
        if self.journal.records().get(kind, key).is_none() {
            return Ok(());
        }

        let entry = match kind {
            RecordKind::Value => JournalEntry::Remove { key: key.clone() },
            RecordKind::Provider => JournalEntry::Unprovide { key: key.clone() },
        };
        self.append(entry, Durability::Synced)
    }

    /// Records that `publisher` has just sent a record to other peers, where a value lasts until `expires`.
    ///
    /// This does not wait for the disk. If the entry is lost, the record is merely sent once more.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn mark_sent(
        &mut self,
        kind: RecordKind,
        key: &Key,
        publisher: PeerId,
        expires: Option<SystemTime>,
    ) -> io::Result<()> {
        if self.journal.records().get(kind, key).is_none() {
            return Ok(());
        }

        let unix_seconds = time_of_day::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let entry = JournalEntry::for_publication(kind, key.clone(), Publication { unix_seconds, publisher, expires });
        self.append(entry, Durability::Buffered)
    }

    fn append(&mut self, entry: JournalEntry, durability: Durability) -> io::Result<()> {
        self.restore_journal()?;
        if durability == Durability::Synced {
            self.mark_as_used()?;
        }
        self.journal.append(entry, durability)
    }

    fn restore_journal(&mut self) -> io::Result<()> {
        self.warnings.extend(self.journal.restore_if_changed()?);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
