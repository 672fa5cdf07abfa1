//! The names of peers and keys on the screen.

use std::{cell::OnceCell, fmt};

use super::text;
use crate::view::Scene;
use kadscope_engine::{
    dht::{Key, PeerId, short_id},
    format::{Message, confusable::is_confusable, format_peer_count, list_names},
    state::{NameUse, Query},
};

/// A sentence lists at most this many peers by name, and otherwise gives their number.
pub(crate) const MAX_NAMED: usize = 4;
/// The minimum width to which a *claim*, the name that a peer has given itself, is truncated. With less room, the claim
/// is omitted.
const MIN_CLAIM_WIDTH: usize = 4;
/// The maximum width that a table adds to its peer column for claims, so that a long name cannot crowd out the other
/// columns.
const MAX_CLAIMS_WIDTH: usize = 11;
/// The maximum number of peers per list whose claims are measured to size a column. The limit keeps redrawing fast in a
/// large network.
const MAX_MEASURED_PEERS: usize = 256;

/// What the screen calls a peer, such as `n7`, `YAFq56`, `carol` or `YAFq56 (carol)`.
///
/// Any peer can claim any name. Unless the whole name can stand alone, the ID comes first and is never cut off.
#[derive(Clone, Debug)]
pub(crate) struct Label {
    pub(crate) id: String,
    pub(crate) claim: Option<String>,
    pub(crate) name_use: NameUse,
}

impl Label {
    /// Identifies a peer by its name if that can stand alone, and otherwise by its [`id`].
    pub(crate) fn short(scene: &Scene, peer: &PeerId) -> Self {
        let claim = claim(scene, peer);
        let name_use = match claim {
            Some(name) if !scene.shows_ids => scene.state.name_use(scene.demo, peer, name),
            _ => NameUse::BesideId,
        };
        Self { id: id(scene, peer), claim: claim.map(str::to_owned), name_use }
    }

    /// Like [`Self::short`], but calls this node "you", unless the user has several.
    pub(crate) fn short_or_you(scene: &Scene, peer: &PeerId) -> Self {
        if *peer == scene.state.session.peer && !scene.demo.own.exist() {
            return Self::plain("you".to_owned());
        }
        Self::short(scene, peer)
    }

    pub(crate) fn plain(id: String) -> Self {
        Self { id, claim: None, name_use: NameUse::BesideId }
    }

    /// Identifies a peer by the name of its demo node, if any, and the end of its peer ID.
    pub(crate) fn full_unmarked(scene: &Scene, peer: &PeerId) -> Self {
        let id = match scene.demo.label(peer) {
            Some(_) => format!("{} {}", id(scene, peer), short_id(peer)),
            None => short_id(peer),
        };
        Self { claim: claim(scene, peer).map(str::to_owned), ..Self::plain(id) }
    }

    /// Like [`Self::full_unmarked`], but appends "(this node)" to the label of the local node.
    pub(crate) fn full(scene: &Scene, peer: &PeerId) -> Self {
        let label = Self::full_unmarked(scene, peer);
        if *peer == scene.state.session.peer {
            return Self::plain(format!("{} (this node)", label.id));
        }
        label
    }

    pub(crate) fn width(&self) -> usize {
        match &self.claim {
            Some(name) if self.name_use == NameUse::Alone => text::width(name),
            claim => text::width(&self.id) + claim.as_deref().map_or(0, claim_width),
        }
    }

    /// Returns the name if it stands alone within `width` columns, and otherwise the ID.
    pub(crate) fn word(&self, width: usize) -> &str {
        self.name_alone(width).unwrap_or(&self.id)
    }

    fn name_alone(&self, width: usize) -> Option<&str> {
        self.claim.as_deref().filter(|name| self.name_use == NameUse::Alone && text::width(name) <= width)
    }

    /// Returns the name if it stands alone within `width` columns, and otherwise the ID with as much of it as fits.
    pub(crate) fn fit(&self, width: usize) -> String {
        self.name_alone(width).map_or_else(|| self.fit_with_id(width), str::to_owned)
    }

    /// Returns the ID with as much of the claimed name as fits into `width` columns.
    pub(crate) fn fit_with_id(&self, width: usize) -> String {
        let room = width.saturating_sub(text::width(&self.id) + claim_width(""));
        match &self.claim {
            Some(claim) if room >= text::width(claim).min(MIN_CLAIM_WIDTH) => {
                format!("{} ({})", self.id, text::truncate(claim, room))
            }
            _ => self.id.clone(),
        }
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.fit(usize::MAX))
    }
}

/// A [`Label`] for a place where the name matters more than the ID. A name that could stand alone, but is too long, reads `(barth…)`.
pub(crate) struct NameFirst<'a> {
    scene: Scene<'a>,
    peer: PeerId,
    label: Label,
    /// The names of other nodes that begin like this one. They are searched for only if it has to be cut.
    similar_names: OnceCell<Vec<&'a str>>,
}

impl<'a> NameFirst<'a> {
    pub(crate) fn new(scene: &Scene<'a>, peer: &PeerId, label: Label) -> Self {
        Self { scene: *scene, peer: *peer, label, similar_names: OnceCell::new() }
    }

    pub(crate) fn width(&self) -> usize {
        self.label.width()
    }

    /// Fits the label into `width` columns. The ID stays if the name could be taken for something else.
    pub(crate) fn fit(&self, width: usize) -> String {
        let room = width.saturating_sub("()".len());
        match &self.label.claim {
            Some(claim) if self.width() > width && self.is_distinct(claim, room) => {
                format!("({})", text::truncate(claim, room))
            }
            _ if self.width() > width => self.fit_own_name(width).unwrap_or_else(|| self.label.fit(width)),
            _ => self.label.fit(width),
        }
    }

    /// Shortens the name of one of a viewer's nodes in the middle, because such names often differ only at their end.
    fn fit_own_name(&self, width: usize) -> Option<String> {
        let own = &self.scene.demo.own;
        let short = text::truncate_middle(&own.get(&self.peer)?.name, width);
        let namesakes = own.nodes.iter().filter(|node| text::truncate_middle(&node.name, width) == short);
        (namesakes.count() == 1).then(|| short.into_owned())
    }

    /// Returns whether the part of `claim` that fits into `room` columns identifies the peer.
    fn is_distinct(&self, claim: &str, room: usize) -> bool {
        let state = self.scene.state;
        let find_similar = || {
            let others = state.peers.names().filter(|(other, _)| *other != self.peer).map(|(_, name)| name);
            others.chain(state.name.as_deref()).filter(|name| look_alike(claim, name, MIN_CLAIM_WIDTH)).collect()
        };
        let is_cut_alike =
            || self.similar_names.get_or_init(find_similar).iter().any(|name| look_alike(claim, name, room));
        self.label.name_use == NameUse::Alone && room >= MIN_CLAIM_WIDTH && !is_cut_alike()
    }
}

/// Returns whether two names are easily mistaken for each other when they are cut to `width` columns.
fn look_alike(left: &str, right: &str, width: usize) -> bool {
    let left = text::truncate(left, width).to_lowercase();
    let right = text::truncate(right, width).to_lowercase();
    left == right || is_confusable(&left, &right)
}

/// Returns the name that a peer has given itself with `--name`. Exported web pages omit these names, because they may
/// be published.
fn claim<'a>(scene: &Scene<'a>, peer: &PeerId) -> Option<&'a str> {
    if scene.ui.is_web_page() {
        return None;
    }
    scene.state.claimed_name(scene.demo, peer)
}

fn claim_width(claim: &str) -> usize {
    text::width(claim) + " ()".len()
}

/// Returns how much wider a column of peers has to be to show their claimed names.
pub(crate) fn claims_width(scene: &Scene) -> usize {
    let peers = scene.state.peers.iter().take(MAX_MEASURED_PEERS);
    let crawled = scene.state.crawls.latest.iter().flat_map(|crawl| &crawl.peers).take(MAX_MEASURED_PEERS);
    let names = peers.filter_map(|peer| peer.name.as_deref()).chain(crawled.filter_map(|peer| peer.name.as_deref()));
    names.map(claim_width).max().unwrap_or(0).min(MAX_CLAIMS_WIDTH)
}

/// Returns the identifier by which the user can refer to a peer in a command: the name of its demo node, such as `n7`,
/// or else the end of its peer ID.
pub(crate) fn id(scene: &Scene, peer: &PeerId) -> String {
    scene.demo.shown_name(peer)
}

/// Returns the text of [`Label::short`].
pub(crate) fn short(scene: &Scene, peer: &PeerId) -> String {
    Label::short(scene, peer).to_string()
}

/// Returns the text of [`Label::full`].
pub(crate) fn full(scene: &Scene, peer: &PeerId) -> String {
    Label::full(scene, peer).to_string()
}

/// Returns the text of a message, with a label for each peer that it mentions.
pub(crate) fn render(scene: &Scene, message: &Message) -> String {
    for_screen(scene, message).with_names(|peer| Some(short(scene, peer)))
}

/// Like [`render`], but for the result of a command. If the user has chosen the IDs of the demo nodes, the nodes are
/// always named in binary (`1010` rather than `n10`), as in a script's output.
pub(crate) fn render_result(scene: &Scene, message: &Message) -> String {
    let label = |peer: &PeerId| Label { id: scene.demo.short_name(peer), ..Label::short(scene, peer) };
    for_screen(scene, message).with_names(|peer| Some(label(peer).to_string()))
}

/// Names the key in a message as it was typed, and gives its time by the clock.
fn for_screen(scene: &Scene, message: &Message) -> Message {
    scene.state.label_key_in(message).with_time(|at| scene.format_when(at))
}

/// Returns the label of a key for use in a sentence.
pub(crate) fn quoted_key(scene: &Scene, key: &Key, max_width: usize) -> String {
    let label = text::escape_key(&scene.state.key_label(key), max_width);
    if label.starts_with('"') { label } else { format!("“{label}”") }
}

/// Lists the short names of up to `limit` peers, and counts the rest, as in `n1, n2 and 3 more`.
pub(crate) fn format_list(scene: &Scene, peers: &[PeerId], limit: usize) -> String {
    list_names(peers.iter().map(|peer| short(scene, peer)), limit, 0)
}

/// Lists peers by name, as in `n1, n2 and n3`. With more than `MAX_NAMED` peers, returns a count such as `7 peers`.
pub(crate) fn in_sentence(scene: &Scene, peers: &[PeerId]) -> String {
    if peers.len() > MAX_NAMED {
        return format_peer_count(peers.len());
    }
    join_with_and(&peers.iter().map(|peer| short(scene, peer)).collect::<Vec<_>>())
}

/// Like [`in_sentence`], but if this node is among the nodes, the list starts with `own_name`.
pub(crate) fn with_this_node(scene: &Scene, nodes: &[PeerId], own_name: &str) -> String {
    let others: Vec<PeerId> = nodes.iter().copied().filter(|peer| *peer != scene.state.session.peer).collect();
    match others.len() {
        0 => own_name.to_owned(),
        count if count == nodes.len() => in_sentence(scene, &others),
        2..=MAX_NAMED => format!("{own_name}, {}", in_sentence(scene, &others)),
        _ => format!("{own_name} and {}", in_sentence(scene, &others)),
    }
}

/// Names the provider in a phrase about a provider record, such as "points to n7". The result is one word if there
/// is exactly one provider, and otherwise "a provider".
pub(crate) fn pointee(scene: &Scene, only_provider: Option<PeerId>) -> String {
    only_provider
        .map_or_else(|| "a provider".to_owned(), |peer| Label::short_or_you(scene, &peer).word(usize::MAX).to_owned())
}

fn join_with_and(names: &[String]) -> String {
    match names.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => "no peers".to_owned(),
    }
}

/// Returns the width of a column of demo node names, which fits both the longest name and the title "peer".
pub(crate) fn demo_name_width(scene: &Scene) -> usize {
    let last = scene.demo.nodes.indices().next_back();
    last.map_or(0, |index| scene.demo.node_name(index).len()).max("peer".len())
}

/// Returns the short name of a peer, or "you" for this node.
pub(crate) fn short_or_you(scene: &Scene, peer: &PeerId) -> String {
    Label::short_or_you(scene, peer).to_string()
}

/// Returns the key or the peer that a query looks for.
pub(crate) fn target(scene: &Scene, query: &Query) -> String {
    render(scene, &scene.state.target_label(query))
}
