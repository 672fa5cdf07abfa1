//! The Kademlia wire format, for direct queries and announcements, which bypass kad. It follows the libp2p kad-dht
//! specification, to which rust-libp2p adds a publisher and a TTL in each record.

use std::{future, io, time::Duration};

use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use kadscope_tap::reason;
use libp2p::{
    StreamProtocol,
    request_response::{self, OutboundFailure, ProtocolSupport},
};
use prost::Message as _;
use unsigned_varint::{aio, io::ReadError};

use super::{
    exchanges::{self, Exchanges},
    message_size::{MAX_REPORTED_ADDRESSES, MAX_RESPONSE_SIZE},
};
use crate::{
    dht::{Failure, Key, Multiaddr, PeerId, RpcKind, strip_peer_id},
    event::MAX_PEER_ADDRESSES,
};

#[derive(Clone, Debug)]
pub(super) struct DirectRequest {
    pub(super) kind: RpcKind,
    pub(super) key: Key,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Response {
    pub(super) value: Option<ReturnedValue>,
    /// The key of that value.
    pub(super) key: Vec<u8>,
    pub(super) closer: Vec<ReturnedPeer>,
    pub(super) providers: Vec<ReturnedPeer>,
}

/// The value in a response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ReturnedValue {
    pub(super) bytes: Vec<u8>,
    pub(super) publisher: Option<PeerId>,
    /// The remaining TTL, if the peer reports one.
    pub(super) expires_in: Option<Duration>,
}

/// A returned peer, with its addresses.
pub(super) type ReturnedPeer = (PeerId, Vec<Multiaddr>);

#[derive(Clone, PartialEq, prost::Message)]
struct KadMessage {
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
    #[prost(message, optional, tag = "3")]
    record: Option<Record>,
    #[prost(message, repeated, tag = "8")]
    closer: Vec<Peer>,
    #[prost(message, repeated, tag = "9")]
    providers: Vec<Peer>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
    #[prost(bytes = "vec", tag = "666")]
    publisher: Vec<u8>,
    #[prost(uint32, tag = "777")]
    ttl: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Peer {
    #[prost(bytes = "vec", tag = "1")]
    id: Vec<u8>,
    #[prost(bytes = "vec", repeated, tag = "2")]
    addresses: Vec<Vec<u8>>,
}

/// Returns the value of the protobuf `MessageType` enum for `kind`.
fn message_type(kind: RpcKind) -> i32 {
    match kind {
        RpcKind::PutValue => 0,
        RpcKind::GetValue => 1,
        RpcKind::AddProvider => 2,
        RpcKind::GetProviders => 3,
        RpcKind::FindNode => 4,
    }
}

/// Encodes an `ADD_PROVIDER` message with its length prefix.
pub(super) fn encode_announcement(key: &[u8], provider: PeerId, addresses: &[Multiaddr]) -> Vec<u8> {
    let provider = Peer { id: provider.to_bytes(), addresses: addresses.iter().map(Multiaddr::to_vec).collect() };
    let kind = message_type(RpcKind::AddProvider);
    KadMessage { kind, key: key.to_vec(), providers: vec![provider], ..KadMessage::default() }
        .encode_length_delimited_to_vec()
}

/// The maximum number of closer peers read from one response. Honest peers return 20.
const MAX_CLOSER_PEERS: usize = 100;
/// The maximum number of providers read from one response. No more than this fit, with one address each.
const MAX_PROVIDERS: usize = 20_000;

/// Decodes a response, skipping invalid peer IDs and addresses.
fn decode_response(bytes: &[u8]) -> io::Result<Response> {
    let message = KadMessage::decode(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    let mut response = Response {
        closer: decode_peers(message.closer, MAX_CLOSER_PEERS, MAX_REPORTED_ADDRESSES),
        // A provider may list its relays last.
        providers: decode_peers(message.providers, MAX_PROVIDERS, MAX_PEER_ADDRESSES),
        ..Response::default()
    };

    if let Some(Record { key, value, publisher, ttl }) = message.record {
        // A TTL of 0 means that the record never expires, or that the peer does not report TTLs.
        let expires_in = (ttl > 0).then(|| Duration::from_secs(ttl.into()));
        response.key = key;
        response.value =
            Some(ReturnedValue { bytes: value, publisher: PeerId::from_bytes(&publisher).ok(), expires_in });
    }
    Ok(response)
}

fn decode_peers(peers: Vec<Peer>, max_peers: usize, max_addresses: usize) -> Vec<ReturnedPeer> {
    peers.into_iter().filter_map(|peer| decode_peer(peer, max_addresses)).take(max_peers).collect()
}

fn decode_peer(peer: Peer, max_addresses: usize) -> Option<ReturnedPeer> {
    let id = PeerId::from_bytes(&peer.id).ok()?;
    let addresses = peer
        .addresses
        .into_iter()
        .filter_map(|bytes| Multiaddr::try_from(bytes).ok())
        .map(strip_peer_id)
        .filter(|address| !address.is_empty())
        .take(max_addresses)
        .collect();
    Some((id, addresses))
}

/// The timeout after which libp2p abandons a request. Clients time out earlier.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) type Behaviour = Exchanges<Codec>;
pub(super) type Event = exchanges::Event<DirectRequest, Response>;

/// Returns a behaviour that sends Kademlia requests, but does not accept any.
pub(super) fn outbound_behaviour(protocol: &str) -> io::Result<Behaviour> {
    let protocol = StreamProtocol::try_from_owned(protocol.to_owned()).map_err(io::Error::other)?;
    Ok(Exchanges::new(protocol, ProtocolSupport::Outbound, REQUEST_TIMEOUT))
}

pub(super) fn to_failure(error: OutboundFailure) -> Failure {
    match error {
        OutboundFailure::DialFailure => Failure::GivenUp,
        OutboundFailure::Timeout => Failure::TimedOut,
        OutboundFailure::ConnectionClosed => Failure::ClosedThere,
        OutboundFailure::UnsupportedProtocols => Failure::NoProtocol,
        OutboundFailure::Io(error) => reason::from_error_chain(&error),
    }
}

/// An outbound-only codec. Clients never respond, so the two inbound methods always fail.
#[derive(Clone, Debug, Default)]
pub(super) struct Codec;

impl request_response::Codec for Codec {
    type Protocol = StreamProtocol;
    type Request = DirectRequest;
    type Response = Response;

    fn read_request<T>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
    ) -> impl Future<Output = io::Result<DirectRequest>> + Send
    where
        T: AsyncRead + Unpin + Send,
    {
        future::ready(Err(io::ErrorKind::Unsupported.into()))
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Response>
    where
        T: AsyncRead + Unpin + Send,
    {
        decode_response(&read_message(io, MAX_RESPONSE_SIZE).await?)
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, request: DirectRequest) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        let message =
            KadMessage { kind: message_type(request.kind), key: request.key.bytes().to_vec(), ..KadMessage::default() };
        io.write_all(&message.encode_length_delimited_to_vec()).await?;
        io.close().await
    }

    fn write_response<T>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
        _: Response,
    ) -> impl Future<Output = io::Result<()>> + Send
    where
        T: AsyncWrite + Unpin + Send,
    {
        future::ready(Err(io::ErrorKind::Unsupported.into()))
    }
}

/// Reads a message with its length prefix. Fails if it has more than `max_size` bytes.
pub(super) async fn read_message(io: &mut (impl AsyncRead + Unpin), max_size: usize) -> io::Result<Vec<u8>> {
    let mut bytes = match aio::read_usize(&mut *io).await {
        Ok(length) if length <= max_size => vec![0; length],
        Err(ReadError::Io(error)) => return Err(error),
        _ => return Err(io::Error::new(io::ErrorKind::InvalidData, Failure::WrongMessage.to_string())),
    };
    io.read_exact(&mut bytes).await?;
    Ok(bytes)
}

/// Decodes `bytes` as a response, both with and without a length prefix.
#[cfg(feature = "fuzzing")]
pub fn fuzz_kademlia_response(mut bytes: &[u8]) {
    use futures::FutureExt as _;
    use request_response::Codec as _;

    let _ = decode_response(bytes);
    let _ = Codec.read_response(&StreamProtocol::new(crate::dht::PROTOCOL), &mut bytes).now_or_never();
}

#[cfg(test)]
mod tests {
    use futures::{executor::block_on, io::Cursor};
    use libp2p::request_response::Codec as _;

    use super::*;

    fn protocol() -> StreamProtocol {
        StreamProtocol::new(crate::dht::PROTOCOL)
    }

    fn read_response(bytes: &[u8]) -> io::Result<Response> {
        block_on(Codec.read_response(&protocol(), &mut Cursor::new(bytes)))
    }

    #[test]
    fn request_is_written_per_specification() {
        let request = DirectRequest { kind: RpcKind::FindNode, key: Key::new("key") };
        let mut bytes = Vec::new();
        block_on(Codec.write_request(&protocol(), &mut bytes, request)).expect("writing to a Vec cannot fail");
        assert_eq!(bytes, b"\x07\x08\x04\x12\x03key");
    }

    #[test]
    fn response_is_read_without_invalid_peers() {
        let peer = PeerId::random();
        let address: Multiaddr = "/ip4/10.0.0.1/tcp/4001".parse().expect("valid multiaddr");
        let closer = vec![
            Peer { id: peer.to_bytes(), addresses: vec![address.to_vec(), vec![0xff; 9]] },
            Peer { id: vec![7; 9], addresses: Vec::new() },
        ];
        let record = Record { key: b"a".to_vec(), value: b"b".to_vec(), publisher: Vec::new(), ttl: 90 };
        let message = KadMessage { kind: 1, record: Some(record), closer, ..KadMessage::default() };

        let response = read_response(&message.encode_length_delimited_to_vec()).expect("valid response");
        assert_eq!(response.closer, [(peer, vec![address])]);
        assert_eq!(
            response.value,
            Some(ReturnedValue { bytes: b"b".to_vec(), publisher: None, expires_in: Some(Duration::from_secs(90)) })
        );
    }

    #[test]
    fn invalid_response_fails() {
        for bytes in [&b""[..], b"\x05\x08", b"\x02\xff\xff", b"\xff\xff\xff\xff\x7f", b"\x81\x80\x80\x02"] {
            assert!(read_response(bytes).is_err(), "{bytes:?}");
        }
    }
}
