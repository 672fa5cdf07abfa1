//! Tells a caller why it is refused. Neither TCP nor libp2p's QUIC can close a connection with a reason.
//!
//! The refusing node responds only to identify, and lists the reason as its one protocol. kadscope understands that, and
//! any other program sees a peer that serves no DHT. The node's own protocols never get the connection.

use std::{io, time::Duration};

use futures::{AsyncWriteExt as _, StreamExt as _, stream};
use libp2p::{
    core::muxing::{StreamMuxerBox, StreamMuxerExt as _, SubstreamBox},
    identify,
    identity::PublicKey,
};
use multistream_select::listener_select_proto;
use prost::Message as _;
use tokio::time::timeout;

use crate::dht::Failure;

/// How long a caller gets to ask. kadscope then closes the connection itself.
const TIMEOUT: Duration = Duration::from_secs(3);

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
            // This fails for the streams of all other protocols.
            let _ = respond(stream, &message).await;
        });
        let _ = timeout(TIMEOUT, responses).await;
    }
}

async fn respond(stream: SubstreamBox, message: &[u8]) -> io::Result<()> {
    // A caller whose push is refused would take this node for one without identify, and try it as a server.
    let protocols = [identify::PROTOCOL_NAME, identify::PUSH_PROTOCOL_NAME];
    let (protocol, mut stream) = listener_select_proto(stream, protocols).await?;
    if protocol == identify::PROTOCOL_NAME {
        stream.write_all(message).await?;
    }
    stream.close().await
}
