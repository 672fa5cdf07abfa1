//! The glossary, which explains the terms that appear on the screen. Its text is in `glossary.txt`.

use std::sync::LazyLock;

/// Separates a term from its definition in `glossary.txt`.
const DEFINITION_SEPARATOR: &str = " = ";

/// A term and its definition. The term may be a comma-separated list of synonyms.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GlossaryEntry {
    pub term: &'static str,
    /// A command name in braces, such as `{log}`, refers to the page that the command opens.
    pub definition: &'static str,
}

/// The terms that belong to one pane, page or diagram.
pub struct Section {
    topic: &'static str,
    pub title: String,
    pub entries: Vec<GlossaryEntry>,
}

impl Section {
    /// Parses a section, starting after the opening bracket of its `[topic]` heading.
    fn parse(text: &'static str) -> Self {
        let (topic, body) = text.split_once(']').expect("every heading has a closing bracket");
        let entries = body
            .trim()
            .lines()
            .map(|line| line.split_once(DEFINITION_SEPARATOR).expect("every line has a definition"))
            .map(|(term, definition)| GlossaryEntry { term, definition })
            .collect();
        Self { topic, title: format!("Glossary: {topic}"), entries }
    }
}

/// All sections, in the order in which `help` lists them.
pub static GLOSSARY: LazyLock<Vec<Section>> =
    LazyLock::new(|| include_str!("glossary.txt").split("\n[").skip(1).map(Section::parse).collect());

/// Returns the section with the heading `[topic]`.
///
/// # Panics
/// Panics if there is no such section.
pub fn section(topic: &str) -> &'static Section {
    GLOSSARY.iter().find(|section| section.topic == topic).expect("the topic exists in glossary.txt")
}

/// Searches the glossary, ignoring case, and returns the best matches with their sections.
///
/// Exact matches of a term are preferred, then terms that contain the query, and then definitions that mention it.
pub fn search(query: &str) -> Vec<(&'static Section, &'static GlossaryEntry)> {
    let query = query.to_lowercase();

    let mut matches = filter_entries(|entry| entry.term.to_lowercase().split(',').any(|name| name.trim() == query));
    if matches.is_empty() {
        matches = filter_entries(|entry| entry.term.to_lowercase().contains(&query));
    }
    if matches.is_empty() {
        matches = filter_entries(|entry| contains_word(entry.definition, &query));
    }
    matches
}

fn filter_entries(predicate: impl Fn(&GlossaryEntry) -> bool) -> Vec<(&'static Section, &'static GlossaryEntry)> {
    GLOSSARY
        .iter()
        .flat_map(|section| section.entries.iter().map(move |entry| (section, entry)))
        .filter(|(_, entry)| predicate(entry))
        .collect()
}

/// Returns the entries for exactly this term, ignoring case.
pub fn exact_matches(term: &str) -> impl Iterator<Item = &'static GlossaryEntry> {
    GLOSSARY
        .iter()
        .flat_map(|section| &section.entries)
        .filter(move |entry| entry.term.split(',').any(|name| name.trim().eq_ignore_ascii_case(term)))
}

/// Returns `true` if the glossary defines exactly this term, ignoring case.
pub fn has_term(term: &str) -> bool {
    exact_matches(term).next().is_some()
}

/// Returns `true` if `text` contains the whole words of `phrase` in a row, ignoring case and punctuation.
pub fn contains_word(text: &str, phrase: &str) -> bool {
    let normalize = |text: &str| format!(" {text} ").to_lowercase().replace(|c: char| !c.is_alphanumeric(), " ");
    phrase.contains(char::is_alphanumeric) && normalize(text).contains(&normalize(phrase))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_found_exactly_or_by_part() {
        let terms = |word| search(word).iter().map(|(_, entry)| entry.term).collect::<Vec<_>>();
        // Both the Peers pane and the routing table have a column with this title.
        assert_eq!(terms("Bucket"), ["bucket", "bucket, k-bucket"]);
        assert_eq!(terms("least recently"), ["least recently connected first"]);
        assert!(terms("frob").is_empty());
    }
}
