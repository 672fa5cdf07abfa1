//! The messages of an AutoNAT v2 client, as in the libp2p specification.

use std::io;

use futures::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use prost::Message as _;

use crate::{dht::Multiaddr, node::wire};

/// The size limit for messages from a server, which contain only a few numbers.
const MAX_MESSAGE_SIZE: usize = 1024;
/// The most data that a server may demand before it dials, according to the specification.
const MAX_DIAL_DATA: u64 = 100_000;
/// The amount of data per message. Servers accept up to 4,096 bytes.
const DIAL_DATA_CHUNK: u16 = 4_000;

// The values of the enums `ResponseStatus` and `DialStatus`.
const REQUEST_REJECTED: i32 = 100;
const DIAL_REFUSED: i32 = 101;
const DIAL_ERROR: i32 = 100;
const RESPONSE_OK: i32 = 200;

/// What a server says about a request. A claim of success is not among these, because only the dial-back proves it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Response {
    /// The server dialed the address, and could not connect.
    DialFailed,
    /// The server does not dial this address.
    Refused,
    /// The server has too many requests.
    Rejected,
    Inconclusive,
}

/// Exactly one of the fields is set.
#[derive(Clone, PartialEq, prost::Message)]
struct AutoNatMessage {
    #[prost(message, optional, tag = "1")]
    dial_request: Option<DialRequest>,
    #[prost(message, optional, tag = "2")]
    dial_response: Option<DialResponse>,
    #[prost(message, optional, tag = "3")]
    data_request: Option<DataRequest>,
    #[prost(message, optional, tag = "4")]
    data_response: Option<DataResponse>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DialRequest {
    #[prost(bytes = "vec", repeated, tag = "1")]
    addresses: Vec<Vec<u8>>,
    #[prost(fixed64, tag = "2")]
    nonce: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DialResponse {
    #[prost(int32, tag = "1")]
    status: i32,
    #[prost(int32, tag = "3")]
    dial_status: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DataRequest {
    #[prost(uint64, tag = "2")]
    byte_count: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DataResponse {
    #[prost(bytes = "vec", tag = "1")]
    data: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DialBack {
    #[prost(fixed64, tag = "1")]
    nonce: u64,
}

/// Asks a server to dial `address` and to deliver `nonce` there.
pub(super) async fn request_dial(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    address: &Multiaddr,
    nonce: u64,
) -> io::Result<Response> {
    let request = DialRequest { addresses: vec![address.to_vec()], nonce };
    write(stream, &AutoNatMessage { dial_request: Some(request), ..AutoNatMessage::default() }).await?;
    let mut message: AutoNatMessage = read(stream).await?;

    // A server makes a client pay for a dial to another IP address, so that it cannot be used to amplify an attack.
    if let Some(DataRequest { byte_count: byte_count @ ..=MAX_DIAL_DATA }) = message.data_request {
        let data_response = Some(DataResponse { data: vec![0; DIAL_DATA_CHUNK.into()] });
        let chunk = AutoNatMessage { data_response, ..AutoNatMessage::default() };
        for _ in 0..byte_count.div_ceil(DIAL_DATA_CHUNK.into()) {
            write(stream, &chunk).await?;
        }
        message = read(stream).await?;
    }

    Ok(match message.dial_response {
        Some(DialResponse { status: RESPONSE_OK, dial_status: DIAL_ERROR }) => Response::DialFailed,
        Some(DialResponse { status: DIAL_REFUSED, .. }) => Response::Refused,
        Some(DialResponse { status: REQUEST_REJECTED, .. }) => Response::Rejected,
        _ => Response::Inconclusive,
    })
}

pub(super) async fn read_nonce(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<u64> {
    read(stream).await.map(|DialBack { nonce }| nonce)
}

/// Confirms a dial-back. The only status is 0, so the message is empty.
pub(super) async fn acknowledge(stream: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    stream.write_all(&[0]).await?;
    stream.close().await
}

async fn read<M: prost::Message + Default>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let bytes = wire::read_message(stream, MAX_MESSAGE_SIZE).await?;
    M::decode(bytes.as_slice()).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

async fn write(stream: &mut (impl AsyncWrite + Unpin), message: &AutoNatMessage) -> io::Result<()> {
    stream.write_all(&message.encode_length_delimited_to_vec()).await?;
    stream.flush().await
}
