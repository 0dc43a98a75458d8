//! The exports of the Rust and TypeScript SDKs and the React package. `clients/python/released.txt` has Python's.

mod rust;

use std::process::Command;

use belfry_test_support::programs::stdout_of;

use crate::fixture::{Names, assert_none_removed};
use crate::program::{env_var, repository_root, source_root};
pub use rust::rust_names;

pub const RUST: &str = "rust-exports.txt";
pub const TYPESCRIPT: &str = "typescript-exports.txt";

pub fn typescript_names() -> Names {
    let mut node = Command::new("node");
    node.env("NODE_PATH", env_var("BELFRY_TEST_NODE_MODULES").expect("BELFRY_TEST_NODE_MODULES is set"));
    node.arg(repository_root().join("tests/compat/exports/typescript.mjs")).current_dir(source_root());
    stdout_of(&mut node).lines().map(str::to_owned).collect()
}

#[test]
fn rust_exports_remain() {
    assert_none_removed(RUST, &rust_names());
}

#[test]
fn typescript_and_react_exports_remain() {
    assert_none_removed(TYPESCRIPT, &typescript_names());
}
