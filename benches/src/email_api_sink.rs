//! A mock of the email providers' HTTP APIs. Counts emails and answers each with one provider's success response.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use axum::Router;
use axum::extract::State;
use axum::routing::post;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderName, StatusCode};
use tokio::net::TcpListener;
use tokio::sync::{RwLock, RwLockWriteGuard, watch};
use tokio::task::JoinSet;

use crate::installation::SECRET_FILE;
use crate::sampling::wait_for_count;

/// Maximum concurrent requests for a class of normal priority.
pub(crate) const CONNECTIONS: usize = 32;
/// The provider's `connections`. A quarter is reserved for high priority, which leaves [`CONNECTIONS`].
const PROVIDER_CONNECTIONS: usize = 43;
/// The arrival time of an email is reported if its request contains this text.
pub(crate) const WATCHED_MARKER: &str = "watched-";
pub(crate) const SLOW_RESPONSE_DELAY: Duration = Duration::from_millis(20);

/// A provider kind and its response to an accepted email.
#[derive(Clone, Copy)]
pub(crate) struct EmailApi {
    pub kind: &'static str,
    pub status: StatusCode,
    pub body: &'static str,
}

pub(crate) const RESEND: EmailApi = EmailApi { kind: "resend", status: StatusCode::OK, body: r#"{"id":"49a3999c"}"# };
pub(crate) const EMAIL_APIS: [EmailApi; 6] = [
    EmailApi { kind: "ses", status: StatusCode::OK, body: r#"{"MessageId":"0102018c"}"# },
    EmailApi { kind: "sendgrid", status: StatusCode::ACCEPTED, body: "" },
    EmailApi { kind: "postmark", status: StatusCode::OK, body: r#"{"ErrorCode":0,"MessageID":"b7bc2f4a"}"# },
    EmailApi { kind: "mailgun", status: StatusCode::OK, body: r#"{"id":"<2026.1a2b@mg.example.com>"}"# },
    RESEND,
    EmailApi { kind: "graph", status: StatusCode::ACCEPTED, body: "" },
];

struct SinkState {
    api: EmailApi,
    response_delay: Duration,
    /// Requests wait while this is locked for writing.
    response_gate: RwLock<()>,
    answered_count: AtomicUsize,
    in_flight_count: AtomicUsize,
    peak_in_flight_count: AtomicUsize,
    first_body: OnceLock<Bytes>,
    watched_arrival_sender: watch::Sender<Instant>,
}

pub(crate) struct EmailApiSink {
    pub address: String,
    state: Arc<SinkState>,
    /// Stops the server when dropped.
    _server: JoinSet<std::io::Result<()>>,
}

impl EmailApiSink {
    pub(crate) async fn start(api: EmailApi, response_delay: Duration) -> Result<Self> {
        let state = Arc::new(SinkState {
            api,
            response_delay,
            response_gate: RwLock::new(()),
            answered_count: AtomicUsize::new(0),
            in_flight_count: AtomicUsize::new(0),
            peak_in_flight_count: AtomicUsize::new(0),
            first_body: OnceLock::new(),
            watched_arrival_sender: watch::Sender::new(Instant::now()),
        });
        let token = r#"{"access_token":"bench","token_type":"Bearer","expires_in":3600}"#;
        let router = Router::new()
            .route("/token", post(move || async move { json_response(StatusCode::OK, token) }))
            .fallback(receive_email)
            .with_state(state.clone());
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let mut server = JoinSet::new();
        server.spawn(async move { axum::serve(listener, router).await });
        Ok(Self { address, state, _server: server })
    }

    /// Returns the configuration that sends all email to this sink.
    pub(crate) fn config(&self) -> String {
        let (kind, address) = (self.state.api.kind, &self.address);
        let credentials = match kind {
            "ses" => format!(
                "region = \"eu-west-1\"\naccess_key_id = \"AKIDEXAMPLE\"\nsecret_access_key_file = \"{SECRET_FILE}\""
            ),
            "graph" => format!(
                "[providers.main.oauth2]\ntoken_url = \"http://{address}/token\"\nclient_id = \"bench\"\n\
                 client_secret_file = \"{SECRET_FILE}\""
            ),
            "mailgun" => format!("domain = \"mg.example.com\"\napi_key_file = \"{SECRET_FILE}\""),
            _ => format!("api_key_file = \"{SECRET_FILE}\""),
        };
        format!(
            "[channels.email]\nproviders = [\"main\"]\n[providers.main]\nkind = \"{kind}\"\nurl = \"http://{address}\"\n\
             from = \"Shop <shop@example.com>\"\nconnections = {PROVIDER_CONNECTIONS}\n{credentials}\n"
        )
    }

    /// Leaves all requests unanswered until the guard is dropped.
    pub(crate) async fn hold_responses(&self) -> RwLockWriteGuard<'_, ()> {
        self.state.response_gate.write().await
    }

    pub(crate) fn answered_count(&self) -> usize {
        self.state.answered_count.load(Ordering::Relaxed)
    }

    /// Waits until `count` emails have been answered since the start. Fails if there are more.
    pub(crate) async fn wait_for_count(&self, count: usize) -> Result<()> {
        let answered_count = wait_for_count("emails", count, async || Ok(self.answered_count())).await?;
        ensure!(answered_count == count, "received {answered_count} emails, expected {count}");
        Ok(())
    }

    pub(crate) fn peak_concurrency(&self) -> usize {
        self.state.peak_in_flight_count.load(Ordering::Relaxed)
    }

    pub(crate) fn first_body(&self) -> Option<Bytes> {
        self.state.first_body.get().cloned()
    }

    /// Reports the arrival of each later email that contains [`WATCHED_MARKER`].
    pub(crate) fn watch_arrivals(&self) -> watch::Receiver<Instant> {
        self.state.watched_arrival_sender.subscribe()
    }
}

type JsonResponse = (StatusCode, [(HeaderName, &'static str); 1], &'static str);

const fn json_response(status: StatusCode, body: &'static str) -> JsonResponse {
    (status, [(CONTENT_TYPE, "application/json")], body)
}

async fn receive_email(State(state): State<Arc<SinkState>>, body: Bytes) -> JsonResponse {
    if std::str::from_utf8(&body).is_ok_and(|text| text.contains(WATCHED_MARKER)) {
        state.watched_arrival_sender.send_replace(Instant::now());
    }
    state.first_body.get_or_init(|| body);
    let in_flight_count = state.in_flight_count.fetch_add(1, Ordering::Relaxed) + 1;
    state.peak_in_flight_count.fetch_max(in_flight_count, Ordering::Relaxed);
    drop(state.response_gate.read().await);
    if !state.response_delay.is_zero() {
        tokio::time::sleep(state.response_delay).await;
    }
    state.in_flight_count.fetch_sub(1, Ordering::Relaxed);
    state.answered_count.fetch_add(1, Ordering::Relaxed);
    json_response(state.api.status, state.api.body)
}
