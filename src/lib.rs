//! kadscope: a full-screen terminal explorer for the libp2p Kademlia DHT.
//!
//! ```text
//! keys ─► keymap ─► Action ─► Ui::update ─► Command ─► node or demo network ─► Swarm
//!                                                                               │
//! screen ◄─ view::draw ◄── &State, &Ui ◄── State::apply ◄── Event ◄─────────────┘
//! ```
//!
//! Data flows in one direction only. The exception: a drawn frame returns its click targets, so that clicks can be
//! resolved. Each state has one writer: the loop in [`app`] writes `Ui` through `Ui::update`, and events write `State`.
//! [`view`] only reads them.
//!
//! Here is what the user sees and does. Everything below, from the terms of the DHT to the demo network, is in the
//! package `kadscope-engine`: `engine/src/lib.rs` lists its modules.
//!
//! The modules in reading order, and which others each may use (`tests/suite/tidy.rs` reads this table):
//!
//! | module | names | what is in it |
//! |---|---|---|
//! | [`lessons`] | | the lessons of `kadscope learn` |
//! | [`ui`] | lessons | what the user is doing: focus, selections, pages, command line, scripts on the screen: pure data |
//! | [`keymap`] | ui | the key bindings |
//! | [`view`] | ui keymap | state → screen, with its titles, columns and hints |
//! | [`terminal`] | | enters and leaves the terminal, and reads the keys |
//! | [`stderr`] | | messages on standard error |
//! | [`history`] | | keeps the typed lines for the next run |
//! | [`log`] | | the file for libp2p's own log |
//! | [`identity`] | | the private key that gives a node the same peer ID in every run |
//! | [`script`] | ui | reads scripts, and checks their commands before any of them runs |
//! | [`metrics`] | | what the panes show of a node, for Prometheus |
//! | [`check`] | stderr | tells whether the lookups in recordings follow the rules |
//! | [`lifecycle`] | terminal stderr identity script metrics check | how sessions start and end, errors and exit statuses |
//! | [`app`] | ui keymap view terminal stderr history log script metrics lifecycle | the explorer: wait → update → draw |
//! | [`headless`] | ui stderr script metrics lifecycle | the same without a screen: commands in, results or JSON lines out |
//! | [`serve`] | stderr log metrics lifecycle | a node without a screen, for months: notices out, windows look in |
//! | [`compare`] | stderr lifecycle | the same commands in many demo networks, as a table |
//! | [`cli`] | identity ui view lessons terminal stderr metrics check lifecycle app headless serve compare | command-line arguments → configuration |
//! | `main` | terminal stderr log check lifecycle app headless serve compare cli | the program |
//!
//! `docs/architecture.md` says where to change what.

pub mod app;
pub mod check;
pub mod cli;
pub mod compare;
pub mod headless;
pub mod history;
pub mod identity;
pub mod keymap;
pub mod lessons;
pub mod lifecycle;
pub mod log;
pub mod metrics;
pub mod script;
pub mod serve;
pub mod stderr;
pub mod terminal;
pub mod ui;
pub mod view;
