//! Tests that every event survives a round trip, and that invalid lines produce helpful errors.

use std::{collections::BTreeSet, env, fs, sync::LazyLock};

use fastrand::Rng;
use proptest::{prelude::*, test_runner::RngSeed};

mod random;
mod samples;

use super::*;
use crate::{
    dht::{Failure, NodeEvent, Phase, QueryId, Rpc, RpcKind, Timestamp},
    event::{CommandId, CommandReply, Event, Warning, verdict::OutcomeCode},
    testing::outbound_rpc,
};
use random::RandomEventGenerator;

static RANDOM_EVENTS: LazyLock<RandomEventGenerator<Event>> = LazyLock::new(|| {
    RandomEventGenerator::new((1..9).map(samples::peer), |line| match decode_line(line) {
        Ok(DecodedLine::Event(_, event)) => Some(event),
        _ => None,
    })
});

/// The text of those samples that have no structured fields.
const FREE_TEXT: &str = "something else";

/// The golden file, which has at least one line for every event.
const GOLDEN_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/every-event.jsonl");

fn read_str(line: &str) -> Result<DecodedLine, DecodeError> {
    decode_line(line.as_bytes())
}

/// Encodes every sample. Returns each line with its event, or with `None` if the line is derived from other events.
///
/// Messages for users are replaced with `…`, because their wording may change.
fn encode_samples() -> Vec<(String, Option<Event>)> {
    let mut sentences: Vec<_> = Failure::samples().iter().map(ToString::to_string).collect();
    sentences.extend(Warning::samples().iter().map(ToString::to_string));
    sentences.push(samples::refused_result().text.into());
    let to_text = |bytes: &[u8]| {
        let mut line = std::str::from_utf8(bytes).expect("valid UTF-8").to_owned();
        for sentence in sentences.iter().filter(|sentence| *sentence != FREE_TEXT) {
            line = line.replace(&serde_json::to_string(sentence).expect("a string can be serialized"), "\"…\"");
        }
        line
    };

    let mut encoder = Encoder::default();
    let mut lines = Vec::new();
    let mut previous = None;
    let at = Timestamp::default();
    for (event, derived) in samples::sample_events() {
        lines.push((to_text(encoder.encode(at, &event, &derived)), Some(as_read_back(event.clone()))));
        if let Some(result) = samples::result_after(&event, &derived, previous.as_ref()) {
            lines.push((to_text(encoder.encode_result(at, &result)), None));
        }
        previous = Some(event);
    }
    lines
}

/// Returns the event that a golden line is read as.
fn as_read_back(event: Event) -> Event {
    match event {
        Event::Notice { warning: Warning::InWsl | Warning::MaybeIsolated | Warning::PeerNotReached { .. } } => event,
        Event::Notice { warning } if warning != Warning::Recorded(FREE_TEXT.to_owned()) => {
            Event::Notice { warning: Warning::Recorded("…".to_owned()) }
        }
        Event::CommandFinished { command_id, answer: CommandReply { failure: Some(_), .. } } => {
            Event::CommandFinished { command_id, answer: CommandReply::failed("…") }
        }
        Event::Caption(mut caption) => {
            caption.fill_cue();
            Event::Caption(caption)
        }
        event => event,
    }
}

fn encode_all_events() -> String {
    encode_samples().into_iter().map(|(line, _)| line).collect()
}

fn without_time(line: &str) -> &str {
    line.split_once(',').expect("a line starts with its time").1
}

/// Returns the lines of `text` that `other` has at no time.
fn lines_missing_from<'a>(text: &'a str, other: &str) -> Vec<&'a str> {
    let known: BTreeSet<&str> = other.lines().map(without_time).collect();
    text.lines().filter(|line| !known.contains(without_time(line))).collect()
}

/// The golden file. With `KADSCOPE_BLESS`, new samples are first appended to it, at the time of its last line.
static GOLDEN: LazyLock<String> = LazyLock::new(|| {
    let mut golden = fs::read_to_string(GOLDEN_PATH).expect("the file exists");
    if env::var_os("KADSCOPE_BLESS").is_some() {
        let time =
            golden.lines().last().and_then(|line| line.split(',').next()).expect("the file has lines").to_owned();
        for line in lines_missing_from(&encode_all_events(), &golden) {
            golden.extend([&time, ",", without_time(line), "\n"]);
        }
        fs::write(GOLDEN_PATH, &golden).expect("the file is writable");
    }
    golden
});

#[test]
fn events_are_written_as_golden_lines() {
    let written = encode_all_events();
    let changed = lines_missing_from(&GOLDEN, &written);
    assert!(changed.is_empty(), "other programs depend on these lines:\n{}", changed.join("\n"));
    let new = lines_missing_from(&written, &GOLDEN);
    assert!(new.is_empty(), "run `.ci/regenerate` to add:\n{}", new.join("\n"));
}

#[test]
fn golden_lines_are_read_as_their_events() {
    for (written, sample) in encode_samples() {
        let text = without_time(written.trim_end());
        let line = GOLDEN.lines().find(|line| without_time(line) == text).expect(text);
        match read_str(line).expect(line) {
            DecodedLine::Event(_, event) => assert_eq!(Some(event), sample, "{line}"),
            other => assert_eq!((other, sample), (DecodedLine::Derived, None), "{line}"),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(62), ..ProptestConfig::default() })]

    #[test]
    fn every_event_round_trips(seed: u64) {
        let mut rng = Rng::with_seed(seed);
        let mut encoder = Encoder::default();
        for _ in 0..25 {
            let at = Timestamp(rng.u64(..) >> rng.u32(14..64));
            // A random event may combine fields that kadscope never writes together. One round trip normalizes it.
            let arbitrary = RANDOM_EVENTS.generate(&mut rng);
            let normalized = decode_line(encoder.encode(at, &arbitrary, &Derived::Nothing));
            let Ok(DecodedLine::Event(_, event)) = &normalized else {
                return Err(TestCaseError::fail(format!("{normalized:?}")));
            };

            let line = encoder.encode(at, event, &Derived::Nothing);
            prop_assert_eq!(&decode_line(line), &normalized);
            let text = std::str::from_utf8(line).expect("valid UTF-8");
            prop_assert!(!text.trim_end().contains(crate::dht::is_unsafe_char), "{text}");
        }
    }

    #[test]
    fn arbitrary_input_does_not_panic(line: Vec<u8>, text in "\\{\"t\":[-0-9.e]{1,9},\"event\":\"[a-z_]{4,16}\"(,\"[a-z]{1,8}\":(-?[0-9]{1,30}|\"[^\"]{0,9}\"|\\[\\]|null)){0,4}\\}") {
        let _ = decode_line(&line);
        let _ = read_str(&text);
    }
}

#[test]
fn line_has_documented_format() {
    let peer = samples::peer(2);
    let event = Event::Node(NodeEvent::Rpc(Rpc {
        key: Some(Key::new("greeting")),
        ..outbound_rpc(Some(QueryId(7)), RpcKind::GetValue, peer, Phase::Answered { closer: vec![peer], unroutable: 0 })
    }));
    let mut encoder = Encoder::default();
    let line = encoder.encode(Timestamp(12_000_345), &event, &Derived::Nothing);
    let expected = format!(
        r#"{{"t":12.000345,"event":"rpc","direction":"out","kind":"GET_VALUE","phase":"answered","peer":"{peer}","key":{{"text":"greeting"}},"query":7,"closer":["{peer}"]}}"#
    );
    assert_eq!(std::str::from_utf8(line).map(str::trim_end), Ok(&*expected));
}

#[test]
fn unknown_parts_are_skipped() {
    let notice = |text: &str| {
        Ok(DecodedLine::Event(Timestamp(1_500_000), Event::Notice { warning: Warning::Recorded(text.to_owned()) }))
    };
    assert_eq!(read_str(r#"{"new":{"a":[1,{}]},"event":"notice","text":"a","t":1.5,"x":null}"#), notice("a"));
    assert_eq!(read_str(r#"{"t":1.5,"event":"moonrise","peer":"x"}"#), Ok(DecodedLine::Unknown("moonrise".to_owned())));

    let newer = read_str(
        r#"{"t":0,"event":"session","version":9,"peer":"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN","protocol":"/p","k":20,"alpha":3,"mode":"server","nodes":0}"#,
    );
    assert!(matches!(newer, Ok(DecodedLine::NewerVersion(_, Event::Node(NodeEvent::Session(_)), 9))), "{newer:?}");
}

#[test]
fn errors_in_line_are_described() {
    for (line, message) in [
        ("", "column 0: EOF while parsing a value"),
        ("hello", "column 1: expected value"),
        (r#"[{"t":1,"event":"paused"}]"#, "expected one JSON object per line"),
        ("{}", "missing field `t`"),
        (r#"{"t":1}"#, "missing field `event`"),
        (r#"{"t":1,"event":"notice"}"#, "missing field `text`"),
        (r#"{"t":1,"event":"notice","text":5}"#, "column 32: invalid type: integer `5`, expected a string"),
        (r#"{"t":1,"event":"notice","te"#, "column 27: EOF while parsing a string"),
        (r#"{"t":1,"event":"peer_expired","peer":""}"#, "peer:  is not a peer ID"),
        (r#"{"t":1,"event":"mode_changed","mode":"a\nb"}"#, "mode: a�b is not a mode"),
        (r#"{"t":1,"event":"record_expired","key":{"hex":"abc"}}"#, "key: abc is not pairs of hex digits"),
    ] {
        assert_eq!(read_str(line).expect_err(line).to_string(), message, "{line}");
    }
}

/// The path of an error is known for `closer`. It is not known for `count`, which belongs to a flattened type, or for
/// `phase`, which is checked after all fields have been read.
#[test]
fn invalid_field_is_found_with_and_without_error_path() {
    let peer = samples::peer(2);
    let read_rpc = |fields: &str| {
        read_str(&format!(r#"{{"t":1,"event":"rpc","direction":"out","kind":"GET_VALUE","peer":"{peer}",{fields}}}"#))
    };
    let invalid = |field: &str, reason: &str| DecodeError::InvalidField { field: field.into(), reason: reason.into() };
    let Ok(DecodedLine::Event(at, event)) = read_rpc(r#""phase":"answered""#) else { panic!("the line is valid") };

    let expected = DecodedLine::Partial(at, event.clone(), invalid("closer", " is not a peer ID"));
    assert_eq!(read_rpc(r#""phase":"answered","closer":[""]"#), Ok(expected));

    let result = read_rpc(r#""phase":"answered","count":"x""#);
    assert!(matches!(&result, Ok(DecodedLine::Partial(_, partial, _)) if *partial == event), "{result:?}");

    assert_eq!(read_rpc(r#""phase":"x""#), Err(invalid("phase", "x is not a phase of a message")));
}

#[test]
fn warnings_and_failed_dials_have_unique_codes() {
    let mut encoder = Encoder::default();
    let mut to_json = |event: &Event| -> serde_json::Value {
        serde_json::from_slice(encoder.encode(Timestamp(0), event, &Derived::Nothing)).expect("valid JSON")
    };

    let mut codes = BTreeSet::new();
    for warning in Warning::samples() {
        let line = to_json(&Event::Notice { warning: warning.clone() });
        assert_eq!(line["code"], warning.code(), "{line}");
        assert!(line["text"].is_string(), "{line}");
        assert!(codes.insert(warning.code()), "{line}");
    }

    let failures: BTreeSet<_> = Failure::samples().iter().map(Failure::code).collect();
    assert_eq!(failures.len(), Failure::samples().len());

    let line = to_json(&Event::CommandFinished { command_id: CommandId(1), answer: samples::refused_result() });
    assert_eq!(line["outcome"], "failed", "{line}");
    assert_eq!(line["failure"], "refused", "{line}");
}

#[test]
fn contradictory_outcome_is_ignored() {
    for (outcome, ok, code) in [
        ("ok", false, OutcomeCode::Failed),
        ("refused", true, OutcomeCode::Ok),
        ("refused", false, OutcomeCode::Refused),
    ] {
        let line =
            format!(r#"{{"t":0,"event":"command_finished","n":1,"ok":{ok},"outcome":"{outcome}","verdict":"said"}}"#);
        let answer = CommandReply::new(code, "said");
        assert_eq!(
            read_str(&line),
            Ok(DecodedLine::Event(Timestamp(0), Event::CommandFinished { command_id: CommandId(1), answer }))
        );
    }
}
