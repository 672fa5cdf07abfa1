//! A lecture as a web page: for each step what `--present` shows, with the sentences as text and the picture as SVG. Styles
//! and script are in `assets/page.html`. Texts of users and peers stand only in the content of elements, and are escaped.

use std::{collections::HashSet, fmt::Write as _};

use super::{
    Scene, caption, capture, card, draw_page_or_pane, is_body_covered, lookup::narration, pane::Legend, svg, text,
};
use crate::ui::{Pane, guess::QUESTION};
use kadscope_engine::{
    dht::Timestamp,
    state::notices::{Tone, What},
};

const TEMPLATE: &str = include_str!("../../assets/page.html");
/// The most steps: some megabytes, and more than anybody clicks through.
pub const MAX_STEPS: usize = 2_000;
/// Columns of a picture, and of its form for phones, which has fewer names.
const COLUMNS: [u16; 2] = [80, 66];
/// Columns of a text at most: a value may have kilobytes.
const MAX_TEXT: usize = 2_000;

/// The steps so far.
#[derive(Default)]
pub struct Page {
    steps: Vec<String>,
    /// The time of the newest notice in them.
    told_until: Option<Timestamp>,
}

impl Page {
    /// Adds what is shown now as a step, unless nothing has changed. Returns whether there is room for it.
    pub fn add(&mut self, scene: &Scene) -> bool {
        let Scene { state, ui, .. } = *scene;
        let mut step = String::new();
        let caption = caption(scene);
        paragraph(&mut step, "caption", card::split_caption(&caption).1.trim());
        let is_opened = is_body_covered(ui) && !ui.is_guessing() && (ui.page().is_some() || ui.pane != Pane::Queries);
        match ui.followed(state).and_then(|query| Some((query, query.lookup()?))) {
            _ if is_opened => {}
            _ if ui.is_guessing() => paragraph(&mut step, "why", QUESTION),
            Some((query, lookup)) => {
                let sentences: Vec<_> =
                    narration::sentences(scene, query, lookup).into_iter().map(|sentence| sentence.content).collect();
                let words = format!("{} {} · {}", query.kind.word(), query.target(), sentences.join(" "));
                paragraph(&mut step, "why", words.trim_end_matches([' ', '·']));
            }
            None if state.buckets.entries() == 0 => paragraph(&mut step, "why", "This node knows no peer yet."),
            None => {}
        }
        let mut legend = Legend::default();
        let [wide, narrow] = COLUMNS.map(|columns| {
            svg::inline(&capture::render_cropped(columns, |canvas, area| {
                if is_opened {
                    draw_page_or_pane(canvas, area, scene);
                } else {
                    legend = capture::draw_figure(canvas, area, scene);
                }
            }))
        });
        let picture = if wide == narrow { wide } else { wide + &narrow };
        let legend = svg::escaped(legend.to_line(scene, usize::MAX).to_string().trim());
        let _ =
            writeln!(step, "<figure aria-label=Picture><div>{picture}</div><figcaption>{legend}</figcaption></figure>");
        if !ui.asks_for_number() {
            self.add_results(&mut step, scene); // they may have the answer
        }
        if self.steps.last().is_none_or(|last| !last.starts_with(&step)) {
            self.steps.push(step);
        }
        self.steps.len() <= MAX_STEPS
    }

    /// Writes the commands and results since the last step.
    fn add_results(&mut self, step: &mut String, scene: &Scene) {
        let news = scene.state.notices.newest_first().take_while(|notice| Some(notice.at) > self.told_until);
        let mut ended = HashSet::new(); // a result may have been amended
        let news = news.filter(|notice| !matches!(&notice.what, What::Ended { query, .. } if !ended.insert(*query)));
        for notice in news.collect::<Vec<_>>().into_iter().rev() {
            self.told_until = Some(notice.at);
            let (what, tone) = (&notice.what, notice.what.tells());
            let is_told = match what {
                What::Typed(line) => !matches!(&line[..], "pause" | "step" | "resume"),
                // its progress is in the sentence above the picture
                What::Ended { query, .. } => {
                    let query = scene.state.queries.get(*query);
                    query.is_none_or(|query| query.finished.is_some_and(|end| end <= notice.at))
                }
                _ => what.is_result(),
            };
            if is_told {
                let class = match tone {
                    Tone::Typed => "typed",
                    Tone::Good => "good",
                    Tone::Bad => "bad",
                };
                paragraph(step, class, &format!("{} {}", tone.mark(), what.said()));
            }
        }
        let refusal = scene.ui.remark.as_ref().filter(|remark| !remark.is_good).map(|remark| remark.text.clone());
        if let Some(error) = scene.ui.prompt.error.as_ref().map(ToString::to_string).or(refusal) {
            paragraph(step, "bad", &format!("{} {error}", Tone::Bad.mark()));
        }
    }

    pub fn steps(&self) -> usize {
        self.steps.len()
    }

    /// Returns the whole document.
    pub fn html(&self, title: &str) -> String {
        let (title, all) = (svg::escaped(&text::clean(title)), self.steps.len());
        let (head, tail) = TEMPLATE.split_once("{steps}").unwrap_or_default();
        let mut html = head.replace("{title}", &title);
        for (nth, step) in (1..).zip(&self.steps) {
            let _ =
                writeln!(html, "<section id={nth}><h2><a href=#{nth}>Step {nth} of {all}</a></h2>\n{step}</section>");
        }
        html + tail
    }
}

fn paragraph(html: &mut String, class: &str, words: &str) {
    if !words.trim().is_empty() {
        let _ = writeln!(html, "<p class={class}>{}</p>", svg::escaped(&text::clean_cut(words, MAX_TEXT)));
    }
}
