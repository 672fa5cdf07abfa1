//! What a node tells its user, its viewers and scripts.

mod event_reporting;
mod guidance;
pub(super) mod reasons;
mod traffic;
mod verdicts;
mod viewer_history;
