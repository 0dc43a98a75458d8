//! Decides whether a new notification's email is tracked. If tracking cannot work, the email is sent without it.

use belfry_directory::categories::SECURITY_TEMPLATES;
use belfry_domain::ChannelKind;
use belfry_templates::tracking::Tracking;

use crate::submission::{Submission, ValidationContext};

pub(super) async fn decide(submission: &Submission<'_>, context: &ValidationContext<'_>) -> Option<Box<Tracking>> {
    let Submission { class, category, inputs, slots, .. } = submission;
    let links = &context.policy.links;
    if context.id.is_none()
        || links.is_unreachable
        || context.policy.is_sensitive(&class.name)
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
    Some(Box::new(context.link_sealer.freeze_tracking(context.policy, track)))
}
