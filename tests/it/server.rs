//! An in-process Belfry server, usually connected to mock providers, that tests drive through its API.

use std::sync::Arc;
use std::time::{Duration, Instant};

use belfry::app::{self, RunningApp, StartOptions};
use belfry::config::{Config, ConfigSources};
use belfry_domain::{KeyKind, derive_key};
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::wait::wait_until;
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// The API key with operator permissions.
pub const KEY: &str = "an-operators-key-of-0123456789-abcdef";
/// The encryption key of a server on Redis with history, unless the test has its own.
pub const HISTORY_KEY: &str = "keykeykeykeykeykeykeykeykeykeykeykeykeykeykeykey";
const TIMEOUT: Duration = Duration::from_secs(60);
/// The shortest store timeout. A 503 that arrives sooner was not caused by a timeout.
const MIN_STORE_TIMEOUT: Duration = Duration::from_secs(1);

pub struct LiveServer {
    pub runtime: Runtime,
    app: Option<RunningApp>,
    pub dir: TempDir,
    /// Store configuration, as top-level TOML keys that precede all sections.
    store_config: String,
    client: reqwest::Client,
}

impl LiveServer {
    /// Starts with an ephemeral store. `sections` holds the configuration sections under test, in which `{dir}` expands
    /// to the directory that `files` are written to. Channels without a provider use the outbox, unless it has `[outbox]`.
    pub fn start(runtime: Runtime, sections: &str, files: &[(&str, &str)]) -> Self {
        let mut server = Self::new_unstarted(runtime, files);
        server.start_app(sections, true);
        server
    }

    /// Like [`Self::start`], on a clock that the test can advance. The server has no sandbox.
    pub fn start_with_clock(runtime: Runtime, sections: &str, clock: Arc<ShiftedClock>) -> Self {
        Self::start_with_clock_and(runtime, None, sections, clock, |_| ())
    }

    /// Like [`Self::start_with_clock`], after `write_files`. The store is ephemeral if `store_config` is `None`.
    pub fn start_with_clock_and(
        runtime: Runtime,
        store_config: Option<&str>,
        sections: &str,
        clock: Arc<ShiftedClock>,
        write_files: impl Fn(&TempDir),
    ) -> Self {
        let mut server = Self::new_unstarted(runtime, &[]);
        write_files(&server.dir);
        store_config.into_iter().for_each(|store_config| store_config.clone_into(&mut server.store_config));
        let options = StartOptions { ephemeral: store_config.is_none(), port: Some(0), ..StartOptions::default() };
        let start = app::start_with_clock(server.load_config(sections), options, clock);
        server.app = Some(server.runtime.block_on(start).unwrap());
        server
    }

    /// Starts with a SQLite file that survives a restart.
    pub fn start_persistent(runtime: Runtime, sections: &str, files: &[(&str, &str)]) -> Self {
        let mut server = Self::new_unstarted(runtime, files);
        server.start_app(sections, false);
        server
    }

    /// Starts with the given store configuration.
    pub fn start_with_store(runtime: Runtime, store_config: &str, sections: &str) -> Self {
        Self::start_with(runtime, Some(store_config), sections, |_| ())
    }

    /// Starts after letting `write_files` populate the directory. Uses a SQLite file if `store_config` is `None`.
    pub fn start_with(
        runtime: Runtime,
        store_config: Option<&str>,
        sections: &str,
        write_files: impl Fn(&TempDir),
    ) -> Self {
        let mut server = Self::new_unstarted(runtime, &[]);
        write_files(&server.dir);
        if let Some(store_config) = store_config {
            store_config.clone_into(&mut server.store_config);
        }
        server.start_app(sections, false);
        server
    }

    /// Stops the server and starts a new one on the same store.
    pub fn restart(&mut self, sections: &str) {
        self.stop();
        self.start_app(sections, false);
    }

    /// Restarts as `serve --roles` does.
    pub fn restart_with_roles(&mut self, sections: &str, roles: &str) {
        self.stop();
        self.start_app_with(sections, StartOptions { roles: roles.parse().unwrap(), ..StartOptions::default() });
    }

    /// Restarts as `serve --after-restore` does.
    pub fn restart_after_restore(&mut self, sections: &str) {
        self.stop();
        self.start_app_with(sections, StartOptions { after_restore: true, ..StartOptions::default() });
    }

    /// Stops the server, if it is running, which releases its store.
    pub fn stop(&mut self) {
        if let Some(app) = self.app.take() {
            self.runtime.block_on(app.stop());
        }
    }

    fn new_unstarted(runtime: Runtime, files: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        drop(belfry_core::tls::crypto_provider().install_default());
        let store_config = "store.sqlite.path = \"{dir}/belfry.db\"\n".to_owned();
        Self { runtime, app: None, dir, store_config, client: reqwest::Client::new() }
    }

    fn start_app(&mut self, sections: &str, ephemeral: bool) {
        self.start_app_with(sections, StartOptions { ephemeral, ..StartOptions::default() });
    }

    fn start_app_with(&mut self, sections: &str, options: StartOptions) {
        let (config, options) = (
            self.load_config(sections),
            StartOptions { port: Some(0), sandbox_program: Some(env!("CARGO_BIN_EXE_belfry")), ..options },
        );
        self.app = Some(self.runtime.block_on(app::start(config, options)).unwrap());
    }

    fn write_config_file(&self, sections: &str) -> ConfigSources {
        let config_path = self.dir.path().join("belfry.toml");
        let mut text = format!("{}[engine]\npoll_interval = \"20ms\"\n{sections}", self.store_config);
        if !text.contains("[outbox]") {
            text += "\n[outbox]\nfallback = true\n";
        }
        // Redis with history needs a key, which must then stay.
        let key_file = self.dir.path().join("history-key");
        let needs_key =
            self.store_config.contains("'redis'") && (text.contains("[history]") || text.contains("history."));
        if (needs_key || key_file.exists()) && !text.contains("encryption") {
            std::fs::write(key_file, HISTORY_KEY).unwrap();
            text += "\n[encryption]\nkeys_file = '{dir}/history-key'\n";
        }
        std::fs::write(&config_path, text.replace("{dir}", &self.dir.path().to_string_lossy())).unwrap();
        ConfigSources { file: Some(config_path), env: [("BELFRY_BOOTSTRAP_KEY".to_owned(), KEY.to_owned())].into() }
    }

    fn load_config(&self, sections: &str) -> Config {
        Config::load(&self.write_config_file(sections)).unwrap()
    }

    pub fn app(&self) -> &RunningApp {
        self.app.as_ref().unwrap()
    }

    /// Posts a form as a provider's callback would, with one header and no API key. Returns the status.
    pub fn post_callback(&self, path: &str, (name, value): (&str, &str), form: String) -> u16 {
        let request = self.client.post(format!("http://{}{path}", self.app().address)).header(name, value);
        let request = request.header("content-type", "application/x-www-form-urlencoded").body(form);
        self.runtime.block_on(async { request.send().await.unwrap().status().as_u16() })
    }

    pub fn smtp_address(&self) -> std::net::SocketAddr {
        self.app().smtp_address().unwrap()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.app().address)
    }

    /// Starts building a request authenticated with the operator's key.
    pub fn request(&self, method: &str, path: &str) -> reqwest::RequestBuilder {
        self.client.request(method.parse().unwrap(), self.url() + path).bearer_auth(KEY)
    }

    pub fn post(&self, path: &str, idempotency_key: &str, body: &Value) -> Value {
        let (status, response) = self.call_with_retries("POST", path, Some(idempotency_key), Some(body));
        assert!(status < 300, "{path}: {status} {response}");
        response
    }

    /// Reloads the configuration, as SIGHUP does.
    pub fn reload(&self, sections: &str) {
        self.try_reload(sections).unwrap();
    }

    pub fn try_reload(&self, sections: &str) -> anyhow::Result<()> {
        let sources = self.write_config_file(sections);
        self.runtime.block_on(self.app().reload(move || Config::load(&sources)))
    }

    /// Sends a request with the operator's key and returns the status and body.
    pub fn call(&self, method: &str, path: &str, idempotency_key: Option<&str>, body: Option<&Value>) -> (u16, Value) {
        self.call_with_api_key(KEY, method, path, (idempotency_key, body))
    }

    /// Like [`Self::call`], but repeats a request whose store call timed out, as it can on an overloaded machine. Any
    /// other 503 is returned.
    pub fn call_with_retries(
        &self,
        method: &str,
        path: &str,
        idempotency_key: Option<&str>,
        body: Option<&Value>,
    ) -> (u16, Value) {
        wait_until(&format!("the store answers {method} {path} in time"), TIMEOUT, || {
            let started_at = Instant::now();
            let (status, response) = self.call(method, path, idempotency_key, body);
            let has_timed_out = response["code"] == "store_unavailable" && started_at.elapsed() >= MIN_STORE_TIMEOUT;
            (!has_timed_out).then_some((status, response))
        })
    }

    /// Sends a request with the given API key and returns the status and body.
    pub fn call_with_api_key(
        &self,
        api_key: &str,
        method: &str,
        path: &str,
        (idempotency_key, body): (Option<&str>, Option<&Value>),
    ) -> (u16, Value) {
        let url = format!("http://{}{path}", self.app().address);
        let mut request = self.client.request(method.parse().unwrap(), url).bearer_auth(api_key);
        if let Some(idempotency_key) = idempotency_key {
            request = request.header("idempotency-key", idempotency_key);
        }
        if let Some(body) = body {
            request = request.json(body);
        }
        self.runtime.block_on(async {
            let response = request.send().await.unwrap();
            let status = response.status().as_u16();
            let text = response.text().await.unwrap();
            (status, serde_json::from_str(&text).unwrap_or(Value::String(text)))
        })
    }

    /// Makes a request that must succeed, with a key derived from it, and returns its `Belfry-Warning` lines.
    #[track_caller]
    pub fn warnings(&self, method: &str, path: &str, body: &Value) -> Vec<String> {
        let mut request = self.request(method, path).json(body);
        if method == "POST" {
            let key = derive_key(KeyKind::Document, &[path.as_bytes(), body.to_string().as_bytes()]);
            request = request.header("idempotency-key", key.to_string());
        }
        let response = self.runtime.block_on(async { request.send().await.unwrap() });
        assert!(response.status().is_success(), "{path}: {:?}", self.runtime.block_on(response.text()));
        response.headers().get_all("belfry-warning").iter().map(|line| line.to_str().unwrap().to_owned()).collect()
    }

    /// Like [`Self::warnings`], but returns only the codes, separated by spaces.
    #[track_caller]
    pub fn warning_codes(&self, method: &str, path: &str, body: &Value) -> String {
        let lines = self.warnings(method, path, body);
        Vec::from_iter(lines.iter().map(|line| line.split_once("; message=\"").unwrap().0)).join(" ")
    }

    pub fn get(&self, path: &str) -> Value {
        let (status, body) = self.call_with_retries("GET", path, None, None);
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    pub fn put(&self, path: &str, body: &Value) {
        let (status, response) = self.call_with_retries("PUT", path, None, Some(body));
        assert!(status < 300, "{path}: {status} {response}");
    }

    /// Submits a notification, asserts that it is accepted and returns its id.
    pub fn send(&self, idempotency_key: &str, body: &Value) -> String {
        let (status, response) = self.call_with_retries("POST", "/v1/notifications", Some(idempotency_key), Some(body));
        assert_eq!(status, 202, "{response}");
        response["id"].as_str().unwrap().to_owned()
    }

    /// Waits until every delivery of the notification satisfies `condition`, and returns the notification.
    pub fn wait_for_deliveries(&self, id: &str, description: &str, condition: impl Fn(&Value) -> bool) -> Value {
        wait_until(description, TIMEOUT, || {
            let notification = self.get(&format!("/v1/notifications/{id}"));
            notification["deliveries"].as_array().unwrap().iter().all(&condition).then_some(notification)
        })
    }

    /// Waits until none of the notification's deliveries is waiting or sending, and returns the notification.
    pub fn wait_until_terminal(&self, id: &str) -> Value {
        let non_terminal_states = ["scheduled", "queued", "deferred", "sending"];
        self.wait_for_deliveries(id, "all deliveries have ended", |delivery| {
            !non_terminal_states.contains(&delivery["state"].as_str().unwrap())
        })
    }

    pub fn metrics(&self) -> String {
        let (_, text) = self.call("GET", "/metrics", None, None);
        text.as_str().unwrap().to_owned()
    }
}

impl Drop for LiveServer {
    fn drop(&mut self) {
        if let Some(app) = self.app.take() {
            self.runtime.block_on(app.stop());
        }
    }
}

/// Runs `test` once on a server with SQLite and once on a server with its own Redis.
pub fn on_both_stores(config: &str, test: impl Fn(&LiveServer)) {
    let redis = belfry_test_support::redis::RedisServer::start_default();
    for store_config in [None, Some(redis.store_config())] {
        test(&LiveServer::start_with(Runtime::new().unwrap(), store_config.as_deref(), config, |_| ()));
    }
}

/// Runs `test` on two servers that share a Redis.
pub fn on_two_nodes(config: &str, test: impl FnOnce(LiveServer, LiveServer)) {
    let redis = belfry_test_support::redis::RedisServer::start_default();
    let store_config = redis.store_config();
    let [node_a, node_b] =
        [(); 2].map(|()| LiveServer::start_with_store(Runtime::new().unwrap(), &store_config, config));
    test(node_a, node_b);
}
