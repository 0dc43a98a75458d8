//! Loads the templates, and reports their problems as problems of the configuration.

use belfry_templates::{TemplateCatalog, TemplateError};

use super::events;
use crate::config::{Config, ConfigErrors, ConfigProblem, ConfigWarning};

const PATH_KEY: &str = "templates.path";

pub(super) fn load_templates(config: &Config) -> Result<TemplateCatalog, ConfigErrors> {
    let to_problem = |error: &TemplateError| ConfigProblem {
        key: PATH_KEY.to_owned(),
        origin: config.origin(PATH_KEY),
        message: describe_template_error(config, error),
        missing_key: None,
    };
    let catalog = TemplateCatalog::load_with_built_in(&config.templates.path)
        .map_err(|errors| ConfigErrors { problems: errors.iter().map(to_problem).collect() })?;
    let problems = [missing_template_problems(config, &catalog), events::validate_route_expressions(config)].concat();
    if problems.is_empty() { Ok(catalog) } else { Err(ConfigErrors { problems }) }
}

pub(super) fn template_warnings(config: &Config, catalog: &TemplateCatalog) -> Vec<ConfigWarning> {
    let to_warning = |warning: &TemplateError| ConfigWarning {
        key: PATH_KEY.to_owned(),
        message: format!("has a likely mistake in {}", describe_template_error(config, warning)),
        is_serious: false,
    };
    catalog.warnings().map(to_warning).chain(cap_warnings(config, catalog)).collect()
}

/// Warns about the unknown templates of stored caps. That is no error, because any tenant may store such a template.
pub(super) fn cap_warnings(config: &Config, catalog: &TemplateCatalog) -> Vec<ConfigWarning> {
    let to_warning = |ConfigProblem { key, message, .. }| ConfigWarning {
        key,
        message: format!("has no effect unless it names a stored template: {message}"),
        is_serious: false,
    };
    missing_template_problems(config, catalog).into_iter().map(to_warning).collect()
}

/// Returns the error with the full path of its file.
fn describe_template_error(config: &Config, error: &TemplateError) -> String {
    let message = error.to_string();
    let is_about_directory = error.template.is_empty() && error.file.is_empty();
    let directory = config.templates.path.display();
    if is_about_directory { message } else { format!("{directory}/{}", message.trim_start_matches('/')) }
}

/// Reports templates that are referenced but do not exist. A cap on a missing template would never apply, and a route
/// to one would reject every event.
fn missing_template_problems(config: &Config, catalog: &TemplateCatalog) -> Vec<ConfigProblem> {
    let template_names: Vec<&str> = catalog.names().collect();
    let cap_references = config.caps.iter().flat_map(|(cap, cap_config)| {
        cap_config.templates.iter().map(move |name| (format!("caps.{cap}.templates"), name))
    });
    let route_references =
        config.routes.iter().map(|(route, route_config)| (format!("routes.{route}.template"), &route_config.template));
    let to_problem = |(key, name): (String, &String)| {
        let message = format!("template \"{name}\" does not exist; available templates: {}", template_names.join(", "));
        ConfigProblem { origin: config.origin(&key), key, message, missing_key: None }
    };
    cap_references
        .chain(route_references.filter(|(_, name)| !name.is_empty()))
        .filter(|(_, name)| !template_names.contains(&name.as_str()) && !config.templates.stored.contains(name))
        .map(to_problem)
        .collect()
}
