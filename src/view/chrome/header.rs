//! The header: the name of this node, facts about its network, and badges for unusual conditions.
//!
//! It has one line. Badges that do not fit get a line of their own, and so does the playback bar.

use libp2p::multiaddr::Protocol;
use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{replay, tabs};
use crate::view::{
    Scene,
    widgets::{
        canvas::{Canvas, padded, split_left, split_top},
        line::{self, Part, part},
        names, text,
    },
};
use kadscope_engine::{
    dht::{KEY_BITS, Mode, Multiaddr, PROTOCOL, RECORD_TTL, is_reachable_from_outside, short_id, strip_peer_id},
    event::{Quorum, Reachability},
    format::pluralize,
    replay::{LinkState, PlaybackState},
    state::demo::LifecycleState,
};

const LOGO: &str = " kadscope ";
const SEPARATOR: &str = " · ";
/// Facts whose expendability is at most this are essential. The header shows this node's address only if all
/// essential facts still fit.
const ESSENTIAL_FACT: u8 = 3;
/// The minimum window width at which the header ends with the function keys F5 to F8.
const MIN_WIDTH_FOR_PAGE_KEYS: u16 = 110;
/// Badges share the first line only if they leave this many columns for the logo, the name and the first fact.
const MIN_IDENTITY_WIDTH: usize = 36;
/// The minimum width to which the name of an attached source, such as a socket path, is shortened to fit other facts.
const MIN_PLACE_WIDTH: usize = 24;
/// The number of digits shown of a swarm key's fingerprint, which is enough to tell keys apart by eye.
const FINGERPRINT_DIGITS: usize = 8;

pub(crate) fn has_page_keys(width: u16) -> bool {
    width >= MIN_WIDTH_FOR_PAGE_KEYS
}

/// Returns the width that remains in the header's first line after subtracting the function keys, if they are shown.
fn text_width(width: u16) -> u16 {
    if has_page_keys(width) { width - tabs::PAGE_KEYS_WIDTH } else { width }
}

fn total_width(badges: &[Part]) -> usize {
    badges.iter().map(|badge| badge.width() + 1).sum()
}

fn badges_need_own_line(badges: &[Part], width: u16) -> bool {
    !badges.is_empty() && MIN_IDENTITY_WIDTH + total_width(badges) > text_width(width).into()
}

pub(crate) fn height(scene: &Scene, width: u16) -> u16 {
    1 + u16::from(badges_need_own_line(&badges(scene), width)) + u16::from(scene.is_played_back())
}

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let (area, playback_line) = split_top(area, area.height.saturating_sub(u16::from(scene.is_played_back())));
    if let Some(replay) = scene.ui.playback()
        && !playback_line.is_empty()
    {
        replay::draw(canvas, padded(playback_line), scene, replay);
    }
    if area.is_empty() {
        return;
    }

    let (first_line, second_line) = split_top(area, 1);
    let (text_area, keys_area) = split_left(first_line, text_width(area.width));
    if !keys_area.is_empty() {
        tabs::draw_page_keys(canvas, keys_area, scene);
    }

    let gap = Span::raw(" ");
    let mut badges = badges(scene);
    if !second_line.is_empty() {
        let line = line::fit(std::mem::take(&mut badges), &gap, second_line.width.into());
        canvas.render_widget(line, second_line);
    }
    let badges = line::fit(badges, &gap, text_area.width.into());

    let mut room = usize::from(text_area.width).saturating_sub(badges.width() + 1);
    let mut spans = Vec::new();
    if room >= MIN_IDENTITY_WIDTH - 1 {
        spans.extend([Span::styled(LOGO, scene.theme.selected), gap.clone()]);
        room -= LOGO.len() + 1;
    }
    let with_address = facts_with_address(scene, room);
    canvas.has_own_address = with_address.is_some();
    let facts = with_address.unwrap_or_else(|| facts(scene, room, None));
    spans.extend(line::fit(facts, &Span::styled(SEPARATOR, scene.theme.quiet), room).spans);
    spans.push(gap);
    spans.extend(badges.spans);
    canvas.render_widget(Line::from(spans), text_area);
}

/// Returns whether the header would show this node's address if there were no badges.
///
/// This decides whether the Peers pane reserves rows for the address. Badges are ignored, so that the panes are not
/// resized whenever a badge appears or disappears.
pub(crate) fn has_room_for_address(scene: &Scene, width: u16) -> bool {
    facts_with_address(scene, usize::from(text_width(width)).saturating_sub(LOGO.len() + 2)).is_some()
}

/// Returns the header's facts with this node's address among them, or `None` if the address should not be shown.
///
/// The address must have a short `HOST:PORT` form, and must fit into `width` together with all essential facts.
fn facts_with_address(scene: &Scene, width: usize) -> Option<Vec<Part>> {
    let session = &scene.state.session;
    if session.is_demo() || session.program.is_some() || scene.hides.technical_data {
        return None;
    }
    let facts = facts(scene, width, Some(format_host_and_port(scene.state.address_to_share()?)?));
    let gap = text::width(SEPARATOR);
    let needed: usize =
        facts.iter().filter(|fact| fact.expendability <= ESSENTIAL_FACT).map(|fact| fact.width() + gap).sum();
    (needed <= width + gap).then_some(facts)
}

/// Returns a plain TCP address in the short form that `dial` takes.
fn format_host_and_port(address: &Multiaddr) -> Option<String> {
    match &strip_peer_id(address.clone()).iter().collect::<Vec<_>>()[..] {
        [Protocol::Ip4(ip), Protocol::Tcp(port)] => Some(format!("{ip}:{port}")),
        [Protocol::Ip6(ip), Protocol::Tcp(port)] => Some(format!("[{ip}]:{port}")),
        [Protocol::Dns(host) | Protocol::Dns4(host) | Protocol::Dns6(host), Protocol::Tcp(port)] => {
            Some(format!("{}:{port}", text::escape(host)))
        }
        _ => None,
    }
}

/// Returns the name of this node and the facts about it. The log page has all of them in full.
fn facts(scene: &Scene, width: usize, address: Option<String>) -> Vec<Part> {
    let has_address = address.is_some();
    let Scene { state, demo, ui, theme, now, .. } = *scene;
    let session = &state.session;
    let quiet = |expendability: u8, text: String| part(expendability, text, theme.quiet);

    let mut facts = vec![part(0, names::short(&scene.with_ids(), &session.peer), theme.strong)];
    if let Some(place) = ui.playback().and_then(|replay| replay.source_name.as_ref()) {
        facts.push(quiet(2, text::truncate_middle(&text::escape(place), MIN_PLACE_WIDTH.max(width / 3)).into_owned()));
    }
    if let Some(fingerprint) = &state.swarm_key_fingerprint {
        let digits: String = fingerprint.chars().take(FINGERPRINT_DIGITS).collect();
        facts.push(quiet(1, format!("swarm key {}", text::escape(&digits))));
    }

    // An external program that is observed through the tap does not report its network or its parameters.
    if scene.knows_settings() {
        facts.extend(address.map(|address| quiet(1, address)));
        // With mDNS, the network is called "local network", which is omitted if the address is shown. Without mDNS, the
        // header says "no mDNS" either way.
        if !has_address || !session.mdns {
            facts.push(quiet(1, network_name(scene)));
        }
        if state.id_bits < KEY_BITS {
            facts.push(quiet(3, format!("{}-bit IDs", state.id_bits)));
        }
        if !scene.hides.k {
            facts.push(quiet(2, format!("k {}", session.k)));
        }
        facts.push(quiet(3, format!("α {}", session.alpha)));
    }

    // Point out that an external program has no external address, because its provider records then contain no address.
    if state.program.external_addresses.as_ref().is_some_and(Vec::is_empty) {
        facts.push(quiet(3, "no external address".to_owned()));
    }
    if !demo.conditions.latency.is_zero() {
        facts.push(quiet(4, format!("latency {}", text::format_short_duration(demo.conditions.latency))));
    }
    if session.record_ttl != RECORD_TTL && scene.knows_settings() {
        let expendability = if has_address { ESSENTIAL_FACT } else { 4 };
        facts.push(quiet(expendability, format!("TTL {}", text::format_interval(session.record_ttl))));
    }
    if session.mode == Mode::Server && !session.is_demo() {
        facts.push(quiet(4, "server".to_owned()));
    }
    match Reachability::overall(&state.reachability) {
        Some(Reachability::Reachable) => facts.push(part(1, "reachable", theme.good)),
        Some(Reachability::NotChecked) => facts.push(quiet(4, "reachability not checked".to_owned())),
        // `badges` reports an unreachable node.
        Some(Reachability::NotReachable) | None => {}
    }
    if !scene.hides.technical_data {
        let expendability = if has_address && session.protocol != PROTOCOL { ESSENTIAL_FACT } else { 6 };
        facts.push(quiet(expendability, text::escape(&session.protocol).into_owned()));
    }
    if let Some(uptime) = text::format_uptime(now) {
        facts.push(quiet(5, format!("up {uptime}")));
    }
    facts
}

fn network_name(scene: &Scene) -> String {
    let Scene { state, demo, .. } = *scene;
    let session = &state.session;
    if demo.is_starting() {
        return text::format_startup_progress(demo);
    }
    if !session.is_demo() {
        return if session.mdns { "local network" } else { "no mDNS" }.to_owned();
    }

    let running = demo.count(LifecycleState::Running);
    if scene.hides.network_size {
        "demo".to_owned()
    } else if demo.nodes.len() < session.nodes {
        // The recording has not listed all of its nodes yet, so use the total from the session.
        format!("demo, {}", pluralize(session.nodes, "node"))
    } else if running < demo.nodes.len() {
        format!("demo, {running} of {} nodes up", demo.nodes.len())
    } else {
        format!("demo, {}", pluralize(running, "node"))
    }
}

fn badges(scene: &Scene) -> Vec<Part> {
    let Scene { state, demo, ui, theme, now, .. } = *scene;
    let mut badges = Vec::new();
    let mut add = |expendability: u8, text: &str, color: Style| {
        badges.push(part(expendability, format!(" {text} "), theme.badge.patch(color)));
    };

    if let Some(replay) = ui.playback() {
        let (text, color) = playback_status(scene, replay);
        add(0, text, color);
    }
    if let (Some(program), Some(since)) = (&state.session.program, state.program.not_polled_since) {
        let seconds = now.since(since).as_secs();
        let program = text::escape_truncated(program, 16);
        add(0, &format!("{program} has not polled its swarm for {seconds} s: is its event loop blocked?"), theme.bad);
    }
    if !demo.own.problems.is_empty() {
        add(0, &format!("{}: F6", pluralize(demo.own.problems.len(), "problem")), theme.bad);
    }
    if ui.is_frozen() {
        add(0, "FROZEN", theme.active);
    }
    // The badge is hidden while a script has paused the queries to step through a lookup, which its card explains.
    if state.paused.is_some() && !scene.hides.pause_badge {
        add(0, "PAUSED", theme.active);
    }
    if ui.is_recording() {
        add(1, "REC", theme.bad);
    }
    match state.session.mode {
        Mode::Server => {}
        Mode::Client if state.is_tapped() => add(1, "client: call set_mode(Some(Mode::Server)) to serve", theme.active),
        Mode::Client => add(2, "client", theme.active),
    }
    if state.is_away {
        add(0, "away from home", theme.active);
    }
    if Reachability::overall(&state.reachability) == Some(Reachability::NotReachable) {
        add(1, "not reachable", theme.bad);
    }
    if demo.has_user_seed && state.listen_addresses.iter().any(is_reachable_from_outside) {
        add(0, "seeded keys: anyone can derive them", theme.bad);
    }
    if let Some(crawl) = state.crawls.running() {
        add(1, &format!("crawl {}/{}", crawl.counts.completed(), crawl.discovered_count()), theme.active);
    }
    if state.quorum != Quorum::One {
        add(2, &format!("quorum {}", state.quorum), theme.active);
    }
    for condition in simulated_faults(scene) {
        add(1, &condition, theme.active);
    }
    badges
}

fn playback_status(scene: &Scene, replay: &PlaybackState) -> (&'static str, Style) {
    let theme = scene.theme;
    match (replay.link, replay.is_live) {
        (Some(LinkState::Lost), _) => ("NO CONNECTION", theme.bad),
        (_, true) if scene.state.program.not_polled_since.is_some() => ("NOT POLLED", theme.bad),
        (_, true) => ("LIVE", theme.good),
        (None, false) if replay.source_name.is_none() => ("REPLAY", theme.active),
        (_, false) => ("PAST", theme.active),
    }
}

/// Returns the faults and attacks that the demo network currently simulates.
fn simulated_faults(scene: &Scene) -> Vec<String> {
    let demo = scene.demo;
    let mut faults = Vec::new();
    if let Some(simulated) = demo.faults() {
        if simulated.loss_percent > 0 {
            faults.push(format!("loss {}%", simulated.loss_percent));
        }
        if simulated.churn_per_minute > 0 {
            faults.push(format!("churn {}/min", simulated.churn_per_minute));
        }
    }
    if demo.conditions.partition_count > 0 {
        faults.push(format!("partitioned into {}", demo.conditions.partition_count));
    }
    let sybils = demo.sybils().count();
    if sybils > 0 {
        faults.push(pluralize(sybils, "sybil"));
    }

    let roles = demo.roles();
    let total = demo.nodes.len().saturating_sub(roles.sybils.len()).max(1);
    for (nodes, role) in [(&roles.liars, "liars"), (&roles.unreachable, "unreachable")] {
        if !nodes.is_empty() {
            let percent = (nodes.len() * 100 + total / 2) / total;
            faults.push(format!("{percent}% {role}"));
        }
    }
    faults
}

/// Asks for a larger window, in the longest wording that fits.
pub(crate) fn draw_too_small(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let message = match area.width {
        0..12 => "min. 20×5".to_owned(),
        12..34 => "kadscope needs 20×5".to_owned(),
        _ => format!("kadscope …{}: needs at least 20×5", short_id(&scene.state.session.peer)),
    };
    canvas.render_widget(Line::raw(text::truncate(&message, area.width.into())), area);
}
