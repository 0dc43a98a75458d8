//! The kinds of message that are measured from request to receiver, with the setup that each needs.

use std::ops::Range;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::http_load::build_post_request;
use crate::installation::Installation;
use crate::requests::{email_request, receipt_request, webhook_request};
use crate::smtp_sink::{self, SmtpSink};
use crate::webhook_sink::{self, INSTANT_PATH, WebhookSink};
use crate::workflows::node::{
    INBOX_AND_EMAIL_WORKFLOW, INBOX_CONFIG, comment_data, inbox_request, recipient_id, store_recipients,
    store_workflows,
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Workload {
    Webhook,
    TextEmail,
    /// The built-in receipt, with an HTML and a text part.
    HtmlEmail,
    /// A workflow with an inbox step and an email step, for one recipient.
    Trigger,
    /// The trigger's two messages as one notification, without a workflow.
    InboxAndEmail,
    /// The trigger's email alone, without a workflow.
    CommentEmail,
}

impl Workload {
    pub(crate) const ALL: [Self; 6] =
        [Self::Webhook, Self::TextEmail, Self::HtmlEmail, Self::Trigger, Self::InboxAndEmail, Self::CommentEmail];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Webhook => "webhook",
            Self::TextEmail => "text",
            Self::HtmlEmail => "html",
            Self::Trigger => "trigger",
            Self::InboxAndEmail => "inbox-email",
            Self::CommentEmail => "comment",
        }
    }

    pub(crate) fn parse(name: &str) -> Result<Self> {
        let workload = Self::ALL.into_iter().find(|workload| workload.name() == name);
        workload.with_context(|| format!("unknown workload {name}: expected {}", Self::ALL.map(Self::name).join(", ")))
    }

    const fn has_inbox(self) -> bool {
        matches!(self, Self::Trigger | Self::InboxAndEmail)
    }

    pub(crate) const fn notifications_per_request(self) -> usize {
        if matches!(self, Self::Trigger) { 2 } else { 1 }
    }

    pub(crate) const fn deliveries_per_request(self) -> usize {
        if self.has_inbox() { 2 } else { 1 }
    }

    pub(crate) async fn start_sink(self) -> Result<Sink> {
        match self {
            Self::Webhook => WebhookSink::start().map(Sink::Webhook),
            _ => Ok(Sink::Smtp(Box::new(SmtpSink::start().await?))),
        }
    }

    /// Returns the configuration, which ends with the table of the provider that calls `sink`.
    pub(crate) fn config(self, sink: &Sink) -> String {
        let provider = match sink {
            Sink::Webhook(_) => webhook_sink::provider_config(),
            Sink::Smtp(sink) => smtp_sink::provider_config(sink.address()),
        };
        if self.has_inbox() { format!("{INBOX_CONFIG}{provider}") } else { provider }
    }

    /// Stores what the first `request_count` requests refer to.
    pub(crate) async fn set_up(self, installation: &Installation, request_count: usize) -> Result<()> {
        let mut client = installation.connect().await?;
        if self == Self::Trigger {
            store_workflows(&mut client).await?;
        }
        if self.has_inbox() || self == Self::CommentEmail {
            store_recipients(installation.address(), request_count).await?;
        }
        Ok(())
    }

    /// Builds HTTP requests, each of which causes one message to `sink`. Belfry and BullMQ get the same bytes.
    pub(crate) fn requests(self, sink: &Sink, numbers: Range<usize>) -> Vec<Vec<u8>> {
        let path = match self {
            Self::Trigger => &format!("/v1/workflows/{INBOX_AND_EMAIL_WORKFLOW}/trigger"),
            _ => "/v1/notifications",
        };
        numbers
            .map(|number| build_post_request(path, &format!("order-{number}"), &self.body(sink, number).to_string()))
            .collect()
    }

    fn body(self, sink: &Sink, number: usize) -> Value {
        match self {
            Self::Webhook => webhook_request("receipt", &sink.url(), number),
            Self::TextEmail => email_request(number),
            Self::HtmlEmail => receipt_request("receipt", number),
            Self::Trigger => json!({"to": {"recipients": [recipient_id(number)]}, "data": comment_data()}),
            Self::InboxAndEmail | Self::CommentEmail => {
                let mut request = inbox_request(number);
                request["channels"] = if self.has_inbox() { json!(["inbox", "email"]) } else { json!(["email"]) };
                request
            }
        }
    }
}

/// The receiver of a workload's messages.
pub(crate) enum Sink {
    Webhook(WebhookSink),
    Smtp(Box<SmtpSink>),
}

impl Sink {
    pub(crate) fn address(&self) -> &str {
        match self {
            Self::Webhook(sink) => &sink.address,
            Self::Smtp(sink) => sink.address(),
        }
    }

    fn url(&self) -> String {
        format!("http://{}{INSTANT_PATH}", self.address())
    }

    pub(crate) fn received_count(&self) -> usize {
        match self {
            Self::Webhook(sink) => sink.received_count(),
            Self::Smtp(sink) => sink.received_count(),
        }
    }

    pub(crate) async fn wait_for_count(&self, count: usize) -> Result<()> {
        match self {
            Self::Webhook(sink) => sink.wait_for_count(count).await,
            Self::Smtp(sink) => sink.wait_for_count(count).await,
        }
    }
}
