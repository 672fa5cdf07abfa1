//! Draws a lookup as the Queries pane shows it: a sentence or two of narration, and below them the diagram of its
//! peers.
//!
//! The diagram has a row for each peer, and ends with a row for the key. These terms are used throughout:
//!
//! - The *titles* are the column titles in the first line.
//! - The *divider* is the dashed line above the k closest peers.
//! - A *fold* is a line such as "12 more", which stands in for peers that get no row of their own.
//! - The *path* is the highlighted chain of referrals from this node to one peer.
//! - In a *guess*, the user predicts which peers a paused lookup will query next. The *choices* are the peers on offer.

mod bars;
mod cause;
mod diagram;
mod fold;
mod hashes;
mod layout;
pub(crate) mod narration;
mod records;
mod rows;
pub(super) mod status;
mod tree;

use ratatui::{
    layout::{Rect, Size},
    text::{Line, Span},
};

use crate::{
    ui::ClickTarget,
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            frame::Legend,
            layout::Arrangement,
            line, text,
        },
    },
};
use kadscope_engine::{
    dht::{Kind, MAX_K},
    format::format_peer_count,
    state::{
        Lookup, Query, ResponseAnomaly,
        queries::lookup::{LookupPeer, PeerStage},
    },
};
use rows::{Importance, Rows};

pub(crate) use diagram::Diagram;
pub(crate) use narration::tour_caption;
pub(crate) use records::is_outdated;
pub(super) use records::record_statuses;
pub(super) use rows::highlighted_path;
pub(crate) use status::{describe_problem, failure_word};

const MIN_SENTENCE_LINES: u16 = 2;
/// If there is room, the sentences always get this many lines, so that the diagram does not move as they change.
const RESERVED_SENTENCE_LINES: u16 = 3;
const MAX_SENTENCE_LINES: u16 = 4;
/// The minimum height at which the sentences may take up to `MAX_SENTENCE_LINES` lines.
const MIN_SPACIOUS_HEIGHT: u16 = 15;
/// The lines of a diagram that show no peer: the titles, this node, the divider and the key.
const LINES_WITHOUT_PEERS: u16 = 4;
/// Below this height, a diagram that lacks room for its essential peers always drops its column titles.
const MIN_HEIGHT_TO_KEEP_TITLES: u16 = 9;
/// The lines that a guess needs in addition to its choices: the titles and the key.
const LINES_BESIDE_CHOICES: u16 = 2;

/// Draws a query's current lookup, and returns the legend. `area` is the full width inside the pane's border, because
/// this function adds the padding.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let Some(lookup) = query.lookup() else { return Legend::default() };
    canvas.add_click_target(area, ClickTarget::Lookup(query.id, None));

    let area = padded(area);
    let sentences = fit_sentences(scene, query, lookup, area, canvas.layout.puts_peers_first(scene));
    let (_, rest) = split_top(area, to_u16(sentences.len()));
    let is_left_to_caption = is_described_by_caption(scene, query)
        && (canvas.layout.picture.is_some() || narration_displaces_closest(scene, query, lookup, area, rest));
    let area = if scene.hides.narration || is_left_to_caption { area } else { canvas.write_above(area, sentences) };
    draw_diagram(canvas, area, scene, query)
}

/// Returns whether a script's diagram shows all of the closest peers in the `whole` area, but not in the `rest` that
/// the narration leaves.
fn narration_displaces_closest(scene: &Scene, query: &Query, lookup: &Lookup, whole: Rect, rest: Rect) -> bool {
    scene.spotlight.is_some()
        && !Diagram::new(scene, query, lookup, rest.as_size()).shows_all_closest()
        && Diagram::new(scene, query, lookup, whole.as_size()).shows_all_closest()
}

/// Returns whether a script's caption and the diagram make the narration redundant.
fn is_described_by_caption(scene: &Scene, query: &Query) -> bool {
    if query.finished.is_some() {
        // The diagram shows which peers hold provider records, but only the narration lists the providers.
        return query.providers.is_empty();
    }
    scene.hides.step_narration
}

/// Draws only the diagram, and returns its legend.
pub(crate) fn draw_diagram(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let Some(lookup) = query.lookup() else { return Legend::default() };
    let essential = if canvas.layout.puts_peers_first(scene) { essential_height(scene, query, lookup) } else { 0 };
    canvas.lacks_rows = essential > area.height + 1;

    let size = area.as_size();
    let is_described = canvas.layout.arrangement == Arrangement::CaptionColumn && query.finished.is_some();
    let hides_closest = is_described && titles_displace_closest(scene, query, lookup, size);
    let has_titles = has_room_for_titles(area.height, essential) && !hides_closest;

    let diagram = if has_titles {
        Diagram::new(scene, query, lookup, size)
    } else {
        Diagram::without_titles(scene, query, lookup, size)
    };
    let (titles, body) = split_top(area, has_titles.into());
    diagram.draw_titles(canvas, titles);
    diagram.draw_rows(canvas, body);
    diagram.legend()
}

/// Returns whether a diagram of this `height` can spare a line for its column titles.
fn has_room_for_titles(height: u16, essential_height: u16) -> bool {
    match essential_height.saturating_sub(height) {
        0 => true,
        1 => false,
        // One more line would not make the essential peers fit.
        _ => height >= MIN_HEIGHT_TO_KEEP_TITLES,
    }
}

/// Returns whether the diagram shows all of the closest peers only if it drops its column titles.
fn titles_displace_closest(scene: &Scene, query: &Query, lookup: &Lookup, size: Size) -> bool {
    !Diagram::new(scene, query, lookup, size).shows_all_closest()
        && Diagram::without_titles(scene, query, lookup, size).shows_all_closest()
}

/// Returns the height that a lookup needs to show its sentences and all of its peers.
pub(crate) fn full_height(peer_count: usize) -> u16 {
    to_u16(peer_count).saturating_add(MAX_SENTENCE_LINES + LINES_WITHOUT_PEERS)
}

/// Returns the smallest height that shows all peers. For a small lookup, this is one line less than [`full_height`],
/// because the sentences get fewer lines below `MIN_SPACIOUS_HEIGHT`.
pub(crate) fn least_height(peer_count: usize) -> u16 {
    let full = full_height(peer_count);
    if full <= MIN_SPACIOUS_HEIGHT { full - 1 } else { full }
}

/// Returns the wrapped sentences above the diagram, padded with blank lines so that the diagram stays in place.
fn fit_sentences(
    scene: &Scene,
    query: &Query,
    lookup: &Lookup,
    area: Rect,
    puts_peers_first: bool,
) -> Vec<Line<'static>> {
    let is_spacious = area.height >= MIN_SPACIOUS_HEIGHT;
    // In a short area, the sentences get two or three lines. From a height of 12, they get the third even if that costs
    // the diagram its least important row.
    let max_lines = if is_spacious {
        MAX_SENTENCE_LINES
    } else {
        let unused = area.height.saturating_sub(to_u16(lookup.peers.len()).saturating_add(LINES_WITHOUT_PEERS));
        let unused = if query.finished.is_some() { unused } else { 0 };
        (area.height / 4).max(unused).clamp(MIN_SENTENCE_LINES, RESERVED_SENTENCE_LINES)
    };
    let max_lines =
        spare_lines(scene, query, lookup, area, puts_peers_first).map_or(max_lines, |spare| spare.min(max_lines));
    let mut lines = sentence_lines(scene, query, lookup, area.width, max_lines);
    lines.resize(lines.len().max(max_lines.min(RESERVED_SENTENCE_LINES).into()), Line::default());
    lines
}

/// Returns how many lines the sentences may take so that the diagram keeps its [`essential_height`], or `None` if the
/// sentences need not make room for the diagram.
///
/// Normally, they make room only if the query has a [`narration::brief_result`] and at least one line remains for it.
/// With `puts_peers_first`, they always make room, but keep enough lines for the brief result or the first sentence.
fn spare_lines(scene: &Scene, query: &Query, lookup: &Lookup, area: Rect, puts_peers_first: bool) -> Option<u16> {
    let spare = || area.height.saturating_sub(essential_height(scene, query, lookup));
    match (narration::brief_result(scene, query), puts_peers_first) {
        (None, false) => None,
        (Some(_), false) => Some(spare()).filter(|spare| *spare > 0),
        (Some(_), true) => Some(spare().max(1)),
        (None, true) => {
            let headline = narration::sentences(scene, query, lookup).into_iter().next()?;
            Some(spare().max(to_u16(text::wrap(&headline.content, area.width.into()).len())))
        }
    }
}

/// Returns the lines that the diagram needs for the peers that matter, such as the holders and the path to them.
pub(crate) fn essential_height(scene: &Scene, query: &Query, lookup: &Lookup) -> u16 {
    let rows = Rows::new(scene, query, lookup);
    let count = |least: Importance| to_u16(rows.peers.iter().filter(|row| row.importance >= least).count());
    let has_found_closest = query.kind == Kind::Closest && query.finished.is_some();
    let least = if has_found_closest { Importance::Closest } else { Importance::Notable };
    match count(Importance::Choice) {
        // Every peer is essential and there is no divider, so no line is needed for a fold or a divider.
        0 if rows.divider.is_none() && usize::from(count(least)) == rows.peers.len() => {
            count(least).saturating_add(LINES_WITHOUT_PEERS - 1)
        }
        // The fold needs no extra line: a short diagram drops its divider, and the fold takes that line.
        0 => count(least).saturating_add(LINES_WITHOUT_PEERS),
        choices => choices.saturating_add(LINES_BESIDE_CHOICES),
    }
}

/// Wraps the sentences about a lookup into one paragraph. Later sentences are left out if they do not fit whole.
pub(crate) fn sentence_lines(
    scene: &Scene,
    query: &Query,
    lookup: &Lookup,
    width: u16,
    max_lines: u16,
) -> Vec<Line<'static>> {
    // While a quiz asks for k, show no sentences, because nearly all of them would give it away.
    if scene.hides.k {
        return Vec::new();
    }

    let mut paragraph = String::new();
    let mut sentences = Vec::new();
    for sentence in narration::sentences(scene, query, lookup) {
        let content = format!("{} ", text::escape(&sentence.content));
        paragraph += &content;
        if text::wrap(paragraph.trim_end(), width.into()).len() > max_lines.into() {
            if sentences.is_empty() {
                let brief = narration::brief_result(scene, query).map(|brief| text::escape(&brief).into_owned());
                sentences.push(Span::styled(brief.unwrap_or(content), sentence.style));
            }
            break;
        }
        sentences.push(Span::styled(content, sentence.style));
    }
    line::wrap(&sentences, width.into(), max_lines.into())
}

/// Returns the chain of referrals that led to a peer, starting with a peer from this node's routing table.
pub(crate) fn referral_path<'a>(lookup: &'a Lookup, end: &'a LookupPeer) -> Vec<&'a LookupPeer> {
    let mut path = vec![end];
    let mut current = end;
    // A referrer always has a lower hop number, so the check also guards against cycles in a damaged recording.
    while let Some(referrer) =
        current.referrer.and_then(|peer| lookup.peer(&peer)).filter(|peer| peer.depth < current.depth)
    {
        path.push(referrer);
        current = referrer;
    }
    path.reverse();
    path
}

pub(crate) fn closest_responder(lookup: &Lookup) -> Option<&LookupPeer> {
    lookup.peers.values().find(|peer| peer.stage == PeerStage::Responded)
}

pub(crate) fn format_oddities(oddities: &[ResponseAnomaly]) -> String {
    let descriptions = oddities.iter().map(|oddity| match oddity {
        ResponseAnomaly::TooManyPeers(count) => format!("returned {count} peers, more than {MAX_K}"),
        ResponseAnomaly::UnroutablePeers(count) => {
            format!("returned {} without a usable address", format_peer_count(*count))
        }
    });
    descriptions.collect::<Vec<_>>().join(", ")
}
