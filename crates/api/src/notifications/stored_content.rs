//! Loads the brands and stored templates that a request body refers to.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_service::accept::brands::{LoadedBrands, find_brand_id};
use belfry_service::accept::templates::{LoadedTemplates, find_template_name};
use belfry_service::request::caller::Caller;
use belfry_service::request::json::{RawJson, parse_lenient};
use futures::future::try_join;

use super::run_blocking;
use crate::problem::Problem;
use crate::request::body::{BufferedBody, OFFLOAD_THRESHOLD_BYTES};
use crate::state::Api;

/// Loads the brands and stored templates of the notifications that `find_notifications` finds in the body, and the
/// default brand. The body is searched only if the caller has stored a brand or a template.
pub(crate) async fn load_brands_and_templates(
    api: &Api,
    caller: &Caller,
    body: &BufferedBody,
    find_notifications: fn(RawJson<'_>) -> Vec<RawJson<'_>>,
) -> Result<(LoadedBrands, LoadedTemplates), Problem> {
    let (intake, owner) = (&api.deps.intake, &caller.owner());
    let (has_brands, has_templates) = try_join(
        api.call_store("brand", intake.brands().is_used_by(owner)),
        api.call_store("template", api.deps.templates.is_used_by(owner)),
    )
    .await?;
    if !has_brands && !has_templates {
        return Ok((LoadedBrands::default(), LoadedTemplates::default()));
    }
    let bytes = Arc::clone(&body.bytes);
    let find_names = move || {
        // Ignore parse errors here. They are reported when the whole request is parsed.
        let notifications = parse_lenient(&bytes).map(find_notifications).unwrap_or_default();
        let brand_ids: BTreeSet<String> = notifications.iter().copied().filter_map(find_brand_id).collect();
        Ok((brand_ids, notifications.into_iter().filter_map(find_template_name).collect::<BTreeSet<_>>()))
    };
    let (brand_ids, template_names) =
        if body.bytes.len() > OFFLOAD_THRESHOLD_BYTES { run_blocking(find_names).await? } else { find_names()? };
    let brands = api.call_store("brand", Box::pin(intake.load_brands(caller, brand_ids))).await?;
    Ok((brands, api.call_store("template", Box::pin(intake.load_templates(owner, template_names))).await?))
}
