//! Fits the newest groups into the rows below the tree, and draws them on the lifelines.

use std::collections::HashMap;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    arrows::{Arrow, Message, Response},
    groups::{Group, Marks, Narrator},
    timeline::Timeline,
};
use crate::view::{
    Scene,
    diagrams::map::{Spacing, leaf_name},
    widgets::{
        canvas::{Canvas, to_u16},
        line,
        query_status::animate_if_running,
        text,
    },
};
use kadscope_engine::{
    dht::{PeerId, RpcKind},
    format::pluralize,
    state::{PeerStatus, Query},
};

/// The columns of a title's glyph and the blank after it.
const INDENT: usize = 2;
/// The distance from the last lifeline to the responses.
const RESPONSE_OFFSET: usize = 3;
/// The columns that a time takes, with the gap before it.
const TIME_WIDTH: usize = 8;
/// Responses get times only if they keep this many columns.
const MIN_RESPONSE_WIDTH: usize = 21;
/// The columns between two lifelines that a name on an arrow needs besides its own: blanks, dashes and the head.
const NAME_MARGIN: usize = 5;
const CUT_NOTE: &str = "↑ earlier";

enum Row<'g> {
    Blank,
    /// A title, with its marks if they leave room for it.
    Title(&'g Group, Option<&'g Marks>),
    Marks(&'g Group, &'g Marks),
    Arrow(&'g Group, &'g Arrow),
}

pub(super) struct Rows<'a> {
    scene: &'a Scene<'a>,
    nodes: &'a [PeerId],
    spacing: Spacing,
}

impl<'a> Rows<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, nodes: &'a [PeerId], spacing: Spacing) -> Self {
        Self { scene, nodes, spacing }
    }

    pub(super) fn draw(&self, canvas: &mut Canvas, area: Rect, timeline: &Timeline, followed: Option<&'a Query>) {
        let shown_key = super::target(self.scene, followed).map(|target| target.key);
        let narrator = Narrator { scene: self.scene, spacing: self.spacing, followed, shown_key };
        let height = usize::from(area.height);
        // Each group has a title, so one more than this cannot fit.
        let mut groups: Vec<Group> =
            timeline.groups().take(height + 1).map(|entries| narrator.describe(entries)).collect();
        groups.reverse();
        self.fold_puts(&mut groups, height);

        let (rows, is_cut) = self.fit(&groups, height);
        let mut alive: HashMap<PeerId, bool> = self.nodes.iter().map(|node| (*node, self.is_there(node))).collect();
        for index in (0..height).rev() {
            let row = Rect { y: area.y + to_u16(index), height: 1, ..area };
            self.draw_row(canvas, row, rows.get(index).unwrap_or(&Row::Blank), &mut alive, is_cut && index == 0);
        }
        if let Some(query) = self.scene.state.queries.running().find(|query| !query.is_routine()) {
            animate_if_running(canvas, self.scene, query);
        }
    }

    fn is_there(&self, node: &PeerId) -> bool {
        self.scene.state.peers.get(node).is_none_or(|peer| peer.status != PeerStatus::Unreachable && !peer.has_left())
    }

    fn x(&self, node: &PeerId) -> Option<usize> {
        self.nodes.iter().position(|other| other == node).map(|index| self.spacing.x(index))
    }

    /// Returns the columns that a title has before the first of its marks.
    fn room_before(&self, marks: &Marks) -> Option<usize> {
        marks.nodes.iter().filter_map(|node| self.x(node)).min().map(|x| x - INDENT - 1)
    }

    fn rows_of<'g>(&self, group: &'g Group) -> Vec<Row<'g>> {
        let is_crowded = |marks: &Marks| {
            self.room_before(marks).is_some_and(|room| group.titles.iter().all(|title| text::width(title) > room))
        };
        let mut rows = match &group.marks {
            Some(marks) if is_crowded(marks) => vec![Row::Title(group, None), Row::Marks(group, marks)],
            marks => vec![Row::Title(group, marks.as_ref())],
        };
        rows.extend(group.arrows.iter().map(|arrow| Row::Arrow(group, arrow)));
        rows
    }

    /// Folds the answered requests of the lookups of finished puts into their titles, oldest first, until all fits.
    fn fold_puts(&self, groups: &mut [Group], height: usize) {
        let mut total: usize = groups.iter().map(|group| self.rows_of(group).len()).sum();
        for group in groups.iter_mut().filter(|group| group.is_finished_put) {
            if total <= height {
                break;
            }
            let before = group.arrows.len();
            let lookup = Message::Request(RpcKind::FindNode);
            group.arrows.retain(|arrow| arrow.message != lookup || !matches!(arrow.response, Response::Other(_)));
            let folded = before - group.arrows.len();
            if folded > 0 {
                group.titles.insert(0, format!("{}, after {folded} {}", group.titles[0], RpcKind::FindNode.word()));
                total -= folded;
            }
        }
    }

    /// Returns at most `height` rows, and whether earlier ones are left out. A group that is cut keeps its title.
    fn fit<'g>(&self, groups: &'g [Group], height: usize) -> (Vec<Row<'g>>, bool) {
        let blocks: Vec<Vec<Row>> = groups.iter().map(|group| self.rows_of(group)).collect();
        let total: usize = blocks.iter().map(Vec::len).sum();
        let has_gaps = total + blocks.len() <= height;
        let mut excess = total.saturating_sub(height);

        let mut rows = Vec::new();
        for mut block in blocks {
            let cut = excess.min(block.len());
            excess -= cut;
            if cut < block.len() {
                block.drain(1..=cut);
                if has_gaps {
                    rows.push(Row::Blank);
                }
                rows.extend(block);
            }
        }
        (rows, total > height)
    }

    /// Draws one row. Rows are drawn from the bottom up, and `alive` has the nodes whose lifelines reach this one.
    fn draw_row(&self, canvas: &mut Canvas, area: Rect, row: &Row, alive: &mut HashMap<PeerId, bool>, is_cut: bool) {
        let Scene { state, theme, .. } = *self.scene;
        let mut pieces = Vec::new();
        for (index, node) in self.nodes.iter().enumerate().filter(|(_, node)| alive[*node]) {
            let style = if *node == state.session.peer { theme.accent } else { theme.frame };
            print(canvas, area, self.spacing.x(index), &Line::from(Span::styled("│", style)));
        }

        let (group, marks) = match *row {
            Row::Blank => return,
            Row::Title(group, marks) => {
                pieces.extend(self.title(group, marks, is_cut));
                if let Some(target) = group.target {
                    canvas.add_click_target(area, target);
                }
                (group, marks)
            }
            Row::Marks(group, marks) => (group, Some(marks)),
            Row::Arrow(group, arrow) => {
                pieces.extend(self.arrow(arrow));
                pieces.extend(self.response(arrow));
                (group, None)
            }
        };
        if let Some(Marks { glyph, nodes, were_alive }) = marks {
            pieces.extend(nodes.iter().filter_map(|node| Some((self.x(node)?, Line::from(glyph.clone())))));
            alive.extend(nodes.iter().filter_map(|node| Some((*node, (*were_alive)?))));
        }
        for (x, mut line) in pieces {
            if group.is_aside {
                line.spans.iter_mut().for_each(|span| span.style = theme.quiet);
            }
            print(canvas, area, x, &line);
        }
    }

    fn title(&self, group: &Group, marks: Option<&Marks>, is_cut: bool) -> [(usize, Line<'static>); 2] {
        let Scene { theme, now, .. } = *self.scene;
        let age = if is_cut { CUT_NOTE.to_owned() } else { text::format_ago(group.at, now) };
        let before_age = self.spacing.width - text::width(&age) - 2 * INDENT;
        let room = marks.and_then(|marks| self.room_before(marks)).unwrap_or(before_age);
        // The blank keeps the title from touching a lifeline that it runs across.
        let title = Span::styled(format!(" {} ", choose(&group.titles, room)), group.style);
        [(0, Line::from(vec![group.glyph.clone(), title])), self.right_aligned(age, theme.quiet)]
    }

    fn right_aligned(&self, text: String, style: Style) -> (usize, Line<'static>) {
        (self.spacing.width - text::width(&text), Span::styled(text, style).into())
    }

    /// Returns an arrow with its name. One end of it is at the left edge if its peer has no leaf.
    fn arrow(&self, arrow: &Arrow) -> Vec<(usize, Line<'static>)> {
        let theme = self.scene.theme;
        let (name, color) = match arrow.message {
            Message::Request(kind @ (RpcKind::PutValue | RpcKind::AddProvider)) => {
                (Span::styled(kind.word(), theme.mark), theme.mark)
            }
            Message::Request(kind) => (Span::styled(kind.word(), theme.accent), theme.accent),
            Message::Values(count) => (Span::styled(pluralize(count, "value"), theme.quiet), theme.mark),
        };
        let (dash, style, end) = match arrow.response {
            Response::Awaited(_) => ("╌", theme.active, None),
            Response::Failed(_) => ("─", color, Some(Span::styled("×", theme.bad))),
            Response::Value(_) => ("─", color, Some(Span::styled("■", theme.mark))),
            Response::Other(_) => ("─", color, None),
        };
        let [from, to] = [arrow.from, arrow.to].map(|node| self.x(&node).unwrap_or(0));
        let is_at_edge = from.min(to) == 0;
        let is_request = matches!(arrow.message, Message::Request(_));
        let has_name = is_at_edge || (is_request && name.width() + NAME_MARGIN < self.spacing.pitch);

        let mut spans = vec![Span::styled("●", style)];
        if has_name {
            spans.extend([Span::styled(dash, style), Span::styled(format!(" {} ", name.content), name.style)]);
        }
        let used: usize = spans.iter().map(Span::width).sum();
        spans.push(Span::styled(dash.repeat(from.abs_diff(to).saturating_sub(used + 1)), style));
        spans.push(Span::styled(if to > from { "▶" } else { "◀" }, style));
        let x = if to > from { from } else { to + usize::from(end.is_none()) };
        spans.extend(end);
        if to < from {
            spans.reverse();
        }
        [(x, spans.into())].into_iter().chain((!has_name).then(|| (INDENT, name.into()))).collect()
    }

    fn response(&self, arrow: &Arrow) -> Vec<(usize, Line<'static>)> {
        let theme = self.scene.theme;
        let x = self.spacing.x(self.nodes.len() - 1) + RESPONSE_OFFSET;
        let has_times = self.spacing.width - x >= MIN_RESPONSE_WIDTH + TIME_WIDTH;
        let time = arrow.time.filter(|_| has_times).map(text::format_short_duration);
        let room = self.spacing.width - x - if time.is_some() { TIME_WIDTH } else { 0 };

        let name = leaf_name(self.scene, &arrow.to, self.spacing);
        let sentence = |wordings: &[String], style: Style| {
            let words = choose(wordings, room.saturating_sub(text::width(&name) + 1));
            Line::from(vec![Span::raw(format!("{name} ")), Span::styled(words, style)])
        };
        let line = match &arrow.response {
            Response::Value(wordings) => sentence(wordings, theme.mark),
            Response::Other(wordings) => sentence(wordings, theme.quiet),
            Response::Failed(reason) => {
                Span::styled(choose(&[format!("{name}: {reason}"), reason.clone()], room), theme.bad).into()
            }
            Response::Awaited(age) => {
                let seconds = age.as_secs();
                let wordings = [format!("waiting for {name}, {seconds} s"), format!("waiting, {seconds} s")];
                Span::styled(choose(&wordings, room), theme.active).into()
            }
        };
        [(x, line::truncate(line, room))]
            .into_iter()
            .chain(time.map(|time| self.right_aligned(time, theme.quiet)))
            .collect()
    }
}

/// Returns the first wording that fits, or else the last one as far as it does.
fn choose(wordings: &[String], width: usize) -> String {
    let fitting = wordings.iter().find(|wording| text::width(wording) <= width).or(wordings.last());
    fitting.map_or_default(|wording| text::truncate(wording, width).into_owned())
}

fn print(canvas: &mut Canvas, row: Rect, x: usize, line: &Line) {
    canvas.print(row, row.x + to_u16(x), row.y, &line.spans);
}
