//! Reads text in any form that editors save.
//!
//! The text may be UTF-8 or UTF-16, with or without a byte order mark, and may use any line ending.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    mem,
    ops::Range,
    path::Path,
};

use crate::format::describe_io_error;

/// The byte order mark, encoded as UTF-8.
pub const UTF8_BOM: &[u8] = "\u{feff}".as_bytes();
/// Limit on the length of a line, in bytes. It is more than any command or address needs.
pub const MAX_LINE_BYTES: usize = 1024 * 1024;

const BOM: char = '\u{feff}';
/// The byte that replaces invalid UTF-16. It never occurs in UTF-8, so the line is rejected instead of altered.
const INVALID_UTF8_BYTE: u8 = 0xff;
/// The UTF-16 code units that start a surrogate pair.
const HIGH_SURROGATES: Range<u16> = 0xd800..0xdc00;

#[derive(Clone, Copy, PartialEq, Eq)]
enum ByteOrder {
    LittleEndian,
    BigEndian,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16(ByteOrder),
}

impl Encoding {
    /// Detects the encoding from the first bytes of a text.
    ///
    /// Text contains no NUL characters, so a zero in every other byte indicates UTF-16 even without a byte order mark.
    fn detect(prefix: &[u8]) -> Self {
        match prefix {
            [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..] => Self::Utf16(ByteOrder::LittleEndian),
            [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..] => Self::Utf16(ByteOrder::BigEndian),
            _ => Self::Utf8,
        }
    }
}

/// Returns `true` if text that starts with `prefix` can be read without a [`NormalizingReader`].
///
/// That is the case if it is UTF-8 and its first line does not end in a lone CR.
pub fn is_normalized(prefix: &[u8]) -> bool {
    let line_end = prefix.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
    let has_lone_cr = line_end.is_some_and(|index| matches!(prefix[index..], [b'\r', next, ..] if next != b'\n'));
    Encoding::detect(prefix) == Encoding::Utf8 && !has_lone_cr
}

/// Reads a key, a certificate or a configuration file into memory.
///
/// # Errors
/// Returns an error if the file cannot be read, or if it is far larger than any such file.
pub fn read_small_file(path: &Path) -> io::Result<Vec<u8>> {
    const MAX_BYTES: u64 = 1 << 20;

    read_limited(&File::open(path)?, MAX_BYTES)
}

/// Reads a whole file into memory.
///
/// # Errors
/// Returns an error if the file cannot be read, or if it is larger than `max_bytes`.
pub fn read_limited(file: &File, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(bytes)
}

/// Decodes bytes into a string with LF line endings and no leading byte order mark.
///
/// Returns `None` if the bytes are not valid text.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let text = io::read_to_string(NormalizingReader::new(bytes)).ok()?;
    Some(text.trim_start_matches(BOM).to_owned())
}

/// A reader that converts text to UTF-8 with LF line endings. Byte order marks are preserved.
pub struct NormalizingReader<R> {
    inner: R,
    /// The encoding of the input, which is detected on the first read.
    encoding: Option<Encoding>,
    line_endings: LineEndingConverter,
    /// The bytes of a UTF-16 character that has not been read completely.
    incomplete_char: Vec<u8>,
    output: Vec<u8>,
    /// The number of bytes of `output` that have already been returned.
    output_position: usize,
}

impl<R: BufRead> NormalizingReader<R> {
    pub fn new(inner: R) -> Self {
        Self {
            inner,
            encoding: None,
            line_endings: LineEndingConverter::default(),
            incomplete_char: Vec::new(),
            output: Vec::new(),
            output_position: 0,
        }
    }

    /// Replaces the output with the conversion of the next chunk of input. Returns `false` at the end of the input.
    fn refill(&mut self) -> io::Result<bool> {
        self.output.clear();
        self.output_position = 0;

        let chunk = self.inner.fill_buf()?;
        if chunk.is_empty() {
            if self.incomplete_char.is_empty() {
                return Ok(false);
            }
            // The input ends in the middle of a character.
            self.incomplete_char.clear();
            self.output.push(INVALID_UTF8_BYTE);
            return Ok(true);
        }

        match *self.encoding.get_or_insert_with(|| Encoding::detect(chunk)) {
            Encoding::Utf8 => self.line_endings.convert(chunk, &mut self.output),
            Encoding::Utf16(byte_order) => {
                self.incomplete_char.extend_from_slice(chunk);
                let utf8 = drain_utf16(&mut self.incomplete_char, byte_order);
                self.line_endings.convert(&utf8, &mut self.output);
            }
        }

        let chunk_len = chunk.len();
        self.inner.consume(chunk_len);
        Ok(true)
    }
}

impl<R: BufRead> Read for NormalizingReader<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        while self.output_position == self.output.len() {
            if !self.refill()? {
                return Ok(0);
            }
        }

        let bytes_read = (&self.output[self.output_position..]).read(buf)?;
        self.output_position += bytes_read;
        Ok(bytes_read)
    }
}

/// Removes all complete characters from a buffer of UTF-16 bytes, and returns them as UTF-8.
fn drain_utf16(bytes: &mut Vec<u8>, byte_order: ByteOrder) -> Vec<u8> {
    let to_code_unit = match byte_order {
        ByteOrder::LittleEndian => u16::from_le_bytes,
        ByteOrder::BigEndian => u16::from_be_bytes,
    };
    let (pairs, _) = bytes.as_chunks();
    let mut code_units: Vec<u16> = pairs.iter().copied().map(to_code_unit).collect();

    // The first half of a surrogate pair stays in the buffer until the second half arrives.
    code_units.pop_if(|last| HIGH_SURROGATES.contains(last));
    bytes.drain(..2 * code_units.len());

    let mut utf8 = Vec::with_capacity(code_units.len());
    for decoded in char::decode_utf16(code_units) {
        match decoded {
            Ok(character) => utf8.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
            Err(_) => utf8.push(INVALID_UTF8_BYTE),
        }
    }
    utf8
}

/// Converts CR and CRLF to LF, even if a CRLF is split across two chunks.
#[derive(Default)]
struct LineEndingConverter {
    /// Whether the last byte was a CR. If so, a following LF belongs to the same line ending.
    is_after_cr: bool,
}

impl LineEndingConverter {
    fn convert(&mut self, input: &[u8], output: &mut Vec<u8>) {
        for (index, mut segment) in input.split(|&byte| byte == b'\r').enumerate() {
            if index > 0 {
                output.push(b'\n');
                self.is_after_cr = true;
            }
            if self.is_after_cr && !segment.is_empty() {
                segment = segment.strip_prefix(b"\n").unwrap_or(segment);
                self.is_after_cr = false;
            }
            output.extend_from_slice(segment);
        }
    }
}

/// An error from reading a line. The numbers are one-based line numbers.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error("line {0} is longer than {limit} MiB", limit = MAX_LINE_BYTES >> 20)]
    TooLong(usize),
    #[error("line {line} is not UTF-8 text; {}", if *.is_file { "save the file as UTF-8" } else { "convert the input to UTF-8" })]
    NotUtf8 { line: usize, is_file: bool },
    #[error("cannot read the file: {}", describe_io_error(.0))]
    Io(#[from] io::Error),
}

/// An iterator over the lines of a text and their one-based numbers.
///
/// Line endings are removed, and so are byte order marks, which concatenated files can have at the start of any line.
pub struct Lines<R> {
    reader: BufReader<NormalizingReader<R>>,
    /// The number of the last line that was read.
    line_number: usize,
    /// Whether the last line was too long, so that its remainder still has to be skipped.
    is_in_long_line: bool,
    /// Whether the text comes from a regular file, as opposed to a pipe.
    is_file: bool,
}

impl Lines<BufReader<File>> {
    /// Opens a file for reading line by line.
    ///
    /// # Errors
    /// Returns an error if the file cannot be opened.
    pub fn open(path: &Path) -> Result<Self, LineError> {
        Ok(Self { is_file: path.is_file(), ..Self::new(BufReader::new(File::open(path)?)) })
    }
}

impl<R: BufRead> Lines<R> {
    pub fn new(inner: R) -> Self {
        Self {
            reader: BufReader::new(NormalizingReader::new(inner)),
            line_number: 0,
            is_in_long_line: false,
            is_file: false,
        }
    }

    fn read_line(&mut self) -> Result<Option<(usize, String)>, LineError> {
        if mem::take(&mut self.is_in_long_line) {
            self.reader.skip_until(b'\n')?;
        }

        let mut line = Vec::new();
        let limit_with_newline = MAX_LINE_BYTES as u64 + 1;
        if self.reader.by_ref().take(limit_with_newline).read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        self.line_number += 1;

        if line.ends_with(b"\n") {
            line.pop();
        } else if line.len() > MAX_LINE_BYTES {
            self.is_in_long_line = true;
            return Err(LineError::TooLong(self.line_number));
        }

        let line = String::from_utf8(line)
            .map_err(|_| LineError::NotUtf8 { line: self.line_number, is_file: self.is_file })?;
        Ok(Some((self.line_number, line.trim_start_matches(BOM).to_owned())))
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = Result<(usize, String), LineError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read_line().transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reader that returns only a few bytes at a time, like a pipe.
    struct ChunkedReader<'a> {
        bytes: &'a [u8],
        chunk_size: usize,
    }

    impl Read for ChunkedReader<'_> {
        fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
            let len = self.chunk_size.min(buf.len());
            self.bytes.read(&mut buf[..len])
        }
    }

    fn encode_utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    /// Encodes a text in every combination of encoding, byte order mark and line ending.
    fn all_encodings(text: &str) -> Vec<Vec<u8>> {
        let mut forms = Vec::new();
        for newline in ["\n", "\r\n", "\r"] {
            for bom in ["", "\u{feff}"] {
                let text = format!("{bom}{}", text.replace('\n', newline));
                forms.push(encode_utf16(&text, u16::to_le_bytes));
                forms.push(encode_utf16(&text, u16::to_be_bytes));
                forms.push(text.into_bytes());
            }
        }
        forms
    }

    #[test]
    fn all_encodings_decode_to_same_text() {
        let text = "put grün 👋🏽\n\nget a\n";
        for bytes in all_encodings(text) {
            assert_eq!(decode(&bytes).as_deref(), Some(text), "{bytes:?}");
            for size in [4, 5, 7, 4096] {
                let reader = BufReader::with_capacity(size, ChunkedReader { bytes: &bytes, chunk_size: size });
                let lines: Vec<_> = Lines::new(reader).map(|line| line.expect("is text")).collect();
                let expected =
                    [(1, "put grün 👋🏽"), (2, ""), (3, "get a")].map(|(number, line)| (number, line.to_owned()));
                assert_eq!(lines, expected, "{bytes:?}, {size} at a time");
            }
        }
    }

    #[test]
    fn invalid_characters_are_rejected() {
        for bytes in [&b"gr\xfcn"[..], b"\xff\xfea\0\0\xd8a\0", b"\xff\xfea\0b", b"\xff\xfea\0\0\xd8"] {
            assert_eq!(decode(bytes), None, "{bytes:?}");
            let first = Lines::new(bytes).next();
            assert!(matches!(first, Some(Err(LineError::NotUtf8 { line: 1, .. }))), "{bytes:?}: {first:?}");
        }
    }

    #[test]
    fn overlong_line_is_skipped() {
        let text =
            [vec![b'x'; MAX_LINE_BYTES], b"\n".to_vec(), vec![b'x'; MAX_LINE_BYTES + 9], b"\nnext".to_vec()].concat();
        let mut lines = Lines::new(&text[..]);
        assert_eq!(lines.next().and_then(Result::ok).map(|(_, line)| line.len()), Some(MAX_LINE_BYTES));
        assert!(matches!(lines.next(), Some(Err(LineError::TooLong(2)))));
        assert_eq!(lines.next().and_then(Result::ok), Some((3, "next".to_owned())));
        assert!(lines.next().is_none());
    }

    #[test]
    fn endless_line_is_rejected_without_reading_all_of_it() {
        let mut lines = Lines::new(BufReader::new(io::repeat(b'x')));
        assert!(matches!(lines.next(), Some(Err(LineError::TooLong(1)))));
    }

    #[test]
    fn boms_of_concatenated_files_are_removed() {
        let lines = Lines::new("\u{feff}a\n\u{feff}b".as_bytes()).map(|line| line.expect("is text").1);
        assert_eq!(lines.collect::<Vec<_>>(), ["a", "b"]);
    }

    #[test]
    fn only_first_line_decides_whether_text_is_clean() {
        for (prefix, expected) in
            [("{}\n", true), ("\u{feff}{}\r\n{}\r\n", true), ("{}\r{}\r", false), ("{}\r", true), ("{\0}\0", false)]
        {
            assert_eq!(is_normalized(prefix.as_bytes()), expected, "{prefix:?}");
        }
    }
}
