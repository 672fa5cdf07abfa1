//! The result of checking a lookup, and the totals of a file.

use std::fmt;

use kadscope_tap::field::is_default;
use serde::Serialize;

use super::{Outcome, lines::Violation};
use kadscope_engine::state::{DemoNetwork, Query, State, queries::lookup::RuleSet};

/// Limit on the different rules that a summary lists. Only a file with many unrelated sessions has more.
const MAX_LISTED_RULES: usize = 4;

/// A lookup that is ready to be printed.
pub(super) struct CheckedLookup<'a> {
    pub(super) query: &'a Query,
    pub(super) start_line: u64,
    pub(super) judgment: Judgment,
    /// The rules for the lookup's node, or `None` if they are unknown.
    pub(super) rules: Option<AppliedRules>,
    /// The broken rules, in the order of their lines. This is empty if the lookup was not judged.
    pub(super) violations: Vec<Violation>,
    /// The kadscope command that started the lookup, if there was one.
    pub(super) command: Option<String>,
    pub(super) demo: &'a DemoNetwork,
}

/// The result of checking one lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Judgment {
    Passed,
    /// The lookup breaks no rule, but was widened, so the order and number of its requests could not be judged.
    PartlyPassed,
    Failed,
    /// The recorded implementation follows rules that kadscope does not know.
    UnknownRules,
    /// Some messages of the lookup were not recorded.
    HasGaps,
    /// Some lines that may belong to the lookup cannot be read.
    HasUnreadableLines,
    /// The distances between the peers and the key are unknown.
    UnclearPositions,
    /// The lookup has broken no rule so far, but it has neither finished nor found a value.
    Unfinished,
    /// The lookup sent no request, and it is unknown whether it could have.
    NoRequests,
}

impl Judgment {
    /// Judges a lookup whose lines could all be read.
    pub(super) fn new(query: &Query, state: &State) -> Self {
        if query.has_gaps {
            Self::HasGaps
        } else if state.effective_rules() == RuleSet::Unknown {
            Self::UnknownRules
        } else if !query.violations.is_empty() {
            Self::Failed
        } else if query.finished.is_none() && query.values.is_empty() {
            Self::Unfinished
        } else if state.has_nothing_to_judge(query) {
            Self::NoRequests
        } else if query.lookup().is_some_and(|lookup| lookup.is_widened) {
            Self::PartlyPassed
        } else {
            Self::Passed
        }
    }

    pub(super) fn is_judged(self) -> bool {
        matches!(self, Self::Passed | Self::PartlyPassed | Self::Failed)
    }
}

/// A set of rules, with the parameters that it was applied with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub(super) struct AppliedRules {
    #[serde(rename = "rules")]
    name: &'static str,
    k: usize,
    alpha: usize,
    #[serde(skip_serializing_if = "is_default")]
    disjoint_paths: bool,
}

impl AppliedRules {
    /// Returns the rules for a node's lookups, or `None` if they are unknown.
    pub(super) fn from_state(state: &State) -> Option<Self> {
        let rules = state.effective_rules();
        Some(Self {
            name: rules.name()?,
            k: state.session.k,
            alpha: state.session.alpha,
            disjoint_paths: rules == RuleSet::DisjointPaths,
        })
    }
}

impl fmt::Display for AppliedRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paths = if self.disjoint_paths { ", disjoint paths" } else { "" };
        write!(f, "{} (k = {}, alpha = {}{paths})", self.name, self.k, self.alpha)
    }
}

/// The result of checking one file. Among several files, the greatest value decides the exit code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum FileOutcome {
    Passed,
    /// No rule is broken, but the file has unreadable lines or unclear positions.
    Incomplete,
    Failed,
    /// The file cannot be opened, or contains no finished lookup with requests.
    NotChecked,
}

impl From<FileOutcome> for Outcome {
    fn from(outcome: FileOutcome) -> Self {
        match outcome {
            FileOutcome::Passed => Self::Passed,
            FileOutcome::Failed => Self::Failed,
            FileOutcome::Incomplete | FileOutcome::NotChecked => Self::NotChecked,
        }
    }
}

/// The results of a file.
#[derive(Clone, Default, Debug, Serialize)]
pub(super) struct Totals {
    /// The lookups that were checked against the rules.
    #[serde(rename = "lookups")]
    pub(super) judged: usize,
    /// The judged lookups that break a rule.
    pub(super) broken: usize,
    /// The lookups that follow unknown rules, were not recorded completely, or sent no request.
    pub(super) not_judged: usize,
    /// The lookups that were not judged because they sent no request.
    pub(super) without_requests: usize,
    /// The judged lookups that break no rule, but to which some could not be applied.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) partly_judged: usize,
    /// The lines that could not be read, or only in part.
    pub(super) unreadable_lines: usize,
    #[serde(skip)]
    pub(super) has_unclear_positions: bool,
    /// The distinct rules that were applied, in the order of their first use.
    #[serde(skip)]
    pub(super) rules: Vec<AppliedRules>,
}

impl Totals {
    pub(super) fn add(&mut self, judgment: Judgment, rules: Option<AppliedRules>) {
        if !judgment.is_judged() {
            self.not_judged += 1;
            self.without_requests += usize::from(judgment == Judgment::NoRequests);
            return;
        }

        self.judged += 1;
        self.partly_judged += usize::from(judgment == Judgment::PartlyPassed);
        if judgment == Judgment::Failed {
            self.broken += 1;
        }
        if let Some(rules) = rules
            && !self.rules.contains(&rules)
            && self.rules.len() < MAX_LISTED_RULES
        {
            self.rules.push(rules);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.judged == 0 && self.not_judged == 0
    }

    pub(super) fn outcome(&self) -> FileOutcome {
        if self.broken > 0 {
            FileOutcome::Failed
        } else if self.unreadable_lines > 0 || self.has_unclear_positions {
            FileOutcome::Incomplete
        } else {
            FileOutcome::Passed
        }
    }
}
