//! Writes cells that ratatui takes for unchanged, above all in rows that have text of uncertain width.
//!
//! Terminals disagree on how wide an Indic syllable or an emoji sequence is. ratatui writes only the cells that change,
//! and relies on the cursor to advance as it expects, so a disagreement shifts the rest of the row and leaves stray
//! letters behind. Such a row is therefore blanked, and written again with the cursor placed after each such cell.

use ratatui::{
    Terminal,
    backend::Backend,
    buffer::{Buffer, Cell},
    style::Modifier,
    text::Span,
};

/// The rows of the latest frame that have text of uncertain width.
#[derive(Default)]
pub(super) struct UncertainRows(Vec<(u16, Vec<Cell>)>);

impl UncertainRows {
    /// Remembers the rows of a new frame. Returns those that have changed, and have or had text of uncertain width.
    pub(super) fn update(&mut self, frame: &Buffer) -> Vec<(u16, Vec<Cell>)> {
        let previous = std::mem::take(&mut self.0);
        let mut changed = Vec::new();
        for (y, row) in rows(frame) {
            let old_row = previous.iter().find(|(old_y, _)| *old_y == y).map(|(_, cells)| cells.as_slice());
            let is_uncertain = row.iter().any(has_uncertain_width);
            if is_uncertain {
                self.0.push((y, row.to_vec()));
            }
            if old_row.map_or(is_uncertain, |old_row| old_row != row) {
                changed.push((y, row.to_vec()));
            }
        }
        changed
    }
}

/// Returns whether a cell has several code points, or belongs to a script with spacing marks or to the emoji.
fn has_uncertain_width(cell: &Cell) -> bool {
    let mut characters = cell.symbol().chars();
    matches!(characters.next(), Some('\u{0590}'..='\u{1dff}' | '\u{a800}'..='\u{abff}' | '\u{10000}'..))
        || characters.next().is_some()
}

pub(super) fn repaint<B: Backend>(backend: &mut B, y: u16, row: &[Cell]) -> Result<(), B::Error> {
    let blanks: Vec<Cell> = row.iter().map(|cell| cell.clone().set_symbol(" ").clone()).collect();
    backend.draw((0..).zip(&blanks).map(|(x, cell)| (x, y, cell)))?;
    write_row(backend, y, row)
}

/// Makes the next frame write every cell over whatever the terminal shows. Unlike clearing, this does not flicker.
pub(super) fn forget_previous_frame<B: Backend>(terminal: &mut Terminal<B>) {
    // No view uses this style, so every cell of the next frame differs from these.
    let previous = terminal.current_buffer_mut();
    previous.set_style(previous.area, Modifier::HIDDEN);
    terminal.swap_buffers();
}

fn rows(frame: &Buffer) -> impl Iterator<Item = (u16, &[Cell])> {
    (0..).zip(frame.content.chunks(usize::from(frame.area.width.max(1))))
}

fn write_row<B: Backend>(backend: &mut B, y: u16, row: &[Cell]) -> Result<(), B::Error> {
    // The backend places the cursor at the start of each call.
    let mut run = Vec::new();
    let mut covered = 0;
    for (x, cell) in (0..).zip(row) {
        if covered > 0 {
            covered -= 1;
            continue;
        }
        covered = Span::raw(cell.symbol()).width().saturating_sub(1);
        run.push((x, y, cell));
        if has_uncertain_width(cell) {
            backend.draw(run.drain(..))?;
        }
    }
    backend.draw(run.into_iter())
}
