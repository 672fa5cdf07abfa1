//! Opens a recording, so that it can be read from any position. The file may be compressed, or a pipe.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    gzip::{GZIP, Gunzip},
    line::{self, LineFault},
};
use crate::{
    dht::system,
    files,
    text::{self, CleanReader},
};

/// Bytes of the longest line to read: many times more than the largest routing table needs.
pub(super) const MAX_LINE: u64 = 16 * 1024 * 1024;
/// Lines before the first event that may be something else, such as a message of the program that wrote the file.
const MAX_BEFORE: usize = 10;
/// Bytes to read at a time.
pub(super) const CHUNK: usize = 256 * 1024;
/// Bytes to which a recording may unpack in the temporary folder: hours of a busy network. A recording that is already
/// unpacked may have any length.
const MAX_UNPACKED: u64 = 8 << 30;
/// The first bytes of other compressed files, their format, and the command that unpacks them.
const PACKERS: [(&[u8], &str, &str); 5] = [
    (b"\x28\xb5\x2f\xfd", "zstd", "unzstd"),
    (b"\xfd7zXZ\0", "xz", "unxz"),
    (b"BZh", "bzip2", "bunzip2"),
    (b"\x04\x22\x4d\x18", "lz4", "unlz4"),
    (b"PK\x03\x04", "zip", "unzip"),
];

/// Why a file cannot be played.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    #[error("cannot read the file: {}", system(.0))]
    Io(#[from] io::Error),
    #[error("this is a folder")]
    Folder,
    #[error("the file is empty")]
    Empty,
    #[error("the gzip file is damaged: {}", system(.0))]
    Packed(io::Error),
    /// The format, and the command that unpacks it.
    #[error("it is packed with {}: unpack it first (`{} FILE`)", .0, .1)]
    PackedBy(&'static str, &'static str),
    /// It unpacks to more than this many bytes.
    #[error("it is larger than {} GiB when unpacked: unpack it to a file, and replay that file", (*.0) >> 30)]
    TooBig(u64),
    /// It cannot be unpacked to this folder.
    #[error("cannot unpack it to {}: {}. Free some space, or set TMPDIR to another folder", (.0).display(), system(.1))]
    NotUnpacked(PathBuf, io::Error),
    /// The lines of a window cannot be kept in this folder.
    #[error("cannot keep its lines in {}: {}. Free some space, or set TMPDIR to another folder", (.0).display(), system(.1))]
    NotKept(PathBuf, io::Error),
    /// No connection to the node.
    #[error("cannot connect: {}", system(.0))]
    NotConnected(io::Error),
    #[error("sockets need Linux or macOS. Start the node with --record FILE, and use `kadscope attach FILE`")]
    NoSockets,
    /// The socket belongs to this user.
    #[error(
        "this socket belongs to the user {0}, and only that user can open it. Run the command as that user, or with sudo"
    )]
    OfOtherUser(String),
    /// Nothing listens there, but other copies of the program listen elsewhere: the commands for them.
    #[error("the program that listened there has ended. Other copies of it run: {0}")]
    OtherInstances(String),
    /// The connection ended before the first line, for this reason.
    #[error("it ended without a line: {0}")]
    Silent(String),
    #[error("the node has ended, or closed the connection")]
    Closed,
    #[error("there is no such file or socket. Is the node running?")]
    Missing,
    #[error("only a plain file can be followed while it is written: use `kadscope replay` for others")]
    NotGrowing,
    /// Another kind of file that kadscope writes.
    #[error("this is an export, a picture or other JSON, not a recording (one event per line, as `record` writes it)")]
    Export,
    #[error("this is a script, not a recording: `kadscope run FILE` runs it, `kadscope demo --script FILE` plays it")]
    Script,
    #[error("not a recording: line 1 is too long")]
    Long,
    #[error("not a recording: line 1: {0}")]
    Other(LineFault),
    #[error("not a recording: line 1 does not name the recorded node")]
    NoNode,
}

/// Opens a recording, and checks that it is one. Compressed files, pipes and other encodings are first written to a
/// temporary file, so that they can be read from any position. `on_unpacked` is called with the number of bytes
/// written.
pub(super) fn open(path: &Path, on_unpacked: &dyn Fn(u64)) -> Result<Arc<File>, Unreadable> {
    if fs::metadata(path)?.is_dir() {
        return Err(Unreadable::Folder);
    }
    let file = File::open(path)?;
    let is_file = file.metadata()?.is_file();
    let mut from = BufReader::with_capacity(CHUNK, file);
    let start = from.fill_buf()?;
    if start.is_empty() {
        return Err(Unreadable::Empty);
    }
    refuse_packers(start)?;
    let is_packed = start.starts_with(&GZIP);
    if is_file && !is_packed && text::is_clean(start) {
        let file = Arc::new(from.into_inner());
        is_recording(&file)?;
        return Ok(file);
    }
    let from = clean(from)?;
    let plain = files::temporary().map_err(not_unpacked)?;
    match unpack(BufReader::with_capacity(CHUNK, from), &plain, MAX_UNPACKED, on_unpacked) {
        Ok(()) => Ok(Arc::new(plain)),
        Err(Unreadable::Io(error)) if is_packed && error.raw_os_error().is_none() => Err(Unreadable::Packed(error)),
        Err(why) => Err(why),
    }
}

/// Checks that a file that begins like this is not packed with anything but gzip.
fn refuse_packers(start: &[u8]) -> Result<(), Unreadable> {
    let packer = PACKERS.iter().find(|(magic, ..)| start.starts_with(magic));
    packer.map_or(Ok(()), |(_, packer, command)| Err(Unreadable::PackedBy(packer, command)))
}

/// Unpacks what is packed, and converts other encodings to UTF-8.
pub(super) fn clean<'a>(mut from: impl BufRead + Send + 'a) -> Result<Box<dyn Read + Send + 'a>, Unreadable> {
    let start = from.fill_buf()?;
    refuse_packers(start)?;
    Ok(match start {
        [] => return Err(Unreadable::Empty),
        _ if start.starts_with(&GZIP) => Box::new(CleanReader::new(BufReader::with_capacity(CHUNK, Gunzip::new(from)))),
        _ if text::is_clean(start) => Box::new(from),
        _ => Box::new(CleanReader::new(from)),
    })
}

/// Opens a recording to which another process still writes.
pub(super) fn open_growing(path: &Path) -> Result<Arc<File>, Unreadable> {
    let file = File::open(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Unreadable::Missing,
        _ => error.into(),
    })?;
    let mut start = vec![0; CHUNK];
    let read = if file.metadata()?.is_file() { (&file).read(&mut start)? } else { 0 };
    start.truncate(read);
    if start.starts_with(&GZIP) || !text::is_clean(&start) {
        return Err(Unreadable::NotGrowing);
    }
    let file = Arc::new(file);
    is_recording(&file)?;
    Ok(file)
}

fn not_unpacked(error: io::Error) -> Unreadable {
    Unreadable::NotUnpacked(files::temporary_folder(), error)
}

/// Copies the input to a file, if it begins like a recording.
fn unpack(mut from: impl BufRead, mut plain: &File, most: u64, on_unpacked: &dyn Fn(u64)) -> Result<(), Unreadable> {
    let start = check_start(&mut from)?;
    let (mut rest, mut unpacked) = (io::Cursor::new(start).chain(from), 0);
    loop {
        let chunk = match rest.fill_buf() {
            Ok([]) => return Ok(()),
            Ok(chunk) => chunk,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) if error.raw_os_error().is_some() => return Err(error.into()),
            Err(_) => return Ok(()), // what precedes the damage is readable
        };
        unpacked += chunk.len() as u64;
        if unpacked > most {
            return Err(Unreadable::TooBig(most));
        }
        plain.write_all(chunk).map_err(not_unpacked)?;
        let length = chunk.len();
        rest.consume(length);
        on_unpacked(unpacked);
    }
}

/// Checks that an uncompressed file begins like a recording.
pub(super) fn is_recording(file: &Arc<File>) -> Result<(), Unreadable> {
    check_start(&mut BufReader::with_capacity(CHUNK, Offset::start(Arc::clone(file)))).map(|_| ())
}

/// Reads up to the first event, and so checks that this is a recording. Returns all bytes read.
fn check_start(from: &mut impl BufRead) -> Result<Vec<u8>, Unreadable> {
    let (mut start, mut first, mut others) = (Vec::new(), None, 0);
    loop {
        let (at, left) = (start.len(), MAX_LINE - start.len() as u64);
        let read = from.by_ref().take(left).read_until(b'\n', &mut start);
        let is_over = !matches!(read, Ok(1..));
        let line = after_zeros(unmarked(&start[at..]));
        if !is_over && line.trim_ascii().is_empty() && start.len() as u64 != MAX_LINE {
            continue;
        }
        let why = match (line::read(line), read) {
            (Ok(_), _) => return Ok(start),
            (_, Err(error)) => return Err(error.into()),
            _ if start.len() as u64 == MAX_LINE => Unreadable::Long,
            _ if line.is_empty() => Unreadable::Empty,
            _ if is_export(line.trim_ascii()) => Unreadable::Export,
            (Err(fault), _) => Unreadable::Other(fault),
        };
        others += 1;
        let is_other = is_over || others > MAX_BEFORE || !matches!(why, Unreadable::Other(_));
        if is_other {
            return Err(first.unwrap_or(why));
        }
        first.get_or_insert(why);
    }
}

/// Returns whether a file is a recording, packed or not.
pub fn is_recorded(path: &Path) -> bool {
    if !path.is_file() {
        return false; // a pipe would be waited for
    }
    let Ok(file) = File::open(path) else { return false };
    clean(BufReader::new(file)).is_ok_and(|from| check_start(&mut BufReader::new(from)).is_ok())
}

/// Returns whether the first line is one of the other files that kadscope writes (JSON in several lines, a crawl as a
/// table or graph, a picture), or of reformatted JSON.
fn is_export(line: &[u8]) -> bool {
    matches!(line, b"{" | b"[") || [&b"peer,"[..], b"digraph", b"<svg"].iter().any(|start| line.starts_with(start))
}

/// Returns a line without a byte-order mark. (Joined files have marks inside.)
pub(super) fn unmarked(line: &[u8]) -> &[u8] {
    line.strip_prefix(text::MARK).unwrap_or(line)
}

/// Returns a line without the zeros before it: a power cut leaves them in place of what was written last.
pub(super) fn after_zeros(line: &[u8]) -> &[u8] {
    &line[line.iter().take_while(|byte| **byte == 0).count()..]
}

/// A separate position in a shared file.
pub struct Offset {
    pub(super) file: Arc<File>,
    at: u64,
}

impl Offset {
    /// Begins at the start of a file.
    pub fn start(file: Arc<File>) -> Self {
        Self::at(file, 0)
    }

    pub(super) fn at(file: Arc<File>, at: u64) -> Self {
        Self { file, at }
    }
}

impl Read for Offset {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        #[cfg(unix)]
        let read = std::os::unix::fs::FileExt::read_at(&*self.file, into, self.at)?;
        #[cfg(windows)]
        let read = std::os::windows::fs::FileExt::seek_read(&*self.file, into, self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &[u8] = b"{\"t\":1,\"event\":\"notice\",\"text\":\"a\"}\n";

    #[test]
    fn unpacking_stops_at_first_line_and_at_limit() {
        let plain = tempfile::tempfile().expect("a file");
        let length = || plain.metadata().expect("is open").len();
        let endless = |start: &'static [u8]| BufReader::new(start.chain(io::repeat(0)));
        let unpack = |start, told: &dyn Fn(u64)| unpack(endless(start), &plain, 1 << 20, told);
        assert!(matches!(unpack(b"dear diary\n", &|_| ()), Err(Unreadable::Other(_))));
        assert!(matches!(unpack(b"", &|_| ()), Err(Unreadable::Long)));
        assert_eq!(length(), 0);
        let last = std::cell::Cell::new(0);
        assert!(matches!(unpack(LINE, &|bytes| last.set(bytes)), Err(Unreadable::TooBig(_))));
        assert!(length() <= 1 << 20 && last.get() == length());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn full_temporary_folder_is_an_error() {
        let full = fs::OpenOptions::new().write(true).open("/dev/full").expect("Linux has it");
        let error = unpack(LINE, &full, 1 << 20, &|_| ()).expect_err("takes nothing").to_string();
        assert!(error.starts_with("cannot unpack it to /") && error.contains(": No space left on device"), "{error}");
    }
}
