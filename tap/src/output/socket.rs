//! The Unix domain socket through which viewers attach to this process.

#[cfg(unix)]
pub use unix::{Socket, ViewerStream};
#[cfg(not(unix))]
pub use unsupported::{Socket, ViewerStream};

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
            Arc, Mutex,
            atomic::{AtomicBool, Ordering},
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

    use crate::{
        lock,
        output::instances::{InstanceFile, find_instance_files, instance_paths},
    };

    /// The connection to a viewer.
    pub type ViewerStream = UnixStream;

    /// How long to wait after failing to accept a viewer. The process may have run out of file descriptors.
    const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);
    /// The number of viewers that can wait to be accepted.
    const LISTEN_BACKLOG: i32 = 128;
    /// How often to check that the socket file still exists. Tools that clean up `/tmp` delete old files.
    const FILE_CHECK_INTERVAL: Timespec = Timespec { tv_sec: 1, tv_nsec: 0 };

    /// A listening socket that only the current user can connect to. Dropping it removes the socket file.
    pub struct Socket {
        /// The path that the program asked for. The actual file may have the process ID appended.
        requested_path: PathBuf,
        listener: UnixListener,
        file: Arc<Mutex<SocketFile>>,
        is_closed: Arc<AtomicBool>,
    }

    /// The file that a socket is bound to.
    struct SocketFile {
        path: PathBuf,
        /// The identity of the file when it was bound. It reveals whether another process has replaced the file.
        id: Option<FileId>,
    }

    impl SocketFile {
        fn new(path: PathBuf) -> Self {
            Self { id: FileId::from_path(&path), path }
        }

        /// Binds a new socket if the file was deleted or replaced. Returns `None` if the file is intact, or if binding
        /// fails.
        fn rebind_if_lost(&mut self, requested_path: &Path) -> Option<UnixListener> {
            match fs::symlink_metadata(&self.path) {
                Ok(metadata) if self.id != Some(FileId::from(&metadata)) => {
                    let (listener, file) = listen_on_instance_path(requested_path).ok()?;
                    *self = file;
                    Some(listener)
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    let listener = listen(&self.path).ok()?;
                    self.id = FileId::from_path(&self.path);
                    Some(listener)
                }
                _ => None,
            }
        }
    }

    #[derive(Clone, Copy, PartialEq, Eq)]
    struct FileId {
        device: u64,
        inode: u64,
    }

    impl FileId {
        fn from_path(path: &Path) -> Option<Self> {
            let metadata = fs::symlink_metadata(path).ok()?;
            Some(Self::from(&metadata))
        }
    }

    impl From<&fs::Metadata> for FileId {
        fn from(metadata: &fs::Metadata) -> Self {
            Self { device: metadata.dev(), inode: metadata.ino() }
        }
    }

    impl Socket {
        /// Creates a socket at `path`. A stale socket file that a killed process left there is replaced.
        ///
        /// # Errors
        /// Returns an error if the socket cannot be created. Its kind is `AddrInUse` if a live socket is at `path`.
        pub fn bind(path: &Path) -> io::Result<Self> {
            let listener = listen_replacing_stale(path)?;
            Ok(Self::new(path, listener, SocketFile::new(path.to_owned())))
        }

        /// Like [`bind`](Self::bind), but falls back to a path with the process ID if `path` is in use. This also
        /// removes the stale sockets of other instances.
        pub(crate) fn bind_with_fallback(path: &Path) -> io::Result<Self> {
            for file in find_instance_files(path) {
                if is_stale_socket(&file) {
                    let _ = fs::remove_file(&file.path);
                }
            }

            match Self::bind(path) {
                Err(error) if error.kind() == ErrorKind::AddrInUse => {
                    let (listener, file) = listen_on_instance_path(path)?;
                    Ok(Self::new(path, listener, file))
                }
                result => result,
            }
        }

        fn new(requested_path: &Path, listener: UnixListener, file: SocketFile) -> Self {
            Self {
                requested_path: requested_path.to_owned(),
                listener,
                file: Arc::new(Mutex::new(file)),
                is_closed: Arc::default(),
            }
        }

        /// Starts a thread that accepts viewers and passes each connection to `on_connect`.
        ///
        /// If the socket file is deleted, it is created again. If another process replaces it, which can happen when
        /// both start at the same time, this socket moves to a path with the process ID.
        ///
        /// # Errors
        /// Returns an error if the thread cannot be started.
        pub fn accept(
            &self,
            on_connect: impl FnMut(ViewerStream) -> io::Result<()> + Send + 'static,
        ) -> io::Result<()> {
            self.accept_and_report(on_connect, |_| ())
        }

        /// Like [`accept`](Self::accept), but also calls `on_new_file` with the socket's path whenever its file is
        /// recreated or moved.
        ///
        /// # Errors
        /// Returns an error if the thread cannot be started.
        pub fn accept_and_report(
            &self,
            mut on_connect: impl FnMut(ViewerStream) -> io::Result<()> + Send + 'static,
            on_new_file: impl Fn(&Path) + Send + 'static,
        ) -> io::Result<()> {
            let mut listener = self.listener.try_clone()?;
            let requested_path = self.requested_path.clone();
            let file = Arc::clone(&self.file);
            let is_closed = Arc::clone(&self.is_closed);

            thread::Builder::new().name("kadscope-socket".to_owned()).spawn(move || {
                while !is_closed.load(Ordering::Relaxed) {
                    let has_connection = wait_for_connection(&listener);
                    if is_closed.load(Ordering::Relaxed) {
                        return;
                    }
                    if has_connection {
                        let result = listener.accept().and_then(|(stream, _)| on_connect(stream));
                        if result.is_err_and(|error| error.kind() != ErrorKind::ConnectionAborted) {
                            thread::sleep(ACCEPT_RETRY_DELAY);
                        }
                    }

                    // Checking again under the lock ensures that a file which `drop` has removed is not recreated.
                    let mut file = lock(&file);
                    if is_closed.load(Ordering::Relaxed) {
                        return;
                    }
                    if let Some(new_listener) = file.rebind_if_lost(&requested_path) {
                        listener = new_listener;
                        on_new_file(&file.path);
                    }
                }
            })?;
            Ok(())
        }
    }

    impl Drop for Socket {
        fn drop(&mut self) {
            let file = lock(&self.file);
            self.is_closed.store(true, Ordering::Relaxed);

            let is_own_file = file.id.is_some() && file.id == FileId::from_path(&file.path);
            if is_own_file {
                // Connecting wakes the accepting thread, so that it exits promptly.
                let _ = UnixStream::connect(&file.path);
                let _ = fs::remove_file(&file.path);
            }
        }
    }

    /// Waits for up to [`FILE_CHECK_INTERVAL`], and returns whether a connection is ready to be accepted.
    fn wait_for_connection(listener: &UnixListener) -> bool {
        let mut poll_fds = [PollFd::new(listener, PollFlags::IN)];
        poll(&mut poll_fds, Some(&FILE_CHECK_INTERVAL)).is_ok_and(|ready_count| ready_count > 0)
    }

    /// Listens on `path`, after removing a socket file there that nothing is listening on.
    fn listen_replacing_stale(path: &Path) -> io::Result<UnixListener> {
        let Ok(metadata) = fs::symlink_metadata(path) else { return listen(path) };
        if !metadata.file_type().is_socket() {
            return Err(io::Error::other("a file with this name already exists"));
        }

        match UnixStream::connect(path) {
            Ok(_) => Err(io::Error::new(ErrorKind::AddrInUse, "another process is already listening on this socket")),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
                fs::remove_file(path)?;
                listen(path)
            }
            // The socket may be of another type, such as a datagram socket.
            Err(_) => Err(io::Error::new(ErrorKind::AddrInUse, "the path is in use by another program's socket")),
        }
    }

    /// Returns whether a file is a socket that was left behind by a process which no longer exists.
    fn is_stale_socket(file: &InstanceFile) -> bool {
        let is_socket = fs::symlink_metadata(&file.path).is_ok_and(|metadata| metadata.file_type().is_socket());
        let has_exited = Pid::from_raw(file.pid).is_some_and(|pid| test_kill_process(pid) == Err(Errno::SRCH));
        if !is_socket || !has_exited {
            return false;
        }
        UnixStream::connect(&file.path).is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
    }

    /// Listens on the first of the [`instance_paths`] that is not in use.
    fn listen_on_instance_path(path: &Path) -> io::Result<(UnixListener, SocketFile)> {
        for candidate in instance_paths(path) {
            match listen_replacing_stale(&candidate) {
                Ok(listener) => return Ok((listener, SocketFile::new(candidate))),
                Err(error) if error.kind() == ErrorKind::AddrInUse => {}
                Err(error) => return Err(error),
            }
        }
        Err(ErrorKind::AddrInUse.into())
    }

    fn listen(path: &Path) -> io::Result<UnixListener> {
        let socket = socket2::Socket::new(Domain::UNIX, Type::STREAM, None)?;
        socket.bind(&SockAddr::unix(path)?)?;
        // Nobody can connect until `listen` is called, so restricting the permissions here leaves no gap.
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        socket.listen(LISTEN_BACKLOG)?;
        Ok(socket.into())
    }

    #[cfg(test)]
    mod tests {
        use std::{
            env,
            process::{self, Command},
            time::Instant,
        };

        use super::*;

        fn create_test_dir(name: &str) -> PathBuf {
            let dir = env::temp_dir().join(format!("kadscope-{name}-{}", process::id()));
            fs::create_dir_all(&dir).expect("failed to create the test directory");
            dir
        }

        fn count_files(dir: &Path) -> usize {
            fs::read_dir(dir).expect("failed to list the test directory").count()
        }

        fn bind(path: &Path) -> UnixListener {
            UnixListener::bind(path).expect("failed to bind a socket")
        }

        /// Leaves a socket file behind that nothing is listening on.
        fn create_dead_socket(path: &Path) {
            drop(bind(path));
        }

        fn pid_of_exited_process() -> u32 {
            let mut child = Command::new("true").spawn().expect("failed to run `true`");
            child.wait().expect("failed to wait for `true`");
            child.id()
        }

        #[test]
        fn only_stale_sockets_of_other_instances_are_removed() {
            let dir = create_test_dir("killed");
            let exited_pid = pid_of_exited_process();
            let stale_path = dir.join(format!("socket.{exited_pid}"));
            create_dead_socket(&stale_path);

            // These must be kept: a live socket, the socket of a running process, an unrelated socket and a plain file.
            let live_listener = bind(&dir.join(format!("socket.{exited_pid}1")));
            create_dead_socket(&dir.join(format!("socket.{}", process::id())));
            create_dead_socket(&dir.join(format!("other.{exited_pid}")));
            fs::write(dir.join(format!("socket.{exited_pid}2")), "notes").expect("failed to write a file");

            let socket = Socket::bind_with_fallback(&dir.join("socket")).expect("failed to bind the socket");
            assert!(!stale_path.exists(), "the stale socket was not removed");
            assert_eq!(count_files(&dir), 5);

            drop(live_listener);
            drop(socket);
            fs::remove_dir_all(dir).expect("failed to remove the test directory");
        }

        #[test]
        fn socket_moves_if_its_path_is_taken_or_its_file_is_replaced() {
            let dir = create_test_dir("socket");
            let path = dir.join("socket");
            let instance_path = |counter: &str| dir.join(format!("socket.{}{counter}", process::id()));

            let first = Socket::bind(&path).expect("failed to bind the first socket");
            let second = Socket::bind_with_fallback(&path).expect("failed to bind the second socket");
            let third = Socket::bind_with_fallback(&path).expect("failed to bind the third socket");
            UnixStream::connect(instance_path("")).expect("the second socket should be at PATH.PID");
            UnixStream::connect(instance_path("1")).expect("the third socket should be at PATH.PID1");

            // When another socket replaces its file, the first socket moves to the next free path.
            first.accept(|_| Ok(())).expect("failed to start accepting");
            let replacement_path = dir.join("other");
            let _replacement = bind(&replacement_path);
            fs::rename(&replacement_path, &path).expect("failed to replace the socket file");
            let deadline = Instant::now() + Duration::from_secs(180);
            while UnixStream::connect(instance_path("2")).is_err() {
                assert!(Instant::now() < deadline, "the first socket did not move");
                thread::sleep(Duration::from_millis(10));
            }

            drop(first);
            drop(second);
            drop(third);
            UnixStream::connect(&path).expect("the replacement should not have been removed");
            assert_eq!(count_files(&dir), 1);
            fs::remove_dir_all(dir).expect("failed to remove the test directory");
        }
    }
}

#[cfg(not(unix))]
mod unsupported {
    use std::{io, net::TcpStream, path::Path};

    /// A stand-in for the connection to a viewer. No connection is ever made on this platform.
    pub type ViewerStream = TcpStream;

    /// A stand-in for platforms without Unix domain sockets.
    pub struct Socket;

    impl Socket {
        /// # Errors
        /// Always returns an error on this platform.
        pub fn bind(_: &Path) -> io::Result<Self> {
            Err(io::Error::other(
                "Unix sockets are not supported on this system; record to a file and use `kadscope attach FILE`",
            ))
        }

        pub(crate) fn bind_with_fallback(path: &Path) -> io::Result<Self> {
            Self::bind(path)
        }

        /// # Errors
        /// Never returns an error on this platform.
        pub fn accept(&self, _: impl FnMut(ViewerStream) -> io::Result<()> + Send + 'static) -> io::Result<()> {
            Ok(())
        }

        /// # Errors
        /// Never returns an error on this platform.
        pub fn accept_and_report(
            &self,
            _: impl FnMut(ViewerStream) -> io::Result<()> + Send + 'static,
            _: impl Fn(&Path) + Send + 'static,
        ) -> io::Result<()> {
            Ok(())
        }
    }
}
