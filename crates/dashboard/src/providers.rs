//! A provider's backlog, and the overrides that an operator can apply to the provider.

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_admin::logs::LogKind;
use belfry_admin::users::Session;
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::state::SharedApi;
use belfry_core::policy::Policy;
use belfry_core::policy::overrides::{ProviderOverride, ProviderOverrides};
use belfry_domain::{UnixMs, plural};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::object::request;
use serde_json::json;

use crate::{AdminExtension, JsonResult};

request! {
    struct OverrideRequest {
        what: Option<String> = text(16).required(),
        rate: Option<i64> = integer(),
        /// For `divert`: an unused provider to divert to.
        to: Option<String> = text(255),
        /// For `divert`: whether to include the messages that may have arrived.
        unconfirmed: Option<bool> = boolean(),
    }
}

enum ProviderAction {
    /// Makes a trial call now, although the provider's circuit is open.
    TrialCall,
    /// Limits the provider to this many calls per second. `None` restores the configured rate.
    LimitRate(Option<u32>),
    /// Routes the provider's messages to its fallback providers. See [`ProviderOverride`].
    Divert {
        backup: Option<String>,
        diverts_unconfirmed: bool,
    },
    StopDiverting,
}

impl ProviderAction {
    fn parse(
        OverrideRequest { what, rate, to, unconfirmed }: OverrideRequest,
        problems: &mut Problems,
    ) -> Option<Self> {
        let rate = rate.and_then(|rate| u32::try_from(rate).ok());
        let action = match (what?.as_str(), rate) {
            ("try_one", _) => Ok(Self::TrialCall),
            ("drain", Some(1..=ProviderOverride::MAX_RATE)) => Ok(Self::LimitRate(rate)),
            ("drain", _) => {
                Err(("/rate", format!("must be from 1 to {} calls per second", ProviderOverride::MAX_RATE)))
            }
            ("full_rate", _) => Ok(Self::LimitRate(None)),
            ("divert", _) => Ok(Self::Divert { backup: to, diverts_unconfirmed: unconfirmed == Some(true) }),
            ("take_back", _) => Ok(Self::StopDiverting),
            _ => Err(("/what", "must be one of try_one, drain, full_rate, divert, take_back".into())),
        };
        action.map_err(|(pointer, detail)| problems.add(pointer, detail)).ok()
    }

    fn describe(&self, provider: &str) -> String {
        match self {
            Self::TrialCall => format!("A trial call to {provider} was requested."),
            Self::LimitRate(Some(rate)) => {
                format!("{provider} is limited to {} per second.", plural(*rate, "call", "calls"))
            }
            Self::LimitRate(None) => format!("{provider} is back at its full rate."),
            Self::Divert { diverts_unconfirmed: false, .. } => format!("Messages are diverted away from {provider}."),
            Self::Divert { .. } => {
                format!("Messages are diverted away from {provider}, including those that may have arrived.")
            }
            Self::StopDiverting => format!("Messages are routed to {provider} again."),
        }
    }

    fn apply(&self, entry: &mut ProviderOverride, now: UnixMs) {
        match self {
            Self::TrialCall => entry.trial_requested_at = Some(now),
            Self::LimitRate(rate) => entry.rate = *rate,
            Self::Divert { backup, diverts_unconfirmed } => {
                entry.diverted = true;
                entry.backup = backup.clone().or(entry.backup.take());
                entry.diverts_unconfirmed = *diverts_unconfirmed;
            }
            Self::StopDiverting => {
                *entry = ProviderOverride { diverted: false, backup: None, diverts_unconfirmed: false, ..*entry };
            }
        }
    }
}

/// Returns the fallback providers that would take over this provider's messages.
pub(crate) fn fallback_providers<'p>(policy: &'p Policy, provider: &str) -> Vec<&'p str> {
    let mut names = Vec::new();
    for peer in policy.peers_in_any_route(provider).filter(|peer| !peer.diverted) {
        if !names.contains(&peer.provider.as_str()) {
            names.push(peer.provider.as_str());
        }
    }
    names
}

pub(crate) async fn read_backlog(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Id(provider): Id<String>,
) -> JsonResult {
    Ok(Json(json!(api.call_store("backlog", admin.backlog(&provider, &(api.deps.policy)())).await?)))
}

pub(crate) async fn list_open_digests(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
) -> JsonResult {
    Ok(Json(json!(api.call_store("digests", admin.open_digests(&auth.caller.owner())).await?)))
}

pub(crate) async fn apply_override(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    Id(provider): Id<String>,
    request: Request,
) -> Result<(), Problem> {
    let action = api.parse_fields(request, ProviderAction::parse).await?;
    let (policy, now) = ((api.deps.policy)(), api.deps.clock.now());
    if !policy.providers.contains_key(&provider) {
        return Err(Problem::not_found());
    }
    if let ProviderAction::Divert { backup: Some(backup), .. } = &action
        && !policy.backups.get(&provider).is_some_and(|backups| backups.contains(backup))
    {
        let detail = "must be a provider of the same channel and sender that no route uses";
        return Err(Problem::invalid(vec![FieldProblem::new("/to", detail)]));
    }
    // Check against the stored overrides, because this node's policy may be a few seconds out of date.
    let try_apply_action = |overrides: &mut ProviderOverrides| {
        let mut changed = overrides.clone();
        action.apply(changed.0.entry(provider.clone()).or_default(), now);
        if matches!(action, ProviderAction::Divert { .. })
            && fallback_providers(&changed.apply_to((*policy).clone()), &provider).is_empty()
        {
            return false;
        }
        *overrides = changed;
        true
    };
    if !api.call_store("order", admin.update_overrides(try_apply_action)).await? {
        let detail = "requires another provider on the same channel (email or sms) that is not itself diverted";
        return Err(Problem::invalid(vec![FieldProblem::new("/what", detail)]));
    }
    api.call_store(
        "audit",
        admin.write_log(LogKind::Annotations, &admin.new_log_line(&session.name, "order", &action.describe(&provider))),
    )
    .await
}
