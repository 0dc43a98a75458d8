//! Deletes the data of a past [generation](belfry_core::generation) of a test environment, which no erasure can reach.
//! It works one page at a time, and deletes a person's data before what leads to them, so it is safe to repeat.

use std::collections::BTreeSet;

use belfry_core::generation::is_resettable;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::search::SearchQuery;
use belfry_core::store_deadline;
use belfry_directory::reset_index::{self, IndexedRecipient};
use belfry_directory::topic_details;
use belfry_domain::Key;
use belfry_request::caller::Caller;
use futures::future::try_join_all;

use super::{PrivacyService, Result};

const PAGE_SIZE: u16 = 100;

/// Calls `delete_page` with each cursor that it returns. Every page has its own deadline.
async fn each_page<C, F: Future<Output = Result<Option<C>>>>(delete_page: impl Fn(Option<C>) -> F) -> Result<()> {
    let mut cursor = None;
    loop {
        store_deadline::renew();
        cursor = delete_page(cursor).await?;
        if cursor.is_none() {
            return Ok(());
        }
    }
}

impl PrivacyService {
    /// Deletes the schedules, messages and people of the caller's generation, apart from messages that are being sent.
    pub async fn delete_generation(&self, caller: &Caller) -> Result<()> {
        let owner = &caller.owner();
        each_page(|after| self.delete_schedules(owner, after)).await?;
        each_page(|after| self.delete_notifications(caller, after)).await?;
        each_page(|after| self.delete_profiles(owner, after)).await?;
        each_page(|after| self.delete_topics(owner, after)).await?;
        each_page(|after| self.delete_indexed_people(owner, after)).await?;
        for list in [reset_index::list_key(owner), topic_details::list_key(owner)] {
            each_page(|after| self.delete_documents(list, after)).await?;
        }
        each_page(|after| self.delete_suppressions(owner, after)).await?;
        store_deadline::renew();
        self.directory.preferences.usage.delete(owner).await?;
        self.outbox.clear(owner, None).await.map(drop)
    }

    /// Erases a person's index entry, and what a reset has missed because it was stored before the index began.
    pub(super) async fn erase_reset_remains(&self, owner: &Owner, recipient: &str) -> Result<()> {
        if !is_resettable(&owner.environment) {
            return Ok(());
        }
        let first = owner.in_generation(0);
        if first != *owner {
            self.delete_person(RecipientRef { owner: first, recipient: recipient.to_owned() }).await?;
        }
        self.platform.vault.remove(reset_index::document_key(owner, recipient)).await
    }

    async fn delete_schedules(&self, owner: &Owner, after: Option<String>) -> Result<Option<String>> {
        let page = self.schedules.list_schedules(owner, after.as_deref(), PAGE_SIZE).await?;
        for schedule in page.schedules {
            while let Some(stored) = self.schedules.get_schedule(owner, &schedule.name).await? {
                self.schedules.write_schedule(owner, &schedule.name, Some(&stored.raw), None).await?;
            }
            store_deadline::renew();
        }
        Ok(page.next_cursor)
    }

    async fn delete_notifications(&self, caller: &Caller, after: Option<u64>) -> Result<Option<u64>> {
        let query = SearchQuery { after, ..SearchQuery::for_owner(caller.owner()) };
        self.delivery_service.cancel_page(caller, query.clone(), &[], "the test environment was reset", false).await?;
        store_deadline::renew();
        let page = self.deliveries.search_including_expired(query).await?;
        let people = page.records.iter().filter_map(|record| record.notification.recipient.clone()).collect();
        self.delete_people(&caller.owner(), people).await?;
        self.delete_records(&Vec::from_iter(&page.records)).await?;
        Ok(page.next_cursor)
    }

    async fn delete_profiles(&self, owner: &Owner, after: Option<String>) -> Result<Option<String>> {
        let page = self.directory.recipients.store.list_recipients(owner, after.as_deref(), PAGE_SIZE).await?;
        self.delete_people(owner, page.recipients.into_iter().map(|(id, _)| id).collect()).await?;
        Ok(page.next_cursor)
    }

    async fn delete_topics(&self, owner: &Owner, after: Option<String>) -> Result<Option<String>> {
        let page = self.topics.list_topics(owner, after.as_deref(), PAGE_SIZE).await?;
        for topic in &page.items {
            each_page(|after| self.delete_subscribers(owner, &topic.name, after)).await?;
        }
        Ok(page.next_cursor)
    }

    async fn delete_subscribers(&self, owner: &Owner, topic: &str, after: Option<String>) -> Result<Option<String>> {
        let page = self.topics.list_subscribers(owner, topic, after.as_deref(), PAGE_SIZE).await?;
        self.delete_people(owner, page.items.into_iter().map(|subscriber| subscriber.recipient).collect()).await?;
        Ok(page.next_cursor)
    }

    async fn delete_indexed_people(&self, owner: &Owner, after: Option<Key>) -> Result<Option<Key>> {
        let list = reset_index::list_key(owner);
        let (people, next_cursor) =
            self.platform.vault.list_readable_page::<IndexedRecipient>(list, after, PAGE_SIZE).await?;
        self.delete_people(owner, people.into_iter().map(|person| person.id).collect()).await?;
        Ok(next_cursor)
    }

    async fn delete_documents(&self, list: Key, after: Option<Key>) -> Result<Option<Key>> {
        let vault = &self.platform.vault;
        let keys = vault.documents.list_document_keys(list, after, PAGE_SIZE).await?;
        let removals: Vec<_> = keys.iter().map(|key| vault.remove(DocumentKey::in_list(list, *key))).collect();
        try_join_all(removals).await?;
        Ok(keys.last().copied())
    }

    async fn delete_suppressions(&self, owner: &Owner, after: Option<String>) -> Result<Option<String>> {
        let store = &self.directory.suppressions.store;
        let page = store.list_suppressions(owner, after.as_deref(), PAGE_SIZE).await?;
        let removals: Vec<_> =
            page.entries.iter().map(|entry| store.remove_suppression(owner, entry.id(owner))).collect();
        try_join_all(removals).await?;
        Ok(page.next_cursor)
    }

    async fn delete_people(&self, owner: &Owner, ids: BTreeSet<String>) -> Result<()> {
        let delete = |recipient| self.delete_person(RecipientRef { owner: owner.clone(), recipient });
        try_join_all(ids.into_iter().map(delete)).await.map(drop)
    }

    async fn delete_person(&self, person: RecipientRef) -> Result<()> {
        if let Some(inboxes) = self.inboxes.as_deref() {
            inboxes.clear(&person).await?;
        }
        store_deadline::renew();
        self.directory.preferences.store.remove_preferences(&person).await?;
        store_deadline::renew();
        self.topics.erase_recipient_topics(&person.owner, &person.recipient).await?;
        store_deadline::renew();
        self.platform.vault.remove(person.owner.actor_key(&person.recipient).into()).await?;
        self.directory.destinations.clear(&person.owner, &person.recipient).await?;
        store_deadline::renew();
        self.directory.recipients.store.remove_recipient(&person.owner, &person.recipient).await?;
        store_deadline::renew();
        Ok(())
    }
}
