//! Prints what was found: as text, as JSON, or only the sums.

use std::io::{self, Write};

use kadscope_tap::{LineBuffer, name::own_name};
use serde::Serialize;

use super::{CheckedLookup, Config, Judgment, Sum};
use kadscope_engine::{
    dht::{Key, Kind, PeerId, QueryId, SessionInfo, Timestamp, tail, verdict::Code, visible},
    state::lookup::Stage,
};

/// Characters of a typed line that is printed.
const MAX_TYPED: usize = 200;

pub(super) struct Printer<W> {
    out: UntilClosed<W>,
    config: Config,
    lines: LineBuffer,
    /// The node of the current file, and its seed.
    node: Option<(PeerId, Option<u64>)>,
}

/// An output that may be closed early. What follows is discarded.
struct UntilClosed<W>(Option<W>);

impl<W: Write> Write for UntilClosed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.0.as_mut().map(|out| out.write(bytes)) {
            Some(Err(error)) if error.kind() == io::ErrorKind::BrokenPipe => self.0 = None,
            Some(written) => return written,
            None => {}
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.as_mut().map_or(Ok(()), Write::flush)
    }
}

#[derive(Serialize)]
struct LookupLine<'a> {
    file: &'a str,
    line: u64,
    query: QueryId,
    kind: Kind,
    key: &'a Key,
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<Code>,
    asked: usize,
    answered: usize,
    failed: usize,
    stored: usize,
    /// Missing if it was not judged.
    #[serde(skip_serializing_if = "Option::is_none")]
    broken: Option<usize>,
}

#[derive(Serialize)]
struct BrokenLine<'a> {
    file: &'a str,
    line: u64,
    query: QueryId,
    rule: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    peer: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    closer: Vec<String>,
    text: &'a str,
}

#[derive(Serialize)]
struct CommandLine<'a> {
    file: &'a str,
    typed: &'a str,
    outcome: Code,
}

#[derive(Serialize)]
struct SumLine<'a> {
    file: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    peer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<u64>,
    #[serde(flatten)]
    sum: &'a Sum,
}

/// Returns the name that a program has given to a peer, or its ID.
fn whole(peer: &PeerId) -> String {
    own_name(peer).map_or_else(|| peer.to_base58(), str::to_owned)
}

impl<W: Write> Printer<W> {
    pub(super) fn new(config: Config, out: W) -> Self {
        Self { out: UntilClosed(Some(out)), config, lines: LineBuffer::default(), node: None }
    }

    /// Returns whether nobody reads the output any more.
    pub(super) fn is_closed(&self) -> bool {
        self.out.0.is_none()
    }

    /// Names the node of a file, and its seed: a copied hand-in has the same.
    pub(super) fn begin(&mut self, file: &str, session: &SessionInfo) -> io::Result<()> {
        if self.node.is_some() {
            return Ok(()); // the recording continues with another node
        }
        self.node = Some((session.peer, session.seed));
        if self.config.is_json || self.config.is_quiet || !(self.config.files.len() > 1 || session.seed.is_some()) {
            return Ok(());
        }
        let seed = session.seed.map(|seed| format!(", seed {seed}")).unwrap_or_default();
        writeln!(self.out, "{}   peer {}{seed}", visible(file), visible(&whole(&session.peer)))
    }

    /// Prints a command that started no lookup.
    pub(super) fn command(&mut self, file: &str, typed: &str, outcome: Code, at: Timestamp) -> io::Result<()> {
        if self.config.is_json {
            return self.json(at, "command", &CommandLine { file, typed, outcome });
        }
        if self.config.is_quiet {
            return Ok(());
        }
        writeln!(self.out, "{}   {}", visible(&typed.chars().take(MAX_TYPED).collect::<String>()), outcome.word())
    }

    pub(super) fn lookup(&mut self, file: &str, lookup: &CheckedLookup, at: Timestamp) -> io::Result<()> {
        if self.config.is_quiet {
            return Ok(());
        }
        let CheckedLookup { query, lines, judged, typed, demo } = lookup;
        let count = |stage| query.hops().filter(|hop| hop.stage == stage).count();
        let asked = query.hops().filter(|hop| hop.asked.is_some()).count();
        let outcome = query.verdict.as_ref().map(|verdict| verdict.code);
        let name =
            |peer: &PeerId| demo.name(peer).or_else(|| own_name(peer).map(visible)).unwrap_or_else(|| tail(peer));
        let broken = lines.broken.iter().map(|(rule, line)| (rule.text(name), rule, *line));
        if self.config.is_json {
            let is_judged = matches!(judged, Judgment::Kept | Judgment::Broken);
            let line = LookupLine {
                file,
                line: lines.begin,
                query: query.id,
                kind: query.kind,
                key: &query.key,
                outcome,
                asked,
                answered: count(Stage::Answered),
                failed: count(Stage::Failed),
                stored: query.stored.len(),
                broken: is_judged.then_some(query.broken.len()),
            };
            self.json(at, "lookup", &line)?;
            for (text, rule, line) in broken {
                let (peer, closer) = (rule.peer().as_ref().map(whole), rule.better().iter().map(whole).collect());
                let line = BrokenLine { file, line, query: query.id, rule: rule.code(), peer, closer, text: &text };
                self.json(at, "broken_rule", &line)?;
            }
            return Ok(());
        }
        let title = if query.kind == Kind::Bootstrap {
            query.kind.word().to_owned()
        } else {
            format!("{} {}", query.kind.word(), visible(&query.called()))
        };
        let failed = outcome.filter(|outcome| typed.is_some() && *outcome != Code::Ok);
        let failed = failed.map(|outcome| format!("{} · ", outcome.word())).unwrap_or_default();
        let end = if query.finished.is_none() { ", not finished" } else { "" };
        let stored = if query.kind.stores() { format!(", stored at {}", query.stored.len()) } else { String::new() };
        let result = match judged {
            Judgment::Kept => format!("follows the rules{end}"),
            Judgment::Broken => format!("{asked} asked{stored}{end} · broken: {}", query.broken.len()),
            Judgment::OtherRules => "not judged: this program has other rules than libp2p-kad (see --rules)".to_owned(),
            Judgment::Unended => "not judged: it did not end".to_owned(),
            Judgment::HasGaps => "not judged: some of its messages are missing".to_owned(),
        };
        writeln!(self.out, "{title}   {failed}{result}")?;
        for (text, _, line) in broken {
            writeln!(self.out, "  line {line}   {text}")?;
        }
        Ok(())
    }

    /// Ends a file.
    pub(super) fn sum(&mut self, file: &str, sum: &Sum, at: Timestamp) -> io::Result<()> {
        let (peer, seed) = self.node.take().map_or((None, None), |(peer, seed)| (Some(whole(&peer)), seed));
        let Sum { lookups, broken, not_judged } = *sum;
        if self.config.is_json {
            return self.json(at, "sum", &SumLine { file, peer, seed, sum });
        }
        if lookups + not_judged == 0 {
            return Ok(()); // an error says so
        }
        let break_ = if broken == 1 { "breaks" } else { "break" };
        let judged = match (lookups, broken) {
            (0, _) => "no lookup was judged".to_owned(),
            (1, 0) => "the lookup follows the rules".to_owned(),
            (_, 0) => format!("all {lookups} lookups follow the rules"),
            _ => format!("{broken} of {lookups} lookups {break_} a rule"),
        };
        let others = if not_judged > 0 && lookups > 0 { format!(" · {not_judged} not judged") } else { String::new() };
        let file = if self.config.files.len() > 1 { format!("{}: ", visible(file)) } else { String::new() };
        writeln!(self.out, "{file}{judged}{others}")
    }

    fn json(&mut self, at: Timestamp, event: &str, fields: &impl Serialize) -> io::Result<()> {
        self.lines.clear();
        self.lines.fields(at, event, fields);
        self.out.write_all(self.lines.bytes())
    }
}
