//! Shows in kadscope what the Kademlia node of your rust-libp2p program does.
#![doc = include_str!("../README.md")]
//! # For readers of the code
//!
//! ```text
//! Swarm ─► Tap ─► kad::Behaviour
//!           └─► reader ─► reports ─► reporter ─► events ─► outlets ─► lines
//! ```
//!
//! kadscope's own nodes take the reports ([`Tap::reporting`]) instead of lines.

mod address;
mod calls;
mod event;
mod failure;
pub mod field;
mod file;
mod finished;
mod handler;
mod instances;
mod key;
mod line;
pub mod name;
mod outlets;
mod program;
mod query;
mod query_ids;
mod reader;
pub mod reason;
mod reporter;
mod requests;
mod routing_table;
mod rpc;
mod session;
mod socket;
pub mod stored;
pub mod table;
mod tap;
mod text;
mod watch;
mod way;
mod words;

pub use address::{parse_address, parse_peer_id};
pub use event::{Direction, NodeEvent, Timestamp, Via};
pub use failure::Failure;
pub use handler::KadHandler;
pub use key::{Distance, Key, Position, TAIL, tail};
pub use libp2p::{Multiaddr, PeerId};
pub use line::{LineBuffer, VERSION};
pub use program::{EarlierChange, Obstacle, QueryCall, QueryReturn};
pub use query::{Cause, Kind, Outcome, QueryId};
pub use query_ids::{Counter, QueryIds};
pub use reader::{
    FromHandler, QueryEnd, Report, ToHandler,
    translate::{closest, found, outbound, response_in},
};
pub use reporter::mode;
pub use requests::{MAX_LAST, Request, Requests};
pub use routing_table::{Bucket, Change, ChangeCause, Entry, KEY_BITS, MAX_K, RoutingChange, kad_index};
pub use rpc::{Phase, Reply, Rpc, RpcKind};
pub use session::{ALPHA, Mode, PROTOCOL, RECORD_TTL, REPUBLISH, SessionInfo};
pub use socket::{Socket, Window};
pub use stored::{MAX_SHOWN, RecordOrigin, RemovalReason, StoredProvider, StoredRecord};
pub use tap::Tap;
pub use text::{cut, hex, in_words, is_hostile, is_plain, quoted};
pub use way::Way;

/// Adds an item to a list that keeps only the latest `most`. Returns the one that was dropped for it.
fn push_latest<T>(list: &mut std::collections::VecDeque<T>, item: T, most: usize) -> Option<T> {
    let dropped = if list.len() == most { list.pop_front() } else { None };
    list.push_back(item);
    dropped
}
