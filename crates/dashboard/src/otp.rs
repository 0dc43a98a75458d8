//! Support actions for a recipient whose login code does not arrive.

use axum::Json;
use axum::extract::{Request, State};
use belfry_accept::plan::Arrival;
use belfry_api::notifications::into_response_body;
use belfry_api::otp::code_request_problem;
use belfry_api::problem::Problem;
use belfry_api::request::auth::{Authorized, CanSend};
use belfry_api::request::headers::idempotency_key;
use belfry_api::state::SharedApi;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::timeline::EntryPoint;
use belfry_request::closed_sets::ALL_PUSH_CHANNELS;
use belfry_request::fields::FieldProblem;
use belfry_request::object::request;
use belfry_service::otp::CodeHolder;
use serde_json::json;

use crate::JsonResult;

request! {
    struct Resend {
        #[flatten]
        holder: CodeHolder,
        channel: Option<String> = text(16).required(),
    }
}

/// Allows one more code request for a recipient and purpose that have reached the request limit.
pub(crate) async fn lift_cap(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<(), Problem> {
    let scope = api.parse_fields(request, |holder: CodeHolder, _| holder.into_scope()).await?;
    api.call_store("code", api.features.otp.lift_cap(&auth.caller, &scope)).await
}

/// Whether `channel` is routed to a provider. A real code must not go to the outbox, where anyone with read access
/// could see it.
fn has_provider(policy: &Policy, channel: &str) -> bool {
    let matches_channel =
        |kind: &ChannelKind| kind.name() == channel || channel == ALL_PUSH_CHANNELS && ChannelKind::PUSH.contains(kind);
    policy.routes.keys().any(matches_channel)
}

/// Resends a code on another channel. Uses only the recipient's stored addresses, never one from this request;
/// otherwise anyone who deceives a support agent could take over the account.
pub(crate) async fn resend_on_channel(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> JsonResult {
    let key = format!("code desk {}", idempotency_key(request.headers())?);
    let (scope, channel) =
        api.parse_fields(request, |Resend { holder, channel }, _| holder.into_scope().zip(channel)).await?;
    let (otp, caller) = (&api.features.otp, &auth.caller);
    let status = api.call_store("code", otp.status(caller, &scope)).await?;
    if !status.has_unbound_code {
        let detail = match status.valid_until {
            Some(_) => "has only codes that approve one action each; the recipient must request the code again",
            None => "has no valid code; the recipient must request one first",
        };
        return Err(Problem::invalid(vec![FieldProblem::new("/recipient", detail)]));
    }
    if !has_provider(&(api.deps.policy)(), &channel) {
        return Err(Problem::invalid(vec![FieldProblem::new("/channel", "must be a channel that has a provider")]));
    }
    api.call_store("code", otp.lift_cap(caller, &scope)).await?;
    let request_json =
        json!({"recipient": scope.recipient, "purpose": scope.purpose, "channels": [channel]}).to_string();
    let (arrival, request_node) = (
        Arrival { key, via: EntryPoint::Http, traceparent: None },
        belfry_api::request::body::parse_json(request_json.as_bytes())?,
    );
    let outcome = api.call_store("code", otp.send(caller, &arrival, &request_node)).await?;
    Ok(Json(json!(into_response_body(outcome.map_err(|refusal| code_request_problem(&api, refusal))?)?.0)))
}
