//! Advice on how to find peers, shown while this node has none.

use std::time::Duration;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::view::{
    Scene,
    widgets::{line, prose::Prose, text},
};
use kadscope_engine::dht::Timestamp;

const INDENT: &str = "  ";
const COLUMN_GAP: usize = 2;
/// By this time, mDNS has asked several times.
const MAX_SILENCE: Duration = Duration::from_secs(20);

/// Returns the shell command that would give this node its first peer.
pub(crate) fn second_node_command(scene: &Scene) -> Option<String> {
    let state = scene.state;
    let needs_peer = state.buckets.entry_count() == 0 && scene.takes_commands();
    if needs_peer { state.second_node_command() } else { None }
}

/// Returns a headline, and below it each command with its purpose.
pub(super) fn advice(scene: &Scene, second_node: &str, width: usize) -> Vec<Line<'static>> {
    let rows = [(second_node, "to start a second node, or"), ("kadscope demo", "to explore 200 of them.")]
        .map(|(command, purpose)| (Line::from(Prose::default().command(command).spans(scene, Style::new())), purpose));
    let column_width = rows.iter().map(|(command, _)| command.width()).max().unwrap_or(0) + COLUMN_GAP;
    let room = width.saturating_sub(INDENT.len());
    let has_columns = rows.iter().all(|(_, purpose)| column_width + purpose.len() <= room);

    let mut lines = Prose::plain(&headline(scene, width)).wrap(scene, scene.theme.strong, width);
    for (command, purpose) in rows {
        if has_columns {
            let mut row = line::pad(command, column_width);
            row.spans.insert(0, Span::raw(INDENT));
            row.push_span(purpose);
            lines.push(row);
        } else {
            let wrapped = line::wrap(&command.spans, room, usize::MAX);
            lines.extend(line::hanging_indent(INDENT, INDENT.len(), Style::new(), wrapped));
            lines.extend(text::wrap_escaped(purpose, width));
        }
    }
    if may_lack_multicast(scene) {
        let advice =
            Prose::new("Type `dial ADDRESS` if this network blocks multicast. The other node's `id` shows it.");
        lines.extend(advice.wrap(scene, scene.theme.strong, width));
    }
    lines
}

fn may_lack_multicast(scene: &Scene) -> bool {
    let mdns = &scene.state.mdns;
    let last_heard: Option<Timestamp> = mdns.announcements.values().map(|announcement| announcement.received_at).max();
    mdns.loopback.is_none() && scene.now.since(last_heard.unwrap_or_default()) >= MAX_SILENCE
}

fn headline(scene: &Scene, width: usize) -> String {
    let status = if scene.state.peers.is_empty() { "No other node yet." } else { "No peer to query." };
    let long = format!("{status} In another terminal or on a nearby machine, run");
    let is_on_network = scene.state.mdns.loopback.is_none();
    if is_on_network && long.len() <= width { long } else { format!("{status} In another terminal, run") }
}
