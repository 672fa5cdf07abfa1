//! A lookup, as the Queries pane shows it: a sentence or two, the diagram, and the timeline of its requests.

mod contents;
pub(crate) mod diagram;
mod grid;
pub(crate) mod keyspace;
pub(crate) mod narration;
mod peer_state;
mod referrals;
pub(crate) mod timeline;

use ratatui::{
    layout::{Rect, Size},
    text::{Line, Span},
};

use crate::{
    ui::{ClickTarget, LookupView},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            frame::Legend,
            line, text,
        },
    },
};
use kadscope_engine::{
    command::ScriptVariable,
    dht::MAX_K,
    format::format_peer_count,
    state::{
        Lookup, Query, ResponseAnomaly,
        queries::lookup::{LookupPeer, PeerStage},
    },
};
use timeline::Timeline;

pub(crate) use diagram::Diagram;
pub(crate) use narration::tour_caption;

const MIN_SENTENCE_LINES: u16 = 2;
/// If there is room, the sentences always get this many lines, so that the diagram does not move as they change.
const RESERVED_SENTENCE_LINES: u16 = 3;
const MAX_SENTENCE_LINES: u16 = 4;
/// From this height on, longer sentences get more lines, and a blank line follows them.
const MIN_SPACIOUS_HEIGHT: u16 = 15;
/// The timeline appears below the diagram if there is room for its two title lines and this many requests.
const MIN_TIMELINE_ROWS: usize = 4;

/// Draws a query's current lookup, and returns the legend. `area` reaches from one side of the frame to the other.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let ui = scene.ui;
    let Some(lookup) = query.lookup() else { return Legend::default() };
    canvas.add_click_target(area, ClickTarget::Lookup(query.id, None));

    // In the tour, the card has the sentences.
    let area = if ui.is_in_tour() { area } else { draw_sentences(canvas, area, scene, query, lookup) };
    let timeline = Timeline::new(scene, query, lookup, padded(area).width, timeline::Scope::Requests);
    // The ranks in the timeline would give a guess away.
    let may_show_timeline = !scene.hides_next_step() && scene.quiz() != Some(ScriptVariable::Asked);
    if ui.lookup_view() == LookupView::Timeline && may_show_timeline {
        timeline.draw(canvas, area);
        return timeline.legend();
    }

    let mut diagram = Diagram::new(scene, query, lookup, padded(area).as_size());
    let is_narrated = ui.is_presenting() || ui.spotlight(scene.state).is_some();
    let timeline_height = to_u16(2 + timeline.len().min(MIN_TIMELINE_ROWS));
    let has_timeline = ui.lookup_view() == LookupView::Both
        && may_show_timeline
        && !is_narrated
        && timeline.len() > 0
        && diagram.height() + timeline_height <= area.height;
    if has_timeline {
        let spare = area.height.saturating_sub(to_u16(timeline.len() + 3));
        diagram.spread(spare);
        let has_blank_line = diagram.height() + timeline_height < area.height;
        timeline.draw(canvas, split_top(area, diagram.height() + u16::from(has_blank_line)).1);
    } else {
        diagram.spread(area.height);
    }
    diagram.draw(canvas, padded(area));
    if has_timeline { diagram.legend().merged(timeline.legend()) } else { diagram.legend() }
}

/// Returns the lines that a lookup needs to show everything, without blank lines between the rows of its diagram.
pub(crate) fn full_height(scene: &Scene, query: &Query, width: u16) -> u16 {
    let Some(lookup) = query.lookup() else { return 0 };
    let request_count = lookup.peers.values().filter(|peer| peer.requested_at.is_some()).count();
    let diagram = Diagram::new(scene, query, lookup, Size::new(width, u16::MAX));
    MAX_SENTENCE_LINES.saturating_add(diagram.height()).saturating_add(to_u16(request_count + 3))
}

/// Draws only the diagram, and returns its legend.
pub(crate) fn draw_diagram(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let Some(lookup) = query.lookup() else { return Legend::default() };
    let diagram = Diagram::new(scene, query, lookup, area.as_size());
    diagram.draw(canvas, area);
    diagram.legend()
}

/// Draws the sentences about a lookup, and returns the area below them.
fn draw_sentences(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query, lookup: &Lookup) -> Rect {
    let is_spacious = area.height >= MIN_SPACIOUS_HEIGHT;
    // A third line is worth more than the outermost row of the diagram.
    let max_lines = if is_spacious { MAX_SENTENCE_LINES } else { (area.height / 4).max(MIN_SENTENCE_LINES) };
    let lines = sentence_lines(scene, query, lookup, padded(area).width, max_lines);
    let height = to_u16(lines.len()).max(max_lines.min(RESERVED_SENTENCE_LINES));
    let (top, rest) = split_top(area, height);
    canvas.write_lines(padded(top), lines);
    rest
}

/// Wraps the sentences about a lookup into one paragraph. Later sentences are left out if they do not fit whole.
pub(crate) fn sentence_lines(
    scene: &Scene,
    query: &Query,
    lookup: &Lookup,
    width: u16,
    max_lines: u16,
) -> Vec<Line<'static>> {
    // Nearly every sentence mentions k.
    if scene.quiz() == Some(ScriptVariable::K) {
        return Vec::new();
    }

    let mut paragraph = String::new();
    let mut sentences = Vec::new();
    for sentence in narration::sentences(scene, query, lookup) {
        let content = format!("{} ", text::escape(&sentence.content));
        paragraph += &content;
        if !sentences.is_empty() && text::wrap(paragraph.trim_end(), width.into()).len() > max_lines.into() {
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
        current.referrer.and_then(|peer| lookup.peer(&peer)).filter(|hop| hop.depth < current.depth)
    {
        path.push(referrer);
        current = referrer;
    }
    path.reverse();
    path
}

pub(crate) fn closest_responder(lookup: &Lookup) -> Option<&LookupPeer> {
    lookup.peers.values().find(|hop| hop.stage == PeerStage::Responded)
}

pub(crate) fn format_oddities(oddities: &[ResponseAnomaly]) -> String {
    let descriptions = oddities.iter().map(|oddity| match oddity {
        ResponseAnomaly::TooManyPeers(count) => format!("returned {count} peers, more than {MAX_K}"),
        ResponseAnomaly::ContainsSender => "returned itself".to_owned(),
        ResponseAnomaly::ContainsLocalNode => "returned this node".to_owned(),
        ResponseAnomaly::UnroutablePeers(count) => {
            format!("returned {} without a usable address", format_peer_count(*count))
        }
    });
    descriptions.collect::<Vec<_>>().join(", ")
}
