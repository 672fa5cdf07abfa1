//! A small replica of the public IPFS DHT, with a name server and with bootstrap peers that have RSA keys and public
//! addresses in different /16 networks. The peers use test keys, because the real ones are secret.

use std::{fs, path::Path};

use libp2p::identity::Keypair;
use serde_json::{Value, json};

use crate::{common::child::Process, lan::net::Lan};

#[test]
fn ipfs_network_is_joined_through_nested_dnsaddr() {
    let address = |host: usize| format!("5.{host}.0.1/8");
    let Some(lan) = Lan::new(&[1, 2, 3, 4].map(address)) else { return };
    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    let first = BootstrapPeer::start(&lan, 1, "rsa", dir.path());
    let second = BootstrapPeer::start(&lan, 2, "rsa-2", dir.path());

    let mut name_server = lan.start_helper(3, "names");
    for (name, peer, host) in [("a", &first.id, 1), ("b", &second.id, 2)] {
        name_server
            .send_line(&format!("_dnsaddr.bootstrap.libp2p.io dnsaddr=/dnsaddr/{name}.bootstrap.libp2p.io/p2p/{peer}"));
        let record_name = format!("_dnsaddr.{name}.bootstrap.libp2p.io");
        name_server.send_line(&format!("{record_name} dnsaddr=/ip4/5.{host}.0.1/tcp/4001/p2p/{peer}"));
        // The host name in this address does not resolve, which must not keep kadscope from using the other one.
        name_server
            .send_line(&format!("{record_name} dnsaddr=/dns4/{name}.bootstrap.libp2p.io/tcp/443/wss/p2p/{peer}"));
    }
    name_server.send_line("");
    name_server.wait_for("serves");

    lan.set_name_server(4, "5.3.0.1");
    let mut command = lan.kadscope_command(4);
    command.args(["run", "--network", "ipfs", "--json", "-"]);
    for peer in [&first, &second] {
        command.args(["--bootstrap", &format!("/dnsaddr/bootstrap.libp2p.io/p2p/{}", peer.id)]);
    }
    let mut client = Process::start(&mut command);
    let session = client.wait_for(r#""event":"session""#);
    assert!(session.contains(r#""mode":"client""#), "{session}");
    assert!(!session.contains(r#""mdns""#), "{session}");

    client.send_line("bootstrap");
    let result = client.wait_for(r#""event":"command_finished""#);
    assert!(result.contains(r#""ok":true"#), "{result}");
    for peer in [&first, &second] {
        client.send_line(&format!("closest {}", peer.id));
        let result = client.wait_for(r#""event":"command_finished""#);
        assert!(result.contains("2 found, 2 of 2 queried peers responded"), "{result}");
    }

    client.send_line("providers QmRN6wdp1S2A5EtjW9A3M1vKSBuQQGcgvuhoMUoEz4iiT5");
    let result = client.wait_for(r#""event":"command_finished""#);
    assert!(result.contains(r#""outcome":"not_found""#), "{result}");
}

struct BootstrapPeer {
    id: String,
    _process: Process,
}

impl BootstrapPeer {
    fn start(lan: &Lan, host: usize, key_name: &str, dir: &Path) -> Self {
        let key_path = format!("{}/tests/keys/{key_name}.pk8", env!("CARGO_MANIFEST_DIR"));
        let mut bytes = fs::read(key_path).expect("the key file is readable");
        let identity = dir.join(key_name);
        fs::write(&identity, &bytes).expect("the directory is writable");
        let id = Keypair::rsa_from_pkcs8(&mut bytes).expect("an RSA key").public().to_peer_id().to_string();

        let mut command = lan.kadscope_command(host);
        command.args(["run", "--no-mdns", "--json", "--listen", &format!("/ip4/5.{host}.0.1/tcp/4001"), "--identity"]);
        command.arg(identity).arg("-");
        let process = Process::start(&mut command);
        process.wait_for(r#""event":"listening""#);
        Self { id, _process: process }
    }
}

#[test]
fn public_network_is_told_no_private_address() {
    let Some(lan) = Lan::new(&["5.1.0.1/8", "5.2.0.1/8"].map(String::from)) else { return };
    lan.run_ip(2, &["addr", "add", "192.168.1.2/24", "dev", "lan"]);
    let observer = lan.start(1, &["run", "--no-mdns", "--json", "--listen", "/ip4/5.1.0.1/tcp/4001", "-"]);
    observer.wait_for(r#""event":"listening""#);

    for (options, expected) in [
        (&[][..], &[][..]),
        (&["--external", "10.1.1.1:4001"], &["/ip4/10.1.1.1/tcp/4001"]),
        (&["--mode", "server"], &["/ip4/5.2.0.1/tcp/4001"]),
    ] {
        let join = ["run", "--network", "ipfs", "--ready", "0", "--bootstrap", "5.1.0.1:9"];
        let mut node =
            lan.start(2, &[&join[..], &["--listen", "/ip4/0.0.0.0/tcp/4001", "--json", "-"], options].concat());
        node.wait_for_all(&["/ip4/5.2.0.1/tcp/4001", "/ip4/192.168.1.2/tcp/4001"]);
        node.send_line("dial 5.1.0.1:4001");

        let told: Value = serde_json::from_str(&observer.wait_for(r#""event":"identified""#)).expect("a JSON line");
        assert_eq!(told["addresses"], json!(expected), "{options:?}");
        drop(node);
        observer.wait_for(r#""event":"disconnected""#);
    }
}

#[test]
fn public_provider_returns_no_private_address() {
    let Some(lan) = Lan::new(&["5.1.0.1/8", "5.2.0.1/8"].map(String::from)) else { return };
    lan.run_ip(2, &["addr", "add", "192.168.1.2/24", "dev", "lan"]);
    let join = ["run", "--network", "ipfs", "--ready", "0", "--bootstrap", "5.1.0.1:9", "--mode", "server"];
    let mut provider = lan.start(2, &[&join[..], &["--listen", "/ip4/0.0.0.0/tcp/4001", "--json", "-"]].concat());
    provider.wait_for_all(&["/ip4/5.2.0.1/tcp/4001", "/ip4/192.168.1.2/tcp/4001"]);
    provider.send_line("provide film");
    provider.wait_for("command_finished");

    let reader = lan.start(1, &["run", "--json", "--ready", "2m", "--peer", "5.2.0.1:4001", "-c", "providers film"]);
    let result = reader.read_until(|line| {
        assert!(!line.contains("192.168."), "{line}");
        line.contains("command_finished")
    });
    assert!(result.contains("providers film: 1 peer"), "{result}");
}
