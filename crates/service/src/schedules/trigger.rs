//! Schedules that notify a topic or trigger a workflow. Each slot (a time at which the schedule is due) is one trigger,
//! whose id derives from the slot.

use belfry_core::ports::StoreError;
use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_domain::UnixMs;
use belfry_domain::workflow::{TriggerId, check_workflow_name};
use belfry_request::caller::Caller;
use belfry_request::fields::Problems;
use belfry_request::json::{Node, Value, parse};
use serde_json::json;

use super::request::NewSchedule;
use super::{FORBIDDEN_NOTIFICATION_MEMBERS, MAX_NOTIFICATION_BYTES};
use crate::workflows::{DerivedOutcome, DerivedTrigger, TriggerTarget, WorkflowHandle};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduledTrigger {
    is_topic: bool,
    /// The topic's or the workflow's name.
    name: String,
    /// The trigger's body, as JSON text.
    pub request: String,
}

impl ScheduledTrigger {
    /// Parses `topic` with `notification`, or `workflow` with `trigger`.
    pub(super) fn read(request: &mut NewSchedule<'_>, problems: &mut Problems) -> Option<Self> {
        let is_topic = !request.workflow.is_present();
        let name_member = if is_topic { "topic" } else { "workflow" };
        let conflicts = [
            ("/trigger", is_topic && request.trigger.is_some()),
            ("/topic", !is_topic && request.topic.is_present()),
            ("/notification", !is_topic && request.notification.is_some()),
        ];
        for (pointer, _) in conflicts.into_iter().filter(|(_, is_conflict)| *is_conflict) {
            problems.add(pointer, format!("cannot be combined with `{name_member}`"));
        }
        let name = if is_topic { request.topic.take(problems)? } else { request.workflow.take(problems)? };
        let name_error = match is_topic {
            true => (!is_valid_id(&name)).then(|| INVALID_ID_MESSAGE.to_owned()),
            false => check_workflow_name(&name).err(),
        };
        if let Some(detail) = name_error {
            problems.add(format!("/{name_member}"), detail);
        }
        let pointer = if is_topic { "/notification" } else { "/trigger" };
        let body = if is_topic { request.notification } else { request.trigger };
        let body = Node::from(problems.check(pointer, body.ok_or("is required"))?);
        for member in
            FORBIDDEN_NOTIFICATION_MEMBERS.iter().chain(&["start_at"]).filter(|member| body.member(member).is_some())
        {
            problems.add(
                format!("{pointer}/{member}"),
                "is not allowed in a schedule, which sets each run's timing and identity",
            );
        }
        if body.raw.len() > MAX_NOTIFICATION_BYTES {
            problems.add(pointer, format!("must be at most {MAX_NOTIFICATION_BYTES} bytes, got {}", body.raw.len()));
        }
        Some(Self { is_topic, name, request: body.raw.to_owned() })
    }

    /// Reads [`Schedule::notification`](belfry_core::ports::schedules::Schedule::notification). Returns `None` if it
    /// is an ordinary notification.
    #[must_use]
    pub fn from_stored(stored: &str) -> Option<Self> {
        let node = parse(stored.as_bytes()).ok()?;
        let (request, topic) = (node.member("request")?.raw.to_owned(), node.member("topic"));
        let name = topic.or_else(|| node.member("workflow"))?.text()?.to_owned();
        Some(Self { is_topic: topic.is_some(), name, request })
    }

    pub(crate) fn to_stored(&self) -> String {
        let kind = if self.is_topic { "topic" } else { "workflow" };
        format!(r#"{{"{kind}":{},"request":{}}}"#, json!(self.name), self.request)
    }

    #[must_use]
    pub fn target(&self) -> TriggerTarget<'_> {
        if self.is_topic { TriggerTarget::Topic(&self.name) } else { TriggerTarget::Workflow(&self.name) }
    }

    /// Converts a JSON pointer into the trigger's body to a pointer into the schedule's definition.
    #[must_use]
    pub fn definition_pointer(&self, pointer: &str) -> String {
        match self.is_topic {
            true => format!("/notification{pointer}"),
            false if pointer == "/workflow" => pointer.to_owned(),
            false => format!("/trigger{pointer}"),
        }
    }

    /// Submits the trigger of `slot`. Without a slot, only validates it.
    pub(super) async fn submit(
        &self,
        workflows: &WorkflowHandle,
        caller: &Caller,
        schedule_name: &str,
        slot: Option<UnixMs>,
        written_at: Option<UnixMs>,
    ) -> Result<(TriggerId, DerivedOutcome), StoreError> {
        let id = TriggerId::from_schedule_slot(
            &caller.tenant,
            &caller.environment,
            schedule_name,
            slot.unwrap_or(UnixMs(0)),
        );
        let trigger = DerivedTrigger {
            id,
            target: self.target(),
            body: Ok(self.request.as_str()),
            fingerprint_json: &self.request,
            intent_at: slot,
            // The schedule's `missed` policy decides how late a slot may be.
            accepts_expired: true,
            traceparent: None,
            written_at,
            dry_run: slot.is_none(),
        };
        Ok((id, workflows.get()?.submit_trigger(caller, trigger).await?))
    }

    /// Returns the trigger without any mention of `person`, or `None` if they were its whole audience.
    pub(crate) fn without_person(&self, person: &str) -> Option<Self> {
        let Ok(body) = parse(self.request.as_bytes()) else { return Some(self.clone()) };
        let is_person = |node: &Node<'_>| node.member("id").unwrap_or(node).text() == Some(person);
        let audience = || items_of(body.member("to"), "recipients").chain(items_of(body.member("to"), "topics"));
        let recipient_nodes = || items_of(body.member("to"), "recipients");
        let is_mentioned =
            recipient_nodes().chain(items_of(Some(&body), "exclude")).chain(body.member("actor")).any(is_person);
        if !is_mentioned {
            return Some(self.clone());
        }
        if !self.is_topic && audience().count() == recipient_nodes().filter(|node| is_person(node)).count() {
            return None;
        }
        let ids_without_person = |parent: Option<&Node<'_>>, name: &str| {
            let others = items_of(parent, name).filter(|node| !is_person(node));
            others.filter_map(|node| node.raw.parse::<serde_json::Value>().ok()).collect::<serde_json::Value>()
        };
        let topics: Vec<&str> = items_of(body.member("to"), "topics").filter_map(Node::text).collect();
        let Value::Object(members) = &body.value else { return Some(self.clone()) };
        let rewritten = members.iter().map(|(name, node)| {
            let name: &str = name.as_ref();
            let text = match name {
                "to" => {
                    json!({"topics": topics, "recipients": ids_without_person(Some(node), "recipients")}).to_string()
                }
                "exclude" => ids_without_person(Some(&body), "exclude").to_string(),
                "actor" if is_person(node) => json!(crate::workflows::ERASED_ACTOR).to_string(),
                _ => node.raw.to_owned(),
            };
            format!("{}:{text}", json!(name))
        });
        Some(Self { request: format!("{{{}}}", rewritten.collect::<Vec<_>>().join(",")), ..self.clone() })
    }
}

/// Returns the items of the list that is the member `name` of `parent`.
fn items_of<'n, 'a>(parent: Option<&'n Node<'a>>, name: &str) -> std::slice::Iter<'n, Node<'a>> {
    match parent.and_then(|parent| parent.member(name)).map(|node| &node.value) {
        Some(Value::List(items)) => items.iter(),
        _ => Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erasing_a_person_removes_their_id_and_preserves_number_formatting() {
        let without_ann = |request: &str| {
            let trigger = ScheduledTrigger { is_topic: false, name: "weekly".into(), request: request.into() };
            assert_eq!(ScheduledTrigger::from_stored(&trigger.to_stored()).as_ref(), Some(&trigger));
            trigger.without_person("ann").map(|trigger| trigger.request)
        };
        assert_eq!(without_ann(r#"{"to":{"recipients":["ann"]}}"#), None);
        let unrelated = r#"{"to": {"topics": ["ann"]}}"#;
        assert_eq!(without_ann(unrelated).as_deref(), Some(unrelated));
        let shared = r#"{"to":{"recipients":["ann","bob"]},"actor":"ann","exclude":["ann"],"data":{"n":1.10}}"#;
        let rewritten = without_ann(shared).unwrap();
        assert!(!rewritten.contains("ann") && rewritten.contains("bob") && rewritten.contains("1.10"), "{rewritten}");
    }
}
