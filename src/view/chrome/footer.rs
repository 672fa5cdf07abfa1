//! The footer: the few keys that matter most where the focus is.

use ratatui::{layout::Rect, text::Span};

use crate::{
    keymap,
    ui::ClickTarget,
    view::{
        Scene,
        widgets::canvas::{Canvas, padded},
    },
};

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    if area.is_empty() {
        return;
    }
    let area = padded(area);
    let mut x = area.x;
    for hint in keymap::footer_hints(scene.ui, scene.state, scene.demo) {
        let label: &str = hint.label.into();
        let spans =
            [Span::styled(hint.key, scene.theme.strong_accent), Span::styled(format!(" {label}"), scene.theme.quiet)];
        if usize::from(x) + spans.iter().map(Span::width).sum::<usize>() > area.right().into() {
            break;
        }
        let entry = canvas.print(area, x, area.y, &spans);
        canvas.add_click_target(entry, ClickTarget::FooterHint(hint.key));
        x = entry.right().saturating_add(2);
    }
}
