//! Computes the encoded size of Kademlia messages, in bytes.
//!
//! The protobuf layout follows the libp2p kad-dht specification. rust-libp2p adds two fields to each record: the
//! publisher (field 666) and the TTL (field 777).

use libp2p::kad::{KadPeer, Record};

use crate::dht::Key;

/// The size limit for outgoing messages, which is libp2p-kad's default limit for reading.
pub const MAX_MESSAGE_SIZE: usize = 16 * 1024;
/// The size limit for incoming responses. The Go, JavaScript and Python implementations send up to 4 MiB.
pub(super) const MAX_RESPONSE_SIZE: usize = 4 * 1024 * 1024;
/// The size limit for incoming requests. It is lower because a peer can leave 32 requests unfinished on each
/// connection, and the store does not accept values above 65 KiB anyway.
pub(super) const MAX_REQUEST_SIZE: usize = 1024 * 1024;

/// The limit on addresses accepted for a single peer. An honest node has fewer addresses that are worth dialing.
pub(super) const MAX_REPORTED_ADDRESSES: usize = 16;
/// The size limit for a stored address. That of a relay with WebTransport or a long DNS name has about half this size.
pub(super) const MAX_ADDRESS_SIZE: usize = 320;
/// The number of closer peers per response whose addresses are stored. Honest peers return 20.
pub(super) const MAX_KEPT_CLOSER_PEERS: usize = 40;
/// The number of providers per response whose addresses are stored, which is as many as a result lists.
pub(super) const MAX_KEPT_PROVIDERS: usize = 200;

/// The tags of fields 666 and 777 take two bytes.
const LONG_TAG_SIZE: usize = 2;
/// The tag, one length byte, and an Ed25519 peer ID.
const PUBLISHER_FIELD_SIZE: usize = LONG_TAG_SIZE + 1 + 38;
/// The space reserved for a provider entry with all of a node's addresses.
const MAX_PROVIDER_SIZE: usize = 512;
/// A one-byte tag and a one-byte value.
const ENUM_FIELD_SIZE: usize = 2;

/// Returns the size of a `PUT_VALUE` request for the given record.
pub(super) fn put_value_size(key: &Key, value: &[u8], ttl_secs: u64) -> usize {
    let key_size = field_size(key.bytes().len());
    let ttl_size = LONG_TAG_SIZE + varint_size(ttl_secs);
    let record_size = key_size + field_size(value.len()) + PUBLISHER_FIELD_SIZE + ttl_size;
    key_size + field_size(record_size)
}

/// Returns the size of the largest request for `key` that carries no value. That is `ADD_PROVIDER`, which includes the
/// provider's addresses.
pub(super) fn max_request_size(key: &Key) -> usize {
    ENUM_FIELD_SIZE + field_size(key.bytes().len()) + MAX_PROVIDER_SIZE
}

/// Returns the size of a `GET_VALUE` response. The actual response is smaller if the sender omits the peer IDs from
/// the addresses of the closer peers.
pub(super) fn get_value_response_size(record: &Record, closer_peers: &[KadPeer]) -> usize {
    let publisher_size = if record.publisher.is_some() { PUBLISHER_FIELD_SIZE } else { 0 };
    let ttl_size = if record.expires.is_some() { LONG_TAG_SIZE + varint_size(u32::MAX.into()) } else { 0 };
    let record_size =
        field_size(record.key.as_ref().len()) + field_size(record.value.len()) + publisher_size + ttl_size;
    let peers_size: usize = closer_peers.iter().map(|peer| field_size(peer_size(peer))).sum();
    2 * ENUM_FIELD_SIZE + field_size(record_size) + peers_size
}

fn peer_size(peer: &KadPeer) -> usize {
    let addresses: usize = peer.multiaddrs.iter().map(|address| field_size(address.len())).sum();
    field_size(peer.node_id.to_bytes().len()) + addresses + ENUM_FIELD_SIZE
}

/// Returns the size of a length-delimited field, including its tag and length prefix. Empty fields are not encoded.
fn field_size(len: usize) -> usize {
    if len == 0 { 0 } else { 1 + prost::length_delimiter_len(len) + len }
}

/// A length is encoded like any other number.
fn varint_size(number: u64) -> usize {
    prost::length_delimiter_len(usize::try_from(number).unwrap_or(usize::MAX))
}
