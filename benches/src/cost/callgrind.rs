//! Runs a program and its child processes under Valgrind's callgrind.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use super::profile::{Counts, Profile};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(crate) struct Callgrind {
    /// Holds the profiles, and the pipes through which each process takes commands.
    folder: PathBuf,
}

impl Callgrind {
    /// Replaces `folder` with an empty one.
    pub(super) fn new(folder: PathBuf) -> Result<Self> {
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        Ok(Self { folder })
    }

    /// Returns a command that runs `program`. Nothing is counted until `instrumentation on` is sent.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = self.tool("valgrind");
        command.args(["--tool=callgrind", "--quiet", "--trace-children=yes", "--instr-atstart=no"]);
        command.args(["--collect-systime=yes", "--separate-recs=1", "--compress-strings=no", "--compress-pos=no"]);
        command.arg(format!("--callgrind-out-file={}/dump.%p", self.folder.display())).arg(program);
        // Valgrind runs one thread at a time, so more workers would only make the order of tasks random.
        command.env("TOKIO_WORKER_THREADS", "1");
        command.env("LD_PRELOAD", crate::child::target_dir().join("bench/empty_vdso.so"));
        command
    }

    fn tool(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        // The pipes' names depend on the environment, so both tools need the same.
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.arg(format!("--vgdb-prefix={}/pipe", self.folder.display()));
        command
    }

    /// Lists the files whose names start with `prefix`, without it.
    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.folder)? {
            names.extend(entry?.file_name().to_string_lossy().strip_prefix(prefix).map(str::to_owned));
        }
        Ok(names)
    }

    /// Sends a monitor command to every process.
    pub(super) async fn send(&self, monitor_command: &str) -> Result<()> {
        let pipes = self.list("pipe-from-vgdb-to-")?;
        let pids = pipes.iter().filter_map(|name| name.split('-').next());
        for pid in pids.filter(|pid| Path::new("/proc").join(pid).exists()) {
            let mut vgdb = self.tool("vgdb");
            vgdb.arg(format!("--pid={pid}")).args(monitor_command.split(' ')).kill_on_drop(true);
            let output = tokio::time::timeout(COMMAND_TIMEOUT, vgdb.output()).await.context("vgdb timed out")??;
            ensure!(output.status.success(), "vgdb failed: {}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(())
    }

    /// Sums the profiles that the last `dump` wrote, and keeps them under `name`.
    pub(super) fn collect(&self, name: &str) -> Result<Counts> {
        let mut counts = Counts::default();
        for path in self.rename_dumps(name)? {
            counts.add(&Profile::parse(&fs::read_to_string(path)?)?.counts(), 1.0);
        }
        Ok(counts)
    }

    pub(super) fn rename_dumps(&self, name: &str) -> Result<Vec<PathBuf>> {
        let mut paths = Vec::new();
        let dumps = self.list("dump.")?;
        // A dump is named `<pid>.<number>`. The file without a number stays empty until the process exits.
        for (pid, number) in dumps.iter().filter_map(|dump| dump.split_once('.')) {
            let path = self.folder.join(format!("{name}.{pid}.out"));
            fs::rename(self.folder.join(format!("dump.{pid}.{number}")), &path)?;
            paths.push(path);
        }
        Ok(paths)
    }
}
