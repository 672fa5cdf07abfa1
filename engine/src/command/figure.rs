//! Numbers of the demo network, for the questions and captions of scripts.

kadscope_tap::enum_with_words! {
    /// A number that a script can ask for, or show.
    pub enum Figure(word) {
        /// Running demo nodes.
        Nodes = "nodes",
        K = "k",
        /// Running nodes that hold the key of the script's last query.
        Holders = "holders",
        /// Peers in the routing table of the selected node.
        Peers = "peers",
        /// Running nodes whose position does not share the first bit with that of the selected node.
        Far = "far",
        /// Peers in its bucket for those.
        FarPeers = "far-peers",
        /// Peers asked by the last query.
        Asked = "asked",
    }
}

impl Figure {
    pub fn of_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|figure| figure.word().eq_ignore_ascii_case(word))
    }
}
