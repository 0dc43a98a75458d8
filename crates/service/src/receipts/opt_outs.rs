//! STOP and START replies from phones. A reply names no tenant, and sender numbers are shared, so it may affect
//! thousands of tenants.
//!
//! Providers do not always retry a callback. So a reply is first stored with one write, then applied to each tenant,
//! and deleted last. One node at a time holds a lease on a number's replies, which keeps a STOP and a START in order. A
//! worker finishes the replies whose lease has expired.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::history_usage::HistoryUsage;
use belfry_core::message::Address;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::callback::InboundMessage;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner, SmsSummary};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::due::Work;
use belfry_core::ports::suppressions::{Addressee, REDACTED_ADDRESS, SuppressionLookupResult, shared_stop_owner};
use belfry_core::worker::WorkerContext;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{ChannelKind, DeliveryId, Key, UnixMs};
use belfry_request::address;
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::ReceiptService;
use crate::background::sleep;

type Result<T> = std::result::Result<T, StoreError>;

/// How long a callback waits for its reply to be applied. Twilio waits 15 seconds for the response.
const CALLBACK_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the worker spends on one phone number's replies, or on the phone index backfill, before it moves on.
const WORKER_TIMEOUT: Duration = Duration::from_secs(30);
/// Extra time that a lease lasts after the timeout, to let in-flight writes finish.
const LEASE_MARGIN: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Meta retries a callback for seven days.
const REPLAY_WINDOW: Duration = Duration::from_secs(8 * 24 * 3_600);
const PAGE_SIZE: u16 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SmsKeyword {
    Stop,
    Start,
}

/// The replies from one number that may not have been applied to every tenant yet.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct PendingReplies {
    /// The keyed hash of each spelling of the number.
    address_hashes: Vec<String>,
    /// The latest reply to each sender.
    by_sender: BTreeMap<String, SmsKeyword>,
    leased_until: Option<UnixMs>,
}

impl Document for PendingReplies {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl PendingReplies {
    /// Takes the lease if it is free, and returns the replies to apply.
    fn try_lease(&mut self, now: UnixMs, timeout: Duration) -> Option<Self> {
        // Treat a lease that ends far in the future as free: it was taken by a node with a wrong clock.
        if self.leased_until.is_some_and(|until| now < until && until.since(now) <= 2 * WORKER_TIMEOUT) {
            return None;
        }
        self.leased_until = Some(now.plus(timeout + LEASE_MARGIN));
        Some(self.clone())
    }

    fn senders_with_keyword(&self, keyword: SmsKeyword) -> Vec<String> {
        self.by_sender.iter().filter(|(_, latest)| **latest == keyword).map(|(sender, _)| sender.clone()).collect()
    }
}

/// The reply that one number wrote last to one sender.
#[derive(Clone, Serialize, Deserialize)]
struct NewestReply {
    keyword: SmsKeyword,
    sent_at: UnixMs,
    until: UnixMs,
}

impl Document for NewestReply {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.until)
    }
}

/// Stored replies that this node has leased. If the node does not apply them, the background worker will.
pub struct LeasedReplies {
    key: DocumentKey,
    replies: PendingReplies,
    timeout: Duration,
}

/// A phone number that a reply applies to.
pub struct HashedNumber {
    /// The keyed hash of the number as the provider wrote it.
    hash: String,
    /// The keyed hash of each of its spellings.
    spellings: Vec<String>,
}

fn document_key(name: &str) -> Key {
    derive_key(KeyKind::Document, &["receipts", "sms replies", name, ""].map(str::as_bytes))
}

/// Returns the key of the list of replies that are not applied yet.
#[must_use]
pub fn pending_list_key() -> Key {
    document_key("")
}

/// Stores STOP and START replies, and turns them into suppressions.
pub struct OptOutService {
    receipts: ReceiptService,
    api_keys: Arc<dyn ApiKeyStore>,
}

impl OptOutService {
    #[must_use]
    pub fn new(receipts: ReceiptService, api_keys: Arc<dyn ApiKeyStore>) -> Self {
        Self { receipts, api_keys }
    }

    /// Returns the reply's own number, and those for which sends and receipts returned its ids. Logs a reply that
    /// matches nothing.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn find_numbers(&self, provider: &str, reply: &InboundMessage) -> Result<Vec<HashedNumber>> {
        let Platform { clock, telemetry, .. } = &*self.receipts.platform;
        let own_number = reply.phone_number.as_ref().filter(|_| !reply.senders.is_empty());
        let mut numbers = Vec::from_iter(own_number.map(|number| self.hash_number(number, &reply.senders)));
        if reply.senders.iter().any(|sender| ChannelKind::of_sender(sender) == ChannelKind::WhatsApp) {
            let aliases = self.receipts.aliases();
            // The START that follows a STOP may come without the number.
            if let Some(hash) = numbers.first().and_then(|number| number.spellings.first()) {
                aliases.record(reply.user_id.as_slice(), hash, clock.now()).await?;
            }
            for id in own_number.map(|number| &number.0).into_iter().chain(&reply.user_id) {
                for hash in aliases.resolve(id).await? {
                    if numbers.iter().all(|number| number.hash != hash) {
                        numbers.push(HashedNumber { spellings: vec![hash.clone()], hash });
                    }
                }
            }
        }
        if numbers.is_empty() {
            let event =
                ProviderEvent::ReplyUnmatched { unknown: if reply.senders.is_empty() { "sender" } else { "person" } };
            telemetry.record(&TelemetryEvent::Provider { provider: provider.to_owned(), event });
        }
        Ok(numbers)
    }

    #[must_use]
    pub fn hash_number(&self, number: &Address, senders: &[String]) -> HashedNumber {
        let secret = &self.receipts.platform.secret;
        let mut spellings = address::all_hashes(secret, ChannelKind::Sms, &number.0);
        // An Argentine reply has the mobile prefix, even if the message went to the number without it.
        if let Some(national) = number.0.strip_prefix("+549")
            && senders.iter().any(|sender| (self.receipts.platform.policy)().enforces_stop(sender))
        {
            spellings.push(address::hash(secret, ChannelKind::Sms, &format!("+54{national}")));
        }
        HashedNumber { hash: address::hash(secret, ChannelKind::Sms, &number.0), spellings }
    }

    /// Returns the keyword that was written last, counting this reply. A STOP wins a tie.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn newest_keyword(
        &self,
        number: &HashedNumber,
        reply: &InboundMessage,
        keyword: SmsKeyword,
    ) -> Result<SmsKeyword> {
        let Some(sent_at) = reply.sent_at else { return Ok(keyword) };
        let Platform { vault, clock, .. } = &*self.receipts.platform;
        let key = document_key(&format!("{} {}", number.hash, reply.senders.join(" ")));
        let keep_newest = |stored: &mut Option<NewestReply>| {
            stored.take_if(|known| known.sent_at < sent_at || known.sent_at == sent_at && keyword == SmsKeyword::Stop);
            stored.get_or_insert(NewestReply { keyword, sent_at, until: clock.now().plus(REPLAY_WINDOW) }).keyword
        };
        // Logged, so that a replayed START cannot lift a later STOP after a restore. A lost key must not block a STOP.
        vault.replace(DocumentKey::from(key).logged(), keep_newest).await
    }

    /// Durably stores that `number` sent `keyword` to `senders`. Returns `None` if earlier replies from the number are
    /// still being applied; this reply is then applied after them.
    ///
    /// # Errors
    /// [`StoreError`]: the reply may not have been stored.
    pub async fn record_reply(
        &self,
        number: &HashedNumber,
        senders: &[String],
        keyword: SmsKeyword,
    ) -> Result<Option<LeasedReplies>> {
        let Platform { vault, clock, .. } = &*self.receipts.platform;
        let hashes = &number.spellings;
        let key = DocumentKey::in_list(pending_list_key(), document_key(&hashes.concat()));
        let add_reply = |stored: &mut Option<PendingReplies>| {
            let pending = stored.get_or_insert_default();
            pending.address_hashes.clone_from(hashes);
            pending.by_sender.extend(senders.iter().map(|sender| (sender.clone(), keyword)));
            pending.try_lease(clock.now(), CALLBACK_TIMEOUT)
        };
        let leased_replies = vault.update(key, add_reply).await?;
        Ok(leased_replies.map(|replies| LeasedReplies { key, replies, timeout: CALLBACK_TIMEOUT }))
    }

    /// Applies the replies until they are done or the lease's time is up. What remains is left to the worker.
    pub async fn apply(&self, LeasedReplies { key, replies, timeout }: LeasedReplies) {
        tokio::select! {
            biased;
            result = self.apply_until_done(key, replies) => self.report_store_error(result),
            () = sleep(&*self.receipts.platform.clock, timeout) => {
                let effect = "an SMS STOP or START has not reached every tenant yet; it continues in the background";
                self.receipts.platform.telemetry.record(&TelemetryEvent::LimitReached { effect });
            }
        }
    }

    /// Finishes the replies that a crash, a timeout or a store failure interrupted. Calls `report_progress` after each
    /// number.
    ///
    /// # Errors
    /// [`StoreError`] if they cannot be listed.
    pub async fn apply_abandoned(&self, report_progress: impl Fn() + Send) -> Result<()> {
        let (list_key, mut cursor) = (pending_list_key(), None);
        loop {
            let keys = self.receipts.platform.vault.documents.list_document_keys(list_key, cursor, PAGE_SIZE).await?;
            for key in &keys {
                // One number's failure must not block the others.
                let result = self.apply_if_abandoned(DocumentKey::in_list(list_key, *key)).await;
                self.report_store_error(result);
                report_progress();
            }
            if keys.len() < usize::from(PAGE_SIZE) {
                return Ok(());
            }
            cursor = keys.last().copied();
        }
    }

    /// Runs the worker.
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let mut wake = context.wake_on(Work::List(pending_list_key()));
        loop {
            wake.sleep(POLL_INTERVAL).await;
            let result = self.apply_abandoned(|| context.report_progress()).await;
            if result.is_err() {
                wake.poll_again();
            }
            self.report_store_error(result);
        }
    }

    async fn apply_if_abandoned(&self, key: DocumentKey) -> Result<()> {
        let Platform { vault, clock, .. } = &*self.receipts.platform;
        let take_lease = |stored: &mut Option<PendingReplies>| stored.as_mut()?.try_lease(clock.now(), WORKER_TIMEOUT);
        if let Some(replies) = vault.update(key, take_lease).await? {
            self.apply(LeasedReplies { key, replies, timeout: WORKER_TIMEOUT }).await;
        }
        Ok(())
    }

    /// Applies `replies` and those that arrive meanwhile, and then deletes them.
    async fn apply_until_done(&self, key: DocumentKey, mut replies: PendingReplies) -> Result<()> {
        loop {
            let (stop_senders, start_senders) =
                (replies.senders_with_keyword(SmsKeyword::Stop), replies.senders_with_keyword(SmsKeyword::Start));
            let mut result = Ok(());
            for hash in &replies.address_hashes {
                result = result.and(self.apply_stop(hash, &stop_senders).await);
                result = result.and(self.apply_start(hash, &start_senders).await);
            }
            result?;
            let delete_if_unchanged = |stored: &mut Option<PendingReplies>| {
                stored.take_if(|pending| *pending == replies);
                stored.clone().filter(|pending| pending.leased_until == replies.leased_until)
            };
            let Some(newer_replies) = self.receipts.platform.vault.update(key, delete_if_unchanged).await? else {
                return Ok(());
            };
            replies = newer_replies;
        }
    }

    /// Suppresses the number for everyone, and lists that only for the owners that have messaged it. Other owners find
    /// out only if they send to the number. One owner's failure does not stop the others' writes.
    async fn apply_stop(&self, address_hash: &str, senders: &[String]) -> Result<()> {
        if senders.is_empty() {
            return Ok(());
        }
        for sender in senders {
            let summary = SmsSummary {
                id: DeliveryId(document_key(address_hash)),
                address_hash: address_hash.to_owned(),
                address_mask: REDACTED_ADDRESS.into(),
                created_at: self.receipts.platform.clock.now(),
            };
            self.receipts.store_stop(&shared_stop_owner(), summary, sender).await?;
        }
        let deliveries = &self.receipts.deliveries;
        let (latest_deliveries, mut result) =
            match (deliveries.latest_sms_to(address_hash).await, deliveries.live_store()) {
                (Ok(latest_deliveries), _) => {
                    let visibility = HistoryUsage::ensure_visible(
                        &**deliveries,
                        &self.receipts.platform,
                        "a STOP could miss tenants",
                    );
                    (latest_deliveries, visibility.await)
                }
                // The lookup failed, perhaps in the history store. Apply the STOP now for the owners found in the live
                // store, and return the error so that the rest is retried.
                (Err(error), Some(live_store)) => (live_store.latest_sms_to(address_hash).await?, Err(error)),
                (Err(error), None) => return Err(error),
            };
        for sender in senders {
            for batch in latest_deliveries.chunks(MAX_BATCH_ITEMS) {
                let mut writes = Vec::with_capacity(batch.len());
                for (owner, sms) in batch {
                    writes.push(self.receipts.store_stop(owner, sms.clone(), sender));
                }
                result = join_all(writes).await.into_iter().fold(result, Result::and);
            }
        }
        result
    }

    /// Lifts the number's STOP suppressions for `senders`. Checks every owner, because a suppression outlives the
    /// records that led to it.
    async fn apply_start(&self, address_hash: &str, senders: &[String]) -> Result<()> {
        if senders.is_empty() {
            return Ok(());
        }
        let channels: BTreeSet<_> = senders.iter().map(|sender| ChannelKind::of_sender(sender)).collect();
        let key_owners = self.api_keys.list_owners().await?;
        let owners = (self.receipts.platform.policy)().owners(key_owners).into_iter();
        let owners: Vec<Owner> =
            owners.map(|(tenant, environment)| Owner { tenant, environment }).chain([shared_stop_owner()]).collect();
        let mut result = Ok(());
        for owners in owners.chunks(MAX_BATCH_ITEMS / channels.len()) {
            let reads: Vec<_> = owners.iter().map(|owner| owner.current(&self.receipts.platform.vault)).collect();
            let mut batch = Vec::with_capacity(owners.len());
            for owner in join_all(reads).await {
                match owner {
                    Ok(owner) => batch.extend(channels.iter().map(|&channel| Addressee {
                        owner: owner.clone(),
                        channel,
                        address_hash: address_hash.to_owned(),
                    })),
                    Err(error) => result = Err(error),
                }
            }
            let lookup_results = self.receipts.suppressions.find_suppressions(batch.clone()).await;
            let mut removals = Vec::with_capacity(batch.len());
            for (addressee, entries) in batch.iter().zip(lookup_results) {
                removals.push(self.remove_stops(&addressee.owner, entries, senders));
            }
            result = join_all(removals).await.into_iter().fold(result, Result::and);
        }
        result
    }

    /// Removes the STOPs to `senders`. The number's other suppressions remain.
    async fn remove_stops(&self, owner: &Owner, entries: SuppressionLookupResult, senders: &[String]) -> Result<()> {
        for entry in entries? {
            if entry.sender.as_ref().is_some_and(|sender| senders.contains(sender)) {
                self.receipts.suppressions.remove_suppression(owner, entry.id(owner)).await?;
            }
        }
        Ok(())
    }

    fn report_store_error(&self, result: Result<()>) {
        if let Err(error) = result {
            self.receipts.platform.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "opt_outs", error });
        }
    }
}
