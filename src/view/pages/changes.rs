//! The page of routing table changes and their causes.

use std::time::Duration;

use crate::view::{
    Scene,
    panes::routing_changes::{folded_rows, format_change, row_lines},
    widgets::page_writer::PageWriter,
};
use kadscope_engine::{
    command::ChangeFilter,
    dht::{RoutingChange, Timestamp},
    format::format_exact_duration,
    state::{
        filter::{matches_filter, matches_row},
        peers::changes::{NO_CHANGES_MESSAGE, NO_MATCHING_CHANGES_MESSAGE, is_refusal},
    },
};

/// The page ends after this many changes, not counting the refusals between them.
const MAX_LISTED_CHANGES: usize = 500;

pub(crate) fn write(page: &mut PageWriter, scene: &Scene, filter: ChangeFilter) {
    let Scene { state, now, .. } = *scene;
    let mut count = 0;
    let is_listed = |(_, change): &&(Timestamp, RoutingChange)| {
        count += usize::from(!is_refusal(change));
        count <= MAX_LISTED_CHANGES
    };
    let mut changes = state.routing_changes.matching(now, filter).take_while(is_listed).peekable();
    if let Some(reason) = state.explain_excluded_servers() {
        page.paragraph(&reason);
        page.blank_line();
    } else if changes.peek().is_none() {
        let reason = if state.buckets.entry_count() == 0 { state.explain_empty_program_table() } else { None };
        page.paragraph(&reason.unwrap_or_else(|| describe_no_changes(scene, filter)));
        return;
    }

    let pattern = scene.ui.active_filter();
    let is_match = |at: Timestamp, change: &RoutingChange| {
        pattern.is_empty() || matches_row(pattern, |term| matches_filter(term, &format_change(scene, at, change)))
    };
    let mut changes: Vec<_> = changes.filter(|(at, change)| is_match(*at, change)).collect();
    scene.ui.orders().sort_changes(&mut changes, scene.demo);
    if changes.is_empty() && !pattern.is_empty() {
        return page.paragraph(&format!("No change matches “{pattern}”. Press Esc to clear the filter."));
    }

    let is_foldable = pattern.is_empty() && filter.peer.is_none() && scene.ui.orders().has_changes_by_time();
    let rows: Vec<(Timestamp, String)> = if is_foldable {
        folded_rows(scene, &changes).collect()
    } else {
        changes.iter().map(|(at, change)| (*at, format_change(scene, *at, change))).collect()
    };
    for (at, description) in &rows {
        page.add_entry(row_lines(scene, *at, description, page.width));
    }

    if rows.len() < changes.len() && !scene.hides.controls {
        page.blank_line();
        page.paragraph("Sort or filter the changes to list the peers that were turned away.");
    }
    if rows.iter().any(|(_, description)| description.starts_with('~')) {
        page.blank_line();
        page.paragraph("~ marks an inferred change, since kad does not report dropped pending peers.");
    }
    match state.routing_changes.evicted_count {
        0 => {}
        1 => page.paragraph("1 older change was discarded"),
        count => page.paragraph(&format!("{count} older changes were discarded")),
    }
}

/// Formats `period` for the page's title, as in `last 5m`. If the history of changes does not go back that far, this
/// returns `since` and the time at which the history starts.
pub(crate) fn format_period(scene: &Scene, period: Duration) -> String {
    let start = scene.state.history_start().changes;
    if scene.now.since(start) >= period {
        format!("last {}", format_exact_duration(period))
    } else {
        format!("since {}", scene.format_time(start))
    }
}

fn describe_no_changes(scene: &Scene, filter: ChangeFilter) -> String {
    let state = scene.state;
    if filter.peer.is_some() {
        return NO_MATCHING_CHANGES_MESSAGE.to_owned();
    }
    if state.routing_changes.is_empty() && state.buckets.entry_count() == 0 {
        return NO_CHANGES_MESSAGE.to_owned();
    }
    let start = state.history_start().changes;
    let start = filter.period.map_or(start, |period| start.max(scene.now.before(period)));
    format!("No changes since {}.", scene.format_time(start))
}
