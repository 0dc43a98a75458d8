//! Topics, subscriptions and mutes. A subscription is one row, indexed by topic and by recipient.

use async_trait::async_trait;
use belfry_core::ports::changes::Change;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::{
    RecipientTopic, Subscriber, SubscriberChangeCounts, SubscriberChanges, TopicPage, TopicStore, TopicSummary,
};
use belfry_core::store_rules::topics::{MAX_BATCHES_PER_PURGE, PagePlan, REMOVAL_BATCH_SIZE, Scan};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::read::ReadQueries;
use crate::rows::unsigned;
use crate::sql;
use crate::store::SqliteStore;
use crate::writer::AckMode::{Committed, OnDisk};

/// The row of a topic that is not deleted.
struct TopicRow {
    id: i64,
    subscriber_count: u64,
}

#[async_trait]
impl TopicStore for SqliteStore {
    async fn update_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        changes: &SubscriberChanges,
    ) -> StoreResult<SubscriberChangeCounts> {
        let change = Change::Subscribers {
            owner: owner.clone(),
            topic: topic.into(),
            add: changes.add.clone(),
            remove: changes.remove.clone(),
        };
        let (owner, topic, changes) = (owner.clone(), topic.to_owned(), changes.clone());
        self.write_logged(change, move |db, _| db.update_subscribers(&owner, &topic, &changes)).await
    }

    async fn delete_topic(&self, owner: &Owner, topic: &str) -> StoreResult<u64> {
        let change = Change::TopicDeleted { owner: owner.clone(), topic: topic.into() };
        let (owner, topic) = (owner.clone(), topic.to_owned());
        let operation = move |db: &mut SqliteCore, _| {
            let Some(topic) = db.reads().find_topic(&owner, &topic)? else { return Ok(0) };
            db.conn.prepare_cached(sql::MARK_TOPIC_DELETED)?.execute([topic.id])?;
            db.purge_subscribers(topic.id)?;
            Ok(topic.subscriber_count)
        };
        self.write_logged(change, operation).await
    }

    async fn count_subscribers(&self, owner: &Owner, topic: &str) -> StoreResult<u64> {
        let (owner, topic) = (owner.clone(), topic.to_owned());
        let topic = self.executor.read(move |reads, _| reads.find_topic(&owner, &topic)).await?;
        Ok(topic.map_or(0, |topic| topic.subscriber_count))
    }

    async fn list_topics(
        &self,
        owner: &Owner,
        after: Option<&str>,
        limit: u16,
    ) -> StoreResult<TopicPage<TopicSummary>> {
        let (owner, after, plan) = (owner.clone(), after.unwrap_or_default().to_owned(), PagePlan::new(limit));
        let query = move |reads: ReadQueries<'_>, _| {
            let Some(owner_id) = reads.owner_id(&owner)? else { return Ok(TopicPage::default()) };
            Ok(plan.topics(vec![reads.scan_names(sql::TOPICS, params![owner_id, after, plan.scan_size])?]))
        };
        self.executor.read(query).await
    }

    async fn list_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        after: Option<&str>,
        limit: u16,
    ) -> StoreResult<TopicPage<Subscriber>> {
        let (owner, topic) = (owner.clone(), topic.to_owned());
        let (after, plan) = (after.unwrap_or_default().to_owned(), PagePlan::new(limit));
        let query = move |reads: ReadQueries<'_>, _| {
            let Some(topic) = reads.find_topic(&owner, &topic)? else { return Ok(TopicPage::default()) };
            Ok(plan.subscribers(vec![reads.scan_names(sql::SUBSCRIBERS, params![topic.id, after, plan.scan_size])?]))
        };
        self.executor.read(query).await
    }

    async fn list_recipient_topics(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<&str>,
        limit: u16,
    ) -> StoreResult<TopicPage<RecipientTopic>> {
        let (owner, recipient) = (owner.clone(), recipient.to_owned());
        let (after, plan) = (after.unwrap_or_default().to_owned(), PagePlan::new(limit));
        let query = move |reads: ReadQueries<'_>, _| {
            let Some(owner_id) = reads.owner_id(&owner)? else { return Ok(TopicPage::default()) };
            let scan = |sql: &str| reads.scan_names(sql, params![owner_id, recipient, after, plan.scan_size]);
            Ok(plan.recipient_topics(scan(sql::RECIPIENT_SUBSCRIPTIONS)?, scan(sql::RECIPIENT_MUTES)?))
        };
        self.executor.read(query).await
    }

    async fn set_topic_muted(&self, owner: &Owner, recipient: &str, topic: &str, is_muted: bool) -> StoreResult<()> {
        let change = Change::Muted { owner: owner.clone(), topic: topic.into(), recipient: recipient.into(), is_muted };
        let (owner, recipient, topic) = (owner.clone(), recipient.to_owned(), topic.to_owned());
        let operation = move |db: &mut SqliteCore, _| {
            let owner_id = db.intern_owner(&owner)?;
            let sql = if is_muted { sql::ADD_MUTE } else { sql::DROP_MUTE };
            db.conn.prepare_cached(sql)?.execute(params![owner_id, recipient, topic])?;
            Ok(())
        };
        self.write_logged(change, operation).await
    }

    async fn erase_recipient_topics(&self, owner: &Owner, recipient: &str) -> StoreResult<()> {
        self.unsubscribe_from_all(owner, recipient).await?;
        loop {
            let (owner, recipient) = (owner.clone(), recipient.to_owned());
            let removed_count = self.executor.write(OnDisk, move |db, _| db.remove_mutes(&owner, &recipient)).await?;
            if removed_count < usize::from(REMOVAL_BATCH_SIZE) {
                return Ok(());
            }
        }
    }
}

impl SqliteStore {
    /// Removes all of a recipient's subscriptions, one batch per transaction. Does not wait for the disk: the removal
    /// becomes durable with the caller's next synced write.
    pub(super) async fn unsubscribe_from_all(&self, owner: &Owner, recipient: &str) -> StoreResult<()> {
        loop {
            let (owner, recipient) = (owner.clone(), recipient.to_owned());
            let removed_count =
                self.executor.write(Committed, move |db, _| db.remove_subscriptions(&owner, &recipient)).await?;
            if removed_count < usize::from(REMOVAL_BATCH_SIZE) {
                return Ok(());
            }
        }
    }

    /// Removes subscriptions of deleted topics, one batch per transaction.
    pub(super) async fn purge_deleted_topics(&self) -> StoreResult<()> {
        for _ in 0..MAX_BATCHES_PER_PURGE {
            // Check with a read first, because usually no topic is deleted and no write is needed.
            if self.executor.read(|reads, _| reads.first_deleted_topic()).await?.is_none() {
                break;
            }
            let operation = |db: &mut SqliteCore, _| {
                // Read again in the transaction, because the id of a purged topic can be reused.
                let Some(topic_id) = db.reads().first_deleted_topic()? else { return Ok(()) };
                db.needs_vacuum = true;
                db.purge_subscribers(topic_id)
            };
            self.executor.write(Committed, operation).await?;
        }
        Ok(())
    }
}

impl SqliteCore {
    fn update_subscribers(
        &mut self,
        owner: &Owner,
        name: &str,
        changes: &SubscriberChanges,
    ) -> Result<SubscriberChangeCounts> {
        let owner_id = self.intern_owner(owner)?;
        let topic_id = match self.reads().find_topic(owner, name)? {
            Some(topic) => topic.id,
            None => self.conn.prepare_cached(sql::ADD_TOPIC)?.insert(params![owner_id, name])?,
        };
        let mut counts = SubscriberChangeCounts::default();
        let mut insert_statement = self.conn.prepare_cached(sql::ADD_SUBSCRIPTION)?;
        for recipient in &changes.add {
            counts.added += u32::from(insert_statement.execute(params![topic_id, recipient, owner_id, name])? > 0);
        }
        let mut delete_statement = self.conn.prepare_cached(sql::DROP_SUBSCRIPTION)?;
        for recipient in &changes.remove {
            counts.removed += u32::from(delete_statement.execute(params![topic_id, recipient])? > 0);
        }
        self.add_to_subscriber_count(topic_id, i64::from(counts.added) - i64::from(counts.removed))?;
        Ok(counts)
    }

    /// Updates a topic's count, and deletes its row if no subscription is left.
    fn add_to_subscriber_count(&self, topic_id: i64, delta: i64) -> Result<()> {
        self.conn.prepare_cached(sql::UPDATE_SUBSCRIBER_COUNT)?.execute([topic_id, delta])?;
        self.conn.prepare_cached(sql::DROP_EMPTY_TOPIC)?.execute([topic_id])?;
        Ok(())
    }

    /// Removes one batch of a deleted topic's subscriptions.
    fn purge_subscribers(&self, topic_id: i64) -> Result<()> {
        let removed_count =
            self.conn.prepare_cached(sql::DROP_SUBSCRIBERS)?.execute(params![topic_id, REMOVAL_BATCH_SIZE])?;
        self.add_to_subscriber_count(topic_id, -i64::try_from(removed_count).unwrap_or(i64::MAX))
    }

    /// Removes one batch of a recipient's subscriptions, including those of deleted topics, and returns its size.
    fn remove_subscriptions(&self, owner: &Owner, recipient: &str) -> Result<usize> {
        let Some(owner_id) = self.reads().owner_id(owner)? else { return Ok(0) };
        let topic_ids: Vec<i64> = self
            .conn
            .prepare_cached(sql::RECIPIENT_TOPIC_IDS)?
            .query_map(params![owner_id, recipient, REMOVAL_BATCH_SIZE], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?;
        for topic_id in &topic_ids {
            self.conn.prepare_cached(sql::DROP_SUBSCRIPTION)?.execute(params![topic_id, recipient])?;
            self.add_to_subscriber_count(*topic_id, -1)?;
        }
        Ok(topic_ids.len())
    }

    /// Removes one batch of a recipient's mutes and returns its size.
    fn remove_mutes(&self, owner: &Owner, recipient: &str) -> Result<usize> {
        let Some(owner_id) = self.reads().owner_id(owner)? else { return Ok(0) };
        Ok(self.conn.prepare_cached(sql::DROP_MUTES)?.execute(params![owner_id, recipient, REMOVAL_BATCH_SIZE])?)
    }
}

impl ReadQueries<'_> {
    fn find_topic(&self, owner: &Owner, name: &str) -> Result<Option<TopicRow>> {
        let Some(owner_id) = self.owner_id(owner)? else { return Ok(None) };
        let mut statement = self.conn.prepare_cached(sql::TOPIC)?;
        let topic = statement.query_row(params![owner_id, name], |row| {
            Ok(TopicRow { id: row.get(0)?, subscriber_count: unsigned(row.get(1)?) })
        });
        Ok(topic.optional()?)
    }

    fn first_deleted_topic(&self) -> Result<Option<i64>> {
        Ok(self.conn.prepare_cached(sql::FIRST_DELETED_TOPIC)?.query_row([], |row| row.get(0)).optional()?)
    }

    /// Runs a query whose rows are a name and a number.
    fn scan_names(&self, sql: &str, parameters: impl rusqlite::Params) -> Result<Scan> {
        let mut statement = self.conn.prepare_cached(sql)?;
        let rows = statement.query_map(parameters, |row| Ok((row.get(0)?, unsigned(row.get(1)?))))?;
        Ok(rows.collect::<rusqlite::Result<_>>()?)
    }
}
