//! A program with kad and the tap of `kadscope-tap`, built as its users build theirs.

#[cfg(unix)]
mod authors;
#[cfg(unix)]
mod mistakes;
mod slow;

use std::{
    io::{self, Write as _},
    path::Path,
    process::Command,
};

use futures::StreamExt as _;
use kadscope_engine::{
    dht::{Direction, Event, NodeEvent, Phase, Reply, RpcKind, Timestamp},
    recording::line::{self, Read},
    state::State,
};
use kadscope_tap::Tap;
use libp2p::{
    Multiaddr, PeerId, Swarm, SwarmBuilder,
    identity::PublicKey,
    kad::{self, QueryResult, Quorum, Record, RecordKey, store::MemoryStore},
    noise,
    swarm::{NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};
#[cfg(unix)]
use portable_pty::CommandBuilder;
#[cfg(unix)]
use tempfile::TempDir;
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::timeout,
};

use crate::common::TIME_LIMIT;
#[cfg(unix)]
use crate::common::terminal::Terminal;

type Kad = kad::Behaviour<MemoryStore>;
type Query = Box<dyn FnOnce(&mut Kad) -> kad::QueryId + Send>;

/// A running program. It answers each query with the events that it receives until its end.
struct Program {
    queries: mpsc::Sender<(Query, oneshot::Sender<Vec<String>>)>,
    address: Multiaddr,
    task: JoinHandle<()>,
}

impl Program {
    /// Starts a program with this behaviour around kad, which knows these peers.
    async fn start<B: NetworkBehaviour<ToSwarm = kad::Event>>(
        peers: &[&Self],
        wrap: impl FnOnce(Kad) -> B,
        kad_of: fn(&mut B) -> &mut Kad,
    ) -> Self
    where
        Swarm<B>: Send,
    {
        let (mut swarm, address) = listening(|me| {
            let mut kad = kad::Behaviour::new(me, MemoryStore::new(me));
            kad.set_mode(Some(kad::Mode::Server));
            wrap(kad)
        })
        .await;
        for peer in peers {
            let (at, id) = peer.place();
            kad_of(swarm.behaviour_mut()).add_address(&id, at);
        }
        let (queries, inbox) = mpsc::channel(1);
        let task = tokio::spawn(run(swarm, inbox, kad_of));
        Self { queries, address, task }
    }

    /// Starts a program with the tap.
    async fn tapped(peers: &[&Self], with: impl FnOnce(Tap<MemoryStore>) -> Tap<MemoryStore>) -> Self {
        Self::start(peers, |kad| with(Tap::new(kad)), |tap| tap).await
    }

    fn place(&self) -> (Multiaddr, PeerId) {
        let mut address = self.address.clone();
        let Some(libp2p::multiaddr::Protocol::P2p(peer)) = address.pop() else { panic!("it ends with a peer ID") };
        (address, peer)
    }

    /// Runs a query, and returns its events.
    async fn query(&self, query: impl FnOnce(&mut Kad) -> kad::QueryId + Send + 'static) -> Vec<String> {
        let (events, end) = oneshot::channel();
        self.queries.send((Box::new(query), events)).await.map_err(|_| "gone").expect("it runs");
        timeout(TIME_LIMIT, end).await.expect("it ends in time").expect("it runs")
    }

    /// Ends the program. Its recording is complete then.
    async fn end(self) {
        drop(self.queries);
        timeout(TIME_LIMIT, self.task).await.expect("it ends in time").expect("it does not panic");
    }

    async fn put(&self) -> Vec<String> {
        self.query(|kad| {
            kad.put_record(Record::new(b"greeting".to_vec(), b"hello".to_vec()), Quorum::One).expect("it fits")
        })
        .await
    }
}

/// Returns a swarm that listens, with its address.
async fn listening<B: NetworkBehaviour>(behaviour: impl FnOnce(PeerId) -> B) -> (Swarm<B>, Multiaddr) {
    identified(|key| behaviour(key.to_peer_id())).await
}

/// Does the same for behaviors that need this node's public key.
async fn identified<B: NetworkBehaviour>(behaviour: impl FnOnce(PublicKey) -> B) -> (Swarm<B>, Multiaddr) {
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("a transport")
        .with_behaviour(|key| behaviour(key.public()))
        .expect("a behaviour")
        .with_swarm_config(|config| config.with_idle_connection_timeout(TIME_LIMIT))
        .build();
    swarm.listen_on("/ip4/127.0.0.1/tcp/0".parse().expect("an address")).expect("a port");
    loop {
        if let SwarmEvent::NewListenAddr { address, .. } = swarm.select_next_some().await {
            let address = address.with_p2p(*swarm.local_peer_id()).expect("it names no peer");
            return (swarm, address);
        }
    }
}

async fn run<B: NetworkBehaviour<ToSwarm = kad::Event>>(
    mut swarm: Swarm<B>,
    mut inbox: mpsc::Receiver<(Query, oneshot::Sender<Vec<String>>)>,
    kad_of: fn(&mut B) -> &mut Kad,
) where
    Swarm<B>: Send,
{
    let mut running: Option<(kad::QueryId, oneshot::Sender<Vec<String>>)> = None;
    let mut seen = Vec::new();
    loop {
        tokio::select! {
            query = inbox.recv() => match query {
                Some((query, events)) => running = Some((query(kad_of(swarm.behaviour_mut())), events)),
                None => return,
            },
            event = swarm.select_next_some() => {
                if let SwarmEvent::Behaviour(kad::Event::OutboundQueryProgressed { id, result, step, stats }) = event
                    && running.as_ref().is_some_and(|(awaited, _)| *awaited == id)
                {
                    seen.push(format!("{} {}: {}", step.count, stats.num_requests(), name(&result)));
                    if step.last && let Some((_, events)) = running.take() {
                        let _ = events.send(std::mem::take(&mut seen));
                    }
                }
            }
        }
    }
}

/// Returns the variants of a result, without its peers and times.
fn name(result: &QueryResult) -> String {
    let text = format!("{result:?}");
    text.split(['{', '[']).next().unwrap_or_default().to_owned()
}

/// Returns the events in a recording.
fn recorded(file: &Path) -> Vec<NodeEvent> {
    let text = std::fs::read_to_string(file).expect("a recording");
    let read = |line: &str| match line::read(line.as_bytes()) {
        Ok(Read::Event(_, Event::Node(event))) => event,
        other => panic!("{line}: {other:?}"),
    };
    text.lines().map(read).collect()
}

/// Starts a program that records to a file, and runs a query of each kind. Returns the events of both sides.
async fn all_queries() -> [Vec<NodeEvent>; 2] {
    let folder = tempfile::tempdir().expect("a folder");
    let [asking, asked] = ["asking", "asked"].map(|name| folder.path().join(name));
    let other = Program::tapped(&[], |tap| tap.record(&asked).expect("a file")).await;
    let program = Program::tapped(&[&other], |tap| tap.record(&asking).expect("a file")).await;
    other.put().await; // it knows its peer ID now, so its recording begins
    other.query(|kad| kad.start_providing(RecordKey::new(b"greeting")).expect("there is room")).await;
    program.put().await;
    program.query(|kad| kad.get_record(RecordKey::new(b"missing"))).await;
    program.query(|kad| kad.start_providing(RecordKey::new(b"other")).expect("there is room")).await;
    program.query(|kad| kad.get_providers(RecordKey::new(b"greeting"))).await;
    program.query(|kad| kad.get_closest_peers(PeerId::random())).await;
    program.end().await;
    other.end().await;
    [recorded(&asking), recorded(&asked)]
}

/// The tap reads messages whose types are no stated interface of libp2p. This fails if an upgrade changes what they mean.
#[tokio::test(flavor = "multi_thread")]
async fn every_message_of_this_libp2p_is_read() {
    let [asking, asked] = all_queries().await;
    assert_complete(&asking, &asked);
}

/// Checks the events of two nodes, of which one ran a query of each kind.
fn assert_complete(asking: &[NodeEvent], asked: &[NodeEvent]) {
    let rpcs = |events: &[NodeEvent]| -> Vec<_> {
        let rpc = |event: &NodeEvent| if let NodeEvent::Rpc(rpc) = event { Some(rpc.clone()) } else { None };
        events.iter().filter_map(rpc).collect()
    };
    let (out, incoming) = (rpcs(asking), rpcs(asked));
    for kind in RpcKind::ALL {
        let of_kind = || out.iter().filter(|rpc| rpc.kind == kind && rpc.direction == Direction::Out && !rpc.late);
        assert!(of_kind().any(|rpc| matches!(rpc.phase, Phase::Asked { .. })), "{kind:?} was sent: {out:#?}");
        let is_answered = of_kind().any(|rpc| matches!(rpc.phase, Phase::Answered { .. }));
        assert_eq!(is_answered, kind != RpcKind::AddProvider, "{kind:?} has a response");
    }
    for (kind, reply) in [
        (RpcKind::PutValue, Reply::Stored),
        (RpcKind::AddProvider, Reply::Stored),
        (RpcKind::GetProviders, Reply::Providers(1)),
        (RpcKind::GetValue, Reply::Closer(0)),
        (RpcKind::FindNode, Reply::Closer(0)),
    ] {
        let is_it = |rpc: &kadscope_engine::dht::Rpc| {
            (rpc.direction, rpc.kind, rpc.reply) == (Direction::In, kind, Some(reply))
        };
        assert!(incoming.iter().any(is_it), "{kind:?} was answered with {reply:?}: {incoming:#?}");
    }
    let started = asking.iter().filter(|event| matches!(event, NodeEvent::QueryStarted { .. })).count();
    let finished = asking.iter().filter(|event| matches!(event, NodeEvent::QueryFinished { .. })).count();
    assert_eq!(started, finished, "{asking:#?}");
    assert!(matches!(asking.first(), Some(NodeEvent::Session(_))), "{asking:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn program_receives_the_same_events_with_and_without_tap() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut received = Vec::new();
    for is_tapped in [false, true] {
        let other = Program::start(&[], |kad| kad, |kad| kad).await;
        let program = if is_tapped {
            Program::tapped(&[&other], |tap| tap.record(folder.path().join("file")).expect("a file")).await
        } else {
            Program::start(&[&other], |kad| kad, |kad| kad).await
        };
        received.push([
            program.put().await,
            other.query(|kad| kad.get_record(RecordKey::new(b"greeting"))).await,
            program.query(|kad| kad.get_record(RecordKey::new(b"missing"))).await,
            program.query(|kad| kad.get_providers(RecordKey::new(b"greeting"))).await,
            program.query(|kad| kad.get_closest_peers(b"greeting".to_vec())).await,
        ]);
    }
    assert_eq!(received[0], received[1]);
    assert!(received[0].iter().all(|events| !events.is_empty()), "{received:?}");
}

#[cfg(unix)]
fn attach(folder: &TempDir, name: &str) -> Terminal {
    let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_kadscope"));
    command.arg("attach");
    command.arg(folder.path().join(name));
    for (name, value) in [("TERM", "xterm-256color"), ("KADSCOPE_HISTORY", ""), ("KADSCOPE_CONFIG", "")] {
        command.env(name, value);
    }
    Terminal::start(command, 120, 40)
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn lookup_of_own_program_is_seen_live() {
    let folder = tempfile::tempdir().expect("a folder");
    let (socket, file) = (folder.path().join("socket"), folder.path().join("file"));
    let others = [Program::tapped(&[], |tap| tap).await, Program::tapped(&[], |tap| tap).await];
    let peers = [&others[0], &others[1]];
    let program = Program::tapped(&peers, |tap| tap.serve(&socket).expect("a socket")).await;
    let lonely = folder.path().join("lonely");
    let _lonely = Program::tapped(&[], |tap| tap.peer_id(PeerId::random()).serve(&lonely).expect("a socket")).await;
    attach(&folder, "lonely").wait_for("No peers known yet");
    let recorded = Program::tapped(&peers, |tap| tap.record(&file).expect("a file")).await;
    recorded.put().await; // its first line is written now at the latest
    program.query(|kad| kad.bootstrap().expect("it knows peers")).await; // kad shows its peer ID in it
    let (mut window, reader) = (attach(&folder, "socket"), attach(&folder, "file"));
    for screen in [&window, &reader] {
        screen.wait_for(" LIVE ");
    }
    for program in [&program, &recorded] {
        let record = Record::new(b"answer".to_vec(), b"42".to_vec());
        program.query(|kad| kad.put_record(record, Quorum::One).expect("it fits")).await;
    }
    for screen in [&window, &reader] {
        screen.wait_for("put answer: acknowledged by ");
        screen.wait_for("2 asked, 2 answered");
        screen.wait_for("■ has it"); // the program's quorum is one, so the second may come too late
    }
    window.line("get answer");
    window.wait_for("takes no commands from here");
    drop(program);
    window.wait_for("NO CONNECTION");
}

/// Runs the program of the manual that writes lines in another language.
#[test]
fn python_program_in_manual_shows_a_lookup() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    let Ok(ran) = Command::new("python3").arg(docs.join("lookup.py")).output() else {
        let _ = writeln!(io::stderr(), "SKIPPED: there is no python3");
        return;
    };
    let state = shown(&ran.stdout);
    let query = state.queries.iter().next().expect("a query");
    let verdict = query.verdict.as_ref().expect("it has ended");
    assert!(verdict.text.contains("hello"), "{}", verdict.text);
    assert_eq!(query.lookup().expect("a lookup").hops.len(), 9);
}

/// Runs the glue for js-libp2p with the events that its DHT returns.
#[test]
fn javascript_glue_in_manual_shows_a_lookup() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    let [me, near, far] = [(); 3].map(|()| PeerId::random());
    let program = format!(
        "const {{ begin, seen }} = await import({:?})
        const bytes = text => new TextEncoder().encode(text)
        async function * get () {{
            const messageName = 'GET_VALUE'
            yield {{ name: 'SEND_QUERY', messageName, to: '{far}' }}
            yield {{ name: 'PEER_RESPONSE', messageName, from: '{far}', closer: [{{ id: '{near}' }}] }}
            yield {{ name: 'SEND_QUERY', messageName, to: '{near}' }}
            yield {{ name: 'PEER_RESPONSE', messageName, from: '{near}', closer: [] }}
            yield {{ name: 'VALUE', from: '{near}', value: bytes('hello') }}
            throw new Error('the program has left the loop')
        }}
        begin({{ peerId: '{me}' }})
        for await (const event of seen('get', bytes('greeting'), get())) if (event.name === 'VALUE') break",
        docs.join("kadscope.mjs").display().to_string()
    );
    let Ok(ran) = Command::new("node").args(["--input-type=module", "--eval", &program]).output() else {
        let _ = writeln!(io::stderr(), "SKIPPED: there is no node");
        return;
    };
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
    let state = shown(&ran.stdout);
    let query = state.queries.iter().next().expect("a query");
    let verdict = query.verdict.as_ref().expect("it has ended");
    assert!(verdict.text.contains("hello"), "{}", verdict.text);
    assert_eq!((query.asked, query.answered, query.lookup().expect("a lookup").hops.len()), (2, 2, 2));
}

#[cfg(unix)]
#[test]
fn program_in_another_language_gets_no_advice_for_rust() {
    let folder = tempfile::tempdir().expect("a folder");
    let session = r#"{"t":0,"event":"session","version":1,"protocol":"/test","k":20,"alpha":3,"mode":"client""#;
    let lines = format!("{session},\"peer\":\"{}\",\"program\":\"go-libp2p\"}}\n", PeerId::random());
    std::fs::write(folder.path().join("lines"), lines).expect("can be written");
    let window = attach(&folder, "lines");
    window.wait_for("client: only sends requests");
    window.wait_for("does not report its routing");
}

#[cfg(unix)]
#[test]
fn program_that_reports_only_requests_has_a_true_result_and_no_number_of_connections() {
    let folder = tempfile::tempdir().expect("a folder");
    let [me, peer] = [(); 2].map(|()| PeerId::random());
    let key = r#""key":{"hex":"00"}"#;
    let rpc = format!(r#""event":"rpc","direction":"out","kind":"FIND_NODE","peer":"{peer}","query":1,{key}"#);
    let lines = format!(
        r#"{{"t":0,"event":"session","version":1,"peer":"{me}","protocol":"/test","k":20,"alpha":3,"mode":"client","program":"go-libp2p"}}
        {{"t":1,"event":"query_started","query":1,"kind":"closest","cause":"command","n":1,{key},"known":["{peer}"]}}
        {{"t":1,{rpc},"phase":"asked"}}
        {{"t":2,{rpc},"phase":"answered"}}
        {{"t":2,"event":"query_finished","query":1,"asked":1,"answered":1,"failed":0}}
"#
    );
    std::fs::write(folder.path().join("lines"), lines).expect("can be written");
    let window = attach(&folder, "lines");
    window.wait_for("1 found, 1 of 1 queried peers responded");
    window.wait_for("Peers 1");
    assert!(!window.contents().contains("0 connected"), "{}", window.contents());
}

/// Returns what a window shows after these lines.
fn shown(lines: &[u8]) -> State {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("lines");
    std::fs::write(&file, lines).expect("can be written");
    let mut state: Option<State> = None;
    for event in recorded(&file) {
        match (&mut state, event) {
            (Some(state), event) => _ = state.apply(&Event::Node(event), Timestamp::default()),
            (None, NodeEvent::Session(session)) => state = Some(State::new(session)),
            (None, other) => panic!("{other:?} comes before the session"),
        }
    }
    state.expect("a session")
}
