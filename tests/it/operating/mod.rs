//! Tests of observability: traces, alerts, metrics, and the Prometheus rules and dashboards built on them.

mod alerts;
mod cardinality;
mod dashboards;
mod exposition;
mod full_store;
mod idle;
mod incidents;
mod index_page;
mod missed;
mod missing_key;
mod rollout;
mod store_calls;
mod traces;
mod workers;

use serde_json::{Value, json};

/// Taken from the examples in the Standard Webhooks specification.
const SIGNING_KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

fn email_request(class: &str, to: &str) -> Value {
    json!({"class": class, "to": {"email": to}, "reference": "private-reference",
        "content": {"subject": "private subject", "text": "private text"}})
}
