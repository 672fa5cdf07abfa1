//! Reaches a peer by its ID, for `ping`, `dial`, `ask`, `table` and the check of a provider.
//!
//! A search tries the known addresses first. If there are none, or all of them fail, it has the node look the peer up,
//! and tries each new address as soon as a response contains it. A DNS name that another peer supplied is resolved
//! once, and stands for those of its addresses that the same peer could have supplied directly.

use std::collections::{HashMap, HashSet};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use libp2p::multiaddr::Protocol;
use tokio::sync::mpsc;

use super::{
    node_link::{LookupEnd, LookupUpdate, NodeLink},
    target::{DialRoutes, skip_reason},
};
use crate::{
    dht::{Circuit, Failure, Multiaddr, PeerId, Way, strip_peer_id},
    event::{AddressReport, DialStatus, MAX_PEER_ADDRESSES},
    node::{
        peers::SourcedAddress,
        transport::{self, DialLog, QuicSupport},
    },
};

/// Once a search has dialed this many addresses, it ignores those that other peers supply.
const MAX_DIALED_ADDRESSES: usize = 48;
/// The limit on addresses with a DNS name that one search resolves.
const MAX_NAMES: usize = 8;

/// A peer to reach, and the addresses to start from.
#[derive(Clone)]
pub(in crate::node) struct PeerSearch {
    pub(in crate::node) peer: PeerId,
    pub(in crate::node) known: Vec<SourcedAddress>,
    pub(in crate::node) quic: QuicSupport,
    /// A client can dial through a relay, but the node itself cannot.
    pub(in crate::node) uses_relays: bool,
    pub(in crate::node) node: NodeLink,
}

/// Why a search has not reached its peer.
pub(super) enum SearchError<E> {
    /// The last attempt has failed with this error.
    AttemptFailed(E),
    /// No address could be tried.
    NothingToDial(Failure),
}

/// Where the addresses of a search came from.
#[derive(Clone, Copy, Default)]
pub(in crate::node) struct SearchReport {
    /// Whether an address was known before the lookup, not counting those that may not be dialed.
    pub(super) had_address: bool,
    /// Whether the lookup has supplied an address to try.
    pub(super) found_address: bool,
    /// This is `None` unless a lookup was needed and has ended.
    pub(in crate::node) lookup_end: Option<LookupEnd>,
}

impl SearchReport {
    /// Returns the text to append to a command's result, which says what came of the lookup.
    pub(super) fn describe(self, failure: Option<&Failure>) -> &'static str {
        match (self.lookup_end, failure) {
            _ if self.found_address => ". Its address was found by a lookup",
            (Some(LookupEnd::Paused), Some(Failure::NoAddress)) => {
                "; queries are paused, so it was not looked up. Step through `closest PEER` first, or `resume`"
            }
            (Some(LookupEnd::Finished), Some(Failure::NoAddress)) => {
                "; a lookup did not reach it either. Specify an address, e.g. /ip4/10.0.0.1/tcp/4001/p2p/ID"
            }
            (Some(LookupEnd::Finished), Some(Failure::NotFollowed)) => {
                ". Specify an address, e.g. /ip4/10.0.0.1/tcp/4001/p2p/ID"
            }
            (Some(LookupEnd::Finished), Some(_)) => ". A lookup found no other address",
            _ => "",
        }
    }
}

impl PeerSearch {
    /// Calls `attempt` for each set of new addresses, until one succeeds. Attempts may run concurrently, and should
    /// record their results in `log`.
    pub(super) async fn run<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        log: &DialLog,
        attempt: impl Fn(DialRoutes) -> F,
    ) -> (Result<T, SearchError<E>>, SearchReport) {
        let mut candidates = Candidates::new(self, log);
        let mut attempts = FuturesUnordered::new();
        let mut lookup: Option<mpsc::UnboundedReceiver<LookupUpdate>> = None;
        let had_address = self.known.iter().any(|sourced| sourced.source_scope.is_none());
        let mut report = SearchReport { had_address, ..SearchReport::default() };
        let mut last_error = None;
        let mut addresses = self.known.clone();

        let result = loop {
            if let Some(target) = candidates.add(std::mem::take(&mut addresses)) {
                report.had_address |= lookup.is_none();
                report.found_address |= lookup.is_some();
                attempts.push(attempt(target));
            }
            if attempts.is_empty() && candidates.resolving.is_empty() && lookup.is_none() {
                lookup = Some(self.node.look_up(self.peer));
            }

            tokio::select! {
                Some(result) = attempts.next() => match result {
                    Ok(reached) => break Ok(reached),
                    Err(error) => last_error = Some(error),
                },
                Some(resolved) = candidates.next_resolved() => addresses = resolved,
                Some(update) = async { lookup.as_mut()?.recv().await } => match update {
                    LookupUpdate::Addresses(found) => addresses = found,
                    LookupUpdate::Ended(end) => report.lookup_end = Some(end),
                },
                else => break Err(match last_error {
                    Some(error) => SearchError::AttemptFailed(error),
                    None if report.lookup_end == Some(LookupEnd::Paused) && !had_address => {
                        SearchError::NothingToDial(Failure::NoAddress)
                    }
                    None => SearchError::NothingToDial(candidates.skip_reason()),
                }),
            }
        };
        candidates.report_names();
        (result, report)
    }
}

/// An address with a name, and the result of resolving it.
type ResolvedName = (SourcedAddress, Result<Vec<Multiaddr>, Failure>);

/// The addresses that a search has seen.
struct Candidates<'a> {
    search: &'a PeerSearch,
    log: &'a DialLog,
    dialed: HashSet<Multiaddr>,
    skipped: Vec<AddressReport>,
    /// The addresses with a name that have been resolved or are being resolved, and what they stand for.
    names: HashMap<SourcedAddress, Vec<Multiaddr>>,
    resolving: FuturesUnordered<BoxFuture<'static, ResolvedName>>,
    /// The latest failure to resolve a name.
    name_failure: Option<Failure>,
}

impl<'a> Candidates<'a> {
    fn new(search: &'a PeerSearch, log: &'a DialLog) -> Self {
        Self {
            search,
            log,
            dialed: HashSet::new(),
            skipped: Vec::new(),
            names: HashMap::new(),
            resolving: FuturesUnordered::new(),
            name_failure: None,
        }
    }

    /// Starts resolving the new names among `addresses`. Returns the other new ones, if any of them can be dialed.
    fn add(&mut self, mut addresses: Vec<SourcedAddress>) -> Option<DialRoutes> {
        let PeerSearch { peer, quic, uses_relays, .. } = *self.search;
        let has_room = self.dialed.len() < MAX_DIALED_ADDRESSES;
        addresses
            .retain(|sourced| (has_room || sourced.source_scope.is_none()) && !self.dialed.contains(&sourced.address));
        for relayed in addresses.extract_if(.., |sourced| !uses_relays && sourced.is_relayed()) {
            self.skip(AddressReport::from_failure(relayed.address, Failure::NoTransport(vec![Way::Relay])));
        }
        let names: Vec<_> = addresses.extract_if(.., |sourced| DialRoutes::needs_resolving(sourced, quic)).collect();

        let target = DialRoutes::new(peer, &addresses, quic);
        for address in target.dialed_addresses() {
            self.log.record(AddressReport::new(address.clone(), DialStatus::NotTried));
            self.dialed.insert(address);
        }
        for report in &target.skipped {
            self.skip(report.clone());
        }
        for name in names {
            self.resolve(name);
        }
        target.is_dialable().then_some(target)
    }

    fn skip(&mut self, report: AddressReport) {
        if self.skipped.len() < MAX_PEER_ADDRESSES && !self.skipped.contains(&report) {
            self.log.record(report.clone());
            self.skipped.push(report);
        }
    }

    fn resolve(&mut self, name: SourcedAddress) {
        if self.names.len() >= MAX_NAMES || self.names.contains_key(&name) || self.dialed.contains(&name.address) {
            return;
        }
        self.names.insert(name.clone(), Vec::new());
        let peer = self.search.peer;
        let query = async move {
            let result = look_up_peer_name(&name.address, peer).await;
            (name, result)
        };
        self.resolving.push(query.boxed());
    }

    /// Waits until a name is resolved, and returns its addresses. This method is cancel safe.
    async fn next_resolved(&mut self) -> Option<Vec<SourcedAddress>> {
        let (name, result) = self.resolving.next().await?;
        let addresses = result.unwrap_or_else(|failure| {
            self.log.record(AddressReport::from_failure(name.address.clone(), failure.clone()));
            self.name_failure = Some(failure);
            Vec::new()
        });
        let source_scope = name.source_scope;
        self.names.insert(name, addresses.clone());
        Some(addresses.into_iter().map(|address| SourcedAddress { address, source_scope }).collect())
    }

    /// Gives each name the result of its best address.
    fn report_names(&self) {
        for (name, addresses) in &self.names {
            let reports = addresses.iter().filter_map(|address| self.log.get(address));
            let rank =
                |report: &AddressReport| (report.status != DialStatus::Reached, report.status == DialStatus::NotTried);
            if let Some(best) = reports.min_by_key(rank) {
                self.log.record(AddressReport { address: name.address.clone(), ..best });
            }
        }
    }

    /// Explains why no address could be dialed.
    fn skip_reason(&self) -> Failure {
        self.name_failure.clone().unwrap_or_else(|| skip_reason(&self.skipped))
    }
}

/// Resolves the name in an address of `peer`, or in that of its relay.
async fn look_up_peer_name(address: &Multiaddr, peer: PeerId) -> Result<Vec<Multiaddr>, Failure> {
    // The peer ID selects among the records of a `/dnsaddr` name.
    let Some(Circuit { relay, relay_address }) = Circuit::from_address(address) else {
        let resolved = transport::look_up_name(&address.clone().with(Protocol::P2p(peer))).await?;
        return Ok(resolved.into_iter().map(strip_peer_id).collect());
    };
    let resolved = transport::look_up_name(&relay_address.with(Protocol::P2p(relay))).await?;
    Ok(resolved.into_iter().map(|address| address.with(Protocol::P2pCircuit)).collect())
}
