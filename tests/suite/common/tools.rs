//! Detects the programs that only some tests need.

use std::{path::Path, process::Command};

use super::{process::RunToEnd as _, report_skipped};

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

/// Returns a command that runs Node.js in `tests/js`, or `None` if Node.js or the npm packages are not installed.
pub(crate) fn node_js_command() -> Option<Command> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/js");
    if !dir.join("node_modules").exists() || !runs("node", &["--version"]) {
        report_missing_tool("js-libp2p (Node.js, and `npm install` in tests/js)");
        return None;
    }

    let mut command = Command::new("node");
    command.current_dir(dir);
    Some(command)
}
