//! The folder of `--data`: what this node publishes, and when it last did, across restarts.
//!
//! `records.jsonl` has one line per change. A line is written and synced before its command goes on, so the process
//! may be killed at any moment. A shorter file replaces it at each start, and when most of it is outdated. If another
//! program moves or changes the file meanwhile, it is written anew. `lock` keeps other processes out. `identity` has the
//! node's private key, and is read elsewhere.

mod lock;

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, Metadata},
    io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    dht::{CopyKind, DataWarning, Key, PeerId, Warning, field, system},
    files::{self, PRIVATE, WRITE_TIMEOUT},
    text::{CleanReader, MARK, MAX_LINE},
    time_of_day,
};
use lock::Lock;
pub use lock::User;

/// The version of the format. Later versions begin with the same line, and a higher number.
const VERSION: u32 = 1;
const RECORDS: &str = "records.jsonl";
/// The next `records.jsonl`, until it is complete.
const NEXT: &str = "records.next";
/// Bytes of outdated lines that are not worth a new file.
const SLACK: u64 = 1024 * 1024;

/// Why a folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use the data folder {}: {}", path.display(), system(source))]
    Unusable { path: PathBuf, source: io::Error },
    #[error("{}", lock::in_use(folder, user.as_ref()))]
    InUse { folder: PathBuf, user: Option<User> },
    #[error("{} was written by a later version of kadscope. Use that version, or another data folder", .0.display())]
    Later(PathBuf),
    #[error(
        "the data folder {} has {count} records of this node, more than --max-records {most} allows. Start with a \
         larger number", path.display()
    )]
    TooMany { path: PathBuf, count: usize, most: usize },
}

/// A line of the file.
#[derive(Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
enum Line {
    /// The first line.
    Data {
        version: u32,
    },
    Put {
        key: Key,
        #[serde(with = "field")]
        value: Vec<u8>,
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
        sent: Sent,
    },
    /// The provider record was sent to another peer.
    Announced {
        key: Key,
        #[serde(flatten)]
        sent: Sent,
    },
}

/// When a record was last sent to other peers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Sent {
    /// In seconds since 1970.
    at: u64,
    /// The publisher. `--identity` can change it.
    #[serde(with = "field")]
    by: PeerId,
}

impl Sent {
    fn line(self, kind: CopyKind, key: Key) -> Line {
        match kind {
            CopyKind::Value => Line::Published { key, sent: self },
            CopyKind::Provider => Line::Announced { key, sent: self },
        }
    }
}

#[derive(Default, Debug)]
struct Record {
    /// Empty for a provider record.
    value: Vec<u8>,
    sent: Option<Sent>,
}

/// This node's own records, by what they are and their keys.
#[derive(Default, Debug)]
struct Records(BTreeMap<(CopyKind, Key), Record>);

impl Records {
    fn apply(&mut self, line: Line) {
        match line {
            Line::Data { .. } => {}
            Line::Put { key, value } => _ = self.0.insert((CopyKind::Value, key), Record { value, sent: None }),
            Line::Provide { key } => _ = self.0.insert((CopyKind::Provider, key), Record::default()),
            Line::Remove { key } => _ = self.0.remove(&(CopyKind::Value, key)),
            Line::Unprovide { key } => _ = self.0.remove(&(CopyKind::Provider, key)),
            Line::Published { key, sent } => self.sent(&(CopyKind::Value, key), sent),
            Line::Announced { key, sent } => self.sent(&(CopyKind::Provider, key), sent),
        }
    }

    fn sent(&mut self, record: &(CopyKind, Key), sent: Sent) {
        if let Some(record) = self.0.get_mut(record) {
            record.sent = Some(sent);
        }
    }

    /// Returns the lines of a new file.
    fn lines(&self) -> impl Iterator<Item = Line> {
        let lines = self.0.iter().flat_map(|((kind, key), Record { value, sent })| {
            let record = match kind {
                CopyKind::Value => Line::Put { key: key.clone(), value: value.clone() },
                CopyKind::Provider => Line::Provide { key: key.clone() },
            };
            [record].into_iter().chain(sent.map(|sent| sent.line(*kind, key.clone())))
        });
        [Line::Data { version: VERSION }].into_iter().chain(lines)
    }
}

/// The folder, as the parts of a node share it.
pub type SharedData = Arc<Mutex<Data>>;

/// The open folder. No other process can open it meanwhile, if its disk has locks.
#[derive(Debug)]
pub struct Data {
    folder: PathBuf,
    records: Records,
    file: File,
    length: u64,
    /// The length at which the file is replaced.
    most: u64,
    warnings: Vec<Warning>,
    /// Whether the last look at the file found that it cannot be written.
    is_failing: bool,
    lock: Lock,
}

/// What a file contains.
#[derive(Default)]
struct Found {
    records: Records,
    /// The first damaged line.
    damage: Option<u64>,
    /// Bytes of its lines, if all of them are whole.
    length: Option<u64>,
}

impl Data {
    /// Opens a folder for this process, and creates it if it does not exist. A damaged file is set aside; its readable
    /// lines are used.
    ///
    /// # Errors
    /// Returns why the folder cannot be used. Its files are then unchanged.
    pub fn open(folder: &Path, user: &User) -> Result<Self, Error> {
        Self::open_locked(folder, user, files::lock)
    }

    fn open_locked(folder: &Path, user: &User, lock: fn(&File) -> io::Result<bool>) -> Result<Self, Error> {
        let unusable = |source| Error::Unusable { path: folder.to_owned(), source };
        create(folder).map_err(unusable)?;
        let lock = lock::lock(&folder.join("lock"), user, lock)
            .map_err(unusable)?
            .map_err(|user| Error::InUse { folder: folder.to_owned(), user })?;
        let path = folder.join(RECORDS);
        let mut warnings = Vec::new();
        if !lock.is_exclusive {
            warnings.push(Warning::NoLocks { file: folder.display().to_string() });
        }
        let found = match File::open(&path) {
            Ok(file) => read(file).map_err(unusable)?.ok_or(Error::Later(path.clone()))?,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                warnings.extend(
                    moved(folder).map(|found| Warning::Data(DataWarning::Missing { file: text(&path), found })),
                );
                Found::default()
            }
            Err(error) => return Err(unusable(error)),
        };
        if let Some(line) = found.damage {
            let aside = text(&set_aside(folder, "damaged").map_err(unusable)?);
            warnings.push(Warning::Data(DataWarning::Damaged { file: text(&path), line, aside }));
        }
        // Without a lock, another node may be writing to the file: replaced, it would lose what follows.
        let kept = found
            .length
            .filter(|_| !lock.is_exclusive && found.damage.is_none())
            .and_then(|length| reopen(&path, length));
        let (file, length) = kept.map_or_else(|| write(folder, &found.records, None), Ok).map_err(unusable)?;
        let (folder, records, most) = (folder.to_owned(), found.records, most(length));
        Ok(Self { folder, records, file, length, most, warnings, is_failing: false, lock })
    }

    /// Returns the path of the node's private key.
    pub fn identity(&self) -> PathBuf {
        self.folder.join("identity")
    }

    /// Returns the path of the file with the records.
    pub fn file(&self) -> PathBuf {
        self.folder.join(RECORDS)
    }

    /// Checks that a node can keep all records.
    ///
    /// # Errors
    /// Returns an error if there are more than `most` values, or keys that this node provides.
    pub fn check_room(&self, most: usize) -> Result<(), Error> {
        let count = |kind| self.records.0.keys().filter(|(of, _)| *of == kind).count();
        let count = count(CopyKind::Value).max(count(CopyKind::Provider));
        if count > most { Err(Error::TooMany { path: self.folder.clone(), count, most }) } else { Ok(()) }
    }

    /// Returns what was wrong with the folder since the last call.
    pub fn take_warnings(&mut self) -> Vec<Warning> {
        std::mem::take(&mut self.warnings)
    }

    /// Looks whether the file is still there as it was written, and writes it anew if not: the next start needs it. Call
    /// this from time to time.
    pub fn check(&mut self) {
        match self.mend() {
            Ok(()) => self.is_failing = false,
            Err(error) if !self.is_failing => {
                self.is_failing = true;
                self.warnings
                    .push(Warning::Data(DataWarning::NotWritten { file: text(&self.file()), reason: system(&error) }));
            }
            Err(_) => {}
        }
    }

    /// Returns the own records: what they are, their keys, and their values, which provider records do not have.
    pub fn records(&self) -> impl Iterator<Item = (CopyKind, &Key, &[u8])> {
        self.records.0.iter().map(|((kind, key), record)| (*kind, key, &*record.value))
    }

    /// Returns when this peer last sent a record to others, if it did. A time in the future is wrong and ignored.
    pub fn last_sent(&self, kind: CopyKind, key: &Key, by: &PeerId) -> Option<SystemTime> {
        let sent = self.record(kind, key)?.sent.filter(|sent| sent.by == *by)?;
        let at = UNIX_EPOCH.checked_add(Duration::from_secs(sent.at))?;
        (at <= time_of_day::now()).then_some(at)
    }

    /// Returns whether this peer ever sent a record to others. (Its clock may have been wrong.)
    pub fn was_sent(&self, kind: CopyKind, key: &Key, by: &PeerId) -> bool {
        self.record(kind, key).and_then(|record| record.sent).is_some_and(|sent| sent.by == *by)
    }

    /// Returns the own value of a key.
    pub fn value(&self, key: &Key) -> Option<&[u8]> {
        self.record(CopyKind::Value, key).map(|record| &*record.value)
    }

    fn record(&self, kind: CopyKind, key: &Key) -> Option<&Record> {
        self.records.0.get(&(kind, key.clone()))
    }

    /// Keeps an own value.
    ///
    /// # Errors
    /// Returns why it cannot be written. The folder is then as before, as with the following functions.
    pub fn put(&mut self, key: &Key, value: &[u8]) -> io::Result<()> {
        if self.value(key) == Some(value) {
            return Ok(());
        }
        self.change(Line::Put { key: key.clone(), value: value.to_owned() })
    }

    /// Keeps a key that this node provides.
    ///
    /// # Errors
    /// Returns why it cannot be written.
    pub fn provide(&mut self, key: &Key) -> io::Result<()> {
        if self.record(CopyKind::Provider, key).is_some() {
            return Ok(());
        }
        self.change(Line::Provide { key: key.clone() })
    }

    /// Drops an own record.
    ///
    /// # Errors
    /// Returns why this cannot be written.
    pub fn remove(&mut self, kind: CopyKind, key: &Key) -> io::Result<()> {
        if self.record(kind, key).is_none() {
            return Ok(());
        }
        let key = key.clone();
        self.change(match kind {
            CopyKind::Value => Line::Remove { key },
            CopyKind::Provider => Line::Unprovide { key },
        })
    }

    /// Notes that an own record was sent to other peers now. Does not wait for the disk: if the line is lost, the
    /// record is only sent once more.
    ///
    /// # Errors
    /// Returns why this cannot be written.
    pub fn sent(&mut self, kind: CopyKind, key: &Key, by: PeerId) -> io::Result<()> {
        if self.record(kind, key).is_none() {
            return Ok(());
        }
        let at = time_of_day::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        self.append(Sent { at, by }.line(kind, key.clone()), |_| Ok(()))
    }

    fn change(&mut self, line: Line) -> io::Result<()> {
        self.append(line, File::sync_data)
    }

    /// Writes a line, and applies it.
    fn append(&mut self, line: Line, sync: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
        self.mend()?;
        if self.length > self.most {
            self.renew()?;
        }
        let text = text_of(&line)?;
        if let Err(error) = self.file.write_all(&text).and_then(|()| sync(&self.file)) {
            self.file.set_len(self.length)?; // the next line would follow half of this one
            return Err(error);
        }
        self.length += text.len() as u64;
        self.records.apply(line);
        Ok(())
    }

    /// Writes the file anew if another program has moved, deleted or changed it, e.g. to rotate logs.
    fn mend(&mut self) -> io::Result<()> {
        let path = self.file();
        let there = fs::metadata(&path).ok();
        if there.as_ref().is_some_and(|there| self.is_unchanged(there)) {
            return Ok(());
        }
        if !self.lock.is_exclusive
            && let Ok(Some(Found { records, damage: None, length: Some(length) })) = File::open(&path).and_then(read)
        {
            // Another node shares the folder. Both need the records of both.
            let has_all = self.records.0.keys().all(|record| records.0.contains_key(record));
            self.records.0.extend(records.0);
            if has_all && let Some((file, length)) = reopen(&path, length) {
                (self.file, self.length) = (file, length);
                return Ok(());
            }
            return self.renew();
        }
        let aside = there.filter(|there| there.len() > 0).map(|_| set_aside(&self.folder, "replaced")).transpose()?;
        self.renew()?;
        self.warnings
            .push(Warning::Data(DataWarning::Replaced { file: text(&path), aside: aside.as_deref().map(text) }));
        Ok(())
    }

    fn is_unchanged(&self, there: &Metadata) -> bool {
        there.len() == self.length
            && self.file.metadata().is_ok_and(|here| files::identity(&here) == files::identity(there))
    }

    fn renew(&mut self) -> io::Result<()> {
        (self.file, self.length) = write(&self.folder, &self.records, Some(&mut self.file))?;
        self.most = most(self.length);
        Ok(())
    }
}

/// Returns the length at which a file is replaced that had this length when it was new.
fn most(length: u64) -> u64 {
    2 * length + SLACK
}

fn text_of(line: &Line) -> io::Result<Vec<u8>> {
    let mut text = serde_json::to_vec(line)?;
    text.push(b'\n');
    Ok(text)
}

/// Creates a folder that only its owner may read, if there is none.
fn create(folder: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(folder)
}

/// Reads a file. Returns `None` if a later version wrote it.
fn read(file: File) -> io::Result<Option<Found>> {
    let mut lines = BufReader::new(CleanReader::new(BufReader::new(file))); // an editor may have saved it
    let (mut found, mut length, mut is_whole, mut text) = (Found::default(), 0, true, Vec::new());
    for number in 1.. {
        text.clear();
        let read = lines.by_ref().take(MAX_LINE as u64).read_until(b'\n', &mut text)?;
        if read == 0 {
            if number == 1 {
                found.damage = Some(number); // it always has a first line
            }
            break;
        }
        length += read as u64;
        is_whole = text.ends_with(b"\n");
        match serde_json::from_slice(text.strip_prefix(MARK).unwrap_or(&text)) {
            Ok(Line::Data { version }) if version > VERSION => return Ok(None),
            Ok(line) => {
                if number == 1 && !matches!(line, Line::Data { .. }) {
                    found.damage = Some(number);
                }
                found.records.apply(line);
            }
            // The process was killed while it wrote this, so no command has reported it as done.
            Err(_) if number > 1 && !text.ends_with(b"\n") && lines.fill_buf()?.is_empty() => {}
            Err(_) => _ = found.damage.get_or_insert(number),
        }
    }
    found.length = is_whole.then_some(length);
    Ok(Some(found))
}

/// Opens a file to add to it, if this is its length: that of another encoding differs from what was read.
fn reopen(path: &Path, length: u64) -> Option<(File, u64)> {
    let file = files::append(path, PRIVATE, WRITE_TIMEOUT).ok()?;
    (file.metadata().ok()?.len() == length).then_some((file, length))
}

/// Gives a file that is to be replaced a second name, under which it stays. Returns this name.
fn set_aside(folder: &Path, why: &str) -> io::Result<PathBuf> {
    let name = |number: u32| folder.join(format!("records.{why}-{number}.jsonl"));
    let aside = (1..u32::MAX).map(name).find(|path| !path.exists()).expect("a folder has fewer files");
    let file = folder.join(RECORDS);
    fs::hard_link(&file, &aside).or_else(|_| fs::copy(&file, &aside).map(|_| ()))?; // not all file systems have links
    Ok(aside)
}

/// Returns a file that seems to be a missing `records.jsonl` under another name, as log rotation gives it.
fn moved(folder: &Path) -> Option<String> {
    let names = fs::read_dir(folder).ok()?.filter_map(|file| file.ok()?.file_name().into_string().ok());
    names.filter(|name| name.starts_with(RECORDS)).min()
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// Replaces the file with a new one, which has no outdated lines. Returns it with its length. `open` is the old file, if it is open.
fn write(folder: &Path, records: &Records, open: Option<&mut File>) -> io::Result<(File, u64)> {
    let next = folder.join(NEXT);
    match fs::remove_file(&next) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {} // a process may have been killed here
    }
    let mut text = Vec::new();
    for line in records.lines() {
        text.append(&mut text_of(&line)?);
    }
    let mut file = files::append(&next, PRIVATE, WRITE_TIMEOUT)?;
    if let Err(error) = file.write_all(&text).and_then(|()| file.sync_all()) {
        let _ = fs::remove_file(&next); // the disk may be full
        return Err(error);
    }
    let path = folder.join(RECORDS);
    match (fs::rename(&next, &path), open) {
        // On some disks, Windows replaces a file only if it is closed.
        (Err(_), Some(open)) if cfg!(windows) => {
            *open = file.try_clone()?;
            let renamed = fs::rename(&next, &path);
            *open = files::append(&path, PRIVATE, WRITE_TIMEOUT)?;
            renamed?;
        }
        (renamed, _) => renamed?,
    }
    #[cfg(unix)]
    match File::open(folder)?.sync_all() {
        // a new name counts only then, but not all file systems can sync a folder
        Err(error) if !matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => return Err(error),
        _ => {}
    }
    Ok((file, text.len() as u64))
}

#[cfg(test)]
mod tests;
