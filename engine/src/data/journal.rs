//! The file with this node's own records, which has one line per change.
//!
//! Each change is synced to disk before its command continues, so the process may be killed at any time. The journal is
//! compacted at every start and whenever most of it is obsolete. If another program moves or modifies it, it is rewritten
//! from memory.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, ErrorKind, Read as _},
    path::{Path, PathBuf},
};

use super::{
    Error,
    disk::{self, AppendFile, Durability, back_up, display_path},
    layout::{self, JOURNAL_FILE, Network, Prefix},
    records::{FORMAT_VERSION, JournalEntry, SavedRecords},
};
use crate::{
    dht::Digest,
    encoding::{MAX_LINE_BYTES, NormalizingReader, UTF8_BOM},
    event::{DataWarning, RecordKind, Warning},
    time_of_day,
};

/// The journal may always accumulate this many bytes of obsolete lines before it is compacted.
pub(super) const COMPACTION_SLACK_BYTES: u64 = 1024 * 1024;

/// The journal of one network, and the records in it.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    network_hash: String,
    records: SavedRecords,
    file: AppendFile,
    /// The length above which the journal is compacted.
    compaction_threshold: u64,
    /// Whether another node may be appending to it, because the file system has no locks.
    is_shared: bool,
}

impl Journal {
    /// Opens or creates the journal of a network. If it is damaged, the original is kept as a backup.
    pub(super) fn open(
        dir: &Path,
        network: &Network,
        is_shared: bool,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, Error> {
        let (path, contents) = select(dir, network, warnings)?;
        let reopen_intact = || match contents.network {
            Some(_) => reopen(&path, contents.intact_length()?),
            None => None,
        };
        // The other node would lose its changes if the journal were replaced.
        let file = if is_shared && let Some(file) = reopen_intact() {
            file
        } else {
            match repair(&path, network.hash(), &contents, warnings) {
                // A full disk must not keep the node from serving what it has.
                Err(error) if error.kind() == ErrorKind::StorageFull => reopen_intact().ok_or(error),
                result => result,
            }
            .map_err(|source| Error::Io { path: dir.to_owned(), source })?
        };
        Ok(Self {
            path,
            network_hash: network.hash().to_owned(),
            records: contents.records,
            compaction_threshold: compaction_threshold(file.length()),
            file,
            is_shared,
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn records(&self) -> &SavedRecords {
        &self.records
    }

    /// Writes an entry, and then applies it to the records in memory.
    pub(super) fn append(&mut self, entry: JournalEntry, durability: Durability) -> io::Result<()> {
        if self.file.length() > self.compaction_threshold {
            self.rewrite()?;
        }
        self.file.append(&entry.encode()?, durability)?;
        self.records.apply(entry);
        Ok(())
    }

    /// Rewrites the journal if another program has moved, deleted or modified it, for example to rotate logs.
    pub(super) fn restore_if_changed(&mut self) -> io::Result<Option<Warning>> {
        let on_disk = fs::metadata(&self.path).ok();
        if on_disk.as_ref().is_some_and(|metadata| self.file.matches(metadata)) {
            return Ok(None);
        }

        if self.is_shared
            && let Ok(Some(contents)) = File::open(&self.path).and_then(read)
            && let Some(length) = contents.intact_length()
        {
            self.merge(contents.records, length)?;
            return Ok(None);
        }

        let has_contents = on_disk.is_some_and(|metadata| metadata.len() > 0);
        let backup = if has_contents { Some(back_up(&self.path, "replaced")?) } else { None };
        self.rewrite()?;

        let aside = backup.as_deref().map(display_path);
        Ok(Some(Warning::Data(DataWarning::Replaced { file: display_path(&self.path), aside })))
    }

    /// Adopts the records of another node that shares the directory, so that neither node drops those of the other.
    fn merge(&mut self, on_disk: SavedRecords, length: u64) -> io::Result<()> {
        let has_our_records = self.records.by_key.keys().all(|key| on_disk.by_key.contains_key(key));
        self.records.by_key.extend(on_disk.by_key);

        if has_our_records && let Some(file) = reopen(&self.path, length) {
            self.file = file;
            return Ok(());
        }
        self.rewrite()
    }

    fn rewrite(&mut self) -> io::Result<()> {
        self.file.close();
        self.file = create(&self.path, &self.network_hash, &self.records)?;
        self.compaction_threshold = compaction_threshold(self.file.length());
        Ok(())
    }
}

/// Opens an existing journal, provided that its length is that of the text that was read from it.
///
/// The two differ if an editor has saved the file in a different encoding.
fn reopen(path: &Path, length: u64) -> Option<AppendFile> {
    AppendFile::open(path).ok().filter(|file| file.length() == length)
}

/// Atomically replaces a journal with a compact one.
fn create(path: &Path, network_hash: &str, records: &SavedRecords) -> io::Result<AppendFile> {
    disk::replace(path, |file| {
        records.to_entries(network_hash).try_for_each(|entry| file.write_all(&entry.encode()?))
    })?;
    AppendFile::open(path)
}

/// Returns the path and the contents of a network's journal. A hash in a name outranks the one in the header, so that
/// renaming a file moves its records.
fn select(dir: &Path, network: &Network, warnings: &mut Vec<Warning>) -> Result<(PathBuf, JournalContents), Error> {
    let own_path = Prefix::Records.path(dir, network.hash());
    if let Some(contents) = load(&own_path)? {
        return Ok((own_path, contents));
    }

    let path = dir.join(JOURNAL_FILE);
    let Some(contents) = load(&path)? else {
        warn_if_rotated(dir, &own_path, warnings);
        warn_if_rotated(dir, &path, warnings);
        return Ok((path, JournalContents::default()));
    };
    let last_saved = || layout::caches_newest_first(dir).into_iter().next().map(|(_, hash)| hash);
    let Some(other) = contents.network.clone().or_else(last_saved).filter(|hash| !network.hashes().contains(hash))
    else {
        return Ok((path, contents));
    };

    // This run will save files that are newer, so the journal must remember its network by itself.
    if contents.network.is_none() {
        repair(&path, &other, &contents, warnings).map_err(|source| Error::Io { path: dir.to_owned(), source })?;
    }
    warn_if_rotated(dir, &own_path, warnings);
    Ok((own_path, JournalContents::default()))
}

/// Returns the digests of the keys of a network's own values, without changing any file.
pub(super) fn read_value_keys(dir: &Path, network: &Network) -> Result<Vec<Digest>, Error> {
    let is_own =
        |contents: &JournalContents| contents.network.as_ref().is_none_or(|hash| network.hashes().contains(hash));
    let contents = match load(&Prefix::Records.path(dir, network.hash()))? {
        Some(contents) => contents,
        None => load(&dir.join(JOURNAL_FILE))?.filter(is_own).unwrap_or_default(),
    };
    let values = contents.records.by_key.into_keys().filter(|(kind, _)| *kind == RecordKind::Value);
    Ok(values.map(|(_, key)| Digest::new(key.bytes())).collect())
}

/// Reads a journal. Returns `None` if it does not exist.
pub(super) fn load(path: &Path) -> Result<Option<JournalContents>, Error> {
    match File::open(path).and_then(read) {
        Ok(Some(contents)) => Ok(Some(contents)),
        Ok(None) => Err(Error::NewerVersion(path.to_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) if source.kind() == ErrorKind::InvalidData => Err(Error::NotUtf8(path.to_owned())),
        Err(source) => Err(Error::File { path: path.to_owned(), source }),
    }
}

/// Replaces a journal with its readable contents, and keeps the original if it is damaged.
fn repair(
    path: &Path,
    network: &str,
    contents: &JournalContents,
    warnings: &mut Vec<Warning>,
) -> io::Result<AppendFile> {
    if let Some(line) = contents.first_damaged_line {
        let aside = display_path(&back_up(path, "damaged")?);
        warnings.push(Warning::Data(DataWarning::Damaged { file: display_path(path), line, aside }));
    }
    create(path, network, &contents.records)
}

/// Warns if a file looks like a missing journal after log rotation has renamed it.
fn warn_if_rotated(dir: &Path, journal: &Path, warnings: &mut Vec<Warning>) {
    let name = journal.file_name().unwrap_or_default().display().to_string();
    if let Some(found) = layout::file_names(dir).filter(|other| other.starts_with(&name)).min() {
        warnings.push(Warning::Data(DataWarning::Missing { file: display_path(journal), found }));
    }
}

/// The result of reading a journal.
#[derive(Default)]
pub(super) struct JournalContents {
    network: Option<String>,
    pub(super) records: SavedRecords,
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
fn read(file: File) -> io::Result<Option<JournalContents>> {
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
            // A NUL byte, in contrast, stands for lines that the disk has lost.
            Err(_) if !is_first_line && !has_newline && !line.contains(&0) && reader.fill_buf()?.is_empty() => {}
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
