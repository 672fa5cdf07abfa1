//! Opens a recording or a remote node without blocking signals, since a pipe or a large file can take arbitrarily long.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use tokio::{select, task::spawn_blocking, time::sleep};

use crate::{
    lifecycle::Error,
    stderr::{PROGRESS_DELAY, ProgressLine, print_message},
};
use kadscope_engine::{
    remote::{self, AttachTarget},
    replay::{self, ReplaySession},
};

/// How often to check whether the observed program has started.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A socket that stays silent for this long gets a hint. The tap's own warning about its swarm is printed earlier.
const SILENT_SOCKET_TIMEOUT: Duration = Duration::from_secs(5);
const SILENT_SOCKET_HINT: &str =
    "connected, but received no events. The program may be suspended, or may not call `Tap::new(kad).peer_id(me)`";

/// A source of events other than a node in this process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventSource {
    Recording(PathBuf),
    /// A recording that another process is still writing.
    LiveRecording(PathBuf),
    /// A node in another process.
    Remote(AttachTarget),
    /// Several recordings, or with `is_live`, sockets and growing files.
    Several {
        paths: Vec<PathBuf>,
        is_live: bool,
    },
}

impl EventSource {
    /// Returns the source for a path at which another process publishes its events: a socket or a file.
    pub fn from_path(path: PathBuf) -> Self {
        let has_only_other_instances = !path.exists() && !remote::other_instances(&path).is_empty();
        let is_socket = is_socket(&path) || has_only_other_instances;
        if is_socket { Self::Remote(AttachTarget::Socket(path)) } else { Self::LiveRecording(path) }
    }

    fn name(&self) -> String {
        match self {
            Self::Recording(path) | Self::LiveRecording(path) => path.display().to_string(),
            Self::Remote(place) => place.name(),
            Self::Several { paths, .. } => format!("any of {} paths", paths.len()),
        }
    }

    /// Returns the name without its directory, for the progress line.
    fn short_name(&self) -> String {
        match self {
            Self::Recording(path) | Self::LiveRecording(path) => {
                path.file_name().unwrap_or(path.as_os_str()).display().to_string()
            }
            Self::Remote(_) | Self::Several { .. } => self.name(),
        }
    }
}

#[cfg(unix)]
fn is_socket(path: &Path) -> bool {
    use std::os::unix::fs::FileTypeExt as _;
    path.metadata().is_ok_and(|file| file.file_type().is_socket())
}

/// Without Unix sockets, only the name shows that the user meant one. Any other missing file is waited for.
#[cfg(not(unix))]
fn is_socket(path: &Path) -> bool {
    let suffix = path.extension().or(path.file_name()).unwrap_or_default();
    !path.is_file() && ["socket", "sock"].iter().any(|word| suffix.eq_ignore_ascii_case(word))
}

/// Opens a recording or a connection, waiting for the observed program to start if necessary.
///
/// In a presentation, the recording of a lecture waits for a key press at each caption.
pub(super) async fn open(mut source: EventSource, is_presentation: bool) -> Result<ReplaySession, Error> {
    let mut progress = ProgressLine::new();
    loop {
        let result = try_open(source.clone(), is_presentation, &mut progress).await;
        let is_waiting = matches!(&result, Err(Error::ReadEvents { reason, .. }) if reason.is_not_running());
        let path = match &source {
            EventSource::LiveRecording(path) | EventSource::Remote(AttachTarget::Socket(path)) if is_waiting => {
                Some(path.clone())
            }
            EventSource::Several { is_live: true, .. } if is_waiting => None,
            _ => return result,
        };

        progress.show(&format!("waiting for a program at {}", source.short_name()));
        sleep(RETRY_INTERVAL).await;
        source = path.map_or(source, EventSource::from_path);
    }
}

/// Opens the source on a blocking thread, and shows the progress meanwhile.
async fn try_open(
    source: EventSource,
    is_presentation: bool,
    progress: &mut ProgressLine,
) -> Result<ReplaySession, Error> {
    let name = source.name();
    let short_name = source.short_name();
    let is_socket = matches!(source, EventSource::Remote(AttachTarget::Socket(_)));
    let mut hint_deadline = is_socket.then(|| Instant::now() + SILENT_SOCKET_TIMEOUT);

    let bytes_unpacked = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&bytes_unpacked);
    let mut task = spawn_blocking(move || {
        let name = source.name();
        let opened = match source {
            EventSource::Recording(file) => {
                replay::open(&file, is_presentation, &|bytes| counter.store(bytes, Relaxed))
            }
            EventSource::LiveRecording(file) => replay::attach_to_file(&file),
            EventSource::Remote(place) => replay::attach_to_node(place),
            EventSource::Several { paths, is_live } => {
                return replay::open_several(paths, is_live)
                    .map_err(|(path, error)| (path.display().to_string(), error));
            }
        };
        opened.map_err(|error| (name, error))
    });

    let result = loop {
        select! {
            joined = &mut task => break joined.map_err(|_| Error::Panicked)?,
            () = sleep(PROGRESS_DELAY) => progress.show(&format_progress(&short_name, bytes_unpacked.load(Relaxed))),
        }
        if hint_deadline.is_some_and(|deadline| deadline <= Instant::now()) {
            hint_deadline = None;
            print_message(&format!("{name}: {SILENT_SOCKET_HINT}"));
        }
    };
    result.map_err(|(file, reason)| Error::ReadEvents { file, reason })
}

fn format_progress(name: &str, bytes_unpacked: u64) -> String {
    if bytes_unpacked == 0 {
        format!("opening {name}")
    } else {
        format!("opening {name}, {} MB unpacked", bytes_unpacked / 1_000_000)
    }
}
