//! Lets a dashboard user add or correct a profile. The recipient's id is in the body, because it may be an address.

use axum::extract::{Extension, Request, State};
use belfry_api::key_audit::AuditSummary;
use belfry_api::problem::Problem;
use belfry_api::recipients::merge::{SavedRecipient, merge_one};
use belfry_api::request::auth::{Authorized, CanSend};
use belfry_api::request::body::MAX_SMALL_BODY_BYTES;
use belfry_api::state::SharedApi;
use belfry_directory::recipients::request::{InlineRecipient, read_patch};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::object::{RequestObject as _, request};

request! {
    /// The body also has `profile`, a merge patch.
    struct Target {
        recipient: Option<String> = identifier(parse_id).required(),
        /// Whether the user means to add a recipient, and so must not change a stored one.
        is_new: Option<bool> = boolean(),
    }
}

fn invalid(pointer: &str, detail: &'static str) -> Problem {
    Problem::invalid(vec![FieldProblem::new(pointer, detail)])
}

pub(crate) async fn save(
    State(api): State<SharedApi>,
    Extension(AuditSummary(audit_summary)): Extension<AuditSummary>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<SavedRecipient, Problem> {
    let body = api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let json = body.json()?;
    let (id, is_new) = Problems::collect(|problems| {
        let Target { recipient, is_new } = Target::read_fields(&json, problems);
        Some((recipient?, is_new == Some(true)))
    })
    .map_err(Problem::invalid)?;
    let profile = json.member("profile").ok_or_else(|| invalid("/profile", "is required"))?;
    let patch = read_patch(profile).map_err(Problem::invalid)?;
    if patch.sequence.is_some() {
        let detail = "is not allowed in the dashboard, because it would outrank the application's own writes";
        return Err(invalid("/profile/sequence", detail));
    }
    // A patch prints the names of its fields, without their values.
    audit_summary.get_or_init(|| format!("recipient={} is_new={is_new} fields={patch:?}", serde_json::json!(id)));
    api.check_recipient_region(&auth.caller, &id)?;
    let owner = auth.caller.owner();
    let is_stored = api.call_store("recipient", api.directory.recipients.get_recipient(&owner, &id)).await?.is_some();
    match (is_new, is_stored) {
        (true, true) => Err(invalid("/recipient", "is the id of a stored recipient; open that recipient to edit it")),
        // The person may have been erased while the form was open.
        (false, false) => Err(Problem::not_found()),
        _ => merge_one(&api, &owner, InlineRecipient { id, patch }).await,
    }
}
