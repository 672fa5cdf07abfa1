//! The quizzes and guesses that a reader can answer.
//!
//! Each question is an HTML form. A later step contains the answer, along with feedback for every possible reply, so
//! the page's JavaScript only has to pick the matching feedback.

use std::{fmt::Write as _, ops::RangeInclusive};

use super::{escape, figure};
use crate::{
    script::guess::{GUESS_QUESTION, Guess},
    script::variables,
    ui::Script,
    view::{Scene, widgets::names},
};
use kadscope_engine::{command::ScriptVariable, dht::PeerId};

/// The questions of a page that have been asked, but not answered yet.
#[derive(Default)]
pub(super) struct Questions {
    count: usize,
    /// The HTML of the answer to the question in the latest step.
    next_answer: String,
    /// The open quiz that asks the reader to predict the next query. Its answer is known only once that query has
    /// ended.
    prediction: Option<Prediction>,
}

#[derive(Clone, Copy)]
struct Prediction {
    number: usize,
    variable: ScriptVariable,
}

impl Questions {
    /// Returns the HTML form for the scene's guess or quiz, and remembers the question for [`Self::take_answers`].
    ///
    /// Returns an empty string if there is no question, which is always the case in a recording.
    pub(super) fn ask(&mut self, scene: &Scene) -> String {
        let number = self.count + 1;
        let fields = if let Some(guess) = scene.ui.guess().filter(|guess| guess.is_incomplete()) {
            self.next_answer = guess_answer(scene, guess, number);
            guess_fields(scene, guess)
        } else if let Some(variable) = scene.ui.active_script().and_then(Script::quiz) {
            if variable.is_prediction() {
                self.prediction = Some(Prediction { number, variable });
            } else {
                self.next_answer = quiz_answer(scene, variable, number);
            }
            "<label>Your answer <input type=number min=0 required inputmode=numeric></label>".to_owned()
        } else {
            return String::new();
        };

        self.count = number;
        // With `method=dialog`, the browser never sends the form anywhere, even if JavaScript is disabled.
        format!("<form id=q{number} method=dialog autocomplete=off>{fields} <button hidden>Answer</button></form>\n")
    }

    /// Returns the HTML of the answers that the scene reveals.
    pub(super) fn take_answers(&mut self, scene: &Scene) -> String {
        let mut html = std::mem::take(&mut self.next_answer);
        let is_revealed = !scene.ui.script().is_some_and(Script::has_prediction);
        if let Some(Prediction { number, variable }) = self.prediction.take_if(|_| is_revealed) {
            html += &quiz_answer(scene, variable, number);
        }
        html
    }
}

/// The replies that get the same feedback.
enum Reply {
    Number(RangeInclusive<usize>),
    /// The indices of the marked candidates, in ascending order.
    Marks(Vec<usize>),
    Other,
}

/// How good a reply is. This is the class of its feedback.
#[derive(Clone, Copy, strum::Display)]
#[strum(serialize_all = "lowercase")]
enum Grade {
    Right,
    Close,
    Wrong,
}

struct Feedback {
    reply: Reply,
    grade: Grade,
    text: String,
}

fn quiz_feedback(scene: &Scene, variable: ScriptVariable, given: Option<usize>) -> String {
    let record = scene.ui.active_script().and_then(Script::last_record_target);
    variables::quiz_feedback(given, variable, scene.state, scene.demo, record.as_ref())
}

fn quiz_answer(scene: &Scene, variable: ScriptVariable, number: usize) -> String {
    let record = scene.ui.active_script().and_then(Script::last_record_target);
    let correct = variables::evaluate(variable, scene.state, scene.demo, record.as_ref());
    let close = variables::close_answers(variable, correct);
    let feedback = |reply, grade, given| Feedback { reply, grade, text: quiz_feedback(scene, variable, Some(given)) };

    let mut replies = vec![feedback(Reply::Number(correct..=correct), Grade::Right, correct)];
    if *close.end() > correct {
        replies.push(feedback(Reply::Number(close.clone()), Grade::Close, correct + 1));
    }
    replies.push(feedback(Reply::Other, Grade::Wrong, close.end() + 1));
    render_answer(number, &quiz_feedback(scene, variable, None), "", &replies)
}

fn guess_fields(scene: &Scene, guess: &Guess) -> String {
    let marks = guess.required_marks;
    let mut html = format!("<fieldset data-marks={marks}><legend>{GUESS_QUESTION} Mark {marks}.</legend>");
    for (index, peer) in guess.choices_by_name(scene.demo).iter().enumerate() {
        let name = escape(&names::short(scene, peer));
        let _ = write!(html, "<label><input type=checkbox value={index}>{name}</label>");
    }
    html + "</fieldset><output></output>"
}

fn guess_answer(scene: &Scene, guess: &Guess, number: usize) -> String {
    let choices = guess.choices_by_name(scene.demo);
    let feedback = |indices: Vec<usize>| {
        let peers: Vec<PeerId> = indices.iter().map(|index| choices[*index]).collect();
        let guess = guess.clone().with_peers(&peers);
        let grade = if guess.is_all_correct() { Grade::Right } else { Grade::Wrong };
        Feedback { reply: Reply::Marks(indices), grade, text: guess.feedback(scene.demo) }
    };

    // A guess has only a handful of candidates, so there are few ways to mark them.
    let count = choices.len();
    let subsets = (0..1_usize << count).map(|mask| (0..count).filter(|index| mask & (1 << index) != 0).collect());
    let replies: Vec<Feedback> =
        subsets.filter(|indices: &Vec<usize>| indices.len() == guess.required_marks).map(feedback).collect();
    let sorted_choices =
        figure::render(&Scene::new(scene.state, scene.demo, &scene.ui.with_solved_guess(), scene.theme, scene.now));
    render_answer(number, &guess.feedback(scene.demo), &sorted_choices, &replies)
}

/// Returns the solution to a question as a collapsed `<details>` element, which also holds the feedback for each of
/// `replies`. The page shows the first feedback that matches the reader's reply.
fn render_answer(number: usize, solution: &str, figure: &str, replies: &[Feedback]) -> String {
    let mut html = format!("<details id=q{number}-answer><summary>Show the answer</summary>\n");
    let _ = write!(html, "<p class=answer>{}</p>\n{figure}<template>", escape(solution));
    for Feedback { reply, grade, text } in replies {
        let condition = match reply {
            Reply::Number(range) => format!(" data-min={} data-max={}", range.start(), range.end()),
            Reply::Marks(indices) => {
                format!(" data-marks={}", indices.iter().map(usize::to_string).collect::<Vec<_>>().join(","))
            }
            Reply::Other => String::new(),
        };
        let _ = write!(html, "<p class=\"answer {grade}\"{condition}>{}</p>", escape(text));
    }
    html + "</template></details>\n"
}
