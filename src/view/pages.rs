//! The pages that cover the panes. Most are a list of lines that can be scrolled.

pub(super) mod census;
pub(super) mod changes;
pub(super) mod copies;
pub(super) mod help;
mod id;
pub(super) mod log;
pub(super) mod mdns;
pub(super) mod peer;
pub(crate) mod query;
pub(super) mod record;
mod remote_table;

use std::ops::Range;

use ratatui::{layout::Rect, text::Line};

use super::{
    Scene,
    panes::records,
    widgets::{
        canvas::{Canvas, padded, split_left},
        columns::sorted_title,
        frame::{self, Legend},
        line::{Part, part},
        names,
        page_writer::PageWriter,
        prose::Prose,
        scroll::Scrolled,
        text,
    },
};
use crate::ui::{ClickTarget, Page, lists::orders::ChangeColumn};
use kadscope_engine::{command::Listing, event::RecordKind};

/// A key in a title is shortened to this many columns.
const MAX_KEY_WIDTH: usize = 60;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, page: &Page) {
    let scene = &scene.with_ids();
    canvas.add_click_target(area, ClickTarget::Page);
    let has_focus = !scene.ui.focus().is_at_prompt();
    let mut title = title(scene, page);
    title.extend(list_settings(scene, page));
    let inside = frame::draw_frame(canvas, area, scene, has_focus.into(), title);

    let mut writer = PageWriter::new(scene, padded(inside).width);
    match page {
        Page::Query(query) => return query::draw(canvas, area, inside, scene, *query),
        Page::Records(peer) => match peer::state_of(scene, peer) {
            Some(state) => return records::draw_node_store(canvas, inside, &Scene { state, ..*scene }),
            None if scene.demo.index_of(peer).is_none() => {
                let mut advice = Prose::new("Only the records of a demo node can be listed.");
                if scene.suggests_commands() {
                    let command = format!("ask {} KEY", names::id(scene, peer));
                    advice = advice.text(" To check one key on this peer, type ").command(&command).text(".");
                }
                writer.advice(scene, &advice);
            }
            None if scene.ui.is_replay() => {
                writer.paragraph("A recording contains only the store of the selected node.");
            }
            None if scene.is_stopped(peer) => writer.paragraph("This node has stopped, so its store is not available."),
            None => writer.paragraph("Loading this node's store…"),
        },
        Page::Help { topic } => help::write(&mut writer, scene, topic.as_deref()),
        Page::Glossary(topic) => help::write_glossary(&mut writer, scene, *topic),
        Page::Peer(peer) => peer::write(&mut writer, scene, *peer),
        Page::Mdns => mdns::write(&mut writer, scene),
        Page::Record(id) => record::write(&mut writer, scene, *id),
        Page::RoutingChanges(filter) => changes::write(&mut writer, scene, *filter),
        Page::Copies { key, kind } => copies::write(&mut writer, scene, key, *kind),
        Page::Report { listing: Listing::Id, .. } => id::write(&mut writer, scene),
        Page::Report { text, .. } => write_preformatted(&mut writer, text),
        Page::Census => census::write(&mut writer, scene),
        Page::RoutingTable(peer) => remote_table::write(&mut writer, scene, peer),
        Page::Notices => log::write(&mut writer, scene),
        Page::Notice(number) => log::write_notice(&mut writer, scene, *number),
    }
    draw_scrolled(canvas, area, inside, scene, writer);
}

fn title(scene: &Scene, page: &Page) -> Vec<Part> {
    let theme = scene.theme;
    let title = match page {
        Page::Query(query) => return query::title(scene, *query),
        Page::Help { topic: None } => return title_with_key(scene, "F1", "Help"),
        Page::Notices => return title_with_key(scene, "F5", "Log"),
        Page::Help { topic: Some(topic) } => format!("Help on {}", text::escape(topic)),
        Page::Glossary(topic) => help::glossary_title(*topic).to_owned(),
        Page::Peer(peer) => format!("Peer {}", names::full(scene, peer)),
        Page::Mdns => "mDNS".to_owned(),
        Page::Record(id) => record::title(scene, *id),
        Page::Records(peer) => format!("Records of {}", names::full(scene, peer)),
        Page::Copies { key, kind } => {
            let subject = if *kind == RecordKind::Value { "Copies of" } else { "Provider records for" };
            format!("{subject} {}", text::escape_truncated(&scene.state.key_label(key), MAX_KEY_WIDTH))
        }
        Page::Census | Page::Report { listing: Listing::Census { .. }, .. } => "Census".to_owned(),
        Page::Report { listing, .. } => text::escape(&listing.to_string()).into_owned(),
        Page::RoutingChanges(filter) => {
            let peer = filter.peer.map(|peer| format!(" of {}", names::short(scene, &peer)));
            let period = filter.period.map(|period| format!(", {}", changes::format_period(scene, period)));
            format!("Routing table changes{}{}", peer.unwrap_or_default(), period.unwrap_or_default())
        }
        Page::RoutingTable(peer) => format!("Routing table of {}", names::full(scene, peer)),
        Page::Notice(_) => "Notice".to_owned(),
    };
    vec![part(0, title, theme.strong)]
}

/// Returns the parts of a page's title that show the active filter and, for the routing table changes, the sort order.
/// Other pages show their sort order in their contents.
fn list_settings(scene: &Scene, page: &Page) -> Vec<Part> {
    let Scene { ui, theme, .. } = *scene;
    let mut parts = Vec::new();
    if !ui.active_filter().is_empty() {
        parts.push(part(1, format!("/{}", text::escape(ui.active_filter())), theme.active));
    }
    if matches!(page, Page::RoutingChanges(_)) {
        let sort = ui.orders().changes;
        let order = match sort.column {
            ChangeColumn::Time if sort.is_reversed => "oldest first".to_owned(),
            ChangeColumn::Time => "newest first".to_owned(),
            ChangeColumn::Bucket => sorted_title(sort, ChangeColumn::Bucket, "by bucket"),
            ChangeColumn::Peer => sorted_title(sort, ChangeColumn::Peer, "by peer"),
        };
        parts.push(part(2, order, theme.quiet));
    }
    parts
}

fn title_with_key(scene: &Scene, key: &str, title: &str) -> Vec<Part> {
    if scene.hides.controls {
        return vec![part(0, title, scene.theme.strong)];
    }
    let mut first = part(0, format!("{key} "), scene.theme.strong_accent);
    first.spans.extend(part(0, title, scene.theme.strong).spans);
    vec![first]
}

/// Writes preformatted text, preserving its spacing. Only lines that are wider than the page are wrapped.
fn write_preformatted(writer: &mut PageWriter, text: &str) {
    for line in text.lines() {
        if text::width(line) <= writer.width {
            writer.line(Line::from(text::escape(line).into_owned()));
        } else {
            writer.paragraph(line);
        }
    }
}

/// Draws the visible lines of a page.
fn draw_scrolled(canvas: &mut Canvas, frame: Rect, inside: Rect, scene: &Scene, page: PageWriter) {
    let PageWriter { lines, rows, continuations, .. } = page;
    let area = padded(inside);
    let selected =
        rows.iter().find(|(row, _)| Some(*row) == scene.ui.selected_page_row()).map(|(_, lines)| lines.clone());
    // The page scrolls to the selected row, and the user can only scroll down from there. So do not scroll to the first
    // selectable row if it starts on the first screen, or the text above that row would be out of reach.
    let is_first_row = |lines: &Range<usize>| rows.first().is_some_and(|(_, first)| first == lines);
    let selected = selected.filter(|lines| !is_first_row(lines) || lines.start >= area.height.into());
    let mut scrolled = Scrolled::new(scene, lines.len(), selected, area.height);
    scrolled.keep_place(canvas, scene, area, &continuations);

    canvas.write_lines(area, lines.into_iter().skip(scrolled.first_line).take(area.height.into()).collect());
    for (row, lines) in rows {
        scrolled.add_row(canvas, area, scene, row, lines);
    }
    let (_, scrollbar) = split_left(inside, area.right() - inside.x);
    let overflow = scrolled.finish(canvas, scrollbar, scene);
    frame::draw_legend(canvas, frame, scene, &Legend::default(), overflow);
}
