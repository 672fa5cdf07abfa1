//! What the key or the peer in a command line was taken to mean.

use crate::dht::{
    IdSpace, Key, PeerId,
    name::{ContentHash, Name, Namespace, display_key},
};
use std::fmt;

/// The result of looking up a peer by a node name or by a suffix of its ID.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NameMatch {
    One(PeerId),
    None,
    /// The suffix is ambiguous, and matches this many peer IDs.
    Many(usize),
    /// No ID matches, but these peers claim the word as their name. Any peer can claim any name, so it selects none.
    Claimed(Vec<PeerId>),
}

/// How a key or peer argument was interpreted, in the cases where the user should be told.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Interpretation {
    /// The argument names some content, a peer or a record.
    Name(Name),
    /// The argument is a text that was hashed to produce `key`. `word` is the sanitized argument.
    Hashed { key: Key, word: String },
    /// The argument stands for a key with this ID.
    Id(IdSpace, usize),
    /// The argument of `spawn` is a count, although it could be an ID.
    NodeCount(usize),
    /// The argument is used as text, although it looks like a mistyped name or the name of an unknown node.
    ResemblesName,
    /// The argument is a CID, but is used as text because records are not stored under CIDs.
    CidAsText,
}

impl fmt::Display for Interpretation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(Name::Content(cid)) => write!(f, "CID → {}", ContentHash::from_cid(cid)),
            Self::Name(Name::Peer(peer)) => write!(f, "peer {peer}"),
            Self::Name(Name::ContentOrPeer(peer)) => {
                write!(f, "CID or peer → {}", display_key(&Key::new(peer.to_bytes())))
            }
            Self::Name(Name::Record(Namespace::Ipns, peer)) => write!(f, "IPNS record of peer {peer}"),
            Self::Name(Name::Record(Namespace::Pk, peer)) => write!(f, "public key of peer {peer}"),
            Self::Hashed { key, .. } => f.write_str(&display_key(key)),
            Self::Id(ids, id) => write!(f, "key {} = {id}", ids.format(*id)),
            Self::NodeCount(count) => write!(f, "{count} is a count; for the ID {count}, use `spawn n{count}`"),
            Self::ResemblesName => f.write_str("this key is plain text; no CID, peer or node matches"),
            Self::CidAsText => f.write_str("this CID is treated as text; for CIDs, use provide or providers"),
        }
    }
}
