//! What the screens say about a value whose copies on other nodes have expired.

use kadscope_engine::{
    dht::{RecordOrigin, StoredRecord},
    event::{CopyReport, NodeIndex, PeerCopy, RecordKind},
};

use super::*;

const EXPIRY_NOTE: &str = "all 4 copies expired 2 s ago";

/// Returns a demo network in which n0 stored a value on four nodes 22 seconds ago, with a TTL of 20 seconds.
/// It checked the copies after 10 seconds.
fn expired_value(pane: Pane) -> World {
    let mut world = demo_network(60);
    let session = world.state.session.clone();
    let record_ttl = Duration::from_secs(20);
    let republish = Duration::from_secs(3_600);
    world.apply(0.3, NodeEvent::Session(SessionInfo { k: 4, record_ttl, republish, ..session }));
    let key = Key::new("greeting");
    let value = Some(b"hello".to_vec());
    let how = Some(RecordOrigin::Typed);
    let own = StoredRecord { value, publisher: Some(id(0)), how, ..StoredRecord::new(key.clone(), 5) };
    world.start_query(68.0, 1, Kind::Put, "greeting");
    world.apply(68.0, NodeEvent::RecordStored(Box::new(own)));
    world.demo.set_holder(NodeIndex::FIRST, RecordKind::Value, &key, true);
    let closest = world.demo.closest(&key.position(), 4, Some(&id(0)));
    let closest: Vec<PeerId> = closest.into_iter().map(|number| world.demo.nodes[number].peer).collect();
    for phase in [ASKED, answered(vec![])] {
        for peer in &closest {
            world.send(68.1, 1, RpcKind::PutValue, *peer, phase.clone());
        }
    }
    world.finish_query(68.2, 1, 8, 0);
    world.start_query(78.0, 2, Kind::Copies, "greeting");
    world.finish_query(78.0, 2, 4, 0);
    let held = |peer: &PeerId| {
        let value = Some(b"hello".to_vec());
        let expires_in = Some(Duration::from_secs(9));
        PeerCopy { has_record: true, value, expires_in, ..PeerCopy::empty(*peer) }
    };
    let closest = closest.iter().map(held).collect();
    let copies = Box::new(CopyReport::new(RecordKind::Value, closest, true));
    for index in world.demo.closest(&key.position(), 4, Some(&id(0))) {
        world.demo.set_holder(index, RecordKind::Value, &key, false);
    }
    world.apply(78.1, Event::Copies { query: QueryId(2), key, copies });
    world.with_pane(pane)
}

#[test]
fn expired_copies_are_shown_wherever_value_is() {
    let page = Page::Copies { key: Key::new("greeting"), kind: RecordKind::Value };
    let record = expired_value(Pane::Records).state.records.iter().next().expect("the value should be stored").0;
    let worlds = vec![
        expired_value(Pane::Nodes),
        expired_value(Pane::Records),
        expired_value(Pane::Records).with_page(Page::Record(record)),
        expired_value(Pane::Nodes).with_page(page),
    ];
    for mut world in worlds {
        for (width, height) in [(160, 48), (80, 24)] {
            world.now = timestamp(80.0);
            assert_hides(&world.screen(width, height), "expired");
            world.now = timestamp(90.0);
            assert_shows(&world.screen(width, height), EXPIRY_NOTE);
        }
    }
}

/// Another node may have stored the value again after this node's copies expired.
#[test]
fn network_trusts_true_holders_more_than_ttl() {
    let mut world = expired_value(Pane::Nodes);
    let key = Key::new("greeting");
    for index in world.demo.closest(&key.position(), 4, Some(&id(0))) {
        world.demo.set_holder(index, RecordKind::Value, &key, true);
    }
    let screen = world.screen(160, 48);
    assert_shows(&screen, "held by you and 4 others");
    assert_hides(&screen, "expired");
}
