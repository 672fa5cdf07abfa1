//! Tracks the lines of a recording on which a lookup starts and breaks rules.

use std::collections::HashMap;

use kadscope_engine::{
    dht::{NodeEvent, PeerId, Phase, Rpc},
    event::Event,
    state::queries::lookup::RuleViolation,
};

/// The limit on remembered requests per lookup. No real lookup contacts this many peers.
const MAX_TRACKED_REQUESTS: usize = 10_000;

/// The line numbers that belong to one lookup. They count from 1.
pub(super) struct LookupLines {
    pub(super) start: u64,
    /// The line of the most recent request to each peer.
    requests: HashMap<PeerId, u64>,
    violations: Vec<Violation>,
    /// Whether a line of the lookup cannot be read.
    pub(super) has_unreadable: bool,
    /// The number of unreadable lines of unknown queries before `start`. Any further one may belong to the lookup.
    pub(super) earlier_stray_lines: usize,
}

/// A broken rule, and the line of the recording that breaks it.
pub(super) struct Violation {
    pub(super) rule: RuleViolation,
    pub(super) line_number: u64,
}

impl LookupLines {
    pub(super) fn new(start: u64, earlier_stray_lines: usize) -> Self {
        Self { start, requests: HashMap::new(), violations: Vec::new(), has_unreadable: false, earlier_stray_lines }
    }

    /// Remembers the line of `event` if it starts a request.
    pub(super) fn record_request(&mut self, event: &Event, line_number: u64) {
        if let Event::Node(NodeEvent::Rpc(Rpc { peer, phase, .. })) = event
            && matches!(phase, Phase::Dialing | Phase::Asked { after_dial: false })
            && self.requests.len() < MAX_TRACKED_REQUESTS
        {
            self.requests.insert(*peer, line_number);
        }
    }

    /// Updates the violations to match `broken_rules`, which lists all rules that the lookup has broken so far.
    ///
    /// A new violation points to the request that caused it, if there is one, because `current_line` may only have
    /// revealed it.
    pub(super) fn record_violations(&mut self, broken_rules: &[RuleViolation], current_line: u64) {
        // The end of a lookup can show that an apparent violation was legitimate.
        let recorded = self.violations.iter().map(|violation| &violation.rule);
        if !recorded.eq(broken_rules.iter().take(self.violations.len())) {
            self.violations.retain(|violation| broken_rules.contains(&violation.rule));
        }

        for rule in broken_rules.iter().skip(self.violations.len()) {
            let request_line = rule.peer().and_then(|peer| self.requests.get(&peer)).copied();
            self.violations.push(Violation { rule: rule.clone(), line_number: request_line.unwrap_or(current_line) });
        }
    }

    /// Returns the violations in the order of their lines, which can differ from the order of their discovery.
    pub(super) fn into_violations(mut self) -> Vec<Violation> {
        self.violations.sort_by_key(|violation| violation.line_number);
        self.violations
    }
}
