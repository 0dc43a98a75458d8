//! Lists the earliest deliveries of one lane within a range of due times. Reads the ids from every shard's queue, then
//! loads only the earliest records across all shards.

use async_trait::async_trait;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::ports::due::{DueIndex, DueQuery, ProbeReport, ProbeRequest};
use belfry_core::ports::pauses::WaitingPage;
use belfry_domain::{Delivery, DeliveryId, Lane, Notification, UnixMs};

use crate::client::WaitFor;
use crate::codec::{self, Result};
use crate::replies;
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg, successful_replies};

#[async_trait]
impl DueIndex for RedisStore {
    async fn find_work(&self, request: &ProbeRequest) -> Result<ProbeReport> {
        self.find_work_in_partitions(request).await
    }

    async fn list_expired(&self, lane: &Lane, now: UnixMs, after: Option<&str>) -> Result<WaitingPage> {
        let mut page = self.list_due_by((&now.0.to_string(), &lane.to_string()), after, u16::MAX).await?;
        page.deliveries.retain(|delivery| delivery.expires_at <= now);
        self.load_waiting_page(page, true).await
    }

    async fn list_earliest_due(&self, request: DueQuery) -> Result<Vec<(Delivery, Notification)>> {
        let limit = request.limit.clamp(1, MAX_BATCH_ITEMS as u16);
        let calls = (0..self.key_names.shard_count()).map(|shard| {
            let args = vec![
                request.lane.to_string().into_bytes(),
                signed_arg(request.after.0),
                signed_arg(request.until.0),
                decimal_arg(limit),
            ];
            self.run_on_shard(ShardCall {
                shard,
                script: &self.scripts.first_due,
                keys: Vec::new(),
                args,
                wait_for: WaitFor::Executed,
            })
        });
        let mut due_entries = Vec::new();
        for shard_entries in successful_replies(futures::future::join_all(calls).await)?.into_iter().flatten() {
            for entry in replies::into_list(shard_entries)? {
                let [due_at, id] = replies::into_array(entry)?;
                due_entries
                    .push((replies::parse_i64(&due_at)?, DeliveryId(codec::decode_key(&replies::into_bytes(id)?)?)));
            }
        }
        due_entries.sort_by_key(|(due_at, _)| *due_at);
        let ids = Vec::from_iter(due_entries.into_iter().take(request.limit.min(limit).into()).map(|(_, id)| id));
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let mut deliveries = self.load_deliveries_from_shards(&ids).await?;
        // Some deliveries may have changed state since their ids were read.
        deliveries.retain(|delivery| {
            delivery.state.is_waiting()
                && delivery.lane == request.lane
                && request.after < delivery.due_at
                && delivery.due_at <= request.until
        });
        deliveries.sort_by_key(|delivery| delivery.due_at);
        let notifications = self
            .load_readable_notifications(&deliveries.iter().map(|delivery| delivery.notification).collect())
            .await?;
        Ok(deliveries
            .into_iter()
            .filter_map(|delivery| {
                notifications.get(&delivery.notification).cloned().map(|notification| (delivery, notification))
            })
            .collect())
    }
}
