//! The Peers pane: every known peer, how it was found, and whether it is connected.

mod addresses;
mod diagnosis;
pub(crate) mod table;

pub(super) use addresses::address_height;

use ratatui::{layout::Rect, style::Style, text::Span, widgets::LineGauge};

use self::{
    addresses::draw_own_address,
    diagnosis::{diagnose, why_empty},
    table::PeerRow,
};
use super::queries::lone;
use crate::{
    ui::{Pane, RowAnchor, lists::orders::PeerColumn},
    view::{
        Scene,
        widgets::{
            areas::{FRAME_HEIGHT, TABLE_OVERHEAD},
            canvas::{Canvas, padded, split_top, to_u16},
            frame::{self, Legend, Searched},
            line::{self, Part, part},
            peer_status::{self, StatusLabel},
            text,
        },
    },
};
use kadscope_engine::{
    format::count_to_f64,
    state::{Peer, peers::MAX_FILTERED_PEERS},
};

/// How readily a narrow title drops the count of connected peers. See [`Part::expendability`].
const CONNECTED_EXPENDABILITY: u8 = 3;

/// Returns how many rows the pane could fill.
pub(crate) fn preferred_rows(scene: &Scene) -> u16 {
    // An empty pane explains why there are no peers, so it takes as many rows as it can get.
    if scene.state.peers.is_empty() { u16::MAX } else { to_u16(scene.state.peers.len()) }
}

/// Returns the height at which the pane shows `peer_rows` peers and any explanation.
pub(super) fn height(scene: &Scene, peer_rows: u16, width: u16) -> u16 {
    let width = usize::from(width).saturating_sub(4);
    let table = peer_rows.saturating_add(TABLE_OVERHEAD);
    if scene.state.peers.is_empty() {
        return table.max(FRAME_HEIGHT + why_empty(scene).height(scene, width));
    }
    let diagnosis = diagnose(scene).map_or(0, |diagnosis| 1 + diagnosis.height(scene, width));
    table.saturating_add(diagnosis)
}

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, demo, ui, .. } = *scene;
    let inside = frame::draw(canvas, area, scene, Pane::Peers, title(scene));
    if scene.hides.peer_counts {
        frame::draw_message(canvas, inside, scene.theme.quiet, "Hidden until you answer.");
        return;
    }
    if demo.is_starting() && state.peers.is_empty() {
        return draw_startup_progress(canvas, inside, scene);
    }
    if state.peers.is_empty() {
        return draw_empty(canvas, inside, scene);
    }

    // Without the focus, the list returns to its top, where the connected peers are.
    let anchor = if frame::has_focus(scene, Pane::Peers) { ui.anchor_for(Pane::Peers) } else { RowAnchor::Top };
    let window = frame::visible_rows(scene, Pane::Peers, inside, ui.peer_rows(anchor, state, demo));
    if window.rows.is_empty() {
        return frame::draw_no_match(
            canvas,
            inside,
            scene,
            "peer",
            Searched::new(state.peers.len(), MAX_FILTERED_PEERS),
        );
    }

    let shown = window.rows.len();
    peer_status::legend(window.rows.iter().map(|(_, peer)| StatusLabel::for_peer(scene, &peer.id)))
        .register(canvas, area);
    let legend = legend(scene, area.width, window.rows.iter().map(|(_, peer)| *peer));
    let rows = window.rows.into_iter().map(|(row, peer)| (row, PeerRow::from(peer)));
    table::draw(canvas, inside, scene, Pane::Peers, rows.collect());
    draw_below_table(canvas, split_top(inside, to_u16(shown + 1)).1, scene);

    let mut overflow = window.overflow;
    if frame::filter(scene, Pane::Peers).is_none() {
        overflow.hidden = Some(state.peers.len() - shown);
    }
    frame::draw_statistics(canvas, area, scene, &legend, overflow);
}

/// Explains why there are no peers, and how to reach this node.
fn draw_empty(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let mut reason = why_empty(scene);
    // With tabs, the Queries pane is not visible, so repeat its advice on starting a second node here.
    if canvas.layout.has_tabs()
        && let Some(command) = lone::second_node_command(scene)
    {
        reason = reason.text(" In another terminal, run ").command(&command).markup(" or `kadscope demo`.");
    }
    let used = reason.draw(canvas, area, scene, Style::new());
    draw_own_address(canvas, split_top(area, used).1, scene);
}

/// Uses the spare rows for a diagnosis, if there is one, and for this node's address.
fn draw_below_table(canvas: &mut Canvas, mut spare: Rect, scene: &Scene) {
    if let Some(diagnosis) = diagnose(scene) {
        spare = split_top(spare, 1).1;
        let style = if scene.state.firewall_diagnosis().is_some() { scene.theme.bad } else { Style::new() };
        let used = diagnosis.draw(canvas, spare, scene, style);
        spare = split_top(spare, used).1;
    }
    draw_own_address(canvas, spare, scene);
}

/// Returns the pane's legend: the counts of connected and silent peers if they do not fit in the title, and any unusual
/// status glyphs among the visible `peers`. The routing table's legend explains the usual glyphs.
fn legend<'a>(scene: &Scene, width: u16, peers: impl Iterator<Item = &'a Peer>) -> Legend {
    let mut legend = Legend::default();
    let connected = scene.state.peers.responsive_count();
    let silent = scene.state.peers.silent_count();
    let kept_parts = title(scene).into_iter().filter(|part| part.expendability <= CONNECTED_EXPENDABILITY);
    if !frame::fits_title(width, kept_parts) {
        if connected > 0 {
            legend.push("●", scene.theme.good, format!("{connected} connected"));
        }
        if silent > 0 {
            legend.push("∅", scene.theme.active, format!("{silent} silent"));
        }
    }
    for peer in peers {
        let label = StatusLabel::for_peer(scene, &peer.id);
        let is_unusual = label.glyph != StatusLabel::new(scene, peer.status).glyph || peer.refusal().is_some();
        if is_unusual {
            legend.push(label.glyph, label.style, label.word);
        }
    }
    legend
}

/// Returns how many peers are listed. Sorting by any column other than the status limits the list to
/// [`MAX_FILTERED_PEERS`].
fn listed_count(scene: &Scene) -> usize {
    let limit = if scene.ui.orders().peers.column == PeerColumn::Status { usize::MAX } else { MAX_FILTERED_PEERS };
    scene.state.peers.len().min(limit)
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let peers = &state.peers;
    let mut title = vec![part(0, "Peers", theme.strong)];
    if scene.hides.peer_counts || peers.is_empty() {
        return title;
    }

    let announced = peers.announced_count();
    let is_mostly_hearsay = 2 * peers.only_mentioned_count() > peers.len();
    if announced != peers.len() {
        let qualifier = if is_mostly_hearsay { " heard of" } else { "" };
        title.push(part(1, format!("{}{qualifier}", peers.len()), theme.quiet));
    }
    if is_mostly_hearsay {
        title.push(part(2, format!("{} in table", state.buckets.entry_count()), theme.quiet));
    }
    if announced > 0 {
        // If the title is too long, drop the mDNS count before the count of silent peers, which matters more.
        let expendability = if peers.silent_count() > 0 { CONNECTED_EXPENDABILITY + 1 } else { 2 };
        title.push(part(expendability, format!("{announced} by mDNS"), theme.quiet));
    }
    if state.firewall_diagnosis().is_some() {
        title.push(part(0, "firewall?", theme.bad));
    }

    let counts = [(peers.responsive_count(), "connected", theme.good), (peers.silent_count(), "silent", theme.active)];
    let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
    let counts: Vec<Part> = counts.map(|(count, word, style)| part(0, format!("{count} {word}"), style)).collect();
    if !counts.is_empty() {
        // The counts form one part, so that they move to the legend together.
        let spans = line::fit(counts, &Span::styled(" · ", theme.quiet), u16::MAX.into()).spans;
        title.push(Part { expendability: CONNECTED_EXPENDABILITY, spans });
    }

    if listed_count(scene) < peers.len() {
        title.push(part(1, format!("first {MAX_FILTERED_PEERS} sorted"), theme.active));
    }
    title
}

fn draw_startup_progress(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { demo, theme, .. } = *scene;
    let used = frame::draw_message(canvas, area, theme.strong, &text::format_startup_progress(demo));
    let (bar, _) = split_top(split_top(area, used).1, 1);
    let ratio = (count_to_f64(demo.started_count) / count_to_f64(demo.initial_size)).clamp(0.0, 1.0);
    let gauge = LineGauge::default().ratio(ratio).filled_style(theme.accent).unfilled_style(theme.frame).label("");
    canvas.render_widget(gauge, padded(bar));
}
