//! Tests the follow-ups of queries, and when commands end.

use std::sync::mpsc;

use libp2p::identity::Keypair;

use super::*;
use crate::{
    dht::Failure,
    event::CommandId,
    node::{Observer, context::Handled, kademlia::Step},
    testing::outbound_rpc,
};

const COMMAND_ID: CommandId = CommandId(7);

/// An observer that passes signals on to the test.
struct SignalForwarder(mpsc::Sender<CommandSignal>);

impl Observer for SignalForwarder {
    fn observe(&mut self, _: Event) {}

    fn on_signal(&mut self, signal: CommandSignal) {
        self.0.send(signal).expect("the test should still be running");
    }
}

/// The parts of a node whose swarm is never polled, so that the test decides when queries start and finish.
struct Fixture {
    ctx: Context,
    queries: Queries,
    signal_rx: mpsc::Receiver<CommandSignal>,
}

impl Fixture {
    fn new() -> Self {
        let mut config = Config::new(Keypair::generate_ed25519());
        config.listen = vec!["/memory/0".parse().expect("an address")];
        let (signal_tx, signal_rx) = mpsc::channel();
        let queries = Queries::new(&config, None, Quorum::One);
        let ctx = Context::new(config, Some(Box::new(SignalForwarder(signal_tx)))).expect("a context");
        Self { ctx, queries, signal_rx }
    }

    /// Runs a `put` command up to the start of its query.
    fn start_put(&mut self, value_len: usize, scope: RecordScope) -> kad::QueryId {
        let key = Key::new("k");
        let handled = self.queries.put(&mut self.ctx, COMMAND_ID, &key, vec![0; value_len], scope);
        assert!(matches!(handled, Handled::Running), "the command has finished at once");
        let id = self.pending_follow_up();
        self.queries.on_query_started(&mut self.ctx, id, Kind::Put, key, Vec::new());
        id
    }

    /// Returns any of the queries that have a follow-up.
    fn pending_follow_up(&self) -> kad::QueryId {
        *self.queries.follow_ups.keys().next().expect("a query with a follow-up")
    }

    fn report_request(&mut self, id: kad::QueryId, kind: RpcKind, phase: Phase) {
        let peer = PeerId::random();
        let key = Some(Key::new("k"));
        let rpc = Rpc { key, ..outbound_rpc(None, kind, peer, phase) };
        self.queries.on_query_rpc(&mut self.ctx, &Peers::default(), id, &rpc);
    }

    fn finish_query(&mut self, id: kad::QueryId) {
        let finished = FinishedQuery {
            end: QueryEnd { id, counts: [1, 0, 0], result: None },
            timed_out: false,
            is_withdrawn: false,
        };
        self.queries.on_query_finished(
            &mut self.ctx,
            &mut Routing::default(),
            &Peers::default(),
            &mut Probes::new(),
            finished,
        );
    }

    /// Starts and finishes one of the queries that follow a `put`.
    fn run_follow_up_query(&mut self) {
        let id = self.pending_follow_up();
        self.queries.on_query_started(&mut self.ctx, id, Kind::Get, Key::new("k"), Vec::new());
        self.finish_query(id);
    }

    fn finish_store_check(&mut self, id: kad::QueryId) {
        let query = self.queries.reported_id(id).expect("the query was reported");
        let event = Event::StoreChecked { query, checks: Vec::new() };
        self.queries.on_probe_result(&mut self.ctx, FollowUpResult { query, event });
    }

    fn take_signals(&self) -> Vec<CommandSignal> {
        self.signal_rx.try_iter().collect()
    }

    /// Returns the signal that ends the command of a query.
    fn end_signal(&self, id: kad::QueryId) -> CommandSignal {
        let query = self.queries.reported_id(id).expect("the query was reported");
        CommandSignal::EndsWithResult { command_id: COMMAND_ID, query }
    }
}

#[tokio::test]
async fn unobserved_announcement_drops_its_follow_up_when_finished() {
    let mut fixture = Fixture::new();
    fixture.ctx.set_observer(None);
    let id = fixture.ctx.kad().get_closest_peers(PeerId::random());

    fixture.report_request(id, RpcKind::AddProvider, Phase::Asked { after_dial: false });
    assert_eq!(fixture.pending_follow_up(), id);
    fixture.finish_query(id);
    assert!(fixture.queries.follow_ups.is_empty());
}

#[tokio::test]
async fn put_without_follow_ups_ends_with_its_query() {
    let mut fixture = Fixture::new();
    let id = fixture.start_put(LARGE_VALUE_THRESHOLD, RecordScope::Closest);
    assert_eq!(fixture.take_signals(), []);

    let end = fixture.end_signal(id);
    fixture.finish_query(id);
    assert_eq!(fixture.take_signals(), [end]);
}

#[tokio::test]
async fn large_put_ends_after_read_back_and_store_check_in_either_order() {
    let read_back: fn(&mut Fixture, kad::QueryId) = |fixture, _| fixture.run_follow_up_query();
    let store_check: fn(&mut Fixture, kad::QueryId) = Fixture::finish_store_check;

    for follow_ups in [[read_back, store_check], [store_check, read_back]] {
        let mut fixture = Fixture::new();
        let id = fixture.start_put(LARGE_VALUE_THRESHOLD + 1, RecordScope::Closest);
        let end = fixture.end_signal(id);
        fixture.report_request(id, RpcKind::PutValue, Phase::Failed { failure: Failure::TimedOut });
        fixture.finish_query(id);

        for finish_follow_up in follow_ups {
            assert_eq!(fixture.take_signals(), []);
            finish_follow_up(&mut fixture, id);
        }
        assert_eq!(fixture.take_signals(), [end]);
    }
}

#[tokio::test]
async fn region_put_ends_after_its_last_lookup() {
    let mut fixture = Fixture::new();
    let id = fixture.start_put(1, RecordScope::Region);
    let end = fixture.end_signal(id);
    fixture.finish_query(id);

    while !fixture.queries.follow_ups.is_empty() {
        assert_eq!(fixture.take_signals(), []);
        fixture.run_follow_up_query();
    }
    assert_eq!(fixture.take_signals(), [end]);
}

#[tokio::test]
async fn step_commands_end_in_order_or_when_no_query_is_left() {
    let mut fixture = Fixture::new();
    for command_id in [1, 2, 3].map(CommandId) {
        fixture.queries.commands.on_steps_scheduled(command_id, 2);
    }
    let mut take_step = |has_finished_all_queries| {
        let step = Step { number: 1, contacted: Vec::new(), has_finished_all_queries };
        fixture.queries.on_stepped(&mut fixture.ctx, step);
        fixture.take_signals()
    };
    let end = |command_id| CommandSignal::EndsWithStep { command_id };

    assert_eq!(take_step(false), []);
    assert_eq!(take_step(false), [end(CommandId(1))]);
    assert_eq!(take_step(true), [end(CommandId(2)), end(CommandId(3))]);
}
