//! A dedicated Redis server on a free loopback port, with its own folder.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use redis::aio::MultiplexedConnection;
use tempfile::TempDir;
use tokio::process::Command;

use crate::child::{ChildServer, free_port};

/// The server's persistence mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Persistence {
    /// Nothing is written to disk.
    Disabled,
    /// Every write is logged and synced each second: the usual setting for a queue.
    EverySecond,
}

pub(crate) struct RedisServer {
    server: ChildServer,
    _folder: TempDir,
    port: u16,
}

impl RedisServer {
    pub(crate) async fn start(persistence: Persistence) -> Result<Self> {
        Self::start_with(Command::new("redis-server"), persistence).await
    }

    /// Like [`Self::start`], with a command that runs `redis-server`.
    pub(crate) async fn start_with(command: Command, persistence: Persistence) -> Result<Self> {
        let folder = tempfile::tempdir_in(crate::child::target_dir())?;
        let port = free_port()?;
        let server = Self::spawn(command, &folder, persistence, port).await?;
        let instance = Self { server, _folder: folder, port };
        instance.wait_until_ready(Duration::from_secs(10)).await?;
        Ok(instance)
    }

    async fn spawn(mut command: Command, folder: &TempDir, persistence: Persistence, port: u16) -> Result<ChildServer> {
        let append_only = if persistence == Persistence::EverySecond { "yes" } else { "no" };
        let port_text = port.to_string();
        command.current_dir(folder.path()).args(["--bind", "127.0.0.1", "--port", &port_text]);
        command.args(["--save", "", "--appendonly", append_only, "--appendfsync", "everysec"]);
        command.args(["--maxmemory-policy", "noeviction", "--logfile", "redis.log"]);
        // Disable AOF rewrites: a rewrite would slow down whichever round is running when the log has grown.
        command.args(["--auto-aof-rewrite-percentage", "0"]);
        ChildServer::start_at("redis", &mut command, format!("127.0.0.1:{port}")).await
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    pub(crate) const fn port(&self) -> u16 {
        self.port
    }

    /// CPU time used so far by all of the server's threads and child processes.
    pub(crate) fn cpu_time(&self) -> Result<Duration> {
        self.server.cpu_time()
    }

    pub(crate) async fn connect(&self) -> Result<MultiplexedConnection> {
        let client = redis::Client::open(self.url())?;
        // Raise the response timeout, because a long pipeline exceeds the default.
        let config = redis::AsyncConnectionConfig::new().set_response_timeout(Some(Duration::from_secs(60)));
        Ok(client.get_multiplexed_async_connection_with_config(&config).await?)
    }

    async fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        let deadline = Instant::now() + timeout;
        while Instant::now() < deadline {
            if let Ok(mut connection) = self.connect().await
                && redis::cmd("PING").query_async::<String>(&mut connection).await.is_ok()
            {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        bail!("redis-server did not respond within {timeout:?}")
    }

    /// Returns the bytes used by keys, values and their tables, excluding clients, buffers and scripts.
    pub(crate) async fn data_bytes(&self) -> Result<f64> {
        let mut connection = self.connect().await?;
        let info: String = redis::cmd("INFO").arg("all").query_async(&mut connection).await?;
        let read_field = |name: &str| -> Result<f64> {
            let line = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
            line.with_context(|| format!("INFO has no field {name}"))?.trim().parse().with_context(|| name.to_owned())
        };
        let mut data_bytes = read_field("used_memory")?;
        for overhead_field in [
            "used_memory_startup",
            "mem_clients_normal",
            "mem_clients_slaves",
            "mem_aof_buffer",
            "mem_replication_backlog",
            "used_memory_scripts",
        ] {
            data_bytes -= read_field(overhead_field)?;
        }
        Ok(data_bytes)
    }

    /// Returns how many scripts the server has run.
    pub(crate) async fn script_calls(&self) -> Result<f64> {
        let stats: String = redis::cmd("INFO").arg("commandstats").query_async(&mut self.connect().await?).await?;
        let lines = stats.lines().filter(|line| line.starts_with("cmdstat_eval"));
        Ok(lines.filter_map(|line| line.split(['=', ',']).nth(1)?.parse::<f64>().ok()).sum())
    }

    pub(crate) async fn stop(self) -> Result<()> {
        self.server.stop().await
    }
}
