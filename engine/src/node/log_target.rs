//! The `tracing` targets under which kadscope logs its own decisions.
//!
//! Users select them in `KADSCOPE_LOG`, so they do not follow the module paths. The manual lists them in
//! docs/reference/configuration.md.
//!
//! Never log a private key or the value of a record. Log text from users and peers as a string, not with `%`, so that
//! the subscriber quotes it and it cannot start a new line.

/// Dials, redials, and connections that this node closes.
pub(crate) const DIAL: &str = "kadscope::dial";
/// Evictions from the routing table.
pub(crate) const ROUTING: &str = "kadscope::routing";
/// The queries and requests that follow up on a query.
pub(crate) const QUERY: &str = "kadscope::query";
/// Republishing, and retries of records that reached no peer.
pub(crate) const REPUBLISH: &str = "kadscope::republish";
/// Demo nodes waking and sleeping.
pub(crate) const DEMO: &str = "kadscope::demo";
