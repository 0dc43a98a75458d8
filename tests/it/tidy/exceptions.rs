//! Every exception to a rule, with its reason. An exception that is no longer needed fails a test.

use super::{Finding, Rule};

#[derive(Debug)]
pub(super) struct Exception {
    rule: Rule,
    /// A file, or a folder if it ends with a slash.
    path: &'static str,
    pub reason: &'static str,
}

impl Exception {
    const fn new(rule: Rule, path: &'static str, reason: &'static str) -> Self {
        Self { rule, path, reason }
    }

    pub(super) fn covers(&self, finding: &Finding) -> bool {
        let is_in_folder = self.path.ends_with('/') && finding.path.starts_with(self.path);
        self.rule == finding.rule && (is_in_folder || finding.path == self.path)
    }
}

pub(super) const EXCEPTIONS: &[Exception] = &[
    Exception::new(Rule::RouteWithoutMiddleware, "crates/api/src/server/router.rs", "it registers the route table"),
    Exception::new(Rule::RouteWithoutMiddleware, "crates/api/src/server/startup.rs", "this router has its own layer"),
    Exception::new(
        Rule::SleepInTest,
        "crates/store-redis/tests/it/clock_skew.rs",
        "a test clock delegates to the system clock",
    ),
    Exception::new(Rule::SleepInTest, "crates/core/src/worker/probe_tests.rs", "virtual time passes instantly"),
    Exception::new(Rule::SleepInTest, "crates/test-support/src/clock.rs", "test clocks delegate to other clocks"),
    Exception::new(Rule::SleepInTest, "crates/test-support/src/wait.rs", "the pause between two polls"),
    Exception::new(Rule::SleepInTest, "crates/workflows/tests/it/harness.rs", "virtual time passes instantly"),
    Exception::new(Rule::SleepInTest, "tests/compat/wait.rs", "the pause between two polls"),
    Exception::new(Rule::SleepInTest, "tests/it/operating/store_calls.rs", "virtual time passes instantly"),
    Exception::new(Rule::SleepInTest, "tests/it/sim/", "simulated time passes instantly"),
    Exception::new(Rule::SystemAccess, "clients/rust/src/system.rs", "the client runs outside the simulation"),
    Exception::new(Rule::SystemAccess, "crates/dashboard/build.rs", "a build script reads `OUT_DIR`"),
    Exception::new(Rule::SystemAccess, "crates/core/src/system.rs", "the real `Clock`, `Rng` and task spawner"),
    Exception::new(Rule::SystemAccess, "crates/cli/src/", "commands generate idempotency keys and read `NO_COLOR`"),
    Exception::new(Rule::SystemClock, "src/app/copy/", "`store copy` runs while no node does"),
    Exception::new(Rule::SystemClock, "src/app/events.rs", "brokers are real servers, even in tests"),
    Exception::new(Rule::SystemClock, "src/app/mod.rs", "it chooses the node's clock, and times the shutdown"),
    Exception::new(Rule::SystemClock, "src/app/monitoring.rs", "commands test alert targets without a node"),
    Exception::new(Rule::SystemClock, "src/app/probe.rs", "commands check real providers"),
    Exception::new(Rule::SystemClock, "src/app/settings/", "it checks real providers and DNS servers"),
];

#[test]
fn an_exception_covers_only_its_rule_and_path() {
    let finding = |rule, path: &str| Finding { rule, path: path.to_owned(), line: 1, detail: String::new() };
    let folder_exception = Exception::new(Rule::SleepInTest, "tests/a/", "");
    assert!(folder_exception.covers(&finding(Rule::SleepInTest, "tests/a/b.rs")));
    assert!(!folder_exception.covers(&finding(Rule::SleepInTest, "tests/ab.rs")));
    assert!(!folder_exception.covers(&finding(Rule::Placeholder, "tests/a/b.rs")));
    assert!(!Exception::new(Rule::SleepInTest, "tests/a", "").covers(&finding(Rule::SleepInTest, "tests/a/b.rs")));
}
