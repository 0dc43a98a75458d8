//! A real Redis server on a free loopback port, in its own directory. A watchdog shell supervises it: when the test
//! binary exits for any reason, the shell's stdin closes and it kills the server.

use std::fs;
use std::io::{BufRead, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::Duration;

use redis::{Connection, FromRedisValue};
use rustix::process::{Pid, Signal};

use crate::ports::free_ports;
use crate::signal;
use crate::wait::wait_until;

/// Maximum time that a test waits for anything involving a server.
pub const REDIS_TIMEOUT: Duration = Duration::from_secs(20);

/// Several attempts are needed because another process may take the chosen port before the server binds it.
const MAX_START_ATTEMPTS: usize = 5;

/// Starts the server and prints its pid. When stdin yields a line or closes, kills the server and deletes its folder,
/// unless that line is `keep`. With `OWNER_PID`, waits for that process to exit instead of reading stdin.
const WATCHDOG_SCRIPT: &str = "\
folder=$1; shift
\"$@\" >>\"$folder/log\" 2>&1 </dev/null &
echo $!
if [ -n \"$OWNER_PID\" ]; then tail -f -s 0.2 --pid=\"$OWNER_PID\" /dev/null >/dev/null; else read -r word; fi
kill -9 $! 2>/dev/null
wait
[ \"$word\" = keep ] || rm -rf \"$folder\"";

/// Startup options for a test server.
#[derive(Clone, Debug)]
pub struct RedisOptions {
    /// `redis-server`, or another program that accepts the same configuration file.
    pub program: String,
    /// Arguments that follow the program name and the configuration file.
    pub arguments: Vec<String>,
    /// Configuration lines. The defaults disable persistence and protected mode.
    pub config_lines: Vec<String>,
    pub environment: Vec<(String, String)>,
    /// Whether the server's clock can be stepped.
    pub has_fake_clock: bool,
    /// The process with which the server exits, if it outlives its test. Such a server must not be dropped.
    pub owner_pid: Option<u32>,
}

impl Default for RedisOptions {
    fn default() -> Self {
        Self {
            program: "redis-server".into(),
            arguments: Vec::new(),
            config_lines: [
                "bind 127.0.0.1",
                "save \"\"",
                "appendonly no",
                "protected-mode no",
                "repl-diskless-sync-delay 0",
            ]
            .map(str::to_owned)
            .to_vec(),
            environment: Vec::new(),
            has_fake_clock: false,
            owner_pid: None,
        }
    }
}

impl RedisOptions {
    /// Gives the server a fake clock, for [`RedisServer::step_clock`]. Only for [`super::valkey`]: libfaketime and the
    /// jemalloc in Debian's Redis call each other endlessly.
    #[must_use]
    pub fn with_fake_clock(self) -> Self {
        Self { has_fake_clock: true, ..self }
    }

    pub(super) fn with_owner(self, pid: u32) -> Self {
        Self { owner_pid: Some(pid), ..self }
    }

    /// Appends `line` to the configuration, where it overrides earlier lines.
    #[must_use]
    pub fn with_config_line(mut self, line: &str) -> Self {
        self.config_lines.push(line.to_owned());
        self
    }
}

pub struct RedisServer {
    folder: tempfile::TempDir,
    options: RedisOptions,
    port: u16,
    process: Option<RunningProcess>,
}

struct RunningProcess {
    watchdog: Child,
    /// Closing this pipe kills the server.
    watchdog_stdin: Option<ChildStdin>,
    pid: Pid,
}

impl RedisServer {
    /// Starts the server and waits until it responds.
    pub fn start(options: RedisOptions) -> Self {
        for _ in 0..MAX_START_ATTEMPTS {
            let [port] = free_ports();
            let mut server =
                Self { folder: tempfile::tempdir().unwrap(), options: options.clone(), port, process: None };
            if server.try_start() {
                return server;
            }
        }
        panic!("{} failed to start: every chosen port was already in use", options.program);
    }

    /// Starts a server with no persistence and no limits.
    pub fn start_default() -> Self {
        Self::start(RedisOptions::default())
    }

    /// Restarts the server on the same port with the data it had on disk.
    pub fn restart(&mut self) {
        assert!(self.process.is_none(), "the server is already running");
        assert!(self.try_start(), "the server failed to restart; log: {}", self.log());
    }

    fn try_start(&mut self) -> bool {
        let config_path = self.folder.path().join("server.conf");
        if !config_path.exists() {
            let base_config = format!("port {}\ndir {}\n", self.port, self.folder.path().display());
            fs::write(&config_path, base_config + &self.options.config_lines.join("\n") + "\n").unwrap();
        }
        let mut watchdog = Command::new("sh");
        if let Some(pid) = self.options.owner_pid {
            // nextest kills the process group of a test that times out.
            watchdog.env("OWNER_PID", pid.to_string()).process_group(0);
        }
        if self.options.has_fake_clock {
            self.step_clock(0);
            watchdog
                .env("LD_PRELOAD", libfaketime_path())
                .env("FAKETIME_TIMESTAMP_FILE", self.folder.path().join("clock"))
                .envs([("FAKETIME_NO_CACHE", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
        }
        let mut watchdog = watchdog
            .args(["-c", WATCHDOG_SCRIPT, "watchdog"])
            .arg(self.folder.path())
            .arg(&self.options.program)
            .arg(&config_path)
            .args(&self.options.arguments)
            .envs(self.options.environment.clone())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut pid = String::new();
        BufReader::new(watchdog.stdout.take().unwrap()).read_line(&mut pid).unwrap();
        let pid = Pid::from_raw(pid.trim().parse().unwrap()).unwrap();
        let watchdog_stdin = watchdog.stdin.take();
        self.process = Some(RunningProcess { watchdog, watchdog_stdin, pid });
        let is_responding =
            wait_until("the server responds or exits", REDIS_TIMEOUT, || match self.try_query::<String>(&["PING"]) {
                Ok(_) => Some(true),
                Err(error) if error.code() == Some("LOADING") => None,
                // Any other error reply (an unsynchronised replica, a required password) means the server is up.
                Err(error) if error.code().is_some() => Some(true),
                Err(_) => (!is_running(pid)).then_some(false),
            });
        // The response may have come from another process that holds the port.
        let has_started = is_responding && is_running(pid);
        if !has_started {
            assert!(self.log().contains("in use"), "{} failed to start; log: {}", self.options.program, self.log());
            self.process = None;
        }
        has_started
    }

    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Returns the address as `127.0.0.1:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub fn url(&self) -> String {
        format!("redis://{}", self.address())
    }

    /// Returns the top-level keys of a node's configuration that make this server its store.
    pub fn store_config(&self) -> String {
        format!("store.kind = 'redis'\nstore.redis.url = '{}'\nstore.redis.allow_snapshots = true\n", self.url())
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    pub fn connection(&self) -> Connection {
        self.try_connection().unwrap()
    }

    fn try_connection(&self) -> redis::RedisResult<Connection> {
        let client = redis::Client::open(self.url())?;
        let connection = client.get_connection_with_timeout(Duration::from_secs(1))?;
        connection.set_read_timeout(Some(REDIS_TIMEOUT))?;
        Ok(connection)
    }

    /// Runs one command on a new connection. Panics on error.
    #[track_caller]
    pub fn query<T: FromRedisValue>(&self, args: &[&str]) -> T {
        self.try_query(args).unwrap_or_else(|error| panic!("{args:?}: {error}"))
    }

    /// Runs one command whose arguments are binary.
    pub fn query_bytes<T: FromRedisValue>(&self, args: &[&[u8]]) -> T {
        let mut command = redis::Cmd::new();
        command.arg(args);
        command.query(&mut self.try_connection().unwrap()).unwrap_or_else(|error| panic!("{args:?}: {error}"))
    }

    pub fn try_query<T: FromRedisValue>(&self, args: &[&str]) -> redis::RedisResult<T> {
        let mut command = redis::cmd(args[0]);
        command.arg(&args[1..]);
        command.query(&mut self.try_connection()?)
    }

    /// Immediately offsets the server's wall clock from real time by `offset_secs` seconds. Its monotonic clock is
    /// unaffected.
    pub fn step_clock(&self, offset_secs: i64) {
        let (file, temp_file) = (self.folder.path().join("clock"), self.folder.path().join("clock.new"));
        fs::write(&temp_file, format!("{offset_secs:+}\n")).unwrap();
        fs::rename(temp_file, file).unwrap();
    }

    pub fn signal(&self, signal: Signal) {
        signal::send(self.process.as_ref().expect("the server is not running").pid, signal);
    }

    /// Kills the server with SIGKILL and waits for it to exit. Its data on disk remains.
    pub fn kill(&mut self) {
        let Some(mut process) = self.process.take() else { return };
        process.watchdog_stdin.take().expect("the watchdog's stdin is open").write_all(b"keep\n").unwrap();
        // The watchdog kills the server and waits for it to exit.
        process.watchdog.wait().unwrap();
    }
}

impl Drop for RedisServer {
    fn drop(&mut self) {
        if self.options.owner_pid.is_none() {
            self.kill();
        }
    }
}

/// Finds Debian's libfaketime on any architecture.
fn libfaketime_path() -> String {
    let folders = fs::read_dir("/usr/lib").unwrap().map(|entry| entry.unwrap().path());
    let library = folders.map(|folder| folder.join("faketime/libfaketime.so.1")).find(|library| library.exists());
    library.expect("libfaketime (Debian: faketime)").to_str().unwrap().to_owned()
}

/// Whether the process is running. A zombie is not.
fn is_running(pid: Pid) -> bool {
    let stat = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero())).unwrap_or_default();
    stat.rsplit(')').next().and_then(|rest| rest.trim().chars().next()).is_some_and(|state| !"ZX".contains(state))
}

#[test]
fn data_survives_a_kill_and_drop_cleans_up() {
    let mut server = RedisServer::start(
        RedisOptions::default().with_config_line("appendonly yes").with_config_line("appendfsync always"),
    );
    let () = server.query(&["SET", "kept", "1"]);
    server.kill();
    server.restart();
    assert_eq!(server.query::<String>(&["GET", "kept"]), "1");
    let folder = server.folder().to_owned();
    let pid = server.process.as_ref().unwrap().pid;
    drop(server);
    assert!(!is_running(pid));
    assert!(!folder.exists());
}

#[test]
fn server_clock_can_be_stepped_forward_and_back() {
    let options = super::valkey::valkey_options();
    let server = RedisServer::start(options.with_fake_clock());
    let server_time = || {
        let [seconds, _]: [i64; 2] = server.query(&["TIME"]);
        seconds
    };
    let start_time = server_time();
    server.step_clock(3_600);
    // The server reads its clock once per event loop iteration.
    wait_until("the server clock is an hour ahead", REDIS_TIMEOUT, || {
        (server_time() >= start_time + 3_600).then_some(())
    });
    server.step_clock(-3_600);
    wait_until("the server clock is an hour behind", REDIS_TIMEOUT, || (server_time() < start_time).then_some(()));
}

#[test]
fn the_watchdog_kills_a_server_that_is_never_dropped() {
    let mut server = RedisServer::start_default();
    let process = server.process.as_mut().unwrap();
    let pid = process.pid;
    // Close the pipe, as the exit of the test binary does.
    process.watchdog_stdin = None;
    process.watchdog.wait().unwrap();
    assert!(!is_running(pid));
    assert!(!server.folder().exists());
    server.process = None;
}

#[test]
fn a_server_with_an_owner_outlives_its_test_and_exits_with_the_owner() {
    let mut owner = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    let mut server = RedisServer::start(RedisOptions::default().with_owner(owner.id()));
    let mut process = server.process.take().unwrap();
    process.watchdog_stdin = None;
    assert_eq!(server.query::<Option<String>>(&["BLPOP", "empty", "0.3"]), None);
    owner.wait().unwrap();
    process.watchdog.wait().unwrap();
    assert!(!is_running(process.pid));
}
