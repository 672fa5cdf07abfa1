//! Scripts that start on a local network.

use serde_json::Value;

use super::firewall::run_nft;
use crate::{
    common::{
        assertions::assert_contains,
        process::{RunToEnd as _, stdout_text},
        report_lan_skipped,
    },
    lan::{create_lan, net::Lan},
};

#[test]
fn script_waits_for_an_announced_peer_that_is_slower_than_the_first() {
    const MAX_ATTEMPTS: usize = 10;

    for _ in 0..MAX_ATTEMPTS {
        let Some(lan) = create_lan(2) else { return };
        if let Some(result) = get_from_slow_holder(&lan) {
            return assert_contains(&result.to_string(), "red (found");
        }
    }
    panic!("in all {MAX_ATTEMPTS} runs, the holder took longer than a script waits");
}

/// Returns `None` if the machine was so busy that the script used up the second that it waits.
fn get_from_slow_holder(lan: &Lan) -> Option<Value> {
    let [mut holder, empty] =
        [(); 2].map(|()| lan.start(2, &["run", "--no-mdns", "--listen", "/ip4/10.99.0.2/tcp/0", "-"]));
    let mut announcer = lan.start_helper(2, "announcer");
    for node in [&holder, &empty] {
        announcer.send_line(&node.wait_for("listening ").replace("listening", "_p2p._udp.local."));
    }
    announcer.send_line("");
    announcer.wait_for("announces");
    holder.send_line("put color red");
    holder.wait_for("kept here only");
    holder.send_signal("STOP");

    let script = lan.start(1, &["run", "--json", "--ready", "2m", "-c", "get color"]);
    let next = |text: &str| -> Value { serde_json::from_str(&script.wait_for(text)).expect("each line is JSON") };
    let first_peer = next(r#""event":"identified""#);
    // Either the bootstrap or the `get` has started.
    next(r#""event":"query_started""#);
    holder.send_signal("CONT");
    let result = next(r#""event":"command_finished""#);

    let [start, end] = [&first_peer, &result].map(|event| event["t"].as_f64().expect("each event has a time"));
    (result["outcome"] == "ok" || end - start < 1.0).then_some(result)
}

#[test]
fn piped_node_joins_before_its_first_command() {
    let Some(lan) = create_lan(2) else { return };
    let _idle = lan.start(1, &[]);
    lan.start(2, &["run", "--ready", "2m", "-c", "put foo bar"]).wait_for("acknowledged by 1 of 1 peer");
}

#[test]
fn announced_address_is_dialed_once() {
    let Some(lan) = create_lan(2) else { return };
    let count_dials = "table inet fw { chain out { type filter hook output priority 0; tcp flags == syn counter; }; }";
    if let Err(reason) = run_nft(&lan, 1, count_dials) {
        return report_lan_skipped(&format!("nftables cannot be used: {reason}"));
    }
    let node = lan.start(2, &["run", "--ready", "0", "--listen", "/ip4/10.99.0.2/tcp/4001", "-"]);
    node.wait_for("listening ");
    // The script has no address that the node could dial first.
    let options = ["run", "--mdns", "--ready", "2m", "--listen", "/ip6/::1/tcp/0", "-c", "closest a"];
    lan.start(1, &options).wait_for("ok: closest a");

    let rules = lan.command(1, "nft").arg("list ruleset").run_to_end().expect("failed to run nft");
    assert_contains(&stdout_text(&rules), "counter packets 1 ");
}
