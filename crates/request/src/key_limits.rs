//! What a restricted key may send. Every way of sending that such a key reaches asks here, before it looks for a
//! duplicate. The route table says which those are.

use std::collections::BTreeSet;

use belfry_core::policy::Policy;
use belfry_core::ports::api_keys::KeyLimits;
use belfry_domain::Notification;
use belfry_domain::workflow::Workflow;
use belfry_templates::is_built_in;

use crate::caller::Caller;
use crate::fields::{FieldProblem, ProblemKind};
use crate::json::{Node, child_pointer};
use crate::object::members;

/// The members of `to` that are no address.
const MEMBERS_BESIDE_RECIPIENT: [&str; 5] = ["recipient", "locale", "time_zone", "app", "activity"];

#[must_use]
pub fn forbidden(pointer: &str, detail: &str) -> FieldProblem {
    FieldProblem::new(pointer, detail).with_kind(ProblemKind::Forbidden)
}

#[must_use]
pub fn is_forbidden(problems: &[FieldProblem]) -> bool {
    problems.iter().any(|problem| problem.kind == Some(ProblemKind::Forbidden))
}

fn allows(list: Option<&BTreeSet<String>>, name: &str, must_be_named: bool) -> bool {
    list.map_or(!must_be_named, |names| names.contains(name))
}

fn check_class(only: &KeyLimits, policy: &Policy, class: &str) -> Result<(), FieldProblem> {
    let is_allowed = allows(only.classes.as_ref(), class, policy.admission_rules(class).is_sensitive);
    let detail = match only.classes {
        Some(_) => "is not in the key's `only.classes`",
        None => "is sensitive, so the key's `only.classes` must name it",
    };
    is_allowed.then_some(()).ok_or_else(|| forbidden("/class", detail))
}

/// Each check passes for a key that is not restricted.
impl Caller {
    /// Checks a message's class and template. Inline content has no template.
    pub fn check_message(&self, policy: &Policy, class: &str, template: Option<&str>) -> Result<(), FieldProblem> {
        let Some(only) = &self.only else { return Ok(()) };
        check_class(only, policy, class)?;
        match template {
            None if only.templates.is_some() => {
                Err(forbidden("/template", "is required by the key's `only.templates`"))
            }
            Some(name) if !allows(only.templates.as_ref(), name, false) => {
                Err(forbidden("/template", "is not in the key's `only.templates`"))
            }
            _ => Ok(()),
        }
    }

    /// A key can read the state of what it could have sent.
    pub fn check_stored(&self, policy: &Policy, notification: &Notification) -> Result<(), FieldProblem> {
        let template = notification.template.as_ref().map(|template| template.name.as_str());
        self.check_message(policy, &notification.class, template).map_err(|problem| {
            forbidden("", &format!("the notification's {} {}", &problem.pointer[1..], problem.detail))
        })
    }

    /// Checks every `send` step. The classes of their categories must be filled in.
    pub fn check_workflow(&self, policy: &Policy, workflow: &Workflow) -> Result<(), FieldProblem> {
        workflow.sends().try_for_each(|(_, send)| {
            let template = Some(send.template.as_str()).filter(|name| !name.is_empty());
            self.check_message(policy, &send.class, template).map_err(|problem| {
                forbidden("", &format!("the {} of a workflow step {}", &problem.pointer[1..], problem.detail))
            })
        })
    }

    /// Checks a notification request. `class` is its own, or its category's.
    pub fn check_notification(&self, policy: &Policy, class: &str, request: &Node<'_>) -> Result<(), FieldProblem> {
        self.check_message(policy, class, request.member("template").and_then(Node::text))?;
        let Some(only) = &self.only else { return Ok(()) };
        let names_in = |object| request.member(object).into_iter().flat_map(members).map(|(name, _)| name);
        if let Some(name) = names_in("content").find(|name| ["from", "cc", "bcc"].contains(name)) {
            return Err(forbidden(&child_pointer("/content", name), "cannot be set by a restricted key"));
        }
        // Headers could take replies and read receipts to another address, or replace the unsubscribe link.
        if let Some(name) = names_in("content").find(|name| only.templates.is_some() && *name != "attachments") {
            return Err(forbidden(&child_pointer("/content", name), "cannot be set by a key with `only.templates`"));
        }
        match names_in("to").find(|name| !MEMBERS_BESIDE_RECIPIENT.contains(name)) {
            Some(name) if names_in("to").any(|name| name == "recipient") => {
                Err(forbidden(&child_pointer("/to", name), "cannot be given beside `recipient` by a restricted key"))
            }
            _ => Ok(()),
        }
    }

    /// Checks a request for a login code, or a check of one. Its class must be named even if it is not sensitive.
    pub fn check_codes(&self) -> Result<(), FieldProblem> {
        let is_allowed = self.only.as_ref().is_none_or(|only| allows(only.classes.as_ref(), "code", true));
        is_allowed.then_some(()).ok_or_else(|| forbidden("", "login codes need `code` in the key's `only.classes`"))
    }

    pub fn check_template_change(&self, name: &str) -> Result<(), FieldProblem> {
        let is_allowed = self.only.as_ref().is_none_or(|only| allows(only.templates.as_ref(), name, is_built_in(name)));
        is_allowed.then_some(()).ok_or_else(|| forbidden("", "the key's `only.templates` must name this template"))
    }
}
