//! Draws the row of one request: its label, its arrow, its response and its time.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{Painter, Piece, choose};
use crate::view::{
    diagrams::map::Lane,
    panes::queries::chart::{
        arrows::{Arrow, Cargo, Importance, Outcome},
        fold::{INDENT, Row},
        groups::Group,
    },
    widgets::{line, text},
};
use kadscope_engine::{dht::RpcKind, format::pluralize, state::queries::query::Stage};

/// Every response has its time if they have this many columns together. Those of a tree with piles need more, because
/// their words tell the way.
const MIN_WIDTH_FOR_TIMES: usize = 25;
const MIN_WIDTH_FOR_TIMES_BESIDE_PILES: usize = 29;
const STAGE_WIDTH: usize = "hop 1 ".len();
const TIME_GAP: usize = 2;
/// The columns that a name on an arrow needs besides its own: blanks, dashes and the head.
const NAME_MARGIN: usize = 5;
/// The length of an arrow between two nodes of one pile.
const LOOP_LENGTH: usize = 2;

pub(super) struct ArrowRow<'a> {
    pub(super) painter: &'a Painter<'a>,
    pub(super) group: &'a Group,
    pub(super) arrow: &'a Arrow,
    /// The rows above this one.
    pub(super) above: &'a [Row<'a>],
}

impl ArrowRow<'_> {
    pub(super) fn pieces(&self) -> Vec<Piece> {
        let (from, to) = self.ends(self.arrow);
        let recipient = self.recipient(from, to);
        let room = from.min(to).min(recipient.as_ref().map_or(usize::MAX, |(x, _)| *x));
        let stage = if INDENT + STAGE_WIDTH <= room { self.stage_label() } else { None };
        let name = self.needs_name(room).then(|| self.message_name());

        // Names stand in one column, after the stages if all arrows leave room for that.
        let name_width = self.message_name().width();
        let ends = self.group.arrows.iter().map(|arrow| self.ends(arrow));
        let has_two_columns = self.group.has_hops
            && !self.painter.leaves.has_piles()
            && ends.map(|(from, to)| from.min(to)).min() > Some(INDENT + STAGE_WIDTH + name_width);
        let name_x =
            if has_two_columns { INDENT + STAGE_WIDTH } else { INDENT.min(room.saturating_sub(name_width + 1)) };
        let is_request = matches!(self.arrow.cargo, Cargo::Request(_));
        let fits_between_lifelines = is_request && name_width + NAME_MARGIN <= self.painter.leaves.leaf_width();
        let is_inside = fits_between_lifelines || name_width >= room || (stage.is_some() && !has_two_columns);
        let (inside, before) = if is_inside { (name, None) } else { (None, name) };

        // The blank keeps a label from touching a lifeline that it runs across.
        let mut pieces = Vec::from_iter(stage.map(|stage| (INDENT, Line::from(stage))));
        pieces.extend(before.map(|name| (name_x, Line::from(vec![name, Span::raw(" ")]))));
        pieces.push(self.shaft(from, to, inside));
        pieces.extend(recipient);
        pieces.extend(self.response());
        pieces
    }

    /// Returns the recipient's name, which stands beyond the head and before the next lifeline. Without it, three arrows
    /// into a pile would seem to lead to one node. On the last lifeline, the response begins with that name.
    fn recipient(&self, from: usize, to: usize) -> Option<Piece> {
        let Painter { scene, leaves, .. } = *self.painter;
        if !leaves.has_piles() || to == 0 {
            return None;
        }
        let mut lifelines = leaves.lanes().iter().map(Lane::x);
        let gap = if to > from {
            lifelines.find(|x| *x > to)? - to - 1
        } else {
            to - lifelines.rfind(|x| *x < to).map_or(0, |x| x + 1)
        };
        let name = text::truncate(&leaves.name(&self.arrow.to), gap).into_owned();
        let width = text::width(&name);
        let margin = usize::from(width < gap);
        let x = if to > from { to + 1 + margin } else { to - margin - width };
        let style = if self.arrow.importance == Importance::DeadEnd { scene.theme.quiet } else { Style::new() };
        Some((x, Span::styled(name, style).into()))
    }

    /// Returns the columns at which an arrow starts and ends. A peer that is not in the tree is at the left edge.
    fn ends(&self, arrow: &Arrow) -> (usize, usize) {
        let [from, to] = [arrow.from, arrow.to].map(|node| self.painter.leaves.lane_of(&node).map_or(0, Lane::x));
        (from, if to == from { from + LOOP_LENGTH } else { to })
    }

    /// Returns the arrows of this group that are drawn above this one, nearest first.
    fn arrows_above(&self) -> impl Iterator<Item = &Arrow> {
        let in_group = self.above.iter().rev().take_while(|row| !matches!(row, Row::Title(..)));
        in_group.filter_map(|row| if let Row::Arrow(_, arrow) = row { Some(*arrow) } else { None })
    }

    /// Returns how many arrows with the same label are drawn directly above this one.
    fn index_in_stage(&self) -> usize {
        let is_alike = |other: &&Arrow| other.stage == self.arrow.stage && other.cargo == self.arrow.cargo;
        self.arrows_above().take_while(is_alike).count()
    }

    fn stage_label(&self) -> Option<Span<'static>> {
        if !self.group.has_hops || self.index_in_stage() > 0 {
            return None;
        }
        Some(Span::raw(match self.arrow.stage? {
            Stage::Hop(hop) => format!("hop {hop}"),
            Stage::Store => "store".to_owned(),
            Stage::Check => "check".to_owned(),
        }))
    }

    /// In a small network, every arrow has the name of its message. Otherwise, it stands once for each hop.
    fn needs_name(&self, room: usize) -> bool {
        !self.painter.leaves.has_piles() || room == 0 || self.index_in_stage() == usize::from(self.group.has_hops)
    }

    fn color(&self) -> Style {
        let theme = self.painter.scene.theme;
        match self.arrow.cargo {
            Cargo::Request(RpcKind::PutValue | RpcKind::AddProvider) | Cargo::Values(_) => theme.mark,
            Cargo::Request(_) => theme.accent,
        }
    }

    fn message_name(&self) -> Span<'static> {
        match self.arrow.cargo {
            Cargo::Request(kind) => Span::styled(kind.word(), self.color()),
            Cargo::Values(count) => Span::styled(pluralize(count, "value"), self.painter.scene.theme.quiet),
        }
    }

    /// Returns the arrow itself. It carries `name` and a sender that has no leaf, as far as they fit.
    fn shaft(&self, from: usize, to: usize, name: Option<Span<'static>>) -> Piece {
        let Painter { scene, leaves, .. } = *self.painter;
        let theme = scene.theme;
        let has_responded = matches!(self.arrow.stage, Some(Stage::Hop(_)));
        let (dash, style, end) = match self.arrow.outcome {
            Outcome::Next => ("·", theme.active, None),
            Outcome::Awaited => ("╌", theme.active, None),
            Outcome::Failed => ("─", self.color(), Some(Span::styled("×", theme.bad))),
            Outcome::Record => ("─", self.color(), Some(Span::styled("■", theme.mark))),
            Outcome::Unseen => ("╌", theme.quiet, None),
            Outcome::Suggested | Outcome::Other => {
                ("─", self.color(), has_responded.then(|| Span::styled("●", theme.good)))
            }
        };

        let mut spans = vec![Span::styled("●", style)];
        let mut free = from.abs_diff(to).saturating_sub(2);
        if leaves.leaf_of(&self.arrow.from).is_none() && from > 0 {
            let sender = Span::raw(format!(" {} ", leaves.name(&self.arrow.from)));
            if sender.width() <= free {
                free -= sender.width();
                spans.push(sender);
            }
        }
        if let Some(name) = name.filter(|name| name.width() + 3 <= free) {
            free -= name.width() + 3;
            spans.extend([Span::styled(dash, style), Span::styled(format!(" {} ", name.content), name.style)]);
        }
        spans.push(Span::styled(dash.repeat(free), style));
        spans.push(Span::styled(if to > from { "▶" } else { "◀" }, style));

        let x = if to > from { from } else { to + usize::from(end.is_none()) };
        spans.extend(end);
        if to < from {
            spans.reverse();
        }
        (x, spans.into())
    }

    fn response(&self) -> Vec<Piece> {
        let Painter { scene, leaves, .. } = *self.painter;
        let x = self.painter.response_x();
        let width = leaves.width() - x;
        let least = if leaves.has_piles() { MIN_WIDTH_FOR_TIMES_BESIDE_PILES } else { MIN_WIDTH_FOR_TIMES };
        let shows_time = (width >= least && scene.chart_size.is_none()) || self.arrow.is_slow;
        let time = if shows_time { self.arrow.time.map(text::format_short_duration) } else { None };
        let room = width - time.as_ref().map_or(0, |time| text::width(time) + TIME_GAP);

        let time_style = if self.arrow.is_slow { scene.theme.active } else { scene.theme.quiet };
        let time = time.map(|time| self.painter.right_aligned(time, time_style));
        [(x, line::truncate(self.sentence(room), room))].into_iter().chain(time).collect()
    }

    fn sentence(&self, room: usize) -> Line<'static> {
        let Painter { scene, leaves, .. } = *self.painter;
        let theme = scene.theme;
        let Arrow { to, outcome, wordings, .. } = self.arrow;
        let name = leaves.name(to);
        let (separator, style) = match outcome {
            Outcome::Awaited => {
                let age = &wordings[0];
                let wordings =
                    [format!("waiting for {name}, {age}"), format!("waiting for {name}"), format!("{name}, {age}")];
                return Span::styled(choose(&wordings, room), theme.active).into();
            }
            Outcome::Failed => (":", theme.bad),
            Outcome::Next => ("", theme.active),
            Outcome::Record => ("", theme.mark),
            Outcome::Suggested => ("", Style::new()),
            Outcome::Unseen => (":", theme.quiet),
            Outcome::Other => ("", theme.quiet),
        };

        let words = choose(wordings, room.saturating_sub(text::width(&name) + separator.len() + 1));
        Line::from(vec![Span::raw(name), Span::styled(format!("{separator} {words}"), style)])
    }
}
