//! The page that the `id` command opens, which shows how other nodes can connect to this node.

use crate::view::{
    Scene,
    widgets::page_writer::{Answer, PageWriter},
};
use kadscope_engine::dht::{AddressScope, MAX_K, name::format_short_address};

pub(super) fn write(page: &mut PageWriter, scene: &Scene) {
    let state = scene.state;
    if let Some(address) = state.address_to_share() {
        let scope = AddressScope::from_address(address);
        let short_address = format_short_address(address);
        let limit = if scope == Some(AddressScope::Private) {
            " It is a private address, which works on this network only."
        } else {
            ""
        };
        let hint = scene.key_hint(" Press = to copy the address with the peer ID.");

        // A `dial` from a node with mDNS would merge two networks, unless both are on the same local one.
        let is_on_local_network =
            state.session.mdns && state.listen_addresses.contains(address) && scope != Some(AddressScope::Public);
        if is_on_local_network || scope == Some(AddressScope::Process) {
            let place = match scope {
                Some(AddressScope::Process) => "another node of this demo network",
                Some(AddressScope::Machine) => "another kadscope on this machine",
                _ => "another kadscope",
            };
            let k = state.session.k;
            let needs_k = k < MAX_K && scope != Some(AddressScope::Process);
            let option = if needs_k { format!(" Start it with --k {k}.") } else { String::new() };
            page.answer(&Answer::new(format!("dial {short_address}"), ""));
            page.paragraph(&format!("To connect to this node, type that into {place}.{option}{limit}{hint}"));
        } else {
            let place = if scope == Some(AddressScope::Machine) { "in another terminal" } else { "on another machine" };
            // A shell would take the brackets around an IPv6 address for a pattern.
            let argument = if short_address.starts_with('[') { address.to_string() } else { short_address };
            page.answer(&Answer::new(state.with_network_options(&format!("kadscope --peer {argument}")), ""));
            page.paragraph(&format!("To join this node's network, run that {place}.{limit}{hint}"));
        }
    } else {
        page.answer(&Answer::new("This node is not listening.", "It can dial other nodes, but they cannot dial it."));
    }
    page.blank_line();
    page.field("peer ID", &state.session.peer.to_base58());
    page.optional_field("name", state.name.as_ref());
    page.list("listening on", &state.listen_addresses);
}
