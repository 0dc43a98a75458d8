//! The sandbox of a real server process: its limits, fairness between tenants, and the life of its children.

mod fairness;
mod limits;
mod processes;

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use reqwest::blocking::{Client, RequestBuilder};
use rustix::process::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cli::server_process::ServerProcess;

const OPERATOR_KEY: &str = "sandbox-test-key-0123456789abcdef0123456789";
const TIMEOUT: Duration = Duration::from_secs(120);
/// Stays within the template engine's work budget, and takes over a minute for [`endless_data`].
const SLOW_TEXT: &str = "{% for i in range(10000) %}{% if loop.changed(list) %}x{% endif %}{% endfor %}";

fn endless_data() -> Value {
    json!({"list": vec![1; 50_000]})
}

struct Node {
    server: ServerProcess,
    dir: TempDir,
}

impl Node {
    fn start(cpu_limit: &str) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), cpu_limit)
    }

    fn start_in(dir: TempDir, cpu_limit: &str) -> Self {
        drop(belfry_core::tls::crypto_provider().install_default());
        let env = [
            ("BELFRY_BOOTSTRAP_KEY", OPERATOR_KEY),
            ("BELFRY__LOG__LEVEL", "error"),
            ("BELFRY__SANDBOX__PROCESSES", "2"),
            ("BELFRY__SANDBOX__CPU_LIMIT", cpu_limit),
        ];
        Self { server: ServerProcess::start(dir.path(), &["--port", "0"], &env), dir }
    }

    fn operator(&self) -> Tenant {
        let client = Client::builder().timeout(TIMEOUT).build().unwrap();
        Tenant { client, url: self.server.url(), key: OPERATOR_KEY.to_owned() }
    }

    fn tenant(&self, name: &str) -> Tenant {
        let operator = self.operator();
        let request = json!({"tenant": name, "can": ["send", "read", "templates"]});
        Tenant { key: operator.expect("POST", "/v1/keys", &request)["key"].as_str().unwrap().to_owned(), ..operator }
    }

    fn children(&self) -> Vec<Pid> {
        let parent = self.server.id().to_string();
        let names = std::fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.file_name());
        let processes = names.filter_map(|name| Pid::from_raw(name.to_str()?.parse().ok()?));
        processes.filter(|pid| stat_of_live_process(*pid).is_some_and(|stat| stat[1] == parent)).collect()
    }

    /// Waits until `count` children have each used half a second of CPU time, which only an endless job does.
    fn wait_for_busy_children(&self, count: usize) {
        let is_busy = |pid: &Pid| stat_of_live_process(*pid).is_some_and(|stat| stat[11].parse::<u64>().unwrap() >= 50);
        wait_until("the children are busy", TIMEOUT, || {
            (self.children().into_iter().filter(is_busy).count() >= count).then_some(())
        });
    }
}

/// Returns the fields of `/proc/PID/stat` that follow the command's name.
fn stat_of_live_process(pid: Pid) -> Option<Vec<String>> {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
    let fields: Vec<String> = stat.rsplit_once(')')?.1.split_whitespace().map(str::to_owned).collect();
    (fields[0] != "Z").then_some(fields)
}

struct Tenant {
    client: Client,
    url: String,
    key: String,
}

impl Tenant {
    fn request(&self, method: &str, path: &str) -> RequestBuilder {
        let request = self.client.request(method.parse().unwrap(), format!("{}{path}", self.url));
        request.bearer_auth(&self.key).header("idempotency-key", getrandom::u64().unwrap())
    }

    fn call(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        send(&self.request(method, path).json(body))
    }

    fn expect(&self, method: &str, path: &str, body: &Value) -> Value {
        let (status, response) = self.call(method, path, body);
        assert!(status < 300, "{path}: {response}");
        response
    }

    fn publish(&self, name: &str, text: &str) {
        let saved = self.expect("PUT", &format!("/v1/templates/{name}"), &template(&[("text.txt", text)]));
        self.expect("POST", &format!("/v1/templates/{name}/publish"), &json!({"version": saved["version"]}));
    }

    /// Sends a request whose response the test does not wait for.
    fn post_in_background(&self, path: &str, body: &Value) -> std::thread::JoinHandle<Option<u16>> {
        let request = self.request("POST", path).json(body);
        std::thread::spawn(move || Some(request.send().ok()?.status().as_u16()))
    }

    /// Waits until the response to a GET contains `text`, and returns it.
    fn wait_for(&self, path: &str, text: &str) -> Value {
        wait_until(&format!("{path} has {text}"), TIMEOUT, || {
            Some(send(&self.request("GET", path)).1).filter(|response| response.to_string().contains(text))
        })
    }
}

/// Sends a request, and repeats it if the store timed out, as it can on an overloaded machine.
fn send(request: &RequestBuilder) -> (u16, Value) {
    wait_until("the store answers in time", TIMEOUT, || {
        let response = request.try_clone().unwrap().send().unwrap();
        let status = response.status().as_u16();
        let body: Value = response.json().unwrap_or_default();
        (body["code"] != "store_unavailable").then_some((status, body))
    })
}

/// Returns the body of a request that saves an email template with these files.
fn template(files: &[(impl AsRef<str>, impl AsRef<str>)]) -> Value {
    let meta = "description = 'Test'\nchannels = ['email']\nlocale = 'en'\n";
    let mut body =
        json!({"files": {"meta.toml": meta, "subject.txt": "Hello", "text.txt": "Hello", "sample.json": "{}"}});
    for (path, text) in files {
        body["files"][path.as_ref()] = text.as_ref().into();
    }
    body
}

fn email(template: &str, data: &Value) -> Value {
    json!({"class": "transactional", "to": {"email": "ann@example.com"}, "template": template, "data": data})
}
