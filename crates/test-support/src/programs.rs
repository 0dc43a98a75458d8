//! Runs Python and Node.js with the packages that `scripts/prepare` installed.

use std::path::PathBuf;
use std::process::Command;

/// Returns the path of a file that all test binaries share. Each binary has a folder of its own below Cargo's `build`.
pub(crate) fn shared_build_file(name: &str) -> PathBuf {
    let test_binary = std::env::current_exe().unwrap();
    let build_folder = test_binary.ancestors().find(|folder| folder.ends_with("build"));
    build_folder.unwrap_or(&test_binary).with_file_name(name)
}

/// Builds a command that runs `code` in Python.
pub fn python(code: &str) -> Command {
    let mut command = Command::new(std::env::var("BELFRY_TEST_PYTHON").unwrap_or_else(|_| "python3".to_owned()));
    command.args(["-c", code]).env("no_proxy", "127.0.0.1");
    command
}

/// Builds a command that runs `code` in Node.js.
pub fn node(code: &str) -> Command {
    let mut command = Command::new("node");
    command.args(["-e", code]).env("NODE_PATH", std::env::var("BELFRY_TEST_NODE_MODULES").unwrap_or_default());
    command
}

/// Runs the command, asserts that it succeeds and returns its trimmed stdout.
pub fn stdout_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "command failed (scripts/test installs its dependencies): {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
