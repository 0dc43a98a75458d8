//! Reads the repository's files as text and as Rust tokens.

use std::fs;
use std::path::Path;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Build output and installed packages. Hidden folders are skipped too.
const SKIPPED_FOLDERS: &[&str] = &["target", "node_modules", "dist"];

pub(super) struct SourceFile {
    /// Relative to the repository root.
    pub path: String,
    pub text: String,
    /// Empty unless this is a Rust file.
    pub tokens: Vec<Token>,
}

/// An identifier, a literal with its quotes, a punctuation character or an opening bracket.
pub(super) struct Token {
    pub text: String,
    pub line: usize,
}

impl SourceFile {
    pub(super) fn new(path: &str, text: &str) -> Self {
        let mut tokens = Vec::new();
        if path.ends_with(".rs") {
            flatten_tokens(text.parse().unwrap_or_else(|error| panic!("{path}: {error}")), &mut tokens);
        }
        Self { path: path.to_owned(), text: text.to_owned(), tokens }
    }

    /// Whether the whole file is test code.
    pub(super) fn is_test(&self) -> bool {
        ["tests/", "crates/test-support/", "crates/store-contract/"].iter().any(|folder| self.path.starts_with(folder))
            || self.path.contains("/tests/")
            || self.path.ends_with("tests.rs")
    }

    /// Whether the tokens from `index` on begin with `pattern`.
    pub(super) fn matches_at(&self, index: usize, pattern: &[&str]) -> bool {
        let tokens = self.tokens.get(index..index + pattern.len());
        tokens.is_some_and(|tokens| tokens.iter().zip(pattern).all(|(token, expected)| token.text == *expected))
    }
}

/// Reads every file whose name ends with `suffix`.
pub(super) fn files(suffix: &str) -> Vec<SourceFile> {
    files_in("", suffix)
}

/// Reads the matching files below `folder`, and fails if there are none: a rule would then check nothing.
pub(super) fn files_in(folder: &str, suffix: &str) -> Vec<SourceFile> {
    let files = optional_files_in(folder, suffix);
    assert!(!files.is_empty(), "no file below {ROOT}/{folder} ends with {suffix}");
    files
}

pub(super) fn optional_files_in(folder: &str, suffix: &str) -> Vec<SourceFile> {
    let mut files = Vec::new();
    collect_files(&Path::new(ROOT).join(folder), suffix, &mut files);
    files.sort_by(|left, right| left.path.cmp(&right.path));
    files
}

fn collect_files(folder: &Path, suffix: &str, files: &mut Vec<SourceFile>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy();
        if name.starts_with('.') || SKIPPED_FOLDERS.contains(&&*name) {
            continue;
        }
        if path.is_dir() {
            collect_files(&path, suffix, files);
        } else if name.ends_with(suffix) {
            let relative_path = path.strip_prefix(ROOT).unwrap().to_string_lossy();
            files.push(SourceFile::new(&relative_path, &fs::read_to_string(&path).unwrap()));
        }
    }
}

fn flatten_tokens(stream: TokenStream, tokens: &mut Vec<Token>) {
    for tree in stream {
        let line = tree.span().start().line;
        let TokenTree::Group(group) = &tree else {
            tokens.push(Token { text: tree.to_string(), line });
            continue;
        };
        let bracket = match group.delimiter() {
            Delimiter::Parenthesis => "(",
            Delimiter::Brace => "{",
            Delimiter::Bracket => "[",
            Delimiter::None => "",
        };
        tokens.push(Token { text: bracket.to_owned(), line });
        flatten_tokens(group.stream(), tokens);
    }
}
