//! The OpenAPI document, generated from the handlers and extended with shared responses, headers and examples.

/// The table of contents: tag groups and the order of operations.
mod contents;
mod examples;
mod pages;
/// The error responses of each kind of endpoint.
mod problem_sets;

use std::collections::BTreeMap;

use axum::http::{Method, header};
use axum::response::IntoResponse;
use utoipa::OpenApi as _;
use utoipa::openapi::path::{Operation, Paths};
use utoipa::openapi::schema::{AnyOf, ObjectBuilder, Schema, Type};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{ContentBuilder, Header, OpenApi, Ref, RefOr, Response, ResponseBuilder};

use crate::problem::{Code, ErrorBody, ProblemBody};
use crate::routes::{Operations, ROUTES, Region, Route};

pub use belfry_request::closed_sets;
pub use problem_sets::*;

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "Belfry",
        description = include_str!("introduction.txt"),
        license(name = "Apache-2.0", identifier = "Apache-2.0")
    ),
    components(schemas(ProblemBody, ErrorBody))
)]
struct BaseDocument;

/// Serves the committed document, which a test compares with [`document`].
pub(crate) async fn serve_document() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], include_str!("../../../../docs/openapi.json"))
}

/// Generates `docs/openapi.json`. The server must not call this, or its binary would include every schema's builder.
#[must_use]
pub fn document() -> OpenApi {
    let mut document = base_document().merge_from(Operations::openapi());
    finalize(&mut document);
    document
}

fn base_document() -> OpenApi {
    let mut document = BaseDocument::openapi();
    contents::add_tags(&mut document);
    let bearer = HttpBuilder::new()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some("An API key (`blf_<environment>_…`). Create one with `belfry keys create`."))
        .build();
    if let Some(components) = &mut document.components {
        components.add_security_scheme("key", SecurityScheme::Http(bearer));
    }
    document
}

/// Completes the generated document: adds shared responses, headers, ordering and examples.
fn finalize(document: &mut OpenApi) {
    let examples = examples::Examples::load();
    let mut positions = contents::Positions::default();
    for route in ROUTES.iter() {
        let Some(operation) = find_operation(&mut document.paths, route) else { continue };
        // Only operations that require an API key (those with a 401) have a tenant, so only they can return the
        // `misdirected` (wrong region) error.
        if route.region != Region::Local && operation.responses.responses.contains_key("401") {
            operation.responses.responses.extend(problem_responses(&[Code::Misdirected]));
        }
        add_rate_limit_headers(operation);
        positions.append(operation);
        examples.add_to(operation);
    }
    let Some(components) = &mut document.components else { return };
    for (name, description) in RATE_LIMIT_HEADERS {
        components.headers.insert(name.to_owned(), RefOr::T(text_header(description)));
    }
    // Use `anyOf`: the response for a stored record has every member of the response for a tombstone, so it matches
    // both alternatives, which `oneOf` forbids.
    if let Some(RefOr::T(schema)) = components.schemas.get_mut("Taken")
        && let Schema::OneOf(one_of) = schema.clone()
    {
        *schema = Schema::AnyOf(AnyOf { items: one_of.items, description: one_of.description, ..AnyOf::default() });
    }
    for (name, schema) in &mut components.schemas {
        if let RefOr::T(schema) = schema {
            pages::finalize(name, schema);
        }
    }
}

fn find_operation<'a>(paths: &'a mut Paths, route: &Route) -> Option<&'a mut Operation> {
    let item = paths.paths.get_mut(&route.path)?;
    match route.method {
        Method::GET => item.get.as_mut(),
        Method::POST => item.post.as_mut(),
        Method::PUT => item.put.as_mut(),
        Method::PATCH => item.patch.as_mut(),
        Method::DELETE => item.delete.as_mut(),
        _ => None,
    }
}

/// Adds the rate limit headers to the responses of a rate-limited operation, except to errors that occur before the key
/// is checked.
fn add_rate_limit_headers(operation: &mut Operation) {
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
fn problem_responses(codes: &[Code]) -> BTreeMap<String, RefOr<Response>> {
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
        RefOr::T(response.build())
    };
    by_status.into_iter().map(|(status, codes)| (status.to_string(), build_response(&codes))).collect()
}

fn text_header(description: &str) -> Header {
    let mut header = Header::new(ObjectBuilder::new().schema_type(Type::String));
    header.description = Some(description.into());
    header
}
