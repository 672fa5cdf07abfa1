//! Compares the manual's tables of events with the golden file, which has a sample of every event.

use std::collections::{BTreeMap, BTreeSet};

/// The tables of docs/reference/events.md must list exactly the fields that each event has.
#[test]
fn manual_lists_every_field() {
    let backticked_words = |cell: &str| -> BTreeSet<String> {
        // The page defines `*why*` as shorthand for these fields.
        let cell = cell.replace("*why*", "`failure` `reason` `found` `after` `ways` `limit`");
        cell.split('`').skip(1).step_by(2).map(str::to_owned).collect()
    };
    let tables = include_str!("../../../../docs/reference/events.md").split("| Event | Fields |").skip(1);
    let rows = tables.flat_map(|table| table.lines().skip(2).take_while(|line| line.starts_with('|')));
    let mut documented = BTreeMap::new();
    for row in rows {
        let (names, fields) = row[1..].split_once('|').expect("two cells");
        documented.extend(backticked_words(names).into_iter().map(|name| (name, backticked_words(fields))));
    }

    let mut written: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for line in include_str!("../../../../engine/testdata/every-event.jsonl").lines() {
        let line: serde_json::Value = serde_json::from_str(line).expect("valid JSON");
        let fields = written.entry(line["event"].as_str().expect("a name").to_owned()).or_default();
        collect_field_names(&line, fields);
    }
    // Only the tap and other programs write these, so no event has them.
    for (event, fields) in [
        ("session", ["position", "bits"]),
        ("position", ["peer", "position"]),
        ("query_started", ["position", "wanted"]),
    ] {
        written.entry(event.to_owned()).or_default().extend(fields.map(str::to_owned));
    }
    assert_eq!(documented, written);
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
