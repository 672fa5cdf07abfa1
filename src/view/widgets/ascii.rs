//! Replaces characters with ASCII, for terminals without UTF-8 and for those that draw lines and symbols too wide.

use ratatui::buffer::Buffer;

use crate::view::Charset;

/// Replaces the characters in `buffer` that a terminal with this `charset` cannot show.
///
/// Lines and symbols become similar ASCII characters. With `Charset::Ascii`, any other non-ASCII character becomes `?`.
pub(crate) fn replace(buffer: &mut Buffer, charset: Charset) {
    if charset == Charset::Unicode {
        return;
    }
    for at in 0..buffer.content.len() {
        let mut characters = buffer.content[at].symbol().chars();
        let plain = match (characters.next(), characters.next()) {
            (Some(only), None) if !only.is_ascii() => ascii_equivalent(only),
            (Some(_), Some(_)) => None, // A grapheme with several code points, such as a flag.
            _ => continue,
        };
        if charset == Charset::AsciiSymbols && (plain.is_none() || is_in_word(buffer, at)) {
            continue;
        }
        buffer.content[at].set_char(plain.unwrap_or('?'));
    }
}

/// Returns whether the cell at index `at` holds a letter that is next to another letter. This distinguishes an α in a
/// Greek word, which is text, from the lone α of the Kademlia parameter, which is a symbol.
fn is_in_word(buffer: &Buffer, at: usize) -> bool {
    let is_letter =
        |at: usize| buffer.content.get(at).is_some_and(|cell| cell.symbol().starts_with(char::is_alphabetic));
    is_letter(at) && (is_letter(at + 1) || at.checked_sub(1).is_some_and(is_letter))
}

/// Returns the ASCII replacement for a line or symbol that the views draw, or `None` for any other character.
///
/// Glyphs that can appear in the same view get different replacements, and the spinner becomes `|/-\`.
fn ascii_equivalent(c: char) -> Option<char> {
    Some(match c {
        '━' | '▅' | '▆' => '=',
        '─' | '╌' | '╸' | '╺' | '–' | '—' | '−' | '▃' | '▄' | '⠹' | '⠦' => '-',

        '┊' => ':',
        '│' | '╎' | '┃' | '║' | '‖' | '▐' | '▏' | '▎' | '▕' | '⠋' | '⠼' => '|',
        '█' | '▇' | '▓' | '■' | '═' => '#',
        '\u{2500}'..='\u{257f}' => '+',

        '▁' | '▂' => '_',
        '●' => '*',
        '◆' => '%',
        '○' => 'o',
        '◐' => 'w',
        '◇' => 's',
        '∅' => '0',
        '□' => '[',
        '▣' => 'S',
        '★' => 'P',
        '▨' => 'H',
        '◌' => '&',
        '△' => 'A',
        '≈' | '±' => '~',
        '⠙' | '⠴' => '/',
        '⠸' | '⠧' => '\\',
        '⋮' | '▒' | '░' | '\u{2801}'..='\u{28ff}' => ':',
        '·' | '…' | '•' => '.',
        '✓' | '↓' | '▼' => 'v',
        '×' => 'x',
        '✗' => 'X',
        '≠' => '$',
        '▶' | '▸' | '›' | '→' => '>',
        '◀' | '◂' | '‹' | '←' => '<',
        '↑' | '▲' | '⊕' => '^',
        '“' | '”' => '"',
        '‘' | '’' | '°' => '\'',
        'α' => 'a',
        '\u{2800}' => ' ',
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use ratatui::layout::Rect;

    use super::*;

    fn replaced(keeps_texts: bool) -> String {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 24, 1));
        buffer.set_string(0, 0, "┌─●✓ grün 漢 α αβ…▶⠿│", ratatui::style::Style::new());
        replace(&mut buffer, if keeps_texts { Charset::AsciiSymbols } else { Charset::Ascii });
        buffer.content.iter().map(ratatui::buffer::Cell::symbol).collect()
    }

    #[test]
    fn only_ascii_is_left() {
        assert_eq!(replaced(false), "+-*v gr?n ?  a a?.>:|   ");
    }

    #[test]
    fn texts_are_kept_if_only_marks_change() {
        assert_eq!(replaced(true), "+-*v grün 漢  a αβ.>:|   ");
    }
}
