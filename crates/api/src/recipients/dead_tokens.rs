//! Lists the device tokens that providers reported as invalid.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use belfry_core::ports::recipients::{DeadToken, MAX_DEAD_TOKEN_PAGE_SIZE};
use belfry_domain::device::TokenRejection;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::instant::{self, rfc3339};
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::{ListProblems, closed_sets};
use crate::paging::{Page, Pager, page};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub const LIST_PARAMETERS: &[&str] = &["since", "cursor", "limit"];
const MAX_CURSOR_LEN: usize = 128;

type DeadTokenPager = Pager<String, 100, MAX_DEAD_TOKEN_PAGE_SIZE, MAX_CURSOR_LEN>;

page!(
    /// Device tokens that providers rejected, oldest first.
    DeadTokens = Page<DeadTokenView>
);

/// A provider's report that a device token is invalid.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = DeadToken)]
pub struct DeadTokenView {
    #[schema(value_type = closed_sets::DeviceKind)]
    pub kind: ChannelKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub app: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub environment: Option<String>,
    /// The recipient's name, if the token belonged to a stored device.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recipient: Option<String>,
    /// The device's id, if the token belonged to a stored device.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub device: Option<String>,
    /// SHA-256 of the token, or of the `endpoint` of a Web Push subscription. Use it to find the token in your own
    /// records.
    #[schema(pattern = "^[0-9a-f]{64}$")]
    pub token_sha256: String,
    #[schema(value_type = closed_sets::TokenFault)]
    pub fault: TokenRejection,
    /// When the token became invalid, if the provider reported that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub since: Option<String>,
    #[schema(format = DateTime)]
    pub heard_at: String,
    /// The notification that was being sent.
    #[schema(pattern = "^ntf_[0-9a-f]{24}$")]
    pub notification: String,
    #[schema(pattern = "^dlv_[0-9a-f]{24}$")]
    pub delivery: String,
}

impl DeadTokenView {
    fn new(token: DeadToken) -> Self {
        Self {
            kind: token.kind,
            app: token.app,
            environment: token.environment,
            recipient: token.recipient,
            device: token.device,
            token_sha256: token.token_sha256,
            fault: token.rejection,
            since: token.since.map(rfc3339),
            heard_at: rfc3339(token.reported_at),
            notification: token.notification.to_string(),
            delivery: token.delivery.to_string(),
        }
    }
}

/// List dead tokens
///
/// Lists the device tokens that providers reported as invalid, oldest first, whether the tokens were stored in Belfry
/// or given in a request. Each entry is retained for 30 days. If you store tokens elsewhere, poll this list
/// periodically, starting from the latest `heard_at`.
#[utoipa::path(
    get,
    path = "/v1/devices/dead",
    tag = "recipients",
    operation_id = "dead_tokens",
    params(
        (
            "since" = Option<String>,
            Query,
            format = DateTime,
            description = "Only return tokens reported at or after this time."
        ),
        DeadTokenPager
    ),
    responses((status = 200, description = "A page of dead tokens.", body = DeadTokens), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<DeadTokens>, Problem> {
    let mut params = QueryParams::from_uri(&uri, LIST_PARAMETERS);
    let expected_format = "must be an RFC 3339 date-time with its offset, such as 2026-12-24T18:00:00Z";
    let since = params.parsed("since", expected_format, instant::parse).unwrap_or(UnixMs(0));
    let cursor_error = format!("must have 1 to {MAX_CURSOR_LEN} characters");
    let Pager { after, limit } = DeadTokenPager::read(&mut params, &cursor_error, |text| {
        (1..=MAX_CURSOR_LEN).contains(&text.chars().count()).then(|| text.to_owned())
    });
    params.finish()?;
    let owner = auth.caller.owner();
    let page = api
        .call_store("dead", api.directory.recipients.list_dead_tokens(&owner, since, after.as_deref(), limit))
        .await?;
    Ok(Json(Page::new(page.tokens.into_iter().map(DeadTokenView::new), page.next_cursor)))
}
