//! Warnings of a node, the demo network or a recording, with their codes and sentences.

use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{DataWarning, Failure, Key, name::spoken, tail};

/// A problem that is not the result of a command. The name of a variant is its code, unless another stands above it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Warning {
    /// This node announced itself as a provider, but has no external address. Some programs ignore such an
    /// announcement.
    #[error(
        "provide: this node has no external address, so the announcement contains none. Go and JavaScript peers \
         ignore such announcements. Set one with --external ADDR"
    )]
    NoAddress,
    /// A bootstrap peer cannot be reached.
    #[error("cannot connect to bootstrap peer {address}: {}", not_dialed(.address, .failure))]
    PeerNotReached { address: Multiaddr, failure: Failure },
    /// The node listens at no address, because no network interface is up.
    #[error(
        "no network interface is up, not even loopback, so no peer can be reached. Bring one up, or try `kadscope \
         demo`"
    )]
    NoInterface,
    /// An old Go peer checked this node's routing table and found no other peer in it, so it does not add this node to
    /// its own.
    #[error(
        "{peer} checked this node's routing table and found no other peer in it. Kubo does not add such nodes to its \
         own table, nor return them to other peers. `dial` another node; Kubo checks again after a few minutes",
        peer = tail(.0)
    )]
    #[strum(serialize = "names_nobody")]
    ReturnsNoPeers(PeerId),
    /// A peer sees this server at an address where it does not listen. It is behind a router, so peers that add it to
    /// their routing tables cannot reach it.
    #[error(
        "this node seems to be behind a router: {} sees it at {at}, where it does not listen. Peers add servers to \
         their routing tables, and lose time on those that they cannot reach. Start with --mode client, or with \
         --external ADDR if the router forwards a port",
        tail(.by)
    )]
    SeenElsewhere { by: PeerId, at: String },
    /// A peer sees a demo node at an address of this machine where the demo network does not listen.
    #[error(
        "{} sees this machine at {at}, but the demo network listens on another address. If other machines cannot \
         join, restart with --tcp={at}",
        tail(.by)
    )]
    SeenAtOtherInterface { by: PeerId, at: String },
    /// This node has an ECDSA key, which JavaScript and Python peers do not accept.
    #[error(
        "this node has an ECDSA key: JavaScript and Python peers close every connection to it without giving a \
         reason. Use an Ed25519 key, which --identity FILE creates"
    )]
    EcdsaIdentity,
    /// Another program on the local network has this node's identity.
    #[error(
        "another program at {at} has the same peer ID as this node, so peers confuse them. Give each its own \
         --identity file"
    )]
    Twin { at: String },
    /// mDNS messages cannot be received.
    #[error("{}", mdns_deaf(.at.as_deref(), .reason))]
    MdnsDeaf {
        /// The address of the interface. `None` if it concerns all of them, or any that comes up later.
        at: Option<String>,
        reason: String,
    },
    /// A listener reported an error, in the system's words, but still listens.
    #[error("a listener reported an error: {0}")]
    ListenerFailed(String),
    /// A listener closed, in the system's words.
    #[error("a listener closed: {0}")]
    ListenerClosed(String),
    /// A demo node stopped unexpectedly.
    #[error("n{number} stopped unexpectedly: {}", .reason.as_deref().unwrap_or("its task ended"))]
    NodeFailed {
        number: usize,
        /// In its own words; `None` if its task just ended.
        reason: Option<String>,
    },
    #[error("too little memory is free to start more demo nodes: until others sleep, dials to them may time out")]
    LowMemory,
    #[error(
        "this is WSL: unless its networking mode is mirrored, mDNS does not leave it, and no other machine can connect \
         to this node. `dial` the other node from here, or start with --peer"
    )]
    InWsl,
    #[error("a demo network takes any record, while a real one refuses a forged, expired or older one. This is {0}")]
    UncheckedRecord(String),
    #[error("{} is not republished: {why}", spoken(.key))]
    NotRepublished { key: Key, why: String },
    /// The history of a demo node was discarded.
    #[error("discarded the history of …{}: history is kept only for the last {kept} selected nodes", tail(.peer))]
    NodeForgotten {
        peer: PeerId,
        /// The number of nodes whose history is kept.
        kept: usize,
    },
    /// Events came faster than they could be written.
    #[error("{file} lacks {lines} line{}: events came faster than they could be written", if *.lines == 1 { "" } else { "s" })]
    LinesLost { lines: u64, file: String },
    /// A recording lacks some events.
    #[error("{file} is incomplete: some events are missing")]
    Incomplete { file: String },
    /// A recording stopped, because no program reads from its file, a pipe.
    #[error("recording stopped: {file} has no reader")]
    #[strum(serialize = "nobody_reads")]
    NoReader { file: String },
    /// A recording stopped, because its file was deleted.
    #[error("recording stopped: {file} was deleted")]
    FileDeleted { file: String },
    /// A recording stopped, because its file cannot be written.
    #[error("recording stopped: cannot write {file}: {reason}")]
    NotWritten { file: String, reason: String },
    /// About the folder with this node's own records.
    #[error(transparent)]
    Data(DataWarning),
    /// The disk has no locks that would keep a second kadscope out.
    #[error(
        "{file} is on a disk without locks, e.g. a network drive, so nothing keeps a second kadscope from writing \
         there, too. Make sure that only one does"
    )]
    NoLocks { file: String },
    /// Everybody on this machine can read the file with the private key.
    #[error(
        "other users of this machine can read the private key in {file}, and could use this node's peer ID. Run \
         `chmod 600` on it, or keep it on a disk that has permissions"
    )]
    KeyReadable { file: String },
    /// This machine does not have an address at which the node or its metrics are to listen.
    #[error(
        "this machine does not have the address of {address} yet. The node listens there as soon as it has. To listen \
         on all addresses, use {any}"
    )]
    AddressMissing {
        address: String,
        /// The one that always works.
        any: String,
    },
    /// A file to record to ended in half a line or in zeros, as after a power cut.
    #[error("{file} ended in {bytes} damaged bytes, as after a power cut: they are in {moved_to} now")]
    DamagedEnd {
        file: String,
        bytes: u64,
        /// The file that has them now.
        moved_to: String,
    },
    /// A window paused the queries of a node, or was gone so long that they continue.
    #[error("{}", paused_by(*.process, *.is_gone))]
    PausedByWindow {
        /// Its process, if known.
        process: Option<i32>,
        is_gone: bool,
    },
    /// A warning that is only a sentence, from a recording or a reader.
    #[error("{0}")]
    #[strum(serialize = "other")]
    Recorded(String),
}

/// Follows the failure of a dial that the peer closed before the handshake was over.
pub const CONNECTION_LIMIT: &str = ". It may accept no more connections from this IP address: Kubo accepts 8";

/// Returns why an address could not be dialed.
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

fn mdns_deaf(at: Option<&str>, reason: &str) -> String {
    match at {
        Some(at) => format!("cannot receive mDNS on {at}: {reason}"),
        None => format!("cannot receive mDNS: {reason}. `dial` a peer, or start with --peer"),
    }
}

fn paused_by(process: Option<i32>, is_gone: bool) -> String {
    let window = process.map_or("a window".to_owned(), |process| format!("the window of process {process}"));
    let then =
        if is_gone { "and is gone: they continue" } else { "for all: `resume` continues them, and so does closing it" };
    format!("{window} paused the queries {then}")
}

impl Warning {
    /// Returns its code in the line format, which never changes.
    pub fn code(&self) -> &'static str {
        if let Self::Data(warning) = self { warning.into() } else { self.into() }
    }

    /// Returns one of each, for tests and tables.
    ///
    /// # Panics
    /// Never: the peer ID and the address are constants.
    pub fn samples() -> [Self; 33] {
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
            Self::LowMemory,
            Self::InWsl,
            Self::UncheckedRecord("sequence 7".to_owned()),
            Self::NotRepublished { key: Key::new("NAME"), why: reason() },
            Self::SeenAtOtherInterface { by: peer(), at: "192.168.1.7".to_owned() },
        ]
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
