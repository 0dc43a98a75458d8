//! Completes the schemas of paged responses.

use belfry_request::schema::{include, property};
use utoipa::openapi::schema::SchemaType;
use utoipa::openapi::{Object, ObjectBuilder, RefOr, Schema, Type};

pub(super) fn finalize(name: &str, schema: &mut Schema) {
    merge_next_page(schema);
    if let Schema::Object(page) = schema {
        keep_published_form(name, page);
    }
}

/// Merges the `allOf` that a flattened [`NextPage`](crate::paging::NextPage) produces, so that the generated clients
/// get one plain type.
fn merge_next_page(schema: &mut Schema) {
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

/// Applies the details in which released schemas differ from a standard page. A new list needs no entry.
fn keep_published_form(name: &str, page: &mut Object) {
    match (name, page.properties.get_mut("data")) {
        ("ApiKeyList", _) => page.required.retain(|field| field != "has_more"),
        ("InboxPage", _) => page.required.sort_by_key(|field| !matches!(field.as_str(), "data" | "has_more")),
        ("SchedulePage", Some(RefOr::T(Schema::Array(data)))) => data.max_items = Some(100),
        _ => {}
    }
    let Some(cursor) = property(page, "next_cursor") else { return };
    if name == "TemplateList" {
        cursor.schema_type = SchemaType::from_iter([Type::String, Type::Null]);
    }
    let description = match name {
        "BrandPage" | "DeadLetterPage" | "EndpointPage" | "InboxPage" | "Replayed" | "SchedulePage" | "TriggerList"
        | "WorkflowRunList" => None,
        "BroadcastPreview" => Some("Cursor for the next page. Present if `has_more` is true."),
        "CancellationPage" | "ExportPage" => Some(
            "Send this as `cursor` to continue. Present if `has_more` is true. \
             A page can be empty and still be followed by\nmore.",
        ),
        "DeadTokens" | "TopicList" => Some("Send this as `cursor` to continue. Present if `has_more` is true."),
        "NotificationList" => Some("Send as `cursor` to get the next page. Present when `has_more` is true."),
        "RecipientTopicList" => Some(
            "Send this as `cursor` to continue. Present if `has_more` is true, \
             which it can be after a short or empty page.",
        ),
        "SubscriberList" => Some(
            "Send this as `cursor` to continue. Present if `has_more` is true, \
             which it can be after a short page.",
        ),
        _ => return,
    };
    cursor.description = description.map(str::to_owned);
}
