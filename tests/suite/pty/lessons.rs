//! The lessons of `kadscope learn`, played to their ends by a viewer who knows the answers, one who does not, and one who
//! only presses Enter.

use super::*;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Viewer {
    Right,
    Wrong,
    Silent,
}

/// Runs a lesson as a script, and checks what it expects. Returns what it prints.
fn checked(lesson: &str, seed: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("assets/lessons/{lesson}.txt"));
    let text = fs::read_to_string(&file).expect("a lesson");
    let options = text.lines().next().and_then(|line| line.split_once("kadscope run ")).expect("options").1;
    let output = Command::new(PROGRAM)
        .env("KADSCOPE_CONFIG", "")
        .arg("run")
        .args(options.split(' '))
        .args(["--seed", seed])
        .arg(&file)
        .output()
        .expect("it starts");
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    let unexpected = said.lines().find(|line| line.starts_with("not ok: expect"));
    assert_eq!(unexpected, None, "{lesson} with seed {seed} is not true: {said}");
    said
}

/// Returns the questions of a lesson, with the answers that it computes for this seed.
fn answers(lesson: &str, seed: &str) -> Vec<(String, String)> {
    let said = checked(lesson, seed);
    let questions = said.lines().filter_map(|line| line.strip_prefix("ok: ")?.rsplit_once("? "));
    questions.map(|(question, answer)| (format!("{question}?"), answer.to_owned())).collect()
}

/// Plays a lesson, and quits. Returns the responses to numbers and guesses.
fn play(lesson: &str, seed: &str, viewer: Viewer) -> Vec<String> {
    let (mut session, responses) = play_to_end(lesson, seed, viewer);
    session.type_keys("quit\r");
    session.end();
    responses
}

fn play_to_end(lesson: &str, seed: &str, viewer: Viewer) -> (Session, Vec<String>) {
    let answers = answers(lesson, seed);
    let mut session = Session::start(&["learn", lesson, "--seed", seed, "--latency", "0"]);
    session.wait_for("1 of ");
    let mut responses = Vec::new();
    let deadline = Instant::now() + TIME_LIMIT;
    loop {
        thread::sleep(Duration::from_millis(20));
        let text = session.text();
        assert!(Instant::now() < deadline, "{lesson} does not continue: {text}");
        if let Some((question, answer)) = answers.iter().find(|(question, _)| text.contains(question)) {
            let typed = match viewer {
                Viewer::Right => answer,
                Viewer::Wrong => "1000",
                Viewer::Silent => "",
            };
            session.wait_for("type a number and press Enter");
            session.type_keys(&format!("{typed}\r"));
            if viewer == Viewer::Silent {
                session.wait_for("press Enter again to see it");
                session.type_keys("\r");
            }
            wait_until(|| !session.text().contains(question), || session.contents());
            let all = ["is right.", "Close: it is", "Not 1000: it is", "The answer is"];
            let text = session.text();
            responses.extend(all.into_iter().find(|words| text.contains(words)).map(str::to_owned));
        } else if text.contains("Enter lets you guess the next step") {
            responses.extend(guess(&mut session, viewer));
        } else if text.contains("Enter runs it") || text.contains("Enter makes the next step") {
            press_enter(&mut session);
        } else if text.contains("Enter starts the next lesson") || text.contains("type a command, e.g.") {
            return (session, responses); // nothing is left to do
        }
    }
}

/// Returns a text of the screen once it stays the same: all responses are in, and the frame is whole.
pub(super) fn settled(text: impl Fn() -> String) -> String {
    let mut before = text();
    loop {
        thread::sleep(Duration::from_millis(100));
        let now = text();
        if now == before {
            return now;
        }
        before = now;
    }
}

/// Returns whether a text of the screen changes within ten seconds.
pub(super) fn changes(text: impl Fn() -> String, before: &str) -> bool {
    let since = Instant::now();
    while text() == before && since.elapsed() < Duration::from_secs(10) {
        thread::sleep(Duration::from_millis(10));
    }
    text() != before
}

/// Leaves out numbers: times always change.
pub(super) fn without_digits(text: &str) -> String {
    text.replace(|character: char| character.is_ascii_digit(), "")
}

/// Presses Enter, and waits for its effect. A second Enter would answer the next question if the program is slow. Without
/// an effect, the key came too early.
pub(super) fn press_enter(session: &mut Session) {
    // Queries and prompt.
    let lower = |session: &Session| {
        let text = session.text();
        let start = text.rfind("┌ Queries").or_else(|| text.rfind("▶ Queries")).unwrap_or(0);
        without_digits(&text[start..])
    };
    let before = settled(|| lower(session));
    if !before.contains("Enter runs it") && !before.contains("Enter makes the next step") {
        return;
    }
    session.type_keys("\r");
    changes(|| lower(session), &before);
}

/// What the page of a guess says first, and when it is complete.
const WHICH: &str = "Which nodes does the next step ask?";
const COMPLETE: &str = " right. The step asked";

/// Marks the peer that the first key selects, and then further ones, until the guess is complete.
fn mark(session: &mut Session, first: &str, further: &str) {
    let mut marked = 0;
    while !session.text().contains(COMPLETE) {
        session.type_keys(&format!("{}\r", if marked == 0 { first } else { further }));
        marked += 1;
        let is_marked = || {
            let text = session.text();
            text.contains(&format!("{marked} marked. Which else?")) || text.contains(COMPLETE)
        };
        wait_until(is_marked, || session.contents());
    }
}

/// Guesses a step: the closest peers to choose from, or the farthest.
fn guess(session: &mut Session, viewer: Viewer) -> Option<String> {
    session.type_keys("\r");
    let is_over = || {
        let hints =
            ["Enter makes the next step", "Enter runs it", "Enter starts the next lesson", "type a command, e.g."];
        hints.iter().any(|words| session.shows(words))
    };
    let is_asked = || session.text().contains(WHICH);
    wait_until(|| is_asked() || is_over() || session.shows("guess when all"), || session.contents());
    if !is_asked() {
        return None; // the lookup has just ended
    }
    if viewer != Viewer::Silent {
        let [first, further] = if viewer == Viewer::Right { ["\x1b[A", "\x1b[A"] } else { ["\x1b[H", "\x1b[B"] };
        mark(session, first, further);
    }
    session.type_keys("\x1b");
    let is_closed = || !session.shows("Esc goes back");
    wait_until(is_closed, || session.contents());
    if viewer == Viewer::Silent {
        return Some("no guess".to_owned());
    }
    wait_until(|| session.text().contains(COMPLETE), || session.contents());
    let text = session.text();
    let result: Vec<&str> = text.split(" right. The step").next()?.rsplit(' ').take(3).collect();
    Some(result.into_iter().rev().collect::<Vec<_>>().join(" "))
}

/// Plays a lesson for each viewer, and checks that the responses fit.
fn play_for_all(lesson: &str, seed: &str) {
    for viewer in [Viewer::Right, Viewer::Wrong, Viewer::Silent] {
        let responses = play(lesson, seed, viewer);
        assert!(!responses.is_empty(), "{lesson} asks nothing of {viewer:?}");
        let is_right = |response: &String| match response.split_once(" of ") {
            Some((right, all)) => right.rsplit(' ').next() == Some(all), // peers that were marked
            None => response == "is right." || response == "Close: it is", // how many are asked depends on who is first
        };
        let right = responses.iter().filter(|response| is_right(response)).count();
        let expected = if viewer == Viewer::Right { responses.len() } else { 0 };
        assert_eq!(right, expected, "{lesson} with seed {seed} for {viewer:?}: {responses:?}");
    }
}

#[test]
fn distance_lesson_can_be_played() {
    play_for_all("distance", "7");
}

#[test]
fn lookup_lesson_can_be_played() {
    play_for_all("lookup", "7");
}

#[test]
fn copies_lesson_can_be_played() {
    play_for_all("copies", "7");
}

#[test]
fn providers_lesson_can_be_played() {
    play_for_all("providers", "7");
}

#[test]
fn next_lesson_receives_every_key() {
    let (mut session, _) = play_to_end("distance", "7", Viewer::Silent);
    session.type_keys("\r");
    session.wait_for("1 of 8"); // the lesson `lookup`
    session.wait_for("Enter runs it");
    for key in ["a", "ab", "abc"] {
        session.type_keys(&key[key.len() - 1..]);
        session.wait_for(&format!("n0> {key}"));
    }
    session.type_keys("\x03quit\r");
    session.end();
}

/// Time passes in this one, and in the next.
#[test]
fn expiry_lesson_can_be_played() {
    assert!(!play("expiry", "7", Viewer::Silent).is_empty());
}

#[test]
fn churn_lesson_can_be_played() {
    assert!(!play("churn", "7", Viewer::Silent).is_empty());
}

#[test]
fn attack_lesson_can_be_played() {
    play_for_all("attack", "8");
}

/// The lesson pauses this query, so that its result does not depend on who responds first. Its `expect` would then check
/// `step`, not the query.
#[test]
fn liars_of_attack_lesson_hide_the_value() {
    let said = checked("attack", "8");
    assert!(said.contains("none has it. All 4 closest nodes found are liars"), "{said}");
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn lessons_are_true_with_ten_seeds() {
        let seeds = || (1..=10).map(|seed: u8| seed.to_string());
        thread::scope(|scope| {
            for lesson in ["distance", "lookup", "copies", "providers"] {
                scope.spawn(move || seeds().for_each(|seed| play_for_all(lesson, &seed)));
            }
            for lesson in ["expiry", "churn"] {
                for first in 0..2 {
                    let some = seeds().skip(first).step_by(2); // more at once would be too slow for their short times
                    scope.spawn(move || some.for_each(|seed| _ = play(lesson, &seed, Viewer::Wrong)));
                }
            }
        });
    }
}
