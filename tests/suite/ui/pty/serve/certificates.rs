//! Tests of the certificate of a node that runs for months: renewals, and warnings before it expires.

use std::time::{Duration, SystemTime};

use super::server::Server;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        process::{KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _, combined_output, kadscope},
        temp_dir,
    },
    ui::pty::{headless_command, write_file},
};

const EXPIRED: &str = include_str!("../../../../keys/expired.pem");
const CHAIN: &str = include_str!("../../../../keys/fullchain.pem");
const PRIVATE_KEY: &str = include_str!("../../../../keys/privkey.pem");
/// When [`CHAIN`] expires.
const CHAIN_EXPIRY: &str = "2120-01-01T00:00:00Z";

/// Starts a server that listens on TCP and on secure WebSocket, with certbot's two files.
fn start_server(chain: &str, private_key: &str) -> Server {
    let folder = temp_dir();
    write_file(&folder, "fullchain.pem", chain);
    write_file(&folder, "privkey.pem", private_key);

    let certificate = ["--certificate", "fullchain.pem", "--certificate", "privkey.pem"];
    let server = Server::start_in(folder, &[&certificate[..], &["--listen", "/ip4/127.0.0.1/tcp/0/wss"]].concat());
    server.wait_for_notice("/wss");
    server
}

/// Dials the server by name from a new node that trusts [`CHAIN`], and returns what that node printed.
fn dial_securely(server: &Server) -> String {
    let notices = server.notices();
    let address = notices.split_whitespace().find(|word| word.contains("/wss")).expect("the server listens on /wss");
    let dial = format!("dial {}", address.replace("/ip4/127.0.0.1", "/dns4/localhost"));

    let trusted = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/fullchain.pem");
    let mut command = headless_command(KADSCOPE_BIN, &["run", "--certificate", trusted, "-c", &dial]);
    combined_output(&command.args(LOOPBACK_ARGS).run_to_end().expect("failed to run kadscope"))
}

#[test]
fn hangup_reloads_certificate_without_losing_peers() {
    let (old_chain, old_key) = EXPIRED.split_at(EXPIRED.find("-----BEGIN PRIVATE").expect("the sample has a key"));
    let mut server = start_server(old_chain, old_key);
    server.wait_for_notice("the certificate in fullchain.pem expired at 202");
    assert_contains(&dial_securely(&server), "the certificate has expired");
    server.wait_for_notice("the peer rejected this node's certificate");

    let peer = Server::start(&["--record", "rec"]);
    server.send(&format!("dial {}", peer.address()));
    server.wait_for_notice("connected to");

    // A renewal that is only half done must not replace anything.
    write_file(&server.folder, "fullchain.pem", CHAIN);
    server.signal("HUP");
    server.wait_for_notice("cannot reload privkey.pem: the private key does not match the first certificate");
    assert_contains(&dial_securely(&server), "the certificate has expired");

    write_file(&server.folder, "privkey.pem", PRIVATE_KEY);
    server.signal("HUP");
    server.wait_for_notice("reloaded the certificates");

    server.send("put greeting hello");
    peer.wait_for_text("rec", "greeting");
    assert_not_contains(&peer.read("rec"), r#""event":"disconnected""#);

    // This comes last, because the new node may find the peer through the server, and disconnects when it exits.
    assert_contains(&dial_securely(&server), "ok: connected to");
    server.stop();
}

#[test]
fn running_server_warns_a_week_before_its_certificate_expires() {
    let mut server = start_server(CHAIN, PRIVATE_KEY);
    assert_not_contains(&server.notices(), "the certificate in");

    let expiry = humantime::parse_rfc3339(CHAIN_EXPIRY).expect("a valid time");
    let remaining = expiry.duration_since(SystemTime::now()).expect("the sample has not expired");
    let day = Duration::from_hours(24);

    write_file(&server.folder, "clock", remaining.saturating_sub(6 * day).as_secs().to_string());
    server.wait_for_notice("the certificate in fullchain.pem expires at 21");
    write_file(&server.folder, "clock", (remaining + day).as_secs().to_string());
    server.wait_for_notice("the certificate in fullchain.pem expired at 21");
    server.stop();
}

#[test]
fn short_lived_certificate_warns_only_in_its_last_quarter() {
    // The certificate is valid from January 1 to January 7, 2120.
    let certificate = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/six-days.pem");
    let folder = temp_dir();
    for (time, should_warn) in [("01T00:01", false), ("05T11:00", false), ("05T13:00", true)] {
        let time = humantime::parse_rfc3339(&format!("2120-01-{time}:00Z")).expect("a valid time");
        let offset = time.duration_since(SystemTime::now()).expect("the time is in the future");
        write_file(&folder, "clock", offset.as_secs().to_string());

        let mut command = kadscope();
        command.args(["run", "--certificate", certificate, "-c", "peers"]).args(LOOPBACK_ARGS);
        command.env("KADSCOPE_TEST_CLOCK", folder.path().join("clock"));
        let output = combined_output(&command.run_to_end().expect("failed to run kadscope"));
        assert_eq!(output.contains("six-days.pem expires at"), should_warn, "{output}");
    }
}
