//! Puts a join into rows: the requests for the own ID, and then a row for each bucket.

use std::collections::HashSet;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::view::{
    Scene,
    diagrams::map::fit_name,
    panes::queries::chart::arrows::{Arrow, Outcome, Referrals, has_arrow},
    widgets::names::MAX_NAMED,
};
use kadscope_engine::{
    dht::PeerId,
    format::{format_peer_count, inflect, pluralize},
    state::{
        Query,
        queries::query::{JoinRecord, ReachedBucket, RequestReport, Stage},
    },
};

const NAME_WIDTH: usize = 7;

#[derive(Default)]
pub(super) struct JoinRow {
    /// What stands on the left, longest first.
    pub(super) labels: Vec<Span<'static>>,
    pub(super) arrow: Option<BucketArrow>,
    /// What stands on the right, longest first.
    pub(super) wordings: Vec<Line<'static>>,
}

/// An arrow from this node to the lifeline of a bucket.
pub(super) struct BucketArrow {
    pub(super) cpl: u16,
    /// The recipient, unless the arrow stands for a whole refresh.
    pub(super) name: Option<String>,
    pub(super) end: ArrowEnd,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ArrowEnd {
    Next,
    Awaited,
    Failed,
    InTable,
    NotKept,
    EmptyBucket,
}

pub(super) struct JoinStory<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    join: &'a JoinRecord,
    table: &'a [PeerId],
    /// Each request, and whether it has added its recipient to the table.
    requests: Vec<(RequestReport, bool)>,
    /// The arrows for the own ID, hop by hop. The closest peer of each comes last.
    hops: Vec<Vec<Arrow>>,
}

impl<'a> JoinStory<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, query: &'a Query, join: &'a JoinRecord, table: &'a [PeerId]) -> Self {
        let state = scene.state;
        let mut unclaimed: HashSet<&PeerId> = join.added.iter().collect();
        let mut requests = Vec::new();
        for request in query.reports() {
            let has_added = unclaimed.remove(&request.to);
            requests.push((request, has_added));
        }

        let referrals = Referrals::new(scene, NAME_WIDTH, query, true);
        let drawn = requests
            .iter()
            .map(|(request, _)| request)
            .filter(|request| request.bucket.is_none() && has_arrow(request));
        let mut arrows: Vec<Arrow> =
            drawn.map(|request| Arrow::for_sent(&referrals, state.session.peer, request)).collect();
        if join.buckets.is_empty() {
            arrows.extend(Arrow::for_next_step(scene, query));
        }
        let closeness = |arrow: &Arrow| std::cmp::Reverse(state.peers.position(&arrow.to).distance(&state.position));
        arrows.sort_by_key(|arrow| (arrow.stage, closeness(arrow)));

        let mut hops: Vec<Vec<Arrow>> = Vec::new();
        for arrow in arrows {
            match hops.last_mut().filter(|hop| hop[0].stage == arrow.stage) {
                Some(hop) => hop.push(arrow),
                None => hops.push(vec![arrow]),
            }
        }
        Self { scene, query, join, table, requests, hops }
    }

    /// Returns at most `height` rows. Hops are folded first, then the closest buckets.
    pub(super) fn rows(&self, height: usize) -> Vec<JoinRow> {
        let buckets = &self.join.buckets;
        let room = height.saturating_sub(2);
        let for_buckets = room.saturating_sub(self.describe_hops(self.hops.len()).len()).max(room / 2);
        let folded_buckets = (buckets.len() + 1).saturating_sub(for_buckets).min(buckets.len());
        let (folded, single) = buckets.split_at(if folded_buckets > 1 { folded_buckets } else { 0 });
        let mut refreshes = Vec::from_iter((!folded.is_empty()).then(|| self.describe_refresh(folded)));
        refreshes.extend(single.chunks(1).map(|bucket| self.describe_refresh(bucket)));

        let room = room.saturating_sub(refreshes.len());
        let mut foldings = (0..=self.hops.len()).map(|count| self.describe_hops(count));
        let mut hops = foldings.find(|rows| rows.len() <= room).unwrap_or_default();
        if hops.len() < room {
            hops.push(JoinRow::default());
        }

        let [first, second] = self.headings();
        [first].into_iter().chain(hops).chain([second]).chain(refreshes).take(height).collect()
    }

    fn headings(&self) -> [JoinRow; 2] {
        let theme = self.scene.theme;
        let own = if self.query.ids.is_some() { "ID" } else { "hash" };
        let first =
            [format!("1. Look up your own {own}, to meet your neighbors"), format!("1. Look up your own {own}")];
        let second = ["2. Look up a key in each farther bucket, to fill it", "2. Fill each farther bucket"];
        let has_begun = !self.join.buckets.is_empty();
        let style = if has_begun { theme.strong } else { theme.quiet };
        let is_unneeded = !has_begun && self.query.is_successful();
        [
            JoinRow {
                labels: first.map(|words| Span::styled(words, theme.strong)).into(),
                arrow: None,
                wordings: self.summarize(|request| request.bucket.is_none()),
            },
            JoinRow {
                labels: second.map(|words| Span::styled(words, style)).into(),
                arrow: None,
                wordings: Vec::from_iter(is_unneeded.then(|| Line::styled("you have met everyone", theme.quiet))),
            },
        ]
    }

    /// Returns a row for each of the first `folded_count` hops, for each request of the others, and for the rest.
    fn describe_hops(&self, folded_count: usize) -> Vec<JoinRow> {
        let mut rows = Vec::new();
        for (index, hop) in self.hops.iter().enumerate() {
            let start = rows.len();
            if index < folded_count {
                let has_responded = |arrow: &&Arrow| matches!(arrow.outcome, Outcome::Suggested | Outcome::Other);
                let closest = hop.iter().rfind(has_responded).unwrap_or(&hop[hop.len() - 1]);
                rows.push(self.describe_request(closest, hop.len() - 1));
            } else {
                rows.extend(hop.iter().map(|arrow| self.describe_request(arrow, 0)));
            }
            if let Some(Stage::Hop(number)) = hop[0].stage {
                rows[start].labels.push(Span::raw(format!("  hop {number}")));
            }
        }
        rows.extend(self.describe_cut_off());
        rows
    }

    /// Describes a request that stands for `others` too.
    fn describe_request(&self, arrow: &Arrow, others: usize) -> JoinRow {
        let Scene { state, theme, .. } = *self.scene;
        let name = fit_name(self.scene, &arrow.to, NAME_WIDTH);
        let kept = if self.table.contains(&arrow.to) { ArrowEnd::InTable } else { ArrowEnd::NotKept };
        let (end, separator, style) = match arrow.outcome {
            Outcome::Next => (ArrowEnd::Next, " ", theme.active),
            Outcome::Awaited => (ArrowEnd::Awaited, ": waiting, ", theme.active),
            Outcome::Failed => (ArrowEnd::Failed, ": ", theme.bad),
            Outcome::Unseen => (kept, ": ", theme.quiet),
            Outcome::Suggested | Outcome::Record => (kept, " ", Style::new()),
            Outcome::Other => (kept, " ", theme.quiet),
        };
        let line = |words: String, rest: &str| {
            Line::from(vec![
                Span::raw(name.clone()),
                Span::styled(words, style),
                Span::styled(rest.to_owned(), theme.quiet),
            ])
        };
        let counts = match others {
            0 => vec![String::new()],
            _ => vec![
                format!(", and {others} more {} asked", inflect(others, "was", "were")),
                format!(" ({others} more asked)"),
            ],
        };
        let mut wordings = Vec::new();
        for count in &counts {
            wordings.extend(arrow.wordings.iter().map(|words| line(format!("{separator}{words}"), count)));
        }
        if others > 0 {
            wordings.push(line(String::new(), &format!(" and {others} more were asked")));
            wordings.push(line(String::new(), &format!(" and {others} more")));
        }
        let cpl = state.peers.position(&arrow.to).common_prefix(&state.position);
        JoinRow { labels: Vec::new(), arrow: Some(BucketArrow { cpl, name: Some(name), end }), wordings }
    }

    /// Counts the requests for the own ID that have no arrow. Connecting is enough to add their recipients.
    fn describe_cut_off(&self) -> Option<JoinRow> {
        let is_cut_off = |request: &RequestReport| request.bucket.is_none() && !has_arrow(request);
        let count = self.requests.iter().filter(|(request, _)| is_cut_off(request)).count();
        let sentence = format!("{count} more {} not needed", inflect(count, "was", "were"));
        let names = self.name_added(is_cut_off);
        let with_names = (!names.is_empty()).then(|| format!("{sentence}, but added {}", names.join(", ")));
        let wordings = with_names.into_iter().chain([sentence, format!("{count} not needed")]);
        let wordings = wordings.map(|words| Line::styled(words, self.scene.theme.quiet)).collect();
        (count > 0).then(|| JoinRow { wordings, ..JoinRow::default() })
    }

    /// Names the peers that some of the requests have added. A refresh also meets peers of other buckets.
    fn name_added(&self, is_counted: impl Fn(&RequestReport) -> bool) -> Vec<String> {
        let state = self.scene.state;
        let added = self.requests.iter().filter(|(request, has_added)| *has_added && is_counted(request));
        added
            .map(|(request, _)| {
                let name = fit_name(self.scene, &request.to, NAME_WIDTH);
                let cpl = state.peers.position(&request.to).common_prefix(&state.position);
                if request.bucket.is_some_and(|bucket| bucket != cpl) { format!("{name} to #{cpl}") } else { name }
            })
            .collect()
    }

    /// Describes one bucket, or several in a row. There is at least one.
    fn describe_refresh(&self, buckets: &[ReachedBucket]) -> JoinRow {
        let Scene { state, theme, .. } = *self.scene;
        let cpl = buckets[buckets.len() - 1].cpl;
        let label = match buckets {
            [deepest, _, ..] => Span::raw(format!("  #{cpl}–{}", deepest.cpl)),
            _ => Span::styled(format!("  bucket #{cpl}"), theme.bucket(cpl).unwrap_or_default()),
        };
        if buckets.iter().all(|bucket| bucket.is_skipped) {
            return JoinRow {
                labels: vec![label],
                arrow: None,
                wordings: vec![Line::styled("already full", theme.quiet)],
            };
        }

        let is_in_bucket = |peer: &PeerId| state.peers.position(peer).common_prefix(&state.position) == cpl;
        let end = if self.query.finished.is_none() && self.query.refreshed_bucket() == Some(cpl) {
            ArrowEnd::Awaited
        } else if self.table.iter().any(is_in_bucket) {
            ArrowEnd::InTable
        } else {
            ArrowEnd::EmptyBucket
        };
        let wordings = self.summarize(|request| buckets.iter().any(|bucket| request.bucket == Some(bucket.cpl)));
        JoinRow { labels: vec![label], arrow: Some(BucketArrow { cpl, name: None, end }), wordings }
    }

    /// Counts some of the requests, and says whom they have added.
    fn summarize(&self, is_counted: impl Fn(&RequestReport) -> bool) -> Vec<Line<'static>> {
        let theme = self.scene.theme;
        let requests: Vec<&RequestReport> =
            self.requests.iter().map(|(request, _)| request).filter(|request| is_counted(request)).collect();
        if requests.is_empty() {
            return Vec::new();
        }
        let names = self.name_added(is_counted);
        let failed = requests.iter().filter(|request| request.has_failed()).count();

        let list = (1..=MAX_NAMED).contains(&names.len()).then(|| format!(" added {}", names.join(", ")));
        let (peers, style) = match names.len() {
            0 => ("no peer".to_owned(), theme.quiet),
            count => (format_peer_count(count), theme.good),
        };
        let results = list.into_iter().chain([format!(" added {peers}"), format!(", {} new", names.len())]);
        let results: Vec<Span> = results.map(|words| Span::styled(words, style)).collect();
        let count = Span::styled(pluralize(requests.len(), "request"), theme.quiet);
        let failures = (failed > 0).then(|| Span::styled(format!(", {failed} failed"), theme.bad));
        let mut wordings = Vec::new();
        for failures in [failures, None] {
            let line =
                |result: &Span<'static>| [count.clone(), result.clone()].into_iter().chain(failures.clone()).collect();
            wordings.extend(results.iter().map(line).collect::<Vec<Line>>());
        }
        wordings
    }
}
