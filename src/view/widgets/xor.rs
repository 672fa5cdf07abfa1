//! The XOR distance between two hashes, worked out bit by bit.
//!
//! ```text
//! you  1011 0011 1101 0110 …
//! n20  1011 0101 1010 0001 …
//! XOR  0000 0110 0111 0111 …
//!            ↑ 5 shared bits, so bucket #5
//! ```

use ratatui::text::{Line, Span};

use super::{bits, text};
use crate::view::{Scene, Theme};
use kadscope_engine::{
    dht::{IdSpace, KEY_BITS, Position},
    format::pluralize,
};

/// The maximum number of bits shown of a hash, which is enough to tell the nodes of any real network apart.
const MAX_BITS: u16 = 32;

/// A hash, and the name of the node or key that it belongs to.
#[derive(Clone, Copy)]
pub(crate) struct Operand<'a> {
    pub(crate) name: &'a str,
    pub(crate) position: Position,
}

/// Returns the first `shown` bits of a hash, with the `shared` ones in the accent color.
fn operand_bits(theme: &Theme, position: &Position, shared: u16, shown: u16) -> Vec<Span<'static>> {
    let mut prefix = bits::format_bits(position.bytes(), shown);
    let rest = prefix.split_off(bits::width(shared.min(shown)));
    vec![Span::styled(prefix, theme.strong_accent), Span::raw(rest)]
}

/// Returns lines that show both hashes, their XOR and the number of shared bits, followed by `conclusion`, such as "so
/// bucket #5".
///
/// The hashes are aligned as in the example at the top of this file. Short IDs use a one-line [`equation`] instead.
pub(crate) fn lines(scene: &Scene, operands: [Operand; 2], conclusion: &str, width: usize) -> Vec<Line<'static>> {
    match scene.state.short_ids() {
        Some(ids) => equation_lines(scene.theme, ids, operands, conclusion, width),
        None => column_lines(scene.theme, scene.state.id_bits, operands, conclusion, width),
    }
}

/// Works out the distance between two short IDs, as in `1010 ⊕ 1000 = 0010 = 2`.
pub(crate) fn equation(theme: &Theme, ids: IdSpace, one: &Position, other: &Position) -> Line<'static> {
    let shared = usize::from(one.common_prefix(other).min(ids.bits()));
    let mut line = Line::default();
    for (position, operator) in [(one, " ⊕ "), (other, " = ")] {
        let mut prefix = ids.format(ids.id_of(position));
        let rest = prefix.split_off(shared);
        line.extend([Span::styled(prefix, theme.strong_accent), Span::raw(rest), Span::styled(operator, theme.quiet)]);
    }
    line.push_span(Span::styled(bits::format_distance(ids, one, other), theme.strong));
    line
}

fn summarize(shared: u16, conclusion: &str) -> String {
    let bits = pluralize(shared.into(), "shared bit");
    if conclusion.is_empty() { bits } else { format!("{bits}, {conclusion}") }
}

fn equation_lines(
    theme: &Theme,
    ids: IdSpace,
    [first, second]: [Operand; 2],
    conclusion: &str,
    width: usize,
) -> Vec<Line<'static>> {
    let shared = first.position.common_prefix(&second.position).min(ids.bits());
    let mut lines = vec![equation(theme, ids, &second.position, &first.position)];
    lines.extend(text::wrap_escaped(&summarize(shared, conclusion), width));
    lines
}

fn column_lines(
    theme: &Theme,
    id_bits: u16,
    operands: [Operand; 2],
    conclusion: &str,
    width: usize,
) -> Vec<Line<'static>> {
    let [first, second] = operands;
    let label_width = text::width(first.name).max(text::width(second.name)).max("XOR".len()) + 2;
    let room = width.saturating_sub(label_width + 1);
    let shown = u16::try_from(room / 5 * 4).unwrap_or(MAX_BITS).clamp(4, MAX_BITS).min(id_bits);
    let shared = first.position.common_prefix(&second.position);

    let row = |name: &str, digits: Vec<Span<'static>>| {
        let padding = " ".repeat(label_width - text::width(name));
        let mut spans = vec![Span::styled(format!("{name}{padding}"), theme.quiet)];
        spans.extend(digits);
        if shown < id_bits {
            spans.push(Span::styled(" …", theme.quiet));
        }
        Line::from(spans)
    };
    let mut lines: Vec<Line> = operands
        .iter()
        .map(|operand| row(operand.name, operand_bits(theme, &operand.position, shared, shown)))
        .collect();

    let xor = bits::format_bits(&first.position.distance(&second.position).bytes(), shown);
    let summary = summarize(shared, conclusion);
    if shared >= shown {
        lines.push(row("XOR", vec![Span::raw(xor)]));
        let summary = if shared == KEY_BITS { "The hashes are identical.".to_owned() } else { summary };
        lines.extend(text::wrap_escaped(&summary, width));
        return lines;
    }

    let first_one = bits::width(shared + 1) - 1;
    let digits = vec![
        Span::raw(xor[..first_one].to_owned()),
        Span::styled("1", theme.badge.patch(theme.active)),
        Span::styled(xor[first_one + 1..].to_owned(), theme.quiet),
    ];
    lines.push(row("XOR", digits));

    let indent = label_width + first_one;
    let mut pointer = Line::from(vec![Span::raw(" ".repeat(indent)), Span::styled("↑ ", theme.active)]);
    if pointer.width() + text::width(&summary) <= width {
        pointer.push_span(summary);
        lines.push(pointer);
    } else {
        lines.push(pointer);
        lines.extend(text::wrap_escaped(&summary, width));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrow_points_to_first_differing_bit() {
        let position = Position::from_preimage(b"key");
        for bit in 0..MAX_BITS {
            let operands =
                [Operand { name: "you", position }, Operand { name: "n1234", position: position.flipped(bit) }];
            let lines = column_lines(&Theme::plain(), KEY_BITS, operands, "so it is close", 100);

            let xor = lines[2].to_string();
            let pointer = lines[3].to_string();
            assert_eq!(xor.matches('1').count(), 1, "{xor}");
            assert_eq!(pointer.find('↑'), xor.find('1'), "{xor}\n{pointer}");
            assert!(pointer.contains(&format!("{bit} shared bit")), "{pointer}");
        }
    }
}
