//! This node's open circuits, for status reporting.

use std::sync::Arc;

use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::{ReasonCode, UnixMs};

/// An open circuit; messages routed through it wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenCircuit {
    pub provider: String,
    /// The affected upstream service, or a sender that a request chose. `None` if the circuit is that of the provider
    /// itself, or of the operator's account or configured sender at the provider.
    pub service: Option<&'static str>,
    pub reason: CircuitOpenReason,
    /// The reason code of the outcome that opened the circuit.
    pub cause: ReasonCode,
    pub since: UnixMs,
}

/// Returns the currently open circuits, ordered by provider.
pub type OpenCircuitsFn = Arc<dyn Fn() -> Vec<OpenCircuit> + Send + Sync>;
