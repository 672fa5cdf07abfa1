//! The overlay that `?` opens: a short explanation beside the pane or page that it is about.

mod texts;

use ratatui::{
    layout::Rect,
    text::{Line, Span},
    widgets::Clear,
};

use crate::{
    ui::{ClickTarget, Pane, Topic},
    view::{
        Scene,
        widgets::{
            areas::{MIN_LIST_WIDTH, PaneAreas},
            canvas::{Canvas, padded, to_u16},
            figure::Figure,
            frame::{self, Emphasis, Legend},
            line::{self, part},
            list::Overflow,
            page_writer::{Answer, PageWriter},
            text,
        },
    },
};
use texts::Explanation;

/// The columns that the overlay's side borders and padding take.
const HORIZONTAL_OVERHEAD: u16 = 4;
const VERTICAL_OVERHEAD: u16 = 2;

/// The number of lines reserved for the legend of glyphs. This is an estimate, because the overlay is sized before the
/// pane is drawn, and the glyphs are known only afterward.
const GLYPH_LINES: u16 = 3;

pub(crate) struct Overlay {
    explanation: Explanation,
    area: Rect,
    /// The areas that are dimmed, because the overlay is not about them.
    background: Vec<Rect>,
}

impl Overlay {
    /// Places the overlay in the column beside the pane that it explains. Returns `None` if the overlay is closed.
    pub(crate) fn beside_pane(scene: &Scene, figure: Figure, panes: &PaneAreas, console: Rect) -> Option<Self> {
        let topic = scene.ui.explained_topic()?;
        let previews = panes.records.union(panes.requests);
        let left = panes.peers.union(previews);
        let column_beside_queries = Rect { width: left.width.max(MIN_LIST_WIDTH), ..left };
        let right = panes.queries;
        let (column, background) = match topic {
            Topic::Pane(Pane::Peers) => (right, vec![panes.buckets, previews, right, console]),
            Topic::Pane(Pane::Buckets) => (right, vec![panes.peers, previews, right, console]),
            _ => (column_beside_queries, vec![left, console]),
        };
        // In a short window, the console is in the same column, and the overlay may need its rows.
        let shares_column = console.x == column.x && console.right() <= column.right();
        let room = if shares_column { column.union(console) } else { column };
        let mut overlay = Self::new(scene, figure, topic, room);
        match topic {
            Topic::Pane(Pane::Peers) => {}
            Topic::Pane(Pane::Buckets) => {
                overlay.area.y = column.bottom().saturating_sub(overlay.area.height).max(column.y);
            }
            // A partly visible console is of no use.
            _ if overlay.covers(console) => overlay.area = room,
            // Cover the panes of the left column completely: a few leftover rows would only be clutter.
            _ => overlay.area.height = overlay.area.height.max(column.height),
        }
        Some(Self { background, ..overlay })
    }

    /// Places the overlay at the bottom of `room`. Returns `None` if the overlay is closed.
    pub(crate) fn at_bottom(scene: &Scene, figure: Figure, room: Rect, max_height: u16) -> Option<Self> {
        let mut overlay = Self::new(scene, figure, scene.ui.explained_topic()?, Rect { height: max_height, ..room });
        overlay.area.y = room.bottom() - overlay.area.height;
        Some(overlay)
    }

    /// Lays out as much of the explanation as fits at the top of `room`.
    fn new(scene: &Scene, figure: Figure, topic: Topic, room: Rect) -> Self {
        let explanation = texts::explain(scene, figure, topic);
        let width = room.width.saturating_sub(HORIZONTAL_OVERHEAD);
        let max_lines = room.height.saturating_sub(VERTICAL_OVERHEAD).into();
        let (lines, _) = fitting_lines(scene, &explanation, &Legend::default(), width, max_lines);
        let height = (to_u16(lines.len()) + GLYPH_LINES + VERTICAL_OVERHEAD).min(room.height);
        Self { explanation, area: Rect { height, ..room }, background: Vec::new() }
    }

    pub(crate) fn covers(&self, area: Rect) -> bool {
        self.area.intersects(area)
    }

    /// Returns the part of an area that is above the overlay.
    pub(crate) fn area_above(&self, area: Rect) -> Rect {
        Rect { height: area.height.min(self.area.y.saturating_sub(area.y)), ..area }
    }

    pub(crate) fn draw(self, canvas: &mut Canvas, scene: &Scene) {
        let mut glyphs = Legend::default();
        for (area, entry) in canvas.glyphs.drain(..) {
            if !self.background.iter().any(|dimmed| dimmed.intersects(area)) {
                glyphs.push_entry(entry);
            }
        }
        for area in self.background {
            canvas.dim(area, scene.theme);
        }

        canvas.render_widget(Clear, self.area);
        let title = vec![part(0, self.explanation.title, scene.theme.strong)];
        let inside = frame::draw_frame(canvas, self.area, scene, Emphasis::Focused, title);
        let (lines, is_cut) =
            fitting_lines(scene, &self.explanation, &glyphs, padded(inside).width, inside.height.into());
        canvas.write_lines(padded(inside), lines);
        if is_cut {
            let legend = Legend::default().with("…", scene.theme.quiet, "more in a larger terminal");
            frame::draw_legend(canvas, self.area, scene, &legend, Overflow::default());
        }
        canvas.add_click_target(self.area, ClickTarget::Overlay);
    }
}

/// Lays out the overlay's sections: the opening paragraph, the legend of glyphs, the notes and the keyboard shortcuts.
///
/// Sections that do not fit into `height` lines are dropped, starting with the last. Returns the lines, and whether
/// anything had to be cut.
fn fitting_lines(
    scene: &Scene,
    explanation: &Explanation,
    glyphs: &Legend,
    width: u16,
    height: usize,
) -> (Vec<Line<'static>>, bool) {
    let theme = scene.theme;
    let glyph_table =
        |glyphs: &Legend| symbol_table(glyphs.entries().map(|(glyph, meaning)| (glyph.clone(), meaning)), width);
    let line_count = |blocks: &[Vec<Line>]| blocks.iter().map(Vec::len).sum::<usize>();

    let mut blocks = vec![answer_lines(scene, &explanation.answer, width), glyph_table(glyphs)];
    blocks.extend(explanation.notes.iter().map(|note| text::wrap_escaped(note, width.into())));
    let keys = explanation.keys.iter().map(|(key, action)| (Span::styled(*key, theme.strong_accent), *action));
    blocks.push(symbol_table(keys, width));

    let is_too_wide = glyphs.entries().any(|(glyph, meaning)| glyph.width() + text::width(meaning) >= width.into());
    if is_too_wide || line_count(&blocks) > height {
        blocks[1] = glyph_table(&glyphs.clone().shortened());
    }
    let is_cut = line_count(&blocks) > height;
    // If the opening paragraph leaves too little room for the glyphs, reduce it to its headline.
    if line_count(&blocks[..2]) > height {
        blocks[0] = answer_lines(scene, &Answer::new(&explanation.answer.headline, ""), width);
    }

    blocks.retain(|block| !block.is_empty());
    while blocks.len() > 1 && line_count(&blocks) > height {
        blocks.pop();
    }
    let has_room_for_gaps = line_count(&blocks) + blocks.len() - 1 <= height;
    (if has_room_for_gaps { blocks.join(&Line::default()) } else { blocks.concat() }, is_cut)
}

fn answer_lines(scene: &Scene, answer: &Answer, width: u16) -> Vec<Line<'static>> {
    let mut page = PageWriter::new(scene, width);
    page.answer(answer);
    page.lines
}

/// Arranges symbols and their meanings in as many columns as fit.
fn symbol_table<'a>(entries: impl Iterator<Item = (Span<'static>, &'a str)>, width: u16) -> Vec<Line<'static>> {
    let cells: Vec<Line> =
        entries.map(|(symbol, meaning)| Line::from(vec![symbol, Span::raw(format!(" {meaning}"))])).collect();
    let cell_width = (cells.iter().map(Line::width).max().unwrap_or(0) + 2).min(usize::from(width) + 2);
    line::grid(&cells, cell_width, usize::from(width) + 2)
}
