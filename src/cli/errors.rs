//! Maps the error of a command to its exit code and its JSON form.

use belfry_cli::exit::{CommandError, Exit};
use serde_json::{Value, json};

use crate::app::StoreUnreachableError;
use crate::config::{ConfigErrors, ConfigProblem};

/// Returns the exit code for an error, defaulting to [`Exit::Failed`].
#[must_use]
pub fn exit_code_for(error: &anyhow::Error) -> Exit {
    if error.downcast_ref::<ConfigErrors>().is_some() {
        return Exit::Configuration;
    }
    if error.downcast_ref::<StoreUnreachableError>().is_some() {
        return Exit::RetryLater;
    }
    error.downcast_ref::<CommandError>().map_or(Exit::Failed, |command_error| command_error.exit)
}

/// Returns the error as a problem object: the server's own, or a local one of the same shape.
#[must_use]
pub fn to_problem_json(error: &anyhow::Error) -> Value {
    let exit = exit_code_for(error);
    let server_problem = error.downcast_ref::<CommandError>().and_then(|command_error| command_error.problem.clone());
    let mut problem = server_problem.unwrap_or_else(|| {
        let mut local_problem = json!({ "title": "The command failed", "detail": format!("{error:#}"), "code": exit.name() });
        if let Some(errors) = error.downcast_ref::<ConfigErrors>() {
            let to_entry = |config_problem: &ConfigProblem| json!({ "key": config_problem.key, "detail": config_problem.message, "from": config_problem.origin.to_string() });
            local_problem["errors"] = errors.problems.iter().map(to_entry).collect();
        }
        local_problem
    });
    problem["exit"] = (exit as u8).into();
    problem
}
