//! Every event, with each optional field once set and once unset.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{
    dht::{
        Announcement, Answer, Bucket, Caption, CaptionSpan, Cause, Change, ChangeCause, Copies, CopyKind, CrawlCounts,
        CrawlEnd, CrawlPlan, CrawlSummary, Crawled, DataWarning, Direction, EarlierChange, Entry, Event, Failure,
        HeldCopy, Ignored, Interface, Key, KeyReport, Kind, LyingPeers, MdnsReport, Mode, Multiaddr, NodeEvent,
        NodeRoles, Obstacle, Outcome, PeerId, Phase, Pinged, QueryCall, QueryId, QueryReturn, Quorum, RecordOrigin,
        RemoteBucket, RemoteEntry, RemoteTable, RemovalReason, Reply, Request, Requests, RoutingChange, Rpc, RpcKind,
        SessionInfo, StartedNodes, StoreCheck, StoredProvider, StoredRecord, Truth, Unusable, Via, Warning,
        verdict::Code,
    },
    recording::line::{Derived, FinishedQuery},
};

const QUERY: QueryId = QueryId(7);
/// Not valid text.
const BYTES: [u8; 4] = [0xff, 0, 1, 0xab];
const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
/// The warnings that are written first. Later ones follow at the end, since existing lines keep their times.
const FIRST_WARNINGS: usize = 18;

/// The warnings whose lines stand before those of rare fields.
const EARLIER_WARNINGS: usize = 28;
/// Those that stand before the last sample of `truth`.
const LATER_WARNINGS: usize = 32;
const SHORT: Duration = Duration::from_nanos(1_250_001);
const LONG: Duration = Duration::from_secs(48 * 60 * 60);

pub(super) fn peer(number: u8) -> PeerId {
    PeerId::from_bytes(&[0, 1, number]).expect("an identity multihash")
}

fn address(text: &str) -> Multiaddr {
    text.parse().expect("a multiaddr")
}

fn tcp() -> Multiaddr {
    address("/ip4/10.0.0.2/tcp/4001")
}

fn key() -> Key {
    Key::new("greeting")
}

/// Returns every event, each with what the state derives from it.
pub(super) fn events() -> Vec<(Event, Derived)> {
    let mut all: Vec<(Event, Derived)> = Vec::new();
    for events in [sessions(), peers(), mdns(), connections(), messages(), store(), asked(), crawls(), demo()] {
        all.extend(events.into_iter().map(|event| (event, Derived::Nothing)));
    }
    all.extend(table());
    all.extend(queries());
    all.extend(steps());
    for (text, guess) in [("1 of 2  Enter stores a value.", false), ("2 of 2  Which are next?", true)] {
        all.push((Event::Caption(Caption { guess, ..Caption::plain(text) }.into()), Derived::Nothing));
    }
    all.extend(programs().into_iter().map(|event| (Event::Node(event), Derived::Nothing)));
    all.extend(notices().take(EARLIER_WARNINGS).skip(FIRST_WARNINGS).map(|event| (event, Derived::Nothing)));
    let time = SystemTime::UNIX_EPOCH + Duration::from_millis(1_750_000_000_123);
    all.push((Event::Clock { time }, Derived::Nothing));
    all.sort_by_key(|(event, _)| batch(event));
    all.extend(rare_fields().into_iter().map(|event| (event, Derived::Nothing)));
    all.push((NodeEvent::CopyExpired { key: key(), ago: LONG }.into(), Derived::Nothing));
    let region = crate::dht::RegionStored { bits: 5, found: 31, acknowledged: 30 };
    all.push((Event::RegionStored { query: QUERY, region }, Derived::Nothing));
    all.extend(notices().take(LATER_WARNINGS).skip(EARLIER_WARNINGS).map(|event| (event, Derived::Nothing)));
    all.push((Event::Truth { query: QUERY, truth: Truth { unreachable: 180, ..Truth::default() } }, Derived::Nothing));
    for (what, query) in [(CopyKind::Value, Some(QUERY)), (CopyKind::Provider, None)] {
        all.push((Event::RecordUnsent { key: key(), what, query }, Derived::Nothing));
        all.push((Event::RecordSent { key: key(), what, query }, Derived::Nothing));
        all.push((Event::SendCanceled { key: key(), what }, Derived::Nothing));
    }
    all.extend(notices().skip(LATER_WARNINGS).map(|event| (event, Derived::Nothing)));
    all.extend(lecture_captions().map(|caption| (Event::Caption(caption.into()), Derived::Nothing)));
    all
}

/// Returns captions with the fields that web pages use.
fn lecture_captions() -> [Caption; 2] {
    let span = |text: &str| CaptionSpan { text: text.to_owned(), ..CaptionSpan::default() };
    let link = Some("https://example.org".to_owned());
    let styled = CaptionSpan { emphasis: true, code: true, link, ..span("put") };
    [
        Caption { quiz: Some("holders".to_owned()), ..Caption::plain("1 of 2  How many?") },
        Caption {
            slide: true,
            answer: "Yes, 5.".to_owned(),
            markup: Some(vec![vec![span("See "), styled]]),
            ..Caption::plain("2 of 2  Yes, 5. See [*`put`*](https://example.org)")
        },
    ]
}

/// Returns events with the fields that no other sample of them has.
fn rare_fields() -> Vec<Event> {
    let evicted = RoutingChange { peer: peer(2), cpl: 3, change: Change::Evicted(peer(3)), cause: None };
    let caused = RoutingChange { cause: Some(ChangeCause::Probe(peer(4))), ..evicted };
    let pending = RoutingChange { change: Change::Pending, ..evicted };
    let changes = [evicted, caused, pending].map(|change| EarlierChange { ago: SHORT, change }).into();
    let mut events = vec![
        Event::Node(NodeEvent::Session(SessionInfo {
            program: Some("chat".to_owned()),
            seed: Some(7),
            ..SessionInfo::of(peer(1))
        })),
        Event::Node(NodeEvent::EarlierChanges { changes }),
        Event::Node(NodeEvent::StoreUnread { more: 0, closed: false }),
    ];
    let detailed = |failure: &Failure| {
        matches!(
            failure,
            Failure::WrongIdentity(_) | Failure::Idle(_) | Failure::NoTransport(_) | Failure::OpenFiles(_)
        )
    };
    for failure in Failure::samples().into_iter().filter(detailed) {
        let failed = Phase::Failed { failure: failure.clone() };
        let closest = vec![HeldCopy::unknown(peer(3), failure.clone())];
        let copies = Copies { what: CopyKind::Value, closest, here: false, providers: Vec::new() };
        events.extend([
            Event::Node(NodeEvent::DialFailed { peer: peer(2), failure: failure.clone() }),
            Event::Node(NodeEvent::Rpc(rpc(Direction::Out, RpcKind::FindNode, failed))),
            Event::GuestLeft { peer: peer(2), failure: failure.clone() },
            Event::RemoteTable(Arc::new(RemoteTable::unread(peer(2), SHORT, failure.clone()))),
            Event::KeyReport(Box::new(KeyReport { failure: Some(failure.clone()), ..KeyReport::of(peer(2), key()) })),
            Event::Copies { query: QUERY, key: key(), copies: Box::new(copies) },
            Event::Pinged(Box::new(Pinged {
                peer: None,
                connect: None,
                identify: None,
                round_trips: Vec::new(),
                failure: Some(failure.clone()),
            })),
            Event::Crawled(Box::new(Crawled {
                peer: peer(2),
                address: None,
                is_reachable: false,
                agent: None,
                protocols: Vec::new(),
                table: None,
                failure: Some(failure),
            })),
        ]);
    }
    let lying = LyingPeers { sybils: vec![peer(4)], liars: vec![peer(5)] };
    events.extend([
        Event::NodeRoles(NodeRoles::default().into()),
        Event::NodeRoles(NodeRoles { sybils: vec![200, 201], liars: vec![3], unreachable: vec![4, 7] }.into()),
        Event::Truth { query: QUERY, truth: Truth { lying: Some(lying.into()), ..Truth::default() } },
    ]);
    events
}

/// Returns when an event was added here, counted from 0. Existing lines must not change, so later ones follow them.
fn batch(event: &Event) -> u8 {
    match event {
        Event::Node(NodeEvent::Disconnected { failure: Failure::NoNoise, .. }) => 1,
        Event::Node(NodeEvent::RoutingChanged(change)) if change.cause == Some(ChangeCause::Stopped) => 1,
        Event::CommandFinished { answer, .. } if answer.code == Code::Invalid => 1,
        Event::Notice { warning: Warning::DamagedEnd { .. } | Warning::PausedByWindow { .. } }
        | Event::Clock { .. } => 2,
        Event::Node(NodeEvent::Disconnected { failure: Failure::OpenFiles(_), .. })
        | Event::CrawlFinished(CrawlSummary { end: CrawlEnd::OpenFiles, .. })
        | Event::CommandFinished { answer: Answer { code: Code::OpenFiles, .. }, .. } => 3,
        Event::Truth { truth: Truth { is_lost: true, .. }, .. } => 4,
        Event::Node(NodeEvent::QueryCalled(call)) if call.ran.is_some() => 5,
        Event::Caption(caption) if caption.guess => 6,
        Event::NetworkStarted(_) => 7,
        Event::Truth { truth: Truth { replaced: Some(_), .. }, .. }
        | Event::Notice {
            warning:
                Warning::Data(
                    DataWarning::Replaced { .. }
                    | DataWarning::Missing { .. }
                    | DataWarning::NotWritten { .. }
                    | DataWarning::Outdated { .. },
                )
                | Warning::NoLocks { .. }
                | Warning::KeyReadable { .. }
                | Warning::AddressMissing { .. },
        } => 8,
        _ => 0,
    }
}

/// Returns the answer of a command that failed for a known reason.
pub(super) fn refused() -> Answer {
    Answer { failure: Some(Failure::Refused), ..Answer::failed("could not connect") }
}

/// What only other programs report.
fn programs() -> Vec<NodeEvent> {
    let call = QueryCall { query: QUERY, kad: "3".to_owned(), source: None, quorum: None, needed: None, ran: None };
    let returned = QueryReturn { query: QUERY, error: None, ago: Duration::ZERO, took: None };
    let change = RoutingChange { peer: peer(2), cpl: 3, change: Change::Inserted, cause: None };
    let mut events = vec![
        NodeEvent::ExternalAddresses { addresses: Vec::new() },
        NodeEvent::ExternalAddresses { addresses: vec![tcp()] },
        NodeEvent::QueryCalled(Box::new(call.clone())),
        NodeEvent::QueryCalled(Box::new(QueryCall {
            source: Some("src/main.rs:76".to_owned()),
            quorum: Some("All".to_owned()),
            needed: Some(20),
            ..call.clone()
        })),
        NodeEvent::QueryCalled(Box::new(QueryCall { ran: Some(LONG), ..call })),
        NodeEvent::QueryReturned(Box::new(returned.clone())),
        NodeEvent::QueryReturned(Box::new(QueryReturn {
            error: Some("QuorumFailed".to_owned()),
            ago: LONG,
            took: Some(SHORT),
            ..returned
        })),
        NodeEvent::EarlierChanges { changes: vec![EarlierChange { ago: SHORT, change }] },
        NodeEvent::StoreUnread { more: 0, closed: true },
        NodeEvent::StoreUnread { more: 300_000, closed: false },
        NodeEvent::NotPolled { silence: LONG },
        NodeEvent::Rpc(Rpc {
            direction: Direction::In,
            kind: RpcKind::PutValue,
            phase: Phase::Asked { after_dial: false },
            peer: peer(2),
            key: Some(key()),
            query: None,
            late: false,
            reply: Some(Reply::Passed),
        }),
    ];
    let obstacles = std::iter::once(None).chain(Obstacle::ALL.map(Some));
    events.extend(obstacles.map(|obstacle| NodeEvent::Serving { peer: peer(2), obstacle }));
    events
}

fn notices() -> impl Iterator<Item = Event> {
    Warning::samples().into_iter().map(|warning| Event::Notice { warning })
}

fn sessions() -> Vec<Event> {
    let started = SystemTime::UNIX_EPOCH + Duration::from_millis(1_750_000_000_123);
    let mut events = vec![
        Event::Node(NodeEvent::Session(SessionInfo::of(peer(1)))),
        Event::Node(NodeEvent::Session(SessionInfo {
            mode: Mode::Client,
            nodes: 100,
            mdns: true,
            disjoint_paths: true,
            record_ttl: Duration::from_millis(2_500),
            republish: Duration::from_secs(60),
            up: Some(SHORT),
            started: Some(started),
            ..SessionInfo::of(peer(1))
        })),
        Event::Node(NodeEvent::Listening { address: tcp() }),
        Event::Node(NodeEvent::NotListening { address: address("/ip6/::1/udp/4001/quic-v1") }),
        Event::InterfaceUp { name: "eth0".to_owned(), address: LOCAL },
        Event::InterfaceDown { name: "eth0".to_owned(), address: Ipv6Addr::LOCALHOST.into() },
    ];
    events.extend([Mode::Client, Mode::Server].map(|mode| Event::Node(NodeEvent::ModeChanged { mode })));
    let three = Quorum::N(3.try_into().expect("not 0"));
    events.extend([Quorum::One, Quorum::Majority, Quorum::All, three].map(|quorum| Event::QuorumChanged { quorum }));
    events.extend(notices().take(FIRST_WARNINGS));
    events
}

fn peers() -> Vec<Event> {
    let discovered = |via| {
        Event::Node(NodeEvent::PeerDiscovered { peer: peer(2), via, addresses: vec![tcp(), address("/memory/7")] })
    };
    let mut events: Vec<_> =
        [Via::Mdns, Via::SameProcess, Via::Dial, Via::Kad, Via::Identify].into_iter().map(discovered).collect();
    events.extend([
        Event::Node(NodeEvent::PeerDiscovered { peer: peer(2), via: Via::Dial, addresses: Vec::new() }),
        Event::PeerExpired { peer: peer(2) },
        Event::PeerForgotten { peer: peer(2) },
        Event::Node(NodeEvent::Identified {
            peer: peer(2),
            agent: "kubo/0.32.1".to_owned(),
            protocols: vec!["/ipfs/kad/1.0.0".to_owned(), "/ipfs/ping/1.0.0".to_owned()],
            addresses: vec![tcp()],
        }),
        Event::Node(NodeEvent::Identified {
            peer: peer(2),
            agent: "\"quoted\"\n\u{202e}reversed \u{e0001}hidden \\ 𝄞ü\0".to_owned(),
            protocols: Vec::new(),
            addresses: Vec::new(),
        }),
        Event::Node(NodeEvent::Rtt { peer: peer(2), rtt: SHORT }),
        Event::Node(NodeEvent::PingFailed { peer: peer(2) }),
    ]);
    events
}

fn mdns() -> Vec<Event> {
    let announcement = |unusable| Announcement { peer: peer(2), from: LOCAL, ago: SHORT, lapses_in: LONG, unusable };
    let unusable = Unusable::ALL.into_iter().map(Some);
    let ignored = |peer, reason| Ignored { from: LOCAL, peer, reason };
    vec![
        Event::Mdns(MdnsReport::default()),
        Event::Mdns(MdnsReport {
            interfaces: vec![Interface { address: LOCAL, prefix: 24, asked: 1, heard: 2, answered: 3, answers: 4 }],
            announcements: std::iter::once(None).chain(unusable).map(announcement).collect(),
            ignored: vec![ignored(None, Unusable::Garbled), ignored(Some(peer(2)), Unusable::Twin)],
        }),
    ]
}

fn connections() -> Vec<Event> {
    let connected = |direction| Event::Node(NodeEvent::Connected { peer: peer(2), direction, address: tcp() });
    let mut events = vec![connected(Direction::In), connected(Direction::Out)];
    events.extend(Failure::samples().map(|failure| Event::Node(NodeEvent::Disconnected { peer: peer(2), failure })));
    events.push(Event::Node(NodeEvent::DialFailed { peer: peer(2), failure: Failure::Refused }));
    events
}

fn rpc(direction: Direction, kind: RpcKind, phase: Phase) -> Rpc {
    let query = (direction == Direction::Out).then_some(QUERY);
    Rpc { direction, kind, phase, peer: peer(2), key: Some(key()), query, late: false, reply: None }
}

fn messages() -> Vec<Event> {
    let asked = |after_dial| Phase::Asked { after_dial };
    let answered = |closer: Vec<PeerId>, unroutable| Phase::Answered { closer, unroutable };
    let mut all = vec![
        rpc(Direction::Out, RpcKind::FindNode, Phase::Dialing),
        rpc(Direction::Out, RpcKind::FindNode, Phase::NotSent),
        rpc(Direction::Out, RpcKind::FindNode, asked(false)),
        rpc(Direction::Out, RpcKind::GetValue, asked(true)),
        rpc(Direction::Out, RpcKind::PutValue, answered(Vec::new(), 0)),
        rpc(Direction::Out, RpcKind::GetProviders, answered(vec![peer(3), peer(4)], 1)),
        Rpc { late: true, ..rpc(Direction::Out, RpcKind::AddProvider, Phase::Failed { failure: Failure::TimedOut }) },
        Rpc { query: None, ..rpc(Direction::Out, RpcKind::GetValue, asked(false)) }, // a direct query
        Rpc { key: None, ..rpc(Direction::In, RpcKind::PutValue, asked(false)) },
    ];
    let replies = [Reply::Value, Reply::Providers(2), Reply::Closer(20), Reply::Stored, Reply::Refused, Reply::Ignored];
    all.extend(replies.map(|reply| Rpc { reply: Some(reply), ..rpc(Direction::In, RpcKind::GetValue, asked(false)) }));
    all.into_iter().map(|rpc| Event::Node(NodeEvent::Rpc(rpc))).collect()
}

fn store() -> Vec<Event> {
    let mut events = vec![Event::Node(NodeEvent::RecordStored(Box::new(StoredRecord::of(key(), 2_000))))];
    events.extend(RecordOrigin::ALL.map(|how| {
        Event::Node(NodeEvent::RecordStored(Box::new(StoredRecord {
            value: Some(b"hello".to_vec()),
            publisher: Some(peer(2)),
            expires_in: Some(LONG),
            how: Some(how),
            from: Some(peer(3)),
            ..StoredRecord::of(key(), 5)
        })))
    }));
    let provider = StoredProvider { key: key(), peer: peer(2), expires_in: None, how: None, from: None };
    let told = StoredProvider {
        expires_in: Some(SHORT),
        how: Some(RecordOrigin::Put),
        from: Some(peer(2)),
        ..provider.clone()
    };
    events.extend([provider, told].map(|provider| Event::Node(NodeEvent::ProviderAdded(Box::new(provider)))));
    for why in std::iter::once(None).chain(RemovalReason::ALL.map(Some)) {
        events.push(Event::Node(NodeEvent::RecordExpired { key: key(), why }));
        events.push(Event::Node(NodeEvent::ProviderExpired { key: key(), peer: peer(2), why }));
    }
    let request = |key, reply| Request { at: SHORT, peer: peer(2), kind: RpcKind::GetProviders, key, reply };
    let last = [request(None, None), request(Some(Key::new(BYTES)), Some(Reply::Closer(3)))];
    events.extend([
        Event::Node(NodeEvent::RecordRefused { key: key(), from: peer(2), failure: Failure::StoreFull }),
        Event::Node(NodeEvent::ProviderRefused { key: key(), from: peer(2), failure: Failure::TooManyProviders }),
        Event::Node(NodeEvent::Requests(Box::default())),
        Event::Node(NodeEvent::Requests(Box::new(Requests::of(
            |way, kind| kind as u64 + 10 * u64::from(way == Direction::Out),
            last,
        )))),
    ]);
    events
}

fn asked() -> Vec<Event> {
    let refused = || Some(Failure::Refused);
    let pinged = Pinged { peer: None, connect: None, identify: None, round_trips: Vec::new(), failure: refused() };
    let table = RemoteTable::unread(peer(2), SHORT, Failure::TimedOut);
    let entry = |number, addresses| RemoteEntry { peer: peer(number), addresses };
    vec![
        Event::Pinged(Box::new(pinged)),
        Event::Pinged(Box::new(Pinged {
            peer: Some(peer(2)),
            connect: Some(SHORT),
            identify: Some(LONG),
            round_trips: vec![SHORT, Duration::ZERO],
            failure: None,
        })),
        Event::KeyReport(Box::new(KeyReport {
            unanswered: vec![RpcKind::GetValue, RpcKind::GetProviders],
            failure: refused(),
            ..KeyReport::of(peer(2), key())
        })),
        Event::KeyReport(Box::new(KeyReport {
            took: SHORT,
            value: Some(BYTES.to_vec()),
            expires_in: Some(LONG),
            providers: vec![peer(3)],
            closer: vec![peer(4)],
            ..KeyReport::of(peer(2), key())
        })),
        Event::TrueTable { peer: peer(2), entries: vec![peer(3)] },
        Event::RemoteTable(Arc::new(table.clone())),
        Event::RemoteTable(Arc::new(RemoteTable {
            buckets: vec![RemoteBucket { cpl: 3, entries: vec![entry(3, vec![tcp()]), entry(4, Vec::new())] }],
            requests: 9,
            is_exact: true,
            contradictions: 1,
            failure: None,
            ..table
        })),
    ]
}

fn crawls() -> Vec<Event> {
    let counts = CrawlCounts { known: 9, reachable: 4, unreachable: 3, under_way: 2, requests: 40 };
    let ended = |end| Event::CrawlFinished(CrawlSummary { counts, answered: 3, took: SHORT, end });
    let (peer, failure) = (peer(2), Some(Failure::Refused));
    let mut events = vec![
        Event::CrawlStarted(CrawlPlan::default()),
        Event::CrawlStarted(CrawlPlan { has_tables: true, parallel: 8, limit: 100 }),
        Event::Crawling(counts),
        Event::Crawled(Box::new(Crawled {
            peer,
            address: None,
            is_reachable: false,
            agent: None,
            protocols: Vec::new(),
            table: None,
            failure,
        })),
        Event::Crawled(Box::new(Crawled {
            peer,
            address: Some(tcp()),
            is_reachable: true,
            agent: Some("kubo/0.32.1".to_owned()),
            protocols: vec!["/ipfs/kad/1.0.0".to_owned()],
            table: Some(vec![self::peer(3)]),
            failure: None,
        })),
    ];
    events.extend(CrawlEnd::ALL.map(ended));
    events
}

fn demo() -> Vec<Event> {
    let name = || "n7".to_owned();
    let truth = Truth { closest: vec![peer(2)], holders: vec![peer(3)], ..Truth::default() };
    vec![
        Event::Looking { name: name(), peer: peer(2) },
        Event::NodeStarted { name: name(), peer: peer(2) },
        Event::NetworkStarted(StartedNodes { first: 10_000, peers: vec![peer(2), peer(3)] }.into()),
        Event::NodeStopped { name: name(), peer: peer(2) },
        Event::GuestJoined { peer: peer(2), address: tcp() },
        Event::GuestLeft { peer: peer(2), failure: Failure::Closed },
        Event::Truth { query: QUERY, truth: truth.clone() },
        Event::Truth { query: QUERY, truth: Truth { guests: vec![peer(4)], later: vec![peer(5)], ..truth.clone() } },
        Event::Truth {
            query: QUERY,
            truth: Truth {
                knowing: Some(vec![peer(3)]),
                publishers: vec![name(), name()],
                is_lost: true,
                ..truth.clone()
            },
        },
        Event::Truth {
            query: QUERY,
            truth: Truth { replaced: Some((name(), name())), stopped: vec![peer(3)], ..truth },
        },
    ]
}

fn table() -> Vec<(Event, Derived)> {
    let entry = |number, connected| Entry { peer: peer(number), connected };
    let bucket = |cpl, pending| Bucket { cpl, entries: vec![entry(2, true), entry(3, false)], pending };
    let buckets = vec![bucket(0, true), bucket(7, false)];
    let mut events = vec![(Event::Node(NodeEvent::RoutingTable { buckets }), Derived::Nothing)];
    let changed = |change, cause| {
        Event::Node(NodeEvent::RoutingChanged(Box::new(RoutingChange { peer: peer(2), cpl: 3, change, cause })))
    };
    for change in [
        Change::Inserted,
        Change::Pending,
        Change::Full,
        Change::Evicted(peer(3)),
        Change::Removed,
        Change::Lost,
        Change::Back,
        Change::Updated,
    ] {
        events.push((changed(change, None), Derived::Nothing));
    }
    events.extend(
        ChangeCause::all(peer(4)).map(|cause| (changed(Change::Inserted, Some(cause)), Derived::Connected(true))),
    );
    events
}

fn queries() -> Vec<(Event, Derived)> {
    let started =
        |kind, cause, known| Event::Node(NodeEvent::QueryStarted { query: QUERY, kind, key: key(), cause, known });
    let mut events: Vec<_> =
        Kind::ALL.map(|kind| (started(kind, Cause::Command(1), vec![peer(2)]), Derived::Nothing)).into();
    let found = |peer, value: &[u8]| Event::Node(NodeEvent::RecordFound { query: QUERY, peer, value: value.to_vec() });
    let finished =
        |outcome| Event::Node(NodeEvent::QueryFinished { query: QUERY, asked: 3, answered: 2, failed: 1, outcome });
    let full =
        Outcome { timed_out: true, closest: vec![peer(2)], unseen: true, unconfirmed: vec![peer(3)], is_unused: true };
    let no_copy = HeldCopy::unknown(peer(3), Failure::Idle(Duration::from_secs(10)));
    let copies = Copies { what: CopyKind::Value, closest: Vec::new(), here: false, providers: Vec::new() };
    let held_by = Copies {
        what: CopyKind::Provider,
        closest: vec![
            HeldCopy {
                has: true,
                value: Some(b"hello".to_vec()),
                expires_in: Some(SHORT),
                providers: vec![peer(5)],
                more_providers: 2,
                ..HeldCopy::none(peer(2))
            },
            no_copy,
        ],
        here: true,
        providers: vec![(peer(5), None), (peer(6), Some(Failure::Refused))],
    };
    let least = derived(None, Code::Ok);
    let derived = derived(Some(1), Code::QuorumMissed);
    events.extend([
        (started(Kind::Bootstrap, Cause::Automatic, Vec::new()), Derived::Nothing),
        (found(None, b"hello"), Derived::Nothing),
        (found(Some(peer(2)), &BYTES), Derived::Nothing),
        (Event::Node(NodeEvent::ProviderFound { query: QUERY, peer: peer(2) }), Derived::Nothing),
        (finished(Outcome::default()), Derived::Nothing),
        (finished(Outcome::default()), least),
        (finished(full), derived.clone()),
        (Event::ReadBack { query: QUERY, holders: 17 }, derived.clone()),
        (Event::StoreChecked { query: QUERY, held: Vec::new() }, Derived::Nothing),
        (Event::StoreChecked { query: QUERY, held: (2..).map(peer).zip(StoreCheck::ALL).collect() }, derived.clone()),
        (Event::Copies { query: QUERY, key: key(), copies: Box::new(copies) }, Derived::Nothing),
        (Event::Copies { query: QUERY, key: key(), copies: Box::new(held_by) }, derived),
    ]);
    events
}

/// Returns what the state derives from a query: all fields if a command started it, else only the required ones.
fn derived(command: Option<u64>, outcome: Code) -> Derived {
    let some = |peer| if command.is_some() { vec![peer] } else { Vec::new() };
    Derived::Query(Box::new(FinishedQuery {
        kind: Kind::Get,
        key: key(),
        command,
        outcome,
        verdict: "get greeting: hello".to_owned(),
        rounds: 3,
        lasted: SHORT,
        stored: some(peer(2)),
        values: if command.is_some() { vec![b"hello".to_vec(), BYTES.to_vec()] } else { Vec::new() },
        providers: some(peer(3)),
        more_providers: command.map_or(0, |_| 4),
        without_address: command.map_or(0, |_| 5),
    }))
}

/// Commands, and the events of pausing.
fn steps() -> Vec<(Event, Derived)> {
    let finished = |answer| Event::CommandFinished { n: 1, answer };
    let said = |code| finished(Answer::new(code, "done"));
    let stepped = || Event::Stepped { step: 2, asks: vec![peer(2)] };
    let mut events = vec![Event::Command { n: 1, line: "get greeting".to_owned() }];
    events.extend(Code::ALL.map(said));
    events.extend([finished(refused()), Event::Paused, Event::Resumed, stepped()]);
    let mut events: Vec<_> = events.into_iter().map(|event| (event, Derived::Nothing)).collect();
    events.push((stepped(), Derived::Step { command: 3, verdict: "step 2".to_owned() }));
    events
}
