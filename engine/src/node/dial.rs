//! Dials by command, and why dials fail, including those that lead to this node itself.

use kadscope_tap::reason;
use libp2p::{
    multiaddr::Protocol,
    swarm::{ConnectionId, DialError, dial_opts::DialOpts},
};

use super::{Node, pending_dials::AwaitedDial, statistics::Statistic, transport};
use crate::{
    command::DialTarget,
    dht::{Answer, Failure, Multiaddr, NodeEvent, PeerId, Via, Way, not_dialed, peer_of, tail, without_peer},
};

impl Node {
    /// Dials an address, or a peer at all its known addresses.
    pub(super) fn dial(&mut self, n: u64, target: DialTarget) {
        let refusal = match &target {
            DialTarget::Address(address) => self.leads_to_ourselves(address),
            DialTarget::Peer(peer) => (*peer == self.me).then_some(Failure::Ourselves),
        };
        if let Some(failure) = refusal {
            return self.done(n, not_connected(&failure));
        }
        if let Some(peer) = target.peer().filter(|peer| self.swarm.is_connected(peer)) {
            self.keep_dialed_peer(peer);
            return self.done(n, Answer::ok(format!("already connected to {}", tail(&peer))));
        }
        let opts = match target {
            DialTarget::Address(address) => {
                if let Some(peer) = peer_of(&address) {
                    self.say(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
                }
                dial_options(address)
            }
            DialTarget::Peer(peer) => DialOpts::peer_id(peer).addresses(self.addresses_of(peer)).build(),
        };
        let id = opts.connection_id();
        let peer = opts.get_peer_id();
        match (self.swarm.dial(opts), peer) {
            (Ok(()), _) => self.dials.insert(n, AwaitedDial::Own(id)),
            (Err(DialError::DialPeerConditionFalse(_)), Some(peer)) => {
                self.dials.insert(n, AwaitedDial::InProgress(peer));
            }
            (Err(error), _) => self.done(n, not_connected(&self.dial_failure(&error))),
        }
    }

    pub(super) fn dial_failed(&mut self, id: ConnectionId, peer: Option<PeerId>, error: &DialError) {
        let failure = self.dial_failure(error);
        self.warned.has_dialed_itself |= matches!(failure, Failure::Ourselves | Failure::Twin); // maybe this node
        for n in self.dials.resolve(id, peer) {
            let mut answer = not_connected(&failure);
            if let DialError::Transport(tried) = error
                && let [(address, _)] = &**tried
            {
                answer.text = format!("could not connect: {}", not_dialed(address, &failure));
            }
            self.done(n, answer);
        }
        self.redial_failed(id, peer, &failure);
        if let Some(peer) = peer
            && !matches!(error, DialError::DialPeerConditionFalse(_))
            && !self.swarm.is_connected(&peer)
        {
            if failure.was_tried() {
                self.statistic(|| Statistic::Unreached { peer, failure: failure.clone() });
            }
            self.say(NodeEvent::DialFailed { peer, failure: failure.clone() });
            self.drop_if_stopped(peer, error, &failure);
        }
    }

    /// Returns why a dial failed. If the peer there has this node's identity, and the address is not known as this
    /// node's, it counts as a twin; but it may also be this node at an address that it does not know.
    pub(super) fn dial_failure(&self, error: &DialError) -> Failure {
        match error {
            DialError::LocalPeerId { address } if !self.is_ours(address) => Failure::Twin,
            error => reason::of_dial(error),
        }
    }

    /// Returns why an address need not be dialed: it is this node's own, or has its peer id.
    pub(super) fn leads_to_ourselves(&self, address: &Multiaddr) -> Option<Failure> {
        if self.is_ours(address) {
            return Some(Failure::Ourselves);
        }
        (peer_of(address) == Some(self.me)).then_some(Failure::Twin)
    }

    /// Returns whether this node listens at an address, as far as it knows.
    pub(super) fn is_ours(&self, address: &Multiaddr) -> bool {
        let address = without_peer(address.clone());
        let mut ours = self.swarm.listeners().chain(self.swarm.external_addresses()).chain(&self.config.listen);
        Way::of(&address) == Way::Spoken && ours.any(|ours| leads_to(&address, &without_peer(ours.clone())))
    }
}

fn not_connected(failure: &Failure) -> Answer {
    Answer { failure: Some(failure.clone()), ..Answer::failed(format!("could not connect: {failure}")) }
}

/// Returns whether an address is a listener's, or a loopback address with the port of a listener at all addresses.
fn leads_to(address: &Multiaddr, listener: &Multiaddr) -> bool {
    let is_anywhere = transport::ip_of(listener).is_some_and(|ip| ip.is_unspecified());
    address == listener
        || is_anywhere && transport::is_loopback(address) && address.iter().skip(1).eq(listener.iter().skip(1))
}

/// Returns the options of a dial. A DNS name without a peer id is dialed from a new port: if it leads to this node, a
/// TCP connection from the listening port to itself would only receive its own bytes.
pub(super) fn dial_options(address: Multiaddr) -> DialOpts {
    let is_name = matches!(
        address.iter().next(),
        Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_))
    );
    match peer_of(&address) {
        None if is_name => DialOpts::unknown_peer_id().address(address).allocate_new_port().build(),
        _ => DialOpts::from(address),
    }
}

/// Returns whether dials to an address can never succeed after this failure.
pub(super) fn is_final(failure: &Failure) -> bool {
    matches!(failure, Failure::Ourselves | Failure::Twin | Failure::NoTransport(_) | Failure::LinkLocal)
}
