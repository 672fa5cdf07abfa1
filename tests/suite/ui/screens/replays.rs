//! Worlds in a replay: a short session is recorded, read again, and shown at different times.

use std::{fs, path::Path};

use kadscope::ui::Source;
use kadscope_engine::{
    event::CommandId,
    recording::{
        Overview, Player,
        line::{Derived, Encoder},
    },
    replay::ReplayModel,
};

use super::*;
use crate::common::wait::wait_until;

/// The time of the last event in the session.
const END_SECONDS: f64 = 95.0;

/// Returns a session of 95 seconds: an idle network, a successful put, a get without result, a pause with a stepped lookup, and
/// a running lookup.
fn session() -> World {
    let mut world = lookups::done();
    let exchange = |world: &mut World, seconds, n, peer| {
        world.send(seconds, n, RpcKind::FindNode, id(peer), ASKED);
        let answer = answered(vec![id(peer + 20)]);
        world.send(seconds + 0.2, n, RpcKind::FindNode, id(peer), answer);
    };
    world.start_query(80.0, 2, Kind::Get, "nothing");
    for peer in 1..=3 {
        exchange(&mut world, 80.0, 2, peer);
    }
    world.finish_query(80.5, 2, 3, 0);
    world.apply(84.0, Event::Command { command_id: CommandId(3), line: "pause".to_owned() });
    world.apply(84.0, Event::Paused);
    world.start_query(85.0, 4, Kind::Closest, "greeting");
    for peer in 1..=3 {
        exchange(&mut world, 86.0, 4, peer);
    }
    world.apply(86.2, Event::Stepped { step: 1, queried_peers: vec![id(1), id(2), id(3)] });
    world.apply(90.0, Event::Resumed);
    world.finish_query(90.5, 4, 3, 0);
    world.start_query(94.0, 5, Kind::Providers, "漢字");
    exchange(&mut world, END_SECONDS - 0.2, 5, 4);
    world
}

fn write_recording(world: &World, to: &Path) {
    let mut file = Vec::new();
    let mut encoder = Encoder::default();
    let mut write = |at: Timestamp, event: &Event| {
        file.extend_from_slice(encoder.encode(at, event, &Derived::Nothing));
    };
    let ((start, session), others) = world.events.split_first().expect("the first event should describe the session");
    write(*start, session);
    for (number, node) in world.demo.nodes.enumerate() {
        write(*start, &Event::NodeStarted { name: format!("{number}"), peer: node.peer, decimal: false });
    }
    let mut others: Vec<_> = others.iter().filter(|(at, _)| *at <= timestamp(END_SECONDS)).collect();
    others.sort_by_key(|(at, _)| *at);
    for (at, event) in others {
        write(*at, event);
    }
    fs::write(to, file).expect("the recording should be writable");
}

/// Opens a recording, and waits until its background thread has read all of it.
fn open_player(path: &Path) -> Player<ReplayModel> {
    let player = Player::open(path, ReplayModel::default()).expect("the file should be a recording");
    wait_until(|| player.overview().is_complete, || "the overview is incomplete".to_owned());
    player
}

fn replay_at(seconds: f64) -> World {
    static SESSION: LazyLock<World> = LazyLock::new(session);

    let folder = tempfile::tempdir().expect("a temporary folder should be available");
    let path = folder.path().join("session.jsonl");
    write_recording(&SESSION, &path);
    let now = timestamp(seconds);
    let mut player = open_player(&path);
    player.seek_to_time(now);

    let Overview { event_count, start: begin, end, is_complete, marks, micros_per_mark, clocks } = player.overview();
    let replay = PlaybackState {
        now,
        begin,
        end,
        event_index: player.position().events,
        event_count,
        is_playing: true,
        is_lecture: false,
        source_name: None,
        is_live: false,
        link: None,
        speed_exponent: 0,
        is_fully_read: is_complete,
        marks: marks.into(),
        micros_per_mark,
        wall_clock_anchors: clocks,
    };
    World {
        unreported: None,
        state: player.state().state().expect("a node should be selected").clone(),
        demo: player.state().demo().clone(),
        ui: Ui::new(UiOptions { source: Source::Recording(replay), ..UiOptions::default() }),
        now,
        events: Vec::new(),
    }
}

fn stopped_at(seconds: f64) -> World {
    with_playback(replay_at(seconds), |playback| playback.is_playing = false)
}

fn with_playback(world: World, change: impl FnOnce(&mut PlaybackState)) -> World {
    let mut playback = world.ui.playback().expect("the world should show a recording").clone();
    change(&mut playback);
    world.after(AppAction::SetSource(playback.into()))
}

/// Returns a replay at double speed, before the first query.
fn playing() -> World {
    with_playback(replay_at(68.0), |playback| playback.speed_exponent = 1)
}

/// Returns a replay that has stopped during the put, whose page is open.
fn during_lookup() -> World {
    with_playback(stopped_at(70.03), |playback| playback.speed_exponent = -3).with_page(Page::Query(QueryId(1)))
}

/// Returns a moment at which the recorded queries were paused.
fn paused() -> World {
    stopped_at(88.0)
}

/// Returns the end of the replay, after typing a command that needs a network.
fn at_end() -> World {
    stopped_at(END_SECONDS).after(Action::Paste("get greeting".to_owned())).after(Action::Submit)
}

/// Returns a replay whose file has only been read in part.
fn still_reading() -> World {
    with_playback(replay_at(62.0), |playback| {
        playback.end = timestamp(82.0);
        playback.event_count = 2_000;
        playback.is_fully_read = false;
        let read = usize::try_from(82_000_000 / playback.micros_per_mark).expect("few marks");
        playback.marks = playback.marks[..read].to_vec().into();
    })
}

/// Returns the demo network as the recording describes it.
fn network() -> World {
    stopped_at(81.0).with_selection(Pane::Nodes, Row::Peer(id(3)))
}

pub(super) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("replay-playing", playing()),
        ("replay-lookup", during_lookup()),
        ("replay-paused", paused()),
        ("replay-end", at_end()),
        ("replay-reading", still_reading()),
        ("replay-network", network()),
    ]
}

#[test]
fn markup_of_a_caption_is_rendered_live_and_in_a_replay() {
    let caption = r"# *All* {k} run `get`, 2 \* 3 times. See [the paper](https://a.example).";
    let live = lookups::scored().with_script(&[caption, "#! slide"]);
    let mut recorded = lookups::scored();
    recorded.demo.caption = view::recorded_caption(&live.scene(&Theme::color()));

    for world in [live, recorded.in_replay()] {
        assert_shows(&world.screen(120, 40), "All 20 run get, 2 * 3 times. See the paper (https://a.example).");
        let buffer = world.draw(120, 40, &Theme::color()).buffer;
        let italic = buffer.content.iter().filter(|cell| cell.modifier.contains(ratatui::style::Modifier::ITALIC));
        assert_eq!(italic.map(Cell::symbol).collect::<String>(), "All");
    }
}

#[test]
fn replay_suggests_no_command_that_it_would_refuse() {
    let live = panes::lan(1..=3);
    for page in [Page::Peer(id(1)), Page::Records(id(1))] {
        let world = live.clone().with_page(page);
        assert_shows(&world.screen(120, 60), "ask");
        assert_hides(&world.in_replay().screen(120, 60), "ask");
    }
}

#[test]
fn diagnoses_survive_a_recording() {
    // Commit f7d985c8 recorded this, without the fields of `peer_not_reached`.
    let recorded = include_str!("../../../golden/ipv6-only.jsonl");
    let (start, _) = recorded.trim_end().rsplit_once('\n').expect("the last line is the warning");
    let with_notice = |code| format!("{start}\n{{\"t\":1,\"event\":\"notice\",\"code\":\"{code}\",\"text\":\"\"}}\n");

    for (lines, diagnosis) in [
        (recorded.to_owned(), "No peers found. This machine has only IPv6"),
        (with_notice("in_wsl"), "No peers found yet, and running in WSL"),
        (with_notice("maybe_isolated"), "No peers found: mDNS hears nobody"),
    ] {
        let file = tempfile::NamedTempFile::new().expect("failed to create a file");
        fs::write(&file, lines).expect("the file is writable");
        let mut player = Player::open(file.path(), ReplayModel::default()).expect("a recording");
        player.seek_to_end();
        let state = player.state().state().expect("a session").clone();
        assert_shows(&World { state, ..World::real(false) }.in_replay().screen(200, 55), diagnosis);
    }
}
