//! What this node knows, before its first query: the routing table as a tree, or in a small window its buckets.

use ratatui::{layout::Rect, text::Line};

use super::{Scene, bucket_tree::BucketTree, buckets, canvas::Canvas, text};
use kadscope_engine::dht::Mode;

/// What the tree compares, for readers of a caption about a key.
pub(super) const COMPARED: &str = "This is what @ knows now. In this picture, further down is closer to @ itself.";
/// Minimum height for that sentence.
const TALL: u16 = 12;

/// Draws it. Returns the legend. `is_alone` tells that no caption of a script says what to do.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, is_alone: bool) -> Line<'static> {
    let has_tree = scene.state.buckets.entries() > 0 && BucketTree::new(scene, area.width).is_some();
    let words = match is_alone {
        true => invitation(scene),
        false if scene.demo.is_building() => text::building(scene.demo),
        false if has_tree && area.height >= TALL => COMPARED.to_owned(),
        false => String::new(),
    };
    let lines = if words.is_empty() { Vec::new() } else { text::wrap(&words, area.width.into()) };
    let below = canvas.write_above(area, lines.into_iter().map(Line::from).collect());
    draw_table(canvas, below, scene)
}

/// Draws the routing table without a sentence. Returns the legend.
pub(super) fn draw_table(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Line<'static> {
    if scene.state.buckets.entries() == 0 {
        return Line::default();
    }
    let Some(tree) = BucketTree::new(scene, area.width) else {
        buckets::draw_buckets(canvas, area, scene);
        return Line::default();
    };
    let rows = scene.state.buckets.depth() + 1; // no peers below them
    buckets::draw_tree(canvas, Rect { height: area.height.min(rows), ..area }, scene, &tree);
    buckets::tree_legend(scene, area.width)
}

/// Returns what one can do first.
fn invitation(scene: &Scene) -> String {
    let words = if scene.ui.is_replay() {
        "No queries yet. Press ) for the next."
    } else if scene.state.program.has_yet_to_respond() {
        return "This program does not respond yet.".to_owned();
    } else if scene.state.session.program.is_some() && !scene.state.queries.is_empty() {
        "No new queries since this window opened."
    } else if scene.state.session.program.is_some() {
        "No queries since this window opened."
    } else if scene.state.session.mode == Mode::Client {
        "Type `closest greeting` to look for the nodes closest to a word."
    } else {
        "Type `put greeting hello`, then `get greeting`."
    };
    if scene.state.buckets.entries() == 0 {
        let why = scene.state.why_program_has_no_peers().filter(|_| scene.state.program.has_table);
        return why.map_or_else(|| words.to_owned(), |why| text::clean(&format!("{words} {why}.")).into_owned());
    }
    format!("{words} Below is what this node (@) knows: few of the nodes far away, and nearly all that are close.")
}
