//! Tests of the advice for a `--listen` address that cannot work.

use crate::{
    common::{
        assertions::assert_contains,
        child::Process,
        process::{KADSCOPE_BIN, RunToEnd as _, stderr_text},
    },
    lan::{create_lan, start_tui},
};

#[test]
fn both_sides_learn_that_a_node_listens_only_on_loopback() {
    let Some(lan) = create_lan(2) else { return };
    let hidden = start_tui(&lan, 1, &["--mdns", "--listen", "/ip4/127.0.0.1/tcp/4001"]);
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

#[test]
fn every_mode_advises_on_an_address_that_the_machine_lacks() {
    let Some(lan) = create_lan(1) else { return };
    let listen = ["--listen", "/ip4/10.99.0.7/tcp/4001"];
    let (_, explorer) = start_tui(&lan, 1, &listen).wait_for_end();
    let run = lan.kadscope_command(1).args(["run", "-c", "id"]).args(listen).run_to_end().expect("failed to run");
    let mut serve = lan.command(1, "sh");
    serve.args(["-c", r#"exec "$0" serve "$@" 2>&1"#, KADSCOPE_BIN]).args(listen);

    for advice in [explorer, stderr_text(&run), Process::start(&mut serve).wait_for("10.99.0.7")] {
        let advice = advice.replace('\n', "");
        assert_contains(&advice, "/ip4/0.0.0.0/tcp/4001");
        assert_contains(&advice, "--external");
    }
}
