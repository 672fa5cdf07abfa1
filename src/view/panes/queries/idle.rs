//! What the Queries pane shows in place of a lookup: the map of this node's buckets, or a figure that a lesson asks for.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{copies, hops, lone};
use crate::{
    ui::{Pane, Spotlight, lists::node_list::SortTarget},
    view::{
        Scene,
        diagrams::map::{self, KeyMap},
        panes::details::bucket,
        widgets::{
            canvas::{Canvas, padded, to_u16},
            detail::Detail,
            frame::Legend,
            line, names,
            prose::Prose,
            text,
            xor::{self, Operand},
        },
    },
};
use kadscope_engine::{
    dht::{IdSpace, Key, LAN_PROTOCOL},
    event::RecordKind,
    format::pluralize,
    state::Peer,
    state::demo::DistanceOrder,
    state::demo::LifecycleState,
};

/// The largest demo network that is checked for a full mesh, in which every node knows all the others. Lookups in a
/// full mesh take only one hop, so the hint suggests a larger network or a smaller k.
const MAX_FULL_MESH_SIZE: usize = 64;
/// The largest k for which the hint about a full mesh is omitted, because the user has already chosen small buckets.
const SMALL_K: usize = 4;
/// The hint suggests no key that is longer than this, such as a hash in hex.
const MAX_TYPED_KEY_CHARS: usize = 32;

pub(super) const OWN_TREE_TITLE: &str = "your tree";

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
    } else if !has_map(scene) && state.peers.iter().any(is_lan_ipfs_server) {
        "A peer is only a client here, but serves the LAN DHT of IPFS. To join that, restart with --network ipfs-lan."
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

/// A figure that a script's caption requests. It replaces the contents of the Queries pane.
pub(crate) enum LessonFigure {
    Keyspace(SortTarget),
    Xor,
    Map,
    Bucket(u16),
    Copies(SortTarget),
    Countdown(Key),
    Hops(Detail),
}

impl LessonFigure {
    /// Returns the figure that the current caption asks for, if it can be shown in `area`.
    pub(crate) fn new(scene: &Scene, area: Rect) -> Option<Self> {
        let Scene { state, demo, ui, .. } = *scene;
        if demo.is_starting() || scene.chart_size.is_some() {
            return None;
        }
        let record = ui.active_script()?.figure_record(state);
        match ui.figure(state)? {
            Spotlight::Keyspace if scene.knows_all_nodes() && map::fits(area) => Some(Self::Keyspace(record?.into())),
            Spotlight::Xor => Some(Self::Xor),
            Spotlight::Map if map::fits(area) => Some(Self::Map),
            // Hide the bucket during a quiz, because its details would give away most answers.
            Spotlight::Bucket(cpl) if !scene.hides.details => Some(Self::Bucket(cpl)),
            Spotlight::Copies if scene.knows_all_nodes() => {
                let record = record?;
                let counts_down = record.kind == RecordKind::Value && scene.counts_down();
                if counts_down && !scene.hides.holders && !ui.is_in_tour() {
                    Some(Self::Countdown(record.key))
                } else {
                    map::fits(area).then(|| Self::Copies(record.into()))
                }
            }
            Spotlight::Hops if scene.knows_all_nodes() => {
                hops::detail(scene, ui.followed_query(state)?, area.width).map(Self::Hops)
            }
            _ => None,
        }
    }

    /// Returns whether the figure consists of lines of text that determine its height. The other figures adapt to the
    /// area that they are given.
    pub(crate) fn is_text(&self) -> bool {
        matches!(self, Self::Bucket(_) | Self::Countdown(_) | Self::Hops(_))
    }

    pub(super) fn title(&self) -> &'static str {
        match self {
            Self::Keyspace(_) => "tree of the key",
            Self::Xor => "XOR distance",
            Self::Map => OWN_TREE_TITLE,
            Self::Bucket(_) => "one bucket",
            Self::Copies(_) | Self::Countdown(_) => "copies",
            Self::Hops(_) => "hops",
        }
    }

    /// Draws the figure, and returns its legend.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
        match self {
            Self::Keyspace(target) => KeyMap::before_lookup(scene, target).draw(canvas, area),
            Self::Xor => {
                draw_xor_examples(canvas, area, scene);
                Legend::default()
            }
            Self::Map => map::draw_own_table(canvas, area, scene, Pane::Peers),
            Self::Bucket(cpl) => draw_detail(canvas, area, scene, bucket::overview(scene, cpl, area.width)),
            Self::Copies(target) => KeyMap::for_copies(scene, target).draw(canvas, area),
            Self::Countdown(key) => draw_detail(canvas, area, scene, copies::detail(scene, &key, area.width)),
            Self::Hops(detail) => draw_detail(canvas, area, scene, detail),
        }
    }
}

/// Draws a [`Detail`] as a figure, and returns its legend. A figure cannot be scrolled, so if the area is too short,
/// the blank lines are dropped first, and then the last lines.
fn draw_detail(canvas: &mut Canvas, area: Rect, scene: &Scene, detail: Detail) -> Legend {
    let Detail { title, mut lines, legend } = detail;
    if !title.is_empty() {
        lines.insert(0, line::fit(title, &Span::styled(" · ", scene.theme.quiet), area.width.into()));
    }
    let height = usize::from(area.height);
    if lines.len() > height {
        lines.retain(|line| !line.spans.is_empty());
    }
    if lines.len() > height {
        canvas.lacks_rows = true;
        let hidden = lines.split_off(height.saturating_sub(1)).len();
        lines.push(Line::styled(format!("… {} in a taller window", pluralize(hidden, "more line")), scene.theme.quiet));
    }
    canvas.write_lines(area, lines);
    legend
}

/// Draws the XOR calculation of the distance from this node to every other demo node, closest first. A long list
/// continues in further columns, as far as they fit.
fn draw_distance_table(canvas: &mut Canvas, area: Rect, scene: &Scene, ids: IdSpace) {
    const COLUMN_GAP: usize = 3;

    let Scene { state, demo, theme, .. } = *scene;
    let area = padded(area);
    let others = demo.by_distance(state.position, DistanceOrder::ClosestFirst, None).skip(1);
    let mut rows: Vec<Line> = others
        .map(|index| {
            let mut row = xor::equation(theme, ids, &demo.nodes[index].position, &state.position);
            row.spans.insert(0, Span::styled(format!("{:>4}  ", format!("n{}", demo.node_number(index))), theme.quiet));
            row
        })
        .collect();

    let column_width = rows.iter().map(Line::width).max().unwrap_or(0) + COLUMN_GAP;
    let height = usize::from(area.height.saturating_sub(1)).max(1);
    let capacity = height * ((usize::from(area.width) + COLUMN_GAP) / column_width).max(1);
    if rows.len() > capacity {
        canvas.lacks_rows = true;
        let hidden = rows.split_off(capacity - 1).len();
        rows.push(Line::styled(format!("… {hidden} more"), theme.quiet));
    }

    let title = format!("Each node ⊕ you (n{}), closest first", ids.id_of(&state.position));
    canvas.print(area, area.x, area.y, &[Span::styled(title, theme.strong)]);
    let height = rows.len().div_ceil(rows.len().div_ceil(height).max(1));
    for (index, row) in rows.iter().enumerate() {
        let x = area.x + to_u16(index / height * column_width);
        canvas.print(area, x, area.y + 1 + to_u16(index % height), &row.spans);
    }
}

/// Draws worked examples of the XOR distance from this node to one peer each in the closest, the middle and the
/// farthest occupied bucket. With short IDs, this draws the distances to all nodes instead.
fn draw_xor_examples(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, theme, .. } = *scene;
    if let Some(ids) = scene.demo.ids {
        return draw_distance_table(canvas, area, scene, ids);
    }
    let buckets: Vec<_> = state.buckets.iter().collect();
    let mut examples = vec![buckets.len().saturating_sub(1), buckets.len() / 2, 0];
    examples.dedup();

    let mut lines = Vec::new();
    for bucket in examples.into_iter().filter_map(|index| buckets.get(index)) {
        let Some(entry) = bucket.entries.first() else { continue };
        let name = names::id(scene, &entry.peer);
        let operands = [
            Operand { name: "you", position: state.position },
            Operand { name: &name, position: state.peers.position(&entry.peer) },
        ];
        let example = xor::lines(scene, operands, &format!("so bucket #{}", bucket.cpl), padded(area).width.into());
        if !lines.is_empty() && lines.len() + 1 + example.len() > area.height.into() {
            break;
        }
        lines.push(Line::from(Span::styled(format!("Your distance to {name}"), theme.strong)));
        lines.extend(example);
        lines.push(Line::default());
    }
    canvas.write_lines(area, lines);
}

fn is_lan_ipfs_server(peer: &Peer) -> bool {
    peer.is_server == Some(false) && peer.kademlia_protocol() == Some(LAN_PROTOCOL)
}
