//! Chooses the queries to list when not all of them fit.

use std::collections::HashSet;

use super::is_browsed;
use crate::{
    ui::{LookupView, Pane, Row, RowAnchor},
    view::{
        Scene,
        widgets::{
            canvas::to_u16,
            frame,
            list::{self, Overflow},
        },
    },
};
use kadscope_engine::{
    dht::{Cause, QueryId},
    state::{Query, records::runs_upkeep},
};

/// The queries that fit in a list, and counts of the hidden queries.
pub(super) struct VisibleQueries<'a> {
    pub(super) queries: Vec<&'a Query>,
    pub(super) overflow: Overflow,
    hidden_running: usize,
}

impl<'a> VisibleQueries<'a> {
    /// Chooses the queries to show in `height` lines. The `pinned` query has priority, followed by the running queries,
    /// and then by the finished queries nearest to the pinned query in the list.
    ///
    /// `height_of` returns the number of lines that a query takes.
    pub(super) fn new(
        scene: &Scene<'a>,
        pinned: Option<QueryId>,
        height: usize,
        height_of: impl Fn(&Query) -> usize,
    ) -> Self {
        let listed = scene.ui.query_rows(RowAnchor::Top, scene.state, scene.demo).below.map(|(_, query)| query);
        let (running, mut finished): (Vec<&Query>, Vec<&Query>) = listed.partition(|query| query.finished.is_none());
        let chooser = Chooser { pinned, height_of: &height_of };

        let reserved = chooser.pinned_index(&finished).map_or(0, |index| height_of(finished[index]));
        let clicked_line = frame::clicked_line(scene, Pane::Queries);
        let upper = chooser.window(&running, height.saturating_sub(reserved), clicked_line);
        let hidden_running = running.len() - upper.rows.len();

        let used: usize = upper.rows.iter().map(|query| height_of(query)).sum();
        let remaining = if hidden_running > 0 { reserved } else { height.saturating_sub(used) };
        finished = without_successful_upkeep(scene, finished);
        let finished_count = finished.len();
        if !frame::has_focus(scene, Pane::Queries) {
            finished = chooser.without_surplus(finished, remaining);
        }
        let lower = chooser.window(&finished, remaining, clicked_line.map(|line| line.saturating_sub(to_u16(used))));

        let overflow = Overflow {
            above: upper.overflow.above || lower.overflow.above,
            below: upper.overflow.below || lower.overflow.below || finished.len() < finished_count,
            hidden: Some(hidden_running + finished_count - lower.rows.len()),
        };
        Self { queries: [upper.rows, lower.rows].concat(), overflow, hidden_running }
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = (Row, &'a Query)> {
        self.queries.iter().map(|query| (Row::Query(query.id), *query))
    }

    /// Returns a text such as `3 more in flight`, which is empty if no query is hidden.
    pub(super) fn format_hidden_count(&self) -> String {
        match (self.overflow.hidden.unwrap_or(0), self.hidden_running) {
            (0, _) => String::new(),
            (hidden, 0) => format!("{hidden} more done"),
            (hidden, running) if running == hidden => format!("{hidden} more in flight"),
            (hidden, running) => format!("{running} more in flight, {} done", hidden - running),
        }
    }
}

/// Fits queries into a number of lines.
struct Chooser<'h> {
    pinned: Option<QueryId>,
    height_of: &'h dyn Fn(&Query) -> usize,
}

impl Chooser<'_> {
    fn pinned_index(&self, queries: &[&Query]) -> Option<usize> {
        queries.iter().position(|query| Some(query.id) == self.pinned)
    }

    /// Returns the queries around the pinned one, or else the first ones. A query that was clicked stays on its line.
    fn window<'a>(
        &self,
        queries: &[&'a Query],
        height: usize,
        clicked_line: Option<u16>,
    ) -> list::RowWindow<&'a Query> {
        let (before, pinned, after) = match self.pinned_index(queries) {
            Some(index) => (&queries[..index], Some(queries[index]), &queries[index + 1..]),
            None => (&[][..], None, queries),
        };
        let above = before.iter().rev().copied();
        list::window(above, pinned, after.iter().copied(), (height, clicked_line), |query| (self.height_of)(query))
    }

    /// Returns whether a query ran in the background, found no problem, and is not pinned.
    fn is_expendable(&self, query: &Query) -> bool {
        let is_ok = query.verdict.as_ref().is_none_or(|verdict| verdict.is_ok());
        is_background(query) && is_ok && Some(query.id) != self.pinned
    }

    /// Keeps only as many expendable queries as fit into the lines that all other queries leave.
    fn without_surplus<'a>(&self, queries: Vec<&'a Query>, height: usize) -> Vec<&'a Query> {
        let others = queries.iter().filter(|query| !self.is_expendable(query));
        let mut lines: usize = others.map(|query| (self.height_of)(query)).sum();
        let mut kept = Vec::new();
        for query in queries {
            if self.is_expendable(query) {
                lines += (self.height_of)(query);
                if lines > height {
                    continue;
                }
            }
            kept.push(query);
        }
        kept
    }
}

/// Returns the number of queries that have a row if there is room.
pub(super) fn count(scene: &Scene) -> usize {
    without_successful_upkeep(scene, scene.state.queries.iter().collect()).len()
}

/// Removes the routine queries that have succeeded, unless the user is looking through the queries.
/// Earlier failures for the same key are removed too, or they would look current. `queries` are newest first.
pub(super) fn without_successful_upkeep<'a>(scene: &Scene, mut queries: Vec<&'a Query>) -> Vec<&'a Query> {
    if !runs_upkeep(&scene.state.session) || is_browsed(scene) || scene.ui.lookup_view() == LookupView::QueryTable {
        return queries;
    }
    let mut done = HashSet::new();
    queries.retain(|query| {
        if !query.is_routine() || query.finished.is_none() {
            return true;
        }
        if query.is_successful() {
            done.insert(query.key.bytes());
        }
        !done.contains(query.key.bytes()) || scene.ui.selected_query() == Some(query.id)
    });
    queries
}

/// Returns whether the node started a query by itself.
pub(super) fn is_background(query: &Query) -> bool {
    let is_kad_job = query.cause == Cause::Automatic && query.kind.is_automatic();
    query.is_upkeep || is_kad_job
}
