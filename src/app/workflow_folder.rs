//! Loads the workflows folder, and reports its problems as problems of the configuration.

use belfry_core::policy::Policy;
use belfry_domain::workflow::SendStep;
use belfry_templates::TemplateCatalog;
use belfry_workflows::definitions::{WorkflowFolder, check_templates, missing_content_problem};
use belfry_workflows::provider_warnings;

use crate::config::{Config, ConfigErrors, ConfigProblem, ConfigWarning, Origin};

const PATH_KEY: &str = "workflows.path";

/// Loads the workflows folder. A folder at the default path is ignored if it looks unrelated to Belfry. It is never
/// ignored once the node has loaded workflows from it (`is_in_use`), so that a faulty edit cannot silently remove them.
pub(crate) fn load_workflows(config: &Config, is_in_use: bool) -> Result<WorkflowFolder, ConfigErrors> {
    let classes: Vec<&str> = config.classes.keys().map(String::as_str).collect();
    let to_problem = |message| ConfigProblem {
        key: PATH_KEY.to_owned(),
        origin: config.origin(PATH_KEY),
        message,
        missing_key: None,
    };
    let may_be_unrelated = !is_in_use && matches!(config.origin(PATH_KEY), Origin::Default);
    let load = if may_be_unrelated { WorkflowFolder::load_unless_unrelated } else { WorkflowFolder::load };
    load(&config.workflows.path, &classes)
        .map_err(|problems| ConfigErrors { problems: problems.into_iter().map(to_problem).collect() })
}

/// Warns about an ignored folder, and about templates that are not in the templates folder or lack a step's channel.
/// These are not errors, because tenants can store their own templates.
pub(super) fn workflow_warnings(folder: &WorkflowFolder, catalog: &TemplateCatalog) -> Vec<ConfigWarning> {
    let template_problem = |send: &SendStep| {
        let name = &send.template;
        let problem =
            format!("\"{name}\" is not in the templates folder; triggers fail unless it is a stored template");
        catalog.meta(name).is_none().then_some(problem).or_else(|| missing_content_problem(send, &[], catalog))
    };
    let mut warnings = Vec::from_iter(folder.has_ignored_files().then(|| {
        ConfigWarning {
            key: PATH_KEY.to_owned(),
            message:
                "is not set, and ./workflows is ignored because none of its files is valid TOML with `steps` and a \
                  configured `class`. If they are meant for Belfry, set this key to see their mistakes"
                    .to_owned(),
            is_serious: false,
        }
    }));
    for workflow in folder.workflows() {
        warnings.extend(check_templates(workflow, template_problem).into_iter().map(|problem| ConfigWarning {
            key: PATH_KEY.to_owned(),
            message: format!("has a likely mistake in {}.toml: {}", workflow.name, problem.detail),
            is_serious: false,
        }));
    }
    warnings
}

/// Warns about the steps in the workflows folder that use a channel without a provider.
pub(super) fn workflow_provider_warnings(folder: &WorkflowFolder, policy: &Policy) -> Vec<ConfigWarning> {
    let mut warnings = Vec::new();
    for workflow in folder.workflows() {
        warnings.extend(provider_warnings(policy, workflow).into_iter().map(|problem| ConfigWarning {
            key: "workflows.path".into(),
            message: format!("has a likely mistake in {}.toml: {}", workflow.name, problem.detail),
            is_serious: false,
        }));
    }
    warnings
}
