//! The facilities of a node that nearly every service uses.

use std::sync::Arc;

use crate::crypto::secret::Secret;
use crate::crypto::vault::Vault;
use crate::loss_gate::LossGate;
use crate::observe::TelemetrySink;
use crate::policy::PolicySource;
use crate::ports::clock::{Clock, Rng};
use crate::store_format::FormatGate;

/// Holds no service, so that no feature can reach another through it.
pub struct Platform {
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
    pub secret: Secret,
    pub format: Arc<FormatGate>,
    pub loss_gate: Arc<LossGate>,
}

impl Platform {
    /// See [`FormatGate::permits`].
    pub async fn format_permits(&self, feature: &'static str) -> bool {
        self.format.permits(feature, &*self.clock).await
    }

    /// Whether what is accepted now may be rendered by this release's rules, which the previous one does not know.
    pub async fn permits_current_render_rules(&self) -> bool {
        self.format_permits("printing exponents as decimals, and refusing an undefined zone").await
    }
}
