//! Finds the stored records that requests name, which are loaded before the requests are validated.

use std::collections::BTreeSet;

use belfry_core::brand;
use belfry_request::json::RawJson;

/// The names in a set of requests. Malformed values are left for validation to report.
#[derive(Debug, Default)]
pub struct References {
    pub recipients: BTreeSet<String>,
    pub brands: BTreeSet<String>,
    pub templates: BTreeSet<String>,
    pub request_count: usize,
}

impl References {
    #[must_use]
    pub fn find<'a>(requests: impl IntoIterator<Item = RawJson<'a>>) -> Self {
        let mut found = Self::default();
        for request in requests {
            found.request_count += 1;
            for (name, value) in request.members() {
                match &*name {
                    "to" => {
                        found.recipients.extend(value.member("recipient").and_then(RawJson::text).map(String::from))
                    }
                    "brand" => found.brands.extend(value.text().and_then(|id| brand::parse_id(&id).ok())),
                    "template" => found.templates.extend(value.text().map(String::from)),
                    _ => {}
                }
            }
        }
        found
    }
}
