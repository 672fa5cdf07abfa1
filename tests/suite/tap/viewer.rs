//! Helpers for the tests that attach a viewer to a tap. These need Unix sockets and a pseudo-terminal.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    os::unix::net::UnixStream,
    path::Path,
};

use futures::StreamExt as _;
use kadscope_engine::dht::NodeEvent;
use kadscope_tap::Tap;
use libp2p::{
    Multiaddr, PeerId, Swarm, identify,
    kad::{self, store::MemoryStore},
    swarm::NetworkBehaviour,
};
use tokio::task::JoinHandle;

use super::support::{Program, kad_server, listening_swarm_with_key, parse_event};
use crate::common::{
    process::kadscope,
    terminal::{Terminal, pty_size},
    test_timeout,
    wait::{Deadline, wait_until},
};

/// F2, Down and Enter, which open the details of a peer.
pub(super) const OPEN_PEER_DETAILS: &str = "\x1bOQ\x1b[B\r";
/// F4, Down and Enter, which open the details of a query.
pub(super) const OPEN_QUERY_DETAILS: &str = "\x1bOS\x1b[B\r";

/// Runs `kadscope attach PATH` in a pseudo-terminal.
pub(super) fn attach(path: &Path) -> Terminal {
    // A tap writes its recording on another thread, and kadscope refuses an empty file.
    let is_empty_file = || fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0);
    wait_until(|| !is_empty_file(), || format!("nothing was recorded to {}", path.display()));

    Terminal::spawn(kadscope().arg("attach").arg(path), pty_size(40, 120))
}

/// A raw connection to a tap's socket, which receives the same events as a viewer.
pub(super) struct SocketClient {
    reader: BufReader<UnixStream>,
}

impl SocketClient {
    pub(super) fn connect(socket: &Path) -> Self {
        let stream = UnixStream::connect(socket).expect("failed to connect to the tap");
        stream.set_read_timeout(Some(test_timeout())).expect("failed to set the read timeout");
        Self { reader: BufReader::new(stream) }
    }

    /// Reads events up to and including the first one that matches `predicate`.
    pub(super) fn read_until(&mut self, predicate: impl Fn(&NodeEvent) -> bool) -> Vec<NodeEvent> {
        let mut events = Vec::new();
        let deadline = Deadline::start();
        loop {
            deadline.check(|| format!("{events:#?}"));
            let mut line = String::new();
            let length = self.reader.read_line(&mut line).unwrap_or_else(|error| panic!("{error} after {events:#?}"));
            assert!(length > 0, "the program closed the connection after {events:#?}");

            let event = parse_event(&line);
            let is_match = predicate(&event);
            events.push(event);
            if is_match {
                return events;
            }
        }
    }

    /// Reads the initial snapshot, except for the running queries at its end.
    pub(super) fn read_snapshot(&mut self) -> Vec<NodeEvent> {
        self.read_until(|event| matches!(event, NodeEvent::Requests(_)))
    }
}

impl Program {
    /// Starts a program whose tap serves `socket`. The tap is given an arbitrary peer ID, so that it reports at once.
    pub(super) async fn serving(peers: &[&Self], socket: &Path) -> Self {
        Self::tapped(peers, |tap| tap.peer_id(PeerId::random()).serve(socket).expect("failed to serve")).await
    }

    /// Like [`serving`](Self::serving), but the tap records to a file.
    pub(super) async fn recording(peers: &[&Self], file: &Path) -> Self {
        Self::tapped(peers, |tap| tap.peer_id(PeerId::random()).record(file).expect("failed to record")).await
    }

    pub(super) fn dial_address(&self) -> Multiaddr {
        self.address.clone().with_p2p(self.peer_id).expect("the address already has a peer ID")
    }
}

/// Polls a swarm on a background task and discards its events.
pub(super) fn spawn_swarm<B: NetworkBehaviour>(mut swarm: Swarm<B>) -> JoinHandle<()>
where
    Swarm<B>: Send,
{
    tokio::spawn(async move {
        loop {
            swarm.select_next_some().await;
        }
    })
}

/// A tap combined with identify, which tells kad whether a peer is a server before kad has sent it any request.
#[derive(NetworkBehaviour)]
pub(super) struct TapWithIdentify {
    pub(super) kad: Tap<MemoryStore>,
    identify: identify::Behaviour,
}

/// Builds a listening server with identify. Its tap serves `socket`, if there is one.
pub(super) async fn swarm_with_identify(
    config: kad::Config,
    socket: Option<&Path>,
) -> (Swarm<TapWithIdentify>, Multiaddr) {
    listening_swarm_with_key(|public_key| {
        let peer_id = public_key.to_peer_id();
        let mut tap = Tap::new(kad_server(peer_id, config)).peer_id(peer_id);
        if let Some(socket) = socket {
            tap = tap.serve(socket).expect("failed to serve");
        }
        let identify = identify::Behaviour::new(identify::Config::new("test/1".to_owned(), public_key));
        TapWithIdentify { kad: tap, identify }
    })
    .await
}
