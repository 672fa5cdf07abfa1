//! Parsing and formatting of the names that users type: CIDs, peer IDs in any encoding, and the keys of IPNS and public
//! key records.
//!
//! ```text
//!   bafkrei… zb2rh… /ipfs/Qm… ipfs://Qm…   CID           its multihash is the key of its providers
//!   12D3… Qm… 16Uiu2… bafz… k51… /…/p2p/…  peer ID       also a multihash, in a different base
//!   /ipns/NAME  /pk/PEER                   record name   the key is the prefix plus the bytes of the ID
//!   https://HOST/ipfs/CID/…                link          equivalent to the path, for any gateway
//! ```
//!
//! The formats are defined by the multiformats (CID, multibase, multihash), libp2p peer ID and IPNS specifications.

use std::{borrow::Cow, fmt, iter, net::SocketAddr, str::FromStr as _};

use cid::{CidGeneric, Version, multibase::Base, multihash::Multihash};
use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};

use super::{
    Key, hex,
    id_space::{IdSpace, is_number, key_bits},
};

/// A CID whose digest has at most 128 bytes, the limit of go-ipfs.
pub type Cid = CidGeneric<128>;

/// The multicodec of a CID that is a peer ID.
const LIBP2P_KEY_CODEC: u64 = 0x72;
/// The multicodec of a CID whose content is plain bytes.
const RAW_CODEC: u64 = 0x55;
/// The multicodec of sha2-256.
const SHA2_256_CODE: u64 = 0x12;
/// The multicodec of the identity hash, whose digest is the content itself.
const IDENTITY_HASH_CODE: u64 = 0x00;
/// The length in bytes of the shortest peer ID in use, a sha2-256 multihash. Shorter input may parse as well, but only
/// by accident.
const MIN_PEER_ID_BYTES: usize = 34;
/// The length in bytes of the shortest digest (sha1) that an ordinary word cannot contain by accident. Shorter CIDs are
/// accepted only after a prefix such as `/ipfs/`.
const MIN_DIGEST_BYTES: usize = 20;
/// The length from which a word may be a CID or peer ID. The shortest ID in use is slightly longer.
const MIN_ID_CHARS: usize = 40;
/// Prefixes that occur only in CIDs and peer IDs. Even a short word with such a prefix is taken for a truncated ID.
const UNAMBIGUOUS_ID_PREFIXES: [&str; 6] = ["bafybei", "bafkrei", "bafzaaj", "k51qzi5uqu5", "12D3KooW", "16Uiu2HA"];
/// Prefixes of CIDs and peer IDs that also occur in a few ordinary words.
const LIKELY_ID_PREFIXES: [&str; 8] = ["Qm", "bafy", "bafk", "bafz", "k51", "12D3KooW", "16Uiu2", "zdj7"];
/// Prefixes of paths and links that usually contain a name.
const LINK_PREFIXES: [&str; 9] =
    ["/ipfs/", "ipfs://", "/ipns/", "ipns://", "/pk/", "/p2p/", "dweb:", "http://", "https://"];
/// The length of the longest word to parse. The limit is far above any real name, and bounds the quadratic cost of
/// decoding base58.
const MAX_WORD_LEN: usize = 2_000;

/// A word that denotes content, a peer or a record, as opposed to plain text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Name {
    Content(Cid),
    Peer(PeerId),
    /// A sha2-256 multihash in base58, which is both a valid version 0 CID and a valid peer ID.
    ContentOrPeer(PeerId),
    /// The key of an IPNS record or a public key record.
    Record(Namespace, PeerId),
}

/// The namespaces of records whose key contains a peer ID.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Namespace {
    /// Records that hold the current target of an IPNS name.
    Ipns,
    /// Records that hold a public key that is too long to be embedded in its peer ID.
    Pk,
}

impl Namespace {
    pub fn prefix(self) -> &'static str {
        match self {
            Self::Ipns => "/ipns/",
            Self::Pk => "/pk/",
        }
    }
}

impl Name {
    /// Parses a word. Returns `None` if it is plain text.
    pub fn parse(word: &str) -> Option<Self> {
        if word.len() > MAX_WORD_LEN {
            return None;
        }
        let path = resolve_gateway_link(word);
        parse_record_path(&path).or_else(|| parse_content_path(&path)).or_else(|| parse_bare_id(&path))
    }

    /// Returns the DHT key for this name: a multihash, preceded by the namespace in the case of a record.
    pub fn key(&self) -> Key {
        match self {
            Self::Content(cid) => Key::new(cid.hash().to_bytes()),
            Self::Peer(peer) | Self::ContentOrPeer(peer) => Key::new(peer.to_bytes()),
            Self::Record(namespace, peer) => Key::new([namespace.prefix().as_bytes(), &peer.to_bytes()].concat()),
        }
    }

    /// Returns the peer ID if this name can denote a peer.
    pub fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Peer(peer) | Self::ContentOrPeer(peer) => Some(*peer),
            Self::Content(_) | Self::Record(..) => None,
        }
    }
}

/// Parses `/ipns/NAME` and `/pk/PEER`, optionally followed by a path. Names that are not peer IDs, such as domains,
/// have no record in the DHT.
fn parse_record_path(word: &str) -> Option<Name> {
    let (namespace, path) = match strip_ipns_prefix(word) {
        Some(path) => (Namespace::Ipns, path),
        None => (Namespace::Pk, word.strip_prefix("/pk/")?),
    };
    let name = candidate_ids(path).find_map(parse_bare_id)?;
    Some(Name::Record(namespace, name.peer()?))
}

/// Parses `/ipfs/CID` and `ipfs://CID`, optionally followed by a path. After such a prefix, any CID is accepted,
/// however short.
fn parse_content_path(word: &str) -> Option<Name> {
    let path = strip_ipfs_prefix(word)?;
    candidate_ids(path).find_map(|id| parse_bare_id(id).or_else(|| Cid::from_str(id).ok().map(Name::Content)))
}

/// Converts a link to an IPFS gateway to the equivalent path, and returns any other word unchanged.
fn resolve_gateway_link(word: &str) -> Cow<'_, str> {
    gateway_path(word).map_or(Cow::Borrowed(word), Cow::Owned)
}

/// Returns the path that a gateway link refers to, e.g. `/ipfs/CID/file`.
///
/// The name is either in the path of the link, or in its host, as in `https://CID.ipfs.example.org/file`.
fn gateway_path(word: &str) -> Option<String> {
    let is_ipfs_path = |path: &str| path.starts_with("/ipfs/") || path.starts_with("/ipns/");
    if let Some(path) = strip_prefix_ignore_case(word, "dweb:") {
        return is_ipfs_path(path).then(|| path.to_owned());
    }

    let link = strip_prefix_ignore_case(word, "https://").or_else(|| strip_prefix_ignore_case(word, "http://"))?;
    let host = link.split('/').next()?;
    let path = &link[host.len()..];
    if is_ipfs_path(path) {
        return Some(path.to_owned());
    }

    let mut labels = host.split('.');
    let name = labels.next()?;
    let namespace = labels.next()?;
    matches!(namespace, "ipfs" | "ipns").then(|| format!("/{namespace}/{name}{path}"))
}

/// Returns whether a word that failed to parse is certainly a truncated or mistyped CID or peer ID.
pub fn is_malformed_id(word: &str) -> bool {
    let word = resolve_gateway_link(word);
    let path = strip_ipfs_prefix(&word).or_else(|| strip_ipns_prefix(&word)).unwrap_or(&word);
    let id = first_segment(path);
    if !is_alphanumeric(id) {
        return false;
    }

    let extends_any =
        |prefixes: &[&str]| prefixes.iter().any(|prefix| id.len() > prefix.len() && id.starts_with(prefix));
    extends_any(&UNAMBIGUOUS_ID_PREFIXES) || (id.len() >= MIN_ID_CHARS && extends_any(&LIKELY_ID_PREFIXES))
}

/// Returns whether a word is an IPNS path with a truncated or mistyped name.
pub fn is_malformed_ipns_path(word: &str) -> bool {
    strip_ipns_prefix(&resolve_gateway_link(word)).is_some() && is_malformed_id(word)
}

/// Returns whether a word is an IPNS path with a DNS name, such as `/ipns/docs.ipfs.tech`. Such names are resolved
/// through DNS rather than the DHT.
pub fn is_dns_name(word: &str) -> bool {
    let word = resolve_gateway_link(word);
    let Some(path) = strip_ipns_prefix(&word) else { return false };
    let name = first_segment(path);
    name.contains('.') && name.split('.').all(|label| !label.is_empty())
}

/// Returns whether a word that failed to parse resembles a name: a mistyped CID or peer ID, a link, or an address.
/// Such words are treated as text.
pub fn resembles_name(word: &str) -> bool {
    let is_link = LINK_PREFIXES.iter().any(|prefix| strip_prefix_ignore_case(word, prefix).is_some());
    let resembles_id = word.len() >= MIN_ID_CHARS
        && is_alphanumeric(word)
        && LIKELY_ID_PREFIXES.iter().any(|prefix| word.starts_with(prefix));
    is_link || resembles_id || parse_typed_address(word).is_some()
}

/// Returns whether `bytes` is exactly one binary CID. Every sha2-256 multihash is a valid version 0 CID.
pub fn is_binary_cid(bytes: &[u8]) -> bool {
    Cid::try_from(bytes).is_ok_and(|cid| cid.to_bytes() == bytes)
}

/// Returns whether `bytes` is exactly one multihash, of any hash function.
pub fn is_multihash(bytes: &[u8]) -> bool {
    Multihash::<128>::from_bytes(bytes).is_ok()
}

/// Returns a CID for a key that is the hash of some content. The key lacks the codec, so the CID says `raw`.
pub fn raw_cid(key: &Key) -> Option<Cid> {
    ContentHash::from_bytes(key.bytes()).map(|ContentHash(hash)| Cid::new_v1(RAW_CODEC, hash))
}

fn strip_ipfs_prefix(word: &str) -> Option<&str> {
    word.strip_prefix("/ipfs/").or_else(|| strip_prefix_ignore_case(word, "ipfs://"))
}

fn strip_ipns_prefix(word: &str) -> Option<&str> {
    word.strip_prefix("/ipns/").or_else(|| strip_prefix_ignore_case(word, "ipns://"))
}

fn strip_prefix_ignore_case<'a>(word: &'a str, prefix: &str) -> Option<&'a str> {
    let (start, rest) = word.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

fn first_segment(path: &str) -> &str {
    path.split(['/', '?', '#']).next().unwrap_or_default()
}

fn is_alphanumeric(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Returns every prefix of `path` that could be an ID, longest first. There can be several, because base64 may
/// contain slashes.
fn candidate_ids(path: &str) -> impl Iterator<Item = &str> {
    let without_query = path.split(['?', '#']).next().unwrap_or_default();
    iter::successors(Some(without_query), |candidate| candidate.rsplit_once('/').map(|(parent, _)| parent))
}

/// Parses a CID or peer ID that has no path prefix.
fn parse_bare_id(word: &str) -> Option<Name> {
    // The `cid` crate would skip everything up to `/ipfs/` and parse the rest.
    if word.starts_with('/') || word.contains("/ipfs/") {
        return None;
    }

    if let Ok(peer) = PeerId::from_str(word)
        && peer.to_bytes().len() >= MIN_PEER_ID_BYTES
    {
        let is_also_cid = is_sha2_256(&peer.to_bytes());
        return Some(if is_also_cid { Name::ContentOrPeer(peer) } else { Name::Peer(peer) });
    }

    let cid = Cid::from_str(word).ok()?;
    let hash = cid.hash();
    if cid.codec() == LIBP2P_KEY_CODEC
        && cid.version() == Version::V1
        && let Ok(peer) = PeerId::from_bytes(&hash.to_bytes())
    {
        return Some(Name::Peer(peer));
    }

    // An ordinary word can parse as a CID by accident. Accept only inline CIDs in their usual base32 form, and CIDs
    // with a full digest from a known hash function.
    let is_inline = hash.code() == IDENTITY_HASH_CODE && word.starts_with("baf");
    if is_inline || has_full_known_digest(hash) { Some(Name::Content(cid)) } else { None }
}

fn has_full_known_digest(hash: &Multihash<128>) -> bool {
    hash_function_name(hash.code()).is_some() && hash.digest().len() >= MIN_DIGEST_BYTES
}

fn is_sha2_256(multihash: &[u8]) -> bool {
    // The multihash consists of the function code, the digest length and 32 bytes of digest.
    multihash.len() == 34 && multihash.starts_with(&[0x12, 0x20])
}

/// Parses a multiaddr. Returns `None` if it is invalid or empty.
pub fn parse_typed_address(word: &str) -> Option<Multiaddr> {
    // go-multiaddr also ignores trailing slashes.
    let word = word.trim_end_matches('/');
    if word.len() > MAX_WORD_LEN {
        return None;
    }
    let word = &*translate_http_path(word);
    let parsed = word.parse().ok().or_else(|| parse_address_with_cid_peer(word))?;
    if parsed.is_empty() { None } else { Some(parsed) }
}

/// Says what is missing if `word` is an IP address alone.
pub fn explain_missing_port(word: &str) -> Option<String> {
    let ip: std::net::IpAddr = word.parse().ok()?;
    Some(format!("the port is missing after {ip}; run `id` on that machine to see its full address"))
}

/// Parses `HOST:PORT` or `[IPV6]:PORT` as a TCP address.
pub fn parse_host_and_port(word: &str) -> Option<Multiaddr> {
    /// The prefixes of node selectors and hashed keys, as in `far:1`.
    const KEYWORDS: [&str; 5] = ["random", "holders", "closest", "far", "hash"];
    const MAX_HOST_LEN: usize = 254;

    if let Ok(address) = word.parse::<SocketAddr>() {
        return Some(Multiaddr::from(address.ip()).with(Protocol::Tcp(address.port())));
    }
    let (host, port) = word.split_once(':')?;
    let port: u16 = port.parse().ok()?;
    // A host without a letter is a mistyped IP address.
    let is_name = host.len() <= MAX_HOST_LEN
        && host.starts_with(|c: char| c.is_ascii_alphanumeric())
        && host.contains(|c: char| c.is_ascii_alphabetic())
        && host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    let is_keyword = KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(host));
    (is_name && !is_keyword).then(|| Multiaddr::from(Protocol::Dns(host.into())).with(Protocol::Tcp(port)))
}

/// Formats an address as `HOST:PORT` if it has that form, and otherwise as a multiaddr.
pub fn format_short_address(address: &Multiaddr) -> String {
    match &address.iter().collect::<Vec<_>>()[..] {
        [Protocol::Ip4(ip), Protocol::Tcp(port)] => format!("{ip}:{port}"),
        [Protocol::Ip6(ip), Protocol::Tcp(port)] => format!("[{ip}]:{port}"),
        [Protocol::Dns(host), Protocol::Tcp(port)] => format!("{host}:{port}"),
        _ => address.to_string(),
    }
}

/// Explains what is wrong with an invalid address, if that is only the peer ID at its end.
pub fn explain_invalid_peer_id(word: &str) -> Option<String> {
    let (address, id) = word.trim_end_matches('/').rsplit_once("/p2p")?;
    let is_last_part = id.is_empty() || id.rfind('/') == Some(0);
    if !is_last_part || word.len() > MAX_WORD_LEN {
        return None;
    }
    let address = parse_typed_address(address)?;
    Some(format!("the peer ID after /p2p/ is incomplete or mistyped; copy the whole address, or use just {address}"))
}

/// Returns the corrected form of an address that has a DNS name after `/ip4/` or `/ip6/`.
pub fn suggest_dns_address(word: &str) -> Option<Multiaddr> {
    let (dns_prefix, rest) = match word.strip_prefix("/ip4/") {
        Some(rest) => ("/dns4/", rest),
        None => ("/dns6/", word.strip_prefix("/ip6/")?),
    };
    let host = rest.split('/').next()?;
    let is_host_name = host.contains(char::is_alphabetic) && !host.contains(':');
    // The suggestion is printed, and a multiaddr accepts any text as a name.
    let is_printable = rest.chars().all(|c| c.is_ascii_graphic());
    if is_host_name && is_printable { parse_typed_address(&format!("{dns_prefix}{rest}")) } else { None }
}

/// Rewrites `/ws/http-path/PATH` and `/wss/http-path/PATH`, which rust-libp2p does not know, to its own form of a
/// WebSocket path. In both forms, the path is percent-encoded.
fn translate_http_path(word: &str) -> Cow<'_, str> {
    for protocol in ["ws", "wss"] {
        if let Some((transport, rest)) = word.split_once(&format!("/{protocol}/http-path/")) {
            // The leading slash of the path is optional.
            let rest = rest.strip_prefix("%2F").or_else(|| rest.strip_prefix("%2f")).unwrap_or(rest);
            return format!("{transport}/x-parity-{protocol}/%2F{rest}").into();
        }
    }
    word.into()
}

/// Parses an address whose peer ID is written as a CID.
fn parse_address_with_cid_peer(word: &str) -> Option<Multiaddr> {
    let (transport, id) = word.rsplit_once("/p2p/")?;
    let peer = Name::parse(id)?.peer()?;
    let transport: Multiaddr = transport.parse().ok()?;
    Some(transport.with(Protocol::P2p(peer)))
}

/// A multihash, which consists of a hash function code and a digest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ContentHash(Multihash<128>);

impl ContentHash {
    pub fn from_cid(cid: &Cid) -> Self {
        Self(*cid.hash())
    }

    /// Returns the key for the two words that a multihash is displayed as.
    pub fn parse_key(function: &str, digest: &str) -> Option<Key> {
        let code = (0..=0x56).chain(0xb220..=0xb260).find(|code| hash_function_name(*code) == Some(function))?;
        let digest = data_encoding::HEXLOWER_PERMISSIVE.decode(digest.as_bytes()).ok()?;
        let bytes = Multihash::<128>::wrap(code, &digest).ok()?.to_bytes();
        Self::from_bytes(&bytes).map(|_| Key::new(bytes))
    }

    /// Parses a multihash. Identity hashes and short digests are rejected, because they are peer IDs or text.
    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let hash = Multihash::from_bytes(bytes).ok()?;
        if hash.code() != IDENTITY_HASH_CODE && has_full_known_digest(&hash) { Some(Self(hash)) } else { None }
    }
}

/// Formats the name of the hash function and the digest, e.g. `sha2-256 2cf24d…`.
impl fmt::Display for ContentHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match hash_function_name(self.0.code()) {
            Some(name) => f.write_str(name)?,
            None => write!(f, "{:#x}", self.0.code())?,
        }
        let digest = hex(self.0.digest());
        write!(f, " {}", digest.trim_start_matches("0x"))
    }
}

/// Returns the multicodec name of a hash function that is used for content addressing.
fn hash_function_name(code: u64) -> Option<&'static str> {
    Some(match code {
        IDENTITY_HASH_CODE => "identity",
        0x11 => "sha1",
        SHA2_256_CODE => "sha2-256",
        0x13 => "sha2-512",
        0x14 => "sha3-512",
        0x15 => "sha3-384",
        0x16 => "sha3-256",
        0x17 => "sha3-224",
        0x1a => "keccak-224",
        0x1b => "keccak-256",
        0x1c => "keccak-384",
        0x1d => "keccak-512",
        0x1e => "blake3",
        0x20 => "sha2-384",
        0x56 => "dbl-sha2-256",
        0xb220 => "blake2b-256",
        0xb240 => "blake2b-512",
        0xb260 => "blake2s-256",
        _ => return None,
    })
}

/// Formats a key the way users write it: as text, as a multihash with its function, or as a record's namespace and
/// peer. Any other key is formatted as hex.
pub fn display_key(key: &Key) -> String {
    if let Some(bits) = key_bits(key) {
        return bits.to_owned();
    }
    match split_record_key(key) {
        Some((Namespace::Ipns, peer)) => format!("/ipns/{}", format_ipns_name(&peer)),
        Some((Namespace::Pk, peer)) => format!("/pk/{peer}"),
        None => ContentHash::from_bytes(key.bytes()).map_or_else(|| key.to_string(), |hash| hash.to_string()),
    }
}

/// Like [`display_key`], for a network that is known to have these IDs or none.
///
/// Bare digits are an ID only in a network of that width, and there they are never text.
pub fn display_key_among(key: &Key, ids: Option<IdSpace>) -> String {
    let label = display_key(key);
    match key_bits(key) {
        Some(bits) if ids.and_then(|ids| ids.parse_bits(bits)).is_none() => key.to_string(),
        None if ids.is_some() && is_number(&label) => format!("\"{label}\""),
        _ => label,
    }
}

/// Splits the key of an IPNS record or a public key record into its namespace and peer ID.
pub(super) fn split_record_key(key: &Key) -> Option<(Namespace, PeerId)> {
    [Namespace::Ipns, Namespace::Pk].into_iter().find_map(|namespace| {
        let name = key.bytes().strip_prefix(namespace.prefix().as_bytes())?;
        Some((namespace, PeerId::from_bytes(name).ok()?))
    })
}

/// Formats a peer ID as an IPNS name, which is a CID in base36.
fn format_ipns_name(peer: &PeerId) -> String {
    let hash = Multihash::<128>::from_bytes(&peer.to_bytes());
    let name = hash.ok().and_then(|hash| Cid::new_v1(LIBP2P_KEY_CODEC, hash).to_string_of_base(Base::Base36Lower).ok());
    name.unwrap_or_else(|| peer.to_base58())
}

/// Returns the peer ID if the key cannot be anything else. A sha2-256 multihash could also identify content.
pub fn unambiguous_peer_id(key: &Key) -> Option<PeerId> {
    possible_peer_id(key).filter(|peer| !is_sha2_256(&peer.to_bytes()))
}

/// Returns the peer ID if the key can be read as one.
pub fn possible_peer_id(key: &Key) -> Option<PeerId> {
    if key.bytes().len() < MIN_PEER_ID_BYTES {
        return None;
    }
    PeerId::from_bytes(key.bytes()).ok()
}

/// Returns whether a key is an IPNS name, whose records have sequence numbers.
pub fn is_ipns(key: &[u8]) -> bool {
    key.starts_with(Namespace::Ipns.prefix().as_bytes())
}

/// Returns whether a key is a CID in text form. Content with a CID has providers, but no value record.
pub fn is_cid_text(key: &Key) -> bool {
    let name = std::str::from_utf8(key.bytes()).ok().and_then(Name::parse);
    matches!(name, Some(Name::Content(_) | Name::ContentOrPeer(_)))
}
