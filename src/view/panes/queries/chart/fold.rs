//! Chooses the rows of the log: the newest groups, folded as far as necessary, or those that the user has scrolled to.

use super::{
    arrows::Importance,
    block::{self, Folded, Row},
    groups::{Group, Narrator},
};
use kadscope_engine::dht::PeerId;

/// How much of a group is drawn.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// Only the chain, failures, holders and the requests after the lookup.
    Results,
    /// All arrows but those that were not needed.
    Needed,
    Full,
    /// The hops are a blank line apart.
    Spaced,
}

#[derive(Default)]
pub(super) struct Window<'g> {
    pub(super) rows: Vec<Row<'g>>,
    /// The rows that the user has scrolled past, oldest first.
    pub(super) below: Vec<Row<'g>>,
    /// The index of the row that earlier ones are missing above.
    pub(super) after_omission: Option<usize>,
    /// How far the rows can be scrolled. This is the greatest number while their start is not in sight.
    pub(super) scroll_limit: usize,
}

impl<'g> Window<'g> {
    /// Returns the chain of the newest query that has arrows.
    pub(super) fn chain(&self) -> &'g [PeerId] {
        let newest = self.rows.iter().rev().find_map(|row| match row {
            Row::Arrow(group, _) if group.is_query() => Some(*group),
            _ => None,
        });
        newest.map_or_default(|group| &group.chain[..])
    }
}

/// The groups that may get rows, newest first.
pub(super) struct Log {
    /// The groups that began after the user scrolled away.
    pub(super) later: Vec<Group>,
    /// More groups than fit, if there are that many.
    groups: Vec<Group>,
}

impl Log {
    pub(super) fn new(narrator: &Narrator, height: usize) -> Self {
        let scroll = narrator.scene.ui.chart_scroll();
        let mut needed = height + scroll.map_or(0, |scroll| scroll.rows_below(height)) + 2;
        let mut has_next_step = scroll.is_none();
        let mut has_rounds = false;
        let mut log = Self { later: Vec::new(), groups: Vec::new() };
        for mut entries in narrator.entries() {
            if let Some(scroll) = scroll {
                if entries.entries[0].at > scroll.since {
                    log.later.push(narrator.describe(&entries));
                    continue;
                }
                entries.entries.retain(|entry| entry.at <= scroll.since);
            }
            let mut group = narrator.describe(&entries);
            if has_next_step && narrator.is_followed(&entries) {
                narrator.add_next_step(&mut group);
                has_next_step = false;
            }
            // A group that is folded keeps its title, and a blank line unless there are rounds.
            has_rounds |= group.is_round;
            let rows = if scroll.is_some() { full_height(&group) } else { 2 - usize::from(has_rounds) };
            log.groups.push(group);
            if needed == 0 {
                break;
            }
            needed = needed.saturating_sub(rows);
        }
        log
    }

    pub(super) fn window(&self, narrator: &Narrator, height: usize) -> Window<'_> {
        match narrator.scene.ui.chart_scroll() {
            Some(scroll) => scrolled(&self.groups, height, scroll.rows_below(height)),
            None => present(&self.groups, height, narrator.leaves.has_piles()),
        }
    }
}

/// Returns the rows of a group that is not folded, and of the blank line after it.
fn full_height(group: &Group) -> usize {
    group.arrows.len() + 2
}

fn rows_of(group: &Group, form: Form) -> Vec<Row<'_>> {
    let least = match form {
        Form::Results => Importance::Result,
        Form::Needed => Importance::DeadEnd,
        Form::Full | Form::Spaced => Importance::Unneeded,
    };
    let rows = block::with_title(group, least, usize::MAX);
    if form == Form::Spaced && group.has_hops { block::spaced(&rows) } else { rows }
}

/// Returns the newest rows. With piles, scrolling always has more to show, because queries are only titles.
fn present(groups: &[Group], height: usize, has_piles: bool) -> Window<'_> {
    let forms = choose_forms(groups, height);
    // Rounds are short, so blank lines between them would take a third of the rows.
    let is_crowded =
        groups.iter().any(|group| group.is_round) && groups.iter().map(full_height).sum::<usize>() > height + 1;
    let gap = if is_crowded { &[][..] } else { &[Row::Blank] };
    let mut blocks: Vec<Vec<Row>> = Vec::new();
    let mut room = height;
    for (group, form) in groups.iter().zip(&forms) {
        if room == 0 {
            break;
        }
        let mut block = rows_of(group, *form);
        if block.len() > room {
            block = rows_of(group, Form::Results);
        }
        if block.len() > room {
            block = block::with_title(group, Importance::Result, room);
        }
        // An earlier query has an arrow for each of its results, or else only its title, which tells the result.
        let arrow_count = block.iter().filter(|row| matches!(row, Row::Arrow(..))).count();
        if !blocks.is_empty() && arrow_count < block::count_essential(group) {
            block = block::with_title(group, Importance::Result, 1);
        }
        room = room.saturating_sub(block.len() + gap.len());
        blocks.push(block);
    }

    let has_earlier = blocks.len() < groups.len();
    blocks.reverse();
    let mut rows = blocks.join(gap);
    if rows.len() < height {
        rows.insert(0, Row::Blank);
    }
    let is_folded = |row: &Row| {
        matches!(row, Row::Title(_, Folded::Lookup(_) | Folded::Some(_) | Folded::All(_)) | Row::Counted(..))
    };
    let scroll_limit = if has_earlier || has_piles || rows.iter().any(is_folded) { usize::MAX } else { 0 };
    Window { rows, below: Vec::new(), after_omission: has_earlier.then_some(0), scroll_limit }
}

/// Gives the newest query the richest form that fits, and folds earlier ones, oldest first, until all groups fit.
fn choose_forms(groups: &[Group], height: usize) -> Vec<Form> {
    let rows = |index: usize, form: Form| rows_of(&groups[index], form).len() + 1;
    let mut forms = vec![Form::Full; groups.len()];
    let Some(newest) = groups.iter().position(Group::is_query) else { return forms };

    // The last group needs no blank line.
    let room = height + 1;
    let later: usize = groups[..newest].iter().map(full_height).sum();
    let earlier_title = if newest + 1 < groups.len() { 2 } else { 0 };
    let candidates = [(Form::Spaced, earlier_title), (Form::Full, 0), (Form::Needed, 0)];
    let fitting = candidates.into_iter().find(|(form, reserved)| later + rows(newest, *form) + reserved <= room);
    forms[newest] = fitting.map_or(Form::Results, |(form, _)| form);

    let mut total: usize = forms.iter().enumerate().map(|(index, form)| rows(index, *form)).sum();
    for index in (newest + 1..groups.len()).rev() {
        if total > room {
            forms[index] = Form::Results;
            total -= rows(index, Form::Full) - rows(index, Form::Results);
        }
    }
    forms
}

/// Returns the rows that end `offset` rows before the end of `groups`. Nothing is folded.
fn scrolled(groups: &[Group], height: usize, offset: usize) -> Window<'_> {
    let blocks: Vec<Vec<Row>> = groups.iter().rev().map(|group| rows_of(group, Form::Full)).collect();
    let mut rows = blocks.join(&Row::Blank);
    let most = rows.len().saturating_sub(height);
    let below = rows.split_off(rows.len() - offset.min(most));
    let mut rows = rows.split_off(rows.len().saturating_sub(height));

    let has_earlier = offset < most;
    if let Some(first) = rows.first_mut()
        && let Row::Arrow(group, _) = *first
    {
        *first = Row::Title(group, Folded::Nothing);
    }
    // Even if all rows fit, the user has scrolled to unfold them.
    let scroll_limit = if has_earlier { usize::MAX } else { most.max(1) };
    Window { rows, below, after_omission: has_earlier.then_some(0), scroll_limit }
}
