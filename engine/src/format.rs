//! Formats counts, durations, values and untrusted text for display.

pub mod confusable;
mod routing_table;
mod text;
mod units;

pub use routing_table::describe_routing_change;
pub use text::{
    describe_io_error, escape_unsafe_chars, format_peer_count, list_names, pluralize, preview_value,
    preview_value_with_limit, sanitize_input, value_as_text,
};
pub(crate) use text::{format_entry_count, list_short_ids, lowercase_first, to_clause};
pub use units::{count_to_f64, format_long_duration, format_session_time, format_short_duration};
