//! The page of a key's copies: one line for each of the closest peers, with the results of all rounds.

use ratatui::text::{Line, Span};

use super::{Scene, canvas::to_u16, columns::Columns, names, records, text, writer::PageWriter};
use crate::ui::Row;
use kadscope_engine::{
    command::typed,
    dht::{CopyKind, CopyMark, HeldCopy, Key, SignedValue, Timestamp, shown_in},
    state::{
        Peer, Query,
        copies::{CopyRounds, Round, RoundMarks},
    },
};

const MAX_DRAWN_ROUNDS: usize = 30;
/// The combined width of the columns for rank, name, result and remaining TTL.
const FIXED_COLUMNS_WIDTH: usize = 46;
/// A peer that was first seen before this time may have been in the network long before the session started.
const FIRST_MINUTE: Timestamp = Timestamp(60_000_000);
/// The maximum width of a key within a sentence.
const MAX_KEY_WIDTH: usize = 40;
const MAX_VALUE_CHARS: usize = 200;

pub(super) fn write(page: &mut PageWriter, scene: &Scene, key: &Key, kind: CopyKind) {
    let Some(rounds) = scene.state.copies.of(key, kind) else {
        page.text(if scene.ui.is_replay() {
            "No check of this key up to this point of the recording."
        } else {
            "Looking up the peers closest to the key, then asking each of them for it."
        });
        if let Some(since) = format_running_round(scene, key, kind) {
            page.text(&since);
        }
        return;
    };

    let last = &rounds.last;
    let outcome = scene.state.queries.get(last.query).and_then(Query::said);
    page.known_fact("last round", outcome.map(|outcome| format!("{} · {outcome}", text::clock(last.at))));
    if kind == CopyKind::Value && last.copies.held() > 0 {
        page.known_fact("since then", scene.state.known_copies(key).expired(scene.now));
    }
    page.known_fact("new round", format_running_round(scene, key, kind));
    write_history(page, rounds);
    if kind == CopyKind::Provider {
        write_providers(page, scene, last);
    }

    let clock = scene.state.time_of_day(last.at);
    let best_value = last.copies.best_value(key, clock);
    if let Some(value) = best_value {
        let signed = SignedValue::of(key, value).map(|signed| signed.in_words(clock));
        page.fact("value", &signed.unwrap_or_else(|| shown_in(value, MAX_VALUE_CHARS)));
    }
    page.blank();

    let columns = peer_columns(scene, rounds, best_value, page.width);
    let table_width = to_u16(page.width).saturating_sub(1);
    let indented = |line: Line<'static>| std::iter::once(Span::raw(" ")).chain(line.spans).collect::<Line>();
    page.line(indented(columns.titles(table_width, scene.theme.quiet, |_, _| None)));
    for (copy, rank) in last.copies.closest.iter().zip(1..) {
        page.row(Row::Peer(copy.peer), vec![indented(columns.line(table_width, &(copy, rank)))]);
    }
    if rounds.marks.len() > 1 {
        page.text(if kind == CopyKind::Provider {
            "rounds, latest at the right: ■ known  · none known  × no answer  blank: not among the closest"
        } else {
            "rounds, latest at the right: ■ has it  ≠ another value  · no value  × no answer  blank: not among the \
             closest"
        });
    }
    page.blank();
    if !scene.ui.is_web_page {
        page.row(Row::Query(last.query), vec![Line::raw("  Open the lookup that found these peers (Enter)")]);
    }
    if rounds.marks.len() == 1 && !scene.ui.is_replay() && !scene.ui.is_web_page {
        let providers = if kind == CopyKind::Provider { "--providers " } else { "" };
        let key = text::cut(&typed(key), MAX_KEY_WIDTH).into_owned();
        page.text(&format!("`copies {providers}{key} --every 30s` repeats this check, `copies off` stops it."));
    }
}

/// Describes the round that is in progress, if there is one.
fn format_running_round(scene: &Scene, key: &Key, copy_kind: CopyKind) -> Option<String> {
    let is_open = |query: &&Query| query.finished.is_none() || query.is_being_checked();
    let rounds = scene.state.queries.iter().filter(|query| query.kind == copy_kind.kind() && query.key == *key);
    let since = text::clock(rounds.filter(is_open).map(|query| query.started).min()?);
    Some(format!("running since {since}: waiting for peers that do not respond"))
}

/// Writes the number of rounds, and a chart of how many of the closest peers had the key in each.
fn write_history(page: &mut PageWriter, rounds: &CopyRounds) {
    let Some(first) = rounds.marks.front() else { return };
    let Some(last) = rounds.marks.back() else { return };
    if rounds.marks.len() < 2 {
        return;
    }

    let period = format!("{} rounds, {}–{}", rounds.marks.len(), text::clock(first.at), text::clock(last.at));
    let first_drawn = rounds.marks.len().saturating_sub(MAX_DRAWN_ROUNDS);
    let chart = text::sparkline(rounds.marks.iter().skip(first_drawn).map(|round| Some(round.held as u64)));
    let trend = format!("{} → {}/{}", rounds.marks[first_drawn].held, last.held, last.answering);
    page.fact("rounds", &format!("{chart} {trend} · {period}"));
}

/// Returns the columns of the closest peers, each with its rank.
fn peer_columns<'a>(
    scene: &'a Scene<'a>,
    rounds: &'a CopyRounds,
    best_value: Option<&'a [u8]>,
    width: usize,
) -> Columns<'a, (&'a HeldCopy, usize)> {
    let theme = scene.theme;
    let rounds_width = match rounds.marks.len() {
        0 | 1 => 0,
        count => count.min(width.saturating_sub(FIXED_COLUMNS_WIDTH) / 2).clamp("rounds".len(), MAX_DRAWN_ROUNDS),
    };
    let (result_title, expiry_title) = match rounds.what {
        CopyKind::Value => ("has it", "expires"),
        CopyKind::Provider => ("providers", ""),
    };
    let mark = move |copy: &HeldCopy| CopyMark::of(copy, best_value);

    Columns::<(&HeldCopy, usize)>::new()
        .text("rank", [4, 4], 0, |(_, rank), _| format!("#{rank}"))
        .text("peer", [17, 17], 1, |(copy, _), _| names::full(scene, &copy.peer))
        .text(result_title, [13, 13], 2, move |(copy, _), _| {
            Line::styled(mark(copy).word(rounds.what), mark_span(scene, mark(copy)).style)
        })
        .text(expiry_title, [8, 8], 3, |(copy, _), _| match (&copy.value, copy.expires_in) {
            (None, _) => Line::default(),
            (Some(_), None) => Line::raw("unknown"),
            (Some(_), Some(remaining)) => Line::raw(records::clock(remaining)),
        })
        .text("rounds", [rounds_width; 2], 4, |(copy, _), width| {
            let shown = rounds.marks.iter().skip(rounds.marks.len().saturating_sub(width));
            let mark = |round: &RoundMarks| round.get(&copy.peer).map_or(Span::raw(" "), |mark| mark_span(scene, mark));
            shown.map(mark).collect::<Line>()
        })
        .text("details", [1, usize::MAX], 5, move |(copy, _), _| {
            let has_other_value = mark(copy) == CopyMark::HasOther;
            let details = text::clean(&format_details(scene, rounds, copy, has_other_value)).into_owned();
            Line::styled(details, if has_other_value { theme.bad } else { theme.quiet })
        })
}

/// Returns the mark for what a peer had in a round.
fn mark_span(scene: &Scene, mark: CopyMark) -> Span<'static> {
    let theme = scene.theme;
    match mark {
        CopyMark::HasOther => Span::styled("≠", theme.bad),
        CopyMark::Has => Span::styled("■", theme.mark),
        CopyMark::NoAnswer => Span::styled("×", theme.bad),
        CopyMark::HasNot => Span::styled("·", theme.quiet),
        CopyMark::GivenUp => Span::raw(" "),
    }
}

/// Returns the details of a result: a value that differs from most, the known providers, or why there is no value.
fn format_details(scene: &Scene, rounds: &CopyRounds, copy: &HeldCopy, has_other_value: bool) -> String {
    let round = &rounds.last;
    let truth = scene.state.queries.get(round.query).and_then(|query| query.truth.as_ref());
    match copy {
        HeldCopy { value: Some(value), .. } if has_other_value => SignedValue::of(&rounds.key, value).map_or_else(
            || shown_in(value, MAX_VALUE_CHARS),
            |signed| signed.in_short(scene.state.time_of_day(round.at)),
        ),
        HeldCopy { failure: Some(failure), .. } => failure.to_string(),
        HeldCopy { has: true, value: None, providers, .. } => names::several(scene, providers, 5),
        HeldCopy { has: true, .. } => String::new(),
        _ if truth.is_some_and(|truth| truth.later.contains(&copy.peer)) => {
            "started after the key was stored".to_owned()
        }
        _ => {
            let is_newcomer = |peer: &&Peer| peer.since > FIRST_MINUTE && scene.demo.number(&copy.peer).is_none();
            let known = scene.state.peers.get(&copy.peer).filter(is_newcomer);
            known.map_or_else(String::new, |peer| format!("first seen at {}", text::clock(peer.since)))
        }
    }
}

fn write_providers(page: &mut PageWriter, scene: &Scene, round: &Round) {
    if round.copies.providers.is_empty() {
        return;
    }
    page.title("Providers found");
    for (peer, failure) in &round.copies.providers {
        let status = match failure {
            None => Span::styled("reached", scene.theme.good),
            Some(failure) => Span::styled(failure.to_string(), scene.theme.bad),
        };
        let holder_count = round.copies.closest.iter().filter(|copy| copy.providers.contains(peer)).count();
        let name = names::full(scene, peer);
        let padding = " ".repeat(24_usize.saturating_sub(text::width(&name)));
        let holders = Span::styled(format!("{holder_count:>3}/{:<4}", round.copies.answering()), scene.theme.quiet);
        page.line(Line::from(vec![Span::raw(format!("  {name}{padding}")), holders, status]));
    }
}
