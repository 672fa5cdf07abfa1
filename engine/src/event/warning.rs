//! Warnings from a node, the demo network or a recording, with their codes and messages.

use std::{borrow::Cow, time::Duration};

use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    dht::{
        AddressScope, Failure, Key, field,
        name::{display_key, format_short_address},
        peer_id_from_address, short_id, strip_peer_id,
    },
    event::{DataWarning, reachability_advice},
    format::{format_long_duration, inflect, list_names, pluralize},
};

const MAX_LISTED_KEYS: usize = 3;

/// A problem that is not the result of a command. A warning's code is its variant name in snake case, unless a `strum`
/// attribute overrides it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Warning {
    /// This node announced itself as a provider, but has no external address. Some implementations ignore such
    /// announcements.
    #[error(
        "provide: this node has no external address to announce, so Go and JavaScript peers will ignore the \
         announcement; set one with --external ADDR"
    )]
    NoAddress,
    /// A bootstrap peer cannot be reached.
    #[error("{PEER_NOT_REACHED}{address}: {}", describe_dial_failure(.address, .failure))]
    PeerNotReached { address: Multiaddr, failure: Failure },
    /// A different peer responds at a bootstrap address than before.
    #[error("{}", describe_new_peer_id(.address, .old, .new))]
    PeerIdChanged { address: Multiaddr, old: PeerId, new: PeerId },
    /// The node is not listening on any address, because no network interface is up.
    #[error(
        "no network interface is up, not even loopback, so no peers are reachable; bring one up, or try \
         `kadscope demo`"
    )]
    NoInterface,
    /// An old Go peer checked this node's routing table and found no other peer in it, so it does not add this node to
    /// its own.
    #[error(
        "{peer} checked this node's routing table and found no other peers. Kubo will not add this node to its own \
         table until this node knows another peer. Add another node with `dial` or --peer; Kubo checks again after \
         a few minutes",
        peer = short_id(.0)
    )]
    #[strum(serialize = "names_nobody")]
    ReturnsNoPeers(PeerId),
    /// A peer observes this server at an address on which it does not listen. The node is probably behind NAT, so peers
    /// that add it to their routing tables cannot reach it.
    #[error(
        "this node seems to be behind NAT: {} sees it at {at}, but this node is not listening on that address. \
         Unreachable servers slow down the peers that add them to their routing tables. Restart with --mode client, or \
         with --external ADDR if your router forwards a port",
        short_id(.by)
    )]
    SeenElsewhere { by: PeerId, at: String },
    /// A peer sees a demo node at an address of this machine where the demo network does not listen.
    #[error(
        "{} sees this machine at {at}, but the demo network is listening on a different address; if other machines \
         cannot join, restart with --tcp={at}",
        short_id(.by)
    )]
    SeenAtOtherInterface { by: PeerId, at: String },
    /// This node has an ECDSA key, which JavaScript and Python peers do not accept.
    #[error(
        "this node has an ECDSA key, so JavaScript and Python peers will silently close every connection to it; use \
         an Ed25519 key instead (--identity FILE creates one)"
    )]
    EcdsaIdentity,
    /// Another program on the local network has this node's identity.
    #[error(
        "another program at {at} has the same peer ID as this node, so peers cannot tell them apart; {}",
        advise_on_twin(.folder_identity.as_deref())
    )]
    Twin { at: String, folder_identity: Option<String> },
    /// mDNS messages cannot be received.
    #[error("{}", describe_mdns_error(.at.as_deref(), .reason))]
    MdnsDeaf {
        /// The address of the affected interface. It is `None` if all interfaces are affected, or any that come up
        /// later.
        at: Option<String>,
        reason: String,
    },
    /// Not even the node's own mDNS queries arrive.
    #[error(
        "something on this machine seems to block UDP port 5353 (mDNS), so use `dial` to reach other machines{}",
        if cfg!(target_os = "macos") { LOCAL_NETWORK_HINT } else { "" }
    )]
    MdnsBlocked,
    /// A listener reported this error, but is still listening.
    #[error("a listener reported an error: {0}")]
    ListenerFailed(String),
    /// A listener closed with this error.
    #[error("a listener closed: {0}")]
    ListenerClosed(String),
    /// A demo node stopped unexpectedly.
    #[error("n{number} stopped unexpectedly: {}", .reason.as_deref().unwrap_or("its task ended"))]
    NodeFailed {
        number: usize,
        /// The node's error message, or `None` if its task ended without one.
        reason: Option<String>,
    },
    /// There is not enough free memory to wake more demo nodes.
    #[error("not enough free memory to start more demo nodes; dials to them may time out until other nodes go idle")]
    LowMemory,
    /// The node runs in WSL, whose default networking mode isolates it from the local network.
    #[error(
        "running in WSL: unless mirrored networking is enabled, mDNS cannot reach the local network and other \
         machines cannot connect to this node. Use `dial` or --peer to connect to them instead"
    )]
    InWsl,
    /// mDNS has heard no other machine, and a dial within the subnet got no reply.
    #[error(
        "mDNS hears nobody, and a dial within this subnet got no reply. If that machine is on another network, its \
         private address does not work from here. Otherwise, this network may isolate its clients, as guest Wi-Fi \
         often does; connect all machines to a phone's hotspot instead"
    )]
    MaybeIsolated,
    /// A demo network accepted a signed record without validating it. The field describes the record.
    #[error(
        "demo networks accept any record, but a real network rejects forged, expired and outdated ones. This record: \
         {0}"
    )]
    UncheckedRecord(String),
    /// One of this node's records is not being republished.
    #[error("{} is not republished: {why}", display_key(.key))]
    NotRepublished { key: Key, why: String },
    /// The node has stopped before it knew that the closest peers hold these values.
    #[error(
        "{}; {}",
        describe_missed_handover(*.count, *.has_peers),
        if *.is_saved {
            "what they lack stays unavailable until this node runs again"
        } else {
            "what no other node holds is lost. Use --data DIR to keep values across restarts"
        }
    )]
    NotHandedOver {
        count: usize,
        is_saved: bool,
        has_peers: bool,
        /// Whether this node has put any of them.
        has_own: bool,
    },
    #[error(
        "{} that peers had acknowledged {} not checked again before the exit",
        pluralize(*.count, "value"),
        inflect(*.count, "was", "were")
    )]
    NotCheckedAgain { count: usize },
    #[error(
        "stopped before any peer was seen to read the announcement of {}; run `provide` again",
        list_names(.keys.iter().map(display_key), MAX_LISTED_KEYS, 0)
    )]
    AnnouncementUnread { keys: Vec<Key> },
    #[error(
        "the queued put of {} is not sent, because a later put has overtaken it. Run `put` again to replace that value",
        display_key(.key)
    )]
    PutOvertaken { key: Key },
    #[error(
        "the clock of {} is {} {} this machine's. Correct the one that is wrong, because clocks decide between puts \
         that are made offline or during a partition",
        short_id(.peer),
        format_long_duration(.difference.as_secs().saturating_add(1)),
        if *.is_ahead { "ahead of" } else { "behind" }
    )]
    ClocksDiffer { peer: PeerId, difference: Duration, is_ahead: bool },
    /// The history of a demo node was discarded.
    #[error("discarded the history of {name}: history is kept only for the last {kept} selected nodes")]
    NodeForgotten {
        name: String,
        /// The number of nodes whose history is kept.
        kept: usize,
    },
    /// Events were dropped because they arrived faster than they could be written.
    #[error(
        "{file} is missing {} that arrived too quickly to be written",
        pluralize(usize::try_from(*.lines).unwrap_or(usize::MAX), "event")
    )]
    LinesLost { lines: u64, file: String },
    /// A recording lacks some events.
    #[error("{file} is incomplete: some events are missing")]
    Incomplete { file: String },
    /// A recording to a pipe stopped because the pipe has no reader.
    #[error("recording stopped: {file} has no reader")]
    #[strum(serialize = "nobody_reads")]
    NoReader { file: String },
    /// A recording stopped, because its file was deleted.
    #[error("recording stopped: {file} was deleted")]
    FileDeleted { file: String },
    /// A recording stopped, because its file cannot be written.
    #[error("recording stopped: cannot write {file}: {reason}")]
    NotWritten { file: String, reason: String },
    /// A problem with the data directory.
    #[error(transparent)]
    Data(DataWarning),
    /// The file system does not support locks, so a second kadscope process could write to the same file.
    #[error(
        "{file} is on a file system that does not support locking, such as a network drive; make sure that no other \
         kadscope process writes to it"
    )]
    NoLocks { file: String },
    /// Other users of this machine can read the private key file.
    #[error(
        "other users of this machine can read the private key in {file} and impersonate this node; run `chmod 600` on \
         the file, or move it to a file system that supports permissions"
    )]
    KeyReadable { file: String },
    /// The node or its metrics server should listen on an address that this machine does not have yet.
    #[error(
        "{address} is not available on this machine yet; the node will start listening once it is. To listen on all \
         addresses, use {any}{}",
        if .address.starts_with('/') { ". To announce an address that is forwarded here, use --external" } else { "" }
    )]
    AddressMissing {
        address: String,
        /// The corresponding wildcard address, which always works.
        any: String,
    },
    /// An existing recording ended in a partial line or in zero bytes, as happens after a power failure.
    #[error("{file} had {bytes} damaged bytes at the end, possibly from a power failure; moved them to {moved_to}")]
    DamagedEnd {
        file: String,
        bytes: u64,
        /// The file to which the damaged bytes were moved.
        moved_to: String,
    },
    /// A viewer paused the node's queries, or has been gone for so long that they were resumed.
    #[error("{}", describe_viewer_pause(*.process, *.is_gone))]
    PausedByWindow {
        /// The viewer's process ID, if known.
        process: Option<i32>,
        is_gone: bool,
    },
    /// An incoming connection failed because the peer is incompatible with this node.
    #[error("handshake with incoming connection from {from} failed: {reason}")]
    HandshakeFailed { from: String, reason: String },
    /// The system's DNS configuration cannot be read, so names do not resolve.
    #[error("cannot read this machine's DNS configuration: {0}. Fix it, or use IP addresses instead of names")]
    DnsConfigUnreadable(String),
    /// This node's certificate for secure WebSocket expires soon.
    #[error("the certificate in {file} expires at {time}. Renew it to keep accepting secure WebSocket connections")]
    CertificateExpiring { file: String, time: String },
    /// This node's certificate for secure WebSocket has expired.
    #[error(
        "the certificate in {file} expired at {time}. Peers cannot connect over secure WebSocket until it is renewed"
    )]
    CertificateExpired { file: String, time: String },
    /// AutoNAT servers could not dial these addresses of this node.
    #[error(
        "this node is not reachable at {}: peers tried to dial it there, and failed. {}",
        list_names(.addresses.iter().map(ToString::to_string), usize::MAX, 0),
        reachability_advice(*.should_be_client)
    )]
    NotReachable { addresses: Vec<Multiaddr>, should_be_client: bool },
    /// A burst of commands has exceeded the limit on running queries.
    #[error(
        "refused {} because too many queries were running; put large batches in a file and use `kadscope run FILE`",
        pluralize(*.count, "command")
    )]
    CommandsRefused { count: usize },
    /// A peer's record was refused for lack of room.
    #[error("the store is full, so new records from peers are refused; restart with a --max-records above {limit}")]
    StoreFull { limit: usize },
    /// A confined node has refused a caller.
    #[error("refused a connection from {from}, which is outside the local network. {remedy}")]
    OutsideCaller { from: String, remedy: OutsiderRemedy },
    /// A confined node has a link that is not one of its homes.
    #[error(
        "{network} is not this node's home, so it keeps its {}. To share values there, `dial` a new peer{}",
        pluralize(*.value_count, "value"),
        if *.is_saved {
            ", or restart this node and its peers with --move-data. Containers, whose network often changes, need \
             --mdns, which admits any address"
        } else {
            "; to start empty, restart kadscope"
        }
    )]
    OtherLocalNetwork { network: String, value_count: usize, is_saved: bool },
    /// A network has become a home beside others, of which one may have had to make room.
    #[error(
        "{subnet} is now a home too, so its peers get this node's {}. This node's other homes will get that network's \
         values{}",
        pluralize(*.value_count, "value"),
        .replaced.as_ref().map_or_default(|old| format!(". The new home replaces {old}, the least recently visited"))
    )]
    #[strum(serialize = "home_moved")]
    HomeAdded { subnet: String, value_count: usize, replaced: Option<String> },
    /// A viewer's command has to wait. The message quotes it.
    #[error("{0}")]
    #[strum(serialize = "other")]
    CommandWaits(String),
    /// A warning of which only the message is known, because it comes from a recording or its reader.
    #[error("{0}")]
    #[strum(serialize = "other")]
    Recorded(String),
}

/// How a confined node can come to serve other networks.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
pub enum OutsiderRemedy {
    /// The caller is on a bridge of this machine.
    #[error(
        "To let a container join, start it with `docker run --network host`, or restart this node with --mdns, which \
         admits any address"
    )]
    HostNetwork,
    #[error("To serve other networks instead, restart with --no-mdns")]
    NoMdns,
    /// A data directory has a home.
    #[error("To serve other networks instead, restart with --no-mdns --move-data, which gives them the saved values")]
    MoveData,
    /// The node has peers on its local network.
    #[error(
        "To share all values with any address, restart this node and its peers with --mdns, one at a time so that the \
         values survive. `id` then shows its new address. With --no-mdns, it would lose those peers"
    )]
    Mdns,
}

/// A hint that is appended when a peer closed the connection before the handshake completed.
pub const CLOSED_HANDSHAKE_HINT: &str = ". The peer may limit connections per IP address (Kubo allows 8). In a private \
     network, check that both nodes have the same swarm key";

/// A hint that is appended when a connected peer closed a second connection.
pub const CONNECTION_LIMIT_HINT: &str = ". The peer may limit connections per IP address (Kubo allows 8)";

/// A hint that is appended on macOS, which reports a missing permission for the local network as "no route to host".
const LOCAL_NETWORK_HINT: &str = ". On macOS 15 and later, check that your terminal is allowed under \
     System Settings > Privacy & Security > Local Network";

/// Older recordings have the address only after this text.
const PEER_NOT_REACHED: &str = "cannot connect to bootstrap peer ";

/// A node's log also lists its loopback address, which people copy to other machines.
const LOOPBACK_HINT: &str = "means this machine; for a peer on another machine, use its network address";

/// Explains why dialing an address failed.
pub fn describe_dial_failure(address: &Multiaddr, failure: &Failure) -> String {
    match (address.iter().next(), failure) {
        (Some(Protocol::Dnsaddr(name)), Failure::NoSuchName) => format!(
            "the DNS server returned no TXT record with addresses for _dnsaddr.{name}. Some routers never return TXT \
             records. If your router is one of them, use a peer's IP address (with --network, pass it to --bootstrap)"
        ),
        (_, Failure::NotLocal) => format!(
            "{0} is outside the local network, and connecting would share all values between the two networks. To join \
             only that one, start kadscope with --peer {0}. To merge them, start it with --mdns",
            format_short_address(address)
        ),
        (_, Failure::ClosedThere) => format!("{failure}{CLOSED_HANDSHAKE_HINT}"),
        (Some(Protocol::Ip4(ip)), Failure::Refused) if ip.is_loopback() => format!("{failure}. {ip} {LOOPBACK_HINT}"),
        (Some(Protocol::Ip6(ip)), Failure::Refused) if ip.is_loopback() => format!("{failure}. {ip} {LOOPBACK_HINT}"),
        (_, Failure::Unreachable) if cfg!(target_os = "macos") && is_on_local_network(address) => {
            format!("{failure}{LOCAL_NETWORK_HINT}")
        }
        _ => failure.to_string(),
    }
}

fn is_on_local_network(address: &Multiaddr) -> bool {
    matches!(AddressScope::from_address(address), Some(AddressScope::Link | AddressScope::Private))
}

fn describe_new_peer_id(address: &Multiaddr, old: &PeerId, new: &PeerId) -> String {
    let advice = if peer_id_from_address(address).is_some() {
        "This node accepts only the old ID there. Restore that peer's key, or update the address in --peer"
    } else {
        "To keep its ID across restarts, start that peer with --data or --identity"
    };
    format!(
        "bootstrap peer {} has a new peer ID: it was {old}, and is now {new}. {advice}",
        strip_peer_id(address.clone())
    )
}

fn describe_missed_handover(count: usize, has_peers: bool) -> String {
    let values = pluralize(count, "value");
    if has_peers {
        format!("stopped before {values} could be handed over to the closest peers")
    } else {
        format!("no peer was left to take over {values}")
    }
}

fn advise_on_twin(folder_identity: Option<&str>) -> String {
    match folder_identity {
        Some(file) => format!("if this node's --data folder is a copy, stop the node and delete {file}"),
        None => "use a separate --identity file for each".to_owned(),
    }
}

fn describe_mdns_error(interface: Option<&str>, reason: &str) -> String {
    match interface {
        Some(interface) => format!("cannot receive mDNS on {interface}: {reason}"),
        None => format!("cannot receive mDNS: {reason}; connect to a peer with `dial` or --peer instead"),
    }
}

fn describe_viewer_pause(process_id: Option<i32>, is_gone: bool) -> String {
    let viewer = match process_id {
        Some(process_id) => format!("a viewer (process {process_id})"),
        None => "a viewer".to_owned(),
    };
    let consequence = if is_gone {
        "but has disconnected, so they have resumed"
    } else {
        "for everyone; run `resume` or close that viewer to continue"
    };
    format!("{viewer} paused the queries {consequence}")
}

impl Warning {
    /// The warnings that explain, for as long as a node runs, why it finds no peers.
    pub const LASTING: [Self; 2] = [Self::InWsl, Self::MaybeIsolated];

    /// Returns the code that identifies this warning in recordings. Codes are stable across versions.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Data(warning) => warning.into(),
            _ => self.into(),
        }
    }

    /// Returns one sample of each warning, for tests and documentation tables.
    ///
    /// # Panics
    /// This function does not panic, because the peer ID and the address that it parses are constants.
    pub fn samples() -> [Self; 59] {
        let peer = || PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash");
        let file = || "FILE".to_owned();
        let subnet = || "10.0.0.0/24".to_owned();
        let reason = || "the reason".to_owned();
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
            Self::Twin { at: "10.0.0.9".to_owned(), folder_identity: None },
            Self::MdnsDeaf { at: None, reason: reason() },
            Self::ListenerFailed(reason()),
            Self::ListenerClosed(reason()),
            Self::NodeFailed { number: 7, reason: Some(reason()) },
            Self::NodeForgotten { name: "n7".to_owned(), kept: 16 },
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
            Self::MaybeIsolated,
            Self::UncheckedRecord("sequence 7".to_owned()),
            Self::NotRepublished { key: Key::new("NAME"), why: reason() },
            Self::SeenAtOtherInterface { by: peer(), at: "192.168.1.7".to_owned() },
            Self::HandshakeFailed { from: "10.0.0.9".to_owned(), reason: reason() },
            Self::DnsConfigUnreadable(reason()),
            Self::CertificateExpiring { file: file(), time: "TIME".to_owned() },
            Self::CertificateExpired { file: file(), time: "TIME".to_owned() },
            Self::PeerIdChanged {
                address: "/ip4/10.0.0.1/tcp/4001".parse().expect("a multiaddr"),
                old: peer(),
                new: PeerId::from_bytes(&[0, 1, 8]).expect("an identity multihash"),
            },
            Self::Data(DataWarning::CacheUnreadable { file: file(), reason: reason(), aside: None }),
            Self::Data(DataWarning::CacheNotWritten { file: file(), reason: reason() }),
            Self::Data(DataWarning::OtherNetwork {
                dir: "data".to_owned(),
                renames: vec![("records.jsonl".to_owned(), "records-0132857e2d09.jsonl".to_owned())],
            }),
            Self::NotReachable {
                addresses: vec!["/ip4/5.6.7.8/tcp/4001".parse().expect("a multiaddr")],
                should_be_client: true,
            },
            Self::NotHandedOver { count: 7, is_saved: false, has_peers: true, has_own: true },
            Self::PutOvertaken { key: Key::new("greeting") },
            Self::ClocksDiffer {
                peer: crate::testing::peer(1),
                difference: Duration::from_secs(3_600),
                is_ahead: true,
            },
            Self::NotCheckedAgain { count: 7 },
            Self::MdnsBlocked,
            Self::AnnouncementUnread { keys: vec![Key::new("KEY")] },
            Self::CommandsRefused { count: 7 },
            Self::StoreFull { limit: 1_024 },
            Self::Data(DataWarning::Expired { count: 5 }),
            Self::Data(DataWarning::UnusedValues {
                dir: "data".to_owned(),
                count: 7,
                remedy: "start with --no-mdns".to_owned(),
            }),
            Self::Data(DataWarning::WithoutMdns),
            Self::OutsideCaller { from: "5.6.7.8".to_owned(), remedy: OutsiderRemedy::NoMdns },
            Self::OtherLocalNetwork { network: subnet(), value_count: 7, is_saved: false },
            Self::HomeAdded { subnet: subnet(), value_count: 7, replaced: None },
            Self::Data(DataWarning::Confined { subnet: subnet() }),
            Self::Data(DataWarning::MovedWithPort),
        ]
    }
}

/// The serialized form of a warning. Only those that a diagnosis depends on are read back as more than a message.
#[derive(Serialize, Deserialize)]
struct SerializedWarning {
    #[serde(default, deserialize_with = "field::deserialize_if_valid")]
    code: Option<Cow<'static, str>>,
    text: String,
    #[serde(flatten)]
    dial: Option<FailedDial>,
}

#[derive(Serialize, Deserialize)]
struct FailedDial {
    #[serde(with = "field")]
    address: Multiaddr,
    #[serde(flatten)]
    failure: Failure,
}

impl FailedDial {
    /// Finds the address and the failure from which a recording without these fields got its text.
    fn from_text(text: &str) -> Option<Self> {
        let (address, reason) = text.strip_prefix(PEER_NOT_REACHED)?.split_once(": ")?;
        let address = address.parse().ok()?;
        let mut failures = Failure::samples().into_iter().chain([Failure::Other(reason.to_owned())]);
        let failure = failures.find(|failure| describe_dial_failure(&address, failure) == reason)?;
        Some(Self { address, failure })
    }
}

impl Serialize for Warning {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let dial = match self {
            Self::PeerNotReached { address, failure } => {
                Some(FailedDial { address: address.clone(), failure: failure.clone() })
            }
            _ => None,
        };
        SerializedWarning { code: Some(self.code().into()), text: self.to_string(), dial }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Warning {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let SerializedWarning { code, text, dial } = SerializedWarning::deserialize(deserializer)?;
        let lasting = Self::LASTING.into_iter().find(|warning| Some(warning.code()) == code.as_deref());
        Ok(match dial.or_else(|| FailedDial::from_text(&text)) {
            Some(FailedDial { address, failure }) => Self::PeerNotReached { address, failure },
            None => lasting.unwrap_or(Self::Recorded(text)),
        })
    }
}
