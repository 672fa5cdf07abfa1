//! Opens a file so that a new recording can be appended to any that it already contains.
//!
//! After a power cut, a file can end in an incomplete line or in zeros. Such a tail is moved to `FILE.damaged`.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use super::{
    gzip::GZIP_MAGIC,
    line,
    source::{MAX_EVENT_LINE_BYTES, OffsetReader, validate_recording},
};
use crate::{
    encoding,
    files::{self, TimeoutWriter, WRITE_TIMEOUT},
};

/// The bytes with which every line that kadscope writes starts.
const LINE_PREFIX: &[u8] = br#"{"t":"#;
/// The number of bytes to read at a time when scanning a file backwards.
const SCAN_CHUNK_BYTES: u64 = 64 * 1024;

/// The condition of the end of an existing file.
#[derive(PartialEq, Eq, Debug)]
enum FileTail {
    /// The file is empty or ends in a newline.
    Complete,
    /// The last line is valid, but lacks its newline.
    MissingNewline,
    /// Everything after the first `valid_length` bytes is damaged.
    Damaged { valid_length: u64 },
}

/// A file that has been prepared for appending a recording.
pub struct AppendTarget {
    pub writer: TimeoutWriter,
    /// The number of damaged bytes that were moved away from the end of the file.
    pub damaged_bytes: u64,
    /// Whether other recordings are locked out of the file. Some network drives do not support locks.
    pub is_locked: bool,
}

/// Opens and locks a file for appending, and repairs its end if necessary.
///
/// # Errors
/// Returns an error if the file cannot be written, is in use, or is not a recording. The file is then left unchanged.
pub fn open_for_append(path: &Path) -> io::Result<AppendTarget> {
    let file = files::open_append_exclusive(path, WRITE_TIMEOUT)?;
    // Recordings are written on a separate thread, which can wait for a slow reader indefinitely.
    let mut writer = TimeoutWriter { file, timeout: Duration::MAX };

    let metadata = writer.file.metadata()?;
    if !metadata.is_file() {
        return Ok(AppendTarget { writer, damaged_bytes: 0, is_locked: true });
    }

    let is_locked = files::try_lock(&writer.file)?;
    let Some(reader) = open_reader(&writer.file, path) else {
        // A write-only file cannot be inspected, and an extra newline does no harm.
        if metadata.len() > 0 {
            writer.write_all(b"\n")?;
        }
        return Ok(AppendTarget { writer, damaged_bytes: 0, is_locked });
    };

    let mut damaged_bytes = 0;
    match inspect_tail(&reader, metadata.len())? {
        FileTail::Complete => {}
        FileTail::MissingNewline => writer.write_all(b"\n")?,
        FileTail::Damaged { valid_length } => {
            back_up_tail(reader, path, valid_length)?;
            writer.file.set_len(valid_length)?;
            writer.file.seek(SeekFrom::End(0))?;
            damaged_bytes = metadata.len() - valid_length;
        }
    }
    Ok(AppendTarget { writer, damaged_bytes, is_locked })
}

/// Returns the path of the file that collects the damaged tails of the recording at `path`.
pub fn damaged_tail_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".damaged");
    name.into()
}

/// Returns a handle for reading a file that is `locked`. That is the locked handle itself, unless it can only write.
fn open_reader(locked: &File, path: &Path) -> Option<Arc<File>> {
    let duplicate = Arc::new(locked.try_clone().ok()?);
    let is_readable = OffsetReader::new(Arc::clone(&duplicate)).read(&mut [0]).is_ok();
    if is_readable { Some(duplicate) } else { File::open(path).ok().map(Arc::new) }
}

/// Appends everything from `offset` onwards to `FILE.damaged`.
fn back_up_tail(file: Arc<File>, path: &Path, offset: u64) -> io::Result<()> {
    let mut recording = OffsetReader::with_offset(file, offset);
    let mut backup = files::open_append(&damaged_tail_path(path), files::PRIVATE_FILE_MODE, WRITE_TIMEOUT)?;
    io::copy(&mut recording, &mut backup)?;
    Ok(())
}

/// Determines how a file of the given length ends, and fails if it is not a recording.
fn inspect_tail(file: &Arc<File>, length: u64) -> io::Result<FileTail> {
    if length == 0 {
        return Ok(FileTail::Complete);
    }

    let mut prefix = Vec::new();
    OffsetReader::new(Arc::clone(file)).take(LINE_PREFIX.len() as u64).read_to_end(&mut prefix)?;
    if prefix.starts_with(&GZIP_MAGIC) {
        return Err(io::Error::other("this file is compressed with gzip; decompress it first, or use another file"));
    }
    if !encoding::is_normalized(&prefix) {
        return Err(io::Error::other("this file is UTF-16 text; save it as UTF-8, or use another file"));
    }

    let end_of_text = offset_after_last(file, length, |byte| byte != 0)?;
    let end_of_lines = offset_after_last(file, end_of_text, |byte| byte == b'\n')?;

    // A recording that was cut off within its first line cannot be validated, but is accepted.
    let is_cut_in_first_line = end_of_lines == 0 && (end_of_text == 0 || LINE_PREFIX.starts_with(&prefix));
    if !is_cut_in_first_line {
        validate_recording(file).map_err(|error| io::Error::other(format!("{error}. Use another file")))?;
    }
    if end_of_lines == length {
        return Ok(FileTail::Complete);
    }

    let mut last_line = Vec::new();
    let limit = MAX_EVENT_LINE_BYTES.min(length - end_of_lines);
    OffsetReader::with_offset(Arc::clone(file), end_of_lines).take(limit).read_to_end(&mut last_line)?;
    match line::decode_line(&last_line) {
        Ok(_) => Ok(FileTail::MissingNewline),
        Err(_) => Ok(FileTail::Damaged { valid_length: end_of_lines }),
    }
}

/// Scans backwards from `end`, and returns the offset just after the last matching byte, or 0 if there is none.
fn offset_after_last(file: &Arc<File>, mut end: u64, predicate: impl Fn(u8) -> bool) -> io::Result<u64> {
    while end > 0 {
        let start = end.saturating_sub(SCAN_CHUNK_BYTES);
        let mut chunk = Vec::new();
        OffsetReader::with_offset(Arc::clone(file), start).take(end - start).read_to_end(&mut chunk)?;

        if let Some(index) = chunk.iter().rposition(|&byte| predicate(byte)) {
            return Ok(start + index as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const LINE: &str = "{\"t\":0,\"event\":\"notice\",\"text\":\"a\"}\n";

    fn open_error(path: &Path) -> String {
        open_for_append(path).map(|_| ()).expect_err("the file is rejected").to_string()
    }

    #[test]
    fn recording_continues_on_new_line() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("recording");
        for (before, after) in [
            (String::new(), LINE.to_owned()),
            (LINE.to_owned(), format!("{LINE}{LINE}")),
            (LINE.trim_end().to_owned(), format!("{LINE}{LINE}")),
        ] {
            fs::write(&path, before).expect("the file is writable");
            let mut opened = open_for_append(&path).expect("the file can be opened");
            opened.writer.write_all(LINE.as_bytes()).expect("the file is writable");

            assert_eq!(fs::read_to_string(&path).expect("valid UTF-8"), after);
            assert_eq!(opened.damaged_bytes, 0);
        }
    }

    #[test]
    fn damaged_tail_is_moved_to_separate_file() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("recording");
        let zeros = "\0".repeat(100_000);
        for valid in [String::new(), LINE.to_owned(), LINE.repeat(2_000)] {
            for tail in [&LINE[..3], &LINE[..9], &zeros, &format!("{}{zeros}", &LINE[..9])] {
                fs::write(&path, format!("{valid}{tail}")).expect("the file is writable");
                let mut opened =
                    open_for_append(&path).unwrap_or_else(|error| panic!("{valid:.50} {tail:.50}: {error}"));
                opened.writer.write_all(LINE.as_bytes()).expect("the file is writable");

                assert_eq!(fs::read_to_string(&path).expect("valid UTF-8"), format!("{valid}{LINE}"));
                assert_eq!(fs::read_to_string(damaged_tail_path(&path)).expect("valid UTF-8"), tail);
                assert_eq!(opened.damaged_bytes, tail.len() as u64);
                fs::remove_file(damaged_tail_path(&path)).expect("the file exists");
            }
        }
    }

    #[test]
    fn non_recording_is_rejected_and_left_unchanged() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("other");
        for (bytes, expected) in [
            (
                &b"\x1f\x8b\x08\0packed"[..],
                "this file is compressed with gzip; decompress it first, or use another file",
            ),
            (b"\xff\xfe{\0\"\0t\0", "this file is UTF-16 text; save it as UTF-8, or use another file"),
            (b"dear diary", "not a recording: line 1: column 1: expected value. Use another file"),
            (
                b"{\n  \"version\": 1\n}\n",
                "not a recording: expected one JSON object per line, but this looks like an export",
            ),
        ] {
            fs::write(&path, bytes).expect("the file is writable");
            let message = open_error(&path);
            assert!(message.starts_with(expected), "{message}");
            assert_eq!(fs::read(&path).expect("the file exists"), bytes);
        }
    }

    #[test]
    fn file_is_locked_while_recording() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("recording");
        let first = open_for_append(&path).expect("the file can be opened");
        assert_eq!(open_error(&path), "a recording is being written to this file");

        drop(first);
        open_for_append(&path).expect("the lock is released");

        // Devices are not locked, so two recordings can be open at once.
        #[cfg(unix)]
        let _both = [(); 2].map(|()| open_for_append(Path::new("/dev/null")).expect("a device can be opened twice"));
    }
}
