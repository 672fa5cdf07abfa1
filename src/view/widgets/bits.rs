//! Hashes and their prefixes in binary.

use std::ops::Range;

use ratatui::text::Span;

use crate::view::Theme;
pub(crate) use kadscope_engine::format::format_bits;
use kadscope_engine::{
    dht::{IdSpace, KEY_BITS, Position},
    format::is_bit_set,
};

/// Returns the number of columns that [`format_bits`] needs for `count` bits.
pub(crate) fn width(count: u16) -> usize {
    usize::from(count + count.saturating_sub(1) / 4)
}

/// Formats the first `count` bits of a position: the first `shared` bits as normal text, and the rest as secondary
/// text.
pub(crate) fn with_shared_prefix(theme: &Theme, position: &Position, shared: u16, count: u16) -> Vec<Span<'static>> {
    let mut bright = format_bits(position.bytes(), count);
    let rest = bright.split_off(width(shared.min(count)));
    vec![Span::raw(bright), Span::styled(rest, theme.quiet)]
}

/// Formats the first `count` bits of a position, followed by an ellipsis if that is fewer than the `id_bits` of a whole
/// ID.
pub(crate) fn format_start(position: &Position, count: u16, id_bits: u16) -> String {
    match IdSpace::new(id_bits) {
        Some(ids) if count >= id_bits => ids.format(ids.id_of(position)),
        _ => format_bits(position.bytes(), count.min(id_bits)) + if count < id_bits { "…" } else { "" },
    }
}

/// Formats the distance between two short IDs in binary and in decimal, as in `0010 = 2`.
pub(crate) fn format_distance(ids: IdSpace, one: &Position, other: &Position) -> String {
    let distance = ids.distance(one, other);
    format!("{} = {distance}", ids.format(distance))
}

/// Formats the distances that a bucket covers, as in `8–15`.
pub(crate) fn format_bucket_distances(ids: IdSpace, cpl: u16) -> String {
    match ids.bucket_distances(cpl).into_inner() {
        (first, last) if first == last => first.to_string(),
        (first, last) => format!("{first}–{last}"),
    }
}

/// Returns the prefix of all positions that share exactly `cpl` bits with `center`: the shared bits, followed by the
/// first bit that differs.
///
/// If the network has short IDs (`ids`), an `x` stands for each remaining bit. For example, a center of `1010` and a
/// `cpl` of 1 give `11xx`.
pub(crate) fn subtree_prefix(theme: &Theme, center: &Position, cpl: u16, ids: Option<IdSpace>) -> Vec<Span<'static>> {
    let position = center.flipped(cpl);
    let Some(ids) = ids else { return with_shared_prefix(theme, &position, cpl, cpl + 1) };
    let shared = usize::from(cpl);
    let rest = format_range(&position, shared..shared + 1) + &"x".repeat(ids.bits().saturating_sub(cpl + 1).into());
    vec![Span::raw(format_range(&position, 0..shared)), Span::styled(rest, theme.quiet)]
}

/// Formats some bits of a position without grouping them.
pub(crate) fn format_range(position: &Position, bits: Range<usize>) -> String {
    let bits = (0..KEY_BITS).take(bits.end).skip(bits.start);
    bits.map(|bit| if is_bit_set(position.bytes(), bit) { '1' } else { '0' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bits_are_grouped_by_four() {
        let hash = [0b1011_0011; 32];
        assert_eq!(format_bits(&hash, 9), "1011 0011 1");
        for count in 0..=KEY_BITS {
            assert_eq!(format_bits(&hash, count).len(), width(count), "{count} bits");
        }
    }
}
