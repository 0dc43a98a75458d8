//! A dedicated Postgres server on a free loopback port, queried through `psql`. Its files are in the system's temporary
//! folder, which the unprivileged user that runs it can reach.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::process::Command;

use crate::child::{ChildServer, free_port};

/// Postgres refuses to run as root, so root runs it as this user and group.
const NOBODY_ID: u32 = 65_534;
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// Sizes for a small production server. Everything else, including `fsync`, has its default.
const SETTINGS: [&str; 3] = ["shared_buffers=1GB", "max_wal_size=4GB", "dynamic_shared_memory_type=mmap"];
/// Belfry's database.
const DATABASE: &str = "postgres";
/// Statistics are read through this database, so that those queries are not counted.
const STATISTICS_DATABASE: &str = "statistics";

/// What a server has done since it started.
#[derive(Clone, Copy, Default)]
pub(crate) struct PostgresCounts {
    /// Top-level statements in Belfry's database, including `BEGIN` and `COMMIT`.
    pub statements: f64,
    pub wal_bytes: f64,
}

pub(crate) struct PostgresServer {
    server: ChildServer,
    _folder: TempDir,
}

impl PostgresServer {
    pub(crate) async fn start() -> Result<Self> {
        Self::start_with(&[]).await
    }

    /// Starts a server that supports [`Self::counts`].
    pub(crate) async fn start_counting() -> Result<Self> {
        let postgres = Self::start_with(&["shared_preload_libraries=pg_stat_statements"]).await?;
        postgres.query(&format!("CREATE DATABASE {STATISTICS_DATABASE}")).await?;
        postgres.query_in(STATISTICS_DATABASE, "CREATE EXTENSION pg_stat_statements").await?;
        Ok(postgres)
    }

    async fn start_with(extra_settings: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        if rustix::process::geteuid().is_root() {
            std::os::unix::fs::chown(folder.path(), Some(NOBODY_ID), Some(NOBODY_ID))?;
        }
        let mut initdb = server_command("initdb", folder.path());
        run_command(initdb.args(["-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale", "C", "--no-sync"])).await?;
        let port = free_port()?.to_string();
        let mut command = server_command("postgres", folder.path());
        command.args(["-h", "127.0.0.1", "-p", &port, "-k", ""]);
        command.args(SETTINGS.into_iter().chain(extra_settings.iter().copied()).flat_map(|setting| ["-c", setting]));
        let server = ChildServer::start_at("postgres", &mut command, format!("127.0.0.1:{port}")).await?;
        let (postgres, started) = (Self { server, _folder: folder }, Instant::now());
        while let Err(error) = postgres.query("SELECT 1").await {
            ensure!(started.elapsed() < READY_TIMEOUT, "Postgres is not ready after {READY_TIMEOUT:?}: {error:#}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(postgres)
    }

    pub(crate) fn url(&self) -> String {
        self.url_of(DATABASE)
    }

    fn url_of(&self, database: &str) -> String {
        format!("postgres://postgres@{}/{database}", self.server.address)
    }

    /// Returns the configuration that moves finished records to this server. They move after a second instead of a
    /// minute, so that a run spends its time working rather than waiting.
    pub(crate) fn history_config(&self) -> String {
        format!("[history]\nurl = \"{}\"\nmove_after = \"1s\"\n", self.url())
    }

    /// Like [`Self::history_config`], and also keeps triggers, runs and inboxes on this server.
    pub(crate) fn records_config(&self) -> String {
        self.history_config() + "records = true\n"
    }

    /// Runs SQL statements in one transaction, and returns their rows as lines.
    pub(crate) async fn query(&self, sql: &str) -> Result<String> {
        self.query_in(DATABASE, sql).await
    }

    async fn query_in(&self, database: &str, sql: &str) -> Result<String> {
        let url = self.url_of(database);
        run_command(Command::new(find_program("psql")).args(["-qAtX", "-v", "ON_ERROR_STOP=1", "-c", sql, &url])).await
    }

    pub(crate) async fn counts(&self) -> Result<PostgresCounts> {
        let sql = format!(
            "SELECT coalesce(sum(calls), 0), pg_current_wal_lsn() - '0/0' FROM pg_stat_statements(false) \
             WHERE dbid = (SELECT oid FROM pg_database WHERE datname = '{DATABASE}')"
        );
        let row = self.query_in(STATISTICS_DATABASE, &sql).await?;
        let (statements, wal_bytes) = row.split_once('|').context("the statistics have one column")?;
        Ok(PostgresCounts { statements: statements.parse()?, wal_bytes: wal_bytes.parse()? })
    }

    /// Returns the size of all tables with their indexes.
    pub(crate) async fn table_bytes(&self) -> Result<f64> {
        Ok(self.query("SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables").await?.parse()?)
    }

    /// CPU time used so far by all of the server's processes.
    pub(crate) fn cpu_time(&self) -> Result<Duration> {
        self.server.cpu_time()
    }

    pub(crate) async fn stop(mut self) -> Result<()> {
        // An immediate shutdown: it writes no checkpoint but, unlike a kill, releases the shared memory.
        self.server.stop_with(Signal::QUIT).await
    }
}

/// Finds a program in Debian's folder for the newest installed version, or else falls back to `PATH`.
fn find_program(name: &str) -> PathBuf {
    let entries = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let newest_version = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok()).max();
    newest_version.map_or_else(|| name.into(), |version| format!("/usr/lib/postgresql/{version}/bin/{name}").into())
}

fn server_command(name: &str, folder: &Path) -> Command {
    let mut command = Command::new(find_program(name));
    command.current_dir(folder).args(["-D", "data"]);
    if rustix::process::geteuid().is_root() {
        command.uid(NOBODY_ID).gid(NOBODY_ID);
    }
    command
}

/// Runs a command and returns its trimmed output.
pub(crate) async fn run_command(command: &mut Command) -> Result<String> {
    let program = command.as_std().get_program().display().to_string();
    let output = command.kill_on_drop(true).output().await.with_context(|| format!("cannot run {program}"))?;
    ensure!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
