//! The column of hashes, with as many bits as it takes to tell neighbors apart. The bits are shown in *groups* of four,
//! as in `1010 0111`.

use std::{collections::BTreeSet, iter};

use ratatui::{style::Style, text::Span};

use kadscope_engine::{
    dht::{Distance, IdSpace, Position},
    format::is_bit_set,
};

const GROUP_BITS: u16 = 4;
/// The columns of one group, with the blank that follows it.
pub(super) const GROUP_WIDTH: usize = GROUP_BITS as usize + 1;
pub(super) const MIN_GROUPS: usize = 2;
/// This many groups tell the nodes of any real network apart.
const MAX_GROUPS: usize = 10;

/// Returns, in ascending order, the index of every bit that is the first difference between some two positions.
pub(super) fn deciding_bits(mut positions: Vec<Position>) -> Vec<u16> {
    positions.sort_unstable();
    positions.dedup();
    let mut bits: Vec<u16> = positions.array_windows().map(|[a, b]| a.common_prefix(b)).collect();
    bits.sort_unstable();
    bits
}

/// Returns how many leading groups it takes to tell the positions apart.
pub(super) fn needed_groups(positions: Vec<Position>) -> usize {
    let last_bit = deciding_bits(positions).pop().unwrap_or(0);
    usize::from(last_bit / GROUP_BITS + 1).clamp(MIN_GROUPS, MAX_GROUPS)
}

/// Returns the width, in groups, of a short ID followed by the longest form of [`format_distance`].
pub(super) fn equation_groups(ids: IdSpace) -> usize {
    let widest = format!("{0} ⊕ {0} = {0} = {1} ", ids.format(0), ids.size() - 1);
    widest.chars().count().div_ceil(GROUP_WIDTH)
}

/// Returns the text that follows a short ID and derives its distance to the key, such as `⊕ 0101 = 0010 = 2` after
/// `0111`. Uses the most detailed form that fits into a column of `groups` groups.
pub(super) fn format_distance(ids: IdSpace, position: &Position, key: &Position, groups: usize) -> String {
    let distance = ids.distance(position, key);
    let digits = (ids.size() - 1).to_string().len();
    let room = (groups * GROUP_WIDTH).saturating_sub(usize::from(ids.bits()) + 1);
    let key = ids.format(ids.id_of(key));
    let xor = ids.format(distance);
    let wordings = [
        format!(" ⊕ {key} = {xor} = {distance:>digits$}"),
        format!(" ⊕ {key} = {distance:>digits$}"),
        format!(" d={distance:<digits$}"),
        format!("  {distance:>digits$}"),
    ];
    wordings.into_iter().find(|text| text.chars().count() <= room).unwrap_or_default()
}

/// The groups of bits that every row shows.
#[derive(Clone, Debug)]
pub(super) struct Hashes {
    groups: BTreeSet<u16>,
    id_bits: u16,
}

impl Hashes {
    /// Chooses up to `count` groups to show. The first group of the hash has priority, then the groups that contain the
    /// `wanted` bits, and then the remaining groups from left to right.
    pub(super) fn new(count: usize, wanted: impl IntoIterator<Item = u16>, id_bits: u16) -> Self {
        let mut preferred = iter::once(0).chain(wanted.into_iter().map(|bit| bit / GROUP_BITS)).chain(1..);
        let mut groups = BTreeSet::new();
        while groups.len() < count {
            groups.extend(preferred.next());
        }
        groups.retain(|group| group * GROUP_BITS < id_bits);
        Self { groups, id_bits }
    }

    /// Returns whether a hash at this distance from the key first differs from it beyond the bits that are shown.
    pub(super) fn hides_distance(&self, distance: &Distance) -> bool {
        self.groups.last().is_some_and(|last| distance.leading_zeros() >= (last + 1) * GROUP_BITS)
    }

    /// Returns the bits of a position, each in the style that `style_of` returns for its index.
    pub(super) fn spans(
        &self,
        gap_style: Style,
        position: &Position,
        style_of: impl Fn(u16) -> Style,
    ) -> Vec<Span<'static>> {
        let mut spans = Vec::new();
        for &group in &self.groups {
            match group {
                0 => {}
                _ if IdSpace::new(self.id_bits).is_some() => {}
                _ if self.groups.contains(&(group - 1)) => spans.push(Span::raw(" ")),
                _ => spans.push(Span::styled("…", gap_style)),
            }
            let first = group * GROUP_BITS;
            for bit in first..(first + GROUP_BITS).min(self.id_bits) {
                let is_set = is_bit_set(position.bytes(), bit);
                spans.push(Span::styled(if is_set { "1" } else { "0" }, style_of(bit)));
            }
        }
        spans
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kadscope_engine::dht::{KEY_BITS, Key};

    #[test]
    fn shown_bits_line_up_and_order_the_choices_of_a_guess() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let mut random_position = || Key::new(rng.u64(..).to_string().as_str()).position();
            let key = random_position();
            let mut choices: Vec<Position> = iter::repeat_with(random_position).take(6).collect();
            choices.sort_by_key(|choice| choice.distance(&key));
            let bits = deciding_bits(choices.clone());
            let groups: BTreeSet<u16> = bits.iter().map(|bit| bit / GROUP_BITS).chain([0]).collect();
            let hashes = Hashes::new(groups.len(), bits, KEY_BITS);

            let read = |position: &Position| -> String {
                hashes.spans(Style::new(), position, |_| Style::new()).into_iter().map(|span| span.content).collect()
            };
            let key_text = read(&key);
            let mut distances: Vec<Vec<bool>> = Vec::new();
            for text in choices.iter().map(read) {
                assert_eq!(text.replace('1', "0"), key_text.replace('1', "0"));
                distances.push(text.chars().zip(key_text.chars()).map(|(own, key)| own != key).collect());
            }
            assert!(distances.is_sorted_by(|closer, farther| closer < farther), "{hashes:?}");
        }
    }
}
