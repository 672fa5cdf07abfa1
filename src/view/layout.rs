//! The layout of a window: pure geometry.

use ratatui::layout::{Constraint, Layout, Margin, Rect};

/// Minimum size for showing all panes at once.
const WIDE: (u16, u16) = (80, 20);
/// Minimum size for more than one line.
const NARROW: (u16, u16) = (20, 5);
/// Minimum height of peers and routing table beside a picture: a border, titles and two rows.
const LEAST: u16 = 5;
/// Height of the queries pane that shows most lookups completely.
const PICTURE: u16 = 20;
/// The same with a caption above it.
const TAUGHT: u16 = 22;
/// Below this height, a picture takes the lines of the frame around notices and prompt.
const TALL: u16 = 30;
/// Minimum width of the routing table: its columns and a bar of nine.
const TABLE: u16 = 34;

/// The areas of the screen. An area without room has no height.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Rooms {
    pub(super) header: Rect,
    /// Only if a single pane is shown.
    pub(super) tabs: Rect,
    /// The bar with the function keys.
    pub(super) pages: Rect,
    /// All panes together.
    pub(super) body: Rect,
    /// Peers, routing table and queries, if all are shown.
    pub(super) panes: Option<[Rect; 3]>,
    /// The frame around notices and prompt, if there is room for one.
    pub(super) console: Rect,
    pub(super) notices: Rect,
    pub(super) prompt: Rect,
    pub(super) footer: Rect,
}

/// What gets more room than usual.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Wants {
    Nothing,
    /// The caption of a script and the picture below it. Of the other panes, only the titles stay if there is little room.
    Caption,
    /// An audience: the panes, instead of notices.
    Panes,
    /// A picture in the queries pane: as much as it needs, if the other panes can spare it.
    Picture,
    /// An audience that follows a lookup: the queries.
    Lookup,
}

/// Returns the layout, or `None` if the window has room for only one line.
pub(super) fn rooms(area: Rect, wants: Wants) -> Option<Rooms> {
    if area.width < NARROW.0 || area.height < NARROW.1 {
        return None;
    }
    Some(if area.width >= WIDE.0 && area.height >= WIDE.1 { wide(area, wants) } else { narrow(area) })
}

fn wide(area: Rect, wants: Wants) -> Rooms {
    let has_bar = area.height >= 24;
    let framed = has_bar && (area.height >= TALL || !matches!(wants, Wants::Picture | Wants::Caption));
    let lines = if has_bar { 3 + (area.height - 24) / 6 } else { 3 };
    let lines = if matches!(wants, Wants::Panes | Wants::Lookup) { 2 } else { lines.min(8) };
    let [header, pages, body, console, footer] = Layout::vertical([
        Constraint::Length(2),
        Constraint::Length(u16::from(has_bar)),
        Constraint::Fill(1),
        Constraint::Length(lines + if framed { 2 } else { 0 }),
        Constraint::Length(1),
    ])
    .areas(area);
    let [notices, prompt] = lines_of(if framed { console.inner(Margin::new(1, 1)) } else { console });
    let console = if framed { console } else { Rect::default() };
    let below = match wants {
        Wants::Nothing | Wants::Panes => body.height * 11 / 20, // the largest area, since lookups are shown there
        Wants::Picture => (body.height * 11 / 20).max(PICTURE.min(body.height.saturating_sub(LEAST))),
        Wants::Caption => (body.height * 14 / 20).max(TAUGHT.min(body.height.saturating_sub(1))),
        Wants::Lookup => body.height.saturating_sub(LEAST),
    };
    let below = below.max(6);
    let rest = body.height.saturating_sub(below);
    let below = if rest < LEAST && wants == Wants::Caption { body.height.saturating_sub(1) } else { below };
    let [above, queries] = Layout::vertical([Constraint::Fill(1), Constraint::Length(below)]).areas(body);
    let right = (area.width * 21 / 50).clamp(TABLE, 72);
    let [peers, buckets] = Layout::horizontal([Constraint::Fill(1), Constraint::Length(right)]).areas(above);
    let all = [peers, buckets, queries];
    Rooms { header, tabs: Rect::default(), pages, body, panes: Some(all), console, notices, prompt, footer }
}

fn narrow(area: Rect) -> Rooms {
    let if_high = |from: u16, lines: u16| Constraint::Length(if area.height >= from { lines } else { 0 });
    let notices = if area.height >= 14 { 2 } else { 1 };
    let [header, tabs, body, console, footer] = Layout::vertical([
        if_high(8, 1),
        Constraint::Length(1),
        Constraint::Fill(1),
        Constraint::Length(notices + 1),
        if_high(10, 1),
    ])
    .areas(area);
    let [notices, prompt] = lines_of(console);
    Rooms { header, tabs, body, notices, prompt, footer, ..Rooms::default() }
}

fn lines_of(console: Rect) -> [Rect; 2] {
    Layout::vertical([Constraint::Fill(1), Constraint::Length(1)]).areas(console)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(width: u16, height: u16) -> Option<Rooms> {
        rooms(Rect::new(0, 0, width, height), Wants::Nothing)
    }

    #[test]
    fn panes_have_three_rows_at_80x24() {
        let rooms = of(80, 24).expect("large enough");
        let panes = rooms.panes.expect("all at once");
        for pane in panes {
            assert!(pane.height >= 2 + 1 + 3, "a border, column titles, three rows: {pane:?}");
        }
        assert_eq!(rooms.notices.height + rooms.prompt.height, 3);
        assert_eq!(panes[0].width + panes[1].width, 80);
    }

    #[test]
    fn all_panes_are_shown_from_80x20() {
        assert!(of(80, 20).expect("large enough").panes.is_some());
        assert!(of(79, 20).expect("large enough").panes.is_none());
        assert!(of(80, 19).expect("large enough").panes.is_none());
    }

    #[test]
    fn window_below_20x5_has_one_line() {
        assert!(of(20, 5).is_some());
        assert_eq!(of(19, 5), None);
        assert_eq!(of(20, 4), None);
        assert_eq!(of(0, 0), None);
    }

    #[test]
    fn areas_never_overlap_or_exceed_window() {
        for (width, height) in (20..200).step_by(7).flat_map(|width| (5..80).map(move |height| (width, height))) {
            let Rooms { header, tabs, pages, body, panes, console, notices, prompt, footer } =
                of(width, height).expect("large enough");
            let area = Rect::new(0, 0, width, height);
            let lower = if console.is_empty() { vec![notices, prompt] } else { vec![console] };
            let mut all = vec![header, tabs, pages, footer];
            all.extend(lower);
            all.extend(panes.map_or(vec![body], Vec::from));
            let cells: u32 = all.iter().map(|room| room.area()).sum();
            assert_eq!(cells, area.area(), "{width}x{height}");
            for (nth, room) in all.iter().enumerate() {
                assert_eq!(area.intersection(*room), *room, "{width}x{height}");
                assert!(all[..nth].iter().all(|other| !other.intersects(*room)), "{width}x{height}");
            }
            assert!(prompt.height == 1 && notices.height >= 1 && body.height >= 2, "{width}x{height}");
        }
    }
}
