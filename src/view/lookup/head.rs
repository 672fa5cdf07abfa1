//! The head of a lookup: what it is for, its state, the number of rounds, and the rule that ended it; also the bits of
//! its key.

use ratatui::{
    style::{Modifier, Style},
    text::{Line, Span},
};

use super::{picture::grouped, sentences, truth};
use crate::view::{
    Scene,
    line::{self, Part, part},
    names, queries,
    text::{self, equal_bits},
};
use kadscope_engine::{
    dht::{Cause, Position, times},
    state::{
        Lookup, Query,
        lookup::{HopEnd, LookupCounts},
    },
};

/// Lines of a result shown at most, and of the sentences before it.
const VERDICT: usize = 3;
const SENTENCES: u16 = 4;
/// Minimum width for complete sentences.
const ROOMY: usize = 90;
/// Bits of a position shown at most: enough for a network of 2^32 nodes.
const BITS: u16 = 32;

pub(super) fn lines(scene: &Scene, query: &Query, lookup: &Lookup, columns: u16) -> Vec<Line<'static>> {
    let width = usize::from(columns);
    let mut lines = vec![line::fit(title(scene, query), "  ", width)];
    lines.extend(sentences(scene, query, lookup, columns, SENTENCES));
    if query.verdict.as_ref().is_some_and(|verdict| verdict.is_ok()) {
        let verdict = text::wrap(&queries::outcome(scene, query, true), width);
        lines.extend(verdict.into_iter().take(VERDICT).map(Line::from));
    }
    lines.extend(truth::lines(scene, query, width));
    let counts = format!("{} · {}", counts(scene, query), rounds(scene, lookup));
    let spent = lookup.time_spent().filter(|_| lookup.rounds() > 0).map(|spent| spent.to_string());
    for words in [Some(counts), spent, stalls(lookup, width >= ROOMY)].into_iter().flatten() {
        lines.extend(text::lines(&words, width));
    }
    lines
}

/// Returns the state of a query, how long it has taken, and what it is for.
fn title(scene: &Scene, query: &Query) -> Vec<Part> {
    let (theme, is_over) = (scene.theme, query.finished.is_some());
    let (word, style) = standing(scene, query);
    let glyph = queries::glyph(theme, query);
    let state = vec![Span::styled(glyph.to_string(), glyph.style), Span::raw(" "), Span::styled(word, style)];
    let lasted = text::duration(query.lasted(scene.now));
    let mut parts = vec![
        Part { priority: 0, spans: state },
        part(2, format!("{} {lasted}", if is_over { "in" } else { "for" }), Style::new()),
        part(1, format!("{} {}", query.kind.word(), text::clean_key(&query.target(), 48)), theme.strong),
    ];
    parts.extend(queries::call(theme, query, 3));
    if !query.is_commanded() {
        let cause = match query.cause {
            Cause::Command(n) => format!("command {n}"),
            Cause::Automatic if query.kind.asks_each() => "repeated by `copies --every`".to_owned(),
            Cause::Automatic => "automatic: started by Kademlia".to_owned(),
        };
        parts.push(part(5, cause, theme.quiet));
    }
    if query.lookups.len() > 1 {
        let nth = query.lookups.len();
        let words = if is_over { format!("last of {nth} lookups") } else { format!("lookup {nth}") };
        parts.insert(3, part(3, words, theme.strong));
    }
    if query.needed > 1 {
        parts.push(part(4, format!("quorum {}", query.needed), Style::new()));
    }
    parts
}

/// Returns the word for a query's state.
fn standing(scene: &Scene, query: &Query) -> (&'static str, Style) {
    let theme = scene.theme;
    let stalled = query.lookup().is_some_and(Lookup::is_stalled) && query.stores == 0;
    match (&query.verdict, query.finished) {
        (Some(verdict), Some(_)) if !verdict.is_ok() => ("failed", theme.bad),
        (_, Some(_)) => ("done", theme.good),
        (_, None) if scene.state.paused.is_some() => ("paused", theme.badge),
        (_, None) if stalled => ("stalled", theme.mark),
        (_, None) => ("running", theme.mark),
    }
}

/// Returns the results of the requests, those of the lookup and those to store apart.
fn counts(scene: &Scene, query: &Query) -> String {
    let LookupCounts { asked, answered, failed, clients, silent, open, late } = query.counts(scene.now);
    let unfinished = match query.lookup().and_then(|lookup| lookup.end) {
        Some(HopEnd::ClosestAnswered) => "not needed",
        None if query.stores > 0 => "not needed",
        Some(HopEnd::NoPeersLeft | HopEnd::OutOfTime) => "abandoned",
        None => "open",
    };
    let some = |n: u32, state: &str| if n > 0 { format!(", {n} {state}") } else { String::new() };
    let late = if late > 0 { format!(" ({late} answered late)") } else { String::new() };
    let acknowledged = queries::acknowledged(query).map(|words| format!(" · {words}")).unwrap_or_default();
    format!(
        "lookup: {asked} asked, {answered} answered{}{}{}{}{late}{acknowledged}",
        some(failed, "failed"),
        some(clients, "not serving this DHT"),
        some(silent, "unanswered"),
        some(open, unfinished),
    )
}

/// Returns the number of rounds, and why they are fewer than the logarithm of the network's size.
fn rounds(scene: &Scene, lookup: &Lookup) -> String {
    let rounds = format!("rounds {}", lookup.rounds());
    let nodes = scene.state.session.nodes.max(scene.demo.nodes.len());
    let bits = u32::try_from(nodes).map_or(0.0, f64::from).log2();
    if lookup.ended.is_none() || !(1.0..bits).contains(&lookup.rounds().into()) || scene.state.session.k == 1 {
        return rounds;
    }
    format!("{rounds}, not log2({nodes}) = {bits:.1}: with several peers per bucket, one step gains several bits")
}

fn stalls(lookup: &Lookup, roomy: bool) -> Option<String> {
    let first = lookup.stalls.first()?;
    let at = text::duration(first.since(lookup.started));
    let (row, most) = (times(lookup.alpha, "response"), lookup.wanted.max(lookup.alpha));
    if !roomy {
        return Some(format!("stalled at {at}: no closer peer in {row}; up to {most} requests at once"));
    }
    let again = match lookup.stalls.len() - 1 {
        0 => String::new(),
        1 => " and once more later".to_owned(),
        n => format!(" and {n} more times"),
    };
    let in_a_row = if lookup.alpha == 1 { "" } else { " in a row" };
    Some(format!("stalled at {at}{again}: no closer peer in {row}{in_a_row}, so up to {most} requests run at once"))
}

/// Returns the key bit by bit, and how many of its leading bits the closest peer and this node have too.
pub(super) fn bits(scene: &Scene, lookup: &Lookup, width: usize) -> Vec<Line<'static>> {
    let theme = scene.theme;
    let best = lookup.closest().next().map(|hop| hop.peer);
    let mut rows = vec![("key".to_owned(), lookup.target)];
    rows.extend(best.map(|peer| (names::short(scene, &peer), Position::of_peer(&peer))));
    rows.push(("@".to_owned(), scene.state.position));
    let names = rows.iter().map(|(name, _)| text::width(name)).max().unwrap_or(0);
    let shown = u16::try_from(width.saturating_sub(names + 12) * 4 / 5).unwrap_or(BITS).min(BITS) / 4 * 4;
    let hex = kadscope_engine::dht::hex(lookup.target.bytes());
    let hex = Span::styled(format!("  key hash: {}…", &hex[..18]), theme.quiet);
    let title = Span::styled("Equal bits", theme.strong);
    let title = if width >= title.width() + hex.width() { Line::from(vec![title, hex]) } else { Line::from(title) };
    let mut lines = vec![title];
    for (nth, (name, position)) in rows.into_iter().enumerate() {
        let shared = position.common_prefix(&lookup.target);
        let mut spans = vec![Span::raw(format!("{name:names$}  "))];
        if shown >= 8 {
            spans.extend(binary(scene, &position, shared, shown));
            spans.push(Span::raw(" "));
        }
        if nth > 0 {
            spans.push(Span::styled(equal_bits(shared), if shared > 0 { theme.strong } else { theme.quiet }));
        }
        lines.push(Line::from(spans));
    }
    lines
}

/// Returns the first bits in groups of four, with the shared ones underlined.
fn binary(scene: &Scene, position: &Position, shared: u16, shown: u16) -> Vec<Span<'static>> {
    let together = scene.theme.strong.add_modifier(Modifier::UNDERLINED);
    let mut same = grouped(position, shown);
    let other = same.split_off(grouped(position, shared.min(shown)).len());
    vec![Span::styled(same, together), Span::styled(other, scene.theme.quiet)]
}
