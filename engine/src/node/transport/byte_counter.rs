//! Counts the bytes of all streams. Handshakes, encryption and the framing of the multiplexer lie below this layer.
//!
//! A relayed connection is a stream of the connection to its relay, so only the latter is counted.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
};

use futures::{AsyncRead, AsyncWrite};
use libp2p::{
    Transport as _,
    core::muxing::{StreamMuxer, StreamMuxerBox, StreamMuxerEvent, StreamMuxerExt as _, SubstreamBox},
};

use super::Transport;
use crate::event::Traffic;

/// The totals of any number of transports. Clones share them.
#[derive(Clone, Debug, Default)]
pub(in crate::node) struct ByteCounter(Arc<Totals>);

#[derive(Debug, Default)]
struct Totals {
    received: AtomicU64,
    sent: AtomicU64,
}

impl ByteCounter {
    pub(in crate::node) fn totals(&self) -> Traffic {
        Traffic { bytes_in: self.0.received.load(Relaxed), bytes_out: self.0.sent.load(Relaxed) }
    }

    pub(super) fn wrap(&self, transport: Transport) -> Transport {
        let counter = self.clone();
        transport.map(move |(peer, inner), _| (peer, StreamMuxerBox::new(counter.count(inner)))).boxed()
    }

    fn count<T>(&self, inner: T) -> Counted<T> {
        Counted { inner, counter: self.clone() }
    }
}

/// A connection whose streams are counted, or one of those streams.
struct Counted<T> {
    inner: T,
    counter: ByteCounter,
}

impl StreamMuxer for Counted<StreamMuxerBox> {
    type Substream = Counted<SubstreamBox>;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Self::Substream>> {
        self.inner.poll_inbound_unpin(cx).map_ok(|stream| self.counter.count(stream))
    }

    fn poll_outbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Self::Substream>> {
        self.inner.poll_outbound_unpin(cx).map_ok(|stream| self.counter.count(stream))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner.poll_close_unpin(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        self.inner.poll_unpin(cx)
    }
}

impl AsyncRead for Counted<SubstreamBox> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let length = ready!(Pin::new(&mut self.inner).poll_read(cx, buffer))?;
        self.counter.0.received.fetch_add(length as u64, Relaxed);
        Poll::Ready(Ok(length))
    }
}

impl AsyncWrite for Counted<SubstreamBox> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &[u8]) -> Poll<io::Result<usize>> {
        let length = ready!(Pin::new(&mut self.inner).poll_write(cx, buffer))?;
        self.counter.0.sent.fetch_add(length as u64, Relaxed);
        Poll::Ready(Ok(length))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}
