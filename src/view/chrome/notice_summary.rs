//! Condenses notices for a pane with little room. Consecutive notices about listen addresses are merged into one, and
//! a query's final result replaces its preliminary one.

use std::iter;

use crate::{report::key_names::notice_with_hint, view::widgets::notice::NoticeMark};
use kadscope_engine::{
    format::{Message, format_omitted},
    state::{
        State, address_sort_key,
        notices::{Notice, NoticeKind},
    },
};

/// Returns the message and mark of each notice that remains after merging. `notices` and the result are both ordered
/// newest first.
pub(crate) fn summarize_notices<'a>(
    state: &'a State,
    notices: impl Iterator<Item = &'a Notice>,
) -> impl Iterator<Item = (Message, NoticeMark)> {
    let lan_address = state.lan_address;
    let mut notices = notices.map(|notice| &notice.kind).peekable();
    iter::from_fn(move || {
        let notice = notices.next()?;
        if let NoticeKind::QueryFinished { query, .. } = notice {
            notices
                .next_if(|earlier| matches!(earlier, NoticeKind::QueryFinished { query: other, .. } if other == query));
        }
        let NoticeKind::Listening(address) = notice else {
            return Some((notice_with_hint(notice).without_confirmation(), NoticeMark::new(state, notice)));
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
        Some((text.into(), NoticeMark::new(state, notice)))
    })
}
