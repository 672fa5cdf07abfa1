//! Chooses the queries to list when not all of them fit.

use crate::{
    ui::{Pane, Row, RowAnchor},
    view::{
        Scene,
        widgets::{
            canvas::to_u16,
            frame,
            list::{self, Overflow},
        },
    },
};
use kadscope_engine::{dht::Cause, dht::QueryId, state::Query};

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
        let window = |queries: &[&'a Query], height: usize, lead: Option<u16>| {
            let index = queries.iter().position(|query| Some(query.id) == pinned);
            let (before, rest) = queries.split_at(index.unwrap_or(0));
            let mut after = rest.iter().copied();
            let selected = if index.is_some() { after.next() } else { None };
            list::window(before.iter().rev().copied(), selected, after, (height, lead), |query| height_of(query))
        };

        let is_pinned = |query: &&&Query| Some(query.id) == pinned;
        let reserved = finished.iter().find(is_pinned).map_or(0, |query| height_of(query));
        let clicked_line = frame::clicked_line(scene, Pane::Queries);
        let upper = window(&running, height.saturating_sub(reserved), clicked_line);
        let hidden_running = running.len() - upper.rows.len();

        let used: usize = upper.rows.iter().map(|query| height_of(query)).sum();
        let remaining = if hidden_running > 0 { reserved } else { height.saturating_sub(used) };
        let finished_count = finished.len();
        if !frame::has_focus(scene, Pane::Queries) {
            // Background queries that found no problem are routine. List them only if lines are left over after all
            // other finished queries.
            let is_routine = |query: &Query| {
                is_background(query)
                    && Some(query.id) != pinned
                    && query.verdict.as_ref().is_none_or(|verdict| verdict.is_ok())
            };
            let mut lines: usize =
                finished.iter().filter(|query| !is_routine(query)).map(|query| height_of(query)).sum();
            finished.retain(|query| {
                if !is_routine(query) {
                    return true;
                }
                lines += height_of(query);
                lines <= remaining
            });
        }
        let lower = window(&finished, remaining, clicked_line.map(|line| line.saturating_sub(to_u16(used))));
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

/// Returns whether the node started a query by itself.
pub(super) fn is_background(query: &Query) -> bool {
    let is_kad_job = query.cause == Cause::Automatic && query.kind.is_automatic();
    query.is_upkeep || is_kad_job
}
