//! The roles of peers that do not serve this node's DHT.

use super::{AgentQuirks, LAN_PROTOCOL, PROTOCOL};

kadscope_tap::enum_with_words! {
    pub enum OtherRole(word) as "a role" or Client {
        /// The peer is a client of this DHT, or does not support Kademlia.
        Client = "client",
        OtherDht = "other_dht",
    }
}

/// Returns whether a peer that does not serve `dht_protocol` belongs to another DHT, rather than being a client.
pub fn serves_other_dht(protocols: &[String], quirks: AgentQuirks, dht_protocol: &str) -> bool {
    let is_also_in_this_dht =
        |protocol: &str| quirks.joins_both_ipfs_dhts && protocol == LAN_PROTOCOL && dht_protocol == PROTOCOL;
    protocols.iter().any(|protocol| is_kademlia(protocol) && !is_also_in_this_dht(protocol))
}

/// Returns whether a protocol belongs to any Kademlia DHT.
///
/// All known protocol names contain `/kad/`, except for Substrate's, which end in `/kad`.
pub fn is_kademlia(protocol: &str) -> bool {
    protocol.contains("/kad/") || protocol.ends_with("/kad")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocol_of_any_dht_is_kademlia() {
        for protocol in ["/ipfs/kad/1.0.0", "/fil/kad/testnetnet/kad/1.0.0", "/ksmcc3/kad"] {
            assert!(is_kademlia(protocol), "{protocol}");
        }
        for protocol in ["/ipfs/ping/1.0.0", "/my/kadabra", "/x/kad-like"] {
            assert!(!is_kademlia(protocol), "{protocol}");
        }
    }

    #[test]
    fn kubo_behind_nat_is_a_client_of_the_public_dht() {
        let protocols = ["/ipfs/ping/1.0.0", LAN_PROTOCOL].map(str::to_owned);
        let is_foreign =
            |agent, dht_protocol| serves_other_dht(&protocols, AgentQuirks::from_agent(agent), dht_protocol);

        assert!(!is_foreign("kubo/0.40.0/desktop", PROTOCOL));
        assert!(is_foreign("kubo/0.40.0/desktop", "/chat/kad/1.0.0"));
        assert!(is_foreign("kadscope/0.1.0", PROTOCOL), "other programs join only the DHT that they serve");
    }
}
