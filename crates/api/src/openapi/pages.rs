//! Completes the schemas of paged responses.

use belfry_request::schema::include;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema};

/// Merges the `allOf` that a flattened [`NextPage`](crate::paging::NextPage) produces, so that the generated clients
/// get one plain type.
pub(super) fn merge_next_page(schema: &mut Schema) {
    if let Schema::AllOf(all_of) = schema
        && let [RefOr::T(Schema::Object(next)), RefOr::T(Schema::Object(own))] = all_of.items.as_slice()
        && next.properties.contains_key("next_cursor")
    {
        let mut merged = ObjectBuilder::new().description(all_of.description.clone()).build();
        include(&mut merged, own.clone());
        include(&mut merged, next.clone());
        *schema = Schema::Object(merged);
    }
}
