//! Handles lines that were pasted from slides, a shell, Markdown or a chat.
//!
//! Such lines may be decorated with a prompt, a bullet or backticks, or may contain no command at all.

use std::ops::Range;

use super::words::Words;

/// The markers that open and close a Markdown code block.
const CODE_FENCES: [&str; 2] = ["```", "~~~"];
const LIST_BULLETS: [&str; 7] = ["-", "*", "+", "•", "–", "—", "·"];
/// The last characters of common shell prompts, and of kadscope's own prompt.
const PROMPT_SUFFIXES: [char; 5] = ['$', '>', '%', '❯', '›'];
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

#[cfg(test)]
mod tests {
    use super::*;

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
}
