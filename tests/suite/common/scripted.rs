//! Scripted peers and clients that exchange arbitrary bytes over real Kademlia streams.

use std::{collections::HashMap, io, time::Duration};

use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, StreamExt as _};
use kadscope_engine::dht::{Multiaddr, PROTOCOL, PeerId};
use libp2p::{
    StreamProtocol, Swarm, SwarmBuilder, Transport as _,
    core::{transport::MemoryTransport, upgrade::Version},
    identify,
    identity::Keypair,
    multiaddr::Protocol,
    noise,
    request_response::{self, Codec, Event, Message, ProtocolSupport},
    swarm::{
        NetworkBehaviour, SwarmEvent,
        behaviour::toggle::Toggle,
        dial_opts::{DialOpts, PeerCondition},
    },
    tcp, yamux,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

use super::{
    static_network::random_identity,
    swarm::{wait_for_connection, wait_for_listen_address},
};

// The message types of the Kademlia protobuf schema.
pub(crate) const PUT_VALUE: u8 = 0;
pub(crate) const GET_VALUE: u8 = 1;
pub(crate) const ADD_PROVIDER: u8 = 2;
pub(crate) const GET_PROVIDERS: u8 = 3;
pub(crate) const FIND_NODE: u8 = 4;
pub(crate) const PING: u8 = 5;

// The field numbers of `Message` in the Kademlia protobuf schema.
pub(crate) const KEY_FIELD: u8 = 2;
pub(crate) const RECORD_FIELD: u8 = 3;
pub(crate) const CLOSER_PEERS_FIELD: u8 = 8;
pub(crate) const PROVIDER_PEERS_FIELD: u8 = 9;

/// The protobuf tag of a message's type: field 1, encoded as a varint.
const MESSAGE_TYPE_TAG: u8 = 0x08;

/// The bit that is set in every byte of a varint except the last.
const VARINT_CONTINUATION_BIT: u8 = 0x80;

/// The request and idle timeout. It is longer than any test, so that scripted peers never time out.
const SCRIPTED_TIMEOUT: Duration = Duration::from_secs(3_600);

/// How long a node may take to notice a new connection.
const NEW_CONNECTION_DELAY: Duration = Duration::from_millis(100);

/// How a scripted peer responds to a request.
#[derive(Debug)]
pub(crate) enum ScriptedResponse {
    /// Sends these bytes and closes the stream.
    Bytes(Vec<u8>),
    /// Sends these bytes and keeps the stream open.
    Unfinished(Vec<u8>),
    /// Sends this byte forever.
    Endless(u8),
    /// Closes the connection.
    Disconnect,
    /// Opens a second connection to the node at this address, and then closes the first.
    ReplaceConnection(Multiaddr),
}

/// A peer whose responses are chosen by the test.
pub(crate) struct ScriptedPeer {
    pub(crate) peer: PeerId,
    pub(crate) address: Multiaddr,
}

impl ScriptedPeer {
    /// Starts a peer that calls `respond` for each request, with the message type and its own peer ID.
    pub(crate) async fn start(respond: impl Fn(u8, PeerId) -> ScriptedResponse + Send + Sync + 'static) -> Self {
        Self::spawn(None, None, respond).await
    }

    /// Starts a peer that counts as public, because it is dialed by a name, which could lead anywhere.
    pub(crate) async fn start_public(respond: impl Fn(u8, PeerId) -> ScriptedResponse + Send + Sync + 'static) -> Self {
        let loopback = "/ip4/127.0.0.1/tcp/0".parse().expect("valid multiaddr");
        let Self { peer, address } = Self::spawn(None, Some(loopback), respond).await;
        Self { peer, address: by_localhost(&address) }
    }

    /// Starts a peer that also reports an agent version through the identify protocol.
    pub(crate) async fn start_with_agent(
        agent: &str,
        respond: impl Fn(u8, PeerId) -> ScriptedResponse + Send + Sync + 'static,
    ) -> Self {
        Self::spawn(Some(agent), None, respond).await
    }

    pub(crate) async fn spawn(
        agent: Option<&str>,
        listen_address: Option<Multiaddr>,
        respond: impl Fn(u8, PeerId) -> ScriptedResponse + Send + Sync + 'static,
    ) -> Self {
        let (keypair, peer_id, memory_address) = random_identity();
        let mut swarm = build_swarm(keypair, agent);
        let listener = swarm.listen_on(listen_address.unwrap_or(memory_address)).expect("the port should be free");
        let address = wait_for_listen_address(&mut swarm).await;

        // The registry of memory ports is global, and would keep this test's runtime and its files open.
        let mut swarm = std::mem::DropGuard::new(swarm, move |mut swarm| {
            swarm.remove_listener(listener);
        });
        tokio::spawn(
            async move { serve_requests(&mut swarm, move |message_type| respond(message_type, peer_id)).await },
        );
        Self { peer: peer_id, address }
    }
}

/// Replaces the IP address in a loopback address with the name `localhost`.
pub(crate) fn by_localhost(address: &Multiaddr) -> Multiaddr {
    address.replace(0, |_| Some(Protocol::Dns4("localhost".into()))).expect("the address has a host")
}

/// A message type, a field of its response, and the peers in that field.
type ReturnedPeers<'a> = (u8, u8, &'a [(PeerId, Vec<Multiaddr>)]);

/// Returns a script for a peer whose responses contain these peers, and nothing else.
pub(crate) fn return_peers(lists: &[ReturnedPeers<'_>]) -> impl Fn(u8, PeerId) -> ScriptedResponse + use<> {
    let mut fields: HashMap<u8, Vec<Vec<u8>>> = HashMap::new();
    for &(message_type, field, peers) in lists {
        for (peer, addresses) in peers {
            let addresses: Vec<_> = addresses.iter().map(Multiaddr::to_vec).collect();
            let entry = encode_field(field, encode_peer(&peer.to_bytes(), &addresses));
            fields.entry(message_type).or_default().push(entry);
        }
    }
    move |requested, _| {
        ScriptedResponse::Bytes(encode_message(requested, fields.get(&requested).map_or(&[], Vec::as_slice)))
    }
}

async fn serve_requests(swarm: &mut Swarm<Behaviour>, respond: impl Fn(u8) -> ScriptedResponse) {
    // Dropping a response channel would close its stream.
    let mut open_channels = Vec::new();

    loop {
        let SwarmEvent::Behaviour(BehaviourEvent::Dht(event)) = swarm.select_next_some().await else { continue };
        let Event::Message { peer: requester, connection_id, message } = event else { continue };
        let Message::Request { request, channel, .. } = message else { continue };

        match respond(message_type(&request)) {
            ScriptedResponse::Disconnect => {
                open_channels.push(channel);
                swarm.close_connection(connection_id);
            }
            ScriptedResponse::ReplaceConnection(address) => {
                open_channels.push(channel);
                open_second_connection(swarm, requester, address).await;
                swarm.close_connection(connection_id);
            }
            response => {
                // This fails only if the requester has disconnected.
                let _ = swarm.behaviour_mut().dht.send_response(channel, response);
            }
        }
    }
}

async fn open_second_connection(swarm: &mut Swarm<Behaviour>, peer: PeerId, address: Multiaddr) {
    let opts = DialOpts::peer_id(peer).condition(PeerCondition::Always).addresses(vec![address]).build();
    swarm.dial(opts).expect("the address should be dialable");
    wait_for_connection(swarm).await;
    let _ = timeout(NEW_CONNECTION_DELAY, swarm.select_next_some()).await;
}

/// Returns the message type of a length-prefixed request.
fn message_type(request: &[u8]) -> u8 {
    let prefix_len = request.iter().take_while(|byte| **byte >= VARINT_CONTINUATION_BIT).count() + 1;
    let body = &request[prefix_len..];
    // Protobuf omits a field whose value is zero, which is the type of `PUT_VALUE`.
    if body.first() == Some(&MESSAGE_TYPE_TAG) { body[1] } else { PUT_VALUE }
}

/// A client that sends arbitrary bytes to a node.
pub(crate) struct ScriptedClient {
    pub(crate) peer_id: PeerId,
    request_tx: mpsc::UnboundedSender<ClientRequest>,
}

struct ClientRequest {
    bytes: Vec<u8>,
    response_tx: oneshot::Sender<Vec<u8>>,
}

impl ScriptedClient {
    /// Connects to the node at `address`.
    pub(crate) async fn connect(address: Multiaddr) -> Self {
        Self::spawn(None, address).await
    }

    /// Connects to the node at `address`, and reports an agent version through the identify protocol.
    pub(crate) async fn connect_with_agent(agent: &str, address: Multiaddr) -> Self {
        Self::spawn(Some(agent), address).await
    }

    async fn spawn(agent: Option<&str>, address: Multiaddr) -> Self {
        let (keypair, local_peer, _) = random_identity();
        let mut swarm = build_swarm(keypair, agent);
        swarm.dial(address.clone()).expect("the address should be dialable");
        let server = wait_for_connection(&mut swarm).await;
        // The node closes idle connections, so the swarm needs the address to reconnect.
        swarm.add_peer_address(server, address);

        let (request_tx, request_rx) = mpsc::unbounded_channel();
        tokio::spawn(send_requests(swarm, server, request_rx));
        Self { peer_id: local_peer, request_tx }
    }

    /// Sends bytes on a new stream, and returns everything received until the stream closes.
    pub(crate) async fn request(&self, bytes: Vec<u8>) -> Vec<u8> {
        let (response_tx, response_rx) = oneshot::channel();
        self.request_tx.send(ClientRequest { bytes, response_tx }).expect("the client task has stopped");
        response_rx.await.unwrap_or_default()
    }
}

async fn send_requests(
    mut swarm: Swarm<Behaviour>,
    server: PeerId,
    mut request_rx: mpsc::UnboundedReceiver<ClientRequest>,
) {
    let mut pending = HashMap::new();

    loop {
        tokio::select! {
            Some(request) = request_rx.recv() => {
                let request_id = swarm.behaviour_mut().dht.send_request(&server, request.bytes);
                pending.insert(request_id, request.response_tx);
            }
            event = swarm.select_next_some() => match event {
                SwarmEvent::Behaviour(BehaviourEvent::Dht(Event::Message { message, .. })) => {
                    if let Message::Response { request_id, response: ScriptedResponse::Bytes(bytes) } = message
                        && let Some(response_tx) = pending.remove(&request_id)
                    {
                        // The caller may have stopped waiting.
                        let _ = response_tx.send(bytes);
                    }
                }
                SwarmEvent::Behaviour(BehaviourEvent::Dht(Event::OutboundFailure { request_id, .. })) => {
                    pending.remove(&request_id);
                }
                _ => {}
            }
        }
    }
}

#[derive(NetworkBehaviour)]
struct Behaviour {
    dht: request_response::Behaviour<RawCodec>,
    identify: Toggle<identify::Behaviour>,
}

/// A codec that passes bytes through unchanged.
#[derive(Clone)]
struct RawCodec;

impl Codec for RawCodec {
    type Protocol = StreamProtocol;
    type Request = Vec<u8>;
    type Response = ScriptedResponse;

    async fn read_request<T>(&mut self, _: &StreamProtocol, stream: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut request = Vec::new();
        // The sender closes its half of the stream after the request.
        stream.read_to_end(&mut request).await?;
        Ok(request)
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, stream: &mut T) -> io::Result<ScriptedResponse>
    where
        T: AsyncRead + Unpin + Send,
    {
        let mut response = Vec::new();
        // A stream reset just ends the response.
        let _ = stream.read_to_end(&mut response).await;
        Ok(ScriptedResponse::Bytes(response))
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, stream: &mut T, request: Vec<u8>) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        stream.write_all(&request).await
    }

    async fn write_response<T>(
        &mut self,
        _: &StreamProtocol,
        stream: &mut T,
        response: ScriptedResponse,
    ) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        match response {
            ScriptedResponse::Bytes(bytes) => stream.write_all(&bytes).await,
            ScriptedResponse::Unfinished(bytes) => {
                stream.write_all(&bytes).await?;
                stream.flush().await?;
                std::future::pending().await
            }
            ScriptedResponse::Endless(byte) => loop {
                stream.write_all(&[byte; 1_000]).await?;
            },
            ScriptedResponse::Disconnect | ScriptedResponse::ReplaceConnection(_) => Ok(()),
        }
    }
}

fn build_swarm(keypair: Keypair, agent: Option<&str>) -> Swarm<Behaviour> {
    let identify = agent.map(|agent| {
        let config = identify::Config::new("/test/1.0.0".to_owned(), keypair.public());
        identify::Behaviour::new(config.with_agent_version(agent.to_owned()))
    });

    let protocols = [(StreamProtocol::new(PROTOCOL), ProtocolSupport::Full)];
    let dht_config =
        request_response::Config::default().with_request_timeout(SCRIPTED_TIMEOUT).with_max_concurrent_streams(1_000);
    let dht = request_response::Behaviour::with_codec(RawCodec, protocols, dht_config);

    let memory_transport = |keypair: &Keypair| {
        let noise = noise::Config::new(keypair).expect("failed to configure Noise");
        MemoryTransport::new().upgrade(Version::V1).authenticate(noise).multiplex(yamux::Config::default())
    };

    SwarmBuilder::with_existing_identity(keypair)
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("failed to build the TCP transport")
        .with_other_transport(memory_transport)
        .expect("failed to build the memory transport")
        .with_behaviour(|_| Behaviour { dht, identify: identify.into() })
        .expect("failed to build the behaviour")
        .with_swarm_config(|config| config.with_idle_connection_timeout(SCRIPTED_TIMEOUT))
        .build()
}

/// Encodes a length-prefixed message from its type and its already encoded fields.
pub(crate) fn encode_message(message_type: u8, fields: &[Vec<u8>]) -> Vec<u8> {
    let mut body = vec![MESSAGE_TYPE_TAG, message_type];
    body.extend(fields.concat());
    length_prefixed(body)
}

/// Prefixes bytes with their length.
pub(crate) fn length_prefixed(bytes: Vec<u8>) -> Vec<u8> {
    [encode_varint(bytes.len()), bytes].concat()
}

/// Encodes a length-delimited protobuf field.
pub(crate) fn encode_field(number: u8, bytes: Vec<u8>) -> Vec<u8> {
    const WIRE_TYPE_LEN: u8 = 2;
    let tag = (number << 3) | WIRE_TYPE_LEN;
    [vec![tag], length_prefixed(bytes)].concat()
}

/// Encodes an entry of `closerPeers` or `providerPeers`.
pub(crate) fn encode_peer(peer_id: &[u8], addresses: &[Vec<u8>]) -> Vec<u8> {
    let mut peer = encode_field(1, peer_id.to_vec());
    for address in addresses {
        peer.extend(encode_field(2, address.clone()));
    }
    peer
}

/// Encodes a record with only a key and a value.
pub(crate) fn encode_record(key: &[u8], value: &[u8]) -> Vec<u8> {
    [encode_field(1, key.to_vec()), encode_field(2, value.to_vec())].concat()
}

/// Adds a publisher and a TTL to an encoded record. These are rust-libp2p's extension fields 666 and 777.
pub(crate) fn with_publisher_and_ttl(publisher: &PeerId, ttl_secs: u8, mut record: Vec<u8>) -> Vec<u8> {
    const PUBLISHER_TAG: [u8; 2] = [0xd2, 0x29];
    const TTL_TAG: [u8; 2] = [0xc8, 0x30];

    record.extend(PUBLISHER_TAG);
    record.extend(length_prefixed(publisher.to_bytes()));
    record.extend(TTL_TAG);
    record.push(ttl_secs);
    record
}

fn encode_varint(mut value: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    loop {
        let low_bits = u8::try_from(value & 0x7f).expect("seven bits fit in a byte");
        value >>= 7;
        if value == 0 {
            bytes.push(low_bits);
            return bytes;
        }
        bytes.push(VARINT_CONTINUATION_BIT | low_bits);
    }
}
