//! Runs the real server process with a store and configuration that outlive it.

use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, thread};

use belfry_test_support::signal;
use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal};
use tempfile::TempDir;

use super::http::Client;

pub(crate) const KEY: &str = "kill-0123456789abcdef0123456789abcdef";
pub(crate) const SQLITE_CONFIG: &str = "[store.sqlite]\npath = \"store/belfry.db\"\n";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A server's working directory, with its configuration and log. It outlives the process.
pub(crate) struct ServerDir {
    folder: TempDir,
    uses_redis: bool,
}

impl ServerDir {
    /// Sets up a SQLite store in the directory, with email going to `relay`, one-second leases and short retry delays.
    pub(crate) fn new(relay: SocketAddr, extra_config: &str) -> Self {
        Self::with_store(SQLITE_CONFIG, relay, extra_config)
    }

    /// Like [`Self::new`], but with the store configured by `store_config`.
    pub(crate) fn with_store(store_config: &str, relay: SocketAddr, extra_config: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let class_config = |name: &str, guarantee: &str| {
            format!(
                "[classes.{name}]\nguarantee = \"{guarantee}\"\nlease = \"1s\"\nbudget_exempt = true\n\
                 retry = {{ base = \"20ms\", cap = \"200ms\", max_attempts = 50 }}\n"
            )
        };
        let public_url =
            if store_config.contains("public_url") { "" } else { "public_url = 'https://belfry.example.com'\n" };
        let needs_key = store_config.contains("[history]") && !store_config.contains("[encryption]");
        let encryption = if needs_key { "[encryption]\nkeys_file = 'history-key'\n" } else { "" };
        fs::write(folder.path().join("history-key"), crate::server::HISTORY_KEY).unwrap();
        let config = format!(
            "[http]\nlisten = \"127.0.0.1:0\"\n{public_url}{store_config}{encryption}\
             [channels.email]\nproviders = [\"main\"]\n\
             [providers.main]\nkind = \"smtp\"\nurl = \"smtp://{relay}\"\nfrom = \"Shop <no-reply@example.com>\"\n\
             {}{}{extra_config}",
            class_config("receipt", "at_least_once"),
            class_config("marketing", "at_most_once"),
        );
        fs::write(folder.path().join("belfry.toml"), config).unwrap();
        Self { folder, uses_redis: store_config.contains("redis") }
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Starts the server and returns once it prints its listen address.
    pub(crate) fn start(&self) -> Server {
        self.start_with(&[])
    }

    /// Starts the server with extra command-line arguments.
    pub(crate) fn start_with(&self, extra_args: &[&str]) -> Server {
        self.start_program(Path::new(env!("CARGO_BIN_EXE_belfry")), extra_args)
    }

    /// Starts the server from the binary at `program`, which may be another build of Belfry.
    pub(crate) fn start_program(&self, program: &Path, extra_args: &[&str]) -> Server {
        self.spawn_program(program, extra_args).wait_until_started()
    }

    /// Like [`Self::start_program`], but returns at once.
    pub(crate) fn spawn_program(&self, program: &Path, extra_args: &[&str]) -> StartingServer<'_> {
        let log = fs::File::options().create(true).append(true).open(self.folder().join("log")).unwrap();
        // The last release does not know this key.
        let allows_snapshots =
            self.uses_redis && std::env::var_os("BELFRY_TEST_OLDER").is_none_or(|older| older != program);
        let mut child = Command::new(program)
            .envs(allows_snapshots.then_some(("BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS", "true")))
            .args(["serve", "--port", "0", "--config", "belfry.toml"])
            .args(extra_args)
            .current_dir(self.folder())
            .env("BELFRY_BOOTSTRAP_KEY", KEY)
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let (address_sender, address_receiver) = mpsc::sync_channel(1);
        // Reads to the end, so that the server never blocks on a full pipe.
        thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                if let Some(address) = parse_address(&line) {
                    address_sender.try_send(address).ok();
                }
            }
        });
        let server = Server { child, address: (Ipv4Addr::UNSPECIFIED, 0).into() };
        StartingServer { server, address_receiver, directory: self }
    }

    /// Returns the log of every server started in this directory so far.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.folder().join("log")).unwrap_or_default()
    }
}

impl Drop for ServerDir {
    fn drop(&mut self) {
        // When a test fails, print the tail of the server's log.
        if thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            println!("end of the server's log:\n{}", lines[lines.len().saturating_sub(60)..].join("\n"));
        }
    }
}

/// Finds `127.0.0.1:port` in a line of output.
fn parse_address(line: &str) -> Option<SocketAddr> {
    let from_address_start = &line[line.find("127.0.0.1:")?..];
    let end =
        from_address_start.find(|ch: char| !matches!(ch, '0'..='9' | '.' | ':')).unwrap_or(from_address_start.len());
    from_address_start[..end].parse().ok()
}

/// A server that has yet to print its address.
pub(crate) struct StartingServer<'a> {
    server: Server,
    address_receiver: mpsc::Receiver<SocketAddr>,
    directory: &'a ServerDir,
}

impl StartingServer<'_> {
    pub(crate) fn wait_until_started(mut self) -> Server {
        let address = self.address_receiver.recv_timeout(START_TIMEOUT);
        self.server.address =
            address.unwrap_or_else(|_| panic!("the server printed no address; log: {}", self.directory.log()));
        self.server
    }

    pub(crate) fn kill(self) {
        self.server.kill();
    }
}

pub(crate) struct Server {
    child: Child,
    pub address: SocketAddr,
}

impl Server {
    pub(crate) fn client(&self) -> Client {
        Client::new(self.address)
    }

    pub(crate) fn resident_kib(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
        line.trim_end_matches("kB").trim().parse().unwrap()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        signal::send(Pid::from_child(&self.child), signal);
    }

    /// Sends `kill -9` and waits for the process to exit.
    pub(crate) fn kill(mut self) {
        self.signal(Signal::KILL);
        let status = self.child.wait().unwrap();
        assert_eq!(status.signal(), Some(9));
    }

    /// Waits for the process to exit, and panics if it does not do so in time.
    #[track_caller]
    pub(crate) fn wait_for_exit(&mut self, timeout: Duration) -> ExitStatus {
        wait_until("the process exits", timeout, || self.child.try_wait().unwrap())
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.child.try_wait().unwrap().is_none()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // A failed test must not leave a process behind.
        if self.is_running() {
            self.child.kill().ok();
            self.child.wait().ok();
        }
    }
}
