//! Which lookup is shown beside the queries, and how.

use strum::VariantArray;

use super::{Ui, ranked::next_variant};
use kadscope_engine::state::{Query, State};

/// How the followed lookup is shown.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, VariantArray)]
pub enum LookupPicture {
    /// Its picture, and the list of its peers if there is room.
    #[default]
    Both,
    /// Only the list of its peers, the closest first.
    List,
    Picture,
    /// Not at all, to leave the room to the queries.
    Off,
}

impl LookupPicture {
    #[must_use]
    pub fn next(self) -> Self {
        next_variant(self)
    }
}

impl Ui {
    /// Returns the query whose lookup is shown: the selected one, else the newest typed one, else the newest that the
    /// observed program started. Those that Kademlia starts by itself would take the place every few minutes.
    pub fn followed<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let newest = |is_it: fn(&Query) -> bool| {
            let all = state.queries.iter().filter(|query| is_it(query));
            all.max_by_key(|query| query.id)
        };
        let selected = self.query().and_then(|id| state.queries.get(id));
        selected.or_else(|| newest(Query::is_commanded)).or_else(|| newest(|query| !query.kind.is_automatic()))
    }
}
