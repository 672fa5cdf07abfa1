//! This node's own addresses: which of them are announced to peers, and which addresses lead back to this node.

use std::net::IpAddr;

use super::to_wildcard;
use crate::{
    command::ModeChoice,
    dht::{AddressScope, Multiaddr, NodeEvent, Way, strip_peer_id},
    node::{Config, context::Context, host::interfaces, transport},
};

/// Reports a new listen address, unless it is link-local and therefore cannot be dialed.
pub(in crate::node) fn report_new_address(ctx: &mut Context, address: Multiaddr) {
    if !transport::is_link_local(&address) {
        ctx.emit(NodeEvent::Listening { address });
    }
}

/// Reports the listen addresses that are gone, except for link-local ones.
pub(in crate::node) fn report_expired_addresses(ctx: &mut Context, addresses: Vec<Multiaddr>) {
    for address in addresses.into_iter().filter(|address| !transport::is_link_local(address)) {
        ctx.emit(NodeEvent::NotListening { address });
    }
}

/// Updates the swarm's external addresses, which are the only ones that `ADD_PROVIDER` requests carry. On a public
/// network, identify also tells no others.
///
/// Link-local listen addresses are never included, and loopback addresses only if no other address can be dialed
/// from another machine. In auto mode, only the addresses specified by the user are included, because the node
/// becomes a server as soon as an external address is confirmed.
///
/// Returns whether an address was added.
pub(in crate::node) fn update_external_addresses(ctx: &mut Context) -> bool {
    let mut wanted: Vec<Multiaddr> = ctx.swarm.listeners().cloned().collect();

    wanted.retain(|address| !transport::is_link_local(address));
    let has_routable_address =
        wanted.iter().any(|address| !transport::is_loopback(address) && !transport::is_memory(address));
    if has_routable_address {
        wanted.retain(|address| !transport::is_loopback(address));
    }
    if ctx.config.is_public && ctx.config.is_server() {
        wanted.retain(|address| AddressScope::from_address(address) == Some(AddressScope::Public));
    } else if !ctx.config.is_reachable || ctx.config.mode == ModeChoice::Auto {
        wanted.clear();
    }
    wanted.extend(ctx.config.external.iter().cloned());

    let current: Vec<Multiaddr> = ctx.swarm.external_addresses().cloned().collect();
    for address in current.iter().filter(|address| !wanted.contains(address)) {
        ctx.swarm.remove_external_address(address);
    }
    wanted.retain(|address| !current.contains(address));
    for address in &wanted {
        ctx.swarm.add_external_address(address.clone());
    }
    !wanted.is_empty()
}

/// Returns whether `address` is known to lead to one of this node's listeners.
pub(in crate::node) fn is_own_address(ctx: &Context, address: &Multiaddr) -> bool {
    let address = strip_peer_id(address.clone());
    if Way::from_address(&address) != Way::Spoken {
        return false;
    }

    ctx.swarm
        .listeners()
        .chain(ctx.swarm.external_addresses())
        .chain(&ctx.config.listen)
        .any(|own| reaches_listener(&address, &strip_peer_id(own.clone())))
}

/// Returns whether one of the listeners is bound to `ip`, or is a wildcard listener that covers it.
///
/// A wildcard listener accepts connections before it has reported its addresses, so this also asks the system.
pub(in crate::node) fn listens_on_ip(ctx: &Context, ip: IpAddr) -> bool {
    let is_wildcard = |listener: &Multiaddr| transport::ip_address(listener).is_some_and(|own| own.is_unspecified());
    ctx.swarm.listeners().any(|listener| transport::ip_address(listener) == Some(ip))
        || (ctx.config.listen.iter().any(is_wildcard) && interfaces::has_address(ip))
}

/// Returns whether the node listens on `ip` whenever this machine has it.
pub(in crate::node) fn covers_ip(config: &Config, ip: IpAddr) -> bool {
    let is_wildcard = |own: IpAddr| own.is_unspecified() && own.is_ipv4() == ip.is_ipv4();
    config.listen.iter().filter_map(transport::ip_address).any(|own| own == ip || is_wildcard(own))
}

/// Like [`is_own_address`], but also covers the addresses that a wildcard listener has not reported yet.
pub(in crate::node) fn has_reached_itself(ctx: &Context, address: &Multiaddr) -> bool {
    let has_own_port = ctx.config.listen.contains(&to_wildcard(&strip_peer_id(address.clone())));
    is_own_address(ctx, address)
        || (has_own_port && transport::ip_address(address).is_some_and(|ip| listens_on_ip(ctx, ip)))
}

/// Returns whether `address` equals `listener`, or is a loopback address with the port of a wildcard listener.
fn reaches_listener(address: &Multiaddr, listener: &Multiaddr) -> bool {
    let is_wildcard = transport::ip_address(listener).is_some_and(|ip| ip.is_unspecified());
    let has_same_port = address.iter().skip(1).eq(listener.iter().skip(1));
    address == listener || (is_wildcard && transport::is_loopback(address) && has_same_port)
}
