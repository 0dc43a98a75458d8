//! Export and erasure of one person's data. Every fallible operation returns a [`StoreError`] and is safe to retry.

mod audiences;
mod deletion;
mod destinations;
mod erasure;
mod erasure_steps;
mod export;
mod guests;
mod names;
mod profiles;
mod replay;
mod reset;
mod schedules;
mod subject;

use std::sync::Arc;

use belfry_core::history_usage::HistoryUsage;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::BroadcastStore;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::outbox::OutboxStore;
use belfry_core::ports::recipients::{Profile, Recipient};
use belfry_core::ports::retention::{RecordVersion, RetentionStore};
use belfry_core::ports::schedules::ScheduleStore;
use belfry_core::ports::search::{NamedRecipient, SearchQuery};
use belfry_core::ports::suppressions::{self, Addressee, SuppressionEntry};
use belfry_core::ports::topics::TopicStore;
use belfry_core::ports::workflows::RunEraser;
use belfry_directory::Directory;
use belfry_domain::ChannelKind;
use belfry_domain::notification::NotificationRecord;
use belfry_inbox::Inboxes;
use belfry_request::fields::Problems;
use belfry_request::object::Field;
use belfry_request::rules::{Reader, Rule};
use belfry_request::{address, rules};

pub use self::erasure::ErasureReport;
pub use self::export::{ExportCursor, ExportedRecord, SubjectExport};
use self::subject::AddressHashes;
use crate::deliveries::DeliveryService;
use crate::events::dead_events::DeadEventStore;
use crate::events::erased_deliveries::mark_as_erased;
use crate::replies::ReplyService;

type Result<T> = std::result::Result<T, StoreError>;

const MAX_ADDRESSES: usize = 10;
const INVALID_ADDRESS_MESSAGE: &str = "must be an email address, a phone number in E.164 format (+46701234567), or a webhook or chat destination \
     (https://…, endpoint:…, telegram:…, slack:…)";

/// The person whose data is exported or erased, identified by recipient id, addresses, or both.
#[derive(Clone)]
pub struct DataSubject {
    pub recipient: Option<String>,
    pub addresses: Vec<String>,
}

impl DataSubject {
    /// Combines the `recipient` and the [`subject_addresses`] of a request.
    pub fn new(mut recipient: Field<String>, addresses: Vec<Option<String>>, problems: &mut Problems) -> Self {
        if addresses.is_empty() && !recipient.is_present() {
            problems.add("/recipient", "is required when no addresses are given");
        }
        Self { recipient: recipient.take(problems), addresses: addresses.into_iter().flatten().collect() }
    }
}

/// A person's addresses. Anything else is rejected: a phone number in another format would match nothing, and would
/// wrongly appear to be erased.
pub fn subject_addresses<'a>() -> Rule<impl Reader<'a, Vec<Option<String>>>> {
    let is_address = |text: &str| {
        address::parse_email(text).is_ok()
            || address::parse_phone(text).is_ok()
            || address::parse_webhook_target(text).is_ok()
            || text.starts_with("telegram:")
            || text.starts_with(belfry_core::slack::ADDRESS_PREFIX)
    };
    let unmasked = rules::line().ensure(|text| !address::is_masked(text), address::MASKED_MESSAGE);
    rules::sparse_list(MAX_ADDRESSES, unmasked.ensure(is_address, INVALID_ADDRESS_MESSAGE))
}

/// The stores that a [`PrivacyService`] needs besides those that all services share.
pub struct PrivacyStores {
    pub retention: Arc<dyn RetentionStore>,
    pub outbox: Arc<dyn OutboxStore>,
    pub schedules: Arc<dyn ScheduleStore>,
    pub topics: Arc<dyn TopicStore>,
    pub broadcasts: Arc<dyn BroadcastStore>,
}

pub struct PrivacyService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) inboxes: Option<Arc<Inboxes>>,
    pub(crate) dead_events: DeadEventStore,
    pub(crate) delivery_service: DeliveryService,
    pub(crate) replies: ReplyService,
    pub(crate) retention: Arc<dyn RetentionStore>,
    pub(crate) outbox: Arc<dyn OutboxStore>,
    pub(crate) schedules: Arc<dyn ScheduleStore>,
    pub(crate) topics: Arc<dyn TopicStore>,
    pub(crate) broadcasts: Arc<dyn BroadcastStore>,
    /// `None` in an application without workflows.
    pub(crate) runs: Option<Arc<dyn RunEraser>>,
}

impl PrivacyService {
    /// Fails on a node without a history store if records have moved to one, because it would miss them.
    async fn ensure_all_records_are_visible(&self) -> Result<()> {
        HistoryUsage::ensure_visible(&*self.deliveries, &self.platform, "an erasure or export would be incomplete")
            .await
    }

    fn hash_address(&self, address: &str) -> String {
        address::hash_inferring_channel(&self.platform.secret, address)
    }

    async fn load_recipient(&self, owner: &Owner, subject: &DataSubject) -> Result<Option<Recipient>> {
        let Some(recipient_id) = &subject.recipient else { return Ok(None) };
        self.directory.recipients.store.get_recipient(owner, recipient_id).await
    }

    fn collect_address_hashes(&self, subject: &DataSubject, stored_recipient: Option<&Recipient>) -> AddressHashes {
        let all_hashes = |address: &str| {
            let secret = &self.platform.secret;
            address::all_hashes_inferring_channel(secret, address)
                .into_iter()
                .chain(address::slack_hash(secret, address))
        };
        let profile_hashes =
            stored_recipient.iter().flat_map(|recipient| profile_addresses(&recipient.profile)).flat_map(all_hashes);
        let tokens = stored_recipient
            .iter()
            .flat_map(|recipient| &recipient.devices)
            .flat_map(|device| device.previous_tokens.iter().chain([&device.token]));
        AddressHashes::new(
            subject.addresses.iter().map(String::as_str).flat_map(all_hashes).collect(),
            profile_hashes.chain(tokens.map(|token| token.hash.clone())).collect(),
        )
    }

    /// Returns the queries that together find the person's records. A record may match several.
    fn record_queries(&self, owner: &Owner, subject: &DataSubject, hashes: &AddressHashes) -> Vec<SearchQuery> {
        let by_id = |name: &String| {
            let hash = address::recipient_hash(&self.platform.secret, owner, name);
            let recipient = Some(NamedRecipient { name: name.clone(), hash });
            SearchQuery { recipient, ..SearchQuery::for_owner(owner.clone()) }
        };
        let by_address =
            |hash: &String| SearchQuery { address_hash: Some(hash.clone()), ..SearchQuery::for_owner(owner.clone()) };
        let by_guest = hashes.guests.iter().map(by_id);
        subject.recipient.iter().map(by_id).chain(hashes.all().map(by_address)).chain(by_guest).collect()
    }

    /// Replaces each record with a tombstone, unless it has changed. Returns whether it did.
    async fn delete_records(&self, records: &[&NotificationRecord]) -> Result<Vec<bool>> {
        mark_as_erased(&self.platform, records).await?;
        let versions = records.iter().map(|record| RecordVersion::from_record(record)).collect();
        self.retention.tombstone_records(versions).await
    }

    async fn find_suppressions(&self, owner: &Owner, hashes: Vec<String>) -> Result<Vec<SuppressionEntry>> {
        let mut addressees = Vec::new();
        for channel in ChannelKind::ALL.iter().copied().filter(|kind| suppressions::supports_suppression(*kind)) {
            addressees.extend(hashes.iter().map(|hash| Addressee {
                owner: owner.clone(),
                channel,
                address_hash: hash.clone(),
            }));
        }
        let mut entries = Vec::new();
        for batch in addressees.chunks(belfry_core::ports::deliveries::MAX_BATCH_ITEMS) {
            for lookup_result in self.directory.suppressions.store.find_suppressions(batch.to_vec()).await {
                entries.extend(lookup_result?);
            }
        }
        Ok(entries)
    }
}

fn profile_addresses(profile: &Profile) -> impl Iterator<Item = &str> {
    profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone).map(|address| address.0.as_str())
}
