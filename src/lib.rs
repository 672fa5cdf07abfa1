//! kadscope is a full-screen terminal explorer for the libp2p Kademlia DHT. This library is internal to the `kadscope`
//! program and has no stable API.
//!
//! ```text
//! keys ─► keymap ─► Action ─► Ui::update ─► Command ─► node or demo network ─► Swarm
//!                                                                               │
//! screen ◄─ view::draw ◄── &State, &Ui ◄── State::apply ◄── Event ◄─────────────┘
//! ```
//!
//! Data flows in one direction, except that drawing a frame returns the click targets needed to resolve mouse clicks.
//! Each piece of state has a single writer: the loop in [`app`] updates `Ui` through `Ui::update`, and events update
//! `State`. [`view`] only reads them.
//!
//! This crate contains the user interface. Everything else, from the DHT types to the demo network, is in the
//! `kadscope-engine` package, whose modules are listed in `engine/src/lib.rs`.
//!
//! The table lists the modules in reading order, with the modules that each may import. `tests/suite/repo/tidy.rs` enforces
//! it.
//!
//! | module | may import | what is in it |
//! |---|---|---|
//! | `allocator` | | installs jemalloc, if that feature is enabled |
//! | [`lessons`] | | the lessons of `kadscope learn` |
//! | [`script`] | | reads and validates scripts, and parses their captions and directives |
//! | [`report`] | lessons | the commands that list what a node knows |
//! | [`ui`] | lessons script report | interface state as plain data: focus, selections, pages, the command line and running scripts |
//! | [`keymap`] | ui | the key bindings |
//! | [`view`] | script report ui keymap | renders the state, including titles, columns and hints |
//! | [`terminal`] | | sets up and restores the terminal, and reads input |
//! | [`stderr`] | | messages on standard error |
//! | [`history`] | | saves the command history between runs |
//! | [`log`] | | writes the log to a file |
//! | [`identity`] | | the private key that gives a node the same peer ID in every run |
//! | [`safeguard`] | identity | keeps commands from overwriting the files that kadscope needs |
//! | [`certificate`] | | loads the certificates for secure WebSocket |
//! | [`metrics`] | | exports a node's statistics to Prometheus |
//! | [`check`] | stderr | checks recorded lookups against the Kademlia rules |
//! | [`ready`] | stderr | makes a script or an early query wait for its peers |
//! | [`lifecycle`] | terminal stderr identity script metrics check | session startup and shutdown, errors and exit statuses |
//! | [`app`] | ui keymap view terminal stderr history log safeguard script metrics ready lifecycle | the interactive event loop: wait, update, draw |
//! | [`headless`] | lessons report terminal stderr safeguard script metrics ready lifecycle | runs commands without the interface, here or on another process's node, and prints results as text or JSON Lines |
//! | [`serve`] | stderr log certificate metrics lifecycle | runs a long-lived node that logs notices and accepts viewers |
//! | [`compare`] | view stderr script lifecycle | runs the same commands in several demo networks, and tabulates and plots the results |
//! | [`cli`] | safeguard identity certificate ui view lessons terminal stderr metrics check ready lifecycle app headless serve compare | turns command-line arguments into a configuration |
//! | `main` | terminal stderr log check lifecycle app headless serve compare cli | the entry point |
//!
//! See `docs/internals/architecture.md` for where to make common changes.

#[cfg(all(feature = "jemalloc", not(target_env = "msvc")))]
mod allocator;
pub mod app;
pub mod certificate;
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
pub mod ready;
pub mod report;
pub mod safeguard;
pub mod script;
pub mod serve;
pub mod stderr;
pub mod terminal;
pub mod ui;
pub mod view;
