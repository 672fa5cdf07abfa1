//! End-to-end tests of `kadscope-tap`, using programs that embed it the way its users do.

#[cfg(unix)]
mod busy;
#[cfg(unix)]
mod mistakes;
mod rules;
#[cfg(unix)]
mod scenarios;
mod slow;
pub(crate) mod support;
#[cfg(unix)]
mod viewer;

#[cfg(unix)]
use std::fs;
use std::{
    path::{Path, PathBuf},
    process::Command,
    str,
};

use kadscope_engine::{
    dht::{Direction, NodeEvent, Phase, Reply, Rpc, RpcKind, Timestamp},
    recording::line::{DecodedLine, decode_line},
    state::State,
};
use libp2p::{PeerId, kad::RecordKey};
use support::{Program, greeting_key, parse_event, read_recording};
#[cfg(unix)]
use viewer::attach;

use crate::common::{process::RunToEnd as _, temp_dir, tools::has_tool};

/// The tap reads messages that are not part of libp2p's public API. This fails if an upgrade changes their meaning.
#[tokio::test(flavor = "multi_thread")]
async fn every_message_of_this_libp2p_is_read() {
    let dir = temp_dir();
    let requester_file = dir.path().join("requester");
    let responder_file = dir.path().join("responder");
    let responder = Program::tapped(&[], |tap| tap.record(&responder_file).expect("failed to record")).await;
    let requester = Program::tapped(&[], |tap| tap.record(&requester_file).expect("failed to record")).await;

    // Adding a peer schedules a bootstrap, which could still be running at the end. An explicit one replaces it.
    let responder_id = responder.peer_id;
    let responder_address = responder.address.clone();
    requester
        .query(move |kad| {
            kad.add_address(&responder_id, responder_address);
            kad.bootstrap().expect("the routing table is empty")
        })
        .await;

    // The put reveals the responder's peer ID to its tap, which starts the recording.
    responder.put_greeting().await;
    responder.provide(greeting_key()).await;

    requester.put_greeting().await;
    requester.query(|kad| kad.get_record(RecordKey::new(b"missing"))).await;
    requester.provide(RecordKey::new(b"other")).await;
    requester.query(|kad| kad.get_providers(greeting_key())).await;
    requester.query(|kad| kad.get_closest_peers(PeerId::random())).await;

    requester.shut_down().await;
    responder.shut_down().await;
    assert_all_message_kinds_recorded(&read_recording(&requester_file), &read_recording(&responder_file));
}

/// Checks the recordings of a node that ran one query of each kind, and of the node that responded to them.
fn assert_all_message_kinds_recorded(requester_events: &[NodeEvent], responder_events: &[NodeEvent]) {
    let outgoing = rpcs(requester_events, Direction::Out);
    for kind in RpcKind::ALL {
        let phases: Vec<_> =
            outgoing.iter().filter(|rpc| rpc.kind == kind && !rpc.late).map(|rpc| &rpc.phase).collect();
        let was_sent = phases.iter().any(|phase| matches!(phase, Phase::Asked { .. }));
        let got_response = phases.iter().any(|phase| matches!(phase, Phase::Answered { .. }));
        assert!(was_sent, "no {kind:?} request was sent: {outgoing:#?}");
        assert_eq!(got_response, kind != RpcKind::AddProvider, "phases of {kind:?}: {phases:#?}");
    }

    let incoming = rpcs(responder_events, Direction::In);
    for (kind, reply) in [
        (RpcKind::PutValue, Reply::Stored),
        (RpcKind::AddProvider, Reply::Stored),
        (RpcKind::GetProviders, Reply::Providers(1)),
        (RpcKind::GetValue, Reply::Closer(0)),
        (RpcKind::FindNode, Reply::Closer(0)),
    ] {
        let was_served = incoming.iter().any(|rpc| rpc.kind == kind && rpc.reply == Some(reply));
        assert!(was_served, "no {kind:?} request got the reply {reply:?}: {incoming:#?}");
    }

    let started = requester_events.iter().filter(|event| matches!(event, NodeEvent::QueryStarted { .. })).count();
    let finished = requester_events.iter().filter(|event| matches!(event, NodeEvent::QueryFinished { .. })).count();
    assert_eq!(started, finished, "every query should finish: {requester_events:#?}");

    let first_event = requester_events.first();
    assert!(matches!(first_event, Some(NodeEvent::Session(_))), "the recording starts with {first_event:#?}");
}

fn rpcs(events: &[NodeEvent], direction: Direction) -> Vec<&Rpc> {
    events
        .iter()
        .filter_map(|event| match event {
            NodeEvent::Rpc(rpc) if rpc.direction == direction => Some(rpc),
            _ => None,
        })
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn program_receives_the_same_events_with_and_without_tap() {
    /// Runs several queries, and returns the events of each.
    async fn run_queries(program: Program, peer: Program) -> [Vec<String>; 5] {
        [
            program.put_greeting().await,
            peer.query(|kad| kad.get_record(greeting_key())).await,
            program.query(|kad| kad.get_record(RecordKey::new(b"missing"))).await,
            program.query(|kad| kad.get_providers(greeting_key())).await,
            program.query(|kad| kad.get_closest_peers(b"greeting".to_vec())).await,
        ]
    }

    let peer = Program::plain(&[]).await;
    let program = Program::plain(&[&peer]).await;
    let without_tap = run_queries(program, peer).await;

    let dir = temp_dir();
    let peer = Program::plain(&[]).await;
    let program = Program::tapped(&[&peer], |tap| tap.record(dir.path().join("file")).expect("failed to record")).await;
    let with_tap = run_queries(program, peer).await;

    assert_eq!(without_tap, with_tap);
    assert!(without_tap.iter().all(|events| !events.is_empty()), "a query produced no events: {without_tap:?}");
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn viewer_shows_lookup_live_from_socket_and_from_file() {
    use libp2p::kad::{Quorum, Record};

    let dir = temp_dir();
    let socket = dir.path().join("socket");
    let file = dir.path().join("file");
    let first_peer = Program::tapped(&[], |tap| tap).await;
    let second_peer = Program::tapped(&[], |tap| tap).await;
    let peers = [&first_peer, &second_peer];
    let serving_program = Program::tapped(&peers, |tap| tap.serve(&socket).expect("failed to serve")).await;

    let isolated_socket = dir.path().join("lonely");
    let _isolated_program = Program::serving(&[], &isolated_socket).await;
    attach(&isolated_socket).wait_for("No peers known yet");

    // Neither tap was given its peer ID. A put or a bootstrap reveals it, and the output starts then at the latest.
    let recording_program = Program::tapped(&peers, |tap| tap.record(&file).expect("failed to record")).await;
    recording_program.put_greeting().await;
    serving_program.query(|kad| kad.bootstrap().expect("the routing table is empty")).await;

    let mut socket_viewer = attach(&socket);
    let file_viewer = attach(&file);
    socket_viewer.wait_for(" LIVE ");
    file_viewer.wait_for(" LIVE ");

    for program in [&serving_program, &recording_program] {
        let record = Record::new(b"answer".to_vec(), b"42".to_vec());
        program.query(|kad| kad.put_record(record, Quorum::One).expect("the store rejected the record")).await;
    }
    for viewer in [&socket_viewer, &file_viewer] {
        viewer.wait_for("put answer: acknowledged by ");
        viewer.wait_for_screen("two arrows with a value", |screen| {
            screen.lines().filter(|line| line.contains("PUT_VALUE") && line.contains(['▶', '◀'])).count() >= 2
        });
        // The quorum is one, so the second acknowledgment may arrive too late to be shown.
        viewer.wait_for("acknowledged it");
    }

    socket_viewer.type_line("get answer");
    socket_viewer.wait_for("takes no commands from this viewer");

    drop(serving_program);
    socket_viewer.wait_for("NO CONNECTION");
}

fn docs_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("docs")
}

/// Applies a program's output to a new state, as a viewer would.
fn replay(output: &[u8]) -> State {
    let text = str::from_utf8(output).expect("the output is not UTF-8");
    let mut lines = text.lines();
    let mut state = match lines.next().map(parse_event) {
        Some(NodeEvent::Session(session)) => State::new(session),
        other => panic!("the output should start with a session, but starts with {other:?}"),
    };
    for line in lines {
        let Ok(DecodedLine::Event(_, event)) = decode_line(line.as_bytes()) else { panic!("cannot read {line}") };
        state.apply(&event, Timestamp::default());
    }
    state
}

/// Runs the manual's example of writing events from another language.
#[test]
fn python_program_in_manual_shows_a_lookup() {
    if !has_tool("python3") {
        return;
    }
    let output =
        Command::new("python3").arg(docs_dir().join("lookup.py")).run_to_end().expect("failed to start the program");

    let state = replay(&output.stdout);
    let query = state.queries.iter().next().expect("no query was reported");
    let verdict = query.verdict.as_ref().expect("the query did not finish");
    assert!(verdict.text.contains("hello"), "{}", verdict.text);
    assert_eq!(query.lookup().expect("the query has no lookup").peers.len(), 9);
}

/// Feeds the js-libp2p adapter from the manual with events like those that the JavaScript DHT yields.
#[test]
fn javascript_glue_in_manual_shows_a_lookup() {
    let local = PeerId::random();
    let near = PeerId::random();
    let far = PeerId::random();
    let script = format!(
        "const {{ begin, seen }} = await import({:?})
        const bytes = text => new TextEncoder().encode(text)
        async function * get () {{
            const messageName = 'GET_VALUE'
            yield {{ name: 'SEND_QUERY', messageName, to: '{far}' }}
            yield {{ name: 'PEER_RESPONSE', messageName, from: '{far}', closer: [{{ id: '{near}' }}], record: {{ value: bytes('other') }} }}
            for (const from of ['{second}', '{failing}']) yield {{ name: 'SEND_QUERY', messageName, to: from }}
            yield {{ name: 'PEER_RESPONSE', messageName, from: '{second}', closer: [], record: {{ value: bytes('other') }} }}
            yield {{ name: 'QUERY_ERROR', from: '{failing}', error: {{}} }}
            yield {{ name: 'SEND_QUERY', messageName, to: '{near}' }}
            yield {{ name: 'PEER_RESPONSE', messageName, from: '{near}', closer: [] }}
            yield {{ name: 'VALUE', from: '{near}', value: bytes('hello') }}
            throw new Error('the program has left the loop')
        }}
        begin({{ peerId: '{local}' }})
        for await (const event of seen('get', bytes('greeting'), get())) if (event.name === 'VALUE') break",
        docs_dir().join("kadscope.mjs").display().to_string(),
        second = PeerId::random(),
        failing = PeerId::random(),
    );
    if !has_tool("node") {
        return;
    }
    let output = Command::new("node")
        .args(["--input-type=module", "--eval", &script])
        .run_to_end()
        .expect("failed to start the program");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let state = replay(&output.stdout);
    let query = state.queries.iter().next().expect("no query was reported");
    let verdict = query.verdict.as_ref().expect("the query did not finish");
    assert!(verdict.text.starts_with("hello"), "{}", verdict.text);
    assert_eq!(query.requests, 4);
    assert_eq!(query.responses, 3);
    assert_eq!(query.lookup_peers().filter(|peer| peer.failure.is_some()).count(), 1);
    assert_eq!(query.lookup().expect("the query has no lookup").peers.len(), 4);
}

#[cfg(unix)]
#[test]
fn program_in_another_language_gets_no_rust_advice() {
    let dir = temp_dir();
    let file = dir.path().join("lines");
    let session = r#"{"t":0,"event":"session","version":1,"protocol":"/test","k":20,"alpha":3,"mode":"client""#;
    let lines = format!("{session},\"peer\":\"{}\",\"program\":\"go-libp2p\"}}\n", PeerId::random());
    fs::write(&file, lines).expect("failed to write the recording");

    let viewer = attach(&file);
    viewer.wait_for("LIVE   client ");
    viewer.wait_for("does not report its routing");
    let screen = viewer.contents();
    assert!(!screen.contains("set_mode"), "{screen}");
}

#[cfg(unix)]
#[test]
fn program_that_reports_only_requests_shows_its_result_but_no_connection_count() {
    let dir = temp_dir();
    let file = dir.path().join("lines");
    let local = PeerId::random();
    let peer = PeerId::random();
    let key = r#""key":{"hex":"00"}"#;
    let rpc = format!(r#""event":"rpc","direction":"out","kind":"FIND_NODE","peer":"{peer}","query":1,{key}"#);
    let lines = format!(
        r#"{{"t":0,"event":"session","version":1,"peer":"{local}","protocol":"/test","k":20,"alpha":3,"mode":"client","program":"go-libp2p"}}
        {{"t":1,"event":"query_started","query":1,"kind":"closest","cause":"command","n":1,{key},"known":["{peer}"]}}
        {{"t":1,{rpc},"phase":"asked"}}
        {{"t":2,{rpc},"phase":"answered"}}
        {{"t":2,"event":"query_finished","query":1,"asked":1,"answered":1,"failed":0}}
"#
    );
    fs::write(&file, lines).expect("failed to write the recording");

    let viewer = attach(&file);
    viewer.wait_for("1 found, 1 of 1 queried peers responded");
    viewer.wait_for("Peers · 1");
    let screen = viewer.contents();
    assert!(!screen.contains("0 connected"), "{screen}");
}
