//! Repository rules that clippy and Cargo cannot check. The rules that they can check are in `clippy.toml` and
//! `Cargo.toml`.

mod constructs;
mod dependencies;
mod exceptions;
mod feature_cycles;
mod schema_names;
mod source;
mod stored_kinds;
mod unit_tests;
mod unused_files;

use source::SourceFile;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    Dependency,
    DiscardedResult,
    DuplicateSchemaName,
    HttpClientWithoutProxy,
    OrphanFile,
    Placeholder,
    RouteWithoutMiddleware,
    SleepInTest,
    StraySnapshot,
    SystemAccess,
    SystemClock,
    UnboundedQueue,
    UnitTestNeverRuns,
}

/// One violation of a rule.
#[derive(Debug, PartialEq, Eq)]
struct Finding {
    rule: Rule,
    path: String,
    line: usize,
    detail: String,
}

impl Finding {
    fn new(rule: Rule, file: &SourceFile, line: usize, detail: impl Into<String>) -> Self {
        Self { rule, path: file.path.clone(), line, detail: detail.into() }
    }
}

/// Applies `check` to every Rust file.
fn check_rust_files(check: fn(&SourceFile) -> Vec<Finding>) -> Vec<Finding> {
    source::files(".rs").iter().flat_map(check).collect()
}

#[track_caller]
fn assert_no_findings(findings: &[Finding]) {
    let lines: Vec<String> = findings
        .iter()
        .filter(|finding| !exceptions::EXCEPTIONS.iter().any(|exception| exception.covers(finding)))
        .map(|finding| format!("{}:{}: {:?}: {}", finding.path, finding.line, finding.rule, finding.detail))
        .collect();
    assert!(lines.is_empty(), "{}\n", lines.join("\n"));
}

#[test]
fn crates_have_only_allowed_dependencies() {
    assert_no_findings(
        &source::files("Cargo.toml").iter().flat_map(dependencies::find_disallowed_dependencies).collect::<Vec<_>>(),
    );
}

#[test]
fn no_feature_imports_itself_through_another() {
    for folder in ["crates/accept/src", "crates/api/src", "crates/service/src"] {
        assert_eq!(
            feature_cycles::find_modules_in_cycles(folder, &source::files_in(folder, ".rs")),
            [""; 0],
            "{folder}"
        );
    }
}

#[test]
fn every_rust_file_is_reachable_from_a_crate_root() {
    assert_no_findings(&unused_files::find_orphan_files(&source::files(".rs")));
}

#[test]
fn no_two_api_schemas_share_a_name() {
    let folders = [
        "crates/accept/src",
        "crates/directory/src",
        "crates/request/src",
        "crates/api/src",
        "crates/domain/src",
        "crates/service/src",
        "crates/workflows/src",
    ];
    let files: Vec<_> = folders.iter().flat_map(|folder| source::files_in(folder, ".rs")).collect();
    assert_no_findings(&schema_names::find_duplicate_names(&files));
}

#[test]
fn every_snapshot_belongs_to_a_test() {
    let mut snapshots = source::files(".snap");
    snapshots.extend(source::optional_files_in("", ".snap.new"));
    assert_no_findings(&unused_files::find_stray_snapshots(&snapshots, &source::files(".rs")));
}

#[test]
fn a_crate_that_builds_no_unit_tests_has_none() {
    let folders = Vec::from_iter(source::files("Cargo.toml").iter().filter_map(unit_tests::folder_without_unit_tests));
    assert!(folders.iter().any(|folder| folder == "src"), "the search missed the root crate: {folders:?}");
    let files = Vec::from_iter(folders.iter().flat_map(|folder| source::files_in(folder, ".rs")));
    assert_no_findings(&Vec::from_iter(files.iter().flat_map(unit_tests::find_unit_tests)));
}

/// One test, because reading the files takes most of its time.
#[test]
fn forbidden_constructs_appear_only_where_an_exception_says_why() {
    let findings = check_rust_files(|file| {
        let checks = [
            constructs::find_forbidden_constructs,
            constructs::find_own_http_clients,
            constructs::find_sleeps_in_tests,
            constructs::find_system_access,
            constructs::find_system_clock,
        ];
        checks.iter().flat_map(|check| check(file)).collect()
    });
    assert_no_findings(&findings);
    for exception in exceptions::EXCEPTIONS {
        assert!(exception.reason.len() > 20, "{exception:?} needs a reason");
        assert!(findings.iter().any(|finding| exception.covers(finding)), "{exception:?} is no longer needed");
    }
}
