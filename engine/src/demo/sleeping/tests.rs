//! Tests which nodes have a running task, which cannot be observed from outside the network.

use libp2p::identity::Keypair;
use tokio::{sync::watch, time::timeout};

use super::*;
use crate::{
    command::{Command, Context, NameMatch, parse},
    demo::{Config, DemoOrder},
    dht::{Failure, NodeEvent},
    event::{CommandId, NodeIndex},
    node::SubmittedCommand,
    state::DemoNetwork,
};

const TEST_TIMEOUT: Duration = Duration::from_secs(180);

struct Fixture {
    network: Network,
    events: mpsc::UnboundedReceiver<Event>,
    /// The events since the last command.
    seen: Vec<Event>,
}

impl Fixture {
    /// Starts a network whose connections close, and whose records expire, after a few seconds.
    async fn new(nodes: usize) -> Self {
        let node =
            node::Config { k: 4, record_ttl: Duration::from_secs(3), ..node::Config::new(Keypair::generate_ed25519()) };
        let mut config = Config::new(nodes, 7, node);
        config.node.policy.idle_timeout = Duration::from_secs(2);

        let (events_tx, events) = mpsc::unbounded_channel();
        let (demo, _) = watch::channel(DemoNetwork::new(nodes));
        let mut network = Network::new(&config, demo, Box::new(events_tx));
        network.build().await.expect("the network starts");
        Self { network, events, seen: Vec::new() }
    }

    async fn submit(&mut self, line: &str) {
        let resolve_name =
            |name: &str| self.network.demo.borrow().peer_by_name(name).map_or(NameMatch::None, NameMatch::One);
        let order = match parse(line, Context::new(&resolve_name)) {
            Ok(Command::Node(command)) => {
                DemoOrder::Node(SubmittedCommand { command_id: CommandId(1), line: line.to_owned(), command })
            }
            Ok(Command::Demo(command)) => {
                DemoOrder::Network { command_id: CommandId(1), line: line.to_owned(), command }
            }
            other => panic!("{other:?}"),
        };
        self.seen.clear();
        self.network.on_order(order).await;
    }

    /// Drives the network until `condition` holds.
    async fn run_until(&mut self, condition: impl Fn(&Self) -> bool) {
        let run = async {
            while !condition(self) {
                let network = &mut self.network;
                tokio::select! {
                    Some(event) = self.events.recv() => self.seen.push(event),
                    event = network.sleep.next_event() => network.on_sleep_event(event).await,
                    () = network.refresh.wait() => network.refresh.publish(),
                    () = sleep_until(network.next_join_at), if !network.join_queue.is_empty() => network.join_next(),
                }
            }
        };
        timeout(TEST_TIMEOUT, run).await.expect("the condition holds before the timeout");
    }

    async fn run_query(&mut self, line: &str) {
        self.submit(line).await;
        let is_query_finished = |event: &Event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }));
        self.run_until(|fixture| fixture.seen.iter().any(is_query_finished)).await;
    }

    fn running_count(&self) -> usize {
        self.network.supervisor.running_nodes().count()
    }

    /// Wakes a node, and returns its actual routing table.
    async fn routing_table(&mut self, node_index: NodeIndex) -> HashSet<PeerId> {
        self.network.wake(node_index);
        self.network.supervisor.routing_table(node_index).await.expect("the node is running").into_iter().collect()
    }

    /// Returns the uptime that a newly selected node has reported.
    fn reported_uptime(&self) -> Option<Duration> {
        self.seen.iter().find_map(|event| match event {
            Event::Node(NodeEvent::Session(session)) => session.up,
            _ => None,
        })
    }

    fn reported_failure(&self) -> Option<Failure> {
        self.seen.iter().find_map(|event| match event {
            Event::CommandFinished { answer, .. } => answer.failure.clone(),
            _ => None,
        })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_run_only_while_they_are_needed() {
    let mut fixture = Fixture::new(2_000).await;
    let start = Instant::now();
    assert_eq!(fixture.running_count(), 1);

    fixture.run_query("put a b").await;
    fixture.run_query("provide c").await;
    // If the queries were slow, the first nodes that they woke are already asleep again.
    let mut woken: HashSet<NodeIndex> = fixture.network.supervisor.running_nodes().collect();
    woken.extend(fixture.network.sleep.saved.keys().copied());
    assert!((8..100).contains(&woken.len()), "{} nodes have woken up", woken.len());

    // The holders fall asleep too, once their records have expired.
    fixture.run_until(|fixture| fixture.running_count() == 1).await;
    let elapsed = start.elapsed();

    fixture.submit("be n1999").await;
    fixture.run_until(|fixture| fixture.reported_uptime().is_some()).await;
    let uptime = fixture.reported_uptime();
    assert!(uptime >= Some(elapsed), "the uptime is {uptime:?}, but the network started over {elapsed:?} ago");
}

#[tokio::test(flavor = "multi_thread")]
async fn routing_tables_with_newcomer_survive_sleep() {
    let mut fixture = Fixture::new(4).await;
    fixture.submit("spawn 1").await;
    fixture.run_until(|fixture| fixture.network.demo.borrow().nodes.iter().all(|node| node.table_size == 4)).await;
    fixture.run_until(|fixture| fixture.running_count() == 1).await;

    let newcomer = fixture.network.plan.peer(NodeIndex(4));
    let table = fixture.routing_table(NodeIndex(2)).await;
    assert!(table.contains(&newcomer), "{newcomer} is missing from {table:?}");
    assert_eq!(fixture.routing_table(NodeIndex(4)).await.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn dial_that_cannot_arrive_wakes_no_node() {
    let mut fixture = Fixture::new(4).await;
    fixture.submit("partition n1").await;
    fixture.submit("kill --silent n2").await;
    fixture.run_query("closest a").await;

    assert!(!fixture.network.supervisor.is_running(NodeIndex(1)), "the partitioned node woke up");
    assert!(!fixture.network.supervisor.is_running(NodeIndex(2)), "the silent node woke up");
    let served: Vec<_> = fixture.network.demo.borrow().nodes.iter().map(|node| node.requests_served).collect();
    assert_eq!(served, [0, 0, 0, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_dial_is_refused_when_its_node_is_killed() {
    let mut fixture = Fixture::new(4).await;
    fixture.submit("dial n1").await;
    let dialed = timeout(TEST_TIMEOUT, fixture.network.sleep.dialed_rx.recv()).await;
    assert_eq!(dialed, Ok(Some(NodeIndex(1))));

    fixture.submit("kill n1").await;
    fixture.run_until(|fixture| fixture.reported_failure().is_some()).await;
    assert_eq!(fixture.reported_failure(), Some(Failure::NoListener));
}

#[tokio::test(flavor = "multi_thread")]
async fn sleeping_nodes_become_unreachable_and_reachable_again() {
    let mut fixture = Fixture::new(100).await;
    fixture.run_query("closest a").await;

    fixture.submit("unreachable 90").await;
    let sleeper = NodeIndex::range(1..100)
        .find(|index| !fixture.network.supervisor.is_running(*index))
        .expect("most nodes are asleep");
    let displayed_size = fixture.network.demo.borrow().nodes[sleeper].table_size;
    assert_eq!(displayed_size, fixture.routing_table(sleeper).await.len());
    fixture.run_until(|fixture| fixture.running_count() == 1).await;

    fixture.submit("unreachable off").await;
    assert!(fixture.network.demo.borrow().nodes.iter().all(DemoNode::is_honest_server));
}
