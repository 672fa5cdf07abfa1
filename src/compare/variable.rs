//! The variables that `--vary` defines.

use std::str::FromStr;

use serde_json::{Number, Value};

use super::limits::{self, CSV_COLUMNS};
use kadscope_engine::{dht::is_unsafe_char, format::sanitize_input};

/// Limit on the values of a variable, which keeps the search for duplicates cheap.
const MAX_VALUES: usize = limits::MAX_COMBINATIONS;

/// The names in the table and in the JSON output that are not also columns of the CSV output.
const OTHER_COLUMNS: [&str; 4] = ["latency", "found", "hops", "each"];

/// A name, and the values that replace `{name}` in the commands.
#[derive(Clone, Debug)]
pub struct Variable {
    name: String,
    values: Vec<String>,
}

/// A variable with one of its values.
#[derive(Clone)]
pub(super) struct Binding {
    pub(super) name: String,
    /// The value as the user wrote it.
    pub(super) text: String,
    /// The value in the JSON and CSV output.
    pub(super) json: Value,
}

impl Variable {
    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn values(&self) -> &[String] {
        &self.values
    }

    /// Returns a binding for each value. The output has numbers only if all values are, so that a column has one type.
    pub(super) fn bindings(&self) -> Vec<Binding> {
        let numbers: Option<Vec<Number>> = self.values.iter().map(|text| parse_exact_number(text)).collect();
        let bind = |(index, text): (usize, &String)| {
            let json = match &numbers {
                Some(numbers) => Value::Number(numbers[index].clone()),
                None => Value::String(text.clone()),
            };
            Binding { name: self.name.clone(), text: text.clone(), json }
        };
        self.values.iter().enumerate().map(bind).collect()
    }
}

impl FromStr for Variable {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some((name, values)) = text.split_once('=') else {
            return Err("expected a name and its values, such as share=25,50,75".to_owned());
        };
        let name = name.trim();
        check_name(name)?;

        let values: Vec<String> = values.split(',').map(|value| value.trim().to_owned()).collect();
        check_values(name, &values)?;
        Ok(Self { name: name.to_owned(), values })
    }
}

/// Parses a number unless that would change its spelling, as it would for `007` or `1e3`.
fn parse_exact_number(text: &str) -> Option<Number> {
    let number: Number = text.parse().ok()?;
    let spelling = number.to_string();
    (spelling == text).then_some(number)
}

fn check_name(name: &str) -> Result<(), String> {
    if name.is_empty() {
        return Err("the name is missing; put it before `=`, as in share=25,50,75".to_owned());
    }
    if !limits::is_valid_name(name) {
        return Err("a name must start with a letter, and contain only letters, digits, `_` and `-`".to_owned());
    }

    // Many programs that read CSV ignore the case of column names.
    let lowercase = name.to_lowercase();
    if lowercase == limits::WORD {
        return Err(format!("{{{lowercase}}} is a built-in placeholder; choose another name"));
    }
    if let Some(option) = option_for_column(&lowercase) {
        return Err(format!("`{name}` is a built-in column; pass the values to {option}, or choose another name"));
    }
    if CSV_COLUMNS.iter().chain(&OTHER_COLUMNS).any(|&column| column == lowercase) {
        return Err(format!("`{name}` is a built-in column; choose another name"));
    }
    Ok(())
}

/// Returns the option that varies a built-in column.
fn option_for_column(column: &str) -> Option<&'static str> {
    match column {
        "nodes" => Some("--demo"),
        "k" => Some("--k"),
        "alpha" => Some("--alpha"),
        "latency" | "latency_ms" => Some("--latency"),
        "disjoint_paths" | "disjoint-paths" => Some("--disjoint-paths"),
        "slow_after" | "slow-after" => Some("--slow-after"),
        _ => None,
    }
}

fn check_values(name: &str, values: &[String]) -> Result<(), String> {
    if values.len() > MAX_VALUES {
        return Err(format!("too many values; list at most {MAX_VALUES}"));
    }

    for (index, value) in values.iter().enumerate() {
        if value.is_empty() {
            return Err(format!("a value is empty; separate the values with single commas, as in {name}=25,50,75"));
        }
        if value.contains(is_unsafe_char) {
            return Err(format!("`{}` contains a control or invisible character; remove it", sanitize_input(value)));
        }
        if values[..index].contains(value) {
            return Err(format!("`{}` is listed twice; remove the duplicate", sanitize_input(value)));
        }
    }
    Ok(())
}
