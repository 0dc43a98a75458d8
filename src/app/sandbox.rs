//! Connects the sandbox to this binary: how a child is started, and which jobs it runs.

use std::io;
use std::path::{Path, PathBuf};

use belfry_imports::sandboxed::ReadProfiles;
use belfry_sandbox::Settings;
use belfry_sandbox::child::{self, Handler};
use belfry_service::broadcasts::ReadWorkbook;

use crate::config::Config;

/// Refers to the running binary even after an upgrade has replaced its file.
const RUNNING_BINARY: &str = "/proc/self/exe";

/// Returns the settings for children that run `program`, or else this process's own binary.
#[must_use]
pub fn settings(config: &Config, program: Option<&str>) -> Settings {
    let program = program.or_else(|| Path::new(RUNNING_BINARY).exists().then_some(RUNNING_BINARY));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Settings {
        program: program.map_or_else(|| std::env::current_exe().unwrap_or_default(), PathBuf::from),
        processes: config.sandbox.processes.unwrap_or(cores.clamp(2, 8)),
        cpu_limit: config.sandbox.cpu_limit.0,
        memory_mib: config.sandbox.memory_mib,
    }
}

/// Runs this process as a child.
///
/// # Errors
/// As [`child::run`].
pub fn run_child(memory_mib: u32) -> io::Result<()> {
    let mut handlers = belfry_templates::SANDBOX_JOBS.to_vec();
    handlers.extend([Handler::of::<ReadWorkbook>(), Handler::of::<ReadProfiles>()]);
    child::run(handlers, memory_mib)
}
