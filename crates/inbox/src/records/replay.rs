//! Repeats the withdrawals and erasures that the record store may have lost.

use belfry_core::facts::Fact;
use belfry_core::ports::records::{ListOrder, ListQuery};
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};

use super::layout::{folder_list, withdrawal_key};
use super::read::keys_of;
use crate::{Folder, Inboxes, MAX_PAGE_SIZE, Removal};

impl Inboxes {
    /// Applies a fact again, if it concerns inboxes.
    pub async fn replay(&self, fact: &Fact) -> Result<()> {
        match fact {
            Fact::Withdrawal { key, through, sequence } => {
                self.store_withdrawal(*key, *through, *sequence).await.map(drop)
            }
            Fact::MessagesWithdrawn { inbox, ids } => self.remove_and_block(*inbox, ids).await,
            Fact::PersonErased(person) => {
                self.store_withdrawal(withdrawal_key(&person.owner, person.actor), person.at, None).await.map(drop)
            }
            Fact::InboxCleared { inbox, at } => self.clear_until(*inbox, *at).await,
            Fact::Event(_)
            | Fact::Replacement { .. }
            | Fact::Sequence(_)
            | Fact::CopyErased { .. }
            | Fact::ProfilesWritten(_)
            | Fact::Cancellation(_)
            | Fact::BatchClosed(_)
            | Fact::NotificationsErased(_) => Ok(()),
        }
    }

    async fn clear_until(&self, inbox: Key, until: UnixMs) -> Result<()> {
        for folder in Folder::ALL {
            let list = folder_list(inbox, folder, None);
            let mut query = ListQuery {
                list,
                is_in_one_partition: true,
                order: ListOrder::Ascending,
                after: None,
                limit: MAX_PAGE_SIZE,
            };
            loop {
                let entries = self.records.store.list_records(query).await?;
                let Some(last) = entries.last() else { break };
                query.after = Some(*last);
                let keys = keys_of(&entries);
                let removal = self.update_each(inbox, &keys, |transaction, key| {
                    if transaction.item(key).is_some_and(|item| item.message.created_at <= until) {
                        transaction.remove(key, Removal::Deleted);
                    }
                });
                removal.await?;
            }
        }
        Ok(())
    }
}
