//! Reads and writes a recipient's [`RetainedOptOuts`].

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::preferences::{PreferenceLookup, PreferenceRecord, RecipientRef};
use belfry_core::ports::recipients::ProfileSwap;
use belfry_core::ports::suppressions::Addressee;
use belfry_core::store_deadline;
use belfry_domain::preferences::Preferences;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::address;
use futures::future::try_join_all;

use super::{MAX_WRITE_ATTEMPTS, PreferenceService, Result, absent_if_unreadable, contention_error};

const SET_BY_ERASURE: &str = "erasure";

/// The preferences that a deletion copies into other records.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub recipient: &'a RecipientRef,
    pub record: &'a PreferenceRecord,
}

/// Returns a record's replacement, given the record and the time.
type RecordChange<'a> = &'a (dyn Fn(Option<PreferenceRecord>, UnixMs) -> Option<PreferenceRecord> + Sync);

impl PreferenceService {
    pub(super) async fn read(&self, recipient: &RecipientRef) -> PreferenceLookup {
        self.store.get_preferences(vec![recipient.clone()]).await.pop().unwrap_or(Ok(None))
    }

    pub async fn retained(&self, recipient: &RecipientRef) -> Result<RetainedOptOuts> {
        self.read(&RetainedOptOuts::location(&self.platform.secret, recipient)).await.map(RetainedOptOuts::from_record)
    }

    /// Returns the recipient's preferences, or else the opt-outs that their erasure kept.
    pub async fn current(&self, recipient: &RecipientRef) -> PreferenceLookup {
        if let Some(record) = self.read(recipient).await? {
            return Ok(Some(record));
        }
        let retained = self.read(&RetainedOptOuts::location(&self.platform.secret, recipient)).await?;
        Ok(retained.filter(|record| record.preferences != Preferences::default()).map(|record| PreferenceRecord {
            set_by: SET_BY_ERASURE.to_owned(),
            block: None,
            ..record
        }))
    }

    /// An unreadable record counts as empty, so that it does not prevent a deletion.
    pub(super) async fn readable_preferences(&self, recipient: &RecipientRef) -> Result<Preferences> {
        let record = self.current(recipient).await.or_else(absent_if_unreadable)?;
        Ok(record.map(|record| record.preferences).unwrap_or_default())
    }

    /// Makes the recipient's unsubscribes at an email address apply at every other address.
    pub(super) async fn follow_unsubscribes(&self, recipient: &RecipientRef, address_hash: &str) -> Result<()> {
        self.update_retained(recipient, &|retained| retained.add_hash(address_hash)).await
    }

    /// Makes the unsubscribes of each email address that is about to leave a profile follow its recipient. Call it before
    /// the write, so that a crash loses none. It reads nothing if no address changes.
    pub(crate) async fn carry_over_unsubscribes(&self, owner: &Owner, changes: &[ProfileSwap]) -> Result<()> {
        let mut old_addresses = Vec::new();
        for ProfileSwap { recipient, expected, new } in changes {
            if let Some(old) = &expected.email
                && new.email.as_ref().is_none_or(|new| new.email != old.email)
            {
                let hashes = address::all_hashes(&self.platform.secret, ChannelKind::Email, &old.email.0);
                let recipient = RecipientRef { owner: owner.clone(), recipient: recipient.clone() };
                old_addresses.extend(hashes.into_iter().map(|hash| (recipient.clone(), hash)));
            }
        }
        for batch in old_addresses.chunks(MAX_BATCH_ITEMS) {
            let now = self.platform.clock.now();
            let addressees = Vec::from_iter(batch.iter().map(|(_, hash)| Addressee {
                owner: owner.clone(),
                channel: ChannelKind::Email,
                address_hash: hash.clone(),
            }));
            let mut writes = Vec::new();
            for ((recipient, hash), entries) in batch.iter().zip(self.suppressions.find_suppressions(addressees).await)
            {
                let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
                if entries?.iter().any(|entry| entry.follows(&person) && !entry.is_expired(now)) {
                    writes.push(self.follow_unsubscribes(recipient, hash));
                }
            }
            try_join_all(writes).await?;
        }
        Ok(())
    }

    /// Deletes the recipient's preferences, after retaining those that are off.
    pub async fn erase(&self, recipient: &RecipientRef) -> Result<()> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let record = match self.read(recipient).await {
                Err(StoreError::Corrupt(_)) => {
                    return self.store.remove_preferences(recipient).await;
                }
                result => result?,
            };
            let is_copied = match &record {
                Some(record) => self.copy_opt_outs(Source { recipient, record }).await?,
                None => true,
            };
            if is_copied && self.store.swap_preferences(recipient, record.as_ref(), None).await? {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// Returns false if the source has changed.
    async fn copy_opt_outs(&self, source: Source<'_>) -> Result<bool> {
        let preferences = source.record.preferences.clone().into_opt_outs();
        if preferences.has_opt_outs() {
            // Exceptions are kept at linked addresses, and the request that stored them may not have linked any yet.
            self.settle_former_addresses(source.recipient).await?;
        }
        let location = RetainedOptOuts::location(&self.platform.secret, source.recipient);
        let retain = |record, now| {
            RetainedOptOuts { preferences: preferences.clone(), ..RetainedOptOuts::from_record(record) }
                .into_record(now)
        };
        Ok(self.keep_exceptions(source).await? && self.update_record_from(Some(source), &location, &retain).await?)
    }

    pub(super) async fn clear_retained_preferences(&self, recipient: &RecipientRef) -> Result<()> {
        self.update_retained(recipient, &|retained| retained.preferences = Preferences::default()).await
    }

    pub(super) async fn update_retained(
        &self,
        recipient: &RecipientRef,
        change: &(dyn Fn(&mut RetainedOptOuts) + Sync),
    ) -> Result<()> {
        self.update_record(&RetainedOptOuts::location(&self.platform.secret, recipient), &|record, now| {
            let mut retained = RetainedOptOuts::from_record(record);
            change(&mut retained);
            retained.into_record(now)
        })
        .await
    }

    pub(super) async fn update_record(&self, location: &RecipientRef, change: RecordChange<'_>) -> Result<()> {
        self.update_record_from(None, location, change).await.map(drop)
    }

    /// Applies `change`, unless the source that it copies from has changed. Returns whether it did.
    ///
    /// No transaction covers both records. But the source is read after this record, and whoever changes the source
    /// then rewrites this record, which either corrects the copy or makes its swap fail. A missing record would not be
    /// rewritten, so an empty one is stored first.
    pub(super) async fn update_record_from(
        &self,
        source: Option<Source<'_>>,
        location: &RecipientRef,
        change: RecordChange<'_>,
    ) -> Result<bool> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let read = self.platform.loss_gate.begin_read();
            let previous = self.read(location).await?;
            if let Some(Source { recipient, record }) = source
                && self.read(recipient).await?.as_ref() != Some(record)
            {
                if let Some(empty) = previous.filter(|previous| *previous == empty_record(previous.changed_at)) {
                    self.store.swap_preferences(location, Some(&empty), None).await?;
                }
                return Ok(false);
            }
            // A write that kept an outdated record would win over the replay of a lost block.
            read.verify()?;
            // Each write has a time of its own, so that even one that changes nothing else makes an older swap fail.
            let earliest = previous.as_ref().map_or(0, |previous| previous.changed_at.0 + 1);
            let now = self.platform.clock.now().max(UnixMs(earliest));
            let record = change(previous.clone(), now);
            if record.is_none() && previous.is_none() {
                return Ok(true);
            }
            let needs_empty = source.is_some() && previous.is_none();
            let record = if needs_empty { Some(empty_record(now)) } else { record };
            self.reset_index.add(&location.owner, &location.recipient).await?;
            if self.store.swap_preferences(location, previous.as_ref(), record.as_ref()).await? {
                store_deadline::renew();
                if !needs_empty {
                    return Ok(true);
                }
            }
        }
        Err(contention_error())
    }
}

fn empty_record(changed_at: UnixMs) -> PreferenceRecord {
    PreferenceRecord { preferences: Preferences::default(), changed_at, set_by: String::new(), block: None }
}
