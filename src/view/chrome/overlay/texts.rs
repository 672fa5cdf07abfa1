//! What the overlay says about each pane and page. The glossary has the remaining terms.

use ratatui::{layout::Rect, style::Style};

use crate::{
    ui::{LookupView, Page, Pane, Topic, lists::node_list::NodesView},
    view::{
        Scene,
        diagrams::map,
        panes::queries::idle::LessonFigure,
        widgets::{frame::Legend, page_writer::Answer},
    },
};

/// An area that has room for every figure.
const ANY_AREA: Rect = Rect::new(0, 0, 80, 24);

const PILES_NOTE: &str =
    "A name stands for one node. Where names do not fit, nodes form a pile, with their number on top.";

pub(super) struct Explanation {
    pub(super) title: &'static str,
    pub(super) answer: Answer,
    pub(super) glyphs: Legend,
    /// Further paragraphs, most important first.
    pub(super) notes: &'static [&'static str],
    /// Keys that the footer does not explain, each with what it does.
    pub(super) keys: &'static [(&'static str, &'static str)],
}

pub(super) fn explain(scene: &Scene, topic: Topic) -> Explanation {
    let Scene { state, ui, .. } = *scene;
    let query = match ui.top_page() {
        Some(Page::Query(id)) => state.queries.get(*id),
        _ => ui.followed_query(state),
    };
    let figure = if ui.top_page().is_none() { LessonFigure::new(scene, ANY_AREA) } else { None };
    match topic {
        Topic::Screen if ui.pane().is_full_screen() || ui.is_zoomed() => explain(scene, Topic::Pane(ui.pane())),
        Topic::Screen | Topic::Lookup | Topic::Pane(Pane::Queries) => match (figure, query, ui.lookup_view()) {
            (_, Some(_), LookupView::QueryTable) if ui.top_page().is_none() => query_table(scene),
            (Some(LessonFigure::Keyspace(_) | LessonFigure::Copies(_)), ..) => key_map(scene),
            (Some(LessonFigure::Xor | LessonFigure::Bucket(_)), ..) => routing_table(scene),
            (Some(LessonFigure::Countdown(_)), ..) => countdown(scene),
            (Some(LessonFigure::Hops(_)), ..) => hops(),
            (Some(LessonFigure::Map), ..) | (None, None, _) => bucket_map(scene),
            (None, Some(_), LookupView::Timeline) => timeline(scene),
            (None, Some(_), _) => lookup(scene),
        },
        Topic::Pane(Pane::Peers) => peers(scene),
        Topic::Pane(Pane::Buckets) if ui.is_zoomed() && ui.open_bucket().is_none() => bucket_map(scene),
        Topic::Pane(Pane::Buckets) => routing_table(scene),
        Topic::Pane(Pane::Nodes) if ui.nodes_view() != NodesView::Crawl => {
            if ui.sort_target(state).is_some() {
                key_map(scene)
            } else {
                bucket_map(scene)
            }
        }
        Topic::Pane(Pane::Nodes) | Topic::Crawl => crawl(),
        Topic::Pane(Pane::Records) => records(scene),
        Topic::Pane(Pane::Requests) => requests(scene),
        Topic::Table => remote_table(),
        Topic::Copies => copies(scene),
    }
}

fn lookup(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading a lookup",
        answer: Answer::new(
            "Each row is a peer, and down is closer to the key.",
            "Rows are sorted by the XOR distance between their hash and the key's, and the k closest are numbered. Each column is a hop, and hop 1 comes from your routing table.",
        ),
        glyphs: Legend::default().with("╰─", theme.accent, "referred you to").with(
            "°",
            Style::new(),
            "known only in a demo",
        ),
        notes: &[
            "Requests are never forwarded: your node sends each one.",
            "Lines start only at the peers on the bright path. For other peers, “via” names the referrer.",
        ],
        keys: &[(";", "diagram or timeline"), ("Alt-P", "pause, then Space to step")],
    }
}

fn timeline(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading a timeline",
        answer: Answer::new(
            "Each row is a peer, as in the diagram.",
            "Time runs from left to right, without the pauses between steps.",
        ),
        glyphs: Legend::default()
            .with("─", theme.quiet, "connecting")
            .with("━", theme.good, "request and response")
            .with("═", theme.mark, "storing"),
        notes: &[
            "Rank 1 is the peer closest to the key. A lookup waits only for the closest peers, so some responses are not needed.",
        ],
        keys: &[(";", "diagram or timeline")],
    }
}

fn query_table(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the queries",
        answer: Answer::new("Running queries come first.", "The counts are those of each query's lookup."),
        glyphs: Legend::default().with("✓", theme.good, "succeeded").with("✗", theme.bad, "failed").with(
            "‖",
            theme.active,
            "paused",
        ),
        notes: &["Kademlia starts automatic queries by itself, to refresh the routing table and to resend records."],
        keys: &[(";", "back to the diagram")],
    }
}

fn peer_glyphs(scene: &Scene) -> Legend {
    let theme = scene.theme;
    Legend::default().with("●", theme.good, "connected").with("○", theme.quiet, "known, not connected").with(
        "×",
        theme.bad,
        "unreachable",
    )
}

fn bucket_map(scene: &Scene) -> Explanation {
    Explanation {
        title: "Reading the tree of your buckets",
        answer: Answer::new(
            "The trunk spells your hash, and each branch off it is one bucket.",
            "At each fork, the nodes whose next bit matches yours go right, so right is closer to you.",
        ),
        glyphs: Legend::default()
            .with("○", Style::new(), "in your table")
            .with("●", scene.theme.good, "connected")
            .with("•", scene.theme.quiet, "other node")
            .merged(map::fault_legend(scene)),
        notes: &[PILES_NOTE, "Outside a demo network, the tree has only the peers that your node knows."],
        keys: &[],
    }
}

fn peers(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the peers",
        answer: Answer::new(
            "These are the peers that your node has heard of.",
            "Only those with a bucket number are in its routing table, from which every lookup starts.",
        ),
        glyphs: peer_glyphs(scene)
            .with("·", theme.quiet, "only mentioned")
            .with("∅", theme.active, "missed a ping")
            .with("≠", theme.active, "serves another DHT"),
        notes: &[
            "Idle connections close, so most peers are not connected.",
            "A peer's bucket is the number of leading bits that its hash shares with yours.",
        ],
        keys: &[("=", "copy the ID; again for the address"), ("F2", "zoom")],
    }
}

fn routing_table(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the routing table",
        answer: Answer::new(
            "Each row is a bucket with k slots.",
            "The peers in bucket #3 share exactly 3 leading bits with your hash, so each bucket covers half as much of the keyspace as the one above.",
        ),
        glyphs: peer_glyphs(scene).with("·", theme.quiet, "free slot").with("+", theme.active, "pending peer").with(
            "◆",
            theme.mark,
            "key of the lookup",
        ),
        notes: &[
            "A full bucket keeps old peers that still respond. A newcomer is pending while the least recently connected peer is dialed.",
        ],
        keys: &[("Enter", "list a bucket's peers"), ("F3", "zoom to the map")],
    }
}

fn key_map(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the tree of a key",
        answer: Answer::new(
            "The trunk spells the key's hash, and right is closer to the key.",
            "At each fork, the nodes whose next bit matches the key's go right. That sorts them by XOR distance.",
        ),
        glyphs: Legend::default()
            .with("■", theme.mark, "has a copy")
            .with("□", theme.mark, "close, without a copy")
            .with("●", theme.good, "responded")
            .with("○", Style::new(), "in your table")
            .merged(map::fault_legend(scene)),
        notes: &[
            PILES_NOTE,
            "Only a demo network knows all nodes. Elsewhere, the tree has the known peers, and `crawl` finds more.",
        ],
        keys: &[],
    }
}

fn countdown(scene: &Scene) -> Explanation {
    Explanation {
        title: "Reading the copies",
        answer: Answer::new("Each row is a node that has the value, or ought to.", "Rank 1 is the closest to the key."),
        glyphs: Legend::default().with("━", scene.theme.active, "time until the copy expires"),
        notes: &[],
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
        glyphs: Legend::default(),
        notes: &[],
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
        glyphs: Legend::default(),
        notes: &[
            "Type `crawl` to start one, and `census` for its statistics. Agents and protocols are as each peer reports them.",
        ],
        keys: &[],
    }
}

fn records(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the records",
        answer: Answer::new(
            "This is your node's own store.",
            "It holds what you published, and what peers sent because your node is among the closest to the key.",
        ),
        glyphs: Legend::default()
            .with("■", theme.mark, "has the same copy")
            .with("≠", theme.bad, "has a different value")
            .with("□", theme.quiet, "has no copy")
            .with("━", theme.good, "time until expiry"),
        notes: &["Copies on other peers are known only as of the last query about the key."],
        keys: &[],
    }
}

fn requests(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the requests",
        answer: Answer::new(
            "The graph has incoming requests above its line, and outgoing ones below.",
            "Failures are drawn over the outgoing ones.",
        ),
        glyphs: Legend::default()
            .with("←", theme.accent, "received")
            .with("→", theme.good, "sent")
            .with("×", theme.bad, "failed"),
        notes: &[
            "Response times leave out connecting. A request is attempted when its dial starts, and sent only once there is a connection. ADD_PROVIDER has no response. Direct requests, such as ask and crawl, do not count as sent.",
        ],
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
        glyphs: Legend::default(),
        notes: &["The entries in bucket #3 share exactly 3 leading bits with the table's owner."],
        keys: &[],
    }
}

fn copies(scene: &Scene) -> Explanation {
    let theme = scene.theme;
    Explanation {
        title: "Reading the copies",
        answer: Answer::new("Each of the peers closest to the key was asked for the record.", "Rank 1 is the closest."),
        glyphs: Legend::default()
            .with("■", theme.mark, "has it")
            .with("≠", theme.bad, "has a different value")
            .with("·", theme.quiet, "has no copy")
            .with("×", theme.bad, "failed"),
        notes: &[],
        keys: &[],
    }
}
