//! Compares the manual's tables of events with the golden file, which has a sample of every event.

use std::collections::{BTreeMap, BTreeSet};

/// The tables of docs/reference/events.md must list exactly the fields that each event has.
#[test]
fn manual_lists_every_field() {
    let page = include_str!("../../../../docs/reference/events.md");
    let mut documented: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    // An event has either a row in a table of events, or a section with a table of fields.
    for cells in page.split("| Event | Meaning | Fields |").skip(1).flat_map(table_rows) {
        documented.extend(find_names(cells[0]).into_iter().map(|event| (event, find_names(cells[2]))));
    }
    for section in page.split("\n#### `").skip(1) {
        let (event, text) = section.split_once('`').expect("the heading is the event's name");
        let (_, table) = text.split_once("| Field | Meaning |").expect("a table of fields");
        documented.insert(event.to_owned(), table_rows(table).flat_map(|cells| find_names(cells[0])).collect());
    }

    let mut written: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for line in include_str!("../../../../engine/testdata/every-event.jsonl").lines() {
        let line: serde_json::Value = serde_json::from_str(line).expect("valid JSON");
        let fields = written.entry(line["event"].as_str().expect("a name").to_owned()).or_default();
        collect_field_names(&line, fields);
    }
    // Only the tap and other programs write these, so no sample has them.
    for (event, fields) in [
        ("session", ["position", "bits"]),
        ("position", ["peer", "position"]),
        ("query_started", ["position", "wanted"]),
    ] {
        written.entry(event.to_owned()).or_default().extend(fields.map(str::to_owned));
    }
    assert_eq!(documented, written);
}

/// Returns the cells of a table whose header has been cut off.
fn table_rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table.lines().skip(2).map_while(|line| Some(line.strip_prefix('|')?.split('|').collect()))
}

/// Returns the names in backticks, and each part of a path such as `closest.rank`.
fn find_names(cell: &str) -> BTreeSet<String> {
    // The page defines `*why*` as shorthand for these fields.
    let cell = cell.replace("*why*", "`failure` `reason` `found` `after` `ways` `limit`");
    cell.split('`').skip(1).step_by(2).flat_map(|path| path.split('.')).map(str::to_owned).collect()
}

/// Collects the names of all fields at any depth, except for `t`, `event`, and the `text` or `hex` of encoded bytes.
fn collect_field_names(value: &serde_json::Value, names: &mut BTreeSet<String>) {
    match value {
        serde_json::Value::Object(bytes) if bytes.len() == 1 => {}
        serde_json::Value::Object(fields) => {
            for (name, value) in fields.iter().filter(|(name, _)| *name != "t" && *name != "event") {
                names.insert(name.clone());
                collect_field_names(value, names);
            }
        }
        serde_json::Value::Array(items) => {
            for item in items {
                collect_field_names(item, names);
            }
        }
        _ => {}
    }
}
