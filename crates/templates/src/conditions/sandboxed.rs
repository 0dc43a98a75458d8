//! Evaluates stored workflows' expressions in the sandbox.
//!
//! The workflow rules are pure, synchronous functions that call an [`Evaluator`]. They run against a table of known
//! results. If they ask for a result that is not in it, that one is computed in the sandbox and they run again.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::time::Duration;

use belfry_domain::workflow::{EvaluationError, Evaluator, RunError, SendFact, StepFacts};
use belfry_sandbox::{Job, JobError, JobIo, Requester, Sandbox};
use serde::{Deserialize, Serialize};

use super::{RunEvaluator, RunVariables};

/// An expression's result as text (`true` or `false` for a condition).
type Answer = Result<String, EvaluationError>;

#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Query {
    expression: String,
    /// The names and facts of earlier steps for a condition; `None` for a text template.
    steps: Option<Vec<(String, [bool; SendFact::ALL.len()])>>,
}

/// Returns what `decide` returns for these variables. It may be called several times, so it must have no side effects.
///
/// # Errors
/// The sandbox could not run an expression, and a retry may succeed. An expression that exceeds a limit is an
/// [`EvaluationError`] instead.
pub async fn evaluate_in_sandbox<T>(
    sandbox: &Sandbox,
    requester: Requester<'_>,
    variables: &RunVariables<'_>,
    decide: impl Fn(&dyn Evaluator) -> T,
) -> Result<T, JobError> {
    let mut answers = HashMap::new();
    loop {
        let query = {
            let evaluator = KnownAnswers { answers: &answers, first_unknown: OnceCell::new() };
            let decision = decide(&evaluator);
            let Some(query) = evaluator.first_unknown.into_inner() else { return Ok(decision) };
            query
        };
        let answer = match Box::pin(sandbox.run(requester, Evaluate::new(query.clone(), variables), None)).await {
            Err(error) if error.is_limit() => Err(EvaluationError::new(RunError::TooExpensive, error.to_string())),
            answer => answer?,
        };
        answers.insert(query, answer);
    }
}

struct KnownAnswers<'a> {
    answers: &'a HashMap<Query, Answer>,
    first_unknown: OnceCell<Query>,
}

impl KnownAnswers<'_> {
    fn look_up(&self, query: Query) -> Result<String, EvaluationError> {
        self.answers.get(&query).cloned().unwrap_or_else(|| {
            self.first_unknown.get_or_init(|| query);
            // Any error ends the caller early. Its decision is discarded.
            Err(EvaluationError::new(RunError::MissingValue, String::new()))
        })
    }
}

impl Evaluator for KnownAnswers<'_> {
    fn condition(&self, expression: &str, steps: &[StepFacts<'_>]) -> Result<bool, EvaluationError> {
        let steps = Some(steps.iter().map(|step| (step.name.to_owned(), step.values)).collect());
        self.look_up(Query { expression: expression.to_owned(), steps }).map(|answer| answer == "true")
    }

    fn text(&self, template: &str) -> Result<String, EvaluationError> {
        self.look_up(Query { expression: template.to_owned(), steps: None })
    }
}

/// A query with an owned copy of its [`RunVariables`].
#[derive(Serialize, Deserialize)]
pub struct Evaluate {
    query: Query,
    data: String,
    recipient: Option<String>,
    actor: Option<String>,
    brand: Option<String>,
    items: Option<String>,
    results: Option<String>,
}

impl Evaluate {
    /// Leaves out the large variables that the expression cannot read.
    fn new(query: Query, variables: &RunVariables<'_>) -> Self {
        let RunVariables { data, recipient, actor, brand, items, results } = *variables;
        let mentions = |name| query.expression.contains(name);
        Self {
            data: if mentions("data") || mentions("items") { data } else { "{}" }.to_owned(),
            recipient: recipient.map(str::to_owned),
            actor: actor.map(str::to_owned),
            brand: brand.map(str::to_owned),
            items: items.filter(|_| mentions("items") || mentions("count")).map(str::to_owned),
            results: results.filter(|_| mentions("steps")).map(str::to_owned),
            query,
        }
    }
}

impl Job for Evaluate {
    const NAME: &'static str = "expression";
    type Output = Answer;

    fn cpu_limit(configured: Duration) -> Duration {
        configured / 20
    }

    fn run(self, _: &mut dyn JobIo) -> Answer {
        let evaluator = RunEvaluator::new(&RunVariables {
            data: &self.data,
            recipient: self.recipient.as_deref(),
            actor: self.actor.as_deref(),
            brand: self.brand.as_deref(),
            items: self.items.as_deref(),
            results: self.results.as_deref(),
        });
        let Query { expression, steps } = &self.query;
        match steps {
            Some(steps) => {
                let steps: Vec<_> = steps.iter().map(|(name, values)| StepFacts { name, values: *values }).collect();
                evaluator.condition(expression, &steps).map(|is_true| is_true.to_string())
            }
            None => evaluator.text(expression),
        }
    }
}
