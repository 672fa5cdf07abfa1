//! A helper program modeled on rust-libp2p's key-value store example. It runs only Kademlia and mDNS, without identify
//! or ping.

#![expect(unreachable_code, reason = "`derive(NetworkBehaviour)` wraps events that cannot occur")]

use std::{
    collections::HashSet,
    io::{self, Write as _},
    thread,
};

use futures::StreamExt as _;
use libp2p::{
    PeerId, Swarm, SwarmBuilder, kad, mdns, noise,
    swarm::{NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};
use tokio::sync::mpsc;

#[derive(NetworkBehaviour)]
struct Behaviour {
    kad: kad::Behaviour<kad::store::MemoryStore>,
    mdns: mdns::tokio::Behaviour,
}

pub(super) async fn run() {
    let mut swarm = build_swarm();
    swarm.listen_on("/ip4/0.0.0.0/tcp/0".parse().expect("a multiaddr")).expect("failed to listen");
    let mut lines = spawn_stdin_reader();
    let mut discovered = HashSet::new();
    loop {
        tokio::select! {
            line = lines.recv() => match line {
                Some(line) => run_command(&mut swarm, &line),
                None => return,
            },
            event = swarm.select_next_some() => on_event(&mut swarm, &mut discovered, event),
        }
    }
}

fn build_swarm() -> Swarm<Behaviour> {
    SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("TCP is set up")
        .with_behaviour(|key| {
            let local_peer = key.public().to_peer_id();
            let mut kad = kad::Behaviour::new(local_peer, kad::store::MemoryStore::new(local_peer));
            kad.set_mode(Some(kad::Mode::Server));
            let mdns = mdns::tokio::Behaviour::new(mdns::Config::default(), local_peer)?;
            Ok(Behaviour { kad, mdns })
        })
        .expect("the behaviour is set up")
        .build()
}

fn spawn_stdin_reader() -> mpsc::UnboundedReceiver<String> {
    let (sender, receiver) = mpsc::unbounded_channel();
    thread::spawn(move || io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
    receiver
}

fn run_command(swarm: &mut Swarm<Behaviour>, line: &str) {
    let kad = &mut swarm.behaviour_mut().kad;
    match line.split(' ').collect::<Vec<_>>()[..] {
        ["GET", key] => {
            kad.get_record(kad::RecordKey::new(&key));
        }
        ["PUT", key, value] => {
            let key = kad::RecordKey::new(&key);
            let record = kad::Record { key, value: value.into(), publisher: None, expires: None };
            kad.put_record(record, kad::Quorum::One).expect("the store has room");
        }
        _ => panic!("expected GET or PUT, got {line:?}"),
    }
}

fn on_event(swarm: &mut Swarm<Behaviour>, discovered: &mut HashSet<PeerId>, event: SwarmEvent<BehaviourEvent>) {
    match event {
        SwarmEvent::NewListenAddr { address, .. } => print_line(&format!("Listening in {address}")),
        SwarmEvent::Behaviour(BehaviourEvent::Mdns(mdns::Event::Discovered(peers))) => {
            for (peer, address) in peers {
                swarm.behaviour_mut().kad.add_address(&peer, address);
                discovered.insert(peer);
            }
            print_line(&format!("discovered {}", discovered.len()));
        }
        SwarmEvent::Behaviour(BehaviourEvent::Kad(kad::Event::OutboundQueryProgressed { result, .. })) => {
            match result {
                kad::QueryResult::GetRecord(Ok(kad::GetRecordOk::FoundRecord(found))) => {
                    print_line(&format!("GOT {}", String::from_utf8_lossy(&found.record.value)));
                }
                kad::QueryResult::PutRecord(Ok(_)) => print_line("STORED"),
                _ => {}
            }
        }
        _ => {}
    }
}

pub(super) fn print_line(text: &str) {
    let _ = writeln!(io::stdout(), "{text}");
}
