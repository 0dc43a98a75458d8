//! Runs a server as a child process of the test.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::belfry_command;

/// Generous enough for a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

pub struct ServerProcess {
    child: Child,
    /// The JSON that `serve --output json` printed at startup.
    pub startup_info: Value,
}

impl ServerProcess {
    pub fn start(dir: &Path, args: &[&str], env: &[(&str, &str)]) -> Self {
        let args = [&["serve", "--output", "json"][..], args].concat();
        let mut child = belfry_command(dir, &args, env).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let (line_tx, line_rx) = sync_channel(1);
        std::thread::spawn(move || {
            let mut text = String::new();
            stdout.read_line(&mut text).unwrap();
            line_tx.send(text).ok();
        });
        let text = line_rx.recv_timeout(TIMEOUT).unwrap();
        let startup_info = serde_json::from_str(&text).unwrap_or_else(|_| {
            child.kill().unwrap();
            let mut stderr = String::new();
            child.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
            panic!("invalid startup output {text:?}; stderr: {stderr}")
        });
        Self { child, startup_info }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.startup_info["address"].as_str().unwrap())
    }

    /// Returns the most resident memory that the server has used so far.
    pub fn peak_memory_mib(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
        line.trim_end_matches("kB").trim().parse::<u64>().unwrap() / 1024
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Waits for the server to exit and returns its exit status and log.
    pub fn wait_for_exit(mut self) -> (ExitStatus, String) {
        let status = wait_until("the server exits", TIMEOUT, || self.child.try_wait().unwrap());
        let mut log = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut log).unwrap();
        (status, log)
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // Errors are ignored because the process has normally exited already.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
