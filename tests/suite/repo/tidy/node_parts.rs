//! Checks that calls between the parts of a node go one way, in the order of the tables in `engine/src/node.rs`.

use std::collections::{BTreeSet, HashMap};

use super::{
    SourceFile, assert_no_violations, contains_identifier,
    imports::{expand_tree, production_code},
    is_identifier_char, read_sources, repo_root,
};

const NODE_DIR: &str = "engine/src/node";

/// The files below `node.rs` that may name `Node`. All other code gets only the parts that it needs.
const FILES_WITH_NODE: [&str; 3] = ["commands.rs", "exit.rs", "swarm_events.rs"];

/// Returns the path of a file within [`NODE_DIR`].
fn relative_path(source: &SourceFile) -> &str {
    &source.path[NODE_DIR.len() + 1..]
}

/// Returns the modules in the first column of the tables, in order.
fn listed_modules(root: &SourceFile) -> Vec<&str> {
    let rows = root.text.lines().filter_map(|line| line.strip_prefix("//! | "));
    let first_cells = rows.filter_map(|row| row.split('|').next());
    first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

/// Returns the names directly below `crate::node` that `code` refers to. `module` is the code's own path below that.
fn names_used_from_root(code: &str, module: &[&str]) -> BTreeSet<String> {
    let mut paths = Vec::new();
    for keyword in ["crate::", "super::"] {
        for (offset, _) in code.match_indices(keyword) {
            let continues_path =
                code[..offset].ends_with(|character| character == ':' || is_identifier_char(character));
            if !continues_path {
                expand_tree(&code[offset..], Vec::new(), &mut paths);
            }
        }
    }

    let mut names = BTreeSet::new();
    for path in paths {
        let mut resolved = vec!["node"];
        resolved.extend(module);
        for segment in &path {
            match segment.as_str() {
                "crate" => resolved.clear(),
                "super" => {
                    resolved.pop();
                }
                name => resolved.push(name),
            }
        }
        if let ["node", name, ..] = resolved[..] {
            names.insert(name.to_owned());
        }
    }
    names
}

/// Maps each name that `node.rs` imports or re-exports to the module or crate that it comes from.
fn origins_of_names(root: &SourceFile) -> HashMap<String, String> {
    let code = root.code();
    let mut paths = Vec::new();
    for (offset, keyword) in code.match_indices("use ") {
        expand_tree(&code[offset + keyword.len()..], Vec::new(), &mut paths);
    }
    paths.iter().filter_map(|path| Some((path.last()?.clone(), path.first()?.clone()))).collect()
}

#[test]
fn paths_are_resolved_from_the_module() {
    let code = "use super::{Peers, super::routing::table};\n\
                use crate::{dht::Key, node::{Config as _, probes::{self, Probes},}};\n\
                fn size() -> usize { crate::node::store::size() }";
    let names = names_used_from_root(code, &["peers", "dial"]);
    assert_eq!(names, ["Config", "peers", "probes", "routing", "store"].map(str::to_owned).into());
}

#[test]
fn modules_use_only_those_listed_above_them() {
    let sources = read_sources(&[NODE_DIR]);
    let root = &SourceFile::read(&repo_root().join(NODE_DIR).with_extension("rs"));
    let modules = listed_modules(root);
    let origins = origins_of_names(root);
    let rank = |name: &str| modules.iter().position(|module| *module == name);

    let mut violations = Vec::new();
    for source in &sources {
        let module: Vec<_> = relative_path(source).trim_end_matches(".rs").split('/').collect();
        let top_module = module[0];
        if top_module == "tests" {
            continue;
        }
        let Some(own_rank) = rank(top_module) else {
            violations.push(format!("{}: `{top_module}` is missing from the tables in node.rs", source.path));
            continue;
        };

        for name in names_used_from_root(&production_code(source), &module) {
            let origin = origins.get(&name).unwrap_or(&name);
            if name == "*" {
                violations.push(format!("{}: a glob import hides which modules are used", source.path));
            } else if rank(origin).is_some_and(|used_rank| used_rank > own_rank) {
                violations.push(format!("{}: `{top_module}` may not use `{origin}`", source.path));
            }
        }
    }
    assert_no_violations(&violations);
}

#[test]
fn only_dispatchers_name_the_node() {
    let sources = read_sources(&[NODE_DIR]);
    let names_node = |source: &&SourceFile| {
        // `Event::Node` is an unrelated enum variant.
        contains_identifier(&production_code(source).replace("Event::Node", ""), "Node")
    };
    let files: Vec<_> = sources.iter().filter(names_node).map(relative_path).collect();
    assert_eq!(files, FILES_WITH_NODE);
}
