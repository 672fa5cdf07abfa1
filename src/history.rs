//! Keeps the typed lines for later runs. The program works without them, so errors here are not fatal.

use std::{
    env,
    fs::{self, File},
    io::{self, ErrorKind, Read as _, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use etcetera::BaseStrategy;

use kadscope_engine::{
    dht::in_words,
    files::{self, PRIVATE, typed_path},
    text,
};

/// Lines to keep: months of use, and some ten kilobytes.
const MAX_LINES: usize = 1000;
/// Lines in the file before the oldest are removed.
const MAX_IN_FILE: usize = 2 * MAX_LINES;
/// Bytes of the largest file to read: more than [`MAX_IN_FILE`] of the longest lines need.
const MAX_BYTES: u64 = 256 << 20;

/// The environment variable with the path of another file. Empty means none.
const VARIABLE: &str = "KADSCOPE_HISTORY";

/// The typed lines of earlier runs, and their file.
#[derive(Debug, Default)]
pub struct History {
    /// None if no lines are kept, or if those of earlier runs cannot be read.
    path: Option<PathBuf>,
    lines: Vec<String>,
    /// Whether the last line of the file is incomplete.
    is_cut: bool,
    /// Why lines are not kept, until this has been shown.
    problem: Option<String>,
    had_problem: bool,
}

impl History {
    /// Reads the lines of earlier runs.
    pub fn load() -> Self {
        Self::at(path())
    }

    fn at(path: Option<PathBuf>) -> Self {
        let Some(path) = path else { return Self::default() };
        match read(&path) {
            Ok((lines, is_cut)) => Self { path: Some(path), lines, is_cut, ..Self::default() },
            Err(error) => Self { problem: Some(not_kept(&path, &error)), ..Self::default() },
        }
    }

    /// Returns the lines of earlier runs, oldest first.
    pub fn lines(&self) -> &[String] {
        &self.lines
    }

    /// Appends a line to the file, which other runs may have extended.
    pub fn add(&mut self, line: &str) {
        let Some(path) = &self.path else { return };
        let start = if self.is_cut { "\n" } else { "" };
        let written = append(path, format!("{start}{line}\n").as_bytes());
        self.is_cut = written.is_err();
        if let Err(error) = written
            && !self.had_problem
        {
            self.had_problem = true;
            self.problem = Some(not_kept(path, &error));
        }
    }

    /// Returns why lines are not kept, but only once.
    pub fn problem(&mut self) -> Option<String> {
        self.problem.take()
    }
}

fn not_kept(path: &Path, error: &io::Error) -> String {
    format!("the command history is not saved: {}: {}", path.display(), in_words(error))
}

fn path() -> Option<PathBuf> {
    if let Some(path) = env::var_os(VARIABLE) {
        return (!path.is_empty()).then(|| typed_path(path));
    }
    let folders = etcetera::choose_base_strategy().ok()?;
    let state = folders.state_dir().unwrap_or_else(|| folders.data_dir());
    Some(state.join("kadscope").join("history"))
}

/// Returns the last lines of a file, and whether its last line is incomplete. Shortens a file that is too long, and
/// converts one that an editor saved in another encoding.
fn read(path: &Path) -> io::Result<(Vec<String>, bool)> {
    match fs::metadata(path) {
        Ok(file) if file.is_file() => {}
        Ok(_) => return Ok((Vec::new(), false)), // reading a device or a pipe may never end
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok((Vec::new(), false)),
        Err(error) => return Err(error),
    }
    let mut file = File::open(path)?;
    let bytes = text::read(&file, MAX_BYTES)?;
    let is_clean = text::is_clean(&bytes);
    let text = match text::decode(&bytes) {
        Some(text) => text,
        None if is_clean => String::from_utf8_lossy(&bytes).into_owned(),
        None => {
            return Err(io::Error::other("not UTF-8 text; save the file as UTF-8"));
        } // writing it back would damage it
    };
    let all: Vec<&str> = text.lines().map(str::trim_end).filter(|line| !line.is_empty()).collect();
    let last = &all[all.len().saturating_sub(MAX_LINES)..];
    let mut is_cut = !text.is_empty() && !text.ends_with('\n');
    if all.len() > MAX_IN_FILE || !is_clean {
        let kept = if is_clean { last_lines(&bytes) } else { (last.join("\n") + "\n").into_bytes() };
        if files::replace(path, &kept).is_ok() {
            is_cut = false;
            let mut late = Vec::new(); // lines that another run has added meanwhile are in the old file
            if file.read_to_end(&mut late).is_ok() && !late.is_empty() {
                append(path, &late)?;
            }
        }
    }
    Ok((last.iter().map(|line| (*line).to_owned()).collect(), is_cut))
}

/// Returns the last lines unchanged, also those with bytes that are not UTF-8.
fn last_lines(bytes: &[u8]) -> Vec<u8> {
    let all: Vec<&[u8]> = bytes.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty()).collect();
    let last = &all[all.len().saturating_sub(MAX_LINES)..];
    last.iter().flat_map(|line| [*line, b"\n"]).flatten().copied().collect()
}

fn append(path: &Path, text: &[u8]) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    files::append(path, PRIVATE, Duration::ZERO)?.write_all(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(path: &Path) -> History {
        History::at(Some(path.to_owned()))
    }

    #[test]
    fn typed_line_is_saved_at_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("state/kadscope/history");
        let mut first = history(&path);
        first.add("put a b");
        assert_eq!(history(&path).lines(), ["put a b"]);
        first.add("get a");
        assert_eq!(history(&path).lines(), ["put a b", "get a"]);
        assert_eq!(first.problem(), None);
    }

    #[test]
    fn shortened_file_keeps_every_byte_of_last_lines() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        let last = b"put gr\xfcn 1\n"; // Latin-1
        fs::write(&path, [&b"get a\n".repeat(MAX_IN_FILE)[..], last].concat()).expect("it can be written");
        assert_eq!(history(&path).lines().len(), MAX_LINES);
        let kept = fs::read(&path).expect("it can be read");
        assert_eq!(kept, [&b"get a\n".repeat(MAX_LINES - 1)[..], last].concat());
    }

    #[test]
    fn parallel_runs_keep_lines_of_both() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        let (mut one, mut other) = (history(&path), history(&path));
        one.add("get a");
        other.add("get b");
        one.add("get c");
        assert_eq!(history(&path).lines(), ["get a", "get b", "get c"]);
    }

    #[test]
    fn long_file_keeps_last_thousand_lines() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        let many = |count: usize| (0..count).map(|n| format!("get {n}\n")).collect::<Vec<_>>().concat();
        fs::write(&path, many(MAX_IN_FILE)).expect("writes");
        assert_eq!(history(&path).lines().len(), MAX_LINES);
        assert_eq!(fs::read_to_string(&path).expect("is text"), many(MAX_IN_FILE), "it is not too long");
        fs::write(&path, many(MAX_IN_FILE + 500)).expect("writes");
        let kept = history(&path);
        assert_eq!((kept.lines().len(), &*kept.lines()[0]), (MAX_LINES, "get 1500"));
        assert_eq!(fs::read_to_string(&path).expect("is text").lines().collect::<Vec<_>>(), kept.lines());
    }

    #[test]
    fn incomplete_line_is_not_continued() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        fs::write(&path, b"get a\r\nget \xff").expect("writes");
        history(&path).add("get b");
        assert_eq!(history(&path).lines(), ["get a", "get \u{fffd}", "get b"]);
    }

    #[test]
    fn file_saved_by_editor_is_read_and_extended() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        for (text, is_utf16) in [
            ("\u{feff}get a\r\nget grün\r\n", true),
            ("\u{feff}get a\r\nget grün\r\n", false),
            ("get a\r  \rget grün ", false),
        ] {
            let utf16 = || text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            fs::write(&path, if is_utf16 { utf16() } else { text.as_bytes().to_vec() }).expect("writes");
            history(&path).add("get b");
            assert_eq!(history(&path).lines(), ["get a", "get grün", "get b"], "{text:?}");
        }
        let mixed = b"\xff\xfeg\0e\0t\0\n\0get a\n\0";
        fs::write(&path, mixed).expect("writes");
        let mut history = history(&path);
        history.add("get b");
        assert!(history.problem().is_some());
        assert_eq!(fs::read(&path).expect("is there"), mixed);
    }

    #[test]
    fn nothing_is_kept_without_file() {
        let mut nowhere = History::at(None);
        nowhere.add("get a");
        assert!(nowhere.lines().is_empty() && nowhere.problem().is_none());
    }

    #[test]
    fn unwritable_file_is_reported_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("folder/history");
        let mut history = history(&path);
        fs::write(folder.path().join("folder"), "").expect("writes");
        history.add("get a");
        assert!(history.problem().is_some());
        history.add("get b");
        assert_eq!(history.problem(), None);
        assert_eq!(fs::read_dir(folder.path()).expect("lists").count(), 1);
    }

    #[cfg(unix)]
    #[test]
    fn unreadable_file_is_left_alone() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        std::os::unix::fs::symlink(&path, &path).expect("a link"); // root may read any file, but not this one
        let mut history = history(&path);
        assert!(history.problem().is_some());
        history.add("get a");
        assert_eq!(history.problem(), None);
        assert!(fs::symlink_metadata(&path).expect("is there").is_symlink());
    }

    #[cfg(unix)]
    #[test]
    fn only_owner_may_read_file() {
        use std::os::unix::fs::PermissionsExt;

        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("history");
        history(&path).add("get a");
        assert_eq!(fs::metadata(path).expect("is there").permissions().mode() & 0o777, 0o600);
    }
}
