//! The endpoint that triggers an unpublished definition for one person.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_accept::request::{MAX_METADATA_BYTES, label};
use belfry_directory::recipients::request::id_or_recipient;
use belfry_domain::workflow::TriggerId;
use belfry_request::address::parse_mailbox;
use belfry_request::fields::Problems;
use belfry_request::object::{Field, request};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::Kind;
use belfry_request::warnings::Warnings;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::triggers::{CopyAddress, TriggerArrival, TriggerTarget, copy_list};
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::TEST_RECIPIENT_PREFIX;
use super::definitions::WorkflowName;
use super::drafts::{definition_to_try, document};
use super::triggers::outcome_to_response;
use super::validation::{authorize_fetches, in_definition, validate};
use crate::annotations::TriggerProblems;
use crate::key_audit::{KeyAudit, OWN_TESTS_ONLY};
use crate::key_format;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanEditTemplates, CanSend, Permission as _};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::headers::{KeyHeader, idempotency_key};
use crate::state::SharedApi;
use crate::warnings::WarningHeaders;

request! {
    /// A test trigger.
    struct NewWorkflowTest {
        /// Defaults to the draft, or else to the live version.
        definition: Option<Value> = document(),
        /// A recipient's id, or an object with `id` as in a trigger. A dashboard user omits it and gets the test.
        /// An admin may instead give the email address at which to get it.
        to: Field<Person> = person(),
        /// As in a trigger. A dashboard user omits it.
        actor: Option<Person> = person(),
        data: Option<String> = raw_object().then(|json, _| Some(json.as_str().to_owned())),
        brand: Option<String> = brand_id(),
        /// As in a trigger.
        reference: Option<String> = label(),
        /// As in a trigger.
        group: Option<String> = label(),
        /// As in a trigger.
        scope: Option<String> = label(),
        /// As in a trigger.
        metadata: Option<String> = canonical_object(MAX_METADATA_BYTES),
        /// As in a trigger. A dashboard user omits it.
        cc: Vec<CopyAddress> = copy_list(),
        /// As in a trigger. A dashboard user omits it.
        bcc: Vec<CopyAddress> = copy_list(),
    }
}

impl NewWorkflowTest {
    /// Returns the pointer of a field that makes the test reach someone of the caller's choice.
    fn chosen_person(&self, is_admin: bool) -> Option<&'static str> {
        let fields = [
            ("/to", self.to.is_present() && !is_admin),
            ("/actor", self.actor.is_some()),
            ("/cc", !self.cc.is_empty()),
            ("/bcc", !self.bcc.is_empty()),
        ];
        fields.into_iter().find_map(|(pointer, is_present)| is_present.then_some(pointer))
    }

    /// Returns the body of the trigger. It is built as text, so that the numbers in `data` keep their digits.
    fn to_trigger(&self, to: &Person, actor: Option<&Person>) -> String {
        let mut body = format!(
            r#"{{"to":{{"recipients":[{}]}},"actor":{},"data":{},"brand":{},"cancel_key":"test""#,
            to.json,
            actor.map_or("null", |actor| &actor.json),
            self.data.as_deref().unwrap_or("{}"),
            json!(self.brand)
        );
        let text = |value: &Option<String>| value.as_ref().map(|value| json!(value).to_string());
        let addresses = |copies: &[CopyAddress]| {
            (!copies.is_empty()).then(|| json!(Vec::from_iter(copies.iter().map(|copy| &copy.text))).to_string())
        };
        let optional_members = [
            ("reference", text(&self.reference)),
            ("group", text(&self.group)),
            ("scope", text(&self.scope)),
            ("metadata", self.metadata.clone()),
            ("cc", addresses(&self.cc)),
            ("bcc", addresses(&self.bcc)),
        ];
        for (name, json) in optional_members {
            body.extend(json.map(|json| format!(r#","{name}":{json}"#)));
        }
        body + "}"
    }
}

struct Person {
    id: String,
    /// The person as a trigger names them.
    json: String,
}

fn person<'a>() -> Rule<impl Reader<'a, Person>> {
    rules::custom(Kind::Any, |node, problems| {
        let id = id_or_recipient(rules::identifier(rules::parse_id)).read(node, problems)?.id;
        Some(Person { id, json: node.raw.to_owned() })
    })
}

/// Returns the id of the recipient that stands for a dashboard user.
#[must_use]
pub fn test_recipient_id(user: &str) -> String {
    format!("{TEST_RECIPIENT_PREFIX}{}", &key_format::hash(user)[..12])
}

impl Person {
    /// Returns the recipient that stands for a dashboard user. It has no email address if `address` is only a name.
    fn for_user(user: &str, address: &str) -> Self {
        let id = test_recipient_id(user);
        let email = parse_mailbox(address).is_ok().then_some(address);
        Self { json: json!({"id": id, "name": user.split('@').next(), "email": email}).to_string(), id }
    }

    fn sample_actor() -> Self {
        let id = format!("{TEST_RECIPIENT_PREFIX}actor");
        Self { json: json!({"id": id, "name": "Alex Example"}).to_string(), id }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct WorkflowTest {
    /// The trigger's id.
    id: String,
    recipient: String,
}

/// Send a test trigger
///
/// Runs a definition for one person, in real time and with the published templates. The trigger has the workflow name
/// `NAME@test` and the cancel key `test`, and is not counted in the workflow's figures. Requires a key with `templates`
/// and `send`.
#[utoipa::path(
    post,
    path = "/v1/workflows/{name}/test",
    tag = "workflows",
    operation_id = "test_workflow",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        KeyHeader
    ),
    request_body = NewWorkflowTest,
    responses((status = 202, description = "The trigger was accepted.", body = WorkflowTest), TriggerProblems),
    security(("key" = []))
)]
pub(crate) async fn send_test(
    State(api): State<SharedApi>,
    auth: Authorized<CanEditTemplates>,
    audit: KeyAudit,
    WorkflowName(name): WorkflowName,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<WorkflowTest>), Problem> {
    if !CanSend::is_granted(&auth.key) {
        return Err(Problem::new(Code::Forbidden, "The API key lacks the `send` permission."));
    }
    let caller = &auth.caller;
    let key = format!("test trigger {}", idempotency_key(request.headers())?);
    let id = TriggerId::from_idempotency_key(&caller.tenant, &caller.environment, &caller.namespace, &key);
    let parse = |mut test: NewWorkflowTest, problems: &mut Problems| {
        let (to, actor) = match &audit.user {
            Some(_) if let Some(pointer) = test.chosen_person(audit.user_is_admin) => {
                problems.add(pointer, OWN_TESTS_ONLY);
                return None;
            }
            Some(user) if test.to.is_present() => {
                let address = test.to.take_required(problems)?.id;
                parse_mailbox(&address).map_err(|detail| problems.add("/to", detail)).ok()?;
                (Person::for_user(user, &address), Some(Person::sample_actor()))
            }
            Some(user) => (Person::for_user(user, user), Some(Person::sample_actor())),
            None => (test.to.take_required(problems)?, test.actor.take()),
        };
        let trigger = test.to_trigger(&to, actor.as_ref());
        Some((test.definition, to.id, trigger))
    };
    let (definition, recipient, trigger) = api.optional_json_body(request, MAX_BODY_BYTES).await?.parse(parse)?;
    let owner = caller.owner();
    let tested = api.call_store("get_trigger", api.deps.workflows.triggers.tested_definition(&owner, id)).await?;
    // A retry is recognised even if the draft has changed since.
    let workflow = if let Some(tested) = tested.filter(|_| definition.is_none()) {
        parse_workflow(&name, &json!(tested)).map_err(Problem::invalid)?
    } else {
        let definition = definition_to_try(&api, &owner, &name, definition).await?;
        validate(&api, &owner, &name, &definition).await.map_err(in_definition)?
    };
    // Even a published request is refused, because the test's data chooses whose record it reads.
    authorize_fetches(&auth.key, &audit, &workflow, None)?;
    let mut warnings = Warnings::default();
    let accept = async {
        let arrival = TriggerArrival { id, target: TriggerTarget::Test(&workflow), traceparent: None };
        let body = parse_json(trigger.as_bytes())?;
        let outcome = api.deps.workflows.triggers.trigger_with_warnings(caller, &arrival, &body, &mut warnings);
        outcome_to_response(api.call_store("trigger", outcome).await?).map(drop)
    };
    audit.run(&api, &auth.key, &format!("version={}", workflow.version), accept, |()| StatusCode::ACCEPTED).await?;
    Ok((StatusCode::ACCEPTED, WarningHeaders(warnings), Json(WorkflowTest { id: id.to_string(), recipient })))
}
