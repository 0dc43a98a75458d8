//! What a promotion reads and writes.

use belfry_core::brand::store::BrandStore;
use belfry_core::category::CategoryStore;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_templates::stored::{Draft, StoredTemplates, VersionEntry};
use belfry_workflows::Fetches;
use belfry_workflows::definitions::Definitions;
use futures::TryFutureExt as _;
use futures::future::BoxFuture;

use crate::error::PromotionError;

pub type StoreCall<'a> = BoxFuture<'a, Result<(), StoreError>>;

/// Applies the caller's deadline to a store call, and reports its failure.
pub trait CallRunner: Sync {
    fn run<'a>(&'a self, operation: &'static str, call: StoreCall<'a>) -> StoreCall<'a>;
}

pub struct Stores<'a> {
    pub categories: &'a CategoryStore,
    pub brands: &'a BrandStore,
    pub templates: &'a StoredTemplates,
    pub workflows: &'a Definitions,
    pub fetches: &'a Fetches,
    pub runner: &'a dyn CallRunner,
}

impl Stores<'_> {
    pub(crate) async fn call<T: Send>(
        &self,
        operation: &'static str,
        call: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> Result<T, PromotionError> {
        let mut output = None;
        let call = Box::pin(call.map_ok(|value| output = Some(value)));
        self.runner.run(operation, call).await.map_err(PromotionError::Store)?;
        Ok(output.expect("a successful call has set its output"))
    }

    pub(crate) async fn read_template(&self, owner: &Owner, entry: &VersionEntry) -> Result<Draft, PromotionError> {
        self.call("template", self.templates.read_version(owner, entry)).await?.ok_or(PromotionError::TemplateDeleted)
    }
}
