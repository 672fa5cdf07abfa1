//! Describes the entries of the timeline as groups of rows: a title, and the arrows or marks that belong to it.

use ratatui::{style::Style, text::Span};

use super::{
    arrows::Arrow,
    timeline::{Entry, is_long_run, requests},
};
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        diagrams::map::{Spacing, leaf_name},
        panes::queries::{self, MAX_KEY_WIDTH, incoming, rows::is_background},
        widgets::{query_status, text},
    },
};
use kadscope_engine::{
    dht::{Direction, Key, Kind, PeerId, Reply, Timestamp},
    format::pluralize,
    state::{
        Query,
        peers::turnover::{Turnover, TurnoverKind},
        records::key_watch::CopyChange,
        requests::Incoming,
    },
};

pub(super) struct Group {
    pub(super) at: Timestamp,
    pub(super) glyph: Span<'static>,
    /// The wordings of the title, longest first.
    pub(super) titles: Vec<String>,
    pub(super) style: Style,
    pub(super) target: Option<ClickTarget>,
    pub(super) arrows: Vec<Arrow>,
    pub(super) marks: Option<Marks>,
    /// Whether the group is gray, because it is about another key or the node's own routine.
    pub(super) is_aside: bool,
    /// Whether the arrows of the lookup may be folded into the title.
    pub(super) is_finished_put: bool,
}

/// The same glyph on one or more lifelines.
pub(super) struct Marks {
    pub(super) glyph: Span<'static>,
    pub(super) nodes: Vec<PeerId>,
    /// Whether those lifelines are drawn above the marks, if that changes here.
    pub(super) were_alive: Option<bool>,
}

/// Puts entries into words.
pub(super) struct Narrator<'a> {
    pub(super) scene: &'a Scene<'a>,
    pub(super) spacing: Spacing,
    pub(super) followed: Option<&'a Query>,
    pub(super) shown_key: Option<Key>,
}

impl Narrator<'_> {
    /// Describes the entries that share a title. They are newest first.
    pub(super) fn describe(&self, entries: &[Entry]) -> Group {
        let blank = Group {
            at: entries[0].at(),
            glyph: Span::styled("←", self.scene.theme.accent),
            titles: Vec::new(),
            style: Style::new(),
            target: None,
            arrows: Vec::new(),
            marks: None,
            is_aside: false,
            is_finished_put: false,
        };
        match entries[0] {
            Entry::Query(query) => self.query(query, blank),
            Entry::Request(incoming) => self.requests(incoming, entries, blank),
            Entry::Turnover(turnover) => self.turnover(turnover, entries, blank),
            Entry::Change(change) => self.change(change, entries, blank),
        }
    }

    fn name(&self, node: &PeerId) -> String {
        leaf_name(self.scene, node, self.spacing)
    }

    fn is_other_key(&self, key: &Key) -> bool {
        self.shown_key.as_ref().is_some_and(|shown| shown.bytes() != key.bytes())
    }

    /// Returns a sentence about several nodes with their names, and then with their number.
    fn titles_about(&self, nodes: &[PeerId], predicate: &str) -> Vec<String> {
        let names: Vec<String> = nodes.iter().map(|node| self.name(node)).collect();
        let mut titles = vec![format!("{} {predicate}", names.join(", "))];
        if let count @ 2.. = nodes.len() {
            titles.push(format!("{count} nodes {predicate}"));
        }
        titles
    }

    fn query(&self, query: &Query, blank: Group) -> Group {
        let scene = self.scene;
        let is_followed = self.followed.is_some_and(|followed| followed.id == query.id);
        let value = query.sent_value.as_ref().map_or_default(|value| format!(" = {}", text::escape(value)));
        let arrows = Arrow::for_query(scene, query);
        let mut title = queries::name(scene, query) + &value;
        if arrows.is_empty() && query.finished.is_some() {
            title = format!("{title}: {}", query_status::summary(scene, query));
        }
        let source = query.call.as_ref().and_then(|call| call.source.as_ref());
        let with_source = source.map(|source| format!("{title} · {}", text::escape(source)));
        Group {
            glyph: query_status::glyph(scene, query),
            titles: with_source.into_iter().chain([title]).collect(),
            style: if is_followed { scene.theme.strong } else { Style::new() },
            target: Some(ClickTarget::Lookup(query.id, None)),
            arrows,
            is_aside: !is_followed && (is_background(query) || self.is_other_key(&query.key)),
            is_finished_put: query.kind == Kind::Put && query.finished.is_some(),
            ..blank
        }
    }

    fn requests(&self, newest: &Incoming, entries: &[Entry], blank: Group) -> Group {
        let run = requests(entries);
        let count = run.clone().map(|incoming| incoming.count).sum();
        let (predicate, arrow) = if !is_long_run(entries) {
            (incoming::describe(self.scene, newest), Some(Arrow::for_received(self.scene, &newest.request)))
        } else if run.clone().all(Incoming::is_store) {
            (format!("stored {}", pluralize(count, "value")), None)
        } else if run.clone().all(|incoming| incoming.request.reply == Some(Reply::Value)) {
            (format!("fetched {}", pluralize(count, "value")), None)
        } else {
            (format!("sent {}", pluralize(count, "request")), None)
        };
        Group {
            titles: self.titles_about(&[newest.request.peer], &predicate),
            target: Some(ClickTarget::Row(Pane::Requests, Row::Request(newest.request.number), None)),
            arrows: arrow.into_iter().collect(),
            is_aside: run.filter_map(|incoming| incoming.request.key.as_ref()).all(|key| self.is_other_key(key)),
            ..blank
        }
    }

    fn turnover(&self, newest: &Turnover, entries: &[Entry], blank: Group) -> Group {
        let theme = self.scene.theme;
        let mut group = Group { target: Some(ClickTarget::Row(Pane::Peers, Row::Peer(newest.peer), None)), ..blank };
        let mut nodes = Vec::new();
        for entry in entries.iter().rev() {
            let Entry::Turnover(&Turnover { peer, kind, .. }) = *entry else { continue };
            nodes.push(peer);
            if let TurnoverKind::Handover { direction, count } = kind {
                group.arrows.push(Arrow::for_handover(self.scene, peer, direction, count));
            }
        }

        let (predicate, glyph, style, were_alive) = match newest.kind {
            TurnoverKind::Joined => ("joined", "●", theme.good, false),
            TurnoverKind::Back => ("is back", "●", theme.good, false),
            TurnoverKind::Left => ("left", "×", theme.quiet, true),
            TurnoverKind::Lost => ("became unreachable", "×", theme.bad, true),
            TurnoverKind::Handover { direction: Direction::In, .. } => {
                return Group { titles: self.titles_about(&nodes, "sent copies"), ..group };
            }
            TurnoverKind::Handover { direction: Direction::Out, .. } => {
                let glyph = Span::styled("→", theme.accent);
                return Group { glyph, titles: vec!["you sent copies".to_owned()], ..group };
            }
        };
        let titles = self.titles_about(&nodes, predicate);
        let marks = Marks { glyph: Span::styled(glyph, style), nodes, were_alive: Some(were_alive) };
        Group { titles, marks: Some(marks), ..group }
    }

    fn change(&self, newest: &CopyChange, entries: &[Entry], blank: Group) -> Group {
        let Scene { state, theme, .. } = *self.scene;
        let changes = entries
            .iter()
            .rev()
            .filter_map(|entry| if let Entry::Change(change) = entry { Some(*change) } else { None });
        let nodes: Vec<PeerId> = changes.clone().map(|change| change.peer).collect();
        let key = text::escape_key(&state.key_label(&newest.key), MAX_KEY_WIDTH);
        let is_aside = self.is_other_key(&newest.key);
        let titles_with = |predicate: &str| {
            self.titles_about(&nodes, &if is_aside { format!("{predicate} of {key}") } else { predicate.to_owned() })
        };

        let titles = match newest.digest {
            None => titles_with("dropped a copy"),
            Some(digest) if changes.clone().any(|change| change.is_update) => {
                let value = state.previews.get(digest).map(|value| format!(" to {}", text::escape(&value)));
                vec![format!("{key} changed{}", value.unwrap_or_default())]
            }
            Some(_) if changes.clone().any(|change| change.had_copy) => titles_with("got the new value"),
            Some(_) => titles_with("got a copy"),
        };
        let glyph =
            if newest.digest.is_some() { Span::styled("■", theme.mark) } else { Span::styled("□", theme.active) };
        let peer = nodes.iter().find(|node| **node != state.session.peer);
        let target = peer.map(|peer| ClickTarget::Row(Pane::Peers, Row::Peer(*peer), None));
        Group { titles, target, marks: Some(Marks { glyph, nodes, were_alive: None }), is_aside, ..blank }
    }
}
