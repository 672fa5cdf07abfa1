//! A write reaches its peers, or the user learns that it did not.

use std::{fs, path::Path, thread, time::Duration};

use data_encoding::BASE64;

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        child::Process,
        identity::new_identity,
        process::{KADSCOPE_BIN, RunToEnd as _, combined_output, kadscope, loopback_args, run_kadscope},
        temp_dir,
        terminal::{Terminal, key, unwrap_lines},
        wait::wait_until,
    },
    ui::pty::{path_in, serve::server::Server, wait_for_file_text, write_file},
};

pub(super) fn ask(server: &Server, line: &str) -> String {
    combined_output(&kadscope().args(["attach", &server.socket(), "-c", line]).run_to_end().expect("failed to attach"))
}

fn wait_for_records(server: &Server, text: &str) {
    wait_until(|| ask(server, "records").contains(text), || ask(server, "records"));
}

/// Starts an explorer whose only peer is frozen, so that no write can finish.
fn start_with_frozen_peer(options: &[&str]) -> (Terminal, Server) {
    let server = Server::start(&[]);
    let mut explorer = Terminal::start(&[&loopback_args(&["--peer", &server.address()]), options].concat());
    explorer.wait_for("Routing table · 1 peer");
    explorer.run("put size large", "acknowledged by 1 of 1");
    server.signal("STOP");
    (explorer, server)
}

/// Waits for a successful exit, and returns what was printed after the screen had closed.
fn last_words(explorer: Terminal) -> String {
    let (status, screen) = explorer.wait_for_end();
    assert!(status.success(), "{screen}");
    unwrap_lines(&screen)
}

fn numbered_lines(command: &str, count: usize) -> String {
    (0..count).map(|number| command.replace('#', &number.to_string()) + "\r").collect()
}

#[test]
fn quit_lets_earlier_writes_finish() {
    let (mut explorer, server) = start_with_frozen_peer(&[]);
    explorer.type_keys(&numbered_lines("provide film#", 20));
    explorer.type_keys(&format!("put color red\rput color blue\rget --output {} color\rquit\r", server.path("value")));
    explorer.wait_for("waiting for 23 writes to finish");
    server.signal("CONT");

    assert_not_contains(&last_words(explorer), "did not finish");
    wait_for_records(&server, "20 provider records");
    assert_contains(&ask(&server, "records"), "value blue");
    assert_eq!(server.read("value"), "blue");
}

#[test]
fn line_typed_while_a_write_is_awaited_reaches_the_shell() {
    let server = Server::start(&[]);
    let script = r#""$0" "$@"; echo exited; read -r line; echo "the shell got $line"; read -r line"#;
    let address = server.address();
    let args = [&["-c", script, KADSCOPE_BIN], &loopback_args(&["--peer", &address])[..]].concat();
    let mut shell = Terminal::start_program("sh", &args, &[]);
    shell.wait_for("Routing table · 1 peer");
    server.signal("STOP");
    shell.type_line("put color red\rquit");
    shell.wait_for_screen("the shell's screen", |screen| !screen.contains("Routing table"));
    // Nothing announces the end of the last poll for input, so this takes as long as a fast typist would.
    thread::sleep(Duration::from_millis(500));
    shell.type_line("hello");

    shell.wait_for("the shell got hello");
    shell.wait_for_wrapped("1 write failed or was not confirmed");
}

/// This pins the text of quinn's error, which is all that libp2p-quic reveals of it.
#[test]
fn idle_quic_peer_that_freezes_has_timed_out() {
    let listen = ["--no-mdns", "--listen", "/ip4/127.0.0.1/udp/0/quic-v1"];
    let peer = Process::start(kadscope().args(["run", "--json", "--mode", "server", "-"]).args(listen));
    let address = peer.read_listen_address();
    let node = Process::start(kadscope().args(["run", "--json", "--peer", &address, "-"]).args(listen));
    node.wait_for(r#""event":"query_finished""#);

    peer.send_signal("STOP");
    assert_contains(&node.wait_for(r#""event":"disconnected""#), r#""failure":"timed_out""#);
}

#[test]
fn signal_ends_the_wait_and_the_last_value_is_saved() {
    for signal in ["INT", "TERM"] {
        let folder = temp_dir();
        let options = ["--data", &path_in(&folder, "data")];
        let (mut explorer, _server) = start_with_frozen_peer(&options);
        explorer.run("put color red\rput color blue\rquit", "waiting for 2 writes");
        explorer.send_signal(signal);
        assert_contains(&last_words(explorer), "did not finish");

        let restarted = run_kadscope(&[&loopback_args(&options)[..], &["--ready", "0"]].concat(), &["records"]);
        assert_contains(&combined_output(&restarted), "value blue");
    }
}

#[test]
fn ctrl_c_drops_only_the_writes_that_it_has_named() {
    let (mut explorer, server) = start_with_frozen_peer(&[]);
    explorer.type_keys(&format!("put color red\rput color blue\r{}", key::CTRL_C));
    explorer.wait_for("press again to quit, finish 1 write and drop 1 waiting write");
    explorer.type_keys(key::CTRL_C);
    explorer.wait_for("waiting for 1 write");
    server.signal("CONT");

    assert_contains(&last_words(explorer), "1 write did not finish");
    assert_contains(&ask(&server, "records"), "value red");
}

#[test]
fn nothing_is_dropped_by_ctrl_d_or_with_a_data_directory() {
    let folder = temp_dir();
    let with_data = ["--data", &path_in(&folder, "data")];
    for (options, last_key) in [(&[][..], key::CTRL_D), (&with_data, key::CTRL_C)] {
        let (mut explorer, server) = start_with_frozen_peer(options);
        explorer.type_keys(&format!("put color red\rput color blue\r{}{last_key}", key::CTRL_C));
        explorer.wait_for("waiting for 2 writes");
        server.signal("CONT");

        last_words(explorer);
        assert_contains(&ask(&server, "records"), "value blue");
    }
}

#[test]
fn quit_does_not_wait_for_a_paused_write() {
    let (mut explorer, _server) = start_with_frozen_peer(&[]);
    explorer.type_line("pause\rprovide film\rquit");
    let output = last_words(explorer);
    assert_contains(&output, "1 write did not finish");
    assert_not_contains(&output, "waiting for 1 write");
}

#[test]
fn writes_beyond_the_limit_are_named_and_counted() {
    let mut explorer = Terminal::start(&loopback_args(&[]));
    explorer.run("pause", "PAUSED");
    explorer.type_keys(&numbered_lines("get #", 1_000));
    explorer.type_line("put size large\rput color blue");
    explorer.wait_for_wrapped("already running; wait for some to finish. Not run: put color blue");
    explorer.run("resume", "because too many queries were running");
    explorer.wait_for_wrapped("kadscope run FILE");
    explorer.type_line("quit");
    assert_contains(&last_words(explorer), "2 writes were refused");
}

#[test]
fn viewer_delivers_its_writes_before_it_quits() {
    let server = Server::start(&[]);
    let mut viewer = server.attach();
    server.signal("STOP");
    viewer.type_keys(&numbered_lines("put key# blue", 20));
    viewer.type_line(&format!("get --output {} key0", server.path("value")));
    viewer.run("quit", "waiting for 21 writes");
    server.signal("CONT");
    last_words(viewer);
    wait_for_records(&server, "20 values");
    assert_eq!(server.read("value"), "blue");
}

#[test]
fn viewer_does_not_wait_for_a_node_that_is_gone() {
    let peer = Server::start(&[]);
    let server = Server::start(&["--peer", &peer.address()]);
    let mut viewer = server.attach();
    viewer.wait_for("Routing table · 1 peer");
    peer.signal("STOP");
    viewer.run(&format!("get --output {} color", server.path("value")), "GET_VALUE");
    server.signal("KILL");
    viewer.wait_for("lost the connection");

    viewer.type_line("quit");
    let output = last_words(viewer);
    assert_contains(&output, "the node has not confirmed 1 write");
    assert_not_contains(&output, "waiting for");
}

#[test]
fn viewer_overwrites_no_private_key() {
    let server = Server::start(&[]);
    ask(&server, "put color blue");
    let copy_sample = |name: &str| {
        let sample = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name));
        write_file(&server.folder, name, sample.expect("the sample exists"))
    };

    let keypair = new_identity();
    let secret = BASE64.encode(&keypair.to_protobuf_encoding().expect("the key can be encoded"));
    let kubo = write_file(&server.folder, "config", format!("\u{feff}{{\"Identity\": {{\"PrivKey\": \"{secret}\"}}}}"));
    let js = write_file(&server.folder, "peer-id.json", format!("{{\"privKey\": \"{secret}\"}}"));
    for path in
        [server.path("key"), kubo, js].into_iter().chain(["ed25519.pem", "rsa.pk8", "swarm.key"].map(copy_sample))
    {
        let before = fs::read(&path).ok();
        assert_contains(&ask(&server, &format!("get --output {path} color")), "it is a private key");
        assert_contains(&ask(&server, &format!("screen {path}")), "it is a private key");
        assert_eq!(fs::read(&path).ok(), before);
    }
    let harmless = [
        copy_sample("fullchain.pem"),
        write_file(&server.folder, "raw", [7; 32]),
        write_file(&server.folder, "digest", BASE64.encode(&[7; 32])),
        write_file(&server.folder, "public", keypair.public().encode_protobuf()),
        write_file(&server.folder, "other.json", r#"{"Identity": "alice"}"#),
    ];
    for path in harmless {
        ask(&server, &format!("get --output {path} color"));
        assert_eq!(fs::read_to_string(path).ok().as_deref(), Some("blue"));
    }
}

#[test]
fn full_server_warns_once() {
    let mut server = Server::start(&["--max-records", "1"]);
    run_kadscope(&loopback_args(&["--peer", &server.address()]), &["provide a", "provide b", "provide c"]);
    server.wait_for_notice("the store is full");
    server.stop();
    assert_eq!(server.notices().matches("--max-records").count(), 1, "{}", server.notices());
}

#[test]
fn script_prints_each_change_of_the_copies() {
    let server = Server::start(&[]);
    let errors = fs::File::create(server.path("errors")).expect("failed to create the file");
    let mut script =
        Process::start(kadscope().arg("run").args(loopback_args(&["--peer", &server.address(), "-"])).stderr(errors));
    script.send_line("put color blue\ncopies color --every 1s");
    script.wait_for("copies color: held by 1 of");

    ask(&server, "remove color");
    wait_for_file_text(&server.folder, "errors", "copies color: held by none");
    script.send_line("expect held by 1 of");
    assert!(script.wait_for("expect").starts_with("ok: "));

    // The server does not take back a value that it has removed, so the value ends with the script.
    assert_eq!(script.finish(), Some(1));
    wait_for_file_text(&server.folder, "errors", "what no other node holds is lost");
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "slow"]
    fn quit_gives_up_on_a_frozen_peer() {
        let (mut explorer, _server) = start_with_frozen_peer(&[]);
        // One after another, these would take longer to time out than the test waits.
        explorer.type_keys(&numbered_lines("put color #", 30));
        explorer.type_line("quit");
        let output = last_words(explorer);
        assert_contains(&output, " failed or ");
        assert_contains(&output, " not confirmed; ");
        assert_contains(&output, "writes did not finish");
    }
}
