//! A small HTTP client for the API and the dashboard.

use std::time::Duration;

use reqwest::blocking::{Client, RequestBuilder, Response};
use reqwest::redirect::Policy;
use serde_json::{Value, json};

use crate::wait::wait_for;

pub const BOOTSTRAP_KEY: &str = "fake-bootstrap-key-for-compatibility-tests";
pub const PASSWORD: &str = "fake-password-for-tests";

#[derive(Clone)]
pub struct Api {
    pub url: String,
    client: Client,
    headers: Vec<(&'static str, String)>,
}

impl Api {
    pub fn new(address: &str) -> Self {
        belfry_core::tls::crypto_provider().install_default().ok();
        // No root certificates are needed for plain HTTP, and loading them is slow in a debug build.
        let builder = Client::builder().no_proxy().tls_certs_only([]);
        let client = builder.redirect(Policy::none()).timeout(Duration::from_secs(60)).build().unwrap();
        Self { url: format!("http://{address}"), client, headers: Vec::new() }.with_key(BOOTSTRAP_KEY)
    }

    pub fn with_key(&self, key: &str) -> Self {
        Self { headers: vec![("authorization", format!("Bearer {key}"))], ..self.clone() }
    }

    pub fn with_session(&self, cookie: &str) -> Self {
        Self { headers: vec![("cookie", cookie.to_owned())], ..self.clone() }
    }

    pub fn with_header(&self, name: &'static str, value: &str) -> Self {
        let mut api = self.clone();
        api.headers.push((name, value.to_owned()));
        api
    }

    pub fn with_idempotency_key(&self, key: &str) -> Self {
        self.with_header("idempotency-key", key)
    }

    /// `route` is a method and a path, such as `GET /v1/keys`.
    pub fn request(&self, route: &str) -> RequestBuilder {
        let (method, path) = route.split_once(' ').unwrap();
        let request = self.client.request(method.parse().unwrap(), format!("{}{path}", self.url));
        self.headers.iter().fold(request, |request, (name, value)| request.header(*name, value))
    }

    /// Sends a request and returns `{status, replayed, body}`, whatever the status. A null `body` sends no body.
    pub fn exchange(&self, route: &str, body: &Value) -> Value {
        let request = self.request(route);
        response_to_json(if body.is_null() { request } else { request.json(body) }.send().unwrap())
    }

    /// Sends a request, asserts that it succeeded, and returns the response body.
    #[track_caller]
    pub fn call(&self, route: &str, body: Value) -> Value {
        let mut response = self.exchange(route, &body);
        assert!(response["status"].as_u64().unwrap() < 300, "{route} {body}: {response}");
        response["body"].take()
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.call(&format!("GET {path}"), Value::Null)
    }

    pub fn metrics(&self) -> String {
        self.request("GET /metrics").send().unwrap().text().unwrap()
    }

    /// Saves and publishes an email template with this text.
    pub fn publish_template(&self, name: &str, text: &str) {
        let meta = "description = 'A note'\nchannels = ['email']\nlocale = 'en'\n";
        let files = json!({"meta.toml": meta, "subject.txt": "A note", "text.txt": text});
        let saved_template = self.call(&format!("PUT /v1/templates/{name}"), json!({ "files": files }));
        self.call(&format!("POST /v1/templates/{name}/publish"), json!({"version": saved_template["version"]}));
    }

    /// Returns the session cookie.
    pub fn sign_in(&self, credentials: &Value) -> String {
        let response = self.request("POST /admin/login").json(credentials).send().unwrap();
        assert!(response.status().is_success(), "cannot sign in: {}", response_to_json(response));
        response.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap().to_owned()
    }

    /// Waits until the outbox has at least `count` messages to `address`, and returns them.
    pub fn wait_for_messages(&self, address: &str, count: usize) -> Vec<Value> {
        wait_for(&format!("{count} messages to {address}"), || {
            let messages = self.get(&format!("/v1/outbox?to={address}"))["messages"].as_array().unwrap().clone();
            if messages.len() >= count { Ok(messages) } else { Err(format!("there are {}", messages.len())) }
        })
    }

    /// The content of the outbox messages to `address`, of which there must be exactly `count`.
    pub fn wait_for_message_contents(&self, address: &str, count: usize) -> Value {
        let messages = self.wait_for_messages(address, count);
        assert_eq!(messages.len(), count, "messages to {address}");
        let content = |message: &Value| json!({"delivery": message["delivery"], "collapse": message["collapse"], "message": message["message"]});
        messages.iter().map(content).collect()
    }

    /// Waits until the resource at `path` has `expected` at the JSON pointer, and returns the resource.
    #[track_caller]
    pub fn wait_for_value(&self, path: &str, pointer: &str, expected: impl Into<Value>) -> Value {
        let expected = expected.into();
        wait_for(&format!("{expected} at {pointer} of {path}"), || {
            let body = self.get(path);
            let actual = body.pointer(pointer).cloned().unwrap_or_default();
            if actual == expected { Ok(body) } else { Err(actual.to_string()) }
        })
    }

    pub fn wait_for_status(&self, path: &str, expected: u16) {
        wait_for(&format!("status {expected} of {path}"), || {
            let status = self.request(&format!("GET {path}")).send().unwrap().status();
            if status == expected { Ok(()) } else { Err(status.to_string()) }
        });
    }
}

fn response_to_json(response: Response) -> Value {
    let (status, replayed) = (response.status().as_u16(), response.headers().contains_key("idempotency-replayed"));
    json!({"status": status, "replayed": replayed, "body": response.json::<Value>().unwrap_or_default()})
}

#[track_caller]
pub fn expect_str(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("expected a string, found {value}"))
}
