//! Copying through the desktop's clipboard program, for which a script stands in.

use std::{env, fs, os::unix::fs::PermissionsExt};

use tempfile::TempDir;

use crate::{
    common::{
        temp_dir,
        terminal::{Terminal, key},
    },
    ui::pty::read_file,
};

/// Starts a demo whose clipboard programs run `script` in the returned folder.
fn start_with_stand_in(script: &str, variables: &[(&str, &str)]) -> (Terminal, TempDir) {
    let folder = temp_dir();
    for name in ["xclip", "pbcopy"] {
        let path = folder.path().join(name);
        fs::write(&path, format!("#!/bin/sh\ncd \"$(dirname \"$0\")\"\n{script}\n"))
            .expect("failed to write the script");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("failed to make the script executable");
    }
    let path = format!("{}:{}", folder.path().display(), env::var("PATH").unwrap_or_default());
    let session = Terminal::start_small_demo_with(&[], &[&[("PATH", &*path), ("DISPLAY", ":0")], variables].concat());
    session.wait_for("Routing table · 11");
    (session, folder)
}

#[test]
fn clipboard_program_gets_the_address_and_then_the_id() {
    let (mut session, folder) = start_with_stand_in("cat > copied; echo NOISE; echo NOISE >&2", &[]);
    session.run("id", "/memory/");
    session.type_keys("=");
    session.wait_for("copied the address of this node");
    let address = read_file(&folder, "copied");

    session.type_keys("=");
    session.wait_for("copied the ID of this node");
    let id = read_file(&folder, "copied");
    session.assert_shows(&id);
    assert!(address.ends_with(&format!("/p2p/{id}")), "{address}");
    session.assert_hides("NOISE");
    session.quit();
}

#[test]
fn hanging_clipboard_program_neither_blocks_nor_counts_as_success() {
    let (mut session, _folder) = start_with_stand_in("exec sleep 60", &[]);
    session.type_keys(key::F5);
    session.type_keys("=");
    session.wait_for("asked the terminal to copy the notice");
    session.type_keys(key::ESC);
    session.wait_for("Routing table");
    session.quit();
}
