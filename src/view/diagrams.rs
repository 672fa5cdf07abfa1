//! The diagrams that panes, pages and saved figures share. They may use only widgets.

pub(super) mod lookup;
pub(super) mod map;
