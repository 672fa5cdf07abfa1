//! Checks that code outside `src/ui` can change a `Ui` only through `Ui::update`.

use std::{fs, path::Path};

/// Returns the text of every Rust file below `dir`.
fn read_sources(dir: &Path) -> Vec<String> {
    let mut sources = Vec::new();
    for entry in fs::read_dir(dir).expect("failed to read directory") {
        let path = entry.expect("failed to read directory entry").path();
        if path.is_dir() {
            sources.extend(read_sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.push(fs::read_to_string(&path).expect("source files should be UTF-8"));
        }
    }
    sources
}

fn ui_sources() -> Vec<String> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/ui");
    let mut sources = read_sources(&dir);
    sources.push(fs::read_to_string(dir.with_extension("rs")).expect("failed to read ui.rs"));
    sources
}

/// Returns the bodies of the top-level items that begin with `header`. This relies on rustfmt, which puts the closing
/// brace of such an item at the start of a line.
fn item_bodies<'a>(source: &'a str, header: &'a str) -> impl Iterator<Item = &'a str> {
    source.split(header).skip(1).filter_map(|rest| rest.split("\n}").next())
}

/// Returns the names of the methods of `Ui` that take `&mut self` and are visible outside `src/ui`.
fn exported_mutating_methods(source: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for body in item_bodies(source, "impl Ui {") {
        // In `src/ui.rs`, even `pub(super)` would reach the whole crate, but its private methods need no `pub`.
        let is_root_module = source.contains("pub struct Ui {");
        for item in body.split("\n    pub").skip(1) {
            let signature = item.split('{').next().unwrap_or_default();
            let is_exported =
                is_root_module || !(signature.starts_with("(super)") || signature.starts_with("(in crate::ui)"));
            if is_exported
                && signature.contains("mut self")
                && let Some((_, rest)) = signature.split_once("fn ")
            {
                names.extend(rest.split(['(', '<']).next());
            }
        }
    }
    names
}

#[test]
fn scanner_finds_exported_mutating_methods() {
    let source = "
impl Ui {
    pub fn reads(&self) {}
    fn private(&mut self) {}
    pub(super) fn internal(&mut self) {}
    pub(crate) fn in_crate(&mut self) {}
    pub fn wrapped<'a>(
        &'a mut self,
    ) {}
}

impl Prompt {
    pub fn other_type(&mut self) {}
}";
    assert_eq!(exported_mutating_methods(source), ["in_crate", "wrapped"]);
}

#[test]
fn update_is_the_only_exported_method_that_changes_ui() {
    let sources = ui_sources();
    let methods: Vec<&str> = sources.iter().flat_map(|source| exported_mutating_methods(source)).collect();
    assert_eq!(methods, ["update"], "add an `Action` instead of a method");
}

#[test]
fn fields_of_ui_are_private() {
    let sources = ui_sources();
    let definitions: Vec<&str> = sources.iter().flat_map(|source| item_bodies(source, "pub struct Ui {")).collect();
    let [definition] = definitions[..] else { panic!("expected one definition of `Ui`, found {definitions:?}") };

    let public_field = definition.lines().find(|line| line.trim_start().starts_with("pub"));
    assert_eq!(public_field, None, "add an accessor instead");
}
