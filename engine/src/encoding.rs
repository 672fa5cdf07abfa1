//! Reads text in any form that editors save.
//!
//! The text may be UTF-8, or UTF-16 with a byte order mark, and may use any line ending.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read},
    mem,
    path::Path,
};

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use crate::format::describe_io_error;

/// The byte order mark, encoded as UTF-8.
pub const UTF8_BOM: &[u8] = "\u{feff}".as_bytes();
/// Limit on the length of a line, in bytes. It is more than any command or address needs.
pub const MAX_LINE_BYTES: usize = 1024 * 1024;

const BOM: char = '\u{feff}';

/// Fails if the NUL bytes in `prefix` show that a text is UTF-16 without a byte order mark.
///
/// # Errors
/// The error says how to save the file.
pub fn refuse_unmarked_utf16(prefix: &[u8]) -> io::Result<()> {
    if matches!(prefix, [1..=127, 0, 1..=127, ..] | [0, 1..=127, 0, ..]) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "UTF-16 without a byte order mark; save the file as UTF-8",
        ));
    }
    Ok(())
}

/// Returns `true` if text that starts with `prefix` can be read without a [`NormalizingReader`].
///
/// That is the case if it is not UTF-16, and its first line does not end in a lone CR.
pub fn is_normalized(prefix: &[u8]) -> bool {
    let is_utf16 = matches!(prefix, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) || refuse_unmarked_utf16(prefix).is_err();
    let line_end = prefix.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
    let has_lone_cr = line_end.is_some_and(|index| matches!(prefix[index..], [b'\r', next, ..] if next != b'\n'));
    !is_utf16 && !has_lone_cr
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
    try_decode(bytes).ok()
}

/// Like [`decode`], but says what is wrong with the file.
///
/// # Errors
/// Returns an error if the bytes are not valid text.
pub fn try_decode(bytes: &[u8]) -> Result<String, LineError> {
    refuse_unmarked_utf16(bytes)?;
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let text = text.trim_start_matches(BOM).replace("\r\n", "\n").replace('\r', "\n");
    if has_errors {
        let index = text.lines().position(|line| line.contains(char::REPLACEMENT_CHARACTER)).unwrap_or_default();
        return Err(LineError::NotUtf8 { line: index + 1, is_file: true });
    }
    Ok(text)
}

/// A reader that converts text to UTF-8 with LF line endings. Its first read waits for three bytes.
pub struct NormalizingReader<R> {
    decoder: DecodeReaderBytes<R, Vec<u8>>,
    /// The last byte from the decoder. After a CR, an LF belongs to the same line ending.
    previous: Option<u8>,
}

impl<R: Read> NormalizingReader<R> {
    pub fn new(inner: R) -> Self {
        // Invalid UTF-8 passes through, so that its line is rejected instead of altered.
        Self { decoder: DecodeReaderBytesBuilder::new().utf8_passthru(true).build(inner), previous: None }
    }
}

impl<R: Read> Read for NormalizingReader<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.decoder.read(buf)?;
            if self.previous.is_none() {
                refuse_unmarked_utf16(&buf[..count])?;
            }

            let mut kept = 0;
            for index in 0..count {
                let byte = buf[index];
                if (self.previous.replace(byte), byte) != (Some(b'\r'), b'\n') {
                    buf[kept] = if byte == b'\r' { b'\n' } else { byte };
                    kept += 1;
                }
            }
            if kept > 0 || count == 0 {
                return Ok(kept);
            }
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
    reader: BufReader<R>,
    /// The number of the last line that was read.
    line_number: usize,
    /// Whether the last line was too long, so that its remainder still has to be skipped.
    is_in_long_line: bool,
    /// Whether the text comes from a regular file, as opposed to a pipe.
    is_file: bool,
}

impl Lines<NormalizingReader<File>> {
    /// Opens a file for reading line by line.
    ///
    /// # Errors
    /// Returns an error if the file cannot be opened.
    pub fn open(path: &Path) -> Result<Self, LineError> {
        Ok(Self { is_file: path.is_file(), ..Self::new(NormalizingReader::new(File::open(path)?)) })
    }
}

impl<R: Read> Lines<R> {
    /// Reads UTF-8 text whose lines end in LF.
    pub fn new(inner: R) -> Self {
        Self { reader: BufReader::new(inner), line_number: 0, is_in_long_line: false, is_file: false }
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

impl<R: Read> Iterator for Lines<R> {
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
            let text = text.replace('\n', newline);
            let marked = format!("{BOM}{text}");
            forms.extend([u16::to_le_bytes, u16::to_be_bytes].map(|to_bytes| encode_utf16(&marked, to_bytes)));
            forms.extend([marked.into_bytes(), text.into_bytes()]);
        }
        forms
    }

    #[test]
    fn all_encodings_decode_to_same_text() {
        let text = "put grün 👋🏽\n\nget a\n";
        for bytes in all_encodings(text) {
            assert_eq!(decode(&bytes).as_deref(), Some(text), "{bytes:?}");
            for size in [1, 5, 7, 4096] {
                let reader = NormalizingReader::new(ChunkedReader { bytes: &bytes, chunk_size: size });
                let lines: Vec<_> = Lines::new(reader).map(|line| line.expect("is text")).collect();
                let expected =
                    [(1, "put grün 👋🏽"), (2, ""), (3, "get a")].map(|(number, line)| (number, line.to_owned()));
                assert_eq!(lines, expected, "{bytes:?}, {size} at a time");
            }
        }
    }

    #[test]
    fn invalid_utf8_is_rejected() {
        for bytes in [&b"gr\xfcn"[..], b"\xef\xbb\xbfgr\xfcn"] {
            assert_eq!(decode(bytes), None, "{bytes:?}");
            let first = Lines::new(NormalizingReader::new(bytes)).next();
            assert!(matches!(first, Some(Err(LineError::NotUtf8 { line: 1, .. }))), "{bytes:?}: {first:?}");
        }
    }

    #[test]
    fn utf16_without_its_mark_is_refused_with_advice() {
        for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let error = io::read_to_string(NormalizingReader::new(&encode_utf16("get a", to_bytes)[..]));
            assert!(error.is_err_and(|error| error.to_string().ends_with("save the file as UTF-8")));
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
        let mut lines = Lines::new(io::repeat(b'x'));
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
