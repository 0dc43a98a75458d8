//! Email receipts (delivery, bounce and complaint reports). Each email carries a tracking mark, a signed id by which
//! later reports are matched to its delivery. This module adds the mark and verifies the reports.

pub mod config;
pub mod diagnostic;
mod echo;
pub mod events;
mod header_block;
mod imap;
mod notice;
mod phrases;
pub mod returned_mail;
mod signatures;
pub(crate) mod sns;
mod status;
pub mod tracking;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::mail_mark::DeliveryMark;
use belfry_core::ports::callback::Callback;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::mail_receipts::{BounceMailbox, MailReceiptError, MailReceiptSource, ReceiptPayload};
use belfry_domain::UnixMs;
use belfry_provider_kit::kind::RetainedState;
use belfry_provider_kit::setting::{ConfigError, config_error};
use http::header::CONTENT_TYPE;

use self::config::{ReceiptsConfig, ReceiptsKind};
use self::imap::ImapMailbox;
use self::signatures::{
    MailgunVerifier, PostmarkVerifier, STANDARD_WEBHOOKS_HEADERS, SVIX_HEADERS, SendGridVerifier,
    StandardWebhooksVerifier,
};
use self::sns::SnsVerifier;
use self::tracking::Tracking;
use crate::address::EmailAddress;

/// Maximum length of the return path's local part, so that it fits in 64 characters together with `+` and a mark.
const MAX_LOCAL_PART_LEN: usize = 16;
const DEFAULT_RECEIPT_WAIT: Duration = Duration::from_secs(60);

enum CallbackVerifier {
    Ses(Box<SnsVerifier>),
    SendGrid(SendGridVerifier),
    Postmark(PostmarkVerifier),
    Mailgun(MailgunVerifier),
    Resend(StandardWebhooksVerifier),
    Signed(StandardWebhooksVerifier),
    Disabled,
}

pub(super) struct MailReceipts {
    kind: ReceiptsKind,
    verifier: CallbackVerifier,
    configuration_set: Option<String>,
    return_path: Option<EmailAddress>,
    receipt_wait: Duration,
    imap: Option<ImapMailbox>,
}

impl MailReceipts {
    /// Validates the configuration without connecting. `clock` and `state` serve the mailbox's OAuth tokens.
    pub fn new(config: &ReceiptsConfig, clock: Arc<dyn Clock>, state: &RetainedState) -> Result<Self, ConfigError> {
        let kind = config.kind.ok_or_else(|| {
            config_error(
                "receipts.kind",
                "is required: one of ses, sendgrid, postmark, mailgun, resend, signed or mail",
            )
        })?;
        validate_keys_for_kind(kind, config)?;
        let verifier = match kind {
            ReceiptsKind::Ses => CallbackVerifier::Ses(Box::new(SnsVerifier::new(config)?)),
            ReceiptsKind::Sendgrid => CallbackVerifier::SendGrid(SendGridVerifier::new(config)?),
            ReceiptsKind::Postmark => CallbackVerifier::Postmark(PostmarkVerifier::new(config)?),
            ReceiptsKind::Mailgun => CallbackVerifier::Mailgun(MailgunVerifier::new(config)?),
            ReceiptsKind::Resend => CallbackVerifier::Resend(StandardWebhooksVerifier::new(config, SVIX_HEADERS)?),
            ReceiptsKind::Signed => {
                CallbackVerifier::Signed(StandardWebhooksVerifier::new(config, STANDARD_WEBHOOKS_HEADERS)?)
            }
            ReceiptsKind::Mail => CallbackVerifier::Disabled,
        };
        if config.configuration_set.as_deref().is_some_and(|name| !sns::is_valid_aws_name(name, 64)) {
            return Err(config_error(
                "receipts.configuration_set",
                "must be 1 to 64 letters, digits, hyphens or underscores",
            ));
        }
        let default_wait = if kind == ReceiptsKind::Mail { Duration::ZERO } else { DEFAULT_RECEIPT_WAIT };
        Ok(Self {
            kind,
            verifier,
            configuration_set: config.configuration_set.clone(),
            return_path: config.return_path.as_deref().map(parse_return_path).transpose()?,
            receipt_wait: config.wait.map_or(default_wait, |wait| wait.0),
            imap: config.imap.as_ref().map(|imap| ImapMailbox::new(imap, clock, state)).transpose()?,
        })
    }

    /// Returns the tracking headers, which replace any of the same names in `custom_headers`.
    pub fn tracking_headers(
        &self,
        tracking: Tracking<'_>,
        custom_headers: &[(String, String)],
    ) -> Vec<(String, String)> {
        let configuration_set = self.configuration_set.clone().map(|name| ("X-SES-CONFIGURATION-SET", name));
        let mut headers = echo::metadata_headers(self.kind, tracking, custom_headers);
        headers
            .extend(configuration_set.into_iter().chain([tracking.header()]).map(|(name, value)| (name.into(), value)));
        headers
    }

    /// Returns the envelope sender for the message with this tracking mark, if a return path is configured.
    pub fn return_path(&self, mark: &DeliveryMark) -> Option<EmailAddress> {
        let base = self.return_path.as_ref()?;
        let marked_address = EmailAddress::parse(&format!("{}+{mark}@{}", base.local_part(), base.ascii_domain()));
        Some(marked_address.unwrap_or_else(|_| base.clone()))
    }

    /// Whether a raw bounce or complaint email may be posted as a callback.
    fn accepts_returned_mail(&self) -> bool {
        self.kind == ReceiptsKind::Mail || self.return_path.is_some() || self.imap.is_some()
    }
}

#[async_trait]
impl MailReceiptSource for MailReceipts {
    async fn parse(&self, callback: &Callback<'_>, now: UnixMs) -> Result<ReceiptPayload, MailReceiptError> {
        let content_type = callback.headers.get(CONTENT_TYPE).and_then(|content_type| content_type.as_bytes().get(..8));
        if self.accepts_returned_mail()
            && content_type.is_some_and(|content_type| content_type.eq_ignore_ascii_case(b"message/"))
        {
            return Ok(ReceiptPayload::Mail(returned_mail::parse_returned_mail(callback.body)));
        }
        let (events, single_use_token) = match &self.verifier {
            CallbackVerifier::Ses(sns) => return sns.verify_and_parse(callback.body).await,
            CallbackVerifier::SendGrid(verifier) => {
                (verifier.verify(callback).and_then(|()| events::parse_sendgrid(callback.body))?, None)
            }
            CallbackVerifier::Postmark(verifier) => {
                (verifier.verify(callback).and_then(|()| events::parse_postmark(callback.body))?, None)
            }
            CallbackVerifier::Mailgun(verifier) => {
                let single_use_token = verifier.verify(callback.body, now)?;
                (events::parse_mailgun(callback.body)?, Some(single_use_token))
            }
            CallbackVerifier::Resend(verifier) => {
                (verifier.verify(callback, now).and_then(|()| events::parse_resend(callback.body))?, None)
            }
            CallbackVerifier::Signed(verifier) => {
                (verifier.verify(callback, now).and_then(|()| events::parse_native_format(callback.body))?, None)
            }
            CallbackVerifier::Disabled => return Err(MailReceiptError::Unverified),
        };
        Ok(ReceiptPayload::Events(events, single_use_token))
    }

    fn receipt_wait(&self) -> Duration {
        self.receipt_wait
    }

    fn mailbox(&self) -> Option<&dyn BounceMailbox> {
        self.imap.as_ref().map(|imap| imap as &dyn BounceMailbox)
    }
}

/// Rejects settings that belong to another kind of receipts, so that nobody relies on a check that is not performed.
fn validate_keys_for_kind(kind: ReceiptsKind, config: &ReceiptsConfig) -> Result<(), ConfigError> {
    use ReceiptsKind::{Mailgun, Postmark, Resend, Sendgrid, Ses, Signed};
    const SES_ONLY: &str = "applies only to kind = \"ses\"";
    let (is_ses, kind_uses_secret) = (kind == Ses, matches!(kind, Postmark | Mailgun | Resend | Signed));
    let checks = [
        ("receipts.topics", !config.topics.is_empty() && !is_ses, SES_ONLY),
        ("receipts.configuration_set", config.configuration_set.is_some() && !is_ses, SES_ONLY),
        ("receipts.sns_url", config.sns_url.is_some() && !is_ses, SES_ONLY),
        ("receipts.public_key", config.public_key.is_some() && kind != Sendgrid, "applies only to kind = \"sendgrid\""),
        (
            "receipts.secret_file",
            config.secret.is_some() && !kind_uses_secret,
            "applies only to the kinds postmark, mailgun, resend and signed",
        ),
    ];
    checks
        .into_iter()
        .find(|(_, is_misplaced, _)| *is_misplaced)
        .map_or(Ok(()), |(key, _, problem)| Err(config_error(key, problem)))
}

fn parse_return_path(text: &str) -> Result<EmailAddress, ConfigError> {
    const KEY: &str = "receipts.return_path";
    let address = EmailAddress::parse(text).map_err(|error| config_error(KEY, error.to_string()))?;
    let local = address.local_part();
    if local.len() > MAX_LOCAL_PART_LEN || !local.is_ascii() || local.contains(['+', '"']) {
        return Err(config_error(
            KEY,
            "must have at most 16 ASCII characters and no + before the @, to leave room for the tracking mark",
        ));
    }
    Ok(address)
}
