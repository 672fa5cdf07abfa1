//! The markup of captions: `*emphasis*`, `` `code` `` and http(s) links.
//!
//! A Markdown parser finds these three constructs. Everything else is copied from the source, so that other Markdown
//! syntax and HTML remain text. A backslash makes the character that starts a construct literal, as in `\*`.

use linkify::{LinkFinder, LinkKind};
use pulldown_cmark::{Event, LinkType, Parser, Tag, TagEnd};

use kadscope_engine::event::CaptionSpan;

/// Put in front of a paragraph, this keeps the parser from reading it as a heading, a list or another kind of block.
const PARAGRAPH_PREFIX: &str = "p ";

/// Splits a paragraph, which must be a single line, into styled spans.
pub(crate) fn parse(paragraph: &str) -> Vec<CaptionSpan> {
    let source = format!("{PARAGRAPH_PREFIX}{paragraph}");
    let mut builder = SpanBuilder {
        source: &source,
        offset: PARAGRAPH_PREFIX.len(),
        emphasis_depth: 0,
        link: None,
        spans: Vec::new(),
    };

    let mut previous_end = 0;
    for (event, range) in Parser::new(&source).into_offset_iter() {
        let has_asterisks = source[range.clone()].starts_with('*');
        let has_link_text = !source[range.clone()].starts_with("[]");
        match event {
            Event::Start(Tag::Emphasis) if has_asterisks => {
                builder.skip(range.start, range.start + 1);
                builder.emphasis_depth += 1;
            }
            Event::End(TagEnd::Emphasis) if has_asterisks => {
                builder.skip(range.end - 1, range.end);
                builder.emphasis_depth -= 1;
            }
            Event::Code(code) => {
                builder.skip(range.start, range.end);
                builder.spans.push(CaptionSpan { code: true, ..builder.span(&code) });
            }
            Event::Start(Tag::Link { link_type: LinkType::Inline | LinkType::Autolink, dest_url, .. })
                if is_web_url(&dest_url) && has_link_text =>
            {
                builder.skip(range.start, range.start + 1);
                builder.link = Some(dest_url.into_string());
            }
            Event::End(TagEnd::Link) if builder.link.is_some() => {
                builder.skip(previous_end, range.end);
                builder.link = None;
            }
            Event::Text(text) if text.starts_with(['*', '`', '[']) && is_escaped(&source, range.start) => {
                builder.skip(range.start - 1, range.start);
            }
            _ => {}
        }
        previous_end = range.end;
    }

    builder.skip(source.len(), source.len());
    builder.spans
}

/// Returns whether the character at `index` follows a backslash that is not itself escaped.
fn is_escaped(source: &str, index: usize) -> bool {
    source[..index].bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

/// Returns whether a URL may be the target of a link. Other schemes could run scripts or open local files.
pub(crate) fn is_web_url(url: &str) -> bool {
    url.split_once("://").is_some_and(|(scheme, _)| matches!(&*scheme.to_ascii_lowercase(), "http" | "https"))
}

/// Collects the text between the delimiters of the markup.
struct SpanBuilder<'a> {
    source: &'a str,
    /// The number of bytes of `source` that have been copied or skipped.
    offset: usize,
    emphasis_depth: usize,
    link: Option<String>,
    spans: Vec<CaptionSpan>,
}

impl SpanBuilder<'_> {
    /// Creates a span with the current style.
    fn span(&self, text: &str) -> CaptionSpan {
        CaptionSpan { text: text.to_owned(), emphasis: self.emphasis_depth > 0, code: false, link: self.link.clone() }
    }

    /// Adds the pending text before `start` to the spans, and then skips the markup in `start..end`. Web addresses in
    /// the added text become links.
    fn skip(&mut self, start: usize, end: usize) {
        let text = self.source.get(self.offset..start).unwrap_or_default();
        for piece in LinkFinder::new().kinds(&[LinkKind::Url]).spans(&blank_wide_punctuation(text)) {
            let content = &text[piece.start()..piece.end()];
            let mut span = self.span(content);
            if span.link.is_none() && piece.kind().is_some() && is_web_url(content) {
                span.link = Some(content.to_owned());
            }
            self.spans.push(span);
        }
        self.offset = end;
    }
}

/// Replaces CJK, full-width and typographic punctuation with blanks, so that it ends a link. Each of these characters
/// takes three bytes, so all offsets stay the same.
fn blank_wide_punctuation(text: &str) -> String {
    let is_wide = |c: char| matches!(c, '\u{3000}'..='\u{303f}' | '\u{ff01}'..='\u{ff65}') && !c.is_alphanumeric();
    text.replace(|c: char| is_wide(c) || matches!(c, '”' | '’' | '…' | '—'), "   ")
}

#[cfg(test)]
mod tests {
    use proptest::proptest;

    use super::*;

    /// Parses a paragraph, and writes each styled span as `{style:text}`.
    fn describe(paragraph: &str) -> String {
        let describe_span = |span: CaptionSpan| {
            let mut text = span.text;
            if span.code {
                text = format!("{{code:{text}}}");
            }
            if span.emphasis {
                text = format!("{{em:{text}}}");
            }
            if let Some(url) = span.link {
                text = format!("{{{url} {text}}}");
            }
            text
        };
        parse(paragraph).into_iter().map(describe_span).collect()
    }

    #[test]
    fn emphasis_code_and_links_are_recognized() {
        let cases = [
            ("详见https://a.example/kad。下一步", "详见{https://a.example/kad https://a.example/kad}。下一步"),
            (
                "https://a.example/Schlüssel/网络，好",
                "{https://a.example/Schlüssel/网络 https://a.example/Schlüssel/网络}，好",
            ),
            ("“https://a.example/x”", "“{https://a.example/x https://a.example/x}”"),
            ("‘https://a.example/x’s", "‘{https://a.example/x https://a.example/x}’s"),
            ("https://a.example/x…or", "{https://a.example/x https://a.example/x}…or"),
            ("https://a.example/x—or", "{https://a.example/x https://a.example/x}—or"),
            ("*One* copy", "{em:One} copy"),
            ("Run `get *a*`.", "Run {code:get *a*}."),
            ("*only `k`*", "{em:only }{em:{code:k}}"),
            ("[the *paper*](https://a.example/x)!", "{https://a.example/x the }{https://a.example/x {em:paper}}!"),
            ("<http://a.example>", "{http://a.example http://a.example}"),
            ("See https://a.example/x_y.", "See {https://a.example/x_y https://a.example/x_y}."),
            (r"\*a\* and *2 \* 3*", "*a* and {em:2 }{em:* 3}"),
            (r"\`a\` \[b] `\*`", r"`a` [b] {code:\*}"),
            ("1. *first*", "1. {em:first}"),
        ];
        for (paragraph, expected) in cases {
            assert_eq!(describe(paragraph), expected);
        }
    }

    #[test]
    fn other_syntax_remains_text() {
        let paragraphs = [
            "# heading",
            "- item",
            "> quote",
            "---",
            "**bold** and _underlined_",
            "2 * 3 * 4",
            "one ` tick",
            "<b>tag</b> &amp; C:\\dir\\_a",
            "[a](javascript:alert(1)) [b](file:///etc) [c](/d)",
            "<me@a.example> ftp://a.example",
        ];
        for paragraph in paragraphs {
            assert_eq!(describe(paragraph), paragraph);
        }
    }

    proptest! {
        #[test]
        fn no_word_is_lost_or_repeated(paragraph in r"(\*|_|`|\[|\]|!|<|>|\\| |é|\]\(http://a\.b\)|<http://a\.b>){0,14}") {
            let text: String = parse(&paragraph).into_iter().map(|span| span.text).collect();
            assert_eq!(text.matches('é').count(), paragraph.matches('é').count(), "{text}");
        }
    }
}
