//! The routing table, bucket by bucket: the share of the keyspace that each covers, and how full it is.

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span},
};

use super::{
    Scene,
    bucket_tree::BucketTree,
    canvas::Canvas,
    changes,
    columns::Columns,
    line::{self, Part, part},
    list::RowWindow,
    names, pane,
    peers::{self, PeerRow},
    text::{self, equal_bits},
    theme::Theme,
};
use crate::ui::{Pane, Place, Row};
use kadscope_engine::{
    dht::{Bucket, Change, KEY_BITS, kad_index, times},
    state::demo::Life,
};

/// Minimum height for listing a bucket's peers below the buckets.
const TALL: u16 = 16;
/// Minimum lines for those peers.
const LISTED: u16 = 6;
/// Lines for the latest changes, with their title.
const CHANGES: u16 = 6;
const LEAST_CHANGES: u16 = 2;
/// Glyphs of a bar: connected, known, free.
const GLYPHS: [&str; 3] = ["█", "▒", "·"];

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = pane::draw(canvas, area, scene, Pane::Buckets, title(scene));
    if inside.height < TALL
        && let Some(cpl) = scene.ui.open_bucket
    {
        let more = draw_peers(canvas, inside, scene, cpl);
        return pane::foot(canvas, area, scene, Line::default(), more);
    }
    if scene.ui.zoomed
        && let Some(tree) = BucketTree::new(scene, inside.width)
    {
        let more = draw_tree(canvas, inside, scene, &tree);
        return pane::foot(canvas, area, scene, tree_legend(scene, area.width), more);
    }
    let needed = scene.state.buckets.depth() + 3;
    let (inside, changed) = room_for_changes(scene, inside, needed);
    changes::draw(canvas, changed, scene);
    let least = if scene.ui.open_bucket.is_some() { inside.height / 2 } else { LISTED };
    let above = match listed(scene) {
        Some(cpl) if inside.height >= TALL => {
            draw_peers_below(canvas, inside, scene, cpl, needed.min(inside.height - least))
        }
        _ => inside,
    };
    let more = draw_buckets(canvas, above, scene);
    pane::foot(canvas, area, scene, legend(scene, area.width), more);
}

/// Returns what the marks in the bars mean.
fn legend(scene: &Scene, width: u16) -> Line<'static> {
    let theme = scene.theme;
    let [full, half, free] = GLYPHS;
    let mut entries = vec![(full, theme.good, "connected"), (half, Style::new(), "known"), (free, theme.quiet, "free")];
    if scene.state.buckets.iter().any(|bucket| bucket.pending) {
        entries.insert(2, ("+", theme.quiet, "pending"));
    }
    pane::legend(scene, width, &entries)
}

/// Returns what the marks in the tree mean.
pub(super) fn tree_legend(scene: &Scene, width: u16) -> Line<'static> {
    let theme = scene.theme;
    let mut entries = vec![("@", theme.strong, "this node"), ("●", Style::new(), "known")];
    if scene.state.buckets.connected() > 0 {
        entries.push(("●", theme.good, "connected"));
    }
    if scene.demo.exists() {
        entries.push(("·", Style::new(), "not known"));
    }
    if scene.demo.count(Life::Dead) > 0 {
        entries.push(("×", theme.bad, "stopped"));
    }
    entries.push(("─", theme.quiet, if scene.demo.exists() { "no node" } else { "none known" }));
    pane::legend(scene, width, &entries)
}

/// Draws the table as a tree, and a bucket's peers below it if there is room. Returns whether there are more buckets
/// above and below.
pub(super) fn draw_tree(canvas: &mut Canvas, area: Rect, scene: &Scene, tree: &BucketTree) -> [bool; 2] {
    let depth = scene.state.buckets.depth();
    let needed = 2 + depth;
    let spare = area.height.saturating_sub(needed);
    let above = match listed(scene) {
        Some(cpl) if spare > LISTED && area.height >= TALL => draw_peers_below(canvas, area, scene, cpl, needed + 1),
        _ => area,
    };
    let window = visible(scene, above);
    tree.draw(canvas, above, &window.rows);
    if scene.state.buckets.entries() == 0 {
        let rest = Rect { y: above.y + 3, height: above.height.saturating_sub(3), ..above }.intersection(above);
        pane::say(canvas, rest, Style::new(), &ending(scene, area.width));
    }
    window.more
}

/// Splits off an area for the latest changes, if there is room for them: the peers of the listed bucket come first.
fn room_for_changes(scene: &Scene, inside: Rect, needed: u16) -> (Rect, Rect) {
    let spare = if inside.height < TALL { inside.height.saturating_sub(needed) } else { inside.height - TALL };
    let lines = if scene.state.changes.is_empty() || spare < LEAST_CHANGES { 0 } else { spare.min(CHANGES) };
    let [above, below] = Layout::vertical([Constraint::Fill(1), Constraint::Length(lines)]).areas(inside);
    (above, below)
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = scene;
    let mut title = vec![part(0, "Routing table", theme.strong)];
    let asks = scene.ui.asks_for_number();
    title.extend((!asks).then(|| part(1, times(state.buckets.entries(), "peer"), theme.strong)));
    if state.buckets.entries() > 0 && !asks {
        title.push(part(2, format!("{} connected", state.buckets.connected()), theme.good));
    }
    if let Some((_, last)) = state.changes.newest_first(scene.now, None).next() {
        let who = names::of(scene, &last.peer);
        title.push(part(3, buckets_changed(&who, last.change, last.cpl), theme.quiet));
    }
    title
}

/// Returns the bucket whose peers are listed: the selected one, or the closest that is not empty.
fn listed(scene: &Scene) -> Option<u16> {
    scene.ui.bucket(scene.state).or_else(|| scene.state.buckets.iter().last().map(|bucket| bucket.cpl))
}

/// Draws the buckets, including empty ones between them, and a sentence about the closer ones. Returns whether there
/// are more buckets above and below.
pub(super) fn draw_buckets(canvas: &mut Canvas, area: Rect, scene: &Scene) -> [bool; 2] {
    let state = scene.state;
    let window = visible(scene, area);
    let used = u16::try_from(window.rows.len()).unwrap_or(u16::MAX).saturating_add(1).min(area.height);
    let k = state.session.k;
    let counts = 2 * (k.max(1).ilog10() as usize + 1) + 2;
    let index = if scene.ui.presents { 0 } else { 3 };
    Columns::<u16>::new()
        .number("bits", [4, 4], 1, |cpl, _| cpl.to_string())
        .number("i", [index, index], 4, |cpl, _| kad_index(*cpl).to_string())
        .number("share", [6, 6], 3, |cpl, _| text::share(*cpl))
        .text("fill", [6, k.clamp(8, 40)], 2, |cpl, width| bar(scene.theme, state.buckets.get(*cpl), k, width))
        .number("n/k ", [counts, counts], 0, |cpl, _| {
            if scene.ui.asks_for_number() {
                return String::new();
            }
            let (entries, pending) = state.buckets.get(*cpl).map_or((0, false), |b| (b.entries.len(), b.pending));
            format!("{entries}/{k}{}", if pending { "+" } else { " " })
        })
        .draw(canvas, area, scene, Pane::Buckets, window.rows);
    if !window.more[1] {
        let rest = Rect { y: area.y + used, height: area.height - used, ..area };
        let style = if state.buckets.entries() > 0 { scene.theme.quiet } else { Style::new() };
        pane::say(canvas, rest, style, &ending(scene, area.width));
    }
    window.more
}

/// Returns the buckets around the selected one.
fn visible(scene: &Scene, area: Rect) -> RowWindow<(Row, u16)> {
    let place = Place::from(scene.ui.bucket(scene.state).map(Row::Bucket));
    pane::visible(scene, Pane::Buckets, area, scene.ui.buckets(place, scene.state, scene.demo))
}

/// Returns a sentence about what is missing in the table.
fn ending(scene: &Scene, room: u16) -> String {
    let Scene { state, .. } = scene;
    let depth = state.buckets.depth();
    if state.buckets.entries() == 0
        && let Some(why) = state.why_program_has_no_peers()
    {
        return text::clean(&format!("{why}.")).into_owned();
    }
    match (state.buckets.entries(), state.peers.len()) {
        (0, 0) => "The routing table is empty: no peers known yet.".to_owned(),
        (0, known) => {
            let why = match state.peers.servers() {
                0 => format!("no peer is identified as a server for {}", text::clean(&state.session.protocol)),
                1 => "the only server among them has no address that can be dialed".to_owned(),
                n => format!("the {n} servers among them have no address that can be dialed"),
            };
            format!("The routing table is empty: {} known, but {why}.", times(known, "peer"))
        }
        _ if depth >= KEY_BITS => String::new(),
        _ => match state.rejected_by() {
            Some(by) => format!(
                "{} does not add this node to its table, because this node's table contains no other peer. `dial` \
                 another node.",
                names::of(scene, &by)
            ),
            None => deeper(scene, room),
        },
    }
}

/// Returns that all deeper buckets are empty, in the longest wording that fits.
fn deeper(scene: &Scene, room: u16) -> String {
    let room = usize::from(room).saturating_sub(2);
    let cpl = scene.state.buckets.depth();
    let [many, few, least] = [", no known peer is this close", ", none this close", ""]
        .map(|more| format!("{cpl} equal bits and more: empty{more}"));
    [many, few].into_iter().find(|words| text::width(words) <= room).unwrap_or(least)
}

/// Returns a bucket's places as a bar: one column per place if there is room, else in proportion. Any peer gets at
/// least one column.
pub(super) fn bar(theme: &Theme, bucket: Option<&Bucket>, k: usize, room: usize) -> Line<'static> {
    let entries = bucket.map_or(0, |bucket| bucket.entries.len());
    let connected = bucket.map_or(0, |bucket| bucket.entries.iter().filter(|entry| entry.connected).count());
    let k = k.max(1);
    let room = room.min(k.max(8));
    let columns = |n: usize| (n * room).div_ceil(k).min(room);
    let (filled, alive) = (columns(entries), columns(connected));
    let alive = if connected < entries && alive == filled { alive.saturating_sub(1) } else { alive };
    let alive = alive.max(usize::from(connected > 0)).min(filled);
    let [full, half, free] = GLYPHS;
    Line::from(vec![
        Span::styled(full.repeat(alive), theme.good),
        Span::raw(half.repeat(filled - alive)),
        Span::styled(free.repeat(room - filled), theme.quiet),
    ])
}

/// Lists the peers of a bucket below the first lines of an area, and returns those.
fn draw_peers_below(canvas: &mut Canvas, area: Rect, scene: &Scene, cpl: u16, lines: u16) -> Rect {
    let [above, below] = Layout::vertical([Constraint::Length(lines), Constraint::Fill(1)]).areas(area);
    draw_peers(canvas, below, scene, cpl);
    above
}

/// Lists the peers of one bucket, below a line that identifies it.
fn draw_peers(canvas: &mut Canvas, area: Rect, scene: &Scene, cpl: u16) -> [bool; 2] {
    let Scene { state, ui, theme, .. } = scene;
    let [title, area] = Layout::vertical([Constraint::Length(1), Constraint::Fill(1)]).areas(area);
    let entries = state.buckets.get(cpl).map_or(&[][..], |bucket| &bucket.entries);
    let words = vec![
        part(0, format!(" {}", equal_bits(cpl)), theme.strong),
        part(3, format!("i {}", kad_index(cpl)), theme.strong),
        part(1, format!("{}/{}", entries.len(), state.session.k), theme.strong),
        part(2, format!("{} of the keyspace", text::share(cpl)), theme.quiet),
        part(4, "least recently connected first", theme.quiet),
    ];
    canvas.render_widget(line::fit(words, " · ", title.width.into()), title);
    if entries.is_empty() {
        let words = "No known peer shares exactly this many leading bits with this node. Lookups and `bootstrap` can find \
                     such peers.";
        pane::say(canvas, area, theme.quiet, words);
        return [false, false];
    }
    let rows = ui.bucket_peers(cpl, ui.place_in(Pane::Buckets), state, scene.demo);
    let window = pane::visible(scene, Pane::Buckets, area, rows);
    let rows = window.rows.into_iter();
    let rows = rows.map(|(row, entry)| (row, PeerRow::in_bucket(entry, cpl, state.peers.get(&entry.peer))));
    peers::table(canvas, area, scene, Pane::Buckets, rows.collect());
    window.more
}

fn buckets_changed(who: &str, change: Change, cpl: u16) -> String {
    let what = match change {
        Change::Inserted => "added to",
        Change::Pending => "pending for",
        Change::Full => "not added to",
        Change::Evicted(_) => "replaced a peer in",
        Change::Removed => "removed from",
        Change::Lost => "lost, but kept in",
        Change::Back => "reachable again in",
        Change::Updated => "updated in",
    };
    format!("{who} {what} bucket {cpl}")
}
