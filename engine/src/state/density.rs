//! Measures the density of peers around a key, to detect Sybil attacks.
//!
//! Peer IDs are spread evenly over the keyspace, unless an attacker has chosen some to be close to a key.

use super::{Query, State, crawl::Crawl, lookup::PeerStage};
use crate::{
    command::format_key,
    dht::{Distance, Key, Kind, MAX_K, Timestamp, count_to_f64, estimate_network_size, name::display_key, region_bits},
};

/// A key is suspicious if at least this many of its 20 closest peers are in a region that is expected to hold
/// [`EXPECTED_PEERS_IN_REGION`]. With a sample of fewer than 20 peers, chance would cause too many false alarms.
const SUSPICIOUS_PEER_COUNT: usize = 10;
/// The size of the examined region around a key, as the number of peers that it is expected to hold.
const EXPECTED_PEERS_IN_REGION: f64 = 2.0;
/// The number of recent queries whose keys are checked after a crawl.
const RECENT_QUERIES_TO_CHECK: usize = 5;
/// Limit on the rows in the table of `census KEY`.
const MAX_CENSUS_ROWS: usize = 16;

/// The peers that were observed around a key.
pub(super) struct Density {
    /// The distances from the key to the peers that responded, in ascending order.
    distances: Vec<Distance>,
    /// The counted or estimated number of nodes in the network.
    network_size: f64,
    source: DensitySource,
    /// When the crawl or the query started.
    measured_at: Timestamp,
}

#[derive(Clone, Copy)]
enum DensitySource {
    Crawl,
    Lookup,
}

impl Density {
    /// Measures the density around `key` in a crawl. Returns `None` if the crawl is incomplete.
    fn from_crawl(crawl: &Crawl, key: &Key) -> Option<Self> {
        if !crawl.is_complete() {
            return None;
        }

        let target = key.position();
        let mut distances: Vec<_> = crawl.responders().map(|peer| peer.position.distance(&target)).collect();
        distances.sort_unstable();
        let network_size = count_to_f64(distances.len());
        Some(Self { distances, network_size, source: DensitySource::Crawl, measured_at: crawl.started_at })
    }

    /// Counts how many of the 20 closest peers are in the examined region.
    fn peers_in_region(&self) -> usize {
        let region_size = EXPECTED_PEERS_IN_REGION / self.network_size;
        self.distances.iter().take(MAX_K).filter(|distance| distance.as_fraction() < region_size).count()
    }

    fn format_assessment(&self) -> String {
        let count = self.peers_in_region();
        let verb = if count == 1 { "is" } else { "are" };
        let conclusion = if count >= SUSPICIOUS_PEER_COUNT { "possibly a Sybil attack" } else { "nothing unusual" };
        format!(
            "{count} of the {MAX_K} closest {verb} closer than one expects {EXPECTED_PEERS_IN_REGION} to be: \
             {conclusion}"
        )
    }

    /// Returns a warning if the density suggests a Sybil attack.
    pub(super) fn sybil_warning(&self) -> Option<String> {
        let is_suspicious = self.distances.len() >= MAX_K && self.peers_in_region() >= SUSPICIOUS_PEER_COUNT;
        is_suspicious.then(|| self.format_assessment())
    }

    /// Formats a table of the observed and expected number of peers for each common prefix length.
    fn format_table(&self) -> Vec<String> {
        let mut lines = vec!["equal bits  peers  expected".to_owned()];
        for cpl in (region_bits(self.network_size, MAX_K)..).take(MAX_CENSUS_ROWS) {
            let observed = self.distances.partition_point(|distance| distance.leading_zeros() >= cpl);
            if observed == 0 {
                break;
            }
            let expected = self.network_size / f64::from(cpl).exp2();
            lines.push(format!("{cpl:>2} or more {observed:>6} {expected:>9.1}"));
        }
        lines
    }
}

impl State {
    /// Returns the density that a query observed around its key.
    ///
    /// Returns `None` unless this node can estimate the size of the network. That requires it to know its neighbors, as
    /// it does after a bootstrap.
    pub(super) fn density_from_query(&self, query: &Query) -> Option<Density> {
        if self.session.k != MAX_K || self.session.program.is_some() || query.kind == Kind::Bootstrap {
            return None;
        }

        // A demo node bootstraps unobserved, or does not need to bootstrap. While it is still joining, its routing
        // table suggests far fewer nodes than there are.
        let estimated_size = estimate_network_size(self.buckets.iter(), MAX_K);
        let unreachable = query.truth.as_ref().map_or(0, |truth| truth.unreachable);
        let server_count = count_to_f64(self.session.nodes) - f64::from(unreachable);
        let has_joined_demo = self.session.is_demo() && 2.0 * estimated_size >= server_count;
        if !self.has_bootstrapped && !has_joined_demo {
            return None;
        }

        let peers = &query.lookup()?.peers;
        let distances = peers
            .iter()
            .filter(|(_, peer)| peer.stage == PeerStage::Responded)
            .map(|(distance, _)| *distance)
            .take(MAX_K)
            .collect();
        Some(Density {
            distances,
            network_size: estimated_size.max(count_to_f64(peers.len())),
            source: DensitySource::Lookup,
            measured_at: query.started,
        })
    }

    /// Returns a warning if a crawl suggests a Sybil attack on the key of a recent command.
    ///
    /// Only these keys are checked, because some regions of a large network are always crowded by chance.
    pub(super) fn sybil_warning_for_recent_keys(&self, crawl: &Crawl) -> Option<String> {
        if self.session.k != MAX_K {
            return None;
        }

        self.queries
            .iter()
            .filter(|query| query.is_from_command() && query.kind != Kind::Bootstrap)
            .take(RECENT_QUERIES_TO_CHECK)
            .find_map(|query| {
                let warning = Density::from_crawl(crawl, &query.key)?.sybil_warning()?;
                Some(format!("At {}, {warning}", display_key(&query.key)))
            })
    }

    /// Returns the density around `key` from the last crawl or the last lookup of the key, whichever is newer.
    fn latest_density(&self, key: &Key) -> Option<Density> {
        let from_crawl = self.crawls.latest_finished().and_then(|crawl| Density::from_crawl(crawl, key));
        let from_lookup = self
            .queries
            .iter()
            .filter(|query| query.key == *key && query.finished.is_some() && query.is_from_command())
            .find_map(|query| self.density_from_query(query));
        from_crawl.into_iter().chain(from_lookup).max_by_key(|density| density.measured_at)
    }

    /// Returns the output lines of `census KEY`.
    ///
    /// # Errors
    /// If no crawl or lookup has covered the key's region, returns a message that says which command to run first.
    pub fn format_key_census(&self, key: &Key) -> Result<Vec<String>, String> {
        let Some(density) = self.latest_density(key) else {
            let alternative = if self.session.k == MAX_K {
                format!(", or `bootstrap` and `closest {}`", format_key(key))
            } else {
                String::new()
            };
            return Err(format!(
                "census {}: its region is not known. Run `crawl` first{alternative}",
                display_key(key)
            ));
        };

        let assessment = if density.distances.len() < MAX_K {
            format!("too few peers to judge: it takes {MAX_K}")
        } else if self.session.k < MAX_K {
            format!("not judged: with k below {MAX_K}, sybils look like chance")
        } else {
            density.format_assessment()
        };
        let source = match density.source {
            DensitySource::Crawl => "counted by the last crawl",
            DensitySource::Lookup => "estimated from the routing table. A lookup finds only 20",
        };

        let mut lines = vec![
            format!("census {}: {assessment}", display_key(key)),
            format!("{:.0} peers, {source}", density.network_size),
        ];
        lines.extend(density.format_table());
        Ok(lines)
    }
}
