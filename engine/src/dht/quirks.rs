//! Known quirks of other DHT implementations, detected from the agent version that a peer reports.

use super::name::{is_binary_cid, is_multihash};

/// Ends the agent version of the short-lived clients with which kadscope sends direct requests.
pub(crate) const PROBE_AGENT_SUFFIX: &str = " (probe)";
/// The minor version of the first Kubo release (0.30, with go-libp2p-kad-dht 0.26) that adds a peer to its routing
/// table even if that peer knows no other peers.
const FIRST_KUBO_WITHOUT_PEER_CHECK: u32 = 30;

/// The length in bytes of the longest key for which go-libp2p-kad-dht and current js-libp2p store providers.
const MAX_PROVIDER_KEY_LEN: usize = 80;

/// The known quirks of a DHT implementation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the quirks are independent of each other")]
pub struct AgentQuirks {
    /// The implementation asks a new peer for its closest peers, and does not add it to the routing table if it returns
    /// none. Kubo did this before 0.30.
    pub checks_new_peers: bool,
    /// The implementation acknowledges a value even if its validator rejects it. Older versions of js-libp2p
    /// (`@libp2p/kad-dht`) do this.
    pub acknowledges_invalid_values: bool,
    /// The implementation stores providers only for keys that it can decode. js-libp2p does this: it takes binary CIDs
    /// before `@libp2p/kad-dht` 16.4.16, and short multihashes since. Its agent version does not show which applies.
    pub decodes_provider_keys: bool,
    /// The implementation stores providers only for short keys. go-libp2p-kad-dht does this.
    pub limits_key_length: bool,
    /// The implementation ignores the TTL that is sent with a value and applies its own. Those in Go, JavaScript and
    /// Python do this.
    pub ignores_ttl: bool,
    /// The implementation takes part in both the public and the LAN DHT of IPFS. Behind NAT, it is a client of the first
    /// but still serves the second. Kubo does this.
    pub joins_both_ipfs_dhts: bool,
    /// The implementation closes a working connection when it has too many, and not because the connection is idle. The
    /// connection managers of go-libp2p and js-libp2p do this.
    pub trims_connections: bool,
    /// The implementation can crash on a request that is sent together with its protocol's name. py-libp2p does, once it
    /// has become a client.
    pub crashes_on_pipelining: bool,
}

impl AgentQuirks {
    /// Looks up the quirks of the implementation that reports this agent version.
    pub fn from_agent(agent: &str) -> Self {
        let has_prefix = |prefixes: &[&str]| prefixes.iter().any(|prefix| agent.starts_with(prefix));
        let is_js = has_prefix(&["js-libp2p", "js-ipfs", "helia/", "@helia/"]);
        let is_kubo = has_prefix(&["kubo/", "go-ipfs/"]);
        let is_go = is_kubo || has_prefix(&["go-libp2p", "github.com/libp2p/go-libp2p"]);
        let is_python = agent.starts_with("py-libp2p");
        let is_old_kubo = agent.starts_with("go-ipfs/")
            || kubo_minor_version(agent).is_some_and(|minor| minor < FIRST_KUBO_WITHOUT_PEER_CHECK);

        Self {
            checks_new_peers: is_old_kubo,
            acknowledges_invalid_values: is_js,
            decodes_provider_keys: is_js,
            limits_key_length: is_go,
            ignores_ttl: is_go || is_js || is_python,
            joins_both_ipfs_dhts: is_kubo,
            trims_connections: is_go || is_js,
            crashes_on_pipelining: is_python,
        }
    }

    /// Returns whether the implementation drops provider records in all of its versions, because it cannot decode `key`.
    pub fn cannot_decode_key(self, key: &[u8]) -> bool {
        self.decodes_provider_keys && !is_binary_cid(key) && !is_short_multihash(key)
    }

    /// Returns whether only some versions of the implementation store providers for `key`.
    pub fn decodes_key_in_some_versions(self, key: &[u8]) -> bool {
        self.decodes_provider_keys && is_binary_cid(key) != is_short_multihash(key)
    }

    /// Returns whether the implementation drops provider records because `key` is too long.
    pub fn rejects_long_key(self, key: &[u8]) -> bool {
        self.limits_key_length && key.len() > MAX_PROVIDER_KEY_LEN
    }

    /// Returns whether the implementation's API takes CIDs, so that applications announce multihashes. This is true of
    /// the Go and JavaScript stacks.
    pub fn provides_by_hash(self) -> bool {
        self.decodes_provider_keys || self.limits_key_length
    }

    /// Returns `false` only if every version of the implementation drops provider records for `key`.
    pub fn stores_providers_for(self, key: &[u8]) -> bool {
        !self.cannot_decode_key(key) && !self.rejects_long_key(key)
    }
}

fn is_short_multihash(key: &[u8]) -> bool {
    key.len() <= MAX_PROVIDER_KEY_LEN && is_multihash(key)
}

/// Returns the minor version from an agent version of the form `kubo/0.MINOR…`.
fn kubo_minor_version(agent: &str) -> Option<u32> {
    let version = agent.strip_prefix("kubo/0.")?;
    let digits = version.split(|c: char| !c.is_ascii_digit()).next()?;
    digits.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_kubo_versions_check_new_peers() {
        for (agent, expected) in [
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
            assert_eq!(AgentQuirks::from_agent(agent).checks_new_peers, expected, "{agent}");
        }
    }
}
