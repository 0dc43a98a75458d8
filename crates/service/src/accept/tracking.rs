//! Decides whether a new notification's email is tracked. If tracking cannot work, the email is sent without it.

use belfry_core::store_format::StoreFormat;
use belfry_domain::ChannelKind;
use belfry_domain::engagement::{Tracked, is_trackable_class};
use belfry_domain::workflow::SendStep;
use belfry_templates::tracking::Tracking;

use super::submission::{Submission, ValidationContext};
use crate::categories::Catalog;

/// The built-in templates that are security mail in any class.
const SECURITY_TEMPLATES: [&str; 3] = ["login_code", "password_reset", "security_alert"];

pub(super) async fn decide(submission: &Submission<'_>, context: &ValidationContext<'_>) -> Option<Box<Tracking>> {
    let Submission { class, category, inputs, slots, .. } = submission;
    let links = &context.policy.links;
    if context.id.is_none()
        || links.is_unreachable
        || !is_trackable_class(&class.name)
        || slots.iter().all(|slot| slot.channel != ChannelKind::Email)
        || inputs.source.template_ref().is_some_and(|template| SECURITY_TEMPLATES.contains(&template.name.as_str()))
    {
        return None;
    }
    let mut track = None;
    if let Some(name) = category {
        let categories = Box::pin(context.categories.all(&context.request_context.caller.owner())).await.ok()?;
        track.clone_from(&categories.find(name)?.track);
    }
    let track =
        track.or_else(|| Some(links.pages.get(&class.name)?.track.clone())).filter(|track| !track.is_empty())?;
    // Version 0.2 would send a copy without tracking, and answer the links with 404.
    if let Err(blocker) = Box::pin(context.format.raise(StoreFormat::V0_3)).await.ok()? {
        context.link_sealer.report_skipped_tracking(blocker.message());
        return None;
    }
    Some(Box::new(context.link_sealer.freeze_tracking(context.policy, track)))
}

impl Catalog {
    /// Whether [`decide`] would track this in the email of a step.
    #[must_use]
    pub fn tracks(&self, send: &SendStep, tracked: Tracked) -> bool {
        let links = &self.policy.links;
        let category = send.category.as_ref().and_then(|name| self.categories.find(name));
        let class = category.map_or(send.class.as_str(), |category| category.class.as_str());
        let track =
            category.and_then(|category| category.track.as_ref()).or_else(|| Some(&links.pages.get(class)?.track));
        !links.is_unreachable
            && is_trackable_class(class)
            && !SECURITY_TEMPLATES.contains(&send.template.as_str())
            && track.is_some_and(|track| track.contains(&tracked))
    }
}
