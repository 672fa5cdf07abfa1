//! The programs other than kadscope that tests start on a host.

mod announcer;
mod ipfs_node;
mod kv_store_peer;
mod legacy_mdns;
mod name_server;
mod router;

use std::env;

use super::net::HELPER_ENV_VAR;

/// The entry point of the helper programs that other tests start as subprocesses. It does nothing in a normal test run.
#[test]
fn helper_process() {
    let Some(helper) = env::var_os(HELPER_ENV_VAR) else { return };
    let runtime = || tokio::runtime::Runtime::new().expect("a runtime starts");
    match helper.to_string_lossy().as_ref() {
        "foreign" => runtime().block_on(kv_store_peer::run()),
        "announcer" => announcer::run(),
        "ipfs" => runtime().block_on(ipfs_node::run("ipfs".to_owned())),
        // Its identify message is too large to be read.
        "unreadable-ipfs" => runtime().block_on(ipfs_node::run("x".repeat(10_000))),
        "names" => name_server::run(),
        "old" => legacy_mdns::run(),
        "router" => router::run(),
        other => panic!("unknown helper {other}"),
    }
}
