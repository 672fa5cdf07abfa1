//! Decompresses recordings in the gzip format.

use std::{
    io::{self, BufRead, Read},
    mem,
};

use flate2::bufread::GzDecoder;

/// The first bytes of a gzip file (RFC 1952).
pub(super) const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// A reader that decompresses all members of a gzip file in turn.
///
/// Uncompressed lines after the last member are passed through unchanged. kadscope 0.1.0 wrote such lines when it
/// recorded to a compressed file.
pub(super) enum GzipReader<R> {
    Member(GzDecoder<R>),
    Uncompressed(R),
    Finished,
}

impl<R: BufRead> GzipReader<R> {
    pub(super) fn new(input: R) -> Self {
        Self::Member(GzDecoder::new(input))
    }

    /// Decides how to read the input that follows a complete member.
    fn after_member(mut input: R) -> io::Result<Self> {
        Ok(match input.fill_buf()?.first() {
            Some(b'{') => Self::Uncompressed(input),
            Some(&byte) if byte == GZIP_MAGIC[0] => Self::new(input),
            // Anything else is padding.
            _ => Self::Finished,
        })
    }
}

impl<R: BufRead> Read for GzipReader<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        loop {
            let bytes_read = match self {
                Self::Member(decoder) => decoder.read(buf)?,
                Self::Uncompressed(input) => return input.read(buf),
                Self::Finished => return Ok(0),
            };
            if bytes_read > 0 || buf.is_empty() {
                return Ok(bytes_read);
            }

            if let Self::Member(decoder) = mem::replace(self, Self::Finished) {
                *self = Self::after_member(decoder.into_inner())?;
            }
        }
    }
}
