//! How crowded the region of a key is. Peer IDs are spread evenly, unless somebody has chosen them to be close to the key.

use super::{Query, State, crawl::Crawl, lookup::Stage};
use crate::{
    command::typed,
    dht::{Distance, Key, Kind, MAX_K, approximately, estimate_nodes, name::spoken, region_bits},
};

/// A key is suspicious if so many of its 20 closest peers are where one expects so many. With fewer than 20, chance does that
/// too often.
const SUSPICIOUS: usize = 10;
const EXPECTED: f64 = 2.0;
/// The queries whose keys are looked at after a crawl.
const LAST_KEYS: usize = 5;
/// Rows of `census KEY` at most.
const MAX_ROWS: usize = 16;

pub(super) struct Crowd {
    /// Those of the peers that responded, the closest first.
    distances: Vec<Distance>,
    /// The size of the network, counted or estimated.
    nodes: f64,
}

impl Crowd {
    /// Returns `None` unless the crawl is complete.
    fn in_crawl(crawl: &Crawl, key: &Key) -> Option<Self> {
        let to = key.position();
        let mut distances: Vec<_> = crawl.answered().map(|peer| peer.position.distance(&to)).collect();
        distances.sort_unstable();
        crawl.is_whole().then(|| Self { nodes: approximately(distances.len()), distances })
    }

    fn close(&self) -> usize {
        self.distances.iter().take(MAX_K).filter(|distance| distance.share() < EXPECTED / self.nodes).count()
    }

    fn said(&self) -> String {
        let (close, are) = (self.close(), if self.close() == 1 { "is" } else { "are" });
        let so = if close >= SUSPICIOUS { "possibly a Sybil attack" } else { "nothing unusual" };
        format!("{close} of the {MAX_K} closest {are} closer than one expects {EXPECTED} to be: {so}")
    }

    pub(super) fn alarm(&self) -> Option<String> {
        (self.distances.len() >= MAX_K && self.close() >= SUSPICIOUS).then(|| self.said())
    }
}

impl State {
    /// Returns what a lookup has seen of its key's region, if this node can estimate the size of the network. For that it must
    /// know its neighbors, as after a bootstrap.
    pub(super) fn crowd_of(&self, query: &Query) -> Option<Crowd> {
        let estimate = estimate_nodes(self.buckets.iter(), MAX_K);
        // Demo nodes bootstrap unseen, or need not. The table of one that is still joining suggests far too few nodes.
        let unreachable = query.truth.as_ref().map_or(0, |truth| truth.unreachable);
        let servers = approximately(self.session.nodes) - f64::from(unreachable);
        let knows_neighbors = self.has_bootstrapped || (self.session.is_demo() && 2.0 * estimate >= servers);
        if !knows_neighbors
            || self.session.k != MAX_K
            || self.session.program.is_some()
            || query.kind == Kind::Bootstrap
        {
            return None;
        }
        let hops = &query.lookup()?.hops;
        let answered = hops.keys().zip(hops.values()).filter(|(_, hop)| hop.stage == Stage::Answered);
        let distances: Vec<_> = answered.map(|(distance, _)| *distance).take(MAX_K).collect();
        Some(Crowd { distances, nodes: estimate.max(approximately(hops.len())) })
    }

    /// Returns the alarm for a key of the last commands. Among all places of a large network, some are crowded by chance.
    pub(super) fn crowded_key(&self, crawl: &Crawl) -> Option<String> {
        let is_typed =
            |query: &&Query| query.is_commanded() && query.kind != Kind::Bootstrap && self.session.k == MAX_K;
        let mut last = self.queries.iter().filter(is_typed).take(LAST_KEYS);
        last.find_map(|query| {
            Some(format!("At {}, {}", spoken(&query.key), Crowd::in_crawl(crawl, &query.key)?.alarm()?))
        })
    }

    /// Returns the lines of `census KEY`, from the last crawl or the last lookup of the key, whichever is newer.
    ///
    /// # Errors
    /// Returns what to run first.
    pub fn census_of(&self, key: &Key) -> Result<Vec<String>, String> {
        let crawled = self.crawls.ended().and_then(|crawl| Some((crawl.started, Crowd::in_crawl(crawl, key)?, true)));
        let mut ended =
            self.queries.iter().filter(|query| query.key == *key && query.finished.is_some() && query.is_commanded());
        let seen = ended.find_map(|query| Some((query.started, self.crowd_of(query)?, false)));
        let Some((_, crowd, is_crawled)) = crawled.into_iter().chain(seen).max_by_key(|(at, ..)| *at) else {
            let or = if self.session.k == MAX_K {
                format!(", or `bootstrap` and `closest {}`", typed(key))
            } else {
                String::new()
            };
            return Err(format!("census {}: its region is not known. Run `crawl` first{or}", spoken(key)));
        };
        let said = match () {
            () if crowd.distances.len() < MAX_K => format!("too few peers to judge: it takes {MAX_K}"),
            () if self.session.k < MAX_K => format!("not judged: with k below {MAX_K}, sybils look like chance"),
            () => crowd.said(),
        };
        let source = if is_crawled {
            "counted by the last crawl"
        } else {
            "estimated from the routing table. A lookup finds only 20"
        };
        let head = [format!("census {}: {said}", spoken(key)), format!("{:.0} peers, {source}", crowd.nodes)];
        let rows = (region_bits(crowd.nodes, MAX_K)..).take(MAX_ROWS).map_while(|bits| {
            let found = crowd.distances.partition_point(|distance| distance.leading_zeros() >= bits);
            (found > 0).then(|| format!("{bits:>2} or more {found:>6} {:>9.1}", crowd.nodes / f64::from(bits).exp2()))
        });
        Ok(head.into_iter().chain(["equal bits  peers  expected".to_owned()]).chain(rows).collect())
    }
}
