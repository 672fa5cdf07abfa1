//! The configuration file: default options for each command, and the user's own networks and themes. Its options are added
//! to the arguments as if they were typed, unless they were.

use std::{
    collections::BTreeMap,
    env,
    error::Error as _,
    ffi::OsString,
    fs::File,
    ops::Range,
    path::{Path, PathBuf},
};

use clap::{
    Arg, CommandFactory as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use etcetera::BaseStrategy as _;
use serde::Deserialize;
use toml::{Spanned, Value};

use super::{Arguments, networks::NamedNetwork, read, values};
use crate::view::{Colors, Themes};
use kadscope_engine::{
    dht::{in_words, visible},
    files::typed_path,
    text,
};

/// The file that `kadscope config` prints: every setting with its default.
pub(super) const TEMPLATE: &str = include_str!("../../assets/config.toml");

/// The environment variable with the path of another file. Empty means none.
const VARIABLE: &str = "KADSCOPE_CONFIG";

/// Bytes of the largest file to read: far more than all settings need.
const MAX_BYTES: u64 = 1 << 20;

/// The sections with options, and a command line that takes these options.
const SECTIONS: [(&str, &[&str]); 3] = [
    ("node", &["kadscope"]),
    ("demo", &["kadscope", "demo"]),
    ("inspect", &["kadscope", "inspect", "/ip4/127.0.0.1/tcp/1"]),
];

/// Options that are not set in a section: they have a place of their own, or say what to do.
const NOT_IN_SECTIONS: [&str; 8] = ["help", "version", "lang", "config", "theme", "ascii", "present", "script"];

/// Options that describe a network: one that is named on the command line replaces them all.
const OF_NETWORK: [&str; 5] = ["network", "protocol", "bootstrap", "mode", "peer"];

/// Options whose values are paths. In others, a path follows an `@`.
const PATHS: [&str; 5] = ["certificate", "data", "identity", "log", "record"];

/// The number of demo nodes, which has no option.
const NODES: &str = "nodes";

/// The file as it is written.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Content {
    theme: Option<Spanned<String>>,
    mouse: Option<bool>,
    ascii: bool,
    present: bool,
    node: Section,
    demo: Section,
    inspect: Section,
    networks: BTreeMap<String, Spanned<Network>>,
    themes: BTreeMap<String, Spanned<BTreeMap<String, Spanned<String>>>>,
}

type Section = BTreeMap<String, Spanned<Value>>;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Network {
    protocol: Spanned<String>,
    #[serde(default)]
    bootstrap: Vec<Spanned<String>>,
    mode: Option<Spanned<String>>,
}

/// The settings of a configuration file, checked.
#[derive(Debug)]
pub(super) struct ConfigFile {
    content: Content,
    pub(super) networks: Vec<NamedNetwork>,
    pub(super) themes: Themes,
    pub(super) theme: Option<Colors>,
    /// The file, if the user named it and it is empty.
    pub(super) empty: Option<PathBuf>,
}

impl Default for ConfigFile {
    fn default() -> Self {
        let (content, networks) = (Content::default(), NamedNetwork::built_in());
        Self { content, networks, themes: Themes::default(), theme: None, empty: None }
    }
}

/// Where the configuration file is, unless an option names another.
#[derive(Clone, Debug)]
pub struct UsualConfig {
    pub path: PathBuf,
    /// Whether the user named it.
    pub must_exist: bool,
}

impl UsualConfig {
    /// Returns the file of the environment variable, or that of this system; `None` if none is wanted.
    pub fn find() -> Option<Self> {
        match env::var_os(VARIABLE) {
            Some(path) if path.is_empty() => None,
            Some(path) => Some(Self { path: typed_path(path), must_exist: true }),
            None => {
                let folder = etcetera::choose_base_strategy().ok()?.config_dir();
                Some(Self { path: folder.join("kadscope").join("config.toml"), must_exist: false })
            }
        }
    }
}

impl ConfigFile {
    /// Reads and checks a file. Without one, all settings have their defaults.
    pub(super) fn open(path: &Path, is_required: bool) -> Result<Self, String> {
        if !is_required && !path.try_exists().unwrap_or(false) {
            return Ok(Self::default()); // a service may not even see the home folder
        }
        let unreadable = |reason: &str| format!("cannot read the configuration file {}: {reason}", path.display());
        let bytes = File::open(path)
            .and_then(|file| text::read(&file, MAX_BYTES))
            .map_err(|error| unreadable(&in_words(&error)))?;
        let text = text::decode(&bytes).ok_or_else(|| {
            unreadable(if bytes.contains(&0) { "not a text file" } else { "not UTF-8 text; save the file as UTF-8" })
        })?;
        let config = Self::parse(&text, path.parent().unwrap_or(path))
            .map_err(|(line, why)| format!("{} line {line}: {why}", path.display()))?;
        let is_empty = is_required && text.trim().is_empty() && path.is_file();
        Ok(Self { empty: is_empty.then(|| path.to_owned()), ..config })
    }

    /// Parses the text of a file in this folder. An error comes with the number of its line.
    pub(super) fn parse(text: &str, folder: &Path) -> Result<Self, (usize, String)> {
        let at = |span: Range<usize>, why: &str| {
            let number = text[..span.start.min(text.len())].matches('\n').count();
            let line = text.lines().nth(number).unwrap_or_default();
            (number + 1, format!("`{}`: {why}", visible(line.trim())))
        };
        let mut content: Content = toml::from_str(text).map_err(|error| {
            let span = error.span().unwrap_or_default();
            let (line, why) = at(span.clone(), &error.message().replace('\n', "; "));
            match text.lines().nth(line - 1).and_then(lookalike) {
                Some(cause) => at(span, &cause),
                None => (line, why),
            }
        })?;
        for section in [&mut content.node, &mut content.demo, &mut content.inspect] {
            find_files(section, folder);
        }
        let mut config = Self::default();
        for (name, network) in &content.networks {
            let own = network.get_ref().read(name).map_err(|(span, why)| at(span, &why))?;
            match config.networks.iter_mut().find(|other| other.name == *name) {
                Some(built_in) => *built_in = own,
                None => config.networks.push(own),
            }
        }
        for (name, colors) in &content.themes {
            let read = colors_of(colors.get_ref()).map_err(|(span, why)| at(span, &why))?;
            if !config.themes.add(name, read) {
                return Err(at(colors.span(), &format!("kadscope has a theme {name} already: choose another name")));
            }
        }
        if let Some(name) = &content.theme {
            let known = || format!("unknown theme; expected one of: {}", config.themes.names().join(", "));
            config.theme = Some(config.themes.get(name.get_ref()).ok_or_else(|| at(name.span(), &known()))?);
        }
        config.content = content;
        for (section, command) in SECTIONS {
            config.check(section, command).map_err(|(span, why)| at(span, &why))?;
        }
        Ok(config)
    }

    /// Returns whether clicks and the wheel are left to the terminal.
    pub(super) fn leaves_mouse(&self) -> bool {
        self.content.mouse == Some(false)
    }

    /// Returns the size of a demo network.
    pub(super) fn nodes(&self) -> Option<usize> {
        let value = self.content.demo.get(NODES)?.get_ref();
        words(NODES, value).first().and_then(|word| word.to_str()?.parse().ok())
    }

    /// Returns the arguments to add to the typed ones, with the options of this section, if any.
    pub(super) fn arguments(&self, section: Option<&str>, typed: &[OsString]) -> Vec<OsString> {
        let is_typed = |name: &str| {
            let option = format!("--{name}");
            let mut words = typed.iter().map(|word| word.to_string_lossy());
            words.any(|word| word.strip_prefix(&option).is_some_and(|rest| rest.is_empty() || rest.starts_with('=')))
        };
        let is_replaced = |name: &str| {
            let with = match name {
                NODES => return true,     // it has no option
                "alpha" => is_typed("k"), // it must not be greater
                name => OF_NETWORK.contains(&name) && is_typed("network"),
            };
            with || is_typed(name)
        };
        let screen = [("ascii", self.content.ascii), ("present", self.content.present)];
        let screen = screen.into_iter().filter(|(name, is_on)| *is_on && !is_typed(name));
        let screen = screen.map(|(name, _)| format!("--{name}").into());
        let options = section.map(|section| self.section(section)).into_iter().flatten();
        let options = options.filter(|(name, _)| !is_replaced(name));
        screen.chain(options.flat_map(|(name, value)| words(name, value.get_ref()))).collect()
    }

    fn section(&self, name: &str) -> &Section {
        match name {
            "demo" => &self.content.demo,
            "inspect" => &self.content.inspect,
            _ => &self.content.node,
        }
    }

    /// Checks the options of a section as if they were typed.
    fn check(&self, section: &str, command: &[&str]) -> Result<(), (Range<usize>, String)> {
        let entries = self.section(section);
        if entries.is_empty() {
            return Ok(());
        }
        let options = options_of(section);
        for (name, value) in entries {
            let option = options.iter().find(|option| option.get_long() == Some(name));
            if option.is_none() && (section, name.as_str()) != ("demo", NODES) {
                return Err((value.span(), unknown(name, section, &options)));
            }
            let is_switch = option.is_some_and(|option| !option.get_action().takes_values());
            match (is_switch, value.get_ref()) {
                (true, Value::Boolean(_)) | (false, Value::String(_) | Value::Integer(_)) => {}
                (false, Value::Array(all)) if all.iter().all(Value::is_str) => {}
                (true, _) => return Err((value.span(), "expected true or false".to_owned())),
                (false, _) => return Err((value.span(), "expected a text in quotes, or a number".to_owned())),
            }
        }
        let checked = |entries: &[(&String, &Spanned<Value>)]| {
            let typed = command.iter().map(OsString::from);
            let added = entries.iter().flat_map(|(name, value)| words(name, value.get_ref()));
            let mut arguments = read(&typed.chain(added).collect::<Vec<_>>())?;
            arguments.options.find_network(&self.networks)?;
            arguments.check()
        };
        let all: Vec<_> = entries.iter().collect();
        let Err(error) = checked(&all) else { return Ok(()) };
        // Most mistakes are in one setting; the others are in how two of them fit.
        let alone = all.iter().find_map(|entry| Some((entry.1.span(), reason(&checked(&[*entry]).err()?))));
        Err(alone.unwrap_or_else(|| {
            let fits = |count: &usize| checked(&all[..*count]).is_ok();
            let last = (1..all.len()).take_while(fits).count();
            (all[last].1.span(), reason(&error))
        }))
    }
}

impl Network {
    fn read(&self, name: &str) -> Result<NamedNetwork, (Range<usize>, String)> {
        let protocol = values::protocol(self.protocol.get_ref()).map_err(|why| (self.protocol.span(), why))?;
        let address = |text: &Spanned<String>| values::multiaddr(text.get_ref()).map_err(|why| (text.span(), why));
        let bootstrap = self.bootstrap.iter().map(address).collect::<Result<_, _>>()?;
        let mode = self.mode.as_ref().map_or("server", |mode| mode.get_ref());
        let mode = mode.parse().map_err(|_| {
            let span = self.mode.as_ref().map(Spanned::span).unwrap_or_default();
            (span, format!("expected one of: {}", values::MODES.join(", ")))
        })?;
        Ok(NamedNetwork::own(name.to_owned(), protocol, bootstrap, mode))
    }
}

/// Reads the colors of a theme. Those that are missing are the terminal's.
fn colors_of(written: &BTreeMap<String, Spanned<String>>) -> Result<Colors, (Range<usize>, String)> {
    let mut colors = Colors::TERMINAL;
    for (name, color) in written {
        colors.set(name, color.get_ref()).map_err(|why| (color.span(), why.to_owned()))?;
    }
    Ok(colors)
}

/// Makes the paths of a section independent of where the program starts: they are relative to the file's folder. One that
/// exists in the current folder is used as it is.
fn find_files(section: &mut Section, folder: &Path) {
    let found = |path: &str| {
        let is_refused = values::after_variable(path).is_some();
        let path = typed_path(path);
        if is_refused || path.exists() { path } else { folder.join(path) }.to_string_lossy().into_owned()
    };
    for (name, value) in section {
        let values = match value.get_mut() {
            Value::Array(all) => all.iter_mut().collect(),
            value => vec![value],
        };
        for value in values {
            let Value::String(text) = value else { continue };
            if PATHS.contains(&name.as_str()) {
                *text = found(text);
            } else if let Some(list) = text.strip_prefix('@') {
                *text = format!("@{}", found(list));
            }
        }
    }
}

/// Describes what in a line, outside of strings and comments, only looks like TOML: the first such character, or the edge of
/// a block in Markdown.
fn lookalike(line: &str) -> Option<String> {
    if line.trim_start().starts_with("```") {
        return Some("this line is from Markdown: remove it, and the one at the end".to_owned());
    }
    let mut quote = None;
    let is_outside = |c: &char| {
        match (quote, c) {
            (None, '"' | '\'') => quote = Some(*c),
            (Some(open), c) if open == *c => quote = None,
            _ => {}
        }
        quote.is_none()
    };
    line.chars().filter(is_outside).take_while(|c| *c != '#').find_map(|c| match c {
        '“' | '”' | '„' | '‟' | '‘' | '’' | '‚' | '«' | '»' => {
            Some(format!("{c} is a curly quote (U+{:04X}): use \" instead", u32::from(c)))
        }
        '\u{a0}' | '\u{202f}' => {
            Some(format!("there is a no-break space (U+{:04X}): replace it with a normal one", u32::from(c)))
        }
        c if !c.is_ascii() && c.is_whitespace() => {
            Some(format!("there is an unusual space (U+{:04X}): replace it with a normal one", u32::from(c)))
        }
        _ => None,
    })
}

/// Returns the arguments for an option of the file.
fn words(name: &str, value: &Value) -> Vec<OsString> {
    let word = |value: &Value| match value {
        Value::String(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        _ => String::new(), // refused before
    };
    match value {
        Value::Boolean(is_on) => is_on.then(|| format!("--{name}").into()).into_iter().collect(),
        Value::Array(all) => all.iter().map(|value| format!("--{name}={}", word(value)).into()).collect(),
        value if name == NODES => vec![word(value).into()], // it has no option
        value => vec![format!("--{name}={}", word(value)).into()],
    }
}

/// Returns the options that a section may set.
fn options_of(section: &str) -> Vec<Arg> {
    let program = Arguments::command();
    let command = program.find_subcommand(section).unwrap_or(&program);
    let options =
        command.get_arguments().filter(|option| option.get_long().is_some_and(|name| !NOT_IN_SECTIONS.contains(&name)));
    options.cloned().collect()
}

/// Returns what a setting that a section does not have was meant to be.
fn unknown(name: &str, section: &str, options: &[Arg]) -> String {
    if ["theme", "mouse", "ascii", "present"].contains(&name) {
        return "this setting belongs above all sections".to_owned();
    }
    let opposite = format!("no-{name}");
    if options.iter().any(|option| option.get_long() == Some(&opposite)) {
        return format!("{name} is on, unless you set {opposite} = true");
    }
    let names = |options: &[Arg]| options.iter().filter_map(|option| option.get_long().map(str::to_owned)).collect();
    let mut known: Vec<String> = names(options);
    if section == "demo" {
        known.push(NODES.to_owned());
    } else if name == NODES || names(&options_of("demo")).iter().any(|other| other == name) {
        return format!("{name} belongs in the section [demo]");
    }
    let near = known.iter().map(|known| (strsim::osa_distance(known, name), known)).min();
    match near.filter(|(distance, _)| *distance <= 2) {
        Some((_, known)) => format!("unknown setting; did you mean {known}?"),
        None => format!("unknown setting; expected one of: {}", known.join(", ")),
    }
}

/// Returns why arguments are refused, without the usage.
fn reason(error: &clap::Error) -> String {
    if let Some(ContextValue::Strings(valid)) = error.get(ContextKind::ValidValue) {
        return format!("expected one of: {}", valid.join(", "));
    }
    if error.kind() == ErrorKind::MissingRequiredArgument
        && let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg)
    {
        return format!("also needs {}", missing.join(", "));
    }
    error.source().map_or_else(|| first_line_of(error), ToString::to_string)
}

/// Returns the first line of an error, without its label.
pub(super) fn first_line_of(error: &clap::Error) -> String {
    let text = error.to_string();
    let first = text.lines().next().unwrap_or_default();
    visible(first.split_once(' ').map_or(first, |(_, why)| why))
}

/// Removes switches that are turned off, such as `--ascii=false`. They only matter to the configuration file.
pub(super) fn without_off(given: &[OsString]) -> Vec<OsString> {
    let program = Arguments::command();
    let all = program.get_subcommands().chain([&program]).flat_map(clap::Command::get_arguments);
    let switches = all.filter(|option| !option.get_action().takes_values()).filter_map(Arg::get_long);
    let off: Vec<String> = switches.map(|name| format!("--{name}=false")).collect();
    given.iter().filter(|word| !off.iter().any(|off| *word == off.as_str())).cloned().collect()
}

#[cfg(test)]
mod tests;
