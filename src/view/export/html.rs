//! A lecture as a web page. Each step has its captions as text, a diagram as SVG, and the results of its commands.
//!
//! The styles and the script are in `assets/page.html`. All text from users and peers is escaped.

mod captions;
mod figure;

use std::{collections::HashSet, fmt::Write as _};

use super::svg;
use crate::{
    ui::{player::guess::GUESS_QUESTION, prompt::key_names::describe_notice},
    view::{Scene, chrome::card, diagrams::lookup::narration, widgets::text},
};
use kadscope_engine::{
    command::is_pacing_line,
    dht::Timestamp,
    event::Caption,
    state::{
        Notice, Query, State,
        notices::{NoticeKind, Tone},
    },
};

const TEMPLATE: &str = include_str!("../../../assets/page.html");
/// A page with this many steps has several megabytes, and is longer than anybody will read.
pub const MAX_STEPS: usize = 2_000;
/// A paragraph is cut to this many columns, because a value can be kilobytes long.
const MAX_PARAGRAPH_WIDTH: usize = 2_000;

/// What the presenter sees between two key presses.
#[derive(Default)]
struct Step {
    /// The caption that the terminal shows at this point. The page may show it later; see [`captions`].
    caption: Caption,
    /// Whether a command has run since the previous step.
    follows_command: bool,
    has_running_query: bool,
    /// The HTML of the sentence about the diagram, and of the diagram itself.
    body: String,
    /// The HTML of the commands and results since the previous step.
    results: String,
}

/// A web page that is built step by step.
#[derive(Default)]
pub struct Page {
    steps: Vec<Step>,
    /// The time of the newest notice that a step has covered.
    newest_notice: Option<Timestamp>,
}

impl Page {
    /// Adds the scene as a step, unless nothing has changed.
    ///
    /// `follows_command` says whether a command has run since the last call. The steps of a lookup do not count.
    pub fn add(&mut self, scene: &Scene, follows_command: bool) {
        let caption = card::recorded_caption(scene);
        // The results could give the answer of a quiz away, so they wait for the next step.
        let results = if caption.quiz.is_some() { String::new() } else { self.take_results(scene) };
        let body = paragraph("narration", &narrate(scene)) + &figure::render(scene);

        let is_unchanged = self.steps.last().is_some_and(|last| last.caption == caption && last.body == body);
        if is_unchanged && results.is_empty() {
            return;
        }
        let has_running_query = scene.state.queries.running().any(Query::is_from_command);
        self.steps.push(Step { caption, follows_command, has_running_query, body, results });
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
            if !is_outdated {
                notices.push(notice);
            }
        }
        if let Some(newest) = notices.first() {
            self.newest_notice = Some(newest.at);
        }

        let mut html = String::new();
        for notice in notices.into_iter().rev().filter(|notice| is_shown(notice, state)) {
            html += &result_paragraph(notice.kind.tone(), &describe_notice(&notice.kind, scene.demo));
        }
        if let Some(error) = &ui.prompt().error {
            html += &result_paragraph(Tone::Problem, &error.to_string());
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

    /// Returns the whole document, and the number of steps in it.
    pub fn render(&self, title: &str) -> (String, usize) {
        let (head, tail) = TEMPLATE.split_once("{steps}").unwrap_or_default();
        let mut html = head.replace("{title}", &svg::escape(&text::escape(title)));

        let sections = captions::pair(&self.steps);
        let total = sections.len();
        for (number, (captions, step)) in (1..).zip(sections) {
            let _ = writeln!(html, "<section id={number}><h2><a href=#{number}>Step {number} of {total}</a></h2>");
            let _ = writeln!(html, "<header>\n{captions}</header>\n{}{}</section>", step.body, step.results);
        }
        (html + tail, total)
    }
}

/// Returns the sentences that explain the diagram.
fn narrate(scene: &Scene) -> String {
    let Scene { state, ui, .. } = *scene;
    if figure::shows_page_or_pane(scene) || figure::shows_lesson_figure(scene) {
        return String::new();
    }
    if ui.is_guessing() {
        return GUESS_QUESTION.to_owned();
    }
    let Some(query) = ui.followed_query(state) else {
        let sentence = match state.buckets.entry_count() {
            0 => "This node does not know any peers yet.",
            _ => "The map shows this node's routing table.",
        };
        return sentence.to_owned();
    };

    let mut narration = format!("{} {}", query.kind.word(), scene.state.target_label(query));
    // The sentences have numbers that a quiz may be asking for.
    if scene.quiz().is_none()
        && let Some(lookup) = query.lookup()
    {
        for (index, sentence) in narration::sentences(scene, query, lookup).into_iter().enumerate() {
            narration += if index == 0 { " · " } else { " " };
            narration += &sentence.content;
        }
    }
    narration
}

/// Returns whether a notice belongs below the diagram.
fn is_shown(notice: &Notice, state: &State) -> bool {
    match &notice.kind {
        NoticeKind::CommandEntered(line) => !is_pacing_line(line),
        // Until a query has finished, the sentence above the diagram reports its progress.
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
    format!("<p class={class}>{}</p>\n", svg::escape(&text::escape_truncated(text.trim(), MAX_PARAGRAPH_WIDTH)))
}
