//! Formats counts, durations, values and untrusted text for display.

mod bits;
pub mod confusable;
mod counts;
mod message;
mod routing_table;
mod similar;
mod text;
mod time;

pub use bits::{format_bits, is_bit_set};
pub use counts::{count_to_f64, format_bytes, format_omitted, format_peer_count, inflect, list_names, pluralize};
pub use message::Message;
pub use routing_table::describe_routing_change;
pub use similar::find_similar;
pub use text::{
    describe_io_error, escape, escape_unsafe_chars, format_kind, format_value, lowercase_first, preview_value,
    preview_value_with_limit, sanitize_input, uppercase_first, value_as_text,
};
pub use time::{
    format_age, format_ago, format_countdown, format_exact_duration, format_interval, format_long_duration,
    format_session_time, format_short_duration,
};

pub(crate) use text::{format_beginning, to_clause};
