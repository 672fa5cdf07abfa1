//! The size classes of the window and the arrangements of the screen. `view::plan` chooses a `Layout` on every redraw, and
//! the panes consult it to adapt what they draw.

use ratatui::layout::{Rect, Size};

use super::figure::Figure;
use crate::{ui::Pane, view::Scene};

/// The smallest window that shows all panes at once.
pub(crate) const MIN_SIZE_FOR_ALL_PANES: Size = Size::new(80, 20);
/// The smallest window that gets two columns if it is shorter than `MIN_SIZE_FOR_ALL_PANES`.
const MIN_SIZE_FOR_COLUMNS: Size = Size::new(110, 12);
/// The smallest window that shows anything but a request to enlarge it.
const MIN_SIZE: Size = Size::new(20, 5);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WindowClass {
    TooSmall,
    Small,
    WideAndShort,
    Large,
}

impl WindowClass {
    pub(crate) fn new(window: Rect) -> Self {
        let is_at_least = |size: Size| window.width >= size.width && window.height >= size.height;
        if is_at_least(MIN_SIZE_FOR_ALL_PANES) {
            Self::Large
        } else if is_at_least(MIN_SIZE_FOR_COLUMNS) {
            Self::WideAndShort
        } else if is_at_least(MIN_SIZE) {
            Self::Small
        } else {
            Self::TooSmall
        }
    }
}

/// Where the parts of the screen are. The header of `view.rs` describes each case.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Arrangement {
    TooSmall,
    Presentation,
    Picture,
    Stacked,
    FullWidth,
    CaptionColumn,
    Columns,
    Tabs,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    pub(crate) arrangement: Arrangement,
    pub(crate) class: WindowClass,
    /// The pane that a caption is about, if the window has no room for others beside it.
    pub(crate) picture: Option<Pane>,
    pub(crate) figure: Figure,
    /// The size of the figure unless a long result takes rows from it.
    pub(crate) figure_size: Size,
}

impl Layout {
    /// Returns the layout for content that is drawn on its own rather than on the screen, such as an exported diagram.
    pub(crate) fn for_figure(area: Rect) -> Self {
        Self {
            arrangement: Arrangement::Presentation,
            class: WindowClass::new(area),
            picture: None,
            figure: Figure::Absent,
            figure_size: area.as_size(),
        }
    }

    pub(crate) fn has_columns(self) -> bool {
        matches!(self.arrangement, Arrangement::CaptionColumn | Arrangement::Columns)
    }

    pub(crate) fn has_tabs(self) -> bool {
        self.arrangement == Arrangement::Tabs
    }

    /// Returns whether the caption and very short panes get frames too. Small windows omit these frames to save rows.
    pub(crate) fn frames_everything(self) -> bool {
        self.class == WindowClass::Large || self.has_columns()
    }

    /// Returns whether rows are so scarce that a lookup's narration and column titles should be cut to show more of its
    /// peers.
    pub(crate) fn puts_peers_first(self, scene: &Scene) -> bool {
        let is_small_explorer = self.has_tabs() && !scene.ui.is_presenting();
        self.has_columns() || is_small_explorer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn class(width: u16, height: u16) -> WindowClass {
        WindowClass::new(Rect::new(0, 0, width, height))
    }

    #[test]
    fn all_panes_are_shown_from_80x20() {
        assert_eq!(class(80, 20), WindowClass::Large);
        assert_eq!(class(79, 20), WindowClass::Small);
        assert_eq!(class(80, 19), WindowClass::Small);
    }

    #[test]
    fn window_below_20x5_is_too_small() {
        assert_eq!(class(20, 5), WindowClass::Small);
        assert_eq!(class(19, 5), WindowClass::TooSmall);
        assert_eq!(class(20, 4), WindowClass::TooSmall);
    }
}
