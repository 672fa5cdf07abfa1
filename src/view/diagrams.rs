//! The diagrams that panes, pages and saved figures share. Of the other layers, they may use only `widgets`.

pub(super) mod lookup;
pub(super) mod map;
