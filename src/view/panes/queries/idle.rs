//! What the Queries pane shows before the first query: a hint, and the map of this node's buckets.

use ratatui::{layout::Rect, style::Style, text::Line};

use super::lone;
use crate::{
    ui::Pane,
    view::{
        Scene,
        diagrams::map,
        widgets::{
            canvas::{Canvas, padded},
            frame::Legend,
            line,
            prose::Prose,
            text,
        },
    },
};
use kadscope_engine::{dht::Key, event::RecordKind, format::uppercase_first, state::demo::LifecycleState};

/// The largest demo network that is checked for a full mesh, in which every node knows all the others. Lookups in a
/// full mesh take only one hop, so the hint suggests a larger network or a smaller k.
const MAX_FULL_MESH_SIZE: usize = 64;
/// The largest k for which the hint about a full mesh is omitted, because the user has already chosen small buckets.
const SMALL_K: usize = 4;
/// The hint suggests no key that is longer than this, such as a hash in hex.
const MAX_TYPED_KEY_CHARS: usize = 32;

pub(super) fn has_map(scene: &Scene) -> bool {
    scene.state.buckets.entry_count() > 0
}

/// Draws a hint and the map, and returns the legend.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let area = padded(area);
    let max_lines = if has_map(scene) { (area.height / 4).max(2) } else { area.height };
    let rest = canvas.write_above(area, hint_lines(scene, area.width.into(), max_lines.into()));
    if scene.state.is_alone() {
        map::draw_empty_table(canvas, rest, scene)
    } else if has_map(scene) && map::fits(rest) {
        map::draw_own_table(canvas, rest, scene, Pane::Peers)
    } else {
        Legend::default()
    }
}

fn hint_lines(scene: &Scene, width: usize, max_lines: usize) -> Vec<Line<'static>> {
    let hint = if scene.demo.is_starting() {
        Prose::plain(&text::format_startup_progress(scene.demo))
    } else if scene.hides.idle_hint {
        return Vec::new();
    } else if let Some(command) = lone::second_node_command(scene) {
        return lone::advice(scene, &command, width);
    } else {
        hint(scene)
    };
    line::wrap(&hint.spans(scene, Style::new()), width, max_lines)
}

/// Returns the hint above the map, which suggests a first command or explains why there are no queries.
pub(super) fn hint(scene: &Scene) -> Prose {
    let Scene { state, ui, .. } = *scene;
    let is_easy_to_type =
        |&(kind, key): &(RecordKind, &Key)| state.key_argument(kind, key).chars().count() <= MAX_TYPED_KEY_CHARS;
    let hint = if ui.is_replay() {
        "No queries yet. Press the ) key to skip ahead."
    } else if state.program.is_awaiting_first_poll() {
        return Prose::new("The program has not responded yet.");
    } else if state.session.program.is_some() && !state.queries.is_empty() {
        "No new queries since kadscope attached."
    } else if state.session.program.is_some() {
        "No queries since kadscope attached."
    } else if let Some((kind, key)) = newest_record(scene).filter(is_easy_to_type) {
        let (command, purpose) = match kind {
            RecordKind::Value => ("get", " to fetch its value."),
            RecordKind::Provider => ("providers", " to find out who has it."),
        };
        return Prose::new("Type ").command(&format!("{command} {}", state.key_argument(kind, key))).text(purpose);
    } else if let Some(ids) = scene.demo.ids {
        let key = ids.format(ids.size() / 2);
        return Prose::new("Type ")
            .command(&format!("put {key} hello"))
            .text(", then ")
            .command(&format!("get {key}"))
            .text(".");
    } else if !has_map(scene)
        && let Some(reason) = state.peers.iter().find_map(|peer| state.explain_other_dht(peer))
    {
        return Prose::plain(&format!("{}.", uppercase_first(&reason)));
    } else if !has_map(scene) {
        "Queries need a peer in the routing table."
    } else if is_full_mesh(scene) {
        "All nodes here know each other. For longer lookups, try `kadscope demo 1000` or --k 4."
    } else if !scene.suggests_put() {
        "Type `closest greeting` to find the peers closest to a key."
    } else {
        "Type `put color blue`, then `get color`."
    };
    match state.explain_empty_program_table() {
        Some(reason) if state.buckets.entry_count() == 0 && state.program.has_table => {
            Prose::new(hint).text(&format!(" {reason}."))
        }
        _ => Prose::new(hint),
    }
}

/// Returns a record that the user can look up. In a large real network, strangers store new ones all the time.
fn newest_record<'a>(scene: &Scene<'a>) -> Option<(RecordKind, &'a Key)> {
    if scene.demo.exists() {
        return scene.demo.newest_record().map(|(kind, key)| (*kind, key));
    }
    let (_, record) = scene.state.records.iter().next()?;
    let kind = if record.identity.provider().is_none() { RecordKind::Value } else { RecordKind::Provider };
    (has_map(scene) && scene.small_network_size().is_some()).then_some((kind, &record.identity.key))
}

fn is_full_mesh(scene: &Scene) -> bool {
    let Scene { state, demo, .. } = *scene;
    let others = demo.count(LifecycleState::Running).saturating_sub(1);
    (2..=MAX_FULL_MESH_SIZE).contains(&state.session.nodes)
        && state.session.k > SMALL_K
        && demo.running_nodes().all(|(_, node)| node.table_size >= others)
}
