//! What authors of programs stumble over: each case is a small program, and what its window says.

use std::{
    borrow::Cow,
    collections::HashSet,
    env,
    io::{BufRead as _, BufReader},
    iter,
    os::unix::net::{UnixDatagram, UnixStream},
    path::Path,
    process::Command,
};

use futures::StreamExt as _;
use kadscope_engine::{
    dht::{Event, NodeEvent, Obstacle, Reply},
    recording::line::{self, Read},
};
use kadscope_tap::Tap;
use libp2p::{
    Multiaddr, PeerId, StreamProtocol, Swarm, identify,
    kad::{
        self, InboundRequest, ProviderRecord, Quorum, Record, RecordKey,
        store::{self, MemoryStore, MemoryStoreConfig, RecordStore},
    },
    swarm::{NetworkBehaviour, SwarmEvent},
};
use tokio::task::JoinHandle;

use super::{Program, attach, identified, listening, recorded};
use crate::common::TIME_LIMIT;

/// The lines that a window receives.
pub(super) struct Window(BufReader<UnixStream>);

impl Window {
    pub(super) fn open(socket: &Path) -> Self {
        let stream = UnixStream::connect(socket).expect("the program listens");
        stream.set_read_timeout(Some(TIME_LIMIT)).expect("not zero");
        Self(BufReader::new(stream))
    }

    /// Returns the events up to the first that is wanted.
    pub(super) fn until(&mut self, is_wanted: impl Fn(&NodeEvent) -> bool) -> Vec<NodeEvent> {
        let mut events = Vec::new();
        loop {
            let mut text = String::new();
            let length = self.0.read_line(&mut text).unwrap_or_else(|error| panic!("{error} after {events:#?}"));
            assert!(length > 0, "the program has closed the window after {events:#?}");
            let Ok(Read::Event(_, Event::Node(event))) = line::read(text.as_bytes()) else { panic!("{text}") };
            events.push(event);
            if is_wanted(&events[events.len() - 1]) {
                return events;
            }
        }
    }

    pub(super) fn snapshot(&mut self) -> Vec<NodeEvent> {
        self.until(|event| matches!(event, NodeEvent::Requests(_)))
    }
}

pub(super) fn config() -> kad::Config {
    kad::Config::new(StreamProtocol::new("/ipfs/kad/1.0.0"))
}

/// Runs a program that handles no event.
pub(super) fn idle<B: NetworkBehaviour>(mut swarm: Swarm<B>) -> JoinHandle<()>
where
    Swarm<B>: Send,
{
    tokio::spawn(async move {
        loop {
            swarm.select_next_some().await;
        }
    })
}

/// A store for a program that only looks records up: kad never calls some of its methods then.
struct Partial;

impl RecordStore for Partial {
    type RecordsIter<'a> = iter::Empty<Cow<'a, Record>>;
    type ProvidedIter<'a> = iter::Empty<Cow<'a, ProviderRecord>>;

    fn get(&self, _: &RecordKey) -> Option<Cow<'_, Record>> {
        None
    }

    fn put(&mut self, _: Record) -> store::Result<()> {
        Ok(())
    }

    fn remove(&mut self, _: &RecordKey) {}

    fn records(&self) -> Self::RecordsIter<'_> {
        unimplemented!("replication is off")
    }

    fn add_provider(&mut self, _: ProviderRecord) -> store::Result<()> {
        Ok(())
    }

    fn providers(&self, _: &RecordKey) -> Vec<ProviderRecord> {
        unimplemented!("nobody asks for providers")
    }

    fn provided(&self) -> Self::ProvidedIter<'_> {
        unimplemented!("nothing is provided")
    }

    fn remove_provider(&mut self, _: &RecordKey, _: &PeerId) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn window_does_not_read_a_store_of_the_programs_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let other = Program::start(&[], |kad| kad, |kad| kad).await;
    for (name, is_named) in [("named", true), ("unnamed", false)] {
        let socket = folder.path().join(name);
        let (mut swarm, address) = listening(|me| {
            let mut config = config();
            config
                .set_replication_interval(None)
                .set_publication_interval(None)
                .set_provider_publication_interval(None);
            let mut kad = kad::Behaviour::with_config(me, Partial, config);
            kad.set_mode(Some(kad::Mode::Server));
            let tap = Tap::new(kad);
            if is_named { tap.peer_id(me) } else { tap }.serve(&socket).expect("a socket")
        })
        .await;
        let (at, id) = other.place();
        swarm.behaviour_mut().add_address(&id, at);
        let program = idle(swarm);
        let mut window = Window::open(&socket);
        let events = window.snapshot();
        assert!(events.contains(&NodeEvent::StoreUnread { more: 0, closed: true }), "{events:#?}");
        let client = Program::start(&[], |kad| kad, |kad| kad).await;
        let Some((at, id)) = split(&address) else { panic!("{address} names a peer") };
        client
            .query(move |kad| {
                kad.add_address(&id, at);
                kad.start_providing(RecordKey::new(b"greeting")).expect("there is room")
            })
            .await;
        let is_told = |event: &NodeEvent| matches!(event, NodeEvent::Rpc(rpc) if rpc.reply == Some(Reply::Stored));
        window.until(is_told);
        assert!(!program.is_finished(), "looking has ended the program");
    }
}

fn split(address: &Multiaddr) -> Option<(Multiaddr, PeerId)> {
    let mut at = address.clone();
    match at.pop() {
        Some(libp2p::multiaddr::Protocol::P2p(peer)) => Some((at, peer)),
        _ => None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn window_receives_some_records_of_a_large_store() {
    const RECORDS: usize = 300_000;
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let (swarm, _) = listening(|me| {
        let config = MemoryStoreConfig { max_records: RECORDS, ..MemoryStoreConfig::default() };
        let mut store = MemoryStore::with_config(me, config);
        for key in 0..RECORDS {
            store.put(Record::new(key.to_be_bytes().to_vec(), b"value".to_vec())).expect("there is room");
        }
        Tap::new(kad::Behaviour::new(me, store)).peer_id(me).serve(&socket).expect("a socket")
    })
    .await;
    idle(swarm);
    let events = Window::open(&socket).snapshot();
    let listed = events.iter().filter(|event| matches!(event, NodeEvent::RecordStored(_))).count();
    assert!((1_000..10_000).contains(&listed), "{listed}");
    assert!(events.contains(&NodeEvent::StoreUnread { more: RECORDS - listed, closed: false }));
}

#[tokio::test(flavor = "multi_thread")]
async fn record_that_the_program_checks_is_left_to_it_and_then_stored() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let (mut swarm, address) = listening(|me| {
        let mut config = config();
        config.set_record_filtering(kad::StoreInserts::FilterBoth);
        let mut kad = kad::Behaviour::with_config(me, MemoryStore::new(me), config);
        kad.set_mode(Some(kad::Mode::Server));
        Tap::new(kad).peer_id(me).serve(&socket).expect("a socket")
    })
    .await;
    tokio::spawn(async move {
        loop {
            if let SwarmEvent::Behaviour(kad::Event::InboundRequest { request }) = swarm.select_next_some().await {
                let store = swarm.behaviour_mut().store_mut();
                match request {
                    InboundRequest::PutRecord { record: Some(record), .. } => store.put(record).expect("room"),
                    InboundRequest::AddProvider { record: Some(record) } => store.add_provider(record).expect("room"),
                    _ => {}
                }
            }
        }
    });
    let mut window = Window::open(&socket);
    window.snapshot();
    let client = Program::start(&[], |kad| kad, |kad| kad).await;
    let Some((at, id)) = split(&address) else { panic!("{address} names a peer") };
    client
        .query(move |kad| {
            kad.add_address(&id, at);
            kad.start_providing(RecordKey::new(b"greeting")).expect("there is room")
        })
        .await;
    client.put().await;
    let is_passed = |event: &NodeEvent| matches!(event, NodeEvent::Rpc(rpc) if rpc.reply == Some(Reply::Passed));
    window.until(is_passed);
    window.until(|event| matches!(event, NodeEvent::ProviderAdded(_)));
    window.until(is_passed);
    window.until(|event| matches!(event, NodeEvent::RecordStored(_)));
    let later = Window::open(&socket).snapshot();
    assert!(later.iter().any(|event| matches!(event, NodeEvent::ProviderAdded(_))), "{later:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn second_copy_of_a_program_listens_beside_the_first() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let serve = |tap: Tap<MemoryStore>| tap.peer_id(PeerId::random()).serve(&socket).expect("a socket");
    let _first = Program::tapped(&[], serve).await;
    let _second = Program::tapped(&[], serve).await;
    let other = format!("socket.{}", std::process::id());
    Window::open(&folder.path().join(&other)).snapshot();
    attach(&folder, "socket").wait_for("other copies of the program run");

    let datagrams = folder.path().join("datagrams");
    let theirs = UnixDatagram::bind(&datagrams).expect("a socket");
    let _third = Program::tapped(&[], |tap| tap.serve(&datagrams).expect("a socket")).await;
    UnixDatagram::unbound().expect("a socket").send_to(b"hello", &datagrams).expect("it is still there");
    assert_eq!(theirs.recv(&mut [0; 8]).expect("it still receives"), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_copy_of_a_program_records_to_a_file_of_its_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("file");
    let record = |tap: Tap<MemoryStore>| tap.peer_id(PeerId::random()).record(&file).expect("a file");
    let first = Program::tapped(&[], record).await;
    let second = Program::tapped(&[], record).await;
    let other = format!("file.{}", std::process::id());
    first.put().await;
    second.put().await;
    let window = attach(&folder, "file");
    window.wait_for(" LIVE ");
    window.wait_for(&other);
    first.end().await;
    second.end().await;
    let nodes = |name: &str| -> HashSet<PeerId> {
        let events = recorded(&folder.path().join(name)).into_iter();
        events
            .filter_map(|event| if let NodeEvent::Session(session) = event { Some(session.peer) } else { None })
            .collect()
    };
    assert_eq!((nodes("file").len(), nodes(&other).len()), (1, 1));
    Program::tapped(&[], record).await.end().await;
    assert_eq!(nodes("file").len(), 2, "it is appended to the file that is free again");
}

/// Runs [`socket_of_the_variable`] in a process of its own, since the variable is for a whole process.
#[test]
fn variable_sets_the_socket_or_turns_it_off() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("other");
    for (value, is_there) in [("off", false), ("", false), (&*socket.display().to_string(), true)] {
        let mut child = Command::new(env::current_exe().expect("this program"));
        child.args(["--ignored", "--exact", "tap::authors::socket_of_the_variable"]);
        let ran =
            child.env("KADSCOPE_SOCKET", value).env("EXPECTED", is_there.to_string()).output().expect("it starts");
        let said = String::from_utf8_lossy(&ran.stdout);
        assert!(ran.status.success() && said.contains("1 passed"), "{value}: {said}");
    }
}

#[test]
#[ignore = "another test starts it with the variable"]
fn socket_of_the_variable() {
    let Some(value) = env::var_os("KADSCOPE_SOCKET") else { return };
    let folder = tempfile::tempdir().expect("a folder");
    let (me, socket) = (PeerId::random(), folder.path().join("socket"));
    let _tap = Tap::new(kad::Behaviour::new(me, MemoryStore::new(me))).serve(&socket).expect("no error");
    assert!(!socket.exists());
    assert_eq!(Path::new(&value).exists().to_string(), env::var("EXPECTED").expect("it is set"));
}

#[tokio::test(flavor = "multi_thread")]
async fn put_shows_the_programs_quorum_and_its_result() {
    let folder = tempfile::tempdir().expect("a folder");
    let others = [Program::start(&[], |kad| kad, |kad| kad).await, Program::start(&[], |kad| kad, |kad| kad).await];
    let socket = folder.path().join("socket");
    let (mut swarm, _) = listening(|me| {
        let kad = kad::Behaviour::new(me, MemoryStore::new(me));
        Tap::new(kad).peer_id(me).serve(&socket).expect("a socket")
    })
    .await;
    for other in &others {
        let (at, id) = other.place();
        swarm.behaviour_mut().add_address(&id, at);
    }
    let mut window = Window::open(&socket);
    let record = Record::new(b"greeting".to_vec(), b"hello".to_vec());
    let put = swarm.behaviour_mut().put_record(record, Quorum::All).expect("there is room");
    let source = format!("{}:{}", file!(), line!() - 1);
    idle(swarm);
    let events = window.until(|event| matches!(event, NodeEvent::QueryReturned(_)));
    let call = events.iter().find_map(|event| if let NodeEvent::QueryCalled(call) = event { Some(call) } else { None });
    let call = call.expect("the call of the program");
    assert_eq!((call.source.as_deref(), &call.kad), (Some(&*source), &put.to_string()));
    let late = attach(&folder, "socket");
    late.wait_for("The program got `QuorumFailed`");
    late.wait_for("before this window opened");
    late.wait_for("client: set_mode(Some(Mode::Server))");
    let events = Window::open(&socket).snapshot();
    assert!(events.iter().any(|event| matches!(event, NodeEvent::EarlierChanges { changes } if changes.len() == 2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn running_put_says_how_many_peers_it_needs() {
    let folder = tempfile::tempdir().expect("a folder");
    let others = [Program::start(&[], |kad| kad, |kad| kad).await, Program::start(&[], |kad| kad, |kad| kad).await];
    let serve = |tap: Tap<MemoryStore>| tap.peer_id(PeerId::random()).serve(folder.path().join("socket")).expect("one");
    let program = Program::tapped(&[&others[0], &others[1]], serve).await;
    let window = attach(&folder, "socket");
    window.wait_for(" LIVE ");
    window.wait_for("no external address");
    program
        .query(|kad| {
            let record = Record::new(b"greeting".to_vec(), b"hello".to_vec());
            kad.put_record(record, Quorum::All).expect("there is room")
        })
        .await;
    window.wait_for("this node knows 2 servers");
    window.wait_for("The program got `QuorumFailed`");
    program.query(|kad| kad.start_providing(RecordKey::new(b"greeting")).expect("there is room")).await;
    window.wait_for("contained no address of this node");
}

#[tokio::test(flavor = "multi_thread")]
async fn value_found_before_the_window_opened_is_not_called_missing() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let holder = Program::start(&[], |kad| kad, |kad| kad).await;
    holder.put().await;
    let (mut slow, address) = listening(|me| {
        let mut kad = kad::Behaviour::new(me, MemoryStore::new(me));
        kad.set_mode(Some(kad::Mode::Server));
        kad
    })
    .await;
    let (mut program, _) = listening(|me| {
        let mut config = config();
        config.set_substreams_timeout(TIME_LIMIT).set_query_timeout(TIME_LIMIT);
        let kad = kad::Behaviour::with_config(me, MemoryStore::new(me), config);
        Tap::new(kad).peer_id(me).serve(&socket).expect("a socket")
    })
    .await;
    program.dial(address.clone()).expect("it is not connected");
    while !slow.is_connected(program.local_peer_id()) || !program.is_connected(slow.local_peer_id()) {
        tokio::select! {
            _ = slow.select_next_some() => {}
            _ = program.select_next_some() => {}
        }
    }
    let (at, id) = holder.place();
    let kad = program.behaviour_mut();
    kad.add_address(&id, at);
    kad.add_address(slow.local_peer_id(), address);
    kad.get_record(RecordKey::new(b"greeting"));
    let is_found = |event: &SwarmEvent<kad::Event>| {
        use kad::{Event::OutboundQueryProgressed, GetRecordOk::FoundRecord, QueryResult::GetRecord};
        let SwarmEvent::Behaviour(OutboundQueryProgressed { result, .. }) = event else { return false };
        matches!(result, GetRecord(Ok(FoundRecord(_))))
    };
    while !is_found(&program.select_next_some().await) {}
    idle(program);
    let window = attach(&folder, "socket");
    window.wait_for("get greeting");
    window.wait_for("its earlier requests are not known");
    idle(slow); // the query waits for its response
    window.wait_for("The program got `Ok`");
    assert!(!window.contents().contains("not found"), "{}", window.contents());
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_table_says_what_the_program_has_to_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let asked = Program::tapped(&[], |tap| tap.peer_id(PeerId::random()).serve(&socket).expect("a socket")).await;
    let other = Program::start(&[&asked], |kad| kad, |kad| kad).await;
    other.put().await; // it connects to the first
    let window = attach(&folder, "socket");
    window.wait_for("1 peer serves this DHT");
    window.wait_for("listen_addrs");

    let manual = folder.path().join("manual");
    let (server, address) = with_identify(kad::BucketInserts::OnConnected, |tap| tap).await;
    let serve = |tap: Tap<MemoryStore>| tap.serve(&manual).expect("a socket");
    let (mut program, _) = with_identify(kad::BucketInserts::Manual, serve).await;
    program.dial(address).expect("it is not connected");
    idle(server);
    idle(program);
    let is_manual = |event: &NodeEvent| matches!(event, NodeEvent::Serving { obstacle: Some(Obstacle::Manual), .. });
    Window::open(&manual).until(is_manual);
    attach(&folder, "manual").wait_for("BucketInserts");
}

/// kad learns from identify what a peer serves, before it sends a request.
#[derive(NetworkBehaviour)]
pub(super) struct Identified {
    pub(super) kad: Tap<MemoryStore>,
    pub(super) identify: identify::Behaviour,
}

async fn with_identify(
    inserts: kad::BucketInserts,
    serve: impl FnOnce(Tap<MemoryStore>) -> Tap<MemoryStore>,
) -> (Swarm<Identified>, Multiaddr) {
    identified(|key| {
        let (me, mut config) = (key.to_peer_id(), config());
        config.set_kbucket_inserts(inserts);
        let mut kad = kad::Behaviour::with_config(me, MemoryStore::new(me), config);
        kad.set_mode(Some(kad::Mode::Server));
        let identify = identify::Behaviour::new(identify::Config::new("test/1".to_owned(), key));
        Identified { kad: serve(Tap::new(kad).peer_id(me)), identify }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn window_offers_and_shows_only_what_the_program_can_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let other = Program::start(&[], |kad| kad, |kad| kad).await;
    let serve = |tap: Tap<MemoryStore>| tap.peer_id(PeerId::random()).serve(folder.path().join("socket")).expect("one");
    let program = Program::tapped(&[&other], serve).await;
    program.query(|kad| kad.get_closest_peers(PeerId::random())).await;
    let mut window = attach(&folder, "socket");
    window.wait_for("1 connected");
    window.press("\x1bOQ\x1b[B\r"); // F2, and the page of the peer
    window.wait_for("discovered by");
    let page = window.contents();
    for hidden in ["Ping it", "not known yet", "not measured", "agent"] {
        assert!(!page.contains(hidden), "{hidden}: {page}");
    }
    window.line("help");
    window.wait_for("expect TEXT");
    let help = window.contents();
    assert!(!help.contains("put KEY") && !help.contains("dial "), "{help}");
}

#[tokio::test(flavor = "multi_thread")]
async fn program_that_does_not_poll_its_swarm_is_told_so() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let file = folder.path().join("file");
    let (mut swarm, _) = listening(|me| {
        let kad = kad::Behaviour::new(me, MemoryStore::new(me));
        Tap::new(kad).peer_id(me).record(&file).expect("a file").serve(&socket).expect("a socket")
    })
    .await;
    swarm.add_external_address("/ip4/192.0.2.7/tcp/4001".parse().expect("an address"));
    let (go_on, wait) = tokio::sync::oneshot::channel::<()>();
    tokio::spawn(async move {
        let _ = wait.await; // as an event loop that waits for a file, or for a lock
        loop {
            swarm.select_next_some().await;
        }
    });
    let window = attach(&folder, "socket");
    let reader = attach(&folder, "file");
    for screen in [&window, &reader] {
        screen.wait_for("has not polled its swarm for");
        screen.wait_for(" NOT POLLED ");
    }
    go_on.send(()).expect("it waits");
    window.wait_for(" LIVE ");
    window.wait_for("external /ip4/192.0.2.7/tcp/4001");
}

#[tokio::test(flavor = "multi_thread")]
async fn window_waits_for_a_program_that_has_not_started() {
    let folder = tempfile::tempdir().expect("a folder");
    let window = attach(&folder, "socket");
    window.wait_for("start the program");
    let serve = |tap: Tap<MemoryStore>| tap.peer_id(PeerId::random()).serve(folder.path().join("socket")).expect("one");
    let _program = Program::tapped(&[], serve).await;
    window.wait_for(" LIVE ");
}
