//! The HTTP listener. It has a custom accept loop because axum's default one waits forever on slow clients and has no
//! shutdown deadline. Every wait on a connection has a deadline.

mod cors;
pub mod guarded_io;
pub mod observe;
pub(crate) mod rejections;
pub mod router;
pub mod startup;

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};

use crate::connection_slots::{ConnectionSlot, ConnectionSlots, CountedAsStream, NoSlot};
use crate::drain::Drain;
use guarded_io::{GuardedIo, InFlightGuard, RequestTracker};

#[derive(Clone, Copy, Debug)]
pub struct ServerLimits {
    /// Maximum open connections, not counting inbox streams.
    pub max_connections: usize,
    /// Further connections, on which health checks are answered and other requests wait.
    pub spare_connections: usize,
    /// Maximum time from the first byte of a request's head (or the opening of the connection) to its last byte.
    pub header_timeout: Duration,
    /// Maximum time between a response and the next request.
    pub idle_timeout: Duration,
    /// Maximum time to wait for a client that has stopped reading the response.
    pub write_timeout: Duration,
    /// Maximum size of a request's head, in bytes.
    pub max_header_bytes: usize,
    /// How long in-flight requests may take to finish once shutdown has begun.
    pub grace_period: Duration,
}

impl Default for ServerLimits {
    fn default() -> Self {
        Self {
            max_connections: 1024,
            spare_connections: 256,
            header_timeout: Duration::from_secs(10),
            idle_timeout: Duration::from_secs(75),
            write_timeout: Duration::from_secs(30),
            max_header_bytes: 16 * 1024,
            grace_period: Duration::from_secs(25),
        }
    }
}

pub struct Server {
    pub limits: ServerLimits,
    pub drain: Drain,
    pub telemetry: Arc<dyn TelemetrySink>,
}

/// Holds the active router, which can be replaced while requests are being served.
pub struct SwappableRouter(watch::Sender<Router>);

impl SwappableRouter {
    #[must_use]
    pub fn new(router: Router) -> Self {
        Self(watch::Sender::new(router))
    }

    /// Replaces the router. Takes effect from the next request, including on open connections.
    pub fn replace(&self, router: Router) {
        drop(self.0.send_replace(router));
    }

    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Router> {
        self.0.subscribe()
    }
}

/// The client's IP address. It is added as a request extension only for dashboard sign-in.
#[derive(Clone, Copy)]
pub struct PeerAddress(pub IpAddr);

/// The outcome of a server shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShutdownReport {
    /// The number of connections that were closed because they had not finished within the grace period.
    pub aborted_connections: usize,
}

/// Delay after `accept` fails, typically because the process is out of file descriptors. Retrying at once would spin,
/// taking CPU time from the tasks that could free descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// How long a request's head may take to finish arriving once shutdown has begun.
const SHUTDOWN_HEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// Size of a connection's read buffer, which the memory budget for request bodies does not count. hyper's default of
/// 400 KiB, times the number of connections, would exceed that budget.
const CONNECTION_BUFFER_BYTES: usize = 32 * 1024;

/// The paths that are served on a spare connection.
const HEALTH_PATHS: [&str; 3] = ["/livez", "/readyz", "/metrics"];

impl Server {
    /// Serves until the drain begins and then until in-flight requests have finished or the grace period has run out.
    /// Idle connections are closed immediately.
    pub async fn serve(&self, listener: TcpListener, router: Router) -> ShutdownReport {
        self.serve_swappable(listener, SwappableRouter::new(router).subscribe()).await
    }

    /// Like [`Self::serve`], but handles each request with the router that is current when it arrives.
    pub async fn serve_swappable(&self, listener: TcpListener, router: watch::Receiver<Router>) -> ShutdownReport {
        let mut connections = JoinSet::new();
        self.accept_until_drain(listener, &router, &mut connections).await;
        let join_all = async {
            while let Some(result) = connections.join_next().await {
                self.report_if_panicked(&result);
            }
        };
        // After a timeout, the remaining connections are aborted when the `JoinSet` is dropped.
        let finished_in_time = tokio::time::timeout(self.limits.grace_period, join_all).await.is_ok();
        ShutdownReport { aborted_connections: if finished_in_time { 0 } else { connections.len() } }
    }

    async fn accept_until_drain(
        &self,
        listener: TcpListener,
        router: &watch::Receiver<Router>,
        connections: &mut JoinSet<()>,
    ) {
        let slots = ConnectionSlots::new(self.limits.max_connections, self.limits.spare_connections);
        let mut sweeps = pin!(slots.run_sweeps());
        // Kept across iterations, because it holds the accepted connection while that waits for a slot.
        let mut next_connection = pin!(accept(&listener, &slots));
        loop {
            tokio::select! {
                biased;
                () = self.drain.begun() => break,
                () = &mut sweeps => {}
                Some(result) = connections.join_next() => self.report_if_panicked(&result),
                (stream, peer, slot) = &mut next_connection => {
                    let drain = self.drain.clone();
                    connections.spawn(serve_connection(stream, peer, slot, router.clone(), self.limits, drain));
                    next_connection.set(accept(&listener, &slots));
                }
            }
        }
    }

    fn report_if_panicked(&self, result: &Result<(), JoinError>) {
        if result.as_ref().is_err_and(JoinError::is_panic) {
            self.telemetry.record(&TelemetryEvent::TaskPanicked { task: "connection" });
        }
    }
}

async fn accept(listener: &TcpListener, slots: &Arc<ConnectionSlots>) -> (TcpStream, PeerAddress, Arc<ConnectionSlot>) {
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => return (stream, PeerAddress(peer.ip()), slots.acquire().await),
            Err(error) if is_single_connection_error(&error) => {}
            Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
        }
    }
}

fn is_single_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

fn close_connection_after(response: &mut Response) {
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
}

async fn respond(
    mut request: Request<Incoming>,
    router: Router,
    slot: Arc<ConnectionSlot>,
    _in_flight: InFlightGuard,
) -> Result<Response, Infallible> {
    if slot.is_spare() && !HEALTH_PATHS.contains(&request.uri().path()) && !slot.upgrade().await {
        request.extensions_mut().insert(NoSlot);
    }
    let mut response = TowerToHyperService::new(router).call(request).await?;
    if slot.end_request(response.extensions().get::<CountedAsStream>().is_some()) {
        close_connection_after(&mut response);
    }
    Ok(response)
}

async fn serve_connection(
    stream: TcpStream,
    peer: PeerAddress,
    slot: Arc<ConnectionSlot>,
    router: watch::Receiver<Router>,
    limits: ServerLimits,
    drain: Drain,
) {
    // Without `TCP_NODELAY`, small responses wait for the client's delayed ACK.
    if stream.set_nodelay(true).is_err() {
        return;
    }
    let tracker = Arc::new(RequestTracker::default());
    let io = GuardedIo::new(stream, Arc::clone(&tracker), limits.header_timeout, limits.write_timeout);
    let service = service_fn(|mut request: Request<Incoming>| {
        if request.uri().path() == "/admin/login" {
            request.extensions_mut().insert(peer);
        }
        respond(request, router.borrow().clone(), slot.clone(), InFlightGuard::begin(&tracker))
    });
    let connection_future = http1::Builder::new()
        .timer(TokioTimer::new())
        // hyper starts this timer after the last response, so it acts as the idle timeout. `GuardedIo` enforces the
        // header timeout.
        .header_read_timeout(limits.idle_timeout)
        .max_header_size(limits.max_header_bytes)
        .max_buf_size(CONNECTION_BUFFER_BYTES.max(limits.max_header_bytes))
        .serve_connection(TokioIo::new(io), service);
    let mut connection_future = pin!(connection_future);
    let serve = async {
        tokio::select! {
            biased;
            _ = connection_future.as_mut() => return,
            () = slot.wait_until_needed(|| !tracker.is_in_flight()) => {}
        }
        if !slot.is_spare() {
            // Closes an idle connection at once, but lets a response that is still being written finish.
            connection_future.as_mut().graceful_shutdown();
            drop(connection_future.as_mut().await);
        }
    };
    let result_before_shutdown = tokio::select! {
        biased;
        result = serve => Some(result),
        () = drain.begun() => None,
    };
    if result_before_shutdown.is_none() {
        connection_future.as_mut().graceful_shutdown();
        // Connection errors concern only the client and are ignored. A request that is being handled gets the whole
        // grace period; a head that is still arriving gets only a short timeout.
        let timed_out = tokio::time::timeout(SHUTDOWN_HEADER_TIMEOUT, connection_future.as_mut()).await.is_err();
        if timed_out && tracker.is_in_flight() {
            drop(connection_future.await);
        }
    }
}
