//! A node that runs the lookup of section 2.3 of the Kademlia paper, and logs it as events.

use std::{collections::BTreeMap, fmt::Write as _};

use fastrand::Rng;

use super::network::{Id, Network};

const ALPHA: usize = 3;
/// The index of the node that runs the lookups.
const LOCAL_INDEX: usize = 0;

/// When a lookup sends its next requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Pace {
    /// It sends α requests, and waits for all results.
    StrictRounds,
    /// It chooses α peers, and queries them in a loop.
    SequentialRounds,
    /// It sends α more requests as soon as some results have arrived.
    OverlappingRounds,
    /// It always keeps α requests pending.
    Continuous,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::cli::check) enum Mistake {
    /// The distance is the difference of two IDs.
    Subtracts,
    /// The lookup ends as soon as the closest known peer has responded.
    StopsEarly,
    /// A failed peer keeps its place among the k closest.
    IgnoresFailures,
    /// One of the k closest nodes gets no copy.
    StoresTooFew,
}

/// The choices that the paper and the log format leave to an implementation.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the choices are independent")]
pub(super) struct Style {
    pub(super) pace: Pace,
    pub(super) mistake: Option<Mistake>,
    /// Whether a round without a closer peer is followed by requests to all of the k closest.
    pub(super) has_final_round: bool,
    /// Whether the lookup starts with α peers of one bucket, instead of the whole routing table.
    pub(super) starts_from_bucket: bool,
    /// Whether the lookup picks any of the k closest peers, instead of the closest ones.
    pub(super) picks_at_random: bool,
    pub(super) counts_itself: bool,
    pub(super) caches_values: bool,
    pub(super) lists_known_peers: bool,
    pub(super) pads_positions: bool,
    pub(super) uses_paper_names: bool,
}

impl Style {
    pub(super) fn random(pace: Pace, rng: &mut Rng) -> Self {
        Self {
            pace,
            mistake: None,
            has_final_round: rng.u8(..4) > 0,
            starts_from_bucket: rng.bool(),
            picks_at_random: rng.bool(),
            counts_itself: rng.bool(),
            caches_values: rng.bool(),
            lists_known_peers: rng.bool(),
            pads_positions: rng.bool(),
            uses_paper_names: rng.bool(),
        }
    }

    /// Removes the choices that only the paper's rules allow.
    pub(super) fn simplified(self) -> Self {
        Self { has_final_round: false, starts_from_bucket: false, picks_at_random: false, ..self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    New,
    Pending,
    Responded,
    Failed,
}

#[derive(Clone, Copy)]
struct Contact {
    node: usize,
    status: Status,
}

/// The state of one lookup.
struct Search {
    /// The rank of each node by its distance to the key.
    ranks: Vec<usize>,
    /// The nodes that the lookup has heard of, by rank.
    shortlist: BTreeMap<usize, Contact>,
    pending: Vec<usize>,
    /// The nodes with a rank below this hold the value. It is 0 unless the query is a `get`.
    holder_count: usize,
    found_at: Option<usize>,
    request_kind: &'static str,
}

impl Search {
    fn add(&mut self, node: usize) {
        self.shortlist.entry(self.ranks[node]).or_insert(Contact { node, status: Status::New });
    }

    fn set_status(&mut self, node: usize, status: Status) {
        self.shortlist.insert(self.ranks[node], Contact { node, status });
    }

    fn best_rank(&self) -> Option<usize> {
        self.shortlist.keys().next().copied()
    }

    fn closest_of(&self, nodes: &[usize], count: usize) -> Vec<usize> {
        let mut sorted = nodes.to_vec();
        sorted.sort_unstable_by_key(|node| self.ranks[*node]);
        sorted.truncate(count);
        sorted
    }
}

pub(super) struct Node<'a> {
    network: &'a Network,
    k: usize,
    style: Style,
    rng: Rng,
    log: String,
    query: usize,
}

impl<'a> Node<'a> {
    pub(super) fn new(network: &'a Network, style: Style, rng: Rng) -> Self {
        Self { network, k: network.scenario.k, style, rng, log: String::new(), query: 0 }
    }

    /// Runs queries for random keys, and returns the log.
    pub(super) fn run_queries(mut self, count: usize) -> String {
        self.write_header();
        for kind in ["put", "closest", "get"].into_iter().cycle().take(count) {
            self.query += 1;
            self.run_query(kind);
        }
        self.log
    }

    fn run_query(&mut self, kind: &str) {
        let key = Id::random(self.network.scenario.bits, &mut self.rng);
        let mut search = self.new_search(kind, key);
        self.write_query_started(kind, key, &search);

        let first_round = self.choose_first_round(&mut search, key);
        self.iterate(&mut search, first_round);

        for node in self.choose_recipients(kind, &search) {
            let store = if self.style.uses_paper_names { "STORE" } else { "PUT_VALUE" };
            self.write_rpc(store, "asked", node, "");
            self.write_rpc(store, "answered", node, "");
        }
        self.write_query_event("query_finished", r#""asked":0,"answered":0,"failed":0"#);
    }

    fn new_search(&self, kind: &str, key: Id) -> Search {
        let ids = &self.network.ids;
        let distance = if self.style.mistake == Some(Mistake::Subtracts) { Id::abs_diff } else { Id::xor };
        let mut by_distance: Vec<usize> = (0..ids.len()).collect();
        by_distance.sort_by_cached_key(|node| distance(ids[*node], key));
        let mut ranks = vec![0; ids.len()];
        for (rank, node) in by_distance.into_iter().enumerate() {
            ranks[node] = rank;
        }

        let request_kind = match kind {
            "get" if self.style.uses_paper_names => "FIND_VALUE",
            "get" => "GET_VALUE",
            _ => "FIND_NODE",
        };
        let holder_count = if kind == "get" { self.k / 2 } else { 0 };
        Search { ranks, shortlist: BTreeMap::new(), pending: Vec::new(), holder_count, found_at: None, request_kind }
    }

    fn choose_first_round(&mut self, search: &mut Search, key: Id) -> Vec<usize> {
        let network = self.network;
        let table = &network.tables[LOCAL_INDEX];
        if self.style.counts_itself {
            search.set_status(LOCAL_INDEX, Status::Responded);
        }
        if !self.style.starts_from_bucket {
            self.add_routing_table(search);
            return search.closest_of(table, ALPHA);
        }

        let bucket_of = |node: &usize| network.ids[LOCAL_INDEX].bucket_of(network.ids[*node]);
        let key_bucket = network.ids[LOCAL_INDEX].bucket_of(key);
        let closest_bucket = table.iter().map(bucket_of).min_by_key(|bucket| bucket.abs_diff(key_bucket));
        let mut peers: Vec<usize> =
            table.iter().copied().filter(|node| Some(bucket_of(node)) == closest_bucket).take(ALPHA).collect();
        if peers.len() < ALPHA {
            peers = search.closest_of(table, ALPHA);
        }
        for node in &peers {
            search.add(*node);
        }
        peers
    }

    fn add_routing_table(&self, search: &mut Search) {
        for node in &self.network.tables[LOCAL_INDEX] {
            search.add(*node);
        }
    }

    fn iterate(&mut self, search: &mut Search, mut round: Vec<usize>) {
        loop {
            let best_rank = search.best_rank();
            self.run_round(search, &round);
            if self.k_closest(search).len() < self.k {
                self.add_routing_table(search);
            }
            if self.is_finished(search) {
                return;
            }

            let closest = self.k_closest(search);
            round =
                closest.iter().filter(|contact| contact.status == Status::New).map(|contact| contact.node).collect();
            if self.style.picks_at_random {
                self.rng.shuffle(&mut round);
            }

            let is_final_round = self.style.has_final_round && search.best_rank() == best_rank;
            if !is_final_round {
                let busy = if self.style.pace == Pace::Continuous { search.pending.len() } else { 0 };
                round.truncate(ALPHA.saturating_sub(busy));
            }
        }
    }

    /// Sends the requests of a round, and handles as many results as the pace requires.
    fn run_round(&mut self, search: &mut Search, round: &[usize]) {
        for node in round {
            search.set_status(*node, Status::Pending);
            search.pending.push(*node);
            self.write_rpc(search.request_kind, "asked", *node, "");
            if self.style.pace == Pace::SequentialRounds {
                self.receive(search);
                if search.found_at.is_some() {
                    return;
                }
            }
        }

        let result_count = match self.style.pace {
            _ if search.pending.is_empty() => 0,
            Pace::StrictRounds | Pace::SequentialRounds => search.pending.len(),
            Pace::OverlappingRounds => self.rng.usize(1..=search.pending.len()),
            Pace::Continuous => 1,
        };
        for _ in 0..result_count {
            self.receive(search);
        }
    }

    /// Handles the result of a random pending request.
    fn receive(&mut self, search: &mut Search) {
        let node = search.pending.swap_remove(self.rng.usize(..search.pending.len()));
        if self.network.is_dead(node) {
            let is_ignored = self.style.mistake == Some(Mistake::IgnoresFailures);
            search.set_status(node, if is_ignored { Status::Responded } else { Status::Failed });
            self.write_rpc(search.request_kind, "failed", node, r#","reason":"timeout""#);
            return;
        }

        search.set_status(node, Status::Responded);
        if search.ranks[node] < search.holder_count {
            search.found_at = Some(node);
            self.write_rpc(search.request_kind, "answered", node, "");
            self.write_query_event("record_found", &format!(r#""peer":"sim{node}","value":{{"text":"whale"}}"#));
            return;
        }

        let closer = search.closest_of(&self.network.tables[node], self.k);
        self.write_rpc(search.request_kind, "answered", node, &format!(r#","closer":{}"#, format_names(&closer)));
        for peer in closer.into_iter().filter(|peer| *peer != LOCAL_INDEX) {
            search.add(peer);
        }
    }

    fn k_closest(&self, search: &Search) -> Vec<Contact> {
        search.shortlist.values().filter(|contact| contact.status != Status::Failed).take(self.k).copied().collect()
    }

    fn is_finished(&self, search: &Search) -> bool {
        let required = if self.style.mistake == Some(Mistake::StopsEarly) { 1 } else { self.k };
        search.found_at.is_some()
            || self.k_closest(search).iter().take(required).all(|contact| contact.status == Status::Responded)
    }

    fn choose_recipients(&self, kind: &str, search: &Search) -> Vec<usize> {
        let responders = search.shortlist.values().filter(|contact| contact.status == Status::Responded);
        let mut nodes: Vec<usize> = responders.map(|contact| contact.node).take(self.k).collect();
        nodes.retain(|node| *node != LOCAL_INDEX);

        if kind == "put" {
            if self.style.mistake == Some(Mistake::StoresTooFew) {
                nodes.pop();
            }
        } else if search.found_at.is_some() && self.style.caches_values {
            nodes.retain(|node| search.ranks[*node] >= search.holder_count);
            nodes.truncate(1);
        } else {
            nodes.clear();
        }
        nodes
    }

    fn format_position(&self, id: Id) -> String {
        id.to_hex(if self.style.pads_positions { self.network.scenario.bits / 4 } else { 1 })
    }

    fn write_header(&mut self) {
        let network = self.network;
        let position = self.format_position(network.ids[LOCAL_INDEX]);
        let bits =
            if self.style.pads_positions { String::new() } else { format!(r#","bits":{}"#, network.scenario.bits) };
        let settings = format!(r#""version":1,"protocol":"/sim","mode":"server","k":{},"alpha":{ALPHA}"#, self.k);
        self.write_event("session", &format!(r#""peer":"sim{LOCAL_INDEX}","position":"{position}",{settings}{bits}"#));

        for (node, id) in network.ids.iter().enumerate().skip(1) {
            let position = self.format_position(*id);
            self.write_event("position", &format!(r#""peer":"sim{node}","position":"{position}""#));
        }
    }

    fn write_query_started(&mut self, kind: &str, key: Id, search: &Search) {
        let name = if self.style.uses_paper_names { r#""key""# } else { r#"{"text":"key"}"# };
        let position = self.format_position(key);
        let mut fields = format!(r#""kind":"{kind}","key":{name},"position":"{position}","cause":"automatic""#);
        if self.style.lists_known_peers {
            let known = search.closest_of(&self.network.tables[LOCAL_INDEX], self.k);
            write!(fields, r#","known":{}"#, format_names(&known)).expect("writing to a String cannot fail");
        }
        self.write_query_event("query_started", &fields);
    }

    fn write_rpc(&mut self, kind: &str, phase: &str, node: usize, extra_fields: &str) {
        let fields = format!(r#""direction":"out","kind":"{kind}","phase":"{phase}","peer":"sim{node}"{extra_fields}"#);
        self.write_query_event("rpc", &fields);
    }

    fn write_query_event(&mut self, event: &str, fields: &str) {
        self.write_event(event, &format!(r#""query":{},{fields}"#, self.query));
    }

    fn write_event(&mut self, event: &str, fields: &str) {
        writeln!(self.log, r#"{{"t":{},"event":"{event}",{fields}}}"#, self.query)
            .expect("writing to a String cannot fail");
    }
}

fn format_names(nodes: &[usize]) -> String {
    let names: Vec<String> = nodes.iter().map(|node| format!("\"sim{node}\"")).collect();
    format!("[{}]", names.join(","))
}
