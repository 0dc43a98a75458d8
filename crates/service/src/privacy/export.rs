//! Exports one person's stored data, page by page. Covers the same records as an erasure.

use std::collections::BTreeSet;

use belfry_core::destination::DestinationMap;
use belfry_core::message::Address;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{Block, PreferenceRecord, RecipientRef};
use belfry_core::ports::recipients::Recipient;
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_core::ports::topics::{MAX_TOPIC_PAGE_SIZE, RecipientTopic, TopicPage};
use belfry_directory::topic_details::TopicDetails;
use belfry_domain::ChannelKind;
use belfry_domain::notification::NotificationRecord;
use belfry_inbox::Page;
use belfry_templates::inputs::{ContentSource, Destinations, RenderInputs};

use super::subject::recipient_ids;
use super::{DataSubject, PrivacyService, Result, profile_addresses};
use crate::replies::Reply;

/// Records per page. The number is small because each record may have a mebibyte of content.
const PAGE_SIZE: u16 = 20;

/// The index of a query, and the cursor within its results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExportCursor(pub usize, pub Option<u64>);

/// A record reduced to the person's own deliveries, with its content if that is stored and belongs to them.
pub struct ExportedRecord {
    pub record: NotificationRecord,
    pub content: Option<(Destinations, ContentSource)>,
}

#[derive(Default)]
pub struct SubjectExport {
    /// The recipient, guests, destinations and preferences appear on the first page only.
    pub recipient: Option<Recipient>,
    /// The stored guests that the person was, by id.
    pub guests: Vec<(String, Recipient)>,
    pub destinations: DestinationMap,
    pub preferences: Option<PreferenceRecord>,
    pub block: Option<Block>,
    /// Suppressions of the addresses found on this page. An entry may appear on several pages.
    pub suppressions: Vec<SuppressionEntry>,
    pub notifications: Vec<ExportedRecord>,
    /// The unpublished replies to this page's notifications.
    pub replies: Vec<Reply>,
    pub next: Option<ExportCursor>,
}

impl PrivacyService {
    /// Returns a page of the topics that the person subscribes to or has muted. `after` is empty for the first page.
    pub async fn export_topics(
        &self,
        owner: &Owner,
        subject: &DataSubject,
        after: &str,
    ) -> Result<TopicPage<(RecipientTopic, TopicDetails)>> {
        let Some(recipient_id) = &subject.recipient else { return Ok(TopicPage::default()) };
        let recipient = RecipientRef { owner: owner.clone(), recipient: recipient_id.clone() };
        self.directory
            .topic_details
            .list_for_recipient(&*self.topics, &recipient, None, Some(after), MAX_TOPIC_PAGE_SIZE)
            .await
    }

    /// Returns a page of the person's inbox messages.
    pub async fn export_inbox(&self, owner: &Owner, subject: &DataSubject, cursor: Option<u64>) -> Result<Page> {
        let Some((inboxes, recipient)) = self.inboxes.as_deref().zip(subject.recipient.clone()) else {
            return Ok(Page::default());
        };
        inboxes.export(&RecipientRef { owner: owner.clone(), recipient }, cursor).await
    }

    pub async fn export(&self, owner: &Owner, subject: &DataSubject, cursor: ExportCursor) -> Result<SubjectExport> {
        self.ensure_all_records_are_visible().await?;
        let stored_recipient = self.load_recipient(owner, subject).await?;
        let mut address_hashes = self.collect_address_hashes(subject, stored_recipient.as_ref());
        address_hashes.guests = self.find_guests(owner, subject, stored_recipient.as_ref()).await?;
        let stored_addresses = stored_recipient.iter().flat_map(|stored| profile_addresses(&stored.profile));
        let known_addresses = Vec::from_iter(stored_addresses.map(str::to_owned).chain(subject.addresses.clone()));
        let (mut page, mut suppression_hashes) = (SubjectExport::default(), BTreeSet::new());
        if cursor == ExportCursor::default() {
            suppression_hashes.extend(address_hashes.all().cloned());
            if let Some(recipient_id) = &subject.recipient {
                let recipient_ref = RecipientRef { owner: owner.clone(), recipient: recipient_id.clone() };
                page.destinations = self.directory.destinations.list_stored(owner, recipient_id).await?;
                page.preferences = self.directory.preferences.current(&recipient_ref).await?;
                let retained = self.directory.preferences.retained(&recipient_ref).await?;
                suppression_hashes.extend(retained.address_hashes);
                page.block = retained.block;
            }
            let guest_ids = Vec::from_iter(address_hashes.guests.clone());
            let guests = self.directory.recipients.read_recipients(owner, &guest_ids).await?;
            page.guests = guest_ids.into_iter().zip(guests).filter_map(|(id, guest)| Some((id, guest?))).collect();
            page.recipient = stored_recipient;
        }
        let (ExportCursor(query_index, after), queries) =
            (cursor, self.record_queries(owner, subject, &address_hashes));
        let Some(query) = queries.get(query_index).cloned() else { return Ok(page) };
        let search_page = self.deliveries.search(SearchQuery { after, limit: PAGE_SIZE, ..query }).await?;
        self.find_others(owner, subject, &mut address_hashes, recipient_ids(&search_page.records)).await?;
        for record in search_page.records {
            let deliveries: Vec<_> = address_hashes.subject_deliveries(subject, &record).into_iter().cloned().collect();
            if !deliveries.is_empty()
                && !queries[..query_index].iter().any(|earlier_query| earlier_query.matches(&record))
            {
                suppression_hashes.extend(deliveries.iter().map(|delivery| delivery.address_hash.clone()));
                page.notifications
                    .push(self.export_record(NotificationRecord { deliveries, ..record }, &known_addresses).await?);
            }
        }
        page.replies = self.export_replies(owner, &page.notifications).await?;
        page.suppressions = self.find_suppressions(owner, suppression_hashes.into_iter().collect()).await?;
        page.next =
            Some(ExportCursor(query_index + usize::from(search_page.next_cursor.is_none()), search_page.next_cursor))
                .filter(|next| next.0 < queries.len());
        Ok(page)
    }

    async fn export_replies(&self, owner: &Owner, records: &[ExportedRecord]) -> Result<Vec<Reply>> {
        let deliveries = records.iter().flat_map(|exported| &exported.record.deliveries);
        let texts = deliveries.filter(|delivery| delivery.channel.uses_phone());
        let numbers: BTreeSet<String> = texts.map(|delivery| delivery.address_hash.clone()).collect();
        let mut replies = Vec::new();
        for hash in &numbers {
            replies.extend(self.replies.list(owner, hash).await?);
        }
        replies.retain(|reply| records.iter().any(|exported| exported.record.notification.id == reply.notification));
        Ok(replies)
    }

    async fn export_record(
        &self,
        mut record: NotificationRecord,
        known_addresses: &[String],
    ) -> Result<ExportedRecord> {
        let notification = &mut record.notification;
        if record.deliveries.iter().all(|delivery| delivery.is_cc_or_bcc()) {
            // Someone else's notification, of which the person only received a copy.
            (
                notification.recipient,
                notification.reference,
                notification.scope,
                notification.metadata,
                notification.digest_key,
            ) = (None, None, None, None, None);
            (notification.collapse, notification.event_id, notification.skipped_devices) = (None, None, Vec::new());
            return Ok(ExportedRecord { record, content: None });
        }
        let inputs_json =
            if notification.is_login_code() { None } else { self.deliveries.get_inputs(notification.id).await? };
        let inputs = match inputs_json.as_deref().map(RenderInputs::from_stored).transpose() {
            Err(StoreError::Corrupt(_)) => None,
            inputs => inputs?.filter(|inputs| inputs.code.is_none()),
        };
        let content = inputs.map(|mut parsed| {
            // Like Cc and Bcc, a relayed email's headers name other people.
            if let Some(inline) = parsed.source.inline_content_mut() {
                inline.relayed = None;
            }
            self.show_followed_addresses(&mut parsed.to, &record, known_addresses);
            (Destinations { cc: Vec::new(), bcc: Vec::new(), devices: Vec::new(), ..parsed.to }, parsed.source)
        });
        Ok(ExportedRecord { record, content })
    }

    /// Puts the addresses to which deliveries have followed the profile in place of those at accept. An ended delivery
    /// has only the hash and the mask of its own, so it stays masked unless it is one of `known_addresses`.
    fn show_followed_addresses(&self, to: &mut Destinations, record: &NotificationRecord, known_addresses: &[String]) {
        for delivery in &record.deliveries {
            let Some(stored) = delivery.followed_address() else { continue };
            let known = known_addresses.iter().find(|address| self.hash_address(address) == delivery.address_hash);
            let address = Address(known.map_or(stored, String::as_str).to_owned());
            match &mut to.email {
                Some(mailbox) if delivery.channel == ChannelKind::Email => mailbox.email = address,
                _ => to.phone = Some(address),
            }
        }
    }
}
