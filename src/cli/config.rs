//! The configuration file, which holds default options for each command and the user's own networks and themes.
//!
//! Options from the file are converted to command-line arguments, so that clap parses and validates both in the same
//! way. An option on the command line takes precedence over the file.

use std::{
    any::TypeId,
    collections::BTreeMap,
    env,
    error::Error as _,
    ffi::OsString,
    ops::Range,
    path::{Path, PathBuf},
    slice,
};

use clap::{
    Arg, CommandFactory as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use etcetera::BaseStrategy as _;
use serde::Deserialize;
use toml::{Spanned, Value};

use super::{Arguments, networks::NamedNetwork, parse_args, swarm_key, values};
use crate::view::{Colors, Themes};
use kadscope_engine::{
    command::ModeChoice,
    dht::{plain_error_message, truncate_chars},
    encoding,
    files::expand_tilde,
    format::{escape_unsafe_chars, find_similar},
};

/// The file that `kadscope config` prints. It lists every setting with its default.
pub(super) const TEMPLATE: &str = include_str!("../../assets/config.toml");

/// The environment variable that overrides the path of the file. An empty value disables the file.
const CONFIG_ENV_VAR: &str = "KADSCOPE_CONFIG";

/// The settings at the top of the file, before the first section.
const TOP_LEVEL_SETTINGS: [&str; 4] = ["theme", "mouse", "ascii", "present"];

/// The options that a section cannot set, because they are top-level settings or select what the program does.
const EXCLUDED_OPTIONS: [&str; 10] =
    [MOVE_DATA, "help", "version", "config", "theme", "ascii", "present", "script", "ids", "bits"];

/// In the file, this option would let any mistyped start move the data directory.
const MOVE_DATA: &str = "move-data";

/// The options that describe a network. `--network` on the command line overrides all of them.
const NETWORK_OPTIONS: [&str; 7] = ["network", "protocol", "bootstrap", "mode", "peer", "swarm-key", "mdns"];

const MDNS_OPTIONS: [&str; 2] = ["mdns", "no-mdns"];

/// The options whose values are paths. In other options, a path follows an `@`.
const PATH_OPTIONS: [&str; 6] = ["certificate", "data", "identity", "log", "record", "swarm-key"];

/// The setting for the size of a demo network. On the command line, the size is a positional argument.
const NODES_SETTING: &str = "nodes";

/// The contents of the file before validation.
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
    themes: BTreeMap<String, Spanned<ColorTable>>,
}

/// Option values by the long name of the option.
type Section = BTreeMap<String, Spanned<Value>>;

/// The colors of a theme by their role.
type ColorTable = BTreeMap<String, Spanned<String>>;

/// A `[networks.NAME]` table.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Network {
    protocol: Spanned<String>,
    bootstrap: Option<Vec<Spanned<String>>>,
    mode: Option<Spanned<String>>,
    swarm_key: Option<String>,
}

/// A section of the file that holds the options for some commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SectionName {
    Node,
    Demo,
    Inspect,
}

impl SectionName {
    const ALL: [Self; 3] = [Self::Node, Self::Demo, Self::Inspect];

    /// Returns a minimal command line to which the options of the section can be appended.
    fn base_args(self) -> &'static [&'static str] {
        match self {
            Self::Node => &["kadscope"],
            Self::Demo => &["kadscope", "demo"],
            Self::Inspect => &["kadscope", "inspect", "/ip4/127.0.0.1/tcp/1"],
        }
    }

    /// Returns the options that the section may set.
    fn options(self) -> Vec<Arg> {
        let program = Arguments::command();
        let subcommand = match self {
            Self::Node => None,
            Self::Demo => program.find_subcommand("demo"),
            Self::Inspect => program.find_subcommand("inspect"),
        };

        subcommand
            .unwrap_or(&program)
            .get_arguments()
            .filter(|option| option.get_long().is_some_and(|name| !EXCLUDED_OPTIONS.contains(&name)))
            .cloned()
            .collect()
    }
}

const MAX_EXCERPT_CHARS: usize = 200;
/// A message may quote the value again.
const MAX_MESSAGE_CHARS: usize = 1_000;

/// An error at a byte range of the file.
struct SpanError {
    span: Range<usize>,
    message: String,
}

impl SpanError {
    fn new<T>(value: &Spanned<T>, message: impl Into<String>) -> Self {
        Self { span: value.span(), message: message.into() }
    }

    /// Converts a TOML error. If a character in the line only looks like TOML syntax, the message explains that
    /// instead.
    fn from_toml(error: &toml::de::Error, text: &str) -> Self {
        let span = error.span().unwrap_or_default();
        let line = text.lines().nth(line_index(text, span.start));
        let message = line.and_then(describe_lookalike).unwrap_or_else(|| error.message().replace('\n', "; "));
        Self { span, message }
    }

    /// Finds the line of the error in `text`, and quotes it in the message unless it holds a swarm key.
    fn locate(self, text: &str) -> ConfigError {
        let index = line_index(text, self.span.start);
        let line = text.lines().nth(index).unwrap_or_default().trim();
        let message = if holds_swarm_key(line) {
            format!("swarm-key: {}", swarm_key::PASTED_KEY_ERROR)
        } else {
            let excerpt = truncate_chars(line, MAX_EXCERPT_CHARS);
            format!("`{}`: {}", escape_unsafe_chars(&excerpt), truncate_chars(&self.message, MAX_MESSAGE_CHARS))
        };
        ConfigError { line_number: index + 1, message }
    }
}

/// Returns whether a line has a pasted swarm key, either as the value of a setting like `swarm-key` or on its own.
///
/// Other settings are exempt, because a protocol name may include a hash that looks the same.
fn holds_swarm_key(line: &str) -> bool {
    let name = line.split_once('=').map_or(line, |(name, _)| name);
    let is_bare_key = swarm_key::contains_key(name) || line.ends_with('=');
    swarm_key::contains_key(line) && (name.contains("key") || is_bare_key)
}

/// Returns the zero-based index of the line that contains the byte at `offset`.
fn line_index(text: &str, offset: usize) -> usize {
    text[..offset.min(text.len())].matches('\n').count()
}

/// An error in a line of the file.
#[derive(Debug, thiserror::Error)]
#[error("line {line_number}: {message}")]
struct ConfigError {
    line_number: usize,
    message: String,
}

/// The location of a configuration file.
#[derive(Clone, Debug)]
pub struct ConfigLocation {
    pub path: PathBuf,
    /// Whether a missing file is an error. It is if the user has chosen the path.
    pub must_exist: bool,
}

impl ConfigLocation {
    /// Returns the path in `KADSCOPE_CONFIG`, or else the platform's default path.
    ///
    /// Returns `None` if the variable is empty, or if the home folder is unknown.
    pub fn from_env() -> Option<Self> {
        match env::var_os(CONFIG_ENV_VAR) {
            Some(path) if path.is_empty() => None,
            Some(path) => Some(Self { path: expand_tilde(path), must_exist: true }),
            None => {
                let config_dir = etcetera::choose_base_strategy().ok()?.config_dir();
                Some(Self { path: config_dir.join("kadscope").join("config.toml"), must_exist: false })
            }
        }
    }
}

/// The validated settings of a configuration file.
#[derive(Debug)]
pub(super) struct ConfigFile {
    content: Content,
    pub(super) networks: Vec<NamedNetwork>,
    pub(super) themes: Themes,
    pub(super) theme: Option<Colors>,
    /// The path of the file, if the user has chosen it and it is empty.
    pub(super) empty_file: Option<PathBuf>,
    /// Whether the file asks for mDNS in demos, which have none.
    pub(super) has_demo_mdns: bool,
}

impl Default for ConfigFile {
    fn default() -> Self {
        Self {
            content: Content::default(),
            networks: NamedNetwork::built_in(),
            themes: Themes::default(),
            theme: None,
            empty_file: None,
            has_demo_mdns: false,
        }
    }
}

impl ConfigFile {
    /// Reads and validates a file. Returns the default settings if an optional file does not exist.
    pub(super) fn load(location: &ConfigLocation) -> Result<Self, String> {
        let path = location.path.as_path();
        // An error counts as a missing file, because a service may have no access to the home folder.
        if !location.must_exist && !path.try_exists().unwrap_or(false) {
            return Ok(Self::default());
        }

        let text = read_text(path)
            .map_err(|reason| format!("cannot read the configuration file {}: {reason}", path.display()))?;
        let base_dir = path.parent().unwrap_or(path);
        let mut config = Self::parse(&text, base_dir).map_err(|error| format!("{} {error}", path.display()))?;

        if location.must_exist && text.trim().is_empty() && path.is_file() {
            config.empty_file = Some(path.to_owned());
        }
        Ok(config)
    }

    /// Parses the text of a file. Relative paths in it are resolved against `base_dir`.
    fn parse(text: &str, base_dir: &Path) -> Result<Self, ConfigError> {
        toml::from_str(text)
            .map_err(|error| SpanError::from_toml(&error, text))
            .and_then(|content| Self::from_content(content, base_dir))
            .map_err(|error| error.locate(text))
    }

    fn from_content(mut content: Content, base_dir: &Path) -> Result<Self, SpanError> {
        for section in [&mut content.node, &mut content.demo, &mut content.inspect] {
            resolve_paths(section, base_dir);
        }

        for network in content.networks.values_mut() {
            if let Some(path) = &mut network.get_mut().swarm_key {
                *path = resolve_path(path, base_dir);
            }
        }

        let has_demo_mdns = content.demo.remove("mdns").is_some_and(|value| value.get_ref().as_bool() == Some(true));
        let mut config = Self { has_demo_mdns, ..Self::default() };
        for (name, table) in &content.networks {
            let table = table.get_ref();
            match config.networks.iter_mut().find(|known| known.name == *name) {
                Some(built_in) if table.amends(built_in) => table.apply_to(built_in)?,
                Some(built_in) => *built_in = table.to_named_network(name)?,
                None => config.networks.push(table.to_named_network(name)?),
            }
        }

        for (name, table) in &content.themes {
            let colors = parse_colors(table.get_ref())?;
            if !config.themes.add(name, colors) {
                return Err(SpanError::new(table, format!("a theme named {name} already exists; choose another name")));
            }
        }

        if let Some(name) = &content.theme {
            let colors = config.themes.get(name.get_ref()).ok_or_else(|| {
                SpanError::new(name, format!("unknown theme; expected one of: {}", config.themes.names().join(", ")))
            })?;
            config.theme = Some(colors);
        }

        config.content = content;
        for section in SectionName::ALL {
            config.validate_section(section)?;
        }
        Ok(config)
    }

    /// Returns whether the explorer receives clicks and the mouse wheel, if the file says so.
    pub(super) fn mouse(&self) -> Option<bool> {
        self.content.mouse
    }

    /// Returns a network that the file defines, without the settings of any built-in network.
    pub(super) fn own_network(&self, name: &str) -> Option<NamedNetwork> {
        self.content.networks.get(name)?.get_ref().to_named_network(name).ok()
    }

    pub(super) fn demo_node_count(&self) -> Option<usize> {
        let value = self.content.demo.get(NODES_SETTING)?.get_ref();
        setting_to_args(NODES_SETTING, value).first()?.to_str()?.parse().ok()
    }

    /// Returns the arguments for the top-level flags and for the options in `section`, except those that
    /// `explicit_args` overrides.
    pub(super) fn extra_args(&self, section: Option<SectionName>, explicit_args: &[OsString]) -> Vec<OsString> {
        let mut args = Vec::new();
        for (name, is_enabled) in [("ascii", self.content.ascii), ("present", self.content.present)] {
            if is_enabled && !has_option(explicit_args, name) {
                args.push(format!("--{name}").into());
            }
        }

        if let Some(section) = section {
            for (name, value) in self.section(section) {
                // The node count is positional, so the caller applies it separately.
                let option = if name == "mdns" && value.get_ref().as_bool() == Some(false) { "no-mdns" } else { name };
                if name != NODES_SETTING && !is_overridden(option, explicit_args) {
                    args.extend(setting_to_args(name, value.get_ref()));
                }
            }
        }
        args
    }

    fn section(&self, name: SectionName) -> &Section {
        match name {
            SectionName::Node => &self.content.node,
            SectionName::Demo => &self.content.demo,
            SectionName::Inspect => &self.content.inspect,
        }
    }

    /// Validates the settings of a section as if they were on the command line.
    fn validate_section(&self, section: SectionName) -> Result<(), SpanError> {
        let settings: Vec<Setting> =
            self.section(section).iter().map(|(name, value)| Setting { name, value }).collect();
        if settings.is_empty() {
            return Ok(());
        }

        let options = section.options();
        for setting in &settings {
            setting.check_name_and_type(section, &options)?;
        }

        let Err(error) = self.try_settings(section, &settings) else { return Ok(()) };

        // clap does not say which setting is at fault. Usually, one of them is invalid on its own.
        for setting in &settings {
            if let Err(error) = self.try_settings(section, slice::from_ref(setting)) {
                return Err(SpanError::new(setting.value, describe_clap_error(&error)));
            }
        }

        // Otherwise, the error is reported at the first setting that conflicts with those before it.
        let valid_count =
            (1..settings.len()).take_while(|&count| self.try_settings(section, &settings[..count]).is_ok()).count();
        Err(SpanError::new(settings[valid_count].value, describe_clap_error(&error)))
    }

    /// Parses and checks a command line that consists of `settings`.
    fn try_settings(&self, section: SectionName, settings: &[Setting]) -> Result<(), clap::Error> {
        let mut args: Vec<OsString> = section.base_args().iter().map(OsString::from).collect();
        for setting in settings {
            args.extend(setting_to_args(setting.name, setting.value.get_ref()));
        }

        let mut arguments = parse_args(&args)?;
        arguments.options.resolve_network(&self.networks)?;
        arguments.check_conflicts()
    }
}

/// One entry of a [`Section`].
struct Setting<'a> {
    name: &'a str,
    value: &'a Spanned<Value>,
}

impl Setting<'_> {
    /// Checks that the setting is one of `options`, and that its value has the right TOML type.
    fn check_name_and_type(&self, section: SectionName, options: &[Arg]) -> Result<(), SpanError> {
        let option = options.iter().find(|option| option.get_long() == Some(self.name));
        let is_node_count = section == SectionName::Demo && self.name == NODES_SETTING;
        if option.is_none() && !is_node_count {
            return Err(SpanError::new(self.value, describe_unknown_setting(self.name, section, options)));
        }

        let is_flag = option.is_some_and(|option| option.get_value_parser().type_id() == TypeId::of::<bool>());
        match self.value.get_ref() {
            Value::Boolean(_) if is_flag => Ok(()),
            _ if is_flag => Err(SpanError::new(self.value, "expected true or false")),
            Value::String(_) | Value::Integer(_) => Ok(()),
            Value::Array(items) if items.iter().all(Value::is_str) => Ok(()),
            _ => Err(SpanError::new(self.value, "expected a quoted string or an integer")),
        }
    }
}

impl Network {
    /// Returns whether the table is about the built-in network of its name, as opposed to a network of the user's own.
    fn amends(&self, built_in: &NamedNetwork) -> bool {
        *self.protocol.get_ref() == built_in.protocol && self.swarm_key.is_none()
    }

    fn to_named_network(&self, name: &str) -> Result<NamedNetwork, SpanError> {
        let protocol = parse_spanned(&self.protocol, values::parse_protocol)?;
        let mut network = NamedNetwork::user_defined(name.to_owned(), protocol);
        self.apply_to(&mut network)?;
        Ok(network)
    }

    /// Changes only what the table sets.
    fn apply_to(&self, network: &mut NamedNetwork) -> Result<(), SpanError> {
        if let Some(addresses) = &self.bootstrap {
            let parsed = addresses.iter().map(|address| parse_spanned(address, values::parse_multiaddr_or_host));
            network.bootstrap = parsed.collect::<Result<_, _>>()?;
        }
        if let Some(mode) = &self.mode {
            network.mode = Some(parse_spanned(mode, parse_mode)?);
        }
        network.swarm_key = self.swarm_key.as_ref().map(PathBuf::from);
        Ok(())
    }
}

fn parse_spanned<T>(text: &Spanned<String>, parse: fn(&str) -> Result<T, String>) -> Result<T, SpanError> {
    parse(text.get_ref()).map_err(|message| SpanError::new(text, message))
}

fn parse_mode(text: &str) -> Result<ModeChoice, String> {
    text.parse().map_err(|_| format!("expected one of: {}", values::MODES.join(", ")))
}

/// Parses the colors of a theme. Roles that the table leaves out keep the terminal's colors.
fn parse_colors(table: &ColorTable) -> Result<Colors, SpanError> {
    let mut colors = Colors::TERMINAL;
    for (role, color) in table {
        colors.set(role, color.get_ref()).map_err(|message| SpanError::new(color, message))?;
    }
    Ok(colors)
}

/// Reads a text file. The error is the reason why it cannot be read.
fn read_text(path: &Path) -> Result<String, String> {
    let bytes = encoding::read_small_file(path).map_err(|error| plain_error_message(&error))?;
    encoding::decode(&bytes).ok_or_else(|| "not UTF-8 text; save the file as UTF-8".to_owned())
}

/// Resolves the paths in a section against `base_dir`, so that they do not depend on where the program is started.
fn resolve_paths(section: &mut Section, base_dir: &Path) {
    for (name, value) in section {
        let values = match value.get_mut() {
            Value::Array(items) => items.as_mut_slice(),
            value => slice::from_mut(value),
        };

        for value in values {
            let Value::String(text) = value else { continue };
            if PATH_OPTIONS.contains(&name.as_str()) {
                *text = resolve_path(text, base_dir);
            } else if let Some(path) = text.strip_prefix('@') {
                *text = format!("@{}", resolve_path(path, base_dir));
            }
        }
    }
}

/// Resolves a path against `base_dir`, unless it exists relative to the current folder.
fn resolve_path(text: &str, base_dir: &Path) -> String {
    // A path such as `$HOME/key` is left alone, so that the path parser can reject it with a hint.
    let has_home_variable = values::strip_home_variable(text).is_some();
    let path = expand_tilde(text);
    let resolved = if has_home_variable || path.exists() { path } else { base_dir.join(path) };
    resolved.to_string_lossy().into_owned()
}

/// Returns whether `args` contains `--name` or `--name=VALUE`.
fn has_option(args: &[OsString], name: &str) -> bool {
    let option = format!("--{name}");
    args.iter().any(|arg| {
        arg.to_string_lossy().strip_prefix(&option).is_some_and(|rest| rest.is_empty() || rest.starts_with('='))
    })
}

/// Returns whether `args` overrides the setting `name`, either directly or through a related option.
fn is_overridden(name: &str, args: &[OsString]) -> bool {
    // The configured alpha could exceed a k from the command line.
    let is_overridden_by_k = name == "alpha" && has_option(args, "k");
    let is_overridden_by_network = NETWORK_OPTIONS.contains(&name) && has_option(args, "network");
    let is_overridden_by_opposite =
        MDNS_OPTIONS.contains(&name) && MDNS_OPTIONS.iter().any(|option| has_option(args, option));
    has_option(args, name) || is_overridden_by_opposite || is_overridden_by_k || is_overridden_by_network
}

/// Converts a setting to the equivalent command-line arguments.
fn setting_to_args(name: &str, value: &Value) -> Vec<OsString> {
    let option_with_value = |value| OsString::from(format!("--{name}={}", format_scalar(value)));
    match value {
        Value::Boolean(true) => vec![format!("--{name}").into()],
        Value::Boolean(false) if name == "mdns" => vec!["--no-mdns".into()],
        Value::Boolean(false) => Vec::new(),
        Value::Array(items) => items.iter().map(option_with_value).collect(),
        value if name == NODES_SETTING => vec![format_scalar(value).into()],
        value => vec![option_with_value(value)],
    }
}

fn format_scalar(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        // Validation rejects all other types.
        _ => String::new(),
    }
}

/// Describes text that was probably pasted from a document and only looks like TOML: a Markdown code fence, or the
/// first typographic character outside of strings and comments.
fn describe_lookalike(line: &str) -> Option<String> {
    if line.trim_start().starts_with("```") {
        return Some("this is a Markdown code fence; remove both the opening and closing fences".to_owned());
    }

    let mut open_quote = None;
    for c in line.chars() {
        match open_quote {
            Some(quote) if c == quote => open_quote = None,
            Some(_) => {}
            None if c == '"' || c == '\'' => open_quote = Some(c),
            None if c == '#' => break,
            None => {
                if let Some(description) = describe_typographic_char(c) {
                    return Some(description);
                }
            }
        }
    }
    None
}

fn describe_typographic_char(c: char) -> Option<String> {
    let code_point = u32::from(c);
    match c {
        '“' | '”' | '„' | '‟' | '‘' | '’' | '‚' | '«' | '»' => {
            Some(format!("{c} is a curly quote (U+{code_point:04X}); use \" instead"))
        }
        '\u{a0}' | '\u{202f}' => {
            Some(format!("found a no-break space (U+{code_point:04X}); replace it with a regular space"))
        }
        _ if !c.is_ascii() && c.is_whitespace() => {
            Some(format!("found a non-ASCII space (U+{code_point:04X}); replace it with a regular space"))
        }
        _ => None,
    }
}

/// Explains that `section`, which accepts `options`, has no setting `name`, and suggests what the user may have meant.
fn describe_unknown_setting(name: &str, section: SectionName, options: &[Arg]) -> String {
    if TOP_LEVEL_SETTINGS.contains(&name) {
        return "this setting must come before the first section".to_owned();
    }

    if name == MOVE_DATA {
        return "pass --move-data on the command line instead, for the start that moves the directory".to_owned();
    }

    let mut known_names: Vec<&str> = options.iter().filter_map(Arg::get_long).collect();
    if section == SectionName::Demo {
        known_names.push(NODES_SETTING);
    } else if name == NODES_SETTING || SectionName::Demo.options().iter().any(|option| option.get_long() == Some(name))
    {
        return format!("{name} belongs in the [demo] section");
    }

    match find_similar(name, known_names.iter().copied()) {
        Some(known) => format!("unknown setting; did you mean {known}?"),
        None => format!("unknown setting; expected one of: {}", known_names.join(", ")),
    }
}

/// Returns the reason for a clap error, without the usage text.
fn describe_clap_error(error: &clap::Error) -> String {
    if let Some(ContextValue::Strings(valid)) = error.get(ContextKind::ValidValue) {
        return format!("expected one of: {}", valid.join(", "));
    }
    if error.kind() == ErrorKind::MissingRequiredArgument
        && let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg)
    {
        return format!("this setting requires {}", missing.join(", "));
    }
    error.source().map_or_else(|| error_headline(error), ToString::to_string)
}

/// Returns the first line of a clap error, without the `error:` label.
pub(super) fn error_headline(error: &clap::Error) -> String {
    let text = error.to_string();
    let first_line = text.lines().next().unwrap_or_default();
    escape_unsafe_chars(first_line.split_once(' ').map_or(first_line, |(_label, message)| message))
}

/// Removes flags that are explicitly turned off, such as `--ascii=false`. Their only purpose is to override the
/// configuration file.
pub(super) fn remove_disabled_flags(args: &[OsString]) -> Vec<OsString> {
    let program = Arguments::command();
    let disabled_flags: Vec<OsString> = program
        .get_subcommands()
        .chain([&program])
        .flat_map(clap::Command::get_arguments)
        .filter(|option| !option.get_action().takes_values())
        .filter_map(Arg::get_long)
        .map(|name| format!("--{name}=false").into())
        .collect();

    args.iter().filter(|arg| !disabled_flags.contains(arg)).cloned().collect()
}

#[cfg(test)]
mod tests;
