//! What helps a user to write and check an audience's rule: the attributes that recipients have, and some of the people
//! whom the rule has selected.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{ChunkId, broadcast_owner};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{MAX_RECIPIENT_PAGE_SIZE, Profile};
use belfry_domain::broadcast::Broadcast;
use belfry_tables::values::{is_address_like, time};

use super::BroadcastService;
use super::row::decode_chunk;
use super::stored_audience::is_selectable;

/// Limits on one survey. Attributes have no index, so it reads the first recipients in the store's order.
const MAX_SURVEYED_PAGES: usize = 16;
const SURVEY_TIME_BUDGET: Duration = Duration::from_millis(300);
const MAX_SAMPLE_PEOPLE: usize = 5;

/// How many of the surveyed recipients have each attribute and value.
#[derive(Default)]
pub struct AttributeSurvey {
    counts: BTreeMap<String, BTreeMap<String, u64>>,
    pub checked_count: u64,
    /// Whether every recipient was read.
    pub is_complete: bool,
}

/// An attribute's name or one of its values, and the number of recipients who have it.
pub struct Frequency<'a> {
    pub text: &'a str,
    pub recipient_count: u64,
}

pub struct SamplePerson {
    pub id: String,
    pub profile: Profile,
}

impl AttributeSurvey {
    /// Returns the attributes' names, the most common first.
    #[must_use]
    pub fn names(&self) -> Vec<Frequency<'_>> {
        let names = self.counts.iter();
        most_common_first(names.map(|(name, values)| Frequency { text: name, recipient_count: values.values().sum() }))
    }

    /// Returns an attribute's values, the most common first, without those that may be addresses.
    #[must_use]
    pub fn values(&self, name: &str) -> Vec<Frequency<'_>> {
        let values = self.counts.get(name).into_iter().flatten().filter(|(value, _)| !may_be_address(value));
        most_common_first(values.map(|(value, count)| Frequency { text: value, recipient_count: *count }))
    }
}

/// Whether an attribute's value must be hidden as addresses are. A date is shown, although it has as many digits as a
/// phone number.
#[must_use]
pub fn may_be_address(value: &str) -> bool {
    is_address_like(value) && !(value.contains('-') && time::read(value).is_some())
}

fn most_common_first<'a>(frequencies: impl Iterator<Item = Frequency<'a>>) -> Vec<Frequency<'a>> {
    let mut frequencies = Vec::from_iter(frequencies);
    frequencies.sort_by_key(|frequency| Reverse(frequency.recipient_count));
    frequencies
}

impl BroadcastService {
    /// Counts the attributes of a bounded number of the owner's recipients.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn survey_attributes(&self, owner: &Owner) -> Result<AttributeSurvey, StoreError> {
        let store = &self.directory.recipients.store;
        let deadline = self.platform.clock.monotonic() + SURVEY_TIME_BUDGET;
        let mut survey = AttributeSurvey::default();
        let mut cursor = None;
        for _ in 0..MAX_SURVEYED_PAGES {
            let page = store.list_recipients(owner, cursor.as_deref(), MAX_RECIPIENT_PAGE_SIZE).await?;
            for (_, profile) in page.recipients.into_iter().filter(|(id, _)| is_selectable(id)) {
                survey.checked_count += 1;
                for (name, value) in profile.attributes {
                    *survey.counts.entry(name).or_default().entry(value).or_default() += 1;
                }
            }
            cursor = page.next_cursor;
            survey.is_complete = cursor.is_none();
            if survey.is_complete || self.platform.clock.monotonic() >= deadline {
                break;
            }
        }
        Ok(survey)
    }

    /// Returns the stored recipients of the audience's first rows.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn sample_people(&self, broadcast: &Broadcast) -> Result<Vec<SamplePerson>, StoreError> {
        let Some(audience) = broadcast.audience else { return Ok(Vec::new()) };
        let chunk_id = ChunkId { broadcast: broadcast.id, upload_number: audience.upload_number, chunk_index: 0 };
        let rows = decode_chunk(&self.store.get_rows(chunk_id).await?.unwrap_or_default())?;
        let ids =
            Vec::from_iter(rows.iter().filter_map(|row| row.recipient_field("recipient")).take(MAX_SAMPLE_PEOPLE));
        let stored = self.directory.recipients.store.get_recipients(&broadcast_owner(broadcast), &ids).await?;
        Ok(ids
            .into_iter()
            .zip(stored)
            .filter_map(|(id, stored)| Some(SamplePerson { id, profile: stored?.profile }))
            .collect())
    }
}
