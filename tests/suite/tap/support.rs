//! Helpers for running small libp2p programs and reading what their taps report.

use std::{fs, mem, path::Path};

use futures::StreamExt as _;
use kadscope_engine::{
    dht::NodeEvent,
    event::Event,
    recording::line::{self, DecodedLine},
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
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::timeout,
};

use crate::common::{swarm::wait_for_listen_address, test_timeout};

pub(super) type Kad = kad::Behaviour<MemoryStore>;

/// A Kademlia server that runs on a background task and starts queries on request.
pub(super) struct Program {
    pub(super) peer_id: PeerId,
    /// The listen address, without the peer ID.
    pub(super) address: Multiaddr,
    commands: mpsc::Sender<QueryCommand>,
    task: JoinHandle<()>,
}

/// Tells a [`Program`] to start a query, and to send back a description of each event that the query produces.
struct QueryCommand {
    start: Box<dyn FnOnce(&mut Kad) -> kad::QueryId + Send>,
    reply: oneshot::Sender<Vec<String>>,
}

impl Program {
    /// Starts a program without a tap that has `peers` in its routing table.
    pub(super) async fn plain(peers: &[&Self]) -> Self {
        Self::start(peers, default_config(), |kad, _| kad, |kad| kad).await
    }

    /// Starts a program with a tap that has `peers` in its routing table.
    pub(super) async fn tapped(peers: &[&Self], configure: impl FnOnce(Tap<MemoryStore>) -> Tap<MemoryStore>) -> Self {
        Self::start(peers, default_config(), |kad, _| configure(Tap::new(kad)), |tap| tap).await
    }

    /// Like [`Self::tapped`], but with a custom configuration of kad. The tap is given the program's peer ID.
    pub(super) async fn tapped_with_config(
        peers: &[&Self],
        config: kad::Config,
        configure: impl FnOnce(Tap<MemoryStore>) -> Tap<MemoryStore>,
    ) -> Self {
        Self::start(peers, config, |kad, peer_id| configure(Tap::new(kad).peer_id(peer_id)), |tap| tap).await
    }

    /// Starts a program whose behaviour is built by `wrap`. `kad_mut` gets the Kademlia behaviour back out of it.
    async fn start<B: NetworkBehaviour<ToSwarm = kad::Event>>(
        peers: &[&Self],
        config: kad::Config,
        wrap: impl FnOnce(Kad, PeerId) -> B,
        kad_mut: fn(&mut B) -> &mut Kad,
    ) -> Self
    where
        Swarm<B>: Send,
    {
        let (mut swarm, mut address) = listening_swarm(|peer_id| wrap(kad_server(peer_id, config), peer_id)).await;
        let peer_id = *swarm.local_peer_id();
        address.pop();
        for peer in peers {
            kad_mut(swarm.behaviour_mut()).add_address(&peer.peer_id, peer.address.clone());
        }

        let (commands, receiver) = mpsc::channel(1);
        let task = tokio::spawn(run_event_loop(swarm, receiver, kad_mut));
        Self { peer_id, address, commands, task }
    }

    /// Runs a query to completion, and returns a description of each of its events.
    pub(super) async fn query(&self, start: impl FnOnce(&mut Kad) -> kad::QueryId + Send + 'static) -> Vec<String> {
        let (reply, receiver) = oneshot::channel();
        self.commands.send(QueryCommand { start: Box::new(start), reply }).await.expect("the program has exited");
        timeout(test_timeout(), receiver).await.expect("the query timed out").expect("the program has exited")
    }

    /// Puts the [`greeting_record`] with a quorum of one.
    pub(super) async fn put_greeting(&self) -> Vec<String> {
        self.query(|kad| kad.put_record(greeting_record(), Quorum::One).expect("the store rejected the record")).await
    }

    /// Announces the program as a provider of `key`.
    pub(super) async fn provide(&self, key: RecordKey) {
        self.query(|kad| kad.start_providing(key).expect("the store rejected the provider record")).await;
    }

    /// Stops the program. Its recording is complete when this returns.
    pub(super) async fn shut_down(self) {
        drop(self.commands);
        timeout(test_timeout(), self.task)
            .await
            .expect("the program did not exit in time")
            .expect("the program panicked");
    }
}

async fn run_event_loop<B: NetworkBehaviour<ToSwarm = kad::Event>>(
    mut swarm: Swarm<B>,
    mut commands: mpsc::Receiver<QueryCommand>,
    kad_mut: fn(&mut B) -> &mut Kad,
) where
    Swarm<B>: Send,
{
    let mut current_query = None;
    let mut current_reply = None;
    let mut descriptions = Vec::new();

    loop {
        tokio::select! {
            command = commands.recv() => {
                let Some(QueryCommand { start, reply }) = command else { return };
                current_query = Some(start(kad_mut(swarm.behaviour_mut())));
                current_reply = Some(reply);
            }
            event = swarm.select_next_some() => {
                if let SwarmEvent::Behaviour(kad::Event::OutboundQueryProgressed { id, result, step, stats }) = event
                    && current_query == Some(id)
                {
                    descriptions.push(format!("{} {}: {}", step.count, stats.num_requests(), variant_names(&result)));
                    if step.last && let Some(reply) = current_reply.take() {
                        current_query = None;
                        let _ = reply.send(mem::take(&mut descriptions));
                    }
                }
            }
        }
    }
}

/// Returns the start of a result's debug output, which names its variants but contains no peer IDs or times.
fn variant_names(result: &QueryResult) -> String {
    let debug_output = format!("{result:?}");
    debug_output.split(['{', '[']).next().unwrap_or_default().to_owned()
}

pub(super) fn default_config() -> kad::Config {
    kad::Config::new(kad::PROTOCOL_NAME)
}

pub(super) fn kad_server(peer_id: PeerId, config: kad::Config) -> Kad {
    let mut kad = kad::Behaviour::with_config(peer_id, MemoryStore::new(peer_id), config);
    kad.set_mode(Some(kad::Mode::Server));
    kad
}

pub(super) fn greeting_key() -> RecordKey {
    RecordKey::new(b"greeting")
}

pub(super) fn greeting_record() -> Record {
    Record::new(greeting_key(), b"hello".to_vec())
}

/// Builds a swarm that listens on a loopback port. Returns it together with its address, which ends in its peer ID.
pub(crate) async fn listening_swarm<B: NetworkBehaviour>(behaviour: impl FnOnce(PeerId) -> B) -> (Swarm<B>, Multiaddr) {
    listening_swarm_with_key(|public_key| behaviour(public_key.to_peer_id())).await
}

/// Like [`listening_swarm`], for behaviours that need the node's public key.
pub(super) async fn listening_swarm_with_key<B: NetworkBehaviour>(
    behaviour: impl FnOnce(PublicKey) -> B,
) -> (Swarm<B>, Multiaddr) {
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("failed to build the transport")
        .with_behaviour(|keypair| behaviour(keypair.public()))
        .expect("failed to build the behaviour")
        .with_swarm_config(|config| config.with_idle_connection_timeout(test_timeout()))
        .build();

    swarm.listen_on(multiaddr("/ip4/127.0.0.1/tcp/0")).expect("failed to listen");
    let address = wait_for_listen_address(&mut swarm).await;
    let address = address.with_p2p(*swarm.local_peer_id()).expect("the address already has a peer ID");
    (swarm, address)
}

pub(super) fn multiaddr(text: &str) -> Multiaddr {
    text.parse().expect("invalid multiaddr")
}

/// Parses one line of a tap's output, and panics if it is not a node event.
pub(super) fn parse_event(text: &str) -> NodeEvent {
    match line::decode_line(text.as_bytes()) {
        Ok(DecodedLine::Event(_, Event::Node(event))) => event,
        other => panic!("expected a node event, but {text} was read as {other:?}"),
    }
}

pub(super) fn read_recording(path: &Path) -> Vec<NodeEvent> {
    let text = fs::read_to_string(path).expect("failed to read the recording");
    text.lines().map(parse_event).collect()
}
