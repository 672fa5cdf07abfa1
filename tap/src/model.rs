//! The events of a Kademlia node, the values in them, and their form in JSON.

pub(crate) mod address;
pub(crate) mod event;
pub(crate) mod failure;
pub(crate) mod field;
pub(crate) mod key;
mod macros;
pub(crate) mod program;
pub(crate) mod query;
pub(crate) mod requests;
pub(crate) mod routing_table;
pub(crate) mod rpc;
pub(crate) mod session;
pub mod stored;
pub(crate) mod text;
pub(crate) mod way;
