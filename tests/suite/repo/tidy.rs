//! Checks of the source tree: module dependencies, and references between code and documentation.

mod imports;
mod node_parts;

use std::{
    collections::BTreeSet,
    fs, mem,
    path::{Path, PathBuf},
};

/// Identifiers from other crates, each with the modules that may use it.
const RESTRICTED_IDENTIFIERS: &[(&str, &[&str])] = &[
    ("ratatui", &["view", "terminal"]),
    ("Swarm", &["node"]),
    ("watch", &["app", "headless", "ready", "metrics", "demo", "session", "replay"]),
];

/// Source directories whose `lib.rs` has a module table.
const DIRS_WITH_MODULE_TABLE: [&str; 2] = ["engine/src", "src"];

struct SourceFile {
    /// The path relative to the repository root, with forward slashes.
    path: String,
    text: String,
}

impl SourceFile {
    fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).expect("source files should be UTF-8");
        let relative = path.strip_prefix(repo_root()).expect("the file should be in the repository");
        Self { path: relative.to_string_lossy().replace('\\', "/"), text }
    }

    /// Returns the name of the top-level module that this file belongs to.
    fn module(&self) -> &str {
        let path_in_crate = self.path.split_once("src/").map_or(&*self.path, |(_, rest)| rest);
        path_in_crate.split(['/', '.']).next().expect("split yields at least one part")
    }

    /// Returns the code without comments and string literals.
    fn code(&self) -> String {
        let mut code = String::new();
        // A backslash at the end of a line continues a string literal on the next.
        for line in self.text.replace("\\\n", "").lines() {
            code.push_str(&strip_comments_and_strings(line));
            code.push('\n');
        }
        code
    }
}

/// A row of the module table in a `lib.rs`.
struct ModuleRule {
    name: String,
    allowed_imports: Vec<String>,
}

fn strip_comments_and_strings(line: &str) -> String {
    let code = line.split("//").next().unwrap_or_default();
    code.split('"').step_by(2).collect::<Vec<_>>().join("\"\"")
}

fn repo_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Reads all Rust files below the given directories, sorted by path.
fn read_sources(dirs: &[&str]) -> Vec<SourceFile> {
    let mut paths = Vec::new();
    for dir in dirs {
        collect_rust_files(&repo_root().join(dir), &mut paths);
    }
    paths.sort();
    paths.iter().map(|path| SourceFile::read(path)).collect()
}

fn collect_rust_files(dir: &Path, paths: &mut Vec<PathBuf>) {
    let Ok(entries) = fs::read_dir(dir) else { return };
    for entry in entries {
        let path = entry.expect("failed to read directory entry").path();
        // A package outside the workspace has its own build directory, which contains generated code.
        if path.is_dir() && !path.ends_with("target") {
            collect_rust_files(&path, paths);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            paths.push(path);
        }
    }
}

/// Returns every path segment that directly follows `crate::` or `kadscope::`, including those in a `{…}` group.
fn imported_modules(code: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for prefix in ["crate::", "kadscope::"] {
        for (offset, _) in code.match_indices(prefix) {
            let rest = &code[offset + prefix.len()..];
            match rest.strip_prefix('{') {
                Some(group) => names.extend(first_segments(group)),
                None => names.extend(leading_identifier(rest)),
            }
        }
    }
    names
}

/// Returns the first path segment of each member of an import group. `group` starts after the opening brace.
fn first_segments(group: &str) -> Vec<String> {
    let mut segments = Vec::new();
    let mut member = String::new();
    let mut depth = 0;
    for character in group.chars() {
        match character {
            '}' if depth == 0 => break,
            ',' if depth == 0 => segments.extend(leading_identifier(&mem::take(&mut member))),
            '{' => depth += 1,
            '}' => depth -= 1,
            other if depth == 0 => member.push(other),
            _ => {}
        }
    }
    segments.extend(leading_identifier(&member));
    segments
}

fn leading_identifier(text: &str) -> Option<String> {
    let text = text.trim_start();
    let end = text.find(|character| !is_identifier_char(character)).unwrap_or(text.len());
    (end > 0).then(|| text[..end].to_owned())
}

fn is_identifier_char(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn contains_identifier(code: &str, identifier: &str) -> bool {
    code.split(|character| !is_identifier_char(character)).any(|word| word == identifier)
}

/// Reads the module table from the `lib.rs` in `dir`, keeping the order of its rows.
fn read_module_table(dir: &str) -> Vec<ModuleRule> {
    let text = fs::read_to_string(repo_root().join(dir).join("lib.rs")).expect("failed to read lib.rs");
    let strip_markup = |cell: &str| cell.trim_matches(|character| !is_identifier_char(character)).to_owned();

    text.lines()
        .filter_map(|line| line.strip_prefix("//! | "))
        .skip(1) // The first row is the header.
        .map(|row| {
            let cells: Vec<_> = row.split('|').map(str::trim).collect();
            ModuleRule {
                name: strip_markup(cells[0]),
                allowed_imports: cells[1].split_whitespace().map(strip_markup).collect(),
            }
        })
        .collect()
}

/// Checks the sources in `dir` against their module table, and returns the violations.
fn import_violations(dir: &str) -> Vec<String> {
    let rules = read_module_table(dir);
    let mut violations = Vec::new();

    // A module may depend only on modules listed above it, which rules out cycles.
    for (index, rule) in rules.iter().enumerate() {
        for import in &rule.allowed_imports {
            if !rules[..index].iter().any(|earlier| earlier.name == *import) {
                violations.push(format!("{dir}/lib.rs: `{import}` is not listed above `{}`", rule.name));
            }
        }
    }

    for source in read_sources(&[dir]).iter().filter(|source| source.module() != "lib") {
        let module = source.module();
        let Some(rule) = rules.iter().find(|rule| rule.name == module) else {
            violations.push(format!("{}: `{module}` is missing from the table in lib.rs", source.path));
            continue;
        };
        for import in imported_modules(&source.code()) {
            let is_module = rules.iter().any(|rule| rule.name == import);
            if is_module && import != module && import != "testing" && !rule.allowed_imports.contains(&import) {
                violations.push(format!("{}: `{module}` may not use `{import}`", source.path));
            }
        }
    }
    violations
}

#[track_caller]
fn assert_no_violations(violations: &[String]) {
    assert!(violations.is_empty(), "\n{}", violations.join("\n"));
}

#[test]
fn import_parser_reads_groups_and_paths() {
    let code =
        "use crate::{\n    app,\n    dht::{MAX_K, Key},\n    state::Ui,\n};\nlet x = crate::demo::network::run();";
    assert_eq!(imported_modules(code), ["app", "demo", "dht", "state"].map(str::to_owned).into());

    assert!(!contains_identifier(&strip_comments_and_strings("let a = 1; // a Swarm \"watch\""), "Swarm"));
    assert!(!contains_identifier(&strip_comments_and_strings("say(\"watch it\")"), "watch"));
    assert!(contains_identifier("sync::{mpsc, watch}", "watch"));
}

#[test]
fn modules_import_only_allowed_modules() {
    let violations: Vec<_> = DIRS_WITH_MODULE_TABLE.into_iter().flat_map(import_violations).collect();
    assert_no_violations(&violations);
}

#[test]
fn external_types_stay_in_their_modules() {
    let mut violations = Vec::new();
    for source in read_sources(&["src", "engine/src"]) {
        let code = source.code();
        for (identifier, modules) in RESTRICTED_IDENTIFIERS {
            if contains_identifier(&code, identifier) && !modules.contains(&source.module()) {
                violations.push(format!("{}: `{identifier}` is allowed only in {}", source.path, modules.join(", ")));
            }
        }
    }
    assert_no_violations(&violations);
}

#[test]
fn docs_referenced_in_code_exist() {
    let is_path_char = |character: &char| character.is_alphanumeric() || "/-_.".contains(*character);

    let mut missing = Vec::new();
    for source in read_sources(&["src", "engine", "tap", "tests", "examples", "benches"]) {
        for (offset, _) in source.text.match_indices("docs/") {
            let page: String = source.text[offset..].chars().take_while(is_path_char).collect();
            let page = page.trim_end_matches('.');
            if page.contains(".md") && !repo_root().join(page).exists() {
                missing.push(format!("{}: {page}", source.path));
            }
        }
    }
    assert_no_violations(&missing);
}

#[test]
fn files_referenced_in_docs_exist() {
    let dirs = ["src", "engine", "tap", "tests", "examples"];
    let source_paths: Vec<_> = read_sources(&dirs).iter().map(|source| format!("/{}", source.path)).collect();

    let mut missing = Vec::new();
    for page in [
        "docs/internals/architecture.md",
        "docs/internals/libp2p.md",
        "docs/internals/maintaining.md",
        "docs/reference/performance.md",
        "CONTRIBUTING.md",
    ] {
        let text = fs::read_to_string(repo_root().join(page)).expect("failed to read page");
        let code_spans = text.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
        for span in code_spans {
            // A Rust file may be named by any suffix of its path. Other paths must start at the repository root.
            let is_rust_file = span.rsplit_once('.').is_some_and(|(_, extension)| extension == "rs");
            let is_missing_source =
                is_rust_file && !source_paths.iter().any(|path| path.ends_with(&format!("/{span}")));

            let is_full_path = dirs.iter().any(|dir| span.starts_with(&format!("{dir}/"))) && !span.contains('*');
            let is_missing_path = is_full_path && !repo_root().join(span).exists();

            if is_missing_source || is_missing_path {
                missing.push(format!("{page}: {span}"));
            }
        }
    }
    assert_no_violations(&missing);
}
