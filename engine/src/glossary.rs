//! The glossary: what the words on the screen mean. Its text is in `glossary.txt`.

use std::sync::LazyLock;

/// What stands between a term and its meaning.
const SEPARATOR: &str = " = ";

/// A word and its meaning, in a line or two.
pub type Meaning = (&'static str, &'static str);

/// The words of one pane, page or picture.
pub struct Section {
    topic: &'static str,
    pub title: String,
    pub meanings: Vec<Meaning>,
}

/// All of it, as `help` lists it.
pub static GLOSSARY: LazyLock<Vec<Section>> = LazyLock::new(|| {
    let section = |text: &'static str| {
        let (topic, lines) = text.split_once(']').expect("a topic stands in brackets");
        let meanings = lines.trim().lines().map(|line| line.split_once(SEPARATOR).expect("each line has a meaning"));
        Section { topic, title: format!("Glossary: {topic}"), meanings: meanings.collect() }
    };
    include_str!("glossary.txt").split("\n[").skip(1).map(section).collect()
});

/// Returns the section with this topic in brackets.
///
/// # Panics
/// Panics if there is none.
pub fn section(topic: &str) -> &'static Section {
    GLOSSARY.iter().find(|section| section.topic == topic).expect("a topic of glossary.txt")
}

/// Returns the entries for a term, each with its section: those with exactly this term, or else those whose term contains
/// it, or else those whose meaning does.
pub fn entries(term: &str) -> Vec<(&'static Section, &'static Meaning)> {
    let term = term.to_lowercase();
    let all = || GLOSSARY.iter().flat_map(|section| section.meanings.iter().map(move |entry| (section, entry)));
    let matches: [&dyn Fn(&Meaning) -> bool; 3] = [
        &|(name, _)| name.to_lowercase().split(',').any(|name| name.trim() == term),
        &|(name, _)| name.to_lowercase().contains(&term),
        &|(_, meaning)| has_word(meaning, &term),
    ];
    let found = matches.iter().map(|matches| all().filter(|(_, entry)| matches(entry)).collect::<Vec<_>>());
    found.into_iter().find(|found| !found.is_empty()).unwrap_or_default()
}

/// Returns the entries for exactly this term, in either case.
pub fn exact(term: &str) -> impl Iterator<Item = &'static Meaning> {
    let is_one = move |(names, _): &&Meaning| names.split(',').any(|name| name.trim().eq_ignore_ascii_case(term));
    GLOSSARY.iter().flat_map(|section| &section.meanings).filter(is_one)
}

/// Returns whether this is exactly one of its terms, in either case.
pub fn has_term(term: &str) -> bool {
    exact(term).next().is_some()
}

/// Returns whether a text contains a word, in either case.
pub fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric()).any(|other| other.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_found_exactly_or_by_part() {
        let terms = |word| entries(word).iter().map(|(_, (term, _))| *term).collect::<Vec<_>>();
        assert_eq!(terms("Bucket"), ["bucket"]);
        assert_eq!(terms("least recently"), ["least recently connected first"]);
        assert!(terms("frob").is_empty());
    }
}
