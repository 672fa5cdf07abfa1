//! Tests that the recordings of correct libp2p-kad programs pass `kadscope check`.

use std::{fs, num::NonZeroUsize, path::Path};

use kadscope_tap::Tap;
use libp2p::kad::{self, store::MemoryStore};

use super::support::{Program, default_config};
use crate::common::{
    assertions::assert_contains,
    process::{RunToEnd as _, combined_output, kadscope},
    temp_dir,
};

/// A lookup for 20 peers queries all of these, which is far more than a lookup for 5 may.
const PEER_COUNT: usize = 12;

/// Records two node lookups and a put of a program that knows all peers of a small network.
async fn record_queries(file: &Path, config: kad::Config, declare: fn(Tap<MemoryStore>) -> Tap<MemoryStore>) {
    let mut peers = Vec::new();
    for _ in 0..PEER_COUNT {
        peers.push(Program::plain(&[]).await);
    }
    let peers: Vec<&Program> = peers.iter().collect();
    let program =
        Program::tapped_with_config(&peers, config, |tap| declare(tap.record(file).expect("failed to record"))).await;

    program.query(|kad| kad.get_closest_peers(b"default".to_vec())).await;
    let two = NonZeroUsize::new(2).expect("2 is not zero");
    program.query(move |kad| kad.get_n_closest_peers(b"two".to_vec(), two)).await;
    program.put_greeting().await;
    program.shut_down().await;
}

/// Runs `kadscope check`, asserts that the recorded queries pass, and returns the output.
#[track_caller]
fn assert_passes(file: &Path, args: &[&str]) -> String {
    let output = kadscope().arg("check").args(args).arg(file).run_to_end().expect("failed to run kadscope");
    let text = combined_output(&output);
    assert_eq!(output.status.code(), Some(0), "{text}");
    for query in ["closest default", "closest two", "put greeting"] {
        assert_contains(&text, &format!("{query}   follows the rules"));
    }
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn node_lookup_is_judged_by_the_number_of_peers_that_it_wants() {
    let dir = temp_dir();
    let file = dir.path().join("recording");
    let mut config = default_config();
    config.set_replication_factor(NonZeroUsize::new(5).expect("5 is not zero"));
    record_queries(&file, config, |tap| tap).await;

    let recording = fs::read_to_string(&file).expect("failed to read the recording");
    assert_contains(&recording, "\"wanted\":20}");
    assert_contains(&recording, "\"wanted\":2}");
    assert_passes(&file, &["--k", "5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn disjoint_paths_can_be_declared_to_the_tap_or_to_check() {
    let dir = temp_dir();
    let file = dir.path().join("recording");
    let mut config = default_config();
    config.disjoint_query_paths(true);
    record_queries(&file, config, Tap::disjoint_paths).await;

    assert_contains(&assert_passes(&file, &[]), "disjoint paths)");
    assert_contains(&assert_passes(&file, &["--rules", "libp2p"]), "disjoint paths)");

    let recording = fs::read_to_string(&file).expect("failed to read the recording");
    fs::write(&file, recording.replace("\"disjoint_paths\":true,", "")).expect("failed to write the recording");
    assert_contains(&assert_passes(&file, &["--rules", "libp2p", "--disjoint-paths"]), "disjoint paths)");
}
