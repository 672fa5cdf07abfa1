//! Named numbers that describe the demo network, for use in the quizzes and captions of scripts.

kadscope_tap::enum_with_words! {
    /// A number that a script can ask the viewer for, or display.
    pub enum ScriptVariable(word) {
        /// The number of running demo nodes.
        Nodes = "nodes",
        /// The bucket size and replication factor.
        K = "k",
        /// The number of running nodes that hold the key of the script's last query.
        Holders = "holders",
        /// The number of peers in the routing table of the selected node.
        Peers = "peers",
        /// The number of running nodes whose position differs from that of the selected node in the first bit.
        Far = "far",
        /// The number of peers in the selected node's bucket for those nodes (CPL 0).
        FarPeers = "far-peers",
        /// The number of peers that the last query sent a request to.
        Asked = "asked",
        /// The number of hops that the last query took.
        Hops = "hops",
    }
}

impl ScriptVariable {
    /// Looks up a number by its name, ignoring case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|variable| variable.word().eq_ignore_ascii_case(name))
    }

    /// Returns whether a quiz about this number refers to the next query, and is answered when that query has ended.
    pub fn is_prediction(self) -> bool {
        self == Self::Hops
    }
}
