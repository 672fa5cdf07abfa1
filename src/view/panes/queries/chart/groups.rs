//! Describes the entries of the log as groups of rows: a title, and the arrows or marks that belong to it.

use std::{cmp::Reverse, collections::BTreeSet};

use ratatui::{style::Style, text::Span};

use super::{arrows::Arrow, referrals::Referrals, referrals::is_asked};
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        diagrams::map::Leaves,
        panes::queries::{self, MAX_KEY_WIDTH, incoming, rows::is_background},
        widgets::{names::MAX_NAMED, query_status, text},
    },
};
use kadscope_engine::{
    dht::{Direction, Key, PeerId, Reply, Timestamp},
    event::RecordKind,
    format::pluralize,
    state::{
        Query,
        log::{
            self, CopyChange, CopyChangeKind, DemoChange, DemoChangeKind, EntryKind, Received, Turnover, TurnoverKind,
        },
        queries::query::{RequestReport, Stage},
    },
};

pub(super) struct Group {
    pub(super) at: Timestamp,
    pub(super) glyph: Span<'static>,
    /// The wordings of the title, longest first.
    pub(super) titles: Vec<String>,
    /// The result of a query that has ended, which follows the title if no arrow has a row.
    pub(super) result: Option<String>,
    pub(super) style: Style,
    pub(super) target: Option<ClickTarget>,
    pub(super) arrows: Vec<Arrow>,
    /// The peers whose referrals led to the result of a query.
    pub(super) chain: Vec<PeerId>,
    pub(super) marks: Option<Marks>,
    /// Whether the arrows are labeled with their hops.
    pub(super) has_hops: bool,
    /// Whether the demo network has reported it, about the copies of a record.
    pub(super) is_round: bool,
}

/// The same glyph on one or more lifelines.
pub(super) struct Marks {
    pub(super) glyph: Span<'static>,
    pub(super) nodes: Vec<PeerId>,
    /// Whether those lifelines are drawn above the marks, if that changes here.
    pub(super) were_alive: Option<bool>,
}

impl Group {
    /// Returns whether minor arrows are gray to set off a chain. Among piles, they are gray even before it is known.
    pub(super) fn has_chain(&self, leaves: &Leaves) -> bool {
        self.has_hops || leaves.has_piles()
    }

    /// Returns whether the group has the requests of a query.
    pub(super) fn is_query(&self) -> bool {
        self.arrows.iter().any(|arrow| arrow.stage.is_some())
    }
}

/// Puts entries into words.
pub(super) struct Narrator<'a> {
    pub(super) scene: &'a Scene<'a>,
    pub(super) leaves: &'a Leaves<'a>,
    pub(super) followed: Option<&'a Query>,
    pub(super) shown_key: Option<Key>,
    pub(super) shown_kind: Option<RecordKind>,
}

impl Narrator<'_> {
    /// Returns the groups of the log, newest first.
    pub(super) fn entries(&self) -> impl Iterator<Item = log::Group<'_>> {
        self.scene.state.log_groups_about(self.shown_key.as_ref())
    }

    pub(super) fn describe(&self, entries: &log::Group) -> Group {
        let blank = self.blank(entries.at());
        match (&entries.entries[entries.entries.len() - 1].kind, entries.query) {
            (_, Some(query)) => self.logged_query(query, entries, blank),
            (EntryKind::Received(newest), _) => self.received(newest, entries, blank),
            (EntryKind::Turnover(newest), _) => self.turnover(newest, entries, blank),
            (EntryKind::Copy(newest), _) => self.copy_change(newest, entries, blank),
            (EntryKind::Round(newest), _) => self.rounds(newest, entries, blank),
            (EntryKind::Demo(change), _) => self.demo_change(change, blank),
            (EntryKind::Query(_) | EntryKind::Request(..), None) => blank,
        }
    }

    fn blank(&self, at: Timestamp) -> Group {
        Group {
            at,
            glyph: Span::styled("←", self.scene.theme.accent),
            titles: Vec::new(),
            result: None,
            style: Style::new(),
            target: None,
            arrows: Vec::new(),
            chain: Vec::new(),
            marks: None,
            has_hops: false,
            is_round: false,
        }
    }

    pub(super) fn is_own(&self, entries: &log::Group) -> bool {
        entries.node() == self.scene.state.session.peer
    }

    /// Returns whether this node still lists a query. After a restart, its number belongs to another one.
    fn is_listed(&self, query: &Query, entries: &log::Group) -> bool {
        let listed = self.scene.state.queries.get(query.id);
        self.is_own(entries) && listed.is_some_and(|listed| listed.started == query.started)
    }

    pub(super) fn is_followed(&self, entries: &log::Group) -> bool {
        self.followed
            .zip(entries.query)
            .is_some_and(|(followed, query)| followed.id == query.id && self.is_listed(query, entries))
    }

    pub(super) fn is_other_key(&self, key: &Key) -> bool {
        self.shown_key.as_ref().is_some_and(|shown| shown.bytes() != key.bytes())
    }

    /// Leaves only a gray title. Under the tree of another key, arrows would seem to lead away from their own.
    pub(super) fn set_aside(&self, group: Group) -> Group {
        let style = self.scene.theme.quiet;
        let glyph = group.glyph.style(style);
        Group { glyph, style, arrows: Vec::new(), marks: None, ..group }
    }

    /// Returns a sentence about `count` nodes with the names of `nodes` if those are all, and then with their number.
    pub(super) fn titles_about(&self, nodes: &[PeerId], count: usize, predicate: &str) -> Vec<String> {
        let mut titles = Vec::new();
        if nodes.len() == count && (count <= MAX_NAMED || !self.leaves.has_piles()) {
            let names: Vec<String> = nodes.iter().map(|node| self.leaves.name(node)).collect();
            titles.push(format!("{} {predicate}", names.join(", ")));
        }
        if count > 1 || titles.is_empty() {
            titles.push(format!("{} {predicate}", pluralize(count, "node")));
        }
        titles
    }

    /// Describes a query of this node with all of its requests, whatever has happened between them.
    pub(super) fn whole_query(&self, query: &Query) -> Group {
        let node = self.scene.state.session.peer;
        let mut group = Group {
            glyph: query_status::glyph(self.scene, query),
            titles: self.query_titles(query, node, ""),
            target: self.scene.is_current_node().then_some(ClickTarget::Lookup(query.id, None)),
            ..self.blank(query.started)
        };
        if self.followed.is_some_and(|followed| followed.id == query.id) {
            group.style = self.scene.theme.strong;
            self.add_arrows(&mut group, query, true, query.reports().map(|request| (node, request)));
            self.add_next_step(&mut group);
        }
        group
    }

    fn logged_query(&self, query: &Query, entries: &log::Group, blank: Group) -> Group {
        let scene = self.scene;
        let is_followed = self.is_followed(entries);
        let is_only_title = !is_followed && self.leaves.has_piles() && scene.ui.chart_scroll().is_none();
        let mut result = query.finished.map(|_| format!(" → {}", query_status::summary(scene, query)));
        let suffix = if entries.is_continued() {
            ", continued".to_owned()
        } else if query.requests == 0 || query.is_routine() || is_only_title {
            result.take().unwrap_or_default()
        } else {
            String::new()
        };
        let mut group = Group {
            glyph: query_status::glyph(scene, query),
            titles: self.query_titles(query, entries.node(), &suffix),
            result,
            style: if is_followed { scene.theme.strong } else { Style::new() },
            target: (self.is_listed(query, entries) && scene.is_current_node())
                .then_some(ClickTarget::Lookup(query.id, None)),
            ..blank
        };
        if is_only_title && !is_background(query) {
            group.titles.extend(self.query_titles(query, entries.node(), ""));
            return group;
        }
        if !is_followed && (is_background(query) || self.is_other_key(&query.key)) {
            return self.set_aside(group);
        }
        self.add_arrows(
            &mut group,
            query,
            is_followed,
            entries.requests().map(|(entry, request)| (entry.node, request)),
        );
        group
    }

    fn add_arrows(
        &self,
        group: &mut Group,
        query: &Query,
        is_followed: bool,
        requests: impl Iterator<Item = (PeerId, RequestReport)>,
    ) {
        let referrals = Referrals::new(self.scene, self.leaves.name_width(), query, is_followed);
        let asked = requests.filter(|(_, request)| is_asked(request));
        group.arrows.extend(asked.map(|(from, request)| Arrow::for_sent(&referrals, from, &request)));
        group.chain = referrals.chain;
        self.sort_into_stairs(group, query);
    }

    /// Adds the next requests of a paused query to its newest group.
    pub(super) fn add_next_step(&self, group: &mut Group) {
        let Some(query) = self.followed else { return };
        group.arrows.extend(Arrow::for_next_step(self.scene, query));
        self.sort_into_stairs(group, query);
    }

    /// Puts the requests of each hop together, and among them the closest recipient last.
    fn sort_into_stairs(&self, group: &mut Group, query: &Query) {
        // Each lookup of a bootstrap counts its own hops.
        if query.lookups.len() > 1 {
            return;
        }
        group.has_hops = group.arrows.iter().any(|arrow| matches!(arrow.stage, Some(Stage::Hop(2..))));
        group.arrows.sort_by_cached_key(|arrow| (arrow.stage, Reverse(self.leaves.distance_to(&arrow.to))));
    }

    fn query_titles(&self, query: &Query, node: PeerId, suffix: &str) -> Vec<String> {
        let mut title = question(self.scene, query, self.leaves.width()) + suffix;
        if node != self.scene.state.session.peer || self.scene.demo.own.exist() {
            title = format!("{}: {title}", self.leaves.name(&node));
        }
        let source = query.call.as_ref().and_then(|call| call.source.as_ref());
        let with_source = source.map(|source| format!("{title} · {}", text::escape(source)));
        with_source.into_iter().chain([title]).collect()
    }

    fn received(&self, newest: &Received, entries: &log::Group, blank: Group) -> Group {
        let run = entries.entries.iter().filter_map(|entry| match &entry.kind {
            EntryKind::Received(request) => Some(request),
            _ => None,
        });
        let count = run.clone().map(|request| request.count).sum();
        let mut senders: Vec<PeerId> = Vec::new();
        for request in run.clone() {
            if !senders.contains(&request.from) {
                senders.push(request.from);
            }
        }
        let keys: BTreeSet<&[u8]> = run.clone().filter_map(|request| Some(request.key.as_ref()?.bytes())).collect();
        let has_only_missed = run.clone().all(Received::is_miss);
        let mut predicate = if count == 1 || (has_only_missed && keys.len() == 1) {
            incoming::describe(self.scene, newest)
        } else if has_only_missed {
            format!("asked for {}", pluralize(keys.len(), "key"))
        } else if run.clone().all(Received::is_stored) {
            format!("stored {}", pluralize(count, "value"))
        } else if run.clone().all(|request| request.reply == Some(Reply::Value)) {
            format!("fetched {}", pluralize(count, "value"))
        } else {
            format!("sent {}", pluralize(count, "request"))
        };
        if !self.is_own(entries) || self.scene.demo.own.exist() {
            predicate = format!("{predicate} (at {})", self.leaves.name(&entries.node()));
        }

        let number = if self.is_own(entries) && self.scene.is_current_node() { newest.number } else { None };
        let group = Group {
            titles: self.titles_about(&senders, senders.len(), &predicate),
            target: number.map(|number| ClickTarget::Row(Pane::Requests, Row::Request(number), None)),
            arrows: Vec::from_iter((count == 1).then(|| Arrow::for_received(entries.node(), newest))),
            ..blank
        };
        let mut keys = run.filter_map(|request| request.key.as_ref());
        if keys.all(|key| self.is_other_key(key)) { self.set_aside(group) } else { group }
    }

    fn turnover(&self, newest: &Turnover, entries: &log::Group, blank: Group) -> Group {
        let theme = self.scene.theme;
        let mut group = Group { target: Some(ClickTarget::Row(Pane::Peers, Row::Peer(newest.peer), None)), ..blank };
        let mut nodes = Vec::new();
        for entry in &entries.entries {
            let EntryKind::Turnover(turnover) = &entry.kind else { continue };
            nodes.push(turnover.peer);
            if let TurnoverKind::Handover { direction, count } = turnover.kind
                && !self.shown_key.as_ref().is_some_and(|key| turnover.leaves_out(key))
            {
                group.arrows.push(Arrow::for_handover(entry.node, turnover.peer, direction, count));
            }
        }

        let (predicate, glyph, style, were_alive) = match newest.kind {
            TurnoverKind::Joined => ("joined", "●", theme.good, false),
            TurnoverKind::Back => ("is back", "●", theme.good, false),
            TurnoverKind::Left => ("left", "×", theme.quiet, true),
            TurnoverKind::Lost => ("became unreachable", "×", theme.bad, true),
            TurnoverKind::Handover { direction, .. } => {
                if direction == Direction::Out {
                    group.glyph = Span::styled("→", theme.accent);
                    nodes = vec![entries.node()];
                }
                let is_aside = group.arrows.is_empty();
                let predicate = if is_aside { "sent copies of other keys" } else { "sent copies" };
                group.titles = self.titles_about(&nodes, nodes.len(), predicate);
                return if is_aside { self.set_aside(group) } else { group };
            }
        };
        let titles = self.titles_about(&nodes, nodes.len(), predicate);
        // A demo knows when its nodes start and stop, which is not when this node notices.
        let were_alive = (!self.scene.knows_all_nodes()).then_some(were_alive);
        Group { titles, marks: Some(Marks { glyph: Span::styled(glyph, style), nodes, were_alive }), ..group }
    }

    fn copy_change(&self, newest: &CopyChange, entries: &log::Group, blank: Group) -> Group {
        let Scene { state, theme, .. } = *self.scene;
        let peers = entries.entries.iter().filter_map(|entry| match &entry.kind {
            EntryKind::Copy(change) => Some(change.peer),
            _ => None,
        });
        let nodes: Vec<PeerId> = peers.collect();
        let key = text::escape_key(&state.key_label(&newest.key), MAX_KEY_WIDTH);
        let is_aside = self.is_other_key(&newest.key);
        let titles_with = |predicate: &str| {
            let predicate = if is_aside { format!("{predicate} of {key}") } else { predicate.to_owned() };
            self.titles_about(&nodes, nodes.len(), &predicate)
        };

        let copy = Span::styled("■", theme.mark);
        let (titles, glyph) = match newest.kind {
            CopyChangeKind::Updated => {
                let value = newest.digest.and_then(|digest| state.previews.get(digest));
                let value = value.map_or_default(|value| format!(" to {}", text::escape(&value)));
                (vec![format!("{key} changed{value}")], copy)
            }
            CopyChangeKind::GotNewest => (titles_with("got the new value"), copy),
            CopyChangeKind::GotCopy => (titles_with("got a copy"), copy),
            CopyChangeKind::GotOutdated => (titles_with("got an outdated value"), Span::styled("≠", theme.bad)),
            CopyChangeKind::Dropped => (titles_with("dropped a copy"), Span::styled("□", theme.active)),
        };
        let peer = nodes.iter().find(|node| **node != state.session.peer);
        let target = peer.map(|peer| ClickTarget::Row(Pane::Peers, Row::Peer(*peer), None));
        let group = Group { titles, target, marks: Some(Marks { glyph, nodes, were_alive: None }), ..blank };
        if is_aside { self.set_aside(group) } else { group }
    }

    fn demo_change(&self, change: &DemoChange, blank: Group) -> Group {
        let Scene { demo, theme, .. } = *self.scene;
        let group = Group { glyph: Span::styled("!", theme.active), ..blank };
        let (predicate, glyph, were_alive) = match change.kind {
            DemoChangeKind::Stopped => ("stopped", Span::styled("×", theme.bad), Some(true)),
            DemoChangeKind::Started => ("started", Span::styled("●", theme.good), Some(false)),
            DemoChangeKind::CutOff => ("got cut off", Span::styled("◌", theme.active), None),
            DemoChangeKind::Healed => return Group { titles: vec!["the partition ended".to_owned()], ..group },
        };
        let nodes: Vec<PeerId> = change.nodes.iter().filter_map(|index| Some(demo.nodes.get(*index)?.peer)).collect();
        let titles = self.titles_about(&nodes, change.count, predicate);
        Group { titles, marks: Some(Marks { glyph, nodes, were_alive }), ..group }
    }
}

/// Returns the command that a query carries out, as in `put color = blue`.
pub(crate) fn question(scene: &Scene, query: &Query, value_width: usize) -> String {
    let value = query.sent_value.as_ref().map(|value| text::escape_truncated(value, value_width));
    queries::name(scene, query) + &value.map_or_default(|value| format!(" = {value}"))
}
