//! Keeps the messages that were rendered at accept for their first attempt, which usually follows within milliseconds.
//! Rendering is pure, so a message that is missing here is rendered again with the same result.

mod packed_render;

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::RenderedContent;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::worker::WorkerContext;
use belfry_domain::{Delivery, DeliveryId, Notification};
use parking_lot::{Mutex, MutexGuard};

use self::packed_render::{Dictionary, PackedRender, encode};

const MAX_TOTAL_BYTES: usize = 8 * 1024 * 1024;
/// Messages are compressed once the cache has this much. The few hundred emails that a fan-out keeps queued take less.
const PACKING_THRESHOLD: usize = 3 * 1024 * 1024;
/// Limit for the messages of one notification, so that a few large ones cannot fill the cache.
pub(super) const MAX_NOTIFICATION_BYTES: usize = 256 * 1024;
/// Allowance for an entry's structs, hash and short fields.
const ENTRY_OVERHEAD: usize = 1024;
/// Allowance for a compressed entry's slot, in a table that is half empty.
const PACKED_ENTRY_OVERHEAD: usize = 2 * size_of::<(DeliveryId, Entry)>();
/// An older entry probably belongs to a duplicate request, or to a delivery that another node has sent.
const MAX_AGE: Duration = Duration::from_secs(5);
/// Replaces [`MAX_AGE`] while the earlier messages of an entry's group are still being sent.
const MAX_QUEUED_AGE: Duration = Duration::from_secs(50);

/// A rendered message and its [`belfry_templates::hash`].
#[derive(Debug)]
pub struct HashedMessage {
    pub message: RenderedContent,
    pub hash: String,
}

/// Messages that look alike and wait in one queue. They share a compression dictionary. The group affects only the size
/// of a cached message.
#[derive(Clone, Copy)]
pub(super) struct RenderGroup {
    id: u64,
    has_template: bool,
}

impl RenderGroup {
    pub fn new(notification: &Notification, delivery: &Delivery) -> Self {
        let template = notification.template.as_ref().map(|template| [&template.version, &template.locale]);
        let mut hasher = DefaultHasher::new();
        (&notification.tenant, &notification.environment, &notification.class, template).hash(&mut hasher);
        (delivery.channel.name(), &delivery.lane.provider).hash(&mut hasher);
        Self { id: hasher.finish(), has_template: template.is_some() }
    }
}

enum Content {
    Plain { rendered: Box<HashedMessage>, inputs: Box<str> },
    Packed(PackedRender),
}

struct Entry {
    content: Content,
    group: u64,
    bytes: usize,
    added_at: MonotonicTime,
}

#[derive(Default)]
struct State {
    entries: HashMap<DeliveryId, Entry>,
    /// The compression dictionary of each group. It is a real message with personal data, so each expiry pass replaces
    /// it.
    dictionaries: HashMap<u64, Dictionary>,
    /// Replaced dictionaries, which cached messages may still need for decompression.
    retired_dictionaries: Vec<Dictionary>,
    /// For each group that was sent from since the last expiry pass: when its most recently sent message was cached.
    queue_heads: HashMap<u64, MonotonicTime>,
    total_bytes: usize,
}

impl State {
    const fn has_room_for(&self, bytes: usize) -> bool {
        self.total_bytes + bytes <= MAX_TOTAL_BYTES
    }

    fn add(&mut self, delivery: DeliveryId, entry: Entry) {
        if self.has_room_for(entry.bytes) {
            self.total_bytes += entry.bytes;
            self.total_bytes -= self.entries.insert(delivery, entry).map_or(0, |replaced| replaced.bytes);
        }
    }

    /// Returns the group's dictionary. If it has none, `encoded` becomes it.
    fn dictionary(&mut self, group: u64, encoded: &[u8]) -> Option<Dictionary> {
        if !self.dictionaries.contains_key(&group) && self.has_room_for(encoded.len()) {
            self.total_bytes += encoded.len();
            self.dictionaries.insert(group, encoded.into());
        }
        self.dictionaries.get(&group).cloned()
    }
}

#[derive(Default)]
pub struct RecentRenders(Mutex<State>);

impl RecentRenders {
    /// Adds the message that the serialized `inputs` gave. A full cache keeps its entries, because they are sent first.
    pub(super) fn insert(
        &self,
        delivery: DeliveryId,
        group: RenderGroup,
        inputs: &str,
        rendered: HashedMessage,
        now: MonotonicTime,
    ) {
        let entry = |content, bytes| Entry { content, group: group.id, bytes, added_at: now };
        let plain_bytes = inputs.len() + estimated_bytes(&rendered.message);
        // Other content is only copied from its inputs, which costs less than compressing it.
        let is_costly =
            group.has_template || matches!(&rendered.message, RenderedContent::Email(email) if email.html.is_some());
        let mut state = self.lock();
        if !state.has_room_for(plain_bytes) {
            return;
        }
        if !is_costly || state.total_bytes < PACKING_THRESHOLD {
            let content = Content::Plain { rendered: Box::new(rendered), inputs: inputs.into() };
            return state.add(delivery, entry(content, plain_bytes));
        }
        drop(state);
        let encoded = encode(inputs, rendered);
        let Some(dictionary) = self.lock().dictionary(group.id, &encoded) else { return };
        let packed = PackedRender::new(&encoded, dictionary);
        let bytes = PACKED_ENTRY_OVERHEAD + packed.bytes();
        self.lock().add(delivery, entry(Content::Packed(packed), bytes));
    }

    /// Removes a delivery's message, and returns it if it was rendered from `inputs`. It may instead come from a
    /// conflicting request with the same key, which was never stored.
    pub fn take(&self, delivery: DeliveryId, inputs: &str) -> Option<HashedMessage> {
        let mut state = self.lock();
        let entry = state.entries.remove(&delivery)?;
        state.total_bytes -= entry.bytes;
        state.queue_heads.insert(entry.group, entry.added_at);
        drop(state);
        match entry.content {
            Content::Plain { rendered, inputs: own_inputs } => (*own_inputs == *inputs).then_some(*rendered),
            Content::Packed(packed) => packed.unpack(inputs),
        }
    }

    fn remove_expired(&self, now: MonotonicTime) {
        let state = &mut *self.lock();
        let queue_heads = std::mem::take(&mut state.queue_heads);
        state.entries.retain(|_, entry| {
            let is_queued = queue_heads.get(&entry.group).is_some_and(|head| *head <= entry.added_at);
            now < entry.added_at + if is_queued { MAX_QUEUED_AGE } else { MAX_AGE }
        });
        state.entries.shrink_to_fit();
        state.retired_dictionaries.extend(std::mem::take(&mut state.dictionaries).into_values());
        state.retired_dictionaries.retain(|dictionary| Arc::strong_count(dictionary) > 1);
        let dictionary_sizes = state.retired_dictionaries.iter().map(|dictionary| dictionary.len());
        state.total_bytes = state.entries.values().map(|entry| entry.bytes).chain(dictionary_sizes).sum();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

/// Removes unused messages, also on an idle node, so that none outlives an erasure for long.
pub async fn run_expiry(renders: Arc<RecentRenders>, clock: Arc<dyn Clock>, context: WorkerContext) {
    loop {
        context.sleep(MAX_AGE).await;
        renders.remove_expired(clock.monotonic());
    }
}

/// Estimates the memory that a cached message takes.
pub(super) fn estimated_bytes(message: &RenderedContent) -> usize {
    let content_bytes = match message {
        RenderedContent::Email(email) => [&email.subject, &email.text]
            .into_iter()
            .chain(&email.html)
            .chain(email.alternatives.iter().map(|part| &part.text))
            .chain(email.attachments.iter().map(|file| &file.base64))
            .chain(email.headers.iter().chain(&email.raw_headers).map(|(_, value)| value))
            .chain(email.to.iter().chain(&email.cc).map(|mailbox| &mailbox.email.0))
            .chain(email.original_headers.iter().flat_map(|original| &original.references))
            .map(String::capacity)
            .sum(),
        RenderedContent::Chat { text, blocks: Some(blocks) } => text.len() + blocks.len(),
        other => other.body().len(),
    };
    ENTRY_OVERHEAD + content_bytes
}

#[cfg(test)]
mod tests {
    use belfry_domain::{ChannelKind, Key};
    use belfry_templates::inputs::RenderInputs;
    use belfry_templates::{TemplateCatalog, hash};
    use serde_json::{Value, json};

    use super::*;

    const INLINE: RenderGroup = RenderGroup { id: 1, has_template: false };
    const TEMPLATED: RenderGroup = RenderGroup { id: 2, has_template: true };

    fn id(number: u32) -> DeliveryId {
        DeliveryId(Key::from_bytes(number.to_le_bytes().repeat(3).try_into().unwrap()))
    }

    /// Two of these fit in the cache.
    fn large_message(hash: &str) -> HashedMessage {
        HashedMessage { message: RenderedContent::Webhook { body: "x".repeat(MAX_TOTAL_BYTES / 3) }, hash: hash.into() }
    }

    #[test]
    fn a_message_is_returned_once_and_only_for_its_own_inputs() {
        let cache = RecentRenders::default();
        cache.insert(id(1), INLINE, "stored", large_message("a"), Duration::ZERO);
        cache.insert(id(1), INLINE, "conflicting", large_message("b"), Duration::ZERO);
        cache.insert(id(2), INLINE, "stored", large_message("c"), Duration::ZERO);
        let hashes = [1, 2, 2].map(|number| Some(cache.take(id(number), "stored")?.hash));
        assert_eq!(hashes, [None, Some("c".into()), None]);
        assert_eq!(cache.lock().total_bytes, 0);
    }

    #[test]
    fn a_full_cache_refuses_messages_until_one_expires() {
        let cache = RecentRenders::default();
        for (number, now) in [(1, Duration::ZERO), (2, MAX_AGE / 2), (3, MAX_AGE / 2), (4, MAX_AGE)] {
            cache.remove_expired(now);
            cache.insert(id(number), INLINE, "", large_message(""), now);
        }
        assert_eq!([1, 2, 3, 4].map(|number| cache.take(id(number), "").is_some()), [false, true, false, true]);
    }

    /// Returns a function that gives the inputs and the email of the built-in receipt for an order.
    fn receipts() -> impl Fn(u32) -> (String, HashedMessage) {
        let catalog = TemplateCatalog::built_in().unwrap();
        let data: Value = serde_json::from_str(catalog.sample("receipt", None).unwrap()).unwrap();
        let source = json!({"template": {"template": catalog.freeze("receipt", None).unwrap(), "data": data}});
        let json = json!({"to": {"email": {"email": "A-1042@example.com"}}, "source": source}).to_string();
        let inputs: RenderInputs = serde_json::from_str(&json).unwrap();
        let slot = inputs.to.slots(ChannelKind::Email).remove(0).0;
        let message = serde_json::to_string(&catalog.render(&inputs, ChannelKind::Email, &slot).unwrap()).unwrap();
        move |number| {
            let order = format!("Å-{number}");
            let message = serde_json::from_str(&message.replace("A-1042", &order)).unwrap();
            (json.replace("A-1042", &order), HashedMessage { hash: hash(&message), message })
        }
    }

    #[test]
    fn a_short_queue_is_not_compressed() {
        let cache = RecentRenders::default();
        let receipt = receipts();
        for number in 0..300 {
            let (inputs, rendered) = receipt(number);
            cache.insert(id(number), TEMPLATED, &inputs, rendered, Duration::ZERO);
        }
        let state = cache.lock();
        assert_eq!(state.entries.values().filter(|entry| matches!(entry.content, Content::Plain { .. })).count(), 300);
    }

    #[test]
    fn slow_no_email_of_a_burst_needs_a_second_render() {
        const COUNT: u32 = 6_000;
        let cache = RecentRenders::default();
        let receipt = receipts();
        let insert = |number| {
            let (inputs, rendered) = receipt(number);
            let expected = (rendered.message.clone(), rendered.hash.clone());
            cache.insert(id(number), TEMPLATED, &inputs, rendered, Duration::ZERO);
            (inputs, expected)
        };
        let burst: Vec<_> = (0..=COUNT).map(insert).collect();
        assert!(estimated_bytes(&receipt(0).1.message) * burst.len() > 4 * MAX_TOTAL_BYTES);
        let total_bytes = cache.lock().total_bytes;
        assert!(total_bytes < MAX_TOTAL_BYTES * 3 / 4, "{total_bytes}");
        assert!(cache.take(id(COUNT), "conflicting").is_none());
        let second_renders = (0..COUNT).zip(burst).filter(|(number, (inputs, expected))| {
            cache.take(id(*number), inputs).map(|kept| (kept.message, kept.hash)).as_ref() != Some(expected)
        });
        assert_eq!(second_renders.count(), 0);
        cache.remove_expired(Duration::ZERO);
        assert_eq!(cache.lock().total_bytes, 0, "the dictionary is gone too");
    }

    #[test]
    fn an_old_message_stays_only_while_its_queue_moves_towards_it() {
        for (passes, remaining_count) in [(&[20][..], 2), (&[20, 25], 0), (&[55], 0)] {
            let cache = RecentRenders::default();
            for second in 1..=4 {
                let rendered =
                    HashedMessage { message: RenderedContent::Webhook { body: "{}".into() }, hash: "h".into() };
                cache.insert(id(second), TEMPLATED, "", rendered, Duration::from_secs(second.into()));
            }
            assert!(cache.take(id(2), "").is_some());
            passes.iter().for_each(|second| cache.remove_expired(Duration::from_secs(*second)));
            assert_eq!(cache.lock().entries.len(), remaining_count, "{passes:?}");
        }
    }
}
