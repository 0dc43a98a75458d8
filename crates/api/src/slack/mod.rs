//! Endpoints that connect a brand to a Slack workspace and list its channels.

pub(crate) mod brand;
pub mod callback;
pub(crate) mod recipient;
mod view;

use axum::Json;
use axum::http::{StatusCode, Uri};
use belfry_core::ports::deliveries::Owner;
use belfry_core::slack::connections::ConnectionRef;
use belfry_core::slack::{Channel, SlackError};
use belfry_request::instant::rfc3339;

use self::view::{SlackAuthorization, SlackChannel, SlackChannelPage, SlackConnection};
use crate::key_audit::{KeyAudit, PendingAudit};
use crate::paging::{CURSOR_PARAMETER, NOT_FROM_ENDPOINT, Page};
use crate::problem::{Code, Problem};
use crate::request::query::QueryParams;
use crate::state::Api;

const MAX_CURSOR_CHARS: usize = 512;

impl From<SlackError> for Problem {
    fn from(error: SlackError) -> Self {
        let problem = |code| Self::new(code, format!("The request failed, because {error}."));
        match &error {
            SlackError::NoBrand | SlackError::NotConnected => problem(Code::NotFound),
            SlackError::RateLimited(wait) => {
                Self { retry_after_secs: wait.as_secs() + 1, ..problem(Code::RateLimited) }
            }
            SlackError::Unavailable => problem(Code::Busy),
            _ => problem(Code::InvalidState),
        }
    }
}

/// Runs `work` under the store's deadline, and separates the store's errors from Slack's.
async fn call<T: Send>(
    api: &Api,
    work: impl Future<Output = Result<T, SlackError>> + Send,
) -> Result<Result<T, SlackError>, Problem> {
    let work = async {
        match work.await {
            Err(SlackError::Store(error)) => Err(error),
            result => Ok(result),
        }
    };
    api.call_store("brand", work).await
}

/// Audits a change that a browser makes. The entry omits the path, which may name a recipient.
async fn begin_audit<'a>(
    api: &'a Api,
    audit: &'a KeyAudit,
    author: &str,
    method: &str,
    id: &ConnectionRef,
) -> Result<Option<PendingAudit<'a>>, Problem> {
    let Some(admin) = &audit.admin else { return Ok(None) };
    let Owner { tenant, environment } = id.owner.in_generation(0);
    let action = format!("{method} /v1/brands/{}/connections/slack in {tenant}/{environment}", id.brand);
    PendingAudit::begin(api, admin, admin.new_log_line(author, &action, "")).await.map(Some)
}

async fn read(api: &Api, id: ConnectionRef) -> Result<Json<SlackConnection>, Problem> {
    let connection = api.call_store("brand", api.directory.slack.connections.get(&id)).await?;
    Ok(Json(SlackConnection::new(id.brand, connection.ok_or_else(Problem::not_found)?)))
}

async fn remove(api: &Api, id: ConnectionRef) -> Result<StatusCode, Problem> {
    api.call_store("brand", api.directory.slack.connections.remove(&id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn authorize(
    api: &Api,
    id: ConnectionRef,
    return_url: Option<String>,
) -> Result<Json<SlackAuthorization>, Problem> {
    let (url, expires_at) = call(api, api.directory.slack.authorize(id, return_url)).await??;
    Ok(Json(SlackAuthorization { url, expires_at: rfc3339(expires_at) }))
}

async fn channels(api: &Api, id: ConnectionRef, uri: &Uri) -> Result<Json<SlackChannelPage>, Problem> {
    let mut params = QueryParams::from_uri(uri, CURSOR_PARAMETER);
    let cursor = params.bounded_text("cursor", MAX_CURSOR_CHARS);
    let result = call(api, api.directory.slack.channels(&id, cursor.as_deref())).await?;
    if matches!(&result, Err(SlackError::Refused(error)) if error == "invalid_cursor") {
        params.add_problem("cursor", NOT_FROM_ENDPOINT);
    }
    params.finish()?;
    let (channels, next_cursor) = result?;
    let to_view = |Channel { id, name, is_private }| SlackChannel { id, name, is_private };
    Ok(Json(Page::new(channels.into_iter().map(to_view), next_cursor)))
}
