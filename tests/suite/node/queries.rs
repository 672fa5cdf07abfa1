//! Commands and the lookups that they start.

mod commands;
mod copies;
mod crawl;
mod direct_requests;
mod hostile_peers;
pub(super) mod ipns;
mod names;
mod peer_search;
