//! One combination of settings, which is a row of the results.

use std::{fmt::Write as _, time::Duration};

use serde::{Serialize, Serializer};

use super::{Variable, limits, template, variable::Binding};
use kadscope_engine::format::format_exact_duration;
use kadscope_tap::{ALPHA, field::millis};

/// The network parameters and the values of the variables for one row of the table.
#[derive(Clone, Serialize)]
pub(super) struct Condition {
    pub(super) nodes: usize,
    pub(super) k: usize,
    pub(super) alpha: usize,
    #[serde(rename = "latency_ms", with = "millis")]
    pub(super) latency: Duration,
    pub(super) disjoint_paths: bool,
    /// The value of `--slow-after`, if the option is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) slow_after: Option<String>,
    #[serde(flatten, serialize_with = "serialize_bindings")]
    pub(super) bindings: Vec<Binding>,
}

fn serialize_bindings<S: Serializer>(bindings: &[Binding], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(bindings.iter().map(|binding| (&binding.name, &binding.json)))
}

/// Returns the value of alpha that `kadscope run` would choose.
pub(super) fn default_alpha(k: usize) -> usize {
    k.min(ALPHA)
}

impl Condition {
    /// Returns the arguments of `kadscope run` that create this network from `seed`.
    pub(super) fn to_args(&self, seed: u16) -> Vec<String> {
        let Self { nodes, k, alpha, .. } = self;
        let latency = Setting::Latency.value(self).replace(' ', "");
        let mut args = format!("--demo {nodes} --k {k} --alpha {alpha} --latency {latency} --seed {seed}");
        if self.disjoint_paths {
            args.push_str(" --disjoint-paths");
        }
        if let Some(when) = &self.slow_after {
            let _ = write!(args, " --slow-after {}", when.replace(' ', ""));
        }
        args.split(' ').map(str::to_owned).collect()
    }

    /// Returns the command that the run with this seed executes for `template`.
    pub(super) fn fill(&self, template: &str, seed: u16) -> String {
        let word = format!("word{seed}");
        // `{word}` is filled last, because the value of a variable may contain it.
        let command = template::fill(template, |name| self.variable(name));
        template::fill(&command, |name| (name == limits::WORD).then_some(word.as_str()))
    }

    /// Describes a run with everything that is needed to repeat it.
    pub(super) fn format_run(&self, seed: u16) -> String {
        let mut text = self.to_args(seed).join(" ");
        for binding in &self.bindings {
            let _ = write!(text, ", {}={}", binding.name, binding.text);
        }
        text
    }

    fn variable(&self, name: &str) -> Option<&str> {
        self.bindings.iter().find(|binding| binding.name == name).map(|binding| binding.text.as_str())
    }
}

/// A property in which conditions can differ.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Setting<'a> {
    Nodes,
    K,
    Alpha,
    Latency,
    DisjointPaths,
    SlowAfter,
    /// The variable with this name.
    Variable(&'a str),
}

impl<'a> Setting<'a> {
    /// Returns the network parameters, followed by the variables.
    pub(super) fn all(variables: &'a [Variable]) -> Vec<Self> {
        let mut settings = vec![Self::Nodes, Self::K, Self::Alpha, Self::Latency, Self::DisjointPaths, Self::SlowAfter];
        settings.extend(variables.iter().map(|variable| Self::Variable(variable.name())));
        settings
    }

    /// Returns the settings that have a column in the table. The minor ones only appear if they vary.
    pub(super) fn for_table(variables: &'a [Variable], conditions: &[Condition]) -> Vec<Self> {
        let mut settings = Self::all(variables);
        settings.retain(|setting| {
            matches!(setting, Self::Nodes | Self::K | Self::Variable(_)) || setting.varies(conditions)
        });
        settings
    }

    pub(super) fn name(self) -> &'a str {
        match self {
            Self::Nodes => "nodes",
            Self::K => "k",
            Self::Alpha => "alpha",
            Self::Latency => "latency",
            Self::DisjointPaths => "disjoint paths",
            Self::SlowAfter => "slow after",
            Self::Variable(name) => name,
        }
    }

    pub(super) fn value(self, condition: &Condition) -> String {
        match self {
            Self::Nodes => condition.nodes.to_string(),
            Self::K => condition.k.to_string(),
            Self::Alpha => condition.alpha.to_string(),
            Self::Latency => format_exact_duration(condition.latency),
            Self::DisjointPaths => if condition.disjoint_paths { "on" } else { "off" }.to_owned(),
            Self::SlowAfter => condition.slow_after.as_deref().unwrap_or("off").to_owned(),
            Self::Variable(name) => condition.variable(name).unwrap_or_default().to_owned(),
        }
    }

    /// Returns `true` if the setting does not have the same value in all conditions.
    pub(super) fn varies(self, conditions: &[Condition]) -> bool {
        conditions.array_windows().any(|[a, b]| self.value(a) != self.value(b))
    }
}
