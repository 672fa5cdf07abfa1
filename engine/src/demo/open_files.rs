//! Checks whether this process may open enough files for more TCP nodes.
//!
//! Each node has a listening socket, and each connection takes two more, because both of its ends are in this process.

use super::memory::Footprint;
use crate::{format::pluralize, node::host::open_files};

/// The files that a node opens while it joins by bootstrapping, as measured with 120 joining nodes.
const FILES_PER_JOINING_NODE: u64 = 30;
/// The files that the lookups and the crawl of one node open for each node that they may contact.
const FILES_PER_CONTACT: u64 = 4;
/// Limit on the contacts that the estimate counts.
const MAX_CONTACTS: u64 = 100;
/// The files that the program opens for itself.
const BASE_FILES: u64 = 20;

/// Checks that this process may open enough files for `count` more nodes, in addition to the existing ones.
pub(super) fn check_available(count: usize, existing_count: usize, footprint: Footprint) -> Result<(), String> {
    check_against_limit(count, existing_count, footprint, open_files::limit())
}

fn check_against_limit(count: usize, existing_count: usize, footprint: Footprint, limit: u64) -> Result<(), String> {
    let needed_for = |count| estimate_files(count, existing_count, footprint);
    let needed = needed_for(count);
    if needed <= limit {
        return Ok(());
    }

    let max_count = (0..count).take_while(|count| needed_for(*count) <= limit).last().unwrap_or(0);
    let advice = if max_count == 0 { "Start without --tcp".to_owned() } else { format!("Start at most {max_count}") };
    let nodes = pluralize(count, "more node");
    Err(format!(
        "not enough open files: {nodes} over TCP would need about {needed} files, but this system allows {limit}. \
         {advice}, or raise the limit (`ulimit -n`)"
    ))
}

fn estimate_files(count: usize, existing_count: usize, footprint: Footprint) -> u64 {
    let total_count = (existing_count + count) as u64;
    let for_joining = if footprint == Footprint::Joining { count as u64 * FILES_PER_JOINING_NODE } else { 0 };
    let for_queries = total_count.min(MAX_CONTACTS) * FILES_PER_CONTACT;
    BASE_FILES + total_count + for_joining + for_queries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_reports_needed_and_allowed_files() {
        assert_eq!(check_against_limit(200, 0, Footprint::Settled, 1_024), Ok(()));

        for (result, needed, advice) in [
            (
                check_against_limit(200, 0, Footprint::Settled, 256),
                "200 more nodes over TCP would need about 620",
                "allows 256. Start at most 47, ",
            ),
            (
                check_against_limit(200, 0, Footprint::Joining, 1_024),
                "would need about 6620",
                "allows 1024. Start at most 28, ",
            ),
            (
                check_against_limit(1, 300, Footprint::Joining, 256),
                "1 more node over TCP would need about 751",
                "Start without --tcp, ",
            ),
        ] {
            let message = result.expect_err(needed);
            assert!(message.contains(needed), "{needed:?} is missing from {message:?}");
            assert!(message.contains(advice), "{advice:?} is missing from {message:?}");
        }
    }
}
