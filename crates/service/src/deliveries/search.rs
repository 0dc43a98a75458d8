//! Searches that combine several queries: for the spellings of a phone number, or for a recipient and their addresses.

use std::collections::HashSet;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_directory::recipients::holders::is_sent_alone;
use belfry_domain::notification::NotificationRecord;

/// Returns one page of the records that match `query` with its own address hash or with one of `other_hashes`.
///
/// # Errors
/// [`StoreError`].
pub async fn search_all_spellings(
    store: &dyn DeliveryStore,
    query: SearchQuery,
    other_hashes: &[String],
) -> Result<SearchPage, StoreError> {
    if other_hashes.is_empty() {
        return store.search(query).await;
    }
    let with_hash = |hash: &String| SearchQuery { address_hash: Some(hash.clone()), ..query.clone() };
    let queries: Vec<SearchQuery> = query.address_hash.iter().chain(other_hashes).map(with_hash).collect();
    search_any(store, &query, queries).await
}

/// Returns one page of the records that match `query`, which names a recipient, and of those that were sent to one of
/// `address_hashes` alone and match its other filters.
///
/// # Errors
/// [`StoreError`].
pub async fn search_with_addresses(
    store: &dyn DeliveryStore,
    query: SearchQuery,
    address_hashes: &[String],
) -> Result<SearchPage, StoreError> {
    let by_address = |hash: &String| SearchQuery { address_hash: Some(hash.clone()), recipient: None, ..query.clone() };
    let queries: Vec<SearchQuery> =
        std::iter::once(query.clone()).chain(address_hashes.iter().map(by_address)).collect();
    let mut page = search_any(store, &query, queries).await?;
    let id = query.recipient.map(|recipient| recipient.name);
    let is_own = |NotificationRecord { notification, deliveries, .. }: &NotificationRecord| {
        notification.recipient == id
            || deliveries.iter().any(|delivery| {
                address_hashes.contains(&delivery.address_hash) && is_sent_alone(delivery, notification)
            })
    };
    let mut seen_ids = HashSet::new();
    page.records.retain(|record| is_own(record) && seen_ids.insert(record.notification.id));
    Ok(page)
}

/// Returns one page of the records that match any of `queries`, which are variants of `query`.
async fn search_any(
    store: &dyn DeliveryStore,
    query: &SearchQuery,
    queries: Vec<SearchQuery>,
) -> Result<SearchPage, StoreError> {
    let mut queries_with_results = Vec::new();
    for query in queries {
        let page = store.search(query.clone()).await?;
        if !page.records.is_empty() || page.next_cursor.is_some() {
            queries_with_results.push((query, page));
        }
    }
    // A query by ids examines the same ids for every hash, so its pages already end at the same cursor.
    if queries_with_results.len() > 1 && query.ids.is_none() {
        let limit = (query.limit / u16::try_from(queries_with_results.len()).unwrap_or(u16::MAX)).max(1);
        return search_and_merge(
            store,
            queries_with_results.into_iter().map(|(query, _)| SearchQuery { limit, ..query }).collect(),
        )
        .await;
    }
    let next_cursor = queries_with_results.first().and_then(|(_, page)| page.next_cursor);
    Ok(SearchPage {
        records: queries_with_results.into_iter().flat_map(|(_, page)| page.records).collect(),
        next_cursor,
    })
}

/// Merges the queries' pages into one that ends at a single cursor. A cursor is a position among all records, and the
/// highest is the newest.
async fn search_and_merge(store: &dyn DeliveryStore, queries: Vec<SearchQuery>) -> Result<SearchPage, StoreError> {
    let mut pages = Vec::new();
    for query in &queries {
        pages.push(store.search(query.clone()).await?);
    }
    let next_cursor = pages.iter().filter_map(|page| page.next_cursor).max();
    let mut records = Vec::new();
    for (query, mut page) in queries.into_iter().zip(pages) {
        if page.next_cursor != next_cursor {
            // This page extends past the merged cursor. Drop the records that the next page will return, so that none
            // is listed twice.
            let next_page = store.search(SearchQuery { after: next_cursor, ..query }).await?;
            let next_page_ids: HashSet<_> = next_page.records.iter().map(|record| record.notification.id).collect();
            page.records.retain(|record| !next_page_ids.contains(&record.notification.id));
        }
        records.append(&mut page.records);
    }
    records.sort_by_key(|record| std::cmp::Reverse(record.notification.created_at));
    Ok(SearchPage { records, next_cursor })
}
