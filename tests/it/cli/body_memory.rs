//! The server's peak memory while it receives bodies that are small when compressed but expand greatly when parsed.

use std::io::Write as _;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use flate2::Compression;
use flate2::write::GzEncoder;

use super::server_process::ServerProcess;
use crate::server::KEY;

const MIB: usize = 1024 * 1024;
/// The default of `http.body_memory_mib`. Fully parsing one of the test bodies would take twice as much.
const BUDGET_MIB: u64 = 256;

/// Returns a gzip file of a few kilobytes that expands to `prefix`, `mebibytes` MiB of repeated `item`, and `suffix`.
fn gzip_repeated(prefix: &str, (item, mebibytes): (&str, usize), suffix: &str) -> Vec<u8> {
    let gzip_member = |text: &str| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        encoder.finish().unwrap()
    };
    [gzip_member(prefix), gzip_member(&item.repeat(MIB / item.len())).repeat(mebibytes), gzip_member(suffix)].concat()
}

#[test]
fn slow_concurrent_bodies_of_tiny_values_stay_within_the_budget() {
    let dir = tempfile::tempdir().unwrap();
    let server = ServerProcess::start(dir.path(), &["--ephemeral", "--port", "0"], &[("BELFRY_BOOTSTRAP_KEY", KEY)]);
    drop(belfry_core::tls::crypto_provider().install_default());
    let (client, url) = (reqwest::blocking::Client::builder().no_proxy().timeout(None).build().unwrap(), server.url());
    let post = |path: &str, body: &[u8]| {
        let request = client.post(format!("{url}{path}")).bearer_auth(KEY).header("idempotency-key", "k");
        let request = request.header("content-type", "application/json").header("content-encoding", "gzip");
        let response = request.body(body.to_vec()).send().unwrap();
        (response.status().as_u16(), response.text().unwrap())
    };
    let idle_peak_mib = server.peak_memory_mib();

    let numbers_body = gzip_repeated(r#"{"data":["#, ("0,", 14), "0]}");
    let statuses = std::thread::scope(|scope| {
        [(); 4]
            .map(|()| scope.spawn(|| post("/v1/notifications", &numbers_body).0))
            .map(|thread| thread.join().unwrap())
    });
    // On a slow machine, the last request may time out while it waits for the memory budget.
    assert!(statuses.contains(&413) && statuses.iter().all(|status| [413, 503].contains(status)), "{statuses:?}");

    // The batch and Apprise bodies are valid, so they are accepted despite their large unused fields.
    let batch_prefix = r#"{"items":[{"key":"k","class":"receipt","to":{"email":"ann@example.com"},"template":"login_code",
        "data":{"code":"1","valid_until":"noon","unused":["#;
    let batch_body = gzip_repeated(batch_prefix, (r#"{"a":{"b":0.5}},"#, 1), "0]}}]}");
    let apprise_body =
        gzip_repeated(r#"{"urls":"mailto:ann@example.com","body":"Hi","unused":["#, (r#"{"a":0},"#, 7), "0]}");
    std::thread::scope(|scope| {
        for (path, body, expected) in [
            ("/v1/notifications/batch", &batch_body, r#""status":202"#),
            ("/notify", &apprise_body, r#""replayed":false"#),
        ] {
            scope.spawn(move || {
                // On a slow machine, rendering may time out, which the caller is told to retry.
                let (status, text) = wait_until("the server is not busy", Duration::from_secs(120), || {
                    Some(post(path, body)).filter(|(_, text)| !text.contains(r#""code":"busy""#))
                });
                assert!(status == 200 && text.contains(expected), "{path}: {status} {text}");
            });
        }
    });

    let growth_mib = server.peak_memory_mib() - idle_peak_mib;
    assert!(growth_mib < BUDGET_MIB, "the peak grew by {growth_mib} MiB");
}
