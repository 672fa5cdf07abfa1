//! Expands the lists of values on the command line into all of their combinations.

use std::time::Duration;

use kadscope_engine::node::SlowAfter;

use super::{
    Variable,
    condition::{Condition, default_alpha},
    limits::MAX_COMBINATIONS,
};

/// The values to compare for each setting.
pub struct Grid {
    pub node_counts: Vec<usize>,
    pub bucket_sizes: Vec<usize>,
    /// If this is empty, each bucket size uses its default.
    pub alphas: Vec<usize>,
    pub latencies: Vec<Duration>,
    pub disjoint_paths: Vec<bool>,
    /// If this is empty, the runs use their default, and the results have no such column.
    pub slow_after: Vec<SlowAfter>,
    pub variables: Vec<Variable>,
    pub node_limit: Option<NodeLimit>,
}

/// The largest network that an option of `kadscope run` supports.
#[derive(Clone, Copy)]
pub struct NodeLimit {
    pub option: &'static str,
    pub max_nodes: usize,
}

/// The combinations of a [`Grid`].
pub(super) struct Expansion {
    /// The possible combinations in the order of the table. There is at least one.
    pub(super) conditions: Vec<Condition>,
    /// The impossible combinations, each with its reason.
    pub(super) skipped: Vec<String>,
}

impl Grid {
    /// Returns all combinations, or an error message if there are too many, or if none of them is possible.
    pub(super) fn expand(&self) -> Result<Expansion, String> {
        self.check_size()?;
        self.check_variable_names()?;

        let mut conditions = Vec::new();
        let mut skipped = Vec::new();
        for condition in self.combinations() {
            match self.find_conflict(&condition) {
                None => conditions.push(condition),
                Some(conflict) if skipped.contains(&conflict) => {}
                Some(conflict) => skipped.push(conflict),
            }
        }

        if conditions.is_empty() {
            return Err(format!("cannot run {}", skipped[0]));
        }
        Ok(Expansion { conditions, skipped })
    }

    fn check_size(&self) -> Result<(), String> {
        let option_lengths = [
            self.node_counts.len(),
            self.bucket_sizes.len(),
            self.alphas.len().max(1),
            self.latencies.len(),
            self.disjoint_paths.len(),
            self.slow_after.len().max(1),
        ];
        let variable_lengths = self.variables.iter().map(|variable| variable.values().len());
        let count = option_lengths.into_iter().chain(variable_lengths).fold(1, usize::saturating_mul);
        if count > MAX_COMBINATIONS {
            return Err(format!(
                "too many combinations (the limit is {MAX_COMBINATIONS}); list fewer values, or split the comparison"
            ));
        }
        Ok(())
    }

    fn check_variable_names(&self) -> Result<(), String> {
        for (index, variable) in self.variables.iter().enumerate() {
            let name = variable.name();
            if self.variables[..index].iter().any(|earlier| earlier.name().to_lowercase() == name.to_lowercase()) {
                return Err(format!("--vary {name} is given twice; list all of its values at once, as in {name}=A,B"));
            }
        }
        Ok(())
    }

    fn combinations(&self) -> Vec<Condition> {
        let mut conditions = Vec::new();
        for &nodes in &self.node_counts {
            for &k in &self.bucket_sizes {
                conditions.push(Condition {
                    nodes,
                    k,
                    alpha: default_alpha(k),
                    latency: Duration::ZERO,
                    disjoint_paths: false,
                    slow_after: None,
                    bindings: Vec::new(),
                });
            }
        }

        if !self.alphas.is_empty() {
            conditions = cross(&conditions, &self.alphas, |condition, alpha| condition.alpha = alpha);
        }
        conditions = cross(&conditions, &self.latencies, |condition, latency| condition.latency = latency);
        conditions = cross(&conditions, &self.disjoint_paths, |condition, is_on| condition.disjoint_paths = is_on);
        if !self.slow_after.is_empty() {
            conditions =
                cross(&conditions, &self.slow_after, |condition, when| condition.slow_after = Some(when.to_string()));
        }
        for variable in &self.variables {
            conditions =
                cross(&conditions, &variable.bindings(), |condition, binding| condition.bindings.push(binding));
        }
        conditions
    }

    /// Describes the options that make a combination impossible, if any do.
    fn find_conflict(&self, condition: &Condition) -> Option<String> {
        let Condition { nodes, k, alpha, .. } = *condition;
        if alpha > k {
            return Some(format!("--k {k} with --alpha {alpha}: alpha must not exceed k"));
        }
        if let Some(NodeLimit { option, max_nodes }) = self.node_limit
            && nodes > max_nodes
        {
            return Some(format!("--demo {nodes} with {option}: this option supports at most {max_nodes} nodes"));
        }
        None
    }
}

/// Returns a copy of each condition for each value, which `apply` stores in the copy.
fn cross<T: Clone>(conditions: &[Condition], values: &[T], apply: impl Fn(&mut Condition, T)) -> Vec<Condition> {
    let mut combinations = Vec::new();
    for condition in conditions {
        for value in values {
            let mut combination = condition.clone();
            apply(&mut combination, value.clone());
            combinations.push(combination);
        }
    }
    combinations
}
