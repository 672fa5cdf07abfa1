//! Condenses notices for a pane with little room. Consecutive notices about listen addresses are merged into one, and
//! a query's final result replaces its preliminary one.

use std::{iter, net::IpAddr};

use crate::report::key_names::notice_with_hint;
use kadscope_engine::{
    format::{Message, format_omitted},
    state::{
        address_sort_key,
        notices::{Notice, NoticeKind, Tone},
    },
};

/// Returns the message and tone of each notice that remains after merging. `notices` and the result are both ordered
/// newest first.
pub(crate) fn summarize_notices<'a>(
    lan_address: Option<IpAddr>,
    notices: impl Iterator<Item = &'a Notice>,
) -> impl Iterator<Item = (Message, Tone)> {
    let mut notices = notices.map(|notice| &notice.kind).peekable();
    iter::from_fn(move || {
        let notice = notices.next()?;
        if let NoticeKind::QueryFinished { query, .. } = notice {
            notices
                .next_if(|earlier| matches!(earlier, NoticeKind::QueryFinished { query: other, .. } if other == query));
        }
        let NoticeKind::Listening(address) = notice else {
            return Some((notice_with_hint(notice).without_confirmation(), notice.tone()));
        };

        let mut best_address = address;
        let mut other_count = 0;
        while let Some(NoticeKind::Listening(earlier)) =
            notices.next_if(|next| matches!(next, NoticeKind::Listening(_)))
        {
            other_count += 1;
            if address_sort_key(earlier, lan_address) <= address_sort_key(best_address, lan_address) {
                best_address = earlier;
            }
        }

        let text = match other_count {
            0 => notice.text(),
            _ => format!("listening on {best_address} {} (F5 lists all)", format_omitted(other_count)),
        };
        Some((text.into(), notice.tone()))
    })
}
