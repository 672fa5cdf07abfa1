//! The lines below the selected peer on a query's page: all facts about its request, and its distance from the key.

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    diagrams::lookup::describe_problem,
    widgets::{
        names, text,
        xor::{self, Operand},
    },
};
use kadscope_engine::{
    dht::PeerId,
    format::pluralize,
    state::{
        Lookup, Query,
        queries::{
            lookup::{LookupPeer, PeerStage},
            query::StoreResult,
        },
    },
};

const INDENT: &str = "  │ ";

pub(super) fn lines(scene: &Scene, query: &Query, lookup: &Lookup, id: &PeerId, width: u16) -> Vec<Line<'static>> {
    let Some((closer_count, peer)) = lookup.peers.values().enumerate().find(|(_, peer)| peer.id == *id) else {
        return Vec::new();
    };
    let width = usize::from(width).saturating_sub(text::width(INDENT));
    let name = names::id(scene, id);
    let operands = [
        Operand { name: "key", position: lookup.target },
        Operand { name: &name, position: scene.state.peers.position(id) },
    ];
    let conclusion = format!("{} known", pluralize(closer_count, "closer peer"));

    let mut lines = text::wrap_escaped(&facts(scene, query, lookup, peer).join(" · "), width);
    lines.extend(xor::lines(scene, operands, &conclusion, width));
    for line in &mut lines {
        line.spans.insert(0, Span::styled(INDENT, scene.theme.accent));
    }
    lines
}

fn facts(scene: &Scene, query: &Query, lookup: &Lookup, peer: &LookupPeer) -> Vec<String> {
    let mut facts = vec![format!("hop {}", u32::from(peer.depth) + 1)];
    facts.push(match peer.referrer {
        Some(referrer) => format!("referred by {}", names::short(scene, &referrer)),
        None => "from the routing table".to_owned(),
    });
    if let Some(start) = peer.requested_at {
        facts.push(format!("queried after {}", text::format_short_duration(start.since(lookup.started))));
    }

    let returned = pluralize(peer.returned_peer_count.into(), "peer");
    if peer.stage == PeerStage::Responded {
        facts.push(format!("returned {returned} ({} new)", peer.new_peer_count));
    } else if peer.is_late && peer.failure.is_none() {
        facts.push(format!("returned {returned} after the lookup had ended"));
    }
    facts.extend(query.store_result(&peer.id).map(|result| describe_store(query, &result).to_owned()));
    facts.extend(describe_problem(scene, query, peer));

    let true_closest = query.truth.iter().flat_map(|truth| &truth.closest);
    if let Some((rank, _)) = (1..).zip(true_closest).find(|(_, id)| **id == peer.id) {
        facts.push(format!("rank {rank} of all other running nodes"));
    }
    facts
}

fn describe_store(query: &Query, result: &StoreResult) -> &'static str {
    match result {
        StoreResult::Acknowledged | StoreResult::AcknowledgedLate if query.kind.is_provide() => "announcement sent",
        StoreResult::Acknowledged | StoreResult::AcknowledgedLate => "store acknowledged",
        StoreResult::Stored => "store confirmed",
        StoreResult::Unconfirmed => "store acknowledged, but not confirmed",
        StoreResult::KeptOther => "kept another value",
        StoreResult::Declined => "store declined",
        StoreResult::Pending | StoreResult::Failed(_) => "store not acknowledged",
        StoreResult::NotSent => "store not sent: the connection had closed",
    }
}
