//! The sets of rules that a lookup can be checked against.

/// The rules that a lookup has to follow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RuleSet {
    /// Section 2.3 of the Kademlia paper. This allows everything that [`Self::Simple`] does. A lookup may also choose
    /// freely among the k closest peers, and query all of them after a round that found no closer peer.
    Paper,
    /// The lookup always queries the closest peers, and never has more than α pending requests.
    Simple,
    /// libp2p-kad's rules, which allow k requests at a time after a stall, and give up on a peer after ten seconds.
    #[default]
    Libp2p,
    /// libp2p-kad's rules with disjoint paths. It does not report which path a request belongs to.
    DisjointPaths,
    /// The rules of another implementation. They are not known, so nothing is checked.
    Unknown,
}

impl RuleSet {
    /// Returns the name under which `--rules` selects this set, or `None` if the rules are unknown.
    pub fn name(self) -> Option<&'static str> {
        match self {
            Self::Paper => Some("paper"),
            Self::Simple => Some("simple"),
            Self::Libp2p | Self::DisjointPaths => Some("libp2p"),
            Self::Unknown => None,
        }
    }

    /// Returns whether the rules describe the algorithm in general. The others describe one implementation, whose
    /// choices can be predicted exactly.
    pub fn is_generic(self) -> bool {
        matches!(self, Self::Paper | Self::Simple)
    }
}
