//! The map around a key: which nodes hold its record, which nodes should hold it, and how a lookup reached them.

use ratatui::layout::Rect;

use super::{
    builder::{Source, TreeBuilder},
    copies::{Copies, has_recovered},
    draw_answer_and_tree, draw_tree, lead_with_crawl,
    mark::Mark,
    tree::{Bracket, Center, MarkedRequest, Tree},
};
use crate::{
    ui::lists::node_list::SortTarget,
    view::{
        Scene,
        diagrams::lookup::{self, status},
        widgets::{canvas::Canvas, frame::Legend, names, page_writer::Answer, query_status::next_peers, text},
    },
};
use kadscope_engine::{
    dht::{Distance, Kind, PeerId},
    state::{
        Query,
        demo::DistanceOrder,
        queries::lookup::{PeerStage, StoreStatus},
    },
};

/// The maximum number of nodes to mark of each kind, such as holders or providers. It bounds the cost of a frame if
/// thousands of nodes hold the key or attack it.
const MAX_MARKS_PER_KIND: usize = 1_000;
const MAX_KEY_WIDTH: usize = 24;
const MAX_NAME_WIDTH: usize = 12;

pub(crate) struct KeyMap<'a> {
    scene: &'a Scene<'a>,
    target: SortTarget,
    query: Option<&'a Query>,
    role: Role,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// The map shows where a lookup would start.
    Preview,
    BelowLookup,
    /// The map is the top of the chart, whose arrows show the requests. It ignores a crawl.
    AboveChart,
    /// The map is part of the tour. It has a line for each hop of the tour's `put`, instead of the route.
    Tour,
    Standalone,
}

impl<'a> KeyMap<'a> {
    pub(crate) fn for_query(scene: &'a Scene<'a>, query: &'a Query) -> Self {
        Self { scene, target: scene.ui.target_of(query, scene.state), query: Some(query), role: Role::BelowLookup }
    }

    pub(super) fn above_chart(scene: &'a Scene<'a>, target: SortTarget, query: Option<&'a Query>) -> Self {
        Self { scene, target, query, role: Role::AboveChart }
    }

    pub(crate) fn with_last_lookup(scene: &'a Scene<'a>, target: SortTarget) -> Self {
        let Scene { state, ui, .. } = *scene;
        let mut queries = ui.followed_query(state).into_iter().chain(state.queries.iter());
        let query = queries.find(|query| query.key == target.key);
        Self { scene, target, query, role: Role::Standalone }
    }

    /// Creates a map of a record's copies. Outside the tour, a finished lookup is left out, so that the copies stand
    /// out.
    pub(crate) fn for_copies(scene: &'a Scene<'a>, target: SortTarget) -> Self {
        if scene.ui.is_in_tour() {
            let query = scene.state.queries.iter().find(|query| query.kind == Kind::Put && query.key == target.key);
            return Self { scene, target, query, role: Role::Tour };
        }
        let map = Self::with_last_lookup(scene, target);
        Self { query: map.query.filter(|query| query.finished.is_none()), ..map }
    }

    pub(crate) fn before_lookup(scene: &'a Scene<'a>, target: SortTarget) -> Self {
        Self { scene, target, query: None, role: Role::Preview }
    }

    /// Draws the map, and returns its legend.
    pub(crate) fn draw(&self, canvas: &mut Canvas, area: Rect) -> Legend {
        match self.build() {
            (tree, Some(answer)) => draw_answer_and_tree(canvas, area, self.scene, &answer, &tree),
            (tree, None) => draw_tree(canvas, area, self.scene, &tree),
        }
    }

    /// Returns the tree, and the sentence above it if it needs one.
    pub(super) fn build(&self) -> (Tree, Option<Answer>) {
        let scene = self.scene;
        let source = match Source::widest(scene) {
            Source::Crawl(_) if self.role == Role::AboveChart => Source::KnownPeers,
            source => source,
        };
        let mut builder =
            TreeBuilder::new(scene, source, Center::Key(self.format_key()), self.target.position, source.pane());
        let copies = Copies::new(scene, &self.target, &builder, self.query);
        let route = self.route();
        let requests = self.requests();
        let closer_faults = self.mark_nodes(&mut builder, &copies, &requests, &route);

        let mut tree = Tree {
            own_copy: copies.own_mark(),
            hides_names: self.is_guessed(),
            is_below_lookup: self.role == Role::BelowLookup,
            hides_route: self.role != Role::Standalone,
            is_preview: self.role == Role::Preview,
            ..builder.finish(copies.closest())
        };
        if tree.hides_counts {
            return (tree, None);
        }
        if !self.is_guessed() {
            let is_bare = self.role == Role::AboveChart;
            let bracket = if is_bare { copies.bare_bracket(&closer_faults) } else { copies.bracket(&closer_faults) };
            add_bracket(&mut tree, bracket, scene.state.session.k);
            // The chart may yet remove some nodes.
            if !scene.knows_all_nodes() && self.role != Role::AboveChart {
                name_counted_nodes(&mut tree);
            }
        }
        if self.shows_hops() {
            tree.requests =
                Some(requests.iter().rev().map(|(peer, request)| self.on_hop_line(peer, *request)).collect());
            return (tree, None);
        }
        tree.route = self.route_distances(&route);
        let answer = self.answer(&copies, &closer_faults);
        match self.role {
            Role::Standalone => (tree, answer.map(|answer| lead_with_crawl(scene, answer, self.query))),
            _ => (tree, answer),
        }
    }

    /// The lines of the hops tell how the lookup went, so a response stays there when the value is stored.
    fn on_hop_line(&self, peer: &PeerId, request: MarkedRequest) -> MarkedRequest {
        let has_responded = self.query.and_then(Query::lookup).is_some_and(|lookup| lookup.has_response_from(peer));
        MarkedRequest { mark: if has_responded { Mark::Responded } else { request.mark }, ..request }
    }

    fn shows_hops(&self) -> bool {
        match self.role {
            Role::Preview => self.scene.ui.is_in_tour(),
            Role::Tour => self.query.is_some(),
            Role::BelowLookup | Role::AboveChart | Role::Standalone => false,
        }
    }

    /// Returns the peers that the query has contacted or contacts next, closest first, and marked as in its diagram.
    fn requests(&self) -> Vec<(PeerId, MarkedRequest)> {
        let Some(query) = self.shown_query() else { return Vec::new() };
        let Some(lookup) = query.lookup() else { return Vec::new() };
        let next = next_peers(self.scene, query);
        let mut requests = Vec::new();
        for (distance, peer) in lookup.peers.iter().take(MAX_MARKS_PER_KIND) {
            let mark = match peer.stage {
                _ if next.contains(&peer.id) => Mark::Next,
                _ if peer.store_status == Some(StoreStatus::Pending) && query.finished.is_none() => Mark::Waiting,
                PeerStage::Responded => Mark::Responded,
                _ if peer.has_responded_late() && !self.scene.knows_all_nodes() => Mark::Responded,
                _ if self.role != Role::Tour && has_recovered(self.scene.state, query, peer) => continue,
                _ => match status::Status::for_request(self.scene, query, lookup, peer).mark {
                    status::Mark::Waiting => Mark::Waiting,
                    status::Mark::Silent => Mark::Unresponsive,
                    status::Mark::TooSlow => Mark::TooSlow,
                    status::Mark::Failed => Mark::Failed,
                    // The tour's caption counts all requests, so each of them needs a mark.
                    _ if self.role == Role::Tour && peer.requested_at.is_some() => Mark::NotNeeded,
                    _ => continue,
                },
            };
            requests.push((peer.id, MarkedRequest { distance: *distance, hop: usize::from(peer.depth) + 1, mark }));
        }
        requests
    }

    /// Returns whether the user is guessing the lookup's next requests. Marking the closest nodes would give them away.
    fn is_guessed(&self) -> bool {
        self.scene.hides.next_step && self.query.is_some_and(|query| query.finished.is_none())
    }

    /// Returns the query whose requests the map marks, or `None` if a quiz asks about them or the chart shows them.
    fn shown_query(&self) -> Option<&'a Query> {
        if self.scene.hides.route || self.role == Role::AboveChart { None } else { self.query }
    }

    /// Returns the chain of referrals that the lookup diagram highlights.
    fn route(&self) -> Vec<PeerId> {
        let query = self.shown_query().filter(|_| self.role != Role::Tour);
        query.map_or_else(Vec::new, |query| lookup::highlighted_path(self.scene, query))
    }

    /// Returns the distance to the key of each peer in `route`, for [`Tree::route`]. The list is empty until the first
    /// of the peers has responded.
    fn route_distances(&self, route: &[PeerId]) -> Option<Vec<Distance>> {
        if self.role == Role::AboveChart {
            return None;
        }
        let lookup = self.query?.lookup()?;
        let has_begun = route.first().is_some_and(|first| lookup.has_response_from(first));
        let distances = route.iter().map(|peer| self.scene.state.peers.position(peer).distance(&self.target.position));
        Some(if has_begun { distances.collect() } else { Vec::new() })
    }

    /// Marks the nodes that matter. A node keeps its first mark, so the most important kinds come first.
    ///
    /// Returns the fault of each demo node that is close enough to be among the k closest, but is excluded as faulty.
    fn mark_nodes(
        &self,
        builder: &mut TreeBuilder,
        copies: &Copies,
        requests: &[(PeerId, MarkedRequest)],
        route: &[PeerId],
    ) -> Vec<Mark> {
        let state = self.scene.state;
        let mut closer_faults = Vec::new();

        builder.mark(state.session.peer, Mark::ThisNode);
        if !self.is_guessed() {
            for peer in copies.marked_providers().take(MAX_MARKS_PER_KIND) {
                builder.mark(peer, builder.fault(&peer).unwrap_or(Mark::Provider));
            }
            mark_copies(builder, copies, requests);
            closer_faults = self.mark_closer_faults(builder, copies.closest().last());
        }
        for (peer, request) in requests {
            builder.mark(*peer, builder.fault(peer).unwrap_or(request.mark));
        }
        if self.role == Role::Preview {
            for entry in state.buckets.iter().flat_map(|bucket| &bucket.entries) {
                builder.mark(entry.peer, Mark::InTable);
            }
        }
        for peer in route {
            builder.mark(*peer, Mark::Plain);
        }
        closer_faults
    }

    /// Returns the text above the tree, if any is needed. A map below a lookup needs it only if the copies have changed
    /// since the query ended, which makes the lookup's narration out of date.
    fn answer(&self, copies: &Copies, closer_faults: &[Mark]) -> Option<Answer> {
        let is_needed = match self.role {
            Role::Preview => false,
            Role::BelowLookup => self.query.is_some_and(|query| copies.have_changed_since(query)),
            Role::Tour | Role::AboveChart | Role::Standalone => true,
        };
        is_needed.then(|| match self.target.peer {
            Some(_) => Answer::new(format!("The network around the peer {}.", self.format_key()), ""),
            // A quoted number would read as the value.
            None if self.scene.demo.ids.is_some() => {
                let label = text::escape_key(&self.scene.state.key_label(&self.target.key), MAX_KEY_WIDTH);
                copies.answer(&format!("key {label}"), closer_faults)
            }
            None => copies.answer(&self.format_key(), closer_faults),
        })
    }

    fn format_key(&self) -> String {
        match self.target.peer {
            Some(peer) => format!("“{}”", names::Label::short(self.scene, &peer).fit(MAX_KEY_WIDTH)),
            None => names::quoted_key(self.scene, &self.target.key, MAX_KEY_WIDTH),
        }
    }

    /// Marks the faulty demo nodes that are closer to the key than `boundary`, and returns their faults.
    fn mark_closer_faults(&self, builder: &mut TreeBuilder, boundary: Option<&PeerId>) -> Vec<Mark> {
        let demo = self.scene.demo;
        let nodes = demo.by_distance(self.target.position, DistanceOrder::ClosestFirst, None);
        let closer = nodes.map(|index| &demo.nodes[index]).take_while(|node| Some(&node.peer) != boundary);
        let mut faults = Vec::new();
        for node in closer.take(MAX_MARKS_PER_KIND) {
            if let Some(fault) = Mark::for_demo_fault(node, None) {
                builder.mark(node.peer, fault);
                faults.push(fault);
            }
        }
        faults
    }
}

/// Adds the bracket, unless it would span all peers. Unmarked nodes that lie inside the bracket without being among the
/// k closest get [`Mark::NoServer`], to set them apart.
fn add_bracket(tree: &mut Tree, bracket: Bracket, k: usize) {
    let Some((nearest, farthest)) = tree.closest.first().zip(tree.closest.last()) else { return };
    if tree.node_count() <= k + 1 {
        return;
    }
    for (_, node) in tree.nodes.range_mut(nearest..=farthest).filter(|(_, node)| node.mark == Mark::Plain) {
        node.mark = Mark::NoServer;
    }
    tree.bracket = Some(bracket);
}

/// Makes a bracket that spans a node which it does not count name those that it does.
pub(super) fn name_counted_nodes(tree: &mut Tree) {
    let (Some(bracket), Some(nearest), Some(farthest)) = (&mut tree.bracket, tree.closest.first(), tree.closest.last())
    else {
        return;
    };
    let spanned = tree.nodes.range(nearest..=farthest).rev();
    let (counted, others): (Vec<_>, Vec<_>) = spanned.partition(|(distance, _)| tree.closest.contains(distance));
    if others.is_empty() || counted.len() < tree.closest.len() {
        return;
    }
    let names: Vec<&str> = counted.iter().map(|(_, node)| node.name.word(MAX_NAME_WIDTH)).collect();
    let label = format!("{} closest: {}", names.len(), names.join(", "));
    if names.len() <= names::MAX_NAMED {
        bracket.labels.clear();
        bracket.subject = label;
    } else {
        bracket.labels.insert(0, label);
    }
}

/// Marks the holders and the k closest nodes. Until the closest nodes are expected to have a copy, their marks show the
/// state of the lookup's requests to them.
fn mark_copies(builder: &mut TreeBuilder, copies: &Copies, requests: &[(PeerId, MarkedRequest)]) {
    for (peer, mark) in copies.holder_marks().take(MAX_MARKS_PER_KIND) {
        builder.mark(peer, mark);
    }
    for peer in copies.closest() {
        let request = requests.iter().find(|(other, _)| other == peer).map(|(_, request)| request.mark);
        let mark = match (copies.vacancy_mark(peer), request) {
            (Mark::Closest, Some(mark))
            | (_, Some(mark @ (Mark::Next | Mark::Waiting | Mark::Unresponsive | Mark::TooSlow))) => mark,
            (vacancy, _) => vacancy,
        };
        builder.mark(*peer, builder.fault(peer).unwrap_or(mark));
    }
}
