//! The ways in which a lookup can break the rules of Kademlia, and their descriptions.

use crate::{
    dht::PeerId,
    format::{list_names, pluralize},
};

/// Limit on the peers stored in a violation. It equals the usual k.
pub(super) const MAX_PEERS_PER_VIOLATION: usize = 20;
/// Limit on the peers listed in the description of a violation, so that it fits on a line.
const MAX_LISTED_PEERS: usize = 3;

/// A violation of the lookup rules. The variant's name is its machine-readable code, unless it is given another.
#[derive(Clone, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum RuleViolation {
    /// The lookup queried a peer that it did not start with, and that no response returned.
    NotNamed(PeerId),
    /// The lookup queried a peer, although it knew these closer ones.
    CloserKnown { peer: PeerId, closer: Vec<PeerId> },
    /// The lookup queried a peer although the limit on pending requests was reached.
    TooMany { peer: PeerId, pending: usize, limit: usize },
    /// The lookup ended before the closest peers had responded.
    EndedEarly {
        /// The closest peers that had not responded, closest first.
        missing: Vec<PeerId>,
        /// Those of them that had been queried.
        pending: Vec<PeerId>,
        /// A failing peer that the lookup kept querying, which is the likely cause.
        retried: Option<FailingPeer>,
    },
    /// The lookup sent no request, although the node knew peers that it did not list as initial peers.
    #[strum(serialize = "ended_early")]
    NoRequest,
    /// The lookup queried a peer, although enough of the closest peers had already responded.
    EndedLate { peer: PeerId, wanted: usize },
    /// The query sent the record to a peer that is not among the `wanted` closest that responded.
    StoredElsewhere { peer: PeerId, wanted: usize },
    /// The query did not send the record to all of the `expected` closest peers that responded.
    TooFewCopies { sent: usize, expected: usize, missing: Vec<PeerId> },
    /// The lookup queried a peer that had responded, or whose response was pending.
    AskedTwice(PeerId),
    /// The lookup did not give up on a peer that kept failing.
    #[strum(serialize = "asked_twice")]
    TooManyRetries(FailingPeer),
    /// The lookup queried its own node.
    AskedItself(PeerId),
}

/// A peer whose requests failed repeatedly.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FailingPeer {
    pub id: PeerId,
    pub failures: u16,
}

impl RuleViolation {
    /// Returns the machine-readable code of the violation.
    pub fn code(&self) -> &'static str {
        self.into()
    }

    /// Returns the peer that should not have been sent a request, or `None` if the fault is an omission.
    pub fn peer(&self) -> Option<PeerId> {
        match *self {
            Self::NotNamed(peer)
            | Self::CloserKnown { peer, .. }
            | Self::TooMany { peer, .. }
            | Self::EndedLate { peer, .. }
            | Self::StoredElsewhere { peer, .. }
            | Self::AskedTwice(peer)
            | Self::TooManyRetries(FailingPeer { id: peer, .. })
            | Self::AskedItself(peer) => Some(peer),
            Self::EndedEarly { .. } | Self::NoRequest | Self::TooFewCopies { .. } => None,
        }
    }

    /// Returns the peers that the query skipped or did not wait for, closest first.
    pub fn expected_peers(&self) -> &[PeerId] {
        match self {
            Self::CloserKnown { closer: peers, .. }
            | Self::EndedEarly { missing: peers, .. }
            | Self::TooFewCopies { missing: peers, .. } => peers,
            _ => &[],
        }
    }

    /// Describes the violation as a phrase that follows "the lookup".
    pub fn describe(&self, name: impl Fn(&PeerId) -> String) -> String {
        match self {
            Self::NotNamed(peer) => {
                format!("queried {}, which was neither an initial peer nor returned in a response", name(peer))
            }
            Self::CloserKnown { peer, closer } => {
                let skipped = pluralize(closer.len(), "closer peer");
                format!("queried {} but skipped {skipped}: {}", name(peer), format_list(closer, &name))
            }
            Self::TooMany { peer, pending, limit } => {
                format!(
                    "queried {} with {} already pending (limit: {limit})",
                    name(peer),
                    pluralize(*pending, "request")
                )
            }
            Self::EndedEarly { missing, pending, retried } => describe_early_end(missing, pending, *retried, &name),
            Self::NoRequest => "ended without sending a request, although the node knows other peers".to_owned(),
            Self::EndedLate { peer, wanted } => {
                format!("queried {} after {} had already responded", name(peer), format_closest(*wanted))
            }
            Self::StoredElsewhere { peer, wanted } => {
                format!(
                    "sent the record to {}, which is not among the {wanted} closest peers that responded",
                    name(peer)
                )
            }
            Self::TooFewCopies { sent, expected, missing } => {
                let recipients = pluralize(*expected, "peer");
                format!(
                    "sent the record to {sent} of the {recipients} that should store it; skipped {}",
                    format_list(missing, &name)
                )
            }
            Self::AskedTwice(peer) => format!("queried {} twice", name(peer)),
            Self::TooManyRetries(peer) => {
                format!("queried {} again after it had failed {} times", name(&peer.id), peer.failures)
            }
            Self::AskedItself(_) => "queried its own node".to_owned(),
        }
    }
}

fn describe_early_end(
    missing: &[PeerId],
    pending: &[PeerId],
    retried: Option<FailingPeer>,
    name: &impl Fn(&PeerId) -> String,
) -> String {
    let unqueried: Vec<PeerId> = missing.iter().copied().filter(|peer| !pending.contains(peer)).collect();

    let mut causes = Vec::new();
    if let Some(peer) = retried {
        causes.push(format!("kept querying {}, which failed {} times", name(&peer.id), peer.failures));
    }
    if !unqueried.is_empty() {
        causes.push(format!("never queried {}", format_list(&unqueried, name)));
    }
    if !pending.is_empty() {
        causes.push(format!("did not wait for {}", format_list(pending, name)));
    }
    format!("ended before the closest peers had responded: {}", causes.join("; "))
}

fn format_closest(count: usize) -> String {
    if count == 1 { "the closest peer".to_owned() } else { format!("the {count} closest peers") }
}

fn format_list(peers: &[PeerId], name: &impl Fn(&PeerId) -> String) -> String {
    list_names(peers.iter().map(name), MAX_LISTED_PEERS, 0)
}
