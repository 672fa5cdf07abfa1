//! Chooses the rows of a chart with piles while its headline is about a query. That query comes first, and all else
//! gets the rows that it leaves.

use super::{
    arrows::{Importance, Outcome},
    block::{self, Folded, Row},
    fold::Window,
    groups::{Group, Narrator},
};
use crate::view::panes::queries::rows::is_background;
use kadscope_engine::state::Query;

/// The hops are a blank row apart only if this many earlier titles still fit.
const TITLES_BEFORE_GAPS: usize = 3;

pub(super) struct Feature {
    pub(super) main: Group,
    running: Vec<Group>,
    /// What has happened since the query began, and before that. Both are newest first.
    later: Vec<Group>,
    earlier: Vec<Group>,
}

/// What has no row, and is left to the headline.
#[derive(Default)]
pub(super) struct Omissions {
    /// How many requests of the lookup have a row, if the rows do not count the others.
    pub(super) shown: Option<usize>,
    pub(super) running: usize,
    /// The title of the nearest event without a row, and whether that is "earlier" or "later".
    pub(super) event: Option<(&'static str, String)>,
}

impl Feature {
    pub(super) fn new(narrator: &Narrator, query: &Query, height: usize) -> Self {
        let others =
            narrator.scene.state.queries.running().filter(|other| other.id != query.id && !is_background(other));
        let running = others.map(|other| narrator.whole_query(other)).collect();
        let mut feature = Self { main: narrator.whole_query(query), running, later: Vec::new(), earlier: Vec::new() };
        for entries in narrator.entries().filter(|entries| !entries.is_continued()) {
            let is_running = |other: &Query| other.finished.is_none() && !is_background(other);
            if narrator.is_followed(&entries) || (narrator.is_own(&entries) && entries.query.is_some_and(is_running)) {
                continue;
            }
            let groups = if entries.at() > query.started { &mut feature.later } else { &mut feature.earlier };
            groups.push(narrator.describe(&entries));
            if groups.len() > height {
                break;
            }
        }
        feature
    }

    pub(super) fn essential_rows(&self) -> usize {
        block::count_essential(&self.main)
    }

    /// Returns how many requests of the lookup have a row.
    pub(super) fn count_shown(&self, window: &Window) -> usize {
        let own = window.rows.iter().filter(|row| row.has_arrows_of(&self.main));
        own.flat_map(Row::arrows).filter(|arrow| arrow.is_in_lookup() && arrow.outcome != Outcome::Next).count()
    }

    pub(super) fn window(&self, height: usize) -> (Window<'_>, Omissions) {
        let mut spare = height.saturating_sub(self.essential_rows());
        let mut below: Vec<Row> =
            self.running.iter().take(spare).map(|group| Row::Title(group, Folded::Nothing)).collect();
        spare -= below.len();
        let mut omissions = Omissions { running: self.running.len() - below.len(), ..Omissions::default() };

        let gray_count = self.main.arrows.len() - self.essential_rows();
        let (later, has_all_later) = self.later_rows(spare.saturating_sub(gray_count).max(spare.div_ceil(2)));
        let later_count = later.len();
        below.extend(later);

        let mut arrows = block::arrows(&self.main, Importance::Unneeded, height - below.len());
        let mut spare = height - below.len() - arrows.len();
        let mut spaced = if self.main.has_hops { block::spaced(&arrows) } else { arrows.clone() };
        spaced.extend((!below.is_empty()).then_some(Row::Blank));
        let gaps = spaced.len() - arrows.len();
        if gaps + 1 + self.earlier.len().min(TITLES_BEFORE_GAPS) <= spare {
            spare -= gaps;
            arrows = spaced;
        }

        let above = self.earlier_rows(spare);
        let shown_earlier = self.earlier.len().min(if spare > 1 { spare - 1 } else { spare });
        let last_title = |group: &Group| group.titles.last().cloned().unwrap_or_default();
        if later_count == 0 && !has_all_later {
            omissions.event = self.later.first().map(|group| ("later", last_title(group)));
        } else if shown_earlier == 0 {
            omissions.event = self.earlier.first().map(|group| ("earlier", last_title(group)));
        }

        let rows = [above, arrows, below].concat();
        let after_omission = if !has_all_later && later_count > 0 {
            Some(rows.len() - later_count)
        } else {
            (1..self.earlier.len()).contains(&shown_earlier).then_some(0)
        };
        (Window { rows, after_omission, scroll_limit: usize::MAX, ..Window::default() }, omissions)
    }

    /// Returns at most `limit` rows about the newest events, oldest first, and whether those are all since the query.
    fn later_rows(&self, mut limit: usize) -> (Vec<Row<'_>>, bool) {
        let mut blocks = Vec::new();
        for group in &self.later {
            if limit == 0 {
                break;
            }
            let fits = group.arrows.len() < limit;
            let block = block::with_title(group, Importance::Unneeded, if fits { limit } else { 1 });
            limit -= block.len();
            blocks.push(block);
        }
        let has_all = blocks.len() == self.later.len();
        (blocks.into_iter().rev().flatten().collect(), has_all)
    }

    /// Returns at most `limit` rows for the earlier titles. Below them, the arrows need a title of their own.
    fn earlier_rows(&self, limit: usize) -> Vec<Row<'_>> {
        match (&self.earlier[..], limit) {
            (_, 0) => Vec::new(),
            ([], _) => vec![Row::Gap],
            ([newest, ..], 1) => vec![Row::Earlier(newest)],
            (earlier, _) => {
                let shown = earlier.iter().take(limit - 1).rev();
                let mut rows: Vec<Row> =
                    shown.flat_map(|group| block::with_title(group, Importance::Result, 1)).collect();
                if rows.len() + 3 <= limit {
                    rows.insert(0, Row::Blank);
                    rows.push(Row::Blank);
                }
                rows.push(Row::Title(&self.main, Folded::Nothing));
                rows
            }
        }
    }
}
