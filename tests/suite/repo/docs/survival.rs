//! Checks that the examples in which a value survives the loss of half of its copies fail if all copies are lost.

use std::fs;

use super::{load_page, split_shell_commands};
use crate::common::{
    assertions::assert_contains,
    process::{RunToEnd as _, combined_output, kadscope},
    temp_dir,
};

const LECTURE: &str = include_str!("../../../../assets/lecture.kad");

/// Runs the first `kadscope run` of a page twice: as it is, and with all holders stopped instead of half of them.
fn assert_fails_only_without_copies(page_name: &str) {
    let page = load_page(page_name);
    let commands = page.transcript_lines("$ ");
    let command = commands.iter().find(|line| line.text.starts_with("kadscope run ")).expect("the page has an example");

    for (holders, status, result) in
        [("holders:half", 0, "\nok: get greeting: hello"), ("holders:all", 1, "\nnot ok: get greeting: not found")]
    {
        let dir = temp_dir();
        for block in page.code_blocks() {
            if let Some(name) = block.file_name() {
                fs::write(dir.path().join(name), block.text().replace("holders:half", holders))
                    .expect("failed to write the file");
            }
        }

        fs::write(dir.path().join("lecture.kad"), LECTURE.replace("closest:3", holders))
            .expect("failed to write the file");
        let words = split_shell_commands(&command.text.replace("holders:half", holders)).remove(0);
        let output = kadscope().args(&words[1..]).current_dir(&dir).run_to_end().expect("failed to start kadscope");

        let text = combined_output(&output);
        assert_eq!(output.status.code(), Some(status), "{holders}: {text}");
        assert_contains(&text, result);
    }
}

#[test]
fn survival_script_can_fail() {
    assert_fails_only_without_copies("scripts.md");
}

#[test]
fn lecture_can_fail() {
    assert_fails_only_without_copies("teaching.md");
}
