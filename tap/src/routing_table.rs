//! The routing table: buckets by common prefix length, and the changes in them.

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::field::{self, write_word, wrong};

/// Bits of the keyspace, and number of buckets.
pub const KEY_BITS: u16 = 256;

/// The largest k: libp2p-kad uses at most 20 peers in responses, lookup seeds and bootstrap, whatever is configured.
pub const MAX_K: usize = 20;

/// Returns kad's index of the bucket with this common prefix length: 255 is the farthest.
#[must_use]
pub fn kad_index(cpl: u16) -> u16 {
    (KEY_BITS - 1).saturating_sub(cpl)
}

/// A bucket that is not empty.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Bucket {
    /// The common prefix length with this node's position, 0 to 255.
    pub cpl: u16,
    /// In kad's order: least recently connected first.
    pub entries: Vec<Entry>,
    /// Whether a peer is pending, which replaces the first entry if that does not respond.
    #[serde(default)]
    pub pending: bool,
}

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
    Inserted,
    /// Its bucket is full. It is added if the least recently connected peer does not respond.
    Pending,
    /// Its bucket is full, and it was not added.
    Full,
    /// It replaced this peer.
    Evicted(PeerId),
    Removed,
    /// It is unreachable, but stays in the table.
    Lost,
    /// It was unreachable, and is connected again.
    Back,
    /// Its addresses or its connection changed.
    Updated,
}

impl Change {
    /// Returns its code in the line format.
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

/// A change in the routing table, or a peer that was not added.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RoutingChange {
    #[serde(with = "field")]
    pub peer: PeerId,
    pub cpl: u16,
    #[serde(flatten)]
    pub change: Change,
    /// Older recordings lack it.
    #[serde(flatten)]
    pub cause: Option<ChangeCause>,
}

impl RoutingChange {
    /// Returns the other peer involved: the evicted one, or the least recently connected one that was dialed.
    #[must_use]
    pub fn other(&self) -> Option<PeerId> {
        match self.change {
            Change::Evicted(left) => Some(left),
            _ => self.cause.and_then(ChangeCause::oldest),
        }
    }
}

/// Why the routing table changed, or did not.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(tag = "cause", rename_all = "snake_case")]
pub enum ChangeCause {
    /// It connected to this node, and speaks its protocol.
    #[serde(rename = "came_to_us")]
    ItConnected,
    /// This node connected to it to send a request.
    #[serde(rename = "we_asked")]
    WasDialed,
    /// It announced itself by mDNS.
    Announced,
    /// By a command, or an option at the start.
    Added,
    /// It was pending until a place became free.
    Room,
    /// Its bucket is full, and this least recently connected peer is being dialed.
    Probe(#[serde(with = "oldest")] PeerId),
    /// This least recently connected peer responded and stays. Inferred: kad drops the pending peer without an event.
    Answered(#[serde(with = "oldest")] PeerId),
    /// Its bucket is full of connected peers.
    AllConnected,
    /// Its bucket is full, and it is not connected: only connected peers can be pending.
    NotConnected,
    /// Its bucket is full, and another peer is pending.
    AnotherWaits,
    /// The least recently connected peer did not respond.
    NoAnswer,
    /// It no longer speaks this node's protocol.
    NoServer,
    /// By the command `forget`.
    Forgotten,
    /// It can no longer be dialed, although another peer was reached.
    Stopped,
}

impl ChangeCause {
    /// Returns one of each, with this peer in those that contain one.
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

    /// Returns the least recently connected peer, if the cause contains it.
    #[must_use]
    pub fn oldest(self) -> Option<PeerId> {
        match self {
            Self::Probe(oldest) | Self::Answered(oldest) => Some(oldest),
            _ => None,
        }
    }
}

impl Serialize for Change {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let replaced = if let Self::Evicted(replaced) = self { Some(field::As::<_>::new(replaced)) } else { None };
        write_word(to, ["change", "replaced"], self.word(), replaced)
    }
}

impl<'de> Deserialize<'de> for Change {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Fields {
            change: String,
            #[serde(default, with = "field")]
            replaced: Option<PeerId>,
        }
        let Fields { change, replaced } = Fields::deserialize(from)?;
        Ok(match &*change {
            "inserted" => Self::Inserted,
            "pending" => Self::Pending,
            "full" => Self::Full,
            "evicted" => Self::Evicted(replaced.ok_or_else(|| D::Error::missing_field("replaced"))?),
            "removed" => Self::Removed,
            "lost" => Self::Lost,
            "back" => Self::Back,
            "updated" => Self::Updated,
            other => return Err(wrong(other, "a change to a routing table")),
        })
    }
}

/// The least recently connected peer, as a field with this name.
mod oldest {
    use super::{Deserialize, Deserializer, PeerId, Serialize, Serializer, field};

    #[derive(Serialize, Deserialize)]
    struct Oldest {
        #[serde(with = "field")]
        oldest: PeerId,
    }

    pub(super) fn serialize<S: Serializer>(oldest: &PeerId, to: S) -> Result<S::Ok, S::Error> {
        Oldest { oldest: *oldest }.serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<PeerId, D::Error> {
        Oldest::deserialize(from).map(|fields| fields.oldest)
    }
}
