//! What the manual says about Kubo.

use std::fs;

use super::Kubo;
use crate::common::{
    assertions::{assert_contains, assert_starts_with},
    child::Process,
    process::kadscope_command,
    wait::wait_until,
};

/// A CID that Kubo does not have.
const CID: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

/// Starts a server, and waits until Kubo has it in its routing table. Returns it with its peer ID.
fn join(kubo: &Kubo) -> (Process, String) {
    let server = Process::start(kadscope_command(&kubo.join_args(), &[]).arg("-"));
    let id = server.wait_for("listening /").rsplit('/').next().expect("the address ends in an ID").to_owned();
    let table = || kubo.run(&["stats", "dht", "lan"]);
    wait_until(|| table().contains(&id), table);
    (server, id)
}

fn add_file(kubo: &Kubo) -> String {
    fs::write(kubo.dir.path().join("film"), "frames").expect("failed to write the file");
    kubo.run(&["add", "--quieter", "film"])
}

#[test]
#[ignore = "starts Kubo: cargo test -- --ignored slow::"]
fn kubo_stores_the_announcement_of_a_script() {
    let Some(kubo) = Kubo::start() else { return };
    let (mut provider, id) = join(&kubo);
    provider.send_line(&format!("provide {CID}"));
    assert_eq!(provider.finish(), Some(0));

    assert_eq!(kubo.run(&["routing", "findprovs", "--num-providers", "1", CID]), id);
}

#[test]
#[ignore = "starts Kubo: cargo test -- --ignored slow::"]
fn announcement_of_kubo_is_stored_and_found() {
    let Some(kubo) = Kubo::start() else { return };
    let (_server, id) = join(&kubo);
    let cid = add_file(&kubo);
    kubo.run(&["routing", "provide", &cid]);

    let ask_server = || kubo.run_client(&[&format!("ask {id} {cid}")]);
    wait_until(|| ask_server().contains("1 provider"), ask_server);
    let found = kubo.run_client(&[&format!("providers {cid}")]);
    assert_starts_with(&found, "ok: providers ");
    assert_contains(&found, &kubo.id);
}

#[test]
#[ignore = "starts Kubo: cargo test -- --ignored slow::"]
fn ipns_record_of_kubo_is_stored_verified_and_accepted_back() {
    let Some(kubo) = Kubo::start() else { return };
    let _server = join(&kubo);
    let cid = add_file(&kubo);
    kubo.run(&["name", "publish", &cid]);

    let key = format!("/ipns/{}", kubo.id);
    let found = kubo.run_client(&[&format!("get {key}")]);
    assert_starts_with(&found, "ok: get ");
    assert_contains(&found, &format!("/ipfs/{cid}"));
    assert_contains(&found, "found at 2 peers");

    let file = kubo.dir.path().join("record").display().to_string();
    let stored = kubo.run_client(&[&format!("get --output '{file}' {key}"), &format!("put --file '{file}' {key}")]);
    assert_contains(&stored, "acknowledged by 2 of 2 peers");
}

#[test]
#[ignore = "starts Kubo: cargo test -- --ignored slow::"]
fn refusal_of_a_plain_value_is_explained() {
    let Some(kubo) = Kubo::start() else { return };
    let result = kubo.run_client(&["put color blue"]);
    assert_starts_with(&result, "not ok: put color: ");
    assert_contains(&result, "/ipns/");
}

#[test]
#[ignore = "starts Kubo: cargo test -- --ignored slow::"]
fn crawl_reads_the_table_of_kubo() {
    let Some(kubo) = Kubo::start() else { return };
    let _server = join(&kubo);
    let result = kubo.run_client(&["crawl", "census"]);
    assert_starts_with(&result, "ok: 2 peers found, 2 reached");
    assert_contains(&result, "kubo");
}
