//! Opens a file to record to. A new recording follows those that are already in the file.
//!
//! After a power cut, a file can end in half a line or in zeros. This end is moved to `FILE.damaged`.

use std::{
    fs::{File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use super::{
    gzip::GZIP,
    line,
    source::{MAX_LINE, Offset, is_recording},
};
use crate::{
    files::{self, Patient, WRITE_TIMEOUT},
    text,
};

/// How each line begins.
const START: &[u8] = br#"{"t":"#;
/// Bytes to read at a time from the end.
const CHUNK: u64 = 64 * 1024;

/// How a file ends.
#[derive(PartialEq, Eq, Debug)]
enum Ending {
    Whole,
    /// The last line has no line ending.
    Open,
    /// What follows this many bytes is damaged.
    Damaged(u64),
}

/// A file to record to.
pub struct Appended {
    pub to: Patient,
    /// Bytes at its end that were damaged, and were moved.
    pub damaged: u64,
    /// Whether no other recording can be written to it. Some network drives have no locks.
    pub is_locked: bool,
}

/// Opens a file to record to.
///
/// # Errors
/// Returns why this is not possible. The file is then unchanged.
pub fn append(path: &Path) -> io::Result<Appended> {
    let file = files::append_alone(path, WRITE_TIMEOUT)?;
    let mut to = Patient { file, time_limit: Duration::MAX }; // a separate thread writes
    let now = to.file.metadata()?;
    if !now.is_file() {
        return Ok(Appended { to, damaged: 0, is_locked: true });
    }
    let is_locked = files::lock(&to.file)?;
    match ending(path, now.len())? {
        Ending::Whole => {}
        Ending::Open => to.write_all(b"\n")?,
        Ending::Damaged(good) => {
            set_aside(path, good)?;
            to.file.set_len(good)?;
            to.file.seek(SeekFrom::End(0))?;
            return Ok(Appended { to, damaged: now.len() - good, is_locked });
        }
    }
    Ok(Appended { to, damaged: 0, is_locked })
}

/// Returns the name of the file for damaged ends.
pub fn damaged(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".damaged");
    name.into()
}

/// Copies the end of a file to the one for damaged ends.
fn set_aside(path: &Path, good: u64) -> io::Result<()> {
    let mut end = File::open(path)?;
    end.seek(SeekFrom::Start(good))?;
    io::copy(&mut end, &mut OpenOptions::new().create(true).append(true).open(damaged(path))?)?;
    Ok(())
}

/// Returns how a file ends. Fails if it is not a recording.
fn ending(path: &Path, length: u64) -> io::Result<Ending> {
    if length == 0 {
        return Ok(Ending::Whole);
    }
    let Ok(file) = File::open(path) else { return Ok(Ending::Open) }; // it may be write-only
    let mut start = Vec::new();
    (&file).take(START.len() as u64).read_to_end(&mut start)?;
    if start.starts_with(&GZIP) {
        return Err(io::Error::other("this file is compressed with gzip. Decompress it first, or use another file"));
    }
    if !text::is_clean(&start) {
        return Err(io::Error::other("this file is UTF-16 text. Save it as UTF-8, or use another file"));
    }
    let file = Arc::new(file);
    let text = before(&file, length, |byte| byte != 0)?;
    let lines = before(&file, text, |byte| byte == b'\n')?;
    let has_first_line = lines > 0 || text > 0 && is_recording(&file).is_ok();
    if has_first_line || !(text == 0 || START.starts_with(&start) || start == START) {
        is_recording(&file).map_err(|why| io::Error::other(format!("{why}. Use another file")))?;
    }
    if lines == length {
        return Ok(Ending::Whole);
    }
    let mut last = Vec::new();
    Offset::at(file, lines).take(MAX_LINE.min(length - lines)).read_to_end(&mut last)?;
    Ok(if line::read(&last).is_ok() { Ending::Open } else { Ending::Damaged(lines) })
}

/// Returns the number of bytes up to the last wanted one among the first `end`.
fn before(file: &Arc<File>, mut end: u64, is_wanted: impl Fn(u8) -> bool) -> io::Result<u64> {
    while end > 0 {
        let start = end.saturating_sub(CHUNK);
        let mut chunk = Vec::new();
        Offset::at(Arc::clone(file), start).take(end - start).read_to_end(&mut chunk)?;
        if let Some(at) = chunk.iter().rposition(|byte| is_wanted(*byte)) {
            return Ok(start + at as u64 + 1);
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

    fn refused(path: &Path) -> String {
        append(path).map(|_| ()).expect_err("is refused").to_string()
    }

    #[test]
    fn recording_continues_on_new_line() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("recording");
        for (before, after) in [
            (String::new(), LINE.to_owned()),
            (LINE.to_owned(), format!("{LINE}{LINE}")),
            (LINE.trim_end().to_owned(), format!("{LINE}{LINE}")),
        ] {
            fs::write(&path, before).expect("writes");
            let Appended { mut to, damaged, .. } = append(&path).expect("opens");
            to.write_all(LINE.as_bytes()).expect("writes");
            assert_eq!((fs::read_to_string(&path).expect("is text"), damaged), (after, 0));
        }
    }

    #[test]
    fn damaged_end_is_set_aside() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("recording");
        let zeros = "\0".repeat(100_000);
        for good in [String::new(), LINE.to_owned(), LINE.repeat(2_000)] {
            for end in [&LINE[..3], &LINE[..9], &zeros, &format!("{}{zeros}", &LINE[..9])] {
                fs::write(&path, format!("{good}{end}")).expect("writes");
                let opened = append(&path).unwrap_or_else(|error| panic!("{good:.50} {end:.50}: {error}"));
                let Appended { mut to, damaged: bytes, .. } = opened;
                to.write_all(LINE.as_bytes()).expect("writes");
                assert_eq!(fs::read_to_string(&path).expect("is text"), format!("{good}{LINE}"));
                assert_eq!(fs::read_to_string(damaged(&path)).expect("is text"), end);
                assert_eq!(bytes, end.len() as u64);
                fs::remove_file(damaged(&path)).expect("is there");
            }
        }
    }

    #[test]
    fn other_file_is_refused_and_unchanged() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("other");
        for (bytes, why) in [
            (
                &b"\x1f\x8b\x08\0packed"[..],
                "this file is compressed with gzip. Decompress it first, or use another file",
            ),
            (b"\xff\xfe{\0\"\0t\0", "this file is UTF-16 text. Save it as UTF-8, or use another file"),
            (b"dear diary", "not a recording: line 1: column 1: expected value. Use another file"),
            (b"{\n  \"version\": 1\n}\n", "this is an export, a picture or other JSON, not a recording"),
        ] {
            fs::write(&path, bytes).expect("writes");
            let said = refused(&path);
            assert!(said.starts_with(why), "{said}");
            assert_eq!(fs::read(&path).expect("is there"), bytes);
        }
    }

    #[test]
    fn file_takes_one_recording_at_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("recording");
        let first = append(&path).expect("opens");
        assert_eq!(refused(&path), "a recording is being written to this file");
        drop(first);
        append(&path).expect("it is free again");
        #[cfg(unix)]
        let _both = [(); 2].map(|()| append(Path::new("/dev/null")).expect("a device takes all"));
    }
}
