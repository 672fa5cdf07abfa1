//! Generates random events by mutating the golden event log, so that a new event type needs no code here.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use serde_json::Value;

/// JSON Lines covering every event type, with each optional field both set and unset.
const GOLDEN_EVENTS: &str = include_str!("../../../../testdata/every-event.jsonl");

/// Strings that a peer might send: harmless ones, hostile ones, and ones that have a meaning in another field.
const PEER_STRINGS: [&str; 8] =
    ["", "a", "b", "/ipfs/kad/1.0.0", "\"\\ ü漢𝄞", "\u{1b}[31m\u{202e}evil\u{200b}\r\n", "\0\u{9b}\u{e0001}", "7"];

/// A generator of random events of type `E`.
pub(crate) struct RandomEventGenerator<E> {
    /// The golden lines, grouped by event type.
    samples_by_type: Vec<Vec<Value>>,
    peers: Vec<String>,
    parse: fn(&[u8]) -> Option<E>,
}

impl<E> RandomEventGenerator<E> {
    /// Creates a generator of the events that `parse` accepts. Keep `peers` short, so that many events refer to the
    /// same peer.
    pub(crate) fn new(peers: impl IntoIterator<Item = impl ToString>, parse: fn(&[u8]) -> Option<E>) -> Self {
        let mut samples: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for line in GOLDEN_EVENTS.lines().filter(|line| parse(line.as_bytes()).is_some()) {
            let event: Value = serde_json::from_str(line).expect("golden lines should be JSON");
            samples.entry(event["event"].to_string()).or_default().push(event);
        }

        Self {
            samples_by_type: samples.into_values().collect(),
            peers: peers.into_iter().map(|peer| peer.to_string()).collect(),
            parse,
        }
    }

    /// Returns an event of a random type. Each field is taken from a random sample of that type, and about half of all
    /// values are then randomized.
    pub(crate) fn generate(&self, rng: &mut Rng) -> E {
        let samples = rng.choice(&self.samples_by_type).expect("there should be at least one event type");
        let mut event = rng.choice(samples).expect("every event type has a sample").clone();

        let fields: BTreeSet<&String> =
            samples.iter().filter_map(Value::as_object).flat_map(|sample| sample.keys()).collect();
        for field in fields {
            if matches!(field.as_str(), "t" | "event") {
                continue;
            }

            let replacement = rng.choice(samples).and_then(|sample| sample.get(field));
            self.mutate_if_valid(&mut event, |event| {
                let object = event.as_object_mut().expect("an event is a JSON object");
                match replacement {
                    Some(value) => object.insert(field.clone(), value.clone()),
                    None => object.remove(field),
                };
            });
            self.randomize(&mut event, &format!("/{field}"), rng);
        }

        (self.parse)(event.to_string().as_bytes()).expect("only valid mutations are kept")
    }

    /// Randomizes the value at a JSON pointer, and recursively the values inside it.
    fn randomize(&self, event: &mut Value, pointer: &str, rng: &mut Rng) {
        let Some(old_value) = event.pointer(pointer).cloned() else { return };

        let new_value = self.random_value_like(&old_value, rng);
        if new_value != old_value && (old_value.is_array() || rng.bool()) {
            self.mutate_if_valid(event, |event| {
                if let Some(value) = event.pointer_mut(pointer) {
                    *value = new_value;
                }
            });
        }

        let children: Vec<String> = match event.pointer(pointer) {
            Some(Value::Array(items)) => (0..items.len()).map(|index| index.to_string()).collect(),
            Some(Value::Object(fields)) => fields.keys().cloned().collect(),
            _ => Vec::new(),
        };
        for child in children {
            self.randomize(event, &format!("{pointer}/{child}"), rng);
        }
    }

    /// Returns a random value of the same JSON type as `value`.
    fn random_value_like(&self, value: &Value, rng: &mut Rng) -> Value {
        match value {
            Value::Array(items) => items.iter().cycle().take(rng.usize(..9)).cloned().collect(),
            Value::Bool(_) => rng.bool().into(),
            // Small numbers make it likely that several events refer to the same query.
            Value::Number(_) if rng.bool() => rng.u8(..7).into(),
            Value::Number(_) if rng.bool() => (rng.u64(..) >> rng.u32(..64)).into(),
            Value::Number(_) => (f64::from(rng.u32(..)) / 1_000.0).into(),
            Value::String(_) if rng.bool() => rng.choice(&self.peers).expect("peers is not empty").as_str().into(),
            Value::String(_) => rng.choice(PEER_STRINGS).expect("PEER_STRINGS is not empty").into(),
            Value::Object(_) | Value::Null => value.clone(),
        }
    }

    /// Applies a mutation, unless the event could no longer be parsed afterwards.
    fn mutate_if_valid(&self, event: &mut Value, mutate: impl FnOnce(&mut Value)) {
        let mut mutated = event.clone();
        mutate(&mut mutated);
        if (self.parse)(mutated.to_string().as_bytes()).is_some() {
            *event = mutated;
        }
    }
}
