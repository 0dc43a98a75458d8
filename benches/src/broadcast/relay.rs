//! An SMTP relay that counts the emails for each audience row and reports when a login code arrives.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// In slow mode, the delay of each reply about a broadcast's email. A client that pipelines waits for two.
const SLOW_MODE_DELAY: Duration = Duration::from_millis(20);

pub(super) struct Relay {
    /// Emails received per row, indexed by the number in `row<number>@…`.
    email_count_by_row: Vec<AtomicU8>,
    /// Arrival times of login codes. Any email that is not for an audience row is a code.
    code_arrivals: mpsc::Sender<Instant>,
    pub is_slow: AtomicBool,
}

impl Relay {
    pub(super) fn new(row_count: usize, code_arrivals: mpsc::Sender<Instant>) -> Arc<Self> {
        Arc::new(Self {
            email_count_by_row: (0..row_count).map(|_| AtomicU8::new(0)).collect(),
            code_arrivals,
            is_slow: AtomicBool::new(true),
        })
    }

    /// Returns how many rows received at least `min_emails` emails.
    pub(super) fn count_rows_with_emails(&self, min_emails: u8) -> usize {
        self.email_count_by_row.iter().filter(|count| count.load(Ordering::Relaxed) >= min_emails).count()
    }

    pub(super) async fn listen(self: Arc<Self>, listener: TcpListener) {
        // Connection errors are ignored: they come from killed nodes.
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn(self.clone().serve_connection(stream));
            while connections.try_join_next().is_some() {}
        }
    }

    async fn serve_connection(self: Arc<Self>, stream: TcpStream) -> Result<()> {
        stream.set_nodelay(true)?;
        let mut stream = BufReader::new(stream);
        let (mut line, mut email, mut row_index) = (String::new(), Vec::with_capacity(64 << 10), None);
        let mut replies = "220 relay\r\n".to_owned();
        loop {
            // Pipelined commands are answered in one write (RFC 2920).
            if stream.buffer().is_empty() {
                stream.write_all(std::mem::take(&mut replies).as_bytes()).await?;
            }
            line.clear();
            if stream.read_line(&mut line).await? == 0 || line.starts_with("QUIT") {
                return Ok(());
            }
            if line.starts_with("EHLO") {
                replies += "250-relay\r\n250-PIPELINING\r\n250 8BITMIME\r\n";
                continue;
            }
            if let Some(recipient) = line.strip_prefix("RCPT TO:<") {
                row_index =
                    recipient.strip_prefix("row").and_then(|rest| rest.split('@').next()?.parse::<usize>().ok());
            } else if line.starts_with("DATA") {
                self.delay_reply(row_index).await;
                stream.write_all((std::mem::take(&mut replies) + "354 go on\r\n").as_bytes()).await?;
                email.clear();
                while !email.ends_with(b"\r\n.\r\n") {
                    if stream.read_buf(&mut email).await? == 0 {
                        return Ok(());
                    }
                }
                self.record_arrival(row_index).await?;
                self.delay_reply(row_index).await;
            }
            replies += "250 ok\r\n";
        }
    }

    async fn record_arrival(&self, row_index: Option<usize>) -> Result<()> {
        match row_index {
            Some(row_index) => drop(self.email_count_by_row[row_index].fetch_add(1, Ordering::Relaxed)),
            None => self.code_arrivals.send(Instant::now()).await?,
        }
        Ok(())
    }

    async fn delay_reply(&self, row_index: Option<usize>) {
        if row_index.is_some() && self.is_slow.load(Ordering::Relaxed) {
            tokio::time::sleep(SLOW_MODE_DELAY).await;
        }
    }
}
