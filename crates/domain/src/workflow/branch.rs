//! Branches. The steps of all arms follow their branch in one flat list, and a run passes over those of the arms that
//! it did not take.

use super::definition::{ArmDefinition, Definition, StepDefinition};
use super::evaluator::{EvaluationError, Evaluator, evaluate};
use super::run::{RunState, StepOutcome};
use super::steps::Workflow;
use super::validation::{FieldError, read_expression};

const MAX_DEPTH: usize = 3;
/// The path of each arm's condition within its step. A branch has at most this many arms.
pub(super) const ARM_FIELDS: [&str; 10] = [
    "branch/0/if",
    "branch/1/if",
    "branch/2/if",
    "branch/3/if",
    "branch/4/if",
    "branch/5/if",
    "branch/6/if",
    "branch/7/if",
    "branch/8/if",
    "branch/9/if",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Arm {
    /// The index of the branch step.
    pub branch: u8,
    pub index: u8,
}

/// The arms that enclose a step, outermost first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArmPath(pub Vec<Arm>);

impl ArmPath {
    /// Whether the paths lead to different arms of one branch, so that no run takes both.
    #[must_use]
    pub fn excludes(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).any(|(own, other)| own.branch == other.branch && own.index != other.index)
    }
}

/// A step of a definition, at any depth.
#[derive(Clone, Debug)]
pub struct FlatStep<'d> {
    pub step: &'d StepDefinition,
    /// Its JSON pointer, such as `/steps/1/branch/0/steps/2`.
    pub pointer: String,
    pub arms: ArmPath,
}

impl Definition {
    /// Returns all steps, including those in arms, in the order of [`Workflow::steps`].
    #[must_use]
    pub fn flat_steps(&self) -> Vec<FlatStep<'_>> {
        let mut flat = Vec::new();
        flatten(&self.steps, "", &[], &mut flat);
        flat
    }
}

fn flatten<'d>(steps: &'d [StepDefinition], parent: &str, arms: &[Arm], flat: &mut Vec<FlatStep<'d>>) {
    for (position, step) in steps.iter().enumerate() {
        let pointer = format!("{parent}/steps/{position}");
        let branch = u8::try_from(flat.len()).unwrap_or(u8::MAX);
        flat.push(FlatStep { step, pointer: pointer.clone(), arms: ArmPath(arms.to_vec()) });
        for (index, arm) in (0..=u8::MAX).zip(step.branch.iter().flatten()) {
            flatten(&arm.steps, &format!("{pointer}/branch/{index}"), &[arms, &[Arm { branch, index }]].concat(), flat);
        }
    }
}

/// Validates a branch, and returns each arm's condition.
pub(super) fn read_branch(arms: &[ArmDefinition], path: &ArmPath) -> Result<Vec<Option<String>>, FieldError> {
    if path.0.len() >= MAX_DEPTH {
        return Err(("branch", format!("branches can be nested at most {MAX_DEPTH} deep")));
    }
    if !(1..=ARM_FIELDS.len()).contains(&arms.len()) {
        return Err(("branch", format!("must have 1 to {} paths", ARM_FIELDS.len())));
    }
    if let Some(index) = arms[..arms.len() - 1].iter().position(|arm| arm.condition.is_none()) {
        return Err((ARM_FIELDS[index], "is required, except in the last path".to_owned()));
    }
    arms.iter().zip(ARM_FIELDS).map(|(arm, field)| read_expression(field, arm.condition.as_deref())).collect()
}

pub(super) fn choose_arm(
    conditions: &[Option<String>],
    workflow: &Workflow,
    run: &RunState,
    evaluator: &dyn Evaluator,
) -> Result<Option<u8>, EvaluationError> {
    for (index, condition) in (0_u8..).zip(conditions) {
        match condition {
            Some(condition) if !evaluate(condition, workflow, run, evaluator)?.0 => {}
            _ => return Ok(Some(index)),
        }
    }
    Ok(None)
}

impl RunState {
    /// Whether a choice that is already made keeps the run from `path`. A run that continues a batch is in the arms
    /// of its batch step.
    #[must_use]
    pub fn bypasses(&self, workflow: &Workflow, path: &ArmPath) -> bool {
        let batch = self.first_step.checked_sub(1).and_then(|index| workflow.step(index));
        let is_declined = |arm: &Arm| {
            self.outcome(arm.branch).is_some_and(|outcome| outcome != StepOutcome::Branched(Some(arm.index)))
        };
        batch.is_some_and(|batch| batch.arms.excludes(path)) || path.0.iter().any(is_declined)
    }
}
