//! Facts about this machine, which all nodes of the process share.

pub(super) mod interfaces;
pub(super) mod links;
pub mod open_files;
pub(super) mod suspend;
