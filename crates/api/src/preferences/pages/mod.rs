//! The pages that recipients open from links in their email: unsubscribe (RFC 8058) and preferences. The link is the
//! only credential. GET and HEAD change nothing, because mail gateways prefetch links.

mod controls;
pub mod form;
mod layout;
pub mod topics;
pub mod translations;
mod view;

use axum::extract::{Path, Request, State};
use axum::http::HeaderMap;
use axum::response::Response;
use utoipa::ToSchema;

use crate::annotations::PageProblems;
use crate::state::SharedApi;
use topics::TopicRequest;
pub(crate) use view::invalid_link_page;
use view::{PageKind, RecipientPage};

/// The link token from the path. It must never appear in a log or an error.
pub type LinkToken = Path<String>;

/// The form sent by the unsubscribe page or by a mail client's one-click unsubscribe.
#[derive(ToSchema)]
pub struct LinkForm {
    /// `unsubscribe` or `resubscribe`, from the page's buttons. With the suffix `_workspace` or `_all`, it covers every
    /// category in the link's workspace, or everywhere.
    #[schema(nullable = false, required = false)]
    pub action: Option<String>,
    /// `One-Click` (RFC 8058) unsubscribes, as does an empty body.
    #[schema(rename = "List-Unsubscribe", nullable = false, required = false)]
    pub one_click: Option<String>,
}

/// The form sent by the preferences page.
#[derive(ToSchema)]
pub struct PreferencesForm {
    /// The options that the page showed, such as `marketing/email`.
    #[schema(nullable = false, required = false)]
    pub shown: Option<Vec<String>>,
    /// The shown options that are turned on.
    #[schema(nullable = false, required = false)]
    pub on: Option<Vec<String>>,
    /// Choices such as `comments/daily`.
    #[schema(nullable = false, required = false)]
    pub frequency: Option<Vec<String>>,
    /// A time such as `22:00`. With an empty start and end, the quiet hours are removed.
    #[schema(nullable = false, required = false)]
    pub quiet_start: Option<String>,
    #[schema(nullable = false, required = false)]
    pub quiet_end: Option<String>,
    #[schema(nullable = false, required = false)]
    pub time_zone: Option<String>,
    /// A topic to mute. The fields for topics are sent without `shown` and `on`.
    #[schema(nullable = false, required = false)]
    pub mute: Option<String>,
    /// A topic to unmute.
    #[schema(nullable = false, required = false)]
    pub unmute: Option<String>,
    /// The list of topics starts after this one.
    #[schema(nullable = false, required = false)]
    pub topics_after: Option<String>,
}

/// Open a recipient's link
///
/// Shows the unsubscribe confirmation or the current subscription status. For a preferences link, shows the preferences
/// page. Changes nothing, however often it is fetched.
#[utoipa::path(
    get,
    path = "/u/{token}",
    tag = "pages",
    operation_id = "open_link",
    params(("token" = String, Path, description = "The token from the link in the email.")),
    responses(
        (
            status = 200,
            description = "The unsubscribe, subscription status or preferences page.",
            body = String,
            content_type = "text/html"
        ),
        (status = 404, description = "An error page: the link is invalid.", body = String, content_type = "text/html"),
        (
            status = 410,
            description = "An error page: the preferences link has expired.",
            body = String,
            content_type = "text/html"
        ),
        (
            status = 503,
            description = "An error page that asks the recipient to try again.",
            body = String,
            content_type = "text/html"
        ),
        PageProblems
    ),
    security(())
)]
pub async fn open_link(State(api): State<SharedApi>, Path(token): LinkToken, headers: HeaderMap) -> Response {
    let page = match RecipientPage::open(&api, &token, &headers, PageKind::Link).await {
        Ok(page) => page,
        Err(response) => return *response,
    };
    page.link_page(true).await
}

/// Unsubscribe or resubscribe
///
/// Follows RFC 8058: no cookie, no redirect, safe to repeat. A request that is not understood changes nothing.
#[utoipa::path(
    post,
    path = "/u/{token}",
    tag = "pages",
    operation_id = "unsubscribe",
    params(("token" = String, Path, description = "The token from the link in the email.")),
    request_body(
        content((LinkForm = "application/x-www-form-urlencoded"), (LinkForm = "multipart/form-data"), (LinkForm = "application/json")),
        description = "The action to perform. An empty body unsubscribes."
    ),
    responses(
        (
            status = 200,
            description = "A page that shows the current subscription status.",
            body = String,
            content_type = "text/html"
        ),
        (
            status = 400,
            description = "An error page: the form is unrecognized or contradictory. Nothing was changed.",
            body = String,
            content_type = "text/html"
        ),
        (status = 404, description = "An error page: the link is invalid.", body = String, content_type = "text/html"),
        (
            status = 410,
            description = "An error page: the preferences link has expired.",
            body = String,
            content_type = "text/html"
        ),
        (
            status = 503,
            description = "An error page that asks the recipient to try again.",
            body = String,
            content_type = "text/html"
        ),
        PageProblems
    ),
    security(())
)]
pub async fn submit_link(
    State(api): State<SharedApi>,
    Path(token): LinkToken,
    headers: HeaderMap,
    request: Request,
) -> Response {
    let page = match RecipientPage::open(&api, &token, &headers, PageKind::Link).await {
        Ok(page) => page,
        Err(response) => return *response,
    };
    let action = match page.read_form(&headers, request).await {
        Ok(fields) => form::parse_action(&fields),
        Err(response) => return response,
    };
    let Some(action) = action else { return page.bad_request_page() };
    page.perform(action).await
}

/// Open a recipient's preferences page
///
/// Shows the available choices, by class and channel.
#[utoipa::path(
    get,
    path = "/u/{token}/preferences",
    tag = "pages",
    operation_id = "open_preferences",
    params(("token" = String, Path, description = "The token from the link in the email.")),
    responses(
        (status = 200, description = "The preferences page.", body = String, content_type = "text/html"),
        (status = 404, description = "An error page: the link is invalid.", body = String, content_type = "text/html"),
        (status = 410, description = "An error page: the link has expired.", body = String, content_type = "text/html"),
        (
            status = 503,
            description = "An error page that asks the recipient to try again.",
            body = String,
            content_type = "text/html"
        ),
        PageProblems
    ),
    security(())
)]
pub async fn open_preferences(State(api): State<SharedApi>, Path(token): LinkToken, headers: HeaderMap) -> Response {
    match RecipientPage::open(&api, &token, &headers, PageKind::Preferences).await {
        Ok(page) => page.preferences_page().await,
        Err(response) => *response,
    }
}

/// Save a recipient's choices
///
/// Stores the choices for the options that the form showed.
#[utoipa::path(
    post,
    path = "/u/{token}/preferences",
    tag = "pages",
    operation_id = "choose_preferences",
    params(("token" = String, Path, description = "The token from the link in the email.")),
    request_body(content((PreferencesForm = "application/x-www-form-urlencoded"), (PreferencesForm = "multipart/form-data"))),
    responses(
        (
            status = 200,
            description = "The preferences page, showing the settings now in effect.",
            body = String,
            content_type = "text/html"
        ),
        (
            status = 400,
            description = "An error page: the form is invalid. Nothing was changed.",
            body = String,
            content_type = "text/html"
        ),
        (status = 404, description = "An error page: the link is invalid.", body = String, content_type = "text/html"),
        (status = 410, description = "An error page: the link has expired.", body = String, content_type = "text/html"),
        (
            status = 503,
            description = "An error page that asks the recipient to try again.",
            body = String,
            content_type = "text/html"
        ),
        PageProblems
    ),
    security(())
)]
pub async fn save_preferences(
    State(api): State<SharedApi>,
    Path(token): LinkToken,
    headers: HeaderMap,
    request: Request,
) -> Response {
    let page = match RecipientPage::open(&api, &token, &headers, PageKind::Preferences).await {
        Ok(page) => page,
        Err(response) => return *response,
    };
    if page.is_expired() {
        return page.expired_page();
    }
    let fields = match page.read_form(&headers, request).await {
        Ok(fields) => fields,
        Err(response) => return response,
    };
    if let Some(topic_request) = TopicRequest::parse(&fields) {
        return page.topics_page(&topic_request).await;
    }
    let Some(choices) = form::parse_choices(&fields) else { return page.bad_request_page() };
    page.save(choices).await
}
