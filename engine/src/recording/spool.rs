//! A temporary file for lines that arrive while they are played. It has no name, so it ends with the process.

use std::{
    fs::File,
    io::{self, Write},
    sync::Arc,
};

use super::Unreadable;
use crate::files;

/// Writes to the file. Readers have positions of their own.
pub struct Spool {
    file: Arc<File>,
    written: u64,
}

impl Spool {
    /// Creates the file in the temporary folder.
    ///
    /// # Errors
    /// Returns why this is not possible.
    pub fn new() -> Result<Self, Unreadable> {
        let file = files::temporary().map_err(|error| Unreadable::NotKept(files::temporary_folder(), error))?;
        Ok(Self { file: Arc::new(file), written: 0 })
    }

    pub fn file(&self) -> Arc<File> {
        Arc::clone(&self.file)
    }

    /// Returns the number of bytes written.
    pub fn written(&self) -> u64 {
        self.written
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        #[cfg(unix)]
        let written = std::os::unix::fs::FileExt::write_at(&*self.file, bytes, self.written)?;
        #[cfg(windows)]
        let written = std::os::windows::fs::FileExt::seek_write(&*self.file, bytes, self.written)?;
        self.written += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
