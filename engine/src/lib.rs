//! The engine behind kadscope: Kademlia nodes, the demo network, their events, and the state built from those events.
//! This library is internal to kadscope and has no stable API.
//!
//! ```text
//! Command ─► session ─► node or demo network ─► Swarm ─► Event ─► State::apply ─► &State
//! ```
//!
//! Each piece of state has a single writer. The hub in [`session`] (or the player, during a replay) updates `State`
//! through `State::apply`, and the demo network updates `DemoNetwork`. The `node` and `state` modules never depend on
//! each other.
//!
//! This crate builds on `kadscope-tap` (in `tap`), which instruments libp2p-kad and defines the events common to all
//! Kademlia nodes, along with their JSON Lines format. [`dht`] re-exports its types. The user interface is in the
//! `kadscope` package (in `src`).
//!
//! The table lists the modules in reading order, with the modules that each may import. `tests/suite/repo/tidy.rs` enforces
//! it.
//!
//! | module | may import | what is in it |
//! |---|---|---|
//! | `format` | | formats counts, durations and untrusted text |
//! | [`dht`] | format | Kademlia data types; uses no swarm or clock |
//! | [`testing`] | dht | helpers for tests, which may import it from any module |
//! | [`event`] | format dht | the events that a node or a session reports, with their payloads |
//! | [`glossary`] | | definitions of the terms used in the interface |
//! | [`files`] | format | resolves paths, and writes files without overwriting existing data |
//! | [`command`] | format dht event glossary files | the command language and its parser, including keys and peer names |
//! | [`time_of_day`] | | wall-clock time |
//! | [`encoding`] | format dht | reads text files in the forms that common editors produce |
//! | [`data`] | format dht event time_of_day encoding files | persists the records that a node publishes across restarts |
//! | [`node`] | format dht event command time_of_day data | a Kademlia node; the only module that uses a `Swarm` |
//! | [`recording`] | format dht event encoding files | writes and reads event logs in JSON Lines format |
//! | [`state`] | format dht event command | a node's knowledge, query history and query results, as plain data |
//! | [`demo`] | format dht event command node state | the demo network, which runs many nodes in one process |
//! | [`export`] | format dht event files command recording state | saves a state as JSON, CSV or Graphviz |
//! | [`session`] | format dht event files encoding command time_of_day node recording state demo export | a live session: starts nodes, maintains the state of each observed node, and dispatches commands |
//! | [`remote`] | format dht event files command encoding recording session | the client for a node that runs in another process |
//! | [`replay`] | format dht event command encoding recording state demo export session remote | plays a recording, or the events of a remote node |

#![forbid(unsafe_code)]

pub mod command;
pub mod data;
pub mod demo;
pub mod dht;
pub mod encoding;
pub mod event;
pub mod export;
pub mod files;
pub mod format;
pub mod glossary;
pub mod node;
pub mod recording;
pub mod remote;
pub mod replay;
pub mod session;
pub mod state;
pub mod testing;
pub mod time_of_day;
