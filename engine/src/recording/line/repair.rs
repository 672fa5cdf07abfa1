//! Repairs the flaws that are common in lines from other programs and from damaged files.

use serde_json::{Map, Number, Value};

/// The literals that other languages write for numbers that JSON cannot represent.
const NON_FINITE_LITERALS: [&str; 3] = ["NaN", "-Infinity", "Infinity"];
/// 2^53. An `f64` can represent every integer up to this magnitude exactly.
const MAX_EXACT_INTEGER: f64 = 9_007_199_254_740_992.0;
/// Length in bytes of a Unicode escape such as `\udce9`.
const UNICODE_ESCAPE_LEN: usize = 6;

/// The fields that hold strings, even if their values look like numbers.
const STRING_FIELDS: [&str; 16] = [
    "peer", "known", "closer", "position", "text", "hex", "line", "agent", "name", "reason", "protocol", "program",
    "verdict", "address", "key", "value",
];

/// Parses a line that may not be strictly valid JSON, and normalizes its fields to the form that kadscope writes.
///
/// Invalid characters are replaced, `20.0` becomes `20`, and values that are `null` or not finite are removed.
pub(super) fn parse_lenient(line: &[u8]) -> Option<Map<String, Value>> {
    let json = sanitize_json(&String::from_utf8_lossy(line));
    // A line that was taken from a JSON array ends in a comma.
    let json = json.trim_end().trim_end_matches(',');
    let Value::Object(mut fields) = normalize(serde_json::from_str(json).ok()?)? else { return None };

    // A session starts at time zero unless it says otherwise.
    if is_event(&fields, "session") {
        fields.entry("t").or_insert_with(|| 0.into());
    }
    Some(fields)
}

/// Converts quoted numbers and booleans such as `"20"`, which spreadsheets and some programs write, into real ones.
pub(super) fn unquote_scalars(fields: Map<String, Value>) -> Map<String, Value> {
    fields
        .into_iter()
        .map(|(name, value)| {
            let value = if STRING_FIELDS.contains(&name.as_str()) { value } else { unquote_value(value) };
            (name, value)
        })
        .collect()
}

fn unquote_value(value: Value) -> Value {
    match value {
        Value::String(text) => match serde_json::from_str(&text.to_ascii_lowercase()) {
            Ok(scalar @ (Value::Number(_) | Value::Bool(_))) => normalize(scalar).unwrap_or_default(),
            _ => Value::String(text),
        },
        Value::Array(items) => Value::Array(items.into_iter().map(unquote_value).collect()),
        Value::Object(fields) => Value::Object(unquote_scalars(fields)),
        other => other,
    }
}

/// Returns a copy of `fields` without the field `name`, or `None` if that field is required in every line.
pub(super) fn without_field(fields: &Map<String, Value>, name: &str) -> Option<Map<String, Value>> {
    if matches!(name, "t" | "event") {
        return None;
    }

    let mut remaining = fields.clone();
    let removed = remaining.remove(name)?;

    // A record that was found must still count as found, so its invalid value is kept as the text that was written.
    if name == "value" && is_event(fields, "record_found") {
        let text = Map::from_iter([("text".to_owned(), Value::String(removed.to_string()))]);
        remaining.insert(name.to_owned(), Value::Object(text));
    }
    Some(remaining)
}

/// Returns whether a line reports the paper's `PING`. It is not a Kademlia message in libp2p, so it has no event.
pub(super) fn is_ping(fields: &Map<String, Value>) -> bool {
    let kind = fields.get("kind").and_then(Value::as_str);
    is_event(fields, "rpc") && kind.is_some_and(|kind| kind.eq_ignore_ascii_case("PING"))
}

fn is_event(fields: &Map<String, Value>, name: &str) -> bool {
    fields.get("event").is_some_and(|event| event == name)
}

/// Rewrites common extensions of JSON into valid JSON.
///
/// Outside of strings, non-finite numbers become `null` and trailing commas are removed. Inside strings, unpaired
/// surrogates, which Python writes for bytes that are not text, become the replacement character.
fn sanitize_json(line: &str) -> String {
    let mut output = String::with_capacity(line.len());
    let mut rest = line;
    let mut in_string = false;

    while let Some(next) = rest.chars().next() {
        if !in_string {
            if let Some(after) = NON_FINITE_LITERALS.iter().find_map(|literal| rest.strip_prefix(literal)) {
                output.push_str("null");
                rest = after;
                continue;
            }
            if let Some(after) = rest.strip_prefix(',')
                && after.trim_start().starts_with(['}', ']'])
            {
                rest = after;
                continue;
            }
        }

        let first_surrogate = leading_surrogate(rest);
        let second_surrogate = rest.get(UNICODE_ESCAPE_LEN..).and_then(leading_surrogate);
        let token_len = match (first_surrogate, second_surrogate) {
            (Some(0xd800..0xdc00), Some(0xdc00..)) => 2 * UNICODE_ESCAPE_LEN,
            (Some(_), _) => {
                output.push(char::REPLACEMENT_CHARACTER);
                rest = &rest[UNICODE_ESCAPE_LEN..];
                continue;
            }
            // An escape is copied as a whole, so that an escaped quote does not end the string.
            (None, _) if in_string && next == '\\' => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
            (None, _) => next.len_utf8(),
        };

        if next == '"' {
            in_string = !in_string;
        }
        output.push_str(&rest[..token_len]);
        rest = &rest[token_len..];
    }
    output
}

/// Returns the code unit if `text` starts with an escaped UTF-16 surrogate.
fn leading_surrogate(text: &str) -> Option<u16> {
    let digits = text.strip_prefix("\\u")?.get(..4)?;
    u16::from_str_radix(digits, 16).ok().filter(|unit| (0xd800..0xe000).contains(unit))
}

/// Recursively removes `null` values and converts integral floats to integers. Returns `None` for `null` itself.
fn normalize(value: Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::Number(number) => Some(Value::Number(float_to_integer(&number).unwrap_or(number))),
        Value::Array(items) => Some(Value::Array(items.into_iter().filter_map(normalize).collect())),
        Value::Object(fields) => {
            let fields = fields.into_iter().filter_map(|(name, value)| Some((name, normalize(value)?)));
            Some(Value::Object(fields.collect()))
        }
        other => Some(other),
    }
}

/// Converts a float such as `20.0` into an integer, if that loses nothing.
fn float_to_integer(number: &Number) -> Option<Number> {
    let float = number.as_f64()?;
    let is_integral = number.is_f64() && float.fract() == 0.0 && float.abs() < MAX_EXACT_INTEGER;
    if !is_integral {
        return None;
    }

    #[expect(clippy::cast_possible_truncation, reason = "the value is integral and in range")]
    let integer = float as i64;
    Some(integer.into())
}
