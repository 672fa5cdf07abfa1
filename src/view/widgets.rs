//! The building blocks of all views. They know nothing about diagrams, panes or pages.

pub(super) mod areas;
pub(super) mod ascii;
pub(super) mod bits;
pub(super) mod canvas;
pub(super) mod columns;
pub(super) mod detail;
pub(super) mod figure;
pub(super) mod frame;
pub(super) mod layout;
pub(super) mod line;
pub(super) mod list;
pub(super) mod markup;
pub(super) mod names;
pub(super) mod notice;
pub(super) mod page_writer;
pub(super) mod peer_status;
pub(super) mod picture;
pub(super) mod prose;
pub(super) mod pulse;
pub(super) mod query_status;
pub(super) mod request_status;
pub(super) mod scroll;
pub(super) mod text;
pub(super) mod xor;
