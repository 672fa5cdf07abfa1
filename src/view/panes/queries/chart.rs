//! The chart of a small real network. A *lifeline* hangs from each leaf of the tree, and each request is an arrow
//! between two of them. Time runs downward.
//!
//! ```text
//! Found “bar” on bob.
//!                     ╭───0───┴──1─╮
//!                     ■            ●
//!                    bob         @ you
//!                   “bar”       no copy
//! ← bob joined        ●            │                        5 s ago
//! ✓ get foo           │            │                       just now
//!   GET_VALUE         ■◀───────────●  bob had “bar”          2.1 ms
//! ```
//!
//! `timeline` chooses what has happened, `groups` and `arrows` put that into words, and `rows` draws it.

mod arrows;
mod groups;
mod rows;
mod timeline;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use self::{rows::Rows, timeline::Timeline};
use super::{idle, is_browsed};
use crate::{
    ui::{LookupView, lists::node_list::SortTarget},
    view::{
        Scene,
        diagrams::{
            lookup::{self, narration},
            map::{Leaves, Spacing},
        },
        widgets::{
            areas::{self, FRAME_HEIGHT},
            canvas::{Canvas, QueriesFigure, split_top, to_u16},
            frame::Legend,
            layout::Arrangement,
            line, text,
        },
    },
};
use kadscope_engine::{dht::Kind, state::Query};

const MIN_WIDTH: usize = 60;
/// The rows that must remain below the tree.
const MIN_ROWS: usize = 6;
/// A tall tree must leave this many.
const MIN_ROWS_BELOW_TALL_TREE: usize = 18;
const MAX_HEADLINE_LINES: usize = 3;

/// The width of a part of the chart. Spare columns first make the pitch comfortable, and then the sides.
struct Widths {
    least: usize,
    comfortable: usize,
    most: usize,
}

/// The part to the left of the first lifeline, which has the titles and the names of messages.
const LEFT: Widths = Widths { least: 18, comfortable: 22, most: 28 };
/// The part from the last lifeline on, which has the responses and times.
const RIGHT: Widths = Widths { least: 20, comfortable: 33, most: 44 };
/// The distance between two lifelines.
const PITCH: Widths = Widths { least: 8, comfortable: 11, most: 30 };

pub(crate) struct Chart<'a> {
    scene: &'a Scene<'a>,
    query: Option<&'a Query>,
    timeline: Timeline<'a>,
    leaves: Leaves<'a>,
    spacing: Spacing,
}

impl<'a> Chart<'a> {
    /// Returns `None` unless the network is real and small, something has happened, and the chart fits into `area`.
    pub(crate) fn new(canvas: &Canvas, area: Rect, scene: &'a Scene<'a>) -> Option<Self> {
        let Scene { state, ui, .. } = *scene;
        let is_real = !scene.knows_all_nodes() && !state.session.is_demo();
        let needs_lookup = is_browsed(scene)
            || state.paused.is_some()
            || ui.lookup_view() != LookupView::Diagram
            || scene.hides.idle_hint;
        if !is_real || needs_lookup || usize::from(area.width) < MIN_WIDTH {
            return None;
        }

        let query = ui.followed_query(state);
        let mut leaves = Leaves::new(scene, target(scene, query), query)?;
        let timeline = Timeline::new(scene)?;
        let spacing = loop {
            match fit(&leaves, area.width.into(), usual_height(canvas, area)) {
                Some(spacing) => break spacing,
                None => leaves.give_up_leaf()?,
            }
        };
        Some(Self { scene, query, timeline, leaves, spacing })
    }

    /// Draws the chart, and returns its legend.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect) -> Legend {
        canvas.drawn.queries_figure = QueriesFigure::Chart;
        let rest = canvas.write_above(area, self.headline(area.width.into()));
        let Self { scene, query, timeline, leaves, spacing } = self;

        let width = to_u16(spacing.width);
        let centered = Rect { x: rest.x + (rest.width - width) / 2, width, ..rest };
        let (top, bottom) = split_top(centered, to_u16(leaves.height(spacing)));
        Rows::new(scene, leaves.nodes(), spacing).draw(canvas, bottom, &timeline, query);
        leaves.draw(canvas, top, spacing)
    }

    /// Returns the bold sentences, and those that follow them as far as there is room.
    fn headline(&self, width: usize) -> Vec<Line<'static>> {
        let scene = self.scene;
        let answer = &self.leaves.answer;
        let current = self.query.filter(|query| !lookup::is_outdated(scene, query, &[]));
        let mut sentences = match current.and_then(|query| Some(narration::sentences(scene, query, query.lookup()?))) {
            Some(sentences) => sentences
                .into_iter()
                .map(|span| Span::styled(text::escape(&span.content).into_owned(), span.style))
                .collect(),
            None => vec![Span::raw(answer.headline.clone()), Span::raw(answer.explanation.clone())],
        };
        sentences[0].style = sentences[0].style.patch(scene.theme.strong);

        let bold_count = 1 + sentences[1..].iter().take_while(|sentence| sentence.style == scene.theme.strong).count();
        let bold = sentences.drain(..bold_count).flat_map(|sentence| [Span::raw(" "), sentence]);
        let mut paragraph: Vec<Span> = bold.skip(1).collect();
        let needed = line::wrap(&paragraph, width, MAX_HEADLINE_LINES).len();
        let height = needed.max(1 + usize::from(self.spacing.is_tall));
        if self.query.is_none() {
            let mut lines = line::wrap(&paragraph, width, needed);
            lines.extend(line::wrap(&idle::hint(scene).spans(scene, Style::new()), width, 1));
            return lines;
        }
        for sentence in sentences {
            let longer = [&paragraph[..], &[Span::raw(" "), sentence]].concat();
            if line::wrap(&longer, width, usize::MAX).len() > height {
                break;
            }
            paragraph = longer;
        }
        let mut lines = line::wrap(&paragraph, width, height);
        lines.resize(height, Line::default());
        lines
    }
}

/// Returns the key that the tree is drawn around, unless that is this node.
fn target(scene: &Scene, query: Option<&Query>) -> Option<SortTarget> {
    let Scene { state, ui, .. } = *scene;
    if let Some(query) = query {
        return (query.kind != Kind::Bootstrap).then(|| ui.target_of(query, state));
    }
    let shown = ui.shown_record(state)?;
    Some(SortTarget { position: shown.key.position(), key: shown.key, kind: shown.kind, peer: None })
}

/// Returns the height that `area` has without a long result, which must not make the chart come and go.
fn usual_height(canvas: &Canvas, area: Rect) -> usize {
    let usual = areas::usual_body_height(canvas.frame.area()).saturating_sub(FRAME_HEIGHT);
    let is_squeezed = canvas.layout.arrangement == Arrangement::Stacked && usual > area.height;
    usize::from(if is_squeezed { usual.min(area.height + to_u16(MIN_ROWS) - 2) } else { area.height })
}

/// Spreads the lifelines over the width, and keeps the titles and times near them.
fn fit(leaves: &Leaves, width: usize, height: usize) -> Option<Spacing> {
    let gaps = leaves.nodes().len() - 1;
    let tightest = (width.saturating_sub(LEFT.least + RIGHT.least) / gaps).clamp(PITCH.least, PITCH.comfortable);
    let pitch = (width.saturating_sub(LEFT.comfortable + RIGHT.comfortable) / gaps).clamp(tightest, PITCH.most);
    let sides = width.checked_sub(gaps * pitch).filter(|sides| *sides >= LEFT.least + RIGHT.least)?;
    let first_x = (sides * 2 / 5).clamp(LEFT.least, LEFT.most);
    let width = first_x + gaps * pitch + (sides - first_x).min(RIGHT.most);

    let tall = Spacing { width, first_x, pitch, is_tall: true };
    let short = Spacing { is_tall: false, ..tall };
    let candidates = [(tall, MIN_ROWS_BELOW_TALL_TREE), (short, MIN_ROWS)];
    candidates.into_iter().find(|(spacing, rows)| leaves.height(*spacing) + rows < height).map(|(spacing, _)| spacing)
}
