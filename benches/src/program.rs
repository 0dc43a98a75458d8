//! The `belfry` binary under test, and which benchmarks it can run.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::process::Command;

use crate::child::target_dir;
use crate::email_api_sink::{EmailApiSink, RESEND};
use crate::installation::Installation;
use crate::stores::StoreKind;

const RUN_VALGRIND: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/support/run-valgrind");

#[derive(Clone)]
pub(crate) struct Program {
    pub path: PathBuf,
    /// Whether the binary was named with `--program`, and may therefore be an older version.
    is_explicit: bool,
    /// If set, the program runs under Valgrind, which writes its instruction counts to this file.
    pub cachegrind_output: Option<PathBuf>,
}

impl Program {
    /// Finds the binary at `explicit_path` or, by default, the release build of this checkout.
    pub(crate) fn locate(explicit_path: Option<String>) -> Result<Self> {
        let is_explicit = explicit_path.is_some();
        let path = explicit_path.map_or_else(|| target_dir().join("release/belfry"), PathBuf::from);
        let path = path.canonicalize().with_context(|| format!("cannot find the program {}", path.display()))?;
        Ok(Self { path, is_explicit, cachegrind_output: None })
    }

    /// Returns a command without the caller's environment, whose variables could override a setting.
    pub(crate) fn command(&self) -> Command {
        let mut command = match &self.cachegrind_output {
            None => Command::new(&self.path),
            Some(output) => {
                let mut valgrind = Command::new(RUN_VALGRIND);
                valgrind.args(["--tool=cachegrind", "--cache-sim=no", "--fair-sched=yes"]);
                valgrind.arg(format!("--cachegrind-out-file={}", output.display())).arg(&self.path);
                valgrind
            }
        };
        command.env_clear();
        command
    }

    /// Whether the program has the feature that a benchmark needs. An older version refuses to start with the feature's
    /// configuration keys.
    pub(crate) async fn can_run(&self, benchmark: &str) -> Result<bool> {
        if !self.is_explicit {
            return Ok(true);
        }
        match benchmark {
            "growth" | "memory" | "history-memory" => {
                self.accepts_config("[store.redis]\nallow_snapshots = true\n").await
            }
            "search" => self.accepts_config("[history]\nmove_after = \"1m\"\n").await,
            "templates" | "campaign" => self.accepts_config("[templates]\nstored = []\n").await,
            "workflows" | "trigger" | "fan-out" | "fan-out-regression" => self.accepts_config("[workflows]\n").await,
            "history" | "trigger-postgres" | "records-growth" | "records-memory" | "streams" | "fairness"
            | "everyday" => self.accepts_config("[history]\nrecords = false\n").await,
            "restore" => self.accepts_config("[archive]\nabandoned = false\n").await,
            "device-import" | "selection" | "push" => self.accepts_config("[settings]\n").await,
            "email-api" => {
                let sink = EmailApiSink::start(RESEND, Duration::ZERO).await?;
                self.accepts_config(&sink.config()).await
            }
            _ => Ok(true),
        }
    }

    pub(crate) async fn accepts_config(&self, config: &str) -> Result<bool> {
        if let Ok(installation) = Installation::start(self, StoreKind::Sqlite, config, &[]).await {
            return installation.stop().await.map(|()| true);
        }
        // Retry without `config`: if the program still does not start, that is an error, not a missing feature.
        Installation::start(self, StoreKind::Sqlite, "", &[]).await?.stop().await.map(|()| false)
    }
}
