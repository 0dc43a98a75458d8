//! An APNs simulator that is stricter than Apple's service. It speaks HTTP/2 over TLS, validates every header, size,
//! path and credential, and rejects with Apple's reason codes. It counts and records every accepted push: a push is
//! accepted once it has been read in full and is valid, whatever response follows.

use std::collections::{HashMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use provider_token::{SimKey, TokenValidator};
use tls::SimTls;

pub mod provider_token;
mod session;
pub mod tls;
mod validation;

/// Upper bound on every wait in a test. Never used to measure timing.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// The simulator's initial time in Unix seconds (2023-11-14T22:13:20Z).
pub const START_TIME_SECS: i64 = 1_700_000_000;

/// A scripted behaviour that replaces the normal response. The push counts as accepted, except with
/// [`ApnsAction::RefuseStream`] or a non-200 [`ApnsAction::Respond`].
#[derive(Clone, Debug)]
pub enum ApnsAction {
    /// Responds with this status and body. The push is accepted only if the status is 200.
    Respond { status: u16, body: String, retry_after: Option<String> },
    /// Resets the stream with REFUSED_STREAM without processing the request.
    RefuseStream,
    /// Never responds.
    Hang,
    /// Sends this status and part of a body, then stalls.
    StalledBody(u16),
    /// Sends this status and a body that never ends.
    EndlessBody(u16),
    /// Resets the stream.
    Reset,
    /// Closes the connection without a response.
    Disconnect,
    /// Sends the normal response once the test calls [`ApnsSim::release`].
    RespondOnRelease,
}

impl ApnsAction {
    /// Builds an error response in Apple's format.
    pub fn rejection(status: u16, reason: &str) -> Self {
        Self::Respond { status, body: format!(r#"{{"reason":"{reason}"}}"#), retry_after: None }
    }

    /// Builds the 410 response for a device token that is no longer valid.
    pub fn gone(reason: &str, timestamp: i64) -> Self {
        let body = format!(r#"{{"reason":"{reason}","timestamp":{timestamp}}}"#);
        Self::Respond { status: 410, body, retry_after: None }
    }

    pub fn throttled(reason: &str, retry_after: &str) -> Self {
        let body = format!(r#"{{"reason":"{reason}"}}"#);
        Self::Respond { status: 429, body, retry_after: Some(retry_after.to_owned()) }
    }
}

/// Ends the first connection early: after reading `requests_to_read` requests, sends a GOAWAY that covers only the
/// first `requests_to_process` of them. No request is answered, and the others are not processed.
#[derive(Clone, Copy, Debug)]
pub struct EarlyGoaway {
    pub requests_to_read: usize,
    pub requests_to_process: usize,
}

/// Configuration of the simulator.
pub struct ApnsSimOptions {
    pub tls: SimTls,
    pub keys: Vec<SimKey>,
    pub topics: Vec<String>,
    /// Maximum number of concurrent streams per connection.
    pub max_streams: u32,
    /// Sends GOAWAY on each connection after this many requests.
    pub goaway_every: Option<usize>,
    pub early_goaway: Option<EarlyGoaway>,
    /// Whether the handshake rejects clients without a certificate from the simulator's CA.
    pub require_client_cert: bool,
    /// Skips validation and records only the number of accepted pushes.
    pub count_only: bool,
}

impl ApnsSimOptions {
    pub fn new(keys: &[SimKey], topics: &[&str]) -> Self {
        Self {
            tls: SimTls::new(),
            keys: keys.to_vec(),
            topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
            max_streams: 1000,
            goaway_every: None,
            early_goaway: None,
            require_client_cert: false,
            count_only: false,
        }
    }
}

/// A request that was read in full.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApnsRequest {
    pub token: String,
    /// Headers by name. Each occurred once.
    pub headers: HashMap<String, String>,
    pub body: Bytes,
    /// Zero-based index of the connection.
    pub connection_index: usize,
    /// Status and reason, if the request failed validation.
    pub rejection: Option<(u16, &'static str)>,
    /// Whether the push was accepted, which the simulator treats as shown on the device.
    pub accepted: bool,
}

impl ApnsRequest {
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    pub fn body_text(&self) -> String {
        String::from_utf8(self.body.to_vec()).unwrap()
    }
}

#[derive(Default)]
struct RequestLog {
    requests: Vec<ApnsRequest>,
    connection_count: usize,
    open_connection_count: usize,
    /// Number of requests refused with REFUSED_STREAM or beyond a GOAWAY's last stream id.
    unprocessed_count: usize,
}

struct ApnsSimState {
    options: ApnsSimOptions,
    token_validator: Mutex<TokenValidator>,
    /// Current time in Unix seconds.
    now_secs: AtomicI64,
    log: watch::Sender<RequestLog>,
    accepted_count: AtomicUsize,
    /// The scripted behaviour for each device token.
    token_actions: Mutex<HashMap<String, ApnsAction>>,
    /// Scripted behaviours for the next pushes to any device. They take precedence over `token_actions`.
    next_actions: Mutex<VecDeque<ApnsAction>>,
    freeze_signal: watch::Sender<usize>,
    close_signal: watch::Sender<usize>,
    release_signal: Notify,
}

/// The APNs simulator. Dropping it stops the server and closes its connections.
pub struct ApnsSim {
    address: SocketAddr,
    state: Arc<ApnsSimState>,
    accept_task: AbortHandle,
}

impl Drop for ApnsSim {
    fn drop(&mut self) {
        self.accept_task.abort();
    }
}

impl ApnsSim {
    pub async fn start(options: ApnsSimOptions) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(ApnsSimState {
            token_validator: Mutex::new(TokenValidator::new(options.keys.clone())),
            options,
            now_secs: AtomicI64::new(START_TIME_SECS),
            log: watch::Sender::default(),
            accepted_count: AtomicUsize::new(0),
            token_actions: Mutex::default(),
            next_actions: Mutex::default(),
            freeze_signal: watch::Sender::new(0),
            close_signal: watch::Sender::new(0),
            release_signal: Notify::new(),
        });
        let accept_task = tokio::spawn(accept_connections(listener, state.clone())).abort_handle();
        Self { address, state, accept_task }
    }

    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    pub fn tls(&self) -> &SimTls {
        &self.state.options.tls
    }

    /// Advances the simulator's clock.
    pub fn advance_clock(&self, duration: Duration) {
        self.state.now_secs.fetch_add(i64::try_from(duration.as_secs()).unwrap(), Ordering::SeqCst);
    }

    /// Sets the behaviour for every push to `token`.
    pub fn script_token(&self, token: &str, action: ApnsAction) {
        self.state.token_actions.lock().unwrap().insert(token.to_owned(), action);
    }

    /// Sets the behaviour for the next `count` pushes, whatever their token.
    pub fn script_next(&self, count: usize, action: &ApnsAction) {
        self.state.next_actions.lock().unwrap().extend(std::iter::repeat_n(action.clone(), count));
    }

    /// Stops all reading and writing on the connections that are currently open.
    pub fn freeze(&self) {
        self.state.freeze_signal.send_modify(|generation| *generation += 1);
    }

    /// Lets one pending [`ApnsAction::RespondOnRelease`] respond.
    pub fn release(&self) {
        self.state.release_signal.notify_one();
    }

    /// Closes all open connections and waits until the client has closed them too.
    pub async fn close_all(&self) {
        self.state.close_signal.send_modify(|generation| *generation += 1);
        self.wait_until(|log| log.open_connection_count == 0).await;
    }

    pub fn requests(&self) -> Vec<ApnsRequest> {
        self.state.log.borrow().requests.clone()
    }

    /// Returns the accepted pushes.
    pub fn accepted_pushes(&self) -> Vec<ApnsRequest> {
        self.requests().into_iter().filter(|request| request.accepted).collect()
    }

    /// Returns the number of accepted pushes. Also works when requests are not recorded.
    pub fn accepted_count(&self) -> usize {
        self.state.accepted_count.load(Ordering::SeqCst)
    }

    pub fn unprocessed_count(&self) -> usize {
        self.state.log.borrow().unprocessed_count
    }

    /// Returns the status and reason of every request that failed validation.
    pub fn rejections(&self) -> Vec<(u16, &'static str)> {
        self.requests().into_iter().filter_map(|request| request.rejection).collect()
    }

    /// Returns the number of distinct provider tokens received.
    pub fn provider_token_count(&self) -> usize {
        self.state.token_validator.lock().unwrap().token_count()
    }

    /// Returns the number of connections accepted so far.
    pub fn connection_count(&self) -> usize {
        self.state.log.borrow().connection_count
    }

    /// Waits until at least `min_count` requests have been read in full.
    pub async fn wait_for_requests(&self, min_count: usize) {
        self.wait_until(|log| log.requests.len() >= min_count).await;
    }

    async fn wait_until(&self, condition: impl FnMut(&RequestLog) -> bool) {
        let mut log = self.state.log.subscribe();
        let wait_result = tokio::time::timeout(TIMEOUT, log.wait_for(condition)).await;
        drop(wait_result.expect("timed out waiting for the APNs simulator").unwrap());
    }
}

async fn accept_connections(listener: TcpListener, state: Arc<ApnsSimState>) {
    let acceptor = tokio_rustls::TlsAcceptor::from(state.options.tls.server_config(state.options.require_client_cert));
    // Dropping this task drops the set, which aborts every session.
    let mut sessions = tokio::task::JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        stream.set_nodelay(true).unwrap();
        let mut connection_index = 0;
        state.log.send_modify(|log| {
            connection_index = log.connection_count;
            log.connection_count += 1;
            log.open_connection_count += 1;
        });
        let (state, acceptor) = (state.clone(), acceptor.clone());
        sessions.spawn(async move {
            match acceptor.accept(stream).into_fallible().await {
                Ok(stream) => session::run(stream, &state, connection_index).await,
                Err((_, stream)) => session::close_gracefully(stream).await,
            }
            state.log.send_modify(|log| log.open_connection_count -= 1);
        });
    }
}
