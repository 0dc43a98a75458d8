//! Builds an audience from stored recipients or a topic: a snapshot of their current ids. Recipients added later are
//! not included; the rows of recipients deleted later are refused.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{MAX_RECIPIENT_PAGE_SIZE, Profile};
use belfry_core::ports::topics::{MAX_TOPIC_PAGE_SIZE, TopicStore};
use belfry_directory::recipients::guests::{is_guest, is_test_recipient};
use belfry_domain::BroadcastId;
use belfry_domain::workflow::EvaluationError;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{JsonKind, Node, child_pointer};
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::recipient::read_attributes;
use belfry_request::schema::Kind;
use belfry_sandbox::{Purpose, Requester};
use belfry_tables::Options;
use belfry_templates::conditions::{SelectRecipients, attribute_uses, check_audience_condition};
use belfry_templates::json::JsonEscaped;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::BroadcastService;
use super::file::AudienceWarning;
use super::row::AudienceRow;
use super::rule_check::RuleCheck;
use super::upload::{AudienceUpload, UploadError, UploadSummary};
use super::upload_notes::SelectionProgress;

const MAX_CONDITION_CHARS: usize = 4_096;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

request! {
    /// An audience of stored recipients.
    pub struct RecipientsAudience {
        pub recipients: Option<RecipientFilter> = nested().then(validate_filter).required(),
    }

    /// Selects stored recipients. If empty, selects all of them. People whom a trigger named by email alone, and the
    /// recipients that a dashboard user's test creates, are never selected.
    struct ChosenRecipients {
        /// Selects recipients that have all of these attributes with exactly these values.
        attributes: Field<BTreeMap<String, String>> = custom(Kind::ScalarMap, read_conditions),
        /// Selects recipients for whom this condition is true. It is written as in a workflow, and reads `recipient`.
        /// It is refused if recipients have one of its attributes only with other case or separators.
        r#if: Field<String> = text(MAX_CONDITION_CHARS).then(check_condition).example("recipient.attributes.orders >= 3"),
        /// Selects this topic's subscribers. Those who have muted it are left out, unless the class is required. Cannot be
        /// combined with the other fields.
        /// The broadcast takes the topic's brand.
        topic: Option<String> = identifier(parse_id).doc_pattern(ID_PATTERN),
    }
}

/// Selects the stored recipients that make up an audience.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecipientFilter {
    /// A recipient must have all of these attributes, with exactly these values.
    pub attributes: BTreeMap<String, String>,
    pub condition: Option<String>,
    /// If set, the audience is this topic's subscribers, and there is no other filter.
    pub topic: Option<String>,
}

impl RecipientFilter {
    /// Parses `{"recipients": {…}}`.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        RecipientsAudience::parse_with(node, |audience, problems| {
            // Ignoring a condition that is `null` would select everybody.
            let mut members = node.member("recipients").into_iter().flat_map(|chosen| chosen.source().members());
            if members.any(|(name, value)| name == "if" && value.kind() == JsonKind::Null) {
                problems.add("/recipients/if", "must be a string");
            }
            audience.recipients
        })
    }

    /// Returns the names of the attributes that the filter reads.
    #[must_use]
    pub fn attribute_names(&self) -> BTreeSet<String> {
        let uses = self.condition.as_deref().map(attribute_uses).unwrap_or_default();
        self.attributes.keys().cloned().chain(uses.into_iter().map(|attribute| attribute.name)).collect()
    }

    fn matches(&self, profile: &Profile) -> bool {
        self.attributes.iter().all(|(name, value)| profile.attributes.get(name) == Some(value))
    }
}

/// Whether the recipient is one that the application has stored, and so can be in an audience.
pub(super) fn is_selectable(id: &str) -> bool {
    !is_guest(id) && !is_test_recipient(id)
}

fn validate_filter(mut chosen: ChosenRecipients, problems: &mut Problems) -> Option<RecipientFilter> {
    if chosen.topic.is_some() && chosen.attributes.is_present() {
        problems.add("/attributes", "cannot be combined with `topic`");
    }
    if chosen.topic.is_some() && chosen.r#if.is_present() {
        problems.add("/if", "cannot be combined with `topic`");
    }
    let attributes = chosen.attributes.take(problems).unwrap_or_default();
    Some(RecipientFilter { attributes, condition: chosen.r#if.take(problems), topic: chosen.topic })
}

fn check_condition(text: String, problems: &mut Problems) -> Option<String> {
    problems.check("", check_audience_condition(&text)).map(|()| text)
}

fn condition_error(detail: String) -> UploadError {
    UploadError::File(vec![FieldProblem::new("/recipients/if", detail)])
}

fn topic_error(detail: &str) -> UploadError {
    UploadError::File(vec![FieldProblem::new("/recipients/topic", detail)])
}

/// Counts a recipient who is left out because the condition has no answer for them. The first problem stands for all.
fn warn_of_skipped(warnings: &mut Vec<AudienceWarning>, position: u64, error: &EvaluationError) {
    match warnings.first_mut() {
        Some(warning) => warning.row_count += 1,
        None => {
            let detail = format!("not selected, because the condition failed: {}", error.problem);
            warnings.push(AudienceWarning { column: String::new(), line: position, row_count: 1, detail });
        }
    }
}

fn read_conditions(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    // Ignoring a condition whose value is `null` would select more people than the caller meant.
    for (name, _) in node.source().members().filter(|(_, value)| value.kind() == JsonKind::Null) {
        problems.add(child_pointer("", &name), "must be a string, a number or a boolean");
    }
    read_attributes(node, problems)
}

fn recipient_row(line: u64, recipient_id: String) -> AudienceRow {
    let to = format!("{{\"recipient\":\"{}\"}}", JsonEscaped(&recipient_id));
    AudienceRow { line, id: recipient_id, to, template_data: "{}".into(), cell_values: None }
}

/// Adds a row to `upload` for each subscriber, then completes the upload. An optional class leaves out those who have
/// muted the topic.
async fn copy_subscriber_pages(
    topics: &dyn TopicStore,
    owner: &Owner,
    topic: &str,
    upload: &mut AudienceUpload<'_>,
) -> Result<UploadSummary, UploadError> {
    let (mut cursor, mut row_number) = (None, 0);
    loop {
        let page = topics.list_subscribers(owner, topic, cursor.as_deref(), MAX_TOPIC_PAGE_SIZE).await?;
        for subscriber in page.items {
            if upload.is_required || !subscriber.is_muted {
                row_number += 1;
                upload.add_row(&recipient_row(row_number, subscriber.recipient)).await?;
            }
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    if row_number == 0 {
        return Err(topic_error("has no subscribers, or all of them have muted it"));
    }
    upload.complete().await
}

impl BroadcastService {
    /// Makes the matching recipients the broadcast's audience. Returns `None` if the broadcast does not exist.
    ///
    /// # Errors
    /// [`UploadError`]: the rows already written are deleted.
    pub async fn upload_stored_recipients(
        &self,
        owner: &Owner,
        id: BroadcastId,
        filter: &RecipientFilter,
        topics: &dyn TopicStore,
    ) -> Result<Option<UploadSummary>, UploadError> {
        let Some(mut upload) = self.upload(owner, id, Options::default()).await? else { return Ok(None) };
        upload.filter = Some(filter.clone());
        let result = match &filter.topic {
            Some(topic) => match self.use_topic_brand(owner, topic, &mut upload).await {
                Ok(()) => copy_subscriber_pages(topics, owner, topic, &mut upload).await,
                Err(error) => Err(error),
            },
            None => self.copy_recipient_pages(owner, filter, &mut upload).await,
        };
        match result {
            Ok(summary) => Ok(Some(summary)),
            Err(error) => {
                // If aborting fails too, the rows are deleted when the next upload begins.
                drop(upload.abort().await);
                Err(error)
            }
        }
    }

    /// Gives the rows the topic's brand, as a trigger would, so that its workspace's preferences apply to them.
    async fn use_topic_brand(
        &self,
        owner: &Owner,
        topic: &str,
        upload: &mut AudienceUpload<'_>,
    ) -> Result<(), UploadError> {
        let Some(brand) = self.directory.topic_details.get(owner, topic).await?.brand else { return Ok(()) };
        match &upload.content.brand {
            Some(named) if *named == brand => return Ok(()),
            Some(_) => return Err(topic_error("has another brand than the broadcast")),
            None => {}
        }
        if self.loader.brands.get(owner, &brand).await?.is_none() {
            return Err(topic_error("has a brand that is not stored"));
        }
        upload.topic_brand = Some(brand);
        Ok(())
    }

    /// Adds a row to `upload` for each stored recipient that matches `filter`, then completes the upload.
    async fn copy_recipient_pages(
        &self,
        owner: &Owner,
        filter: &RecipientFilter,
        upload: &mut AudienceUpload<'_>,
    ) -> Result<UploadSummary, UploadError> {
        let (store, clock) = (&self.directory.recipients.store, &self.platform.clock);
        let mut progress = SelectionProgress::default();
        let mut rule_check = RuleCheck::new(filter);
        let mut cursor = None;
        let mut next_report_at = clock.monotonic();
        loop {
            let mut page = store.list_recipients(owner, cursor.as_deref(), MAX_RECIPIENT_PAGE_SIZE).await?;
            let page_len = page.recipients.len() as u64;
            page.recipients.retain(|(id, _)| is_selectable(id));
            page.recipients.iter().for_each(|(_, profile)| rule_check.observe(profile));
            page.recipients.retain(|(_, profile)| filter.matches(profile));
            let answers = self.evaluate_condition(owner, filter, &page.recipients).await?;
            for (position, ((recipient_id, profile), answer)) in
                (progress.checked + 1..).zip(page.recipients.into_iter().zip(answers))
            {
                match answer {
                    Ok(true) if !rule_check.leaves_out(&profile) => {
                        progress.selected += 1;
                        upload.add_row(&recipient_row(progress.selected, recipient_id)).await?;
                    }
                    Ok(_) => {}
                    Err(error) => warn_of_skipped(&mut upload.selection_warnings, position, &error),
                }
            }
            progress.checked += page_len;
            cursor = page.next_cursor;
            if cursor.is_none() {
                if let Some(detail) = rule_check.misspelling() {
                    return Err(condition_error(detail));
                }
                upload.selection_warnings.extend(rule_check.warnings());
                return upload.complete().await;
            }
            if clock.monotonic() >= next_report_at {
                upload.report_progress(progress).await?;
                next_report_at = clock.monotonic() + PROGRESS_INTERVAL;
            }
        }
    }

    /// Returns for each recipient whether they meet the filter's condition. Each page is one job, so other tenants'
    /// jobs get their turns in between.
    async fn evaluate_condition(
        &self,
        owner: &Owner,
        filter: &RecipientFilter,
        recipients: &[(String, Profile)],
    ) -> Result<Vec<Result<bool, EvaluationError>>, UploadError> {
        let Some(condition) = filter.condition.clone().filter(|_| !recipients.is_empty()) else {
            return Ok(recipients.iter().map(|_| Ok(true)).collect());
        };
        let to_json = |(id, profile): &(String, Profile)| {
            let Profile { locale, time_zone, attributes, .. } = profile;
            json!({"id": id, "locale": locale, "time_zone": time_zone, "attributes": attributes}).to_string()
        };
        let job = SelectRecipients { condition, recipients: recipients.iter().map(to_json).collect() };
        let requester = Requester::new(&owner.tenant, Purpose::Background);
        match Box::pin(self.loader.sandbox().run(requester, job, None)).await {
            Ok(answers) => answers.map_err(|error| condition_error(error.problem)),
            Err(error) if error.is_limit() => Err(condition_error(error.to_string())),
            Err(_) => Err(UploadError::SandboxUnavailable),
        }
    }
}
