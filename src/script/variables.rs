//! Evaluates the variables that scripts show in captions and ask for in quizzes.

use std::ops::RangeInclusive;

use kadscope_engine::{
    command::{Command, NodeCommand, ScriptVariable, SessionCommand},
    dht::Key,
    event::RecordKind,
    format::{find_similar, list_names, pluralize},
    state::{DemoNetwork, Query, State, demo::LifecycleState},
};

/// The maximum number of nodes that an explanation lists by name.
const MAX_LISTED_NODES: usize = 8;

/// The placeholder for the result of the last query.
const VERDICT_PLACEHOLDER: &str = "{verdict}";

/// The kind and key of the record that a query stores or looks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordTarget {
    pub kind: RecordKind,
    pub key: Key,
}

/// Returns the record that a command stores or looks for.
pub fn record_target(command: &Command) -> Option<RecordTarget> {
    match command {
        Command::Node(NodeCommand::Put { key, .. } | NodeCommand::Get { key })
        | Command::Session(SessionCommand::PutFile { key, .. } | SessionCommand::GetToFile { key, .. }) => {
            Some(RecordTarget { kind: RecordKind::Value, key: key.clone() })
        }
        Command::Node(NodeCommand::Provide { key, .. } | NodeCommand::Providers { key }) => {
            Some(RecordTarget { kind: RecordKind::Provider, key: key.clone() })
        }
        _ => None,
    }
}

/// Replaces placeholders such as `{holders}` and `{verdict}` with their current values.
pub fn expand_variables(template: &str, state: &State, demo: &DemoNetwork, record: Option<&RecordTarget>) -> String {
    let mut text = template.to_owned();
    for variable in ScriptVariable::ALL {
        let placeholder = format!("{{{}}}", variable.word());
        if text.contains(&placeholder) {
            let is_known = !demo.is_starting() || matches!(variable, ScriptVariable::Nodes | ScriptVariable::K);
            let value = if is_known { evaluate(variable, state, demo, record).to_string() } else { "…".to_owned() };
            text = text.replace(&placeholder, &value);
        }
    }

    if text.contains(VERDICT_PLACEHOLDER) {
        let verdict = last_user_query(state).and_then(Query::format_result).unwrap_or_else(|| "no result yet".into());
        text = text.replace(VERDICT_PLACEHOLDER, &demo.render(&verdict));
    }
    text
}

/// Returns the feedback on the user's answer to a quiz. Without an answer, it only reveals the correct value.
pub fn quiz_feedback(
    given: Option<usize>,
    variable: ScriptVariable,
    state: &State,
    demo: &DemoNetwork,
    record: Option<&RecordTarget>,
) -> String {
    let correct = evaluate(variable, state, demo, record);
    format_feedback(given, variable, correct, explain_value(variable, state, demo, record))
}

/// Returns the feedback on a prediction of how many hops `query` takes.
pub fn prediction_feedback(given: Option<usize>, query: &Query) -> String {
    format_feedback(given, ScriptVariable::Hops, hop_count(query), None)
}

fn hop_count(query: &Query) -> usize {
    query.lookup().map_or(0, |lookup| lookup.hop_count().into())
}

fn format_feedback(given: Option<usize>, variable: ScriptVariable, correct: usize, reason: Option<String>) -> String {
    let explanation = reason.map_or_default(|text| format!(" ({text})"));
    // The question of a prediction is no longer on the screen, so its feedback has to say what it is about.
    let solution = match variable {
        ScriptVariable::Hops => format!("lookup took {}", pluralize(correct, "hop")),
        _ => format!("answer is {correct}{explanation}"),
    };

    match given {
        None => format!("The {solution}."),
        Some(given) if given == correct && variable.is_prediction() => format!("Yes, the {solution}."),
        Some(given) if given == correct => format!("Yes, {correct}."),
        Some(given) if close_answers(variable, correct).contains(&given) => format!("Close! The {solution}."),
        Some(_) => format!("No, the {solution}."),
    }
}

/// Returns the answers to a quiz that count as close.
pub fn close_answers(variable: ScriptVariable, correct: usize) -> RangeInclusive<usize> {
    let tolerance = (correct / 8).max(variable.is_prediction().into());
    correct.saturating_sub(tolerance)..=correct + tolerance
}

/// A word in braces that is probably a misspelled variable.
pub struct MisspelledVariable<'a> {
    pub name: &'a str,
    pub suggestion: &'static str,
}

/// Finds the first word in braces that resembles the name of a variable without matching it.
pub fn find_misspelled_variable(text: &str) -> Option<MisspelledVariable<'_>> {
    text.split('{')
        .skip(1)
        .filter_map(|rest| rest.split_once('}'))
        .map(|(name, _)| name)
        .filter(|name| variable_names().all(|known| known != *name))
        .find_map(|name| Some(MisspelledVariable { name, suggestion: closest_variable_name(name)? }))
}

fn variable_names() -> impl Iterator<Item = &'static str> {
    ScriptVariable::ALL.into_iter().map(ScriptVariable::word).chain(["verdict"])
}

fn closest_variable_name(word: &str) -> Option<&'static str> {
    if word.len() <= 1 {
        return None;
    }

    find_similar(word, variable_names())
}

/// Returns the most recent query that a command started.
pub fn last_user_query(state: &State) -> Option<&Query> {
    state.queries.iter().filter(|query| query.is_from_command()).max_by_key(|query| query.id)
}

/// Returns a short explanation of a variable's value, if there is one.
fn explain_value(
    variable: ScriptVariable,
    state: &State,
    demo: &DemoNetwork,
    record: Option<&RecordTarget>,
) -> Option<String> {
    match variable {
        ScriptVariable::Holders => list_holders(record?, state, demo),
        ScriptVariable::Far => Some("about half, since the first bit is either 0 or 1".to_owned()),
        ScriptVariable::FarPeers => Some(format!("a bucket has {} slots", state.session.k)),
        ScriptVariable::Peers => format_sum(state.buckets.iter().map(|bucket| bucket.entries.len())),
        ScriptVariable::Asked => {
            let lookup = last_user_query(state)?.lookup()?;
            let requests_in_step = |step| lookup.peers.values().filter(|peer| peer.step == step).count();
            let sum = format_sum((1..=lookup.steps.last).map(requests_in_step))?;
            Some(format!("{sum}, step by step"))
        }
        ScriptVariable::Nodes | ScriptVariable::K | ScriptVariable::Hops => None,
    }
}

/// Lists the nodes that hold a record, or returns `None` if no node does.
fn list_holders(record: &RecordTarget, state: &State, demo: &DemoNetwork) -> Option<String> {
    let own_index = demo.index_of(&state.session.peer);
    let (own, others): (Vec<_>, Vec<_>) =
        demo.holders(record.kind, &record.key).partition(|index| Some(*index) == own_index);
    let names = list_names(others.iter().map(|index| demo.node_name(*index)), MAX_LISTED_NODES, 0);
    match (own.is_empty(), others.is_empty()) {
        (true, true) => None,
        (true, false) => Some(names),
        (false, true) => Some("your own node".to_owned()),
        (false, false) => Some(format!("your own node, plus {names}")),
    }
}

/// Formats the terms as `1 + 2 + 3`, or returns `None` if there are fewer than two.
fn format_sum(terms: impl Iterator<Item = usize>) -> Option<String> {
    let terms: Vec<String> = terms.map(|term| term.to_string()).collect();
    (terms.len() > 1).then(|| terms.join(" + "))
}

/// Returns the current value of a variable. `record` is what the script's last query stored or looked for.
pub fn evaluate(variable: ScriptVariable, state: &State, demo: &DemoNetwork, record: Option<&RecordTarget>) -> usize {
    match variable {
        ScriptVariable::Nodes if demo.is_starting() => demo.initial_size,
        ScriptVariable::Nodes => demo.count(LifecycleState::Running),
        ScriptVariable::K => state.session.k,
        ScriptVariable::Holders => record.map_or(0, |record| demo.holders(record.kind, &record.key).count()),
        ScriptVariable::Peers => state.buckets.entry_count(),
        ScriptVariable::Far => demo.count_running_with_cpl(&state.position, 0),
        ScriptVariable::FarPeers => state.buckets.get(0).map_or(0, |bucket| bucket.entries.len()),
        ScriptVariable::Asked => last_user_query(state).map_or(0, |query| query.lookup_requests() as usize),
        ScriptVariable::Hops => last_user_query(state).map_or(0, hop_count),
    }
}
