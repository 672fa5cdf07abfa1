//! Opens a recording for random access, even if it is compressed, has a different encoding, or comes from a pipe.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    gzip::{GZIP_MAGIC, GzipReader},
    line::{self, DecodeError},
};
use crate::{
    encoding::{self, NormalizingReader},
    files,
    format::describe_io_error,
};

/// Limit on the length of a line. It is many times what the largest routing table needs.
pub(super) const MAX_EVENT_LINE_BYTES: u64 = 16 * 1024 * 1024;
pub(super) const READ_BUFFER_BYTES: usize = 256 * 1024;
/// Limit on the invalid lines before the first event, such as messages of the program that wrote the file.
const MAX_LEADING_INVALID_LINES: usize = 10;
/// Limit on the size of the temporary copy of a recording, which is enough for hours of a busy network. A recording
/// that needs no copy may have any size.
const MAX_TEMPORARY_COPY_BYTES: u64 = 8 << 30;

/// A compression format that is recognized only in order to give a helpful error.
struct UnsupportedCompression {
    magic: &'static [u8],
    name: &'static str,
    /// The command that decompresses the format.
    command: &'static str,
}

const UNSUPPORTED_COMPRESSIONS: [UnsupportedCompression; 5] = [
    UnsupportedCompression { magic: b"\x28\xb5\x2f\xfd", name: "zstd", command: "unzstd" },
    UnsupportedCompression { magic: b"\xfd7zXZ\0", name: "xz", command: "unxz" },
    UnsupportedCompression { magic: b"BZh", name: "bzip2", command: "bunzip2" },
    UnsupportedCompression { magic: b"\x04\x22\x4d\x18", name: "lz4", command: "unlz4" },
    UnsupportedCompression { magic: b"PK\x03\x04", name: "zip", command: "unzip" },
];

/// An error that prevents a recording or a running node from being opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("cannot read the file: {}", describe_io_error(.0))]
    Io(#[from] io::Error),
    #[error("this is a directory")]
    IsDirectory,
    #[error("the file is empty")]
    Empty,
    #[error("the gzip file is damaged: {}", describe_io_error(.0))]
    CorruptGzip(io::Error),
    /// The file is compressed in an unsupported format. The fields are its name and the command that decompresses it.
    #[error("the file is compressed with {}; decompress it first with `{} FILE`", .0, .1)]
    UnsupportedCompression(&'static str, &'static str),
    /// The decompressed recording exceeds this many bytes.
    #[error(
        "the decompressed recording is larger than {} GiB; decompress it to a file and replay that instead",
        (*.0) >> 30
    )]
    TooLarge(u64),
    /// The decompressed recording cannot be written to this directory.
    #[error(
        "cannot decompress the recording to {}: {}; free up some space, or set TMPDIR to another directory",
        (.0).display(), describe_io_error(.1)
    )]
    TemporaryCopyFailed(PathBuf, io::Error),
    /// The lines received from an attached node cannot be stored in this directory.
    #[error(
        "cannot buffer events in {}: {}; free up some space, or set TMPDIR to another directory",
        (.0).display(), describe_io_error(.1)
    )]
    SpoolFailed(PathBuf, io::Error),
    /// The connection to the node failed.
    #[error("cannot connect: {}", describe_io_error(.0))]
    NotConnected(io::Error),
    #[error(
        "sockets are only supported on Linux and macOS; start the node with --record FILE and use `kadscope attach \
         FILE`"
    )]
    SocketsUnsupported,
    /// The socket belongs to a different user, whose name is given.
    #[error("this socket can only be opened by its owner, {0}; run the command as that user or with sudo")]
    OwnedByOtherUser(String),
    /// Nothing listens on the socket, but other instances are running. The text lists the commands to attach to them.
    #[error("the program that created this socket has exited, but other instances are running: {0}")]
    OtherInstances(String),
    /// The connection was closed before the first line arrived, for the given reason.
    #[error("no events received: {0}")]
    ClosedBeforeFirstLine(String),
    /// The node did not send its history in time. A forwarding command may have said why.
    #[error(
        "no response within {}; the program may be suspended or overloaded{}",
        crate::format::format_exact_duration(*.limit),
        .last_error.as_ref().map_or_default(|error| format!(". The command printed: {error}"))
    )]
    TimedOut { limit: std::time::Duration, last_error: Option<String> },
    #[error("the node exited or closed the connection, as it does if a reader falls far behind")]
    Closed,
    /// The source does not belong with the others of a viewer.
    #[error("{0}")]
    Unrelated(String),
    #[error("no such file or socket; is the node running?")]
    NotFound,
    #[error("only a regular, uncompressed file can be followed as it grows; use `kadscope replay` instead")]
    CannotFollow,
    /// The file is one of the other kinds that kadscope writes, or is reformatted JSON.
    #[error(
        "not a recording: expected one JSON object per line, but this looks like an export, an image or other JSON"
    )]
    IsExport,
    #[error(
        "this is a script, not a recording; run it with `kadscope run FILE`, or play it with `kadscope demo --script \
         FILE`"
    )]
    IsScript,
    #[error("not a recording: line 1 is too long")]
    FirstLineTooLong,
    #[error("not a recording: line 1: {0}")]
    InvalidFirstLine(DecodeError),
    #[error("not a recording: line 1 does not identify the recorded node")]
    MissingNode,
}

impl OpenError {
    /// Returns whether the error means that the observed program has not started yet.
    pub fn is_not_running(&self) -> bool {
        match self {
            Self::NotFound => true,
            Self::NotConnected(error) => {
                matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
            }
            _ => false,
        }
    }
}

/// Opens a file, and checks that it is a recording.
///
/// Compressed files, pipes and other encodings are first copied to a temporary file to allow seeking. During the copy,
/// `on_progress` is called with the number of bytes written so far.
pub(super) fn open(path: &Path, on_progress: &dyn Fn(u64)) -> Result<Arc<File>, OpenError> {
    if fs::metadata(path)?.is_dir() {
        return Err(OpenError::IsDirectory);
    }

    let file = File::open(path)?;
    let is_regular_file = file.metadata()?.is_file();
    let mut input = BufReader::with_capacity(READ_BUFFER_BYTES, file);
    let prefix = input.fill_buf()?;
    check_supported(prefix)?;

    let is_gzip = prefix.starts_with(&GZIP_MAGIC);
    if is_regular_file && !is_gzip && encoding::is_normalized(prefix) {
        let file = Arc::new(input.into_inner());
        validate_recording(&file)?;
        return Ok(file);
    }

    let decoded = BufReader::with_capacity(READ_BUFFER_BYTES, decode_stream(input)?);
    let copy = files::temporary_file().map_err(temporary_file_error)?;
    match copy_recording(decoded, &copy, MAX_TEMPORARY_COPY_BYTES, on_progress) {
        Ok(()) => Ok(Arc::new(copy)),
        // An I/O error without an OS error code comes from the decompressor.
        Err(OpenError::Io(error)) if is_gzip && error.raw_os_error().is_none() => Err(OpenError::CorruptGzip(error)),
        Err(error) => Err(error),
    }
}

/// Opens a recording that another process is still writing. Such a file cannot be decompressed or converted.
pub(super) fn open_growing(path: &Path) -> Result<Arc<File>, OpenError> {
    let file = File::open(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => OpenError::NotFound,
        _ => error.into(),
    })?;

    let mut buffer = vec![0; READ_BUFFER_BYTES];
    let bytes_read = if file.metadata()?.is_file() { (&file).read(&mut buffer)? } else { 0 };
    let prefix = &buffer[..bytes_read];
    if prefix.starts_with(&GZIP_MAGIC) || !encoding::is_normalized(prefix) {
        return Err(OpenError::CannotFollow);
    }

    let file = Arc::new(file);
    validate_recording(&file)?;
    Ok(file)
}

/// Wraps `input` in a reader that decompresses it and converts it to UTF-8, as far as either is necessary.
pub(super) fn decode_stream<'a>(mut input: impl BufRead + Send + 'a) -> Result<Box<dyn Read + Send + 'a>, OpenError> {
    let prefix = input.fill_buf()?;
    check_supported(prefix)?;

    if prefix.starts_with(&GZIP_MAGIC) {
        let decompressed = BufReader::with_capacity(READ_BUFFER_BYTES, GzipReader::new(input));
        Ok(Box::new(NormalizingReader::new(decompressed)))
    } else if encoding::is_normalized(prefix) {
        Ok(Box::new(input))
    } else {
        Ok(Box::new(NormalizingReader::new(input)))
    }
}

/// Fails if the first bytes of a file show that it is empty, or is compressed with anything other than gzip.
fn check_supported(prefix: &[u8]) -> Result<(), OpenError> {
    if prefix.is_empty() {
        return Err(OpenError::Empty);
    }
    match UNSUPPORTED_COMPRESSIONS.iter().find(|format| prefix.starts_with(format.magic)) {
        Some(format) => Err(OpenError::UnsupportedCompression(format.name, format.command)),
        None => Ok(()),
    }
}

fn temporary_file_error(error: io::Error) -> OpenError {
    OpenError::TemporaryCopyFailed(files::temporary_dir(), error)
}

/// Copies `input` to `output`, provided that it starts like a recording and has at most `max_bytes` bytes.
fn copy_recording(
    mut input: impl BufRead,
    mut output: &File,
    max_bytes: u64,
    on_progress: &dyn Fn(u64),
) -> Result<(), OpenError> {
    let consumed = read_through_first_event(&mut input)?;
    let mut input = io::Cursor::new(consumed).chain(input);
    let mut bytes_copied = 0;

    loop {
        let chunk = match input.fill_buf() {
            Ok([]) => return Ok(()),
            Ok(chunk) => chunk,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) if error.raw_os_error().is_some() => return Err(error.into()),
            // The compressed data is damaged from here on, but everything before it can still be played.
            Err(_) => return Ok(()),
        };

        let chunk_len = chunk.len();
        bytes_copied += chunk_len as u64;
        if bytes_copied > max_bytes {
            return Err(OpenError::TooLarge(max_bytes));
        }

        output.write_all(chunk).map_err(temporary_file_error)?;
        input.consume(chunk_len);
        on_progress(bytes_copied);
    }
}

/// Checks that an uncompressed file starts like a recording.
pub(super) fn validate_recording(file: &Arc<File>) -> Result<(), OpenError> {
    let mut input = BufReader::with_capacity(READ_BUFFER_BYTES, OffsetReader::new(Arc::clone(file)));
    read_through_first_event(&mut input)?;
    Ok(())
}

/// Reads up to and including the first valid line, and returns all bytes that were consumed.
///
/// Blank lines and a few invalid ones are skipped. If no valid line follows, the error describes the first invalid one.
fn read_through_first_event(input: &mut impl BufRead) -> Result<Vec<u8>, OpenError> {
    let mut consumed = Vec::new();
    let mut first_error = None;
    let mut invalid_lines = 0;

    loop {
        let line_start = consumed.len();
        let limit = MAX_EVENT_LINE_BYTES - line_start as u64;
        let read_result = input.by_ref().take(limit).read_until(b'\n', &mut consumed);
        let is_at_end = !matches!(read_result, Ok(1..));
        let is_at_limit = consumed.len() as u64 == MAX_EVENT_LINE_BYTES;

        let line = strip_leading_zeros(strip_bom(&consumed[line_start..]));
        if line.trim_ascii().is_empty() && !is_at_end && !is_at_limit {
            continue;
        }

        // A valid line counts even if a read error came right after it.
        let Err(decode_error) = line::decode_line(line) else { return Ok(consumed) };
        read_result?;

        let error = if is_at_limit {
            OpenError::FirstLineTooLong
        } else if line.is_empty() {
            OpenError::Empty
        } else if looks_like_export(line.trim_ascii()) {
            OpenError::IsExport
        } else {
            OpenError::InvalidFirstLine(decode_error)
        };

        invalid_lines += 1;
        let can_skip =
            matches!(error, OpenError::InvalidFirstLine(_)) && !is_at_end && invalid_lines <= MAX_LEADING_INVALID_LINES;
        if !can_skip {
            return Err(first_error.unwrap_or(error));
        }
        first_error.get_or_insert(error);
    }
}

/// Returns `true` if `path` is a regular file that contains a recording, whether or not it is compressed.
pub fn is_recording_file(path: &Path) -> bool {
    // Opening a pipe would block.
    if !path.is_file() {
        return false;
    }

    let Ok(file) = File::open(path) else { return false };
    let Ok(decoded) = decode_stream(BufReader::new(file)) else { return false };
    read_through_first_event(&mut BufReader::new(decoded)).is_ok()
}

/// Returns `true` if `line` is the first line of multi-line JSON, of a crawl in CSV or DOT format, or of an SVG image.
fn looks_like_export(line: &[u8]) -> bool {
    const EXPORT_PREFIXES: [&[u8]; 3] = [b"peer,", b"digraph", b"<svg"];
    matches!(line, b"{" | b"[") || EXPORT_PREFIXES.iter().any(|prefix| line.starts_with(prefix))
}

/// Removes a leading byte order mark. Concatenated files can have one at the start of any line.
pub(super) fn strip_bom(line: &[u8]) -> &[u8] {
    line.strip_prefix(encoding::UTF8_BOM).unwrap_or(line)
}

/// Removes leading zero bytes, which a power cut leaves in place of the data that was written last.
pub(super) fn strip_leading_zeros(line: &[u8]) -> &[u8] {
    let zero_count = line.iter().take_while(|&&byte| byte == 0).count();
    &line[zero_count..]
}

/// Reads a shared file at its own offset, independently of other readers and writers.
pub struct OffsetReader {
    pub(super) file: Arc<File>,
    offset: u64,
}

impl OffsetReader {
    /// Creates a reader at the start of the file.
    pub fn new(file: Arc<File>) -> Self {
        Self::with_offset(file, 0)
    }

    pub(crate) fn with_offset(file: Arc<File>, offset: u64) -> Self {
        Self { file, offset }
    }
}

impl Read for OffsetReader {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        #[cfg(unix)]
        let bytes_read = std::os::unix::fs::FileExt::read_at(&*self.file, buf, self.offset)?;
        #[cfg(windows)]
        let bytes_read = std::os::windows::fs::FileExt::seek_read(&*self.file, buf, self.offset)?;
        self.offset += bytes_read as u64;
        Ok(bytes_read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &[u8] = b"{\"t\":1,\"event\":\"notice\",\"text\":\"a\"}\n";
    const MAX_BYTES: u64 = 1 << 20;

    #[test]
    fn copy_stops_at_invalid_start_and_at_size_limit() {
        let output = tempfile::tempfile().expect("a temporary file");
        let output_len = || output.metadata().expect("the file is open").len();
        let copy_endless = |prefix: &'static [u8], on_progress: &dyn Fn(u64)| {
            copy_recording(BufReader::new(prefix.chain(io::repeat(0))), &output, MAX_BYTES, on_progress)
        };

        let result = copy_endless(b"dear diary\n", &|_| ());
        assert!(matches!(result, Err(OpenError::InvalidFirstLine(_))), "{result:?}");
        let result = copy_endless(b"", &|_| ());
        assert!(matches!(result, Err(OpenError::FirstLineTooLong)), "{result:?}");
        assert_eq!(output_len(), 0);

        let progress = std::cell::Cell::new(0);
        let result = copy_endless(LINE, &|bytes| progress.set(bytes));
        assert!(matches!(result, Err(OpenError::TooLarge(_))), "{result:?}");
        assert!(output_len() <= MAX_BYTES, "{} bytes were written", output_len());
        assert_eq!(progress.get(), output_len());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn full_temporary_directory_is_an_error() {
        let full = fs::OpenOptions::new().write(true).open("/dev/full").expect("Linux has /dev/full");
        let error = copy_recording(LINE, &full, MAX_BYTES, &|_| ()).expect_err("the device is full").to_string();
        assert!(error.starts_with("cannot decompress the recording to /"), "{error}");
        assert!(error.contains(": No space left on device"), "{error}");
    }
}
