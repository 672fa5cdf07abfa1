//! Recent activity of peers, as rows in the Queries pane: their requests, joins, departures and handovers of values.
//!
//! `FIND_NODE` requests are routine, so they are only counted in the pane's title.

use std::{cmp::Reverse, time::Duration};

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            line, names, text,
        },
    },
};
use kadscope_engine::{
    dht::{Direction, PeerId, Reply, RpcKind, Timestamp},
    event::StoreOutcome,
    format::pluralize,
    state::{
        log::{Received, ReceivedValue, Turnover, TurnoverKind},
        time_series::SAMPLE_INTERVAL,
    },
};

/// How long a request stays in the list.
const LISTED_FOR: Duration = Duration::from_secs(120);
/// How long a new request's row is highlighted, along with its sender in the Peers pane.
const HIGHLIGHTED_FOR: Duration = Duration::from_secs(3);
/// If more than [`MAX_CALM_REQUESTS`] requests arrive within this period, the list would change too fast to read, so a
/// single row with their rate replaces the requests.
const BUSY_PERIOD: Duration = Duration::from_secs(10);
const MAX_CALM_REQUESTS: usize = 12;
const MAX_TEXT_WIDTH: usize = 24;

/// Returns the incoming requests that are more recent than `within`, newest first.
fn recent<'a>(scene: &Scene<'a>, within: Duration) -> impl Iterator<Item = (Timestamp, &'a Received)> {
    let now = scene.now;
    scene.state.log.received().take_while(move |(at, _)| now.since(*at) < within)
}

fn recent_turnover<'a>(scene: &Scene<'a>) -> impl Iterator<Item = &'a Turnover> {
    let now = scene.now;
    scene.state.log.turnover().take_while(move |turnover| now.since(turnover.at) < LISTED_FOR)
}

fn is_busy(scene: &Scene) -> bool {
    recent(scene, BUSY_PERIOD).nth(MAX_CALM_REQUESTS).is_some()
}

/// Returns the peers to highlight because they have just sent a request.
pub(crate) fn recent_senders(scene: &Scene) -> Vec<PeerId> {
    if is_busy(scene) { Vec::new() } else { recent(scene, HIGHLIGHTED_FOR).map(|(_, request)| request.from).collect() }
}

/// Returns the number of rows needed to list all recent activity, or 0 if the list is hidden or `area` is too short.
pub(super) fn count(scene: &Scene, area: Rect) -> u16 {
    // A script hides incoming requests, because its captions are about this node's own queries.
    if scene.hides.incoming_requests || area.height < 8 {
        return 0;
    }
    let request_rows =
        if is_busy(scene) { 1 } else { recent(scene, LISTED_FOR).map(|(_, request)| request.count).sum() };
    to_u16(request_rows + recent_turnover(scene).count())
}

/// Draws up to `max_rows` of the latest activity. Returns the area below them.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, max_rows: u16) -> Rect {
    let mut activities: Vec<Activity> = recent_turnover(scene).map(Activity::from_turnover).collect();
    let mut max_rows = usize::from(max_rows);
    let mut rest = area;
    if !is_busy(scene) {
        let requests = recent(scene, LISTED_FOR).take(max_rows);
        activities.extend(requests.map(|(at, request)| Activity::from_request(scene, at, request)));
    } else if max_rows > activities.len().min(1) {
        let (row, below) = split_top(rest, 1);
        canvas.render_widget(line::truncate(rate_line(scene), padded(row).width.into()), padded(row));
        canvas.add_click_target(row, ClickTarget::Pane(Pane::Requests));
        max_rows -= 1;
        rest = below;
    }
    activities.sort_by_key(|activity| Reverse(activity.at));

    for activity in activities.iter().take(max_rows) {
        let (row, below) = split_top(rest, 1);
        canvas.render_widget(activity_line(scene, activity, padded(row).width.into()), padded(row));
        canvas.add_click_target(row, activity.target);
        rest = below;
    }
    rest
}

struct Activity {
    at: Timestamp,
    peer: PeerId,
    /// The rest of a sentence that starts with the peer's name.
    predicate: String,
    target: ClickTarget,
}

impl Activity {
    fn from_request(scene: &Scene, at: Timestamp, request: &Received) -> Self {
        let row = request.number.map(|number| ClickTarget::Row(Pane::Requests, Row::Request(number), None));
        let target = row.unwrap_or(ClickTarget::Pane(Pane::Requests));
        Self { at, peer: request.from, predicate: describe(scene, request), target }
    }

    fn from_turnover(&Turnover { at, peer, kind, .. }: &Turnover) -> Self {
        let predicate = match kind {
            TurnoverKind::Joined => "joined".to_owned(),
            TurnoverKind::Back => "is back".to_owned(),
            TurnoverKind::Left => "left".to_owned(),
            TurnoverKind::Lost => "became unreachable".to_owned(),
            TurnoverKind::Handover { direction: Direction::In, count } => {
                format!("handed over {}", pluralize(count, "value"))
            }
            TurnoverKind::Handover { direction: Direction::Out, count } => {
                format!("got {} from you", pluralize(count, "value"))
            }
        };
        Self { at, peer, predicate, target: ClickTarget::Row(Pane::Peers, Row::Peer(peer), None) }
    }
}

fn activity_line(scene: &Scene, activity: &Activity, width: usize) -> Line<'static> {
    let theme = scene.theme;
    let is_new = scene.now.since(activity.at) < HIGHLIGHTED_FOR;
    let style = if is_new { theme.strong } else { Style::new() };

    let description = format!("{} {}", names::short(scene, &activity.peer), activity.predicate);
    let mut line = Line::from(vec![Span::styled("← ", theme.accent), Span::styled(description, style)]);
    let age = text::format_ago(activity.at, scene.now);
    if line.width() + 2 + age.len() <= width {
        line.push_span(Span::styled(format!("{age:>0$}", width - line.width()), theme.quiet));
    }
    line::truncate(line, width)
}

/// Returns what a peer did, as the rest of a sentence that starts with its name.
pub(super) fn describe(scene: &Scene, request: &Received) -> String {
    let key = request
        .key
        .as_ref()
        .map_or_else(|| "a key".to_owned(), |key| text::escape_key(&scene.state.key_label(key), MAX_TEXT_WIDTH));
    if let Some(value) = &request.value {
        return describe_value(&key, value);
    }
    match (request.kind, request.reply) {
        (RpcKind::PutValue | RpcKind::AddProvider, Some(Reply::Refused)) if scene.state.is_tapped() => {
            format!("sent {key}, which was refused: the store may be full")
        }
        (RpcKind::PutValue | RpcKind::AddProvider, Some(Reply::Refused)) => format!("sent {key}, which was refused"),
        (RpcKind::PutValue | RpcKind::AddProvider, Some(Reply::Ignored)) => format!("sent {key}, which was ignored"),
        (RpcKind::PutValue | RpcKind::AddProvider, Some(Reply::Passed)) => format!("sent {key} to the program"),
        (RpcKind::PutValue, _) => format!("sent {key}"),
        (RpcKind::AddProvider, _) => format!("provides {key}"),
        (RpcKind::GetValue, Some(Reply::Value)) => format!("fetched {key}"),
        (RpcKind::GetValue, Some(_)) => format!("asked for {key}"),
        (RpcKind::GetProviders, Some(Reply::Providers(count))) => {
            format!("got {} of {key}", pluralize(count, "provider"))
        }
        (RpcKind::GetProviders, _) => format!("requested providers of {key}"),
        (RpcKind::GetValue | RpcKind::FindNode, _) => format!("requested {key}"),
    }
}

/// Says what the store did with a value that a peer sent.
fn describe_value(key: &str, value: &ReceivedValue) -> String {
    let after =
        |separator: &str| value.preview.as_ref().map_or_default(|text| format!(" {separator} {}", text::escape(text)));
    match value.outcome {
        StoreOutcome::Stored | StoreOutcome::Held => format!("stored {key}{}", after("=")),
        StoreOutcome::Replaced => format!("changed {key}{}", after("to")),
        StoreOutcome::KeptOwn => format!("sent {key}{}; you kept yours", after("=")),
        StoreOutcome::KeptOther => format!("sent {key}{}, which is outdated", after("=")),
        StoreOutcome::Declined => format!("sent {key}{}, which was refused", after("=")),
    }
}

/// Returns a row with the incoming requests per second, averaged over the current and the previous
/// [`SAMPLE_INTERVAL`].
fn rate_line(scene: &Scene) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let samples = state.requests.activity.recent(now, 2).flatten();
    let count: f64 = samples.flat_map(|sample| sample.received).map(f64::from).sum();
    let elapsed = Duration::from_micros(now.0).as_secs_f64();
    let interval = SAMPLE_INTERVAL.as_secs_f64();
    let seconds = (interval + elapsed % interval).min(elapsed).max(1.0);

    let rate = (count / seconds).round();
    let text = if rate > 1.0 { format!("{rate} requests/s") } else { "1 request/s".to_owned() };
    Line::from(vec![Span::styled("← ", theme.accent), Span::raw(text)])
}
