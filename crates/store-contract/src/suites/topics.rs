//! Contract tests for [`belfry_core::ports::topics::TopicStore`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::ports::deliveries::{Owner, PurgeRequest};
use belfry_core::ports::topics::{
    MAX_SUBSCRIBER_CHANGES, MAX_TOPIC_PAGE_SIZE, RecipientTopic, Subscriber, SubscriberChangeCounts, SubscriberChanges,
    TopicPage, TopicSummary,
};
use belfry_core::store_rules::topics::REMOVAL_BATCH_SIZE;
use belfry_test_support::rng::SplitMix64;

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::{self, Harness};

on_every_store!(
    heavy_random_changes_match_a_set_model,
    topics_and_mutes_are_scoped_by_tenant_and_environment,
    paging_returns_each_initial_subscriber_once_despite_concurrent_changes,
    a_large_topic_is_deleted_at_once_and_its_name_can_be_reused_before_the_purge,
    removing_a_recipient_ends_more_subscriptions_than_fit_in_one_batch,
);

/// Names that are prefixes of each other, in ascending order.
const NAMES: [&str; 5] = ["B", "a", "a-1", "a.b", "a~"];

fn numbered_names(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number:05}")).collect()
}

/// Reads all pages of a list.
async fn read_all<T>(read_page: impl AsyncFn(Option<String>) -> TopicPage<T>) -> Vec<T> {
    let (mut items, mut after) = (Vec::new(), None);
    loop {
        let page = read_page(after.clone()).await;
        items.extend(page.items);
        if page.next_cursor.is_none() {
            return items;
        }
        assert!(page.next_cursor > after, "the cursor must advance");
        after = page.next_cursor;
    }
}

impl Harness {
    async fn subscribe(&self, topic: &str, recipients: &[String]) {
        for batch in recipients.chunks(MAX_SUBSCRIBER_CHANGES) {
            let changes = SubscriberChanges { add: batch.to_vec(), remove: Vec::new() };
            self.store.update_subscribers(&acme(), topic, &changes).await.unwrap();
        }
    }

    async fn all_topics(&self, limit: u16) -> Vec<TopicSummary> {
        read_all(async |after: Option<String>| self.store.list_topics(&acme(), after.as_deref(), limit).await.unwrap())
            .await
    }

    async fn all_subscribers(&self, topic: &str, limit: u16) -> Vec<Subscriber> {
        read_all(async |after: Option<String>| {
            self.store.list_subscribers(&acme(), topic, after.as_deref(), limit).await.unwrap()
        })
        .await
    }

    async fn all_topics_of(&self, recipient: &str, limit: u16) -> Vec<RecipientTopic> {
        read_all(async |after: Option<String>| {
            self.store.list_recipient_topics(&acme(), recipient, after.as_deref(), limit).await.unwrap()
        })
        .await
    }

    async fn purge_topics(&self) {
        self.store.purge(PurgeRequest { now: self.now(), record_retention: Duration::ZERO, limit: 10 }).await.unwrap();
    }
}

/// Subscriptions and mutes, each as pairs of a topic and a recipient.
#[derive(Default)]
struct Model {
    subscriptions: BTreeSet<(&'static str, &'static str)>,
    mutes: BTreeSet<(&'static str, &'static str)>,
}

impl Model {
    /// Picks random changes to a topic's subscribers, applies them, and returns them with the expected counts.
    fn change_subscribers(
        &mut self,
        topic: &'static str,
        rng: &mut SplitMix64,
    ) -> (SubscriberChanges, SubscriberChangeCounts) {
        let (mut changes, mut counts) = (SubscriberChanges::default(), SubscriberChangeCounts::default());
        for recipient in NAMES {
            if rng.chance(40) {
                changes.add.push(recipient.into());
                counts.added += u32::from(self.subscriptions.insert((topic, recipient)));
            } else if rng.chance(40) {
                changes.remove.push(recipient.into());
                counts.removed += u32::from(self.subscriptions.remove(&(topic, recipient)));
            }
        }
        (changes, counts)
    }

    fn topics(&self) -> Vec<TopicSummary> {
        let mut counts = BTreeMap::<&str, u64>::new();
        for (topic, _) in &self.subscriptions {
            *counts.entry(*topic).or_default() += 1;
        }
        counts
            .into_iter()
            .map(|(name, subscriber_count)| TopicSummary { name: name.into(), subscriber_count })
            .collect()
    }

    fn subscribers(&self, topic: &str) -> Vec<Subscriber> {
        let pairs = self.subscriptions.iter().filter(|pair| pair.0 == topic);
        pairs.map(|pair| Subscriber { recipient: pair.1.into(), is_muted: self.mutes.contains(pair) }).collect()
    }

    fn topics_of(&self, recipient: &str) -> Vec<RecipientTopic> {
        let to_topic = |pair: &(&'static str, &'static str)| RecipientTopic {
            topic: pair.0.into(),
            is_subscribed: self.subscriptions.contains(pair),
            is_muted: self.mutes.contains(pair),
        };
        self.subscriptions.union(&self.mutes).filter(|pair| pair.1 == recipient).map(to_topic).collect()
    }
}

async fn heavy_random_changes_match_a_set_model(h: Harness) {
    let (mut rng, mut model, owner) = (SplitMix64(1), Model::default(), acme());
    for step in 0..80 {
        let [topic, recipient] = [(); 2].map(|()| NAMES[rng.below(5) as usize]);
        match rng.below(10) {
            0 => {
                let count = model.subscribers(topic).len() as u64;
                model.subscriptions.retain(|pair| pair.0 != topic);
                assert_eq!(h.store.delete_topic(&owner, topic).await, Ok(count), "step {step}");
            }
            1 => {
                model.subscriptions.retain(|pair| pair.1 != recipient);
                h.store.remove_recipient(&owner, recipient).await.unwrap();
            }
            2 => {
                model.subscriptions.retain(|pair| pair.1 != recipient);
                model.mutes.retain(|pair| pair.1 != recipient);
                h.store.erase_recipient_topics(&owner, recipient).await.unwrap();
            }
            3..=5 => {
                let is_muted = !model.mutes.remove(&(topic, recipient));
                model.mutes.extend(is_muted.then_some((topic, recipient)));
                h.store.set_topic_muted(&owner, recipient, topic, is_muted).await.unwrap();
            }
            _ => {
                let (changes, counts) = model.change_subscribers(topic, &mut rng);
                assert_eq!(h.store.update_subscribers(&owner, topic, &changes).await, Ok(counts), "step {step}");
                let repeated = h.store.update_subscribers(&owner, topic, &changes).await;
                assert_eq!(repeated, Ok(SubscriberChangeCounts::default()), "step {step}");
            }
        }
        assert_eq!(h.all_topics(3).await, model.topics(), "step {step}");
        assert_eq!(h.all_subscribers(topic, 2).await, model.subscribers(topic), "step {step}");
        assert_eq!(h.all_topics_of(recipient, 2).await, model.topics_of(recipient), "step {step}");
        assert_eq!(h.store.count_subscribers(&owner, topic).await, Ok(model.subscribers(topic).len() as u64));
    }
}

async fn topics_and_mutes_are_scoped_by_tenant_and_environment(h: Harness) {
    h.subscribe("news", &["ann".into()]).await;
    for other_owner in [Owner { tenant: "other".into(), ..acme() }, Owner { environment: "test".into(), ..acme() }] {
        h.store.set_topic_muted(&other_owner, "ann", "news", true).await.unwrap();
        assert_eq!(h.all_subscribers("news", 10).await, [Subscriber { recipient: "ann".into(), is_muted: false }]);
        assert_eq!(h.store.list_topics(&other_owner, None, 10).await, Ok(TopicPage::default()));
        assert_eq!(h.store.list_subscribers(&other_owner, "news", None, 10).await, Ok(TopicPage::default()));
        assert_eq!(h.store.delete_topic(&other_owner, "news").await, Ok(0));
        h.store.erase_recipient_topics(&other_owner, "ann").await.unwrap();
    }
    assert_eq!(h.store.count_subscribers(&acme(), "news").await, Ok(1));
}

async fn paging_returns_each_initial_subscriber_once_despite_concurrent_changes(h: Harness) {
    let initial_subscribers = numbered_names("user-", 600);
    h.subscribe("news", &initial_subscribers).await;
    let subscribers = read_all(async |after: Option<String>| {
        if let Some(last_read) = &after {
            // The subscriber at the cursor unsubscribes, and a new one is added that sorts before the cursor.
            let changes = SubscriberChanges { add: vec![format!("new-{last_read}")], remove: vec![last_read.clone()] };
            h.store.update_subscribers(&acme(), "news", &changes).await.unwrap();
        }
        let page = h.store.list_subscribers(&acme(), "news", after.as_deref(), 100).await.unwrap();
        assert!(page.items.len() <= 100);
        page
    })
    .await;
    assert_eq!(subscribers.into_iter().map(|subscriber| subscriber.recipient).collect::<Vec<_>>(), initial_subscribers);
}

async fn a_large_topic_is_deleted_at_once_and_its_name_can_be_reused_before_the_purge(h: Harness) {
    // Enough subscribers for more than one removal batch on each of four shards. The last recipients are the last to be
    // purged.
    let recipients = numbered_names("user-", 2_500);
    let (former_subscriber, resubscriber) = (recipients[2_498].as_str(), recipients[2_499].as_str());
    h.subscribe("news", &recipients).await;
    h.subscribe("sport", &recipients[2_498..]).await;
    assert_eq!(h.store.delete_topic(&acme(), "news").await, Ok(2_500));
    assert_eq!(h.store.delete_topic(&acme(), "news").await, Ok(0));
    assert_eq!(h.all_topics(10).await, [TopicSummary { name: "sport".into(), subscriber_count: 2 }]);
    h.subscribe("news", &recipients[2_499..]).await;
    let subscribed_to = |topic: &str| RecipientTopic { topic: topic.into(), is_subscribed: true, is_muted: false };
    for _ in ["before the purge", "after the purge"] {
        assert_eq!(
            h.all_subscribers("news", 10).await,
            [Subscriber { recipient: resubscriber.into(), is_muted: false }]
        );
        assert_eq!(h.all_topics_of(former_subscriber, 1).await, [subscribed_to("sport")]);
        assert_eq!(h.all_topics_of(resubscriber, 1).await, [subscribed_to("news"), subscribed_to("sport")]);
        h.purge_topics().await;
    }
}

async fn removing_a_recipient_ends_more_subscriptions_than_fit_in_one_batch(h: Harness) {
    let (topics, ann) = (numbered_names("doc-", usize::from(REMOVAL_BATCH_SIZE) + 1), ["ann".to_owned()]);
    for batch in topics.chunks(32) {
        futures::future::join_all(batch.iter().map(|topic| h.subscribe(topic, &ann))).await;
    }
    h.subscribe("doc-00007", &["bob".into()]).await;
    assert_eq!(h.all_topics_of("ann", MAX_TOPIC_PAGE_SIZE).await.len(), topics.len());
    assert_eq!(h.store.remove_recipient(&acme(), "ann").await, Ok(false), "she has no profile");
    assert_eq!(h.all_topics_of("ann", 10).await, []);
    assert_eq!(h.all_topics(10).await, [TopicSummary { name: "doc-00007".into(), subscriber_count: 1 }]);
}

#[tokio::test]
async fn erasure_covers_deleted_topics_and_the_purge_removes_their_subscribers() {
    for h in [harness::in_a_file(), harness::in_redis()] {
        let recipients = numbered_names("user-", 2_500);
        h.subscribe("news", &recipients).await;
        h.store.set_topic_muted(&acme(), "user-02499", "news", true).await.unwrap();
        h.store.delete_topic(&acme(), "news").await.unwrap();
        assert!(h.stored_topic_recipients().unwrap().contains("user-02499"), "a delete does a bounded amount of work");
        h.store.erase_recipient_topics(&acme(), "user-02499").await.unwrap();
        let remaining = h.stored_topic_recipients().unwrap();
        assert!(remaining.contains("user-02498") && !remaining.contains("user-02499"));
        h.purge_topics().await;
        assert_eq!(h.stored_topic_recipients(), Some(BTreeSet::new()));
    }
}
