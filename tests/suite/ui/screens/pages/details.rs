//! The explanations of a selected peer, bucket or record, the overlay, and the keys that all lists share.

use crossterm::event::KeyCode;
use kadscope::{keymap, ui::action::Effect};
use kadscope_engine::{
    command::ChangeFilter,
    dht::{
        ChangeCause, RecordOrigin, StoredRecord,
        newest::{ChosenValue, Criterion},
    },
};

use super::{panes::demo_network_with_k, *};

const SIZE: Size = (120, 36);

pub(crate) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("detail-peer", with_pending_peer(4).0.after(Action::ShowView(View::Pane(Pane::Peers)))),
        ("detail-bucket", with_countdown(4).after(Action::ShowView(View::Pane(Pane::Buckets)))),
        ("detail-bucket-large", with_countdown(20).after(Action::ShowView(View::Pane(Pane::Buckets)))),
        ("detail-record-replaced", with_replaced_values(1).after(Action::ShowView(View::Pane(Pane::Records)))),
        ("overlay-lookup", busy().after(Action::Explain)),
        ("overlay-table", with_countdown(4).after(Action::ShowView(View::Pane(Pane::Buckets))).after(Action::Explain)),
        ("overlay-requests", busy().after(Action::ShowView(View::Pane(Pane::Requests))).after(Action::Explain)),
    ]
}

fn screen(world: &World) -> String {
    world.screen(SIZE.0, SIZE.1)
}

/// Returns the text of a pane as one line, so that wrapped sentences can be found.
fn prose(world: &World, pane: Pane) -> String {
    let text = world.draw(SIZE.0, SIZE.1, &Theme::color()).pane_text(pane);
    text.split(|c: char| c.is_whitespace() || c == '│').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

fn press_all(mut world: World, keys: &[KeyCode]) -> World {
    for key in keys {
        world.press(*key);
    }
    world
}

fn change(world: &mut World, seconds: f64, peer: PeerId, change: Change, cause: Option<ChangeCause>) {
    let cpl = world.cpl(&peer);
    world.apply(seconds, NodeEvent::RoutingChanged(Box::new(RoutingChange { peer, cpl, change, cause })));
}

/// Returns the peers that belong in bucket 0, but are not in it.
fn outsiders(world: &World) -> Vec<PeerId> {
    let is_outside = |peer: &PeerId| world.cpl(peer) == 0 && world.state.buckets.bucket_containing(peer).is_none();
    (1..100).map(id).filter(is_outside).collect()
}

fn oldest(world: &World) -> PeerId {
    world.state.buckets.get(0).expect("bucket 0 should have peers").entries[0].peer
}

/// Returns a node whose bucket 0 has a pending peer without a deadline, as in an old recording, and that peer.
fn with_pending_peer(k: usize) -> (World, PeerId) {
    let mut world = demo_network_with_k(100, k);
    let outsiders = outsiders(&world);
    let oldest = oldest(&world);
    change(&mut world, 86.0, outsiders[0], Change::Pending, Some(ChangeCause::Probe(oldest)));
    change(&mut world, 87.0, outsiders[1], Change::Full, Some(ChangeCause::AnotherWaits));
    (world, outsiders[0])
}

fn with_countdown(k: usize) -> World {
    let (mut world, peer) = with_pending_peer(k);
    world.apply(86.0, Event::EvictionScheduled { peer, due_in: Duration::from_secs(10) });
    world
}

fn store(world: &mut World, seconds: f64, key: &str, value: &str, sender: Option<PeerId>) {
    let publisher = Some(sender.unwrap_or(id(0)));
    let record = StoredRecord {
        value: Some(value.into()),
        publisher,
        from: sender,
        how: Some(RecordOrigin::from_sender(sender.as_ref(), publisher.as_ref())),
        ..StoredRecord::new(Key::new(key), value.len())
    };
    world.apply(seconds, NodeEvent::RecordStored(Box::new(record)));
}

fn with_replaced_values(count: u16) -> World {
    let mut world = demo_network(30);
    for number in 0..count {
        store(&mut world, 70.0, &format!("key{number}"), "mine", None);
        store(&mut world, 78.0, &format!("key{number}"), "ours", Some(id(3)));
    }
    world
}

fn replacement_notices(world: &World) -> usize {
    world.state.notices.newest_first().filter(|notice| notice.kind.text().contains("no longer republishes")).count()
}

#[test]
fn selected_peer_says_why_it_is_not_in_the_table() {
    let (mut world, pending) = with_pending_peer(4);
    let outsiders = outsiders(&world);
    let oldest = oldest(&world);
    change(&mut world, 88.0, outsiders[2], Change::Full, Some(ChangeCause::Answered(oldest)));

    for (peer, reason) in [
        (pending, "It is pending for bucket #0"),
        (outsiders[1], "another peer was already waiting for a slot."),
        (outsiders[2], "still responded (inferred)."),
        (oldest, "In your routing table, in bucket #0."),
    ] {
        let selected = world.clone().with_selection(Pane::Peers, Row::Peer(peer));
        assert_shows(&prose(&selected, Pane::Queries), reason);
    }
}

#[test]
fn reason_is_not_known_once_the_change_is_discarded() {
    let (mut world, _) = with_pending_peer(4);
    let outsiders = outsiders(&world);
    for _ in 0..1_000 {
        change(&mut world, 88.0, outsiders[2], Change::Full, None);
    }
    let world = world.with_selection(Pane::Peers, Row::Peer(outsiders[1]));
    assert_shows(&prose(&world, Pane::Queries), "The reason is not known, because the change is no longer retained.");
}

#[test]
fn running_queries_stay_visible_above_a_detail() {
    let mut world = demo_network(30);
    world.start_query(80.0, 1, Kind::Get, "slow");
    world.start_query(81.0, 2, Kind::Get, "quick");
    world.finish_query(82.0, 2, 0, 0);

    let text = prose(&press_all(world, &[KeyCode::F(2)]), Pane::Queries);
    assert_shows(&text, "get slow");
    assert_shows(&text, "Recent traffic");
}

#[test]
fn extra_enter_on_peer_page_runs_no_action() {
    let mut world = press_all(demo_network(30), &[KeyCode::F(2), KeyCode::Enter]);
    assert!(matches!(world.ui.top_page(), Some(Page::Peer(_))), "{:?}", world.ui.top_page());
    assert_shows(screen(&world).lines().nth(2).unwrap_or_default(), "In your routing table");
    assert_eq!(world.press(KeyCode::Enter), None);
}

#[test]
fn bucket_counts_down_at_any_size() {
    for k in [1, 2, 4, 7, 12, 20] {
        let world = press_all(with_countdown(k), &[KeyCode::F(3)]);
        let sentence = format!("{} is evicted in 6 s unless it reconnects", world.name(&oldest(&world)));
        for (width, height) in [(80, 24), SIZE, (160, 48)] {
            assert_shows(&world.screen(width, height), &sentence);
        }
    }
}

#[test]
fn bucket_is_drawn_whatever_k_a_recording_claims() {
    let mut world = with_countdown(4);
    world.state.session.k = 1 << 40;
    assert_shows(&screen(&press_all(world, &[KeyCode::F(3)])), "is evicted in 6 s");
}

#[test]
fn bucket_without_a_deadline_has_no_countdown() {
    let world = press_all(with_pending_peer(4).0.in_replay(), &[KeyCode::F(3)]);
    assert_shows(&screen(&world), "is evicted unless it reconnects");
}

#[test]
fn quiz_hides_the_details() {
    let mut world = with_replaced_values(1).in_replay();
    world.demo.caption.quiz = Some("holders".to_owned());
    for (key, detail) in [(2, "Recent traffic"), (3, "History"), (7, "Copies on other peers")] {
        assert_hides(&screen(&press_all(world.clone(), &[KeyCode::F(key)])), detail);
    }
}

#[test]
fn notices_about_replaced_values_are_limited() {
    let mut world = with_replaced_values(20);
    assert_eq!(replacement_notices(&world), 5);
    assert_shows(&screen(&world), "n3 replaced the value that this node published under key4");

    store(&mut world, 200.0, "later", "mine", None);
    store(&mut world, 201.0, "later", "ours", Some(id(3)));
    assert_eq!(replacement_notices(&world), 6);
}

#[test]
fn same_or_foreign_value_causes_no_notice() {
    let mut world = demo_network(30);
    store(&mut world, 70.0, "own", "same", None);
    store(&mut world, 71.0, "own", "same", Some(id(3)));
    store(&mut world, 72.0, "foreign", "one", Some(id(3)));
    store(&mut world, 73.0, "foreign", "two", Some(id(4)));
    assert_eq!(replacement_notices(&world), 0);
}

#[test]
fn copies_of_an_earlier_value_do_not_count() {
    let mut world = World::real(false);
    store(&mut world, 80.0, "color", "red", None);
    world.start_query(80.0, 1, Kind::Put, "color");
    world.send(80.0, 1, RpcKind::PutValue, id(1), ASKED);
    world.send(81.0, 1, RpcKind::PutValue, id(1), answered(Vec::new()));
    world.finish_query(81.0, 1, 1, 0);
    let mut world = press_all(world, &[KeyCode::F(7)]);
    assert_shows(&screen(&world), "acknowledged the value");

    store(&mut world, 82.0, "color", "blue", None);
    world.start_query(82.0, 2, Kind::Put, "color");
    assert_shows(&screen(&world), "not checked since an earlier value");
}

#[test]
fn value_of_three_kilobytes_is_read_with_four_keys() {
    let mut world = demo_network(30);
    store(&mut world, 70.0, "long", &format!("START{}END", "x".repeat(3_064)), None);
    let mut world = press_all(world, &[KeyCode::F(7), KeyCode::Enter]);
    assert_shows(&world.screen(80, 24), "START");

    world = press_all(world, &[KeyCode::PageDown; 3]);
    assert_shows(&world.screen(80, 24), "END");
}

#[test]
fn overlay_leaves_the_explained_pane_as_it_is() {
    for (key, pane) in [(2, Pane::Peers), (3, Pane::Buckets), (4, Pane::Queries)] {
        let closed = press_all(busy(), &[KeyCode::F(key)]);
        let open = press_all(closed.clone(), &[KeyCode::Char('?')]);
        assert_shows(&screen(&open), "Reading ");
        assert_eq!(prose(&open, pane), prose(&closed, pane));
        assert_eq!(screen(&press_all(open, &[KeyCode::Esc])), screen(&closed));
    }
}

#[test]
fn focusing_queries_selects_the_drawn_one_until_the_focus_leaves() {
    let world = busy();
    let drawn = world.ui.followed_query(&world.state).map(|query| query.id);
    let world = press_all(world, &[KeyCode::F(4)]);
    assert_eq!(world.ui.selected_query(), drawn);
    assert_eq!(press_all(world, &[KeyCode::Esc]).ui.selected_query(), None);
}

#[test]
fn escape_returns_to_where_the_user_came_from() {
    for key in [6, 7, 8].map(KeyCode::F) {
        assert_eq!(press_all(busy(), &[key, KeyCode::Esc]).ui.focus(), Focus::Prompt);

        let world = press_all(busy(), &[KeyCode::F(4), key, KeyCode::Esc]);
        assert_eq!((world.ui.focus(), world.ui.pane()), (Focus::Pane, Pane::Queries));
    }
}

#[test]
fn second_press_zooms_even_after_another_pane_was_zoomed() {
    let mut world = press_all(busy(), &[KeyCode::F(2), KeyCode::F(2)]);
    for is_zoomed in [false, true, false] {
        world.press(KeyCode::F(3));
        assert_eq!(world.ui.is_zoomed(), is_zoomed);
    }
}

#[test]
fn peers_are_sorted_by_name_in_both_directions() {
    let first_peer = |world: World| press_all(world, &[KeyCode::Home]).ui.selected_row(Pane::Peers);
    let by_name = press_all(demo_network(30), &[KeyCode::F(2), KeyCode::Char('>')]);
    assert_eq!(first_peer(by_name.clone()), Some(Row::Peer(id(1))));
    assert_eq!(first_peer(press_all(by_name, &[KeyCode::Char('<')])), Some(Row::Peer(id(29))));
}

#[test]
fn records_log_and_changes_are_filtered_and_reversed() {
    let mut world = with_replaced_values(3);
    for number in [11, 12, 21] {
        change(&mut world, 80.0, id(number), Change::Removed, None);
    }
    let lists = vec![
        (world.clone().after(Action::ShowView(View::Pane(Pane::Records))), "key", ["key2  ", "key1  "], None),
        (world.clone().after(Action::ShowView(View::Log)), "under", ["under key2", "under key1"], Some("listening on")),
        (
            world.with_page(Page::RoutingChanges(ChangeFilter::default())),
            "n1",
            ["n12 removed", "n11 removed"],
            Some("n21"),
        ),
    ];
    for (list, filter, [newer, older], hidden) in lists {
        let filtered =
            press_all(list, &[KeyCode::Char('/')]).after(Action::Paste(filter.to_owned())).after(Action::Submit);
        let text = screen(&filtered);
        assert!(text.find(newer).is_some() && text.find(newer) < text.find(older), "{text}");
        if let Some(hidden) = hidden {
            assert_hides(&text, hidden);
        }

        let text = screen(&press_all(filtered, &[KeyCode::Char('<')]));
        assert!(text.find(older).is_some() && text.find(older) < text.find(newer), "{text}");
    }
}

#[test]
fn wheel_scrolls_the_command_pane() {
    let mut world = with_replaced_values(5);
    assert_hides(&screen(&world), "under key0");
    for _ in 0..4 {
        world.perform(Action::Scroll(ClickTarget::CutNotice, -3));
    }
    assert_shows(&screen(&world), "under key0");
}

#[test]
fn footer_offers_no_list_keys_without_rows() {
    let world = press_all(demo_network(30), &[KeyCode::F(7)]);
    let keys: Vec<&str> =
        keymap::footer_hints(&world.ui, &world.state, &world.demo).iter().map(|hint| hint.key).collect();
    assert_eq!(keys, ["?", "F1", "Esc"]);
}

#[test]
fn second_copy_gives_the_full_address() {
    let mut world = demo_network(30).with_selection(Pane::Peers, Row::Peer(id(3)));
    assert_eq!(world.press(KeyCode::Char('=')), Some(Effect::Copy(id(3).to_base58())));
    let Some(Effect::Copy(address)) = world.press(KeyCode::Char('=')) else { panic!("nothing was copied") };
    assert!(address.starts_with("/memory/") && address.ends_with(&format!("/p2p/{}", id(3))), "{address}");
    assert_hides(&screen(&world), "copied");
}

#[test]
fn mentioned_peers_are_marked_and_listed_last() {
    let mut world = demo_network(30);
    let in_table = world.state.buckets.entry_count();
    world.start_query(80.0, 1, Kind::Get, "greeting");
    world.send(80.0, 1, RpcKind::GetValue, id(1), ASKED);
    world.send(80.1, 1, RpcKind::GetValue, id(1), answered((200..205).map(id).collect()));

    assert_shows(&screen(&world), &format!("Peers · {} · 5 connected", in_table + 5));
    assert_hides(&screen(&world), "mentioned");
    assert_shows(&world.clone().with_zoomed(Pane::Peers).screen(200, 55), "· mentioned");
    let last: BTreeSet<PeerId> = world.state.peers.iter().rev().take(5).map(|peer| peer.id).collect();
    assert_eq!(last, (200..205).map(id).collect());

    world.send(81.0, 1, RpcKind::GetValue, id(200), answered(Vec::new()));
    assert_eq!(world.state.peers.iter().filter(|peer| peer.is_only_mentioned()).count(), 4);
}

#[test]
fn query_page_starts_with_the_answer_and_draws_the_store_phase() {
    let mut world = demo_network(30);
    world.start_query(80.0, 1, Kind::Put, "greeting");
    world.send(80.0, 1, RpcKind::FindNode, id(1), ASKED);
    world.send(80.0, 1, RpcKind::FindNode, id(2), ASKED);
    world.send(80.5, 1, RpcKind::FindNode, id(2), Phase::Failed { failure: Failure::Refused });
    world.send(81.0, 1, RpcKind::FindNode, id(1), answered(Vec::new()));
    world.send(81.0, 1, RpcKind::PutValue, id(1), ASKED);
    world.send(83.0, 1, RpcKind::PutValue, id(1), answered(Vec::new()));
    world.finish_query(83.0, 1, 2, 1);

    let text = screen(&press_all(world, &[KeyCode::F(4), KeyCode::Enter]));
    let (answer, timeline) = text.split_once("@ you").expect("the page should have a timeline");
    assert_shows(line_with(answer, "│ time"), "2.0 s storing");
    assert_shows(line_with(answer, "│ failed"), "connection refused: n2");
    assert_shows(line_with(answer, "│ stored on"), "n1");
    assert_shows(line_with(timeline, "■ n1 "), "━═");
}

#[test]
fn newest_request_stays_selected_until_the_user_moves() {
    let receive = |world: &mut World| {
        world.receive(89.0, RpcKind::FindNode, id(1), Key::new("a"), None);
        world.perform(AppAction::SetRecording { is_recording: false });
    };
    let mut world = demo_network(30);
    receive(&mut world);
    world.press(KeyCode::F(8));
    receive(&mut world);
    assert_eq!(world.ui.selected_row(Pane::Requests), Some(Row::Request(2)));

    world.press(KeyCode::Down);
    receive(&mut world);
    assert_eq!(world.ui.selected_row(Pane::Requests), Some(Row::Request(1)));
}

#[test]
fn wheel_over_a_lookup_opens_the_page_with_all_of_its_rows() {
    let mut world = lookups::done().at_prompt();
    let query = world.ui.followed_query(&world.state).expect("the world should have a query").id;
    world.perform(Action::Scroll(ClickTarget::Lookup(query, None), -3));
    assert_eq!(world.ui.top_page(), None);
    world.perform(Action::Scroll(ClickTarget::Lookup(query, None), 3));
    assert_eq!(world.ui.top_page(), Some(&Page::Query(query)));
}

#[test]
fn record_says_which_value_a_get_chose() {
    for (criterion, label) in [(Criterion::Version, "Newest version"), (Criterion::Majority, "The majority chose")] {
        let mut world = World::real(false);
        store(&mut world, 1.0, "color", "red", Some(id(2)));
        world.start_query(2.0, 1, Kind::Get, "color");
        world.send(2.0, 1, RpcKind::GetValue, id(1), ASKED);
        world.send(2.1, 1, RpcKind::GetValue, id(1), answered(Vec::new()));
        world.apply(2.1, NodeEvent::RecordFound { query: QueryId(1), peer: Some(id(1)), value: b"blue".to_vec() });
        let chosen = ChosenValue { value: b"blue".to_vec(), criterion };
        world.apply(2.2, Event::ValueChosen { query: QueryId(1), chosen });
        world.finish_query(2.2, 1, 1, 0);

        assert_shows(
            &screen(&world.after(Action::ShowView(View::Pane(Pane::Records)))),
            &format!("{label}: blue (not the value held here)"),
        );
    }
}
