//! The directory given by `--data`, which keeps this node's own records and their publication times across restarts.
//!
//! The directory contains these files:
//!
//! - `records.jsonl` is a journal with one line per change. Each change is synced to disk before its command continues,
//!   so the process may be killed at any time. The journal is compacted at every start and whenever most of it is
//!   obsolete. If another program moves or modifies it, it is rewritten from memory.
//!   Each further network has a `records-HASH.jsonl`.
//! - `lock` keeps other processes out.
//! - `identity` holds the private key of the node, and is read by a different module.
//! - `held-*.jsonl`, `dropped-*.jsonl` and `peers-*.jsonl` are described in [`cache`].
//! - `received-*.jsonl` has the changes that `held-*.jsonl` still lacks.

pub mod cache;
mod layout;
mod lock;
pub(crate) mod log;
mod replaced;

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, Metadata},
    io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _},
    iter, mem,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    dht::{Digest, Key, PeerId, Version, field},
    encoding::{MAX_LINE_BYTES, NormalizingReader, UTF8_BOM},
    event::{DataWarning, RecordKind, Warning},
    files::{self, PRIVATE_FILE_MODE, WRITE_TIMEOUT},
    format::describe_io_error,
    time_of_day,
};
use cache::{CacheFile, HeldRecord, SavedPeer, SavedTombstone, remove_if_present};
pub use layout::{Discovery, Network};
use layout::{IDENTITY_FILE, JOURNAL_FILE, LOCK_FILE, Prefix};
pub use lock::LockOwner;
use lock::{DirLock, LockError, LockFn};
use log::Log;
pub use replaced::ReplacedValues;

/// The version of the journal format. Future versions must start with the same header line, with a higher number.
const FORMAT_VERSION: u32 = 1;
/// The journal may always accumulate this many bytes of obsolete lines before it is compacted.
const COMPACTION_SLACK_BYTES: u64 = 1024 * 1024;

/// An error that prevents a data directory from being used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use the data directory {}: {}", path.display(), describe_io_error(source))]
    Io { path: PathBuf, source: io::Error },
    #[error("{} is UTF-16 without a byte order mark; save the file as UTF-8", .0.display())]
    NotUtf8(PathBuf),
    #[error("{}", lock::in_use_message(dir, owner.as_ref()))]
    InUse { dir: PathBuf, owner: Option<LockOwner> },
    #[error("{} was written by a newer version of kadscope; use that version or another data directory", .0.display())]
    NewerVersion(PathBuf),
    #[error("{} was not written by kadscope, and would be overwritten; choose another data directory", .0.display())]
    ForeignLock(PathBuf),
}

/// One line of the journal.
#[derive(Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
enum JournalEntry {
    /// The first line of every journal.
    #[serde(rename = "data")]
    Header {
        version: u32,
        /// A hash of the network that the records belong to. Older journals do not have this field.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        network: Option<String>,
    },
    Put {
        key: Key,
        #[serde(with = "field")]
        value: Vec<u8>,
        /// Older journals do not have this field.
        #[serde(default)]
        version: Version,
        /// The earlier values whose entries were dropped when the journal was compacted.
        #[serde(default, skip_serializing_if = "ReplacedValues::is_empty")]
        replaces: ReplacedValues,
        /// Whether a newer value is known to have been put.
        #[serde(default, skip_serializing_if = "field::is_default")]
        outdated: bool,
    },
    Remove {
        key: Key,
    },
    Provide {
        key: Key,
    },
    Unprovide {
        key: Key,
    },
    /// The value was stored at another peer.
    Published {
        key: Key,
        #[serde(flatten)]
        publication: Publication,
    },
    /// The provider record was sent to another peer.
    Announced {
        key: Key,
        #[serde(flatten)]
        publication: Publication,
    },
}

impl JournalEntry {
    fn for_publication(kind: RecordKind, key: Key, publication: Publication) -> Self {
        match kind {
            RecordKind::Value => Self::Published { key, publication },
            RecordKind::Provider => Self::Announced { key, publication },
        }
    }

    /// Encodes the entry as a line, including its newline.
    fn encode(&self) -> io::Result<Vec<u8>> {
        let mut line = serde_json::to_vec(self)?;
        line.push(b'\n');
        Ok(line)
    }
}

/// When and by whom a record was last sent to other peers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Publication {
    #[serde(rename = "at")]
    unix_seconds: u64,
    /// The peer ID of the node at that time. It can change between runs because of `--identity`.
    #[serde(rename = "by", with = "field")]
    publisher: PeerId,
    /// When the copies of a value expire. Older journals do not have this field.
    #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
    expires: Option<SystemTime>,
}

#[derive(Default, Debug)]
struct SavedRecord {
    /// The value, which is empty for a provider record.
    value: Vec<u8>,
    version: Version,
    publication: Option<Publication>,
    replaced: ReplacedValues,
    is_outdated: bool,
}

/// This node's own records, which are the result of applying all entries of the journal.
#[derive(Default, Debug)]
struct SavedRecords {
    by_key: BTreeMap<(RecordKind, Key), SavedRecord>,
}

impl SavedRecords {
    fn get(&self, kind: RecordKind, key: &Key) -> Option<&SavedRecord> {
        self.by_key.get(&(kind, key.clone()))
    }

    fn apply(&mut self, entry: JournalEntry) {
        match entry {
            JournalEntry::Header { .. } => {}
            JournalEntry::Put { key, value, version, replaces, outdated } => {
                let name = (RecordKind::Value, key);
                let mut record =
                    SavedRecord { value, version, publication: None, replaced: replaces, is_outdated: outdated };
                if let Some(old) = self.by_key.remove(&name) {
                    record.replaced = old.replaced;
                    if old.value == record.value {
                        record.publication = old.publication;
                    } else {
                        record.replaced.insert(Digest::new(&old.value));
                    }
                }
                self.by_key.insert(name, record);
            }
            JournalEntry::Provide { key } => {
                self.by_key.insert((RecordKind::Provider, key), SavedRecord::default());
            }
            JournalEntry::Remove { key } => {
                self.by_key.remove(&(RecordKind::Value, key));
            }
            JournalEntry::Unprovide { key } => {
                self.by_key.remove(&(RecordKind::Provider, key));
            }
            JournalEntry::Published { key, publication } => self.set_publication(RecordKind::Value, key, publication),
            JournalEntry::Announced { key, publication } => {
                self.set_publication(RecordKind::Provider, key, publication);
            }
        }
    }

    fn set_publication(&mut self, kind: RecordKind, key: Key, publication: Publication) {
        if let Some(record) = self.by_key.get_mut(&(kind, key)) {
            record.publication = Some(publication);
        }
    }

    /// Dates the values of an older journal by their publication, or else by the last change to the file.
    fn add_missing_versions(&mut self, modified: SystemTime) {
        let latest = Version::from_time(modified);
        for record in self.by_key.values_mut().filter(|record| !record.version.is_known()) {
            // The time of a publication was rounded down.
            let published = record.publication.map(|at| at.unix_seconds.saturating_add(1).saturating_mul(1_000));
            record.version = published.map_or(latest, |millis| latest.min(Version(millis)));
        }
    }

    /// Returns the entries of the shortest journal that reproduces these records.
    fn to_entries(&self, network: &str) -> impl Iterator<Item = JournalEntry> {
        let entries = self.by_key.iter().flat_map(|((kind, key), record)| {
            let creation = match kind {
                RecordKind::Value => JournalEntry::Put {
                    key: key.clone(),
                    value: record.value.clone(),
                    version: record.version,
                    replaces: record.replaced.clone(),
                    outdated: record.is_outdated,
                },
                RecordKind::Provider => JournalEntry::Provide { key: key.clone() },
            };
            let publication =
                record.publication.map(|publication| JournalEntry::for_publication(*kind, key.clone(), publication));
            iter::once(creation).chain(publication)
        });
        iter::once(JournalEntry::Header { version: FORMAT_VERSION, network: Some(network.to_owned()) }).chain(entries)
    }
}

/// A data directory that is shared between the parts of a node.
pub type SharedDataDir = Arc<Mutex<DataDir>>;

/// An open data directory. No other process can open it at the same time, provided that its file system has locks.
///
/// If a method that changes a record fails, the directory is left as it was.
#[derive(Debug)]
pub struct DataDir {
    dir: PathBuf,
    network: Network,
    /// The hash in the names of the files with peers and their records.
    cache_hash: String,
    journal_path: PathBuf,
    records: SavedRecords,
    journal: JournalFile,
    /// The length above which the journal is compacted.
    compaction_threshold: u64,
    warnings: Vec<Warning>,
    /// Whether the last check failed to rewrite the journal. Consecutive failures are only reported once.
    is_failing: bool,
    /// Whether this run has written its `used-*` file.
    is_marked_as_used: bool,
    lock: DirLock,
}

impl DataDir {
    /// Opens and locks a data directory for one network, creating it if it does not exist.
    ///
    /// If the journal is damaged, its readable lines are used and the original is kept as a backup.
    ///
    /// # Errors
    /// Returns an error if the directory is inaccessible, is in use, or was written by a newer version or another
    /// program. Its files are then left unchanged.
    pub fn open(dir: &Path, owner: &LockOwner, network: Network, discovery: Discovery) -> Result<Self, Error> {
        let lock = lock_dir(dir, owner, files::try_lock)?;
        Self::open_locked(dir, lock, network, discovery)
    }

    fn open_locked(dir: &Path, lock: DirLock, network: Network, discovery: Discovery) -> Result<Self, Error> {
        let io_error = |source| Error::Io { path: dir.to_owned(), source };
        let mut warnings = Vec::new();
        if !lock.is_exclusive {
            warnings.push(Warning::NoLocks { file: display_path(dir) });
        }

        let (path, contents) = select_journal(dir, &network, &mut warnings)?;
        let reopen = || match contents.network {
            Some(_) => JournalFile::reopen(&path, contents.intact_length()?),
            None => None,
        };
        // Without a lock, another node may be appending to the journal, and would lose its changes if it were replaced.
        let journal = if !lock.is_exclusive
            && let Some(journal) = reopen()
        {
            journal
        } else {
            match repair_journal(&path, network.hash(), &contents, &mut warnings) {
                // A full disk must not keep the node from serving what it has.
                Err(error) if error.kind() == ErrorKind::StorageFull => reopen().ok_or(error),
                result => result,
            }
            .map_err(io_error)?
        };

        let cache_hash = network.cache_hash(discovery);
        network.adopt_caches(dir, &cache_hash).map_err(io_error)?;
        let mut data = Self {
            dir: dir.to_owned(),
            network,
            cache_hash,
            journal_path: path,
            records: contents.records,
            compaction_threshold: compaction_threshold(journal.length),
            journal,
            warnings,
            is_failing: false,
            is_marked_as_used: false,
            lock,
        };
        data.warn_if_records_are_elsewhere();
        Ok(data)
    }

    /// Tells the user how to move the records of another network here, if this one has none.
    fn warn_if_records_are_elsewhere(&mut self) {
        let has_held_records = Prefix::WITH_VALUES.iter().any(|prefix| self.cache_path(*prefix).exists());
        if has_held_records || !self.records.by_key.is_empty() {
            return;
        }

        let has_records = |path: &PathBuf| {
            load_journal(path).is_ok_and(|contents| contents.is_some_and(|found| !found.records.by_key.is_empty()))
        };
        let journals = layout::journals(&self.dir).filter(has_records);
        let newest = journals.max_by_key(|path| path.metadata().and_then(|metadata| metadata.modified()).ok());
        let name = newest.as_deref().and_then(Path::file_name).map(|name| name.display().to_string());

        let mut renames = Vec::from_iter(name.map(|name| (name, Prefix::Records.file_name(self.network.hash()))));
        renames.extend(layout::held_renames(&self.dir, &self.cache_hash));
        if !renames.is_empty() {
            self.warnings.push(Warning::Data(DataWarning::OtherNetwork { dir: display_path(&self.dir), renames }));
        }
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
        self.journal_path.clone()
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
        Log::new(self.cache_path(Prefix::Received), self.cache_path(Prefix::ReceivedOld), self.cache_path(Prefix::Held))
    }

    fn cache_path(&self, prefix: Prefix) -> PathBuf {
        self.dir.join(prefix.file_name(&self.cache_hash))
    }

    /// Returns the warnings that have accumulated since the last call.
    pub fn take_warnings(&mut self) -> Vec<Warning> {
        mem::take(&mut self.warnings)
    }

    /// Rewrites the journal if another program has moved or modified it, so that it is there for the next start.
    ///
    /// This should be called periodically.
    pub fn check_journal(&mut self) {
        let result = self.restore_if_changed();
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
        self.records.by_key.iter().map(|((kind, key), record)| (*kind, key, record.value.as_slice()))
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
        self.records.get(RecordKind::Value, key).map(|record| record.replaced.clone()).unwrap_or_default()
    }

    /// Returns `true` if `publisher` has sent a record to other peers, even if its clock was wrong at the time.
    pub fn was_sent(&self, kind: RecordKind, key: &Key, publisher: &PeerId) -> bool {
        self.publication_by(kind, key, publisher).is_some()
    }

    fn publication_by(&self, kind: RecordKind, key: &Key, publisher: &PeerId) -> Option<Publication> {
        self.records.get(kind, key)?.publication.filter(|publication| publication.publisher == *publisher)
    }

    /// Returns the value that this node has put under `key`.
    pub fn value(&self, key: &Key) -> Option<&[u8]> {
        self.records.get(RecordKind::Value, key).map(|record| record.value.as_slice())
    }

    pub fn version(&self, key: &Key) -> Version {
        self.records.get(RecordKind::Value, key).map_or(Version::UNKNOWN, |record| record.version)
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
        self.records.get(RecordKind::Value, key).is_some_and(|record| record.is_outdated)
    }

    /// Records that this node's value must not be published until it is put again.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn mark_outdated(&mut self, key: &Key) -> io::Result<()> {
        let Some(record) = self.records.get(RecordKind::Value, key).filter(|record| !record.is_outdated) else {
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
        if self.records.get(RecordKind::Provider, key).is_some() {
            return Ok(());
        }
        self.append(JournalEntry::Provide { key: key.clone() }, Durability::Synced)
    }

    /// Removes a record, if it exists.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be written.
    pub fn remove(&mut self, kind: RecordKind, key: &Key) -> io::Result<()> {
        if self.records.get(kind, key).is_none() {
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
        if self.records.get(kind, key).is_none() {
            return Ok(());
        }

        let unix_seconds = time_of_day::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let entry = JournalEntry::for_publication(kind, key.clone(), Publication { unix_seconds, publisher, expires });
        self.append(entry, Durability::Buffered)
    }

    /// Writes an entry to the journal, and then applies it to the records in memory.
    fn append(&mut self, entry: JournalEntry, durability: Durability) -> io::Result<()> {
        self.restore_if_changed()?;
        if self.journal.length > self.compaction_threshold {
            self.rewrite_journal()?;
        }

        // Runs with and without mDNS share the journal, so another file must show which of them changed it last.
        if matches!(durability, Durability::Synced) && !self.is_marked_as_used {
            let header = cache::header_line(time_of_day::now())?;
            files::replace(&self.cache_path(Prefix::Used), header.as_bytes(), PRIVATE_FILE_MODE)?;
            self.is_marked_as_used = true;
        }
        self.journal.append(&entry, durability)?;
        self.records.apply(entry);
        Ok(())
    }

    /// Rewrites the journal if another program has moved, deleted or modified it, for example to rotate logs.
    fn restore_if_changed(&mut self) -> io::Result<()> {
        let path = self.journal_path();
        let on_disk = fs::metadata(&path).ok();
        if on_disk.as_ref().is_some_and(|metadata| self.journal.matches(metadata)) {
            return Ok(());
        }

        if !self.lock.is_exclusive
            && let Ok(Some(contents)) = File::open(&path).and_then(read_journal)
            && let Some(length) = contents.intact_length()
        {
            return self.merge_shared_journal(contents.records, length);
        }

        let has_contents = on_disk.is_some_and(|metadata| metadata.len() > 0);
        let backup = if has_contents { Some(back_up(&path, "replaced")?) } else { None };
        self.rewrite_journal()?;

        let warning = DataWarning::Replaced { file: display_path(&path), aside: backup.as_deref().map(display_path) };
        self.warnings.push(Warning::Data(warning));
        Ok(())
    }

    /// Adopts the records of another node that shares the directory, so that neither node drops those of the other.
    fn merge_shared_journal(&mut self, on_disk: SavedRecords, length: u64) -> io::Result<()> {
        let has_our_records = self.records.by_key.keys().all(|key| on_disk.by_key.contains_key(key));
        self.records.by_key.extend(on_disk.by_key);

        if has_our_records && let Some(journal) = JournalFile::reopen(&self.journal_path(), length) {
            self.journal = journal;
            return Ok(());
        }
        self.rewrite_journal()
    }

    fn rewrite_journal(&mut self) -> io::Result<()> {
        self.journal =
            JournalFile::create(&self.journal_path, self.network.hash(), &self.records, Some(&mut self.journal.file))?;
        self.compaction_threshold = compaction_threshold(self.journal.length);
        Ok(())
    }
}

fn lock_dir(dir: &Path, owner: &LockOwner, lock_file: LockFn) -> Result<DirLock, Error> {
    let io_error = |source| Error::Io { path: dir.to_owned(), source };
    let path = dir.join(LOCK_FILE);
    if lock::has_other_contents(&path) && layout::journals(dir).next().is_none() {
        return Err(Error::ForeignLock(path));
    }

    create_private_dir(dir).map_err(io_error)?;
    DirLock::acquire(&path, owner, lock_file).map_err(|error| match error {
        LockError::Held(owner) => Error::InUse { dir: dir.to_owned(), owner },
        LockError::Io(source) => io_error(source),
    })
}

/// Returns the path and the contents of a network's journal. A hash in a name outranks the one in the header, so that
/// renaming a file moves its records.
fn select_journal(
    dir: &Path,
    network: &Network,
    warnings: &mut Vec<Warning>,
) -> Result<(PathBuf, JournalContents), Error> {
    let own_path = dir.join(Prefix::Records.file_name(network.hash()));
    if let Some(contents) = load_journal(&own_path)? {
        return Ok((own_path, contents));
    }

    let path = dir.join(JOURNAL_FILE);
    let Some(contents) = load_journal(&path)? else {
        warn_if_rotated(dir, &own_path, warnings);
        warn_if_rotated(dir, &path, warnings);
        return Ok((path, JournalContents::default()));
    };
    let last_saved = || layout::caches_newest_first(dir).into_iter().next().map(|(_, hash)| hash);
    let Some(other) = contents.network.clone().or_else(last_saved).filter(|hash| !network.has_hash(hash)) else {
        return Ok((path, contents));
    };

    // This run will save files that are newer, so the journal must remember its network by itself.
    if contents.network.is_none() {
        repair_journal(&path, &other, &contents, warnings)
            .map_err(|source| Error::Io { path: dir.to_owned(), source })?;
    }
    warn_if_rotated(dir, &own_path, warnings);
    Ok((own_path, JournalContents::default()))
}

/// Reads a journal. Returns `None` if it does not exist.
fn load_journal(path: &Path) -> Result<Option<JournalContents>, Error> {
    match File::open(path).and_then(read_journal) {
        Ok(Some(contents)) => Ok(Some(contents)),
        Ok(None) => Err(Error::NewerVersion(path.to_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) if source.kind() == ErrorKind::InvalidData => Err(Error::NotUtf8(path.to_owned())),
        Err(source) => Err(Error::Io { path: path.parent().unwrap_or(path).to_owned(), source }),
    }
}

/// Replaces a journal with its readable contents, and keeps the original if it is damaged.
fn repair_journal(
    path: &Path,
    network: &str,
    contents: &JournalContents,
    warnings: &mut Vec<Warning>,
) -> io::Result<JournalFile> {
    if let Some(line) = contents.first_damaged_line {
        let aside = display_path(&back_up(path, "damaged")?);
        warnings.push(Warning::Data(DataWarning::Damaged { file: display_path(path), line, aside }));
    }
    JournalFile::create(path, network, &contents.records, None)
}

/// Warns if a file looks like a missing journal after log rotation has renamed it.
fn warn_if_rotated(dir: &Path, journal: &Path, warnings: &mut Vec<Warning>) {
    let name = journal.file_name().unwrap_or_default().display().to_string();
    if let Some(found) = layout::file_names(dir).filter(|other| other.starts_with(&name)).min() {
        warnings.push(Warning::Data(DataWarning::Missing { file: display_path(journal), found }));
    }
}

/// Whether a write waits until it has reached the disk.
#[derive(Clone, Copy)]
enum Durability {
    Synced,
    Buffered,
}

/// The journal, open for appending.
#[derive(Debug)]
struct JournalFile {
    file: File,
    /// The length that the file has unless another program has modified it.
    length: u64,
}

impl JournalFile {
    /// Opens an existing journal, provided that its length is that of the text that was read from it.
    ///
    /// The two differ if an editor has saved the file in a different encoding.
    fn reopen(path: &Path, length: u64) -> Option<Self> {
        let file = files::open_append(path, PRIVATE_FILE_MODE, WRITE_TIMEOUT).ok()?;
        (file.metadata().ok()?.len() == length).then_some(Self { file, length })
    }

    /// Atomically replaces the journal with a compact one. `old_file` is the handle of the old journal, if it is open.
    fn create(path: &Path, network: &str, records: &SavedRecords, old_file: Option<&mut File>) -> io::Result<Self> {
        // A process that was killed in this function may have left the temporary file behind.
        let next_path = path.with_extension("next");
        remove_if_present(&next_path)?;

        let mut contents = Vec::new();
        for entry in records.to_entries(network) {
            contents.extend(entry.encode()?);
        }

        let mut file = files::open_append(&next_path, PRIVATE_FILE_MODE, WRITE_TIMEOUT)?;
        if let Err(error) = file.write_all(&contents).and_then(|()| files::sync(&file, File::sync_all)) {
            // The disk may be full, so the space is released.
            let _ = fs::remove_file(&next_path);
            return Err(error);
        }

        let mut rename_result = fs::rename(&next_path, path);
        // On some file systems, Windows cannot replace a file that is open. Overwriting the old handle closes it.
        if cfg!(windows)
            && rename_result.is_err()
            && let Some(old_file) = old_file
        {
            *old_file = file.try_clone()?;
            rename_result = fs::rename(&next_path, path);
            *old_file = files::open_append(path, PRIVATE_FILE_MODE, WRITE_TIMEOUT)?;
        }
        rename_result?;

        sync_parent(path)?;
        Ok(Self { file, length: contents.len() as u64 })
    }

    fn append(&mut self, entry: &JournalEntry, durability: Durability) -> io::Result<()> {
        let line = entry.encode()?;
        let result = self.file.write_all(&line).and_then(|()| match durability {
            Durability::Synced => files::sync(&self.file, File::sync_data),
            Durability::Buffered => Ok(()),
        });

        if let Err(error) = result {
            // Otherwise the next line would be appended to a fragment of this one.
            self.file.set_len(self.length)?;
            return Err(error);
        }
        self.length += line.len() as u64;
        Ok(())
    }

    /// Returns `true` if `on_disk` describes this same file, with the expected length.
    fn matches(&self, on_disk: &Metadata) -> bool {
        on_disk.len() == self.length
            && self.file.metadata().is_ok_and(|metadata| files::file_id(&metadata) == files::file_id(on_disk))
    }
}

/// The result of reading a journal.
#[derive(Default)]
struct JournalContents {
    network: Option<String>,
    records: SavedRecords,
    first_damaged_line: Option<u64>,
    /// The number of bytes read, or `None` if the last line is incomplete.
    length: Option<u64>,
}

impl JournalContents {
    /// Returns the length of the journal if it is undamaged, so that further lines can be appended to it.
    fn intact_length(&self) -> Option<u64> {
        if self.first_damaged_line.is_some() { None } else { self.length }
    }
}

/// Reads a journal, skipping damaged lines. Returns `None` if it was written in a newer version of the format.
fn read_journal(file: File) -> io::Result<Option<JournalContents>> {
    let metadata = file.metadata()?;
    let modified = metadata.modified().unwrap_or_else(|_| time_of_day::now());
    // An editor may have saved the file in a different encoding.
    let mut reader = BufReader::new(NormalizingReader::new(file));
    let mut contents = JournalContents::default();
    let mut length = 0;
    let mut has_newline = true;
    let mut first_altered_line = None;
    let mut line = Vec::new();

    for line_number in 1..=u64::MAX {
        let is_first_line = line_number == 1;
        line.clear();
        let bytes_read = reader.by_ref().take(MAX_LINE_BYTES as u64).read_until(b'\n', &mut line)?;
        if bytes_read == 0 {
            // Even a journal without records has a header.
            if is_first_line {
                contents.first_damaged_line = Some(line_number);
            }
            break;
        }
        length += bytes_read as u64;
        has_newline = line.ends_with(b"\n");
        if str::from_utf8(&line).is_ok_and(|text| text.contains(char::REPLACEMENT_CHARACTER)) {
            first_altered_line.get_or_insert(line_number);
        }

        match serde_json::from_slice(line.strip_prefix(UTF8_BOM).unwrap_or(&line)) {
            Ok(JournalEntry::Header { version, .. }) if version > FORMAT_VERSION => return Ok(None),
            Ok(JournalEntry::Header { network, .. }) => contents.network = contents.network.or(network),
            Ok(entry) => {
                if is_first_line {
                    contents.first_damaged_line = Some(line_number);
                }
                contents.records.apply(entry);
            }
            // The process was killed while writing this last line, so no command has reported the change as done.
            Err(_) if !is_first_line && !has_newline && reader.fill_buf()?.is_empty() => {}
            Err(_) => {
                contents.first_damaged_line.get_or_insert(line_number);
            }
        }
    }

    // The decoder replaces invalid UTF-16, so the original must be kept.
    if length != metadata.len() {
        contents.first_damaged_line = contents.first_damaged_line.or(first_altered_line);
    }
    contents.records.add_missing_versions(modified);
    contents.length = has_newline.then_some(length);
    Ok(Some(contents))
}

/// Returns the length above which a journal is compacted, given its length after the last compaction.
fn compaction_threshold(compacted_length: u64) -> u64 {
    2 * compacted_length + COMPACTION_SLACK_BYTES
}

/// Creates a directory that only its owner can access, unless it already exists.
fn create_private_dir(dir: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(dir)
}

/// Makes the creation or renaming of `path` durable, if the file system supports syncing directories.
#[cfg(unix)]
fn sync_parent(path: &Path) -> io::Result<()> {
    match files::sync(&File::open(path.with_file_name("."))?, File::sync_all) {
        // On macOS, this error has no `ErrorKind`.
        Err(error) if rustix::io::Errno::from_io_error(&error) == Some(rustix::io::Errno::NOTSUP) => Ok(()),
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        result => result,
    }
}

#[cfg(not(unix))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
fn sync_parent(_path: &Path) -> io::Result<()> {
    Ok(())
}

/// Preserves `NAME.jsonl` as `NAME.REASON-N.jsonl` before it is replaced, and returns that path.
fn back_up(path: &Path, reason: &str) -> io::Result<PathBuf> {
    let backup = (1..u32::MAX)
        .map(|number| path.with_extension(format!("{reason}-{number}.jsonl")))
        .find(|path| !path.exists())
        .expect("a directory has fewer than 2^32 files");

    // Not all file systems support hard links.
    if fs::hard_link(path, &backup).is_err() {
        fs::copy(path, &backup)?;
    }
    Ok(backup)
}

fn display_path(path: &Path) -> String {
    path.display().to_string()
}

#[cfg(test)]
mod tests;
