//! The standard credential chain. It reads the process environment, so each test runs the chain in a child process:
//! this test binary, with only the variables that the test sets and with the instance metadata lookup switched off.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use belfry_aws::{KeySource, Signer};
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::http_stub::HttpStub;
use bytes::Bytes;
use http::Request;
use serde_json::json;
use tokio::runtime::Runtime;

/// Set in the child. Lists, in minutes, how far the clock advances before each signature.
const CLOCK_STEPS_VARIABLE: &str = "BELFRY_TEST_CLOCK_STEPS";
const PROFILE_VARIABLE: &str = "BELFRY_TEST_PROFILE";
const CHILD_TEST: &str = "chain::environment_variables_come_before_the_profile";

/// Runs in the child: signs a request after each step, and prints the key id and session token, or the error.
async fn print_keys(clock_steps: &str) {
    assert_eq!(std::env::var("AWS_EC2_METADATA_DISABLED").unwrap(), "true");
    let clock = Arc::new(ShiftedClock::frozen());
    let source = KeySource::Chain { profile: std::env::var(PROFILE_VARIABLE).ok() };
    let signer = Signer::new("sqs", "eu-west-1", source, clock.clone());
    for minutes in clock_steps.split(',') {
        clock.advance(Duration::from_secs(60 * minutes.parse::<u64>().unwrap()));
        match signer.credentials().await {
            Ok(credentials) => {
                let mut request = Request::post("http://127.0.0.1/").body(Bytes::new()).unwrap();
                signer.sign(&mut request, &credentials).unwrap();
                let header = |name: &str| request.headers().get(name).map_or("-", |value| value.to_str().unwrap());
                let key_id = header("authorization").split(['=', '/']).nth(1).unwrap();
                println!("\nresult: {key_id} {}", header("x-amz-security-token"));
            }
            Err(error) => println!("\nresult: {error}"),
        }
    }
}

fn spawn_chain_process(home: &Path, clock_steps: &str, variables: &[(&str, &str)]) -> Child {
    Command::new(std::env::current_exe().unwrap())
        .args(["--exact", CHILD_TEST, "--nocapture"])
        .env_clear()
        .env("HOME", home)
        .envs([("AWS_EC2_METADATA_DISABLED", "true"), (CLOCK_STEPS_VARIABLE, clock_steps)])
        .envs(variables.iter().copied())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

fn wait_for_results(child: Child) -> Vec<String> {
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let stdout = String::from_utf8(output.stdout).unwrap();
    stdout.lines().filter_map(|line| line.strip_prefix("result: ")).map(str::to_owned).collect()
}

fn home_with_profiles() -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join(".aws")).unwrap();
    let profiles = "[default]\naws_access_key_id = DEFAULT\naws_secret_access_key = s\n\
                    [mail]\naws_access_key_id = MAIL\naws_secret_access_key = s\n";
    std::fs::write(home.path().join(".aws/credentials"), profiles).unwrap();
    home
}

/// This test is also the entry point of the child process.
#[test]
fn environment_variables_come_before_the_profile() {
    if let Ok(clock_steps) = std::env::var(CLOCK_STEPS_VARIABLE) {
        Runtime::new().unwrap().block_on(print_keys(&clock_steps));
        return;
    }
    let home = home_with_profiles();
    let variables = [("AWS_ACCESS_KEY_ID", "ENV"), ("AWS_SECRET_ACCESS_KEY", "s"), ("AWS_SESSION_TOKEN", "session")];
    assert_eq!(wait_for_results(spawn_chain_process(home.path(), "0", &variables)), ["ENV session"]);
}

#[test]
fn the_default_or_a_named_profile_is_used() {
    let home = home_with_profiles();
    assert_eq!(wait_for_results(spawn_chain_process(home.path(), "0", &[])), ["DEFAULT -"]);
    assert_eq!(wait_for_results(spawn_chain_process(home.path(), "0", &[("AWS_PROFILE", "mail")])), ["MAIL -"]);
    assert_eq!(wait_for_results(spawn_chain_process(home.path(), "0", &[(PROFILE_VARIABLE, "mail")])), ["MAIL -"]);
}

#[test]
fn missing_credentials_are_reported() {
    let home = tempfile::tempdir().unwrap();
    let results = wait_for_results(spawn_chain_process(home.path(), "0", &[]));
    assert!(results[0].starts_with("no AWS credentials were found"), "{results:?}");
}

#[test]
fn a_web_identity_token_is_exchanged_at_sts() {
    let (runtime, home) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
    let (stub, token_file) = (HttpStub::start(&runtime), home.path().join("token"));
    std::fs::write(&token_file, "pod-token").unwrap();
    let variables = [
        ("AWS_WEB_IDENTITY_TOKEN_FILE", token_file.to_str().unwrap()),
        ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/belfry"),
        ("AWS_ENDPOINT_URL", stub.url.as_str()),
    ];
    let child = spawn_chain_process(home.path(), "0", &variables);
    let request = stub.next_request();
    let form = request.form();
    assert_eq!([&form["Action"], &form["WebIdentityToken"]], ["AssumeRoleWithWebIdentity", "pod-token"]);
    request.respond_with(
        200,
        &[],
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>\
         <AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>session</SessionToken>\
         <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials>\
         <AssumedRoleUser><Arn>arn:aws:sts::123456789012:assumed-role/belfry/s</Arn><AssumedRoleId>r:s</AssumedRoleId>\
         </AssumedRoleUser></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
    );
    assert_eq!(wait_for_results(child), ["ROLE session"]);
}

#[test]
fn container_credentials_are_cached_and_renewed_when_they_expire() {
    let (runtime, home) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
    let stub = HttpStub::start(&runtime);
    let url = format!("{}/credentials", stub.url);
    let variables =
        [("AWS_CONTAINER_CREDENTIALS_FULL_URI", url.as_str()), ("AWS_CONTAINER_AUTHORIZATION_TOKEN", "pod")];
    // The first keys have expired by the third step, and the second keys never do.
    let child = spawn_chain_process(home.path(), "0,0,1,600", &variables);
    for (key_id, expiration) in [("FIRST", "2020-01-01T00:00:00Z"), ("SECOND", "2999-01-01T00:00:00Z")] {
        let request = stub.next_request();
        assert_eq!(request.request_line, "GET /credentials");
        assert_eq!(request.headers["authorization"], "pod");
        request.respond(
            200,
            &json!({"AccessKeyId": key_id, "SecretAccessKey": "s", "Token": "t", "Expiration": expiration}),
        );
    }
    assert_eq!(wait_for_results(child), ["FIRST t", "FIRST t", "SECOND t", "SECOND t"]);
    stub.assert_no_requests();
}
