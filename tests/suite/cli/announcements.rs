//! A script's announcement beside a peer that is slow to read it.

use std::{
    process::Output,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use crate::common::{
    assertions::assert_contains,
    process::{loopback_args, run_kadscope, stderr_text},
    scripted::{ADD_PROVIDER, ScriptedPeer, ScriptedResponse, encode_message},
};

/// Runs `provide` beside a peer that is given the number of each announcement. Also returns how many there were.
async fn provide(respond: fn(usize) -> ScriptedResponse) -> (Output, usize) {
    let count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&count);
    let peer = ScriptedPeer::start_public(move |kind, _| match kind {
        ADD_PROVIDER => respond(counter.fetch_add(1, Ordering::Relaxed)),
        _ => ScriptedResponse::Bytes(encode_message(kind, &[])),
    })
    .await;
    let address = format!("{}/p2p/{}", peer.address, peer.peer);
    let options = loopback_args(&["--peer", &address]);
    let output = run_kadscope(&options, &["provide film"]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    (output, count.load(Ordering::Relaxed))
}

#[tokio::test(flavor = "multi_thread")]
async fn exit_warns_if_a_stalled_peer_never_ends_the_stream() {
    let (output, _) = provide(|_| ScriptedResponse::Unfinished(Vec::new())).await;
    assert_contains(&stderr_text(&output), "stopped before any peer was seen to read the announcement of film");
}

#[tokio::test(flavor = "multi_thread")]
async fn announcement_is_resent_if_its_connection_closes_before_its_stream() {
    let (output, count) =
        provide(|number| if number == 0 { ScriptedResponse::Disconnect } else { ScriptedResponse::Bytes(Vec::new()) })
            .await;
    assert_eq!(count, 2);
    assert_eq!(stderr_text(&output), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_keeps_disconnecting_is_redialed_once() {
    let (output, count) = provide(|_| ScriptedResponse::Disconnect).await;
    assert_eq!(count, 2);
    assert_contains(&stderr_text(&output), "the announcement of film");
}
