//! Withdrawal by the sender. It is stored first, so that later deliveries add nothing, and then removes its source's
//! messages from every inbox. A delivery in progress can miss it, so the removal is repeated at growing intervals.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::facts::Fact;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::records::{ListEntry, ListOrder, ListQuery};
use belfry_core::records::{MAX_WRITE_ATTEMPTS, Result, Tracked, contention_error};
use belfry_domain::inbox::MessageSources;
use belfry_domain::{Key, UnixMs};
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::layout::{Entry, item_keys, withdrawal_key};
use super::read::keys_of;
use crate::Inboxes;
use crate::Removal;

const MIN_LIFETIME: Duration = Duration::from_secs(90 * 24 * 3_600);
/// How much later than its withdrawal a request may be accepted, as when a queue reorders the two.
const REORDERING_WINDOW: Duration = Duration::from_secs(3_600);
const FIRST_REPEAT_DELAY: Duration = Duration::from_secs(1);
const REPEAT_BACKOFF: u32 = 16;
const PAGE_SIZE: u16 = 64;

/// Which requests of a source are withdrawn.
#[derive(Clone, Copy, Debug)]
pub enum WithdrawalScope {
    /// The source is one request's id, which need not be accepted yet.
    OneRequest,
    /// The source is a key that later requests may use again.
    EarlierRequests,
    /// Like `EarlierRequests`, for a withdrawal that began at `until`. With `sequence`, the requests that have one are
    /// selected by it instead of by their time.
    RequestsUntil { until: UnixMs, sequence: Option<i64> },
}

/// What the withdrawals with a `sequence` cover.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct SequenceLimit {
    /// Requests with a higher sequence are not affected.
    sequence: i64,
    /// Requests without a sequence are not affected if they are accepted later.
    through: UnixMs,
}

impl SequenceLimit {
    fn covers(self, sources: &MessageSources) -> bool {
        sources.sequence.map_or(sources.at <= self.through, |sequence| sequence <= self.sequence)
    }

    fn merge(self, other: Self) -> Self {
        Self { sequence: self.sequence.max(other.sequence), through: self.through.max(other.through) }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Withdrawal {
    at: UnixMs,
    /// The withdrawals without a `sequence` cover the requests that were accepted until this time. Zero if there is none.
    through: UnixMs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    by_sequence: Option<SequenceLimit>,
    until: UnixMs,
    /// The last message of an unfinished pass.
    after: Option<Key>,
}

impl Withdrawal {
    pub fn covers(&self, sources: &MessageSources) -> bool {
        sources.at <= self.through || self.by_sequence.is_some_and(|limit| limit.covers(sources))
    }

    pub fn due_at(&self, now: UnixMs) -> UnixMs {
        let delay = (now.since(self.at) * REPEAT_BACKOFF).max(FIRST_REPEAT_DELAY);
        if self.after.is_some() { now } else { now.plus(delay).min(self.until) }
    }
}

impl Inboxes {
    /// Withdraws an owner's messages of `source`. Returns whether all are removed; the worker removes the rest.
    pub async fn withdraw(&self, owner: &Owner, source: Key, scope: WithdrawalScope) -> Result<bool> {
        let key = withdrawal_key(owner, source);
        let at = self.now();
        let (through, sequence) = match scope {
            WithdrawalScope::OneRequest => (at.plus(REORDERING_WINDOW), None),
            WithdrawalScope::EarlierRequests => (at, None),
            WithdrawalScope::RequestsUntil { until, sequence } => (until, sequence),
        };
        self.records.remember(|| Fact::Withdrawal { key, through, sequence }).await?;
        self.store_withdrawal(key, through, sequence).await
    }

    pub(super) async fn store_withdrawal(&self, key: Key, through: UnixMs, sequence: Option<i64>) -> Result<bool> {
        let at = self.now();
        let until = at.plus(MIN_LIFETIME.max(Duration::from_secs(self.retention_secs.load(Ordering::Relaxed))));
        let by_sequence = sequence.map(|sequence| SequenceLimit { sequence, through });
        let through = if by_sequence.is_some() { UnixMs(0) } else { through };
        let mut withdrawal = Withdrawal { at, through, by_sequence, until, after: None };
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let stored = self.records.get(key).await?;
            if let Some(Tracked { value: Entry::Withdrawal(other), .. }) = &stored {
                withdrawal.through = withdrawal.through.max(other.through);
                withdrawal.by_sequence =
                    withdrawal.by_sequence.into_iter().chain(other.by_sequence).reduce(SequenceLimit::merge);
            }
            let value = Entry::Withdrawal(withdrawal.clone());
            let record = stored.unwrap_or_else(|| Tracked::new(key, value.clone()));
            if self.replace(record, Some(value)).await? {
                return Ok(self.withdraw_page(key, withdrawal).await?.is_none_or(|rest| rest.after.is_none()));
            }
        }
        Err(contention_error())
    }

    /// Withdraws messages from one inbox, whether or not they have arrived.
    pub async fn withdraw_messages(&self, recipient: &RecipientRef, ids: &[Key]) -> Result<()> {
        let inbox = self.convert(recipient).await?;
        self.records.remember(|| Fact::MessagesWithdrawn { inbox, ids: ids.to_vec() }).await?;
        self.remove_and_block(inbox, ids).await
    }

    pub(super) async fn remove_and_block(&self, inbox: Key, ids: &[Key]) -> Result<()> {
        let keys = item_keys(inbox, ids);
        let update = self.update_each(inbox, &keys, |transaction, key| {
            transaction.remove(key, Removal::Withdrawn);
            transaction.block(key, transaction.now.plus(MIN_LIFETIME));
        });
        update.await.map(drop)
    }

    /// Removes one page of messages, and returns the withdrawal's next state, or `None` once it has expired.
    pub(super) async fn withdraw_page(&self, list: Key, withdrawal: Withdrawal) -> Result<Option<Withdrawal>> {
        let after = withdrawal.after.map(|key| ListEntry { position: 0, key });
        let query =
            ListQuery { list, is_in_one_partition: false, order: ListOrder::Ascending, after, limit: PAGE_SIZE };
        let keys = keys_of(&self.records.store.list_records(query).await?);
        let after = keys.get(usize::from(PAGE_SIZE) - 1).copied();
        let mut removals = Vec::new();
        for record in self.records.get_each::<Entry>(keys).await {
            let withdrawal = &withdrawal;
            removals.push(async move {
                if let Some(Tracked { key, value: Entry::Item(item), .. }) = record?
                    && withdrawal.covers(&item.sources)
                {
                    self.update(item.inbox, &[key], |transaction| transaction.remove(key, Removal::Withdrawn)).await?;
                }
                Ok(())
            });
        }
        for result in join_all(removals).await {
            // An inbox that cannot be read shows nothing, and is left to the next pass.
            if let Err(error @ StoreError::Unavailable(_)) = result {
                return Err(error);
            }
        }
        let is_needed = after.is_some() || self.now() < withdrawal.until;
        Ok(is_needed.then_some(Withdrawal { after, ..withdrawal }))
    }
}
