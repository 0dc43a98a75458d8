//! What the handlers' OpenAPI annotations refer to: sets of problems, and shared schemas.

mod problem_sets;
pub(crate) mod responses;

use belfry_request::rules::ID_PATTERN;
use belfry_request::schema::named_schema;
use utoipa::openapi::schema::{ObjectBuilder, Type};

pub use belfry_request::closed_sets;
pub use problem_sets::*;

named_schema!(
    /// A path parameter that the caller chooses: the id of a recipient, device, destination, topic or endpoint.
    Identifier = |_| ObjectBuilder::new().schema_type(Type::String).pattern(Some(ID_PATTERN)).build()
);
