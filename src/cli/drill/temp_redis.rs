//! A temporary Redis server that stops when the drill ends, however it ends.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::Duration;

use anyhow::Context;
use belfry_cli::exit::{CommandError, Exit};

/// Server programs to try; the first one found is used.
const SERVER_PROGRAMS: [&str; 2] = ["redis-server", "valkey-server"];
/// Several attempts are needed because another program may take the chosen port before the server binds it.
const MAX_START_ATTEMPTS: usize = 5;
const MAX_READY_POLLS: usize = 500;
const READY_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Shell script that starts the server and kills it when its stdin pipe closes, which happens even after `kill -9` of
/// this process.
const WATCHDOG_SCRIPT: &str = "\"$@\" >/dev/null 2>&1 </dev/null &\necho $!\nread -r _\nkill -9 $! 2>/dev/null\nwait";

pub struct TempRedisServer {
    watchdog: Child,
    watchdog_stdin: Option<ChildStdin>,
    address: SocketAddr,
}

impl TempRedisServer {
    /// # Errors
    /// No server program is installed, or it does not start.
    pub async fn start(folder: &Path) -> anyhow::Result<Self> {
        let Some(program) = SERVER_PROGRAMS.into_iter().find(|program| is_installed(program)) else {
            let message = "neither redis-server nor valkey-server is installed. Install one (Debian: apt install \
                 redis-server), use a running server with --redis URL, or use SQLite with --store sqlite";
            return Err(CommandError::new(Exit::Failed, message).into());
        };
        for _ in 0..MAX_START_ATTEMPTS {
            if let Some(server) = Self::try_start(program, folder).await? {
                return Ok(server);
            }
        }
        anyhow::bail!("{program} failed to start: every port tried was taken")
    }

    async fn try_start(program: &str, folder: &Path) -> anyhow::Result<Option<Self>> {
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let mut watchdog = Command::new("sh")
            .args(["-c", WATCHDOG_SCRIPT, "watchdog", program, "--bind", "127.0.0.1", "--port"])
            .arg(address.port().to_string())
            .args(["--save", "", "--appendonly", "no", "--dir"])
            .arg(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .context("cannot start a shell")?;
        let watchdog_stdin = watchdog.stdin.take();
        let mut server_pid = String::new();
        let stdout = watchdog.stdout.take().context("cannot capture the shell's output")?;
        BufReader::new(stdout).read_line(&mut server_pid)?;
        let server = Self { watchdog, watchdog_stdin, address };
        for _ in 0..MAX_READY_POLLS {
            if server.responds_to_ping() {
                return Ok(Some(server));
            }
            if !Path::new("/proc").join(server_pid.trim()).exists() {
                return Ok(None);
            }
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
        Ok(None)
    }

    fn responds_to_ping(&self) -> bool {
        let ping = || -> std::io::Result<[u8; 5]> {
            let mut stream = TcpStream::connect_timeout(&self.address, Duration::from_secs(1))?;
            stream.set_read_timeout(Some(Duration::from_secs(1)))?;
            stream.write_all(b"PING\r\n")?;
            let mut reply = [0; 5];
            stream.read_exact(&mut reply)?;
            Ok(reply)
        };
        ping().is_ok_and(|reply| &reply == b"+PONG")
    }

    pub fn url(&self) -> String {
        format!("redis://{}", self.address)
    }
}

fn is_installed(program: &str) -> bool {
    let result = Command::new(program).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    result.is_ok_and(|status| status.success())
}

impl Drop for TempRedisServer {
    fn drop(&mut self) {
        drop(self.watchdog_stdin.take());
        // The watchdog exits once its pipe is closed, so an error from `wait` does not matter.
        self.watchdog.wait().ok();
    }
}
