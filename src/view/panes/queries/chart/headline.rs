//! The sentences above the chart.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::view::{
    Scene,
    diagrams::{
        lookup::{self, narration},
        map::{Extras, Leaves},
    },
    panes::queries::idle,
    widgets::{line, names::MAX_NAMED, text},
};
use kadscope_engine::{
    dht::Kind,
    state::{Query, log::Round},
};

const MAX_LINES: usize = 3;

/// Returns the bold sentences, the age of the gray leaves, and further sentences as far as there is room.
pub(super) fn lines(
    scene: &Scene,
    query: Option<&Query>,
    leaves: &Leaves,
    extras: Extras,
    width: usize,
) -> Vec<Line<'static>> {
    let narration = narrate(scene, query, leaves);
    let is_narrated = narration.is_some();
    let mut sentences = narration.unwrap_or_else(|| {
        vec![Span::raw(leaves.answer.headline.clone()), Span::raw(leaves.answer.explanation.clone())]
    });
    sentences[0].style = sentences[0].style.patch(scene.theme.strong);

    let bold_count = 1 + sentences[1..].iter().take_while(|sentence| sentence.style == scene.theme.strong).count();
    let essential = sentences.drain(..bold_count).chain(describe_age(scene, leaves));
    let mut paragraph: Vec<Span> = essential.flat_map(|sentence| [Span::raw(" "), sentence]).skip(1).collect();
    let needed = line::wrap(&paragraph, width, MAX_LINES).len();
    if query.is_none() && !scene.knows_all_nodes() {
        let mut lines = line::wrap(&paragraph, width, needed);
        lines.extend(line::wrap(&idle::hint(scene).spans(scene, Style::new()), width, 1));
        return lines;
    }

    let height = needed.max(1 + usize::from(extras >= Extras::Heading));
    // The hops of a successful lookup tell how it went, so further sentences need no line of their own.
    let is_told_by_hops = leaves.has_piles() && query.is_some_and(Query::is_successful) && is_narrated;
    let limit = if is_told_by_hops { needed } else { height };
    for sentence in sentences {
        let longer = [&paragraph[..], &[Span::raw(" "), sentence]].concat();
        if line::wrap(&longer, width, usize::MAX).len() > limit {
            break;
        }
        paragraph = longer;
    }
    let mut lines = line::wrap(&paragraph, width, height);
    lines.resize(height, Line::default());
    lines
}

/// Returns the sentences about a query, unless its result no longer holds. Why a store has failed always does.
fn narrate(scene: &Scene, query: Option<&Query>, leaves: &Leaves) -> Option<Vec<Span<'static>>> {
    let query = query?;
    let has_failed_to_store = query.kind.stores() && !query.is_successful();
    // Without a record, the tree has no sentence of its own, so the headline stays, and says that it is history.
    let is_news = |round: &Round| round.key == query.key && !round.is_routine();
    let has_news = query.finished.is_some_and(|end| scene.state.log.rounds_since(end).any(is_news));
    if !has_failed_to_store && query.kind != Kind::Closest && (has_news || lookup::is_outdated(scene, query, &[])) {
        return None;
    }
    let lookup = query.lookup()?;
    let closest = || lookup.closest_responders().map(|peer| peer.id);
    let has_names = query.kind == Kind::Closest && closest().count() <= MAX_NAMED;
    let names_closest = !has_names && leaves.brackets_other_than(closest());
    let sentences = narration::sentences(&Scene { names_closest, ..*scene }, query, lookup).into_iter();
    Some(sentences.map(|span| Span::styled(text::escape(&span.content).into_owned(), span.style)).collect())
}

fn describe_age(scene: &Scene, leaves: &Leaves) -> Option<Span<'static>> {
    let age = text::format_age(leaves.holders()?.stale_since()?, scene.now)?;
    Some(Span::styled(format!("Gray leaves are {age} old."), scene.theme.quiet))
}
