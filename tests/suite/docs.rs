//! Checks of README.md and docs/: tables of codes that match the program, links that lead somewhere, and examples that
//! are valid. `KADSCOPE_BLESS=1 cargo test --test suite docs` rewrites the tables.

mod services;

use std::{
    env,
    fmt::Write,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use kadscope::cli;
use kadscope_engine::{
    command::{COMMANDS, NameMatch, parse},
    dht::{Failure, PeerId, Warning, verdict::Code},
};
use kadscope_tap::{Key, Position};

use crate::common::skip;

struct Page {
    path: PathBuf,
    text: String,
}

/// Returns README.md, CONTRIBUTING.md and the pages under docs/.
fn pages() -> Vec<Page> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR"));
    let docs =
        fs::read_dir(top.join("docs")).expect("docs/ exists").map(|entry| entry.expect("a readable entry").path());
    let paths = ["README.md", "CONTRIBUTING.md"].into_iter().map(|name| top.join(name)).chain(docs);
    paths
        .filter(|path| path.extension().is_some_and(|extension| extension == "md"))
        .map(|path| Page { text: read(&path), path })
        .collect()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("pages are text").replace("\r\n", "\n")
}

impl Page {
    fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Returns the lines inside code blocks of this language, with their numbers.
    fn code(&self, language: &str) -> Vec<(usize, &str)> {
        let mut inside = None;
        let mut found = Vec::new();
        for (number, line) in self.text.lines().enumerate() {
            match (line.trim_start().strip_prefix("```"), inside) {
                (Some(opened), None) => inside = Some(opened.trim()),
                (Some(_), Some(_)) => inside = None,
                (None, Some(opened)) if opened == language => found.push((number + 1, line.trim())),
                (None, _) => {}
            }
        }
        found
    }

    /// Returns the commands for a shell that stand in a text or table, with the numbers of their lines. Names such as
    /// `kadscope run` are left out, and commands with a word to fill in, such as NAME.
    fn commands_in_text(&self) -> Vec<(usize, &str)> {
        let is_filled_in =
            |word: &str| word.contains('…') || word.len() > 1 && word.bytes().all(|b| b.is_ascii_uppercase());
        let mut found = Vec::new();
        for (number, line) in self.text.lines().enumerate() {
            let codes = line.split('`').skip(1).step_by(2).filter(|code| code.starts_with("kadscope "));
            let whole = codes.filter(|code| code.split(' ').count() > 2 && !code.split(' ').any(is_filled_in));
            found.extend(whole.map(|code| (number + 1, code)));
        }
        found
    }

    /// Returns the anchors of its headings, as web pages of repositories name them.
    fn anchors(&self) -> Vec<String> {
        let headings = self.text.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#'));
        headings
            .map(|heading| {
                let kept = heading.trim().chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
                kept.collect::<String>().to_lowercase().replace(' ', "-")
            })
            .collect()
    }
}

#[test]
fn links_lead_to_pages_and_headings() {
    let pages = pages();
    let mut faults = Vec::new();
    for page in &pages {
        for (at, _) in page.text.match_indices("](") {
            let target = page.text[at + 2..].split(')').next().unwrap_or_default();
            if target.contains("://") || target.starts_with("mailto:") {
                continue;
            }
            let (file, heading) = target.split_once('#').unwrap_or((target, ""));
            let path = if file.is_empty() { page.path.clone() } else { page.path.with_file_name("").join(file) };
            let Ok(path) = path.canonicalize() else {
                faults.push(format!("{}: no file {file}", page.name()));
                continue;
            };
            let linked = pages.iter().find(|page| page.path.canonicalize().is_ok_and(|known| known == path));
            if !heading.is_empty() && !linked.is_some_and(|linked| linked.anchors().iter().any(|one| one == heading)) {
                faults.push(format!("{}: no heading for {target}", page.name()));
            }
        }
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}

/// Splits a line into commands and their words as a shell does, up to a comment.
fn shell_commands(line: &str) -> Vec<Vec<String>> {
    let (mut commands, mut word, mut quote) = (vec![Vec::new()], None::<String>, None);
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        let command = commands.last_mut().expect("there is always one");
        match (character, quote) {
            (_, Some(open)) if character == open => quote = None,
            ('\'' | '"', None) => {
                quote = Some(character);
                word.get_or_insert_default();
            }
            ('\\', None | Some('"')) => word.get_or_insert_default().extend(characters.next()),
            ('#', None) if word.is_none() => break,
            (' ', None) => command.extend(word.take()),
            ('|' | '&' | ';' | '>' | '<' | '(' | ')', None) => {
                command.extend(word.take()); // the name of a file after `>` becomes a command that is not checked
                commands.push(Vec::new());
            }
            _ => word.get_or_insert_default().push(character),
        }
    }
    commands.last_mut().expect("there is always one").extend(word);
    commands
}

/// Runs the Python program of docs/learn.md.
#[test]
fn distance_by_hand_is_that_of_the_program() {
    let pages = pages();
    let learn = pages.iter().find(|page| page.name() == "learn.md").expect("the page exists");
    let (_, program) = learn.text.split_once("```python\n").expect("it has a program");
    let program = program.split("```").next().unwrap_or_default();
    // Of an Ed25519, a secp256k1 and an RSA key.
    for peer in [
        "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN",
        "16Uiu2HAm3U9x8hKUFqvvbmU6hmWGnTeZBWwUfprfKrtZfUD9BzHB",
        "QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN",
    ] {
        let Ok(run) = Command::new("python3").args(["-c", program, "greeting", peer]).output() else {
            return skip("there is no python3");
        };
        let id = peer.parse::<PeerId>().expect("a peer ID");
        let shared = Key::new("greeting").position().common_prefix(&Position::of_peer(&id));
        assert_eq!(String::from_utf8_lossy(&run.stdout).trim(), shared.to_string(), "{peer}: {run:?}");
    }
}

/// Finds a peer for each name that a prompt could know.
fn find(_: &str) -> NameMatch {
    NameMatch::One(PeerId::random())
}

#[test]
fn examples_for_the_shell_have_valid_options() {
    let mut faults = Vec::new();
    let mut checked = 0;
    for page in &pages() {
        let mut command = String::new();
        for (number, line) in page.code("sh").into_iter().chain(page.commands_in_text()) {
            command.push_str(line.trim_start_matches("$ ").trim_end_matches('\\'));
            if line.ends_with('\\') {
                continue;
            }
            for words in shell_commands(&std::mem::take(&mut command)) {
                let Some(start) = words.iter().position(|word| word == "kadscope") else { continue };
                checked += 1;
                let typed = words.iter().zip(words.iter().skip(1)).filter(|(option, _)| *option == "-c");
                faults.extend(
                    typed
                        .filter_map(|(_, line)| parse(line, &find).err())
                        .map(|why| format!("{}:{number}: {why}", page.name())),
                );
                match cli::parse(&words[start..], None) {
                    Err(error) if error.exit_code() != 0 => faults.push(format!("{}:{number}: {error}", page.name())),
                    _ => {}
                }
            }
        }
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
    assert!(checked > 20, "only {checked} examples were found");
}

#[test]
fn examples_for_the_prompt_are_valid_commands() {
    let mut faults = Vec::new();
    let mut checked = 0;
    for page in &pages() {
        for (number, line) in page.code("kadscope") {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            checked += 1;
            faults.extend(parse(line, &find).err().map(|why| format!("{}:{number}: {line}: {why}", page.name())));
        }
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
    assert!(checked > 20, "only {checked} examples were found");
}

#[test]
fn commands_page_names_every_command() {
    let pages = pages();
    let page = pages.iter().find(|page| page.name() == "commands.md").expect("the page exists");
    let (overview, _) = page.text.split_once("## Arguments").expect("it has this heading");
    let missing: Vec<_> =
        COMMANDS.iter().map(|spec| format!("`{}`", spec.name)).filter(|name| !overview.contains(name)).collect();
    assert!(missing.is_empty(), "its table lacks {}", missing.join(" "));
}

#[test]
fn tables_match_the_program() {
    let of_today = |failure: &Failure| failure.to_string().replace(" or over WebSocket", ""); // only in older recordings
    let failures = Failure::samples().into_iter().map(|failure| (failure.code(), of_today(&failure)));
    let outcomes = Code::ALL.iter().map(|code| (code.word(), code.about().to_owned()));
    let warnings = Warning::samples().into_iter().map(|warning| (warning.code(), warning.to_string()));
    let tables = [
        ("failures", codes("| `failure` | for example |", failures)),
        ("outcomes", codes("| `outcome` | means |", outcomes)),
        ("warnings", codes("| `code` | for example |", warnings)),
    ];
    let mut missing: Vec<&str> = tables.iter().map(|(name, _)| *name).collect();
    for page in pages() {
        let mut right = page.text.clone();
        for (name, table) in &tables {
            if let Some(filled) = with_table(&right, name, table) {
                right = filled;
                missing.retain(|one| one != name);
            }
        }
        if env::var_os("KADSCOPE_BLESS").is_some() {
            fs::write(&page.path, right).expect("pages can be written");
        } else {
            let name = page.name();
            assert!(right == page.text, "{name} is outdated: run KADSCOPE_BLESS=1 cargo test --test suite docs");
        }
    }
    assert!(missing.is_empty(), "no page has <!-- {} -->", missing.join(", "));
}

/// Replaces the text between `<!-- name -->` and the next `<!-- end -->`; returns none if there is no such place.
fn with_table(text: &str, name: &str, table: &str) -> Option<String> {
    let opening = format!("<!-- {name} -->\n");
    let start = text.find(&opening)? + opening.len();
    let length = text[start..].find("<!-- end -->")?;
    Some(format!("{}\n{table}\n{}", &text[..start], &text[start + length..]))
}

/// Returns a table of codes with the first sentence of their texts.
fn codes(header: &str, rows: impl Iterator<Item = (&'static str, String)>) -> String {
    let mut table = format!("{header}\n|---|---|\n");
    for (code, text) in rows {
        let is_end = |at: &usize| !text[at + 2..].starts_with(char::is_lowercase); // not that of "e.g. "
        let end = text.match_indices(". ").map(|(at, _)| at).find(is_end).unwrap_or(text.len());
        row(&mut table, &[&format!("`{code}`"), &text[..end]]);
    }
    table
}

fn row(table: &mut String, cells: &[&str]) {
    let cells: Vec<_> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    writeln!(table, "| {} |", cells.join(" | ")).expect("a text takes all");
}
