//! The responses and headers that operations share. The document declares each once, in `components`.

use std::collections::BTreeMap;

use belfry_request::warnings::WarningCode;
use serde_json::Value;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::path::Operation;
use utoipa::openapi::schema::{ObjectBuilder, Type};
use utoipa::openapi::{Components, ContentBuilder, Header, Ref, RefOr, Response, ResponseBuilder};

use crate::problem::Code;

/// Holds a problem response's name until [`move_to_components`] takes it.
const NAME_EXTENSION: &str = "x-name";
const WARNING_HEADER: &str = "Belfry-Warning";

/// Replaces an operation's problem responses with references. A name lists the problem codes, as in
/// `invalid-key_reused`, and ends in `.metered` if the response has the rate limit headers.
pub(crate) fn move_to_components(operation: &mut Operation, components: &mut Components) {
    for entry in operation.responses.responses.values_mut() {
        let RefOr::T(response) = entry else { continue };
        let name = response.extensions.as_mut().and_then(|extensions| extensions.remove(NAME_EXTENSION));
        let Some(Value::String(mut name)) = name else { continue };
        if RATE_LIMIT_HEADERS.iter().any(|(header, _)| response.headers.contains_key(*header)) {
            name.push_str(".metered");
        }
        let reference = RefOr::Ref(Ref::from_response_name(&name));
        components.responses.insert(name, std::mem::replace(entry, reference));
    }
}

/// Adds the `Belfry-Warning` header to an operation's successful responses.
pub(crate) fn add_warning_header(operation: &mut Operation) {
    for (status, response) in &mut operation.responses.responses {
        if let RefOr::T(response) = response
            && status.starts_with('2')
        {
            let reference = Ref::new(format!("#/components/headers/{WARNING_HEADER}"));
            response.headers.insert(WARNING_HEADER.to_owned(), RefOr::Ref(reference));
        }
    }
}

pub(crate) fn declare_shared_headers(components: &mut Components) {
    let codes = Vec::from_iter(WarningCode::ALL.iter().map(|code| code.name())).join("`, `");
    let description = format!(
        "The request succeeded, but probably does not do what you want. One line per warning, as an RFC 8941 list: \
         `code; message=\"What is wrong. How to fix it.\"`. It may be absent from a replay. The codes are `{codes}`, \
         and more may be added."
    );
    components.headers.insert(WARNING_HEADER.to_owned(), RefOr::T(text_header(&description)));
    for (name, description) in RATE_LIMIT_HEADERS {
        components.headers.insert(name.to_owned(), RefOr::T(text_header(description)));
    }
}

/// Adds the rate limit headers to the responses of a rate-limited operation, except to errors that occur before the key
/// is checked.
pub(crate) fn add_rate_limit_headers(operation: &mut Operation) {
    let rate_limited_status = Code::RateLimited.status().as_u16().to_string();
    if !operation.responses.responses.contains_key(&rate_limited_status) {
        return;
    }
    let pre_auth_codes = [Code::Unauthenticated, Code::MethodNotAllowed, Code::NotAcceptable];
    let pre_auth_statuses = pre_auth_codes.map(|code| code.status().as_u16().to_string());
    for (status, response) in &mut operation.responses.responses {
        let RefOr::T(response) = response else { continue };
        if pre_auth_statuses.contains(status) {
            continue;
        }
        for (name, _) in RATE_LIMIT_HEADERS {
            response.headers.insert(name.to_owned(), RefOr::Ref(Ref::new(format!("#/components/headers/{name}"))));
        }
    }
}

/// Rate limit headers (draft-ietf-httpapi-ratelimit-headers) and their descriptions.
const RATE_LIMIT_HEADERS: [(&str, &str); 2] = [
    (
        "RateLimit",
        "The API key's remaining allowance on this node. Present if rate limiting is configured and the request was \
         counted or exceeded the limit.",
    ),
    ("RateLimit-Policy", "The API key's rate limit. Present whenever `RateLimit` is."),
];

/// Builds one response per HTTP status, listing the problem codes that have that status.
pub(crate) fn problem_responses(codes: &[Code]) -> BTreeMap<String, RefOr<Response>> {
    let mut by_status: BTreeMap<u16, Vec<Code>> = BTreeMap::new();
    for code in codes {
        by_status.entry(code.status().as_u16()).or_default().push(*code);
    }
    let schema = Ref::from_schema_name("Problem");
    let build_response = |codes: &[Code]| {
        let descriptions: Vec<_> = codes.iter().map(|code| format!("`{}`: {}.", code.name(), code.title())).collect();
        let content = ContentBuilder::new().schema(Some(RefOr::Ref(schema.clone()))).build();
        let mut response =
            ResponseBuilder::new().description(descriptions.join(" ")).content("application/problem+json", content);
        if codes.iter().any(|code| matches!(code, Code::StoreUnavailable | Code::Busy | Code::RateLimited)) {
            response = response.header("Retry-After", text_header("Seconds to wait before retrying the request."));
        }
        if codes.contains(&Code::Misdirected) {
            response = response.header("Location", text_header("The URL of the same path in the correct region."));
        }
        if codes.contains(&Code::Unauthenticated) {
            response = response.header("WWW-Authenticate", text_header("Always `Bearer`."));
        }
        let names: Vec<_> = codes.iter().map(|code| code.name()).collect();
        RefOr::T(response.extensions(Some(Extensions::from_iter([(NAME_EXTENSION, names.join("-"))]))).build())
    };
    by_status.into_iter().map(|(status, codes)| (status.to_string(), build_response(&codes))).collect()
}

pub(crate) fn text_header(description: &str) -> Header {
    let mut header = Header::new(ObjectBuilder::new().schema_type(Type::String));
    header.description = Some(description.into());
    header
}
