//! A stream whose writes pass through a delay queue, and are held back while the path is blocked.

use std::{
    collections::VecDeque,
    future::poll_fn,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::{AsyncRead, AsyncWrite};
use tokio::{
    runtime::Handle,
    time::{Instant, Sleep, sleep_until},
};

use super::path::{Path, PathWaiter};

/// The maximum number of bytes in flight per direction, about as many as a TCP socket buffers before blocking.
const MAX_QUEUED_BYTES: usize = 256 * 1024;

/// One end of a connection over a [`Path`]. Like a socket, it accepts written bytes and delivers them by itself.
///
/// Like any connection, a link is driven by a single task. Every call delivers the bytes that are due, and the most
/// recent caller is woken when more become due.
pub(in crate::node) struct Link<S: ByteStream> {
    /// This is only `None` while the link is being dropped.
    pipe: Option<Pipe<S>>,
}

/// A byte stream that a [`Link`] can wrap.
pub(in crate::node) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> ByteStream for S {}

struct Pipe<S> {
    stream: S,
    path: Path,
    /// The queue is only allocated once something has to wait.
    queue: Option<Box<DelayQueue>>,
}

/// The writes that are in flight to the other end.
struct DelayQueue {
    segments: VecDeque<Segment>,
    queued_bytes: usize,
    /// The number of bytes of the first segment that have already been delivered.
    front_offset: usize,
    is_closing: bool,
    timer: Option<Pin<Box<Sleep>>>,
    waiter: PathWaiter,
    rng: fastrand::Rng,
}

/// One write that is in flight.
struct Segment {
    due: Instant,
    /// An empty segment stands for closing the stream.
    bytes: Vec<u8>,
}

impl<S: ByteStream> Link<S> {
    pub(super) fn new(stream: S, path: Path) -> Self {
        Self { pipe: Some(Pipe { stream, path, queue: None }) }
    }

    /// Returns whether the link currently has no queue or timer allocated.
    #[cfg(test)]
    pub(super) fn is_passthrough(&self) -> bool {
        self.pipe.as_ref().is_none_or(|pipe| pipe.queue.is_none())
    }

    fn pipe(self: Pin<&mut Self>) -> &mut Pipe<S> {
        self.get_mut().pipe.as_mut().expect("the pipe is only taken on drop")
    }
}

impl<S: ByteStream> AsyncRead for Link<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<io::Result<usize>> {
        self.pipe().poll_read(cx, buf)
    }
}

impl<S: ByteStream> AsyncWrite for Link<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.pipe().poll_write(cx, buf)
    }

    /// Like a socket, a link does not wait for accepted bytes to arrive. A writer that waited here for a slow path
    /// could not read in the meantime, and would hang during a partition.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let pipe = self.pipe();
        match pipe.poll_deliver(cx) {
            Poll::Ready(Ok(())) => Pin::new(&mut pipe.stream).poll_flush(cx),
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => Poll::Ready(Ok(())),
        }
    }

    /// Closing does not wait either. The close follows the queued bytes, even if the link is dropped.
    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let pipe = self.pipe();
        if pipe.queue.is_none() && pipe.path.is_instant() {
            return Pin::new(&mut pipe.stream).poll_close(cx);
        }

        pipe.queue_close();
        match pipe.poll_deliver(cx) {
            Poll::Ready(result) => Poll::Ready(result),
            Poll::Pending => Poll::Ready(Ok(())),
        }
    }
}

/// Behaves like the socket of a process that has exited: the queued bytes are still delivered, followed by the close.
impl<S: ByteStream> Drop for Link<S> {
    fn drop(&mut self) {
        let Some(mut pipe) = self.pipe.take() else { return };
        if pipe.path.is_local_muted() {
            // The other end must never see the stream close.
            pipe.path.keep_open(pipe.stream);
            return;
        }

        if !pipe.can_close_immediately()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(async move {
                pipe.queue_close();
                let _ = poll_fn(|cx| pipe.poll_deliver(cx)).await;
            });
        }
    }
}

impl<S: ByteStream> Pipe<S> {
    fn poll_read(&mut self, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<io::Result<usize>> {
        if self.queue.is_some() {
            // Write errors are left for the writer, so that data that has already arrived can still be read.
            let _ = self.poll_deliver(cx);
        }
        if !self.path.is_unshaped() && self.path.is_cut() {
            let (queue, path) = self.queue_and_path();
            ready!(queue.waiter.poll_until(cx, || !path.is_cut()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let is_drained = self.poll_deliver(cx)?.is_ready();
        if is_drained && self.path.is_instant() {
            return Pin::new(&mut self.stream).poll_write(cx, buf);
        }

        let (queue, path) = self.queue_and_path();
        if queue.is_closing {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        if buf.is_empty() {
            return Poll::Ready(Ok(0));
        }

        let capacity = MAX_QUEUED_BYTES.saturating_sub(queue.queued_bytes);
        if capacity == 0 {
            // `poll_deliver` has arranged a wakeup for when the first segment can be delivered.
            return Poll::Pending;
        }

        let len = buf.len().min(capacity);
        queue.push(path, buf[..len].to_vec());
        // The bytes have been accepted, so an error is left for the next call to report.
        let _ = self.poll_deliver(cx);
        Poll::Ready(Ok(len))
    }

    fn queue_close(&mut self) {
        let (queue, path) = self.queue_and_path();
        if !queue.is_closing {
            queue.push(path, Vec::new());
            queue.is_closing = true;
        }
    }

    /// Returns whether the stream can simply be dropped, either because the other end is muted or because nothing is in
    /// flight and the close needs no further delay.
    fn can_close_immediately(&self) -> bool {
        let is_closing = self.queue.as_ref().is_some_and(|queue| queue.is_closing);
        let is_empty = self.queue.as_ref().is_none_or(|queue| queue.segments.is_empty());
        self.path.is_remote_muted() || (is_empty && (is_closing || self.path.is_instant()))
    }

    /// Returns the queue, which is created on first use, together with the path.
    fn queue_and_path(&mut self) -> (&mut DelayQueue, &Path) {
        let queue = self.queue.get_or_insert_with(|| Box::new(DelayQueue::new(&self.path)));
        (queue, &self.path)
    }

    /// Delivers the segments that are due, unless the path is blocked. Resolves once nothing is in flight.
    fn poll_deliver(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(queue) = &mut self.queue else { return Poll::Ready(Ok(())) };
        let result = ready!(queue.poll_write_to(&mut self.stream, &self.path, cx));
        if result.is_err() {
            queue.segments.clear();
            queue.queued_bytes = 0;
        }

        if self.path.is_unshaped() && !queue.is_closing {
            self.queue = None;
        }
        Poll::Ready(result)
    }
}

impl DelayQueue {
    fn new(path: &Path) -> Self {
        Self {
            segments: VecDeque::new(),
            queued_bytes: 0,
            front_offset: 0,
            is_closing: false,
            timer: None,
            waiter: PathWaiter::new(path.paths()),
            rng: path.paths().fork_rng(),
        }
    }

    /// Appends a segment. It is never due before the previous one, so that bytes arrive in order.
    fn push(&mut self, path: &Path, bytes: Vec<u8>) {
        let mut due = Instant::now() + path.sample_delay(&mut self.rng);
        if let Some(previous) = self.segments.back() {
            due = due.max(previous.due);
        }
        self.queued_bytes += bytes.len();
        self.segments.push_back(Segment { due, bytes });
    }

    /// Writes the segments that are due to `stream`. Resolves once the queue is empty and the stream is flushed.
    fn poll_write_to<S: ByteStream>(
        &mut self,
        stream: &mut S,
        path: &Path,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while let Some(segment) = self.segments.front() {
            ready!(self.waiter.poll_until(cx, || !path.is_blocked()));
            ready!(poll_deadline(&mut self.timer, segment.due, cx));

            if segment.bytes.is_empty() {
                ready!(Pin::new(&mut *stream).poll_close(cx))?;
            } else {
                match ready!(Pin::new(&mut *stream).poll_write(cx, &segment.bytes[self.front_offset..]))? {
                    0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                    written => self.front_offset += written,
                }
            }

            if self.front_offset == segment.bytes.len() {
                self.queued_bytes -= segment.bytes.len();
                self.front_offset = 0;
                self.segments.pop_front();
            }
        }

        self.timer = None;
        Pin::new(stream).poll_flush(cx)
    }
}

/// Resolves at `due`, reusing `timer` if it exists.
fn poll_deadline(timer: &mut Option<Pin<Box<Sleep>>>, due: Instant, cx: &mut Context<'_>) -> Poll<()> {
    if due <= Instant::now() {
        return Poll::Ready(());
    }

    let timer = timer.get_or_insert_with(|| Box::pin(sleep_until(due)));
    if timer.deadline() != due {
        timer.as_mut().reset(due);
    }
    timer.as_mut().poll(cx)
}
