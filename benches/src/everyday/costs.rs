//! Reads what a system has cost so far, without adding to the counts.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use redis::aio::MultiplexedConnection;

use crate::child::ChildServer;
use crate::postgres_server::{PostgresCounts, PostgresServer};
use crate::redis_server::RedisServer;

const SCRIPT_COMMANDS: [&str; 6] = ["eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro"];
/// Lets the Postgres process that read the counts exit, so that its CPU time is not taken for the system's.
const BACKEND_EXIT_DELAY: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cost {
    /// Includes the commands that scripts run.
    RedisCommands,
    ScriptCalls,
    Statements,
    WalBytes,
    ServerCpu,
    RedisCpu,
    PostgresCpu,
    TotalCpu,
}

impl Cost {
    pub(super) const ALL: [Self; 8] = [
        Self::RedisCommands,
        Self::ScriptCalls,
        Self::Statements,
        Self::WalBytes,
        Self::ServerCpu,
        Self::RedisCpu,
        Self::PostgresCpu,
        Self::TotalCpu,
    ];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::RedisCommands => "Redis commands",
            Self::ScriptCalls => "Redis script calls",
            Self::Statements => "Postgres statements",
            Self::WalBytes => "WAL",
            Self::ServerCpu => "the node's CPU time",
            Self::RedisCpu => "Redis's CPU time",
            Self::PostgresCpu => "Postgres's CPU time",
            Self::TotalCpu => "total CPU time",
        }
    }

    pub(super) const fn unit(self) -> &'static str {
        match self {
            Self::RedisCommands | Self::ScriptCalls | Self::Statements => "",
            Self::WalBytes => "bytes",
            Self::ServerCpu | Self::RedisCpu | Self::PostgresCpu | Self::TotalCpu => "ms",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct RedisCounts {
    commands: f64,
    script_calls: f64,
}

impl RedisCounts {
    /// Parses the lines of `INFO commandstats`, such as `cmdstat_get:calls=2,usec=15`.
    fn parse(info: &str) -> Result<Self> {
        let mut counts = Self::default();
        for line in info.lines().filter_map(|line| line.strip_prefix("cmdstat_")) {
            let (command, fields) = line.split_once(":calls=").context("a command has no count")?;
            let calls: f64 = fields.split(',').next().unwrap_or_default().parse()?;
            counts.commands += calls;
            if SCRIPT_COMMANDS.contains(&command) {
                counts.script_calls += calls;
            }
        }
        Ok(counts)
    }

    async fn read(connection: &mut MultiplexedConnection) -> Result<Self> {
        Self::parse(&redis::cmd("INFO").arg("commandstats").query_async::<String>(connection).await?)
    }
}

#[derive(Clone, Copy)]
struct CpuTimes {
    server: Duration,
    redis: Duration,
    postgres: Duration,
}

/// A system's totals at one time.
#[derive(Clone, Copy)]
struct Totals {
    redis: RedisCounts,
    postgres: PostgresCounts,
    cpu: CpuTimes,
}

impl Totals {
    fn get(self, cost: Cost) -> f64 {
        let CpuTimes { server, redis, postgres } = self.cpu;
        let millis = |time: Duration| time.as_secs_f64() * 1e3;
        match cost {
            Cost::RedisCommands => self.redis.commands,
            Cost::ScriptCalls => self.redis.script_calls,
            Cost::Statements => self.postgres.statements,
            Cost::WalBytes => self.postgres.wal_bytes,
            Cost::ServerCpu => millis(server),
            Cost::RedisCpu => millis(redis),
            Cost::PostgresCpu => millis(postgres),
            Cost::TotalCpu => millis(server + redis + postgres),
        }
    }
}

/// What a system has cost during one period.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    before: Totals,
    after: Totals,
    elapsed: Duration,
    /// Postgres's counts cover a slightly longer time.
    postgres_elapsed: Duration,
}

impl Usage {
    pub(super) fn per_second(self, cost: Cost) -> f64 {
        let elapsed =
            if matches!(cost, Cost::Statements | Cost::WalBytes) { self.postgres_elapsed } else { self.elapsed };
        (self.after.get(cost) - self.before.get(cost)) / elapsed.as_secs_f64()
    }
}

/// The processes of a running system.
#[derive(Clone, Copy)]
pub(super) struct Processes<'a> {
    /// The first one takes requests.
    pub servers: &'a [ChildServer],
    pub redis: &'a RedisServer,
    pub postgres: Option<&'a PostgresServer>,
}

impl Processes<'_> {
    /// Measures the next `period`. The counts are read outside the CPU times, which would include reading them.
    pub(super) async fn measure(self, period: Duration) -> Result<Usage> {
        let mut connection = self.redis.connect().await?;
        let postgres = self.postgres_counts().await?;
        let postgres_read_at = Instant::now();
        tokio::time::sleep(BACKEND_EXIT_DELAY).await;
        let mut redis = RedisCounts::read(&mut connection).await?;
        // An `INFO` is counted after its own reply.
        redis.commands += 1.0;
        let before = Totals { redis, postgres, cpu: self.cpu_times()? };
        let started = Instant::now();
        tokio::time::sleep(period).await;
        let cpu = self.cpu_times()?;
        let elapsed = started.elapsed();
        let redis = RedisCounts::read(&mut connection).await?;
        let after = Totals { redis, postgres: self.postgres_counts().await?, cpu };
        Ok(Usage { before, after, elapsed, postgres_elapsed: postgres_read_at.elapsed() })
    }

    async fn postgres_counts(self) -> Result<PostgresCounts> {
        match self.postgres {
            Some(postgres) => postgres.counts().await,
            None => Ok(PostgresCounts::default()),
        }
    }

    fn cpu_times(self) -> Result<CpuTimes> {
        Ok(CpuTimes {
            server: self.servers.iter().map(ChildServer::cpu_time).sum::<Result<_>>()?,
            redis: self.redis.cpu_time()?,
            postgres: self.postgres.map_or(Ok(Duration::ZERO), PostgresServer::cpu_time)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_calls_are_a_part_of_the_commands() {
        let info = "# Commandstats\r\ncmdstat_get:calls=7,usec=15\r\ncmdstat_evalsha:calls=3,usec=9\r\n\
                    cmdstat_script|load:calls=1,usec=2\r\n";
        assert_eq!(RedisCounts::parse(info).ok(), Some(RedisCounts { commands: 11.0, script_calls: 3.0 }));
    }
}
