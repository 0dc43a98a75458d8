//! Topics. A subscription is stored in its recipient's shard, in the topic's list and in the recipient's list, so one
//! script changes both. A large topic is thereby spread over all shards, and its lists are merged when they are read.

use std::collections::BTreeMap;

use async_trait::async_trait;
use belfry_core::ports::changes::Change;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::{
    RecipientTopic, Subscriber, SubscriberChangeCounts, SubscriberChanges, TopicPage, TopicStore, TopicSummary,
};
use belfry_core::store_rules::topics::{MAX_BATCHES_PER_PURGE, PagePlan, REMOVAL_BATCH_SIZE, Scan};
use futures::future::join_all;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg};
use crate::tokens::recipient_digest;

/// Builds the arguments of an operation of the topic script.
fn script_args(operation: &str, owner: &Owner, args: &[&str]) -> Vec<Vec<u8>> {
    let leading_args = [operation.as_bytes().to_vec(), hash_owner(owner).to_vec()];
    leading_args.into_iter().chain(args.iter().map(|arg| arg.as_bytes().to_vec())).collect()
}

fn parse_count<T: TryFrom<i64>>(value: &Value) -> Result<T> {
    T::try_from(replies::parse_i64(value)?).map_err(|_| corrupt("a number"))
}

fn parse_scan(value: Value) -> Result<Scan> {
    let parse_row = |[name, number]: [Value; 2]| Ok((replies::into_string(name)?, parse_count::<u64>(&number)?));
    replies::into_rows(value)?.into_iter().map(parse_row).collect()
}

#[async_trait]
impl TopicStore for RedisStore {
    async fn update_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        changes: &SubscriberChanges,
    ) -> Result<SubscriberChangeCounts> {
        let mut by_shard: BTreeMap<u16, (Vec<&str>, Vec<&str>)> = BTreeMap::new();
        for recipient in &changes.add {
            by_shard.entry(self.subscription_shard(owner, recipient)).or_default().0.push(recipient);
        }
        for recipient in &changes.remove {
            by_shard.entry(self.subscription_shard(owner, recipient)).or_default().1.push(recipient);
        }
        let mut calls = Vec::with_capacity(by_shard.len());
        for (shard, (add, remove)) in by_shard {
            let add_count = add.len().to_string();
            let to_strings = |ids: &[&str]| ids.iter().copied().map(String::from).collect();
            let change = Change::Subscribers {
                owner: owner.clone(),
                topic: topic.into(),
                add: to_strings(&add),
                remove: to_strings(&remove),
            };
            let operation = self.logged("update", &change);
            let args = script_args(&operation, owner, &[vec![topic, add_count.as_str()], add, remove].concat());
            calls.push(self.run_topic_script(shard, args, WaitFor::Durable));
        }
        let mut counts = SubscriberChangeCounts::default();
        for reply in join_all(calls).await {
            let [added, removed] = replies::into_array(reply?)?;
            counts.added += parse_count::<u32>(&added)?;
            counts.removed += parse_count::<u32>(&removed)?;
        }
        Ok(counts)
    }

    async fn delete_topic(&self, owner: &Owner, topic: &str) -> Result<u64> {
        let change = Change::TopicDeleted { owner: owner.clone(), topic: topic.into() };
        let args = script_args(&self.logged("delete", &change), owner, &[topic, &REMOVAL_BATCH_SIZE.to_string()]);
        self.run_topic_script_on_all_shards(args, WaitFor::Durable).await?.iter().map(parse_count::<u64>).sum()
    }

    async fn count_subscribers(&self, owner: &Owner, topic: &str) -> Result<u64> {
        let args = script_args("count", owner, &[topic]);
        self.run_topic_script_on_all_shards(args, WaitFor::Executed).await?.iter().map(parse_count::<u64>).sum()
    }

    async fn list_topics(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<TopicPage<TopicSummary>> {
        let plan = PagePlan::new(limit);
        let args = script_args("topics", owner, &[after.unwrap_or_default(), &plan.scan_size.to_string()]);
        let scans = self.run_topic_script_on_all_shards(args, WaitFor::Executed).await?;
        Ok(plan.topics(scans.into_iter().map(parse_scan).collect::<Result<_>>()?))
    }

    async fn list_subscribers(
        &self,
        owner: &Owner,
        topic: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<Subscriber>> {
        let plan = PagePlan::spread_over(limit, self.key_names.shard_count());
        let args = script_args("subscribers", owner, &[topic, after.unwrap_or_default(), &plan.scan_size.to_string()]);
        let scans = self.run_topic_script_on_all_shards(args, WaitFor::Executed).await?;
        Ok(plan.subscribers(scans.into_iter().map(parse_scan).collect::<Result<_>>()?))
    }

    async fn list_recipient_topics(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<&str>,
        limit: u16,
    ) -> Result<TopicPage<RecipientTopic>> {
        let plan = PagePlan::new(limit);
        let args =
            script_args("recipient", owner, &[recipient, after.unwrap_or_default(), &plan.scan_size.to_string()]);
        let reply = self.run_topic_script(self.subscription_shard(owner, recipient), args, WaitFor::Executed).await?;
        let [subscriptions, mutes] = replies::into_array(reply)?;
        Ok(plan.recipient_topics(parse_scan(subscriptions)?, parse_scan(mutes)?))
    }

    async fn set_topic_muted(&self, owner: &Owner, recipient: &str, topic: &str, is_muted: bool) -> Result<()> {
        let change = Change::Muted { owner: owner.clone(), topic: topic.into(), recipient: recipient.into(), is_muted };
        let args =
            script_args(&self.logged(if is_muted { "mute" } else { "unmute" }, &change), owner, &[recipient, topic]);
        self.run_topic_script(self.subscription_shard(owner, recipient), args, WaitFor::Durable).await.map(drop)
    }

    async fn erase_recipient_topics(&self, owner: &Owner, recipient: &str) -> Result<()> {
        self.unsubscribe_from_all(owner, recipient).await?;
        let args = script_args("unmute_all", owner, &[recipient]);
        self.run_topic_script(self.subscription_shard(owner, recipient), args, WaitFor::Durable).await.map(drop)
    }
}

impl RedisStore {
    /// Removes all of a recipient's subscriptions, one batch per script. The caller's next durable call on the
    /// recipient's shard makes this durable.
    pub(super) async fn unsubscribe_from_all(&self, owner: &Owner, recipient: &str) -> Result<()> {
        let shard = self.subscription_shard(owner, recipient);
        let args = script_args("unsubscribe_all", owner, &[recipient, &REMOVAL_BATCH_SIZE.to_string()]);
        loop {
            let remaining_count = self.run_topic_script(shard, args.clone(), WaitFor::Executed).await?;
            if replies::parse_i64(&remaining_count)? == 0 {
                return Ok(());
            }
        }
    }

    /// Removes subscriptions of deleted topics from a shard, one batch per script.
    pub(super) async fn purge_deleted_topics(&self, shard: u16) -> Result<()> {
        let args = vec![b"purge".to_vec(), Vec::new(), decimal_arg(REMOVAL_BATCH_SIZE)];
        for _ in 0..MAX_BATCHES_PER_PURGE {
            let remaining_count = self.run_topic_script(shard, args.clone(), WaitFor::Executed).await?;
            if replies::parse_i64(&remaining_count)? == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Returns the shard of a recipient's subscriptions and mutes, which also holds the recipient's profile.
    pub(super) fn subscription_shard(&self, owner: &Owner, recipient: &str) -> u16 {
        self.key_names.shard_of_digest(&recipient_digest(owner, recipient))
    }

    /// Runs the script on every shard to completion, and returns an error if any call failed.
    async fn run_topic_script_on_all_shards(&self, args: Vec<Vec<u8>>, wait_for: WaitFor) -> Result<Vec<Value>> {
        let calls = (0..self.key_names.shard_count()).map(|shard| self.run_topic_script(shard, args.clone(), wait_for));
        join_all(calls).await.into_iter().collect()
    }

    async fn run_topic_script(&self, shard: u16, args: Vec<Vec<u8>>, wait_for: WaitFor) -> Result<Value> {
        self.ensure_same_installation()?;
        let keys = vec![self.key_names.topics(shard)];
        let call = ScriptCall { script: &self.scripts.topic, keys, args, wait_for, generation: None };
        let [reply] = replies::into_array(self.run_tracked(call).await?)?;
        Ok(reply)
    }
}
