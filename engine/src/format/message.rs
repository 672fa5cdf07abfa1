//! Messages that know their parts, so that no code has to search their text. A value can contain any punctuation.
//!
//! They also record where they mention peers, so that a demo node can be shown by its name or by its ID.

use std::{
    fmt,
    ops::{Add, AddAssign, Deref, Range},
};

use kadscope_tap::{Key, PeerId, Timestamp, short_id};

use super::{counts::format_omitted, format_session_time};

/// A text for the user. As a string, it calls each peer by the end of its ID.
///
/// Messages are put together with `+` from strings, peer IDs and other messages.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Message {
    text: String,
    /// The byte range of each peer's ID in the text, in order.
    mentions: Vec<(Range<usize>, PeerId)>,
    /// The byte range of each part that has been marked.
    parts: Vec<(Range<usize>, Part)>,
}

/// A part of a message that can be shown on its own. If several have the same role, the first counts.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Part {
    /// The name of a key, which the screen shows as it was typed.
    Key(Key),
    /// A phrase such as `at 11:35`, which the screen shows by the clock.
    Time(Timestamp),
    /// The end of the clause that scripts match.
    Opening,
    /// Why a command failed.
    Cause,
    /// A sentence that must stay visible if the message is shortened.
    Warning,
    /// A sentence that only confirms the rest.
    Confirmation,
    /// A text that is or may contain the value of a record. A message can have several, and all of them count.
    Value,
}

impl Message {
    /// Lists up to `limit` peers, and counts the remaining ones plus `already_omitted`.
    pub fn list(peers: &[PeerId], limit: usize, already_omitted: usize) -> Self {
        Self::join(peers.iter().copied().map(Self::from), limit, already_omitted)
    }

    /// Joins up to `limit` items with commas, and counts the remaining ones plus `already_omitted`.
    pub fn join(mut items: impl Iterator<Item = Self>, limit: usize, already_omitted: usize) -> Self {
        let mut list = Self::default();
        for (index, item) in items.by_ref().take(limit).enumerate() {
            if index > 0 {
                list += ", ";
            }
            list += item;
        }
        match items.count() + already_omitted {
            0 => list,
            omitted => list + " " + format_omitted(omitted),
        }
    }

    /// Restores a message from its text and its [`mentions`](Self::mentions). Those that do not match are ignored.
    pub fn from_parts(text: String, mentions: impl IntoIterator<Item = (usize, PeerId)>) -> Self {
        let mut message = Self::from(text);
        let mut end = 0;
        for (start, peer) in mentions {
            let id = short_id(&peer);
            if start >= end && message.text.get(start..).is_some_and(|rest| rest.starts_with(&id)) {
                end = start + id.len();
                message.mentions.push((start..end, peer));
            }
        }
        message
    }

    /// Returns each peer that is mentioned, with the byte offset of its ID in the text.
    pub fn mentions(&self) -> impl Iterator<Item = (usize, PeerId)> {
        self.mentions.iter().map(|(range, peer)| (range.start, *peer))
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub fn push_str(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Ends the opening clause here. Whatever is later put in front of the message becomes part of the clause.
    #[must_use]
    pub fn into_opening(self) -> Self {
        self.marked(Part::Opening)
    }

    /// Marks the whole message as the cause of a result.
    #[must_use]
    pub fn into_cause(self) -> Self {
        self.marked(Part::Cause)
    }

    /// Marks the whole message as a warning. See [`Self::with_warning_first`].
    #[must_use]
    pub fn into_warning(self) -> Self {
        self.marked(Part::Warning)
    }

    /// Marks the whole message as a sentence that only confirms what precedes it.
    #[must_use]
    pub fn into_confirmation(self) -> Self {
        self.marked(Part::Confirmation)
    }

    #[must_use]
    pub fn without_confirmation(self) -> Self {
        let Some(range) = self.range_of(&Part::Confirmation) else { return self };
        let before = self.text[..range.start].trim_end_matches(". ");
        self.slice(0..before.len()) + self.slice(range.end..self.len())
    }

    /// Marks the whole message as a text that a service's log must not have.
    #[must_use]
    pub fn into_value(self) -> Self {
        self.marked(Part::Value)
    }

    /// Returns the text with an ellipsis in place of each value.
    pub fn without_values(&self) -> String {
        let mut text = String::new();
        let mut end = 0;
        for (range, _) in self.parts.iter().filter(|(_, part)| *part == Part::Value) {
            if range.start >= end {
                text.push_str(&self.text[end..range.start]);
                text.push('…');
            }
            end = end.max(range.end);
        }
        text + &self.text[end..]
    }

    /// Marks the whole message as the name of a key.
    #[must_use]
    pub fn into_name_of(self, key: &Key) -> Self {
        self.marked(Part::Key(key.clone()))
    }

    pub fn key(&self) -> Option<&Key> {
        self.parts.iter().find_map(|(_, part)| if let Part::Key(key) = part { Some(key) } else { None })
    }

    #[must_use]
    pub fn with_key_name(&self, name: impl FnOnce(&Key) -> String) -> Self {
        match self.parts.iter().find(|(_, part)| matches!(part, Part::Key(_))) {
            Some((range, Part::Key(key))) => self.slice(0..range.start) + name(key) + self.slice(range.end..self.len()),
            _ => self.clone(),
        }
    }

    /// Returns the phrase for a moment in the session, such as `at 11:35`.
    pub fn at_time(at: Timestamp) -> Self {
        Self::from(format!("at {}", format_session_time(at))).marked(Part::Time(at))
    }

    /// Replaces the phrase from [`Self::at_time`], if there is one.
    #[must_use]
    pub fn with_time(self, phrase: impl FnOnce(Timestamp) -> String) -> Self {
        match self.parts.iter().find(|(_, part)| matches!(part, Part::Time(_))) {
            Some((range, Part::Time(at))) => {
                self.slice(0..range.start) + phrase(*at) + self.slice(range.end..self.len())
            }
            _ => self,
        }
    }

    fn marked(mut self, part: Part) -> Self {
        self.parts.push((0..self.text.len(), part));
        self
    }

    fn range_of(&self, part: &Part) -> Option<Range<usize>> {
        self.parts.iter().find(|(_, other)| other == part).map(|(range, _)| range.clone())
    }

    pub fn cause(&self) -> Option<Self> {
        self.range_of(&Part::Cause).map(|range| self.slice(range))
    }

    /// Moves the sentence that is a warning to the front, for a place where the end of the message will be cut off.
    #[must_use]
    pub fn with_warning_first(&self) -> Self {
        let Some(warning) = self.range_of(&Part::Warning).filter(|range| range.start > 0) else { return self.clone() };
        let before = self.text[..warning.start].trim_end_matches(['.', ' ']);
        self.slice(warning.clone()) + ". " + self.slice(0..before.len()) + self.slice(warning.end..self.text.len())
    }

    /// Cuts the message after `max_chars` characters, and then ends it with an ellipsis.
    #[must_use]
    pub fn truncated(self, max_chars: usize) -> Self {
        match self.text.char_indices().nth(max_chars) {
            Some((end, _)) => self.slice(0..end) + "…",
            None => self,
        }
    }

    /// Returns the text with a name in place of each peer ID for which `name` has one.
    pub fn with_names(&self, name: impl Fn(&PeerId) -> Option<String>) -> String {
        let mut text = String::with_capacity(self.text.len());
        let mut end = 0;
        for (range, peer) in &self.mentions {
            if let Some(name) = name(peer) {
                text.push_str(&self.text[end..range.start]);
                text.push_str(&name);
                end = range.end;
            }
        }
        text + &self.text[end..]
    }

    /// Like [`Self::with_names`], but keeps the opening clause, which scripts match. The names of the peers in that
    /// clause are added at the end.
    pub fn with_names_after_opening(&self, name: impl Fn(&PeerId) -> Option<String>) -> String {
        let opening = self.opening_clause();
        let rest = self.slice(opening.len()..self.text.len());

        let mut text = opening.text + &rest.with_names(&name);
        for (range, peer) in opening.mentions {
            if let Some(name) = name(&peer) {
                text = format!("{text} ({} is {name})", &self.text[range]);
            }
        }
        text
    }

    /// Returns the clause that scripts match.
    #[must_use]
    pub fn opening_clause(&self) -> Self {
        let end = self.range_of(&Part::Opening).map_or_else(|| self.guess_opening_end(), |range| range.end);
        self.slice(0..end)
    }

    /// Finds the first punctuation mark in a text without marks, as from a recording or another node. A peer in
    /// parentheses, as in "this peer (ID)", belongs to the clause.
    fn guess_opening_end(&self) -> usize {
        let end = self.text.find(['.', ',', ';', '(']).unwrap_or(self.text.len());
        let is_parenthesized = |range: &&Range<usize>| self.text.get(end..range.start) == Some("(");
        self.mentions.iter().map(|(range, _)| range).find(is_parenthesized).map_or(end, |range| range.end)
    }

    /// Returns a part of the message, without the mentions that reach beyond it.
    fn slice(&self, bounds: Range<usize>) -> Self {
        let shift = |range: &Range<usize>| {
            let is_inside = bounds.start <= range.start && range.end <= bounds.end;
            is_inside.then(|| range.start - bounds.start..range.end - bounds.start)
        };
        // What is left of a value is still a value.
        let cut = |range: &Range<usize>, part: &Part| match part {
            Part::Value if range.start < bounds.end && bounds.start < range.end => {
                shift(&(range.start.max(bounds.start)..range.end.min(bounds.end)))
            }
            _ => shift(range),
        };
        Self {
            text: self.text[bounds.clone()].to_owned(),
            mentions: self.mentions.iter().filter_map(|(range, peer)| Some((shift(range)?, *peer))).collect(),
            parts: self.parts.iter().filter_map(|(range, part)| Some((cut(range, part)?, part.clone()))).collect(),
        }
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<PeerId> for Message {
    fn from(peer: PeerId) -> Self {
        let text = short_id(&peer);
        Self { mentions: vec![(0..text.len(), peer)], text, parts: Vec::new() }
    }
}

impl From<Message> for String {
    fn from(message: Message) -> Self {
        message.text
    }
}

impl<T: Into<Self>> AddAssign<T> for Message {
    fn add_assign(&mut self, other: T) {
        let Self { text, mentions, parts } = other.into();
        let offset = self.text.len();
        let shift = |range: Range<usize>| range.start + offset..range.end + offset;
        self.text.push_str(&text);
        self.mentions.extend(mentions.into_iter().map(|(range, peer)| (shift(range), peer)));
        self.parts.extend(parts.into_iter().map(|(range, part)| (shift(range), part)));
    }
}

impl<T: Into<Self>> Add<T> for Message {
    type Output = Self;

    fn add(mut self, other: T) -> Self {
        self += other;
        self
    }
}

impl Deref for Message {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl PartialEq<&str> for Message {
    fn eq(&self, other: &&str) -> bool {
        self.text == *other
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl fmt::Write for Message {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.push_str(text);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name_only(named: PeerId) -> impl Fn(&PeerId) -> Option<String> {
        move |peer| (*peer == named).then(|| "n3".to_owned())
    }

    #[test]
    fn value_that_looks_like_an_id_is_not_renamed() {
        let [peer, other] = [PeerId::random(), PeerId::random()];
        let message = Message::from(format!("{} (found at ", short_id(&peer))) + Message::list(&[peer, other], 2, 1);
        let expected = format!("{} (found at n3, {} and 1 more", short_id(&peer), short_id(&other));
        assert_eq!(message.with_names(name_only(peer)), expected);
    }

    #[test]
    fn opening_clause_keeps_its_id() {
        let peer = PeerId::random();
        let message = Message::from(peer) + ": connected; 1 provider: " + peer;
        let id = short_id(&peer);
        let expected = format!("{id}: connected; 1 provider: n3 ({id} is n3)");
        assert_eq!(message.with_names_after_opening(name_only(peer)), expected);
    }

    #[test]
    fn marked_parts_may_contain_punctuation() {
        let result = Message::from("Dr. Who").into_opening() + ", but " + Message::from("1.5 s passed").into_cause();
        let message = Message::from("get film.mp4: ") + result + ". Try again";
        assert_eq!(message.opening_clause(), "get film.mp4: Dr. Who");
        assert_eq!(message.cause().as_deref(), Some("1.5 s passed"));
    }

    #[test]
    fn warning_moves_to_the_front_with_its_peers() {
        let peer = PeerId::random();
        let warning = (Message::from(peer) + " lies").into_warning();
        let message = Message::from("get a: not found. ") + warning + ". Try again";
        assert_eq!(message.with_warning_first().with_names(name_only(peer)), "n3 lies. get a: not found. Try again");
    }

    #[test]
    fn mentions_that_do_not_match_the_text_are_ignored() {
        let peer = PeerId::random();
        let text = format!("é {}", short_id(&peer));
        let message = Message::from_parts(text, [(1, peer), (0, peer), (3, peer), (3, peer), (usize::MAX, peer)]);
        assert_eq!(message.with_names(name_only(peer)), "é n3");
        assert_eq!(message.truncated(4).mentions().count(), 0);
    }

    #[test]
    fn peer_in_parentheses_belongs_to_the_opening_clause() {
        let peer = PeerId::random();
        let id = short_id(&peer);
        let message = Message::from("this peer (") + peer + "). Stored on " + peer;

        let text = message.with_names_after_opening(|_| Some("n0".to_owned()));

        assert_eq!(text, format!("this peer ({id}). Stored on n0 ({id} is n0)"));
    }
}
