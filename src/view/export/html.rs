//! Exports a lecture as a web page. Each step has its captions as text, a picture as SVG, and the results of its
//! commands.
//!
//! The CSS and JavaScript are in `assets/page.html`. All text from users and peers is escaped.

mod captions;
pub mod course;
mod figure;
mod questions;

use std::{collections::HashSet, fmt::Write as _, mem};

use super::svg;
use crate::{
    report::key_names::notice_with_hint,
    view::{
        Scene,
        chrome::card,
        diagrams::lookup::narration,
        widgets::{names, text},
    },
};
use course::Links;
use figure::Choice;
use kadscope_engine::{
    command::is_pacing_line,
    dht::Timestamp,
    event::Caption,
    format::format_kind,
    state::{
        Notice, Query, State,
        notices::{NoticeKind, Tone},
    },
};
use questions::Questions;

const TEMPLATE: &str = include_str!("../../../assets/page.html");
/// The maximum number of steps in a page. A page this long takes several megabytes, and is more than anybody will read.
pub const MAX_STEPS: usize = 2_000;
/// A paragraph is cut to this many columns, because a value can be kilobytes long.
const MAX_PARAGRAPH_WIDTH: usize = 2_000;

/// One step of the lecture: what the terminal shows between two of the presenter's key presses.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
struct Step {
    /// The caption that the terminal shows at this point. The page may show it later; see [`captions`].
    caption: Caption,
    /// Whether a command has run since the previous step.
    follows_command: bool,
    has_running_query: bool,
    /// Whether the script has chosen what to show with this caption. If so, the caption stays in this step.
    has_chosen_figure: bool,
    /// Whether the step comes from a script rather than a recording.
    is_scripted: bool,
    /// The HTML of the answers to earlier questions.
    answers: String,
    /// The HTML of the form in which the reader answers a question.
    form: String,
    /// The HTML of the sentence about the diagram, and of the diagram itself.
    body: String,
    /// The HTML of the commands and results since the previous step.
    results: String,
}

/// A web page that is built step by step.
#[derive(Default)]
pub struct Page {
    steps: Vec<Step>,
    /// The time of the newest notice that has been processed. The next step includes only later notices.
    newest_notice: Option<Timestamp>,
    questions: Questions,
}

impl Page {
    /// Adds the scene as a step, unless nothing has changed.
    ///
    /// `follows_command` says whether a command has run since the last call. Advancing a paused lookup does not count
    /// as a command.
    pub fn add(&mut self, scene: &Scene, follows_command: bool) {
        let caption = card::shown_caption(scene);
        // The results could give the answer of a quiz away, so they wait for the next step.
        let results = if caption.quiz.is_some() { String::new() } else { self.take_results(scene) };
        let choice = Choice::from_scene(scene, &caption);
        let body = render_body(scene, choice);

        let mut answers = self.questions.take_answers(scene);
        if answers.is_empty() {
            answers = paragraph("answer", &caption.answer);
        }
        let form = self.questions.ask(scene);

        let is_unchanged = self.steps.last().is_some_and(|last| last.caption == caption && last.body == body);
        if is_unchanged && results.is_empty() && form.is_empty() {
            return;
        }
        let has_running_query = scene.state.queries.running().any(Query::is_from_command);
        let has_chosen_figure = choice.is_some();
        let is_scripted = scene.ui.active_script().is_some();
        let mut step = Step {
            caption,
            follows_command,
            has_running_query,
            has_chosen_figure,
            is_scripted,
            answers,
            form,
            body,
            results,
        };

        if scene.ui.is_guessing() {
            self.absorb_pause_before_guess(&mut step);
        } else if let Some(choice) = choice {
            self.split_off_effect(&mut step, choice, scene);
        }
        self.steps.push(step);
    }

    /// Merges the previous step into `step`, which is a guess, if the previous step only waited for the key press that
    /// shows the guess's candidates. A web page does not need that pause.
    fn absorb_pause_before_guess(&mut self, step: &mut Step) {
        let is_pause = |last: &mut Step| last.form.is_empty() && last.caption.is_same_cue(&step.caption);
        if let Some(pause) = self.steps.pop_if(is_pause) {
            step.follows_command = pause.follows_command;
            step.answers = pause.answers;
            step.results.insert_str(0, &pause.results);
        }
    }

    /// Inserts an extra step before `step` to show the outcome of the previous command or question, if needed.
    ///
    /// The script has chosen a different picture for `step`, or none at all, so the reader would otherwise never see
    /// the diagram of that outcome.
    fn split_off_effect(&mut self, step: &mut Step, choice: Choice, scene: &Scene) {
        let Some(last) = self.steps.last() else { return };
        let ends_command = (step.follows_command || last.has_running_query) && !step.has_running_query;
        let is_needed = match choice {
            Choice::Nothing => ends_command || !step.answers.is_empty(),
            // If the script also chose a picture for the command, no extra step is needed: `step` is expected to show
            // the command's effect on that picture.
            _ => ends_command && !last.has_chosen_figure,
        };
        if is_needed {
            self.steps.push(Step {
                follows_command: mem::take(&mut step.follows_command),
                answers: mem::take(&mut step.answers),
                body: render_body(scene, None),
                results: mem::take(&mut step.results),
                ..Step::default()
            });
        }
    }

    /// Returns the HTML of the commands, results and errors that no step has shown yet.
    fn take_results(&mut self, scene: &Scene) -> String {
        let Scene { state, ui, .. } = *scene;
        let mut ended_queries = HashSet::new();
        let mut notices = Vec::new();
        for notice in state.notices.newest_first().take_while(|notice| Some(notice.at) > self.newest_notice) {
            // The result of a query can be amended, and only its newest version is shown.
            let is_outdated =
                matches!(&notice.kind, NoticeKind::QueryFinished { query, .. } if !ended_queries.insert(*query));
            if !is_outdated && !is_about_key_press(notice, scene) {
                notices.push(notice);
            }
        }
        if let Some(newest) = notices.first() {
            self.newest_notice = Some(newest.at);
        }

        let mut html = String::new();
        for notice in notices.into_iter().rev().filter(|notice| is_shown(notice, state)) {
            html += &result_paragraph(
                notice.kind.tone(),
                &scene.demo.render(&scene.state.label_key_in(&notice_with_hint(&notice.kind, scene.state))),
            );
        }
        if let Some(refused) = &ui.prompt().refused {
            html += &result_paragraph(Tone::Problem, &refused.error.to_string());
        } else if let Some(refusal) = ui.status_message().filter(|remark| !remark.is_success) {
            html += &result_paragraph(Tone::Problem, &refusal.text);
        }
        html
    }

    /// Returns the number of steps that were added.
    pub fn step_count(&self) -> usize {
        self.steps.len()
    }

    pub fn is_too_long(&self) -> bool {
        self.steps.len() > MAX_STEPS
    }

    /// Returns the whole document, and the number of steps in it. Only a page of the course has `links`.
    pub fn render(&self, title: &str, links: Option<Links>) -> (String, usize) {
        let mut html = head(title);
        if links.is_some() {
            html += &Links::render_top();
        }
        html += "<main>\n";

        let sections = captions::pair(&self.steps);
        let total = sections.len();
        for (number, (captions, step)) in (1..).zip(sections) {
            let _ = writeln!(html, "<section id={number}><h2><a href=#{number}>Step {number} of {total}</a></h2>");
            let _ = write!(html, "<header>\n{captions}");
            if number == total {
                html.extend(links.map(Links::render_last));
            }
            let _ = writeln!(html, "</header>\n{}{}{}</section>", step.form, step.body, step.results);
        }

        let (_, tail) = TEMPLATE.split_once("{main}").unwrap_or_default();
        (html + "</main>" + tail, total)
    }
}

/// Returns the start of a document, up to its heading.
fn head(title: &str) -> String {
    let (head, _) = TEMPLATE.split_once("{main}").unwrap_or_default();
    head.replace("{title}", &escape(title))
}

/// Returns the HTML of a step's picture: the script's `choice` if there is one, or else the current picture preceded by
/// its narration.
fn render_body(scene: &Scene, choice: Option<Choice>) -> String {
    match choice {
        Some(choice) => figure::render_choice(scene, choice),
        None => paragraph("narration", &narrate(scene)) + &figure::render(scene),
    }
}

/// Returns the sentences that explain the diagram.
fn narrate(scene: &Scene) -> String {
    let Scene { state, ui, .. } = *scene;
    if figure::shows_page_or_pane(scene) || ui.is_guessing() {
        return String::new();
    }
    let Some(query) = ui.followed_query(state) else {
        let sentence = match state.buckets.entry_count() {
            0 => "This node does not know any peers yet.",
            _ => "The tree shows this node's routing table.",
        };
        return sentence.to_owned();
    };

    let mut narration = format!("{} {}", format_kind(query.kind), names::target(scene, query));
    // Omit the sentences during a quiz, because they contain numbers that it may be asking for.
    if !scene.hides.details
        && let Some(lookup) = query.lookup()
    {
        for (index, sentence) in narration::sentences(scene, query, lookup).into_iter().enumerate() {
            narration += if index == 0 { " · " } else { " " };
            narration += &sentence.content;
        }
    }
    narration
}

/// Returns whether a notice is the reply to a command that a script sent for a key press, such as `step`.
fn is_about_key_press(notice: &Notice, scene: &Scene) -> bool {
    let is_reply = matches!(notice.kind, NoticeKind::CommandResult(_));
    scene.ui.active_script().is_some() && is_reply && scene.state.notices.is_about_stepping(notice)
}

/// Returns whether a notice belongs below the diagram.
fn is_shown(notice: &Notice, state: &State) -> bool {
    match &notice.kind {
        NoticeKind::CommandEntered(line) => !is_pacing_line(line),
        // Omit a result that was reported before its query finished. Until then, the narration above the diagram
        // describes the query's progress.
        NoticeKind::QueryFinished { query, .. } => {
            state.queries.get(*query).is_none_or(|query| query.finished.is_some_and(|end| end <= notice.at))
        }
        other => other.is_result(),
    }
}

fn result_paragraph(tone: Tone, text: &str) -> String {
    let class = match tone {
        Tone::Input => "typed",
        Tone::Success => "good",
        Tone::Problem => "bad",
    };
    paragraph(class, &format!("{} {text}", tone.symbol()))
}

/// Returns a paragraph of plain text, or nothing if the text is blank.
fn paragraph(class: &str, text: &str) -> String {
    if text.trim().is_empty() {
        return String::new();
    }
    format!("<p class={class}>{}</p>\n", escape(text.trim()))
}

/// Escapes a text for use as the content of an element.
fn escape(text: &str) -> String {
    svg::escape(&text::escape_truncated(text, MAX_PARAGRAPH_WIDTH))
}
