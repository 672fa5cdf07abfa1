//! The map of the whole network around a key: who holds it, who should, and the path of the last lookup.

use std::collections::{BTreeMap, BTreeSet};

use ratatui::{layout::Rect, style::Style, text::Span};

use super::{
    BoxLabels, Dot, Map, boxes,
    crowd::{Crowd, demo_glyph, dot, fault_legend},
    lay_out,
};
use crate::{
    ui::{Pane, Row, lists::node_list::SortTarget},
    view::{
        Scene,
        diagrams::lookup,
        widgets::{
            canvas::{Canvas, padded, split_top},
            frame::Legend,
            names,
            peer_status::StatusLabel,
        },
    },
};
use kadscope_engine::{
    dht::{KEY_BITS, PeerId, Position},
    event::RecordKind,
    format::pluralize,
    state::{
        PeerStatus, Query,
        demo::LifecycleState,
        queries::lookup::{PeerStage, StoreStatus},
    },
};

/// Keeps the cost of a frame bounded if thousands of nodes hold the key or attack it.
const MAX_HIGHLIGHTS_PER_KIND: usize = 300;
/// A network with at most this many peers has their names on the map.
const MAX_NAMED_PEERS: usize = 12;
/// The steps of a path are numbered with single digits.
const PATH_NUMBERS: [&str; 9] = ["1", "2", "3", "4", "5", "6", "7", "8", "9"];

/// Draws the map around the key of the last query, or else around this node. Returns the legend.
pub(crate) fn draw_network(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let target = ui.sort_target(state);
    let center = target.as_ref().map_or(state.position, |target| target.position);
    let crowd = match state.crawls.latest.as_deref() {
        _ if demo.exists() => Crowd::Demo { demo, center },
        Some(crawl) => Crowd::crawled(crawl, &center),
        None => Crowd::known(scene, &center),
    };

    let (explanation, area) = split_top(area, u16::from(area.height >= 9));
    let subject = if target.is_some() { "the key" } else { "you" };
    let wordings = [
        format!(
            "Boxes group the nodes by the leading bits that they share with {subject}. Positions in a box are arbitrary."
        ),
        format!("More shared bits mean closer to {subject}. Positions in a box are arbitrary."),
        format!("More shared bits: closer to {subject}."),
    ];
    super::draw_explanation(canvas, padded(explanation), scene, &wordings.each_ref().map(String::as_str));

    let mut markers = Markers { scene, dots: BTreeMap::new(), legend: Legend::default() };
    markers.add_all(target.as_ref(), &crowd);
    let Markers { dots, mut legend, .. } = markers;
    let selected = ui.selected_row(Pane::Nodes);
    let map = Map { scene, center, crowd, highlights: dots, selected };

    let (depth, skipped) = choose_depth(&map, area, target.is_some());
    let mut has_shading = false;
    for map_box in lay_out(area, depth, skipped) {
        let mut title = map_box.prefix(scene, &center);
        let mut border = theme.frame;
        if map_box.is_innermost() {
            border = if target.is_some() { theme.mark } else { theme.accent };
            title.insert(0, Span::styled(if target.is_some() { "◆ " } else { "@ " }, border));
        }
        let count = map.crowd.running(&map_box.cpls);
        let noun = if demo.exists() { "node" } else { "peer" };
        let counts =
            if scene.hides_peer_counts() { Vec::new() } else { vec![pluralize(count, noun), count.to_string()] };
        has_shading |= map.draw_box(canvas, &map_box, BoxLabels { title, counts, border });
    }

    match map.crowd {
        Crowd::Demo { .. } => {
            legend = legend.merged(fault_legend(scene));
            legend.push("·", theme.quiet, "other node");
        }
        Crowd::Crawled { .. } => {
            legend.push("○", theme.quiet, "reached");
            legend.push("×", theme.bad, "unreachable");
        }
        Crowd::Known { .. } if state.peers.len() <= MAX_NAMED_PEERS => legend.push("○", Style::new(), "known peer"),
        Crowd::Known { .. } | Crowd::None => legend.push("·", theme.quiet, "known peer"),
    }
    if !demo.exists() {
        let gone = state.peers.filter_candidates().filter(|peer| peer.status == PeerStatus::Unreachable);
        let words: BTreeSet<&str> = gone.map(|peer| StatusLabel::for_peer(scene, &peer.id).word).collect();
        if !words.is_empty() {
            legend.push("×", theme.bad, Vec::from_iter(words).join(" or "));
        }
    }
    if has_shading {
        legend.push("░", theme.frame, "many nodes");
    }
    legend
}

/// Returns how often the keyspace is halved on the map, and how many outer halves the first box takes in beyond its own.
///
/// Outer halves are combined until the nodes of the innermost box fit into it.
fn choose_depth(map: &Map, area: Rect, has_key: bool) -> (u16, u16) {
    let closer_than = |cpl: u16| map.crowd.len(&(cpl..=KEY_BITS));
    // A demo network contains this node, which is the center if there is no key.
    let min_innermost = if !has_key && map.scene.demo.exists() { 2 } else { 1 };
    let areas = boxes::split(area, KEY_BITS.into());
    let max_depth = crate::view::widgets::canvas::to_u16(areas.len() - 1);
    let depth = (1..=max_depth).take_while(|cpl| closer_than(*cpl) >= min_innermost).last().unwrap_or(1);
    if depth < max_depth || max_depth == 0 {
        return (depth, 0);
    }

    let innermost = areas[areas.len() - 1];
    let room = boxes::capacity(padded(innermost.inner(ratatui::layout::Margin::new(1, 1)))) / 2;
    let fits = |skipped: &u16| closer_than(depth + skipped) <= room.min(map.scene.state.session.k.max(4));
    (depth, (0..KEY_BITS - depth).find(fits).unwrap_or(0))
}

/// The nodes that stand out on the map, and their legend.
struct Markers<'a> {
    scene: &'a Scene<'a>,
    dots: BTreeMap<Position, Dot>,
    legend: Legend,
}

impl Markers<'_> {
    /// Adds all markers. If a node qualifies for several, the one that is added first wins.
    fn add_all(&mut self, target: Option<&SortTarget>, crowd: &Crowd) {
        let Scene { state, demo, ui, theme, .. } = *self.scene;
        self.dots.insert(state.position, super::own_dot(self.scene));
        if matches!(crowd, Crowd::Known { .. }) {
            let gone = state.peers.filter_candidates().filter(|peer| peer.lost_at.is_some());
            for peer in gone.take(MAX_HIGHLIGHTS_PER_KIND) {
                self.insert(peer.id, Span::styled("×", theme.bad));
            }
        }

        let query = target.and_then(|target| {
            let queries = ui.followed_query(state).into_iter().chain(state.queries.iter());
            queries.take(64).find(|query| query.key == target.key)
        });
        let holders = target.map_or_else(Vec::new, |target| self.holders(target, query));
        if let Some(query) = query {
            self.add_path(query, &holders);
        }
        let has_providers = target.is_some_and(|target| target.kind == RecordKind::Provider);
        let (cut_off, reachable): (Vec<PeerId>, Vec<PeerId>) =
            holders.iter().partition(|holder| demo.are_partitioned(holder, &state.session.peer));
        let has_it = if has_providers { "has the record" } else { "has it" };
        self.add(&reachable, "■", theme.mark, [has_it, "has it"]);
        self.add(&cut_off, "▨", theme.active, ["has it, but cut off", "cut-off copy"]);

        if !holders.is_empty()
            && let Some(target) = target
        {
            let closest = demo.closest(&target.position, state.session.k, Some(&state.session.peer));
            let missing: Vec<PeerId> = closest
                .into_iter()
                .map(|index| demo.nodes[index].peer)
                .filter(|peer| !holders.contains(peer) && !demo.are_partitioned(peer, &state.session.peer))
                .collect();
            self.add(&missing, "□", theme.active.patch(theme.strong), ["close, but no copy", "no copy"]);
        }
        let sybils: Vec<PeerId> =
            demo.sybils().take(MAX_HIGHLIGHTS_PER_KIND).map(|index| demo.nodes[index].peer).collect();
        self.add(&sybils, "▲", theme.bad, ["sybil"; 2]);

        if let Some(lookup) = query.and_then(Query::lookup) {
            let peers = || lookup.peers.values().take(MAX_HIGHLIGHTS_PER_KIND);
            let responders: Vec<PeerId> =
                peers().filter(|peer| peer.stage == PeerStage::Responded).map(|peer| peer.id).collect();
            self.add_ordinary(responders.into_iter(), Some("responded"));
            self.add_ordinary(peers().filter(|peer| peer.stage == PeerStage::Failed).map(|peer| peer.id), None);
        }

        if matches!(crowd, Crowd::Known { .. }) && state.peers.len() <= MAX_NAMED_PEERS {
            for peer in state.peers.iter() {
                self.label(peer.id);
            }
        }
        if let Some(Row::Peer(peer)) = ui.selected_row(Pane::Nodes) {
            self.label(peer);
        }
    }

    /// Returns the nodes that hold the key: all of them in a demo network, and otherwise those that the query saw.
    fn holders(&self, target: &SortTarget, query: Option<&Query>) -> Vec<PeerId> {
        let demo = self.scene.demo;
        if self.scene.hides_holders() {
            return Vec::new();
        }
        if demo.exists() {
            let holders = demo.holders(target.kind, &target.key).take(MAX_HIGHLIGHTS_PER_KIND);
            return holders.map(|index| demo.nodes[index].peer).collect();
        }
        let peers = query.into_iter().flat_map(Query::lookup_peers);
        peers
            .filter(|peer| peer.has_record || peer.store_status == Some(StoreStatus::Done))
            .map(|peer| peer.id)
            .collect()
    }

    /// Numbers the peers whose referrals led to the closest peer. A peer that is stopped, cut off or dishonest keeps
    /// the glyph that says so.
    fn add_path(&mut self, query: &Query, holders: &[PeerId]) {
        let scene = self.scene;
        let Scene { state, demo, theme, .. } = *scene;
        let Some(lookup) = query.lookup() else { return };
        let Some(end) = lookup::closest_responder(lookup) else { return };
        let mut first_number = None;
        for (peer, number) in lookup::referral_path(lookup, end).into_iter().zip(PATH_NUMBERS) {
            let is_cut_off = demo.are_partitioned(&peer.id, &state.session.peer);
            if scene.is_stopped(&peer.id) || is_cut_off || query.is_attacker(&peer.id) {
                continue;
            }
            let is_holder = holders.contains(&peer.id);
            let color = if is_holder { theme.mark } else { theme.accent };
            let marker = if is_holder { "■ " } else { "" };
            let dot = self.insert(peer.id, Span::styled(number, theme.badge.patch(color)));
            dot.label = Some(format!("{marker}{}", names::short(scene, &peer.id)));
            first_number.get_or_insert(number);
        }
        if let Some(number) = first_number {
            self.legend.push(number, theme.selected, "lookup path");
        }
    }

    /// Adds peers with one glyph, whose meaning has a long and a short wording.
    fn add(&mut self, peers: &[PeerId], glyph: &'static str, style: Style, wordings: [&str; 2]) {
        for peer in peers {
            self.insert(*peer, Span::styled(glyph, style));
        }
        if !peers.is_empty() {
            self.legend.push_either(glyph, style, wordings);
        }
    }

    /// Adds peers that the lookup contacted. With a `meaning`, those that are honest and still running are green.
    fn add_ordinary(&mut self, peers: impl Iterator<Item = PeerId>, meaning: Option<&str>) {
        let Scene { demo, theme, .. } = *self.scene;
        let responded = Span::styled("●", theme.good);
        let count = self.dots.len();
        for peer in peers {
            let node = demo.index_of(&peer).map(|index| &demo.nodes[index]);
            let glyph = match node {
                Some(node) if demo.are_partitioned(&peer, &self.scene.state.session.peer) => {
                    demo_glyph(self.scene, node)
                }
                Some(node)
                    if meaning.is_none() || node.state != LifecycleState::Running || !node.is_honest_server() =>
                {
                    demo_glyph(self.scene, node)
                }
                None if meaning.is_none() => Span::styled("×", theme.bad),
                _ => responded.clone(),
            };
            self.insert(peer, glyph);
        }
        if self.dots.len() > count
            && let Some(meaning) = meaning
        {
            self.legend.push_span(responded, meaning);
        }
    }

    fn insert(&mut self, peer: PeerId, glyph: Span<'static>) -> &mut Dot {
        let Scene { state, demo, .. } = *self.scene;
        // Without a demo network or a crawl, only the Peers pane has rows to select.
        let pane = if demo.exists() || state.crawls.latest.is_some() { Pane::Nodes } else { Pane::Peers };
        let position = state.peers.position(&peer);
        self.dots.entry(position).or_insert_with(|| dot(peer, position, glyph, pane))
    }

    /// Shows a node's name, and the node itself if it has no marker yet.
    fn label(&mut self, peer: PeerId) {
        let scene = self.scene;
        let node = scene.demo.index_of(&peer).map(|index| &scene.demo.nodes[index]);
        let glyph = node.map_or_else(|| Span::raw("○"), |node| demo_glyph(scene, node));
        self.insert(peer, glyph).label.get_or_insert_with(|| names::short(scene, &peer));
    }
}
