//! Property tests for the command language: parsing never panics, errors point at valid positions, formatted commands
//! round-trip, and completions are valid.

use std::{num::NonZeroUsize, path::PathBuf, time::Duration};

use kadscope_engine::{
    command::{
        COMMANDS, ChangeFilter, Command, CompletionSources, Context, DemoCommand, Destination, DialTarget, DirectQuery,
        Expectation, JumpTarget, KeySelector, Listing, ModeChoice, NameMatch, Newcomers, NodeCommand, NodeSelector,
        PlainKey, SPEED_EXPONENTS, ScreenFormat, ScriptCommand, ScriptVariable, SessionCommand, command_for_line,
        complete, parse,
    },
    dht::{Key, Multiaddr},
    event::{CrawlPlan, Quorum, RecordKind, verdict::OutcomeCode},
    testing::peer,
};
use proptest::{
    collection::vec,
    option,
    prelude::*,
    sample::{Index, select},
    strategy::ValueTree as _,
    test_runner::TestRunner,
};

/// The CID of the text `hello`.
const CID: &str = "bafkreibm6jg3ux5qumhcn2b3flc3tyu6dmlb4xa7u5bf44yegnrjhc4yeq";
const IPNS_NAME: &str = "/ipns/k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8";

/// Stands in for the lookup of a peer by the end of its ID. Short words match no peer or are ambiguous.
fn find_peer(word: &str) -> NameMatch {
    match word.len() {
        0..4 => NameMatch::None,
        4..6 => NameMatch::Many(2),
        _ => NameMatch::One(peer(word.as_bytes()[0])),
    }
}

/// Generates lines that mix fragments of real commands with arbitrary text.
fn lines() -> impl Strategy<Value = String> {
    let word = prop_oneof![
        select(vec![
            "get",
            "PUT",
            "closest",
            "add",
            "dial",
            "mode",
            "quorum",
            "help",
            "forget",
            "one",
            "0x",
            "0xff",
            "hash:",
            "hash:\"",
            "n7",
            "\"",
            "'",
            "\"a b\"",
            "\\",
            "/ip4/1.2.3.4/tcp/1",
            "ключ",
            "\u{202e}",
            " ",
            "\u{3000}"
        ])
        .prop_map(str::to_owned),
        "\\PC{0,6}",
        any::<String>(),
    ];

    (vec(word, 0..6), select(vec!["", " ", "  "])).prop_map(|(words, separator)| words.join(separator))
}

fn keys() -> impl Strategy<Value = Key> {
    let text = prop_oneof![
        "\\PC{1,12}",
        any::<String>(),
        select(vec![
            "0x12",
            "hash:a",
            "\"",
            "'a",
            "a b",
            " ",
            "n7abcd",
            "off",
            "--every",
            CID,
            "/ipfs/bafkqaaa",
            "bafybeix",
            IPNS_NAME
        ])
        .prop_map(str::to_owned)
    ];
    prop_oneof![text.prop_map(|text| Key::new(text.into_bytes())), vec(any::<u8>(), 1..40).prop_map(Key::new)]
        .prop_filter("a key is not empty", |key| !key.bytes().is_empty())
}

fn values() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        any::<String>().prop_map(String::into_bytes),
        vec(any::<u8>(), 0..40),
        select(vec!["", " a ", "\"a", "'", "0x1", "a  b", "a\\"]).prop_map(|text| text.as_bytes().to_vec()),
    ]
}

fn addresses() -> impl Strategy<Value = Multiaddr> {
    select(vec!["/ip4/127.0.0.1/tcp/4001", "/ip6/::1/udp/4001/quic-v1", "/dns/example.org/tcp/443/wss", "/memory/7"])
        .prop_map(|text| text.parse().expect("valid multiaddr"))
}

fn commands() -> impl Strategy<Value = Command> {
    let peers = || any::<u8>().prop_map(peer);
    let quorums = prop_oneof![
        select(vec![Quorum::One, Quorum::Majority, Quorum::All]),
        any::<NonZeroUsize>().prop_map(Quorum::N)
    ];
    let modes = select(vec![ModeChoice::Server, ModeChoice::Client, ModeChoice::Auto]);
    let targets = || prop_oneof![addresses().prop_map(DialTarget::Address), peers().prop_map(DialTarget::Peer)];
    let direct_queries =
        prop_oneof![Just(DirectQuery::Ping), Just(DirectQuery::Table), keys().prop_map(DirectQuery::Key)];
    let copy_kinds =
        select(vec![(RecordKind::Value, false), (RecordKind::Provider, false), (RecordKind::Provider, true)]);
    let node_commands = prop_oneof![
        prop_oneof![keys(), Just(Key::new("--output"))].prop_map(|key| NodeCommand::Get { key }),
        (prop_oneof![keys(), Just(Key::new("--region")), Just(Key::new("--file"))], values(), any::<bool>())
            .prop_map(|(key, value, in_region)| NodeCommand::Put { key, value, in_region }),
        (prop_oneof![keys(), Just(Key::new("--region"))], any::<bool>())
            .prop_map(|(key, in_region)| NodeCommand::Provide { key, in_region }),
        keys().prop_map(|key| NodeCommand::Providers { key }),
        keys().prop_map(|key| NodeCommand::Closest { key }),
        peers().prop_map(|peer| NodeCommand::Closest { key: Key::new(peer.to_bytes()) }),
        Just(NodeCommand::Bootstrap),
        Just(NodeCommand::Reachable),
        targets().prop_map(NodeCommand::Dial),
        (targets(), direct_queries).prop_map(|(target, query)| NodeCommand::Ask { target, query }),
        (keys(), copy_kinds, option::of((1..3_600_u64).prop_map(Duration::from_secs))).prop_map(
            |(key, (kind, needs_reachable), interval)| NodeCommand::Copies { key, kind, interval, needs_reachable }
        ),
        Just(NodeCommand::StopCopies),
        (any::<bool>(), 1..=1_000_usize, 1..=500_000_usize)
            .prop_map(|(read_tables, parallel, limit)| NodeCommand::Crawl(CrawlPlan { read_tables, parallel, limit })),
        Just(NodeCommand::StopCrawl),
        (peers(), addresses()).prop_map(|(peer, address)| NodeCommand::Add { peer, address: Some(address) }),
        peers().prop_map(|peer| NodeCommand::Forget { peer }),
        keys().prop_map(|key| NodeCommand::Remove { key }),
        keys().prop_map(|key| NodeCommand::Unprovide { key }),
        modes.prop_map(NodeCommand::Mode),
        quorums.prop_map(NodeCommand::Quorum),
        Just(NodeCommand::Pause),
        (1..u64::MAX).prop_map(|steps| NodeCommand::Step { steps }),
        Just(NodeCommand::Resume),
    ];

    prop_oneof![
        2 => node_commands.prop_map(Command::Node),
        1 => demo_commands().prop_map(Command::Demo),
        1 => session_commands().prop_map(Command::Session),
    ]
}

fn durations() -> impl Strategy<Value = Duration> {
    (0..3_600_000_u64).prop_map(Duration::from_millis)
}

fn key_selectors() -> impl Strategy<Value = KeySelector> {
    prop_oneof![
        (1..10_000_usize).prop_map(KeySelector::Holders),
        Just(KeySelector::HalfOfHolders),
        Just(KeySelector::AllHolders),
        (0..=100_u8).prop_map(KeySelector::HoldersPercent),
        (0..=100_u8).prop_map(KeySelector::ClosestPercent),
        (0..=100_u8).prop_map(KeySelector::FarPercent),
        (1..10_000_usize).prop_map(KeySelector::Closest),
        (1..10_000_usize).prop_map(KeySelector::Far),
    ]
}

fn node_selections() -> impl Strategy<Value = NodeSelector> {
    prop_oneof![
        (0..10_000_usize, 0..100_usize).prop_map(|(first, offset)| NodeSelector::Range { first, last: first + offset }),
        (1..10_000_usize).prop_map(NodeSelector::Random),
        Just(NodeSelector::RandomHalf),
        (0..=100_u8).prop_map(NodeSelector::RandomPercent),
        (key_selectors(), option::of(keys())).prop_map(|(which, key)| NodeSelector::ByKey { selector: which, key }),
        any::<u8>().prop_map(|seed| NodeSelector::Peer(peer(seed))),
    ]
}

fn demo_commands() -> impl Strategy<Value = DemoCommand> {
    let selections = || vec(node_selections(), 1..4);
    prop_oneof![
        (node_selections().prop_filter("one node", NodeSelector::is_single), any::<bool>())
            .prop_map(|(node, disjoint_paths)| DemoCommand::Be { node, disjoint_paths }),
        (1..10_000_usize, any::<bool>()).prop_map(|(count, paused)| DemoCommand::Spawn {
            nodes: Newcomers::Count(count),
            paused,
            contact: None
        }),
        (any::<bool>(), selections()).prop_map(|(silent, nodes)| DemoCommand::Kill { silent, nodes }),
        selections().prop_map(|nodes| DemoCommand::Restart { nodes }),
        option::of(1..=6_000_u32).prop_map(|per_minute| DemoCommand::Churn { per_minute }),
        durations().prop_map(|one_way| DemoCommand::Latency { one_way }),
        (0..=100_u8).prop_map(|percent| DemoCommand::Loss { percent }),
        (0..=100_u8).prop_map(|percent| DemoCommand::Liars { percent }),
        (0..=100_u8).prop_map(|percent| DemoCommand::Unreachable { percent }),
        Just(DemoCommand::StopSybils),
        ("\\PC{1,12}", option::of(1..100_usize)).prop_filter_map("plain text", |(text, count)| {
            Some(DemoCommand::Sybils { key: PlainKey::new(&text)?, count })
        }),
        selections().prop_map(|nodes| DemoCommand::Partition { nodes }),
        Just(DemoCommand::Heal),
    ]
}

fn session_commands() -> impl Strategy<Value = SessionCommand> {
    let files = || "[a-z \"'/.]{1,12}".prop_map(PathBuf::from);
    let expected = prop_oneof![
        "\\PC{1,12}".prop_filter("not blank", |text| !text.trim().is_empty()).prop_map(Expectation::Text),
        select(OutcomeCode::ALL.to_vec()).prop_map(Expectation::Outcome),
        select(OutcomeCode::ALL.to_vec()).prop_map(Expectation::NotOutcome),
    ];
    let moments = prop_oneof![
        durations().prop_map(JumpTarget::At),
        (0..=100_u8).prop_map(JumpTarget::Percent),
        durations().prop_map(JumpTarget::Back),
        (0..86_400_u64).prop_map(|second| JumpTarget::TimeOfDay(Duration::from_secs(second))),
        Just(JumpTarget::Now)
    ];

    prop_oneof![
        durations().prop_map(|duration| SessionCommand::Wait { duration }),
        expected.prop_map(SessionCommand::Expect),
        (files(), option::of(durations())).prop_map(|(file, last)| SessionCommand::Record { file: Some(file), last }),
        Just(SessionCommand::Record { file: None, last: None }),
        (files(), option::of(durations())).prop_map(|(file, last)| SessionCommand::Export { file, last }),
        files()
            .prop_filter("not an SVG file", |file| file.extension().is_none_or(|extension| extension != "svg"))
            .prop_map(|file| SessionCommand::Screen { file, format: ScreenFormat::Text { diagram_only: false } }),
        ("[a-z \"'/]{0,8}[a-z]\\.svg", any::<[bool; 2]>()).prop_map(|(file, [is_light, is_alone])| {
            SessionCommand::Screen { file: file.into(), format: ScreenFormat::Svg { is_light, diagram_only: is_alone } }
        }),
        any::<bool>().prop_map(|on| SessionCommand::Mouse { on }),
        vec(any::<u8>().prop_map(peer), 0..4).prop_map(|peers| SessionCommand::Guess { peers }),
        (select(ScriptVariable::ALL.to_vec()), "[a-z ]{0,9}[a-z]")
            .prop_map(|(figure, text)| SessionCommand::Quiz { variable: figure, text }),
        files().prop_map(|file| SessionCommand::Script(ScriptCommand::Play(file))),
        Just(SessionCommand::Script(ScriptCommand::Tour)),
        "[a-z]{1,8}".prop_map(|name| SessionCommand::Script(ScriptCommand::Lesson(name))),
        Just(SessionCommand::Script(ScriptCommand::Restart)),
        Just(SessionCommand::Script(ScriptCommand::Stop)),
        moments.prop_map(|to| SessionCommand::Jump { target: to }),
        select(vec![None, Some("put".to_owned())]).prop_map(|topic| SessionCommand::Help { topic }),
        (files(), keys(), any::<bool>()).prop_map(|(file, key, in_region)| SessionCommand::PutFile {
            file,
            key,
            in_region
        }),
        (prop_oneof![files().prop_map(Destination::File), Just(Destination::Stdout)], keys())
            .prop_map(|(destination, key)| SessionCommand::GetToFile { destination, key }),
        (option::of(durations()), option::of(any::<u8>().prop_map(peer)))
            .prop_map(|(period, peer)| SessionCommand::Show(Listing::Changes(ChangeFilter { period, peer }))),
        option::of(any::<u8>().prop_map(peer)).prop_map(|node| SessionCommand::Show(Listing::Records { node })),
        option::of(keys()).prop_map(|key| SessionCommand::Show(Listing::Census { key })),
        option::of("[a-z]{1,8}").prop_map(|name| SessionCommand::Theme { name }),
        SPEED_EXPONENTS.prop_map(|power| SessionCommand::Speed { exponent: power }),
    ]
}

fn is_control_or_bidi(character: char) -> bool {
    character.is_control() || ('\u{202a}'..='\u{202e}').contains(&character)
}

#[test]
fn every_command_example_round_trips() {
    for spec in COMMANDS {
        let command = parse(spec.example, Context::new(&find_peer)).expect(spec.example);
        let line = command.to_string();
        assert!(line.starts_with(spec.name), "{line}");
        assert_eq!(parse(&line, Context::new(&find_peer)), Ok(command), "{line}");
    }
}

#[test]
fn formatted_command_round_trips() {
    let commands = commands();
    let mut runner = TestRunner::deterministic();
    // A command without arguments has only one form, which is its example.
    let mut missing: Vec<_> = COMMANDS.iter().filter(|spec| spec.usage() != spec.name).collect();
    for _ in 0..3_000 {
        let command = commands.new_tree(&mut runner).expect("a command can be generated").current();
        let line = command.to_string();
        assert!(!line.chars().any(char::is_control), "{line:?}");
        assert_eq!(parse(&line, Context::new(&find_peer)), Ok(command), "{line}");
        missing.retain(|spec| Some(*spec) != command_for_line(&line));
    }
    assert!(missing.is_empty(), "no generator produces {missing:?}");
}

proptest! {
    #[test]
    fn parse_error_has_valid_position_and_message(line in lines()) {
        if let Err(error) = parse(&line, Context::new(&find_peer)) {
            prop_assert!(line.get(error.span.clone()).is_some(), "{:?}", error.span);

            let message = error.to_string();
            prop_assert!(!message.is_empty());
            prop_assert!(!message.chars().any(is_control_or_bidi), "{message}");
        }
    }


    #[test]
    fn completion_is_valid_in_any_line(
        line in lines(),
        cursor in any::<Index>(),
        keys in vec(keys(), 0..8),
    ) {
        check_completions(&line, cursor.index(line.len() + 1), &keys)?;
    }

    #[test]
    fn completion_of_partial_key_is_valid(
        name in select(vec!["get", "PUT", "closest", "unprovide"]),
        key in keys(),
        cut in any::<Index>(),
        rest in select(vec!["", " value", "x"]),
    ) {
        let full_key = key.to_string();
        let prefix: String = full_key.chars().take(cut.index(full_key.chars().count() + 1)).collect();
        for quote in ["", "\"", "'"] {
            let line = format!("{name} {quote}{prefix}{rest}");
            check_completions(&line, line.len() - rest.len(), std::slice::from_ref(&key))?;
        }
    }
}

/// Applies each completion to the line, and checks that no parse error starts before the end of the inserted word.
fn check_completions(line: &str, cursor: usize, keys: &[Key]) -> Result<(), TestCaseError> {
    let known = CompletionSources { keys: &mut keys.iter(), peers: &mut std::iter::empty(), names: &[], ids: None };
    let completions = complete(line, cursor, known);
    prop_assert!(line.get(completions.span.clone()).is_some(), "invalid range {:?}", completions.span);
    prop_assert!(completions.candidates.len() <= 100, "{} candidates", completions.candidates.len());

    let before = &line[..completions.span.start];
    let after = &line[completions.span.end..];
    for candidate in completions.candidates {
        prop_assert!(!candidate.kind.description().is_empty(), "{} has no description", candidate.word);

        let completed = format!("{before}{}{after}", candidate.word);
        let word_end = before.len() + candidate.word.len();
        if let Err(error) = parse(&completed, Context::new(&find_peer)) {
            prop_assert!(error.span.start >= word_end, "{completed}: {error:?}");
        }
    }
    Ok(())
}

#[test]
fn completion_is_valid_in_lines_pasted_with_markup() {
    for line in ["* get", "1. get ", "$ get a", "`get`"] {
        for cursor in 0..=line.len() {
            check_completions(line, cursor, &[]).expect(line);
        }
    }
}
