//! Divides the width of the lookup diagram among its columns. The most important columns get their room first.
//!
//! `tree` places each peer under its hop, `via` names the peer's referrer, and `chain` names the first peer in its
//! chain of referrals. `result` says what became of the peer. There are three arrangements:
//!
//! ```text
//! [rank]  hash  tree  [name]  via  chain  bars  time  result     the diagram
//! [rank]  hash  name  hop     via                     result     a diagram with too many hops for a tree
//! [rank]  hash  name  bars                      time  result     the timeline
//! ```

use std::ops::Range;

use super::{
    hashes::{self, GROUP_WIDTH},
    status::MIN_RESULT_WIDTH,
    tree::{COLUMN_GAP, TreeColumns},
};

/// The least extra width worth adding after a peer's ID for the name that the peer claims.
const MIN_CLAIM_ROOM: usize = " (name)".len();
const RANK_WIDTH: usize = "rank".len() + COLUMN_GAP;
const MIN_HASH_WIDTH: usize = hashes::MIN_GROUPS * GROUP_WIDTH - 1 + COLUMN_GAP;
const HOP_WIDTH: usize = "hop".len() + COLUMN_GAP;
const TIME_WIDTH: usize = "<0.1 ms".len() + COLUMN_GAP;
const MIN_BARS_WIDTH: usize = 14;
/// The widest gap to insert before the result column if there is width to spare. The gap leaves room for notes that
/// follow a node's name, such as "(no response named it)".
const MAX_GAP: usize = 16;

/// What the columns have to hold.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is about another column")]
pub(super) struct Needs {
    /// The number of hops to show, or 0 if the hops are not worth showing.
    pub(super) hops: usize,
    pub(super) name_width: usize,
    /// The width of the longest label, including the name that a peer claims.
    pub(super) label_width: usize,
    /// The width of the longest referrer, which is called by either its name or its ID.
    pub(super) referrer_width: usize,
    pub(super) result_width: usize,
    /// The width of the result column if every result uses its short wording.
    pub(super) short_result_width: usize,
    pub(super) hash_groups: usize,
    /// How many groups of hash bits, beyond the minimum, get their room before the optional columns do. In a guess, all
    /// groups do.
    pub(super) essential_hash_groups: usize,
    /// Whether the results quote record values. A value can be truncated, unlike a status such as "no provider", so
    /// widening the result column then has a lower priority.
    pub(super) has_values: bool,
    pub(super) has_ranks: bool,
    pub(super) has_chains: bool,
    pub(super) has_times: bool,
}

/// The range of each column, including the gap after it. A column that is left out is empty.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    /// The room for the name of a peer, in whichever column it is.
    pub(super) name_width: usize,
    /// The room for a name in the via and chain columns.
    pub(super) referrer_width: usize,
    pub(super) rank: Range<usize>,
    pub(super) hash: Range<usize>,
    pub(super) name: Range<usize>,
    pub(super) tree: Option<TreeColumns>,
    pub(super) hop: Range<usize>,
    pub(super) via: Range<usize>,
    pub(super) chain: Range<usize>,
    pub(super) bars: Range<usize>,
    pub(super) time: Range<usize>,
    pub(super) result: Range<usize>,
}

/// The remaining width, in terminal cells, that no column has taken yet.
struct Budget(usize);

impl Budget {
    /// Takes `width` cells if `is_wanted` is set and that many remain. Returns the width taken, which is otherwise 0.
    fn take(&mut self, is_wanted: bool, width: usize) -> usize {
        let taken = if is_wanted && width <= self.0 { width } else { 0 };
        self.0 -= taken;
        taken
    }

    /// Takes as many blocks of `unit` cells as remain, but at most `count`. Returns the width taken.
    fn take_up_to(&mut self, count: usize, unit: usize) -> usize {
        self.take(true, count.min(self.0 / unit) * unit)
    }
}

impl Layout {
    /// Lays out the diagram in `width` cells. The names that peers claim get as much room as possible without
    /// displacing the tree, hash, via or chain column, or truncating a short result.
    pub(super) fn diagram(needs: Needs, width: usize) -> Self {
        let plain = Self::with_name_width(needs, needs.name_width, width);
        let narrowest = needs.label_width.min(needs.name_width + MIN_CLAIM_ROOM).max(needs.name_width + 1);
        let name_widths = (narrowest..=needs.label_width).rev();
        let mut wider = name_widths.map(|name_width| Self::with_name_width(needs, name_width, width));
        wider
            .find(|layout| layout.result.end <= width && layout.explains_as_much_as(&plain, needs.short_result_width))
            .unwrap_or(plain)
    }

    /// Adds the rank column, unless that would squeeze the names or the results, or displace the tree, hash, via or
    /// chain column.
    pub(super) fn with_ranks_if_room(self, needs: Needs, width: usize) -> Self {
        let ranked = Self::diagram(Needs { has_ranks: true, ..needs }, width);
        let keeps_names = ranked.name_width == self.name_width && ranked.name.is_empty() == self.name.is_empty();
        if keeps_names && ranked.result.end <= width && ranked.explains_as_much_as(&self, needs.result_width) {
            ranked
        } else {
            self
        }
    }

    /// Returns whether this layout agrees with `other` on which of the tree, hash, via and chain columns are shown, and
    /// has as much room for results. Room beyond `result_width` does not count.
    fn explains_as_much_as(&self, other: &Self, result_width: usize) -> bool {
        let columns = |layout: &Self| {
            [layout.tree.is_none(), layout.hash.is_empty(), layout.via.is_empty(), layout.chain.is_empty()]
        };
        columns(self) == columns(other) && self.result.len() >= other.result.len().min(result_width)
    }

    fn with_name_width(needs: Needs, name_width: usize, width: usize) -> Self {
        let rank = if needs.has_ranks { RANK_WIDTH } else { 0 };
        let referrer_width = needs.referrer_width.clamp(needs.name_width, name_width);
        let via_width = referrer_width + COLUMN_GAP;
        let compact = TreeColumns::compact(needs.hops);
        let room = width.saturating_sub(rank + MIN_RESULT_WIDTH);
        let name = "● ".chars().count() + name_width + COLUMN_GAP;
        let has_tree = needs.hops > 0 && name + compact.width() + MIN_HASH_WIDTH <= room;
        let hop = if has_tree || needs.hops == 0 { 0 } else { HOP_WIDTH };
        let mut budget = Budget(room.saturating_sub(name + if has_tree { compact.width() } else { hop }));

        let mut hash = budget.take(true, MIN_HASH_WIDTH);
        let more_groups =
            |hash: usize| if hash == 0 { 0 } else { needs.hash_groups.saturating_sub(hash / GROUP_WIDTH) };
        hash += budget.take_up_to(more_groups(hash).min(needs.essential_hash_groups), GROUP_WIDTH);
        let chain = budget.take(needs.has_chains, via_width.max("chain  ".len()));

        let mut result = MIN_RESULT_WIDTH + budget.take(!needs.has_values, needs.short_result_width - MIN_RESULT_WIDTH);
        // Try to move the names into the tree. Such a tree replaces both the compact tree and the name column, so it
        // can use their width.
        let freed = name + compact.width();
        let forms = [TreeColumns::named(needs.hops, name_width), TreeColumns::tight(needs.hops, name_width)];
        let named = forms.into_iter().find(|form| has_tree && form.width() <= budget.0 + freed);
        if let Some(named) = named {
            budget.0 = budget.0 + freed - named.width();
        }
        let via = budget.take(needs.hops > 1, via_width);
        hash += budget.take_up_to(more_groups(hash).min(1), GROUP_WIDTH);
        result += budget.take_up_to(needs.result_width - result, 1);
        hash += budget.take_up_to(more_groups(hash), GROUP_WIDTH);
        // Add a third group of bits if possible, so that the full title, "hash (↓ closer)", fits.
        hash += budget.take(hash == MIN_HASH_WIDTH, GROUP_WIDTH);

        let mut tree = has_tree.then_some(named.unwrap_or(compact));
        let has_bars = needs.has_times && budget.0 >= MIN_BARS_WIDTH + TIME_WIDTH;
        let wants_time = needs.has_times && (needs.has_ranks || !has_tree);
        let time = budget.take(has_bars || wants_time, TIME_WIDTH);
        let bars = budget.take(has_bars, budget.0);
        budget.0 -= tree.as_mut().map_or(0, |tree| tree.widen(budget.0));
        let gap = budget.take_up_to(MAX_GAP, 1);

        let mut end = 0;
        let mut next = |width: usize| {
            end += width;
            end - width..end
        };
        Self {
            name_width,
            referrer_width,
            rank: next(rank),
            hash: next(hash),
            tree: tree.map(|tree| tree.starting_at(next(tree.width()).start)),
            name: next(if named.is_some() { 0 } else { name }),
            hop: next(hop),
            via: next(via),
            chain: next(chain),
            bars: next(bars),
            time: next(time),
            result: {
                next(gap);
                next(result)
            },
        }
    }

    /// Replaces the middle columns of a diagram by names and bars.
    pub(super) fn into_timeline(self, width: usize) -> Self {
        let name = self.hash.end..self.hash.end + self.name_width + "● ".chars().count() + COLUMN_GAP;
        let room = width.saturating_sub(name.end + self.result.len());
        let time_width = if room >= 2 * MIN_BARS_WIDTH + TIME_WIDTH { TIME_WIDTH } else { 0 };
        let bars = name.end..name.end + room - time_width;
        let time = bars.end..bars.end + time_width;
        let result = time.end..time.end + self.result.len();
        Self { name, tree: None, hop: 0..0, via: 0..0, chain: 0..0, bars, time, result, ..self }
    }

    pub(super) fn bar_width(&self) -> usize {
        self.bars.len().saturating_sub(COLUMN_GAP)
    }
}
