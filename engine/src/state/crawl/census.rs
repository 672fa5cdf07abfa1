//! Statistics of a crawl: programs, protocols, failures, density and the estimated size of the network.

use std::collections::BTreeMap;

use super::{Crawl, PeerReach};
use crate::{
    dht::{Distance, Failure, Position, approximately, entries, times},
    state::most_frequent,
};

pub const NO_CRAWL: &str = "No crawl yet. `crawl` visits every peer it can reach, starting from the routing \
 table. It shows which programs run, and which peers are unreachable. `crawl --tables` also reads every routing \
 table.";
pub const PARTIAL: &str = "Incomplete crawl: everything here covers only a part of the network.";

/// Maximum number of shared bits for which the density is measured.
const MAX_BITS: u16 = 24;
/// Number of closest peers from which the network's size is estimated: in two of three cases, the error is below 25 %.
const NEAREST: usize = 20;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Census {
    pub reached: usize,
    pub unreached: usize,
    pub waiting: usize,
    /// Programs without their versions, most frequent first.
    pub agents: Vec<(String, usize)>,
    /// Programs with their versions, most frequent first.
    pub versions: Vec<(String, usize)>,
    /// Protocols, most frequent first.
    pub protocols: Vec<(String, usize)>,
    /// Why peers were not reached or did not respond, most frequent first.
    pub failures: Vec<(Failure, usize)>,
    /// Per number of leading bits: how many peers share them with the position, and how many would if peers were spread
    /// evenly. Empty unless the crawl ran to completion.
    pub density: Vec<(u16, usize, f64)>,
    /// Estimated number of peers, from the distances of the closest ones; `None` if there are too few.
    pub estimate: Option<f64>,
    /// Entries of the routing tables read, and how many of them are for unreachable peers.
    pub entries: [usize; 2],
    /// Number of routing tables read.
    pub tables: usize,
}

impl Census {
    /// Computes the statistics, with the density around a position.
    pub fn of(crawl: &Crawl, around: &Position) -> Self {
        let mut census = Self { waiting: crawl.waiting(), ..Self::default() };
        let (mut agents, mut protocols) = (BTreeMap::<Option<u32>, usize>::new(), BTreeMap::<u32, usize>::new());
        let mut failures = BTreeMap::<&Failure, usize>::new();
        for found in crawl.peers.iter().filter(|found| found.peer != crawl.me) {
            match found.reach {
                PeerReach::Answered | PeerReach::Reached => {
                    census.reached += 1;
                    *agents.entry(found.agent).or_default() += 1;
                    if let Some(set) = found.protocols {
                        *protocols.entry(set).or_default() += 1;
                    }
                }
                PeerReach::Unreached => {
                    census.unreached += 1;
                    census.entries[1] += found.named_by as usize;
                }
                PeerReach::Waiting => {} // the crawl's own count may include more peers than these
            }
            if let Some(failure) = &found.failure {
                *failures.entry(failure).or_default() += 1;
            }
            if let Some(table) = &found.table {
                census.tables += 1;
                census.entries[0] += table.len();
            }
        }
        let name = |agent: Option<u32>| agent.map_or("(not reported)", |agent| crawl.agents.get(agent));
        census.versions = most_frequent(agents.iter().map(|(agent, count)| (name(*agent).to_owned(), *count)));
        census.agents = most_frequent(agents.iter().map(|(agent, count)| (program(name(*agent)), *count)));
        let each = protocols.into_iter().flat_map(|(set, count)| {
            crawl.protocols.get(set).split('\n').map(move |protocol| (protocol.to_owned(), count))
        });
        census.protocols = most_frequent(each);
        census.failures = most_frequent(failures.into_iter().map(|(failure, count)| (failure.clone(), count)));
        if crawl.is_whole() {
            census.measure(crawl, around); // a partial crawl is biased by its route
        }
        census
    }

    /// Measures the density around a position, and estimates the network's size.
    fn measure(&mut self, crawl: &Crawl, around: &Position) {
        let reached = crawl.peers.iter().filter(|found| found.reach.is_reached());
        let distances: Vec<_> = reached.map(|found| found.position.distance(around)).collect();
        let mut by_bits = vec![0_usize; usize::from(MAX_BITS) + 1];
        for distance in &distances {
            by_bits[usize::from(distance.leading_zeros().min(MAX_BITS))] += 1;
        }
        let all = approximately(distances.len());
        let sharing = |bits: u16| by_bits[usize::from(bits)..].iter().sum();
        let density = (0..=MAX_BITS).map(|bits| (bits, sharing(bits), all * (-f64::from(bits)).exp2()));
        self.density = density.filter(|(_, count, _)| *count > 0).collect();
        self.estimate = estimate(distances.iter().map(Distance::share).collect());
    }
}

/// Estimates the number of peers from the distances of the closest ones, as fractions of the keyspace: the slope of the
/// least-squares line through the origin and the points (fraction, rank).
fn estimate(mut parts: Vec<f64>) -> Option<f64> {
    if parts.len() <= NEAREST {
        return None;
    }
    parts.sort_by(f64::total_cmp);
    parts.truncate(NEAREST);
    let ranks = parts.iter().zip(1_u32..);
    let product: f64 = ranks.map(|(part, rank)| part * f64::from(rank)).sum();
    let square: f64 = parts.iter().map(|part| part * part).sum();
    (square > 0.0).then(|| product / square)
}

/// Returns an agent's name without its version.
fn program(agent: &str) -> String {
    let is_version = |part: &str| part.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit());
    let parts: Vec<&str> = agent.split('/').collect();
    let named = parts.iter().position(|part| is_version(part)).unwrap_or(parts.len());
    let name = parts[..named.max(1)].join("/");
    name.split('@').next().filter(|name| !name.is_empty()).map_or_else(|| name.clone(), str::to_owned)
}

pub fn estimated_size(n: f64) -> String {
    format!("about {n:.0} peers, ± 25 %, estimated from the distance of the {NEAREST} closest peers to this node")
}

pub fn census_tables(tables: usize, all: usize, dead: usize) -> String {
    format!("{} read: {}, {dead} of them for peers that were not reached", times(tables, "table"), entries(all))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::PeerId;

    #[test]
    fn program_name_has_no_version() {
        for (agent, name) in [
            ("kubo/0.34.1/desktop", "kubo"),
            ("js-libp2p/3.0.0 browser", "js-libp2p"),
            ("rust-libp2p/0.57.1", "rust-libp2p"),
            ("github.com/libp2p/go-libp2p", "github.com/libp2p/go-libp2p"),
            ("github.com/x/y@v0.1", "github.com/x/y"),
            ("/x", "/x"),
            ("", ""),
        ] {
            assert_eq!(program(agent), name, "{agent}");
        }
    }

    #[test]
    fn network_size_is_estimated_from_closest_peers() {
        for size in [100, 1_000, 10_000] {
            let around = Position::of(b"here");
            let estimates: Vec<f64> = (0..20)
                .map(|_| {
                    let parts = (0..size).map(|_| Position::of_peer(&PeerId::random()).distance(&around).share());
                    estimate(parts.collect()).expect("enough are near")
                })
                .collect();
            let mean = estimates.iter().sum::<f64>() / 20.0;
            let wanted = f64::from(size);
            assert!((0.6 * wanted..1.6 * wanted).contains(&mean), "{size}: {mean}");
        }
        assert_eq!(estimate(vec![0.5; NEAREST]), None);
    }
}
