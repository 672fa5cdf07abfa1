//! The values of the numbers that scripts ask for and show.

use kadscope_engine::{
    command::{Command, Figure, NodeCommand},
    dht::{Key, some_names},
    state::{
        DemoNetwork, Query, State,
        demo::{Holding, Life},
    },
};

/// Nodes that a reason lists by name at most.
const NAMED: usize = 8;

/// What a query stores or looks for, and its key.
pub type Held = (Holding, Key);

/// Returns what a command stores or looks for.
pub fn held_by(command: &Command) -> Option<Held> {
    match command {
        Command::Node(NodeCommand::Put { key, .. } | NodeCommand::Get { key }) => Some((Holding::Value, key.clone())),
        Command::Node(NodeCommand::Provide { key } | NodeCommand::Providers { key }) => {
            Some((Holding::Provider, key.clone()))
        }
        _ => None,
    }
}

/// Stands for the result of the last query in a text.
const VERDICT: &str = "{verdict}";

/// Returns a text with current values in place of figures, such as `{holders}`, and of `{verdict}`.
pub fn filled(text: &str, state: &State, demo: &DemoNetwork, held: Option<&Held>) -> String {
    let mut text = text.to_owned();
    for figure in Figure::ALL {
        let name = format!("{{{}}}", figure.word());
        if text.contains(&name) {
            text = text.replace(&name, &value(figure, state, demo, held).to_string());
        }
    }
    if text.contains(VERDICT) {
        let verdict = last_query(state).and_then(Query::said).unwrap_or_else(|| "no result yet".to_owned());
        text = text.replace(VERDICT, &verdict);
    }
    text
}

/// Compares a viewer's number with the value of a figure. Without a number, says the value.
pub fn answer(given: Option<usize>, figure: Figure, state: &State, demo: &DemoNetwork, held: Option<&Held>) -> String {
    let right = value(figure, state, demo, held);
    let why = reason(figure, state, demo, held).map_or(String::new(), |why| format!(" ({why})"));
    match given {
        None => format!("The answer is {right}{why}."),
        Some(given) if given == right => format!("Yes, {right}."),
        Some(given) if given.abs_diff(right) <= right / 8 => format!("Close! The answer is {right}{why}."),
        Some(_) => format!("No, the answer is {right}{why}."),
    }
}

/// Returns a word in braces that is nearly the name of a figure, and that name.
pub fn mistyped(text: &str) -> Option<(&str, &'static str)> {
    let known = || Figure::ALL.into_iter().map(Figure::word).chain(["verdict"]);
    let in_braces = text.split('{').skip(1).filter_map(|rest| rest.split_once('}')).map(|(word, _)| word);
    let meant = |word: &str| {
        let far = if word.len() < 6 { 1 } else { 2 }; // as many typos as in a command
        let near = known().filter(|known| word.len() > 1 && strsim::osa_distance(word, known) <= far);
        near.min_by_key(|known| strsim::osa_distance(word, known))
    };
    in_braces.filter(|word| known().all(|known| known != *word)).find_map(|word| Some((word, meant(word)?)))
}

/// Returns the latest query that was typed.
fn last_query(state: &State) -> Option<&Query> {
    state.queries.iter().filter(|query| query.is_commanded()).max_by_key(|query| query.id)
}

/// Returns why a figure has its value, if that can be said in a few words.
fn reason(figure: Figure, state: &State, demo: &DemoNetwork, held: Option<&Held>) -> Option<String> {
    let me = demo.number(&state.session.peer);
    let sum = |parts: Vec<usize>| {
        (parts.len() > 1).then(|| parts.iter().map(ToString::to_string).collect::<Vec<_>>().join(" + "))
    };
    match figure {
        Figure::Holders => {
            let (what, key) = held?;
            let (own, others): (Vec<_>, Vec<_>) = demo.holders(*what, key).partition(|number| Some(*number) == me);
            let names = some_names(others.iter().map(|number| format!("n{number}")), NAMED, 0);
            match (own.is_empty(), others.is_empty()) {
                (true, true) => None,
                (true, false) => Some(names),
                (false, true) => Some("your own node".to_owned()),
                (false, false) => Some(format!("your own node, plus {names}")),
            }
        }
        Figure::Far => Some("about half, since the first bit is either 0 or 1".to_owned()),
        Figure::FarPeers => Some(format!("a bucket has {} slots", state.session.k)),
        Figure::Peers => sum(state.buckets.iter().map(|bucket| bucket.entries.len()).collect()),
        Figure::Asked => {
            let lookup = last_query(state)?.lookup()?;
            let asked_in = |step| lookup.hops.values().filter(|hop| hop.step == step).count();
            sum((1..=lookup.steps.last).map(asked_in).collect()).map(|sum| format!("{sum}, step by step"))
        }
        Figure::Nodes | Figure::K => None,
    }
}

/// Returns the current value of a figure. `held` is what the script's last query stored or looked for.
pub fn value(figure: Figure, state: &State, demo: &DemoNetwork, held: Option<&Held>) -> usize {
    match figure {
        Figure::Nodes if demo.is_building() => demo.wanted,
        Figure::Nodes => demo.count(Life::Alive),
        Figure::K => state.session.k,
        Figure::Holders => held.map_or(0, |(what, key)| demo.holders(*what, key).count()),
        Figure::Peers => state.buckets.entries(),
        Figure::Far => demo.count_beside(&state.position, 0),
        Figure::FarPeers => state.buckets.get(0).map_or(0, |bucket| bucket.entries.len()),
        Figure::Asked => last_query(state).map_or(0, |query| query.asked as usize),
    }
}
