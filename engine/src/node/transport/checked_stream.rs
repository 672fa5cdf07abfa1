//! A stream adapter that inspects received bytes, so that a handshake can end as soon as it is bound to fail.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::{AsyncRead, AsyncWrite};

/// Passes everything that is read from a stream to a function. If that returns an error, so does the read.
pub(super) struct CheckedStream<S, F> {
    stream: S,
    check: F,
}

impl<S, F: FnMut(&[u8]) -> io::Result<()>> CheckedStream<S, F> {
    pub(super) fn new(stream: S, check: F) -> Self {
        Self { stream, check }
    }
}

impl<S: AsyncRead + Unpin, F: FnMut(&[u8]) -> io::Result<()> + Unpin> AsyncRead for CheckedStream<S, F> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let len = ready!(Pin::new(&mut this.stream).poll_read(cx, buf))?;
        (this.check)(&buf[..len])?;
        Poll::Ready(Ok(len))
    }
}

impl<S: AsyncWrite + Unpin, F: Unpin> AsyncWrite for CheckedStream<S, F> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, buf)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_close(cx)
    }
}
