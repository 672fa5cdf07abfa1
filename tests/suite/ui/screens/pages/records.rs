//! Worlds with records, requests and routing table changes: none yet, many, and in a recording.

use std::time::Duration;

use kadscope::report::{self, SessionView};
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::{ChangeCause, MAX_SHOWN, RecordOrigin, RemovalReason, StoredProvider, StoredRecord},
    state::records::RecordId,
};

use kadscope_engine::event::Traffic;

use super::*;

/// Returns a record that a peer has published and sent.
fn received_record(key: &str, value: &str, sender: u16, ttl_seconds: u64) -> StoredRecord {
    let sender = Some(id(sender));
    StoredRecord {
        value: (value.len() <= MAX_SHOWN).then(|| value.into()),
        publisher: sender,
        from: sender,
        expires_in: Some(Duration::from_secs(ttl_seconds)),
        ..StoredRecord::new(Key::new(key), value.len())
    }
}

fn add_record(world: &mut World, seconds: f64, record: StoredRecord) {
    let how = Some(RecordOrigin::from_sender(record.from.as_ref(), record.publisher.as_ref()));
    world.apply(seconds, NodeEvent::RecordStored(Box::new(StoredRecord { how, ..record })));
}

fn add_provider(world: &mut World, seconds: f64, content: &str, provider: u16) {
    let key = Key::sha256_multihash(content);
    let peer = id(provider);
    let from = if provider == 0 { None } else { Some(peer) };
    let expires_in = from.map(|_| Duration::from_secs(120));
    let how = Some(RecordOrigin::from_sender(from.as_ref(), Some(&peer)));
    world.apply(seconds, NodeEvent::ProviderAdded(Box::new(StoredProvider { key, peer, expires_in, how, from })));
}

#[test]
fn provider_record_has_a_cid_whose_codec_is_unknown() {
    // This is the CID of an empty block, as `ipfs add --raw-leaves` prints it.
    const CID: &str = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku (codec unknown, shown as raw)";

    let mut world = World::real(false);
    add_provider(&mut world, 1.0, "", 5);
    let view = SessionView { state: &world.state, demo: &world.demo, now: timestamp(2.0), history_start: None };
    assert_shows(&report::list(&Listing::Records { node: None }, view).expect("the store is known"), CID);

    let (record, _) = world.state.records.iter().next().expect("the record is stored");
    assert_shows(&world.with_page(Page::Record(record)).screen(160, 48), CID);
}

/// Returns a node with records of its own and of other peers. One has expired, two were removed, and one was refused.
fn with_records() -> World {
    const LAMP_SETTINGS: &str = r#"{"on":true,"color":[255,200,80]}"#;

    let mut world = demo_network(30);
    let mut session = world.state.session.clone();
    session.record_ttl = Duration::from_secs(120);
    session.republish = Duration::from_secs(60);
    world.apply(0.3, NodeEvent::Session(session));

    let own = StoredRecord { from: None, expires_in: None, ..received_record("greeting", "hello world", 0, 0) };
    let replica = StoredRecord { publisher: Some(id(11)), ..received_record("漢字", "値", 9, 120) };
    let refresh = StoredRecord { publisher: Some(id(7)), ..received_record("/settings/lamp", LAMP_SETTINGS, 3, 40) };
    add_record(&mut world, 10.0, own);
    add_record(&mut world, 12.0, received_record("old", "news", 4, 60));
    add_record(&mut world, 20.0, received_record("/settings/lamp", LAMP_SETTINGS, 7, 75));
    add_record(&mut world, 21.0, replica);
    add_record(&mut world, 22.0, received_record("film", &"x".repeat(4_000), 3, 120));
    add_provider(&mut world, 30.0, "film", 0);
    add_provider(&mut world, 31.0, "film", 12);
    add_provider(&mut world, 32.0, "song", 5);
    add_record(&mut world, 60.0, received_record("short", "lived", 2, 20));
    add_record(&mut world, 89.5, refresh);

    let song = Key::sha256_multihash("song");
    world.apply(81.0, NodeEvent::RecordExpired { key: Key::new("short"), why: Some(RemovalReason::Expired) });
    world.apply(82.0, NodeEvent::ProviderExpired { key: song, peer: id(5), why: Some(RemovalReason::Removed) });
    world.apply(
        84.0,
        NodeEvent::RecordRefused { key: Key::new("big"), from: id(6), failure: Failure::StoreFull, call: None },
    );
    world
}

/// Returns a node that has sent and received requests for 50 seconds.
pub(crate) fn with_requests() -> World {
    let mut world = with_records();
    world.start_query(40.0, 1, Kind::Get, "greeting");
    for n in 1..60_u16 {
        let seconds = 40.0 + f64::from(n) * 0.8;
        let peer = id(1 + n * n % 17);
        let (kind, reply) = match n % 6 {
            0 => (RpcKind::GetValue, Reply::Value),
            1 => (RpcKind::PutValue, if n % 4 == 1 { Reply::Refused } else { Reply::Stored }),
            2 => (RpcKind::GetProviders, Reply::Providers(2)),
            3 => (RpcKind::AddProvider, Reply::Stored),
            _ => (RpcKind::FindNode, Reply::Closer(20)),
        };
        let key = if kind == RpcKind::FindNode { Key::new(id(n % 30).to_bytes()) } else { Key::new("greeting") };
        world.receive(seconds, kind, peer, key, Some(reply));

        let after_dial = n % 3 == 0;
        if after_dial {
            world.send(seconds - 0.03, 1, RpcKind::GetValue, peer, Phase::Dialing);
        }
        world.send(seconds, 1, RpcKind::GetValue, peer, Phase::Asked { after_dial });
        let answer = if n % 11 == 0 { Phase::Failed { failure: Failure::TimedOut } } else { answered(vec![id(3)]) };
        world.send(seconds + 0.01 + f64::from(n % 9) * 0.002, 1, RpcKind::GetValue, peer, answer);
    }
    world.finish_query(89.0, 1, 54, 5);
    sort_events(world)
}

/// Applies the events in order of time, as the activity charts need.
fn sort_events(mut world: World) -> World {
    world.events.sort_by_key(|(at, _)| *at);
    let (first, rest) = world.events.split_first().expect("there should be events");
    let Event::Node(NodeEvent::Session(session)) = &first.1 else { unreachable!("the first event is the session") };
    world.state = State::new(session.clone());
    for (at, event) in rest {
        world.state.apply(event, *at);
    }
    world
}

/// Returns a routing table with insertions, pending peers, evictions and removals.
fn with_changes() -> World {
    let mut world = demo_network(100);
    for (seconds, peer, change, cause) in [
        (40.0, 58, Change::Inserted, Some(ChangeCause::ItConnected)),
        (41.0, 59, Change::Inserted, Some(ChangeCause::WasDialed)),
        (50.0, 79, Change::Pending, Some(ChangeCause::Probe(id(3)))),
        (52.0, 80, Change::Full, Some(ChangeCause::AnotherWaits)),
        (60.0, 79, Change::Evicted(id(3)), Some(ChangeCause::NoAnswer)),
        (61.0, 81, Change::Pending, Some(ChangeCause::Probe(id(4)))),
        (62.0, 81, Change::Full, Some(ChangeCause::Answered(id(4)))),
        (70.0, 82, Change::Full, Some(ChangeCause::AllConnected)),
        (71.0, 12, Change::Removed, Some(ChangeCause::NoServer)),
        (72.0, 5, Change::Removed, Some(ChangeCause::Forgotten)),
        (73.0, 83, Change::Inserted, None),
    ] {
        let change = RoutingChange { peer: id(peer), cpl: peer % 3, change, cause };
        world.apply(seconds, NodeEvent::RoutingChanged(Box::new(change)));
    }
    world
}

/// Returns the page of another demo node, with the state that it reports.
fn other_node_page() -> World {
    let mut world = demo_network(30);
    let mut other = State::new(SessionInfo { up: Some(Duration::from_secs(85)), ..SessionInfo::new(id(3)) });
    for (at, event) in &with_requests().events {
        let at = *at;
        match event {
            Event::Node(NodeEvent::Session(session)) => {
                other.apply(&Event::Node(NodeEvent::Session(SessionInfo { peer: id(3), ..session.clone() })), at)
            }
            event => other.apply(event, at),
        };
    }
    world.demo.inspected_state = Some(Arc::new(other));
    world.with_page(Page::Peer(id(3)))
}

/// Returns the ID of the nth record in the list.
fn record_id(world: &World, nth: usize) -> RecordId {
    world.state.records.iter().nth(nth).expect("the list is long enough").0
}

pub(crate) fn worlds() -> Vec<NamedWorld> {
    let busy = with_records();
    let lamp = record_id(&busy, 4);
    let own = record_id(&busy, 6);
    vec![
        ("records-empty", demo_network(30).with_pane(Pane::Records)),
        ("records-busy", with_records().with_selection(Pane::Records, Row::Record(lamp))),
        ("records-filtered", with_records().with_pane(Pane::Records).with_filter("n7")),
        ("records-replay", with_records().with_pane(Pane::Records).in_replay()),
        ("record-lamp", with_records().with_page(Page::Record(lamp))),
        ("record-own", with_requests().with_page(Page::Record(own))),
        ("requests-empty", demo_network(30).with_pane(Pane::Requests)),
        ("requests-busy", with_requests().with_selection(Pane::Requests, Row::Request(50))),
        ("requests-replay", with_requests().with_pane(Pane::Requests).in_replay()),
        ("changes", with_changes().with_page(Page::RoutingChanges(ChangeFilter::default()))),
        (
            "changes-none",
            demo_network(30)
                .with_page(Page::RoutingChanges(ChangeFilter { period: Some(Duration::from_secs(300)), peer: None })),
        ),
        (
            "changes-short-history",
            with_changes()
                .with_page(Page::RoutingChanges(ChangeFilter { period: Some(Duration::from_secs(3_600)), peer: None })),
        ),
        ("changes-below", with_changes().with_selection(Pane::Buckets, Row::Bucket(1))),
        ("other-node", other_node_page()),
        ("other-node-records", other_node_page().with_page(Page::Records(id(3)))),
        ("glossary-records", with_records().with_page(Page::Glossary(Topic::Pane(Pane::Records)))),
        ("glossary-requests", with_requests().with_page(Page::Glossary(Topic::Pane(Pane::Requests)))),
    ]
}

#[test]
fn countdown_moves_every_five_seconds_until_last_minute() {
    let screen_at = |world: &World, seconds| World { now: timestamp(seconds), ..world.clone() }.screen(120, 40);

    let last_minute = with_records().with_pane(Pane::Records);
    assert_shows(&screen_at(&last_minute, 91.0), "0:51");
    assert_hides(&screen_at(&last_minute, 92.0), "0:51");

    let record = StoredRecord { expires_in: Some(Duration::from_secs(120)), ..StoredRecord::new(Key::new("a"), 1) };
    let mut earlier = demo_network(30).with_pane(Pane::Records);
    earlier.apply(70.0, NodeEvent::RecordStored(Box::new(record)));
    assert_shows(&screen_at(&earlier, 92.0), "1:40");
    assert_shows(&screen_at(&earlier, 95.0), "1:35");
}

#[test]
fn removed_and_refused_records_show_reasons_for_a_minute() {
    let mut world = with_records().with_pane(Pane::Records);
    let screen = world.screen(160, 48);
    assert_shows(&screen, "short was removed 5 s ago (expired)");
    assert_shows(&screen, "big from n6 was refused 5 s ago: the store is full");

    world.now = timestamp(150.0);
    let screen = world.screen(160, 48);
    assert_hides(&screen, "was removed");
    assert_hides(&screen, "refused");
}

#[test]
fn traffic_is_shown_at_every_size_and_its_rate_falls_to_zero() {
    let mut world = panes::lan(1..=3).with_pane(Pane::Requests);
    assert_hides(&world.screen(120, 30), "B/s");

    world.apply(20.0, Event::Traffic(Traffic { bytes_in: 1_183_000, bytes_out: 800_000 }));
    world.apply(88.0, Event::Traffic(Traffic { bytes_in: 1_200_000, bytes_out: 800_000 }));
    for (width, height) in [(80, 24), (147, 15), (120, 30), (160, 45), (200, 55)] {
        assert_shows(&world.screen(width, height), "▲ 1.2 MB in, 3.4 kB/s  ▼ 800 kB out, 0 B/s");
    }

    world.now = timestamp(95.0);
    assert_shows(&world.screen(120, 30), "▲ 1.2 MB in, 0 B/s");
}

#[test]
fn totals_in_a_snapshot_are_not_a_rate() {
    let mut world = panes::lan(1..=3).with_pane(Pane::Requests);
    let session = SessionInfo { up: Some(Duration::from_secs(88)), ..world.state.session.clone() };
    world.apply(88.0, NodeEvent::Session(session));
    world.apply(88.0, Event::Traffic(Traffic { bytes_in: 1_200_000, bytes_out: 800_000 }));
    assert_shows(&world.screen(120, 30), "▲ 1.2 MB in, 0 B/s");
}
