//! Refuses a `dial` or `add` that would connect the local network to a distant one, before it has any effect.
//!
//! The two would merge, so that every stranger nearby gets the values of the distant network, and can overwrite them.

use std::net::IpAddr;

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};

use super::{
    Config, MdnsChoice,
    home::{Gate, SavedHomes},
    host::interfaces,
    transport,
};
use crate::{
    command::{DialTarget, NodeCommand},
    dht::{AddressScope, Failure, Multiaddr},
    event::{CommandId, describe_dial_failure},
};

/// A command that would connect the local network to a distant one.
#[derive(Debug, thiserror::Error)]
#[error("{}", describe_dial_failure(.0, &Failure::NotLocal))]
pub struct OutsideLan(Multiaddr);

/// Checks a command of a script before the node starts.
///
/// # Errors
/// Returns an error if the command has an address, or a name for one, that the node would refuse.
pub async fn check_command(config: &Config, command: &NodeCommand) -> Result<(), OutsideLan> {
    if !is_guarded(config) {
        return Ok(());
    }
    let gate = config.is_confined().then(|| Gate::new(SavedHomes::default()));
    check_addresses(gate, Vec::from_iter(typed_address(command))).await
}

fn is_guarded(config: &Config) -> bool {
    config.is_confined() || config.mdns == MdnsChoice::OnByDefault
}

fn typed_address(command: &NodeCommand) -> Option<Multiaddr> {
    match command {
        NodeCommand::Dial(DialTarget::Address(address)) | NodeCommand::Add { address: Some(address), .. } => {
            Some(address.clone())
        }
        _ => None,
    }
}

/// Refuses the addresses of a peer if one of them leads outside, and none to the local network.
async fn check_addresses(gate: Option<Gate>, addresses: Vec<Multiaddr>) -> Result<(), OutsideLan> {
    let mut result = Ok(());
    for address in addresses {
        for ip in resolve(&address).await {
            if is_outside(gate.as_ref(), ip).await {
                result = result.and(Err(OutsideLan(address.clone())));
            } else if !ip.is_loopback() && interfaces::is_in_own_subnet(ip) {
                return Ok(());
            }
        }
    }
    result
}

/// The dial reports a name that does not resolve.
async fn resolve(address: &Multiaddr) -> Vec<IpAddr> {
    if !transport::is_dns_name(address) {
        return Vec::from_iter(transport::canonical_ip(address));
    }
    let resolved = transport::look_up_name(address).await.unwrap_or_default();
    resolved.iter().filter_map(transport::canonical_ip).collect()
}

/// A named network has no gate, because it may span private subnets. The dial reports a private one without a route.
async fn is_outside(gate: Option<&Gate>, ip: IpAddr) -> bool {
    let is_public = AddressScope::from_ip(ip) == Some(AddressScope::Public);
    match gate {
        Some(gate) => gate.is_outside(ip).await && (is_public || interfaces::has_route_to(ip)),
        None => is_public && !interfaces::is_in_own_subnet(ip),
    }
}

/// A command, unless it is refused.
pub(super) type CheckedCommand = (CommandId, Result<NodeCommand, OutsideLan>);

/// The commands whose check is waiting for a name server, or for a reading of the links.
pub(super) struct DialGuard {
    gate: Option<Gate>,
    checks: FuturesUnordered<BoxFuture<'static, CheckedCommand>>,
}

impl DialGuard {
    /// Returns `None` if the node may dial anything.
    pub(super) fn new(config: &Config, gate: Option<Gate>) -> Option<Self> {
        is_guarded(config).then(|| Self { gate, checks: FuturesUnordered::new() })
    }

    /// Returns `None` if the result is left to [`Self::next_checked`]. `known` has the addresses of a peer that the
    /// command names by its ID, such as one that `ask` has reached.
    pub(super) fn check(
        &mut self,
        id: CommandId,
        command: NodeCommand,
        known: Vec<Multiaddr>,
    ) -> Option<CheckedCommand> {
        // Resolving a name that a peer has supplied would tell its owner about this node.
        let known = known.into_iter().filter(|address| !transport::is_dns_name(address));
        let addresses = known.chain(typed_address(&command)).collect();
        let check = check_addresses(self.gate.clone(), addresses);
        let mut check = check.map(move |result| (id, result.map(|()| command))).boxed();
        let checked = check.as_mut().now_or_never();
        if checked.is_none() {
            self.checks.push(check);
        }
        checked
    }

    /// Waits until a check has ended. This method is cancel safe.
    pub(super) async fn next_checked(&mut self) -> CheckedCommand {
        match self.checks.next().await {
            Some(checked) => checked,
            None => std::future::pending().await,
        }
    }
}
