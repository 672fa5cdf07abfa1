//! Divides the window into the areas of the screen. This is pure geometry.

use std::ops::RangeInclusive;

use ratatui::layout::{Constraint, Layout, Margin, Rect};

use super::{
    canvas::{split_left, split_top},
    layout::WindowClass,
};

/// The left column of a wide, low window holds two lists.
const SIDE_WIDTHS: RangeInclusive<u16> = 52..=2 * MAX_LIST_WIDTH;
pub(crate) const MIN_LIST_WIDTH: u16 = 30;
const MAX_LIST_WIDTH: u16 = 56;
/// The lists keep this height before the console gets a frame.
const MIN_SIDE_HEIGHT: u16 = TABLE_OVERHEAD + 4;
/// They keep this height whatever the console needs.
const SQUEEZED_SIDE_HEIGHT: u16 = TABLE_OVERHEAD + 1;
/// A frame, two lines of notices and the prompt.
const FRAMED_CONSOLE_HEIGHT: u16 = 5;
const MIN_CONSOLE_HEIGHT: u16 = 2;
pub(crate) const FRAME_HEIGHT: u16 = 2;
/// The frame of a pane, and its column titles.
pub(crate) const TABLE_OVERHEAD: u16 = FRAME_HEIGHT + 1;
/// The routing table never pushes the Peers pane below this number of peers.
const MIN_VISIBLE_PEERS: u16 = 3;
const MIN_RECORDS_HEIGHT: u16 = TABLE_OVERHEAD + 1;
/// The Peers pane gets rows for this node's address only if the preview of the records keeps this height.
const MIN_RECORDS_HEIGHT_BESIDE_ADDRESS: u16 = TABLE_OVERHEAD + 4;
const MIN_REQUESTS_HEIGHT: u16 = TABLE_OVERHEAD + 6;
/// Below this height, a script's card takes the lines of the footer and of the notices.
const MIN_HEIGHT_FOR_CARD_AND_FOOTER: u16 = 30;

/// The heights that depend on what is shown, in lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Heights {
    pub(crate) header: u16,
    /// The card with a script's caption, or 0 if there is none.
    pub(crate) card: u16,
    /// The newest notice, which must not be cut off.
    pub(crate) notice: u16,
}

/// The areas of the screen, from top to bottom. An area that is not shown is empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Areas {
    pub(crate) header: Rect,
    /// The row of tabs in a window that shows one pane at a time.
    pub(crate) tabs: Rect,
    pub(crate) card: Rect,
    /// In two columns, the lists or the caption in their place.
    pub(crate) side: Rect,
    /// The panes, or the page that covers them. In two columns, this is the right one.
    pub(crate) body: Rect,
    /// The notices and the prompt.
    pub(crate) console: Rect,
    pub(crate) is_console_framed: bool,
    pub(crate) footer: Rect,
}

/// The three panes above the command line, and the previews below them, which are often empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PaneAreas {
    pub(crate) peers: Rect,
    pub(crate) buckets: Rect,
    pub(crate) queries: Rect,
    pub(crate) records: Rect,
    pub(crate) requests: Rect,
}

/// Returns the width of the left column of a wide, low window.
pub(crate) fn side_width(window: Rect) -> u16 {
    (window.width.saturating_mul(7) / 16).clamp(*SIDE_WIDTHS.start(), *SIDE_WIDTHS.end())
}

/// Returns the height of a body that spans the window, if no caption or long result takes any of it.
pub(crate) fn usual_body_height(window: Rect) -> u16 {
    match WindowClass::new(window) {
        WindowClass::Large => Areas::stacked(window, Heights { header: 1, ..Heights::default() }).body.height,
        _ => Areas::tabs(window, 0).body.height,
    }
}

impl Areas {
    /// Gives the body the whole height on the right.
    ///
    /// A card that is a caption takes the place of the lists, and any other card stands above them.
    pub(crate) fn columns(window: Rect, heights: Heights, has_caption: bool) -> Self {
        let (header, rest) = split_top(window, heights.header);
        let (left, body) = split_left(rest, side_width(window));
        let needed = if has_caption { heights.card.max(MIN_SIDE_HEIGHT) } else { MIN_SIDE_HEIGHT + 1 };
        let spare = left.height.saturating_sub(needed);
        // The frame of a caption has its keys.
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

    /// Makes room for a notice in the left column. The console drops its frame, then takes rows from the lists or the
    /// blank ones of a caption, and last the footer.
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

    /// Leaves as many lines as possible to the body. The console has no frame.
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

    /// Gives the whole width of a wide, low window to one pane or page.
    pub(crate) fn full_width(window: Rect, heights: Heights) -> Self {
        let (rest, footer) = split_top(window, window.height - 1);
        Self { footer, ..Self::picture(rest, Heights { notice: heights.notice.max(1), ..heights }) }
    }

    pub(crate) fn stacked(window: Rect, heights: Heights) -> Self {
        let has_full_card = heights.card > 1;
        let yields_to_card = has_full_card && window.height < MIN_HEIGHT_FOR_CARD_AND_FOOTER;
        let usual_notices = match window.height {
            _ if yields_to_card => 0,
            _ if has_full_card => 1,
            ..24 => 1,
            24..30 => 2,
            30..42 => 3,
            42..54 => 4,
            54.. => 6,
        };
        // A long result takes lines from the panes rather than losing its end.
        let notices = usual_notices.max(heights.notice.min(window.height / 4));

        let [header, card, body, console, footer] = Layout::vertical([
            Constraint::Length(heights.header),
            Constraint::Length(heights.card),
            Constraint::Fill(1),
            Constraint::Length(notices + 3),
            Constraint::Length(u16::from(!yields_to_card)),
        ])
        .areas(window);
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
    /// Returns the width of the left column.
    pub(crate) fn left_width(body: Rect) -> u16 {
        (body.width.saturating_mul(77) / 200).clamp(MIN_LIST_WIDTH, MAX_LIST_WIDTH)
    }

    /// Gives the routing table the `table_height` that it needs, and the Peers pane the rest of the left column.
    pub(crate) fn new(body: Rect, peer_rows: u16, table_height: u16) -> Self {
        let (left, queries) = split_left(body, Self::left_width(body));
        let min_peers_height = (TABLE_OVERHEAD + peer_rows.min(MIN_VISIBLE_PEERS)).min(body.height / 2);
        let peers_height = body.height.saturating_sub(table_height).max(min_peers_height);
        let (peers, buckets) = split_top(left, peers_height);
        Self { peers, buckets, queries, records: below(left), requests: below(queries) }
    }

    /// Puts the lists side by side in the left column of a wide, low window.
    pub(crate) fn columns(areas: &Areas) -> Self {
        let Areas { side, body, .. } = *areas;
        let (peers, buckets) = split_left(side, side.width.saturating_sub(MIN_LIST_WIDTH).min(side.width / 2));
        Self { peers, buckets, queries: body, records: below(side), requests: below(body) }
    }

    /// Adds the preview of the records, if both lists keep their least heights.
    ///
    /// Spare rows go to the routing table, then to future peers, and then to the `address` rows of the Peers pane.
    pub(crate) fn with_records(mut self, peers: RangeInclusive<u16>, address: u16, table: RangeInclusive<u16>) -> Self {
        let column = self.peers.union(self.buckets);
        let room = column.height.saturating_sub(MIN_RECORDS_HEIGHT);
        let table_height = room.saturating_sub(*peers.start()).min(*table.end());
        if !table.contains(&table_height) {
            return self;
        }

        let mut peers_height = (room - table_height).min(*peers.end());
        let room_with_address = (column.height - table_height).saturating_sub(MIN_RECORDS_HEIGHT_BESIDE_ADDRESS);
        if peers.start() + address <= room_with_address {
            peers_height = peers_height.max(room_with_address.min(peers.end() + address));
        }
        let (peers, rest) = split_top(column, peers_height);
        self.peers = peers;
        (self.buckets, self.records) = split_top(rest, table_height);
        self
    }

    /// Shrinks the Queries pane to this height, if that leaves enough room for the preview of the requests.
    pub(crate) fn with_requests(mut self, queries_height: u16) -> Self {
        if self.queries.height.saturating_sub(queries_height) >= MIN_REQUESTS_HEIGHT {
            (self.queries, self.requests) = split_top(self.queries, queries_height);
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
        assert_eq!(PaneAreas::new(body, 100, 8).buckets.height, 8);
        assert_eq!(PaneAreas::new(body, 100, 30).peers.height, TABLE_OVERHEAD + 3);
        assert_eq!(PaneAreas::new(body, 1, 30).peers.height, TABLE_OVERHEAD + 1, "no blank lines above hidden buckets");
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
                    WindowClass::WideAndLow => Areas::columns(window, heights, false),
                    WindowClass::Small | WindowClass::TooSmall => Areas::tabs(window, 0),
                };
                let mut all = vec![areas.header, areas.tabs, areas.card, areas.console, areas.footer];
                if class == WindowClass::Large {
                    let panes = PaneAreas::new(areas.body, 50, 14);
                    all.extend([panes.peers, panes.buckets, panes.queries]);
                } else if class == WindowClass::WideAndLow {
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
