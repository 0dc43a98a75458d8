//! Unit tests that would never run, because their crate's library has `test = false`.

use toml::{Table, Value};

use super::source::{SourceFile, Token};
use super::{Finding, Rule};

/// Returns the package's `src` folder if its manifest turns off the library's unit tests.
pub(super) fn folder_without_unit_tests(manifest: &SourceFile) -> Option<String> {
    let table: Table = manifest.text.parse().unwrap();
    (table.get("lib")?.get("test")? == &Value::Boolean(false)).then(|| manifest.path.replace("Cargo.toml", "src"))
}

/// Finds `#[test]`, `#[tokio::test]`, and `cfg` conditions that mention `test`.
pub(super) fn find_unit_tests(file: &SourceFile) -> Vec<Finding> {
    let is_test_condition = |index: usize| {
        let is_on_same_line = |token: &&Token| token.line == file.tokens[index].line;
        file.matches_at(index, &["cfg", "("])
            && file.tokens[index..].iter().take_while(is_on_same_line).any(|token| token.text == "test")
    };
    let is_test_attribute = |index: usize| {
        file.matches_at(index, &["#", "[", "test"]) || file.matches_at(index, &["#", "[", "tokio", ":", ":", "test"])
    };
    let detail = "never runs, because the crate has `test = false`; move it to the crate's tests/it";
    (0..file.tokens.len())
        .filter(|index| is_test_attribute(*index) || is_test_condition(*index))
        .map(|index| Finding::new(Rule::UnitTestNeverRuns, file, file.tokens[index].line, detail))
        .collect()
}

#[test]
fn finds_unit_tests_in_libraries_that_turn_them_off() {
    for (text, expected) in [
        ("[lib]\ntest = false", Some("crates/a/src")),
        ("[lib]\ndoctest = false", None),
        ("[[bin]]\ntest = false", None),
    ] {
        let manifest = SourceFile::new("crates/a/Cargo.toml", text);
        assert_eq!(folder_without_unit_tests(&manifest).as_deref(), expected, "{text}");
    }
    for (text, expected_count) in [
        ("#[test] fn f() {}", 1),
        ("#[tokio::test(start_paused = true)] async fn f() {}", 1),
        ("#[cfg(test)] mod tests;", 1),
        ("#[cfg(all(unix, test))] mod tests;", 1),
        ("#[cfg(feature = \"test\")]\nfn test() {}", 0),
    ] {
        assert_eq!(find_unit_tests(&SourceFile::new("crates/a/src/b.rs", text)).len(), expected_count, "{text}");
    }
}
