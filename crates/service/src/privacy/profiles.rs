//! Removes the requested addresses from every recipient that has them. With `recipient`, those are other people, who
//! are only listed.

use std::collections::BTreeSet;

use belfry_core::migrations::Migration;
use belfry_core::ports::StoreError;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::recipients::{MAX_RECIPIENT_PAGE_SIZE, NON_ASCII_TERM, Profile};
use belfry_core::store_deadline;
use belfry_directory::recipients::patch::ProfilePatch;
use belfry_directory::recipients::request::InlineRecipient;
use belfry_domain::ChannelKind;
use belfry_request::{address, phone};
use serde_json::json;

use super::Result;
use super::erasure::{ErasureStage, ErasureStep};

const SCANNED_PAGES_PER_STEP: usize = 8;
const NEXT_STAGE: ErasureStage = ErasureStage::DeadTokens(None);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Lookup {
    ProfileTerm(String),
    DestinationHash(String),
}

impl ErasureStep<'_> {
    pub async fn erase_profile_addresses(
        &mut self,
        scan_cursor: Option<String>,
        index_cursor: Option<&str>,
    ) -> Result<ErasureStage> {
        if self.address_hashes.from_request.is_empty() {
            return Ok(NEXT_STAGE);
        }
        // A replay knows only the hashes of the addresses.
        if scan_cursor.is_none()
            && self.erased_at.is_none()
            && !self.privacy.platform.migrations.is_pending(Migration::AddressIndex).await?
        {
            match self.erase_from_holders(index_cursor).await {
                // A scan does not need the unreadable part of the index.
                Err(StoreError::Corrupt(_)) => {}
                result => return result,
            }
        }
        self.scan_profiles(scan_cursor).await
    }

    fn lookups(&self) -> BTreeSet<Lookup> {
        let spellings = self.subject.addresses.iter().flat_map(|address| phone::spellings(address));
        let terms = spellings.map(|spelling| address::normalize(ChannelKind::Email, &spelling).to_ascii_lowercase());
        let hashes = self.address_hashes.from_request.iter().cloned().map(Lookup::DestinationHash);
        terms.chain([NON_ASCII_TERM.into()]).map(Lookup::ProfileTerm).chain(hashes).collect()
    }

    /// Ends the step at the first lookup that has another page.
    async fn erase_from_holders(&mut self, cursor: Option<&str>) -> Result<ErasureStage> {
        let directory = &self.privacy.directory;
        let store = &directory.recipients.store;
        let (first_index, mut after): (usize, Option<String>) =
            cursor.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        for (index, lookup) in self.lookups().into_iter().enumerate().skip(first_index) {
            store_deadline::renew();
            after = match lookup {
                Lookup::ProfileTerm(term) => {
                    let page = store.find_by_address(&self.owner, &term, after.as_deref()).await?;
                    let stored = store.get_recipients(&self.owner, &page.recipients).await?;
                    for (id, recipient) in page.recipients.into_iter().zip(stored) {
                        self.erase_from_profile(id, recipient.unwrap_or_default().profile).await?;
                    }
                    page.next_cursor
                }
                Lookup::DestinationHash(hash) => {
                    let page = directory.destinations.find_holders(&self.owner, &hash, after.as_deref()).await?;
                    self.erase_destination_addresses(page.recipients.clone()).await?;
                    // An interrupted write may have left a holder without its destination.
                    for id in page.recipients {
                        directory.destinations.sync_holder(&self.owner, &id, &[hash.clone()].into()).await?;
                    }
                    page.next_cursor
                }
            };
            if after.is_some() {
                self.next_stage_cursor = Some(json!((index, after)).to_string());
                return Ok(ErasureStage::Profiles(None));
            }
        }
        Ok(NEXT_STAGE)
    }

    async fn scan_profiles(&mut self, mut after: Option<String>) -> Result<ErasureStage> {
        let store = &self.privacy.directory.recipients.store;
        for _ in 0..SCANNED_PAGES_PER_STEP {
            let page = store.list_recipients(&self.owner, after.as_deref(), MAX_RECIPIENT_PAGE_SIZE).await?;
            let ids = page.recipients.iter().map(|(id, _)| id.clone()).collect();
            self.erase_destination_addresses(ids).await?;
            for (id, profile) in page.recipients {
                self.erase_from_profile(id, profile).await?;
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(NEXT_STAGE);
            }
        }
        Ok(ErasureStage::Profiles(after))
    }

    /// A replay writes nothing. The change log has these writes, and would yield to a copy of the restored preferences.
    pub(super) async fn keep_opt_outs_at_addresses(&self, id: &str, erased: &Profile) -> Result<()> {
        if self.erased_at.is_some() {
            return Ok(());
        }
        let recipient = RecipientRef { owner: self.owner.clone(), recipient: id.to_owned() };
        self.privacy.directory.preferences.keep_opt_outs_at_addresses(&recipient, erased).await
    }

    async fn erase_from_profile(&mut self, id: String, profile: Profile) -> Result<()> {
        let is_requested =
            |address: &str| self.address_hashes.from_request.contains(&self.privacy.hash_address(address));
        let erased = Profile {
            email: profile.email.filter(|mailbox| is_requested(&mailbox.email.0)),
            phone: profile.phone.filter(|number| is_requested(&number.0)),
            ..Profile::default()
        };
        let fields = erased.email.iter().map(|_| "email").chain(erased.phone.iter().map(|_| "phone"));
        let patch = ProfilePatch::removing(fields);
        if patch.is_empty() {
            return Ok(());
        }
        self.report.note_retained(format!("recipient {id}"));
        if self.subject.recipient.as_ref().is_none_or(|own_id| *own_id == id) {
            self.keep_opt_outs_at_addresses(&id, &erased).await?;
            let people = vec![(String::new(), InlineRecipient { id, patch })];
            // A removal cannot exceed a limit, so it is never refused.
            drop(self.privacy.directory.recipients.merge_profiles(&self.owner, people).await?);
            store_deadline::renew();
            self.report.profile_count += 1;
        }
        Ok(())
    }
}
