//! Sorting, filtering and paging of the node list.

use super::*;
use crate::ui::{ClickTarget, action::Action};
use kadscope_engine::{
    dht::{Cause, NodeEvent, Outcome, PeerId, SessionInfo, Timestamp},
    event::{Event, NodeIndex},
    state::demo::LifecycleState,
    testing::{peer, query_started_by},
};

fn state() -> State {
    State::new(SessionInfo { nodes: 60, ..SessionInfo::new(peer(0)) })
}

fn demo() -> DemoNetwork {
    let mut demo = DemoNetwork::new(60);
    for number in 0..60_u8 {
        demo.push(peer(number));
        demo.set_state(
            NodeIndex(number.into()),
            if number % 7 == 6 { LifecycleState::Stopped } else { LifecycleState::Running },
        );
        demo.nodes[NodeIndex(number.into())].table_size = usize::from(number) * 31 % 20;
        demo.nodes[NodeIndex(number.into())].requests_served = u64::from(number) % 3;
    }
    demo
}

fn start_query(state: &mut State, id: u64, kind: Kind, key: &str) {
    let query = QueryId(id);
    let key = Key::new(key);
    let cause = Cause::Command(id);
    state.apply(&Event::Node(query_started_by(cause, query, kind, key, Vec::new())), Timestamp(id));
}

fn finish_query(state: &mut State, id: u64) {
    let query = QueryId(id);
    let outcome = Outcome::default();
    state.apply(
        &Event::Node(NodeEvent::QueryFinished { query, asked: 0, answered: 0, failed: 0, outcome }),
        Timestamp(id),
    );
}

/// Returns the numbers of the listed nodes.
fn listed(ui: &Ui, state: &State, demo: &DemoNetwork) -> Vec<usize> {
    NodeList::new(ui, state, demo).rows(RowAnchor::Top).below.map(|(_, node)| node.0).collect()
}

/// Returns a UI whose Nodes pane has this sort order and filter.
fn nodes_pane(sort: Sort<NodeColumn>, filter: &str, state: &State, demo: &DemoNetwork) -> Ui {
    let mut ui = Ui::default();
    let perform = |ui: &mut Ui, action| ui.update(action, state, demo, Timestamp(0));

    perform(&mut ui, Action::Click(ClickTarget::Pane(Pane::Nodes)));
    while NodeList::new(&ui, state, demo).sort.column != sort.column {
        perform(&mut ui, Action::SortByNextColumn);
    }
    if sort.is_reversed {
        perform(&mut ui, Action::ReverseSort);
    }
    for action in [Action::Filter, Action::Paste(filter.to_owned()), Action::Submit] {
        perform(&mut ui, action);
    }
    ui
}

#[test]
fn rows_around_each_node_match_whole_sorted_list() {
    let mut state = state();
    let mut demo = demo();
    start_query(&mut state, 1, Kind::Put, "a");
    for number in [3, 9, 28, 51] {
        demo.set_holder(NodeIndex(number), RecordKind::Value, &Key::new("a"), true);
    }
    let mut sort = Sort::default();
    for reversed in [false, true].repeat(8) {
        let ui = nodes_pane(Sort { column: sort.column, is_reversed: reversed }, "", &state, &demo);
        let whole = listed(&ui, &state, &demo);
        assert_eq!(whole.len(), 60);
        for (index, number) in whole.iter().enumerate() {
            let list = NodeList::new(&ui, &state, &demo);
            let rows = list.rows(RowAnchor::Row(Row::Peer(demo.nodes[NodeIndex(*number)].peer)));
            let above: Vec<usize> = rows.above.map(|(_, node)| node.0).collect();
            assert!(above.iter().eq(whole[..index].iter().rev()), "{sort:?} {index}");
            assert_eq!(rows.current.map(|(_, node)| node.0), Some(*number), "{sort:?} {index}");
            assert!(rows.below.map(|(_, node)| node.0).eq(whole[index + 1..].iter().copied()), "{sort:?} {index}");
        }
        let last = NodeList::new(&ui, &state, &demo).rows(RowAnchor::Bottom).above.next();
        assert_eq!(last.map(|(_, node)| node.0).as_ref(), whole.last());
        if reversed {
            sort = sort.changed(SortChange::NextColumn);
        }
    }
    assert_eq!(sort, Sort::default(), "the first column follows the last");
}

#[test]
fn each_column_has_its_default_order() {
    let mut state = state();
    let mut demo = demo();
    start_query(&mut state, 1, Kind::Put, "a");
    for number in [3, 9, 28] {
        demo.set_holder(NodeIndex(number), RecordKind::Value, &Key::new("a"), true);
    }
    let first = |column, is_reversed, rows| {
        let mut all = listed(&nodes_pane(Sort { column, is_reversed }, "", &state, &demo), &state, &demo);
        all.truncate(rows);
        all
    };
    assert_eq!(first(NodeColumn::Node, false, 3), [0, 1, 2]);
    assert_eq!(first(NodeColumn::Node, true, 3), [59, 58, 57]);
    assert_eq!(first(NodeColumn::Status, true, 2).len(), 2);
    assert!(
        first(NodeColumn::Status, true, 8)
            .iter()
            .all(|number| demo.nodes[NodeIndex(*number)].state == LifecycleState::Stopped)
    );
    assert_eq!(first(NodeColumn::Distance, false, 20), closest_nodes(&demo, 20));
    let mut holders = first(NodeColumn::Holder, false, 3);
    holders.sort_unstable();
    assert_eq!(holders, [3, 9, 28]);
    assert_eq!(demo.nodes[NodeIndex(first(NodeColumn::TableSize, false, 1)[0])].table_size, 19);
    assert_eq!(demo.nodes[NodeIndex(first(NodeColumn::TableSize, true, 1)[0])].table_size, 0);
    assert_eq!(first(NodeColumn::RequestsServed, false, 2), [2, 5], "equal nodes are sorted by number");
}

/// Returns the closest nodes, including stopped ones.
fn closest_nodes(demo: &DemoNetwork, most: usize) -> Vec<usize> {
    let key = Key::new("a").position();
    let mut all: Vec<usize> = (0..demo.nodes.len()).collect();
    all.sort_by_key(|number| demo.nodes[NodeIndex(*number)].position.distance(&key));
    all.truncate(most);
    all
}

#[test]
fn filter_matches_name_id_status_and_holders() {
    let mut state = state();
    let mut demo = demo();
    let filtered = |state: &State, demo: &DemoNetwork, filter: &str| {
        listed(&nodes_pane(Sort::default(), filter, state, demo), state, demo)
    };
    demo.set_holder(NodeIndex(3), RecordKind::Value, &Key::new("a"), true);
    assert_eq!(filtered(&state, &demo, "holds"), Vec::<usize>::new(), "there is no key yet");
    start_query(&mut state, 1, Kind::Put, "a");
    demo.set_holder(NodeIndex(9), RecordKind::Value, &Key::new("a"), true);
    demo.set_holder(NodeIndex(10), RecordKind::Value, &Key::new("b"), true);
    assert_eq!(filtered(&state, &demo, "holds"), [3, 9]);
    let listed = |filter: &str| filtered(&state, &demo, filter);
    assert_eq!(listed("dead"), [6, 13, 20, 27, 34, 41, 48, 55]);
    assert!(listed("n5").starts_with(&[5]));
    assert!(listed("n5").contains(&51));
    assert_eq!(listed(&peer(17).to_base58()[40..]), [17]);
    assert_eq!(listed("no such node"), Vec::<usize>::new());
    let ui = nodes_pane(Sort::default(), "stopped", &state, &demo);
    let around = |peer| {
        let rows = NodeList::new(&ui, &state, &demo).rows(RowAnchor::Row(Row::Peer(peer)));
        (rows.above.count(), rows.current.is_some(), rows.below.count())
    };
    assert_eq!(around(peer(13)), (1, true, 6));
    assert_eq!(around(peer(12)), (0, false, 8), "the filter hides the selected node");
    assert_eq!(around(PeerId::random()), (0, false, 8), "there is no such node");
}

#[test]
fn sort_target_is_selected_or_latest_typed_query() {
    let mut state = state();
    let mut list = NodeListState::default();
    assert_eq!(list.target(None, &state.queries), None, "nodes are measured against this node's position");
    start_query(&mut state, 1, Kind::Put, "a");
    finish_query(&mut state, 1);
    start_query(&mut state, 2, Kind::Providers, "b");
    start_query(&mut state, 3, Kind::Bootstrap, "me");
    let aim = |selected| list.target(selected, &state.queries).map(|aim| (aim.key, aim.kind));
    assert_eq!(aim(None), Some((Key::new("b"), RecordKind::Provider)));
    assert_eq!(aim(Some(QueryId(1))), Some((Key::new("a"), RecordKind::Value)));
    assert_eq!(aim(Some(QueryId(3))), None, "a bootstrap has no key to sort by");
    assert_eq!(aim(Some(QueryId(9))), Some((Key::new("b"), RecordKind::Provider)));
    list.target = list.target(None, &state.queries);
    let other_nodes_queries = Queries::default();
    assert_eq!(list.target(None, &other_nodes_queries).map(|aim| aim.key), Some(Key::new("b")));
}

#[test]
fn large_network_is_sorted_by_keys_and_ticks_and_not_by_frames() {
    use kadscope_engine::state::demo::DemoNode;

    let state = state();
    let mut demo = demo();
    demo.extend((0..MAX_UNCACHED_NODES).map(|_| DemoNode::new(PeerId::random())));
    let mut ui = nodes_pane(Sort { column: NodeColumn::RequestsServed, is_reversed: false }, "", &state, &demo);
    ui.update(Action::Tick, &state, &demo, Timestamp(0));
    demo.nodes[NodeIndex(7_000)].requests_served = 9;
    assert_eq!(listed(&ui, &state, &demo)[0], 2);
    assert!(ui.needs_ticks());
    ui.update(Action::Tick, &state, &demo, Duration::from_secs(1).into());
    assert_eq!(listed(&ui, &state, &demo)[0], 7_000);
    ui.update(Action::ReverseSort, &state, &demo, Duration::from_secs(1).into());
    assert_eq!(listed(&ui, &state, &demo).last(), Some(&7_000));
}
