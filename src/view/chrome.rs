//! Everything around the panes: the header, the card of a script, the notices, the prompt and the footer.

pub(super) mod card;
pub(super) mod console;
pub(super) mod footer;
pub(super) mod header;
pub(super) mod menu;
mod notice_summary;
pub(super) mod notices;
pub(super) mod overlay;
pub(super) mod presentation;
pub(super) mod prompt;
pub(super) mod replay;
pub(super) mod tabs;
mod turnover;
