//! Which nodes really run. Nothing outside of the network can tell.

use libp2p::identity::Keypair;
use tokio::{sync::watch, time::timeout};

use super::*;
use crate::{
    command::{Command, NameMatch, parse},
    demo::{Config, DemoOrder, Observers},
    dht::{NodeEvent, SessionInfo, Timestamp},
    node::{GivenCommand, Observer},
    state::DemoNetwork,
};

const TIME_LIMIT: Duration = Duration::from_secs(180);

struct Reporter(mpsc::UnboundedSender<Event>);

impl Observers for Reporter {
    fn observer_of(&mut self, _: &SessionInfo) -> Box<dyn Observer> {
        let events = self.0.clone();
        Box::new(move |event| _ = events.send(event))
    }

    fn now(&self) -> Timestamp {
        Timestamp::default()
    }
}

struct Case {
    network: Network,
    events: mpsc::UnboundedReceiver<Event>,
    seen: Vec<Event>,
}

impl Case {
    /// Starts a network whose connections close, and whose records expire, after a few seconds.
    async fn new(nodes: usize) -> Self {
        let node =
            node::Config { k: 4, record_ttl: Duration::from_secs(3), ..node::Config::new(Keypair::generate_ed25519()) };
        let mut config = Config::new(nodes, 7, node);
        config.node.policy.idle = Duration::from_secs(2);
        let (report, events) = mpsc::unbounded_channel();
        let mut network = Network::new(&config, watch::channel(DemoNetwork::of(nodes)).0, Box::new(Reporter(report)));
        network.build().await.expect("it starts");
        Self { network, events, seen: Vec::new() }
    }

    async fn type_line(&mut self, line: &str) {
        let find = |name: &str| self.network.demo.borrow().node(name).map_or(NameMatch::None, NameMatch::One);
        let (n, command, line) = (1, parse(line, &find), line.to_owned());
        let order = match command {
            Ok(Command::Node(command)) => DemoOrder::Node(GivenCommand { n, line, command }),
            Ok(Command::Demo(command)) => DemoOrder::Network { n, line, command },
            other => panic!("{other:?}"),
        };
        self.seen.clear();
        self.network.perform(order).await;
    }

    async fn until(&mut self, is_so: impl Fn(&Self) -> bool) {
        let run = async {
            while !is_so(self) {
                let network = &mut self.network;
                tokio::select! {
                    Some(event) = self.events.recv() => self.seen.push(event),
                    news = network.sleeping.next() => network.on_sleeping(news).await,
                    () = network.refresh.come() => network.refresh.show(),
                    () = sleep_until(network.join_due), if !network.joining.is_empty() => network.join_next(),
                }
            }
        };
        timeout(TIME_LIMIT, run).await.expect("in time");
    }

    async fn query(&mut self, line: &str) {
        self.type_line(line).await;
        self.until(|case| case.seen.iter().any(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))))
            .await;
    }

    fn running(&self) -> usize {
        self.network.supervisor.running().count()
    }

    /// Returns the entries that a node really has.
    async fn table(&mut self, number: usize) -> HashSet<PeerId> {
        self.network.rouse(number);
        self.network.supervisor.table(number).await.expect("it runs").into_iter().collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_run_only_while_they_are_needed() {
    let mut case = Case::new(2_000).await;
    let start = Instant::now();
    assert_eq!(case.running(), 1);
    case.query("put a b").await;
    case.query("provide c").await;
    assert!((8..100).contains(&case.running()), "{}", case.running());
    case.until(|case| case.running() == 1).await; // also those whose records have expired
    let slept = start.elapsed();
    case.type_line("be n1999").await;
    let up = |case: &Case| {
        case.seen
            .iter()
            .find_map(|event| if let Event::Node(NodeEvent::Session(session)) = event { session.up } else { None })
    };
    case.until(|case| up(case).is_some()).await;
    assert!(up(&case) >= Some(slept), "it has been up since the network started");
}

#[tokio::test(flavor = "multi_thread")]
async fn newcomer_and_those_that_know_it_keep_their_tables_while_they_sleep() {
    let mut case = Case::new(4).await;
    case.type_line("spawn 1").await;
    case.until(|case| case.network.demo.borrow().nodes.iter().all(|node| node.table == 4)).await;
    case.until(|case| case.running() == 1).await;
    assert!(case.table(2).await.contains(&case.network.plan.peer(4)));
    assert_eq!(case.table(4).await.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn dial_that_cannot_arrive_starts_nothing() {
    let mut case = Case::new(4).await;
    case.type_line("partition n1").await;
    case.type_line("kill --silent n2").await;
    case.query("closest a").await;
    assert!(!case.network.supervisor.runs(1) && !case.network.supervisor.runs(2));
    assert_eq!(case.network.demo.borrow().nodes.iter().map(|node| node.served).collect::<Vec<_>>(), [0, 0, 0, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_dial_is_refused_when_its_node_is_killed() {
    let mut case = Case::new(4).await;
    case.type_line("dial n1").await;
    let wanted = timeout(TIME_LIMIT, case.network.sleeping.wanted.recv()).await;
    assert_eq!(wanted, Ok(Some(1)));
    case.type_line("kill n1").await;
    let failure = |case: &Case| {
        case.seen.iter().find_map(|event| {
            if let Event::CommandFinished { answer, .. } = event { answer.failure.clone() } else { None }
        })
    };
    case.until(|case| failure(case).is_some()).await;
    assert_eq!(failure(&case), Some(crate::dht::Failure::NoListener));
}

#[tokio::test(flavor = "multi_thread")]
async fn sleeping_nodes_become_unreachable_and_reachable_again() {
    let mut case = Case::new(100).await;
    case.query("closest a").await;
    case.type_line("unreachable 90").await;
    let sleeper = (1..100).find(|number| !case.network.supervisor.runs(*number)).expect("most sleep");
    let shown = case.network.demo.borrow().nodes[sleeper].table;
    assert_eq!(shown, case.table(sleeper).await.len());
    case.until(|case| case.running() == 1).await;
    case.type_line("unreachable off").await;
    assert!(case.network.demo.borrow().nodes.iter().all(DemoNode::is_honest_server));
}
