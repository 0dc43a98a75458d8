//! Tests the Rust client against a mock server with scripted responses.

use std::time::{Duration, Instant, SystemTime};

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::HeaderMap;
use belfry_client::{Client, Error, Method, Request, State};
use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{email_intent, fast_retry_builder};

const MIB: usize = 1024 * 1024;

fn accepted_body(id: &str) -> Value {
    json!({"id": id, "state": "of a newer server", "remembered_until": "2030-01-01T00:00:00Z"})
}

/// Runs `call` while `serve` answers its requests, and returns the result. Asserts that no request is left unanswered.
fn run_against_mock<T: Send>(call: impl AsyncFnOnce(Client) -> T + Send, serve: impl FnOnce(&HttpStub)) -> T {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let client = fast_retry_builder(&format!("{}/notify/", stub.url), "api-key").build().unwrap();
    let result = std::thread::scope(|scope| {
        let caller = scope.spawn(|| runtime.block_on(call(client)));
        serve(&stub);
        caller.join().unwrap()
    });
    stub.assert_no_requests();
    result
}

async fn send(client: Client) -> Result<belfry_client::Accepted, Error> {
    client.send("k", &email_intent("ann@example.com")).await
}

#[test]
fn retries_are_identical_and_honour_retry_after() {
    let send_result = run_against_mock(send, |stub| {
        let first_request = stub.next_request();
        let original_request =
            (first_request.request_line.clone(), first_request.headers.clone(), first_request.body.clone());
        assert_eq!(
            (&*first_request.request_line, &first_request.headers["idempotency-key"]),
            ("POST /notify/v1/notifications", &"k".parse().unwrap())
        );
        first_request.respond_with(502, &[], "<html>");
        let (second_request, retry_after_sent_at) = (stub.next_request(), Instant::now());
        second_request.respond_with(503, &[("retry-after", "1")], r#"{"code":"store_unavailable"}"#);
        let third_request = stub.next_request();
        assert!(retry_after_sent_at.elapsed() >= Duration::from_secs(1));
        assert_eq!(
            (third_request.request_line.clone(), third_request.headers.clone(), third_request.body.clone()),
            original_request
        );
        third_request.respond(202, &accepted_body("ntf_1"));
    });
    assert_eq!(send_result.unwrap().state, State::Other);
}

#[test]
fn an_action_keeps_a_random_or_given_key_across_retries() {
    let mut keys = Vec::new();
    let reset = async |client: Client| {
        for client in [&client, &client, &client.with_key("task-7")] {
            client.reset_test_environment().await.unwrap();
        }
    };
    run_against_mock(reset, |stub| {
        for status in [502, 200].repeat(3) {
            let request = stub.next_request();
            keys.push(request.headers["idempotency-key"].to_str().unwrap().to_owned());
            request.respond(status, &json!({}));
        }
    });
    assert_eq!(keys, [&*keys[0], &keys[0], &keys[2], &keys[2], "task-7", "task-7"]);
    assert_ne!(keys[0], keys[2]);
    assert!(keys[0].starts_with("belfry-retry-"));
}

#[test]
fn a_long_retry_after_is_returned_to_the_caller() {
    let tomorrow = httpdate::fmt_http_date(SystemTime::now() + Duration::from_secs(86_400));
    for retry_after in ["86400", &tomorrow] {
        let error =
            run_against_mock(send, |stub| stub.next_request().respond_with(429, &[("retry-after", retry_after)], ""))
                .unwrap_err();
        assert!(error.problem().unwrap().retry_after.unwrap() > Duration::from_secs(3600));
    }
}

#[test]
fn only_safe_requests_are_retried_and_retries_are_bounded() {
    let status_of = |error: Error| error.problem().unwrap().status;
    assert_eq!(
        status_of(run_against_mock(send, |stub| (0..6).for_each(|_| drop(stub.next_request()))).unwrap_err()),
        502
    );
    let post_without_idempotency_key = async |client: Client| client.call(&Request::new(Method::POST, &["keys"])).await;
    assert_eq!(
        status_of(run_against_mock(post_without_idempotency_key, |stub| drop(stub.next_request())).unwrap_err()),
        502
    );
    let lockout_result =
        run_against_mock(send, |stub| stub.next_request().respond(429, &json!({"code": "too_many_codes"})));
    assert_eq!(status_of(lockout_result.unwrap_err()), 429);
    let redirect_result =
        run_against_mock(send, |stub| stub.next_request().respond_with(307, &[("location", "/elsewhere")], ""));
    assert_eq!(status_of(redirect_result.unwrap_err()), 307);
    let captive_portal_result = run_against_mock(send, |stub| stub.next_request().respond_with(200, &[], "<html>"));
    assert!(matches!(captive_portal_result, Err(Error::Unreadable(_))));
}

#[test]
fn region_redirects_are_bounded_and_follow_only_allowed_urls() {
    let misdirected_to = |home: &str| json!({"code": "misdirected", "home": home});
    for home in ["http://us.example", "https://user@us.example", "ftp://us.example", "https://us.example/?x"] {
        let result = run_against_mock(send, |stub| stub.next_request().respond(421, &misdirected_to(home)));
        assert!(matches!(result, Err(Error::NotFollowed { .. })), "{home}");
    }
    let redirect_loop = run_against_mock(send, |stub| {
        (0..4).for_each(|_| stub.next_request().respond(421, &misdirected_to(&stub.url)))
    });
    assert!(redirect_loop.unwrap_err().to_string().contains("too many redirects between regions"));

    let https_client = fast_retry_builder("https://eu.example", "key").build().unwrap();
    assert!(https_client.at("https://us.example").is_ok() && https_client.at("http://127.0.0.1:1").is_err());
    let allowlist_client =
        fast_retry_builder("https://eu.example", "key").home("http://ap.internal/", "key").build().unwrap();
    assert!(allowlist_client.at("http://ap.internal").is_ok() && allowlist_client.at("https://us.example").is_err());
}

#[test]
fn a_batch_retries_only_the_items_that_the_store_could_not_accept() {
    let accepted_item =
        |key: &str| json!({"key": key, "status": 202, "replayed": false, "notification": accepted_body(key)});
    let unavailable_item =
        json!({"key": "a", "status": 503, "replayed": false, "problem": {"code": "store_unavailable"}});
    let send_batch =
        async |client: Client| client.send_batch(&["a", "b"].map(|key| (key, email_intent("ann@example.com")))).await;
    let results = run_against_mock(send_batch, |stub| {
        stub.next_request().respond(200, &json!({"data": [unavailable_item, accepted_item("b")]}));
        let retry = stub.next_request();
        assert_eq!(retry.json()["items"].as_array().unwrap().len(), 1);
        retry.respond(200, &json!({"data": [accepted_item("a")]}));
    });
    assert_eq!(results.unwrap().into_iter().map(|accepted| accepted.id).collect::<Vec<_>>(), ["a", "b"]);
}

/// Sends an email of each size, with its index as its key, to a server that refuses bodies over `max_bytes`. Returns the
/// requests that it accepted, and each email's id or the status of its failure.
fn send_sizes(sizes: &[usize], max_bytes: usize) -> (Vec<String>, Vec<Result<String, u16>>) {
    let (request_log, requests) = std::sync::mpsc::sync_channel::<String>(16);
    let accept = move |headers: HeaderMap, body: String| async move {
        let body: Value = serde_json::from_str(&body).unwrap();
        let Some(items) = body["items"].as_array() else {
            request_log.send("single".to_owned()).unwrap();
            return accepted_body(headers["idempotency-key"].to_str().unwrap()).to_string();
        };
        request_log.send(format!("batch of {}", items.len())).unwrap();
        let keys = items.iter().map(|item| item["key"].as_str().unwrap());
        let results =
            keys.map(|key| json!({"key": key, "status": 202, "replayed": false, "notification": accepted_body(key)}));
        json!({"data": Vec::from_iter(results)}).to_string()
    };
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new().fallback(accept).layer(DefaultBodyLimit::max(max_bytes));
    runtime.spawn(async { axum::serve(listener, router).await });

    let to_item = |(index, size): (usize, &usize)| {
        (index.to_string(), email_intent("ann@example.com").content("text", "x".repeat(*size)))
    };
    let items = Vec::from_iter(sizes.iter().enumerate().map(to_item));
    let client = fast_retry_builder(&url, "api-key").build().unwrap();
    let summarize = |result: Result<belfry_client::Accepted, Error>| {
        result.map(|accepted| accepted.id).map_err(|error| error.problem().unwrap().status)
    };
    let results = match runtime.block_on(client.send_batch(&items)) {
        Err(Error::BatchFailed(results)) => results.into_iter().map(summarize).collect(),
        accepted => accepted.unwrap().into_iter().map(|accepted| Ok(accepted.id)).collect(),
    };
    (requests.try_iter().collect(), results)
}

#[test]
fn a_batch_is_split_by_size_and_count_and_an_oversized_item_goes_alone() {
    let sizes = [vec![3 * MIB, 3 * MIB, 3 * MIB, 8 * MIB], vec![1; 1_001]].concat();
    let (requests, results) = send_sizes(&sizes, 32 * MIB);
    assert_eq!(requests, ["batch of 2", "batch of 1", "single", "batch of 1000", "batch of 1"]);
    assert_eq!(results, Vec::from_iter((0..sizes.len()).map(|index| Ok(index.to_string()))));
}

#[test]
fn a_batch_that_a_proxy_finds_too_large_is_halved() {
    let (requests, results) = send_sizes(&[2_000, 1, 1], 1_000);
    assert_eq!(requests, ["batch of 2"]);
    assert_eq!(results, [Err(413), Ok("1".to_owned()), Ok("2".to_owned())]);
}

#[test]
fn an_upload_reports_progress_and_is_not_retried() {
    let text = "ann@example.com\n".repeat(10_000);
    let (progress_sender, progress) = std::sync::mpsc::sync_channel(16);
    let reader = std::io::Cursor::new(text.clone());
    let request = Request::new(Method::PUT, &["broadcasts", "b", "audience"]).header("Content-Type", "text/csv");
    let result = run_against_mock(
        async |client| client.upload(&request, reader, move |bytes| progress_sender.send(bytes).unwrap()).await,
        |stub| {
            let received = stub.next_request();
            assert!(received.body == text && received.headers["content-type"] == "text/csv");
            received.respond(503, &json!({"code": "store_unavailable"}));
        },
    );
    assert_eq!(result.unwrap().problem().unwrap().code, "store_unavailable");
    assert_eq!(Vec::from_iter(progress.try_iter().take(3)), [65_536, 131_072, 160_000]);
}

#[test]
fn a_relative_path_or_an_invalid_header_is_not_sent() {
    let with_header = Request::from_path(Method::GET, "/livez").header("X-Token", "secret\n");
    for request in [Request::from_path(Method::GET, "livez"), with_header] {
        let error = run_against_mock(async |client| client.call(&request).await, |_| {}).unwrap_err();
        assert!(matches!(&error, Error::Usage(message) if !message.contains("secret")), "{error}");
    }
}
