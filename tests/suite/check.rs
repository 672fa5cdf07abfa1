//! `kadscope check`: hand-ins that follow the rules, and hand-ins that break them.

mod slow;

use std::{
    fs,
    io::Write as _,
    path::PathBuf,
    process::{Command, Stdio},
};

use kadscope::check::{self, Config, Outcome};
use kadscope_engine::{
    dht::{Key, PeerId, Position},
    state::lookup::RuleSet,
};
use serde_json::{Value, json};

use crate::common::id;

const KEY: &str = "moby-dick";

/// The lines that a student's node writes during one lookup.
struct HandIn {
    lines: Vec<Value>,
    /// Other peers, closest to the key first.
    peers: Vec<PeerId>,
}

impl HandIn {
    /// Starts a lookup that knows these peers, counted from the closest.
    fn new(kind: &str, known: &[usize]) -> Self {
        let mut peers: Vec<PeerId> = (1..13).map(id).collect();
        peers.sort_by_key(|peer| Position::of_peer(peer).distance(&Key::new(KEY).position()));
        let mut hand_in = Self { lines: Vec::new(), peers };
        let known: Vec<String> = known.iter().map(|peer| hand_in.name(*peer)).collect();
        hand_in.write(json!({
            "event": "session", "version": 1, "peer": id(0).to_base58(), "protocol": "/course/1.0.0", "k": 4, "alpha": 3,
            "mode": "server",
        }));
        let start = json!({"event": "query_started", "kind": kind, "key": {"text": KEY}, "cause": "command", "n": 1});
        hand_in.write(start);
        hand_in.last()["known"] = json!(known);
        hand_in
    }

    fn name(&self, peer: usize) -> String {
        self.peers[peer].to_base58()
    }

    fn last(&mut self) -> &mut Value {
        self.lines.last_mut().expect("it has lines")
    }

    fn write(&mut self, mut line: Value) {
        line["t"] = json!(self.lines.len());
        if line["event"] != "session" {
            line["query"] = json!(1);
        }
        self.lines.push(line);
    }

    fn rpc(&mut self, kind: &str, phase: &str, peer: usize) {
        let peer = self.name(peer);
        self.write(json!({"event": "rpc", "direction": "out", "kind": kind, "phase": phase, "peer": peer}));
    }

    fn ask(mut self, peers: &[usize]) -> Self {
        for peer in peers {
            self.rpc("FIND_NODE", "asked", *peer);
        }
        self
    }

    fn answer(mut self, peer: usize, closer: &[usize]) -> Self {
        let closer: Vec<String> = closer.iter().map(|peer| self.name(*peer)).collect();
        self.rpc("FIND_NODE", "answered", peer);
        self.last()["closer"] = json!(closer);
        self
    }

    fn fail(mut self, peer: usize) -> Self {
        self.rpc("FIND_NODE", "failed", peer);
        self.last()["reason"] = json!("timed out");
        self
    }

    fn store(mut self, peers: &[usize]) -> Self {
        for peer in peers {
            self.rpc("PUT_VALUE", "asked", *peer);
            self.rpc("PUT_VALUE", "answered", *peer);
        }
        self
    }

    /// Ends the lookup. Returns its text.
    fn end(mut self) -> String {
        self.write(json!({"event": "query_finished", "asked": 0, "answered": 0, "failed": 0}));
        self.lines.iter().map(Value::to_string).collect::<Vec<_>>().join("\n") + "\n"
    }

    /// Ends the lookup. Returns the codes and lines of the broken rules.
    fn broken(self, rules: RuleSet) -> Vec<(String, u64)> {
        let (outcome, lines) = checked(&[&self.end()], |config| {
            (config.rules, config.is_json) = (Some(rules), true);
        });
        let lines: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        let of_rule = lines.iter().filter(|line| line["event"] == "broken_rule");
        let broken: Vec<_> = of_rule
            .map(|line| (line["rule"].as_str().expect("a code").to_owned(), line["line"].as_u64().expect("a number")))
            .collect();
        assert_eq!(outcome == Outcome::Kept, broken.is_empty());
        broken
    }
}

/// Checks files with these texts. Returns the outcome and what is printed.
fn checked(texts: &[&str], change: impl FnOnce(&mut Config)) -> (Outcome, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |nth: usize| folder.path().join(format!("{nth}.jsonl"));
    let files: Vec<PathBuf> = (0..texts.len()).map(path).collect();
    for (file, text) in files.iter().zip(texts) {
        fs::write(file, text).expect("can be written");
    }
    let mut config = Config { files, rules: None, k: None, alpha: None, is_json: false, is_quiet: false };
    change(&mut config);
    let mut printed = Vec::new();
    let outcome = check::run(&config, &mut printed).expect("memory takes everything");
    let printed = String::from_utf8(printed).expect("is text");
    (outcome, printed.replace(&format!("{}{}", folder.path().display(), std::path::MAIN_SEPARATOR), ""))
}

/// A put that does everything right: 5, 6 and 7 are known, and lead to the closest peers.
fn right() -> HandIn {
    HandIn::new("put", &[5, 6, 7])
        .ask(&[5, 6, 7])
        .answer(5, &[2, 3, 5])
        .ask(&[2])
        .answer(6, &[4, 3])
        .answer(2, &[0, 1])
        .ask(&[0, 1])
        .answer(0, &[1, 2])
        .fail(7)
        .ask(&[3])
        .answer(1, &[])
        .answer(3, &[])
        .store(&[0, 1, 2, 3])
}

#[test]
fn right_lookup_breaks_no_rule() {
    for rules in [RuleSet::Simple, RuleSet::Libp2p] {
        assert_eq!(right().broken(rules), []);
    }
    let (outcome, printed) = checked(&[&right().end()], |_| ());
    assert_eq!(printed, "put moby-dick   follows the rules\nthe lookup follows the rules\n");
    assert_eq!(outcome, Outcome::Kept);
}

#[test]
fn each_broken_rule_is_found_with_its_line() {
    let known = |peers: &[usize]| HandIn::new("closest", peers);
    let all = |lookup: HandIn, peers: &[usize]| peers.iter().fold(lookup, |lookup, peer| lookup.answer(*peer, &[]));
    let cases = [
        (
            "farthest first",
            all(known(&[0, 1, 2, 3]).ask(&[3]).answer(3, &[]).ask(&[0, 1, 2]), &[0, 1, 2]),
            vec![("closer_known", 3)],
        ),
        ("ends early", all(known(&[0, 1, 2, 3]).ask(&[0, 1, 2]), &[0, 1, 2]), vec![("ended_early", 9)]),
        (
            "misses one of the closest",
            all(known(&[0, 1, 2, 3, 4]).ask(&[0, 1]).answer(0, &[]).ask(&[3]).answer(1, &[]).ask(&[4]), &[3, 4]),
            vec![("closer_known", 6), ("closer_known", 8), ("ended_early", 11)],
        ),
        ("too many at a time", all(known(&[0, 1, 2, 3]).ask(&[0, 1, 2, 3]), &[0, 1, 2, 3]), vec![("too_many", 6)]),
        ("asks a stranger", all(known(&[0, 1]).ask(&[0, 1]).answer(0, &[]).ask(&[4]), &[1, 4]), vec![("not_named", 6)]),
        ("asks twice", all(known(&[0, 1]).ask(&[0, 1]).answer(0, &[]).ask(&[0]), &[0, 1]), vec![("asked_twice", 6)]),
        (
            "goes on for too long",
            all(all(known(&[0, 1, 2, 3, 4]).ask(&[0, 1, 2]), &[0]).ask(&[3]), &[1, 2, 3]).ask(&[4]).answer(4, &[]),
            vec![("ended_late", 11)],
        ),
    ];
    for (what, lookup, expected) in cases {
        let expected: Vec<_> = expected.into_iter().map(|(code, line)| (code.to_owned(), line)).collect();
        assert_eq!(lookup.broken(RuleSet::Simple), expected, "{what}");
    }
    assert_eq!(right().store(&[4]).broken(RuleSet::Simple), [("stored_elsewhere".to_owned(), 25)]);
    let mut itself = known(&[0]).ask(&[0]);
    itself.peers[0] = id(0);
    let itself = itself.ask(&[0]);
    assert_eq!(itself.broken(RuleSet::Simple)[0], ("asked_itself".to_owned(), 4));
}

#[test]
fn peers_chosen_at_the_same_moment_may_be_asked_in_any_order() {
    let lookup = HandIn::new("closest", &[0, 1, 2]).ask(&[2, 0, 1]).answer(0, &[]).answer(1, &[]).answer(2, &[]);
    assert_eq!(lookup.broken(RuleSet::Simple), []);
}

#[test]
fn get_may_end_at_first_value() {
    let lookup = |kind| HandIn::new(kind, &[0, 1, 2, 3, 4]).ask(&[0, 1, 2]).answer(2, &[]);
    assert_eq!(lookup("get").broken(RuleSet::Simple), [("ended_early".to_owned(), 7)]);
    let mut found = lookup("get");
    let peer = found.name(2);
    found.write(json!({"event": "record_found", "peer": peer, "value": {"text": "whale"}}));
    assert_eq!(found.broken(RuleSet::Simple), []);
}

#[test]
fn lookup_may_start_with_peers_that_it_does_not_list() {
    let lookup = |late: &[usize]| {
        HandIn::new("closest", &[]).ask(&[4, 3]).answer(4, &[2]).answer(3, &[]).ask(&[2]).ask(late).answer(2, &[])
    };
    assert_eq!(lookup(&[]).broken(RuleSet::Simple), []);
    assert_eq!(lookup(&[5]).broken(RuleSet::Simple)[0], ("not_named".to_owned(), 8));
}

#[test]
fn broken_rule_names_the_peers_in_question() {
    let wrong = HandIn::new("put", &[0, 1, 2, 3]).ask(&[3]).answer(3, &[]).ask(&[0, 1, 2]);
    let name = |peer: usize| kadscope_engine::dht::tail(&wrong.peers[peer]);
    let cpl = Position::of_peer(&wrong.peers[3]).common_prefix(&Key::new(KEY).position());
    let bits = if cpl == 1 { "1 equal bit".to_owned() } else { format!("{cpl} equal bits") };
    let expected = format!(
        "0.jsonl   peer {}\nput moby-dick   4 asked, stored at 4 · broken: 1\n  line 3   asks {} ({bits}), but 3 closer \
         peers were known and not asked: {} {} {}\n0.jsonl: 1 of 1 lookups breaks a rule\n1.jsonl   peer {}\n",
        id(0),
        name(3),
        name(0),
        name(1),
        name(2),
        id(0)
    );
    let wrong = wrong.answer(0, &[]).answer(1, &[]).answer(2, &[]).store(&[0, 1, 2, 3]).end();
    let (outcome, printed) = checked(&[&wrong, &right().end()], |_| ());
    assert!(printed.starts_with(&expected), "{printed}\n{expected}");
    assert_eq!(outcome, Outcome::Broken);
    let (_, sums) = checked(&[&wrong, &right().end()], |config| config.is_quiet = true);
    assert_eq!(sums, "0.jsonl: 1 of 1 lookups breaks a rule\n1.jsonl: the lookup follows the rules\n");
}

#[test]
fn each_lookup_counts_once_whatever_its_number() {
    let right = right().end();
    let late = right.lines().nth(5).expect("a request"); // some programs report a response after the end
    let again = right.split_once('\n').expect("lines").1; // the same number, in the same session
    let (outcome, printed) = checked(&[&[&right, late, "\n", again, &right].concat()], |_| ());
    assert_eq!((outcome, printed.lines().last()), (Outcome::Kept, Some("all 3 lookups follow the rules")), "{printed}");
}

#[test]
fn rules_of_other_programs_are_not_judged() {
    let wrong = HandIn::new("closest", &[0, 1, 2, 3]).ask(&[3]).answer(3, &[]);
    let text = wrong.end().replacen("\"protocol\"", "\"program\":\"js-libp2p\",\"protocol\"", 1);
    let (outcome, printed) = checked(&[&text], |_| ());
    assert!(printed.ends_with("\nno lookup was judged\n") && outcome == Outcome::Kept, "{printed}");
    assert_eq!(checked(&[&text], |config| config.rules = Some(RuleSet::Simple)).0, Outcome::Broken);
}

#[test]
fn options_replace_k_and_alpha_of_first_line() {
    let lookup = HandIn::new("closest", &[0, 1, 2, 3]).ask(&[0, 1, 2, 3]).answer(0, &[]).answer(1, &[]).end();
    assert_eq!(checked(&[&lookup], |_| ()).0, Outcome::Broken);
    assert_eq!(checked(&[&lookup], |config| (config.k, config.alpha) = (Some(2), Some(4))).0, Outcome::Kept);
}

/// A course whose nodes are called node0 to node7, at positions of 160 bits.
#[test]
fn peers_may_have_names_and_positions_of_their_own() {
    let position =
        |node: usize| format!("{:02x}{}", [0x80, 0x01, 0x02, 0x04, 0x08, 0x10, 0x20, 0x40][node], "5a".repeat(19));
    let session = r#"{"t":0,"event":"session","version":1,"peer":"node0","position":"POSITION","protocol":"/course","k":3,"alpha":2,"mode":"server"}"#;
    let mut lines = vec![session.replace("POSITION", &position(0))];
    for node in 1..8 {
        lines.push(format!(r#"{{"t":0,"event":"position","peer":"node{node}","position":"{}"}}"#, position(node)));
    }
    let start = r#"{"t":1,"event":"query_started","query":1,"kind":"closest","key":{"text":"whale"},"position":"00","cause":"command","n":1,"known":["node7","node6","node5","node4"]}"#;
    lines.push(start.to_owned());
    let rpc = |phase: &str, node: usize, more: &str| {
        format!(
            r#"{{"t":1,"event":"rpc","direction":"out","kind":"FIND_NODE","phase":"{phase}","peer":"node{node}","query":1{more}}}"#
        )
    };
    let end = r#"{"t":2,"event":"query_finished","query":1,"asked":4,"answered":4,"failed":0}"#.to_owned();
    let right = [
        rpc("asked", 4, ""),
        rpc("answered", 4, r#","closer":["node1","node2","node3","node0"]"#),
        rpc("asked", 1, ""),
        rpc("asked", 2, ""),
        rpc("answered", 1, r#","closer":[]"#),
        rpc("asked", 3, ""),
        rpc("answered", 2, r#","closer":[]"#),
        rpc("answered", 3, r#","closer":[]"#),
        end.clone(),
    ];
    let text = |rest: &[String]| [&lines, rest].concat().join("\n") + "\n";
    let (outcome, printed) = checked(&[&text(&right)], |_| ());
    assert_eq!(
        (outcome, &*printed),
        (Outcome::Kept, "closest whale   follows the rules\nthe lookup follows the rules\n")
    );
    let wrong = [rpc("asked", 7, ""), rpc("answered", 7, r#","closer":[]"#), end];
    let (_, printed) = checked(&[&text(&wrong)], |_| ());
    let expected = "closest whale   1 asked · broken: 2\n  line 10   asks node7 (1 equal bit), but 3 closer peers were known \
                    and not asked: node4 node5 node6\n  line 12   ends, but 3 of the closest peers have not responded: \
                    node4 node5 node6\n1 of 1 lookups breaks a rule\n";
    assert_eq!(printed, expected, "the rules of courses apply, with the positions of this file");
}

#[test]
fn lookup_that_did_not_end_is_not_judged() {
    let unended = |lookup: HandIn| {
        let text = lookup.end();
        text.trim_end().rsplit_once('\n').expect("several lines").0.to_owned()
    };
    let text = unended(HandIn::new("closest", &[]));
    let (outcome, printed) = checked(&[&text], |_| ());
    assert_eq!(printed, "closest moby-dick   not judged: it did not end\nno lookup was judged\n");
    assert_eq!(outcome, Outcome::NotChecked);
    let text = unended(HandIn::new("closest", &[0, 1, 2, 3]).ask(&[3]).answer(3, &[]).ask(&[0]));
    assert_eq!(checked(&[&text], |_| ()).0, Outcome::Broken, "what it did wrong counts");
}

#[test]
fn result_stays_if_nobody_reads_the_output() {
    struct Closed;
    impl std::io::Write for Closed {
        fn write(&mut self, _: &[u8]) -> std::io::Result<usize> {
            Err(std::io::ErrorKind::BrokenPipe.into())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("hand-in.jsonl");
    let wrong = HandIn::new("closest", &[0, 1, 2, 3]).ask(&[3]).answer(3, &[]).end();
    fs::write(&file, right().end() + &wrong).expect("can be written");
    let config = Config { files: vec![file], rules: None, k: None, alpha: None, is_json: false, is_quiet: false };
    assert_eq!(check::run(&config, Closed).expect("is no error"), Outcome::Broken);
}

#[test]
fn exit_status_tells_graders_the_result() {
    let run = |arguments: &[&str], input: &[u8]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kadscope"));
        command.arg("check").args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("starts");
        child.stdin.take().expect("a pipe").write_all(input).expect("is read");
        let output = child.wait_with_output().expect("ends");
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("is text");
        (output.status.code(), text(output.stdout), text(output.stderr))
    };
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(right().end().as_bytes()).expect("memory takes everything");
    let (status, printed, said) = run(&["-"], &packed.finish().expect("memory takes everything"));
    assert_eq!((status, &*said), (Some(0), ""), "{printed}");
    let wrong = HandIn::new("closest", &[0, 1, 2, 3]).ask(&[3]).answer(3, &[]).end();
    let greeting = format!("Listening on port 8001\n{wrong}");
    let (status, printed, said) = run(&["-"], greeting.as_bytes());
    assert_eq!(status, Some(1), "{printed}{said}");
    assert!(said.contains("line 1: "), "{said}");
    let session = right().lines[0].to_string();
    assert_eq!(
        run(&["-"], session.as_bytes()),
        (Some(2), String::new(), "kadscope: standard input: there is no lookup in it\n".to_owned())
    );
    let (status, _, said) = run(&["no-such-file.jsonl"], b"");
    assert_eq!(status, Some(2));
    assert!(said.contains(&crate::common::no_such_file()), "{said}");
}
