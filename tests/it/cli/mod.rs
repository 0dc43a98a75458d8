//! Black-box tests of the `belfry` binary.

mod alerting;
mod audience_files;
mod body_memory;
mod broadcast;
mod cancel;
mod check_config;
mod contact_lists;
mod doctor;
mod encodings;
mod first_run;
mod imports;
mod keys;
mod pauses;
mod preferences;
mod recipient_exports;
mod redis_resharding;
mod redis_start;
mod reload;
mod restored;
mod roles;
mod schedules;
mod serve;
pub mod server_process;
mod sqlite_backup;
pub mod startup;
mod store_warnings;
mod stored_templates;
mod support_commands;
mod suppressions;
mod systemd;
mod terminal;
mod topics;
mod transport;
mod unit;
mod usage;
mod vapid;
mod without_effect;
mod workflows;

use std::path::Path;
use std::process::{Command, Output};

/// Exit code, stdout and stderr of a finished command.
#[derive(Debug)]
struct CommandOutput {
    code: i32,
    stdout: String,
    stderr: String,
}

impl From<Output> for CommandOutput {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

/// Builds a `belfry` command that runs in `dir` and inherits no environment variables.
pub fn belfry_command(dir: &Path, args: &[&str], env: &[(&str, &str)]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
    command.current_dir(dir).env_clear().env("AWS_EC2_METADATA_DISABLED", "true").args(args).envs(env.iter().copied());
    command
}

fn run(dir: &Path, args: &[&str], env: &[(&str, &str)]) -> CommandOutput {
    belfry_command(dir, args, env).output().unwrap().into()
}
