//! Explains why a record is no longer where the result of a `put` or `provide` said it was.

use super::Copies;
use crate::view::{diagrams::map::mark::Mark, widgets::names};
use kadscope_engine::{
    dht::PeerId,
    event::RecordKind,
    format::{format_peer_count, inflect},
    state::{
        Query,
        records::holders::{Holding, Subject},
    },
};

impl Copies<'_> {
    /// Returns a sentence such as "“foo” has spread to carol and dave, who joined later; bob has left." `name` is the
    /// quoted key, and a group of more than `max_named` peers is counted.
    ///
    /// Returns `None` if the record has reached no newcomer, or if a peer that should have it is known to lack it.
    pub(in crate::view::diagrams::map) fn describe_reached_newcomers(
        &self,
        name: &str,
        max_named: usize,
    ) -> Option<String> {
        let scene = self.scene;
        let query = self.query.filter(|query| query.kind.stores())?;
        let holders = scene.holders(Subject::new(self.target.kind, &self.target.key));
        let newcomers = scene.state.reached_newcomers(query, &holders);
        let lacks_record =
            |peer: &PeerId| matches!(holders.get(peer), Holding::Nothing | Holding::OtherValue | Holding::Expired(_));
        if newcomers.is_empty() || self.closest.iter().any(lacks_record) {
            return None;
        }

        let local_peer = scene.state.session.peer;
        let opening = match self.target.kind {
            RecordKind::Value => format!("{name} has spread to"),
            RecordKind::Provider if !self.providers.is_active(&local_peer) => return None,
            RecordKind::Provider => {
                let subject = if self.providers.only().is_some() { "It" } else { "Your announcement" };
                format!("{} {subject} was also sent to", self.describe_providers(name)?)
            }
        };
        let pronoun = if newcomers.len() > max_named { " that" } else { ", who" };
        let departures = self.describe_departures(query, max_named);
        Some(format!("{opening} {}{pronoun} joined later{departures}.", self.list(&newcomers, max_named)))
    }

    /// Returns a clause that starts with a semicolon for the query's recipients that have left, and one for those that
    /// are unreachable.
    fn describe_departures(&self, query: &Query, max_named: usize) -> String {
        let departures =
            [(Mark::Left, "has left", "have left"), (Mark::Unreachable, "is unreachable", "are unreachable")];
        let mut clauses = Vec::new();
        for (mark, singular, plural) in departures {
            let has_mark =
                |peer: &PeerId| self.scene.state.peers.get(peer).and_then(Mark::for_peer_fault) == Some(mark);
            let peers: Vec<PeerId> = query.stored_on().filter(has_mark).collect();
            if !peers.is_empty() {
                clauses.push(format!("; {} {}", self.list(&peers, max_named), inflect(peers.len(), singular, plural)));
            }
        }
        clauses.concat()
    }

    fn list(&self, peers: &[PeerId], max_named: usize) -> String {
        if peers.len() > max_named { format_peer_count(peers.len()) } else { names::in_sentence(self.scene, peers) }
    }
}
