//! What the state means: the results of queries, and explanations of attacks, outages and mistakes.

mod confinement;
mod density;
pub(super) mod firewall;
mod ipv6;
mod loopback;
mod losses;
mod own_address;
pub mod program;
pub mod query;
pub(super) mod rules;
pub(super) mod verdict;
