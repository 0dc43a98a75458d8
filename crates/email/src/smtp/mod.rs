//! SMTP email provider: builds the message, drives the session and classifies the result.
//!
//! Each transaction has one recipient. To, Cc and Bcc are separate deliveries, so one refused address never affects
//! another. Every wait has its own timeout. Before the final dot nothing can have been sent; after it, only the
//! server's reply proves that the message was not accepted.

pub mod classify;
pub mod config;
mod connection;
mod kind;
mod line_stream;
mod login;
mod pool;
pub mod redact;
pub mod reply;
pub(crate) mod settings;
mod validation;
pub mod vendor;

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::crypto::mail_mark::MarkKey;
use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::MailReceiptSource;
use belfry_core::ports::provider::{CallContext, Provider, ProviderCheckError, UpstreamService};
use belfry_core::system::SystemClock;
use belfry_domain::outcome::{DuplicateProtection, Outcome, Reason, ReasonCode};
use belfry_provider_kit::kind::{DomainKey, RetainedState};
use belfry_provider_kit::oauth2::AccessTokenError;
use belfry_provider_kit::setting::{ConfigError, config_error};

use self::classify::{SmtpPhase, SmtpStepResult, classify, is_stale_connection, may_be_connection_limit};
use self::config::SmtpConfig;
use self::connection::{SmtpConnection, SmtpError};
use self::login::{LoginSource, SmtpLogin};
use self::pool::SmtpPool;
use self::redact::Redactions;
use self::reply::Reply;
use self::settings::SmtpSettings;
use crate::domain_keys::DomainSigners;
use crate::mime::{BuiltMail, MailBuildError, build};
use crate::receipts::tracking::Tracking;

/// A `[providers.<name>]` of kind `smtp`.
pub struct SmtpProvider {
    settings: Arc<SmtpSettings>,
    pool: SmtpPool,
    login: LoginSource,
    mark_key: Option<MarkKey>,
    domain_signers: DomainSigners,
}

impl SmtpProvider {
    /// Parses and validates the configuration, including its key and certificate files, without connecting.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn new(config: &SmtpConfig) -> Result<Self, ConfigError> {
        Self::with_state(config, Arc::new(SystemClock), &RetainedState::default())
    }

    /// Like [`Self::new`], with a clock for OAuth token expiry and state that preserves a rotated refresh token.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn with_state(
        config: &SmtpConfig,
        clock: Arc<dyn Clock>,
        retained_state: &RetainedState,
    ) -> Result<Self, ConfigError> {
        let settings = Arc::new(SmtpSettings::from_config(config, clock.clone(), retained_state)?);
        let login = LoginSource::new(config, settings.login.as_ref(), clock, retained_state)?;
        Ok(Self {
            pool: SmtpPool::new(settings.clone()),
            login,
            settings,
            mark_key: None,
            domain_signers: DomainSigners::default(),
        })
    }

    /// Sets the key that signs each message's tracking mark. It is used only if `receipts` is configured.
    #[must_use]
    pub fn with_mark_key(self, key: MarkKey) -> Self {
        Self { mark_key: Some(key), ..self }
    }

    /// Sets per-domain DKIM keys. Each replaces the provider's own key for email whose From is in its domain.
    ///
    /// # Errors
    /// A [`ConfigError`] if a key is invalid.
    pub fn with_domain_keys(self, keys: &[DomainKey]) -> Result<Self, ConfigError> {
        let domain_signers = DomainSigners::new(keys, self.settings.vendor.replaced_headers())
            .map_err(|problem| config_error("dkim", format!("a key in [senders] {problem}")))?;
        Ok(Self { domain_signers, ..self })
    }

    /// Returns every configuration error that would make [`Self::new`] fail, including errors in key and certificate
    /// files, without connecting.
    #[must_use]
    pub fn config_errors(config: &SmtpConfig) -> Vec<ConfigError> {
        SmtpSettings::config_errors(config)
    }

    /// Returns the server this provider connects to, such as `mail.example.com:587`.
    #[must_use]
    pub fn display_target(&self) -> String {
        let SmtpSettings { host, port, .. } = &*self.settings;
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }

    /// Connects, starts TLS, authenticates and quits; used by `doctor`.
    ///
    /// # Errors
    /// The reason a message could not be sent right now.
    pub async fn check(&self) -> Result<(), ProviderCheckError> {
        let mut login = None;
        let session = async {
            let mut connection = self.open_connection(&mut login).await?;
            connection.noop(&self.settings.timeouts).await?;
            Ok::<_, SessionError>(connection)
        };
        let result = session.await;
        let connection = result.map_err(|error| match error {
            SessionError::Smtp(SmtpError { phase, result, detail }) => {
                let reason = classify(phase, &result, &credential_redactions(login.as_deref())).reason().clone();
                ProviderCheckError { reason, detail }
            }
            SessionError::Token(error) => error.into(),
        })?;
        connection.quit().await;
        Ok(())
    }

    /// Builds the message exactly as `send` would write it, for previews and tests.
    ///
    /// # Errors
    /// A [`MailBuildError`] if the message can never be sent.
    pub fn build(&self, outgoing: &OutgoingMessage) -> Result<BuiltMail, MailBuildError> {
        let RenderedContent::Email(mail) = &outgoing.message else { return Err(MailBuildError::NotAMail) };
        let SmtpSettings { sender, signer, receipts, idempotency, vendor, .. } = &*self.settings;
        let tracking = receipts
            .as_ref()
            .zip(self.mark_key.as_ref())
            .map(|(settings, key)| (settings, Tracking::new(key, outgoing)));
        let tracking_headers =
            tracking.map(|(settings, tracking)| settings.tracking_headers(tracking, &mail.headers)).unwrap_or_default();
        let mut provider_headers =
            Vec::from_iter(tracking_headers.iter().map(|(name, value)| (&**name, value.clone())));
        provider_headers
            .extend(idempotency.as_ref().map(|config| (config.header.as_str(), outgoing.send_key.to_string())));
        provider_headers.extend(vendor.keep_message_id_header());
        let domain_signer = |from: &str| self.domain_signers.find(&outgoing.tenant, from);
        let signer = match &mail.from {
            Some(from) => domain_signer(&from.email.0).or(signer.as_ref()),
            None => signer.as_ref().or_else(|| domain_signer(sender.address.as_str())),
        };
        let built_mail = build(mail, outgoing, sender, signer, &provider_headers)?;
        Ok(match tracking.and_then(|(settings, tracking)| settings.return_path(&tracking.mark)) {
            Some(from) => BuiltMail { from, ..built_mail },
            None => built_mail,
        })
    }

    /// Opens a connection and logs in. If the login is refused and newer credentials are available, tries once more
    /// with those. Sets `login` to the credentials that were sent last.
    async fn open_connection(&self, login: &mut Option<Arc<SmtpLogin>>) -> Result<SmtpConnection, SessionError> {
        *login = self.login.current().await?;
        let error = match SmtpConnection::open(&self.settings, login.as_deref()).await {
            Ok(connection) => return Ok(connection),
            Err(error) => error,
        };
        let is_refusal = matches!(&error.result, SmtpStepResult::Reply(reply) if reply.class() == 5);
        if error.phase == SmtpPhase::Auth
            && is_refusal
            && let Some(refused) = login.clone()
            && let Some(replacement) = self.login.replace_refused(&refused).await?
        {
            *login = Some(replacement);
            return Ok(SmtpConnection::open(&self.settings, login.as_deref()).await?);
        }
        Err(error.into())
    }

    /// Sends `mail` on a pooled or new connection. Updates `login` if a new connection logs in.
    async fn deliver(
        &self,
        mail: &BuiltMail,
        call: &CallContext,
        login: &mut Option<Arc<SmtpLogin>>,
    ) -> Result<Reply, SessionError> {
        let timeouts = &self.settings.timeouts;
        let pool_exhausted = SmtpError::new(SmtpPhase::Connect, SmtpStepResult::PoolExhausted);
        let _permit = self.pool.acquire_permit(timeouts.command.0).await.ok_or(pool_exhausted)?;
        if let Some(mut pooled_connection) = self.pool.take_idle().await {
            match pooled_connection.deliver(mail, timeouts, call).await {
                // The connection went stale while idle. Retry on a new one within the same attempt.
                Err(error) if is_stale_connection(error.phase, &error.result) => {}
                Err(error)
                    if pooled_connection.has_carried_mail() && may_be_connection_limit(error.phase, &error.result) =>
                {
                    pooled_connection.quit().await;
                }
                result => {
                    self.pool.release(pooled_connection).await;
                    return Ok(result?);
                }
            }
        }
        // Boxed, because the TLS handshake would make the future of every call large.
        let mut new_connection = Box::pin(self.open_connection(login)).await?;
        let result = new_connection.deliver(mail, timeouts, call).await;
        self.pool.release(new_connection).await;
        Ok(result?)
    }
}

/// Why a session ended without the expected reply.
enum SessionError {
    Smtp(SmtpError),
    Token(AccessTokenError),
}

impl From<SmtpError> for SessionError {
    fn from(error: SmtpError) -> Self {
        Self::Smtp(error)
    }
}

impl From<AccessTokenError> for SessionError {
    fn from(error: AccessTokenError) -> Self {
        Self::Token(error)
    }
}

/// Returns the credentials that must be redacted from every server reply, whatever the message.
fn credential_redactions(login: Option<&SmtpLogin>) -> Redactions<'_> {
    Redactions {
        user: login.map_or("", |login| &login.user),
        secrets: login.map_or(&[], |login| &login.secret_encodings),
        ..Redactions::default()
    }
}

#[async_trait]
impl Provider for SmtpProvider {
    /// Duplicates are only prevented if `idempotency` is configured. The Message-ID is the same on every attempt, but
    /// servers need not check it.
    fn duplicate_protection(&self) -> DuplicateProtection {
        self.settings
            .idempotency
            .as_ref()
            .map_or(DuplicateProtection::None, |config| DuplicateProtection::IdempotencyKey(config.window.0))
    }

    fn sends_receipts(&self) -> bool {
        self.settings.receipts.is_some()
    }

    fn mail_receipts(&self) -> Option<&dyn MailReceiptSource> {
        self.settings.receipts.as_ref().map(|receipts| receipts as &dyn MailReceiptSource)
    }

    fn settings_fingerprint(&self) -> Option<String> {
        Some(self.settings.sender.fingerprint())
    }

    fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        UpstreamService::from_message_sender(outgoing, Some(self.settings.sender.address.as_str()))
    }

    fn is_unrecognised_refusal(&self, reason: &Reason) -> bool {
        classify::is_unrecognised_refusal(reason)
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let mail = match self.build(outgoing) {
            Ok(mail) => mail,
            Err(error) => {
                return Outcome::Refused { reason: Reason::with_detail(ReasonCode::RenderFailed, error.to_string()) };
            }
        };
        let mut login = self.login.latest();
        let (phase, result) = match self.deliver(&mail, call, &mut login).await {
            Ok(reply) => (SmtpPhase::Dot, SmtpStepResult::Reply(reply)),
            // The cause can be on this side, such as too many open files.
            Err(SessionError::Smtp(SmtpError { phase: SmtpPhase::Connect, detail: Some(detail), .. })) => {
                let reason = Reason::with_detail(ReasonCode::Unreachable, detail);
                return Outcome::NotAccepted { retry_after: None, reason };
            }
            Err(SessionError::Smtp(SmtpError { phase, result, .. })) => (phase, result),
            Err(SessionError::Token(error)) => return error.outcome,
        };
        let email = if let RenderedContent::Email(email) = &outgoing.message { Some(&**email) } else { None };
        classify(
            phase,
            &result,
            &Redactions { recipient: mail.to.as_str(), mail: email, ..credential_redactions(login.as_deref()) },
        )
    }
}

impl std::fmt::Debug for SmtpProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SmtpProvider({}:{})", self.settings.host, self.settings.port)
    }
}
