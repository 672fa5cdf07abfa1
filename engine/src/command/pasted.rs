//! Handles lines that were pasted from slides, a shell, Markdown or a chat.
//!
//! Such lines may be decorated with a prompt, a bullet or backticks, or may contain no command at all.

use std::ops::Range;

use super::{spec, words::Words};
use crate::format::sanitize_input;

/// The markers that open and close a Markdown code block.
const CODE_FENCES: [&str; 2] = ["```", "~~~"];
const LIST_BULLETS: [&str; 7] = ["-", "*", "+", "•", "–", "—", "·"];
/// The last characters of common shell prompts, and of kadscope's own prompt.
const PROMPT_SUFFIXES: [char; 5] = ['$', '>', '%', '❯', '›'];
/// Limit on the separators examined when searching for a second command. A long value may contain any number of them.
const MAX_SEPARATORS: usize = 100;

/// Returns `true` unless the line is blank, a comment or a code fence.
pub fn has_command(line: &str) -> bool {
    let line = line.trim();
    !line.is_empty() && !line.starts_with('#') && !is_code_fence(line)
}

fn is_code_fence(line: &str) -> bool {
    CODE_FENCES.iter().filter_map(|fence| line.strip_prefix(fence)).any(|info_string| !info_string.contains('`'))
}

/// Returns the command in a line, without any prompt, bullet or backticks around it.
pub fn strip_decorations(line: &str) -> &str {
    line[command_span(line)].trim()
}

/// Returns the byte range of a line that follows any prompts and bullets, and lies inside any backticks.
///
/// This is unambiguous because no command name looks like one of these decorations.
pub(super) fn command_span(line: &str) -> Range<usize> {
    let mut start = 0;
    let mut end = line.trim_end().len();

    loop {
        let remaining = line[start..end].trim_start();
        start = end - remaining.len();

        if let Some(code) = remaining.strip_prefix('`') {
            start += 1;
            if code.ends_with('`') {
                end -= 1;
            }
        } else if let Some((first_word, rest)) = remaining.split_once(char::is_whitespace)
            && is_prompt_or_bullet(first_word)
            && !rest.trim().is_empty()
        {
            start += first_word.len();
        } else {
            return start..end;
        }
    }
}

fn is_prompt_or_bullet(word: &str) -> bool {
    let is_list_number = word.strip_suffix(['.', ')']).is_some_and(|number| number.parse::<u16>().is_ok());
    is_list_number || LIST_BULLETS.contains(&word) || word.ends_with(PROMPT_SUFFIXES)
}

/// Returns the words of the command in a line, skipping its decorations.
pub(super) fn command_words(line: &str) -> Words<'_> {
    let span = command_span(line);
    Words::starting_at(&line[..span.end], span.start)
}

/// Returns the byte range of the first command name that follows a `;` or `&&`.
pub(super) fn find_second_command(line: &str) -> Option<Range<usize>> {
    for (index, separator) in line.match_indices([';', '&']).take(MAX_SEPARATORS) {
        let after_separator = index + separator.len();
        if line[after_separator..].starts_with('&') {
            continue;
        }

        if let Some(word) = Words::starting_at(line, after_separator).next()
            && spec::find(word.raw).is_some()
        {
            return Some(word.span);
        }
    }
    None
}

/// Returns a warning if the unquoted value or text of a line contains something that was probably not meant to be part
/// of it: a comment, a second command or a misplaced option.
pub fn free_text_warning(line: &str) -> Option<String> {
    let mut words = command_words(line);
    let spec = spec::find(words.next()?.raw)?;

    let is_free_text = |argument: &str| argument == "VALUE" || argument.starts_with("TEXT");
    let mut leading_words = spec.arguments.split_whitespace().position(is_free_text)?;
    if words.peek().is_some_and(|word| word.raw == "--region") {
        leading_words += 1;
    }
    for _ in 0..leading_words {
        words.next();
    }

    let text = words.take_rest()?;
    if !text.is_bare() {
        return None;
    }
    if spec.name == "put" && Words::new(text.raw).any(|word| word.raw == "--region") {
        return Some(
            "put: `--region` is treated as part of the value; to use it as an option, put it before the key".to_owned(),
        );
    }

    let (span, description) = match Words::new(text.raw).find(|word| word.raw == "#") {
        Some(comment) => (comment.span, "the comment"),
        None => (find_second_command(text.raw)?, "each command"),
    };
    let suspect = sanitize_input(&text.raw[span.start..]);
    Some(format!("{}: `{suspect}` is treated as part of the text; put {description} on its own line", spec.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_about_option_after_key() {
        let warning = free_text_warning("put a --region b").expect("a warning");
        assert!(warning.contains("before the key"), "{warning}");

        assert_eq!(free_text_warning("put --region a b"), None);
        assert_eq!(free_text_warning("put a '--region b'"), None);
    }

    #[test]
    fn decorations_are_stripped() {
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
            assert_eq!(strip_decorations(line), "put a b", "{line}");
        }

        for line in ["-", "$", "n0>", "put a `b`", "put - b", "?", "help >"] {
            assert_eq!(strip_decorations(line), line);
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
    fn warns_about_comment_or_command_in_value() {
        for (line, suspect) in [
            ("put greeting hello # stores it", "# stores it"),
            ("put a b; get a", "get a"),
            ("put a b && get a", "get a"),
            ("$ put a b;get a", "get a"),
            ("expect ok # it is there", "# it is there"),
        ] {
            let warning = free_text_warning(line).expect(line);
            assert!(warning.contains(&format!(": `{suspect}` is treated as part")), "{line}: {warning}");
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
            assert_eq!(free_text_warning(line), None, "{line}");
        }
    }
}
