//! Middleware for dashboard sessions: checks the cookie, role and CSRF token, and writes the audit log.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use belfry_admin::Admin;
use belfry_admin::logs::DeniedActor;
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::key_format;
use belfry_api::problem::{Code, Problem};
use belfry_api::routes::Route;
use belfry_api::state::SharedApi;
use belfry_api::state::body_budget::BodySender;
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_domain::UnixMs;
use belfry_request::caller::DASHBOARD_USER_PREFIX;

use crate::audit::{Actor, run_audited, run_for_key};
use crate::masking;

pub(crate) const SESSION_COOKIE: &str = "belfry_session=";

fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

pub(crate) fn session_token(headers: &HeaderMap) -> Option<&str> {
    cookie_value(headers, SESSION_COOKIE)
}

/// Returns the value of a cookie. `name` must end in `=`.
pub(crate) fn cookie_value<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    // Split as bytes, because another application on this host may have set a non-ASCII cookie.
    let mut cookies =
        headers.get_all(header::COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    cookies.find_map(|pair| str::from_utf8(pair).ok()?.trim().strip_prefix(name))
}

pub(crate) async fn session_middleware(
    api: SharedApi,
    admin: Arc<Admin>,
    mut request: Request,
    route: &'static Route,
) -> Response {
    let path = route.path.as_str();
    let bearer =
        request.headers().get(header::AUTHORIZATION).filter(|value| !value.as_bytes().starts_with(b"Basic ")).cloned();
    if path.starts_with("/admin/") {
        request.extensions_mut().insert(Arc::clone(&admin));
    }
    if path.starts_with("/admin/api/")
        || path.starts_with("/v1/") && bearer.is_none() && session_token(request.headers()).is_some()
    {
        return (
            [(header::CACHE_CONTROL, "no-store")],
            Box::pin(handle_session_request(&api, &admin, route, request)).await,
        )
            .into_response();
    }
    let method = request.method().clone();
    let response = if route.audits_keys() {
        Box::pin(run_for_key(&api, &admin, route, request)).await.into_response()
    } else {
        route.run(&api, request).await
    };
    let Some(bearer) = bearer else { return response };
    if route.is_send && response.headers().contains_key("idempotency-replayed") {
        admin.record_duplicate(&key_format::public_id(&key_format::hash(token_of(&bearer))));
    }
    if response.status() == StatusCode::FORBIDDEN {
        let reason = response.extensions().get::<Problem>().map(|problem| problem.detail.clone()).unwrap_or_default();
        Box::pin(audit_key_denial(&api, &admin, &bearer, &format!("{method} {path}"), &reason)).await;
    }
    response
}

fn token_of(bearer: &HeaderValue) -> &str {
    bearer.to_str().unwrap_or_default().rsplit(' ').next().unwrap_or_default()
}

/// Audits a denied request if its bearer token is a valid API key.
async fn audit_key_denial(api: &SharedApi, admin: &Admin, bearer: &HeaderValue, action: &str, reason: &str) {
    if let Ok(identity) = api.authenticate_token(token_of(bearer)).await {
        admin.audit_denial(DeniedActor::ApiKey(&identity.key.id), action, reason).await;
    }
}

/// Authorises a session's request. Returns the API key to act with and, for an audited route, the user's reason. The
/// error explains the denial.
fn authorize(
    api: &SharedApi,
    session: &Session,
    route: &Route,
    parts: &Parts,
) -> Result<(ApiKey, Option<String>), &'static str> {
    // A GET route also handles HEAD, which is not granted.
    let grant = route
        .session_grants
        .iter()
        .find(|grant| parts.method == route.method && session.permissions.contains(&grant.permission));
    let is_audited = grant.ok_or("Your role does not allow this action.")?.is_audited;
    if (is_audited || parts.method != Method::GET)
        && header_text(&parts.headers, "belfry-csrf").map(key_format::hash)
            != Some(key_format::hash(&session.csrf_token))
    {
        return Err("The Belfry-Csrf header does not match this session. Reload the page.");
    }
    let owner = header_text(&parts.headers, "belfry-owner").unwrap_or("default/live");
    let key = session_key(api, session, owner).ok_or("The tenant or environment does not exist.")?;
    let reason = percent_encoding::percent_decode_str(header_text(&parts.headers, "belfry-why").unwrap_or_default())
        .decode_utf8_lossy();
    if is_audited && reason.trim().is_empty() {
        return Err("This action is audited: give a reason in the Belfry-Why header.");
    }
    Ok((key, is_audited.then(|| reason.into())))
}

async fn handle_session_request(
    api: &SharedApi,
    admin: &Admin,
    route: &'static Route,
    request: Request,
) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    let unauthenticated = || Problem::new(Code::Unauthenticated, "Sign in.");
    let session = api
        .call_store("users", admin.find_session(session_token(&parts.headers).ok_or_else(unauthenticated)?))
        .await?
        .ok_or_else(unauthenticated)?;
    let (key, reason) = match authorize(api, &session, route, &parts) {
        Ok(authorized) => authorized,
        Err(reason) => {
            // Log the route template, not the path: the path of a disallowed route can contain an address.
            admin
                .audit_denial(DeniedActor::User(&session.name), &format!("{} {}", parts.method, route.path), reason)
                .await;
            return Err(Problem::new(Code::Forbidden, reason));
        }
    };
    parts.extensions.insert(key.clone());
    parts.extensions.insert(session.clone());
    let Some(reason) = reason else {
        return mask_for(&session, route, route.run(api, Request::from_parts(parts, body)).await).await;
    };
    parts.extensions.insert(BodySender::Key(session.name.as_str().into()));
    let actor = Actor { name: &session.name, key: &key, reason: &reason };
    mask_for(&session, route, run_audited(api, admin, actor, route, Request::from_parts(parts, body)).await?).await
}

async fn mask_for(session: &Session, route: &Route, response: Response) -> Result<Response, Problem> {
    if session.permissions.contains(&DashboardPermission::Support) || masking::is_authored_content(&route.path) {
        Ok(response)
    } else {
        masking::mask_response(response).await
    }
}

/// Builds the API key that a session acts with. It has all permissions, because the route allowlist has already
/// authorised the request.
fn session_key(api: &SharedApi, session: &Session, owner: &str) -> Option<ApiKey> {
    let (tenant, environment) = owner.split_once('/')?;
    let is_valid_owner = key_format::name_error(tenant).is_none()
        && key_format::environment_error(environment, &(api.deps.environments)()).is_none();
    // The id appears in logs and user names may be email addresses, so drop the domain.
    let id =
        format!("{DASHBOARD_USER_PREFIX}{}~{}", session.name.split('@').next()?, &key_format::hash(&session.name)[..4]);
    is_valid_owner.then(|| ApiKey {
        hash: id.clone(),
        id,
        name: None,
        tenant: tenant.into(),
        environment: environment.into(),
        namespace: "main".into(),
        permissions: KeyPermission::ALL.into(),
        is_operator: true,
        created_at: UnixMs(0),
        revoked_at: None,
        only: None,
        expires_at: None,
        retires_at: None,
    })
}
