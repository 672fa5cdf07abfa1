//! The pages that cover the main screen: details, help, records and crawls.

pub(super) mod crawl;
pub(super) mod details;
mod expiry;
mod help;
pub(super) mod records;

use super::*;
