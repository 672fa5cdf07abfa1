//! The main screen and its panes.

mod busy_network;
mod first_screens;
pub(super) mod incoming;
mod layout;
pub(super) mod main_screen;
pub(super) mod names;
mod newcomer;
mod panel;
pub(super) mod panes;
pub(super) mod small_network;

use super::*;
