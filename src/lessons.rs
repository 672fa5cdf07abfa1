//! The lessons of `kadscope learn`. Each is a script with captions, questions and guesses.

pub const TOUR_NAME: &str = "tour";
pub const TOUR_SCRIPT: &str = include_str!("../assets/tour.txt");

struct Lesson {
    name: &'static str,
    script: &'static str,
}

impl Lesson {
    /// Returns the lesson's duration and goal, which its script states in a comment on the second line.
    fn summary(&self) -> &'static str {
        self.script.lines().nth(1).unwrap_or_default().trim_start_matches(['#', ' '])
    }
}

/// All lessons. Each builds on the ones before it.
const LESSONS: [Lesson; 9] = [
    Lesson { name: "distance", script: include_str!("../assets/lessons/distance.txt") },
    Lesson { name: "lookup", script: include_str!("../assets/lessons/lookup.txt") },
    Lesson { name: "buckets", script: include_str!("../assets/lessons/buckets.txt") },
    Lesson { name: "scale", script: include_str!("../assets/lessons/scale.txt") },
    Lesson { name: "copies", script: include_str!("../assets/lessons/copies.txt") },
    Lesson { name: "providers", script: include_str!("../assets/lessons/providers.txt") },
    Lesson { name: "expiry", script: include_str!("../assets/lessons/expiry.txt") },
    Lesson { name: "churn", script: include_str!("../assets/lessons/churn.txt") },
    Lesson { name: "attack", script: include_str!("../assets/lessons/attack.txt") },
];

/// Returns the names of all lessons, in order.
pub fn names() -> [&'static str; LESSONS.len()] {
    LESSONS.map(|lesson| lesson.name)
}

/// Returns the script of the lesson with the given name, ignoring case.
pub fn script(name: &str) -> Option<&'static str> {
    LESSONS.iter().find(|lesson| lesson.name.eq_ignore_ascii_case(name)).map(|lesson| lesson.script)
}

/// Returns the name of a lesson in its usual spelling.
///
/// # Errors
/// Returns a message for the user if there is no such lesson.
pub fn resolve_name(name: &str) -> Result<&'static str, String> {
    script(name)
        .and_then(name_for_script)
        .ok_or_else(|| format!("no such lesson; available lessons: {}", names().join(", ")))
}

/// Explains how to start a lesson from a session that must keep running.
pub fn format_shell_hint(name: &str) -> String {
    format!("a lesson needs a network of its own; run `kadscope learn {name}` in another terminal")
}

/// Returns the name and the one-line summary of each lesson.
pub fn summaries() -> impl Iterator<Item = (&'static str, &'static str)> {
    LESSONS.iter().map(|lesson| (lesson.name, lesson.summary()))
}

/// Returns the name of the lesson with the given script.
pub fn name_for_script(script: &str) -> Option<&'static str> {
    LESSONS.iter().find(|lesson| lesson.script == script).map(|lesson| lesson.name)
}

/// Returns the name of the lesson that follows the one with the given script.
pub fn next_lesson_name(script: &str) -> Option<&'static str> {
    let index = LESSONS.iter().position(|lesson| lesson.script == script)?;
    LESSONS.get(index + 1).map(|lesson| lesson.name)
}

/// Formats the list of lessons that `kadscope learn` prints.
pub fn format_list() -> String {
    format!("{}\n\nStart one with `kadscope learn NAME`, e.g. kadscope learn distance\n", format_table())
}

/// Formats the list of lessons for a demo, which can start them itself.
pub fn format_list_for_demo() -> String {
    format!("{}\n\nType `learn NAME` to start one. Its network replaces this one.", format_table())
}

fn format_table() -> String {
    let lines: Vec<String> = summaries().map(|(name, summary)| format!("{name:11}{summary}")).collect();
    lines.join("\n")
}
