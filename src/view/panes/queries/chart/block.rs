//! Turns one group into rows, of which there may be fewer than it has arrows.

use super::{
    arrows::{Arrow, Importance, Outcome},
    groups::Group,
};
use crate::view::diagrams::map::Leaves;
use kadscope_engine::state::queries::query::Stage;

#[derive(Clone)]
pub(super) enum Row<'g> {
    Blank,
    /// A blank row that belongs to a query.
    Gap,
    Title(&'g Group, Folded),
    /// A title that says "earlier", because the arrows below it belong to the headline.
    Earlier(&'g Group),
    Arrow(&'g Group, &'g Arrow),
    /// The marks of several arrows that have ended alike.
    Counted(&'g Group, Vec<&'g Arrow>),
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

impl<'g> Row<'g> {
    pub(super) fn arrows(&self) -> &[&'g Arrow] {
        match self {
            Self::Arrow(_, arrow) => std::slice::from_ref(arrow),
            Self::Counted(_, arrows) => arrows,
            Self::Blank | Self::Gap | Self::Title(..) | Self::Earlier(_) => &[],
        }
    }

    pub(super) fn has_arrows_of(&self, group: &Group) -> bool {
        matches!(self, Self::Arrow(own, _) | Self::Counted(own, _) if std::ptr::eq(*own, group))
    }

    pub(super) fn is_gray(&self, leaves: &Leaves) -> bool {
        matches!(self, Self::Arrow(group, arrow) if arrow.is_gray(group.has_chain(leaves)))
    }

    /// Returns the stage that all arrows of the row belong to.
    pub(super) fn stage(&self) -> Option<Stage> {
        let stage = self.arrows().first()?.stage;
        stage.filter(|_| self.arrows().iter().all(|arrow| arrow.stage == stage))
    }
}

/// Returns how many arrows of a group are not gray.
pub(super) fn count_essential(group: &Group) -> usize {
    group.arrows.iter().filter(|arrow| arrow.importance >= Importance::Result).count()
}

/// Returns at most `limit` rows: the title of a group, and its arrows from the importance `least` on.
pub(super) fn with_title(group: &Group, least: Importance, limit: usize) -> Vec<Row<'_>> {
    let mut rows = arrows(group, least, limit - 1);
    rows.insert(0, Row::Title(group, count_folded(group, &rows)));
    rows
}

/// Returns at most `limit` rows for the arrows from the importance `least` on. Gray arrows are left out first. Then
/// failures or holders share a row. The chain goes last.
pub(super) fn arrows(group: &Group, least: Importance, limit: usize) -> Vec<Row<'_>> {
    let mut singles: Vec<&Arrow> = group.arrows.iter().filter(|arrow| arrow.importance >= least).collect();
    for importance in [Importance::Unneeded, Importance::DeadEnd, Importance::Referral] {
        let mut excess = singles.len().saturating_sub(limit);
        singles.retain(|arrow| {
            let is_dropped = excess > 0 && arrow.importance == importance;
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }

    let counted = take_alike(&mut singles, limit);
    let mut rows: Vec<Row> = counted.into_iter().map(|alike| Row::Counted(group, alike)).collect();
    let has_counted = !rows.is_empty();
    rows.extend(singles.into_iter().map(|arrow| Row::Arrow(group, arrow)));
    if has_counted {
        // A row for several hops follows the last hop.
        rows.sort_by_key(|row| row.stage().unwrap_or(Stage::Hop(u16::MAX)));
    }
    while rows.len() > limit {
        let is_link = |row: &Row| row.arrows()[0].importance == Importance::Chain;
        rows.remove(rows.iter().position(|row| !is_link(row)).unwrap_or(0));
    }
    rows
}

/// Takes as few sets of alike arrows out of `singles` as are needed to fit into `limit` rows, failures first.
fn take_alike<'g>(singles: &mut Vec<&'g Arrow>, limit: usize) -> Vec<Vec<&'g Arrow>> {
    let kind = |arrow: &Arrow| (arrow.outcome != Outcome::Failed, arrow.is_in_lookup(), arrow.counted_words());
    let mut results: Vec<&Arrow> =
        singles.iter().copied().filter(|arrow| arrow.importance == Importance::Result).collect();
    results.sort_by_key(|arrow| kind(arrow));

    let mut sets = Vec::new();
    for alike in results.chunk_by(|arrow, next| kind(arrow) == kind(next)) {
        let excess = (singles.len() + sets.len()).saturating_sub(limit);
        let taken = &alike[..alike.len().min(excess + 1)];
        if taken.len() > 1 {
            singles.retain(|arrow| !taken.iter().any(|other| std::ptr::eq(*arrow, *other)));
            sets.push(taken.to_vec());
        }
    }
    sets
}

/// Puts a gap between the stages of a query.
pub(super) fn spaced<'g>(rows: &[Row<'g>]) -> Vec<Row<'g>> {
    let stages: Vec<&[Row]> =
        rows.chunk_by(|row, next| row.arrows().is_empty() || row.stage() == next.stage()).collect();
    stages.join(&Row::Gap)
}

fn count_folded(group: &Group, rows: &[Row]) -> Folded {
    let shown = || rows.iter().flat_map(Row::arrows);
    let count = group.arrows.len() - shown().count();
    let lookup_count = group.arrows.iter().filter(|arrow| arrow.is_in_lookup()).count();
    if count == 0 || !(group.is_query() || group.is_round) {
        Folded::Nothing
    } else if rows.is_empty() {
        Folded::All(count)
    } else if count == lookup_count && !shown().any(|arrow| arrow.is_in_lookup()) {
        Folded::Lookup(count)
    } else {
        Folded::Some(count)
    }
}
