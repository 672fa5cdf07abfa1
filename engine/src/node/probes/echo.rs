//! libp2p's ping protocol, with one stream per echo.
//!
//! After an echo, libp2p-ping does not listen on its stream again until something else wakes the connection. Over QUIC,
//! only a new stream does. It also stops responding to a peer that rejects its own pings, so a client must accept them.

use std::{io, time::Duration};

use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use libp2p::{
    StreamProtocol, ping,
    request_response::{self, ProtocolSupport},
};
use tokio::time::Instant;

use crate::node::exchanges::{self, Exchanges};

const ECHO_TIMEOUT: Duration = Duration::from_secs(5);

type Payload = [u8; 32];

pub(super) type Behaviour = Exchanges<Codec>;
pub(super) type Event = exchanges::Event<Payload, Echo>;

pub(super) fn behaviour() -> Behaviour {
    Exchanges::new(ping::PROTOCOL_NAME, ProtocolSupport::Full, ECHO_TIMEOUT)
}

pub(super) fn new_payload() -> Payload {
    let mut payload = Payload::default();
    fastrand::fill(&mut payload);
    payload
}

#[derive(Debug)]
pub(super) struct Echo {
    pub(super) payload: Payload,
    /// The time since the ping was written, which excludes opening its stream. It is not sent.
    pub(super) round_trip: Duration,
}

/// Each stream gets its own clone.
#[derive(Clone, Default)]
pub(super) struct Codec {
    sent: Option<(Payload, Instant)>,
}

impl request_response::Codec for Codec {
    type Protocol = StreamProtocol;
    type Request = Payload;
    type Response = Echo;

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Payload>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut payload = Payload::default();
        io.read_exact(&mut payload).await?;
        Ok(payload)
    }

    async fn read_response<T>(&mut self, protocol: &StreamProtocol, io: &mut T) -> io::Result<Echo>
    where
        T: AsyncRead + Unpin + Send,
    {
        let payload = self.read_request(protocol, io).await?;
        match self.sent {
            Some((sent, sent_at)) if sent == payload => Ok(Echo { payload, round_trip: sent_at.elapsed() }),
            _ => Err(io::Error::new(io::ErrorKind::InvalidData, "the echo differs from the ping")),
        }
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, payload: Payload) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        self.sent = Some((payload, Instant::now()));
        io.write_all(&payload).await
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, io: &mut T, echo: Echo) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&echo.payload).await
    }
}
