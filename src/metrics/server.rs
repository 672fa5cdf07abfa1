//! Responds to `GET /metrics` over HTTP, and to nothing else.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, copy, sink},
    net::{TcpListener, TcpStream},
    spawn,
    sync::Semaphore,
    time::{sleep, timeout},
};

use super::Metrics;
use kadscope_engine::{dht::in_words, session::Observed};

/// Bytes of the largest request: Prometheus sends a few hundred.
const MAX_REQUEST: u64 = 8 * 1024;
/// Time for a request and its response: half of what Prometheus waits.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// Connections at a time; more wait.
const MAX_CONNECTIONS: usize = 8;
/// Pause after a connection could not be accepted, e.g. because too many files are open.
const PAUSE: Duration = Duration::from_millis(500);

/// How often an address is tried that this machine does not have yet.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A port for metrics.
#[derive(Debug)]
pub struct Listener {
    address: SocketAddr,
    /// None until this machine has the address.
    port: Option<std::net::TcpListener>,
}

#[derive(Debug, thiserror::Error)]
#[error("--metrics: cannot listen at {address}: {}. Choose another port or address", in_words(.reason))]
pub struct NotServed {
    address: SocketAddr,
    reason: io::Error,
}

impl Listener {
    /// Opens the port, so that it is known before anything starts whether it is free.
    ///
    /// # Errors
    /// Returns an error if another program has it, or if this machine does not have the address.
    pub fn bind(address: SocketAddr) -> Result<Self, NotServed> {
        let open = || {
            let port = std::net::TcpListener::bind(address)?;
            Ok(Self { address: port.local_addr()?, port: Some(port) })
        };
        open().map_err(|reason| NotServed { address, reason })
    }

    /// Like [`bind`](Self::bind), but accepts an address that this machine does not have yet. [`opened`](Self::opened)
    /// waits for it.
    ///
    /// # Errors
    /// Returns an error if another program has the port.
    pub fn bind_or_wait(address: SocketAddr) -> Result<Self, NotServed> {
        match Self::bind(address) {
            Err(NotServed { reason, .. }) if reason.kind() == io::ErrorKind::AddrNotAvailable => {
                Ok(Self { address, port: None })
            }
            opened => opened,
        }
    }

    /// Waits until this machine has the address, and opens the port.
    ///
    /// # Errors
    /// Returns an error if another program has the port then.
    pub async fn opened(mut self) -> Result<Self, NotServed> {
        while !self.is_open() {
            sleep(RETRY_INTERVAL).await;
            self = Self::bind_or_wait(self.address)?;
        }
        Ok(self)
    }

    /// Returns whether this machine has the address.
    pub fn is_open(&self) -> bool {
        self.port.is_some()
    }

    /// Returns the address, with the port that the system chose if none was given.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves the metrics of the node that is observed now, until the runtime ends. The port must be open.
    ///
    /// # Errors
    /// Returns an error if the runtime cannot wait for the port.
    pub fn serve(self, observed: Observed) -> io::Result<()> {
        let port = self.port.ok_or(io::ErrorKind::AddrNotAvailable)?;
        port.set_nonblocking(true)?;
        let listener = TcpListener::from_std(port)?;
        spawn(accept(listener, Arc::new(Metrics::new(observed))));
        Ok(())
    }
}

async fn accept(listener: TcpListener, metrics: Arc<Metrics>) {
    let free = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(permit) = Arc::clone(&free).acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(PAUSE).await;
            continue;
        };
        let metrics = Arc::clone(&metrics);
        spawn(async move {
            let _ = timeout(TIME_LIMIT, respond(stream, &metrics)).await; // the client may be gone, or too slow
            drop(permit);
        });
    }
}

async fn respond(mut stream: TcpStream, metrics: &Metrics) -> io::Result<()> {
    let status = match read_request(&mut stream).await? {
        Some(request) => status(&request),
        None => "400 Bad Request",
    };
    let body = if status == OK { metrics.text() } else { "only GET /metrics is served\n".to_owned() };
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: {}\r\n\
         Allow: GET\r\nConnection: close\r\n\r\n",
        body.len()
    );
    stream.write_all((head + &body).as_bytes()).await?;
    stream.shutdown().await?;
    // To close a connection with unread data resets it, and the client may lose the response.
    copy(&mut stream.take(MAX_REQUEST), &mut sink()).await.map(drop)
}

/// Reads a request up to its body. Returns its first line, or `None` if it is incomplete or too long.
async fn read_request(stream: &mut TcpStream) -> io::Result<Option<String>> {
    let mut lines = BufReader::new(stream.take(MAX_REQUEST));
    let (mut first, mut line) = (Vec::new(), Vec::new());
    lines.read_until(b'\n', &mut first).await?;
    loop {
        line.clear();
        lines.read_until(b'\n', &mut line).await?;
        if matches!(&*line, b"\r\n" | b"\n") {
            return Ok(Some(String::from_utf8_lossy(&first).into_owned()));
        }
        if !line.ends_with(b"\n") {
            return Ok(None);
        }
    }
}

const OK: &str = "200 OK";

fn status(request: &str) -> &'static str {
    let mut words = request.split_whitespace();
    let (method, target) = (words.next(), words.next().unwrap_or_default());
    match (method, target.split('?').next()) {
        (Some("GET"), Some("/metrics")) => OK,
        (_, Some("/metrics")) => "405 Method Not Allowed",
        _ => "404 Not Found",
    }
}
