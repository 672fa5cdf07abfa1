//! Hashes in binary.

use kadscope_tap::KEY_BITS;

/// Formats the first `count` bits of a hash in groups of four.
pub fn format_bits(hash: &[u8; 32], count: u16) -> String {
    let mut text = String::new();
    for index in 0..count.min(KEY_BITS) {
        if index > 0 && index % 4 == 0 {
            text.push(' ');
        }
        let is_set = hash[usize::from(index / 8)] & (0x80 >> (index % 8)) != 0;
        text.push(if is_set { '1' } else { '0' });
    }
    text
}
