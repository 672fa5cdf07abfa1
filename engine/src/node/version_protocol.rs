//! The messages in which kadscope nodes compare versions. `docs/internals/versions.md` specifies them.

use std::{io, time::Duration};

use futures::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use libp2p::{
    StreamProtocol,
    request_response::{self, ProtocolSupport},
};
use prost::Message as _;

use super::{
    exchanges::{self, Exchanges},
    message_size::MAX_MESSAGE_SIZE,
    wire::read_message,
};
use crate::{
    dht::{Digest, Key, PeerId, Stamp, Version},
    time_of_day,
};

pub(super) const MAX_ITEMS: usize = 256;
/// No `put` accepts a longer key.
pub(super) const MAX_KEY_SIZE: usize = MAX_MESSAGE_SIZE;
/// No item is added to a request once its keys and values have this many bytes. A slow link must carry it in time.
pub(super) const FULL_PAYLOAD_SIZE: usize = 64 * 1024;
/// This leaves room for a last item with the largest value that the store takes, and for the other fields.
const MAX_SIZE: usize = 192 * 1024;
/// This is as long as kad waits for a peer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A request, or a response with one item for each of the request's.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Batch<T> {
    pub(super) clock: Version,
    pub(super) items: Vec<T>,
}

pub(super) type Request = Batch<Item>;
pub(super) type Response = Batch<Reply>;

impl Request {
    pub(super) fn empty() -> Self {
        Self { clock: Version::from_time(time_of_day::now()), items: Vec::new() }
    }

    /// Returns a request that only asks what the peer holds.
    pub(super) fn for_stamp_of(key: &Key) -> Self {
        Self { items: vec![Item { key: key.clone(), offer: None }], ..Self::empty() }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Item {
    pub(super) key: Key,
    /// Without an offer, the item only asks what the peer holds.
    pub(super) offer: Option<Offer>,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Offer {
    pub(super) stamp: Stamp,
    pub(super) publisher: Option<PeerId>,
    pub(super) ttl: Duration,
    pub(super) value: Option<Vec<u8>>,
    /// Whether the offer accompanies the `PUT_VALUE` of a `put` or renewal.
    pub(super) is_publication: bool,
}

/// The state of a key after the peer has handled an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Reply {
    /// The peer has nothing to report, and does not take the value.
    Declines,
    /// `was_away` is set if the peer has been offline since it last confirmed the value.
    Holds {
        stamp: Stamp,
        was_away: bool,
    },
    /// This value has been removed or has expired.
    Dropped(Stamp),
    Wants,
    /// The peer has just requested the value from another node.
    Later,
}

pub(super) type Behaviour = Exchanges<Codec>;
pub(super) type Event = exchanges::Event<Request, Response>;

/// Each Kademlia protocol is a network of its own, and values must not cross from one to another. The name is hashed
/// so that no tool takes this protocol for a second DHT.
pub(super) fn name(kademlia_protocol: &str) -> StreamProtocol {
    let network = data_encoding::HEXLOWER.encode(&Digest::new(kademlia_protocol.as_bytes()).0[..8]);
    StreamProtocol::try_from_owned(format!("/kadscope/versions/1/{network}")).expect("the name starts with a slash")
}

pub(super) fn behaviour(kademlia_protocol: &str) -> Behaviour {
    Exchanges::new(name(kademlia_protocol), ProtocolSupport::Full, REQUEST_TIMEOUT)
}

#[derive(prost::Message)]
struct WireMessage {
    #[prost(uint64, tag = "1")]
    clock: u64,
    /// The items are decoded only once they have been counted, because an empty one takes two bytes.
    #[prost(bytes = "vec", repeated, tag = "2")]
    items: Vec<Vec<u8>>,
}

#[derive(prost::Message)]
struct WireItem {
    #[prost(enumeration = "WireKind", tag = "1")]
    kind: i32,
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
    #[prost(uint64, tag = "3")]
    version: u64,
    #[prost(bytes = "vec", tag = "4")]
    digest: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    publisher: Vec<u8>,
    #[prost(uint64, tag = "6")]
    ttl_millis: u64,
    #[prost(bytes = "vec", optional, tag = "7")]
    value: Option<Vec<u8>>,
    #[prost(bool, tag = "8")]
    was_away: bool,
}

/// A kind from a later release is read as `None`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
enum WireKind {
    None = 0,
    Offer = 1,
    Publication = 2,
    Holds = 3,
    Dropped = 4,
    Wants = 5,
    Later = 6,
}

impl WireItem {
    fn new(kind: WireKind) -> Self {
        Self { kind: kind.into(), ..Self::default() }
    }

    fn with_stamp(kind: WireKind, stamp: Stamp) -> Self {
        Self { version: stamp.version.0, digest: stamp.digest.0.to_vec(), ..Self::new(kind) }
    }

    fn stamp(&self) -> io::Result<Stamp> {
        let digest = self.digest.as_slice().try_into().map_err(|_| invalid("a digest must have 32 bytes"))?;
        Ok(Stamp { version: Version(self.version), digest: Digest(digest) })
    }
}

impl From<Item> for WireItem {
    fn from(Item { key, offer }: Item) -> Self {
        let key = key.bytes().to_vec();
        let Some(Offer { stamp, publisher, ttl, value, is_publication }) = offer else {
            return Self { key, ..Self::default() };
        };
        Self {
            key,
            publisher: publisher.map_or_default(PeerId::to_bytes),
            ttl_millis: u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX),
            value,
            ..Self::with_stamp(if is_publication { WireKind::Publication } else { WireKind::Offer }, stamp)
        }
    }
}

impl TryFrom<WireItem> for Item {
    type Error = io::Error;

    fn try_from(item: WireItem) -> io::Result<Self> {
        if item.key.len() > MAX_KEY_SIZE {
            return Err(invalid("a key is too long"));
        }
        let is_publication = item.kind() == WireKind::Publication;
        if !is_publication && item.kind() != WireKind::Offer {
            return Ok(Self { key: Key::new(item.key), offer: None });
        }

        let stamp = item.stamp()?;
        if item.value.as_ref().is_some_and(|value| Digest::new(value) != stamp.digest) {
            return Err(invalid("a value does not match its digest"));
        }
        let publisher = PeerId::from_bytes(&item.publisher).ok();
        let ttl = Duration::from_millis(item.ttl_millis);
        let offer = Offer { stamp, publisher, ttl, value: item.value, is_publication };
        Ok(Self { key: Key::new(item.key), offer: Some(offer) })
    }
}

impl From<Reply> for WireItem {
    fn from(reply: Reply) -> Self {
        match reply {
            Reply::Declines => Self::new(WireKind::None),
            Reply::Holds { stamp, was_away } => Self { was_away, ..Self::with_stamp(WireKind::Holds, stamp) },
            Reply::Dropped(stamp) => Self::with_stamp(WireKind::Dropped, stamp),
            Reply::Wants => Self::new(WireKind::Wants),
            Reply::Later => Self::new(WireKind::Later),
        }
    }
}

impl TryFrom<WireItem> for Reply {
    type Error = io::Error;

    fn try_from(item: WireItem) -> io::Result<Self> {
        Ok(match item.kind() {
            WireKind::Holds => Self::Holds { stamp: item.stamp()?, was_away: item.was_away },
            WireKind::Dropped => Self::Dropped(item.stamp()?),
            WireKind::Wants => Self::Wants,
            WireKind::Later => Self::Later,
            WireKind::None | WireKind::Offer | WireKind::Publication => Self::Declines,
        })
    }
}

fn encode<T: Into<WireItem>>(message: Batch<T>) -> WireMessage {
    let items = message.items.into_iter().map(|item| item.into().encode_to_vec()).collect();
    WireMessage { clock: message.clock.0, items }
}

fn decode<T: TryFrom<WireItem, Error = io::Error>>(bytes: &[u8]) -> io::Result<Batch<T>> {
    let message = WireMessage::decode(bytes)?;
    if message.items.len() > MAX_ITEMS {
        return Err(invalid("too many items"));
    }
    let clock = time_of_day::now();
    let decode_item = |bytes: &Vec<u8>| {
        let item = WireItem::decode(bytes.as_slice())?;
        T::try_from(WireItem { version: Version(item.version).checked(clock).0, ..item })
    };
    let items = message.items.iter().map(decode_item).collect::<io::Result<_>>()?;
    Ok(Batch { clock: Version(message.clock), items })
}

fn invalid(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[derive(Clone, Debug, Default)]
pub(super) struct Codec;

impl request_response::Codec for Codec {
    type Protocol = StreamProtocol;
    type Request = Request;
    type Response = Response;

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Request>
    where
        T: AsyncRead + Unpin + Send,
    {
        decode(&read_message(io, MAX_SIZE).await?)
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Response>
    where
        T: AsyncRead + Unpin + Send,
    {
        decode(&read_message(io, MAX_SIZE).await?)
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, request: Request) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&encode(request).encode_length_delimited_to_vec()).await
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, io: &mut T, response: Response) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&encode(response).encode_length_delimited_to_vec()).await
    }
}

/// Decodes `bytes` as a request and as a response.
///
/// # Panics
/// Panics if a message changes when it is encoded and decoded again.
#[cfg(feature = "fuzzing")]
pub fn fuzz_version_message(bytes: &[u8]) {
    if let Ok(request) = decode::<Item>(bytes) {
        assert_eq!(decode(&encode(request.clone()).encode_to_vec()).ok(), Some(request));
    }
    if let Ok(response) = decode::<Reply>(bytes) {
        assert_eq!(decode(&encode(response.clone()).encode_to_vec()).ok(), Some(response));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::peer;

    fn item(key_len: usize, stamp: Stamp, value: &[u8]) -> Item {
        let ttl = Duration::from_secs(90);
        let offer = Offer { stamp, publisher: Some(peer(1)), ttl, value: Some(value.to_vec()), is_publication: true };
        Item { key: Key::new(vec![b'k'; key_len]), offer: Some(offer) }
    }

    fn transmit(items: Vec<Item>) -> io::Result<Vec<Item>> {
        let bytes = encode(Request { clock: Version::OLDEST, items }).encode_to_vec();
        assert!(bytes.len() <= MAX_SIZE, "{} bytes", bytes.len());
        Ok(decode(&bytes)?.items)
    }

    #[test]
    fn largest_request_arrives_unchanged() {
        let version = Version::from_time(time_of_day::now());
        let value = vec![7; 65 * 1024];
        let mut items = vec![item(FULL_PAYLOAD_SIZE / MAX_ITEMS, Stamp::new(version, b""), b""); MAX_ITEMS - 1];
        items.push(item(MAX_KEY_SIZE, Stamp::new(version, &value), &value));
        assert_eq!(transmit(items.clone()).ok(), Some(items));
    }

    #[test]
    fn request_beyond_a_limit_or_with_a_false_digest_is_refused() {
        let stamp = Stamp::new(Version::OLDEST, b"a");
        for (items, reason) in [
            (vec![item(1, stamp, b"a"); MAX_ITEMS + 1], "too many items"),
            (vec![item(MAX_KEY_SIZE + 1, stamp, b"a")], "a key is too long"),
            (vec![item(1, stamp, b"b")], "a value does not match its digest"),
        ] {
            assert_eq!(transmit(items).expect_err(reason).to_string(), reason);
        }
    }

    #[test]
    fn version_that_no_put_could_exceed_is_unknown() {
        let with_version = |version| vec![item(1, Stamp::new(version, b"a"), b"a")];
        assert_eq!(transmit(with_version(Version(u64::MAX))).ok(), Some(with_version(Version::UNKNOWN)));
    }
}
