//! What the accept path needs from templates: pinning a template version, and rendering the message once at accept
//! time, so that a request that cannot be rendered is rejected while the caller is still waiting for the response.

use std::collections::BTreeSet;

use async_trait::async_trait;
use belfry_core::message::RenderedContent;
use belfry_domain::ChannelKind;
use belfry_domain::notification::TemplateRef;
use belfry_request::fields::FieldProblem;
use belfry_sandbox::Requester;
use belfry_templates::inputs::{ContentSource, RenderInputs};
use belfry_templates::people::PeopleUsed;
use belfry_templates::{RenderError, RenderErrorKind, TemplateCatalog};

use super::address_slot::AddressSlot;

/// Number of requests that one caller prepares concurrently, so that their jobs reach the sandbox in batches.
pub const MAX_CONCURRENT_RENDERS: usize = 16;

/// Receives a rendered message and the index of its slot.
pub type InspectMessage<'a> = &'a mut (dyn FnMut(usize, RenderedContent) + Send);

/// The template operations needed to validate a request's content.
#[async_trait]
pub trait ContentCheck: Send + Sync + 'static {
    /// Returns the current version of a template, in the available locale that best matches `locale`.
    ///
    /// # Errors
    /// A problem at `/template` if the template does not exist.
    fn pin_template(&self, template: &str, locale: Option<&str>) -> Result<TemplateRef, FieldProblem>;

    /// Whether the pinned template uses an unsubscribe or preferences link.
    fn template_uses_links(&self, template: &TemplateRef) -> bool;

    fn is_built_in(&self, _template: &TemplateRef) -> bool {
        false
    }

    fn people_used(&self, _template: &TemplateRef) -> PeopleUsed {
        PeopleUsed::default()
    }

    /// Returns the names of the workflow steps whose results the current version of a template reads.
    fn steps_read(&self, _template: &str) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// Returns the top-level members of the data that the current version of a template reads.
    fn variables_read(&self, _template: &str) -> BTreeSet<String> {
        BTreeSet::new()
    }

    /// Whether the current version of a template is known to have an email body without an unsubscribe link.
    fn template_lacks_unsubscribe(&self, _template: &str) -> bool {
        false
    }

    /// Whether the current version of a template is known to have no content for a channel.
    fn template_lacks_channel(&self, _template: &str, _channel: ChannelKind) -> bool {
        false
    }

    /// Whether the inputs have a template that uses an unsubscribe or preferences link.
    fn inputs_use_links(&self, inputs: &RenderInputs) -> bool {
        inputs.source.template_ref().is_some_and(|template| self.template_uses_links(template))
    }

    /// Renders the message for every slot and returns each content hash (hex SHA-256 of the message before signing), in
    /// the order of `slots`. Each message is also passed to `inspect`.
    ///
    /// # Errors
    /// The rendering problems, with pointers into the request (`/data/order`, `/content/sms`).
    async fn render_and_hash(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<Vec<String>, Vec<FieldProblem>>;

    /// Like [`Self::render_and_hash`], for a caller that does not need the hashes.
    ///
    /// # Errors
    /// The rendering problems.
    async fn render_slots(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<(), Vec<FieldProblem>> {
        self.render_and_hash(requester, inputs, slots, inspect).await.map(drop)
    }
}

#[async_trait]
impl ContentCheck for TemplateCatalog {
    fn pin_template(&self, template: &str, locale: Option<&str>) -> Result<TemplateRef, FieldProblem> {
        Self::freeze(self, template, locale).map_err(|problem| FieldProblem {
            render_error: Some(problem.kind),
            ..FieldProblem::new("/template", problem.message)
        })
    }

    fn template_uses_links(&self, template: &TemplateRef) -> bool {
        Self::uses_recipient_links(self, &template.version)
    }

    fn is_built_in(&self, template: &TemplateRef) -> bool {
        self.is_built_in_version(&template.version)
    }

    fn people_used(&self, template: &TemplateRef) -> PeopleUsed {
        Self::people_used(self, &template.version)
    }

    fn steps_read(&self, template: &str) -> BTreeSet<String> {
        Self::steps_read(self, template)
    }

    fn variables_read(&self, template: &str) -> BTreeSet<String> {
        Self::variables_read(self, template)
    }

    fn template_lacks_unsubscribe(&self, template: &str) -> bool {
        Self::lacks_unsubscribe(self, template)
    }

    fn template_lacks_channel(&self, template: &str, channel: ChannelKind) -> bool {
        // Every template can be sent as a webhook.
        channel != ChannelKind::Webhook && self.meta(template).is_some_and(|meta| !meta.channels.contains(&channel))
    }

    async fn render_and_hash(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<Vec<String>, Vec<FieldProblem>> {
        let mut hashes = Vec::with_capacity(slots.len());
        let mut hash_and_inspect = |index: usize, message: RenderedContent| {
            hashes.push(belfry_templates::hash(&message));
            inspect(index, message);
        };
        self.render_slots(requester, inputs, slots, &mut hash_and_inspect).await?;
        Ok(hashes)
    }

    async fn render_slots(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        slots: &[AddressSlot],
        inspect: InspectMessage<'_>,
    ) -> Result<(), Vec<FieldProblem>> {
        let mut problems: Vec<FieldProblem> = Vec::new();
        for (index, slot) in slots.iter().enumerate() {
            match self.render_for(requester, inputs, slot.channel, &slot.name).await {
                Ok(message) => inspect(index, message),
                Err(error) => {
                    let problem = to_field_problem(&inputs.source, &error);
                    if !problems.contains(&problem) {
                        problems.push(problem);
                    }
                    // Stop at the first timeout or limit, because every other address would take as long to fail.
                    if matches!(error.kind, RenderErrorKind::LimitExceeded | RenderErrorKind::TimedOut) {
                        break;
                    }
                }
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }
}

/// Converts a rendering problem into a problem at the corresponding field of the request.
fn to_field_problem(source: &ContentSource, error: &RenderError) -> FieldProblem {
    let pointer = match (source, error.kind, &error.pointer) {
        (ContentSource::Inline(_), _, _) => "/content".into(),
        (ContentSource::Template { .. }, RenderErrorKind::MissingVariable | RenderErrorKind::Failed, Some(pointer)) => {
            format!("/data{pointer}")
        }
        (ContentSource::Template { .. }, RenderErrorKind::MissingVariable, None) => "/data".into(),
        (ContentSource::Template { .. }, _, _) => "/template".into(),
    };
    let pointer = person_pointer(pointer);
    FieldProblem {
        timed_out: error.kind == RenderErrorKind::TimedOut,
        render_error: Some(error.kind),
        missing_variable: error.missing_variable.clone(),
        ..FieldProblem::new(pointer, error.to_string())
    }
}

/// A template reads people under `/data/belfry`, which the caller never sent. Returns the request's field that names
/// the person instead.
#[must_use]
pub fn person_pointer(pointer: String) -> String {
    match pointer.strip_prefix("/data/belfry/") {
        Some(rest) if rest.starts_with("recipient") => "/to/recipient".into(),
        Some(rest) if rest.starts_with("actor") => "/actor".into(),
        _ => pointer,
    }
}
