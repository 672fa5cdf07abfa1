//! Tests of the program without a screen: subcommands, scripts, and the files that they read and write.

mod advice;
mod announcements;
mod check;
mod compare;
pub(super) mod files;
mod headless;
pub(super) mod html;
mod language;
mod logging;
mod metrics;
pub(super) mod recording;
mod resource_limits;
mod results;
