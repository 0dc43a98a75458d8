//! Dashboard sign-in, sign-out and user management.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{AppendHeaders, IntoResponse, Response};
use belfry_admin::Admin;
use belfry_admin::clients::ClientAddress;
use belfry_admin::invitations::Invitee;
use belfry_admin::login::{BROWSER_TOKEN_TTL, LoginRequester, LoginResult, PasswordProof};
use belfry_admin::logs::{DeniedActor, LogLine};
use belfry_admin::users::{Role, SESSION_TTL, Session, UserChange, is_valid_user_name};
use belfry_api::key_audit::PendingAudit;
use belfry_api::key_format;
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanAdmin};
use belfry_api::request::body::MAX_SMALL_BODY_BYTES;
use belfry_api::server::PeerAddress;
use belfry_api::state::SharedApi;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_domain::plural;
use belfry_request::fields::Problems;
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::rules::{self, Reader, Rule};
use serde_json::{Value, json};

use crate::cookies::{ASK_AGAIN_TTL, Cookies};
use crate::session_auth::{cookie_value, session_token};
use crate::{AdminExtension, JsonResult};

request! {
    struct Login {
        name: Option<String> = user_name(),
        password: Field<String> = text(256).required(),
        /// The setup token, with which the first user is created.
        first: Option<String> = text(512),
        /// The token of the user's invitation.
        invitation: Option<String> = text(512),
    }

    struct NewInvitation {
        name: Option<String> = user_name(),
        role: Option<String> = text(16).required(),
    }

    struct InvitationLookup {
        token: Option<String> = text(512).required(),
    }

    struct PasswordChange {
        old: Option<String> = text(256).required(),
        password: Field<String> = new_password(),
    }

    struct UserRequest {
        name: Field<String> = user_name(),
        role: Option<String> = text(16).required(),
        password: Field<String> = new_password(),
    }
}

fn user_name<'a>() -> Rule<impl Reader<'a, String>> {
    rules::text(64).required().then(|text: String, problems| {
        let name = text.trim().to_lowercase();
        if !is_valid_user_name(&name) {
            problems.add("", "must be letters and digits, or an email address");
        }
        Some(name)
    })
}

fn new_password<'a>() -> Rule<impl Reader<'a, String>> {
    rules::line().ensure(|text| (12..=256).contains(&text.chars().count()), "must have 12 to 256 characters")
}

struct Credentials {
    name: String,
    password: String,
    setup_token: Option<String>,
    invitation_token: Option<String>,
}

fn parse_login(json: &Node<'_>) -> Result<Credentials, Problem> {
    Login::parse_with(json, |Login { name, mut password, first, invitation }, problems| {
        if first.is_some() && invitation.is_some() {
            problems.add("/invitation", "cannot be combined with `first`");
        }
        if first.is_some() || invitation.is_some() {
            Field::read(json, "password", &new_password()).take(problems);
        }
        Some(Credentials {
            name: name?,
            password: password.take(problems)?,
            setup_token: first,
            invitation_token: invitation,
        })
    })
    .map_err(Problem::invalid)
}

/// Runs a store call with a longer timeout, for calls that wait in the password hashing queue.
async fn with_hashing_timeout<T: Send>(
    api: &SharedApi,
    call: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, Problem> {
    let result = tokio::time::timeout(Duration::from_secs(10), call)
        .await
        .map_err(|_| Problem::new(Code::Busy, "The server is busy. Try again."))?;
    api.call_store("users", async { result }).await
}

async fn apply_user_change(api: &SharedApi, admin: &Admin, user_change: UserChange) -> Result<(), Problem> {
    with_hashing_timeout(api, admin.change_user(user_change))
        .await?
        .map_or(Ok(()), |reason| Err(Problem::new(Code::InvalidState, reason)))
}

fn wrong_credentials() -> Problem {
    Problem::new(Code::Forbidden, "The user name or password is incorrect.")
}

async fn verify_password(
    api: &SharedApi,
    admin: &Admin,
    requester: LoginRequester<'_>,
    name: &str,
    password: String,
) -> Result<PasswordProof, Problem> {
    match with_hashing_timeout(api, admin.check_password(requester, name, password)).await? {
        LoginResult::Success(proof) => Ok(proof),
        LoginResult::WrongPassword => Err(wrong_credentials()),
        LoginResult::Throttled(wait) => Err(Problem {
            retry_after_secs: wait.as_secs() + 1,
            ..Problem::new(
                Code::RateLimited,
                format!(
                    "Too many sign-in attempts. Wait {}, or use a browser that you have signed in with before.",
                    plural(wait.as_secs().div_ceil(60).max(1), "minute", "minutes")
                ),
            )
        }),
    }
}

/// Returns the name of the cookie that marks a browser as previously used for sign-in. The name is per user, because
/// several users may share a browser.
fn known_browser_cookie_name(user_name: &str) -> String {
    format!("belfry_known_{}=", &key_format::hash(user_name)[..8])
}

fn known_browser_cookie(cookies: Cookies, user_name: &str, browser_token: &str) -> String {
    cookies.build(
        &format!("{}{browser_token}; Path=/admin/login; SameSite=Strict", known_browser_cookie_name(user_name)),
        BROWSER_TOKEN_TTL,
    )
}

fn no_content_with_cookies(cookies: impl IntoIterator<Item = String>) -> Response {
    (StatusCode::NO_CONTENT, AppendHeaders(cookies.into_iter().map(|cookie| (header::SET_COOKIE, cookie))))
        .into_response()
}

/// Runs `action` with an audit entry, whose status is 204 on success.
async fn with_audit<T: Send>(
    api: &SharedApi,
    admin: &Admin,
    entry: LogLine,
    action: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let audit = PendingAudit::begin(api, admin, entry).await?;
    let result = action.await;
    let status = result.as_ref().map_or_else(|problem| problem.code.status(), |_| StatusCode::NO_CONTENT);
    audit.finish(status).await;
    result
}

pub(crate) fn client_address(admin: &Admin, request: &Request) -> ClientAddress {
    let Some(PeerAddress(peer)) = request.extensions().get::<PeerAddress>() else { return ClientAddress::UNKNOWN };
    // Decode lossily: rejecting a header with invalid bytes would let a client hide the entry that the proxy appended.
    let forwarded_for_lines =
        request.headers().get_all("x-forwarded-for").iter().map(|line| String::from_utf8_lossy(line.as_bytes()));
    let forwarded_for = Vec::from_iter(forwarded_for_lines).join(",");
    let proxies = &admin.deps.trusted_proxies;
    if !forwarded_for.is_empty() && proxies.is_first_unlisted(*peer) {
        let message = format!(
            "does not list {peer}, which sends X-Forwarded-For; if that is your proxy, add it, or one person's wrong \
             passwords lock out everyone behind it"
        );
        admin.deps.telemetry.record(&TelemetryEvent::ConfigWarning { key: "http.trusted_proxies".into(), message });
    }
    proxies.client_address(*peer, &forwarded_for)
}

fn invalid_invitation() -> Problem {
    let detail = "This invitation was used or revoked, or has expired. Sign in with your password, or ask an admin for \
        a new link.";
    Problem::new(Code::Forbidden, detail)
}

/// Sets the password of the invited user `name`. The token is checked first, so that strangers cause no hashing.
async fn accept_invitation(
    api: &SharedApi,
    admin: &Admin,
    client: ClientAddress,
    token: &str,
    name: &str,
    password: String,
) -> Result<PasswordProof, Problem> {
    let invitee = api.call_store("users", admin.find_invitee(token)).await?;
    let Some(invitee) = invitee.filter(|invitee| invitee.name == name) else {
        admin.audit_denial(DeniedActor::Client(client), "accept an invitation", "the link is not valid").await;
        return Err(invalid_invitation());
    };
    let action = format!("accept an invitation as {}", json!(invitee.role).as_str().unwrap_or_default());
    let accept = async {
        with_hashing_timeout(api, admin.accept_invitation(token, password)).await?.ok_or_else(invalid_invitation)
    };
    with_audit(api, admin, admin.new_log_line(name, &action, ""), accept).await
}

/// Signs a user in. With the setup link's token or an operator key, the user is first made an admin, and with an
/// invitation's token they first get the password. Requiring JSON prevents cross-origin form posts.
pub(crate) async fn log_in(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    key: Result<Authorized<CanAdmin>, Problem>,
    request: Request,
) -> Result<Response, Problem> {
    let (headers, client) = (request.headers().clone(), client_address(&admin, &request));
    let Credentials { name, password, setup_token, invitation_token } =
        parse_login(&api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?.json()?)?;
    let requester = if setup_token.is_some() {
        LoginRequester::Trusted
    } else {
        LoginRequester::Visitor(client, cookie_value(&headers, &known_browser_cookie_name(&name)))
    };
    if let Some(setup_token) = setup_token {
        let operator_key_id =
            key.ok().filter(|authorized| authorized.key.is_operator).map(|authorized| authorized.key.id.clone());
        if operator_key_id.is_none() && !admin.is_first_admin_token(&setup_token) {
            let detail = "A setup link from the last hour or an operator key is required.";
            admin.audit_denial(DeniedActor::Client(client), "make an admin", detail).await;
            return Err(Problem::new(Code::Forbidden, detail));
        }
        let audit_entry = admin.new_log_line(
            operator_key_id.as_deref().unwrap_or("the first link"),
            &format!("make {name} an admin"),
            "",
        );
        let (role, password) = (Some(Role::Admin), Some(password.clone()));
        let user_change =
            UserChange { name: name.clone(), role, password, only_if_no_admin: operator_key_id.is_none() };
        with_audit(&api, &admin, audit_entry, apply_user_change(&api, &admin, user_change)).await?;
    }
    let proof = match invitation_token {
        Some(token) => accept_invitation(&api, &admin, client, &token, &name, password).await?,
        None => verify_password(&api, &admin, requester, &name, password).await?,
    };
    let open_session =
        async { api.call_store("users", admin.open_session(&proof)).await?.ok_or_else(wrong_credentials) };
    let token = with_audit(&api, &admin, admin.new_log_line(&name, "signed in", ""), open_session).await?;
    let cookies = Cookies::new(&api, &admin);
    Ok(no_content_with_cookies([
        cookies.session(&token, SESSION_TTL),
        known_browser_cookie(cookies, &name, &admin.issue_browser_token(&proof)),
    ]))
}

pub(crate) async fn log_out(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    api.call_store("users", admin.log_out(session_token(&headers).unwrap_or_default())).await?;
    let cookies = Cookies::new(&api, &admin);
    let ask_again = admin.deps.sso.is_some().then(|| cookies.ask_again(ASK_AGAIN_TTL));
    Ok(no_content_with_cookies([cookies.session("", Duration::ZERO)].into_iter().chain(ask_again)))
}

/// Returns the signed-in user and the `tenant/environment` pairs that the dashboard can select.
pub(crate) async fn session(State(api): State<SharedApi>, Extension(session): Extension<Session>) -> Json<Value> {
    let (key_owners, policy) =
        (api.call_store("keys", api.deps.api_keys.list_owners()).await.unwrap_or_default(), (api.deps.policy)());
    let owners = policy.owners(key_owners).into_iter().flat_map(|(tenant, environment)| {
        // Workflows can be written in a configured environment before it has a key.
        (api.deps.environments)()
            .into_iter()
            .chain([environment])
            .map(move |environment| format!("{tenant}/{environment}"))
    });
    Json(json!({"user": session, "owners": BTreeSet::from_iter(owners)}))
}

pub(crate) async fn change_password(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    request: Request,
) -> Result<Response, Problem> {
    let parse = |PasswordChange { old, mut password }, problems: &mut Problems| Some((old?, password.take(problems)?));
    let (current_password, new_password) = api.parse_fields(request, parse).await?;
    let current_proof = verify_password(&api, &admin, LoginRequester::Trusted, &session.name, current_password).await?;
    let new_proof = with_hashing_timeout(&api, admin.set_password(current_proof, new_password))
        .await?
        .ok_or_else(wrong_credentials)?;
    Ok(no_content_with_cookies([known_browser_cookie(
        Cookies::new(&api, &admin),
        &session.name,
        &admin.issue_browser_token(&new_proof),
    )]))
}

pub(crate) async fn list(State(api): State<SharedApi>, admin: AdminExtension) -> JsonResult {
    Ok(Json(json!(api.call_store("users", admin.list_users()).await?)))
}

/// Creates an invitation, and returns its token.
pub(crate) async fn invite(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    request: Request,
) -> JsonResult {
    let parse = |NewInvitation { name, role }, problems: &mut Problems| {
        let role = serde_json::from_value(json!(role?))
            .map_err(|_| problems.add("/role", "must be viewer, support, editor, manager, operator or admin"))
            .ok()?;
        Some(Invitee { name: name?, role })
    };
    let invitee = api.parse_fields(request, parse).await?;
    let result = api.call_store("users", admin.invite(&invitee, &session.name)).await?;
    let token = result.map_err(|reason| Problem::new(Code::InvalidState, reason))?;
    Ok(Json(json!({"name": invitee.name, "token": token})))
}

/// Tells the holder of an invitation their name and role.
pub(crate) async fn read_invitation(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    request: Request,
) -> JsonResult {
    let token = api.parse_fields(request, |InvitationLookup { token }, _| token).await?;
    let invitee = api.call_store("users", admin.find_invitee(&token)).await?;
    Ok(Json(json!(invitee.ok_or_else(invalid_invitation)?)))
}

pub(crate) async fn change_user(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    request: Request,
) -> Result<(), Problem> {
    let parse = |UserRequest { mut name, role, mut password }, problems: &mut Problems| {
        let role = Some(role?).filter(|role| role != "none");
        let role = serde_json::from_value(json!(role))
            .map_err(|_| problems.add("/role", "must be viewer, support, editor, manager, operator, admin or none"))
            .ok()?;
        Some(UserChange {
            name: name.take(problems)?,
            role,
            password: password.take(problems),
            only_if_no_admin: false,
        })
    };
    apply_user_change(&api, &admin, api.parse_fields(request, parse).await?).await
}
