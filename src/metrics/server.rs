//! A minimal HTTP server that only serves `/metrics`.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, copy, sink},
    net::{TcpListener, TcpStream},
    spawn,
    sync::Semaphore,
    time::{sleep, timeout},
};

use super::Metrics;
use kadscope_engine::{dht::plain_error_message, session::ObservedState};

/// The size limit for a request. Prometheus sends a few hundred bytes.
const MAX_REQUEST_BYTES: u64 = 8 * 1024;

/// The time limit for a request and its response. It is half of Prometheus's default scrape timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of connections that are served at the same time. Further connections have to wait.
const MAX_CONNECTIONS: usize = 8;

/// The delay after a connection could not be accepted, e.g. because too many files are open.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(500);

/// The interval between attempts to bind an address that this machine does not have yet.
const BIND_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The listening socket of the metrics server.
#[derive(Debug)]
pub struct Listener {
    address: SocketAddr,
    /// The socket is `None` until this machine has the address.
    socket: Option<std::net::TcpListener>,
}

/// An error while binding the address of the metrics server.
#[derive(Debug, thiserror::Error)]
#[error("--metrics: cannot listen on {address}: {}. Choose another port or address", plain_error_message(.reason))]
pub struct BindError {
    address: SocketAddr,
    reason: io::Error,
}

impl Listener {
    /// Binds `address`. This is separate from [`serve`](Self::serve), so that a port that is in use can be reported
    /// before the node starts.
    ///
    /// # Errors
    /// Returns an error if the port is in use, or if this machine does not have the address.
    pub fn bind(address: SocketAddr) -> Result<Self, BindError> {
        let bind_error = |reason| BindError { address, reason };
        let socket = std::net::TcpListener::bind(address).map_err(bind_error)?;
        let local_address = socket.local_addr().map_err(bind_error)?;
        Ok(Self { address: local_address, socket: Some(socket) })
    }

    /// Like [`bind`](Self::bind), but returns an unbound listener if this machine does not have the address yet. Use
    /// [`wait_until_bound`](Self::wait_until_bound) to complete it.
    ///
    /// # Errors
    /// Returns an error if the port is in use.
    pub fn bind_or_defer(address: SocketAddr) -> Result<Self, BindError> {
        match Self::bind(address) {
            Err(error) if error.reason.kind() == io::ErrorKind::AddrNotAvailable => Ok(Self { address, socket: None }),
            result => result,
        }
    }

    /// Waits until this machine has the address, and binds it.
    ///
    /// # Errors
    /// Returns an error if the port is in use by then.
    pub async fn wait_until_bound(mut self) -> Result<Self, BindError> {
        while !self.is_bound() {
            sleep(BIND_RETRY_INTERVAL).await;
            self = Self::bind_or_defer(self.address)?;
        }
        Ok(self)
    }

    pub fn is_bound(&self) -> bool {
        self.socket.is_some()
    }

    /// Returns the local address. If port 0 was requested, it has the port that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Spawns a task that serves the metrics of the currently selected node until the runtime shuts down.
    ///
    /// # Errors
    /// Returns an error if the listener is not bound, or cannot be registered with the runtime.
    pub fn serve(self, observed: ObservedState) -> io::Result<()> {
        let socket = self.socket.ok_or(io::ErrorKind::AddrNotAvailable)?;
        socket.set_nonblocking(true)?;
        let listener = TcpListener::from_std(socket)?;
        spawn(accept_loop(listener, Arc::new(Metrics::new(observed))));
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum HttpStatus {
    Ok,
    BadRequest,
    NotFound,
    MethodNotAllowed,
}

impl HttpStatus {
    fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "200 OK",
            Self::BadRequest => "400 Bad Request",
            Self::NotFound => "404 Not Found",
            Self::MethodNotAllowed => "405 Method Not Allowed",
        }
    }
}

async fn accept_loop(listener: TcpListener, metrics: Arc<Metrics>) {
    let connection_limit = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(permit) = Arc::clone(&connection_limit).acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };

        let metrics = Arc::clone(&metrics);
        spawn(async move {
            // A client that disconnects or is too slow is not worth reporting.
            let _ = timeout(REQUEST_TIMEOUT, handle_connection(stream, &metrics)).await;
            drop(permit);
        });
    }
}

async fn handle_connection(mut stream: TcpStream, metrics: &Metrics) -> io::Result<()> {
    let request_line = read_request_line(&mut stream).await?;
    let status = request_line.as_deref().map_or(HttpStatus::BadRequest, route);
    let body = if status == HttpStatus::Ok { metrics.render() } else { "only GET /metrics is served\n".to_owned() };

    let mut response = format!(
        "HTTP/1.1 {}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: {}\r\n\
         Allow: GET, HEAD\r\nConnection: close\r\n\r\n",
        status.as_str(),
        body.len()
    );
    let method = request_line.as_deref().and_then(|line| line.split_whitespace().next());
    if method != Some("HEAD") {
        response.push_str(&body);
    }
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await?;

    // Closing a connection with unread data resets it, and the client could then lose the response.
    copy(&mut stream.take(MAX_REQUEST_BYTES), &mut sink()).await?;
    Ok(())
}

/// Reads the request line and skips the headers. Returns `None` if the request is incomplete or too long.
async fn read_request_line(stream: &mut TcpStream) -> io::Result<Option<String>> {
    let mut reader = BufReader::new(stream.take(MAX_REQUEST_BYTES));
    let mut request_line = Vec::new();
    reader.read_until(b'\n', &mut request_line).await?;

    let mut header = Vec::new();
    loop {
        header.clear();
        reader.read_until(b'\n', &mut header).await?;
        if matches!(header.as_slice(), b"\r\n" | b"\n") {
            return Ok(Some(String::from_utf8_lossy(&request_line).into_owned()));
        }
        if !header.ends_with(b"\n") {
            return Ok(None);
        }
    }
}

fn route(request_line: &str) -> HttpStatus {
    let mut parts = request_line.split_whitespace();
    let method = parts.next();
    let path = parts.next().and_then(|target| target.split('?').next());

    match (method, path) {
        (Some("GET" | "HEAD"), Some("/metrics")) => HttpStatus::Ok,
        (_, Some("/metrics")) => HttpStatus::MethodNotAllowed,
        _ => HttpStatus::NotFound,
    }
}
