//! The names that peers claim, and whether a name identifies its peer.

use unicode_normalization::char::is_combining_mark;

use super::{DemoNetwork, State};
use crate::{
    dht::PeerId,
    format::{confusable::appearance, escape},
};

/// Words that the screen shows in the same places as names.
const RESERVED_WORDS: [&str; 9] = ["you", "nobody", "none", "everyone", "it", "key", "peer", "provider", "probe"];
/// If more peers than this share a name, it is ambiguous even if they are gone. This bounds the cost of a frame.
const MAX_NAMESAKES: usize = 256;

/// How a claimed name can be shown without being taken for something else.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NameUse {
    /// The name can replace the ID.
    Alone,
    /// The name is not a single word, or resembles another name, an ID, a count or a reserved word.
    BesideId,
}

impl State {
    /// Returns the name that a peer has given itself with `--name`. Any peer can claim any name.
    pub fn claimed_name<'a>(&'a self, demo: &'a DemoNetwork, peer: &PeerId) -> Option<&'a str> {
        if let Some(own) = demo.own.get(peer) {
            return Some(&own.name);
        }
        if *peer == self.session.peer {
            return self.name.as_deref();
        }
        if let Some(identified) = self.peers.get(peer).filter(|known| known.agent.is_some()) {
            return identified.name.as_deref();
        }
        demo.guests.get(peer).and_then(|guest| guest.name.as_deref()).or_else(|| {
            let crawl = self.crawls.latest.as_deref()?;
            crawl.peers[crawl.index_of(peer)?].name.as_deref()
        })
    }

    /// Decides how the `name` that a peer claims can be shown.
    pub fn name_use(&self, demo: &DemoNetwork, peer: &PeerId, name: &str) -> NameUse {
        let appearance = appearance(name);
        let is_id = self.peers.has_id_like(name) || demo.guests.by_short_id.get(&appearance).next().is_some();
        let is_count = name.starts_with(char::is_numeric);
        let is_ambiguous = is_id || is_count || is_reserved(&appearance) || self.has_namesake(demo, peer, &appearance);
        if is_one_word(name) && !is_ambiguous { NameUse::Alone } else { NameUse::BesideId }
    }

    /// Returns whether another node has a similar name, and does not yield it. A peer that is gone yields to one that
    /// is present, or that was seen later.
    fn has_namesake(&self, demo: &DemoNetwork, peer: &PeerId, name_appearance: &str) -> bool {
        let last_seen = |id: &PeerId| self.peers.get(id).and_then(|known| known.last_seen);
        let is_gone = |id: &PeerId| {
            self.peers.get(id).is_some_and(|known| known.is_gone() || known.is_hidden())
                || demo.guests.get(id).is_some_and(|guest| guest.is_unreachable)
        };
        let yields = |other: &PeerId| is_gone(other) && (!is_gone(peer) || last_seen(other) < last_seen(peer));

        let crawled = self.crawls.latest.as_deref().map(|crawl| &crawl.by_name);
        let indexes = [&self.peers.by_name, &demo.guests.by_name].into_iter().chain(crawled);
        let is_own_name = self.name.as_deref().is_some_and(|name| appearance(name) == name_appearance);
        let namesakes =
            indexes.flat_map(|index| index.get(name_appearance)).chain(is_own_name.then_some(&self.session.peer));
        let mut others = namesakes.filter(|other| *other != peer);
        !others.by_ref().take(MAX_NAMESAKES).all(yields) || others.next().is_some()
    }
}

fn is_one_word(name: &str) -> bool {
    let is_part_of_word = |c: char| c.is_alphanumeric() || is_combining_mark(c) || matches!(c, '-' | '_');
    let starts_with_letter = name.starts_with(|c: char| c.is_alphabetic() && !is_combining_mark(c));
    // Some letters are drawn as blanks.
    starts_with_letter && name.chars().all(is_part_of_word) && escape(name) == name
}

/// Returns whether an [`appearance`] is that of a reserved word, or of a demo node's name such as `n10`.
fn is_reserved(name_appearance: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.chars().all(|c| matches!(c, 'o' | 'l' | '2'..='9'));
    name_appearance.strip_prefix('n').is_some_and(is_number)
        || RESERVED_WORDS.into_iter().any(|word| appearance(word) == name_appearance)
}
