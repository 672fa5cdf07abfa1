//! The Command pane: the latest notices above the prompt, and the key hints below it.

use ratatui::layout::Rect;

use super::{footer, header, menu, notices, overlay::Overlay, prompt, tabs};
use crate::{
    ui::{ClickTarget, ScrollArea},
    view::{
        Scene,
        widgets::{
            areas::Areas,
            canvas::{Canvas, padded, split_top},
            frame, line,
        },
    },
};

pub(crate) fn draw(canvas: &mut Canvas, areas: &Areas, overlay: Option<&Overlay>, scene: &Scene) {
    let inside = if areas.is_console_framed { draw_frame(canvas, areas.console, scene) } else { areas.console };
    let (notices, prompt) = split_top(inside, inside.height.saturating_sub(1));
    // Skip the contents if the overlay covers the prompt, because the terminal's cursor would show through it.
    let is_border_taken = overlay.is_none_or(|overlay| !overlay.covers(prompt))
        && draw_contents(canvas, notices, prompt, nearest_frame(canvas, areas), scene);
    if !(is_border_taken && areas.footer.intersects(areas.console)) {
        footer::draw(canvas, areas.footer, scene);
    }
}

/// Returns the frame of the console, or else that of a pane or page directly above it.
fn nearest_frame(canvas: &Canvas, areas: &Areas) -> Option<Rect> {
    let Areas { body, console, .. } = *areas;
    if areas.is_console_framed {
        return Some(console);
    }
    (body.x == console.x && frame::is_framed(canvas.layout, body)).then_some(body)
}

/// Draws the frame, and returns the area inside.
fn draw_frame(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let mut title = vec![line::part(0, "Command", scene.theme.strong)];
    if scene.ui.scroll_offset(ScrollArea::Notices) > 0 {
        title.push(line::part(1, "older notices", scene.theme.active));
    }
    let inside = frame::draw_frame(canvas, area, scene, scene.ui.focus().is_at_prompt().into(), title);
    canvas.add_click_target(area, ClickTarget::Prompt);
    if !header::has_page_keys(canvas.frame.area().width) {
        tabs::draw_page_keys(canvas, padded(area), scene);
    }
    inside
}

/// Draws the latest notices, and the prompt with its completion menu. Returns whether a notice stands on the
/// border of `frame`.
pub(super) fn draw_contents(
    canvas: &mut Canvas,
    notices: Rect,
    prompt: Rect,
    frame: Option<Rect>,
    scene: &Scene,
) -> bool {
    canvas.add_click_target(notices, ClickTarget::Prompt);
    canvas.add_click_target(prompt, ClickTarget::Prompt);
    let is_border_taken = notices::draw(canvas, padded(notices), frame, scene);
    prompt::draw(canvas, prompt, scene);
    menu::draw(canvas, prompt, scene);
    is_border_taken
}
