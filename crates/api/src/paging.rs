//! Cursor pagination: the query parameters that ask for a page, and the response that holds one.

use axum::http::Uri;
use belfry_request::schema::{self, Components};
use serde::{Deserialize, Serialize};
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::{ArrayBuilder, KnownFormat, Object, ObjectBuilder, RefOr, Required, Schema, SchemaFormat, Type};
use utoipa::{IntoParams, PartialSchema as _, ToSchema};

use crate::problem::Problem;
use crate::request::query::QueryParams;

/// The query parameters of a list without filters.
pub const PAGE_PARAMETERS: &[&str] = &["cursor", "limit"];
/// The query parameter of a list without filters whose page size is fixed.
pub const CURSOR_PARAMETER: &[&str] = &["cursor"];

/// The error for an invalid cursor. Some lists have one of the next two wordings instead.
pub const NOT_FROM_ENDPOINT: &str = "must be a `next_cursor` returned by this endpoint";
pub const NOT_FROM_RESPONSE: &str = "must be the next_cursor of the previous response";
pub const NOT_FROM_PAGE: &str = "must be the next_cursor of the previous page";

/// One page of a list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Page<T> {
    pub data: Vec<T>,
    #[serde(flatten)]
    pub next: NextPage,
}

impl<T> Page<T> {
    pub fn new(items: impl IntoIterator<Item = T>, next_cursor: Option<String>) -> Self {
        Self { data: items.into_iter().collect(), next: NextPage::new(next_cursor) }
    }
}

/// How to continue. A paged response that is not a [`Page`] has this as a flattened field.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct NextPage {
    #[serde(default)]
    #[schema(required = true)]
    pub has_more: bool,
    /// Send as `cursor` to continue. Present when `has_more` is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next_cursor: Option<String>,
}

impl NextPage {
    #[must_use]
    pub const fn new(next_cursor: Option<String>) -> Self {
        Self { has_more: next_cursor.is_some(), next_cursor }
    }
}

pub(crate) fn page_schema<T: ToSchema>(doc: &[&str], components: &mut Components) -> Object {
    let data = ArrayBuilder::new().items(schema::reference::<T>(components));
    let mut page =
        ObjectBuilder::new().description(schema::description(doc)).property("data", data).required("data").build();
    if let RefOr::T(Schema::Object(next)) = NextPage::schema() {
        schema::include(&mut page, next);
    }
    page
}

/// `page!(Name = Page<Item>)` names a page, in Rust and in the OpenAPI document.
macro_rules! page {
    ($(#[doc = $doc:literal])* $name:ident = Page<$item:ty>) => {
        $(#[doc = $doc])*
        pub type $name = Page<$item>;

        belfry_request::schema::named_schema!(impl for $name, stringify!($name), |components| {
            $crate::paging::page_schema::<$item>(&[$($doc),*], components)
        });
    };
}
pub(crate) use page;

/// The page that a request asks for, of a list whose positions are `C`. An alias of it in a route's `params` documents
/// `cursor` and `limit`. A `MAX_CURSOR_CHARS` of 0 leaves the cursor's length undocumented.
pub struct Pager<C, const DEFAULT_LIMIT: u16, const MAX_LIMIT: u16, const MAX_CURSOR_CHARS: usize = 64> {
    pub after: Option<C>,
    pub limit: u16,
}

impl<C, const DEFAULT_LIMIT: u16, const MAX_LIMIT: u16, const MAX_CURSOR_CHARS: usize>
    Pager<C, DEFAULT_LIMIT, MAX_LIMIT, MAX_CURSOR_CHARS>
{
    /// Reads `cursor` and `limit`, and records `cursor_error` if `decode` fails.
    pub fn read(params: &mut QueryParams, cursor_error: &str, decode: fn(&str) -> Option<C>) -> Self {
        let after = params.parsed("cursor", cursor_error, decode);
        let limit = params.parsed("limit", &format!("must be a number from 1 to {MAX_LIMIT}"), |text| {
            text.parse().ok().filter(|limit| (1..=MAX_LIMIT).contains(limit))
        });
        Self { after, limit: limit.unwrap_or(DEFAULT_LIMIT) }
    }

    /// Reads the query of a list without filters.
    ///
    /// # Errors
    /// 400, listing every invalid parameter.
    pub fn from_uri(uri: &Uri, cursor_error: &str, decode: fn(&str) -> Option<C>) -> Result<Self, Problem> {
        let mut params = QueryParams::from_uri(uri, PAGE_PARAMETERS);
        let pager = Self::read(&mut params, cursor_error, decode);
        params.finish().map(|()| pager)
    }
}

impl<C, const DEFAULT_LIMIT: u16, const MAX_LIMIT: u16, const MAX_CURSOR_CHARS: usize> IntoParams
    for Pager<C, DEFAULT_LIMIT, MAX_LIMIT, MAX_CURSOR_CHARS>
{
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let max_chars = Some(MAX_CURSOR_CHARS).filter(|chars| *chars > 0);
        let cursor =
            ObjectBuilder::new().schema_type(Type::String).min_length(max_chars.and(Some(1))).max_length(max_chars);
        let limit = ObjectBuilder::new()
            .schema_type(Type::Integer)
            .format(Some(SchemaFormat::KnownFormat(KnownFormat::Int32)))
            .minimum(Some(1))
            .maximum(Some(MAX_LIMIT));
        vec![
            query_parameter("cursor", "The `next_cursor` of the previous page.", cursor),
            query_parameter("limit", &format!("Page size. Defaults to {DEFAULT_LIMIT}."), limit),
        ]
    }
}

fn query_parameter(name: &str, description: &str, schema: ObjectBuilder) -> Parameter {
    let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Query).required(Required::False);
    parameter.description(Some(description)).schema(Some(schema)).build()
}
