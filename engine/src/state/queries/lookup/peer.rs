//! The state of one peer in a lookup: how it was discovered, and what became of the request to it.

use crate::dht::{Failure, MAX_K, PEER_TIMEOUT, PeerId, Position, Rpc, RpcKind, Timestamp};

/// Something unusual about a response that does not harm the lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ResponseAnomaly {
    /// The response contains this many peers, which is more than [`MAX_K`].
    TooManyPeers(usize),
    /// The response contains this many peers without a dialable address.
    UnroutablePeers(usize),
}

kadscope_tap::enum_with_words! {
    /// A peer's progress in a lookup.
    pub enum PeerStage(word) {
        /// The peer is known, but has not been queried.
        Discovered = "heard",
        Dialing = "dialing",
        Requested = "asked",
        Responded = "answered",
        Failed = "failed",
    }
}

/// The status of a store request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoreStatus {
    /// The request was sent, or the peer is being dialed.
    Pending,
    /// The request was acknowledged. `ADD_PROVIDER` has no response, so it is done once it is sent.
    Done,
    Failed,
    /// The request was never sent, because the connection had closed.
    NotSent,
}

/// A peer that a lookup has discovered.
#[derive(Clone, PartialEq, Debug)]
pub struct LookupPeer {
    pub id: PeerId,
    /// The common prefix length of the peer's position and the key's.
    pub cpl: u16,
    pub stage: PeerStage,
    /// The first peer that returned this one, or `None` if it came from the local routing table.
    pub referrer: Option<PeerId>,
    /// The referral depth: 0 for a peer from the local routing table, and otherwise one more than the referrer's.
    pub depth: u16,
    /// The step in which the peer was queried, or 0 if it was not.
    pub step: u16,
    /// When the peer was discovered.
    pub discovered_at: Timestamp,
    /// When the first request to the peer started, including any dial.
    pub requested_at: Option<Timestamp>,
    /// When the request was sent, after any dial.
    pub sent_at: Option<Timestamp>,
    /// When the request became slow, if it did.
    pub slow_at: Option<Timestamp>,
    /// When the peer responded or the request failed.
    pub completed_at: Option<Timestamp>,
    /// The number of peers in the response that were new to the lookup.
    pub new_peer_count: u16,
    /// The total number of peers in the response.
    pub returned_peer_count: u16,
    /// Whether the response contained a new peer that is among the closest known so far.
    pub found_closer: bool,
    /// Whether the response contained the value or a provider.
    pub has_record: bool,
    pub anomalies: Vec<ResponseAnomaly>,
    pub failure: Option<Failure>,
    /// The number of lookup requests to the peer that failed.
    pub failure_count: u16,
    /// Whether the response or failure came after the lookup had ended.
    pub is_late: bool,
    pub store_status: Option<StoreStatus>,
    /// When the store request started, including any dial.
    pub store_started_at: Option<Timestamp>,
    /// When the store request succeeded or failed.
    pub store_completed_at: Option<Timestamp>,
}

/// The time during which a request was open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Period {
    pub start: Timestamp,
    pub end: Timestamp,
}

/// The reason why a lookup ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LookupEnd {
    /// The required number of closest peers have responded, not counting peers that failed or were left behind.
    ClosestResponded,
    /// Every discovered peer has been queried.
    NoPeersLeft,
    /// The query timed out.
    TimedOut,
    /// The query ended although the lookup had peers left to query or to wait for.
    EndedEarly,
}

impl LookupPeer {
    /// Creates the entry for a peer that has just been discovered.
    pub(super) fn new(id: PeerId, cpl: u16, referrer: Option<PeerId>, depth: u16, now: Timestamp) -> Self {
        Self {
            id,
            cpl,
            stage: PeerStage::Discovered,
            referrer,
            depth,
            step: 0,
            discovered_at: now,
            requested_at: None,
            sent_at: None,
            slow_at: None,
            completed_at: None,
            new_peer_count: 0,
            returned_peer_count: 0,
            found_closer: false,
            has_record: false,
            anomalies: Vec::new(),
            failure: None,
            failure_count: 0,
            is_late: false,
            store_status: None,
            store_started_at: None,
            store_completed_at: None,
        }
    }

    /// Returns whether the peer is a DHT client. Clients are not expected to respond, so they do not count as failures.
    pub fn is_client(&self) -> bool {
        self.stage == PeerStage::Failed && self.failure == Some(Failure::NoProtocol)
    }

    /// Returns whether the peer's response arrived after the lookup had ended.
    pub fn has_responded_late(&self) -> bool {
        self.is_late && self.stage != PeerStage::Failed
    }

    /// Returns whether the request to the peer has not been sent, because no connection was made.
    pub fn was_only_dialed(&self) -> bool {
        self.requested_at.is_some() && self.sent_at.is_none() && self.stage != PeerStage::Responded
    }

    /// Returns the time during which the lookup waited for the peer.
    pub fn request_period(&self, lookup_end: Option<Timestamp>, now: Timestamp) -> Option<Period> {
        let start = self.requested_at?;
        let end = self.completed_at.unwrap_or_else(|| now.min(start.after(PEER_TIMEOUT)));
        Some(Period { start, end: end.min(lookup_end.unwrap_or(end)).max(start) })
    }

    /// Returns the time that the request to store the record took, including any dial.
    pub fn store_period(&self, query_end: Option<Timestamp>, now: Timestamp) -> Option<Period> {
        let start = self.store_started_at?;
        let end = self.store_completed_at.unwrap_or(now).min(query_end.unwrap_or(now));
        Some(Period { start, end: end.max(start) })
    }

    /// Returns whether kad is still waiting for the peer's response. It gives up after ten seconds.
    pub fn is_pending(&self, now: Timestamp) -> bool {
        matches!(self.stage, PeerStage::Dialing | PeerStage::Requested)
            && self.requested_at.is_some_and(|requested_at| now.since(requested_at) < PEER_TIMEOUT)
    }
}

/// Returns the anomalies in a response.
pub(super) fn find_anomalies(
    local_id: &PeerId,
    target: &Position,
    rpc: &Rpc,
    closer: &[PeerId],
    unroutable: usize,
) -> Vec<ResponseAnomaly> {
    let mut anomalies = Vec::new();

    // Besides the closest peers, Kubo may return itself, js-libp2p the requester, and either one the peer that is sought.
    let is_extra = |peer: &PeerId| *peer == rpc.peer || peer == local_id || Position::from_peer(peer) == *target;
    // The list for `GET_PROVIDERS` also has the providers.
    if rpc.kind != RpcKind::GetProviders
        && closer.len() > MAX_K
        && closer.iter().filter(|peer| !is_extra(peer)).nth(MAX_K).is_some()
    {
        anomalies.push(ResponseAnomaly::TooManyPeers(closer.len()));
    }
    if unroutable > 0 {
        anomalies.push(ResponseAnomaly::UnroutablePeers(unroutable));
    }
    anomalies
}
