//! Stateless conversions from kad's queries, messages and results to the types of this crate.

use std::num::NonZeroUsize;

use libp2p::{
    Multiaddr, PeerId,
    kad::{
        self, AddProviderContext, AddProviderError, AddProviderPhase, BootstrapError, BootstrapOk,
        GetClosestPeersError, GetClosestPeersOk, GetProvidersError, GetProvidersOk, GetRecordError, GetRecordOk,
        InboundRequest, PeerInfo, PutRecordContext, PutRecordError, PutRecordPhase, QueryId, QueryInfo, QueryResult,
    },
    multiaddr::Protocol,
    swarm::{DialError, FromSwarm},
};

use super::{FromHandler, ToHandler};
use crate::{Failure, Key, Kind, Mode, NodeEvent, Phase, Reply, RpcKind, model::query::QueryCounts, reader::reason};

/// Converts kad's mode to the one that is used in events.
#[must_use]
pub fn convert_mode(mode: kad::Mode) -> Mode {
    match mode {
        kad::Mode::Client => Mode::Client,
        kad::Mode::Server => Mode::Server,
    }
}

/// Builds the [`Phase::Answered`] for a response that returned `peers`.
pub(super) fn answered_phase<'a>(peers: impl IntoIterator<Item = &'a kad::KadPeer>) -> Phase {
    let peers = peers.into_iter();
    let mut closer = Vec::with_capacity(peers.size_hint().0);
    let mut unroutable = 0;
    for peer in peers {
        closer.push(peer.node_id);
        if !peer.multiaddrs.iter().any(is_dialable) {
            unroutable += 1;
        }
    }
    Phase::Answered { closer, unroutable }
}

fn is_dialable(address: &Multiaddr) -> bool {
    // kad appends the peer ID to every address, even to an empty one.
    let has_transport = address.iter().any(|part| !matches!(part, Protocol::P2p(_)));
    has_transport && !address.iter().any(|part| is_wildcard(&part))
}

fn is_wildcard(part: &Protocol<'_>) -> bool {
    match part {
        Protocol::Ip4(ip) => ip.is_unspecified(),
        Protocol::Ip6(ip) => ip.is_unspecified(),
        Protocol::Tcp(0) | Protocol::Udp(0) => true,
        _ => false,
    }
}

/// Returns the zero-based index of a query's current phase. A query that stores a record has a lookup phase and a store
/// phase, and a bootstrap has one phase per lookup.
pub(super) fn phase_index(info: &QueryInfo) -> u32 {
    match info {
        QueryInfo::PutRecord { phase: PutRecordPhase::PutRecord { .. }, .. }
        | QueryInfo::AddProvider { phase: AddProviderPhase::AddProvider { .. }, .. } => 1,
        QueryInfo::Bootstrap { step, .. } => u32::try_from(step.count.get() - 1).unwrap_or(u32::MAX),
        QueryInfo::PutRecord { phase: PutRecordPhase::GetClosestPeers, .. }
        | QueryInfo::AddProvider { phase: AddProviderPhase::GetClosestPeers, .. }
        | QueryInfo::GetClosestPeers { .. }
        | QueryInfo::GetProviders { .. }
        | QueryInfo::GetRecord { .. } => 0,
    }
}

/// Returns the counts of the preceding lookup if the query is in its store phase.
pub(super) fn finished_lookup_counts(info: &QueryInfo) -> Option<QueryCounts> {
    match info {
        QueryInfo::PutRecord { phase: PutRecordPhase::PutRecord { get_closest_peers_stats, .. }, .. }
        | QueryInfo::AddProvider { phase: AddProviderPhase::AddProvider { get_closest_peers_stats, .. }, .. } => {
            Some(get_closest_peers_stats.into())
        }
        _ => None,
    }
}

/// Returns the kind of a running query and the key that it is currently looking up.
pub(crate) fn kind_and_key(info: &QueryInfo) -> (Kind, Key) {
    let (kind, key) = match info {
        QueryInfo::Bootstrap { peer, .. } => (Kind::Bootstrap, peer.to_bytes()),
        QueryInfo::GetClosestPeers { key, .. } => (Kind::Closest, key.clone()),
        QueryInfo::GetProviders { key, .. } => (Kind::Providers, key.to_vec()),
        QueryInfo::GetRecord { key, .. } => (Kind::Get, key.to_vec()),
        QueryInfo::AddProvider { key, context: AddProviderContext::Publish, .. } => (Kind::Provide, key.to_vec()),
        QueryInfo::AddProvider { key, context: AddProviderContext::Republish, .. } => (Kind::Reprovide, key.to_vec()),
        QueryInfo::PutRecord { record, context, .. } => match context {
            PutRecordContext::Publish | PutRecordContext::Custom => (Kind::Put, record.key.to_vec()),
            PutRecordContext::Republish => (Kind::Republish, record.key.to_vec()),
            PutRecordContext::Replicate => (Kind::Replicate, record.key.to_vec()),
        },
    };
    (kind, Key::new(key))
}

/// Returns how many closest peers a query looks for, or `None` if that is the replication factor, which kad keeps
/// private.
pub(crate) fn wanted_peers(info: &QueryInfo) -> Option<NonZeroUsize> {
    match info {
        // In libp2p-kad 0.47, the field is already an `Option`.
        QueryInfo::GetClosestPeers { num_results, .. } => (*num_results).into(),
        _ => None,
    }
}

/// Returns the kind of request that a query sends in its current phase.
pub(super) fn request_kind(info: &QueryInfo) -> RpcKind {
    match info {
        QueryInfo::GetRecord { .. } => RpcKind::GetValue,
        QueryInfo::GetProviders { .. } => RpcKind::GetProviders,
        QueryInfo::PutRecord { phase: PutRecordPhase::PutRecord { .. }, .. } => RpcKind::PutValue,
        QueryInfo::AddProvider { phase: AddProviderPhase::AddProvider { .. }, .. } => RpcKind::AddProvider,
        QueryInfo::PutRecord { phase: PutRecordPhase::GetClosestPeers, .. }
        | QueryInfo::AddProvider { phase: AddProviderPhase::GetClosestPeers, .. }
        | QueryInfo::Bootstrap { .. }
        | QueryInfo::GetClosestPeers { .. } => RpcKind::FindNode,
    }
}

/// Recovers the kind and key from the result of a query that was never seen running. The key is empty if the result
/// does not contain it.
pub(crate) fn kind_and_key_from_result(result: &QueryResult) -> (Kind, Key) {
    let (kind, key) = match result {
        QueryResult::Bootstrap(Ok(BootstrapOk { peer, .. }) | Err(BootstrapError::Timeout { peer, .. })) => {
            (Kind::Bootstrap, peer.to_bytes())
        }
        QueryResult::GetClosestPeers(Ok(ok)) => (Kind::Closest, ok.key.clone()),
        QueryResult::GetClosestPeers(Err(error)) => (Kind::Closest, error.key().clone()),
        QueryResult::GetProviders(Err(error)) => (Kind::Providers, error.key().to_vec()),
        QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { key, .. })) => (Kind::Providers, key.to_vec()),
        QueryResult::GetProviders(Ok(_)) => (Kind::Providers, Vec::new()),
        QueryResult::GetRecord(Err(error)) => (Kind::Get, error.key().to_vec()),
        QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) => (Kind::Get, found.record.key.to_vec()),
        QueryResult::GetRecord(Ok(_)) => (Kind::Get, Vec::new()),
        QueryResult::StartProviding(Ok(ok)) => (Kind::Provide, ok.key.to_vec()),
        QueryResult::StartProviding(Err(error)) => (Kind::Provide, error.key().to_vec()),
        QueryResult::RepublishProvider(Ok(ok)) => (Kind::Reprovide, ok.key.to_vec()),
        QueryResult::RepublishProvider(Err(error)) => (Kind::Reprovide, error.key().to_vec()),
        QueryResult::PutRecord(Ok(ok)) => (Kind::Put, ok.key.to_vec()),
        QueryResult::PutRecord(Err(error)) => (Kind::Put, error.key().to_vec()),
        QueryResult::RepublishRecord(Ok(ok)) => (Kind::Republish, ok.key.to_vec()),
        QueryResult::RepublishRecord(Err(error)) => (Kind::Republish, error.key().to_vec()),
    };
    (kind, Key::new(key))
}

pub(crate) fn is_provide(result: &QueryResult) -> bool {
    matches!(result, QueryResult::StartProviding(_) | QueryResult::RepublishProvider(_))
}

/// Returns the query, kind and key of an outgoing request, or `None` if the event is not a request.
#[must_use]
pub fn outbound_request(event: &ToHandler) -> Option<(QueryId, RpcKind, Key)> {
    let (query, kind, key) = match event {
        ToHandler::FindNodeReq { key, query_id } => (query_id, RpcKind::FindNode, key.clone()),
        ToHandler::GetProvidersReq { key, query_id } => (query_id, RpcKind::GetProviders, key.to_vec()),
        ToHandler::GetRecord { key, query_id } => (query_id, RpcKind::GetValue, key.to_vec()),
        ToHandler::PutRecord { record, query_id } => (query_id, RpcKind::PutValue, record.key.to_vec()),
        ToHandler::AddProvider { key, query_id, .. } => (query_id, RpcKind::AddProvider, key.to_vec()),
        ToHandler::Reset(_)
        | ToHandler::ReconfigureMode { .. }
        | ToHandler::FindNodeRes { .. }
        | ToHandler::GetProvidersRes { .. }
        | ToHandler::GetRecordRes { .. }
        | ToHandler::PutRecordRes { .. } => return None,
    };
    Some((*query, kind, Key::new(key)))
}

/// Returns the query that an incoming response or error belongs to, or `None` for any other event. The second value is
/// the kind of the response, and is `None` for an error.
#[must_use]
pub fn inbound_response(event: &FromHandler) -> Option<(QueryId, Option<RpcKind>)> {
    match event {
        FromHandler::FindNodeRes { query_id, .. } => Some((*query_id, Some(RpcKind::FindNode))),
        FromHandler::GetProvidersRes { query_id, .. } => Some((*query_id, Some(RpcKind::GetProviders))),
        FromHandler::GetRecordRes { query_id, .. } => Some((*query_id, Some(RpcKind::GetValue))),
        FromHandler::PutRecordRes { query_id, .. } => Some((*query_id, Some(RpcKind::PutValue))),
        FromHandler::QueryError { query_id, .. } => Some((*query_id, None)),
        _ => None,
    }
}

/// A request from another peer.
pub(crate) struct IncomingRequest {
    pub(super) sender: PeerId,
    pub(super) kind: RpcKind,
    pub(super) key: Key,
    /// The provider that an `ADD_PROVIDER` announces. This is `None` for all other kinds.
    pub(super) provider: Option<PeerId>,
}

impl IncomingRequest {
    /// Returns `None` if the event is not a request.
    pub(crate) fn from_handler_event(sender: PeerId, event: &FromHandler) -> Option<Self> {
        let request = |kind, key: Vec<u8>| Self { sender, kind, key: Key::new(key), provider: None };
        match event {
            FromHandler::FindNodeReq { key, .. } => Some(request(RpcKind::FindNode, key.clone())),
            FromHandler::GetProvidersReq { key, .. } => Some(request(RpcKind::GetProviders, key.to_vec())),
            FromHandler::GetRecord { key, .. } => Some(request(RpcKind::GetValue, key.to_vec())),
            FromHandler::PutRecord { record, .. } => Some(request(RpcKind::PutValue, record.key.to_vec())),
            FromHandler::AddProvider { key, provider } => {
                Some(Self { provider: Some(provider.node_id), ..request(RpcKind::AddProvider, key.to_vec()) })
            }
            FromHandler::FindNodeRes { .. }
            | FromHandler::GetProvidersRes { .. }
            | FromHandler::GetRecordRes { .. }
            | FromHandler::PutRecordRes { .. }
            | FromHandler::QueryError { .. }
            | FromHandler::ProtocolConfirmed { .. }
            | FromHandler::ProtocolNotSupported { .. } => None,
        }
    }
}

/// Returns how kad responded to a request, or `None` for an `ADD_PROVIDER`, which has no response.
pub(super) fn reply_to(request: &InboundRequest) -> Option<Reply> {
    match *request {
        InboundRequest::GetRecord { present_locally: true, .. } => Some(Reply::Value),
        InboundRequest::FindNode { num_closer_peers }
        | InboundRequest::GetRecord { num_closer_peers, .. }
        | InboundRequest::GetProvider { num_closer_peers, num_provider_peers: 0 } => {
            Some(Reply::Closer(num_closer_peers))
        }
        InboundRequest::GetProvider { num_provider_peers, .. } => Some(Reply::Providers(num_provider_peers)),
        InboundRequest::PutRecord { record: None, .. } => Some(Reply::Stored),
        InboundRequest::PutRecord { record: Some(_), .. } => Some(Reply::Passed),
        InboundRequest::AddProvider { .. } => None,
    }
}

/// Returns the peer and the reason if a dial has failed or the last connection to a peer has closed.
pub(crate) fn lost_peer(event: &FromSwarm<'_>) -> Option<(PeerId, Failure)> {
    match event {
        FromSwarm::DialFailure(failed) => match failed.error {
            // The dial was skipped because the peer is already connected or being dialed.
            DialError::DialPeerConditionFalse(_) => None,
            error => Some((failed.peer_id?, reason::from_dial_error(error))),
        },
        FromSwarm::ConnectionClosed(closed) if closed.remaining_established == 0 => {
            Some((closed.peer_id, Failure::Closed))
        }
        _ => None,
    }
}

pub(crate) fn is_timeout(result: &QueryResult) -> bool {
    matches!(
        result,
        QueryResult::Bootstrap(Err(BootstrapError::Timeout { .. }))
            | QueryResult::GetClosestPeers(Err(GetClosestPeersError::Timeout { .. }))
            | QueryResult::GetProviders(Err(GetProvidersError::Timeout { .. }))
            | QueryResult::GetRecord(Err(GetRecordError::Timeout { .. }))
            | QueryResult::StartProviding(Err(AddProviderError::Timeout { .. }))
            | QueryResult::RepublishProvider(Err(AddProviderError::Timeout { .. }))
            | QueryResult::PutRecord(Err(PutRecordError::Timeout { .. }))
            | QueryResult::RepublishRecord(Err(PutRecordError::Timeout { .. }))
    )
}

/// Returns an event for each record or provider that one step of a query has found.
#[must_use]
pub fn progress_events(query: crate::QueryId, result: &QueryResult) -> Vec<NodeEvent> {
    match result {
        QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) => {
            vec![NodeEvent::RecordFound { query, peer: found.peer, value: found.record.value.clone() }]
        }
        QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { providers, .. })) => {
            providers.iter().map(|peer| NodeEvent::ProviderFound { query, peer: *peer }).collect()
        }
        // Other queries have no intermediate results.
        _ => Vec::new(),
    }
}

/// Returns the name of the error variant that the program receives, or `None` if the query succeeded.
pub(crate) fn error_name(result: &QueryResult) -> Option<&'static str> {
    if is_timeout(result) {
        return Some("Timeout");
    }
    match result {
        QueryResult::GetRecord(Err(GetRecordError::NotFound { .. })) => Some("NotFound"),
        QueryResult::PutRecord(Err(PutRecordError::QuorumFailed { .. }))
        | QueryResult::RepublishRecord(Err(PutRecordError::QuorumFailed { .. })) => Some("QuorumFailed"),
        _ => None,
    }
}

/// Returns how many peers must acknowledge a put, or `None` for any other query.
pub(crate) fn required_acks(info: &QueryInfo) -> Option<usize> {
    match info {
        QueryInfo::PutRecord { quorum, .. } => Some(quorum.get()),
        _ => None,
    }
}

/// Returns the peers that a `get_closest_peers` query found, even if it timed out. Other queries yield an empty slice.
#[must_use]
pub fn closest_peers(result: &QueryResult) -> &[PeerInfo] {
    match result {
        QueryResult::GetClosestPeers(
            Ok(GetClosestPeersOk { peers, .. }) | Err(GetClosestPeersError::Timeout { peers, .. }),
        ) => peers,
        _ => &[],
    }
}
