//! Tests of how commands interpret CIDs, peer IDs and IPNS names. Every encoding of a name yields the same key, and
//! ordinary text is never mistaken for a name.

use cid::{CidGeneric, multibase::Base, multihash::Multihash};
use kadscope_engine::{
    command::{Command, Context, DialTarget, Interpretation, NameMatch, NodeCommand, interpret, parse},
    dht::{
        Key, Kind, NodeEvent, Outcome, PeerId, Position, QueryId, SessionInfo, Timestamp, Via,
        name::{Name, display_key},
        short_id,
    },
    event::Event,
    glossary,
    state::{Query, State},
    testing::query_started,
};
use libp2p::identity::Keypair;
use proptest::{collection::vec, prelude::*, sample::select};

type Cid = CidGeneric<128>;

/// Multicodec code of a libp2p public key.
const LIBP2P_KEY_CODEC: u64 = 0x72;
/// Multicodec code of raw binary content.
const RAW_CODEC: u64 = 0x55;

/// The CIDs of the text `hello`, in versions 0 and 1.
const HELLO_V0: &str = "QmRN6wdp1S2A5EtjW9A3M1vKSBuQQGcgvuhoMUoEz4iiT5";
const HELLO_V1: &str = "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";

const PEER: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";

/// Every multibase encoding whose output is a single word on the command line.
const BASES: [Base; 23] = [
    Base::Base2,
    Base::Base8,
    Base::Base10,
    Base::Base16Lower,
    Base::Base16Upper,
    Base::Base32Lower,
    Base::Base32Upper,
    Base::Base32PadLower,
    Base::Base32PadUpper,
    Base::Base32HexLower,
    Base::Base32HexUpper,
    Base::Base32HexPadLower,
    Base::Base32HexPadUpper,
    Base::Base32Z,
    Base::Base36Lower,
    Base::Base36Upper,
    Base::Base58Flickr,
    Base::Base58Btc,
    Base::Base64,
    Base::Base64Pad,
    Base::Base64Url,
    Base::Base64UrlPad,
    Base::Base256Emoji,
];

fn find_no_peer(_: &str) -> NameMatch {
    NameMatch::None
}

/// Parses a command and returns its key argument.
fn parse_key(line: &str) -> Key {
    match parse(line, Context::new(&find_no_peer)) {
        Ok(Command::Node(
            NodeCommand::Get { key }
            | NodeCommand::Put { key, .. }
            | NodeCommand::Provide { key, .. }
            | NodeCommand::Providers { key }
            | NodeCommand::Closest { key }
            | NodeCommand::Remove { key }
            | NodeCommand::Unprovide { key },
        )) => key,
        other => panic!("{line}: {other:?}"),
    }
}

fn parse_peer(word: &str) -> PeerId {
    match parse(&format!("forget {word}"), Context::new(&find_no_peer)) {
        Ok(Command::Node(NodeCommand::Forget { peer })) => peer,
        other => panic!("{word}: {other:?}"),
    }
}

/// Returns the hint that the prompt shows for a line.
fn hint(line: &str) -> Option<String> {
    interpret(line, Context::new(&find_no_peer)).map(|meaning| meaning.to_string())
}

#[test]
fn cid_becomes_multihash_for_provider_commands() {
    for cid in [HELLO_V0, HELLO_V1] {
        for word in [
            cid.to_owned(),
            format!("/ipfs/{cid}"),
            format!("/ipfs/{cid}/docs/index.html"),
            format!("ipfs://{cid}"),
            format!("ipfs://{cid}/docs?a=b#c"),
        ] {
            for command in ["provide", "providers", "unprovide", "closest"] {
                assert_eq!(parse_key(&format!("{command} {word}")), Key::sha256_multihash("hello"), "{command} {word}");

                let quoted = parse_key(&format!("{command} \"{word}\""));
                assert_eq!(quoted, Key::new(word.as_str()), "a quoted word is text");
            }

            for line in [format!("get {word}"), format!("put {word} x"), format!("remove {word}")] {
                assert_eq!(parse_key(&line), Key::new(word.as_str()), "{line}");
                assert_eq!(interpret(&line, Context::new(&find_no_peer)), Some(Interpretation::CidAsText), "{line}");
            }
        }
    }
}

#[test]
fn ipns_key_is_prefix_and_peer_id_bytes() {
    let peer: PeerId = PEER.parse().expect("valid peer ID");
    for (prefix, words) in [
        (
            "/ipns/",
            vec![format!("/ipns/{PEER}"), format!("ipns://{PEER}"), format!("/ipns/{}/a/b", encode_base36(&peer))],
        ),
        ("/pk/", vec![format!("/pk/{PEER}"), format!("/pk/{}", encode_base36(&peer))]),
    ] {
        let expected = Key::new([prefix.as_bytes(), &peer.to_bytes()].concat());
        for word in words {
            for command in ["get", "remove", "providers", "closest"] {
                assert_eq!(parse_key(&format!("{command} {word}")), expected, "{command} {word}");
            }
            assert_eq!(parse_key(&format!("put {word} x")), expected);
        }
        assert_eq!(parse_key(&format!("get {}", display_key(&expected))), expected, "the displayed form can be typed");
    }
}

#[test]
fn hint_explains_how_argument_is_interpreted() {
    let digest = "sha2-256 2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";
    for (line, expected) in [
        (format!("providers {HELLO_V1}"), Some(format!("CID → {digest}"))),
        (format!("providers {HELLO_V0}"), Some(format!("CID or peer → {digest}"))),
        ("providers hash:hello".to_owned(), Some(digest.to_owned())),
        (format!("closest {PEER}"), Some(format!("peer {PEER}"))),
        (format!("forget /ip4/1.2.3.4/tcp/1/p2p/{PEER}"), Some(format!("peer {PEER}"))),
        (format!("get /ipns/{PEER}"), Some(format!("IPNS record of peer {PEER}"))),
        (format!("put /pk/{PEER}"), Some(format!("public key of peer {PEER}"))),
        (format!("put {HELLO_V1}"), Some("this CID is treated as text; for CIDs, use provide or providers".to_owned())),
        (format!("providers \"{HELLO_V1}\""), None),
        ("get greeting".to_owned(), None),
        ("providers".to_owned(), None),
        ("frobnicate".to_owned(), None),
    ] {
        assert_eq!(hint(&line), expected, "{line}");
    }
}

#[test]
fn hint_warns_that_malformed_name_is_used_as_text() {
    for word in ["/ipfs/foo", "https://example.org/film", "/ip4/1.2.3.4/tcp/4001", "n99"] {
        for command in ["provide", "providers", "closest"] {
            let line = format!("{command} {word}");
            assert_eq!(interpret(&line, Context::new(&find_no_peer)), Some(Interpretation::ResemblesName), "{line}");
            assert_eq!(
                interpret(&format!("{command} \"{word}\""), Context::new(&find_no_peer)),
                None,
                "a quoted word is text"
            );
        }
    }

    for word in ["greeting", "/x/a", "Qm", "n", "bafy", "httpd", "k51"] {
        assert!(interpret(&format!("provide {word}"), Context::new(&find_no_peer)).is_none(), "{word}");
    }
}

#[test]
fn damaged_cid_is_rejected_by_commands_that_expect_cids() {
    for word in [
        "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yez0",
        "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4",
        "bafkreibm6jg3ux5q",
        "QmRN6wdp1S2A5EtjW9A3M1vKSBuQQGcgvuhoMUoEz4iiT0",
        "/ipfs/bafkreibm6jg3ux5q/film",
        "https://ipfs.io/ipfs/bafkreibm6jg3ux5q/film",
        "https://bafkreibm6jg3ux5q.ipfs.dweb.link/film",
    ] {
        for command in ["provide", "providers", "closest"] {
            let error = parse(&format!("{command} {word}"), Context::new(&find_no_peer)).expect_err(word).to_string();
            assert!(error.contains("is not a valid CID or peer ID; it may be truncated or mistyped"), "{error}");
            assert_eq!(parse_key(&format!("{command} \"{word}\"")), Key::new(word), "a quoted word is text");
        }
        assert_eq!(parse_key(&format!("get {word}")), Key::new(word), "values are stored under any text");
    }
}

#[test]
fn dnslink_and_truncated_ipns_names_are_rejected() {
    for (word, reason) in [
        ("/ipns/docs.ipfs.tech", "is stored in DNS"),
        ("https://ipfs.io/ipns/docs.ipfs.tech/a", "is stored in DNS"),
        ("/ipns/k51qzi5uqu5dlvj2baxnq", "it may be truncated or mistyped"),
    ] {
        for command in ["get", "providers"] {
            let error = parse(&format!("{command} {word}"), Context::new(&find_no_peer)).expect_err(word).to_string();
            assert!(error.contains(reason), "{error}");
            assert_eq!(parse_key(&format!("{command} \"{word}\"")), Key::new(word), "a quoted word is text");
        }
    }
}

#[test]
fn gateway_url_is_equivalent_to_its_path() {
    for (link, path) in [
        (format!("https://ipfs.io/ipfs/{HELLO_V0}"), format!("/ipfs/{HELLO_V0}")),
        (format!("http://127.0.0.1:8080/ipfs/{HELLO_V1}/a/b?filename=c.txt"), format!("/ipfs/{HELLO_V1}")),
        (format!("https://{HELLO_V1}.ipfs.dweb.link/a/b"), format!("/ipfs/{HELLO_V1}")),
        (format!("https://{HELLO_V1}.ipfs.dweb.link"), format!("/ipfs/{HELLO_V1}")),
        (format!("dweb:/ipfs/{HELLO_V1}"), format!("/ipfs/{HELLO_V1}")),
        (format!("https://ipfs.io/ipns/{PEER}/a"), format!("/ipns/{PEER}")),
    ] {
        for command in ["provide", "providers", "closest"] {
            assert_eq!(parse_key(&format!("{command} {link}")), parse_key(&format!("{command} {path}")), "{link}");
        }
    }
    assert_eq!(parse_key(&format!("get https://ipfs.io/ipns/{PEER}")), parse_key(&format!("get /ipns/{PEER}")));
}

/// Students who hash the base58 text of a peer ID get a different node order, so the glossary must mention decoding.
#[test]
fn position_is_hash_of_decoded_peer_id() {
    let position = Position::from_peer(&parse_peer(PEER));
    // This digest was computed independently with Python's hashlib.
    let expected = "566b086a16b7d002b1b1f465d5f837985b1fbde5d760234fc435819fea030b39";
    assert_eq!(Base::Base16Lower.encode(position.bytes()), expected);

    let is_explained =
        glossary::search("hash").into_iter().any(|(_, entry)| entry.definition.contains("decoded from base58"));
    assert!(is_explained, "the glossary should say that the peer ID is decoded first");
}

#[test]
fn uppercase_scheme_and_cid_encoded_peer_id_are_accepted() {
    assert_eq!(parse_key(&format!("provide IPFS://{HELLO_V0}/a/b")), parse_key(&format!("provide {HELLO_V0}")));

    let peer: PeerId = PEER.parse().expect("valid peer ID");
    for id in [encode_base36(&peer), encode_as_cid(&peer, Base::Base32Lower)] {
        let line = format!("forget /ip4/127.0.0.1/tcp/4001/p2p/{id}");
        assert_eq!(
            parse(&line, Context::new(&find_no_peer)),
            Ok(Command::Node(NodeCommand::Forget { peer })),
            "{line}"
        );
    }
}

#[test]
fn addresses_and_peer_ids_are_distinguished() {
    assert!(parse("forget /ip4/1.2.3.4/tcp/1", Context::new(&find_no_peer)).is_err());

    let address = "/ip4/1.2.3.4/tcp/1";
    let dial = |line: &str| match parse(line, Context::new(&find_no_peer)) {
        Ok(Command::Node(NodeCommand::Dial(target))) => target,
        other => panic!("{line}: {other:?}"),
    };
    for suffix in ["", "/"] {
        assert_eq!(
            dial(&format!("dial {address}{suffix}")),
            DialTarget::Address(address.parse().expect("valid multiaddr"))
        );
    }

    let peer: PeerId = PEER.parse().expect("valid peer ID");
    for word in [PEER.to_owned(), format!("/p2p/{PEER}"), encode_base36(&peer)] {
        assert_eq!(dial(&format!("dial {word}")), DialTarget::Peer(peer), "{word}");
    }
}

#[test]
fn ordinary_words_stay_text() {
    for word in [
        "",
        "a",
        "f",
        "b",
        "k",
        "z",
        "Q",
        "Qm",
        "bafk",
        "greeting",
        "baffled",
        "bafflement",
        "kadscope",
        "922347776",
        "91234567890123456789",
        "0155",
        "f0155",
        "f00d",
        "facade",
        "deadbeef",
        "F00D",
        "71234567",
        "0101010101010101",
        "user:42",
        "/t/a",
        "/ipfs/",
        "/ipfs/greeting",
        "ipfs://",
        "/ipns/",
        "/ipns/greeting",
        "/pk/x",
        "/p2p/",
        "zebra",
        "mail@example.org",
        "550e8400-e29b-41d4-a716-446655440000",
        "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824",
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
        "d41d8cd98f00b204e9800998ecf8427e",
        "f1c1c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
        "🚀",
        "🚀🪐",
        "grün",
        "键",
    ] {
        assert_eq!(Name::parse(word), None, "{word}");
    }
}

/// Returns how the target of a query for `key` is displayed by a node that knows the given peers.
fn displayed_target(key: Key, known: &[PeerId]) -> String {
    let mut state = State::new(SessionInfo::new(PeerId::random()));
    for peer in known {
        let event = Event::Node(NodeEvent::PeerDiscovered { peer: *peer, via: Via::Dial, addresses: Vec::new() });
        state.apply(&event, Timestamp(1));
    }

    let query = QueryId(1);
    state.apply(&query_started(query, Kind::Closest, key, Vec::new()).into(), Timestamp(2));
    state.queries.get(query).expect("the query should exist").format_target().into()
}

#[test]
fn query_target_is_displayed_in_most_specific_form() {
    let hello = Key::sha256_multihash("hello");
    let peer_with_same_hash: PeerId = HELLO_V0.parse().expect("valid peer ID");
    assert!(displayed_target(hello.clone(), &[]).starts_with("sha2-256 2cf24d"));
    assert_eq!(displayed_target(hello, &[peer_with_same_hash]), format!("peer {}", short_id(&peer_with_same_hash)));
    let peer: PeerId = PEER.parse().expect("valid peer ID");
    assert_eq!(displayed_target(Key::new(peer.to_bytes()), &[]), format!("peer {}", short_id(&peer)));
    assert_eq!(
        displayed_target(parse_key(&format!("get /ipns/{PEER}")), &[]),
        format!("/ipns/{}", encode_base36(&peer))
    );
}

#[test]
fn get_and_put_explain_that_cids_have_no_values() {
    for (kind, cid, is_explained) in [
        (Kind::Get, HELLO_V1, true),
        (Kind::Put, HELLO_V0, true),
        (Kind::Get, "greeting", false),
        (Kind::Providers, HELLO_V1, false),
    ] {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let query = QueryId(1);
        state.apply(&query_started(query, kind, Key::new(cid), Vec::new()).into(), Timestamp(1));
        let finished =
            NodeEvent::QueryFinished { query, asked: 0, answered: 0, failed: 0, outcome: Outcome::default() };
        state.apply(&Event::Node(finished), Timestamp(2));

        let output = state.queries.get(query).and_then(Query::format_result).expect("the query has ended");
        assert_eq!(output.contains("Values are not stored under CIDs"), is_explained, "{kind:?} {cid}: {output}");
    }
}

fn encode_base36(peer: &PeerId) -> String {
    encode_as_cid(peer, Base::Base36Lower)
}

fn encode_as_cid(peer: &PeerId, base: Base) -> String {
    let hash = Multihash::<128>::from_bytes(&peer.to_bytes()).expect("a peer ID is a multihash");
    Cid::new_v1(LIBP2P_KEY_CODEC, hash).to_string_of_base(base).expect("CIDv1 supports every base")
}

/// Generates both kinds of peer ID: those that embed the public key, and those that contain its hash.
fn peers() -> impl Strategy<Value = PeerId> {
    let inline = any::<[u8; 32]>().prop_map(|secret| {
        let key = Keypair::ed25519_from_bytes(secret).expect("any 32 bytes are a key");
        key.public().to_peer_id()
    });
    let hashed = any::<[u8; 32]>().prop_map(|digest| {
        PeerId::from_bytes(&[&[0x12, 0x20], digest.as_slice()].concat()).expect("valid sha2-256 multihash")
    });
    prop_oneof![inline, hashed]
}

proptest! {
    #[test]
    fn cid_yields_same_key_in_every_base(
        digest in vec(any::<u8>(), 20..=64),
        code in select(vec![0x00_u64, 0x11, 0x12, 0x13, 0x1e, 0xb220]),
        codec in select(vec![0x55_u64, 0x70, 0x71, 0x0129]),
        base in select(BASES.to_vec()),
        (prefix, suffix) in select(vec![("", ""), ("/ipfs/", ""), ("/ipfs/", "/a/b"), ("ipfs://", "/x")]),
    ) {
        let hash = Multihash::<128>::wrap(code, &digest).expect("the digest fits into 128 bytes");
        let cid = Cid::new_v1(codec, hash).to_string_of_base(base).expect("CIDv1 supports every base");
        let word = format!("{prefix}{cid}{suffix}");

        prop_assert_eq!(parse_key(&format!("providers {word}")), Key::new(hash.to_bytes()), "{}", word);
        prop_assert_eq!(parse_key(&format!("get {word}")), Key::new(word.as_str()), "{}", word);
    }

    #[test]
    fn short_cid_is_accepted_with_ipfs_prefix(content in vec(any::<u8>(), 0..20)) {
        let hash = Multihash::<128>::wrap(0, &content).expect("the digest fits into 128 bytes");
        let cid = Cid::new_v1(RAW_CODEC, hash);
        for base in BASES {
            let word = cid.to_string_of_base(base).expect("CIDv1 supports every base");
            prop_assert_eq!(parse_key(&format!("providers /ipfs/{word}")), Key::new(hash.to_bytes()), "{}", word);
        }

        let key = parse_key(&format!("providers {cid}"));
        prop_assert_eq!(key, Key::new(hash.to_bytes()), "the default encoding needs no prefix");
    }

    #[test]
    fn peer_id_is_accepted_in_every_encoding(peer in peers(), base in select(BASES.to_vec())) {
        let cid = encode_as_cid(&peer, base);
        for word in [
            peer.to_string(), cid.clone(), format!("/p2p/{peer}"), format!("/ip4/1.2.3.4/udp/4001/quic-v1/p2p/{peer}"),
        ] {
            prop_assert_eq!(parse_peer(&word), peer, "{}", word);
            prop_assert_eq!(parse_key(&format!("closest {word}")), Key::new(peer.to_bytes()), "{}", word);
        }

        let ipns_key = Key::new([b"/ipns/".as_slice(), &peer.to_bytes()].concat());
        prop_assert_eq!(parse_key(&format!("get /ipns/{cid}")), ipns_key, "{}", cid);
    }

    #[test]
    fn random_word_is_not_mistaken_for_name(word in prop_oneof![
        "[a-z]{1,40}", "[A-Z]{1,40}", "[0-9]{1,40}", "[0-9a-f]{1,64}", "[0-9A-F]{1,64}", "[a-zA-Z0-9_-]{1,40}",
        "(baf|bag|k5|k2|z|f01|F01|m|u)[a-z0-9]{0,60}", "/[a-z]{1,8}/[a-zA-Z0-9]{1,50}",
        // With exactly 44 characters after `Qm`, about one word in 80 is a valid version 0 CID.
        "Qm([a-z0-9]{0,43}|[a-z0-9]{45,60})",
    ]) {
        prop_assert_eq!(Name::parse(&word), None, "{}", word);
    }
}
