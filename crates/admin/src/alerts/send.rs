//! Sends one notice to one target, directly to its provider and over separate connections. It bypasses the store,
//! lanes, rate limits, pauses and circuits.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::{ALERT_ID_PREFIX, Address, EmailMessage, Mailbox, OutgoingMessage, RenderedContent};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::{CallContext, LeaseGate, Provider};
use belfry_core::text::duration::ConfigDuration;
use belfry_core::timeout::with_timeout;
use belfry_domain::{ChannelKind, DeliveryId, Key, KeyKind, NotificationId, Outcome, UnixMs, derive_key};
use serde_json::json;

use super::AlertPlan;
use super::ledger::{AlertNotice, NOTICE_LEASE};

const SEND_TIMEOUT: Duration = Duration::from_secs(NOTICE_LEASE.as_secs() / 4);

#[derive(Clone, Copy)]
pub enum AlertChannel {
    Chat,
    Webhook,
    Email,
}

pub struct AlertDestination {
    pub channel: AlertChannel,
    pub provider: Arc<dyn Provider>,
    pub address: Address,
    pub only_critical: bool,
}

/// A lease check that always passes: the call times out long before the notice's lease expires.
struct AlwaysLeased;

impl LeaseGate for AlwaysLeased {
    fn allows_call(&self) -> bool {
        true
    }
}

impl AlertPlan {
    /// # Errors
    /// Returns the reason if the notice is not known to have arrived.
    pub(super) async fn send(&self, notice: &AlertNotice, clock: &dyn Clock) -> Result<(), String> {
        let target = self.targets.get(&notice.target).ok_or("the alert target is no longer configured")?;
        let (outgoing, call_context) = (self.build_message(notice, target), CallContext::new(Arc::new(AlwaysLeased)));
        match with_timeout(clock, SEND_TIMEOUT, target.provider.send(&outgoing, &call_context))
            .await
            .ok_or("timed out")?
        {
            Outcome::Accepted { .. } => Ok(()),
            other => Err(format!("{}: {}", other.kind().name(), other.reason().code.name())),
        }
    }

    /// Sends a test message to one target.
    ///
    /// # Errors
    /// Returns the reason if the test message is not known to have arrived.
    pub async fn send_test(&self, target_name: &str, clock: &dyn Clock) -> Result<(), String> {
        let notice = AlertNotice {
            target: target_name.to_owned(),
            kind: "test".into(),
            is_critical: false,
            incident_subject: String::new(),
            summary: "This is a test of alerts. Nothing is wrong.".into(),
            since: clock.now(),
            resolved_at: None,
        };
        self.send(&notice, clock).await
    }

    fn runbook_link(&self, kind: &str) -> String {
        format!("{}#{kind}", self.runbook_url)
    }

    /// Returns the human-readable subject and text for email and chat.
    pub(super) fn subject_and_text(&self, notice: &AlertNotice) -> (String, String) {
        let AlertNotice { kind, is_critical, incident_subject, summary, since, resolved_at, .. } = notice;
        let label = if resolved_at.is_some() { "resolved" } else { severity(*is_critical) };
        let subject = format!("[{}] {label}: {kind} {incident_subject}", self.installation_name).trim_end().to_owned();
        let text = match resolved_at {
            Some(resolved_at) => {
                let duration = ConfigDuration::from_secs(resolved_at.since(*since).as_secs());
                format!("Resolved after {duration}. Original alert: {summary}")
            }
            None => format!("{summary}\nSince {}. Runbook: {}", format_timestamp(*since), self.runbook_link(kind)),
        };
        (subject, text)
    }

    /// Builds the message for a notice. It is identical whenever and on whichever node it is built, with the same
    /// `webhook-id` and Message-ID.
    fn build_message(&self, notice: &AlertNotice, target: &AlertDestination) -> OutgoingMessage {
        let AlertNotice { target: target_name, kind, is_critical, incident_subject, summary, since, resolved_at } =
            notice;
        let derive_key =
            |parts: &[&str]| derive_key(KeyKind::Document, &Vec::from_iter(parts.iter().map(|part| part.as_bytes())));
        let incident_id =
            derive_key(&["alert", &self.installation_name, kind, incident_subject, &since.0.to_string()]).to_string();
        let state = if resolved_at.is_some() { "resolved" } else { "firing" };
        let (key, timestamp) = (derive_key(&[&incident_id, state, target_name]), resolved_at.unwrap_or(*since));
        let (severity, runbook) = (severity(*is_critical), self.runbook_link(kind));
        let (subject, text) = self.subject_and_text(notice);
        let (channel, message) = match target.channel {
            AlertChannel::Chat => {
                (ChannelKind::Chat, RenderedContent::Chat { text: format!("{subject}\n{text}"), blocks: None })
            }
            AlertChannel::Email => (ChannelKind::Email, build_email(&target.address, subject, text)),
            AlertChannel::Webhook => {
                let body = json!({"type": format!("alert.{state}"), "timestamp": format_timestamp(timestamp), "data": {
                    "incident": incident_id, "installation": self.installation_name, "kind": kind, "about": incident_subject, "severity": severity,
                    "summary": summary, "since": format_timestamp(*since), "runbook": runbook,
                }});
                (ChannelKind::Webhook, RenderedContent::Webhook { body: body.to_string() })
            }
        };
        OutgoingMessage {
            channel,
            tenant: String::new(),
            environment: String::new(),
            class: "alert".into(),
            notification: NotificationId(key),
            delivery: DeliveryId(key),
            send: 1,
            send_key: key,
            message_key: Key::from_bytes(std::array::from_fn(|index| {
                *ALERT_ID_PREFIX.get(index).unwrap_or(&key.as_bytes()[index])
            })),
            date: timestamp,
            expires_at: timestamp.plus(Duration::from_secs(24 * 3_600)),
            address: target.address.clone(),
            message,
            collapse_key: None,
            seen_token: None,
            sealed_origin: None,
            is_required: false,
            omits_utf8_addresses: true,
            signing_keys: Vec::new(),
        }
    }
}

const fn severity(is_critical: bool) -> &'static str {
    if is_critical { "critical" } else { "warning" }
}

fn build_email(to: &Address, subject: String, text: String) -> RenderedContent {
    RenderedContent::Email(Box::new(EmailMessage {
        from: None,
        reply_to: Vec::new(),
        to: vec![Mailbox { name: None, email: to.clone() }],
        cc: Vec::new(),
        subject,
        text,
        html: None,
        headers: Vec::new(),
        attachments: Vec::new(),
        alternatives: Vec::new(),
        raw_headers: Vec::new(),
        original_headers: None,
    }))
}

fn format_timestamp(at: UnixMs) -> String {
    jiff::Timestamp::from_second(at.0.div_euclid(1_000)).unwrap_or_default().to_string()
}
