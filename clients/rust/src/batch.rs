//! Batch sends. Items are independent: one may be accepted, another may belong to a different region, and a third may
//! need a retry.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::Method;
use serde::Deserialize;

use crate::request::check_key;
use crate::{Accepted, Client, Error, Intent, Page, Problem, Request};

const MAX_ITEMS: usize = 1_000;
/// The room for items in a request of 8 MiB.
const MAX_ITEMS_BYTES: usize = 8 * 1024 * 1024 - r#"{"items":[]}"#.len();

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

/// An item as it appears in a request.
struct EncodedItem {
    pending: PendingItem,
    json: String,
}

/// The state of one [`Client::send_batch`] call.
#[derive(Default)]
struct Progress {
    results: BTreeMap<usize, Result<Accepted, Error>>,
    /// The items of the next round.
    pending_by_region: BTreeMap<String, Vec<PendingItem>>,
    /// How long to wait before the next round.
    delay: Duration,
}

impl Client {
    /// Sends any number of intents, each under its own idempotency key, and returns their results in the same order.
    /// They are split into requests of at most 1,000 items and 8 MiB, and a larger intent is sent alone. Items that
    /// belong to another region are sent there. Items that the store temporarily could not accept are retried without
    /// the rest. If a request fails as a whole, each of its items gets that error.
    ///
    /// # Errors
    /// [`Error::BatchFailed`] if any item failed, once all have been tried. If a key is invalid, nothing was sent.
    pub async fn send_batch<K: AsRef<str>>(&self, items: &[(K, Intent)]) -> Result<Vec<Accepted>, Error> {
        items.iter().try_for_each(|(key, _)| check_key(key.as_ref()))?;
        let mut progress = Progress::default();
        if !items.is_empty() {
            let all_items = (0..items.len()).map(|index| PendingItem { index, redirect_count: 0, failure_count: 0 });
            progress.pending_by_region.insert(self.start_region.base_url().to_owned(), all_items.collect());
        }
        while !progress.pending_by_region.is_empty() {
            for (region_url, pending_items) in std::mem::take(&mut progress.pending_by_region) {
                let client = self.at(&region_url)?;
                client.send_round(items, pending_items, &mut progress).await;
            }
            let delay = std::mem::take(&mut progress.delay);
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
        if progress.results.values().any(Result::is_err) {
            return Err(Error::BatchFailed(progress.results.into_values().collect()));
        }
        progress.results.into_values().collect()
    }

    /// Sends each pending item once, in order. Only one request is encoded at a time.
    async fn send_round<K: AsRef<str>>(
        &self,
        items: &[(K, Intent)],
        pending_items: Vec<PendingItem>,
        progress: &mut Progress,
    ) {
        let mut chunk = Vec::new();
        let mut chunk_bytes = 0;
        for pending in pending_items {
            let (key, intent) = &items[pending.index];
            let json = intent.clone().with("key", key.as_ref()).to_json();
            // With its comma.
            let bytes = json.len() + 1;
            if chunk.len() == MAX_ITEMS || chunk_bytes + bytes > MAX_ITEMS_BYTES {
                self.send_chunk(items, &std::mem::take(&mut chunk), progress).await;
                chunk_bytes = 0;
            }
            if bytes > MAX_ITEMS_BYTES {
                let result = self.send(key.as_ref(), intent).await;
                progress.results.insert(pending.index, result);
            } else {
                chunk.push(EncodedItem { pending, json });
                chunk_bytes += bytes;
            }
        }
        self.send_chunk(items, &chunk, progress).await;
    }

    /// Sends the items in one request, or in halves if a proxy has a lower size limit.
    async fn send_chunk<K: AsRef<str>>(&self, items: &[(K, Intent)], chunk: &[EncodedItem], progress: &mut Progress) {
        let mut parts = if chunk.is_empty() { Vec::new() } else { vec![chunk] };
        while let Some(part) = parts.pop() {
            match self.post_batch(items, part).await {
                Ok((responding_region, results)) => {
                    for (item, result) in part.iter().zip(results) {
                        self.record_result(item.pending, result, &responding_region, progress);
                    }
                }
                Err(Error::Refused(problem)) if problem.status == 413 && part.len() > 1 => {
                    let (first_half, second_half) = part.split_at(part.len() / 2);
                    parts.extend([second_half, first_half]);
                }
                Err(error) => progress.results.extend(part.iter().map(|item| (item.pending.index, Err(error.clone())))),
            }
        }
    }

    /// Records an item's final result, or adds the item to the next round.
    fn record_result(
        &self,
        mut item: PendingItem,
        result: Result<Accepted, Error>,
        responding_region: &str,
        progress: &mut Progress,
    ) {
        match result.map_err(|error| self.plan_next_attempt(&mut item, error, responding_region)) {
            Ok(accepted) => drop(progress.results.insert(item.index, Ok(accepted))),
            Err(Err(error)) => drop(progress.results.insert(item.index, Err(error))),
            Err(Ok((region_url, delay))) => {
                progress.delay = progress.delay.max(delay);
                progress.pending_by_region.entry(region_url).or_default().push(item);
            }
        }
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

    /// Makes one request. Returns the URL of the responding region and the result of each item.
    async fn post_batch<K: AsRef<str>>(
        &self,
        items: &[(K, Intent)],
        part: &[EncodedItem],
    ) -> Result<(String, ItemResults), Error> {
        let encoded_items = Vec::from_iter(part.iter().map(|item| item.json.as_str())).join(",");
        let request = Request::new(Method::POST, &["notifications", "batch"]).repeatable();
        let response = self.call(&request.json_text(format!(r#"{{"items":[{encoded_items}]}}"#))).await?;
        let batch_response: Page<BatchItemResult> = response.json()?;
        let sent_keys = part.iter().map(|item| items[item.pending.index].0.as_ref());
        if !batch_response.data.iter().map(|item| item.key.as_str()).eq(sent_keys) {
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
