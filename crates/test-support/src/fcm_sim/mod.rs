//! A strict loopback simulator of FCM HTTP v1 and Google's token endpoint. It accepts only what FCM documents and
//! records every accepted message. Its clock moves only when the test advances it.
//!
//! Other clients can use it too, at `/v1/projects/<project>/messages:send` and the `token_uri` of [`FcmSim::key_file`].

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use transport::{Body, FcmRequest, Reply};

mod oauth;
mod schema;
mod send;
mod transport;

pub use schema::{fields, types};

/// Upper bound on every wait in a test. Never used to measure timing.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// The Firebase project that the simulator serves.
pub const PROJECT: &str = "shop-1";
/// The simulator's initial time in Unix seconds (2023-11-14T22:13:20Z).
pub const START_TIME_SECS: i64 = 1_700_000_000;

/// A scripted behaviour that replaces the normal response.
#[derive(Clone, Debug)]
pub enum FcmAction {
    /// Responds with this status, headers and body without accepting the message.
    Respond(u16, Vec<(&'static str, String)>, String),
    /// Accepts the message, then responds with this status and body.
    AcceptThenRespond(u16, String),
    /// Accepts the message and never responds.
    Stall,
    /// Accepts the message and sends this status, but never the body.
    StallBody(u16),
    /// Accepts the message and sends this status with a body that never ends.
    EndlessBody(u16),
    /// Sends the normal response once the test calls [`FcmSim::release`].
    RespondOnRelease,
}

impl FcmAction {
    /// Builds an error in FCM's format: HTTP status, status name, optional FCM error code and extra details.
    pub fn error(status: u16, status_name: &str, code: Option<&str>, extra_details: Vec<Value>) -> Self {
        Self::error_with_headers(status, Vec::new(), status_name, code, extra_details)
    }

    pub fn error_with_headers(
        status: u16,
        headers: Vec<(&'static str, String)>,
        status_name: &str,
        code: Option<&str>,
        extra_details: Vec<Value>,
    ) -> Self {
        Self::Respond(status, headers, error_body(status, status_name, code, extra_details))
    }
}

/// Returns a `google.rpc.Status` as JSON.
pub fn error_body(status: u16, status_name: &str, code: Option<&str>, extra_details: Vec<Value>) -> String {
    let fcm_error_type = "type.googleapis.com/google.firebase.fcm.v1.FcmError";
    let mut details: Vec<Value> =
        code.map(|code| json!({"@type": fcm_error_type, "errorCode": code})).into_iter().collect();
    details.extend(extra_details);
    json!({"error": {"code": status, "message": "in words", "status": status_name, "details": details}}).to_string()
}

/// A message that the simulator accepted.
#[derive(Clone, Debug, PartialEq)]
pub struct AcceptedFcmMessage {
    pub token: String,
    /// The raw request body.
    pub body: String,
    pub message: Value,
}

#[derive(Debug, Default)]
pub struct FcmLog {
    pub connection_count: usize,
    /// Number of requests to the token endpoint.
    pub token_request_count: usize,
    /// Number of send requests, whatever their outcome.
    pub send_count: usize,
    pub accepted_messages: Vec<AcceptedFcmMessage>,
    /// Protocol violations, which a correct client never causes.
    pub violations: Vec<String>,
}

#[derive(Default)]
struct State {
    /// Expiry time of each access token, in Unix seconds.
    access_tokens: HashMap<String, i64>,
    issued_token_count: u32,
    token_lifetime_secs: i64,
    device_tokens: Vec<String>,
    token_request_actions: VecDeque<FcmAction>,
    send_actions: HashMap<String, VecDeque<FcmAction>>,
}

pub struct FcmService {
    token_uri: String,
    now_secs: AtomicI64,
    state: Mutex<State>,
    pub log: watch::Sender<FcmLog>,
    release_signal: Notify,
}

/// The FCM simulator. Dropping it stops the server and closes its connections.
pub struct FcmSim {
    address: std::net::SocketAddr,
    pub ca_pem: String,
    service: Arc<FcmService>,
    accept_task: AbortHandle,
    violations_allowed: bool,
}

impl Drop for FcmSim {
    fn drop(&mut self) {
        self.accept_task.abort();
        if !std::thread::panicking() && !self.violations_allowed {
            assert_eq!(self.with_log(|log| log.violations.clone()), Vec::<String>::new());
        }
    }
}

impl FcmSim {
    pub async fn start() -> Self {
        Self::start_with_alpn(&["h2", "http/1.1"]).await
    }

    /// Starts a simulator that offers only these ALPN protocols.
    pub async fn start_with_alpn(alpn: &[&str]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (tls, ca_pem) = transport::tls_acceptor(alpn);
        let service = Arc::new(FcmService {
            token_uri: format!("https://{address}/token"),
            now_secs: AtomicI64::new(START_TIME_SECS),
            state: Mutex::new(State { token_lifetime_secs: 3599, ..State::default() }),
            log: watch::Sender::new(FcmLog::default()),
            release_signal: Notify::new(),
        });
        let accept_task = tokio::spawn(transport::accept_connections(listener, tls, service.clone())).abort_handle();
        Self { address, ca_pem, service, accept_task, violations_allowed: false }
    }

    /// Disables the check for protocol violations on drop, for tests that cause them deliberately.
    pub fn allow_violations(mut self) -> Self {
        self.violations_allowed = true;
        self
    }

    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    /// Returns the key file of a service account of [`PROJECT`].
    pub fn key_file(&self) -> String {
        oauth::key_file(PROJECT, &self.service.token_uri)
    }

    /// Registers a device token.
    pub fn register_device(&self, token: &str) {
        self.service.state.lock().unwrap().device_tokens.push(token.to_owned());
    }

    /// Queues behaviours for the next sends to `token`, in order. Normal responses resume afterwards.
    pub fn script_sends(&self, token: &str, actions: impl IntoIterator<Item = FcmAction>) {
        self.service.state.lock().unwrap().send_actions.entry(token.to_owned()).or_default().extend(actions);
    }

    /// Queues behaviours for the next requests to the token endpoint.
    pub fn script_token_requests(&self, actions: impl IntoIterator<Item = FcmAction>) {
        self.service.state.lock().unwrap().token_request_actions.extend(actions);
    }

    /// Sets the lifetime in seconds of access tokens issued from now on.
    pub fn set_token_lifetime(&self, seconds: i64) {
        self.service.state.lock().unwrap().token_lifetime_secs = seconds;
    }

    /// Invalidates all access tokens issued so far.
    pub fn revoke_tokens(&self) {
        self.service.state.lock().unwrap().access_tokens.clear();
    }

    pub fn advance_clock(&self, duration: Duration) {
        self.service.now_secs.fetch_add(i64::try_from(duration.as_secs()).unwrap(), Ordering::SeqCst);
    }

    /// Lets one pending [`FcmAction::RespondOnRelease`] respond, or the next one if none is pending.
    pub fn release(&self) {
        self.service.release_signal.notify_one();
    }

    pub fn with_log<T>(&self, read: impl FnOnce(&FcmLog) -> T) -> T {
        read(&self.service.log.borrow())
    }

    /// Waits until the log satisfies the condition.
    pub async fn wait_until(&self, condition: impl FnMut(&FcmLog) -> bool) {
        let mut log = self.service.log.subscribe();
        let wait_result = tokio::time::timeout(TIMEOUT, log.wait_for(condition)).await;
        assert!(wait_result.is_ok_and(|log| log.is_ok()), "{:?}", self.service.log.borrow());
    }

    /// Returns what an Android device ends up showing: titles by tag. Each untagged notification gets its own entry.
    pub fn shown_notifications(&self, token: &str) -> BTreeMap<String, Value> {
        let accepted_messages = self.with_log(|log| log.accepted_messages.clone());
        let displayed_pushes = accepted_messages.into_iter().enumerate().filter(|(_, push)| push.token == token);
        let displayed_pushes = displayed_pushes.filter(|(_, push)| push.message.get("notification").is_some());
        displayed_pushes
            .map(|(index, AcceptedFcmMessage { message, .. })| {
                let tag = message["android"]["notification"]["tag"].as_str();
                (
                    tag.map_or_else(|| format!("untagged {index}"), str::to_owned),
                    message["notification"]["title"].clone(),
                )
            })
            .collect()
    }
}

impl FcmService {
    fn now(&self) -> i64 {
        self.now_secs.load(Ordering::SeqCst)
    }

    async fn handle(&self, request: &FcmRequest) -> Reply {
        let mut reply = match (request.method.as_str(), request.path.as_str()) {
            ("POST", "/token") => self.handle_token_request(request).await,
            ("POST", path) => match path.strip_prefix("/v1/projects/").and_then(|rest| rest.split_once('/')) {
                Some((project, "messages:send")) => self.handle_send(project, request).await,
                _ => self.not_found(request),
            },
            _ => self.not_found(request),
        };
        let now = std::time::UNIX_EPOCH + Duration::from_secs(u64::try_from(self.now()).unwrap());
        reply.headers.push(("date", httpdate::fmt_http_date(now)));
        reply
    }

    fn not_found(&self, request: &FcmRequest) -> Reply {
        self.record_violation(format!("{} {}", request.method, request.path));
        let page = "<!DOCTYPE html><title>Error 404 (Not Found)!!1</title>".to_owned();
        Reply { status: 404, headers: vec![("content-type", "text/html".to_owned())], body: Body::Complete(page) }
    }

    fn record_violation(&self, description: String) {
        self.log.send_modify(|log| log.violations.push(description));
    }

    async fn handle_token_request(&self, request: &FcmRequest) -> Reply {
        self.log.send_modify(|log| log.token_request_count += 1);
        let action = self.state.lock().unwrap().token_request_actions.pop_front();
        if let Some(action) = action
            && let Some(reply) = self.perform_action(action).await
        {
            return reply;
        }
        if request.header("content-type") != "application/x-www-form-urlencoded" {
            self.record_violation("the token endpoint requires a form-encoded body".to_owned());
        }
        let form = String::from_utf8_lossy(&request.body).into_owned();
        match oauth::verify_token_request(&form, &self.token_uri, self.now()) {
            Ok(()) => json_reply(200, &self.issue_token()),
            Err((code, description)) => {
                self.record_violation(format!("assertion: {description}"));
                json_reply(400, &json!({"error": code, "error_description": description}))
            }
        }
    }

    fn issue_token(&self) -> Value {
        let mut state = self.state.lock().unwrap();
        state.issued_token_count += 1;
        let token = format!("ya29.sim-{}", state.issued_token_count);
        let expires_at = self.now() + state.token_lifetime_secs;
        state.access_tokens.insert(token.clone(), expires_at);
        json!({"access_token": token, "expires_in": state.token_lifetime_secs, "token_type": "Bearer"})
    }

    /// Performs a scripted behaviour. `None` means that the normal response follows.
    async fn perform_action(&self, action: FcmAction) -> Option<Reply> {
        let reply_without_headers = |status, body| Some(Reply { status, headers: Vec::new(), body });
        match action {
            FcmAction::Respond(status, headers, body) => Some(Reply { status, headers, body: Body::Complete(body) }),
            FcmAction::AcceptThenRespond(status, body) => reply_without_headers(status, Body::Complete(body)),
            FcmAction::Stall => std::future::pending().await,
            FcmAction::StallBody(status) => reply_without_headers(status, Body::Stalled),
            FcmAction::EndlessBody(status) => reply_without_headers(status, Body::Endless),
            FcmAction::RespondOnRelease => {
                self.release_signal.notified().await;
                None
            }
        }
    }
}

fn json_reply(status: u16, json: &Value) -> Reply {
    let headers = vec![("content-type", "application/json; charset=UTF-8".to_owned())];
    Reply { status, headers, body: Body::Complete(json.to_string()) }
}
