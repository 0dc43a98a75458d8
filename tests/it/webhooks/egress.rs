//! SSRF protection: webhooks must not reach internal addresses.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::ports::provider::Provider;
use belfry_core::system::SystemClock;
use belfry_domain::ReasonCode;
use belfry_provider_kit::https::Resolver;
use belfry_providers::webhook::WebhookProvider;
use belfry_providers::webhook::config::WebhookConfig;
use belfry_test_support::mail::{leased_call, outgoing_with_key, plain_email};
use serde_json::json;
use tokio::runtime::Runtime;

use super::{CONFIG, SIGNING_KEY, webhook_request};
use crate::server::LiveServer;
use crate::sms::expect_final_state;

/// A DNS rebinding resolver, like a name server with a TTL of 0. 127.0.0.2 represents the public internet, which no
/// test may call.
#[derive(Debug, Default)]
struct RebindingResolver(AtomicUsize);

#[async_trait::async_trait]
impl Resolver for RebindingResolver {
    async fn resolve(&self, _host: &str, port: u16) -> std::io::Result<Vec<SocketAddr>> {
        let last_octets: &[u8] = [&[2][..], &[1], &[2], &[2, 1]][self.0.fetch_add(1, Ordering::SeqCst) % 4];
        Ok(last_octets.iter().map(|last_octet| SocketAddr::from(([127, 0, 0, *last_octet], port))).collect())
    }
}

/// Returns a non-blocking loopback listener that stands for an internal service, and its port.
fn internal_listener() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

#[tokio::test]
async fn the_connection_uses_the_address_that_was_validated() {
    let (internal_socket, port) = internal_listener();
    let external_listener = tokio::net::TcpListener::bind(("127.0.0.2", port)).await.unwrap();
    tokio::spawn(async {
        axum::serve(external_listener, axum::Router::new().fallback(async || [("connection", "close")])).await
    });
    let config = WebhookConfig {
        keys: Some(SIGNING_KEY.into()),
        allow_http: true,
        allow_networks: vec!["127.0.0.2/32".into()],
        ..WebhookConfig::default()
    };
    let provider =
        WebhookProvider::new(&config, Arc::new(RebindingResolver::default()), Arc::new(SystemClock)).unwrap();
    let address = format!("http://rebinds.example:{port}/");
    let outgoing = OutgoingMessage {
        message: RenderedContent::Webhook { body: "{}".into() },
        ..outgoing_with_key("k", plain_email(), &address)
    };
    for expected_code in [ReasonCode::Ok, ReasonCode::BlockedByPolicy].repeat(500) {
        assert_eq!(provider.send(&outgoing, &leased_call()).await.reason().code, expected_code);
    }
    assert!(internal_socket.accept().is_err());
}

#[test]
fn every_spelling_of_a_loopback_address_is_blocked_without_retry() {
    let config = CONFIG.replace("127.0.0.1/32", "127.0.0.2/32") + "keys_file = '{dir}/keys'";
    let (server, (internal_socket, port)) =
        (LiveServer::start(Runtime::new().unwrap(), &config, &[("keys", SIGNING_KEY)]), internal_listener());
    // Only loopback, so that a broken guard reaches nothing else. Other ranges are tested where nothing is dialled.
    let hosts = "127.0.0.1 127.0.0.1. LOCALHOST 2130706433 0x7f000001 0177.0.0.1 127.1 0 0.0.0.0 [::1] [::] \
                 [::ffff:127.0.0.1] [::ffff:7f00:1]";
    for host in hosts.split(' ') {
        let delivery = expect_final_state(
            &server,
            &server.send(host, &webhook_request(&format!("http://{host}:{port}/"))),
            "failed",
        );
        assert!(
            delivery["attempts"] == 1 && delivery["reason"].as_str().unwrap().contains("blocked by policy"),
            "{delivery}"
        );
    }
    assert!(internal_socket.accept().is_err());
}

#[test]
fn registering_an_endpoint_with_a_disallowed_url_is_rejected() {
    let config = CONFIG.replace("allow_http = true", "hosts = ['*.example.com']");
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let register_url = |url| server.call("PUT", "/v1/endpoints/e", None, Some(&json!({"url": url}))).0;
    let invalid_urls = [
        "http://a.example.com/",
        "https://notexample.com/",
        "https://a.example.com@evil.example/",
        "https://evil.example#.example.com",
        "https://a.example.com:99999/",
    ];
    assert_eq!((invalid_urls.map(register_url), register_url("https://A.example.com./x")), ([422; 5], 201));
}
