//! One peer's part in a lookup: its source, its progress and its response.

use std::time::Duration;

use crate::dht::{Failure, MAX_K, PeerId, Rpc, RpcKind, Timestamp};

/// How long kad waits for a peer before it continues without it (`ClosestPeersIterConfig::peer_timeout`).
pub(super) const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// An oddity of a response that does not harm the lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Oddity {
    /// It contains this many peers, more than [`MAX_K`].
    TooMany(usize),
    /// It contains the responding peer.
    Itself,
    /// It contains this node.
    Us,
    /// It contains this many peers without an address that can be dialed.
    Unroutable(usize),
}

kadscope_tap::enum_with_words! {
    /// A peer's progress in a lookup.
    pub enum Stage(word) {
        /// Found, but not queried.
        Heard = "heard",
        Dialing = "dialing",
        Asked = "asked",
        Answered = "answered",
        Failed = "failed",
    }
}

/// The result of a store request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Storing {
    /// Sent, or a connection is being opened for it.
    Asked,
    /// Acknowledged; or, for `ADD_PROVIDER`, which has no response, sent.
    Done,
    Failed,
    /// Never sent: the connection had closed.
    NotSent,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Hop {
    pub peer: PeerId,
    /// Number of leading bits that its position shares with the key's.
    pub cpl: u16,
    pub stage: Stage,
    /// The peer that returned it first; `None` if it is from this node's routing table.
    pub source: Option<PeerId>,
    /// 0 if it is from this node's routing table, else one more than its source's.
    pub hop: u16,
    /// The step in which it was asked; 0 if it was not.
    pub step: u16,
    /// When it was found.
    pub heard: Timestamp,
    /// When the first request to it started, including dialing.
    pub asked: Option<Timestamp>,
    /// When the request left, after any dial.
    pub sent: Option<Timestamp>,
    /// When it responded or failed.
    pub ended: Option<Timestamp>,
    /// Number of new peers that it returned.
    pub added: u16,
    /// Number of peers that it returned.
    pub named: u16,
    /// Whether it returned a peer that is among the closest known so far.
    pub found_closer: bool,
    /// Whether it returned the value, or a provider.
    pub has_it: bool,
    pub odd: Vec<Oddity>,
    pub failure: Option<Failure>,
    /// Whether it responded or failed after the end of the lookup.
    pub late: bool,
    pub store: Option<Storing>,
}

/// The rule that ended a lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HopEnd {
    /// The closest peers that did not fail have responded, as many as were wanted.
    ClosestAnswered,
    /// All peers found were queried.
    NoPeersLeft,
    /// It timed out, or was stopped.
    OutOfTime,
}

impl Hop {
    /// Returns a peer that was just found.
    pub(super) fn new(peer: PeerId, cpl: u16, source: Option<PeerId>, hop: u16, heard: Timestamp) -> Self {
        Self {
            peer,
            cpl,
            stage: Stage::Heard,
            source,
            hop,
            step: 0,
            heard,
            asked: None,
            sent: None,
            ended: None,
            added: 0,
            named: 0,
            found_closer: false,
            has_it: false,
            odd: Vec::new(),
            failure: None,
            late: false,
            store: None,
        }
    }

    /// Returns whether it is a DHT client, which does not respond: that is not a failure.
    pub fn is_client(&self) -> bool {
        self.stage == Stage::Failed && self.failure == Some(Failure::NoProtocol)
    }

    /// Returns whether kad still waits for it, which it does for ten seconds.
    pub fn is_waiting(&self, now: Timestamp) -> bool {
        matches!(self.stage, Stage::Dialing | Stage::Asked)
            && self.asked.is_some_and(|asked| now.since(asked) < PEER_TIMEOUT)
    }
}

/// Returns what is odd about a response. A response to `GET_PROVIDERS` combines providers and closer peers: it may be
/// long, and contain its sender and this node.
pub(super) fn oddities(me: &PeerId, rpc: &Rpc, closer: &[PeerId], unroutable: usize) -> Vec<Oddity> {
    let is_one_list = rpc.kind != RpcKind::GetProviders;
    let odd = [
        (is_one_list && closer.len() > MAX_K).then_some(Oddity::TooMany(closer.len())),
        (is_one_list && closer.contains(&rpc.peer)).then_some(Oddity::Itself),
        (is_one_list && closer.contains(me)).then_some(Oddity::Us),
        (unroutable > 0).then_some(Oddity::Unroutable(unroutable)),
    ];
    odd.into_iter().flatten().collect()
}
