//! Batch sends. Items are independent: one may be accepted, another may belong to a different region, and a third may
//! need a retry.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::Method;
use serde::Deserialize;
use serde_json::json;

use crate::request::check_key;
use crate::{Accepted, Client, Error, Intent, Page, Problem, Request};

#[derive(Deserialize)]
struct BatchItemResult {
    key: String,
    status: u16,
    replayed: bool,
    notification: Option<Accepted>,
    problem: Option<Problem>,
}

/// A batch item that has no final result yet.
#[derive(Clone, Copy)]
struct PendingItem {
    index: usize,
    redirect_count: u32,
    failure_count: u32,
}

type ItemResults = Vec<Result<Accepted, Error>>;

impl Client {
    /// Sends up to 1,000 intents, each under its own idempotency key, and returns their results in the same order.
    /// Items that belong to another region are sent there. Items that the store temporarily could not accept are
    /// retried without the rest. If a request fails as a whole, each of its items gets that error.
    ///
    /// # Errors
    /// A key is invalid; nothing was sent.
    pub async fn send_batch<K: AsRef<str>>(&self, items: &[(K, Intent)]) -> Result<ItemResults, Error> {
        items.iter().try_for_each(|(key, _)| check_key(key.as_ref()))?;
        let mut results = BTreeMap::new();
        let mut pending_by_region: BTreeMap<String, Vec<PendingItem>> = BTreeMap::new();
        if !items.is_empty() {
            let all_items = (0..items.len()).map(|index| PendingItem { index, redirect_count: 0, failure_count: 0 });
            pending_by_region.insert(self.start_region.base_url().to_owned(), all_items.collect());
        }
        while !pending_by_region.is_empty() {
            let mut max_delay = Duration::ZERO;
            for (region_url, pending_items) in std::mem::take(&mut pending_by_region) {
                let (responding_region, item_results) =
                    match self.at(&region_url)?.send_pending_items(items, &pending_items).await {
                        Ok(response) => response,
                        Err(error) => {
                            results.extend(pending_items.iter().map(|item| (item.index, Err(error.clone()))));
                            continue;
                        }
                    };
                for (mut item, result) in pending_items.into_iter().zip(item_results) {
                    match result.map_err(|error| self.plan_next_attempt(&mut item, error, &responding_region)) {
                        Ok(accepted) => drop(results.insert(item.index, Ok(accepted))),
                        Err(Err(error)) => drop(results.insert(item.index, Err(error))),
                        Err(Ok((region_url, delay))) => {
                            max_delay = max_delay.max(delay);
                            pending_by_region.entry(region_url).or_default().push(item);
                        }
                    }
                }
            }
            if !max_delay.is_zero() {
                tokio::time::sleep(max_delay).await;
            }
        }
        Ok(results.into_values().collect())
    }

    /// Returns the region and delay for an item's next attempt, or the item's final error.
    fn plan_next_attempt(
        &self,
        item: &mut PendingItem,
        error: Error,
        responding_region: &str,
    ) -> Result<(String, Duration), Error> {
        if let Some(target) = error.problem().and_then(Problem::redirect_target) {
            let target_region = self.regions.follow_redirect(target, item.redirect_count)?;
            item.redirect_count += 1;
            return Ok((target_region.base_url().to_owned(), Duration::ZERO));
        }
        item.failure_count += 1;
        self.retry
            .next_delay(item.failure_count, &error, true)
            .map(|delay| (responding_region.to_owned(), delay))
            .ok_or(error)
    }

    /// Sends the pending items in one request. Returns the URL of the responding region and the result of each item.
    async fn send_pending_items<K: AsRef<str>>(
        &self,
        items: &[(K, Intent)],
        pending_items: &[PendingItem],
    ) -> Result<(String, ItemResults), Error> {
        let keys_and_intents = || {
            pending_items
                .iter()
                .map(|pending_item| (items[pending_item.index].0.as_ref(), &items[pending_item.index].1))
        };
        let keyed_intents: Vec<Intent> =
            keys_and_intents().map(|(key, intent)| intent.clone().with("key", key)).collect();
        let request = Request::new(Method::POST, &["notifications", "batch"]).repeatable();
        let response = self.call(&request.json(&json!({ "items": keyed_intents }))).await?;
        let batch_response: Page<BatchItemResult> = response.json()?;
        if !batch_response.data.iter().map(|item| item.key.as_str()).eq(keys_and_intents().map(|(key, _)| key)) {
            return Err(Error::Unreadable("the batch results do not match the items that were sent".to_owned()));
        }
        let to_result = |item: BatchItemResult| match item.notification {
            Some(accepted) => Ok(Accepted { replayed: item.replayed, home: response.home.clone(), ..accepted }),
            None => Err(Problem { status: item.status, ..item.problem.unwrap_or_default() }.into()),
        };
        let results = batch_response.data.into_iter().map(to_result).collect();
        Ok((response.home, results))
    }
}
