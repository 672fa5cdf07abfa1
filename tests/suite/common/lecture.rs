//! Runs a lecture script, and exports it as a web page.

use std::{fs, process::Stdio};

use tempfile::TempDir;

use super::process::{RunToEnd as _, kadscope};

const SHEBANG: &str = "#!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7\n";

/// A temporary directory that contains the script `lecture.kad`.
pub(crate) struct Lecture {
    pub(crate) dir: TempDir,
}

pub(crate) struct RunResult {
    pub(crate) exit_code: Option<i32>,
    /// Standard output, followed by standard error.
    pub(crate) output: String,
}

impl Lecture {
    pub(crate) fn new(script: &str) -> Self {
        // Ubuntu's Chromium is a snap, which has its own /tmp, but can open pages below the home directory.
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("failed to create directory");
        let lecture = Self { dir };
        lecture.write("lecture.kad", &format!("{SHEBANG}{script}"));
        lecture
    }

    /// Creates the example lecture of the manual.
    pub(crate) fn from_manual() -> Self {
        let lecture = Self::new("");
        lecture.write("lecture.kad", include_str!("../../../assets/lecture.kad"));
        lecture
    }

    pub(crate) fn run(&self, args: &[&str]) -> RunResult {
        let mut command = kadscope();
        command.args(args).current_dir(&self.dir).stdin(Stdio::null());
        let output = command.run_to_end().expect("failed to start kadscope");
        RunResult {
            exit_code: output.status.code(),
            output: String::from_utf8([output.stdout, output.stderr].concat()).expect("output should be UTF-8"),
        }
    }

    #[track_caller]
    pub(crate) fn run_successfully(&self, args: &[&str]) {
        let result = self.run(args);
        assert_eq!(result.exit_code, Some(0), "{args:?} failed: {}", result.output);
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.dir.path().join(file)).unwrap_or_else(|error| panic!("failed to read {file}: {error}"))
    }

    pub(crate) fn write(&self, file: &str, content: &str) {
        fs::write(self.dir.path().join(file), content)
            .unwrap_or_else(|error| panic!("failed to write {file}: {error}"));
    }

    /// Runs kadscope with `--html`, and returns the page.
    pub(crate) fn export(&self, args: &[&str]) -> String {
        self.run_successfully(&[args, &["--html", "lecture.html"]].concat());
        self.read("lecture.html")
    }
}
