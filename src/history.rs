//! Saves the command history between runs. The program works without it, so errors here are never fatal.

use std::{
    env,
    fs::{self, File},
    io::{self, ErrorKind, Read as _, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use etcetera::BaseStrategy;

use kadscope_engine::{
    dht::plain_error_message,
    encoding,
    files::{self, PRIVATE_FILE_MODE, expand_tilde},
};

/// The number of lines that are loaded. It covers months of use, in a few dozen kilobytes.
const MAX_LINES: usize = 1000;

/// The number of lines above which the file is truncated to [`MAX_LINES`].
const MAX_LINES_IN_FILE: usize = 2 * MAX_LINES;

/// The size limit for the file. It is enough for [`MAX_LINES_IN_FILE`] lines of maximum length.
const MAX_FILE_BYTES: u64 = 256 << 20;

/// The environment variable that overrides the path of the file. An empty value disables the history.
const HISTORY_ENV_VAR: &str = "KADSCOPE_HISTORY";

/// The commands from earlier runs, and the file to which new ones are appended.
#[derive(Debug, Default)]
pub struct History {
    /// The path is `None` if the history is disabled or the file cannot be read.
    path: Option<PathBuf>,
    lines: Vec<String>,
    /// Whether the last line of the file may be incomplete, so that the next one must start with a newline.
    needs_newline: bool,
    /// A warning that has not been shown yet.
    warning: Option<String>,
    /// Whether a write has failed before. Only the first failure causes a warning.
    has_failed: bool,
}

impl History {
    /// Loads the history from its default location.
    pub fn load() -> Self {
        default_path().map_or_default(Self::from_path)
    }

    fn from_path(path: PathBuf) -> Self {
        match read_and_compact(&path) {
            Ok(Contents { lines, needs_newline }) => Self { path: Some(path), lines, needs_newline, ..Self::default() },
            Err(error) => Self { warning: Some(format_warning(&path, &error)), ..Self::default() },
        }
    }

    /// Returns the commands from earlier runs, oldest first.
    pub fn lines(&self) -> &[String] {
        &self.lines
    }

    /// Appends a line to the file. Lines that other processes have added in the meantime are preserved.
    pub fn add(&mut self, line: &str) {
        let Some(path) = &self.path else { return };

        let separator = if self.needs_newline { "\n" } else { "" };
        let result = append(path, format!("{separator}{line}\n").as_bytes());
        self.needs_newline = result.is_err();

        if let Err(error) = result
            && !self.has_failed
        {
            self.has_failed = true;
            self.warning = Some(format_warning(path, &error));
        }
    }

    /// Takes the warning that explains why the history is not saved, if there is one.
    pub fn take_warning(&mut self) -> Option<String> {
        self.warning.take()
    }
}

fn format_warning(path: &Path, error: &io::Error) -> String {
    format!("cannot save the command history to {}: {}", path.display(), plain_error_message(error))
}

/// Returns the path in `KADSCOPE_HISTORY`, or else the platform's default path.
fn default_path() -> Option<PathBuf> {
    match env::var_os(HISTORY_ENV_VAR) {
        Some(path) if path.is_empty() => None,
        Some(path) => Some(expand_tilde(path)),
        None => {
            let base_dirs = etcetera::choose_base_strategy().ok()?;
            let state_dir = base_dirs.state_dir().unwrap_or_else(|| base_dirs.data_dir());
            Some(state_dir.join("kadscope").join("history"))
        }
    }
}

/// What was read from a history file.
#[derive(Default)]
struct Contents {
    lines: Vec<String>,
    needs_newline: bool,
}

/// Reads the most recent lines of a history file.
///
/// The file is rewritten if it has grown too long, or if an editor has saved it in another encoding.
fn read_and_compact(path: &Path) -> io::Result<Contents> {
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_file() => {}
        // Reading from a device or a pipe might never end.
        Ok(_) => return Ok(Contents::default()),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Contents::default()),
        Err(error) => return Err(error),
    }

    let mut file = File::open(path)?;
    let bytes = encoding::read_limited(&file, MAX_FILE_BYTES)?;
    let needs_conversion = !encoding::is_normalized(&bytes);
    let text = match encoding::decode(&bytes) {
        Some(text) => text,
        // A lossy conversion would damage the file when it is written back.
        None if needs_conversion => return Err(io::Error::other("not UTF-8 text; save the file as UTF-8")),
        None => String::from_utf8_lossy(&bytes).into_owned(),
    };

    let lines: Vec<&str> = text.lines().map(str::trim_end).filter(|line| !line.is_empty()).collect();
    let recent_lines = most_recent(&lines);
    let mut needs_newline = !text.is_empty() && !text.ends_with('\n');

    if lines.len() > MAX_LINES_IN_FILE || needs_conversion {
        let new_bytes =
            if needs_conversion { (recent_lines.join("\n") + "\n").into_bytes() } else { truncate_raw(&bytes) };
        if files::replace(path, &new_bytes, PRIVATE_FILE_MODE).is_ok() {
            needs_newline = false;

            // Another process may have appended to the old file since it was read.
            let mut appended = Vec::new();
            if file.read_to_end(&mut appended).is_ok() && !appended.is_empty() {
                append(path, &appended)?;
            }
        }
    }

    Ok(Contents { lines: recent_lines.iter().map(|&line| line.to_owned()).collect(), needs_newline })
}

/// Returns the last [`MAX_LINES`] of `lines`.
fn most_recent<T>(lines: &[T]) -> &[T] {
    &lines[lines.len().saturating_sub(MAX_LINES)..]
}

/// Returns the most recent lines byte for byte, so that lines which are not valid UTF-8 stay intact.
fn truncate_raw(bytes: &[u8]) -> Vec<u8> {
    let lines: Vec<&[u8]> = bytes.split(|&byte| byte == b'\n').filter(|line| !line.trim_ascii().is_empty()).collect();

    let mut truncated = Vec::new();
    for line in most_recent(&lines) {
        truncated.extend_from_slice(line);
        truncated.push(b'\n');
    }
    truncated
}

fn append(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(dir) = path.parent() {
        fs::create_dir_all(dir)?;
    }
    files::open_append(path, PRIVATE_FILE_MODE, Duration::ZERO)?.write_all(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open_history(path: &Path) -> History {
        History::from_path(path.to_owned())
    }

    #[test]
    fn line_is_saved_immediately() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("state/kadscope/history");
        let mut first = open_history(&path);
        first.add("put a b");
        assert_eq!(open_history(&path).lines(), ["put a b"]);
        first.add("get a");
        assert_eq!(open_history(&path).lines(), ["put a b", "get a"]);
        assert_eq!(first.take_warning(), None);
    }

    #[test]
    fn truncation_preserves_invalid_utf8() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        let latin1_line = b"put gr\xfcn 1\n";
        fs::write(&path, [&b"get a\n".repeat(MAX_LINES_IN_FILE)[..], latin1_line].concat()).expect("write the file");
        assert_eq!(open_history(&path).lines().len(), MAX_LINES);
        let truncated = fs::read(&path).expect("read the file");
        assert_eq!(truncated, [&b"get a\n".repeat(MAX_LINES - 1)[..], latin1_line].concat());
    }

    #[test]
    fn parallel_runs_keep_lines_of_both() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        let mut first = open_history(&path);
        let mut second = open_history(&path);

        first.add("get a");
        second.add("get b");
        first.add("get c");
        assert_eq!(open_history(&path).lines(), ["get a", "get b", "get c"]);
    }

    #[test]
    fn long_file_keeps_last_thousand_lines() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        let numbered_lines = |count: usize| (0..count).map(|n| format!("get {n}\n")).collect::<Vec<_>>().concat();
        fs::write(&path, numbered_lines(MAX_LINES_IN_FILE)).expect("write the file");
        assert_eq!(open_history(&path).lines().len(), MAX_LINES);
        assert_eq!(
            fs::read_to_string(&path).expect("read the file"),
            numbered_lines(MAX_LINES_IN_FILE),
            "the file is not truncated yet"
        );

        fs::write(&path, numbered_lines(MAX_LINES_IN_FILE + 500)).expect("write the file");
        let truncated = open_history(&path);
        assert_eq!(truncated.lines().len(), MAX_LINES);
        assert_eq!(truncated.lines()[0], "get 1500");
        assert_eq!(fs::read_to_string(&path).expect("read the file").lines().collect::<Vec<_>>(), truncated.lines());
    }

    #[test]
    fn incomplete_line_is_not_continued() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        fs::write(&path, b"get a\r\nget \xff").expect("write the file");
        open_history(&path).add("get b");
        assert_eq!(open_history(&path).lines(), ["get a", "get \u{fffd}", "get b"]);
    }

    #[test]
    fn utf16_without_its_mark_is_not_rewritten() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        fs::write(&path, b"i\0d\0").expect("write the file");
        open_history(&path).add("get b");
        assert_eq!(fs::read(&path).expect("read the file"), b"i\0d\0");
    }

    #[test]
    fn file_saved_by_editor_is_read_and_extended() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        for (text, is_utf16) in [
            ("\u{feff}get a\r\nget grün\r\n", true),
            ("\u{feff}get a\r\nget grün\r\n", false),
            ("get a\r  \rget grün ", false),
        ] {
            let utf16 = || text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            fs::write(&path, if is_utf16 { utf16() } else { text.as_bytes().to_vec() }).expect("write the file");
            open_history(&path).add("get b");
            assert_eq!(open_history(&path).lines(), ["get a", "get grün", "get b"], "{text:?}");
        }

        let mixed_encodings = b"\xff\xfeg\0e\0t\0\n\0get a\n\0";
        fs::write(&path, mixed_encodings).expect("write the file");
        let mut history = open_history(&path);
        history.add("get b");
        assert!(history.take_warning().is_some());
        assert_eq!(fs::read(&path).expect("the file exists"), mixed_encodings);
    }

    #[test]
    fn disabled_history_saves_nothing() {
        let mut history = History::default();
        history.add("get a");
        assert!(history.lines().is_empty(), "{:?}", history.lines());
        assert_eq!(history.take_warning(), None);
    }

    #[test]
    fn unwritable_file_is_reported_once() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("folder/history");
        let mut history = open_history(&path);
        fs::write(dir.path().join("folder"), "").expect("write the file");
        history.add("get a");
        assert!(history.take_warning().is_some());
        history.add("get b");
        assert_eq!(history.take_warning(), None);
        assert_eq!(fs::read_dir(dir.path()).expect("list the folder").count(), 1);
    }

    #[cfg(unix)]
    #[test]
    fn unreadable_file_is_left_alone() {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        // Permissions do not stop root from reading a file, but a symlink loop does.
        std::os::unix::fs::symlink(&path, &path).expect("create a symlink");

        let mut history = open_history(&path);
        assert!(history.take_warning().is_some());
        history.add("get a");
        assert_eq!(history.take_warning(), None);
        assert!(fs::symlink_metadata(&path).expect("the file exists").is_symlink());
    }

    #[cfg(unix)]
    #[test]
    fn only_owner_may_read_file() {
        use std::os::unix::fs::PermissionsExt;

        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("history");
        open_history(&path).add("get a");
        assert_eq!(fs::metadata(path).expect("the file exists").permissions().mode() & 0o777, 0o600);
    }
}
