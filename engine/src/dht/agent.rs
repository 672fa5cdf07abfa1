//! The name that a user gives a node. It travels in identify's agent version, and is only a claim.

use unicode_normalization::UnicodeNormalization as _;

use super::is_unsafe_char;

const MAX_NAME_CHARS: usize = 16;
const SEPARATOR: &str = " name=";

/// Checks a name for `--name`.
///
/// # Errors
/// Returns what is wrong with the name.
pub fn parse_name(text: &str) -> Result<String, String> {
    let typed = text.trim();
    let composed: String = typed.nfc().collect();
    // Normalizing lengthens some letters, and peers refer to a name as it was typed.
    if is_valid(typed) {
        Ok(typed.to_owned())
    } else if is_valid(&composed) {
        Ok(composed)
    } else {
        Err(format!(
            "a name must have 1 to {MAX_NAME_CHARS} printable characters, without parentheses, and not be `you`"
        ))
    }
}

/// The screen puts a name in parentheses, which it must not be able to close.
fn is_valid(name: &str) -> bool {
    (1..=MAX_NAME_CHARS).contains(&name.chars().count())
        && !name.contains(is_unsafe_char)
        && !name.contains(['(', ')'])
        && !name.eq_ignore_ascii_case("you")
}

pub fn with_name(agent: &str, name: Option<&str>) -> String {
    name.map_or_else(|| agent.to_owned(), |name| format!("{agent}{SEPARATOR}{name}"))
}

/// An agent version, split into its parts.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Agent {
    pub(crate) program: String,
    /// An invalid name is dropped.
    pub(crate) name: Option<String>,
}

impl From<String> for Agent {
    fn from(version: String) -> Self {
        match version.split_once(SEPARATOR) {
            Some((program, name)) if program.starts_with("kadscope/") => {
                Self { program: program.to_owned(), name: is_valid(name).then(|| name.to_owned()) }
            }
            _ => Self { program: version, name: None },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decomposed_accents_do_not_count() {
        assert_eq!(parse_name(&"e\u{301}".repeat(16)), Ok("é".repeat(16)));
        assert!(parse_name(&"e\u{301}".repeat(17)).is_err());
    }

    #[test]
    fn only_a_valid_name_is_sent_or_shown() {
        let agent = |name: Option<&str>| Agent { program: "kadscope/1".to_owned(), name: name.map(str::to_owned) };
        for name in [None, Some("alice"), Some("Zoë's laptop"), Some("a name=b")] {
            assert_eq!(Agent::from(with_name("kadscope/1", name)), agent(name));
        }
        for name in ["", "seventeen letters", "a\x1b[2J", "\u{202e}bob", "a (probe)", "You"] {
            assert!(parse_name(name).is_err(), "{name:?}");
            assert_eq!(Agent::from(with_name("kadscope/1", Some(name))), agent(None));
        }
    }
}
