//! A server and its store in a temporary directory, running at a chosen date.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use belfry_core::migrations::Migration;
use belfry_core::ports::markers::Marker;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::wait::wait_elapsed;
use jiff::Timestamp;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::api::{Api, BOOTSTRAP_KEY};
use crate::mock_provider::MockProvider;
use crate::program::{belfry_command, copy_directory};
use crate::wait::wait_for;

const REDIS_MARKERS: &str = "belfry:{i}:markers";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Store {
    Sqlite,
    Redis,
    /// Redis, with finished records in Postgres.
    History,
}

impl Store {
    pub const ALL: [Self; 3] = [Self::Sqlite, Self::Redis, Self::History];

    pub fn name(self) -> &'static str {
        match self {
            Self::Sqlite => "sqlite",
            Self::Redis => "redis",
            Self::History => "history",
        }
    }
}

pub struct Installation {
    // Declared first, so that the processes end before their directory is removed.
    server: Option<ChildGuard>,
    redis: Option<ChildGuard>,
    pub store: Store,
    directory: tempfile::TempDir,
    pub provider: MockProvider,
    pub postgres: Option<PostgresServer>,
    /// Whether webhooks may go to loopback. False for recorded stores: their endpoints name a port that may now belong
    /// to something else.
    pub allow_loopback_receivers: bool,
    pub kills_first_start: bool,
    pub has_records_in_postgres: bool,
    /// Selects a second installation on the same Redis.
    pub other_shard_count: Option<u16>,
    redis_port: u16,
    clock_offset_secs: i64,
}

/// The scenarios send to the outbox on the channels that have no provider.
const OUTBOX_FALLBACK: &str = "\n[outbox]\nfallback = true\n";

/// A child that is killed when dropped.
struct ChildGuard(Child);

impl ChildGuard {
    fn terminate(mut self) {
        kill_process(Pid::from_child(&self.0), Signal::TERM).unwrap();
        let status = wait_for("a clean shutdown", || self.0.try_wait().unwrap().ok_or_else(String::new));
        assert!(status.success(), "shutdown ended with {status}");
    }

    fn has_exited(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }
}

impl Drop for ChildGuard {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

impl Installation {
    pub fn new(store: Store, inputs: &Path) -> Self {
        let directory = tempfile::tempdir().unwrap();
        copy_directory(inputs, directory.path());
        let config_file = directory.path().join("belfry.toml");
        fs::write(&config_file, with_current_keys(fs::read_to_string(&config_file).unwrap()) + OUTBOX_FALLBACK)
            .unwrap();
        fs::create_dir(directory.path().join("store")).unwrap();
        let vapid_output = belfry_command(directory.path()).args(["vapid", "generate"]).output().unwrap();
        assert!(vapid_output.status.success(), "{vapid_output:?}");
        let provider = MockProvider::start();
        fs::write(directory.path().join("mock-ca.pem"), &provider.certificate_pem).unwrap();
        let postgres = (store == Store::History).then(PostgresServer::start);
        Self {
            server: None,
            redis: None,
            store,
            postgres,
            directory,
            provider,
            allow_loopback_receivers: false,
            kills_first_start: false,
            has_records_in_postgres: false,
            other_shard_count: None,
            redis_port: 0,
            clock_offset_secs: 0,
        }
    }

    pub fn store_file(&self) -> PathBuf {
        self.path(if self.store == Store::Sqlite { "store/belfry.db" } else { "store/dump.rdb" })
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    pub fn redis_url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.redis_port)
    }

    fn store_settings(&self) -> Vec<(&str, Value)> {
        let mut settings = vec![("store.kind", if self.store == Store::Sqlite { "sqlite" } else { "redis" }.into())];
        if self.store != Store::Sqlite {
            settings
                .extend([("store.redis.url", self.redis_url().into()), ("store.redis.allow_snapshots", true.into())]);
        }
        if let Some(count) = self.other_shard_count {
            settings.extend([("store.redis.prefix", "resharded".into()), ("store.redis.shards", count.into())]);
        }
        if let Some(postgres) = &self.postgres {
            settings.extend([("history.url", postgres.url().into()), ("history.move_after", "0s".into())]);
        }
        if self.has_records_in_postgres {
            settings.push(("history.records", true.into()));
        }
        settings
    }

    /// Removes `outbox.fallback` from the file, which would override the stored setting.
    pub fn leave_fallback_to_the_store(&self) {
        let path = self.path("belfry.toml");
        fs::write(&path, fs::read_to_string(&path).unwrap().replace(OUTBOX_FALLBACK, "\n")).unwrap();
    }

    pub fn append_config(&self, sections: &str) {
        let path = self.path("belfry.toml");
        fs::write(&path, format!("{}\n{sections}", fs::read_to_string(&path).unwrap())).unwrap();
    }

    /// Writes the configuration with the store settings that otherwise come from the environment.
    pub fn save_config(&self, file: &str) {
        let settings: String = self.store_settings().iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        fs::write(self.path(file), settings + &fs::read_to_string(self.path("belfry.toml")).unwrap()).unwrap();
    }

    /// Builds a command with the clock of the last start and, unless it names a file, the current configuration.
    pub fn command(&self, arguments: &str) -> Command {
        let mut command = belfry_command(self.directory.path());
        command.args(arguments.split_whitespace());
        command.env("BELFRY_BOOTSTRAP_KEY", BOOTSTRAP_KEY);
        if !arguments.contains(".toml") {
            command.args(["--config", "belfry.toml"]);
            for (key, value) in self.store_settings() {
                let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                command.env(format!("BELFRY__{}", key.replace('.', "__").to_uppercase()), text);
            }
        }
        command.env("BELFRY__PROVIDERS__GATEWAY__URL", format!("{}/sms", self.provider.url));
        if self.allow_loopback_receivers {
            command.env("BELFRY__PROVIDERS__HOOKS__ALLOW_HTTP", "true");
            command.env("BELFRY__PROVIDERS__BROWSERS__ALLOW_INTERNAL", "true");
            command.env("BELFRY__PROVIDERS__HOOKS__ALLOW_NETWORKS", r#"["127.0.0.1/32"]"#);
        }
        shift_clock(&mut command, self.clock_offset_secs);
        command
    }

    /// Runs a command, checks that it exits with one of `exit_codes`, and returns all that it printed.
    #[track_caller]
    pub fn run(&self, arguments: &str, exit_codes: &[i32]) -> String {
        let output = self.command(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(exit_codes.contains(&output.status.code().unwrap()), "{arguments}: {}\n{text}", output.status);
        text
    }

    /// Starts the store and the server with their clocks set to `time`, and waits until the server is ready.
    pub fn start(&mut self, time: &str) -> Api {
        self.start_with(time, "")
    }

    pub fn start_with(&mut self, time: &str, flags: &str) -> Api {
        self.clock_offset_secs = clock_offset_secs(time);
        if self.store != Store::Sqlite {
            self.redis_port = self.start_redis(self.clock_offset_secs);
        }
        self.start_server(flags)
    }

    /// Raises a recorded store's format, which only a server does.
    pub fn upgrade(&mut self, time: &str) {
        self.start(time);
        self.stop();
    }

    /// Restarts the server, while Redis and the clock keep running.
    pub fn restart(&mut self) -> Api {
        self.server.take().unwrap().terminate();
        self.start_server("")
    }

    /// Starts only Redis, whichever store is configured, and sets the clock for later commands.
    pub fn start_redis_at(&mut self, time: &str) {
        self.clock_offset_secs = clock_offset_secs(time);
        self.redis_port = self.start_redis(self.clock_offset_secs);
    }

    fn spawn_server(&self, flags: &str) -> ChildGuard {
        let mut command = self.command(&format!("serve --port 0 {flags}"));
        command.stdout(Stdio::null()).stderr(File::create(self.path("belfry.log")).unwrap());
        ChildGuard(command.spawn().unwrap())
    }

    /// Kills one start after another, each later than the last, until one has raised the format or had no need to.
    fn kill_starts(&self, flags: &str) {
        let is_past_raise =
            || self.log().iter().any(|line| line["fact"] == "store_format_raised" || line["fact"] == "started");
        let mut lifetime_ms = 10;
        loop {
            let mut server = self.spawn_server(flags);
            (0..lifetime_ms).take_while(|_| !is_past_raise()).for_each(|_| wait_elapsed(Duration::from_millis(1)));
            assert!(!server.has_exited() && lifetime_ms < 60_000, "the server does not start");
            drop(server);
            if is_past_raise() {
                return;
            }
            lifetime_ms += lifetime_ms / 4;
        }
    }

    pub fn start_server(&mut self, flags: &str) -> Api {
        if std::mem::take(&mut self.kills_first_start) {
            self.kill_starts(flags);
        }
        let mut server = self.spawn_server(flags);
        let address = wait_for("the server to start", || {
            assert!(!server.has_exited(), "the server exited");
            let started_event = self.log().into_iter().find(|line| line["fact"] == "started");
            started_event.and_then(|line| line["listen"].as_str().map(str::to_owned)).ok_or_else(String::new)
        });
        self.server = Some(server);
        let api = Api::new(&address);
        api.wait_for_status("/readyz", 200);
        api
    }

    /// Starts Redis and returns its port. Tries again if another process takes the port first.
    pub fn start_redis(&mut self, clock_offset_secs: i64) -> u16 {
        let log_file = self.path("redis.log");
        let read_log = || fs::read_to_string(&log_file).unwrap();
        for _ in 0..5 {
            let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
            let mut command = Command::new("redis-server");
            command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--rdbcompression", "no"]);
            command.current_dir(self.path("store")).stdout(File::create(&log_file).unwrap());
            shift_clock(&mut command, clock_offset_secs);
            let mut redis = ChildGuard(command.spawn().expect("redis-server is installed"));
            let is_ready = || read_log().contains("Ready to accept connections");
            wait_for("Redis to start", || (is_ready() || redis.has_exited()).then_some(()).ok_or_else(read_log));
            if is_ready() {
                self.redis = Some(redis);
                turn_on_append_only_file(port);
                return port;
            }
        }
        panic!("Redis does not start: {}", read_log());
    }

    /// Returns the names of the store's markers.
    pub fn markers(&self) -> Vec<String> {
        if self.store == Store::Sqlite {
            let markers = belfry_store_sqlite::read_markers(&self.store_file()).unwrap();
            return markers.keys().map(|marker| marker.name().to_owned()).collect();
        }
        let mut redis = redis::Client::open(self.redis_url()).unwrap();
        redis::cmd("HKEYS").arg(REDIS_MARKERS).query(&mut redis).unwrap()
    }

    pub fn remove_marker(&self, marker: Marker) {
        let removed_count: usize = if self.store == Store::Sqlite {
            let database = rusqlite::Connection::open(self.store_file()).unwrap();
            database.execute("DELETE FROM meta WHERE key = 'marker:' || ?1", [marker.name()]).unwrap()
        } else {
            let mut redis = redis::Client::open(self.redis_url()).unwrap();
            redis::cmd("HDEL").arg(REDIS_MARKERS).arg(marker.name()).query(&mut redis).unwrap()
        };
        assert_eq!(removed_count, 1, "{marker:?}");
    }

    pub fn wait_for_migrations(&self) {
        wait_for("the migrations", || {
            let markers = self.markers();
            let is_done = Migration::ALL.iter().all(|migration| markers.iter().any(|name| name == migration.name()));
            if is_done { Ok(()) } else { Err(markers.join(" ")) }
        });
    }

    pub fn kill_server(&mut self) {
        self.server = None;
    }

    /// Shuts down cleanly, which leaves the whole store in [`Self::store_file`].
    pub fn stop(&mut self) {
        self.server.take().into_iter().chain(self.redis.take()).for_each(ChildGuard::terminate);
    }

    /// The server's log lines since its last start.
    pub fn log(&self) -> Vec<Value> {
        let text = fs::read_to_string(self.path("belfry.log")).unwrap();
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(self.path("belfry.log")).unwrap_or_default();
            let lines: Vec<&str> = log.lines().filter(|line| !line.contains(r#""DEBUG""#)).collect();
            eprintln!("end of the server's log:\n{}", lines[lines.len().saturating_sub(10)..].join("\n"));
        }
    }
}

/// Renames the keys of an earlier release's configuration, as the upgrade steps say.
fn with_current_keys(config: String) -> String {
    let renames = [
        ("\npoll =", "\npoll_interval ="),
        ("\npurge =", "\npurge_interval ="),
        ("[remember]", "[retention]"),
        ("order = \"send_then_record\"", "guarantee = \"at_least_once\""),
        ("order = \"record_then_send\"", "guarantee = \"at_most_once\""),
        ("\nkeep_content =", "\ncontent_retention ="),
        ("\ngather =", "\ndigest_window ="),
        (", then = \"", ", on_limit = \""),
    ];
    renames.iter().fold(config, |config, (old, new)| config.replace(old, new))
}

#[expect(clippy::disallowed_methods, reason = "libfaketime takes an offset from the real time")]
pub fn clock_offset_secs(time: &str) -> i64 {
    time.parse::<Timestamp>().unwrap().as_second() - Timestamp::now().as_second()
}

fn shift_clock(command: &mut Command, offset_seconds: i64) {
    let library_dirs = fs::read_dir("/usr/lib").unwrap().map(|entry| entry.unwrap().path());
    let library = library_dirs
        .chain(["/usr/lib", "/usr/lib64"].map(PathBuf::from))
        .map(|directory| directory.join("faketime/libfaketime.so.1"))
        .find(|library| library.exists())
        .expect("libfaketime is installed (Debian: faketime)");
    // Preloading libc makes its allocator replace the jemalloc of Debian's Redis, which hangs under libfaketime.
    command.env("LD_PRELOAD", format!("{} libc.so.6", library.display()));
    command.env("FAKETIME", format!("{offset_seconds:+}")).env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
}

/// A server that has the file from its start ignores the recorded snapshot. Without the file, a node would report the
/// restart as a loss.
fn turn_on_append_only_file(port: u16) {
    let mut redis = redis::Client::open(format!("redis://127.0.0.1:{port}")).unwrap();
    redis::cmd("CONFIG").arg(&["SET", "appendfsync", "no", "appendonly", "yes"]).exec(&mut redis).unwrap();
    wait_for("the append-only file", || {
        let info: String = redis::cmd("INFO").arg("persistence").query(&mut redis).unwrap();
        info.contains("aof_rewrite_in_progress:0").then_some(()).ok_or(info)
    });
}
