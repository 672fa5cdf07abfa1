//! Measures the startup time and memory use of a demo network, the duration of a PUT, and how many of the true closest
//! peers a lookup finds.
//!
//! Each network runs in its own process, so that its memory use can be measured in isolation.
//!
//! `cargo bench --bench demo` uses 200 and 1,000 nodes. Pass other sizes as arguments:
//! `cargo bench --bench demo -- 10000`.

#![expect(clippy::print_stdout, reason = "benchmarks print their results")]

#[path = "../tests/suite/common/memory.rs"]
mod memory;

use std::{
    collections::HashMap,
    env,
    process::Command,
    time::{Duration, Instant},
};

use kadscope_engine::{
    command::NodeCommand,
    demo,
    dht::{Key, NodeEvent},
    event::{CommandId, Event},
    node::{self, SubmittedCommand},
    state::DemoNetwork,
};
use libp2p::identity::Keypair;
use memory::resident_memory_kb;
use tokio::{
    sync::{mpsc, watch},
    time::timeout,
};

/// The environment variable that tells a child process which network to measure, for example `200 joined`.
const CHILD_SPEC_VAR: &str = "KADSCOPE_BENCH_NODES";
/// The number of PUTs from which the median time is taken.
const PUT_COUNT: usize = 15;
/// The number of lookups over which the accuracy is measured.
const LOOKUP_COUNT: usize = 1_000;
const MAX_CONCURRENT_LOOKUPS: usize = 8;
/// How long to wait for a network to form by bootstrapping before measuring it anyway.
const FORMING_TIMEOUT: Duration = Duration::from_secs(180);
/// The largest network that is formed by bootstrapping. A larger one would take hours.
const MAX_JOINED_NODES: usize = 1_000;

/// How the nodes of a network get their routing tables.
#[derive(Clone, Copy, PartialEq)]
enum Formation {
    /// Every node starts with a precomputed routing table.
    Settled,
    /// The nodes bootstrap one after another.
    Joined,
}

impl Formation {
    fn name(self) -> &'static str {
        match self {
            Self::Settled => "settled",
            Self::Joined => "joined",
        }
    }
}

fn main() {
    let child_spec = env::var(CHILD_SPEC_VAR).unwrap_or_default();
    if let Some((node_count, name)) = child_spec.split_once(' ') {
        let node_count = node_count.parse().expect("the parent process passes a number");
        let formation = if name == Formation::Joined.name() { Formation::Joined } else { Formation::Settled };
        let runtime = tokio::runtime::Runtime::new().expect("failed to start the runtime");
        runtime.block_on(measure(node_count, formation));
        return;
    }

    let mut sizes: Vec<usize> = env::args().skip(1).filter_map(|argument| argument.parse().ok()).collect();
    if sizes.is_empty() {
        sizes = vec![200, 1_000];
    }

    println!(
        "{:>7}  {:>8}  {:>9}  {:>9}  {:>9}  {:>12}  {:>12}",
        "nodes", "formed", "ready", "memory", "a node", "PUT (median)", "true closest"
    );
    for node_count in sizes {
        measure_in_child_process(node_count, Formation::Settled);
        if node_count <= MAX_JOINED_NODES {
            measure_in_child_process(node_count, Formation::Joined);
        }
    }
}

fn measure_in_child_process(node_count: usize, formation: Formation) {
    let status = Command::new(env::current_exe().expect("failed to locate the benchmark"))
        .env(CHILD_SPEC_VAR, format!("{node_count} {}", formation.name()))
        .status()
        .expect("failed to start the child process");
    assert!(status.success(), "the measurement of {node_count} nodes failed");
}

/// A handle to a running demo network.
struct Network {
    commands: mpsc::Sender<demo::DemoOrder>,
    events: mpsc::UnboundedReceiver<Event>,
    demo: watch::Receiver<DemoNetwork>,
}

async fn measure(node_count: usize, formation: Formation) {
    let start = Instant::now();
    let join = formation == Formation::Joined;
    let node_config = node::Config::new(Keypair::generate_ed25519());
    let config = demo::Config { join, ..demo::Config::new(node_count, 7, node_config) };
    let (commands_tx, commands_rx) = mpsc::channel(MAX_CONCURRENT_LOOKUPS);
    let (events_tx, events_rx) = mpsc::unbounded_channel();
    let (demo_tx, demo_rx) = watch::channel(DemoNetwork::new(node_count));
    let task = tokio::spawn(demo::run(config, demo_tx, commands_rx, Box::new(events_tx)));
    let mut network = Network { commands: commands_tx, events: events_rx, demo: demo_rx };

    network.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
    let timed_out = join && timeout(FORMING_TIMEOUT, network.wait_until_formed()).await.is_err();
    let startup_time = start.elapsed();
    let memory_kb = resident_memory_kb();

    let put_ms = network.median_put_time().await.as_secs_f64() * 1e3;
    let accuracy = network.lookup_accuracy().await;

    let startup = format!("{}{:.2} s", if timed_out { ">" } else { "" }, startup_time.as_secs_f64());
    println!(
        "{node_count:>7}  {:>8}  {startup:>9}  {:>6} MB  {:>6} kB  {put_ms:>9.1} ms  {accuracy:>11.2}%",
        formation.name(),
        memory_kb / 1024,
        memory_kb / node_count,
    );

    drop(network.commands);
    task.await.expect("the network panicked").expect("the network failed");
}

impl Network {
    async fn until(&mut self, predicate: impl Fn(&Event) -> bool) -> Event {
        loop {
            let event = self.events.recv().await.expect("the network should be running");
            if predicate(&event) {
                return event;
            }
        }
    }

    /// Waits until every node is running and knows enough peers to start a full lookup.
    async fn wait_until_formed(&mut self) {
        let is_formed = |demo: &DemoNetwork| {
            let min_peers = 20.min(demo.initial_size - 1);
            !demo.is_starting() && demo.nodes.iter().all(|node| node.table_size >= min_peers)
        };
        self.demo.wait_for(is_formed).await.expect("the network should be running");
    }

    async fn send(&self, command: NodeCommand) {
        let order = demo::DemoOrder::Node(SubmittedCommand { command_id: CommandId(1), line: String::new(), command });
        self.commands.send(order).await.expect("the network should be running");
    }

    async fn median_put_time(&mut self) -> Duration {
        let mut times = Vec::new();
        for index in 0..PUT_COUNT {
            let start = Instant::now();
            let key = Key::new(format!("key {index}"));
            self.send(NodeCommand::Put { key, value: b"value".to_vec(), in_region: false }).await;
            self.until(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
            times.push(start.elapsed());
        }
        times.sort();
        times[PUT_COUNT / 2]
    }

    /// Returns the percentage of the true closest peers that lookups find.
    #[expect(clippy::cast_precision_loss, reason = "the counts are far below 2^52")]
    async fn lookup_accuracy(&mut self) -> f64 {
        let mut started = 0;
        let mut expected = 0;
        let mut found = 0;
        let mut truths = HashMap::new();

        while truths.len() < LOOKUP_COUNT || started < LOOKUP_COUNT {
            while started < LOOKUP_COUNT && started < truths.len() + MAX_CONCURRENT_LOOKUPS {
                self.send(NodeCommand::Closest { key: Key::new(format!("random {started}")) }).await;
                started += 1;
            }

            let is_result =
                |event: &Event| matches!(event, Event::Truth { .. } | Event::Node(NodeEvent::QueryFinished { .. }));
            match self.until(is_result).await {
                Event::Truth { query, truth } => {
                    truths.insert(query, truth);
                }
                Event::Node(NodeEvent::QueryFinished { query, outcome, .. }) => {
                    let Some(truth) = truths.get(&query) else { continue };
                    expected += truth.closest.len();
                    found += truth.closest.iter().filter(|peer| outcome.closest.contains(peer)).count();
                }
                _ => unreachable!(),
            }
        }

        found as f64 * 100.0 / expected.max(1) as f64
    }
}
