//! The page that the `id` command opens, which shows how other nodes can connect to this node.

use crate::view::{
    Scene,
    widgets::page_writer::{Answer, PageWriter},
};
use kadscope_engine::dht::{AddressScope, name::format_short_address};

pub(super) fn write(page: &mut PageWriter, scene: &Scene) {
    let state = scene.state;
    if let Some(address) = state.address_to_share() {
        let place = match AddressScope::from_address(address) {
            Some(AddressScope::Process) => "another node of this demo network",
            Some(AddressScope::Machine) => "another kadscope on this machine",
            _ => "another kadscope",
        };
        let hint = scene.key_hint(" Press = to copy the address with the peer ID.");
        let short_address = format_short_address(address);
        // A distant node with mDNS would refuse the dial.
        let is_for_distant_nodes = !state.listen_addresses.contains(address)
            || AddressScope::from_address(address) == Some(AddressScope::Public);
        if is_for_distant_nodes && !state.session.is_demo() {
            page.answer(&Answer::new(format!("kadscope --peer {short_address}"), ""));
            page.paragraph(&format!("To join this node's network, run that on another machine.{hint}"));
        } else {
            page.answer(&Answer::new(format!("dial {short_address}"), ""));
            let is_private = AddressScope::from_address(address) == Some(AddressScope::Private);
            let limit = if is_private { " It is a private address, which works on this network only." } else { "" };
            page.paragraph(&format!("To connect to this node, type that into {place}.{limit}{hint}"));
        }
    } else {
        page.answer(&Answer::new("This node is not listening.", "It can dial other nodes, but they cannot dial it."));
    }
    page.blank_line();
    page.field("peer ID", &state.session.peer.to_base58());
    page.optional_field("name", state.name.as_ref());
    page.list("listening on", &state.listen_addresses);
}
