//! An HTTP client that keeps cookies by host, as a browser does. It connects only to loopback.

use std::collections::BTreeMap;

use reqwest::Url;
use reqwest::blocking::{Client, RequestBuilder, Response};
use serde_json::Value;

/// The dashboard's host. It differs from the host of `http.public_url`, and only this client resolves it.
pub const DASHBOARD_HOST: &str = "belfry.corp.example";

pub struct Browser {
    pub client: Client,
    /// Cookie values by host and name.
    cookies: BTreeMap<(String, String), String>,
}

/// Where a navigation ended.
pub struct Page {
    pub url: Url,
    pub html: String,
}

impl Page {
    /// Returns the error code that the sign-in page was opened with.
    pub fn refusal(&self) -> Option<&str> {
        self.url.fragment()?.strip_prefix("refused/")
    }
}

pub fn location(response: &Response) -> Option<Url> {
    Some(response.url().join(response.headers().get("location")?.to_str().unwrap()).unwrap())
}

impl Browser {
    pub fn new() -> Self {
        drop(belfry_core::tls::crypto_provider().install_default());
        let client = Client::builder()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .resolve(DASHBOARD_HOST, ([127, 0, 0, 1], 0).into())
            .timeout(std::time::Duration::from_secs(120));
        Self { client: client.build().unwrap(), cookies: BTreeMap::new() }
    }

    /// Sends one request with its host's cookies, and stores those of the response.
    pub fn send(&mut self, request: RequestBuilder) -> Response {
        let mut request = request.build().unwrap();
        let host = request.url().host_str().unwrap().to_owned();
        assert!([DASHBOARD_HOST, "127.0.0.1"].contains(&host.as_str()), "sent to {}", request.url());
        let cookies = self.cookies.iter().filter(|((cookie_host, _), _)| *cookie_host == host);
        let cookies = Vec::from_iter(cookies.map(|((_, name), value)| format!("{name}={value}")));
        request.headers_mut().insert("cookie", cookies.join("; ").parse().unwrap());
        let response = self.client.execute(request).unwrap();
        for line in response.headers().get_all("set-cookie") {
            let line = line.to_str().unwrap();
            let (name, value) = line.split(';').next().unwrap().split_once('=').unwrap();
            let key = (host.clone(), name.to_owned());
            // Browsers accept a secure cookie over plain HTTP only from loopback.
            if line.contains("Max-Age=0") || line.contains("Secure") && host == DASHBOARD_HOST {
                self.cookies.remove(&key);
            } else {
                self.cookies.insert(key, value.to_owned());
            }
        }
        response
    }

    pub fn get(&mut self, url: &str) -> Response {
        self.send(self.client.get(url))
    }

    /// Sends a request and follows its redirects.
    pub fn navigate(&mut self, request: RequestBuilder) -> Page {
        let response = self.send(request);
        match location(&response) {
            Some(url) if url.path() == "/admin" => Page { url, html: String::new() },
            Some(url) => self.open(url.as_str()),
            None => Page { url: response.url().clone(), html: response.text().unwrap() },
        }
    }

    pub fn open(&mut self, url: &str) -> Page {
        self.navigate(self.client.get(url))
    }

    /// Returns the signed-in user, or null.
    pub fn user(&mut self, dashboard_url: &str) -> Value {
        self.get(&format!("{dashboard_url}/admin/api/session")).json::<Value>().unwrap()["user"].take()
    }

    pub fn sign_out(&mut self, dashboard_url: &str) {
        let user = self.user(dashboard_url);
        let request = self.client.delete(format!("{dashboard_url}/admin/api/session"));
        assert_eq!(self.send(request.header("belfry-csrf", user["csrf"].as_str().unwrap())).status(), 204);
    }
}
