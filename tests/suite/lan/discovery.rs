//! Nodes that find each other by mDNS, and what gets in their way.

mod firewall;
mod kv_store_session;
mod mdns_queries;
mod offline;
mod peer_life;
mod scripts;
mod typed_ahead;
