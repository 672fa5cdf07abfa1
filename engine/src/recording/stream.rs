//! Reads a recording once, line by line: from a file, packed or not, or from a pipe to which a program still writes.

use std::io::{BufReader, Read};

use kadscope_tap::name::forget_places;

use super::{
    Unreadable,
    reader::{self, ReadItem, Reader},
    source,
};
use crate::dht::{Event, Timestamp};

/// What a line has.
pub struct Entry {
    /// The number of the line, from 1.
    pub line: u64,
    /// The event, or what is wrong with the line.
    pub event: Result<(Event, Timestamp), String>,
}

/// Reads all lines with events, and those that cannot be decoded.
///
/// # Errors
/// Returns why nothing can be read.
pub fn stream(from: impl Read + Send + 'static) -> Result<impl Iterator<Item = Entry>, Unreadable> {
    forget_places(); // of the file before
    let next = reader::ahead(Reader::of(source::clean(BufReader::new(from))?))?;
    Ok(next.map(|next| match next.what {
        ReadItem::Event(event, at) => Entry { line: next.place.line(), event: Ok((event, at)) },
        ReadItem::Flawed(line, text) => Entry { line, event: Err(text) },
        ReadItem::Unknown(line, name) => Entry { line, event: Err(format!("line {line}: unknown event {name:?}")) },
    }))
}

#[cfg(test)]
mod tests {
    use std::io::{Write as _, pipe};

    use super::*;

    #[test]
    fn event_arrives_although_a_line_without_one_follows() {
        let (from, mut to) = pipe().expect("a pipe");
        let event = r#"{"t":1,"event":"notice","text":"a"}"#;
        to.write_all(format!("{event}\n\n").as_bytes()).expect("has room");
        let mut entries = stream(from).expect("is a recording");
        assert!(entries.next().is_some_and(|entry| entry.event.is_ok()), "while the pipe stays open");
        drop(to);
        assert!(entries.next().is_none());
    }
}
