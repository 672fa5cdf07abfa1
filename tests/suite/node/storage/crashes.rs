//! A server with a data directory keeps every value that it has acknowledged, whenever it is killed.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use futures::StreamExt as _;
use kadscope_engine::{command::ModeChoice, dht::Multiaddr};
use libp2p::{
    Swarm,
    kad::{self, QueryResult, Record, RecordKey, store::MemoryStore},
    multiaddr::Protocol,
    swarm::SwarmEvent,
};
use tokio::time::timeout;

use crate::{
    common::{
        NodeHarness,
        child::Process,
        process::{kadscope_command, loopback_args, run_kadscope, stdout_text},
        temp_dir,
        wait::wait_until_async,
    },
    tap::support::listening_swarm,
};

const KEY_COUNT: usize = 8;

fn start_server(dir: &Path) -> (Process, Multiaddr) {
    let dir = dir.display().to_string();
    let server = Process::start(&mut kadscope_command(&loopback_args(&["--data", &dir, "--json", "-"]), &[]));
    let address = server.read_listen_address().parse().expect("a multiaddr");
    (server, address)
}

enum Writer {
    Kadscope(Box<NodeHarness>),
    Plain(Box<Swarm<kad::Behaviour<MemoryStore>>>),
}

impl Writer {
    async fn kadscope(server: Multiaddr) -> Self {
        let mut node = NodeHarness::start_isolated(|config| {
            config.mode = ModeChoice::Client;
            config.peers = vec![server];
        })
        .await;
        node.wait_for_table_size(1).await;
        Self::Kadscope(Box::new(node))
    }

    async fn plain(server: Multiaddr) -> Self {
        let (mut swarm, _) = listening_swarm(|id| kad::Behaviour::new(id, MemoryStore::new(id))).await;
        swarm.dial(server.clone()).expect("the address is valid");
        loop {
            if let SwarmEvent::ConnectionEstablished { peer_id, .. } = swarm.select_next_some().await {
                let address = server.iter().filter(|part| !matches!(part, Protocol::P2p(_))).collect();
                swarm.behaviour_mut().add_address(&peer_id, address);
                return Self::Plain(Box::new(swarm));
            }
        }
    }

    /// Returns once the server has acknowledged the value.
    async fn put(&mut self, key: &str, value: &str) {
        let swarm = match self {
            Self::Kadscope(node) => return node.assert_succeeds(&format!("put {key} {value}"), "1 of 1").await,
            Self::Plain(swarm) => swarm,
        };
        let record = Record::new(RecordKey::new(&key), value.into());
        swarm.behaviour_mut().put_record(record, kad::Quorum::One).expect("the store has room");
        loop {
            if let SwarmEvent::Behaviour(kad::Event::OutboundQueryProgressed { result, .. }) =
                swarm.select_next_some().await
                && let QueryResult::PutRecord(result) = result
            {
                result.expect("the server is running");
                return;
            }
        }
    }
}

/// Returns the number that each key has in the data directory.
fn saved_numbers(dir: &Path) -> BTreeMap<String, u32> {
    let dir = dir.display().to_string();
    let listing = stdout_text(&run_kadscope(&loopback_args(&["--data", &dir, "--ready", "0"]), &["records"]));
    let rows = listing.lines().filter_map(|line| {
        let key = line.split_whitespace().find(|word| word.starts_with("key-"))?;
        let number = line.split_whitespace().find_map(|word| word.trim_matches('"').strip_prefix("number-"))?;
        Some((key.trim_end_matches(':').to_owned(), number.parse().ok()?))
    });
    rows.collect()
}

/// Kills the server during a stream of puts and updates, `rounds` times for each kind of writer.
async fn assert_values_survive_kills(rounds: usize) {
    let dir = temp_dir();
    let mut rng = fastrand::Rng::with_seed(7);
    let mut acknowledged = BTreeMap::new();
    let mut number = 0;
    for round in 0..2 * rounds {
        let (server, address) = start_server(dir.path());
        let mut writer = if round % 2 == 0 { Writer::kadscope(address).await } else { Writer::plain(address).await };

        let complete_puts = rng.usize(1..20);
        for index in 0..=complete_puts {
            number += 1;
            let key = format!("key-{}", rng.usize(..KEY_COUNT + round));
            let value = format!("number-{number}");
            // The kill interrupts the last put.
            let limit = if index < complete_puts { Duration::MAX } else { Duration::from_micros(rng.u64(..4_000)) };
            if timeout(limit, writer.put(&key, &value)).await.is_ok() {
                acknowledged.insert(key, number);
            }
        }
        drop(server);
        drop(writer);

        let saved = saved_numbers(dir.path());
        for (key, number) in &acknowledged {
            assert!(saved.get(key) >= Some(number), "round {round}: {key} was {number}, but the server has {saved:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_server_loses_no_acknowledged_value() {
    assert_values_survive_kills(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn overwriting_one_key_does_not_fill_the_disk() {
    let dir = temp_dir();
    let (_server, address) = start_server(dir.path());
    let mut writer = Writer::plain(address).await;
    for number in 0..1_500 {
        writer.put("key", &format!("{number:010000}")).await;
    }

    let size = || -> u64 {
        let files = fs::read_dir(dir.path()).expect("the directory exists");
        files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
    };
    wait_until_async(|| size() < 5_000_000, || format!("the directory has {} bytes", size())).await;
}

mod slow {
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "kills a server 100 times: cargo test -- --ignored slow::"]
    async fn server_that_is_killed_often_loses_no_acknowledged_value() {
        super::assert_values_survive_kills(50).await;
    }
}
