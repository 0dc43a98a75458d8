//! Limits how many template threads can be busy compiling, linting or previewing tenants' drafts. Compiling MJML and
//! inlining CSS are not limited by the engine's work budget, and a lint renders every locale, so without a limit one
//! tenant's drafts could delay everybody's messages.

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_core::ports::deliveries::Owner;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::draft::Draft;
use super::{StoredTemplates, lock};
use crate::TemplateError;
use crate::folder::FilesByPath;
use crate::lint::UnsubscribeByClass;
use crate::thread_pool::AbandonedJobCount;

/// Maximum concurrent jobs of all tenants: half of the template threads.
const MAX_CONCURRENT_JOBS: usize = 2;
/// Maximum jobs of all tenants that timed out and are still running: half of the extra threads that the pool allows for
/// abandoned jobs.
const MAX_ABANDONED_JOBS: usize = 4;
/// Maximum wait for the tenant's earlier jobs and for a free permit.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuthoringError {
    /// The files are not a valid template.
    Invalid(Vec<TemplateError>),
    /// The job timed out, or no permit became free for it. A retry may succeed.
    Busy(String),
}

#[derive(Clone)]
struct TenantLimit {
    /// Has one permit, so that the tenant runs one job at a time.
    permit: Arc<Semaphore>,
    abandoned_jobs: AbandonedJobCount,
}

pub(super) struct AuthoringLimiter {
    node_permits: Arc<Semaphore>,
    tenants: Mutex<HashMap<String, TenantLimit>>,
}

impl Default for AuthoringLimiter {
    fn default() -> Self {
        Self { node_permits: Arc::new(Semaphore::new(MAX_CONCURRENT_JOBS)), tenants: Mutex::default() }
    }
}

impl AuthoringLimiter {
    /// Returns the tenant's limit, creating it if needed. Also drops the limits that no job is using.
    fn tenant_limit(&self, tenant: &str) -> TenantLimit {
        let mut tenants = lock(&self.tenants);
        tenants.retain(|_, limit| Arc::strong_count(&limit.permit) > 1 || Arc::strong_count(&limit.abandoned_jobs) > 1);
        let new_limit = || TenantLimit { permit: Arc::new(Semaphore::new(1)), abandoned_jobs: Arc::default() };
        tenants.entry(tenant.to_owned()).or_insert_with(new_limit).clone()
    }

    /// Acquires the tenant's permit before the node's, so that each tenant has at most one job in the node's queue.
    async fn acquire(&self, limit: &TenantLimit) -> Option<[OwnedSemaphorePermit; 2]> {
        let tenant_permit = Arc::clone(&limit.permit).acquire_owned().await.ok()?;
        Some([tenant_permit, Arc::clone(&self.node_permits).acquire_owned().await.ok()?])
    }

    async fn run<T: Send + 'static>(
        &self,
        tenant: &str,
        work: impl FnOnce(&AbandonedJobCount) -> Result<T, AuthoringError> + Send + 'static,
    ) -> Result<T, AuthoringError> {
        let busy = |reason: &str| AuthoringError::Busy(reason.to_owned());
        let limit = self.tenant_limit(tenant);
        let permits = tokio::time::timeout(QUEUE_TIMEOUT, self.acquire(&limit)).await.ok().flatten();
        let permits = permits.ok_or_else(|| busy("too many templates are being compiled or previewed"))?;
        let abandoned_jobs = |limit: &TenantLimit| limit.abandoned_jobs.load(Ordering::Acquire);
        let all_abandoned_jobs: usize = lock(&self.tenants).values().map(abandoned_jobs).sum();
        if abandoned_jobs(&limit) > 0 || all_abandoned_jobs >= MAX_ABANDONED_JOBS {
            return Err(busy("an earlier template timed out and is still running"));
        }
        // The job owns the permits, so they are held even if the caller disconnects.
        let job = move || {
            let result = work(&limit.abandoned_jobs);
            drop(permits);
            result
        };
        tokio::task::spawn_blocking(job).await.unwrap_or_else(|_| Err(busy("the job failed unexpectedly")))
    }
}

impl StoredTemplates {
    /// Validates, compiles and lints files without storing them.
    ///
    /// # Errors
    /// [`AuthoringError`].
    pub async fn compile(
        &self,
        owner: &Owner,
        name: &str,
        files: FilesByPath,
        classes: UnsubscribeByClass,
    ) -> Result<Draft, AuthoringError> {
        let (name, folder) = (name.to_owned(), self.folder());
        let compile =
            move |abandoned_jobs: &AbandonedJobCount| Draft::compile(&name, files, &folder, &classes, abandoned_jobs);
        self.authoring.run(&owner.tenant, compile).await
    }

    /// Runs an author's rendering work, such as a preview, within the same limits as compiling.
    ///
    /// # Errors
    /// [`AuthoringError::Busy`].
    pub async fn run_for_author<T: Send + 'static>(
        &self,
        owner: &Owner,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, AuthoringError> {
        self.authoring.run(&owner.tenant, move |_: &AbandonedJobCount| Ok(work())).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_job_that_timed_out_blocks_only_its_own_tenant() {
        let limiter = AuthoringLimiter::default();
        let abandoned_jobs = limiter.run("acme", |count: &AbandonedJobCount| Ok(Arc::clone(count))).await.unwrap();
        abandoned_jobs.fetch_add(1, Ordering::AcqRel);
        assert!(matches!(limiter.run("acme", |_: &AbandonedJobCount| Ok(())).await, Err(AuthoringError::Busy(_))));
        assert_eq!(limiter.run("other", |_: &AbandonedJobCount| Ok(())).await, Ok(()));
        abandoned_jobs.fetch_sub(1, Ordering::AcqRel);
        assert_eq!(limiter.run("acme", |_: &AbandonedJobCount| Ok(())).await, Ok(()));
    }
}
