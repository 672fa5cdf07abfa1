//! Names as users write them: CIDs, peer IDs in any form, and the keys of IPNS and public key records.
//!
//! ```text
//!   bafkrei… zb2rh… /ipfs/Qm… ipfs://Qm…   CID           its multihash is the key of its providers
//!   12D3… Qm… 16Uiu2… bafz… k51… /…/p2p/…  peer ID       a multihash, too, only in another base
//!   /ipns/NAME  /pk/PEER                   record name   the prefix and the ID's bytes are the key of a record
//!   https://HOST/ipfs/CID/…                link          means the path, wherever the gateway is
//! ```
//!
//! Sources: the specifications of multiformats (CID, multibase, multihash), libp2p (peer IDs) and IPNS.

use std::{fmt, str::FromStr as _};

use cid::{
    CidGeneric, Version,
    multibase::Base,
    multihash::{self, Multihash},
};
use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};

use super::{Key, hex};

/// A CID whose digest has at most 128 bytes, the limit of go-ipfs.
pub type Cid = CidGeneric<128>;

/// The multicodec of a CID that is a peer ID.
const LIBP2P_KEY: u64 = 0x72;
/// The multicodec of sha2-256.
const SHA2_256: u64 = 0x12;
/// The multicodec of the identity hash, whose digest is the content itself.
const IDENTITY: u64 = 0x00;
/// Bytes of the shortest peer ID in use, a sha2-256 multihash. Shorter ones parse too, but are words that look like one
/// by accident.
const MIN_PEER_ID: usize = 34;
/// Bytes of the shortest digest (sha1) that no word has by accident. Shorter CIDs are accepted only after a prefix such
/// as `/ipfs/`.
const MIN_DIGEST: usize = 20;
/// Characters from which on a word may be an ID: the shortest in use is a little longer.
const SHORTEST_ID: usize = 40;
/// Characters with which only CIDs and peer IDs begin. With these, a short word may be one that was cut.
const CERTAIN_STARTS: [&str; 6] = ["bafybei", "bafkrei", "bafzaaj", "k51qzi5uqu5", "12D3KooW", "16Uiu2HA"];
/// Characters with which CIDs and peer IDs begin, and a few other words.
const STARTS: [&str; 8] = ["Qm", "bafy", "bafk", "bafz", "k51", "12D3KooW", "16Uiu2", "zdj7"];
/// Characters of the longest word to parse: far more than any name has, and few enough for base58, which takes
/// quadratic time.
const MAX_WORD: usize = 2_000;

/// The meaning of a word that is more than text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Name {
    Content(Cid),
    Peer(PeerId),
    /// A CID of version 0 and a peer ID can look alike, and have the same bytes.
    ContentOrPeer(PeerId),
    /// The record of an IPNS name, or of a public key.
    Record(Namespace, PeerId),
}

/// The kinds of records that are found by peer ID.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Namespace {
    /// What an IPNS name currently points to.
    Ipns,
    /// A public key that is too long to be part of the peer ID.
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
    /// Parses a word; returns `None` if it is just text.
    pub fn of(word: &str) -> Option<Self> {
        if word.len() > MAX_WORD {
            return None;
        }
        let linked = linked_path(word);
        let word = linked.as_deref().unwrap_or(word);
        record(word).or_else(|| content_path(word)).or_else(|| bare(word))
    }

    /// Returns the key that it stands for: a multihash, or a prefix and a multihash.
    pub fn key(&self) -> Key {
        match self {
            Self::Content(cid) => Key::new(cid.hash().to_bytes()),
            Self::Peer(peer) | Self::ContentOrPeer(peer) => Key::new(peer.to_bytes()),
            Self::Record(namespace, peer) => Key::new([namespace.prefix().as_bytes(), &peer.to_bytes()].concat()),
        }
    }

    /// Returns the peer, if it may be one.
    pub fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Peer(peer) | Self::ContentOrPeer(peer) => Some(*peer),
            Self::Content(_) | Self::Record(..) => None,
        }
    }
}

/// Parses `/ipns/NAME` and `/pk/PEER`, with or without a path. Names that are not peer IDs, such as domains, have no
/// record in a DHT.
fn record(word: &str) -> Option<Name> {
    let in_ipns = ipns_path(word).map(|name| (Namespace::Ipns, name));
    let (namespace, name) = in_ipns.or_else(|| Some((Namespace::Pk, word.strip_prefix("/pk/")?)))?;
    let peer = before_path(name).find_map(bare)?.peer()?;
    Some(Name::Record(namespace, peer))
}

/// Parses `/ipfs/CID` and `ipfs://CID`, with or without a path. After such a prefix, any CID is accepted, however
/// short.
fn content_path(word: &str) -> Option<Name> {
    let path = word.strip_prefix("/ipfs/").or_else(|| behind(word, "ipfs://"))?;
    before_path(path).find_map(|name| bare(name).or_else(|| Cid::from_str(name).ok().map(Name::Content)))
}

/// Returns the path that the link of an IPFS gateway stands for, e.g. `/ipfs/CID/file`. Gateways have the name in the
/// path of the link, or in its host: `https://CID.ipfs.example.org/file`.
fn linked_path(word: &str) -> Option<String> {
    let is_path = |path: &str| path.starts_with("/ipfs/") || path.starts_with("/ipns/");
    if let Some(path) = behind(word, "dweb:") {
        return is_path(path).then(|| path.to_owned());
    }
    let link = behind(word, "https://").or_else(|| behind(word, "http://"))?;
    let host = link.split('/').next()?;
    let path = &link[host.len()..];
    if is_path(path) {
        return Some(path.to_owned());
    }
    let mut labels = host.splitn(3, '.');
    match (labels.next()?, labels.next()?) {
        (name, namespace @ ("ipfs" | "ipns")) => Some(format!("/{namespace}/{name}{path}")),
        _ => None,
    }
}

/// Returns whether a word that is not a valid name can only be a CID or peer ID that was cut or mistyped.
pub fn is_damaged(word: &str) -> bool {
    let linked = linked_path(word);
    let word = linked.as_deref().unwrap_or(word);
    let path = word.strip_prefix("/ipfs/").or_else(|| behind(word, "ipfs://")).or_else(|| ipns_path(word));
    let id = path.unwrap_or(word);
    let id = id.split(['/', '?', '#']).next().unwrap_or_default();
    let begins = |starts: &[&str]| starts.iter().any(|start| id.len() > start.len() && id.starts_with(start));
    id.bytes().all(|byte| byte.is_ascii_alphanumeric())
        && (begins(&CERTAIN_STARTS) || id.len() >= SHORTEST_ID && begins(&STARTS))
}

/// Returns whether a word is an IPNS path whose name was cut or mistyped.
pub fn is_damaged_ipns(word: &str) -> bool {
    ipns_path(linked_path(word).as_deref().unwrap_or(word)).is_some() && is_damaged(word)
}

/// Returns whether a word is an IPNS path with a DNS name, such as `/ipns/docs.ipfs.tech`. A name server has its record.
pub fn is_dns_name(word: &str) -> bool {
    let linked = linked_path(word);
    let name = ipns_path(linked.as_deref().unwrap_or(word)).and_then(|path| path.split(['/', '?', '#']).next());
    name.is_some_and(|name| name.split('.').count() > 1 && name.split('.').all(|label| !label.is_empty()))
}

fn ipns_path(word: &str) -> Option<&str> {
    word.strip_prefix("/ipns/").or_else(|| behind(word, "ipns://"))
}

/// Returns the text after a scheme, whose case does not matter.
fn behind<'a>(word: &'a str, scheme: &str) -> Option<&'a str> {
    word.get(..scheme.len()).filter(|start| start.eq_ignore_ascii_case(scheme)).map(|_| &word[scheme.len()..])
}

/// Returns whether a word that is not a valid name looks like one: a mistyped CID or peer ID, a link, an address. Such
/// words are used as text.
pub fn is_nearly_one(word: &str) -> bool {
    const LINKS: [&str; 9] =
        ["/ipfs/", "ipfs://", "/ipns/", "ipns://", "/pk/", "/p2p/", "dweb:", "http://", "https://"];
    let begins = |with: &&str| word.get(..with.len()).is_some_and(|start| start.eq_ignore_ascii_case(with));
    let is_long = word.len() >= SHORTEST_ID && word.bytes().all(|byte| byte.is_ascii_alphanumeric());
    LINKS.iter().any(begins) || is_long && STARTS.iter().any(|id| word.starts_with(id)) || address(word).is_some()
}

/// Returns whether these bytes are a CID and nothing else. Every sha2-256 multihash is one, of version 0.
pub fn is_binary_cid(bytes: &[u8]) -> bool {
    Cid::try_from(bytes).is_ok_and(|cid| cid.to_bytes() == bytes)
}

/// Returns the possible names before a path, longest first: base64 may contain slashes.
fn before_path(path: &str) -> impl Iterator<Item = &str> {
    let path = path.split(['?', '#']).next().unwrap_or_default();
    std::iter::successors(Some(path), |longer| longer.rsplit_once('/').map(|(name, _)| name))
}

/// Parses a CID or peer ID without a prefix.
fn bare(word: &str) -> Option<Name> {
    if word.starts_with('/') || word.contains("/ipfs/") {
        return None; // the crate would parse what follows it
    }
    if let Some(peer) = PeerId::from_str(word).ok().filter(|peer| peer.to_bytes().len() >= MIN_PEER_ID) {
        let is_content_too = is_sha2_256(&peer.to_bytes());
        return Some(if is_content_too { Name::ContentOrPeer(peer) } else { Name::Peer(peer) });
    }
    let cid = Cid::from_str(word).ok()?;
    if cid.codec() == LIBP2P_KEY
        && cid.version() == Version::V1
        && let Ok(peer) = PeerId::from_bytes(&cid.hash().to_bytes())
    {
        return Some(Name::Peer(peer));
    }
    let is_inline = cid.hash().code() == IDENTITY && word.starts_with("baf"); // the usual form
    let is_whole = function(cid.hash().code()).is_some() && cid.hash().digest().len() >= MIN_DIGEST;
    (is_inline || is_whole).then_some(Name::Content(cid)) // with an unknown hash, it may just be a word
}

fn is_sha2_256(bytes: &[u8]) -> bool {
    bytes.len() == 34 && bytes.starts_with(&[0x12, 0x20])
}

/// Parses an address; returns `None` if it is invalid or empty.
pub fn address(word: &str) -> Option<Multiaddr> {
    let word = word.trim_end_matches('/'); // like go-multiaddr
    let parsed = (word.len() <= MAX_WORD).then(|| word.parse().ok().or_else(|| address_of_other_form(word)))?;
    parsed.filter(|address: &Multiaddr| !address.is_empty())
}

/// Corrects an address with a DNS name after `/ip4/` or `/ip6/`.
pub fn with_dns(word: &str) -> Option<Multiaddr> {
    let (dns, rest) = [("/ip4/", "/dns4/"), ("/ip6/", "/dns6/")]
        .into_iter()
        .find_map(|(ip, dns)| Some((dns, word.strip_prefix(ip)?)))?;
    let name = rest.split('/').next()?;
    let is_dns = name.contains(char::is_alphabetic) && !name.contains(':');
    is_dns.then(|| address(&format!("{dns}{rest}")))?
}

/// Parses an address whose peer ID is written as a CID.
fn address_of_other_form(word: &str) -> Option<Multiaddr> {
    let (route, id) = word.rsplit_once("/p2p/")?;
    let peer = Name::of(id)?.peer()?;
    let route: Multiaddr = route.parse().ok()?;
    Some(route.with(Protocol::P2p(peer)))
}

/// A multihash: a hash function and its digest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hash(Multihash<128>);

impl Hash {
    pub fn of(cid: &Cid) -> Self {
        Self(*cid.hash())
    }

    /// Parses a multihash. Identity hashes and short digests are refused: they are peer IDs or text.
    fn of_bytes(bytes: &[u8]) -> Option<Self> {
        let hash = multihash::Multihash::<128>::from_bytes(bytes).ok()?;
        let is_hash = hash.code() != IDENTITY && function(hash.code()).is_some();
        (is_hash && hash.digest().len() >= MIN_DIGEST).then_some(Self(hash))
    }
}

/// The name of the hash function and the digest, e.g. `sha2-256 2cf24d…`.
impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match function(self.0.code()) {
            Some(name) => f.write_str(name)?,
            None => write!(f, "{:#x}", self.0.code())?,
        }
        write!(f, " {}", &hex(self.0.digest())[2..])
    }
}

/// Returns the name of a hash function used for content, as in the table of multicodecs.
fn function(code: u64) -> Option<&'static str> {
    Some(match code {
        IDENTITY => "identity",
        0x11 => "sha1",
        SHA2_256 => "sha2-256",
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

/// Returns a key as users write it: text, a multihash with its function, or a record's prefix and peer. Any other key
/// as hex digits.
pub fn spoken(key: &Key) -> String {
    match record_of(key) {
        Some((Namespace::Ipns, peer)) => format!("/ipns/{}", ipns(&peer)),
        Some((Namespace::Pk, peer)) => format!("/pk/{peer}"),
        None => Hash::of_bytes(key.bytes()).map_or_else(|| key.to_string(), |hash| hash.to_string()),
    }
}

/// Returns the namespace and the peer, if the key is that of an IPNS record or a public key.
pub(super) fn record_of(key: &Key) -> Option<(Namespace, PeerId)> {
    [Namespace::Ipns, Namespace::Pk].into_iter().find_map(|namespace| {
        let name = key.bytes().strip_prefix(namespace.prefix().as_bytes())?;
        Some((namespace, PeerId::from_bytes(name).ok()?))
    })
}

/// Returns a peer ID as an IPNS name: a CID in base36.
fn ipns(peer: &PeerId) -> String {
    let hash = Multihash::<128>::from_bytes(&peer.to_bytes());
    let name = hash.ok().and_then(|hash| Cid::new_v1(LIBP2P_KEY, hash).to_string_of_base(Base::Base36Lower).ok());
    name.unwrap_or_else(|| peer.to_base58())
}

/// Returns the peer if the key is certainly a peer ID. A sha2-256 multihash may be anything.
pub fn certain_peer(key: &Key) -> Option<PeerId> {
    possible_peer(key).filter(|peer| !is_sha2_256(&peer.to_bytes()))
}

/// Returns the peer if the key may be a peer ID.
pub fn possible_peer(key: &Key) -> Option<PeerId> {
    PeerId::from_bytes(key.bytes()).ok().filter(|_| key.bytes().len() >= MIN_PEER_ID)
}

/// Returns whether a key is the text of a CID. Content with a CID has providers, but no record.
pub fn is_text_of_cid(key: &Key) -> bool {
    let name = std::str::from_utf8(key.bytes()).ok().and_then(Name::of);
    matches!(name, Some(Name::Content(_) | Name::ContentOrPeer(_)))
}
