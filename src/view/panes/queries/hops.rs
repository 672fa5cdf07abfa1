//! A lesson's figure of how each hop of a lookup narrows down the demo nodes that can be closest to the key.
//!
//! ```text
//!        node    hash            shared  candidates
//! ◆ key          0011 0111 0010
//! start  you     1010 0110 1101       0      100000 ━━━━━━━━━━━━━━━━
//! hop 1  n88     0010 1100 0111       3       12480 ━━━━━━━━━━━━━
//! hop 2  n40211  0011 0110 1000       7         775 ━━━━━━━━━
//! ```

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    widgets::{
        bits,
        canvas::to_u16,
        columns::{Column, Columns},
        detail::Detail,
        frame::Legend,
        names,
        page_writer::{Answer, PageWriter},
        text,
    },
};
use kadscope_engine::{
    dht::{KEY_BITS, PeerId, Position},
    format::{count_to_f64, inflect, pluralize},
    state::{Lookup, Query, demo::LifecycleState, queries::lookup::PeerStage},
};

const HASH_TITLE: &str = "hash";
const MAX_BAR_WIDTH: usize = 30;
/// The number of hash bits to show beyond log2 of the network's size. The closest node shares about log2(size) bits
/// with the key, so a few more bits are usually enough to show where the two differ.
const EXTRA_BITS: u16 = 3;

/// A row of the figure: the key, this node at the start, or the closest peer that responded within a number of hops.
struct HopRow {
    label: String,
    position: Position,
    /// How close the row's node is to the key, or `None` in the row of the key itself.
    progress: Option<Progress>,
}

#[derive(Clone, Copy)]
struct Progress {
    node: PeerId,
    shared_bits: u16,
    /// The number of running nodes that share at least `shared_bits` leading bits with the key.
    candidates: usize,
}

pub(super) fn detail(scene: &Scene, query: &Query, width: u16) -> Option<Detail> {
    let lookup = query.lookup()?;
    let rows = rows(scene, lookup);
    let columns = columns(scene);
    let mut page = PageWriter::compact(scene, width);
    let titles = columns.titles(width, scene.theme.quiet);
    // The key's row shows only a hash, so omit that row if the figure is too narrow for the hash column.
    let has_hashes = titles.spans.iter().any(|span| span.content == HASH_TITLE);
    page.line(titles);
    page.lines
        .extend(rows.iter().filter(|row| has_hashes || row.progress.is_some()).map(|row| columns.line(width, row)));
    page.blank_line();
    page.answer(&answer(scene, query, rows.last()?.progress?.candidates));

    let legend = Legend::default().with("━", scene.theme.accent, "log scale").with(
        "shared:",
        scene.theme.quiet,
        "leading bits that match the key",
    );
    Some(Detail { title: Vec::new(), lines: page.lines, legend })
}

fn rows(scene: &Scene, lookup: &Lookup) -> Vec<HopRow> {
    let node_row = |label: String, node: PeerId| {
        let position = scene.state.peers.position(&node);
        let shared_bits = position.common_prefix(&lookup.target);
        let candidates = scene.demo.count_running_in_subtrees(&lookup.target, &(shared_bits..=KEY_BITS));
        HopRow { label, position, progress: Some(Progress { node, shared_bits, candidates }) }
    };
    let responders = || lookup.peers.values().filter(|peer| peer.stage == PeerStage::Responded);

    let mut rows = vec![
        HopRow { label: "◆ key".to_owned(), position: lookup.target, progress: None },
        node_row("start".to_owned(), scene.state.session.peer),
    ];
    // A hop's row appears with the first response in that hop. A hop without responses appears when the lookup ends.
    let responded_hops = responders().map(|peer| peer.depth.saturating_add(1)).max().unwrap_or(0);
    let hop_count = if lookup.ended.is_some() { lookup.hop_count() } else { responded_hops };
    for hop in 1..=hop_count {
        rows.extend(responders().find(|peer| peer.depth < hop).map(|peer| node_row(format!("hop {hop}"), peer.id)));
    }
    rows
}

fn answer(scene: &Scene, query: &Query, candidates: usize) -> Answer {
    let headline = format!("{} {} left.", pluralize(candidates, "candidate"), inflect(candidates, "is", "are"));
    let requests = pluralize(query.requests as usize, "request");
    let explanation = if scene.hides.request_count {
        String::new()
    } else if query.finished.is_some() {
        format!("The lookup ended after {requests}.")
    } else {
        format!("The lookup has sent {requests}, and ends when the {} closest have responded.", scene.state.session.k)
    };
    Answer::new(headline, explanation)
}

fn columns<'a>(scene: &'a Scene<'a>) -> Columns<'a, HopRow> {
    let theme = scene.theme;
    let total_bits = count_to_f64(scene.demo.count(LifecycleState::Running)).log2().max(1.0);
    let bit_count = (to_u16(text::bar_columns(total_bits)) + EXTRA_BITS).next_multiple_of(4).min(scene.state.id_bits);

    Columns::<HopRow>::new()
        .with(Column::text("hop").title("").width(6), move |row, _| {
            Line::styled(row.label.clone(), if row.progress.is_some() { theme.quiet } else { theme.mark })
        })
        .with(Column::text("node").expendability(3).width(names::demo_name_width(scene)), move |row, _| {
            row.progress.map(|progress| names::short_or_you(scene, &progress.node))
        })
        .with(Column::text("hash").expendability(5).title(HASH_TITLE).width(bits::width(bit_count)), move |row, _| {
            let shared_bits = row.progress.map_or(KEY_BITS, |progress| progress.shared_bits);
            Line::from(bits::with_shared_prefix(theme, &row.position, shared_bits, bit_count))
        })
        .with(Column::number("shared").expendability(2), |row, _| {
            row.progress.map(|progress| progress.shared_bits.to_string())
        })
        .with(Column::number("candidates").expendability(1).width(12), move |row, _| {
            row.progress.map(|progress| Line::styled(progress.candidates.to_string(), theme.strong))
        })
        .with(Column::text("bar").expendability(4).title("").width(8).up_to(MAX_BAR_WIDTH), move |row, width| {
            let fraction = count_to_f64(row.progress?.candidates).log2() / total_bits;
            let length = text::bar_columns(fraction * count_to_f64(width)).clamp(1, width);
            Some(Line::from(Span::styled("━".repeat(length), theme.accent)))
        })
}
