//! Tests with keys from `openssl genpkey` and other programs, in every supported format.
//!
//! The expected peer IDs were derived, as the libp2p specification describes, from the output of `openssl pkey
//! -pubout`.

use data_encoding::{BASE64, BASE64_MIME, BASE64URL_NOPAD, HEXLOWER, HEXUPPER};

use super::*;

const ED25519_PEM: &str = include_str!("../../../tests/keys/ed25519.pem");
const ED25519_ID: &str = "12D3KooWSNDoH6irZ5CUnApXsTr4vE8oZc25BJ6VufZkWGd8UaaB";
const RSA_PK8: &[u8] = include_bytes!("../../../tests/keys/rsa.pk8");
const RSA_ID: &str = "QmUhEEsbobNUTZN1WRbULWyfAAaWzPTXtAaLVR47gLH1Vj";

fn peer_id(bytes: &[u8]) -> Result<String, KeyError> {
    parse_key(bytes).map(|key| key.public().to_peer_id().to_string())
}

fn peer_id_from_text(text: &str) -> Result<String, KeyError> {
    peer_id(text.as_bytes())
}

/// Returns the DER bytes in a PEM block.
fn decode_pem(pem: &str) -> Vec<u8> {
    let base64: String = pem.lines().filter(|line| !line.starts_with(PEM_DASHES)).collect();
    BASE64.decode(base64.as_bytes()).expect("valid base64")
}

/// Returns the secret key of the Ed25519 sample.
fn ed25519_secret() -> Vec<u8> {
    decode_pem(ED25519_PEM)[16..].to_vec()
}

fn encode_pem(label: &str, bytes: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}-----END {label}-----\n", BASE64_MIME.encode(bytes))
}

#[test]
fn openssl_keys_are_read_as_pem_and_der() {
    for (sample, expected) in [
        (ED25519_PEM, ED25519_ID),
        (include_str!("../../../tests/keys/p256.pem"), "QmYoAY7fDUktjwBXTHLQMyW63qmP75aP7MzyY5rv5q2WVR"),
        (include_str!("../../../tests/keys/secp256k1.pem"), "16Uiu2HAmAs2n3Gth2pfEnscWuPjMjZjhG9XvNmqEVzCpCfLfxHPF"),
        (include_str!("../../../tests/keys/rsa-pkcs1.pem"), RSA_ID),
        (&encode_pem("PRIVATE KEY", RSA_PK8), RSA_ID),
    ] {
        assert_eq!(peer_id_from_text(sample).as_deref(), Ok(expected), "{sample}");
        assert_eq!(peer_id(&decode_pem(sample)).as_deref(), Ok(expected), "DER of {sample}");
    }

    // In this file, a block with the curve parameters precedes the key.
    let with_parameters = include_str!("../../../tests/keys/secp256k1-sec1.pem");
    assert_eq!(
        peer_id_from_text(with_parameters).as_deref(),
        Ok("16Uiu2HAm2doMuFTDdkqdFhG9cfbcx7WQNaYAkq82biMpJpaqUGPm")
    );
}

#[test]
fn ed25519_is_read_raw_and_encoded() {
    let key = parse_key(&ed25519_secret()).expect("32 bytes");
    let pair = key.clone().try_into_ed25519().expect("an Ed25519 key").to_bytes();
    for bytes in
        [ed25519_secret(), pair.to_vec(), key.to_protobuf_encoding().expect("encode the key"), decode_pem(ED25519_PEM)]
    {
        assert_eq!(peer_id(&bytes).as_deref(), Ok(ED25519_ID), "{bytes:?}");
        let base64 = BASE64.encode(&bytes);
        let wrapped: Vec<_> =
            base64.as_bytes().chunks(40).map(|line| std::str::from_utf8(line).expect("ASCII")).collect();
        for text in [
            HEXLOWER.encode(&bytes),
            format!("0x{}\n", HEXUPPER.encode(&bytes)),
            format!("{bytes:02x?}").replace(['[', ']'], "").replace(", ", ":"), // as `openssl pkey -text` prints it
            format!("{bytes:02x?}").replace(['[', ']'], "").replace(", ", "\n"),
            BASE64URL_NOPAD.encode(&bytes),
            format!("{}\r\n", wrapped.join("\r\n")),
            format!("\u{feff}{base64}\n"),
            format!("\"{base64}\",\n"),
            format!("“{base64}”"),
            base64,
        ] {
            assert_eq!(peer_id_from_text(&text).as_deref(), Ok(ED25519_ID), "{text:?}");
            let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert_eq!(peer_id(&utf16).as_deref(), Ok(ED25519_ID), "{text:?} in UTF-16");
        }
    }
}

#[test]
fn configurations_of_kubo_and_js_are_read() {
    let key =
        BASE64.encode(&parse_key(&ed25519_secret()).expect("a key").to_protobuf_encoding().expect("encode the key"));
    let kubo = format!(
        "{{\n  \"API\": {{\"HTTPHeaders\": {{}}}},\n  \"Identity\": {{\n    \"PeerID\": \"{ED25519_ID}\",\n    \"PrivKey\": \
         \"{key}\"\n  }}\n}}\n"
    );
    let js = format!("{{\"id\":\"{ED25519_ID}\",\"privKey\":\"{key}\",\"pubKey\":\"CAESIA\"}}");
    for text in [&kubo, &js, &kubo.replace('\n', "\r\n"), &format!("\u{feff}{js}")] {
        assert_eq!(peer_id_from_text(text).as_deref(), Ok(ED25519_ID), "{text}");
    }

    let mismatched = kubo.replace(ED25519_ID, RSA_ID);
    assert_eq!(peer_id_from_text(&mismatched), Err(KeyError::PeerIdMismatch(RSA_ID.parse().expect("a peer ID"))));

    for without_key in [format!("{{\"Identity\":{{\"PeerID\":\"{ED25519_ID}\"}}}}"), "{}".to_owned()] {
        assert_eq!(peer_id_from_text(&without_key), Err(KeyError::MissingKey), "{without_key}");
    }
}

#[test]
fn identity_of_ipfs_cluster_is_read() {
    let key = parse_key(&ed25519_secret()).expect("a key").to_protobuf_encoding().expect("encode the key");
    let cluster = format!("{{\n    \"id\": \"{ED25519_ID}\",\n    \"private_key\": \"{}\"\n}}", BASE64.encode(&key));
    assert_eq!(peer_id_from_text(&cluster).as_deref(), Ok(ED25519_ID));

    let mismatched = cluster.replace(ED25519_ID, RSA_ID);
    assert_eq!(peer_id_from_text(&mismatched), Err(KeyError::PeerIdMismatch(RSA_ID.parse().expect("a peer ID"))));
}

#[test]
fn unusable_key_is_rejected_with_a_reason() {
    let public = parse_key(&ed25519_secret()).expect("a key").public();
    let protobuf = public.encode_protobuf();
    for (text, expected) in [
        (include_str!("../../../tests/keys/encrypted.pem"), KeyError::Encrypted),
        (include_str!("../../../tests/keys/encrypted-sec1.pem"), KeyError::Encrypted),
        (include_str!("../../../tests/keys/x25519.pem"), KeyError::UnsupportedAlgorithm),
        (include_str!("../../../tests/keys/rsa-1024.pem"), KeyError::UnsupportedRsaKey),
        (&encode_pem("OPENSSH PRIVATE KEY", b"openssh-key-v1\0"), KeyError::OpenSsh),
        (&encode_pem("PUBLIC KEY", &protobuf), KeyError::NotPrivate),
        (&encode_pem("CERTIFICATE", &protobuf), KeyError::NotPrivate),
        ("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ a@b", KeyError::NotPrivate),
        (ED25519_ID, KeyError::NotPrivate),
        (&BASE64.encode(&protobuf), KeyError::NotPrivate),
        (&HEXLOWER.encode(&ed25519_secret()[1..]), KeyError::UnknownFormat),
        ("{\n\"Identity\": {},\n}", KeyError::InvalidJson(3)),
    ] {
        assert_eq!(peer_id_from_text(text), Err(expected), "{text}");
    }
}

#[test]
fn truncated_protobuf_key_is_rejected() {
    let bytes = parse_key(&ed25519_secret()).expect("a key").to_protobuf_encoding().expect("encode the key");
    for len in 1..bytes.len() {
        assert!(parse_key(&bytes[..len]).is_err(), "{len} bytes");
    }
}

#[test]
fn text_with_the_length_of_a_key_is_rejected() {
    for text in ["32 characters, and not a key at a", "Müllers Notizen, nur zum Ansehen"] {
        let bytes = &text.as_bytes()[..32];
        assert_eq!(peer_id(bytes), Err(KeyError::UnknownFormat), "{text}");
    }

    let utf16: Vec<u8> = "\u{feff}sixteen letters".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(utf16.len(), 32);
    assert_eq!(peer_id(&utf16), Err(KeyError::UnknownFormat));

    let mismatched_pair = [ed25519_secret(), vec![7; 32]].concat();
    assert_eq!(peer_id(&mismatched_pair), Err(KeyError::UnknownFormat), "the public key belongs to another secret key");
}
