//! Records a remote node by copying the viewer's spool file, including the events that arrive later.

use std::{
    fs::File,
    io::{self, Read as _, Write as _},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use crate::recording::messages::{recording_result, write_error_message};
use crate::{
    files::{TimeoutWriter, is_still_at},
    recording::{AppendTarget, OffsetReader, damaged_tail_path, join_writer, open_for_append},
};

/// How often to check for new events.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long the final writes may stall before the remaining events are abandoned.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);
const COPY_BUFFER_BYTES: usize = 256 * 1024;

/// A handle to the thread that copies the spool file to a recording.
pub(super) struct SpoolCopier {
    path: PathBuf,
    /// The size of the damaged end that was moved out of the file before appending.
    damaged_bytes: u64,
    control: Arc<CopyControl>,
    /// The thread returns the number of lines that it copied.
    thread: JoinHandle<io::Result<u64>>,
}

/// What a recording begins with, in place of the first bytes of the spool file.
#[derive(Default)]
pub(crate) struct Opening {
    pub(crate) lines: Vec<u8>,
    pub(crate) replaced_bytes: u64,
}

/// The state that the handle shares with its thread.
#[derive(Default)]
struct CopyControl {
    should_stop: AtomicBool,
    copied_bytes: AtomicU64,
}

impl SpoolCopier {
    /// Starts to append the spooled events to the file at `path`. `current_spool` returns the spool file in use.
    pub(super) fn start(
        path: &Path,
        current_spool: impl Fn() -> Arc<File> + Send + 'static,
        open: impl FnOnce(Arc<File>) -> Opening + Send + 'static,
    ) -> io::Result<Self> {
        let AppendTarget { writer, damaged_bytes, .. } = open_for_append(path)?;
        let control = Arc::new(CopyControl::default());

        let thread = thread::Builder::new().name("copying".to_owned()).spawn({
            let path = path.to_owned();
            let control = Arc::clone(&control);
            move || copy_until_stopped(&current_spool, open, &path, writer, &control)
        })?;
        Ok(Self { path: path.to_owned(), damaged_bytes, control, thread })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn is_running(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Copies the remaining events, and returns a message for the user. Gives up if writing stalls.
    pub(super) fn stop(self) -> Result<String, String> {
        self.control.should_stop.store(true, Relaxed);
        let result = match join_writer(self.thread, &self.control.copied_bytes, STALL_TIMEOUT) {
            Some(Ok(Ok(line_count))) => recording_result(&self.path, Some(line_count)),
            Some(Ok(Err(error))) => Err(write_error_message(&self.path, &error)),
            // The thread panicked or stalled.
            Some(Err(_)) | None => recording_result(&self.path, None),
        };

        let mention_damage = |message| match self.damaged_bytes {
            0 => message,
            bytes => {
                format!("{message}; {bytes} damaged bytes were moved to {}", damaged_tail_path(&self.path).display())
            }
        };
        result.map(mention_damage).map_err(mention_damage)
    }
}

/// Copies until a stop is requested and nothing is left. Returns the number of lines copied.
fn copy_until_stopped(
    current_spool: &dyn Fn() -> Arc<File>,
    open: impl FnOnce(Arc<File>) -> Opening,
    path: &Path,
    mut output: TimeoutWriter,
    control: &CopyControl,
) -> io::Result<u64> {
    let mut spool = current_spool();
    let opening = open(Arc::clone(&spool));
    output.write_all(&opening.lines)?;
    let mut reader = OffsetReader::with_offset(Arc::clone(&spool), opening.replaced_bytes);
    let mut buffer = vec![0; COPY_BUFFER_BYTES];
    let mut line_count = count_newlines(&opening.lines);

    loop {
        // Checking these before the read ensures that no event written in between is missed.
        let should_stop = control.should_stop.load(Relaxed);
        let latest_spool = current_spool();

        let length = reader.read(&mut buffer)?;
        let chunk = &buffer[..length];
        output.write_all(chunk)?;
        control.copied_bytes.fetch_add(length as u64, Relaxed);
        line_count += count_newlines(chunk);
        if length > 0 {
            continue;
        }

        if !is_still_at(path, &output.file.metadata()?) {
            return Err(io::Error::other("the file was deleted or moved"));
        }

        if !Arc::ptr_eq(&spool, &latest_spool) {
            // The viewer has switched to a new spool file.
            reader = OffsetReader::new(Arc::clone(&latest_spool));
            spool = latest_spool;
        } else if should_stop {
            return Ok(line_count);
        } else {
            thread::sleep(POLL_INTERVAL);
        }
    }
}

fn count_newlines(bytes: &[u8]) -> u64 {
    bytes.iter().map(|byte| u64::from(*byte == b'\n')).sum()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn moved_damaged_end_is_reported() {
        const LINE: &str = "{\"t\":0,\"event\":\"notice\",\"text\":\"a\"}\n";
        let dir = tempfile::tempdir().expect("a temporary directory");
        let spool_path = dir.path().join("spool");
        let output_path = dir.path().join("output");
        fs::write(&spool_path, LINE).expect("the spool file is written");
        fs::write(&output_path, format!("{LINE}{}", &LINE[..9])).expect("the damaged recording is written");

        let spool = Arc::new(File::open(spool_path).expect("the spool file opens"));
        let copier = SpoolCopier::start(&output_path, move || Arc::clone(&spool), |_| Opening::default())
            .expect("the copier starts");

        let output = output_path.display();
        let expected = format!("recorded 1 line to {output}; 9 damaged bytes were moved to {output}.damaged");
        assert_eq!(copier.stop(), Ok(expected));
    }
}
