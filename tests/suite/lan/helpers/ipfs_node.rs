//! A helper program that serves both DHTs of IPFS and uses mDNS, as a Kubo server does.

#![expect(unreachable_code, reason = "`derive(NetworkBehaviour)` wraps events that cannot occur")]

use futures::StreamExt as _;
use kadscope_engine::dht::LAN_PROTOCOL;
use libp2p::{
    StreamProtocol, SwarmBuilder, identify,
    kad::{self, store::MemoryStore},
    mdns, noise,
    swarm::{NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};

#[derive(NetworkBehaviour)]
struct Behaviour {
    public: kad::Behaviour<MemoryStore>,
    lan: kad::Behaviour<MemoryStore>,
    identify: identify::Behaviour,
    mdns: mdns::tokio::Behaviour,
}

pub(super) async fn run(agent: String) {
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("TCP is set up")
        .with_behaviour(|key| {
            let id = key.public().to_peer_id();
            let [public, lan] = [kad::PROTOCOL_NAME, StreamProtocol::new(LAN_PROTOCOL)].map(|protocol| {
                let mut kad = kad::Behaviour::with_config(id, MemoryStore::new(id), kad::Config::new(protocol));
                kad.set_mode(Some(kad::Mode::Server));
                kad
            });
            let identify = identify::Config::new("ipfs/0.1.0".to_owned(), key.public()).with_agent_version(agent);
            let identify = identify::Behaviour::new(identify);
            Ok(Behaviour { public, lan, identify, mdns: mdns::tokio::Behaviour::new(mdns::Config::default(), id)? })
        })
        .expect("the behaviour is set up")
        .build();
    swarm.listen_on("/ip4/0.0.0.0/tcp/4001".parse().expect("a multiaddr")).expect("failed to listen");
    loop {
        if let SwarmEvent::NewListenAddr { address, .. } = swarm.select_next_some().await {
            super::kv_store_peer::print_line(&format!("Listening in {address}"));
        }
    }
}
