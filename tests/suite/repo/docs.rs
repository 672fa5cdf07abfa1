//! Checks README.md and the manual: links must resolve, examples must be valid, and the tables of codes must match the
//! program.
//!
//! `KADSCOPE_BLESS=1 cargo test --test suite docs` regenerates the tables.

mod events;
mod services;

use std::{
    env,
    fmt::Write as _,
    fs, mem,
    path::{Path, PathBuf},
    process::Command,
};

use kadscope::cli;
use kadscope_engine::{
    command::{COMMANDS, NameMatch, parse},
    dht::{Failure, PeerId},
    event::{Warning, verdict::OutcomeCode},
};
use kadscope_tap::{Key, Position};

use crate::common::report_missing_tool;

/// A Markdown file of the documentation.
struct Page {
    path: PathBuf,
    text: String,
}

/// A line of example code in a page.
struct CodeLine<'a> {
    /// The line number, starting at 1.
    number: usize,
    text: &'a str,
}

impl Page {
    fn load(path: PathBuf) -> Self {
        let text = fs::read_to_string(&path).expect("failed to read the page").replace("\r\n", "\n");
        Self { path, text }
    }

    fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Returns the lines of all code blocks in the given language.
    fn code_block_lines(&self, language: &str) -> Vec<CodeLine<'_>> {
        let mut current_language = None;
        let mut lines = Vec::new();
        for (number, line) in (1..).zip(self.text.lines()) {
            if let Some(info_string) = line.trim_start().strip_prefix("```") {
                current_language = match current_language {
                    None => Some(info_string.trim()),
                    Some(_) => None,
                };
            } else if current_language == Some(language) {
                lines.push(CodeLine { number, text: line.trim() });
            }
        }
        lines
    }

    /// Returns the complete shell commands that appear as inline code. This excludes bare subcommands such as
    /// `kadscope run`, and commands with a placeholder.
    fn inline_commands(&self) -> Vec<CodeLine<'_>> {
        let mut commands = Vec::new();
        for (number, line) in (1..).zip(self.text.lines()) {
            let code_spans = line.split('`').skip(1).step_by(2);
            for text in code_spans.filter(|span| span.starts_with("kadscope ")) {
                let words: Vec<&str> = text.split(' ').collect();
                if words.len() > 2 && !words.into_iter().any(is_placeholder) {
                    commands.push(CodeLine { number, text });
                }
            }
        }
        commands
    }

    /// Returns the target of every Markdown link.
    fn link_targets(&self) -> impl Iterator<Item = &str> {
        self.text.match_indices("](").map(|(start, opening)| {
            let rest = &self.text[start + opening.len()..];
            rest.split_once(')').map_or(rest, |(target, _)| target)
        })
    }

    fn has_anchor(&self, anchor: &str) -> bool {
        self.text.lines().filter(|line| line.starts_with('#')).any(|heading| heading_anchor(heading) == anchor)
    }
}

/// Loads README.md, CONTRIBUTING.md and all pages of the manual.
fn load_pages() -> Vec<Page> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = vec![root.join("README.md"), root.join("CONTRIBUTING.md")];
    for entry in fs::read_dir(root.join("docs")).expect("failed to list the manual") {
        let path = entry.expect("failed to read a directory entry").path();
        if path.extension().is_some_and(|extension| extension == "md") {
            paths.push(path);
        }
    }
    paths.into_iter().map(Page::load).collect()
}

fn load_page(name: &str) -> Page {
    load_pages().into_iter().find(|page| page.name() == name).unwrap_or_else(|| panic!("{name} does not exist"))
}

/// Returns whether a word stands for something that the reader must fill in, such as `NAME` or `…`.
fn is_placeholder(word: &str) -> bool {
    word.contains('…') || (word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_uppercase()))
}

/// Returns the anchor that GitHub generates for a heading.
fn heading_anchor(heading: &str) -> String {
    let mut title = heading.trim_start_matches('#').trim().to_owned();
    title.retain(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    title.to_lowercase().replace(' ', "-")
}

#[track_caller]
fn assert_no_errors(errors: &[String]) {
    assert!(errors.is_empty(), "\n{}", errors.join("\n"));
}

#[test]
fn links_point_to_existing_files_and_headings() {
    let pages = load_pages();
    let mut errors = Vec::new();

    for page in &pages {
        for target in page.link_targets() {
            if target.contains("://") || target.starts_with("mailto:") {
                continue;
            }

            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let path = if file.is_empty() { page.path.clone() } else { page.path.with_file_name("").join(file) };
            let Ok(path) = path.canonicalize() else {
                errors.push(format!("{}: no file {file}", page.name()));
                continue;
            };

            let linked_page = pages.iter().find(|page| page.path.canonicalize().is_ok_and(|other| other == path));
            if !anchor.is_empty() && !linked_page.is_some_and(|page| page.has_anchor(anchor)) {
                errors.push(format!("{}: no heading for {target}", page.name()));
            }
        }
    }

    assert_no_errors(&errors);
}

#[test]
fn python_example_computes_same_prefix_length_as_kadscope() {
    const ED25519_PEER: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    const SECP256K1_PEER: &str = "16Uiu2HAm3U9x8hKUFqvvbmU6hmWGnTeZBWwUfprfKrtZfUD9BzHB";
    const RSA_PEER: &str = "QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN";

    let page = load_page("learn.md");
    let (_, rest) = page.text.split_once("```python\n").expect("the page should have a Python example");
    let program = rest.split("```").next().unwrap_or_default();

    for peer in [ED25519_PEER, SECP256K1_PEER, RSA_PEER] {
        let Ok(output) = Command::new("python3").args(["-c", program, "greeting", peer]).output() else {
            report_missing_tool("python3");
            return;
        };

        let peer_id: PeerId = peer.parse().expect("valid peer ID");
        let cpl = Key::new("greeting").position().common_prefix(&Position::from_peer(&peer_id));
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), cpl.to_string(), "{peer}: {output:?}");
    }
}

/// Splits a line into commands and their words like a shell does, ignoring a trailing comment.
fn split_shell_commands(line: &str) -> Vec<Vec<String>> {
    let mut commands = Vec::new();
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut open_quote = None;

    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match (c, open_quote) {
            (_, Some(quote)) if c == quote => open_quote = None,
            ('\'' | '"', None) => {
                open_quote = Some(c);
                // Even empty quotes produce a word.
                word.get_or_insert_default();
            }
            ('\\', None | Some('"')) => word.get_or_insert_default().extend(chars.next()),
            ('#', None) if word.is_none() => break,
            (' ', None) => words.extend(word.take()),
            // The file name after a redirection becomes a command of its own, which the caller ignores.
            ('|' | '&' | ';' | '>' | '<' | '(' | ')', None) => {
                words.extend(word.take());
                commands.push(mem::take(&mut words));
            }
            _ => word.get_or_insert_default().push(c),
        }
    }

    words.extend(word);
    commands.push(words);
    commands
}

/// Resolves every name to a peer, since the examples may refer to any node.
fn resolve_any_peer(_name: &str) -> NameMatch {
    NameMatch::One(PeerId::random())
}

/// Replaces each placeholder that a `--vary` among `words` defines with its first value.
fn fill_variables(command: &str, words: &[String]) -> String {
    let mut filled = command.to_owned();
    for pair in words.windows(2).filter(|pair| pair[0] == "--vary") {
        let (name, values) = pair[1].split_once('=').expect("--vary should have a name and values");
        filled = filled.replace(&format!("{{{name}}}"), values.split(',').next().unwrap_or_default());
    }
    filled
}

/// Returns the errors in a shell command that runs kadscope. The program name is at `program_index`.
fn invocation_errors(words: &[String], program_index: usize) -> Vec<String> {
    let mut errors = Vec::new();
    for pair in words.windows(2) {
        if pair[0] == "-c"
            && let Err(error) = parse(&fill_variables(&pair[1], words), &resolve_any_peer)
        {
            errors.push(error.to_string());
        }
    }

    // Clap reports `--help` and `--version` as errors with exit code 0.
    if let Err(error) = cli::parse(&words[program_index..], None)
        && error.exit_code() != 0
    {
        errors.push(error.to_string());
    }
    errors
}

#[test]
fn shell_examples_have_valid_options() {
    let mut errors = Vec::new();
    let mut example_count = 0;

    for page in &load_pages() {
        let mut logical_line = String::new();
        for CodeLine { number, text } in page.code_block_lines("sh").into_iter().chain(page.inline_commands()) {
            logical_line.push_str(text.trim_start_matches("$ ").trim_end_matches('\\'));
            if text.ends_with('\\') {
                continue;
            }

            for words in split_shell_commands(&mem::take(&mut logical_line)) {
                let Some(program_index) = words.iter().position(|word| word == "kadscope") else { continue };
                example_count += 1;
                for error in invocation_errors(&words, program_index) {
                    errors.push(format!("{}:{number}: {error}", page.name()));
                }
            }
        }
    }

    assert_no_errors(&errors);
    assert!(example_count > 20, "only {example_count} examples were found");
}

#[test]
fn prompt_examples_are_valid_commands() {
    let mut errors = Vec::new();
    let mut example_count = 0;

    for page in &load_pages() {
        for CodeLine { number, text } in page.code_block_lines("kadscope") {
            if text.is_empty() || text.starts_with('#') {
                continue;
            }
            example_count += 1;
            if let Err(error) = parse(text, &resolve_any_peer) {
                errors.push(format!("{}:{number}: {text}: {error}", page.name()));
            }
        }
    }

    assert_no_errors(&errors);
    assert!(example_count > 20, "only {example_count} examples were found");
}

#[test]
fn command_overview_lists_every_command() {
    let page = load_page("commands.md");
    let (overview, _) = page.text.split_once("## Arguments").expect("the page should have this heading");

    let missing: Vec<_> =
        COMMANDS.iter().map(|spec| format!("`{}`", spec.name)).filter(|name| !overview.contains(name)).collect();

    assert!(missing.is_empty(), "the overview lacks {}", missing.join(" "));
}

#[test]
fn generated_tables_are_up_to_date() {
    // The WebSocket variant of this failure occurs only in older recordings.
    let describe_failure = |failure: &Failure| failure.to_string().replace(" or over WebSocket", "");
    let failures = Failure::samples().into_iter().map(|failure| (failure.code(), describe_failure(&failure)));
    let outcomes = OutcomeCode::ALL.iter().map(|code| (code.word(), code.about().to_owned()));
    let warnings = Warning::samples().into_iter().map(|warning| (warning.code(), warning.to_string()));
    let tables = [
        ("failures", format_code_table("| `failure` | for example |", failures)),
        ("outcomes", format_code_table("| `outcome` | means |", outcomes)),
        ("warnings", format_code_table("| `code` | for example |", warnings)),
    ];

    let mut unused_markers: Vec<&str> = tables.iter().map(|(marker, _)| *marker).collect();
    for page in load_pages() {
        let mut expected = page.text.clone();
        for (marker, table) in &tables {
            if let Some(updated) = replace_table(&expected, marker, table) {
                expected = updated;
                unused_markers.retain(|unused| unused != marker);
            }
        }

        if env::var_os("KADSCOPE_BLESS").is_some() {
            fs::write(&page.path, expected).expect("failed to write the page");
        } else {
            let name = page.name();
            assert!(page.text == expected, "{name} is outdated: run KADSCOPE_BLESS=1 cargo test --test suite docs");
        }
    }
    assert!(unused_markers.is_empty(), "no page has <!-- {} -->", unused_markers.join(", "));
}

/// Replaces the text between `<!-- marker -->` and the next `<!-- end -->`. Returns `None` if either is missing.
fn replace_table(text: &str, marker: &str, table: &str) -> Option<String> {
    let opening = format!("<!-- {marker} -->\n");
    let start = text.find(&opening)? + opening.len();
    let end = start + text[start..].find("<!-- end -->")?;
    Some(format!("{}\n{table}\n{}", &text[..start], &text[end..]))
}

/// Formats a Markdown table of codes, each with the first sentence of its description.
fn format_code_table(header: &str, rows: impl Iterator<Item = (&'static str, String)>) -> String {
    let escape = |cell: &str| cell.replace('|', "\\|");

    let mut table = format!("{header}\n|---|---|\n");
    for (code, description) in rows {
        let summary = first_sentence(&description);
        writeln!(table, "| `{}` | {} |", escape(code), escape(summary)).expect("writing to a String cannot fail");
    }
    table
}

/// Returns the text before the first period that is followed by another sentence.
fn first_sentence(text: &str) -> &str {
    for (index, separator) in text.match_indices(". ") {
        // A lowercase letter follows an abbreviation such as "e.g.".
        if !text[index + separator.len()..].starts_with(char::is_lowercase) {
            return &text[..index];
        }
    }
    text
}
