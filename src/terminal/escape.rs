//! Interprets what directly follows the Esc key.
//!
//! GNOME Terminal writes a key with Alt in two parts, which crossterm may read as Esc and that key.
//!
//! Esc and an escape sequence arrive together in GNU screen, which may hold back Esc, and over slow connections.
//! crossterm then reads both escape characters as one Esc, and the rest of the sequence as typed text.

use crossterm::event::{Event, KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};

/// No key or mouse report is longer than this.
const MAX_SEQUENCE_LEN: usize = 24;
/// The characters after `[M` in a mouse report of the oldest format.
const LEGACY_MOUSE_LEN: usize = 3;

/// Returns the events for an Esc that has just been read, and for what follows it at once.
pub(super) fn read_after_escape(next_event: impl FnMut() -> Option<Event>) -> Vec<Event> {
    let mut events = read_rest_of_sequence(next_event);
    match &mut events[..] {
        [Event::Key(KeyEvent { code: KeyCode::Char(_) | KeyCode::Backspace, modifiers, .. })]
            if !modifiers.contains(KeyModifiers::ALT) =>
        {
            modifiers.insert(KeyModifiers::ALT);
        }
        _ => events.insert(0, Event::Key(KeyCode::Esc.into())),
    }
    events
}

/// Reads what follows Esc at once. Returns the event that it encodes if it is an escape sequence, and otherwise the
/// events as they were read. An unknown sequence is dropped.
fn read_rest_of_sequence(mut next_event: impl FnMut() -> Option<Event>) -> Vec<Event> {
    let mut events = Vec::new();
    let mut sequence = String::new();
    while sequence.len() < MAX_SEQUENCE_LEN
        && let Some(event) = next_event()
    {
        let character = event.as_key_event().and_then(|key| key.code.as_char());
        events.push(event);
        let Some(character) = character else { break };
        sequence.push(character);

        match (sequence.as_str(), character) {
            ("[" | "O", _) => {}
            ("[M", _) => {
                (0..LEGACY_MOUSE_LEN).map_while(|_| next_event()).for_each(drop);
                return Vec::new();
            }
            (text, '0'..='?') if text.starts_with('[') => {}
            (text, '@'..='~') if text.starts_with('[') => return Vec::from_iter(decode(text)),
            (text, _) if text.starts_with('O') => return decode(text).map_or(events, |event| vec![event]),
            _ => break,
        }
    }
    events
}

fn decode(sequence: &str) -> Option<Event> {
    let code = match sequence {
        "[A" | "OA" => KeyCode::Up,
        "[B" | "OB" => KeyCode::Down,
        "[C" | "OC" => KeyCode::Right,
        "[D" | "OD" => KeyCode::Left,
        "[H" | "OH" | "[1~" => KeyCode::Home,
        "[F" | "OF" | "[4~" => KeyCode::End,
        "[Z" => KeyCode::BackTab,
        "[5~" => KeyCode::PageUp,
        "[6~" => KeyCode::PageDown,
        "OP" => KeyCode::F(1),
        "OQ" => KeyCode::F(2),
        "OR" => KeyCode::F(3),
        "OS" => KeyCode::F(4),
        "[15~" => KeyCode::F(5),
        "[17~" => KeyCode::F(6),
        "[18~" => KeyCode::F(7),
        "[19~" => KeyCode::F(8),
        "[I" => return Some(Event::FocusGained),
        _ => return decode_mouse(sequence).map(Event::Mouse),
    };
    Some(Event::Key(KeyEvent::from(code)))
}

/// Decodes a press of the left button or a turn of the wheel, as in `[<0;68;26M`.
fn decode_mouse(sequence: &str) -> Option<MouseEvent> {
    let mut numbers = sequence.strip_circumfix("[<", 'M')?.split(';').map(str::parse::<u16>);
    let kind = match numbers.next()?.ok()? {
        0 => MouseEventKind::Down(MouseButton::Left),
        64 => MouseEventKind::ScrollUp,
        65 => MouseEventKind::ScrollDown,
        _ => return None,
    };
    let column = numbers.next()?.ok()?.checked_sub(1)?;
    let row = numbers.next()?.ok()?.checked_sub(1)?;
    Some(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(text: &str) -> Vec<Event> {
        text.chars().map(|character| Event::Key(KeyCode::Char(character).into())).collect()
    }

    fn read(text: &str) -> Vec<Event> {
        let mut events = typed(text).into_iter();
        let mut result = read_rest_of_sequence(|| events.next());
        result.extend(events);
        result
    }

    #[test]
    fn sequence_after_esc_is_never_typed() {
        let kind = MouseEventKind::Down(MouseButton::Left);
        let click = MouseEvent { kind, column: 67, row: 25, modifiers: KeyModifiers::NONE };
        assert_eq!(read("[<0;68;26M"), [Event::Mouse(click)]);
        assert_eq!(read("OQ"), [Event::Key(KeyCode::F(2).into())]);
        assert_eq!(read("[<0;68;26mget"), typed("get"));
        assert_eq!(read("[1;5Aget"), typed("get"));
        assert_eq!(read("[M !!get"), typed("get"));
    }

    #[test]
    fn alt_works_if_esc_and_the_key_are_read_separately() {
        for code in [KeyCode::Char('b'), KeyCode::Char('5'), KeyCode::Backspace] {
            let mut next_event = Some(Event::Key(code.into()));
            assert_eq!(read_after_escape(|| next_event.take()), [Event::Key(KeyEvent::new(code, KeyModifiers::ALT))]);
        }
        assert_eq!(read_after_escape(|| None), [Event::Key(KeyCode::Esc.into())]);
    }

    #[test]
    fn text_after_esc_is_kept() {
        for text in ["", "get a", "[", "[1", "Oslo", "12 A"] {
            assert_eq!(read(text), typed(text), "{text}");
        }
    }
}
