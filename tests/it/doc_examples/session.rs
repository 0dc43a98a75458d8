//! Simulates the terminal of someone following the docs: an empty working directory, a shell that keeps its variables
//! and functions, and a Belfry server.
//!
//! Examples reach only the servers that the session has started, whatever addresses they name.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use belfry_test_support::ports::free_ports;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::{wait_until, wait_with_progress};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

use super::markdown::is_serve_command;
use super::output::first_missing_part;

pub const REDIS_ADDRESS: &str = "127.0.0.1:6379";
/// The SMTP servers that the pages name.
const SMTP_URLS: [&str; 2] = ["smtp://127.0.0.1:1025", "smtp://user@mail.example.com:587"];
/// The configuration line with the relay's password. It is removed from examples, because the stub needs no login.
const SMTP_PASSWORD_LINE: &str = "password_file = \"/run/secrets/smtp\"\n";
/// The only programs besides `belfry` that examples can run, so that none of them calls a real service.
const ALLOWED_PROGRAMS: [&str; 13] =
    ["bash", "cat", "cp", "curl", "grep", "head", "ls", "mkdir", "mv", "redis-cli", "rm", "sed", "tee"];
const CONFIG_FILE: &str = "belfry.toml";
/// Generous enough for a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs before every command. It restores the shell's state, and sends every `curl` request to the session's server.
const SHELL_PRELUDE: &str = r#"
source "$SHELL_STATE"
trap '{ export -p; declare -f; } >"$SHELL_STATE"' EXIT
curl() { command curl -q -sS --fail-with-body --noproxy '*' --connect-to "::$BELFRY__HTTP__LISTEN" "$@"; }
redis-cli() { command redis-cli -e -u "$REDIS_URL" "$@"; }
exec 2>&1
"#;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ServerStart {
    /// The page starts the server itself, with a `belfry serve` example.
    Explicit,
    /// The page assumes a running server and `BELFRY_API_KEY`, as after the quickstart.
    Implicit,
}

pub struct Session {
    server_start: ServerStart,
    server: Option<Child>,
    listen_address: String,
    smtp: SmtpStub,
    redis: Option<RedisServer>,
    previous_command: String,
    /// What the commands have printed.
    transcript: String,
    /// The notification id in the latest output. It replaces the example ids in later commands.
    latest_notification_id: String,
    /// Holds the examples' working directory and the session's own files.
    root_dir: TempDir,
    _smtp_runtime: Runtime,
}

impl Session {
    pub fn new(server_start: ServerStart, needs_redis: bool) -> Self {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("folder")).unwrap();
        fs::write(root.path().join("shell-state"), "").unwrap();
        link_programs(&root.path().join("bin"));
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let [port] = free_ports();
        Self {
            server_start,
            server: None,
            listen_address: format!("127.0.0.1:{port}"),
            smtp: runtime.block_on(SmtpStub::start(SmtpScript::default())),
            redis: needs_redis.then(RedisServer::start_default),
            previous_command: String::new(),
            transcript: String::new(),
            latest_notification_id: String::new(),
            root_dir: root,
            _smtp_runtime: runtime,
        }
    }

    /// Writes a file to the examples' working directory. A new configuration takes effect when the server next starts.
    pub fn write_file(&mut self, name: &str, text: &str) {
        fs::write(self.work_dir_path(name), self.with_local_servers(text).replace(SMTP_PASSWORD_LINE, "")).unwrap();
        if name == CONFIG_FILE {
            self.assert_only_local_servers_are_configured();
            self.stop_server();
        }
    }

    /// Runs `command`, or the previous command if it is empty. Asserts that it succeeds and prints `expected_output`.
    pub fn run(&mut self, location: &str, command: &str, expected_output: &str) {
        if is_serve_command(command) {
            return self.start_server(location, command);
        }
        if self.server.is_none() && self.server_start == ServerStart::Implicit {
            let config_flag = if self.work_dir_path(CONFIG_FILE).exists() { " --config belfry.toml" } else { "" };
            self.start_server(location, &format!("belfry serve{config_flag}"));
        }
        // A command such as `belfry doctor` calls the providers itself.
        self.assert_only_local_servers_are_configured();
        if !command.is_empty() {
            self.previous_command = self.with_latest_notification_id(&self.with_local_servers(command));
        }
        // A delivery may still be in progress, so read-only commands are retried until their output matches.
        let is_read_only = ["belfry explain", "belfry find"].iter().any(|prefix| command.starts_with(prefix));
        let output = if is_read_only {
            wait_with_progress(&format!("{location}: `{command}` prints\n{expected_output}"), TIMEOUT, || {
                self.try_previous_command(expected_output)
            })
        } else {
            self.try_previous_command(expected_output)
                .unwrap_or_else(|problem| panic!("{location}: `{}` {problem}", self.previous_command))
        };
        if let Some(id) = output.rfind("ntf_").and_then(|start| output.get(start..start + "ntf_".len() + 24)) {
            id.clone_into(&mut self.latest_notification_id);
        }
        self.transcript.push_str(&output);
    }

    /// Returns the lines in which a command or the server has printed a warning.
    pub fn warnings(&self) -> Vec<String> {
        let log = fs::read_to_string(self.root_dir.path().join("server.log")).unwrap();
        let lines = self.transcript.lines().chain(log.lines());
        lines.filter(|line| line.to_lowercase().contains("warn")).map(str::to_owned).collect()
    }

    /// Waits until the SMTP server has `count` emails for `address`, and returns all subjects sent to that address.
    pub fn subjects_sent_to(&self, address: &str, count: usize) -> Vec<String> {
        wait_until(&format!("{count} emails reach {address}"), TIMEOUT, || {
            let emails = self.smtp.messages().into_iter().filter(|email| email.to == [address]);
            let subjects: Vec<String> = emails.map(|email| email.header("Subject").unwrap()).collect();
            (subjects.len() >= count).then_some(subjects)
        })
    }

    /// Runs the previous command once and returns its output, or a description of the failure or mismatch.
    fn try_previous_command(&self, expected_output: &str) -> Result<String, String> {
        let process_output = self.shell_command(&self.previous_command).output().unwrap();
        let output = String::from_utf8_lossy(&[process_output.stdout, process_output.stderr].concat()).into_owned();
        match first_missing_part(expected_output, &output) {
            _ if !process_output.status.success() => Err(format!("failed with {}:\n{output}", process_output.status)),
            Some(part) => Err(format!("did not print `{part}`:\n{output}")),
            None => Ok(output),
        }
    }

    fn shell_command(&self, script: &str) -> Command {
        let api_key = fs::read_to_string(self.work_dir_path(".belfry/api-key")).ok();
        let api_key = api_key.filter(|_| self.server_start == ServerStart::Implicit);
        let mut command = Command::new("bash");
        command
            .args(["--norc", "-euo", "pipefail", "-c"])
            .arg(format!("{SHELL_PRELUDE}{script}"))
            .current_dir(self.work_dir_path(""))
            .stdin(Stdio::null())
            .env_clear()
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .env("PATH", self.root_dir.path().join("bin"))
            .env("SHELL_STATE", self.root_dir.path().join("shell-state"))
            .env("BELFRY__HTTP__LISTEN", &self.listen_address)
            .envs(api_key.map(|key| ("BELFRY_API_KEY", key.trim().to_owned())))
            .envs(self.redis.as_ref().map(|redis| ("REDIS_URL", redis.url())));
        command
    }

    fn start_server(&mut self, location: &str, command: &str) {
        self.stop_server();
        self.assert_only_local_servers_are_configured();
        let log_path = self.root_dir.path().join("server.log");
        let mut shell = self.shell_command(&format!("exec {}", command.replace(" &", "")));
        let address_file = self.work_dir_path(".belfry/server");
        let server = self.server.insert(shell.stdout(File::create(&log_path).unwrap()).spawn().unwrap());
        wait_until("the server starts", TIMEOUT, || {
            let status = server.try_wait().unwrap();
            assert!(status.is_none(), "{location}: `{command}` exited:\n{}", fs::read_to_string(&log_path).unwrap());
            address_file.exists().then_some(())
        });
    }

    /// Stops the server gracefully with SIGTERM, so that it removes its address file.
    fn stop_server(&mut self) {
        if let Some(mut server) = self.server.take() {
            kill_process(Pid::from_child(&server), Signal::TERM).unwrap();
            assert!(server.wait().unwrap().success());
        }
    }

    fn work_dir_path(&self, name: &str) -> PathBuf {
        self.root_dir.path().join("folder").join(name)
    }

    fn with_local_servers(&self, text: &str) -> String {
        let text = SMTP_URLS.iter().fold(text.to_owned(), |text, url| text.replace(url, &self.smtp.url()));
        match &self.redis {
            Some(redis) => text.replace(REDIS_ADDRESS, &redis.address()),
            None => text,
        }
    }

    fn with_latest_notification_id(&self, command: &str) -> String {
        let mut parts = command.split("ntf_");
        let text_before_first_id = parts.next().unwrap_or_default().to_owned();
        parts.fold(text_before_first_id, |command, part| {
            command
                + &self.latest_notification_id
                + part.trim_start_matches(|ch: char| ch.is_ascii_hexdigit() || ch == '…')
        })
    }

    /// Fails if the configuration would let the server call a real provider or broker.
    fn assert_only_local_servers_are_configured(&self) {
        let config: toml::Table =
            fs::read_to_string(self.work_dir_path(CONFIG_FILE)).unwrap_or_default().parse().unwrap();
        let local_urls = [Some(self.smtp.url()), self.redis.as_ref().map(RedisServer::url)];
        let sections = ["providers", "transports"].into_iter().filter_map(|section| config.get(section)?.as_table());
        for (name, entry) in sections.flatten() {
            let string_field = |key: &str| entry.get(key).and_then(toml::Value::as_str);
            let is_local = local_urls.iter().flatten().any(|url| string_field("url") == Some(url.as_str()))
                && entry.get("oauth2").is_none();
            assert!(is_local || string_field("kind") == Some("inbox"), "`{name}` is not one of the test's servers");
        }
    }
}

/// Creates `bin_dir` with links to `belfry` and to those of the [`ALLOWED_PROGRAMS`] that are installed.
fn link_programs(bin_dir: &Path) {
    fs::create_dir(bin_dir).unwrap();
    symlink(env!("CARGO_BIN_EXE_belfry"), bin_dir.join("belfry")).unwrap();
    let search_path = std::env::var_os("PATH").unwrap();
    for name in ALLOWED_PROGRAMS {
        if let Some(program) = std::env::split_paths(&search_path).map(|dir| dir.join(name)).find(|path| path.is_file())
        {
            symlink(program, bin_dir.join(name)).unwrap();
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if let Some(server) = &mut self.server {
            // Errors are ignored because the process may have exited already.
            server.kill().ok();
            server.wait().ok();
        }
    }
}

#[test]
#[should_panic(expected = "uname: command not found")]
fn an_example_cannot_run_an_unlisted_program() {
    Session::new(ServerStart::Explicit, false).run("page.md:1", "uname", "");
}
