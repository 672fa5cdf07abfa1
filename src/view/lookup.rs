//! A lookup: in the queries pane with its picture, and on the page of its query with everything that is known about it.
//!
//! ```text
//!  ┌ head: result, requests, truth ────────────────┐
//!  │ why the next step asks these peers            │
//!  │ the picture                                   │
//!  ├ the list of peers, scrolled ──────────────────┤
//!  │ and below it: what was found, failures, bits  │
//!  └───────────────────────────────────────────────┘
//! ```

mod details;
mod grid;
mod head;
mod mark;
mod picture;
mod table;
mod truth;
pub(super) mod why;

use ratatui::{
    layout::{Constraint, Layout, Margin, Rect},
    text::{Line, Span},
    widgets::{Block, Borders, Padding},
};

use super::{Scene, canvas::Canvas, pane, script, scroll::Scrolled, text};
use crate::ui::{ClickTarget, LookupPicture, Row};
use kadscope_engine::{
    dht::{MAX_K, QueryId, peers},
    state::{Lookup, Oddity, Query},
};
use picture::Picture;
use table::HopTable;

pub(super) use table::next;

/// Minimum columns of the list beside the picture, and of the picture then, with names and with numbers. They do not
/// follow its contents, so that nothing moves from step to step.
const LIST: u16 = 40;
const PICTURE: (u16, u16) = (92, 64);
/// Lines of sentences above the picture. With much room they may be more, but they are never fewer.
const SENTENCES: u16 = 2;
const MAX_SENTENCES: u16 = 4;
/// Minimum height for the larger number.
const TALL: u16 = 14;
/// Between two sentences in one line.
const GAP: &str = "  ";
/// Minimum height of the list below the picture on a page.
const LISTED: u16 = 6;

/// Draws the lookup in the pane of queries: why, the picture, and the list of peers where there is room. Returns the
/// legend.
pub(super) fn draw_in_pane(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Line<'static> {
    let Some(lookup) = query.lookup() else { return Line::default() };
    canvas.mark(area, ClickTarget::Lookup(query.id, None));
    let most = if area.height >= TALL { MAX_SENTENCES } else { SENTENCES };
    let room = if script::says_enough(scene) {
        area
    } else {
        let mut above = sentences(scene, query, lookup, area.width, most);
        above.resize(above.len().max(SENTENCES.into()), Line::default());
        canvas.write_above(area, above)
    };
    if scene.ui.picture == LookupPicture::List && !scene.ui.is_guessing() {
        draw_list(canvas, room, scene, query, lookup);
        return Line::default();
    }
    let needed = if lookup.wanted <= picture::NAMED { PICTURE.0 } else { PICTURE.1 };
    let has_both = scene.ui.picture == LookupPicture::Both && !scene.ui.has_one_picture() && !scene.ui.is_guessing();
    let has_list = has_both && room.width >= needed + LIST + 3;
    let width = if has_list { needed.max(room.width / 2) } else { room.width };
    let [left, _, right] =
        Layout::horizontal([Constraint::Length(width), Constraint::Length(1), Constraint::Fill(1)]).areas(room);
    let picture = Picture::new(scene, query, lookup, left.width, left.height);
    let picture = if scene.ui.has_one_picture() { picture.spread(left.width, left.height) } else { picture };
    picture.draw(canvas, left);
    if has_list {
        let line = Block::new().borders(Borders::LEFT).border_style(scene.theme.quiet).padding(Padding::left(1));
        let inside = line.inner(right);
        canvas.render_widget(line, right);
        draw_list(canvas, inside, scene, query, lookup);
    }
    picture.legend(area.width)
}

/// Draws only the picture. Returns the legend.
pub(super) fn draw_picture(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Line<'static> {
    let Some(lookup) = query.lookup() else { return Line::default() };
    let picture = Picture::new(scene, query, lookup, area.width, area.height);
    picture.draw(canvas, area);
    picture.legend(area.width)
}

/// Draws the page of a query into the frame around `inside`. Returns how many lines it can be scrolled.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, inside: Rect, scene: &Scene, id: QueryId) -> u16 {
    let room = inside.inner(Margin::new(1, 0));
    let query = scene.state.queries.get(id);
    let Some((query, lookup)) = query.and_then(|query| Some((query, query.lookup()?))) else {
        pane::say(canvas, inside, ratatui::style::Style::new(), "This query ended long ago. Its details were deleted.");
        return 0;
    };
    if scene.ui.is_guessing() {
        let legend = draw_in_pane(canvas, room, scene, query); // a list would give the answer away
        pane::foot(canvas, area, scene, legend, [false, false]);
        return 0;
    }
    let most = if room.height >= TALL { room.height / 3 } else { 2 };
    let head = head::lines(scene, query, lookup, room.width).into_iter().take(most.into()).collect();
    let room = canvas.write_above(room, head);
    let has_list = scene.ui.picture != LookupPicture::Picture;
    let has_picture = scene.ui.picture != LookupPicture::List;
    let most = if has_list { room.height.saturating_sub(LISTED) } else { room.height };
    let picture = Picture::new(scene, query, lookup, room.width, most);
    let high = if has_picture && most > 3 { picture.height().min(most) } else { 0 };
    let [upper, lower] = Layout::vertical([Constraint::Length(high), Constraint::Fill(1)]).areas(room);
    if high > 0 {
        picture.draw(canvas, upper);
    }
    let (more, last) = if has_list {
        let at = draw_column(canvas, lower, scene, query, lookup);
        ([at.from > 0, at.from < at.most], at.last)
    } else {
        ([false, false], 0)
    };
    let legend = if high > 0 { picture.legend(area.width) } else { Line::default() };
    pane::foot(canvas, area, scene, legend, more);
    last
}

/// Draws the list of peers and everything below it, scrolled together.
fn draw_column(canvas: &mut Canvas, room: Rect, scene: &Scene, query: &Query, lookup: &Lookup) -> Scrolled {
    let table = HopTable::new(scene, query, lookup, room.width);
    let mut below = details::lines(scene, query, lookup, room.width);
    below.push(Line::default());
    below.extend(head::bits(scene, lookup, room.width.into()));
    let [titles, rows] = Layout::vertical([Constraint::Length(1), Constraint::Fill(1)]).areas(room);
    let height = usize::from(rows.height);
    let selected = match scene.ui.page_row() {
        Some(Row::Peer(peer)) => table.peers().position(|other| other == peer),
        _ => None,
    };
    let at = Scrolled::new(scene, lookup.hops.len() + below.len(), selected, rows.height);
    let mut lines = table.rows(at.from, height);
    let skip = at.from.saturating_sub(lookup.hops.len());
    lines.extend(below.into_iter().skip(skip).take(height - lines.len()));
    canvas.write(rows, lines);
    if at.from < lookup.hops.len() {
        canvas.write(titles, vec![table.titles(0)]);
    }
    for (nth, peer) in table.peers().enumerate().skip(at.from).take(height) {
        at.mark(canvas, rows, scene, Row::Peer(peer), nth..nth + 1);
    }
    at.draw_bar(canvas, Rect { x: rows.x + rows.width, width: 1, ..rows }, scene);
    at
}

/// Draws the peers closest to the key, and those that the next step asks.
fn draw_list(canvas: &mut Canvas, room: Rect, scene: &Scene, query: &Query, lookup: &Lookup) {
    let table = HopTable::new(scene, query, lookup, room.width);
    let height = usize::from(room.height).saturating_sub(1);
    let start = table.start(height);
    canvas.write(room, std::iter::once(table.titles(start)).chain(table.rows(start, height)).collect());
}

/// Returns the sentences about a lookup, the most important first: in one line if they fit, else in at most `most`.
fn sentences(scene: &Scene, query: &Query, lookup: &Lookup, width: u16, most: u16) -> Vec<Line<'static>> {
    let width = usize::from(width);
    let all: Vec<_> = why::sentences(scene, query, lookup)
        .into_iter()
        .map(|(words, style)| (text::clean(&words).into_owned(), style))
        .collect();
    if all.iter().map(|(words, _)| text::width(words) + GAP.len()).sum::<usize>() <= width + GAP.len() {
        let spans = all.into_iter().flat_map(|(words, style)| [Span::styled(words, style), Span::raw(GAP)]);
        return vec![spans.collect()];
    }
    let mut left = usize::from(most);
    let mut lines = Vec::new();
    for (words, style) in all {
        let wrapped = text::wrap_to(&words, width, left);
        left -= wrapped.len();
        lines.extend(wrapped.into_iter().map(|line| Line::from(Span::styled(line, style))));
    }
    lines
}

fn oddities(all: &[Oddity]) -> String {
    let said = all.iter().map(|odd| match odd {
        Oddity::TooMany(returned) => format!("returned {returned} peers, more than {MAX_K}"),
        Oddity::Itself => "incl. itself".to_owned(),
        Oddity::Us => "incl. this node".to_owned(),
        Oddity::Unroutable(returned) => format!("returned {} without a usable address", peers(*returned)),
    });
    said.collect::<Vec<_>>().join(", ")
}
