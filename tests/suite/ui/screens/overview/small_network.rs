//! The main screen on a LAN: the previews, names, and what other peers did.

use crossterm::event::KeyCode;
use kadscope::ui::action::Effect;
use kadscope_engine::{
    dht::{PROTOCOL, StoredRecord},
    event::Tone,
    testing::query_started_by,
};

use super::{
    simulation::{QUERY, Simulation},
    *,
};

fn identify(world: &mut World, seconds: f64, number: u16, protocols: &[&str]) {
    let agent = format!("kadscope/0.1.0 name=user{number}");
    let protocols = protocols.iter().map(ToString::to_string).collect();
    world.apply(seconds, NodeEvent::Identified { peer: id(number), agent, protocols, addresses: Vec::new() });
}

pub(crate) fn with_peers(count: u16) -> World {
    let mut world = World::real(true);
    world.apply(0.0, Event::Named { name: "alice".to_owned() });
    for number in 1..=count {
        let peer = id(number);
        let address = multiaddr(&format!("/ip4/10.0.0.{number}/tcp/4001"));
        world.join(10.0, peer, address, &format!("kadscope/0.1.0 name=user{number}"), &[PROTOCOL]);
    }
    world.fill_routing_table(10.0, (1..=count).map(|number| Entry { peer: id(number), connected: true }));

    let record =
        StoredRecord { value: Some("red".into()), publisher: Some(id(0)), ..StoredRecord::new(Key::new("color"), 3) };
    world.apply(20.0, NodeEvent::RecordStored(Box::new(record)));
    world
}

fn tall(world: &World) -> Frame {
    world.draw(160, 48, &Theme::color())
}

/// Returns the world with the list and the lookup in place of the chart.
fn browsed(world: &World) -> World {
    world.clone().with_pane(Pane::Queries)
}

#[test]
fn previews_stay_in_place_and_open_on_a_click() {
    let mut world = with_peers(3);
    let before = tall(&world);
    world.start_query(80.0, 1, Kind::Put, "color");
    world.send(80.0, 1, RpcKind::FindNode, id(1), ASKED);

    let after = tall(&world);
    for (pane, text) in [(Pane::Records, "red"), (Pane::Requests, "FIND_NODE")] {
        let area = after.pane_area(pane);
        assert_eq!(area, before.pane_area(pane));
        assert_shows(line_with(&after.pane_text(pane), "color"), text);

        let target = *after.drawn.click_target_at(area.x + 3, area.y + 2).expect("a preview is clickable");
        assert_eq!(tall(&world.clone().after(Action::Click(target))).pane_area(pane).width, 160);
    }
}

#[test]
fn previews_take_no_row_from_peers_or_from_a_script() {
    for count in 1..=30 {
        let frame = tall(&with_peers(count));
        let listed = frame.pane_text(Pane::Peers).matches("user").count();
        assert!(listed == usize::from(count) || !frame.text().contains("╭ F7"), "{}", frame.text());
    }
    let screen = tall(&with_peers(3).with_script(&["# A caption", "get a"])).text();
    assert_hides(&screen, "╭ F7");
    assert_hides(&screen, "╭ F8");
}

#[test]
fn result_names_its_peers_and_never_cuts_their_ids() {
    let mut world = with_peers(3);
    world.start_query(80.0, 1, Kind::Providers, "film");
    for (number, name) in [(1, "carol"), (2, "carol"), (3, "東京大学 図書館にある端末その一")] {
        let agent = format!("kadscope/0.1.0 name={name}");
        let protocols = vec![PROTOCOL.to_owned()];
        world.apply(80.0, NodeEvent::Identified { peer: id(number), agent, protocols, addresses: Vec::new() });
        world.send(80.0, 1, RpcKind::GetProviders, id(number), ASKED);
        world.send(80.0, 1, RpcKind::GetProviders, id(number), answered(Vec::new()));
    }
    world.apply(80.0, NodeEvent::ProviderFound { query: QueryId(1), peer: id(1) });
    world.finish_query(80.0, 1, 3, 0);

    let [first, second, third] = [1, 2, 3].map(|number| short_id(&id(number)));
    for (width, height) in [(80, 24), (120, 36)] {
        let lookup = browsed(&world).draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        assert_shows(&lookup, &format!("Provided by {first} (carol)"));
        assert_shows(&lookup, &format!("{second} (carol)"));
        assert_shows(&lookup, &format!("{third} (東"));
    }
    let printed = world.state.notices.last().expect("the query has a result").kind.message();
    assert_shows(&printed, &first);
    assert_hides(&printed, "carol");

    let map = tall(&world.after(Action::ShowView(View::Pane(Pane::Nodes)))).pane_text(Pane::Nodes);
    assert_shows(&map, &format!("{first} (carol)"));
}

#[test]
fn narrow_bucket_has_one_mark_per_peer() {
    let text = with_peers(12).draw(80, 30, &Theme::color()).pane_text(Pane::Buckets);
    let rows = text.lines().filter(|line| line.contains("/20"));
    assert_eq!(rows.map(|row| row.matches('●').count()).sum::<usize>(), 12, "{text}");
}

#[test]
fn clean_exit_is_one_handover_and_no_error() {
    let mut world = with_peers(1);
    for count in [100, 20] {
        world.apply(80.0, Event::ValuesExchanged { peer: id(1), direction: Direction::In, count });
    }
    identify(&mut world, 81.0, 1, &[]);
    world.apply(81.0, NodeEvent::Disconnected { peer: id(1), failure: Failure::ClosedThere });
    world.fill_routing_table(81.0, []);

    let frame = tall(&world);
    assert_shows(&tall(&browsed(&world)).text(), "← user1 handed over 120 values");
    assert_shows(line_with(&frame.text(), "120 values"), "you got them");
    assert_shows(&frame.text(), "← user1 left");
    assert_shows(&frame.pane_text(Pane::Buckets), "left.");
    assert_eq!(world.state.notices.last().map(|notice| notice.kind.tone()), Some(Tone::Success));

    let map = tall(&world.after(Action::ShowView(View::Pane(Pane::Nodes))));
    assert_shows(&map.text(), "× left");
    assert_eq!(map.leaf_mark("user1"), "×");
}

#[test]
fn requests_are_described_by_what_they_are() {
    let mut world = with_peers(1);
    world.receive(80.0, RpcKind::FindNode, id(1), Key::new(id(9).to_bytes()), Some(Reply::Closer(0)));
    world.receive(80.0, RpcKind::PutValue, id(1), Key::new("color"), Some(Reply::Ignored));
    world.report_arrival(80.0, id(1), "color", "blue", StoreOutcome::KeptOwn);

    let screen = tall(&world).text();
    assert_shows(&screen, "2 requests received");
    assert_shows(&screen, "user1 sent color = blue; you kept yours");
    assert_hides(&screen, "ignored");
    assert_eq!(world.state.requests.top_keys(Timestamp(0), 9), [(Key::new("color"), 1)]);
}

#[test]
fn drawn_query_is_marked_among_several() {
    let mut world = with_peers(7);
    for (number, key) in (1..).zip(["one", "two", "three"]) {
        world.start_query(89.0, number, Kind::Get, key);
    }
    let text = world.draw(80, 24, &Theme::color()).pane_text(Pane::Queries);
    assert_eq!(text.matches('›').count(), 1);
    assert_shows(line_with(&text, "›"), "get three");
    assert_shows(&text, "hash of “three”");
}

#[test]
fn name_completes_to_an_id_but_selects_no_peer() {
    let peer = short_id(&id(2));
    let mut world = with_peers(2).with_typed("ping User2");
    world.press(KeyCode::Tab);
    assert_shows(&world.screen(120, 36), &format!("> ping {peer}"));

    let world = with_peers(2).with_typed("ping user2").after(Action::Submit);
    assert_shows(&world.screen(120, 36), &format!("user2 is the name of {peer}. Any peer can claim a name"));
}

#[test]
fn id_starts_with_what_a_friend_can_type() {
    let mut world = World::new(SessionInfo { mdns: true, ..SessionInfo::new(id(0)) });
    for address in ["127.0.0.1/tcp/4001", "172.17.0.1/tcp/4001", "192.168.1.7/udp/4001/quic-v1", "192.168.1.7/tcp/4001"]
    {
        world.apply(0.0, NodeEvent::Listening { address: multiaddr(&format!("/ip4/{address}")) });
    }
    let mut world = world.with_typed("id").after(Action::Submit);

    let screen = world.screen(80, 24);
    let first_line = screen.lines().skip_while(|line| !line.contains(" id ")).nth(1);
    assert_shows(first_line.expect("the page has a title"), "dial 192.168.1.7:4001");
    assert_shows(&screen, &id(0).to_base58());
    let address = format!("/ip4/192.168.1.7/tcp/4001/p2p/{}", id(0));
    assert_eq!(world.press(KeyCode::Char('=')), Some(Effect::Copy(address)));
}

#[test]
fn unchecked_holder_is_not_drawn_as_having_stored_the_value() {
    let mut world = with_peers(2);
    world.start_query(80.0, 1, Kind::Put, "color");
    for kind in [RpcKind::FindNode, RpcKind::PutValue] {
        for phase in [ASKED, answered(Vec::new())] {
            world.send(80.0, 1, kind, id(1), phase.clone());
            world.send(80.0, 1, kind, id(2), phase);
        }
    }
    world.apply(80.0, Event::VersionsUnchecked { query: QueryId(1), peers: vec![id(2)] });
    world.finish_query(80.0, 1, 2, 0);

    assert_shows(line_with(&tall(&world).pane_text(Pane::Queries), "user2 did not confirm it"), "PUT_VALUE");
    assert_hides(&tall(&world).text(), "user2 stored it");
    let lookup = tall(&browsed(&world)).pane_text(Pane::Queries);
    assert_shows(line_with(&lookup, "stored it"), "user1");
    assert_shows(line_with(&lookup, "unconfirmed"), "user2");
    assert_shows(&lookup, "stored on 1 peer");
}

#[test]
fn tree_stands_below_the_lookup_and_stays_in_place() {
    let mut world = with_peers(3);
    world.start_query(80.0, 1, Kind::Get, "color");
    let divider_rows = |world: &World| -> Vec<usize> {
        let pane = browsed(world).draw(120, 36, &Theme::color()).pane_text(Pane::Queries);
        assert_shows(&pane, "┴");
        pane.lines().enumerate().filter(|(_, line)| line.starts_with('├')).map(|(row, _)| row).collect()
    };
    let running = divider_rows(&world);
    world.finish_query(81.0, 1, 0, 0);
    assert_eq!(running.len(), 2, "dividers separate the list, the lookup and the tree");
    assert_eq!(divider_rows(&world), running);
}

#[test]
fn records_stay_in_a_small_window() {
    for peer_count in [1, 2] {
        assert_shows(&with_peers(peer_count).draw(80, 24, &Theme::color()).pane_text(Pane::Records), "color");
    }
}

#[test]
fn put_to_a_peer_that_quits_does_not_read_like_a_success() {
    let mut simulation = Simulation::start(with_peers(1), Kind::Put, Key::new("foo"), 1);
    simulation.store(&[id(1)], None);
    simulation.world.apply(simulation.seconds, Event::VersionsUnchecked { query: QUERY, peers: vec![id(1)] });
    simulation.finish();
    identify(&mut simulation.world, simulation.seconds, 1, &[]);
    simulation.world.apply(simulation.seconds, NodeEvent::Disconnected { peer: id(1), failure: Failure::ClosedThere });

    assert_hides(&simulation.world.screen(200, 55), "stored it");
    let pane = browsed(&simulation.world).draw(200, 55, &Theme::color()).pane_text(Pane::Queries);
    assert_shows(line_with(&pane, "✗ put foo"), "no copy is confirmed");
    assert_shows(&pane, " user1 has left.");
    assert_hides(&pane, "no peer responded");
}

/// Lets mDNS find a server, which connects at once.
fn arrive(world: &mut World, seconds: f64, number: u16, protocol: &str) {
    let peer = id(number);
    let address = multiaddr("/ip4/10.0.0.9/tcp/4001");
    world.apply(seconds, NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: vec![address.clone()] });
    world.apply(seconds, NodeEvent::Connected { peer, direction: Direction::In, address });
    identify(world, seconds, number, &[protocol]);
}

fn apply_goodbye(world: &mut World, seconds: f64, number: u16) {
    identify(world, seconds, number, &[]);
    world.apply(seconds, NodeEvent::Disconnected { peer: id(number), failure: Failure::ClosedThere });
}

#[test]
fn visitors_share_one_line_of_the_log() {
    let mut world = with_peers(0);
    arrive(&mut world, 20.0, 2, PROTOCOL);
    for pair in 2..152 {
        let seconds = 30.0 + f64::from(pair) / 4.0;
        let visitors = [2 * pair, 2 * pair + 1];
        for number in visitors {
            arrive(&mut world, seconds, number, PROTOCOL);
        }
        for number in visitors {
            apply_goodbye(&mut world, seconds + 0.2, number);
        }
    }
    let log = tall(&world.with_page(Page::Notices)).text();
    assert_shows(&log, "295 more left");
    assert_eq!(log.matches("mDNS discovered").count(), 1, "{log}");
    assert_shows(line_with(&log, "mDNS discovered"), &short_id(&id(2)));
}

#[test]
fn tree_leaves_out_the_peers_of_other_dhts() {
    let mut world = with_peers(1);
    for number in 2..=4 {
        arrive(&mut world, 20.0, number, "/team-3/kad/1.0.0");
    }
    apply_goodbye(&mut world, 60.0, 4);
    assert_shows(&tall(&world).pane_text(Pane::Peers), "user2");
    assert_shows(&tall(&world.with_pane(Pane::Nodes)).text(), "Your routing table has the 1 known peer.");
}

#[test]
fn failed_bootstrap_has_a_row_until_one_succeeds() {
    let mut world = with_peers(1);
    let mut bootstrap = |number: u64, phase: Phase| {
        let responses = u32::from(matches!(phase, Phase::Answered { .. }));
        let key = Key::new(id(0).to_bytes());
        world.apply(80.0, query_started_by(Cause::Automatic, QueryId(number), Kind::Bootstrap, key, vec![id(1)]));
        world.send(80.0, number, RpcKind::FindNode, id(1), ASKED);
        world.send(80.0, number, RpcKind::FindNode, id(1), phase);
        world.finish_query(80.0, number, responses, 1 - responses);
        tall(&world).pane_text(Pane::Queries)
    };
    assert_shows(&bootstrap(1, Phase::Failed { failure: Failure::Closed }), "✗ bootstrap");
    assert_hides(&bootstrap(2, answered(Vec::new())), "bootstrap");
}
