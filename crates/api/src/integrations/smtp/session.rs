//! Handles one SMTP connection: RFC 5321 with STARTTLS (RFC 3207), AUTH (RFC 4954), SIZE, PIPELINING, 8BITMIME and
//! SMTPUTF8.

use std::future::Future;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::observe::{SmtpEvent, TelemetryEvent};
use belfry_core::policy::integrations::{MAX_SMTP_RECIPIENTS, SmtpRules};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::MonotonicTime;
use belfry_request::address;
use belfry_service::integrations::mail;
use secrecy::{ExposeSecret as _, SecretString};
use smtp_proto::{AUTH_LOGIN, AUTH_PLAIN, Request};
use tokio::net::TcpStream;

use super::connection::{DataResult, SmtpConnection};
use super::reply;
use crate::integrations::relay;
use crate::problem::{Code, Problem};
use crate::request::body::MAX_BODY_WITH_ATTACHMENTS_BYTES;
use crate::state::SharedApi;
use crate::state::body_budget::{BodySender, BodySize, ReceiveReservation};
use crate::state::rate_limit::RateLimitHeaders;

const MAX_FAILED_LOGINS: u8 = 3;
/// Maximum commands between two emails: enough for the maximum number of recipients, plus as many rejected ones.
const MAX_COMMANDS_PER_EMAIL: usize = 2 * MAX_SMTP_RECIPIENTS + 100;
const OK_REPLY: &str = "250 2.0.0 OK";
const TIMED_OUT: Disconnect = Disconnect(Some("421 4.4.2 Timed out"));

/// Ends the connection, with a final reply if the client can still receive one.
struct Disconnect(Option<&'static str>);

struct Session {
    api: SharedApi,
    connection: SmtpConnection,
    /// The SMTP settings as of when the client connected.
    rules: SmtpRules,
    connected_at: MonotonicTime,
    is_tls: bool,
    has_received_ehlo: bool,
    /// The API key. It is authenticated again for each email, so that a revoked key does not keep working on pooled
    /// connections.
    api_key: Option<SecretString>,
    /// The sender that this connection's emails are charged to in the body memory budget.
    sender: BodySender,
    failed_login_count: u8,
    command_count: usize,
    /// The recipients so far; `None` before MAIL.
    envelope_recipients: Option<Vec<String>>,
}

pub(super) async fn run(stream: TcpStream, api: SharedApi) {
    let mut session = Session {
        rules: (api.deps.policy)().integrations.smtp.clone(),
        connected_at: api.deps.clock.monotonic(),
        api,
        connection: SmtpConnection::new(stream),
        is_tls: false,
        has_received_ehlo: false,
        api_key: None,
        sender: BodySender::Anonymous,
        failed_login_count: 0,
        command_count: 0,
        envelope_recipients: None,
    };
    let mut session_result = session.write_reply("220 belfry ESMTP").await;
    while session_result.is_ok() {
        match session.process_command().await {
            Ok(None) => {}
            Ok(Some(tls_config)) => {
                let timeout = session.io_timeout();
                let Ok(connection) = with_timeout(timeout, session.connection.upgrade_to_tls(tls_config)).await else {
                    return;
                };
                // RFC 3207, 4.2: discard all state from before the handshake.
                session = Session {
                    connection,
                    is_tls: true,
                    has_received_ehlo: false,
                    envelope_recipients: None,
                    ..session
                };
            }
            Err(disconnect) => session_result = Err(disconnect),
        }
    }
    if let Err(Disconnect(Some(final_reply))) = session_result {
        let send_and_close = async {
            session.connection.write_reply(final_reply).await?;
            session.connection.close().await
        };
        with_timeout(Duration::from_secs(1), send_and_close).await.ok();
    }
}

async fn with_timeout<T>(
    timeout: Duration,
    operation: impl Future<Output = std::io::Result<T>>,
) -> Result<T, Disconnect> {
    tokio::time::timeout(timeout, operation).await.map_err(|_| TIMED_OUT)?.map_err(|_| Disconnect(None))
}

impl Session {
    /// Returns the timeout for the next read or write. Until the client logs in, the timeout counts from when it
    /// connected; otherwise unauthenticated clients could occupy all connections.
    fn io_timeout(&self) -> Duration {
        let elapsed = if self.api_key.is_some() {
            Duration::ZERO
        } else {
            self.api.deps.clock.monotonic().saturating_sub(self.connected_at)
        };
        self.rules.command_timeout.saturating_sub(elapsed)
    }

    async fn write_reply(&mut self, reply: &str) -> Result<(), Disconnect> {
        with_timeout(self.io_timeout(), self.connection.write_reply(reply)).await
    }

    async fn read_line(&mut self) -> Result<Vec<u8>, Disconnect> {
        let timeout = self.io_timeout();
        let line = tokio::select! {
            biased;
            () = self.api.deps.drain.begun() => return Err(Disconnect(Some("421 4.3.2 Shutting down"))),
            line = with_timeout(timeout, self.connection.read_line()) => line?,
        };
        if line.ends_with(b"\n") { Ok(line) } else { Err(Disconnect(Some("421 4.5.2 Line too long"))) }
    }

    fn record_event(&self, event: SmtpEvent) {
        self.api.deps.telemetry.record(&TelemetryEvent::SmtpIn(event));
    }

    const fn requires_starttls(&self) -> bool {
        self.rules.tls.is_some() && !self.is_tls
    }

    /// Reads one command and writes its reply. Returns the TLS configuration if a handshake must follow.
    async fn process_command(&mut self) -> Result<Option<std::sync::Arc<rustls::ServerConfig>>, Disconnect> {
        let line = self.read_line().await?;
        self.command_count += 1;
        if self.command_count > MAX_COMMANDS_PER_EMAIL {
            return Err(Disconnect(Some("421 4.7.0 Too many commands without an email")));
        }
        let reply = match Request::parse(&mut line.iter()) {
            Ok(Request::StartTls) if self.requires_starttls() => {
                self.write_reply("220 2.0.0 Go ahead").await?;
                return Ok(self.rules.tls.clone());
            }
            Ok(request) => self.handle_request(request.into_owned()).await?,
            Err(smtp_proto::Error::UnknownCommand) => "500 5.5.1 Unknown command".into(),
            Err(_) => "501 5.5.4 Invalid address or parameter".into(),
        };
        self.write_reply(&reply).await.map(|()| None)
    }

    async fn handle_request(&mut self, request: Request<String>) -> Result<String, Disconnect> {
        let reply = match request {
            Request::Ehlo { .. } => {
                (self.has_received_ehlo, self.envelope_recipients) = (true, None);
                let last_extension = if self.requires_starttls() { "STARTTLS" } else { "AUTH PLAIN LOGIN" };
                let size_extension = format!("SIZE {MAX_BODY_WITH_ATTACHMENTS_BYTES}");
                let ehlo_lines =
                    ["belfry", &size_extension, "PIPELINING", "8BITMIME", "SMTPUTF8", "ENHANCEDSTATUSCODES"];
                return Ok(format!("250-{}\r\n250 {last_extension}", ehlo_lines.join("\r\n250-")));
            }
            Request::Helo { .. } | Request::Rset => {
                self.envelope_recipients = None;
                OK_REPLY
            }
            Request::Noop { .. } => OK_REPLY,
            Request::Quit => return Err(Disconnect(Some("221 2.0.0 Bye"))),
            _ if self.requires_starttls() => "530 5.7.0 Must issue a STARTTLS command first",
            Request::Auth { .. } if !self.has_received_ehlo || self.api_key.is_some() => {
                "503 5.5.1 AUTH is allowed only once, after EHLO"
            }
            Request::Auth { mechanism, initial_response } => self.log_in(mechanism, initial_response).await?,
            Request::Mail { .. } if self.api_key.is_none() => {
                "530 5.7.0 Authentication required; use an API key as the password"
            }
            Request::Mail { .. } if self.envelope_recipients.is_some() => {
                "503 5.5.1 A mail transaction is already in progress"
            }
            Request::Mail { from } if from.size > MAX_BODY_WITH_ATTACHMENTS_BYTES => "552 5.3.4 The email is too large",
            Request::Mail { .. } => {
                self.envelope_recipients = Some(Vec::new());
                "250 2.1.0 OK"
            }
            Request::Rcpt { to } => self.add_recipient(to.address),
            Request::Data => return self.receive_email().await,
            Request::Vrfy { .. } => "252 2.5.0 Cannot verify the address",
            _ => "502 5.5.1 Command not implemented",
        };
        Ok(reply.to_owned())
    }

    fn add_recipient(&mut self, recipient: String) -> &'static str {
        // An email with more recipients than the key's rate limit burst would fail permanently after DATA. Rejecting
        // the excess recipients here makes the client split the email.
        let max_recipients = (self.api.deps.rate_limit)()
            .map_or(usize::MAX, |rate_limit| rate_limit.burst() as usize)
            .min(MAX_SMTP_RECIPIENTS);
        match &mut self.envelope_recipients {
            None => "503 5.5.1 Send MAIL first",
            Some(_) if address::parse_email(&recipient).is_err() => "553 5.1.3 Invalid recipient address",
            Some(recipients) if recipients.len() >= max_recipients => {
                "452 4.5.3 Too many recipients; send to the rest separately"
            }
            Some(recipients) => {
                if !recipients.contains(&recipient) {
                    recipients.push(recipient);
                }
                "250 2.1.5 OK"
            }
        }
    }

    /// Returns the decoded initial response sent with AUTH; if there was none, sends `challenge` and reads the client's
    /// response.
    async fn read_auth_response(
        &mut self,
        initial_response: String,
        challenge: &str,
    ) -> Result<Option<String>, Disconnect> {
        let mut base64_response = initial_response.into_bytes();
        if base64_response.is_empty() {
            self.write_reply(challenge).await?;
            base64_response = self.read_line().await?;
        }
        Ok(STANDARD.decode(base64_response.trim_ascii()).ok().and_then(|decoded| String::from_utf8(decoded).ok()))
    }

    async fn log_in(&mut self, mechanism: u64, initial_response: String) -> Result<&'static str, Disconnect> {
        let password = match mechanism {
            AUTH_PLAIN => self
                .read_auth_response(initial_response, "334 ")
                .await?
                .and_then(|credentials| Some(credentials.splitn(3, '\0').nth(2)?.to_owned())),
            AUTH_LOGIN => match self.read_auth_response(initial_response, "334 VXNlcm5hbWU6").await? {
                Some(_) => self.read_auth_response(String::new(), "334 UGFzc3dvcmQ6").await?,
                None => None,
            },
            _ => return Ok("504 5.5.4 Only the PLAIN and LOGIN mechanisms are supported"),
        };
        let Some(password) = password else { return Ok("501 5.5.2 Cannot decode the credentials as base64") };
        let refusal_reply = match self.api.authenticate_token(&password).await {
            Ok(identity) if identity.key.only.is_some() => "535 5.7.8 A restricted API key cannot send over SMTP",
            Ok(identity) if identity.key.permissions.contains(&KeyPermission::Send) => {
                self.api_key = Some(password.into());
                self.sender = identity.sender;
                return Ok("235 2.7.0 Authentication successful");
            }
            Ok(_) => "535 5.7.8 The API key lacks the send permission",
            Err(problem) if problem.code == Code::Unauthenticated => "535 5.7.8 The password is not a valid API key",
            Err(_) => return Ok("454 4.7.0 Temporary authentication failure; try again later"),
        };
        self.record_event(SmtpEvent::LoginRefused);
        self.failed_login_count += 1;
        if self.failed_login_count > MAX_FAILED_LOGINS {
            Err(Disconnect(Some("421 4.7.0 Too many failed logins")))
        } else {
            Ok(refusal_reply)
        }
    }

    async fn receive_email(&mut self) -> Result<String, Disconnect> {
        let Some(envelope) = self.envelope_recipients.take_if(|recipients| !recipients.is_empty()) else {
            return Ok("503 5.5.1 Send MAIL and RCPT first".into());
        };
        self.write_reply("354 End data with <CRLF>.<CRLF>").await?;
        let reservation = self.api.deps.limits.body_budget.start_receiving(self.sender.clone());
        let reply = match with_timeout(self.rules.message_timeout, self.connection.read_email(reservation)).await? {
            DataResult::TooLarge => "552 5.3.4 The email is too large".into(),
            DataResult::NoCapacity => "452 4.3.1 Too many large emails at once; try again later".into(),
            DataResult::Email(raw_email, receive_reservation) => self
                .accept_email(raw_email, receive_reservation, envelope)
                .await
                .unwrap_or_else(|problem| reply::format_rejected(&problem)),
        };
        self.command_count = 0;
        self.record_event(match reply.as_bytes().first() {
            Some(b'2') => SmtpEvent::Accepted,
            Some(b'4') => SmtpEvent::Deferred,
            _ => SmtpEvent::Refused,
        });
        Ok(reply)
    }

    async fn accept_email(
        &self,
        raw_email: Vec<u8>,
        receive_reservation: ReceiveReservation,
        recipients: Vec<String>,
    ) -> Result<String, Problem> {
        let api = &self.api;
        let identity =
            api.authenticate_token(self.api_key.as_ref().map_or("", |secret| secret.expose_secret())).await?;
        api.charge_rate_limit(
            &identity.key.hash,
            &RateLimitHeaders::default(),
            u32::try_from(recipients.len()).unwrap_or(u32::MAX),
        )?;
        let (limits, cost) = (&api.deps.limits, BodySize::measure(&raw_email).processing_cost());
        let _processing_reservation =
            limits.body_budget.reserve_processing(&self.sender, cost, limits.body_deadline).await?;
        drop(receive_reservation);
        let (rules, fallback_key) =
            ((api.deps.policy)().integrations.smtp.clone(), api.features.integrations.random_idempotency_key());
        let parse_result =
            tokio::task::spawn_blocking(move || mail::parse_email(&raw_email, &recipients, &rules, fallback_key)).await;
        let message = match parse_result.unwrap_or(Err("it cannot be parsed")) {
            Ok(message) => message,
            Err(reason) => return Ok(format!("554 5.6.0 The email was rejected: {reason}")),
        };
        Ok(reply::format_accepted(&relay(api, &*api.caller(&identity).await?, message).await?))
    }
}
