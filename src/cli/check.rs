//! The options of `kadscope check`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::{options::Options, values::path_parser};
use crate::check;
use kadscope_engine::state::queries::lookup::RuleSet;

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Rules {
    /// Accept any lookup that the Kademlia paper allows, including a final round of requests to the k closest peers
    Paper,
    /// Require lookups to query the closest peers first, with at most alpha requests pending
    Simple,
    /// Match libp2p-kad, which sends up to k requests at once when stalled and skips a peer after 10 seconds
    Libp2p,
}

#[derive(Clone, Debug, Args)]
pub(super) struct Check {
    /// Event logs from --record, `run --json` or your own program, optionally gzipped; use - for standard input
    #[arg(value_name = "FILE", required = true, value_parser = path_parser())]
    pub(super) files: Vec<PathBuf>,
    /// Rules to apply [default: paper for nodes with custom names, otherwise libp2p]
    #[arg(long, value_name = "RULES")]
    rules: Option<Rules>,
    /// Number of closest peers that a lookup must find [default: as recorded]
    #[arg(long, value_name = "N", value_parser = parse_positive_count)]
    k: Option<usize>,
    /// Number of parallel requests allowed [default: as recorded]
    #[arg(long, value_name = "N", value_parser = parse_positive_count)]
    alpha: Option<usize>,
    /// Assume that lookups use disjoint paths (libp2p rules only)
    #[arg(long)]
    disjoint_paths: bool,
    /// Print the results as JSON Lines
    #[arg(long)]
    json: bool,
    /// Print only the summary of each file
    #[arg(short, long)]
    quiet: bool,
}

impl From<Rules> for RuleSet {
    fn from(rules: Rules) -> Self {
        match rules {
            Rules::Paper => Self::Paper,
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
            disjoint_paths: self.disjoint_paths || global.disjoint_paths,
            json: self.json,
            quiet: self.quiet,
        }
    }
}

fn parse_positive_count(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(count) if count > 0 => Ok(count),
        _ => Err("must be a whole number of at least 1".to_owned()),
    }
}
