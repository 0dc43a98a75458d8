//! The endpoint that plays a definition in virtual time and renders its messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use belfry_accept::content_check::ContentCheck;
use belfry_core::brand::{Brand, DEFAULT_BRAND};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::ChannelKind;
use belfry_domain::workflow::{RunEnd, SendStep, Workflow, explain_run};
use belfry_domain::zone::Zone;
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use belfry_templates::TemplateCatalog;
use belfry_templates::preview::{PreviewOptions, render_channels};
use belfry_workflows::definitions::{category_classes, class_channels, parse_workflow, reference_problems};
use belfry_workflows::scenario::{PlayError, PlayedMessage, PlayedRun, Report, Scenario, play_sandboxed};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::definitions::WorkflowName;
use super::drafts::{definition_to_try, document};
use super::request::{RUN_PARAMETERS, ReadOptions, TimeZoneParameter};
use super::run_view::{RunStep, format_sentence_time};
use super::validation::in_definition;
use crate::annotations::PreviewProblems;
use crate::offload::poll_on_blocking_pool;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates};
use crate::request::body::MAX_BODY_BYTES;
use crate::state::{Api, SharedApi};
use crate::templates::request::{read_catalog, read_record};
use crate::templates::view::PreviewedMessage;

const MAX_RUNS: usize = 100;
/// Every message can hold a copy of the scenario's data. A large scenario gets fewer runs, to stay near this size.
const MAX_DATA_BYTES: usize = 4 * 1024 * 1024;
const MAX_RENDERED_MESSAGES: usize = 50;
const MAX_RENDERED_BYTES: usize = 4 * 1024 * 1024;
const TIMEOUT: Duration = Duration::from_secs(20);

request! {
    /// What to play.
    struct NewWorkflowPlay {
        /// Defaults to the draft, or else to the live version.
        definition: Option<Value> = document(),
        /// A scenario as for `belfry workflows test`, of at most 64 KiB and 100 runs.
        scenario: Option<Value> = document().required(),
        /// If true, renders each template's most recently saved version instead of the live one.
        template_drafts: Option<bool> = boolean(),
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct WorkflowPlay {
    #[schema(format = DateTime)]
    start: String,
    /// In chronological order.
    messages: Vec<WorkflowPlayMessage>,
    runs: Vec<WorkflowPlayRun>,
    /// Missing templates, refused triggers, failed runs, messages that do not render and unmet expectations.
    problems: Vec<String>,
    notes: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct WorkflowPlayMessage {
    #[schema(format = DateTime)]
    at: String,
    recipient: String,
    step: String,
    template: String,
    /// The number of items, after a batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    count: Option<usize>,
    /// Empty after the first 50 messages or 4 MiB.
    previews: Vec<PreviewedMessage>,
}

#[derive(Serialize, ToSchema)]
struct WorkflowPlayRun {
    recipient: String,
    /// How the run ended, as in a real run.
    state: &'static str,
    steps: Vec<RunStep>,
}

impl WorkflowPlayRun {
    fn new(workflow: &Workflow, run: PlayedRun, zone: Option<&Zone>) -> Self {
        let steps = explain_run(workflow, &run.state, &|at| format_sentence_time(at, zone));
        Self {
            state: run.state.end().map_or("waiting", RunEnd::name),
            steps: steps.into_iter().map(|step| RunStep::new(&run.state, step)).collect(),
            recipient: run.recipient,
        }
    }
}

/// Play a workflow
///
/// Runs a scenario in virtual time, and returns who would get which message when. Nothing is stored, sent or fetched,
/// and opt-outs and caps do not apply. Requires a key with `templates`.
#[utoipa::path(
    post,
    path = "/v1/workflows/{name}/play",
    tag = "workflows",
    operation_id = "play_workflow",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        TimeZoneParameter
    ),
    request_body = NewWorkflowPlay,
    responses((status = 200, description = "The messages and runs.", body = WorkflowPlay), PreviewProblems),
    security(("key" = []))
)]
pub(crate) async fn play(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    WorkflowName(name): WorkflowName,
    request: Request,
) -> Result<Json<WorkflowPlay>, Problem> {
    let zone = ReadOptions::from_uri(request.uri(), RUN_PARAMETERS)?.time_zone;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let owner = auth.caller.owner();
    let turn = api.take_turn(&owner.tenant, "play").await?;
    let work = async move {
        let _turn = turn;
        let request = body.parse(|request: NewWorkflowPlay, _| Some(request))?;
        play_and_render(&api, &owner, &name, request, zone.as_ref()).await
    };
    let result = tokio::time::timeout(TIMEOUT, poll_on_blocking_pool(Box::pin(work))).await;
    result
        .map_err(|_| Problem::new(Code::Busy, "The play timed out. Try again, or use fewer events and recipients."))?
        .map(Json)
}

async fn play_and_render(
    api: &Api,
    owner: &Owner,
    name: &str,
    request: NewWorkflowPlay,
    zone: Option<&Zone>,
) -> Result<WorkflowPlay, Problem> {
    let invalid_definition = |problems| in_definition(Problem::invalid(problems));
    let invalid_scenario = |detail: String| Problem::invalid(vec![FieldProblem::new("/scenario", detail)]);
    let definition = definition_to_try(api, owner, name, request.definition).await?;
    let workflow = parse_workflow(name, &definition).map_err(invalid_definition)?;
    let catalog = api.call_store("category", api.directory.catalog(owner)).await?;
    let classes = category_classes(&workflow, &catalog.categories, &catalog.policy).map_err(invalid_definition)?;
    let workflow = workflow.with_classes(&classes);
    let document = request.scenario.unwrap_or_default();
    let mut scenario = Scenario::parse(&document).map_err(invalid_scenario)?;
    scenario.required_classes =
        catalog.policy.classes.keys().filter(|name| catalog.is_required(name)).cloned().collect();
    let max_runs = (MAX_DATA_BYTES / (document.to_string().len() * workflow.sends().count())).clamp(1, MAX_RUNS);
    let played =
        play_sandboxed(&workflow, &scenario, api.deps.services.loader.sandbox(), &owner.tenant, max_runs).await;
    let mut report = played.map_err(|error| match error {
        PlayError::Scenario(detail) => invalid_scenario(detail),
        PlayError::Sandbox(error) => Problem::new(Code::Busy, format!("An expression {error}.")),
    })?;
    let renderer = Renderer::load(api, owner, &workflow, request.template_drafts.unwrap_or(false)).await?;
    let missing =
        reference_problems(&workflow, &catalog.policy, &catalog.categories, &|name| &*renderer.templates[name]);
    report.problems.extend(missing.into_iter().map(|problem| problem.detail));
    let messages = renderer.render_all(&mut report).await?;
    Ok(WorkflowPlay {
        start: rfc3339(scenario.start),
        messages,
        runs: report.runs.into_iter().map(|run| WorkflowPlayRun::new(&workflow, run, zone)).collect(),
        problems: report.problems,
        notes: report.notes,
    })
}

struct Renderer<'a> {
    api: &'a Api,
    owner: &'a Owner,
    /// Has an entry for every template that the workflow names.
    templates: BTreeMap<String, Arc<TemplateCatalog>>,
}

impl<'a> Renderer<'a> {
    async fn load(api: &'a Api, owner: &'a Owner, workflow: &Workflow, uses_drafts: bool) -> Result<Self, Problem> {
        let mut templates = BTreeMap::new();
        for name in Vec::from_iter(workflow.sends().map(|(_, send)| send.template.clone())) {
            let record = read_record(api, owner, &name).await?.unwrap_or_default();
            let entry = record.draft().filter(|_| uses_drafts).or(record.live.as_ref());
            templates.insert(name, read_catalog(api, owner, entry).await?);
        }
        Ok(Self { api, owner, templates })
    }

    async fn render_all(&self, report: &mut Report) -> Result<Vec<WorkflowPlayMessage>, Problem> {
        report.drop_unused_actors(|name| self.templates.get(name).map(Arc::as_ref));
        let mut views = Vec::new();
        let mut bytes = 0;
        for message in std::mem::take(&mut report.messages) {
            let previews = if views.len() < MAX_RENDERED_MESSAGES && bytes < MAX_RENDERED_BYTES {
                self.render(&message, report).await?
            } else {
                report.add_note("the scenario is large, so its later messages were not rendered".to_owned());
                Vec::new()
            };
            bytes += serde_json::to_vec(&previews).map_or(0, |json| json.len());
            let PlayedMessage { at, recipient, step, send, count, .. } = message;
            views.push(WorkflowPlayMessage {
                at: rfc3339(at),
                recipient,
                step,
                template: send.template,
                count,
                previews,
            });
        }
        Ok(views)
    }

    async fn render(&self, message: &PlayedMessage, report: &mut Report) -> Result<Vec<PreviewedMessage>, Problem> {
        let name = &message.send.template;
        let catalog = &self.templates[name];
        let brand = self.api.directory.brands.get(self.owner, message.brand.as_deref().unwrap_or(DEFAULT_BRAND));
        let brand = self.api.call_store("brand", brand).await?.map(|brand| Box::new(Brand::clone(&brand)));
        if brand.is_none() && message.brand.is_some() {
            report.add_problem("a trigger's `brand` is not a stored brand".to_owned());
        }
        let omits_unsubscribe = !(self.api.deps.policy)().offers_unsubscribe(&message.send.class);
        let options = PreviewOptions { omits_unsubscribe, ..message.preview_options() };
        let mut previews = Vec::new();
        for channel in self.channels(&message.send) {
            match render_channels(&self.owner.tenant, catalog, name, &options, Some(channel), brand.clone()).await {
                Ok((_, rendered)) => previews.extend(rendered),
                Err(error) => report.add_problem(format!("step `{}` does not render: {error}", message.step)),
            }
        }
        for error in previews.iter().filter_map(|(_, rendered)| rendered.as_ref().err()) {
            report.add_render_error(message, error);
        }
        Ok(previews.into_iter().map(|preview| PreviewedMessage::new(name, preview)).collect())
    }

    /// Returns the channels for a recipient who has every kind of address. One push channel stands for all.
    fn channels(&self, send: &SendStep) -> Vec<ChannelKind> {
        let catalog = &self.templates[&send.template];
        let has_content = |channel: &ChannelKind| {
            catalog.meta(&send.template).is_some() && !catalog.template_lacks_channel(&send.template, *channel)
        };
        if send.channels.is_empty() {
            let channels = class_channels(&(self.api.deps.policy)(), &send.class).unwrap_or_default();
            return Vec::from_iter(channels.into_iter().find(has_content));
        }
        let mut channels = Vec::from_iter(send.channel_kinds().into_iter().filter(has_content));
        channels.dedup_by(|left, right| ChannelKind::PUSH.contains(left) && ChannelKind::PUSH.contains(right));
        channels
    }
}
