//! The header: this node, its network, and warnings about both. Also the tabs of a small window, and the single line of
//! a tiny one.

use humantime::format_duration;
use libp2p::multiaddr::Protocol;
use ratatui::{
    layout::{Constraint, Layout, Rect},
    text::Line,
    widgets::Tabs,
};
use strum::VariantArray;

use super::{
    Scene,
    canvas::Canvas,
    line::{self, Part, part},
    nodes, panes, queries, replay, text,
};
use crate::ui::{ClickTarget, Pane, Script};
use kadscope_engine::{
    dht::{ALPHA, MAX_K, Mode, Multiaddr, Quorum, RECORD_TTL, REPUBLISH, SessionInfo, tail, times},
    session::playback::Link,
    state::{DemoNetwork, demo::Life},
};

/// Largest demo network in which a full mesh is worth a warning.
const FULL_MESH: usize = 64;
/// With buckets this small, even a small network is not a full mesh.
const SMALL_K: usize = 4;

/// Draws one line, or two if there is room.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let room = usize::from(area.width).saturating_sub(2);
    let at = |nth: u16| Rect { x: area.x + 1, y: area.y + nth, width: area.width.saturating_sub(2), height: 1 };
    if area.height > u16::from(scene.ui.replay.is_some()) {
        canvas.render_widget(line::fit(first_line(scene), "  ", room), at(0));
    }
    if let (Some(replay), true) = (&scene.ui.replay, area.height > 0) {
        return replay::draw(canvas, at(area.height - 1), scene, replay);
    }
    if area.height > 1 {
        let uptime = format!("up {}", text::uptime(scene.now).as_deref().unwrap_or("<1 min"));
        let [left, _, right] = Layout::horizontal([
            Constraint::Fill(1),
            Constraint::Length(2),
            Constraint::Length(u16::try_from(text::width(&uptime)).unwrap_or(0)),
        ])
        .areas(at(1));
        canvas.render_widget(line::fit(second_line(scene), "  ", left.width.into()), left);
        canvas.render_widget(Line::styled(uptime, scene.theme.quiet), right);
    }
}

fn first_line(scene: &Scene) -> Vec<Part> {
    let Scene { state, demo, ui, theme, .. } = scene;
    let session = &state.session;
    let plain = ratatui::style::Style::new();
    let mut parts = vec![part(7, "kadscope", theme.focus)];
    if let Some(replay) = &ui.replay {
        let text = match (replay.link, replay.is_live) {
            (Some(Link::Lost), _) => "NO CONNECTION",
            (_, true) if state.program.silent_since.is_some() => "NOT POLLED",
            (_, true) => "LIVE",
            (None, false) if replay.place.is_none() => "REPLAY",
            (_, false) => "PAST",
        };
        parts.push(badge(scene, 0, text));
        parts.extend(replay.place.as_ref().map(|place| part(4, text::clean(place), plain)));
    }
    if let (Some(program), Some(since)) = (&session.program, state.program.silent_since) {
        let silent = scene.now.since(since).as_secs();
        let program = text::clean(program);
        let words =
            format!("{program} has not polled its swarm for {silent} s: does its event loop wait for something?");
        parts.push(part(0, words, theme.mark));
    }
    if ui.frozen {
        parts.push(badge(scene, 0, "FROZEN"));
    }
    if ui.recording {
        parts.push(badge(scene, 1, "REC"));
    }
    if state.paused.is_some() {
        parts.push(badge(scene, 0, "PAUSED"));
        let is_stepping = ui.script.as_ref().is_some_and(Script::has_query);
        let key = if is_stepping { "Enter" } else { "Space" };
        let keys = if ui.is_guessing() {
            "guess the next step".to_owned()
        } else {
            format!("{key}: next step · resume: continue")
        };
        parts.extend(ui.replay.is_none().then(|| part(3, keys, theme.strong)));
    }
    let name = demo.name(&session.peer).map(|name| name + " ").unwrap_or_default();
    parts.push(part(1, format!("{name}…{}", tail(&session.peer)), theme.strong));
    let mode = match session.mode {
        Mode::Server => "server",
        Mode::Client if state.is_tapped() => "client: set_mode(Some(Mode::Server)) makes it answer requests",
        Mode::Client => "client: only sends requests",
    };
    parts.push(part(2, mode, plain));
    parts.extend((!ui.presents).then(|| part(5, text::clean(&session.protocol), plain)));
    if let Some(external) = &state.program.external {
        let first = external.first().map(|address| format!("external {}", text::clean(&address.to_string())));
        parts.push(part(6, first.as_deref().unwrap_or("no external address"), theme.quiet));
    }
    if session.program.is_none() {
        // of another program they are not known
        parts.push(part(4, format!("k {}  α {}", session.k, session.alpha), plain));
        parts.push(part(3, which_network(scene), plain));
    }
    parts
}

/// Returns a highlighted part, for what must not be missed.
fn badge(scene: &Scene, priority: u8, words: &str) -> Part {
    part(priority, format!(" {words} "), scene.theme.badge)
}

fn which_network(scene: &Scene) -> String {
    let Scene { state, demo, .. } = scene;
    let session = &state.session;
    match session.is_demo() {
        _ if demo.is_building() => text::building(demo),
        true if demo.nodes.len() < session.nodes => format!("demo network of {}", session.nodes), // not all are known so far
        true => format!("demo network of {}", demo.count(Life::Alive)),
        false if session.mdns => "local network".to_owned(),
        false => "no mDNS".to_owned(),
    }
}

/// Returns whether every demo node has all others in its table.
fn is_full_mesh(demo: &DemoNetwork) -> bool {
    let others = demo.count(Life::Alive).saturating_sub(1);
    !demo.is_building() && demo.living().all(|(_, node)| node.table >= others)
}

/// Returns the parts of the second line. Badges come first: they are rare and say what to do.
fn second_line(scene: &Scene) -> Vec<Part> {
    let Scene { state, demo, ui, theme, .. } = scene;
    let mut parts = Vec::new();
    if (2..=FULL_MESH).contains(&state.session.nodes) && state.session.k > SMALL_K && is_full_mesh(demo) {
        parts.push(badge(scene, 2, "every node knows all others: try demo 1000, or --k 4"));
    }
    if demo.seeded && state.listening.iter().any(reaches_out) {
        parts.push(badge(scene, 0, "seeded keys: anyone can derive them"));
    }
    if let Some(next) = queries::next_step(scene) {
        parts.push(part(0, next, theme.strong));
    }
    if let Some(crawl) = state.crawls.running() {
        parts.push(part(0, format!("crawl: {} of {} asked", crawl.counts.done(), crawl.known()), theme.mark));
    }
    let is_taught = ui.caption().is_some(); // then the caption says what matters
    parts.extend(unusual(&state.session).filter(|_| !is_taught).map(|words| part(1, words, scene.theme.mark)));
    parts.extend(unusual_times(&state.session).map(|words| part(2, words, scene.theme.mark)));
    parts.extend(nodes::conditions(scene).map(|words| part(0, words, theme.mark)));
    parts.extend((!ui.presents).then(|| part(1, listening(scene), theme.quiet)));
    if state.quorum != Quorum::One {
        parts.push(part(1, format!("quorum {}", state.quorum), theme.strong));
    }
    let served = usize::try_from(state.requests.served()).unwrap_or(usize::MAX);
    if served > 0 {
        parts.push(part(4, format!("{} served", times(served, "request")), theme.quiet));
    }
    parts
}

/// Returns which parameters differ from Kademlia's defaults, and where libp2p-kad still uses its own k.
fn unusual(session: &SessionInfo) -> Option<String> {
    let SessionInfo { alpha, k, .. } = *session;
    let alpha = (alpha != ALPHA).then(|| format!("α {alpha} instead of {ALPHA}"));
    let k = (k != MAX_K).then(|| format!("k {k}, but {MAX_K} in responses, in bootstrap, at lookup start"));
    let unusual: Vec<String> = alpha.into_iter().chain(k).collect();
    (!unusual.is_empty()).then(|| unusual.join("; "))
}

/// Returns which record intervals differ from kad's defaults.
fn unusual_times(session: &SessionInfo) -> Option<String> {
    let SessionInfo { record_ttl: ttl, republish, .. } = *session;
    let ttl = (ttl != RECORD_TTL).then(|| format!("record TTL {}", format_duration(ttl)));
    let republish = (republish != REPUBLISH).then(|| format!("republished every {}", format_duration(republish)));
    let unusual: Vec<String> = ttl.into_iter().chain(republish).collect();
    (!unusual.is_empty()).then(|| unusual.join(", "))
}

/// Returns whether other machines may reach an address.
fn reaches_out(address: &Multiaddr) -> bool {
    match address.iter().next() {
        Some(Protocol::Memory(_)) | None => false,
        Some(Protocol::Ip4(ip)) => !ip.is_loopback(),
        Some(Protocol::Ip6(ip)) => !ip.is_loopback(),
        Some(_) => true,
    }
}

fn listening(scene: &Scene) -> String {
    let all: Vec<String> = scene.state.listening.iter().map(Multiaddr::to_string).collect();
    if all.is_empty() {
        return "not listening".to_owned();
    }
    format!("listens on {}", text::clean(&all.join(" ")))
}

/// Draws the tabs, if only one pane is shown.
pub(super) fn tabs(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    if area.is_empty() {
        return;
    }
    let Scene { ui, theme, .. } = scene;
    let counted = area.width >= if ui.pane.is_alone() { 56 } else { 40 };
    let panes = || Pane::VARIANTS.iter().filter(|pane| !pane.is_alone() || ui.pane == **pane);
    let titles = panes().map(|pane| match panes::tab(scene, *pane) {
        (_, short, _) if !counted => short.to_owned(),
        (title, ..) if ui.asks_for_number() => format!(" {title} "),
        (title, _, count) => format!(" {title} {count} "),
    });
    let titles: Vec<String> = titles.collect();
    let mut x = area.x;
    for (pane, title) in panes().zip(&titles) {
        let width = u16::try_from(text::width(title)).unwrap_or(u16::MAX);
        canvas.mark(Rect { x, width, ..area }.intersection(area), ClickTarget::Pane(*pane));
        x = x.saturating_add(width + 1); // and the divider
    }
    let at = panes().position(|pane| *pane == ui.pane);
    let tabs = Tabs::new(titles).select(at).highlight_style(theme.badge).divider("│").padding("", "");
    canvas.render_widget(tabs, area);
}

/// Draws the minimum size of a window, in the longest wording that fits.
pub(super) fn too_small(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let words = match area.width {
        0..12 => "min. 20×5".to_owned(),
        12..34 => "kadscope needs 20×5".to_owned(),
        _ => format!("kadscope …{}: needs at least 20×5", tail(&scene.state.session.peer)),
    };
    canvas.render_widget(Line::raw(text::cut(&words, area.width.into()).into_owned()), area);
}
