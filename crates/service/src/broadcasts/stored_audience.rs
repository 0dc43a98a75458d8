//! Builds an audience from stored recipients or a topic: a snapshot of their current ids. Recipients added later are
//! not included; recipients deleted later have no address by the time their row is sent.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{MAX_RECIPIENT_PAGE_SIZE, Profile};
use belfry_core::ports::topics::{MAX_TOPIC_PAGE_SIZE, TopicStore};
use belfry_domain::BroadcastId;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::{JsonKind, Node, child_pointer};
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::recipient::read_attributes;
use belfry_request::schema::Kind;
use belfry_tables::Options;
use belfry_templates::json::JsonEscaped;

use super::BroadcastService;
use super::row::AudienceRow;
use super::upload::{AudienceUpload, UploadError, UploadSummary};

request! {
    /// An audience of stored recipients.
    pub struct RecipientsAudience {
        pub recipients: Option<RecipientFilter> = nested().then(validate_filter).required(),
    }

    /// Selects stored recipients. If empty, selects all of them.
    struct ChosenRecipients {
        /// Selects recipients that have all of these attributes with exactly these values.
        attributes: Field<BTreeMap<String, String>> = custom(Kind::StringMap, read_conditions),
        /// Selects this topic's subscribers, except those who have muted it. Cannot be combined with `attributes`.
        topic: Option<String> = identifier(parse_id).doc_pattern(ID_PATTERN),
    }
}

/// Selects the stored recipients that make up an audience.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecipientFilter {
    /// A recipient must have all of these attributes, with exactly these values.
    pub attributes: BTreeMap<String, String>,
    /// If set, the audience is this topic's subscribers, and there are no `attributes`.
    pub topic: Option<String>,
}

impl RecipientFilter {
    /// Parses `{"recipients": {"attributes": {…}}}` or `{"recipients": {"topic": …}}`.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(node: &Node<'_>) -> Result<Self, Vec<FieldProblem>> {
        RecipientsAudience::parse_with(node, |audience, _| audience.recipients)
    }

    fn matches(&self, profile: &Profile) -> bool {
        self.attributes.iter().all(|(name, value)| profile.attributes.get(name) == Some(value))
    }
}

fn validate_filter(mut chosen: ChosenRecipients, problems: &mut Problems) -> Option<RecipientFilter> {
    if chosen.topic.is_some() && chosen.attributes.is_present() {
        problems.add("/attributes", "cannot be combined with `topic`");
    }
    Some(RecipientFilter { attributes: chosen.attributes.take(problems).unwrap_or_default(), topic: chosen.topic })
}

fn read_conditions(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    // Ignoring a condition whose value is `null` would select more people than the caller meant.
    for (name, _) in node.source().members().filter(|(_, value)| value.kind() == JsonKind::Null) {
        problems.add(child_pointer("", &name), "must be a string");
    }
    read_attributes(node, problems)
}

fn recipient_row(line: u64, recipient_id: String) -> AudienceRow {
    let to = format!("{{\"recipient\":\"{}\"}}", JsonEscaped(&recipient_id));
    AudienceRow { line, id: recipient_id, to, template_data: "{}".into() }
}

/// Adds a row to `upload` for each subscriber who has not muted the topic, then completes the upload.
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
            if !subscriber.is_muted {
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
        let detail = "has no subscribers, or all of them have muted it";
        return Err(UploadError::File(vec![FieldProblem::new("/recipients/topic", detail)]));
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
        let result = match &filter.topic {
            Some(topic) => copy_subscriber_pages(topics, owner, topic, &mut upload).await,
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

    /// Adds a row to `upload` for each stored recipient that matches `filter`, then completes the upload.
    async fn copy_recipient_pages(
        &self,
        owner: &Owner,
        filter: &RecipientFilter,
        upload: &mut AudienceUpload<'_>,
    ) -> Result<UploadSummary, UploadError> {
        let (mut cursor, mut row_number) = (None, 0);
        loop {
            let page = self
                .directory
                .recipients
                .store
                .list_recipients(owner, cursor.as_deref(), MAX_RECIPIENT_PAGE_SIZE)
                .await?;
            for (recipient_id, _) in page.recipients.into_iter().filter(|(_, profile)| filter.matches(profile)) {
                row_number += 1;
                upload.add_row(&recipient_row(row_number, recipient_id)).await?;
            }
            cursor = page.next_cursor;
            if cursor.is_none() {
                return upload.complete().await;
            }
        }
    }
}
