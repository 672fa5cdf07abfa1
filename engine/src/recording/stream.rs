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

/// The event or the problem found in one line.
pub struct StreamEntry {
    /// The one-based line number of an event. A problem names its line in its message.
    pub line_number: u64,
    pub item: ReadItem,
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
    StreamEntry { line_number: position.line_number(), item }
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
        assert!(matches!(entry.item, ReadItem::Event(_)), "the entry should be an event");

        drop(writer);
        assert!(entries.next().is_none());
    }
}
