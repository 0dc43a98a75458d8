//! Finds changes between two versions that would break requests that currently succeed.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_json::value::RawValue;

use super::authoring::AuthoringError;
use super::draft::Draft;
use crate::preview::{PreviewOptions, render_channels};
use crate::{RenderError, RenderErrorKind};

/// Maximum number of variables that are checked for having become required. Each check renders both versions.
const MAX_CHECKED_VARIABLES: usize = 32;

type Result<T> = std::result::Result<T, AuthoringError>;

/// The template whose versions are compared.
#[derive(Clone, Copy)]
struct Subject<'a> {
    tenant: &'a str,
    name: &'a str,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum PublishWarning {
    /// The new version reads data that the live one does not.
    #[error("uses `{0}`, which the live version does not; check that callers send it")]
    NewVariable(String),
    /// The new version fails without data that is optional in the live one.
    #[error("requires `{0}`, which is optional in the live version; check that callers send it")]
    RequiredVariable(String),
    /// The new version has no content for this channel, but the live version does.
    #[error("has no content for {0}, which the live version has")]
    RemovedChannel(&'static str),
    /// The new version cannot render its own sample. Holds the linter's message.
    #[error("has a lint error: {0}")]
    SampleFails(String),
}

/// Checks the `candidate` version of a template, and compares it with the `live` one if there is one. Renders the
/// template, so it can be slow.
///
/// # Errors
/// [`AuthoringError::Busy`].
pub async fn publish_warnings(
    tenant: &str,
    name: &str,
    live: Option<&Draft>,
    candidate: &Draft,
) -> Result<Vec<PublishWarning>> {
    let mut warnings = match live {
        Some(live) => compare_versions(Subject { tenant, name }, live, candidate).await?,
        None => Vec::new(),
    };
    let failure = candidate.version.lint.iter().find(|finding| matches!(&*finding.rule, "sample_fails" | "too_large"));
    warnings.extend(failure.map(|finding| PublishWarning::SampleFails(finding.message.clone())));
    Ok(warnings)
}

async fn compare_versions(subject: Subject<'_>, live: &Draft, candidate: &Draft) -> Result<Vec<PublishWarning>> {
    // If the live version needs `order.id`, callers already supply `order`.
    let is_supplied = |variable: &str| {
        live.version.variables.iter().any(|used_variable| is_same_or_member_of(used_variable, variable))
    };
    let mut new_variables: BTreeSet<String> =
        candidate.version.variables.iter().filter(|variable| !is_supplied(variable)).cloned().collect();
    new_variables.extend(find_missing_loop_item_member(subject, live, candidate).await?);
    let common_variables: BTreeSet<&str> = candidate
        .version
        .variables
        .iter()
        .flat_map(|variable| std::iter::successors(Some(variable.as_str()), |path| Some(path.rsplit_once('.')?.0)))
        .filter(|variable| is_supplied(variable))
        .collect();
    let sample = merged_sample(live, candidate);
    let mut required_variables = Vec::new();
    for variable in common_variables.into_iter().take(MAX_CHECKED_VARIABLES) {
        if has_become_required(subject, live, candidate, &sample, variable).await? {
            required_variables.push(PublishWarning::RequiredVariable(variable.to_owned()));
        }
    }
    let removed_channels = live.version.channels.iter().filter(|channel| !candidate.version.channels.contains(channel));
    let removed_channels = removed_channels.map(|channel| PublishWarning::RemovedChannel(channel.name()));
    let new_variables = new_variables.into_iter().map(PublishWarning::NewVariable);
    Ok(new_variables.chain(required_variables).chain(removed_channels).collect())
}

/// Whether `path` is `variable` or one of its members.
fn is_same_or_member_of(path: &str, variable: &str) -> bool {
    path.strip_prefix(variable).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Returns sample data that suits both versions: the live version's sample, overlaid with the new version's.
fn merged_sample(live: &Draft, candidate: &Draft) -> Value {
    let parse = |draft: &Draft| -> serde_json::Map<String, Value> {
        draft.version.sample("").and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    };
    Value::Object(parse(live).into_iter().chain(parse(candidate)).collect())
}

/// Whether the live version renders the sample without `variable`, and the new one fails for lack of it.
async fn has_become_required(
    subject: Subject<'_>,
    live: &Draft,
    candidate: &Draft,
    sample: &Value,
    variable: &str,
) -> Result<bool> {
    let mut data = sample.clone();
    let pointer = format!("/{}", variable.replace('.', "/"));
    if let Some((parent, member)) = pointer.rsplit_once('/')
        && let Some(Value::Object(members)) = data.pointer_mut(parent)
    {
        members.remove(member);
    }
    let data = data.to_string();
    Ok(render_errors(subject, live, &data).await?.is_empty()
        && render_errors(subject, candidate, &data)
            .await?
            .iter()
            .filter_map(missing_variable)
            .any(|path| is_same_or_member_of(path, variable)))
}

/// Renders the new version with the live version's sample. This finds missing members of a loop's items, such as
/// `item.sku`, which the lists of variables do not cover.
async fn find_missing_loop_item_member(
    subject: Subject<'_>,
    live: &Draft,
    candidate: &Draft,
) -> Result<Option<String>> {
    let Some(sample) = live.version.sample("") else { return Ok(None) };
    Ok(render_errors(subject, candidate, sample)
        .await?
        .iter()
        .filter_map(missing_variable)
        .find(|variable| {
            !candidate.version.variables.iter().any(|used_variable| is_same_or_member_of(used_variable, variable))
        })
        .map(str::to_owned))
}

/// Renders every channel with `data`, which is JSON.
async fn render_errors(subject: Subject<'_>, draft: &Draft, data: &str) -> Result<Vec<RenderError>> {
    let options = PreviewOptions { data: RawValue::from_string(data.to_owned()).ok(), ..PreviewOptions::default() };
    let preview = render_channels(subject.tenant, &draft.catalog, subject.name, &options, None, None).await;
    let messages = preview.map(|(_, messages)| messages).unwrap_or_default();
    let errors: Vec<RenderError> = messages.into_iter().filter_map(|(_, rendered)| rendered.err()).collect();
    match errors.iter().find(|error| error.kind == RenderErrorKind::TimedOut) {
        Some(timeout) => Err(AuthoringError::Busy(timeout.message.clone())),
        None => Ok(errors),
    }
}

fn missing_variable(error: &RenderError) -> Option<&str> {
    error.missing_variable.as_deref()
}
