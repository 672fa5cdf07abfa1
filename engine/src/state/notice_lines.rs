//! Condenses notices for a pane with little room: consecutive "listening on" notices share one line.

use std::iter;

use super::{
    apply::address_order,
    notices::{Notice, Tone, What},
};

/// Returns the text and tone of each line, given the notices newest first.
pub fn notice_lines<'a>(notices: impl Iterator<Item = &'a Notice>) -> impl Iterator<Item = (String, Tone)> {
    let mut notices = notices.map(|notice| &notice.what).peekable();
    iter::from_fn(move || {
        let notice = notices.next()?;
        let What::Listening(address) = notice else {
            return Some((notice.said(), notice.tells()));
        };

        let mut best_address = address;
        let mut other_count = 0;
        while let Some(What::Listening(earlier)) = notices.next_if(|next| matches!(next, What::Listening(_))) {
            other_count += 1;
            if address_order(earlier) <= address_order(best_address) {
                best_address = earlier;
            }
        }

        let text = match other_count {
            0 => notice.said(),
            _ => format!("listening on {best_address} and {other_count} more (F5 lists all)"),
        };
        Some((text, notice.tells()))
    })
}
