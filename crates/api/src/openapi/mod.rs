//! The OpenAPI document, generated from the handlers and extended with shared responses, headers and examples.

/// The table of contents: tag groups and the order of operations.
mod contents;
mod events;
mod examples;
mod pages;
mod repeats;

use axum::http::Method;
use utoipa::OpenApi as _;
use utoipa::openapi::path::{Operation, Paths};
use utoipa::openapi::schema::{AnyOf, Schema};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{OpenApi, RefOr};

use crate::annotations::{Identifier, responses};
use crate::problem::{Code, ErrorBody, ProblemBody};
use crate::request::regions::Region;
use crate::routes::{Operations, ROUTES, Route};

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "Belfry",
        description = include_str!("introduction.txt"),
        license(name = "Apache-2.0", identifier = "Apache-2.0")
    ),
    components(schemas(ProblemBody, ErrorBody, Identifier))
)]
struct BaseDocument;

/// Generates `docs/openapi.json`. The server must not call this, or its binary would include every schema's builder.
#[must_use]
pub fn document() -> OpenApi {
    let mut document = base_document().merge_from(Operations::openapi());
    finalize(&mut document);
    events::add_webhooks(&mut document);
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
    let Some(components) = &mut document.components else { return };
    let examples = examples::Examples::load();
    let mut positions = contents::Positions::default();
    for route in ROUTES.iter() {
        let Some(operation) = find_operation(&mut document.paths, route) else { continue };
        // Only operations that require an API key (those with a 401) have a tenant, so only they can return the
        // `misdirected` (wrong region) error.
        if route.region != Region::Local && operation.responses.responses.contains_key("401") {
            operation.responses.responses.extend(responses::problem_responses(&[Code::Misdirected]));
        }
        if let Some(repeat) = &route.repeat {
            repeats::describe(operation, repeat);
        }
        if matches!(route.method, Method::POST | Method::PUT | Method::PATCH) {
            responses::add_warning_header(operation);
        }
        responses::add_rate_limit_headers(operation);
        responses::move_to_components(operation, components);
        positions.append(operation);
        examples.add_to(operation);
    }
    responses::declare_shared_headers(components);
    // Use `anyOf`: the response for a stored record has every member of the response for a tombstone, so it matches
    // both alternatives, which `oneOf` forbids.
    if let Some(RefOr::T(schema)) = components.schemas.get_mut("Taken")
        && let Schema::OneOf(one_of) = schema.clone()
    {
        *schema = Schema::AnyOf(AnyOf { items: one_of.items, description: one_of.description, ..AnyOf::default() });
    }
    for schema in components.schemas.values_mut() {
        if let RefOr::T(schema) = schema {
            pages::merge_next_page(schema);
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
