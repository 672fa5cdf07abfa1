//! Reads the state of a tour, lesson or script from the screen, and advances it one key press at a time.

use std::time::Duration;

use crate::common::{
    terminal::{Terminal, key, unwrap_lines},
    wait::{Deadline, poll_for},
};

/// A key press without an effect for this long came too early, and may be repeated.
const KEY_EFFECT_TIMEOUT: Duration = Duration::from_secs(10);
const CARD_TITLES: [&str; 4] = ["╭ Tour ", "╭ Lesson: ", "╭ Script ", "╭ Lecture "];

/// What the prompt invites the viewer to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Invitation {
    RunCommand,
    Continue,
    Step,
    Guess,
    AnswerQuiz,
    StartNextLesson,
    StartOver,
    /// The script has ended, and the prompt suggests commands again.
    TypeCommand,
}

const PROMPT_HINTS: [(&str, Invitation); 8] = [
    (">  press Enter to start over", Invitation::StartOver),
    ("(press Enter to run it", Invitation::RunCommand),
    (">  press Enter to continue", Invitation::Continue),
    (">  press Enter for the next step", Invitation::Step),
    (">  choose a peer with", Invitation::Guess),
    (">  type a number and press Enter", Invitation::AnswerQuiz),
    (">  press Enter to start the next lesson", Invitation::StartNextLesson),
    (">  put KEY VALUE", Invitation::TypeCommand),
];

/// The parts of the screen that change when a script advances, but not as time passes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ScriptState {
    /// The title of the card includes the progress bar.
    pub(super) card_title: String,
    pub(super) caption_lines: Vec<String>,
    /// The row of the query that waits for its next step, or its progress if a figure of hops replaces the list.
    pub(super) paused_query: Option<String>,
    /// The tour steps on the tree, where the marks of the next peers tell the steps apart.
    next_marks: Option<String>,
    pub(super) invitation: Option<Invitation>,
}

impl ScriptState {
    pub(super) fn from_screen(screen: &str) -> Self {
        let mut card = screen.lines().skip_while(|line| !CARD_TITLES.iter().any(|title| line.starts_with(title)));
        let card_title = card.next().unwrap_or_default().to_owned();
        let caption_lines =
            card.take_while(|line| line.starts_with('│')).map(unwrap_lines).filter(|line| !line.is_empty()).collect();
        let paused_query = screen.lines().find_map(|line| {
            if let Some((_, progress)) = line.split_once("The lookup has sent ") {
                return Some(unwrap_lines(progress));
            }
            let (_, row) = line.split_once('‖')?;
            Some(unwrap_lines(row.split_once(" paused")?.0))
        });
        let marks = screen.lines().filter_map(|line| line.split_once('▸')).map(|(_, rest)| rest);
        let next_marks = screen.contains("(▸)").then(|| marks.collect());
        let invitation = PROMPT_HINTS.iter().find(|(hint, _)| screen.contains(hint)).map(|(_, invitation)| *invitation);
        Self { card_title, caption_lines, paused_query, next_marks, invitation }
    }

    pub(super) fn caption(&self) -> String {
        self.caption_lines.join(" ")
    }

    /// Returns whether the paused query goes on without a key press. It does while responses are outstanding, and once
    /// it stores its record, because the script makes the last step itself.
    pub(super) fn is_query_busy(&self) -> bool {
        self.paused_query.as_ref().is_some_and(|row| row.contains(" waiting") || row.contains(" stored on "))
    }
}

/// Waits until the script needs the viewer.
#[track_caller]
pub(super) fn wait_for_invitation(session: &Terminal) -> ScriptState {
    session.wait_for_value("the script to need a key", |screen| {
        let state = ScriptState::from_screen(screen);
        let is_ready = match state.invitation? {
            // The prompt stops waiting for responses after a few seconds, which is too early on a busy machine.
            Invitation::Step => (state.paused_query.is_some() || state.next_marks.is_some()) && !state.is_query_busy(),
            _ => !state.card_title.is_empty(),
        };
        // A caption gets its numbers when the network has started, which would look like the effect of a key.
        (is_ready && !screen.contains(" · starting node ")).then_some(state)
    })
}

/// Presses Enter and waits until the script has left `state`, because a second Enter could skip something.
#[track_caller]
pub(super) fn advance(session: &mut Terminal, state: &ScriptState) {
    session.type_keys(key::ENTER);
    session.wait_for_screen("the effect of Enter", |screen| ScriptState::from_screen(screen) != *state);
}

/// Polls `read` until its result has stayed the same for `period`, and returns that result.
pub(super) fn wait_until_stable<T: PartialEq>(period: Duration, read: impl Fn() -> T) -> T {
    let mut previous = read();
    let deadline = Deadline::start();
    while changes_within(period, &previous, &read) {
        deadline.check(|| "the screen keeps changing");
        previous = read();
    }
    previous
}

/// Waits until the result of `read` changes, or until a key press has evidently had no effect.
pub(super) fn wait_for_change<T: PartialEq>(previous: &T, read: impl Fn() -> T) {
    changes_within(KEY_EFFECT_TIMEOUT, previous, read);
}

fn changes_within<T: PartialEq>(period: Duration, previous: &T, read: impl Fn() -> T) -> bool {
    poll_for(period, || (read() != *previous).then_some(())).is_some()
}
