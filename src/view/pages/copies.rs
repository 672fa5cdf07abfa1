//! The page of a key's copies: one line for each of the closest peers, with what that peer held in each round.
//!
//! A *round* is one check of the closest peers by the `copies` command, which `--every` repeats.

use ratatui::text::{Line, Span};

use crate::{
    ui::Row,
    view::{
        Scene,
        widgets::{
            canvas::to_u16,
            columns::{Column, Columns},
            names::{self, Label},
            page_writer::PageWriter,
            pulse, text,
        },
    },
};
use kadscope_engine::{
    dht::{Key, PeerId, SignedValue, TAIL, Timestamp},
    event::{CopyStatus, PeerCopy, ProviderStatus, RecordKind},
    format::{format_peer_count, preview_value_with_limit},
    state::{
        Peer, Query,
        records::{
            copies::{CopyRounds, RoundResult, RoundSummary},
            holders::{Holding, Subject},
        },
    },
};

const MAX_DRAWN_ROUNDS: usize = 30;
/// The combined width of the columns for rank, name, result and remaining TTL.
const FIXED_COLUMNS_WIDTH: usize = 46;
/// The end of the session's first minute. Only peers discovered later are treated as newcomers, because a peer found
/// earlier may have been in the network long before the session started.
const FIRST_MINUTE: Timestamp = Timestamp(60_000_000);
const MAX_VALUE_CHARS: usize = 200;

pub(crate) fn write(page: &mut PageWriter, scene: &Scene, key: &Key, kind: RecordKind) {
    let Some(rounds) = scene.state.copy_history.get(key, kind) else {
        write_without_rounds(page, scene, key, kind);
        return;
    };

    let last = &rounds.latest;
    let query = scene.state.queries.get(last.query);
    let outcome = query.and_then(Query::format_result).map(|message| names::render(scene, &message));
    page.optional_field("last round", outcome.map(|outcome| format!("{} · {outcome}", scene.format_time(last.at))));

    let holders = scene.holders(Subject::new(kind, key));
    let is_replaced = query.is_some_and(|query| scene.changes_since(query, &holders).is_value_replaced);
    if is_replaced {
        page.field("since then", "another value has replaced this one");
    } else if kind == RecordKind::Value && last.copies.holder_count() > 0 {
        page.optional_field("since then", holders.describe_expired(scene.now));
    }
    if scene.state.copy_history.is_unanswered(key, kind) {
        page.field("now", "no peer responds");
    }
    page.optional_field("new round", format_running_round(scene, key, kind));
    write_history(page, scene, rounds);
    if kind == RecordKind::Provider {
        write_providers(page, scene, last);
    }

    let clock = scene.state.wall_clock_at(last.at);
    let best_value = last.copies.best_value(key, clock);
    if let Some(value) = best_value {
        let signed = SignedValue::decode(key, value).map(|signed| signed.describe(clock));
        page.field("value", &signed.unwrap_or_else(|| preview_value_with_limit(value, MAX_VALUE_CHARS)));
    }
    page.blank_line();

    let mut former_holders: Vec<PeerId> = last.copies.closest.iter().map(|copy| copy.peer).collect();
    former_holders.retain(|peer| is_replaced || !matches!(holders.get(peer), Holding::Copy | Holding::OtherValue));
    write_peer_table(page, scene, rounds, best_value, &former_holders);
    page.blank_line();

    if !scene.hides.controls {
        page.row(Row::Query(last.query), vec![Line::raw("  Open the lookup that found these peers (Enter)")]);
    }
    if rounds.summaries.len() == 1 && scene.suggests_commands() {
        let command = scene.state.copies_command(kind, key);
        page.paragraph(&format!("Use `{command} --every 30s` to repeat this check, and `copies off` to stop."));
    }
}

/// Explains why there is no round to show.
fn write_without_rounds(page: &mut PageWriter, scene: &Scene, key: &Key, kind: RecordKind) {
    let latest = scene.state.queries.iter().find(|query| query.kind == kind.query_kind() && query.key == *key);
    if let Some(result) = latest.and_then(Query::format_result) {
        page.paragraph(&names::render(scene, &result));
        return;
    }
    page.paragraph(if scene.ui.is_replay() {
        "This key has not been checked yet at this point in the recording."
    } else {
        "Finding the peers closest to the key and requesting the record from each of them."
    });
    page.optional_field("this round", format_running_round(scene, key, kind));
}

fn write_peer_table(
    page: &mut PageWriter,
    scene: &Scene,
    rounds: &CopyRounds,
    best_value: Option<&[u8]>,
    former_holders: &[PeerId],
) {
    let columns = peer_columns(scene, rounds, best_value, former_holders, page.width);
    let table_width = to_u16(page.width).saturating_sub(1);
    let indented = |line: Line<'static>| std::iter::once(Span::raw(" ")).chain(line.spans).collect::<Line>();
    page.line(indented(columns.titles(table_width, scene.theme.quiet)));
    for (copy, rank) in rounds.latest.copies.closest.iter().zip(1..) {
        page.row(Row::Peer(copy.peer), vec![indented(columns.line(table_width, &(copy, rank)))]);
    }

    if rounds.summaries.len() > 1 {
        page.paragraph(if rounds.kind == RecordKind::Provider {
            "rounds, oldest first: ■ has providers  · none  × failed  blank: not among the closest"
        } else {
            "rounds, oldest first: ■ has it  ≠ different value  · no value  × failed  blank: not among the \
             closest"
        });
    }
}

/// Describes the round that is in progress, if there is one.
fn format_running_round(scene: &Scene, key: &Key, copy_kind: RecordKind) -> Option<String> {
    let is_open = |query: &&Query| query.finished.is_none() || query.has_pending_checks();
    let rounds = scene.state.queries.iter().filter(|query| query.kind == copy_kind.query_kind() && query.key == *key);
    let query = rounds.filter(is_open).min_by_key(|query| query.started)?;
    let counts = query.counts(scene.now);
    let responded = format_peer_count(counts.responses as usize);
    let awaited = if query.finished.is_some() { query.outcome.unconfirmed.len() } else { counts.pending as usize };
    Some(format!("started {}; {responded} responded, {awaited} awaited", scene.format_when(query.started)))
}

/// Writes the number of rounds, and a chart of how many of the closest peers had the key in each.
fn write_history(page: &mut PageWriter, scene: &Scene, rounds: &CopyRounds) {
    let Some(first) = rounds.summaries.front() else { return };
    let Some(last) = rounds.summaries.back() else { return };
    if rounds.summaries.len() < 2 {
        return;
    }

    let period = format!("{} rounds since {}", rounds.summaries.len(), scene.format_time(first.at));
    let first_drawn = rounds.summaries.len().saturating_sub(MAX_DRAWN_ROUNDS);
    let counts: Vec<_> =
        rounds.summaries.iter().skip(first_drawn).map(|round| Some(round.holder_count as u64)).collect();
    let mut chart = pulse::sparkline(scene.theme, &counts, scene.theme.mark);
    let trend =
        format!("{} → {}/{}", rounds.summaries[first_drawn].holder_count, last.holder_count, last.responder_count);
    chart.push_span(format!(" {trend} peers · {period}"));
    page.field_line("rounds", chart);
}

/// Returns the columns of the table of closest peers. Each row is a peer's result and the peer's rank by distance.
fn peer_columns<'a>(
    scene: &'a Scene<'a>,
    rounds: &'a CopyRounds,
    best_value: Option<&'a [u8]>,
    former_holders: &'a [PeerId],
    width: usize,
) -> Columns<'a, (&'a PeerCopy, usize)> {
    let theme = scene.theme;
    let rounds_width = match rounds.summaries.len() {
        0 | 1 => 0,
        count => count.min(width.saturating_sub(FIXED_COLUMNS_WIDTH) / 2).clamp("rounds".len(), MAX_DRAWN_ROUNDS),
    };
    let (result_title, expiry_title) = match rounds.kind {
        RecordKind::Value => ("has it", "expires"),
        RecordKind::Provider => ("providers", ""),
    };
    let mark = move |copy: &PeerCopy| CopyStatus::classify(copy, best_value);

    Columns::<(&PeerCopy, usize)>::new()
        .with(Column::text("rank"), |(_, rank), _| format!("#{rank}"))
        .with(Column::text("peer").width(17).up_to(TAIL + names::claims_width(scene)), |(copy, _), width| {
            Label::full(scene, &copy.peer).fit(width)
        })
        .with(
            Column::text("result").title(result_title).width(if rounds.kind == RecordKind::Provider { 15 } else { 13 }),
            move |(copy, _), _| match mark(copy) {
                CopyStatus::Has if former_holders.contains(&copy.peer) => Line::raw("  had it"),
                status => Line::styled(status.label(rounds.kind), mark_span(scene, status).style),
            },
        )
        .with(Column::text("expiry").title(expiry_title).width(8), move |(copy, _), _| {
            match (&copy.value, copy.expires_in) {
                (None, _) => Line::default(),
                _ if former_holders.contains(&copy.peer) => Line::default(),
                (Some(_), None) => Line::raw("unknown"),
                (Some(_), Some(remaining)) => Line::raw(text::format_remaining(remaining)),
            }
        })
        .with(Column::text("rounds").width(rounds_width), |(copy, _), width| {
            let shown = rounds.summaries.iter().skip(rounds.summaries.len().saturating_sub(width));
            let mark =
                |round: &RoundSummary| round.get(&copy.peer).map_or(Span::raw(" "), |mark| mark_span(scene, mark));
            shown.map(mark).collect::<Line>()
        })
        .with(Column::text("details").width(1).fill(), move |(copy, _), _| {
            let has_other_value = mark(copy) == CopyStatus::HasOther;
            let details = text::escape(&format_details(scene, rounds, copy, has_other_value)).into_owned();
            Line::styled(details, if has_other_value { theme.bad } else { theme.quiet })
        })
}

/// Returns the mark for what a peer had in a round.
fn mark_span(scene: &Scene, mark: CopyStatus) -> Span<'static> {
    let theme = scene.theme;
    match mark {
        CopyStatus::HasOther => Span::styled("≠", theme.bad),
        CopyStatus::Has => Span::styled("■", theme.mark),
        CopyStatus::NoAnswer => Span::styled("×", theme.bad),
        CopyStatus::HasNot => Span::styled("·", theme.quiet),
        CopyStatus::GivenUp => Span::raw(" "),
    }
}

/// Returns the text of a peer's details column: its value if that differs from the best value, the providers that it
/// returned, the reason that the request failed, or a hint that the peer joined too late to get a copy.
fn format_details(scene: &Scene, rounds: &CopyRounds, copy: &PeerCopy, has_other_value: bool) -> String {
    let round = &rounds.latest;
    let truth = scene.state.queries.get(round.query).and_then(|query| query.truth.as_ref());
    match copy {
        PeerCopy { value: Some(value), .. } if has_other_value => SignedValue::decode(&rounds.key, value).map_or_else(
            || preview_value_with_limit(value, MAX_VALUE_CHARS),
            |signed| signed.describe_briefly(scene.state.wall_clock_at(round.at)),
        ),
        PeerCopy { failure: Some(failure), .. } => failure.to_string(),
        PeerCopy { has_record: true, value: None, providers, .. } => names::format_list(scene, providers, 5),
        PeerCopy { has_record: true, .. } => String::new(),
        _ if truth.is_some_and(|truth| truth.late_joiners.contains(&copy.peer)) => {
            "started after the key was stored".to_owned()
        }
        _ => {
            let is_newcomer =
                |peer: &&Peer| peer.discovered_at > FIRST_MINUTE && scene.demo.index_of(&copy.peer).is_none();
            let known = scene.state.peers.get(&copy.peer).filter(is_newcomer);
            known.map_or_else(String::new, |peer| format!("first seen {}", scene.format_when(peer.discovered_at)))
        }
    }
}

fn write_providers(page: &mut PageWriter, scene: &Scene, round: &RoundResult) {
    if round.copies.providers.is_empty() {
        return;
    }
    page.heading("Providers found");
    for check in round.copies.provider_checks(&scene.state.session.peer) {
        let peer = &check.peer;
        let style = match check.status {
            ProviderStatus::Reached => scene.theme.good,
            ProviderStatus::Unreachable => scene.theme.bad,
            ProviderStatus::NotDialed | ProviderStatus::ThisNode | ProviderStatus::Connected => scene.theme.active,
        };
        let status = Span::styled(text::escape(&check.describe()).into_owned(), style);
        let holder_count = round.copies.closest.iter().filter(|copy| copy.providers.contains(peer)).count();
        let name = Label::full(scene, peer).fit(24);
        let padding = " ".repeat(24_usize.saturating_sub(text::width(&name)));
        let holders =
            Span::styled(format!("{holder_count:>3}/{:<4}", round.copies.response_count()), scene.theme.quiet);
        page.row(Row::Peer(*peer), vec![Line::from(vec![Span::raw(format!("  {name}{padding}")), holders, status])]);
    }
    if let Some(excess) = round.copies.describe_excess_providers() {
        page.paragraph(&excess);
    }
}
