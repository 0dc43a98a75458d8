//! Asks the running server for brands whose Slack token is revoked.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use belfry_client::Page;
use belfry_core::brand::DEFAULT_BRAND;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::Value;

use super::client::Client;

const MAX_CONCURRENT_REQUESTS: usize = 8;

/// Returns a warning if the API key's tenant has revoked connections.
pub async fn describe_revoked(client: &Client, timeout: Duration) -> anyhow::Result<Option<String>> {
    let brands = tokio::time::timeout(timeout, scan(client)).await.context("the scan takes too long")??;
    Ok((!brands.is_empty()).then(|| format!("messages wait until these brands connect again: {}", brands.join(", "))))
}

async fn scan(client: &Client) -> anyhow::Result<Vec<String>> {
    let mut brands = BTreeSet::from([DEFAULT_BRAND.to_owned()]);
    let mut next_path = Some("/v1/brands".to_owned());
    while let Some(path) = next_path {
        let page: Page<Value> = client.get(&path).await?.error_for_status()?.parse("a list of brands")?;
        brands.extend(page.data.iter().filter_map(|brand| brand["id"].as_str()).map(str::to_owned));
        next_path = page.next_cursor.map(|cursor| format!("/v1/brands?cursor={cursor}"));
    }
    let checks = stream::iter(brands).map(|brand| async move {
        let response = client.get(&format!("/v1/brands/{brand}/connections/slack")).await?;
        let is_revoked = response.status != 404 && response.error_for_status()?.body["status"] == "revoked";
        anyhow::Ok(is_revoked.then_some(brand))
    });
    let revoked: Vec<_> = checks.buffered(MAX_CONCURRENT_REQUESTS).try_collect().await?;
    Ok(revoked.into_iter().flatten().collect())
}
