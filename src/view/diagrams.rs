//! The diagrams that panes, pages and saved figures share. This layer builds on `widgets`, and must not depend on the
//! panes or pages that use it.

pub(super) mod lookup;
pub(super) mod map;
