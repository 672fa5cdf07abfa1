//! The copies of a record on other peers.

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    widgets::{frame::Legend, line, names::Label, page_writer::PageWriter, prose::Prose, text},
};
use kadscope_engine::{
    dht::{PeerId, TAIL, newest::Criterion},
    event::RecordKind,
    format::preview_value_with_limit,
    state::{
        peers::PeerCondition,
        records::{
            RecordEntry,
            holders::{Evidence, Holders, Holding},
        },
    },
};

/// The maximum number of peers that get a row each. More peers are shown as a grid of names.
const MAX_ROWS: usize = 8;
const MAX_VALUE_CHARS: usize = 24;

/// Returns the glyph for what a peer holds, and the glyph's meaning for the legend.
fn symbol(scene: &Scene, holders: &Holders, peer: &PeerId) -> (Span<'static>, &'static str) {
    let theme = scene.theme;
    let is_refused = scene.state.peers.get(peer).is_some_and(|peer| peer.condition() == Some(PeerCondition::Refused));
    match holders.get(peer) {
        Holding::Gone if is_refused => (Span::styled("×", theme.bad), "refused"),
        Holding::Copy => (Span::styled("■", theme.mark), "has it"),
        Holding::Sent => (Span::styled("▣", theme.mark), "was told"),
        Holding::OtherValue => (Span::styled("≠", theme.bad), "different value"),
        Holding::Nothing | Holding::Expired(_) => (Span::styled("□", theme.active), "no copy"),
        Holding::Gone => (Span::styled("×", theme.bad), "gone"),
        Holding::Unchecked => (Span::styled("?", theme.mark), "may have it"),
    }
}

/// Writes the known copies, and returns the legend of their glyphs.
pub(crate) fn write(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) -> Legend {
    let Scene { state, theme, now, .. } = *scene;
    page.heading("Copies on other peers");
    if scene.hides.holders {
        page.note("Hidden until you answer.");
        return Legend::default();
    }

    let key = &record.identity.key;
    let holders = scene.holders(record);
    match holders.evidence {
        Evidence::None => {
            let kind = if record.identity.provider().is_some() { RecordKind::Provider } else { RecordKind::Value };
            let mut note = Prose::new("Not checked.");
            if scene.suggests_commands() {
                note = note.text(" Type ").command(&state.copies_command(kind, key)).text(" to check.");
            }
            page.advice(scene, &note);
            return Legend::default();
        }
        Evidence::Seen(..) => {
            let has_copy = holders.peers_with(Holding::Copy).next().is_some();
            if has_copy && let Some(ago) = holders.evidence.format_ago(now) {
                page.note(&format!("Last seen {ago}"));
            }
        }
        Evidence::Watched => page.note("As the peers report them now"),
        Evidence::Sent => page.note("Peers do not acknowledge provider records"),
        Evidence::Complete => page.note("As the demo network knows them"),
    }
    if let Some(choice) = describe_choice(scene, record) {
        page.note(&choice);
    }

    let peers = listed_peers(scene, record, &holders);
    let name_width = peers.iter().map(|peer| Label::short(scene, peer).width()).max().unwrap_or(0);
    let name_width = name_width.min(page.width / 2).max(TAIL);
    let cell = |peer: &PeerId| {
        let name = Label::short(scene, peer).fit(name_width);
        let padding = " ".repeat(name_width.saturating_sub(text::width(&name)));
        Line::from(vec![symbol(scene, &holders, peer).0, Span::raw(format!(" {name}{padding}"))])
    };
    if peers.len() <= MAX_ROWS {
        for peer in &peers {
            let note = holders.peers.get(peer).map_or(symbol(scene, &holders, peer).1, |known| &known.note);
            let mut row = cell(peer);
            row.push_span(Span::styled(format!("  {}", text::escape(note)), theme.quiet));
            page.line(line::truncate(row, page.width));
        }
    } else {
        page.lines.extend(line::grid(&peers.iter().map(cell).collect::<Vec<_>>(), name_width + 4, page.width + 2));
    }

    let mut by_holding = peers.clone();
    by_holding.sort_by_key(|peer| holders.get(peer));
    let mut legend = Legend::default();
    let is_about_any_provider = record.identity.provider().is_some() && holders.evidence != Evidence::Complete;
    if is_about_any_provider && let Some(holder) = peers.iter().find(|peer| holders.get(peer) == Holding::Copy) {
        legend.push_span(symbol(scene, &holders, holder).0, "points to a provider");
    }
    for (glyph, meaning) in by_holding.iter().map(|peer| symbol(scene, &holders, peer)) {
        legend.push_span(glyph, meaning);
    }
    legend
}

/// Returns the peers to list, closest to the key first: the peers that should hold the record, and any others that hold
/// it, were sent it, or hold a different value.
fn listed_peers(scene: &Scene, record: &RecordEntry, holders: &Holders) -> Vec<PeerId> {
    let state = scene.state;
    let position = record.identity.key.position();
    let table = state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer);
    let present = table.filter(|id| state.peers.get(id).is_none_or(|peer| !peer.is_gone()));
    let mut peers: Vec<PeerId> = holders.peers.keys().copied().chain(present).collect();
    // As on the tree, a peer counts before it is identified and enters the table. A demo knows its holders anyway.
    if !scene.knows_all_nodes() {
        peers.extend(state.peers.filter_candidates().filter(|peer| peer.can_store()).map(|peer| peer.id));
    }
    peers.sort_by_cached_key(|peer| state.peers.position(peer).distance(&position));
    peers.dedup();

    let expected = state.expected_holders(record.into(), peers.clone());
    peers.retain(|peer| {
        expected.contains(peer) || matches!(holders.get(peer), Holding::Copy | Holding::Sent | Holding::OtherValue)
    });
    peers
}

/// Says which of several conflicting values the latest query for the record's key chose, and whether this node holds
/// that value, as in `Newest version: blue (held here)`.
fn describe_choice(scene: &Scene, record: &RecordEntry) -> Option<String> {
    let query = scene.state.queries.iter().find(|query| query.key == record.identity.key && !query.is_upkeep)?;
    let chosen = query.chosen.as_ref().or_else(|| query.copies.as_ref()?.chosen.as_ref())?;
    let is_held = record.value.as_deref().map_or(chosen.value.len() == record.size, |own| own == chosen.value);
    let was_replaced_since = !is_held && query.finished < record.changed_at;
    if record.identity.provider().is_some() || was_replaced_since {
        return None;
    }
    let label = match chosen.criterion {
        Criterion::Version => "Newest version",
        Criterion::Majority => "The majority chose",
        _ => "The query chose",
    };
    let value = preview_value_with_limit(&chosen.value, MAX_VALUE_CHARS);
    let place = if is_held { "held here" } else { "not the value held here" };
    Some(format!("{label}: {} ({place})", text::escape(&value)))
}
