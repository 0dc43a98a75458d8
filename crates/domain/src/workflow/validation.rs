//! Turns a definition into a workflow, or reports its errors. Expressions, classes and templates are validated by
//! other crates.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::branch::{ArmPath, FlatStep, read_branch};
use super::definition::{
    BatchDefinition, Definition, DelayDefinition, DelayFields, SendDefinition, StepDefinition, ThrottleDefinition,
};
use super::fetch::read_fetch;
use super::steps::{BatchStep, EXPIRY_FIELD, SendStep, Step, StepKind, ThrottleStep, VERSION_FIELD, Workflow};
use super::timing::{DAY, Delay, Window, Windows, parse_local_time};
use super::wait::{MAX_EVENT_NAMES, check_exits, read_wait};
use crate::caps::Cap;
use crate::channel::ChannelKind;
use crate::duration::ConfigDuration;
use crate::zone::Zone;

/// Includes the steps in arms.
pub const MAX_STEPS: usize = 50;
/// Maximum duration in a definition.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(366 * 24 * 3600);
pub const MAX_BATCH_ITEMS: u16 = 1_000;
/// Maximum length of a condition or of a key's template, in characters.
pub const MAX_EXPRESSION_LENGTH: usize = 1_000;
/// Maximum length of a rendered key, in characters.
pub const MAX_KEY_LENGTH: usize = 255;
/// The bound that the API has promised for `steps` in its responses.
const MAX_TOP_LEVEL_STEPS: usize = 20;
const DEFAULT_BATCH_ITEMS: u16 = 100;
const MIN_STEP_DURATION: Duration = Duration::from_secs(1);
const MAX_NAME_LENGTH: usize = 64;
const MAX_TEMPLATE_NAME_LENGTH: usize = 128;
const MAX_DESCRIPTION_LENGTH: usize = 500;

/// A validation error in a workflow definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinitionError {
    /// The JSON pointer and name of the step, unless the error is outside the steps.
    pub step: Option<(String, String)>,
    /// The field's path within the step or the definition, such as `batch/window`. Empty for the whole step.
    pub field: &'static str,
    pub problem: String,
}

impl DefinitionError {
    #[must_use]
    pub fn in_step(pointer: &str, name: &str, field: &'static str, problem: impl Into<String>) -> Self {
        Self {
            step: Some((pointer.to_owned(), name.chars().take(MAX_NAME_LENGTH).collect())),
            field,
            problem: problem.into(),
        }
    }

    #[must_use]
    pub fn outside_steps(field: &'static str, problem: impl Into<String>) -> Self {
        Self { step: None, field, problem: problem.into() }
    }

    /// Returns the field's JSON pointer within the definition.
    #[must_use]
    pub fn pointer(&self) -> String {
        let step = self.step.as_ref().map(|(pointer, _)| pointer.clone()).unwrap_or_default();
        if self.field.is_empty() { step } else { format!("{step}/{}", self.field) }
    }
}

impl fmt::Display for DefinitionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((_, name)) = &self.step {
            write!(f, "step `{}`: ", name.escape_debug())?;
        }
        if !self.field.is_empty() {
            write!(f, "`{}`: ", self.field.replace('/', "."))?;
        }
        f.write_str(&self.problem)
    }
}

impl std::error::Error for DefinitionError {}

/// Checks a workflow's name, which is also a file name and a part of URLs.
///
/// # Errors
/// A message that describes a valid name.
pub fn check_workflow_name(name: &str) -> Result<(), String> {
    let is_valid = name.len() <= MAX_NAME_LENGTH
        && name.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '_' | '-' | '.'));
    if is_valid {
        return Ok(());
    }
    Err(format!(
        "must be 1 to {MAX_NAME_LENGTH} lowercase letters, digits, `_`, `-` or `.`, and start with a letter or digit"
    ))
}

/// A validation error within a step: the field and the message.
pub(super) type FieldError = (&'static str, String);

impl Workflow {
    /// Validates a definition's structure.
    ///
    /// # Errors
    /// The errors outside the steps, and the first error of each step.
    pub fn new(name: &str, definition: Definition) -> Result<Self, Vec<DefinitionError>> {
        let mut errors: Vec<DefinitionError> = Vec::new();
        let mut add_error = |field, problem: String| errors.push(DefinitionError::outside_steps(field, problem));
        if let Err(problem) = check_workflow_name(name) {
            add_error("", format!("the workflow's name {problem}"));
        }
        if let Err((field, problem)) = check_class_and_category(&definition) {
            add_error(field, problem);
        }
        if definition.description.as_ref().is_some_and(|text| text.chars().count() > MAX_DESCRIPTION_LENGTH) {
            add_error("description", format!("must be at most {MAX_DESCRIPTION_LENGTH} characters long"));
        }
        let zone = definition.zone.as_deref().map_or_else(|| Ok(Zone::UTC), str::parse::<Zone>);
        if let Err(error) = &zone {
            add_error("zone", error.to_string());
        }
        let flat_steps = definition.flat_steps();
        let events = flat_steps.iter().filter_map(|flat| flat.step.wait_for.as_ref()?.event.as_ref());
        if let Err(problem) = check_exits(&definition.exit_on, &Vec::from_iter(events.clone())) {
            add_error("exit_on", problem);
        }
        if !(1..=MAX_TOP_LEVEL_STEPS).contains(&definition.steps.len()) || flat_steps.len() > MAX_STEPS {
            add_error(
                "steps",
                format!("must have 1 to {MAX_TOP_LEVEL_STEPS} steps, and at most {MAX_STEPS} with those in branches"),
            );
        } else if flat_steps.iter().all(|flat| flat.step.send.is_none()) {
            add_error("steps", "must have a `send` step".to_owned());
        } else if BTreeSet::from_iter(events).len() > MAX_EVENT_NAMES {
            add_error("steps", format!("can wait for at most {MAX_EVENT_NAMES} different events"));
        }
        let mut steps = Vec::new();
        for (index, FlatStep { step, pointer, .. }) in flat_steps.iter().enumerate().take(MAX_STEPS) {
            match read_step(&definition, &flat_steps, index) {
                Ok(step) => steps.push(step),
                Err((field, problem)) => errors.push(DefinitionError::in_step(pointer, &step.name, field, problem)),
            }
        }
        match zone {
            Ok(fallback_zone) if errors.is_empty() => {
                Ok(Self { name: name.to_owned(), version: definition.version(), definition, fallback_zone, steps })
            }
            _ => Err(errors),
        }
    }

    /// Creates a workflow whose only step, `send`, sends one notification. Nothing is validated.
    #[must_use]
    pub fn single_send(name: &str, send: SendStep) -> Self {
        let channels = Some(send.channels.clone()).filter(|channels| !channels.is_empty());
        let step = StepDefinition {
            name: "send".to_owned(),
            send: Some(SendDefinition { template: send.template.clone(), channels, ..SendDefinition::default() }),
            ..StepDefinition::default()
        };
        let definition = Definition {
            class: send.class.clone(),
            category: send.category.clone(),
            steps: vec![step],
            ..Definition::default()
        };
        let steps = vec![Step {
            name: "send".to_owned(),
            condition: None,
            kind: StepKind::Send(send),
            pointer: "/steps/0".to_owned(),
            arms: ArmPath::default(),
        }];
        Self { name: name.to_owned(), version: definition.version(), definition, fallback_zone: Zone::UTC, steps }
    }
}

fn check_class_and_category(Definition { class, category, .. }: &Definition) -> Result<(), FieldError> {
    match category {
        Some(category) => check_length("category", category, MAX_NAME_LENGTH)?,
        None if class.is_empty() => return Err(("class", "is required unless `category` is given".to_owned())),
        None => {}
    }
    if class.is_empty() { Ok(()) } else { check_length("class", class, MAX_NAME_LENGTH) }
}

fn read_step(definition: &Definition, steps: &[FlatStep<'_>], index: usize) -> Result<Step, FieldError> {
    let FlatStep { step, pointer, arms } = steps[index].clone();
    let earlier_steps = &steps[..index];
    let is_identifier = step.name.len() <= MAX_NAME_LENGTH
        && step.name.starts_with(|c: char| c.is_ascii_lowercase())
        && step.name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    if !is_identifier {
        let problem =
            format!("must be 1 to {MAX_NAME_LENGTH} lowercase letters, digits or `_`, and start with a letter");
        return Err(("name", problem));
    }
    if earlier_steps.iter().any(|other| other.step.name == step.name) {
        return Err(("name", "an earlier step has the same name".to_owned()));
    }
    let is_on_path = |other: &&FlatStep<'_>| !other.arms.excludes(&arms);
    let follows_batch = earlier_steps.iter().filter(is_on_path).any(|other| other.step.batch.is_some());
    let next_send = steps[index..].iter().filter(is_on_path).find_map(|other| other.step.send.as_ref());
    let category = next_send.and_then(|send| send.category.as_ref().or(definition.category.as_ref()));
    let kinds = [
        step.send.as_ref().map(|send| read_send(send, follows_batch, definition).map(StepKind::Send)),
        step.delay.as_ref().map(|delay| read_delay(delay).map(StepKind::Delay)),
        step.batch.as_ref().map(|batch| read_batch(batch, category).map(StepKind::Batch)),
        step.throttle.as_ref().map(|throttle| read_throttle(throttle).map(StepKind::Throttle)),
        read_expression("stop_if", step.stop_if.as_deref()).transpose().map(|text| text.map(StepKind::StopIf)),
        step.branch.as_ref().map(|branch| read_branch(branch, &arms).map(StepKind::Branch)),
        step.wait_for.as_ref().map(|wait| read_wait(wait).map(StepKind::Wait)),
        step.fetch.as_ref().map(|fetch| read_fetch(fetch).map(StepKind::Fetch)),
    ];
    let mut kinds = kinds.into_iter().flatten();
    let (Some(kind), None) = (kinds.next(), kinds.next()) else {
        let names = "`send`, `delay`, `batch`, `throttle`, `stop_if`, `branch`, `wait_for` and `fetch`";
        return Err(("", format!("must have exactly one of {names}")));
    };
    let kind = kind?;
    let has_next_step = steps.get(index + 1).is_some_and(|next| next.arms == arms);
    if matches!(kind, StepKind::Delay(Delay::Until { skips_if_past: true, .. })) && !has_next_step {
        return Err(("delay/if_past", "needs a next step in the same list to skip".to_owned()));
    }
    Ok(Step {
        name: step.name.clone(),
        kind,
        condition: read_expression("if", step.condition.as_deref())?,
        pointer,
        arms,
    })
}

fn read_send(send: &SendDefinition, follows_batch: bool, definition: &Definition) -> Result<SendStep, FieldError> {
    check_length("send/template", &send.template, MAX_TEMPLATE_NAME_LENGTH)?;
    if let Some(class) = &send.class {
        check_length("send/class", class, MAX_NAME_LENGTH)?;
    }
    if let Some(category) = &send.category {
        check_length("send/category", category, MAX_NAME_LENGTH)?;
    }
    if let Some(app) = &send.app {
        check_length("send/app", app, 255)?;
    }
    if send.channels.as_ref().is_some_and(Vec::is_empty) {
        return Err(("send/channels", "must name a channel; leave it out to use the class's channels".to_owned()));
    }
    let channels = send.channels.clone().unwrap_or_default();
    for (index, channel) in channels.iter().enumerate() {
        if channel != "push" && channel.parse::<ChannelKind>().is_err() {
            let channel_names: Vec<&str> = ChannelKind::ALL.iter().map(|kind| kind.name()).collect();
            return Err((
                "send/channels",
                format!("unknown channel; expected one of push, {}", channel_names.join(", ")),
            ));
        }
        if channels[..index].contains(channel) {
            return Err(("send/channels", format!("names `{channel}` twice")));
        }
    }
    if send.version.is_some() && send.collapse.is_none() {
        return Err(("send/version", "is allowed only together with `collapse`".to_owned()));
    }
    let default_class = if send.category.is_some() { "" } else { &definition.class };
    Ok(SendStep {
        class: send.class.as_deref().unwrap_or(default_class).to_owned(),
        category: send.category.clone().or_else(|| definition.category.clone()),
        template: send.template.clone(),
        channels,
        app: send.app.clone(),
        collapse: read_template("send/collapse", send.collapse.as_deref())?,
        version: read_template(VERSION_FIELD, send.version.as_deref())?,
        expires_at: read_template(EXPIRY_FIELD, send.expires_at.as_deref())?,
        follows_batch,
    })
}

fn read_delay(delay: &DelayDefinition) -> Result<Delay, FieldError> {
    let duration_field = if matches!(delay, DelayDefinition::Duration(_)) { "delay" } else { "delay/duration" };
    let duration_or_zero =
        |field, text: Option<String>| text.map_or(Ok(Duration::ZERO), |text| read_duration(field, &text, MAX_WAIT));
    let read_local_time = |text: &str| parse_local_time(text).map_err(|problem| ("delay/local_time", problem));
    match delay.to_fields() {
        DelayFields { if_past: Some(_), until: None, .. } => {
            Err(("delay/if_past", "is allowed only together with `until`".to_owned()))
        }
        DelayFields { if_past: Some(action), .. } if action != "skip" => {
            Err(("delay/if_past", "must be `skip`; leave it out to continue with the next step".to_owned()))
        }
        DelayFields { duration: Some(duration), local_time: None, until: None, before: None, after: None, .. } => {
            Ok(Delay::For(read_duration(duration_field, &duration, MAX_WAIT)?))
        }
        DelayFields { duration, local_time: Some(local_time), until: None, before: None, after: None, .. } => {
            let cron = read_local_time(&local_time)?;
            Ok(Delay::LocalTime { after: duration_or_zero(duration_field, duration)?, cron })
        }
        DelayFields { before: Some(_), after: Some(_), .. } => {
            Err(("delay", "cannot have both `before` and `after`".to_owned()))
        }
        DelayFields { duration: None, local_time, until: Some(time), before, after, if_past } => {
            read_template("delay/until", Some(&time))?;
            let local_time = local_time.as_deref().map(read_local_time).transpose()?;
            let read_offset = |field, text| match duration_or_zero(field, text)? {
                offset if local_time.is_some() && !offset.as_millis().is_multiple_of(DAY.as_millis()) => {
                    Err((field, "must be whole days together with `local_time`".to_owned()))
                }
                offset => Ok(offset),
            };
            let before = read_offset("delay/before", before)?;
            let after = read_offset("delay/after", after)?;
            Ok(Delay::Until { time, before, after, local_time, skips_if_past: if_past.is_some() })
        }
        _ => Err((
            "delay",
            "must have `duration`, `local_time` or both; or else `until`, optionally with `before` or `after`, and \
             `local_time`"
                .to_owned(),
        )),
    }
}

fn read_window(field: &'static str, text: &str) -> Result<Window, FieldError> {
    let text = text.trim();
    if text.contains([':', '*', '@']) || text.split_whitespace().count() == 5 {
        parse_local_time(text).map(Window::LocalTime).map_err(|problem| (field, problem))
    } else if text.parse::<ConfigDuration>().is_err() {
        Err((field, "expected a duration such as \"10m\", a time of day as HH:MM, or a cron expression".to_owned()))
    } else {
        read_duration(field, text, MAX_WAIT).map(Window::Fixed)
    }
}

fn read_windows(batch: &BatchDefinition, category: Option<&String>) -> Result<Windows, FieldError> {
    let windows = match (&batch.window, &batch.windows) {
        (Some(window), None) => return read_window("batch/window", window).map(Windows::Single),
        // A stored definition can have both.
        (_, Some(windows)) => windows,
        _ => return Err(("batch", "must have `window` or `windows`".to_owned())),
    };
    let daily = windows.daily.as_ref().map(|text| read_window("batch/windows/daily", text)).transpose()?;
    let weekly = windows.weekly.as_ref().map(|text| read_window("batch/windows/weekly", text)).transpose()?;
    let Some(daily) = daily.or_else(|| weekly.clone()) else {
        return Err(("batch/windows", "must have `daily`, `weekly` or both".to_owned()));
    };
    let Some(category) = category.cloned() else {
        return Err(("batch/windows", "needs a `category` on the workflow or on the next `send` step".to_owned()));
    };
    Ok(Windows::ByFrequency { category, weekly: weekly.unwrap_or_else(|| daily.clone()), daily })
}

/// `category` is that of the next `send` step.
fn read_batch(batch: &BatchDefinition, category: Option<&String>) -> Result<BatchStep, FieldError> {
    let windows = read_windows(batch, category)?;
    // A summary for a set time should not leave early.
    let default_items = if windows.has_local_time() { MAX_BATCH_ITEMS } else { DEFAULT_BATCH_ITEMS };
    let max_items = batch.max_items.map_or(Some(default_items), |count| u16::try_from(count).ok());
    let Some(max_items) = max_items.filter(|count| (1..=MAX_BATCH_ITEMS).contains(count)) else {
        return Err(("batch/max_items", format!("must be from 1 to {MAX_BATCH_ITEMS}")));
    };
    let key = read_template("batch/key", batch.key.as_deref())?;
    Ok(BatchStep {
        windows,
        key,
        max_items,
        drop_if: read_expression("batch/drop_if", batch.drop_if.as_deref())?,
        drop_muted: batch.drop_muted.unwrap_or(false),
        rebatch: batch.rebatch.unwrap_or(batch.windows.is_some()),
    })
}

fn read_throttle(throttle: &ThrottleDefinition) -> Result<ThrottleStep, FieldError> {
    let limit = throttle.limit.unwrap_or(1);
    if !(1..=Cap::MAX_LIMIT).contains(&limit) {
        return Err(("throttle/limit", format!("must be from 1 to {}", Cap::MAX_LIMIT)));
    }
    let window = read_duration("throttle/window", &throttle.window, Cap::MAX_WINDOW)?;
    let continues = match throttle.on_limit.as_deref() {
        None | Some("stop") => false,
        Some("continue") => true,
        Some(_) => return Err(("throttle/on_limit", "must be `stop` or `continue`".to_owned())),
    };
    Ok(ThrottleStep { limit, window, continues, key: read_template("throttle/key", throttle.key.as_deref())? })
}

pub(super) fn read_duration(field: &'static str, text: &str, max: Duration) -> Result<Duration, FieldError> {
    let ConfigDuration(duration) = text.parse::<ConfigDuration>().map_err(|error| (field, error.to_string()))?;
    if !(MIN_STEP_DURATION..=max).contains(&duration) {
        return Err((field, format!("must be from {} to {}", ConfigDuration(MIN_STEP_DURATION), ConfigDuration(max))));
    }
    Ok(duration)
}

pub(super) fn read_expression(field: &'static str, text: Option<&str>) -> Result<Option<String>, FieldError> {
    text.map(|text| check_length(field, text, MAX_EXPRESSION_LENGTH).map(|()| text.to_owned())).transpose()
}

/// Validates a template field. A template without braces is rejected: `data.document` would be the same text for every
/// run.
pub(super) fn read_template(field: &'static str, text: Option<&str>) -> Result<Option<String>, FieldError> {
    if text.is_some_and(|text| !text.contains("{{")) {
        return Err((field, "must contain an expression in braces, such as \"{{ data.id }}\"".to_owned()));
    }
    read_expression(field, text)
}

fn check_length(field: &'static str, text: &str, max: usize) -> Result<(), FieldError> {
    if text.trim().is_empty() || text.chars().count() > max {
        return Err((field, format!("must be 1 to {max} characters long")));
    }
    Ok(())
}
