//! Scripts on the screen, and stepping through a query by hand.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use super::{
    lessons::{mark_peers, rank_candidates},
    playback::{advance, wait_for_invitation},
};
use crate::{
    common::{
        SESSION_TIMEOUT,
        assertions::assert_contains,
        process::{KADSCOPE_BIN, RunToEnd as _},
        temp_dir,
        terminal::{Terminal, key},
        wait::Deadline,
    },
    ui::pty::{headless_command, teaching::tour, write_file},
};

/// Each pair is a command that opens a page or a pane, and a text that appears only there.
const PAGES: [(&str, &str); 11] = [
    ("buckets", "your hash: "),
    ("peers", "found by"),
    ("queries", "stored it"),
    ("network", "60 running"),
    ("records", "TTL left"),
    ("copies greeting", "Copies of greeting"),
    ("table n5", "Routing table of n5"),
    ("crawl", "F6 Crawl "),
    ("census", "╭ Census "),
    ("log", "Notices, newest first"),
    ("help", "Help ─"),
];

/// Returns the script that contains `text` on a page of the manual.
fn script_from_manual(page: &str, text: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(page);
    let page = fs::read_to_string(path).expect("failed to read the page");
    let block = page.split("```").find(|block| block.contains(text)).expect("the page should contain the script");
    let (_language, script) = block.split_once('\n').expect("the block should have several lines");
    script.to_owned()
}

#[test]
fn scripts_of_manual_run_in_each_way_with_an_extra_option() {
    let folder = temp_dir();
    let survive = &write_file(&folder, "survive.kad", script_from_manual("guide/scripts.md", "# A value must survive"));
    let lecture = &write_file(&folder, "lecture.kad", include_str!("../../../../../assets/lecture.kad"));
    fs::set_permissions(lecture, fs::Permissions::from_mode(0o755)).expect("failed to set permissions");

    for (program, arguments, expected) in [
        (KADSCOPE_BIN, &["run", survive, "--demo", "100"][..], "acknowledged by 20 of 20 peers"),
        (KADSCOPE_BIN, &["run", lecture, "--k", "6"], "acknowledged by 6 of 6 peers"),
        (lecture, &["--k", "6"], "acknowledged by 6 of 6 peers"),
    ] {
        let mut command = headless_command(program, arguments);
        let output = command.run_to_end().expect("failed to start");
        assert!(output.status.success(), "{command:?}: {output:?}");
        assert_contains(&String::from_utf8_lossy(&output.stdout), expected);
    }

    for (arguments, caption) in [
        (&["learn", survive, "--latency", "0"][..], "A value must survive the loss of half of its copies."),
        (&["learn", lecture, "--k", "6"], "60 nodes are running. Each value is stored on the 6 closest."),
        (&["demo", "--script", lecture, "--k", "6"], "60 nodes are running. Each value is stored on the 6 closest."),
    ] {
        let session = Terminal::start(arguments);
        session.wait_for_wrapped(caption);
        session.quit();
    }
}

#[test]
fn script_is_played_and_can_start_over() {
    let folder = temp_dir();
    let script = "#!/usr/bin/env -S kadscope run --demo 12 --k 3\n# {nodes} nodes, k {k}.\nput a b\n";
    let path = write_file(&folder, "lecture.txt", script);
    let mut session = Terminal::start(&["demo", "--latency", "0", "--script", &path]);
    session.wait_for("12 nodes, k 3.");
    session.type_keys(key::ENTER);
    session.wait_for("press Enter for the next step");
    session.run("resume", "put a: acknowledged by 3 of 3");
    session.run("script again", "press Enter to run it");
    session.run("script none.txt", "none.txt: ");
    session.type_line("tour");
    session.wait_for_wrapped(tour::FIRST_CAPTION);
    session.quit();
}

/// Plays a script whose commands open each page, pressing only Enter.
fn play_pages(seed: &str) {
    let folder = temp_dir();
    let commands = PAGES.map(|(command, _)| format!("# Now {command}.\n{command}\n")).concat();
    let path = write_file(&folder, "pages.kad", format!("# Now put.\nput greeting hello\n{commands}# The end.\n"));
    let mut session = Terminal::start(&["demo", "60", "--k", "4", "--seed", seed, "--latency", "0", "--script", &path]);
    session.wait_for("demo, 60 nodes");
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        if state.caption() == "Now buckets." {
            break;
        }
        advance(&mut session, &state);
    }
    for (command, marker) in PAGES {
        session.wait_for(&format!("{command}   (press Enter to run it"));
        session.type_keys(key::ENTER);
        session.wait_for(marker);
    }
    session.wait_for("The end.");
    session.quit();
}

#[test]
fn pages_opened_by_script_leave_enter_to_it() {
    play_pages("7");
}

/// Opens a demo network with a paused `closest coffee`.
fn start_paused_lookup() -> Terminal {
    let mut session = Terminal::start(&["demo", "60", "--k", "4", "--seed", "7", "--latency", "0", "--expert"]);
    session.wait_for("demo, 60 nodes");
    session.type_line("pause");
    session.run("closest coffee", " is next");
    session
}

#[test]
fn steps_end_with_their_query() {
    let mut session = start_paused_lookup();
    session.run("step 30", "closest coffee: ");
    session.run("resume", "resumed: ");
    session.wait_until_hidden("PAUSED");
    session.assert_shows("closest coffee → ");
    session.quit();
}

#[test]
fn next_peers_are_hidden_while_they_can_be_guessed() {
    const NEXT_GLYPH: &str = "▸";

    let mut session = start_paused_lookup();
    session.run("guess", "Which peers does the next step query?");
    session.assert_hides(NEXT_GLYPH);

    let closest_first = session.wait_for_value("the candidates", rank_candidates);
    mark_peers(&mut session, closest_first);
    session.wait_for("3 of 3 right. The lookup queried");
    session.wait_for("✓ n");
    session.wait_for("3 responded");
    session.assert_hides(NEXT_GLYPH);

    // Another guess can follow until a step is made without one.
    session.type_keys(key::ESC);
    session.wait_for("F2 Peers");
    session.assert_hides(NEXT_GLYPH);
    session.type_keys(" ");
    session.wait_for("step 2: ");
    session.quit();
}

#[test]
fn step_of_a_later_lookup_also_has_the_number_of_its_column() {
    let mut session = Terminal::start(&["demo", "200", "--expert", "--k", "4", "--seed", "7", "--latency", "0ms"]);
    session.wait_for("demo, 200 nodes");
    session.type_line("pause");
    session.type_line("closest a");
    session.type_line("step 20");
    session.wait_for("closest a: 4 found");
    session.assert_hides("of this lookup");

    session.type_line("closest b");
    session.type_line("step");
    session.wait_for(": 3 requests sent (step 1 of this lookup)");
    session.quit();
}

mod slow {
    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn pages_opened_by_script_can_be_played_with_ten_seeds() {
        for seed in 1..=10 {
            super::play_pages(&seed.to_string());
        }
    }
}
