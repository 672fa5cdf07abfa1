//! Reads a recording once from start to end.
//!
//! The input may be a plain file, a compressed file, or a pipe that another program is still writing to.

use std::io::{BufReader, Read};

use kadscope_tap::name::clear_positions;

use super::{
    OpenError,
    reader::{self, PositionedItem, ReadItem, Reader},
    source,
};
use crate::dht::{Event, Timestamp};

/// The event or the problem found in one line.
pub struct StreamEntry {
    /// The one-based line number.
    pub line_number: u64,
    /// The event, or a message that describes what is wrong with the line.
    pub event: Result<(Event, Timestamp), String>,
}

/// Returns an iterator over all lines that contain an event or cannot be decoded.
///
/// # Errors
/// Returns an error if the input is empty, unreadable, or compressed in an unsupported format.
pub fn stream(input: impl Read + Send + 'static) -> Result<impl Iterator<Item = StreamEntry>, OpenError> {
    // The peer positions from a previously read file must not apply to this one.
    clear_positions();

    let text = source::decode_stream(BufReader::new(input))?;
    Ok(reader::read_ahead(Reader::new(text))?.map(to_entry))
}

fn to_entry(PositionedItem { item, position }: PositionedItem) -> StreamEntry {
    match item {
        ReadItem::Event(event, at) => StreamEntry { line_number: position.line_number(), event: Ok((event, at)) },
        ReadItem::Problem { line_number, message } => StreamEntry { line_number, event: Err(message) },
        ReadItem::UnknownEvent { line_number, name } => {
            StreamEntry { line_number, event: Err(format!("line {line_number}: unknown event {name:?}")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Write as _, pipe};

    use super::*;

    #[test]
    fn blank_line_does_not_delay_preceding_event() {
        let (reader, mut writer) = pipe().expect("a pipe");
        let event = r#"{"t":1,"event":"notice","text":"a"}"#;
        writer.write_all(format!("{event}\n\n").as_bytes()).expect("the pipe has room");

        let mut entries = stream(reader).expect("the input is a recording");
        let entry = entries.next().expect("an entry arrives while the pipe is still open");
        entry.event.expect("the entry is an event");

        drop(writer);
        assert!(entries.next().is_none());
    }
}
