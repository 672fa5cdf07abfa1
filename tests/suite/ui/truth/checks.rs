//! What must hold after each step.
//!
//! Views of the same events must agree at once. The node is always a little ahead of its events, so comparisons with it
//! are retried until a deadline.

use std::{fmt::Debug, path::Path};

use kadscope::view::Figure;
use kadscope::{
    report::{self, SessionView},
    ui::RowAnchor,
};
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    export::render_document,
    state::{
        PeerStatus, Query,
        records::{
            RecordEntry,
            holders::{Holding, Subject},
        },
    },
};
use serde_json::Value;

use super::{
    super::screens::*,
    leaves, log,
    network::{Member, Network, RETRY_INTERVAL, Truth},
    rows,
};
use crate::common::wait::Deadline;

pub(super) type Peers = BTreeSet<PeerId>;
/// The error describes a difference.
pub(super) type Comparison = Result<(), String>;

pub(super) async fn check_all(network: &mut Network) {
    let worlds: Vec<World> = network.members.values().map(Member::live).collect();
    for world in &worlds {
        assert_views_agree(world);
        assert_filters_find_rows(world);
    }
    let deadline = Deadline::start();
    while let Err(difference) = Box::pin(compare_with_nodes(network)).await {
        deadline.check(|| difference);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

pub(super) fn draw(world: &World) -> Frame {
    world.draw(160, 48, &Theme::color())
}

pub(super) fn list(world: &World, listing: &Listing) -> String {
    let view = SessionView { state: &world.state, demo: &world.demo, now: world.now, history_start: None };
    report::list(listing, view).expect("the node has this list")
}

/// [`compare_members`] makes sure that these are the nodes of the harness.
pub(super) fn other_nodes(world: &World) -> Peers {
    let peers = world.state.peers.iter().map(|peer| peer.id);
    peers
        .chain(world.demo.nodes.iter().map(|node| node.peer))
        .filter(|peer| *peer != world.state.session.peer)
        .collect()
}

pub(super) fn table(state: &State) -> Peers {
    state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect()
}

pub(super) fn typed_queries(world: &World) -> impl Iterator<Item = &Query> {
    world.state.queries.iter().filter(|query| query.is_on_behalf_of_user())
}

/// Returns the records that a query or the store has put on the screen.
fn subjects(world: &World) -> BTreeSet<(RecordKind, Key)> {
    let values = world.state.records.iter().filter(|(_, record)| record.identity.provider().is_none());
    let stored = values.map(|(_, record)| (RecordKind::Value, record.identity.key.clone()));
    typed_queries(world).map(|query| (RecordKind::for_query(query.kind), query.key.clone())).chain(stored).collect()
}

pub(super) fn with_query(world: &World, query: &Query) -> World {
    world.clone().with_selection(Pane::Queries, Row::Query(query.id))
}

/// Diagrams call a node by the name that it claims, or by its decimal ID.
pub(super) fn diagram_name(world: &World, peer: &PeerId) -> String {
    if let Some(name) = world.state.claimed_name(&world.demo, peer) {
        return name.to_owned();
    }
    let name = world.name(peer);
    let ids = if world.demo.has_decimal_ids { world.demo.ids } else { None };
    ids.and_then(|ids| ids.parse_bits(&name)).map_or(name, |id| format!("n{id}"))
}

pub(super) fn marked_rows(world: &World, screen: &str, glyph: &str) -> Peers {
    let words: Vec<&str> = screen.split_whitespace().collect();
    let is_marked = |name: String| words.windows(2).any(|pair| pair[0].ends_with(glyph) && pair[1] == name);
    other_nodes(world)
        .into_iter()
        .filter(|peer| is_marked(world.name(peer)) || is_marked(diagram_name(world, peer)))
        .collect()
}

pub(super) fn marked_leaves(world: &World, frame: &Frame, glyph: &str) -> Peers {
    let is_marked = |peer: &PeerId| {
        let name = diagram_name(world, peer);
        let width = u16::try_from(name.len()).expect("a name is short");
        let labels = frame.find_all(&format!(" {name} ")).into_iter().filter(|at| at.y > 0);
        labels.map(|at| frame.text_in(Rect::new(at.x + 1, at.y - 1, width, 1))).any(|above| above.trim() == glyph)
    };
    other_nodes(world).into_iter().filter(is_marked).collect()
}

fn is_marked_as_outdated(tree: &Frame) -> bool {
    let labels = tree.find_all(" you ").into_iter().filter(|at| at.y > 0);
    labels.map(|at| tree.text_in(Rect::new(at.x + 1, at.y - 1, 3, 1))).any(|above| above.trim() == "≠")
}

/// Returns the peers that the screens mark as holders, and asserts that F4, F6 and F7 agree on them.
pub(super) fn shown_holders(world: &World, kind: RecordKind, key: &Key) -> Peers {
    let is_subject = |record: &RecordEntry| {
        record.identity.key == *key && record.identity.provider().is_none() == (kind == RecordKind::Value)
    };
    let records: Vec<_> = world.state.records.iter().filter(|(_, record)| is_subject(record)).collect();
    // The store lacks the providers that were announced elsewhere in a demo, and this node after `unprovide`.
    let has_announced = typed_queries(world).any(|query| query.kind == Kind::Provide && query.key == *key);
    let is_only_provider = |provider: PeerId| {
        (provider == world.state.session.peer || !has_announced)
            && world.demo.provider_holders(key, &provider).count() == world.demo.holders(kind, key).count()
    };
    let record = match records[..] {
        [(id, record)] if record.identity.provider().is_none_or(is_only_provider) => Some((id, record)),
        _ => None,
    };
    let f7 = record.map(|(id, _)| draw(&world.clone().with_selection(Pane::Records, Row::Record(id))).text());
    let query = typed_queries(world).find(|query| query.key == *key && RecordKind::for_query(query.kind) == kind);
    let Some(query) = query else { return marked_rows(world, &f7.unwrap_or_default(), "■") };

    let f6 = draw(&with_query(world, query).with_pane(Pane::Nodes));
    // A provider's star says nothing about its copy of the record, so that is taken from the state.
    let known = world.state.holders(Subject::new(kind, key), world.ui.oracle(&world.demo), world.now);
    let providers = marked_leaves(world, &f6, "★");
    let mut holders = marked_leaves(world, &f6, "■");
    holders.extend(providers.iter().filter(|peer| known.get(peer) == Holding::Copy));
    // F7 is about the value in this node's store, which need not be the latest.
    if let Some(f7) = f7
        && !is_marked_as_outdated(&f6)
    {
        assert!(marked_rows(world, &f7, "■") == holders, "F6 and F7 name different holders:\n{}\n{f7}", f6.text());
        if kind == RecordKind::Provider && !world.demo.exists() {
            assert_provider_glyphs_agree(world, &f6, &f7);
        }
    }
    let f4 = draw(&with_query(world, query)).pane_text(Pane::Queries);
    assert!(
        marked_rows(world, &f4, "■").is_subset(&holders),
        "F4 names a holder that F6 does not:\n{f4}\n{}",
        f6.text()
    );
    assert!(
        marked_rows(world, &f4, "★").is_subset(&providers),
        "F4 names a provider that F6 does not:\n{f4}\n{}",
        f6.text()
    );
    if query.finished.is_some() {
        let is_open =
            |row: &str| row.contains('◐') && ["storing", "waiting", "connecting"].iter().any(|word| row.contains(word));
        assert!(!f4.lines().any(is_open), "a finished query is still waiting:\n{f4}");
    }
    holders
}

fn assert_provider_glyphs_agree(world: &World, f6: &Frame, f7: &str) {
    // F6 also draws the lookup, so its cross may stand for a failed request. It marks providers as such, and leaves
    // out visitors.
    let overlaid = &marked_leaves(world, f6, "×") | &marked_leaves(world, f6, "★");
    let is_comparable =
        |peer: &PeerId| !overlaid.contains(peer) && world.state.peers.get(peer).is_some_and(|peer| !peer.is_hidden());
    // Without any evidence, one sentence in F7 stands for all the question marks.
    let unchecked = (!f7.contains("Not checked. Type")).then_some("?");
    for glyph in ["▣", "□", "×"].into_iter().chain(unchecked) {
        let [listed, drawn] = [marked_rows(world, f7, glyph), marked_leaves(world, f6, glyph)]
            .map(|peers| peers.into_iter().filter(is_comparable).collect::<Peers>());
        assert!(listed == drawn, "F6 and F7 differ in {glyph}:\n{}\n{f7}", f6.text());
    }
}

/// Each bucket's row counts its peers, and names them unless it has room only for slots.
fn assert_bucket_rows(world: &World, pane: &str) {
    let k = world.state.session.k;
    for bucket in world.state.buckets.iter().filter(|bucket| !bucket.entries.is_empty()) {
        let row = line_with(pane, &format!("#{}", bucket.cpl));
        let count = bucket.entries.len();
        assert_shows(row, &format!(" {count}/{k}"));
        if count > 2 && row.contains("··") {
            assert_eq!(row.matches('·').count(), k - count, "{pane}");
            continue;
        }
        for entry in &bucket.entries {
            let name = world.state.peers.get(&entry.peer).and_then(|peer| peer.name.as_ref());
            if !name.is_some_and(|name| row.contains(&format!("({name})"))) {
                assert_shows(row, &diagram_name(world, &entry.peer));
            }
        }
    }
}

pub(super) fn assert_views_agree(world: &World) {
    let state = &world.state;
    let frame = draw(world);
    let export = render_document(Path::new("state.json"), state, &world.demo, world.now, None).expect("a document");
    let export: Value = serde_json::from_str(&export).expect("valid JSON");

    assert_bucket_rows(world, &frame.pane_text(Pane::Buckets));
    let buckets = list(world, &Listing::Buckets);
    for peer in other_nodes(world) {
        let is_entry = table(state).contains(&peer);
        let name = report::peer_name(&world.demo, &peer);
        assert_eq!(buckets.split([' ', ',', '\n']).any(|word| word == name), is_entry, "{name} in {buckets}");
        assert_eq!(export["buckets"].to_string().contains(&peer.to_string()), is_entry, "{name} in the export");
        // A demo node does not report changes while another one is selected.
        let mut changes = state.routing_changes.newest_first(world.now, None).filter(|(at, _)| *at > state.selected_at);
        match changes.find(|(_, change)| change.peer == peer).map(|(_, change)| change.change) {
            Some(Change::Removed) => assert!(!is_entry, "{name} was removed, but is in {buckets}"),
            Some(Change::Inserted | Change::Lost) if !world.demo.exists() => {
                assert!(is_entry, "{name} was added or kept, but is not in {buckets}");
            }
            _ => {}
        }
    }

    for (kind, key) in subjects(world) {
        shown_holders(world, kind, &key);
    }
    let records = list(world, &Listing::Records { node: None });
    assert_eq!(records.lines().count() - 1, state.records.len(), "{records}");
    assert_eq!(export["records"].as_array().map(Vec::len), Some(state.records.len()));
    for value in state.records.iter().filter_map(|(_, record)| record.value.as_deref()) {
        let value = String::from_utf8_lossy(value);
        assert_shows(&records, &value);
        assert_shows(&export["records"].to_string(), &value);
    }
    for (peer, name) in state.peers.names() {
        assert_shows(line_with(&frame.pane_text(Pane::Peers), &short_id(&peer)), name);
        assert_shows(line_with(&list(world, &Listing::Peers), &peer.to_string()), name);
        assert_shows(&export["peers"].to_string(), name);
    }
}

fn listed_rows(world: &World, pane: Pane) -> Vec<Row> {
    let World { ui, state, demo, .. } = world;
    match pane {
        Pane::Peers => ui.peer_rows(RowAnchor::Top, state, demo).below.map(|(row, _)| row).collect(),
        Pane::Queries => ui.query_rows(RowAnchor::Top, state, demo).below.map(|(row, _)| row).collect(),
        Pane::Records => ui.record_rows(RowAnchor::Top, state, demo).below.map(|(row, _)| row).collect(),
        _ => ui.request_rows(RowAnchor::Top, state, demo).below.map(|(row, _)| row).collect(),
    }
}

fn assert_filters_find_rows(world: &World) {
    let state = &world.state;
    let mut names: BTreeSet<String> = state.known_keys.iter().map(|key| state.key_label(key)).collect();
    // A bare number in a row may just as well be a count or a time.
    names.remove("12");
    names.extend(other_nodes(world).iter().map(|peer| world.name(peer)));
    names.extend(state.peers.iter().filter_map(|peer| peer.name.clone()));
    let is_searchable =
        |word: &&str| names.contains(*word) || word.contains("127.0.0.1") || word.contains("localhost:");

    for pane in [Pane::Peers, Pane::Queries, Pane::Records, Pane::Requests] {
        let focused = world.clone().with_pane(pane);
        let frame = draw(&focused);
        let all = listed_rows(&focused, pane);
        let mut found: BTreeMap<String, Vec<Row>> = BTreeMap::new();
        for (area, target) in &frame.drawn.click_targets {
            let ClickTarget::Row(owner, row, _) = target else { continue };
            // A title in the chart opens a row of another pane.
            let is_title = frame.drawn.figure == Figure::Chart && frame.pane_area(Pane::Queries).intersects(*area);
            if *owner != pane || is_title || !all.contains(row) {
                continue;
            }
            let text = frame.text_in(*area);
            // A distance, as in `1011 = 11`, only looks like a name.
            let before_distance = text.split_once(" = ").and_then(|(start, _)| start.rsplit_once(' '));
            let text = before_distance.map_or(text.as_str(), |(start, _)| start);
            for word in text.split([' ', '(', ')', ',', '›', '…']).filter(is_searchable) {
                let rows = found
                    .entry(word.to_owned())
                    .or_insert_with(|| listed_rows(&focused.clone().with_filter(word), pane));
                assert!(rows.contains(row), "/{word} does not find this row of {pane:?}: {text}");
            }
        }
    }
}

pub(super) fn compare<T: PartialEq + Debug>(what: &str, shown: &T, expected: &T) -> Comparison {
    if shown == expected { Ok(()) } else { Err(format!("{what}: {shown:#?} instead of {expected:#?}")) }
}

async fn compare_with_nodes(network: &mut Network) -> Comparison {
    network.start_watches();
    let truth = network.truth().await;
    for (name, member) in &network.members {
        let live = member.live();
        // A node that watches its key has no excuse.
        let silent_losers = if network.has_watches { &Peers::new() } else { &network.silent_losers };
        compare_contents(name, &live.state, &truth[&live.state.session.peer])?;
        compare_members(&live, network)?;
        compare_records(&live, &truth, silent_losers)?;
        rows::compare(&live, &truth, silent_losers)?;
        for (kind, key) in subjects(&live) {
            compare_holders(&live, kind, &key, &truth, silent_losers)
                .map_err(|error| format!("{name}, {kind:?} {key}: {error}"))?;
        }

        let replay = member.replayed().ok_or("the recording is empty")?;
        compare_listings(&format!("the replay of {name}"), &replay, &live)?;
        compare("the replay's queries", &list(&replay, &Listing::Queries), &list(&live, &Listing::Queries))?;
        log::compare(&live, &replay, &truth, network).map_err(|error| format!("the log of {name}: {error}"))?;
        if network.has_watches {
            leaves::compare(&live, &replay, &truth).map_err(|error| format!("{name}: {error}"))?;
        }
        // A demo network has no viewers.
        if !live.demo.exists() {
            let viewer = member.attached().await.ok_or("the viewer got no events")?;
            compare_listings(&format!("a viewer of {name}"), &viewer, &live)?;
        }
    }
    Ok(())
}

fn compare_members(world: &World, network: &Network) -> Comparison {
    let mut strangers = other_nodes(world);
    strangers.retain(|peer| !network.names.contains_key(peer) && world.demo.index_of(peer).is_none());
    compare("the peers that nobody has started", &strangers, &Peers::new())
}

/// Each holder in F7 has the very record that this node's store has. Outside a demo, any provider of the key counts.
fn compare_records(world: &World, truth: &Truth, silent_losers: &Peers) -> Comparison {
    for (id, record) in world.state.records.iter() {
        let is_match = |other: &&RecordEntry| match record.identity.provider() {
            Some(_) if !world.demo.exists() => other.identity.provider().is_some(),
            _ => other.identity == record.identity,
        };
        let stored = |peer: &PeerId| {
            truth.get(peer)?.records.with_key(&record.identity.key).find(is_match).map(|record| &record.value)
        };
        let f7 = draw(&world.clone().with_selection(Pane::Records, Row::Record(id))).text();
        let mut wrong = marked_rows(world, &f7, "■");
        wrong.retain(|peer| {
            stored(peer) != stored(&world.state.session.peer) && (world.demo.exists() || !silent_losers.contains(peer))
        });
        compare(&format!("the false holders in\n{f7}\n"), &wrong, &Peers::new())?;
    }
    Ok(())
}

fn compare_contents(what: &str, shown: &State, expected: &State) -> Comparison {
    let connected = |state: &State| -> Peers {
        state.peers.iter().filter(|peer| peer.status == PeerStatus::Connected).map(|peer| peer.id).collect()
    };
    let records = |state: &State| -> BTreeMap<_, _> {
        state.records.iter().map(|(_, record)| (record.identity.clone(), record.value.clone())).collect()
    };
    compare(&format!("the connections of {what}"), &connected(shown), &connected(expected))?;
    compare(&format!("the table of {what}"), &table(shown), &table(expected))?;
    compare(&format!("the records of {what}"), &records(shown), &records(expected))
}

fn compare_listings(what: &str, shown: &World, live: &World) -> Comparison {
    compare_contents(what, &shown.state, &live.state)?;
    for listing in [Listing::Peers, Listing::Buckets, Listing::Changes(ChangeFilter { period: None, peer: None })] {
        compare(&format!("`{listing}` in {what}"), &list(shown, &listing), &list(live, &listing))?;
    }
    Ok(())
}

/// Returns the peer that has published a value to this node since the last query for its key.
fn latest_publisher(world: &World, key: &Key) -> Option<PeerId> {
    let record = world.state.records.find_value(key)?;
    let queries = typed_queries(world).filter(|query| RecordKind::for_query(query.kind) == RecordKind::Value);
    let last_query = queries.filter(|query| query.key == *key).filter_map(|query| query.finished).max()?;
    record.sender().filter(|sender| record.publisher == Some(*sender) && record.last_arrived_at() > Some(last_query))
}

/// A regular node may know fewer holders than there are, but not fewer than it has seen. A demo knows them all.
fn compare_holders(world: &World, kind: RecordKind, key: &Key, truth: &Truth, silent_losers: &Peers) -> Comparison {
    let held_by = |peer: &PeerId| {
        let mut records = truth.get(peer)?.records.iter().map(|(_, record)| record);
        let is_value = kind == RecordKind::Value;
        let record =
            records.find(|record| record.identity.key == *key && record.identity.provider().is_none() == is_value)?;
        Some(record.value.clone())
    };
    let mut shown = shown_holders(world, kind, key);
    if !world.demo.exists() {
        let publisher =
            latest_publisher(world, key).filter(|peer| kind == RecordKind::Value && held_by(peer).is_some());
        compare("the publisher that is not marked", &publisher.filter(|peer| !shown.contains(peer)), &None)?;
        shown.retain(|peer| !silent_losers.contains(peer));
    }
    let mut values: BTreeSet<_> = shown.iter().map(held_by).collect();
    if values.contains(&None) || values.len() > 1 {
        return Err(format!("the holders {shown:?} really have {values:?}"));
    }
    if world.demo.exists() {
        let current = values.pop_first().flatten().or_else(|| held_by(&world.state.session.peer));
        let is_holder =
            |peer: &PeerId| held_by(peer).is_some_and(|value| current.as_ref().is_none_or(|current| *current == value));
        compare("the holders", &shown, &other_nodes(world).into_iter().filter(is_holder).collect())?;
    }
    Ok(())
}
