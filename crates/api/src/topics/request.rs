//! The path and query parameters of the topic endpoints.

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_core::ports::topics::MAX_TOPIC_PAGE_SIZE;
use belfry_core::text::recipient_id::is_valid_id;
use belfry_request::object::request;

use crate::paging::Pager;
use crate::problem::Problem;
use crate::recipients::invalid_path_problem;
use crate::state::SharedApi;

request! {
    pub struct NewTopicDetails {
        /// What recipients see in place of the topic's name.
        pub title: Option<String> = text(255),
        /// Tokens and hosted pages that are limited to a brand reach only that brand's topics.
        pub brand: Option<String> = brand_id(),
    }
}

/// Extracts and validates the topic name in the path.
pub struct TopicPath(pub String);

/// Extracts and validates the recipient id and the topic name in the path.
pub struct RecipientTopicPath {
    pub recipient: String,
    pub topic: String,
}

impl FromRequestParts<SharedApi> for TopicPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        match Path::<String>::from_request_parts(parts, api).await {
            Ok(Path(topic)) if is_valid_id(&topic) => Ok(Self(topic)),
            _ => Err(invalid_path_problem(&["topic"])),
        }
    }
}

impl FromRequestParts<SharedApi> for RecipientTopicPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let path_result = Path::<(String, String)>::from_request_parts(parts, api).await;
        let Path((recipient, topic)) = path_result.map_err(|_| invalid_path_problem(&["id", "topic"]))?;
        match (is_valid_id(&recipient), is_valid_id(&topic)) {
            (true, true) => Ok(Self { recipient, topic }),
            (true, false) => Err(invalid_path_problem(&["topic"])),
            (false, true) => Err(invalid_path_problem(&["id"])),
            (false, false) => Err(invalid_path_problem(&["id", "topic"])),
        }
    }
}

/// A page that starts after a topic name or recipient id.
pub(super) type TopicPager = Pager<String, 100, MAX_TOPIC_PAGE_SIZE, 340>;

/// Encodes a topic name or recipient id as a cursor that needs no escaping in a URL.
#[must_use]
pub fn encode_name_cursor(name: &str) -> String {
    URL_SAFE_NO_PAD.encode(name)
}

/// Returns `None` if the cursor does not hold a valid name.
#[must_use]
pub fn decode_name_cursor(cursor: &str) -> Option<String> {
    String::from_utf8(URL_SAFE_NO_PAD.decode(cursor).ok()?).ok().filter(|name| is_valid_id(name))
}
