//! Addresses and subjects in the dashboard's lists, and the audit logging of their views.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::generation::environment_name;
use belfry_core::message::RenderedContent;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, Delivery, NotificationId};
use belfry_templates::inputs::{ContentSource, RenderInputs};
use futures::future::try_join_all;
use serde::Serialize;
use serde_json::Value;

use crate::logs::LogKind;
use crate::{Admin, Result, lock};

/// Maximum number of notifications summarised in one call.
pub const MAX_SUMMARIES: usize = 50;
/// Number of notifications whose content is in memory at once.
const SUMMARY_BATCH_SIZE: usize = 10;
/// Time budget for one call: no further batch of notifications is loaded after this long.
const SUMMARY_BUDGET: Duration = Duration::from_millis(500);
const MAX_SUBJECT_CHARS: usize = 140;
/// One audit entry covers a user's views of one list for this long.
const VIEW_AUDIT_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// JSON pointers to the title in push and inbox payloads, followed by those to the text as a fallback.
const TITLE_POINTERS: [&str; 9] = [
    "/title",
    "/aps/alert/title",
    "/notification/title",
    "/message/notification/title",
    "/body",
    "/aps/alert/body",
    "/aps/alert",
    "/notification/body",
    "/message/notification/body",
];

/// When this node last audited each user's view of each list.
#[derive(Default)]
pub(super) struct AuditedViews(BTreeMap<(String, String), MonotonicTime>);

/// A notification's recipient and subject.
#[derive(Default, Serialize)]
pub struct ContentSummary {
    /// The email address or phone number. Device tokens and webhook URLs are secrets and are never shown.
    to: Option<String>,
    pub name: Option<String>,
    subject: Option<String>,
    hidden: Option<HiddenReason>,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum HiddenReason {
    LoginCode,
    Purged,
}

impl Admin {
    /// Audits a user's view of the personal data named in `description`. Call this before returning the data, so that
    /// nothing is shown if the audit entry cannot be written.
    pub async fn audit_view(&self, user: &str, owner: &Owner, description: &str) -> Result<()> {
        let view_key = (
            user.to_owned(),
            format!("viewed {description} in {}/{}", owner.tenant, environment_name(&owner.environment)),
        );
        let now = self.deps.clock.monotonic();
        if lock(&self.content_views).0.get(&view_key).is_some_and(|audited_at| now < *audited_at + VIEW_AUDIT_INTERVAL)
        {
            return Ok(());
        }
        let mut line = self.new_log_line(user, &view_key.1, "Recorded automatically, once every 15 minutes.");
        line.status = Some(200);
        self.write_log(LogKind::Audit, &line).await?;
        let mut views = lock(&self.content_views);
        views.0.retain(|_, audited_at| now < *audited_at + VIEW_AUDIT_INTERVAL);
        views.0.insert(view_key, now);
        Ok(())
    }

    /// Summarises up to [`MAX_SUMMARIES`] distinct notifications. Omits those of other owners, and those that were not
    /// reached within the time budget.
    pub async fn summarize_content(
        &self,
        owner: Owner,
        ids: Vec<NotificationId>,
    ) -> Result<BTreeMap<NotificationId, ContentSummary>> {
        let (mut summaries, deadline) = (BTreeMap::new(), self.deps.clock.monotonic() + SUMMARY_BUDGET);
        if ids.is_empty() {
            return Ok(summaries);
        }
        let page = self.deps.deliveries.search(SearchQuery { ids: Some(ids), ..SearchQuery::for_owner(owner) }).await?;
        for records in page.records.chunks(SUMMARY_BATCH_SIZE) {
            let batch_summaries = try_join_all(records.iter().map(|record| self.summarize(record))).await?;
            summaries.extend(records.iter().map(|record| record.notification.id).zip(batch_summaries));
            if self.deps.clock.monotonic() >= deadline {
                break;
            }
        }
        Ok(summaries)
    }

    /// Returns the names in the profiles of these notifications' recipients.
    pub async fn recipient_names(
        &self,
        owner: &Owner,
        ids: Vec<NotificationId>,
    ) -> Result<BTreeMap<NotificationId, String>> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        let query = SearchQuery { ids: Some(ids), ..SearchQuery::for_owner(owner.clone()) };
        let records = self.deps.deliveries.search(query).await?.records.into_iter();
        let (ids, recipients): (Vec<_>, Vec<_>) =
            records.filter_map(|record| Some((record.notification.id, record.notification.recipient?))).unzip();
        let stored = self.deps.recipients.get_recipients(owner, &recipients).await?;
        let names = recipients
            .iter()
            .zip(stored)
            .map(|(recipient, stored)| self.deps.vault.readable_identity(owner, recipient, &stored?.profile).name);
        Ok(ids.into_iter().zip(names).filter_map(|(id, name)| Some((id, name?))).collect())
    }

    async fn summarize(&self, record: &NotificationRecord) -> Result<ContentSummary> {
        let hidden = |reason| Ok(ContentSummary { hidden: Some(reason), ..ContentSummary::default() });
        if record.notification.is_login_code() {
            return hidden(HiddenReason::LoginCode);
        }
        let stored_inputs = self.deps.deliveries.get_inputs(record.notification.id).await?;
        let inputs = stored_inputs.and_then(|json| serde_json::from_str::<RenderInputs>(&json).ok());
        // If a notification has several messages, the email has the most useful subject.
        let delivery = record.deliveries.iter().min_by_key(|delivery| delivery.channel != ChannelKind::Email);
        let (Some(mut inputs), Some(delivery)) = (inputs, delivery) else { return hidden(HiddenReason::Purged) };
        record.deliveries.iter().for_each(|delivery| inputs.apply_new_address(delivery));
        if inputs.code.is_some() {
            return hidden(HiddenReason::LoginCode);
        }
        let (to, name) = match (&inputs.to.email, &inputs.to.phone) {
            (Some(mailbox), _) if delivery.channel == ChannelKind::Email => {
                (Some(mailbox.email.0.clone()), mailbox.name.clone())
            }
            (_, Some(phone)) if record.channels().iter().any(|channel| channel.uses_phone()) => {
                (Some(phone.0.clone()), None)
            }
            _ => (None, None),
        };
        let subject = match &inputs.source {
            ContentSource::Inline(inline) if delivery.channel == ChannelKind::Email => inline.subject.clone(),
            // One message that cannot be rendered must not hide the others.
            _ => self.render_without_attachments(delivery, inputs).await.ok().flatten().and_then(extract_subject),
        };
        Ok(ContentSummary { to, name, subject: subject.as_deref().map(truncate_to_one_line), hidden: None })
    }

    /// Renders a delivery's message without loading its attachments. Returns `None` for a login code.
    pub async fn render_without_attachments(
        &self,
        delivery: &Delivery,
        mut inputs: RenderInputs,
    ) -> Result<Option<RenderedContent>> {
        if let Some(inline) = inputs.source.inline_content_mut() {
            inline.attachments.clear();
        }
        match serde_json::to_string(&inputs) {
            Ok(json) if inputs.code.is_none() => self.deps.node_services.render_message(delivery, &json).await,
            _ => Ok(None),
        }
    }
}

fn extract_subject(message: RenderedContent) -> Option<String> {
    match message {
        RenderedContent::Email(email) => Some(email.subject),
        RenderedContent::Sms { text, .. } | RenderedContent::Chat { text, .. } => Some(text),
        RenderedContent::Webhook { .. } => None,
        other => {
            let payload: Value = serde_json::from_str(other.body()).ok()?;
            TITLE_POINTERS.iter().find_map(|pointer| payload.pointer(pointer)?.as_str()).map(str::to_owned)
        }
    }
}

/// Returns the text on one line of at most [`MAX_SUBJECT_CHARS`] characters.
fn truncate_to_one_line(text: &str) -> String {
    let line = Vec::from_iter(text.split_whitespace().take(MAX_SUBJECT_CHARS)).join(" ");
    match line.chars().nth(MAX_SUBJECT_CHARS) {
        None => line,
        Some(_) => line.chars().take(MAX_SUBJECT_CHARS - 1).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_the_title_or_the_start_of_the_text() {
        let push = |payload: &str| RenderedContent::Push { payload: payload.into(), settings: Default::default() };
        for (message, expected) in [
            (push(r#"{"aps":{"alert":{"title":"Shipped","body":"Order 7"}}}"#), Some("Shipped")),
            (push(r#"{"notification":{"body":"Order 7"}}"#), Some("Order 7")),
            (push(r#"{"data":{"silent":"1"}}"#), None),
            (RenderedContent::Webhook { body: r#"{"title":"private"}"#.into() }, None),
        ] {
            assert_eq!(extract_subject(message).as_deref(), expected);
        }
        assert_eq!(truncate_to_one_line(" Order 7\n\nhas shipped "), "Order 7 has shipped");
        assert_eq!(truncate_to_one_line(&"ä".repeat(141)), format!("{}…", "ä".repeat(139)));
    }
}
