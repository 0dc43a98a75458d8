//! The options of a benchmark run, parsed from the arguments that `scripts/bench` passes on.

use std::num::NonZeroUsize;

use anyhow::{Context, Result, bail, ensure};

use crate::end_to_end::TuningChoice;
use crate::program::Program;
use crate::stores::StoreKind;
use crate::workload::Workload;

/// The benchmark names, in the order in which they run.
const BENCHMARKS: [&str; 32] = [
    "bullmq",
    "regression",
    "instructions",
    "history",
    "nodes",
    "sqlite",
    "smtp",
    "push",
    "trigger",
    "trigger-postgres",
    "events",
    "email-api",
    "templates",
    "code",
    "broadcast",
    "campaign",
    "workflows",
    "fan-out",
    "fan-out-regression",
    "fairness",
    "streams",
    "idle",
    "everyday",
    "growth",
    "memory",
    "history-memory",
    "records-memory",
    "records-growth",
    "search",
    "device-import",
    "selection",
    "restore",
];
/// The benchmarks that take `--store`.
const BENCHMARKS_ON_EITHER_STORE: [&str; 6] = ["email-api", "templates", "code", "campaign", "idle", "growth"];

#[derive(Clone)]
pub(crate) struct BenchPlan {
    pub program: Program,
    /// An earlier build to compare with.
    pub baseline: Option<Program>,
    /// What the `regression` and `instructions` benchmarks send.
    pub workloads: Vec<Workload>,
    pub rounds: usize,
    /// Use small sizes for a trial run; the results then mean little.
    pub is_quick: bool,
    /// The store for benchmarks that support either one.
    pub store: StoreKind,
    /// Size of the large data sets. Depending on the benchmark, it counts queued messages, broadcast rows, sleeping
    /// workflow runs, restored people or notifications moved to history.
    pub backlog: usize,
    /// Tombstone counts at which growth is measured, in ascending order.
    pub growth_sizes: Vec<usize>,
    /// Number of records in Postgres while searches are timed.
    pub history_records: usize,
    pub bullmq: TuningChoice,
    selected_benchmarks: Vec<String>,
}

impl BenchPlan {
    pub(crate) fn from_args(mut arguments: impl Iterator<Item = String>) -> Result<Self> {
        let (mut rounds, mut backlog, mut history_records, mut growth_sizes) = (None, None, None, None::<Vec<usize>>);
        let (mut program, mut is_quick, mut store) = (None, false, StoreKind::Redis);
        let (mut bullmq, mut selected_benchmarks) = (TuningChoice::Saved, Vec::new());
        let mut baseline = None;
        let mut workloads = vec![Workload::Webhook];
        while let Some(argument) = arguments.next() {
            let mut next_value = || arguments.next().with_context(|| format!("{argument} needs a value"));
            let parse_count = |text: &str| {
                let count = text.parse::<NonZeroUsize>().map(NonZeroUsize::get);
                count.with_context(|| format!("{argument}: expected a positive number, found {text}"))
            };
            match argument.as_str() {
                "--quick" => is_quick = true,
                "--program" => program = Some(next_value()?),
                "--baseline" => baseline = Some(Program::locate(Some(next_value()?))?),
                "--rounds" => rounds = Some(parse_count(&next_value()?)?),
                "--workloads" => workloads = next_value()?.split(',').map(Workload::parse).collect::<Result<_>>()?,
                "--store" => store = next_value()?.parse()?,
                "--backlog" => backlog = Some(parse_count(&next_value()?)?),
                "--growth" => growth_sizes = Some(next_value()?.split(',').map(parse_count).collect::<Result<_>>()?),
                "--history-records" => history_records = Some(parse_count(&next_value()?)?),
                "--bullmq" => bullmq = next_value()?.parse().context("--bullmq")?,
                name if BENCHMARKS.contains(&name) => selected_benchmarks.push(name.to_owned()),
                option if option.starts_with('-') => bail!("unknown option {option}: see scripts/bench --help"),
                other => bail!("unknown benchmark {other}: expected one of {}", BENCHMARKS.join(", ")),
            }
        }
        let size_for_mode = |quick: usize, full: usize| if is_quick { quick } else { full };
        let growth_sizes =
            growth_sizes.unwrap_or_else(|| vec![size_for_mode(2_000, 100_000), size_for_mode(20_000, 1_000_000)]);
        ensure!(growth_sizes.is_sorted(), "--growth: sizes must be in ascending order");
        Ok(Self {
            program: Program::locate(program)?,
            baseline,
            workloads,
            rounds: rounds.unwrap_or(size_for_mode(1, 5)),
            is_quick,
            store,
            backlog: backlog.unwrap_or(size_for_mode(20_000, 1_000_000)),
            growth_sizes,
            history_records: history_records.unwrap_or(size_for_mode(50_000, 10_000_000)),
            bullmq,
            selected_benchmarks,
        })
    }

    /// Returns the same plan for the `--baseline` program or, without that option, for the program itself.
    pub(crate) fn for_baseline(&self) -> Self {
        Self { program: self.baseline.as_ref().unwrap_or(&self.program).clone(), ..self.clone() }
    }

    /// Returns the names of the benchmarks to run.
    pub(crate) fn benchmarks(&self) -> Vec<&'static str> {
        let selected = &self.selected_benchmarks;
        BENCHMARKS
            .into_iter()
            .filter(|name| selected.is_empty() || selected.iter().any(|selected_name| selected_name == name))
            .collect()
    }

    /// Whether `--store` asks for a store that the benchmark will not use.
    pub(crate) fn ignores_store(&self, benchmark: &str) -> bool {
        matches!(self.store, StoreKind::Sqlite) && !BENCHMARKS_ON_EITHER_STORE.contains(&benchmark)
    }

    /// Scales a count: a tenth of it in quick mode.
    pub(crate) const fn scaled(&self, full_count: usize) -> usize {
        if self.is_quick { full_count / 10 } else { full_count }
    }

    /// Scales a count of expensive items: a hundredth of it in quick mode.
    pub(crate) const fn scaled_steeply(&self, full_count: usize) -> usize {
        self.scaled(self.scaled(full_count))
    }
}
