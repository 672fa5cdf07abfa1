//! Detects the programs that only some tests need.

use std::{path::Path, process::Command};

use super::{
    process::{KADSCOPE_BIN, RunToEnd as _, clean_command, combined_output},
    report_skipped, temp_dir,
};

/// Returns whether a program runs successfully. That it starts is not enough, because Windows has a `python3` that only
/// points to its store.
pub(crate) fn runs(program: &str, args: &[&str]) -> bool {
    Command::new(program).args(args).run_to_end().is_ok_and(|output| output.status.success())
}

/// Returns whether a program is installed, and reports the test as skipped if not.
#[track_caller]
pub(crate) fn has_tool(program: &str) -> bool {
    let is_installed = runs(program, &["--version"]);
    if !is_installed {
        report_missing_tool(program);
    }
    is_installed
}

/// Reports that a test was skipped because a program is not installed.
///
/// CI installs all of them and sets `KADSCOPE_REQUIRE_TOOLS`, which makes this a failure.
#[track_caller]
pub(crate) fn report_missing_tool(tool: &str) {
    assert!(std::env::var_os("KADSCOPE_REQUIRE_TOOLS").is_none(), "{tool} is not installed");
    report_skipped(&format!("{tool} is not installed"));
}

/// Runs a shell script after the command `mount`, in a mount namespace of its own. `$0` is kadscope, and `$1` an empty
/// directory. Returns the output, or `None` if the test must be skipped, which depends on `mount` alone.
pub(crate) fn run_with_mount(mount: &str, script: &str) -> Option<String> {
    let dir = temp_dir();
    let run = |script: &str| {
        clean_command("unshare").args(["-rm", "sh", "-c", script, KADSCOPE_BIN]).arg(dir.path()).run_to_end()
    };
    if !run(mount).is_ok_and(|output| output.status.success()) {
        report_skipped("file systems cannot be mounted");
        return None;
    }

    let output = run(&format!("{mount} && cd \"$1\" || exit\n{script}")).expect("failed to run unshare");
    assert!(output.status.success(), "{}", combined_output(&output));
    Some(combined_output(&output))
}

/// Returns a command that runs Node.js in `tests/js`, or `None` if Node.js or the npm packages are not installed.
pub(crate) fn node_js_command() -> Option<Command> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/js");
    if !dir.join("node_modules").exists() || !runs("node", &["--version"]) {
        report_missing_tool("js-libp2p (Node.js 26, and `npm install` in tests/js)");
        return None;
    }

    let mut command = Command::new("node");
    command.current_dir(dir);
    Some(command)
}
