//! Files that nothing uses: Rust files that are never compiled, and snapshots without a test.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::source::SourceFile;
use super::{Finding, Rule};

/// Finds Rust files that no chain of `mod` declarations from a crate root reaches.
pub(super) fn find_orphan_files(files: &[SourceFile]) -> Vec<Finding> {
    let (mut files_to_visit, non_root_files): (Vec<_>, Vec<_>) =
        files.iter().partition(|file| is_crate_root(&file.path));
    let mut unreached_files: BTreeMap<_, _> =
        non_root_files.into_iter().map(|file| (PathBuf::from(&file.path), file)).collect();
    while let Some(file) = files_to_visit.pop() {
        files_to_visit.extend(module_paths(file).iter().filter_map(|path| unreached_files.remove(path)));
    }
    unreached_files
        .values()
        .map(|file| Finding::new(Rule::OrphanFile, file, 1, "no `mod` declares this file"))
        .collect()
}

/// Whether Cargo starts compiling from this file.
fn is_crate_root(path: &str) -> bool {
    let parts: Vec<&str> = path.split('/').collect();
    let (["crates" | "clients", _, path_in_package @ ..] | ["benches", path_in_package @ ..] | path_in_package) =
        &parts[..];
    matches!(
        path_in_package,
        ["build.rs"] | ["src", "lib.rs" | "main.rs"] | ["tests" | "examples", _] | ["tests" | "examples", _, "main.rs"]
    )
}

/// Returns both possible paths of each module that the file declares with `mod name;`.
fn module_paths(file: &SourceFile) -> Vec<PathBuf> {
    let path = Path::new(&file.path);
    let has_sibling_modules = path.ends_with("mod.rs") || is_crate_root(&file.path);
    let folder = if has_sibling_modules { path.parent().unwrap().to_owned() } else { path.with_extension("") };
    file.tokens
        .windows(3)
        .filter(|tokens| tokens[0].text == "mod" && tokens[2].text == ";")
        .map(|tokens| folder.join(tokens[1].text.trim_start_matches("r#")))
        .flat_map(|module| [module.with_extension("rs"), module.join("mod.rs")])
        .collect()
}

/// Finds snapshots (`<module>__<name>.snap`) whose test no longer exists, and unreviewed ones (`.snap.new`).
pub(super) fn find_stray_snapshots(snapshots: &[SourceFile], rust_files: &[SourceFile]) -> Vec<Finding> {
    snapshots
        .iter()
        .filter(|snapshot| !has_test(snapshot, rust_files))
        .map(|snapshot| Finding::new(Rule::StraySnapshot, snapshot, 1, "no test writes this file"))
        .collect()
}

fn has_test(snapshot: &SourceFile, rust_files: &[SourceFile]) -> bool {
    let Some((_, name)) = snapshot.path.strip_suffix(".snap").and_then(|stem| stem.rsplit_once("__")) else {
        return false;
    };
    let name = name.trim_end_matches(|ch: char| ch.is_ascii_digit()).trim_end_matches('-');
    let source_path = snapshot.text.lines().find_map(|line| line.strip_prefix("source: "));
    // A name with dots is built at run time from the cases that its test iterates over.
    let expected_text = if name.contains('.') { "assert_snapshot!" } else { name };
    rust_files.iter().any(|file| source_path == Some(file.path.as_str()) && file.text.contains(expected_text))
}

#[test]
fn finds_files_that_no_module_declares() {
    let files = [
        ("crates/a/src/lib.rs", "pub mod b;"),
        ("crates/a/src/b.rs", "mod c;"),
        ("crates/a/src/b/c/mod.rs", ""),
        ("crates/a/src/c.rs", "mod d;"),
        ("crates/a/src/c/d.rs", ""),
        ("tests/compat/main.rs", "mod e;"),
        ("tests/compat/e.rs", ""),
    ];
    let findings = find_orphan_files(&files.map(|(path, text)| SourceFile::new(path, text)));
    let mut paths: Vec<&str> = findings.iter().map(|finding| finding.path.as_str()).collect();
    paths.sort_unstable();
    assert_eq!(paths, ["crates/a/src/c.rs", "crates/a/src/c/d.rs"]);
}

#[test]
fn finds_snapshots_without_a_test() {
    let rust_files = [SourceFile::new("tests/a.rs", "fn renders() {}")];
    for (path, source, expected_count) in [
        ("a__renders-2.snap", "tests/a.rs", 0),
        ("a__removed.snap", "tests/a.rs", 1),
        ("a__renders.snap", "tests/moved.rs", 1),
        ("a__renders.snap.new", "tests/a.rs", 1),
    ] {
        let snapshot = SourceFile::new(path, &format!("---\nsource: {source}\n"));
        assert_eq!(find_stray_snapshots(&[snapshot], &rust_files).len(), expected_count, "{path} from {source}");
    }
}
