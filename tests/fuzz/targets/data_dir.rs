//! Opens a data directory in which the input is the journal and both cache files.
//!
//! The lock file is left out: serde parses it, and only after a second node has waited a second for the lock.

#![no_main]

use std::{fs, path::Path};

use kadscope_engine::{
    data::{DataDir, Discovery, LockOwner, LockedDir, Network},
    dht::{Key, PROTOCOL},
    event::RecordKind,
};
use kadscope_fuzz::{reset_peer_names, sample_peer};
use libfuzzer_sys::fuzz_target;

/// The names of the cache files contain the hash of the default network.
const FILES: [&str; 4] =
    ["records.jsonl", "dropped-0132857e2d09.jsonl", "held-0132857e2d09.jsonl", "peers-0132857e2d09.jsonl"];

fn open(dir: &Path) -> Result<DataDir, String> {
    let network = Network::new(None, PROTOCOL, None);
    LockedDir::new(dir, &LockOwner::current_process("serve", None), network)
        .and_then(|locked| DataDir::open(locked, Discovery::Named))
        .map_err(|error| error.to_string())
}

fn list_records(data: &DataDir) -> Vec<(RecordKind, Key, Vec<u8>)> {
    data.records().map(|(kind, key, value)| (kind, key.clone(), value.to_vec())).collect()
}

fuzz_target!(|bytes: &[u8]| {
    reset_peer_names();

    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    for name in FILES {
        fs::write(dir.path().join(name), bytes).expect("failed to write a file");
    }
    let Ok(data) = open(dir.path()) else { return };

    let held_records = data.held_records_file();
    assert!(held_records.exists(), "the names of the cache files have changed");
    let _ = held_records.read(|_, _| {});
    let _ = data.tombstones_file().read(|_, _| {});
    let _ = data.peers_file().read(|_, _| {});
    let records = list_records(&data);
    for (kind, key, _) in &records {
        data.last_sent(*kind, key, &sample_peer());
    }

    drop(data);

    // Opening has rewritten the journal, which must not have lost or damaged anything.
    let mut reopened = open(dir.path()).expect("the rewritten journal should be valid");
    assert!(reopened.take_warnings().iter().all(|warning| warning.code() == "data_other_network"));
    assert_eq!(list_records(&reopened), records);
});
