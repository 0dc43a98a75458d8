//! Renders a few of a broadcast's messages.

mod masked_inputs;

use axum::Json;
use axum::extract::{Extension, State};
use belfry_admin::Admin;
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::broadcasts::broadcast_error_problem;
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::broadcast::Broadcast;
use belfry_domain::{BroadcastId, Delivery, Notification};
use belfry_templates::inputs::RenderInputs;
use serde_json::{Value, json};

use self::masked_inputs::mask_inputs;
use crate::messages::message_json;
use crate::{AdminExtension, JsonResult, broadcasts};

const MAX_SAMPLES: u16 = 3;

struct Sample {
    /// `None` once the audience has been deleted.
    line: Option<u64>,
    delivery: Delivery,
    inputs: RenderInputs,
}

impl Sample {
    /// Returns `None` for a row that gets no message.
    fn new(
        line: Option<u64>,
        notification: &Notification,
        deliveries: Vec<Delivery>,
        inputs: &str,
    ) -> Result<Option<Self>, Problem> {
        if notification.is_login_code() {
            return Err(Problem::new(Code::Forbidden, "Login codes are never shown."));
        }
        let delivery = deliveries.into_iter().find(|delivery| delivery.state != belfry_domain::State::Suppressed);
        let (Some(mut delivery), Ok(mut inputs)) = (delivery, RenderInputs::from_stored(inputs)) else {
            return Ok(None);
        };
        // Everything personal must be in the inputs, which are what is masked.
        inputs.apply_new_address(&delivery);
        delivery.new_address = None;
        // Working links would let the viewer change this person's preferences, or count as their clicks.
        inputs.links.iter_mut().flat_map(|links| links.tokens.values_mut()).for_each(|token| *token = "sample".into());
        inputs.tracking = None;
        Ok(Some(Self { line, delivery, inputs }))
    }
}

async fn plan_first_rows(api: &Api, broadcast: &Broadcast) -> Result<Vec<Sample>, Problem> {
    let rows = api.call_store("preview", api.deps.broadcasts.plan_first_rows(broadcast)).await?;
    let mut samples = Vec::new();
    for (line, row) in rows.map_err(broadcast_error_problem)? {
        samples.extend(Sample::new(Some(line), &row.notification, row.deliveries, &row.inputs)?);
    }
    Ok(samples)
}

/// Finds nothing for a broadcast with a `group` of its own choice, because other messages may have that group too.
async fn load_latest_messages(api: &Api, broadcast: &Broadcast) -> Result<Vec<Sample>, Problem> {
    let group = Some(broadcast.id.to_string());
    let query = SearchQuery { group, limit: 2 * MAX_SAMPLES, ..SearchQuery::for_owner(broadcast_owner(broadcast)) };
    let mut samples = Vec::new();
    for record in api.call_store("search", api.deps.deliveries.search(query)).await?.records {
        let inputs = api.call_store("read", api.deps.deliveries.get_inputs(record.notification.id)).await?;
        samples.extend(Sample::new(None, &record.notification, record.deliveries, &inputs.unwrap_or_default())?);
    }
    Ok(samples)
}

async fn mask(api: &Api, broadcast: &Broadcast, samples: &mut [Sample]) -> Result<(), Problem> {
    let request = api.call_store("broadcast", api.deps.broadcasts.create_request(broadcast)).await?;
    mask_inputs(samples.iter_mut().map(|sample| &mut sample.inputs).collect(), &request["notification"]["data"]);
    Ok(())
}

async fn render(api: &Api, admin: &Admin, samples: Vec<Sample>, is_masked: bool) -> JsonResult {
    let mut rendered = Vec::new();
    for Sample { line, delivery, inputs } in samples.into_iter().take(MAX_SAMPLES.into()) {
        let message = api.call_store("preview", admin.render_without_attachments(&delivery, inputs)).await?;
        rendered.extend(message.map(message_json).map(|message| {
            json!({"line": line, "channel": delivery.channel, "address": delivery.address_mask, "message": message})
        }));
    }
    Ok(Json(json!({"data": Value::from(rendered), "masked": is_masked})))
}

/// Renders the first rows as they would be sent. Only a role that sees addresses gets them unmasked.
pub(crate) async fn render_first_rows(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    Id(id): Id<BroadcastId>,
) -> JsonResult {
    let broadcast = broadcasts::find(&api, &auth.caller.owner(), id).await?;
    let mut samples = plan_first_rows(&api, &broadcast).await?;
    let is_masked = !session.permissions.contains(&DashboardPermission::Operate);
    if is_masked {
        mask(&api, &broadcast, &mut samples).await?;
    }
    render(&api, &admin, samples, is_masked).await
}

/// Renders a broadcast's message in any state. It is masked for every role, and so needs no audit entry.
pub(crate) async fn render_masked(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    Id(id): Id<BroadcastId>,
) -> JsonResult {
    let broadcast = broadcasts::find(&api, &auth.caller.owner(), id).await?;
    let mut samples = match broadcast.audience {
        Some(_) => plan_first_rows(&api, &broadcast).await?,
        None => load_latest_messages(&api, &broadcast).await?,
    };
    mask(&api, &broadcast, &mut samples).await?;
    render(&api, &admin, samples, true).await
}
