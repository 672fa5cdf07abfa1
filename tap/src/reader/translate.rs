//! Translates kad's types: the purpose of a query, the messages it sends, and its progress. Pure.

use libp2p::{
    Multiaddr, PeerId,
    kad::{
        self, AddProviderContext, AddProviderPhase, BootstrapError, BootstrapOk, GetClosestPeersError,
        GetClosestPeersOk, GetProvidersOk, GetRecordOk, InboundRequest, PeerInfo, PutRecordContext, PutRecordPhase,
        QueryId, QueryInfo, QueryResult,
    },
    multiaddr::Protocol,
    swarm::{DialError, FromSwarm},
};

use super::{FromHandler, ToHandler};
use crate::{Failure, Key, Kind, NodeEvent, Phase, Reply, RpcKind, reason};

pub(crate) fn counts(stats: &kad::QueryStats) -> [u32; 3] {
    [stats.num_requests(), stats.num_successes(), stats.num_failures()]
}

pub(crate) fn sum(a: [u32; 3], b: [u32; 3]) -> [u32; 3] {
    [a[0] + b[0], a[1] + b[1], a[2] + b[2]]
}

pub(super) fn closer<'a>(peers: impl Iterator<Item = &'a kad::KadPeer> + Clone) -> Phase {
    let unroutable = peers.clone().filter(|peer| !peer.multiaddrs.iter().any(can_be_dialed)).count();
    Phase::Answered { closer: peers.map(|peer| peer.node_id).collect(), unroutable }
}

fn can_be_dialed(address: &Multiaddr) -> bool {
    let leads_somewhere = address.iter().any(|part| !matches!(part, Protocol::P2p(_))); // kad appends the id
    leads_somewhere
        && !address.iter().any(|part| match part {
            Protocol::Ip4(ip) => ip.is_unspecified(),
            Protocol::Ip6(ip) => ip.is_unspecified(),
            Protocol::Tcp(port) | Protocol::Udp(port) => port == 0,
            _ => false,
        })
}

/// Returns the number of a query's lookup or store phase, and the counts of the phases before it if kad keeps them.
pub(super) fn phase(info: &QueryInfo) -> (u32, Option<[u32; 3]>) {
    match info {
        QueryInfo::PutRecord { phase: PutRecordPhase::PutRecord { get_closest_peers_stats, .. }, .. }
        | QueryInfo::AddProvider { phase: AddProviderPhase::AddProvider { get_closest_peers_stats, .. }, .. } => {
            (1, Some(counts(get_closest_peers_stats)))
        }
        QueryInfo::Bootstrap { step, .. } => (u32::try_from(step.count.get() - 1).unwrap_or(u32::MAX), None),
        QueryInfo::PutRecord { phase: PutRecordPhase::GetClosestPeers, .. }
        | QueryInfo::AddProvider { phase: AddProviderPhase::GetClosestPeers, .. }
        | QueryInfo::GetClosestPeers { .. }
        | QueryInfo::GetProviders { .. }
        | QueryInfo::GetRecord { .. } => (0, None),
    }
}

/// Returns the purpose of a query, and its current target.
pub(crate) fn purpose(info: &QueryInfo) -> (Kind, Key) {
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

/// Returns the kind of message that a query sends in its current phase.
pub(super) fn request(info: &QueryInfo) -> RpcKind {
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

/// Returns the purpose of an automatic query that ended before it was seen.
pub(crate) fn purpose_of_result(result: &QueryResult) -> (Kind, Key) {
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

/// Returns the query, kind and key of an outgoing request; none for other messages.
#[must_use]
pub fn outbound(event: &ToHandler) -> Option<(QueryId, RpcKind, Key)> {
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

/// A request of another peer. `provider` is the peer that an `ADD_PROVIDER` names.
pub(crate) struct Asked {
    pub(super) kind: RpcKind,
    pub(super) key: Key,
    pub(super) provider: Option<PeerId>,
}

/// Returns the query that a response or an error belongs to, and the kind of a response.
#[must_use]
pub fn response_in(event: &FromHandler) -> Option<(QueryId, Option<RpcKind>)> {
    match event {
        FromHandler::FindNodeRes { query_id, .. } => Some((*query_id, Some(RpcKind::FindNode))),
        FromHandler::GetProvidersRes { query_id, .. } => Some((*query_id, Some(RpcKind::GetProviders))),
        FromHandler::GetRecordRes { query_id, .. } => Some((*query_id, Some(RpcKind::GetValue))),
        FromHandler::PutRecordRes { query_id, .. } => Some((*query_id, Some(RpcKind::PutValue))),
        FromHandler::QueryError { query_id, .. } => Some((*query_id, None)),
        _ => None,
    }
}

/// Returns an incoming request; none for other events.
pub(crate) fn inbound(event: &FromHandler) -> Option<Asked> {
    let asked = |kind, key: Vec<u8>| Some(Asked { kind, key: Key::new(key), provider: None });
    match event {
        FromHandler::FindNodeReq { key, .. } => asked(RpcKind::FindNode, key.clone()),
        FromHandler::GetProvidersReq { key, .. } => asked(RpcKind::GetProviders, key.to_vec()),
        FromHandler::GetRecord { key, .. } => asked(RpcKind::GetValue, key.to_vec()),
        FromHandler::PutRecord { record, .. } => asked(RpcKind::PutValue, record.key.to_vec()),
        FromHandler::AddProvider { key, provider } => {
            Some(Asked { kind: RpcKind::AddProvider, key: Key::new(key.to_vec()), provider: Some(provider.node_id) })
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

/// Returns kad's response to a request; none for an `ADD_PROVIDER`, which has no response.
pub(super) fn reply(request: &InboundRequest) -> Option<Reply> {
    match *request {
        InboundRequest::GetRecord { present_locally: true, .. } => Some(Reply::Value),
        InboundRequest::FindNode { num_closer_peers }
        | InboundRequest::GetRecord { num_closer_peers, .. }
        | InboundRequest::GetProvider { num_closer_peers, num_provider_peers: 0 } => {
            Some(Reply::Closer(num_closer_peers))
        }
        InboundRequest::GetProvider { num_provider_peers, .. } => Some(Reply::Providers(num_provider_peers)),
        InboundRequest::PutRecord { ref record, .. } if record.is_none() => Some(Reply::Stored),
        InboundRequest::PutRecord { .. } => Some(Reply::Passed),
        InboundRequest::AddProvider { .. } => None,
    }
}

/// Returns the peer that an event of the swarm reports as lost, and why; none if a dial was merely unnecessary.
pub(crate) fn lost(event: &FromSwarm<'_>) -> Option<(PeerId, Failure)> {
    match event {
        FromSwarm::DialFailure(failed) => match failed.error {
            DialError::DialPeerConditionFalse(_) => None,
            error => Some((failed.peer_id?, reason::of_dial(error))),
        },
        FromSwarm::ConnectionClosed(closed) if closed.remaining_established == 0 => {
            Some((closed.peer_id, Failure::Closed))
        }
        _ => None,
    }
}

/// Returns whether a query ended at kad's time limit.
pub(crate) fn is_timeout(result: &QueryResult) -> bool {
    use kad::{AddProviderError, GetClosestPeersError, GetProvidersError, GetRecordError, PutRecordError};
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

/// Returns what a query found so far, as events.
#[must_use]
pub fn found(query: crate::QueryId, result: &QueryResult) -> Vec<NodeEvent> {
    match result {
        QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) => {
            vec![NodeEvent::RecordFound { query, peer: found.peer, value: found.record.value.clone() }]
        }
        QueryResult::GetProviders(Ok(GetProvidersOk::FoundProviders { providers, .. })) => {
            providers.iter().map(|peer| NodeEvent::ProviderFound { query, peer: *peer }).collect()
        }
        _ => Vec::new(), // the others have no intermediate results
    }
}

/// Returns the name of kad's error, as the program gets it; none if the query succeeded.
pub(crate) fn error(result: &QueryResult) -> Option<&'static str> {
    use kad::{GetRecordError, PutRecordError};
    match result {
        _ if is_timeout(result) => Some("Timeout"),
        QueryResult::GetRecord(Err(GetRecordError::NotFound { .. })) => Some("NotFound"),
        QueryResult::PutRecord(Err(PutRecordError::QuorumFailed { .. }))
        | QueryResult::RepublishRecord(Err(PutRecordError::QuorumFailed { .. })) => Some("QuorumFailed"),
        _ => None,
    }
}

/// Returns how many peers have to acknowledge the value that a query stores.
pub(crate) fn quorum(info: &QueryInfo) -> Option<usize> {
    match info {
        QueryInfo::PutRecord { quorum, .. } => Some(quorum.get()),
        _ => None,
    }
}

/// Returns the peers that a search for the closest ones found.
#[must_use]
pub fn closest(result: &QueryResult) -> &[PeerInfo] {
    match result {
        QueryResult::GetClosestPeers(
            Ok(GetClosestPeersOk { peers, .. }) | Err(GetClosestPeersError::Timeout { peers, .. }),
        ) => peers,
        _ => &[],
    }
}
