//! Divides the window into the areas of the screen. This is pure geometry.

use std::ops::RangeInclusive;

use ratatui::layout::{Constraint, Layout, Margin, Rect};

use super::{
    canvas::{padded, split_left, split_top},
    layout::WindowClass,
};

/// The minimum and maximum width of the left column in a wide, short window. That column holds the two *lists*, the
/// Peers pane and the routing table, side by side.
const SIDE_WIDTHS: RangeInclusive<u16> = 52..=2 * MAX_LIST_WIDTH;
pub(crate) const MIN_LIST_WIDTH: u16 = 30;
const MAX_LIST_WIDTH: u16 = 56;
/// The height that is reserved for the lists in the left column before the console may grow enough to have a frame.
const MIN_SIDE_HEIGHT: u16 = TABLE_OVERHEAD + 4;
/// The height that the lists keep even when the console grows to fit a long notice: enough for one row each.
const SQUEEZED_SIDE_HEIGHT: u16 = TABLE_OVERHEAD + 1;
/// The smallest height of a console with a frame: two borders, two lines of notices and the prompt.
const FRAMED_CONSOLE_HEIGHT: u16 = 5;
const MIN_CONSOLE_HEIGHT: u16 = 2;
pub(crate) const FRAME_HEIGHT: u16 = 2;
/// The rows of a pane that its frame and its column titles take.
pub(crate) const TABLE_OVERHEAD: u16 = FRAME_HEIGHT + 1;
/// The Peers pane keeps room for this many peers, even if the routing table below it needs more rows.
const MIN_VISIBLE_PEERS: u16 = 3;
const MIN_RECORDS_HEIGHT: u16 = TABLE_OVERHEAD + 1;
/// The Peers pane gets rows for this node's address only if the preview of the records is empty, or keeps room for
/// this many.
const MIN_RECORDS_BESIDE_ADDRESS: u16 = 4;
const MIN_SHARED_PREVIEW_HEIGHT: u16 = TABLE_OVERHEAD + 4;
/// In a window shorter than this, a script's card gets the rows that are usually reserved for notices, and has the
/// key hints.
const MIN_HEIGHT_FOR_CARD_AND_NOTICE: u16 = 30;
/// In a window shorter than this, the key hints stand in the border of the console.
const MIN_HEIGHT_FOR_FOOTER: u16 = 42;

/// The heights that depend on what is shown, in lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Heights {
    pub(crate) header: u16,
    /// The card with a script's caption, or 0 if there is none.
    pub(crate) card: u16,
    /// The lines needed to show the newest notice.
    pub(crate) notice: u16,
    /// Whether the network's chart has piles, and needs a row of the console in a low window.
    pub(crate) has_piles: bool,
}

/// The areas of the screen, from top to bottom. An area that is not shown is empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Areas {
    pub(crate) header: Rect,
    /// The row of tabs in a window that shows one pane at a time.
    pub(crate) tabs: Rect,
    pub(crate) card: Rect,
    /// In the two-column arrangements, the part of the left column that shows the lists, or a caption instead.
    pub(crate) side: Rect,
    /// The panes, or the page that covers them. In the two-column arrangements, this is the right column.
    pub(crate) body: Rect,
    /// The notices and the prompt.
    pub(crate) console: Rect,
    pub(crate) is_console_framed: bool,
    /// The key hints. They may lie on the bottom border of the console.
    pub(crate) footer: Rect,
}

/// The areas of the three main panes, and of the previews of the Records and Requests panes in the left column.
///
/// A preview gets only rows that the main panes do not need, so its area is often empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PaneAreas {
    pub(crate) peers: Rect,
    pub(crate) buckets: Rect,
    pub(crate) queries: Rect,
    pub(crate) records: Rect,
    pub(crate) requests: Rect,
}

/// Returns the width of the left column of a wide, short window.
pub(crate) fn side_width(window: Rect) -> u16 {
    (window.width.saturating_mul(7) / 16).clamp(*SIDE_WIDTHS.start(), *SIDE_WIDTHS.end())
}

/// Returns the height that a full-width body has in this window when neither a caption nor a long result takes rows
/// from it.
pub(crate) fn usual_body_height(window: Rect) -> u16 {
    match WindowClass::new(window) {
        WindowClass::Large => Areas::stacked(window, Heights { header: 1, ..Heights::default() }).body.height,
        _ => Areas::tabs(window, 0).body.height,
    }
}

impl Areas {
    /// Divides a wide, short window into two columns below the header. The body fills the right column, and the left
    /// column holds the lists, the console and the footer.
    ///
    /// With `has_caption`, `side` is sized for the caption, which replaces the lists. Otherwise, any card is the banner
    /// of a suspended script, and goes above the lists.
    pub(crate) fn columns(window: Rect, heights: Heights, has_caption: bool) -> Self {
        let (header, rest) = split_top(window, heights.header);
        let (left, body) = split_left(rest, side_width(window));
        let needed = if has_caption { heights.card.max(MIN_SIDE_HEIGHT) } else { MIN_SIDE_HEIGHT + 1 };
        let spare = left.height.saturating_sub(needed);
        // With a caption, the footer is dropped when rows are scarce, because the caption's frame shows key hints too.
        let footer = u16::from(!has_caption || spare > MIN_CONSOLE_HEIGHT);
        let usual_console = FRAMED_CONSOLE_HEIGHT.max(left.height / 3);
        let console = spare.saturating_sub(footer).clamp(MIN_CONSOLE_HEIGHT + u16::from(!has_caption), usual_console);

        let [top, console, footer] =
            Layout::vertical([Constraint::Fill(1), Constraint::Length(console), Constraint::Length(footer)])
                .areas(left);
        let (card, side) = split_top(top, if has_caption { 0 } else { heights.card });
        let is_console_framed = console.height >= FRAMED_CONSOLE_HEIGHT;
        Self { header, tabs: Rect::default(), card, side, body, console, is_console_framed, footer }
    }

    /// Enlarges the console in the left column to fit a notice of `notice_height` lines.
    ///
    /// The console loses its frame. If that is not enough, it takes rows from `side`, which keeps at least
    /// `caption_height` rows, and finally the row of the footer.
    pub(crate) fn with_room_for_notice(self, notice_height: u16, caption_height: u16) -> Self {
        let needed = self.console.height.max(notice_height + 1);
        let spare = self.side.height.saturating_sub(caption_height.max(SQUEEZED_SIDE_HEIGHT));
        let column = Rect { height: self.side.height + self.console.height + self.footer.height, ..self.side };
        let (side, rest) = split_top(column, self.side.height - spare.min(needed - self.console.height));
        let (console, footer) = split_top(rest, needed);
        Self { side, console, footer, is_console_framed: false, ..self }
    }

    /// Returns the part of the console above the prompt.
    pub(crate) fn notices(&self) -> Rect {
        let border = u16::from(self.is_console_framed);
        let inside = self.console.inner(Margin::new(border, border));
        split_top(inside, inside.height.saturating_sub(1)).0
    }

    /// Divides the window for the `Picture` arrangement. To leave as many rows as possible to the body, there is no
    /// footer, and the console has no frame.
    pub(crate) fn picture(window: Rect, heights: Heights) -> Self {
        let [header, card, body, console] = Layout::vertical([
            Constraint::Length(heights.header),
            Constraint::Length(heights.card),
            Constraint::Fill(1),
            Constraint::Length(heights.notice + 1),
        ])
        .areas(window);
        Self { header, card, body, console, ..Self::default() }
    }

    /// Gives the whole width of a wide, short window to one pane or page.
    pub(crate) fn full_width(window: Rect, heights: Heights) -> Self {
        let (rest, footer) = split_top(window, window.height - 1);
        Self { footer, ..Self::picture(rest, Heights { notice: heights.notice.max(1), ..heights }) }
    }

    pub(crate) fn stacked(window: Rect, heights: Heights) -> Self {
        let has_full_card = heights.card > 1;
        let yields_to_card = has_full_card && window.height < MIN_HEIGHT_FOR_CARD_AND_NOTICE;
        let usual_notices = match window.height {
            _ if yields_to_card => 0,
            _ if has_full_card => 1,
            ..24 => 1,
            24..30 => 2 - u16::from(heights.has_piles),
            30..42 => 3 - u16::from(heights.has_piles),
            42..54 => 4,
            54.. => 6,
        };
        // A long result gets extra lines at the expense of the panes, up to a quarter of the window.
        let notices = usual_notices.max(heights.notice.min(window.height / 4));

        let [header, card, body, console, footer] = Layout::vertical([
            Constraint::Length(heights.header),
            Constraint::Length(heights.card),
            Constraint::Fill(1),
            Constraint::Length(notices + 3),
            Constraint::Length(u16::from(window.height >= MIN_HEIGHT_FOR_FOOTER)),
        ])
        .areas(window);
        let border = padded(Rect { y: console.bottom() - 1, height: 1, ..console });
        let footer = if footer.is_empty() && !yields_to_card { border } else { footer };
        Self { header, card, body, console, is_console_framed: true, footer, ..Self::default() }
    }

    pub(crate) fn tabs(window: Rect, card_height: u16) -> Self {
        let line_from = |min_height: u16| Constraint::Length(u16::from(window.height >= min_height));
        let notices = if window.height >= 14 { 2 } else { 1 };
        let [header, tabs, rest, console, footer] = Layout::vertical([
            line_from(8),
            Constraint::Length(1),
            Constraint::Fill(1),
            Constraint::Length(notices + 1),
            line_from(10),
        ])
        .areas(window);
        let (card, body) = split_top(rest, card_height);
        Self { header, tabs, card, body, console, footer, ..Self::default() }
    }
}

impl PaneAreas {
    /// Returns the width of the left column unless the chart needs some of it.
    pub(crate) fn usual_left_width(body: Rect) -> u16 {
        (body.width.saturating_mul(77) / 200).clamp(MIN_LIST_WIDTH, MAX_LIST_WIDTH)
    }

    /// Gives the routing table the `table_height` that it needs, and the Peers pane the rest of the left column.
    pub(crate) fn new(body: Rect, left_width: u16, peer_rows: u16, table_height: u16) -> Self {
        let (left, queries) = split_left(body, left_width);
        let min_peers_height = (TABLE_OVERHEAD + peer_rows.min(MIN_VISIBLE_PEERS)).min(body.height / 2);
        let peers_height = body.height.saturating_sub(table_height).max(min_peers_height);
        let (peers, buckets) = split_top(left, peers_height);
        Self { peers, buckets, queries, records: below(left), requests: below(left) }
    }

    /// Puts the Peers pane and the routing table side by side in the left column of a wide, short window.
    pub(crate) fn columns(areas: &Areas) -> Self {
        let Areas { side, body, .. } = *areas;
        let (peers, buckets) = split_left(side, side.width.saturating_sub(MIN_LIST_WIDTH).min(side.width / 2));
        Self { peers, buckets, queries: body, records: below(side), requests: below(side) }
    }

    /// Adds the preview of the records below the Peers pane and the routing table, if there is room for all three.
    ///
    /// `peers` and `table` range from the minimum to the preferred heights of those two panes. Spare rows go first to
    /// the routing table, and then to the Peers pane. If enough rows remain, the Peers pane also gets `address` rows to
    /// show this node's address. The preview gets the rest.
    pub(crate) fn with_records(
        mut self,
        peers: RangeInclusive<u16>,
        address: u16,
        table: RangeInclusive<u16>,
        record_count: u16,
    ) -> Self {
        let column = self.peers.union(self.buckets);
        let room = column.height.saturating_sub(MIN_RECORDS_HEIGHT);
        let table_height = room.saturating_sub(*peers.start()).min(*table.end());
        if !table.contains(&table_height) {
            return self;
        }

        let mut peers_height = (room - table_height).min(*peers.end());
        let rest = column.height - table_height;
        let room_with_address = rest.saturating_sub(TABLE_OVERHEAD + MIN_RECORDS_BESIDE_ADDRESS);
        if peers.start() + address <= room_with_address {
            peers_height = peers_height.max(room_with_address.min(peers.end() + address));
        } else if record_count == 0 && peers.start() + address <= rest {
            peers_height = peers_height.max(peers.start() + address);
            if rest - peers_height < MIN_RECORDS_HEIGHT {
                peers_height = rest;
            }
        }
        let (peers, rest) = split_top(column, peers_height);
        self.peers = peers;
        (self.buckets, self.records) = split_top(rest, table_height);
        self
    }

    /// Gives most of a tall preview of the records to that of the requests.
    pub(crate) fn with_requests(mut self) -> Self {
        if self.records.height >= 2 * MIN_SHARED_PREVIEW_HEIGHT {
            let records_height = (self.records.height / 3).max(MIN_SHARED_PREVIEW_HEIGHT);
            (self.records, self.requests) = split_top(self.records, records_height);
        }
        self
    }
}

/// Returns an empty area at the bottom of a column.
fn below(column: Rect) -> Rect {
    split_top(column, column.height).1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routing_table_gets_its_rows_but_leaves_three_peers() {
        let body = Rect::new(0, 0, 80, 17);
        assert_eq!(PaneAreas::new(body, 30, 100, 8).buckets.height, 8);
        assert_eq!(PaneAreas::new(body, 30, 100, 30).peers.height, TABLE_OVERHEAD + 3);
        assert_eq!(
            PaneAreas::new(body, 30, 1, 30).peers.height,
            TABLE_OVERHEAD + 1,
            "no blank lines above hidden buckets"
        );
    }

    #[test]
    fn areas_cover_window_without_overlapping() {
        let heights = Heights { header: 1, ..Heights::default() };
        for width in (20..200).step_by(7) {
            for height in 5..80 {
                let window = Rect::new(0, 0, width, height);
                let class = WindowClass::new(window);
                let areas = match class {
                    WindowClass::Large => Areas::stacked(window, heights),
                    WindowClass::WideAndShort => Areas::columns(window, heights, false),
                    WindowClass::Small | WindowClass::TooSmall => Areas::tabs(window, 0),
                };
                let mut all = vec![areas.header, areas.tabs, areas.card, areas.console];
                all.extend(Some(areas.footer).filter(|footer| areas.console.intersection(*footer) != *footer));
                if class == WindowClass::Large {
                    let panes = PaneAreas::new(areas.body, 30, 50, 14);
                    all.extend([panes.peers, panes.buckets, panes.queries]);
                } else if class == WindowClass::WideAndShort {
                    let panes = PaneAreas::columns(&areas);
                    all.extend([panes.peers, panes.buckets, panes.queries]);
                } else {
                    all.push(areas.body);
                }
                all.retain(|area| !area.is_empty());

                assert_eq!(all.iter().map(|area| area.area()).sum::<u32>(), window.area(), "{window}");
                for (index, area) in all.iter().enumerate() {
                    assert_eq!(window.intersection(*area), *area, "{window}");
                    assert!(all[..index].iter().all(|other| !other.intersects(*area)), "{window}");
                }
                assert!(areas.console.height >= 2, "{window}");
                assert!(areas.body.height >= 2, "{window}");
            }
        }
    }
}
