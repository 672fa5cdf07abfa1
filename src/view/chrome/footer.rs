//! The footer, which lists the most useful keyboard shortcuts for whatever has the focus.

use ratatui::{layout::Rect, text::Span};

use crate::{
    keymap::{self, Hint, HintLabel},
    ui::ClickTarget,
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded},
            text,
        },
    },
};

/// Returns the key hints to show in the frame of the card when there is no room for a footer, least important first.
pub(crate) fn displaced_hints(footer: Rect, scene: &Scene) -> Vec<Hint> {
    if !footer.is_empty() || scene.ui.is_presenting() {
        return Vec::new();
    }
    let available = keymap::available_hints(scene.ui, scene.state, scene.demo);
    let find = |label: HintLabel| available.iter().find(|hint| hint.label == label).copied();
    [HintLabel::Help, HintLabel::Quit].into_iter().filter_map(find).collect()
}

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    if area.is_empty() {
        return;
    }
    let mut x = area.x;
    let mut hints = keymap::footer_hints(scene.ui, scene.state, scene.demo);
    let hint_width = |hint: &Hint| text::width(hint.key) + 1 + <&str>::from(hint.label).len() + 2;
    while hints.iter().map(hint_width).sum::<usize>() > usize::from(area.width)
        && let Some(index) = keymap::least_useful_hint(&hints, scene.ui)
    {
        hints.remove(index);
    }

    for hint in hints {
        let label: &str = hint.label.into();
        // The blanks interrupt a border.
        let key = Span::styled(hint.key, scene.theme.strong_accent);
        let spans = [Span::raw(" "), key, Span::styled(format!(" {label} "), scene.theme.quiet)];
        if usize::from(x) + spans.iter().map(Span::width).sum::<usize>() > area.right().into() {
            break;
        }
        let entry = canvas.print(area, x, area.y, &spans);
        canvas.add_click_target(padded(entry), ClickTarget::KeyHint(hint.key));
        x = entry.right();
    }
}
