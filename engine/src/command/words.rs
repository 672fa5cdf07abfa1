//! Splits a line into words and records their positions, without interpreting them.

use std::ops::Range;

const STRAIGHT_QUOTES: [char; 2] = ['"', '\''];
/// The typographic quotes that editors and slides substitute in various languages.
///
/// Each entry has an opening quote and the quotes that may close it. These characters can also occur inside a word, for
/// example as an apostrophe.
const CURLY_QUOTES: [(char, &[char]); 5] =
    [('“', &['”']), ('”', &['”']), ('„', &['“', '”']), ('‘', &['’']), ('‚', &['‘', '’'])];
/// The prefix that turns a text into the key that is its multihash.
const HASH_PREFIX: &str = "hash:";

/// How a word was written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WordForm {
    /// The word has no quotes.
    Bare,
    /// The word is quoted, so it is literal text whatever it looks like.
    Quoted,
    /// The word starts with `hash:`. The text after the prefix may be quoted.
    Hashed,
}

/// A mistake in the quoting of a word.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum QuoteError {
    /// The given closing quote is missing.
    Unclosed(char),
    /// The closing quote is not followed by whitespace.
    MissingSpace,
}

/// A single word or quoted string of a line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Word<'a> {
    /// The byte range in the line, including any quotes.
    pub(super) span: Range<usize>,
    /// The word exactly as it was typed.
    pub(super) raw: &'a str,
    /// The word with its quotes, escapes and `hash:` prefix removed.
    pub(super) text: String,
    pub(super) form: WordForm,
    pub(super) quote_error: Option<QuoteError>,
}

impl<'a> Word<'a> {
    fn bare(start: usize, raw: &'a str) -> Self {
        Self { span: start..start + raw.len(), raw, text: raw.to_owned(), form: WordForm::Bare, quote_error: None }
    }

    fn quoted(start: usize, raw: &'a str, text: String, quote_error: Option<QuoteError>) -> Self {
        Self { span: start..start + raw.len(), raw, text, form: WordForm::Quoted, quote_error }
    }

    pub(super) fn is_bare(&self) -> bool {
        self.form == WordForm::Bare
    }

    /// Returns the word as an argument other than a key: quotes are removed, but `hash:` has no special meaning.
    pub(super) fn unquoted(&self) -> &str {
        match self.form {
            WordForm::Quoted => &self.text,
            WordForm::Bare | WordForm::Hashed => self.raw,
        }
    }
}

/// Returns the name of an option: the text after `--`, or after the single dash that editors and slides turn it into.
pub(super) fn option_name(word: &str) -> Option<&str> {
    if let Some(name) = word.strip_prefix("--") {
        return Some(name);
    }
    word.strip_prefix(['–', '—']).filter(|name| name.starts_with(|c: char| c.is_ascii_alphabetic()))
}

/// Returns `true` if `text` would be parsed as a quoted string, whether or not the quote is closed.
pub(super) fn starts_with_quote(text: &str) -> bool {
    text.starts_with(|c| STRAIGHT_QUOTES.contains(&c) || closing_curly_quotes(c).is_some())
}

/// Returns the quotes that can close a string, if `opening` is an opening curly quote.
fn closing_curly_quotes(opening: char) -> Option<&'static [char]> {
    CURLY_QUOTES.iter().find(|(quote, _)| *quote == opening).map(|(_, closing)| *closing)
}

/// An iterator over the words of a line.
#[derive(Clone, Debug)]
pub(super) struct Words<'a> {
    line: &'a str,
    /// The byte offset of the first character that has not been consumed.
    offset: usize,
}

impl<'a> Words<'a> {
    pub(super) fn new(line: &'a str) -> Self {
        Self::starting_at(line, 0)
    }

    /// Creates an iterator that skips the first `offset` bytes. Spans are still relative to the start of `line`.
    pub(super) fn starting_at(line: &'a str, offset: usize) -> Self {
        Self { line, offset }
    }

    /// Returns the next word without consuming it.
    pub(super) fn peek(&self) -> Option<Word<'a>> {
        self.clone().next()
    }

    /// Consumes the rest of the line as a single word, without surrounding whitespace.
    ///
    /// If the rest starts with a straight quote, only that quoted string is consumed. Curly quotes count only if they
    /// enclose the entire rest, because ordinary text may begin with a quotation.
    pub(super) fn take_rest(&mut self) -> Option<Word<'a>> {
        self.skip_whitespace();
        if self.remaining().starts_with(STRAIGHT_QUOTES) {
            return self.next();
        }

        if starts_with_quote(self.remaining()) {
            let mut lookahead = self.clone();
            if let Some(word) = lookahead.next()
                && word.quote_error.is_none()
                && lookahead.remaining().trim().is_empty()
            {
                *self = lookahead;
                return Some(word);
            }
        }

        let start = self.offset;
        let raw = self.remaining().trim_end();
        self.offset = self.line.len();
        (!raw.is_empty()).then(|| Word::bare(start, raw))
    }

    fn remaining(&self) -> &'a str {
        &self.line[self.offset..]
    }

    fn skip_whitespace(&mut self) {
        self.offset = self.line.len() - self.remaining().trim_start().len();
    }

    /// Parses a string in straight quotes that opens `prefix_len` bytes into the remaining input.
    ///
    /// Inside double quotes, `\"` and `\\` are escapes. All other backslashes are literal, as are all backslashes
    /// inside single quotes.
    fn parse_straight_quoted(&self, prefix_len: usize, quote: char) -> Word<'a> {
        let input = self.remaining();
        let mut text = String::new();
        let mut chars = input[prefix_len..].char_indices().skip(1).peekable();

        while let Some((index, c)) = chars.next() {
            if quote == '"'
                && c == '\\'
                && let Some((_, escaped)) = chars.next_if(|(_, next)| matches!(next, '"' | '\\'))
            {
                text.push(escaped);
            } else if c == quote {
                let end = prefix_len + index + c.len_utf8();
                let trailing = until_whitespace(&input[end..]);
                let quote_error = if trailing.is_empty() { None } else { Some(QuoteError::MissingSpace) };
                return Word::quoted(self.offset, &input[..end + trailing.len()], text, quote_error);
            } else {
                text.push(c);
            }
        }

        Word::quoted(self.offset, input, text, Some(QuoteError::Unclosed(quote)))
    }

    /// Parses a string in curly quotes whose text starts `text_start` bytes into the remaining input.
    ///
    /// Only a quote at the end of a word closes the string, so that apostrophes do not.
    fn parse_curly_quoted(&self, text_start: usize, closing_quotes: &[char]) -> Word<'a> {
        let input = self.remaining();

        for (index, quote) in input[text_start..].match_indices(closing_quotes) {
            let text_end = text_start + index;
            let end = text_end + quote.len();
            let is_end_of_word = input[end..].chars().next().is_none_or(char::is_whitespace);
            if is_end_of_word {
                return Word::quoted(self.offset, &input[..end], input[text_start..text_end].to_owned(), None);
            }
        }

        let quote_error = QuoteError::Unclosed(closing_quotes[0]);
        Word::quoted(self.offset, input, input[text_start..].to_owned(), Some(quote_error))
    }
}

impl<'a> Iterator for Words<'a> {
    type Item = Word<'a>;

    fn next(&mut self) -> Option<Word<'a>> {
        self.skip_whitespace();
        let input = self.remaining();
        if input.is_empty() {
            return None;
        }

        let is_hashed = input.starts_with(HASH_PREFIX);
        let prefix_len = if is_hashed { HASH_PREFIX.len() } else { 0 };
        let first = input[prefix_len..].chars().next();
        let mut word = match (first, first.and_then(closing_curly_quotes)) {
            (Some(quote), _) if STRAIGHT_QUOTES.contains(&quote) => self.parse_straight_quoted(prefix_len, quote),
            (Some(quote), Some(closing)) => self.parse_curly_quoted(prefix_len + quote.len_utf8(), closing),
            _ => Word::bare(self.offset, until_whitespace(input)),
        };

        if is_hashed {
            // The text of a quoted word already starts after the prefix.
            if word.is_bare() {
                word.text.drain(..prefix_len);
            }
            word.form = WordForm::Hashed;
        }

        self.offset = word.span.end;
        Some(word)
    }
}

fn until_whitespace(text: &str) -> &str {
    text.split(char::is_whitespace).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_split_at_spaces_outside_quotes() {
        use WordForm::{Bare, Hashed, Quoted};
        let cases: [(&str, &[(&str, WordForm)]); 12] = [
            ("", &[]),
            (" \t ", &[]),
            ("get a", &[("get", Bare), ("a", Bare)]),
            ("  get   grün\u{3000}b ", &[("get", Bare), ("grün", Bare), ("b", Bare)]),
            (r#"get "a b""#, &[("get", Bare), ("a b", Quoted)]),
            (r#""a\"b\\c\d""#, &[(r#"a"b\c\d"#, Quoted)]),
            (r"'a\b' c", &[(r"a\b", Quoted), ("c", Bare)]),
            (r#"a"b"#, &[(r#"a"b"#, Bare)]),
            ("hash:a b", &[("a", Hashed), ("b", Bare)]),
            (r#"hash:"a b""#, &[("a b", Hashed)]),
            ("hash:", &[("", Hashed)]),
            (r#""" x"#, &[("", Quoted), ("x", Bare)]),
        ];
        for (line, expected) in cases {
            let words: Vec<_> = Words::new(line).map(|word| (word.text, word.form)).collect();
            let expected: Vec<_> = expected.iter().map(|(text, form)| ((*text).to_owned(), *form)).collect();
            assert_eq!(words, expected, "{line}");
        }
    }

    #[test]
    fn curly_quotes_quote_like_straight_ones() {
        for (line, words) in [
            ("put “a b” c", &["put", "a b", "c"][..]),
            ("‘a b’ „a b“ „a b” ”a b” ‚a b‘", &["a b"; 5]),
            ("“it’s”", &["it’s"]),
            ("‘it’s’ x", &["it’s", "x"]),
            ("it’s a“b” “”", &["it’s", "a“b”", ""]),
            ("\"a “b” c\" 'd ’'", &["a “b” c", "d ’"]),
            ("hash:“a b”", &["a b"]),
        ] {
            assert_eq!(Words::new(line).map(|word| word.text).collect::<Vec<_>>(), words, "{line}");
        }
        assert_eq!(Words::new("“a b").next().expect("a word").quote_error, Some(QuoteError::Unclosed('”')));
    }

    #[test]
    fn text_may_begin_with_curly_quotation() {
        for (line, text) in [
            ("“To be” or not", "“To be” or not"),
            ("“To be” or “not”", "“To be” or “not”"),
            ("“To be or not” ", "To be or not"),
            ("“To be", "“To be"),
        ] {
            let mut words = Words::new(line);
            assert_eq!(words.take_rest().map(|word| word.text).as_deref(), Some(text), "{line}");
            assert_eq!(words.next(), None, "{line}");
        }
    }

    #[test]
    fn quoting_errors_are_reported() {
        for (line, expected) in [
            (r#""a b"#, Some(QuoteError::Unclosed('"'))),
            (r#""a\""#, Some(QuoteError::Unclosed('"'))),
            ("'a", Some(QuoteError::Unclosed('\''))),
            (r#""a"b"#, Some(QuoteError::MissingSpace)),
            (r#""a" b"#, None),
        ] {
            assert_eq!(Words::new(line).next().expect("a word").quote_error, expected, "{line}");
        }
    }

    #[test]
    fn span_covers_raw_word() {
        let line = r#" grün "ä b" hash:'ö' x"#;
        for word in Words::new(line) {
            assert_eq!(&line[word.span.clone()], word.raw);
        }
    }

    #[test]
    fn rest_of_line_is_one_word() {
        for (line, text, words_left) in [(" a  b ", Some("a  b"), 0), ("  ", None, 0), (r#" "a b" c"#, Some("a b"), 1)]
        {
            let mut words = Words::new(line);
            assert_eq!(words.take_rest().map(|word| word.text).as_deref(), text, "{line}");
            assert_eq!(words.count(), words_left, "{line}");
        }
    }
}
