//! A low-overhead webhook receiver on a thread of its own. It parses the headers of each request, counts it and
//! responds 204.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use httparse::{EMPTY_HEADER, Status};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use crate::http_load::{MAX_HEADERS, content_length};
use crate::sampling::wait_for_count;

/// Requests to this path are answered immediately.
pub(crate) const INSTANT_PATH: &str = "/now";
/// Requests to this path are answered after 20 ms.
pub(crate) const SLOW_PATH: &str = "/slow";
/// Requests to this path are answered immediately, and their arrival time is reported.
pub(crate) const WATCHED_PATH: &str = "/watched";
const SLOW_RESPONSE_DELAY: Duration = Duration::from_millis(20);

/// The Standard Webhooks key with which every system signs.
pub(crate) const SIGNING_KEY: &str = "whsec_YmVuY2gtMDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODk=";
pub(crate) const SIGNING_KEY_FILE: &str = "webhook-keys";

/// Returns the configuration of a webhook provider that may call loopback and otherwise has default settings.
pub(crate) fn provider_config() -> String {
    format!(
        "[channels.webhook]\nproviders = [\"hooks\"]\n[providers.hooks]\nkind = \"webhook\"\n\
         keys_file = \"{SIGNING_KEY_FILE}\"\nallow_http = true\nallow_networks = [\"127.0.0.0/8\"]\n"
    )
}

struct SinkState {
    received_count: AtomicUsize,
    unsigned_count: AtomicUsize,
    watched_arrival_sender: watch::Sender<Instant>,
}

pub(crate) struct WebhookSink {
    pub address: String,
    state: Arc<SinkState>,
    /// Ends the thread when dropped.
    _stop: oneshot::Sender<()>,
}

impl WebhookSink {
    pub(crate) fn start() -> Result<Self> {
        let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?.to_string();
        let state = Arc::new(SinkState {
            received_count: AtomicUsize::new(0),
            unsigned_count: AtomicUsize::new(0),
            watched_arrival_sender: watch::Sender::new(Instant::now()),
        });
        let (stop, stop_receiver) = oneshot::channel();
        let listen_future = listen(listener, state.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        std::thread::spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    _ = stop_receiver => {}
                    Err(error) = listen_future => eprintln!("the webhook receiver failed: {error}"),
                }
            });
        });
        Ok(Self { address, state, _stop: stop })
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    pub(crate) fn received_count(&self) -> usize {
        self.state.received_count.load(Ordering::Relaxed)
    }

    /// Waits until `count` webhooks have arrived since the start. Fails if there are more, or if any was unsigned.
    pub(crate) async fn wait_for_count(&self, count: usize) -> Result<()> {
        let received_count = wait_for_count("webhooks", count, async || Ok(self.received_count())).await?;
        ensure!(received_count == count, "received {received_count} webhooks, expected {count}");
        let unsigned_count = self.state.unsigned_count.load(Ordering::Relaxed);
        ensure!(unsigned_count == 0, "{unsigned_count} webhooks had no signature");
        Ok(())
    }

    /// Reports the arrival of each later request for [`WATCHED_PATH`].
    pub(crate) fn watch_arrivals(&self) -> watch::Receiver<Instant> {
        self.state.watched_arrival_sender.subscribe()
    }
}

async fn listen(listener: std::net::TcpListener, state: Arc<SinkState>) -> Result<()> {
    let listener = TcpListener::from_std(listener)?;
    // Connection errors are ignored: a sender that disconnects midway shows up as a missing request.
    let mut connections = JoinSet::new();
    loop {
        connections.spawn(serve_connection(listener.accept().await?.0, state.clone()));
        while connections.try_join_next().is_some() {}
    }
}

async fn serve_connection(mut stream: TcpStream, state: Arc<SinkState>) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut buffer = Vec::with_capacity(8 * 1024);
    // No sender pipelines its requests, so the buffer never holds more than one.
    while stream.read_buf(&mut buffer).await? > 0 {
        let Some(delay) = state.record_request(&buffer)? else { continue };
        buffer.clear();
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await?;
    }
    Ok(())
}

impl SinkState {
    /// Counts the request and returns how long to delay the response, or returns `None` if the request is incomplete.
    fn record_request(&self, bytes: &[u8]) -> Result<Option<Duration>> {
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut request = httparse::Request::new(&mut headers);
        let Status::Complete(body_start) = request.parse(bytes)? else { return Ok(None) };
        if bytes.len() < body_start + content_length(request.headers)? {
            return Ok(None);
        }
        if !request.headers.iter().any(|header| header.name.eq_ignore_ascii_case("webhook-signature")) {
            self.unsigned_count.fetch_add(1, Ordering::Relaxed);
        }
        if request.path == Some(WATCHED_PATH) {
            self.watched_arrival_sender.send_replace(Instant::now());
        }
        self.received_count.fetch_add(1, Ordering::Relaxed);
        Ok(Some(if request.path == Some(SLOW_PATH) { SLOW_RESPONSE_DELAY } else { Duration::ZERO }))
    }
}
