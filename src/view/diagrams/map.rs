//! The map: the keyspace as boxes that are halved again and again toward a center.
//!
//! Each box is a subtree of the keyspace, and corresponds to one bucket or one row of the lookup diagram.
//!
//! ```text
//! ╭ #0 0… ─────────╮╭ #1 11… ───────────────────╮
//! │  ·   ○    ·    │╰──────────── 20 of 49 known╯
//! │    ·    ○   ·  │╭ #2 100… ───╮╭ #3+ 101… ───╮
//! │  ○    ·     ·  ││  ○   ·  ○  ││ ○ @ you   ○ │
//! ╰ 20 of 102 known╯╰────────────╯╰─────────────╯
//! ```
//!
//! The place of a node inside its box means nothing. It is derived from the node's hash, so it stays the same from frame to
//! frame.

mod boxes;
mod crowd;
mod network;
mod table;

pub(crate) use crowd::fault_legend;
pub(crate) use network::draw_network;
pub(crate) use table::{draw_own_table, draw_remote_table};

use std::{collections::BTreeMap, ops::RangeInclusive};

use ratatui::{
    layout::Rect,
    style::Style,
    text::Span,
    widgets::{Block, BorderType},
};

use crate::{
    ui::{ClickTarget, Row},
    view::{
        Scene,
        widgets::{
            bits,
            canvas::{Canvas, padded, to_u16},
            frame, line, text,
        },
    },
};
use crowd::Crowd;
use kadscope_engine::dht::{KEY_BITS, PeerId, Position};

/// Returns whether an area is large enough for a map.
pub(crate) fn fits(area: Rect) -> bool {
    boxes::split(area, 2).len() == 2
}

/// A node on the map.
#[derive(Clone, Debug)]
struct Dot {
    peer: PeerId,
    position: Position,
    glyph: Span<'static>,
    /// Shown beside the glyph if there is room.
    label: Option<String>,
    on_click: Option<ClickTarget>,
}

/// One box, and the common prefix lengths with the center that it covers.
struct MapBox {
    area: Rect,
    cpls: RangeInclusive<u16>,
}

impl MapBox {
    fn is_innermost(&self) -> bool {
        *self.cpls.end() == KEY_BITS
    }

    /// Returns the prefix that all nodes in this box have, ending in an ellipsis.
    fn prefix(&self, scene: &Scene, center: &Position) -> Vec<Span<'static>> {
        let first = *self.cpls.start();
        let mut spans = match *self.cpls.end() {
            KEY_BITS => vec![Span::raw(bits::format_bits(center.bytes(), first))],
            last if last == first => bits::subtree_prefix(scene.theme, center, first),
            last => return vec![Span::styled(format!("0–{last} shared bits"), scene.theme.quiet)],
        };
        // The last bits are the ones that tell the boxes apart.
        let room = usize::from(self.area.width).saturating_sub(10);
        if spans.iter().map(Span::width).sum::<usize>() > room {
            let bright = spans[0].content.to_string();
            let kept = bright.get(bright.len().saturating_sub(room.saturating_sub(3))..).unwrap_or_default();
            spans[0] = Span::raw(format!("…{}", kept.trim_start()));
        }
        spans.push(Span::styled("…", scene.theme.quiet));
        spans
    }
}

/// Divides an area into at most `depth + 1` boxes. The first box also covers the `skipped` halves after it.
fn lay_out(area: Rect, depth: u16, skipped: u16) -> Vec<MapBox> {
    let areas = boxes::split(area, usize::from(depth) + 1);
    let last = areas.len() - 1;
    let cpls = |index: usize| {
        let cpl = to_u16(index) + skipped;
        match index {
            0 if last == 0 => 0..=KEY_BITS,
            0 => 0..=cpl,
            _ if index == last => cpl..=KEY_BITS,
            _ => cpl..=cpl,
        }
    };
    areas.into_iter().enumerate().map(|(index, area)| MapBox { area, cpls: cpls(index) }).collect()
}

/// The texts on the frame of a box.
struct BoxLabels {
    title: Vec<Span<'static>>,
    /// Wordings for the bottom border. The first one that fits is used.
    counts: Vec<String>,
    border: Style,
}

/// The nodes of a map.
struct Map<'a> {
    scene: &'a Scene<'a>,
    center: Position,
    /// All nodes. A box draws them only if it has room for all of its share.
    crowd: Crowd<'a>,
    /// The nodes that are drawn in any case. They replace their entries in the crowd.
    highlights: BTreeMap<Position, Dot>,
    selected: Option<Row>,
}

impl Map<'_> {
    /// Draws a box, and returns whether its crowd was replaced by shading.
    fn draw_box(&self, canvas: &mut Canvas, map_box: &MapBox, labels: BoxLabels) -> bool {
        let theme = self.scene.theme;
        let area = map_box.area;
        let block = Block::bordered().border_type(BorderType::Rounded).border_style(labels.border);
        let inside = padded(block.inner(area));
        canvas.render_widget(block, area);

        let room = usize::from(area.width).saturating_sub(4);
        frame::print_on_border(canvas, area, area.x + 1, area.y, line::truncate(labels.title.into(), room).spans);
        if let Some(count) = labels.counts.into_iter().find(|count| text::width(count) <= room) {
            let x = area.right() - to_u16(text::width(&count)) - 3;
            frame::print_on_border(canvas, area, x, area.bottom() - 1, vec![Span::styled(count, theme.quiet)]);
        }

        let is_in_box = |dot: &&Dot| map_box.cpls.contains(&dot.position.common_prefix(&self.center));
        let mut dots: BTreeMap<Position, Dot> = BTreeMap::new();
        let is_shaded = self.crowd.len(&map_box.cpls) > boxes::capacity(inside);
        if self.scene.hides_peer_counts() {
            dots.extend(
                self.highlights
                    .get(&self.scene.state.position)
                    .filter(is_in_box)
                    .map(|dot| (dot.position, dot.clone())),
            );
            self.draw_dots(canvas, inside, &dots);
            return false;
        }
        if is_shaded {
            let shading = Span::styled("░".repeat(inside.width.into()), theme.frame);
            for y in inside.top()..inside.bottom() {
                canvas.print(inside, inside.x, y, std::slice::from_ref(&shading));
            }
        } else {
            dots.extend(self.crowd.dots(self.scene, &map_box.cpls).into_iter().map(|dot| (dot.position, dot)));
        }
        dots.extend(self.highlights.values().filter(is_in_box).map(|dot| (dot.position, dot.clone())));
        self.draw_dots(canvas, inside, &dots);
        is_shaded
    }

    fn draw_dots(&self, canvas: &mut Canvas, area: Rect, dots: &BTreeMap<Position, Dot>) {
        let mut slots = boxes::Slots::new(area, dots.len());
        // Labels get their room before the other nodes are placed, and that of this node comes first.
        let mut ordered: Vec<&Dot> = dots.values().collect();
        ordered.sort_by_key(|dot| (dot.position != self.scene.state.position, dot.label.is_none()));
        let mut spare_cells = (area.area() as usize).saturating_sub(dots.len());

        for dot in ordered {
            let label_width = dot.label.as_ref().map_or(0, |label| text::width(label) + 2);
            let labeled_place = if (1..=spare_cells).contains(&label_width) {
                slots.take(&dot.position, to_u16(label_width))
            } else {
                None
            };
            if labeled_place.is_some() {
                spare_cells -= label_width;
            }
            let Some(place) = labeled_place.or_else(|| slots.take(&dot.position, 1)) else { continue };

            let is_selected = self.selected == Some(Row::Peer(dot.peer));
            let style = if is_selected { self.scene.theme.selected } else { dot.glyph.style };
            let mut glyph_area = canvas.print(area, place.x, place.y, &[dot.glyph.clone().style(style)]);
            if let Some(label) = &dot.label
                && labeled_place.is_some()
            {
                let label = Span::styled(
                    format!(" {label}"),
                    dot.glyph.style.remove_modifier(ratatui::style::Modifier::REVERSED),
                );
                glyph_area = glyph_area.union(canvas.print(area, place.x + 1, place.y, &[label]));
            }
            if let Some(target) = dot.on_click {
                canvas.add_click_target(glyph_area, target);
            }
        }
    }
}

fn own_dot(scene: &Scene) -> Dot {
    let state = scene.state;
    let glyph = Span::styled("@", scene.theme.strong_accent);
    Dot { peer: state.session.peer, position: state.position, glyph, label: Some("you".to_owned()), on_click: None }
}

/// Writes the first of several wordings that fits into a line.
fn draw_explanation(canvas: &mut Canvas, area: Rect, scene: &Scene, wordings: &[&str]) {
    if let Some(wording) = wordings.iter().find(|wording| text::width(wording) <= area.width.into()) {
        canvas.print(area, area.x, area.y, &[Span::styled(*wording, scene.theme.quiet)]);
    }
}
