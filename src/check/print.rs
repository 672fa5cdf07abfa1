//! Prints the results of `kadscope check` as text or as JSON Lines.

use std::io::{self, Write};

use kadscope_tap::{LineBuffer, name::own_name};
use serde::Serialize;

use super::{
    Config,
    judgment::{AppliedRules, CheckedLookup, Judgment, Totals},
    lines::Violation,
};
use kadscope_engine::{
    dht::{Key, Kind, PeerId, QueryId, SessionInfo, Timestamp, short_id},
    event::verdict::OutcomeCode,
    format::{escape_unsafe_chars, format_peer_count, pluralize},
    state::queries::lookup::{PeerStage, RuleViolation},
};

/// The length at which the text of a command is truncated.
const MAX_COMMAND_CHARS: usize = 200;

pub(super) struct Printer<W> {
    out: ClosableWriter<W>,
    config: Config,
    json_buffer: LineBuffer,
    /// The first node in the current file.
    node: Option<RecordedNode>,
}

#[derive(Clone, Copy)]
struct RecordedNode {
    peer: PeerId,
    seed: Option<u64>,
}

/// A writer that discards all output once the reader has closed the pipe.
struct ClosableWriter<W> {
    inner: Option<W>,
}

impl<W: Write> Write for ClosableWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(inner) = &mut self.inner else { return Ok(bytes.len()) };
        match inner.write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.inner = None;
                Ok(bytes.len())
            }
            result => result,
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.as_mut().map_or(Ok(()), Write::flush)
    }
}

/// The fields of a `lookup` line in the JSON output.
#[derive(Serialize)]
struct LookupJson<'a> {
    file: &'a str,
    line: u64,
    query: QueryId,
    kind: Kind,
    key: &'a Key,
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<OutcomeCode>,
    asked: usize,
    answered: usize,
    failed: usize,
    stored: usize,
    /// The number of broken rules. The field is omitted if the lookup was not judged.
    #[serde(skip_serializing_if = "Option::is_none")]
    broken: Option<usize>,
    #[serde(flatten)]
    rules: Option<AppliedRules>,
}

/// The fields of a `broken_rule` line in the JSON output.
#[derive(Serialize)]
struct BrokenRuleJson<'a> {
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

/// The fields of a `command` line in the JSON output.
#[derive(Serialize)]
struct CommandJson<'a> {
    file: &'a str,
    typed: &'a str,
    outcome: OutcomeCode,
}

/// The fields of a `sum` line in the JSON output.
#[derive(Serialize)]
struct TotalsJson<'a> {
    file: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    peer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<u64>,
    #[serde(flatten)]
    totals: &'a Totals,
    /// The rules for the first lookup that was judged.
    #[serde(flatten)]
    rules: Option<AppliedRules>,
}

impl<W: Write> Printer<W> {
    pub(super) fn new(config: Config, out: W) -> Self {
        Self { out: ClosableWriter { inner: Some(out) }, config, json_buffer: LineBuffer::default(), node: None }
    }

    /// Returns whether the reader has closed the output.
    pub(super) fn is_closed(&self) -> bool {
        self.out.inner.is_none()
    }

    /// Prints the peer ID and the seed of the node in a file. They help a teacher to spot copied submissions.
    pub(super) fn print_header(&mut self, file: &str, session: &SessionInfo) -> io::Result<()> {
        // A recording may continue with another node, but only the first one is reported.
        if self.node.is_some() {
            return Ok(());
        }
        self.node = Some(RecordedNode { peer: session.peer, seed: session.seed });

        let needs_header = self.has_multiple_files() || session.seed.is_some();
        if self.config.json || self.config.quiet || !needs_header {
            return Ok(());
        }
        let seed = session.seed.map_or_default(|seed| format!(", seed {seed}"));
        writeln!(
            self.out,
            "{}   peer {}{seed}",
            escape_unsafe_chars(file),
            escape_unsafe_chars(&full_name(&session.peer))
        )
    }

    /// Prints a command that did not start a lookup.
    pub(super) fn print_command(
        &mut self,
        file: &str,
        command: &str,
        outcome: OutcomeCode,
        at: Timestamp,
    ) -> io::Result<()> {
        if self.config.json {
            return self.write_json(at, "command", &CommandJson { file, typed: command, outcome });
        }
        if self.config.quiet {
            return Ok(());
        }

        let truncated: String = command.chars().take(MAX_COMMAND_CHARS).collect();
        writeln!(self.out, "{}   {}", escape_unsafe_chars(&truncated), outcome.word())
    }

    /// Prints a lookup and the rules that it breaks.
    pub(super) fn print_lookup(&mut self, file: &str, lookup: &CheckedLookup, at: Timestamp) -> io::Result<()> {
        if self.config.quiet {
            Ok(())
        } else if self.config.json {
            self.print_lookup_json(file, lookup, at)
        } else {
            self.print_lookup_text(lookup)
        }
    }

    fn print_lookup_json(&mut self, file: &str, lookup: &CheckedLookup, at: Timestamp) -> io::Result<()> {
        let query = lookup.query;
        let count_peers = |stage| query.lookup_peers().filter(|peer| peer.stage == stage).count();
        let is_judged = lookup.judgment.is_judged();

        let fields = LookupJson {
            file,
            line: lookup.start_line,
            query: query.id,
            kind: query.kind,
            key: &query.key,
            outcome: lookup.outcome(),
            asked: lookup.request_count(),
            answered: count_peers(PeerStage::Responded),
            failed: count_peers(PeerStage::Failed),
            stored: query.acknowledgment_count(),
            broken: is_judged.then_some(lookup.violations.len()),
            rules: if is_judged { lookup.rules } else { None },
        };
        self.write_json(at, "lookup", &fields)?;

        for Violation { rule, line_number } in &lookup.violations {
            let fields = BrokenRuleJson {
                file,
                line: *line_number,
                query: query.id,
                rule: rule.code(),
                peer: rule.peer().as_ref().map(full_name),
                closer: rule.expected_peers().iter().map(full_name).collect(),
                text: &lookup.describe_rule(rule),
            };
            self.write_json(at, "broken_rule", &fields)?;
        }
        Ok(())
    }

    fn print_lookup_text(&mut self, lookup: &CheckedLookup) -> io::Result<()> {
        let query = lookup.query;
        let title = if query.kind == Kind::Bootstrap {
            query.kind.word().to_owned()
        } else {
            format!("{} {}", query.kind.word(), escape_unsafe_chars(&query.format_short_target()))
        };
        let failure = match lookup.outcome() {
            Some(outcome) if lookup.command.is_some() && outcome != OutcomeCode::Ok => format!("{} · ", outcome.word()),
            _ => String::new(),
        };
        writeln!(self.out, "{title}   {failure}{}", lookup.describe_judgment())?;
        if lookup.judgment.is_judged() && query.lookup().is_some_and(|lookup| lookup.is_widened) {
            writeln!(self.out, "  not judged: the order and number of requests after the lookup was widened")?;
        }

        for Violation { rule, line_number } in &lookup.violations {
            writeln!(self.out, "  line {line_number}   {}", lookup.describe_rule(rule))?;
        }
        Ok(())
    }

    /// Prints the totals at the end of a file, and prepares for the next file.
    pub(super) fn print_totals(&mut self, file: &str, totals: &Totals, at: Timestamp) -> io::Result<()> {
        let node = self.node.take();
        if self.config.json {
            let peer = node.map(|node| full_name(&node.peer));
            let seed = node.and_then(|node| node.seed);
            let rules = totals.rules.first().copied();
            return self.write_json(at, "sum", &TotalsJson { file, peer, seed, totals, rules });
        }
        if totals.is_empty() {
            // The caller reports this as an error.
            return Ok(());
        }

        let prefix = if self.has_multiple_files() { format!("{}: ", escape_unsafe_chars(file)) } else { String::new() };
        writeln!(self.out, "{prefix}{}", format_summary(totals))
    }

    fn has_multiple_files(&self) -> bool {
        self.config.files.len() > 1
    }

    fn write_json(&mut self, at: Timestamp, event: &str, fields: &impl Serialize) -> io::Result<()> {
        self.json_buffer.clear();
        self.json_buffer.push_fields(at, event, fields);
        self.out.write_all(self.json_buffer.bytes())
    }
}

impl CheckedLookup<'_> {
    fn outcome(&self) -> Option<OutcomeCode> {
        self.query.verdict.as_ref().map(|verdict| verdict.code)
    }

    fn request_count(&self) -> usize {
        self.query.lookup_peers().filter(|peer| peer.requested_at.is_some()).count()
    }

    fn describe_judgment(&self) -> String {
        let unfinished = if self.query.finished.is_none() { " (unfinished)" } else { "" };
        let reason = match self.judgment {
            Judgment::Passed => return format!("follows the rules{unfinished}"),
            Judgment::PartlyPassed => return format!("follows the rules that were judged{unfinished}"),
            Judgment::Failed => {
                return format!(
                    "{}{unfinished} · {}",
                    pluralize(self.violations.len(), "violation"),
                    self.describe_work()
                );
            }
            Judgment::UnknownRules => "this implementation has its own rules (use --rules to judge the lookup anyway)",
            Judgment::Unfinished => "it never finished",
            Judgment::NoRequests => "it sent no request",
            Judgment::HasGaps => "some of its messages were not recorded",
            Judgment::HasUnreadableLines => "it has unreadable lines",
            Judgment::UnclearPositions => "the positions are unclear",
        };
        format!("not judged: {reason}")
    }

    fn describe_work(&self) -> String {
        let queried = format!("queried {}", format_peer_count(self.request_count()));
        if self.query.kind.stores() {
            format!("{queried}, stored on {}", self.query.stored_on().count())
        } else {
            queried
        }
    }

    fn describe_rule(&self, rule: &RuleViolation) -> String {
        rule.describe(|peer: &PeerId| self.short_name(peer))
    }

    /// Returns the demo name of a peer, the name that the recorded program gave it, or the end of its ID.
    fn short_name(&self, peer: &PeerId) -> String {
        self.demo.name(peer).or_else(|| own_name(peer).map(escape_unsafe_chars)).unwrap_or_else(|| short_id(peer))
    }
}

fn format_summary(totals: &Totals) -> String {
    let Totals { judged, broken, not_judged, partly_judged, without_requests, unreadable_lines, .. } = *totals;
    let is_complete = not_judged == 0 && partly_judged == 0 && unreadable_lines == 0;
    let mut parts = vec![match (judged, broken) {
        (0, _) => "no lookup was judged".to_owned(),
        (1, 0) if is_complete => "the lookup follows the rules".to_owned(),
        (_, 0) if is_complete => format!("all {judged} lookups follow the rules"),
        (1, 0) => "1 lookup follows the rules".to_owned(),
        (_, 0) => format!("{judged} lookups follow the rules"),
        (_, 1) => format!("1 of {} breaks a rule", pluralize(judged, "lookup")),
        _ => format!("{broken} of {judged} lookups break a rule"),
    }];

    if partly_judged > 0 {
        parts.push(format!("{partly_judged} judged only in part"));
    }
    if not_judged > 0 && judged > 0 {
        parts.push(format!("{not_judged} not judged"));
    }
    if without_requests > 0
        && let Some(not_judged) = parts.last_mut()
    {
        *not_judged = format!("{not_judged} ({without_requests} sent no request)");
    }
    if unreadable_lines > 0 {
        parts.push(pluralize(unreadable_lines, "unreadable line"));
    }
    if !totals.rules.is_empty() {
        let rules: Vec<String> = totals.rules.iter().map(ToString::to_string).collect();
        parts.push(format!("rules: {}", rules.join(", ")));
    }
    parts.join(" · ")
}

/// Returns the name that the recorded program gave to a peer, or else its full ID.
fn full_name(peer: &PeerId) -> String {
    own_name(peer).map_or_else(|| peer.to_base58(), str::to_owned)
}
