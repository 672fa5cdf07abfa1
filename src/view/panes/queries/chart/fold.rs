//! Chooses the rows below the tree: the newest groups, folded as far as necessary, or those that the user has
//! scrolled to.

use super::{
    arrows::{Arrow, Importance},
    groups::{Group, Marks},
};
use crate::view::{diagrams::map::Leaves, widgets::text};
use kadscope_engine::state::queries::query::Stage;

/// The columns of a title's glyph and the blank after it.
pub(super) const INDENT: usize = 2;

#[derive(Clone, Copy)]
pub(super) enum Row<'g> {
    Blank,
    /// A title, with its marks if they leave room for it.
    Title(&'g Group, Option<&'g Marks>, Folded),
    Marks(&'g Marks),
    Arrow(&'g Group, &'g Arrow),
    /// The requests that the end of a lookup cut off.
    CutOff(&'g Group),
}

/// The requests of a query that have no row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Folded {
    Nothing,
    /// All requests of the lookup, but none of those that followed it.
    Lookup(usize),
    Some(usize),
    All(usize),
}

/// How much of a group is drawn.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    /// Only failures, holders and the requests after the lookup.
    Results,
    /// Also the referrals that led to them.
    Path,
    /// All arrows, but not the requests that were not needed.
    Arrows,
    Full,
    /// The hops are a blank line apart.
    Spaced,
}

pub(super) struct Window<'g> {
    pub(super) rows: Vec<Row<'g>>,
    /// The rows that the user has scrolled past, oldest first.
    pub(super) below: Vec<Row<'g>>,
    pub(super) has_earlier: bool,
    /// How far the rows can be scrolled. This is the greatest number while their start is not in sight.
    pub(super) scroll_limit: usize,
}

/// Returns the columns that a title has before the first of its marks.
pub(super) fn room_before(leaves: &Leaves, marks: &Marks) -> Option<usize> {
    let leftmost = marks.nodes.iter().filter_map(|node| Some(leaves.leaf_of(node)?.x())).min()?;
    Some(leftmost - INDENT - 1)
}

/// Returns the rows of a group that is not folded, and of the blank line after it.
pub(super) fn full_height(leaves: &Leaves, group: &Group) -> usize {
    rows_of(leaves, group, Form::Full, usize::MAX).len() + 1
}

/// Returns the newest rows. `groups` are newest first, and more than fit if there are earlier ones.
pub(super) fn present<'g>(leaves: &Leaves, groups: &'g [Group], height: usize) -> Window<'g> {
    let forms = choose_forms(leaves, groups, height);
    let spaced_height = || groups.iter().map(|group| full_height(leaves, group)).sum::<usize>();
    // Rounds are short, so blank lines between them would take a third of the rows.
    let is_crowded = groups.iter().any(|group| group.is_round) && spaced_height() > height + 1;
    let gap = if is_crowded { &[][..] } else { &[Row::Blank] };
    let mut blocks: Vec<Vec<Row>> = Vec::new();
    let mut room = height;
    for (group, form) in groups.iter().zip(&forms) {
        if room == 0 {
            break;
        }
        let mut block = rows_of(leaves, group, *form, usize::MAX);
        if block.len() > room {
            block = rows_of(leaves, group, Form::Results, usize::MAX);
        }
        if block.len() > room {
            // Some of an earlier query's holders would be taken for all of them.
            block = rows_of(leaves, group, Form::Results, if blocks.is_empty() { room } else { 1 });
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
    let is_folded = rows.iter().any(|row| matches!(row, Row::Title(_, _, folded) if *folded != Folded::Nothing));
    Window { rows, below: Vec::new(), has_earlier, scroll_limit: if has_earlier || is_folded { usize::MAX } else { 0 } }
}

/// Gives the newest query the richest form that fits, and folds earlier ones, oldest first, until all groups fit.
fn choose_forms(leaves: &Leaves, groups: &[Group], height: usize) -> Vec<Form> {
    let rows = |index: usize, form: Form| rows_of(leaves, &groups[index], form, usize::MAX).len() + 1;
    let mut forms = vec![Form::Full; groups.len()];
    let Some(newest) = groups.iter().position(Group::is_query) else { return forms };

    // The last group needs no blank line.
    let room = height + 1;
    let later: usize = (0..newest).map(|index| rows(index, Form::Full)).sum();
    let earlier_title = if newest + 1 < groups.len() { 2 } else { 0 };
    let candidates = [(Form::Spaced, earlier_title), (Form::Full, 0), (Form::Arrows, 0), (Form::Path, 0)];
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

/// Returns the rows that end `offset` rows before the end of `groups`, which are newest first. Nothing is folded.
pub(super) fn scrolled<'g>(leaves: &Leaves, groups: &'g [Group], height: usize, offset: usize) -> Window<'g> {
    let blocks: Vec<Vec<Row>> =
        groups.iter().rev().map(|group| rows_of(leaves, group, Form::Full, usize::MAX)).collect();
    let mut rows = blocks.join(&Row::Blank);
    let most = rows.len().saturating_sub(height);
    let below = rows.split_off(rows.len() - offset.min(most));
    let mut rows = rows.split_off(rows.len().saturating_sub(height));

    let has_earlier = offset < most;
    if let Some(first) = rows.first_mut()
        && let Row::Arrow(group, _) | Row::CutOff(group) = *first
    {
        *first = Row::Title(group, None, Folded::Nothing);
    }
    Window { rows, below, has_earlier, scroll_limit: if has_earlier { usize::MAX } else { most } }
}

/// Returns at most `limit` rows of a group. If it has more, it keeps its title and its last arrows.
fn rows_of<'g>(leaves: &Leaves, group: &'g Group, form: Form, limit: usize) -> Vec<Row<'g>> {
    if let Some(marks) = &group.marks {
        let fits = |room: usize| group.titles.iter().any(|title| text::width(title) <= room);
        return if limit == 1 || room_before(leaves, marks).is_none_or(fits) {
            vec![Row::Title(group, Some(marks), Folded::Nothing)]
        } else {
            vec![Row::Title(group, None, Folded::Nothing), Row::Marks(marks)]
        };
    }

    let least = match form {
        Form::Results => Importance::Result,
        Form::Path => Importance::Path,
        Form::Arrows | Form::Full | Form::Spaced => Importance::DeadEnd,
    };
    let mut arrows: Vec<&Arrow> = group.arrows.iter().filter(|arrow| arrow.importance >= least).collect();
    arrows.drain(..arrows.len().saturating_sub(limit - 1));
    let has_cut_off_row = !matches!(form, Form::Results | Form::Arrows) && group.cut_off.count > 0;

    let mut rows = vec![Row::Title(group, None, count_folded(group, &arrows, has_cut_off_row))];
    let mut stage = arrows.first().and_then(|arrow| arrow.stage);
    let mut end_of_lookup = rows.len();
    for arrow in arrows {
        if form == Form::Spaced && group.has_hops && arrow.stage != stage {
            rows.push(Row::Blank);
        }
        stage = arrow.stage;
        rows.push(Row::Arrow(group, arrow));
        if is_lookup(arrow) {
            end_of_lookup = rows.len();
        }
    }
    if has_cut_off_row {
        rows.insert(end_of_lookup, Row::CutOff(group));
    }
    rows
}

fn is_lookup(arrow: &Arrow) -> bool {
    matches!(arrow.stage, Some(Stage::Hop(_)))
}

/// Counts only arrows, so that unfolding shows as many as the title has said.
fn count_folded(group: &Group, shown: &[&Arrow], has_cut_off_row: bool) -> Folded {
    let count = group.arrows.len() - shown.len();
    let lookup_count = group.arrows.iter().filter(|arrow| is_lookup(arrow)).count();
    if count == 0 || !(group.is_query() || group.is_round) {
        Folded::Nothing
    } else if shown.is_empty() && !has_cut_off_row {
        Folded::All(count)
    } else if count == lookup_count && !shown.iter().any(|arrow| is_lookup(arrow)) {
        Folded::Lookup(count)
    } else {
        Folded::Some(count)
    }
}
