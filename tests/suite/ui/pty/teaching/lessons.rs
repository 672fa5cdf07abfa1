//! The lessons of `kadscope learn`, played to their ends.

use std::{cmp::Reverse, fs, path::Path};

use super::playback::{Invitation, ScriptState, advance, wait_for_invitation};
use crate::{
    common::{
        SESSION_TIMEOUT,
        assertions::assert_contains,
        process::{KADSCOPE_BIN, RunToEnd as _},
        terminal::{Terminal, key, pty_size, unwrap_lines},
        wait::Deadline,
    },
    ui::pty::headless_command,
};

const GUESS_PAGE_TITLE: &str = "Query #";
const GUESS_RESULT: &str = "lookup queried the ";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Viewer {
    AlwaysRight,
    AlwaysWrong,
    OnlyPressesEnter,
}

/// How the lesson judged an answer or a guess.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Feedback {
    Right,
    Wrong,
    Skipped,
}

/// Runs a lesson without a screen, checks its `expect` lines, and returns its output.
fn run_headless(lesson: &str, seed: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("assets/lessons/{lesson}.txt"));
    let script = fs::read_to_string(&path).expect("failed to read the lesson");
    let shebang = script.lines().next().unwrap_or_default();
    let (_, options) = shebang.split_once("kadscope run ").expect("the lesson should start with a shebang");
    let mut command = headless_command(KADSCOPE_BIN, &["run"]);
    command.args(options.split(' ')).args(["--seed", seed]).arg(&path);
    let output = command.run_to_end().expect("failed to start");
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let failure = stdout.lines().find(|line| line.starts_with("not ok: expect"));
    assert_eq!(failure, None, "{lesson} with seed {seed}:\n{stdout}");
    stdout
}

/// Finds the answer to the question in `caption` in the output of [`run_headless`].
fn right_answer(caption: &str, headless_output: &str) -> String {
    let mut quizzes = headless_output.lines().filter_map(|line| line.strip_prefix("ok: ")?.rsplit_once("? "));
    let quiz = quizzes.find(|(question, _)| caption.ends_with(&format!("{question}?")));
    let (_, answer) = quiz.unwrap_or_else(|| panic!("{caption:?} has no answer in\n{headless_output}"));
    answer.to_owned()
}

/// Plays a lesson to its end, and checks that it judges every answer as the viewer deserves.
///
/// Only a viewer who is always right needs `headless_output`.
fn play_to_end(lesson: &str, seed: &str, viewer: Viewer, headless_output: &str) -> Terminal {
    let mut session = Terminal::start(&["learn", lesson, "--seed", seed, "--latency", "0"]);
    let mut feedback = Vec::new();
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        match state.invitation {
            Some(Invitation::AnswerQuiz) => {
                let answer = || right_answer(&state.caption(), headless_output);
                feedback.push(answer_quiz(&mut session, &state, viewer, answer));
            }
            Some(Invitation::Guess) => feedback.push(guess(&mut session, &state, viewer)),
            Some(Invitation::StartNextLesson | Invitation::TypeCommand) => break,
            _ => press_enter(&mut session, &state),
        }
    }

    let expected = match viewer {
        Viewer::AlwaysRight => Feedback::Right,
        Viewer::AlwaysWrong => Feedback::Wrong,
        Viewer::OnlyPressesEnter => Feedback::Skipped,
    };
    assert_eq!(feedback.is_empty(), lesson == "providers", "the questions of {lesson}");
    assert_eq!(feedback, vec![expected; feedback.len()], "{lesson} with seed {seed}");
    session
}

/// Moves on from any state of a script. It guesses wrong on purpose, to trigger the longest feedback.
pub(super) fn move_on(session: &mut Terminal, state: &ScriptState) {
    match state.invitation {
        Some(Invitation::AnswerQuiz) if state.caption().contains("hops") => {
            session.type_keys("5");
            advance(session, state);
        }
        Some(Invitation::AnswerQuiz) => {
            answer_quiz(session, state, Viewer::OnlyPressesEnter, String::new);
        }
        Some(Invitation::Guess) => drop(guess(session, state, Viewer::AlwaysWrong)),
        _ => press_enter(session, state),
    }
}

/// Advances a lesson, and waits for the effects that the next page depends on.
fn press_enter(session: &mut Terminal, state: &ScriptState) {
    match state.invitation {
        Some(Invitation::RunCommand) if session.shows(">  kill ") => stop_nodes(session, state),
        Some(Invitation::RunCommand) if session.shows(">  be ") => switch_node(session, state),
        Some(Invitation::RunCommand) if session.shows(">  sybils ") && !session.shows(">  sybils off") => {
            start_sybils(session, state);
        }
        _ => advance(session, state),
    }
}

/// Starts a lesson in a window that has room for its figures.
fn start_lesson(lesson: &str, options: &[&str]) -> Terminal {
    let arguments = [&["learn", lesson, "--latency", "0"], options].concat();
    Terminal::start_with_size(pty_size(36, 120), KADSCOPE_BIN, &arguments, &[])
}

/// Advances a lesson until it waits at a caption that contains `text`.
pub(super) fn play_until(session: &mut Terminal, text: &str) {
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(session);
        if state.caption().contains(text) {
            return;
        }
        assert_ne!(state.invitation, Some(Invitation::StartNextLesson), "no caption contains {text:?}");
        assert_ne!(state.invitation, Some(Invitation::StartOver), "{}", session.contents());
        press_enter(session, &state);
    }
}

/// Runs the suggested `kill`, and waits until the header counts fewer nodes, because the next answer depends on it.
fn stop_nodes(session: &mut Terminal, state: &ScriptState) {
    let before = running_nodes(&session.contents());
    advance(session, state);
    session.wait_for_screen("the nodes to stop", |screen| running_nodes(screen) < before);
}

/// Runs the suggested `be`, and waits until the header names another node. A lesson does not wait for a query that was
/// entered before the switch.
fn switch_node(session: &mut Terminal, state: &ScriptState) {
    let before = session.contents();
    advance(session, state);
    session.wait_for_screen("the switch", |screen| selected_node(screen) != selected_node(&before));
}

/// Reads the name of the selected node from the header.
fn selected_node(screen: &str) -> &str {
    let (start, _) = screen.split_once(" · ").unwrap_or_else(|| panic!("the header is missing:\n{screen}"));
    start.rsplit(' ').next().unwrap_or_default()
}

/// Runs the suggested `sybils`, and waits for its result. The search for their keys holds up the next query, and a
/// lesson waits only two seconds for a query to start.
fn start_sybils(session: &mut Terminal, state: &ScriptState) {
    advance(session, state);
    session.wait_for_screen("the sybils", |screen| {
        screen.contains("demo, 204 nodes") && screen.contains("4 sybils") && screen.contains("▲ sybil")
    });
}

/// Reads the number of running nodes from the header.
fn running_nodes(screen: &str) -> usize {
    let (_, rest) = screen.split_once("demo, ").unwrap_or_else(|| panic!("the header is missing:\n{screen}"));
    let count = rest.split(' ').next().unwrap_or_default();
    count.parse().expect("the header should count the nodes")
}

fn answer_quiz(
    session: &mut Terminal,
    state: &ScriptState,
    viewer: Viewer,
    right_answer: impl FnOnce() -> String,
) -> Feedback {
    const RESPONSES: [(&str, Feedback); 4] = [
        ("Yes, ", Feedback::Right),
        ("Close! The answer is", Feedback::Right),
        ("No, the answer is", Feedback::Wrong),
        ("The answer is", Feedback::Skipped),
    ];

    match viewer {
        Viewer::AlwaysRight => session.type_line(&right_answer()),
        Viewer::AlwaysWrong => session.type_line("1000"),
        Viewer::OnlyPressesEnter => {
            session.type_keys(key::ENTER);
            session.wait_for("press Enter again to see the answer");
            session.type_keys(key::ENTER);
        }
    }
    session.wait_for_value("the response to the answer", |screen| {
        let caption = ScriptState::from_screen(screen).caption();
        let (_, feedback) = RESPONSES.into_iter().find(|(text, _)| caption.starts_with(text))?;
        (caption != state.caption()).then_some(feedback)
    })
}

/// Returns the text of the page for a guess, without the card above it, which may show the previous result.
fn guess_page(screen: &str) -> Option<String> {
    screen.split_once(GUESS_PAGE_TITLE).map(|(_, page)| unwrap_lines(page))
}

/// Guesses the next step: the closest candidates are right, and the farthest are wrong.
fn guess(session: &mut Terminal, state: &ScriptState, viewer: Viewer) -> Feedback {
    let closest_first = session.wait_for_value("the candidates", rank_candidates);
    let feedback = match viewer {
        Viewer::AlwaysRight => mark_peers(session, closest_first),
        Viewer::AlwaysWrong => mark_peers(session, closest_first.into_iter().rev()),
        Viewer::OnlyPressesEnter => Feedback::Skipped,
    };
    close_guess(session, state);
    if viewer == Viewer::OnlyPressesEnter {
        session.wait_for_wrapped(GUESS_RESULT);
    }
    feedback
}

fn close_guess(session: &mut Terminal, state: &ScriptState) {
    session.type_keys(key::ESC);
    session.wait_for_screen("the guessed step", |screen| {
        let current = ScriptState::from_screen(screen);
        current.invitation.is_some()
            && current.caption() != state.caption()
            && !guess_page(screen).is_some_and(|page| page.contains(GUESS_RESULT))
    });
}

/// Works out the XOR distances from the hashes on the page of a guess. Returns the places of the candidates, counted
/// from the top, with the closest first.
pub(super) fn rank_candidates(screen: &str) -> Option<Vec<usize>> {
    rank_by(screen, |hash, key| hash ^ key)
}

/// Like [`rank_candidates`], with any measure of distance. Among equals, the lower row comes first.
fn rank_by(screen: &str, distance: fn(u64, u64) -> u64) -> Option<Vec<usize>> {
    let read_bits = |line: &str| {
        let hash = line.trim_start_matches(['│', ' ']).chars().take_while(|c| matches!(c, '0' | '1' | ' '));
        u64::from_str_radix(&hash.filter(|c| *c != ' ').collect::<String>(), 2).ok()
    };
    let (_, table) = screen.split_once("│ choices")?;
    let (table, _) = table.split_once("◆ key")?;
    let mut hashes: Vec<u64> = table.lines().skip(1).map(read_bits).collect::<Option<_>>()?;
    let key = hashes.pop()?;

    let mut distances: Vec<(u64, usize)> = hashes.into_iter().map(|hash| distance(hash, key)).zip(0..).collect();
    distances.sort_unstable_by_key(|(distance, place)| (*distance, Reverse(*place)));
    Some(distances.into_iter().map(|(_, place)| place).collect())
}

/// Marks the candidates in these places until the guess is complete.
pub(super) fn mark_peers(session: &mut Terminal, places: impl IntoIterator<Item = usize>) -> Feedback {
    for (marked, place) in (1..).zip(places) {
        session.type_line(&format!("{}{}", key::HOME, key::DOWN.repeat(place)));
        let progress = format!("query? {marked} of ");
        let page = session.wait_for_value("the mark", |screen| {
            guess_page(screen).filter(|page| page.contains(&progress) || page.contains(GUESS_RESULT))
        });
        if page.contains(&format!("{marked} of {marked} right.")) {
            return Feedback::Right;
        }
        if page.contains(GUESS_RESULT) {
            return Feedback::Wrong;
        }
    }
    panic!("the guess needs more marks than it has candidates:\n{}", session.contents());
}

fn play(lesson: &str, seed: &str, viewers: &[Viewer]) {
    let headless_output = run_headless(lesson, seed);
    for viewer in viewers {
        play_to_end(lesson, seed, *viewer, &headless_output).quit();
    }
}

fn play_expiry(seed: &str) {
    let mut session = start_lesson("expiry", &["--seed", seed]);
    play_until(&mut session, "More than 12 seconds have passed");
    session.wait_for("Each of the 4 closest nodes has a copy.");
    session.assert_shows("expires in");
    play_until(&mut session, "All copies have expired");
    session.wait_for("No node holds “greeting”.");
    play_until(&mut session, "The value is gone");
    session.wait_for("✗ get greeting");
    session.quit();
}

#[test]
fn distance_lesson_judges_answers() {
    play("distance", "7", &[Viewer::AlwaysRight, Viewer::AlwaysWrong]);
}

#[test]
fn lookup_lesson_names_the_bit_that_decided_a_wrong_guess() {
    let mut session = start_lesson("lookup", &[]);
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        assert_ne!(state.invitation, Some(Invitation::StartNextLesson), "no caption asks about hop 2");
        match state.invitation {
            Some(Invitation::Guess) if state.caption().contains("form hop 2") => break,
            Some(Invitation::Guess) => drop(guess(&mut session, &state, Viewer::OnlyPressesEnter)),
            _ => press_enter(&mut session, &state),
        }
    }
    let closest_first = session.wait_for_value("the candidates", rank_candidates);
    assert_eq!(mark_peers(&mut session, closest_first.into_iter().rev()), Feedback::Wrong);
    session.wait_for_wrapped("matches the key and");
    session.assert_shows(">  press Enter to continue");

    // The next picture no longer has the peer that lost.
    session.type_keys(key::ENTER);
    session.wait_for_screen("the next guess", |screen| ScriptState::from_screen(screen).caption().contains("hop 3"));
    let caption = wait_for_invitation(&session).caption();
    assert!(caption.starts_with("The peers of hop 2"), "{caption}");
    session.assert_shows("│ choices");
    session.terminate();
}

/// Plays a lesson until a guess by this measure of distance is judged wrong.
fn assert_fails_a_guess(lesson: &str, distance: fn(u64, u64) -> u64) {
    let mut session = start_lesson(lesson, &[]);
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        assert_ne!(state.invitation, Some(Invitation::StartNextLesson), "{lesson} was passed without XOR");
        if state.invitation != Some(Invitation::Guess) {
            move_on(&mut session, &state);
            continue;
        }
        let places = session.wait_for_value("the candidates", |screen| rank_by(screen, distance));
        if mark_peers(&mut session, places) == Feedback::Wrong {
            return session.terminate();
        }
        close_guess(&mut session, &state);
    }
}

#[test]
fn subtracting_fails_a_guess() {
    assert_fails_a_guess("distance", u64::abs_diff);
    assert_fails_a_guess("lookup", u64::abs_diff);
}

#[test]
fn marking_the_bottom_rows_fails_a_guess() {
    assert_fails_a_guess("distance", |_, _| 0);
    assert_fails_a_guess("lookup", |_, _| 0);
}

#[test]
fn copies_lesson_can_be_played() {
    play("copies", "992", &[Viewer::AlwaysRight]);
}

#[test]
fn providers_lesson_can_be_played() {
    play("providers", "7", &[Viewer::AlwaysRight]);
}

#[test]
fn small_picture_names_the_provider() {
    let arguments = ["learn", "providers", "--seed", "7", "--latency", "0"];
    let mut session = Terminal::start_with_size(pty_size(24, 80), KADSCOPE_BIN, &arguments, &[]);
    play_until(&mut session, "told you who the provider is");
    session.assert_shows("Provided by n0");
    session.terminate();
}

#[test]
fn next_lesson_receives_every_key() {
    let mut session = play_to_end("distance", "7", Viewer::OnlyPressesEnter, "");
    session.type_keys(key::ENTER);
    session.wait_for("Lesson: lookup");
    session.wait_for("press Enter to run it");
    for (key, line) in [("a", "n0> a"), ("b", "n0> ab"), ("c", "n0> abc")] {
        session.type_keys(key);
        session.wait_for(line);
    }
    session.type_keys(key::CTRL_C);
    session.quit();
}

mod slow {
    use std::thread;

    use super::*;

    const ALL_VIEWERS: [Viewer; 3] = [Viewer::AlwaysRight, Viewer::AlwaysWrong, Viewer::OnlyPressesEnter];

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn scale_lesson_reveals_predictions_after_their_lookups() {
        let mut session = start_lesson("scale", &[]);
        play_until(&mut session, "How many will it take");
        session.type_line("1000");
        play_until(&mut session, "No, the lookup took ");
        session.wait_for("1 candidate is left.");
        play_until(&mut session, "How many hops will the lookup");
        session.type_line("6");
        play_until(&mut session, "Yes, the lookup took 6 hops.");
        session.quit();
    }

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn attack_lesson_can_be_played_by_every_viewer() {
        // The test of the lesson's end is the viewer who is always right.
        for viewer in [Viewer::AlwaysWrong, Viewer::OnlyPressesEnter] {
            play_to_end("attack", "8", viewer, "").quit();
        }
    }

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn lessons_are_true_with_ten_seeds() {
        thread::scope(|scope| {
            // This lesson needs a network in which the lookups pass the publisher by.
            scope.spawn(|| play("copies", "992", &[Viewer::AlwaysWrong, Viewer::OnlyPressesEnter]));
            for lesson in ["distance", "providers"] {
                scope.spawn(move || {
                    // The seed only affects which answers are right. The default tests play seed 7 with every viewer.
                    for seed in (1..=10).filter(|seed| *seed != 7) {
                        play(lesson, &seed.to_string(), &[Viewer::AlwaysRight]);
                    }
                });
            }
            // More threads would slow the machine down too much for the short timers of this lesson.
            for seeds in [1..=5, 6..=10] {
                scope.spawn(move || {
                    for seed in seeds {
                        play_expiry(&seed.to_string());
                    }
                });
            }
        });
    }

    #[test]
    #[ignore = "plays a whole lesson: cargo test -- --ignored slow::"]
    fn lookup_lesson_judges_guesses() {
        play("lookup", "51", &ALL_VIEWERS);
    }

    #[test]
    #[ignore = "plays a whole lesson: cargo test -- --ignored slow::"]
    fn buckets_lesson_turns_one_newcomer_away_and_evicts_dead_peers() {
        let mut session = start_lesson("buckets", &[]);
        play_until(&mut session, "was given three peers");
        play_until(&mut session, "is turned away");
        session.wait_for("n35: n62 responded");
        play_until(&mut session, "so it was evicted");
        session.wait_for("n120 did not respond; n99 took its slot");
        session.quit();
    }

    #[test]
    #[ignore = "plays a whole lesson: cargo test -- --ignored slow::"]
    fn churn_lesson_loses_copies_and_restores_them() {
        let mut session = start_lesson("churn", &[]);
        play_until(&mut session, "takes its copy with it");
        session.wait_for("× stopped");
        session.assert_hides("■");
        session.type_line("1");
        session.wait_for("No, the answer is");
        play_until(&mut session, "A newcomer is now the closest");
        session.wait_for_screen("the closest node without a copy", |screen| {
            let mut rows = screen.lines().zip(screen.lines().skip(1));
            let leaves = rows.find(|(_, names)| names.split_whitespace().collect::<String>().contains("n20◆key"));
            leaves.is_some_and(|(marks, _)| marks.trim_end_matches([' ', '╎', '│']).ends_with('□'))
        });
        play_until(&mut session, "hold the value again");
        session.wait_for("Stored on the 4 closest");
        session.quit();
    }

    #[test]
    #[ignore = "plays a whole lesson: cargo test -- --ignored slow::"]
    fn attack_lesson_can_be_played_and_ignores_extra_presses_at_its_end() {
        // The lesson pauses this query, so that its result does not depend on who responds first. An `expect` there would
        // check `step` instead of the query, so the result is checked here.
        let headless_output = run_headless("attack", "8");
        assert_contains(&headless_output, "returned no value. The 4 closest peers that responded are liars");

        let mut session = start_lesson("attack", &[]);
        play_until(&mut session, "reports success");
        session.type_line("1");
        session.wait_for_screen("the rows of the sybils", |screen| screen.matches("discarded°").count() == 4);
        play_until(&mut session, "were all liars");
        for (rows, columns, layout) in [(15, 147, "╮╭ F4 Queries"), (30, 120, "╭ Lesson")] {
            session.resize(rows, columns);
            session.wait_for_screen("the four closest liars", |screen| {
                let top = screen.lines().nth(1).unwrap_or_default();
                let is_redrawn = top.contains(layout) && top.ends_with('╮');
                let closest = screen.lines().filter(|row| row.contains("│ 0011 ") && row.contains("liar°"));
                is_redrawn && closest.count() == 4
            });
        }
        session.quit();

        let mut session = play_to_end("attack", "8", Viewer::AlwaysRight, &headless_output);
        session.type_keys(&key::ENTER.repeat(10));
        session.wait_for("the lesson has ended");
        // Commands run in order, so this result also shows that no extra press has switched nodes.
        session.type_keys("be n147");
        session.wait_for("n147> be n147");
        session.assert_shows("F2 Peers");
        session.assert_hides("Peer n");
        session.type_keys(key::ENTER);
        session.wait_for("n147 is already selected");
        session.quit();
    }
}
