//! The files of the API reference at `/docs`. The browser test is `dashboard::the_api_reference_…` in the root crate.

use crate::test_app::*;

#[tokio::test]
async fn the_viewer_is_compressed_only_for_clients_that_accept_gzip() {
    let app = TestApp::new().await;
    let cases: [(&str, bool, &[u8]); 3] = [
        ("br, GZIP;q=0.5", true, b"\x1f\x8b"),
        ("gzip;q=0", false, b"/*! @scalar/api-reference"),
        ("identity", false, b"/*! @scalar/api-reference"),
    ];
    for (accept_encoding, is_compressed, expected_prefix) in cases {
        let request = app.client.get(format!("http://{}/docs/scalar.js", app.addr));
        let mut response = request.header("accept-encoding", accept_encoding).send().await.unwrap();
        assert_eq!(response.headers()["vary"], "Accept-Encoding");
        assert_eq!(response.headers().contains_key("content-encoding"), is_compressed, "{accept_encoding}");
        let mut body = Vec::new();
        while body.len() < expected_prefix.len() {
            body.extend_from_slice(&response.chunk().await.unwrap().unwrap());
        }
        assert!(body.starts_with(expected_prefix), "{accept_encoding}");
    }
}

#[tokio::test]
async fn content_security_policy_allows_only_same_origin_scripts_and_connections() {
    let response = TestApp::new().await.get("/docs").await;
    let policy = response.header("content-security-policy").unwrap();
    for directive in ["default-src 'none'", "script-src 'self'", "connect-src 'self'", "frame-ancestors 'none'"] {
        assert!(policy.split("; ").any(|listed| listed == directive), "{directive}: {policy}");
    }
}
