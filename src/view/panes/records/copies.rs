//! The copies of a record on other peers, as the latest query about its key saw them.

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    widgets::{frame::Legend, line, names::Label, page_writer::PageWriter, peer_status, text},
};
use kadscope_engine::{
    command::format_key,
    dht::{Kind, PeerId, TAIL, newest::Criterion},
    event::PeerCopy,
    format::preview_value_with_limit,
    state::{PeerStatus, Query, queries::lookup::PeerStage, records::RecordEntry},
};

/// With more peers, a grid of names replaces the rows.
const MAX_ROWS: usize = 8;
const MAX_VALUE_CHARS: usize = 24;

/// What a peer holds, compared with this node's record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Status {
    Same,
    Different,
    Missing,
    Failed,
}

impl Status {
    fn glyph(self, scene: &Scene) -> Span<'static> {
        let theme = scene.theme;
        match self {
            Self::Same => Span::styled("■", theme.mark),
            Self::Different => Span::styled("≠", theme.bad),
            Self::Missing => Span::styled("□", theme.quiet),
            Self::Failed => Span::styled("×", theme.bad),
        }
    }

    fn meaning(self) -> &'static str {
        match self {
            Self::Same => "has it",
            Self::Different => "different value",
            Self::Missing => "no copy",
            Self::Failed => "failed",
        }
    }
}

struct SeenCopy {
    peer: PeerId,
    status: Status,
    note: String,
}

/// Writes the known copies, and returns the legend of their glyphs.
pub(crate) fn write(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) -> Legend {
    let Scene { state, ui, theme, now, .. } = *scene;
    page.heading("Copies on other peers");

    let key = &record.identity.key;
    let about_key = state.queries.iter().filter(|query| query.key == *key);
    let mut sightings = about_key.map(|query| (query, seen_copies(query, record)));
    let Some((query, mut copies)) = sightings.find(|(_, copies)| !copies.is_empty()) else {
        let option = if record.identity.provider().is_some() { "--providers " } else { "" };
        let can_check = !ui.is_replay() && !scene.hides.controls && state.session.program.is_none();
        let advice = format!(" Type `copies {option}{}` to check.", text::truncate(&format_key(key), 40));
        page.note(&format!("No query has seen any.{}", if can_check { &advice } else { "" }));
        return Legend::default();
    };

    let when = text::format_ago(query.finished.unwrap_or(now), now);
    page.note(&format!("Last seen {when}, by {} {}", query.kind.word(), query.id));
    if let Some(choice) = describe_choice(query, record) {
        page.note(&choice);
    }
    mark_lost_copies(scene, query, record, &mut copies);
    let position = key.position();
    copies.sort_by_cached_key(|copy| state.peers.position(&copy.peer).distance(&position));
    let name_width = copies.iter().map(|copy| Label::short(scene, &copy.peer).width()).max().unwrap_or(0);
    let name_width = name_width.min(page.width / 2).max(TAIL);
    let cell = |copy: &SeenCopy| {
        let name = Label::short(scene, &copy.peer).fit(name_width);
        let padding = " ".repeat(name_width.saturating_sub(text::width(&name)));
        Line::from(vec![copy.status.glyph(scene), Span::raw(format!(" {name}{padding}"))])
    };
    if copies.len() <= MAX_ROWS {
        for copy in &copies {
            let mut row = cell(copy);
            row.push_span(Span::styled(format!("  {}", text::escape(&copy.note)), theme.quiet));
            page.line(line::truncate(row, page.width));
        }
    } else {
        page.lines.extend(line::grid(&copies.iter().map(cell).collect::<Vec<_>>(), name_width + 4, page.width + 2));
    }

    let mut statuses: Vec<Status> = copies.iter().map(|copy| copy.status).collect();
    statuses.sort_unstable();
    statuses.dedup();
    let mut legend = Legend::default();
    for status in statuses {
        legend.push_span(status.glyph(scene), status.meaning());
    }
    legend
}

/// Says which value a `get` or `copies` chose among different ones.
fn describe_choice(query: &Query, record: &RecordEntry) -> Option<String> {
    let chosen = query.chosen.as_ref().or_else(|| query.copies.as_ref()?.chosen.as_ref())?;
    let label = match chosen.criterion {
        Criterion::Version => "Newest version",
        Criterion::Majority => "The majority chose",
        _ => "The query chose",
    };
    let value = preview_value_with_limit(&chosen.value, MAX_VALUE_CHARS);
    let place = if is_same_value(&chosen.value, record) { "held here" } else { "not the value held here" };
    Some(format!("{label}: {} ({place})", text::escape(&value)))
}

fn is_same_value(value: &[u8], record: &RecordEntry) -> bool {
    record.value.as_deref().map_or(value.len() == record.size, |own| own == value)
}

/// Updates the copies that have been lost since a query saw them, or that an attacker only pretended to store.
fn mark_lost_copies(scene: &Scene, query: &Query, record: &RecordEntry, copies: &mut [SeenCopy]) {
    let known = super::remote_copies(scene, record).unwrap_or_default();
    let later_queries: Vec<&Query> =
        scene.state.queries.iter().filter(|later| later.key == query.key && later.started > query.started).collect();
    let latest_request = |peer: &PeerId| {
        let mut requests = later_queries.iter().filter_map(|later| Some((later.kind, later.lookup()?.peer(peer)?)));
        requests.find(|(_, request)| request.completed_at.is_some())
    };
    let reading_kind = if record.identity.provider().is_some() { Kind::Providers } else { Kind::Get };

    for copy in copies.iter_mut().filter(|copy| matches!(copy.status, Status::Same | Status::Different)) {
        let latest = latest_request(&copy.peer);
        let (status, note) = if query.is_attacker(&copy.peer) {
            (Status::Missing, "discarded the record")
        } else if peer_status::known_status(scene, &copy.peer) == Some(PeerStatus::Unreachable) {
            (Status::Failed, "had a copy, but is unreachable now")
        } else if latest.is_some_and(|(_, request)| request.stage == PeerStage::Failed) {
            (Status::Failed, "had a copy, but a later request failed")
        } else if known.is_expired(&copy.peer, scene.now) && !known.is_expired(&copy.peer, query.started) {
            (Status::Missing, "its copy has expired")
        } else if latest.is_some_and(|(kind, request)| kind == reading_kind && !request.has_record) {
            (Status::Missing, "had a copy, but did not return it later")
        } else {
            continue;
        };
        *copy = SeenCopy { peer: copy.peer, status, note: note.to_owned() };
    }
}

/// Returns what a query found out about the copies of a record.
fn seen_copies(query: &Query, record: &RecordEntry) -> Vec<SeenCopy> {
    let stored_at = |status, note: &str| {
        query.stored_at.iter().map(|peer| SeenCopy { peer: *peer, status, note: note.to_owned() }).collect()
    };
    let checked =
        || query.copies.iter().flat_map(|report| &report.closest).map(|copy| checked_copy(copy, record)).collect();
    let is_replaced_since =
        record.replacement.as_ref().is_some_and(|replacement| replacement.at.is_none_or(|at| at > query.started));
    let has_changed_since = query.finished.is_some() && query.finished < record.changed_at;

    match (query.kind, record.identity.provider()) {
        (Kind::Copies, None) | (Kind::ProviderCopies, Some(_)) => checked(),
        (Kind::Put | Kind::Republish, None) if is_replaced_since => {
            stored_at(Status::Different, "acknowledged your earlier value")
        }
        (Kind::Put | Kind::Republish | Kind::Replicate, None) if has_changed_since => {
            stored_at(Status::Different, "acknowledged an earlier value")
        }
        (Kind::Put | Kind::Republish | Kind::Replicate, None) => stored_at(Status::Same, "acknowledged the value"),
        (Kind::Provide | Kind::Reprovide, Some(_)) if record.sender().is_none() => {
            stored_at(Status::Same, "was sent the announcement")
        }
        (Kind::Get, None) => {
            let holders =
                query.values.iter().flat_map(|found| found.holders.iter().flatten().map(|peer| (*peer, &found.value)));
            let mut copies: Vec<SeenCopy> = holders.map(|(peer, value)| returned_copy(peer, value, record)).collect();
            if !copies.is_empty() {
                copies.extend(failed_among_closest(query));
            }
            copies
        }
        (Kind::Providers, Some(provider)) if query.providers.contains(&provider) => {
            // The events do not say which peer returned which provider.
            let is_only_one = query.providers.len() == 1;
            let note = if is_only_one { "returned this provider" } else { "returned providers, perhaps not this one" };
            let holders = query.lookup_peers().filter(|peer| peer.has_record);
            holders.map(|peer| SeenCopy { peer: peer.id, status: Status::Same, note: note.to_owned() }).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the peers that failed, although they are closer to the key than the last of a lookup's result.
fn failed_among_closest(query: &Query) -> impl Iterator<Item = SeenCopy> {
    let last = query.lookup().and_then(|lookup| lookup.closest_responders().nth(lookup.num_results.checked_sub(1)?));
    let closer = query.lookup_peers().take_while(move |peer| last.is_none_or(|last| last.id != peer.id));
    closer.filter(|peer| !peer.is_client()).filter_map(|peer| {
        Some(SeenCopy { peer: peer.id, status: Status::Failed, note: peer.failure.as_ref()?.to_string() })
    })
}

fn checked_copy(copy: &PeerCopy, record: &RecordEntry) -> SeenCopy {
    let knows_provider = |provider: PeerId| copy.providers.contains(&provider);
    let (status, note) = match (copy, record.identity.provider()) {
        (PeerCopy { failure: Some(failure), .. }, _) => (Status::Failed, failure.to_string()),
        (PeerCopy { value: Some(value), .. }, None) => return returned_copy(copy.peer, value, record),
        (_, Some(provider)) if knows_provider(provider) => (Status::Same, "returned this provider".to_owned()),
        (_, Some(_)) if copy.more_providers > 0 => {
            (Status::Same, "returned many providers, perhaps not this one".to_owned())
        }
        _ => (Status::Missing, "has no copy".to_owned()),
    };
    SeenCopy { peer: copy.peer, status, note }
}

fn returned_copy(peer: PeerId, value: &[u8], record: &RecordEntry) -> SeenCopy {
    let status = if is_same_value(value, record) { Status::Same } else { Status::Different };
    SeenCopy { peer, status, note: format!("returned {}", preview_value_with_limit(value, MAX_VALUE_CHARS)) }
}
