//! Facts about a record that its row, its detail area and its page all show.

use crate::ui::lists::value_prefix;
use kadscope_engine::{
    dht::{SignedValue, hex},
    format::value_as_text,
    state::records::RecordEntry,
};

/// Returns the start of a value as text, or in hex.
pub(crate) fn format_value(record: &RecordEntry) -> String {
    let Some(value) = record.value.as_deref() else { return "…".to_owned() };
    let signed = SignedValue::decode(&record.identity.key, value).map(|signed| signed.to_string());
    let prefix = value_prefix(value);
    signed.or_else(|| value_as_text(prefix)).unwrap_or_else(|| hex(prefix))
}
