//! The requests that got a 4xx response, counted by API key, route and cause. Each key has one bounded document, so that
//! a client in a retry loop can neither fill the store nor hide another key's rejections.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::counters::Counter;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::store_deadline;
use belfry_domain::{UnixMs, hex};
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use crate::logs::{LogKind, LogLine};
use crate::{Admin, Result, document_key, lock};

const RETENTION: Duration = Duration::from_secs(3 * 86_400);
const MAX_GROUPS_PER_KEY: usize = 30;
const MAX_LABELS_PER_GROUP: usize = 100;
/// Maximum number of keys whose rejections a node saves with one heartbeat.
const MAX_UNSAVED_KEYS: usize = 1_024;

pub struct Rejection<'a> {
    pub key_id: &'a str,
    /// Anyone can make up invalid keys, so they all share one document.
    pub is_key_valid: bool,
    pub route: &'a str,
    pub status: u16,
    pub reason: &'a str,
    /// The reason without what differs between requests.
    pub cause: &'a str,
    /// The request's idempotency key and reference.
    pub labels: &'a [&'a str],
}

/// The rejections of one key on one route for one cause.
#[derive(Clone, Serialize, Deserialize)]
pub struct RejectionGroup {
    pub latest: LogLine,
    pub first_at: UnixMs,
    pub count: u64,
    /// A keyed hash of the key, the route and the cause.
    id: String,
    /// Keyed hashes of the latest requests' labels, oldest first.
    labels: Vec<String>,
}

/// The groups of one key, least recent first.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Groups(Vec<RejectionGroup>);

impl Document for Groups {
    fn retain_until(&self) -> Option<UnixMs> {
        self.0.iter().map(|group| group.latest.at.plus(RETENTION)).max()
    }
}

fn keep_last<T>(items: &mut Vec<T>, count: usize) {
    items.drain(..items.len().saturating_sub(count));
}

impl Groups {
    fn add(&mut self, mut group: RejectionGroup) {
        self.0.retain(|earlier| group.latest.at.since(earlier.latest.at) < RETENTION);
        if let Some(index) = self.0.iter().position(|earlier| earlier.id == group.id) {
            let mut earlier = self.0.remove(index);
            earlier.labels.retain(|label| !group.labels.contains(label));
            group.labels.splice(..0, earlier.labels);
            keep_last(&mut group.labels, MAX_LABELS_PER_GROUP);
            group.first_at = group.first_at.min(earlier.first_at);
            group.count += earlier.count;
        }
        self.0.push(group);
        keep_last(&mut self.0, MAX_GROUPS_PER_KEY);
    }
}

/// By key id, which is empty for invalid keys.
#[derive(Default)]
pub(super) struct UnsavedRejections(BTreeMap<String, Groups>);

impl Admin {
    fn short_hash(&self, parts: &[&str]) -> String {
        hex(&self.deps.secret.hash(&Vec::from_iter(["rejection"].iter().chain(parts).map(|part| part.as_bytes())))[..5])
    }

    /// Notes a rejection, which the next heartbeat saves.
    pub fn record_rejection(&self, rejection: &Rejection<'_>) {
        let Rejection { key_id, route, status, .. } = *rejection;
        let mut latest = self.new_log_line(key_id, route, rejection.reason);
        latest.status = Some(status);
        let group = RejectionGroup {
            first_at: latest.at,
            latest,
            count: 1,
            id: self.short_hash(&[key_id, route, rejection.cause]),
            labels: rejection.labels.iter().map(|label| self.short_hash(&[label])).collect(),
        };
        let document = if rejection.is_key_valid { key_id } else { "" };
        let unsaved = &mut lock(&self.rejections).0;
        if unsaved.len() < MAX_UNSAVED_KEYS || unsaved.contains_key(document) {
            unsaved.entry(document.to_owned()).or_default().add(group);
        }
    }

    /// Counts a rejected send for the overview's chart and warning.
    pub fn count_rejected_send(&self) {
        self.count(Counter::Plain("refused"));
    }

    /// What cannot be saved is dropped, because a write that has timed out may still count it.
    pub(super) async fn save_rejections(&self) {
        let unsaved = std::mem::take(&mut lock(&self.rejections).0);
        let save = |(key_id, Groups(groups)): (String, Groups)| {
            let key = DocumentKey::in_list(document_key("rejections", ""), document_key("rejections of", &key_id));
            self.deps.vault.replace(key, move |stored: &mut Option<Groups>| {
                groups.iter().for_each(|group| stored.get_or_insert_default().add(group.clone()));
            })
        };
        join_all(unsaved.into_iter().map(save)).await;
    }

    /// Returns all groups, or those with this idempotency key or reference, newest first.
    pub async fn list_rejections(&self, label: Option<&str>) -> Result<Vec<RejectionGroup>> {
        // Releases before 0.8 logged single requests.
        let (lines, _) = self.read_log(LogKind::Refused, None).await?;
        let from_line = |latest: LogLine| RejectionGroup {
            first_at: latest.at,
            latest,
            count: 1,
            id: String::new(),
            labels: Vec::new(),
        };
        let mut groups = Vec::from_iter(lines.into_iter().map(from_line));
        let (mut after, now) = (None, self.deps.clock.now());
        loop {
            let (page, next) =
                self.deps.vault.list_readable_page::<Groups>(document_key("rejections", ""), after, 100).await?;
            store_deadline::renew();
            groups.extend(page.into_iter().flat_map(|groups| groups.0));
            after = next;
            if after.is_none() {
                break;
            }
        }
        let hash = label.map(|label| self.short_hash(&[label]));
        groups.retain(|group| {
            now.since(group.latest.at) < RETENTION && hash.as_ref().is_none_or(|hash| group.labels.contains(hash))
        });
        groups.sort_by_key(|group| std::cmp::Reverse(group.latest.at));
        Ok(groups)
    }
}
