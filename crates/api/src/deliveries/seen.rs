//! The endpoint by which a recipient's device reports that a delivery was seen.

use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_domain::DeliveryId;
use belfry_request::object::request;
use belfry_service::deliveries::seen::SeenResult;

use crate::annotations::SeenProblems;
use crate::problem::{Code, Problem};
use crate::request::path::Id;
use crate::state::SharedApi;

/// Maximum body size in bytes; the body is a JSON object with a token and a flag.
const MAX_BODY_BYTES: usize = 1024;

request! {
    struct Seen {
        /// The token from the message payload.
        token: Option<String> = text(64).doc_required(),
        /// Whether the person tapped the notification or one of its actions. It is recorded as a click.
        clicked: Option<bool> = boolean(),
    }
}

/// Report that a delivery was seen
///
/// Called by the recipient's device, which authenticates with the token from the payload (for the outbox, the message's
/// `seen_token`) instead of an API key. The report is recorded in the timeline; the delivery's state does not change.
/// Idempotent. Browsers may call it from any origin.
#[utoipa::path(
    post,
    path = "/v1/deliveries/{id}/seen",
    tag = "deliveries",
    operation_id = "seen",
    params(("id" = String, Path, description = "The delivery ID (`dlv_…`).")),
    request_body = Seen,
    responses((status = 204, description = "The report was recorded."), SeenProblems),
    security(())
)]
pub async fn report_seen(
    State(api): State<SharedApi>,
    Id(id): Id<DeliveryId>,
    request: Request,
) -> Result<StatusCode, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let (token, is_clicked) = body.parse(|Seen { token, clicked }, problems| {
        if token.is_none() && problems.is_empty() {
            problems.add("/token", "is required: use the token from the message payload");
        }
        Some((token?, clicked == Some(true)))
    })?;
    let deliveries = &api.features.deliveries;
    let result = if is_clicked {
        api.call_store("apply", deliveries.record_tap(id, &token)).await?
    } else {
        api.call_store("apply", deliveries.record_seen(id, &token)).await?
    };
    match result {
        SeenResult::Recorded => Ok(StatusCode::NO_CONTENT),
        SeenResult::NotFound => Err(Problem::not_found()),
        SeenResult::TooEarly => {
            Err(Problem::new(Code::InvalidState, "The delivery attempt has not been recorded yet. Retry in a moment."))
        }
        SeenResult::InvalidState(state) => Err(Problem::new(
            Code::InvalidState,
            format!("The delivery's state is {}, so it cannot have been seen.", state.name()),
        )),
    }
}
