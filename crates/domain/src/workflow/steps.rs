//! A valid workflow and its steps.

use std::collections::BTreeMap;
use std::time::Duration;

use super::definition::Definition;
use super::timing::{Delay, Window, Windows};
use crate::key::Key;
use crate::lane::ChannelKind;
use crate::zone::Zone;

/// One version of a workflow. [`Workflow::new`] creates it from a definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workflow {
    pub name: String,
    pub version: Key,
    pub definition: Definition,
    /// The time zone of recipients whose own is unknown.
    pub fallback_zone: Zone,
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub name: String,
    /// The step's `if`.
    pub condition: Option<String>,
    pub kind: StepKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepKind {
    Send(SendStep),
    Delay(Delay),
    Batch(BatchStep),
    Throttle(ThrottleStep),
    StopIf(String),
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
    /// Whether a `batch` step comes earlier, so that the template gets `items` and `count`. If that step was skipped,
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

    /// Whether a run needs the stored recipient, for a condition or for the time zone.
    #[must_use]
    pub fn reads_recipient(&self) -> bool {
        self.steps.iter().any(|step| {
            let uses_zone = match &step.kind {
                StepKind::Delay(delay) => !matches!(delay, Delay::For(_)),
                StepKind::Batch(batch) => !matches!(batch.windows, Windows::Single(Window::Fixed(_))),
                _ => false,
            };
            uses_zone || step.conditions().any(|condition| mentions(condition, "recipient"))
        })
    }

    /// Whether any condition depends on what happened to an earlier send.
    #[must_use]
    pub fn reads_progress(&self) -> bool {
        self.steps.iter().flat_map(Step::conditions).any(|condition| mentions(condition, "steps"))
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

    /// Whether this step batches what the batch step `earlier` has merged. After a batch step with an `if`, a later one
    /// is by default its alternative.
    #[must_use]
    pub fn rebatches(&self, earlier: &Self) -> bool {
        self.batch().is_some_and(|batch| batch.rebatch || earlier.condition.is_none())
    }

    /// Returns the step's `if`, and its `stop_if` or `drop_if`.
    pub fn conditions(&self) -> impl Iterator<Item = &str> {
        let kind_condition = match &self.kind {
            StepKind::StopIf(condition) => Some(condition.as_str()),
            StepKind::Batch(batch) => batch.drop_if.as_deref(),
            _ => None,
        };
        self.condition.as_deref().into_iter().chain(kind_condition)
    }

    /// Returns the step's `key` or `until`, with the path of that field within the step.
    #[must_use]
    pub fn text_template(&self) -> Option<(&'static str, &str)> {
        match &self.kind {
            StepKind::Batch(batch) => Some(("batch/key", batch.key.as_deref()?)),
            StepKind::Throttle(throttle) => Some(("throttle/key", throttle.key.as_deref()?)),
            StepKind::Delay(Delay::Until { time, .. }) => Some(("delay/until", time.as_str())),
            _ => None,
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
        }
    }
}

impl SendStep {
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
    expression.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').any(|part| part == word)
}
