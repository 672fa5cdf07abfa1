//! Attacks on the demo network: what sybils and liars hide, what is said about it, and that they cannot leave the process.

use std::collections::HashSet;

use crate::common::{Watched, refusing_port, says};
use cid::multibase::Base;
use kadscope_engine::{demo, dht::PeerId, node::Config, state::demo::Role};
use libp2p::identity::Keypair;

/// With this seed, no node is unusually close to `coffee`.
const SEED: u64 = 8;

fn config(node: Config) -> demo::Config {
    demo::Config::new(120, SEED, Config { k: 4, ..node })
}

async fn network() -> Watched {
    Watched::demo_with(config(Config::new(Keypair::generate_ed25519()))).await
}

fn sybils(network: &Watched) -> Vec<PeerId> {
    let demo = network.demo.borrow();
    demo.roles().sybils.iter().map(|number| demo.nodes[*number].peer).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn sybils_hide_what_is_stored_after_them() {
    let mut network = network().await;
    says(&mut network, "sybils coffee", true, "started n120-n123, closer to coffee than all other nodes").await;
    let hidden = "acknowledged by 4 of 4 peers, but all 4 are sybils: no other node has it";
    says(&mut network, "put coffee black", true, hidden).await;
    says(&mut network, "be far:1:coffee", true, "").await;
    says(&mut network, "get coffee", false, "All 4 closest nodes found are sybils").await;
    says(&mut network, "sybils off", true, "stopped n120-n123").await;
    says(&mut network, "get coffee", false, "not found").await;
    says(&mut network, "put coffee black", true, "acknowledged by 4 of 4 peers. Stored at 4 of the true 4").await;
    says(&mut network, "be far:1:coffee", true, "").await;
    says(&mut network, "get coffee", true, "black").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_honest_copy_is_enough() {
    let mut network = network().await;
    says(&mut network, "sybils coffee 3", true, "started n120-n122").await;
    says(&mut network, "put coffee black", true, "but 3 of them are sybils, and kept nothing. Stored at 1 of the")
        .await;
    says(&mut network, "be far:1:coffee", true, "").await;
    says(&mut network, "get coffee", true, "black").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sybils_are_never_selected() {
    let mut network = network().await;
    says(&mut network, "sybils coffee", true, "started n120-n123").await;
    let is_listed = |number: usize| network.demo.borrow().nodes[number].matches(number, "sybil");
    assert!(is_listed(121) && !is_listed(7));
    says(&mut network, "be n121", false, "n121 is a sybil").await;
    says(&mut network, "kill random:120", false, "only 119 other nodes are running").await;
    says(&mut network, "put coffee black", true, "all 4 are sybils").await;
    says(&mut network, "kill holders:1", false, "hold").await;
    says(&mut network, "kill closest:118:coffee", true, "stopped").await;
    says(&mut network, "kill far:1:coffee", true, "stopped").await;
    says(&mut network, "kill far:1:coffee", false, "no other running node lacks coffee").await;
    assert_eq!(network.demo.borrow().sybils().count(), 4);
    says(&mut network, "sybils off", true, "stopped n120-n123").await;
    says(&mut network, "restart n120", false, "n120 was a sybil").await;
    says(&mut network, "restart random:120", false, "only 119 nodes are stopped").await;
    says(&mut network, "sybils off", true, "no sybil is running").await;
}

/// kad sends it to the closest of each path, and ends at the first k acknowledgments.
#[tokio::test(flavor = "multi_thread")]
async fn value_on_its_way_to_honest_nodes_is_not_called_lost() {
    let node = Config { k: 4, disjoint_paths: true, ..Config::new(Keypair::generate_ed25519()) };
    let mut network = Watched::demo_with(demo::Config::new(1_000, 1, node)).await;
    says(&mut network, "sybils key1x0 8", true, "started").await;
    let (_, said) = network.line("put key1x0 v").await;
    assert!(said.contains("sybil") && !(said.contains("not responded") && said.contains("no other node")), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn churn_stops_no_sybil() {
    let mut network =
        Watched::demo_with(demo::Config { nodes: 4, ..config(Config::new(Keypair::generate_ed25519())) }).await;
    says(&mut network, "sybils coffee 30", true, "started n4-n33").await;
    says(&mut network, "churn 600", true, "").await;
    network.until_demo(|demo| demo.nodes.len() >= 40).await;
    assert_eq!(network.demo.borrow().sybils().count(), 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_sybils_leave_the_tables_too() {
    let mut network =
        Watched::demo_with(demo::Config { nodes: 2, ..config(Config::new(Keypair::generate_ed25519())) }).await;
    says(&mut network, "sybils coffee 2", true, "started n2-n3").await;
    network.until_table(3).await;
    says(&mut network, "kill n2-n3", true, "stopped").await;
    says(&mut network, "sybils off", true, "no sybil is running").await;
    network.until_state(|state| state.buckets.entries() == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn liars_are_chosen_among_other_nodes() {
    let mut network = network().await;
    says(&mut network, "liars 30", true, "36 of 120 nodes lie about all keys").await;
    let liars = |network: &Watched| network.demo.borrow().nodes.iter().filter(|node| node.role == Role::Liar).count();
    assert_eq!(liars(&network), 36);
    says(&mut network, "liars 100", true, "119 of 120 nodes lie").await;
    says(&mut network, "put coffee black", true, "but all 4 are liars: no other node has it").await;
    says(&mut network, "liars off", true, "").await;
    assert_eq!(liars(&network), 0);
    says(&mut network, "put coffee black", true, "Stored at 4 of the true 4").await;
}

/// The keys of sybils would be of use in other networks.
#[tokio::test(flavor = "multi_thread")]
async fn keys_of_sybils_do_not_follow_from_seed() {
    let mut seen = HashSet::new();
    for _ in 0..2 {
        let mut network = network().await;
        says(&mut network, "sybils coffee", true, "started").await;
        let config = config(Config::new(Keypair::generate_ed25519()));
        seen.extend((0..200).map(|number| config.peer(number)));
        for sybil in sybils(&network) {
            assert!(seen.insert(sybil), "another run has the same, or the seed leads to it");
        }
    }
}

/// Any 32 bytes are a private key. None in what kadscope prints or saves may be that of a sybil.
#[test]
fn keys_of_sybils_are_never_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut run = std::process::Command::new(env!("CARGO_BIN_EXE_kadscope"));
    run.args("run --demo 3 --seed 8 --json --record all.jsonl --log all.log".split(' ')).current_dir(&folder);
    run.args(
        ["sybils coffee 1", "put coffee black", "table n3", "export all.json"].iter().flat_map(|line| ["-c", line]),
    );
    let output = run.env("KADSCOPE_CONFIG", "").env("KADSCOPE_LOG", "debug").output().expect("it starts");
    assert!(output.status.success(), "{output:?}");
    let files = std::fs::read_dir(&folder).expect("is there").map(|file| std::fs::read(file?.path()));
    let all = files.collect::<Result<Vec<_>, _>>().expect("can be read").concat();
    let all = String::from_utf8([all, output.stdout, output.stderr].concat()).expect("is text");
    let words: HashSet<&str> = all.split(|c: char| !c.is_ascii_alphanumeric() && c != '+').collect();
    let peers: HashSet<PeerId> = words.iter().filter_map(|word| word.parse().ok()).collect();
    assert!(all.contains(r#""sybils":[3]"#) && peers.len() >= 4, "{peers:?}");
    let texts = words.into_iter().chain(all.split(|c: char| !c.is_ascii_alphanumeric() && !"+/".contains(c)));
    let decoded = texts.collect::<HashSet<_>>().into_iter().flat_map(|word| {
        let word = word.trim_start_matches("0x");
        [Base::Base16Lower, Base::Base58Btc, Base::Base64].into_iter().filter_map(move |base| base.decode(word).ok())
    });
    for bytes in decoded {
        for secret in bytes.windows(32) {
            let key = Keypair::ed25519_from_bytes(secret.to_vec()).expect("32 bytes are a key");
            assert!(!peers.contains(&key.public().to_peer_id()));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn network_that_reaches_out_has_no_liars() {
    let node = Config::new(Keypair::generate_ed25519());
    let local = "/ip4/127.0.0.1/tcp/0".parse().expect("a multiaddr");
    let open = Config { listen: vec![local], ..node.clone() };
    let (_socket, port) = refusing_port();
    let peer = format!("/ip4/127.0.0.1/tcp/{port}").parse().expect("a multiaddr");
    let dialing = Config { peers: vec![peer], ..node.clone() };
    let with_tcp = demo::Config { tcp: Some([127, 0, 0, 1].into()), nodes: 5, ..config(node) };
    for config in [demo::Config { nodes: 5, ..config(open) }, demo::Config { nodes: 5, ..config(dialing) }, with_tcp] {
        let mut network = Watched::demo_with(config).await;
        for line in ["sybils coffee", "liars 50"] {
            says(&mut network, line, false, "refused: nodes may lie only in a network that nobody outside can reach")
                .await;
        }
        let demo = network.demo.borrow();
        assert!(demo.nodes.len() == 5 && demo.nodes.iter().all(|node| node.role == Role::Honest));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn value_in_whole_region_is_found_and_crowd_is_noticed() {
    let mut network = Watched::demo_with(demo::Config::new(200, SEED, Config::new(Keypair::generate_ed25519()))).await;
    let (_, calm) = network.line("closest coffee").await;
    assert!(!calm.contains("possibly"), "{calm}");
    assert!(network.state.census_of(&crate::common::key("coffee")).expect("is known")[0].ends_with("nothing unusual"));
    assert!(network.state.census_of(&crate::common::key("tea")).expect_err("is not known").contains("`closest tea`"));
    says(&mut network, "sybils coffee 25", true, "closer to coffee than all").await;
    says(&mut network, "put coffee black", true, "no other node has it").await;
    for line in ["closest coffee", "put coffee black", "get coffee"] {
        let (is_ok, said) = network.line(line).await;
        assert!(is_ok && said.starts_with(&line[..10]) && said.ends_with("to be: possibly a Sybil attack"), "{said}");
    }
    network.type_line("put --region coffee black").await;
    network.until_state(|state| state.queries.iter().any(|query| query.region.is_some())).await;
    let said = network
        .state
        .queries
        .iter()
        .find(|query| query.region.is_some())
        .and_then(kadscope_engine::state::Query::said)
        .expect("it has ended");
    assert!(said.contains("Also acknowledged by") && !said.contains("no other node has it"), "{said}");
    says(&mut network, "be far:1", true, "switched").await;
    says(&mut network, "kill n0", true, "stopped").await;
    says(&mut network, "get coffee", true, "black").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_nodes_store_but_are_in_no_table() {
    let mut network = network().await;
    says(&mut network, "unreachable 50", true, "60 of 120 nodes cannot be dialed").await;
    says(&mut network, "crawl --tables", true, "59 peers found, 59 reached").await;
    let hidden = network.demo.borrow().roles().unreachable[0];
    says(&mut network, &format!("ping n{hidden}"), false, "could not connect").await;
    says(&mut network, &format!("be n{hidden}"), true, "switched").await;
    says(&mut network, "put tea green", true, "Stored at 4 of the true 4 closest").await;
    says(&mut network, "kill closest:2", true, "stopped").await;
    says(&mut network, "get tea", true, "requests went to nodes that are stopped or unreachable").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn crowd_is_noticed_although_most_nodes_are_unreachable() {
    let mut network =
        Watched::demo_with(demo::Config::new(1_000, SEED, Config::new(Keypair::generate_ed25519()))).await;
    says(&mut network, "unreachable 70", true, "700 of 1000").await;
    says(&mut network, "sybils coffee 25", true, "started").await;
    says(&mut network, "closest coffee", true, "possibly a Sybil attack").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn client_is_no_true_closest_node() {
    let mut network = network().await;
    says(&mut network, "be closest:1:tea", true, "switched").await;
    let client = network.state.session.peer;
    says(&mut network, "mode client", true, "client").await;
    says(&mut network, "be n0", true, "switched").await;
    says(&mut network, "closest tea", true, "true 4 closest").await;
    let truth = network.state.queries.iter().find_map(|query| query.truth.as_ref()).expect("it is known");
    assert!(truth.closest.len() == 4 && !truth.closest.contains(&client));
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_gets_disjoint_paths_and_keeps_its_table() {
    let mut network = network().await;
    says(&mut network, "be n0 --disjoint-paths", false, "`be` another node first").await;
    let entries = network.demo.borrow().nodes[7].table;
    says(&mut network, "be n7 --disjoint-paths", true, "switched to n7, with disjoint paths").await;
    network.until_state(|state| state.session.disjoint_paths && state.buckets.entries() == entries).await;
    says(&mut network, "closest tea", true, "4 of the true 4").await;
}
