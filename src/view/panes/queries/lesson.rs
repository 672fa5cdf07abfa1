//! The figures that a script's caption requests.

use ratatui::{
    layout::{Rect, Size},
    text::{Line, Span},
};

use super::{copies, hops};
use crate::{
    script::variables::RecordTarget,
    ui::{Pane, Spotlight},
    view::{
        Scene,
        diagrams::map::{self, KeyMap},
        panes::details::bucket,
        widgets::{
            canvas::{Canvas, padded, to_u16},
            detail::Detail,
            figure::LessonFigure,
            frame::Legend,
            line, names,
            xor::{self, Operand},
        },
    },
};
use kadscope_engine::{dht::IdSpace, event::RecordKind, format::pluralize, state::demo::DistanceOrder};

pub(super) const OWN_TREE_TITLE: &str = "your tree";

impl LessonFigure {
    /// Returns the figure that the current caption asks for, if it can be shown at this size.
    pub(crate) fn choose(scene: &Scene, size: Size) -> Option<Self> {
        let Scene { state, demo, ui, .. } = *scene;
        if demo.is_starting() || scene.chart_size.is_some() {
            return None;
        }
        let fits_map = map::fits(Rect::new(0, 0, size.width, size.height));
        match ui.figure(state)? {
            Spotlight::Keyspace if scene.knows_all_nodes() && fits_map => record(scene).map(|_| Self::Keyspace),
            Spotlight::Xor => Some(Self::Xor),
            Spotlight::Map if fits_map => Some(Self::Map),
            // Hide the bucket during a quiz, because its details would give away most answers.
            Spotlight::Bucket(cpl) if !scene.hides.details => Some(Self::Bucket(cpl)),
            Spotlight::Copies if scene.knows_all_nodes() => {
                let counts_down = record(scene)?.kind == RecordKind::Value && scene.counts_down();
                if counts_down && !scene.hides.holders && !ui.is_in_tour() {
                    Some(Self::Countdown)
                } else {
                    fits_map.then_some(Self::Copies)
                }
            }
            Spotlight::Hops if scene.knows_all_nodes() => describe_hops(scene, size.width).map(|_| Self::Hops),
            _ => None,
        }
    }

    /// Returns whether the figure consists of lines of text that determine its height. The other figures adapt to the
    /// area that they are given.
    pub(crate) fn is_text(self) -> bool {
        matches!(self, Self::Bucket(_) | Self::Countdown | Self::Hops)
    }

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Keyspace => "tree of the key",
            Self::Xor => "XOR distance",
            Self::Map => OWN_TREE_TITLE,
            Self::Bucket(_) => "one bucket",
            Self::Copies | Self::Countdown => "copies",
            Self::Hops => "hops",
        }
    }

    /// Draws the figure, and returns its legend.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
        match (self, record(scene)) {
            (Self::Keyspace, Some(record)) => KeyMap::before_lookup(scene, record.into()).draw(canvas, area),
            (Self::Copies, Some(record)) => KeyMap::for_copies(scene, record.into()).draw(canvas, area),
            (Self::Countdown, Some(record)) => {
                draw_detail(canvas, area, scene, copies::detail(scene, &record.key, area.width))
            }
            (Self::Keyspace | Self::Copies | Self::Countdown, None) => Legend::default(),
            (Self::Xor, _) => {
                draw_xor_examples(canvas, area, scene);
                Legend::default()
            }
            (Self::Map, _) => map::draw_own_table(canvas, area, scene, Pane::Peers),
            (Self::Bucket(cpl), _) => draw_detail(canvas, area, scene, bucket::overview(scene, cpl, area.width)),
            (Self::Hops, _) => {
                describe_hops(scene, area.width).map_or_default(|detail| draw_detail(canvas, area, scene, detail))
            }
        }
    }
}

fn record(scene: &Scene) -> Option<RecordTarget> {
    scene.ui.active_script()?.figure_record(scene.state)
}

fn describe_hops(scene: &Scene, width: u16) -> Option<Detail> {
    hops::detail(scene, scene.ui.followed_query(scene.state)?, width)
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
