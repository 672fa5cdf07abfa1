//! Sends the announcements of one connection, and finds out whether the peer has read them.
//!
//! `ADD_PROVIDER` has no response, so kad drops its stream at once. If the connection then closes, a rust-libp2p peer
//! that finds the message and the close together discards both. But every implementation ends the stream after reading.

use std::{
    collections::VecDeque,
    io,
    task::{Context, Poll},
};

use futures::{AsyncReadExt as _, AsyncWriteExt as _, FutureExt as _, future::BoxFuture};
use libp2p::{Stream, StreamProtocol, core::upgrade::ReadyUpgrade, kad::QueryId};
use tokio::time::timeout;

use crate::dht::PEER_TIMEOUT;

/// The other streams of a connection remain for requests, even if its peer never ends one.
const MAX_OPEN_ANNOUNCEMENTS: usize = super::MAX_STREAMS / 2;

#[derive(Clone)]
pub(in crate::node::kademlia) struct AnnouncerConfig {
    pub(in crate::node::kademlia) protocol: StreamProtocol,
    /// Without this, an announcement is over once it is written, as in kad.
    pub(in crate::node::kademlia) waits_until_read: bool,
}

pub(in crate::node) struct Announcement {
    pub(super) query: QueryId,
    pub(super) message: Vec<u8>,
}

pub(super) struct Announcer {
    config: AnnouncerConfig,
    /// These have no timeout, because each stream that they wait for has one.
    queue: VecDeque<Announcement>,
    opening_count: usize,
    deliveries: Vec<BoxFuture<'static, (QueryId, io::Result<()>)>>,
}

impl Announcer {
    pub(super) fn new(config: AnnouncerConfig) -> Self {
        Self { config, queue: VecDeque::new(), opening_count: 0, deliveries: Vec::new() }
    }

    pub(super) fn protocol(&self) -> &StreamProtocol {
        &self.config.protocol
    }

    pub(super) fn push(&mut self, announcement: Announcement) {
        self.queue.push_back(announcement);
    }

    pub(super) fn stream_count(&self) -> usize {
        self.opening_count + self.deliveries.len()
    }

    /// Returns the next announcement that may have a stream. It must come back through [`Self::on_stream`].
    pub(super) fn open_next(&mut self) -> Option<(ReadyUpgrade<StreamProtocol>, Announcement)> {
        if self.stream_count() >= MAX_OPEN_ANNOUNCEMENTS {
            return None;
        }
        let announcement = self.queue.pop_front()?;
        self.opening_count += 1;
        Some((ReadyUpgrade::new(self.config.protocol.clone()), announcement))
    }

    pub(super) fn on_stream(&mut self, Announcement { query, message }: Announcement, stream: io::Result<Stream>) {
        let waits_until_read = self.config.waits_until_read;
        let delivery = async move { timeout(PEER_TIMEOUT, deliver(stream?, &message, waits_until_read)).await? };
        self.opening_count -= 1;
        self.deliveries.push(delivery.map(move |result| (query, result)).boxed());
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<(QueryId, io::Result<()>)> {
        for (index, delivery) in self.deliveries.iter_mut().enumerate() {
            if let Poll::Ready(end) = delivery.poll_unpin(cx) {
                drop(self.deliveries.swap_remove(index));
                return Poll::Ready(end);
            }
        }
        Poll::Pending
    }
}

/// A connection that dies does not count as the end of its streams: QUIC reports another error, and with Yamux, the
/// swarm stops polling the handler.
async fn deliver(mut stream: Stream, message: &[u8], waits_until_read: bool) -> io::Result<()> {
    stream.write_all(message).await?;
    stream.close().await?;
    if !waits_until_read {
        return Ok(());
    }
    // js-libp2p resets the stream even if it stores the record. A response would be just as good a sign.
    match stream.read(&mut [0]).await {
        Err(error) if error.kind() != io::ErrorKind::ConnectionReset => Err(error),
        _ => Ok(()),
    }
}
