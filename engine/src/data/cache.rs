//! The files in which a node saves what it has learned from the network: the records that it holds for other peers,
//! the versions of the values that it has dropped, and the peers of its routing table.
//!
//! Each file is a snapshot that is replaced as a whole, and consists of a header line and one JSON line per entry.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write},
    marker::PhantomData,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

use super::disk::{self, back_up, display_path, remove_if_present};
use crate::{
    dht::{Digest, Multiaddr, PeerId, Stamp, Version, field, parse_address},
    encoding::MAX_LINE_BYTES,
    event::DataWarning,
    format::describe_io_error,
    time_of_day,
};

/// The version of the format. Future versions must start with a line that has a higher `version`.
const FORMAT_VERSION: u32 = 1;

/// A record that a node holds for another peer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HeldRecord {
    #[serde(with = "field")]
    pub key: Vec<u8>,
    /// The time that the record had left when it was saved.
    #[serde(with = "field::seconds")]
    pub expires_in: Duration,
    #[serde(flatten)]
    pub contents: HeldContents,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HeldContents {
    Value {
        #[serde(with = "field")]
        value: Vec<u8>,
        #[serde(with = "field")]
        publisher: Option<PeerId>,
        /// The peer that last sent the value.
        #[serde(with = "field")]
        sender: Option<PeerId>,
        /// Older files do not have this field.
        version: Option<Version>,
    },
    Provider(SavedPeer),
}

/// A value that has been removed or has expired.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SavedTombstone {
    pub key_digest: Digest,
    #[serde(flatten)]
    pub stamp: Stamp,
    pub was_removed: bool,
    #[serde(with = "field::seconds")]
    pub expires_in: Duration,
}

/// A peer and its addresses.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SavedPeer {
    #[serde(with = "field")]
    pub peer: PeerId,
    #[serde(serialize_with = "field::serialize", deserialize_with = "deserialize_valid_addresses")]
    pub addresses: Vec<Multiaddr>,
}

/// Skips addresses that cannot be parsed. A peer can send an address that has no valid text form, and must not be able
/// to make the file look damaged.
fn deserialize_valid_addresses<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Multiaddr>, D::Error> {
    let texts = Vec::<String>::deserialize(deserializer)?;
    Ok(texts.iter().filter_map(|text| parse_address(text).ok()).collect())
}

/// The first line of a file.
#[derive(Serialize, Deserialize)]
struct Header {
    version: u32,
    #[serde(default, with = "field")]
    saved_at: Option<SystemTime>,
}

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error("{}", describe_io_error(.0))]
    Io(#[from] io::Error),
    #[error("it is not a regular file")]
    NotAFile,
    #[error("it was written by a newer version of kadscope")]
    NewerVersion,
    #[error("it is damaged at line {0}")]
    Damaged(u64),
}

/// A file with entries of type `T`.
#[derive(Clone, Debug)]
pub struct CacheFile<T> {
    path: PathBuf,
    entry_type: PhantomData<T>,
}

impl<T: Serialize + DeserializeOwned> CacheFile<T> {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, entry_type: PhantomData }
    }

    pub fn exists(&self) -> bool {
        self.path.is_file()
    }

    pub fn saved_at(&self) -> Option<SystemTime> {
        saved_at(&self.path)
    }

    /// Passes each readable entry to `visit`, along with the time since it was saved. That time is zero if the clock
    /// has been set back further. A missing file has no entries.
    ///
    /// # Errors
    /// Returns a warning if some or all of the file cannot be read. It is then kept as a backup.
    pub fn read(&self, visit: impl FnMut(T, Duration)) -> Result<(), DataWarning> {
        match self.read_entries(visit) {
            Err(ReadError::Io(error)) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(error) => {
                let backup = self.exists().then(|| back_up(&self.path, "damaged").ok()).flatten();
                let aside = backup.as_deref().map(display_path);
                Err(DataWarning::CacheUnreadable { file: display_path(&self.path), reason: error.to_string(), aside })
            }
            Ok(()) => Ok(()),
        }
    }

    /// Returns the entries that can be read, without reporting damage or changing any file.
    pub(super) fn readable_entries(&self) -> Vec<T> {
        let mut entries = Vec::new();
        self.peek(|entry, _| entries.push(entry));
        entries
    }

    /// Like [`Self::read`], but without changing any file. Returns `false` if the file is damaged.
    pub(super) fn peek(&self, visit: impl FnMut(T, Duration)) -> bool {
        self.read_entries(visit).is_ok() || !self.exists()
    }

    fn read_entries(&self, mut visit: impl FnMut(T, Duration)) -> Result<(), ReadError> {
        let (mut reader, saved_at) = open(&self.path)?;
        let age = time_of_day::now().duration_since(saved_at).unwrap_or_default();

        let mut line = Vec::new();
        let mut first_damaged_line = None;
        let mut line_number = 1;
        while read_line(&mut reader, &mut line)? > 0 {
            line_number += 1;
            match serde_json::from_slice(&line) {
                Ok(entry) => visit(entry, age),
                Err(_) => first_damaged_line = first_damaged_line.or(Some(line_number)),
            }
        }
        first_damaged_line.map_or(Ok(()), |line| Err(ReadError::Damaged(line)))
    }

    /// Atomically replaces the file, or removes it if there are no entries. `saved_at` is the time to which the
    /// lifetimes of the entries refer.
    ///
    /// # Errors
    /// Returns a warning if the file cannot be written, or if `entries` yields an error. The old file is then intact.
    pub fn write(&self, saved_at: SystemTime, entries: impl Iterator<Item = io::Result<T>>) -> Result<(), DataWarning> {
        let mut entries = entries.peekable();
        let result = match entries.peek() {
            Some(_) => disk::replace(&self.path, |file| write_entries(file, saved_at, entries)),
            None => remove_if_present(&self.path),
        };
        result.map_err(|error| not_written(&self.path, &error))
    }
}

pub(super) fn write_entries(
    file: &mut dyn Write,
    saved_at: SystemTime,
    entries: impl Iterator<Item = io::Result<impl Serialize>>,
) -> io::Result<()> {
    file.write_all(header_line(saved_at)?.as_bytes())?;
    for entry in entries {
        let line = serde_json::to_string(&entry?)?;
        // Only an abusive peer sends a key or a list of addresses that is too long to be read back.
        if line.len() < MAX_LINE_BYTES {
            writeln!(file, "{line}")?;
        }
    }
    Ok(())
}

pub(super) fn not_written(path: &Path, error: &io::Error) -> DataWarning {
    DataWarning::CacheNotWritten { file: display_path(path), reason: describe_io_error(error) }
}

pub(super) fn header_line(saved_at: SystemTime) -> io::Result<String> {
    // Times before 1970 cannot be formatted.
    let saved_at = Some(saved_at.max(SystemTime::UNIX_EPOCH));
    Ok(serde_json::to_string(&Header { version: FORMAT_VERSION, saved_at })? + "\n")
}

/// Returns the time in a file's header.
pub(super) fn saved_at(path: &Path) -> Option<SystemTime> {
    open(path).ok().map(|(_, saved_at)| saved_at)
}

/// Opens a file, and reads the time in its header.
fn open(path: &Path) -> Result<(BufReader<File>, SystemTime), ReadError> {
    // Opening a pipe would block.
    if !fs::metadata(path)?.is_file() {
        return Err(ReadError::NotAFile);
    }

    let mut reader = BufReader::new(File::open(path)?);
    let mut line = Vec::new();
    read_line(&mut reader, &mut line)?;
    match serde_json::from_slice(&line) {
        Ok(Header { version, .. }) if version > FORMAT_VERSION => Err(ReadError::NewerVersion),
        Ok(Header { saved_at: Some(saved_at), .. }) => Ok((reader, saved_at)),
        _ => Err(ReadError::Damaged(1)),
    }
}

/// Replaces the contents of `line` with the next line, and returns its length.
fn read_line(reader: &mut BufReader<File>, line: &mut Vec<u8>) -> io::Result<usize> {
    line.clear();
    reader.take(MAX_LINE_BYTES as u64).read_until(b'\n', line)
}

#[cfg(test)]
mod tests {
    use libp2p::multiaddr::Protocol;

    use super::*;

    fn saved_peer(address: Multiaddr) -> SavedPeer {
        SavedPeer { peer: PeerId::random(), addresses: vec![address] }
    }

    fn read_all(file: &CacheFile<SavedPeer>) -> (Vec<SavedPeer>, Result<(), DataWarning>) {
        let mut entries = Vec::new();
        let result = file.read(|entry, _| entries.push(entry));
        (entries, result)
    }

    #[test]
    fn interrupted_write_keeps_the_old_file() {
        let dir = tempfile::tempdir().expect("failed to create a temp dir");
        let file = CacheFile::new(dir.path().join("peers.jsonl"));
        let old = saved_peer(Protocol::Memory(1).into());
        file.write(SystemTime::now(), [Ok(old.clone())].into_iter()).expect("the directory is writable");

        let entries = [Ok(saved_peer(Protocol::Memory(2).into())), Err(ErrorKind::Interrupted.into())];
        assert!(file.write(SystemTime::now(), entries.into_iter()).is_err());
        assert_eq!(read_all(&file), (vec![old], Ok(())));
        assert_eq!(fs::read_dir(dir.path()).expect("the directory exists").count(), 1);
    }

    #[test]
    fn hostile_addresses_do_not_damage_the_file() {
        let dir = tempfile::tempdir().expect("failed to create a temp dir");
        let file = CacheFile::new(dir.path().join("peers.jsonl"));
        let unparsable = saved_peer(Protocol::Dns("a/b\n".into()).into());
        let oversized = saved_peer(Protocol::Dns("a".repeat(MAX_LINE_BYTES).into()).into());
        let entries = [Ok(oversized), Ok(unparsable.clone())];
        file.write(SystemTime::now(), entries.into_iter()).expect("the directory is writable");

        assert_eq!(read_all(&file), (vec![SavedPeer { addresses: Vec::new(), ..unparsable }], Ok(())));
    }

    #[test]
    fn newer_version_is_not_read() {
        let dir = tempfile::tempdir().expect("failed to create a temp dir");
        let file = CacheFile::new(dir.path().join("peers.jsonl"));
        let contents = format!("{{\"version\":2}}\n{{\"peer\":\"{}\",\"addresses\":[]}}\n", PeerId::random());
        fs::write(&file.path, contents).expect("the directory is writable");

        let (entries, result) = read_all(&file);
        assert_eq!(entries, []);
        let warning = result.expect_err("the version is unknown").to_string();
        assert!(warning.contains("newer version"), "{warning}");
    }
}
