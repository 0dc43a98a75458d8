//! Whether a name in a request refers to anything, so that a misspelt one is not answered with a plain success.

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::ports::deliveries::Owner;
use belfry_request::fields::FieldProblem;
use belfry_request::warnings::{WarningCode, Warnings};

use crate::problem::Problem;
use crate::state::Api;

#[derive(Clone, Copy)]
pub(crate) enum NameKind {
    Class,
    Category,
    Brand,
    Template,
    Workflow,
}

impl NameKind {
    pub(crate) const fn noun(self) -> &'static str {
        match self {
            Self::Class => "class",
            Self::Category => "category",
            Self::Brand => "brand",
            Self::Template => "template",
            Self::Workflow => "workflow",
        }
    }

    pub(crate) async fn exists(self, api: &Api, owner: &Owner, name: &str) -> Result<bool, Problem> {
        Ok(match self {
            Self::Class => (api.deps.policy)().classes.contains_key(name),
            Self::Category => api.call_store("category", api.directory.catalog(owner)).await?.class_of(name).is_ok(),
            Self::Brand => {
                name == DEFAULT_BRAND || api.call_store("brand", api.directory.brands.get(owner, name)).await?.is_some()
            }
            Self::Template => {
                api.deps.templates.folder().origin(name).is_some()
                    || api.call_store("template", api.deps.templates.record(owner, name)).await?.is_some()
            }
            Self::Workflow => {
                api.call_store("cancel_workflow", api.deps.workflows.triggers.has_ever_existed(owner, name)).await?
            }
        })
    }
}

/// Refuses a list of classes that has one that is not configured.
pub(crate) fn require_classes(api: &Api, pointer: &str, classes: &[String]) -> Result<(), Problem> {
    let policy = (api.deps.policy)();
    let Some(index) = classes.iter().position(|class| !policy.classes.contains_key(class)) else { return Ok(()) };
    let known = Vec::from_iter(policy.classes.keys().map(String::as_str)).join(", ");
    let detail = format!("is not a configured class; must be one of {known}");
    Err(Problem::invalid(vec![FieldProblem::new(format!("{pointer}/{index}"), detail)]))
}

/// Returns the warning for a name that refers to nothing now, if `noun` says what kind it is.
pub(crate) fn unknown_name_warning(noun: Option<&str>) -> Warnings {
    let mut warnings = Warnings::default();
    if let Some(noun) = noun {
        warnings.add(WarningCode::UnknownName, format!("No {noun} has the name in this request. Check its spelling."));
    }
    warnings
}
