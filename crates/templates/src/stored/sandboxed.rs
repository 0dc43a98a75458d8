//! Loads and renders tenants' template versions in the sandbox. The server keeps a version's files and a [`Summary`],
//! and never compiles it.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use belfry_core::message::RenderedContent;
use belfry_core::ports::StoreError;
use belfry_domain::ChannelKind;
use belfry_sandbox::{Attachment, Job, JobError, JobIo, Purpose, Requester, Sandbox};
use minijinja::Environment;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::compiled_cache::{LruCache, estimated_bytes};
use super::lock;
use crate::files::TemplateFiles;
use crate::inputs::{ContentSource, RenderInputs};
use crate::people::PeopleUsed;
use crate::render::{self, CurrentFile, NumberCheck};
use crate::template::{Compiled, Execution, Rewritten, Template};
use crate::{RenderError, TemplateImportError, TemplateMeta, TemplateOrigin};

/// Maximum estimated memory of the versions that one child keeps compiled.
const MAX_CHILD_CACHE_BYTES: usize = 64 * 1024 * 1024;

static CHILD_CACHE: LazyLock<Mutex<LruCache<Template>>> =
    LazyLock::new(|| Mutex::new(LruCache::new(MAX_CHILD_CACHE_BYTES)));

/// What the server needs to know about a version to validate requests.
#[derive(Serialize, Deserialize)]
pub struct Summary {
    version: String,
    meta: TemplateMeta,
    locale_folders: BTreeMap<String, String>,
    variables: BTreeMap<String, Vec<String>>,
    uses_recipient_links: bool,
}

impl Summary {
    pub fn of(template: &Template) -> Self {
        Self {
            version: template.version.clone(),
            meta: template.meta.clone(),
            locale_folders: template.locale_folders.clone(),
            variables: template.compiled().variables.clone(),
            uses_recipient_links: template.compiled().uses_recipient_links,
        }
    }

    /// Stands in for a version that was saved under higher limits. It can still be read and replaced, and each attempt
    /// to render it reports the limit.
    fn unknown(version: &str) -> Self {
        Self {
            version: version.to_owned(),
            meta: TemplateMeta { channels: ChannelKind::ALL.to_vec(), ..TemplateMeta::default() },
            locale_folders: BTreeMap::new(),
            variables: BTreeMap::new(),
            uses_recipient_links: false,
        }
    }

    pub fn into_template(self, files: TemplateFiles, execution: Execution) -> Template {
        let Self { version, meta, locale_folders, variables, uses_recipient_links } = self;
        let environment = Environment::empty();
        let people_used = PeopleUsed::new(&variables, &files);
        Template {
            files,
            version,
            meta,
            origin: TemplateOrigin::Folder,
            layout_problem: None,
            warnings: Vec::new(),
            compiled: Compiled {
                environment,
                variables,
                variable_origins: BTreeMap::new(),
                uses_recipient_links,
                people_used,
            }
            .into(),
            rewritten: Rewritten::default(),
            execution,
            inline_images: BTreeMap::new(),
            locale_folders,
        }
    }
}

/// Compiles a stored version in the sandbox, and returns the server's side of it.
pub async fn load(
    sandbox: &Sandbox,
    tenant: &str,
    version: &str,
    files: TemplateFiles,
) -> Result<Template, TemplateImportError> {
    // Urgent, because a login code may be among the messages that wait for this version.
    let requester = Requester { tenant, purpose: Purpose::Authoring, is_urgent: true };
    let json = to_json(&files);
    let job = LoadTemplate { version: version.to_owned() };
    match sandbox.run(requester, job, Some(Arc::new(move || json.clone()))).await {
        Ok(Some(summary)) => Ok(summary.into_template(files, Execution::Sandbox(sandbox.clone()))),
        Ok(None) => Err(TemplateImportError::Invalid(Vec::new())),
        Err(error) if error.is_limit() => Ok(Summary::unknown(version).into_template(files, Execution::Refused(error))),
        Err(error) => {
            Err(TemplateImportError::Retryable(StoreError::Unavailable(format!("a template {error}").into())))
        }
    }
}

pub async fn render(
    sandbox: &Sandbox,
    requester: Requester<'_>,
    template: Arc<Template>,
    job: RenderTemplate,
) -> Result<RenderedContent, RenderError> {
    let attached_template = template.clone();
    let files: Attachment = Arc::new(move || to_json(&attached_template.files));
    sandbox.run(requester, job, Some(files)).await.map_err(|error| to_render_error(&template, &error))?
}

pub fn to_render_error(template: &Template, error: &JobError) -> RenderError {
    RenderError::from_job_error(error, format!("rendering {error}")).in_file(&template.files.name)
}

fn to_json(files: &TemplateFiles) -> Arc<[u8]> {
    // The files contain only strings and numbers, so serializing them cannot fail.
    serde_json::to_vec(files).unwrap_or_default().into()
}

/// In a child: returns a cached version, or compiles the job's attachment.
fn cached_template(version: &str, io: &mut dyn JobIo) -> Option<Arc<Template>> {
    if let Some(template) = lock(&CHILD_CACHE).get(version) {
        return Some(template);
    }
    let files: TemplateFiles = serde_json::from_slice(&io.attachment()).ok()?;
    let bytes = estimated_bytes(&files);
    let template = Arc::new(Template::compile(files).ok()?);
    lock(&CHILD_CACHE).insert(version, template.clone(), bytes);
    io.restart_cpu_timer();
    Some(template)
}

#[derive(Serialize, Deserialize)]
pub struct LoadTemplate {
    version: String,
}

impl Job for LoadTemplate {
    const NAME: &'static str = "load";
    /// `None` if the version does not compile.
    type Output = Option<Summary>;

    fn cpu_limit(configured: Duration) -> Duration {
        configured
    }

    fn run(self, io: &mut dyn JobIo) -> Self::Output {
        cached_template(&self.version, io).map(|template| Summary::of(&template))
    }
}

#[derive(Serialize, Deserialize)]
pub struct RenderTemplate {
    inputs: RenderInputs,
    channel: ChannelKind,
    slot: String,
    number_check: NumberCheck,
}

impl RenderTemplate {
    /// Leaves out the request's envelope, whose attachments can be large. The server adds it to the result.
    pub fn new(inputs: &RenderInputs, channel: ChannelKind, slot: &str, number_check: NumberCheck) -> Self {
        let mut inputs = inputs.clone();
        if let ContentSource::Template { envelope, .. } = &mut inputs.source {
            *envelope = None;
        }
        Self { inputs, channel, slot: slot.to_owned(), number_check }
    }
}

impl Job for RenderTemplate {
    const NAME: &'static str = "render";
    type Output = Result<RenderedContent, RenderError>;

    fn cpu_limit(configured: Duration) -> Duration {
        configured / 2
    }

    fn run(self, io: &mut dyn JobIo) -> Self::Output {
        let Self { inputs, channel, slot, number_check } = self;
        let template = inputs.source.template_ref().and_then(|template| cached_template(&template.version, io));
        render::render_content(&inputs, channel, &slot, template.as_deref(), &CurrentFile::default(), number_check)
    }
}
