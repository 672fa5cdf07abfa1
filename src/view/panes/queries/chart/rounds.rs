//! Describes what happens to the copies of a record in a demo network, whichever nodes are involved.

use ratatui::{style::Style, text::Span};

use super::{
    arrows::Arrow,
    groups::{Group, Marks, Narrator},
};
use crate::view::{diagrams::map::Lane, panes::queries::MAX_KEY_WIDTH, widgets::text};
use kadscope_engine::{
    dht::PeerId,
    event::{CopyCause, CopyEffect, RecordKind},
    format::{inflect, pluralize},
    state::log::{self, EntryKind, Round},
};

impl Narrator<'_> {
    /// Describes one round, or a run of routine ones by its last republish.
    pub(super) fn rounds(&self, newest: &Round, entries: &log::Group, blank: Group) -> Group {
        let rounds = entries.entries.iter().filter_map(|entry| match &entry.kind {
            EntryKind::Round(round) => Some(round),
            _ => None,
        });
        let republishes: Vec<&Round> = rounds.filter(|round| round.cause == CopyCause::Republish).collect();
        let round = republishes.last().copied().unwrap_or(newest);
        let blank = Group { is_round: true, ..blank };
        let mut group = match round.from {
            Some(sender) => self.sent_round(round, sender, blank),
            None => self.marked_round(round, blank),
        };

        let replications = entries.entries.len() - republishes.len();
        if republishes.len() > 1 {
            let is_one_sender = republishes.iter().all(|other| other.from == round.from);
            let suffix = if is_one_sender { "" } else { " by several nodes" };
            group.titles = vec![format!("{}, {} times{suffix}", group.titles[0], republishes.len())];
        }
        if republishes.is_empty() && round.is_routine() {
            let title = match replications {
                1 => group.titles.remove(0),
                _ => format!("holders replicated {} {replications} times", self.key_of(round)),
            };
            group.titles = vec![format!("{title}, which changed nothing"), title];
            return self.set_aside(group);
        }
        if !republishes.is_empty() && replications > 0 {
            let longer = format!("{}; {} changed nothing", group.titles[0], pluralize(replications, "replication"));
            group.titles.insert(0, longer);
        }
        if self.shown_kind == Some(round.kind) && !self.is_other_key(&round.key) {
            return group;
        }
        if round.from.is_none() {
            group.titles = group.titles.iter().map(|title| format!("{}: {title}", self.key_of(round))).collect();
        }
        self.set_aside(group)
    }

    fn key_of(&self, round: &Round) -> String {
        text::escape_key(&self.scene.state.key_label(&round.key), MAX_KEY_WIDTH)
    }

    /// Describes a round with a sender. Each receiver has an arrow, because one with several heads reads as forwarding.
    fn sent_round(&self, round: &Round, sender: PeerId, blank: Group) -> Group {
        let Self { scene, leaves, .. } = *self;
        let key = self.key_of(round);
        let predicate = match (round.cause, round.kind) {
            (CopyCause::Handover, _) => format!("handed {key} to {}", leaves.name(&round.copies[0].peer)),
            (CopyCause::Replication, _) => format!("replicated {key}"),
            (CopyCause::Republish, RecordKind::Value) => format!("republished {key}"),
            (CopyCause::Republish, RecordKind::Provider) => format!("announced {key} again"),
            (_, RecordKind::Value) => format!("put {key}"),
            (_, RecordKind::Provider) => format!("announced {key}"),
        };
        let mut copies = round.copies.clone();
        copies.sort_by_cached_key(|copy| scene.state.peers.position(&copy.peer).distance(&round.key.position()));
        Group {
            glyph: Span::styled("→", scene.theme.mark),
            titles: vec![format!("{} {predicate}", leaves.name(&sender))],
            arrows: copies.iter().map(|copy| Arrow::for_copy(sender, round.kind, copy)).collect(),
            ..blank
        }
    }

    /// Describes a round without a sender. All of its copies have the same effect.
    fn marked_round(&self, round: &Round, blank: Group) -> Group {
        let theme = self.scene.theme;
        let mut nodes: Vec<PeerId> = round.copies.iter().map(|copy| copy.peer).collect();
        nodes.sort_by_key(|node| self.leaves.lane_of(node).map(Lane::x));
        let count = nodes.len();
        let (noun, nouns, role) = match round.kind {
            RecordKind::Value => ("copy", "copies", "publisher"),
            RecordKind::Provider => ("record", "records", "provider"),
        };
        let is_only_you = nodes == [self.scene.state.session.peer];
        let own_copy = match count {
            _ if is_only_you => format!("your {noun}"),
            1 => format!("its {noun}"),
            _ => format!("their {nouns}"),
        };
        let about = |predicates: &[&str]| -> Vec<String> {
            predicates.iter().flat_map(|predicate| self.titles_about(&nodes, count, predicate)).collect()
        };

        let name = self.leaves.name(&nodes[0]);
        let (titles, glyph, style, were_alive): (Vec<String>, &str, Style, Option<bool>) = match round.cause {
            CopyCause::Stop if count == 1 && round.copies[0].is_publisher => {
                (vec![format!("{name}, the {role}, stopped")], "×", theme.bad, Some(true))
            }
            CopyCause::Stop => (about(&[&format!("stopped, with {own_copy}")]), "×", theme.bad, Some(true)),
            CopyCause::Join => {
                let place =
                    format!("{} the {} closest", inflect(count, "as one of", "among"), self.scene.state.session.k);
                (about(&[&format!("joined, {place}")]), "●", theme.good, Some(false))
            }
            CopyCause::Role if round.copies[0].effect == CopyEffect::Gone => {
                (about(&[&format!("began to lie about {own_copy}")]), "□", theme.active, None)
            }
            CopyCause::Role => (about(&[&format!("stopped lying about {own_copy}")]), "■", theme.mark, None),
            CopyCause::Expiry if let Some(provider) = round.provider => {
                let is_you = provider == self.scene.state.session.peer;
                let owner = if is_you { "your".to_owned() } else { format!("{}'s", self.leaves.name(&provider)) };
                let titles = about(&[""]).into_iter();
                let titles = titles.map(|place| format!("{owner} provider record expired on {}", place.trim_end()));
                (titles.chain([format!("{owner} record expired")]).collect(), "□", theme.active, None)
            }
            CopyCause::Expiry if is_only_you => (vec![format!("{own_copy} expired")], "□", theme.active, None),
            CopyCause::Expiry if count == 1 => (vec![format!("{name}'s {noun} expired")], "□", theme.active, None),
            CopyCause::Expiry => {
                let titles = about(&["expired"]).into_iter().map(|title| format!("the {nouns} of {title}"));
                (titles.chain([format!("{count} {nouns} expired")]).collect(), "□", theme.active, None)
            }
            _ => (about(&[&format!("removed {own_copy}")]), "□", theme.active, None),
        };
        let glyph = Span::styled(glyph, style);
        Group { glyph: glyph.clone(), titles, marks: Some(Marks { glyph, nodes, were_alive }), ..blank }
    }
}
