//! The dashboard's recipient list. Recipients have no text index, so a search combines indexed lookups of whole ids
//! and addresses with a bounded scan for partial matches.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{MAX_RECIPIENT_PAGE_SIZE, Profile};
use belfry_core::ports::search::{NamedRecipient, SearchQuery};
use belfry_core::text::without_accents;

use crate::{Admin, Result};

const PAGE_SIZE: u16 = 50;
/// Maximum number of store pages that one search scans.
const MAX_SCANNED_PAGES: usize = 16;
/// No further page is scanned after this long.
const SCAN_BUDGET: Duration = Duration::from_millis(300);
/// Number of an address's latest notifications whose recipients are returned.
const NOTIFICATIONS_PER_ADDRESS: u16 = 20;
const MAX_COUNTRY_CODE_DIGITS: usize = 3;

/// A user's search text, with the hashes under which notifications to that recipient or address are indexed.
pub struct RecipientSearch {
    pub recipient: NamedRecipient,
    pub address_hashes: Vec<String>,
    /// The text's spellings as terms of the profiles' address index.
    pub address_terms: Vec<String>,
    /// Whether part of an address or display name matches. Set only for users who may see addresses: anyone else could
    /// reconstruct a masked address one character at a time.
    pub matches_partial_addresses: bool,
}

#[derive(Default)]
pub struct FoundRecipients {
    /// Recipient ids with their profiles. A recipient without a profile is known only from notifications.
    pub recipients: Vec<(String, Option<Profile>)>,
    pub next_cursor: Option<String>,
}

fn addresses(profile: &Profile) -> impl Iterator<Item = &String> {
    profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone).map(|address| &address.0)
}

/// `text` is in lower case.
fn has_address(profile: &Profile, text: &str) -> bool {
    addresses(profile).any(|address| address.to_lowercase() == text)
}

/// Whether `text` is the profile's whole phone number without its country code, as people write it at home.
fn has_national_number(profile: &Profile, text: &str) -> bool {
    let digits = text.replace([' ', '-', '(', ')', '.'], "");
    let digits = digits.strip_prefix('0').unwrap_or(&digits);
    let country_code = profile.phone.as_ref().and_then(|phone| phone.0.strip_prefix('+')?.strip_suffix(digits));
    country_code.is_some_and(|code| code.len() <= MAX_COUNTRY_CODE_DIGITS)
}

impl RecipientSearch {
    /// Whether a recipient matches the search. `text` is the search text in lower case.
    fn matches(&self, text: &str, id: &str, profile: &Profile) -> bool {
        let mailbox = profile.email.as_ref();
        let contains_text = |value: &String| value.to_lowercase().contains(text);
        id.to_lowercase().contains(text)
            || has_national_number(profile, text)
            || if self.matches_partial_addresses {
                addresses(profile).chain(mailbox.and_then(|mailbox| mailbox.name.as_ref())).any(contains_text)
            } else {
                has_address(profile, text)
            }
    }
}

impl Admin {
    /// Returns a page of an owner's recipients, or of those that match `search`. A search page may be empty and still
    /// have a next cursor, and may repeat an exact match already returned on the first page.
    pub async fn find_recipients(
        &self,
        owner: &Owner,
        search: Option<&RecipientSearch>,
        cursor: Option<String>,
    ) -> Result<FoundRecipients> {
        let mut results = FoundRecipients { recipients: Vec::new(), next_cursor: cursor };
        if let Some(search) = search.filter(|_| results.next_cursor.is_none()) {
            results.recipients = self.find_exact_matches(owner, search).await?;
        }
        let text = search.map(|search| search.recipient.name.to_lowercase()).unwrap_or_default();
        let plain_text = without_accents(&text);
        let limit = if search.is_some() { MAX_RECIPIENT_PAGE_SIZE } else { PAGE_SIZE };
        let deadline = self.deps.clock.monotonic() + SCAN_BUDGET;
        for _ in 0..MAX_SCANNED_PAGES {
            let page = self.deps.recipients.list_recipients(owner, results.next_cursor.as_deref(), limit).await?;
            for (id, profile) in page.recipients {
                let name = || self.deps.vault.readable_identity(owner, &id, &profile).name.unwrap_or_default();
                let has_name = || without_accents(&name()).to_lowercase().contains(&plain_text);
                if search.is_none_or(|search| search.matches(&text, &id, &profile) || has_name())
                    && results.recipients.iter().all(|(found_id, _)| *found_id != id)
                {
                    results.recipients.push((id, Some(profile)));
                }
            }
            results.next_cursor = page.next_cursor;
            let is_full = results.recipients.len() >= usize::from(PAGE_SIZE);
            if results.next_cursor.is_none() || is_full || self.deps.clock.monotonic() >= deadline {
                break;
            }
        }
        Ok(results)
    }

    /// Returns the first of the recipients whose profile has exactly this address.
    async fn find_address_holders(&self, owner: &Owner, search: &RecipientSearch) -> Result<BTreeSet<String>> {
        let mut ids = BTreeSet::new();
        for term in &search.address_terms {
            let mut cursor = None;
            for _ in 0..MAX_SCANNED_PAGES {
                let page = self.deps.recipients.find_by_address(owner, term, cursor.as_deref()).await?;
                // The index may also list others.
                let stored = self.deps.recipients.get_recipients(owner, &page.recipients).await?;
                let holders = page.recipients.into_iter().zip(stored).filter(|(_, recipient)| {
                    recipient.as_ref().is_some_and(|recipient| has_address(&recipient.profile, term))
                });
                ids.extend(holders.map(|(id, _)| id));
                cursor = page.next_cursor;
                if cursor.is_none() || ids.len() >= usize::from(PAGE_SIZE) {
                    break;
                }
            }
        }
        Ok(ids)
    }

    /// Returns the recipient with exactly this id, and those whose profile or notifications have exactly this address.
    async fn find_exact_matches(
        &self,
        owner: &Owner,
        search: &RecipientSearch,
    ) -> Result<Vec<(String, Option<Profile>)>> {
        let base_query = || SearchQuery { limit: NOTIFICATIONS_PER_ADDRESS, ..SearchQuery::for_owner(owner.clone()) };
        let mut queries = vec![SearchQuery { recipient: Some(search.recipient.clone()), limit: 1, ..base_query() }];
        for hash in &search.address_hashes {
            queries.push(SearchQuery { address_hash: Some(hash.clone()), ..base_query() });
        }
        let mut notified_ids = BTreeSet::new();
        for query in queries {
            let records = self.deps.deliveries.search(query).await?.records;
            notified_ids.extend(records.into_iter().filter_map(|record| record.notification.recipient));
        }
        let holder_ids = self.find_address_holders(owner, search).await?;
        let mut ids = vec![search.recipient.name.clone()];
        ids.extend(
            notified_ids.union(&holder_ids).filter(|id| **id != search.recipient.name).take(PAGE_SIZE.into()).cloned(),
        );
        let stored_recipients = self.deps.recipients.get_recipients(owner, &ids).await?;
        let profiles = stored_recipients.into_iter().map(|stored| stored.map(|recipient| recipient.profile));
        Ok(ids
            .into_iter()
            .zip(profiles)
            .filter(|(id, profile)| profile.is_some() || notified_ids.contains(id))
            .collect())
    }
}
