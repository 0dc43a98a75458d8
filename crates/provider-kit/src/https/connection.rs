//! A single HTTP connection: opening it, driving it in its own task, checking its liveness and closing it.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use belfry_core::network::Proxy;
use belfry_core::tls::describe_tls_error;
use belfry_domain::ReasonCode;
use bytes::Bytes;
use h2::client::SendRequest;
use h2::{Ping, PingPong};
use http_body_util::Full;
use hyper_util::rt::TokioIo;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::dial::{DialedStream, Duplex, OriginKey, dial};
use super::traffic::{TrackedStream, TrafficState};
use super::{ClientShared, HttpsError, HttpsSettings};

type Http2Driver = h2::client::Connection<TrackedStream<Box<dyn Duplex>>, Bytes>;
type Http1Driver = hyper::client::conn::http1::Connection<TokioIo<TrackedStream<Box<dyn Duplex>>>, Full<Bytes>>;
pub(super) type Http1Sender = hyper::client::conn::http1::SendRequest<Full<Bytes>>;

/// Maximum size of a response's headers in bytes.
const MAX_HEADER_BYTES: u32 = 64 * 1024;
const CLOSED_DURING_HANDSHAKE: &str = "the connection closed during the HTTP/2 handshake";

pub(super) struct HttpsConnection {
    pub traffic: Arc<TrafficState>,
    pub sender: RequestSender,
    /// Set if the connection ends at this proxy, which forwards each plain HTTP request.
    pub forwarding_proxy: Option<Proxy>,
    /// Number of streams in use. Only incremented under the origin pool's lock.
    active_stream_count: AtomicUsize,
    last_used_at: Mutex<Instant>,
    /// Set when a request got no response, so that the connection is pinged before it is reused.
    needs_ping: AtomicBool,
    close_signal: Notify,
    /// An atomic instead of a lock, because every request reads it for every connection of the pool.
    is_closed: AtomicBool,
    on_closed: Notify,
}

pub(super) enum RequestSender {
    Http2 {
        sender: SendRequest<Bytes>,
        ping: tokio::sync::Mutex<PingPong>,
    },
    /// One request at a time. The sender is `None` while in use, and stays `None` if the exchange does not complete.
    Http1 {
        sender: Mutex<Option<Http1Sender>>,
    },
}

pub(super) enum ConnectionDriver {
    Http2(Box<Http2Driver>),
    Http1(Box<Http1Driver>),
}

impl HttpsConnection {
    /// Connects and waits for the server's first bytes. Only then is the handshake complete (the server may still
    /// reject the client certificate) and the server's stream limit known.
    pub async fn open(origin: &OriginKey, shared: &ClientShared) -> Result<(Arc<Self>, ConnectionDriver), HttpsError> {
        let deadline = Instant::now() + shared.settings.connect_timeout;
        let dialed_stream = dial(origin, shared, deadline).await?;
        if dialed_stream.is_http2 {
            let handshake = timeout_at(deadline, Self::handshake_http2(dialed_stream)).await;
            handshake.map_err(|_| HttpsError::handshake_timeout())?
        } else {
            Self::handshake_http1(dialed_stream).await
        }
    }

    async fn handshake_http2(dialed_stream: DialedStream) -> Result<(Arc<Self>, ConnectionDriver), HttpsError> {
        let traffic = Arc::new(TrafficState::new());
        let stream = TrackedStream::http2(dialed_stream.stream, traffic.clone());
        let mut builder = h2::client::Builder::new();
        builder.enable_push(false).max_header_list_size(MAX_HEADER_BYTES);
        let (sender, mut driver) =
            builder.handshake(stream).await.map_err(|error| handshake_error(&traffic, &error))?;
        let ping = driver.ping_pong();
        let wait_for_first_bytes = std::future::poll_fn(|cx| match Pin::new(&mut driver).poll(cx) {
            Poll::Ready(Err(error)) => Poll::Ready(Err(handshake_error(&traffic, &error))),
            Poll::Ready(Ok(())) => {
                Poll::Ready(Err(HttpsError::not_accepted(ReasonCode::Unreachable, CLOSED_DURING_HANDSHAKE)))
            }
            Poll::Pending if traffic.has_received() => Poll::Ready(Ok(())),
            Poll::Pending => Poll::Pending,
        });
        wait_for_first_bytes.await?;
        let ping = ping.ok_or_else(|| HttpsError::not_accepted(ReasonCode::Unreachable, CLOSED_DURING_HANDSHAKE))?;
        let request_sender = RequestSender::Http2 { sender, ping: tokio::sync::Mutex::new(ping) };
        Ok((Arc::new(Self::new(traffic, request_sender)), ConnectionDriver::Http2(Box::new(driver))))
    }

    async fn handshake_http1(dialed_stream: DialedStream) -> Result<(Arc<Self>, ConnectionDriver), HttpsError> {
        let traffic = Arc::new(TrafficState::new());
        let stream = TokioIo::new(TrackedStream::http1(dialed_stream.stream, traffic.clone()));
        let (sender, driver) = hyper::client::conn::http1::Builder::new()
            .max_buf_size(MAX_HEADER_BYTES as usize)
            .handshake(stream)
            .await
            .map_err(|error| HttpsError::not_accepted(ReasonCode::Unreachable, error.to_string()))?;
        let request_sender = RequestSender::Http1 { sender: Mutex::new(Some(sender)) };
        let connection =
            Self { forwarding_proxy: dialed_stream.forwarding_proxy, ..Self::new(traffic, request_sender) };
        Ok((Arc::new(connection), ConnectionDriver::Http1(Box::new(driver))))
    }

    fn new(traffic: Arc<TrafficState>, sender: RequestSender) -> Self {
        Self {
            traffic,
            sender,
            forwarding_proxy: None,
            active_stream_count: AtomicUsize::new(0),
            last_used_at: Mutex::new(Instant::now()),
            needs_ping: AtomicBool::new(false),
            close_signal: Notify::new(),
            is_closed: AtomicBool::new(false),
            on_closed: Notify::new(),
        }
    }

    /// Drives the connection's I/O until it ends by itself, fails a keepalive check, has been idle too long or is asked
    /// to close.
    pub async fn drive(&self, driver: ConnectionDriver, settings: &HttpsSettings) {
        // The result is ignored because each stream reports how the connection ended.
        let run_driver = async {
            match driver {
                ConnectionDriver::Http2(driver) => drop(driver.await),
                ConnectionDriver::Http1(driver) => drop(driver.await),
            }
        };
        tokio::select! {
            () = run_driver => {}
            () = self.monitor_liveness(settings) => {}
            () = self.close_signal.notified() => {}
        }
    }

    /// Marks the connection as closed. Call this after its driver is dropped, when nothing more can be written.
    pub fn mark_closed(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        self.on_closed.notify_waiters();
    }

    /// Closes the connection and waits until nothing more can be written.
    pub async fn close_and_wait(&self) {
        // Subscribe before checking, so that a close in between is not missed.
        let on_closed = self.on_closed.notified();
        self.close_signal.notify_one();
        if !self.is_closed() {
            on_closed.await;
        }
    }

    pub fn close(&self) {
        self.close_signal.notify_one();
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    /// Whether the connection can take another stream.
    pub fn has_capacity(&self, settings: &HttpsSettings) -> bool {
        let max_streams = match &self.sender {
            RequestSender::Http2 { sender, .. } => {
                sender.current_max_send_streams().min(usize::from(settings.max_streams))
            }
            RequestSender::Http1 { .. } => 1,
        };
        !self.is_closed() && !self.traffic.is_going_away() && self.active_stream_count() < max_streams
    }

    pub fn active_stream_count(&self) -> usize {
        self.active_stream_count.load(Ordering::SeqCst)
    }

    pub fn acquire_stream(&self) {
        self.active_stream_count.fetch_add(1, Ordering::SeqCst);
    }

    pub fn release_stream(&self) {
        *self.lock_last_used_at() = Instant::now();
        self.active_stream_count.fetch_sub(1, Ordering::SeqCst);
    }

    fn lock_last_used_at(&self) -> MutexGuard<'_, Instant> {
        self.last_used_at.lock()
    }

    /// Whether the connection has been idle too long to be reused.
    pub fn is_stale(&self, settings: &HttpsSettings, now: Instant) -> bool {
        self.active_stream_count() == 0
            && now.saturating_duration_since(*self.lock_last_used_at()) >= settings.idle_timeout
    }

    /// Records that a request sent at `sent_at` got no response. If nothing else was received since then, the
    /// connection is pinged before reuse.
    pub fn record_timeout(&self, sent_at: Instant) {
        if self.traffic.last_read_at() < sent_at {
            self.needs_ping.store(true, Ordering::SeqCst);
        }
    }

    fn is_ping_due(&self, settings: &HttpsSettings) -> bool {
        self.needs_ping.load(Ordering::SeqCst) || self.traffic.last_read_at().elapsed() >= settings.keepalive_interval
    }

    /// Whether the connection is alive, pinging the server if that is in doubt. For HTTP/1.1, call this only between
    /// requests: a sender that is in use looks the same as one that was discarded.
    pub async fn check_alive(&self, settings: &HttpsSettings) -> bool {
        match &self.sender {
            RequestSender::Http2 { ping, .. } => {
                if !self.is_ping_due(settings) {
                    return true;
                }
                // Tasks that wait for this lock share the result of the ping in progress.
                let mut ping = ping.lock().await;
                if !self.is_ping_due(settings) {
                    return true;
                }
                let is_alive = timeout(settings.keepalive_timeout, ping_server(&mut ping)).await.unwrap_or(false);
                if is_alive {
                    self.needs_ping.store(false, Ordering::SeqCst);
                } else {
                    self.close();
                }
                is_alive
            }
            RequestSender::Http1 { sender } => sender.lock().as_ref().is_some_and(|sender| !sender.is_closed()),
        }
    }

    async fn monitor_liveness(&self, settings: &HttpsSettings) {
        let check_interval = settings.keepalive_interval.min(settings.idle_timeout).max(Duration::from_millis(1));
        loop {
            // HTTP/1.1 has no ping, so only its own deadline limits a request in progress.
            let needs_keepalive = self.active_stream_count() > 0 && matches!(self.sender, RequestSender::Http2 { .. });
            let next_check_at = if needs_keepalive {
                self.traffic.last_read_at() + settings.keepalive_interval
            } else {
                Instant::now() + check_interval
            };
            sleep_until(next_check_at).await;
            if self.is_stale(settings, Instant::now()) || needs_keepalive && !self.check_alive(settings).await {
                return;
            }
        }
    }
}

/// Sends a new ping and returns whether it is answered.
async fn ping_server(ping: &mut PingPong) -> bool {
    // A task that stopped waiting may have left a ping outstanding. Its pong does not prove that the connection is
    // still alive, so drain it first.
    while ping.send_ping(Ping::opaque()).is_err() {
        if std::future::poll_fn(|cx| ping.poll_pong(cx)).await.is_err() {
            return false;
        }
    }
    std::future::poll_fn(|cx| ping.poll_pong(cx)).await.is_ok()
}

/// Converts an HTTP/2 handshake error. A rejected client certificate surfaces here, after the client considers the TLS
/// handshake complete.
fn handshake_error(traffic: &TrafficState, error: &h2::Error) -> HttpsError {
    match traffic.tls_error() {
        Some(tls_error) => HttpsError::not_accepted(ReasonCode::TlsFailed, describe_tls_error(tls_error)),
        None if error.is_io() => HttpsError::not_accepted(ReasonCode::Unreachable, CLOSED_DURING_HANDSHAKE),
        // The error's own text is left out, because it quotes the server's GOAWAY frame.
        None => HttpsError::not_accepted(ReasonCode::Unreachable, "the HTTP/2 handshake failed"),
    }
}
