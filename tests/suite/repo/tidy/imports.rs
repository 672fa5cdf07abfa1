//! Checks that imports go one way: between the layers of the view, and between sibling modules anywhere.

use std::collections::{BTreeMap, BTreeSet};

use super::{SourceFile, assert_no_violations, is_identifier_char, leading_identifier, read_sources};

/// The layers of `src/view`, lowest first. A layer may use only those before it.
const VIEW_LAYERS: [&str; 9] = ["theme", "scene", "widgets", "diagrams", "panes", "pages", "chrome", "plan", "export"];

/// A path from the root of a crate.
type ItemPath = Vec<String>;

/// Returns the code of a file without comments, strings and tests. Tests may build a whole node.
pub(super) fn production_code(source: &SourceFile) -> String {
    if source.path.ends_with("/tests.rs") || source.path.contains("/tests/") {
        return String::new();
    }
    source.code().split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned()
}

/// Expands the path or import tree at the start of `text` into plain paths, and returns the text after it.
pub(super) fn expand_tree<'a>(text: &'a str, mut prefix: Vec<String>, paths: &mut Vec<Vec<String>>) -> &'a str {
    let text = text.trim_start();
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            rest = expand_tree(rest, prefix.clone(), paths);
            // This skips a rename, such as `as _`.
            let end = rest.find([',', '}']).expect("an import group should be closed");
            let is_closed = rest[end..].starts_with('}');
            rest = &rest[end + 1..];
            if is_closed {
                return rest;
            }
        }
    }

    let Some(segment) = leading_identifier(text).or_else(|| text.starts_with('*').then(|| "*".to_owned())) else {
        return text;
    };
    let rest = &text[segment.len()..];
    prefix.push(segment);
    if let Some(rest) = rest.strip_prefix("::") {
        return expand_tree(rest, prefix, paths);
    }
    paths.push(prefix);
    rest
}

/// The imports of one crate, without those of its tests.
struct Imports {
    /// The paths that each module names.
    by_module: BTreeMap<ItemPath, Vec<ItemPath>>,
}

impl Imports {
    fn read(source_dir: &str) -> Self {
        let mut by_module = BTreeMap::new();
        for source in read_sources(&[source_dir]) {
            let file = source.path[source_dir.len() + 1..].trim_end_matches(".rs");
            let module: ItemPath = file.split('/').filter(|name| *name != "lib").map(str::to_owned).collect();
            let paths = named_paths(&production_code(&source), &module);
            by_module.insert(module, paths);
        }
        Self { by_module }
    }

    /// Follows re-exports to the module that defines an item.
    fn defining_module(&self, path: &[String]) -> ItemPath {
        let depth = (0..=path.len()).rfind(|depth| self.by_module.contains_key(&path[..*depth])).unwrap_or(0);
        let (module, item) = path.split_at(depth);
        let is_origin = |origin: &&ItemPath| {
            let is_in_child = origin.len() > depth + 1 && self.by_module.contains_key(&origin[..=depth]);
            is_in_child && origin.starts_with(module) && origin.last() == item.first()
        };
        match self.by_module[module].iter().find(is_origin) {
            Some(origin) => self.defining_module(origin),
            None => module.to_vec(),
        }
    }

    /// Returns the siblings that each module uses, directly or in one of its descendants.
    fn between_siblings(&self) -> BTreeMap<ItemPath, BTreeSet<ItemPath>> {
        let mut edges: BTreeMap<ItemPath, BTreeSet<ItemPath>> = BTreeMap::new();
        for (module, paths) in &self.by_module {
            for used in paths.iter().map(|path| self.defining_module(path)) {
                if let Some(depth) = module.iter().zip(&used).position(|(own, other)| own != other) {
                    edges.entry(module[..=depth].to_vec()).or_default().insert(used[..=depth].to_vec());
                }
            }
        }
        edges
    }
}

/// Returns the paths in the imports of `module`, and those in its code that start with `crate` or `super`.
fn named_paths(code: &str, module: &[String]) -> Vec<ItemPath> {
    let mut written = Vec::new();
    for (keyword, skipped) in [("use ", "use ".len()), ("crate::", 0), ("super::", 0)] {
        for (offset, _) in code.match_indices(keyword) {
            if !code[..offset].ends_with(|character| ":$".contains(character) || is_identifier_char(character)) {
                expand_tree(&code[offset + skipped..], Vec::new(), &mut written);
            }
        }
    }

    let resolve = |path: ItemPath| {
        let mut resolved = module.to_vec();
        for segment in path {
            match segment.as_str() {
                "crate" => resolved.clear(),
                "super" => resolved.truncate(resolved.len().saturating_sub(1)),
                "self" => {}
                _ => resolved.push(segment),
            }
        }
        resolved
    };
    written.into_iter().map(resolve).collect()
}

fn is_in_cycle(edges: &BTreeMap<ItemPath, BTreeSet<ItemPath>>, module: &ItemPath) -> bool {
    let mut reached = BTreeSet::new();
    let mut pending = vec![module];
    while let Some(current) = pending.pop() {
        for used in edges.get(current).into_iter().flatten() {
            if reached.insert(used) {
                pending.push(used);
            }
        }
    }
    reached.contains(module)
}

#[test]
fn cycle_through_a_re_export_is_found() {
    let files =
        [("", "pub use a::Item;"), ("a", "use super::b::run;"), ("b", "use crate::Item;"), ("c", "use crate::b;")];
    let module = |name: &str| -> ItemPath { name.split_terminator('/').map(str::to_owned).collect() };
    let by_module = files.map(|(name, code)| (module(name), named_paths(code, &module(name)))).into();

    let edges = Imports { by_module }.between_siblings();
    assert_eq!(["a", "b", "c"].map(|name| is_in_cycle(&edges, &module(name))), [true, true, false]);
}

#[test]
fn sibling_modules_form_no_cycles() {
    let mut violations = Vec::new();
    for source_dir in ["src", "engine/src", "tap/src"] {
        let edges = Imports::read(source_dir).between_siblings();
        for module in edges.keys().filter(|module| is_in_cycle(&edges, module)) {
            violations.push(format!("{source_dir}/{}.rs is part of an import cycle", module.join("/")));
        }
    }
    assert_no_violations(&violations);
}

#[test]
fn view_layers_use_only_lower_layers() {
    let rank = |layer: &str| VIEW_LAYERS.iter().position(|known| *known == layer);

    let mut violations = Vec::new();
    for (module, used_modules) in Imports::read("src").between_siblings() {
        let [parent, layer] = &module[..] else { continue };
        for used in used_modules.iter().filter_map(|used| used.last()) {
            if parent == "view" && (rank(used).is_none() || rank(used) > rank(layer)) {
                violations.push(format!("src/view/{layer} may not use `{used}`"));
            }
        }
    }
    assert_no_violations(&violations);
}
