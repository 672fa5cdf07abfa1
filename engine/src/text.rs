//! Reads text as editors save it: UTF-8 or UTF-16, with or without a byte-order mark, with any line endings.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::Path,
};

use crate::dht::system;

/// The byte-order mark in UTF-8.
pub const MARK: &[u8] = "\u{feff}".as_bytes();
/// Bytes of the longest line to read: more than any command or address needs.
pub const MAX_LINE: usize = 1024 * 1024;
/// Stands for an invalid character. UTF-8 never contains this byte, so the line is refused and not altered.
const BROKEN: u8 = 0xff;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16 { is_big_endian: bool },
}

impl Encoding {
    /// Detects the encoding. Without a byte-order mark, a zero in every other byte means UTF-16: text has no NUL
    /// characters.
    fn of(start: &[u8]) -> Self {
        match start {
            [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..] => Self::Utf16 { is_big_endian: false },
            [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..] => Self::Utf16 { is_big_endian: true },
            _ => Self::Utf8,
        }
    }
}

/// Returns whether text that begins like this needs no [`CleanReader`]: it is UTF-8, and its first line ends in LF or
/// CRLF.
pub fn is_clean(start: &[u8]) -> bool {
    let end = start.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
    let ends_in_cr = end.is_some_and(|at| start[at] == b'\r' && start.get(at + 1).is_some_and(|next| *next != b'\n'));
    Encoding::of(start) == Encoding::Utf8 && !ends_in_cr
}

/// Reads a whole file.
///
/// # Errors
/// Returns why the file cannot be read, e.g. that it has more than `most` bytes.
pub fn read(file: &File, most: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = file.take(most + 1).read_to_end(&mut bytes)?;
    if read as u64 > most { Err(io::ErrorKind::FileTooLarge.into()) } else { Ok(bytes) }
}

/// Decodes text, and ends each line with LF; returns `None` if the bytes are not text.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let text = io::read_to_string(CleanReader::new(bytes)).ok()?;
    Some(text.trim_start_matches('\u{feff}').to_owned())
}

/// Converts text to UTF-8 with LF line endings. Byte-order marks stay.
pub struct CleanReader<R> {
    from: R,
    /// Known after the first read.
    encoding: Option<Encoding>,
    /// Whether the last byte was a CR: an LF after it belongs to the same line ending.
    is_after_cr: bool,
    /// Bytes of a UTF-16 character that is not complete.
    part: Vec<u8>,
    converted: Vec<u8>,
    /// Bytes of `converted` that were already returned.
    taken: usize,
}

impl<R: BufRead> CleanReader<R> {
    pub fn new(from: R) -> Self {
        Self { from, encoding: None, is_after_cr: false, part: Vec::new(), converted: Vec::new(), taken: 0 }
    }

    /// Converts what can be read without waiting. Returns whether there was anything.
    fn convert(&mut self) -> io::Result<bool> {
        self.taken = 0;
        self.converted.clear();
        let chunk = self.from.fill_buf()?;
        let length = chunk.len();
        if length == 0 {
            let is_cut = !std::mem::take(&mut self.part).is_empty();
            self.converted.extend(is_cut.then_some(BROKEN));
            return Ok(is_cut);
        }
        match *self.encoding.get_or_insert_with(|| Encoding::of(chunk)) {
            Encoding::Utf8 => end_lines_in_lf(chunk, &mut self.converted, &mut self.is_after_cr),
            Encoding::Utf16 { is_big_endian } => {
                self.part.extend_from_slice(chunk);
                let text = utf16(&mut self.part, is_big_endian);
                end_lines_in_lf(&text, &mut self.converted, &mut self.is_after_cr);
            }
        }
        self.from.consume(length);
        Ok(true)
    }
}

impl<R: BufRead> Read for CleanReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.taken == self.converted.len() {
            if !self.convert()? {
                return Ok(0);
            }
        }
        let read = (&self.converted[self.taken..]).read(into)?;
        self.taken += read;
        Ok(read)
    }
}

/// Removes the complete characters from UTF-16 bytes, and returns them as UTF-8.
fn utf16(bytes: &mut Vec<u8>, is_big_endian: bool) -> Vec<u8> {
    let unit = |pair: &[u8]| {
        let pair = [pair[0], pair[1]];
        if is_big_endian { u16::from_be_bytes(pair) } else { u16::from_le_bytes(pair) }
    };
    let mut units: Vec<u16> = bytes.chunks_exact(2).map(unit).collect();
    units.pop_if(|last| (0xd800..0xdc00).contains(last)); // the first half of a surrogate pair
    bytes.drain(..2 * units.len());
    let mut text = Vec::with_capacity(units.len());
    for character in char::decode_utf16(units) {
        match character {
            Ok(character) => text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
            Err(_) => text.push(BROKEN),
        }
    }
    text
}

fn end_lines_in_lf(text: &[u8], into: &mut Vec<u8>, is_after_cr: &mut bool) {
    for (nth, mut part) in text.split(|byte| *byte == b'\r').enumerate() {
        if nth > 0 {
            into.push(b'\n');
            *is_after_cr = true;
        }
        if *is_after_cr && !part.is_empty() {
            part = part.strip_prefix(b"\n").unwrap_or(part);
            *is_after_cr = false;
        }
        into.extend_from_slice(part);
    }
}

/// Why a line cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error("line {0} is longer than {most} MiB", most = MAX_LINE >> 20)]
    TooLong(usize),
    #[error("line {0} is not UTF-8 text; save the file as UTF-8")]
    NotText(usize),
    #[error("cannot read the file: {}", system(.0))]
    Io(#[from] io::Error),
}

/// The numbered lines of a text, without line endings and byte-order marks. (Joined files have marks inside.)
pub struct Lines<R> {
    from: BufReader<CleanReader<R>>,
    /// The number of the last line that was read.
    number: usize,
    /// Whether the rest of an overlong line must be skipped first.
    is_within_line: bool,
}

impl Lines<BufReader<File>> {
    /// Opens a file.
    ///
    /// # Errors
    /// Returns why it cannot be opened.
    pub fn open(path: &Path) -> Result<Self, LineError> {
        Ok(Self::new(BufReader::new(File::open(path)?)))
    }
}

impl<R: BufRead> Lines<R> {
    pub fn new(from: R) -> Self {
        Self { from: BufReader::new(CleanReader::new(from)), number: 0, is_within_line: false }
    }

    fn read(&mut self) -> Result<Option<(usize, String)>, LineError> {
        if std::mem::take(&mut self.is_within_line) {
            self.from.skip_until(b'\n')?;
        }
        let mut line = Vec::new();
        let most = MAX_LINE as u64 + 1; // with its line ending
        if self.from.by_ref().take(most).read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        self.number += 1;
        if line.pop_if(|last| *last == b'\n').is_none() && line.len() > MAX_LINE {
            self.is_within_line = true;
            return Err(LineError::TooLong(self.number));
        }
        let line = String::from_utf8(line).map_err(|_| LineError::NotText(self.number))?;
        Ok(Some((self.number, line.trim_start_matches('\u{feff}').to_owned())))
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = Result<(usize, String), LineError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a few bytes at a time, like a pipe.
    struct Drops<'a>(&'a [u8], usize);

    impl Read for Drops<'_> {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            let most = self.1.min(into.len());
            self.0.read(&mut into[..most])
        }
    }

    fn utf16_of(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    /// Returns a text in every form in which editors save it.
    fn saved(text: &str) -> Vec<Vec<u8>> {
        let mut forms = Vec::new();
        for end in ["\n", "\r\n", "\r"] {
            for mark in ["", "\u{feff}"] {
                let text = format!("{mark}{}", text.replace('\n', end));
                forms.push(utf16_of(&text, u16::to_le_bytes));
                forms.push(utf16_of(&text, u16::to_be_bytes));
                forms.push(text.into_bytes());
            }
        }
        forms
    }

    #[test]
    fn saved_text_reads_like_clean_text() {
        let text = "put grün 👋🏽\n\nget a\n";
        for bytes in saved(text) {
            assert_eq!(decode(&bytes).as_deref(), Some(text), "{bytes:?}");
            for size in [4, 5, 7, 4096] {
                let from = BufReader::with_capacity(size, Drops(&bytes, size));
                let lines: Vec<_> = Lines::new(from).map(|line| line.expect("is text")).collect();
                let expected = [(1, "put grün 👋🏽"), (2, ""), (3, "get a")].map(|(nth, line)| (nth, line.to_owned()));
                assert_eq!(lines, expected, "{bytes:?}, {size} at a time");
            }
        }
    }

    #[test]
    fn broken_characters_are_refused() {
        for bytes in [&b"gr\xfcn"[..], b"\xff\xfea\0\0\xd8a\0", b"\xff\xfea\0b", b"\xff\xfea\0\0\xd8"] {
            assert_eq!(decode(bytes), None, "{bytes:?}");
            assert!(matches!(Lines::new(bytes).next(), Some(Err(LineError::NotText(1)))), "{bytes:?}");
        }
    }

    #[test]
    fn overlong_line_is_skipped() {
        let text = [vec![b'x'; MAX_LINE], b"\n".to_vec(), vec![b'x'; MAX_LINE + 9], b"\nnext".to_vec()].concat();
        let mut lines = Lines::new(&text[..]);
        assert_eq!(lines.next().and_then(Result::ok).map(|(_, line)| line.len()), Some(MAX_LINE));
        assert!(matches!(lines.next(), Some(Err(LineError::TooLong(2)))));
        assert_eq!(lines.next().and_then(Result::ok), Some((3, "next".to_owned())));
        assert!(lines.next().is_none());
    }

    #[test]
    fn endless_line_is_refused_at_once() {
        let mut lines = Lines::new(BufReader::new(io::repeat(b'x')));
        assert!(matches!(lines.next(), Some(Err(LineError::TooLong(1)))));
    }

    #[test]
    fn marks_of_joined_files_are_dropped() {
        let lines = Lines::new("\u{feff}a\n\u{feff}b".as_bytes()).map(|line| line.expect("is text").1);
        assert_eq!(lines.collect::<Vec<_>>(), ["a", "b"]);
    }

    #[test]
    fn only_first_line_decides_whether_text_is_clean() {
        for (start, expected) in
            [("{}\n", true), ("\u{feff}{}\r\n{}\r\n", true), ("{}\r{}\r", false), ("{}\r", true), ("{\0}\0", false)]
        {
            assert_eq!(is_clean(start.as_bytes()), expected, "{start:?}");
        }
    }
}
