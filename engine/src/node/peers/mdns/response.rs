//! Encodes the responses that libp2p-mdns does not send: those on loopback, and those for its versions before 0.34
//! (2021). These expect the announced name to be the peer ID in base32, and ignore the random names of today.

use std::net::Ipv4Addr;

use data_encoding::BASE32_DNSCURVE;
use hickory_proto::{
    op::{Message, MessageType, OpCode},
    rr::{
        Name, RData, Record,
        rdata::{PTR, TXT},
    },
};
use libp2p::multiaddr::Protocol;

use super::packet::{ADDRESS_PREFIX, SERVICE_NAME};
use crate::{
    dht::{Multiaddr, PeerId},
    node::transport,
};

/// The same TTL as libp2p-mdns uses.
const TTL_SECS: u32 = 360;

/// Encodes the response on `interface` of a peer that listens on `addresses`, or returns `None` if it has none to offer.
///
/// On a network, that is only TCP, because the old versions support nothing else.
pub(super) fn encode(peer: &PeerId, addresses: &[Multiaddr], interface: Ipv4Addr) -> Option<Vec<u8>> {
    let service = Name::from_ascii(SERVICE_NAME).ok()?;
    let label = BASE32_DNSCURVE.encode(&peer.to_bytes());
    let peer_name = Name::from_ascii(format!("{label}.{SERVICE_NAME}")).ok()?;

    let txt_records: Vec<_> = addresses
        .iter()
        .filter(|address| transport::ip_address(address) == Some(interface.into()))
        .filter(|address| interface.is_loopback() || is_tcp(address))
        .filter_map(|address| txt_record(&peer_name, peer, address))
        .collect();
    if txt_records.is_empty() {
        return None;
    }

    let mut message = Message::new(0, MessageType::Response, OpCode::Query);
    message.answers = vec![Record::from_rdata(service, TTL_SECS, RData::PTR(PTR(peer_name)))];
    message.additionals = txt_records;
    message.to_vec().ok()
}

fn is_tcp(address: &Multiaddr) -> bool {
    address.iter().any(|protocol| matches!(protocol, Protocol::Tcp(_)))
}

/// Returns `None` if the address is too long for a TXT string.
fn txt_record(name: &Name, peer: &PeerId, address: &Multiaddr) -> Option<Record> {
    let entry = [ADDRESS_PREFIX, format!("{address}/p2p/{peer}").as_bytes()].concat();
    let txt = TXT::try_new([entry].into_iter()).ok()?;
    Some(Record::from_rdata(name.clone(), TTL_SECS, RData::TXT(txt)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes a response the way libp2p-mdns 0.33 does, and returns the peer and its TXT records.
    fn decode_legacy_response(bytes: &[u8]) -> Option<(PeerId, Vec<String>)> {
        let message = Message::from_vec(bytes).ok()?;
        let RData::PTR(target) = &message.answers.first()?.data else { return None };
        let target = target.to_string();
        let name: String = target.trim_end_matches('.').rsplitn(4, '.').last()?.replace('.', "");
        let peer = PeerId::from_bytes(&BASE32_DNSCURVE.decode(name.as_bytes()).ok()?).ok()?;

        let texts = message.additionals.iter().filter(|record| record.name.to_string() == target);
        Some((peer, texts.map(|record| record.data.to_string()).collect()))
    }

    #[test]
    fn legacy_decoder_reads_peer_and_tcp_addresses() {
        let peer = libp2p::identity::Keypair::generate_ed25519().public().to_peer_id();
        let addresses =
            ["/ip4/10.0.0.2/tcp/4001", "/ip4/10.0.0.2/udp/4001/quic-v1"].map(|text| text.parse().expect(text));
        let interface = Ipv4Addr::new(10, 0, 0, 2);

        let bytes = encode(&peer, &addresses, interface).expect("the peer has a TCP address");
        let (decoded_peer, texts) = decode_legacy_response(&bytes).expect("the response should be valid");
        assert_eq!(decoded_peer, peer);
        assert_eq!(texts.len(), 1);
        assert!(texts[0].contains(&format!("dnsaddr=/ip4/10.0.0.2/tcp/4001/p2p/{peer}")), "{texts:?}");

        assert_eq!(encode(&peer, &addresses[1..], interface), None);
    }
}
