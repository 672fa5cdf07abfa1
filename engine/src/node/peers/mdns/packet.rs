//! Parses the mDNS messages that concern libp2p. TXT records are accepted in two sections: the specification puts them
//! in the additional section, but js-libp2p puts them in the answer section.

use std::{collections::BTreeMap, time::Duration};

use hickory_proto::{
    op::{Message, MessageType, OpCode, Query},
    rr::{Name, RData, Record, RecordType},
};

use crate::{
    dht::{Multiaddr, PeerId, peer_id_from_address, strip_peer_id},
    event::UnusableReason,
};

/// The DNS-SD service name of libp2p.
pub(super) const SERVICE_NAME: &str = "_p2p._udp.local.";
/// The prefix of an address in a TXT record.
pub(super) const ADDRESS_PREFIX: &[u8] = b"dnsaddr=";

/// A message about libp2p.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Packet {
    /// A query for peers.
    Query,
    /// A response that announces these peers.
    Response(Vec<PeerRecord>),
    /// A message that is meant for libp2p but cannot be used.
    Ignored(UnusableReason),
}

/// The announcement of one peer, collected from all TXT records of a response.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct PeerRecord {
    pub(super) peer: PeerId,
    /// The addresses, without their `/p2p` suffix.
    pub(super) addresses: Vec<Multiaddr>,
    /// The longest TTL of the records. It is zero if the peer is withdrawing its announcement.
    pub(super) ttl: Duration,
}

/// An unparsed address from a TXT record.
struct TxtAddress<'a> {
    text: &'a [u8],
    ttl: Duration,
}

/// Parses a message, or returns `None` if it does not concern libp2p.
pub(super) fn parse(bytes: &[u8]) -> Option<Packet> {
    let Ok(message) = Message::from_vec(bytes) else {
        return mentions_libp2p(bytes).then_some(Packet::Ignored(UnusableReason::Malformed));
    };

    let service = Name::from_ascii(SERVICE_NAME).ok()?;
    if message.metadata.message_type == MessageType::Query {
        let is_for_service = message.queries.iter().any(|query| *query.name() == service);
        return is_for_service.then_some(Packet::Query);
    }

    let records: Vec<_> = message.answers.iter().chain(&message.additionals).collect();
    let addresses: Vec<_> = records
        .iter()
        .filter(|record| belongs_to_service(&record.name, &service, &records))
        .flat_map(|record| txt_addresses(record))
        .collect();
    let peers = group_by_peer(&addresses);

    if !peers.is_empty() {
        Some(Packet::Response(peers))
    } else if !addresses.is_empty() {
        Some(Packet::Ignored(UnusableReason::NoPeer))
    } else if records.iter().any(|record| record.name == service) {
        Some(Packet::Ignored(UnusableReason::NoTxt))
    } else {
        None
    }
}

/// Encodes a query for peers.
pub(super) fn encode_query() -> Option<Vec<u8>> {
    let mut message = Message::new(0, MessageType::Query, OpCode::Query);
    message.queries = vec![Query::query(Name::from_ascii(SERVICE_NAME).ok()?, RecordType::PTR)];
    message.to_vec().ok()
}

/// Returns whether `name` is within `service`, or is the target of one of its PTR records.
///
/// rust-libp2p announces names outside the service. Accepting every name would not do, because private networks use
/// services of their own.
fn belongs_to_service(name: &Name, service: &Name, records: &[&Record]) -> bool {
    let points_to_name =
        |record: &&Record| record.name == *service && matches!(&record.data, RData::PTR(target) if target.0 == *name);
    service.zone_of(name) || records.iter().any(points_to_name)
}

/// Parses `addresses` and groups them by peer ID, skipping those that are invalid or have no peer ID.
fn group_by_peer(addresses: &[TxtAddress<'_>]) -> Vec<PeerRecord> {
    let mut peers = BTreeMap::new();
    for &TxtAddress { text, ttl } in addresses {
        let Some((peer, address)) = parse_address(text) else { continue };
        let record = peers.entry(peer).or_insert(PeerRecord { peer, addresses: Vec::new(), ttl });
        record.addresses.push(address);
        record.ttl = record.ttl.max(ttl);
    }
    peers.into_values().collect()
}

/// Returns the addresses in `record`, or none if it is not a TXT record.
fn txt_addresses(record: &Record) -> Vec<TxtAddress<'_>> {
    let RData::TXT(txt) = &record.data else { return Vec::new() };
    let ttl = Duration::from_secs(record.ttl.into());
    txt.txt_data
        .iter()
        .filter_map(|entry| entry.strip_prefix(ADDRESS_PREFIX))
        .map(|text| TxtAddress { text, ttl })
        .collect()
}

fn parse_address(text: &[u8]) -> Option<(PeerId, Multiaddr)> {
    let address: Multiaddr = std::str::from_utf8(text).ok()?.parse().ok()?;
    Some((peer_id_from_address(&address)?, strip_peer_id(address)))
}

/// Returns whether a malformed message was probably meant for libp2p. Other programs use the same port.
fn mentions_libp2p(bytes: &[u8]) -> bool {
    bytes.windows(4).any(|window| window == b"_p2p")
}

#[cfg(test)]
mod tests {
    use hickory_proto::rr::rdata::{PTR, TXT};

    use super::*;

    const PEER_ID: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";

    fn name(name: &str) -> Name {
        Name::from_ascii(name).expect("valid name")
    }

    fn ptr_record() -> Record {
        Record::from_rdata(name(SERVICE_NAME), 120, RData::PTR(PTR(name("label._p2p._udp.local."))))
    }

    fn txt_data(entries: &[String]) -> RData {
        let strings = entries.iter().map(String::as_bytes);
        RData::TXT(TXT::try_new(strings).expect("the entries fit into a TXT record"))
    }

    fn txt_record(entries: &[String], ttl: u32) -> Record {
        Record::from_rdata(name("label._p2p._udp.local."), ttl, txt_data(entries))
    }

    fn parse_response(answers: &[Record], additionals: &[Record]) -> Option<Packet> {
        let mut message = Message::new(0, MessageType::Response, OpCode::Query);
        message.answers = answers.to_vec();
        message.additionals = additionals.to_vec();
        parse(&message.to_vec().expect("valid message"))
    }

    fn dnsaddr(address: &str) -> String {
        format!("dnsaddr={address}/p2p/{PEER_ID}")
    }

    #[test]
    fn peers_are_read_from_answers_and_additionals() {
        let entries =
            [dnsaddr("/ip4/10.0.0.2/tcp/4001"), dnsaddr("/ip4/10.0.0.2/udp/4001/quic-v1"), "other=1".to_owned()];
        let record = PeerRecord {
            peer: PEER_ID.parse().expect("valid peer ID"),
            addresses: vec![
                "/ip4/10.0.0.2/tcp/4001".parse().expect("valid multiaddr"),
                "/ip4/10.0.0.2/udp/4001/quic-v1".parse().expect("valid multiaddr"),
            ],
            ttl: Duration::from_secs(360),
        };
        let expected = Some(Packet::Response(vec![record]));

        assert_eq!(parse_response(&[ptr_record(), txt_record(&entries, 360)], &[]), expected);
        assert_eq!(parse_response(&[ptr_record()], &[txt_record(&entries, 360)]), expected);
        assert_eq!(
            parse_response(&[ptr_record()], &[txt_record(&entries[..1], 120), txt_record(&entries[1..], 360)]),
            expected
        );
    }

    #[test]
    fn unusable_response_has_reason() {
        let ignored = |reason| Some(Packet::Ignored(reason));
        assert_eq!(parse_response(&[ptr_record()], &[]), ignored(UnusableReason::NoTxt));
        assert_eq!(
            parse_response(&[ptr_record()], &[txt_record(&["id=7".to_owned()], 120)]),
            ignored(UnusableReason::NoTxt)
        );
        let without_peer_id = ["dnsaddr=/ip4/10.0.0.2/tcp/4001".to_owned(), "dnsaddr=nonsense".to_owned()];
        assert_eq!(
            parse_response(&[ptr_record()], &[txt_record(&without_peer_id, 120)]),
            ignored(UnusableReason::NoPeer)
        );
        assert_eq!(parse(b"\x00\x00\x84\x00\xff\xff_p2p"), ignored(UnusableReason::Malformed));
    }

    #[test]
    fn outside_names_count_only_if_service_points_there() {
        let entry = dnsaddr("/ip4/10.0.0.2/tcp/4001");
        let txt_record = |owner: &str| Record::from_rdata(name(owner), 360, txt_data(std::slice::from_ref(&entry)));
        let ptr_record = |from: &str, to: &str| Record::from_rdata(name(from), 360, RData::PTR(PTR(name(to))));
        let has_peers = |answers: &[Record], additionals: &[Record]| {
            matches!(parse_response(answers, additionals), Some(Packet::Response(_)))
        };

        assert!(
            has_peers(&[ptr_record(SERVICE_NAME, "x7k2.")], &[txt_record("x7k2.")]),
            "rust-libp2p announces itself this way"
        );
        assert!(has_peers(&[], &[txt_record("label._p2p._udp.local.")]));

        let private = "_p2p-f2a1._udp.local.";
        assert!(
            !has_peers(&[ptr_record(private, "x7k2.")], &[txt_record("x7k2.")]),
            "the label belongs to a private network"
        );
        assert!(!has_peers(
            &[ptr_record(private, "a._p2p-f2a1._udp.local.")],
            &[txt_record("a._p2p-f2a1._udp.local.")]
        ));
        assert!(!has_peers(&[txt_record("printer.local.")], &[]));
    }

    #[test]
    fn unrelated_message_is_ignored() {
        let printer = Record::from_rdata(name("_ipp._tcp.local."), 120, RData::PTR(PTR(name("p._ipp._tcp.local."))));
        assert_eq!(parse_response(&[printer], &[]), None);
        assert_eq!(parse(b"anything at all"), None);
        assert_eq!(parse(b""), None);
    }

    #[test]
    fn only_queries_for_service_count() {
        let parse_query = |service: &str| {
            let mut message = Message::new(0, MessageType::Query, OpCode::Query);
            message.queries = vec![Query::query(name(service), RecordType::PTR)];
            parse(&message.to_vec().expect("valid message"))
        };
        assert_eq!(parse(&encode_query().expect("valid message")), Some(Packet::Query));
        assert_eq!(parse_query("_P2P._udp.LOCAL."), Some(Packet::Query));
        assert_eq!(parse_query("_ipp._tcp.local."), None);
    }
}
