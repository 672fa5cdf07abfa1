//! The sentences above the picture of a lookup: what was found, and why the next step asks the nodes that it asks.

use ratatui::style::Style;

use super::mark::HopMark;
use crate::{
    ui::Script,
    view::{Scene, names, queries, script, text::first_sentence},
};
use kadscope_engine::{
    dht::{Kind, PeerId, SignedValue, times, value_in_words},
    state::{
        Lookup, Query,
        lookup::{Hop, HopEnd, Rule, Stage},
    },
};

/// Peers listed by name at most.
const NAMED: usize = 6;

/// Returns the sentences, the most important first.
pub(in crate::view) fn sentences(scene: &Scene, query: &Query, lookup: &Lookup) -> Vec<(String, Style)> {
    let theme = scene.theme;
    if let Some(guess) = scene.ui.guess().filter(|guess| guess.query == query.id) {
        let is_of_script = scene.ui.script.as_ref().is_some_and(Script::is_guessing);
        let end = match guess.is_open() {
            true if scene.ui.presents => ". PageDown makes the step.",
            true if is_of_script => ". Esc makes the step.",
            true => ". Esc goes back.",
            false => ".",
        };
        return vec![(guess.said(scene.demo) + end, theme.strong)];
    }
    let rule = match scene.state.broken_by(query) {
        [] => (rule(scene, query, lookup), Style::new()),
        [first, ..] => {
            let more =
                if query.broken.len() > 1 { "It breaks several rules. First, it " } else { "It breaks a rule: it " };
            (sentence(&(more.to_owned() + &first.text(|peer| names::short(scene, peer)))), theme.bad)
        }
    };
    match result(scene, query, lookup) {
        Some(result) if rule.0.is_empty() => vec![(result, theme.badge)],
        Some(result) => vec![(result, theme.badge), rule],
        None if query.verdict.as_ref().is_some_and(|verdict| !verdict.is_ok()) && query.finished.is_some() => {
            let outcome = queries::outcome(scene, query, true);
            let shown = if scene.ui.presents { first_sentence(&outcome) } else { &outcome };
            vec![(sentence(shown), theme.bad), rule]
        }
        None => vec![rule],
    }
}

/// Returns the result as soon as there is one.
fn result(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let is_over = query.finished.is_some();
    if is_over && !query.verdict.as_ref().is_some_and(|verdict| verdict.is_ok()) {
        return None;
    }
    if is_over && (query.is_past() || query.is_partly_seen()) {
        return Some(sentence(&queries::outcome(scene, query, true)));
    }
    match query.kind {
        Kind::Get => {
            let (value, _) = query.best_value()?;
            let (_, holders) = query.values.iter().find(|(known, _)| known == value)?;
            let named: Vec<PeerId> = holders.iter().map(|peer| peer.unwrap_or(scene.state.session.peer)).collect();
            let disagree = if query.values.len() > 1 { " Other nodes have another value." } else { "" };
            let words = value_in_words(&query.key, value, query.started_at);
            let words = if SignedValue::of(&query.key, value).is_some() { words } else { format!("“{words}”") };
            Some(format!("Found: {words}. {}{disagree}", who(scene, &named)))
        }
        Kind::Put | Kind::Republish | Kind::Replicate if is_over => Some(stored(scene, query, lookup)),
        Kind::Provide | Kind::Reprovide if is_over => {
            let know = if query.stored.len() == 1 { "knows" } else { "know" };
            Some(format!("{} {know} now that you have it.", closest(query.stored.len(), lookup)))
        }
        Kind::Providers => {
            let named: Vec<PeerId> = query.providers.iter().copied().collect();
            (!named.is_empty()).then(|| format!("Found. {}", who(scene, &named)))
        }
        Kind::Closest if is_over => Some(match query.peer.filter(|peer| lookup.hop(peer).is_some()) {
            Some(peer) => format!("Found {}.", names::short(scene, &peer)),
            None => match lookup.closest().map(|hop| hop.peer).collect::<Vec<_>>() {
                all if all.len() == 1 => format!("Found the closest node: {}.", listed(scene, &all)),
                all if all.len() <= NAMED => {
                    format!("Found the {} closest nodes: {}.", all.len(), listed(scene, &all))
                }
                all => format!("Found the {} closest nodes.", all.len()),
            },
        }),
        Kind::Copies | Kind::ProviderCopies | Kind::Bootstrap if is_over => {
            Some(sentence(&queries::outcome(scene, query, true)))
        }
        _ => None,
    }
}

/// Returns which nodes have the value that was stored.
fn stored(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    let lying: Vec<HopMark> = query.stored.iter().filter_map(|peer| HopMark::of_liar(scene, query, peer)).collect();
    let all = query.stored.len() - lying.len();
    let nodes = closest(if all == 0 { lying.len() } else { all }, lookup);
    let liars = if lying.contains(&HopMark::Sybil) { "sybils" } else { "liars" };
    let more = query.region.map(|region| region.acknowledged).filter(|more| *more > 0);
    let more = more.map(|more| format!(" {more} more in the region confirmed it."));
    let keeps = if query.kind == Kind::Replicate { "" } else { ", since you published it" };
    let said = match (lying.len(), all, stopped(scene, &query.stored)) {
        (1.., ..) if scene.ui.asks_for_number() => format!("{} confirmed it.", closest(query.stored.len(), lookup)),
        (1.., 0, _) => {
            let alone = if more.is_none() { " Only you keep it." } else { "" };
            format!("{nodes} confirmed it, but they are {liars} (▲).{alone}")
        }
        (1.., ..) => format!("Stored. {nodes} {} it. The {liars} (▲) keep nothing.", has(all)),
        (.., 0) => format!("Stored. {nodes} {} it, and you keep a copy{keeps}.", has(all)),
        (.., some) if some == all => format!("{nodes} had the value. All have stopped."),
        (.., some) => format!("{nodes} had the value. {some} {} stopped.", has(some)),
    };
    said + &more.unwrap_or_default()
}

fn has(count: usize) -> &'static str {
    if count == 1 { "has" } else { "have" }
}

/// Returns how many of these peers are demo nodes that have stopped.
fn stopped<'a>(scene: &Scene, peers: impl IntoIterator<Item = &'a PeerId>) -> usize {
    peers.into_iter().filter(|peer| scene.is_stopped(peer)).count()
}

/// Returns words with a capital letter and a period.
fn sentence(words: &str) -> String {
    let mut rest = words.chars();
    let first = rest.next().into_iter().flat_map(char::to_uppercase);
    let end = if words.ends_with(['.', '…']) { "" } else { "." };
    first.chain(rest).collect::<String>() + end
}

/// Returns that these peers have it, or had it if some have stopped.
fn who(scene: &Scene, peers: &[PeerId]) -> String {
    let me = scene.state.session.peer;
    let others: Vec<PeerId> = peers.iter().copied().filter(|peer| *peer != me).collect();
    let (have, verb) = if stopped(scene, peers) > 0 { ("had", "had") } else { ("have", has(others.len())) };
    match (others.len(), peers.contains(&me)) {
        (0, _) => format!("You {have} it yourself."),
        (_, true) => format!("You {have} it, and so {verb} {}.", listed(scene, &others)),
        (_, false) => format!("{} {verb} it.", listed(scene, &others)),
    }
}

/// Returns the names of a few peers as in a sentence, or their number.
fn listed(scene: &Scene, peers: &[PeerId]) -> String {
    let names: Vec<String> = peers.iter().map(|peer| names::short(scene, peer)).collect();
    match &names[..] {
        [name] => name.clone(),
        [names @ .., last] if names.len() < NAMED => format!("{} and {last}", names.join(", ")),
        all => times(all.len(), "node"),
    }
}

fn count(n: usize) -> String {
    if n == 1 { "one".to_owned() } else { n.to_string() }
}

/// Returns words for `n` of the closest nodes that were found.
fn closest(n: usize, lookup: &Lookup) -> String {
    match lookup.closest().count() {
        all if all < n => times(n, "node"),
        1 if n == 1 => "The closest node that you found".to_owned(),
        all if all == n => format!("The {n} closest nodes that you found"),
        all => format!("{n} of the {all} closest nodes that you found"),
    }
}

/// Returns which rule chose the next peers, or ended the lookup. Empty if the result says enough.
fn rule(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    if query.is_past() {
        return "It ended before this window opened, so its requests are not known.".to_owned();
    }
    if query.began_before_window() {
        return "It began before this window opened, so its earlier requests are not known.".to_owned();
    }
    if let Some(end) = lookup.end.filter(|_| query.finished.is_some()) {
        return match end {
            HopEnd::OutOfTime if query.outcome.timed_out => "The search ended because the time was up.".to_owned(),
            HopEnd::OutOfTime => "The search was ended early, with nodes left to ask.".to_owned(),
            HopEnd::ClosestAnswered if query.kind.stores() && query.verdict.as_ref().is_some_and(|it| it.is_ok()) => {
                String::new()
            }
            HopEnd::ClosestAnswered => format!("{}, so the search ended.", responded(lookup, end)),
            HopEnd::NoPeersLeft => "The search ended because no node was left to ask.".to_owned(),
        };
    }
    if query.stores > 0 {
        return storing(query);
    }
    if scene.state.session.disjoint_paths {
        return "It follows several paths (--disjoint-paths). So it is not known which nodes are next, or why."
            .to_owned();
    }
    let hides_next = !query.next_asks(scene.now).is_empty() && script::hides_next_step(scene);
    if query.kind == Kind::Get && query.best_value().is_some() && lookup.ends(scene.now).is_none() && !hides_next {
        let k = lookup.wanted;
        return format!("The search goes on until the {k} closest have answered: one may have a newer value.");
    }
    let is_paused = scene.state.paused.is_some();
    let open = if is_paused { lookup.awaited_at(scene.now) } else { lookup.waiting_at(scene.now) };
    if open > 0 {
        let sought = match query.kind {
            Kind::Get => "the value, or for closer nodes",
            Kind::Providers => "nodes that have it, or for closer ones",
            _ => "closer nodes",
        };
        return format!("You asked for {sought}, and wait for {}.", times(open, "answer"));
    }
    if hides_next {
        return String::new(); // the caption asks for them
    }
    next_step(scene, query, lookup)
}

/// Returns which nodes the next step asks, and why.
fn next_step(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    let next = query.next_asks(scene.now);
    let ask = match next.len() {
        1 => "Ask the closest".to_owned(),
        n => format!("Ask the {n} closest"),
    };
    let last = lookup.steps.last;
    let is_from_last = |peer: &PeerId| {
        let source = lookup.hop(peer).and_then(|hop| hop.source);
        source.and_then(|source| lookup.hop(&source)).is_some_and(|source| source.step == last)
    };
    let of_those = if next.iter().all(is_from_last) { "of those" } else { "that you have not asked" };
    let has_closer = lookup.hops.values().next().is_some_and(|hop| is_from_last(&hop.peer));
    match lookup.rule(scene.now) {
        Rule::Start => {
            let demo = scene.demo;
            let closest = demo.closest(&lookup.target, lookup.wanted, Some(&scene.state.session.peer));
            let lacks_one = closest.iter().any(|number| lookup.hop(&demo.nodes[*number].peer).is_none());
            let known = match lookup.wanted {
                _ if !lacks_one => String::new(), // or it is not known
                1 => "You know only some nodes, not the closest. ".to_owned(),
                k => format!("You know only some nodes, not the {k} closest. "),
            };
            let sought = match query.kind {
                Kind::Get => "for the value, or for closer nodes",
                Kind::Providers => "who has it, or for closer nodes",
                _ => "for closer ones",
            };
            format!("{known}{ask} that you know (▸) {sought}.")
        }
        Rule::CloserFound if has_closer && last == 1 => format!("They named closer nodes. {ask} {of_those}."),
        Rule::CloserFound if has_closer => format!("Closer again. {ask} {of_those}."),
        Rule::CloserFound | Rule::NoneCloser | Rule::Stalled => to_be_sure(scene, lookup, &next),
        Rule::NoneResponded(n) => format!("{} did not answer. {ask} of the others.", times(n, "node")),
        Rule::Over(end) => {
            let responded = responded(lookup, end);
            match query.kind {
                kind if kind.is_provide() => format!("{responded}. Tell them that you have it."),
                kind if kind.stores() => format!("{responded}. Send them the value."),
                Kind::Bootstrap => format!("{responded}. The next search begins, or it ends."),
                _ => format!("{responded}. The search is over."),
            }
        }
    }
}

/// Returns why nodes are asked although no closer one was named: some of the closest were not asked yet.
fn to_be_sure(scene: &Scene, lookup: &Lookup, next: &[PeerId]) -> String {
    let reachable = lookup.hops.values().filter(|hop| matches!(hop.stage, Stage::Answered | Stage::Heard));
    let left: Vec<PeerId> =
        reachable.take(lookup.wanted).filter(|hop| hop.stage == Stage::Heard).map(|hop| hop.peer).collect();
    let others = next.iter().filter(|peer| !left.contains(peer)).count();
    let (subject, is, them) = match &left[..] {
        [] => return format!("Nothing closer. Ask the next {}, to be sure.", count(next.len())),
        [one] => (names::short(scene, one), "is", "it"),
        few if few.len() < NAMED => (listed(scene, few), "are", "them"),
        many => (many.len().to_string(), "are", "them"),
    };
    let them = match next.len() {
        n if n >= left.len() => them.to_owned(),
        1 => "the closest of them".to_owned(),
        n => format!("the {n} closest of them"),
    };
    let and = if others > 0 { format!(" and the next {}", count(others)) } else { String::new() };
    let k = lookup.wanted;
    format!("Nothing closer. {subject} {is} among the {k} closest, but not asked yet. Ask {them}{and}, to be sure.")
}

/// Returns what was reached when the lookup was over.
fn responded(lookup: &Lookup, end: HopEnd) -> String {
    let closest: Vec<&Hop> = lookup.closest().collect();
    let last = closest.last().map(|hop| hop.peer);
    let closer = lookup.hops.values().take_while(|hop| Some(hop.peer) != last);
    let skipped = match closer.filter(|hop| hop.stage != Stage::Answered).count() {
        0 => String::new(),
        n => format!(", except {n} that did not"),
    };
    match (end, closest.len()) {
        (HopEnd::ClosestAnswered, 1) => format!("The closest that you found has answered{skipped}"),
        (HopEnd::ClosestAnswered, n) => format!("The {n} closest that you found have answered{skipped}"),
        (_, 0) if lookup.hops.is_empty() => "There is no node to ask".to_owned(),
        _ => "No node is left to ask".to_owned(),
    }
}

fn storing(query: &Query) -> String {
    let (sent, done) = (query.stores, query.stored.len());
    if query.kind.is_provide() {
        return format!("You tell the {sent} closest that you found that you have it: {done} done.");
    }
    format!("You sent the value to the {sent} closest that you found: {done} of {sent} acknowledged it.")
}
