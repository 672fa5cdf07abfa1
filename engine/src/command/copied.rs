//! Lines as they are copied from slides, a shell, Markdown or a chat: what surrounds the command, and what is none.

use std::ops::Range;

use super::{
    spec,
    words::{Form, Words},
};
use crate::dht::printable;

/// The first characters of a line that begins or ends a block of code in Markdown.
const FENCES: [&str; 2] = ["```", "~~~"];
/// Characters that stand before an item of a list.
const BULLETS: [&str; 7] = ["-", "*", "+", "•", "–", "—", "·"];
/// With these, the prompts of shells end, and that of this program.
const PROMPT_ENDS: [char; 5] = ['$', '>', '%', '❯', '›'];
/// Separators to look at: a long value may have any number of them.
const MAX_SEPARATORS: usize = 100;

/// Returns whether a line is more than blank, a comment, or the edge of a block of code.
pub fn has_command(line: &str) -> bool {
    let line = line.trim();
    let is_fence = FENCES.iter().any(|fence| line.strip_prefix(fence).is_some_and(|rest| !rest.contains('`')));
    !line.is_empty() && !line.starts_with('#') && !is_fence
}

/// Returns the command of a line, without the prompt, the bullet or the backticks around it.
pub fn bare_line(line: &str) -> &str {
    line[range_of(line)].trim()
}

/// Returns the part of a line after a prompt or a bullet, and within backticks. No command begins like them.
pub(super) fn range_of(line: &str) -> Range<usize> {
    let mut at = 0..line.trim_end().len();
    loop {
        let left = line[at.clone()].trim_start();
        at.start = at.end - left.len();
        if let Some(code) = left.strip_prefix('`') {
            at = at.start + 1..at.end - usize::from(code.ends_with('`'));
            continue;
        }
        match left.split_once(char::is_whitespace) {
            Some((mark, rest)) if is_mark(mark) && !rest.trim().is_empty() => at.start += mark.len(),
            _ => return at,
        }
    }
}

fn is_mark(word: &str) -> bool {
    let is_number = || word.strip_suffix(['.', ')']).is_some_and(|number| number.parse::<u16>().is_ok());
    BULLETS.contains(&word) || word.ends_with(PROMPT_ENDS) || is_number()
}

/// Returns the words of a line's command.
pub(super) fn words_of(line: &str) -> Words<'_> {
    let Range { start, end } = range_of(line);
    Words::from(&line[..end], start)
}

/// Returns where another command begins, after `;` or `&&`.
pub(super) fn second_command(line: &str) -> Option<Range<usize>> {
    let separators = line.match_indices([';', '&']).take(MAX_SEPARATORS).map(|(at, separator)| at + separator.len());
    separators.filter(|at| !line[*at..].starts_with('&')).find_map(|at| {
        let name = Words::from(line, at).next()?;
        spec::named(name.raw).map(|_| name.at)
    })
}

/// Returns what in the value or text of a line was probably not meant to belong to it: a comment, or another command.
pub fn doubt(line: &str) -> Option<String> {
    let mut words = words_of(line);
    let spec = spec::named(words.next()?.raw)?;
    let is_text = |argument: &str| argument == "VALUE" || argument.starts_with("TEXT");
    let before = spec.arguments.split_whitespace().position(is_text)?;
    let option = usize::from(words.clone().next().is_some_and(|word| word.raw == "--region"));
    words.by_ref().take(before + option).for_each(drop);
    let text = words.rest()?;
    if text.form != Form::Bare {
        return None;
    }
    if spec.name == "put" && Words::of(text.raw).any(|word| word.raw == "--region") {
        return Some("put: `--region` is a part of the value: the option stands before the key".to_owned());
    }
    let comment = Words::of(text.raw).find(|word| word.raw == "#").map(|word| word.at.start);
    let (at, what) = match (comment, second_command(text.raw)) {
        (Some(at), _) => (at, "a comment"),
        (None, Some(next)) => (next.start, "each command"),
        (None, None) => return None,
    };
    Some(format!(
        "{}: `{}` is a part of the text: write {what} on a line of its own",
        spec.name,
        printable(&text.raw[at..])
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_after_the_key_is_doubted() {
        assert!(doubt("put a --region b").is_some_and(|said| said.contains("before the key")));
        assert_eq!([doubt("put --region a b"), doubt("put a '--region b'")], [None, None]);
    }

    #[test]
    fn command_is_found_in_copied_line() {
        for line in [
            "put a b",
            " $ put a b",
            "n0> put a b ",
            "> put a b",
            "~/demo$ put a b",
            "1. put a b",
            "12) put a b",
            "- put a b",
            "• put a b",
            "`put a b`",
            "- `put a b`",
            "2. $ put a b",
        ] {
            assert_eq!(bare_line(line), "put a b", "{line}");
        }
        for line in ["-", "$", "n0>", "put a `b`", "put - b", "?", "help >"] {
            assert_eq!(bare_line(line), line);
        }
    }

    #[test]
    fn comments_and_fences_have_no_command() {
        for line in ["", "  ", "# my homework", " #x", "```", "```kadscope", "~~~ sh"] {
            assert!(!has_command(line), "{line}");
        }
        for line in ["get a", "`get a`", "```get a```", "$ get a"] {
            assert!(has_command(line), "{line}");
        }
    }

    #[test]
    fn comment_or_command_in_value_is_doubted() {
        for (line, part) in [
            ("put greeting hello # stores it", "# stores it"),
            ("put a b; get a", "get a"),
            ("put a b && get a", "get a"),
            ("$ put a b;get a", "get a"),
            ("expect ok # it is there", "# it is there"),
        ] {
            assert!(doubt(line).is_some_and(|doubt| doubt.contains(&format!(": `{part}` is a part"))), "{line}");
        }
        for line in [
            "put a b",
            "put a \"b # c\"",
            "put tweet I like #libp2p",
            "put css a{color:red; top:0}",
            "get #",
            "put a",
            "put a R&D",
            "put a b;",
        ] {
            assert_eq!(doubt(line), None, "{line}");
        }
    }
}
