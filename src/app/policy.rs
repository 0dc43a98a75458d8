//! The effective policy: the configuration with the operators' provider overrides applied. Either may change at any
//! time.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::policy::Policy;
use belfry_core::policy::overrides::ProviderOverrides;
use belfry_core::ports::StoreError;
use belfry_core::ports::due::Work;
use belfry_core::worker::WorkerContext;
use belfry_engine::Engine;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The minimum time between reads of the overrides.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct PolicyManager {
    pub(super) effective: watch::Sender<Arc<Policy>>,
    configured_and_overrides: Mutex<(Policy, ProviderOverrides)>,
    vault: Arc<Vault>,
}

impl PolicyManager {
    /// Reads the overrides before building the first policy, so that a starting node does not call a provider at full
    /// rate while an operator has throttled it to drain a backlog.
    pub(super) async fn open(configured_policy: Policy, vault: Arc<Vault>) -> Result<Arc<Self>, StoreError> {
        let overrides = ProviderOverrides::load(&vault).await?;
        let effective = watch::Sender::new(Arc::new(overrides.apply_to(configured_policy.clone())));
        Ok(Arc::new(Self { effective, configured_and_overrides: Mutex::new((configured_policy, overrides)), vault }))
    }

    /// Replaces the configured policy after a reload. The current overrides still apply.
    pub(super) fn set_configured(&self, new_policy: Policy) {
        let mut inputs = self.configured_and_overrides.lock();
        self.effective.send_replace(Arc::new(inputs.1.apply_to(new_policy.clone())));
        inputs.0 = new_policy;
    }

    pub(super) async fn poll_overrides(self: Arc<Self>, engine: Engine, context: WorkerContext) {
        let load = || ProviderOverrides::load(&self.vault);
        watch_overrides(context, load, |overrides| self.apply_overrides(overrides, &engine)).await;
    }

    fn apply_overrides(&self, new_overrides: ProviderOverrides, engine: &Engine) {
        let mut inputs = self.configured_and_overrides.lock();
        let (configured_policy, current_overrides) = &mut *inputs;
        if new_overrides == *current_overrides {
            return;
        }
        self.effective.send_replace(Arc::new(new_overrides.apply_to(configured_policy.clone())));
        for (provider, provider_override) in &new_overrides.0 {
            let previous = current_overrides.0.get(provider).cloned().unwrap_or_default();
            if provider_override.trial_requested_at > previous.trial_requested_at {
                engine.request_trial_call(provider);
            } else if provider_override.diverted && *provider_override != previous {
                engine.recheck_waiting(provider);
            }
        }
        *current_overrides = new_overrides;
    }
}

/// Passes the overrides to `apply` whenever they may have changed. Never returns.
pub async fn watch_overrides<F>(context: WorkerContext, load: impl Fn() -> F, apply: impl Fn(ProviderOverrides))
where
    F: Future<Output = Result<ProviderOverrides, StoreError>>,
{
    let mut wake = context.wake_on(Work::Document(ProviderOverrides::document_key()));
    let mut unconfirmed: Option<ProviderOverrides> = None;
    loop {
        wake.sleep(POLL_INTERVAL).await;
        // Errors are ignored because the engine already reports an unavailable store. The last overrides stay in
        // effect.
        let Ok(overrides) = load().await else {
            wake.poll_again();
            continue;
        };
        // Equal overrides have equal stamps, so the probe misses a change that is undone at once. One read may
        // have caught that change, so reading stops only after two have agreed.
        if unconfirmed.take().as_ref() != Some(&overrides) {
            unconfirmed = Some(overrides.clone());
            wake.poll_again();
        }
        apply(overrides);
    }
}
