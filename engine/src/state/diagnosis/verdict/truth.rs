//! Compares the result of a query with the ground truth of a demo network, or with a crawl.

use std::time::Duration;

use super::providers::{count_full_peers, count_nodes_knowing_only_local_provider};
use crate::{
    command::format_key,
    dht::{Kind, PeerId, REPLICATION_INTERVAL},
    format::{
        Message, format_exact_duration, format_long_duration, format_peer_count, inflect, pluralize, sanitize_input,
    },
    state::{
        Query, State,
        queries::{
            lookup::StoreStatus,
            score::{QueryScore, score_query},
        },
    },
};

/// The age of a crawl is mentioned if it exceeds this.
const STALE_CRAWL_AGE: Duration = Duration::from_mins(5);

/// Returns a sentence that compares the result with the truth, or `None` if the truth is unknown or adds nothing.
pub(super) fn compare_with_truth(query: &Query, state: &State) -> Option<Message> {
    if let Some(comparison) = compare_with_crawl(query) {
        return Some(comparison);
    }

    let score = score_query(query, state).filter(|score| score.closest_count > 0)?;
    let sentence = match query.kind {
        Kind::Get => Some(compare_get(query, state, &score)),
        Kind::Providers => compare_providers(query, &score.without_providers(query, &state.session.peer)),
        Kind::Copies | Kind::ProviderCopies | Kind::Closest if query.responses > 0 => Some(format!(
            "Ground truth: found {}{}",
            format_share_of_closest(&score, score.found),
            local_node_note(&score)
        )),
        kind if kind.stores() => compare_store(query, state, &score),
        _ => None,
    };
    let message = Message::from(sentence?);
    Some(if has_missed_nothing(query, state) { message.into_confirmation() } else { message })
}

/// Returns whether a `get` or `providers` has found every copy that a lookup should find.
fn has_missed_nothing(query: &Query, state: &State) -> bool {
    let (Some(truth), Some(lookup)) = (&query.truth, query.lookup()) else { return false };
    let local_peer = state.session.peer;
    match (query.kind, &query.values[..]) {
        (Kind::Get, [found]) if !query.is_found_only_locally() => {
            let found_on: Vec<PeerId> = found.holders.iter().map(|holder| holder.unwrap_or(local_peer)).collect();
            let missed: Vec<&PeerId> = truth.holders.iter().filter(|holder| !found_on.contains(holder)).collect();
            // One copy may lie off the lookup's way, because the publisher keeps its own.
            missed.len() <= 1
                && missed.iter().all(|holder| !truth.closest.contains(holder))
                && found_on.iter().all(|holder| truth.holders.contains(holder))
        }
        (Kind::Providers, _) if !query.providers.is_empty() && describe_stopped_providers(query).is_none() => {
            let mut others = truth.holders.iter().filter(|holder| **holder != local_peer).peekable();
            others.peek().is_some()
                && others.all(|holder| query.providers.contains(holder) || lookup.has_response_from(holder))
        }
        _ => false,
    }
}

fn compare_get(query: &Query, state: &State, score: &QueryScore) -> String {
    if !query.values.is_empty() {
        let is_only_copy = score.is_local_holder && score.holders == 0;
        let hint = if is_only_copy { republish_hint(query, state) } else { String::new() };
        let caveat = if query.values.len() > 1 { ", not all with this value" } else { "" };
        format!("Live copies: {}{caveat}{hint}", score.format_copies())
    } else if have_all_holders_stopped(query) {
        describe_lost_value(state)
    } else {
        describe_missed_holders(score, "holds it", "hold it")
    }
}

fn compare_providers(query: &Query, score: &QueryScore) -> Option<String> {
    if count_nodes_knowing_only_local_provider(query) > 0 {
        return None;
    }

    let text = if !query.providers.is_empty() {
        let holders = format!("Live provider records: {}", score.format_copies());
        match describe_stopped_providers(query) {
            Some(stopped) => format!("{stopped}. {holders}"),
            None => holders,
        }
    } else if have_all_holders_stopped(query) {
        "All nodes that held a provider record have stopped; run `provide` again".to_owned()
    } else {
        describe_missed_holders(score, "knows a provider", "know a provider")
    };
    Some(text)
}

fn compare_store(query: &Query, state: &State, score: &QueryScore) -> Option<String> {
    let is_provide = matches!(query.kind, Kind::Provide | Kind::Reprovide);
    if query.acknowledgment_count() == 0 || (is_provide && count_full_peers(query) == query.acknowledgment_count()) {
        return None;
    }
    // In this case, the sentence about the liars is more informative.
    if score.stored == 0 && describe_liars(query, state).is_some() {
        return None;
    }

    let action = store_action(query);
    let share = format_share_of_closest(score, score.stored);
    if score.is_local_among_closest && state.short_ids().is_some() {
        // An exercise would count this node, and so arrive at other holders.
        let k = score.closest_count;
        let rank = if k == 1 { "the closest".to_owned() } else { format!("among the {k} closest") };
        return Some(format!("{action} {share} (excluding this node, which is {rank} itself and keeps a copy)"));
    }
    Some(format!("{action} {share}{}", local_node_note(score)))
}

fn store_action(query: &Query) -> &'static str {
    if query.kind.is_provide() { "Announced to" } else { "Stored on" }
}

fn have_all_holders_stopped(query: &Query) -> bool {
    query.truth.as_ref().is_some_and(|truth| truth.is_lost)
}

/// Describes the liars among the peers that the result depends on. These are the recipients of a record, or the closest
/// peers of a lookup that found nothing.
///
/// The text starts with its own punctuation, because for a stored record it continues the previous sentence.
pub(super) fn describe_liars(query: &Query, state: &State) -> Option<String> {
    let truth = query.truth.as_ref()?;
    let lying = truth.lying.as_deref()?;
    let lookup = query.lookup()?;

    let relevant_peers: Vec<PeerId> = if query.kind.stores() {
        query.acknowledgers().collect()
    } else if query.values.is_empty() && query.providers.is_empty() {
        lookup.closest_responders().map(|peer| peer.id).collect()
    } else {
        return None;
    };
    let count_in = |group: &[PeerId]| relevant_peers.iter().filter(|peer| group.contains(peer)).count();
    let sybils = count_in(&lying.sybils);
    let liars = count_in(&lying.liars);
    let dishonest = sybils + liars;
    let total = relevant_peers.len();

    let predicate = match (sybils, liars) {
        (0, 0) => return None,
        (1, 0) => "is a sybil",
        (0, 1) => "is a liar",
        (_, 0) => "are sybils",
        (0, _) => "are liars",
        _ => "are sybils or liars",
    };

    if !query.kind.stores() {
        return Some(if total == 1 {
            format!(". The closest peer that responded {predicate}")
        } else if dishonest == total {
            format!(". The {dishonest} closest peers that responded {predicate}")
        } else {
            format!(". Of the {total} closest peers that responded, {dishonest} {predicate}")
        });
    }

    let may_be_stored_elsewhere = query.region.is_some_and(|region| region.acknowledged > 0)
        || query.lookup_peers().any(|peer| peer.store_status == Some(StoreStatus::Pending))
        || truth.holders.iter().any(|holder| *holder != state.session.peer);
    Some(if dishonest < total {
        format!(", but {dishonest} of them {predicate} and discarded the record")
    } else if dishonest == 1 {
        format!(", but that peer {predicate} and discarded the record")
    } else if may_be_stored_elsewhere {
        format!(", but all {dishonest} {predicate} and discarded the record")
    } else {
        format!(", but all {dishonest} {predicate}, so no other node holds the record")
    })
}

/// Describes the providers that were found but have stopped. Their records remain until they expire.
fn describe_stopped_providers(query: &Query) -> Option<String> {
    let truth = query.truth.as_ref()?;
    let stopped = query.providers.iter().filter(|provider| truth.stopped.contains(provider)).count();
    let total = query.providers.len() + query.dropped_providers;

    let text = match (stopped, total) {
        (0, _) => return None,
        (1, 1) => "This provider has stopped, but peers will keep returning it until its record expires".to_owned(),
        _ if stopped == total => {
            "All of these providers have stopped, but peers will keep returning them until their records expire"
                .to_owned()
        }
        _ => format!("{stopped} of these providers {} stopped", inflect(stopped, "has", "have")),
    };
    Some(text)
}

/// Describes a conflict between nodes that publish the same key. They either keep replacing each other's value, or one
/// has replaced the other's permanently. This is known only in a demo network.
pub(super) fn describe_competing_publishers(query: &Query) -> Option<String> {
    if !matches!(query.kind, Kind::Get | Kind::Put | Kind::Republish | Kind::Copies) {
        return None;
    }
    let truth = query.truth.as_ref()?;

    let label = |index: usize, name: &String| sanitize_input(truth.publisher_ids.get(index).unwrap_or(name));
    if matches!(query.kind, Kind::Get | Kind::Copies)
        && let Some((publisher, former)) = &truth.replaced
    {
        let publisher = label(0, publisher);
        let former = label(1, former);
        return Some(format!("{publisher} publishes this key and has overwritten the value from {former}"));
    }

    let publishers: Vec<String> = truth.publishers.iter().enumerate().map(|(index, name)| label(index, name)).collect();
    let (last, others) = publishers.split_last()?;
    let first = others.first()?;
    Some(format!(
        "{} and {last} publish this key and keep overwriting each other's value; to stop this, run `remove {}` on \
         {first}",
        others.join(", "),
        format_key(&query.key, query.ids)
    ))
}

/// Explains when other nodes will get a value that only this node holds. The text is empty unless this node is the
/// publisher.
fn republish_hint(query: &Query, state: &State) -> String {
    let is_publisher = state.records.find_value(&query.key).is_some_and(|record| record.is_own(&state.session.peer));
    if !is_publisher {
        return String::new();
    }
    let interval = format_exact_duration(state.session.republish);
    format!(". The value is republished every {interval}; run `put` to republish it now")
}

/// Explains that all holders of a value have stopped, and when other nodes would have received it.
fn describe_lost_value(state: &State) -> String {
    let republish_interval = state.session.republish;
    format!(
        "All nodes that held the value have stopped; run `put` again. New nodes receive a value only when its \
         publisher republishes it (every {}) or a holder replicates it (every {})",
        format_exact_duration(republish_interval),
        format_exact_duration(republish_interval.min(REPLICATION_INTERVAL))
    )
}

/// Describes how many of the closest peers known from a crawl responded, or stored the record.
fn compare_with_crawl(query: &Query) -> Option<Message> {
    let crawl = query.crawl_closest.as_ref()?;
    let lookup = query.lookup()?;
    if query.kind == Kind::Bootstrap || query.responses == 0 {
        return None;
    }

    let (action, count) = if query.kind.stores() {
        (store_action(query), crawl.closest.iter().filter(|peer| query.is_stored_on(peer)).count())
    } else {
        ("Found", crawl.closest.iter().filter(|peer| lookup.has_response_from(peer)).count())
    };
    let age = query.finished?.since(crawl.crawled_at);
    let age_note = if age > STALE_CRAWL_AGE {
        format!(", {} earlier", format_long_duration(age.as_secs()))
    } else {
        String::new()
    };
    let finding = format!("{action} {count} of the {} closest peers known from the crawl ", crawl.closest.len());
    let size = format!(" ({} reached{age_note})", format_peer_count(crawl.responder_count));
    Some(Message::from(finding) + Message::at_time(crawl.crawled_at) + size)
}

fn format_share_of_closest(score: &QueryScore, count: usize) -> String {
    let total = score.closest_count;
    let population = score.format_population();
    if count != total {
        format!("{count} of the {total} closest {population}")
    } else if total == 1 {
        format!("the closest {population}")
    } else {
        format!("the {total} closest {population}")
    }
}

fn local_node_note(score: &QueryScore) -> &'static str {
    if score.is_local_among_closest { " (excluding this node)" } else { "" }
}

/// Describes how many running nodes hold a record that was not found, and how close the lookup came. `singular` and
/// `plural` are the two forms of the predicate, such as "holds it" and "hold it".
fn describe_missed_holders(score: &QueryScore, singular: &str, plural: &str) -> String {
    if score.holders == 0 {
        return format!("No other running node {singular}");
    }
    let holders = pluralize(score.holders, "running node");
    let predicate = inflect(score.holders, singular, plural);
    format!("However, {holders} {predicate}; the lookup found {}", format_share_of_closest(score, score.found))
}
