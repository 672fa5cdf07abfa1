//! Parses private keys in the formats that other programs and their users commonly save them in.

use data_encoding::{BASE64_NOPAD, HEXLOWER_PERMISSIVE};
use libp2p::identity::{Keypair, PublicKey, ecdsa, ed25519, rsa, secp256k1};
use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef, spki::SubjectPublicKeyInfoRef};
use sec1::EcPrivateKey;
use serde_json::Value;

use kadscope_engine::{
    dht::{PeerId, parse_peer_id},
    encoding,
};

const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const P256: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7");
const SECP256K1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.132.0.10");

/// The DER header of an octet string of 32 bytes.
const OCTET_STRING_32_HEADER: [u8; 2] = [0x04, 32];

/// The start of an Ed25519 private key in libp2p's protobuf format.
const ED25519_PROTOBUF_HEADER: [u8; 4] = [0x08, 0x01, 0x12, 64];

const PEM_BEGIN: &str = "-----BEGIN ";
const PEM_DASHES: &str = "-----";

/// The end of the PEM label of every private key.
const PRIVATE_KEY_LABEL: &str = "PRIVATE KEY";

/// Marks an encrypted key, either in the PEM label or, in the older format, in a header line.
const ENCRYPTED_MARKER: &str = "ENCRYPTED";

/// The start of the PEM label of an OpenSSH key.
const OPENSSH_LABEL: &str = "OPENSSH";

/// The reason why no private key could be parsed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum KeyError {
    #[error(
        "expected a libp2p protobuf key, a PEM or DER key from `openssl genpkey`, a raw Ed25519 key (32 or 64 bytes), \
         or a configuration file of Kubo, IPFS Cluster or js-libp2p. Keys may be encoded in hex or base64"
    )]
    UnknownFormat,
    #[error("the key is encrypted; decrypt it with `openssl pkey -in FILE -out COPY`")]
    Encrypted,
    #[error("OpenSSH keys are not supported; use a PEM key, e.g. from `openssl genpkey -algorithm ed25519`")]
    OpenSsh,
    #[error("found only a public key, certificate or peer ID")]
    NotPrivate,
    #[error(
        "the configuration has no private key (`Identity.PrivKey`, `private_key` or `privKey`); note that `ipfs \
         config show` omits it"
    )]
    MissingKey,
    #[error("unsupported RSA key; expected 2,048 to 4,096 bits")]
    UnsupportedRsaKey,
    #[error("unsupported key algorithm; expected Ed25519, RSA, or EC with P-256 or secp256k1")]
    UnsupportedAlgorithm,
    /// The JSON has a syntax error on this line.
    #[error("invalid JSON on line {0} of the configuration")]
    InvalidJson(usize),
    #[error("the private key does not match the peer ID in the file ({0})")]
    PeerIdMismatch(PeerId),
}

/// Returns whether the bytes are a private key in a binary format or a configuration file that says so.
pub(crate) fn is_declared_key(bytes: &[u8]) -> bool {
    matches!(parse_self_describing(bytes), Some(Ok(_)))
        || encoding::decode(bytes).is_some_and(|text| parse_json_config(&text).is_ok())
}

/// Detects the format of a private key and parses it.
pub(super) fn parse_key(bytes: &[u8]) -> Result<Keypair, KeyError> {
    if let Some(result) = parse_self_describing(bytes) {
        return result;
    }

    match (encoding::decode(bytes), parse_raw_ed25519(bytes)) {
        // The random bytes of a raw key can pass for UTF-16, but not for UTF-8 or for ASCII encoded as UTF-16.
        (Some(text), Some(raw_key)) if !text.is_ascii() && std::str::from_utf8(bytes).is_err() => Ok(raw_key),
        (Some(text), _) => parse_text(&text),
        (None, raw_key) => raw_key.ok_or(KeyError::UnknownFormat),
    }
}

/// Parses the binary formats that state the type of the key: libp2p's protobuf, PKCS#1, PKCS#8 and SEC1.
///
/// Returns `None` if the bytes are in none of these formats.
fn parse_self_describing(bytes: &[u8]) -> Option<Result<Keypair, KeyError>> {
    if let Ok(keypair) = Keypair::from_protobuf_encoding(bytes) {
        return Some(Ok(keypair));
    }

    // libp2p zeroes the buffer that it reads an RSA key from, so each attempt gets a copy.
    if let Ok(keypair) = Keypair::rsa_from_pkcs8(&mut bytes.to_vec()) {
        return Some(Ok(keypair));
    }
    if let Ok(keypair) = rsa::Keypair::try_decode_pkcs1(&mut bytes.to_vec()) {
        return Some(Ok(keypair.into()));
    }

    if let Ok(key_info) = PrivateKeyInfoRef::try_from(bytes) {
        return Some(parse_pkcs8(&key_info));
    }
    if let Ok(ec_key) = EcPrivateKey::try_from(bytes) {
        let curve = ec_key.parameters.and_then(sec1::EcParameters::named_curve);
        return Some(parse_ec_secret(curve, ec_key.private_key));
    }

    let is_public = PublicKey::try_decode_protobuf(bytes).is_ok() || SubjectPublicKeyInfoRef::try_from(bytes).is_ok();
    is_public.then_some(Err(KeyError::NotPrivate))
}

fn parse_pkcs8(key_info: &PrivateKeyInfoRef<'_>) -> Result<Keypair, KeyError> {
    let private_key = key_info.private_key.as_bytes();
    match key_info.algorithm.oid {
        ED25519 => {
            // The secret is wrapped in a second octet string.
            let secret = private_key.strip_prefix(&OCTET_STRING_32_HEADER).unwrap_or_default();
            Keypair::ed25519_from_bytes(secret.to_vec()).map_err(|_| KeyError::UnknownFormat)
        }
        // An RSA key only gets here if libp2p has already rejected it.
        RSA => Err(KeyError::UnsupportedRsaKey),
        sec1::ALGORITHM_OID => {
            let ec_key = EcPrivateKey::try_from(private_key).map_err(|_| KeyError::UnknownFormat)?;
            parse_ec_secret(key_info.algorithm.parameters_oid().ok(), ec_key.private_key)
        }
        _ => Err(KeyError::UnsupportedAlgorithm),
    }
}

fn parse_ec_secret(curve: Option<ObjectIdentifier>, secret: &[u8]) -> Result<Keypair, KeyError> {
    let keypair = match curve {
        Some(P256) => ecdsa::SecretKey::try_from_bytes(secret).map(|secret| ecdsa::Keypair::from(secret).into()),
        Some(SECP256K1) => {
            secp256k1::SecretKey::try_from_bytes(secret.to_vec()).map(|secret| secp256k1::Keypair::from(secret).into())
        }
        _ => return Err(KeyError::UnsupportedAlgorithm),
    };
    keypair.map_err(|_| KeyError::UnknownFormat)
}

/// Parses the 32 bytes of an Ed25519 secret key, optionally followed by the 32 bytes of its public key.
fn parse_raw_ed25519(bytes: &[u8]) -> Option<Keypair> {
    match bytes.len() {
        // This is a protobuf key that has been cut off, and would otherwise become a different identity.
        32 if bytes.starts_with(&ED25519_PROTOBUF_HEADER) => None,
        32 => Keypair::ed25519_from_bytes(bytes.to_vec()).ok(),
        64 => ed25519::Keypair::try_from_bytes(&mut bytes.to_vec()).ok().map(Keypair::from),
        _ => None,
    }
}

/// Parses a key in JSON, PEM, hex or base64. Quotes and separators that were copied along with it are ignored.
fn parse_text(text: &str) -> Result<Keypair, KeyError> {
    let text = text.trim_matches(|c: char| c.is_whitespace() || "\"'`“”„‘’‚,;".contains(c));
    if text.starts_with('{') {
        return parse_json_config(text);
    }

    let blocks = pem_blocks(text);
    match blocks.iter().find(|block| block.label.ends_with(PRIVATE_KEY_LABEL)) {
        Some(block) => parse_pem_private_key(block),
        None if blocks.is_empty() => parse_hex_or_base64(text),
        None => Err(KeyError::NotPrivate),
    }
}

/// Parses the key in a configuration file of Kubo (`Identity.PrivKey`), IPFS Cluster (`private_key`) or js-libp2p (`privKey`).
fn parse_json_config(text: &str) -> Result<Keypair, KeyError> {
    let config: Value = serde_json::from_str(text).map_err(|error| KeyError::InvalidJson(error.line()))?;
    let identity = find_field(&config, "Identity").unwrap_or(&config);
    let string_field = |name: &str| find_field(identity, name).and_then(Value::as_str);

    let encoded_key = string_field("PrivKey").or_else(|| string_field("private_key")).ok_or(KeyError::MissingKey)?;
    let keypair = parse_hex_or_base64(encoded_key)?;

    let stated_peer_id = string_field("PeerID").or_else(|| string_field("id")).and_then(parse_peer_id);
    match stated_peer_id {
        Some(peer_id) if peer_id != keypair.public().to_peer_id() => Err(KeyError::PeerIdMismatch(peer_id)),
        _ => Ok(keypair),
    }
}

/// Looks up a field of a JSON object. Like Kubo, this ignores the case of the name.
fn find_field<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

struct PemBlock<'a> {
    label: &'a str,
    body: &'a str,
}

fn pem_blocks(text: &str) -> Vec<PemBlock<'_>> {
    text.split(PEM_BEGIN)
        .skip(1)
        .filter_map(|block| block.split_once(PEM_DASHES))
        .map(|(label, rest)| PemBlock { label, body: rest.split(PEM_DASHES).next().unwrap_or_default() })
        .collect()
}

fn parse_pem_private_key(block: &PemBlock) -> Result<Keypair, KeyError> {
    if block.label.starts_with(OPENSSH_LABEL) {
        return Err(KeyError::OpenSsh);
    }
    if block.label.starts_with(ENCRYPTED_MARKER) || block.body.contains(ENCRYPTED_MARKER) {
        return Err(KeyError::Encrypted);
    }

    let der = decode_base64(block.body).ok_or(KeyError::UnknownFormat)?;
    parse_self_describing(&der).unwrap_or(Err(KeyError::UnknownFormat))
}

fn parse_hex_or_base64(text: &str) -> Result<Keypair, KeyError> {
    let bytes = decode_hex(text).or_else(|| decode_base64(text)).unwrap_or_default();
    if let Some(result) = parse_self_describing(&bytes) {
        return result;
    }
    if let Some(keypair) = parse_raw_ed25519(&bytes) {
        return Ok(keypair);
    }

    let is_ssh_public_key = text.starts_with("ssh-") || text.starts_with("ecdsa-");
    if is_ssh_public_key || parse_peer_id(text).is_some() {
        Err(KeyError::NotPrivate)
    } else {
        Err(KeyError::UnknownFormat)
    }
}

/// Decodes hex digits, which may have a `0x` prefix and be grouped by whitespace or colons.
fn decode_hex(text: &str) -> Option<Vec<u8>> {
    let digits = text.replace(|c: char| c.is_whitespace() || c == ':', "");
    let digits = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")).unwrap_or(&digits);
    HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok()
}

/// Decodes base64 in the standard or the URL-safe alphabet, with or without padding and line breaks.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let joined: String = text.lines().map(str::trim).collect();
    let standard = joined.replace('-', "+").replace('_', "/");
    BASE64_NOPAD.decode(standard.trim_end_matches('=').as_bytes()).ok()
}

#[cfg(test)]
mod tests;
