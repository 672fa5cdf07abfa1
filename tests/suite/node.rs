//! Tests of real nodes, connected in memory or over loopback.

pub(super) mod churn;
pub(super) mod commands;
mod copies;
pub(super) mod crawl;
mod data_dir;
mod departures;
mod direct_requests;
mod event_reporting;
mod guidance;
pub(super) mod handshakes;
mod hostile_peers;
mod interop;
mod ipns;
mod keep_alive;
mod links;
pub(super) mod names;
mod peer_search;
mod peer_turnover;
mod reachability;
mod reasons;
mod relays;
mod restarts;
mod unsent;
mod upkeep;
mod verdicts;
pub(super) mod viewer_history;
mod websocket;
