//! Warnings of a node, the demo network or a recording, with their codes and sentences.

use std::fmt;

use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{DataWarning, Failure, Key, tail, times};

/// A problem that is not the result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Warning {
    /// This node announced itself as a provider, but has no external address. Some programs ignore such an
    /// announcement.
    NoAddress,
    /// A bootstrap peer cannot be reached.
    PeerNotReached { address: Multiaddr, failure: Failure },
    /// The node listens at no address, because no network interface is up.
    NoInterface,
    /// An old Go peer checked this node's routing table and found no other peer in it, so it does not add this node to
    /// its own.
    ReturnsNoPeers(PeerId),
    /// A peer sees this server at an address where it does not listen. It is behind a router, so peers that add it to
    /// their routing tables cannot reach it.
    SeenElsewhere {
        /// The peer that reports it.
        by: PeerId,
        /// An IP address.
        at: String,
    },
    /// This node has an ECDSA key, which JavaScript and Python peers do not accept.
    EcdsaIdentity,
    /// Another program on the local network has this node's identity.
    Twin {
        /// An IP address.
        at: String,
    },
    /// mDNS messages cannot be received.
    MdnsDeaf {
        /// The address of the interface. `None` if it concerns all of them, or any that comes up later.
        at: Option<String>,
        /// In the system's words.
        reason: String,
    },
    /// A listener reported an error, in the system's words, but still listens.
    ListenerFailed(String),
    /// A listener closed, in the system's words.
    ListenerClosed(String),
    /// A demo node stopped unexpectedly.
    NodeFailed {
        number: usize,
        /// In its own words; `None` if its task just ended.
        reason: Option<String>,
    },
    /// The history of a demo node was discarded.
    NodeForgotten {
        peer: PeerId,
        /// The number of nodes whose history is kept.
        kept: usize,
    },
    /// Events came faster than they could be written.
    LinesLost { lines: u64, file: String },
    /// A recording lacks some events.
    Incomplete { file: String },
    /// A recording stopped, because no program reads from its file, a pipe.
    NoReader { file: String },
    /// A recording stopped, because its file was deleted.
    FileDeleted { file: String },
    /// A recording stopped, because its file cannot be written.
    NotWritten {
        file: String,
        /// In the system's words.
        reason: String,
    },
    /// About the folder with this node's own records.
    Data(DataWarning),
    /// The disk has no locks that would keep a second kadscope out.
    NoLocks {
        /// A file or a folder.
        file: String,
    },
    /// Everybody on this machine can read the file with the private key.
    KeyReadable { file: String },
    /// This machine does not have an address at which the node or its metrics are to listen.
    AddressMissing {
        /// As it was typed.
        address: String,
        /// The one that always works.
        any: String,
    },
    /// A file to record to ended in half a line or in zeros, as after a power cut.
    DamagedEnd {
        file: String,
        bytes: u64,
        /// The file that has them now.
        moved_to: String,
    },
    /// A window paused the queries of a node, or was gone so long that they continue.
    PausedByWindow {
        /// Its process, if known.
        process: Option<i32>,
        is_gone: bool,
    },
    /// A warning that is only a sentence, from a recording or a reader.
    Recorded(String),
}

/// Follows the failure of a dial that the peer closed before the handshake was over.
pub const CONNECTION_LIMIT: &str = ". It may accept no more connections from this IP address: Kubo accepts 8";

/// Returns why an address could not be dialed.
#[must_use]
pub fn not_dialed(address: &Multiaddr, failure: &Failure) -> String {
    match (address.iter().next(), failure) {
        (Some(Protocol::Dnsaddr(name)), Failure::NoSuchName) => format!(
            "the name server returned no TXT record with addresses for _dnsaddr.{name}. Some routers never return any: \
             then use the IP address of a peer, with --network as --bootstrap"
        ),
        (_, Failure::ClosedThere) => format!("{failure}{CONNECTION_LIMIT}"),
        _ => failure.to_string(),
    }
}

impl Warning {
    /// Returns its code in the line format, which never changes.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::NoAddress => "no_address",
            Self::PeerNotReached { .. } => "peer_not_reached",
            Self::NoInterface => "no_interface",
            Self::ReturnsNoPeers(_) => "names_nobody",
            Self::SeenElsewhere { .. } => "seen_elsewhere",
            Self::EcdsaIdentity => "ecdsa_identity",
            Self::Twin { .. } => "twin",
            Self::MdnsDeaf { .. } => "mdns_deaf",
            Self::ListenerFailed(_) => "listener_failed",
            Self::ListenerClosed(_) => "listener_closed",
            Self::NodeFailed { .. } => "node_failed",
            Self::NodeForgotten { .. } => "node_forgotten",
            Self::LinesLost { .. } => "lines_lost",
            Self::Incomplete { .. } => "incomplete",
            Self::NoReader { .. } => "nobody_reads",
            Self::FileDeleted { .. } => "file_deleted",
            Self::NotWritten { .. } => "not_written",
            Self::Data(warning) => warning.code(),
            Self::NoLocks { .. } => "no_locks",
            Self::KeyReadable { .. } => "key_readable",
            Self::AddressMissing { .. } => "address_missing",
            Self::DamagedEnd { .. } => "damaged_end",
            Self::PausedByWindow { .. } => "paused_by_window",
            Self::Recorded(_) => "other",
        }
    }

    /// Returns one of each, for tests and tables.
    ///
    /// # Panics
    /// Never: the peer ID and the address are constants.
    #[must_use]
    pub fn samples() -> [Self; 28] {
        let peer = || PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash");
        let (file, reason) = (|| "FILE".to_owned(), || "the reason".to_owned());
        [
            Self::NoAddress,
            Self::PeerNotReached {
                address: "/ip4/10.0.0.1/tcp/4001".parse().expect("a multiaddr"),
                failure: Failure::Refused,
            },
            Self::NoInterface,
            Self::ReturnsNoPeers(peer()),
            Self::SeenElsewhere { by: peer(), at: "5.6.7.8".to_owned() },
            Self::EcdsaIdentity,
            Self::Twin { at: "10.0.0.9".to_owned() },
            Self::MdnsDeaf { at: None, reason: reason() },
            Self::ListenerFailed(reason()),
            Self::ListenerClosed(reason()),
            Self::NodeFailed { number: 7, reason: Some(reason()) },
            Self::NodeForgotten { peer: peer(), kept: 16 },
            Self::LinesLost { lines: 7, file: file() },
            Self::Incomplete { file: file() },
            Self::NoReader { file: file() },
            Self::FileDeleted { file: file() },
            Self::NotWritten { file: file(), reason: reason() },
            Self::Recorded("something else".to_owned()),
            Self::Data(DataWarning::Damaged { file: file(), line: 7, aside: "FILE.2".to_owned() }),
            Self::DamagedEnd { file: file(), bytes: 37, moved_to: "FILE.damaged".to_owned() },
            Self::PausedByWindow { process: Some(4321), is_gone: false },
            Self::Data(DataWarning::Replaced { file: file(), aside: Some("FILE.2".to_owned()) }),
            Self::Data(DataWarning::Missing { file: file(), found: "FILE.1".to_owned() }),
            Self::Data(DataWarning::NotWritten { file: file(), reason: reason() }),
            Self::Data(DataWarning::Outdated {
                key: Key::new("price"),
                ours: b"10".to_vec(),
                theirs: b"12".to_vec(),
                peers: 20,
            }),
            Self::NoLocks { file: file() },
            Self::KeyReadable { file: file() },
            Self::AddressMissing {
                address: "/ip4/10.0.0.1/tcp/4001".to_owned(),
                any: "/ip4/0.0.0.0/tcp/4001".to_owned(),
            },
        ]
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let said = match self {
            Warning::NoAddress => {
                "provide: this node has no external address, so the announcement contains none. Go and JavaScript \
                 peers ignore such announcements. Set one with --external ADDR"
                    .to_owned()
            }
            Warning::PeerNotReached { address, failure: why } => {
                format!("cannot connect to bootstrap peer {address}: {}", not_dialed(address, why))
            }
            Warning::NoInterface => {
                "no network interface is up, not even loopback, so no peer can be reached. Bring one up, or try \
                 `kadscope demo`"
                    .to_owned()
            }
            Warning::ReturnsNoPeers(peer) => {
                format!(
                    "{} checked this node's routing table and found no other peer in it. Kubo does not add such nodes \
                     to its own table, nor return them to other peers. `dial` another node; Kubo checks again after a \
                     few minutes",
                    tail(peer)
                )
            }
            Warning::SeenElsewhere { by, at } => format!(
                "this node seems to be behind a router: {} sees it at {at}, where it does not listen. Peers add \
                 servers to their routing tables, and lose time on those that they cannot reach. Start with --mode \
                 client, or with --external ADDR if the router forwards a port",
                tail(by)
            ),
            Warning::EcdsaIdentity => {
                "this node has an ECDSA key: JavaScript and Python peers close every connection to it without giving a \
                 reason. Use an Ed25519 key, which --identity FILE creates"
                    .to_owned()
            }
            Warning::Twin { at } => format!(
                "another program at {at} has the same peer ID as this node, so peers confuse them. Give each its own \
                 --identity file"
            ),
            Warning::MdnsDeaf { at: Some(at), reason } => format!("cannot receive mDNS on {at}: {reason}"),
            Warning::MdnsDeaf { at: None, reason } => {
                format!("cannot receive mDNS: {reason}. `dial` a peer, or start with --peer")
            }
            Warning::ListenerFailed(reason) => format!("a listener reported an error: {reason}"),
            Warning::ListenerClosed(reason) => format!("a listener closed: {reason}"),
            Warning::NodeFailed { number, reason } => {
                format!("n{number} stopped unexpectedly: {}", reason.as_deref().unwrap_or("its task ended"))
            }
            Warning::NodeForgotten { peer, kept } => {
                format!(
                    "discarded the history of …{}: history is kept only for the last {kept} selected nodes",
                    tail(peer)
                )
            }
            Warning::LinesLost { lines, file } => format!(
                "{file} lacks {}: events came faster than they could be written",
                times(usize::try_from(*lines).unwrap_or(usize::MAX), "line")
            ),
            Warning::Incomplete { file } => format!("{file} is incomplete: some events are missing"),
            Warning::NoReader { file } => format!("recording stopped: {file} has no reader"),
            Warning::FileDeleted { file } => format!("recording stopped: {file} was deleted"),
            Warning::NotWritten { file, reason } => format!("recording stopped: cannot write {file}: {reason}"),
            Warning::Data(warning) => return warning.fmt(f),
            Warning::NoLocks { file } => format!(
                "{file} is on a disk without locks, e.g. a network drive, so nothing keeps a second kadscope from \
                 writing there, too. Make sure that only one does"
            ),
            Warning::KeyReadable { file } => format!(
                "other users of this machine can read the private key in {file}, and could use this node's peer ID. Run \
                 `chmod 600` on it, or keep it on a disk that has permissions"
            ),
            Warning::AddressMissing { address, any } => format!(
                "this machine does not have the address of {address} yet. The node listens there as soon as it has. To \
                 listen on all addresses, use {any}"
            ),
            Warning::DamagedEnd { file, bytes, moved_to } => {
                format!("{file} ended in {bytes} damaged bytes, as after a power cut: they are in {moved_to} now")
            }
            Warning::PausedByWindow { process, is_gone } => {
                let window =
                    process.map_or("a window".to_owned(), |process| format!("the window of process {process}"));
                if *is_gone {
                    format!("{window} paused the queries and is gone: they continue")
                } else {
                    format!("{window} paused the queries for all: `resume` continues them, and so does closing it")
                }
            }
            Warning::Recorded(words) => words.clone(),
        };
        f.write_str(&said)
    }
}

#[derive(Serialize, Deserialize)]
struct WarningFields {
    #[serde(skip_deserializing)]
    code: &'static str,
    text: String,
}

impl Serialize for Warning {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        WarningFields { code: self.code(), text: self.to_string() }.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Warning {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        WarningFields::deserialize(from).map(|fields| Self::Recorded(fields.text))
    }
}
