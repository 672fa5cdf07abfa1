//! Options in the shebang line of a script, such as `#!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7`.
//!
//! A shell passes these options when it executes the file. kadscope also reads them itself, so that `run FILE`,
//! `demo --script FILE` and `learn FILE` start the same network.

use std::{ffi::OsString, path::Path};

use clap::{CommandFactory as _, error::ErrorKind};

use super::{Arguments, DemoOptions, Options, Run, Subcommands, config::error_headline, parse_args};
use crate::{app::StartupScript, lessons::TOUR_SCRIPT};
use kadscope_engine::encoding::Lines;

/// The options in a shebang line. The default value has none.
#[derive(Clone, Default)]
pub(super) struct Shebang {
    /// The command line that a shell would execute, from the program name to the path of the script.
    pub(super) args: Vec<OsString>,
    run: Run,
    pub(super) demo: DemoOptions,
    pub(super) options: Options,
}

impl Shebang {
    pub(super) fn built_in(script: &StartupScript) -> Self {
        Self::from_script(script).expect("the built-in scripts have valid options")
    }

    /// Reads the shebang line of a script.
    ///
    /// A file that cannot be read has no options. The error is reported later, when the script is loaded.
    fn from_script(script: &StartupScript) -> Result<Self, clap::Error> {
        let (path, first_line) = match script {
            StartupScript::Tour => return Self::from_script(&StartupScript::Lesson(TOUR_SCRIPT)),
            StartupScript::Lesson(text) => (Path::new("lesson"), first_non_blank(text.lines().map(str::to_owned))),
            StartupScript::File(path) => (path.as_path(), read_first_line(path)),
        };

        match first_line.as_deref().and_then(|line| line.trim_start().strip_prefix("#!")) {
            Some(command) => Self::parse(command, path),
            None => Ok(Self::default()),
        }
    }

    /// Parses the text after `#!` in the script at `path`.
    fn parse(command: &str, path: &Path) -> Result<Self, clap::Error> {
        let is_kadscope = |word: &str| Path::new(word).file_name().is_some_and(|name| name == "kadscope");
        let mut args: Vec<OsString> =
            command.split_whitespace().skip_while(|word| !is_kadscope(word)).map(OsString::from).collect();
        if args.is_empty() {
            // The line names another interpreter.
            return Ok(Self::default());
        }
        args.push(path.into());

        let arguments = parse_args(&args).map_err(|error| {
            let message = format!("{} line 1: {}", path.display(), error_headline(&error));
            Arguments::command().error(ErrorKind::InvalidValue, message)
        })?;
        let run = match arguments.subcommand {
            Some(Subcommands::Run(run)) => run,
            _ if arguments.demo.is_requested => Run::default(),
            _ => return Ok(Self::default()),
        };
        Ok(Self { args, run, demo: arguments.demo, options: arguments.options })
    }
}

/// Returns the first non-blank line of a regular file.
fn read_first_line(path: &Path) -> Option<String> {
    if !path.is_file() {
        return None;
    }
    let lines = Lines::open(path).ok()?;
    first_non_blank(lines.map_while(Result::ok).map(|(_, line)| line))
}

fn first_non_blank(mut lines: impl Iterator<Item = String>) -> Option<String> {
    lines.find(|line| !line.trim().is_empty())
}

impl Arguments {
    /// Reads the shebang line of the script that the command runs.
    ///
    /// `run` ignores the line if the command line selects another network, unless it also has an option that only
    /// applies to demo networks.
    pub(super) fn read_shebang(&self) -> Result<Shebang, clap::Error> {
        let Some(script) = self.script() else { return Ok(Shebang::default()) };
        let has_real_network = self.options.has_network_options() && !self.demo.is_any_set();
        let has_network = self.demo.is_requested || has_real_network;
        match self.subcommand {
            Some(Subcommands::Run(_)) if self.demo.ids.is_some() => {
                // Chosen IDs exist only in a demo without ports, so they replace any other network.
                let shebang = Shebang::from_script(&script)?;
                let is_other_network = shebang.demo.tcp.is_some() || shebang.options.has_network_options();
                Ok(if is_other_network { Shebang::default() } else { shebang })
            }
            Some(Subcommands::Run(_)) if has_network => Ok(Shebang::default()),
            _ => Shebang::from_script(&script),
        }
    }

    /// Removes the certificates of a script that a shell has executed, if the user has added others.
    ///
    /// The shell puts the shebang's options in front of the user's, so both are part of `args`.
    pub(super) fn replace_executed_certificates(&mut self, args: &[OsString]) {
        if self.options.certificate.len() < 2 {
            return;
        }
        // A shell could not have started kadscope from an invalid line.
        let Some(Ok(shebang)) = self.script().as_ref().map(Shebang::from_script) else { return };

        let was_executed = shebang.args.get(1..).is_some_and(|from_script| args[1..].starts_with(from_script));
        let count = shebang.options.certificate.len();
        if was_executed && self.options.certificate.len() > count {
            self.options.certificate.drain(..count);
        }
    }

    /// Adds the options of a shebang line. Options on the command line take precedence.
    pub(super) fn apply_shebang(&mut self, shebang: &Shebang) {
        let Shebang { run: defaults, mut demo, options, .. } = shebang.clone();
        if let Some(Subcommands::Run(run)) = &mut self.subcommand {
            run.timeout = run.timeout.or(defaults.timeout);
            run.ready = run.ready.or(defaults.ready);
            run.json |= defaults.json;
        } else if demo.ids.is_some() {
            demo.nodes = None;
        }
        self.demo = demo.merge(&self.demo);
        self.options = std::mem::take(&mut self.options).with_shebang(options);
    }
}
