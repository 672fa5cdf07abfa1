//! Uses every public item of kadscope-tap under its released name and with its released type.
//!
//! These tests do their work at compile time. If one stops compiling, the change breaks programs that use the tap.

#![allow(deprecated, reason = "a released name must keep working even after it is deprecated")]
#![expect(clippy::type_complexity, reason = "signatures are spelled out in full")]

use std::{
    error::Error,
    fmt::{Debug, Display},
    hash::Hash,
    io,
    net::IpAddr,
    num::NonZeroUsize,
    ops::DerefMut,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

use kadscope_tap::{
    Bucket, Cause, Change, ChangeCause, Counter, Direction, Distance, EarlierChange, Entry, Failure, FromHandler,
    KadHandler, Key, Kind, LineBuffer, Mode, Multiaddr, NodeEvent, Obstacle, Outcome, PeerId, Phase, Position,
    QueryCall, QueryEnd, QueryId, QueryIds, QueryReturn, RecordOrigin, RemovalReason, Reply, Report, Request, Requests,
    RoutingChange, Rpc, RpcKind, SessionInfo, Socket, StoredProvider, StoredRecord, Tap, Timestamp, ToHandler, Via,
    Way, Window, field, name, reason, stored, table,
};
use libp2p::{
    kad::{self, store::MemoryStore},
    multiaddr,
    swarm::{ConnectionError, ConnectionHandler, DialError, NetworkBehaviour},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, value::Serializer};

type Kad = kad::Behaviour<MemoryStore>;
type MemoryTap = Tap<MemoryStore>;
type JsonResult<T> = Result<T, serde_json::Error>;

/// Checks that a struct has exactly these fields, by building it from values of these types.
macro_rules! assert_struct {
    ($name:ident $(<$parameter:ty>)? { $($field:ident: $type:ty),* $(,)? }) => {
        let _ = |$($field: $type),*| -> $name $(<$parameter>)? { $name { $($field),* } };
    };
}

/// Checks that an enum has exactly these variants, by building each one and matching them exhaustively.
macro_rules! assert_enum {
    ($name:ident { $($variant:ident $(($payload:ty))? $({ $($field:ident: $type:ty),* })?),* $(,)? }) => {
        $(assert_variant!($name::$variant $(($payload))? $({ $($field: $type),* })?);)*
        let _ = |value: $name| match value {
            $($name::$variant { .. } => stringify!($variant),)*
        };
    };
}

macro_rules! assert_variant {
    ($name:ident::$variant:ident) => {
        let _: $name = $name::$variant;
    };
    ($name:ident::$variant:ident($payload:ty)) => {
        let _: fn($payload) -> $name = $name::$variant;
    };
    ($name:ident::$variant:ident { $($field:ident: $type:ty),* }) => {
        let _ = |$($field: $type),*| $name::$variant { $($field),* };
    };
}

/// Checks that each type satisfies the bounds in brackets.
macro_rules! assert_impl {
    ([$($bounds:tt)+] for $($type:ty),+) => {{
        fn check<T: $($bounds)+>() {}
        $(check::<$type>();)+
    }};
}

#[test]
fn constants() {
    let _: usize = kadscope_tap::ALPHA;
    let _: u16 = kadscope_tap::KEY_BITS;
    let _: usize = kadscope_tap::MAX_K;
    let _: usize = kadscope_tap::MAX_LAST;
    let _: usize = kadscope_tap::MAX_SHOWN;
    let _: usize = stored::MAX_SHOWN;
    let _: &str = kadscope_tap::PROTOCOL;
    let _: Duration = kadscope_tap::RECORD_TTL;
    let _: Duration = kadscope_tap::REPUBLISH;
    let _: usize = kadscope_tap::TAIL;
    let _: u64 = kadscope_tap::VERSION;
}

#[test]
fn tap() {
    let _: fn(Kad) -> MemoryTap = Tap::new;
    let _: fn(MemoryTap, libp2p::PeerId) -> MemoryTap = Tap::peer_id;
    let _: fn(MemoryTap) -> MemoryTap = Tap::read_store;
    let _: fn(MemoryTap, PathBuf) -> io::Result<MemoryTap> = Tap::record;
    let _: fn(MemoryTap, String, u64) -> io::Result<MemoryTap> = Tap::record_max;
    let _: fn(MemoryTap, &'static str) -> io::Result<MemoryTap> = Tap::serve;

    let _: fn(&mut MemoryTap, PeerId) -> kad::QueryId = Tap::get_closest_peers;
    let _: fn(&mut MemoryTap, Vec<u8>, NonZeroUsize) -> kad::QueryId = Tap::get_n_closest_peers;
    let _: fn(&mut MemoryTap, kad::RecordKey) -> kad::QueryId = Tap::get_record;
    let _: fn(&mut MemoryTap, kad::Record, kad::Quorum) -> kad::store::Result<kad::QueryId> = Tap::put_record;
    let _: fn(&mut MemoryTap, kad::Record, std::vec::IntoIter<PeerId>, kad::Quorum) -> kad::QueryId =
        Tap::put_record_to;
    let _: fn(&mut MemoryTap) -> Result<kad::QueryId, kad::NoKnownPeers> = Tap::bootstrap;
    let _: fn(&mut MemoryTap, kad::RecordKey) -> kad::store::Result<kad::QueryId> = Tap::start_providing;
    let _: fn(&mut MemoryTap, kad::RecordKey) -> kad::QueryId = Tap::get_providers;

    assert_impl!([DerefMut<Target = Kad> + Send] for MemoryTap);
    assert_impl!([NetworkBehaviour<ConnectionHandler = KadHandler, ToSwarm = kad::Event>] for MemoryTap);
    assert_impl!([ConnectionHandler<FromBehaviour = ToHandler, ToBehaviour = FromHandler>] for KadHandler);
}

#[test]
fn reports() {
    let _: fn(MemoryTap) -> MemoryTap = Tap::reporting;
    let _: fn(&mut MemoryTap) -> Vec<Report> = Tap::reports;
    let _: fn(&mut MemoryTap) = Tap::note_started;
    let _: fn(&mut MemoryTap, kad::QueryId) = Tap::finish;
    let _: fn(&MemoryTap) -> bool = Tap::has_unsent;
    let _: fn(&MemoryTap, PeerId) -> Vec<(kad::QueryId, RpcKind)> = Tap::wanted_from;
    let _: fn(&MemoryTap, kad::QueryId) -> Option<&Key> = Tap::key;
    let _: fn(&MemoryTap, kad::QueryId, PeerId) -> Option<RpcKind> = Tap::presently_open;

    assert_enum!(Report {
        Started { id: kad::QueryId, kind: Kind, key: Key, known: Vec<PeerId> },
        NextPhase(kad::QueryId),
        Rpc { id: Option<kad::QueryId>, rpc: Rpc },
        Ended(QueryEnd),
    });
    assert_struct!(QueryEnd { id: kad::QueryId, counts: [u32; 3], result: Option<kad::QueryResult> });
    assert_impl!([Debug] for Report, QueryEnd);

    let _: fn(&kad::QueryResult) -> &[kad::PeerInfo] = kadscope_tap::closest;
    let _: fn(QueryId, &kad::QueryResult) -> Vec<NodeEvent> = kadscope_tap::found;
    let _: fn(&ToHandler) -> Option<(kad::QueryId, RpcKind, Key)> = kadscope_tap::outbound;
    let _: fn(&FromHandler) -> Option<(kad::QueryId, Option<RpcKind>)> = kadscope_tap::response_in;
    let _: fn(kad::Mode) -> Mode = kadscope_tap::mode;
}

#[test]
fn events() {
    assert_enum!(NodeEvent {
        Session(SessionInfo),
        Listening { address: Multiaddr },
        NotListening { address: Multiaddr },
        ModeChanged { mode: Mode },
        PeerDiscovered { peer: PeerId, via: Via, addresses: Vec<Multiaddr> },
        Connected { peer: PeerId, direction: Direction, address: Multiaddr },
        Disconnected { peer: PeerId, failure: Failure },
        DialFailed { peer: PeerId, failure: Failure },
        Identified { peer: PeerId, agent: String, protocols: Vec<String>, addresses: Vec<Multiaddr> },
        Rtt { peer: PeerId, rtt: Duration },
        PingFailed { peer: PeerId },
        RoutingTable { buckets: Vec<Bucket> },
        RoutingChanged(Box<RoutingChange>),
        QueryStarted { query: QueryId, kind: Kind, key: Key, cause: Cause, known: Vec<PeerId> },
        Rpc(Rpc),
        RecordFound { query: QueryId, peer: Option<PeerId>, value: Vec<u8> },
        ProviderFound { query: QueryId, peer: PeerId },
        QueryFinished { query: QueryId, asked: u32, answered: u32, failed: u32, outcome: Outcome },
        RecordStored(Box<StoredRecord>),
        RecordExpired { key: Key, why: Option<RemovalReason> },
        RecordRefused { key: Key, from: PeerId, failure: Failure },
        ProviderAdded(Box<StoredProvider>),
        ProviderExpired { key: Key, peer: PeerId, why: Option<RemovalReason> },
        ProviderRefused { key: Key, from: PeerId, failure: Failure },
        Requests(Box<Requests<Duration>>),
        ExternalAddresses { addresses: Vec<Multiaddr> },
        Serving { peer: PeerId, obstacle: Option<Obstacle> },
        QueryCalled(Box<QueryCall>),
        QueryReturned(Box<QueryReturn>),
        EarlierChanges { changes: Vec<EarlierChange> },
        StoreUnread { more: usize, closed: bool },
        NotPolled { silence: Duration },
        CopyExpired { key: Key, ago: Duration },
    });

    assert_enum!(Via { Mdns, SameProcess, Dial, Kad, Identify });
    let _: [Via; 5] = Via::ALL;
    let _: [fn(Via) -> &'static str; 2] = [Via::code, Via::word];

    assert_enum!(Direction { In, Out });
    let _: [Direction; 2] = Direction::ALL;
    let _: fn(Direction) -> &'static str = Direction::word;

    assert_enum!(Obstacle { NoAddress, Manual });
    let _: [Obstacle; 2] = Obstacle::ALL;
    let _: fn(Obstacle) -> &'static str = Obstacle::word;

    let _: fn(u64) -> Timestamp = Timestamp;
    let _: fn(Timestamp, Timestamp) -> Duration = Timestamp::since;
    let _: [fn(Timestamp, Duration) -> Timestamp; 2] = [Timestamp::before, Timestamp::after];
    let _: fn(Timestamp) -> Duration = Timestamp::subsecond;
    assert_impl!([From<Duration>] for Timestamp);

    let _: fn(&LineBuffer) -> &[u8] = LineBuffer::bytes;
    let _: fn(&mut LineBuffer) = LineBuffer::clear;
    let _: fn(&mut LineBuffer, Timestamp, &NodeEvent) = LineBuffer::node_event;
    let _: fn(&mut LineBuffer, Timestamp, &Value) = LineBuffer::event;
    let _: fn(&mut LineBuffer, Timestamp, &str, &Value) = LineBuffer::fields;
}

#[test]
fn sessions() {
    assert_struct!(SessionInfo {
        peer: PeerId,
        protocol: String,
        k: usize,
        alpha: usize,
        mode: Mode,
        nodes: usize,
        mdns: bool,
        disjoint_paths: bool,
        record_ttl: Duration,
        republish: Duration,
        program: Option<String>,
        seed: Option<u64>,
        up: Option<Duration>,
        started: Option<SystemTime>,
    });
    let _: fn(PeerId) -> SessionInfo = SessionInfo::of;
    let _: fn(&SessionInfo) -> bool = SessionInfo::is_demo;

    assert_enum!(Mode { Client, Server });
    let _: [Mode; 2] = Mode::ALL;
    let _: fn(Mode) -> &'static str = Mode::word;
}

#[test]
fn queries() {
    let _: fn(u64) -> QueryId = QueryId;
    let _: fn(Counter) -> QueryIds = QueryIds::new;
    let _: fn(&mut QueryIds, kad::QueryId) -> QueryId = QueryIds::give;
    let _: fn(&QueryIds, kad::QueryId) -> Option<QueryId> = QueryIds::of;

    assert_enum!(Kind {
        Get,
        Put,
        Provide,
        Providers,
        Closest,
        Copies,
        ProviderCopies,
        Bootstrap,
        Republish,
        Replicate,
        Reprovide,
    });
    let _: [Kind; 11] = Kind::ALL;
    let _: fn(Kind) -> &'static str = Kind::word;
    let _: [fn(Kind) -> bool; 4] = [Kind::stores, Kind::asks_each, Kind::is_provide, Kind::is_automatic];

    assert_enum!(Cause { Command(u64), Automatic });
    assert_struct!(Outcome {
        timed_out: bool,
        unseen: bool,
        is_unused: bool,
        unconfirmed: Vec<PeerId>,
        closest: Vec<PeerId>,
    });
    assert_struct!(QueryCall {
        query: QueryId,
        kad: String,
        source: Option<String>,
        quorum: Option<String>,
        needed: Option<usize>,
        ran: Option<Duration>,
    });
    assert_struct!(QueryReturn { query: QueryId, error: Option<String>, ago: Duration, took: Option<Duration> });
}

#[test]
fn messages() {
    assert_enum!(RpcKind { FindNode, GetValue, PutValue, GetProviders, AddProvider });
    let _: [RpcKind; 5] = RpcKind::ALL;
    let _: fn(RpcKind) -> &'static str = RpcKind::word;

    assert_enum!(Phase {
        Dialing,
        Asked { after_dial: bool },
        Answered { closer: Vec<PeerId>, unroutable: usize },
        Failed { failure: Failure },
        NotSent,
    });

    assert_enum!(Reply { Value, Providers(usize), Closer(usize), Stored, Refused, Ignored, Passed });
    let _: fn(Reply) -> &'static str = Reply::word;
    let _: fn(Reply) -> Option<usize> = Reply::count;
    let _: fn(&str, usize) -> Option<Reply> = Reply::of_word;

    assert_struct!(Rpc {
        direction: Direction,
        kind: RpcKind,
        phase: Phase,
        peer: PeerId,
        key: Option<Key>,
        query: Option<QueryId>,
        late: bool,
        reply: Option<Reply>,
    });
    let _: fn(&Rpc) -> bool = Rpc::is_asked;
    let _: fn(&Rpc, &PeerId) -> bool = Rpc::is_about;

    assert_struct!(Request<u8> { at: u8, peer: PeerId, kind: RpcKind, key: Option<Key>, reply: Option<Reply> });
    let _: fn(fn(Direction, RpcKind) -> u64, Vec<Request<u8>>) -> Requests<u8> = Requests::of;
    let _: fn(&mut Requests<u8>, &Rpc, u8) -> bool = Requests::note;
    let _: fn(&Requests<u8>, Direction, RpcKind) -> u64 = Requests::total;
    let _: fn(&Requests<u8>) -> u64 = Requests::served;
    let _: fn(&Requests<u8>, fn(&u8) -> u16) -> Requests<u16> = Requests::with_time;
    let _: fn(&Requests<u8>) -> Option<&Request<u8>> = |requests| requests.last().next();
}

#[test]
fn keyspace() {
    let _: fn(Vec<u8>) -> Key = Key::new;
    let _: fn(Key, Position) -> Key = Key::placed_at;
    let _: fn(&str) -> Key = Key::hash_of;
    let _: fn(&Key) -> &[u8] = Key::bytes;
    let _: fn(&Key) -> Position = Key::position;

    let _: fn(&[u8]) -> Position = Position::of;
    let _: fn(&PeerId) -> Position = Position::of_peer;
    let _: fn(&str) -> Option<Position> = Position::of_hex;
    let _: fn(&Position) -> &[u8; 32] = Position::bytes;
    let _: fn(&Position, &Position) -> Distance = Position::distance;
    let _: fn(&Position, &Distance) -> Position = Position::at;
    let _: fn(&Position, u16) -> Position = Position::flipped;
    let _: fn(&Position, u16) -> u16 = Position::leading;
    let _: fn(&Position, &Position) -> u16 = Position::common_prefix;

    let _: fn(&Distance) -> [u8; 32] = Distance::bytes;
    let _: fn(&Distance) -> f64 = Distance::share;
    let _: fn(&Distance) -> u16 = Distance::leading_zeros;
}

#[test]
fn routing_table() {
    assert_struct!(Bucket { cpl: u16, entries: Vec<Entry>, pending: bool });
    assert_struct!(Entry { peer: PeerId, connected: bool });
    assert_struct!(EarlierChange { ago: Duration, change: RoutingChange });

    assert_struct!(RoutingChange { peer: PeerId, cpl: u16, change: Change, cause: Option<ChangeCause> });
    let _: fn(&RoutingChange) -> Option<PeerId> = RoutingChange::other;

    assert_enum!(Change { Inserted, Pending, Full, Evicted(PeerId), Removed, Lost, Back, Updated });
    let _: fn(Change) -> &'static str = Change::word;

    assert_enum!(ChangeCause {
        ItConnected, WasDialed, Announced, Added, Room, Probe(PeerId), Answered(PeerId), AllConnected, NotConnected,
        AnotherWaits, NoAnswer, NoServer, Forgotten, Stopped,
    });
    let _: fn(PeerId) -> [ChangeCause; 14] = ChangeCause::all;
    let _: fn(ChangeCause) -> Option<PeerId> = ChangeCause::oldest;

    let _: fn(u16) -> u16 = kadscope_tap::kad_index;
    let _: fn(&mut Kad, &PeerId) -> Vec<Bucket> = table::routing_table;
    let _: fn(&mut Kad) -> Vec<(PeerId, Vec<Multiaddr>)> = table::entries;
}

#[test]
fn stored_records() {
    assert_enum!(RecordOrigin { Typed, Put, Replicated, Held });
    let _: [stored::RecordOrigin; 4] = RecordOrigin::ALL;
    let _: fn(RecordOrigin) -> &'static str = RecordOrigin::word;
    let _: fn(Option<&PeerId>, Option<&PeerId>) -> RecordOrigin = RecordOrigin::of;

    assert_enum!(RemovalReason { Expired, Removed, Replaced });
    let _: [stored::RemovalReason; 3] = RemovalReason::ALL;
    let _: fn(RemovalReason) -> &'static str = RemovalReason::word;

    assert_struct!(StoredRecord {
        key: Key,
        size: usize,
        publisher: Option<PeerId>,
        expires_in: Option<Duration>,
        value: Option<Vec<u8>>,
        how: Option<RecordOrigin>,
        from: Option<PeerId>,
    });
    assert_struct!(StoredProvider {
        key: Key,
        peer: PeerId,
        expires_in: Option<Duration>,
        how: Option<RecordOrigin>,
        from: Option<PeerId>,
    });
    let _: fn(Key, usize) -> StoredRecord = StoredRecord::of;
    let _: fn(&kad::Record, Option<PeerId>) -> stored::StoredRecord = stored::record;
    let _: fn(&kad::ProviderRecord, Option<PeerId>) -> stored::StoredProvider = stored::provider;
    let _: fn(Option<Instant>) -> Option<Duration> = stored::in_future;
}

#[test]
fn failures() {
    use reason::OtherPeer;

    assert_enum!(Failure {
        Denied, WrongIdentity(PeerId), WrongMessage, Idle(Duration), ClosedHere, Reset, Refused, AlreadyDialed,
        NoAddress, NotFollowed, NoListener, NoTransport(Vec<Way>), LinkLocal, NoSuchName, NameServers, NotLibp2p,
        NoNoise, NotAllowed, Unreachable, NoProtocol, Ourselves, Twin, GivenUp, Closed, ClosedThere, StoreFull,
        TooLarge, TooManyProviders, OpenFiles(u64), TimedOut, Other(String),
    });
    let _: fn(&Failure) -> &'static str = Failure::code;
    let _: [fn(&Failure) -> bool; 2] = [Failure::is_inconclusive, Failure::was_tried];
    let _: fn() -> [Failure; 31] = Failure::samples;

    assert_enum!(Way {
        Spoken,
        Relay,
        WebSocket,
        WebTransport,
        WebRtc,
        OldQuic,
        Udp,
        Http,
        Overlay,
        NoPort,
        NoPlace,
        Extra,
        Other,
    });
    let _: [Way; 13] = Way::ALL;
    let _: [fn(Way) -> &'static str; 2] = [Way::word, Way::text];
    let _: fn(&Multiaddr) -> Way = Way::of;

    assert_struct!(OtherPeer { found: PeerId, is_here: bool });
    assert_impl!([Copy + Eq + Error] for OtherPeer);
    let _: fn(&DialError) -> Failure = reason::of_dial;
    let _: fn(Option<&ConnectionError>, Option<Duration>) -> Failure = reason::of_closing;
    let _: fn(&dyn Error) -> Failure = reason::of_request;
    let _: fn(&(dyn Error + 'static)) -> Failure = reason::of_chain;
    let _: fn(&Multiaddr) -> Failure = reason::unspoken;
    let _: fn(&dyn Error) -> bool = reason::is_closing;
    let _: fn(&io::Error) -> bool = reason::is_port_taken;
}

#[test]
fn text() {
    let _: fn(&str) -> Result<libp2p::Multiaddr, multiaddr::Error> = kadscope_tap::parse_address;
    let _: fn(&str) -> Option<PeerId> = kadscope_tap::parse_peer_id;
    let _: fn(&PeerId) -> String = kadscope_tap::tail;
    let _: fn(&str, usize) -> String = kadscope_tap::cut;
    let _: fn(&[u8]) -> String = kadscope_tap::hex;
    let _: fn(&(dyn Error + 'static)) -> String = kadscope_tap::in_words;
    let _: fn(char) -> bool = kadscope_tap::is_hostile;
    let _: fn(&str) -> bool = kadscope_tap::is_plain;
    let _: fn(&str) -> String = kadscope_tap::quoted;
    let _: fn() = name::forget_places;
    let _: fn(&PeerId) -> Option<&str> = name::own_name;
}

#[test]
fn sockets() {
    type WindowHandler = fn(Window) -> io::Result<()>;

    let _: fn(&Path) -> io::Result<Socket> = Socket::bind;
    let _: fn(&Socket, WindowHandler) -> io::Result<()> = Socket::accept;
    let _: fn(&Socket, WindowHandler, fn(&Path)) -> io::Result<()> = Socket::accept_and_report;
    #[cfg(unix)]
    let _: fn(Window) -> std::os::unix::net::UnixStream = std::convert::identity;
    #[cfg(not(unix))]
    let _: fn(Window) -> std::net::TcpStream = std::convert::identity;
}

#[test]
fn serde_helpers() {
    use field::{As, Field, millis, seconds};

    assert_impl!([Field] for PeerId, Multiaddr, IpAddr, SystemTime, Vec<u8>, Vec<PeerId>, Option<PeerId>);
    assert_impl!([Field<seconds::Unit> + Field<millis::Unit>] for Duration, Vec<Duration>, Option<Duration>);
    let _: fn(&PeerId, Serializer) -> JsonResult<Value> = <PeerId as Field>::write;
    let _: fn(Value) -> JsonResult<PeerId> = <PeerId as Field>::read;
    let _: fn(&PeerId, Serializer) -> JsonResult<Value> = field::serialize;
    let _: fn(Value) -> JsonResult<PeerId> = field::deserialize;
    let _: [fn(&Duration, Serializer) -> JsonResult<Value>; 2] = [seconds::serialize, millis::serialize];
    let _: [fn(Value) -> JsonResult<Duration>; 2] = [seconds::deserialize, millis::deserialize];

    let _: fn(PeerId) -> As<PeerId> = As::new;
    let _: fn(As<Duration, seconds::Unit>) -> Duration = |wrapper| wrapper.0;
    assert_impl!([Serialize] for As<&PeerId>);
    assert_impl!([DeserializeOwned] for As<PeerId>);

    let _: fn(Value) -> JsonResult<Option<Failure>> = field::failure_if;
    let _: fn(Value) -> JsonResult<Option<Mode>> = field::known;
    let _: fn(&u8) -> bool = field::is_default;
    let _: fn(Value, &'static str, fn(&str) -> Option<u8>) -> JsonResult<u8> = field::parse;
    let _: fn(&str, &Position) -> Result<(), &'static str> = field::place;
    let _: fn(Serializer, [&'static str; 2], &str, Option<u8>) -> JsonResult<Value> = field::write_word;
    let _: fn(&str, &str) -> serde_json::Error = field::wrong;
    let _: fn(&str) -> String = field::shown;
}

#[test]
fn derived_traits() {
    assert_impl!([Copy + Ord + Hash + Debug] for Timestamp, Position, Distance, QueryId);
    assert_impl!([Copy + Ord + Hash + Debug] for Via, Direction, Obstacle, Mode, Kind, RpcKind, Way);
    assert_impl!([Copy + Ord + Hash + Debug] for RecordOrigin, RemovalReason);
    assert_impl!([Clone + Ord + Hash + Debug] for Key, Failure);
    assert_impl!([Copy + Eq + Hash + Debug] for Cause, ChangeCause, Reply);
    assert_impl!([Copy + Eq + Debug] for Entry, Change, RoutingChange);
    assert_impl!([Clone + Eq + Debug] for Bucket, EarlierChange, Outcome, Phase, QueryCall, QueryReturn, Rpc);
    assert_impl!([Clone + Eq + Debug] for Request<u8>, Requests<u8>, SessionInfo, StoredProvider, StoredRecord);
    assert_impl!([Clone + PartialEq + Debug] for NodeEvent);
    assert_impl!([Clone + Debug] for Counter);
    assert_impl!([Default] for Counter, LineBuffer, Outcome, Requests<Instant>, Timestamp);
    assert_impl!([Display] for Failure, Key, Mode, QueryId, Way);
    assert_impl!([Send + Sync] for Counter, LineBuffer, NodeEvent, QueryIds, Socket);

    assert_impl!([Serialize] for Reply);
    assert_impl!([Serialize + DeserializeOwned] for NodeEvent, SessionInfo, Key, Failure, Rpc, Requests<Duration>);
    assert_impl!([Serialize + DeserializeOwned] for QueryId, Cause, Outcome, QueryCall, QueryReturn);
    assert_impl!([Serialize + DeserializeOwned] for Bucket, Entry, Change, ChangeCause, RoutingChange, EarlierChange);
    assert_impl!([Serialize + DeserializeOwned] for StoredProvider, StoredRecord, RecordOrigin, RemovalReason);
    assert_impl!([Serialize + DeserializeOwned] for Via, Direction, Obstacle, Mode, Kind, RpcKind, Way);
}

#[test]
fn macros() {
    kadscope_tap::enum_with_words! {
        enum Color(code, label) as "a color" or Unknown {
            Red = "red" => "Red",
            Unknown = "unknown" => "Unknown",
        }
    }
    kadscope_tap::enum_with_words! {
        enum Size(code) {
            Small = "small",
        }
    }
    kadscope_tap::words! { Size::code: "a size", }

    assert_eq!(Color::ALL.map(Color::code), ["red", "unknown"]);
    assert_eq!(Color::Red.label(), "Red");
    assert_eq!(serde_json::from_str(r#""blue""#).ok(), Some(Color::Unknown));
    assert_eq!(serde_json::from_str(r#""SMALL""#).ok(), Some(Size::Small));
}
