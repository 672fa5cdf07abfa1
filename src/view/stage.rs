//! One picture instead of the panes: for an audience, and in the guided tour. Above it is the caption, below it one line
//! with the latest result, and the prompt, for an audience only when something is typed. Everything else appears when it
//! is asked for.

use ratatui::layout::{Constraint, Layout, Rect};

use super::{Scene, canvas::Canvas, draw_console, draw_one, queries, shows_one};
use crate::ui::{Focus, Ui};

/// Returns whether this is enough: the prompt has the focus or the audience guesses, so that nobody looks around in a pane
/// or page.
pub(super) fn is_set(ui: &Ui) -> bool {
    ui.has_one_picture() && (ui.focus.is_at_prompt() || ui.is_guessing())
}

fn draw_picture(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let [above, legend] = Layout::vertical([Constraint::Fill(1), Constraint::Length(1)]).areas(area);
    let (meaning, _) = queries::draw_inside(canvas, above, scene);
    canvas.render_widget(meaning, Rect { x: legend.x + 1, width: legend.width.saturating_sub(1), ..legend });
}

/// Draws it. Returns how far an open page can be scrolled.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) -> u16 {
    let ui = scene.ui;
    let has_prompt = ui.is_in_tour() || !ui.prompt.is_empty() || ui.focus == Focus::Search;
    let [above, result, line] =
        Layout::vertical([Constraint::Fill(1), Constraint::Length(1), Constraint::Length(u16::from(has_prompt))])
            .areas(area);
    let last_line = if shows_one(ui) {
        draw_one(canvas, above, scene)
    } else {
        draw_picture(canvas, above, scene);
        0
    };
    draw_console(canvas, result, line, scene);
    last_line
}
