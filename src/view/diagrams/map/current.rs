//! The map that takes the place of an outdated lookup. It is worth showing only if it has a leaf for every node.

use ratatui::{layout::Rect, text::Line};

use super::{
    KeyMap, answer_lines, arrange_and_draw,
    layout::{self, Legibility},
    tree::Tree,
};
use crate::view::{
    Scene,
    widgets::{
        canvas::{Canvas, split_top, to_u16},
        frame::Legend,
        names::MAX_NAMED,
        text,
    },
};
use kadscope_engine::state::Query;

const MAX_ANSWER_LINES: usize = 3;

pub(crate) struct CurrentMap {
    answer: Vec<Line<'static>>,
    tree: Tree,
}

impl CurrentMap {
    /// Returns `None` if a node that is not gone would have no leaf in `area`.
    ///
    /// If room is short, the nodes that are gone are left out first, then the names in the sentence, and finally those
    /// below the leaves.
    pub(crate) fn fit(scene: &Scene, query: &Query, area: Rect) -> Option<Self> {
        let width = usize::from(area.width);
        let mut candidates = Vec::new();
        for max_named in [MAX_NAMED, 0] {
            let (tree, answer) = KeyMap::in_place_of_lookup(scene, query, max_named).build();
            let answer = answer?;
            let height = text::wrap(&answer.headline, width).len();
            if height > MAX_ANSWER_LINES && max_named > 0 {
                continue;
            }
            let answer = answer_lines(scene, &answer, width, height.min(MAX_ANSWER_LINES));
            let tree = Tree { is_compact: true, ..tree };
            let present = tree.without_gone_nodes();
            candidates.extend([tree, present].map(|tree| Self { answer: answer.clone(), tree }));
        }

        let position = |least: Legibility| candidates.iter().position(|map| map.legibility(scene, area) >= least);
        let best = position(Legibility::Names).or_else(|| position(Legibility::Ids))?;
        Some(candidates.swap_remove(best))
    }

    fn legibility(&self, scene: &Scene, area: Rect) -> Legibility {
        let (_, rest) = split_top(area, to_u16(self.answer.len()));
        layout::legibility(&self.tree, rest.as_size(), scene.theme)
    }

    /// Draws the map, and returns its legend.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
        let rest = canvas.write_above(area, self.answer);
        arrange_and_draw(canvas, rest, scene, &self.tree, rest.height)
    }
}
