//! A socket that is a file, through which windows look at this process.

#[cfg(unix)]
pub use unix::{Socket, Window};

#[cfg(not(unix))]
pub use elsewhere::{Socket, Window};

#[cfg(unix)]
mod unix {
    use std::{
        fs::{self, Permissions},
        io::{self, ErrorKind},
        os::unix::{
            fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _},
            net::{UnixListener, UnixStream},
        },
        path::{Path, PathBuf},
        sync::{
            Arc, Mutex, PoisonError,
            atomic::{AtomicBool, Ordering::Relaxed},
        },
        thread,
        time::Duration,
    };

    use rustix::{
        event::{PollFd, PollFlags, Timespec, poll},
        io::Errno,
        process::{Pid, test_kill_process},
    };
    use socket2::{Domain, SockAddr, Type};

    use crate::instances::{beside, further};

    /// The connection to a window.
    pub type Window = UnixStream;

    /// Time between two attempts to accept a window, if the system refuses: it may have too many open files.
    const AGAIN: Duration = Duration::from_secs(1);
    /// Windows that may wait to be accepted.
    const BACKLOG: i32 = 128;

    /// Time between two looks whether the file is still there: programs that clean `/tmp` delete old ones.
    const FILE_CHECK_INTERVAL: Timespec = Timespec { tv_sec: 1, tv_nsec: 0 };

    /// A socket that only this user can connect to. Its file is removed at the end.
    pub struct Socket {
        /// The path that the program chose. Its file may have another name.
        chosen: PathBuf,
        listener: UnixListener,
        place: Arc<Mutex<Place>>,
        is_over: Arc<AtomicBool>,
    }

    /// Where a socket is.
    struct Place {
        path: PathBuf,
        /// Device and inode of its file, which others may replace.
        file: Option<(u64, u64)>,
    }

    impl Place {
        fn of(path: PathBuf) -> Self {
            Self { file: file_at(&path), path }
        }
    }

    impl Socket {
        /// Creates the socket. The file of a process that was killed is replaced.
        ///
        /// # Errors
        /// Returns why there can be no socket; `AddrInUse` if another one is alive there.
        pub fn bind(path: &Path) -> io::Result<Self> {
            Ok(Self::new(path, replace_stopped(path)?, Place::of(path.to_owned())))
        }

        /// Creates the socket, under a name with the process ID if another one is alive at the path. Removes the files of
        /// further copies that were killed.
        pub(crate) fn bind_free(path: &Path) -> io::Result<Self> {
            further(path).filter(|(copy, id)| is_killed(copy, *id)).for_each(|(copy, _)| _ = fs::remove_file(copy));
            match Self::bind(path) {
                Err(error) if error.kind() == ErrorKind::AddrInUse => {
                    let (listener, place) = listen_beside(path)?;
                    Ok(Self::new(path, listener, place))
                }
                bound => bound,
            }
        }

        fn new(chosen: &Path, listener: UnixListener, place: Place) -> Self {
            Self { chosen: chosen.to_owned(), listener, place: Arc::new(Mutex::new(place)), is_over: Arc::default() }
        }

        /// Passes each window that connects to `welcome`, which runs on another thread. If the file of the socket is
        /// deleted, it is created again. If another process has replaced it, as can happen when both start at the same
        /// moment, the socket moves to a name with the process ID.
        ///
        /// # Errors
        /// Returns why no thread can be started.
        pub fn accept(&self, welcome: impl FnMut(Window) -> io::Result<()> + Send + 'static) -> io::Result<()> {
            self.accept_and_report(welcome, |_| ())
        }

        /// Like [`accept`](Self::accept), and calls `on_new_file` with the path of each further file: that of a deleted
        /// one, or the one that the socket moved to.
        ///
        /// # Errors
        /// Returns why no thread can be started.
        pub fn accept_and_report(
            &self,
            mut welcome: impl FnMut(Window) -> io::Result<()> + Send + 'static,
            on_new_file: impl Fn(&Path) + Send + 'static,
        ) -> io::Result<()> {
            let (mut listener, is_over) = (self.listener.try_clone()?, Arc::clone(&self.is_over));
            let (chosen, place) = (self.chosen.clone(), Arc::clone(&self.place));
            thread::Builder::new().name("windows".to_owned()).spawn(move || {
                while !is_over.load(Relaxed) {
                    let waiting = poll(&mut [PollFd::new(&listener, PollFlags::IN)], Some(&FILE_CHECK_INTERVAL));
                    if is_over.load(Relaxed) {
                        return;
                    }
                    if waiting.is_ok_and(|count| count > 0) {
                        let window = listener.accept().and_then(|(window, _)| welcome(window));
                        if window.is_err_and(|error| error.kind() != ErrorKind::ConnectionAborted) {
                            thread::sleep(AGAIN);
                        }
                    }
                    let mut place = place.lock().unwrap_or_else(PoisonError::into_inner);
                    if is_over.load(Relaxed) {
                        return;
                    }
                    match fs::symlink_metadata(&place.path) {
                        Ok(there) if place.file != Some(id_of(&there)) => {
                            if let Ok(moved) = listen_beside(&chosen) {
                                (listener, *place) = moved;
                                on_new_file(&place.path);
                            }
                        }
                        Err(error) if error.kind() == ErrorKind::NotFound => {
                            if let Ok(new) = listen(&place.path) {
                                (listener, place.file) = (new, file_at(&place.path));
                                on_new_file(&place.path);
                            }
                        }
                        _ => {}
                    }
                }
            })?;
            Ok(())
        }
    }

    impl Drop for Socket {
        fn drop(&mut self) {
            let place = self.place.lock().unwrap_or_else(PoisonError::into_inner);
            self.is_over.store(true, Relaxed);
            if place.file.is_some() && place.file == file_at(&place.path) {
                let _ = UnixStream::connect(&place.path); // wakes the thread that accepts windows
                let _ = fs::remove_file(&place.path); // it may be gone
            }
        }
    }

    /// Listens at a path. The file of a process that was killed is replaced.
    fn replace_stopped(path: &Path) -> io::Result<UnixListener> {
        let in_use = |why| Err(io::Error::new(ErrorKind::AddrInUse, why));
        match fs::symlink_metadata(path) {
            Ok(there) if !there.file_type().is_socket() => {
                return Err(io::Error::other("another file has this name"));
            }
            Ok(_) => match UnixStream::connect(path) {
                Ok(_) => return in_use("another process listens there"),
                Err(error) if error.kind() == ErrorKind::ConnectionRefused => fs::remove_file(path)?,
                Err(_) => return in_use("another program's socket is there"), // such as one for datagrams
            },
            Err(_) => {}
        }
        listen(path)
    }

    /// Returns whether a file is a socket that a process has left behind.
    fn is_killed(path: &Path, id: i32) -> bool {
        let is_socket = fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
        let is_gone = Pid::from_raw(id).is_some_and(|id| test_kill_process(id) == Err(Errno::SRCH));
        let is_refused = || UnixStream::connect(path).is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused);
        is_socket && is_gone && is_refused()
    }

    /// Listens at the first free name beside a path.
    fn listen_beside(path: &Path) -> io::Result<(UnixListener, Place)> {
        for next in beside(path) {
            match replace_stopped(&next) {
                Err(error) if error.kind() == ErrorKind::AddrInUse => {}
                listener => return Ok((listener?, Place::of(next))),
            }
        }
        Err(ErrorKind::AddrInUse.into())
    }

    fn listen(path: &Path) -> io::Result<UnixListener> {
        let socket = socket2::Socket::new(Domain::UNIX, Type::STREAM, None)?;
        socket.bind(&SockAddr::unix(path)?)?;
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        socket.listen(BACKLOG)?; // nobody can connect before
        Ok(socket.into())
    }

    /// Returns device and inode of a file.
    fn file_at(path: &Path) -> Option<(u64, u64)> {
        fs::symlink_metadata(path).ok().map(|file| id_of(&file))
    }

    fn id_of(file: &fs::Metadata) -> (u64, u64) {
        (file.dev(), file.ino())
    }

    #[cfg(test)]
    mod tests {
        use std::process::{self, Command};

        use super::*;

        #[test]
        fn sockets_of_killed_copies_are_removed_and_no_others() {
            let folder = std::env::temp_dir().join(format!("kadscope-killed-{}", process::id()));
            fs::create_dir_all(&folder).expect("a folder");
            let mut ended = Command::new("true").spawn().expect("it starts");
            ended.wait().expect("it ends");
            let (gone, other) = (ended.id(), process::id());
            let of = |name: String| folder.join(name);
            let killed = of(format!("socket.{gone}"));
            drop(UnixListener::bind(&killed).expect("is free")); // its file stays
            let alive = UnixListener::bind(of(format!("socket.{gone}1"))).expect("is free");
            drop(UnixListener::bind(of(format!("socket.{other}"))).expect("is free"));
            drop(UnixListener::bind(of(format!("other.{gone}"))).expect("is free"));
            fs::write(of(format!("socket.{gone}2")), "notes").expect("is written");
            let socket = Socket::bind_free(&of("socket".to_owned())).expect("is free");
            assert!(!killed.exists());
            assert_eq!(fs::read_dir(&folder).expect("is there").count(), 5);
            drop((alive, socket));
            fs::remove_dir_all(folder).expect("is there");
        }

        #[test]
        fn socket_moves_if_its_name_is_taken_or_its_file_replaced() {
            let folder = std::env::temp_dir().join(format!("kadscope-socket-{}", process::id()));
            fs::create_dir_all(&folder).expect("a folder");
            let [path, other] = ["socket", "other"].map(|name| folder.join(name));
            let beside = |number: &str| folder.join(format!("socket.{}{number}", process::id()));
            let first = Socket::bind(&path).expect("is free");
            let further = [(); 2].map(|()| Socket::bind_free(&path).expect("finds a name"));
            assert!(["", "1"].iter().all(|number| UnixStream::connect(beside(number)).is_ok()));

            first.accept(|_| Ok(())).expect("starts");
            let _other = UnixListener::bind(&other).expect("is free");
            fs::rename(&other, &path).expect("replaces it");
            while UnixStream::connect(beside("2")).is_err() {
                thread::sleep(Duration::from_millis(10));
            }
            drop((first, further));
            assert!(UnixStream::connect(&path).is_ok(), "the other one stays");
            assert_eq!(fs::read_dir(&folder).expect("is there").count(), 1);
            fs::remove_dir_all(folder).expect("is there");
        }
    }
}

#[cfg(not(unix))]
mod elsewhere {
    use std::{io, net::TcpStream, path::Path};

    pub type Window = TcpStream;

    /// This system has no sockets that are files.
    pub struct Socket;

    impl Socket {
        /// # Errors
        /// Always.
        pub fn bind(_: &Path) -> io::Result<Self> {
            Err(io::Error::other("this system has no such sockets: record to a file, and use `kadscope attach FILE`"))
        }

        pub(crate) fn bind_free(path: &Path) -> io::Result<Self> {
            Self::bind(path)
        }

        /// # Errors
        /// Never.
        pub fn accept(&self, _: impl FnMut(Window) -> io::Result<()> + Send + 'static) -> io::Result<()> {
            Ok(())
        }

        /// # Errors
        /// Never.
        pub fn accept_and_report(
            &self,
            _: impl FnMut(Window) -> io::Result<()> + Send + 'static,
            _: impl Fn(&Path) + Send + 'static,
        ) -> io::Result<()> {
            Ok(())
        }
    }
}
