//! Calls the real adapter of every provider kind against a failing server, and records how it classifies the failure.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use belfry::config::{Config, ConfigSources, PROVIDER_KINDS};
use belfry_core::message::{Address, OutgoingMessage, PushSettings, RenderedContent};
use belfry_core::ports::clock::Clock;
use belfry_core::slack::connections::{Connection, ConnectionRef, Connections};
use belfry_core::system::SystemClock;
use belfry_domain::{ChannelKind, Outcome, ReasonCode};
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, RetainedState};
use belfry_providers::web_push::vapid;
use belfry_test_support::apns_sim::provider_token::SimKey;
use belfry_test_support::apns_sim::tls::SimTls;
use belfry_test_support::fcm_sim::FcmSim;
use belfry_test_support::mail::{leased_call, outgoing_email, plain_email};
use belfry_test_support::ports::closed_address;
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use belfry_test_support::web_push_sim::{AlpnProtocol, PushService};
use futures::future::BoxFuture;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::Traits;
use crate::sim::accept_path::Intent;
use crate::sim::scenario::SimRun;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    RefusedConnection,
    Status(u16),
    /// A 503 that asks for a retry after one second.
    RetryAfter,
    Timeout,
}

impl Fault {
    pub const ALL: [Self; 6] = [
        Self::RefusedConnection,
        Self::Status(429),
        Self::Status(500),
        Self::Status(503),
        Self::RetryAfter,
        Self::Timeout,
    ];

    /// Whether a call that ended with `code` reached this fault, and did not fail earlier.
    pub const fn explains(self, code: ReasonCode) -> bool {
        match self {
            Self::RefusedConnection => matches!(code, ReasonCode::Unreachable),
            Self::Status(429) => matches!(code, ReasonCode::RateLimited),
            Self::Status(_) | Self::RetryAfter => {
                matches!(
                    code,
                    ReasonCode::ProviderFailed | ReasonCode::TryLater | ReasonCode::CutAfter | ReasonCode::RateLimited
                )
            }
            Self::Timeout => matches!(code, ReasonCode::TimedOutAfter),
        }
    }
}

/// The kinds that call nothing outside Belfry.
const LOCAL_KINDS: [&str; 2] = ["inbox", "outbox"];

/// Returns the settings of a kind, in which `URL` stands for the failing server and `TOKEN_URL` for a working one.
fn settings(kind: &str) -> String {
    let email_api = "url = 'URL'\nfrom = 'shop@example.com'";
    let phone = "url = 'URL'\nfrom = '+46700000001'\ncountries = ['SE']";
    match kind {
        "smtp" => "url = 'URL'\nfrom = 'shop@example.com'".into(),
        "sendgrid" | "postmark" | "resend" => format!("{email_api}\napi_key_file = 'secret'"),
        "mailgun" => format!("{email_api}\napi_key_file = 'secret'\ndomain = 'example.com'"),
        "ses" => format!("{email_api}\nregion = 'eu-west-1'\naccess_key_id = 'AKID'\nsecret_access_key_file = 'secret'"),
        "graph" => format!(
            "{email_api}\noauth2 = {{ token_url = 'TOKEN_URL', client_id = 'id', client_secret_file = 'secret', \
             ca_file = 'ca.pem' }}"
        ),
        "apns" => {
            "url = 'URL'\ntopic = 'com.example.shop'\nteam_id = 'TEAM000001'\nkey_id = 'KEY0000001'\nkey_file = 'apns.p8'"
                .into()
        }
        "fcm" => "url = 'URL'\nservice_account_file = 'firebase.json'".into(),
        "web_push" => "vapid_key_file = 'vapid.pem'\nsubject = 'mailto:ops@example.com'\nallow_internal = true".into(),
        "expo" | "slack_app" => "url = 'URL'".into(),
        "twilio" | "twilio_whatsapp" => format!("{phone}\naccount_sid = 'AC{:032}'\nauth_token_file = 'secret'", 0),
        "http_sms" => format!("{phone}\nbody = {{ to = '{{to}}', text = '{{text}}' }}"),
        "whatsapp" => format!(
            "{phone}\nphone_number_id = '1001'\naccess_token_file = 'secret'\napp_secret_file = 'secret'\n\
             verify_token_file = 'secret'"
        ),
        "chat" => "origins.slack = ['URL']".into(),
        "webhook" => "keys_file = 'webhook-key'\nallow_networks = ['127.0.0.0/8']".into(),
        _ => panic!("add the kind {kind} to this table, or to LOCAL_KINDS"),
    }
}

/// Returns every kind of provider that calls out.
pub fn kinds() -> impl Iterator<Item = (&'static str, ChannelKind)> {
    let remote_kinds = PROVIDER_KINDS.iter().filter(|kind| !LOCAL_KINDS.contains(&kind.name));
    remote_kinds.map(|kind| (kind.name, (kind.channel)().unwrap()))
}

/// The keys and certificates that the providers need.
pub struct Credentials {
    dir: TempDir,
    tls: SimTls,
    token_url: String,
    subscription: Value,
}

impl Credentials {
    pub async fn create() -> Self {
        let tls = SimTls::new();
        let token_url = format!("{}/token", start_https_server(&tls, Fault::Status(500)).await);
        let mut service_account: Value = serde_json::from_str(&FcmSim::start().await.key_file()).unwrap();
        service_account["token_uri"] = token_url.clone().into();
        let vapid_pem = vapid::generate().pem.expose_secret().to_owned();
        let push_service = PushService::start(AlpnProtocol::Http2, 0).await;
        let subscription = push_service.subscribe(&vapid::public_key_from_pem(&vapid_pem).unwrap());
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("secret", "0123456789abcdef0123456789abcdef".to_owned()),
            ("webhook-key", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw".to_owned()),
            ("ca.pem", tls.ca_pem.clone()),
            ("apns.p8", SimKey::new("TEAM000001", "KEY0000001").pem),
            ("firebase.json", service_account.to_string()),
            ("vapid.pem", vapid_pem),
        ] {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        Self { dir, tls, token_url, subscription: serde_json::from_str(&subscription).unwrap() }
    }

    /// Loads a configuration with one provider, named `p`.
    fn load_config(&self, (kind, channel): (&str, ChannelKind), fault: Fault, url: &str) -> Config {
        let timeout = match (fault, kind) {
            (Fault::Timeout, "smtp") => "timeouts.end_of_data = '5s'",
            (Fault::Timeout, _) => "timeouts.response = '5s'",
            _ => "",
        };
        let timeout = format!("{timeout}\ntimeouts.connect = '5m'");
        // With a CA, SMTP would require STARTTLS.
        let ca = if kind == "smtp" { "" } else { "ca_file = 'ca.pem'" };
        let settings = settings(kind).replace("TOKEN_URL", &self.token_url).replace("URL", url);
        let text = format!(
            "http.public_url = 'https://notify.example.com'\nchannels.{channel}.providers = ['p']\n\
             [providers.p]\nkind = '{kind}'\n{ca}\n{settings}\n{timeout}"
        );
        let file = self.dir.path().join(format!("{kind}-{fault:?}.toml"));
        std::fs::write(&file, text.replace("_file = '", &format!("_file = '{}/", self.dir.path().display()))).unwrap();
        Config::load(&ConfigSources { file: Some(file), env: BTreeMap::new() }).unwrap()
    }

    fn message(&self, (kind, channel): (&str, ChannelKind), url: &str) -> OutgoingMessage {
        let push =
            |payload: Value| RenderedContent::Push { payload: payload.to_string(), settings: PushSettings::default() };
        let chat = RenderedContent::Chat { text: "Hello".into(), blocks: None };
        let (address, message) = match channel {
            ChannelKind::Email => ("ann@example.com".into(), RenderedContent::Email(Box::new(plain_email()))),
            ChannelKind::Apns => ("ab".repeat(32), push(json!({"aps": {"alert": "Hello"}}))),
            ChannelKind::Fcm => ("ab".repeat(32), push(json!({"notification": {"body": "Hello"}}))),
            ChannelKind::Expo => ("ExponentPushToken[abc]".into(), push(json!({"body": "Hello"}))),
            ChannelKind::WebPush => {
                let subscription = json!({"endpoint": format!("{url}/push"), "keys": self.subscription["keys"]});
                (subscription.to_string(), push(json!({"title": "Hello"})))
            }
            ChannelKind::Sms => ("+46701234567".into(), RenderedContent::Sms { text: "Hello".into(), from: None }),
            ChannelKind::WhatsApp => {
                ("+46701234567".into(), RenderedContent::WhatsApp { payload: json!({"text": "Hello"}).to_string() })
            }
            ChannelKind::Chat if kind == "slack_app" => ("slack:C0123456789".into(), chat),
            ChannelKind::Chat => (format!("{url}/hook"), chat),
            ChannelKind::Webhook => (format!("{url}/hook"), RenderedContent::Webhook { body: "{}".into() }),
            ChannelKind::Inbox => unreachable!("the inbox calls nothing"),
        };
        let created_at = SystemClock.now();
        let expires_at = created_at.plus(super::HOUR);
        OutgoingMessage {
            channel,
            address: Address(address),
            message,
            date: created_at,
            expires_at,
            ..outgoing_email(plain_email())
        }
    }

    /// Builds an adapter whose server has `fault`. Returns what the engine needs to know of it, and a call to await.
    pub async fn prepare_call(&self, kind: (&str, ChannelKind), fault: Fault) -> (Traits, BoxFuture<'static, Outcome>) {
        let smtp_server = SmtpStub::start(smtp_script(fault)).await;
        let url = match (kind.0, fault) {
            ("smtp", Fault::RefusedConnection) => {
                smtp_server.url().replace(&smtp_server.address().to_string(), &closed_address())
            }
            ("smtp", _) => smtp_server.url(),
            (_, Fault::RefusedConnection) => format!("https://{}", closed_address()),
            _ => start_https_server(&self.tls, fault).await,
        };
        let config = self.load_config(kind, fault, &url);
        // The Slack app reads its token from a store, for the brand of a stored notification.
        let run = super::new_run();
        let (vault, notification) = (run.node_accept_path(1).vault, stored_notification(&run).await);
        let connection = Connection {
            token: "xoxb-1".into(),
            team_id: "T1".into(),
            team_name: "Acme".into(),
            scopes: vec!["chat:write".into()],
            connected_at: SystemClock.now(),
            revoked_at: None,
        };
        Connections(vault.clone()).put(&ConnectionRef::from_notification(&notification), &connection).await.unwrap();
        let retained_state = RetainedState::default();
        let context = BuildContext {
            vault: Some(vault),
            callback_url: config.callback_url("p"),
            ..BuildContext::standalone(Arc::new(SystemClock), &retained_state)
        };
        let BuiltProvider { adapter, concurrency } = config.providers["p"].settings.build(&context).unwrap();
        let (message, mut call) = (self.message(kind, &url), leased_call());
        call.notification = Some(Box::new(notification));
        let traits = Traits::of(&*adapter, &message.address, concurrency);
        let outcome = async move {
            let _keep_running = smtp_server;
            adapter.send(&message, &call).await
        };
        (traits, Box::pin(outcome))
    }
}

async fn stored_notification(run: &SimRun) -> belfry_domain::Notification {
    let mut path = run.node_accept_path(1);
    path.store = run.store.clone();
    let intent = Intent { class: "receipt", channel: ChannelKind::Email, ..run.plan.intents[0].clone() };
    run.read_record(path.submit(&intent).await.unwrap()).unwrap().notification
}

/// SMTP's counterparts of the HTTP faults.
fn smtp_script(fault: Fault) -> SmtpScript {
    let (stage, action) = match fault {
        Fault::Status(429) => (SmtpStage::Mail, SmtpAction::Reply("451 4.7.28 Rate limit exceeded".into())),
        Fault::Status(500) => (SmtpStage::Dot, SmtpAction::Reply("451 4.3.0 Local error".into())),
        Fault::RetryAfter => (SmtpStage::Greeting, SmtpAction::ReplyThenClose("421 4.3.0 Not available".into())),
        Fault::Timeout => (SmtpStage::Dot, SmtpAction::Stall),
        Fault::Status(_) | Fault::RefusedConnection => (SmtpStage::Dot, SmtpAction::Disconnect),
    };
    SmtpScript::default().always(stage, action)
}

/// Starts a server that issues access tokens at `/token`, and fails every other request. Returns its URL.
async fn start_https_server(tls: &SimTls, fault: Fault) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let mut tls_config = Arc::unwrap_or_clone(tls.server_config(false));
    tls_config.alpn_protocols.push(b"http/1.1".to_vec());
    let acceptor = TlsAcceptor::from(Arc::new(tls_config));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let service = hyper::service::service_fn(move |request| respond(request, fault));
            tokio::spawn(async move {
                let server = hyper_util::server::conn::auto::Builder::new(TokioExecutor::new());
                drop(server.serve_connection(TokioIo::new(stream), service).await);
            });
        }
    });
    url
}

async fn respond(request: Request<Incoming>, fault: Fault) -> Result<Response<String>, Infallible> {
    let is_token_request = request.uri().path() == "/token";
    drop(axum::body::to_bytes(axum::body::Body::new(request.into_body()), usize::MAX).await);
    let response = Response::builder();
    let response = match fault {
        _ if is_token_request => {
            response.body(json!({"access_token": "token", "token_type": "Bearer", "expires_in": 3600}).to_string())
        }
        Fault::Status(status) => response.status(status).body(String::new()),
        Fault::RetryAfter => response.status(503).header("retry-after", "1").body(String::new()),
        Fault::Timeout | Fault::RefusedConnection => std::future::pending().await,
    };
    Ok(response.unwrap())
}
