//! Every log event name, metric name and label name, found as string literals in the sources. `public-names.txt` lists
//! them, so that a removal is deliberate: it belongs in the changelog.

use std::fs;

use crate::fixture::Names;
use crate::program::{env_var, files_below, repository_root};

/// The text of each Rust file of the product, without tests and comments.
fn read_product_sources() -> Vec<String> {
    let files = ["src", "crates"].into_iter().flat_map(|directory| files_below(&repository_root().join(directory)));
    let product_files = files.filter(|file| {
        let path = file.strip_prefix(repository_root()).unwrap().to_string_lossy();
        path.ends_with(".rs") && !path.ends_with("tests.rs") && !path.contains("/tests/")
    });
    product_files.map(|file| strip_tests_and_comments(&fs::read_to_string(file).unwrap())).collect()
}

fn strip_tests_and_comments(text: &str) -> String {
    let lines = text.lines().take_while(|line| *line != "mod tests {");
    lines.filter(|line| !line.trim().starts_with("//")).collect()
}

/// The first string literal after each occurrence of `marker`, if it is an identifier.
fn literals_after(source: &str, marker: &str) -> Vec<String> {
    let literals = source.match_indices(marker).filter_map(|(offset, _)| source[offset..].split('"').nth(1));
    let is_name = |text: &&str| text.len() > 1 && text.chars().all(|ch| ch.is_ascii_lowercase() || ch == '_');
    literals.filter(is_name).map(str::to_owned).collect()
}

/// The literals after `markers` in the files that contain `file_marker`.
fn find_literals(file_marker: &str, markers: &[&str]) -> Names {
    let sources = read_product_sources();
    let matching_sources = sources.iter().filter(|source| source.contains(file_marker));
    matching_sources.flat_map(|source| markers.iter().flat_map(|marker| literals_after(source, marker))).collect()
}

#[test]
fn the_list_of_public_names_is_current() {
    let kinds = [
        ("label", find_literals("get_or_create(", &["[(\"", ", (\"", "= (\"", "((\""])),
        ("log event", find_literals("fact = ", &["fact = \"", "step_line!("])),
        ("metric", find_literals("prometheus_client", &["registry.register", "  plain ", "  timed "])),
    ];
    let names: Names =
        kinds.iter().flat_map(|(kind, names)| names.iter().map(move |name| format!("{kind} {name}"))).collect();
    let file = repository_root().join("tests/compat/public-names.txt");
    if env_var("INSTA_UPDATE").is_some_and(|mode| mode == "always") {
        fs::write(&file, names.iter().map(|name| format!("{name}\n")).collect::<String>()).unwrap();
    }
    let listed: Names = fs::read_to_string(file).unwrap().lines().map(str::to_owned).collect();
    let (removed, added) = (&listed - &names, &names - &listed);
    assert!(
        removed.is_empty() && added.is_empty(),
        "removed: {removed:?}, added: {added:?}; run with INSTA_UPDATE=always"
    );
}
