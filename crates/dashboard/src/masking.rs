//! Masks personal data for roles without the support permission. Recipient ids are masked and metadata is removed,
//! because API clients can put personal data in either.

use axum::body::{Body, to_bytes};
use axum::http::header;
use axum::response::Response;
use belfry_api::problem::{Code, Problem};
use belfry_api::workflows::TEST_RECIPIENT_PREFIX;
use belfry_request::address;
use serde_json::Value;

const MAX_RESPONSE_BYTES: usize = 32 << 20;
/// A value that fewer recipients share may identify one of them, so only roles that see personal data get it.
pub(crate) const MIN_SHARED_BY: u64 = 3;

pub(crate) fn mask_text(text: &str) -> String {
    text.chars().take(1).chain(['…']).collect()
}

/// Whether a route returns editable content (such as templates) rather than records about recipients. Such responses
/// are not masked, because the editor would save the masked values back.
pub(crate) fn is_authored_content(route: &str) -> bool {
    ["/v1/brands", "/v1/categories", "/v1/promotions", "/v1/templates"].iter().any(|prefix| route.starts_with(prefix))
        || matches!(route.strip_prefix("/v1/workflows/{name}/"), Some("draft" | "play"))
        || route == "/admin/api/broadcasts/{id}/setup"
}

/// Masks any JSON response, so that an API route newly exposed to the dashboard is covered automatically.
pub(crate) async fn mask_response(response: Response) -> Result<Response, Problem> {
    if response.headers().get(header::CONTENT_TYPE).is_none_or(|content_type| content_type != "application/json") {
        return Ok(response);
    }
    let (mut parts, body) = response.into_parts();
    let parsed_json =
        to_bytes(body, MAX_RESPONSE_BYTES).await.ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let mut json = parsed_json.ok_or_else(|| Problem::new(Code::Internal, "The response could not be masked."))?;
    mask_json(&mut json);
    parts.headers.remove(header::CONTENT_LENGTH);
    Ok(Response::from_parts(parts, Body::from(json.to_string())))
}

fn is_address(text: &str) -> bool {
    text.contains('@') || address::parse_phone(text).is_ok()
}

fn mask_json(json: &mut Value) {
    match json {
        Value::Array(items) => items.iter_mut().for_each(mask_json),
        Value::Object(members) => {
            members.remove("metadata");
            // A broadcast's row has its id as its reference, and that is often the recipient's id or address.
            let is_personal = |reference: &Value| {
                members.get("recipient") == Some(reference) || reference.as_str().is_some_and(is_address)
            };
            let masks_reference = members.get("reference").is_some_and(is_personal);
            for (name, value) in members {
                match value {
                    // An editor needs this id to send an event to their test.
                    Value::String(text) if text.starts_with(TEST_RECIPIENT_PREFIX) => {}
                    // `digest` is masked too, because a digest key usually identifies its recipient.
                    Value::String(text) if matches!(name.as_str(), "recipient" | "actor" | "digest") => {
                        *text = mask_text(text);
                    }
                    Value::String(text) if name == "reference" && masks_reference => *text = mask_text(text),
                    nested_value => mask_json(nested_value),
                }
            }
        }
        _ => {}
    }
}
