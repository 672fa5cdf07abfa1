//! Whom a query has asked because of whose response, and the one chain of referrals that led to its result.

use crate::view::{Scene, diagrams::map::fit_name, widgets::query_status::next_peers};
use kadscope_engine::{
    dht::{Kind, PeerId},
    state::{
        Query,
        queries::query::{RequestReport, Response, Stage},
    },
};

pub(super) struct Referrals<'a> {
    pub(super) scene: &'a Scene<'a>,
    pub(super) query: &'a Query,
    name_width: usize,
    /// The peers that have an arrow in the lookup, with their referrers.
    asked: Vec<(PeerId, Option<PeerId>)>,
    /// The peers from the first hop to the closest holder, or else to the closest responder. This is empty unless the
    /// lookup has several hops.
    pub(super) chain: Vec<PeerId>,
}

impl<'a> Referrals<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, name_width: usize, query: &'a Query, is_followed: bool) -> Self {
        let is_in_lookup = |request: &RequestReport| matches!(request.stage, Stage::Hop(_)) && request.bucket.is_none();
        let mut requests: Vec<RequestReport> = query.reports().filter(is_in_lookup).filter(is_asked).collect();
        requests.sort_by_key(|request| request.is_cut_off);
        let mut asked: Vec<(PeerId, Option<PeerId>)> =
            requests.iter().map(|request| (request.to, request.referrer)).collect();
        if is_followed
            && query.refreshed_bucket().is_none()
            && let Some(lookup) = query.lookup()
        {
            let next = next_peers(scene, query).into_iter().filter(|peer| !lookup.has_response_from(peer));
            asked.extend(next.filter_map(|peer| Some((peer, lookup.peer(&peer)?.referrer))));
        }
        let has_hops = asked.iter().any(|(_, referrer)| referrer.is_some());
        let chain = if has_hops { find_chain(scene, query, &requests) } else { Vec::new() };
        Self { scene, query, name_width, asked, chain }
    }

    pub(super) fn name(&self, peer: &PeerId) -> String {
        fit_name(self.scene, peer, self.name_width)
    }

    pub(super) fn has_asked(&self, peer: &PeerId) -> bool {
        self.asked.iter().any(|(asked, _)| asked == peer)
    }

    /// Returns whether a peer is one of the closest that have responded, which are expected to have the record.
    pub(super) fn is_among_closest(&self, peer: &PeerId) -> bool {
        self.query.lookup().is_some_and(|lookup| lookup.closest_responders().any(|other| other.id == *peer))
    }

    /// Returns whether a peer is in the chain, and has led to the next one.
    pub(super) fn is_link(&self, peer: &PeerId) -> bool {
        self.chain.split_last().is_some_and(|(_, links)| links.contains(peer))
    }

    /// Returns the wordings for the peers that were asked because of a response, longest first. A link of the chain
    /// names only the next one, and does so in the narrowest row.
    pub(super) fn list_followed(&self, referrer: PeerId) -> Vec<String> {
        if let Some([_, next]) = self.chain.array_windows().find(|[link, _]| *link == referrer) {
            return ["suggested", "led to", "→"].map(|verb| format!("{verb} {}", self.name(next))).into();
        }
        let followed = self.asked.iter().filter(|(_, other)| *other == Some(referrer));
        let names: Vec<String> = followed.map(|(peer, _)| self.name(peer)).collect();
        let Some(first) = names.first() else { return Vec::new() };
        vec![format!("suggested {}", names.join(", ")), format!("suggested {first}"), format!("led to {first}")]
    }
}

fn find_chain(scene: &Scene, query: &Query, requests: &[RequestReport]) -> Vec<PeerId> {
    let center = if query.kind == Kind::Bootstrap { scene.state.position } else { query.key.position() };
    let is_holder = |request: &RequestReport| match request.response {
        Response::Value(_) | Response::Providers { count: 1.., .. } => Some(true),
        Response::Peers { .. } | Response::Providers { .. } => Some(query.is_stored_on(&request.to)),
        _ => None,
    };
    let rank = |request| Some((!is_holder(request)?, scene.state.peers.position(&request.to).distance(&center)));
    let responded = requests.iter().filter(|request| !request.is_cut_off && rank(request).is_some());

    let mut chain = Vec::new();
    let mut link = responded.min_by_key(|request| rank(request));
    while let Some(request) = link {
        chain.push(request.to);
        // Comparing the hops also guards against a cycle in a damaged recording.
        link = requests.iter().find(|other| Some(other.to) == request.referrer && other.stage < request.stage);
    }
    chain.reverse();
    chain
}

/// Returns whether a peer was asked. A lookup may end while it is still dialing one, which matters only if that was slow.
pub(super) fn is_asked(request: &RequestReport) -> bool {
    !request.is_cut_off || request.is_sent || request.is_slow
}
