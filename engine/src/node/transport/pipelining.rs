//! Saves the round trip in which two nodes agree on the protocol of a stream.
//!
//! libp2p can do that only for all protocols of a swarm. Here, it depends on the proposal that the swarm writes first:
//!
//! - A handler can ask for a protocol under its [`pipelined_name`]. That name is confirmed locally, and the peer gets
//!   the real one together with the request.
//! - A handshake may have sent the same proposal already, on an [`EarlyStream`], which then takes the new one's place.

use std::{
    collections::VecDeque,
    io::{self, Read as _},
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{AsyncRead, AsyncWrite, AsyncWriteExt as _, FutureExt as _, future::poll_fn, io::Cursor};
use libp2p::{
    StreamProtocol, Transport as _,
    core::muxing::{StreamMuxer, StreamMuxerBox, StreamMuxerEvent, StreamMuxerExt as _, SubstreamBox},
};
use multistream_select::{Version, dialer_select_proto};
use parking_lot::Mutex;
use tokio::time::{Sleep, sleep};

use super::{Transport, negotiation};

const PREFIX: &str = "/(pipelined)";
/// How long an early stream waits for its request. Peers reset a stream that stays idle, js-libp2p after ten seconds.
const EARLY_STREAM_TTL: Duration = Duration::from_secs(3);

pub(in crate::node) fn pipelined_name(protocol: &StreamProtocol) -> StreamProtocol {
    StreamProtocol::try_from_owned(format!("{PREFIX}{protocol}")).expect("the prefix starts with a slash")
}

pub(in crate::node) fn allow_pipelining(transport: Transport) -> Transport {
    let wrap = |inner| StreamMuxerBox::new(Muxer { inner, early: Arc::default(), expiry: None });
    transport.map(move |(peer, muxer), _| (peer, wrap(muxer))).boxed()
}

/// Proposes `protocol` on a new stream, and keeps that for the first handler that asks for it.
pub(super) async fn open_early_stream(mut muxer: StreamMuxerBox, protocol: &str) -> io::Result<StreamMuxerBox> {
    let proposal = negotiation::encode_proposal(protocol);
    let mut stream = poll_fn(|cx| muxer.poll_outbound_unpin(cx)).await?;
    stream.write_all(&proposal).await?;

    let early = Arc::new(Mutex::new(Some(EarlyStream { proposal, stream })));
    Ok(StreamMuxerBox::new(Muxer { inner: muxer, early, expiry: Some(Box::pin(sleep(EARLY_STREAM_TTL))) }))
}

/// A stream on which nothing but a proposal has been sent. The peer's answer is still unread.
struct EarlyStream {
    proposal: Vec<u8>,
    stream: SubstreamBox,
}

type EarlySlot = Arc<Mutex<Option<EarlyStream>>>;

struct Muxer {
    inner: StreamMuxerBox,
    early: EarlySlot,
    expiry: Option<Pin<Box<Sleep>>>,
}

impl StreamMuxer for Muxer {
    type Substream = SubstreamBox;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<SubstreamBox>> {
        self.inner.poll_inbound_unpin(cx)
    }

    fn poll_outbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<SubstreamBox>> {
        let opened = self.inner.poll_outbound_unpin(cx);
        opened
            .map_ok(|inner| SubstreamBox::new(Stream { inner, early: Some(self.early.clone()), echo: VecDeque::new() }))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner.poll_close_unpin(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        if self.expiry.take_if(|expiry| expiry.poll_unpin(cx).is_ready()).is_some() {
            *self.early.lock() = None;
        }
        self.inner.poll_unpin(cx)
    }
}

struct Stream {
    inner: SubstreamBox,
    /// This is `None` after the first write.
    early: Option<EarlySlot>,
    /// The proposal of a pipelined protocol, which is confirmed by repeating it.
    echo: VecDeque<u8>,
}

impl Stream {
    /// Returns whether the proposal has been dealt with, and must not be sent. The swarm writes it in one piece.
    fn take_proposal(&mut self, proposal: &[u8], early: &EarlySlot) -> io::Result<bool> {
        if let Some(early) = early.lock().take_if(|early| early.proposal == proposal) {
            self.inner = early.stream;
            return Ok(true);
        }
        let Some(protocol) = negotiation::decode_proposal(proposal).and_then(|name| name.strip_prefix(PREFIX)) else {
            return Ok(false);
        };

        let inner = mem::replace(&mut self.inner, SubstreamBox::new(Cursor::new(Vec::new())));
        let selection = dialer_select_proto(inner, [protocol], Version::V1Lazy).now_or_never();
        let (_, stream) = selection.expect("a lazy proposal does no I/O")?;
        self.inner = SubstreamBox::new(stream);
        self.echo.extend(proposal);
        Ok(true)
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        if !self.echo.is_empty() {
            return Poll::Ready(self.echo.read(buffer));
        }
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &[u8]) -> Poll<io::Result<usize>> {
        if let Some(early) = self.early.take()
            && self.take_proposal(buffer, &early)?
        {
            return Poll::Ready(Ok(buffer.len()));
        }
        Pin::new(&mut self.inner).poll_write(cx, buffer)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}
