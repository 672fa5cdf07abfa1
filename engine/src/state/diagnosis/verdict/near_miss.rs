//! Names what the user may have meant when a `get` or `providers` finds nothing.

use crate::{
    command::NO_LISTING,
    dht::Kind,
    event::RecordKind,
    state::{Query, State},
};

/// Points to a record of this node that has the other kind, or whose key differs only in case.
pub(super) fn suggest(query: &Query, state: &State) -> Option<String> {
    let wants_providers = match query.kind {
        Kind::Get => false,
        Kind::Providers => true,
        _ => return None,
    };
    // An external program's queries cannot be repeated from here.
    if state.session.program.is_some() {
        return None;
    }

    let records = state.records.iter().map(|(_, record)| &record.identity);
    let mut similar = records.filter(|record| record.key.bytes().eq_ignore_ascii_case(query.key.bytes()));
    let Some(record) = similar.find(|record| record.key != query.key || record.provider().is_some() != wants_providers)
    else {
        let is_pattern = std::str::from_utf8(query.key.bytes()).is_ok_and(|key| key.contains('*'));
        return is_pattern.then(|| format!("A key is not a pattern: {NO_LISTING}"));
    };

    let (noun, command) = if record.provider().is_some() { ("provider", "providers") } else { ("value", "get") };
    let key = state.key_argument(RecordKind::Value, &record.key);
    Some(if record.key == query.key {
        format!("This node knows a {noun} for this key; try `{command} {key}`")
    } else {
        format!("Keys are case-sensitive; try `{command} {key}`")
    })
}
