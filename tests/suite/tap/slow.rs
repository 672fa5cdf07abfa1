//! Builds and runs a program against each older version of libp2p that the tap supports.

use std::{env, fs, path::Path, process::Command};

use super::{assert_all_message_kinds_recorded, support::read_recording};
use crate::common::{process::RunToEnd as _, report_skipped, temp_dir, tools::report_missing_tool};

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
    // The two versions have most dependencies in common, so they share a target directory. `.ci/test` fills it first.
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
            // If there is anything left to build, the tests beside this one must not be starved.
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

#[test]
#[ignore = "reads the index of crates: cargo test -- --ignored slow::"]
fn dependency_lines_of_the_guide_select_the_matching_tap() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    if !root.join(".git").exists() {
        return report_skipped("this is not a git clone");
    }
    let guide = fs::read_to_string(root.join("docs/guide/your-program.md")).expect("the guide should be readable");
    let lines: Vec<&str> = guide.lines().filter(|line| line.starts_with("kadscope-tap = ")).collect();
    assert_eq!(lines.len(), 3);

    for line in lines {
        let (_, version) = line.rsplit_once("# libp2p ").expect("the line should name its libp2p");
        let tap = line.replace("path/to/kadscope", root.to_string_lossy().replace('\\', "/").trim_start_matches('/'));
        let manifest = format!(
            "[package]\nname = 'app'\n[lib]\npath = 'lib.rs'\n\
             [dependencies]\nlibp2p = {{ version = '{version}', features = ['kad'] }}\n{tap}\n"
        );
        let dir = temp_dir();
        fs::write(dir.path().join("Cargo.toml"), manifest).expect("failed to write the manifest");

        let output = Command::new(env!("CARGO"))
            .arg("generate-lockfile")
            .current_dir(&dir)
            .run_to_end()
            .expect("failed to run cargo");
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        let lock = fs::read_to_string(dir.path().join("Cargo.lock")).expect("cargo should write a lock file");
        assert_eq!(lock.matches("name = \"libp2p-kad\"").count(), 1, "{line}");
    }
}
