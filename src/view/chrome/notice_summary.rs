//! Condenses notices for a pane with little room. Consecutive notices about listen addresses are merged into one, and
//! a query's final result replaces its preliminary one.

use std::iter;

use crate::{report::key_names::notice_with_hint, view::widgets::notice::NoticeMark};
use kadscope_engine::{
    dht::Timestamp,
    format::{Message, format_omitted},
    state::{
        State, address_sort_key,
        notices::{Notice, NoticeKind},
    },
};

pub(crate) struct Summary {
    pub(crate) message: Message,
    pub(crate) mark: NoticeMark,
    pub(crate) at: Timestamp,
}

/// Returns the notices that remain after merging. `notices` and the result are both ordered newest first.
pub(crate) fn summarize_notices<'a>(
    state: &'a State,
    notices: impl Iterator<Item = &'a Notice>,
) -> impl Iterator<Item = Summary> {
    let lan_address = state.lan_address;
    let mut notices = notices.peekable();
    iter::from_fn(move || {
        let newest @ Notice { kind: notice, at, .. } = notices.next()?;
        if let Some(target) = state.notices.running_dial(newest) {
            return Some(Summary { message: format!("dialing {target}").into(), mark: NoticeMark::Running, at: *at });
        }
        let summary = |message| Summary { message, mark: NoticeMark::new(state, notice), at: *at };
        if let NoticeKind::QueryFinished { query, .. } = notice {
            notices.next_if(
                |earlier| matches!(&earlier.kind, NoticeKind::QueryFinished { query: other, .. } if other == query),
            );
        }
        let NoticeKind::Listening(address) = notice else {
            return Some(summary(notice_with_hint(notice, state).without_confirmation()));
        };

        let mut best_address = address;
        let mut other_count = 0;
        while let Some(Notice { kind: NoticeKind::Listening(earlier), .. }) =
            notices.next_if(|next| matches!(next.kind, NoticeKind::Listening(_)))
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
        Some(summary(text.into()))
    })
}
