//! Finds import cycles between the features of one crate. Cargo rules them out between crates.

use std::collections::{BTreeMap, BTreeSet};

use super::source::SourceFile;

/// Returns the top-level modules of `folder` that import themselves through another.
pub(super) fn find_modules_in_cycles<'a>(folder: &str, files: &'a [SourceFile]) -> Vec<&'a str> {
    let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for file in files {
        let module = file.path[folder.len() + 1..].split(['/', '.']).next().unwrap();
        let starts = (0..file.tokens.len()).filter(|index| file.matches_at(*index, &["crate", ":", ":"]));
        let targets = starts.map(|index| match file.tokens[index + 3].text.as_str() {
            "Services" => "services",
            "{" => panic!("{}: import each module on its own line", file.path),
            name => name,
        });
        imports.entry(module).or_default().extend(targets.filter(|target| *target != module));
    }
    let reaches_itself = |module: &&str| {
        let mut reached = BTreeSet::new();
        let mut pending = vec![*module];
        while let Some(next) = pending.pop() {
            pending.extend(imports.get(next).into_iter().flatten().copied().filter(|target| reached.insert(*target)));
        }
        reached.contains(module)
    };
    imports.keys().copied().filter(reaches_itself).collect()
}

#[test]
fn finds_an_indirect_cycle() {
    let files = [("a/mod", "b"), ("b", "c"), ("c/part", "a"), ("d", "a")]
        .map(|(path, target)| SourceFile::new(&format!("src/{path}.rs"), &format!("use crate::{target}::Item;")));
    assert_eq!(find_modules_in_cycles("src", &files), ["a", "b", "c"]);
}
