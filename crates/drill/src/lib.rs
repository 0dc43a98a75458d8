//! Fault-injection drill: follows a notification along its path and injects a fault at every hop. It uses the real
//! accept path, engine and store, on nodes that can be killed or suspended, with a mock provider that records what the
//! recipient received. Each fault is run twice: once with all guards on, and once without the guard that protects
//! against that fault.
//!
//! A guard is a mechanism that prevents lost or duplicated messages. Guards can be disabled only through this crate's
//! wrappers around the store and provider traits, which no server code can reference.

mod faulty_store;
mod guarantees;
mod guard;
mod lifecycle;
mod node;
mod provider;
mod queue;
mod runner;
mod scenario;

use std::sync::Arc;

use async_trait::async_trait;
use belfry_accept::content_check::ContentCheck;
use belfry_core::crypto::vault::Vault;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::paces::PaceStore;
use belfry_core::ports::pauses::PauseStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::renderer::MessageRenderer;
use belfry_core::ports::suppressions::SuppressionStore;
pub use guard::Guard;
pub use scenario::{Class, DrillScenario, Fault, Hop, SCENARIOS};
use serde::Serialize;
use thiserror::Error;

/// The dependencies of one run: an empty store with one handle for each of the two nodes, plus the content validator
/// and renderer.
pub struct DrillDeps {
    pub node_stores: [Arc<dyn DeliveryStore>; 2],
    pub paces: Arc<dyn PaceStore>,
    pub caps: Arc<dyn CapStore>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub digests: Arc<dyn DigestStore>,
    pub vault: Arc<Vault>,
    pub pauses: Arc<dyn PauseStore>,
    pub content_check: Arc<dyn ContentCheck>,
    pub renderer: Arc<dyn MessageRenderer>,
}

/// Provides a fresh store for every run.
#[async_trait]
pub trait DrillBackend: Send + Sync {
    /// # Errors
    /// Returns a description of why no store could be created.
    async fn create_deps(&self) -> Result<DrillDeps, String>;
}

/// A failure of the drill itself. It does not indicate whether the guards work.
#[derive(Debug, Error)]
pub enum DrillError {
    #[error("failed to create a store for the drill: {0}")]
    StoreSetup(String),
    #[error("the drill failed to read the store: {0}")]
    Store(#[from] StoreError),
    #[error("the drill did not reach its fault injection point: {0}")]
    FaultNotReached(&'static str),
}

/// The result of one run of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RunOutcome {
    /// The number of copies that the recipient received.
    pub received: usize,
    /// Calls that reached the provider.
    pub calls: usize,
    /// Duplicates recognised along the way, including by the provider.
    pub recognised: usize,
    /// The final states of the notification's deliveries.
    pub states: Vec<String>,
    /// Descriptions of the guarantees that were violated.
    pub broken: Vec<String>,
}

impl RunOutcome {
    /// Whether exactly one copy was received and no guarantee was violated.
    #[must_use]
    pub fn is_correct(&self) -> bool {
        self.received == 1 && self.broken.is_empty()
    }
}

/// The results of one fault. `with` is the run with all guards on, and `without` the run with `guard` disabled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ScenarioReport {
    pub hop: Hop,
    pub fault: Fault,
    pub class: Class,
    pub guard: Guard,
    pub with: RunOutcome,
    pub without: RunOutcome,
}

impl ScenarioReport {
    /// Whether every guarantee held with all guards on.
    #[must_use]
    pub fn guarantees_held(&self) -> bool {
        self.with.broken.is_empty()
    }

    /// Whether the run was correct with the guard on and incorrect with it off, which shows that the guard is needed.
    #[must_use]
    pub fn fails_only_without_guard(&self) -> bool {
        self.with.is_correct() && !self.without.is_correct()
    }
}

/// Runs drill scenarios.
pub struct Drill {
    pub backend: Arc<dyn DrillBackend>,
    /// Seeds the random choices: which node is called first, how many times, and with which keys.
    pub seed: u64,
}

impl Drill {
    /// Runs a scenario with and without its guard, concurrently, each on its own store.
    ///
    /// # Errors
    /// Returns [`DrillError`] if the drill itself or its host fails.
    pub async fn run(&self, scenario: &DrillScenario) -> Result<ScenarioReport, DrillError> {
        let (with_guard, without_guard) =
            futures::future::try_join(self.run_once(scenario, None), self.run_once(scenario, Some(scenario.guard)))
                .await?;
        let DrillScenario { hop, fault, class, guard, .. } = *scenario;
        Ok(ScenarioReport { hop, fault, class, guard, with: with_guard, without: without_guard })
    }

    async fn run_once(
        &self,
        scenario: &DrillScenario,
        disabled_guard: Option<Guard>,
    ) -> Result<RunOutcome, DrillError> {
        let deps = self.backend.create_deps().await.map_err(DrillError::StoreSetup)?;
        runner::run_scenario(deps, scenario, disabled_guard, self.seed).await
    }
}
