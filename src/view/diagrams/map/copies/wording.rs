//! Puts the copies of a record into words: the sentences above the map, and the label of its bracket.

use super::{Copies, has_recovered};
use crate::view::{
    diagrams::map::{mark::Mark, tree::Bracket},
    widgets::{names, page_writer::Answer, text},
};
use kadscope_engine::{
    dht::{Kind, PeerId},
    event::RecordKind,
    format::{inflect, pluralize, uppercase_first},
    state::{
        Query,
        records::holders::{Evidence, Holding, Provision},
    },
};

const MAX_ADVICE_WIDTH: usize = 60;

/// The word that sets the k closest nodes apart from even closer ones that do not count, as in "4 closest running".
#[derive(Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
enum Qualifier {
    Known,
    Honest,
    Reachable,
    Running,
    /// This node would be among the closest, but is excluded because it is the sender of the record.
    Other,
}

fn format_closest(qualifier: Option<Qualifier>) -> String {
    qualifier.map_or_else(|| "closest".to_owned(), |qualifier| format!("closest {qualifier}"))
}

impl Copies<'_> {
    /// Returns the word that qualifies "closest", if one is needed. `closer_faults` has the fault of each demo node
    /// that is close enough to be among the k closest, but is excluded as faulty.
    fn qualifier(&self, closer_faults: &[Mark]) -> Option<Qualifier> {
        if !self.scene.knows_all_nodes() {
            Some(Qualifier::Known)
        } else if closer_faults.iter().any(|fault| matches!(fault, Mark::Sybil | Mark::Liar)) {
            Some(Qualifier::Honest)
        } else if closer_faults.contains(&Mark::Unreachable) {
            Some(Qualifier::Reachable)
        } else if closer_faults.iter().any(|fault| matches!(fault, Mark::Stopped | Mark::Silent)) {
            Some(Qualifier::Running)
        } else {
            self.is_this_node_skipped().then_some(Qualifier::Other)
        }
    }

    /// Returns whether this node would be one of the closest, if it did not leave itself out as the sender.
    fn is_this_node_skipped(&self) -> bool {
        let state = self.scene.state;
        let is_farther = |peer: &PeerId| {
            state.peers.position(peer).distance(&self.target.position) > state.position.distance(&self.target.position)
        };
        !self.closest.contains(&state.session.peer) && self.closest.last().is_some_and(is_farther)
    }

    fn bracket_subject(&self, qualifier: Option<Qualifier>) -> String {
        let total = self.closest.len();
        match qualifier {
            Some(Qualifier::Other) => format!("{total} closest besides you"),
            _ if self.is_this_node_skipped() => format!("{total} {} peers", format_closest(qualifier)),
            _ => format!("{total} {}", format_closest(qualifier)),
        }
    }

    /// Returns the bracket for a tree whose leaves say who has the record, and whose heading says "known".
    pub(in crate::view::diagrams::map) fn bare_bracket(&self, closer_faults: &[Mark]) -> Bracket {
        let qualifier = self.qualifier(closer_faults).filter(|qualifier| *qualifier != Qualifier::Known);
        Bracket { subject: self.bracket_subject(qualifier), labels: Vec::new(), ..self.bracket(closer_faults) }
    }

    pub(in crate::view::diagrams::map) fn bracket(&self, closer_faults: &[Mark]) -> Bracket {
        let total = self.closest.len();
        let held = self.count_closest(|peer| self.has_copy(peer));
        let qualifier = self.qualifier(closer_faults);
        let subject = self.bracket_subject(qualifier);
        let unchecked = self.count_closest(|peer| !self.is_checked(peer));
        if held == 0 && (!self.is_expected() || unchecked > 0) {
            return Bracket { subject, labels: Vec::new(), is_warning: false };
        }

        let share = match held {
            0 => "none".to_owned(),
            2.. if held == total => "all".to_owned(),
            _ => held.to_string(),
        };
        let is_current = self.evidence.is_current();
        let labels = if self.evidence == Evidence::Sent {
            vec![format!("{subject}: sent to {share}")]
        } else if self.target.kind == RecordKind::Provider {
            let verb = if is_current { inflect(held, "points", "point") } else { "pointed" };
            let pointee = names::pointee(self.scene, self.providers.only());
            let mut labels = vec![format!("{subject}: {share} {verb} to {pointee}")];
            if qualifier.is_none() {
                labels.push(format!("{held} of {total} {verb} to {pointee}"));
            }
            labels
        } else {
            let verb = if is_current { inflect(held, "has", "have") } else { "had" };
            vec![format!("{subject}: {share} {verb} it")]
        };
        Bracket { subject, labels, is_warning: self.is_expected() && held + unchecked < total }
    }

    /// Returns the text above the map: a headline that says where the record is, and remarks such as "n7 joined later."
    /// `name` is the quoted key.
    pub(in crate::view::diagrams::map) fn answer(&self, name: &str, closer_faults: &[Mark]) -> Answer {
        let headline = match self.describe_providers(name) {
            Some(providers) => format!("{providers} {}", self.describe_pointers(closer_faults)),
            None if self.is_unread => self.describe_unread(name),
            None => self.describe_holders(name, closer_faults),
        };
        Answer::new(headline, self.remarks(closer_faults).join(" "))
    }

    /// Says who provides the key, or else who used to. Returns `None` if no provider is known.
    pub(super) fn describe_providers(&self, name: &str) -> Option<String> {
        let provisions = [Provision::Active, Provision::Gone, Provision::Withdrawn];
        let provision = provisions.into_iter().find(|provision| self.providers.with(*provision).next().is_some())?;
        let providers: Vec<PeerId> = self.providers.with(provision).collect();
        let subject = names::with_this_node(self.scene, &providers, "You");
        let is_only_you = providers == [self.scene.state.session.peer];
        let verb = if is_only_you { "provide" } else { inflect(providers.len(), "provides", "provide") };
        Some(match provision {
            Provision::Active => format!("{subject} {verb} {name}."),
            Provision::Gone => {
                format!("{subject} announced {name}, but {} gone.", inflect(providers.len(), "is", "are"))
            }
            Provision::Withdrawn => format!("{subject} no longer {verb} {name}."),
        })
    }

    /// Returns the age of the sightings after a blank, or nothing if their ages differ.
    fn when_seen(&self) -> String {
        self.evidence.format_ago(self.scene.now).map_or_default(|ago| format!(" {ago}"))
    }

    /// Returns the nodes that hold a provider record without being a provider.
    fn pointers(&self) -> impl Iterator<Item = &PeerId> {
        self.holders().filter(|peer| !self.providers.is_active(peer))
    }

    /// Says which nodes point to the providers that the previous sentence has named.
    fn describe_pointers(&self, closer_faults: &[Mark]) -> String {
        let local_peer = self.scene.state.session.peer;
        let pointee = match self.providers.only() {
            Some(provider) if provider != local_peer => "it".to_owned(),
            provider => names::pointee(self.scene, provider),
        };
        let pointers: Vec<PeerId> = self.pointers().copied().collect();
        let is_provided = self.providers.with(Provision::Active).next().is_some();
        match (self.evidence, &pointers[..]) {
            (Evidence::Sent, _) => {
                format!("Your announcement was sent to {}.", self.describe_closest_holders(closer_faults))
            }
            (_, []) if self.is_storing => "The announcement has not reached another node yet.".to_owned(),
            (_, []) => format!("No other node is known to point to {pointee}."),
            (_, [only]) if *only == local_peer => format!("This node points to {pointee}."),
            _ if is_provided && self.spans_all_peers() => self.describe_pointer_count(pointers.len()),
            _ => self.describe_close_pointers(&pointee, closer_faults),
        }
    }

    /// Returns whether every known peer is among the closest or gone, so that the word "closest" says nothing.
    fn spans_all_peers(&self) -> bool {
        let state = self.scene.state;
        let mut servers = state.peers.iter().filter(|peer| peer.can_store());
        let is_known = |peer: &PeerId| *peer == state.session.peer || state.peers.get(peer).is_some();
        !self.scene.knows_all_nodes()
            && state.crawls.latest.is_none()
            && self.closest.iter().all(is_known)
            && state.peers.iter().all(|peer| peer.is_server != Some(false))
            && servers.all(|peer| self.closest.contains(&peer.id))
    }

    /// Returns a sentence such as "3 other nodes know that."
    fn describe_pointer_count(&self, count: usize) -> String {
        let nodes = pluralize(count, "other node");
        match self.evidence {
            Evidence::Seen(oldest, _) if text::format_age(oldest, self.scene.now).is_some() => {
                format!("{nodes} knew that{}.", self.when_seen())
            }
            _ => format!("{nodes} {} that.", inflect(count, "knows", "know")),
        }
    }

    /// Returns a phrase such as "2 of the 4 known peers". Like the tree's heading, it leaves out those that are gone.
    fn describe_known_holders(&self) -> String {
        let held = self.holders().count() - usize::from(self.has_own_copy());
        let is_short =
            self.is_expected() && self.closest.iter().any(|peer| self.is_checked(peer) && !self.has_copy(peer));
        match self.scene.state.peers.iter().filter(|peer| !Mark::has_left_or_is_unreachable(peer)).count().max(held) {
            1 => "the only known peer".to_owned(),
            2 if held == 2 => "both known peers".to_owned(),
            total if held == total => format!("all {total} known peers"),
            total if is_short => format!("only {held} of the {total} known peers"),
            total => format!("{held} of the {total} known peers"),
        }
    }

    /// Returns a sentence such as "Its 4 closest nodes point to it, as does 1 other."
    fn describe_close_pointers(&self, pointee: &str, closer_faults: &[Mark]) -> String {
        let held = self.count_closest(|peer| self.has_copy(peer));
        let closest = if held > 1 && held == self.closest.len() && self.scene.knows_all_nodes() {
            format!("Its {held} {} nodes", format_closest(self.qualifier(closer_faults)))
        } else {
            let comma = if self.includes_this_real_node() && self.has_own_copy() { "," } else { "" };
            uppercase_first(&self.describe_closest_holders(closer_faults)) + comma
        };
        let predicate = match self.evidence {
            Evidence::Seen(..) => format!("pointed to {pointee}{}", self.when_seen()),
            _ => format!("{} to {pointee}", inflect(held, "points", "point")),
        };

        let farther: Vec<&PeerId> = self.pointers().filter(|peer| !self.closest.contains(peer)).collect();
        let others = if farther == [&self.scene.state.session.peer] {
            "this node".to_owned()
        } else {
            pluralize(farther.len(), "other")
        };
        let verb = inflect(farther.len(), "does", "do");
        let ending = match self.describe_obstacle(closer_faults) {
            Some(obstacle) => obstacle,
            None if farther.is_empty() => String::new(),
            None if held == 0 => format!(", but {others} {verb}"),
            None => format!(", as {verb} {others}"),
        };
        format!("{closest} {predicate}{ending}.")
    }

    /// Returns a clause about a partition or sybils that keep lookups from the holders. It starts with a comma.
    fn describe_obstacle(&self, closer_faults: &[Mark]) -> Option<String> {
        // A provider's own record counts only if the provider is among the k closest nodes.
        let counted = self.holders().filter(|peer| self.closest.contains(peer) || !self.providers.is_active(peer));
        let cut_off = counted.filter(|peer| self.is_cut_off(peer)).count();
        let sybils = closer_faults.iter().filter(|fault| **fault == Mark::Sybil).count();
        if cut_off > 0 {
            Some(format!(", but {cut_off} {} cut off", inflect(cut_off, "copy is", "copies are")))
        } else if sybils > 0 {
            Some(format!(", but {sybils} {} closer", inflect(sybils, "sybil is", "sybils are")))
        } else {
            None
        }
    }

    /// Says that peers have a value of which this node knows only the version.
    fn describe_unread(&self, name: &str) -> String {
        let holders: Vec<PeerId> = self.holders().copied().collect();
        let value = if self.has_earlier_value { "A newer value" } else { "A value" };
        let place = match (&holders[..], self.evidence) {
            ([], _) => "was on a peer that is gone or has dropped it".to_owned(),
            (_, Evidence::Watched) => format!("is on {}", names::in_sentence(self.scene, &holders)),
            _ => format!("was seen{} on {}", self.when_seen(), names::in_sentence(self.scene, &holders)),
        };
        let command = format!("; get {} reads it", self.scene.state.key_argument(RecordKind::Value, &self.target.key));
        let advice = if holders.is_empty() { String::new() } else { self.scene.command_hint(command) };
        format!("{value} of {name} {place}{}.", text::escape_truncated(&advice, MAX_ADVICE_WIDTH))
    }

    fn describe_holders(&self, name: &str, closer_faults: &[Mark]) -> String {
        let subject = match self.target.kind {
            RecordKind::Value if self.scene.demo.is_update_lost(&self.target.key) => format!("An old value of {name}"),
            RecordKind::Value if self.evidence == Evidence::Complete && self.other_value_count() > 0 => {
                format!("The latest value of {name}")
            }
            RecordKind::Value => uppercase_first(name),
            RecordKind::Provider => format!("A provider record of {name}"),
        };
        let other_count = self.holders().count() - usize::from(self.has_own_copy());
        match self.evidence {
            _ if self.scene.hides.holders => format!("The copies of {name} are hidden until you answer."),
            _ if other_count > 0 => self.describe_spread(&subject, closer_faults),
            _ if self.is_storing => format!("{subject} has not reached another node yet."),
            Evidence::Complete if self.scene.demo.guests.servers().next().is_some() => {
                format!("{subject} is on no other demo node.")
            }
            Evidence::Complete if self.has_own_copy() => format!("{subject} is only on this node."),
            Evidence::Complete if self.is_lost() => format!("{subject} is lost: every node that held it has stopped."),
            Evidence::Complete => format!("{subject} is not stored on any demo node."),
            _ if self.has_own_copy() => format!("{subject} is on this node. No peer is known to have a copy now."),
            _ => format!("{subject} is not known to be stored anywhere."),
        }
    }

    fn remarks(&self, closer_faults: &[Mark]) -> Vec<String> {
        let mut remarks: Vec<String> = self.describe_other_values().into_iter().collect();
        remarks.extend(self.explain_crawl());
        remarks.extend(self.describe_newcomers());
        remarks.extend(describe_faults(closer_faults));
        if self.target.kind == RecordKind::Value && !self.scene.hides.holders && !self.is_storing {
            remarks.extend(self.describe_unchecked());
        }
        remarks
    }

    /// Says that a crawl has not looked for the record, if no peer is known to have it.
    fn explain_crawl(&self) -> Option<String> {
        let state = self.scene.state;
        let is_unseen = !self.is_unread && !self.is_storing && self.holders().all(|peer| *peer == state.session.peer);
        let records = if self.target.kind == RecordKind::Value { "values" } else { "providers" };
        let advice = self.scene.command_hint("; `ask PEER KEY` does");
        (is_unseen && state.crawls.latest.is_some() && !self.scene.knows_all_nodes())
            .then(|| format!("A crawl does not ask for {records}{advice}."))
    }

    /// Says why nothing is known about some of the closest peers.
    fn describe_unchecked(&self) -> Vec<String> {
        let query = self.query.filter(|query| query.finished.is_some() && query.kind != Kind::Closest);
        let lookup = query.and_then(Query::lookup);
        let has_responded = |peer: &PeerId| lookup.is_some_and(|lookup| lookup.has_response_from(peer));
        let is_awaited = |id: &PeerId| {
            let request = query.zip(lookup.and_then(|lookup| lookup.peer(id)));
            request.is_some_and(|(query, peer)| {
                peer.requested_at.is_some() && !has_recovered(self.scene.state, query, peer)
            })
        };
        let unchecked = self.closest.iter().filter(|peer| !self.is_checked(peer));
        let (silent, others): (Vec<&PeerId>, Vec<&PeerId>) =
            unchecked.partition(|peer| is_awaited(peer) && !has_responded(peer));

        let mut remarks = Vec::new();
        if !silent.is_empty() {
            remarks.push(format!("{} did not respond.", pluralize(silent.len(), "close peer")));
        }
        if !others.is_empty() {
            let verb = inflect(others.len(), "was", "were");
            let since = if others.iter().copied().any(has_responded) { " since the lookup" } else { "" };
            remarks.push(format!("{} {verb} not checked{since}.", pluralize(others.len(), "close peer")));
        }
        remarks
    }

    fn describe_other_values(&self) -> Option<String> {
        let count = self.other_value_count();
        let verb = if self.evidence.is_current() { inflect(count, "has", "have") } else { "had" };
        (count > 0).then(|| format!("{} {verb} a different value.", pluralize(count, "node")))
    }

    /// Names the closest nodes that lack the record because they started after it was stored.
    fn describe_newcomers(&self) -> Option<String> {
        let demo = self.scene.demo;
        let is_newcomer = |index| demo.started_after_record(index, self.target.kind, &self.target.key);
        let is_empty = |peer: &PeerId| self.holdings.get(peer).is_none_or(|holding| *holding == Holding::Nothing);
        let missing = self.closest.iter().filter(|peer| is_empty(peer) && self.vacancy_mark(peer) == Mark::Missing);
        let newcomers: Vec<PeerId> =
            missing.filter(|peer| demo.index_of(peer).is_some_and(is_newcomer)).copied().collect();
        (!newcomers.is_empty()).then(|| format!("{} joined later.", names::in_sentence(self.scene, &newcomers)))
    }

    /// Returns a phrase for the closest nodes that have a copy, such as "3 of its 4 closest running nodes".
    fn describe_closest_holders(&self, closer_faults: &[Mark]) -> String {
        if self.spans_all_peers() {
            return self.describe_known_holders();
        }
        let total = self.closest.len();
        let held = self.count_closest(|peer| self.has_copy(peer));
        let is_short = self.is_expected() && self.closest.iter().all(|peer| self.is_checked(peer));
        let are_peers = !self.scene.knows_all_nodes() && !self.includes_this_real_node();
        let noun =
            format!("{} {}", format_closest(self.qualifier(closer_faults)), if are_peers { "peer" } else { "node" });
        let phrase = match held {
            1 if total == 1 => format!("its {noun}"),
            0 => format!("none of its {}", pluralize(total, &noun)),
            2 if total == 2 => format!("both of its {noun}s"),
            _ if held == total => format!("all {total} of its {noun}s"),
            _ if is_short => format!("only {held} of its {total} {noun}s"),
            _ => format!("{held} of its {total} {noun}s"),
        };
        match (self.includes_this_real_node() && self.has_own_copy(), held) {
            (false, _) => phrase,
            (true, 1) => format!("{phrase}, namely this one"),
            (true, _) => format!("{phrase}, including this one"),
        }
    }

    fn describe_spread(&self, subject: &str, closer_faults: &[Mark]) -> String {
        let state = self.scene.state;
        let held = self.count_closest(|peer| self.has_copy(peer));
        let closest = self.describe_closest_holders(closer_faults);
        let (is_own_copy_extra, farther) = if self.spans_all_peers() {
            (self.has_own_copy(), 0)
        } else {
            let is_extra = self.has_own_copy() && !self.closest.contains(&state.session.peer);
            (is_extra, self.holders().count() - held - usize::from(is_extra))
        };
        let conjunction = if held == 0 { "but" } else { "and" };
        let rest = match (is_own_copy_extra, farther) {
            (false, 0) => String::new(),
            (true, 0) => format!(", {conjunction} on this node"),
            (false, _) => format!(", {conjunction} on {}", pluralize(farther, "other")),
            (true, _) => format!(", {conjunction} on this node and {}", pluralize(farther, "other")),
        };
        let rest = self.describe_obstacle(closer_faults).unwrap_or(rest);
        match self.evidence {
            Evidence::Seen(..) => format!("{subject} was seen{} on {closest}{rest}.", self.when_seen()),
            Evidence::Sent => format!("{subject} was sent to {closest}."),
            _ => format!("{subject} is on {closest}{rest}."),
        }
    }
}

fn describe_faults(faults: &[Mark]) -> Vec<String> {
    let wordings = [
        (Mark::Sybil, "is a sybil", "are sybils"),
        (Mark::Liar, "is a liar", "are liars"),
        (Mark::Stopped, "has stopped", "have stopped"),
        (Mark::Silent, "is silent", "are silent"),
        (Mark::Unreachable, "is unreachable", "are unreachable"),
    ];
    let describe = |(mark, singular, plural)| {
        let count = faults.iter().filter(|fault| **fault == mark).count();
        (count > 0).then(|| format!("{} near the key {}.", pluralize(count, "node"), inflect(count, singular, plural)))
    };
    wordings.into_iter().filter_map(describe).collect()
}
