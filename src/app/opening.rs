//! Opens a recording while signals still work: a pipe or a large file can take any time.

use std::{
    io::ErrorKind,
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
    stderr::{SILENCE, Waiting, say},
};
use kadscope_engine::{
    recording::Unreadable,
    session::{self, Place, Replayed},
};

/// How often to look whether a program has started.
const AGAIN: Duration = Duration::from_millis(200);

/// After how long a socket without a line is explained, and how. The tap's own line about a swarm comes earlier.
const NO_LINE: Duration = Duration::from_secs(5);
const NOTHING_SENT: &str = "connected, but nothing was sent. A program with the tap needs `Tap::new(kad).peer_id(me)`";

/// What the screen shows instead of a node of this process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Shown {
    /// A recording.
    Recording(PathBuf),
    /// A recording that another process still writes.
    Growing(PathBuf),
    /// A node in another process.
    Remote(Place),
}

impl Shown {
    /// Returns what another process shows at a path: a socket or a file.
    pub fn at(path: PathBuf) -> Self {
        let is_socket = is_socket(&path) || !path.exists() && !session::other_instances(&path).is_empty();
        if is_socket { Self::Remote(Place::Socket(path)) } else { Self::Growing(path) }
    }

    fn name(&self) -> String {
        match self {
            Self::Recording(path) | Self::Growing(path) => path.display().to_string(),
            Self::Remote(place) => place.name(),
        }
    }

    /// Returns its name without folders, which fits in a line.
    fn short_name(&self) -> String {
        match self {
            Self::Recording(path) | Self::Growing(path) => {
                path.file_name().unwrap_or(path.as_os_str()).display().to_string()
            }
            Self::Remote(place) => place.name(),
        }
    }
}

#[cfg(unix)]
fn is_socket(path: &Path) -> bool {
    use std::os::unix::fs::FileTypeExt as _;
    path.metadata().is_ok_and(|file| file.file_type().is_socket())
}

/// This system has none, but the name tells that one is meant. Any other file is waited for.
#[cfg(not(unix))]
fn is_socket(path: &Path) -> bool {
    let last = path.extension().or(path.file_name()).unwrap_or_default();
    !path.is_file() && ["socket", "sock"].iter().any(|word| last.eq_ignore_ascii_case(word))
}

/// Opens a recording or a connection. Waits for a program that has not started. With `presents`, the recording
/// of a lecture waits for a key.
pub(super) async fn open(mut shown: Shown, presents: bool) -> Result<Replayed, Error> {
    let mut waiting = Waiting::new();
    loop {
        let opened = open_now(shown.clone(), presents, &mut waiting).await;
        let (Err(Error::Unreadable { reason, .. }), Shown::Growing(path) | Shown::Remote(Place::Socket(path))) =
            (&opened, &shown)
        else {
            return opened;
        };
        if !is_absent(reason) {
            return opened;
        }
        let path = path.clone();
        waiting.show(&format!("start the program: nothing at {}", shown.short_name()));
        sleep(AGAIN).await;
        shown = Shown::at(path);
    }
}

/// Returns whether the program that is looked into does not run.
fn is_absent(reason: &Unreadable) -> bool {
    match reason {
        Unreadable::Missing => true,
        Unreadable::NotConnected(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused),
        _ => false,
    }
}

/// Opens it on a separate thread, and shows the progress.
async fn open_now(shown: Shown, presents: bool, waiting: &mut Waiting) -> Result<Replayed, Error> {
    let unpacked = Arc::new(AtomicU64::new(0));
    let (name, short_name, count) = (shown.name(), shown.short_name(), Arc::clone(&unpacked));
    let mut explains_at = matches!(shown, Shown::Remote(Place::Socket(_))).then(|| Instant::now() + NO_LINE);
    let mut opening = spawn_blocking(move || match shown {
        Shown::Recording(file) => session::replay(&file, presents, &|bytes| count.store(bytes, Relaxed)),
        Shown::Growing(file) => session::attach(&file),
        Shown::Remote(place) => session::look_into(place),
    });
    let opened = loop {
        select! {
            opened = &mut opening => break opened.map_err(|_| Error::Panicked)?,
            () = sleep(SILENCE) => waiting.show(&progress(&short_name, unpacked.load(Relaxed))),
        }
        if explains_at.take_if(|at| *at <= Instant::now()).is_some() {
            *waiting = Waiting::new(); // erases its line
            say(&format!("{name}: {NOTHING_SENT}"));
        }
    };
    opened.map_err(|reason| Error::Unreadable { file: name, reason })
}

fn progress(name: &str, unpacked: u64) -> String {
    if unpacked == 0 {
        format!("opening {name}")
    } else {
        format!("opening {name}, {} MB unpacked", unpacked / 1_000_000)
    }
}
