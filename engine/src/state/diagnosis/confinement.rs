//! Explains why this node and a peer stay apart, if one of them is confined to its local network.

use std::mem;

use crate::{
    dht::{AddressScope, Failure, Mode, Multiaddr, PeerId, Timestamp, Via, name::format_short_address, short_id},
    event::describe_dial_failure,
    format::uppercase_first,
    state::{Peer, Query, State, notices::NoticeKind},
};

const AWAY: &str = "this node is away from home. To give its values to this network, `dial` a new peer here";

impl State {
    pub(in crate::state) fn on_away(&mut self, is_away: bool) -> bool {
        if !is_away {
            // These were heard in another network. Dials to them time out now, which would look like a firewall.
            let is_stranger =
                |id: &PeerId| self.peers.get(id).is_some_and(|peer| peer.last_failure == Some(Failure::Away));
            self.mdns.announcements.retain(|id, _| !is_stranger(id));
        }
        mem::replace(&mut self.is_away, is_away) != is_away
    }

    /// Explains that this node is away from its home, or else that a peer has refused it.
    pub fn explain_confinement(&self) -> Option<String> {
        if self.is_away { Some(AWAY.to_owned()) } else { self.explain_refusal() }
    }

    /// Returns whether a peer of another home has refused this node, and has not admitted it since.
    pub fn is_refused_by_other_home(&self) -> bool {
        self.peers.filter_candidates().any(|peer| peer.refusal() == Some(&Failure::PeerAway))
    }

    /// Explains why this node has refused a peer, if it has.
    pub(super) fn explain_own_refusal(&self) -> Option<String> {
        self.peers.filter_candidates().find_map(|peer| {
            let address = peer.addresses.first()?;
            match peer.refusal()? {
                Failure::Away => Some(format!(
                    "this node has refused a peer that is not in its home. To give its values to that network, type \
                     `dial {}`",
                    format_short_address(address)
                )),
                failure @ Failure::NotLocal => Some(describe_dial_failure(address, failure)),
                _ => None,
            }
        })
    }

    /// Explains the latest refusal by a peer that has not admitted this node since.
    pub(super) fn explain_refusal(&self) -> Option<String> {
        let has_refused = |peer: &&Peer| matches!(peer.last_failure, Some(Failure::PeerAway | Failure::PeerLocalOnly));
        let peer = self.peers.filter_candidates().filter(has_refused).max_by_key(|peer| peer.failed_at)?;
        if peer.last_failure == Some(Failure::PeerLocalOnly) {
            return Some(Failure::PeerLocalOnly.to_string());
        }

        // The Peers pane of a small window has room for about a hundred characters.
        let reason = "refused this node, because it belongs to another network";
        if peer.inbound_address.as_ref().or(peer.addresses.first()).is_some_and(|address| self.is_own_host(address)) {
            return Some(format!(
                "a node on this machine {reason}. If it has a --socket, `kadscope attach` reaches it"
            ));
        }
        // A `dial` of the ID also admits this node's next call, and so works behind a firewall. The peer can resolve the ID
        // only if it has heard this node by mDNS.
        let target = if peer.sources.contains(&Via::Mdns) {
            Some(short_id(&self.session.peer))
        } else {
            self.outward_listen_address().map(format_short_address)
        };
        // A client is usually a script, which ends before anyone can dial it.
        let advice = match target.filter(|_| self.session.mode == Mode::Server) {
            Some(target) => format!("Its user can admit you with `dial {target}`"),
            None => "Start a plain `kadscope` here, which its user can admit with `dial`".to_owned(),
        };
        Some(format!("a peer {reason}. {advice}"))
    }

    fn is_own_host(&self, address: &Multiaddr) -> bool {
        AddressScope::from_address(address) == Some(AddressScope::Machine)
            || self.listen_addresses.iter().any(|own| own.iter().next() == address.iter().next())
    }

    /// Adds a notice about a refusal, unless the log has it already, or the result of a `dial` is about to say it.
    pub(super) fn report_refusal(&mut self, now: Timestamp) {
        let Some(kind) = self.explain_refusal().map(NoticeKind::Problem) else { return };
        if !self.notices.is_dialing() && !self.notices.newest_first().any(|notice| notice.kind == kind) {
            self.notices.add(kind, now);
        }
    }

    /// Says which peers a query that has failed was kept from asking.
    pub(super) fn explain_confined_query(&self, query: &Query) -> Option<String> {
        if let Some(address) = &query.way_outside {
            return Some(format!(
                "Referrals to peers outside the local network were dropped. To join their network, start kadscope with \
                 --peer {}",
                format_short_address(address)
            ));
        }
        // The result of a query without requests already gives this reason.
        if query.requests == 0 {
            return None;
        }
        self.explain_confinement().map(|reason| uppercase_first(&reason))
    }
}
