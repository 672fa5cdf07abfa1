//! What stays readable while many peers come, go and send requests.

use crossterm::event::KeyCode;
use kadscope::ui::action::Effect;
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::{ChangeCause, PROTOCOL},
    event::{CommandId, CommandReply},
};

use super::{panes::identified, *};

const SIZES: [Size; 5] = [(80, 24), (147, 15), (120, 30), (160, 45), (200, 55)];
const LOSS: &str = " is unreachable: ";
const NAMES: [&str; 8] = ["uma", "bob", "Trent", "alice", "eve", "dave", "zoe", "carol"];

fn join(world: &mut World, seconds: f64, number: u16) {
    let name = NAMES[usize::from(number - 1) % NAMES.len()];
    let agent = kadscope_engine::dht::agent::with_name("kadscope/0.1.0", Some(name));
    world.join(seconds, id(number), multiaddr(&format!("/ip4/10.0.0.{number}/tcp/4001")), &agent, &[PROTOCOL]);
}

/// Returns a node that met eight named peers when it started.
fn class() -> World {
    let mut world = lonely();
    for number in 1..=8 {
        join(&mut world, 1.0, number);
    }
    world
}

fn add_result(world: &mut World, seconds: f64, text: &str) {
    let command_id = CommandId(1);
    world.apply(seconds, Event::Command { command_id, line: "ping bob".to_owned() });
    world.apply(seconds, Event::CommandFinished { command_id, answer: CommandReply::ok(text) });
}

fn change(world: &mut World, seconds: f64, number: u16, change: Change, cause: ChangeCause) {
    let change = RoutingChange { peer: id(number), cpl: world.cpl(&id(number)), change, cause: Some(cause) };
    world.apply(seconds, NodeEvent::RoutingChanged(Box::new(change)));
}

fn pane(world: &World, pane: Pane) -> String {
    world.draw(120, 30, &Theme::color()).pane_text(pane)
}

#[test]
fn departure_is_shown_beside_the_result_at_every_size() {
    for word_count in [1, 20] {
        let mut world = class();
        add_result(&mut world, 70.0, &format!("BEGIN {}END", "word ".repeat(word_count)));
        world.crash(71.0, id(1));
        world.crash(85.0, id(2));

        for (world, is_full_width) in [(world.clone(), false), (world.with_pane(Pane::Requests), true)] {
            for (width, height) in SIZES {
                let screen = world.screen(width, height);
                let has_one_line = is_full_width && height == 15;
                if !has_one_line {
                    assert_shows(&screen, "BEGIN");
                    assert_shows(&screen, "END");
                }
                assert_shows(line_with(&screen, LOSS), "bob");
                assert_hides(line_with(&screen, LOSS), "/ip4/");
                assert_eq!(screen.matches(LOSS).count(), 1, "{screen}");
            }
        }
    }
}

#[test]
fn line_about_peers_stands_among_the_results_in_time_order() {
    for (result_at, crash_at) in [(70.0, 80.0), (80.0, 70.0)] {
        let mut world = class();
        if crash_at < result_at {
            world.crash(crash_at, id(1));
        }
        add_result(&mut world, result_at, "pong");
        if crash_at > result_at {
            world.crash(crash_at, id(1));
        }
        let screen = world.screen(200, 55);
        assert_eq!(screen.rfind(LOSS) < screen.rfind("pong"), crash_at < result_at, "{screen}");
        for (width, height) in SIZES {
            let screen = world.clone().with_pane(Pane::Requests).screen(width, height);
            assert!(screen.contains(LOSS) || crash_at < result_at, "only an older line may leave:\n{screen}");
            assert_shows(&screen, "pong");
        }
    }
}

#[test]
fn line_about_peers_leaves_no_part_of_a_legend_on_the_border() {
    let mut world = class();
    add_result(&mut world, 70.0, "pong");
    world.crash(71.0, id(1));
    world.press(KeyCode::F(6));

    let screen = world.screen(147, 15);
    assert!(line_with(&screen, LOSS).trim_end_matches(['─', '╯']).ends_with("refused "), "{screen}");
}

#[test]
fn line_about_peers_has_the_newest_change_for_30_seconds() {
    let mut world = class().with_pane(Pane::Requests);
    world.crash(70.0, id(1));
    world.crash(71.0, id(2));
    assert_shows(&world.screen(80, 24), "✗ bob, uma are unreachable");

    join(&mut world, 80.0, 1);
    assert_shows(line_with(&world.screen(80, 24), " is back"), "uma");
    assert_hides(&world.screen(80, 24), "unreachable");

    join(&mut world, 85.0, 10);
    assert_shows(line_with(&world.screen(80, 24), " joined"), "bob");

    for number in 11..=13 {
        join(&mut world, 85.0, number);
    }
    assert_hides(line_with(&world.screen(147, 15), " joined"), " more");
    join(&mut world, 85.0, 14);
    assert_shows(&world.clone().at_prompt().screen(147, 15), " more joined");

    world.now = timestamp(116.0);
    assert_hides(&world.screen(80, 24), " joined");
    assert_shows(&world.with_page(Page::Notices).screen(160, 45), "lost 2 peers");
}

#[test]
fn stranger_that_a_lookup_met_is_lost_only_in_the_log() {
    let mut world = class();
    let address = multiaddr("/ip4/10.0.0.99/tcp/4001");
    world.apply(60.0, NodeEvent::Connected { peer: id(20), direction: Direction::Out, address });
    world.apply(60.0, identified(id(20), "kubo/0.40.1", &[PROTOCOL]));
    world.crash(85.0, id(20));
    assert_hides(&world.screen(120, 30), "became unreachable");
    assert_hides(&world.screen(120, 30), LOSS);
    assert_shows(&world.clone().with_page(Page::Notices).screen(120, 30), "✗ lost");

    world.crash(86.0, id(3));
    assert_shows(line_with(&pane(&world, Pane::Queries), "became unreachable"), "Trent");
}

#[test]
fn rows_from_peers_are_listed_newest_first_below_the_rate() {
    let mut world = class();
    join(&mut world, 85.0, 9);
    world.apply(86.0, Event::ValuesExchanged { peer: id(9), direction: Direction::Out, count: 4 });
    for index in 0..60 {
        world.receive(60.1 + f64::from(index) / 2.0, RpcKind::GetValue, id(2), Key::new("a"), Some(Reply::Value));
    }

    let queries = pane(&world, Pane::Queries);
    let rows: Vec<&str> = queries.lines().filter(|line| line.contains('←')).collect();
    assert_eq!(rows.len(), 3, "{queries}");
    assert_shows(rows[0], "2 requests/s");
    assert_shows(rows[1], "got 4 values");
    assert_shows(rows[2], "joined");
}

#[test]
fn news_about_peers_does_not_look_like_a_warning() {
    let mut world = class();
    join(&mut world, 89.0, 9);
    world.receive(89.0, RpcKind::GetValue, id(2), Key::new("a"), Some(Reply::Value));

    let frame = world.draw(120, 30, &Theme::color());
    for text in [") joined", "bob fetched", &short_id(&id(2))] {
        let cell = &frame.buffer[frame.find_all(text)[0]];
        assert_eq!((cell.fg, cell.modifier), (Color::Reset, ratatui::style::Modifier::BOLD), "{text}");
    }
    let arrows: Vec<Color> = frame.find_all("← ").into_iter().map(|at| frame.buffer[at].fg).collect();
    assert_eq!(arrows, [kadscope::view::Colors::TERMINAL.accent(); 3]);
}

#[test]
fn peers_that_are_turned_away_share_a_row_unless_they_are_searched_for() {
    let mut world = class();
    change(&mut world, 50.0, 1, Change::Removed, ChangeCause::Forgotten);
    for number in (20..58).cycle().take(1_200) {
        change(&mut world, 60.0, number, Change::Full, ChangeCause::AllConnected);
    }

    let page = world.clone().with_page(Page::RoutingChanges(ChangeFilter::default()));
    for screen in [page.screen(120, 30), world.clone().with_zoomed(Pane::Buckets).screen(120, 45)] {
        assert_shows(line_with(&screen, "turned away 38 peers"), "30 s ago");
        assert_shows(&screen, "removed by `forget`");
        assert_hides(&screen, "not added");
    }

    let mut sorted = page.clone();
    sorted.press(KeyCode::Char('>'));
    assert_shows(&sorted.screen(120, 30), "not added to bucket");
    assert_shows(&page.with_filter("not added").screen(120, 30), "not added to bucket");
    let about_one = Page::RoutingChanges(ChangeFilter { peer: Some(id(20)), period: None });
    assert_shows(&world.with_page(about_one).screen(120, 30), "not added to bucket");
}

#[test]
fn rankings_count_the_requests_in_the_graph() {
    let mut world = class().with_pane(Pane::Requests);
    for (seconds, sender, key, count) in [(10.0, 1, "stale", 300), (995.0, 2, "flood", 20)] {
        for _ in 0..count {
            world.receive(seconds, RpcKind::GetValue, id(sender), Key::new(key), Some(Reply::Value));
        }
    }
    world.now = timestamp(1_000.0);

    let screen = world.with_filter("nothing").screen(160, 45);
    let rankings = &screen[screen.find("Top senders").expect("the panel should be shown")..];
    assert_shows(rankings, "bob");
    assert_shows(rankings, "flood");
    assert_hides(rankings, "uma");
    assert_hides(rankings, "stale");
}

#[test]
fn zoomed_peers_say_since_when_they_are_known() {
    let screen = panes::mixed_lan().with_zoomed(Pane::Peers).screen(112, 30);
    let titles = line_with(&screen, "found by");
    assert_shows(titles, "since");
    assert_hides(titles, "TTL");
}

#[test]
fn peers_are_sorted_by_their_names() {
    let peers = pane(&class().with_zoomed(Pane::Peers).after(Action::SortByNextColumn), Pane::Peers);
    let mut shown = NAMES;
    shown.sort_by_key(|name| peers.find(name));
    assert_eq!(shown, ["alice", "bob", "carol", "dave", "eve", "Trent", "uma", "zoe"], "{peers}");
    assert_shows(&peers, "name▲");
}

#[test]
fn filter_finds_peers_by_the_words_in_their_rows() {
    let mut world = class().with_zoomed(Pane::Peers);
    world.apply(80.0, NodeEvent::PingFailed { peer: id(2) });
    let bucket = format!("#{} zoe", world.cpl(&id(7)));

    for (filter, found, missed) in
        [("silent", "bob", "uma"), ("connected", "uma", "bob"), ("mdns eve", "eve", "uma"), (&bucket, "zoe", "uma")]
    {
        let peers = pane(&world.clone().with_filter(filter), Pane::Peers);
        let (_, rows) = peers.split_once('\n').expect("the pane has a title");
        assert_shows(rows, found);
        assert_hides(rows, missed);
    }
}

#[test]
fn filter_finds_records_and_requests_by_the_words_in_their_rows() {
    let world = records::with_requests();
    for (list, filter, found, missed) in [
        (Pane::Records, "provided by", "provided by n12", "hello world"),
        (Pane::Records, "greeting world", "hello world", "provided by"),
        (Pane::Requests, "referral", "20 referrals", "stored"),
        (Pane::Requests, "no referrals", "no referrals", "20 referrals"),
        (Pane::Requests, "greeting provider", "2 providers", "referral"),
        (Pane::Requests, "provider g", "2 providers", "referral"),
        (Pane::Records, "vid", "vid", "provided by"),
    ] {
        let screen = world.clone().with_pane(list).with_filter(filter).screen(100, 24);
        assert_shows(&screen, found);
        assert_hides(&screen, missed);
    }
}

#[test]
fn selected_notice_is_copied() {
    let mut world = class();
    add_result(&mut world, 70.0, "pong from bob");
    let number = world.state.notices.last().expect("the result has a notice").number;

    let in_log = world.clone().with_page(Page::Notices).with_page_selection(Row::Notice(number));
    for mut world in [in_log, world.clone().with_page(Page::Notice(number))] {
        assert_eq!(world.perform(Action::Copy), Some(Effect::Copy("pong from bob".to_owned())));
    }

    assert_eq!(world.press(KeyCode::Char('=')), None);
    assert_shows(line_with(&world.screen(120, 30), "nothing selected"), "F5");
}

#[test]
fn id_page_copies_the_address_and_then_the_id() {
    let mut world = class().with_typed("id");
    world.perform(Action::Submit);
    assert!(matches!(world.ui.top_page(), Some(Page::Report { listing: Listing::Id, .. })));
    let address = format!("/ip4/192.168.1.7/tcp/40123/p2p/{}", id(0));
    assert_eq!(world.perform(Action::Copy), Some(Effect::Copy(address)));
    assert_eq!(world.perform(Action::Copy), Some(Effect::Copy(id(0).to_base58())));
}

#[test]
fn ipfs_server_suggests_only_what_works_and_can_be_typed() {
    let mut world = class();
    world.apply(1.0, Event::SignedValuesOnly);
    let stranger = kadscope_engine::dht::StoredRecord::new(Key::new(vec![0xfe; 45]), 3);
    assert_hides(&world.screen(120, 30), "put ");
    assert_hides(&world.clone().with_page(Page::Help { topic: None }).screen(120, 30), "put ");
    assert_hides(&world.clone().with_pane(Pane::Records).screen(120, 30), "put ");

    world.apply(80.0, NodeEvent::RecordStored(Box::new(stranger)));
    assert_shows(&pane(&world, Pane::Queries), "closest greeting");
}

#[test]
fn silent_peer_stays_silent_when_its_connection_breaks() {
    for failure in [Failure::TimedOut, Failure::Unreachable, Failure::ClosedThere] {
        let mut world = class();
        change(&mut world, 1.0, 1, Change::Inserted, ChangeCause::Announced);
        world.apply(70.0, NodeEvent::PingFailed { peer: id(1) });
        world.apply(75.0, NodeEvent::Disconnected { peer: id(1), failure });
        assert_shows(line_with(&pane(&world, Pane::Peers), "uma"), "∅");
    }
}

#[test]
fn full_bucket_says_that_peers_are_silent() {
    let mut world = World::new(SessionInfo { k: 2, ..SessionInfo::new(id(0)) });
    let far: Vec<u16> = (1..20).filter(|number| world.cpl(&id(*number)) == 0).take(2).collect();
    for number in &far {
        join(&mut world, 1.0, *number);
    }
    world.apply(80.0, NodeEvent::PingFailed { peer: id(far[0]) });

    let screen = world.with_selection(Pane::Buckets, Row::Bucket(0)).screen(160, 45);
    assert_shows(&screen, "Full, and 1 peer is silent.");
    assert_hides(&screen, "still respond");
}

#[test]
fn narrow_pile_does_not_call_connected_peers_disconnected() {
    let mut world = lonely();
    for number in 1..250 {
        join(&mut world, 1.0, number);
    }
    let screens = [80, 90, 100, 110, 120].map(|width| world.screen(width, 29)).join("\n");
    assert_shows(&screens, "20 kept");
    assert_hides(&screens, "20 ○");
}

#[test]
fn times_in_the_log_stay_apart_in_a_long_session() {
    let mut world = class();
    world.apply(0.0, Event::Clock { time: std::time::SystemTime::UNIX_EPOCH });
    add_result(&mut world, 1_000.0 * 3_600.0, "pong");
    world.now = timestamp(1_000.0 * 3_600.0);
    assert_shows(&world.with_page(Page::Notices).screen(120, 30), ":00  1000:00:00  ✓ pong");
}

#[test]
fn change_of_another_day_has_its_age_instead_of_a_time_of_day() {
    let mut world = class();
    world.apply(0.0, Event::Clock { time: std::time::SystemTime::UNIX_EPOCH });
    change(&mut world, 50.0, 1, Change::Removed, ChangeCause::Forgotten);
    world.now = timestamp(50.0 + 20.0 * 3_600.0);
    let screen = world.with_page(Page::RoutingChanges(ChangeFilter::default())).screen(120, 30);
    assert_shows(line_with(&screen, "removed by `forget`"), "20 h ago");
}
