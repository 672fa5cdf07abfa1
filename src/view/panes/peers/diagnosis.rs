//! Explains why this node has no peers, or cannot connect to them.

use libp2p::multiaddr::Protocol;

use crate::view::{
    Scene,
    widgets::{names, prose::Prose},
};
use kadscope_engine::{
    dht::{LISTEN_TIMEOUT, Mode, Multiaddr, Timestamp, leads_to_other_machines},
    event::Warning,
    format::{pluralize, uppercase_first},
};

/// Explains any detected problem that prevents connections with peers: a firewall, another home network, blocked mDNS,
/// or a node that listens only on loopback.
pub(super) fn diagnose(scene: &Scene) -> Option<Prose> {
    let state = scene.state;
    let diagnosis = if let Some(firewall) = state.firewall_diagnosis() {
        Prose::plain(&firewall.to_string())
    } else if let Some(reason) = state.explain_confinement() {
        Prose::trusted(&uppercase_first(&reason))
    } else if let Some(hint) = state.explain_own_loopback() {
        Prose::plain(&hint)
    } else if let Some(hint) = state.explain_blocked_mdns() {
        Prose::trusted(&hint)
    } else {
        Prose::plain(&names::render(&scene.with_ids(), &state.explain_loopback_peer()?))
    };
    Some(diagnosis.text("."))
}

pub(super) fn why_empty(scene: &Scene) -> Prose {
    let state = scene.state;
    let session = &state.session;
    let protocol = &session.protocol;
    let has_no_interface = state.listen_addresses.is_empty()
        && session.mode == Mode::Server
        && scene.now > Timestamp::from(LISTEN_TIMEOUT);
    let has_no_ipv4 = !state.listen_addresses.is_empty() && !state.listen_addresses.iter().any(is_announced_by_mdns);

    let is_diagnosed = state.explain_ipv6_only().is_some()
        || Warning::LASTING.iter().any(|warning| state.notices.has_warning(warning));
    if state.program.is_awaiting_first_poll() {
        Prose::new("The program has not responded yet.")
    } else if !scene.takes_commands() && (!is_diagnosed || session.program.is_some()) {
        Prose::new("No peers known yet.")
    } else if session.is_demo() {
        Prose::new("This node knows no peers yet. Use `bootstrap` or `dial` to find peers.")
    } else if has_no_interface {
        Prose::new("No network interface is up. Connect to a network, or run `kadscope demo`.")
    } else if let Some(reason) = state.explain_confinement() {
        Prose::trusted(&format!("{}.", uppercase_first(&reason)))
    } else if let Some(hint) = state.explain_ipv6_only() {
        Prose::new("No peers found. ").markup(hint).text(".")
    } else if let Some(hint) = state.explain_own_loopback() {
        Prose::plain(&format!("{hint}."))
    } else if let Some(hint) = state.explain_blocked_mdns().or_else(|| state.explain_local_mdns()) {
        Prose::trusted(&format!("{hint}."))
    } else if session.mdns && has_no_ipv4 {
        Prose::new("mDNS needs IPv4, but this node has only a loopback address. Listen on 0.0.0.0, or use `dial`.")
    } else if state.notices.has_warning(&Warning::InWsl) {
        Prose::trusted(&format!("No peers found yet, and {}.", Warning::InWsl))
    } else if state.notices.has_warning(&Warning::MaybeIsolated) {
        Prose::trusted(&format!("No peers found: {}.", Warning::MaybeIsolated))
    } else if let Some((warning, other_count)) = state.latest_bootstrap_failure() {
        let mdns = state.mdns_off_reason.map_or_default(|reason| format!(" {reason}."));
        let is_retried = matches!(warning, Warning::PeerNotReached { failure, .. } if failure.was_tried());
        let retry = if is_retried { " kadscope keeps trying." } else { "" };
        let others = match other_count {
            0 => String::new(),
            count => format!(" {} also failed.", pluralize(count, "other address")),
        };
        Prose::plain(&format!("{}.{others}{retry}{mdns}", uppercase_first(&warning.to_string())))
    } else if session.mdns {
        Prose::new("mDNS is searching. To add a peer, type `dial ADDRESS`.")
    } else if let Some(reason) = state.mdns_off_reason {
        Prose::new("No peers known. Use `dial` to reach one. ").text(&format!("{reason}."))
    } else {
        Prose::new("No peers known, and mDNS is off. Use `dial` or --peer to reach a peer that speaks ")
            .text(protocol)
            .text(".")
    }
}

/// Returns whether mDNS can announce an address to other machines.
fn is_announced_by_mdns(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Ip4(ip)) if leads_to_other_machines(ip.into()))
}
