//! Finds the stored recipients who have an email address or phone number.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use belfry_core::message::Address;
use belfry_core::policy::holders::{HeldAddress, Holder, HolderSource};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::recipients::{NON_ASCII_TERM, RecipientStore};
use belfry_core::records::Result;
use belfry_domain::{ChannelKind, Delivery, Notification};
use belfry_request::{address, phone};
use belfry_templates::inputs::Destinations;
use futures::future::{join, join_all, try_join_all};
use serde::Deserialize;

use super::RecipientService;
use super::guests::{is_guest, is_test_recipient};

/// Bounds the work for an address that very many profiles share.
pub(crate) const MAX_HOLDERS: usize = 128;

/// Recipient ids by the spelling of an address.
type HoldersBySpelling = BTreeMap<String, BTreeSet<String>>;

/// Whether the delivery names no recipient: its request had none or a guest, or it is a Cc or Bcc copy.
#[must_use]
pub fn is_sent_alone(delivery: &Delivery, notification: &Notification) -> bool {
    delivery.recipient_id(notification).is_none_or(is_guest)
}

fn normalize_email(email: &str) -> String {
    address::normalize(ChannelKind::Email, email).into_owned()
}

/// Returns an email address in its normal form, or every way in which a profile may spell a phone number.
fn spellings(address: &str) -> Vec<String> {
    if address.contains('@') { vec![normalize_email(address)] } else { phone::spellings(address) }
}

/// Returns the terms under which the address index lists the profiles with this spelling.
fn index_terms(spelling: &str) -> impl Iterator<Item = String> {
    let may_be_international = !spelling.is_ascii() || spelling.contains("xn--");
    let own_term = spelling.is_ascii().then_some(spelling);
    own_term.into_iter().chain(may_be_international.then_some(NON_ASCII_TERM)).map(str::to_owned)
}

/// Returns the holders of each address, guests included, with one index lookup per batch.
pub(crate) async fn holders_of(
    store: &dyn RecipientStore,
    owner: &Owner,
    addresses: &[&str],
) -> Result<Vec<Vec<String>>> {
    let wanted = Vec::from_iter(addresses.iter().copied().map(spellings));
    let mut holders = HoldersBySpelling::from_iter(wanted.iter().flatten().map(|text| (text.clone(), BTreeSet::new())));
    let terms = Vec::from_iter(BTreeSet::from_iter(holders.keys().flat_map(|spelling| index_terms(spelling))));
    for batch in terms.chunks(MAX_BATCH_ITEMS) {
        let pages = store.find_by_addresses(owner, batch).await?;
        let ids = Vec::from_iter(pages.iter().flat_map(|page| &page.recipients).cloned());
        add_holders(store, owner, ids, &mut holders).await?;
        for (term, first_page) in batch.iter().zip(pages) {
            let mut cursor = first_page.next_cursor;
            while cursor.is_some() && holders.get(term).is_none_or(|ids| ids.len() < MAX_HOLDERS) {
                let page = store.find_by_address(owner, term, cursor.as_deref()).await?;
                add_holders(store, owner, page.recipients, &mut holders).await?;
                cursor = page.next_cursor;
            }
        }
    }
    let mut results = Vec::new();
    for own_spellings in &wanted {
        let ids = BTreeSet::from_iter(own_spellings.iter().filter_map(|text| holders.get(text)).flatten());
        results.push(ids.into_iter().take(MAX_HOLDERS).cloned().collect());
    }
    Ok(results)
}

/// Adds those of `ids` whose profile has a wanted address. The index may also list others.
async fn add_holders(
    store: &dyn RecipientStore,
    owner: &Owner,
    mut ids: Vec<String>,
    holders: &mut HoldersBySpelling,
) -> Result<()> {
    // A test recipient has a dashboard user's address but not their preferences, and would defeat their opt-out.
    ids.retain(|id| !is_test_recipient(id));
    let reads = Vec::from_iter(ids.chunks(MAX_BATCH_ITEMS).map(|ids| store.get_recipients(owner, ids)));
    let stored = try_join_all(reads).await?.into_iter().flatten();
    for (id, recipient) in ids.into_iter().zip(stored) {
        let profile = recipient.unwrap_or_default().profile;
        let email = profile.email.map(|mailbox| normalize_email(&mailbox.email.0));
        for spelling in email.into_iter().chain(profile.phone.map(|number| number.0)) {
            if let Some(found) = holders.get_mut(&spelling) {
                found.insert(id.clone());
            }
        }
    }
    Ok(())
}

impl RecipientService {
    /// Like [`holders_of`], but an unreadable profile fails only its own address.
    async fn holders_of_each(&self, owner: &Owner, addresses: &[&str]) -> Vec<Result<Vec<String>>> {
        match holders_of(&*self.store, owner, addresses).await {
            Ok(holders) => holders.into_iter().map(Ok).collect(),
            Err(StoreError::Corrupt(_)) if addresses.len() > 1 => {
                let mut results = Vec::new();
                for address in addresses.chunks(1) {
                    results.push(holders_of(&*self.store, owner, address).await.map(|holders| holders.concat()));
                }
                results
            }
            Err(error) => vec![Err(error); addresses.len()],
        }
    }

    /// Returns the hashes of a recipient's stored email address and phone number. If the id is not stored and is itself
    /// an address, returns that address's.
    pub async fn own_address_hashes(&self, owner: &Owner, id: &str) -> Result<Vec<String>> {
        let addresses: Vec<Address> = match self.store.get_recipient(owner, id).await? {
            Some(stored) => {
                stored.profile.email.map(|mailbox| mailbox.email).into_iter().chain(stored.profile.phone).collect()
            }
            None => address::parse_email(id).or_else(|_| address::parse_phone(id)).into_iter().collect(),
        };
        let hashes = |own: &Address| address::all_hashes_inferring_channel(&self.platform.secret, &own.0);
        Ok(addresses.iter().flat_map(hashes).collect())
    }
}

#[async_trait]
impl HolderSource for RecipientService {
    fn address_sent_alone(
        &self,
        delivery: &Delivery,
        notification: &Notification,
        inputs: &str,
    ) -> Option<HeldAddress> {
        #[derive(Deserialize)]
        struct Inputs {
            to: Destinations,
        }
        let is_in_profiles = delivery.channel == ChannelKind::Email || delivery.channel.uses_phone();
        if !is_in_profiles || !is_sent_alone(delivery, notification) {
            return None;
        }
        let Inputs { to } = serde_json::from_str(inputs).ok()?;
        let address = Address(to.address(delivery.channel, &delivery.slot)?.to_owned());
        Some(HeldAddress { owner: Owner::from_notification(notification), address })
    }

    async fn find_holders(&self, addresses: &[HeldAddress]) -> Vec<Result<Vec<Holder>>> {
        let mut indexes_by_owner: Vec<(&Owner, Vec<usize>)> = Vec::new();
        for (index, held) in addresses.iter().enumerate() {
            match indexes_by_owner.iter_mut().find(|(owner, _)| **owner == held.owner) {
                Some((_, indexes)) => indexes.push(index),
                None => indexes_by_owner.push((&held.owner, vec![index])),
            }
        }
        let mut results = vec![Ok(Vec::new()); addresses.len()];
        for (owner, indexes) in indexes_by_owner {
            let texts = Vec::from_iter(indexes.iter().map(|index| addresses[*index].address.0.as_str()));
            let former = self.preferences.find_former_holders(owner, &texts);
            let (current, former) = join(self.holders_of_each(owner, &texts), former).await;
            let decide = |(current, former): (Result<Vec<String>>, _)| async move {
                self.preferences.deciding_holders(owner, current?, former).await
            };
            let holders = join_all(Vec::from_iter(current.into_iter().zip(former).map(decide))).await;
            for (index, holders) in indexes.into_iter().zip(holders) {
                results[index] = holders;
            }
        }
        results
    }
}
