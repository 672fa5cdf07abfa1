//! The chart of a join, which has a lane for each bucket. The arrows first shrink toward this node, and then fan out
//! again.

mod rows;

use ratatui::{
    layout::{Rect, Size},
    text::{Line, Span},
};

use self::rows::JoinStory;
use super::shaft::{self, HEAVY};
use crate::view::{
    Scene,
    diagrams::{
        lookup::narration,
        map::{BucketTree, Extras, Stature},
    },
    widgets::{
        canvas::{Canvas, split_top, to_u16},
        frame::Legend,
        line,
        query_status::animate_if_running,
        text,
    },
};
use kadscope_engine::{
    dht::PeerId,
    format::{format_peer_count, pluralize},
    state::{Query, queries::query::JoinRecord},
};

/// This has room for three buckets, and for six rows below them.
const MIN_SIZE: Size = Size::new(46, 13);
const MIN_HEIGHT_FOR_HEADING: u16 = 30;
const MAX_HEADLINE_ROWS: usize = 2;

pub(super) struct JoinChart<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    join: &'a JoinRecord,
    size: Size,
}

impl<'a> JoinChart<'a> {
    /// Returns `None` unless the query is a join that the user has asked for, and its chart fits.
    pub(super) fn new(scene: &'a Scene<'a>, query: &'a Query, size: Size) -> Option<Self> {
        let fits = size.width >= MIN_SIZE.width && size.height >= MIN_SIZE.height;
        if !fits || !query.is_from_command() || query.has_gaps {
            return None;
        }
        Some(Self { scene, query, join: query.join.as_deref()?, size })
    }

    /// Draws the chart, and returns its legend.
    pub(super) fn draw(&self, canvas: &mut Canvas, area: Rect) -> Legend {
        let Self { scene, query, join, size } = *self;
        let theme = scene.theme;
        let present =
            || scene.state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect();
        let table: Vec<PeerId> = join.final_table.clone().unwrap_or_else(present);
        let rest = canvas.write_above(area, self.headline(table.len(), area.width.into()));

        let tree = BucketTree::new(scene, area.width.into());
        let extras = if size.height >= MIN_HEIGHT_FOR_HEADING { Extras::Heading } else { Extras::None };
        let stature = Stature { extras, fork_rows: usize::from(size.height) / 3 };
        let width = to_u16(tree.width());
        let centered = Rect { x: rest.x + (rest.width - width) / 2, width, ..rest };
        let (top, bottom) = split_top(centered, to_u16(tree.height(stature)));
        let tree_legend = tree.draw(canvas, top, &table, stature);

        let story = JoinStory::new(scene, query, join, &table, &tree);
        for (row, pieces) in bottom.rows().zip(story.rows(bottom.height.into())) {
            for piece in pieces {
                shaft::print(canvas, row, piece);
            }
        }
        animate_if_running(canvas, scene, query);

        let legend = Legend::default().with(HEAVY, theme.accent, format!("path to {}", story.chain_end()));
        let legend = legend.with("●", theme.good, "in your table").with("○", theme.quiet, "not kept");
        let legend = legend.with("╌", theme.active, "waiting").with("·", theme.quiet, "free slot");
        legend.drawn_in(canvas, centered).merged(tree_legend)
    }

    fn headline(&self, table_size: usize, width: usize) -> Vec<Line<'static>> {
        let Self { scene, query, join, .. } = *self;
        let strong = |words: String| Span::styled(words, scene.theme.strong);
        let table = format!("{} in your table", format_peer_count(table_size));
        let answer = match (query.finished, query.lookup()) {
            (None, _) => strong(format!("Joining: {table}")),
            (Some(_), Some(lookup)) if !query.is_successful() => {
                let first = narration::sentences(scene, query, lookup).into_iter().next().unwrap_or_default();
                Span::styled(text::escape(&first.content).into_owned(), first.style)
            }
            _ if let Some(gap) = query.join_gap() => strong(format!("The join is incomplete, because {gap}.")),
            (Some(_), _) => strong(format!("Joined: {table}")),
        };
        let mut lines = line::wrap(&[answer], width, MAX_HEADLINE_ROWS);
        let requests = pluralize(query.requests as usize, "request");
        let figures = [format!("  {} added by {requests}", join.added.len()), format!("  {} added", join.added.len())];
        if let Some(last) = lines.last_mut().filter(|_| query.requests > 0) {
            let fitting = figures.into_iter().find(|figures| last.width() + figures.len() <= width);
            last.extend(fitting.map(|figures| Span::styled(figures, scene.theme.quiet)));
        }
        lines
    }
}
