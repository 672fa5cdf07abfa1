//! Puts a join into rows: the requests for the own ID, and then a row for each bucket.

use std::{cmp::Reverse, collections::HashSet};

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    diagrams::map::{BucketTree, fit_name},
    panes::queries::chart::{
        arrows::{Arrow, Importance, Outcome},
        referrals::Referrals,
        referrals::is_asked,
        shaft::{self, Piece, Response, Shaft},
    },
    widgets::line,
};
use kadscope_engine::{
    dht::PeerId,
    format::{format_peer_count, pluralize},
    state::{
        Query,
        queries::query::{JoinRecord, ReachedBucket, RequestReport, Stage},
    },
};

const NAME_WIDTH: usize = 7;
const HOP_WIDTH: usize = "hop 1 ".len();

type Row = Vec<Piece>;

pub(super) struct JoinStory<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    join: &'a JoinRecord,
    table: &'a [PeerId],
    tree: &'a BucketTree<'a>,
    /// Each request, and whether it has added its recipient to the table.
    requests: Vec<(RequestReport, bool)>,
    /// The arrows for the own ID, hop by hop. The closest peer of each comes last.
    arrows: Vec<Arrow>,
    chain: Vec<PeerId>,
}

impl<'a> JoinStory<'a> {
    pub(super) fn new(
        scene: &'a Scene<'a>,
        query: &'a Query,
        join: &'a JoinRecord,
        table: &'a [PeerId],
        tree: &'a BucketTree<'a>,
    ) -> Self {
        let state = scene.state;
        let mut unclaimed: HashSet<&PeerId> = join.added.iter().collect();
        let mut requests = Vec::new();
        for request in query.reports() {
            let has_added = unclaimed.remove(&request.to);
            requests.push((request, has_added));
        }

        let referrals = Referrals::new(scene, NAME_WIDTH, query, true);
        let drawn =
            requests.iter().map(|(request, _)| request).filter(|request| request.bucket.is_none() && is_asked(request));
        let mut arrows: Vec<Arrow> =
            drawn.map(|request| Arrow::for_sent(&referrals, state.session.peer, request)).collect();
        if join.buckets.is_empty() {
            arrows.extend(Arrow::for_next_step(scene, query));
        }
        arrows.sort_by_key(|arrow| (arrow.stage, Reverse(state.peers.position(&arrow.to).distance(&state.position))));
        Self { scene, query, join, table, tree, requests, arrows, chain: referrals.chain }
    }

    pub(super) fn chain_end(&self) -> String {
        self.chain.last().map_or_default(|end| fit_name(self.scene, end, NAME_WIDTH))
    }

    /// Returns at most `height` rows. Gray requests are left out first, and then the closest buckets share a row.
    pub(super) fn rows(&self, height: usize) -> Vec<Row> {
        let buckets = &self.join.buckets;
        let room = height.saturating_sub(2);
        let essential = self.arrows.iter().filter(|arrow| arrow.importance >= Importance::Result).count();
        let for_buckets = room.saturating_sub(essential.max(1)).max(room / 3);
        let folded_buckets = (buckets.len() + 1).saturating_sub(for_buckets).min(buckets.len());
        let (folded, single) = buckets.split_at(if folded_buckets > 1 { folded_buckets } else { 0 });
        let mut refreshes = Vec::from_iter((!folded.is_empty()).then(|| self.describe_refresh(folded)));
        refreshes.extend(single.chunks(1).map(|bucket| self.describe_refresh(bucket)));

        let room = room.saturating_sub(refreshes.len());
        let (hops, counts_all) = self.describe_hops(room);
        let gap = |needed: usize| (hops.len() + needed <= room).then(Row::new);
        let (before, between) = (gap(2), gap(1));
        let [first, second] = self.headings((!counts_all).then_some(hops.len()));
        let first_step = before.into_iter().chain([first]).chain(hops);
        first_step.chain(between).chain([second]).chain(refreshes).take(height).collect()
    }

    fn own_x(&self) -> usize {
        self.tree.lifelines().last().copied().unwrap_or(0)
    }

    fn x_of(&self, cpl: u16) -> usize {
        self.tree.lifelines()[self.tree.index_of(cpl)]
    }

    /// Returns the first wording that fits from column `x` on, or else the last one as far as it does.
    fn fit(&self, x: usize, mut wordings: Vec<Line<'static>>) -> Option<Piece> {
        let room = self.tree.width().saturating_sub(x);
        let index = wordings.iter().position(|words| words.width() <= room).or(wordings.len().checked_sub(1))?;
        Some((x, line::truncate(wordings.swap_remove(index), room)))
    }

    /// `shown` is the number of arrows in the first step, if those do not count the others.
    fn headings(&self, shown: Option<usize>) -> [Row; 2] {
        let theme = self.scene.theme;
        let own = if self.query.ids.is_some() { "ID" } else { "hash" };
        let first =
            [format!("1. Look up your own {own}, to meet your neighbors"), format!("1. Look up your own {own}")];
        let second = ["2. Look up a key in each farther bucket, to fill it", "2. Fill each farther bucket"];
        let has_begun = !self.join.buckets.is_empty();
        let is_unneeded = !has_begun && self.query.is_successful();

        let heading = |wordings: [String; 2], style, summary: Vec<Line<'static>>| {
            let [long, short] = wordings;
            let title = Span::styled(if long.len() < self.own_x() { long } else { short }, style);
            let summary = self.fit((self.own_x() + 2).max(title.width() + 2), summary);
            [(0, title.into())].into_iter().chain(summary).collect()
        };
        let has_met_all = self.arrows.iter().all(|arrow| arrow.outcome == Outcome::Other && !arrow.is_slow);
        let reason = if has_met_all { "you have met everyone" } else { "not needed" };
        let not_needed = Vec::from_iter(is_unneeded.then(|| Line::styled(reason, theme.quiet)));
        let mut summary = self.summarize(|request| request.bucket.is_none());
        if let Some(shown) = shown {
            summary = vec![Line::styled(format!("{shown} of {} shown", self.arrows.len()), theme.quiet)];
        }
        [
            heading(first, theme.strong, summary),
            heading(second.map(str::to_owned), if has_begun { theme.strong } else { theme.quiet }, not_needed),
        ]
    }

    /// Returns at most `limit` rows for the most important requests, and whether they count all others.
    fn describe_hops(&self, limit: usize) -> (Vec<Row>, bool) {
        let mut shown: Vec<usize> = (0..self.arrows.len()).collect();
        shown.sort_by_key(|index| Reverse((self.arrows[*index].importance, *index)));
        shown.truncate(limit);
        shown.sort_unstable();

        let mut rows = Vec::new();
        let mut counted = shown.len();
        for hop in shown.chunk_by(|index, next| self.arrows[*index].stage == self.arrows[*next].stage) {
            let stage = self.arrows[hop[0]].stage;
            let mut block: Vec<Row> = hop.iter().map(|index| self.describe_request(&self.arrows[*index])).collect();
            if let Some(Stage::Hop(number)) = stage
                && let Some(row) = block.first_mut().filter(|row| shaft::extent(row).start >= HOP_WIDTH)
            {
                row.push((0, Line::raw(format!("hop {number}"))));
            }
            let hidden = self.arrows.iter().filter(|arrow| arrow.stage == stage).count() - hop.len();
            let note = Line::styled(format!("{hidden} more asked"), self.scene.theme.quiet);
            let x = self.tree.width() - note.width();
            if let Some(row) = block.iter_mut().find(|row| hidden > 0 && shaft::extent(row).end + 2 <= x) {
                row.push((x, note));
                counted += hidden;
            }
            rows.extend(block);
        }
        (rows, counted == self.arrows.len())
    }

    fn describe_request(&self, arrow: &Arrow) -> Row {
        let Scene { state, theme, .. } = *self.scene;
        let has_chain = !self.chain.is_empty();
        let mut shaft = Shaft::new(arrow, has_chain, theme);
        if matches!(arrow.outcome, Outcome::Other | Outcome::Unseen) {
            shaft.end = Some(self.mark(self.table.contains(&arrow.to)));
        }
        let to = self.x_of(state.peers.position(&arrow.to).common_prefix(&state.position));
        let response = Response::new(arrow, fit_name(self.scene, &arrow.to, NAME_WIDTH), has_chain, theme);
        let mut row = response.at_head(self.own_x(), to, &(HOP_WIDTH..self.tree.width()));
        row.push(shaft.draw(self.own_x(), to));
        row
    }

    fn mark(&self, is_in_table: bool) -> Span<'static> {
        let theme = self.scene.theme;
        if is_in_table { Span::styled("●", theme.good) } else { Span::styled("○", theme.quiet) }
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
    fn describe_refresh(&self, buckets: &[ReachedBucket]) -> Row {
        let Scene { state, theme, .. } = *self.scene;
        let cpl = buckets[buckets.len() - 1].cpl;
        let label = match buckets {
            [deepest, _, ..] => Span::raw(format!("#{cpl}–{}", deepest.cpl)),
            _ => Span::styled(format!("#{cpl}"), theme.bucket(cpl).unwrap_or_default()),
        };
        let (own_x, x) = (self.own_x(), self.x_of(cpl));
        let mut row = vec![(x.saturating_sub(label.width() + 1), Line::from(label))];
        if buckets.iter().all(|bucket| bucket.is_skipped) {
            row.push((x, Line::styled("is already full", theme.quiet)));
            return row;
        }

        let is_in_bucket = |peer: &PeerId| state.peers.position(peer).common_prefix(&state.position) == cpl;
        let shaft = if self.query.finished.is_none() && self.query.refreshed_bucket() == Some(cpl) {
            Shaft::plain("╌", theme.active, None)
        } else {
            Shaft::plain("─", theme.accent, self.table.iter().any(is_in_bucket).then(|| self.mark(true)))
        };
        row.push(shaft.draw(own_x, x));
        let summary = self.summarize(|request| buckets.iter().any(|bucket| request.bucket == Some(bucket.cpl)));
        row.extend(self.fit(own_x + 2, summary));
        row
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

        let list = (!names.is_empty()).then(|| names.join(", "));
        let (peers, style) = match names.len() {
            0 => ("no peer".to_owned(), theme.quiet),
            count => (format_peer_count(count), theme.good),
        };
        let count = Span::styled(pluralize(requests.len(), "request") + " ", theme.quiet);
        let failures = (failed > 0).then(|| Span::styled(format!(", {failed} failed"), theme.bad));
        let mut wordings = Vec::new();
        for failures in [failures, None] {
            for result in list.iter().chain([&peers]) {
                let result = Span::styled(format!("added {result}"), style);
                let without_count = || [result.clone()].into_iter().chain(failures.clone());
                wordings
                    .extend([[count.clone()].into_iter().chain(without_count()).collect(), without_count().collect()]);
            }
        }
        wordings
    }
}
