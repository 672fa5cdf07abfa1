//! Keeps a node that has joined the local network by default from connecting it to a distant one.
//!
//! The two would merge, so that every stranger nearby gets the values of the distant network, and can overwrite them.

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};

use super::{Config, MdnsChoice, host::interfaces, transport};
use crate::{
    command::{DialTarget, NodeCommand},
    dht::{AddressScope, Multiaddr, name::format_short_address},
    event::CommandId,
};

/// A command that would connect the local network to a distant one.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0} is outside the local network, and connecting would share all values between the two networks. To join only \
     that one, start kadscope with --peer {0}. To merge them, start it with --mdns"
)]
pub struct OutsideLan(String);

/// Checks that a node with this configuration may run a command.
///
/// # Errors
/// Returns an error if the command has an address, or a name for one, that is public and in none of this machine's
/// subnets.
pub fn check_command(config: &Config, command: &NodeCommand) -> impl Future<Output = Result<(), OutsideLan>> + use<> {
    let address = match command {
        NodeCommand::Dial(DialTarget::Address(address)) | NodeCommand::Add { address: Some(address), .. } => {
            (config.mdns == MdnsChoice::OnByDefault).then(|| address.clone())
        }
        _ => None,
    };
    async move {
        let Some(address) = address else { return Ok(()) };
        let is_outside = if transport::is_dns_name(&address) {
            // The dial reports a name that does not resolve.
            transport::look_up_name(&address).await.is_ok_and(|addresses| addresses.iter().any(is_outside_lan))
        } else {
            is_outside_lan(&address)
        };
        if is_outside { Err(OutsideLan(format_short_address(&address))) } else { Ok(()) }
    }
}

fn is_outside_lan(address: &Multiaddr) -> bool {
    AddressScope::from_address(address) == Some(AddressScope::Public)
        && transport::ip_address(address).is_some_and(|ip| !interfaces::is_in_own_subnet(ip))
}

/// A command, unless it is refused.
pub(super) type CheckedCommand = (CommandId, Result<NodeCommand, OutsideLan>);

/// The commands whose check is waiting for a name server.
#[derive(Default)]
pub(super) struct LanGuard {
    checks: FuturesUnordered<BoxFuture<'static, CheckedCommand>>,
}

impl LanGuard {
    /// Returns `None` if the result is left to [`Self::next_checked`]. `known` has the addresses of a peer that the
    /// command names by its ID, such as one that `ask` has reached.
    pub(super) fn check(
        &mut self,
        config: &Config,
        id: CommandId,
        command: NodeCommand,
        known: &[Multiaddr],
    ) -> Option<CheckedCommand> {
        let is_nearby = |address| {
            transport::ip_address(address).is_some_and(|ip| !ip.is_loopback() && interfaces::is_in_own_subnet(ip))
        };
        if let Some(address) = known.iter().find(|address| is_outside_lan(address))
            && !known.iter().any(is_nearby)
        {
            return Some((id, Err(OutsideLan(format_short_address(address)))));
        }
        let mut check = check_command(config, &command).map(move |result| (id, result.map(|()| command))).boxed();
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
