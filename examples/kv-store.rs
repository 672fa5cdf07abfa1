//! A Kademlia key-value store that can be inspected with kadscope. Its peers discover each other over mDNS.
//!
//! Start it in two terminals, and type commands into either one:
//!
//! ```text
//! cargo run --example kv-store
//! PUT greeting hello
//! GET greeting
//! PUT_PROVIDER greeting
//! GET_PROVIDERS greeting
//! ```
//!
//! On startup, the program prints a `kadscope attach` command. Run that in a third terminal to watch the node. The
//! three lines that add the tap are numbered in the comments below.

#![expect(unreachable_code, reason = "`derive(NetworkBehaviour)` wraps events that cannot occur")]
#![expect(clippy::print_stdout, reason = "the example prints its results")]

use std::{env, error::Error, io, pin::pin, process, thread};

use futures::StreamExt as _;
use kadscope_tap::Tap; // 1. Import the tap, which wraps kad without changing its behavior.
use libp2p::{
    SwarmBuilder,
    kad::{self, GetProvidersOk, GetRecordOk, QueryResult, Quorum, Record, RecordKey, store::MemoryStore},
    mdns, noise,
    swarm::{NetworkBehaviour, SwarmEvent},
    tcp, yamux,
};
use tokio::sync::mpsc;

#[derive(NetworkBehaviour)]
struct Behaviour {
    kad: Tap<MemoryStore>, // 2. Use it in place of `kad::Behaviour<MemoryStore>`.
    mdns: mdns::tokio::Behaviour,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let socket_path = env::temp_dir().join(format!("kv-store-{}.socket", process::id()));
    let mut swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)?
        .with_behaviour(|keypair| {
            let peer_id = keypair.public().to_peer_id();
            let mut kad = kad::Behaviour::new(peer_id, MemoryStore::new(peer_id));
            kad.set_mode(Some(kad::Mode::Server));
            let kad = Tap::new(kad).peer_id(peer_id).serve(&socket_path)?; // 3. Open a socket for `kadscope attach`.
            let mdns = mdns::tokio::Behaviour::new(mdns::Config::default(), peer_id)?;
            Ok(Behaviour { kad, mdns })
        })?
        .build();
    swarm.listen_on("/ip4/0.0.0.0/tcp/0".parse()?)?;
    println!("See what it does: kadscope attach {}", socket_path.display());

    let mut input = spawn_stdin_reader();
    let mut ctrl_c = pin!(tokio::signal::ctrl_c());
    loop {
        tokio::select! {
            Some(line) = input.recv() => {
                if let Err(error) = run_command(&mut swarm.behaviour_mut().kad, &line) {
                    println!("{error}");
                }
            }
            event = swarm.select_next_some() => match event {
                SwarmEvent::NewListenAddr { address, .. } => println!("Listening on {address}"),
                SwarmEvent::Behaviour(BehaviourEvent::Mdns(mdns::Event::Discovered(peers))) => {
                    for (peer, address) in peers {
                        swarm.behaviour_mut().kad.add_address(&peer, address);
                    }
                }
                SwarmEvent::Behaviour(BehaviourEvent::Kad(kad::Event::OutboundQueryProgressed { result, .. })) => {
                    print_result(result);
                }
                _ => {}
            },
            _ = &mut ctrl_c => return Ok(()),
        }
    }
}

/// Starts the query for a line of input. The results arrive later as swarm events.
///
/// This takes the `Tap` rather than the `kad::Behaviour` inside, so that the viewer can show each query's source line.
fn run_command(kad: &mut Tap<MemoryStore>, line: &str) -> Result<(), Box<dyn Error>> {
    let mut words = line.trim().splitn(3, ' ');
    let command = words.next().unwrap_or_default();
    let key = words.next().unwrap_or_default();
    let value = words.next().unwrap_or_default();
    if key.is_empty() {
        return Err("Type GET, PUT, GET_PROVIDERS or PUT_PROVIDER, then a key".into());
    }

    let key = RecordKey::new(&key);
    match command.to_uppercase().as_str() {
        "GET" => kad.get_record(key),
        "PUT" => kad.put_record(Record::new(key, value.into()), Quorum::One)?,
        "GET_PROVIDERS" => kad.get_providers(key),
        "PUT_PROVIDER" => kad.start_providing(key)?,
        _ => return Err("Unknown command: type GET, PUT, GET_PROVIDERS or PUT_PROVIDER".into()),
    };
    Ok(())
}

fn format_key(key: &RecordKey) -> String {
    String::from_utf8_lossy(key.as_ref()).into_owned()
}

fn print_result(result: QueryResult) {
    match result {
        QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) => {
            println!("Got {} = {}", format_key(&found.record.key), String::from_utf8_lossy(&found.record.value));
        }
        QueryResult::GetRecord(Err(error)) => println!("Failed to get {}: {error}", format_key(error.key())),
        QueryResult::PutRecord(Ok(put)) => println!("Stored {}", format_key(&put.key)),
        QueryResult::PutRecord(Err(error)) => println!("Failed to store {}: {error}", format_key(error.key())),
        QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { key, providers })) => {
            for peer in providers {
                println!("{peer} provides {}", format_key(&key));
            }
        }
        QueryResult::StartProviding(Ok(provided)) => {
            println!("Announced as a provider of {}", format_key(&provided.key));
        }
        QueryResult::StartProviding(Err(error)) => println!("Failed to announce {}: {error}", format_key(error.key())),
        _ => {}
    }
}

/// Reads lines from stdin on a dedicated thread. Unlike a read through tokio's stdin, this does not keep the program
/// from exiting.
fn spawn_stdin_reader() -> mpsc::UnboundedReceiver<String> {
    let (sender, receiver) = mpsc::unbounded_channel();
    thread::spawn(move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                break;
            }
        }
    });
    receiver
}
