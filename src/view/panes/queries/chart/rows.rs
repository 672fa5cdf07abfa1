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
    block::{Folded, Row},
    fold::Window,
    groups::{Group, Marks},
    shaft::{self, Piece, print},
};
use crate::view::{
    Scene,
    diagrams::map::Leaves,
    widgets::{
        canvas::{Canvas, to_u16},
        text,
    },
};
use kadscope_engine::{
    dht::{PeerId, RpcKind, Timestamp},
    format::pluralize,
    state::PeerStatus,
};

/// The columns of a title's glyph and the blank after it.
const INDENT: usize = 2;
/// The distance from the last lifeline to the responses.
const RESPONSE_OFFSET: usize = 3;
const AGE_WIDTH: usize = "  10 min ago".len();
const EARLIER_NOTE: &str = "↑ earlier";
const LATER_NOTE: &str = "↓ later";

/// Draws rows from the bottom up.
pub(super) struct Painter<'a> {
    scene: &'a Scene<'a>,
    leaves: &'a Leaves<'a>,
    width: usize,
    /// The nodes whose lifelines do not reach the current row.
    absent: HashSet<PeerId>,
}

impl<'a> Painter<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, leaves: &'a Leaves<'a>, width: usize) -> Self {
        let is_absent = |node: &PeerId| {
            if scene.knows_all_nodes() {
                return scene.is_stopped(node);
            }
            scene.state.peers.get(node).is_some_and(|peer| peer.status == PeerStatus::Unreachable || peer.has_left())
        };
        let absent = leaves.lanes().iter().filter_map(|lane| lane.node).filter(is_absent).collect();
        Self { scene, leaves, width, absent }
    }

    /// Draws the row that says that there are later ones, and moves above the groups that it stands for.
    pub(super) fn draw_later_note(&mut self, canvas: &mut Canvas, area: Rect, later: &[Group], window: &Window) {
        let hidden = later.iter().filter_map(|group| group.marks.as_ref());
        for marks in hidden.chain(window.below.iter().rev().filter_map(marks_of)) {
            self.pass(marks);
        }
        self.draw_lifelines(canvas, area, &Row::Blank);
        print(canvas, area, self.right_aligned(LATER_NOTE.to_owned(), self.scene.theme.active));
    }

    /// Returns what stands on the lifelines in each row.
    pub(super) fn compose(&self, window: &Window) -> Vec<Vec<Piece>> {
        (0..window.rows.len()).map(|index| self.compose_row(window, index)).collect()
    }

    pub(super) fn draw(mut self, canvas: &mut Canvas, area: Rect, window: &Window, mut pieces: Vec<Vec<Piece>>) {
        pieces.resize(area.height.into(), Vec::new());
        for (index, pieces) in pieces.into_iter().enumerate().rev() {
            let area = Rect { y: area.y + to_u16(index), height: 1, ..area };
            let row = window.rows.get(index).unwrap_or(&Row::Blank);
            self.draw_lifelines(canvas, area, row);
            if let Row::Title(Group { target: Some(target), .. }, _)
            | Row::Earlier(Group { target: Some(target), .. }) = row
            {
                canvas.add_click_target(area, *target);
            }
            if let Some(marks) = marks_of(row) {
                self.pass(marks);
            }
            for piece in pieces {
                print(canvas, area, piece);
            }
        }
    }

    /// Lets each stage of `group` say how many of its requests have no row. Unless all of them have room for that, none
    /// says so, and the result is false.
    pub(super) fn count_hidden(&self, group: &Group, window: &Window, pieces: &mut [Vec<Piece>]) -> bool {
        let is_own = |row: &&Row| row.has_arrows_of(group);
        let mut notes = Vec::new();
        for arrows in group.arrows.chunk_by(|arrow, next| arrow.stage == next.stage) {
            let stage = arrows[0].stage;
            let shown = window.rows.iter().filter(is_own).flat_map(Row::arrows).filter(|arrow| arrow.stage == stage);
            let hidden = arrows.len() - shown.count();
            if hidden == 0 {
                continue;
            }
            let note = self.right_aligned(format!("{hidden} more asked"), self.scene.theme.quiet);
            let rows = || {
                (0..window.rows.len())
                    .filter(|index| is_own(&&window.rows[*index]) && window.rows[*index].stage() == stage)
            };
            let right = rows().find(|index| shaft::extent(&pieces[*index]).end + 2 <= note.0);
            let left = rows().find(|index| shaft::extent(&pieces[*index]).start > note.1.width());
            match (right, left) {
                (Some(index), _) => notes.push((index, note)),
                (None, Some(index)) => notes.push((index, (0, note.1))),
                (None, None) => return false,
            }
        }
        for (index, note) in notes {
            pieces[index].push(note);
        }
        true
    }

    /// Moves above a row with these marks.
    fn pass(&mut self, marks: &Marks) {
        match marks.were_alive {
            Some(true) => self.absent.retain(|node| !marks.nodes.contains(node)),
            Some(false) => self.absent.extend(&marks.nodes),
            None => {}
        }
    }

    /// Among piles, sentences would cut the lifelines into fragments, so only this node's joins the hops of a query.
    fn draw_lifelines(&self, canvas: &mut Canvas, area: Rect, row: &Row) {
        let Scene { state, theme, .. } = *self.scene;
        for lane in self.leaves.lanes() {
            let is_own = lane.node == Some(state.session.peer);
            let is_drawn = !self.leaves.has_piles() || (is_own && matches!(row, Row::Gap));
            let is_own = is_own || lane.node.is_some_and(|node| self.scene.demo.own.get(&node).is_some());
            if is_drawn && lane.node.is_some_and(|node| !self.absent.contains(&node)) {
                print(
                    canvas,
                    area,
                    (lane.x(), Span::styled("│", if is_own { theme.accent } else { theme.frame }).into()),
                );
            }
        }
    }

    fn compose_row(&self, window: &Window, index: usize) -> Vec<Piece> {
        let theme = self.scene.theme;
        let arrow_row = |group| ArrowRow { painter: self, group, rows: &window.rows[..=index] };
        let (mut pieces, time) = match &window.rows[index] {
            Row::Blank | Row::Gap => (Vec::new(), None),
            Row::Title(group, folded) => (self.title(group, *folded), Some(group.at)),
            Row::Earlier(group) => {
                let prefix = Span::styled("earlier: ", theme.quiet);
                let room = self.width.saturating_sub(prefix.width() + INDENT + AGE_WIDTH);
                let title = Span::styled(format!(" {}", choose(&group.titles, room)), theme.quiet);
                (vec![(0, Line::from(vec![prefix, group.glyph.clone(), title]))], Some(group.at))
            }
            Row::Arrow(group, arrow) => (arrow_row(group).single(arrow), None),
            Row::Counted(group, arrows) => (arrow_row(group).counted(arrows), None),
        };
        // On a web page, the age would be that of the moment at which the page was made.
        // What has happened before the start of this node has no age on its timeline.
        let time = time.filter(|time| *time > Timestamp::default() || !self.scene.demo.own.exist());
        let age = time.filter(|_| !self.scene.hides.controls).map(|time| text::format_ago(time, self.scene.now));
        let note = if window.after_omission == Some(index) { Some(EARLIER_NOTE.to_owned()) } else { age };
        let note = note.map(|note| self.right_aligned(note, theme.quiet));
        pieces.extend(note.filter(|(x, _)| shaft::extent(&pieces).end <= *x));
        pieces
    }

    /// Returns a title with its marks. If they leave no room for it, it stands after them like a response.
    fn title(&self, group: &Group, folded: Folded) -> Vec<Piece> {
        // A mark on the line of a pile would seem to be about all of its nodes.
        let mark =
            |marks: &Marks, node: &PeerId| Some((self.leaves.leaf_of(node)?.x(), Line::from(marks.glyph.clone())));
        let mut pieces: Vec<Piece> =
            group.marks.iter().flat_map(|marks| marks.nodes.iter().filter_map(|node| mark(marks, node))).collect();
        let fits = |room: usize| group.titles.iter().any(|title| text::width(title) <= room);
        let whole_row = self.width.saturating_sub(INDENT + AGE_WIDTH + 1);
        let mut room =
            if pieces.is_empty() { whole_row } else { shaft::extent(&pieces).start.saturating_sub(INDENT + 1) };
        if !pieces.is_empty() && !fits(room) {
            let x = if self.leaves.has_piles() { shaft::extent(&pieces).end + 1 } else { self.response_x() };
            let after = self.width.saturating_sub(x);
            if fits(after) {
                pieces.push((x, Span::styled(choose(&group.titles, after) + " ", group.style).into()));
                return pieces;
            }
            pieces.clear();
            room = whole_row;
        }

        let suffix = match folded {
            Folded::Nothing => String::new(),
            Folded::Lookup(count) => format!(", after {count} {}", RpcKind::FindNode.word()),
            Folded::Some(count) => format!(", {} folded", pluralize(count, "request")),
            Folded::All(count) => group.result.clone().unwrap_or_else(|| format!(", {}", pluralize(count, "request"))),
        };
        let title = choose(&group.titles, room);
        // The age gives way to the suffix.
        let suffix = text::truncate(&suffix, room + AGE_WIDTH - text::width(&title)).into_owned();
        // The last blank keeps the title from touching a lifeline that it runs across.
        let spans = [
            group.glyph.clone(),
            Span::styled(format!(" {title}"), group.style),
            Span::styled(suffix + " ", self.scene.theme.quiet),
        ];
        pieces.push((0, Line::from_iter(spans)));
        pieces
    }

    fn response_x(&self) -> usize {
        self.leaves.lanes().last().map_or(0, |lane| lane.x() + RESPONSE_OFFSET).min(self.width)
    }

    fn right_aligned(&self, text: String, style: Style) -> Piece {
        (self.width.saturating_sub(text::width(&text)), Span::styled(text, style).into())
    }
}

/// Returns the nodes that some rows are about.
pub(super) fn list_nodes(window: &Window) -> HashSet<PeerId> {
    let ends = window.rows.iter().flat_map(Row::arrows).flat_map(|arrow| [arrow.from, arrow.to]);
    ends.chain(window.rows.iter().filter_map(marks_of).flat_map(|marks| marks.nodes.iter().copied())).collect()
}

fn marks_of<'g>(row: &Row<'g>) -> Option<&'g Marks> {
    if let Row::Title(group, _) = row { group.marks.as_ref() } else { None }
}

/// Returns the first wording that fits, or else the last one as far as it does.
fn choose(wordings: &[String], width: usize) -> String {
    let fitting = wordings.iter().find(|wording| text::width(wording) <= width).or(wordings.last());
    fitting.map_or_default(|wording| text::truncate(wording, width).into_owned())
}
