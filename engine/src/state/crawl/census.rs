//! Statistics of a crawl: implementations, protocols, failures and keyspace density.

use std::collections::BTreeMap;

use super::{Crawl, Reachability};
use crate::{
    dht::{Distance, Failure, Position},
    format::{count_to_f64, pluralize},
    state::rank_by_count,
};

pub const NO_CRAWL_MESSAGE: &str = "No crawl yet. `crawl` visits every peer it can reach, starting from the routing \
 table. The results show which implementations are in use and which peers are unreachable. `crawl --tables` also \
 reads every routing table.";
pub const PARTIAL_CRAWL_MESSAGE: &str = "Incomplete crawl: these results cover only part of the network.";

/// The longest prefix for which the density is measured.
const MAX_PREFIX_LEN: u16 = 24;

/// Aggregate statistics about the peers that a crawl found.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Census {
    pub reached: usize,
    pub unreachable: usize,
    pub pending: usize,
    /// The number of peers per implementation, most frequent first.
    pub agents: Vec<(String, usize)>,
    /// The number of peers per implementation and version, most frequent first.
    pub versions: Vec<(String, usize)>,
    /// The number of peers per protocol, most frequent first.
    pub protocols: Vec<(String, usize)>,
    /// The reasons why peers were unreachable or did not respond, most frequent first.
    pub failures: Vec<(Failure, usize)>,
    /// Each item is a prefix length, the number of peers that share such a prefix with the center, and the number
    /// expected from a uniform distribution. The list is empty unless the crawl ran to completion.
    pub density: Vec<(u16, usize, f64)>,
    /// The total number of entries in the routing tables that were read.
    pub entry_count: usize,
    /// How many of those entries are unreachable.
    pub dead_entry_count: usize,
    /// The number of routing tables that were read.
    pub table_count: usize,
}

impl Census {
    /// Computes the statistics of a crawl. The density is measured around `center`.
    pub fn from_crawl(crawl: &Crawl, center: &Position) -> Self {
        let mut census = Self { pending: crawl.pending_count(), ..Self::default() };
        let mut agent_counts = BTreeMap::<Option<u32>, usize>::new();
        let mut protocol_set_counts = BTreeMap::<u32, usize>::new();
        let mut failure_counts = BTreeMap::<&Failure, usize>::new();

        for entry in crawl.peers.iter().filter(|entry| entry.peer != crawl.local_peer) {
            match entry.reachability {
                Reachability::Responded | Reachability::Unresponsive => {
                    census.reached += 1;
                    *agent_counts.entry(entry.agent).or_default() += 1;
                    if let Some(set) = entry.protocols {
                        *protocol_set_counts.entry(set).or_default() += 1;
                    }
                }
                Reachability::Unreachable => {
                    census.unreachable += 1;
                    census.dead_entry_count += entry.in_degree as usize;
                }
                // The crawl's own count is used for these, because it includes peers that are not listed.
                Reachability::Pending => {}
            }
            if let Some(failure) = &entry.failure {
                *failure_counts.entry(failure).or_default() += 1;
            }
            if let Some(table) = &entry.table {
                census.table_count += 1;
                census.entry_count += table.len();
            }
        }

        let agents = agent_counts
            .iter()
            .map(|(agent, &count)| (agent.map_or("(not reported)", |index| crawl.agents.get(index)), count));
        census.versions = rank_by_count(agents.clone().map(|(agent, count)| (agent.to_owned(), count)));
        census.agents = rank_by_count(agents.map(|(agent, count)| (strip_version(agent), count)));

        let protocols = protocol_set_counts.into_iter().flat_map(|(set, count)| {
            crawl.protocols.get(set).split('\n').map(move |protocol| (protocol.to_owned(), count))
        });
        census.protocols = rank_by_count(protocols);
        census.failures = rank_by_count(failure_counts.into_iter().map(|(failure, count)| (failure.clone(), count)));

        // A partial crawl is biased by the route that it took, so it says nothing about density.
        if crawl.is_complete() {
            let reached = crawl.peers.iter().filter(|entry| entry.reachability.is_reached());
            let distances: Vec<Distance> = reached.map(|entry| entry.position.distance(center)).collect();
            census.density = measure_density(&distances);
        }
        census
    }
}

/// Computes [`Census::density`] from the distances of all peers to the center.
fn measure_density(distances: &[Distance]) -> Vec<(u16, usize, f64)> {
    let mut counts_by_cpl = [0_usize; MAX_PREFIX_LEN as usize + 1];
    for distance in distances {
        let cpl = distance.leading_zeros().min(MAX_PREFIX_LEN);
        counts_by_cpl[usize::from(cpl)] += 1;
    }

    let total = count_to_f64(distances.len());
    (0..=MAX_PREFIX_LEN)
        .filter_map(|prefix_len| {
            let observed: usize = counts_by_cpl[usize::from(prefix_len)..].iter().sum();
            let expected = total * (-f64::from(prefix_len)).exp2();
            (observed > 0).then_some((prefix_len, observed, expected))
        })
        .collect()
}

/// Returns an agent name without its version, such as `kubo` for `kubo/0.34.1/desktop` and `lotus` for `lotus-1.28.1`.
fn strip_version(agent: &str) -> String {
    let starts_version = |&(index, separator): &(usize, &str)| {
        let rest = agent[index + separator.len()..].trim_start_matches('v');
        let after_number = rest.trim_start_matches(|c: char| c.is_ascii_digit());
        let has_number = after_number.len() < rest.len();
        match separator {
            "/" => has_number,
            // Names contain hyphens too, so a version must have at least two parts here.
            "-" => has_number && after_number.starts_with('.'),
            // Go modules append their version or commit after an `@`.
            _ => true,
        }
    };

    let version = agent.match_indices(['/', '-', '@']).filter(|(index, _)| *index > 0).find(starts_version);
    version.map_or(agent, |(index, _)| &agent[..index]).to_owned()
}

pub fn format_table_summary(table_count: usize, total_entries: usize, dead_entries: usize) -> String {
    format!(
        "{} read: {}, {dead_entries} pointing to unreachable peers",
        pluralize(table_count, "table"),
        pluralize(total_entries, "entry")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_stripped_from_agent() {
        for (agent, name) in [
            ("kubo/0.34.1/desktop", "kubo"),
            ("js-libp2p/3.0.0 browser", "js-libp2p"),
            ("rust-libp2p/0.57.1", "rust-libp2p"),
            ("github.com/libp2p/go-libp2p", "github.com/libp2p/go-libp2p"),
            ("github.com/x/y@v0.1", "github.com/x/y"),
            ("lotus-1.28.1+mainnet+git.0a1b2c3", "lotus"),
            ("lotus-v1.34.0-rc1+calibnet", "lotus"),
            ("web-3-node/1.0", "web-3-node"),
            ("@helia/http/2.0.0", "@helia/http"),
            ("/x", "/x"),
            ("", ""),
        ] {
            assert_eq!(strip_version(agent), name, "{agent}");
        }
    }
}
