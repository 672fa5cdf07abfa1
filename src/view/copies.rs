//! The page of a key's copies: one line for each of the closest peers, with the results of all rounds.

use ratatui::text::{Line, Span};

use super::{Scene, columns::Columns, names, records, text, writer::PageWriter};
use crate::ui::Row;
use kadscope_engine::{
    command::typed,
    dht::{CopyKind, CopyMark, HeldCopy, Key, SignedValue, Timestamp, shown_in},
    state::{
        Peer, Query,
        copies::{CopyRounds, Round, RoundMarks},
    },
};

/// Rounds shown at most.
const MAX_DRAWN: usize = 30;
/// Columns of rank, name, result and remaining TTL.
const OTHERS: usize = 46;
/// A peer first seen this early may have been there long before.
const FIRST_MINUTE: Timestamp = Timestamp(60_000_000);
/// Characters of a key in a sentence.
const MAX_KEY: usize = 40;

/// Characters of a value.
const MAX_VALUE: usize = 200;

pub(super) fn write(to: &mut PageWriter, scene: &Scene, key: &Key, what: CopyKind) {
    let Some(rounds) = scene.state.copies.of(key, what) else {
        to.text(if scene.ui.is_replay() {
            "No check of this key up to this point of the recording."
        } else {
            "Looking up the peers closest to the key, then asking each of them for it."
        });
        if let Some(since) = under_way(scene, key, what) {
            to.text(&since);
        }
        return;
    };
    let last = &rounds.last;
    let said = scene.state.queries.get(last.query).and_then(Query::said);
    to.known_fact("last round", said.map(|said| format!("{} · {said}", text::clock(last.at))));
    if what == CopyKind::Value && last.copies.held() > 0 {
        to.known_fact("since then", scene.state.known_copies(key).expired(scene.now));
    }
    to.known_fact("new round", under_way(scene, key, what));
    history(to, rounds);
    if what == CopyKind::Provider {
        providers(to, scene, last);
    }
    let clock = scene.state.time_of_day(last.at);
    let best = last.copies.best_value(key, clock);
    if let Some(value) = best {
        let signed = SignedValue::of(key, value).map(|signed| signed.in_words(clock));
        to.fact("value", &signed.unwrap_or_else(|| shown_in(value, MAX_VALUE)));
    }
    to.blank();
    let columns = columns(scene, rounds, best, to.width);
    let room = u16::try_from(to.width).unwrap_or(u16::MAX).saturating_sub(1);
    let indented = |line: Line<'static>| std::iter::once(Span::raw(" ")).chain(line.spans).collect::<Line>();
    to.line(indented(columns.titles(room, scene.theme.quiet, |_, _| None)));
    for copy in last.copies.closest.iter().zip(1..) {
        to.row(Row::Peer(copy.0.peer), vec![indented(columns.line(room, &copy))]);
    }
    if rounds.marks.len() > 1 {
        to.text(if what == CopyKind::Provider {
            "rounds, latest at the right: ■ known  · none known  × no answer  blank: not among the closest"
        } else {
            "rounds, latest at the right: ■ has it  ≠ another value  · no value  × no answer  blank: not among the \
             closest"
        });
    }
    to.blank();
    if !scene.ui.is_web_page {
        to.row(Row::Query(last.query), vec![Line::raw("  Open the lookup that found these peers (Enter)")]);
    }
    if rounds.marks.len() == 1 && !scene.ui.is_replay() && !scene.ui.is_web_page {
        let providers = if what == CopyKind::Provider { "--providers " } else { "" };
        let key = text::cut(&typed(key), MAX_KEY).into_owned();
        to.text(&format!("`copies {providers}{key} --every 30s` repeats this check, `copies off` stops it."));
    }
}

/// Returns since when a round has been running, if one is.
fn under_way(scene: &Scene, key: &Key, what: CopyKind) -> Option<String> {
    let is_open = |query: &&Query| query.finished.is_none() || query.is_being_checked();
    let rounds = scene.state.queries.iter().filter(|query| query.kind == what.kind() && query.key == *key);
    let since = text::clock(rounds.filter(is_open).map(|query| query.started).min()?);
    Some(format!("running since {since}: waiting for peers that do not respond"))
}

/// Writes the number of rounds, and a chart of how many of the closest peers had the key in each.
fn history(to: &mut PageWriter, rounds: &CopyRounds) {
    let (Some(first), Some(last)) = (rounds.marks.front(), rounds.marks.back()) else { return };
    if rounds.marks.len() < 2 {
        return;
    }
    let words = format!("{} rounds, {}–{}", rounds.marks.len(), text::clock(first.at), text::clock(last.at));
    let from = rounds.marks.len().saturating_sub(MAX_DRAWN);
    let drawn = text::sparkline(rounds.marks.iter().skip(from).map(|round| Some(round.held as u64)));
    let held = format!("{} → {}/{}", rounds.marks[from].held, last.held, last.answering);
    to.fact("rounds", &format!("{drawn} {held} · {words}"));
}

/// Returns the columns of the closest peers, each with its rank.
fn columns<'a>(
    scene: &'a Scene<'a>,
    rounds: &'a CopyRounds,
    best: Option<&'a [u8]>,
    width: usize,
) -> Columns<'a, (&'a HeldCopy, usize)> {
    let theme = scene.theme;
    let drawn_rounds = match rounds.marks.len() {
        0 | 1 => 0,
        all => all.min(width.saturating_sub(OTHERS) / 2).clamp("rounds".len(), MAX_DRAWN),
    };
    let (has, left) = match rounds.what {
        CopyKind::Value => ("has it", "expires"),
        CopyKind::Provider => ("providers", ""),
    };
    let mark = move |copy: &HeldCopy| CopyMark::of(copy, best);
    Columns::<(&HeldCopy, usize)>::new()
        .text("rank", [4, 4], 0, |(_, rank), _| format!("#{rank}"))
        .text("peer", [17, 17], 1, |(copy, _), _| names::full(scene, &copy.peer))
        .text(has, [13, 13], 2, move |(copy, _), _| {
            Line::styled(mark(copy).word(rounds.what), drawn(scene, mark(copy)).style)
        })
        .text(left, [8, 8], 3, |(copy, _), _| match (&copy.value, copy.expires_in) {
            (None, _) => Line::default(),
            (Some(_), None) => Line::raw("unknown"),
            (Some(_), Some(left)) => Line::raw(records::clock(left)),
        })
        .text("rounds", [drawn_rounds; 2], 4, |(copy, _), width| {
            let shown = rounds.marks.iter().skip(rounds.marks.len().saturating_sub(width));
            let mark = |round: &RoundMarks| round.get(&copy.peer).map_or(Span::raw(" "), |mark| drawn(scene, mark));
            shown.map(mark).collect::<Line>()
        })
        .text("details", [1, usize::MAX], 5, move |(copy, _), _| {
            let is_other = mark(copy) == CopyMark::HasOther;
            let why = text::clean(&why(scene, rounds, copy, is_other)).into_owned();
            Line::styled(why, if is_other { theme.bad } else { theme.quiet })
        })
}

/// Returns the mark for what a peer had in a round.
fn drawn(scene: &Scene, mark: CopyMark) -> Span<'static> {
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
fn why(scene: &Scene, rounds: &CopyRounds, copy: &HeldCopy, is_other: bool) -> String {
    let round = &rounds.last;
    let truth = scene.state.queries.get(round.query).and_then(|query| query.truth.as_ref());
    match copy {
        HeldCopy { value: Some(value), .. } if is_other => SignedValue::of(&rounds.key, value)
            .map_or_else(|| shown_in(value, MAX_VALUE), |signed| signed.in_short(scene.state.time_of_day(round.at))),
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

fn providers(to: &mut PageWriter, scene: &Scene, round: &Round) {
    if round.copies.providers.is_empty() {
        return;
    }
    to.title("Providers found");
    for (peer, failure) in &round.copies.providers {
        let words = match failure {
            None => Span::styled("reached", scene.theme.good),
            Some(failure) => Span::styled(failure.to_string(), scene.theme.bad),
        };
        let knowing = round.copies.closest.iter().filter(|copy| copy.providers.contains(peer)).count();
        let name = names::full(scene, peer);
        let gap = " ".repeat(24_usize.saturating_sub(text::width(&name)));
        let known = Span::styled(format!("{knowing:>3}/{:<4}", round.copies.answering()), scene.theme.quiet);
        to.line(Line::from(vec![Span::raw(format!("  {name}{gap}")), known, words]));
    }
}
