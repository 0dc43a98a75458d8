//! The `send` step: an ordinary notification under an id that derives from the run and the step's name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_accept::Intake;
use belfry_accept::channels::unusable_channel_reason;
use belfry_accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::StoredRecipients;
use belfry_accept::templates::LoadedTemplates;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, MAX_BATCH_ITEMS};
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::rollout::RolloutHandle;
use belfry_core::records::{Records, Result};
use belfry_domain::notification::{Collapse, SkippedChannels};
use belfry_domain::workflow::{ActionResult, RunError, SendStep, StepKind};
use belfry_domain::{Lane, NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_request::json::{Node, Value, parse};
use futures::future::join_all;
use futures::{StreamExt as _, stream};
use serde_json::json;

use super::preparation::SendPreparer;
use super::progress::{MIN_OUTCOME_CHECK_DELAY, ProgressReader};
use super::record::ActiveRun;
use crate::triggers::attachments::TriggerAttachments;
use crate::triggers::labels::Labels;
use crate::triggers::record::{Program, Trigger, TriggerContent};

const SENDS_BETWEEN_YIELDS: usize = 4;

pub(super) struct PendingSend {
    pub run: ActiveRun,
    pub step: u8,
    pub id: NotificationId,
    pub collapse: Option<Collapse>,
    pub expires_at: Option<UnixMs>,
    /// When the class's expiry ends, if it counts from before the notification is accepted.
    pub class_deadline: Option<UnixMs>,
    /// Whether the run was leased during the hold after a restore.
    pub is_after_restore: bool,
}

impl PendingSend {
    /// Whether the step has been runnable for less than `period`.
    pub fn is_within(&self, period: Duration, now: UnixMs) -> bool {
        let runnable_at = self.run.record.saved.as_ref().and_then(super::record::Run::runnable_at);
        runnable_at.is_some_and(|since| now.since(since) < period)
    }

    /// Returns the step's name and what it sends.
    pub fn send_step(&self) -> Option<(&str, &SendStep)> {
        let step = self.run.trigger.workflow.step(self.step)?;
        let StepKind::Send(send) = &step.kind else { return None };
        Some((&step.name, send))
    }
}

/// Returns a batch's items as templates and conditions see them.
pub(crate) fn items_json(items: &[Arc<Trigger>]) -> String {
    let items: Vec<String> = items.iter().map(|item| item_json(&item.content, item.state.started_at())).collect();
    format!("[{}]", items.join(","))
}

pub(crate) fn item_json(content: &TriggerContent, at: UnixMs) -> String {
    format!(r#"{{"at":"{}","actor":{},"data":{}}}"#, rfc3339(at), json!(content.actor), content.data)
}

/// The notification request of one step, for one recipient.
pub(crate) struct StepRequest<'a> {
    pub content: &'a TriggerContent,
    pub labels: &'a Labels,
    pub send: &'a SendStep,
    /// The request's `to` object, as JSON text.
    pub to: String,
    /// After a batch step: the items as JSON text, and their number.
    pub items: Option<(String, usize)>,
    pub collapse: Option<&'a Collapse>,
    pub expires_at: Option<UnixMs>,
}

impl StepRequest<'_> {
    /// Builds the request and passes its JSON to `validate`. If only some of the step's channels have an address and a
    /// provider, the request is built again without the others, which `validate` also gets.
    pub async fn validate_with<T, F: Future<Output = T>>(
        &self,
        validate: impl Fn(String, SkippedChannels) -> F,
        problems_of: fn(&T) -> &[FieldProblem],
    ) -> T {
        let all_channels: Vec<&String> = self.send.channels.iter().collect();
        let validation_result = validate(self.to_json(&all_channels), SkippedChannels::new()).await;
        let to_skipped_channel = |problem: &FieldProblem| {
            let index: usize = problem.pointer.strip_prefix("/channels/")?.parse().ok()?;
            Some((self.send.channels.get(index)?.clone(), unusable_channel_reason(problem)?))
        };
        let skipped: SkippedChannels = problems_of(&validation_result).iter().filter_map(to_skipped_channel).collect();
        if skipped.is_empty() || all_channels.iter().all(|channel| skipped.contains_key(*channel)) {
            return validation_result;
        }
        let usable_channels: Vec<&String> =
            all_channels.into_iter().filter(|channel| !skipped.contains_key(*channel)).collect();
        validate(self.to_json(&usable_channels), skipped).await
    }

    /// Builds the request by concatenating JSON text, because parsing the data could round its numbers.
    fn to_json(&self, channels: &[&String]) -> String {
        let mut members = vec![("class", json!(self.send.class).to_string()), ("to", self.to.clone())];
        if !channels.is_empty() {
            members.push(("channels", json!(channels).to_string()));
        }
        members.extend(self.send.category.as_ref().map(|category| ("category", json!(category).to_string())));
        let attachments = self.content.attachments.as_ref().and_then(|files| files.json_for(self.send, channels));
        let copies = self.content.copies.iter().flat_map(|copies| copies.members_for(self.send, channels));
        let mut envelope = Vec::from_iter(copies);
        envelope.extend(attachments.map(|json| ("attachments", json.clone())));
        if !envelope.is_empty() {
            members.push(("content", json_object(envelope)));
        }
        for label in self.labels.members() {
            members.push(label);
        }
        members.extend(self.content.brand_id().map(|brand| ("brand", json!(brand).to_string())));
        if let Some(Collapse { key, version }) = self.collapse {
            // Data may have control characters, which a request's key may not.
            members.push(("collapse", json!(key.replace(char::is_control, "\u{fffd}")).to_string()));
            members.extend(version.map(|version| ("version", version.to_string())));
        }
        members.extend(self.expires_at.map(|at| ("expires_at", json!(rfc3339(at)).to_string())));
        if !self.send.template.is_empty() {
            let data = match &self.items {
                Some((items, count)) => format!(r#"{{"items":{items},"count":{count}}}"#),
                None => self.content.data.clone(),
            };
            members.extend([("template", json!(self.send.template).to_string()), ("data", data)]);
        }
        if let Program::Notification(notification) = &self.content.program {
            members.extend(notification.members.iter().map(|(name, json)| (name.as_str(), json.clone())));
        }
        json_object(members)
    }
}

/// Builds the text of an object from the names of its members, which need no escaping, and their JSON texts.
pub(crate) fn json_object<'a>(members: impl IntoIterator<Item = (&'a str, String)>) -> String {
    let mut object = String::from("{");
    for (name, json) in members {
        object.extend([if object.len() > 1 { ",\"" } else { "\"" }, name, "\":", &json]);
    }
    object + "}"
}

/// Parses a step's request. It is built from valid JSON, so this should not fail. Validation rejects the `null` fallback.
pub(crate) fn parse_step_request(json: &str) -> Node<'_> {
    parse(json.as_bytes()).unwrap_or(Node { raw: "null", value: Value::Null })
}

/// Prepares and submits the notifications of `send` steps.
pub(crate) struct Sends {
    pub attachments: Arc<TriggerAttachments>,
    pub progress: Arc<ProgressReader>,
    pub intake: Arc<dyn Intake>,
    pub loader: Arc<ReferenceLoader>,
    pub rollout: Arc<RolloutHandle>,
    pub records: Arc<Records>,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub recipients: Arc<dyn RecipientStore>,
    pub clock: Arc<dyn Clock>,
}

impl Sends {
    /// Accepts the notifications, and returns the runs whose step has a result. The others are retried when their lease
    /// expires. Adds the lanes of new deliveries to `lanes`.
    pub(super) async fn accept_sends(&self, sends: Vec<PendingSend>, lanes: &mut Vec<Lane>) -> Vec<ActiveRun> {
        let mut by_caller: BTreeMap<[String; 3], Vec<PendingSend>> = BTreeMap::new();
        for send in sends {
            let Caller { tenant, environment, key_id, .. } = send.run.trigger.caller();
            by_caller.entry([tenant, environment, key_id]).or_default().push(send);
        }
        let mut accepts = Vec::new();
        for mut sends in by_caller.into_values() {
            while !sends.is_empty() {
                let batch: Vec<PendingSend> = sends.drain(..sends.len().min(MAX_BATCH_ITEMS)).collect();
                accepts.push(self.accept_batch(batch));
            }
        }
        let mut runs = Vec::new();
        for result in join_all(accepts).await {
            match result {
                Ok((batch_runs, batch_lanes)) => {
                    runs.extend(batch_runs);
                    lanes.extend(batch_lanes);
                }
                Err(error) => self.records.report(error),
            }
        }
        runs
    }

    /// Accepts notifications of one caller.
    async fn accept_batch(&self, mut sends: Vec<PendingSend>) -> Result<(Vec<ActiveRun>, Vec<Lane>)> {
        let Some(caller) = sends.first().map(|send| send.run.trigger.caller()) else { return Ok(Default::default()) };
        let epoch = self.loader.loss_gate.epoch();
        let (recipients, templates) = match self.load_send_inputs(&caller, &sends).await {
            Err(StoreError::Corrupt(_)) => {
                sends = self.retain_loadable_sends(&caller, sends).await;
                self.load_send_inputs(&caller, &sends).await?
            }
            inputs => inputs?,
        };
        let mut prepared = Vec::with_capacity(sends.len());
        let mut refusals = Vec::new();
        let preparer = SendPreparer {
            intake: &*self.intake,
            rollout: &self.rollout,
            clock: &*self.clock,
            policy: (self.progress.policy)(),
            caller: &caller,
            recipients,
            templates,
            stand_in_results: None,
        };
        let prepare = |mut send: PendingSend| async { (preparer.prepare(&mut send).await, send) };
        let mut preparations = stream::iter(sends).map(prepare).buffered(MAX_CONCURRENT_RENDERS).enumerate();
        while let Some((index, (candidate, send))) = preparations.next().await {
            // Yield regularly: preparing all these sends takes as long as serving many API requests, and sockets may
            // not be polled until this task yields.
            if (index + 1) % SENDS_BETWEEN_YIELDS == 0 {
                tokio::task::yield_now().await;
            }
            let Some(mut candidate) = candidate else { continue };
            if let Some(deadline) = send.class_deadline {
                // Setting `expires_at` instead would override quiet hours and prevent a redrive.
                candidate.expire_deliveries_by(deadline);
            }
            if candidate.problems().is_empty() {
                prepared.push((send, candidate));
            } else {
                refusals.push((send, candidate.problems().to_vec()));
            }
        }
        refusals.extend(self.remove_sends_with_lost_profiles(&mut prepared, &preparer.recipients).await);
        let (valid_sends, candidates): (Vec<_>, Vec<_>) =
            prepared.into_iter().map(|(send, candidate)| ((send, candidate.lanes()), candidate)).unzip();
        let mut runs = Vec::with_capacity(valid_sends.len() + refusals.len());
        let mut lanes = Vec::new();
        for ((send, send_lanes), outcome) in valid_sends.into_iter().zip(self.intake.accept(&caller, candidates).await?)
        {
            match outcome {
                AcceptOutcome::Refused(refusal) => refusals.push((send, refusal.errors)),
                AcceptOutcome::Created(_) => {
                    lanes.extend(send_lanes);
                    runs.push(self.record_result(send.run, ActionResult::Accepted));
                }
                AcceptOutcome::Mismatch { .. } => runs.push(self.handle_id_conflict(send).await?),
                AcceptOutcome::Replayed(_) | AcceptOutcome::Remembered(_) => {
                    runs.push(self.record_result(send.run, ActionResult::Accepted));
                }
            }
        }
        runs.extend(self.handle_refusals(refusals, &preparer.recipients, epoch).await?);
        Ok((runs, lanes))
    }

    pub(super) async fn load_send_inputs(
        &self,
        caller: &Caller,
        sends: &[PendingSend],
    ) -> Result<(StoredRecipients, LoadedTemplates)> {
        for send in sends {
            if let Some((_, step)) = send.send_step() {
                self.attachments.load_attachments(&send.run.trigger, step).await?;
            }
        }
        let recipient_ids: BTreeSet<String> = sends.iter().map(|send| send.run.recipient().to_owned()).collect();
        let recipients = self.loader.load_stored_recipients(caller, recipient_ids).await?;
        let template_names: BTreeSet<&str> =
            sends.iter().filter_map(|send| Some(send.send_step()?.1.template.as_str())).collect();
        let template_names: BTreeSet<String> = template_names.into_iter().map(str::to_owned).collect();
        let templates = load_templates(&self.loader, caller, template_names).await?.with_render_cache();
        Ok((recipients, templates))
    }

    /// Omits and reports the sends whose inputs cannot be loaded, so that they do not block the others.
    async fn retain_loadable_sends(&self, caller: &Caller, sends: Vec<PendingSend>) -> Vec<PendingSend> {
        let mut loadable_sends = Vec::new();
        for send in sends {
            match self.load_send_inputs(caller, std::slice::from_ref(&send)).await {
                Ok(_) => loadable_sends.push(send),
                Err(error) => self.records.report(error),
            }
        }
        loadable_sends
    }

    /// Records the result of a step whose notification id is already taken by a different request. Usually this step
    /// made that request earlier, when the recipient had other addresses, so the step counts as accepted. If an expired
    /// trigger with the same idempotency key made it, this step has sent nothing and fails.
    async fn handle_id_conflict(&self, send: PendingSend) -> Result<ActiveRun> {
        let (owner, trigger) = (send.run.trigger.state.owner(), &send.run.trigger.state);
        // An expired trigger's notifications are at least one deduplication window older than this trigger. Use half a
        // window as the cutoff, to allow for clock skew.
        let cutoff = trigger.created_at.minus(trigger.window / 2);
        let record = self.deliveries.read(&owner, send.id).await?;
        let is_from_expired_trigger = record.is_some_and(|record| record.notification.created_at < cutoff);
        let result =
            if is_from_expired_trigger { ActionResult::Failed(RunError::Refused) } else { ActionResult::Accepted };
        Ok(self.record_result(send.run, result))
    }

    pub(super) fn record_result(&self, mut run: ActiveRun, result: ActionResult) -> ActiveRun {
        let now = self.clock.now();
        run.record.value.state.apply(result, now);
        if result == ActionResult::Accepted && run.trigger.workflow.reads_progress() {
            self.progress.schedule_progress_check(&mut run, now);
            // If the step was repeated, the message may have changed already, and has then woken the run.
            if run.record.value.woken_at.is_some() || run.awaits_outcome_of(run.state().next_step() - 1) {
                run.check_progress_by(now.plus(MIN_OUTCOME_CHECK_DELAY));
            }
        }
        run
    }
}

/// Loads the caller's published versions of these templates. A step with inline content has the empty name.
pub(crate) async fn load_templates(
    loader: &ReferenceLoader,
    caller: &Caller,
    mut template_names: BTreeSet<String>,
) -> Result<LoadedTemplates> {
    template_names.remove("");
    loader.load_templates(&caller.owner(), template_names).await
}
