//! Measures the density of peers around a key, to detect Sybil attacks.
//!
//! Peer IDs are spread evenly over the keyspace, unless an attacker has chosen some to be close to a key.

use crate::{
    command::format_key,
    dht::{
        Distance, KEY_BITS, Key, Kind, MAX_K, SizeEstimate, Timestamp, estimate_network_size, name::display_key,
        region_bits,
    },
    format::{count_to_f64, format_peer_count, pluralize},
    state::{Query, State, crawl::Crawl, queries::lookup::PeerStage},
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
/// The end of every warning. The manual quotes it, and scripts search for it.
const SYBIL_ALARM: &str = "possibly a Sybil attack";

/// The peers that were observed around a key.
pub(super) struct Density {
    /// The distances from the key to the peers that responded, in ascending order.
    distances: Vec<Distance>,
    /// The counted or estimated number of nodes in the network.
    network_size: f64,
    source: SizeSource,
    /// When the crawl or the query started.
    measured_at: Timestamp,
}

/// Where the size of the network is known from.
#[derive(Clone, Copy)]
enum SizeSource {
    Crawl,
    RoutingTable,
    /// This many lookups of other keys.
    Lookups(usize),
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
        Some(Self { distances, network_size, source: SizeSource::Crawl, measured_at: crawl.started_at })
    }

    /// Counts the peers in the examined region.
    fn peers_in_region(&self) -> usize {
        let region_size = EXPECTED_PEERS_IN_REGION / self.network_size;
        self.distances.partition_point(|distance| distance.as_fraction() < region_size)
    }

    fn is_suspicious(&self) -> bool {
        self.distances.len() >= MAX_K && self.peers_in_region() >= SUSPICIOUS_PEER_COUNT
    }

    fn format_counts(&self) -> String {
        format!("{} in a region expected to hold {EXPECTED_PEERS_IN_REGION}", format_peer_count(self.peers_in_region()))
    }

    fn format_assessment(&self) -> String {
        if self.is_suspicious() {
            format!("high density ({}): {SYBIL_ALARM}", self.format_counts())
        } else {
            format!("normal density ({})", self.format_counts())
        }
    }

    /// Returns a warning if the density suggests a Sybil attack.
    pub(super) fn sybil_warning(&self) -> Option<String> {
        self.is_suspicious().then(|| format!("High density near the key ({}): {SYBIL_ALARM}", self.format_counts()))
    }

    /// Formats a table of the observed and expected number of peers for each common prefix length.
    fn format_table(&self) -> Vec<String> {
        let mut lines = vec!["shared prefix  peers  expected".to_owned()];
        for cpl in (region_bits(self.network_size, MAX_K)..).take(MAX_CENSUS_ROWS) {
            let observed = self.distances.partition_point(|distance| distance.leading_zeros() >= cpl);
            if observed == 0 {
                break;
            }
            let expected = self.network_size / f64::from(cpl).exp2();
            lines.push(format!("{cpl:>7}+ bits {observed:>6} {expected:>9.1}"));
        }
        lines
    }
}

impl State {
    /// The test needs k = 20, and nodes that are spread at random, which those with chosen IDs are not.
    fn can_detect_sybils(&self) -> bool {
        self.session.k == MAX_K && self.id_bits == KEY_BITS
    }

    /// Returns the density that a query observed around its key, or `None` if the size of the network is not known.
    pub(super) fn density_from_query(&self, query: &Query) -> Option<Density> {
        if !self.can_detect_sybils() || self.session.program.is_some() || query.kind == Kind::Bootstrap {
            return None;
        }

        let (estimated_size, source) = match query.size_estimate {
            Some(SizeEstimate { nodes, lookups }) => (f64::from(nodes?), SizeSource::Lookups(lookups)),
            None => (self.estimate_size_from_table(query)?, SizeSource::RoutingTable),
        };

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
            source,
            measured_at: query.started,
        })
    }

    /// Estimates the size of the network for a query that has no estimate from lookups. That is the case for demo nodes
    /// that started with a complete routing table, and in older recordings.
    ///
    /// Returns `None` unless this node knows its neighbors.
    fn estimate_size_from_table(&self, query: &Query) -> Option<f64> {
        let estimated_size = estimate_network_size(self.buckets.iter(), MAX_K);

        // No bootstrap may have been observed for a demo node, so its table is checked against the true size.
        let unreachable = query.truth.as_ref().map_or(0, |truth| truth.unreachable);
        let server_count = count_to_f64(self.session.nodes) - f64::from(unreachable);
        let has_joined_demo = self.session.is_demo() && 2.0 * estimated_size >= server_count;
        (self.has_bootstrapped || has_joined_demo).then_some(estimated_size)
    }

    /// Returns a warning if a crawl suggests a Sybil attack on the key of a recent command.
    ///
    /// Only these keys are checked, because some regions of a large network are always crowded by chance.
    pub(super) fn sybil_warning_for_recent_keys(&self, crawl: &Crawl) -> Option<String> {
        if !self.can_detect_sybils() {
            return None;
        }

        self.queries
            .iter()
            .filter(|query| query.is_from_command() && query.kind != Kind::Bootstrap)
            .take(RECENT_QUERIES_TO_CHECK)
            .find_map(|query| {
                let density = Density::from_crawl(crawl, &query.key).filter(Density::is_suspicious)?;
                Some(format!("At {}, the crawl found a {}", display_key(&query.key), density.format_assessment()))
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

    /// Explains why `census KEY` has nothing to show, and which commands to run first.
    fn explain_missing_density(&self, key: &Key) -> String {
        let lacks_size = self
            .queries
            .iter()
            .any(|query| query.key == *key && query.size_estimate.is_some_and(|estimate| estimate.nodes.is_none()));
        let problem = if lacks_size { "the size of the network is not known yet" } else { "its region is not known" };
        let alternative = if self.id_bits != KEY_BITS {
            String::new()
        } else if self.session.k == MAX_K {
            format!(", or `bootstrap` and then `closest {}`", format_key(key, self.chosen_ids()))
        } else {
            format!(". Detecting sybils also requires k = {MAX_K}")
        };
        format!("census {}: {problem}. Run `crawl` first{alternative}", display_key(key))
    }

    /// Returns the output lines of `census KEY`.
    ///
    /// # Errors
    /// If the key's region or the size of the network is not known, returns a message that says what to run first.
    pub fn format_key_census(&self, key: &Key) -> Result<Vec<String>, String> {
        let density = self.latest_density(key).ok_or_else(|| self.explain_missing_density(key))?;

        let assessment = if density.distances.len() < MAX_K {
            format!("too few peers to judge the density; at least {MAX_K} are needed")
        } else if self.session.k < MAX_K {
            format!("not judged, because detecting sybils requires k = {MAX_K}")
        } else if !self.can_detect_sybils() {
            "not judged, because the IDs were chosen".to_owned()
        } else {
            density.format_assessment()
        };
        let source = match density.source {
            SizeSource::Crawl => "counted by the last crawl".to_owned(),
            SizeSource::RoutingTable => "estimated from the routing table".to_owned(),
            SizeSource::Lookups(count) => format!("estimated from {}", pluralize(count, "other lookup")),
        };

        let mut lines = vec![
            format!("census {}: {assessment}", display_key(key)),
            format!("Network size: {:.0} peers, {source}", density.network_size),
        ];
        if !matches!(density.source, SizeSource::Crawl) {
            lines.push(format!("The table counts only the {MAX_K} closest peers that the lookup found."));
        }
        lines.extend(density.format_table());
        Ok(lines)
    }
}
