//! Worlds in a replay: a short session is recorded, read again, and shown at different times.

use std::{fs, io::Write as _, path::Path, thread::sleep};

use kadscope_engine::{
    recording::{
        Overview, Player,
        line::{Derived, Encoder},
    },
    session::{IS_RECORDING, Past, playback::Replay},
};

use super::*;
use kadscope::ui::status_message::StatusMessage;

/// Time of the last event in the session, in seconds.
const END: f64 = 95.0;

/// A session of 95 seconds: an idle network, a successful put, a get without result, a pause with a stepped lookup, and
/// a running lookup.
fn session() -> World {
    let mut world = lookups::done();
    let asked = |world: &mut World, seconds, n, peer| {
        message(world, seconds, n, RpcKind::FindNode, id(peer), Phase::Asked { after_dial: false });
        let answer = Phase::Answered { closer: vec![id(peer + 20)], unroutable: 0 };
        message(world, seconds + 0.2, n, RpcKind::FindNode, id(peer), answer);
    };
    start(&mut world, 80.0, 2, Kind::Get, "nothing");
    (1..=3).for_each(|peer| asked(&mut world, 80.0, 2, peer));
    finish(&mut world, 80.5, 2, [3, 3, 0]);
    world.hear(84.0, Event::Command { n: 3, line: "pause".to_owned() });
    world.hear(84.0, Event::Paused);
    start(&mut world, 85.0, 4, Kind::Closest, "greeting");
    (1..=3).for_each(|peer| asked(&mut world, 86.0, 4, peer));
    world.hear(86.2, Event::Stepped { step: 1, asks: vec![id(1), id(2), id(3)] });
    world.hear(90.0, Event::Resumed);
    finish(&mut world, 90.5, 4, [3, 3, 0]);
    start(&mut world, 94.0, 5, Kind::Providers, "漢字");
    asked(&mut world, END - 0.2, 5, 4);
    world
}

/// Writes a recording of a session.
fn record(world: &World, to: &Path) {
    let (mut file, mut encoder) = (Vec::new(), Encoder::default());
    let mut write = |at: Timestamp, event: &Event| {
        file.write_all(encoder.lines(at, event, &Derived::Nothing)).expect("memory takes all");
    };
    let (first, others) = world.heard.split_first().expect("a session begins");
    write(first.0, &first.1);
    for (number, node) in world.demo.nodes.iter().enumerate() {
        write(first.0, &Event::NodeStarted { name: format!("n{number}"), peer: node.peer });
    }
    let mut others: Vec<_> = others.iter().filter(|(at, _)| *at <= super::at(END)).collect();
    others.sort_by_key(|(at, _)| *at);
    for (at, event) in others {
        write(*at, event);
    }
    fs::write(to, file).expect("can be written");
}

/// Returns the replay at this time of the session.
fn replay_at(seconds: f64) -> World {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("session.jsonl");
    let session = session();
    record(&session, &path);
    let mut player = Player::open(&path, Past::default()).expect("is a recording");
    while !player.overview().is_whole {
        sleep(Duration::from_millis(1));
    }
    player.to_time(at(seconds));
    let state = player.past().state().expect("a node is selected").clone();
    let (demo, now, heard) = (player.past().demo().clone(), at(seconds), Vec::new());
    let Overview { events, begin, end, is_whole, marks, mark, clocks } = player.overview();
    let (event, playing, speed, marks) = (player.place().0, true, 0, marks.into());
    let is_live = false;
    let replay = Some(Replay {
        now,
        begin,
        end,
        event,
        events,
        playing,
        is_lecture: false,
        place: None,
        is_live,
        link: None,
        speed,
        is_whole,
        marks,
        mark,
        clocks,
    });
    World { state, demo, ui: Ui { focus: Focus::Pane, replay, ..Ui::default() }, now, heard }
}

fn stopped_at(seconds: f64) -> World {
    replay_at(seconds).with(|ui| change(ui, |replay| replay.playing = false))
}

fn change(ui: &mut Ui, change: impl FnOnce(&mut Replay)) {
    change(ui.replay.as_mut().expect("a recording is played"));
}

/// Playing at double speed before the first query; the marks are still ahead.
pub(super) fn playing() -> World {
    replay_at(68.0).with(|ui| change(ui, |replay| replay.speed = 1))
}

/// Stopped during the lookup of the put, whose page is open.
fn in_a_lookup() -> World {
    stopped_at(70.03).with(|ui| {
        ui.pages = vec![Page::Query(QueryId(1)).into()];
        change(ui, |replay| replay.speed = -3);
    })
}

/// Queries are paused at this time of the session.
fn paused() -> World {
    stopped_at(88.0)
}

/// At the end, after a command that needs a network.
fn at_the_end() -> World {
    stopped_at(END).with(|ui| {
        ui.focus = Focus::Prompt;
        ui.remark = Some(StatusMessage::bad(IS_RECORDING));
    })
}

/// Only half of the recording is read.
fn still_reading() -> World {
    replay_at(62.0).with(|ui| {
        change(ui, |replay| {
            (replay.end, replay.events, replay.is_whole) = (at(82.0), 2_000, false);
            let read = usize::try_from(82_000_000 / replay.mark).expect("few marks");
            replay.marks = replay.marks[..read].to_vec().into();
        });
    })
}

/// The demo network as known from the recording.
fn network() -> World {
    stopped_at(81.0).with(|ui| {
        ui.pane = Pane::Nodes;
        ui.selected.insert(Pane::Nodes, Row::Peer(id(3)));
    })
}

/// Returns the worlds in a replay by name.
pub(super) fn worlds() -> Vec<(&'static str, World)> {
    vec![
        ("replay-playing", playing()),
        ("replay-lookup", in_a_lookup()),
        ("replay-paused", paused()),
        ("replay-end", at_the_end()),
        ("replay-reading", still_reading()),
        ("replay-network", network()),
    ]
}
