//! Hashes in binary.

use kadscope_tap::KEY_BITS;

/// Returns whether a bit of a hash is 1. Bit 0 is the most significant one.
pub fn is_bit_set(hash: &[u8; 32], bit: u16) -> bool {
    hash[usize::from(bit / 8)] & (0x80 >> (bit % 8)) != 0
}

/// Formats the first `count` bits of a hash in groups of four.
pub fn format_bits(hash: &[u8; 32], count: u16) -> String {
    let mut text = String::new();
    for index in 0..count.min(KEY_BITS) {
        if index > 0 && index % 4 == 0 {
            text.push(' ');
        }
        text.push(if is_bit_set(hash, index) { '1' } else { '0' });
    }
    text
}
