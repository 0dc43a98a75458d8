//! Trace export tests. Spans are decoded with the official OpenTelemetry Python package.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::routing::post;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::wait::wait_until;
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use super::{SIGNING_KEY, email_request};
use crate::cli::server_process::ServerProcess;
use crate::server::{KEY, LiveServer};

const TRACE_ID: &str = "0af7651916cd43dd8448eb211c80319c";
const CALLER_SPAN_ID: &str = "b7ad6b7169203331";

const DECODE_SCRIPT: &str = "import json, sys
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest as Request
plain = lambda pairs: {it.key: getattr(it.value, it.value.WhichOneof('value')) for it in pairs}
print(json.dumps([{
    'name': span.name, 'kind': span.SpanKind.Name(span.kind), 'trace': span.trace_id.hex(), 'span': span.span_id.hex(),
    'parent': span.parent_span_id.hex(), 'links': [[it.trace_id.hex(), it.span_id.hex()] for it in span.links],
    'from': span.start_time_unix_nano, 'to': span.end_time_unix_nano, 'status': span.status.code,
    'of': plain(span.attributes), 'resource': plain(all.resource.attributes),
} for body in sys.argv[1:] for all in Request.FromString(bytes.fromhex(body)).resource_spans
  for scope in all.scope_spans for span in scope.spans]))";

struct MockCollector {
    /// The opening lines of the `[traces]` configuration section.
    config_section: String,
    url: String,
    requests: Arc<Mutex<Vec<(HeaderMap, Bytes)>>>,
    _runtime: Runtime,
}

impl MockCollector {
    fn start_with_status(status: StatusCode) -> Self {
        let (runtime, requests) = (Runtime::new().unwrap(), Arc::<Mutex<Vec<_>>>::default());
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let config_section = format!("[traces]\nendpoint = '{url}'\n");
        let recorded_requests = requests.clone();
        let handler = move |headers: HeaderMap, body: Bytes| async move {
            recorded_requests.lock().unwrap().push((headers, body));
            status
        };
        runtime.spawn(async { axum::serve(listener, Router::new().route("/v1/traces", post(handler))).await });
        Self { config_section, url, requests, _runtime: runtime }
    }

    fn spans(&self) -> Vec<Value> {
        let bodies: Vec<_> = self.requests.lock().unwrap().iter().map(|(_, body)| belfry_domain::hex(body)).collect();
        serde_json::from_str(&stdout_of(python(DECODE_SCRIPT).args(bodies))).unwrap()
    }
}

fn send_traced(server: &LiveServer, key: &str, traceparent: &str, body: &Value) -> String {
    let request = server.request("POST", "/v1/notifications").header("idempotency-key", key);
    let request = request.header("traceparent", traceparent).json(body);
    let response: Value = server.runtime.block_on(async { request.send().await.unwrap().json().await.unwrap() });
    response["id"].as_str().unwrap().to_owned()
}

fn counter_value(server: &LiveServer, series: &str) -> u64 {
    server.metrics().lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok()).unwrap_or(0)
}

fn wait_for_exported_spans(server: &LiveServer, min_span_count: u64) {
    let exported_count = || counter_value(server, "belfry_spans_total{result=\"exported\"}");
    wait_until("spans are exported", Duration::from_secs(60), || (exported_count() >= min_span_count).then_some(()));
}

#[track_caller]
fn find_single_span(spans: &[Value], predicate: impl Fn(&Value) -> bool) -> &Value {
    let matching_spans: Vec<_> = spans.iter().filter(|span| predicate(span)).collect();
    assert_eq!(matching_spans.len(), 1, "{spans:#?}");
    matching_spans[0]
}

/// Returns the `links` value of a span whose only link is to `span`.
fn link_to(span: &Value) -> Value {
    json!([[span["trace"], span["span"]]])
}

#[test]
fn a_trace_links_caller_to_receipt_on_either_store_and_has_no_personal_data() {
    let redis = belfry_test_support::redis::RedisServer::start_default();
    for store_config in [None, Some(redis.store_config())] {
        let collector = MockCollector::start_with_status(StatusCode::OK);
        let config = format!("{}service = 'notify'\nheaders_file = '{{dir}}/headers'\n", collector.config_section);
        let server = LiveServer::start_with(Runtime::new().unwrap(), store_config.as_deref(), &config, |dir| {
            std::fs::write(dir.path().join("headers"), "authorization: Bearer 100%41\n").unwrap();
        });
        let body = email_request("receipt", "private+sim-delivered@example.com");
        let id = send_traced(&server, "private-key", &format!("00-{TRACE_ID}-{CALLER_SPAN_ID}-01"), &body);
        send_traced(&server, "private-key", &format!("00-{}-{CALLER_SPAN_ID}-01", "1".repeat(32)), &body);
        wait_for_exported_spans(&server, 5);

        let spans = collector.spans();
        let accept_span = find_single_span(&spans, |candidate| candidate["of"]["belfry.repeat"] == false);
        let duplicate_span = find_single_span(&spans, |candidate| candidate["of"]["belfry.repeat"] == true);
        let [claim_span, attempt_span, receipt_span] = ["claim outbox", "attempt outbox", "receipt outbox"]
            .map(|name| find_single_span(&spans, |candidate| candidate["name"] == name));
        assert_eq!(
            json!([accept_span["name"], accept_span["trace"], accept_span["parent"]]),
            json!(["accept receipt", TRACE_ID, CALLER_SPAN_ID])
        );
        assert_eq!(
            (&duplicate_span["trace"], &duplicate_span["links"]),
            (&json!("1".repeat(32)), &link_to(accept_span))
        );
        assert_eq!((&claim_span["links"], &claim_span["parent"]), (&link_to(accept_span), &json!("")));
        assert_eq!((&attempt_span["trace"], &attempt_span["parent"]), (&claim_span["trace"], &claim_span["span"]));
        assert_eq!(
            (&receipt_span["links"], &receipt_span["of"]["belfry.receipt"]),
            (&link_to(attempt_span), &json!("delivered"))
        );
        let kinds = [accept_span, claim_span, attempt_span].map(|candidate| candidate["kind"].as_str().unwrap());
        assert_eq!(kinds, ["SPAN_KIND_PRODUCER", "SPAN_KIND_CONSUMER", "SPAN_KIND_CLIENT"]);
        assert_eq!(
            json!([attempt_span["of"]["belfry.outcome"], attempt_span["of"]["belfry.attempt"]]),
            json!(["accepted", 1])
        );
        assert_eq!(claim_span["of"]["belfry.state"], "accepted");
        for span in &spans {
            assert_eq!(
                json!([span["of"]["messaging.message.id"], span["resource"]["service.name"]]),
                json!([id, "notify"])
            );
            assert!(span["from"].as_u64() <= span["to"].as_u64());
            assert!(!span.to_string().contains("private") && !span.to_string().contains("example.com"), "{span}");
        }
        let headers = collector.requests.lock().unwrap()[0].0.clone();
        assert_eq!([&headers["authorization"], &headers["content-type"]], ["Bearer 100%41", "application/x-protobuf"]);
    }
}

/// Returns a server, a stub webhook receiver, and a notification request addressed to that stub.
fn start_with_webhook(extra_config: &str) -> (LiveServer, HttpStub, Value) {
    let config = format!(
        "{extra_config}[channels.webhook]\nproviders = ['p']\n[providers.p]\nkind = 'webhook'\nallow_http = true\n\
         allow_networks = ['127.0.0.1/32']\nkeys_file = '{{dir}}/key'\n"
    );
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[("key", SIGNING_KEY)]);
    let stub = HttpStub::start(&server.runtime);
    let body =
        json!({"class": "marketing", "to": {"webhook": stub.url}, "channels": ["webhook"], "content": {"webhook": {}}});
    (server, stub, body)
}

#[test]
fn at_sample_rate_zero_only_caller_sampled_requests_are_traced_and_webhooks_get_the_attempt_context() {
    let collector = MockCollector::start_with_status(StatusCode::OK);
    let (server, stub, body) = start_with_webhook(&format!("{}sample = 0\n", collector.config_section));
    let mut traceparents = Vec::new();
    for trace_flags in ["00", "01"] {
        let id = send_traced(&server, trace_flags, &format!("00-{TRACE_ID}-{CALLER_SPAN_ID}-{trace_flags}"), &body);
        let request = stub.next_request();
        traceparents.push(request.headers["traceparent"].to_str().unwrap().to_owned());
        request.respond_with(500, &[], "private words");
        server.wait_until_terminal(&id);
    }
    wait_for_exported_spans(&server, 3);
    let spans = collector.spans();
    let attempt_span = find_single_span(&spans, |span| span["name"] == "attempt p");
    let attempt_traceparent =
        format!("00-{}-{}-01", attempt_span["trace"].as_str().unwrap(), attempt_span["span"].as_str().unwrap());
    assert_eq!(
        (spans.len(), traceparents),
        (3, vec![format!("00-{TRACE_ID}-{CALLER_SPAN_ID}-00"), attempt_traceparent])
    );
    assert_eq!(json!([attempt_span["status"], attempt_span["of"]["error.type"]]), json!([2, "provider_failed"]));
    assert!(!attempt_span.to_string().contains("private"));
}

#[test]
fn traces_are_off_by_default_and_a_webhook_gets_the_callers_context() {
    let (server, stub, body) = start_with_webhook("");
    let traceparent = format!("00-{TRACE_ID}-{CALLER_SPAN_ID}-01");
    send_traced(&server, "1", &traceparent, &body);
    assert_eq!(stub.next_request().headers["traceparent"], traceparent);
    assert!(!server.metrics().contains("belfry_spans_total"));
}

#[test]
fn collector_errors_are_counted_and_delay_no_message() {
    let collector = MockCollector::start_with_status(StatusCode::UNAUTHORIZED);
    let server = LiveServer::start(Runtime::new().unwrap(), &collector.config_section, &[]);
    let id = server.send("1", &email_request("receipt", "ada@example.com"));
    assert_eq!(server.wait_until_terminal(&id)["state"], "accepted");
    let failed_export_count = || counter_value(&server, "belfry_spans_total{result=\"failed\"}");
    wait_until("the span exports fail", Duration::from_secs(60), || (failed_export_count() == 3).then_some(()));
}

/// Sends one email through a server process that has `env`, stops it, which exports its spans, and returns its log.
fn send_with_environment(env: &[(&str, &str)]) -> String {
    let dir = tempfile::tempdir().unwrap();
    let base_env =
        [("BELFRY_BOOTSTRAP_KEY", KEY), ("BELFRY__HTTP__LISTEN", "127.0.0.1:0"), ("BELFRY__LOG__LEVEL", "debug")];
    let server = ServerProcess::start(dir.path(), &[], &[&base_env[..], env].concat());
    drop(belfry_core::tls::crypto_provider().install_default());
    let request = reqwest::Client::new().post(format!("{}/v1/notifications", server.url())).bearer_auth(KEY);
    let request = request.header("idempotency-key", "1").json(&email_request("receipt", "ada@example.com"));
    assert_eq!(Runtime::new().unwrap().block_on(async { request.send().await.unwrap().status() }), 202);
    server.signal(Signal::TERM);
    let (status, log) = server.wait_for_exit();
    assert!(status.success(), "{log}");
    log
}

#[test]
fn otel_variables_alone_export_spans_and_grpc_only_warns() {
    let collector = MockCollector::start_with_status(StatusCode::OK);
    let env = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", collector.url.as_str()),
        ("OTEL_EXPORTER_OTLP_HEADERS", "authorization=Bearer%20s3cret%2541"),
        ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip"),
        ("OTEL_SERVICE_NAME", "notify"),
        ("OTEL_RESOURCE_ATTRIBUTES", "service.name=other,team=a%2Cb"),
    ];
    let log = send_with_environment(&[&env[..], &[("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")]].concat());
    assert!(log.contains("OTEL_EXPORTER_OTLP_PROTOCOL") && log.contains("tracing is off"), "{log}");
    assert!(collector.requests.lock().unwrap().is_empty());

    let log = send_with_environment(&env);
    assert!(!log.contains("s3cret"), "{log}");
    let spans = collector.spans();
    let resource = &find_single_span(&spans, |span| span["name"] == "accept receipt")["resource"];
    let attributes = ["service.name", "team", "telemetry.sdk.language"].map(|name| resource[name].as_str().unwrap());
    assert_eq!(attributes, ["notify", "a,b", "rust"]);
    assert_eq!(collector.requests.lock().unwrap()[0].0["authorization"], "Bearer s3cret%41");
}
