//! Encodes events as JSON Lines. Each line is one object that starts with the time in seconds and the event name.

use std::io;

use serde::Serialize;
use serde_json::ser::Formatter;

use crate::{NodeEvent, Timestamp, is_unsafe_char};

/// The format version, which is written in the first line of a session. Adding fields or events does not change it.
pub const VERSION: u64 = 1;

const MICROS_PER_SECOND: u64 = 1_000_000;

/// An in-memory buffer of encoded lines.
#[derive(Default)]
pub struct LineBuffer {
    bytes: Vec<u8>,
}

impl LineBuffer {
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
    }

    /// Appends a line for a node event. A [`NodeEvent::Session`] line also gets the format version.
    pub fn push_node_event(&mut self, at: Timestamp, event: &NodeEvent) {
        let version_field = match event {
            NodeEvent::Session(_) => format!("\"version\":{VERSION},"),
            _ => String::new(),
        };
        self.push_variant(at, event, &version_field);
    }

    /// Appends a line for a variant of any externally tagged enum.
    pub fn push_event(&mut self, at: Timestamp, event: &impl Serialize) {
        self.push_variant(at, event, "");
    }

    /// Appends a line for the event called `name`. `fields` must serialize as a non-empty object.
    pub fn push_fields(&mut self, at: Timestamp, name: &str, fields: &impl Serialize) {
        self.start_line(at);
        self.write_json(&name);

        // Replacing the opening brace merges the fields into the line's own object.
        let opening_brace = self.bytes.len();
        self.write_json(fields);
        self.bytes[opening_brace] = b',';
        self.bytes.push(b'\n');
    }

    fn push_variant(&mut self, at: Timestamp, event: &impl Serialize, leading_fields: &str) {
        self.start_line(at);
        let start = self.bytes.len();
        self.write_json(event);

        if self.bytes[start] == b'{' {
            self.flatten_variant(start, leading_fields);
        } else {
            // A unit variant is serialized as just its name.
            self.bytes.push(b'}');
        }
        self.bytes.push(b'\n');
    }

    /// Rewrites the `{"name":{fields}}` at `start` to `"name",fields}`, and inserts `leading_fields` after the name.
    fn flatten_variant(&mut self, start: usize, leading_fields: &str) {
        self.bytes.remove(start);
        let name_len = self.bytes[start..].iter().position(|byte| *byte == b':').unwrap_or(0);
        let colon = start + name_len;
        self.bytes.splice(colon..colon + 2, format!(",{leading_fields}").into_bytes());
        self.bytes.pop();

        // If all fields were skipped, the comma after the name is left dangling.
        if self.bytes.ends_with(b",}") {
            self.bytes.truncate(self.bytes.len() - 2);
            self.bytes.push(b'}');
        }
    }

    /// Writes everything that comes before the event name.
    fn start_line(&mut self, at: Timestamp) {
        let seconds = at.0 / MICROS_PER_SECOND;
        let micros = at.0 % MICROS_PER_SECOND;
        let prefix = format!("{{\"t\":{seconds}.{micros:06},\"event\":");
        self.bytes.extend_from_slice(prefix.as_bytes());
    }

    fn write_json(&mut self, value: &impl Serialize) {
        let mut serializer = serde_json::Serializer::with_formatter(&mut self.bytes, TerminalSafeFormatter);
        // Writing to a `Vec` cannot fail.
        let _ = value.serialize(&mut serializer);
    }
}

/// A JSON formatter that escapes characters which would move, hide or reorder text on a terminal. It also writes
/// numbers without exponents.
struct TerminalSafeFormatter;

impl Formatter for TerminalSafeFormatter {
    fn write_f64<W: ?Sized + io::Write>(&mut self, writer: &mut W, value: f64) -> io::Result<()> {
        write!(writer, "{value}")
    }

    fn write_string_fragment<W: ?Sized + io::Write>(&mut self, writer: &mut W, fragment: &str) -> io::Result<()> {
        // Most strings are peer IDs, so printable ASCII gets a fast path.
        if fragment.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
            return writer.write_all(fragment.as_bytes());
        }
        write_escaped(writer, fragment)
    }
}

/// Writes JSON with escapes for the characters that would move, hide or reorder text on a terminal.
///
/// # Errors
/// Returns the error of the writer.
pub fn write_escaped<W: ?Sized + io::Write>(writer: &mut W, json: &str) -> io::Result<()> {
    let needs_escape = |c: char| !c.is_ascii_graphic() && is_unsafe_char(c);
    let mut rest = json;
    while let Some((index, unsafe_char)) = rest.char_indices().find(|(_, c)| needs_escape(*c)) {
        writer.write_all(&rest.as_bytes()[..index])?;
        for code_unit in unsafe_char.encode_utf16(&mut [0; 2]) {
            write!(writer, "\\u{code_unit:04x}")?;
        }
        rest = &rest[index + unsafe_char.len_utf8()..];
    }
    writer.write_all(rest.as_bytes())
}
