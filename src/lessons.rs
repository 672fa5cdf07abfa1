//! The lessons of `kadscope learn`: scripts with captions, questions and guesses.

/// Their names and texts, in the order in which they build on each other.
const LESSONS: [(&str, &str); 7] = [
    ("distance", include_str!("../assets/lessons/distance.txt")),
    ("lookup", include_str!("../assets/lessons/lookup.txt")),
    ("copies", include_str!("../assets/lessons/copies.txt")),
    ("providers", include_str!("../assets/lessons/providers.txt")),
    ("expiry", include_str!("../assets/lessons/expiry.txt")),
    ("churn", include_str!("../assets/lessons/churn.txt")),
    ("attack", include_str!("../assets/lessons/attack.txt")),
];

/// Returns the names of the lessons.
pub fn names() -> [&'static str; 7] {
    LESSONS.map(|(name, _)| name)
}

/// Returns the text of a lesson.
pub fn text(name: &str) -> Option<&'static str> {
    LESSONS.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, text)| *text)
}

/// Returns the names of the lessons, each with its duration and aim: the comment in the second line of its file.
pub fn aims() -> impl Iterator<Item = (&'static str, &'static str)> {
    let aim = |text: &'static str| text.lines().nth(1).unwrap_or_default().trim_start_matches(['#', ' ']);
    LESSONS.iter().map(move |(name, text)| (*name, aim(text)))
}

/// Returns the name of the lesson with this text.
pub fn name_of(text: &str) -> Option<&'static str> {
    LESSONS.iter().find(|(_, other)| *other == text).map(|(name, _)| *name)
}

/// Returns the name of the lesson after the one with this text.
pub fn after(text: &str) -> Option<&'static str> {
    let at = LESSONS.iter().position(|(_, other)| *other == text)?;
    LESSONS.get(at + 1).map(|(name, _)| *name)
}

/// Lists the lessons.
pub fn list() -> String {
    let lines = aims().map(|(name, aim)| format!("{name:11}{aim}\n"));
    format!("{}\nStart one with `kadscope learn NAME`, e.g. kadscope learn distance\n", lines.collect::<String>())
}
