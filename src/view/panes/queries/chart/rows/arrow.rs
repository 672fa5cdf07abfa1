//! Draws the row of one request, or of several that are counted: its label, its arrow, its response and its time.

use ratatui::text::{Line, Span};

use super::{INDENT, Painter};
use crate::view::{
    panes::queries::chart::{
        arrows::{Arrow, Cargo},
        block::Row,
        groups::Group,
        shaft::{self, Piece, Response, Shaft},
    },
    widgets::{line, text},
};
use kadscope_engine::{
    format::{format_peer_count, pluralize},
    state::queries::query::Stage,
};

/// In a column of responses, each has its time if they have this many columns together.
const MIN_WIDTH_FOR_TIMES: usize = 25;
const STAGE_WIDTH: usize = "hop 1 ".len();
const TIME_GAP: usize = 2;
/// The length of an arrow between two nodes of one pile.
const LOOP_LENGTH: usize = 2;

pub(super) struct ArrowRow<'a> {
    pub(super) painter: &'a Painter<'a>,
    pub(super) group: &'a Group,
    /// The rows down to this one.
    pub(super) rows: &'a [Row<'a>],
}

impl ArrowRow<'_> {
    pub(super) fn single(&self, arrow: &Arrow) -> Vec<Piece> {
        let Painter { scene, leaves, .. } = *self.painter;
        let (from, to) = self.ends(arrow);
        let has_chain = self.group.has_chain(leaves);
        let response = Response::new(arrow, leaves.name(&arrow.to), has_chain, scene.theme);

        let column = self.painter.response_x();
        let has_times = !leaves.has_piles() && self.painter.width - column >= MIN_WIDTH_FOR_TIMES;
        let time = arrow.time.filter(|_| arrow.is_slow || (has_times && scene.chart_size.is_none()));
        let time = time.map(text::format_short_duration);
        let end = self.painter.width - time.as_ref().map_or(0, |time| text::width(time) + TIME_GAP);

        let mut pieces = vec![Shaft::new(arrow, has_chain, scene.theme).draw(from, to)];
        if leaves.has_piles() {
            pieces.extend(response.at_head(from, to, &(self.indent() + STAGE_WIDTH..end)));
        } else {
            pieces.push((column, response.fit(end.saturating_sub(column))));
        }
        let time_style = if arrow.is_slow { scene.theme.active } else { scene.theme.quiet };
        pieces.extend(time.map(|time| self.painter.right_aligned(time, time_style)));
        self.with_labels(pieces, arrow)
    }

    /// Draws the ends of several arrows, without the arrows.
    pub(super) fn counted(&self, arrows: &[&Arrow]) -> Vec<Piece> {
        let Painter { scene, leaves, width, .. } = *self.painter;
        let Shaft { dash, style, end, .. } = Shaft::new(arrows[0], false, scene.theme);
        let mark = end.unwrap_or_else(|| Span::styled(if dash == "─" { "●" } else { dash }, style));
        let mut pieces: Vec<Piece> = arrows.iter().map(|arrow| (leaves.x_of(&arrow.to), mark.clone().into())).collect();
        let marks = shaft::extent(&pieces);

        let words = format!("{} {}", format_peer_count(arrows.len()), arrows[0].counted_words());
        let words = Line::from(Span::styled(words, mark.style));
        let after = if leaves.has_piles() { marks.end + 1 } else { self.painter.response_x() };
        pieces.push(match marks.start.checked_sub(words.width() + 1) {
            Some(before) if after + words.width() > width => (before, words),
            _ => (after, line::truncate(words, width.saturating_sub(after))),
        });
        self.with_labels(pieces, arrows[0])
    }

    /// Returns the columns at which an arrow starts and ends.
    fn ends(&self, arrow: &Arrow) -> (usize, usize) {
        let [from, to] = [arrow.from, arrow.to].map(|node| self.painter.leaves.x_of(&node));
        (from, if to == from { from + LOOP_LENGTH } else { to })
    }

    /// The labels stand below the words of the title, unless the chart is too narrow for that.
    fn indent(&self) -> usize {
        let leaves = self.painter.leaves;
        if !leaves.has_piles() && leaves.lanes()[0].x() >= INDENT + STAGE_WIDTH { INDENT } else { 0 }
    }

    /// Adds the stage and the name of the message on the left, as far as they fit.
    fn with_labels(&self, mut pieces: Vec<Piece>, arrow: &Arrow) -> Vec<Piece> {
        let Painter { scene, leaves, .. } = *self.painter;
        let indent = self.indent();
        let stage = self.rows[self.rows.len() - 1].stage();
        let has_cargo = |row: &Row| row.arrows().first().is_some_and(|other| other.cargo == arrow.cargo);
        let is_alike = |row: &&Row| row.stage() == stage && has_cargo(row);
        let index = self.rows.iter().rev().take_while(is_alike).count() - 1;
        let has_stages = self.group.has_hops || (leaves.has_piles() && stage.is_some());

        let name = match arrow.cargo {
            Cargo::Request(kind) if leaves.has_piles() => Span::styled(kind.word(), scene.theme.quiet),
            Cargo::Request(kind) => Span::styled(kind.word(), shaft::color(arrow, scene.theme)),
            Cargo::Values(count) => Span::styled(pluralize(count, "value"), scene.theme.quiet),
        };
        // All names of a group stand in one column, or none does.
        let ends = self.group.arrows.iter().map(|arrow| self.ends(arrow));
        let room = ends.map(|(from, to)| from.min(to)).min().unwrap_or(0);
        let above = self.rows.iter().rev().skip(index + 1).take_while(|row| !matches!(row, Row::Title(..)));
        let alike_above: Vec<Option<Stage>> = above.filter(|row| has_cargo(row)).map(Row::stage).collect();
        let is_named_above = alike_above.array_windows().any(|[stage, next]| stage == next);
        let name_x = match index {
            _ if !leaves.has_piles() && !has_stages => Some(indent.min(room.saturating_sub(name.width() + 1))),
            _ if !leaves.has_piles() && indent + STAGE_WIDTH + name.width() < room => Some(indent + STAGE_WIDTH),
            _ if index == usize::from(has_stages) && !is_named_above => Some(indent),
            _ => None,
        };

        let free = shaft::extent(&pieces).start;
        let stage = stage.filter(|_| has_stages && index == 0).map(|stage| (indent, Span::raw(label(stage))));
        let name = name_x.filter(|x| x + name.width() < room).map(|x| (x, name));
        // The blank keeps a label from touching a lifeline that it runs across.
        let labels = stage.into_iter().chain(name).filter(|(x, label)| x + label.width() < free);
        pieces.extend(labels.map(|(x, label)| (x, Line::from(vec![label, Span::raw(" ")]))));
        pieces
    }
}

fn label(stage: Stage) -> String {
    match stage {
        Stage::Hop(hop) => format!("hop {hop}"),
        Stage::Store => "store".to_owned(),
        Stage::Check => "check".to_owned(),
    }
}
