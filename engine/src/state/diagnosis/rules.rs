//! Selects the rules for a node's lookups, and decides which violations are shown.

use std::num::NonZeroUsize;

use kadscope_tap::name::own_name;

use crate::{
    dht::{Key, Kind, MAX_K, NodeEvent, PeerId, QueryId, Rpc, SessionInfo, Timestamp},
    state::{
        Lookup, Query, State,
        queries::{
            MAX_EXAMINED_QUERIES,
            lookup::{RuleSet, RuleViolation},
        },
    },
};

/// The implementations whose lookup rules differ from libp2p-kad's, under the names that the manual gives them.
const IMPLEMENTATIONS_WITH_UNKNOWN_RULES: [&str; 2] = ["js-libp2p", "go-libp2p"];

impl State {
    /// Returns the rules that this node's lookups are checked against.
    pub fn effective_rules(&self) -> RuleSet {
        let program = self.session.program.as_deref();
        let rules = match self.rule_set {
            Some(rules) => rules,
            None if program.is_some_and(|name| IMPLEMENTATIONS_WITH_UNKNOWN_RULES.contains(&name)) => RuleSet::Unknown,
            None if self.has_custom_name() => RuleSet::Paper,
            None => RuleSet::Libp2p,
        };
        if rules == RuleSet::Libp2p && self.session.disjoint_paths { RuleSet::DisjointPaths } else { rules }
    }

    /// Returns the rule violations to show for a query. Only the queries of external programs have any.
    ///
    /// The tap does not know a program's k and α, so violations of a tapped program are left to `kadscope check`, where
    /// the user can supply both.
    pub fn visible_violations<'a>(&self, query: &'a Query) -> &'a [RuleViolation] {
        if self.shows_violations() { &query.violations } else { &[] }
    }

    /// Returns whether a query sent no request, and the generic rules cannot tell whether it should have.
    ///
    /// The first node of a network has no peer to query, but a program that does nothing writes the same events.
    pub fn has_nothing_to_judge(&self, query: &Query) -> bool {
        if !self.effective_rules().is_generic() || query.lookups.iter().any(Lookup::has_queried_any) {
            return false;
        }

        let mut holders = query.values.iter().flat_map(|found| &found.holders);
        let has_local_result = match query.kind {
            Kind::Get => holders.any(|holder| holder.is_none_or(|peer| peer == self.session.peer)),
            Kind::Providers => !query.providers.is_empty(),
            _ => false,
        };
        // With initial peers, the rules decide, unless a timeout has excused the lookup from them.
        let is_checked = query.lookup().is_some_and(Lookup::lists_initial_peers) && !query.outcome.timed_out;
        !has_local_result && !is_checked
    }

    /// Returns whether the events come from another implementation that has not reported its routing table.
    pub fn is_routing_table_unknown(&self) -> bool {
        self.is_other_program() && !self.program.has_table
    }

    /// Returns whether this node is known to hold the record that `query` stores.
    ///
    /// libp2p-kad always stores a record locally before it publishes it. Other implementations need not.
    pub fn holds_own_copy(&self, query: &Query) -> bool {
        // The key of a query can have a reported position, which the keys of records do not.
        let key = Key::new(query.key.bytes());
        let uses_libp2p_kad = !self.has_custom_name() && (self.session.program.is_none() || self.is_tapped());
        uses_libp2p_kad || query.is_stored_on(&self.session.peer) || self.records.find_value(&key).is_some()
    }

    /// Decides what the lookup of a query that has just started must achieve.
    pub(in crate::state) fn set_lookup_goals(
        &mut self,
        query: QueryId,
        lists_initial_peers: bool,
        wanted: Option<NonZeroUsize>,
    ) {
        let is_generic = self.effective_rules().is_generic();
        // libp2p-kad's list of initial peers is exact, so an empty one is believed.
        let knows_peers = (is_generic || !lists_initial_peers) && self.has_evidence_of_peers();

        let query = self.queries.get_mut(query).filter(|query| query.finished.is_none());
        let Some(query) = query else { return };
        if query.kind == Kind::Bootstrap && wanted.is_some() && !query.has_gaps {
            query.join.get_or_insert_default();
        }
        let Some(lookup) = query.lookups.last_mut() else { return };
        if knows_peers {
            lookup.require_request();
        }
        // Under the generic rules, every lookup has to find k peers.
        if !is_generic && let Some(wanted) = wanted {
            lookup.num_results = wanted.get();
        }
    }

    /// Creates the lookup that a query starts with.
    pub(in crate::state) fn initial_lookup(
        &self,
        kind: Kind,
        key: &Key,
        initial_peers: &[PeerId],
        now: Timestamp,
    ) -> Lookup {
        let SessionInfo { k, alpha, .. } = self.session;
        let rules = self.effective_rules();
        // In libp2p-kad, a bootstrap looks for 20 peers regardless of k.
        let num_results = if kind == Kind::Bootstrap && !rules.is_generic() { MAX_K } else { k };

        let mut lookup = Lookup::new(key.clone(), &self.peers, initial_peers, num_results.max(1), alpha.max(1), now)
            .with_rules(rules);
        if matches!(kind, Kind::Get | Kind::Providers) {
            lookup.allow_caching();
        }
        if rules == RuleSet::Paper && matches!(kind, Kind::Republish | Kind::Replicate | Kind::Reprovide) {
            lookup.allow_skipping_lookup();
        }
        lookup
    }

    /// Updates the notice about the query that `event` belongs to, so that it reports no success if a rule is broken.
    pub(in crate::state) fn flag_violations_in_notice(&mut self, event: &NodeEvent) {
        if let NodeEvent::Rpc(Rpc { query: Some(query_id), .. })
        | NodeEvent::RecordFound { query: query_id, .. }
        | NodeEvent::QueryFinished { query: query_id, .. } = event
            && self.shows_violations()
            && let Some(query) = self.queries.get(*query_id)
            && !query.violations.is_empty()
        {
            self.notices.flag_broken_rule(*query_id);
        }
    }

    fn shows_violations(&self) -> bool {
        let is_tapped = self.snapshot_at.is_some();
        !is_tapped && self.is_other_program()
    }

    fn is_other_program(&self) -> bool {
        self.session.program.is_some() || self.has_custom_name()
    }

    fn has_custom_name(&self) -> bool {
        own_name(&self.session.peer).is_some()
    }

    /// Returns whether the routing table has entries or, if the program does not report its table, whether peers
    /// responded to the last query that sent requests.
    ///
    /// A `position` event is no evidence, because a simulation may declare all of its nodes before any of them joins.
    fn has_evidence_of_peers(&self) -> bool {
        if self.program.has_table {
            return self.buckets.entry_count() > 0;
        }
        let mut recent = self.queries.iter().take(MAX_EXAMINED_QUERIES).filter_map(Query::lookup);
        let last_active = recent.find(|lookup| lookup.has_queried_any());
        last_active.is_some_and(|lookup| lookup.closest_responders().next().is_some())
    }
}
