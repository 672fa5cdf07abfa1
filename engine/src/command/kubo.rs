//! Names the equivalent of a Kubo command.

/// The words that may precede a Kubo command, in order. Each group is optional.
const PREFIXES: [&[&str]; 2] = [&["ipfs"], &["routing", "dht"]];

/// Kubo's commands, each with the kadscope command that does the same.
const EQUIVALENTS: [(&[&str], &str); 13] = [
    (&["findprovs"], "providers CID"),
    (&["findpeer"], "closest PEER"),
    (&["query"], "closest KEY"),
    (&["stats", "dht"], "buckets"),
    (&["swarm", "peers"], "peers"),
    (&["swarm", "connect"], "dial MULTIADDR"),
    (&["name", "resolve"], "get /ipns/NAME"),
    (&["cat"], "providers CID"),
    (&["get"], "get KEY"),
    (&["put"], "put --file PATH KEY"),
    (&["provide"], "provide CID"),
    (&["ping"], "ping PEER"),
    (&["id"], "id"),
];

/// Returns the message for a line that starts with a Kubo command.
pub(super) fn explain_kubo_command<'a>(words: impl Iterator<Item = &'a str>) -> Option<String> {
    // Two prefixes and a command of two words are the longest form.
    let typed: Vec<String> = words.take(4).map(str::to_ascii_lowercase).collect();
    let typed: Vec<&str> = typed.iter().map(String::as_str).collect();

    let mut start = 0;
    for prefixes in PREFIXES {
        if typed.get(start).is_some_and(|word| prefixes.contains(word)) {
            start += 1;
        }
    }
    let (command, equivalent) = EQUIVALENTS.iter().find(|(command, _)| typed[start..].starts_with(command))?;
    let name = typed[..start + command.len()].join(" ");
    Some(format!("unknown command {}; instead of Kubo's `{name}`, use `{equivalent}`", typed[0]))
}

#[cfg(test)]
mod tests {
    use crate::command::{Context, parse};

    #[test]
    fn kubo_commands_name_their_equivalent() {
        for (command, equivalent) in [
            ("findprovs bafkqaaa", "`providers CID`"),
            ("findpeer x", "`closest PEER`"),
            ("query x", "`closest KEY`"),
            ("stats dht", "`buckets`"),
            ("swarm peers", "`peers`"),
            ("name resolve k51", "`get /ipns/NAME`"),
        ] {
            for prefix in ["", "ipfs ", "ipfs routing ", "$ IPFS dht "] {
                let line = format!("{prefix}{command}");
                let message = parse(&line, Context::syntax_only()).expect_err(&line).message;
                assert!(message.ends_with(equivalent), "{line}: {message}");
            }
        }
    }
}
