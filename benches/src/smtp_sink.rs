//! Runs `smtp-sink` from Debian's postfix package, which accepts and discards every message.

use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use tokio::io::AsyncReadExt;
use tokio::process::Command;

use crate::child::{ChildServer, free_port};
use crate::sampling::wait_for_count;

/// Returns the configuration of an SMTP provider with default settings, for the relay at `address`.
pub(crate) fn provider_config(address: &str) -> String {
    format!(
        "[channels.email]\nproviders = [\"main\"]\n\
         [providers.main]\nkind = \"smtp\"\nurl = \"smtp://{address}\"\nfrom = \"Shop <shop@example.com>\"\n"
    )
}

pub(crate) struct SmtpSink {
    server: ChildServer,
    received_count: Arc<AtomicUsize>,
}

impl SmtpSink {
    pub(crate) async fn start() -> Result<Self> {
        let address = format!("127.0.0.1:{}", free_port()?);
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = Command::new("smtp-sink");
        // With `-c`, it prints its running count after each email.
        command.env("PATH", format!("{path}:/usr/sbin")).stdin(Stdio::null()).stdout(Stdio::piped()).arg("-c");
        if rustix::process::geteuid().is_root() {
            // smtp-sink drops root privileges, and refuses to start without a user to switch to.
            command.args(["-u", "nobody"]);
        }
        command.arg(&address).arg("256");
        let mut server = ChildServer::spawn("smtp-sink", &mut command)
            .context("cannot start smtp-sink (from Debian's postfix package)")?;
        server.wait_until_listening(&address).await?;
        server.address = address;
        let mut output = server.take_stdout().context("cannot read the output of smtp-sink")?;
        let received_count = Arc::new(AtomicUsize::new(0));
        let task_received_count = received_count.clone();
        tokio::spawn(async move {
            let mut buffer = [0; 4096];
            while let Ok(length @ 1..) = output.read(&mut buffer).await {
                if let Some(received) = parse_last_count(&buffer[..length]) {
                    task_received_count.store(received, Ordering::Relaxed);
                }
            }
        });
        Ok(Self { server, received_count })
    }

    pub(crate) fn address(&self) -> &str {
        &self.server.address
    }

    pub(crate) fn received_count(&self) -> usize {
        self.received_count.load(Ordering::Relaxed)
    }

    /// Waits until `count` emails have arrived since the start. Fails if there are more.
    pub(crate) async fn wait_for_count(&self, count: usize) -> Result<()> {
        let received_count = wait_for_count("emails", count, async || Ok(self.received_count())).await?;
        ensure!(received_count == count, "received {received_count} emails, expected {count}");
        Ok(())
    }
}

/// Parses the last complete `mesg=N` in the sink's output.
fn parse_last_count(text: &[u8]) -> Option<usize> {
    let text = std::str::from_utf8(text).ok()?;
    let complete_lines = &text[..text.rfind(['\r', '\n'])?];
    let start = complete_lines.rfind("mesg=")? + "mesg=".len();
    complete_lines[start..].split(|ch: char| !ch.is_ascii_digit()).next()?.parse().ok()
}
