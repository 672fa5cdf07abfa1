//! A helper program that discovers peers like libp2p-mdns 0.33 (2021), which reads the peer ID from the announced name.

use std::{
    io::{self, Write as _},
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use data_encoding::BASE32_DNSCURVE;
use hickory_proto::{
    op::{Message, MessageType, OpCode, Query},
    rr::{Name, RData, RecordType},
};
use libp2p::PeerId;
use socket2::{Domain, Protocol, Socket, Type};

const MDNS_GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
const MDNS_PORT: u16 = 5353;

pub(super) fn run() {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP)).expect("failed to create a socket");
    socket.set_reuse_address(true).expect("failed to set SO_REUSEADDR");
    socket.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, MDNS_PORT)).into()).expect("the port is free");
    socket.join_multicast_v4(&MDNS_GROUP, &Ipv4Addr::new(10, 99, 0, 2)).expect("the interface is up");
    socket.set_read_timeout(Some(Duration::from_millis(500))).expect("failed to set the read timeout");
    let receiver = UdpSocket::from(socket);
    let sender = UdpSocket::bind((Ipv4Addr::new(10, 99, 0, 2), 0)).expect("failed to bind a UDP socket");

    let mut buffer = [0; 4096];
    loop {
        sender.send_to(&encode_query(), (MDNS_GROUP, MDNS_PORT)).expect("failed to send the packet");
        while let Ok((len, _)) = receiver.recv_from(&mut buffer) {
            for line in describe_peers(&buffer[..len]) {
                let _ = writeln!(io::stdout(), "{line}");
            }
        }
    }
}

fn encode_query() -> Vec<u8> {
    let mut message = Message::new(0, MessageType::Query, OpCode::Query);
    message.queries =
        vec![Query::query(Name::from_ascii("_p2p._udp.local.").expect("the DNS name is valid"), RecordType::PTR)];
    message.to_vec().expect("failed to encode the DNS message")
}

/// Returns one line for each peer address in an mDNS response.
fn describe_peers(packet: &[u8]) -> Vec<String> {
    let Ok(message) = Message::from_vec(packet) else { return Vec::new() };

    let mut lines = Vec::new();
    for answer in &message.answers {
        let RData::PTR(target) = &answer.data else { continue };
        let instance_name = target.to_string();
        let Some(peer) = decode_peer_id(&instance_name) else { continue };

        for record in message.additionals.iter().filter(|record| record.name.to_string() == instance_name) {
            let RData::TXT(txt) = &record.data else { continue };
            for entry in &txt.txt_data {
                if let Some(address) = parse_dnsaddr(&String::from_utf8_lossy(entry)) {
                    lines.push(format!("found {peer} at {address}"));
                }
            }
        }
    }
    lines
}

/// Decodes the peer ID from the labels that precede `_p2p._udp.local`.
fn decode_peer_id(instance_name: &str) -> Option<PeerId> {
    let labels = instance_name.trim_end_matches('.').rsplitn(4, '.').last()?;
    let bytes = BASE32_DNSCURVE.decode(labels.replace('.', "").as_bytes()).ok()?;
    PeerId::from_bytes(&bytes).ok()
}

/// Returns the address in a `dnsaddr=` entry, without its peer ID.
fn parse_dnsaddr(entry: &str) -> Option<&str> {
    entry.strip_prefix("dnsaddr=")?.split("/p2p/").next()
}
