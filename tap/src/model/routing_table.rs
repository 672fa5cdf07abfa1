//! Types that describe the buckets of a routing table and the changes to them.

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::field::{self, invalid_value, write_word};

/// The number of bits in a position, which is also the number of buckets.
pub const KEY_BITS: u16 = 256;

/// The largest usable k. Regardless of its configuration, libp2p-kad uses at most 20 peers in a response, to seed a
/// lookup, and to bootstrap.
pub const MAX_K: usize = 20;

/// Converts a common prefix length to kad's bucket index, in which 255 is the farthest bucket.
#[must_use]
pub fn kad_index(cpl: u16) -> u16 {
    (KEY_BITS - 1).saturating_sub(cpl)
}

/// A non-empty bucket of the routing table.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Bucket {
    /// The number of leading bits that the entries share with this node's position, from 0 to 255.
    pub cpl: u16,
    /// The peers in the bucket, least recently connected first.
    pub entries: Vec<Entry>,
    /// Whether another peer is waiting to replace the first entry in case that entry does not respond.
    #[serde(default)]
    pub pending: bool,
}

/// A peer in a bucket.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Entry {
    #[serde(with = "field")]
    pub peer: PeerId,
    #[serde(default)]
    pub connected: bool,
}

/// What happened to a peer in the routing table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// The peer was added to a free slot.
    Inserted,
    /// The bucket is full. The peer will be added if the least recently connected entry does not respond.
    Pending,
    /// The bucket is full, so the peer was not added.
    Full,
    /// The peer was added in place of the given one.
    Evicted(PeerId),
    /// The peer was removed.
    Removed,
    /// The peer became unreachable, but stays in the table.
    Lost,
    /// The peer was unreachable and is connected again.
    Back,
    /// The peer's addresses or connection status changed.
    Updated,
}

impl Change {
    /// Returns the code that identifies this change in recordings.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Inserted => "inserted",
            Self::Pending => "pending",
            Self::Full => "full",
            Self::Evicted(_) => "evicted",
            Self::Removed => "removed",
            Self::Lost => "lost",
            Self::Back => "back",
            Self::Updated => "updated",
        }
    }
}

/// A change to the routing table, or an unsuccessful attempt to add a peer to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RoutingChange {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The common prefix length of the peer and this node, which identifies the bucket.
    pub cpl: u16,
    #[serde(flatten)]
    pub change: Change,
    /// Older recordings do not have this field.
    #[serde(flatten)]
    pub cause: Option<ChangeCause>,
}

impl RoutingChange {
    /// Returns the second peer involved in the change, which is the entry that was either evicted or probed.
    #[must_use]
    pub fn other(&self) -> Option<PeerId> {
        match self.change {
            Change::Evicted(evicted) => Some(evicted),
            _ => self.cause.and_then(ChangeCause::oldest),
        }
    }
}

/// The reason for a [`RoutingChange`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(tag = "cause", rename_all = "snake_case")]
pub enum ChangeCause {
    /// The peer connected to this node and supports its Kademlia protocol.
    #[serde(rename = "came_to_us")]
    ItConnected,
    /// This node connected to the peer in order to send a request.
    #[serde(rename = "we_asked")]
    WasDialed,
    /// The peer announced itself over mDNS.
    Announced,
    /// The user added the peer with a command or a command-line option.
    Added,
    /// The peer was pending, and a slot became free.
    Room,
    /// The bucket is full, so the given least recently connected entry is being dialed.
    Probe(#[serde(with = "oldest")] PeerId),
    /// The given least recently connected entry responded and keeps its slot. This is inferred, because kad drops the
    /// pending peer without an event.
    Answered(#[serde(with = "oldest")] PeerId),
    /// The bucket is full of connected peers.
    AllConnected,
    /// The bucket is full, and the peer cannot become pending because it is not connected.
    NotConnected,
    /// The bucket is full, and another peer is already pending.
    AnotherWaits,
    /// The least recently connected entry did not respond.
    NoAnswer,
    /// The peer no longer supports this node's Kademlia protocol.
    NoServer,
    /// The user removed the peer with the `forget` command.
    Forgotten,
    /// The peer can no longer be dialed, even though another peer was reached.
    Stopped,
}

impl ChangeCause {
    /// Returns every variant, using `peer` for those that contain a peer ID.
    #[must_use]
    pub fn all(peer: PeerId) -> [Self; 14] {
        [
            Self::ItConnected,
            Self::WasDialed,
            Self::Announced,
            Self::Added,
            Self::Room,
            Self::Probe(peer),
            Self::Answered(peer),
            Self::AllConnected,
            Self::NotConnected,
            Self::AnotherWaits,
            Self::NoAnswer,
            Self::NoServer,
            Self::Forgotten,
            Self::Stopped,
        ]
    }

    /// Returns the least recently connected entry of the bucket, if this cause refers to it.
    #[must_use]
    pub fn oldest(self) -> Option<PeerId> {
        match self {
            Self::Probe(oldest) | Self::Answered(oldest) => Some(oldest),
            _ => None,
        }
    }
}

impl Serialize for Change {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let replaced = match self {
            Self::Evicted(peer) => Some(field::As::<_>::new(peer)),
            _ => None,
        };
        write_word(serializer, ["change", "replaced"], self.word(), replaced)
    }
}

impl<'de> Deserialize<'de> for Change {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            change: String,
            #[serde(default, with = "field")]
            replaced: Option<PeerId>,
        }

        let Fields { change, replaced } = Fields::deserialize(deserializer)?;
        match change.as_str() {
            "inserted" => Ok(Self::Inserted),
            "pending" => Ok(Self::Pending),
            "full" => Ok(Self::Full),
            "evicted" => replaced.map(Self::Evicted).ok_or_else(|| D::Error::missing_field("replaced")),
            "removed" => Ok(Self::Removed),
            "lost" => Ok(Self::Lost),
            "back" => Ok(Self::Back),
            "updated" => Ok(Self::Updated),
            other => Err(invalid_value(other, "a change to a routing table")),
        }
    }
}

/// A serde adapter that puts the peer ID of a [`ChangeCause`] into a field called `oldest`.
mod oldest {
    use super::{Deserialize, Deserializer, PeerId, Serialize, Serializer, field};

    #[derive(Serialize, Deserialize)]
    struct Oldest {
        #[serde(with = "field")]
        oldest: PeerId,
    }

    pub(crate) fn serialize<S: Serializer>(oldest: &PeerId, serializer: S) -> Result<S::Ok, S::Error> {
        Oldest { oldest: *oldest }.serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PeerId, D::Error> {
        Oldest::deserialize(deserializer).map(|fields| fields.oldest)
    }
}
