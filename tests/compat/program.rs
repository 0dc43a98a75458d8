//! Running the program under test.

use std::path::{Path, PathBuf};
use std::process::Command;

#[expect(clippy::disallowed_methods, reason = "the tests are configured by the environment")]
pub fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Builds a command that runs the `belfry` binary in `directory`, without inheriting any environment variables.
pub fn belfry_command(directory: &Path) -> Command {
    let program = env_var("BELFRY_TEST_PROGRAM").unwrap_or_else(|| env!("CARGO_BIN_EXE_belfry").to_owned());
    let mut command = Command::new(std::path::absolute(program).unwrap());
    command.env_clear().env("AWS_EC2_METADATA_DISABLED", "true").current_dir(directory);
    command
}

pub fn repository_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// All files below `directory`, recursively.
pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

pub fn copy_directory(from: &Path, to: &Path) {
    for file in files_below(from) {
        let target = to.join(file.strip_prefix(from).unwrap());
        std::fs::create_dir_all(target.parent().unwrap()).unwrap();
        std::fs::copy(file, target).unwrap();
    }
}
