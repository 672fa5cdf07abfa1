//! Facts about this machine, which all nodes of the process share.

pub(super) mod interfaces;
pub mod open_files;
pub(super) mod suspend;
