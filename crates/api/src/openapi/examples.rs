//! Example requests for the common operations. Each succeeds on a server with the default configuration, unlike the
//! requests that an API viewer generates from the schema.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use utoipa::openapi::RefOr;
use utoipa::openapi::path::{Operation, ParameterBuilder};

#[derive(Deserialize)]
struct Example {
    /// The values of the path parameters.
    #[serde(default)]
    path: BTreeMap<String, Value>,
    body: Value,
}

/// The examples, by operation id.
pub(super) struct Examples(BTreeMap<String, Example>);

impl Examples {
    pub(super) fn load() -> Self {
        // The document's snapshot test fails if the file is invalid.
        Self(serde_json::from_str(include_str!("examples.json")).unwrap_or_default())
    }

    pub(super) fn add_to(&self, operation: &mut Operation) {
        let Some(example) = operation.operation_id.as_ref().and_then(|id| self.0.get(id)) else { return };
        for parameter in operation.parameters.iter_mut().flatten() {
            if let RefOr::T(parameter) = parameter
                && let Some(value) = example.path.get(&parameter.name)
            {
                *parameter = ParameterBuilder::from(parameter.clone()).example(Some(value.clone())).build();
            }
        }
        if let Some(RefOr::T(body)) = &mut operation.request_body
            && let Some(RefOr::T(content)) = body.content.get_mut("application/json")
        {
            content.example = Some(example.body.clone());
        }
    }
}
