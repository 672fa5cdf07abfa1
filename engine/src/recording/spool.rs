//! A temporary file that stores incoming lines while they are being played.
//!
//! The file has no name, so it disappears when the process exits.

use std::{
    fs::File,
    io::{self, Write},
    sync::Arc,
};

use super::OpenError;
use crate::files;

/// The writing end of the temporary file. It uses positional writes, so that readers can keep their own offsets.
pub struct Spool {
    file: Arc<File>,
    bytes_written: u64,
}

impl Spool {
    /// Creates an empty file in the temporary directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be created.
    pub fn new() -> Result<Self, OpenError> {
        let file = files::temporary_file().map_err(|error| OpenError::SpoolFailed(files::temporary_dir(), error))?;
        Ok(Self { file: Arc::new(file), bytes_written: 0 })
    }

    /// Returns a handle for reading the file.
    pub fn file(&self) -> Arc<File> {
        Arc::clone(&self.file)
    }

    /// Returns the number of bytes written so far.
    pub fn bytes_written(&self) -> u64 {
        self.bytes_written
    }
}

impl Write for Spool {
    fn write(&mut self, buf: &[u8]) -> io::Result<usize> {
        #[cfg(unix)]
        let written = std::os::unix::fs::FileExt::write_at(&*self.file, buf, self.bytes_written)?;
        #[cfg(windows)]
        let written = std::os::windows::fs::FileExt::seek_write(&*self.file, buf, self.bytes_written)?;
        self.bytes_written += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
