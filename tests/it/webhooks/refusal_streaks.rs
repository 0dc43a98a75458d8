//! A host that refuses the webhooks of all its endpoints.

use belfry_test_support::http_stub::HttpStub;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{fast_retry_config, register_endpoint, respond_next, webhook_request};
use crate::refusal_streak::StreakCheck;
use crate::server::LiveServer;
use crate::sms::expect_final_state;

#[test]
fn slow_the_same_refusal_from_many_endpoints_opens_only_their_hosts_circuit() {
    let server = LiveServer::start(Runtime::new().unwrap(), &fast_retry_config(0, ""), &[]);
    let (shared_host, other_host) = (HttpStub::start(&server.runtime), register_endpoint(&server, "other"));
    let send_refused = |index: u8, _refused_call_count: usize| {
        server.put(&format!("/v1/endpoints/e{index}"), &json!({"url": format!("{}/{index}", shared_host.url)}));
        let id = server.send(&index.to_string(), &webhook_request(&format!("endpoint:e{index}")));
        respond_next(&shared_host, 403);
        id
    };
    let accept_next_call = || {
        let id = server.send("other", &webhook_request("endpoint:other"));
        respond_next(&other_host, 200);
        assert!(!expect_final_state(&server, &id, "accepted").to_string().contains("deferred"));
        assert!(server.get("/readyz?verbose").to_string().contains("p to webhook: circuit open"));
        respond_next(&shared_host, 200);
    };
    StreakCheck { server: &server, provider: "p", normal_outcome: ("parked", 1), expects_alert: false }
        .run(send_refused, accept_next_call);
}
