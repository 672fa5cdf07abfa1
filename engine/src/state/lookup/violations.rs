//! Checks a lookup against the rules of Kademlia.
//!
//! Each request, and the end of the lookup, is compared with what the model allows. The events of a lookup may be
//! incomplete, so a doubtful case is not reported as a violation.

use std::time::Duration;

use super::{Lookup, LookupEnd, LookupPeer, PeerStage};
use crate::dht::{Distance, PeerId, Phase, Rpc, RpcKind, Timestamp, pluralize};

/// The tolerance for timestamps. A program may report a request shortly after choosing the peer, and another request
/// can time out in between.
const TIMING_TOLERANCE: Duration = Duration::from_secs(1);
/// Limit on the peers stored in a violation.
const MAX_PEERS_PER_VIOLATION: usize = 20;
/// Limit on the peers listed in the description of a violation.
const MAX_LISTED_PEERS: usize = 3;

/// The rules that a lookup has to follow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RuleSet {
    /// The rules that most courses teach: always query the closest unqueried peer, with α requests at a time.
    Simple,
    /// libp2p-kad's rules, which allow k requests at a time after a stall, and give up on a peer after ten seconds.
    #[default]
    Libp2p,
    /// libp2p-kad's rules with disjoint paths. It does not report which path a request belongs to.
    DisjointPaths,
    /// The rules of another implementation. They are not known, so nothing is checked.
    Unknown,
}

/// A violation of the lookup rules. The variant's name is its machine-readable code.
#[derive(Clone, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum RuleViolation {
    /// The lookup queried a peer that no response contained.
    NotNamed(PeerId),
    /// The lookup queried a peer that shares `cpl` bits with the key, although it knew these closer ones.
    CloserKnown { peer: PeerId, cpl: u16, closer: Vec<PeerId> },
    /// The lookup queried a peer although the limit on pending requests was reached.
    TooMany { peer: PeerId, pending: usize, most: usize },
    /// The lookup ended, although these peers are among the closest and had not responded.
    EndedEarly { missing: Vec<PeerId> },
    /// The lookup queried a peer, although enough of the closest peers had already responded.
    EndedLate { peer: PeerId, wanted: usize },
    /// The lookup stored the record at a peer that is not among the closest that responded.
    StoredElsewhere { peer: PeerId, closest: usize },
    /// The lookup queried the same peer twice.
    AskedTwice(PeerId),
    /// The lookup queried its own node.
    AskedItself(PeerId),
}

impl RuleViolation {
    /// Returns the machine-readable code of the violation.
    pub fn code(&self) -> &'static str {
        self.into()
    }

    /// Returns the peer that should not have been sent a request, or `None` if the lookup ended too early.
    pub fn peer(&self) -> Option<PeerId> {
        match *self {
            Self::NotNamed(peer)
            | Self::CloserKnown { peer, .. }
            | Self::TooMany { peer, .. }
            | Self::EndedLate { peer, .. }
            | Self::StoredElsewhere { peer, .. }
            | Self::AskedTwice(peer)
            | Self::AskedItself(peer) => Some(peer),
            Self::EndedEarly { .. } => None,
        }
    }

    /// Returns the peers that should have been queried, closest first.
    pub fn expected_peers(&self) -> &[PeerId] {
        match self {
            Self::CloserKnown { closer: peers, .. } | Self::EndedEarly { missing: peers } => peers,
            _ => &[],
        }
    }

    /// Describes the violation as a phrase that follows "the lookup".
    pub fn describe(&self, name: impl Fn(&PeerId) -> String) -> String {
        let format_list = |peers: &[PeerId]| {
            let names: Vec<String> = peers.iter().take(MAX_LISTED_PEERS).map(&name).collect();
            let ellipsis = if peers.len() > MAX_LISTED_PEERS { " …" } else { "" };
            names.join(" ") + ellipsis
        };

        match self {
            Self::NotNamed(peer) => format!("asks {}, which no response contained", name(peer)),
            Self::CloserKnown { peer, cpl, closer } => {
                let prefix = pluralize((*cpl).into(), "equal bit");
                let count = pluralize(closer.len(), "closer peer");
                let verb = if closer.len() == 1 { "was" } else { "were" };
                format!(
                    "asks {} ({prefix}), but {count} {verb} known and not asked: {}",
                    name(peer),
                    format_list(closer)
                )
            }
            Self::TooMany { peer, pending, most: limit } => {
                format!("asks {} while {} are pending; {limit} are allowed", name(peer), pluralize(*pending, "request"))
            }
            Self::EndedEarly { missing } if missing.len() == 1 => {
                format!("ends, but one of the closest peers has not responded: {}", format_list(missing))
            }
            Self::EndedEarly { missing } => {
                format!("ends, but {} of the closest peers have not responded: {}", missing.len(), format_list(missing))
            }
            Self::EndedLate { peer, wanted } => {
                format!("asks {}, although the {wanted} closest peers had responded", name(peer))
            }
            Self::StoredElsewhere { peer, closest } => {
                format!("stores at {}, which is not one of the {closest} closest peers that responded", name(peer))
            }
            Self::AskedTwice(peer) => format!("asks {} again", name(peer)),
            Self::AskedItself(_) => "asks itself".to_owned(),
        }
    }
}

/// The peers that a lookup may query even though no response returned them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum InitialPeers {
    /// Only the peers that the lookup is known to have started with.
    Known,
    /// The peers queried before the first response. This applies if the program does not report its initial peers.
    UntilFirstResponse,
    /// Any peer, because the lookup started from a routing table whose contents are unknown.
    Any,
}

/// The state needed to check a lookup's requests.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct RuleChecker {
    pub(super) rules: RuleSet,
    initial_peers: InitialPeers,
    /// The peers that were queried ahead of closer ones. That is allowed if the closer peers are queried in the same
    /// batch, which ends with the next response or failure.
    out_of_order: Vec<Distance>,
    /// Whether a peer has responded or failed since the last request.
    pub(super) has_new_result: bool,
    /// The closest peers that had responded when the store phase began, or `None` before that phase.
    store_targets: Option<Vec<Distance>>,
    violations: Vec<RuleViolation>,
}

impl RuleChecker {
    pub(super) fn new(initial_peers: &[PeerId]) -> Self {
        Self {
            rules: RuleSet::default(),
            initial_peers: if initial_peers.is_empty() {
                InitialPeers::UntilFirstResponse
            } else {
                InitialPeers::Known
            },
            out_of_order: Vec::new(),
            has_new_result: false,
            store_targets: None,
            violations: Vec::new(),
        }
    }

    fn report(&mut self, violation: RuleViolation) {
        self.violations.push(violation);
    }
}

impl Lookup {
    /// Sets the rules that the lookup is checked against.
    #[must_use]
    pub fn with_rules(mut self, rules: RuleSet) -> Self {
        self.checker.rules = rules;
        self
    }

    /// Marks this lookup as the successor of `previous` in a bootstrap. It inherits the rules, and its initial peers
    /// are unknown.
    pub(in crate::state) fn following(mut self, previous: &Self) -> Self {
        self.checker.rules = previous.checker.rules;
        self.checker.initial_peers = InitialPeers::Any;
        self
    }

    /// Takes the violations found since the last call.
    pub(in crate::state) fn take_violations(&mut self) -> Vec<RuleViolation> {
        std::mem::take(&mut self.checker.violations)
    }

    /// Returns the current limit on pending requests.
    pub(super) fn max_pending(&self) -> usize {
        if self.is_stalled() && self.checker.rules != RuleSet::Simple {
            self.num_results.max(self.alpha)
        } else {
            self.alpha
        }
    }

    /// Returns whether the lookup is still waiting for a peer's response. Under the simple rules, it never gives up.
    pub(super) fn is_waiting_for(&self, peer: &LookupPeer, now: Timestamp) -> bool {
        match self.checker.rules {
            RuleSet::Simple => matches!(peer.stage, PeerStage::Dialing | PeerStage::Requested),
            RuleSet::Libp2p | RuleSet::DisjointPaths | RuleSet::Unknown => peer.is_pending(now),
        }
    }

    /// Returns whether every path of the lookup knows a peer. With disjoint paths, a peer from a response is known only
    /// to the path that received the response.
    pub(super) fn is_known_to_all_paths(&self, peer: &LookupPeer) -> bool {
        self.checker.rules != RuleSet::DisjointPaths || peer.referrer.is_none()
    }

    /// Checks a message against the rules. This must be called before the message is applied.
    pub(super) fn check_rpc(&mut self, rpc: &Rpc, distance: &Distance, local_id: &PeerId, now: Timestamp) {
        if self.checker.rules == RuleSet::Unknown || rpc.late {
            return;
        }

        match rpc.phase {
            Phase::Asked { after_dial: true } | Phase::NotSent => {}
            Phase::Dialing | Phase::Asked { .. } => {
                if matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider) {
                    self.check_store(rpc.peer, distance, local_id, now);
                } else if rpc.peer == *local_id {
                    self.checker.report(RuleViolation::AskedItself(rpc.peer));
                } else {
                    self.check_request(rpc, distance, now);
                }
            }
            Phase::Answered { .. } | Phase::Failed { .. } => {
                self.check_order();
                self.checker.has_new_result = true;

                let is_response = matches!(rpc.phase, Phase::Answered { .. });
                if is_response && self.checker.initial_peers == InitialPeers::UntilFirstResponse {
                    self.checker.initial_peers = InitialPeers::Known;
                }
            }
        }
    }

    /// Checks that the lookup is allowed to end at `now`.
    pub(in crate::state) fn check_end(&mut self, now: Timestamp) {
        self.check_order();

        // If the store phase has begun, the end was already checked at that point.
        if self.checker.store_targets.is_some() || self.checker.rules == RuleSet::Unknown {
            return;
        }

        let outstanding = self.outstanding_peers(now.after(TIMING_TOLERANCE));
        let missing: Vec<PeerId> = outstanding.take(MAX_PEERS_PER_VIOLATION).map(|peer| peer.id).collect();
        if !missing.is_empty() {
            self.checker.report(RuleViolation::EndedEarly { missing });
        }
    }

    fn check_request(&mut self, rpc: &Rpc, distance: &Distance, now: Timestamp) {
        let peer = rpc.peer;
        match self.peers.get(distance).map(|peer| peer.stage) {
            // The dial has succeeded, and the request was checked when the dial started.
            Some(PeerStage::Dialing) if rpc.phase != Phase::Dialing => return,
            Some(PeerStage::Dialing | PeerStage::Requested | PeerStage::Responded) => {
                self.checker.report(RuleViolation::AskedTwice(peer));
                return;
            }
            None if self.checker.initial_peers == InitialPeers::Known && self.dropped == 0 => {
                self.checker.report(RuleViolation::NotNamed(peer));
            }
            Some(PeerStage::Discovered) if self.unqueried_closer_than(distance).next().is_some() => {
                self.checker.out_of_order.push(*distance);
            }
            // A peer may be tried again after a failure.
            Some(PeerStage::Discovered | PeerStage::Failed) | None => {}
        }

        // The remaining checks need the progress of all other peers, which is unknown in these cases.
        if self.checker.initial_peers == InitialPeers::Any || self.checker.rules == RuleSet::DisjointPaths {
            return;
        }

        let pending = self.pending_requests(now.after(TIMING_TOLERANCE));
        let limit = self.max_pending();
        let should_have_ended = self.checker.store_targets.is_some()
            || self.end_condition(now.before(TIMING_TOLERANCE)) == Some(LookupEnd::ClosestResponded);
        if should_have_ended {
            self.checker.report(RuleViolation::EndedLate { peer, wanted: self.num_results });
        } else if pending >= limit {
            self.checker.report(RuleViolation::TooMany { peer, pending, most: limit });
        }
    }

    /// Checks that the peers queried since the last response or failure were the closest unqueried ones.
    fn check_order(&mut self) {
        for distance in std::mem::take(&mut self.checker.out_of_order) {
            let closer: Vec<PeerId> =
                self.unqueried_closer_than(&distance).take(MAX_PEERS_PER_VIOLATION).map(|peer| peer.id).collect();
            if !closer.is_empty()
                && let Some(queried) = self.peers.get(&distance)
            {
                self.checker.report(RuleViolation::CloserKnown { peer: queried.id, cpl: queried.cpl, closer });
            }
        }
    }

    fn unqueried_closer_than(&self, limit: &Distance) -> impl Iterator<Item = &LookupPeer> {
        self.peers
            .iter()
            .take_while(move |(distance, _)| *distance < limit)
            .map(|(_, peer)| peer)
            .filter(|peer| peer.stage == PeerStage::Discovered && self.is_known_to_all_paths(peer))
    }

    fn check_store(&mut self, peer: PeerId, distance: &Distance, local_id: &PeerId, now: Timestamp) {
        // libp2p-kad can store a record at given peers without running a lookup.
        let has_queried_any = self.peers.values().any(|peer| peer.requested_at.is_some());
        if self.checker.rules != RuleSet::Simple && !has_queried_any {
            return;
        }

        if self.checker.store_targets.is_none() {
            self.check_end(now);
            self.checker.store_targets = Some(self.allowed_store_targets());
        }

        if let Some(targets) = &self.checker.store_targets
            && !targets.contains(distance)
            && peer != *local_id
        {
            let closest = targets.len();
            self.checker.report(RuleViolation::StoredElsewhere { peer, closest });
        }
    }

    /// Returns the distances of the peers that may receive the record. With disjoint paths, any responder may.
    fn allowed_store_targets(&self) -> Vec<Distance> {
        let limit = if self.checker.rules == RuleSet::DisjointPaths { usize::MAX } else { self.num_results };
        self.peers
            .iter()
            .filter(|(_, peer)| peer.stage == PeerStage::Responded)
            .map(|(distance, _)| *distance)
            .take(limit)
            .collect()
    }
}
