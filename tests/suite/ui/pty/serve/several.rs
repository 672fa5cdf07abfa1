//! One viewer for several nodes.

use std::{fs, time::SystemTime};

use kadscope_engine::{recording::Player, replay::ReplayModel};

use super::server::Server;
use crate::{
    common::{
        assertions::assert_contains,
        process::{KADSCOPE_BIN, RunToEnd as _},
        terminal::{Terminal, key, pty_size},
    },
    ui::pty::headless_command,
};

const NAMES: [&str; 4] = ["api", "index", "n01", "worker"];

/// Starts nodes that know each other, and record their events.
fn start_nodes(names: &[&str]) -> Vec<Server> {
    let mut servers: Vec<Server> = Vec::new();
    for name in names {
        let addresses: Vec<String> = servers.iter().map(Server::address).collect();
        let peers = addresses.iter().flat_map(|address| ["--peer", address]);
        let arguments: Vec<&str> =
            ["--k", "2", "--name", name, "--record", "events"].into_iter().chain(peers).collect();
        servers.push(Server::start(&arguments));
    }
    servers
}

fn open(subcommand: &str, paths: &[String]) -> Terminal {
    let arguments: Vec<&str> = [subcommand].into_iter().chain(paths.iter().map(String::as_str)).collect();
    Terminal::start_with_size(pty_size(45, 160), KADSCOPE_BIN, &arguments, &[])
}

fn wait_for_both_queries(viewer: &Terminal) {
    viewer.wait_for("worker: get color → “blue”");
    viewer.wait_for_screen("each request once", |screen| {
        screen.contains("✓ api: put color = blue") && screen.matches(" stored it").count() == 2
    });
}

fn refusal(arguments: &[&str]) -> String {
    let output = headless_command(KADSCOPE_BIN, arguments).run_to_end().expect("failed to run kadscope");
    assert!(!output.status.success());
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn put_on_one_node_and_get_on_another_are_in_one_chart_live_and_replayed() {
    let mut servers = start_nodes(&NAMES);
    let mut viewer = open("attach", &servers.iter().map(Server::socket).collect::<Vec<_>>());
    viewer.wait_for("api> ");
    viewer.wait_for("Peers · 3");
    viewer.run("put color blue", "api: put color = blue → stored");
    viewer.run("be n01", "n01> ");
    viewer.run("be nobody", "`be` takes one of your nodes: api, index, n01, worker");
    viewer.type_keys(key::CTRL_U);
    viewer.type_keys("be worker\rget color\r");
    wait_for_both_queries(&viewer);

    viewer.run("network", "Your nodes · 4 of 4 up");
    viewer.wait_for("copy of “color”");
    viewer.type_keys("/put\r");
    viewer.wait_until_hidden("✓ get color  ");
    viewer.type_keys(&format!("{}\r", key::DOWN));
    viewer.wait_for("╭ Query ");
    viewer.wait_for("api> ");
    viewer.terminate();
    servers.iter_mut().for_each(Server::stop);

    let mut replay = open("replay", &servers.iter().map(|server| server.path("events")).collect::<Vec<_>>());
    replay.wait_for("api> ");
    for _ in 0..2 {
        replay.type_line("jump 100%");
        wait_for_both_queries(&replay);
        replay.type_line("speed 0.25");
        replay.type_line("jump 0s");
        replay.wait_until_hidden("get color");
    }
    replay.terminate();
}

#[test]
fn crashes_are_counted_but_an_orderly_restart_is_not() {
    let mut servers = start_nodes(&["worker", "api"]);
    let arguments = ["--k", "2", "--name", "worker", "--peer", &servers[1].address()].map(str::to_owned);
    let arguments = arguments.each_ref().map(String::as_str);
    let mut viewer = open("attach", &[servers[1].socket(), servers[0].socket()]);
    viewer.wait_for("1 connected");
    viewer.run("network", "2 of 2 up");

    for (index, is_crash) in [false, true, true].into_iter().enumerate() {
        viewer.wait_for_screen("both to reach each other", |screen| screen.matches(" 1 of 1").count() == 2);
        if is_crash {
            servers[0].crash();
        } else {
            servers[0].stop();
        }
        viewer.wait_for("1 of 2 up");
        servers[0].restart(&arguments);
        viewer.wait_for("2 of 2 up");
        match index {
            0 => viewer.assert_hides("problem"),
            1 => viewer.wait_for("worker has restarted once"),
            _ => viewer.wait_for("worker has restarted 2 times, about every "),
        }
    }
    viewer.assert_shows("1 problem: F6");
    viewer.terminate();
}

/// A node that says no goodbye, such as a client or one with a fixed port, still quits in order.
#[test]
fn restart_without_a_goodbye_is_no_problem_and_keeps_the_time_of_day() {
    let servers = start_nodes(&["api"]);
    let address = servers[0].address();
    let arguments = ["--mode", "client", "--name", "worker", "--peer", &address, "--record", "events"];
    let mut worker = Server::start(&arguments);
    let mut viewer = open("attach", &[servers[0].socket(), worker.socket()]);
    viewer.wait_for("api> ");
    viewer.run("network", "2 of 2 up");

    worker.stop();
    viewer.wait_for("1 of 2 up");
    worker.restart(&arguments);
    viewer.wait_for("2 of 2 up");
    viewer.assert_hides("problem");
    viewer.terminate();

    let restarted_by = SystemTime::now();
    worker.send("put color blue\n");
    worker.wait_for_text("events", r#""kind":"put""#);
    worker.stop();
    let mut player = Player::open(worker.path("events").as_ref(), ReplayModel::default()).expect("it is a recording");
    player.seek_to_end();
    let end = player.state().state().and_then(|state| state.wall_clock_at(player.position().time));
    assert!(end.is_some_and(|end| (restarted_by..=SystemTime::now()).contains(&end)), "{end:?}");
}

#[test]
fn missing_source_comes_up_by_itself_and_a_broken_one_is_named() {
    let mut servers = start_nodes(&["api", "worker"]);
    servers[1].stop();
    let broken = servers[0].path("notes.jsonl");
    fs::write(&broken, "no recording\n").expect("failed to write a file");
    let mut viewer = open("attach", &[servers[0].socket(), servers[1].socket(), broken, servers[0].socket()]);
    viewer.wait_for("api> ");
    viewer.run("network", "1 of 3 up");
    viewer.wait_for("notes is not shown: ");
    viewer.wait_for("missing");

    let address = servers[0].address();
    servers[1].restart(&["--name", "worker", "--peer", &address]);
    viewer.wait_for("2 of 3 up");
    servers[1].send("put color blue\n");
    viewer.wait_for("✓ put color = blue");
    servers[1].stop();
    viewer.wait_for("1 of 3 up");
    servers[1].restart(&["--name", "worker", "--peer", &address]);
    viewer.wait_for("2 of 3 up");
    viewer.assert_shows("✓ put color = blue");
    viewer.terminate();
}

#[test]
fn socket_and_recording_of_one_node_count_once_and_a_recording_outlasts_a_switch() {
    let servers = start_nodes(&["api", "worker"]);
    let paths = [servers[0].path("events"), servers[0].socket(), servers[1].socket(), servers[1].path("missing")];
    let mut viewer = open("attach", &paths);
    viewer.wait_for("api> ");
    viewer.run("get color", "✗ get color");
    viewer.run(&format!("record {}", servers[0].path("copy")), "recording to");
    viewer.run("be worker", "worker> ");
    viewer.run("record off", "recorded ");
    viewer.run("network", "2 of 3 up");
    viewer.terminate();
}

#[test]
fn command_without_its_option_is_not_taken_for_sources() {
    assert_contains(&refusal(&["attach", "a.socket", "put", "color", "blue"]), "pass it with -c");
}

#[test]
fn sources_that_do_not_belong_together_are_refused_with_the_cause() {
    let mut first = Server::start(&["--record", "events"]);
    first.stop();
    let mut later = Server::start(&["--record", "events"]);
    let mut foreign = Server::start(&["--record", "events", "--protocol", "/other/kad/1.0.0"]);
    let key = format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", "ab".repeat(32));
    fs::write(first.path("swarm.key"), key).expect("failed to write a file");
    let mut private = Server::start(&["--record", "events", "--swarm-key", &first.path("swarm.key")]);
    for server in [&mut later, &mut foreign, &mut private] {
        server.stop();
    }
    let demo = first.path("demo");
    let mut demo_run = headless_command(KADSCOPE_BIN, &["run", "--demo", "3", "--record", &demo, "-c", "peers"]);
    demo_run.run_to_end().expect("failed to run kadscope");
    let many: Vec<String> = (0..65).map(|number| first.path(&number.to_string())).collect();

    let later_events = later.path("events");
    for (others, cause) in [
        (vec![first.path("events")], "has ended; replay them one at a time"),
        (vec![foreign.path("events")], "speaks /other/kad/1.0.0, but"),
        (vec![private.path("events")], "have different swarm keys"),
        (vec![demo], "this is a demo network"),
        (many, "at most 64 sources"),
    ] {
        let (status, output) = open("replay", &[vec![later_events.clone()], others].concat()).wait_for_end();
        assert!(!status.success());
        assert_contains(&output.replace('\n', ""), cause);
    }
}

#[test]
fn modes_without_a_screen_refuse_a_second_source() {
    for (arguments, option) in [
        (&["attach", "a", "b", "-c", "peers"][..], "-c"),
        (&["attach", "a", "b", "--lines"], "--lines"),
        (&["attach", "a", "--", "ssh", "host"], "-- COMMAND"),
        (&["replay", "a", "b", "--html", "page.html"], "--html"),
    ] {
        assert_contains(&refusal(arguments), &format!("`{option}` takes only one source"));
    }
}
