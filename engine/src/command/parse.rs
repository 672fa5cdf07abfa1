//! Parses a command line. The command name is handled here, and its arguments in `arguments`.

use std::ops::Range;

use super::{
    Command, Context, NodeCommand, error::ParseError, interpretation::Interpretation, kubo::explain_kubo_command,
    pasted, spec::arguments::ArgumentReader, table, words::Words,
};
use crate::{
    dht::{IdSpace, Key, name::Name},
    format::sanitize_input,
};

/// Parses a command line.
///
/// # Errors
/// Returns an error that points at the offending word and says what was expected instead.
pub fn parse(line: &str, context: Context) -> Result<Command, ParseError> {
    let error = match parse_strict(line, context) {
        Ok(command) => return Ok(command),
        Err(error) => error,
    };

    // An unexpected `#` after a complete command starts a comment.
    if line.get(error.span.clone()) == Some("#")
        && let Ok(command) = parse_strict(&line[..error.span.start], context)
    {
        return Ok(command);
    }

    let starts_with_command = table::command_for_line(line).is_some();
    if starts_with_command && let Some(span) = find_second_command(line) {
        return Err(ParseError::new(span, "type one command per line"));
    }
    Err(explain_full_width(line, &error, context).unwrap_or(error))
}

/// Points out the full-width characters in a refused word, which Chinese and Japanese input methods type in place of
/// ASCII. The original message is kept only if the word would be refused in ASCII too.
fn explain_full_width(line: &str, error: &ParseError, context: Context) -> Option<ParseError> {
    let word = line.get(error.span.clone())?;
    let hint = full_width_hint(word)?;
    let mut corrected = line.to_owned();
    corrected.replace_range(error.span.clone(), &to_half_width(word));
    let is_still_refused = parse_strict(&corrected, context).is_err_and(|other| other.span.start == error.span.start);
    let message = if is_still_refused { format!("{error} ({hint})") } else { hint };
    Some(ParseError::new(error.span.clone(), message))
}

/// Returns a sentence that gives the ASCII form of a word, if the word has a full-width character.
pub fn full_width_hint(word: &str) -> Option<String> {
    let ascii = to_half_width(word);
    let [typed, plain] = [word, &ascii].map(sanitize_input);
    (ascii != word).then(|| format!("`{typed}` has a full-width character; its ASCII form is `{plain}`"))
}

/// Replaces the full-width forms of ASCII characters with those characters.
pub fn to_half_width(text: &str) -> String {
    let offset = u32::from('！') - u32::from('!');
    let convert = |character: char| match character {
        '！'..='～' => char::from_u32(u32::from(character) - offset).unwrap_or(character),
        _ => character,
    };
    text.chars().map(convert).collect()
}

/// Parses a key as `providers` does, which accepts all of its forms.
pub fn parse_key(text: &str, ids: Option<IdSpace>) -> Option<Key> {
    let context = Context { ids, ..Context::syntax_only() };
    let mut arguments = ArgumentReader::new(text, Words::new(text), &table::PROVIDERS, context);
    let key = arguments.content_key().ok()?;
    arguments.is_at_end().then_some(key)
}

/// Parses a line without allowing a trailing comment.
fn parse_strict(line: &str, context: Context) -> Result<Command, ParseError> {
    let mut words = pasted::command_words(line);
    let Some(name) = words.next() else {
        return Err(ParseError::new(line.len()..line.len(), "type a command, or `help` for a list"));
    };
    let Some(spec) = table::find(name.raw) else {
        return Err(match explain_kubo_command(pasted::command_words(line).map(|word| word.raw)) {
            Some(message) => ParseError::new(name.span, message),
            None => table::unknown_command(name.raw, name.span),
        });
    };

    let mut arguments = ArgumentReader::new(line, words, spec, context);
    let command = (spec.parse)(&mut arguments)?;
    arguments.expect_end()?;
    Ok(command)
}

/// Returns how the key or peer in a line is interpreted, even if the line is incomplete or invalid.
pub fn interpret(line: &str, context: Context) -> Option<Interpretation> {
    let mut words = pasted::command_words(line);
    let spec = table::find(words.next()?.raw)?;

    let mut arguments = ArgumentReader::new(line, words, spec, context);
    // Errors are ignored here because they are reported when the line is run.
    let _ = (spec.parse)(&mut arguments);
    arguments.interpretation
}

/// Limit on the separators examined when searching for a second command. A long value may contain any number of them.
const MAX_SEPARATORS: usize = 100;

/// Returns the byte range of the first command name that follows a `;` or `&&`.
pub(super) fn find_second_command(line: &str) -> Option<Range<usize>> {
    for (index, separator) in line.match_indices([';', '&']).take(MAX_SEPARATORS) {
        let after_separator = index + separator.len();
        if line[after_separator..].starts_with('&') {
            continue;
        }

        if let Some(word) = Words::starting_at(line, after_separator).next()
            && table::find(word.raw).is_some()
        {
            return Some(word.span);
        }
    }
    None
}

fn is_ttl_option(word: &str) -> bool {
    matches!(word.split('=').next(), Some("--ttl" | "--record-ttl" | "--expire" | "--expires"))
}

/// Returns a warning if the unquoted value or text of a line contains something that was probably not meant to be part
/// of it: a comment, a second command or a misplaced option.
pub fn free_text_warning(line: &str) -> Option<String> {
    const TTL_ADVICE: &str = "to set the TTL, start kadscope with --record-ttl";

    let mut words = pasted::command_words(line);
    let spec = table::find(words.next()?.raw)?;

    let is_free_text = |argument: &str| argument == "VALUE" || argument.starts_with("TEXT");
    let leading_words = spec.arguments.split_whitespace().position(is_free_text)?;
    if words.peek().is_some_and(|word| spec.find_option(word.raw) == Some("--region")) {
        words.next();
    }
    if let Some(word) = words.peek()
        && spec.name == "put"
        && (word.raw.starts_with("--") || spec.find_option(word.raw) == Some("--file"))
    {
        let key = sanitize_input(word.raw);
        let advice = match word.raw.split('=').next() {
            _ if is_ttl_option(word.raw) => TTL_ADVICE,
            Some("--file") => "to store a file, use `put --file PATH KEY`",
            Some("--quorum") => "to set the quorum, run `quorum` first",
            _ => "the only options are `--region` and `--file PATH`",
        };
        let warning = format!("put: `{key}` is treated as the key; {advice}");
        return (spec.find_option(word.raw) != Some("--file")).then_some(warning);
    }
    for _ in 0..leading_words {
        words.next();
    }

    let text = words.take_rest()?;
    if !text.is_bare() {
        return None;
    }
    if let Some(word) = Words::new(text.raw).find(|word| spec.name == "put" && is_ttl_option(word.raw)) {
        return Some(format!("put: `{}` is treated as part of the value; {TTL_ADVICE}", sanitize_input(word.raw)));
    }
    if spec.name == "put" && Words::new(text.raw).any(|word| spec.find_option(word.raw) == Some("--region")) {
        return Some(
            "put: `--region` is treated as part of the value; to use it as an option, put it before the key".to_owned(),
        );
    }

    let (span, description) = match Words::new(text.raw).find(|word| word.raw == "#") {
        Some(comment) => (comment.span, "the comment"),
        None => (find_second_command(text.raw)?, "each command"),
    };
    let suspect = sanitize_input(&text.raw[span.start..]);
    Some(format!("{}: `{suspect}` is treated as part of the text; put {description} on its own line", spec.name))
}

/// Returns whether a line is one of those with which a lesson paces a query: `pause`, a single `step`, or `resume`.
pub fn is_pacing_line(line: &str) -> bool {
    let command = parse(line, Context::syntax_only());
    matches!(command, Ok(Command::Node(NodeCommand::Pause | NodeCommand::Step { steps: 1 } | NodeCommand::Resume)))
}

/// How a key was typed. The key itself is only a multihash, so this text cannot be recovered from it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TypedKey {
    Cid(String),
    /// `hash:TEXT`, which is shortened if it is long.
    Hashed(String),
}

/// Returns the key of a line together with its typed form, if that is a CID or `hash:TEXT`.
pub fn typed_key(line: &str) -> Option<(Key, TypedKey)> {
    match interpret(line, Context::syntax_only())? {
        Interpretation::Hashed { key, word } => Some((key, TypedKey::Hashed(word))),
        Interpretation::Name(name) => match &name {
            Name::Content(cid) => Some((name.key(), TypedKey::Cid(cid.to_string()))),
            Name::ContentOrPeer(hash) => Some((name.key(), TypedKey::Cid(hash.to_base58()))),
            Name::Peer(_) | Name::Record(..) => None,
        },
        Interpretation::Id(..)
        | Interpretation::ResemblesName
        | Interpretation::NodeCount(_)
        | Interpretation::CidAsText => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        command::{
            ChangeFilter, DemoCommand, Destination, DialTarget, Expectation, KeySelector, Listing, ModeChoice,
            NameMatch, NodeCommand, NodeSelector, PlainKey, SessionCommand, parse_node_index,
        },
        dht::{Key, PeerId},
        event::{NodeIndex, Quorum, verdict::OutcomeCode},
    };

    const PEER: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    const OTHER_PEER: &str = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

    fn peer() -> PeerId {
        PEER.parse().expect("a peer id")
    }

    fn find_peer(word: &str) -> NameMatch {
        match word {
            "n7" | "nXTN" => NameMatch::One(peer()),
            "same" => NameMatch::Many(3),
            _ => NameMatch::None,
        }
    }

    /// Asserts that both lines are valid and parse to the same command.
    #[track_caller]
    fn assert_equivalent(line: &str, equivalent: &str) {
        let command = parse(line, Context::new(&find_peer)).expect(line);
        assert_eq!(Ok(command), parse(equivalent, Context::new(&find_peer)), "{line}");
    }

    #[test]
    fn parses_node_commands() {
        let address = || "/ip4/127.0.0.1/tcp/4001".parse().expect("an address");
        let put =
            |key: &str, value: &[u8]| NodeCommand::Put { key: Key::new(key), value: value.to_vec(), in_region: false };
        for (line, expected) in [
            ("get greeting", NodeCommand::Get { key: Key::new("greeting") }),
            ("  GET   grün  ", NodeCommand::Get { key: Key::new("grün") }),
            ("get #a", NodeCommand::Get { key: Key::new("#a") }),
            ("get 0x00fF", NodeCommand::Get { key: Key::new(vec![0, 255]) }),
            ("get \"0x00fF\"", NodeCommand::Get { key: Key::new("0x00fF") }),
            ("get hash:hello", NodeCommand::Get { key: Key::sha256_multihash("hello") }),
            ("get hash:'two words'", NodeCommand::Get { key: Key::sha256_multihash("two words") }),
            ("get 'hash:hello'", NodeCommand::Get { key: Key::new("hash:hello") }),
            ("put a  hello  world ", put("a", b"hello  world")),
            ("put 'a b' \" hello \" ", put("a b", b" hello ")),
            ("put a it's", put("a", b"it's")),
            ("put a 0x0102", put("a", &[1, 2])),
            ("put a hash:b", put("a", b"hash:b")),
            ("put a \"\"", put("a", b"")),
            ("PUT_PROVIDER a", NodeCommand::Provide { key: Key::new("a"), in_region: false }),
            ("provide a --region", NodeCommand::Provide { key: Key::new("a"), in_region: true }),
            ("provide --region a", NodeCommand::Provide { key: Key::new("a"), in_region: true }),
            ("Get_Providers a", NodeCommand::Providers { key: Key::new("a") }),
            ("closest n7", NodeCommand::Closest { key: Key::new(peer().to_bytes()) }),
            ("closest nXTN", NodeCommand::Closest { key: Key::new(peer().to_bytes()) }),
            ("closest \"nXTN\"", NodeCommand::Closest { key: Key::new("nXTN") }),
            ("closest 11", NodeCommand::Closest { key: Key::new("11") }),
            ("closest nobody", NodeCommand::Closest { key: Key::new("nobody") }),
            ("bootstrap", NodeCommand::Bootstrap),
            ("dial /ip4/127.0.0.1/tcp/4001", NodeCommand::Dial(DialTarget::Address(address()))),
            ("add n7 /ip4/127.0.0.1/tcp/4001", NodeCommand::Add { peer: peer(), address: Some(address()) }),
            ("forget nXTN", NodeCommand::Forget { peer: peer() }),
            ("rm a", NodeCommand::Remove { key: Key::new("a") }),
            ("unprovide a", NodeCommand::Unprovide { key: Key::new("a") }),
            ("mode Auto", NodeCommand::Mode(ModeChoice::Auto)),
            ("quorum all", NodeCommand::Quorum(Quorum::All)),
            ("quorum 3", NodeCommand::Quorum(Quorum::N(3.try_into().expect("not 0")))),
        ] {
            assert_eq!(parse(line, Context::new(&find_peer)), Ok(Command::Node(expected)), "{line}");
        }
    }

    #[test]
    fn file_options_precede_the_key() {
        let key = Key::new("k");
        let put_file = |in_region| SessionCommand::PutFile { file: "a b".into(), key: key.clone(), in_region };
        let get_to = |destination| SessionCommand::GetToFile { destination, key: key.clone() };
        for (line, expected) in [
            ("put --file 'a b' k", put_file(false)),
            ("put --region --file 'a b' k", put_file(true)),
            ("put --file 'a b' --region k", put_file(true)),
            ("get --output out k", get_to(Destination::File("out".into()))),
            ("get k --output -", get_to(Destination::Stdout)),
            ("get --output '-' k", get_to(Destination::File("-".into()))),
        ] {
            let command = Command::Session(expected);
            assert_eq!(parse(line, Context::new(&find_peer)), Ok(command.clone()), "{line}");
            assert_eq!(parse(&command.to_string(), Context::new(&find_peer)), Ok(command), "{line}");
        }
        assert_equivalent("put k --file x", "put k '--file x'");
    }

    #[test]
    fn changes_takes_a_duration_and_a_peer() {
        let minutes = Some(std::time::Duration::from_secs(600));
        let any_word_is_a_peer = |_: &str| NameMatch::One(peer());
        for (line, period, peer) in [
            ("changes 10min", minutes, None),
            ("changes nXTN", None, Some(peer())),
            ("changes 10m nXTN", minutes, Some(peer())),
        ] {
            let expected = Command::Session(SessionCommand::Show(Listing::Changes(ChangeFilter { period, peer })));
            assert_eq!(parse(line, Context::new(&any_word_is_a_peer)), Ok(expected.clone()), "{line}");
            assert_eq!(parse(&expected.to_string(), Context::new(&find_peer)), Ok(expected), "{line}");
        }
    }

    #[test]
    fn host_and_port_are_a_tcp_address() {
        assert_equivalent("dial 10.0.0.1:4001", "dial /ip4/10.0.0.1/tcp/4001");
        assert_equivalent("ping [fd00::6]:4001", "ping /ip6/fd00::6/tcp/4001");
        assert_equivalent("table dht.example.org:4001", "table /dns/dht.example.org/tcp/4001");
        assert_equivalent("ask laptop:4001 user:7", "ask /dns/laptop/tcp/4001 'user:7'");
        assert_equivalent("closest laptop:4001", "closest 'laptop:4001'");

        for word in ["far:1", "holders:2", "hash:7", "10.0.0:4001", "laptop:70000", ":4001", "fd00::6:4001", "a/b:1"] {
            assert!(parse(&format!("dial {word}"), Context::new(&find_peer)).is_err(), "{word}");
        }
    }

    #[test]
    fn parses_expectations() {
        for (line, expected) in [
            ("expect ok", Expectation::Outcome(OutcomeCode::Ok)),
            ("expect  not_found ", Expectation::Outcome(OutcomeCode::NotFound)),
            ("expect not ok", Expectation::NotOutcome(OutcomeCode::Ok)),
            ("expect not", Expectation::Text("not".to_owned())),
            ("expect not okay", Expectation::Text("not okay".to_owned())),
            ("expect ok then", Expectation::Text("ok then".to_owned())),
            ("expect not ok then", Expectation::Text("not ok then".to_owned())),
            ("expect 'ok'", Expectation::Text("ok".to_owned())),
            ("expect not 'ok'", Expectation::Text("not 'ok'".to_owned())),
            ("expect OK", Expectation::Text("OK".to_owned())),
        ] {
            let command = Command::Session(SessionCommand::Expect(expected));
            assert_eq!(parse(line, Context::new(&find_peer)), Ok(command.clone()), "{line}");
            assert_eq!(parse(&command.to_string(), Context::new(&find_peer)), Ok(command), "{line}");
        }
    }

    #[test]
    fn parses_aliases_and_full_peer_ids() {
        assert_eq!(parse("exit", Context::new(&find_peer)), Ok(Command::Session(SessionCommand::Quit)));
        assert_eq!(parse("?", Context::new(&find_peer)), Ok(Command::Session(SessionCommand::Help { topic: None })));

        let help = SessionCommand::Help { topic: Some("provide".to_owned()) };
        assert_eq!(parse("help put_provider", Context::new(&find_peer)), Ok(Command::Session(help)));

        let line = format!("forget {OTHER_PEER}");
        assert_eq!(parse(&line, Context::new(&find_peer)).map(|command| command.to_string()), Ok(line));
    }

    #[test]
    fn pasted_line_is_parsed_without_decorations() {
        for (line, equivalent) in [
            ("$ put a b", "put a b"),
            ("n0> put a b", "put a b"),
            ("1. `put a b`", "put a b"),
            ("get greeting # fetch it", "get greeting"),
            ("put a \"b\" # store it", "put a \"b\""),
            ("kill n3 # stop it", "kill n3"),
            ("table", "buckets"),
        ] {
            assert_equivalent(line, equivalent);
        }

        for (line, message) in [
            ("get a; get b", "type one command per line"),
            ("kill n3 && get b", "type one command per line"),
            ("$ gte a", "unknown command gte; did you mean get?"),
            ("$ kadscope demo", "this is a shell command; `quit` first, then run it in your shell"),
            ("get greeting #1", "get: unexpected argument #1 (usage: get KEY)"),
        ] {
            assert_eq!(parse(line, Context::new(&find_peer)).expect_err(line).to_string(), message);
        }
    }

    #[test]
    fn jump_accepts_displayed_time_format() {
        for (line, equivalent) in [
            ("jump 1:30", "jump 1m30s"),
            ("jump 0:00.5", "jump 500ms"),
            ("jump 0:59:59", "jump 59m59s"),
            ("jump 2:00:00", "jump 2h"),
            ("jump 14:05", "jump 14m5s"),
            ("jump −1:30", "jump -90s"),
            ("jump at 9:05", "jump at 09:05:00"),
        ] {
            assert_equivalent(line, equivalent);
        }

        for line in ["jump 1:", "jump :30", "jump 1:nan", "jump at 24:00", "jump at 5", "jump at", "wait 1:30"] {
            assert!(parse(line, Context::new(&find_peer)).is_err(), "{line}");
        }
    }

    #[test]
    fn speed_accepts_displayed_format() {
        for (line, power) in [("speed 2", 1), ("speed 1×", 0), ("speed 1/8×", -3), ("speed 0.5x", -1), ("speed 64", 6)]
        {
            assert_eq!(
                parse(line, Context::new(&find_peer)),
                Ok(Command::Session(SessionCommand::Speed { exponent: power })),
                "{line}"
            );
        }

        for line in ["speed", "speed 3", "speed 0", "speed 1/16", "speed 128", "speed -2", "speed nan", "speed 2/1"] {
            assert!(parse(line, Context::new(&find_peer)).is_err(), "{line}");
        }
    }

    #[test]
    fn options_ignore_case_and_accept_single_dashes() {
        for (line, equivalent) in [
            ("record OFF", "record off"),
            ("copies Off", "copies off"),
            ("copies --PROVIDERS a", "copies --providers a"),
            ("churn OFF", "churn off"),
            ("kill --Silent n7", "kill --silent n7"),
            ("kill —silent n7", "kill --silent n7"),
            ("copies —providers a", "copies --providers a"),
            ("copies a –PROVIDERS —every 30s", "copies --providers a --every 30s"),
            ("export a.json —last 5m", "export a.json --last 5m"),
            ("screen a.svg —light", "screen a.svg --light"),
            ("crawl –tables", "crawl --tables"),
        ] {
            assert_equivalent(line, equivalent);
        }

        let line = "copies \"OFF\"";
        assert_eq!(parse(line, Context::new(&find_peer)).map(|command| command.to_string()), Ok(line.to_owned()));
    }

    #[test]
    fn node_selectors_round_trip() {
        for (line, nodes) in [
            ("kill n7", NodeSelector::Range { first: 7, last: 7 }),
            ("kill n03-n9", NodeSelector::Range { first: 3, last: 9 }),
            ("kill n3–n4", NodeSelector::Range { first: 3, last: 4 }),
            ("kill n3—n4", NodeSelector::Range { first: 3, last: 4 }),
            ("kill n3−n4", NodeSelector::Range { first: 3, last: 4 }),
            ("kill n3\u{2011}n4", NodeSelector::Range { first: 3, last: 4 }),
            ("kill random:10", NodeSelector::Random(10)),
            ("kill holders:10", NodeSelector::ByKey { selector: KeySelector::Holders(10), key: None }),
            (
                "kill holders:half:a:b",
                NodeSelector::ByKey { selector: KeySelector::HalfOfHolders, key: Some(Key::new("a:b")) },
            ),
            ("kill closest:2:a", NodeSelector::ByKey { selector: KeySelector::Closest(2), key: Some(Key::new("a")) }),
            ("kill \"far:3:a b\"", NodeSelector::ByKey { selector: KeySelector::Far(3), key: Some(Key::new("a b")) }),
            ("kill far:3:0x00ff", NodeSelector::ByKey { selector: KeySelector::Far(3), key: Some(Key::new([0, 255])) }),
            (
                "kill far:3:hash:a",
                NodeSelector::ByKey { selector: KeySelector::Far(3), key: Some(Key::sha256_multihash("a")) },
            ),
            ("kill nXTN", NodeSelector::Peer(peer())),
        ] {
            let command = DemoCommand::Kill { silent: false, nodes: vec![nodes] };
            assert_eq!(parse(line, Context::new(&find_peer)), Ok(Command::Demo(command.clone())), "{line}");
            assert_eq!(parse(&command.to_string(), Context::new(&find_peer)), Ok(Command::Demo(command)), "{line}");
        }
        assert!(parse("be holders:1", Context::new(&find_peer)).is_ok());
    }

    #[test]
    fn sybils_take_only_plain_text_as_key() {
        for (line, key, count) in [("sybils coffee", "coffee", None), ("sybils 'a b' 25", "a b", Some(25))] {
            let command = DemoCommand::Sybils { key: PlainKey::new(key).expect("plain text"), count };
            assert_eq!(parse(line, Context::new(&find_peer)), Ok(Command::Demo(command)), "{line}");
        }

        let cid = "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";
        let ipns = "k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8";
        for key in ["0x00ff", "hash:a", "\u{12} a", "", PEER, cid, &cid[..40], &format!("/ipfs/{cid}")] {
            assert_eq!(PlainKey::new(key), None, "{key}");
        }

        for key in
            [&format!("/pk/{PEER}"), &format!("/ipns/{ipns}"), &format!("/ipns/{PEER}"), "/ipns/a", ipns, "/PK/a"]
        {
            for argument in [key.to_owned(), format!("\"{key}\""), format!("hash:{key}")] {
                let message =
                    parse(&format!("sybils {argument}"), Context::new(&find_peer)).expect_err("is refused").message;
                assert!(
                    message.starts_with(&format!("sybils: {} is not plain text", sanitize_input(&argument))),
                    "{message}"
                );
            }
        }
    }

    #[test]
    fn value_with_a_dash_stays_as_typed() {
        for (line, key) in
            [("get —providers", "—providers"), ("copies \"—providers\"", "—providers"), ("copies —", "—")]
        {
            let Ok(Command::Node(NodeCommand::Get { key: found } | NodeCommand::Copies { key: found, .. })) =
                parse(line, Context::new(&find_peer))
            else {
                panic!("{line}");
            };
            assert_eq!(found, Key::new(key), "{line}");
        }

        let value = "—last 5m".as_bytes().to_vec();
        assert_eq!(
            parse("put a —last 5m", Context::new(&find_peer)),
            Ok(Command::Node(NodeCommand::Put { key: Key::new("a"), value, in_region: false }))
        );
    }

    #[test]
    fn leading_tilde_expands_to_home_directory() {
        let home = std::env::home_dir().expect("a home");
        for line in ["export ~/a.json", "export \"~/a.json\""] {
            let export = SessionCommand::Export { file: home.join("a.json"), last: None };
            assert_eq!(parse(line, Context::new(&find_peer)), Ok(Command::Session(export)), "{line}");
        }

        for line in ["export ~a.json", "export a/~/b.json"] {
            assert_eq!(parse(line, Context::new(&find_peer)).map(|command| command.to_string()), Ok(line.to_owned()));
        }
    }

    #[test]
    fn help_accepts_words_from_descriptions() {
        for topic in
            ["xor", "IPFS", "bucket", "recording", "routing table", "shared prefix", "k-bucket", "leading bits"]
        {
            let help = SessionCommand::Help { topic: Some(topic.to_owned()) };
            assert_eq!(
                parse(&format!("help {topic}"), Context::new(&find_peer)),
                Ok(Command::Session(help)),
                "{topic}"
            );
        }
    }

    #[test]
    fn unknown_command_suggests_alternative() {
        for (line, message) in [
            ("¡™£", "this terminal sends ¡™£ for Option shortcuts; type the command instead: help, peers, buckets"),
            ("π", "this terminal sends π for Option shortcuts; type the command instead: pause"),
            ("kadscope learn copies", "this is a shell command; `quit` first, then run it in your shell"),
            ("cancel", "unknown command cancel; queries end by themselves, unless they are paused (type `resume`)"),
            ("ABORT 3", "unknown command ABORT; queries end by themselves, unless they are paused (type `resume`)"),
            ("gte a", "unknown command gte; did you mean get?"),
            ("§x", "unknown command §x; type `help` for a list"),
        ] {
            assert_eq!(parse(line, Context::new(&find_peer)).expect_err(line).to_string(), message);
        }
    }

    #[test]
    fn error_points_at_invalid_word() {
        for (line, word) in [
            ("  ", ""),
            ("gte a", "gte"),
            ("frobnicate", "frobnicate"),
            ("help frobnicate", "frobnicate"),
            ("put a", ""),
            ("PUT", ""),
            ("get a b", "b"),
            ("bootstrap now", "now"),
            ("put a 'b' c", "c"),
            ("get 0xabc", "0xabc"),
            ("get 0xag", "0xag"),
            ("get 0x", "0x"),
            ("get ''", "''"),
            ("get hash:", "hash:"),
            ("get \"a b", "\"a b"),
            ("get 'a'b", "'a'b"),
            ("forget same", "same"),
            ("closest same", "same"),
            ("forget abc", "abc"),
            ("forget n999", "n999"),
            ("forget wxyz", "wxyz"),
            ("dial here", "here"),
            ("dial ''", "''"),
            ("mode off", "off"),
            ("quorum 0", "0"),
            ("quorum few", "few"),
            ("kill n9-n3", "n9-n3"),
            ("kill n1 \"n2", "\"n2"),
            ("kill holders:0", "holders:0"),
            ("kill holders:", "holders:"),
            ("be holders:2", "holders:2"),
            ("be holders:half", "holders:half"),
            ("be far:half", "far:half"),
            ("be closest:2", "closest:2"),
            ("kill x", "x"),
            ("get a \u{202e}", "\u{202e}"),
        ] {
            let error = parse(line, Context::new(&find_peer)).expect_err(line);
            assert_eq!(&line[error.span], word, "{line}");
        }
    }

    #[test]
    fn suggested_address_has_no_control_characters() {
        for line in ["ask /ip4/a\0b a", "dial /ip6/a\u{1b}[2J/tcp/1", "dial /ip4/a/unix/\u{7}"] {
            let error = parse(line, Context::new(&find_peer)).expect_err(line);
            assert!(!error.message.contains(char::is_control), "{:?}", error.message);
        }
    }

    #[test]
    fn address_of_another_peer_is_rejected() {
        let line = |peer: &str| format!("add n7 /ip4/127.0.0.1/tcp/4001/p2p/{peer}");
        assert!(parse(&line(PEER), Context::new(&find_peer)).is_ok());
        assert!(parse(&format!("{}/p2p-circuit", line(OTHER_PEER)), Context::new(&find_peer)).is_ok());
        let error =
            parse(&line(OTHER_PEER), Context::new(&find_peer)).expect_err("the address belongs to another peer");
        let other: PeerId = OTHER_PEER.parse().expect("a peer id");
        assert_eq!(error.message, format!("add: this address belongs to another peer: {other}, not {}", peer()));
    }

    #[test]
    fn overlong_word_is_not_decoded() {
        let word = "z".repeat(64 * 1024);
        assert!(parse(&format!("closest {word}"), Context::new(&find_peer)).is_ok());
        assert!(parse(&format!("dial /p2p/{word}"), Context::new(&find_peer)).is_err());
    }

    #[test]
    fn parses_index_from_node_name() {
        for (name, number) in [("n0", 0), ("n7", 7), ("n007", 7), ("n12", 12)] {
            assert_eq!(parse_node_index(name), Some(NodeIndex(number)), "{name}");
        }

        for name in ["", "n", "7", "N7", "n+7", "n-7", "n7a", "nXTN", "n99999999999999999999999"] {
            assert_eq!(parse_node_index(name), None, "{name}");
        }
    }

    #[test]
    fn warns_about_option_after_key() {
        let warning = free_text_warning("put a --region b").expect("a warning");
        assert!(warning.contains("before the key"), "{warning}");

        assert_eq!(free_text_warning("put --region a b"), None);
        assert_eq!(free_text_warning("put a '--region b'"), None);
    }

    #[test]
    fn mistyped_file_options_show_their_syntax() {
        let warning = free_text_warning("put --file=a b").expect("a warning");
        assert!(warning.ends_with("`put --file PATH KEY`"), "{warning}");

        for (line, usage) in [("put --file a", "put --file PATH KEY)"), ("get --output=a b", "get --output PATH KEY)")]
        {
            let message = parse(line, Context::new(&|_| NameMatch::None)).expect_err(line).message;
            assert!(message.ends_with(usage), "{line}: {message}");
        }
    }

    #[test]
    fn warns_about_comment_or_command_in_value() {
        for (line, suspect) in [
            ("put greeting hello # stores it", "# stores it"),
            ("put a b; get a", "get a"),
            ("put a b && get a", "get a"),
            ("$ put a b;get a", "get a"),
            ("expect ok # it is there", "# it is there"),
        ] {
            let warning = free_text_warning(line).expect(line);
            assert!(warning.contains(&format!(": `{suspect}` is treated as part")), "{line}: {warning}");
        }

        for line in [
            "put a b",
            "put a \"b # c\"",
            "put tweet I like #libp2p",
            "put css a{color:red; top:0}",
            "get #",
            "put a",
            "put a R&D",
            "put a b;",
        ] {
            assert_eq!(free_text_warning(line), None, "{line}");
        }
    }
}
