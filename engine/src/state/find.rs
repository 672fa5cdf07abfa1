//! The peers that typed names stand for.

use std::collections::BTreeSet;

use super::DemoNetwork;
use crate::{
    command::{
        Command, Context, MIN_PEER_SUFFIX_LEN, NEEDS_DEMO_MESSAGE, NameMatch, ParseError, command_for_line, needs_demo,
        parse,
    },
    dht::{PeerId, id_space::is_number},
    state::State,
};

impl DemoNetwork {
    pub fn parser_context<'a>(&self, find_peer: &'a dyn Fn(&str) -> NameMatch) -> Context<'a> {
        Context { find_peer, is_demo: self.exists(), ids: self.ids }
    }
}

/// Parses a command line, with the names that the nodes have at this moment.
///
/// # Errors
/// Returns an error that points at the offending word and says what was expected instead.
pub fn parse_command(line: &str, state: &State, demo: &DemoNetwork) -> Result<Command, ParseError> {
    match parse(line, demo.parser_context(&|word| resolve_peer_name(state, demo, word))) {
        Err(error) if demo.own.exist() && command_for_line(line).is_some_and(|spec| spec.name == "be") => {
            let names: Vec<&str> = demo.own.nodes.iter().map(|node| node.name.as_str()).collect();
            Err(ParseError { message: format!("`be` takes one of your nodes: {}", names.join(", ")), ..error })
        }
        // Correcting the arguments would not help.
        Err(error) if needs_demo(line) && !demo.exists() => {
            Err(ParseError { span: 0..line.len(), message: NEEDS_DEMO_MESSAGE.to_owned(), ..error })
        }
        result => result,
    }
}

/// Resolves a demo node name, a peer ID, or a suffix of a peer ID with at least [`MIN_PEER_SUFFIX_LEN`] characters.
///
/// The candidates are the known peers, the demo nodes, a viewer's own nodes and the local node.
pub fn resolve_peer_name(state: &State, demo: &DemoNetwork, name: &str) -> NameMatch {
    if let Some(peer) = demo.peer_by_name(name).or_else(|| Some(demo.own.find(name)?.peer)) {
        return NameMatch::One(peer);
    }
    // Where numbers are IDs, one must not select the node whose peer ID happens to end in it.
    let is_short_id = demo.ids.is_some() && is_number(name);
    if name.len() < MIN_PEER_SUFFIX_LEN || is_short_id {
        return find_claims(state, name);
    }

    let mut matches: BTreeSet<PeerId> = state.peers.ids_with_suffix(name).chain(demo.ids_with_suffix(name)).collect();
    let local_peer = state.session.peer;
    if local_peer.to_base58().ends_with(name) {
        matches.insert(local_peer);
    }

    match (matches.first(), matches.len()) {
        (Some(peer), 1) => NameMatch::One(*peer),
        (Some(_), count) => NameMatch::Many(count),
        (None, _) => find_claims(state, name),
    }
}

pub(super) fn find_claims(state: &State, name: &str) -> NameMatch {
    let name = name.to_lowercase();
    let claims = state.peers.names().filter(|(_, claimed)| claimed.to_lowercase() == name);
    let peers: Vec<PeerId> = claims.map(|(peer, _)| peer).collect();
    if peers.is_empty() { NameMatch::None } else { NameMatch::Claimed(peers) }
}
