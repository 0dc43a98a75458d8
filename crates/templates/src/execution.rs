//! Runs a render where its template belongs: on a template thread, or in the sandbox.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use belfry_core::message::RenderedContent;
use belfry_domain::ChannelKind;
use belfry_sandbox::child::Handler;
use belfry_sandbox::{Purpose, Requester};

use crate::conditions::SelectRecipients;
use crate::conditions::sandboxed::Evaluate;
use crate::inputs::{ContentSource, RenderInputs};
use crate::plain::sandboxed::ConvertHtml;
use crate::render::{CurrentFile, NumberCheck, complete, render_content};
use crate::stored::draft::CompileDraft;
use crate::stored::sandboxed::{self, LoadTemplate, RenderTemplate};
use crate::template::{Execution, Template};
use crate::{RenderError, RenderErrorKind, TemplateCatalog, describe_job_error, thread_pool};

/// The work of a built-in template is proportional to its data. Up to this size it needs no time limit, which saves two
/// thread switches.
const MAX_SMALL_DATA_BYTES: usize = 4096;

/// The jobs that this crate sends to the sandbox.
pub const SANDBOX_JOBS: [Handler; 6] = [
    Handler::of::<ConvertHtml>(),
    Handler::of::<CompileDraft>(),
    Handler::of::<LoadTemplate>(),
    Handler::of::<RenderTemplate>(),
    Handler::of::<Evaluate>(),
    Handler::of::<SelectRecipients>(),
];

impl TemplateCatalog {
    /// Renders the message for one of the notification's addresses, which `slot` names. A tenant's stored template
    /// needs [`Self::render_for`] instead.
    ///
    /// # Errors
    /// The error names the file, the line and what is missing, but never contains a value. On
    /// [`RenderErrorKind::UnknownVersion`], the caller fetches the stored files, imports them and retries.
    pub fn render(
        &self,
        inputs: &RenderInputs,
        channel: ChannelKind,
        slot: &str,
    ) -> Result<RenderedContent, RenderError> {
        let content = render_in_process(self.template_of(inputs), inputs, channel, slot, NumberCheck::Run)?;
        complete(content, inputs, slot)
    }

    /// Like [`Self::render`], for any template. For a delivery, skips the checks that the inputs passed when the
    /// request was accepted.
    ///
    /// # Errors
    /// As [`Self::render`].
    pub async fn render_for(
        &self,
        requester: Requester<'_>,
        inputs: &RenderInputs,
        channel: ChannelKind,
        slot: &str,
    ) -> Result<RenderedContent, RenderError> {
        let number_check = if requester.purpose == Purpose::Delivery { NumberCheck::Skip } else { NumberCheck::Run };
        let template = self.template_of(inputs);
        let content = if let Some(template) = &template
            && let Execution::Sandbox(sandbox) = &template.execution
        {
            // Boxed, so that this future stays small for the other templates.
            let render = {
                let job = RenderTemplate::new(inputs, channel, slot, number_check);
                Box::pin(sandboxed::render(sandbox, requester, template.clone(), job))
            };
            render.await?
        } else {
            render_in_process(template, inputs, channel, slot, number_check)?
        };
        complete(content, inputs, slot)
    }

    fn template_of(&self, inputs: &RenderInputs) -> Option<Arc<Template>> {
        self.find_version(&inputs.source.template_ref()?.version)
    }
}

fn has_small_data(inputs: &RenderInputs) -> bool {
    matches!(&inputs.source, ContentSource::Template { data, .. } if data.get().len() <= MAX_SMALL_DATA_BYTES)
}

fn render_in_process(
    template: Option<Arc<Template>>,
    inputs: &RenderInputs,
    channel: ChannelKind,
    slot: &str,
    number_check: NumberCheck,
) -> Result<RenderedContent, RenderError> {
    let current_file = CurrentFile::default();
    let render_here = |template| render_content(inputs, channel, slot, template, &current_file, number_check);
    // Inline content is not a template: nothing in it is evaluated.
    let Some(template) = &template else { return render_here(None) };
    let abandoned_renders = match &template.execution {
        Execution::BuiltIn(_) if has_small_data(inputs) => return render_here(Some(template)),
        Execution::ThreadPool(abandoned_renders) | Execution::BuiltIn(abandoned_renders) => abandoned_renders,
        Execution::Direct => return render_here(Some(template)),
        // Fails as a version that is not loaded in this process.
        Execution::Sandbox(_) => return render_here(None),
        Execution::Refused(error) => return Err(sandboxed::to_render_error(template, error)),
    };
    let timeout_error = |file: &str, message: &str| {
        let name = &template.files.name;
        let path = if file.is_empty() { name.clone() } else { format!("{name}/{file}") };
        RenderError::new(RenderErrorKind::TimedOut, message).in_file(path)
    };
    if abandoned_renders.load(Ordering::Acquire) > 0 {
        return Err(timeout_error("", "an earlier render of this template timed out and is still running"));
    }
    let current_file = Arc::new(current_file);
    let job = {
        let inputs = inputs.clone();
        let slot = slot.to_owned();
        let template = template.clone();
        let current_file = current_file.clone();
        move || render_content(&inputs, channel, &slot, Some(&template), &current_file, number_check)
    };
    thread_pool::run(abandoned_renders, job)
        .unwrap_or_else(|job_error| Err(timeout_error(&current_file.lock(), &describe_job_error(job_error))))
}
