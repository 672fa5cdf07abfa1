//! The sentences above a lookup's diagram. They give the result, and explain the lookup's current step or why it ended.

use ratatui::{style::Style, text::Span};

use super::{
    cause::{self, Cause},
    closest_responder,
    records::is_outdated,
    status::{self, Mark},
};
use crate::{
    ui::Script,
    view::{
        Scene,
        widgets::{
            names::{self, MAX_NAMED},
            query_status,
        },
    },
};
use kadscope_engine::{
    dht::{Kind, PeerId, SignedValue, describe_record_value},
    event::{RecordKind, verdict::OutcomeCode},
    format::{Message, escape, format_peer_count, inflect, pluralize, uppercase_first},
    state::{
        Lookup, Query,
        queries::{
            lookup::{LookupEnd, PeerStage, StepReason},
            providers::Presence,
            target::TargetStatus,
        },
    },
};

/// The sentences about a lookup.
pub(crate) struct Narration {
    /// What the query has achieved, as soon as that is known.
    pub(crate) result: Option<Span<'static>>,
    /// Why it goes on or has ended. A remark about something that is wrong has a style.
    pub(crate) remarks: Vec<Span<'static>>,
}

impl Narration {
    fn new(result: Option<Span<'static>>, remark: Option<Span<'static>>) -> Self {
        Self { result, remarks: Vec::from_iter(remark) }
    }
}

/// Returns the sentences about a lookup, most important first.
pub(crate) fn sentences(scene: &Scene, query: &Query, lookup: &Lookup) -> Vec<Span<'static>> {
    let Narration { result, remarks } = narrate(scene, query, lookup);
    result.into_iter().chain(remarks).collect()
}

pub(crate) fn narrate(scene: &Scene, query: &Query, lookup: &Lookup) -> Narration {
    let mut narration = result_and_reason(scene, query, lookup);
    if lookup.is_widened {
        narration.remarks.push(Span::raw("Requests were overdue, so the lookup was widened to more peers at once."));
    }
    narration
}

fn result_and_reason(scene: &Scene, query: &Query, lookup: &Lookup) -> Narration {
    let Scene { ui, theme, .. } = *scene;
    if let Some(guess) = scene.guess(query) {
        let ending = if !guess.is_incomplete() {
            "."
        } else if ui.is_presenting() {
            ". Press PageDown to skip."
        } else if ui.script().is_some_and(Script::is_guessing) {
            ". Press Esc to skip."
        } else {
            ". Press Esc to cancel."
        };
        return Narration::new(None, Some(Span::styled(guess.status_text(scene.demo) + ending, theme.strong)));
    }

    if scene.hides.holders {
        return Narration::new(None, Some(progress(scene, query, lookup)));
    }
    let has_failed = query.finished.is_some() && !query.is_successful();
    let is_unknown = query.verdict.as_ref().is_some_and(|verdict| verdict.code == OutcomeCode::Unseen);
    if is_unknown && !query.is_partly_observed() {
        let outcome = Span::styled(outcome_sentence(scene, query), theme.strong);
        return Narration::new(Some(outcome), Some(Span::raw("Its result is unknown.")));
    }
    let (headline, style) = if has_failed {
        (Some(outcome_sentence(scene, query)), if query.is_queued_locally() { theme.active } else { theme.bad })
    } else if query.is_found_only_locally() {
        (result(scene, query, lookup), theme.active)
    } else {
        (result(scene, query, lookup), Style::new())
    };
    let style = style.patch(theme.strong);
    let headline = headline.map(|headline| with_tense(scene, query, headline));

    let needs_cause = (has_failed || query.is_found_only_locally()) && !breaks_rule(scene, query);
    let cause = if needs_cause { cause::explain_failure(scene, query, lookup) } else { None };
    if let (Some(headline), Some(Cause { clause, detail })) = (&headline, cause) {
        let headline = format!("{}: {clause}.", headline.trim_end_matches('.'));
        return Narration::new(Some(Span::styled(headline, style)), detail.map(Span::raw));
    }

    // A slow lookup is not why a store has failed.
    let has_failed_to_store = has_failed && query.store_requests > 0;
    let explanation = match cause::explain_delay(scene, query, lookup) {
        Some(delay) if !has_failed_to_store && scene.state.paused.is_none() && !breaks_rule(scene, query) => {
            Span::styled(delay, theme.strong)
        }
        _ => progress(scene, query, lookup),
    };
    Narration::new(headline.map(|headline| Span::styled(headline, style)), Some(explanation))
}

/// Marks a headline as history if it no longer holds. One that says which demo nodes have stopped needs no mark for
/// them.
fn with_tense(scene: &Scene, query: &Query, mut headline: String) -> String {
    let mut stopped = named_peers(scene, query);
    let counts_stopped = query.is_successful() && !stopped.iter().any(|peer| query.is_attacker(peer));
    stopped.retain(|peer| counts_stopped && scene.is_stopped(peer));
    if !is_outdated(scene, query, &stopped) {
        return headline;
    }
    if let Some(initial) = headline.get_mut(..1) {
        initial.make_ascii_lowercase();
    }
    format!("Earlier: {headline}")
}

/// Returns the holders or live providers that the headline of a successful query lists or counts.
fn named_peers(scene: &Scene, query: &Query) -> Vec<PeerId> {
    match query.kind {
        Kind::Get => query.best_holders().iter().map(|peer| peer.unwrap_or(scene.state.session.peer)).collect(),
        Kind::Put | Kind::Republish | Kind::Replicate => query.stored_on().collect(),
        Kind::Providers => {
            let live = providers_as_seen(scene, query).into_iter().filter(|(presence, _)| presence.mark().is_none());
            live.map(|(_, peer)| peer).collect()
        }
        _ => Vec::new(),
    }
}

fn providers_as_seen(scene: &Scene, query: &Query) -> Vec<(Presence, PeerId)> {
    if query.finished.is_some() { query.final_providers.clone() } else { query.ranked_providers(scene.state) }
}

/// Returns the tour's caption for the current step of its first lookup.
pub(crate) fn tour_caption(scene: &Scene, query: &Query) -> String {
    let Some(lookup) = query.lookup() else { return String::new() };
    let next = query.next_recipients(scene.now);
    if next.is_empty() || query.store_requests > 0 || lookup.awaited_responses(scene.now) > 0 {
        return explain(scene, query, lookup);
    }

    let has_progressed = lookup.peers.values().next().is_some_and(|closest| next.contains(&closest.id));
    let caption = match lookup.steps.last {
        0 => "Start with the closest nodes that you know (▸). Ask them which nodes they know near the key.",
        _ if next.iter().all(|peer| lookup.has_response_from(peer)) => {
            "The closest nodes have all responded, and none of them knows a closer one. You have found them, so store the value there (▸)."
        }
        1 if has_progressed => {
            "They responded (●), and referred you to nodes that are closer to the key. Ask those next (▸)."
        }
        _ if has_progressed => "Those knew even closer nodes. Again, ask the closest that you have not asked yet (▸).",
        _ => "Nobody suggested a node that beats the closest so far. To be sure, ask the other close ones too (▸).",
    };
    caption.to_owned()
}

/// Returns the opening clause of the query's result as a sentence. Returns the whole result if this viewer attached too
/// late to observe it.
fn outcome_sentence(scene: &Scene, query: &Query) -> String {
    // The result of an unobserved query ends with what the inspected program received. Keep that part, because there
    // may be no notice that shows it.
    let is_shown_whole = query.finished_before_attach() || query.is_partly_observed();
    let Some(verdict) = query.verdict.as_ref().filter(|_| !is_shown_whole) else {
        return as_sentence(&query_status::outcome(scene, query));
    };

    let as_text = |part: Message| escape(&names::render(scene, &part)).into_owned();
    let opening = as_text(verdict.text.opening_clause());
    // Put "got" before a leading value, so that capitalizing the sentence does not alter the value.
    let starts_with_value = query.kind == Kind::Get && !query.values.is_empty() && !query.outcome.unseen;
    let result = if starts_with_value { format!("got “{opening}”") } else { opening };
    // Add the cause of a missed quorum or a refusal, because the opening clause alone would read like a success.
    match verdict.text.cause().filter(|_| matches!(verdict.code, OutcomeCode::QuorumMissed | OutcomeCode::Refused)) {
        Some(cause) => as_sentence(&format!("{result}, but {}", as_text(cause))),
        None => as_sentence(&result),
    }
}

/// Returns what a query has achieved, as soon as that is known.
fn result(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let is_finished = query.finished.is_some();
    let outcome = || outcome_sentence(scene, query);
    match query.kind {
        _ if is_finished && (query.finished_before_attach() || query.is_partly_observed()) => Some(outcome()),
        Kind::Get => found_value(scene, query),
        Kind::Providers if query.providers.is_empty() => is_finished.then(outcome),
        Kind::Providers => Some(found_providers(scene, query)),
        _ if !is_finished => None,
        Kind::Put | Kind::Republish | Kind::Replicate => Some(stored_value(scene, query, lookup)),
        Kind::Provide | Kind::Reprovide => {
            Some(format!("Announced to {}.", recipients_phrase(scene, query, lookup, query.acknowledgment_count())))
        }
        Kind::Closest if breaks_rule(scene, query) => None,
        Kind::Closest => Some(found_closest(scene, query, lookup)),
        Kind::Copies if scene.state.closest_with_this_holder(query).is_some() => {
            Some(outcome() + " This node is one of the closest, and has it.")
        }
        Kind::Copies | Kind::ProviderCopies | Kind::Bootstrap => Some(outcome()),
    }
}

/// Returns a short headline for a successful `get` or `put`, such as "Stored on 4 peers." The diagram names the peers.
pub(super) fn brief_result(scene: &Scene, query: &Query) -> Option<String> {
    let (value, holders) =
        plain_result(scene, query, u16::MAX.into()).filter(|_| query.is_successful() && !query.kind.is_provide())?;
    let action = value.map_or_else(|| "Stored".to_owned(), |value| format!("Found {value}"));
    let peer_count = holders.iter().filter(|holder| **holder != scene.state.session.peer).count();
    (peer_count > 0).then(|| with_tense(scene, query, format!("{action} on {}.", format_peer_count(peer_count))))
}

/// Returns the value that a `get` has found so far, and the nodes that had it. For a `put` or a `provide`, it returns
/// only the nodes.
///
/// Returns `None` if there is more to say, for example because the values conflict or a holder has stopped.
pub(crate) fn plain_result(scene: &Scene, query: &Query, value_width: usize) -> Option<(Option<String>, Vec<PeerId>)> {
    let has_failed = query.finished.is_some() && (!query.is_successful() || query.is_partial_success());
    if has_failed || query.is_partly_observed() || scene.hides.holders || breaks_rule(scene, query) {
        return None;
    }
    let mut holders = if query.kind == Kind::Provide { query.stored_on().collect() } else { named_peers(scene, query) };
    let is_intact = holders.iter().all(|peer| !query.is_attacker(peer) && !scene.is_stopped(peer));
    if holders.is_empty() || !is_intact {
        return None;
    }
    match (query.kind, &query.values[..]) {
        (Kind::Get, [found]) => Some((Some(quote_value(query, &found.value, value_width)), holders)),
        _ if query.finished.is_none() || query.region.is_some() => None,
        (Kind::Provide, _) => Some((None, holders)),
        (Kind::Put, _) => {
            holders.extend(scene.state.holds_own_copy(query).then_some(scene.state.session.peer));
            Some((None, holders))
        }
        _ => None,
    }
}

/// Returns a value in quotes, or the description of a signed record.
fn quote_value(query: &Query, value: &[u8], width: usize) -> String {
    match SignedValue::decode(&query.key, value) {
        Some(_) => describe_record_value(&query.key, value, query.wall_clock_start),
        None => query_status::quote_value(query, value, width),
    }
}

fn found_providers(scene: &Scene, query: &Query) -> String {
    let ranked = providers_as_seen(scene, query);
    let providers: Vec<PeerId> = ranked.iter().map(|(_, peer)| *peer).collect();
    let (live, gone) = providers.split_at(ranked.partition_point(|(presence, _)| presence.mark().is_none()));
    let stopped = describe_stopped(scene, live);
    if gone.is_empty() {
        return format!("Provided by {}.{stopped}", list_with_self(scene, live));
    }

    let left_count = ranked.iter().filter(|(presence, _)| *presence == Presence::Left).count();
    let fate = match left_count {
        0 => "did not respond",
        count if count == gone.len() => "left",
        _ => "left or did not respond",
    };
    let gone = names::in_sentence(scene, gone);
    if live.is_empty() {
        format!("Announced only by {gone}, which {fate}.")
    } else {
        format!("Provided by {}.{stopped} Also announced by {gone}, which {fate}.", list_with_self(scene, live))
    }
}

fn found_value(scene: &Scene, query: &Query) -> Option<String> {
    let (value, _) = query.best_value()?;
    let holders = named_peers(scene, query);

    let text = quote_value(query, value, u16::MAX.into());
    let conflict = if query.values.len() == 1 {
        ""
    } else if !query.differs_only_here() {
        " Other peers have a different value."
    } else if scene.state.records.find_value(&query.key).is_none_or(|own| own.changed_at > Some(query.started)) {
        " This node had a different value."
    } else {
        " This node has a different value."
    };
    if query.is_found_only_locally() {
        return Some(format!("Found {text} only on this node."));
    }
    let stopped = describe_stopped(scene, &holders);
    let remarks = stopped + conflict + &unqueried_publisher(scene, query, &holders);
    Some(format!("Found {text} on {}.{remarks}", list_with_self(scene, &holders)))
}

/// Returns a sentence such as "Its publisher, n3, also has a copy." if the demo node that published the value held a
/// copy but is not in `found_on`. The sentence has a leading blank, and is empty if it does not apply.
fn unqueried_publisher(scene: &Scene, query: &Query, found_on: &[PeerId]) -> String {
    let held_at_end = |peer: &PeerId| query.truth.as_ref().is_some_and(|truth| truth.holders.contains(peer));
    let publisher = scene.demo.publishers(&query.key).first().map(|index| scene.demo.nodes[*index].peer);
    let is_undisputed =
        scene.demo.dissenting_holders(RecordKind::Value, &query.key, None).is_empty() && query.values.len() == 1;
    match publisher.filter(|peer| is_undisputed && held_at_end(peer) && !found_on.contains(peer)) {
        Some(peer) => format!(" Its publisher, {}, also has a copy.", names::short(scene, &peer)),
        None => String::new(),
    }
}

fn stored_value(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    let stored = named_peers(scene, query);
    let attackers: Vec<Mark> = stored.iter().filter_map(|peer| status::attacker(scene, query, peer)).collect();
    let attacker = if attackers.contains(&Mark::Sybil) { "sybil" } else { "liar" };
    let recipients = recipients_phrase(scene, query, lookup, stored.len());

    let sentence = if attackers.is_empty() {
        let is_own_copy = query.kind != Kind::Replicate && scene.state.holds_own_copy(query);
        let own_copy = if is_own_copy { " and on this node" } else { "" };
        format!("Stored on {recipients}{own_copy}.{}", describe_stopped(scene, &stored))
    } else {
        format!("Acknowledged by {recipients}, but {}° discarded it.", pluralize(attackers.len(), attacker))
    };
    match query.region.map_or(0, |region| region.acknowledged) {
        0 => sentence,
        more => format!("{sentence} Another {more} in the region acknowledged it."),
    }
}

fn found_closest(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    if let Some((peer, status)) = query.target_peer.zip(query.target_status) {
        let name = names::short(scene, &peer);
        return match status {
            TargetStatus::Found => format!("Found {name}."),
            TargetStatus::Client => format!("Found {name}, which is a DHT client."),
            TargetStatus::Unresponsive if lookup.peer(&peer).is_some_and(|peer| peer.requested_at.is_none()) => {
                format!("{name} is known, but was not queried.")
            }
            TargetStatus::Unresponsive => format!("{name} is known, but did not respond."),
            TargetStatus::NotFound => format!("{name} was not found in any response."),
        };
    }
    let closest: Vec<PeerId> = lookup.closest_responders().map(|peer| peer.id).collect();
    match closest.len() {
        1 => format!("The closest peer is {}.", names::in_sentence(scene, &closest)),
        count @ 2..=MAX_NAMED => format!("The {count} closest peers are {}.", names::in_sentence(scene, &closest)),
        count => format!("Found the {count} closest peers."),
    }
}

/// Returns a sentence, with a leading blank, that says how many of `peers` have stopped. Returns an empty string if
/// none has stopped.
fn describe_stopped(scene: &Scene, peers: &[PeerId]) -> String {
    match peers.iter().filter(|peer| scene.is_stopped(peer)).count() {
        0 => String::new(),
        1 if peers.len() == 1 => " That peer has stopped.".to_owned(),
        1 => " One of those peers has stopped.".to_owned(),
        count if count == peers.len() => " All of those peers have stopped.".to_owned(),
        count => format!(" {count} of those peers have stopped."),
    }
}

/// Returns whether the lookup breaks a rule of Kademlia, in which case the peers that it found may not be the closest.
fn breaks_rule(scene: &Scene, query: &Query) -> bool {
    !scene.state.visible_violations(query).is_empty()
}

/// Returns a phrase for `count` peers that were sent the record.
fn recipients_phrase(scene: &Scene, query: &Query, lookup: &Lookup, count: usize) -> String {
    if breaks_rule(scene, query) {
        return format_peer_count(count);
    }
    match lookup.closest_responders().count() {
        total if total < count => format_peer_count(count),
        total if total == count && total < lookup.num_results => format_peer_count(count),
        total if total == count => final_peers(scene, lookup),
        _ => format!("{count} of {}", final_peers(scene, lookup)),
    }
}

fn list_with_self(scene: &Scene, nodes: &[PeerId]) -> String {
    names::with_this_node(scene, nodes, "this node")
}

/// Capitalizes a text and ends it with a period.
fn as_sentence(text: &str) -> String {
    let mut sentence = uppercase_first(text);
    if !sentence.ends_with(['.', '…']) {
        sentence.push('.');
    }
    sentence
}

/// Returns which rule the lookup breaks, or else why it continues or has ended.
pub(crate) fn progress(scene: &Scene, query: &Query, lookup: &Lookup) -> Span<'static> {
    let broken = scene.state.visible_violations(query);
    let Some(first) = broken.first() else {
        return match explain_surprise(scene, query, lookup) {
            Some(surprise) => Span::styled(surprise, scene.theme.active),
            None => Span::raw(explain(scene, query, lookup)),
        };
    };
    let opening = if broken.len() > 1 {
        "This lookup breaks several rules. For example, it"
    } else {
        "This lookup breaks a rule: it"
    };
    let violation = first.describe(|peer| names::short(scene, peer));
    Span::styled(as_sentence(&format!("{opening} {violation}")), scene.theme.bad)
}

/// Explains why peers have not done what the user expected, although the query has succeeded.
fn explain_surprise(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    if query.finished.is_none() || query.started_before_attach() || query.explain_purpose().is_some() {
        return None;
    }
    if is_left_out_as_provider(scene, query) {
        return Some(explain_own_provider_record(scene).to_owned());
    }
    cause::explain_refusals(scene, query, lookup)
}

fn explain(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    let Scene { state, now, .. } = *scene;
    if query.finished_before_attach() {
        return "The query ended before kadscope attached, so its requests are unknown.".to_owned();
    }
    if query.started_before_attach() {
        let moment = if state.session.is_demo() { "this node was selected" } else { "kadscope attached" };
        return format!("The query began before {moment}, so its first requests are unknown.");
    }

    if let Some(purpose) = query.explain_purpose()
        && query.finished.is_some()
    {
        return as_sentence(purpose);
    }
    if query.finished.is_some()
        && let Some(end) = lookup.end_reason
    {
        if lookup.peers.is_empty() && state.is_routing_table_unknown() {
            return "No initial peers and no requests were logged.".to_owned();
        }
        return explain_end(scene, query, lookup, end);
    }

    if query.store_requests > 0 {
        let recipients = recipients_phrase(scene, query, lookup, query.store_requests as usize);
        return if query.kind.is_provide() {
            format!("Announcing this node to {recipients}: {} sent so far.", query.acknowledgment_count())
        } else {
            format!("Sending the value to {recipients}: {} acknowledged so far.", query.acknowledgment_count())
        };
    }
    if state.session.disjoint_paths {
        let sentence = if state.paused.is_some() && lookup.steps.last == 0 {
            "The lookup follows several disjoint paths, so its next requests cannot be predicted."
        } else {
            "Each of the disjoint paths queries the closest peers in its own list."
        };
        return sentence.to_owned();
    }
    if state.paused.is_none() {
        return explain_running(scene, query, lookup);
    }

    let awaited = lookup.awaited_responses(now);
    if awaited > 0 {
        return format!("Waiting for {}…", pluralize(awaited, "response"));
    }
    let next = query.next_recipients(now);
    if scene.hides.next_step && !next.is_empty() {
        return "The candidates appear when you start to guess.".to_owned();
    }
    explain_next_step(scene, query, lookup, &next)
}

/// Returns whether this node has looked up a key that it provides, and has got only empty responses.
fn is_left_out_as_provider(scene: &Scene, query: &Query) -> bool {
    query.kind == Kind::Providers
        && query.providers.contains(&scene.state.session.peer)
        && query.responses > 0
        && query.lookup_peers().all(|peer| !peer.has_record)
}

fn explain_own_provider_record(scene: &Scene) -> &'static str {
    if !scene.demo.exists() {
        "Peers may leave out the provider that is asking, so ask from another node."
    } else if !scene.suggests_commands() {
        "Peers do not name you to yourself."
    } else {
        "Peers do not name you to yourself. To see their records, type `be far:1` and ask again."
    }
}

fn explain_end(scene: &Scene, query: &Query, lookup: &Lookup, end: LookupEnd) -> String {
    let unresponsive = lookup.unresponsive_closest();
    match end {
        _ if !lookup.left_behind.is_empty() => {
            format!("The lookup ended without waiting for {}.", pluralize(lookup.left_behind.len(), "peer"))
        }
        LookupEnd::TimedOut => "The lookup timed out.".to_owned(),
        LookupEnd::EndedEarly => explain_early_end(query).to_owned(),
        LookupEnd::NoPeersLeft if lookup.peers.is_empty() => "There was no peer to query.".to_owned(),
        LookupEnd::NoPeersLeft if query.kind == Kind::Put && query.stored_on().count() == lookup.peers.len() => {
            format!("With fewer than {} (k) peers, every record belongs on all of them.", lookup.num_results)
        }
        LookupEnd::NoPeersLeft => "The lookup ended because it had queried every known peer.".to_owned(),
        LookupEnd::ClosestResponded if unresponsive.iter().any(|peer| Some(*peer) != query.target_peer) => {
            format!("{} did not respond.", pluralize(unresponsive.len(), "close peer"))
        }
        LookupEnd::ClosestResponded if has_missed_closest_node(query, lookup) => {
            format!("The lookup ended when {} that it knew of had responded.", final_peers(scene, lookup))
        }
        LookupEnd::ClosestResponded => format!("The lookup ended when {} had responded.", final_peers(scene, lookup)),
    }
}

/// Returns whether the lookup never heard of the closest node, which only a demo network can tell.
fn has_missed_closest_node(query: &Query, lookup: &Lookup) -> bool {
    let closest = query.truth.as_ref().and_then(|truth| truth.closest.first());
    closest.is_some_and(|peer| lookup.peer(peer).is_none())
}

/// Explains why a lookup that did not time out has ended before the closest peers had responded.
fn explain_early_end(query: &Query) -> &'static str {
    let has_found_target =
        query.target_peer.zip(query.lookup()).is_some_and(|(peer, lookup)| lookup.peer(&peer).is_some());
    if query.outcome.unseen || query.has_gaps {
        "Some of the lookup's requests were not observed, so the diagram is incomplete."
    } else if !query.values.is_empty() || !query.providers.is_empty() || has_found_target {
        "The lookup had found what it was looking for, so it did not query the remaining candidates."
    } else if query.lookup_peers().any(|peer| matches!(peer.stage, PeerStage::Dialing | PeerStage::Requested)) {
        "The lookup gave up on the peers that had not responded."
    } else {
        "The program ended the lookup before it had queried all candidates."
    }
}

/// Returns a phrase for the closest peers that responded, such as "the 4 closest peers". It says "closest reachable" if
/// a closer peer did not respond.
fn final_peers(scene: &Scene, lookup: &Lookup) -> String {
    let farthest = lookup.closest_responders().last().map(|peer| peer.id);
    let mut closer = lookup.peers.values().take_while(|peer| Some(peer.id) != farthest);
    let qualifier = if closer.any(|peer| peer.stage != PeerStage::Responded) { "reachable " } else { "" };
    let peers: Vec<PeerId> = lookup.closest_responders().map(|peer| peer.id).collect();
    let list = if scene.names_closest {
        format!(" ({})", names::format_list(scene, &peers, usize::MAX))
    } else {
        String::new()
    };
    match peers.len() {
        1 => format!("the closest {qualifier}peer{list}"),
        count => format!("the {count} closest {qualifier}peers{list}"),
    }
}

/// Formats how many peers a lookup looks for. That is k, except in libp2p's bootstrap, which always looks for 20.
fn format_result_count(scene: &Scene, lookup: &Lookup) -> String {
    let symbol = if lookup.num_results == scene.state.session.k { " (k)" } else { "" };
    format!("{}{symbol}", lookup.num_results)
}

/// Explains how many requests a running lookup sends at once, and when it will end.
fn explain_running(scene: &Scene, query: &Query, lookup: &Lookup) -> String {
    let Lookup { num_results, alpha, .. } = *lookup;
    if lookup.peers.is_empty() {
        return "No peer has been queried yet. The routing table may be empty.".to_owned();
    }
    if lookup.is_widened {
        return format!("Querying the {num_results} closest peers that are not slow.");
    }
    if lookup.is_stalled() && num_results > alpha {
        let candidates = lookup.peers.values().filter(|peer| peer.stage != PeerStage::Failed).take(num_results);
        let responded = candidates.filter(|peer| peer.stage == PeerStage::Responded).count();
        return format!(
            "The {} closest peers no longer change, so the lookup now queries that many at once; {responded} of them \
             have responded.",
            format_result_count(scene, lookup)
        );
    }
    if query.kind == Kind::Get && query.best_value().is_some() {
        return format!(
            "The lookup continues until the {num_results} closest peers have responded, in case any of them has a \
             different value."
        );
    }
    format!(
        "Querying the closest known peers, {alpha} (α) at a time, until the {num_results} closest peers have responded."
    )
}

/// Explains which peers the next step of a paused lookup queries, and why.
fn explain_next_step(scene: &Scene, query: &Query, lookup: &Lookup, next: &[PeerId]) -> String {
    let closest_next = match next.len() {
        1 => "the closest one".to_owned(),
        count => format!("the {count} closest"),
    };
    match lookup.step_reason(scene.now) {
        StepReason::Start => {
            format!("The lookup starts with the peers in your routing table. It queries {closest_next}.")
        }
        StepReason::NoneResponded(count) => {
            format!(
                "{} failed to respond. Of the remaining peers, the lookup tries {closest_next}.",
                format_peer_count(count)
            )
        }
        StepReason::Finished(end) => {
            let reason = match end {
                LookupEnd::ClosestResponded => format!("{} responded", final_peers(scene, lookup)),
                LookupEnd::NoPeersLeft | LookupEnd::TimedOut | LookupEnd::EndedEarly => {
                    "no peer is left to query".to_owned()
                }
            };
            let sequel = match query.kind {
                kind if kind.is_provide() => " Next, you announce yourself to them.",
                kind if kind.stores() => " Next, you send them the value.",
                Kind::Bootstrap if query.lookups.len() == 1 => " Next, the bootstrap refreshes the distant buckets.",
                Kind::Bootstrap => " The bootstrap may start another lookup.",
                kind if kind.asks_each() => " Next, you request the record from each of them.",
                _ => " The next step ends the query.",
            };
            format!("The lookup is over: {reason}.{sequel}")
        }
        StepReason::CloserFound | StepReason::NoneCloser | StepReason::Stalled => {
            explain_referral(scene, lookup, next).unwrap_or_else(|| explain_final_checks(scene, lookup, next))
        }
    }
}

/// Says who referred the next peers, if they are closer to the key than any peer that has responded.
fn explain_referral(scene: &Scene, lookup: &Lookup, next: &[PeerId]) -> Option<String> {
    let best = closest_responder(lookup).map(|peer| peer.id);
    let closer = lookup.peers.values().take_while(|peer| Some(peer.id) != best).filter(|peer| next.contains(&peer.id));
    let closer: Vec<_> = closer.collect();
    let referrer = closer.first()?.referrer?;

    let is_referral = |peer: &PeerId| lookup.peer(peer).is_some_and(|peer| peer.referrer == Some(referrer));
    let referrals: Vec<PeerId> = next.iter().copied().filter(is_referral).collect();
    let closer_referrals: Vec<PeerId> = closer.iter().map(|peer| peer.id).filter(is_referral).collect();

    let verb = inflect(closer_referrals.len(), "is", "are");
    let comparison = if closer_referrals.len() == referrals.len() {
        format!("which {verb} closer to the key")
    } else {
        format!("of which {} {verb} the closest to the key so far", names::in_sentence(scene, &closer_referrals))
    };
    let symbol = if next.len() == lookup.alpha { " (α)" } else { "" };
    let queried = match next.len() {
        count if count > closer_referrals.len() => format!("the {count}{symbol} closest new peers"),
        1 => "it".to_owned(),
        _ => "them".to_owned(),
    };
    Some(format!(
        "{} referred you to {}, {comparison}. Next, you query {queried}.",
        names::short(scene, &referrer),
        names::in_sentence(scene, &referrals)
    ))
}

/// Explains why the lookup continues although it is not getting closer to the key.
fn explain_final_checks(scene: &Scene, lookup: &Lookup, next: &[PeerId]) -> String {
    let best = closest_responder(lookup).map_or_default(|peer| names::short(scene, &peer.id));
    let wanted = lookup.num_results;
    let width = format_result_count(scene, lookup);
    let queried = names::in_sentence(scene, next);
    if next.len() > lookup.alpha {
        format!(
            "The last {0} (α) responses added no peer to the {wanted} closest. libp2p now keeps up to {width} requests \
             running instead of {0}, also to farther peers. Next, you query {queried}.",
            lookup.alpha
        )
    } else {
        format!(
            "No live peer closer than {best} has turned up. The lookup ends only when the {wanted} closest peers have \
             all responded. Next, you query {queried}."
        )
    }
}
