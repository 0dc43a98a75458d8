//! Access to registered webhook endpoints and recipients' destinations for delivery workers.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::Outcome;
use belfry_domain::endpoint::Endpoint;

use super::StoreError;
use super::deliveries::Owner;
use crate::destination::DestinationMap;

/// The result of a call to an endpoint.
pub struct EndpointCallResult<'a> {
    pub outcome: &'a Outcome,
    /// The body of an unsuccessful response.
    pub response_body: Option<&'a str>,
    pub disable_after: Duration,
}

#[async_trait]
pub trait EndpointStore: Send + Sync + 'static {
    /// Returns the endpoint. Sees all writes acknowledged before the call.
    async fn get_endpoint(&self, owner: &Owner, name: &str) -> Result<Option<Endpoint>, StoreError>;

    /// Like [`Self::get_endpoint`], but may miss a write that others can already see and that is not yet acknowledged.
    async fn get_cached_endpoint(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Endpoint>>, StoreError>;

    /// Returns a recipient's destinations. Sees all writes acknowledged before the call.
    async fn get_destinations(&self, owner: &Owner, recipient: &str) -> Result<DestinationMap, StoreError>;

    /// Updates the endpoint's health, unless it was enabled or given a new URL since the `endpoint` snapshot was read.
    async fn record_call(
        &self,
        owner: &Owner,
        endpoint: &Endpoint,
        result: EndpointCallResult<'_>,
    ) -> Result<(), StoreError>;
}
