//! The session of libp2p's classic key-value store example, on two machines that find each other by mDNS.

use crate::lan::{create_lan, laptop::Laptop, start_tui};

const F5_KEY: &str = "\x1b[15~";
const F7_KEY: &str = "\x1b[18~";

#[test]
fn value_put_while_alone_outlives_its_publisher() {
    let Some(lan) = create_lan(2) else { return };
    let mut first = Laptop::start(&lan, 1, &[]);
    first.expect("GET foo", "get foo: not found. No peers to query");
    let result = first.run("PUT foo bar");
    assert!(result.starts_with("put foo: kept here only. "), "{result}");
    assert!(result.ends_with("The value will be sent as soon as a peer can store it"), "{result}");
    first.expect("GET foo", "get foo: bar (found here");

    let mut second = Laptop::start(&lan, 2, &[]);
    let sent = first.wait_for_line("put foo: acknowledged by 1 of 1 peer");
    assert!(sent.to_string().contains("was queued until"), "{sent}");
    second.wait_for_all(&[r#""event":"identified""#, r#""event":"record_stored""#]);
    first.expect("PUT_PROVIDER film", "provide film: told 1 peer");
    second.wait_for("provider_added");
    second.expect("GET_PROVIDERS film", "providers film: 1 peer (");

    first.expect("GET foo", "get foo: bar (found here and at 1 peer");
    drop(first);
    second.wait_for("dial_failed");
    second.expect("GET foo", "get foo: bar (found here, stored by ");
    second.expect("log", " lost ");
}

#[test]
fn screen_shows_one_line_for_all_listen_addresses() {
    let Some(lan) = create_lan(1) else { return };
    let listen = ["--listen", "/ip4/0.0.0.0/tcp/4001", "--listen", "/ip4/0.0.0.0/udp/4001/quic-v1"];
    let mut screen = start_tui(&lan, 1, &listen);
    screen.wait_for("listening on /ip4/10.99.0.1/tcp/4001 and 3 more");
    assert_eq!(screen.contents().matches("✓ listening on").count(), 1, "{}", screen.contents());

    screen.type_keys(F5_KEY);
    for host in ["10.99.0.1", "127.0.0.1"] {
        screen.wait_for(&format!("listening on /ip4/{host}/tcp/4001"));
        screen.wait_for(&format!("listening on /ip4/{host}/udp/4001/quic-v1"));
    }
}

#[test]
fn records_pane_marks_a_value_until_it_is_sent() {
    let Some(lan) = create_lan(2) else { return };
    let mut screen = start_tui(&lan, 1, &[]);
    screen.wait_for("listening on");
    screen.type_line("PUT foo bar");
    screen.wait_for("kept here only");
    screen.type_keys(F7_KEY);
    screen.wait_for("not sent");

    let _second = Laptop::start(&lan, 2, &[]);
    screen.wait_for("put foo: acknowledged by 1 of 1 peer");
    screen.wait_for_screen("the mark to disappear", |contents| !contents.contains("not sent"));
}
