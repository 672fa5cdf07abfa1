//! Draws the rows below the tree, on the lifelines.

mod arrow;

use std::collections::HashSet;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use self::arrow::ArrowRow;
use super::{
    fold::{self, Folded, INDENT, Row, Window},
    groups::{CutOff, Group, Marks, Narrator},
};
use crate::view::{
    Scene,
    diagrams::map::Leaves,
    widgets::{
        canvas::{Canvas, split_top, to_u16},
        frame::Legend,
        query_status::animate_if_running,
        text,
    },
};
use kadscope_engine::{
    dht::{PeerId, RpcKind},
    format::{inflect, pluralize},
    state::PeerStatus,
};

/// The distance from the last lifeline to the responses.
const RESPONSE_OFFSET: usize = 3;
const EARLIER_NOTE: &str = "↑ earlier";
const LATER_NOTE: &str = "↓ later";

/// A line of text, and the column at which it starts.
type Piece = (usize, Line<'static>);

/// Draws the rows, and returns how far they can be scrolled.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, narrator: &Narrator) -> usize {
    let Narrator { scene, leaves, .. } = *narrator;
    // The last row says that there are later ones.
    let (area, last_row) = split_top(area, area.height.saturating_sub(scene.ui.chart_scroll().is_some().into()));
    let height = usize::from(area.height);
    let (later, groups) = describe_newest(narrator, height);
    let window = choose_window(narrator, &groups, height);

    let mut painter = Painter::new(scene, leaves);
    let hidden = later.iter().filter_map(|group| group.marks.as_ref());
    for marks in hidden.chain(window.below.iter().rev().filter_map(marks_of)) {
        painter.pass(marks);
    }
    painter.draw_lifelines(canvas, last_row);
    print(canvas, last_row, painter.right_aligned(LATER_NOTE.to_owned(), scene.theme.active));
    for index in (0..height).rev() {
        painter.draw_row(canvas, Rect { y: area.y + to_u16(index), height: 1, ..area }, &window, index);
    }

    if let Some(query) = scene.state.queries.running().find(|query| !query.is_routine()) {
        animate_if_running(canvas, scene, query);
    }
    window.scroll_limit
}

fn choose_window<'g>(narrator: &Narrator, groups: &'g [Group], height: usize) -> Window<'g> {
    match narrator.scene.ui.chart_scroll() {
        Some(scroll) => fold::scrolled(narrator.leaves, groups, height, scroll.rows),
        None => fold::present(narrator.leaves, groups, height),
    }
}

/// Returns the nodes that the rows of this height are about.
pub(super) fn visible_nodes(narrator: &Narrator, height: usize) -> HashSet<PeerId> {
    let (_, groups) = describe_newest(narrator, height);
    let mut nodes = HashSet::new();
    for row in choose_window(narrator, &groups, height).rows {
        match row {
            Row::Arrow(_, arrow) => nodes.extend([arrow.from, arrow.to]),
            _ => nodes.extend(marks_of(&row).into_iter().flat_map(|marks| &marks.nodes)),
        }
    }
    nodes
}

/// Returns the glyphs at the ends of arrows.
pub(super) fn legend(scene: &Scene) -> Legend {
    Legend::default().with("●", scene.theme.good, "responded")
}

/// Returns the groups that began after the user scrolled away, and enough earlier ones to fill the rows. Both are
/// newest first.
fn describe_newest(narrator: &Narrator, height: usize) -> (Vec<Group>, Vec<Group>) {
    let scroll = narrator.scene.ui.chart_scroll();
    let mut needed = height + scroll.map_or(0, |scroll| scroll.rows) + 2;
    let mut has_next_step = scroll.is_none();
    let mut has_rounds = false;
    let mut later = Vec::new();
    let mut groups = Vec::new();
    for mut entries in narrator.scene.state.log_groups_about(narrator.shown_key.as_ref()) {
        if let Some(scroll) = scroll {
            if entries.entries[0].at > scroll.since {
                later.push(narrator.describe(&entries));
                continue;
            }
            entries.entries.retain(|entry| entry.at <= scroll.since);
        }
        let mut group = narrator.describe(&entries);
        if has_next_step && narrator.is_followed(&entries) {
            narrator.add_next_step(&mut group);
            has_next_step = false;
        }
        // A group that is folded keeps its title, and a blank line unless there are rounds.
        has_rounds |= group.is_round;
        let rows =
            if scroll.is_some() { fold::full_height(narrator.leaves, &group) } else { 2 - usize::from(has_rounds) };
        groups.push(group);
        if needed == 0 {
            break;
        }
        needed = needed.saturating_sub(rows);
    }
    (later, groups)
}

fn marks_of<'g>(row: &Row<'g>) -> Option<&'g Marks> {
    match *row {
        Row::Title(_, marks, _) => marks,
        Row::Marks(marks) => Some(marks),
        Row::Blank | Row::Arrow(..) | Row::CutOff(_) => None,
    }
}

/// Draws rows from the bottom up.
struct Painter<'a> {
    scene: &'a Scene<'a>,
    leaves: &'a Leaves<'a>,
    /// The nodes whose lifelines do not reach the current row.
    absent: HashSet<PeerId>,
}

impl<'a> Painter<'a> {
    fn new(scene: &'a Scene<'a>, leaves: &'a Leaves<'a>) -> Self {
        let is_absent = |node: &PeerId| {
            if scene.knows_all_nodes() {
                return scene.is_stopped(node);
            }
            scene.state.peers.get(node).is_some_and(|peer| peer.status == PeerStatus::Unreachable || peer.has_left())
        };
        Self { scene, leaves, absent: leaves.lanes().iter().filter_map(|lane| lane.node).filter(is_absent).collect() }
    }

    /// Moves above a row with these marks.
    fn pass(&mut self, marks: &Marks) {
        match marks.were_alive {
            Some(true) => self.absent.retain(|node| !marks.nodes.contains(node)),
            Some(false) => self.absent.extend(&marks.nodes),
            None => {}
        }
    }

    fn draw_lifelines(&self, canvas: &mut Canvas, area: Rect) {
        let Scene { state, theme, .. } = *self.scene;
        for lane in self.leaves.lanes() {
            let line = match lane.node {
                None => Span::styled("┊", theme.frame),
                Some(node) if self.absent.contains(&node) => continue,
                Some(node) if node == state.session.peer => Span::styled("│", theme.accent),
                Some(_) => Span::styled("│", theme.frame),
            };
            canvas.print(area, area.x + to_u16(lane.x()), area.y, &[line]);
        }
    }

    fn draw_row(&mut self, canvas: &mut Canvas, area: Rect, window: &Window, index: usize) {
        self.draw_lifelines(canvas, area);
        let row = window.rows.get(index).unwrap_or(&Row::Blank);
        let has_note = index == 0 && window.has_earlier;
        let mut pieces = match *row {
            Row::Blank | Row::Marks(..) => Vec::new(),
            Row::Title(group, marks, folded) => {
                if let Some(target) = group.target {
                    canvas.add_click_target(area, target);
                }
                // On a web page, the age would be that of the moment at which the page was made.
                let age = (!has_note && !self.scene.hides.controls).then(|| text::format_ago(group.at, self.scene.now));
                let age = age.map(|age| self.right_aligned(age, self.scene.theme.quiet));
                [self.title(group, marks, folded)].into_iter().chain(age).collect()
            }
            Row::Arrow(group, arrow) => ArrowRow { painter: self, group, arrow, above: &window.rows[..index] }.pieces(),
            Row::CutOff(group) => vec![self.cut_off(group.cut_off)],
        };
        if has_note {
            pieces.push(self.right_aligned(EARLIER_NOTE.to_owned(), self.scene.theme.quiet));
        }
        if let Some(marks) = marks_of(row) {
            // A mark on the line of a pile would seem to be about all of its nodes.
            let lanes = marks.nodes.iter().filter_map(|node| self.leaves.leaf_of(node));
            pieces.extend(lanes.map(|lane| (lane.x(), Line::from(marks.glyph.clone()))));
            self.pass(marks);
        }
        for piece in pieces {
            print(canvas, area, piece);
        }
    }

    fn title(&self, group: &Group, marks: Option<&Marks>, folded: Folded) -> Piece {
        let suffix = match folded {
            Folded::Nothing => String::new(),
            Folded::Lookup(count) => format!(", after {count} {}", RpcKind::FindNode.word()),
            Folded::Some(count) => format!(", {} folded", pluralize(count, "request")),
            Folded::All(count) => format!(", {}", pluralize(count, "request")),
        };
        let before_age = self.leaves.width() - text::width("10 min ago") - 2 * INDENT;
        let room = marks.and_then(|marks| fold::room_before(self.leaves, marks)).unwrap_or(before_age);
        let title = choose(&group.titles, room);
        let suffix = text::truncate(&suffix, room - text::width(&title)).into_owned();
        // The last blank keeps the title from touching a lifeline that it runs across.
        let spans = [
            group.glyph.clone(),
            Span::styled(format!(" {title}"), group.style),
            Span::styled(suffix + " ", self.scene.theme.quiet),
        ];
        (0, Line::from_iter(spans))
    }

    fn cut_off(&self, CutOff { count, sent }: CutOff) -> Piece {
        let verb = inflect(count, "was", "were");
        let unneeded = format!("{count} more {verb} not needed");
        let detailed = match sent {
            0 => format!("{unneeded}, and never sent"),
            _ if sent == count => format!("{count} more {verb} sent, but not needed"),
            _ => format!("{unneeded}; {sent} had been sent"),
        };
        let wordings = [detailed, unneeded];
        // The row has no arrow, so its words may begin further left.
        let words = choose(&wordings, (self.leaves.width() - self.response_x()).max(text::width(&wordings[1])));
        let x = self.response_x().min(self.leaves.width() - text::width(&words));
        (x - 1, Span::styled(format!(" {words}"), self.scene.theme.quiet).into())
    }

    fn response_x(&self) -> usize {
        self.leaves.lanes().last().map_or(0, |lane| lane.x() + RESPONSE_OFFSET)
    }

    fn right_aligned(&self, text: String, style: Style) -> Piece {
        (self.leaves.width() - text::width(&text), Span::styled(text, style).into())
    }
}

/// Returns the first wording that fits, or else the last one as far as it does.
fn choose(wordings: &[String], width: usize) -> String {
    let fitting = wordings.iter().find(|wording| text::width(wording) <= width).or(wordings.last());
    fitting.map_or_default(|wording| text::truncate(wording, width).into_owned())
}

fn print(canvas: &mut Canvas, row: Rect, (x, line): Piece) {
    canvas.print(row, row.x + to_u16(x), row.y, &line.spans);
}
