//! The error for a line that cannot be decoded.

use serde_json::{Map, Value};

use crate::dht::field::excerpt;

/// An error that prevents a line from being decoded.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("not UTF-8 text; convert the recording to UTF-8")]
    NotUtf8,
    /// The line belongs to a JSON array, or to an object that is spread over several lines.
    #[error("expected one JSON object per line")]
    NotOneObject,
    /// The line is not valid JSON, or a field has the wrong type.
    #[error("column {column}: {reason}")]
    Json {
        column: usize,
        /// The message of the JSON parser.
        reason: String,
    },
    #[error("missing field `{0}`")]
    MissingField(String),
    /// A field has the right type, but an invalid value.
    #[error("{field}: {reason}")]
    InvalidField { field: String, reason: String },
}

impl DecodeError {
    pub(super) fn missing_field(name: &str) -> Self {
        Self::MissingField(name.to_owned())
    }

    /// Classifies an error from deserializing `line`. `failed_field` is the field in which it occurred, if known.
    ///
    /// serde reports missing fields and invalid values only, so the message has to be parsed. The path of the
    /// error does not help with a missing field, because it ends at the enclosing object.
    pub(super) fn from_json_error(error: &serde_json::Error, line: &str, failed_field: Option<&str>) -> Self {
        let message = error.to_string();
        let column = error.column();
        // The line number is dropped because the parser only ever sees a single line.
        let location = format!(" at line {} column {column}", error.line());
        let reason = message.strip_suffix(&location).unwrap_or(&message);

        if let Some(name) = reason.strip_prefix("missing field `") {
            return Self::missing_field(name.trim_end_matches('`'));
        }
        if let Some((value, _)) = reason.rsplit_once(" is not ")
            && let Some(field) = field_containing(value, line, column, failed_field)
        {
            return Self::InvalidField { field, reason: reason.to_owned() };
        }
        Self::Json { column, reason: reason.to_owned() }
    }
}

/// Returns the name of the top-level field that contains the invalid `text`, or `None` if the line is not valid JSON.
fn field_containing(text: &str, line: &str, column: usize, failed_field: Option<&str>) -> Option<String> {
    let before_error = line.get(..column)?;
    let fields: Map<String, Value> = serde_json::from_str(line).ok()?;

    if let Some(name) = failed_field
        && fields.get(name).is_some_and(|value| contains_string(value, text))
    {
        return Some(name.to_owned());
    }

    // `serde_path_to_error` loses the path inside `#[serde(flatten)]` types and in checks that run after all fields
    // have been read, so those fields are found by their value. If several match, the last one before the error wins.
    fields
        .into_iter()
        .filter(|(_, value)| contains_string(value, text))
        .map(|(name, _)| name)
        .max_by_key(|name| before_error.rfind(&format!("\"{name}\":")))
}

/// Returns `true` if `value` contains, at any depth, a string that error messages display as `text`.
fn contains_string(value: &Value, text: &str) -> bool {
    match value {
        Value::String(string) => excerpt(string) == text,
        Value::Array(items) => items.iter().any(|item| contains_string(item, text)),
        Value::Object(fields) => fields.values().any(|field| contains_string(field, text)),
        _ => false,
    }
}
