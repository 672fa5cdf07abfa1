//! Samples of every event, with each optional field both set and unset.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{
    dht::{
        Bucket, Cause, Change, ChangeCause, Circuit, Digest, Direction, EarlierChange, Entry, Failure, Key, Kind, Mode,
        Multiaddr, NodeEvent, Obstacle, Outcome, PeerId, Phase, QueryCall, QueryId, QueryReturn, RecordOrigin,
        RegionPutSummary, RemovalReason, Reply, Request, Requests, RoutingChange, Rpc, RpcKind, SessionInfo,
        SizeEstimate, StoredProvider, StoredRecord, Via, Way,
        newest::{ChosenValue, Criterion},
    },
    event::{
        AddressCheck, AddressReport, Announcement, Arrival, Caption, CaptionSpan, CommandId, CommandReply, CopyReport,
        CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, CuePosition, Delivery, DialStatus, EarlierNotice, Event,
        GroundTruth, History, IgnoredResponse, KeyReport, LostPeer, LyingPeers, MdnsInterface, MdnsReport,
        NetworkFaults, NodeIndex, NodeRoles, PeerCopy, PingReport, ProviderCheck, ProviderStatus, Quorum, Reachability,
        Receipt, RecordKind, RemoteBucket, RemoteEntry, RemoteTable, StartedNodes, StoreCheck, StoreOutcome, Tone,
        Traffic, UncheckedReason, UnusableReason, VisitedPeer, Warning, verdict::OutcomeCode,
    },
    format::Message,
    recording::line::{CommandResult, Derived, FinishedQuery},
};

const QUERY_ID: QueryId = QueryId(7);
/// Bytes that are not valid UTF-8.
const BINARY_DATA: [u8; 4] = [0xff, 0, 1, 0xab];
const LOCAL_IP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

const SHORT_DURATION: Duration = Duration::from_nanos(1_250_001);
const LONG_DURATION: Duration = Duration::from_hours(48);

pub(super) fn peer(index: u8) -> PeerId {
    PeerId::from_bytes(&[0, 1, index]).expect("an identity multihash")
}

fn address(text: &str) -> Multiaddr {
    text.parse().expect("a multiaddr")
}

fn tcp_address() -> Multiaddr {
    address("/ip4/10.0.0.2/tcp/4001")
}

fn key() -> Key {
    Key::new("greeting")
}

fn wall_clock_time() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(1_750_000_000_123)
}

/// Pairs each event with empty derived data.
fn without_derived(events: impl IntoIterator<Item = Event>) -> impl Iterator<Item = (Event, Derived)> {
    events.into_iter().map(|event| (event, Derived::Nothing))
}

/// Returns every sample event with the data that the state derives from it.
pub(super) fn sample_events() -> Vec<(Event, Derived)> {
    let mut all = Vec::new();
    for group in [
        session_events(),
        peer_events(),
        mdns_events(),
        connection_events(),
        rpc_events(),
        store_events(),
        direct_request_events(),
        crawl_events(),
        demo_events(),
    ] {
        all.extend(without_derived(group));
    }
    all.extend(routing_table_events());
    all.extend(query_events());
    all.extend(command_events());
    for (text, guess) in [("1 of 2  Enter stores a value.", false), ("2 of 2  Which are next?", true)] {
        all.push((Event::Caption(Caption { guess, ..Caption::plain(text) }.into()), Derived::Nothing));
    }
    all.extend(without_derived(external_program_events().into_iter().map(Event::Node)));
    all.push((Event::Clock { time: wall_clock_time() }, Derived::Nothing));

    all.extend(without_derived(miscellaneous_events()));
    all.push((NodeEvent::Session(SessionInfo::new(peer(1))).into(), Derived::Acknowledges));
    all.push((Event::CommandAccepted { command_id: CommandId(1) }, Derived::Nothing));
    all.extend(without_derived(version_and_lan_events()));
    all.extend(without_derived(delivery_events()));
    all
}

fn delivery_events() -> Vec<Event> {
    let digest = Digest::new(b"hello");
    let mut events = Vec::new();
    for (outcome, delivery) in StoreOutcome::ALL.into_iter().zip(Delivery::ALL.into_iter().cycle()) {
        let preview = (outcome != StoreOutcome::Declined).then(|| "hello".to_owned());
        events.push(Event::ValueReceived(
            Arrival { key: key(), from: peer(2), delivery, digest, preview, outcome }.into(),
        ));
    }
    for holds in [Some(digest), None] {
        events.push(Event::ValueDelivered(Receipt { key: key(), peer: peer(2), digest, holds }.into()));
    }
    events.push(Event::WatchPaced { interval: Duration::from_secs(30) });
    events
}

fn version_and_lan_events() -> Vec<Event> {
    let chosen = ChosenValue { value: b"new".to_vec(), criterion: Criterion::Version };
    let copy = PeerCopy {
        has_record: true,
        value: Some(b"old".to_vec()),
        publisher: Some(peer(3)),
        ..PeerCopy::empty(peer(2))
    };
    let copies = CopyReport { chosen: Some(chosen.clone()), ..CopyReport::new(RecordKind::Value, vec![copy], true) };
    let mut events = vec![
        Event::ValueChosen { query: QUERY_ID, chosen },
        Event::Copies { query: QUERY_ID, key: key(), copies: copies.into() },
        Event::ValuesExchanged { peer: peer(2), direction: Direction::In, count: 7 },
    ];
    events.push(Event::LookupWidened { query: QUERY_ID });

    let copy = PeerCopy { used_open_connection: true, ..PeerCopy::empty(peer(2)) };
    let copies = CopyReport::new(RecordKind::Value, vec![copy], false);
    events.push(Event::Copies { query: QUERY_ID, key: key(), copies: copies.into() });
    events.push(Event::Named { name: "alice".to_owned() });
    let truth = GroundTruth { cut_off: vec![peer(2)], loss_percent: 10, ..GroundTruth::default() };
    events.push(Event::Truth { query: QUERY_ID, truth });
    events.push(Event::VersionsUnchecked { query: QUERY_ID, peers: vec![peer(2)] });
    events.push(Event::BucketReached { query: QUERY_ID, cpl: 3, skipped: false });
    events.extend(copy_changes());

    let loopback = MdnsInterface {
        address: [127, 0, 0, 1].into(),
        prefix: 8,
        local_queries: 3,
        remote_queries: 0,
        own_responses: 2,
        peer_responses: 1,
    };
    events.push(Event::Mdns(MdnsReport { loopback: Some(loopback), ..MdnsReport::default() }));
    events.push(Event::LanAddress { address: LOCAL_IP });
    events.push(Event::ValuesConfirmed { peer: peer(2), keys: vec![key()] });
    events.push(Event::History(History { left: history().lost, ..history() }.into()));
    events.push(Event::Mdns(MdnsReport { blocked: true, ..MdnsReport::default() }));
    let replaced = Some(("n2".to_owned(), "n0".to_owned()));
    let truth =
        GroundTruth { replaced, publisher_ids: vec!["0111".to_owned(), "0001".to_owned()], ..GroundTruth::default() };
    events.push(Event::Truth { query: QUERY_ID, truth });
    events.push(Event::PeerHidden { peer: peer(2) });
    events.push(Event::NodeStarted { name: "n3".to_owned(), peer: peer(3), decimal: true });
    events
}

fn miscellaneous_events() -> Vec<Event> {
    let mut events = events_with_rare_fields();
    events.push(NodeEvent::CopyExpired { key: key(), ago: LONG_DURATION }.into());
    events.push(Event::RegionStored {
        query: QUERY_ID,
        region: RegionPutSummary { bits: 5, found: 31, acknowledged: 30 },
    });
    events.push(Event::Truth { query: QUERY_ID, truth: GroundTruth { unreachable: 180, ..GroundTruth::default() } });
    for (kind, query) in [(RecordKind::Value, Some(QUERY_ID)), (RecordKind::Provider, None)] {
        events.push(Event::RecordUnsent { key: key(), kind, query });
        events.push(Event::RecordSent { key: key(), kind, query });
        events.push(Event::SendCanceled { key: key(), kind });
    }
    events.extend(lecture_captions().map(|caption| Event::Caption(caption.into())));
    let network = crate::event::SelectedNetwork { name: "ipfs".to_owned(), protocol: "/ipfs/kad/1.0.0".to_owned() };
    events.push(Event::Network(network));
    events.push(Event::SignedValuesOnly);
    events.push(Event::NoPeerReached { query: QUERY_ID });
    events.push(Event::WatchStarted { key: key() });
    for stamp in [Some(crate::dht::Stamp::new(crate::dht::Version(1_700_000_000_000), b"hello")), None] {
        events.push(Event::WatchResponse { peer: peer(2), stamp });
    }
    events.extend([Event::WatchTimedOut { peer: peer(2) }, Event::WatchEnded]);
    let other_protocol = Some("/chat/kad/1.0.0".to_owned());
    let ping = PingReport { role: Some(crate::dht::OtherRole::OtherDht), other_protocol, ..PingReport::default() };
    events.push(Event::Pinged(Box::new(ping)));
    let table = RemoteTable::failed(peer(2), SHORT_DURATION, Failure::TimedOut);
    events.push(Event::RemoteTable(Arc::new(RemoteTable { used_open_connection: true, ..table })));
    events.push(Event::IpfsNode { peer: peer(1), is_excluded: true });
    events.push(Event::MdnsOff { reason: crate::event::MdnsOffReason::NamedPeers });
    events.push(Event::Away { is_away: true });
    events.push(Event::WaitSkipped);
    events.push(Event::ReferralsDropped {
        query: QUERY_ID,
        address: "/ip4/10.0.0.1/tcp/4001".parse().expect("a multiaddr"),
    });
    events.push(Event::Traffic(Traffic { bytes_in: 1_200_000, bytes_out: 800 }));
    let notices = history().notices.into_iter().map(|notice| EarlierNotice { turnover: true, ..notice }).collect();
    events.push(Event::History(History { notices, ..history() }.into()));
    events.push(Event::SwarmKey { fingerprint: "45fc986bbc9388a11d939df26f730f0c".to_owned() });
    for estimate in [SizeEstimate { nodes: Some(9_850), lookups: 12 }, SizeEstimate { nodes: None, lookups: 0 }] {
        events.push(Event::SizeEstimated { query: QUERY_ID, estimate });
    }
    events.push(Event::RequestSlow { query: QUERY_ID, peer: peer(2) });
    events.push(Event::PeersLeftBehind { query: QUERY_ID, peers: vec![peer(2)] });
    let cue = Some(CuePosition { number: 2, total: 5 });
    events.push(Event::Caption(Caption { cue, ..Caption::plain("2 of 5  The caption") }.into()));
    events.push(Event::EarlierCrawl { ago: LONG_DURATION });
    events.push(Event::EvictionScheduled { peer: peer(2), due_in: LONG_DURATION });
    events.push(Event::History(history().into()));
    events.extend(reachability_events());
    let answer = CommandReply::ok(Message::from("connected to ") + peer(2));
    events.push(Event::CommandFinished { command_id: CommandId(1), answer });
    let partitions = vec![vec![NodeIndex(1), NodeIndex(2)], vec![NodeIndex(7)]];
    events.push(Event::NetworkFaults(NetworkFaults { loss_percent: 5, churn_per_minute: 60, partitions }.into()));
    events.push(Event::NetworkFaults(NetworkFaults::default().into()));
    events.extend([
        Event::RecordDated {
            query: QUERY_ID,
            peer: Some(peer(2)),
            publisher: Some(peer(3)),
            expires_in: Some(LONG_DURATION),
        },
        Event::RecordDated { query: QUERY_ID, peer: None, publisher: None, expires_in: None },
        Event::RecordHandedOver { key: key(), peer: peer(2) },
        Event::RecordIgnored { key: key(), from: peer(2) },
    ]);
    events
}

/// Returns the events about relays, the addresses of other peers, and this node's reachability.
fn reachability_events() -> Vec<Event> {
    let direct = || address("/ip4/5.6.7.8/tcp/4001");
    let relayed = Circuit { relay: peer(4), relay_address: direct() }.to_address();
    let mut addresses: Vec<_> = DialStatus::ALL.map(|status| AddressReport::new(relayed.clone(), status)).into();
    let failures = [
        Failure::WrongIdentity(peer(7)),
        Failure::Idle(Duration::from_secs(10)),
        Failure::NoTransport(vec![Way::Relay, Way::WebSocket]),
        Failure::OpenFiles(256),
    ];
    addresses.extend(failures.map(|failure| AddressReport::from_failure(direct(), failure)));

    let mut checks = vec![
        ProviderCheck {
            address: Some(relayed.clone()),
            connect_time: Some(SHORT_DURATION),
            addresses: vec![AddressReport::new(relayed, DialStatus::Reached)],
            ..ProviderCheck::new(peer(5), ProviderStatus::Reached)
        },
        ProviderCheck::from_failure(peer(6), Failure::Refused),
        ProviderCheck::from_failure(peer(7), Failure::NoAddress),
    ];
    checks.extend(
        [(1, ProviderStatus::ThisNode), (2, ProviderStatus::Connected)]
            .map(|(index, status)| ProviderCheck::new(peer(index), status)),
    );
    let copies = CopyReport { needs_reachable: true, ..CopyReport::new(RecordKind::Provider, Vec::new(), false) };

    let check = |result, why| AddressCheck { address: direct(), result, why };
    let mut verdicts = vec![check(Reachability::Reachable, None), check(Reachability::NotReachable, None)];
    verdicts.extend(UncheckedReason::ALL.map(|why| check(Reachability::NotChecked, Some(why))));

    vec![
        Event::PeerAddresses { peer: peer(2), addresses },
        Event::Copies { query: QUERY_ID, key: key(), copies: Box::new(copies.with_checks(checks)) },
        Event::Reachability { addresses: verdicts },
    ]
}

fn history() -> History {
    let change = RoutingChange { peer: peer(2), cpl: 3, change: Change::Lost, cause: None };
    History {
        notices: vec![EarlierNotice {
            ago: LONG_DURATION,
            tone: Tone::Problem,
            text: "lost a peer".to_owned(),
            turnover: false,
        }],
        notices_period: LONG_DURATION,
        changes: vec![EarlierChange { ago: LONG_DURATION, change }],
        changes_period: LONG_DURATION,
        lost: vec![LostPeer { ago: LONG_DURATION, peer: peer(2) }],
        left: Vec::new(),
    }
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

/// Returns events with fields that no other sample covers.
fn events_with_rare_fields() -> Vec<Event> {
    let evicted = RoutingChange { peer: peer(2), cpl: 3, change: Change::Evicted(peer(3)), cause: None };
    let caused = RoutingChange { cause: Some(ChangeCause::Probe(peer(4))), ..evicted };
    let pending = RoutingChange { change: Change::Pending, ..evicted };
    let changes = [evicted, caused, pending].map(|change| EarlierChange { ago: SHORT_DURATION, change }).into();
    let mut events = vec![
        Event::Node(NodeEvent::Session(SessionInfo {
            program: Some("chat".to_owned()),
            seed: Some(7),
            ..SessionInfo::new(peer(1))
        })),
        Event::Node(NodeEvent::EarlierChanges { changes }),
        Event::Node(NodeEvent::StoreUnread { more: 0, closed: false }),
    ];

    let has_details = |failure: &Failure| {
        matches!(
            failure,
            Failure::WrongIdentity(_) | Failure::Idle(_) | Failure::NoTransport(_) | Failure::OpenFiles(_)
        )
    };
    for failure in Failure::samples().into_iter().filter(has_details) {
        let failed = Phase::Failed { failure: failure.clone() };
        let closest = vec![PeerCopy::failed(peer(3), failure.clone())];
        let copies = CopyReport::new(RecordKind::Value, closest, false);
        events.extend([
            Event::Node(NodeEvent::DialFailed { peer: peer(2), failure: failure.clone() }),
            Event::Node(NodeEvent::Rpc(rpc(Direction::Out, RpcKind::FindNode, failed))),
            Event::GuestLeft { peer: peer(2), failure: failure.clone() },
            Event::RemoteTable(Arc::new(RemoteTable::failed(peer(2), SHORT_DURATION, failure.clone()))),
            Event::KeyReport(Box::new(KeyReport { failure: Some(failure.clone()), ..KeyReport::new(peer(2), key()) })),
            Event::Copies { query: QUERY_ID, key: key(), copies: Box::new(copies) },
            Event::Pinged(Box::new(PingReport { failure: Some(failure.clone()), ..PingReport::default() })),
            Event::Crawled(Box::new(VisitedPeer {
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
        Event::NodeRoles(
            NodeRoles {
                sybils: vec![NodeIndex(200), NodeIndex(201)],
                liars: vec![NodeIndex(3)],
                unreachable: vec![NodeIndex(4), NodeIndex(7)],
            }
            .into(),
        ),
        Event::Truth { query: QUERY_ID, truth: GroundTruth { lying: Some(lying.into()), ..GroundTruth::default() } },
    ]);
    events
}

/// Returns the result of a command that failed for a known reason.
pub(super) fn refused_result() -> CommandReply {
    CommandReply { failure: Some(Failure::Refused), ..CommandReply::failed("could not connect") }
}

/// Returns the events that only other programs report, through the tap.
fn external_program_events() -> Vec<NodeEvent> {
    let call = QueryCall { query: QUERY_ID, kad: "3".to_owned(), source: None, quorum: None, needed: None, ran: None };
    let returned = QueryReturn { query: QUERY_ID, error: None, ago: Duration::ZERO, took: None };
    let change = RoutingChange { peer: peer(2), cpl: 3, change: Change::Inserted, cause: None };
    let mut events = vec![
        NodeEvent::ExternalAddresses { addresses: Vec::new() },
        NodeEvent::ExternalAddresses { addresses: vec![tcp_address()] },
        NodeEvent::QueryCalled(Box::new(call.clone())),
        NodeEvent::QueryCalled(Box::new(QueryCall {
            source: Some("src/main.rs:76".to_owned()),
            quorum: Some("All".to_owned()),
            needed: Some(20),
            ..call.clone()
        })),
        NodeEvent::QueryCalled(Box::new(QueryCall { ran: Some(LONG_DURATION), ..call })),
        NodeEvent::QueryReturned(Box::new(returned.clone())),
        NodeEvent::QueryReturned(Box::new(QueryReturn {
            error: Some("QuorumFailed".to_owned()),
            ago: LONG_DURATION,
            took: Some(SHORT_DURATION),
            ..returned
        })),
        NodeEvent::EarlierChanges { changes: vec![EarlierChange { ago: SHORT_DURATION, change }] },
        NodeEvent::StoreUnread { more: 0, closed: true },
        NodeEvent::StoreUnread { more: 300_000, closed: false },
        NodeEvent::NotPolled { silence: LONG_DURATION },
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

fn session_events() -> Vec<Event> {
    let mut events = vec![
        Event::Node(NodeEvent::Session(SessionInfo::new(peer(1)))),
        Event::Node(NodeEvent::Session(SessionInfo {
            mode: Mode::Client,
            nodes: 100,
            mdns: true,
            disjoint_paths: true,
            record_ttl: Duration::from_millis(2_500),
            republish: Duration::from_secs(60),
            up: Some(SHORT_DURATION),
            started: Some(wall_clock_time()),
            ..SessionInfo::new(peer(1))
        })),
        Event::Node(NodeEvent::Listening { address: tcp_address() }),
        Event::Node(NodeEvent::NotListening { address: address("/ip6/::1/udp/4001/quic-v1") }),
        Event::InterfaceUp { name: "eth0".to_owned(), address: LOCAL_IP },
        Event::InterfaceDown { name: "eth0".to_owned(), address: Ipv6Addr::LOCALHOST.into() },
    ];
    events.extend([Mode::Client, Mode::Server].map(|mode| Event::Node(NodeEvent::ModeChanged { mode })));
    let three = Quorum::N(3.try_into().expect("not 0"));
    events.extend([Quorum::One, Quorum::Majority, Quorum::All, three].map(|quorum| Event::QuorumChanged { quorum }));
    events.extend(Warning::samples().map(|warning| Event::Notice { warning }));
    events
}

fn peer_events() -> Vec<Event> {
    let discovered = |via| {
        Event::Node(NodeEvent::PeerDiscovered {
            peer: peer(2),
            via,
            addresses: vec![tcp_address(), address("/memory/7")],
        })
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
            addresses: vec![tcp_address()],
        }),
        Event::Node(NodeEvent::Identified {
            peer: peer(2),
            agent: "\"quoted\"\n\u{202e}reversed \u{e0001}hidden \\ 𝄞ü\0".to_owned(),
            protocols: Vec::new(),
            addresses: Vec::new(),
        }),
        Event::Node(NodeEvent::Rtt { peer: peer(2), rtt: SHORT_DURATION }),
        Event::Node(NodeEvent::PingFailed { peer: peer(2) }),
    ]);
    events
}

fn mdns_events() -> Vec<Event> {
    let announcement = |unusable| Announcement {
        peer: peer(2),
        from: LOCAL_IP,
        ago: SHORT_DURATION,
        expires_in: LONG_DURATION,
        unusable,
    };
    let unusable = UnusableReason::ALL.into_iter().map(Some);
    let ignored = |peer, reason| IgnoredResponse { from: LOCAL_IP, peer, reason };
    vec![
        Event::Mdns(MdnsReport::default()),
        Event::Mdns(MdnsReport {
            loopback: None,
            blocked: false,
            interfaces: vec![MdnsInterface {
                address: LOCAL_IP,
                prefix: 24,
                local_queries: 1,
                remote_queries: 2,
                own_responses: 3,
                peer_responses: 4,
            }],
            announcements: std::iter::once(None).chain(unusable).map(announcement).collect(),
            ignored: vec![
                ignored(None, UnusableReason::Malformed),
                ignored(Some(peer(2)), UnusableReason::DuplicateIdentity),
            ],
        }),
    ]
}

fn connection_events() -> Vec<Event> {
    let connected = |direction| Event::Node(NodeEvent::Connected { peer: peer(2), direction, address: tcp_address() });
    let mut events = vec![connected(Direction::In), connected(Direction::Out)];
    events.extend(Failure::samples().map(|failure| Event::Node(NodeEvent::Disconnected { peer: peer(2), failure })));
    events.push(Event::Node(NodeEvent::DialFailed { peer: peer(2), failure: Failure::Refused }));
    events
}

fn rpc(direction: Direction, kind: RpcKind, phase: Phase) -> Rpc {
    let query = (direction == Direction::Out).then_some(QUERY_ID);
    Rpc { direction, kind, phase, peer: peer(2), key: Some(key()), query, late: false, reply: None }
}

fn rpc_events() -> Vec<Event> {
    let asked = |after_dial| Phase::Asked { after_dial };
    let answered = |closer: Vec<PeerId>, unroutable| Phase::Answered { closer, unroutable };
    let mut rpcs = vec![
        rpc(Direction::Out, RpcKind::FindNode, Phase::Dialing),
        rpc(Direction::Out, RpcKind::FindNode, Phase::NotSent),
        rpc(Direction::Out, RpcKind::FindNode, asked(false)),
        rpc(Direction::Out, RpcKind::GetValue, asked(true)),
        rpc(Direction::Out, RpcKind::PutValue, answered(Vec::new(), 0)),
        rpc(Direction::Out, RpcKind::GetProviders, answered(vec![peer(3), peer(4)], 1)),
        Rpc { late: true, ..rpc(Direction::Out, RpcKind::AddProvider, Phase::Failed { failure: Failure::TimedOut }) },
        // A direct request belongs to no query.
        Rpc { query: None, ..rpc(Direction::Out, RpcKind::GetValue, asked(false)) },
        Rpc { key: None, ..rpc(Direction::In, RpcKind::PutValue, asked(false)) },
    ];
    let replies = [Reply::Value, Reply::Providers(2), Reply::Closer(20), Reply::Stored, Reply::Refused, Reply::Ignored];
    rpcs.extend(replies.map(|reply| Rpc { reply: Some(reply), ..rpc(Direction::In, RpcKind::GetValue, asked(false)) }));
    rpcs.into_iter().map(|rpc| Event::Node(NodeEvent::Rpc(rpc))).collect()
}

fn store_events() -> Vec<Event> {
    let mut events = vec![Event::Node(NodeEvent::RecordStored(Box::new(StoredRecord::new(key(), 2_000))))];
    events.extend(RecordOrigin::ALL.map(|origin| {
        Event::Node(NodeEvent::RecordStored(Box::new(StoredRecord {
            value: Some(b"hello".to_vec()),
            publisher: Some(peer(2)),
            expires_in: Some(LONG_DURATION),
            how: Some(origin),
            from: Some(peer(3)),
            ..StoredRecord::new(key(), 5)
        })))
    }));

    let provider = StoredProvider { key: key(), peer: peer(2), expires_in: None, how: None, from: None };
    let detailed_provider = StoredProvider {
        expires_in: Some(SHORT_DURATION),
        how: Some(RecordOrigin::Put),
        from: Some(peer(2)),
        ..provider.clone()
    };
    events.extend(
        [provider, detailed_provider].map(|provider| Event::Node(NodeEvent::ProviderAdded(Box::new(provider)))),
    );

    for reason in std::iter::once(None).chain(RemovalReason::ALL.map(Some)) {
        events.push(Event::Node(NodeEvent::RecordExpired { key: key(), why: reason }));
        events.push(Event::Node(NodeEvent::ProviderExpired { key: key(), peer: peer(2), why: reason }));
    }

    let request = |key, reply| Request { at: SHORT_DURATION, peer: peer(2), kind: RpcKind::GetProviders, key, reply };
    let recent_requests = [request(None, None), request(Some(Key::new(BINARY_DATA)), Some(Reply::Closer(3)))];
    events.extend([
        Event::Node(NodeEvent::RecordRefused { key: key(), from: peer(2), failure: Failure::StoreFull, call: None }),
        Event::Node(NodeEvent::ProviderRefused {
            key: key(),
            from: peer(2),
            failure: Failure::TooManyProviders,
            call: None,
        }),
        Event::Node(NodeEvent::Requests(Box::default())),
        Event::Node(NodeEvent::Requests(Box::new(Requests::from_parts(
            |direction, kind| kind as u64 + 10 * u64::from(direction == Direction::Out),
            recent_requests,
        )))),
    ]);
    events
}

fn direct_request_events() -> Vec<Event> {
    let refused = || Some(Failure::Refused);
    let pinged = PingReport { failure: refused(), ..PingReport::default() };
    let table = RemoteTable::failed(peer(2), SHORT_DURATION, Failure::TimedOut);
    let entry = |index, addresses| RemoteEntry { peer: peer(index), addresses };
    vec![
        Event::Pinged(Box::new(pinged)),
        Event::Pinged(Box::new(PingReport {
            peer: Some(peer(2)),
            connect: Some(SHORT_DURATION),
            identify: Some(LONG_DURATION),
            round_trips: vec![SHORT_DURATION, Duration::ZERO],
            ..PingReport::default()
        })),
        Event::KeyReport(Box::new(KeyReport {
            unanswered: vec![RpcKind::GetValue, RpcKind::GetProviders],
            failure: refused(),
            ..KeyReport::new(peer(2), key())
        })),
        Event::KeyReport(Box::new(KeyReport {
            elapsed: SHORT_DURATION,
            value: Some(BINARY_DATA.to_vec()),
            expires_in: Some(LONG_DURATION),
            providers: vec![peer(3)],
            closer: vec![peer(4)],
            ..KeyReport::new(peer(2), key())
        })),
        Event::TrueTable { peer: peer(2), entries: vec![peer(3)] },
        Event::RemoteTable(Arc::new(table.clone())),
        Event::RemoteTable(Arc::new(RemoteTable {
            buckets: vec![RemoteBucket { cpl: 3, entries: vec![entry(3, vec![tcp_address()]), entry(4, Vec::new())] }],
            requests: 9,
            is_exact: true,
            contradictions: 1,
            failure: None,
            ..table
        })),
    ]
}

fn crawl_events() -> Vec<Event> {
    let counts = CrawlCounts { discovered: 9, reachable: 4, unreachable: 3, in_flight: 2, requests: 40 };
    let finished = |end| Event::CrawlFinished(CrawlSummary { counts, answered: 3, elapsed: SHORT_DURATION, end });
    let mut events = vec![
        Event::CrawlStarted(CrawlPlan::default()),
        Event::CrawlStarted(CrawlPlan { read_tables: true, parallel: 8, limit: 100 }),
        Event::Crawling(counts),
        Event::Crawled(Box::new(VisitedPeer {
            peer: peer(2),
            address: None,
            is_reachable: false,
            agent: None,
            protocols: Vec::new(),
            table: None,
            failure: Some(Failure::Refused),
        })),
        Event::Crawled(Box::new(VisitedPeer {
            peer: peer(2),
            address: Some(tcp_address()),
            is_reachable: true,
            agent: Some("kubo/0.32.1".to_owned()),
            protocols: vec!["/ipfs/kad/1.0.0".to_owned()],
            table: Some(vec![peer(3)]),
            failure: None,
        })),
    ];
    events.extend(CrawlEnd::ALL.map(finished));
    events
}

fn demo_events() -> Vec<Event> {
    let name = || "n7".to_owned();
    let truth = GroundTruth { closest: vec![peer(2)], holders: vec![peer(3)], ..GroundTruth::default() };
    vec![
        Event::NodeSelected { name: name(), peer: peer(2), reason: None },
        Event::NodeSelected { name: name(), peer: peer(2), reason: Some("a holder of “color”".to_owned()) },
        Event::NodeStarted { name: name(), peer: peer(2), decimal: false },
        Event::NetworkStarted(StartedNodes { first: NodeIndex(10_000), peers: vec![peer(2), peer(3)] }.into()),
        Event::NodeStopped { name: name(), peer: peer(2) },
        Event::GuestJoined { peer: peer(2), address: tcp_address() },
        Event::GuestLeft { peer: peer(2), failure: Failure::Closed },
        Event::Truth { query: QUERY_ID, truth: truth.clone() },
        Event::Truth {
            query: QUERY_ID,
            truth: GroundTruth { guests: vec![peer(4)], late_joiners: vec![peer(5)], ..truth.clone() },
        },
        Event::Truth {
            query: QUERY_ID,
            truth: GroundTruth {
                provider_holders: Some(vec![peer(3)]),
                publishers: vec![name(), name()],
                is_lost: true,
                ..truth.clone()
            },
        },
        Event::Truth {
            query: QUERY_ID,
            truth: GroundTruth { replaced: Some((name(), name())), stopped: vec![peer(3)], ..truth },
        },
    ]
}

fn routing_table_events() -> Vec<(Event, Derived)> {
    let entry = |index, connected| Entry { peer: peer(index), connected };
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

fn query_events() -> Vec<(Event, Derived)> {
    let started = |kind, cause, known| {
        Event::Node(NodeEvent::QueryStarted {
            query: QUERY_ID,
            kind,
            key: key(),
            cause,
            known: Some(known),
            wanted: None,
        })
    };
    let mut events: Vec<_> =
        Kind::ALL.map(|kind| (started(kind, Cause::Command(1), vec![peer(2)]), Derived::Nothing)).into();
    let found =
        |peer, value: &[u8]| Event::Node(NodeEvent::RecordFound { query: QUERY_ID, peer, value: value.to_vec() });
    let finished =
        |outcome| Event::Node(NodeEvent::QueryFinished { query: QUERY_ID, asked: 3, answered: 2, failed: 1, outcome });
    let full_outcome = Outcome {
        timed_out: true,
        closest: vec![peer(2)],
        unseen: true,
        unconfirmed: vec![peer(3)],
        is_unused: true,
        is_withdrawn: false,
    };
    let unresponsive = PeerCopy::failed(peer(3), Failure::Idle(Duration::from_secs(10)));

    let copies = CopyReport::new(RecordKind::Value, Vec::new(), false);
    let provider_copies = CopyReport {
        chosen: None,
        kind: RecordKind::Provider,
        closest: vec![
            PeerCopy {
                has_record: true,
                value: Some(b"hello".to_vec()),
                expires_in: Some(SHORT_DURATION),
                providers: vec![peer(5)],
                more_providers: 2,
                ..PeerCopy::empty(peer(2))
            },
            unresponsive,
        ],
        is_stored_locally: true,
        providers: vec![(peer(5), None), (peer(6), Some(Failure::Refused))],
        checks: Vec::new(),
        needs_reachable: false,
    };
    let minimal_derived = derived_query(false, OutcomeCode::Ok);
    let full_derived = derived_query(true, OutcomeCode::QuorumMissed);
    events.extend([
        (started(Kind::Bootstrap, Cause::Automatic, Vec::new()), Derived::Nothing),
        (found(None, b"hello"), Derived::Nothing),
        (found(Some(peer(2)), &BINARY_DATA), Derived::Nothing),
        (Event::Node(NodeEvent::ProviderFound { query: QUERY_ID, peer: peer(2) }), Derived::Nothing),
        (finished(Outcome::default()), Derived::Nothing),
        (finished(Outcome::default()), minimal_derived),
        (finished(full_outcome), full_derived.clone()),
        (finished(Outcome { is_withdrawn: true, ..Outcome::default() }), Derived::Nothing),
        (Event::ReadBack { query: QUERY_ID, holders: 17 }, full_derived.clone()),
        (Event::StoreChecked { query: QUERY_ID, checks: Vec::new() }, Derived::Nothing),
        (
            Event::StoreChecked { query: QUERY_ID, checks: (2..).map(peer).zip(StoreCheck::ALL).collect() },
            full_derived.clone(),
        ),
        (Event::Copies { query: QUERY_ID, key: key(), copies: Box::new(copies) }, Derived::Nothing),
        (Event::Copies { query: QUERY_ID, key: key(), copies: Box::new(provider_copies) }, full_derived),
    ]);
    events
}

/// Returns the derived data of a finished query. The optional fields are set only if `is_full`.
fn derived_query(is_full: bool, outcome: OutcomeCode) -> Derived {
    let optional_peers = |peer| if is_full { vec![peer] } else { Vec::new() };
    Derived::Query(Box::new(FinishedQuery {
        kind: Kind::Get,
        key: key(),
        outcome,
        verdict: "get greeting: hello".to_owned(),
        rounds: 3,
        duration: SHORT_DURATION,
        stored: optional_peers(peer(2)),
        values: if is_full { vec![b"hello".to_vec(), BINARY_DATA.to_vec()] } else { Vec::new() },
        providers: optional_peers(peer(3)),
        more_providers: if is_full { 4 } else { 0 },
        without_address: if is_full { 5 } else { 0 },
    }))
}

/// Returns the result of the command that ends with a sample, if any does. Of two equal steps, the second ends one.
pub(super) fn result_after(event: &Event, derived: &Derived, previous: Option<&Event>) -> Option<CommandResult> {
    match (event, derived) {
        (_, Derived::Query(summary)) if summary.outcome != OutcomeCode::Ok => Some(CommandResult {
            command_id: CommandId(1),
            answer: CommandReply::new(summary.outcome, summary.verdict.as_str()),
            query: Some(QUERY_ID),
            step: None,
        }),
        (Event::Stepped { step, .. }, _) if previous == Some(event) => Some(CommandResult {
            command_id: CommandId(3),
            answer: CommandReply::ok("step 2"),
            query: None,
            step: Some(*step),
        }),
        _ => None,
    }
}

/// Returns the events for commands, and for pausing and stepping queries.
fn command_events() -> Vec<(Event, Derived)> {
    let finished = |answer| Event::CommandFinished { command_id: CommandId(1), answer };
    let finished_with_code = |code| finished(CommandReply::new(code, "done"));
    let stepped = || Event::Stepped { step: 2, queried_peers: vec![peer(2)] };
    let mut events = vec![Event::Command { command_id: CommandId(1), line: "get greeting".to_owned() }];
    events.extend(OutcomeCode::ALL.map(finished_with_code));
    events.extend([finished(refused_result()), Event::Paused, Event::Resumed, stepped(), stepped()]);
    without_derived(events).collect()
}

fn copy_changes() -> impl Iterator<Item = Event> {
    use crate::event::{ChangedCopy, CopyCause, CopyChanges, CopyEffect, RecordKind};

    CopyCause::ALL.into_iter().zip(CopyEffect::ALL.into_iter().cycle()).map(|(cause, effect)| {
        let is_full = cause == CopyCause::Republish;
        let copy = ChangedCopy {
            peer: peer(2),
            provider: is_full.then(|| peer(3)),
            effect,
            is_publisher: is_full,
            expires_in: is_full.then_some(SHORT_DURATION),
            fingerprint: is_full.then_some(7),
            preview: is_full.then(|| "blue".to_owned()),
        };
        let kind = if is_full { RecordKind::Provider } else { RecordKind::Value };
        let (from, round) = is_full.then(|| (peer(3), 1)).unzip();
        Event::CopiesChanged(Box::new(CopyChanges { key: key(), kind, cause, from, round, copies: vec![copy] }))
    })
}
