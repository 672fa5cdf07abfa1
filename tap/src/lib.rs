//! Lets kadscope show what the Kademlia node in your rust-libp2p program is doing.
#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]

// Swarm ─► Tap ─► kad::Behaviour
//           └─► Reader ─► reports ─► Reporter ─► events ─► Sinks ─► JSON Lines
//
// Throughout this crate, *kad* is the wrapped `kad::Behaviour`, and the *program* is the application that owns the
// swarm. A *viewer* is a `kadscope attach` session, and a *sink* is either a viewer or a recording file.
//
// kadscope's own nodes consume the reports directly (see `Tap::reporting`) and do not use sinks.

#[doc(hidden)]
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

use internal::push_bounded;
pub use tap::Tap;

// Everything else is shared with kadscope, which requires this exact version. It may change in any release.
#[doc(hidden)]
pub use self::{
    handler::KadHandler,
    model::{
        address::{parse_address, parse_peer_id},
        event::{NodeEvent, Timestamp, Via},
        failure::Failure,
        key::{Distance, Key, Position, TAIL, name, short_id},
        program::{EarlierChange, Obstacle, QueryCall, QueryReturn, RejectedCall},
        query::{Cause, Kind, Outcome, QueryId},
        requests::{MAX_LAST, Request, Requests},
        routing_table::{Bucket, Change, ChangeCause, Entry, KEY_BITS, MAX_K, RoutingChange, kad_index},
        rpc::{Direction, Phase, Reply, Rpc, RpcKind},
        session::{ALPHA, Mode, PROTOCOL, RECORD_TTL, REPUBLISH, SessionInfo},
        stored::{self, MAX_SHOWN, RecordOrigin, RemovalReason, StoredProvider, StoredRecord},
        text::{hex, is_plain, is_unsafe_char, plain_error_message, sanitize_message, truncate_chars},
        way::Way,
    },
    output::{
        line::{LineBuffer, VERSION, write_escaped},
        socket::{Socket, ViewerStream},
    },
    reader::{
        FromHandler, QueryEnd, Report, ToHandler, reason, table,
        translate::{closest_peers, convert_mode, inbound_response, outbound_request, progress_events},
    },
    reporter::query_ids::{Counter, QueryIds},
};
#[doc(hidden)]
pub use libp2p::{Multiaddr, PeerId};

/// Locks a mutex and ignores poisoning, so that a panic on one of the tap's threads cannot spread to the program.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
