//! Store access for reconciliation: the records to compare and the stored reports. Every fallible operation returns a
//! [`StoreError`] and is safe to retry.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Key, UnixMs};

use super::ReconcileReport;
use super::compare::{IntentPage, IntentPageRequest, IntentSource, ReconcileScope};
use super::intents::Intent;

type Result<T> = std::result::Result<T, StoreError>;

const MAX_STORED_REPORTS: usize = 100;
const PAGE_SIZE: u16 = 10;

impl Document for ReconcileReport {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

/// Returns the key of an installation-wide document.
pub(super) fn global_key(kind: &str) -> Key {
    derive_key(KeyKind::Document, &["reconcile", kind, "", ""].map(str::as_bytes))
}

/// Returns a report's document key. Keys decrease over time, so the newest sorts first. A run has the same key
/// whichever node finishes it.
pub(super) fn report_document_key(report: &ReconcileReport) -> DocumentKey {
    let (from, until) = (report.range.from.to_string(), report.range.until.to_string());
    let mut key_bytes =
        *derive_key(KeyKind::Document, &[&report.requested_by, &from, &until].map(|part| part.as_bytes())).as_bytes();
    key_bytes[..8].copy_from_slice(&(!report.requested_at.as_millisecond()).to_be_bytes());
    DocumentKey::in_list(global_key("reports"), Key::from_bytes(key_bytes))
}

pub struct ReconcileStore {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub api_keys: Arc<dyn ApiKeyStore>,
    pub vault: Arc<Vault>,
    pub policy: PolicySource,
    pub clock: Arc<dyn Clock>,
}

impl ReconcileStore {
    /// Returns what to compare. Every notification comes from an API key (revoked or not) or an event source, so
    /// listing those finds all owners.
    pub async fn scope(&self) -> Result<ReconcileScope> {
        let (key_owners, policy, now) = (self.api_keys.list_owners().await?, (self.policy)(), self.clock.now());
        Ok(ReconcileScope {
            owners: policy.owners(key_owners).into_iter().collect(),
            longest_expiry: policy.classes.values().map(|class| class.expiry).max().unwrap_or_default(),
            providers: policy.providers.keys().cloned().collect(),
            retained_since: now.minus(policy.record_retention),
            now,
        })
    }

    /// Stores a report, deletes the oldest beyond the limit, and returns the report's id.
    pub async fn save_report(&self, report: &ReconcileReport) -> Result<String> {
        let (document_key, list_key) = (report_document_key(report), global_key("reports"));
        let truncated_report = ReconcileReport { id: Some(document_key.key.to_string()), ..report.truncated() };
        self.vault.update(document_key, |stored| *stored = Some(truncated_report.clone())).await?;
        for excess_key in self
            .vault
            .documents
            .list_document_keys(list_key, None, MAX_STORED_REPORTS as u16 + PAGE_SIZE)
            .await?
            .into_iter()
            .skip(MAX_STORED_REPORTS)
        {
            self.vault.remove(DocumentKey::in_list(list_key, excess_key)).await?;
        }
        Ok(document_key.key.to_string())
    }

    /// Returns a page of reports, newest first, and the next cursor.
    pub async fn list_reports(&self, after: Option<Key>) -> Result<(Vec<ReconcileReport>, Option<Key>)> {
        self.vault.list_page(global_key("reports"), after, PAGE_SIZE).await
    }
}

#[async_trait]
impl IntentSource for ReconcileStore {
    type Error = StoreError;

    async fn fetch_page(&self, request: &IntentPageRequest) -> Result<IntentPage> {
        let IntentPageRequest { owner: (tenant, environment), accepted_from, accepted_until, after } = request.clone();
        let query = SearchQuery {
            accepted_from,
            accepted_until,
            after,
            ..SearchQuery::for_owner(Owner { tenant, environment }.current(&self.vault).await?)
        };
        let page = self.deliveries.search(query).await?;
        let (policy, now) = ((self.policy)(), self.clock.now());
        let protection_for =
            |name: &str| policy.providers.get(name).map(|provider| provider.adapter.duplicate_protection());
        let provider_deduplicates = |name: &str| {
            matches!(protection_for(name), Some(DuplicateProtection::IdempotencyKey(_) | DuplicateProtection::Collapse))
        };
        Ok(IntentPage {
            intents: page
                .records
                .iter()
                .map(|record| Intent::from_record(record, now, &provider_deduplicates))
                .collect(),
            next: page.next_cursor,
        })
    }
}
