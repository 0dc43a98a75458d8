//! Triggers and cancels workflows, and reads their runs.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{Client, Error, Items, Request};

/// A request to run a workflow once for each person in an audience. It needs at least one topic or recipient.
#[derive(Clone, Default)]
#[must_use]
pub struct Trigger {
    topics: Vec<String>,
    recipients: Vec<Value>,
    excluded: Vec<String>,
    fields: Map<String, Value>,
}

impl Trigger {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a topic's subscribers to the audience.
    pub fn topic(mut self, topic: &str) -> Self {
        self.topics.push(topic.to_owned());
        self
    }

    /// Adds a recipient to the audience.
    pub fn recipient(mut self, id: &str) -> Self {
        self.recipients.push(id.into());
        self
    }

    /// Adds a recipient whose `profile`, an object with `id`, is merged into the stored one.
    pub fn recipient_profile(mut self, profile: Value) -> Self {
        self.recipients.push(profile);
        self
    }

    /// Like [`Self::actor`], with a profile as for [`Self::recipient_profile`].
    pub fn actor_profile(self, profile: Value) -> Self {
        self.with_field("actor", profile)
    }

    /// Excludes a recipient from the audience.
    pub fn exclude(mut self, id: &str) -> Self {
        self.excluded.push(id.to_owned());
        self
    }

    /// Names the recipient who caused the event. They are excluded from the audience.
    pub fn actor(self, id: &str) -> Self {
        self.with_field("actor", id.into())
    }

    /// Sets the data for the workflow's templates and conditions: a JSON object.
    pub fn data(self, data: Value) -> Self {
        self.with_field("data", data)
    }

    pub fn brand(self, id: &str) -> Self {
        self.with_field("brand", id.into())
    }

    /// Sets the key for [`Client::cancel_workflow`].
    pub fn cancel_key(self, key: &str) -> Self {
        self.with_field("cancel_key", key.into())
    }

    /// Cancels the earlier triggers with the same [`Self::cancel_key`], and their unsent messages.
    pub fn replace(self) -> Self {
        self.with_field("replace", true.into())
    }

    /// With [`Self::replace`], orders the triggers of the cancel key by this number instead of by their arrival. One
    /// that arrives after a higher one is [superseded](Triggered::superseded).
    pub fn sequence(self, sequence: i64) -> Self {
        self.with_field("sequence", sequence.into())
    }

    /// Starts the runs at this time, and reads the topics then. Until then, the trigger can be replaced and cancelled.
    pub fn start_at(self, time: Timestamp) -> Self {
        self.with_field("start_at", time.to_string().into())
    }

    /// Sets the `reference` of the trigger's notifications, by which you can find them.
    pub fn reference(self, reference: &str) -> Self {
        self.with_field("reference", reference.into())
    }

    /// Sets the `group` of the trigger's notifications, by which you can find and cancel them.
    pub fn group(self, group: &str) -> Self {
        self.with_field("group", group.into())
    }

    /// Sets the `scope` of the trigger's notifications, which caps use.
    pub fn scope(self, scope: &str) -> Self {
        self.with_field("scope", scope.into())
    }

    /// Sets the `metadata` of the trigger's notifications: a JSON object.
    pub fn metadata(self, metadata: Value) -> Self {
        self.with_field("metadata", metadata)
    }

    /// Sends a copy of each email to this address. The trigger must have exactly one recipient.
    pub fn cc(self, address: &str) -> Self {
        self.with_item("cc", address.into())
    }

    /// Like [`Self::cc`], but the emails do not show the address.
    pub fn bcc(self, address: &str) -> Self {
        self.with_item("bcc", address.into())
    }

    /// Skips the recipients whose inline profile is invalid, instead of refusing the trigger.
    pub fn partial(self) -> Self {
        self.with_field("partial", true.into())
    }

    /// Attaches a file to each of the trigger's emails.
    pub fn attach(self, filename: &str, content_type: &str, content: &[u8]) -> Self {
        let file = json!({"filename": filename, "content_type": content_type, "base64": STANDARD.encode(content)});
        self.with_item("attachments", file)
    }

    fn with_item(mut self, name: &str, item: Value) -> Self {
        if let Value::Array(items) = self.fields.entry(name).or_insert_with(|| json!([])) {
            items.push(item);
        }
        self
    }

    fn with_field(mut self, name: &str, value: Value) -> Self {
        self.fields.insert(name.to_owned(), value);
        self
    }

    /// Omits empty lists, as the other SDKs do, so that the server deduplicates the same trigger across SDKs.
    fn to_json(&self) -> Value {
        let non_empty_field = |name: &str, items: Value| (items != json!([])).then(|| (name.to_owned(), items));
        let audience = non_empty_field("topics", json!(self.topics))
            .into_iter()
            .chain(non_empty_field("recipients", json!(self.recipients)));
        let mut body = self.fields.clone();
        body.insert("to".to_owned(), Value::Object(audience.collect()));
        body.extend(non_empty_field("exclude", json!(self.excluded)));
        Value::Object(body)
    }
}

/// A trigger that the server has stored durably.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Triggered {
    pub id: String,
    pub workflow: String,
    pub version: String,
    pub created_at: Timestamp,
    pub sequence: Option<i64>,
    /// Whether a higher sequence, or a cancellation with the same, had arrived first. The trigger sends nothing.
    #[serde(default)]
    pub superseded: bool,
    /// Whether the server already had this trigger, possibly from an earlier attempt of the same call.
    #[serde(skip)]
    pub replayed: bool,
    /// URL of the region that holds the trigger, for [`Client::at`].
    #[serde(skip)]
    pub home: String,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct TriggerStatus {
    pub id: String,
    pub workflow: String,
    /// `scheduled`, `fanning_out`, `running`, `failed`, `done` or `cancelled`.
    pub state: String,
    /// The number of runs by state.
    pub runs: BTreeMap<String, u64>,
    pub reference: Option<String>,
    pub group: Option<String>,
    pub scope: Option<String>,
    pub metadata: Option<Map<String, Value>>,
    /// The remaining fields, as described in the OpenAPI document.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// One recipient's run of a workflow.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Run {
    pub id: String,
    pub recipient: String,
    pub state: String,
    pub steps: Vec<RunStep>,
    /// The remaining fields, as described in the OpenAPI document.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct RunStep {
    pub name: String,
    pub outcome: String,
    /// A human-readable description of the outcome and its reason.
    pub sentence: String,
    /// The id of the notification that the step created.
    pub notification: Option<String>,
}

/// The result of cancelling a workflow's runs.
#[derive(Clone, Copy, Debug, Deserialize)]
#[non_exhaustive]
pub struct WorkflowCancellation {
    /// Number of triggers that have the cancel key.
    pub triggers: u64,
    /// Number of those triggers that were still creating runs. The cancellation also covers their remaining runs.
    pub unfinished_fan_outs: u64,
    pub runs_cancelled: u64,
    pub batch_items_removed: u64,
    /// Runs that the server will end in the background.
    pub runs_pending: u64,
    pub runs_already_ended: u64,
    /// Unsent notifications that are cancelled too.
    #[serde(default)]
    pub messages_cancelled: u64,
    /// Notifications that are being sent at this moment. No further attempt follows.
    #[serde(default)]
    pub messages_in_flight: u64,
    /// Notifications that may already have arrived.
    #[serde(default)]
    pub messages_already_sent: u64,
}

/// Something that a recipient's runs may wait for in a `wait_for` step.
#[derive(Clone)]
#[must_use]
pub struct WorkflowEvent(Value);

impl WorkflowEvent {
    pub fn new(event: &str, recipient: &str) -> Self {
        Self(json!({"event": event, "recipient": recipient}))
    }

    /// Sets the JSON object that later steps read as `steps.NAME.data`.
    pub fn data(mut self, data: Value) -> Self {
        self.0["data"] = data;
        self
    }

    /// Limits the event to the triggers with this cancel key.
    pub fn cancel_key(mut self, key: &str) -> Self {
        self.0["cancel_key"] = key.into();
        self
    }
}

/// An event that the server has stored durably.
#[derive(Clone, Copy, Debug, Deserialize)]
#[non_exhaustive]
pub struct WorkflowEventReceipt {
    /// Number of unfinished triggers that it counts for.
    pub triggers: u64,
    /// Whether the server already had this event.
    #[serde(skip)]
    pub replayed: bool,
}

impl Client {
    /// Triggers a workflow. `key` identifies the event, such as `comment-9`, and must be the same on every retry.
    ///
    /// # Errors
    /// After any error it is safe to send the same trigger again under the same key.
    pub async fn trigger(&self, workflow: &str, key: &str, trigger: &Trigger) -> Result<Triggered, Error> {
        self.post_trigger(&["workflows", workflow, "trigger"], key, &trigger.to_json()).await
    }

    pub(crate) async fn post_trigger(&self, path: &[&str], key: &str, body: &Value) -> Result<Triggered, Error> {
        let response = self.call(&Request::new(Method::POST, path).key(key).json(body)).await?;
        let replayed = response.replayed();
        let triggered = response.json()?;
        Ok(Triggered { replayed, home: response.home, ..triggered })
    }

    /// Sends an event to the recipient's runs of earlier triggers. `key` must be the same on every retry.
    ///
    /// # Errors
    /// After any error it is safe to send the same event again under the same key.
    pub async fn send_workflow_event(
        &self,
        workflow: &str,
        key: &str,
        event: &WorkflowEvent,
    ) -> Result<WorkflowEventReceipt, Error> {
        let response =
            self.call(&Request::new(Method::POST, &["workflows", workflow, "events"]).key(key).json(&event.0)).await?;
        Ok(WorkflowEventReceipt { replayed: response.replayed(), ..response.json()? })
    }

    /// Cancels the runs of the triggers that have `cancel_key`: those of `recipients`, or all if that is `None`.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn cancel_workflow(
        &self,
        workflow: &str,
        cancel_key: &str,
        recipients: Option<&[&str]>,
    ) -> Result<WorkflowCancellation, Error> {
        let mut body = json!({ "cancel_key": cancel_key });
        if let Some(recipients) = recipients {
            body["recipients"] = json!(recipients);
        }
        self.post_cancellation(workflow, &body).await
    }

    /// Cancels the triggers with `cancel_key` whose [sequence](Trigger::sequence) is at most `sequence`, with their
    /// unsent messages, whether they have arrived yet or not. Earlier triggers without a sequence are cancelled too.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn cancel_workflow_through(
        &self,
        workflow: &str,
        cancel_key: &str,
        sequence: i64,
    ) -> Result<WorkflowCancellation, Error> {
        self.post_cancellation(workflow, &json!({ "cancel_key": cancel_key, "sequence": sequence })).await
    }

    async fn post_cancellation(&self, workflow: &str, body: &Value) -> Result<WorkflowCancellation, Error> {
        let request = Request::new(Method::POST, &["workflows", workflow, "cancel"]).repeatable();
        self.call(&request.json(body)).await?.json()
    }

    /// Lists the triggers that have `cancel_key` and were not replaced, newest first.
    pub fn triggers_with_cancel_key(&self, workflow: &str, cancel_key: &str) -> Items<Triggered> {
        self.list(Request::new(Method::GET, &["workflows", workflow, "triggers"]).query("cancel_key", cancel_key))
    }

    /// # Errors
    /// Same as [`Self::call`]. The code is also `not_found` if the trigger is in another region: see [`Self::at`].
    pub async fn read_trigger(&self, id: &str) -> Result<TriggerStatus, Error> {
        self.call(&Request::new(Method::GET, &["triggers", id])).await?.json()
    }

    /// Lists a trigger's runs.
    pub fn runs(&self, trigger_id: &str) -> Items<Run> {
        self.list(Request::new(Method::GET, &["triggers", trigger_id, "runs"]))
    }

    /// Lists one run for each person whom a trigger has reached on no channel. Its `more["unreached"]` says why.
    pub fn unreached_runs(&self, trigger_id: &str) -> Items<Run> {
        self.list(Request::new(Method::GET, &["triggers", trigger_id, "runs"]).query("reached", "false"))
    }

    /// # Errors
    /// Same as [`Self::read_trigger`].
    pub async fn read_run(&self, id: &str) -> Result<Run, Error> {
        self.call(&Request::new(Method::GET, &["runs", id])).await?.json()
    }
}
