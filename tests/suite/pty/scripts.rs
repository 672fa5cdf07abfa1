//! The scripts of the manual, started in each way that it describes, each with an option more.

use std::os::unix::fs::PermissionsExt as _;

use super::*;

/// Returns the script on this page of the manual that contains this text.
fn script(page: &str, text: &str) -> String {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(page);
    let page = fs::read_to_string(page).expect("a page");
    let block = page.split("```").find(|block| block.contains(text)).expect("a script").to_owned();
    let inner = block.split_once("<<'END'\n").and_then(|(_, rest)| Some(rest.split_once("\nEND\n")?.0.to_owned()));
    inner.unwrap_or_else(|| block.split_once('\n').expect("several lines").1.to_owned())
}

#[test]
fn script_runs_in_each_way_with_an_option_more() {
    let folder = tempfile::tempdir().expect("a folder");
    let [survive, lecture] = ["survive.kad", "lecture.kad"].map(|name| folder.path().join(name));
    fs::write(&survive, script("scripting.md", "# A value must survive")).expect("can be written");
    fs::write(&lecture, script("learn.md", "# One copy is enough.")).expect("can be written");
    fs::set_permissions(&lecture, fs::Permissions::from_mode(0o755)).expect("can be changed");
    let [survive, lecture] = [&survive, &lecture].map(|path| path.to_str().expect("is text"));

    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", Path::new(PROGRAM).parent().expect("a folder").display());
    for (program, arguments, stored) in [
        (PROGRAM, &["run", survive, "--demo", "100"][..], "acknowledged by 20 of 20 peers"),
        (PROGRAM, &["run", lecture, "--k", "6"], "acknowledged by 6 of 6 peers"),
        (lecture, &["--k", "6"], "acknowledged by 6 of 6 peers"),
    ] {
        let mut command = Command::new(program);
        let output = command.args(arguments).env("PATH", &path).env("KADSCOPE_CONFIG", "").output().expect("it starts");
        let said = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
        assert!(said.contains(stored) && output.status.success(), "{program} {arguments:?}: {said}");
    }
    for (arguments, caption) in [
        (&["learn", survive, "--latency", "0"][..], "A value must survive the loss of half of its copies."),
        (&["learn", lecture, "--k", "6"], "60 nodes run here. Each value is stored at the 6 closest."),
        (&["demo", "--script", lecture, "--k", "6"], "60 nodes run here. Each value is stored at the 6 closest."),
    ] {
        let mut session = Session::start(arguments);
        wait_until(|| session.text().contains(caption), || format!("{arguments:?}: {}", session.contents()));
        session.type_keys("quit\r");
        session.end();
    }
}

/// Commands that open a page or a pane, and what only that shows.
const PAGES: [(&str, &str); 11] = [
    ("buckets", "equal bits 0"),
    ("peers", "demo"),
    ("queries", "has it"),
    ("network", "60 running"),
    ("records", "TTL left"),
    ("copies greeting", "Copies of greeting"),
    ("table n5", "Routing table of n5"),
    ("crawl", "Crawl of"),
    ("census", "Census · Esc"),
    ("log", "Log of notices"),
    ("help", "Help · Esc"),
];

/// Plays a script whose commands open each page, with Enter alone.
fn play_pages(seed: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("pages.kad");
    let lines = PAGES.map(|(line, _)| format!("# Now {line}.\n{line}\n")).concat();
    let text = format!("# Now put.\nput greeting hello\n{lines}# The end.\n");
    fs::write(&file, text).expect("the folder is new");
    let file = file.to_str().expect("is text");
    let mut session = Session::start(&["demo", "60", "--k", "4", "--seed", seed, "--latency", "0", "--script", file]);
    session.wait_for("demo network of 60");
    let deadline = Instant::now() + TIME_LIMIT;
    while !session.shows("Now buckets.") {
        assert!(Instant::now() < deadline, "seed {seed}: the query does not end: {}", session.contents());
        lessons::press_enter(&mut session);
    }
    for (line, shown) in PAGES {
        session.wait_for(&format!("{line}   Enter runs it"));
        session.type_keys("\r");
        wait_until(|| session.shows(shown), || format!("seed {seed}, {line}: {}", session.contents()));
    }
    session.wait_for("The end.");
    session.type_keys("quit\r");
    session.end();
}

#[test]
fn pages_of_script_never_take_enter_from_it() {
    play_pages("7");
}

/// A screen reader reads what changes on a terminal aloud, again and again.
#[test]
fn lines_at_terminal_never_change() {
    let mut session = Session::start(&["run", "--demo", "3", "-"]);
    session.wait_for("type a command");
    session.type_keys("wait 3s\r");
    session.wait_for("ok: waited 3s");
    assert!(session.shows("kadscope: wait 3s …"), "{}", session.contents());
    assert!(!session.bytes().contains(&0x1b), "{}", session.contents());
    session.type_keys("quit\r");
    session.end();
}

#[test]
fn pasted_lines_about_same_key_run_one_after_another() {
    let mut session = Session::start(&["demo", "30", "--expert", "--seed", "7", "--latency", "100ms"]);
    session.wait_for("demo network of 30");
    session.type_keys("\x1b[200~# my homework\nput a b\n```\nkill holders:2:a\nget a\n\x1b[201~\r\r\r");
    session.wait_for("`get a` starts when `kill holders:2:a` has ended");
    session.wait_for("get a: b (found here and at 18 ");
    wait_until(|| !session.shows("starts when"), || session.contents());
    session.type_keys("# a note\r");
    session.type_keys("quit\r");
    session.end();

    let mut session = Session::start(&["demo", "30", "--seed", "7", "--latency", "100ms"]); // with the tour
    session.wait_for("put greeting hello   Enter runs it");
    session.type_keys("put greeting hello\rget greeting\r");
    session.type_keys("\x1b[15~"); // F5, the log
    session.wait_for("get greeting: hello (found here and at 20 peers)");
    session.type_keys("quit\r");
    session.end();
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn pages_of_script_can_be_played_with_ten_seeds() {
        (1..=10).for_each(|seed: u8| play_pages(&seed.to_string()));
    }
}
