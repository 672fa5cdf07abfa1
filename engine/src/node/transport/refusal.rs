//! Tells a caller why it is refused. Neither TCP nor libp2p's QUIC can close a connection with a reason.
//!
//! The refusing node responds only to identify, and lists the reason as its one protocol. kadscope understands that, and
//! any other program sees a peer that serves no DHT. The node's own protocols never get the connection.

use std::{collections::HashMap, future::pending, io, net::IpAddr, sync::Arc, time::Duration};

use futures::{AsyncReadExt as _, AsyncWriteExt as _, StreamExt as _, stream};
use libp2p::{
    PeerId,
    core::muxing::{StreamMuxerBox, StreamMuxerExt as _, SubstreamBox},
    identify,
    identity::PublicKey,
};
use parking_lot::Mutex;
use prost::Message as _;
use tokio::time::{Instant, timeout};

use super::negotiation::encode_proposal;
use crate::dht::Failure;

/// How long a refused caller has to send its identify request. kadscope then closes the connection itself.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a host that has refused this node is not dialed.
const REFUSAL_TTL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, strum::EnumString, strum::IntoStaticStr)]
pub(in crate::node) enum Refusal {
    #[strum(serialize = "/kadscope/refused/local-only")]
    LocalOnly,
    #[strum(serialize = "/kadscope/refused/away")]
    Away,
}

/// The fields of an identify message that a refusal needs.
#[derive(Clone, PartialEq, prost::Message)]
struct Identify {
    #[prost(bytes = "vec", tag = "1")]
    public_key: Vec<u8>,
    #[prost(string, repeated, tag = "3")]
    protocols: Vec<String>,
}

impl Refusal {
    /// Returns why a peer with these protocols has refused this node, if it has.
    pub(in crate::node) fn find_in(protocols: &[impl AsRef<str>]) -> Option<Failure> {
        let [protocol] = protocols else { return None };
        Some(match protocol.as_ref().parse().ok()? {
            Self::LocalOnly => Failure::PeerLocalOnly,
            Self::Away => Failure::PeerAway,
        })
    }

    /// Responds to the caller until it closes the connection.
    pub(super) async fn send(self, mut muxer: StreamMuxerBox, public_key: &PublicKey) {
        let protocols = vec![<&str>::from(self).to_owned()];
        let message = Identify { public_key: public_key.encode_protobuf(), protocols }.encode_length_delimited_to_vec();
        let streams = stream::poll_fn(|cx| muxer.poll_inbound_unpin(cx).map(Result::ok));
        let responses = streams.for_each_concurrent(None, |stream| async {
            // The caller may have closed the stream.
            let _ = respond(stream, &message).await;
        });
        let _ = timeout(IDENTIFY_TIMEOUT, responses).await;
    }
}

/// Leaves the streams of all other protocols unanswered, because a caller would blame their refusal on the protocol.
async fn respond(mut stream: SubstreamBox, message: &[u8]) -> io::Result<()> {
    let expected = encode_proposal(identify::PROTOCOL_NAME.as_ref());
    let mut proposal = vec![0; expected.len()];
    stream.read_exact(&mut proposal).await?;
    if proposal != expected {
        return pending().await;
    }
    stream.write_all(&[&proposal[..], message].concat()).await?;
    stream.close().await
}

/// Where this node has just been refused. Clones share their contents.
///
/// A peer may refuse it on one link and admit it on another. All addresses of a peer are dialed at once, so the next dial
/// must leave out those that would win the race only to be refused.
#[derive(Clone, Default)]
pub(in crate::node) struct Refusals(Arc<Mutex<HashMap<(PeerId, IpAddr), RecentRefusal>>>);

struct RecentRefusal {
    failure: Failure,
    expires_at: Instant,
}

impl Refusals {
    pub(in crate::node) fn insert(&self, peer: PeerId, ip: IpAddr, failure: Failure) {
        let mut refusals = self.0.lock();
        refusals.retain(|_, refusal| refusal.expires_at > Instant::now());
        refusals.insert((peer, ip), RecentRefusal { failure, expires_at: Instant::now() + REFUSAL_TTL });
    }

    pub(in crate::node) fn get(&self, peer: PeerId, ip: IpAddr) -> Option<Failure> {
        let refusals = self.0.lock();
        let refusal = refusals.get(&(peer, ip)).filter(|refusal| refusal.expires_at > Instant::now())?;
        Some(refusal.failure.clone())
    }

    pub(in crate::node) fn has_peer(&self, peer: &PeerId) -> bool {
        self.0.lock().iter().any(|((other, _), refusal)| other == peer && refusal.expires_at > Instant::now())
    }

    pub(in crate::node) fn clear(&self) {
        self.0.lock().clear();
    }

    pub(in crate::node) fn forget(&self, peer: &PeerId) {
        self.0.lock().retain(|(other, _), _| other != peer);
    }
}
