//! Finds the peers in JSON that lists an ID apart from its addresses, as Kubo's configuration and API do.

use libp2p::multiaddr::Protocol;
use serde_json::{Deserializer, Value};

use kadscope_engine::dht::{Multiaddr, PeerId, name, peer_id_from_address};

const ID_FIELDS: [&str; 3] = ["id", "peer", "peerid"];
const ADDRESS_FIELDS: [&str; 4] = ["addrs", "addr", "addresses", "multiaddrs"];

/// What the structure of a JSON text says about peers.
#[derive(Default)]
pub(super) struct JsonPeers {
    /// The addresses that belong to a peer, each with its ID appended.
    pub(super) addresses: Vec<Multiaddr>,
    /// Whether the text is a configuration of Kubo that leaves its bootstrap peers to the defaults.
    pub(super) has_default_bootstrap: bool,
}

impl JsonPeers {
    /// Reads the JSON values at the start of `text`. Any other text has no peers.
    pub(super) fn parse(text: &str) -> Self {
        let mut peers = Self::default();
        for value in Deserializer::from_str(text).into_iter::<Value>().map_while(Result::ok) {
            peers.has_default_bootstrap |= value["Bootstrap"].as_array().is_some_and(|list| *list == ["auto"]);
            peers.visit(&value);
        }
        peers
    }

    /// The depth of the recursion is limited by the parser.
    fn visit(&mut self, value: &Value) {
        for item in value.as_array().into_iter().flatten() {
            self.visit(item);
        }
        let Some(fields) = value.as_object() else { return };

        let mut id_fields = fields.iter().filter(|(name, _)| is_one_of(name, &ID_FIELDS));
        let own_id = id_fields.find_map(|(_, id)| parse_id(id.as_str()?));
        for (name, field) in fields {
            let owner = if is_one_of(name, &ADDRESS_FIELDS) { own_id } else { parse_id(name) };
            if let Some(owner) = owner {
                self.add_addresses(owner, field);
            }
            self.visit(field);
        }
    }

    /// Adds a single address, or those in an array.
    fn add_addresses(&mut self, owner: PeerId, field: &Value) {
        let items = field.as_array().map_or(std::slice::from_ref(field), Vec::as_slice);
        let addresses = items.iter().filter_map(|item| name::parse_typed_address(item.as_str()?));
        let without_id = addresses.filter(|address| peer_id_from_address(address).is_none());
        self.addresses.extend(without_id.map(|address| address.with(Protocol::P2p(owner))));
    }
}

fn is_one_of(name: &str, names: &[&str]) -> bool {
    names.iter().any(|known| known.eq_ignore_ascii_case(name))
}

pub(super) fn parse_id(word: &str) -> Option<PeerId> {
    name::Name::parse(word)?.peer()
}
