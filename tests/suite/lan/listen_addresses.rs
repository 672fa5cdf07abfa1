//! Tests of the advice for a `--listen` address that cannot work.

use super::{create_lan, start_tui};

#[test]
fn both_sides_learn_that_a_node_listens_only_on_loopback() {
    let Some(lan) = create_lan(2) else { return };
    let hidden = start_tui(&lan, 1, &["--listen", "/ip4/127.0.0.1/tcp/4001"]);
    hidden.wait_for("This node listens only on loopback");
    hidden.wait_for("/ip4/0.0.0.0/tcp/4001");

    let mut other = start_tui(&lan, 2, &[]);
    other.wait_for("listens only on loopback");
    other.run("put a b", "No peers to query: ");
    other.assert_shows("/ip4/0.0.0.0/tcp/0");
    other.assert_hides("`add`");
    hidden.wait_for("1 by mDNS");
    hidden.wait_for("This node listens only on loopback");
}
