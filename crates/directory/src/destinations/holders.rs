//! Finds the recipients that have a destination. Stores cannot read destinations, so each address has a list of
//! documents that name its holders. A holder is added before its destination is stored, and removed after it.

use std::collections::BTreeSet;

use belfry_core::crypto::vault::Document;
use belfry_core::destination::Destination;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::{DocumentKey, DocumentPart};
use belfry_core::ports::recipients::{HolderPage, MAX_RECIPIENT_PAGE_SIZE};
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};
use belfry_request::address;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::DestinationService;
use super::request::slack_target;

const MAX_SYNC_ATTEMPTS: usize = 16;

#[derive(Serialize, Deserialize)]
struct Holder {
    recipient: String,
}

impl Document for Holder {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

fn list_key(owner: &Owner, hash: &str) -> Key {
    owner.document_key("destination holders", &[hash])
}

impl DestinationService {
    /// Returns the hashes of the addresses by which an erasure finds these destinations.
    pub fn address_hashes<'a>(&self, destinations: impl IntoIterator<Item = &'a Destination>) -> BTreeSet<String> {
        let mut hashes = BTreeSet::new();
        for destination in destinations {
            hashes.insert(destination.hash.clone());
            if let Some(("email", email)) = slack_target(&destination.address) {
                hashes.insert(address::hash_inferring_channel(&self.platform.secret, email));
            }
        }
        hashes
    }

    pub async fn find_holders(&self, owner: &Owner, hash: &str, after: Option<&str>) -> Result<HolderPage> {
        let after = after.and_then(|cursor| serde_json::from_str(cursor).ok());
        let (holders, next) =
            self.platform.vault.list_page::<Holder>(list_key(owner, hash), after, MAX_RECIPIENT_PAGE_SIZE).await?;
        Ok(HolderPage {
            recipients: holders.into_iter().map(|holder| holder.recipient).collect(),
            next_cursor: next.map(|key| serde_json::json!(key).to_string()),
        })
    }

    /// Makes the lists of `hashes` agree with the recipient's destinations, which may be changing concurrently.
    pub async fn sync_holder(&self, owner: &Owner, recipient: &str, hashes: &BTreeSet<String>) -> Result<()> {
        if hashes.is_empty() {
            return Ok(());
        }
        for _ in 0..MAX_SYNC_ATTEMPTS {
            let held = self.address_hashes(self.list_stored(owner, recipient).await?.values());
            if !self.set_holder(owner, recipient, hashes, &held).await? {
                return Ok(());
            }
        }
        Err(StoreError::Unavailable("a recipient's destinations were modified concurrently".into()))
    }

    /// Lists the recipient under those of `hashes` that are `held`, and not under the others. Returns whether that
    /// changed anything.
    pub async fn set_holder(
        &self,
        owner: &Owner,
        recipient: &str,
        hashes: &BTreeSet<String>,
        held: &BTreeSet<String>,
    ) -> Result<bool> {
        let writes: Vec<_> =
            hashes.iter().map(|hash| self.set_listed(owner, recipient, hash, held.contains(hash))).collect();
        Ok(try_join_all(writes).await?.contains(&true))
    }

    async fn set_listed(&self, owner: &Owner, recipient: &str, hash: &str, is_held: bool) -> Result<bool> {
        let vault = &self.platform.vault;
        let key = owner.document_key("destination holder", &[hash, recipient]);
        let key = DocumentKey::in_list(list_key(owner, hash), key).logged();
        let is_listed = !vault.read_sealed(key.key, DocumentPart::Stamp).await?.is_empty();
        if is_listed != is_held {
            vault.replace(key, |holder| *holder = is_held.then(|| Holder { recipient: recipient.into() })).await?;
        }
        Ok(is_listed != is_held)
    }
}
