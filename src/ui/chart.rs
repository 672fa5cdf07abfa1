//! What the keys and the wheel do to the chart.

use super::{ChartScroll, ChartStatus, Focus, Pane, Ui};

/// How many rows Page Up and Page Down move. The lowest chart has more, so none is skipped.
const ROWS_PER_PAGE: i32 = 4;

impl Ui {
    pub fn chart_scroll(&self) -> Option<ChartScroll> {
        self.navigation.chart_scroll
    }

    pub(super) fn is_chart_shown(&self) -> bool {
        matches!(self.navigation.chart, ChartStatus::Shown { .. })
    }

    pub(super) fn on_chart_reported(&mut self, status: ChartStatus) {
        self.navigation.chart = status;
        let ChartStatus::Shown { height, .. } = status else { return };
        if let Some(scroll) = &mut self.navigation.chart_scroll {
            *scroll = ChartScroll { rows: scroll.rows_below(height), height: Some(height), ..*scroll };
        }
        self.scroll_chart(0);
    }

    /// Scrolls the rows down toward the present, or up if `rows` is negative.
    pub(super) fn scroll_chart(&mut self, rows: i32) {
        let limit = if let ChartStatus::Shown { scroll_limit, .. } = self.navigation.chart { scroll_limit } else { 0 };
        let scroll = self.navigation.chart_scroll.unwrap_or(ChartScroll { since: self.now, rows: 0, height: None });
        let rows = scroll.rows.saturating_sub_signed(rows as isize).min(limit);
        self.navigation.chart_scroll = (rows > 0).then_some(ChartScroll { rows, ..scroll });
    }

    /// Scrolls the chart by pages, and returns whether those keys belong to it.
    pub(super) fn page_chart(&mut self, pages: i32) -> bool {
        let turns_slides = self.turns_steps() || (self.is_presenting() && self.playback().is_some());
        let is_paged = self.is_chart_shown() && self.focus().is_at_prompt() && !turns_slides;
        if is_paged {
            self.scroll_chart(pages.saturating_mul(ROWS_PER_PAGE));
        }
        is_paged
    }

    /// Zooms the current pane, or ends the zoom. At the prompt, the chart is zoomed if there is one.
    pub(super) fn toggle_zoom(&mut self) {
        if self.is_chart_shown() && self.focus().is_at_prompt() && !self.is_zoomed() {
            self.navigation.focus_pane(Pane::Queries);
            self.navigation.focus = Focus::Prompt;
        }
        self.navigation.is_zoomed = !self.navigation.is_zoomed;
    }
}
