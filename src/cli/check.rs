//! The options of `kadscope check`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::{options::Options, values::path_parser};
use crate::check;
use kadscope_engine::state::lookup::RuleSet;

pub(super) const EXAMPLES: &str = "\
Check a hand-in:            kadscope check student.jsonl
Check a running program:    my-node | kadscope check -

The exit status is 0 if no rule is broken, 1 if one is, and 2 if a file cannot be read or contains no lookup.";

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Rules {
    /// Always the closest peer that was not asked, and alpha requests at a time: what most courses teach
    Simple,
    /// Those of libp2p-kad: k at a time once a lookup has stalled, and other peers after ten seconds
    Libp2p,
}

#[derive(Clone, Debug, Args)]
pub(super) struct Check {
    /// File written by --record, `run --json` or your own program, or - for standard input; may be gzipped
    #[arg(value_name = "FILE", required = true, value_parser = path_parser())]
    files: Vec<PathBuf>,
    /// Judge by these rules [default: libp2p, or simple if peers have names of their own]
    #[arg(long, value_name = "RULES")]
    rules: Option<Rules>,
    /// Number of closest peers to find, instead of that in the first line
    #[arg(long, value_name = "N", value_parser = parse_positive_count)]
    k: Option<usize>,
    /// Requests at a time, instead of that in the first line
    #[arg(long, value_name = "N", value_parser = parse_positive_count)]
    alpha: Option<usize>,
    /// Print JSON, one object per lookup, broken rule and command, and a sum per file
    #[arg(long)]
    json: bool,
    /// Print only the sum of each file
    #[arg(short, long)]
    quiet: bool,
}

impl From<Rules> for RuleSet {
    fn from(rules: Rules) -> Self {
        match rules {
            Rules::Simple => Self::Simple,
            Rules::Libp2p => Self::Libp2p,
        }
    }
}

impl Check {
    /// Builds the configuration. `global` holds the options before the subcommand, which serve as fallbacks.
    pub(super) fn into_config(self, global: &Options) -> check::Config {
        check::Config {
            files: self.files,
            rules: self.rules.map(RuleSet::from),
            k: self.k.or(global.k),
            alpha: self.alpha.or(global.alpha),
            json: self.json,
            quiet: self.quiet,
        }
    }
}

fn parse_positive_count(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count) if count > 0 => Ok(count),
        _ => Err("expected a number from 1 on".to_owned()),
    }
}
