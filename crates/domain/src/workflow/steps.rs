//! A valid workflow and its steps.

use std::collections::BTreeMap;
use std::time::Duration;

use super::branch::{ARM_FIELDS, ArmPath};
use super::definition::Definition;
use super::evaluator::{EvaluationError, Evaluator, render_key, render_version};
use super::fetch::FetchStep;
use super::timing::{Delay, Window, Windows, render_time};
use super::wait::WaitStep;
use crate::channel::ChannelKind;
use crate::key::Key;
use crate::notification::Collapse;
use crate::time::UnixMs;
use crate::zone::Zone;

pub(super) const VERSION_FIELD: &str = "send/version";
pub(super) const EXPIRY_FIELD: &str = "send/expires_at";
pub(super) const WAIT_UNTIL_FIELD: &str = "wait_for/until";

/// One version of a workflow. [`Workflow::new`] creates it from a definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workflow {
    pub name: String,
    pub version: Key,
    pub definition: Definition,
    /// The time zone of recipients whose own is unknown.
    pub fallback_zone: Zone,
    /// All steps. Those of a branch's arms follow it, arm by arm.
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub name: String,
    /// The step's `if`.
    pub condition: Option<String>,
    pub kind: StepKind,
    /// Its JSON pointer in the definition.
    pub pointer: String,
    pub arms: ArmPath,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepKind {
    Send(SendStep),
    Delay(Delay),
    Batch(BatchStep),
    Throttle(ThrottleStep),
    StopIf(String),
    /// Each arm's condition.
    Branch(Vec<Option<String>>),
    Wait(WaitStep),
    Fetch(FetchStep),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendStep {
    /// The step's own class, or else the workflow's. If only `category` implies it, it is empty until
    /// [`Workflow::with_classes`].
    pub class: String,
    pub category: Option<String>,
    pub template: String,
    /// Channel names as in a notification request, including `push`. Empty means that the class's channels apply.
    pub channels: Vec<String>,
    /// The request's `to.app`.
    pub app: Option<String>,
    /// The templates of the notification's collapse key and version.
    pub collapse: Option<String>,
    pub version: Option<String>,
    /// The template of the notification's expiry time.
    pub expires_at: Option<String>,
    /// Whether a `batch` step can run earlier, so that the template gets `items` and `count`. If that step did not run,
    /// the run is the only item.
    pub follows_batch: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchStep {
    pub windows: Windows,
    pub key: Option<String>,
    pub max_items: u16,
    pub drop_if: Option<String>,
    pub drop_muted: bool,
    pub rebatch: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ThrottleStep {
    pub limit: u32,
    pub window: Duration,
    /// Whether a run over the limit goes on.
    pub continues: bool,
    pub key: Option<String>,
}

impl Workflow {
    #[must_use]
    pub fn step(&self, index: u8) -> Option<&Step> {
        self.steps.get(usize::from(index))
    }

    /// Returns the `send` steps with their indexes.
    pub fn sends(&self) -> impl Iterator<Item = (u8, &SendStep)> {
        (0_u8..).zip(&self.steps).filter_map(|(index, step)| match &step.kind {
            StepKind::Send(send) => Some((index, send)),
            _ => None,
        })
    }

    /// Returns the workflow with the class of each step's category, given the classes by category.
    #[must_use]
    pub fn with_classes(mut self, classes: &BTreeMap<String, String>) -> Self {
        for step in &mut self.steps {
            if let StepKind::Send(SendStep { class, category: Some(category), .. }) = &mut step.kind
                && let Some(resolved) = classes.get(category)
            {
                class.clone_from(resolved);
            }
        }
        self
    }

    /// Whether the workflow also reaches those who have muted its topic, because all its sends are in required classes.
    pub fn ignores_mutes(&self, is_required: impl Fn(&str) -> bool) -> bool {
        self.sends().all(|(_, send)| is_required(&send.class))
    }

    /// Whether a plain cancellation spares a run's unsent messages.
    #[must_use]
    pub fn keeps_messages(&self) -> bool {
        self.definition.keep_messages.unwrap_or_else(|| self.sends().all(|(_, send)| send.expires_at.is_none()))
    }

    /// Whether a run needs the stored recipient, for a condition or for the time zone.
    #[must_use]
    pub fn reads_recipient(&self) -> bool {
        self.steps.iter().any(|step| {
            let uses_zone = match &step.kind {
                StepKind::Delay(delay) => !matches!(delay, Delay::For(_)),
                StepKind::Batch(batch) => !matches!(batch.windows, Windows::Single(Window::Fixed(_))),
                StepKind::Send(send) => send.expires_at.is_some(),
                StepKind::Wait(wait) => wait.until.is_some(),
                _ => false,
            };
            let url_values = step.text_templates().into_iter().filter(|_| step.fetch().is_some()).map(|(_, text)| text);
            uses_zone || step.conditions().chain(url_values).any(|expression| mentions(expression, "recipient"))
        })
    }

    /// Whether any condition depends on what happened to an earlier send.
    #[must_use]
    pub fn reads_progress(&self) -> bool {
        self.steps.iter().flat_map(Step::conditions).any(|condition| {
            mentions(condition, "steps")
                && self.sends().filter_map(|(index, _)| self.step(index)).any(|step| mentions(condition, &step.name))
        })
    }

    /// Returns the `send` steps from the first condition on that reads what became of the one at `index`.
    pub fn fallbacks_of(&self, index: u8) -> impl Iterator<Item = u8> {
        let reads_it = |later: &Step| {
            let name = self.step(index).map_or("", |step| &step.name);
            later.conditions().any(|condition| mentions(condition, "steps") && mentions(condition, name))
        };
        let first =
            (0_u8..).zip(&self.steps).find(|(later, step)| *later > index && reads_it(step)).map(|(later, _)| later);
        self.sends().map(|(later, _)| later).filter(move |later| first.is_some_and(|first| *later >= first))
    }

    /// Whether any condition depends on a click or an open.
    #[must_use]
    pub fn reads_engagement(&self) -> bool {
        self.steps.iter().flat_map(Step::conditions).any(reads_engagement)
    }

    /// Whether `expression` reads a step's result.
    #[must_use]
    pub fn reads_result(&self, expression: &str) -> bool {
        step_members(expression).any(|(name, _)| self.steps.iter().any(|step| step.name == name && step.has_result()))
    }

    /// Whether runs can have [`StepData`](super::StepData).
    #[must_use]
    pub fn has_step_data(&self) -> bool {
        self.has_exits() || self.steps.iter().any(|step| step.fetch().is_some() || step.awaited_event().is_some())
    }

    /// Returns the batch step that collects what the throttle at `index` holds back, in "the first at once, the rest
    /// together". A batch with another key or a longer window is a separate summary, which later messages may pass.
    pub(super) fn overflow_batch(&self, index: u8) -> Option<&Step> {
        let throttle_step = self.step(index)?;
        let StepKind::Throttle(throttle @ ThrottleStep { continues: true, .. }) = &throttle_step.kind else {
            return None;
        };
        let flag = format!("steps.{}.throttled", throttle_step.name);
        let requires_flag =
            |condition: &str| !mentions(condition, "or") && condition.split(" and ").any(|term| term.trim() == flag);
        self.steps.iter().skip(index.into()).find(|step| {
            let Some(BatchStep { windows: Windows::Single(Window::Fixed(window)), key, .. }) = step.batch() else {
                return false;
            };
            let arm_conditions = step.arms.0.iter().filter_map(|arm| match &self.step(arm.branch)?.kind {
                StepKind::Branch(conditions) => conditions.get(usize::from(arm.index))?.as_deref(),
                _ => None,
            });
            *window <= throttle.window
                && *key == throttle.key
                && arm_conditions.chain(step.condition.as_deref()).any(requires_flag)
        })
    }

    /// Returns the recipient's time zone, or the workflow's if the recipient's is missing or unknown.
    #[must_use]
    pub fn zone_for(&self, recipient_zone: Option<&str>) -> Zone {
        recipient_zone.and_then(|name| name.parse().ok()).unwrap_or_else(|| self.fallback_zone.clone())
    }
}

impl Step {
    #[must_use]
    pub const fn batch(&self) -> Option<&BatchStep> {
        if let StepKind::Batch(batch) = &self.kind { Some(batch) } else { None }
    }

    #[must_use]
    pub const fn fetch(&self) -> Option<&FetchStep> {
        if let StepKind::Fetch(fetch) = &self.kind { Some(fetch) } else { None }
    }

    /// Whether this is a delay, a wait or a batch.
    #[must_use]
    pub const fn takes_time(&self) -> bool {
        matches!(self.kind, StepKind::Delay(_) | StepKind::Wait(_) | StepKind::Batch(_))
    }

    /// Returns the field in which the step names a time on the recipient's clock.
    #[must_use]
    pub const fn local_time_field(&self) -> Option<&'static str> {
        match &self.kind {
            StepKind::Delay(delay) if delay.has_local_time() => Some("delay/local_time"),
            StepKind::Batch(batch) => match &batch.windows {
                Windows::Single(Window::LocalTime(_)) => Some("batch/window"),
                Windows::Single(Window::Fixed(_))
                | Windows::ByFrequency { daily: Window::Fixed(_), weekly: Window::Fixed(_), .. } => None,
                Windows::ByFrequency { .. } => Some("batch/windows"),
            },
            _ => None,
        }
    }

    /// Whether this step batches what the batch step `earlier` has merged. After a batch step with an `if`, a later one
    /// is by default its alternative.
    #[must_use]
    pub fn rebatches(&self, earlier: &Self) -> bool {
        self.batch().is_some_and(|batch| batch.rebatch || earlier.condition.is_none())
    }

    /// Whether this is a `wait_for` or `fetch` step, or has a [flag](Self::flag).
    #[must_use]
    pub const fn has_result(&self) -> bool {
        matches!(self.kind, StepKind::Wait(_) | StepKind::Fetch(_)) || self.flag().is_some()
    }

    /// Returns the only member of `steps.NAME` for a delay with `if_past` or a throttle that continues.
    #[must_use]
    pub const fn flag(&self) -> Option<&'static str> {
        match self.kind {
            StepKind::Delay(Delay::Until { skips_if_past: true, .. }) => Some("past"),
            StepKind::Throttle(ThrottleStep { continues: true, .. }) => Some("throttled"),
            _ => None,
        }
    }

    /// Returns the step's `if` and then its other conditions, each with the path of its field within the step.
    pub fn condition_fields(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let own = match &self.kind {
            StepKind::StopIf(condition) => ("stop_if", Some(condition.as_str())),
            StepKind::Batch(batch) => ("batch/drop_if", batch.drop_if.as_deref()),
            _ => ("wait_for/condition", self.awaited_condition()),
        };
        let arms = if let StepKind::Branch(arms) = &self.kind { arms.as_slice() } else { &[] };
        let arms = ARM_FIELDS.into_iter().zip(arms.iter().map(Option::as_deref));
        [("if", self.condition.as_deref()), own]
            .into_iter()
            .chain(arms)
            .filter_map(|(field, text)| Some((field, text?)))
    }

    pub fn conditions(&self) -> impl Iterator<Item = &str> {
        self.condition_fields().map(|(_, condition)| condition)
    }

    /// Returns the field of the first condition that reads `steps.NAME.MEMBER`.
    #[must_use]
    pub fn field_reading(&self, name: &str, member: &str) -> Option<&'static str> {
        let reads = |condition| step_members(condition).any(|read| read == (name, member));
        self.condition_fields().find_map(|(field, condition)| reads(condition).then_some(field))
    }

    /// Returns the step's templates, such as its `key` or the values in its `url`, each with the path of its field.
    #[must_use]
    pub fn text_templates(&self) -> Vec<(&'static str, &str)> {
        match &self.kind {
            StepKind::Send(SendStep { collapse, version, expires_at, .. }) => {
                let fields = [("send/collapse", collapse), (VERSION_FIELD, version), (EXPIRY_FIELD, expires_at)];
                fields.into_iter().filter_map(|(field, template)| Some((field, template.as_deref()?))).collect()
            }
            StepKind::Wait(WaitStep { until: Some(time), .. }) => vec![(WAIT_UNTIL_FIELD, time)],
            StepKind::Batch(BatchStep { key: Some(key), .. }) => vec![("batch/key", key)],
            StepKind::Throttle(ThrottleStep { key: Some(key), .. }) => vec![("throttle/key", key)],
            StepKind::Delay(Delay::Until { time, .. }) => vec![("delay/until", time)],
            StepKind::Fetch(fetch) => fetch.url.expressions().map(|expression| ("fetch/url", expression)).collect(),
            _ => Vec::new(),
        }
    }
}

impl StepKind {
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Send(_) => "send",
            Self::Delay(_) => "delay",
            Self::Batch(_) => "batch",
            Self::Throttle(_) => "throttle",
            Self::StopIf(_) => "stop_if",
            Self::Branch(_) => "branch",
            Self::Wait(_) => "wait_for",
            Self::Fetch(_) => "fetch",
        }
    }
}

impl SendStep {
    /// # Errors
    /// The key or the version cannot be rendered.
    pub fn render_collapse(&self, evaluator: &dyn Evaluator) -> Result<Option<Collapse>, EvaluationError> {
        let Some(key) = &self.collapse else { return Ok(None) };
        let version = self.version.as_ref().map(|version| render_version(version, evaluator)).transpose()?;
        Ok(Some(Collapse { key: render_key(Some(key), evaluator)?, version }))
    }

    /// Returns the version that one item of a batch has, if the item has the collapse key of `newest` and a higher
    /// version. `evaluator` has that item's data. An item whose key or version cannot be rendered has none.
    #[must_use]
    pub fn higher_version(&self, newest: &Collapse, evaluator: &dyn Evaluator) -> Option<i64> {
        let version = render_version(self.version.as_deref()?, evaluator).ok()?;
        let has_same_key = || render_key(self.collapse.as_deref(), evaluator).is_ok_and(|key| key == newest.key);
        (Some(version) > newest.version && has_same_key()).then_some(version)
    }

    /// A date lasts to its end.
    ///
    /// # Errors
    /// The template does not give a time.
    pub fn render_expiry(&self, zone: &Zone, evaluator: &dyn Evaluator) -> Result<Option<UnixMs>, EvaluationError> {
        self.expires_at.as_ref().map(|time| render_time(time, zone, evaluator)?.end(zone)).transpose()
    }

    /// Returns the channels that the step names, with `push` expanded.
    #[must_use]
    pub fn channel_kinds(&self) -> Vec<ChannelKind> {
        let expand = |name: &String| match name.as_str() {
            "push" => ChannelKind::PUSH.to_vec(),
            name => name.parse::<ChannelKind>().into_iter().collect(),
        };
        self.channels.iter().flat_map(expand).collect()
    }
}

/// Whether `word` occurs in `expression` as a whole word. This is true whenever the expression reads that variable, and
/// also if the word is a member's name or in a string.
pub(super) fn mentions(expression: &str, word: &str) -> bool {
    words(expression).any(|part| part == word)
}

/// Returns the name and the member of each `steps.NAME.MEMBER` in `expression`.
pub(super) fn step_members(expression: &str) -> impl Iterator<Item = (&str, &str)> {
    let following = words(expression).skip(1).zip(words(expression).skip(2));
    words(expression).zip(following).filter(|(word, _)| *word == "steps").map(|(_, member)| member)
}

pub(super) fn reads_engagement(condition: &str) -> bool {
    step_members(condition).any(|(_, member)| matches!(member, "clicked" | "opened"))
}

fn words(expression: &str) -> impl Iterator<Item = &str> {
    expression.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}
