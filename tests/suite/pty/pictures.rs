//! Creates the pictures of the manual: `cargo test --test suite -- --ignored pictures::`.

use std::{collections::BTreeMap, fmt::Write as _};

use super::*;

fn open_window(arguments: &[&str], columns: u16, rows: u16) -> Session {
    let session = Session::start(arguments);
    session.resize(rows, columns);
    session.wait_for("demo network of");
    thread::sleep(Duration::from_millis(500));
    session
}

/// Saves the screen as a picture.
fn save_picture(session: &mut Session, name: &str) {
    session.type_keys(&format!("screen {name}\r"));
    session.wait_for(&format!("saved {name}"));
    session.type_keys("clear\r");
    let svg = fs::read_to_string(session.home.path().join(name)).expect("it is written");
    fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("assets").join(name), &svg).expect("it can be written");
    assert!(svg.starts_with("<svg") && svg.ends_with("</svg>\n"), "{name}");
}

/// Seconds that each frame of the moving picture is shown, and the last one.
const FRAME: (usize, usize) = (2, 5);

/// Returns pictures of the same size as one that moves. Each line of a picture is an element. Those that all frames have
/// stand still; the others are grouped by the frames in which they are visible.
fn moving(frames: &[String]) -> String {
    let is_element = |line: &&str| {
        line.starts_with("<rect x")
            || line.starts_with("<text") && !line.contains(".svg") && !line.ends_with(">&gt;</text>")
    }; // without `> screen FILE`
    let mut shown: BTreeMap<&str, Vec<bool>> = BTreeMap::new();
    let mut order = Vec::new();
    for (nth, frame) in frames.iter().enumerate() {
        for line in frame.lines().filter(is_element) {
            let visible = shown.entry(line).or_insert_with(|| {
                order.push(line);
                vec![false; frames.len()]
            });
            visible[nth] = true;
        }
    }
    let mut groups: Vec<(&[bool], String)> = Vec::new();
    for line in order {
        let visible = shown[line].as_slice();
        let group = groups.iter().position(|(other, _)| *other == visible).unwrap_or_else(|| {
            groups.push((visible, String::new()));
            groups.len() - 1
        });
        groups[group].1.extend([line, "\n"]);
    }
    let seconds = FRAME.0 * (frames.len() - 1) + FRAME.1;
    let mut moving = String::new();
    moving.extend(frames[0].lines().take_while(|line| !is_element(line)).flat_map(|line| [line, "\n"]));
    for (nth, (visible, lines)) in groups.iter().enumerate() {
        if visible.iter().all(|visible| *visible) {
            moving += lines;
            continue;
        }
        let at = |frame: usize| frame * FRAME.0 * 100_000 / seconds; // thousandths of a percent
        let state = |visible: &bool| if *visible { "visible" } else { "hidden" };
        let steps = visible.iter().enumerate().map(|(frame, visible)| {
            format!("{}.{:03}%{{visibility:{}}}", at(frame) / 1000, at(frame) % 1000, state(visible))
        });
        let steps: String = steps.collect();
        let _ = write!(
            moving,
            "<style>@keyframes f{nth}{{{steps}100%{{visibility:{}}}}}</style>\n\
             <g style=\"animation:f{nth} {seconds}s step-end infinite\">\n{lines}</g>\n",
            state(&visible[visible.len() - 1])
        );
    }
    moving + "</svg>\n"
}

/// The first picture of the README: a lookup, step by step.
#[test]
#[ignore = "writes into the tree: cargo test --test suite -- --ignored pictures::"]
fn moving_picture_of_lookup_is_taken() {
    let mut session = open_window(&["demo", "200", "--k", "4", "--seed", "7", "--expert"], 110, 32);
    session.type_keys("put greeting hello\r");
    session.wait_for("Stored at 4");
    session.type_keys("be far:1\rlatency 50ms\rpause\rget greeting\r");
    session.wait_for("Ask the 3 closest");
    let mut frames = Vec::new();
    while frames.len() < 12 {
        let name = format!("{}.svg", frames.len());
        session.type_keys(&format!("clear\rscreen {name}\r"));
        session.wait_for(&format!("saved {name}"));
        frames.push(fs::read_to_string(session.home.path().join(name)).expect("it is written"));
        if session.shows("so the search ended") {
            break;
        }
        session.type_keys(" ");
        thread::sleep(Duration::from_secs(1)); // for the responses
    }
    assert!(frames.len() > 3, "the lookup has steps");
    fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("assets/steps.svg"), moving(&frames)).expect("can be written");
    session.type_keys("quit\r");
    session.end();
}

#[test]
#[ignore = "writes into the tree: cargo test --test suite -- --ignored pictures::"]
fn pictures_of_manual_are_taken() {
    let page = crate::html::Lecture::of_manual().page();
    fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("assets/lecture.html"), page).expect("can be written");
    let mut screen = open_window(&["demo", "--seed", "7", "--expert"], 140, 42);
    screen.type_keys("put greeting hello world\r");
    screen.wait_for("Stored at 20");
    screen.type_keys("get greeting\r");
    screen.wait_for("✓ get greeting: hello world (found");
    save_picture(&mut screen, "screen.svg");
    screen.type_keys("\x1bOR\x1bOR"); // F3 twice
    screen.wait_for("not known");
    save_picture(&mut screen, "tree.svg");
    screen.type_keys("kill holders:10\r");
    screen.wait_for("stopped");
    screen.type_keys("\x1b[17~"); // F6
    screen.wait_for("Network");
    save_picture(&mut screen, "network.svg");
    screen.type_keys("quit\r");
    screen.end();

    let times = ["--k", "4", "--record-ttl", "40s", "--republish", "12s"];
    let mut records = open_window(&[&["demo", "60", "--seed", "7", "--expert"], &times[..]].concat(), 140, 28);
    for (line, done) in [("put greeting hello world", "Stored at 4"), ("provide greeting", "told 4")] {
        records.type_keys(&format!("{line}\r"));
        records.wait_for(done);
    }
    records.type_keys("be n45\r");
    records.wait_for("switched to n45");
    records.type_keys("\x1b[18~"); // F7
    records.wait_for("sent by n0");
    thread::sleep(Duration::from_secs(14)); // long enough for one renewal of each record
    save_picture(&mut records, "records.svg");
    records.type_keys("quit\r");
    records.end();

    let mut lookup = open_window(&["demo", "1000", "--seed", "7", "--expert", "--latency", "50ms"], 160, 48);
    lookup.type_keys("put greeting hello world\r");
    lookup.wait_for("Stored at 20");
    lookup.type_keys("\x1bOS\x1b[B\r"); // F4, down, Enter
    lookup.wait_for("Esc goes back");
    save_picture(&mut lookup, "lookup.svg");
    lookup.type_keys("quit\r");
    lookup.end();
}

#[test]
#[ignore = "writes into the tree: cargo test --test suite -- --ignored pictures::"]
fn pictures_of_networks_are_taken() {
    let mut screen = open_window(&["demo", "200", "--seed", "7", "--expert", "--latency", "10ms"], 140, 36);
    for (line, done) in [("put greeting hello world", "Stored at 20"), ("copies greeting --every 1s", "held by 20 of")]
    {
        screen.type_keys(&format!("{line}\r"));
        screen.wait_for(done);
    }
    thread::sleep(Duration::from_secs(4)); // several rounds of checks
    screen.type_keys("kill holders:5\r");
    screen.wait_for("held by 15 of");
    thread::sleep(Duration::from_secs(4)); // several more rounds
    save_picture(&mut screen, "copies.svg");
    for (line, done) in [
        ("copies off", "stopped the repeated checks"),
        ("kill random:25", "stopped n"),
        ("crawl --tables", "peers found"),
    ] {
        screen.type_keys(&format!("{line}\r"));
        screen.wait_for(done);
    }
    save_picture(&mut screen, "crawl.svg");
    screen.type_keys("quit\r");
    screen.end();
}
