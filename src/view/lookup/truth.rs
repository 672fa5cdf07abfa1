//! What a demo network knows about a lookup: how many of the true closest peers it found, which it missed and why, and
//! how many copies exist.

use std::collections::BTreeMap;

use ratatui::text::Line;

use crate::view::{Scene, names, text};
use kadscope_engine::{
    dht::{Kind, PeerId},
    state::{
        Query,
        score::{Score, Why, score},
    },
};

/// Lines shown at most.
const LINES: usize = 4;
/// Missed peers listed by name for each reason.
const NAMES: usize = 6;

/// Returns the lines; none if the truth is not known.
pub(super) fn lines(scene: &Scene, query: &Query, width: usize) -> Vec<Line<'static>> {
    let Some(score) = score(query, scene.state) else { return Vec::new() };
    let mut words = vec![format!("true closest{}: {} of {} found", score.among, score.found, score.of)];
    words.extend(copies(query, &score));
    if score.is_near {
        words.push("this node is itself among the closest, but responses never include the requester".to_owned());
    }
    words.extend(missed(scene, &score));
    let style = if score.missed.is_empty() { scene.theme.good } else { scene.theme.mark };
    let lines = text::wrap(&text::clean(&words.join(" · ")), width).into_iter().take(LINES);
    lines.map(|line| Line::styled(line, style)).collect()
}

fn copies(query: &Query, score: &Score) -> Option<String> {
    match query.kind {
        Kind::Get | Kind::Put | Kind::Republish | Kind::Replicate => Some(format!("copies: {}", score.copies_text())),
        Kind::Provide | Kind::Providers | Kind::Reprovide => Some(format!("provider records: {}", score.copies_text())),
        Kind::Closest | Kind::Copies | Kind::ProviderCopies | Kind::Bootstrap => None,
    }
}

/// Returns the missed peers, by reason.
fn missed(scene: &Scene, score: &Score) -> Option<String> {
    let mut reasons: BTreeMap<(Why, bool), Vec<PeerId>> = BTreeMap::new();
    for (peer, why) in &score.missed {
        reasons.entry((*why, is_cut_off(scene, peer))).or_default().push(*peer);
    }
    let said = reasons.into_iter().map(|((why, is_cut_off), peers)| {
        let cut_off = if is_cut_off { "; now cut off" } else { "" };
        format!("{} ({}{cut_off})", names::several(scene, &peers, NAMES), words(why))
    });
    let said = said.collect::<Vec<_>>();
    (!said.is_empty()).then(|| format!("missed: {}", said.join(", ")))
}

fn words(why: Why) -> String {
    match why {
        Why::Unheard => "not returned by any peer".to_owned(),
        Why::NotAsked => "known, not asked".to_owned(),
        Why::Silent => "asked, no answer".to_owned(),
        Why::Late => "answered too late".to_owned(),
        Why::Failed(failure) => format!("asked, failed: {failure}"),
    }
}

/// Returns whether a partition separates this node from another one now.
fn is_cut_off(scene: &Scene, peer: &PeerId) -> bool {
    let side = |peer: &PeerId| scene.demo.number(peer).map_or(0, |number| scene.demo.nodes[number].side);
    side(peer) != side(&scene.state.session.peer)
}
