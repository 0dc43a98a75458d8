//! Reads a callgrind profile, and attributes its instructions to stages.

use std::collections::{BTreeMap, HashMap};

use anyhow::{Result, ensure};

/// Each stage with the prefixes of its functions' names. The first match counts.
const STAGES: [(&str, &[&str]); 10] = [
    // Valgrind hides the processor's SHA instructions, so this is far more than a real run executes.
    (HASH_STAGE, &["sha2::"]),
    ("templates", &["belfry_templates", "belfry_sandbox", "minijinja"]),
    ("telemetry", &["belfry_telemetry"]),
    ("HTTP API", &["belfry_api", "hyper::server", "axum"]),
    ("validation and planning", &["belfry_accept", "belfry_directory", "belfry_request", "belfry_service"]),
    ("workflows", &["belfry_workflows"]),
    ("inbox", &["belfry_inbox"]),
    ("Redis client", &["belfry_store_redis", "redis::"]),
    ("engine", &["belfry_engine"]),
    ("provider", &["belfry_provider", "belfry_email", "hyper::client"]),
];
const HASH_STAGE: &str = "SHA-256 in software";
const OTHER_STAGE: &str = "runtime and other";
/// How many callers up a stage is looked for.
const MAX_CALL_DEPTH: usize = 64;
const ALLOCATOR_ENTRY_POINTS: [&str; 3] = ["mi_malloc", "mi_zalloc", "mi_realloc"];
/// These make system calls only under Valgrind, which has no vDSO.
const CLOCK_FUNCTIONS: [&str; 3] = ["clock_gettime", "gettimeofday", "time_syscall"];

#[derive(Default)]
pub(super) struct Counts {
    pub instructions_by_stage: BTreeMap<&'static str, f64>,
    pub allocations: f64,
    pub system_calls: f64,
}

impl Counts {
    pub(super) fn instructions(&self) -> f64 {
        self.instructions_by_stage.values().sum()
    }

    pub(super) fn add(&mut self, other: &Self, factor: f64) {
        self.allocations += other.allocations * factor;
        self.system_calls += other.system_calls * factor;
        for (stage, instructions) in &other.instructions_by_stage {
            *self.instructions_by_stage.entry(stage).or_default() += instructions * factor;
        }
    }
}

#[derive(Default)]
pub(super) struct Profile<'a> {
    own_instructions: HashMap<&'a str, f64>,
    /// For each function, the instructions that it and its callees ran for each caller.
    callers: HashMap<&'a str, HashMap<&'a str, f64>>,
    allocations: f64,
    system_calls: f64,
}

impl<'a> Profile<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self> {
        ensure!(text.contains("\nevents: Ir sysCount"), "the profile has unexpected events");
        let column = |line: &str, index| line.split(' ').nth(index).unwrap_or("0").parse::<f64>();
        let mut profile = Self::default();
        let mut function = "";
        let mut callee = "";
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            if let Some(name) = line.strip_prefix("fn=") {
                function = name;
            } else if let Some(name) = line.strip_prefix("cfn=") {
                callee = name;
            } else if let Some(calls) = line.strip_prefix("calls=") {
                let is_in_allocator = function.trim_start_matches('_').starts_with("mi_");
                if !is_in_allocator && ALLOCATOR_ENTRY_POINTS.iter().any(|name| callee.starts_with(name)) {
                    profile.allocations += column(calls, 0)?;
                }
                let instructions = column(lines.next().unwrap_or_default(), 1)?;
                if callee != function && instructions > 0.0 {
                    *profile.callers.entry(callee).or_default().entry(function).or_default() += instructions;
                }
            } else if line.starts_with(|first: char| first.is_ascii_digit()) {
                *profile.own_instructions.entry(function).or_default() += column(line, 1)?;
                if !CLOCK_FUNCTIONS.iter().any(|name| function.contains(name)) {
                    profile.system_calls += column(line, 2)?;
                }
            }
        }
        Ok(profile)
    }

    /// A function of no stage, such as a library's, is shared among its callers in proportion to their use of it.
    pub(super) fn counts(self) -> Counts {
        let mut instructions_by_stage = BTreeMap::new();
        let mut unattributed = self.own_instructions;
        for depth in 0..=MAX_CALL_DEPTH {
            for (function, instructions) in std::mem::take(&mut unattributed) {
                let stage = stage_of(function);
                let Some(callers) = self.callers.get(function).filter(|_| stage.is_none() && depth < MAX_CALL_DEPTH)
                else {
                    *instructions_by_stage.entry(stage.unwrap_or(OTHER_STAGE)).or_default() += instructions;
                    continue;
                };
                let total: f64 = callers.values().sum();
                for (caller, share) in callers {
                    *unattributed.entry(caller).or_default() += instructions * share / total;
                }
            }
        }
        Counts { instructions_by_stage, allocations: self.allocations, system_calls: self.system_calls }
    }
}

fn stage_of(function: &str) -> Option<&'static str> {
    if function.contains("sha256_block_data_order") {
        return Some(HASH_STAGE);
    }
    let path = function.trim_start_matches('<');
    STAGES.iter().find(|(_, prefixes)| prefixes.iter().any(|prefix| path.starts_with(prefix))).map(|(name, _)| *name)
}
