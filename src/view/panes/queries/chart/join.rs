//! The chart of a join, which has a lifeline for each bucket. The arrows first shrink toward this node, and then fan out
//! again.

mod rows;

use ratatui::{
    layout::{Rect, Size},
    style::Style,
    text::{Line, Span},
};

use self::rows::{ArrowEnd, BucketArrow, JoinRow, JoinStory};
use crate::view::{
    Scene,
    diagrams::{lookup::narration, map::BucketTree},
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

/// This has room for four lifelines, and for six rows below them.
const MIN_SIZE: Size = Size::new(60, 15);
const MIN_HEIGHT_FOR_HEADING: u16 = 30;
const MAX_HEADLINE_ROWS: usize = 2;
/// The distance from this node's lifeline to the words on its right.
const WORDS_OFFSET: usize = 3;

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
        let rest =
            canvas.write_above(area, line::wrap(&self.headline(table.len()), area.width.into(), MAX_HEADLINE_ROWS));

        let tree = BucketTree::new(scene, area.width.into(), usize::from(size.height) / 2);
        let has_heading = size.height >= MIN_HEIGHT_FOR_HEADING;
        let width = to_u16(tree.width());
        let centered = Rect { x: rest.x + (rest.width - width) / 2, width, ..rest };
        let (top, bottom) = split_top(centered, to_u16(tree.height(has_heading)));
        let tree_legend = tree.draw(canvas, top, &table, has_heading);

        let mut rows = JoinStory::new(scene, query, join, &table).rows(bottom.height.into());
        if rows.len() < bottom.height.into() {
            rows.insert(0, JoinRow::default());
        }
        let blank = JoinRow::default();
        for (row_area, row) in bottom.rows().zip(rows.iter().chain(std::iter::repeat(&blank))) {
            self.draw_row(canvas, row_area, &tree, row);
        }
        animate_if_running(canvas, scene, query);

        let legend = Legend::default().with("●", theme.good, "in your table").with("○", theme.quiet, "not kept");
        let legend = legend.with("╌", theme.active, "waiting").with("·", theme.quiet, "free slot");
        legend.drawn_in(canvas, centered).merged(tree_legend)
    }

    fn headline(&self, table_size: usize) -> Vec<Span<'static>> {
        let Self { scene, query, join, .. } = *self;
        let requests = pluralize(query.requests as usize, "request");
        let added = if join.added.is_empty() { "no peer".to_owned() } else { format_peer_count(join.added.len()) };
        let headline = match (query.finished, query.lookup()) {
            (None, _) if query.requests == 0 => "Joining: no request has been sent yet.".to_owned(),
            (None, _) => format!("Joining: so far, {requests} added {added}."),
            (Some(_), Some(lookup)) if !query.is_successful() => {
                let sentences = narration::sentences(scene, query, lookup).into_iter().take(1);
                return sentences
                    .map(|span| Span::styled(text::escape(&span.content).into_owned(), span.style))
                    .collect();
            }
            _ if let Some(gap) = query.join_gap() => format!("The join is incomplete, because {gap}."),
            (Some(_), _) => format!("Joined: {requests} added {added}, for a routing table of {table_size}."),
        };
        vec![Span::styled(headline, scene.theme.strong)]
    }

    fn draw_row(&self, canvas: &mut Canvas, area: Rect, tree: &BucketTree, row: &JoinRow) {
        let theme = self.scene.theme;
        let mut print = |x: usize, spans: &[Span]| canvas.print(area, area.x + to_u16(x), area.y, spans);
        let lifelines = tree.lifelines();
        let Some((&own_x, bucket_xs)) = lifelines.split_last() else { return };
        for x in bucket_xs {
            print(*x, &[Span::styled("┊", theme.frame)]);
        }
        print(own_x, &[Span::styled("│", theme.accent)]);

        let words_x = own_x + WORDS_OFFSET;
        let label = row.labels.iter().find(|label| label.width() < own_x).or(row.labels.last());
        if let Some(label) = label {
            print(0, &[label.clone(), Span::raw(" ")]);
        }
        if let Some(arrow) = &row.arrow {
            let index = tree.index_of(arrow.cpl);
            let x = bucket_xs[index];
            let (start, shaft) = self.shaft(arrow, x, own_x);
            print(start, &shaft);

            // The name stands beyond the head, and before the next lifeline.
            let left = index.checked_sub(1).map_or(label.map_or(0, Span::width), |index| bucket_xs[index]) + 1;
            let name = text::truncate(arrow.name.as_deref().unwrap_or_default(), x.saturating_sub(left));
            let start = (x - text::width(&name)).saturating_sub(1).max(left);
            print(start, &[Span::raw(name.into_owned())]);
        }
        let room = usize::from(area.width).saturating_sub(words_x);
        if let Some(words) = row.wordings.iter().find(|words| words.width() <= room).or(row.wordings.last()) {
            let spans = words.iter().map(|span| span.clone().style(words.style.patch(span.style)));
            print(words_x, &line::truncate(Line::from_iter(spans), room).spans);
        }
    }

    /// Returns an arrow from column `from` back to column `to`, and the column at which it begins.
    fn shaft(&self, arrow: &BucketArrow, to: usize, from: usize) -> (usize, Vec<Span<'static>>) {
        let theme = self.scene.theme;
        let (dash, style, end): (&str, Style, _) = match arrow.end {
            ArrowEnd::Next => ("·", theme.active, None),
            ArrowEnd::Awaited => ("╌", theme.active, None),
            ArrowEnd::Failed => ("─", theme.accent, Some(Span::styled("×", theme.bad))),
            ArrowEnd::InTable => ("─", theme.accent, Some(Span::styled("●", theme.good))),
            ArrowEnd::NotKept => ("─", theme.accent, Some(Span::styled("○", theme.quiet))),
            ArrowEnd::EmptyBucket => ("─", theme.accent, None),
        };
        let line = Span::styled(format!("◀{}●", dash.repeat(from - to - 2)), style);
        (to + usize::from(end.is_none()), end.into_iter().chain([line]).collect())
    }
}
