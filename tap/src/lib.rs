//! Lets kadscope show what the Kademlia node in your rust-libp2p program is doing.
#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]
//! # Architecture
//!
//! ```text
//! Swarm ─► Tap ─► kad::Behaviour
//!           └─► Reader ─► reports ─► Reporter ─► events ─► Sinks ─► JSON Lines
//! ```
//!
//! Throughout this crate, *kad* is the wrapped `kad::Behaviour`, and the *program* is the application that owns the
//! swarm. A *viewer* is a `kadscope attach` session, and a *sink* is either a viewer or a recording file.
//!
//! kadscope's own nodes consume the reports directly (see [`Tap::reporting`]) and do not use sinks.

mod compat;
pub mod field;
mod handler;
#[doc(hidden)]
pub mod internal;
mod model;
mod output;
mod reader;
mod reporter;
mod tap;

use std::sync::{Mutex, MutexGuard, PoisonError};

#[doc(hidden)]
pub use compat::{closest, cut, found, in_words, is_hostile, mode, outbound, quoted, response_in, tail};
pub use handler::KadHandler;
use internal::push_bounded;
pub use libp2p::{Multiaddr, PeerId};
pub use model::address::{parse_address, parse_peer_id};
pub use model::event::{NodeEvent, Timestamp, Via};
pub use model::failure::Failure;
pub use model::key::{Distance, Key, Position, TAIL, short_id};
pub use model::program::{EarlierChange, Obstacle, QueryCall, QueryReturn};
pub use model::query::{Cause, Kind, Outcome, QueryId};
pub use model::requests::{MAX_LAST, Request, Requests};
pub use model::routing_table::{Bucket, Change, ChangeCause, Entry, KEY_BITS, MAX_K, RoutingChange, kad_index};
pub use model::rpc::{Direction, Phase, Reply, Rpc, RpcKind};
pub use model::session::{ALPHA, Mode, PROTOCOL, RECORD_TTL, REPUBLISH, SessionInfo};
pub use model::stored::{MAX_SHOWN, RecordOrigin, RemovalReason, StoredProvider, StoredRecord};
pub use model::text::{hex, is_plain, is_unsafe_char, plain_error_message, sanitize_message, truncate_chars};
pub use model::way::Way;
pub use model::{key::name, stored};
pub use output::line::{LineBuffer, VERSION};
/// The name under which [`ViewerStream`] was first released.
pub use output::socket::ViewerStream as Window;
pub use output::socket::{Socket, ViewerStream};
pub use reader::{
    FromHandler, QueryEnd, Report, ToHandler,
    translate::{closest_peers, convert_mode, inbound_response, outbound_request, progress_events},
};
pub use reader::{reason, table};
pub use reporter::query_ids::{Counter, QueryIds};
pub use tap::Tap;

/// Locks a mutex and ignores poisoning, so that a panic on one of the tap's threads cannot spread to the program.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
