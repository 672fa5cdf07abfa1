//! How the program starts, draws, reads input and ends.

mod appearance;
mod clipboard;
mod completion;
mod input;
pub(super) mod layout;
mod shutdown;
mod startup;
