//! `kadscope serve`, and the viewers and scripts that attach to it.

mod attach;
pub(super) mod attached_scripts;
mod certificates;
mod missed_update;
mod operators;
pub(super) mod server;
mod service;
mod several;
mod watching;
