//! The screen of `--present`: a script's caption, one large diagram, and the latest result.
//!
//! The prompt appears only while a command is being typed.

use ratatui::layout::Rect;

use super::{card, console, notices};
use crate::{
    ui::{Focus, Ui},
    view::{
        Scene, draw_page_or_pane, is_body_covered,
        panes::queries,
        widgets::{
            areas::Areas,
            canvas::{Canvas, padded, split_top},
        },
    },
};

/// Returns whether the presentation screen replaces the main screen. The main screen comes back while the presenter
/// browses a pane or page.
pub(crate) fn is_shown(ui: &Ui) -> bool {
    ui.is_presenting() && (ui.focus().is_at_prompt() || ui.is_guessing())
}

/// Divides the window. The console has `result_height` rows for the result, and one for the prompt if that is in use.
pub(crate) fn divide(window: Rect, scene: &Scene, result_height: u16) -> Areas {
    let console_height = result_height.max(1) + u16::from(has_prompt(scene.ui));
    let (above, console) = split_top(window, window.height.saturating_sub(console_height));
    let (card, body) = split_top(above, card::height(scene, window));
    Areas { card, body, console, ..Areas::default() }
}

fn has_prompt(ui: &Ui) -> bool {
    !ui.prompt().is_empty() || ui.focus() == Focus::Search
}

/// Returns the part of the body above the legend.
pub(crate) fn figure_area(body: Rect) -> Rect {
    split_top(body, body.height.saturating_sub(1)).0
}

pub(crate) fn draw(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let Areas { card, body, console, .. } = divide(window, scene, notices::feedback_height(scene, window.width - 2));
    card::draw(canvas, card, scene, &[]);
    if is_body_covered(scene.ui) {
        draw_page_or_pane(canvas, body, scene);
    } else {
        let (contents, legend_line) = split_top(body, figure_area(body).height);
        let (legend, _) = queries::draw_contents(canvas, contents, scene);
        legend.register(canvas, contents);
        canvas.render_widget(legend.to_line(scene, padded(legend_line).width.into()), legend_line);
    }

    let (result, prompt) = split_top(console, console.height.saturating_sub(has_prompt(scene.ui).into()));
    console::draw_contents(canvas, result, prompt, None, scene);
}
