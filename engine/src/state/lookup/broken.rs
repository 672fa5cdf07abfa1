//! Which rules a lookup breaks: each request and the end are compared with what [`next`](Lookup::next) and
//! [`ends`](Lookup::ends) allow. What is known of a lookup may be incomplete, so in doubt no rule is broken.

use std::time::Duration;

use super::{Hop, HopEnd, Lookup, Stage};
use crate::dht::{Distance, PeerId, Phase, Rpc, RpcKind, Timestamp, times};

/// A program may report a request a little after it has chosen the peer. Meanwhile the time to wait for another may have
/// passed.
const SLACK: Duration = Duration::from_secs(1);
/// Peers that a broken rule lists.
const MAX_LISTED: usize = 20;
/// Peers that a sentence names.
const MAX_NAMED: usize = 3;

/// The rules that a lookup has to follow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RuleSet {
    /// Always the closest peer that was not asked, and α requests at a time throughout: what most courses teach.
    Simple,
    /// Those of libp2p-kad: k at a time once it has stalled, and other peers after ten seconds.
    #[default]
    Libp2p,
    /// The same with disjoint paths, which libp2p-kad does not report.
    DisjointPaths,
    /// Those of another program, which are not known here.
    Unknown,
}

/// A rule that a lookup has broken, with the peers in question. The name of a variant is its code.
#[derive(Clone, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum BrokenRule {
    /// It asked a peer that no response contained.
    NotNamed(PeerId),
    /// It asked a peer that shares `cpl` bits with the key, although it knew these closer ones.
    CloserKnown {
        peer: PeerId,
        cpl: u16,
        closer: Vec<PeerId>,
    },
    /// It asked a peer while as many requests as allowed, or more, were pending.
    TooMany {
        peer: PeerId,
        pending: usize,
        most: usize,
    },
    /// It ended, although these peers are among the closest and had not responded.
    EndedEarly {
        missing: Vec<PeerId>,
    },
    /// It asked a peer, although the closest ones had responded, as many as wanted.
    EndedLate {
        peer: PeerId,
        wanted: usize,
    },
    /// It stored at a peer that is not among the closest that responded.
    StoredElsewhere {
        peer: PeerId,
        closest: usize,
    },
    AskedTwice(PeerId),
    AskedItself(PeerId),
}

impl BrokenRule {
    /// Returns its code for programs.
    pub fn code(&self) -> &'static str {
        self.into()
    }

    /// Returns the peer that should not have been asked; `None` for a wrong end.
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

    /// Returns the peers that should have been asked, closest first.
    pub fn better(&self) -> &[PeerId] {
        match self {
            Self::CloserKnown { closer: peers, .. } | Self::EndedEarly { missing: peers } => peers,
            _ => &[],
        }
    }

    /// Returns a sentence without its subject, the lookup.
    pub fn text(&self, name: impl Fn(&PeerId) -> String) -> String {
        let some = |peers: &[PeerId]| {
            let more = if peers.len() > MAX_NAMED { " …" } else { "" };
            peers.iter().take(MAX_NAMED).map(&name).collect::<Vec<_>>().join(" ") + more
        };
        match self {
            Self::NotNamed(peer) => format!("asks {}, which no response contained", name(peer)),
            Self::CloserKnown { peer, cpl, closer } => {
                let (bits, were) = (times((*cpl).into(), "equal bit"), if closer.len() == 1 { "was" } else { "were" });
                let (peer, count, closer) = (name(peer), times(closer.len(), "closer peer"), some(closer));
                format!("asks {peer} ({bits}), but {count} {were} known and not asked: {closer}")
            }
            Self::TooMany { peer, pending, most } => {
                format!("asks {} while {} are pending; {most} are allowed", name(peer), times(*pending, "request"))
            }
            Self::EndedEarly { missing } if missing.len() == 1 => {
                format!("ends, but one of the closest peers has not responded: {}", some(missing))
            }
            Self::EndedEarly { missing } => {
                format!("ends, but {} of the closest peers have not responded: {}", missing.len(), some(missing))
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

/// Which peers a lookup may ask although no response contained them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Start {
    /// Those that it is known to start with.
    Known,
    /// Those that it asks before the first response: the program does not say what it starts with.
    FirstAsked,
    /// Any: it starts with a routing table that is not known.
    Table,
}

/// What the next requests of a lookup are compared with.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Judge {
    pub(super) rules: RuleSet,
    start: Start,
    /// Peers that were asked before closer ones. These may follow at the same moment, which ends with a response.
    ahead: Vec<Distance>,
    /// Whether a peer has responded or failed since the last request.
    pub(super) has_response: bool,
    /// The closest that had responded when it began to store.
    chosen: Option<Vec<Distance>>,
    broken: Vec<BrokenRule>,
}

impl Judge {
    pub(super) fn new(rules: RuleSet, knows_no_start: bool) -> Self {
        let start = if knows_no_start { Start::FirstAsked } else { Start::Known };
        Self { rules, start, ahead: Vec::new(), has_response: false, chosen: None, broken: Vec::new() }
    }
}

impl Lookup {
    /// Sets the rules that it has to follow.
    #[must_use]
    pub fn with_rules(mut self, rules: RuleSet) -> Self {
        self.judge.rules = rules;
        self
    }

    /// Starts the next lookup of the same bootstrap, with peers from a routing table that is not known.
    pub(in crate::state) fn follows(mut self, before: &Self) -> Self {
        self.judge.rules = before.judge.rules;
        self.judge.start = Start::Table;
        self
    }

    /// Takes the broken rules since the last call.
    pub(in crate::state) fn take_broken(&mut self) -> Vec<BrokenRule> {
        std::mem::take(&mut self.judge.broken)
    }

    /// Returns how many requests may be pending.
    pub(super) fn most_pending(&self) -> usize {
        let is_wide = self.is_stalled() && self.judge.rules != RuleSet::Simple;
        if is_wide { self.wanted.max(self.alpha) } else { self.alpha }
    }

    /// Returns whether a peer still has time to respond.
    pub(super) fn waits_for(&self, hop: &Hop, now: Timestamp) -> bool {
        match self.judge.rules {
            RuleSet::Simple => matches!(hop.stage, Stage::Dialing | Stage::Asked),
            RuleSet::Libp2p | RuleSet::DisjointPaths | RuleSet::Unknown => hop.is_waiting(now),
        }
    }

    /// Returns whether each path of the lookup knows this peer. What a response contains, only its own path knows.
    pub(super) fn is_known_to_all_paths(&self, hop: &Hop) -> bool {
        self.judge.rules != RuleSet::DisjointPaths || hop.source.is_none()
    }

    /// Compares a message with the rules, before it is applied.
    pub(super) fn judge_message(&mut self, rpc: &Rpc, place: &Distance, me: &PeerId, now: Timestamp) {
        let stores = matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider);
        match rpc.phase {
            _ if self.judge.rules == RuleSet::Unknown || rpc.late => {}
            Phase::Asked { after_dial: true } | Phase::NotSent => {}
            Phase::Dialing | Phase::Asked { .. } if stores => self.judge_store(rpc.peer, place, me, now),
            Phase::Dialing | Phase::Asked { .. } if rpc.peer == *me => {
                self.judge.broken.push(BrokenRule::AskedItself(rpc.peer));
            }
            Phase::Dialing | Phase::Asked { .. } => self.judge_request(rpc, place, now),
            Phase::Answered { .. } | Phase::Failed { .. } => {
                self.judge_order();
                self.judge.has_response = true;
                if self.judge.start == Start::FirstAsked && matches!(rpc.phase, Phase::Answered { .. }) {
                    self.judge.start = Start::Known;
                }
            }
        }
    }

    /// Notes what is wrong with the end of the lookup.
    pub(in crate::state) fn judge_end(&mut self, now: Timestamp) {
        self.judge_order();
        let is_judged = self.judge.chosen.is_some() || self.judge.rules == RuleSet::Unknown;
        let missing: Vec<PeerId> = self.missing(now.after(SLACK)).take(MAX_LISTED).map(|hop| hop.peer).collect();
        if !is_judged && !missing.is_empty() {
            self.judge.broken.push(BrokenRule::EndedEarly { missing });
        }
    }

    fn judge_request(&mut self, rpc: &Rpc, place: &Distance, now: Timestamp) {
        let peer = rpc.peer;
        match self.hops.get(place).map(|hop| hop.stage) {
            Some(Stage::Dialing) if rpc.phase != Phase::Dialing => return, // its connection is open now
            Some(Stage::Dialing | Stage::Asked | Stage::Answered) => {
                return self.judge.broken.push(BrokenRule::AskedTwice(peer));
            }
            None if self.judge.start == Start::Known && self.dropped == 0 => {
                self.judge.broken.push(BrokenRule::NotNamed(peer));
            }
            Some(Stage::Heard) if self.closer_not_asked(place).next().is_some() => self.judge.ahead.push(*place),
            Some(Stage::Heard | Stage::Failed) | None => {} // after a failure, it may be tried again
        }
        if self.judge.start == Start::Table || self.judge.rules == RuleSet::DisjointPaths {
            return; // how far the others are is not known
        }
        let (pending, most) = (self.waiting_at(now.after(SLACK)), self.most_pending());
        if self.judge.chosen.is_some() || self.ends(now.before(SLACK)) == Some(HopEnd::ClosestAnswered) {
            self.judge.broken.push(BrokenRule::EndedLate { peer, wanted: self.wanted });
        } else if pending >= most {
            self.judge.broken.push(BrokenRule::TooMany { peer, pending, most });
        }
    }

    /// Checks that the peers asked since the last response were the closest.
    fn judge_order(&mut self) {
        for place in std::mem::take(&mut self.judge.ahead) {
            let closer: Vec<PeerId> = self.closer_not_asked(&place).take(MAX_LISTED).map(|hop| hop.peer).collect();
            if let Some(Hop { peer, cpl, .. }) = self.hops.get(&place).filter(|_| !closer.is_empty()) {
                self.judge.broken.push(BrokenRule::CloserKnown { peer: *peer, cpl: *cpl, closer });
            }
        }
    }

    fn closer_not_asked(&self, place: &Distance) -> impl Iterator<Item = &Hop> {
        let closer = self.hops.iter().take_while(move |(other, _)| *other < place).map(|(_, hop)| hop);
        closer.filter(|hop| hop.stage == Stage::Heard && self.is_known_to_all_paths(hop))
    }

    fn judge_store(&mut self, peer: PeerId, place: &Distance, me: &PeerId, now: Timestamp) {
        let has_looked = self.hops.values().any(|hop| hop.asked.is_some());
        if self.judge.rules != RuleSet::Simple && !has_looked {
            return; // libp2p-kad can store at given peers, without a lookup
        }
        if self.judge.chosen.is_none() {
            self.judge_end(now);
            let most = if self.judge.rules == RuleSet::DisjointPaths { usize::MAX } else { self.wanted };
            let answered = self.hops.iter().filter(|(_, hop)| hop.stage == Stage::Answered);
            self.judge.chosen = Some(answered.take(most).map(|(place, _)| *place).collect());
        }
        if let Some(chosen) = self.judge.chosen.as_ref().filter(|chosen| !chosen.contains(place))
            && peer != *me
        {
            self.judge.broken.push(BrokenRule::StoredElsewhere { peer, closest: chosen.len() });
        }
    }
}
