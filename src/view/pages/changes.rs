//! The page of routing table changes and their causes.

use std::time::Duration;

use crate::view::{
    Scene,
    panes::routing_changes::{describe_change, format_change},
    widgets::{line, page_writer::PageWriter, text},
};
use kadscope_engine::{
    command::ChangeFilter,
    dht::{ChangeCause, RoutingChange, Timestamp},
    format::format_exact_duration,
    state::{
        filter::matches_filter,
        peers::changes::{NO_CHANGES_MESSAGE, NO_MATCHING_CHANGES_MESSAGE},
    },
    time_of_day,
};

const MAX_LISTED_CHANGES: usize = 500;

pub(crate) fn write(page: &mut PageWriter, scene: &Scene, filter: ChangeFilter) {
    let Scene { state, now, .. } = *scene;
    let mut changes = state.routing_changes.matching(now, filter).take(MAX_LISTED_CHANGES).peekable();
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
        pattern.is_empty() || matches_filter(pattern, &format_change(scene, at, change))
    };
    let mut changes: Vec<_> = changes.filter(|(at, change)| is_match(*at, change)).collect();
    scene.ui.orders().sort_changes(&mut changes, scene.demo);
    if changes.is_empty() && !pattern.is_empty() {
        return page.paragraph(&format!("No change matches “{pattern}”. Press Esc to clear the filter."));
    }

    for (at, change) in changes {
        let time = format!("{:>7}  ", format_time(scene, *at));
        let lines = describe_change(scene, *at, change, page.width.saturating_sub(time.len()));
        page.lines.extend(line::hanging_indent(&time, time.len(), scene.theme.quiet, lines));
    }

    let is_inferred = |change: &RoutingChange| matches!(change.cause, Some(ChangeCause::Answered(_)));
    let has_inferred =
        state.routing_changes.matching(now, filter).take(MAX_LISTED_CHANGES).any(|(_, change)| is_inferred(change));
    if has_inferred {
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
        format!("since {}", format_time(scene, start))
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
    format!("No changes since {}.", format_time(scene, start))
}

/// Formats the time of day, or the time since the start of the session if the clock is unknown.
fn format_time(scene: &Scene, at: Timestamp) -> String {
    scene.state.wall_clock_at(at).map_or_else(|| text::format_session_time(at), time_of_day::format_time)
}
