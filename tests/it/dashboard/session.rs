//! Calls the dashboard's endpoints without a browser.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use crate::server::LiveServer;

pub struct Session<'a> {
    server: &'a LiveServer,
    cookie: String,
    csrf_token: String,
}

impl<'a> Session<'a> {
    /// Creates an admin with the operator key.
    pub fn sign_in(server: &'a LiveServer) -> Self {
        let body = json!({"name": "ada", "password": "a long enough password", "first": "-"});
        let cookie = wait_until("an admin is signed in", Duration::from_secs(60), || {
            let request = server.request("POST", "/admin/login").json(&body);
            let response = server.runtime.block_on(async { request.send().await }).unwrap();
            Some(response.headers().get("set-cookie")?.to_str().ok()?.split(';').next()?.to_owned())
        });
        let session = Self { server, cookie, csrf_token: String::new() };
        Self { csrf_token: session.get("session")["user"]["csrf"].as_str().unwrap().to_owned(), ..session }
    }

    pub fn get(&self, endpoint: &str) -> Value {
        self.call("GET", endpoint, "default/live")
    }

    pub fn call(&self, method: &str, endpoint: &str, owner: &str) -> Value {
        let request = self.request(method, endpoint, owner);
        self.server.runtime.block_on(async { request.send().await?.error_for_status()?.json().await }).unwrap()
    }

    /// Returns `null` for an empty response.
    pub fn post(&self, endpoint: &str, body: &Value) -> Value {
        let request = self.request("POST", endpoint, "default/live").json(body);
        let text = self.server.runtime.block_on(async { request.send().await?.error_for_status()?.text().await });
        serde_json::from_str(&text.unwrap()).unwrap_or_default()
    }

    fn request(&self, method: &str, endpoint: &str, owner: &str) -> reqwest::RequestBuilder {
        self.server
            .request(method, &format!("/admin/api/{endpoint}"))
            .header("cookie", &self.cookie)
            .header("belfry-csrf", &self.csrf_token)
            .header("belfry-owner", owner)
            .header("belfry-why", "a test")
    }
}
