//! Reads and writes a recipient's [`RetainedOptOuts`].

use belfry_core::policy::retained::RetainedOptOuts;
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

/// A write of a record, with what is needed to undo it.
pub(super) struct RecordWrite {
    location: RecipientRef,
    previous: Option<PreferenceRecord>,
    written: Option<PreferenceRecord>,
}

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
            let Some(record) = self.read(recipient).await.or_else(absent_if_unreadable)? else {
                return self.store.remove_preferences(recipient).await;
            };
            let mut writes = self.keep_exceptions(recipient, &record.preferences).await?;
            let opt_outs = record.preferences.clone().into_opt_outs();
            writes.push(self.write_retained(recipient, &|retained| retained.preferences = opt_outs.clone()).await?);
            // The swap alone would also succeed if the preferences were deleted meanwhile.
            if self.read(recipient).await?.is_some()
                && self.store.swap_preferences(recipient, Some(&record), None).await?
            {
                return Ok(());
            }
            // The preferences have changed, so these writes may have brought back a setting that was just removed.
            for write in writes {
                self.undo(write).await?;
            }
        }
        Err(contention_error())
    }

    /// Does nothing if the record has been written again, as by a concurrent deletion that succeeded.
    async fn undo(&self, RecordWrite { location, previous, written }: RecordWrite) -> Result<()> {
        if written != previous {
            self.store.swap_preferences(&location, written.as_ref(), previous.as_ref()).await?;
            store_deadline::renew();
        }
        Ok(())
    }

    pub(super) async fn clear_retained_preferences(&self, recipient: &RecipientRef) -> Result<()> {
        self.update_retained(recipient, &|retained| retained.preferences = Preferences::default()).await
    }

    pub(super) async fn update_retained(
        &self,
        recipient: &RecipientRef,
        change: &(dyn Fn(&mut RetainedOptOuts) + Sync),
    ) -> Result<()> {
        self.write_retained(recipient, change).await.map(drop)
    }

    async fn write_retained(
        &self,
        recipient: &RecipientRef,
        change: &(dyn Fn(&mut RetainedOptOuts) + Sync),
    ) -> Result<RecordWrite> {
        self.update_record(&RetainedOptOuts::location(&self.platform.secret, recipient), &|record, now| {
            let mut retained = RetainedOptOuts::from_record(record);
            change(&mut retained);
            retained.into_record(now)
        })
        .await
    }

    /// Replaces a record with what `change` returns for it and the time.
    pub(super) async fn update_record(
        &self,
        location: &RecipientRef,
        change: &(dyn Fn(Option<PreferenceRecord>, UnixMs) -> Option<PreferenceRecord> + Sync),
    ) -> Result<RecordWrite> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let read = self.platform.loss_gate.begin_read();
            let previous = self.read(location).await?;
            // A write that kept an outdated record would win over the replay of a lost block.
            read.verify()?;
            // Each write has a time of its own, so that an undo cannot take another write for its own.
            let earliest = previous.as_ref().map_or(0, |previous| previous.changed_at.0 + 1);
            let written = change(previous.clone(), self.platform.clock.now().max(UnixMs(earliest)));
            let write = RecordWrite { location: location.clone(), previous, written };
            if write.written.is_none() && write.previous.is_none() {
                return Ok(write);
            }
            self.reset_index.add(&location.owner, &location.recipient).await?;
            if self.store.swap_preferences(location, write.previous.as_ref(), write.written.as_ref()).await? {
                store_deadline::renew();
                return Ok(write);
            }
        }
        Err(contention_error())
    }
}
