//! Checks a workflow against the classes, categories and templates of an environment.

use belfry_accept::content_check::ContentCheck;
use belfry_core::category::Categories;
use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::workflow::{SendStep, Workflow};
use belfry_request::fields::FieldProblem;

use super::{category_classes, check_classes, check_templates, missing_content_problem};
use crate::warnings::{mistakes, possible_channels};

/// Returns the problems with the classes, categories and templates that a workflow names, and its steps that cannot work.
pub fn reference_problems<'a>(
    workflow: &Workflow,
    policy: &Policy,
    categories: &Categories,
    content: &dyn Fn(&str) -> &'a dyn ContentCheck,
) -> Vec<FieldProblem> {
    let resolved = match category_classes(workflow, categories, policy) {
        Ok(classes) => workflow.clone().with_classes(&classes),
        Err(problems) => return problems,
    };
    let template_problem = |send: &SendStep| {
        let content_check = content(&send.template);
        if let Err(problem) = content_check.pin_template(&send.template, None) {
            return Some(problem.detail);
        }
        missing_content_problem(send, &class_channels(policy, &send.class)?, content_check)
    };
    let mut problems = check_classes(workflow, &policy.classes.keys().map(String::as_str).collect::<Vec<_>>());
    problems.extend(check_templates(&resolved, template_problem));
    problems.extend(mistakes(&resolved, &|send| possible_channels(send, policy)));
    problems
}

/// Returns the channels of a step that names none, in the order of preference.
pub fn class_channels(policy: &Policy, class: &str) -> Option<Vec<ChannelKind>> {
    let class = policy.classes.get(class)?;
    Some(match &policy.admission_rules(&class.name).escalation {
        Some(escalation) => escalation.channels().collect(),
        None => class.channels.clone(),
    })
}
