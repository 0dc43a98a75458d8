//! Finds import cycles between the features of one crate. Cargo rules them out between crates.

use std::collections::{BTreeMap, BTreeSet};

use super::source::SourceFile;

/// Returns the top-level modules of `folder` that import themselves through another.
pub(super) fn find_modules_in_cycles<'a>(folder: &str, files: &'a [SourceFile]) -> Vec<&'a str> {
    let owners =
        files.iter().find(|file| file.path == format!("{folder}/lib.rs")).map(find_re_exports).unwrap_or_default();
    let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for file in files {
        let path = file.path[folder.len() + 1..].trim_end_matches(".rs").trim_end_matches("/mod");
        let module = path.split('/').next().unwrap();
        let targets = find_top_level_names(file, path.split('/').count());
        let targets = targets.map(|name| owners.get(name).copied().unwrap_or(name));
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

/// Returns the module behind each name that a crate's root exports with `pub use`.
fn find_re_exports(root: &SourceFile) -> BTreeMap<&str, &str> {
    let mut owners = BTreeMap::new();
    for start in (0..root.tokens.len()).filter(|index| root.matches_at(*index, &["pub", "use"])) {
        let words = root.tokens[start + 2..].iter().map(|token| token.text.as_str()).take_while(|word| *word != ";");
        let mut words = words.filter(|word| !["self", ":"].contains(word));
        let module = words.next().unwrap();
        owners.extend(words.filter(|word| word.starts_with(char::is_uppercase)).map(|name| (name, module)));
    }
    owners
}

/// Returns what a file that is `depth` modules deep names in its crate's root, through `crate::` or `super::`.
fn find_top_level_names(file: &SourceFile, depth: usize) -> impl Iterator<Item = &str> {
    let roots = [vec!["crate", ":", ":"], ["super", ":", ":"].repeat(depth)];
    let starts = (0..file.tokens.len())
        .filter_map(move |index| roots.iter().find(|root| file.matches_at(index, root)).map(|root| index + root.len()));
    starts.flat_map(|start| {
        let (mut names, mut nesting) = (vec![file.tokens[start].text.as_str()], 0);
        for pair in file.tokens[start..].windows(2) {
            nesting += i32::from(pair[0].text == "{") - i32::from(pair[0].text == "}");
            match (nesting, pair[0].text.as_str()) {
                (..=0, _) => break,
                (1, "{" | ",") => names.push(pair[1].text.as_str()),
                _ => {}
            }
        }
        names
    })
}

#[test]
fn follows_parents_groups_and_the_exports_of_the_root() {
    let files = [
        ("lib", "pub use self::c::{Other, Thing};"),
        ("a", "use super::{b::Item, d};"),
        ("b/part", "use super::super::Thing; use super::e;"),
        ("c/mod", "fn run() { super::a::run() }"),
        ("d", ""),
        ("e", "use crate::b;"),
    ];
    let files = files.map(|(path, text)| SourceFile::new(&format!("src/{path}.rs"), text));
    assert_eq!(find_modules_in_cycles("src", &files), ["a", "b", "c"]);
}

#[test]
fn finds_an_indirect_cycle() {
    let files = [("a/mod", "b"), ("b", "c"), ("c/part", "a"), ("d", "a")]
        .map(|(path, target)| SourceFile::new(&format!("src/{path}.rs"), &format!("use crate::{target}::Item;")));
    assert_eq!(find_modules_in_cycles("src", &files), ["a", "b", "c"]);
}
