//! Installs the TypeScript and Python clients from a git URL and runs their own test suites against real servers.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::{TestRegion, WEBHOOK_CONFIG};
use crate::server::KEY;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn assert_client_tests_pass(language: &str) {
    let [eu, us] = TestRegion::start_pair();
    eu.store_reminder_workflow();
    let standalone = TestRegion::start(WEBHOOK_CONFIG);
    standalone.store_reminder_workflow();
    let output = Command::new(Path::new(ROOT).join("scripts/check/client"))
        .arg(language)
        .envs([
            ("BELFRY_TEST_URL", eu.url.as_str()),
            ("BELFRY_TEST_API_KEY", eu.api_key.as_str()),
            ("BELFRY_TEST_OTHER_URL", us.url.as_str()),
            ("BELFRY_TEST_OTHER_API_KEY", us.api_key.as_str()),
            ("BELFRY_TEST_STANDALONE_URL", standalone.url.as_str()),
            ("BELFRY_TEST_STANDALONE_API_KEY", KEY),
        ])
        .output()
        .unwrap();
    let log = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{log}");
    // Three of the client's tests send one notification each, and the batch test sends a fourth. One more notification
    // belongs to the other region; it is submitted at least twice but stored once.
    assert_eq!([eu.notification_count(), us.notification_count()], [4, 1], "{log}");
}

#[test]
fn slow_typescript_client_installs_from_git_and_passes_its_tests() {
    assert_client_tests_pass("typescript");
}

#[test]
fn slow_python_client_installs_from_git_and_passes_its_tests() {
    assert_client_tests_pass("python");
}

fn npm_manifest(folder: &str) -> Value {
    serde_json::from_str(&std::fs::read_to_string(Path::new(ROOT).join(folder).join("package.json")).unwrap()).unwrap()
}

#[test]
fn the_typescript_client_is_tested_with_its_declared_dependency_versions() {
    let [client_manifest, test_manifest] = ["clients/typescript", "tests/npm"].map(npm_manifest);
    let dependencies =
        ["dependencies", "devDependencies"].iter().flat_map(|kind| client_manifest[kind].as_object().unwrap());
    // Only scripts/generate-clients runs the generator, and the older TypeScript that it requires.
    for (name, version) in
        dependencies.filter(|(name, _)| !["openapi-typescript", "typescript"].contains(&name.as_str()))
    {
        assert_eq!(&test_manifest["dependencies"][name], version, "{name}");
    }
}

#[test]
fn the_root_npm_manifest_describes_the_typescript_client_and_has_no_build() {
    let [root, client] = [".", "clients/typescript"].map(npm_manifest);
    for field in ["name", "version", "license", "engines", "dependencies"] {
        assert_eq!(root[field], client[field], "{field}");
    }
    // A `scripts` or `workspaces` field can make npm install development dependencies before it packs a git repository.
    assert_eq!([root.get("scripts"), root.get("workspaces")], [None, None]);
}
