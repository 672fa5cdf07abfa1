//! Known behavior of DHT programs, by the agent name that they report.

use super::name::is_binary_cid;

/// The first Kubo version, after `0.`, that adds a peer to its routing table even if that peer knows no other
/// (go-libp2p-kad-dht 0.26).
const KUBO_TAKES_ALL: u32 = 30;

/// Bytes of the longest key for which go-libp2p-kad-dht keeps providers.
const MAX_GO_KEY: usize = 80;

/// Known behavior of a program.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a habit of its own")]
pub struct ProgramTraits {
    /// It queries a new peer for its closest peers, and does not add it if it returns none: Kubo before 0.30.
    pub checks_newcomers: bool,
    /// It acknowledges a value even if its validator refuses it: js-libp2p (`@libp2p/kad-dht`).
    pub acknowledges_unread: bool,
    /// It keeps providers only for keys that are CIDs: js-libp2p.
    pub needs_cids: bool,
    /// It keeps providers only for short keys: go-libp2p-kad-dht.
    pub needs_short_keys: bool,
    /// It ignores the TTL that is sent with a value, and uses its own: all but libp2p-kad.
    pub ignores_ttl: bool,
}

impl ProgramTraits {
    /// Returns the known behavior of the program with this agent name.
    pub fn of(agent: &str) -> Self {
        let is_of = |programs: &[&str]| programs.iter().any(|name| agent.starts_with(name));
        let is_js = is_of(&["js-libp2p", "js-ipfs", "helia/", "@helia/"]);
        let version = agent.strip_prefix("kubo/0.").map(|rest| rest.split(|c: char| !c.is_ascii_digit()));
        let version: Option<u32> = version.and_then(|mut parts| parts.next()?.parse().ok());
        let is_go = is_of(&["kubo/", "go-ipfs/", "go-libp2p", "github.com/libp2p/go-libp2p"]);
        Self {
            checks_newcomers: is_of(&["go-ipfs/"]) || version.is_some_and(|version| version < KUBO_TAKES_ALL),
            acknowledges_unread: is_js,
            needs_cids: is_js,
            needs_short_keys: is_go,
            ignores_ttl: is_go || is_js || is_of(&["py-libp2p"]),
        }
    }

    /// Returns whether it drops providers of this key because the key is not a CID.
    pub fn misses_cid(self, key: &[u8]) -> bool {
        self.needs_cids && !is_binary_cid(key)
    }

    /// Returns whether it drops providers of this key because the key is too long.
    pub fn finds_too_long(self, key: &[u8]) -> bool {
        self.needs_short_keys && key.len() > MAX_GO_KEY
    }

    /// Returns whether its API takes CIDs, so that its applications announce multihashes: the Go and JavaScript stacks.
    pub fn provides_by_hash(self) -> bool {
        self.needs_cids || self.needs_short_keys
    }

    pub fn keeps_providers_of(self, key: &[u8]) -> bool {
        !self.misses_cid(key) && !self.finds_too_long(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_kubos_check_newcomers() {
        for (agent, checks) in [
            ("kubo/0.22.0/", true),
            ("kubo/0.29.0/3f0947b/docker", true),
            ("kubo/0.30.0/", false),
            ("kubo/0.100.1", false),
            ("kubo/1.2.0", false),
            ("go-ipfs/0.12.2/", true),
            ("go-libp2p", false),
            ("kubo/", false),
            ("js-libp2p/3.3.0 node/24", false),
        ] {
            assert_eq!(ProgramTraits::of(agent).checks_newcomers, checks, "{agent}");
        }
    }
}
