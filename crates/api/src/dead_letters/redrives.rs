//! Endpoints for bulk redrives of dead letters.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::policy::Policy;
use belfry_domain::UnixMs;
use belfry_domain::redrive::{RedriveCommand, RedriveCounts, RedriveOptions, RedriveVerdict};
use belfry_request::caller::Caller;
use belfry_request::fields::Problems;
use belfry_request::instant::rfc3339;
use belfry_request::object::{Field, request};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::Kind;
use belfry_service::dead_letters::{CreateRedriveResult, DeadLetterFilter, DeadLetterId, Redrive};
use serde::Serialize;
use utoipa::ToSchema;

use super::{parse_channel, parse_kind};
use crate::annotations::{DeadLetterProblems, ListProblems, ReadProblems, RedriveProblems};
use crate::names::unknown_name_warning;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin, CanRead};
use crate::request::headers::{KeyHeader, idempotency_key};
use crate::request::path::Id;
use crate::state::SharedApi;
use crate::warnings::WarningHeaders;

const DEFAULT_RATE: u32 = 100;

request! {
    /// Selects the dead letters to redrive (all, if no filter is given) and sets how they are redriven.
    struct NewRedrive {
        /// `event` or `delivery`. `expired` selects expired deliveries instead, which are otherwise left out.
        kind: Option<String> = line().parse(parse_kind),
        source: Option<String> = text(200).doc_bounds(..),
        class: Option<String> = text(200).doc_bounds(..),
        channel: Option<String> = line().parse(parse_channel),
        /// A substring of the dead letter's reason.
        reason: Option<String> = text(200).doc_bounds(..),
        since: Option<UnixMs> = timestamp().doc_kind(Kind::String),
        ids: Field<Vec<DeadLetterId>> = list(100, identifier(str::parse::<DeadLetterId>)),
        /// Verdicts to redrive in addition to `safe`: `may_repeat`, `expired`, `over_cap`.
        include: Vec<RedriveVerdict> = list(100, includable_verdict()).doc_bounds(..),
        /// The redrive stops after this many dead letters until it is resumed.
        canary: Option<u32> = positive_integer(),
        /// Dead letters per second.
        rate: Option<u32> = positive_integer().doc_default(DEFAULT_RATE),
        provider: Option<String> = text(200).doc_bounds(..),
        /// Only what failed or expired before this time.
        until: Option<UnixMs> = timestamp().doc_kind(Kind::String),
    }
}

fn includable_verdict<'a>() -> Rule<impl Reader<'a, RedriveVerdict>> {
    let detail = "must be may_repeat, expired or over_cap";
    rules::identifier(rules::one_of(&RedriveVerdict::INCLUDABLE, RedriveVerdict::name, detail))
}

fn positive_integer<'a>() -> Rule<impl Reader<'a, u32>> {
    rules::integer_in(1..=u32::MAX as usize, "must be from 1 to 4294967295").doc_kind(Kind::Int32).doc_bounds(1..)
}

/// A redrive's request as it is stored, with the defaults filled in.
#[derive(Serialize)]
struct AskedView {
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    class: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    channel: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    ids: Vec<String>,
    include: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    canary: Option<u32>,
    rate: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    provider: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Redrive)]
pub(crate) struct RedriveView {
    id: String,
    /// `previewing`, `ready`, `running`, `canary`, `done` or `aborted`.
    state: &'static str,
    by: String,
    #[schema(format = DateTime)]
    created_at: String,
    #[schema(value_type = NewRedrive)]
    asked: AskedView,
    found: u32,
    /// The number of matching dead letters per verdict: `safe`, `already` (done), `impossible`, or one or more of
    /// `may_repeat`, `expired`, `over_cap`, `suppressed`. The kind `expired` also has `at_most_once` (may have arrived),
    /// `login_code`, `outdated` and `other_channel`, and every kind has `cancelled` and `replaced`. These are never sent.
    preview: BTreeMap<String, u32>,
    /// The number of matching dead letters selected for the redrive. Each ends up counted in `redriven`, `already` or
    /// `left`.
    frozen: u32,
    redriven: u32,
    /// Dead letters that had already been handled when their turn came.
    already: u32,
    /// Dead letters that changed after the preview and were skipped. They remain dead letters.
    left: u32,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct RedriveList {
    data: Vec<RedriveView>,
}

impl From<Redrive> for RedriveView {
    fn from(Redrive { id, created_by: by, created_at, filter, progress, .. }: Redrive) -> Self {
        let selects_expired = filter.selects_expired();
        let DeadLetterFilter { kind, source, class, channel, reason, since, ids, provider, until } = filter;
        let (RedriveOptions { include, canary_size: canary, rate }, state) = (progress.options, progress.state.name());
        let RedriveCounts { found, verdicts, included: frozen, redriven, already_handled: already, skipped: left } =
            progress.counts;
        let (ids, include) =
            (ids.iter().map(ToString::to_string).collect(), include.into_iter().map(RedriveVerdict::name).collect());
        let request = AskedView {
            kind,
            source,
            class,
            channel,
            since: since.map(rfc3339),
            reason,
            ids,
            include,
            canary,
            rate,
            provider,
            until: until.map(rfc3339),
        };
        let preview = RedriveVerdict::ALL
            .iter()
            .filter(|verdict| selects_expired || !RedriveVerdict::EXPIRED_ONLY.contains(verdict))
            .map(|verdict| (verdict.to_string(), verdicts.get(verdict).copied().unwrap_or(0)))
            .collect();
        Self {
            id,
            state,
            by,
            created_at: rfc3339(created_at),
            asked: request,
            found,
            preview,
            frozen,
            redriven,
            already,
            left,
        }
    }
}

/// Returns what kind of name in the filter is not configured, if one is not.
fn find_unknown_name(policy: &Policy, filter: &DeadLetterFilter) -> Option<&'static str> {
    let is_provider = |name: &String| policy.is_outbox(name) || policy.providers.contains_key(name);
    let names = [
        ("class", filter.class.as_ref().is_none_or(|name| policy.classes.contains_key(name))),
        ("provider", filter.provider.as_ref().is_none_or(is_provider)),
        ("source", filter.source.as_ref().is_none_or(|name| policy.sources.contains_key(name))),
    ];
    names.into_iter().find_map(|(noun, exists)| (!exists).then_some(noun))
}

fn validate_request(request: NewRedrive, problems: &mut Problems) -> Option<(DeadLetterFilter, RedriveOptions)> {
    let NewRedrive { kind, source, class, channel, reason, since, mut ids, include, canary, rate, provider, until } =
        request;
    let distinct_ids = BTreeSet::from_iter(ids.take(problems).unwrap_or_default());
    if distinct_ids.is_empty() && ids.is_present() {
        problems.add("/ids", "must contain at least one id; omit it to select all");
    }
    if since.zip(until).is_some_and(|(since, until)| until <= since) {
        problems.add("/until", "must be after since");
    }
    let include = include.into_iter().collect();
    Some((
        DeadLetterFilter {
            kind,
            source,
            class,
            channel,
            reason,
            since,
            ids: distinct_ids.into_iter().collect(),
            provider,
            until,
        },
        RedriveOptions { include, canary_size: canary, rate: rate.unwrap_or(DEFAULT_RATE) },
    ))
}

/// Preview a redrive
///
/// Takes a snapshot of the matching dead letters and determines what redriving each would do. The redrive then
/// becomes `ready`.
/// Nothing is redriven until it is started. This call and those that start, resume or abort a redrive require a key
/// with `admin`.
#[utoipa::path(
    post,
    path = "/v1/redrives",
    tag = "dead-letters",
    operation_id = "new_redrive",
    params(KeyHeader),
    request_body = Option<NewRedrive>,
    responses((status = 202, description = "The redrive's current state.", body = RedriveView), RedriveProblems),
    security(("key" = []))
)]
pub(crate) async fn create(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<RedriveView>), Problem> {
    let request_key = idempotency_key(request.headers())?;
    let (filter, options) = api.parse_fields(request, validate_request).await?;
    let warnings = WarningHeaders(unknown_name_warning(find_unknown_name(&(api.deps.policy)(), &filter)));
    match api
        .call_store(
            "dead_letters",
            api.features.dead_letters.create_redrive(&auth.caller, &request_key, filter, options),
        )
        .await?
    {
        CreateRedriveResult::Done(redrive) => Ok((StatusCode::ACCEPTED, warnings, Json((*redrive).into()))),
        CreateRedriveResult::KeyReused => {
            Err(Problem::new(Code::KeyReused, "This idempotency key was already used for a different redrive."))
        }
        CreateRedriveResult::TooMany(limit) => Err(Problem::new(
            Code::InvalidState,
            format!("{limit} redrives are already in progress. Abort one, or wait for one to finish."),
        )),
    }
}

/// List redrives
///
/// Returns the 20 most recent redrives of the last 7 days, newest first.
#[utoipa::path(
    get,
    path = "/v1/redrives",
    tag = "dead-letters",
    operation_id = "redrives",
    responses((status = 200, description = "The most recent redrives.", body = RedriveList), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
) -> Result<Json<RedriveList>, Problem> {
    let redrives =
        api.call_store("dead_letters", api.features.dead_letters.list_redrives(&auth.caller.owner())).await?;
    Ok(Json(RedriveList { data: redrives.into_iter().map(Into::into).collect() }))
}

/// Get a redrive
#[utoipa::path(
    get,
    path = "/v1/redrives/{id}",
    tag = "dead-letters",
    operation_id = "read_redrive",
    params(("id" = String, Path)),
    responses((status = 200, description = "The redrive's current state.", body = RedriveView), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    Id(id): Id<String>,
) -> Result<Json<RedriveView>, Problem> {
    list(State(api), auth)
        .await?
        .0
        .data
        .into_iter()
        .find(|redrive| redrive.id == id)
        .map(Json)
        .ok_or_else(Problem::not_found)
}

/// Start a redrive that is ready
///
/// Idempotent.
#[utoipa::path(
    post,
    path = "/v1/redrives/{id}/start",
    tag = "dead-letters",
    operation_id = "start_redrive",
    params(("id" = String, Path)),
    responses((status = 200, description = "The redrive's current state.", body = RedriveView), DeadLetterProblems),
    security(("key" = []))
)]
pub(crate) async fn start(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<String>,
) -> Result<Json<RedriveView>, Problem> {
    apply_command(&api, &auth.caller, &id, RedriveCommand::Start).await
}

/// Resume a redrive after its canary
///
/// Idempotent.
#[utoipa::path(
    post,
    path = "/v1/redrives/{id}/resume",
    tag = "dead-letters",
    operation_id = "resume_redrive",
    params(("id" = String, Path)),
    responses((status = 200, description = "The redrive's current state.", body = RedriveView), DeadLetterProblems),
    security(("key" = []))
)]
pub(crate) async fn resume(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<String>,
) -> Result<Json<RedriveView>, Problem> {
    apply_command(&api, &auth.caller, &id, RedriveCommand::Resume).await
}

/// Abort a redrive
///
/// Dead letters that have not been redriven yet remain in the dead-letter queue. Idempotent.
#[utoipa::path(
    post,
    path = "/v1/redrives/{id}/abort",
    tag = "dead-letters",
    operation_id = "abort_redrive",
    params(("id" = String, Path)),
    responses((status = 200, description = "The redrive's current state.", body = RedriveView), DeadLetterProblems),
    security(("key" = []))
)]
pub(crate) async fn abort(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<String>,
) -> Result<Json<RedriveView>, Problem> {
    apply_command(&api, &auth.caller, &id, RedriveCommand::Abort).await
}

async fn apply_command(
    api: &SharedApi,
    caller: &Caller,
    id: &str,
    command: RedriveCommand,
) -> Result<Json<RedriveView>, Problem> {
    match api
        .call_store("dead_letters", api.features.dead_letters.control_redrive(caller, id, command))
        .await?
        .ok_or_else(Problem::not_found)?
    {
        (true, redrive) => Ok(Json(redrive.into())),
        (false, redrive) => Err(Problem::new(
            Code::InvalidState,
            format!(
                "The redrive's state is {}. Only a ready redrive can be started, and only one stopped after its \
                 canary can be resumed.",
                redrive.progress.state
            ),
        )),
    }
}
