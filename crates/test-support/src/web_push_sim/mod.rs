//! A loopback Web Push service as strict as the strictest real one, plus the browsers behind it. It decrypts each
//! accepted message with the browser's key, using a different P-256 implementation from Belfry's.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::request::Parts;
use p256::SecretKey;
use p256::elliptic_curve::sec1::ToSec1Point as _;
use ring::rand::{SecureRandom as _, SystemRandom};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::AbortHandle;

mod checks;
mod transport;

/// The protocol that the service offers through ALPN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlpnProtocol {
    Http2,
    Http1,
}

/// A scripted behaviour that replaces normal request handling.
#[derive(Clone, Debug)]
pub enum WebPushAction {
    /// Sends this response without accepting the message.
    Respond(ScriptedResponse),
    /// Accepts the message if it is valid, and never responds.
    Stall,
    /// Responds with this status and a body that never ends.
    EndlessBody(u16),
}

#[derive(Clone, Debug, Default)]
pub struct ScriptedResponse {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: String,
}

impl WebPushAction {
    pub fn status(status: u16) -> Self {
        Self::Respond(ScriptedResponse { status, ..ScriptedResponse::default() })
    }

    pub fn with_body(status: u16, body: &str) -> Self {
        Self::Respond(ScriptedResponse { status, body: body.to_owned(), ..ScriptedResponse::default() })
    }

    pub fn with_header(status: u16, name: &'static str, value: &str) -> Self {
        Self::Respond(ScriptedResponse { status, headers: vec![(name, value.to_owned())], body: String::new() })
    }
}

/// A message that passed every check.
#[derive(Clone, Debug)]
pub struct AcceptedWebPush {
    pub path: String,
    pub headers: BTreeMap<String, String>,
    pub plaintext: String,
    /// The encrypted body as received.
    pub body: Bytes,
}

impl AcceptedWebPush {
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.plaintext).unwrap()
    }
}

/// A simulated browser subscription.
pub struct Browser {
    pub secret_key: SecretKey,
    pub auth_secret: [u8; 16],
    /// The VAPID public key that the browser subscribed with. The sender must prove that it holds the private key.
    pub application_server_key: String,
}

#[derive(Default)]
struct ServiceState {
    /// The service's clock, in Unix milliseconds.
    now_ms: i64,
    browsers: BTreeMap<String, Arc<Browser>>,
    script: VecDeque<WebPushAction>,
    accepted_pushes: Vec<AcceptedWebPush>,
    /// Why each rejected request was rejected, as a short label such as `ttl` or `signature`.
    rejections: Vec<&'static str>,
    connection_count: usize,
    request_count: usize,
}

struct Service {
    origin: String,
    state: Mutex<ServiceState>,
}

impl Service {
    fn lock_state(&self) -> MutexGuard<'_, ServiceState> {
        self.state.lock().unwrap()
    }

    /// Handles a fully read request. `None` means never respond.
    fn handle(&self, head: &Parts, body: &Bytes) -> Option<Reply> {
        let mut state = self.lock_state();
        state.request_count += 1;
        match state.script.pop_front() {
            Some(WebPushAction::Respond(scripted_response)) => return Some(Reply::from_scripted(&scripted_response)),
            Some(WebPushAction::EndlessBody(status)) => return Some(Reply { status, headers: Vec::new(), body: None }),
            Some(WebPushAction::Stall) => {
                self.validate_and_accept(&mut state, head, body);
                return None;
            }
            None => {}
        }
        Some(self.validate_and_accept(&mut state, head, body))
    }

    fn validate_and_accept(&self, state: &mut ServiceState, head: &Parts, body: &Bytes) -> Reply {
        let path = head.uri.path().to_owned();
        let browser = state.browsers.get(&path).cloned();
        match checks::validate_and_decrypt(head, body, browser.as_deref(), &self.origin, state.now_ms) {
            Ok(plaintext) => {
                let header_text = |value: &http::HeaderValue| value.to_str().unwrap().to_owned();
                let headers = head.headers.iter().map(|(name, value)| (name.as_str().to_owned(), header_text(value)));
                state.accepted_pushes.push(AcceptedWebPush {
                    path,
                    headers: headers.collect(),
                    plaintext,
                    body: body.clone(),
                });
                let location = format!("{}/message/{}", self.origin, state.accepted_pushes.len());
                Reply { status: 201, headers: vec![("location", location)], body: Some(String::new()) }
            }
            Err(rejection) => {
                state.rejections.push(rejection.reason);
                Reply { status: rejection.status, headers: Vec::new(), body: Some(rejection.body.to_owned()) }
            }
        }
    }
}

struct Reply {
    status: u16,
    headers: Vec<(&'static str, String)>,
    /// `None` means a body that never ends.
    body: Option<String>,
}

impl Reply {
    fn from_scripted(scripted: &ScriptedResponse) -> Self {
        Self { status: scripted.status, headers: scripted.headers.clone(), body: Some(scripted.body.clone()) }
    }
}

pub struct PushService {
    service: Arc<Service>,
    /// The root certificate that clients must trust, as PEM.
    pub ca_pem: String,
    accept_task: AbortHandle,
}

impl Drop for PushService {
    fn drop(&mut self) {
        self.accept_task.abort();
    }
}

impl PushService {
    pub async fn start(protocol: AlpnProtocol, now_ms: i64) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = format!("https://127.0.0.1:{}", listener.local_addr().unwrap().port());
        let (ca_pem, acceptor) = transport::build_tls_acceptor(protocol);
        let service =
            Arc::new(Service { origin, state: Mutex::new(ServiceState { now_ms, ..ServiceState::default() }) });
        let accept_task = tokio::spawn(transport::serve(listener, acceptor, service.clone())).abort_handle();
        Self { service, ca_pem, accept_task }
    }

    /// Creates a browser and returns its subscription in the format of `PushSubscription.toJSON()`.
    pub fn subscribe(&self, application_server_key: &str) -> String {
        let rng = SystemRandom::new();
        let (mut secret_key, mut auth_secret, mut subscription_id) = ([0; 32], [0; 16], [0; 16]);
        rng.fill(&mut secret_key).unwrap();
        rng.fill(&mut auth_secret).unwrap();
        rng.fill(&mut subscription_id).unwrap();
        let secret_key = SecretKey::from_slice(&secret_key).unwrap();
        let public_key = secret_key.public_key().to_sec1_point(false);
        let path = format!("/wpush/{}", URL_SAFE_NO_PAD.encode(subscription_id));
        let subscription = json!({
            "endpoint": format!("{}{path}", self.service.origin),
            "expirationTime": null,
            "keys": { "p256dh": URL_SAFE_NO_PAD.encode(public_key), "auth": URL_SAFE_NO_PAD.encode(auth_secret) },
        });
        let browser = Browser { secret_key, auth_secret, application_server_key: application_server_key.to_owned() };
        self.service.lock_state().browsers.insert(path, Arc::new(browser));
        subscription.to_string()
    }

    /// Queues a behaviour for the next request. Queued behaviours apply in order.
    pub fn script_next(&self, action: WebPushAction) {
        self.service.lock_state().script.push_back(action);
    }

    /// Sets the service's clock, in Unix milliseconds.
    pub fn set_now(&self, now_ms: i64) {
        self.service.lock_state().now_ms = now_ms;
    }

    pub fn accepted_pushes(&self) -> Vec<AcceptedWebPush> {
        self.service.lock_state().accepted_pushes.clone()
    }

    /// Returns why each rejected request was rejected.
    pub fn rejections(&self) -> Vec<&'static str> {
        self.service.lock_state().rejections.clone()
    }

    pub fn connection_count(&self) -> usize {
        self.service.lock_state().connection_count
    }

    pub fn request_count(&self) -> usize {
        self.service.lock_state().request_count
    }

    pub fn browser(&self, path: &str) -> Arc<Browser> {
        self.service.lock_state().browsers[path].clone()
    }

    pub fn origin(&self) -> &str {
        &self.service.origin
    }
}
