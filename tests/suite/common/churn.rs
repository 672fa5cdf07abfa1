//! A soak test of a demo network under churn, packet loss and latency.
//!
//! The test runs a `put` or a `get` every second, and regularly selects another node. Every acknowledged value must be
//! found again, unless the true state of the network explains why it was not.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::{Duration, Instant},
};

use kadscope_engine::{
    demo,
    dht::{Key, Kind, NodeEvent, PeerId, QueryId},
    event::{Event, GroundTruth},
    state::Query,
};

use super::{NodeHarness, default_node_config, memory::resident_memory_kb, test_timeout};

const MAX_QUERY_DURATION: Duration = Duration::from_secs(90);
const COMMAND_INTERVAL: Duration = Duration::from_secs(1);
/// Without this limit, queries would pile up on a busy machine until each one outlived the holders of its value.
const MAX_CONCURRENT_QUERIES: usize = 5;
/// The number of commands after which another node is selected.
const COMMANDS_PER_NODE: u64 = 10;
/// The number of intervals for which resource usage is reported.
const REPORT_INTERVALS: u32 = 20;

/// The network conditions and the duration of a test.
pub(crate) struct ChurnConfig {
    pub(crate) node_count: usize,
    /// The number of nodes replaced per minute.
    pub(crate) churn_per_minute: u32,
    /// Packet loss in percent.
    pub(crate) loss_percent: u8,
    pub(crate) latency: Duration,
    pub(crate) duration: Duration,
}

/// The results of a test.
#[derive(Default, Debug)]
pub(crate) struct ChurnReport {
    /// The number of values that at least one peer acknowledged.
    pub(crate) values_stored: usize,
    /// The number of successful lookups of acknowledged values.
    pub(crate) values_found: usize,
    /// The number of failed lookups that the state of the network explains, by cause.
    pub(crate) explained_misses: BTreeMap<&'static str, usize>,
    /// A description of each failed lookup that has no such explanation.
    pub(crate) unexplained_misses: Vec<String>,
    /// The number of queries that finished while another node was selected.
    pub(crate) unobserved_queries: usize,
    /// The duration of the longest query.
    pub(crate) longest_query: Duration,
    /// The average resource usage in each interval. Single samples would be too noisy, because the number of joining
    /// nodes and open connections varies.
    pub(crate) resource_usage: Vec<ResourceUsage>,
}

/// The resources that the demo network uses.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct ResourceUsage {
    /// Resident memory in MB, or 0 if the system does not report it.
    pub(crate) memory_mb: usize,
    /// The number of connections, counted once at each end.
    pub(crate) connection_ends: usize,
}

impl ChurnReport {
    /// Panics if a value was lost without a known cause, a query took too long, or nothing was tested.
    pub(crate) fn assert_passed(&self) {
        assert!(
            self.unexplained_misses.is_empty(),
            "values were lost without a known cause: {:#?}",
            self.unexplained_misses
        );
        assert!(self.longest_query < MAX_QUERY_DURATION, "a query ran for {:?}", self.longest_query);
        assert!(self.values_stored > 0, "no value was stored: {self:?}");
        assert!(self.values_found > 0, "no value was found: {self:?}");
    }
}

/// Starts a demo network and runs commands in it under the given conditions.
pub(crate) async fn run_churn_test(config: ChurnConfig) -> ChurnReport {
    let demo_config =
        demo::Config { latency: config.latency, ..demo::Config::new(config.node_count, 7, default_node_config()) };
    let mut network = NodeHarness::start_demo_with_config(demo_config).await;
    network.submit(&format!("churn {}", config.churn_per_minute)).await;
    network.submit(&format!("loss {}", config.loss_percent)).await;

    let mut test = ChurnTest::new(network);
    let mut command_count = 0;
    while !test.is_finished(config.duration) {
        if test.running_queries.len() < MAX_CONCURRENT_QUERIES {
            command_count += 1;
            test.submit_command(command_count).await;
        }
        test.process_events().await;
    }

    test.into_report(config.duration)
}

struct ChurnTest {
    network: NodeHarness,
    rng: fastrand::Rng,
    /// The running queries of the selected node.
    running_queries: HashMap<QueryId, RunningQuery>,
    truths: HashMap<QueryId, GroundTruth>,
    /// The running queries that have found a value.
    successful_queries: HashSet<QueryId>,
    /// The keys of acknowledged values.
    stored_keys: Vec<Key>,
    report: ChurnReport,
    started_at: Instant,
    samples: Vec<UsageSample>,
}

struct RunningQuery {
    kind: Kind,
    key: Key,
    started_at: Instant,
}

struct UsageSample {
    /// The time since the start of the test.
    time: Duration,
    usage: ResourceUsage,
}

impl ChurnTest {
    fn new(network: NodeHarness) -> Self {
        Self {
            network,
            rng: fastrand::Rng::with_seed(7),
            running_queries: HashMap::new(),
            truths: HashMap::new(),
            successful_queries: HashSet::new(),
            stored_keys: Vec::new(),
            report: ChurnReport::default(),
            started_at: Instant::now(),
            samples: Vec::new(),
        }
    }

    fn is_finished(&self, duration: Duration) -> bool {
        // A busy machine may need extra time for the first successful lookup.
        let limit = if self.report.values_found > 0 { duration } else { duration + test_timeout() };
        self.started_at.elapsed() >= limit
    }

    async fn submit_command(&mut self, command_number: u64) {
        if command_number.is_multiple_of(COMMANDS_PER_NODE) {
            // Every third switch happens while queries may still be running.
            if !command_number.is_multiple_of(3 * COMMANDS_PER_NODE) {
                self.wait_for_running_queries().await;
            }
            self.select_random_node().await;
            return;
        }

        let line = match self.rng.choice(&self.stored_keys) {
            Some(key) if command_number.is_multiple_of(2) => format!("get {key}"),
            _ => format!("put key{command_number} value"),
        };
        self.network.submit(&line).await;
    }

    async fn wait_for_running_queries(&mut self) {
        while !self.running_queries.is_empty() && self.report.longest_query < MAX_QUERY_DURATION {
            self.process_events().await;
        }
    }

    async fn select_random_node(&mut self) {
        self.report.unobserved_queries += self.running_queries.len();
        self.running_queries.clear();
        self.truths.clear();
        self.successful_queries.clear();
        self.network.submit("be random:1").await;
    }

    /// Processes events until the next command is due.
    async fn process_events(&mut self) {
        let deadline = Instant::now() + COMMAND_INTERVAL;
        while let Some(event) = self.network.next_event_before(deadline).await {
            self.on_event(event);
        }

        self.sample_usage();
        let longest_running = self.running_queries.values().map(|query| query.started_at.elapsed()).max();
        self.report.longest_query = self.report.longest_query.max(longest_running.unwrap_or_default());
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::Node(NodeEvent::QueryStarted { query, kind, key, .. }) => {
                self.running_queries.insert(query, RunningQuery { kind, key, started_at: Instant::now() });
            }
            Event::Truth { query, truth } => {
                self.truths.insert(query, truth);
            }
            Event::Node(NodeEvent::RecordFound { query, .. }) => {
                self.successful_queries.insert(query);
            }
            Event::Node(NodeEvent::QueryFinished { query, .. }) => self.on_query_finished(query),
            _ => {}
        }
    }

    fn on_query_finished(&mut self, query_id: QueryId) {
        let Some(query) = self.running_queries.remove(&query_id) else { return };
        self.report.longest_query = self.report.longest_query.max(query.started_at.elapsed());

        let truth = self.truths.remove(&query_id).unwrap_or_default();
        let found_value = self.successful_queries.remove(&query_id);
        let was_acknowledged =
            self.network.state.queries.get(query_id).is_some_and(|put| put.acknowledgment_count() > 0);
        match query.kind {
            Kind::Put if was_acknowledged => self.stored_keys.push(query.key),
            Kind::Get if found_value => self.report.values_found += 1,
            Kind::Get => self.record_miss(&query.key, &truth),
            // Unacknowledged puts and automatic queries do not count.
            _ => {}
        }
    }

    /// Records that a stored value was not found, with the cause if the true state of the network reveals one.
    fn record_miss(&mut self, key: &Key, truth: &GroundTruth) {
        let local_peer = self.network.state.session.peer;
        let holders: Vec<PeerId> = truth.holders.iter().copied().filter(|peer| *peer != local_peer).collect();
        let holder_ranks: Vec<usize> =
            holders.iter().filter_map(|holder| truth.closest.iter().position(|peer| peer == holder)).collect();

        let cause = if holders.is_empty() {
            "no holder runs"
        } else if holder_ranks.is_empty() {
            "holders run, but none among the 20 closest that run now"
        } else {
            let query = self.network.state.queries.iter().find(|query| query.key == *key);
            let result = query.and_then(Query::format_result).unwrap_or_default();
            self.report.unexplained_misses.push(format!("{key}: holders at ranks {holder_ranks:?}; {result}"));
            return;
        };
        *self.report.explained_misses.entry(cause).or_default() += 1;
    }

    fn sample_usage(&mut self) {
        let connection_ends = self.network.demo.borrow().running_nodes().map(|(_, node)| node.connection_count).sum();
        self.samples.push(UsageSample {
            time: self.started_at.elapsed(),
            usage: ResourceUsage { memory_mb: resident_memory_kb() / 1024, connection_ends },
        });
    }

    /// Returns the average usage in the interval before `end`. An interval too short for five samples is extended
    /// backwards.
    fn average_usage(&self, end: Duration, interval: Duration) -> ResourceUsage {
        let min_interval = 5 * COMMAND_INTERVAL;
        let window = end.saturating_sub(interval.max(min_interval))..end;
        let samples: Vec<ResourceUsage> =
            self.samples.iter().filter(|sample| window.contains(&sample.time)).map(|sample| sample.usage).collect();
        assert!(!samples.is_empty() || end < min_interval, "resource usage was not sampled before {end:?}");

        let count = samples.len().max(1);
        ResourceUsage {
            memory_mb: samples.iter().map(|usage| usage.memory_mb).sum::<usize>() / count,
            connection_ends: samples.iter().map(|usage| usage.connection_ends).sum::<usize>() / count,
        }
    }

    fn into_report(mut self, duration: Duration) -> ChurnReport {
        let interval = duration / REPORT_INTERVALS;
        self.report.resource_usage =
            (1..=REPORT_INTERVALS).map(|index| self.average_usage(interval * index, interval)).collect();
        self.report.values_stored = self.stored_keys.len();
        self.report
    }
}
