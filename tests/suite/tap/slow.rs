//! Builds and runs a program against each older version of libp2p that the tap supports.

use std::{env, path::Path, process::Command};

use super::{assert_all_message_kinds_recorded, support::read_recording};
use crate::common::{process::RunToEnd as _, temp_dir, tools::report_missing_tool};

/// Returns a cargo command for the test program that uses the given libp2p version.
fn cargo(subcommand: &str, version: &str) -> Command {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/versions").join(version).join("Cargo.toml");
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args([subcommand, "--locked", "--manifest-path"]).arg(manifest);
    command
}

#[test]
#[ignore = "builds libp2p twice: cargo test -- --ignored slow::"]
fn program_with_an_older_libp2p_is_seen_completely() {
    let dir = temp_dir();
    // The two versions have most dependencies in common, so they share a target directory.
    let target_dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("versions");

    for version in ["libp2p-0.55", "libp2p-0.56"] {
        let fetch_status = cargo("fetch", version).run_to_end().expect("failed to run cargo").status;
        if !fetch_status.success() {
            report_missing_tool(&format!("{version}, which cannot be downloaded,"));
            return;
        }

        let requester_file = dir.path().join(format!("{version}-requester"));
        let responder_file = dir.path().join(format!("{version}-responder"));
        let output = cargo("run", version)
            .args(["--jobs=1", "--target-dir"])
            .arg(&target_dir)
            .arg("--")
            .args([&requester_file, &responder_file])
            .run_to_end()
            .expect("failed to run cargo");
        assert!(output.status.success(), "{version}: {}", String::from_utf8_lossy(&output.stderr));

        assert_all_message_kinds_recorded(&read_recording(&requester_file), &read_recording(&responder_file));
    }
}
