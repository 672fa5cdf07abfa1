//! Text helpers for the terminal: escaping, truncating and wrapping at grapheme boundaries, and formatting times.

use std::{borrow::Cow, iter, time::Duration};

use ratatui::text::{Line, Span};
use unicode_segmentation::UnicodeSegmentation;

use kadscope_engine::{dht::Timestamp, format::format_countdown, state::DemoNetwork};

pub(crate) use kadscope_engine::format::{
    escape, format_age, format_ago, format_interval, format_long_duration, format_session_time, format_short_duration,
};

/// Remaining times above this threshold are rounded up to a multiple of [`COARSE_STEP_SECS`].
const COARSE_STEP_THRESHOLD: Duration = Duration::from_secs(60);
const COARSE_STEP_SECS: u64 = 5;

/// Returns the number of columns that a text takes.
pub(crate) fn width(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { Span::raw(text).width() }
}

/// Truncates a text to `max_width` columns, ending it with an ellipsis if it was cut. Only the start of the text is
/// examined, so this is fast even for a very long text.
pub(crate) fn truncate(text: &str, max_width: usize) -> Cow<'_, str> {
    let end = prefix_len(text, max_width);
    if end == text.len() {
        return Cow::Borrowed(text);
    }
    let Some(max_width) = max_width.checked_sub(1) else { return Cow::Borrowed("") };
    Cow::Owned(format!("{}…", &text[..prefix_len(&text[..end], max_width)]))
}

/// Escapes a text and truncates it at the end.
pub(crate) fn escape_truncated(text: &str, max_width: usize) -> String {
    truncate(&escape(text), max_width).into_owned()
}

/// Escapes a key and truncates it in the middle.
pub(crate) fn escape_key(key: &str, max_width: usize) -> String {
    truncate_middle(&escape(key), max_width).into_owned()
}

/// Replaces the middle of a long text with an ellipsis, so that keys with a common prefix remain distinguishable.
pub(crate) fn truncate_middle(text: &str, max_width: usize) -> Cow<'_, str> {
    if max_width < 5 || prefix_len(text, max_width) == text.len() {
        return truncate(text, max_width);
    }

    let mut suffix_start = text.len();
    let mut suffix_width = 0;
    for (offset, grapheme) in text.grapheme_indices(true).rev() {
        suffix_width += width(grapheme);
        if suffix_width > (max_width - 1) / 2 {
            break;
        }
        suffix_start = offset;
    }
    let prefix_end = prefix_len(text, max_width - 1 - width(&text[suffix_start..]));
    Cow::Owned(format!("{}…{}", &text[..prefix_end], &text[suffix_start..]))
}

/// Converts the length of a bar in a chart or gauge to whole columns, discarding any fraction.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a few columns")]
pub(crate) fn bar_columns(length: f64) -> usize {
    length as usize
}

/// Returns how many bytes of a text fit into `max_width` columns.
fn prefix_len(text: &str, max_width: usize) -> usize {
    fitting_prefix(text, max_width).len
}

/// The size of the part of a text that fits into some width.
struct FittingPrefix {
    /// The length in bytes.
    len: usize,
    /// The width in columns.
    width: usize,
}

/// Measures the longest prefix of a text that fits into `max_width` columns.
fn fitting_prefix(text: &str, max_width: usize) -> FittingPrefix {
    let probe_len = text.len().min(max_width + 1);
    if text.as_bytes()[..probe_len].is_ascii() {
        // In ASCII, each byte is one column. The byte after the prefix is ASCII too, so the cut cannot separate a
        // character from a combining mark.
        let end = text.len().min(max_width);
        return FittingPrefix { len: end, width: end };
    }
    let mut used = 0;
    for (offset, grapheme) in text.grapheme_indices(true) {
        let columns = width(grapheme);
        if used + columns > max_width {
            return FittingPrefix { len: offset, width: used };
        }
        used += columns;
    }
    FittingPrefix { len: text.len(), width: used }
}

/// Breaks a text into lines of at most `max_width` columns, between words; a word that is longer is broken too.
pub(crate) fn wrap(text: &str, max_width: usize) -> Vec<String> {
    let max_width = max_width.max(1);
    let mut lines = Vec::new();
    let mut line = String::new();
    let mut used = 0;
    for (index, mut word) in text.split(' ').flat_map(|word| unbreakable_parts(word).enumerate()) {
        let gap = usize::from(index == 0 && !line.is_empty());
        let mut head = fitting_prefix(word, max_width);
        if head.len == word.len() && used + gap + head.width <= max_width {
            if gap > 0 {
                line.push(' ');
            }
            line.push_str(word);
            used += gap + head.width;
            continue;
        }

        if !line.is_empty() {
            lines.push(std::mem::take(&mut line));
        }
        while head.len < word.len() {
            let first_grapheme_len = word.graphemes(true).next().map_or(word.len(), str::len);
            if first_grapheme_len == word.len() {
                // A single grapheme cannot be split, even if it is too wide.
                break;
            }
            let (chunk, rest) = word.split_at(head.len.max(first_grapheme_len));
            lines.push(chunk.to_owned());
            word = rest;
            head = fitting_prefix(word, max_width);
        }
        word.clone_into(&mut line);
        used = head.width;
    }
    lines.push(line);
    lines
}

/// Splits a word wherever a line may break inside it. Chinese and Japanese have no spaces between their words.
fn unbreakable_parts(word: &str) -> impl Iterator<Item = &str> {
    let mut rest = Some(word);
    iter::from_fn(move || {
        let text = rest?;
        let end = first_break(text);
        rest = end.map(|end| &text[end..]);
        Some(&text[..end.unwrap_or(text.len())])
    })
}

fn first_break(word: &str) -> Option<usize> {
    const OPENING: &str = "（［｛〈《「『【〔";
    const CLOSING: &str = "，。、．！？：；）］｝〉》」』】〕・ー々\u{3099}\u{309a}";

    if word.is_ascii() {
        return None;
    }
    let is_cjk = |c: char| matches!(c, '\u{3000}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}' | '\u{ff01}'..='\u{ff60}');
    let mut pairs = word.chars().zip(word.char_indices().skip(1));
    let (_, (index, _)) = pairs.find(|&(before, (_, after))| {
        is_cjk(before) && is_cjk(after) && !OPENING.contains(before) && !CLOSING.contains(after)
    })?;
    Some(index)
}

/// Escapes a text and wraps it into lines of at most `max_width` columns.
pub(crate) fn wrap_escaped(text: &str, max_width: usize) -> Vec<Line<'static>> {
    wrap(&escape(text), max_width).into_iter().map(Line::from).collect()
}

/// Breaks a text into at most `max_lines` lines, with an ellipsis if it is longer.
pub(crate) fn wrap_limited(text: &str, max_width: usize, max_lines: usize) -> Vec<String> {
    let mut lines = wrap(text, max_width);
    if lines.len() > max_lines {
        lines.truncate(max_lines);
        if let Some(last) = lines.last_mut() {
            *last = format!("{}…", truncate(last, max_width.saturating_sub(1)).trim_end_matches('…'));
        }
    }
    lines
}

/// Cuts off the part of a long text that cannot be visible in `lines` lines of `max_width` columns, so that callers
/// need not escape and wrap all of it.
///
/// The prefix is deliberately longer than what fits. That allows for combining marks, which take no column, and makes
/// the prefix overflow too, so that callers can still tell that the text continues.
pub(crate) fn visible_prefix(text: &str, max_width: usize, lines: usize) -> &str {
    let max_chars = (max_width + 1).saturating_mul(lines + 1).saturating_mul(2);
    text.char_indices().nth(max_chars).map_or(text, |(end, _)| &text[..end])
}

/// Formats how long the session has lasted, in minutes or larger units. Returns `None` during the first minute.
pub(crate) fn format_uptime(now: Timestamp) -> Option<String> {
    let seconds = now.since(Timestamp::default()).as_secs();
    (seconds >= 60).then(|| format_long_duration(seconds))
}

/// Formats the share of the keyspace that a bucket covers: 50% for bucket 0, 25% for bucket 1, and so on.
pub(crate) fn format_keyspace_share(cpl: u16) -> String {
    match cpl {
        0 => "50%".to_owned(),
        1 => "25%".to_owned(),
        2 => "12.5%".to_owned(),
        3..=12 => format!("{:.2}%", 100.0 / f64::from(1_u16 << (cpl + 1))),
        _ => "~0%".to_owned(),
    }
}

/// Formats the progress of a demo network's startup, as in `starting node 5 of 200`.
pub(crate) fn format_startup_progress(demo: &DemoNetwork) -> String {
    format!("starting node {} of {}", (demo.started_count + 1).min(demo.initial_size), demo.initial_size)
}

/// Rounds a remaining time up to whole seconds or, above a minute, to a multiple of [`COARSE_STEP_SECS`], so that an
/// idle screen rarely changes.
pub(crate) fn round_up_remaining(remaining: Duration) -> Duration {
    let seconds = remaining.as_secs() + u64::from(remaining.subsec_nanos() > 0);
    let step = if remaining <= COARSE_STEP_THRESHOLD { 1 } else { COARSE_STEP_SECS };
    Duration::from_secs(seconds.div_ceil(step) * step)
}

/// Returns a remaining time as `0:42` or `1:25`, and from an hour on as `47 h`.
pub(crate) fn format_remaining(remaining: Duration) -> String {
    format_countdown(round_up_remaining(remaining))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn long_key_is_cut_in_middle() {
        assert_eq!(truncate_middle("greeting", 8), "greeting");
        assert_eq!(truncate_middle("a-long-key-0001", 9), "a-lo…0001");
        for max_width in 0..20 {
            assert!(width(&truncate_middle("漢字a漢字b漢字c漢字", max_width)) <= max_width, "{max_width}");
        }
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape("a\u{1b}[2Jb"), "a\\u{1b}[2Jb");
        assert_eq!(escape("line\nbreak\ttab"), "line\\nbreak\\ttab");
        assert_eq!(escape("\u{202e}txt"), "\\u{202e}txt");
        assert_eq!(escape("a\u{200b}b\u{3164}"), "a\\u{200b}b\\u{3164}");
        assert_eq!(escape("grün 漢字 0x12"), "grün 漢字 0x12");
    }

    #[test]
    fn text_is_cut_between_graphemes() {
        assert_eq!(truncate("hello", 5), "hello");
        assert_eq!(truncate("hello", 4), "hel…");
        assert_eq!(truncate("漢字漢字", 4), "漢…");
        assert_eq!(truncate("e\u{301}e\u{301}e\u{301}", 2), "e\u{301}…");
        assert_eq!(truncate("hello", 1), "…");
        assert_eq!(truncate("hello", 0), "");
    }

    #[test]
    fn lines_break_between_wide_characters_but_not_at_their_punctuation() {
        assert_eq!(wrap("在 Kademlia 网络中，每个节点。", 18), ["在 Kademlia 网络", "中，每个节点。"]);
        assert_eq!(wrap("网络（节点）", 6), ["网络", "（节", "点）"]);
        assert_eq!(wrap("분산 해시테이블", 12), ["분산", "해시테이블"]);
    }

    #[test]
    fn wrapped_lines_keep_every_word() {
        assert_eq!(wrap("one two three", 7), ["one two", "three"]);
        assert_eq!(wrap("abcdefgh ij", 3), ["abc", "def", "gh", "ij"]);
        assert_eq!(wrap("漢字", 1), ["漢", "字"]);
        assert_eq!(wrap("", 5), [""]);
        assert_eq!(wrap("a b", 0), ["a", "b"]);
    }

    #[test]
    fn long_words_are_wrapped_in_one_pass() {
        for (letter, lines) in [("a", 5_243), ("漢", 10_486)] {
            let word = letter.repeat(1 << 18);
            let wrapped = wrap(&word, 50);
            assert_eq!(wrapped.len(), lines);
            assert_eq!(wrapped.concat(), word);
        }
        assert_eq!(wrap("e\u{301}e\u{301}e\u{301} abc", 2), ["e\u{301}e\u{301}", "e\u{301}", "ab", "c"]);
        assert_eq!(visible_prefix(&"x".repeat(1_000), 10, 2).len(), 66);
        assert_eq!(visible_prefix("short", 10, 2), "short");
    }

    #[test]
    fn ages_and_durations_are_rounded() {
        let at = |seconds: u64| Timestamp(seconds * 1_000_000);
        assert_eq!([0, 4].map(|seconds| format_age(at(0), at(seconds))), [None, None]);
        let ages = [44, 60, 3_599, 3_600, 200_000].map(|seconds| format_age(at(0), at(seconds)).unwrap_or_default());
        assert_eq!(ages, ["40 s", "1 min", "59 min", "1 h", "2 d"]);
        assert_eq!(format_session_time(at(3_725)), "1:02:05");
        assert_eq!(format_uptime(at(59)), None);
        assert_eq!(format_uptime(at(60)).as_deref(), Some("1 min"));
        let durations = [310, 4_200, 42_000, 4_200_000, 42_000_000, 130_000_000];
        let durations = durations.map(|micros| format_short_duration(Duration::from_micros(micros)));
        assert_eq!(durations, ["0.3 ms", "4.2 ms", "42 ms", "4.2 s", "42 s", "2 min"]);
    }
}
