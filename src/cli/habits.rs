//! Suggests the command line that works for one that follows the habits of other programs.

use std::ffi::OsString;

use clap::{
    CommandFactory as _,
    error::{ContextKind, ContextValue},
};

use super::{Arguments, rerun::shell_quote, values::suggest_listen_address};
use kadscope_engine::{
    command::{CommandSpec, command_for_line, format_argument, full_width_hint, to_half_width},
    dht::name,
    format::escape_unsafe_chars,
};

/// Replaces clap's suggestions with a whole command line, if the intent is clear.
pub(super) fn suggest_command_line(error: clap::Error, args: &[OsString]) -> clap::Error {
    if let Some(ContextValue::String(option)) = error.get(ContextKind::InvalidArg)
        && matches!(option.as_str(), "-v" | "--verbose")
    {
        return with_tip(error, log_tip(args));
    }
    let typed: Option<Vec<String>> = args.iter().map(|arg| arg.to_str().map(str::to_owned)).collect();
    let Some(typed) = typed else { return error };
    if let Some(hint) = refused_word(&error).and_then(full_width_hint)
        && Arguments::command().try_get_matches_from(typed.iter().map(|arg| to_half_width(arg))).is_ok()
    {
        return with_tip(error, hint);
    }
    let mut corrected = correct_ports(&typed);
    // `--demo` would take the dash for its node count.
    if let Some(index) = corrected.windows(2).position(|pair| pair == ["--demo", "-"]) {
        corrected.swap(index, index + 1);
    }
    if let Err(remaining) = Arguments::command().try_get_matches_from(&corrected)
        && let Some(ContextValue::String(word)) = remaining.get(ContextKind::InvalidSubcommand)
    {
        correct_subcommand(&mut corrected, word);
    }
    if corrected == typed || Arguments::command().try_get_matches_from(&corrected).is_err() {
        return error;
    }

    let words: Vec<String> = corrected.iter().skip(1).map(|arg| shell_quote(arg)).collect();
    let tip = format!("run `kadscope {}`", escape_unsafe_chars(&words.join(" ")));
    with_tip(error, tip)
}

fn refused_word(error: &clap::Error) -> Option<&str> {
    let kinds = [ContextKind::InvalidValue, ContextKind::InvalidSubcommand, ContextKind::InvalidArg];
    match kinds.into_iter().find_map(|kind| error.get(kind))? {
        ContextValue::String(word) => Some(word),
        _ => None,
    }
}

/// Returns the tip for someone who asks for verbose output. It suggests `--log` only if the subcommand accepts it.
fn log_tip(args: &[OsString]) -> String {
    let program = Arguments::command();
    let command = args.iter().skip(1).find_map(|name| program.find_subcommand(name)).unwrap_or(&program);
    if command.get_arguments().any(|argument| argument.get_long() == Some("log")) {
        return "a node writes a log with `--log FILE`; set KADSCOPE_LOG=debug for more detail".to_owned();
    }
    let name = command.get_name();
    let advice = if matches!(name, "replay" | "attach") { ", and press F5 for the node's log" } else { "" };
    format!("`kadscope {name}` has no verbose mode; leave out this option{advice}")
}

fn with_tip(mut error: clap::Error, tip: String) -> clap::Error {
    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::SuggestedSubcommand);
    error.remove(ContextKind::Usage);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    error
}

/// Turns `--port 4001` and `--listen 4001` into `--listen MULTIADDR`.
fn correct_ports(args: &[String]) -> Vec<String> {
    let takes_port = |option: &str| matches!(option, "--port" | "-p" | "--listen");
    let mut corrected: Vec<String> = Vec::new();
    for arg in args {
        let value = match arg.split_once('=') {
            Some((option, value)) if takes_port(option) => {
                corrected.push(option.to_owned());
                value
            }
            _ => arg,
        };
        if let Some(address) = suggest_listen_address(value)
            && corrected.pop_if(|option| takes_port(option)).is_some()
        {
            corrected.extend(["--listen".to_owned(), address.to_string()]);
        } else {
            corrected.push(value.to_owned());
        }
    }
    corrected
}

/// Corrects an address, the `daemon` of Kubo, or a command of the prompt that stands in the place of a subcommand.
fn correct_subcommand(args: &mut Vec<String>, word: &str) {
    let Some(start) = args.iter().position(|arg| arg == word) else { return };
    if name::parse_typed_address(word).or_else(|| name::parse_host_and_port(word)).is_some() {
        args.insert(start, "--peer".to_owned());
    } else if word == "daemon" {
        "serve".clone_into(&mut args[start]);
    } else if let Some(spec) = command_for_line(word) {
        let is_argument =
            |arg: &&String| !arg.starts_with("--") || spec.options.iter().any(|option| option.name == *arg);
        let end = start + args[start..].iter().take_while(is_argument).count();
        let line = format_command(spec, &args[start..end]);
        args.splice(start..end, ["run".to_owned(), "-c".to_owned(), line]);
    }
}

fn format_command(spec: &CommandSpec, args: &[String]) -> String {
    let has_value = spec.arguments.ends_with("VALUE") && !args.iter().any(|arg| arg == "--file");
    let value_start = 2 + args[1..].iter().take_while(|arg| arg.starts_with("--")).count();
    let (leading, value) = args.split_at(if has_value { value_start.min(args.len()) } else { args.len() });

    let mut words: Vec<String> = leading.iter().map(|arg| format_word(arg)).collect();
    // A value is the rest of the line, so it can only be quoted as a whole. Only a single word can be hex.
    if value.iter().all(|word| format_argument(word) == *word && !word.starts_with("0x")) {
        words.extend_from_slice(value);
    } else {
        words.push(format_argument(&value.join(" ")));
    }
    words.join(" ")
}

/// Quotes only the text after `hash:`, because a quoted prefix would be part of the text.
fn format_word(arg: &str) -> String {
    match arg.strip_prefix("hash:").map(format_argument) {
        Some(text) if text.starts_with(['"', '\'']) => format!("hash:{text}"),
        _ => format_argument(arg),
    }
}
