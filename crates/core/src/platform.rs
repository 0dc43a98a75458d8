//! The facilities of a node that nearly every service uses.

use std::sync::Arc;

use crate::crypto::secret::Secret;
use crate::crypto::vault::Vault;
use crate::loss_gate::LossGate;
use crate::migrations::Migrations;
use crate::observe::TelemetrySink;
use crate::policy::PolicySource;
use crate::ports::clock::{Clock, Rng};
use crate::ports::rollout::RolloutHandle;

/// Holds no service, so that no feature can reach another through it.
pub struct Platform {
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
    pub secret: Secret,
    pub rollout: Arc<RolloutHandle>,
    pub migrations: Migrations,
    pub loss_gate: Arc<LossGate>,
}
