//! Responses must not keep a node from querying.

use super::firewall::run_nft;
use crate::{
    common::{
        assertions::assert_contains,
        process::{RunToEnd as _, stdout_text},
        report_lan_skipped,
    },
    lan::{create_lan, laptop::Laptop},
};

#[test]
fn lost_first_query_is_repeated_although_another_peer_responds() {
    let Some(lan) = create_lan(3) else { return };
    let drop_first_query = "table inet fw { chain in { type filter hook input priority 0; \
        ip saddr 10.99.0.1 udp dport 5353 udp length < 64 numgen inc mod 1000 0 drop; }; }";
    if let Err(reason) = run_nft(&lan, 3, drop_first_query) {
        return report_lan_skipped(&format!("nftables cannot be used: {reason}"));
    }
    let stranger = Laptop::start(&lan, 2, &["--protocol", "/other/kad/1.0.0"]);
    stranger.wait_for("listening");
    let mut server = Laptop::start(&lan, 3, &[]);
    server.wait_for("identified");
    // The script would overhear the responses to the first queries of these two. Their next ones come too late for it.
    server.run("wait 2s");

    // The script has no address that the server could dial first.
    let arguments = ["run", "--mdns", "--listen", "/ip6/::1/tcp/0", "-c", "put a 1"];
    let output = lan.kadscope_command(1).args(arguments).run_to_end().expect("failed to run kadscope");
    assert_contains(&stdout_text(&output), "acknowledged by 1 of 1 peer");
}
