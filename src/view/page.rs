//! The pages that cover the panes: a peer, a query, notices, help and others. A page is a list of lines that can be
//! scrolled.

use ratatui::{
    layout::{Margin, Rect},
    text::Line,
};

use super::{
    Scene, canvas::Canvas, census, changes, copies, help, line, lookup, mdns, names, notices, pane, peers, records,
    remote_table, requests, scroll::Scrolled, text, writer::PageWriter,
};
use crate::ui::{Page, Row};
use kadscope_engine::{
    dht::{CopyKind, Direction, PeerId, Position, hex, kad_index, name::spoken, tail, times},
    state::{Peer, State, Status, notices::What, peers::via_word},
    time_of_day,
};

/// Peers listed by name in one line.
const MAX_NAMED: usize = 20;
/// Characters of a key in a title.
const MAX_KEY: usize = 60;

/// Draws a page. Returns how many lines it can be scrolled beyond what its selected row needs.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, page: &Page) -> u16 {
    let title = match page {
        Page::Query(query) => format!("Query {query}"),
        Page::Help { topic: None } => "Help".to_owned(),
        Page::Help { topic: Some(topic) } => format!("Help on {}", text::clean(topic)),
        Page::Words(topic) => help::words_title(*topic).to_owned(),
        Page::Peer(peer) => format!("Peer {}", names::of(scene, peer)),
        Page::Mdns => "mDNS".to_owned(),
        Page::Record(_) => "Record".to_owned(),
        Page::Records(peer) => format!("Records of {}", names::of(scene, peer)),
        Page::Copies { key, what } => {
            let what = if *what == CopyKind::Value { "Copies of" } else { "Peers that know providers of" };
            format!("{what} {}", text::clean_cut(&spoken(key), MAX_KEY))
        }
        Page::Census | Page::Region(_) => "Census".to_owned(),
        Page::Changes(None) => "Routing table changes".to_owned(),
        Page::Changes(Some(last)) => format!("Routing table changes, last {}", humantime::format_duration(*last)),
        Page::Table(peer) => format!("Routing table of {}", names::of(scene, peer)),
        Page::Notices => "Log of notices, newest first".to_owned(),
        Page::Notice(_) => "Notice".to_owned(),
    };
    let title = vec![line::part(0, title, scene.theme.strong), line::part(1, "Esc goes back", scene.theme.quiet)];
    let inside = pane::boxed(canvas, area, scene, !scene.ui.focus.is_at_prompt(), title);
    let room = inside.inner(Margin::new(1, 0));
    let mut to = PageWriter::new(scene, room.width);
    match page {
        Page::Help { topic } => help::write(&mut to, scene, topic.as_deref()),
        Page::Words(topic) => help::write_words(&mut to, scene, *topic),
        Page::Peer(peer) => peer_page(&mut to, scene, *peer),
        Page::Query(query) => return lookup::draw(canvas, area, inside, scene, *query),
        Page::Mdns => mdns::write(&mut to, scene),
        Page::Record(id) => records::write(&mut to, scene, *id),
        Page::Records(peer) => {
            if let Some(state) = inside_of(scene, peer) {
                return records::draw_of(canvas, inside, &Scene { state, ..*scene });
            }
            to.text(if scene.ui.is_replay() {
                "Not recorded: a recording contains only the store of the node that was selected."
            } else {
                "Its store is not available: the node is stopped."
            });
        }
        Page::Changes(last) => changes::write(&mut to, scene, *last),
        Page::Copies { key, what } => copies::write(&mut to, scene, key, *what),
        Page::Region(lines) => lines.iter().for_each(|line| {
            if text::width(line) <= to.width {
                to.line(Line::from(text::clean(line).into_owned()));
            } else {
                to.text(line);
            }
        }),
        Page::Census => census::write(&mut to, scene),
        Page::Table(peer) => remote_table::write(&mut to, scene, peer),
        Page::Notices => notices_page(&mut to, scene),
        Page::Notice(number) => notice_page(&mut to, scene, *number),
    }
    show(canvas, inside, room, scene, to)
}

/// Draws the lines from the scroll position on, never past the last one.
fn show(canvas: &mut Canvas, inside: Rect, room: Rect, scene: &Scene, page: PageWriter) -> u16 {
    let PageWriter { lines, rows, .. } = page;
    let selected = scene.ui.page_row().and_then(|row| rows.iter().find(|(other, _)| *other == row));
    let at = Scrolled::new(scene, lines.len(), selected.map(|(_, lines)| lines.start), room.height);
    if inside.width > 2 {
        at.draw_bar(canvas, inside, scene);
    }
    let shown = lines.into_iter().skip(at.from).take(room.height.into()).collect::<Vec<_>>();
    canvas.write(room, shown);
    for (row, lines) in rows {
        at.mark(canvas, room, scene, row, lines);
    }
    at.last
}

fn peer_page(to: &mut PageWriter, scene: &Scene, id: PeerId) {
    let offers = scene.ui.offers(&id, scene.state, scene.demo);
    for row in &offers {
        let words = match row {
            Row::SwitchTo(_) => "Switch to this node (Enter)",
            Row::Ping(_) => "Ping it: connect, then five round trips (Enter)",
            _ if scene.ui.is_replay() => "Show its routing table as recorded (Enter)",
            _ => "Read its routing table (Enter)",
        };
        to.row(*row, vec![Line::raw(format!("  {words}"))]);
    }
    if id == scene.state.session.peer {
        to.text("This node is selected: commands run on it");
    } else if !offers.is_empty() && !scene.ui.is_replay() {
        to.text(&format!("  To query it for a key: `ask {} KEY`", tail(&id)));
    }
    to.blank();
    to.fact("id", &id.to_base58());
    to.known_fact("name", scene.demo.name(&id));
    if let Some(number) = scene.demo.number(&id) {
        let node = &scene.demo.nodes[number];
        let mut words = vec![node.life.text().to_owned()];
        if scene.ui.replay.is_none() {
            // recordings do not contain the rest
            words.push(times(node.table, "peer") + " in its table");
            words.push(times(node.connections, "connection"));
            words.push(times(node.holds, "key") + " stored");
            words.push(times(usize::try_from(node.served).unwrap_or(usize::MAX), "request") + " received");
        }
        to.fact("demo node", &words.join(", "));
    }
    to.fact("position", &hex(Position::of_peer(&id).bytes()));
    match scene.state.peers.get(&id) {
        Some(peer) => write_known(to, scene, peer),
        None if scene.state.crawls.last.as_ref().is_some_and(|crawl| crawl.get(&id).is_some()) => {} // follows below
        None => to.text("Nothing else is known about this peer."),
    }
    census::write_of(to, scene, &id);
    if let Some(state) = inside_of(scene, &id) {
        write_activity(to, &Scene { state, ..*scene });
    }
    if id != scene.state.session.peer {
        write_reports(to, scene, &id);
    }
}

/// Returns the state of the selected node, or of a demo node that reports it while its page is open.
fn inside_of<'a>(scene: &Scene<'a>, peer: &PeerId) -> Option<&'a State> {
    let ours = Some(scene.state).filter(|state| state.session.peer == *peer);
    let other = scene.demo.inside.as_deref().filter(|state| state.session.peer == *peer);
    ours.or(other.filter(|_| scene.ui.replay.is_none()))
}

/// Writes the activity, table, records and requests of the node in `scene`.
fn write_activity(to: &mut PageWriter, scene: &Scene) {
    let Scene { state, now, .. } = *scene;
    to.title("Activity");
    let start = state.records.stores.start;
    to.fact("running for", text::age(start, now).as_deref().unwrap_or("now"));
    let connected = state.peers.iter().take(state.peers.connected_count());
    let connected: Vec<PeerId> = connected.map(|peer| peer.id).collect();
    to.fact("connected to", &names::several(scene, &connected, MAX_NAMED));
    to.title("Routing table");
    for bucket in state.buckets.iter() {
        let peers: Vec<PeerId> = bucket.entries.iter().map(|entry| entry.peer).collect();
        let count = format!("{}/{}{}", peers.len(), state.session.k, if bucket.pending { "+" } else { "" });
        to.fact(&format!("bucket {} · {count}", bucket.cpl), &names::several(scene, &peers, MAX_NAMED));
    }
    to.title("Records");
    records::write_of(to, scene);
    to.title("Requests");
    requests::write_of(to, scene);
}

/// Writes the results of direct queries to a peer, and what it sent.
fn write_reports(to: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    let Scene { state, now, .. } = *scene;
    let ago = |at| text::ago(at, now);
    let mut reports = Vec::new();
    if let Some((at, pinged)) = state.reports.ping_of(peer) {
        reports.push((format!("ping, {}", ago(*at)), pinged.to_string()));
    }
    if let Some(read) = state.tables.of(peer) {
        reports.push((format!("table, {}", ago(read.at)), read.table.to_string()));
    }
    for (at, about) in state.reports.keys_of(peer) {
        reports.push((format!("ask, {}", ago(*at)), about.to_string()));
    }
    let is_program = state.session.program.is_some(); // it takes no commands
    if !reports.is_empty() || !is_program {
        to.title("Direct queries");
    }
    if reports.is_empty() && !is_program {
        to.text("None yet. `ping`, `ask` and `table` query this peer directly.");
    }
    for (what, words) in reports {
        to.fact(&what, &words);
    }
    to.title("Records and requests from this peer");
    let sent = state.records.iter().filter(|(_, record)| record.from().as_ref() == Some(peer)).count();
    to.fact("Records", &format!("{sent} in this node's store, most recently received from this peer (F7)"));
    requests::write_from(to, scene, peer);
}

fn write_known(to: &mut PageWriter, scene: &Scene, peer: &Peer) {
    let Scene { state, now, .. } = scene;
    let ago = |then| text::ago(then, *now);
    let bits = times(peer.cpl.into(), "leading bit");
    to.fact("equal bits", &format!("{bits} shared with this node: bucket index {}", kad_index(peer.cpl)));
    let in_table = state.buckets.bucket_of(&peer.id).is_some();
    to.fact("routing table", if in_table { "contains this peer" } else { "does not contain this peer" });
    to.blank();
    let status = if peer.is_silent() { peers::silent(scene) } else { peers::status(scene, peer.status) };
    to.facts("status", vec![status]);
    let dialed = peer.direction.map(|direction| match direction {
        Direction::In => "dialed by the peer",
        Direction::Out => "dialed by this node",
    });
    to.known_fact("last connection", dialed);
    to.known_fact("why not connected", peer.failure.as_ref());
    to.fact("last seen", &peer.seen.map_or_else(|| "never, only known from others".to_owned(), ago));
    to.fact("discovered", &ago(peer.since));
    let is_hidden = peers::is_agent_hidden(scene, peer);
    if peer.rtt.is_some() || !is_hidden {
        to.fact("round trip", &peer.rtt.map_or_else(|| "not measured".to_owned(), text::duration));
    }
    if !peer.times.is_empty() {
        to.fact("last two minutes", &text::sparkline_of(peer.times.last(*now, 24)));
    }
    to.blank();
    let via = peer.via.iter().map(|via| via_word(*via)).collect::<Vec<_>>().join(", ");
    to.fact("discovered by", &if peer.lapsed { format!("{via} (mDNS announcement expired)") } else { via });
    to.known_fact("announced", state.mdns.peers.get(&peer.id).map(|heard| mdns::announcement(scene, heard)));
    let unknown = if peers::is_unidentified(scene, peer) { "not identified" } else { "not known yet" };
    if !is_hidden {
        to.fact("agent", peer.agent.as_deref().unwrap_or(unknown));
    }
    let server = match (peer.server, peer.kademlia().filter(|_| peer.stranger)) {
        (_, Some(other)) => &format!("serves another DHT, {other}: no requests in either direction"),
        (Some(true), None) => "server: answers requests in this protocol",
        (Some(false), None) => "client, or no Kademlia: receives no requests",
        (None, None) if is_hidden && peer.status == Status::Connected => {
            "not known: kad learns it from identify, or from a request"
        }
        (None, None) => "not known yet",
    };
    to.fact("Kademlia", server);
    to.known_fact("reached", peer.only_by().map(|way| format!("only {way}")));
    to.known_fact("not reached", state.loopback_only(&peer.id).filter(|_| peer.status == Status::Gone));
    list(to, "addresses", &peer.addresses);
    if !is_hidden || !peer.protocols.is_empty() {
        list(to, "protocols", &peer.protocols);
    }
}

/// Writes a list, one item per line.
fn list(to: &mut PageWriter, name: &str, items: &[impl ToString]) {
    if items.is_empty() {
        return to.fact(name, "none known");
    }
    for (nth, item) in items.iter().enumerate() {
        to.fact(if nth == 0 { name } else { "" }, &item.to_string());
    }
}

fn notices_page(to: &mut PageWriter, scene: &Scene) {
    let is_dated = scene.state.time_of_day(scene.now).is_some();
    let width = if is_dated { 17 } else { 7 };
    let room = to.width.saturating_sub(width + 2);
    for notice in scene.ui.notices(scene.state) {
        let of_day = scene.state.time_of_day(notice.at).map(time_of_day::clock).unwrap_or_default();
        let time = format!("{of_day}{:>1$}  ", text::clock(notice.at), width - of_day.len());
        let lines = notices::lines_of(scene.theme, &notice.what.said(), notice.what.tells(), room, usize::MAX);
        to.row(Row::Notice(notice.number), line::hanging(&time, width + 2, scene.theme.quiet, lines));
    }
    if scene.ui.notices(scene.state).next().is_none() {
        to.text("No notices yet.");
    }
}

fn notice_page(to: &mut PageWriter, scene: &Scene, number: u64) {
    let Some(notice) = scene.state.notices.get(number) else { return to.text("This notice was deleted.") };
    let time = scene.state.time_of_day(notice.at).map(time_of_day::date_and_time);
    let time = time.map(|time| format!(", at {time}")).unwrap_or_default();
    to.fact("when", &format!("{} into the session{time}", text::clock(notice.at)));
    if let What::Ended { query, kind, called, .. } = &notice.what {
        to.fact("about", &format!("query {}, {} {called} (Enter to open)", *query, (*kind).word()));
    }
    to.blank();
    to.lines.extend(notices::lines_of(scene.theme, &notice.what.said(), notice.what.tells(), to.width, usize::MAX));
}
