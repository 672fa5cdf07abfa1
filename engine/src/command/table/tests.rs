//! Tests for the command table and for looking up commands by name.

use std::{collections::HashSet, iter};

use super::*;
use crate::command::{CompletionSources, Context, complete, parse};

#[test]
fn command_names_are_unique() {
    let mut names = HashSet::new();
    for name in COMMANDS.iter().flat_map(CommandSpec::names) {
        assert!(names.insert(name), "{name} is defined twice");
        assert_eq!(name, name.to_lowercase());
    }
}

#[test]
fn every_example_parses_as_its_command() {
    for spec in COMMANDS {
        assert_eq!(command_for_line(spec.example).map(|found| found.name), Some(spec.name));
        parse(spec.example, Context::syntax_only()).expect(spec.example);
    }
}

#[test]
fn hint_requires_complete_name() {
    for (line, name) in [
        ("put", Some("put")),
        (" PUT a", Some("put")),
        ("GET_PROVIDERS x", Some("providers")),
        ("PUT_PROVIDER x", Some("provide")),
        ("?", Some("help")),
        ("pu", None),
        ("puts a", None),
        ("", None),
    ] {
        assert_eq!(command_for_line(line).map(|spec| spec.name), name, "{line}");
    }
}

#[test]
fn suggests_command_for_mistyped_name() {
    for (word, name) in [
        ("gte", Some("get")),
        ("PUTT", Some("put")),
        ("boostrap", Some("bootstrap")),
        ("provders", Some("providers")),
        ("frobnicate", None),
        ("xyzzy", None),
        ("foo", None),
        ("grün", None),
    ] {
        assert_eq!(suggest(word).map(|spec| spec.name), name, "{word}");
    }
}

#[test]
fn flag_may_stand_on_either_side() {
    for (name, flag, arguments) in
        [("kill", "--silent", "n3 n4"), ("spawn", "--paused", "3"), ("be", "--disjoint-paths", "n3")]
    {
        let leading = parse(&format!("{name} {flag} {arguments}"), Context::syntax_only()).expect(name);
        assert!(leading.to_string().contains(flag), "{leading}");
        assert_eq!(parse(&format!("{name} {arguments} {flag}"), Context::syntax_only()), Ok(leading));
    }
}

#[test]
fn every_option_is_completed() {
    for spec in COMMANDS {
        let line = format!("{} --", spec.name);
        let sources = CompletionSources { keys: &mut iter::empty(), peers: &mut iter::empty(), names: &[], ids: None };
        let candidates = complete(&line, line.len(), sources).candidates;

        let in_usage = spec.arguments.split(['[', ']', ' ']).filter(|word| word.starts_with("--"));
        for option in in_usage.chain(spec.options.iter().map(|option| option.name)) {
            assert!(candidates.iter().any(|candidate| candidate.word == option), "{line}: {option}");
        }
    }
}

#[test]
fn only_the_options_of_a_command_may_have_the_dash_of_a_slide() {
    let parsed = |line: &str| parse(line, Context::syntax_only()).expect(line);
    for (line, meaning) in [
        ("put –file notes.txt doc", "put --file notes.txt doc"),
        ("get doc —output notes.txt", "get doc --output notes.txt"),
        ("provide –region doc", "provide --region doc"),
        ("put –output –file", r#"put "–output" "–file""#),
        ("put --FILE a", r#"put "--FILE" a"#),
        (r#"put "–file" a"#, "put 0xe2809366696c65 a"),
    ] {
        assert_eq!(parsed(line), parsed(meaning));
        assert_eq!(parsed(&parsed(line).to_string()), parsed(line));
    }
}
