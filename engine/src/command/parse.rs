//! Parses a line: the command's name here, its arguments in `arguments`.

use std::{fmt, ops::Range};

use super::{Command, arguments::ArgumentReader, copied, spec};
use crate::dht::{
    Key, PeerId,
    name::{Hash, Name, Namespace, spoken},
    printable,
};

/// Why a line cannot be parsed, and the word that is to blame.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{text}")]
pub struct ParseError {
    /// The byte range of the invalid word. Empty and at the end of the line if a word is missing.
    pub at: Range<usize>,
    /// The whole sentence. Typed words in it are [`printable`].
    pub text: String,
}

/// The result of looking up a peer by name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NameMatch {
    One(PeerId),
    None,
    /// This many peer IDs end in it.
    Many(usize),
}

/// Parses a line. `find` looks up a peer by a node's name, or by the last four or more characters of its ID.
///
/// # Errors
/// Returns the invalid word, and what was expected.
pub fn parse(line: &str, find: &dyn Fn(&str) -> NameMatch) -> Result<Command, ParseError> {
    parse_whole(line, find).or_else(|error| {
        if line.get(error.at.clone()) == Some("#")
            && let Ok(command) = parse_whole(&line[..error.at.start], find)
        {
            return Ok(command); // a comment after the arguments
        }
        let next = copied::second_command(line).filter(|_| spec::hint(line).is_some());
        Err(next.map_or(error, |at| ParseError { at, text: "type one command per line".to_owned() }))
    })
}

fn parse_whole(line: &str, find: &dyn Fn(&str) -> NameMatch) -> Result<Command, ParseError> {
    let mut words = copied::words_of(line);
    let Some(name) = words.next() else {
        return Err(ParseError { at: line.len()..line.len(), text: "type a command; help lists them".to_owned() });
    };
    let Some(spec) = spec::named(name.raw) else {
        return Err(unknown(name.raw, name.at));
    };
    let mut arguments = ArgumentReader::of(line, words, spec, find);
    let command = (spec.read)(&mut arguments)?;
    arguments.end()?;
    Ok(command)
}

/// How the key or peer of a line was interpreted, if it is more than its text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Meaning {
    Name(Name),
    /// The hash of a text, which is this key.
    Hashed(Key),
    /// Text, although it looks like a name: a mistyped one, or that of an unknown node.
    NearlyName,
    /// Text, although it is a CID: the command is about records, which are not stored under CIDs.
    TextOfCid,
}

/// Returns how the key or peer of a line is interpreted, even if the line has errors or is incomplete.
pub fn meaning(line: &str, find: &dyn Fn(&str) -> NameMatch) -> Option<Meaning> {
    let mut words = copied::words_of(line);
    let spec = spec::named(words.next()?.raw)?;
    let mut arguments = ArgumentReader::of(line, words, spec, find);
    let _ = (spec.read)(&mut arguments); // errors are reported when the line is run
    arguments.meaning
}

/// What a Mac types for Option with a digit or `P`, where the terminal does not send it as Alt, and the commands that do
/// the same as Alt with these keys.
const OPTION_KEYS: [(char, &str); 9] = [
    ('¡', "help"),
    ('™', "peers"),
    ('£', "buckets"),
    ('¢', "queries"),
    ('∞', "log"),
    ('§', "network"),
    ('¶', "records"),
    ('•', "requests"),
    ('π', "pause"),
];

/// Returns the error for an unknown command, with the one that was probably meant.
pub(super) fn unknown(name: &str, at: Range<usize>) -> ParseError {
    let word_of = |c| OPTION_KEYS.iter().find(|(typed, _)| *typed == c).map(|(_, word)| *word);
    let typed = printable(name);
    let text = match (name.chars().map(word_of).collect::<Option<Vec<_>>>(), spec::nearest(name)) {
        _ if name == "kadscope" => {
            "this line is for your shell, not for this prompt: `quit` first, then type it there".to_owned()
        }
        (Some(words), _) if !words.is_empty() => {
            let (keys, words) = (if words.contains(&"pause") { "" } else { ", or press F1 to F8" }, words.join(", "));
            format!("{typed} is what this terminal types for Option with a key. Type a word instead: {words}{keys}")
        }
        (_, Some(meant)) => format!("unknown command {typed}: did you mean {}?", meant.name),
        (_, None) => format!("unknown command {typed}: help lists them"),
    };
    ParseError { at, text }
}

impl fmt::Display for Meaning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let peer = |peer: &PeerId| format!("peer {peer}");
        let said = match self {
            Meaning::Name(Name::Content(cid)) => format!("CID → {}", Hash::of(cid)),
            Meaning::Name(Name::Peer(id)) => peer(id),
            Meaning::Name(Name::ContentOrPeer(id)) => format!("CID or peer → {}", spoken(&Key::new(id.to_bytes()))),
            Meaning::Name(Name::Record(Namespace::Ipns, id)) => format!("IPNS record of {}", peer(id)),
            Meaning::Name(Name::Record(Namespace::Pk, id)) => format!("public key of {}", peer(id)),
            Meaning::Hashed(key) => spoken(key),
            Meaning::NearlyName => "used as text: not a valid CID, nor a known peer or node".to_owned(),
            Meaning::TextOfCid => "used as text: values are not stored under CIDs; try provide or providers".to_owned(),
        };
        f.write_str(&said)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        command::{
            ByKey, DemoCommand, DialTarget, Expected, ModeChoice, NodeCommand as N, Nodes, PlainKey,
            SessionCommand as S, node_number,
        },
        dht::{Key, Quorum, verdict::Code},
    };

    const PEER: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    const OTHER: &str = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

    fn peer() -> PeerId {
        PEER.parse().expect("a peer id")
    }

    fn find(word: &str) -> NameMatch {
        match word {
            "n7" | "nXTN" => NameMatch::One(peer()),
            "same" => NameMatch::Many(3),
            _ => NameMatch::None,
        }
    }

    #[test]
    fn line_is_parsed_as_command() {
        let address = || "/ip4/127.0.0.1/tcp/4001".parse().expect("an address");
        let put = |key: &str, value: &[u8]| N::Put { key: Key::new(key), value: value.to_vec(), in_region: false };
        for (line, expected) in [
            ("get greeting", N::Get { key: Key::new("greeting") }),
            ("  GET   grün  ", N::Get { key: Key::new("grün") }),
            ("get #a", N::Get { key: Key::new("#a") }),
            ("get 0x00fF", N::Get { key: Key::new(vec![0, 255]) }),
            ("get \"0x00fF\"", N::Get { key: Key::new("0x00fF") }),
            ("get hash:hello", N::Get { key: Key::hash_of("hello") }),
            ("get hash:'two words'", N::Get { key: Key::hash_of("two words") }),
            ("get 'hash:hello'", N::Get { key: Key::new("hash:hello") }),
            ("put a  hello  world ", put("a", b"hello  world")),
            ("put 'a b' \" hello \" ", put("a b", b" hello ")),
            ("put a it's", put("a", b"it's")),
            ("put a 0x0102", put("a", &[1, 2])),
            ("put a hash:b", put("a", b"hash:b")),
            ("put a \"\"", put("a", b"")),
            ("PUT_PROVIDER a", N::Provide { key: Key::new("a") }),
            ("Get_Providers a", N::Providers { key: Key::new("a") }),
            ("closest n7", N::Closest { key: Key::new(peer().to_bytes()) }),
            ("closest nXTN", N::Closest { key: Key::new(peer().to_bytes()) }),
            ("closest \"nXTN\"", N::Closest { key: Key::new("nXTN") }),
            ("closest 11", N::Closest { key: Key::new("11") }),
            ("closest nobody", N::Closest { key: Key::new("nobody") }),
            ("bootstrap", N::Bootstrap),
            ("dial /ip4/127.0.0.1/tcp/4001", N::Dial(DialTarget::Address(address()))),
            ("add n7 /ip4/127.0.0.1/tcp/4001", N::Add { peer: peer(), address: address() }),
            ("forget nXTN", N::Forget { peer: peer() }),
            ("rm a", N::Remove { key: Key::new("a") }),
            ("unprovide a", N::Unprovide { key: Key::new("a") }),
            ("mode Auto", N::Mode(ModeChoice::Auto)),
            ("quorum all", N::Quorum(Quorum::All)),
            ("quorum 3", N::Quorum(Quorum::N(3.try_into().expect("not 0")))),
        ] {
            assert_eq!(parse(line, &find), Ok(Command::Node(expected)), "{line}");
        }
        for (line, expected) in [
            ("expect ok", Expected::Outcome(Code::Ok)),
            ("expect  not_found ", Expected::Outcome(Code::NotFound)),
            ("expect not ok", Expected::NotOutcome(Code::Ok)),
            ("expect not", Expected::Text("not".to_owned())),
            ("expect not okay", Expected::Text("not okay".to_owned())),
            ("expect ok then", Expected::Text("ok then".to_owned())),
            ("expect not ok then", Expected::Text("not ok then".to_owned())),
            ("expect 'ok'", Expected::Text("ok".to_owned())),
            ("expect not 'ok'", Expected::Text("not 'ok'".to_owned())),
            ("expect OK", Expected::Text("OK".to_owned())),
        ] {
            let command = Command::Session(S::Expect(expected));
            assert_eq!(parse(line, &find), Ok(command.clone()), "{line}");
            assert_eq!(parse(&command.to_string(), &find), Ok(command), "{line}");
        }
        assert_eq!(parse("exit", &find), Ok(Command::Session(S::Quit)));
        assert_eq!(parse("?", &find), Ok(Command::Session(S::Help { topic: None })));
        let help = S::Help { topic: Some("provide".to_owned()) };
        assert_eq!(parse("help put_provider", &find), Ok(Command::Session(help)));
        assert_eq!(parse(&format!("forget {OTHER}"), &find).map(|c| c.to_string()), Ok(format!("forget {OTHER}")));
    }

    #[test]
    fn copied_line_is_parsed_without_what_surrounds_it() {
        for (line, same) in [
            ("$ put a b", "put a b"),
            ("n0> put a b", "put a b"),
            ("1. `put a b`", "put a b"),
            ("get greeting # fetch it", "get greeting"),
            ("put a \"b\" # store it", "put a \"b\""),
            ("kill n3 # stop it", "kill n3"),
            ("table", "buckets"),
        ] {
            assert_eq!(parse(line, &find), parse(same, &find), "{line}");
            assert!(parse(line, &find).is_ok(), "{line}");
        }
        for (line, said) in [
            ("get a; get b", "type one command per line"),
            ("kill n3 && get b", "type one command per line"),
            ("$ gte a", "unknown command gte: did you mean get?"),
            ("$ kadscope demo", "this line is for your shell, not for this prompt: `quit` first, then type it there"),
            ("get greeting #1", "get: unexpected argument #1 (get KEY)"),
        ] {
            assert_eq!(parse(line, &find).expect_err(line).to_string(), said);
        }
    }

    #[test]
    fn moment_is_accepted_as_screen_shows_it() {
        for (line, same) in [
            ("jump 1:30", "jump 1m30s"),
            ("jump 0:00.5", "jump 500ms"),
            ("jump 0:59:59", "jump 59m59s"),
            ("jump 2:00:00", "jump 2h"),
            ("jump 14:05", "jump 14m5s"),
            ("jump −1:30", "jump -90s"),
            ("jump at 9:05", "jump at 09:05:00"),
        ] {
            assert_eq!(parse(line, &find), parse(same, &find), "{line}");
            assert!(parse(line, &find).is_ok(), "{line}");
        }
        for line in ["jump 1:", "jump :30", "jump 1:nan", "jump at 24:00", "jump at 5", "jump at", "wait 1:30"] {
            assert!(parse(line, &find).is_err(), "{line}");
        }
    }

    #[test]
    fn speed_is_accepted_as_screen_shows_it() {
        for (line, power) in [("speed 2", 1), ("speed 1×", 0), ("speed 1/8×", -3), ("speed 0.5x", -1), ("speed 64", 6)]
        {
            assert_eq!(parse(line, &find), Ok(Command::Session(S::Speed { power })), "{line}");
        }
        for line in ["speed", "speed 3", "speed 0", "speed 1/16", "speed 128", "speed -2", "speed nan", "speed 2/1"] {
            assert!(parse(line, &find).is_err(), "{line}");
        }
    }

    #[test]
    fn options_ignore_case_and_accept_single_dashes() {
        for (line, same) in [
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
            assert_eq!(parse(line, &find), parse(same, &find), "{line}");
            assert!(parse(line, &find).is_ok(), "{line}");
        }
        let line = "copies \"OFF\"";
        assert_eq!(parse(line, &find).map(|command| command.to_string()), Ok(line.to_owned()));
    }

    #[test]
    fn demo_nodes_are_selected_in_several_ways() {
        for (line, nodes) in [
            ("kill n7", Nodes::Range { first: 7, last: 7 }),
            ("kill n03-n9", Nodes::Range { first: 3, last: 9 }),
            ("kill n3–n4", Nodes::Range { first: 3, last: 4 }),
            ("kill n3—n4", Nodes::Range { first: 3, last: 4 }),
            ("kill n3−n4", Nodes::Range { first: 3, last: 4 }),
            ("kill n3\u{2011}n4", Nodes::Range { first: 3, last: 4 }),
            ("kill random:10", Nodes::Random(10)),
            ("kill holders:10", Nodes::ByKey { which: ByKey::Holders(10), key: None }),
            ("kill holders:half:a:b", Nodes::ByKey { which: ByKey::HalfOfHolders, key: Some(Key::new("a:b")) }),
            ("kill closest:2:a", Nodes::ByKey { which: ByKey::Closest(2), key: Some(Key::new("a")) }),
            ("kill \"far:3:a b\"", Nodes::ByKey { which: ByKey::Far(3), key: Some(Key::new("a b")) }),
            ("kill far:3:0x00ff", Nodes::ByKey { which: ByKey::Far(3), key: Some(Key::new([0, 255])) }),
            ("kill far:3:hash:a", Nodes::ByKey { which: ByKey::Far(3), key: Some(Key::hash_of("a")) }),
            ("kill nXTN", Nodes::Peer(peer())),
        ] {
            let command = DemoCommand::Kill { silent: false, nodes: vec![nodes] };
            assert_eq!(parse(line, &find), Ok(Command::Demo(command.clone())), "{line}");
            assert_eq!(parse(&command.to_string(), &find), Ok(Command::Demo(command)), "{line}");
        }
        assert!(parse("be holders:1", &find).is_ok());
    }

    #[test]
    fn sybils_take_only_plain_text_as_key() {
        for (line, key, count) in [("sybils coffee", "coffee", None), ("sybils 'a b' 25", "a b", Some(25))] {
            let command = DemoCommand::Sybils { key: PlainKey::of(key).expect("plain text"), count };
            assert_eq!(parse(line, &find), Ok(Command::Demo(command)), "{line}");
        }
        let cid = "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";
        let ipns = "k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8";
        for key in ["0x00ff", "hash:a", "\u{12} a", "", PEER, cid, &cid[..40], &format!("/ipfs/{cid}")] {
            assert_eq!(PlainKey::of(key), None, "{key}");
        }
        for key in
            [&format!("/pk/{PEER}"), &format!("/ipns/{ipns}"), &format!("/ipns/{PEER}"), "/ipns/a", ipns, "/PK/a"]
        {
            for typed in [key.to_owned(), format!("\"{key}\""), format!("hash:{key}")] {
                let fault = parse(&format!("sybils {typed}"), &find).expect_err("is refused").text;
                assert!(fault.starts_with(&format!("sybils: {} is not plain text", printable(&typed))), "{fault}");
            }
        }
    }

    #[test]
    fn value_with_a_dash_stays_as_typed() {
        for (line, key) in
            [("get —providers", "—providers"), ("copies \"—providers\"", "—providers"), ("copies —", "—")]
        {
            let Ok(Command::Node(N::Get { key: found } | N::Copies { key: found, .. })) = parse(line, &find) else {
                panic!("{line}");
            };
            assert_eq!(found, Key::new(key), "{line}");
        }
        let value = "—last 5m".as_bytes().to_vec();
        assert_eq!(
            parse("put a —last 5m", &find),
            Ok(Command::Node(N::Put { key: Key::new("a"), value, in_region: false }))
        );
    }

    #[test]
    fn home_folder_is_found_in_typed_paths() {
        let home = std::env::home_dir().expect("a home");
        for line in ["export ~/a.json", "export \"~/a.json\""] {
            let export = S::Export { file: home.join("a.json"), last: None };
            assert_eq!(parse(line, &find), Ok(Command::Session(export)), "{line}");
        }
        for line in ["export ~a.json", "export a/~/b.json"] {
            assert_eq!(parse(line, &find).map(|command| command.to_string()), Ok(line.to_owned()));
        }
    }

    #[test]
    fn help_searches_explanations() {
        for topic in ["xor", "IPFS", "bucket", "recording"] {
            let help = S::Help { topic: Some(topic.to_owned()) };
            assert_eq!(parse(&format!("help {topic}"), &find), Ok(Command::Session(help)), "{topic}");
        }
    }

    #[test]
    fn unknown_command_names_what_works() {
        for (line, said) in [
            (
                "¡™£",
                "¡™£ is what this terminal types for Option with a key. Type a word instead: help, peers, buckets, or press F1 to F8",
            ),
            ("π", "π is what this terminal types for Option with a key. Type a word instead: pause"),
            (
                "kadscope learn copies",
                "this line is for your shell, not for this prompt: `quit` first, then type it there",
            ),
            ("gte a", "unknown command gte: did you mean get?"),
            ("§x", "unknown command §x: help lists them"),
        ] {
            assert_eq!(parse(line, &find).expect_err(line).to_string(), said);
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
            let error = parse(line, &find).expect_err(line);
            assert_eq!(&line[error.at], word, "{line}");
        }
    }

    #[test]
    fn address_of_another_peer_is_refused() {
        let line = |at: &str| format!("add n7 /ip4/127.0.0.1/tcp/4001/p2p/{at}");
        assert!(parse(&line(PEER), &find).is_ok());
        assert!(parse(&format!("{}/p2p-circuit", line(OTHER)), &find).is_ok());
        let error = parse(&line(OTHER), &find).expect_err("another's");
        let other: PeerId = OTHER.parse().expect("a peer id");
        assert_eq!(error.text, format!("add: this address belongs to another peer: {other}, not {}", peer()));
    }

    #[test]
    fn overlong_word_is_not_decoded() {
        let word = "z".repeat(64 * 1024);
        assert!(parse(&format!("closest {word}"), &find).is_ok());
        assert!(parse(&format!("dial /p2p/{word}"), &find).is_err());
    }

    #[test]
    fn node_name_contains_its_number() {
        for (name, number) in [("n0", 0), ("n7", 7), ("n007", 7), ("n12", 12)] {
            assert_eq!(node_number(name), Some(number), "{name}");
        }
        for name in ["", "n", "7", "N7", "n+7", "n-7", "n7a", "nXTN", "n99999999999999999999999"] {
            assert_eq!(node_number(name), None, "{name}");
        }
    }
}
