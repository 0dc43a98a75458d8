//! Signing in and out, and who may.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use super::gate::{COOKIE, token};
use super::{Answer, Desk};
use crate::admin::Admin;
use crate::admin::logs::Log;
use crate::admin::users::{Asker, Login, Role, SESSION, Session, UserChange};
use crate::http::api::Shared;
use crate::http::auth::{Allowed, ToAdmin};
use crate::http::problem::{Code, Problem};
use crate::intake::fields::{Object, Problems, line};
use crate::ports::StoreError;

fn name(it: &Object<'_, '_>, problems: &mut Problems) -> Option<String> {
    let name = it.required("name", line(64), problems)?.trim().to_lowercase();
    if name.is_empty() || !name.bytes().all(|it| it.is_ascii_alphanumeric() || b"._-+@".contains(&it)) {
        problems.add("/name", "must be letters and digits, or a mail address");
    }
    Some(name)
}

fn new_password(it: &Object<'_, '_>, problems: &mut Problems) -> Option<String> {
    it.parsed("password", problems, |text| {
        (12..=256).contains(&text.chars().count()).then(|| text.into()).ok_or("must have 12 to 256 characters")
    })
}

/// For what waits its turn to hash a password.
async fn patiently<T: Send>(api: &Shared, call: impl Future<Output = Result<T, StoreError>>) -> Result<T, Problem> {
    let done = tokio::time::timeout(Duration::from_secs(10), call)
        .await
        .map_err(|_| Problem::new(Code::Busy, "Try again."))?;
    api.stored("users", async { done }).await
}

async fn changed(api: &Shared, admin: &Admin, asked: UserChange) -> Result<(), Problem> {
    patiently(api, admin.change_user(asked)).await?.map_or(Ok(()), |why| Err(Problem::new(Code::NotInThisState, why)))
}

async fn opened(api: &Shared, admin: &Admin, asker: Asker, name: &str, password: String) -> Result<Response, Problem> {
    match patiently(api, admin.log_in(asker, name, password)).await? {
        Login::Token(token) => Ok(with_cookie(api, &token, SESSION)),
        Login::Wrong => Err(Problem::new(Code::Forbidden, "The name or the password is wrong.")),
        Login::TooOften(wait) => Err(Problem {
            retry_after: wait.as_secs() + 1,
            ..Problem::new(Code::RateLimited, "Too many tries: wait a minute.")
        }),
    }
}

fn with_cookie(api: &Shared, token: &str, lasts: Duration) -> Response {
    let secure = if api.deps.public_url.starts_with("https:") { "; Secure" } else { "" };
    let cookie = format!("{COOKIE}{token}; Path=/; Max-Age={}; HttpOnly; SameSite=Strict{secure}", lasts.as_secs());
    (StatusCode::NO_CONTENT, [(header::SET_COOKIE, cookie)]).into_response()
}

/// With the first link's token, or an operator's key, it makes that admin first. No other origin's form can post JSON.
pub(super) async fn log_in(
    State(api): State<Shared>,
    admin: Desk,
    key: Result<Allowed<ToAdmin>, Problem>,
    request: Request,
) -> Result<Response, Problem> {
    let read = |it: &Object<'_, '_>, problems: &mut Problems| {
        let first = it.text("first", line(512), problems).inspect(|_| drop(new_password(it, problems)));
        Some((name(it, problems)?, it.required("password", line(256), problems)?, first))
    };
    let (name, password, first) = api.fields(request, &["name", "password", "first"], read).await?;
    let asker = if first.is_some() { Asker::Known } else { Asker::Stranger };
    if let Some(first) = first {
        let by_key = key.ok().filter(|it| it.key.operator).map(|it| it.key.id);
        if by_key.is_none() && !admin.is_first_token(&first) {
            return Err(Problem::new(
                Code::Forbidden,
                "That is neither a link of the last hour nor an operator's key.",
            ));
        }
        changed(
            &api,
            &admin,
            UserChange {
                name: name.clone(),
                role: Some(Role::Admin),
                password: Some(password.clone()),
                only_as_first: by_key.is_none(),
            },
        )
        .await?;
        let line = admin.line(by_key.as_deref().unwrap_or("the first link"), &format!("made {name} an admin"), "");
        api.stored("audit", admin.write(Log::Audit, &line)).await?;
    }
    let response = opened(&api, &admin, asker, &name, password).await?;
    api.stored("audit", admin.write(Log::Audit, &admin.line(&name, "signed in", ""))).await?;
    Ok(response)
}

pub(super) async fn log_out(State(api): State<Shared>, admin: Desk, headers: HeaderMap) -> Result<Response, Problem> {
    api.stored("users", admin.log_out(token(&headers).unwrap_or_default())).await?;
    Ok(with_cookie(&api, "", Duration::ZERO))
}

pub(super) async fn session(State(api): State<Shared>, Extension(session): Extension<Session>) -> Json<Value> {
    let (keys, policy) = (api.stored("keys", api.deps.api_keys.list()).await.unwrap_or_default(), (api.deps.policy)());
    let of_sources = policy.sources.values().map(|it| (&it.owner.tenant, &it.owner.environment));
    let owners = keys
        .iter()
        .map(|it| (&it.tenant, &it.environment))
        .chain(of_sources)
        .map(|(tenant, environment)| format!("{tenant}/{environment}"));
    Json(json!({"user": session, "owners": BTreeSet::from_iter(owners.chain(["default/live".into()]))}))
}

pub(super) async fn change_password(
    State(api): State<Shared>,
    admin: Desk,
    Extension(own): Extension<Session>,
    request: Request,
) -> Result<(), Problem> {
    let read = |it: &Object<'_, '_>, problems: &mut Problems| {
        Some((it.required("old", line(256), problems)?, new_password(it, problems)?))
    };
    let (old, new) = api.fields(request, &["old", "password"], read).await?;
    opened(&api, &admin, Asker::Known, &own.name, old).await?;
    patiently(&api, admin.set_password(&own.name, new)).await
}

pub(super) async fn list(State(api): State<Shared>, admin: Desk) -> Answer {
    Ok(Json(json!(api.stored("users", admin.users()).await?)))
}

pub(super) async fn change(State(api): State<Shared>, admin: Desk, request: Request) -> Result<(), Problem> {
    let read = |it: &Object<'_, '_>, problems: &mut Problems| {
        let role = Some(it.required("role", line(16), problems)?).filter(|role| role != "none");
        let role = serde_json::from_value(json!(role))
            .map_err(|_| problems.add("/role", "must be viewer, support, editor, operator, admin or none"))
            .ok()?;
        Some(UserChange { name: name(it, problems)?, role, password: new_password(it, problems), only_as_first: false })
    };
    changed(&api, &admin, api.fields(request, &["name", "role", "password"], read).await?).await
}
