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
        widgets::canvas::{Canvas, padded, split_top},
    },
};

/// Returns whether the presentation screen replaces the main screen. The main screen comes back while the presenter
/// browses a pane or page.
pub(crate) fn is_shown(ui: &Ui) -> bool {
    ui.is_presenting() && (ui.focus().is_at_prompt() || ui.is_guessing())
}

pub(crate) fn draw(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let ui = scene.ui;
    let has_prompt = !ui.prompt().is_empty() || ui.focus() == Focus::Search;
    let result_height = notices::feedback_height(scene, window.width - 2).max(1);
    let (above, console) = split_top(window, window.height - result_height - u16::from(has_prompt));
    let (card, body) = split_top(above, card::height(scene, window));

    card::draw(canvas, card, scene, &[]);
    if is_body_covered(ui) {
        draw_page_or_pane(canvas, body, scene);
    } else {
        let (contents, legend_line) = split_top(body, body.height.saturating_sub(1));
        let (legend, _) = queries::draw_contents(canvas, contents, scene);
        legend.register(canvas, contents);
        canvas.render_widget(legend.to_line(scene, padded(legend_line).width.into()), legend_line);
    }

    let (result, prompt) = split_top(console, result_height);
    console::draw_contents(canvas, result, prompt, None, scene);
}
