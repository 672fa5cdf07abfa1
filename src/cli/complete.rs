//! Shell completion.
//!
//! The shell calls back into the program for candidates, so they include the user's themes, networks and files.

use std::{
    ffi::{OsStr, OsString},
    io::Write as _,
};

use clap::{Arg, Command, CommandFactory as _};
use clap_complete::{
    CompleteEnv, Shell,
    engine::{ArgValueCompleter, CompletionCandidate, PathCompleter, ValueCompleter as _},
    env::Shells,
};

use super::{Arguments, ConfigLocation, config::ConfigFile};
use crate::lessons;
use kadscope_engine::{command::COMMANDS, dht::PROTOCOL};

/// The environment variable that a shell sets to request completions.
const COMPLETE_ENV_VAR: &str = "_KADSCOPE_COMPLETE";

/// Bash has its own script, because it splits words at more characters than other shells do.
const BASH_SCRIPT: &str = include_str!("../../assets/completions.bash");

/// Changes to the scripts that `clap_complete` generates. The original scripts pass words on exactly as they were
/// typed; the replacements remove quotes and backslashes first.
const SCRIPT_PATCHES: [ScriptPatch; 2] = [
    ScriptPatch {
        shell: Shell::Zsh,
        original: r#""${words[@]}""#,
        replacement: r#""${(@Q)words[1,CURRENT-1]}" "${${(Q)words[CURRENT]}#[\"\']}""#,
    },
    ScriptPatch {
        shell: Shell::Fish,
        original: "(commandline --current-token)",
        replacement: r#"(commandline --current-token | string replace --regex --all '^[\"\\']|\\\\\\\\' '')"#,
    },
];

const LISTEN_EXAMPLES: [&str; 3] = ["/ip4/127.0.0.1/tcp/0", "/ip4/0.0.0.0/tcp/4001", "/ip4/0.0.0.0/udp/4001/quic-v1"];

struct ScriptPatch {
    shell: Shell,
    original: &'static str,
    replacement: &'static str,
}

/// Prints completions and exits the process if a shell has requested them. Otherwise, this does nothing.
pub fn complete() {
    CompleteEnv::with_factory(|| command_with_completers(load_config)).var(COMPLETE_ENV_VAR).complete();
}

/// Returns the script that registers kadscope's completions with `shell`.
pub(super) fn registration_script(shell: Shell) -> String {
    if shell == Shell::Bash {
        return BASH_SCRIPT.to_owned();
    }

    let shells = Shells::builtins();
    let completer = shells.completer(&shell.to_string()).expect("clap has a completer for each of its shells");

    // Writing to a `Vec` cannot fail.
    let mut buffer = Vec::new();
    let _ = completer.write_registration(COMPLETE_ENV_VAR, "kadscope", "kadscope", "kadscope", &mut buffer);
    if shell == Shell::Zsh {
        // Zsh loads the file when Tab is first pressed, and that key press must already complete.
        let _ = writeln!(buffer, "[[ $funcstack[1] = _kadscope ]] && _clap_dynamic_completer_kadscope \"$@\"; true");
    }

    let mut script = String::from_utf8_lossy(&buffer).into_owned();
    for patch in SCRIPT_PATCHES.iter().filter(|patch| patch.shell == shell) {
        script = script.replace(patch.original, patch.replacement);
    }
    script
}

/// Returns the command line's definition with completers. `config` is called only to complete a theme or a network.
fn command_with_completers(config: fn() -> ConfigFile) -> Command {
    let add_completer = |arg| add_completer(arg, config);
    Arguments::command().mut_args(add_completer).mut_subcommands(|command| command.mut_args(add_completer))
}

/// Attaches a completer to an argument whose values can be listed.
///
/// The remaining arguments take numbers and durations, which cannot be completed, or files, which clap completes
/// itself.
fn add_completer(arg: Arg, config: fn() -> ConfigFile) -> Arg {
    let completer = match arg.get_id().as_str() {
        "theme" => ArgValueCompleter::new(move |prefix: &OsStr| matching_names(prefix, config().themes.names())),
        "network" => ArgValueCompleter::new(move |prefix: &OsStr| {
            matching_names(prefix, config().networks.into_iter().map(|network| network.name))
        }),
        "lesson" => ArgValueCompleter::new(complete_lesson),
        "command" if arg.get_short().is_some() => ArgValueCompleter::new(complete_command),
        "protocol" => ArgValueCompleter::new(|prefix: &OsStr| matching_names(prefix, [PROTOCOL])),
        "peer" | "bootstrap" | "address" => ArgValueCompleter::new(complete_peer_file),
        "listen" => ArgValueCompleter::new(|prefix: &OsStr| matching_names(prefix, LISTEN_EXAMPLES)),
        _ => return arg,
    };
    arg.add(completer)
}

/// Loads the default configuration file. Falls back to the default settings if the file is invalid.
fn load_config() -> ConfigFile {
    ConfigLocation::from_env().and_then(|location| ConfigFile::load(&location).ok()).unwrap_or_default()
}

fn complete_lesson(prefix: &OsStr) -> Vec<CompletionCandidate> {
    let lessons = lessons::summaries().map(|(name, aim)| candidate_with_help(name, aim));
    let mut candidates = filter_by_prefix(prefix, lessons);
    candidates.extend(PathCompleter::file().complete(prefix));
    candidates
}

fn complete_command(prefix: &OsStr) -> Vec<CompletionCandidate> {
    filter_by_prefix(prefix, COMMANDS.iter().map(|spec| candidate_with_help(spec.name, spec.about)))
}

/// Completes the path in `@FILE`. Addresses themselves cannot be completed.
fn complete_peer_file(prefix: &OsStr) -> Vec<CompletionCandidate> {
    let prefix = prefix.to_string_lossy();
    let Some(path) = prefix.strip_prefix('@') else { return Vec::new() };

    let files = PathCompleter::file().complete(OsStr::new(path));
    files.into_iter().map(|file| file.add_prefix("@")).collect()
}

fn candidate_with_help(name: &str, help: &str) -> CompletionCandidate {
    CompletionCandidate::new(name).help(Some(help.to_owned().into()))
}

fn matching_names(prefix: &OsStr, names: impl IntoIterator<Item = impl Into<OsString>>) -> Vec<CompletionCandidate> {
    filter_by_prefix(prefix, names.into_iter().map(CompletionCandidate::new))
}

fn filter_by_prefix(prefix: &OsStr, candidates: impl Iterator<Item = CompletionCandidate>) -> Vec<CompletionCandidate> {
    let prefix = prefix.to_string_lossy();
    candidates.filter(|candidate| candidate.get_value().to_string_lossy().starts_with(&*prefix)).collect()
}

#[cfg(test)]
mod tests {
    use clap::{Parser as _, ValueEnum as _};

    use super::*;

    /// Returns the candidates for the last of `args`.
    fn completions(args: &[&str]) -> Vec<String> {
        let args: Vec<_> = ["kadscope"].iter().chain(args).map(OsString::from).collect();
        let last_index = args.len() - 1;
        let mut command = command_with_completers(ConfigFile::default);
        let candidates =
            clap_complete::engine::complete(&mut command, args, last_index, None).expect("completion should succeed");
        candidates.iter().map(|candidate| candidate.get_value().to_string_lossy().into_owned()).collect()
    }

    #[test]
    fn each_shell_has_a_script() {
        for shell in Shell::value_variants() {
            assert!(registration_script(*shell).contains(COMPLETE_ENV_VAR), "{shell}");
        }
        for ScriptPatch { shell, replacement, .. } in SCRIPT_PATCHES {
            let script = registration_script(shell);
            assert!(script.contains(replacement), "the patch for {shell} no longer applies to:\n{script}");
        }
    }

    #[test]
    fn help_lists_shell_prerequisites() {
        let help = Arguments::try_parse_from(["kadscope", "completions", "--help"]).expect_err("help").to_string();
        // The help is wrapped to the width of the terminal.
        let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(help.contains("the bash-completion package"), "{help}");
        assert!(help.contains("autoload -Uz compinit && compinit"), "{help}");
    }

    #[test]
    fn option_values_are_completed() {
        assert_eq!(completions(&["learn", "cop"]), ["copies"]);
        assert_eq!(completions(&["--theme", "high"]), ["high-contrast", "high-contrast-light"]);
        assert_eq!(completions(&["run", "--network", "ipfs-"]), ["ipfs-lan"]);
        assert_eq!(completions(&["run", "-c", "prov"]), ["provide", "providers"]);
        assert_eq!(completions(&["--mode", "s"]), ["server"]);
    }
}
