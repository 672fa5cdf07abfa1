//! Checks README.md and the manual: links must resolve, examples must work, and generated tables must match the program.

mod events;
#[cfg(unix)]
mod examples;
mod services;
mod survival;
mod tables;

use std::{
    fs, mem,
    path::{Path, PathBuf},
    process::Command,
};

use kadscope::cli;
use kadscope_engine::{
    command::{Context, parse},
    dht::{IdSpace, PeerId},
    glossary,
};
use kadscope_tap::{Key, Position};

use crate::common::{process::RunToEnd as _, tools::has_tool};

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

/// A fenced block of example code.
struct CodeBlock<'a> {
    language: &'a str,
    /// The word after the language, which GitHub does not show.
    attribute: &'a str,
    lines: Vec<CodeLine<'a>>,
}

impl CodeBlock<'_> {
    fn text(&self) -> String {
        self.lines.iter().flat_map(|line| [line.text, "\n"]).collect()
    }

    /// Returns the name under which the reader saves the block, if any.
    fn file_name(&self) -> Option<&str> {
        self.attribute.strip_prefix("file=")
    }
}

impl Page {
    fn load(path: PathBuf) -> Self {
        let text = fs::read_to_string(&path).expect("failed to read the page").replace("\r\n", "\n");
        Self { path, text }
    }

    fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    fn code_blocks(&self) -> Vec<CodeBlock<'_>> {
        let mut blocks = Vec::new();
        let mut open_block: Option<CodeBlock> = None;
        for (number, text) in (1..).zip(self.text.lines()) {
            match (text.trim_start().strip_prefix("```"), &mut open_block) {
                (Some(_), Some(_)) => blocks.extend(open_block.take()),
                (Some(info_string), None) => {
                    let (language, attribute) = info_string.split_once(' ').unwrap_or((info_string, ""));
                    open_block = Some(CodeBlock { language, attribute, lines: Vec::new() });
                }
                (None, Some(block)) => block.lines.push(CodeLine { number, text }),
                (None, None) => {}
            }
        }
        blocks
    }

    /// Returns the lines of all code blocks in the given language.
    fn code_block_lines(&self, language: &str) -> Vec<CodeLine<'_>> {
        let blocks = self.code_blocks().into_iter().filter(|block| block.language == language);
        blocks.flat_map(|block| block.lines).collect()
    }

    /// Returns what is typed after `prompt` in the transcripts, including the lines that continue a command.
    fn transcript_lines(&self, prompt: &str) -> Vec<CodeLine<'_>> {
        let mut typed: Vec<CodeLine> = Vec::new();
        for line in self.code_block_lines("console") {
            if let Some(text) = line.text.strip_prefix(prompt) {
                typed.push(CodeLine { text, ..line });
            } else if typed.last().is_some_and(|last| last.text.ends_with('\\')) {
                typed.push(line);
            }
        }
        typed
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

    /// Returns the terms in italics, which is how the manual introduces them.
    fn defined_terms(&self) -> impl Iterator<Item = &str> {
        let prose = self.text.split('`').step_by(2);
        let italics = prose.flat_map(|text| text.split("**")).flat_map(|text| text.split('*').skip(1).step_by(2));
        italics.filter(|text| text.starts_with(char::is_lowercase))
    }

    fn has_anchor(&self, anchor: &str) -> bool {
        self.text.lines().filter(|line| line.starts_with('#')).any(|heading| heading_anchor(heading) == anchor)
    }
}

/// Loads README.md, CONTRIBUTING.md and all pages of the manual.
fn load_pages() -> Vec<Page> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = vec![root.join("README.md"), root.join("CONTRIBUTING.md")];
    for folder in ["guide", "reference", "internals"] {
        for entry in fs::read_dir(root.join("docs").join(folder)).expect("failed to list the manual") {
            let path = entry.expect("failed to read a directory entry").path();
            if path.extension().is_some_and(|extension| extension == "md") {
                paths.push(path);
            }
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
fn every_term_that_the_manual_defines_has_help() {
    // These pages specify formats, and their terms are notation.
    let is_specification = |page: &Page| ["events.md", "versions.md"].contains(&page.name().as_str());
    let pages = load_pages();
    let terms: Vec<&str> = pages.iter().filter(|page| !is_specification(page)).flat_map(Page::defined_terms).collect();
    assert!(terms.contains(&"holder"), "{terms:?}");

    let unknown: Vec<&str> = terms.into_iter().filter(|term| !glossary::has_term(term)).collect();
    assert!(unknown.is_empty(), "add these terms to glossary.txt: {unknown:?}");
}

#[test]
fn readme_links_to_every_page() {
    let readme = load_page("README.md");
    let linked: Vec<PathBuf> = readme.link_targets().map(|target| readme.path.with_file_name(target)).collect();

    let unlinked = load_pages().into_iter().filter(|page| page.path != readme.path && !linked.contains(&page.path));
    let errors: Vec<String> = unlinked.map(|page| format!("README.md does not link to {}", page.name())).collect();

    assert_no_errors(&errors);
}

#[test]
fn python_example_computes_same_prefix_length_as_kadscope() {
    const ED25519_PEER: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    const SECP256K1_PEER: &str = "16Uiu2HAm3U9x8hKUFqvvbmU6hmWGnTeZBWwUfprfKrtZfUD9BzHB";
    const RSA_PEER: &str = "QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN";

    let page = load_page("kademlia.md");
    let example = page.code_blocks().into_iter().find(|block| block.language == "python");
    let program = example.expect("the page should have a Python example").text();

    for peer in [ED25519_PEER, SECP256K1_PEER, RSA_PEER] {
        if !has_tool("python3") {
            return;
        }
        let output = Command::new("python3")
            .args(["-c", &program, "greeting", peer])
            .run_to_end()
            .expect("failed to start the program");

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
    let ids = words.windows(2).find(|pair| pair[0] == "--bits").and_then(|pair| IdSpace::new(pair[1].parse().ok()?));
    for pair in words.windows(2) {
        if pair[0] == "-c"
            && let Err(error) = parse(&fill_variables(&pair[1], words), Context { ids, ..Context::syntax_only() })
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
fn shipped_lecture_is_the_one_in_the_guide() {
    let page = load_page("teaching.md");
    let beginning = page.code_blocks().into_iter().next().expect("the guide has a lecture").text();
    assert!(
        include_str!("../../../assets/lecture.kad").starts_with(&beginning),
        "assets/lecture.kad differs from the guide"
    );
}

#[test]
fn shell_examples_have_valid_options() {
    let mut errors = Vec::new();
    let mut example_count = 0;

    for page in &load_pages() {
        let mut logical_line = String::new();
        let lines = [page.code_block_lines("sh"), page.transcript_lines("$ "), page.inline_commands()];
        for CodeLine { number, text } in lines.into_iter().flatten() {
            logical_line.push_str(text.trim_end_matches('\\'));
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
        let mut ids = None;
        for CodeLine { number, text } in
            page.code_block_lines("kadscope").into_iter().chain(page.transcript_lines("> "))
        {
            if text.starts_with("#!/") {
                let bits = text.split(' ').skip_while(|word| *word != "--bits").nth(1);
                ids = bits.and_then(|bits| IdSpace::new(bits.parse().ok()?));
            }
            if text.is_empty() || text.starts_with('#') {
                continue;
            }
            example_count += 1;
            if let Err(error) = parse(text, Context { ids, ..Context::syntax_only() }) {
                errors.push(format!("{}:{number}: {text}: {error}", page.name()));
            }
        }
    }

    assert_no_errors(&errors);
    assert!(example_count > 20, "only {example_count} examples were found");
}
