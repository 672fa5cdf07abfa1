//! The guided tour of `demo`, and scripts on the screen.

use super::*;

/// Part of each caption of the tour, in order.
const CAPTIONS: [&str; 8] = [
    "Which nodes keep the value",
    "Can another node find it?",
    "You are another node now",
    "Enter stops two of",
    "Is the value lost?",
    "the others still have it",
    "has no copy any more",
    "That was the tour",
];

/// Plays the tour to its end: presses Enter whenever the prompt says what it does. If the viewer `looks_around`, runs another
/// command before each suggested one. Returns the captions seen, and the steps made.
fn play_tour(arguments: &[&str], looks_around: bool) -> (Vec<&'static str>, usize) {
    let mut session = Session::start(&[&["demo", "60", "--latency", "10ms"], arguments].concat());
    let (mut captions, mut steps) = (Vec::new(), 0);
    let deadline = Instant::now() + TIME_LIMIT;
    while captions.last() != CAPTIONS.last() {
        let text = session.text();
        assert!(Instant::now() < deadline, "the tour does not continue: {}", session.contents());
        if let Some(caption) = CAPTIONS.iter().find(|caption| text.contains(**caption))
            && captions.last() != Some(caption)
        {
            captions.push(*caption);
            let has_panes = looks_around && captions.len() > 1 || Some(caption) == CAPTIONS.last();
            wait_until(|| session.shows("F2 Peers") == has_panes, || session.contents());
            if looks_around {
                session.type_keys(&format!("closest other{}\r", captions.len()));
                session.wait_for(&format!("closest other{}: ", captions.len()));
            }
        } else if text.contains("Enter runs it") || text.contains("Enter makes the next step") {
            steps += usize::from(text.contains("Enter makes the next step"));
            lessons::press_enter(&mut session);
        }
        thread::sleep(Duration::from_millis(20));
    }
    session.type_keys("quit\r");
    session.end();
    (captions, steps)
}

#[test]
fn tour_shows_one_picture_and_then_all_panes() {
    let (captions, steps) = play_tour(&[], false);
    assert_eq!(captions, CAPTIONS);
    assert!((2..=10).contains(&steps), "{steps}");
}

#[test]
fn tour_can_be_played_with_own_commands_in_between() {
    let (captions, _) = play_tour(&["--seed", "7"], true);
    assert_eq!(captions, CAPTIONS);
}

/// The first lines of the README, typed at once and after the first caption was read.
#[test]
fn first_lines_of_readme_work_at_any_time() {
    for is_read in [false, true] {
        let mut session = Session::start(&["demo"]);
        session.wait_for(if is_read { "begins with" } else { "n0>" });
        session.type_keys("put greeting hello\rget greeting\r");
        session.wait_for("put greeting: acknowledged by 4 of 4 peers");
        session.wait_for("get greeting: hello (found here and at ");
        assert!(!session.shows("PAUSED"), "{}", session.contents());
        session.type_keys("quit\r");
        session.end();
    }
}

/// In tmux and over slow lines, Esc and the next key arrive together.
#[test]
fn escape_followed_at_once_by_command_closes_and_runs_it() {
    let mut session = Session::start(&["demo", "12", "--expert", "--latency", "0"]);
    session.wait_for("demo network of 12");
    let places =
        [("on a page", "?", "Esc goes back"), ("in a list", "\x1bOQ", "▶ Peers"), ("in a filter", "/n3", "> /n3")];
    for (nth, (place, keys, shown)) in places.into_iter().enumerate() {
        for command in ["put", "get"] {
            session.type_keys(keys);
            wait_until(|| session.shows(shown) || session.shows("/n3"), || format!("{place}: {}", session.contents()));
            let (line, result) = match command {
                "put" => (format!("put key{nth} value"), format!("put key{nth}: acknowledged")),
                _ => (format!("get key{nth}"), format!("get key{nth}: value")),
            };
            session.type_keys(&format!("\x1b{line}\r"));
            session.wait_for(&result);
            let is_closed = || ["Esc goes back", "/n3", "PAUSED"].iter().all(|words| !session.shows(words));
            wait_until(is_closed, || format!("{place}: {}", session.contents()));
        }
    }
    session.type_keys("quit\r");
    session.end();
}

#[test]
fn steps_end_with_their_query() {
    let mut session = Session::start(&["demo", "60", "--k", "4", "--latency", "0", "--expert", "--seed", "1"]);
    session.wait_for("demo network of 60");
    session.type_keys("pause\rclosest coffee\rstep 30\r");
    session.wait_for("closest coffee: ");
    session.type_keys("resume\r");
    session.wait_for("resumed: ");
    wait_until(|| !session.shows("PAUSED"), || session.contents());
    assert!(session.shows("closest coffee: "), "its result stays: {}", session.contents());
    session.type_keys("quit\r");
    session.end();
}

#[test]
fn script_is_played_and_can_start_over() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("lecture.txt");
    let lines = "#!/usr/bin/env -S kadscope run --demo 12 --k 3\n# {nodes} nodes, k {k}.\nput a b\n";
    fs::write(&file, lines).expect("the folder is new");
    let mut session = Session::start(&["demo", "--latency", "0", "--script", &file.display().to_string()]);
    session.wait_for("12 nodes, k 3.");
    session.type_keys("\r");
    session.wait_for("PAUSED");
    session.type_keys("resume\r");
    session.wait_for("put a: acknowledged by 3 of 3");
    session.type_keys("script again\r");
    session.wait_for("Enter runs it");
    session.type_keys("script none.txt\r");
    session.wait_for("none.txt: ");
    session.type_keys("tour\r");
    session.wait_for(CAPTIONS[0]);
    session.type_keys("quit\r");
    session.end();
}

#[test]
fn next_peers_are_hidden_until_guess_is_complete() {
    let mut session = Session::start(&["demo", "60", "--k", "4", "--seed", "7", "--latency", "0", "--expert"]);
    session.wait_for("demo network of 60");
    session.type_keys("pause\rclosest coffee\r");
    session.wait_for("next step asks");
    session.type_keys("guess\r");
    session.wait_for("Which nodes does the next step ask?");
    let hides_next = || !session.shows("next step asks n") && !session.shows("▸ next"); // in a whole frame
    wait_until(hides_next, || session.contents());
    let [up, enter] = ["\x1b[A", "\r"]; // the first key selects the closest
    session.type_keys(&format!("{up}{enter}{up}{enter}"));
    session.wait_for("2 marked. Which else?");
    session.type_keys(&format!("{up}{enter}"));
    session.wait_for("3 of 3 right. The step asked");
    session.wait_for("✓ right");
    wait_until(|| !session.shows("next step asks n"), || format!("the next guess is not fair: {}", session.contents()));
    session.type_keys("\x1b");
    wait_until(|| !session.shows("Esc goes back"), || session.contents());
    assert!(!session.shows("next step asks n"), "another guess can follow: {}", session.contents());
    session.type_keys(" ");
    session.wait_for("step 2: ");
    session.type_keys("quit\r");
    session.end();
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn guided_tour_is_same_with_ten_seeds() {
        for seed in 1..=10 {
            let (captions, steps) = play_tour(&["--seed", &seed.to_string()], false);
            assert_eq!(captions, CAPTIONS, "seed {seed}");
            assert!(steps >= 2, "seed {seed}: {steps}");
        }
    }
}
