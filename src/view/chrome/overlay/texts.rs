//! The texts with which the `?` overlay explains each pane and page. Terms not explained here are in the glossary.

use kadscope_engine::{
    event::RecordKind,
    state::{Query, queries::lookup::PeerStage},
};

use crate::{
    ui::{LookupView, Page, Pane, Topic, lists::node_list::NodesView},
    view::{
        Scene,
        widgets::{
            figure::{Figure, LessonFigure},
            page_writer::Answer,
        },
    },
};

pub(super) struct Explanation {
    pub(super) title: &'static str,
    pub(super) answer: Answer,
    /// Further paragraphs, most important first.
    pub(super) notes: Vec<&'static str>,
    /// Keys that the footer does not explain, each with what it does.
    pub(super) keys: &'static [(&'static str, &'static str)],
}

/// `figure` is that of the Queries pane.
pub(super) fn explain(scene: &Scene, figure: Figure, topic: Topic) -> Explanation {
    let Scene { state, ui, .. } = *scene;
    match topic {
        Topic::Screen if ui.pane().is_full_screen() || ui.is_zoomed() => explain(scene, figure, Topic::Pane(ui.pane())),
        Topic::Screen | Topic::Lookup | Topic::Pane(Pane::Queries) => explain_figure(scene, figure),
        Topic::Pane(Pane::Peers) => peers(),
        Topic::Pane(Pane::Buckets) if ui.is_zoomed() && ui.open_bucket().is_none() => bucket_map(scene),
        Topic::Pane(Pane::Buckets) => routing_table(),
        Topic::Pane(Pane::Nodes) if ui.lists_own_nodes(scene.demo) => own_nodes(),
        Topic::Pane(Pane::Nodes) if ui.nodes_view() != NodesView::Crawl => {
            if ui.sort_target(state).is_some() {
                key_map(scene)
            } else {
                bucket_map(scene)
            }
        }
        Topic::Pane(Pane::Nodes) | Topic::Crawl => crawl(),
        Topic::Pane(Pane::Records) => records(),
        Topic::Pane(Pane::Requests) => requests(scene),
        Topic::Table => remote_table(),
        Topic::Copies => copies(),
    }
}

fn explain_figure(scene: &Scene, figure: Figure) -> Explanation {
    let Scene { state, ui, .. } = *scene;
    let query = match ui.top_page() {
        Some(Page::Query(id)) => state.queries.get(*id),
        _ => ui.followed_query(state),
    };
    match (figure, query) {
        (Figure::Chart, _) => chart(),
        (Figure::Join, _) => join(),
        (Figure::Table, _) => query_table(),
        (Figure::Lesson(LessonFigure::Keyspace | LessonFigure::Copies), _) => key_map(scene),
        (Figure::Lesson(LessonFigure::Xor | LessonFigure::Bucket(_)), _) => routing_table(),
        (Figure::Lesson(LessonFigure::Countdown), _) => countdown(),
        (Figure::Lesson(LessonFigure::Hops), _) => hops(),
        (_, None) if state.buckets.entry_count() == 0 => Explanation { keys: &[], ..query_table() },
        (Figure::Lesson(LessonFigure::Map), _) | (_, None) => bucket_map(scene),
        // The page of a query has its lookup too.
        (_, Some(_)) if ui.lookup_view() == LookupView::Timeline => timeline(),
        (_, Some(query)) => lookup(query),
    }
}

fn lookup(query: &Query) -> Explanation {
    let has_hops = query.lookup_peers().any(|peer| peer.depth > 0 && peer.stage == PeerStage::Responded);
    let mut notes = Vec::new();
    if RecordKind::for_query(query.kind) == RecordKind::Provider {
        notes.push("The content stays on the provider, and the closest nodes store its address.");
    }
    if has_hops {
        notes.push("Hop 1 comes from your routing table, and each hop refers you to the next.");
        notes.push("Requests are never forwarded: your node sends each one.");
    }
    Explanation {
        title: "Reading a lookup",
        answer: Answer::new(
            "Each row is a peer, and down is closer to the key.",
            "Rows are sorted by the XOR distance between their hash and the key's. Bold bits match the key.",
        ),
        notes,
        keys: &[(";", "diagram or timeline"), ("Alt-P", "pause; Space steps")],
    }
}

fn join() -> Explanation {
    Explanation {
        title: "Reading a join",
        answer: Answer::new(
            "Each column is a bucket of your routing table, below the nodes that belong in it.",
            "A peer that your node reaches takes a free slot of its bucket.",
        ),
        notes: vec![
            "First, your node looks up its own hash. Each arrow is one request, and the heavy ones lead to your closest neighbor.",
            "Then it looks up a key in each farther bucket, until that is full. Each arrow is one such lookup.",
        ],
        keys: &[("F4", "one lookup in detail")],
    }
}

fn chart() -> Explanation {
    Explanation {
        title: "Reading the chart",
        answer: Answer::new(
            "Each arrow is one request, and right is closer to the key.",
            "It ends below the node or the pile that was asked. Time runs downward.",
        ),
        notes: vec![
            "A peer suggests closer ones, which the next hop asks. Requests are never forwarded.",
            "Heavy arrows lead to the result, and gray ones do not.",
            "“Bits matched” counts the leading bits that a hash shares with the key's.",
            "An arrow ends in ■ if it stored or found a value, and in × if it failed. It is dashed while it waits.",
            "Marks without an arrow are expiries, stops, or requests that share a row.",
            "Gray leaves may be out of date.",
        ],
        keys: &[("F4", "one lookup in detail"), ("PageUp", "earlier rows")],
    }
}

fn own_nodes() -> Explanation {
    Explanation {
        title: "Reading your nodes",
        answer: Answer::new(
            "Each row is one of your sources, and a gray one is down.",
            "“Reaches” counts the servers that a node has heard from, out of those that it has tried.",
        ),
        notes: vec![
            "A node is cut off if it fails to reach peers that respond to another of your nodes.",
            "Times of day come from each node's own clock.",
        ],
        keys: &[("Enter", "switch to a node, or open a query"), (";", "the tree of the current node")],
    }
}

fn timeline() -> Explanation {
    Explanation {
        title: "Reading a timeline",
        answer: Answer::new(
            "Each row is a peer, as in the diagram.",
            "Time runs from left to right, without the pauses between steps.",
        ),
        notes: vec!["A lookup waits only for the closest peers, so some responses are not needed."],
        keys: &[(";", "diagram or timeline")],
    }
}

fn query_table() -> Explanation {
    Explanation {
        title: "Reading the queries",
        answer: Answer::new("Running queries come first.", "The counts are those of each query's lookup."),
        notes: vec![
            "Kademlia starts automatic queries by itself, to refresh the routing table and to republish records.",
        ],
        keys: &[(";", "back to the diagram")],
    }
}

fn tree_notes(scene: &Scene) -> Vec<&'static str> {
    let mut notes = vec!["On a branch, 010 is three bits without a fork, and … stands for bits that do not fit."];
    if scene.small_network_size().is_none() {
        notes.push("Where names do not fit, nodes form a pile, with their number on top.");
    }
    if !scene.knows_all_nodes() {
        notes.push(if scene.suggests_commands() {
            "The tree has only the peers that your node knows, and `crawl` finds more."
        } else {
            "The tree has only the peers that the node knows."
        });
    }
    notes
}

fn bucket_map(scene: &Scene) -> Explanation {
    Explanation {
        title: "Reading the tree of your buckets",
        answer: Answer::new(
            "The trunk spells your hash. A bucket lists the nodes that you know in one branch off it.",
            "Nodes whose next bit matches yours go right.",
        ),
        notes: ["k: the nodes in a bucket, and the copies of a value.", "α: how many nodes a lookup asks at once."]
            .into_iter()
            .chain(tree_notes(scene))
            .collect(),
        keys: &[],
    }
}

fn peers() -> Explanation {
    Explanation {
        title: "Reading the peers",
        answer: Answer::new(
            "These are the peers that your node has heard of.",
            "Only those with a bucket number are in its routing table, from which every lookup starts.",
        ),
        notes: vec![
            "Idle connections close, so most peers are not connected.",
            "A peer's bucket is the number of leading bits that its hash shares with yours.",
        ],
        keys: &[("=", "copy the ID; again for the address"), ("F2", "zoom")],
    }
}

fn routing_table() -> Explanation {
    Explanation {
        title: "Reading the routing table",
        answer: Answer::new(
            "Each row is a bucket with k slots.",
            "The peers in bucket #3 share exactly 3 leading bits with your hash, so each bucket covers half as much of the keyspace as the one above.",
        ),
        notes: vec![
            "A full bucket keeps old peers that still respond. A newcomer is pending while the least recently connected peer is dialed.",
        ],
        keys: &[("Enter", "list a bucket's peers"), ("F3", "zoom to the tree")],
    }
}

fn key_map(scene: &Scene) -> Explanation {
    Explanation {
        title: "Reading the tree of a key",
        answer: Answer::new(
            "The trunk spells the key's hash, and right is closer to the key.",
            "At each fork, the nodes whose next bit matches the key's go right. That sorts them by XOR distance.",
        ),
        notes: tree_notes(scene),
        keys: &[],
    }
}

fn countdown() -> Explanation {
    Explanation {
        title: "Reading the copies",
        answer: Answer::new("Each row is a node that has the value, or ought to.", "Rank 1 is the closest to the key."),
        notes: Vec::new(),
        keys: &[],
    }
}

fn hops() -> Explanation {
    Explanation {
        title: "Reading the hops",
        answer: Answer::new(
            "Each row has the closest peer after one more hop.",
            "The candidates are all nodes that share at least as many leading bits with the key.",
        ),
        notes: Vec::new(),
        keys: &[],
    }
}

fn crawl() -> Explanation {
    Explanation {
        title: "Reading a crawl",
        answer: Answer::new(
            "A crawl reads the routing table of every peer that it can reach.",
            "Peers that appear in a table but cannot be connected to are counted as unreachable.",
        ),
        notes: vec![
            "Type `crawl` to start one, and `census` for its statistics. Agents and protocols are as each peer reports them.",
        ],
        keys: &[],
    }
}

fn records() -> Explanation {
    Explanation {
        title: "Reading the records",
        answer: Answer::new(
            "This is your node's own store.",
            "It holds what you published, and what peers sent because your node is among the closest to the key.",
        ),
        notes: vec!["Copies on other peers are known only as of the last query about the key."],
        keys: &[],
    }
}

fn requests(scene: &Scene) -> Explanation {
    let mut notes = vec![
        "Response times leave out connecting. A request is attempted when its dial starts, and sent only once there is a connection. ADD_PROVIDER has no response. Direct requests, such as ask and crawl, do not count as sent.",
    ];
    if scene.state.traffic.is_some() {
        notes.push("Bytes are those of all protocols since the start, and are updated every five seconds.");
    }
    Explanation {
        title: "Reading the requests",
        answer: Answer::new(
            "The graph has incoming requests above its line, and outgoing ones below.",
            "Failures are drawn over the outgoing ones.",
        ),
        notes,
        keys: &[(";", "all, incoming or outgoing requests, or the totals")],
    }
}

fn remote_table() -> Explanation {
    Explanation {
        title: "Reading a peer's table",
        answer: Answer::new(
            "This table is pieced together from the peer's responses.",
            "Unless it is marked as complete, some entries may be missing.",
        ),
        notes: vec!["The entries in bucket #3 share exactly 3 leading bits with the table's owner."],
        keys: &[],
    }
}

fn copies() -> Explanation {
    Explanation {
        title: "Reading the copies",
        answer: Answer::new("Each of the peers closest to the key was asked for the record.", "Rank 1 is the closest."),
        notes: Vec::new(),
        keys: &[],
    }
}
